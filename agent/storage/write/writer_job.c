/*
 * One plan: puts its units into transactions, reports their outcomes to the plan, and calls the owner when nothing is
 * left and the copy of the database has everything.
 */
#include "config.h"
#include "write/writer_private.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "model/db.h"
#include "plan/plan.h"
#include "record/history.h"
#include "write/numbers.h"
#include "write/value_encoder.h"
#include "write/writer_unit.h"

#define FAILURES_MAX	4 /* failed compares in a row without a pause */
#define FIRST_PAUSE	(5 * USEC_PER_MSEC)
#define PAUSE_DOUBLINGS 6

static void writer_job_unblock(struct writer_job *job)
{
	job->blocked = false;
	writer_turn_soon(job->writer);
}

/* Reservations of one member would make each other fail, so its jobs take turns. */
static bool writer_job_any_reserves(const struct writer *w)
{
	const struct writer_job *job;

	list_foreach (job, &w->jobs, link) {
		if (job->numbers)
			return true;
	}
	return false;
}

static void writer_job_end_reserving(struct writer_job *job)
{
	struct writer_job *other;

	numbers_cancel(TAKE(job->numbers));
	list_foreach (other, &job->writer->jobs, link) {
		if (plan_wants_numbers(other->plan))
			writer_job_unblock(other);
	}
}

/* ---- the timeout of each phase ---- */

static int64_t writer_job_copy_revision(const struct writer_job *job)
{
	const struct writer_config *config = &job->writer->config;
	const struct db *db = config->db(config->arg);

	return db ? db_revision(db) : 0;
}

static void writer_job_set_deadline(struct writer_job *job)
{
	const struct writer_config *config = &job->writer->config;
	const usec_t timeouts[] = {[WRITER_WAITING] = config->wait,
		[WRITER_WRITING] = config->patience,
		[WRITER_CATCHING_UP] = config->catch_up};

	job->loaded = config->progress ? config->progress(config->arg) : 0;
	job->seen = writer_job_copy_revision(job);
	loop_timer_after(job->deadline, timeouts[job->phase]);
}

/* True: since the deadline was set, the copy has got closer to being current, or to what the job has written. */
static bool writer_job_copy_advances(const struct writer_job *job)
{
	const struct writer_config *config = &job->writer->config;
	int64_t revision = writer_job_copy_revision(job);

	return (config->progress && config->progress(config->arg) != job->loaded) ||
	       (job->seen < revision && revision < job->applied);
}

/* ---- the end of a job ---- */

void writer_job_free(struct writer_job *job)
{
	struct writer *w = job->writer;

	if (job->phase == WRITER_WAITING)
		w->n_waiting--;
	else
		w->n_jobs--;
	list_del(&job->link);
	numbers_cancel(job->numbers);
	value_encoder_free(job->encoder);
	loop_timer_free(job->deadline);
	loop_timer_free(job->resume);
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		if (job->removals[i])
			history_release(job->removals[i]);
	}
	plan_free(job->plan);
	free(job->trouble);
	free(job);
	if (!w->freeing)
		writer_turn_soon(w);
}

static void writer_job_end(struct writer_job *job, int rc, const char *why)
{
	writer_done_fn *done = TAKE(job->done);
	struct writer *w = job->writer;

	if (job->bulk && job->applied) {
		w->bulk_revision = MAX(w->bulk_revision, job->applied);
		w->bulk_ended = loop_now(w->config.loop);
	}
	w->counts.done++;
	if (rc < 0)
		w->counts.errors++;
	else
		histogram_add(&w->counts.durations, loop_now(w->config.loop) - job->submitted);
	if (done)
		done(rc, why, job->plan, job->arg);
	writer_job_free(job);
}

/* late: the copy of the database does not have the last change yet. */
static void writer_job_finish(struct writer_job *job, bool late)
{
	struct plan_outcome outcome;
	CLEANUP(freep) char *text = NULL;

	plan_outcome(job->plan, &outcome);
	if (outcome.unknown || (outcome.why && outcome.applied)) {
		text = plan_report(job->plan);
		if (outcome.unknown)
			log_warning("writer", "the outcome of a change is not known: %s", text);
		writer_job_end(job, outcome.unknown ? -EINPROGRESS : -EIO, text);
	} else if (outcome.why) {
		text = xstrdup(outcome.why);
		writer_job_end(job, -EIO, text);
	} else if (late) {
		text = xasprintf("written at revision %" PRId64
				 ", but this member has not seen it yet",
			outcome.revision);
		writer_job_end(job, -ETIMEDOUT, text);
	} else {
		writer_job_end(job, 0, "");
	}
}

