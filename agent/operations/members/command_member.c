/*
 * gencert: makes a new key and certificate for this server. adopt: accepts another etcd than before. delete:
 * removes a member from the collective. resign: gives up the leadership. etcd_access: what etcdctl needs.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>

#include "command/env.h"
#include "join/join_listener.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "cluster/cluster.h"
#include "command/commands.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "members/deletion_notes.h"
#include "members/leaving.h"
#include "command/order_change.h"
#include "command/row_stream.h"
#include "health/health.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/etcd_access.h"
#include "member/member.h"
#include "member/registry.h"

#define ADOPT_LIMIT  (20 * USEC_PER_SEC)
#define ADOPT_NOTES  (8 * USEC_PER_SEC)
#define ADOPT_POLL   (100 * USEC_PER_MSEC)
#define RESIGN_LIMIT (5 * USEC_PER_SEC)
/* for a leader to look at etcd, and to tell the others */
#define COPY_LIMIT (10 * USEC_PER_SEC)
/* For the lease of a stopped agent to end. With COPY_LIMIT it stays below the client's timeout. */
#define LEASE_LIMIT (15 * USEC_PER_SEC)

static void gencert_on_made(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	const struct command_env *env = cmd->env;

	*(struct certmaker **)cmd->work = NULL;
	cmd->exclusive = false;
	if (command_refused(cmd, rc, why))
		return;
	log_info(
		"certificate", "generated on request, serial %s", env->rt->identity->facts->serial);
	if (env->parts->join_listener)
		join_listener_certificate_changed(env->parts->join_listener);
	command_status(cmd, "Certificate generated successfully");
}

static void gencert_done(void *work)
{
	certmaker_free(*(struct certmaker **)work);
}

void command_gencert(struct command *cmd, const json *message UNUSED)
{
	const struct command_env *env = cmd->env;
	struct certmaker_config config;
	struct certmaker **maker = command_work(cmd, sizeof(*maker), gencert_done);
	struct address_list addresses;

	if (commands_busy(cmd->commands)) {
		command_fail(cmd, COMMANDS_BUSY);
		return;
	}
	address_list_init(&addresses, env->rt->address, NULL, 0);
	config = certmaker_config_of(env->rt, &addresses);
	config.new_key = true;
	cmd->ends_with_member = false;
	cmd->exclusive = true;
	*maker = certmaker_new(&config, gencert_on_made, cmd);
	address_list_done(&addresses);
}

/* The member goes on by itself if this takes longer, and the log has its notes. */
static void adopt_recovered(struct command *cmd, bool late)
{
	const struct member *member = cmd->env->parts->member;
	const json *notes = member ? member_recovered(member) : NULL;
	json *answer;

	if (member && !notes && !late)
		return;
	answer = command_status_json("Accepted etcd as it is now");
	if (notes && json_count(notes))
		json_set(answer, "warnings", json_clone(notes));
	command_reply(cmd, answer);
}

/* Restarts the member, which loads the invitation store again; so the store must be on disk before. */
static void adopt_go(struct command *cmd)
{
	const struct command_env *env = cmd->env;
	struct err err = {""};

	if (env->rt->stopping) {
		/* the member is handing its leadership on, and must not be replaced now */
		command_fail(
			cmd, "collectived is stopping; run collective adopt again when it is back");
		return;
	}
	if (invitations_settle(join_listener_invitations(env->parts->join_listener), &cmd->disk))
		return;
	log_warning("member", "adopted etcd's current state on request");
	if (env->restart(RESTART_ADOPT, &err, env->arg) < 0)
		command_fail(cmd, err.text);
	else
		command_wait(cmd, adopt_recovered, ADOPT_NOTES);
}

/* A member on hold archives the data of its etcd if they are of the former history. The hold must last until then. */
static bool adopt_awaits_archive(const struct member_parts *parts)
{
	if (!parts->cluster || !member_held(parts->member))
		return false;
	return replica_loading(member_replica(parts->member)) ||
	       cluster_is_archiving(parts->cluster);
}

