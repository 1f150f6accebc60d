/*
 * Warns before nodes move to a member whose own nodes mostly fail. That is an estimate, which a dark rack also causes, so it
 * refuses nothing.
 */
#ifndef COMMAND_MOVE_ADVICE_H
#define COMMAND_MOVE_ADVICE_H

#include "wire/json.h"

struct command_env;
struct node_scan;

/* Adds a text to the array for each such member to which the scan moves nodes. */
void move_advice_add(const struct command_env *env, const struct node_scan *scan, json *warnings);

#endif
