#include "config.h"
#include "write/writer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/txn.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/plan.h"
#include "record/history.h"
#include "write/move_log.h"
#include "write/numbers.h"
#include "write/value_encoder.h"
#include "write/writer_slot.h"

/* Units in a transaction. etcd needs some milliseconds for so many, and other clients wait meanwhile. */
#define WRITER_BATCH_MAX 64

/* The units of one job in a transaction. */
struct writer_part {
	struct writer_job *job;
	struct plan_unit **units; /* points into struct writer_batch */
	size_t n;
	size_t slot;
	struct history_entry *removal; /* of the job, that counts these units; NULL: none */
};

struct writer_batch {
	struct writer *writer;
	struct writer_slot *slot;
	struct plan_unit *units[WRITER_BATCH_MAX];
	size_t n;
	struct writer_part parts[WRITER_BATCH_MAX];
	size_t n_parts;			  /* 0: the batch is free */
	struct etcd_txn *txn;		  /* until it is sent */
	const struct plan_unit *previous; /* the last unit in txn; NULL: none */
	const char *first, *last;	  /* a range that txn does not compare yet; NULL: none */
	bool closed;			  /* other jobs can't join */
};

enum writer_phase { WRITER_WAITING, WRITER_WRITING, WRITER_CATCHING_UP };

struct writer_job {
	struct list link; /* writer->jobs, writer->waiting or writer->held */
	struct writer *writer;
	struct plan *plan;
	enum writer_phase phase;
	writer_done_fn *done; /* NULL: forgotten */
	void *arg;
	struct value_encoder *encoder;
	struct numbers *numbers;
	struct move_log *moves; /* NULL: the plan has no entry of history, or only removes nodes */
	usec_t submitted;
	usec_t began; /* to write */
	struct loop_timer *deadline;
	uint64_t loaded;       /* writer_config.progress() when the deadline was set */
	int64_t applied, seen; /* revisions: of its last transaction, and of the copy then */
	struct loop_timer *resume;
	struct plan_unit *held; /* taken from the plan, in no transaction yet */
	size_t out;		/* transactions under way */
	size_t limit;		/* units for one transaction */
	unsigned failures;	/* in a row; a job with failures shares no transaction */
	uint64_t asked; /* the last transaction (writer->filling) that it was asked to join */
	char *trouble;	/* the last error from etcd */
	bool blocked;	/* nothing to do until an event calls for it */
	bool stopped, bulk;
	bool fits; /* it is measured, and may write */
	struct history_entry
		*removals[WRITER_SLOTS]; /* what each slot has applied; NULL: not needed yet */
};

struct writer {
	struct writer_config config;
	char *prefix, *record_key;
	struct writer_batch batches[WRITER_SLOTS];
	struct list jobs;
	struct list waiting;
	struct list held;      /* bulk jobs; they count as waiting */
	int64_t bulk_revision; /* of the last bulk job that has ended */
	usec_t bulk_ended;
	size_t n_jobs, n_waiting;
	struct loop_timer *turn;
	usec_t gather_until;  /* deferrable plans wait until then */
	usec_t crowded_until; /* see writer_count_deferrable() */
	uint64_t filling;     /* number of the transaction that is being filled */
	struct writer_status counts;
	bool freeing;
};

#define TURN_MAX (5 * USEC_PER_MSEC)
/* For the managers of all units of a step together. A step that ends early makes a smaller transaction. */
#define EXAMINE_MAX  (20 * USEC_PER_MSEC)
#define WAIT	     (10 * USEC_PER_SEC)
#define PLAN_TIMEOUT (20 * USEC_PER_SEC)
#define CATCH_UP     (10 * USEC_PER_SEC)
/* A bulk plan that comes this long after the last one is no part of a loop. */
#define BULK_PAUSE  (10 * USEC_PER_SEC)
#define CROWD_SHARE (USEC_PER_SEC / WRITER_CROWD_RATE)
#define CROWD_BURST (WRITER_CROWD_BURST * CROWD_SHARE)

/* ---- units as compares and operations ---- */

/* An entry of history without moves, with its key. */
#define ENTRY_BYTES ((size_t)24 << 10)
/* What a unit adds to it: a rename has two names. */
#define OBJECTS_BYTES ((size_t)2 * 264)
/* Compares or operations of a unit that fit into an ordinary transaction beside those of the writer. */
#define NARROW_MAX 112
static_assert(PLAN_UNIT_OPS_MAX + ETCD_TXN_OPS_MAX - NARROW_MAX <= ETCD_TXN_WIDE_MAX,
	"a unit has to fit into a transaction");

