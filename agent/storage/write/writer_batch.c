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
#include "config.h"
#include "write/writer_private.h"

#include <string.h>

#include "base/text.h"
#include "model/keys.h"
#include "plan/plan.h"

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

bool writer_batch_takes(struct writer_batch *batch, const struct plan_unit *unit)
{
	bool independent = writer_batch_is_independent(unit);

	if (batch->n == 0)
		batch->closed = false;
	/* the first plan may add any unit */
	if (batch->n_parts == 0) {
		batch->closed |= !independent;
		return true;
	}
	for (size_t i = 0; i < batch->n && independent; i++)
		independent = !text_eq(batch->units[i]->object, unit->object);
	return independent;
}

bool writer_batch_open(const struct writer_batch *batch)
{
	return batch->n_parts > 0 && !batch->closed && batch->n < WRITER_BATCH_MAX &&
	       batch->parts[0].job->failures == 0;
}

bool writer_batch_has(const struct writer_batch *batch, const struct writer_job *job)
{
	for (size_t i = 0; i < batch->n_parts; i++) {
		if (batch->parts[i].job == job)
			return true;
	}
	return false;
}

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

void writer_batch_send(struct writer_batch *batch)
{
	struct etcd_txn *txn = TAKE(batch->txn);

	writer_unit_finish(txn, batch->writer->prefix, &batch->shared);
	if (batch->n_parts > 0)
		writer_slot_commit(batch->slot, txn, writer_batch_on_end, batch);
	else
		etcd_txn_free(txn);
}

void writer_batch_stop(struct writer_batch *batch)
{
	for (size_t i = 0; i < batch->n_parts; i++) {
		if (!batch->parts[i].job->stopped)
			return;
	}
	if (batch->n_parts > 0)
		writer_slot_give_up(batch->slot);
}

void writer_batch_lose(struct writer_batch *batch, const char *why)
{
	if (batch->n_parts > 0)
		writer_batch_over(batch,
			writer_slot_in_doubt(batch->slot) ? WRITER_UNKNOWN : WRITER_REFUSED, 0,
			why);
}
