#include "config.h"
#include "migration/migration_target.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "core/etcd_version.h"
#include "member/etcdconf.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/migration_record.h"
#include "write/change.h"

#define PREPARE_TIMEOUT (10 * USEC_PER_SEC)
#define CLEAR_TIMEOUT	(10 * USEC_PER_SEC)
#define CHECK_TIMEOUT	(2 * USEC_PER_SEC) /* for an etcd that has never answered */
#define OLDEST		"3.4.0"

struct migration_target {
	struct migration_target_config config;
	struct etcdconf *ec;
	struct etcd *etcd;
	char *origin, *value;
	int64_t mine;	  /* mod_revision of the origin key; 0: not written */
	int64_t leftover; /* the same of an interrupted migration, whose keys are taken over; 0: none */
	bool unsure;	  /* the origin key may have been written without an answer */
	const struct history_entry *entry;
	struct change *change;
};

static int target_check_version(const struct migration_target *t, struct err *err)
{
	struct etcd_status status;

	etcd_status(t->etcd, &status);
	for (size_t i = 0; i < status.n; i++) {
		const struct etcd_endpoint_status *e = &status.endpoints[i];

		if (*e->version && etcd_version_is_older(e->version, OLDEST))
			return err_set(err, -EPROTONOSUPPORT,
				"%s runs etcd %s, but 3.4 or later is required", e->url,
				e->version);
	}
	return 0;
}

/* ---- preparing ---- */

static struct etcd_txn *target_build_prepare(void *arg)
{
	const struct migration_target *t = arg;
	struct etcd_txn *txn = etcd_txn_new();

	/* first, because etcd reads all keys for the next compare */
	etcd_txn_if_mod(txn, t->origin, ETCD_EQUAL, t->leftover);
	if (!t->leftover)
		etcd_txn_if_empty(txn, t->ec->prefix);
	etcd_txn_put(txn, ETCD_THEN, t->origin, t->value, strlen(t->value), 0);
	etcd_txn_get(txn, ETCD_ELSE, t->origin);
	return txn;
}

static int target_judge(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct migration_target *t = arg;
	const struct bundle *present = t->config.rt->identity->bundle;
	const struct etcd_kv *kv = reply->n_ops && reply->ops[0].n_kvs ? reply->ops[0].kvs : NULL;
	struct migration_origin there = {.id = ""};

	if (!kv && t->leftover) {
		/* a late request of that migration has removed it */
		t->leftover = 0;
		return 1;
	}
	if (kv && migration_origin_decode(&there, kv->value, kv->value_len, NULL) == 0 &&
		text_eq(there.collective, present->id)) {
		if (text_eq(there.id, t->config.id)) {
			t->mine = kv->mod_revision;
			return 0;
		}
		/* the collective has never used it */
		if (there.epoch > present->epoch) {
			t->leftover = kv->mod_revision;
			return 1;
		}
	}
	return err_set(err, -EEXIST,
		"the new etcd already has keys below %s: use an empty etcd, or remove them there "
		"with: etcdctl del --prefix %s",
		t->ec->prefix, t->ec->prefix);
}

static void target_on_prepared(int rc, const char *why, int64_t revision, void *arg)
{
	struct migration_target *t = arg;
	struct err err = {""};

	t->change = NULL;
	t->unsure = rc == -EINPROGRESS;
	if (rc == 0) {
		t->mine = t->mine ? t->mine : revision;
		rc = target_check_version(t, &err);
	} else if (rc == -EEXIST) {
		err_set(&err, rc, "%s", why);
	} else {
		err_set(&err, rc, "the new etcd can't be used from this server: %s", why);
	}
	t->config.done(rc, err.text, t->config.arg);
}

void migration_target_prepare(struct migration_target *t)
{
	static const struct change_ops ops = {
		.build = target_build_prepare, .verdict = target_judge, .done = target_on_prepared};

	t->unsure = true;
	t->change = change_new(t->config.rt->loop, t->etcd, PREPARE_TIMEOUT, &ops, t);
}

/* ---- the entry of history ---- */

static struct etcd_txn *target_build_record(void *arg)
{
	const struct migration_target *t = arg;
	CLEANUP(freep) char *key = xasprintf("%s%s", t->ec->prefix, t->entry->key);
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_mod(txn, t->origin, ETCD_EQUAL, t->mine);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, 0);
	history_put(txn, t->ec->prefix, t->entry);
	etcd_txn_get(txn, ETCD_ELSE, t->origin);
	return txn;
}

