/*
 * Which profiles are diskless, for the commands that go back (plan/comeback.h). Only the files of a profile prove that, and
 * the inspection reads them.
 */
#ifndef BACKUP_PROFILES_H
#define BACKUP_PROFILES_H

#include "command/command.h"

/* Calls `then` from the loop when the files were read anew. If they hang, the last result counts. */
void profiles_await(struct command *cmd, command_step_fn *then);
/* A comeback_diskless_fn, whose argument is the struct command_env. */
bool profiles_is_diskless(const char *profile, const void *env);

#endif
