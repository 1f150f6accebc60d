/*
 * struct worker: one thread for calls that block, on the disk or on a name service.
 *
 * Jobs run one after the other in the order in which they were submitted, and `done` is called on
 * the loop in the same order. From worker_submit() until `done` only the thread touches the job's
 * data. The thread must not log or call anything of the loop.
 *
 * Every submitted job runs: worker_forget() only suppresses `done`, and worker_free() waits until
 * the last job has finished. Look-ups in a name service, which may never answer, need a worker of
 * their own that is ended with worker_abandon().
 */
#ifndef IO_WORKER_H
#define IO_WORKER_H

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"

/* Jobs that wait or run at the same time; further ones are refused. */
#define WORKER_JOBS_MAX 64

struct loop;
struct worker;
struct worker_job;
struct writes;

/* Called on the thread. Returns 0, or a negative errno with a text. */
typedef int worker_run_fn(void *data, struct err *err);
/* Called on the loop, once, never inside worker_submit(). */
typedef void worker_done_fn(int rc, const char *why, void *arg);

[[nodiscard]] int worker_new(struct worker **ret, struct loop *loop, struct err *err);
/* Runs all jobs to their end, which takes as long as the disk does, and frees their data. `done` is
 * not called any more. */
void worker_free(struct worker *worker);
/* Ends a worker without waiting: drops the jobs that have not started and lets the current one end
 * by itself. That job must not use anything that is freed before the process ends, and its drop may
 * be called on the thread. May be called in a job's `done`. */
void worker_abandon(struct worker *worker);
/* True: every job has been completed. */
bool worker_is_idle(const struct worker *worker);
/* For the time after the loop has ended: completes jobs as the loop would, until none is left or
 * `most` has passed. */
void worker_complete_jobs(struct worker *worker, usec_t most);

/* Runs `run` on the thread. Afterwards the loop calls done and then drop, which frees data; both
 * may be NULL. The returned job is only for worker_forget() and is gone after done. With
 * WORKER_JOBS_MAX jobs already submitted nothing is run, and done gets -EAGAIN; done and drop may
 * then be called while earlier jobs still run. */
struct worker_job *worker_submit(struct worker *worker, worker_run_fn *run, void *data,
	void (*drop)(void *data), worker_done_fn *done, void *arg);
/* Submits the last job of an object that earlier jobs may still use. It is never refused, so drop
 * runs after all of them. */
void worker_submit_last(
	struct worker *worker, worker_run_fn *run, void *data, void (*drop)(void *data));
/* Takes over writes (base/writes.h) and carries them out. */
struct worker_job *worker_write(
	struct worker *worker, struct writes *writes, worker_done_fn *done, void *arg);
/* done is not called any more; the job still runs. NULL is fine. */
void worker_forget(struct worker_job *job);

#endif
