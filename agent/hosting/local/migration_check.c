#include "config.h"
#include "local/migration_check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "local/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/next_bundle.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/orders.h"

/* "mgt2, mgt3"; "": none. */
static void migration_list_old(const struct local_env *env, char *ret, size_t size)
{
	const struct roster *roster = member_roster(env->parts->member);
	const struct roster_member *members[ROSTER_MAX];
	unsigned n = MIN(roster_list(roster, 0, NULL, members, ROSTER_MAX), ROSTER_MAX);
	size_t len = 0;

	*ret = '\0';
	for (unsigned i = 0; i < n && len < size; i++) {
		if (text_starts(members[i]->version, "0.1."))
			len += (size_t)snprintf(
				ret + len, size - len, "%s%s", len ? ", " : "", members[i]->name);
	}
}

int migration_check(const struct local_env *env, struct err *err)
{
	const struct rekey_change *change = keyring_change(env->parts->keyring, NULL);
	char old[512];

	migration_list_old(env, old, sizeof(old));
	if (*old)
		return err_set(err, -EPERM,
			"release 0.1 can't switch to another etcd, and runs on %s: upgrade it "
			"there and start collectived, or delete the member",
			old);
	if (keyring_behind(env->parts->keyring) || (change && change->stage != REKEY_DONE))
		return err_set(err, -EBUSY,
			"the collective key is being changed (collective rekey --status): try "
			"again "
			"afterwards");
	if (orders_rebalance(env->parts->orders))
		return err_set(err, -EBUSY, "nodes are being rebalanced: try again afterwards");
	if (env->restoring(env->arg))
		return err_set(err, -EBUSY, "a backup is being restored: try again afterwards");
	return 0;
}

struct stray_search {
	const struct local_env *env;
	char configured[NEXT_BUNDLE_CONFIGURED_MAX]; /* in this server's collective.conf */
	char names[512];
};

static void migration_on_host(const struct store_kv *kv, void *arg)
{
	struct stray_search *search = arg;
	const struct local_env *env = search->env;
	const size_t skip = strlen(KEY_ETCD_HOSTS);
	CLEANUP(freep) char *name = xstrndup(kv->key + skip, kv->key_len - skip);
	const struct roster_member *member = roster_find(member_roster(env->parts->member), name);
	struct etcd_host_record host;
	size_t len = strlen(search->names);

	if (!member || !member->valid || text_eq(name, env->rt->identity->name) ||
		etcd_host_decode(&host, kv->value, kv->value_len, NULL) < 0 || !*host.configured ||
		text_eq(host.configured, search->configured))
		return;
	snprintf(search->names + len, sizeof(search->names) - len, "%s%s", len ? ", " : "", name);
}

int migration_check_conf(const struct local_env *env, const struct conf *conf, struct err *err)
{
	struct stray_search search = {.env = env};

	next_bundle_configured(conf, search.configured);
	replica_each_below(
		member_replica(env->parts->member), KEY_ETCD_HOSTS, migration_on_host, &search);
	if (!*search.names)
		return 0;
	return err_set(err, -EPERM,
		"collective.conf names another etcd on %s: remove etcd.endpoints and what belongs "
		"to "
		"it there, and restart collectived",
		search.names);
}
