#include "config.h"
#include "rekey/rekey_steps.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "member/txn_fence.h"
#include "model/keys.h"
#include "rekey/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "etcd/txn.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "member/member.h"
#include "record/signing.h"
#include "trust/wrap.h"
#include "identity/runtime.h"

/* Records that one transaction writes or deletes; each needs up to two conditions. */
#define BATCH 50
/* Members for which the key is wrapped in one round of the loop: with P-384 each takes up to 5
 * ms. */
#define WRAPS 2

static void rekey_if_mod(
	const struct rekey_env *env, struct etcd_txn *txn, const char *path, int64_t rev)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", member_prefix(env->member), path);

	etcd_txn_if_mod(txn, key, ETCD_EQUAL, rev);
}

static void rekey_steps_put(
	const struct rekey_env *env, struct etcd_txn *txn, const char *path, const char *value)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", member_prefix(env->member), path);

	etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
}

void rekey_add_history(const struct rekey_env *env, struct etcd_txn *txn, enum history_kind kind,
	const char *actor, const char *id)
{
	CLEANUP(freep) char *reason = xasprintf("the new key has the id %s", id);
	const struct history_spec spec = {
		.kind = kind, .by = env->rt->identity->name, .actor = actor, .reason = reason};

	history_add(txn, member_prefix(env->member), &spec);
}

/* ---- fences ---- */

static bool rekey_member_fence(const struct rekey_env *env, struct etcd_txn *txn)
{
	keyring_guard(env->rt->identity, member_prefix(env->member), txn);
	return txn_fence(txn, env->member, FENCE_MEMBER).may_write;
}

bool rekey_lead_fence(const struct rekey_env *env, struct etcd_txn *txn)
{
	keyring_guard(env->rt->identity, member_prefix(env->member), txn);
	return txn_fence(txn, env->member, FENCE_LEADER).acting;
}

/* ---- wrapping ---- */

/* Adds the collective key `which` of the bundle, wrapped for one member. */
static int wrap_for(const struct rekey_env *env, struct etcd_txn *txn,
	const struct keyring_member *m, const char *id, const char *under,
	const unsigned char key[KDF_KEY_LEN], struct err *err)
{
	const struct bundle *bundle = env->rt->identity->bundle;
	CLEANUP(freep) char *context = rekey_context(bundle, id, m->record.name);
	CLEANUP(freep) char *path = xasprintf("%s%s/%s", KEY_REKEY_WRAPPED, id, m->record.name);
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *value = NULL;
	const struct keyitem *there = keyitems_at(keyring_wrapped_items(env->keyring), path);
	struct rekey_item record = {""};
	int rc = wrap_key(keyring_public(m), context, key, &text, err);

	if (rc < 0)
		return err_wrap(err, rc, "%s", m->record.name);
	snprintf(record.key, sizeof(record.key), "%s", id);
	snprintf(record.receiver, sizeof(record.receiver), "%s", m->record.key);
	snprintf(record.wrapped, sizeof(record.wrapped), "%s", text);
	snprintf(record.under, sizeof(record.under), "%s", under);
	rc = rekey_item_encode(&record, path, bundle, &value, err);
	if (rc < 0)
		return rc;
	rekey_if_mod(env, txn, path, there ? there->rev : 0);
	rekey_steps_put(env, txn, path, value);
	return 0;
}

static int rekey_step_wrap(const struct rekey_env *env, const struct rekey_change *change,
	struct etcd_txn *txn, struct err *err)
{
	const struct keyring *kr = env->keyring;
	const struct keyring_member *m;
	size_t which;
	size_t n = 0;
	int rc = 0;

