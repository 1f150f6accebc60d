#include "config.h"
#include "rekey/rekeyer.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/rekey.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/report.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "rekey/env.h"
#include "rekey/rekey_steps.h"
#include "rekey/reseal.h"
#include "trust/seal.h"

/* The interval for checking whether the copy of the database is on disk, which no event reports. */
#define CHECK_INTERVAL USEC_PER_SEC

/* A step that is a transaction. */
struct rekeyer_call {
	struct rekeyer *rekeyer;
	enum rekey_step step;
	struct etcd_call *call; /* NULL: none is under way */
};

struct rekeyer {
	const struct rekey_env *env;
	struct rekey core;
	struct loop_timer *timer;
	struct report *disk, *needed;
	/* for this member, and for the collective while this member leads */
	struct rekeyer_call own, lead;
	struct worker_job *saving;
	uint64_t saving_keys;
	struct reseal *reseal;
	struct reseal
		*counting; /* checks that no value needs a former key, before that is dropped */
	int64_t written;   /* revision of the last write of this rekeyer */
	/* result of the last complete pass over the values */
	int64_t counted_since; /* mod_revision of rekey/state; 0: there was no pass */
	size_t old_values;     /* values under a former key */
};

/* ---- the built-in etcd ---- */

/*
 * What a change of the collective key has to wait for if the collective runs its own etcd. The members report in
 * etcd/hosts/ (record/etcd_records.h) which keys their etcd trusts, and which one has issued their certificates.
 *
 * A member that is not active is waited for only if etcd would lose its majority without it. Its etcd is out of the
 * cluster after the change, until its agent is back.
 */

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

