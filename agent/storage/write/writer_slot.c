#include "config.h"
#include "write/writer_slot.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "io/loop.h"

#define POOL	    "write"
#define FIRST_PAUSE (50 * USEC_PER_MSEC)
#define LAST_PAUSE  (800 * USEC_PER_MSEC)
#define CLOSED	    "closed"
/* A busy etcd needs more than the usual second to parse so many operations. Each attempt would be cancelled before that. */
#define NESTED_TIMEOUT (8 * USEC_PER_SEC)

enum step {
	STEP_NONE,
	STEP_LEARN, /* read the slot: its mod_revision is not known yet */
	STEP_SEND,
	STEP_CLOSE,
	STEP_LOOK, /* read the slot: etcd is out of space and accepts no mark */
};

struct writer_slot {
	struct loop *loop;
	struct etcd *etcd;
	char *key;
	char *run;
	uint64_t count;
	int64_t mod; /* last known mod_revision of the slot; -1: not read yet */

	enum step step;
	struct etcd_txn *txn;
	char *id;
	bool ticketed; /* txn has the slot's compare and operations */
	bool doubt;    /* txn may have been applied, or may be applied later */
	bool answered; /* etcd has answered, but not told whether it was applied */
	bool hurry;    /* writer_slot_give_up() was called */
	struct etcd_call *call;
	struct loop_timer *again;
	usec_t pause;
	char *why; /* the last error from etcd */
	writer_slot_fn *done;
	void *arg;
};

static void writer_slot_clear(struct writer_slot *slot)
{
	etcd_txn_free(TAKE(slot->txn));
	free(TAKE(slot->id));
	free(TAKE(slot->why));
	loop_timer_at(slot->again, USEC_NEVER);
	slot->step = STEP_NONE;
	slot->ticketed = slot->doubt = slot->answered = slot->hurry = false;
	slot->pause = FIRST_PAUSE;
}

void writer_slot_free(struct writer_slot *slot)
{
	if (!slot)
		return;
	etcd_cancel(slot->call);
	writer_slot_clear(slot);
	loop_timer_free(slot->again);
	free(slot->key);
	free(slot->run);
	free(slot);
}

static void writer_slot_finish(struct writer_slot *slot, enum writer_end end, int64_t revision)
{
	CLEANUP(freep) char *why = TAKE(slot->why);
	writer_slot_fn *done = slot->done;
	void *arg = slot->arg;

	writer_slot_clear(slot);
	done(end, revision, why ? why : "", arg);
}

static void writer_slot_end_now(struct writer_slot *slot)
{
	writer_slot_finish(slot, slot->doubt ? WRITER_UNKNOWN : WRITER_REFUSED, 0);
}

static void writer_slot_go(struct writer_slot *slot, enum step step)
{
	slot->step = step;
	slot->pause = FIRST_PAUSE;
	loop_timer_after(slot->again, 0);
}

static void writer_slot_retry(struct writer_slot *slot)
{
	if (slot->hurry) {
		writer_slot_end_now(slot);
		return;
	}
	loop_timer_after(slot->again, slot->pause);
	slot->pause = MIN(slot->pause * 2, LAST_PAUSE);
}

/* Remembers the slot's mod_revision. Returns true if the slot has the id of this transaction. */
static bool writer_slot_is_own(struct writer_slot *slot, const struct etcd_kv *kv)
{
	slot->mod = kv ? kv->mod_revision : 0;
	return kv && slot->id && kv->value_len == strlen(slot->id) &&
	       memcmp(kv->value, slot->id, kv->value_len) == 0;
}

static const struct etcd_kv *writer_slot_from_txn(const struct etcd_reply *reply)
{
	const struct etcd_op_reply *op = reply->n_ops == 1 ? reply->ops : NULL;

	return op && op->kind == ETCD_OP_GET && op->n_kvs ? op->kvs : NULL;
}

