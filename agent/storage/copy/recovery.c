#include "config.h"
#include "copy/recovery.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/recovery_core.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "etcd/sync.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange.h"
#include "plan/carryover.h"
#include "plan/comeback.h"
#include "record/fork_record.h"
#include "record/user_secrets.h"

#define RETRY		 (250 * USEC_PER_MSEC)
#define ERROR_PAUSE	 USEC_PER_SEC
#define LISTING_POLL	 USEC_PER_SEC
#define PROFILES_POLL	 (50 * USEC_PER_MSEC)
#define PROFILES_TIMEOUT (10 * USEC_PER_SEC)
#define SLICE		 (4 * USEC_PER_MSEC)
#define CALL_TIMEOUT	 (10 * USEC_PER_SEC)
#define OBJECT_OPS	 16	    /* more than there are attributes of deployment state */
#define OBJECT_BYTES	 (64 << 10) /* a batch keeps this much room for the next object */
#define REMEDY		 "Check etcd's log, its free space and the network"

/* The reads of the first transaction, in their order. */
enum { READ_COLLECTIVE, READ_MEMBER, READ_WRITES, READ_FORK, READ_RESCUED, READ_ORIGIN, READS };

/* Entries of history are named by their time, and only the oldest are ever removed. */
static const char *const journals[] = {
	KEY_CHANGES, KEY_EDITS, KEY_HISTORY, KEY_MOVES, KEY_PRESENCE, KEY_REMOVALS};

struct listed_user {
	char *key, *sealed;
	int64_t mod;
};

/* One attempt's walk through the listing. */
struct pass {
	struct etcd_sync *sync;
	struct db *data;
	size_t keys; /* that the listing has delivered */
	bool listed;
	bool searches; /* no record says where the histories part, so the listing has to show it */
	const char *oldest[ARRAY_SIZE(journals)]; /* the first key that the cache has in each */
	int64_t foreign; /* the revision of etcd's first entry that the cache never had; 0: none */
	uint32_t *nodes, *groups;
	struct listed_user *users;
	size_t n_nodes, n_groups, n_users, at;
	struct etcd_txn *txn; /* the batch that is being filled */
	bool wrote;	      /* for the present object */
	const char **carried; /* nodes; the names belong to `data` */
	size_t n_carried;
	struct comeback_held held;
};

struct recovery {
	struct recovery_config config;
	struct loop_timer *timer;
	void (*next)(struct recovery *r);
	struct etcd_call *call;
	struct recovery_core core;
	usec_t began;	  /* the wait for the profiles */
	int64_t revision; /* of the last transaction */
	struct err why;	  /* it has given up */
	struct pass pass;
};

static void recovery_probe(struct recovery *r);
static void recovery_fill(struct recovery *r);
static void recovery_take_step(struct recovery *r, enum recovery_step step);

/* ---- steps ---- */

static void recovery_after(struct recovery *r, usec_t pause, void (*next)(struct recovery *r))
{
	r->next = next;
	loop_timer_after(r->timer, pause);
}

static void recovery_on_timer(void *arg)
{
	struct recovery *r = arg;

	r->next(r);
}

static void recovery_end(struct recovery *r)
{
	r->config.done(0, "", r->core.forked, r->config.arg);
}

static void recovery_give_up(struct recovery *r)
{
	const struct err why = r->why;

	r->config.done(-ETIMEDOUT, why.text, false, r->config.arg);
}

static void recovery_on_error(struct recovery *r, const char *why)
{
	if (recovery_core_failed(&r->core, loop_now(r->config.loop))) {
		err_set(&r->why, 0, "requests to etcd keep failing (%s). " REMEDY, why);
		recovery_after(r, 0, recovery_give_up);
		return;
	}
	recovery_after(r, ERROR_PAUSE, recovery_probe);
	r->config.failed(why, r->config.arg);
}

static void recovery_on_conflict(struct recovery *r)
{
	if (recovery_core_failed(&r->core, loop_now(r->config.loop))) {
		err_set(&r->why, 0,
			"nodes or users change faster than they can be corrected. Pause the "
			"commands that change them");
		recovery_after(r, 0, recovery_give_up);
		return;
	}
	recovery_after(r, RETRY, recovery_probe);
}

