#include "config.h"
#include "command/leaving.h"

#include <errno.h>
#include <stdlib.h>

#include "command/env.h"
#include "local/peering.h"
#include "accounts/accounts.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "command/command.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/departure.h"
#include "core/roster.h"
#include "database/database.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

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
		etcd.replicas += !own && *m->client && (!m->learner || active);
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
	return departure_check_join(&d, loop_now(env->rt->loop), err);
}

int leaving_check_deletion(const struct command_env *env, const char *server, struct err *err)
{
	struct departure_etcd etcd;

	if (!env->parts->cluster)
		return 0;
	etcd = leaving_etcd(env, server);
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
	return xasprintf(
		"the others still need the etcd on %s: leave it on until collective show -v "
		"no longer lists it under etcd members",
		server);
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

	return !replica_loading(member_replica(env->parts->member)) && !file_exists(log);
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
			"this server has no data of its collective, neither in etcd nor as a copy: "
			"to join all the same, remove %s/" INSTALL_BUNDLE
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
