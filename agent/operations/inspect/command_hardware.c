/*
 * hardware: what `collective hardware` has to know of the agent.
 *
 *     {"operation":"hardware"}        {"socket":PATH,"member":NAME|null,"nodes":N,"writable":false,"mode":"fed"}
 *
 * socket: where the program is expected that drives the hardware. member: also the name of a server that becomes a
 * member with its first node. nodes: how many nodes this member manages. writable: nodes can be imported now.
 * mode: "following" if the member runs with the bridge.
 */
#include "config.h"
#include "command/command.h"

#include "command/env.h"
#include "member/founder.h"
#include "base/macros.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "database/database.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "member/registry.h"
#include "model/db.h"

void command_hardware(struct command *cmd, const json *message UNUSED)
{
	const struct command_env *env = cmd->env;
	bool founds = !env->parts->member && founder_serves_changes(env->founder);
	const char *name = env->parts->member || founds ? env->rt->identity->name : NULL;
	const struct db *db = env->parts->member ? command_db(cmd, NULL) : NULL;
	const struct api_database *database = database_api(env->database);
	const struct bitset *nodes = NULL;
	struct err err = {""};
	usec_t age;
	json *reply = json_new_object();

	if (db)
		nodes = database->alone(database->arg) ? db_nodes(db) : db_managed_by(db, name);
	json_set_str(reply, "socket", env->rt->conf->hardware.socket);
	json_set_str(reply, "member", name);
	json_set_str(reply, "mode",
		env->parts->hardware && hardware_is_followed(env->parts->hardware) ? "following"
										   : "fed");
	json_set_number(reply, "nodes", nodes ? (int64_t)bitset_count(nodes) : 0);
	json_set_bool(reply, "writable",
		founds ||
			(env->parts->member && registry_may_write(env->parts->member, &err) == 0 &&
				command_current_db(env, &age, &err)));
	command_reply(cmd, reply);
}