static void adopt_ready(struct command *cmd, bool late UNUSED)
{
	const usec_t *deadline = cmd->work;

	if (!cmd->env->parts->member) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
	} else if (commands_busy(cmd->commands)) {
		command_fail(cmd, COMMANDS_BUSY);
	} else if (!adopt_awaits_archive(cmd->env->parts)) {
		command_waited(cmd);
		command_when_written(cmd, adopt_go);
	} else if (loop_now(cmd->env->rt->loop) >= *deadline) {
		command_fail(cmd, "this server's previous etcd data is not archived yet: see "
				  "collective show -v, and run collective adopt again");
	} else {
		loop_timer_after(cmd->deadline, ADOPT_POLL);
	}
}

void command_adopt(struct command *cmd, const json *message UNUSED)
{
	const struct member *member = cmd->env->parts->member;
	usec_t *deadline = command_work(cmd, sizeof(*deadline), NULL);

	/* it restarts the member itself */
	cmd->ends_with_member = false;
	*deadline = loop_now(cmd->env->rt->loop) + ADOPT_LIMIT;
	if (!member_held(member) && (!member_foreign(member) || member_quorum(member)))
		command_fail(cmd, "nothing to adopt: etcd's cluster ID has not changed");
	else
		command_wait(cmd, adopt_ready, ADOPT_POLL);
}