static char *recovery_key(const struct recovery *r, const char *key)
{
	return xasprintf("%s%s", r->config.prefix, key);
}

static void recovery_commit(struct recovery *r, const struct etcd_txn *txn, etcd_done_fn *done)
{
	static const struct etcd_call_options options = {
		.timeout = CALL_TIMEOUT, .attempt = CALL_TIMEOUT / 3};

	r->call = etcd_commit(r->config.etcd, txn, &options, done, r);
}

/* False: it begins again, or gives up. */
static bool recovery_succeeded(struct recovery *r, const struct etcd_result *result)
{
	r->call = NULL;
	if (result->outcome == ETCD_OK) {
		r->revision = result->reply->header.revision;
		return true;
	}
	if (result->rebuild)
		recovery_after(r, RETRY, recovery_probe);
	else if (result->outcome == ETCD_COMPARE_FAILED)
		recovery_on_conflict(r);
	else
		recovery_on_error(r, result->text);
	return false;
}

static void recovery_write_fork(struct recovery *r, etcd_done_fn *done)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *key = recovery_key(r, KEY_ETCD_FORK);
	CLEANUP(freep) char *value = fork_record_encode(&r->core.fork);

	etcd_txn_if_mod(txn, key, ETCD_EQUAL, r->core.fork_mod);
	etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
	recovery_commit(r, txn, done);
}

/* ---- what the administrator is told ---- */

/* Takes the text. */
static void recovery_note(struct recovery *r, char *text)
{
	const json *note;
	bool is_new = true;

	json_foreach (note, r->config.notes)
		is_new = is_new && !text_eq(json_text(note), text);
	if (is_new) {
		log_warning("database", "%s", text);
		json_add_str(r->config.notes, text);
	}
	free(text);
}

static void recovery_on_command(const char *command, void *arg)
{
	recovery_note(arg,
		xasprintf("the older data arm no node. " COMEBACK_COMMAND_INTRO "%s", command));
}

/* ---- the batches ---- */

static int data_run_free(void *data, struct err *err UNUSED)
{
	db_free(TAKE(*(struct db **)data));
	return 0;
}

static void data_drop(void *data)
{
	db_free(*(struct db **)data);
	free(data);
}

static void pass_forget_users(struct pass *p)
{
	for (size_t i = 0; i < p->n_users; i++) {
		free(p->users[i].key);
		free(p->users[i].sealed);
	}
	free(TAKE(p->users));
	p->n_users = 0;
}

static void recovery_end_pass(struct recovery *r)
{
	struct pass *p = &r->pass;

	etcd_sync_free(p->sync);
	etcd_txn_free(p->txn);
	/* Freeing a large database would keep the loop busy. */
	if (p->data)
		worker_submit_last(r->config.disk, data_run_free,
			xmemdup(&p->data, sizeof(p->data)), data_drop);
	comeback_held_done(&p->held);
	pass_forget_users(p);
	free(p->nodes);
	free(p->groups);
	free(p->carried);
	*p = (struct pass){NULL};
}

static bool recovery_is_diskless(const char *profile, void *arg)
{
	const struct recovery *r = arg;
	const struct recovery_profiles *profiles = r->config.profiles;

	return profiles->is_diskless && profiles->is_diskless(profile, profiles->arg);
}

static void recovery_on_write(const char *path, const char *value, void *arg)
{
	struct recovery *r = arg;
	CLEANUP(freep) char *key = NULL;

	if (!r->pass.txn)
		return;
	key = recovery_key(r, path);
	if (value)
		etcd_txn_put(r->pass.txn, ETCD_THEN, key, value, strlen(value), 0);
	else
		etcd_txn_delete(r->pass.txn, ETCD_THEN, key);
	r->pass.wrote = true;
}

