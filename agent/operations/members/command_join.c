/*
 * join: member/joiner.h redeems the invitation and installs the bundle. Then the agent becomes a member, and the join
 * succeeds when it is active, so that a `collective show` right after the join lists it.
 *
 * A member without quorum first asks the named server for its bundle. If both are of one collective, and this one was only
 * off while the voters were replaced, it becomes active again without an invitation, and has no nodes of its own to lose.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "command/env.h"
#include "join/join_listener.h"
#include "local/peering.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/versions.h"
#include "command/commands.h"
#include "members/leaving.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/joiner.h"
#include "member/member.h"
#include "member/reach.h"
#include "peers/peers.h"
#include "supervisor/installed.h"

#define JOINED_LIMIT (20 * USEC_PER_SEC) /* beyond member.ttl, for which a former lease may last */
#define RETURN_LIMIT (20 * USEC_PER_SEC) /* from a later bundle until this member is active */
#define SILENT_WAIT  (2 * USEC_PER_SEC)	 /* a longer one is reported */

struct join {
	struct command *cmd;
	struct leaving_claim *claim;
	struct joiner *joiner;
	bool begun;		    /* join_begin() was called */
	const char *server, *token; /* of the message; token NULL: if_needed, and none was given */
	struct installed *etcd; /* the etcd that is installed on this server; NULL: not needed */
	usec_t searched_at;	/* when the server was asked for its bundle; 0: it was not */
	bool made_certificate;
	bool claimed;		   /* the other voters may count this server as leaving */
	bool installs;		   /* the files of the other collective; then it does leave */
	char *new_key;		   /* a warning; NULL: the key was not replaced */
	struct err waiting;	   /* for what */
	struct loop_timer *report; /* NULL: the client reads one answer only */
};

static struct join *join_of(const struct command *cmd)
{
	return cmd->work;
}

static void join_done(void *work)
{
	struct join *join = work;

	leaving_claim_free(join->claim);
	joiner_free(join->joiner);
	if (join->claimed && !join->installs)
		leaving_withdraw(join->cmd->env);
	installed_free(join->etcd);
	free(join->new_key);
	loop_timer_free(join->report);
}

static void join_on_report(void *arg)
{
	struct command *cmd = arg;

	command_send(cmd, "waiting", json_new_str(join_of(cmd)->waiting.text));
}

static void join_waits(const char *what, void *arg)
{
	struct join *join = join_of(arg);

	if (!join->report || text_eq(join->waiting.text, what))
		return;
	err_set(&join->waiting, 0, "%s", what);
	loop_timer_after(join->report, SILENT_WAIT);
}

static void join_failed(struct command *cmd, const char *why)
{
	json *reply = json_new_object();

	json_set_str(reply, "error", why);
	if (join_of(cmd)->made_certificate)
		json_set_str(reply, "certificate", "generated");
	command_reply(cmd, reply);
}

/* The member's name comes from the invitation. Warns if it is neither member.name nor this server's host name: the token
 * may have been made for another server. */
static void join_warn_of_name(const struct command *cmd, json *warnings)
{
	const char *name = cmd->env->rt->identity->name;
	char host[256] = "";

	if (text_eq(cmd->env->rt->conf->member.name, name))
		return;
	gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = '\0';
	if (text_eq(host, name) || (text_starts(name, host) && name[strlen(host)] == '.'))
		return;
	command_note(warnings,
		"this server (host name %s) joined as %s, the name in the invitation", host, name);
}

/* Of the collective's etcd. An endpoint's version is known before the servers have published theirs. */
static struct etcd_versions join_etcd_versions(const struct command *cmd)
{
	const struct cluster *cluster = cmd->env->parts->cluster;
	struct member *member = cmd->env->parts->member;
	struct etcd_versions versions = {.old_log = false};
	struct etcd_status status;

	if (cluster)
		versions = cluster_versions(member_replica(member), cluster_members(cluster));
	etcd_status(member_etcd(member), &status);
	for (size_t i = 0; i < status.n; i++)
		etcd_versions_add(&versions, status.endpoints[i].version);
	return versions;
}

