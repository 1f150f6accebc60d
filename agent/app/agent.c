/*
  * start_parts() creates the parts of an agent; each gets what it needs from the parts before it. Then the loop runs until
 * SIGTERM or SIGINT (app/signals.c), and stop_parts() frees the parts in the opposite order.
 *
 * If a part can't be started, the agent logs one sentence that says what is wrong and what to do, and exits with
 * status 1.
 */
#include "config.h"
#include "app/agent.h"

#include <errno.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "api/logins.h"
#include "api/resources.h"
#include "api/server.h"
#include "app/agent_member.h"
#include "app/agent_private.h"
#include "app/agent_remote.h"
#include "app/folder.h"
#include "command/commands.h"
#include "local/peering.h"
#include "local/address_watch.h"
#include "local/builtin_etcd.h"
#include "local/migrator.h"
#include "database/database.h"
#include "member/founder.h"
#include "join/join_listener.h"
#include "app/read_group.h"
#include "member/renewal.h"
#include "app/signals.h"
#include "app/socket_watch.h"
#include "base/log.h"
#include "status/status.h"
#include "base/mem.h"
#include "check/check.h"
#include "cluster/cluster.h"
#include "conf/conf.h"
#include "events/events.h"
#include "events/hooks.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/http.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/logsink.h"
#include "log/notify.h"
#include "member/etcdconf.h"
#include "member/state.h"
#include "web/web.h"

/* ---- the parts ---- */

static int start_identity(struct agent *agent, struct err *err)
{
	CLEANUP(freep) char *backup = NULL;
	int rc = folder_settle(agent->rt.conf, err);

	if (rc == 0)
		rc = install_recover(agent->rt.conf->paths.config_dir, &backup, err);
	if (rc < 0)
		return rc;
	if (rc > 0)
		log_info("join",
			"an interrupted join was completed; the former configuration is "
			"kept in %s",
			backup ? backup : "no folder (there was none)");
	return agent_reload_identity(agent, err);
}

static void agent_on_database_changed(void *arg)
{
	struct agent *agent = arg;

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
	return agent_start_member(arg, false, err);
}

static void start_founder(struct agent *agent)
{
	const struct founder_config config = {
		.rt = &agent->rt,
		.etcd = agent->own_etcd,
		.busy = agent_is_busy,
		.founded = agent_on_founded,
		.arg = agent,
	};

	agent->founder = founder_new(&config);
}

