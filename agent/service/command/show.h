/*
 * The operations show and status: the state of the collective, as this member knows it. They answer at once, also when
 * etcd does not.
 */
#ifndef COMMAND_SHOW_H
#define COMMAND_SHOW_H

#include "wire/json.h"

struct command;

/* The agent must have a member. "verbose" adds the state machines, etcd's endpoints, the certificate, the database, hooks,
 * counters and the loop. */
void command_show(struct command *cmd, const json *message);
void command_show_status(struct command *cmd, const json *message);

#endif
