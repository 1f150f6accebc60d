/*
 * The part of `collective show` about the managers of nodes.
 */
#ifndef CLI_SHOW_MANAGERS_H
#define CLI_SHOW_MANAGERS_H

#include <stdio.h>

#include "cli/frame/output.h"
#include "wire/json.h"

/* The text output has this part only with -v. */
void show_managers_write(struct output *w, const json *answer);
/* Prints which members are being drained, one a line. */
void show_managers_notes(FILE *err, const json *answer);

#endif
