/*
 * worker_submit() puts a job on `waiting` and wakes the thread. The thread takes the job, runs it
 * without the lock, puts it on `finished` and writes to the eventfd. The loop takes the whole
 * `finished` list and completes each job. The lock guards the two lists and `stop`; a job that was
 * taken off its list belongs to the thread that took it. A refused job is put on `finished` at once
 * and completes on the loop like any other.
 *
 * worker_free() sets `stop`, which the thread obeys once nothing is waiting. worker_abandon() also
 * sets `left`: from then on the thread owns the worker and frees it when it ends.
 *
 * The thread blocks all signals, because they are for the loop.
 */
#include "config.h"
#include "io/worker.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/writes.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/spawn.h"

struct worker_job {
	struct list link;
	worker_run_fn *run;
	void *data;
	void (*drop)(void *data);
	worker_done_fn *done; /* used by the loop only */
	void *arg;
	int rc;
	struct err err;
};

struct worker {
	struct loop_io *io;
	int wake; /* eventfd: `finished` has jobs */
	pthread_t thread;
	unsigned under_way; /* submitted and not completed; used by the loop only */
	struct list ending; /* taken off `finished`; used by the loop only */
	bool ending_jobs;   /* worker_on_finished() is running; used by the loop only */
	bool abandoned;	    /* by a `done`, while ending_jobs is set; used by the loop only */

	pthread_mutex_t lock;
	pthread_cond_t more;
	struct list waiting, finished;
	bool stop;
	bool left; /* the thread frees the worker */
};

static struct worker_job *worker_pop(struct list *list)
{
	struct worker_job *job = list_first(list, struct worker_job, link);

	if (job)
		list_del(&job->link);
	return job;
}

static void worker_finished(struct worker *worker, struct worker_job *job)
{
	uint64_t one = 1;

	pthread_mutex_lock(&worker->lock);
	list_add_tail(&worker->finished, &job->link);
	pthread_mutex_unlock(&worker->lock);
	/* fails only if the counter would overflow, and then the eventfd is readable anyway */
	while (write(worker->wake, &one, sizeof(one)) < 0 && errno == EINTR)
		;
}

static struct worker_job *worker_next_job(struct worker *worker)
{
	struct worker_job *job;

	pthread_mutex_lock(&worker->lock);
	while (!(job = worker_pop(&worker->waiting)) && !worker->stop)
		pthread_cond_wait(&worker->more, &worker->lock);
	pthread_mutex_unlock(&worker->lock);
	return job;
}

static void worker_job_free(struct worker_job *job)
{
	if (job->drop)
		job->drop(job->data);
	free(job);
}

/* No other thread uses the worker or its lock any more. */
static void worker_destroy(struct worker *worker)
{
	struct worker_job *job;

	if (worker->wake >= 0)
		close(worker->wake);
	while ((job = worker_pop(&worker->finished)) || (job = worker_pop(&worker->ending)))
		worker_job_free(job);
	pthread_cond_destroy(&worker->more);
	pthread_mutex_destroy(&worker->lock);
	free(worker);
}

static void *worker_thread(void *arg)
{
	struct worker *worker = arg;
	struct worker_job *job;

	while ((job = worker_next_job(worker))) {
		job->rc = job->run(job->data, &job->err);
		worker_finished(worker, job);
	}
	if (worker->left)
		worker_destroy(worker);
	return NULL;
}

static void worker_on_finished(int events UNUSED, void *arg)
{
	struct worker *worker = arg;
	struct worker_job *job;
	uint64_t count;

	if (read(worker->wake, &count, sizeof(count)) < 0)
		return; /* no job has finished */
	pthread_mutex_lock(&worker->lock);
	while ((job = worker_pop(&worker->finished)))
		list_add_tail(&worker->ending, &job->link);
	pthread_mutex_unlock(&worker->lock);
	worker->ending_jobs = true;
	while (!worker->abandoned && (job = worker_pop(&worker->ending))) {
		worker->under_way--;
		if (job->done)
			job->done(job->rc, job->err.text, job->arg);
		worker_job_free(job);
	}
	worker->ending_jobs = false;
	if (worker->abandoned)
		worker_abandon(worker);
}