/* Warns if this server can't keep a copy of etcd's data. It is a member all the same. */
static void join_warn_of_etcd(const struct command *cmd, json *warnings)
{
	struct member *member = cmd->env->parts->member;
	const struct roster_member *own =
		member ? roster_find(member_roster(member), member_name(member)) : NULL;
	struct installed *etcd = join_of(cmd)->etcd;
	struct etcd_versions versions;

	if (!member || !cmd->env->rt->identity->bundle->own_etcd || (own && !own->voting))
		return;
	versions = join_etcd_versions(cmd);
	installed_require(etcd, &versions);
	if (!*installed_trouble(etcd))
		return;
	command_note(warnings, "%s can't host the collective's database: %s", member_name(member),
		installed_trouble(etcd));
}

static void join_stays_offline(struct command *cmd)
{
	struct member *member = cmd->env->parts->member;
	const char *why = member ? member_trouble(member) : NULL;
	CLEANUP(freep)
	char *text =
		xasprintf("this server has joined as %s, but is offline%s%s; run collective status "
			  "here for the remedy",
			cmd->env->rt->identity->name, why ? ": " : "", why ? why : "");

	join_failed(cmd, text);
}

static void join_ready(struct command *cmd, bool late)
{
	const struct member *member = cmd->env->parts->member;
	json *reply, *warnings;

	if (!member || !member_active(member)) {
		if (late || !member || member_refused(member) || member_removed(member))
			join_stays_offline(cmd);
		return;
	}
	reply = command_status_json("Success");
	warnings = json_new_array();
	if (join_of(cmd)->new_key)
		json_add_str(warnings, join_of(cmd)->new_key);
	join_warn_of_name(cmd, warnings);
	join_warn_of_etcd(cmd, warnings);
	if (json_count(warnings))
		json_set(reply, "warnings", warnings);
	else
		json_free(warnings);
	if (join_of(cmd)->made_certificate)
		json_set_str(reply, "certificate", "generated");
	command_reply(cmd, reply);
}

static void join_on_joined(const struct joiner_result *result, void *arg)
{
	struct command *cmd = arg;
	const struct command_env *env = cmd->env;
	struct err err = {""};
	int rc;

	join_of(cmd)->joiner = NULL;
	cmd->exclusive = cmd->endless = cmd->ends_with_client = false;
	cmd->stop_error = COMMANDS_STOPPING;
	join_of(cmd)->made_certificate |= result->made_certificate;
	if (result->rc < 0) {
		join_of(cmd)->installs = false;
		join_listener_hold(env->parts->join_listener, false);
		log_warning("join", "failed: %s", result->why);
		join_failed(cmd, result->why);
		return;
	}
	if (result->backup)
		log_info("join", "the former configuration is kept in %s", result->backup);
	if (result->new_key) {
		join_of(cmd)->new_key = xasprintf("this server has a new key: %s", result->new_key);
		log_warning("join", "%s", join_of(cmd)->new_key);
	}
	rc = env->restart(RESTART_JOINED, &err, env->arg);
	if (rc < 0) {
		log_error("join", "%s", err.text);
		join_failed(cmd, err.text);
		return;
	}
	log_info("join", "joined the collective %s as %s", env->rt->identity->bundle->id,
		env->rt->identity->name);
	join_waits("this server to become active", cmd);
	command_wait(cmd, join_ready, usec_add(env->rt->conf->member.ttl, JOINED_LIMIT));
}

static void join_on_installing(void *arg)
{
	struct command *cmd = arg;

	join_of(cmd)->installs = true;
	cmd->ends_with_client = false;
	cmd->stop_error = COMMANDS_STOPPING "; the join will still be completed: start collectived "
					    "again and see collective show";
	join_listener_hold(cmd->env->parts->join_listener, true);
}

