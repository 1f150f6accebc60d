/*
 * show: the state of the collective, as this member knows it. It answers at once, also when etcd does not.
 */
#ifndef COMMAND_SHOW_H
#define COMMAND_SHOW_H

#include <stdbool.h>

#include "wire/json.h"

struct command_env;

/* The answer, a new object. The agent must have a member. verbose: adds the state machines, etcd's endpoints, the
 * certificate, the database, hooks, counters and the loop. */
json *show_collective(const struct command_env *env, bool verbose);

#endif
