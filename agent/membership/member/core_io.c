#include "config.h"
#include "member/core_io.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "etcd/hedge.h"
#include "etcd/sync.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/state.h"
#include "member/txn_fence.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/records.h"
#include "record/view.h"

/* A read may be repeated at another endpoint, so its timeout covers several attempts. */
#define CONFIRM_ATTEMPTS 3

struct core_io {
	struct core_io_config config;
	char *leader_key, *active_key, *member_key, *pulse_key;
	core_io_reply_fn *fn;
	void *arg;
	struct list requests;
	char *nospace; /* see core_io_nospace() */
};

struct request {
	struct list link;
	struct core_io *core_io;
	struct action action;
	struct etcd_call *call;
	struct etcd_hedge *hedge; /* of a keepalive, instead of call */
	struct loop_defer *local; /* answers a request that needs no call to etcd */
	struct reply reply;
	bool takes_space; /* its outcome tells whether etcd has space */
};

struct core_io *core_io_new(const struct core_io_config *config, core_io_reply_fn *fn, void *arg)
{
	struct core_io *c = xcalloc(1, sizeof(*c));
	const char *prefix = member_prefix(config->member);

	c->config = *config;
	c->leader_key = xasprintf("%s" KEY_LEADER, prefix);
	c->active_key = xasprintf("%s" KEY_ACTIVE "%s", prefix, config->rt->identity->name);
	c->member_key = xasprintf("%s" KEY_MEMBERS "%s", prefix, config->rt->identity->name);
	c->pulse_key = xasprintf("%s" KEY_PULSE, prefix);
	c->fn = fn;
	c->arg = arg;
	list_init(&c->requests);
	return c;
}

static void request_free(struct request *r)
{
	list_del(&r->link);
	loop_urgent_end(r->core_io->config.rt->loop);
	etcd_cancel(r->call);
	etcd_hedge_cancel(r->hedge);
	loop_defer_free(r->local);
	free(r);
}

void core_io_free(struct core_io *c)
{
	struct request *r, *tmp;

	if (!c)
		return;
	list_foreach_safe (r, tmp, &c->requests, link)
		request_free(r);
	free(c->leader_key);
	free(c->active_key);
	free(c->member_key);
	free(c->pulse_key);
	free(c->nospace);
	free(c);
}

/* Every request ends here. It is freed before the core gets the reply, because the core may at once
 * make new requests or free the core_io. */
static void request_answer(struct request *r, const struct reply *reply)
{
	struct core_io *c = r->core_io;

	r->call = NULL;
	r->hedge = NULL;
	request_free(r);
	c->fn(reply, c->arg);
}

const char *core_io_nospace(const struct core_io *c)
{
	return c->nospace;
}

/* A leader must be able to resign when etcd is out of space, so the resignation then has no history
 * entry. */
static bool takes_space(const struct core_io *c, enum action_kind kind)
{
	return kind == ACTION_GRANT || kind == ACTION_REGISTER || kind == ACTION_CAMPAIGN ||
	       kind == ACTION_REPAIR || kind == ACTION_PULSE ||
	       (kind == ACTION_RESIGN && !c->nospace);
}

static void core_io_note_space(struct request *r, const struct etcd_result *result)
{
	struct core_io *c = r->core_io;

	if (!r->takes_space)
		return;
	if (result->error == ETCD_ERROR_NOSPACE) {
		if (!c->nospace)
			log_error("etcd", "%s", result->text);
		free(c->nospace);
		c->nospace = xstrdup(result->text);
	} else if (result->outcome == ETCD_OK && c->nospace) {
		log_info("etcd", "the database has free space again");
		free(TAKE(c->nospace));
	}
}

/* The outcome of a request that etcd neither confirmed nor refused. Out of space counts as an
 * error: a read would not settle it, and the core repeats the request after an error. */
static enum outcome core_io_unknown(const struct etcd_result *result)
{
	return result->error == ETCD_ERROR_NOSPACE ? OUTCOME_ERROR : OUTCOME_UNKNOWN;
}

static enum outcome lease_outcome(const struct etcd_result *result, enum action_kind kind)
{
	switch (result->outcome) {
	case ETCD_OK:
	case ETCD_COMPARE_FAILED:
		return OUTCOME_OK;
	case ETCD_NOT_FOUND:
		/* etcd's answer is certain: the lease has ended; on_lease() sets ttl to 0 */
		return kind == ACTION_KEEPALIVE ? OUTCOME_OK : OUTCOME_NOT_FOUND;
	case ETCD_REFUSED:
		return result->error == ETCD_ERROR_LEASE_EXISTS ? OUTCOME_EXISTS : OUTCOME_ERROR;
	case ETCD_UNKNOWN:
		break;
	}
	return core_io_unknown(result);
}