static struct carryover recovery_rule(struct recovery *r, struct comeback_held *held)
{
	return (struct carryover){
		.data = r->pass.data,
		.cache = r->core.uses_cache ? replica_db(r->config.cache) : NULL,
		.trust = r->core.trust,
		.settled = r->core.fork.settled,
		.shared = r->core.shared,
		.is_diskless = recovery_is_diskless,
		.change = recovery_on_write,
		.held = held,
		.arg = r,
	};
}

/* The object must neither have changed since the listing, nor have been deleted. */
static void recovery_compare(
	struct recovery *r, const char *folder, const char *name, const char *existence)
{
	CLEANUP(freep) char *path = xasprintf("%s%s/%s", folder, name, existence);
	CLEANUP(freep) char *key = recovery_key(r, path);
	CLEANUP(freep) char *all = xasprintf("%s%s%s/", r->config.prefix, folder, name);
	int64_t mod;

	db_raw(r->pass.data, path, &mod);
	etcd_txn_if_mod(r->pass.txn, key, ETCD_EQUAL, mod);
	etcd_txn_if_unchanged(r->pass.txn, all, db_revision(r->pass.data));
}

/* A user gets the secrets that the cache has. One that was changed after the fork only loses its secrets, and only if the
 * cache has a revocation that etcd has lost. */
static void recovery_add_user(struct recovery *r, const struct listed_user *user)
{
	CLEANUP(freep) char *mark = user_secrets_revoked_key(text_after(user->key, KEY_USERS));
	const struct store_kv *revocation = replica_get(r->config.cache, mark);
	const bool lost = revocation && revocation->mod_revision > r->core.shared;
	const bool changed = r->core.fork.settled && user->mod > r->core.fork.settled;
	const struct store_kv *cached = changed ? NULL : replica_get(r->config.cache, user->key);
	CLEANUP(freep) char *key = recovery_key(r, user->key);
	CLEANUP(freep) char *sealed = NULL;
	bool revoked;

	if (!r->core.uses_cache || (changed && !lost))
		return;
	sealed = user_secrets_keep_sealed(r->config.identity->bundle, user->key, user->sealed,
		cached ? cached->value : NULL, &revoked);
	if (sealed) {
		etcd_txn_if_mod(r->pass.txn, key, ETCD_EQUAL, user->mod);
		recovery_on_write(user->key, sealed, r);
	}
	if (revoked || lost)
		recovery_on_write(mark, "", r);
}

static void recovery_add_next(struct recovery *r)
{
	CLEANUP(comeback_held_done) struct comeback_held named_before = {0};
	const struct carryover rule = recovery_rule(r, &named_before);
	struct pass *p = &r->pass;
	const size_t at = p->at++;

	p->wrote = false;
	if (at < p->n_nodes) {
		carryover_node(&rule, p->nodes[at]);
		if (p->wrote)
			recovery_compare(
				r, KEY_NODES, db_node_name(p->data, p->nodes[at]), "groups");
	} else if (at < p->n_nodes + p->n_groups) {
		const uint32_t group = p->groups[at - p->n_nodes];

		carryover_group(&rule, group);
		if (p->wrote)
			recovery_compare(r, KEY_GROUPS, db_group_name(p->data, group), "noderange");
	} else {
		recovery_add_user(r, &p->users[at - p->n_nodes - p->n_groups]);
	}
}

static void recovery_on_closed(const struct etcd_result *result, void *arg)
{
	if (recovery_succeeded(arg, result))
		recovery_after(arg, 0, recovery_end);
}

static void recovery_on_batch(const struct etcd_result *result, void *arg)
{
	struct recovery *r = arg;

	if (!recovery_succeeded(r, result))
		return;
	recovery_core_wrote(&r->core);
	recovery_after(r, 0, recovery_fill);
}

