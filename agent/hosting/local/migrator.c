#include "config.h"
#include "local/migrator.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "cluster/local.h"
#include "cluster/next_bundle.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/release.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "identity/keyring.h"
#include "io/loop.h"
#include "io/worker.h"
#include "local/builtin_etcd.h"
#include "local/env.h"
#include "local/peering.h"
#include "member/member.h"
#include "member/moving.h"
#include "member/reach.h"
#include "member/registry.h"
#include "migration/migration.h"
#include "model/keys.h"
#include "peers/peers.h"
#include "record/etcd_records.h"
#include "record/history.h"
#include "record/orders.h"
#include "trust/seal.h"

#define LOOK_PERIOD  USEC_PER_SEC
#define FOLLOW_LIMIT (60 * USEC_PER_SEC) /* for a member to work with the next etcd */

struct migrator {
	const struct local_env *env;
	struct builtin_etcd *etcd;
	struct peering *peering;
	struct loop_timer *timer; /* for what waits for a time */
	usec_t attached_at;
	char actor[HISTORY_WHO_MAX]; /* of the latest migration */
	/* The migration that this server carries out; all are NULL or 0 if there is none. */
	const struct migrator_ops *ops; /* NULL: nobody waits for it */
	void *arg;
	struct worker_job *job; /* reads the configuration */
	struct conf *conf;	/* read anew */
	struct bundle *next;
	struct fanout *reach;
	struct migration *migration;
	bool announced;	  /* its key was here */
	unsigned epoch;	  /* it has moved: the membership starts again with this one */
	usec_t follow_by; /* until then it has to work with the next etcd */
	/* What all members do. */
	bool refused;		/* the bundle in etcd/moved can't be used, and that was logged */
	usec_t followed_at;	/* last look at it */
	struct etcd_call *call; /* removes this member's former key */
	bool leftover;		/* this server has data of an etcd that is not the collective's */
	bool discards;		/* also names that request: a start may be queued behind it */
};

/* ---- whether the collective may move ---- */

/* -EPERM: a member could not follow. -EBUSY: something else is under way that takes long. The texts have the remedy. */
static int migrator_check(struct err *err, void *arg)
{
	const struct migrator *m = arg;
	const struct local_env *env = m->env;
	const struct rekey_change *change = keyring_change(env->keyring, NULL);
	const struct roster_member *all[ROSTER_MAX];
	const unsigned n =
		roster_list(member_roster(env->member), ROSTER_ACTIVE, NULL, all, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (release_check(all[i]->name, all[i]->version, err) < 0)
			return -EPERM;
	}
	if (keyring_behind(env->keyring) || (change && change->stage != REKEY_DONE))
		return err_set(err, -EBUSY,
			"the collective key is being changed (collective rekey --status): try "
			"again "
			"afterwards");
	if (orders_rebalance(env->orders))
		return err_set(err, -EBUSY, "nodes are being rebalanced: try again afterwards");
	if (env->restoring(env->arg))
		return err_set(err, -EBUSY, "a backup is being restored: try again afterwards");
	return 0;
}

struct stray_search {
	const struct local_env *env;
	char configured[NEXT_BUNDLE_CONFIGURED_MAX]; /* in this server's collective.conf */
	char names[512];
};

static void migration_on_host(const struct store_kv *kv, void *arg)
{
	struct stray_search *search = arg;
	const struct local_env *env = search->env;
	const size_t skip = strlen(KEY_ETCD_HOSTS);
	CLEANUP(freep) char *name = xstrndup(kv->key + skip, kv->key_len - skip);
	const struct roster_member *member = roster_find(member_roster(env->member), name);
	struct etcd_host_record host;
	size_t len = strlen(search->names);

	if (!member || !member->valid || text_eq(name, env->rt->identity->name) ||
		etcd_host_decode(&host, kv->value, kv->value_len, NULL) < 0 || !*host.configured ||
		text_eq(host.configured, search->configured))
		return;
	snprintf(search->names + len, sizeof(search->names) - len, "%s%s", len ? ", " : "", name);
}

/* conf: names the etcd to which the collective is to move. -EPERM: other members have another one in their collective.conf,
 * which has no effect now, but would have after the move. */
