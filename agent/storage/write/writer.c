#include "config.h"
#include "write/writer.h"

#include <errno.h>
#include <stdlib.h>

#include "base/mem.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "model/keys.h"
#include "plan/plan.h"
#include "write/writer_private.h"

#define TURN_MAX (5 * USEC_PER_MSEC)
#define WAIT	 (10 * USEC_PER_SEC)
#define PATIENCE (20 * USEC_PER_SEC)
#define CATCH_UP (10 * USEC_PER_SEC)
/* A bulk plan that comes this long after the last one is no part of a loop. */
#define BULK_PAUSE (10 * USEC_PER_SEC)
#define TOO_MANY   "too many changes are waiting already: try again later"

void writer_turn_soon(struct writer *w)
{
	loop_timer_after(w->turn, 0);
}

/* ---- turns ---- */

static bool writer_can_run(const struct writer_job *job)
{
	return job->phase == WRITER_WRITING && !job->blocked && job->out < WRITER_PLAN_SLOTS &&
	       loop_timer_due(job->resume) == USEC_NEVER;
}

/* Returns the next job that can write, and moves it to the end of the queue. joins: look for one that may join the
 * transaction that is being filled. */
static struct writer_job *writer_next_job(struct writer *w, bool joins)
{
	struct writer_job *job;
	size_t bulk = 0;

	for (size_t i = 0; i < WRITER_SLOTS; i++)
		bulk += w->batches[i].n_parts && w->batches[i].parts[0].job->bulk;
	list_foreach (job, &w->jobs, link) {
		if (!writer_can_run(job) || (joins && (job->failures || job->asked == w->filling)))
			continue;
		if (job->bulk && (joins || bulk == WRITER_SLOTS / 2))
			continue;
		list_del(&job->link);
		list_add_tail(&w->jobs, &job->link);
		job->asked = w->filling;
		return job;
	}
	return NULL;
}

/* True: all plans that wait are to go on waiting, so that further ones can share their transaction. */
static bool writer_gathers(const struct writer *w)
{
	const struct writer_job *job;

	if (loop_now(w->config.loop) >= w->gather_until || w->n_waiting >= WRITER_BATCH_MAX)
		return false;
	list_foreach (job, &w->waiting, link) {
		if (!plan_is_deferrable(job->plan))
			return false;
	}
	return true;
}

/* Moves held jobs to the other waiting ones, if they may begin or are to be refused. */
static void writer_release_bulk(struct writer *w)
{
	const struct writer_config *config = &w->config;
	struct writer_job *job;
	int64_t record_rev;
	struct err why;
	size_t bulk = 0;
	bool paced, refused;
	int rc;

	if (list_empty(&w->held))
		return;
	list_foreach (job, &w->jobs, link)
		bulk += job->bulk;
	list_foreach (job, &w->waiting, link)
		bulk += job->bulk;
	paced = config->caught_up && w->bulk_revision &&
		loop_now(config->loop) < w->bulk_ended + BULK_PAUSE &&
		!config->caught_up(w->bulk_revision, config->arg);
	rc = config->may_write(&record_rev, &why, config->arg);
	refused = rc < 0 && rc != -EAGAIN;
	while ((job = list_first(&w->held, struct writer_job, link)) &&
		(refused || (!paced && bulk++ < WRITER_PLANS_MAX / 4))) {
		list_del(&job->link);
		list_add_tail(&w->waiting, &job->link);
	}
	while (w->n_waiting > WRITER_WAITING_MAX && !list_empty(&w->held))
		writer_job_refuse(list_entry(w->held.prev, struct writer_job, link), TOO_MANY);
}

static void writer_admit(struct writer *w)
{
	struct writer_job *job;
	int64_t record_rev;
	struct err why = {""};

	if (list_empty(&w->waiting))
		return;
	if (writer_gathers(w)) {
		loop_timer_at(w->turn, w->gather_until);
		return;
	}
	w->gather_until = loop_now(w->config.loop) + WRITER_GATHER;
	while ((job = list_first(&w->waiting, struct writer_job, link))) {
		int rc = w->config.may_write(&record_rev, &why, w->config.arg);

		if (rc < 0 && rc != -EAGAIN)
			writer_job_refuse(job, why.text);
		else if (w->n_waiting > WRITER_WAITING_MAX)
			writer_job_refuse(
				list_entry(w->waiting.prev, struct writer_job, link), TOO_MANY);
		else if (rc == 0 && w->n_jobs < WRITER_PLANS_MAX)
			writer_job_begin(job);
		else
			return;
	}
}