static bool writer_job_caught_up(const struct writer_job *job)
{
	const struct writer_config *config = &job->writer->config;
	const struct db *db = config->db(config->arg);
	struct plan_outcome outcome;

	plan_outcome(job->plan, &outcome);
	return outcome.revision == 0 || (db && db_revision(db) >= outcome.revision);
}

static void writer_job_catch_up(struct writer_job *job)
{
	if (writer_job_caught_up(job)) {
		writer_job_finish(job, false);
		return;
	}
	job->phase = WRITER_CATCHING_UP;
	writer_job_set_deadline(job);
}

/* ---- stopping ---- */

static void writer_job_lose_held(struct writer_job *job, const char *why)
{
	if (job->held)
		plan_not_applied(job->plan, TAKE(job->held), PLAN_REFUSED, why);
}

bool writer_job_may_wait(const struct writer_job *job, int rc)
{
	const struct writer_config *config = &job->writer->config;

	return rc == -EAGAIN ||
	       (rc == -EHOSTDOWN && loop_now(config->loop) - job->began >= config->patience);
}

void writer_job_stop(struct writer_job *job, const char *why)
{
	struct writer *w = job->writer;

	if (job->stopped)
		return;
	job->stopped = true;
	loop_timer_at(job->resume, USEC_NEVER);
	writer_job_lose_held(job, why);
	plan_stop(job->plan, why);
	writer_job_end_reserving(job);
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		if (writer_batch_has(&w->batches[i], job))
			writer_batch_stop(&w->batches[i]);
	}
	writer_job_unblock(job);
}

void writer_job_refuse(struct writer_job *job, const char *why)
{
	plan_stop(job->plan, why);
	writer_job_end(job, -EHOSTDOWN, why);
}

/* Why the job gets nothing applied. */
static const char *writer_job_trouble(const struct writer_job *job)
{
	const struct writer *w = job->writer;

	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		if (writer_batch_has(&w->batches[i], job) &&
			*writer_slot_trouble(w->batches[i].slot))
			return writer_slot_trouble(w->batches[i].slot);
	}
	return job->trouble ? job->trouble
			    : "others keep changing the same keys, or this member's cache is not "
			      "catching up";
}

static void writer_job_on_deadline(void *arg)
{
	struct writer_job *job = arg;
	const struct writer_config *config = &job->writer->config;
	int64_t record_rev;
	struct err err = {""}, why = {""};
	int seconds;

	if (writer_job_copy_advances(job)) {
		writer_job_set_deadline(job);
		return;
	}
	switch (job->phase) {
	case WRITER_WAITING:
		if (config->may_write(&record_rev, &err, config->arg) < 0)
			writer_job_refuse(job, err.text);
		else /* it waits for other plans, not for the right to write */
			writer_job_set_deadline(job);
		return;
	case WRITER_WRITING:
		seconds = (int)(config->patience / USEC_PER_SEC);
		if (config->may_write(&record_rev, &why, config->arg) < 0)
			err_set(&err, 0, "given up after %d s: %s", seconds, why.text);
		else
			err_set(&err, 0, "given up after %d s: %s", seconds,
				writer_job_trouble(job));
		writer_job_stop(job, err.text);
		return;
	case WRITER_CATCHING_UP:
		writer_job_finish(job, true);
		return;
	}
}

/* ---- the end of a transaction ---- */

static void writer_job_on_resume(void *arg)
{
	writer_job_unblock(arg);
}

static void writer_job_part_applied(
	struct writer_job *job, const struct writer_part *part, int64_t revision)
{
	job->failures = 0;
	if (part->removal)
		part->removal->nodes += (int64_t)part->n;
	job->applied = MAX(job->applied, revision);
	free(TAKE(job->trouble));
	job->limit = MIN(job->limit * 2, (size_t)WRITER_BATCH_MAX);
	writer_job_set_deadline(job);
	for (size_t i = 0; i < part->n; i++)
		plan_applied(job->plan, part->units[i], revision);
}

static void writer_job_part_failed(
	struct writer_job *job, const struct writer_part *part, int64_t revision)
{
	job->limit = MAX(part->n / 2, (size_t)1);
	for (size_t i = 0; i < part->n; i++)
		plan_retry(job->plan, part->units[i], revision);
	if (++job->failures > FAILURES_MAX)
		loop_timer_after(job->resume,
			FIRST_PAUSE << MIN(job->failures - FAILURES_MAX, PAUSE_DOUBLINGS));
}

