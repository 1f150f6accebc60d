/*
 * pause: stops automatic moves of nodes in the whole collective. resume: allows them again. Any member can carry them
 * out.
 *
 *     {"operation":"pause","reason":TEXT}    {"status":…}
 *     {"operation":"resume"}                 {"status":…,"warnings":[TEXT,…]}
 *
 * This file also has the functions that all operations with orders share (order_change.h).
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "api/server.h"
#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/order_change.h"
#include "etcd/sync.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "member/member.h"
#include "model/keys.h"
#include "plan/plan.h"

/* The longest wait for an order to reach the local copy. It is in etcd by then, so a late copy is no error. */
#define COPY_LIMIT (5 * USEC_PER_SEC)

/* ---- shared by all operations with orders ---- */

const char *command_actor(const struct command *cmd, char ret[HISTORY_WHO_MAX])
{
	const struct api_peer *peer = api_request_peer(cmd->req);

	return history_actor(api_peer_person(peer), peer->origin, ret);
}

struct history_entry *command_entry(
	const struct command *cmd, enum history_kind kind, const char *member, const char *reason)
{
	char actor[HISTORY_WHO_MAX];
	const struct history_spec spec = {.kind = kind,
		.by = cmd->env->rt->identity->name,
		.actor = command_actor(cmd, actor),
		.member = member,
		.reason = reason};
	struct history_entry *entry = history_entry_new(&spec);

	entry->session = api_request_peer(cmd->req)->session;
	return entry;
}

static void command_on_recorded(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	if (rc < 0)
		log_warning("history", "the history entry '%s' may be missing: %s",
			history_kind_name(plan_history(plan)->kind), why);
	cmd->go(cmd);
}

void command_record(
	struct command *cmd, struct history_entry *entry, void (*then)(struct command *cmd))
{
	struct plan *plan = plan_new_empty();

	plan_set_history(plan, entry, history_release);
	cmd->go = then;
	command_write(cmd, plan, command_on_recorded);
}

int command_reason(const json *message, char **ret, struct err *err)
{
	const char *reason;
	int rc = json_str_or(message, "reason", NULL, &reason, err);

	if (rc == 0)
		*ret = reason && reason[strspn(reason, " ")] ? xstrdup(reason) : NULL;
	return rc;
}

static int check_reason(const char *reason, struct err *err)
{
	if (strlen(reason) > ORDERS_REASON_MAX)
		return err_set(
			err, -EINVAL, "the reason is longer than %d bytes", ORDERS_REASON_MAX);
	for (size_t len = 0, left = strlen(reason); left; reason += len, left -= len) {
		len = text_char_len(reason, left);
		if (!len || !text_char_printable(reason, len))
			return err_set(err, -EINVAL,
				"the reason must be a single line of printable characters");
	}
	return 0;
}

/* Fills in who gives the order, when and why. reason may be NULL. */
static void sign_order(const struct command *cmd, const char *reason, struct order *order)
{
	const struct api_peer *peer = api_request_peer(cmd->req);

	order->at = clock_wall();
	snprintf(order->by, sizeof(order->by), "%s",
		*peer->origin ? peer->origin : cmd->env->rt->identity->name);
	snprintf(order->actor, sizeof(order->actor), "%.*s", ORDERS_ACTOR_MAX - 1,
		api_peer_person(peer));
	snprintf(order->reason, sizeof(order->reason), "%s", reason ? reason : "");
}

static void orders_copied_ready(struct command *cmd, bool late)
{
	struct etcd_sync_status sync;

	if (!cmd->env->parts->member) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	member_sync_status(cmd->env->parts->member, &sync);
	if (sync.revision < cmd->revision && !late)
		return;
	command_waited(cmd);
	cmd->go(cmd);
}

static void orders_on_changed(int rc, const char *why, int64_t revision, void *arg)
{
	struct command *cmd = arg;

	cmd->order = NULL;
	if (cmd->if_needed && (rc == -EEXIST || rc == -ENOENT)) {
		command_unchanged(cmd, why);
		return;
	}
	cmd->outdated = rc == -ESTALE;
	if (!cmd->outdated &&
		!command_applied(cmd, rc, why, "the change was applied", "collective history"))
		return;
	cmd->revision = revision;
	command_wait(cmd, orders_copied_ready, COPY_LIMIT);
}

void command_order(struct command *cmd, const struct order_change_spec *spec,
	void (*then)(struct command *cmd))
{
	struct order_change_spec with_actor = *spec;
	char actor[HISTORY_WHO_MAX];
	struct err err = {""};

	if (spec->reason && check_reason(spec->reason, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	if (spec->order)
		sign_order(cmd, spec->reason, spec->order);
	with_actor.actor = command_actor(cmd, actor);
	cmd->go = then;
	cmd->ends_with_member = true;
	if (!cmd->env->parts->member)
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
	else if (order_change_new(
			 &cmd->order, cmd->env, &with_actor, orders_on_changed, cmd, &err) < 0)
		command_fail(cmd, err.text);
}

/* ---- pause and resume ---- */

static void orders_paused(struct command *cmd)
{
	command_status(cmd, "Automatic moves are paused");
}

static void pause_go(struct command *cmd)
{
	struct order order = {0};
	const struct order_change_spec spec = {
		.path = KEY_PAUSE,
		.order = &order,
		.exists = "automatic moves are already paused",
		.kind = HISTORY_PAUSED,
		.reason = *(char **)cmd->work,
	};

	command_order(cmd, &spec, orders_paused);
}

void command_pause(struct command *cmd, const json *message)
{
	struct err err = {""};
	char **reason = command_work(cmd, sizeof(*reason), freep);

	if (command_reason(message, reason, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_registered(cmd, pause_go);
}

/* A member that is cut off does not learn that the pause is over, so its grace does not run out (follow/permit.h). */
static void orders_resumed(struct command *cmd)
{
	const struct roster_member *offline[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(cmd->env->parts->member), ROSTER_OFFLINE, NULL, offline, ROSTER_MAX);
	json *reply = command_status_json("Automatic moves are resumed");
	CLEANUP(json_freep) json *warnings = json_new_array();

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (hardware_is_followed(cmd->env->parts->hardware) &&
			!history_shutdown(cmd->env->parts->history, offline[i]))
			command_note(warnings,
				"%s is offline. If it is only cut off, it keeps its consoles open "
				"until it "
				"is back; reconnect it, or stop its confluent",
				offline[i]->name);
	}
	if (json_first(warnings))
		json_set(reply, "warnings", TAKE(warnings));
	command_reply(cmd, reply);
}

static void resume_go(struct command *cmd)
{
	struct order_change_spec spec = {
		.path = KEY_PAUSE,
		.missing = "automatic moves are not paused",
		.kind = HISTORY_RESUMED,
	};

	command_order(cmd, &spec, orders_resumed);
}

void command_resume(struct command *cmd, const json *message UNUSED)
{
	command_when_registered(cmd, resume_go);
}
