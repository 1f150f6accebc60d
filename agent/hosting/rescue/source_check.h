/*
 * rescue_source_check() (rescue/rescue_plan.h) on a worker thread.
 */
#ifndef RESCUE_SOURCE_CHECK_H
#define RESCUE_SOURCE_CHECK_H

#include <stdbool.h>

struct worker;
struct worker_job;

/* checked: the file ends with a hash. Called once, from the loop. */
typedef void source_check_fn(int rc, const char *why, bool checked, void *arg);
/* The job is only for worker_forget(), and is gone after done. */
struct worker_job *source_check(struct worker *worker, const char *folder, const char *file,
	source_check_fn *done, void *arg);

#endif
