/*
 * The results of the last runs of hooks. Failures are logged, and all are kept for `show -v`.
 */
#ifndef EVENTS_HOOKS_RESULTS_H
#define EVENTS_HOOKS_RESULTS_H

#include <limits.h>

#include "base/err.h"
#include "base/list.h"
#include "base/usec.h"
#include "wire/json.h"

struct child_result;

#define HOOKS_FAILURES_MAX 16
#define HOOKS_LINES	   5
#define HOOKS_LINE_MAX	   400 /* bytes; a longer line is "..." and its end */

/* The programs whose last run for an event has failed, the oldest first. A plain value, which a worker can get. */
struct hooks_failures {
	size_t n;
	struct hooks_failure {
		const char *event; /* a constant text */
		char program[PATH_MAX];
		usec_t began;	/* since 1970 */
		struct err why; /* names the program */
	} at[HOOKS_FAILURES_MAX];
};

struct hooks_results {
	struct hooks_failures failures;
	struct list list; /* the latest first */
	size_t n;
};

struct hooks_run {
	const char *event; /* a constant text */
	const char *program;
	usec_t began; /* since 1970 */
	usec_t took;
};

void hooks_results_init(struct hooks_results *results);
void hooks_results_done(struct hooks_results *results);
void hooks_results_add(struct hooks_results *results, const struct hooks_run *run,
	const struct child_result *result);
/* Forgets this failure, but not a later one of the same program. */
void hooks_failures_forget(struct hooks_failures *failures, const struct hooks_failure *failure);
/* [{"event","program","at","took","status","error","output"}], new. */
json *hooks_results_to_json(const struct hooks_results *results);

/* The last HOOKS_LINES lines that are not blank, with '\n' between them. Characters that can't be
 * shown (text_char_printable()) are '?'. New. */
char *hooks_last_lines(const char *output, size_t len);

#endif
