/*
 * invitations: lists the invitations of this member. revoke: revokes one, and answers when that is on disk.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "join/join_listener.h"
#include "base/log.h"
#include "base/mem.h"
#include "enroll/invitations.h"
#include "io/clock.h"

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
	log_info("enroll", "the invitation of %s was revoked", cmd->name);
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
