/*
 * Whether the collective may move to another etcd now (local/migrator.h).
 */
#ifndef LOCAL_MIGRATION_CHECK_H
#define LOCAL_MIGRATION_CHECK_H

#include "base/err.h"

struct local_env;
struct conf;

/* -EPERM: a member could not follow. -EBUSY: something else is under way that takes long. The texts have the remedy. */
int migration_check(const struct local_env *env, struct err *err) MUST_CHECK;
/* conf: names the etcd to which the collective is to move. -EPERM: other members have another one in their collective.conf,
 * which has no effect now, but would have after the move. */
int migration_check_conf(
	const struct local_env *env, const struct conf *conf, struct err *err) MUST_CHECK;

#endif
