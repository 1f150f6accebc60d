/*
 * start_parts() creates the parts of an agent; each gets what it needs from the parts before it. Then the loop runs until
 * SIGTERM or SIGINT, and stop_parts() frees the parts in the opposite order.
 *
 * If a part can't be started, the agent logs one sentence that says what is wrong and what to do, and exits with
 * status 1.
 */
#include "config.h"
#include "app/agent.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "api/logins.h"
#include "api/resources.h"
#include "api/server.h"
#include "app/folder.h"
#include "app/read_group.h"
#include "app/signals.h"
#include "app/socket_watch.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "bridge/enabled.h"
#include "channel/subject.h"
#include "check/check.h"
#include "cluster/cluster.h"
#include "cluster/snapshot_keys.h"
#include "command/commands.h"
#include "command/env.h"
#include "command/roll_call.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "database/database.h"
#include "events/events.h"
#include "events/hooks.h"
#include "failover/env.h"
#include "failover/executor.h"
#include "hardware/hardware.h"
#include "hardware/setup.h"
#include "health/health.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/own_address.h"
#include "identity/keyring.h"
#include "io/http.h"
#include "installers/recorder.h"
#include "io/loop.h"
#include "io/worker.h"
#include "join/join_listener.h"
#include "local/builtin_etcd.h"
#include "local/env.h"
#include "local/migrator.h"
#include "local/peering.h"
#include "log/logsink.h"
#include "log/notify.h"
#include "member/founder.h"
#include "member/last_known.h"
#include "member/member.h"
#include "member/member_channel.h"
#include "member/renewal.h"
#include "member/state.h"
#include "peers/peers.h"
#include "record/history.h"
#include "record/orders.h"
#include "rekey/env.h"
#include "rekey/rekeyer.h"
#include "remote/proxy.h"
#include "remote/sockets.h"
#include "status/startup.h"
#include "status/status.h"
#include "web/web.h"
#include "wing/wing.h"

struct agent {
	bool debug;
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
	struct signals *signals;
	struct events *events;
	struct hooks *hooks;
	struct status *status;
	struct web *web;
	struct check *check;
	/* The parts of a member. All are NULL while the server is standalone. */
	struct member_parts parts;
	struct snapshot_keys *snapshot_keys;
	struct worker_job *bundle_write; /* of agent_end_alone() */
	struct proxies *proxies;
	struct wing *wing; /* owns the hardware, the barrier and the guard of `parts` */
	pid_t bridge_pid;  /* 0: no bridge is connected */
	struct member_sockets *member_sockets;
	/* The arguments of modules that keep pointers to them. */
	struct local_env local_env;
	struct command_env command_env;
	struct failover_env failover_env;
	struct rekey_env rekey_env;
	struct member_channel_config channel_config;
};

/* ---- requests of other members ---- */

/*
 * What members ask of each other over the channel. A stream that another member has opened goes to the service that it
 * names. Tools on this server reach the agents of the other members through sockets (remote/sockets.h).
 */

static int agent_serve_agent(struct agent *agent, const struct service_request *r, struct err *err)
{
	return proxies_accept(agent->proxies, r->stream, r->member, r->subject, err);
}

static int agent_serve_cluster(
	struct agent *agent, const struct service_request *r, struct err *err)
{
	peering_need(agent->peering);
	return peers_accept(agent->parts.peers, r->stream, r->member, r->subject, err);
}

static int agent_serve_ready(struct agent *agent, const struct service_request *r, struct err *err)
{
	return status_accept_ready(agent->status, r->stream, err);
}

static int agent_serve_findings(
	struct agent *agent, const struct service_request *r, struct err *err)
{
	return roll_call_accept(&agent->command_env, r->stream, r->subject, err);
}

static int agent_serve_check(struct agent *agent, const struct service_request *r, struct err *err)
{
	return check_accept(agent->check, r->stream, r->subject, err);
}