static struct writer_batch *writer_free_batch(struct writer *w)
{
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		if (!w->batches[i].n_parts)
			return &w->batches[i];
	}
	return NULL;
}

static void writer_on_turn(void *arg)
{
	struct writer *w = arg;
	usec_t end = loop_now(w->config.loop) + TURN_MAX;
	struct writer_job *job;
	struct writer_batch *batch;

	writer_release_bulk(w);
	writer_admit(w);
	while ((batch = writer_free_batch(w)) && (job = writer_next_job(w, false))) {
		w->filling = job->asked = w->filling + 1;
		writer_job_step(job, batch);
		while (writer_batch_open(batch) && (job = writer_next_job(w, true)))
			writer_job_step(job, batch);
		writer_batch_send(batch);
		if (loop_now(w->config.loop) >= end) {
			writer_turn_soon(w);
			return;
		}
	}
}

void writer_moved(struct writer *w)
{
	struct writer_job *job, *tmp;
	int64_t record_rev;
	struct err why = {""};
	int rc = w->config.may_write(&record_rev, &why, w->config.arg);

	list_foreach_safe (job, tmp, &w->jobs, link) {
		if (rc < 0 && job->phase == WRITER_WRITING && !writer_job_may_wait(job, rc))
			writer_job_stop(job, why.text);
		writer_job_moved(job);
	}
	writer_turn_soon(w);
}

/* ---- life ---- */

struct writer *writer_new(const struct writer_config *config)
{
	struct writer *w = xcalloc(1, sizeof(*w));
	const char *name = config->identity->name;

	w->config = *config;
	w->config.wait = config->wait ? config->wait : WAIT;
	w->config.patience = config->patience ? config->patience : PATIENCE;
	w->config.catch_up = config->catch_up ? config->catch_up : CATCH_UP;
	w->prefix = xstrdup(config->prefix);
	w->run = xstrdup(config->run);
	w->record_key = xasprintf("%s" KEY_MEMBERS "%s", w->prefix, name);
	list_init(&w->jobs);
	list_init(&w->waiting);
	list_init(&w->held);
	w->turn = loop_timer_new(config->loop, "writer", writer_on_turn, w);
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		CLEANUP(freep) char *key = xasprintf("%s" KEY_WRITES "%s/%zu", w->prefix, name, i);

		w->batches[i].writer = w;
		w->batches[i].slot = writer_slot_new(config->loop, config->etcd, key, w->run);
	}
	return w;
}

void writer_free(struct writer *w)
{
	static const char why[] = "this member was stopped meanwhile";
	struct writer_job *job;

	if (!w)
		return;
	w->freeing = true;
	for (size_t i = 0; i < WRITER_SLOTS; i++)
		writer_batch_lose(&w->batches[i], why);
	while ((job = list_first(&w->waiting, struct writer_job, link)) ||
		(job = list_first(&w->held, struct writer_job, link)))
		writer_job_refuse(job, why);
	while ((job = list_first(&w->jobs, struct writer_job, link))) {
		writer_job_stop(job, why);
		writer_job_cut(job);
	}
	for (size_t i = 0; i < WRITER_SLOTS; i++)
		writer_slot_free(w->batches[i].slot);
	loop_timer_free(w->turn);
	free(w->prefix);
	free(w->run);
	free(w->record_key);
	free(w);
}

struct writer_job *writer_submit(
	struct writer *w, struct plan *plan, writer_done_fn *done, void *arg)
{
	struct writer_job *job = writer_job_new(w, plan, done, arg);

	job->bulk = plan_is_bulk(plan, w->config.db(w->config.arg));
	list_add_tail(job->bulk ? &w->held : &w->waiting, &job->link);
	w->n_waiting++;
	writer_turn_soon(w);
	return job;
}

void writer_forget(struct writer_job *job)
{
	job->done = NULL;
	if (job->phase == WRITER_WAITING)
		writer_job_free(job);
}

void writer_status(const struct writer *w, struct writer_status *ret)
{
	const struct writer_job *job;

	*ret = w->counts;
	list_foreach (job, &w->jobs, link) {
		size_t done, all;

		plan_progress(job->plan, &done, &all);
		ret->objects_done += done;
		ret->objects += all;
	}
	ret->plans = w->n_jobs;
	ret->waiting = w->n_waiting;
}