static void core_io_on_lease(const struct etcd_result *result, void *arg)
{
	struct request *r = arg;
	const struct etcd_reply *answer = result->reply;
	struct reply reply = {
		.id = r->action.id,
		.outcome = lease_outcome(result, r->action.kind),
		.revision = answer->header.revision,
		.raft_term = answer->header.raft_term,
		.lease = answer->lease,
		.ttl = answer->ttl,
		.sent_at = result->sent_at,
		.text = result->text,
	};

	core_io_note_space(r, result);
	if (result->outcome == ETCD_NOT_FOUND) {
		reply.lease = r->action.lease;
		reply.ttl = 0;
	}
	request_answer(r, &reply);
}

/* True when the record can't be read because it is signed with a collective key that this member
 * has not received yet: the record is newer than the newest change that the keyring has seen. */
static bool awaits_new_key(const struct core_io *c, const struct view_member *member)
{
	return member->unreadable && member->info.mod_rev > keyring_revision(c->config.keyring);
}

/* Takes the reads of leader, active/<name> and members/<name>, which are the last three operations
 * of the branch. False: they can't be used. */
static bool core_io_parse_own(const struct core_io *c, const struct etcd_reply *answer,
	struct view_leader *leader, struct view_active *active, struct view_member *member)
{
	const struct identity *id = c->config.rt->identity;
	const struct etcd_op_reply *ops;

	if (answer->n_ops < 3)
		return false;
	ops = answer->ops + answer->n_ops - 3;
	for (size_t i = 0; i < 3; i++) {
		if (ops[i].kind != ETCD_OP_GET)
			return false;
	}
	view_leader(leader, ops[0].n_kvs ? ops[0].kvs : NULL);
	view_active(active, ops[1].n_kvs ? ops[1].kvs : NULL);
	view_member(member, id->name, ops[2].n_kvs ? ops[2].kvs : NULL, id->bundle, id->key_hash);
	return !awaits_new_key(c, member);
}

static enum outcome txn_outcome(const struct etcd_result *result)
{
	switch (result->outcome) {
	case ETCD_OK:
		return OUTCOME_OK;
	case ETCD_COMPARE_FAILED:
		return OUTCOME_REFUSED;
	case ETCD_NOT_FOUND:
		return OUTCOME_NOT_FOUND;
	case ETCD_REFUSED:
		return OUTCOME_ERROR;
	case ETCD_UNKNOWN:
		break;
	}
	return core_io_unknown(result);
}

static void core_io_on_txn(const struct etcd_result *result, void *arg)
{
	struct request *r = arg;
	struct view_leader leader;
	struct view_active active;
	struct view_member member;
	struct reply reply = {
		.id = r->action.id,
		.outcome = txn_outcome(result),
		.revision = result->reply->header.revision,
		.raft_term = result->reply->header.raft_term,
		.text = result->text,
	};

	core_io_note_space(r, result);
	if (reply.outcome == OUTCOME_REFUSED || r->action.kind == ACTION_CONFIRM)
		reply.has_own =
			(reply.outcome == OUTCOME_REFUSED || reply.outcome == OUTCOME_OK) &&
			core_io_parse_own(r->core_io, result->reply, &leader, &active, &member);
	if (!reply.has_own && r->action.kind == ACTION_CONFIRM && reply.outcome == OUTCOME_OK)
		reply.text = "the collective key was changed, and this member has not received the "
			     "new key yet";
	if (reply.has_own) {
		reply.own.leader = leader.info;
		reply.own.active = active.info;
		reply.own.record = member.info;
	}
	request_answer(r, &reply);
}

static void core_io_on_local(void *arg)
{
	struct request *r = arg;
	struct reply reply = r->reply;

	request_answer(r, &reply);
}

static void core_io_read_own(struct core_io *c, struct etcd_txn *txn, enum etcd_branch branch)
{
	etcd_txn_get(txn, branch, c->leader_key);
	etcd_txn_get(txn, branch, c->active_key);
	etcd_txn_get(txn, branch, c->member_key);
}

static void core_io_put(struct etcd_txn *txn, const char *key, const char *value, int64_t lease)
{
	etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), lease);
}

static void core_io_put_entry(struct core_io *c, struct etcd_txn *txn, struct history_entry *entry)
{
	entry->at = clock_wall();
	snprintf(entry->by, sizeof(entry->by), "%s", c->config.rt->identity->name);
	history_make_key(entry->key, entry->at, c->config.rt->identity->name);
	history_put(txn, member_prefix(c->config.member), entry);
	history_entry_done(entry);
}