static void start_database(struct agent *agent)
{
	const struct database_config config = {
		.rt = &agent->rt,
		.founder = agent->founder,
		.trouble = agent_tell_trouble,
		.changed = agent_on_database_changed,
		.caught_up = agent_confluents_caught_up,
		.arg = agent,
	};

	agent->database = database_new(&config);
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

static int start_logins(struct agent *agent, struct err *err)
{
	const struct logins_config config = {
		.loop = agent->rt.loop,
		.conf = agent->rt.conf,
		.database = database_api(agent->database),
		.accounts = database_accounts(agent->database),
		.version = agent_confluent_version,
		.arg = agent,
	};

	return logins_new(&agent->logins, &config, err);
}

static void agent_on_certificate(void *arg)
{
	struct agent *agent = arg;

	if (agent->parts.join_listener)
		join_listener_certificate_changed(agent->parts.join_listener);
}

static void start_renewal(struct agent *agent)
{
	const struct renewal_config config = {
		.rt = &agent->rt,
		.member = (struct member *const *)&agent->parts.member,
		.busy = agent_is_busy,
		.renewed = agent_on_certificate,
		.arg = agent,
	};

	agent->renewal = renewal_new(&config);
}

/* Files, loop, threads and connections: what the other parts use. */
static int start_foundation(struct agent *agent, struct err *err)
{
	int rc = state_open(&agent->state, agent->rt.conf->paths.state_dir, err);

	if (rc < 0)
		return rc;
	state_mirror_lease(agent->state, agent->rt.conf->paths.socket);
	etcdconf_sweep(agent->rt.conf);
	rc = start_identity(agent, err);
	if (rc == 0)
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

static void start_local(struct agent *agent)
{
	agent->local_env = (struct local_env){
		.rt = &agent->rt,
		.peers = &agent->parts.peers,
		.cluster = &agent->parts.cluster,
		.restart = agent_restart_member,
		.busy = agent_is_busy,
		.restoring = agent_is_restoring,
		.arg = agent,
	};
	agent->etcd = builtin_etcd_new(&agent->local_env);
	agent->own_etcd = builtin_etcd_operations(agent->etcd);
	agent->peering = peering_new(&agent->local_env, agent->etcd);
	agent->migration = migrator_new(&agent->local_env, agent->etcd, agent->peering);
}

static void start_status(struct agent *agent)
{
	const struct status_env env = {
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.hooks = agent->hooks,
		.etcd = agent->etcd,
		.api = agent->api,
		.renewal = agent->renewal,
	};

	agent->status = status_new(&env);
}

static void start_web(struct agent *agent)
{
	const struct web_config config = {
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.status = agent->status,
	};

	agent->web = web_new(&config);
}

static void start_check(struct agent *agent)
{
	const struct check_env env = {
		.rt = &agent->rt,
		.parts = &agent->parts,
		.database = agent->database,
		.status = agent->status,
	};

	agent->check = check_new(&env);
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
		.status = agent->status,
		.check = agent->check,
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
	start_founder(agent);
	start_database(agent);
	agent->events = events_new(agent->rt.loop);
	agent->hooks = hooks_new(&agent->rt, agent->events);
	agent->resources = api_resources_new(agent->rt.loop, database_api(agent->database));
	rc = read_group_new(&agent->read_group, agent->rt.loop, agent->rt.conf, agent_on_read_group,
		agent, err);
	if (rc == 0)
		rc = start_logins(agent, err);
	if (rc < 0)
		return rc;
	options.logins = agent->logins;
	options.read_group = read_group_number(agent->read_group);
	rc = api_server_new(
		&agent->api, agent->rt.loop, &options, &commands_handlers, agent->commands, err);
	if (rc < 0)
		return rc;
	start_renewal(agent);
	start_status(agent);
	start_check(agent);
	fill_command_env(agent);
	agent->socket_watch =
		socket_watch_new(agent->rt.loop, agent->api, options.path, &agent->rt.stopping);
	agent->address_watch = address_watch_new(&agent->local_env, agent->etcd, agent->peering);
	start_web(agent);
	agent->signals = signals_new(agent);
	return agent->rt.identity->bundle ? agent_start_member(agent, false, err) : 0;
}

/* The commands are freed before the member that they use, and before the socket, whose requests they end. */
static void stop_parts(struct agent *agent)
{
	commands_free(TAKE(agent->commands));
	agent_stop_member(agent);
	signals_free(TAKE(agent->signals));
	web_free(TAKE(agent->web));
	address_watch_free(TAKE(agent->address_watch));
	check_free(TAKE(agent->check));
	status_free(TAKE(agent->status));
	renewal_free(TAKE(agent->renewal));
	socket_watch_free(TAKE(agent->socket_watch));
	api_server_free(TAKE(agent->api));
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
	free(TAKE(agent->rt.address));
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

static int load_conf(struct agent *agent)
{
	struct conf_problems problems;

	if (conf_load(&agent->rt.conf, agent->rt.config_path, agent->config_named, &problems) == 0)
		return 0;
	conf_problems_print(&problems, stderr);
	return -EINVAL;
}

static int agent_run_loop(struct agent *agent, struct err *err)
{
	const char *refused = agent->rt.conf->log.refused.text;
	int rc = logsink_open(*refused ? "stderr" : agent->rt.conf->log.target, err);

	log_set_level(NULL, agent->debug ? "debug" : agent->rt.conf->log.level);
	if (rc < 0)
		return rc;
	logsink_use(rc);
	if (*refused)
		log_warning("conf", "logging to standard error: log.target %s", refused);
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
	struct agent agent = {
		.debug = options->debug, .config_named = options->config_path != NULL};
	struct err err = {""};
	int rc;

	agent.rt.config_path = options->config_path ? options->config_path : conf_default_path;
	protect_memory();
	signals_hold();
	if (load_conf(&agent) < 0)
		return 1;
	rc = agent_run_loop(&agent, &err);
	if (rc < 0)
		log_error("agent", "%s", err.text);
	stop_parts(&agent);
	conf_free(agent.rt.conf);
	logsink_close();
	return rc < 0 ? 1 : 0;
}
