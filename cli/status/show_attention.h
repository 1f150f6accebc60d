/*
 * Prints the problems that the agent has found (findings/findings.def): as notes on standard error,
 * in the JSON output, and as one line with an exit status for monitoring.
 */
#ifndef CLI_SHOW_ATTENTION_H
#define CLI_SHOW_ATTENTION_H

#include <stdio.h>

#include "cli/frame/output.h"
#include "wire/json.h"

/* For the JSON output. */
void show_attention_write(struct output *w, const json *answer);
/* Prints the problems that the other output of `show` does not mention, one a line. */
void show_attention_notes(FILE *err, const json *answer);
/* Prints the line of a monitoring plugin: "COLLECTIVE OK - …". answer: of `status`, or of an older
 * agent's `show`. error: why there is none, or NULL. Returns the
 * plugin's exit status: 0 (ok), 1 (warning) or 2 (critical). */
int show_attention_check(FILE *out, const json *answer, const char *error);

#endif