static bool writer_unit_is_wide(const struct plan_unit *unit)
{
	return MAX(unit->n_compares, unit->n_ops) > NARROW_MAX;
}

static bool writer_unit_is_sealed(const struct plan_unit *unit)
{
	for (size_t i = 0; i < unit->n_ops; i++) {
		const struct plan_op *op = &unit->ops[i];

		if (op->kind == PLAN_PUT &&
			(op->protection == PLAN_SEAL || op->protection == PLAN_RESEAL))
			return true;
	}
	return false;
}

static void writer_unit_add_compare(
	struct etcd_txn *txn, const char *prefix, const struct plan_compare *compare)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", prefix, compare->key);

	switch (compare->kind) {
	case PLAN_MOD:
		etcd_txn_if_mod(txn, key, ETCD_EQUAL, compare->revision);
		break;
	case PLAN_EXISTS:
		etcd_txn_if_create(txn, key, ETCD_GREATER, 0);
		break;
	case PLAN_NONE:
		etcd_txn_if_empty(txn, key);
		break;
	case PLAN_UNCHANGED:
		etcd_txn_if_unchanged(txn, key, compare->revision);
		break;
	}
}

/* True: a is "nodes/n17/" and b is "nodes/n18/". */
static bool writer_unit_follows(const char *a, const char *b)
{
	size_t len = strlen(a);

	return len >= 2 && strlen(b) == len && memcmp(a, b, len - 2) == 0 &&
	       (unsigned char)b[len - 2] == (unsigned char)a[len - 2] + 1;
}

static bool writer_unit_has_compare(
	const struct plan_unit *unit, const struct plan_compare *compare)
{
	for (size_t i = 0; unit && i < unit->n_compares; i++) {
		const struct plan_compare *other = &unit->compares[i];

		if (other->kind == compare->kind && other->revision == compare->revision &&
			strcmp(other->key, compare->key) == 0)
			return true;
	}
	return false;
}

static void writer_batch_end_range(struct writer_batch *batch)
{
	CLEANUP(freep) char *first = NULL;
	CLEANUP(freep) char *last = NULL;

	if (!batch->first)
		return;
	first = xasprintf("%s%s", batch->writer->prefix, TAKE(batch->first));
	last = xasprintf("%s%s", batch->writer->prefix, TAKE(batch->last));
	etcd_txn_if_empty_range(batch->txn, first, last);
}

/* A compare that the previous unit has is not repeated, and dense neighbours (plan/plan.h) get one compare of their
 * range. */
static void writer_batch_add_compares(struct writer_batch *batch, const struct plan_unit *unit)
{
	for (size_t i = 0; i < unit->n_compares; i++) {
		const struct plan_compare *compare = &unit->compares[i];

		if (compare->kind == PLAN_NONE && compare->dense) {
			if (!batch->first || !writer_unit_follows(batch->last, compare->key)) {
				writer_batch_end_range(batch);
				batch->first = compare->key;
			}
			batch->last = compare->key;
		} else if (!writer_unit_has_compare(batch->previous, compare)) {
			writer_unit_add_compare(batch->txn, batch->writer->prefix, compare);
		}
	}
	batch->previous = unit;
}

static void writer_unit_add_op(
	struct etcd_txn *txn, const char *prefix, const struct plan_op *op, const char *encoded)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", prefix, op->key);

	switch (op->kind) {
	case PLAN_PUT:
		if (encoded)
			etcd_txn_put(txn, ETCD_THEN, key, encoded, strlen(encoded), 0);
		else
			etcd_txn_put(txn, ETCD_THEN, key, op->value, op->len, 0);
		break;
	case PLAN_DELETE:
		etcd_txn_delete(txn, ETCD_THEN, key);
		break;
	case PLAN_DELETE_PREFIX:
		etcd_txn_delete_prefix(txn, ETCD_THEN, key);
		break;
	}
}

static void writer_unit_free_values(char **values, size_t n)
{
	for (size_t i = 0; i < n; i++)
		free(values[i]);
	free(values);
}

/* Returns the encoded values, NULL where a value is written as it is, and the size of all keys and values of the
 * operations, without the prefix. */
