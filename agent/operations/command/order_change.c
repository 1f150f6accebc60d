#include "config.h"
#include "command/order_change.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "identity/identity.h"
#include "member/member.h"
#include "member/registry.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/view.h"
#include "write/change.h"

#define CHANGE_TIMEOUT (8 * USEC_PER_SEC)

struct order_change {
	const struct command_env *env;
	struct change *change;
	char *path;
	struct order *order; /* as it was given; NULL: it is withdrawn */
	char *value;	     /* for the key at `rev`; NULL: delete it */
	char *exists, *missing;
	struct history_entry *entry;
	char *own_key, *order_key, *entry_key;
	int64_t rev; /* mod_revision of the order, 0: it does not exist; -1: not read yet */
	int64_t decided_at;
	bool confirms, only_stop;
	order_change_fn *done;
	void *arg;
};

void order_change_free(struct order_change *oc)
{
	if (!oc)
		return;
	change_free(oc->change);
	history_release(oc->entry);
	free(oc->path);
	free(oc->order);
	free(oc->value);
	free(oc->exists);
	free(oc->missing);
	free(oc->own_key);
	free(oc->order_key);
	free(oc->entry_key);
	free(oc);
}

/* Deletions are not noticed. That of an order only frees a member, and that of an active key is a failure, which might as well
 * happen a moment later. Nodes are left out for the same reason, and because they may be written all the time. */
static void order_change_guard_stop(const struct order_change *oc, struct etcd_txn *txn)
{
	static const char *const paths[] = {
		KEY_DRAINS, KEY_PAUSE, KEY_OUTAGES, KEY_MEMBERS, KEY_ACTIVE, KEY_ETCD_MEMBERS};

	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		CLEANUP(freep)
		char *prefix = xasprintf("%s%s", member_prefix(oc->env->parts->member), paths[i]);

		etcd_txn_if_unchanged(txn, prefix, oc->decided_at);
	}
}

/* The first transaction expects that a new order does not exist yet. For a deletion it compares with a revision that no
 * key has (-1), so it only reads. */
static struct etcd_txn *order_change_build(void *arg)
{
	struct order_change *oc = arg;
	struct etcd_txn *txn = etcd_txn_new();

	txn_fence(txn, oc->env->parts->member, FENCE_MEMBER);
	if (oc->decided_at)
		order_change_guard_stop(oc, txn);
	if (!oc->decided_at || oc->rev > 0)
		etcd_txn_if_mod(txn, oc->order_key, ETCD_EQUAL, oc->rev);
	etcd_txn_if_create(txn, oc->entry_key, ETCD_EQUAL, 0);
	etcd_txn_get(txn, ETCD_ELSE, oc->own_key);
	etcd_txn_get(txn, ETCD_ELSE, oc->order_key);
	etcd_txn_get(txn, ETCD_ELSE, oc->entry_key);
	if (oc->confirms)
		return txn;
	if (oc->value)
		etcd_txn_put(txn, ETCD_THEN, oc->order_key, oc->value, strlen(oc->value), 0);
	else
		etcd_txn_delete(txn, ETCD_THEN, oc->order_key);
	history_put(txn, member_prefix(oc->env->parts->member), oc->entry);
	return txn;
}

static int order_change_exists(
	const struct order_change *oc, const struct etcd_kv *kv, struct err *err)
{
	CLEANUP(freep) char *text = NULL;
	struct order there;

	if (order_decode(&there, oc->path, kv, NULL) < 0)
		text = xstrdup("by hand; the record is unreadable");
	else
		text = order_text(&there);
	if (!*text)
		return err_set(err, -EEXIST, "%s", oc->exists);
	return err_set(err, -EEXIST, "%s (%s)", oc->exists, text);
}

/* Sets the value that replaces the order `there`, whose mod_revision is 0 if there is none. */
static void order_change_merge(struct order_change *oc, const struct order *there)
{
	struct order merged;

	oc->rev = there->mod_revision;
	free(TAKE(oc->value));
	if (!oc->order) {
		if (there->stop && order_plain_drain(there, &merged))
			oc->value = order_encode(&merged);
		return;
	}
	merged = there->stop ? *there : *oc->order;
	if (there->stop && !oc->order->stop)
		order_keep_drain(&merged, oc->order);
	else if (there->mod_revision && !there->stop && oc->order->stop)
		order_keep_drain(&merged, there);
	oc->value = order_encode(&merged);
}