	if (!signing_find(env->rt->identity->bundle, change->key, &which))
		return err_set(err, -ENOENT, "this member does not have the new key");
	list_foreach (m, keyring_members(kr), link) {
		CLEANUP(freep) char *path = NULL;

		if (rc < 0 || n == WRAPS || !keyring_public(m) ||
			keyring_is_wrapped(kr, m, change->key) ||
			keyring_is_held(kr, m, change->key))
			continue;
		path = xasprintf(KEY_MEMBERS "%s", m->record.name);
		if (!text_eq(m->record.name, env->rt->identity->name))
			rekey_if_mod(env, txn, path, m->rev);
		rc = wrap_for(env, txn, m, change->key, change->from,
			bundle_key_at(env->rt->identity->bundle, which), err);
		n++;
	}
	return rc < 0 || n ? rc : err_set(err, -ENOENT, "all members already have the key");
}

/* ---- the other steps ---- */

static int rekey_step_tell(const struct rekey_env *env, const struct rekey_change *change,
	struct etcd_txn *txn, struct err *err)
{
	CLEANUP(freep) char *path = xasprintf("%s%s", KEY_REKEY_HELD, env->rt->identity->name);
	CLEANUP(freep) char *value = NULL;
	const struct keyitem *there = keyitems_at(keyring_held_items(env->keyring), path);
	struct rekey_item record = {""};
	int rc;

	snprintf(record.key, sizeof(record.key), "%s", change->key);
	snprintf(record.receiver, sizeof(record.receiver), "%s", env->rt->identity->key_hash);
	rc = rekey_item_encode(&record, path, env->rt->identity->bundle, &value, err);
	if (rc < 0)
		return rc;
	rekey_if_mod(env, txn, path, there ? there->rev : 0);
	rekey_steps_put(env, txn, path, value);
	return 0;
}

static int rekey_put_change(const struct rekey_env *env, const struct rekey_change *change,
	struct etcd_txn *txn, struct err *err)
{
	CLEANUP(freep) char *value = NULL;
	int rc = rekey_change_encode(change, env->rt->identity->bundle, &value, err);

	if (rc == 0)
		rekey_steps_put(env, txn, KEY_REKEY_STATE, value);
	return rc;
}

/* Adds the condition that no member was admitted since: a new one may have neither the key nor a
 * wrapped copy. */
static void if_no_newer_member(const struct rekey_env *env, struct etcd_txn *txn)
{
	CLEANUP(freep) char *members = xasprintf("%s" KEY_MEMBERS, member_prefix(env->member));

	etcd_txn_if_unchanged(txn, members, keyring_revision(env->keyring));
}

static int rekey_step_stage(const struct rekey_env *env, const struct rekey_change *change,
	enum rekey_stage to, struct etcd_txn *txn, struct err *err)
{
	struct rekey_change next = *change;

	next.stage = to;
	if (to == REKEY_DONE)
		rekey_add_history(env, txn, HISTORY_REKEYED, "leader", change->key);
	if_no_newer_member(env, txn);
	return rekey_put_change(env, &next, txn, err);
}

static int rekey_step_sign(const struct rekey_env *env, const struct rekey_change *change,
	struct etcd_txn *txn, struct err *err)
{
	const struct keyring_member *m;
	size_t n = 0, max = etcd_items_max(member_etcd(env->member), BATCH);
	int rc = 0;

	list_foreach (m, keyring_members(env->keyring), link) {
		CLEANUP(freep) char *path = NULL;
		CLEANUP(freep) char *value = NULL;
		struct member_record record;

		if (rc < 0 || n == max || text_eq(m->record.under, change->key))
			continue;
		path = xasprintf(KEY_MEMBERS "%s", m->record.name);
		record = m->record;
		if (keyring_public(m))
			snprintf(record.public_key, sizeof(record.public_key), "%s",
				keyring_public(m));
		rc = member_record_encode(&record, env->rt->identity->bundle, &value, err);
		if (rc < 0)
			continue;
		if (!text_eq(m->record.name, env->rt->identity->name))
			rekey_if_mod(env, txn, path, m->rev);
		rekey_steps_put(env, txn, path, value);
		n++;
	}
	return rc < 0 || n ? rc : err_set(err, -ENOENT, "all records already use the new key");
}