static void writer_job_part_lost(struct writer_job *job, const struct writer_part *part,
	enum plan_failure loss, const char *why)
{
	for (size_t i = 0; i < part->n; i++)
		plan_not_applied(job->plan, part->units[i], loss, why);
	writer_job_stop(job, why);
}

void writer_job_over(struct writer_job *job, const struct writer_part *part, enum writer_end end,
	int64_t revision, const char *why, bool shared)
{
	job->out--;
	if (*why) {
		free(job->trouble);
		job->trouble = xstrdup(why);
	}
	switch (end) {
	case WRITER_APPLIED:
		writer_job_part_applied(job, part, revision);
		break;
	case WRITER_FAILED:
		writer_job_part_failed(job, part, revision);
		break;
	case WRITER_REFUSED:
		/* a stopped plan knows why already; in a shared transaction another plan may be the cause */
		if (job->stopped || (shared && !job->writer->freeing))
			writer_job_part_failed(job, part, 0);
		else
			writer_job_part_lost(job, part, PLAN_REFUSED, why);
		break;
	case WRITER_UNKNOWN:
		writer_job_part_lost(job, part, PLAN_UNKNOWN, why);
		break;
	}
	writer_job_unblock(job);
}

/* ---- filling a transaction ---- */

/* Adds units of the plan to the batch; ret counts them. */
static enum plan_step writer_job_fill(
	struct writer_job *job, struct writer_batch *batch, struct writer_part *ret)
{
	const struct writer_config *config = &job->writer->config;
	const struct db *db = config->db(config->arg);
	const struct history_entry *entry = plan_history(job->plan);
	size_t entries = entry ? 1 + (entry->with != NULL) : 0;
	struct err err = {""};
	int rc;

	while (db && ret->n < job->limit && batch->n < WRITER_BATCH_MAX) {
		bool held = job->held != NULL;
		struct plan_unit *unit = TAKE(job->held);
		enum plan_step step = unit ? PLAN_UNIT : plan_next(job->plan, db, &unit);

		if (step != PLAN_UNIT)
			return step;
		if (!held && config->admit &&
			config->admit(job->plan, unit, &err, config->arg) < 0) {
			plan_not_applied(job->plan, unit, PLAN_REFUSED, err.text);
			plan_stop(job->plan, err.text);
			continue;
		}
		if (!writer_batch_takes(batch, unit)) {
			job->held = unit;
			return PLAN_UNIT;
		}
		rc = writer_unit_add(batch->txn, job->writer->prefix, &batch->shared, job->encoder,
			unit, entries, &err);
		if (rc == 0) {
			batch->units[batch->n++] = unit;
			ret->n++;
		} else if (rc == -EAGAIN || (rc == -E2BIG && batch->n > 0)) {
			job->held = unit;
			return rc == -EAGAIN ? PLAN_WAIT : PLAN_UNIT;
		} else {
			plan_not_applied(job->plan, unit, PLAN_REFUSED, err.text);
		}
	}
	return db ? PLAN_UNIT : PLAN_WAIT;
}

/* The entries of one job are a batch, and differ only in their keys and counts. */
static struct history_entry *writer_job_new_removal(const struct writer_job *job)
{
	const struct history_entry *given = plan_history(job->plan), *other = NULL;
	const struct history_spec spec = {.kind = HISTORY_REMOVED,
		.by = job->writer->config.identity->name,
		.actor = given->actor,
		.reason = given->reason};
	struct history_entry *e = history_entry_new(&spec);
	size_t n;

	memcpy(e->origin, given->origin, sizeof(e->origin));
	for (size_t i = 0; i < WRITER_SLOTS && !other; i++)
		other = job->removals[i];
	if (other) {
		e->noderange = xstrdup(other->noderange);
		e->requested = other->requested;
		memcpy(e->batch, other->batch, sizeof(e->batch));
	} else {
		e->noderange = plan_noderange(job->plan, HISTORY_RANGE_MAX, &n);
		e->requested = (int64_t)n;
		snprintf(e->batch, sizeof(e->batch), "%016" PRIx64, random_u64());
	}
	return e;
}

/* Takes a copy, because the maker of the entry need not know this member's name. */
static void writer_job_put_entry(
	const struct writer_job *job, struct writer_batch *batch, struct history_entry entry)
{
	snprintf(entry.by, sizeof(entry.by), "%s", job->writer->config.identity->name);
	history_put(batch->txn, job->writer->prefix, &entry);
}

static void writer_job_put_history(
	struct writer_job *job, struct writer_batch *batch, struct writer_part *part)
{
	struct history_entry **removal = &job->removals[batch - job->writer->batches];
	struct history_entry entry = *plan_history(job->plan);

