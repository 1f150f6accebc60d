#include "config.h"
#include "members/leaving.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "command/env.h"
#include "local/peering.h"
#include "accounts/accounts.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/links.h"
#include "command/command.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/departure.h"
#include "core/roster.h"
#include "database/database.h"
#include "etcd/health.h"
#include "health/health.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "write/change.h"

#define CLAIM_TIMEOUT (8 * USEC_PER_SEC)

/* ---- the facts for core/departure.h ---- */

static struct departure_etcd leaving_etcd(const struct command_env *env, const char *server)
{
	const struct etcd_members_record *members = cluster_members(env->parts->cluster);
	struct departure_etcd etcd = {.server = server, .known = members->n > 0};

	for (size_t i = 0; i < members->n; i++) {
		const struct etcd_record_member *m = &members->at[i];
		const struct roster_member *host =
			roster_find(member_roster(env->parts->member), m->host);
		bool own = text_eq(m->host, server), active = host && host->is_active;

		/* one that has never started has no data, and a learner may be gone without anybody missing it */
		if (!own && host && host->present && *m->client && (!m->learner || active)) {
			etcd.replicas++;
			etcd.keeper = !etcd.keeper || active ? m->host : etcd.keeper;
			etcd.keeper_active |= active;
		}
		if (m->learner)
			continue;
		etcd.voters++;
		etcd.votes |= own;
		etcd.active += !own && active;
	}
	return etcd;
}

static struct departure leaving_facts(const struct command_env *env)
{
	const struct member *member = env->parts->member;
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = roster_list(member_roster(member), 0, NULL, all, ROSTER_MAX);
	struct departure d = {
		.etcd = leaving_etcd(env, member_name(member)),
		.alone = env->rt->identity->bundle->alone,
		.removed = member_removed(member) != NULL,
		.starting = member_starting(member),
		.settled = member_settled(member),
		.quorum = member_quorum(member),
		.etcd_runs = cluster_etcd_runs(env->parts->cluster),
		.quorum_at = member_quorum_at(member),
		.silent_since = peering_silent_since(env->peering),
	};

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (text_eq(all[i]->name, d.etcd.server))
			continue;
		if (!all[i]->is_active) {
			d.any_offline = true;
			d.offline_at = MAX(d.offline_at, all[i]->since);
		} else if (!d.other) {
			d.other = all[i]->name;
		}
	}
	return d;
}

bool leaving_takes_time(const struct command_env *env, usec_t waited)
{
	struct departure d;

	if (!env->parts->member || !env->parts->cluster)
		return false;
	d = leaving_facts(env);
	return departure_is_pending(&d, waited, loop_now(env->rt->loop));
}

int leaving_check(const struct command_env *env, struct err *err)
{
	struct departure d;

	if (!env->parts->member || !env->parts->cluster)
		return 0;
	d = leaving_facts(env);
	if (d.quorum && links_check(env->parts->member, health_table(env->parts->health),
				cluster_members(env->parts->cluster), d.etcd.server, err) < 0)
		return -EBUSY;
	return departure_check_join(&d, loop_now(env->rt->loop), err);
}

int leaving_check_deletion(const struct command_env *env, const char *server,
	char ret_keeper[NAME_MAX_LEN + 1], struct err *err)
{
	struct departure_etcd etcd;

	*ret_keeper = '\0';
	if (!env->parts->cluster)
		return 0;
	etcd = leaving_etcd(env, server);
	if (etcd.votes && etcd.keeper)
		snprintf(ret_keeper, NAME_MAX_LEN + 1, "%s", etcd.keeper);
	if (links_check(env->parts->member, health_table(env->parts->health),
		    cluster_members(env->parts->cluster), server, err) < 0)
		return -EBUSY;
	return departure_check_deletion(&etcd, err);
}

char *leaving_still_needed(const struct command_env *env, const char *server)
{
	struct departure_etcd etcd;

	if (!env->parts->cluster)
		return NULL;
	etcd = leaving_etcd(env, server);
	if (!departure_breaks_quorum(&etcd))
		return NULL;
	return xasprintf("the other members still need the etcd on %s: leave it running until "
			 "collective show -v no longer lists it under etcd members",
		server);
}

/* ---- the claim of a voter ---- */