int worker_new(struct worker **ret, struct loop *loop, struct err *err)
{
	struct worker *worker = xcalloc(1, sizeof(*worker));
	int rc;

	list_init(&worker->waiting);
	list_init(&worker->finished);
	list_init(&worker->ending);
	pthread_mutex_init(&worker->lock, NULL);
	pthread_cond_init(&worker->more, NULL);
	worker->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (worker->wake < 0)
		rc = -errno;
	else
		rc = -spawn_thread(&worker->thread, worker_thread, worker);
	if (rc < 0) {
		worker_destroy(worker);
		return err_errno(err, rc, "cannot start the thread that writes to disk");
	}
	worker->io = loop_io_new(loop, worker->wake, LOOP_READ, worker_on_finished, worker);
	*ret = worker;
	return 0;
}

void worker_free(struct worker *worker)
{
	if (!worker)
		return;
	pthread_mutex_lock(&worker->lock);
	worker->stop = true;
	pthread_cond_signal(&worker->more);
	pthread_mutex_unlock(&worker->lock);
	pthread_join(worker->thread, NULL);
	loop_io_free(worker->io);
	worker_destroy(worker);
}

void worker_abandon(struct worker *worker)
{
	struct worker_job *job;

	if (!worker)
		return;
	if (worker->ending_jobs) {
		worker->abandoned = true; /* worker_on_finished() does the rest */
		return;
	}
	loop_io_free(TAKE(worker->io));
	pthread_mutex_lock(&worker->lock);
	while ((job = worker_pop(&worker->waiting)))
		worker_job_free(job);
	worker->stop = worker->left = true;
	pthread_cond_signal(&worker->more);
	pthread_detach(worker->thread);
	pthread_mutex_unlock(&worker->lock);
}

bool worker_is_idle(const struct worker *worker)
{
	return worker->under_way == 0;
}

void worker_complete_jobs(struct worker *worker, usec_t most)
{
	struct pollfd ready = {.fd = worker->wake, .events = POLLIN};
	usec_t until = usec_add(clock_boot(), most);

	while (worker->under_way) {
		usec_t left = until - clock_boot();

		if (left <= 0 || poll(&ready, 1, (int)(left / USEC_PER_MSEC) + 1) < 1)
			break;
		worker_on_finished(LOOP_READ, worker);
	}
}

static struct worker_job *worker_job_new(
	struct worker *worker, worker_run_fn *run, void *data, void (*drop)(void *data))
{
	struct worker_job *job = xcalloc(1, sizeof(*job));

	job->run = run;
	job->data = data;
	job->drop = drop;
	worker->under_way++;
	return job;
}

static void worker_queue(struct worker *worker, struct worker_job *job)
{
	pthread_mutex_lock(&worker->lock);
	list_add_tail(&worker->waiting, &job->link);
	pthread_cond_signal(&worker->more);
	pthread_mutex_unlock(&worker->lock);
}

struct worker_job *worker_submit(struct worker *worker, worker_run_fn *run, void *data,
	void (*drop)(void *data), worker_done_fn *done, void *arg)
{
	struct worker_job *job = worker_job_new(worker, run, data, drop);

	job->done = done;
	job->arg = arg;
	if (worker->under_way > WORKER_JOBS_MAX) {
		job->rc = err_set(&job->err, -EAGAIN,
			"%d changes are already waiting for the disk; try again", WORKER_JOBS_MAX);
		worker_finished(worker, job);
	} else {
		worker_queue(worker, job);
	}
	return job;
}

void worker_submit_last(
	struct worker *worker, worker_run_fn *run, void *data, void (*drop)(void *data))
{
	worker_queue(worker, worker_job_new(worker, run, data, drop));
}

void worker_forget(struct worker_job *job)
{
	if (job)
		job->done = NULL;
}

static int worker_run_writes(void *data, struct err *err)
{
	return writes_carry_out(data, err);
}

static void worker_drop_writes(void *data)
{
	writes_free(data);
}

struct worker_job *worker_write(
	struct worker *worker, struct writes *writes, worker_done_fn *done, void *arg)
{
	return worker_submit(worker, worker_run_writes, writes, worker_drop_writes, done, arg);
}
