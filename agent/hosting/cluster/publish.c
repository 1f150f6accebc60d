#include "config.h"
#include "cluster/publish.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "core/coord.h"
#include "etcd/txn.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "write/change.h"

#define PUBLISH_TIMEOUT (5 * USEC_PER_SEC)

struct publish {
	struct publish_config config;
	char *path, *value;
	char *former;  /* the value at the revision `known`, and after a write that at `written` */
	int64_t known; /* mod_revision of the key, as far as this member knows */
	int64_t written; /* of the last write, which the copy may not have yet */
	int64_t lease;
	struct change *change;
};

static struct etcd_txn *publish_build(void *arg)
{
	const struct publish *p = arg;
	CLEANUP(freep) char *key = xasprintf("%s%s", member_prefix(p->config.member), p->path);
	struct etcd_txn *txn = etcd_txn_new();

	txn_fence(txn, p->config.member, p->config.leader ? FENCE_LEADER : FENCE_MEMBER);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, p->known);
	etcd_txn_put(txn, ETCD_THEN, key, p->value, strlen(p->value), p->lease);
	if (p->config.extend)
		p->config.extend(txn, p->former ? p->former : "", p->value, p->config.arg);
	etcd_txn_get(txn, ETCD_ELSE, key);
	return txn;
}

static int publish_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	const struct publish *p = arg;
	const struct etcd_kv *kv =
		reply->n_ops == 1 && reply->ops[0].n_kvs ? reply->ops[0].kvs : NULL;

	if (kv && kv->mod_revision > p->known && kv->value_len == strlen(p->value) &&
		memcmp(kv->value, p->value, kv->value_len) == 0)
		return 0;
	return err_set(err, -EAGAIN, "it was modified concurrently");
}

static void publish_on_done(int rc, const char *why, int64_t revision, void *arg)
{
	struct publish *p = arg;

	p->change = NULL;
	if (rc < 0) {
		log_debug("etcd", "%s could not be written: %s", p->path, why);
		return;
	}
	p->written = revision;
	free(p->former);
	p->former = xstrdup(p->value);
	member_expect(p->config.member, revision);
	if (p->config.written)
		p->config.written(p->config.arg);
}

static const struct change_ops ops = {
	.build = publish_build, .verdict = publish_verdict, .done = publish_on_done};

bool publish_is_seen(const struct publish *p)
{
	return replica_revision(member_replica(p->config.member)) >= p->written;
}

bool publish_set(struct publish *p, const char *value, bool always)
{
	struct member *member = p->config.member;
	const struct store_kv *kv = replica_get(member_replica(member), p->path);
	bool same = kv && kv->value_len == strlen(value) &&
		    memcmp(kv->value, value, kv->value_len) == 0;
	struct coord_fence fence;

	if (!always && (same || (!publish_is_seen(p) && text_eq(p->value, value))))
		return true;
	member_fence(member, &fence);
	if (p->change || !fence.may_write || (p->config.leader && !fence.acting))
		return false;
	free(p->value);
	p->value = xstrdup(value);
	p->lease = p->config.leased ? fence.lease : 0;
	p->known = p->written;
	if (publish_is_seen(p)) {
		p->known = kv ? kv->mod_revision : 0;
		free(p->former);
		p->former = kv ? xstrndup(kv->value, kv->value_len) : NULL;
	}
	p->change = change_new(p->config.loop, member_etcd(member), PUBLISH_TIMEOUT, &ops, p);
	return false;
}

struct publish *publish_new(const struct publish_config *config)
{
	struct publish *p = xcalloc(1, sizeof(*p));

	p->config = *config;
	p->path = xstrdup(config->path);
	return p;
}

void publish_free(struct publish *p)
{
	if (!p)
		return;
	change_free(p->change);
	free(p->path);
	free(p->former);
	free(p->value);
	free(p);
}
