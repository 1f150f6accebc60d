/*
 * invite: a standalone server first founds a collective (member/founder.h), becomes its first member, and waits until
 * it may write. Then the invitation is stored, and the answer has its token.
 *
 * invitations: lists the invitations of this member. revoke: revokes one, and answers when that is on disk.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "command/row_stream.h"
#include "database/database.h"
#include "io/worker.h"
#include "join/join_listener.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "command/order_change.h"
#include "conf/conf.h"
#include "enroll/invitations.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db.h"
#include "plan/plan.h"
#include "trust/token.h"

#define TTL_DEFAULT 86400	 /* seconds */
#define TTL_MAX	    (30 * 86400) /* seconds */

struct invite {
	char *token; /* secret */
	usec_t ttl;
	bool nonvoting, made_certificate;
	struct plan_pieces *pieces; /* claiming the nodes may take several turns of the loop */
	struct worker_job *job;	    /* writes the bundle */
};

static void invite_done(void *work)
{
	struct invite *invite = work;

	plan_pieces_free(invite->pieces);
	worker_forget(invite->job);
	secret_free(invite->token);
}

static int invite_check(const struct command_env *env, const char *name, struct err *err)
{
	const struct roster_member *existing = roster_find(member_roster(env->parts->member), name);
	int rc = registry_may_write(env->parts->member, err);

	if (rc < 0)
		return rc;
	if (existing && existing->is_active)
		return err_set(err, -EBUSY,
			"%s is an active member of the collective: stop its agent first to "
			"replace it",
			name);
	return registry_room(member_roster(env->parts->member), name, err);
}

static int invite_add(struct command *cmd, struct err *err)
{
	const struct command_env *env = cmd->env;
	struct invite *invite = cmd->work;
	struct token_psk psk;
	int rc;

	rc = invite_check(env, cmd->name, err);
	if (rc == 0)
		rc = join_listener_open(env->parts->join_listener, err);
	if (rc == 0)
		rc = token_make(cmd->name, &invite->token, &psk, err);
	if (rc < 0)
		return rc;
	rc = invitations_add(join_listener_invitations(env->parts->join_listener), cmd->name,
		!invite->nonvoting, psk.identity, psk.key, clock_wall(), invite->ttl, err);
	token_psk_wipe(&psk);
	return rc;
}

static void invite_recorded(struct command *cmd)
{
	const struct invite *invite = cmd->work;
	char ttl[NUM_DURATION_MAX];
	json *reply = json_new_object();

	log_info("enroll", "%s was invited%s, for %s", cmd->name,
		invite->nonvoting ? " (nonvoting)" : "", num_format_duration(invite->ttl, ttl));
	json_set_str(reply, "invitation", invite->token);
	if (invite->made_certificate)
		json_set_str(reply, "certificate", "generated");
	command_reply(cmd, reply);
}

static void invite_written(struct command *cmd)
{
	const struct invite *invite = cmd->work;

	command_record(cmd,
		command_entry(cmd, HISTORY_INVITED, cmd->name,
			invite->nonvoting ? "as a nonvoting member" : NULL),
		invite_recorded);
}

/* An open invitation does not count: its token is not kept, so a script that has lost it needs another one. */
static bool invite_is_needless(const struct command *cmd)
{
	const struct member *member = cmd->env->parts->member;
	const struct roster_member *m = roster_find(member_roster(member), cmd->name);
	const struct invite *invite = cmd->work;

	return member_quorum(member) && m && m->valid && m->voting != invite->nonvoting;
}