/* Each row has one of the two functions. The channel itself serves SERVICE_FORWARD. */
static const struct service {
	const char *name;
	int (*by_agent)(struct agent *agent, const struct service_request *r, struct err *err);
	int (*by_wing)(struct wing *wing, const struct service_request *r, struct err *err);
} services[] = {
	{SERVICE_AGENT, .by_agent = agent_serve_agent},
	{SERVICE_CLUSTER, .by_agent = agent_serve_cluster},
	{SERVICE_READY, .by_agent = agent_serve_ready},
	{SERVICE_FINDINGS, .by_agent = agent_serve_findings},
	{SERVICE_CHECK, .by_agent = agent_serve_check},
	{SERVICE_NAMES, .by_agent = agent_serve_check},
	{SERVICE_HARDWARE, .by_wing = wing_serve_hardware},
	{SERVICE_VIDEO, .by_wing = wing_serve_video},
	{SERVICE_BARRIER, .by_wing = wing_serve_barrier},
	{SERVICE_PACE, .by_wing = wing_serve_pace},
	{SERVICE_CONSOLE_LOG, .by_wing = wing_serve_console_log},
	{SERVICE_FAILSAFE, .by_wing = wing_serve_failsafe},
	{SERVICE_PROBES, .by_wing = wing_serve_probes},
	{SERVICE_CONFLUENT, .by_wing = wing_serve_confluent},
};

static int agent_on_channel_stream(struct link_stream *stream, const char *member,
	const json *subject, struct err *err, void *arg)
{
	struct agent *agent = arg;
	const struct service_request request = {stream, member, subject};
	char shown[TEXT_PRINTABLE_MAX];
	const char *name;
	int rc = json_str(subject, "service", &name, err);

	if (rc < 0)
		return rc;
	for (const struct service *s = services; s < services + ARRAY_SIZE(services); s++) {
		if (!text_eq(name, s->name))
			continue;
		if (s->by_wing)
			return s->by_wing(agent->wing, &request, err);
		return s->by_agent(agent, &request, err);
	}
	return err_set(err, -EOPNOTSUPP, "collectived %s " LINK_NO_SERVICE " '%s'", PACKAGE_VERSION,
		text_printable(name, strlen(name), shown));
}

/* ---- requests to other members ---- */

static unsigned agent_list_members(const char **ret, unsigned max, void *arg)
{
	const struct agent *agent = arg;
	const struct roster_member *members[ROSTER_MAX];
	unsigned n =
		MIN(roster_list(member_roster(agent->parts.member), 0, NULL, members, ROSTER_MAX),
			MIN(ROSTER_MAX, max));

	for (unsigned i = 0; i < n; i++)
		ret[i] = members[i]->name;
	return n;
}

static uint64_t agent_count_member_changes(void *arg)
{
	const struct agent *agent = arg;

	return roster_changes(member_roster(agent->parts.member));
}

static void agent_on_member_socket(int fd, const char *member, void *arg)
{
	const struct agent *agent = arg;

	proxies_connect(agent->proxies, fd, member);
}

/* For database_config.caught_up; arg: the agent. */
static bool agent_confluents_caught_up(int64_t revision, void *arg)
{
	const struct agent *agent = arg;

	return !agent->wing || wing_confluents_caught_up(agent->wing, revision);
}

static void agent_start_channel(struct agent *agent)
{
	agent->channel_config = (struct member_channel_config){
		.rt = &agent->rt,
		.member = agent->parts.member,
		.open = agent_on_channel_stream,
		.arg = agent,
	};
	agent->parts.channel = agent->local_env.channel =
		member_channel_new(&agent->channel_config);
}

/* Creates the sockets. Call it when the channel and the hardware are there. */
static void agent_start_remote(struct agent *agent)
{
	const struct proxies_config proxies = {
		.loop = agent->rt.loop,
		.name = agent->rt.identity->name,
		.channel = agent->parts.channel,
		.api = agent->api,
	};
	const struct member_sockets_config sockets = {
		.loop = agent->rt.loop,
		.socket = agent->rt.conf->paths.socket,
		.members = agent_list_members,
		.changes = agent_count_member_changes,
		.connected = agent_on_member_socket,
		.arg = agent,
	};

	agent->proxies = proxies_new(&proxies);
	agent->member_sockets = member_sockets_new(&sockets);
	peering_start(agent->peering);
}

static bool agent_has_standalone(const struct conf *conf)
{
	return setup_confluent_installed() && !setup_exists(conf);
}

