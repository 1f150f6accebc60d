#include "config.h"
#include "member/registry.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/history.h"
#include "record/view.h"
#include "trust/bundle.h"
#include "trust/seal.h"
#include "write/change.h"

#define REGISTRY_TIMEOUT (8 * USEC_PER_SEC)

/* What a transaction reads if a compare fails. */
enum { READ_OWN, READ_RECORD, READ_ACTIVE, READ_REVOKED, READ_RECORDS, READS };

struct registry_job {
	struct loop *loop;
	struct member *member;
	const struct identity *identity;
	struct change *change;
	struct loop_defer *early; /* calls done with early_rc when no call to etcd is made */
	registry_done_fn *done;
	void *arg;
	struct member_record record; /* to be written; for a deletion only the name is set */
	char *value;		     /* JSON of record; NULL: delete the record */
	unsigned flags;		     /* enum registry_flags */
	/* The key that the present record has and the new one hasn't, in a collective with its own etcd; "": none. */
	char revoked[PRIVKEY_HASH_LEN + 1];
	bool sent;	    /* an earlier attempt may have been applied */
	int64_t record_rev; /* of the other member's keys, as the last attempt found them */
	int64_t active_rev;
	int64_t read_rev; /* at which the last attempt read all records */
	char *own_key, *record_key, *active_key, *records, *revoked_key;
	char *keeper_key; /* a record that must still exist; NULL: none */
	char actor[HISTORY_WHO_MAX];
	int early_rc;
	struct err early_why;
};

/* Upstream's message, with this service's name. */
static int registry_still_active(struct err *err, const char *name)
{
	return err_set(
		err, -EBUSY, "%s is still active, stop the collectived service to remove it", name);
}

int registry_unknown(struct err *err, const char *name)
{
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(err, -ENOENT, "%s is not a recognized collective member",
		text_printable(name, strlen(name), shown));
}

int registry_no_quorum(struct err *err)
{
	return err_set(err, -EHOSTDOWN, "Collective does not have quorum");
}

int registry_may_write(const struct member *member, struct err *err)
{
	struct coord_fence fence;

	if (!member_quorum(member))
		return registry_no_quorum(err);
	member_fence(member, &fence);
	if (!fence.may_write)
		return err_set(err, -EACCES, "%s",
			fence.why_not ? fence.why_not : "this member is not allowed to write");
	return 0;
}

int registry_room(const struct roster *roster, const char *name, struct err *err)
{
	if (!roster_full(roster, name))
		return 0;
	return err_set(err, -ENOSPC,
		"the collective has reached the limit of %d members: delete unused members "
		"(collective delete)",
		ROSTER_MEMBERS_MAX);
}

void registry_cancel(struct registry_job *job)
{
	if (!job)
		return;
	change_free(job->change);
	loop_defer_free(job->early);
	free(job->value);
	free(job->own_key);
	free(job->record_key);
	free(job->active_key);
	free(job->records);
	free(job->revoked_key);
	free(job->keeper_key);
	free(job);
}

static void registry_finish(int rc, const char *why, int64_t revision, void *arg)
{
	struct registry_job *job = arg;
	registry_done_fn *done = job->done;
	void *done_arg = job->arg;
	struct err text = {""};

	job->change = NULL;
	if (rc < 0)
		err_set(&text, rc, "%s", why);
	registry_cancel(job);
	done(rc, text.text, revision, done_arg);
}

static void registry_on_early(void *arg)
{
	struct registry_job *job = arg;

	registry_finish(job->early_rc, job->early_why.text, 0, job);
}

/* The collective key may have been changed since the last attempt. */
static void registry_encode_again(struct registry_job *job)
{
	char *value;

	if (member_record_encode(&job->record, job->identity->bundle, &value, NULL) < 0)
		return;
	free(job->value);
	job->value = value;
}

/* etcd refuses the certificates of a key that is listed (record/etcd_records.h). What the server has said about its etcd
 * is not true of another one with its name. */
