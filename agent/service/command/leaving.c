#include "config.h"
#include "command/leaving.h"

#include <errno.h>
#include <stdlib.h>

#include "command/env.h"
#include "local/peering.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "command/command.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

/* So long etcd or the other members have to be away before they count as lost. An election, a change of etcd's members and
 * the news of a deletion take less. */
#define LOST_AFTER (30 * USEC_PER_SEC)

/* ---- its collective ---- */

/* Another active member; NULL: there is none. */
static const struct roster_member *leaving_other(const struct command_env *env)
{
	const struct roster_member *active[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(env->parts->member), ROSTER_ACTIVE, NULL, active, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (!text_eq(active[i]->name, member_name(env->parts->member)))
			return active[i];
	}
	return NULL;
}

static bool leaving_other_has_just_gone(const struct command_env *env)
{
	const struct roster_member *offline[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(env->parts->member), ROSTER_OFFLINE, NULL, offline, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (!text_eq(offline[i]->name, member_name(env->parts->member)) &&
			loop_now(env->rt->loop) - offline[i]->since < LOST_AFTER)
			return true;
	}
	return false;
}

/* The collective looks lost, but may only be interrupted. When etcd returns, the leases of all members may have ended. */
static bool leaving_is_in_doubt(const struct command_env *env)
{
	if (env->rt->identity->bundle->alone || member_removed(env->parts->member))
		return false;
	if (member_quorum(env->parts->member))
		return !leaving_other(env) && leaving_other_has_just_gone(env);
	return !peering_silent_since(env->peering) ||
	       loop_now(env->rt->loop) - peering_silent_since(env->peering) < LOST_AFTER;
}

/* ---- its etcd ---- */

/* What etcd has without the server. */
struct rest {
	bool votes;	 /* the server is one of the voters */
	unsigned copies; /* other members of etcd that have the data */
	unsigned voters; /* with the server */
	unsigned there;	 /* voters on other members that are active */
};

static struct rest leaving_rest(const struct command_env *env, const char *server)
{
	const struct etcd_members_record *members = cluster_members(env->parts->cluster);
	struct rest rest = {.copies = 0};

	for (size_t i = 0; i < members->n; i++) {
		const struct etcd_record_member *m = &members->at[i];
		const struct roster_member *host =
			roster_find(member_roster(env->parts->member), m->host);
		bool own = text_eq(m->host, server);

		/* one that has never started has none, and a learner may be gone without anybody missing it */
		rest.copies += !own && *m->client && (!m->learner || (host && host->is_active));
		if (m->learner)
			continue;
		rest.voters++;
		rest.votes |= own;
		rest.there += !own && host && host->is_active;
	}
	return rest;
}

/* With an empty list no server would seem to be needed. */
static int leaving_check_list(const struct command_env *env, struct err *err)
{
	if (cluster_members(env->parts->cluster)->n)
		return 0;
	return err_set(err, -EBUSY,
		"the leader has not told yet which servers keep the database: run the same command "
		"again when collective show -v lists etcd members");
}

/* The others seem to have a majority without this voter. One of them that has just left still has its lease. */
static bool leaving_counts_on_others(const struct command_env *env)
{
	const struct rest rest = leaving_rest(env, member_name(env->parts->member));

	return rest.votes && 2 * rest.there > rest.voters;
}

bool leaving_takes_time(const struct command_env *env, usec_t waited)
{
	const struct member *member = env->parts->member;

	if (!member || !env->parts->cluster)
		return false;
	if (member_removed(member))
		return cluster_etcd_runs(env->parts->cluster);
	if (member_starting(member) || leaving_is_in_doubt(env))
		return true;
	return member_quorum(member) &&
	       (!member_settled(member) || leaving_check_list(env, NULL) < 0 ||
		       (waited < LOST_AFTER && leaving_counts_on_others(env)));
}

int leaving_check_deletion(const struct command_env *env, const char *server, struct err *err)
{
	struct rest rest;

	if (!env->parts->cluster)
		return 0;
	if (leaving_check_list(env, err) < 0)
		return -EBUSY;
	rest = leaving_rest(env, server);
	if (!rest.votes || rest.copies)
		return 0;
	return err_set(err, -EBUSY,
		"%s alone keeps the database of this collective: collective show says why no other "
		"server has a copy; mend that first",
		server);
}

char *leaving_still_needed(const struct command_env *env, const char *server)
{
	struct rest rest;

	if (!env->parts->cluster)
		return NULL;
	rest = leaving_rest(env, server);
	if (!rest.votes || 2 * rest.there > rest.voters)
		return NULL;
	return xasprintf(
		"the others still need the etcd on %s: leave it on until collective show -v "
		"no longer lists it under etcd members",
		server);
}

static int leaving_check_removed(const struct command_env *env, struct err *err)
{
	usec_t quorum_at = member_quorum_at(env->parts->member);
	bool alive = member_quorum(env->parts->member) ||
		     (quorum_at && loop_now(env->rt->loop) - quorum_at < LOST_AFTER);

	if (!alive || !cluster_etcd_runs(env->parts->cluster))
		return 0;
	return err_set(err, -EBUSY,
		"the former collective of this server still needs its etcd: try again when "
		"collective show there lists other servers with the database");
}

int leaving_check(const struct command_env *env, struct err *err)
{
	const struct roster_member *other;
	const char *name;
	struct rest rest;

	if (!env->parts->member || !env->parts->cluster)
		return 0;
	if (leaving_is_in_doubt(env))
		return err_set(err, -EBUSY,
			"the present collective of this server comes and goes, and may still need "
			"it: collective show tells which servers are missing; mend that, or switch "
			"them off, and join again");
	if (member_removed(env->parts->member))
		return leaving_check_removed(env, err);
	if (!member_quorum(env->parts->member))
		return 0;
	if (leaving_check_list(env, err) < 0)
		return -EBUSY;
	name = member_name(env->parts->member);
	rest = leaving_rest(env, name);
	other = leaving_other(env);
	if (!rest.votes || !other || 2 * rest.there > rest.voters)
		return 0;
	if (leaving_check_deletion(env, name, err) < 0)
		return -EBUSY;
	if (rest.voters > 1)
		return err_set(err, -EBUSY,
			"%s needs the database that this server keeps for their collective, "
			"because another one that keeps it is off: collective show names it",
			other->name);
	return err_set(err, -EBUSY,
		"%s needs the database that this server keeps for their collective: to leave it, "
		"stop collectived here, run 'collective delete %s' on %s, start collectived, and "
		"join again",
		other->name, name, other->name);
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
	return 0;
}