/* True when the history is complete up to the deletion of the leader's key. */
static bool has_history(const struct core_io *c)
{
	struct etcd_sync_status sync;

	member_sync_status(c->config.member, &sync);
	return sync.revision >= roster_leader_key(member_roster(c->config.member))->rev;
}

/* True when the former leader still has the lease under which it led, as far as this member
 * knows. */
static bool has_leaders_lease(const struct core_io *c, const char *name)
{
	const struct history_entry *led = history_last(c->config.history, HISTORY_LEADER);
	const struct roster_member *m = roster_find(member_roster(c->config.member), name);

	return led && m && m->is_active && m->active.create_rev < led->revision;
}

/* Within this time after a rescue the leases in its data have ended. */
#define RESCUE_ELECTION (300 * USEC_PER_SEC)

/* The rescue or migration that has ended the leadership of `name`; NULL: none has. */
static const struct history_entry *replaced_etcd(const struct core_io *c, const char *name)
{
	const struct roster_member *m = roster_find(member_roster(c->config.member), name);
	const struct history_entry *e, *found = NULL;

	list_foreach (e, history_list(c->config.history), link) {
		if (e->kind == HISTORY_RESCUED || e->kind == HISTORY_MIGRATED)
			found = e;
		else if (e->kind == HISTORY_LEADER || e->kind == HISTORY_RESIGN)
			found = NULL;
	}
	if (!found || !m || m->written_rev <= found->revision)
		return found;
	/* The former leader has survived. A rescue keeps its key, so it may have led on. */
	return m->is_active && clock_wall() - found->at < RESCUE_ELECTION ? found : NULL;
}

/* Adds the history entry of a new leader. Its reason says how the former leader lost the
 * leadership. */
static void put_leader_entry(struct core_io *c, struct etcd_txn *txn)
{
	struct history_entry entry = {.kind = HISTORY_LEADER};
	bool resigned;
	const char *from = history_last_leader(c->config.history, &resigned);
	const struct history_entry *replaced = replaced_etcd(c, from);

	snprintf(entry.from, sizeof(entry.from), "%s", from);
	snprintf(entry.to, sizeof(entry.to), "%s", c->config.rt->identity->name);
	if (!*from)
		entry.reason = xstrdup("nobody led yet");
	else if (replaced)
		entry.reason = history_cause(replaced);
	else if (resigned)
		entry.reason = xasprintf("%s resigned", from);
	else if (!has_leaders_lease(c, from))
		entry.reason = xasprintf("the lease of %s ended", from);
	else if (text_eq(from, c->config.rt->identity->name) || has_history(c))
		entry.reason = xasprintf("somebody removed the key of %s", from);
	else /* the former leader may have resigned, or its lease may have ended */
		entry.reason = xasprintf("the key of %s was gone", from);
	core_io_put_entry(c, txn, &entry);
}

static void put_resign_entry(struct core_io *c, struct etcd_txn *txn, const struct action *a)
{
	struct history_entry entry = {.kind = HISTORY_RESIGN, .fence = a->leader_rev};

	snprintf(entry.from, sizeof(entry.from), "%s", c->config.rt->identity->name);
	core_io_put_entry(c, txn, &entry);
}

static void put_active_key(const struct core_io *c, struct etcd_txn *txn, int64_t lease)
{
	CLEANUP(freep) char *value = active_record_encode(c->config.active);

	core_io_put(txn, c->active_key, value, lease);
}

/* Makes the transaction that core/request.h describes for the action. */
static struct etcd_txn *core_io_build(struct core_io *c, const struct action *a)
{
	const struct coord_fence fence = {.record_rev = a->record_rev,
		.leader_rev = a->leader_rev,
		.lease = a->lease,
		.active_rev = a->active_rev};
	struct etcd_txn *txn = etcd_txn_new();