static void invite_finish(struct command *cmd)
{
	CLEANUP(freep) char *status = xasprintf("%s is a member already", cmd->name);
	struct err err = {""};

	if (cmd->if_needed && invite_is_needless(cmd))
		command_unchanged(cmd, status);
	else if (invite_add(cmd, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_written(cmd, invite_written);
}

static void invite_on_saved(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct invite *invite = cmd->work;
	const struct command_env *env = cmd->env;

	invite->job = NULL;
	if (rc < 0) {
		env->rt->identity->bundle->alone = true;
		command_fail(cmd, why);
		return;
	}
	log_info("collective", "%s is now shown as a collective", env->rt->identity->name);
	database_changed(env->database);
	invite_finish(cmd);
}

static void invite_save(struct command *cmd)
{
	struct invite *invite = cmd->work;
	const struct command_env *env = cmd->env;
	struct identity *id = env->rt->identity;
	struct writes *writes;
	struct err err = {""};

	id->bundle->alone = false;
	if (identity_bundle_save(id, env->rt->conf->paths.config_dir, &writes, &err) < 0) {
		id->bundle->alone = true;
		command_fail(cmd, err.text);
		return;
	}
	invite->job = worker_write(env->rt->worker, writes, invite_on_saved, cmd);
}

static void invite_on_claimed(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct plan_outcome outcome;

	plan_outcome(plan, &outcome);
	/* A node that has another manager, or candidates without this server, stays as it is. But if nothing can be written,
	 * others would stay without a manager for good. */
	if (rc < 0 &&
		(outcome.unknown > 0 || registry_may_write(cmd->env->parts->member, NULL) < 0)) {
		command_fail(cmd, why);
		return;
	}
	if (outcome.applied > 0)
		log_info("collective", "assigned %zu node%s to this server", outcome.applied,
			PLURAL(outcome.applied));
	invite_save(cmd);
}

static void invite_claim(struct command *cmd)
{
	struct invite *invite = cmd->work;
	const char *names[ROSTER_MAX];
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);
	struct plan *plan;
	int rc;

	if (!db || registry_may_write(cmd->env->parts->member, &err) < 0) {
		command_fail(cmd, command_alone_error(cmd, err.text));
		return;
	}
	if (bitset_count(db_nodes(db)) == 0) {
		invite_save(cmd);
		return;
	}
	rc = plan_new_claim(&plan, db, invite->pieces, DB_EVERYTHING,
		member_name(cmd->env->parts->member), names, command_members(cmd, names), &err);
	if (rc == -EAGAIN)
		command_later(cmd, invite_claim);
	else if (rc < 0)
		command_fail(cmd, err.text);
	else
		command_write(cmd, plan, invite_on_claimed);
}

/* Before the first invitation, a server that was standalone to its users (bundle.alone) has managed all nodes, whatever their
 * collective.manager says. So nodes without a manager get this server as theirs, before the collective shows itself: their
 * consoles go on. */
static void invite_begin(struct command *cmd)
{
	struct invite *invite = cmd->work;

	if (!cmd->env->rt->identity->bundle->alone) {
		invite_finish(cmd);
		return;
	}
	cmd->ends_with_member = true;
	invite->pieces = plan_pieces_new();
	command_when_writable(cmd, invite_claim);
}

static void invite_on_founded(
	struct founder_wait *wait, int rc, const char *why, bool made_certificate)
{
	struct command *cmd = CONTAINER_OF(wait, struct command, founding);
	struct invite *invite = cmd->work;

	invite->made_certificate = made_certificate;
	if (rc < 0)
		command_fail(cmd, why);
	else
		command_when_registered(cmd, invite_begin);
}

static int invite_parse_name(const json *message, char ret[NAME_MAX_LEN + 1], struct err *err)
{
	CLEANUP(freep) char *name = NULL;
	const char *given;
	size_t len;
	int rc = json_str(message, "name", &given, err);

	if (rc < 0)
		return rc;
	len = strlen(given);
	given = text_trim(given, &len);
	name = xstrndup(given, len);
	rc = name_check(name, err);
	if (rc < 0)
		return rc;
	if (founder_is_localhost(name))
		return err_set(err, -EINVAL,
			"localhost does not identify a server: invite it under a unique name");
	memcpy(ret, name, len + 1);
	return 0;
}

static int invite_parse(
	const struct command_env *env, const json *message, struct command *ret, struct err *err)
{
	struct invite *invite = ret->work;
	const char *role;
	int64_t ttl;
	int rc;

	rc = invite_parse_name(message, ret->name, err);
	if (rc == 0 && !ret->if_needed && text_eq(ret->name, env->rt->identity->name))
		rc = err_set(err, -EINVAL, "%s is this server's own name", ret->name);
	if (rc == 0)
		rc = json_str_or(message, "role", NULL, &role, err);
	if (rc == 0 && role && !text_eq(role, "nonvoting") && !text_eq(role, "voting"))
		rc = err_set(err, -EINVAL, "the role must be voting or nonvoting");
	if (rc == 0)
		rc = json_i64_or(message, "ttl", TTL_DEFAULT, &ttl, err);
	if (rc == 0 && (ttl < 1 || ttl > TTL_MAX))
		rc = err_set(err, -ERANGE,
			"an invitation must be valid for 1 second to 30 days, not %lld seconds",
			(long long)ttl);
	if (rc < 0)
		return rc;
	invite->nonvoting = text_eq(role, "nonvoting");
	invite->ttl = ttl * USEC_PER_SEC;
	return 0;
}

/* The first join would move the built-in etcd to member.address. */
static int invite_check_address(const struct runtime *rt, struct err *err)
{
	const struct bundle *bundle = rt->identity->bundle;

	if (!(bundle ? bundle->own_etcd : conf_own_etcd(rt->conf)) ||
		!address_is_foreign(rt->conf->member.address))
		return 0;
	return address_foreign_error(rt->conf->member.address, rt->identity->name, err);
}

void command_invite(struct command *cmd, const json *message)
{
	struct err err = {""};

	command_work(cmd, sizeof(struct invite), invite_done);
	cmd->ends_with_member = false;
	cmd->founding.done = invite_on_founded;
	if (invite_parse(cmd->env, message, cmd, &err) < 0 ||
		invite_check_address(cmd->env->rt, &err) < 0)
		command_fail(cmd, err.text);
	else if (text_eq(cmd->name, cmd->env->rt->identity->name))
		command_unchanged(cmd, "This server needs no invitation from itself");
	else if (cmd->env->parts->member)
		command_when_registered(cmd, invite_begin);
	else
		founder_ask(cmd->env->founder, false, &cmd->founding);
}

/* ---- open invitations ---- */

void command_invitations(struct command *cmd, const json *message UNUSED)
{
	struct invitations *invitations = join_listener_invitations(cmd->env->parts->join_listener);
	json *reply, *list;
	/* if the sweep can't be written to disk, the next change writes it */
	invitations_sweep(invitations, clock_wall());
	reply = json_new_object();
	list = json_set(reply, "invitations", json_new_array());
	for (size_t i = 0; i < invitations_count(invitations); i++) {
		json *one = json_add(list, json_new_object());
		struct invitation inv;

		invitations_at(invitations, i, &inv);
		json_set_str(one, "name", inv.name);
		json_set_str(one, "role", inv.voting ? "voting" : "nonvoting");
		json_set_number(one, "created", inv.created / USEC_PER_SEC);
		json_set_number(one, "expires", inv.expires / USEC_PER_SEC);
		json_set_str(one, "state", invitation_state_name(inv.state));
		if (inv.address)
			json_set_str(one, "used_by", inv.address);
	}
	command_reply(cmd, reply);
}

static void revoke_written(struct command *cmd)
{
	const struct err *error = cmd->work;

	if (error) {
		command_fail(cmd, error->text);
		return;
	}
	log_info("enroll", "the invitation for %s was revoked", cmd->name);
	command_status(cmd, "Revoked the invitation of %s", cmd->name);
}

void command_revoke(struct command *cmd, const json *message)
{
	const char *name = command_argument(cmd, message, "name");
	struct err err = {""};
	int rc;

	if (!name)
		return;
	rc = invitations_revoke(join_listener_invitations(cmd->env->parts->join_listener), name,
		clock_wall(), &err);
	if (cmd->if_needed && rc == -ENOENT) {
		command_unchanged(cmd, err.text);
		return;
	}
	if (rc < 0 && rc != -EALREADY) {
		command_fail(cmd, err.text);
		return;
	}
	/* for an invitation that was used already this is an error, but its key was deleted, which must be on disk,
	 * too */
	snprintf(cmd->name, sizeof(cmd->name), "%s", name);
	if (rc < 0)
		memcpy(command_work(cmd, sizeof(err), NULL), &err, sizeof(err));
	command_when_written(cmd, revoke_written);
}
