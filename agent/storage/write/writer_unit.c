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
#define ENTRY_BYTES ((size_t)8 << 10)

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

/* Returns the encoded values, NULL where a value is written as it is, and the sum of their sizes, which unit->bytes
 * does not include. */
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
		*bytes += values[i] ? strlen(values[i]) : 0;
	}
	*ret = values;
	return 0;
}

int writer_unit_add(struct etcd_txn *txn, const char *prefix, struct value_encoder *encoder,
	const struct plan_unit *unit, bool history, struct err *err)
{
	char **values;
	size_t bytes;
	int rc = writer_unit_encode(encoder, unit, &values, &bytes, err);

	if (rc < 0)
		return rc;
	/* every key is sent with its prefix */
	bytes +=
		unit->bytes + WRITER_SLOT_BYTES + (unit->n_compares + unit->n_ops) * strlen(prefix);
	if (!etcd_txn_fits(txn,
		    unit->n_compares + WRITER_SLOT_COMPARES +
			    value_encoder_guard(encoder, prefix, unit, NULL),
		    unit->n_ops + WRITER_SLOT_OPS + history, bytes + (history ? ENTRY_BYTES : 0))) {
		writer_unit_free_values(values, unit->n_ops);
		return err_set(
			err, -E2BIG, "%s: this changes more at once than etcd takes", unit->object);
	}
	(void)value_encoder_guard(encoder, prefix, unit, txn);
	for (size_t i = 0; i < unit->n_compares; i++)
		writer_unit_add_compare(txn, prefix, &unit->compares[i]);
	for (size_t i = 0; i < unit->n_ops; i++)
		writer_unit_add_op(txn, prefix, &unit->ops[i], values[i]);
	writer_unit_free_values(values, unit->n_ops);
	return 0;
}