static void join_begin(struct command *cmd)
{
	const struct command_env *env = cmd->env;
	struct joiner_config config = {
		.rt = env->rt,
		.server = join_of(cmd)->server,
		.token = join_of(cmd)->token,
		.etcd_version = join_of(cmd)->etcd ? installed_version(join_of(cmd)->etcd) : "",
		.active = env->parts->member && member_active(env->parts->member),
		.waits = join_waits,
		.installing = join_on_installing,
	};
	struct err err = {""};
	int rc = 0;

	join_of(cmd)->begun = true;
	if (commands_busy(cmd->commands))
		rc = err_set(&err, -EBUSY, COMMANDS_BUSY);
	if (rc == 0)
		rc = joiner_new(&join_of(cmd)->joiner, &config, join_on_joined, cmd, &err);
	if (rc < 0)
		join_failed(cmd, err.text);
	else
		cmd->exclusive = cmd->endless = cmd->ends_with_client = true;
}

static void join_on_version(void *arg)
{
	struct command *cmd = arg;

	/* it is also called later, when another etcd is installed */
	if (!join_of(cmd)->begun)
		join_begin(cmd);
}

/* ---- a server with nodes of its own ---- */

/* "3 nodes and 1 group", new. */
static char *join_own_text(const struct leaving_own *own)
{
	CLEANUP(freep) char *nodes = xasprintf("%zu node%s", own->nodes, PLURAL(own->nodes));
	CLEANUP(freep) char *groups = xasprintf("%zu group%s", own->groups, PLURAL(own->groups));

	if (!own->nodes && !own->groups)
		return xstrdup("users or user groups");
	if (!own->groups)
		return TAKE(nodes);
	return own->nodes ? xasprintf("%s and %s", nodes, groups) : TAKE(groups);
}

/* A server with nodes or groups of its own joins only with "discard", and when the client has written the backup that the
 * first answer asks for. True: the command has ended. */
static bool join_keeps_nodes(struct command *cmd, const json *message)
{
	struct leaving_own own = {0};
	struct err err = {""};
	const char *backup = NULL;
	bool discard = false;
	json *reply;
	int rc = leaving_count_own(cmd, &own, &err);

	if (rc == 0)
		rc = json_bool_or(message, "discard", false, &discard, &err);
	if (rc == 0)
		rc = json_str_or(message, "backup", NULL, &backup, &err);
	if (rc == 0 && ((!own.nodes && !own.groups && !own.accounts) || (discard && backup)))
		return false;
	if (rc == 0 && !discard) {
		CLEANUP(freep) char *text = join_own_text(&own);

		rc = err_set(&err, -EEXIST,
			"this server has %s of its own, which a join would remove: with --discard "
			"they are written to a backup first, which 'collective restore' can add to "
			"the collective",
			text);
	}
	if (rc < 0) {
		join_failed(cmd, err.text);
		return true;
	}
	CLEANUP(freep)
	char *folder = xasprintf("%s/nodes-before-join-%lld", cmd->env->rt->conf->paths.config_dir,
		(long long)(clock_wall() / USEC_PER_SEC));
	reply = json_new_object();
	json_set_number(reply, "nodes", own.nodes);
	json_set_number(reply, "groups", own.groups);
	json_set_str(reply, "backup", folder);
	command_reply(cmd, reply);
	return true;
}

/* ---- a server whose etcd others need ---- */

static void join_find_etcd(struct command *cmd)
{
	const struct installed_config config = {
		.loop = cmd->env->rt->loop,
		.program = cmd->env->rt->conf->etcd.program,
		.trusted = cmd->env->rt->conf->trusted,
		.advisory = true,
		.changed = join_on_version,
		.arg = cmd,
	};

	if (conf_own_etcd(cmd->env->rt->conf))
		join_of(cmd)->etcd = installed_new(&config);
	if (!join_of(cmd)->etcd || installed_look(join_of(cmd)->etcd))
		join_begin(cmd);
}

