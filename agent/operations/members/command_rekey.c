/*
 * rekey: begins a change of the collective key, and waits up to 10 s for its completion. With "query" it only shows
 * the state of the change.
 *
 *     {"operation":"rekey"}               {"status":"…","key":ID,"warnings":[TEXT]}
 *     {"operation":"rekey","query":true}  see rekeyer_to_json()
 */
#include "config.h"
#include "command/command.h"

#include <stdio.h>

#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/commands.h"
#include "command/order_change.h"
#include "conf/conf.h"
#include "identity/keyring.h"
#include "member/registry.h"
#include "rekey/rekey_begin.h"
#include "rekey/rekeyer.h"

#define DONE_LIMIT (10 * USEC_PER_SEC)

static void rekey_finish(struct command *cmd, char *status, bool complete)
{
	json *reply = command_status_json(status);

	json_set_str(reply, "key", cmd->name);
	command_note(json_set(reply, "warnings", json_new_array()),
		"earlier backups have the former key. %s the four files of each member again "
		"(privkey.pem, srvcert.pem, cfg/myname and cfg/collective, here in %s), and make a "
		"new backup of the database",
		complete ? "Save" : "When the change is complete, save",
		cmd->env->rt->conf->paths.config_dir);
	free(status);
	command_reply(cmd, reply);
}

static void rekey_ready(struct command *cmd, bool late)
{
	const struct command_env *env = cmd->env;
	const struct rekey_change *change;

	if (!env->parts->member) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	change = keyring_change(env->parts->keyring, NULL);
	if (change && text_eq(change->key, cmd->name) && change->stage == REKEY_DONE) {
		rekey_finish(cmd, xasprintf("The collective key is %s now", cmd->name), true);
	} else if (late) {
		CLEANUP(freep) char *how = rekeyer_text(env->parts->rekeyer);

		rekey_finish(cmd,
			xasprintf("The collective key is being changed to %s (%s); see collective "
				  "rekey --status",
				cmd->name, how),
			false);
	}
}

static void rekey_on_begun(int rc, const char *why, const char *key, void *arg)
{
	struct command *cmd = arg;

	*(struct rekey_begin **)cmd->work = NULL;
	if (!command_applied(cmd, rc, why, "the change of the collective key has begun",
		    "collective rekey --status"))
		return;
	log_info("rekey", "started changing the collective key to %s", key);
	snprintf(cmd->name, sizeof(cmd->name), "%s", key);
	command_wait(cmd, rekey_ready, DONE_LIMIT);
}

static void rekey_work_done(void *work)
{
	rekey_begin_free(*(struct rekey_begin **)work);
}

static void rekey_go(struct command *cmd)
{
	struct rekey_begin **begin = command_work(cmd, sizeof(*begin), rekey_work_done);
	char actor[HISTORY_WHO_MAX];
	struct err err = {""};

	if (registry_may_write(cmd->env->parts->member, &err) < 0)
		command_fail(cmd, err.text);
	else
		*begin = rekey_begin_new(
			cmd->env->rekey_env, command_actor(cmd, actor), rekey_on_begun, cmd);
}

void command_rekey(struct command *cmd, const json *message)
{
	struct err err = {""};
	json *answer;
	bool query;

	if (json_bool_or(message, "query", false, &query, &err) < 0) {
		command_fail(cmd, err.text);
	} else if (query) {
		answer = json_new_object();
		rekeyer_to_json(cmd->env->parts->rekeyer, answer);
		command_reply(cmd, answer);
	} else if (commands_busy(cmd->commands)) {
		command_fail(cmd, COMMANDS_BUSY);
	} else {
		command_when_registered(cmd, rekey_go);
	}
}
