/*
 * The first invitation on a server that was standalone to its users (bundle.alone). Until now it managed all nodes,
 * whatever their collective.manager says. So nodes without a manager get this server as theirs, before the collective
 * shows itself: their consoles go on.
 */
#ifndef COMMAND_LEAVE_ALONE_H
#define COMMAND_LEAVE_ALONE_H

#include "command/command.h"

/* Calls go when that is done and on disk, at once if it was before; or the command fails. */
void command_leave_alone(struct command *cmd, command_step_fn *go);
/* Why the etcd of a single server does not run, or else `other`. Such a server knows no quorum, and must not look like
 * one that has no database. */
const char *command_alone_error(const struct command *cmd, const char *other);

#endif
