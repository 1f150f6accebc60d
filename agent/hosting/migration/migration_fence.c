#include "config.h"
#include "migration/migration_fence.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/migration_record.h"
#include "write/change.h"

#define CHANGE_TIMEOUT	(8 * USEC_PER_SEC)
#define COUNT_TIMEOUT	(10 * USEC_PER_SEC)
#define RELEASE_TIMEOUT (3 * USEC_PER_SEC)
#define LEAVE_TIMEOUT	(30 * USEC_PER_SEC) /* nobody knows how it stands until it has ended */
#define ROUNDS_MAX	100		    /* of writing the records again */

struct migration_fence {
	struct migration_fence_config config;
	struct migration_record record;
	char *key, *moved, *active, *members;
	char *value;	  /* of record */
	int64_t create;	  /* create_revision of the key; 0: not taken */
	int64_t revision; /* close: of the key; leave: of the copy */
	const char *bundle;
	usec_t allowance;
	bool asked;	/* a transaction that takes the key may have been applied */
	bool repeated;	/* the present one is not the first */
	bool undecided; /* see migration_fence_undecided() */
	unsigned rounds;
	struct change *change;
	struct etcd_call *call;
};

static void fence_end(struct migration_fence *f, int rc, const char *why)
{
	f->config.done(rc, why, f->config.arg);
}

static void fence_encode(struct migration_fence *f)
{
	free(f->value);
	f->value = migration_record_encode(&f->record);
}

static int64_t fence_lease(const struct migration_fence *f)
{
	const struct member *member = f->config.member;
	const struct roster_member *self = roster_find(member_roster(member), member_name(member));

	return self && self->is_active ? self->active.lease : 0;
}

/* The key has to end with this server: without a lease the transaction is never applied. */
static void fence_put(const struct migration_fence *f, struct etcd_txn *txn)
{
	int64_t lease = fence_lease(f);

	etcd_txn_if_lease(txn, f->active, ETCD_EQUAL, lease ? lease : -1);
	etcd_txn_put(txn, ETCD_THEN, f->key, f->value, strlen(f->value), lease);
}

static const struct etcd_kv *fence_read(const struct etcd_reply *reply, size_t i)
{
	return i < reply->n_ops && reply->ops[i].n_kvs ? reply->ops[i].kvs : NULL;
}

/* True: the key has the id of this migration. */
static bool fence_has(const struct migration_fence *f, const struct etcd_kv *kv)
{
	struct migration_record there;

	return kv && migration_record_decode(&there, kv->value, kv->value_len, NULL) == 0 &&
	       text_eq(there.id, f->record.id);
}

/* True: etcd/moved was written by this migration. */
static bool fence_has_moved(const struct migration_fence *f, const struct etcd_kv *moved)
{
	return moved && f->bundle && moved->value_len == strlen(f->bundle) &&
	       memcmp(moved->value, f->bundle, moved->value_len) == 0;
}

static int fence_lost(struct err *err)
{
	return err_set(err, -ECANCELED,
		"the migration was stopped by an administrator, or this member lost its lease");
}

static void fence_on_changed(int rc, const char *why, int64_t revision, void *arg)
{
	struct migration_fence *f = arg;

	f->change = NULL;
	if (rc == 0 && !f->create)
		f->create = revision;
	fence_end(f, rc, why);
}

/* ---- taking ---- */

static struct etcd_txn *fence_build_take(void *arg)
{
	struct migration_fence *f = arg;
	struct etcd_txn *txn = etcd_txn_new();

	/* After an attempt without an answer this only reads: `migrate stop` may have deleted the key since. */
	etcd_txn_if_create(txn, f->key, ETCD_EQUAL, f->asked ? -1 : 0);
	f->repeated = f->asked;
	f->asked = true;
	etcd_txn_if_create(txn, f->moved, ETCD_EQUAL, 0);
	txn_fence(txn, f->config.member, FENCE_MEMBER);
	fence_put(f, txn);
	etcd_txn_get(txn, ETCD_ELSE, f->key);
	etcd_txn_get(txn, ETCD_ELSE, f->moved);
	return txn;
}

static int fence_judge_take(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct migration_fence *f = arg;
	const struct etcd_kv *kv = fence_read(reply, 0);
	struct migration_record there = {.id = ""};

	if (fence_read(reply, 1))
		return err_set(err, -EALREADY, "the collective has already moved to another etcd");
	if (!kv && f->repeated)
		return err_set(err, -EIO,
			"etcd did not confirm the start of the migration, or an administrator "
			"stopped it");
	f->asked = false;
	if (!kv)
		return 1;
	if (fence_has(f, kv)) {
		f->create = kv->create_revision;
		return 0;
	}
	if (migration_record_decode(&there, kv->value, kv->value_len, NULL) < 0)
		there.by[0] = '\0';
	return err_set(err, -EBUSY,
		"%s is already moving the collective to another etcd; to cancel, run: collective "
		"migrate stop",
		*there.by ? there.by : "another member");
}