	switch (a->kind) {
	case ACTION_REGISTER:
		etcd_txn_if_mod(txn, c->member_key, ETCD_EQUAL, a->record_rev);
		etcd_txn_if_mod(txn, c->active_key, ETCD_EQUAL, a->active_rev);
		put_active_key(c, txn, a->lease);
		break;
	case ACTION_CAMPAIGN:
		etcd_txn_if_create(txn, c->leader_key, ETCD_EQUAL, 0);
		etcd_txn_if_mod(txn, c->member_key, ETCD_EQUAL, a->record_rev);
		etcd_txn_if_mod(txn, c->active_key, ETCD_EQUAL, a->active_rev);
		etcd_txn_if_lease(txn, c->active_key, ETCD_EQUAL, a->lease);
		core_io_put(txn, c->leader_key, c->config.rt->identity->name, a->lease);
		put_leader_entry(c, txn);
		break;
	case ACTION_RESIGN:
		etcd_txn_if_create(txn, c->leader_key, ETCD_EQUAL, a->leader_rev);
		etcd_txn_if_mod(txn, c->active_key, ETCD_EQUAL, a->active_rev);
		etcd_txn_delete(txn, ETCD_THEN, c->leader_key);
		if (!c->nospace)
			put_resign_entry(c, txn, a);
		break;
	case ACTION_REPAIR:
		etcd_txn_if_create(txn, c->leader_key, ETCD_EQUAL, a->leader_rev);
		etcd_txn_if_mod(txn, c->member_key, ETCD_EQUAL, a->record_rev);
		etcd_txn_if_mod(txn, c->active_key, ETCD_EQUAL, a->active_rev);
		core_io_put(txn, c->leader_key, c->config.rt->identity->name, a->lease);
		break;
	case ACTION_CLEAR:
		etcd_txn_if_mod(txn, c->leader_key, ETCD_EQUAL, a->leader_rev);
		etcd_txn_if_mod(txn, c->member_key, ETCD_EQUAL, a->record_rev);
		etcd_txn_delete(txn, ETCD_THEN, c->leader_key);
		break;
	case ACTION_PULSE:
		txn_fence_at(txn, member_prefix(c->config.member), c->config.rt->identity->name,
			&fence, FENCE_LEADER);
		core_io_put(txn, c->pulse_key, c->config.rt->identity->name, 0);
		break;
	case ACTION_CONFIRM:
		core_io_read_own(c, txn, ETCD_THEN);
		return txn;
	default:
		abort();
	}
	core_io_read_own(c, txn, ETCD_ELSE);
	return txn;
}

static void core_io_save_lease(struct request *r)
{
	struct core_io *c = r->core_io;
	const struct identity *id = c->config.rt->identity;
	const struct state_lease lease = {
		.id = r->action.lease, .ttl = c->config.ttl / USEC_PER_SEC};
	struct err err = {""};
	int rc = state_save_lease(c->config.state, id->bundle->id, id->name, &lease, &err);

	if (rc < 0)
		log_warning("lease", "cannot save the lease for the next start: %s", err.text);
	r->reply = (struct reply){
		.id = r->action.id, .outcome = rc < 0 ? OUTCOME_ERROR : OUTCOME_OK, .text = ""};
	r->local = loop_defer_new(c->config.rt->loop, core_io_on_local, r);
	loop_defer_schedule(r->local);
}

/* The timeouts are those that core/request.h describes. */
static void core_io_keepalive(struct request *r)
{
	usec_t ttl = r->action.ttl * USEC_PER_SEC;
	const struct etcd_hedge_options options = {
		.timeout = ttl / 2, .pause = ttl / 12, .pool = "lease"};

	r->hedge = etcd_hedge_keepalive(
		r->core_io->config.etcd, r->action.lease, &options, core_io_on_lease, r);
}

void core_io_execute(struct core_io *c, const struct action *action)
{
	usec_t attempt = c->config.ttl / 6;
	struct etcd_call_options once = {
		.timeout = attempt, .attempt = attempt, .retry = ETCD_RETRY_NEVER, .pool = "lease"};
	struct request *r = xcalloc(1, sizeof(*r));

	r->core_io = c;
	r->action = *action;
	r->takes_space = takes_space(c, action->kind);
	list_add_tail(&c->requests, &r->link);
	loop_urgent_begin(c->config.rt->loop);
	switch (action->kind) {
	case ACTION_GRANT:
		r->call = etcd_grant(
			c->config.etcd, action->lease, action->ttl, &once, core_io_on_lease, r);
		return;
	case ACTION_KEEPALIVE:
		core_io_keepalive(r);
		return;
	case ACTION_REVOKE:
		r->call = etcd_revoke(c->config.etcd, action->lease, &once, core_io_on_lease, r);
		return;
	case ACTION_SAVE_LEASE:
		core_io_save_lease(r);
		return;
	default:
		break;
	}
	once.pool = "coord";
	if (action->kind == ACTION_CONFIRM) {
		once.timeout = CONFIRM_ATTEMPTS * attempt;
		once.retry = ETCD_RETRY_ELSEWHERE;
	}
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = core_io_build(c, action);
	r->call = etcd_commit(c->config.etcd, txn, &once, core_io_on_txn, r);
}
