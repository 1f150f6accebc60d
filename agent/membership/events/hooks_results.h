/*
 * The results of the last runs of hooks. Failures are logged, and all are kept for `show -v`.
 */
#ifndef EVENTS_HOOKS_RESULTS_H
#define EVENTS_HOOKS_RESULTS_H

#include "base/list.h"
#include "base/usec.h"
#include "wire/json.h"

struct child_result;

struct hooks_results {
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
/* [{"event","program","at","took","status","error","output"}], new. */
json *hooks_results_to_json(const struct hooks_results *results);

#endif