static int target_judge_recorded(const struct etcd_reply *reply, struct err *err, void *arg)
{
	const struct migration_target *t = arg;

	if (reply->n_ops && reply->ops[0].n_kvs && reply->ops[0].kvs->mod_revision == t->mine)
		return 0;
	return err_set(err, -ESTALE, "%s was modified concurrently", t->origin);
}

static void target_on_recorded(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct migration_target *t = arg;
	struct err err = {""};

	t->change = NULL;
	if (rc < 0)
		err_set(&err, rc, "writing to the new etcd: %s", why);
	t->config.done(rc, err.text, t->config.arg);
}

void migration_target_record(struct migration_target *t, const struct history_entry *entry)
{
	static const struct change_ops ops = {.build = target_build_record,
		.verdict = target_judge_recorded,
		.done = target_on_recorded};

	t->entry = entry;
	t->change = change_new(t->config.rt->loop, t->etcd, PREPARE_TIMEOUT, &ops, t);
}

/* ---- clearing ---- */

static struct etcd_txn *target_build_clear(void *arg)
{
	const struct migration_target *t = arg;
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_mod(txn, t->origin, ETCD_EQUAL, t->mine ? t->mine : -1);
	etcd_txn_delete_prefix(txn, ETCD_THEN, t->ec->prefix);
	etcd_txn_get(txn, ETCD_ELSE, t->origin);
	return txn;
}

static int target_judge_cleared(const struct etcd_reply *reply, struct err *err UNUSED, void *arg)
{
	struct migration_target *t = arg;

	t->mine = 0;
	target_judge(reply, NULL, t);
	return t->mine ? 1 : 0;
}

static void target_on_cleared(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct migration_target *t = arg;

	t->change = NULL;
	/* without the key nothing was copied */
	t->config.done(t->mine ? rc : 0, why, t->config.arg);
}

void migration_target_clear(struct migration_target *t, usec_t allowance)
{
	static const struct change_ops ops = {.build = target_build_clear,
		.verdict = target_judge_cleared,
		.done = target_on_cleared};

	change_free(TAKE(t->change));
	if (t->mine || t->unsure)
		t->change = change_new(t->config.rt->loop, t->etcd,
			t->mine ? CLEAR_TIMEOUT + allowance : CHECK_TIMEOUT, &ops, t);
	else
		t->config.done(0, "", t->config.arg);
}

/* ---- life ---- */

struct etcd *migration_target_etcd(struct migration_target *t)
{
	return t->etcd;
}

struct transfer_guard migration_target_guard(const struct migration_target *t)
{
	return (struct transfer_guard){.key = t->origin, .revision = t->mine};
}

const char *migration_target_prefix(const struct migration_target *t)
{
	return t->ec->prefix;
}

DEFINE_CLEANUP(struct migration_target *, migration_target_free)

int migration_target_new(
	struct migration_target **ret, const struct migration_target_config *c, struct err *err)
{
	CLEANUP(migration_target_freep) struct migration_target *t = xcalloc(1, sizeof(*t));
	CLEANUP(freep) char *readable = NULL;
	struct migration_origin origin = {.epoch = c->bundle->epoch};
	struct etcd_config config;
	int rc = etcdconf_make(&t->ec, c->conf, c->bundle, c->rt->identity, err);

	if (rc < 0)
		return rc;
	t->config = *c;
	snprintf(origin.id, sizeof(origin.id), "%s", c->id);
	snprintf(origin.collective, sizeof(origin.collective), "%s", c->bundle->id);
	t->value = migration_origin_encode(&origin);
	t->origin = xasprintf("%s" KEY_ETCD_ORIGIN, t->ec->prefix);
	readable = xasprintf("%s" KEY_COLLECTIVE, t->ec->prefix);
	config = etcdconf_client(t->ec);
	config.identity_key = readable;
	rc = etcd_new(&t->etcd, c->rt->loop, c->rt->http, &config, err);
	if (rc < 0)
		return rc;
	*ret = TAKE(t);
	return 0;
}

void migration_target_free(struct migration_target *t)
{
	if (!t)
		return;
	change_free(t->change);
	etcd_free(t->etcd);
	etcdconf_free(t->ec);
	free(t->origin);
	free(t->value);
	free(t);
}