void command_etcd_access(struct command *cmd, const json *message UNUSED)
{
	const struct runtime *rt = cmd->env->rt;
	struct member *member = cmd->env->parts->member;
	struct err err = {""};
	json *access;

	if (member && member_removed(member)) {
		command_fail(cmd, member_removed(member));
		return;
	}
	if (etcd_access(&access, rt->conf, rt->identity, member ? member_etcd(member) : NULL,
		    &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	if (cmd->env->parts->health)
		etcd_access_use_grpc(access, health_table(cmd->env->parts->health));
	command_reply(cmd, access);
}

/* ---- delete ---- */

struct deletion {
	struct deletion_notes *notes;
	struct registry_job *job;
	json *warnings;
	struct channel *probing; /* NULL: the member's agent is not being probed */
	struct command *cmd;
	char keeper[NAME_MAX_LEN + 1]; /* see leaving_check_deletion() */
};

static void deletion_done(void *work)
{
	struct deletion *d = work;

	if (d->probing)
		channel_probe_cancel(d->probing, d);
	registry_cancel(d->job);
	deletion_notes_free(d->notes);
	json_free(d->warnings);
}

static void delete_on_deleted(int rc, const char *why, int64_t revision, void *arg)
{
	struct command *cmd = arg;
	CLEANUP(freep) char *what = xasprintf("%s was deleted", cmd->name);
	CLEANUP(freep) char *status = NULL;
	struct deletion *d = cmd->work;
	json *reply;

	d->job = NULL;
	if (cmd->if_needed && rc == -ENOENT) {
		command_unchanged(cmd, why);
		return;
	}
	if (!command_applied(cmd, rc, why, what, "collective show"))
		return;
	log_info("registry", "%s was deleted on request (revision %lld)", cmd->name,
		(long long)revision);
	status = xasprintf("Successfully deleted %s", cmd->name);
	command_note(d->warnings,
		"%s's disks still hold the collective key: wipe them, or "
		"%srun collective rekey",
		cmd->name,
		cmd->env->rt->identity->bundle->own_etcd
			? ""
			: "change the password or certificate of the etcd user, then ");
	reply = command_status_json(status);
	json_set(reply, "warnings", TAKE(d->warnings));
	command_reply(cmd, reply);
}

static void deletion_step(struct command *cmd)
{
	char actor[HISTORY_WHO_MAX];
	struct deletion *d = cmd->work;
	const struct command_env *env = cmd->env;
	usec_t until = loop_now(env->rt->loop) + COMMAND_SLICE;
	const struct db *db = command_db(cmd, NULL);

	while (db && !deletion_notes_step(d->notes, db, d->warnings)) {
		if (loop_now(env->rt->loop) < until)
			continue;
		command_later(cmd, deletion_step);
		return;
	}
	d->job = registry_delete(env->rt->loop, env->parts->member, env->rt->identity, cmd->name,
		d->keeper, command_actor(cmd, actor), delete_on_deleted, cmd);
}

static void delete_ready(struct command *cmd, bool late)
{
	CLEANUP(freep) char *needed = leaving_still_needed(cmd->env, cmd->name);
	struct deletion *d = cmd->work;
	const char *names[ROSTER_MAX];
	struct err err = {""};
	int rc = leaving_check_deletion(cmd->env, cmd->name, d->keeper, &err);

	if (rc < 0 && !late)
		return;
	command_waited(cmd);
	if (command_refused(cmd, rc, err.text))
		return;
	if (needed)
		json_add_str(d->warnings, needed);
	d->notes = deletion_notes_new(cmd->name, names, command_members(cmd, names));
	command_later(cmd, deletion_step);
}

/* A leader that is new has yet to tell that another server has the database, too. */
static void delete_go(struct command *cmd)
{
	command_wait(cmd, delete_ready, COPY_LIMIT);
}

static bool delete_is_active(const struct command *cmd)
{
	const struct member *member = cmd->env->parts->member;
	const struct roster_member *m = roster_find(member_roster(member), cmd->name);

	return m && m->is_active && member_quorum(member);
}

static void delete_end_lease_wait(struct deletion *d)
{
	if (d->probing)
		channel_probe_cancel(TAKE(d->probing), d);
	command_waited(d->cmd);
	delete_go(d->cmd);
}

static void delete_on_probed(int rc, const char *why UNUSED, const json *hello UNUSED, void *arg)
{
	struct deletion *d = arg;

	d->probing = NULL;
	/* An agent that answers renews its lease. */
	if (rc == 0)
		delete_end_lease_wait(d);
}

static void delete_lease_ready(struct command *cmd, bool late)
{
	CLEANUP(freep) char *text = NULL;

	if (!delete_is_active(cmd)) {
		delete_end_lease_wait(cmd->work);
	} else if (late) {
		text = xasprintf(
			"%s is still active: its agent does not answer, but its lease has yet "
			"to end. If the agent is stopped, repeat this command %lld s after that",
			cmd->name, (long long)(cmd->env->rt->conf->member.ttl / USEC_PER_SEC));
		command_fail(cmd, text);
	}
}

/* An agent that has just been stopped counts as active until its lease ends. */
static void delete_await_lease(struct command *cmd)
{
	struct channel *channel = cmd->env->parts->channel;
	struct deletion *d = cmd->work;

	if (!delete_is_active(cmd) || text_eq(cmd->name, cmd->env->rt->identity->name) ||
		channel_probe(channel, cmd->name, delete_on_probed, d, NULL) < 0) {
		delete_go(cmd);
		return;
	}
	d->probing = channel;
	command_wait(cmd, delete_lease_ready, LEASE_LIMIT);
}

void command_delete(struct command *cmd, const json *message)
{
	struct deletion *d;

	if (!command_member_argument(cmd, message))
		return;
	d = command_work(cmd, sizeof(*d), deletion_done);
	d->warnings = json_new_array();
	d->cmd = cmd;
	command_when_registered(cmd, delete_await_lease);
}

/* ---- resign ---- */

static void resign_ready(struct command *cmd, bool late)
{
	const struct roster_member *leader;

	if (!cmd->env->parts->member) {
		command_fail(cmd, COMMANDS_NOT_ENABLED);
		return;
	}
	leader = roster_leader_member(member_roster(cmd->env->parts->member));
	if (leader && !text_eq(leader->name, cmd->env->rt->identity->name))
		command_status(cmd, "Leadership went to %s", leader->name);
	else if (late && member_leads(cmd->env->parts->member))
		command_fail(
			cmd, "no other active member is eligible to lead, so this one leads again");
	else if (late)
		command_fail(cmd, "resigned, but there is no leader yet: see collective show");
}

void command_resign(struct command *cmd, const json *message UNUSED)
{
	const struct command_env *env = cmd->env;
	bool others_may_lead =
		roster_list(member_roster(env->parts->member),
			ROSTER_ACTIVE | ROSTER_VOTING | ROSTER_NO_LEADER, NULL, NULL, 0) > 0;
	struct err err = {""};

	if (!member_quorum(env->parts->member))
		registry_no_quorum(&err);
	else if (member_leads(env->parts->member) && !others_may_lead)
		err_set(&err, -EPERM, "no other active member is eligible to lead");
	else if (member_resign(env->parts->member, &err) == 0) {
		command_wait(cmd, resign_ready, RESIGN_LIMIT);
		return;
	}
	command_fail(cmd, err.text);
}