/* True for a record of a server that is no member any more or has another key pair now, and for a
 * wrapped former key whose receiver has the newest one. */
static bool is_leftover(const struct rekey_env *env, const struct keyitem *item, const char *newest)
{
	const struct keyring_member *m = keyring_find(env->keyring, item->name);
	const struct roster_member *there = roster_find(member_roster(env->member), item->name);

	if (!m)
		return !there || !there->present;
	if (*item->key && !text_eq(item->receiver, m->record.key))
		return true;
	/* the path names the wrapped key; the record itself may be under a key that this member has
	 * dropped */
	return keyitems_name(KEYITEM_WRAPPED, item->path) &&
	       strncmp(text_after(item->path, KEY_REKEY_WRAPPED), newest, SEAL_KEY_ID_LEN) != 0 &&
	       keyring_is_held(env->keyring, m, newest);
}

static size_t leftovers_of(const struct rekey_env *env, const struct keyitems *items,
	const char *newest, struct etcd_txn *txn, size_t max)
{
	const struct keyitem *item;
	size_t n = 0;

	list_foreach (item, &items->list, link) {
		CLEANUP(freep) char *key = NULL;

		if (!is_leftover(env, item, newest))
			continue;
		if (txn && n == max)
			break;
		n++;
		if (!txn)
			continue;
		key = xasprintf("%s%s", member_prefix(env->member), item->path);
		etcd_txn_if_mod(txn, key, ETCD_EQUAL, item->rev);
		etcd_txn_delete(txn, ETCD_THEN, key);
	}
	return n;
}

size_t rekey_leftovers(const struct rekey_env *env, struct etcd_txn *txn, size_t max)
{
	const struct rekey_change *change = keyring_change(env->keyring, NULL);
	size_t n;

	if (!change || change->stage != REKEY_DONE)
		return 0;
	n = leftovers_of(env, keyring_wrapped_items(env->keyring), change->key, txn, max);
	return n + leftovers_of(env, keyring_held_items(env->keyring), change->key, txn,
			   max > n ? max - n : 0);
}

/* The keyring can't read rekey/state here, so rekey_lead_fence() can't be used. */
static int rekey_repair_txn(const struct rekey_env *env, struct etcd_txn **ret, struct err *err)
{
	const struct rekey_change *change = keyring_remembered(env->keyring);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	int64_t rev;
	int rc;

	(void)keyring_change(env->keyring, &rev);
	if (!change || !txn_fence(txn, env->member, FENCE_LEADER).acting)
		return err_set(
			err, -EACCES, "this member is not currently allowed to make this change");
	rekey_if_mod(env, txn, KEY_REKEY_STATE, rev);
	rc = rekey_put_change(env, change, txn, err);
	if (rc == 0)
		*ret = TAKE(txn);
	return rc;
}

int rekey_step_txn(
	const struct rekey_env *env, enum rekey_step step, struct etcd_txn **ret, struct err *err)
{
	const struct rekey_change *change = keyring_change(env->keyring, NULL);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	bool any_member = step == REKEY_TELL || (step == REKEY_WRAP && !member_leads(env->member));
	bool may = any_member ? rekey_member_fence(env, txn) : rekey_lead_fence(env, txn);
	int rc = -EINVAL;

	if (step == REKEY_REPAIR)
		return rekey_repair_txn(env, ret, err);
	if (!may || !change)
		return err_set(
			err, -EACCES, "this member is not currently allowed to make this change");
	switch (step) {
	case REKEY_TELL:
		rc = rekey_step_tell(env, change, txn, err);
		break;
	case REKEY_WRAP:
		rc = rekey_step_wrap(env, change, txn, err);
		break;
	case REKEY_SWITCH:
		rc = rekey_step_stage(env, change, REKEY_RESEAL, txn, err);
		break;
	case REKEY_SIGN:
		rc = rekey_step_sign(env, change, txn, err);
		break;
	case REKEY_FINISH:
		rc = rekey_step_stage(env, change, REKEY_DONE, txn, err);
		break;
	case REKEY_SWEEP:
		if (!rekey_leftovers(env, txn, etcd_items_max(member_etcd(env->member), BATCH)))
			return err_set(err, -ENOENT, "nothing to clean up");
		rc = 0;
		break;
	default:
		break;
	}
	if (rc == 0)
		*ret = TAKE(txn);
	return rc;
}

