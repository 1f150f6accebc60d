/*
 * The parts of struct agent that exist only while this server is a member of a collective. Commands start and stop
 * them while the agent runs: a first invite, a join, adopt.
 */
#include "config.h"
#include "app/agent.h"

#include "api/resources.h"
#include "app/agent_etcd.h"
#include "app/agent_migration.h"
#include "app/agent_peers.h"
#include "app/agent_remote.h"
#include "database/database.h"
#include "health/health.h"
#include "join/join_listener.h"
#include "member/renewal.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "conf/conf.h"
#include "events/events.h"
#include "failover/executor.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "log/notify.h"
#include "member/member.h"
#include "record/history.h"
#include "record/orders.h"
#include "rekey/rekeyer.h"

/* Another member may open the consoles of this one's nodes as soon as its lease has ended. */
static void agent_update_consoles(struct agent *agent)
{
	const struct member *member = agent->member;
	struct coord_fence fence;

	if (member_removed(member))
		hardware_drop_nodes(agent->hardware);
	member_fence(member, &fence);
	if (fence.may_write || fence.moving)
		hardware_set_consoles(agent->hardware, !guard_lost(agent->guard));
	else if (fence.why_not && !member_starting(member) &&
		 (!member_quorum(member) || member_settled(member)))
		hardware_set_consoles(agent->hardware, false);
}

/* Called after any change of the member's state. */
static void agent_on_member_changed(void *arg)
{
	struct agent *agent = arg;

	if (agent->member)
		notify_send("STATUS=%s, quorum: %s%s", member_state(agent->member),
			member_quorum(agent->member) ? "yes" : "no",
			member_leads(agent->member) ? ", leader" : "");
	if (agent->guard)
		guard_extend(agent->guard, member_lease_end(agent->member));
	if (agent->rekeyer)
		rekeyer_changed(agent->rekeyer);
	if (agent->executor)
		failover_executor_changed(agent->executor);
	if (agent->channel)
		channel_members_changed(agent->channel);
	if (agent->cluster)
		cluster_changed(agent->cluster);
	agent_update_peers(agent);
	agent_migration_changed(agent->migration);
	if (agent->hardware)
		agent_update_consoles(agent);
	if (agent->member && agent->renewal && !agent->identity->certificate)
		renewal_consider(agent->renewal);
	database_changed(agent->database);
	events_changed(agent->events);
	agent->options->commands->changed(agent->commands);
}

bool agent_is_busy(void *arg)
{
	const struct agent *agent = arg;

	return agent->options->commands->busy(agent->commands);
}

/* Call it after the member was created or freed. */
static void fill_member_envs(struct agent *agent)
{
	agent->failover_env = (struct failover_env){
		.loop = agent->loop,
		.conf = agent->conf,
		.stopping = &agent->stopping,
		.member = agent->member,
		.identity = agent->identity,
		.keyring = agent->keyring,
		.orders = agent->orders,
		.history = agent->history,
	};
	agent->rekey_env = (struct rekey_env){
		.loop = agent->loop,
		.worker = agent->worker,
		.conf = agent->conf,
		.identity = agent->identity,
		.keyring = agent->keyring,
		.member = agent->member,
		.busy = agent_is_busy,
		.arg = agent,
	};
}

static void start_guard(struct agent *agent)
{
	const struct guard_client_config config = {
		.loop = agent->loop,
		.socket = agent->conf->hardware.guard,
		.unit = agent->conf->hardware.unit,
		.changed = agent_on_member_changed,
		.arg = agent,
	};

	agent->guard = guard_client_new(&config);
}

static bool agent_on_arm_guard(void *arg)
{
	struct agent *agent = arg;

	return guard_arm(agent->guard, member_lease_end(agent->member));
}

static void agent_on_disarm_guard(void *arg)
{
	struct agent *agent = arg;

	guard_disarm(agent->guard);
}