static int writer_unit_encode(struct value_encoder *encoder, const struct plan_unit *unit,
	char ***ret, size_t *bytes, struct err *err)
{
	char **values = xcalloc(unit->n_ops + 1, sizeof(*values));

	*bytes = 0;
	for (size_t i = 0; i < unit->n_ops; i++) {
		const struct plan_op *op = &unit->ops[i];
		int rc = op->kind == PLAN_PUT ? value_encoder_value(encoder, op, &values[i], err)
					      : 0;

		if (rc < 0) {
			writer_unit_free_values(values, i);
			return rc;
		}
		*bytes += strlen(op->key) + (values[i] ? strlen(values[i]) : op->len);
	}
	*ret = values;
	return 0;
}

/* Adds all of the unit or nothing. -EAGAIN: a hash is being computed, call again after the encoder's `ready`. -E2BIG:
 * it does not fit beside what the transaction has already and what a slot adds. Other errors: the unit can't be
 * written. history: leaves room for so many entries of history. */
static int writer_batch_add(struct writer_batch *batch, struct value_encoder *encoder,
	const struct plan_unit *unit, size_t history, struct err *err)
{
	const char *prefix = batch->writer->prefix;
	bool sealed = writer_unit_is_sealed(unit);
	char **values;
	size_t bytes;
	int rc;

	/* etcd answers nobody else while it applies a transaction, so none is larger than it has to be */
	if (batch->previous && writer_unit_is_wide(batch->previous))
		return err_set(err, -E2BIG, "%s: the transaction is full", unit->object);
	rc = writer_unit_encode(encoder, unit, &values, &bytes, err);
	if (rc < 0)
		return rc;
	/* every key is sent with its prefix, and a range has two */
	bytes += WRITER_SLOT_BYTES + unit->n_ops * strlen(prefix);
	for (size_t i = 0; i < unit->n_compares; i++)
		bytes += 2 * (strlen(prefix) + strlen(unit->compares[i].key));
	for (size_t i = 0; i < unit->n_ops; i++) {
		if (unit->ops[i].kind == PLAN_DELETE_PREFIX)
			bytes += strlen(prefix) + strlen(unit->ops[i].key);
	}
	if (writer_unit_is_wide(unit))
		etcd_txn_widen(batch->txn);
	if (batch->first)
		bytes += 2 * (strlen(prefix) + strlen(batch->first));
	if (history)
		bytes += (batch->n + 1) * OBJECTS_BYTES;
	if (!etcd_txn_fits(batch->txn,
		    unit->n_compares + (batch->first != NULL) + WRITER_SLOT_COMPARES + sealed,
		    unit->n_ops + WRITER_SLOT_OPS + history, bytes + history * ENTRY_BYTES)) {
		writer_unit_free_values(values, unit->n_ops);
		return err_set(err, -E2BIG, "%s: the change is too large for one etcd transaction",
			unit->object);
	}
	/* etcd refuses sealed values once the collective key has changed */
	if (sealed)
		keyring_guard(batch->writer->config.identity, prefix, batch->txn);
	writer_batch_add_compares(batch, unit);
	for (size_t i = 0; i < unit->n_ops; i++)
		writer_unit_add_op(batch->txn, prefix, &unit->ops[i], values[i]);
	writer_unit_free_values(values, unit->n_ops);
	return 0;
}

/* ---- batches ---- */

/*
 * One transaction with the units of one plan or of several.
 *
 * The cost of a transaction for etcd hardly depends on its size. Therefore plans that change one node each share a
 * transaction. This must not change any result: plans share a transaction only if the order of their units does not
 * matter, and a plan whose transaction has failed gets one of its own next time.
 *
 * A unit is independent if all keys that it compares and writes are below its own node. Independent units of different
 * nodes do not affect each other. Any other unit, for example one that adds a node to a group and compares the
 * group, needs a transaction for its plan alone.
 */

static bool writer_batch_is_below(const char *key, const char *object, size_t len)
{
	const char *name = text_after(key, KEY_NODES);

	return name && strncmp(name, object, len) == 0 && name[len] == '/';
}

static bool writer_batch_is_independent(const struct plan_unit *unit)
{
	size_t len = strlen(unit->object);

	for (size_t i = 0; i < unit->n_compares; i++) {
		if (!writer_batch_is_below(unit->compares[i].key, unit->object, len))
			return false;
	}
	for (size_t i = 0; i < unit->n_ops; i++) {
		if (!writer_batch_is_below(unit->ops[i].key, unit->object, len))
			return false;
	}
	return true;
}

