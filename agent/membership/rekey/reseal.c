#include "config.h"
#include "rekey/reseal.h"

#include <errno.h>
#include <string.h>

#include "model/keys.h"
#include "rekey/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "expression/attribute.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "rekey/rekey_steps.h"
#include "trust/seal.h"
#include "identity/runtime.h"

#define SLICE	    (3 * USEC_PER_MSEC)
#define BATCH	    48			/* values, at most */
#define BATCH_BYTES ((size_t)384 << 10) /* of sealed texts, roughly */

struct value {
	char *key; /* relative to the prefix */
	char *text;
	int64_t mod;
};

struct reseal {
	const struct rekey_env *env;
	int64_t since;
	bool leads;
	reseal_done_fn *done;
	void *arg;
	struct loop_timer *slice;
	struct etcd_call *call;
	/* position of the pass */
	const struct db *db;
	uint64_t listings;
	uint32_t node;
	bool nodes_done;
	uint32_t *groups;
	size_t n_groups, group;
	char *account; /* the key of the last one that was looked at; NULL: none */
	/* values to be written */
	struct value batch[BATCH];
	size_t n, bytes, limit;
	size_t found, unreadable;
	int64_t revision;
};

static void reseal_drop_batch(struct reseal *r)
{
	for (size_t i = 0; i < r->n; i++) {
		free(r->batch[i].key);
		free(r->batch[i].text);
	}
	r->n = r->bytes = 0;
}

void reseal_free(struct reseal *r)
{
	if (!r)
		return;
	etcd_cancel(r->call);
	loop_timer_free(r->slice);
	reseal_drop_batch(r);
	free(r->groups);
	free(r->account);
	free(r);
}

static void reseal_finish(struct reseal *r, int rc)
{
	reseal_done_fn *done = r->done;
	int64_t revision = r->revision;
	size_t found = r->found;
	void *arg = r->arg;

	if (rc == 0 && r->unreadable)
		log_warning("rekey",
			"%zu secrets can't be decrypted and were left as they are: set them again",
			r->unreadable);
	reseal_free(r);
	done(rc, found, revision, arg);
}

/* ---- one value ---- */

static int reseal_value(const struct reseal *r, const char *key, const struct db_value *value,
	char **ret, struct err *err)
{
	const struct bundle *bundle = r->env->rt->identity->bundle;
	char *clear;
	size_t len;
	int rc = seal_open(bundle, key, value->text, value->len, &clear, &len, err);

	if (rc < 0)
		return rc;
	rc = seal_value(bundle, key, clear, len, ret, err);
	mem_wipe(clear, len);
	free(clear);
	return rc;
}

static bool is_current(const struct reseal *r, const struct db_value *value)
{
	char current[SEAL_KEY_ID_LEN + 1];
	char id[SEAL_KEY_ID_LEN + 1];

	return !seal_key_of(value->text, value->len, id) ||
	       seal_key_id(r->env->rt->identity->bundle->key, current, NULL) < 0 ||
	       text_eq(id, current);
}

static void reseal_look_at(struct reseal *r, const char *key, const struct db_value *value)
{
	CLEANUP(freep) char *text = NULL;
	struct err err = {""};
	int rc;

	if (value->kind != DB_HIDDEN || value->inherited || is_current(r, value))
		return;
	rc = reseal_value(r, key, value, &text, &err);
	r->found += rc == 0;
	/* with a full batch: this node or group has too many values; the next pass seals the
	 * others */
	if (!r->leads || r->n == r->limit)
		return;
	if (rc < 0) {
		if (r->unreadable++ == 0)
			log_warning("rekey", "%s can't be re-encrypted: %s", key, err.text);
		return;
	}
	r->bytes += strlen(text);
	r->batch[r->n++] = (struct value){xstrdup(key), TAKE(text), value->mod_revision};
}

/* ---- one node or group ---- */

struct object {
	struct reseal *reseal;
	uint32_t number;
	bool is_group;
	size_t head; /* bytes of "nodes/NAME/" */
};

static void reseal_on_key(
	const char *key, size_t len, int64_t mod_revision UNUSED, bool usable, void *arg)
{
	const struct object *object = arg;
	const struct db *db = object->reseal->db;
	const char *name = key + object->head;
	const struct attribute *attribute;
	struct db_value value;
	bool there;

	if (!usable || len <= object->head ||
		(!text_starts(name, "secret.") && !text_starts(name, "custom.")))
		return;
	attribute = attribute_find(name);
	if (!attribute || attribute->kind != ATTRIBUTE_SECRET)
		return;
	there = object->is_group ? db_group_own(db, object->number, name, &value)
				 : db_node_own(db, object->number, name, &value);
	if (there)
		reseal_look_at(object->reseal, key, &value);
}

static void reseal_scan_object(struct reseal *r, bool is_group, uint32_t number)
{
	const char *name = is_group ? db_group_name(r->db, number) : db_node_name(r->db, number);
	CLEANUP(freep) char *prefix = xasprintf("%s%s/", is_group ? KEY_GROUPS : KEY_NODES, name);
	struct object object = {
		.reseal = r, .number = number, .is_group = is_group, .head = strlen(prefix)};

	db_each_key(r->db, prefix, reseal_on_key, &object);
}

