/*
 * Finds out what needs an administrator's attention, for `collective show` and `show --check`. Each kind of problem
 * is one row, with a command that shows more or solves it.
 */
#ifndef COMMAND_SHOW_ATTENTION_H
#define COMMAND_SHOW_ATTENTION_H

#include "wire/json.h"

struct command_env;

/* Adds to answer: "attention": [{"about","level","text","command"},…], the worst first; "health": the worst level, or
 * "ok". */
void show_attention(const struct command_env *env, json *answer);

#endif