[[nodiscard]] static int migration_check_conf(
	const struct local_env *env, const struct conf *conf, struct err *err)
{
	struct stray_search search = {.env = env};

	next_bundle_configured(conf, search.configured);
	replica_each_below(member_replica(env->member), KEY_ETCD_HOSTS, migration_on_host, &search);
	if (!*search.names)
		return 0;
	return err_set(err, -EPERM,
		"collective.conf on %s specifies a different etcd: remove etcd.endpoints and the "
		"related settings there, and restart collectived",
		search.names);
}

/* ---- whether the members reach the new etcd ---- */

static void migrator_on_reach(int rc, int connect_rc, const char *why, void *arg)
{
	struct fanout_question *q = arg;
	const struct migrator *m = q->arg;
	const struct runtime *rt = m->env->rt;
	const struct roster_member *from = roster_find(member_roster(m->env->member), q->member);
	const int port = rt->conf->etcd.client_port;
	struct err err = {""};

	if (rc == -EREMOTEIO)
		reach_report(rt->conf, q->member, from ? from->address : NULL, rt->identity->name,
			true, port, connect_rc, why, ERR_TEXT_MAX, &err);
	else if (rc < 0)
		err_set(&err, rc,
			"cannot ask %s whether it can reach the required port %d/tcp on %s: %s",
			q->member, port, rt->identity->name, why);
	fanout_end(q, rc, err.text);
}

static void migrator_cancel_reach(struct fanout_question *q)
{
	peers_cancel(q->call);
}

/* Asks the active members whether they reach the etcd that this server has started, before the collective moves there. A
 * firewall that nobody has changed yet would cut them off. */
static void migrator_ask_reach(struct migrator *m, loop_fn *done)
{
	const struct runtime *rt = m->env->rt;
	const struct roster_member *members[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(m->env->member), ROSTER_ACTIVE, NULL, members, ROSTER_MAX);

	m->reach = fanout_new(&(struct fanout_config){
		.loop = rt->loop, .cancel = migrator_cancel_reach, .done = done, .arg = m});
	peering_need(m->peering);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		struct fanout_question *q;

		if (text_eq(members[i]->name, rt->identity->name))
			continue;
		q = fanout_add(m->reach, members[i]->name, m);
		q->call = peers_ask_reach(*m->env->peers, q->member, rt->address,
			rt->conf->etcd.client_port, migrator_on_reach, q);
	}
}

/* ---- the order ---- */

static bool migrator_runs(const struct migrator *m)
{
	return m->job || m->next;
}

static void migrator_end(struct migrator *m, int rc, const char *why)
{
	const struct migrator_ops *ops = TAKE(m->ops);
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	fanout_free(TAKE(m->reach));
	migration_free(TAKE(m->migration));
	bundle_free(TAKE(m->next));
	conf_free(TAKE(m->conf));
	m->epoch = 0;
	if (rc < 0 && rc != -ECANCELED)
		log_warning("etcd", "the migration to another etcd failed: %s", text.text);
	/* its key or its etcd may be left */
	if (m->env->member)
		loop_timer_after(m->timer, 0);
	if (ops)
		ops->done(rc, text.text, m->arg);
}

/* ---- carrying it out ---- */

static void migrator_on_progress(const char *doing, size_t keys, void *arg)
{
	const struct migrator *m = arg;

	if (m->ops)
		m->ops->progress(doing, keys, m->arg);
}

static void migrator_on_done(int rc, const char *why, void *arg)
{
	struct migrator *m = arg;
	const struct local_env *env = m->env;
	CLEANUP(secret_freep) char *text = NULL;
	struct err err = {""};

	if (rc != 0) {
		migrator_end(m, rc, why);
		return;
	}
	log_info("etcd", "the collective has moved to another etcd");
	m->follow_by = loop_now(env->rt->loop) + FOLLOW_LIMIT + migration_allowance(m->migration);
	migration_free(TAKE(m->migration));
	m->epoch = m->next->epoch;
	loop_timer_after(m->timer, LOOK_PERIOD);
	/* those that this agent was started with may be of an earlier etcd */
	if (m->conf)
		conf_take_bundle(env->rt->conf, m->conf);
	/* the watch will bring it, too */
	if (bundle_encode(m->next, &text, &err) == 0)
		peering_take_bundle(m->peering, text, "the migration");
}

