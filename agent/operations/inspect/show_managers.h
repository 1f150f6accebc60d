/*
 * The part of `collective show` about the managers of nodes.
 */
#ifndef COMMAND_SHOW_MANAGERS_H
#define COMMAND_SHOW_MANAGERS_H

#include <stdbool.h>

#include "wire/json.h"

struct command_env;

/* Adds to answer: "draining" and "drains", and "orphaned" and "left_alone" once the nodes were counted. verbose: also
 * failover_executor_to_json(). */
void show_managers(const struct command_env *env, json *answer, bool verbose);

#endif