/* True if the unit may be added to what the batch has. */
static bool writer_batch_takes(
	struct writer_batch *batch, const struct plan *plan, const struct plan_unit *unit)
{
	bool independent = writer_batch_is_independent(unit);

	if (batch->n == 0)
		batch->closed = false;
	/* the first plan may add any unit */
	if (batch->n_parts == 0) {
		batch->closed |= !independent;
		return true;
	}
	/* A command does not join writes that have no entry of history. An undo on a member that is too old would take
	 * them for a part of the command, and revert them. */
	if (plan_history(plan) && !plan_history(batch->parts[batch->n_parts - 1].job->plan))
		return false;
	for (size_t i = 0; i < batch->n && independent; i++)
		independent = !text_eq(batch->units[i]->object, unit->object);
	return independent;
}

/* True if another job may join. */
static bool writer_batch_open(const struct writer_batch *batch)
{
	return batch->n_parts > 0 && !batch->closed && batch->n < WRITER_BATCH_MAX &&
	       batch->parts[0].job->failures == 0;
}

static bool writer_batch_has(const struct writer_batch *batch, const struct writer_job *job)
{
	for (size_t i = 0; i < batch->n_parts; i++) {
		if (batch->parts[i].job == job)
			return true;
	}
	return false;
}

static void writer_job_over(struct writer_job *job, const struct writer_part *part,
	enum writer_end end, int64_t revision, const char *why, bool shared);

static void writer_batch_over(
	struct writer_batch *batch, enum writer_end end, int64_t revision, const char *why)
{
	struct writer *w = batch->writer;
	bool shared = batch->n_parts > 1;
	/* a job that stops searches the batches for itself, and this one is over */
	size_t n = batch->n_parts;

	batch->n_parts = 0;
	if (end == WRITER_APPLIED)
		w->counts.applied++;
	else if (end == WRITER_FAILED)
		w->counts.failed++;
	else if (end == WRITER_UNKNOWN)
		w->counts.unknown++;
	for (size_t i = 0; i < n; i++)
		writer_job_over(batch->parts[i].job, &batch->parts[i], end, revision, why, shared);
	batch->n = 0;
}

static void writer_batch_on_end(enum writer_end end, int64_t revision, const char *why, void *arg)
{
	struct writer_batch *batch = arg;
	const struct writer_config *config = &batch->writer->config;

	writer_batch_over(batch, end, revision, why);
	if (end == WRITER_APPLIED)
		config->applied(revision, config->arg);
}

/* Commits the transaction, unless it is empty. */
static void writer_batch_send(struct writer_batch *batch)
{
	writer_batch_end_range(batch);
	batch->previous = NULL;
	if (batch->n_parts > 0)
		writer_slot_commit(batch->slot, TAKE(batch->txn), writer_batch_on_end, batch);
	else
		etcd_txn_free(TAKE(batch->txn));
}

/* Gives the transaction up if all of its jobs were stopped. */
static void writer_batch_stop(struct writer_batch *batch)
{
	for (size_t i = 0; i < batch->n_parts; i++) {
		if (!batch->parts[i].job->stopped)
			return;
	}
	if (batch->n_parts > 0)
		writer_slot_give_up(batch->slot);
}

/* ---- jobs ---- */

/*
 * One plan: puts its units into transactions, reports their outcomes to the plan, and calls the owner when nothing is
 * left and the copy of the database has everything.
 */

#define FAILURES_MAX	4 /* failed compares in a row without a pause */
#define FIRST_PAUSE	(5 * USEC_PER_MSEC)
#define PAUSE_DOUBLINGS 6

/* Schedules a turn of the writer. */
static void writer_turn_soon(struct writer *w)
{
	loop_timer_after(w->turn, 0);
}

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
		[WRITER_WRITING] = config->timeout,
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