static void migrator_run(struct migrator *m)
{
	const struct local_env *env = m->env;
	const struct migration_config config = {
		.rt = env->rt,
		.conf = m->conf ? m->conf : env->rt->conf,
		.member = env->member,
		.actor = m->actor,
		.bundle = m->next,
		.check = migrator_check,
		.progress = migrator_on_progress,
		.done = migrator_on_done,
		.arg = m,
	};
	struct err err = {""};
	int rc = migration_new(&m->migration, &config, &err);

	m->announced = false;
	if (rc < 0)
		migrator_end(m, rc, err.text);
}

static void migrator_on_reached(void *arg)
{
	struct migrator *m = arg;
	const struct fanout_question *failure = fanout_failure(m->reach);

	if (failure) {
		migrator_end(m, -EHOSTUNREACH, failure->error.text);
		return;
	}
	fanout_free(TAKE(m->reach));
	migrator_run(m);
}

static void migrator_on_started(int rc, const char *why, void *arg)
{
	struct migrator *m = arg;

	m->leftover = true;
	if (rc == -ECANCELED)
		return;
	if (rc < 0)
		migrator_end(m, rc, why);
	else
		migrator_ask_reach(m, migrator_on_reached);
}

static int migrator_begin_own(struct migrator *m, struct err *err)
{
	const struct local_env *env = m->env;
	const struct home_choice own = own_address_preview(env->rt);
	CLEANUP(freep) char *url = local_etcd_url(own.next, env->rt->conf->etcd.client_port);
	int rc = next_bundle_own(
		&m->next, env->rt->identity->bundle, url, member_prefix(env->member), err);

	if (rc < 0)
		return rc;
	builtin_etcd_start(m->etcd, m->next, migrator_on_started, m);
	return 0;
}

/* ---- collective.conf ---- */

struct reading {
	struct migrator *m; /* not for the worker thread */
	char *path;
	struct conf *conf;
	struct conf_problems problems;
};

static int reading_run(void *data, struct err *err)
{
	struct reading *reading = data;
	int rc = conf_load(&reading->conf, reading->path, true, &reading->problems);

	return rc < 0 ? err_set(err, rc, "%s", reading->problems.at[0].text) : 0;
}

static void reading_free(void *data)
{
	struct reading *reading = data;

	conf_free(reading->conf);
	free(reading->path);
	free(reading);
}

static void migrator_on_read(int rc, const char *why, void *arg)
{
	struct reading *reading = arg;
	struct migrator *m = reading->m;
	struct err err = {""};

	m->job = NULL;
	if (rc < 0) {
		migrator_end(m, rc, why);
		return;
	}
	m->conf = TAKE(reading->conf);
	rc = next_bundle_external(&m->next, m->env->rt->identity->bundle, m->conf, &err);
	if (rc == 0)
		rc = migration_check_conf(m->env, m->conf, &err);
	if (rc < 0)
		migrator_end(m, rc, err.text);
	else
		migrator_run(m);
}

static void migrator_read(struct migrator *m)
{
	struct reading *reading = xcalloc(1, sizeof(*reading));

	reading->m = m;
	reading->path = xstrdup(m->env->rt->config_path);
	m->job = worker_submit(
		m->env->rt->worker, reading_run, reading, reading_free, migrator_on_read, reading);
}

int migrator_begin(struct migrator *m, bool own, const char *actor, const struct migrator_ops *ops,
	void *arg, struct err *err)
{
	const struct local_env *env = m->env;
	int rc = registry_may_write(env->member, err);

	if (rc == 0)
		rc = migrator_check(err, m);
	if (rc < 0)
		return rc;
	if (env->rt->identity->bundle->own_etcd == own)
		return err_set(err, -EALREADY, "%s",
			own ? "the collective already uses the built-in etcd"
			    : "the collective already uses an external etcd: "
			      "docs/reference/etcd.md describes how to change its addresses");
	if (migrator_runs(m))
		return err_set(err, -EBUSY,
			"this server is already moving the collective to another etcd");
	m->ops = ops;
	snprintf(m->actor, sizeof(m->actor), "%s", actor);
	m->arg = arg;
	if (!own)
		migrator_read(m);
	else if ((rc = migrator_begin_own(m, err)) < 0)
		m->ops = NULL;
	return rc;
}