void migration_fence_take(struct migration_fence *f)
{
	static const struct change_ops ops = {
		.build = fence_build_take, .verdict = fence_judge_take, .done = fence_on_changed};

	f->change =
		change_new(f->config.loop, member_etcd(f->config.member), CHANGE_TIMEOUT, &ops, f);
}

/* ---- closing ---- */

static void fence_read_records(struct migration_fence *f);

static void fence_on_written(const struct etcd_result *result, void *arg)
{
	struct migration_fence *f = arg;

	f->call = NULL;
	if (result->outcome == ETCD_REFUSED && !result->rebuild &&
		!etcd_error_passing(result->error))
		fence_end(f, -EIO, result->text);
	else
		fence_read_records(f);
}

/* Writes those again that are older than the fence, unchanged, and as many as fit. */
static void fence_on_records(const struct etcd_result *result, void *arg)
{
	struct migration_fence *f = arg;
	CLEANUP(etcd_txn_freep)
	struct etcd_txn *txn = etcd_new_batch(member_etcd(f->config.member));

	f->call = NULL;
	if (result->outcome != ETCD_OK) {
		fence_end(f, -EIO, result->text);
		return;
	}
	for (size_t i = 0; i < result->reply->n_kvs; i++) {
		const struct etcd_kv *kv = &result->reply->kvs[i];

		if (kv->mod_revision > f->revision)
			continue;
		if (!etcd_txn_fits(txn, 1, 1, 2 * kv->key_len + kv->value_len))
			break;
		etcd_txn_if_mod(txn, kv->key, ETCD_EQUAL, kv->mod_revision);
		etcd_txn_put(txn, ETCD_THEN, kv->key, kv->value, kv->value_len, kv->lease);
	}
	if (!etcd_txn_writes(txn))
		fence_end(f, 0, "");
	else if (f->rounds++ == ROUNDS_MAX)
		fence_end(f, -ETIMEDOUT, "the member registry keeps changing");
	else
		f->call =
			etcd_commit(member_etcd(f->config.member), txn, NULL, fence_on_written, f);
}

static void fence_read_records(struct migration_fence *f)
{
	size_t len = strlen(f->members), end_len;
	CLEANUP(freep) char *end = etcd_prefix_end(f->members, len, &end_len);
	const struct etcd_range_request range = {
		.key = f->members, .key_len = len, .end = end, .end_len = end_len};

	f->call = etcd_range(member_etcd(f->config.member), &range, NULL, fence_on_records, f);
}

static struct etcd_txn *fence_build_close(void *arg)
{
	const struct migration_fence *f = arg;
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_create(txn, f->key, ETCD_EQUAL, f->create);
	fence_put(f, txn);
	etcd_txn_get(txn, ETCD_ELSE, f->key);
	return txn;
}

static int fence_judge_lost(
	const struct etcd_reply *reply UNUSED, struct err *err, void *arg UNUSED)
{
	return fence_lost(err);
}

static void fence_on_closed(int rc, const char *why, int64_t revision, void *arg)
{
	struct migration_fence *f = arg;

	f->change = NULL;
	f->revision = revision;
	if (rc < 0)
		fence_end(f, rc, why);
	else
		fence_read_records(f);
}

void migration_fence_close(struct migration_fence *f)
{
	static const struct change_ops ops = {
		.build = fence_build_close, .verdict = fence_judge_lost, .done = fence_on_closed};

	f->record.fence = true;
	f->rounds = 0;
	fence_encode(f);
	f->change =
		change_new(f->config.loop, member_etcd(f->config.member), CHANGE_TIMEOUT, &ops, f);
}

/* ---- leaving ---- */

static bool row_is_copied(const struct keys_row *row)
{
	return !(row->flags & (KEYS_LEASED | KEYS_PER_ETCD));
}

static size_t count_copied_rows(void)
{
	size_t n = 0;

	for (const struct keys_row *row = keys_rows; row->name; row++)
		n += row_is_copied(row);
	return n;
}

static struct etcd_txn *fence_build_leave(void *arg)
{
	struct migration_fence *f = arg;
	const char *prefix = member_prefix(f->config.member), *name = member_name(f->config.member);
	CLEANUP(freep) char *pulse = xasprintf("%s" KEY_PULSE, prefix);
	struct etcd_txn *txn = etcd_txn_new();

	f->undecided = true;
	etcd_txn_if_create(txn, f->key, ETCD_EQUAL, f->create);
	etcd_txn_if_create(txn, f->moved, ETCD_EQUAL, 0);
	for (const struct keys_row *row = keys_rows; row->name; row++) {
		CLEANUP(freep) char *folder = xasprintf("%s%s", prefix, row->name);

		if (!row_is_copied(row))
			continue;
		etcd_txn_if_unchanged(txn, folder, f->revision);
	}
	etcd_txn_put(txn, ETCD_THEN, f->moved, f->bundle, strlen(f->bundle), 0);
	/* nobody will write it any more: so a member whose watch is dead notices that (etcd/sync.h) */
	etcd_txn_put(txn, ETCD_THEN, pulse, name, strlen(name), 0);
	etcd_txn_get(txn, ETCD_ELSE, f->key);
	etcd_txn_get(txn, ETCD_ELSE, f->moved);
	return txn;
}