static void writer_slot_learned(struct writer_slot *slot, const struct etcd_result *result)
{
	if (result->outcome != ETCD_OK) {
		if (result->outcome == ETCD_UNKNOWN || etcd_error_passing(result->error))
			writer_slot_retry(slot);
		else
			writer_slot_finish(slot, WRITER_REFUSED, 0);
		return;
	}
	writer_slot_is_own(slot, result->reply->n_kvs ? result->reply->kvs : NULL);
	writer_slot_go(slot, STEP_SEND);
}

static void writer_slot_sent(struct writer_slot *slot, const struct etcd_result *result)
{
	switch (result->outcome) {
	case ETCD_OK:
		slot->mod = result->reply->header.revision;
		writer_slot_finish(slot, WRITER_APPLIED, slot->mod);
		return;
	case ETCD_COMPARE_FAILED:
		if (writer_slot_is_own(slot, writer_slot_from_txn(result->reply)))
			writer_slot_finish(slot, WRITER_APPLIED, slot->mod);
		else
			writer_slot_go(slot, STEP_CLOSE);
		return;
	case ETCD_UNKNOWN:
		slot->doubt = true;
		slot->answered = result->error == ETCD_ERROR_NOSPACE;
		writer_slot_go(slot, slot->answered ? STEP_LOOK : STEP_CLOSE);
		return;
	case ETCD_NOT_FOUND:
	case ETCD_REFUSED:
		if (result->error == ETCD_ERROR_FUTURE_REVISION) {
			/* A compare of a wide transaction has failed (etcd/txn.h), which is no error. */
			free(TAKE(slot->why));
			writer_slot_go(slot, STEP_CLOSE);
		} else if (result->rebuild) {
			writer_slot_finish(slot, WRITER_FAILED, 0);
		} else if (etcd_error_passing(result->error)) {
			writer_slot_retry(slot);
		} else {
			writer_slot_finish(slot, WRITER_REFUSED, 0);
		}
		return;
	}
}

static void writer_slot_closed(struct writer_slot *slot, const struct etcd_result *result)
{
	if (result->outcome == ETCD_OK) {
		slot->mod = result->reply->header.revision;
		writer_slot_finish(slot, WRITER_FAILED, slot->mod);
	} else if (result->outcome == ETCD_COMPARE_FAILED) {
		bool own = writer_slot_is_own(slot, writer_slot_from_txn(result->reply));

		writer_slot_finish(slot, own ? WRITER_APPLIED : WRITER_FAILED, slot->mod);
	} else if (result->error == ETCD_ERROR_NOSPACE) {
		writer_slot_go(slot, STEP_LOOK);
	} else if (result->outcome == ETCD_UNKNOWN || etcd_error_passing(result->error)) {
		writer_slot_retry(slot);
	} else {
		writer_slot_end_now(slot);
	}
}

static void writer_slot_looked(struct writer_slot *slot, const struct etcd_result *result)
{
	int64_t known = slot->mod;

	if (result->outcome != ETCD_OK) {
		if (result->outcome == ETCD_UNKNOWN || etcd_error_passing(result->error))
			writer_slot_retry(slot);
		else
			writer_slot_finish(slot, WRITER_UNKNOWN, 0);
		return;
	}
	if (writer_slot_is_own(slot, result->reply->n_kvs ? result->reply->kvs : NULL))
		writer_slot_finish(slot, WRITER_APPLIED, slot->mod);
	else if (slot->answered || !slot->doubt || slot->mod != known)
		writer_slot_finish(slot, WRITER_REFUSED, 0);
	else
		writer_slot_finish(slot, WRITER_UNKNOWN, 0);
}

static void writer_slot_on_result(const struct etcd_result *result, void *arg)
{
	struct writer_slot *slot = arg;

	slot->call = NULL;
	/* a successful STEP_CLOSE or STEP_LOOK has no text: the error before it stays */
	if (*result->text) {
		free(slot->why);
		slot->why = xstrdup(result->text);
	}
	switch (slot->step) {
	case STEP_LEARN:
		writer_slot_learned(slot, result);
		return;
	case STEP_SEND:
		writer_slot_sent(slot, result);
		return;
	case STEP_CLOSE:
		writer_slot_closed(slot, result);
		return;
	case STEP_LOOK:
		writer_slot_looked(slot, result);
		return;
	case STEP_NONE:
		return;
	}
}