static void registry_revoke(const struct registry_job *job, struct etcd_txn *txn)
{
	const struct bundle *bundle = job->identity->bundle;
	const char *prefix = member_prefix(job->member), *name = job->record.name;
	CLEANUP(freep) char *path = xasprintf("%s" KEY_ETCD_REVOKED "%s", prefix, job->revoked);
	CLEANUP(freep) char *host = xasprintf("%s" KEY_ETCD_HOSTS "%s", prefix, name);
	CLEANUP(freep) char *value = NULL;
	struct etcd_revoked_record record = {.name = ""};

	if (!*job->revoked)
		return;
	memcpy(record.name, name, strlen(name) + 1);
	for (size_t i = 0; i < bundle_key_count(bundle); i++) {
		/* with an incomplete list the entry would be deleted too early, without one never */
		if (seal_key_id(bundle_key_at(bundle, i), record.keys[i], NULL) < 0) {
			record.keys[0][0] = '\0';
			break;
		}
	}
	value = etcd_revoked_encode(&record);
	etcd_txn_put(txn, ETCD_THEN, path, value, strlen(value), 0);
	etcd_txn_delete(txn, ETCD_THEN, host);
}

/* A drain ends with the membership. A new member also ends one that an earlier release has left at a deletion. */
static void registry_end_drain(const struct registry_job *job, struct etcd_txn *txn)
{
	CLEANUP(freep)
	char *key = xasprintf("%s" KEY_DRAINS "%s", member_prefix(job->member), job->record.name);

	if (!job->value || job->record_rev == 0)
		etcd_txn_delete(txn, ETCD_THEN, key);
}

/* The attributes that only a deleted member's confluent lists are not accepted any more. */
static void registry_drop_table(const struct registry_job *job, struct etcd_txn *txn)
{
	CLEANUP(freep)
	char *key =
		xasprintf("%s" KEY_ATTRIBUTES "%s", member_prefix(job->member), job->record.name);

	etcd_txn_delete(txn, ETCD_THEN, key);
}

static void registry_add_history(const struct registry_job *job, struct etcd_txn *txn)
{
	CLEANUP(freep)
	char *reason = xasprintf("its address is %s%s", job->record.address,
		job->record_rev > 0 ? ", and it replaces the former member of this name" : "");
	const struct history_spec spec = {.kind = job->value ? HISTORY_JOINED : HISTORY_DELETED,
		.by = job->identity->name,
		.actor = job->actor,
		.member = job->record.name,
		.reason = job->value ? reason : NULL};

	history_add(txn, member_prefix(job->member), &spec);
}

static struct etcd_txn *registry_build(void *arg)
{
	struct registry_job *job = arg;
	struct etcd_txn *txn = etcd_txn_new();

	txn_fence(txn, job->member, FENCE_MEMBER);
	if (!text_eq(job->own_key, job->record_key))
		etcd_txn_if_mod(txn, job->record_key, ETCD_EQUAL, job->record_rev);
	etcd_txn_if_mod(txn, job->active_key, ETCD_EQUAL, job->active_rev);
	/* another member may admit a server with the same key at this moment */
	etcd_txn_if_unchanged(txn, job->records, job->read_rev);
	if (job->keeper_key)
		etcd_txn_if_create(txn, job->keeper_key, ETCD_GREATER, 0);
	if (job->value) {
		etcd_txn_if_mod(txn, job->revoked_key, ETCD_LESS, job->read_rev + 1);
		keyring_guard(job->identity, member_prefix(job->member), txn);
		registry_encode_again(job);
		etcd_txn_put(txn, ETCD_THEN, job->record_key, job->value, strlen(job->value), 0);
	} else {
		etcd_txn_delete(txn, ETCD_THEN, job->record_key);
		registry_drop_table(job, txn);
	}
	registry_revoke(job, txn);
	registry_end_drain(job, txn);
	registry_add_history(job, txn);
	if (job->value && job->identity->bundle->own_etcd)
		etcd_txn_delete(txn, ETCD_THEN, job->revoked_key);
	etcd_txn_get(txn, ETCD_ELSE, job->own_key);
	etcd_txn_get(txn, ETCD_ELSE, job->record_key);
	etcd_txn_get(txn, ETCD_ELSE, job->active_key);
	etcd_txn_get(txn, ETCD_ELSE, job->revoked_key);
	etcd_txn_get_prefix(txn, ETCD_ELSE, job->records);
	return txn;
}