static void recovery_fill(struct recovery *r)
{
	const usec_t until = loop_now(r->config.loop) + SLICE;
	CLEANUP(etcd_txn_freep) struct etcd_txn *full = NULL;
	struct pass *p = &r->pass;

	if (!p->txn) {
		CLEANUP(freep) char *key = recovery_key(r, KEY_ETCD_FORK);

		p->txn = etcd_new_batch(r->config.etcd);
		etcd_txn_if_mod(p->txn, key, ETCD_EQUAL, r->core.fork_mod);
	}
	while (p->at < p->n_nodes + p->n_groups + p->n_users &&
		(!etcd_txn_writes(p->txn) || etcd_txn_fits(p->txn, 2, OBJECT_OPS, OBJECT_BYTES))) {
		recovery_add_next(r);
		if (loop_now(r->config.loop) >= until) {
			recovery_after(r, 0, recovery_fill);
			return;
		}
	}
	full = TAKE(p->txn);
	if (etcd_txn_writes(full)) {
		recovery_commit(r, full, recovery_on_batch);
		return;
	}
	recovery_core_close(&r->core, db_revision(p->data), r->revision);
	recovery_write_fork(r, recovery_on_closed);
}

/* The nodes are named before anything is written, because a later attempt no longer sees what they had. */
static void recovery_survey(struct recovery *r)
{
	const usec_t until = loop_now(r->config.loop) + SLICE;
	struct pass *p = &r->pass;
	const struct carryover rule = recovery_rule(r, &p->held);

	while (p->at < p->n_nodes) {
		const uint32_t node = p->nodes[p->at++];

		if (carryover_node(&rule, node))
			p->carried[p->n_carried++] = db_node_name(p->data, node);
		if (loop_now(r->config.loop) >= until) {
			recovery_after(r, 0, recovery_survey);
			return;
		}
	}
	if (p->n_carried) {
		CLEANUP(freep) char *range = noderange_fold(p->carried, p->n_carried);

		recovery_note(
			r, xasprintf("the deployment state is taken from this server's cache, "
				     "which is newer than etcd's data, for: %s",
				   range));
	}
	comeback_each_command(&p->held, recovery_on_command, r);
	p->at = 0;
	recovery_after(r, 0, recovery_fill);
}

/* ---- the listing ---- */

/* If the files of the profiles hang, no further profile counts as diskless. */
static void recovery_await_profiles(struct recovery *r)
{
	const struct recovery_profiles *profiles = r->config.profiles;
	struct pass *p = &r->pass;

	if (!r->began)
		r->began = loop_now(r->config.loop);
	if (profiles->refresh && db_node_count(p->data) &&
		!profiles->refresh(r->began, profiles->arg) &&
		loop_now(r->config.loop) < r->began + PROFILES_TIMEOUT) {
		recovery_after(r, PROFILES_POLL, recovery_await_profiles);
		return;
	}
	p->n_nodes = db_sorted(p->data, db_nodes(p->data), &p->nodes);
	p->n_groups = db_groups_sorted(p->data, &p->groups);
	p->carried = xcalloc(p->n_nodes + 1, sizeof(*p->carried));
	recovery_after(r, 0, recovery_survey);
}

static void recovery_on_begin(int64_t revision UNUSED, void *arg)
{
	struct recovery *r = arg;

	if (r->pass.listed)
		return;
	db_free(r->pass.data);
	r->pass.data = db_new(random_u64());
	r->pass.foreign = 0;
	r->pass.keys = 0;
	pass_forget_users(&r->pass);
}

static void pass_add_user(struct pass *p, const char *key, const struct etcd_kv *kv)
{
	p->users = xgrow(p->users, p->n_users, sizeof(*p->users));
	p->users[p->n_users++] = (struct listed_user){
		xstrdup(key), xstrndup(kv->value, kv->value_len), kv->mod_revision};
}

static void recovery_note_entry(struct recovery *r, const char *key, int64_t created)
{
	struct pass *p = &r->pass;

	for (size_t i = 0; i < ARRAY_SIZE(journals); i++) {
		if (!text_starts(key, journals[i]) || replica_get(r->config.cache, key) ||
			(p->oldest[i] && strcmp(key, p->oldest[i]) < 0))
			continue;
		if (!p->foreign || created < p->foreign)
			p->foreign = created;
	}
}