static int fence_judge_leave(const struct etcd_reply *reply, struct err *err, void *arg)
{
	const struct migration_fence *f = arg;
	const struct etcd_kv *key = fence_read(reply, 0), *moved = fence_read(reply, 1);

	if (fence_has_moved(f, moved))
		return 0;
	if (moved || !key || key->create_revision != f->create)
		return fence_lost(err);
	return err_set(err, -EAGAIN, "a key was written during the migration");
}

/* A key that was deleted since has no revision to compare. The answer has two numbers for each folder: then, and now. */
static void fence_on_counted(const struct etcd_result *result, void *arg)
{
	static const struct change_ops ops = {
		.build = fence_build_leave, .verdict = fence_judge_leave, .done = fence_on_changed};
	struct migration_fence *f = arg;
	const struct etcd_reply *reply = result->reply;
	bool same = reply->n_ops == 2 * count_copied_rows();

	f->call = NULL;
	for (size_t i = 0; same && i < reply->n_ops; i += 2)
		same = reply->ops[i].count == reply->ops[i + 1].count;
	if (result->outcome != ETCD_OK)
		fence_end(f, -EIO, result->text);
	else if (!same)
		fence_end(f, -EAGAIN, "a key was deleted during the migration");
	else
		f->change = change_new(f->config.loop, member_etcd(f->config.member),
			LEAVE_TIMEOUT + f->allowance, &ops, f);
}

void migration_fence_leave(
	struct migration_fence *f, int64_t revision, const char *bundle, usec_t allowance)
{
	const struct etcd_call_options options = {
		.timeout = COUNT_TIMEOUT + allowance, .attempt = COUNT_TIMEOUT + allowance};
	const char *prefix = member_prefix(f->config.member);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	f->revision = revision;
	f->bundle = bundle;
	f->allowance = allowance;
	for (const struct keys_row *row = keys_rows; row->name; row++) {
		CLEANUP(freep) char *folder = xasprintf("%s%s", prefix, row->name);

		if (!row_is_copied(row))
			continue;
		etcd_txn_count(txn, ETCD_THEN, folder, revision);
		etcd_txn_count(txn, ETCD_THEN, folder, 0);
	}
	f->call = etcd_commit(member_etcd(f->config.member), txn, &options, fence_on_counted, f);
}

/* ---- releasing ---- */

static struct etcd_txn *fence_build_release(void *arg)
{
	const struct migration_fence *f = arg;
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_create(txn, f->key, ETCD_EQUAL, f->create);
	etcd_txn_if_create(txn, f->moved, ETCD_EQUAL, 0);
	etcd_txn_delete(txn, ETCD_THEN, f->key);
	etcd_txn_get(txn, ETCD_ELSE, f->key);
	etcd_txn_get(txn, ETCD_ELSE, f->moved);
	return txn;
}

static int fence_judge_release(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct migration_fence *f = arg;
	const struct etcd_kv *key = fence_read(reply, 0), *moved = fence_read(reply, 1);

	if (fence_has_moved(f, moved))
		return err_set(
			err, -EALREADY, "the collective has already moved to the other etcd");
	if (moved || !fence_has(f, key))
		return 0;
	/* the key was taken, and the answer did not arrive */
	f->create = key->create_revision;
	return 1;
}

static void fence_on_released(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct migration_fence *f = arg;

	f->change = NULL;
	f->undecided &= rc < 0;
	fence_end(f, rc, why);
}

void migration_fence_release(struct migration_fence *f, usec_t allowance)
{
	static const struct change_ops ops = {.build = fence_build_release,
		.verdict = fence_judge_release,
		.done = fence_on_released};
	/* etcd answers only when it has evaluated the transaction of leave */
	usec_t timeout = RELEASE_TIMEOUT + (f->undecided ? allowance : 0);

	etcd_cancel(TAKE(f->call));
	change_free(TAKE(f->change));
	f->change = change_new(f->config.loop, member_etcd(f->config.member), timeout, &ops, f);
}

bool migration_fence_undecided(const struct migration_fence *f)
{
	return f->undecided;
}

/* ---- life ---- */

struct migration_fence *migration_fence_new(const struct migration_fence_config *config)
{
	struct migration_fence *f = xcalloc(1, sizeof(*f));
	const char *prefix = member_prefix(config->member), *name = member_name(config->member);

	f->config = *config;
	f->key = xasprintf("%s" KEY_ETCD_MIGRATION, prefix);
	f->moved = xasprintf("%s" KEY_ETCD_MOVED, prefix);
	f->members = xasprintf("%s" KEY_MEMBERS, prefix);
	f->active = xasprintf("%s" KEY_ACTIVE "%s", prefix, name);
	f->record.own = config->own;
	snprintf(f->record.by, sizeof(f->record.by), "%s", name);
	snprintf(f->record.id, sizeof(f->record.id), "%s", config->id);
	fence_encode(f);
	return f;
}

void migration_fence_free(struct migration_fence *f)
{
	if (!f)
		return;
	etcd_cancel(f->call);
	change_free(f->change);
	free(f->key);
	free(f->moved);
	free(f->active);
	free(f->members);
	free(f->value);
	free(f);
}
