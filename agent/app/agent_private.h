/*
 * struct agent: all parts of collectived. Only app/ knows it; each part gets what it needs as arguments.
 */
#ifndef APP_AGENT_PRIVATE_H
#define APP_AGENT_PRIVATE_H

#include "command/env.h"
#include "member/member_channel.h"
#include "failover/env.h"
#include "hardware/feed.h"
#include "rekey/env.h"

struct agent {
	bool debug;
	bool config_named; /* on the command line, so the file has to exist */
	struct runtime rt;
	bool keeps_consoles; /* the agent stops, and its next run goes on with them */
	int64_t revision;    /* of the cache, for agent_is_idle() */
	usec_t revision_at, busy_at;
	struct state *state;
	/* Writes what the member needs after a restart, such as its lease: that must not wait for the others. */
	struct worker *state_worker;
	struct api_server *api;
	struct read_group *read_group;
	struct logins *logins;
	struct socket_watch *socket_watch;
	struct commands *commands;
	struct api_resources *resources;
	struct builtin_etcd *etcd;	 /* the collective's own */
	const struct own_etcd *own_etcd; /* its operations for founding and joining */
	struct migrator *migration;
	struct peering *peering;
	struct founder *founder;
	struct database *database;
	struct renewal *renewal;
	struct address_watch *address_watch;
	struct signals *signals;
	struct events *events;
	struct hooks *hooks;
	struct status *status;
	struct web *web;
	struct check *check;
	/* The parts of a member. All are NULL while the server is standalone. */
	struct member_parts parts;
	struct shutdown *shutdown; /* NULL unless the server shuts down */
	struct proxies *proxies;
	struct barrier *pace; /* slows down writers of bulk */
	int64_t pacing,
		paced;	  /* the revisions of its last wait, and of the last one that has ended */
	pid_t bridge_pid; /* 0: no bridge is connected */
	struct follow
		*follow; /* belongs to parts.hardware; NULL, like the next: the program is fed */
	struct pipes *pipes;
	struct apikey_server *apikey;
	struct member_sockets *member_sockets;
	/* The arguments of modules that keep pointers to them. */
	struct local_env local_env;
	struct command_env command_env;
	struct failover_env failover_env;
	struct rekey_env rekey_env;
	struct member_channel_config channel_config;
	struct feed_guard feed_guard;
};

#endif