struct leaving_claim {
	struct loop *loop;
	struct etcd_health *table;
	struct etcd_health_request *round;
	struct member *member;
	struct departure_etcd etcd;
	struct {
		char name[NAME_MAX_LEN + 1];
		uint64_t id;
		enum server_state state;
		int64_t active_rev; /* mod_revision of its active key; 0: it is not counted on */
	} others[ETCD_RECORD_MEMBERS_MAX]; /* the other voters */
	size_t n;
	struct change *change;
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

static char *leaving_key(const struct member *member, const char *folder, const char *name)
{
	return xasprintf("%s%s%s", member_prefix(member), folder, name);
}

static struct etcd_txn *claim_build(void *arg)
{
	const struct leaving_claim *c = arg;
	CLEANUP(freep) char *own = leaving_key(c->member, KEY_ETCD_LEAVING, member_name(c->member));
	struct etcd_txn *txn = etcd_txn_new();
	struct coord_fence fence;

	for (size_t i = 0; i < c->n; i++) {
		CLEANUP(freep) char *active = leaving_key(c->member, KEY_ACTIVE, c->others[i].name);
		CLEANUP(freep)
		char *claim = leaving_key(c->member, KEY_ETCD_LEAVING, c->others[i].name);

		if (c->others[i].active_rev) {
			etcd_txn_if_mod(txn, active, ETCD_EQUAL, c->others[i].active_rev);
			etcd_txn_if_mod(txn, claim, ETCD_LESS, c->others[i].active_rev);
		}
		etcd_txn_get(txn, ETCD_ELSE, active);
		etcd_txn_get(txn, ETCD_ELSE, claim);
	}
	member_fence(c->member, &fence);
	etcd_txn_put(txn, ETCD_THEN, own, "", 0, fence.lease);
	return txn;
}

static int claim_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct leaving_claim *c = arg;
	const char *leaver = NULL;
	size_t broken = c->n;

	if (reply->n_ops != 2 * c->n)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	c->etcd.active = 0;
	for (size_t i = 0; i < c->n; i++) {
		const struct etcd_op_reply *active = &reply->ops[2 * i], *claim = active + 1;
		int64_t revision =
			active->n_kvs && active->kvs->lease ? active->kvs->mod_revision : 0;
		bool leaves = revision && claim->n_kvs && claim->kvs->mod_revision >= revision;

		leaver = leaves ? c->others[i].name : leaver;
		c->others[i].active_rev = leaves ? 0 : revision;
		if (c->others[i].state != SERVER_WORKS) {
			c->others[i].active_rev = 0;
			broken = i;
		}
		c->etcd.active += c->others[i].active_rev > 0;
	}
	if (!leaver && broken < c->n && departure_breaks_quorum(&c->etcd))
		return err_set(err, -EBUSY,
			"the collective needs the database that this server keeps, because the "
			"etcd of %s %s: see collective status",
			c->others[broken].name, server_state_text(c->others[broken].state));
	return departure_check_claim(&c->etcd, leaver, err) < 0 ? -EBUSY : 1;
}

static void claim_on_done(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct leaving_claim *c = arg;
	struct err err = {""};

	c->change = NULL;
	if (rc < 0 && rc != -EBUSY)
		err_set(&err, rc,
			"cannot notify the current collective that this server is leaving: %s",
			why);
	c->done(rc, *err.text ? err.text : why, c->arg);
}

static void claim_on_round(const char *why UNUSED, void *arg)
{
	static const struct change_ops ops = {
		.build = claim_build, .verdict = claim_verdict, .done = claim_on_done};
	struct leaving_claim *c = arg;

	c->round = NULL;
	for (size_t i = 0; i < c->n; i++) {
		c->others[i].state = etcd_health_find(c->table, c->others[i].id)->verdict.state;
		/* This fails the first transaction, whose reply shows whether that voter is leaving too. */
		if (c->others[i].state != SERVER_WORKS)
			c->others[i].active_rev = INT64_MAX;
	}
	c->change = change_new(c->loop, member_etcd(c->member), CLAIM_TIMEOUT, &ops, c);
}

