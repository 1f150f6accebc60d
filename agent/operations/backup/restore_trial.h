/*
 * A dry run of a restore without an agent: the same reading and checking, against a database without nodes or users.
 */
#ifndef COMMAND_RESTORE_TRIAL_H
#define COMMAND_RESTORE_TRIAL_H

#include "wire/json.h"

/* requests: the `begin` and each `add` (backup/command_restore.c). Returns the answer to `commit`, new. It blocks. */
json *restore_trial(const json *requests);

#endif