bool migrator_stop(struct migrator *m, const char *why)
{
	if (!migrator_runs(m) || m->epoch)
		return false;
	if (m->migration) {
		migration_stop(m->migration, why);
		return !migration_may_have_moved(m->migration);
	}
	worker_forget(TAKE(m->job));
	builtin_etcd_cancel(m->etcd, m);
	migrator_end(m, -ECANCELED, why);
	return true;
}

void migrator_give_up(struct migrator *m, const void *arg)
{
	if (!m->ops || m->arg != arg)
		return;
	m->ops = NULL;
	migrator_stop(m, "it was interrupted");
}

/* ---- following to the next etcd ---- */

static int migrator_open(const struct local_env *env, const char *sealed, char **ret_text,
	unsigned *ret_epoch, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;
	size_t len;
	int rc = seal_open(env->rt->identity->bundle, KEY_ETCD_MOVED, sealed, strlen(sealed),
		ret_text, &len, err);

	if (rc == 0)
		rc = bundle_parse(&bundle, *ret_text, len, err);
	if (rc == 0 && !text_eq(bundle->id, env->rt->identity->bundle->id))
		rc = err_set(err, -EINVAL, "it is for another collective");
	if (rc == 0)
		*ret_epoch = bundle->epoch;
	return rc;
}

static void migrator_follow(struct migrator *m, const char *sealed)
{
	const struct local_env *env = m->env;
	CLEANUP(secret_freep) char *text = NULL;
	unsigned epoch = 0;
	struct err err = {""};
	int rc;

	if (m->followed_at && loop_now(env->rt->loop) - m->followed_at < LOOK_PERIOD)
		return;
	m->followed_at = loop_now(env->rt->loop);
	loop_timer_after(m->timer, LOOK_PERIOD);
	rc = migrator_open(env, sealed, &text, &epoch, &err);
	if (rc == 0 && epoch > env->rt->identity->bundle->epoch) {
		peering_take_bundle(m->peering, text, "the previous etcd");
		return;
	}
	if (!m->refused && rc < 0)
		log_error("etcd",
			"the collective has moved to another etcd, but " KEY_ETCD_MOVED
			" can't be used: %s",
			err.text);
	else if (!m->refused)
		log_error("etcd", "the collective no longer uses the etcd specified in "
				  "collective.conf: remove the etcd.* options or point them at the "
				  "current etcd, and restart collectived");
	m->refused = true;
}

/* ---- what a former migration has left ---- */

static void migrator_on_removed(const struct etcd_result *result, void *arg)
{
	struct migrator *m = arg;

	m->call = NULL;
	if (result->outcome == ETCD_OK || result->outcome == ETCD_COMPARE_FAILED)
		return;
	/* all changes may be refused while the key is there */
	log_debug("etcd", KEY_ETCD_MIGRATION " can't be deleted yet: %s", result->text);
	loop_timer_after(m->timer, LOOK_PERIOD);
}

/* The agent was killed and has its lease again, or the migration could not release the key. */
static void migrator_remove_key(struct migrator *m, int64_t create)
{
	struct member *member = m->env->member;
	CLEANUP(freep) char *key = xasprintf("%s" KEY_ETCD_MIGRATION, member_prefix(member));
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_create(txn, key, ETCD_EQUAL, create);
	etcd_txn_delete(txn, ETCD_THEN, key);
	m->call = etcd_commit(member_etcd(member), txn, NULL, migrator_on_removed, m);
}

static void migrator_on_discarded(int rc, const char *why, void *arg)
{
	struct migrator *m = CONTAINER_OF(arg, struct migrator, discards);

	m->discards = false;
	m->leftover = builtin_etcd_has_data(m->etcd);
	if (rc < 0)
		log_debug("etcd", "the etcd on this server can't be stopped yet: %s", why);
	if (m->leftover)
		loop_timer_after(m->timer, LOOK_PERIOD);
}