	if (entry.with)
		writer_job_put_entry(job, batch, *entry.with);
	if (entry.kind == HISTORY_REMOVED) {
		if (!*removal)
			*removal = writer_job_new_removal(job);
		part->removal = *removal;
		entry = **removal;
		entry.nodes += (int64_t)part->n;
	}
	writer_job_put_entry(job, batch, entry);
}

static void writer_job_on_numbers(int rc, const char *why, int64_t first, void *arg)
{
	struct writer_job *job = arg;
	struct err text = {""};

	job->numbers = NULL;
	writer_job_end_reserving(job);
	if (rc < 0) {
		err_set(&text, rc, "numbers for the new nodes: %s", why);
		writer_job_stop(job, text.text);
	} else {
		plan_give_numbers(job->plan, first);
	}
	writer_job_unblock(job);
}

static void writer_job_want_numbers(struct writer_job *job, int64_t record_rev)
{
	struct writer *w = job->writer;
	struct numbers_request request = {
		.loop = w->config.loop,
		.etcd = w->config.etcd,
		.prefix = w->prefix,
		.record_key = w->record_key,
		.record_rev = record_rev,
		.db = w->config.db(w->config.arg),
		.count = plan_wants_numbers(job->plan),
		.above = plan_numbers_above(job->plan),
	};

	if (!request.count || job->stopped || writer_job_any_reserves(w))
		return;
	request.cached = w->config.node_index ? w->config.node_index(w->config.arg) : NULL;
	job->numbers = numbers_reserve(&request, writer_job_on_numbers, job);
}

void writer_job_step(struct writer_job *job, struct writer_batch *batch)
{
	struct writer *w = job->writer;
	struct writer_part part = {.job = job, .units = batch->units + batch->n};
	struct err why = {""};
	int64_t record_rev = 0;
	enum plan_step step;
	int rc = w->config.may_write(&record_rev, &why, w->config.arg);

	if (writer_job_may_wait(job, rc) && !job->stopped) {
		job->blocked = true;
		return;
	}
	if (rc < 0)
		writer_job_stop(job, why.text);
	writer_job_want_numbers(job, record_rev);
	if (!batch->txn) {
		batch->txn = etcd_txn_new();
		etcd_txn_if_mod(batch->txn, w->record_key, ETCD_EQUAL, record_rev);
	}
	step = writer_job_fill(job, batch, &part);
	/* objects that need no change are progress, too */
	if (step == PLAN_MORE)
		writer_job_set_deadline(job);
	job->blocked = step != PLAN_UNIT && step != PLAN_MORE;
	if (part.n > 0) {
		if (plan_history(job->plan))
			writer_job_put_history(job, batch, &part);
		batch->parts[batch->n_parts++] = part;
		job->out++;
	} else if (step == PLAN_DONE && job->out == 0) {
		writer_job_catch_up(job);
	}
}

/* ---- called by writer.c ---- */

void writer_job_moved(struct writer_job *job)
{
	if (job->phase != WRITER_CATCHING_UP)
		writer_job_unblock(job);
	else if (writer_job_caught_up(job))
		writer_job_finish(job, false);
}

void writer_job_cut(struct writer_job *job)
{
	writer_job_finish(job, !writer_job_caught_up(job));
}

void writer_job_begin(struct writer_job *job)
{
	struct writer *w = job->writer;

	list_del(&job->link);
	list_add_tail(&w->jobs, &job->link);
	w->n_waiting--;
	w->n_jobs++;
	job->phase = WRITER_WRITING;
	job->began = loop_now(w->config.loop);
	writer_job_set_deadline(job);
}

static void writer_job_on_encoded(void *arg)
{
	writer_job_unblock(arg);
}

struct writer_job *writer_job_new(
	struct writer *w, struct plan *plan, writer_done_fn *done, void *arg)
{
	struct writer_job *job = xcalloc(1, sizeof(*job));
	const struct writer_config *config = &w->config;

	job->writer = w;
	job->plan = plan;
	job->done = done;
	job->arg = arg;
	job->submitted = loop_now(config->loop);
	job->limit = WRITER_BATCH_MAX;
	job->encoder =
		value_encoder_new(config->worker, config->identity, writer_job_on_encoded, job);
	job->deadline =
		loop_timer_new(config->loop, "writer deadline", writer_job_on_deadline, job);
	job->resume = loop_timer_new(config->loop, "writer pause", writer_job_on_resume, job);
	writer_job_set_deadline(job);
	return job;
}
