/*
 * The part of an answer to "show" that is about the collective's own etcd.
 */
#ifndef COMMAND_SHOW_ETCD_H
#define COMMAND_SHOW_ETCD_H

#include <stddef.h>

#include "base/name.h"
#include "wire/json.h"

struct command_env;
struct etcd_host_record;

/* Adds "etcd_members". Adds nothing if an etcd is configured. */
void show_etcd(const struct command_env *env, json *answer);

/* Calls fn for each active member that has told about its etcd. */
typedef void show_etcd_host_fn(const char *name, const struct etcd_host_record *host, void *arg);
void show_etcd_each_host(const struct command_env *env, show_etcd_host_fn *fn, void *arg);

/* Calls fn for each server that can't be one of those that keep the database: its etcd is too old or too new, or, while another one
 * is wanted, missing or out of reach. why has the remedy. */
typedef void show_etcd_unable_fn(const char *name, const char *why, void *arg);
void show_etcd_each_unable(const struct command_env *env, show_etcd_unable_fn *fn, void *arg);

#endif
