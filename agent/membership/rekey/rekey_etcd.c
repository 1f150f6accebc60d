#include "config.h"
#include "rekey/rekey_etcd.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "rekey/env.h"
#include "identity/runtime.h"

struct look {
	const char *key;
	struct rekey_member *members;
	size_t n;
	struct etcd_members_record etcd;
	bool all_needed; /* the active members alone have no majority of etcd's voters */
};

/* ---- the voters ---- */

static bool rekey_etcd_votes(const struct look *look, const char *name)
{
	for (size_t i = 0; i < look->etcd.n; i++) {
		if (!look->etcd.at[i].learner && text_eq(look->etcd.at[i].host, name))
			return true;
	}
	return false;
}

static void rekey_etcd_count(struct look *look)
{
	size_t voters = 0, active = 0;

	for (size_t i = 0; i < look->etcd.n; i++)
		voters += !look->etcd.at[i].learner;
	for (size_t i = 0; i < look->n; i++)
		active += look->members[i].active && rekey_etcd_votes(look, look->members[i].name);
	look->all_needed = 2 * active <= voters;
}

/* ---- the hosts ---- */

/* True: the running etcd trusts the key; others: it trusts another one, too. */
static bool rekey_etcd_trusts(
	const struct etcd_host_record *record, const char *key, bool *ret_others)
{
	bool trusts = false;

	*ret_others = false;
	for (size_t i = 0; i < ARRAY_SIZE(record->trust) && *record->trust[i]; i++) {
		if (text_eq(record->trust[i], key))
			trusts = true;
		else
			*ret_others = true;
	}
	return trusts;
}

static void rekey_etcd_read_host(
	const struct look *look, const struct replica *replica, struct rekey_member *m)
{
	CLEANUP(freep) char *path = xasprintf(KEY_ETCD_HOSTS "%s", m->name);
	const struct store_kv *kv = replica_get(replica, path);
	struct etcd_host_record record;
	bool others;

	if (!kv || etcd_host_decode(&record, kv->value, kv->value_len, NULL) < 0)
		return;
	if (!m->active && !(look->all_needed && rekey_etcd_votes(look, m->name)))
		return;
	m->etcd_refuses = *record.running && !rekey_etcd_trusts(&record, look->key, &others);
	m->old_certificate = !text_eq(record.issued, look->key);
}

void rekey_etcd_look(
	const struct rekey_env *env, const char *key, struct rekey_member *members, size_t n)
{
	const struct replica *replica = member_replica(env->member);
	const struct store_kv *kv = replica_get(replica, KEY_ETCD_MEMBERS);
	struct look look = {.key = key, .members = members, .n = n};

	if (!env->rt->identity->bundle->own_etcd)
		return;
	if (kv && etcd_members_decode(&look.etcd, kv->value, kv->value_len, NULL) < 0)
		look.etcd.n = 0;
	rekey_etcd_count(&look);
	for (size_t i = 0; i < n; i++)
		rekey_etcd_read_host(&look, replica, &members[i]);
}

/* ---- after the change ---- */

struct behind {
	const char *key;
	char *names;
};

static void rekey_etcd_on_behind(const struct store_kv *kv, void *arg)
{
	const size_t skip = strlen(KEY_ETCD_HOSTS);
	struct behind *behind = arg;
	CLEANUP(freep) char *before = NULL;
	struct etcd_host_record record;
	bool others;

	if (etcd_host_decode(&record, kv->value, kv->value_len, NULL) < 0 || !*record.running)
		return;
	(void)rekey_etcd_trusts(&record, behind->key, &others);
	if (!others)
		return;
	before = behind->names;
	behind->names = xasprintf(
		"%s%s%.*s", before, *before ? ", " : "", (int)(kv->key_len - skip), kv->key + skip);
}

char *rekey_etcd_behind(const struct rekey_env *env, const char *key)
{
	struct behind behind = {.key = key, .names = xstrdup("")};

	if (env->rt->identity->bundle->own_etcd)
		replica_each_below(
			member_replica(env->member), KEY_ETCD_HOSTS, rekey_etcd_on_behind, &behind);
	return behind.names;
}