static void join_on_claimed(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct leaving_claim *claim = TAKE(join_of(cmd)->claim);

	cmd->exclusive = cmd->ends_with_member = false;
	if (rc < 0)
		join_failed(cmd, why);
	else
		join_find_etcd(cmd);
	leaving_claim_free(claim);
}

static void join_claim(struct command *cmd, bool leaves)
{
	struct join *join = join_of(cmd);

	/* a second join must not withdraw the claim of the first one */
	if (commands_busy(cmd->commands)) {
		join_failed(cmd, COMMANDS_BUSY);
		return;
	}
	join->claim = leaves ? leaving_claim_new(cmd->env, join_on_claimed, cmd) : NULL;
	if (join->claim)
		join->claimed = cmd->exclusive = cmd->ends_with_member = true;
	else
		join_find_etcd(cmd);
}

static usec_t join_waited(const struct command *cmd)
{
	return loop_now(cmd->env->rt->loop) - (loop_timer_due(cmd->deadline) - LEAVING_LIMIT);
}

static void join_waits_to_leave(struct command *cmd)
{
	const struct member *member = cmd->env->parts->member;
	CLEANUP(freep)
	char *what = xasprintf("%s (at most %d s)",
		member_removed(member) ? "the former collective to replace this server's etcd"
		: !member_quorum(member)
			? "the current collective to regain quorum, or to be considered lost"
			: "the other members of the current collective, to see whether they need "
			  "this server's etcd",
		(int)(LEAVING_LIMIT / USEC_PER_SEC));

	join_waits(what, cmd);
}

/* ---- a member that has lost track of its collective ---- */

static bool join_has_found_collective(const struct command *cmd)
{
	usec_t searched_at = join_of(cmd)->searched_at;

	return searched_at && peering_bundle_taken_at(cmd->env->peering) >= searched_at;
}

/* True: the server's answer is awaited, or that this member becomes active with it. */
static bool join_searches_collective(struct command *cmd)
{
	const struct command_env *env = cmd->env;
	struct peers *peers = env->parts->peers;
	struct join *join = join_of(cmd);
	usec_t now = loop_now(env->rt->loop);
	CLEANUP(freep) char *host = NULL;
	int port = reach_inviter_port(join->server);

	if (join_has_found_collective(cmd))
		return !member_settled(env->parts->member) &&
		       now < peering_bundle_taken_at(env->peering) + RETURN_LIMIT;
	if (!peers || !peering_silent_since(env->peering) ||
		text_host_port(join->server, &host, &port) < 0)
		return false;
	if (!join->searched_at) {
		join->searched_at = now;
		/* A bundle with other keys or another epoch restarts the member. */
		cmd->awaits_restart = true;
		peers_search_at(peers, host, port);
	}
	return peers_is_searching_at(peers, host, port);
}

/* ---- a join that was done before ---- */

static bool join_is_host_of(const char *longer, const char *name)
{
	return strncasecmp(longer, name, strlen(name)) == 0 && longer[strlen(name)] == '.';
}

/* True: the server is a member that passes the filter. A token may be for a collective in another domain that has the
 * same host names, so with one the name has to be exact. */
static bool join_knows_server(const struct command *cmd, unsigned filter)
{
	const struct roster_member *all[ROSTER_MAX];
	unsigned n =
		roster_list(member_roster(cmd->env->parts->member), filter, NULL, all, ROSTER_MAX);
	CLEANUP(freep) char *host = NULL;
	int port = 0;

	if (text_host_port(join_of(cmd)->server, &host, &port) < 0)
		return false;
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		const struct roster_member *m = all[i];

		if (port && port != (m->active.port ? m->active.port : m->port))
			continue;
		if (text_eq(host, m->address) || text_eq(host, m->active.value) ||
			strcasecmp(host, m->name) == 0)
			return true;
		if (!join_of(cmd)->token &&
			(join_is_host_of(host, m->name) || join_is_host_of(m->name, host)))
			return true;
	}
	return false;
}