static int order_change_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct order_change *oc = arg;
	const struct identity *id = oc->env->rt->identity;
	const struct etcd_kv *kv[3];
	struct view_member own;
	struct order there = {0};

	if (reply->n_ops != 3)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	for (size_t i = 0; i < 3; i++)
		kv[i] = reply->ops[i].n_kvs ? reply->ops[i].kvs : NULL;
	if (kv[2])
		return 0;
	view_member(&own, id->name, kv[0], id->bundle, id->key_hash);
	if (!own.unreadable && (!own.info.valid || !own.info.mine))
		return err_set(err, -EKEYREVOKED,
			"%s is no longer a member of the collective, redo invitation process",
			id->name);
	if (oc->order && kv[1] && oc->exists)
		return order_change_exists(oc, kv[1], err);
	/* An invalid value counts as an order without any field. */
	if (kv[1])
		(void)order_decode(&there, oc->path, kv[1], NULL);
	if (oc->decided_at || (oc->order && there.stop && there.drain.exists))
		return err_set(err, -ESTALE, "the collective changed during the operation");
	if (!oc->order && (!kv[1] || (oc->only_stop && !there.stop)))
		return err_set(err, -ENOENT, "%s", oc->missing);
	order_change_merge(oc, &there);
	return 1;
}

static void log_change(const struct history_entry *e)
{
	log_info("orders", "%s%s%s, by %s%s%s", history_kind_name(e->kind), *e->member ? " " : "",
		e->member, e->actor, e->reason ? ": " : "", e->reason ? e->reason : "");
}

static void order_change_on_change(int rc, const char *why, int64_t revision, void *arg)
{
	struct order_change *oc = arg;
	order_change_fn *done = oc->done;
	void *done_arg = oc->arg;
	struct err text = {""};

	oc->change = NULL;
	if (rc < 0)
		err_set(&text, rc, "%s", why);
	if (rc == 0 && oc->confirms) {
		revision = oc->decided_at;
	} else if (rc == 0) {
		log_change(oc->entry);
		member_expect(oc->env->parts->member, revision);
	}
	order_change_free(oc);
	done(rc, text.text, revision, done_arg);
}

static const struct change_ops ops = {.build = order_change_build,
	.verdict = order_change_verdict,
	.done = order_change_on_change};

int order_change_new(struct order_change **ret, const struct command_env *env,
	const struct order_change_spec *spec, order_change_fn *done, void *arg, struct err *err)
{
	const char *prefix = member_prefix(env->parts->member);
	const struct history_spec entry = {.kind = spec->kind,
		.by = env->rt->identity->name,
		.actor = spec->actor,
		.member = spec->member,
		.reason = spec->reason};
	struct order_change *oc;
	int rc = registry_may_write(env->parts->member, err);

	if (rc < 0)
		return rc;
	oc = xcalloc(1, sizeof(*oc));
	oc->env = env;
	oc->path = xstrdup(spec->path);
	oc->order = spec->order ? xmemdup(spec->order, sizeof(*spec->order)) : NULL;
	oc->value = spec->order ? order_encode(spec->order) : NULL;
	oc->exists = xstrdup_null(spec->exists);
	oc->missing = xstrdup(spec->missing ? spec->missing : "no such order");
	oc->entry = history_entry_new(&entry);
	oc->own_key = xasprintf("%s" KEY_MEMBERS "%s", prefix, env->rt->identity->name);
	oc->order_key = xasprintf("%s%s", prefix, spec->path);
	oc->entry_key = xasprintf("%s%s", prefix, oc->entry->key);
	oc->rev = oc->value ? 0 : -1;
	oc->decided_at = spec->decided_at;
	oc->confirms = spec->confirms;
	oc->only_stop = spec->only_stop;
	/* A stop was decided with the cache, and gets no second attempt. */
	if (spec->decided_at && orders_drain(env->parts->orders, spec->member))
		order_change_merge(oc, orders_drain(env->parts->orders, spec->member));
	oc->done = done;
	oc->arg = arg;
	oc->change = change_new(
		env->rt->loop, member_etcd(env->parts->member), CHANGE_TIMEOUT, &ops, oc);
	*ret = oc;
	return 0;
}