/* Does not call done. */
static void writer_job_free(struct writer_job *job)
{
	struct writer *w = job->writer;

	if (job->phase == WRITER_WAITING)
		w->n_waiting--;
	else
		w->n_jobs--;
	list_del(&job->link);
	numbers_cancel(job->numbers);
	value_encoder_free(job->encoder);
	move_log_free(job->moves);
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
	struct plan_outcome outcome;

	plan_outcome(job->plan, &outcome);
	return writer_job_copy_revision(job) >= outcome.revision;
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

/* True: a job that is writing waits after this error of may_write(), until its deadline. */
static bool writer_job_may_wait(const struct writer_job *job, int rc)
{
	const struct writer_config *config = &job->writer->config;

	return rc == -EAGAIN ||
	       (rc == -EHOSTDOWN && loop_now(config->loop) - job->began >= config->timeout);
}

/* Writes nothing more and waits for the transactions under way. */
static void writer_job_stop(struct writer_job *job, const char *why)
{
	struct writer *w = job->writer;

	if (job->stopped)
		return;
	job->stopped = true;
	loop_timer_at(job->resume, USEC_NEVER);
	if (job->held)
		plan_not_applied(job->plan, TAKE(job->held), PLAN_REFUSED, why);
	plan_stop(job->plan, why);
	writer_job_end_reserving(job);
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		if (writer_batch_has(&w->batches[i], job))
			writer_batch_stop(&w->batches[i]);
	}
	writer_job_unblock(job);
}

/* Ends and frees a job that has written nothing. */
static void writer_job_refuse(struct writer_job *job, const char *why)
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
			    : "other writers keep changing the same keys, or this member's cache "
			      "is not catching up";
}