static void recovery_on_kv(const struct etcd_kv *kv, void *arg)
{
	struct recovery *r = arg;
	const char *key = text_after(kv->key, r->config.prefix);
	const size_t len = kv->key_len - strlen(r->config.prefix);

	if (r->pass.listed || !key)
		return;
	r->pass.keys++;
	if (db_is_ours(key, len))
		(void)db_put(
			r->pass.data, key, len, kv->value, kv->value_len, kv->mod_revision, NULL);
	else if (text_starts(key, KEY_USERS) && strlen(key) == len)
		pass_add_user(&r->pass, key, kv);
	else if (r->pass.searches)
		recovery_note_entry(r, key, kv->create_revision);
}

static void recovery_listed(struct recovery *r)
{
	etcd_sync_free(TAKE(r->pass.sync));
	if (r->pass.searches)
		recovery_take_step(r, recovery_core_searched(&r->core, r->pass.foreign));
	else
		recovery_await_profiles(r);
}

static void recovery_on_end(int64_t revision, void *arg)
{
	struct recovery *r = arg;

	if (r->pass.listed)
		return;
	r->pass.listed = true;
	db_set_revision(r->pass.data, revision);
	recovery_after(r, 0, recovery_listed);
}

static void recovery_on_event(const struct etcd_event *event UNUSED, void *arg UNUSED)
{
}

static void recovery_on_revision(int64_t revision UNUSED, void *arg UNUSED)
{
}

static void recovery_on_lost(const char *reason UNUSED, void *arg UNUSED)
{
}

/* etcd/sync.h retries without end, and reports no failure of a first listing. */
static void recovery_poll_listing(struct recovery *r)
{
	if (!recovery_core_is_stalled(&r->core, loop_now(r->config.loop), r->pass.keys)) {
		recovery_after(r, LISTING_POLL, recovery_poll_listing);
		return;
	}
	err_set(&r->why, 0, "the listing of etcd's keys has timed out. " REMEDY);
	recovery_end_pass(r);
	recovery_give_up(r);
}

static void recovery_list(struct recovery *r)
{
	static const struct etcd_sync_ops ops = {.begin = recovery_on_begin,
		.kv = recovery_on_kv,
		.end = recovery_on_end,
		.event = recovery_on_event,
		.batch = recovery_on_revision,
		.live = recovery_on_revision,
		.lost = recovery_on_lost};
	const struct etcd_sync_config config = {.prefix = r->config.prefix, .seed = random_u64()};

	recovery_after(r, LISTING_POLL, recovery_poll_listing);
	r->pass.sync = etcd_sync_new(r->config.etcd, r->config.loop, &config, &ops, r);
}

static void recovery_on_opened(const struct etcd_result *result, void *arg)
{
	struct recovery *r = arg;

	if (!recovery_succeeded(r, result))
		return;
	recovery_core_opened(&r->core, r->revision);
	if (r->pass.listed)
		recovery_await_profiles(r);
	else
		recovery_list(r);
}

/* ---- whether there is work ---- */

static void recovery_on_oldest(const struct store_kv *kv, void *arg)
{
	const char **oldest = arg;

	if (!*oldest)
		*oldest = kv->key;
}

static void recovery_take_step(struct recovery *r, enum recovery_step step)
{
	const struct recovery_row *row = &recovery_rules[r->core.rule];

	log_debug("database", "older data: %s: %s", row->name, row->reason);
	switch (step) {
	case RECOVERY_END:
		recovery_after(r, 0, recovery_end);
		break;
	case RECOVERY_WAIT:
		recovery_after(r, RETRY, recovery_probe);
		break;
	case RECOVERY_SEARCH:
		for (size_t i = 0; i < ARRAY_SIZE(journals); i++)
			replica_each_below(r->config.cache, journals[i], recovery_on_oldest,
				&r->pass.oldest[i]);
		r->pass.searches = true;
		recovery_list(r);
		break;
	case RECOVERY_OPEN:
		recovery_write_fork(r, recovery_on_opened);
		break;
	case RECOVERY_CORRECT:
		recovery_list(r);
		break;
	}
}