/* True when a server is active under the name, and either the record is to be deleted or the
 * server's key is not that of the record to be written. */
static bool registry_taken(const struct registry_job *job, const struct view_member *there,
	const struct view_active *active)
{
	if (!active->info.present || !active->info.lease)
		return false;
	return !job->value || !there->info.valid || !text_eq(there->record.key, job->record.key);
}

static bool same_record(const struct member_record *a, const struct member_record *b)
{
	return text_eq(a->key, b->key) && a->nonvoting == b->nonvoting &&
	       text_eq(a->address, b->address) && a->port == b->port;
}

/* Finds a member with this key and another name than the job's. */
static bool registry_find_twin(const struct registry_job *job, const struct etcd_reply *reply,
	const char *key, struct member_record *ret)
{
	const struct etcd_op_reply *records = &reply->ops[READ_RECORDS];

	for (size_t i = 0; i < records->n_kvs; i++) {
		const struct etcd_kv *kv = &records->kvs[i];
		const char *name = text_after(kv->key, job->records);

		if (name && !text_eq(name, job->record.name) && strstr(kv->value, key) &&
			member_record_decode(ret, name, kv->value, kv->value_len,
				job->identity->bundle, NULL) == 0 &&
			text_eq(ret->key, key))
			return true;
	}
	return false;
}

/* etcd and the channel identify a member by its key, so no two servers may have the same one. */
static int registry_check_key(
	const struct registry_job *job, const struct etcd_reply *reply, struct err *err)
{
	const struct etcd_op_reply *entry = &reply->ops[READ_REVOKED];
	struct etcd_revoked_record revoked = {.name = ""};
	struct member_record twin;

	if (!(job->flags & REGISTRY_RENAMED) &&
		registry_find_twin(job, reply, job->record.key, &twin))
		return err_set(err, -ENOTUNIQ, "%s has the same privkey.pem as the member %s",
			job->record.name, twin.name);
	if (!entry->n_kvs)
		return 0;
	(void)etcd_revoked_decode(&revoked, entry->kvs->value, entry->kvs->value_len, NULL);
	return err_set(err, -ENOTUNIQ, "%s has the privkey.pem of the deleted member %s",
		job->record.name, revoked.name);
}

static int registry_check_keeper(
	const struct registry_job *job, const struct etcd_reply *reply, struct err *err)
{
	const struct etcd_op_reply *records = &reply->ops[READ_RECORDS];

	for (size_t i = 0; i < records->n_kvs; i++) {
		if (text_eq(records->kvs[i].key, job->keeper_key))
			return 0;
	}
	return err_set(err, -EBUSY,
		"%s was due to host the database without %s, but has just been deleted: run the "
		"same command again",
		text_after(job->keeper_key, job->records), job->record.name);
}

/* Decides by the current keys of the other member. Positive: write with these revisions as conditions; 0:
 * nothing is left to do; negative errno: refused. */
static int registry_judge(struct registry_job *job, const struct etcd_reply *reply,
	const struct view_member *there, const struct view_active *active, struct err *err)
{
	bool only_if_there = job->flags & REGISTRY_ONLY_IF_THERE;
	struct member_record twin;

	if (job->value && !only_if_there && registry_check_key(job, reply, err) < 0)
		return -ENOTUNIQ;
	if (registry_taken(job, there, active))
		return registry_still_active(err, job->record.name);
	if (!job->value && !there->info.present)
		return job->sent ? 0 : registry_unknown(err, job->record.name);
	if (job->keeper_key && registry_check_keeper(job, reply, err) < 0)
		return -EBUSY;
	if (job->value && there->info.valid && same_record(&there->record, &job->record))
		return 0;
	if (only_if_there && (!there->info.valid || !text_eq(there->record.key, job->record.key)))
		return err_set(err, -ENOENT,
			"%s was deleted from the collective after this invitation was used: create "
			"a new one with: collective invite %s",
			job->record.name, job->record.name);
	/* the record may differ in its role, which a later invitation may have changed */
	if (only_if_there)
		return 0;
	job->revoked[0] = '\0';
	/* a key that several members have is revoked with the last of them */
	if (job->identity->bundle->own_etcd && there->info.valid &&
		!text_eq(there->record.key, job->record.key) &&
		!registry_find_twin(job, reply, there->record.key, &twin))
		memcpy(job->revoked, there->record.key, sizeof(job->revoked));
	job->record_rev = there->info.mod_rev;
	job->active_rev = active->info.mod_rev;
	job->read_rev = reply->header.revision;
	job->sent = true;
	return CHANGE_AT_ONCE;
}