/* Creates the listener for member.port. */
static int agent_open_port(struct agent *agent, struct err *err)
{
	const struct join_listener_config config = {
		.rt = &agent->rt,
		.member = agent->parts.member,
		.history = agent->parts.history,
		.etcd = agent->own_etcd,
		.channel = agent->parts.channel,
		.shared = hardware_is_followed(agent->parts.hardware),
		.has_standalone = agent_has_standalone,
		.confluent = wing_take_confluent,
		.node = wing_take_node,
		.arg = agent->wing,
	};
	int rc = join_listener_new(&agent->parts.join_listener, &config, err);

	if (rc == 0)
		join_listener_start(agent->parts.join_listener);
	return rc;
}

/* Call it before the channel is freed. */
static void agent_stop_remote(struct agent *agent)
{
	if (agent->peering)
		peering_stop(agent->peering);
	member_sockets_free(TAKE(agent->member_sockets));
	proxies_free(TAKE(agent->proxies));
}

/* ---- the parts of a member ---- */

/*
 * Starts and stops the parts that exist only while this server is a member of a collective.
 */

#define IDLE_AFTER (10 * USEC_PER_SEC) /* less than the time between two pulses of the leader */

/* Takes over the identity. warning may be NULL. */
static void agent_use_identity(struct agent *agent, struct identity *id, const char *warning)
{
	struct err why = {""};

	if (warning)
		log_warning("certificate", "%s", warning);
	if (identity_may_replace(id, &why) < 0)
		log_info("agent", "%s", why.text);
	renewal_stop(agent->renewal);
	identity_free(agent->rt.identity);
	agent->rt.identity = id;
}

/* Call it after the files of a member's identity have changed, and with the member stopped. */
static int agent_reload_identity(struct agent *agent, struct err *err)
{
	const char *dir = agent->rt.conf->paths.config_dir;
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(identity_freep) struct identity *fresh = NULL;
	int rc = identity_load(&fresh, dir, agent->rt.conf->member.name, &warning, err);

	if (rc < 0)
		return rc;
	if (!fresh->bundle)
		return err_set(err, -ENOENT, "%s/" INSTALL_BUNDLE " is missing", dir);
	agent_use_identity(agent, TAKE(fresh), warning);
	return 0;
}

/* True: for a while nothing has happened but renewals of the lease. The timers of the built-in etcd and of the findings are
 * enough then; a pass over their facts for each renewal would be a third of an idle agent's processor time. */
static bool agent_is_idle(struct agent *agent)
{
	struct member *member = agent->parts.member;
	usec_t now = loop_now(agent->rt.loop);
	int64_t before = agent->revision;

	agent->revision = member ? replica_revision(member_replica(member)) : 0;
	/* A lone revision, such as a pulse, gets one pass. */
	if (!member || !member_quorum(member) || !member_active(member) ||
		replica_age(member_replica(member)) ||
		(agent->revision != before &&
			(agent->revision != before + 1 || now - agent->revision_at < IDLE_AFTER)))
		agent->busy_at = now;
	if (agent->revision != before)
		agent->revision_at = now;
	return agent->revision == before && now - agent->busy_at > IDLE_AFTER;
}

static void agent_count_member(const struct roster_member *member UNUSED, void *arg)
{
	unsigned *n = arg;

	++*n;
}

static void agent_on_bundle_saved(int rc, const char *why, void *arg)
{
	struct agent *agent = arg;

	agent->bundle_write = NULL;
	if (rc < 0)
		log_warning("collective", "cannot save the bundle: %s", why);
}

/* If the bundle can't be saved, the next start finds the other members again. */
static void agent_end_alone(struct agent *agent)
{
	struct identity *id = agent->rt.identity;
	struct writes *writes;
	struct err err = {""};
	int rc;

	log_info("collective", "the bundle is from before other servers joined: updating it");
	id->bundle->alone = false;
	database_set_outdated(agent->database, false);
	status_report(agent->status, FINDING_OLD_IMAGE, NULL);
	rc = identity_bundle_save(id, agent->rt.conf->paths.config_dir, &writes, &err);
	if (rc < 0)
		writes = writes_failed(rc, err.text);
	agent->bundle_write = worker_write(agent->rt.worker, writes, agent_on_bundle_saved, agent);
	join_listener_start(agent->parts.join_listener);
}

/* A bundle from an image may say `alone` although servers have joined since. If etcd's data are newer than the image, they list
 * those. Otherwise only a call with a certificate of this collective shows it. */