/* A server writes nothing into the etcd of another collective, or of one from which it was deleted. */
static bool recovery_is_member(const struct recovery *r, const struct etcd_reply *reply)
{
	const struct store_kv *known = replica_get(r->config.cache, KEY_COLLECTIVE);
	const struct etcd_op_reply *there = &reply->ops[READ_COLLECTIVE];

	return known && there->n_kvs && reply->ops[READ_MEMBER].n_kvs &&
	       known->value_len == there->kvs->value_len &&
	       memcmp(known->value, there->kvs->value, known->value_len) == 0;
}

static void recovery_on_cached(const struct store_kv *kv, void *facts)
{
	fork_facts_add(facts, kv);
}

/* True: the key is the cache's last change. */
static bool recovery_read_key(
	const struct recovery *r, const struct etcd_kv *kv, struct recovery_facts *facts)
{
	const struct store_kv own = {.key = text_after(kv->key, r->config.prefix),
		.key_len = kv->key_len - strlen(r->config.prefix),
		.value = kv->value,
		.value_len = kv->value_len,
		.mod_revision = kv->mod_revision};
	const struct store_kv *cached = own.key ? replica_get(r->config.cache, own.key) : NULL;

	if (own.key)
		fork_facts_add(&facts->etcd, &own);
	return cached && cached->mod_revision == facts->cache.place.revision &&
	       cached->mod_revision == own.mod_revision && cached->value_len == own.value_len &&
	       memcmp(cached->value, own.value, own.value_len) == 0;
}

static void recovery_on_probed(const struct etcd_result *result, void *arg)
{
	struct recovery *r = arg;
	const struct etcd_reply *reply = result->reply;
	const struct store_mark *mark = replica_loaded_from(r->config.cache);
	struct recovery_facts facts = {
		.cluster_id = mark ? mark->cluster_id : 0,
		.epoch = r->config.epoch,
		.restored = r->config.revision,
		.cached = replica_revision(r->config.cache),
		.newest = r->config.newest,
	};

	if (!recovery_succeeded(r, result))
		return;
	if (reply->n_ops != READS) {
		recovery_on_error(r, "cannot parse etcd's response");
		return;
	}
	replica_each_below(r->config.cache, KEY_WRITES, recovery_on_cached, &facts.cache);
	replica_each_below(r->config.cache, KEY_ETCD, recovery_on_cached, &facts.cache);
	for (size_t op = 0; op < READS; op++) {
		for (size_t i = 0; i < reply->ops[op].n_kvs; i++) {
			if (recovery_read_key(r, &reply->ops[op].kvs[i], &facts) &&
				op == READ_WRITES)
				facts.has_last_write = true;
		}
	}
	facts.is_member = recovery_is_member(r, reply);
	recovery_take_step(r, recovery_core_probed(&r->core, loop_now(r->config.loop), &facts));
}

static void recovery_probe(struct recovery *r)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *member = xasprintf(KEY_MEMBERS "%s", r->config.identity->name);
	const char *const paths[READS] = {[READ_COLLECTIVE] = KEY_COLLECTIVE,
		[READ_MEMBER] = member,
		[READ_WRITES] = KEY_WRITES,
		[READ_FORK] = KEY_ETCD_FORK,
		[READ_RESCUED] = KEY_ETCD_RESCUED,
		[READ_ORIGIN] = KEY_ETCD_ORIGIN};

	recovery_end_pass(r);
	if (replica_loading(r->config.cache)) {
		recovery_after(r, RETRY, recovery_probe);
		return;
	}
	for (size_t i = 0; i < READS; i++) {
		CLEANUP(freep) char *key = recovery_key(r, paths[i]);

		if (i == READ_WRITES)
			etcd_txn_get_prefix(txn, ETCD_THEN, key);
		else
			etcd_txn_get(txn, ETCD_THEN, key);
	}
	recovery_commit(r, txn, recovery_on_probed);
}

/* ---- life ---- */

struct recovery *recovery_new(const struct recovery_config *config)
{
	struct recovery *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	r->timer = loop_timer_new(config->loop, "recovery", recovery_on_timer, r);
	recovery_after(r, 0, recovery_probe);
	return r;
}

void recovery_free(struct recovery *r)
{
	if (!r)
		return;
	etcd_cancel(r->call);
	recovery_end_pass(r);
	loop_timer_free(r->timer);
	free(r);
}
