/*
 * struct rekey_begin: begins a change of the collective key, for `collective rekey`. It makes a new
 * random key and writes it to etcd, wrapped for this member and for the leader, together with
 * rekey/state (rekey/rekey_steps.h). The members' rekeyers then complete the change; this member,
 * too, takes the key from etcd.
 *
 * It is refused while another change is under way, while this member may not write, and if the
 * public key of a member is unknown. If the outcome of the transaction is unknown, rekey/state
 * tells whether it was applied.
 */
#ifndef REKEY_REKEY_BEGIN_H
#define REKEY_REKEY_BEGIN_H

#include "base/err.h"

struct rekey_env;
struct rekey_begin;

/* Called once, from the loop. rc 0: key is the id of the new key. -EINPROGRESS: unknown whether the
 * change has begun. */
typedef void rekey_begin_fn(int rc, const char *why, const char *key, void *arg);

/* actor: for the history. */
struct rekey_begin *rekey_begin_new(
	const struct rekey_env *env, const char *actor, rekey_begin_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void rekey_begin_free(struct rekey_begin *begin);

#endif