static void agent_check_alone(struct agent *agent)
{
	CLEANUP(freep) char *caller = NULL;
	unsigned members = 0;

	if (!agent->commands || !agent->parts.join_listener || !agent->rt.identity->bundle->alone ||
		commands_busy(agent->commands) || peering_writes_bundle(agent->peering))
		return;
	last_known_members(agent->parts.member, agent->rt.identity->bundle, NULL,
		agent_count_member, &members);
	if (members > 1) {
		agent_end_alone(agent);
		return;
	}
	caller = agent->parts.peers ? peers_unknown_member(agent->parts.peers) : NULL;
	if (caller && !database_is_outdated(agent->database)) {
		database_set_outdated(agent->database, true);
		status_report(agent->status, FINDING_OLD_IMAGE, caller);
	}
}

/* Called after any change of the member's state. */
static void agent_on_member_changed(void *arg)
{
	struct agent *agent = arg;
	bool idle = agent_is_idle(agent);

	if (agent->parts.member && !idle)
		notify_send("STATUS=%s, quorum: %s%s", member_state(agent->parts.member),
			member_quorum(agent->parts.member) ? "yes" : "no",
			member_leads(agent->parts.member) ? ", leader" : "");
	agent_check_alone(agent);
	/* This comes before the rekeyer, which drops former keys. */
	if (agent->snapshot_keys)
		snapshot_keys_update(agent->snapshot_keys, agent->rt.conf->paths.config_dir,
			agent->rt.identity->bundle);
	if (agent->parts.rekeyer)
		rekeyer_changed(agent->parts.rekeyer);
	if (agent->parts.executor)
		failover_executor_changed(agent->parts.executor);
	if (agent->parts.channel)
		channel_members_changed(agent->parts.channel);
	if (agent->parts.cluster && !idle)
		cluster_changed(agent->parts.cluster);
	peering_update(agent->peering);
	migrator_changed(agent->migration);
	if (agent->wing)
		wing_member_changed(agent->wing);
	if (agent->parts.member && agent->renewal && !agent->rt.identity->certificate)
		renewal_consider(agent->renewal);
	database_changed(agent->database);
	events_changed(agent->events);
	if (!idle)
		status_changed(agent->status);
	commands_changed(agent->commands);
}

/* True: a command is about to replace this server's identity, so nothing else may change it now. agent is a void *
 * because this is a callback of several parts. */
static bool agent_is_busy(void *arg)
{
	const struct agent *agent = arg;

	/* a write of the present bundle would overwrite the later one */
	return commands_busy(agent->commands) || peering_writes_bundle(agent->peering);
}

/* Call it after the member was created or freed. */
static void fill_member_envs(struct agent *agent)
{
	agent->local_env.member = agent->parts.member;
	agent->local_env.keyring = agent->parts.keyring;
	agent->local_env.orders = agent->parts.orders;
	agent->failover_env = (struct failover_env){
		.rt = &agent->rt,
		.member = agent->parts.member,
		.keyring = agent->parts.keyring,
		.orders = agent->parts.orders,
		.history = agent->parts.history,
	};
	agent->rekey_env = (struct rekey_env){
		.rt = &agent->rt,
		.keyring = agent->parts.keyring,
		.member = agent->parts.member,
		.busy = agent_is_busy,
		.arg = agent,
	};
}

static void agent_on_confluent_behind(bool behind, void *arg)
{
	const struct agent *agent = arg;

	status_report(agent->status, FINDING_CONFLUENT_BEHIND, behind ? "" : NULL);
}

static void agent_on_keys_delayed(const char *members, void *arg)
{
	const struct agent *agent = arg;

	status_report(agent->status, FINDING_KEYS_DELAYED, members);
}

static bool agent_files_hang(void *arg)
{
	const struct agent *agent = arg;

	return check_shared_files_hang(agent->check);
}

/* Requests for the hardware of nodes are served from now on. */
static void start_hardware(struct agent *agent, bool joined)
{
	agent->wing = wing_new(&(struct wing_config){
		.rt = &agent->rt,
		.member = agent->parts.member,
		.keyring = agent->parts.keyring,
		.orders = agent->parts.orders,
		.history = agent->parts.history,
		.channel = agent->parts.channel,
		.database = agent->database,
		.joined = joined,
		.stopping = &agent->keeps_consoles,
		.bridge_pid = &agent->bridge_pid,
		.behind = agent_on_confluent_behind,
		.files_hang = agent_files_hang,
		.delayed = agent_on_keys_delayed,
		.guard_changed = agent_on_member_changed,
		.arg = agent,
	});
	agent->parts.hardware = wing_hardware(agent->wing);
	agent->parts.barrier = wing_barrier(agent->wing);
	agent->parts.recorder = wing_recorder(agent->wing);
	agent->parts.prober = wing_prober(agent->wing);
	agent->parts.guard = wing_guard(agent->wing);
	api_resources_set_hardware(agent->resources, hardware_api(agent->parts.hardware));
}

