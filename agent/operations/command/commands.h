/*
 * struct commands: the operations that the `collective` command uses through the agent's socket. Each is a row of the
 * table in commands.c. An operation that takes time is a struct command (command/command.h).
 */
#ifndef COMMAND_COMMANDS_H
#define COMMAND_COMMANDS_H

#include "api/server.h"

struct command_env;
struct commands;

/* Their argument is the struct commands. */
extern const struct api_handlers commands_handlers;

struct commands *commands_new(const struct command_env *env);
/* Ends all open commands with an error. NULL is fine. */
void commands_free(struct commands *c);
/* Ends all commands, and discards a backup that is being uploaded. */
void commands_end(struct commands *c);
/* Call it after any change of the member's state: commands that wait for one check again. */
void commands_changed(struct commands *c);
/* Call it before the member is freed: ends the commands that use it, with the error `why`. */
void commands_drop(struct commands *c, const char *why);
/* Call it once the runtime is stopping: ends joins and commands that wait for others. */
void commands_stop(struct commands *c);
/* True: a backup is being uploaded. */
bool commands_restoring(const struct commands *c);
/* True: a command is about to replace this server's identity (a first invite, a join or a gencert). */
bool commands_busy(const struct commands *c);

#endif