static int registry_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct registry_job *job = arg;
	const struct identity *id = job->identity;
	const struct etcd_kv *kv[READS];
	struct view_member own, there;
	struct view_active active;

	if (reply->n_ops != READS)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	for (size_t i = 0; i < READS; i++)
		kv[i] = reply->ops[i].n_kvs ? reply->ops[i].kvs : NULL;
	view_member(&own, id->name, kv[READ_OWN], id->bundle, id->key_hash);
	view_member(&there, job->record.name, kv[READ_RECORD], id->bundle, id->key_hash);
	view_active(&active, kv[READ_ACTIVE]);
	if (!own.info.valid || !own.info.mine)
		return err_set(err, -EKEYREVOKED,
			"%s is no longer a member of the collective, redo invitation process",
			id->name);
	return registry_judge(job, reply, &there, &active, err);
}

static const struct change_ops ops = {
	.build = registry_build, .verdict = registry_verdict, .done = registry_finish};

static struct registry_job *registry_job_new(struct loop *loop, struct member *member,
	const struct identity *identity, const struct member_record *record, registry_done_fn *done,
	void *arg)
{
	const char *name = record->name;
	struct registry_job *job = xcalloc(1, sizeof(*job));
	const char *prefix = member_prefix(member);

	job->loop = loop;
	job->member = member;
	job->identity = identity;
	job->done = done;
	job->arg = arg;
	job->own_key = xasprintf("%s" KEY_MEMBERS "%s", prefix, identity->name);
	job->record_key = xasprintf("%s" KEY_MEMBERS "%s", prefix, name);
	job->active_key = xasprintf("%s" KEY_ACTIVE "%s", prefix, name);
	job->records = xasprintf("%s" KEY_MEMBERS, prefix);
	job->revoked_key = xasprintf("%s" KEY_ETCD_REVOKED "%s", prefix, record->key);
	job->record = *record;
	/* No key has revision -1, so the first attempt writes nothing and only reads the keys. The
	 * write is thus based on etcd's data, not on the local snapshot. */
	job->record_rev = -1;
	return job;
}

static struct registry_job *registry_start(struct registry_job *job)
{
	if (job->early_rc == 0)
		job->early_rc = registry_may_write(job->member, &job->early_why);
	if (job->early_rc == 0 && job->value)
		job->early_rc = registry_room(
			member_roster(job->member), job->record.name, &job->early_why);
	if (job->early_rc < 0) {
		job->early = loop_defer_new(job->loop, registry_on_early, job);
		loop_defer_schedule(job->early);
	} else {
		job->change = change_new(
			job->loop, member_etcd(job->member), REGISTRY_TIMEOUT, &ops, job);
	}
	return job;
}

struct registry_job *registry_admit(struct loop *loop, struct member *member,
	const struct identity *identity, const struct member_record *record, unsigned flags,
	const char *actor, registry_done_fn *done, void *arg)
{
	struct registry_job *job = registry_job_new(loop, member, identity, record, done, arg);

	job->flags = flags;
	snprintf(job->actor, sizeof(job->actor), "%s", actor);
	memcpy(job->record.invited_by, identity->name, strlen(identity->name) + 1);
	job->early_rc =
		member_record_encode(&job->record, identity->bundle, &job->value, &job->early_why);
	return registry_start(job);
}

struct registry_job *registry_delete(struct loop *loop, struct member *member,
	const struct identity *identity, const char *name, const char *keeper, const char *actor,
	registry_done_fn *done, void *arg)
{
	struct member_record record = {.name = ""};
	struct registry_job *job;

	memcpy(record.name, name, strlen(name) + 1);
	job = registry_job_new(loop, member, identity, &record, done, arg);
	snprintf(job->actor, sizeof(job->actor), "%s", actor);
	if (*keeper)
		job->keeper_key = xasprintf("%s%s", job->records, keeper);
	return registry_start(job);
}
