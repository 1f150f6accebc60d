/*
 * struct command_env: the modules that operations call. It outlives the commands.
 */
#ifndef COMMAND_ENV_H
#define COMMAND_ENV_H

#include "local/env.h"
#include "status/parts.h"

struct command_env {
	const struct runtime *rt;
	const struct member_parts *parts;
	const struct failover_env *failover_env;
	const struct rekey_env *rekey_env;
	struct api_server *api;
	struct api_resources *resources;
	struct founder *founder;
	struct database *database;
	struct events *events;
	struct hooks *hooks;
	struct builtin_etcd *etcd;
	struct migrator *migration;
	struct peering *peering;
	struct status *status;
	struct check *check;
	member_restart_fn *restart;
	void *arg;
};

#endif
