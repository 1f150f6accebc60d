/*
 * The part of an answer to "show" that is about the collective's own etcd.
 */
#ifndef COMMAND_SHOW_ETCD_H
#define COMMAND_SHOW_ETCD_H

#include "wire/json.h"

struct command_env;

/* Adds "etcd_members". Adds nothing if an etcd is configured. */
void show_etcd(const struct command_env *env, json *answer);

#endif
