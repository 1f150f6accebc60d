/*
 * working: tells a client whose request has had no answer for long whether the agent is still at work. The agent itself
 * ends a request when that work makes no progress.
 *
 *     {"operation":"working"}    {"writing":true,"loading":false,"yours":true,"done":4200,"all":10000}
 */
#include "config.h"
#include "command/command.h"

#include "command/commands.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "database/database.h"
#include "write/writer.h"

void command_working(struct command *cmd, const json *message UNUSED)
{
	json *answer = json_new_object();
	struct writer_status writes;

	database_writes(cmd->env->database, &writes);
	json_set_bool(answer, "writing", writes.plans + writes.waiting > 0);
	json_set_bool(answer, "loading", commands_await_copy(cmd->env));
	json_set_bool(answer, "yours", commands_serve_peer(cmd));
	json_set_number(answer, "done", (int64_t)writes.objects_done);
	json_set_number(answer, "all", (int64_t)writes.objects);
	command_reply(cmd, answer);
}
