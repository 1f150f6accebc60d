/*
 * struct commands: the operations that the `collective` command uses through the agent's socket. Each is a row of the
 * table in commands.c. An operation that takes time is a struct command (command/command.h).
 */
#ifndef COMMAND_COMMANDS_H
#define COMMAND_COMMANDS_H

#include <stdbool.h>

struct commands_ops;
struct commands;

/* The argument of agent_run(). */
extern const struct commands_ops commands_ops;
/* True: a command is about to replace this server's identity (a first invite, a join or a gencert). */
bool commands_busy(const struct commands *c);

#endif