/* Some members may not have read yet that the collective has left it. */
static void migrator_discard(struct migrator *m)
{
	const struct local_env *env = m->env;
	const struct roster *roster = member_roster(env->member);
	bool all = roster_complete(roster) && !roster_list(roster, ROSTER_OFFLINE, NULL, NULL, 0);

	/* an old view may not show that the collective has moved to the etcd on this server */
	if (m->discards || !member_quorum(env->member) || member_view_age(env->member) > 0)
		return;
	if (!all && loop_now(env->rt->loop) - m->attached_at < FOLLOW_LIMIT) {
		loop_timer_after(m->timer, LOOK_PERIOD);
		return;
	}
	log_info("etcd",
		"the collective uses another etcd: stopping the built-in etcd on this server");
	m->discards = true;
	builtin_etcd_discard(m->etcd, migrator_on_discarded, &m->discards);
}

/* ---- after any change ---- */

static void migrator_check_moved(struct migrator *m)
{
	const struct local_env *env = m->env;

	if (env->rt->identity->bundle->epoch >= m->epoch && member_quorum(env->member) &&
		member_settled(env->member))
		migrator_end(m, 0, "");
	else if (loop_now(env->rt->loop) >= m->follow_by)
		migrator_end(m, -EINPROGRESS,
			"the collective has moved to the other etcd, but this member cannot reach "
			"it yet: see collective show -v");
	else
		loop_timer_after(m->timer, LOOK_PERIOD);
}

static void migrator_check_key(struct migrator *m, const struct migration_record *record)
{
	if (!record && m->announced)
		migration_stop(m->migration, "the migration was stopped by an administrator, or "
					     "this member lost its lease");
	m->announced = record != NULL;
}

void migrator_changed(struct migrator *m)
{
	const struct local_env *env = m->env;
	const struct migration_record *record;
	const char *moved;
	int64_t create;

	if (!env->member || env->rt->stopping)
		return;
	if (m->epoch)
		migrator_check_moved(m);
	moved = moving_moved(member_moving(env->member));
	record = moving_record(member_moving(env->member), &create);
	/* the watch may show it before the migration has got its answer */
	if (m->migration) {
		if (!moved)
			migrator_check_key(m, record);
	} else if (moved)
		migrator_follow(m, moved);
	else if (record) {
		if (text_eq(record->by, env->rt->identity->name) && !m->call)
			migrator_remove_key(m, create);
	} else if (m->leftover && !migrator_runs(m))
		/* without the key no late request can move the collective there any more */
		migrator_discard(m);
}

static void migrator_on_timer(void *arg)
{
	migrator_changed(arg);
}

/* ---- life ---- */

void migrator_attach(struct migrator *m)
{
	const struct local_env *env = m->env;

	m->attached_at = loop_now(env->rt->loop);
	m->followed_at = 0;
	m->refused = false;
	m->leftover = !env->rt->identity->bundle->own_etcd && builtin_etcd_has_data(m->etcd);
}

void migrator_detach(struct migrator *m)
{
	/* after the move this is what has to come */
	bool lost = migrator_runs(m) && !m->epoch;

	etcd_cancel(TAKE(m->call));
	builtin_etcd_cancel(m->etcd, m);
	builtin_etcd_cancel(m->etcd, &m->discards);
	worker_forget(TAKE(m->job));
	if (lost && m->migration && migration_may_have_moved(m->migration))
		migrator_end(m, -EINPROGRESS, MIGRATION_UNKNOWN);
	else if (lost)
		migrator_end(m, -ESHUTDOWN, "the membership changed during the operation");
}

struct migrator *migrator_new(
	const struct local_env *env, struct builtin_etcd *etcd, struct peering *peering)
{
	struct migrator *m = xcalloc(1, sizeof(*m));

	m->env = env;
	m->etcd = etcd;
	m->peering = peering;
	m->timer = loop_timer_new(env->rt->loop, "migration", migrator_on_timer, m);
	return m;
}

void migrator_free(struct migrator *m)
{
	if (!m)
		return;
	fanout_free(m->reach);
	migration_free(m->migration);
	bundle_free(m->next);
	conf_free(m->conf);
	loop_timer_free(m->timer);
	free(m);
}
