/* Adds a unit of a plan (plan/plan.h) to a transaction: compares and operations with the prefix before their keys,
 * and values encoded for etcd. */
#ifndef WRITE_WRITER_UNIT_H
#define WRITE_WRITER_UNIT_H

#include <stdbool.h>

#include "base/err.h"

struct etcd_txn;
struct plan_unit;
struct value_encoder;

/* Compares that the units of one transaction share: one that the previous unit has is not repeated, and dense
 * neighbours (plan/plan.h) get one compare of their range. Zeroed for a new transaction; points into its units. */
struct writer_shared {
	const struct plan_unit *previous;
	const char *first, *last; /* the range that is not in the transaction yet; NULL: none */
};

/* Adds all of the unit or nothing. -EAGAIN: a hash is being computed, call again after the encoder's `ready`. -E2BIG:
 * it does not fit beside what the transaction has already and what a slot adds. Other errors: the unit can't be
 * written. history: leaves room for so many entries of history. */
int writer_unit_add(struct etcd_txn *txn, const char *prefix, struct writer_shared *shared,
	struct value_encoder *encoder, const struct plan_unit *unit, size_t history,
	struct err *err) MUST_CHECK;
/* Adds what is left of the shared compares, and zeroes them. Call it before the transaction is sent. */
void writer_unit_finish(struct etcd_txn *txn, const char *prefix, struct writer_shared *shared);

#endif