static void writer_slot_send(struct writer_slot *slot, const struct etcd_txn *txn)
{
	struct etcd_call_options options = {.pool = POOL};

	if (etcd_txn_is_nested(txn))
		options.timeout = options.attempt = NESTED_TIMEOUT;
	slot->call = etcd_commit(slot->etcd, txn, &options, writer_slot_on_result, slot);
}

static void writer_slot_read(struct writer_slot *slot)
{
	const struct etcd_range_request range = {.key = slot->key, .key_len = strlen(slot->key)};
	const struct etcd_call_options options = {
		.pool = POOL, .timeout = 2 * USEC_PER_SEC, .attempt = USEC_PER_SEC};

	slot->call = etcd_range(slot->etcd, &range, &options, writer_slot_on_result, slot);
}

static void writer_slot_add_ticket(
	struct writer_slot *slot, struct etcd_txn *txn, const char *value)
{
	etcd_txn_if_mod(txn, slot->key, ETCD_EQUAL, slot->mod);
	etcd_txn_put(txn, ETCD_THEN, slot->key, value, strlen(value), 0);
	etcd_txn_get(txn, ETCD_ELSE, slot->key);
}

static void writer_slot_close(struct writer_slot *slot)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	writer_slot_add_ticket(slot, txn, CLOSED);
	writer_slot_send(slot, txn);
}

static void writer_slot_on_again(void *arg)
{
	struct writer_slot *slot = arg;

	/* if the outcome is uncertain, one attempt to find it out is made nevertheless */
	if (slot->hurry && (slot->step == STEP_SEND || slot->step == STEP_LEARN)) {
		writer_slot_end_now(slot);
		return;
	}
	switch (slot->step) {
	case STEP_SEND:
		if (!slot->ticketed)
			writer_slot_add_ticket(slot, slot->txn, slot->id);
		slot->ticketed = true;
		writer_slot_send(slot, slot->txn);
		return;
	case STEP_CLOSE:
		writer_slot_close(slot);
		return;
	case STEP_LEARN:
	case STEP_LOOK:
		writer_slot_read(slot);
		return;
	case STEP_NONE:
		return;
	}
}

struct writer_slot *writer_slot_new(
	struct loop *loop, struct etcd *etcd, const char *key, const char *run)
{
	struct writer_slot *slot = xcalloc(1, sizeof(*slot));

	slot->loop = loop;
	slot->etcd = etcd;
	slot->key = xstrdup(key);
	slot->run = xstrdup(run);
	slot->mod = -1;
	slot->again = loop_timer_new(loop, "writer slot", writer_slot_on_again, slot);
	return slot;
}

void writer_slot_commit(
	struct writer_slot *slot, struct etcd_txn *txn, writer_slot_fn *done, void *arg)
{
	writer_slot_clear(slot);
	slot->txn = txn;
	slot->id = xasprintf("%s-%" PRIu64, slot->run, ++slot->count);
	slot->done = done;
	slot->arg = arg;
	slot->step = slot->mod < 0 ? STEP_LEARN : STEP_SEND;
	writer_slot_on_again(slot);
}

void writer_slot_give_up(struct writer_slot *slot)
{
	if (slot->step == STEP_NONE)
		return;
	slot->hurry = true;
	/* a call under way has a deadline of its own; only a pause is cut short */
	if (!slot->call)
		loop_timer_after(slot->again, 0);
}

const char *writer_slot_trouble(const struct writer_slot *slot)
{
	return slot->why ? slot->why : "";
}

bool writer_slot_in_doubt(const struct writer_slot *slot)
{
	return slot->doubt || (slot->step == STEP_SEND && slot->call);
}