/* Frees the parts of a member. Commands that use them end with an error. */
static void agent_stop_member(struct agent *agent)
{
	signals_detach(agent->signals);
	if (agent->commands)
		commands_drop(agent->commands, "the membership changed during the operation");
	if (agent->status) {
		status_report(agent->status, FINDING_OLD_IMAGE, NULL);
		status_detach(agent->status);
	}
	worker_forget(TAKE(agent->bundle_write));
	join_listener_free(TAKE(agent->parts.join_listener));
	if (agent->migration)
		migrator_detach(agent->migration);
	if (agent->etcd)
		builtin_etcd_detach(agent->etcd);
	if (agent->resources)
		api_resources_set_hardware(agent->resources, NULL);
	check_detach(agent->check);
	agent_stop_remote(agent);
	agent->parts.hardware = NULL;
	agent->parts.barrier = NULL;
	agent->parts.recorder = NULL;
	agent->parts.prober = NULL;
	agent->parts.guard = NULL;
	wing_free(TAKE(agent->wing));
	agent->local_env.channel = NULL;
	channel_free(TAKE(agent->parts.channel));
	events_detach(agent->events);
	if (agent->database)
		database_detach(agent->database);
	agent->local_env.health = NULL;
	health_free(TAKE(agent->parts.health));
	failover_executor_free(TAKE(agent->parts.executor));
	snapshot_keys_free(TAKE(agent->snapshot_keys));
	rekeyer_free(TAKE(agent->parts.rekeyer));
	agent->local_env.member = NULL;
	member_free(TAKE(agent->parts.member));
	history_free(TAKE(agent->parts.history));
	orders_free(TAKE(agent->parts.orders));
	keyring_free(TAKE(agent->parts.keyring));
	fill_member_envs(agent);
}

static bool agent_refresh_profiles(usec_t since, void *arg)
{
	const struct agent *agent = arg;

	return check_refresh_profiles(agent->check, since);
}

static bool agent_is_diskless(const char *profile, void *arg)
{
	const struct agent *agent = arg;

	return agent->parts.recorder && recorder_is_diskless(agent->parts.recorder, profile);
}

/* Makes this server a member again, with the bundle that its identity has. adopt: accept etcd as it is now, even if
 * it is not the one that was followed before. */
static int agent_start_member(struct agent *agent, bool adopt, struct err *err)
{
	struct member_config config = {
		.rt = &agent->rt,
		.state = agent->state,
		.adopt = adopt,
		.has_helpers = bridge_enabled(agent->rt.conf) || setup_exists(agent->rt.conf),
		.profiles = {agent_refresh_profiles, agent_is_diskless, agent},
		.changed = agent_on_member_changed,
		.arg = agent,
	};
	int rc;

	agent->parts.keyring = config.keyring = keyring_new(agent->rt.identity);
	agent->parts.orders = config.orders = orders_new();
	agent->parts.history = config.history = history_new();
	rc = member_new(&agent->parts.member, &config, err);
	if (rc == 0) {
		fill_member_envs(agent);
		agent->snapshot_keys = snapshot_keys_new(agent->rt.loop, agent->rt.disk);
		agent->parts.rekeyer = rekeyer_new(&agent->rekey_env);
		agent->parts.executor = failover_executor_new(&agent->failover_env);
		agent->parts.health = agent->local_env.health =
			health_new(agent->rt.loop, agent->parts.member,
				agent->rt.identity->bundle->own_etcd, agent->rt.conf->etcd.compact);
		database_attach(agent->database, agent->parts.member, agent->rt.identity,
			health_usage(agent->parts.health));
		events_attach(agent->events, agent->parts.member);
		agent_start_channel(agent);
		start_hardware(agent, adopt);
		agent_start_remote(agent);
		check_attach(agent->check);
		rc = builtin_etcd_attach(agent->etcd, err);
	}
	if (rc == 0) {
		migrator_attach(agent->migration);
		rc = agent_open_port(agent, err);
	}
	if (rc < 0)
		agent_stop_member(agent);
	return rc;
}

