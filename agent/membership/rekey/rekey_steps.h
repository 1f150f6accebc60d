/*
 * Builds the transactions of a change of the collective key: one for each step of core/rekey.h that
 * writes to etcd, and the one that begins a change.
 */
#ifndef REKEY_REKEY_STEPS_H
#define REKEY_REKEY_STEPS_H

#include <stddef.h>

#include "base/err.h"
#include "core/rekey.h"
#include "trust/kdf.h"
#include "record/history.h"

struct rekey_env;
struct etcd_txn;

/* Adds the conditions that this member leads and that rekey/state is unchanged. False: it does not
 * lead. */
bool rekey_lead_fence(const struct rekey_env *env, struct etcd_txn *txn);

/* -ENOENT: nothing is left to do in this step. -EACCES: this member may not do it now. */
[[nodiscard]] int rekey_step_txn(
	const struct rekey_env *env, enum rekey_step step, struct etcd_txn **ret, struct err *err);

/* Begins the change to a new key: writes rekey/state, and the key wrapped for this member and for
 * the leader, which wrap it for the others later. -EBUSY: a change is under way. -EACCES: this
 * member may not write. -ENOKEY: the public key of a member is unknown; the error names it. */
[[nodiscard]] int rekey_begin_txn(const struct rekey_env *env, const unsigned char key[KDF_KEY_LEN],
	struct etcd_txn **ret, struct err *err);

/* Adds the deletion of records that no member needs any more, at most max, and returns their
 * number. txn NULL: only counts them. */
size_t rekey_leftovers(const struct rekey_env *env, struct etcd_txn *txn, size_t max);
/* Adds the entry of history for the change to the key with this id. */
void rekey_add_history(const struct rekey_env *env, struct etcd_txn *txn, enum history_kind kind,
	const char *actor, const char *id);

#endif
