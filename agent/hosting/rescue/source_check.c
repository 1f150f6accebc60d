#include "config.h"
#include "rescue/source_check.h"

#include <stdlib.h>

#include "base/mem.h"
#include "io/worker.h"
#include "rescue/rescue_plan.h"

struct source_job {
	char *folder, *file;
	bool checked; /* the result */
	source_check_fn *done;
	void *arg;
};

static int source_check_run(void *data, struct err *err)
{
	struct source_job *job = data;

	return rescue_source_check(job->folder, job->file, &job->checked, err);
}

static void source_check_drop(void *data)
{
	struct source_job *job = data;

	free(job->folder);
	free(job->file);
	free(job);
}

static void source_check_on_done(int rc, const char *why, void *arg)
{
	const struct source_job *job = arg;

	job->done(rc, why, job->checked, job->arg);
}

struct worker_job *source_check(struct worker *worker, const char *folder, const char *file,
	source_check_fn *done, void *arg)
{
	struct source_job *job = xcalloc(1, sizeof(*job));

	job->folder = xstrdup(folder);
	job->file = xstrdup(file);
	job->done = done;
	job->arg = arg;
	return worker_submit(
		worker, source_check_run, job, source_check_drop, source_check_on_done, job);
}