/* Its argument is the agent. */
static int agent_restart_member(enum member_restart how, struct err *err, void *arg)
{
	struct agent *agent = arg;
	unsigned epoch = how == RESTART_FOLLOW ? agent->rt.identity->bundle->epoch : 0;
	bool adopt = how == RESTART_ADOPT;
	int rc;

	agent_stop_member(agent);
	if (!adopt) {
		rc = agent_reload_identity(agent, err);
		if (rc < 0)
			return rc;
		own_address_begin(&agent->rt, how == RESTART_JOINED);
	}
	/* a higher epoch is another etcd, to which the member would otherwise object */
	if (how == RESTART_FOLLOW)
		adopt = agent->rt.identity->bundle->epoch != epoch;
	return agent_start_member(agent, adopt || how == RESTART_JOINED, err);
}

/* ---- the parts ---- */

static int recover_files(struct conf *conf, struct err *err)
{
	CLEANUP(freep) char *backup = NULL;
	int rc = folder_settle(conf, err);

	if (rc == 0)
		rc = install_recover(conf->paths.config_dir, &backup, err);
	if (rc < 0)
		return rc;
	if (rc > 0)
		log_info("join", "an interrupted join was completed; %s%s",
			backup ? "the former configuration is kept in "
			       : "there was no former configuration",
			backup ? backup : "");
	return 0;
}

static void agent_on_database_changed(void *arg)
{
	struct agent *agent = arg;

	agent_check_alone(agent);
	if (agent->resources)
		api_resources_changed(agent->resources);
	if (agent->parts.hardware)
		hardware_changed(agent->parts.hardware);
}

static const char *agent_tell_trouble(void *arg)
{
	const struct agent *agent = arg;
	const char *trouble = agent->parts.cluster ? cluster_trouble(agent->parts.cluster) : "";

	return *trouble ? trouble : "it does not answer (see journalctl -u collectived-etcd)";
}

static int agent_on_founded(struct err *err, void *arg)
{
	struct agent *agent = arg;
	int rc = agent_start_member(agent, false, err);

	if (rc == 0)
		member_founded(agent->parts.member);
	return rc;
}

static void agent_on_read_group(const gid_t *number, void *arg)
{
	struct agent *agent = arg;

	if (agent->api)
		api_server_set_read_group(agent->api, number);
}

static const char *agent_confluent_version(void *arg)
{
	const struct agent *agent = arg;

	return agent->parts.hardware ? hardware_version(agent->parts.hardware) : NULL;
}

static bool agent_confluent_follows(void *arg)
{
	const struct agent *agent = arg;

	return agent->parts.hardware && hardware_is_followed(agent->parts.hardware);
}

static void start_logins(struct agent *agent)
{
	const struct logins_config config = {
		.loop = agent->rt.loop,
		.conf = agent->rt.conf,
		.database = database_api(agent->database),
		.accounts = database_accounts(agent->database),
		.version = agent_confluent_version,
		.follows = agent_confluent_follows,
		.arg = agent,
	};

	agent->logins = logins_new(&config);
}

static void agent_on_certificate(void *arg)
{
	struct agent *agent = arg;

	if (agent->parts.join_listener)
		join_listener_certificate_changed(agent->parts.join_listener);
}

static void agent_on_reloaded(void *arg)
{
	struct agent *agent = arg;

	read_group_reload(agent->read_group);
	web_reload(agent->web);
	http_forget_connections(agent->rt.http);
	renewal_check(agent->renewal);
	if (agent->parts.executor)
		failover_executor_changed(agent->parts.executor);
}

/* Files, loop, threads and connections: what the other parts use. */
static int start_foundation(struct agent *agent, struct err *err)
{
	CLEANUP(startup_done)
	struct startup start = {.conf = agent->rt.conf, .recover = recover_files};
	int rc = startup_run(&start, err);

	if (rc < 0)
		return rc;
	agent->state = TAKE(start.state);
	agent_use_identity(agent, TAKE(start.identity), start.warning);
	agent->rt.own = own_address_new();
	agent->rt.address = own_address_announced(agent->rt.own);
	own_address_begin(&agent->rt, false);
	rc = loop_new(&agent->rt.loop, err);
	if (rc == 0)
		rc = worker_new(&agent->rt.worker, agent->rt.loop, err);
	if (rc == 0)
		rc = worker_new(&agent->rt.disk, agent->rt.loop, err);
	if (rc == 0)
		rc = worker_new(&agent->state_worker, agent->rt.loop, err);
	if (rc < 0)
		return rc;
	state_write_beside(agent->state, agent->rt.loop, agent->state_worker);
	return http_new(&agent->rt.http, agent->rt.loop, err);
}