struct leaving_claim *leaving_claim_new(
	const struct command_env *env, void (*done)(int rc, const char *why, void *arg), void *arg)
{
	const struct etcd_members_record *members;
	struct leaving_claim *c;
	struct departure d;

	if (!env->parts->member || !env->parts->cluster)
		return NULL;
	d = leaving_facts(env);
	if (!departure_needs_claim(&d))
		return NULL;
	c = xcalloc(1, sizeof(*c));
	*c = (struct leaving_claim){
		.loop = env->rt->loop,
		.table = health_table(env->parts->health),
		.member = env->parts->member,
		.etcd = d.etcd,
		.done = done,
		.arg = arg,
	};
	members = cluster_members(env->parts->cluster);
	for (size_t i = 0; i < members->n; i++) {
		const struct etcd_record_member *m = &members->at[i];
		const struct roster_member *host = roster_find(member_roster(c->member), m->host);

		if (m->learner || !host || !host->is_active || text_eq(m->host, d.etcd.server))
			continue;
		memcpy(c->others[c->n].name, host->name, sizeof(host->name));
		c->others[c->n].id = m->id;
		c->others[c->n++].active_rev = host->active.mod_rev;
	}
	c->round = etcd_health_request(c->table, ETCD_ROUND_LISTED, claim_on_round, c);
	return c;
}

void leaving_claim_free(struct leaving_claim *c)
{
	if (!c)
		return;
	etcd_health_cancel(c->round);
	change_free(c->change);
	free(c);
}

static void leaving_on_withdrawn(const struct etcd_result *result, void *arg UNUSED)
{
	if (result->outcome != ETCD_OK)
		log_warning("join",
			"the other voters count this server as leaving until collectived is "
			"restarted: %s",
			result->text);
}

void leaving_withdraw(const struct command_env *env)
{
	static const struct etcd_call_options options = {.timeout = CLAIM_TIMEOUT};
	struct member *member = env->parts->member;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep)
	char *key = member ? leaving_key(member, KEY_ETCD_LEAVING, member_name(member)) : NULL;

	if (!member)
		return;
	etcd_txn_delete(txn, ETCD_THEN, key);
	/* the call belongs to the client, which completes it at the latest when it is freed */
	etcd_commit(member_etcd(member), txn, &options, leaving_on_withdrawn, NULL);
}

/* ---- its nodes ---- */

/* Others of its collective are there, or have deleted this server: they have the nodes. Without quorum it only remembers
 * them. */
static bool leaving_has_others(const struct member *member)
{
	const struct roster *roster = member_roster(member);
	const struct roster_member *own = roster_find(roster, member_name(member));
	unsigned active = roster_list(roster, ROSTER_ACTIVE, NULL, NULL, 0);

	return member_removed(member) ||
	       (member_quorum(member) && active > (own && own->is_active));
}

/* Neither etcd nor the copy has anything that could be loaded. */
static bool leaving_has_lost_all(const struct command_env *env)
{
	CLEANUP(freep)
	char *log = file_join(env->rt->conf->paths.etcd_dir, CLUSTER_DATA "/member/wal");

	return !replica_loading(member_replica(env->parts->member)) && file_is_missing(log);
}

int leaving_count_own(const struct command *cmd, struct leaving_own *ret, struct err *err)
{
	const struct command_env *env = cmd->env;
	CLEANUP(freep) uint32_t *groups = NULL;
	const struct db *db;

	if (!env->parts->member || !env->rt->identity->bundle->own_etcd ||
		leaving_has_others(env->parts->member))
		return 0;
	db = command_db(cmd, err);
	if (!db && leaving_has_lost_all(env))
		return err_set(err, -ENODATA,
			"this server has no data from its collective in etcd or in its cache: to "
			"join anyway, remove %s/" INSTALL_BUNDLE
			", restart collectived, and join again",
			env->rt->conf->paths.config_dir);
	if (!db)
		return -EAGAIN;
	ret->nodes = bitset_count(db_nodes(db));
	/* every server has the group `everything` */
	ret->groups = db_groups_sorted(db, &groups) - 1;
	for (enum account_kind kind = ACCOUNT_USER; kind <= ACCOUNT_GROUP; kind++) {
		CLEANUP(json_freep)
		json *names = accounts_names(database_accounts(env->database), kind);

		ret->accounts += json_count(names);
	}
	return 0;
}