/* ---- the begin ---- */

static bool rekey_steps_first(const struct rekey_env *env, const struct keyring_member *m)
{
	const struct roster_member *leader = roster_leader_member(member_roster(env->member));

	return text_eq(m->record.name, env->rt->identity->name) ||
	       (leader && text_eq(m->record.name, leader->name));
}

static int wrap_first(const struct rekey_env *env, const struct rekey_change *change,
	const unsigned char key[KDF_KEY_LEN], struct etcd_txn *txn, struct err *err)
{
	size_t n = 0;

	for (int round = 0; round < 2; round++) {
		const struct keyring_member *m;

		list_foreach (m, keyring_members(env->keyring), link) {
			int rc;

			if (rekey_steps_first(env, m) != (round == 0) || n == WRAPS)
				continue;
			rc = wrap_for(env, txn, m, change->key, change->from, key, err);
			if (rc < 0)
				return rc;
			n++;
		}
	}
	return 0;
}

/* True when all members that had the new key are gone before they wrapped it for others. Nothing is
 * sealed with it yet, so another new key may replace it. */
static bool is_new_key_lost(const struct rekey_env *env, const struct rekey_change *change)
{
	const struct roster *roster = member_roster(env->member);
	const struct keyring_member *m;

	if (change->stage != REKEY_DISTRIBUTE || keyring_has(env->keyring, change->key))
		return false;
	list_foreach (m, keyring_members(env->keyring), link) {
		const struct roster_member *there = roster_find(roster, m->record.name);

		if (keyring_is_wrapped(env->keyring, m, change->key) && there && there->is_active)
			return false;
	}
	return true;
}

static int check_begin(const struct rekey_env *env, struct err *err)
{
	const struct rekey_change *change = keyring_change(env->keyring, NULL);
	const struct keyring_member *m;

	if (keyring_behind(env->keyring))
		return err_set(err, -EBUSY,
			"this member has not received the newest collective key: see collective "
			"rekey --status");
	if (change && change->stage != REKEY_DONE && !is_new_key_lost(env, change))
		return err_set(err, -EBUSY,
			"a change of the collective key is in progress, started by %s: see "
			"collective rekey --status",
			change->by);
	list_foreach (m, keyring_members(env->keyring), link) {
		if (!keyring_public(m))
			return err_set(err, -ENOKEY,
				"the public key of %s is not known: its agent has not run since it "
				"was upgraded; start the agent or, if the server is gone for good, "
				"run: collective delete %s",
				m->record.name, m->record.name);
	}
	return 0;
}

int rekey_begin_txn(const struct rekey_env *env, const unsigned char key[KDF_KEY_LEN],
	struct etcd_txn **ret, struct err *err)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	struct rekey_change change = {
		.stage = REKEY_DISTRIBUTE, .at = clock_wall() / USEC_PER_SEC * USEC_PER_SEC};
	int rc = check_begin(env, err);

	if (rc == 0 && !rekey_member_fence(env, txn))
		rc = err_set(err, -EACCES, "this member is not currently allowed to write");
	if (rc == 0)
		rc = seal_key_id(key, change.key, err);
	if (rc == 0)
		rc = seal_key_id(env->rt->identity->bundle->key, change.from, err);
	if (rc < 0)
		return rc;
	snprintf(change.by, sizeof(change.by), "%s", env->rt->identity->name);
	if_no_newer_member(env, txn);
	rc = wrap_first(env, &change, key, txn, err);
	if (rc == 0)
		rc = rekey_put_change(env, &change, txn, err);
	if (rc == 0)
		*ret = TAKE(txn);
	return rc;
}