/* Requests for the hardware of nodes are served from now on. */
static void start_hardware(struct agent *agent)
{
	struct hardware_config config = {
		.loop = agent->loop,
		.conf = agent->conf,
		.name = agent->identity->name,
		.database = database_api(agent->database),
		.identity = agent->identity,
		.guard = &agent->feed_guard,
	};

	agent->feed_guard = (struct feed_guard){
		.arm = agent_on_arm_guard, .disarm = agent_on_disarm_guard, .arg = agent};

	agent->channel_config = (struct member_channel_config){
		.loop = agent->loop,
		.identity = agent->identity,
		.member = agent->member,
		.open = agent_on_channel_stream,
		.arg = agent,
	};
	agent->channel = config.channel = member_channel_new(&agent->channel_config);
	agent->hardware = hardware_new(&config);
	api_resources_set_hardware(agent->resources, hardware_api(agent->hardware));
}

static int start_join_listener(struct agent *agent, struct err *err)
{
	const struct join_listener_config config = {
		.loop = agent->loop,
		.worker = agent->worker,
		.conf = agent->conf,
		.identity = agent->identity,
		.member = agent->member,
		.etcd = agent->own_etcd,
		.channel = agent->channel,
	};
	struct err why = {""};
	int rc = join_listener_new(&agent->join_listener, &config, err);

	/* without a listener the member works, but no server can join through it */
	if (rc == 0 && !agent->identity->bundle->alone &&
		join_listener_open(agent->join_listener, &why) < 0)
		log_warning("enroll", "%s", why.text);
	return rc;
}

int agent_start_member(struct agent *agent, bool adopt, struct err *err)
{
	struct member_config config = {
		.loop = agent->loop,
		.http = agent->http,
		.conf = agent->conf,
		.identity = agent->identity,
		.state = agent->state,
		.disk = agent->disk,
		.address = agent->address,
		.adopt = adopt,
		.changed = agent_on_member_changed,
		.arg = agent,
	};
	int rc;

	agent->keyring = config.keyring = keyring_new(agent->identity);
	agent->orders = config.orders = orders_new();
	agent->history = config.history = history_new();
	rc = member_new(&agent->member, &config, err);
	if (rc == 0) {
		fill_member_envs(agent);
		agent->rekeyer = rekeyer_new(&agent->rekey_env);
		agent->executor = failover_executor_new(&agent->failover_env);
		agent->health =
			health_new(agent->loop, agent->member, agent->identity->bundle->own_etcd);
		database_attach(agent->database, agent->member, agent->identity);
		events_attach(agent->events, agent->member);
		start_guard(agent);
		start_hardware(agent);
		agent_start_remote(agent);
		rc = agent_etcd_attach(agent->etcd, err);
	}
	if (rc == 0) {
		agent->cluster = agent_etcd_cluster(agent->etcd);
		agent_migration_attach(agent->migration);
		rc = start_join_listener(agent, err);
	}
	if (rc < 0)
		agent_stop_member(agent);
	return rc;
}

void agent_stop_member(struct agent *agent)
{
	if (agent->commands)
		agent->options->commands->drop(
			agent->commands, "the membership has changed meanwhile");
	join_listener_free(TAKE(agent->join_listener));
	if (agent->migration)
		agent_migration_detach(agent->migration);
	agent->cluster = NULL;
	if (agent->etcd)
		agent_etcd_detach(agent->etcd);
	if (agent->resources)
		api_resources_set_hardware(agent->resources, NULL);
	agent_stop_remote(agent);
	hardware_free(TAKE(agent->hardware));
	guard_client_free(TAKE(agent->guard));
	channel_free(TAKE(agent->channel));
	events_detach(agent->events);
	if (agent->database)
		database_detach(agent->database);
	health_free(TAKE(agent->health));
	failover_executor_free(TAKE(agent->executor));
	rekeyer_free(TAKE(agent->rekeyer));
	member_free(TAKE(agent->member));
	history_free(TAKE(agent->history));
	orders_free(TAKE(agent->orders));
	keyring_free(TAKE(agent->keyring));
	fill_member_envs(agent);
}