/* A member may redeem a new token of its own collective, for another role or key: only if_needed rules that out. */
static bool join_is_done(const struct command *cmd)
{
	const struct runtime *rt = cmd->env->rt;
	const struct member *member = cmd->env->parts->member;
	const struct join *join = join_of(cmd);

	if (!member || rt->identity->bundle->alone || member_removed(member) ||
		member_refused(member))
		return false;
	if (!join->token)
		return join_knows_server(cmd, 0) ||
		       joiner_has_used(rt->conf, rt->identity, join->server);
	if (joiner_has_used(rt->conf, rt->identity, join->token))
		return !member_held(member);
	/* without quorum, the server may have been reinstalled and have founded another collective */
	return cmd->if_needed && text_eq(cmd->name, member_name(member)) && member_quorum(member) &&
	       join_knows_server(cmd, ROSTER_ACTIVE);
}

/* After a start, neither etcd nor the other members may have reported yet that this server was deleted meanwhile. */
static bool join_may_be_deleted(const struct command *cmd)
{
	const struct member *member = cmd->env->parts->member;

	if (member_settled(member))
		return false;
	return member_starting(member) || member_quorum(member) ||
	       (!member_quorum_at(member) && leaving_takes_time(cmd->env, join_waited(cmd)));
}

static void join_free(struct command *cmd, bool late)
{
	/* the copy of a running member leaves nothing: the original stays */
	bool leaves = cmd->env->parts->member && !member_refused(cmd->env->parts->member);
	bool done = join_is_done(cmd);
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};

	/* `hardware enable` may have returned before the founding that it has caused. */
	if (!late && founder_is_busy(cmd->env->founder)) {
		join_waits("this server's own database to start", cmd);
		return;
	}
	if (leaves && !late &&
		(join_searches_collective(cmd) ||
			((done || cmd->if_needed) && join_may_be_deleted(cmd)))) {
		join_waits("this server to become active", cmd);
		return;
	}
	if (leaves && join_has_found_collective(cmd) && member_active(cmd->env->parts->member) &&
		(done || !join_of(cmd)->token)) {
		command_reply(cmd, command_status_json("Success"));
		return;
	}
	if (done) {
		command_unchanged(cmd, "Success");
		return;
	}
	if (!join_of(cmd)->token) {
		err_set(&err, 0,
			"no invitation was given, and this server is not known to be in the "
			"collective of %s (there, collective invite NAME prints one)",
			text_printable(join_of(cmd)->server, strlen(join_of(cmd)->server), shown));
		join_failed(cmd, err.text);
		return;
	}
	if (leaves && !late && leaving_takes_time(cmd->env, join_waited(cmd))) {
		join_waits_to_leave(cmd);
		return;
	}
	command_waited(cmd);
	cmd->ends_with_client = cmd->endless = cmd->awaits_restart = false;
	if (leaves && leaving_check(cmd->env, &err) < 0)
		join_failed(cmd, err.text);
	else if (!join_keeps_nodes(cmd, cmd->message))
		join_claim(cmd, leaves);
}

void command_join(struct command *cmd, const json *message)
{
	struct join *join = command_work(cmd, sizeof(*join), join_done);
	struct err err = {""};
	bool progress = false;
	int rc = json_str(message, "server", &join->server, &err);

	if (rc == 0)
		rc = cmd->if_needed ? json_str_or(message, "invitation", NULL, &join->token, &err)
				    : json_str(message, "invitation", &join->token, &err);
	if (rc == 0 && join->token)
		rc = joiner_check_token(cmd->env->rt->conf, join->token, cmd->name, &err);
	if (rc < 0) {
		join_failed(cmd, err.text);
		return;
	}
	if (json_bool_or(message, "progress", false, &progress, NULL) == 0 && progress)
		join_of(cmd)->report =
			loop_timer_new(cmd->env->rt->loop, "join", join_on_report, cmd);
	join->cmd = cmd;
	cmd->ends_with_member = false;
	cmd->ends_with_client = cmd->endless = true;
	command_wait(cmd, join_free, LEAVING_LIMIT);
}