static void reseal_on_account(const struct store_kv *kv, void *arg)
{
	struct reseal *r = arg;
	const struct db_value value = {.kind = DB_HIDDEN,
		.text = kv->value,
		.len = kv->value_len,
		.mod_revision = kv->mod_revision};

	if (r->n == r->limit || (r->account && strcmp(kv->key, r->account) <= 0))
		return;
	free(r->account);
	r->account = xstrdup(kv->key);
	reseal_look_at(r, kv->key, &value);
}

/* Goes through the records that are encrypted as a whole, in the order of their keys. True: until the batch was full. */
static bool reseal_scan_accounts(struct reseal *r)
{
	const struct replica *replica = member_replica(r->env->member);

	for (const struct keys_row *row = keys_rows; row->name; row++) {
		if (row->flags & KEYS_SEALED)
			replica_each_below(replica, row->name, reseal_on_account, r);
	}
	return r->n == r->limit;
}

/* Goes through the next node or group, or some accounts. False: there are no more. */
static bool reseal_scan_next(struct reseal *r)
{
	uint32_t node;

	if (!r->nodes_done && bitset_next(db_nodes(r->db), r->node, &node)) {
		r->node = node + 1;
		reseal_scan_object(r, false, node);
		return true;
	}
	if (!r->nodes_done) {
		r->nodes_done = true;
		r->n_groups = db_groups_sorted(r->db, &r->groups);
	}
	if (r->group == r->n_groups)
		return reseal_scan_accounts(r);
	reseal_scan_object(r, true, r->groups[r->group++]);
	return true;
}

/* ---- the pass ---- */

static void reseal_on_committed(const struct etcd_result *result, void *arg)
{
	struct reseal *r = arg;

	r->call = NULL;
	reseal_drop_batch(r);
	switch (result->outcome) {
	case ETCD_OK:
		r->revision = MAX(r->revision, result->reply->header.revision);
		break;
	case ETCD_COMPARE_FAILED:
		/* smaller batches limit the effect of a value that is changed again and again */
		r->limit = MAX(r->limit / 2, 1);
		break;
	case ETCD_NOT_FOUND:
	case ETCD_REFUSED:
	case ETCD_UNKNOWN:
		if (result->rebuild)
			break;
		log_debug("rekey", "re-encrypting: %s", result->text);
		reseal_finish(r, -EIO);
		return;
	}
	loop_timer_after(r->slice, 0);
}

/* The values of a batch are sealed in the round of the loop in which it is committed. */
static void reseal_commit(struct reseal *r)
{
	static const struct etcd_call_options options = {.pool = "rekey"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_new_batch(member_etcd(r->env->member));
	const char *prefix = member_prefix(r->env->member);

	if (!rekey_lead_fence(r->env, txn)) {
		reseal_finish(r, -EACCES);
		return;
	}
	for (size_t i = 0; i < r->n; i++) {
		const struct value *v = &r->batch[i];
		CLEANUP(freep) char *key = xasprintf("%s%s", prefix, v->key);

		/* The rest is left to the next pass. */
		if (i && !etcd_txn_fits(txn, 1, 1, 2 * strlen(key) + strlen(v->text))) {
			r->limit = i;
			break;
		}
		etcd_txn_if_mod(txn, key, ETCD_EQUAL, v->mod);
		etcd_txn_put(txn, ETCD_THEN, key, v->text, strlen(v->text), 0);
	}
	r->call = etcd_commit(member_etcd(r->env->member), txn, &options, reseal_on_committed, r);
}

static uint64_t listings(const struct reseal *r)
{
	struct etcd_sync_status sync;

	member_sync_status(r->env->member, &sync);
	return sync.listings;
}

/* False: the pass must end. Node numbers are valid within one struct db only, and the copy must
 * have reached `since`, else the pass proves nothing. */
static bool reseal_copy_is_valid(struct reseal *r)
{
	const struct replica *replica = member_replica(r->env->member);
	const struct db *db = replica_db(replica);

	if (!r->db) {
		r->db = db;
		r->listings = listings(r);
	}
	return db && db == r->db && listings(r) == r->listings &&
	       replica_revision(replica) >= r->since;
}

static void reseal_on_slice(void *arg)
{
	struct reseal *r = arg;
	usec_t until = usec_add(loop_now(r->env->rt->loop), SLICE);
	bool more = true;

	if (!reseal_copy_is_valid(r)) {
		reseal_finish(r, -EAGAIN);
		return;
	}
	while (more && r->n < r->limit && r->bytes < BATCH_BYTES) {
		more = reseal_scan_next(r);
		if (loop_now(r->env->rt->loop) >= until)
			break;
	}
	if (r->n == r->limit || r->bytes >= BATCH_BYTES || (!more && r->n))
		reseal_commit(r);
	else if (more)
		loop_timer_after(r->slice, 0);
	else
		reseal_finish(r, 0);
}

struct reseal *reseal_new(
	const struct rekey_env *env, int64_t since, bool leads, reseal_done_fn *done, void *arg)
{
	struct reseal *r = xcalloc(1, sizeof(*r));

	r->env = env;
	r->since = since;
	r->leads = leads;
	r->done = done;
	r->arg = arg;
	r->limit = etcd_items_max(member_etcd(env->member), BATCH);
	r->slice = loop_timer_new(env->rt->loop, "reseal", reseal_on_slice, r);
	loop_timer_after(r->slice, 0);
	return r;
}
