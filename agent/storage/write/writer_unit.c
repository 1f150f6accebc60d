#include "config.h"
#include "write/writer_unit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "etcd/txn.h"
#include "plan/plan.h"
#include "write/value_encoder.h"
#include "write/writer_slot.h"

/* An entry of history without moves, with its key. */
#define ENTRY_BYTES ((size_t)24 << 10)
/* Compares or operations of a unit that fit into an ordinary transaction beside those of the writer. */
#define NARROW_MAX 112
_Static_assert(PLAN_UNIT_OPS_MAX + ETCD_TXN_OPS_MAX - NARROW_MAX <= ETCD_TXN_WIDE_MAX,
	"a unit has to fit into a transaction");

static bool writer_unit_is_wide(const struct plan_unit *unit)
{
	return MAX(unit->n_compares, unit->n_ops) > NARROW_MAX;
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

static void writer_unit_end_range(
	struct etcd_txn *txn, const char *prefix, struct writer_shared *shared)
{
	CLEANUP(freep) char *first = NULL;
	CLEANUP(freep) char *last = NULL;

	if (!shared->first)
		return;
	first = xasprintf("%s%s", prefix, TAKE(shared->first));
	last = xasprintf("%s%s", prefix, TAKE(shared->last));
	etcd_txn_if_empty_range(txn, first, last);
}

static void writer_unit_add_compares(struct etcd_txn *txn, const char *prefix,
	struct writer_shared *shared, const struct plan_unit *unit)
{
	for (size_t i = 0; i < unit->n_compares; i++) {
		const struct plan_compare *compare = &unit->compares[i];

		if (compare->kind == PLAN_NONE && compare->dense) {
			if (!shared->first || !writer_unit_follows(shared->last, compare->key)) {
				writer_unit_end_range(txn, prefix, shared);
				shared->first = compare->key;
			}
			shared->last = compare->key;
		} else if (!writer_unit_has_compare(shared->previous, compare)) {
			writer_unit_add_compare(txn, prefix, compare);
		}
	}
	shared->previous = unit;
}

void writer_unit_finish(struct etcd_txn *txn, const char *prefix, struct writer_shared *shared)
{
	writer_unit_end_range(txn, prefix, shared);
	shared->previous = NULL;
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

int writer_unit_add(struct etcd_txn *txn, const char *prefix, struct writer_shared *shared,
	struct value_encoder *encoder, const struct plan_unit *unit, size_t history,
	struct err *err)
{
	char **values;
	size_t bytes;
	int rc;

	/* etcd answers nobody else while it applies a transaction, so none is larger than it has to be */
	if (shared->previous && writer_unit_is_wide(shared->previous))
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
		etcd_txn_widen(txn);
	if (shared->first)
		bytes += 2 * (strlen(prefix) + strlen(shared->first));
	if (!etcd_txn_fits(txn,
		    unit->n_compares + (shared->first != NULL) + WRITER_SLOT_COMPARES +
			    value_encoder_guard(encoder, prefix, unit, NULL),
		    unit->n_ops + WRITER_SLOT_OPS + history, bytes + history * ENTRY_BYTES)) {
		writer_unit_free_values(values, unit->n_ops);
		return err_set(err, -E2BIG, "%s: this changes more at once than etcd accepts",
			unit->object);
	}
	(void)value_encoder_guard(encoder, prefix, unit, txn);
	writer_unit_add_compares(txn, prefix, shared, unit);
	for (size_t i = 0; i < unit->n_ops; i++)
		writer_unit_add_op(txn, prefix, &unit->ops[i], values[i]);
	writer_unit_free_values(values, unit->n_ops);
	return 0;
}