static bool agent_is_restoring(void *arg)
{
	const struct agent *agent = arg;

	return commands_restoring(agent->commands);
}

static void agent_on_etcd_members_changed(void *arg)
{
	struct agent *agent = arg;

	commands_changed(agent->commands);
}

static void start_local(struct agent *agent)
{
	agent->local_env = (struct local_env){
		.rt = &agent->rt,
		.peers = &agent->parts.peers,
		.cluster = &agent->parts.cluster,
		.restart = agent_restart_member,
		.busy = agent_is_busy,
		.restoring = agent_is_restoring,
		.etcd_members_changed = agent_on_etcd_members_changed,
		.arg = agent,
	};
	agent->etcd = builtin_etcd_new(&agent->local_env);
	agent->own_etcd = builtin_etcd_operations(agent->etcd);
	agent->peering = peering_new(&agent->local_env, agent->etcd);
	agent->migration = migrator_new(&agent->local_env, agent->etcd, agent->peering);
}

static void fill_command_env(struct agent *agent)
{
	agent->command_env = (struct command_env){
		.rt = &agent->rt,
		.parts = &agent->parts,
		.failover_env = &agent->failover_env,
		.rekey_env = &agent->rekey_env,
		.api = agent->api,
		.resources = agent->resources,
		.founder = agent->founder,
		.database = agent->database,
		.events = agent->events,
		.hooks = agent->hooks,
		.etcd = agent->etcd,
		.migration = agent->migration,
		.peering = agent->peering,
		.restart = agent_restart_member,
		.arg = agent,
	};
}

/* Call stop_parts() also if this fails. */
static int start_parts(struct agent *agent, struct err *err)
{
	struct api_options options = {
		.path = agent->rt.conf->paths.socket, .bridge_pid = &agent->bridge_pid};
	int rc = start_foundation(agent, err);

	if (rc < 0)
		return rc;
	agent->commands = commands_new(&agent->command_env);
	start_local(agent);
	agent->founder = founder_new(&(struct founder_config){
		.rt = &agent->rt,
		.etcd = agent->own_etcd,
		.busy = agent_is_busy,
		.founded = agent_on_founded,
		.arg = agent,
	});
	agent->database = database_new(&(struct database_config){
		.rt = &agent->rt,
		.founder = agent->founder,
		.trouble = agent_tell_trouble,
		.changed = agent_on_database_changed,
		.caught_up = agent_confluents_caught_up,
		.arg = agent,
	});
	agent->events = events_new(agent->rt.loop);
	agent->hooks = hooks_new(&agent->rt, agent->events);
	agent->resources = api_resources_new(agent->rt.loop, database_api(agent->database));
	rc = read_group_new(&agent->read_group, agent->rt.loop, agent->rt.conf, agent_on_read_group,
		agent, err);
	if (rc < 0)
		return rc;
	start_logins(agent);
	options.logins = agent->logins;
	options.read_group = read_group_number(agent->read_group);
	rc = api_server_new(
		&agent->api, agent->rt.loop, &options, &commands_handlers, agent->commands, err);
	if (rc < 0)
		return rc;
	/* A certificate that is due is renewed at once, and the renewal asks commands_busy() first. */
	fill_command_env(agent);
	agent->renewal = renewal_new(&(struct renewal_config){
		.rt = &agent->rt,
		.member = (struct member *const *)&agent->parts.member,
		.busy = agent_is_busy,
		.renewed = agent_on_certificate,
		.arg = agent,
	});
	agent->status = status_new(&(struct status_env){
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.hooks = agent->hooks,
		.api = agent->api,
		.renewal = agent->renewal,
	});
	agent->check = check_new(&(struct check_env){
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.status = agent->status,
	});
	agent->command_env.status = agent->status;
	agent->command_env.check = agent->check;
	agent->socket_watch =
		socket_watch_new(agent->rt.loop, agent->api, options.path, &agent->rt.stopping);
	agent->web = web_new(&(struct web_config){
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.status = agent->status,
	});
	agent->signals = signals_new(&(struct signals_env){
		.rt = &agent->rt,
		.parts = &agent->parts,
		.api = agent->api,
		.commands = agent->commands,
		.database = agent->database,
		.wing = &agent->wing,
		.debug = agent->debug,
		.keeps_consoles = &agent->keeps_consoles,
		.reloaded = agent_on_reloaded,
		.arg = agent,
	});
	return agent->rt.identity->bundle ? agent_start_member(agent, false, err) : 0;
}