static void writer_job_on_deadline(void *arg)
{
	struct writer_job *job = arg;
	const struct writer_config *config = &job->writer->config;
	int64_t record_rev;
	struct err err = {""}, why = {""};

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
		if (config->may_write(&record_rev, &why, config->arg) >= 0)
			err_set(&why, 0, "%s", writer_job_trouble(job));
		err_set(&err, 0, "gave up after %d s: %s", (int)(config->timeout / USEC_PER_SEC),
			why.text);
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
	if (job->moves)
		move_log_applied(job->moves, part->slot);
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

/* The end of a transaction; part is what the job had in it. shared: other jobs had units in it as well. */
static void writer_job_over(struct writer_job *job, const struct writer_part *part,
	enum writer_end end, int64_t revision, const char *why, bool shared)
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

/* Compares the managers of the unit's nodes, and subtracts the time from *left. True: that has run out. The clock decides,
 * because a manager that is a long expression costs a hundred times as much as a name. */
static bool writer_job_examine(struct writer_job *job, const struct db *db, usec_t *left)
{
	constexpr size_t between_readings = 8;
	const struct loop *loop = job->writer->config.loop;
	bool more = true;

	while (more && *left > 0) {
		const usec_t began = loop_now(loop);
		size_t budget = between_readings;

		more = move_log_examine(job->moves, db, &budget);
		*left -= usec_min(*left, loop_now(loop) - began);
	}
	return more;
}

/* Adds units of the plan to the batch; ret counts them. */
static enum plan_step writer_job_fill(
	struct writer_job *job, struct writer_batch *batch, struct writer_part *ret)
{
	const struct writer_config *config = &job->writer->config;
	const struct db *db = config->db(config->arg);
	const struct history_entry *entry = plan_history(job->plan);
	size_t entries = entry ? 1 + (entry->with != NULL) : 0;
	usec_t to_examine = EXAMINE_MAX;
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
		if (job->moves && !held)
			move_log_begin(job->moves, db, unit);
		if (job->moves && writer_job_examine(job, db, &to_examine)) {
			job->held = unit;
			return PLAN_MORE;
		}
		if (!writer_batch_takes(batch, job->plan, unit)) {
			job->held = unit;
			return PLAN_UNIT;
		}
		rc = writer_batch_add(batch, job->encoder, unit,
			entries + (job->moves && move_log_has_moves(job->moves)), &err);
		if (rc == 0) {
			if (job->moves)
				move_log_take(job->moves);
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

/* Lists the nodes and groups that the units write, for an undo. No other part of the transaction writes them. */
static void writer_part_list_objects(const struct writer_part *part, struct buf *list)
{
	CLEANUP(noderange_list_done) struct noderange_list listed = {0};
	uint32_t number;

	for (size_t i = 0; i < part->n; i++) {
		for (size_t k = 0; k < part->units[i]->n_ops; k++) {
			const char *key = part->units[i]->ops[k].key;
			const char *end = db_is_ours(key, strlen(key))
						  ? strchr(strchr(key, '/') + 1, '/')
						  : NULL;
			const size_t n = listed.n;

			if (end &&
				noderange_list_add(&listed, key, (size_t)(end - key), &number) ==
					0 &&
				number == n)
				(void)buf_printf(
					list, "%s%.*s", n ? "," : "", (int)(end - key), key);
		}
	}
}

/* Lists the keys of accounts that the units write. Their names may have commas, but no line ends. */
static void writer_part_list_accounts(const struct writer_part *part, struct buf *list)
{
	for (size_t i = 0; i < part->n; i++) {
		for (size_t k = 0; k < part->units[i]->n_ops; k++) {
			const char *key = part->units[i]->ops[k].key;

			if (keys_has_flag(key, strlen(key), KEYS_ACCOUNT))
				(void)buf_printf(list, "%s\n", key);
		}
	}
}

/* Takes a copy, because the maker of the entry need not know this member's name. */
static void writer_job_put_entry(const struct writer_job *job, struct writer_batch *batch,
	const struct writer_part *part, struct history_entry entry)
{
	struct buf list = BUF_INIT(ETCD_TXN_BYTES_MAX);
	CLEANUP(buf_done) struct buf accounts = BUF_INIT(ETCD_TXN_BYTES_MAX);
	CLEANUP(freep) char *objects = NULL;

	if (entry.kind == HISTORY_CHANGED || entry.restores) {
		writer_part_list_objects(part, &list);
		entry.objects = objects = buf_take(&list);
	}
	if (entry.restores)
		writer_part_list_accounts(part, &accounts);
	entry.accounts = accounts.data;
	snprintf(entry.by, sizeof(entry.by), "%s", job->writer->config.identity->name);
	history_put(batch->txn, job->writer->prefix, &entry);
}

static void writer_job_put_history(
	struct writer_job *job, struct writer_batch *batch, struct writer_part *part)
{
	struct history_entry **removal = &job->removals[part->slot];
	struct history_entry entry = *plan_history(job->plan);
	const struct history_entry *moves =
		job->moves ? move_log_entry(job->moves, part->slot) : NULL;

	if (moves)
		history_put(batch->txn, job->writer->prefix, moves);
	if (entry.kind == HISTORY_MOVED)
		return;
	if (entry.with)
		writer_job_put_entry(job, batch, part, *entry.with);
	if (entry.kind == HISTORY_REMOVED) {
		if (!*removal)
			*removal = writer_job_new_removal(job);
		part->removal = *removal;
		entry = **removal;
		entry.nodes += (int64_t)part->n;
	}
	writer_job_put_entry(job, batch, part, entry);
}

static void writer_job_on_numbers(int rc, const char *why, int64_t first, void *arg)
{
	struct writer_job *job = arg;
	struct err text = {""};

	job->numbers = NULL;
	writer_job_end_reserving(job);
	if (rc < 0) {
		err_set(&text, rc, "cannot reserve numbers for the new nodes: %s", why);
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

/* The space in etcd that the jobs under way are still going to take. */
static size_t writer_promised(const struct writer *w)
{
	const struct writer_job *job;
	size_t bytes = 0;

	list_foreach (job, &w->jobs, link) {
		if (job->fits)
			bytes += plan_space_needed(job->plan);
	}
	return bytes;
}

/* Measures a piece of the plan. After the last one the job fits, or is stopped. */
static void writer_job_measure(struct writer_job *job)
{
	const struct writer_config *config = &job->writer->config;
	const struct db *db = config->db(config->arg);
	struct err why = {""};
	size_t done, all;

	plan_progress(job->plan, &done, &all);
	/* One node is changed completely or not at all anyway. A large group may get jobs for its members later. */
	if ((all <= 1 && !job->bulk) || !config->fits) {
		job->fits = true;
		return;
	}
	job->blocked = !db;
	if (!db)
		return;
	writer_job_set_deadline(job);
	if (plan_measure(job->plan, db))
		return;
	if (config->fits(plan_space_needed(job->plan), writer_promised(job->writer), &why,
		    config->arg) < 0)
		writer_job_stop(job, why.text);
	else
		job->fits = true;
}

/* Adds units to the batch if there are any. May end and free the job. */
static void writer_job_step(struct writer_job *job, struct writer_batch *batch)
{
	struct writer *w = job->writer;
	struct writer_part part = {
		.job = job, .units = batch->units + batch->n, .slot = (size_t)(batch - w->batches)};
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
	if (!job->fits && !job->stopped)
		writer_job_measure(job);
	if (!job->fits && !job->stopped)
		return;
	writer_job_want_numbers(job, record_rev);
	if (!batch->txn) {
		batch->txn = etcd_new_batch(w->config.etcd);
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

/* ---- turns ---- */

/* Moves the job from writer->waiting to writer->jobs. */
static void writer_job_begin(struct writer_job *job)
{
	const struct history_entry *entry = plan_history(job->plan);
	struct writer *w = job->writer;

	list_del(&job->link);
	list_add_tail(&w->jobs, &job->link);
	w->n_waiting--;
	w->n_jobs++;
	if (entry && entry->kind != HISTORY_REMOVED)
		job->moves = move_log_new(entry, w->config.identity->name);
	job->phase = WRITER_WRITING;
	job->began = loop_now(w->config.loop);
	writer_job_set_deadline(job);
}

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

/* A leaky bucket: each deferrable plan adds its share of time, and rounds begin when that is a burst ahead of the clock. They end at
 * most one burst after the crowd has gone. */
static void writer_count_deferrable(struct writer *w, usec_t now)
{
	w->crowded_until =
		usec_min(usec_max(w->crowded_until, now) + CROWD_SHARE, now + 2 * CROWD_BURST);
}

/* True: all plans that wait are to go on waiting, so that further ones can share their transaction. */
static bool writer_gathers(const struct writer *w)
{
	const usec_t now = loop_now(w->config.loop);
	const struct writer_job *job;

	if (now >= w->gather_until || w->crowded_until <= now + CROWD_BURST ||
		w->n_waiting >= WRITER_BATCH_MAX)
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
		writer_job_refuse(
			list_entry(w->held.prev, struct writer_job, link), WRITER_TOO_MANY);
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
			writer_job_refuse(list_entry(w->waiting.prev, struct writer_job, link),
				WRITER_TOO_MANY);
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
		if (job->phase != WRITER_CATCHING_UP)
			writer_job_unblock(job);
		else if (writer_job_caught_up(job))
			writer_job_finish(job, false);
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
	w->config.timeout = config->timeout ? config->timeout : PLAN_TIMEOUT;
	w->config.catch_up = config->catch_up ? config->catch_up : CATCH_UP;
	w->prefix = xstrdup(config->prefix);
	w->record_key = xasprintf("%s" KEY_MEMBERS "%s", w->prefix, name);
	list_init(&w->jobs);
	list_init(&w->waiting);
	list_init(&w->held);
	w->turn = loop_timer_new(config->loop, "writer", writer_on_turn, w);
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		CLEANUP(freep) char *key = xasprintf("%s" KEY_WRITES "%s/%zu", w->prefix, name, i);

		w->batches[i].writer = w;
		w->batches[i].slot = writer_slot_new(config->loop, config->etcd, key, config->run);
	}
	return w;
}

void writer_free(struct writer *w)
{
	static const char why[] = "this member was stopped during the change";
	struct writer_job *job;

	if (!w)
		return;
	w->freeing = true;
	/* the jobs get what is known of their transactions */
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		bool doubt = writer_slot_in_doubt(w->batches[i].slot);

		if (w->batches[i].n_parts > 0)
			writer_batch_over(
				&w->batches[i], doubt ? WRITER_UNKNOWN : WRITER_REFUSED, 0, why);
	}
	while ((job = list_first(&w->waiting, struct writer_job, link)) ||
		(job = list_first(&w->held, struct writer_job, link)))
		writer_job_refuse(job, why);
	while ((job = list_first(&w->jobs, struct writer_job, link))) {
		writer_job_stop(job, why);
		writer_job_finish(job, !writer_job_caught_up(job));
	}
	for (size_t i = 0; i < WRITER_SLOTS; i++)
		writer_slot_free(w->batches[i].slot);
	loop_timer_free(w->turn);
	free(w->prefix);
	free(w->record_key);
	free(w);
}

struct writer_job *writer_submit(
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
		value_encoder_new(config->worker, config->identity, writer_job_on_resume, job);
	job->deadline =
		loop_timer_new(config->loop, "writer deadline", writer_job_on_deadline, job);
	job->resume = loop_timer_new(config->loop, "writer pause", writer_job_on_resume, job);
	writer_job_set_deadline(job);
	if (plan_is_deferrable(plan))
		writer_count_deferrable(w, job->submitted);
	job->bulk = plan_is_bulk(plan, config->db(config->arg));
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
