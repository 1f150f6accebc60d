/*
 * What a change of the collective key has to wait for if the collective runs its own etcd. The members report in
 * etcd/hosts/ (record/etcd_records.h) which keys their etcd trusts, and which one has issued their certificates.
 *
 * A member that is not active is waited for only if etcd would lose its majority without it. Its etcd is out of the
 * cluster after the change, until its agent is back.
 */
#ifndef REKEY_REKEY_ETCD_H
#define REKEY_REKEY_ETCD_H

#include <stddef.h>

#include "core/rekey.h"

struct rekey_env;

/* Sets etcd_refuses and old_certificate of the members, for the new key with this id. */
void rekey_etcd_look(
	const struct rekey_env *env, const char *key, struct rekey_member *members, size_t n);
/* After the change: the servers whose etcd accepts certificates of another key until it is restarted, as "mgt1, mgt2";
 * "": none. The caller frees it. */
char *rekey_etcd_behind(const struct rekey_env *env, const char *key);

#endif
