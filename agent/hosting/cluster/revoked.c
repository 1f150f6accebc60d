#include "config.h"
#include "cluster/revoked.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "etcd/txn.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/records.h"
#include "trust/bundle.h"
#include "trust/privkey.h"
#include "trust/seal.h"
#include "write/change.h"

#define SWEEP_PERIOD  (60 * USEC_PER_SEC)
#define SWEEP_TIMEOUT (5 * USEC_PER_SEC)
#define SWEEP_MAX     50 /* in one transaction */

/* ---- the list ---- */

static void revoked_on_entry(const struct store_kv *kv, void *arg)
{
	const size_t skip = strlen(KEY_ETCD_REVOKED);
	struct revoked_list *list = arg;
	CLEANUP(freep) char *hash = xstrndup(kv->key + skip, kv->key_len - skip);

	if (!privkey_hash_valid(hash))
		return;
	list->at = xgrow(list->at, list->n, sizeof(*list->at));
	list->at[list->n++] = TAKE(hash);
}

/* Release 0.2 revokes the key of a deleted member even if another member has the same one. */
static void revoked_on_member(const struct store_kv *kv, void *arg)
{
	struct revoked_list *list = arg;
	CLEANUP(json_freep) json *record = NULL;

	if (!list->n || record_parse(kv->value, kv->value_len, &record, NULL) < 0)
		return;
	for (size_t i = 0; i < list->n; i++) {
		if (!text_eq(list->at[i], json_text(json_at(record, "key"))))
			continue;
		free(list->at[i]);
		list->at[i] = list->at[--list->n];
		return;
	}
}

void revoked_read(struct revoked_list *list, const struct replica *replica)
{
	revoked_done(list);
	replica_each_below(replica, KEY_ETCD_REVOKED, revoked_on_entry, list);
	replica_each_below(replica, KEY_MEMBERS, revoked_on_member, list);
}

void revoked_done(struct revoked_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		free(list->at[i]);
	free(list->at);
	*list = (struct revoked_list){0};
}

static void revoked_on_counted(const struct store_kv *kv UNUSED, void *arg)
{
	++*(size_t *)arg;
}

size_t revoked_count(const struct replica *replica)
{
	size_t n = 0;

	replica_each_below(replica, KEY_ETCD_REVOKED, revoked_on_counted, &n);
	return n;
}

/* ---- sweeping ---- */

struct revoked {
	const struct runtime *rt;
	struct member *member;
	usec_t due;
	struct change *change;
	/* What is being deleted. */
	struct revoked_entry {
		char *path;
		int64_t mod;
	} at[SWEEP_MAX];
	size_t n;
	/* The keys that somebody trusts. */
	etcd_record_key *trusted;
	size_t n_trusted;
};

static void revoked_trust(struct revoked *r, const char *key)
{
	for (size_t i = 0; i < r->n_trusted; i++) {
		if (text_eq(r->trusted[i], key))
			return;
	}
	r->trusted = xgrow(r->trusted, r->n_trusted, sizeof(*r->trusted));
	memcpy(r->trusted[r->n_trusted++], key, strlen(key) + 1);
}

static void revoked_on_host(const struct store_kv *kv, void *arg)
{
	struct etcd_host_record host;

	if (etcd_host_decode(&host, kv->value, kv->value_len, NULL) < 0)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(host.trust) && *host.trust[i]; i++)
		revoked_trust(arg, host.trust[i]);
}

static void revoked_find_trusted(struct revoked *r)
{
	const struct bundle *bundle = r->rt->identity->bundle;
	etcd_record_key key;

	r->n_trusted = 0;
	for (size_t i = 0; i < bundle_key_count(bundle); i++) {
		if (seal_key_id(bundle_key_at(bundle, i), key, NULL) == 0)
			revoked_trust(r, key);
	}
	replica_each_below(member_replica(r->member), KEY_ETCD_HOSTS, revoked_on_host, r);
}

/* An entry without keys, or with a value that is not understood, stays. */
static bool revoked_is_needed(const struct revoked *r, const struct store_kv *kv)
{
	struct etcd_revoked_record record;

	if (etcd_revoked_decode(&record, kv->value, kv->value_len, NULL) < 0 || !*record.keys[0])
		return true;
	for (size_t i = 0; i < ARRAY_SIZE(record.keys) && *record.keys[i]; i++) {
		for (size_t j = 0; j < r->n_trusted; j++) {
			if (text_eq(record.keys[i], r->trusted[j]))
				return true;
		}
	}
	return false;
}

static void revoked_on_candidate(const struct store_kv *kv, void *arg)
{
	struct revoked *r = arg;

	if (r->n == SWEEP_MAX || revoked_is_needed(r, kv))
		return;
	r->at[r->n++] = (struct revoked_entry){
		.path = xstrndup(kv->key, kv->key_len), .mod = kv->mod_revision};
}

static void revoked_forget(struct revoked *r)
{
	while (r->n)
		free(r->at[--r->n].path);
}

static struct etcd_txn *revoked_build(void *arg)
{
	struct revoked *r = arg;
	struct etcd_txn *txn = etcd_txn_new();

	txn_fence(txn, r->member, FENCE_LEADER);
	for (size_t i = 0; i < r->n; i++) {
		CLEANUP(freep)
		char *key = xasprintf("%s%s", member_prefix(r->member), r->at[i].path);

		etcd_txn_if_mod(txn, key, ETCD_EQUAL, r->at[i].mod);
		etcd_txn_delete(txn, ETCD_THEN, key);
	}
	return txn;
}

static int revoked_verdict(const struct etcd_reply *reply UNUSED, struct err *err, void *arg UNUSED)
{
	return err_set(err, -EAGAIN, "they were modified concurrently");
}

static void revoked_on_deleted(int rc, const char *why, int64_t revision, void *arg)
{
	struct revoked *r = arg;

	r->change = NULL;
	if (rc < 0) {
		log_debug("etcd", "cannot remove old entries from " KEY_ETCD_REVOKED ": %s", why);
	} else {
		log_info("etcd",
			"the certificates of %zu deleted member%s are no longer trusted: removed "
			"%s from etcd's revocation list",
			r->n, r->n == 1 ? "" : "s", r->n == 1 ? "it" : "them");
		member_expect(r->member, revision);
	}
	revoked_forget(r);
}

void revoked_sweep(struct revoked *r)
{
	static const struct change_ops ops = {
		.build = revoked_build, .verdict = revoked_verdict, .done = revoked_on_deleted};
	struct member *member = r->member;
	usec_t now = loop_now(r->rt->loop);

	if (r->change || now < r->due || !member_leads(member) ||
		replica_age(member_replica(member)))
		return;
	r->due = now + SWEEP_PERIOD;
	revoked_find_trusted(r);
	replica_each_below(member_replica(member), KEY_ETCD_REVOKED, revoked_on_candidate, r);
	if (r->n)
		r->change = change_new(r->rt->loop, member_etcd(member), SWEEP_TIMEOUT, &ops, r);
}

struct revoked *revoked_new(const struct runtime *rt, struct member *member)
{
	struct revoked *r = xcalloc(1, sizeof(*r));

	r->rt = rt;
	r->member = member;
	return r;
}

void revoked_free(struct revoked *r)
{
	if (!r)
		return;
	change_free(r->change);
	revoked_forget(r);
	free(r->trusted);
	free(r);
}