/* Sets etcd_refuses and old_certificate of the members, for the new key with this id. */
static void rekey_etcd_look(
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

/* ---- the view ---- */

struct view_buffer {
	struct rekey_view view;
	struct rekey_member members[ROSTER_MAX];
};

static void rekeyer_add_members(const struct rekeyer *r, struct view_buffer *p, const char *key)
{
	const struct keyring *kr = r->env->keyring;
	const struct roster *roster = member_roster(r->env->member);
	const struct keyring_member *m;

	list_foreach (m, keyring_members(kr), link) {
		const struct roster_member *there = roster_find(roster, m->record.name);

		if (p->view.n == ROSTER_MAX)
			return;
		p->members[p->view.n++] = (struct rekey_member){
			.name = m->record.name,
			.active = there && there->is_active,
			.wrapped = keyring_is_wrapped(kr, m, key),
			.can_wrap = keyring_public(m) != NULL,
			.held = keyring_is_held(kr, m, key),
			.is_signed = text_eq(m->record.under, key),
		};
	}
}

static void rekeyer_add_leader(const struct rekeyer *r, struct rekey_view *view, const char *key)
{
	const struct roster_member *leader = roster_leader_member(member_roster(r->env->member));
	const struct keyring_member *m =
		leader ? keyring_find(r->env->keyring, leader->name) : NULL;

	view->leader_lacks = m && !text_eq(leader->name, r->env->rt->identity->name) &&
			     !keyring_is_held(r->env->keyring, m, key);
}

static void rekeyer_fill(const struct rekeyer *r, struct view_buffer *p)
{
	const struct rekey_env *env = r->env;
	const struct keyring *kr = env->keyring;
	const struct keyring_member *self = keyring_find(kr, env->rt->identity->name);
	int64_t rev;
	const struct rekey_change *change = keyring_change(kr, &rev);
	struct replica_status replica;
	struct coord_fence fence;

	member_fence(env->member, &fence);
	p->view = (struct rekey_view){
		.stage = change ? change->stage : REKEY_NONE,
		.behind = keyring_behind(kr),
		.damaged = !change && rev,
		.remembered = keyring_remembered(kr) != NULL,
		.live = member_view_age(env->member) == 0 && keyring_revision(kr) >= r->written,
		.may_write = fence.may_write,
		.acting = fence.acting,
		.saved = !keyring_unsaved(kr),
		.has_old = bundle_key_count(env->rt->identity->bundle) > 1,
		.members = p->members,
		.scanned = change && r->counted_since == rev,
		.old_values = r->old_values,
	};
	if (!change)
		return;
	p->view.has_new = keyring_has(kr, change->key);
	replica_status(member_replica(env->member), &replica);
	p->view.copy_done = replica.stored >= rev;
	p->view.reported = self && keyring_is_held(kr, self, change->key);
	rekeyer_add_members(r, p, change->key);
	if (change->stage != REKEY_DONE)
		rekey_etcd_look(env, change->key, p->members, p->view.n);
	rekeyer_add_leader(r, &p->view, change->key);
	p->view.leftovers = p->view.acting && rekey_leftovers(env, NULL, 0) > 0;
}

/* ---- steps ---- */

static void rekeyer_on_step_ended(struct rekeyer *r, enum rekey_step step, bool done)
{
	if (done)
		rekey_done(&r->core, step);
	else
		rekey_failed(&r->core, step);
	rekeyer_changed(r);
}

static void rekeyer_on_saved(int rc, const char *why, void *arg)
{
	struct rekeyer *r = arg;
	CLEANUP(freep) char *text = NULL;

	r->saving = NULL;
	if (rc == 0)
		keyring_saved(r->env->keyring, r->saving_keys);
	text = rc < 0 ? xasprintf("the collective keys can't be written: %s", why)
		      : xstrdup("the collective keys are on disk");
	report_change(r->disk, rc < 0, text);
	rekeyer_on_step_ended(r, REKEY_SAVE, rc == 0);
}

static void rekeyer_save(struct rekeyer *r)
{
	const struct rekey_env *env = r->env;
	struct writes *writes;
	struct err err = {""};
	int rc;

	/* tells other members which of two bundles is the later one (peers/bundle_order.h) */
	if (member_view_age(env->member) != USEC_NEVER)
		env->rt->identity->bundle->revision = replica_revision(member_replica(env->member));
	if (env->busy(env->arg))
		writes = writes_failed(-EBUSY, "cfg/collective is being replaced");
	else if ((rc = identity_bundle_save(
			  env->rt->identity, env->rt->conf->paths.config_dir, &writes, &err)) < 0)
		writes = writes_failed(rc, err.text);
	r->saving_keys = keyring_keys_serial(env->keyring);
	r->saving = worker_write(env->rt->worker, writes, rekeyer_on_saved, r);
}

static void rekeyer_on_answer(const struct etcd_result *result, void *arg)
{
	struct rekeyer_call *call = arg;
	struct rekeyer *r = call->rekeyer;

	call->call = NULL;
	if (result->outcome == ETCD_OK)
		r->written = MAX(r->written, result->reply->header.revision);
	else
		log_debug("rekey", "%s: %s%s", rekey_step_name(call->step),
			etcd_outcome_name(result->outcome), result->text);
	rekeyer_on_step_ended(r, call->step, result->outcome == ETCD_OK);
}

static void rekeyer_on_resealed(int rc, size_t found, int64_t revision, void *arg)
{
	struct rekeyer *r = arg;
	const struct rekey_change *change;
	int64_t rev;

	r->reseal = NULL;
	r->written = MAX(r->written, revision);
	change = keyring_change(r->env->keyring, &rev);
	if (rc == 0 && change && change->stage == REKEY_RESEAL) {
		r->counted_since = rev;
		r->old_values = found;
	}
	rekeyer_on_step_ended(r, REKEY_SEAL, rc == 0);
}

static bool rekeyer_all_signed(const struct rekeyer *r, const char *key)
{
	const struct keyring_member *m;

	list_foreach (m, keyring_members(r->env->keyring), link) {
		if (!text_eq(m->record.under, key))
			return false;
	}
	return true;
}

/* Drops the former keys, but only if no value and no record needs them, whatever rekey/state
 * says. */
static void rekeyer_on_counted(int rc, size_t found, int64_t revision UNUSED, void *arg)
{
	struct rekeyer *r = arg;
	const struct rekey_change *change = keyring_change(r->env->keyring, NULL);
	bool done = rc == 0 && change && change->stage == REKEY_DONE;
	bool needed = done && (found || !rekeyer_all_signed(r, change->key));

	r->counting = NULL;
	if (needed)
		report_change(r->needed, true,
			"keeping an old collective key: a secret or a record still needs it");
	if (done && !needed) {
		keyring_drop(r->env->keyring);
		log_info("rekey", "discarded the old collective key");
	}
	rekeyer_on_step_ended(r, REKEY_DROP, done && !needed);
}

static void rekeyer_commit(struct rekeyer *r, enum rekey_step step)
{
	static const struct etcd_call_options options = {.pool = "rekey"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;
	struct rekeyer_call *call = step == REKEY_TELL ? &r->own : &r->lead;
	struct err err = {""};

	if (rekey_step_txn(r->env, step, &txn, &err) < 0) {
		log_debug("rekey", "%s: %s", rekey_step_name(step), err.text);
		rekey_failed(&r->core, step);
		return;
	}
	call->rekeyer = r;
	call->step = step;
	call->call =
		etcd_commit(member_etcd(r->env->member), txn, &options, rekeyer_on_answer, call);
}

static void rekeyer_execute(struct rekeyer *r, enum rekey_step step)
{
	int64_t rev;

	(void)keyring_change(r->env->keyring, &rev);
	switch (step) {
	case REKEY_SAVE:
		rekeyer_save(r);
		break;
	case REKEY_DROP:
		r->counting = reseal_new(r->env, rev, false, rekeyer_on_counted, r);
		break;
	case REKEY_SEAL:
		r->reseal = reseal_new(r->env, MAX(rev, r->written), true, rekeyer_on_resealed, r);
		break;
	default:
		rekeyer_commit(r, step);
	}
}

void rekeyer_changed(struct rekeyer *r)
{
	CLEANUP(freep) struct view_buffer *p = xcalloc(1, sizeof(*p));
	usec_t now = loop_now(r->env->rt->loop);
	enum rekey_step step;
	usec_t wake;

	rekeyer_fill(r, p);
	rekey_set_view(&r->core, now, &p->view);
	while (rekey_next(&r->core, now, &step)) {
		rekeyer_execute(r, step);
		rekeyer_fill(r, p);
		rekey_set_view(&r->core, now, &p->view);
	}
	wake = rekey_wakeup(&r->core);
	if (r->core.sm.state == REKEY_DROPPING)
		wake = usec_min(wake, usec_add(now, CHECK_INTERVAL));
	loop_timer_at(r->timer, wake);
}

/* ---- life ---- */

static void rekeyer_on_timer(void *arg)
{
	rekeyer_changed(arg);
}

static void rekeyer_on_moved(void *arg UNUSED, const struct sm *sm, int from)
{
	log_info("rekey", "%s -> %s (%s)", sm->machine->states[from].name, sm_name(sm), sm->reason);
}

struct rekeyer *rekeyer_new(const struct rekey_env *env)
{
	struct rekeyer *r = xcalloc(1, sizeof(*r));

	r->env = env;
	r->timer = loop_timer_new(env->rt->loop, "rekey", rekeyer_on_timer, r);
	r->disk = report_new(env->rt->loop, "rekey", 0);
	r->needed = report_new(env->rt->loop, "rekey", 0);
	rekey_init(&r->core, random_u64(), loop_now(env->rt->loop), rekeyer_on_moved, r);
	return r;
}

void rekeyer_free(struct rekeyer *r)
{
	if (!r)
		return;
	worker_forget(r->saving);
	etcd_cancel(r->own.call);
	etcd_cancel(r->lead.call);
	reseal_free(r->reseal);
	reseal_free(r->counting);
	report_free(r->disk);
	report_free(r->needed);
	loop_timer_free(r->timer);
	free(r);
}

/* ---- status ---- */

void rekeyer_info(const struct rekeyer *r, struct sm_info *ret)
{
	sm_get_info(&r->core.sm, loop_timer_due(r->timer), ret);
}

/* After the change: names the servers whose etcd accepts certificates of another key until it is restarted. */
static void rekeyer_tell_etcd(const struct rekeyer *r, json *answer, const char *key)
{
	struct behind behind = {.key = key, .names = xstrdup("")};
	CLEANUP(freep) char *note = NULL;

	if (r->env->rt->identity->bundle->own_etcd)
		replica_each_below(member_replica(r->env->member), KEY_ETCD_HOSTS,
			rekey_etcd_on_behind, &behind);
	note = xasprintf("etcd on %s accepts certificates issued under the old key until the "
			 "leader restarts it.",
		behind.names);
	if (*behind.names)
		json_set_str(answer, "note", note);
	free(behind.names);
}

void rekeyer_to_json(const struct rekeyer *r, json *answer)
{
	const struct rekey_change *change = keyring_change(r->env->keyring, NULL);
	CLEANUP(freep) struct view_buffer *p = xcalloc(1, sizeof(*p));
	char id[SEAL_KEY_ID_LEN + 1] = "";
	json *waiting, *list;
	bool off = false;

	rekeyer_fill(r, p);
	if (seal_key_id(r->env->rt->identity->bundle->key, id, NULL) == 0)
		json_set_str(answer, "key", id);
	json_set_str(answer, "stage", sm_name(&r->core.sm));
	if (change) {
		json_set_str(answer, "from", change->from);
		json_set_str(answer, "to", change->key);
		json_set_str(answer, "by", change->by);
		json_set_seconds(answer, "at", change->at);
	}
	if (r->core.sm.state == REKEY_BEHIND)
		json_set_str(answer, "note",
			"The collective key was changed, and this member has not received the new "
			"one.");
	else if (change && change->stage == REKEY_DONE)
		rekeyer_tell_etcd(r, answer, change->key);
	waiting = json_set(answer, "waiting", json_new_array());
	list = json_set(answer, "members", json_new_array());
	for (size_t i = 0; i < p->view.n; i++) {
		const struct rekey_member *m = &p->members[i];
		json *one = json_add(list, json_new_object());

		json_set_str(one, "name", m->name);
		json_set_bool(one, "active", m->active);
		json_set_bool(one, "held", m->held);
		json_set_bool(one, "signed", m->is_signed);
		off |= !m->active;
		if (rekey_waits_for(&p->view, m))
			json_add_str(waiting, m->name);
	}
	if (off && json_count(waiting) && r->env->rt->identity->bundle->own_etcd)
		json_set_str(answer, "note",
			"etcd switches to the new key one server at a time, and waits while a "
			"voter or learner is down: start that server, or delete the member if it "
			"is gone for good.");
}

char *rekeyer_text(const struct rekeyer *r)
{
	const struct sm *sm = &r->core.sm;

	return xasprintf("%s%s%s", sm_name(sm), *sm->trouble ? "; " : "", sm->trouble);
}