/* The commands end before the member that they use, and before the socket, whose requests they end. They are freed
 * last, because they annotate the answers to the requests that the other parts end. */
static void stop_parts(struct agent *agent)
{
	struct commands *commands = TAKE(agent->commands);

	if (commands)
		commands_end(commands);
	agent_stop_member(agent);
	signals_free(TAKE(agent->signals));
	web_free(TAKE(agent->web));
	check_free(TAKE(agent->check));
	status_free(TAKE(agent->status));
	renewal_free(TAKE(agent->renewal));
	socket_watch_free(TAKE(agent->socket_watch));
	api_server_free(TAKE(agent->api));
	commands_free(commands);
	logins_free(TAKE(agent->logins));
	read_group_free(TAKE(agent->read_group));
	api_resources_free(TAKE(agent->resources));
	hooks_free(TAKE(agent->hooks));
	events_free(TAKE(agent->events));
	database_free(TAKE(agent->database));
	founder_free(TAKE(agent->founder));
	migrator_free(TAKE(agent->migration));
	peering_free(TAKE(agent->peering));
	builtin_etcd_free(TAKE(agent->etcd));
	http_free(TAKE(agent->rt.http));
	/* these finish what they have begun, so that no file is left half written */
	worker_free(TAKE(agent->state_worker));
	worker_free(TAKE(agent->rt.disk));
	worker_free(TAKE(agent->rt.worker));
	if (agent->state)
		state_write_directly(agent->state);
	loop_free(TAKE(agent->rt.loop));
	identity_free(TAKE(agent->rt.identity));
	own_address_free(TAKE(agent->rt.own));
	state_close(TAKE(agent->state));
}

/* ---- running ---- */

/* The agent has secrets in memory: allows no core file, and no reading by other processes of the same user. */
static void protect_memory(void)
{
	struct rlimit none = {0, 0};

	setrlimit(RLIMIT_CORE, &none);
	prctl(PR_SET_DUMPABLE, 0);
	umask(077);
}

/* The unit sets the same limit. Started in another way, a process usually begins with 1,024. */
static void allow_descriptors(void)
{
	const rlim_t wanted = 65536;
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) < 0 || files.rlim_cur >= wanted)
		return;
	files.rlim_cur = MIN(files.rlim_max, wanted);
	(void)setrlimit(RLIMIT_NOFILE, &files);
}

static int agent_run_loop(struct agent *agent, struct err *err)
{
	int rc;

	log_set_level(NULL, agent->debug ? "debug" : agent->rt.conf->log.level);
	rc = start_parts(agent, err);
	if (rc < 0)
		return rc;
	log_info("agent", "collectived %s is %s, %s", PACKAGE_VERSION, agent->rt.identity->name,
		agent->parts.member ? "member of a collective" : "standalone");
	notify_send("READY=1");
	if (api_server_listens(agent->api))
		notify_send("STATUS=%s", agent->parts.member ? "connecting to etcd" : "standalone");
	return loop_run(agent->rt.loop, err);
}

int agent_run(const struct agent_options *options)
{
	struct agent agent = {.debug = options->debug};
	const bool named = options->config_path != NULL; /* so the file has to exist */
	struct conf_problems problems;
	struct err err = {""};
	int rc;

	agent.rt.config_path = named ? options->config_path : conf_default_path;
	protect_memory();
	allow_descriptors();
	signals_hold();
	if (conf_load(&agent.rt.conf, agent.rt.config_path, named, &problems) < 0) {
		conf_problems_print(&problems, stderr);
		return 1;
	}
	rc = agent_run_loop(&agent, &err);
	if (rc < 0)
		log_error("agent", "%s", err.text);
	stop_parts(&agent);
	conf_free(agent.rt.conf);
	logsink_close();
	return rc < 0 ? 1 : 0;
}
