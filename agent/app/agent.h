/*
 * struct agent: all parts of collectived. agent.c creates and frees them. Each part gets what it needs as arguments;
 * only agent.c, signals.c and the operations of the socket (command/) use this struct.
 *
 * command/ is above app/, so agent_run() gets the operations as a table of functions.
 *
 * A server that is no member of a collective is standalone: it has no bundle (identity/identity.h), and the agent
 * consists of little more than its configuration and its socket. A member also follows etcd (member/member.h),
 * accepts joiners (join/join_listener.h) and renews its certificate (member/renewal.h).
 */
#ifndef APP_AGENT_H
#define APP_AGENT_H

#include <stdbool.h>

#include "member/member_channel.h"
#include "base/err.h"
#include "base/usec.h"
#include "events/hooks.h"
#include "failover/env.h"
#include "hardware/feed.h"
#include "rekey/env.h"

struct agent;
struct commands;
struct agent_etcd;
struct agent_migration;
struct cluster;
struct own_etcd;

/* The operations of the socket; command/commands.h implements them. */
struct commands_ops {
	const struct api_handlers *handlers; /* their argument is the struct commands */
	struct commands *(*create)(struct agent *agent);
	/* Ends all open commands with an error. */
	void (*free)(struct commands *c);
	/* Call it after any change of the member's state: commands that wait for one look again. */
	void (*changed)(struct commands *c);
	/* Call it before the member is freed: ends the commands that use it, with the error `why`. */
	void (*drop)(struct commands *c, const char *why);
	/* True: a command is about to replace this server's identity (a first invite, a join or a gencert). */
	bool (*busy)(const struct commands *c);
	/* Call it when the agent stops, with agent->stopping set: ends joins and commands that wait for others. New
	 * commands that would change something are refused. */
	void (*stop)(struct commands *c);
};

struct agent_options {
	const struct commands_ops *commands;
	const char *config_path; /* NULL: the default, which need not exist */
	bool debug;		 /* log everything */
};

struct agent {
	const struct agent_options *options;
	struct conf *conf;
	struct state *state;
	struct identity *identity;
	struct loop *loop;
	struct worker *worker; /* writes small files */
	struct worker *disk;   /* reads and writes the copy of the database, which takes longer */
	/* Writes what the member needs after a restart, such as its lease: that must not wait for the others. */
	struct worker *state_worker;
	struct http *http;
	struct api_server *api;
	struct read_group *read_group;
	struct socket_watch *socket_watch;
	struct commands *commands;
	struct api_resources *resources;
	struct agent_etcd *etcd;	 /* the collective's own */
	const struct own_etcd *own_etcd; /* its operations for founding and joining */
	struct agent_migration *migration;
	struct founder *founder;
	struct database *database;
	struct restore *restore; /* a backup that is being uploaded; NULL: none */
	struct renewal *renewal;
	struct address_watch *address_watch;
	struct signals *signals;
	struct events *events;
	struct hooks *hooks;
	char *address; /* of this server, as other members are told */
	bool address_guessed;
	bool stopping; /* set once, by the first SIGTERM or SIGINT */
	/* The parts of a member. All are NULL while the server is standalone. */
	struct member *member;
	struct keyring *keyring;
	struct rekeyer *rekeyer;
	struct orders *orders;
	struct history *history;
	struct failover_executor *executor;
	struct health *health;
	struct channel *channel;
	struct hardware *hardware;
	struct guard_client *guard;
	struct proxies *proxies;
	struct member_sockets *member_sockets;
	struct peers *peers;		 /* mostly NULL, too, with an etcd that was configured */
	usec_t peers_until;		 /* they are needed until then */
	usec_t silent_since;		 /* etcd does not answer; 0: it does */
	struct worker_job *bundle_write; /* a later bundle is being written; NULL: none */
	struct join_listener *join_listener;
	struct cluster *cluster; /* NULL also if the collective does not run its own etcd */
	/* The arguments of failover/, rekey/ and events/, which keep pointers to them. */
	struct failover_env failover_env;
	struct rekey_env rekey_env;
	struct hooks_env hooks_env;
	struct member_channel_config channel_config;
	struct feed_guard feed_guard;
};

/* Runs the agent until a signal stops it. Returns the exit status of the program. */
int agent_run(const struct agent_options *options);

/* Makes this server a member again, with the bundle that its identity has. adopt: accept etcd as it is now, even if
 * it is not the one that was followed before. */
int agent_start_member(struct agent *agent, bool adopt, struct err *err) MUST_CHECK;
/* Frees the parts of a member. Commands that use them end with an error. */
void agent_stop_member(struct agent *agent);
/* Call it after the files of the identity have changed, and with the member stopped. */
int agent_reload_identity(struct agent *agent, struct err *err) MUST_CHECK;
/* True: a command is about to replace this server's identity, so nothing else may change it now. agent is a void *
 * because this is a callback of several parts. */
bool agent_is_busy(void *agent);
/* The file that the configuration is read from. */
const char *agent_config_path(const struct agent *agent);
/* Call it after the configuration was read again. */
void agent_apply_log_level(const struct agent *agent);

#endif
