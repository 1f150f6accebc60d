#include "config.h"
#include "app/agent_member.h"

#include <errno.h>
#include <stdlib.h>

#include "api/resources.h"
#include "app/agent_private.h"
#include "app/shutdown.h"
#include "base/mem.h"
#include "command/commands.h"
#include "local/own_address.h"
#include "local/builtin_etcd.h"
#include "local/migrator.h"
#include "local/peering.h"
#include "app/agent_remote.h"
#include "database/database.h"
#include "health/health.h"
#include "join/join_listener.h"
#include "member/renewal.h"
#include "base/log.h"
#include "check/check.h"
#include "cluster/cluster.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "events/events.h"
#include "failover/executor.h"
#include "bridge/enabled.h"
#include "follow/follow.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "hardware/setup.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/keyring.h"
#include "io/loop.h"
#include "log/notify.h"
#include "member/member.h"
#include "record/history.h"
#include "record/orders.h"
#include "rekey/rekeyer.h"
#include "status/status.h"

#define IDLE_AFTER (10 * USEC_PER_SEC) /* less than the time between two pulses of the leader */

static void agent_find_address(struct runtime *rt)
{
	free(rt->address);
	rt->address = own_address_find(rt->conf, rt->identity, &rt->address_guessed);
}

int agent_reload_identity(struct agent *agent, struct err *err)
{
	const char *dir = agent->rt.conf->paths.config_dir;
	CLEANUP(freep) char *warning = NULL;
	struct err why = {""};
	struct identity *fresh;
	int rc = identity_load(&fresh, dir, agent->rt.conf->member.name, &warning, err);

	/* only a member loads it a second time */
	if (rc == 0 && agent->rt.identity && !fresh->bundle) {
		identity_free(fresh);
		return err_set(err, -ENOENT, "%s/" INSTALL_BUNDLE " is missing", dir);
	}
	if (rc < 0)
		return rc;
	if (warning)
		log_warning("certificate", "%s", warning);
	if (identity_may_replace(fresh, &why) < 0)
		log_info("agent", "%s", why.text);
	renewal_stop(agent->renewal);
	identity_free(agent->rt.identity);
	agent->rt.identity = fresh;
	agent_find_address(&agent->rt);
	return 0;
}

/* Another member may open the consoles of this one's nodes as soon as its lease has ended. */
static void agent_update_consoles(struct agent *agent)
{
	const struct member *member = agent->parts.member;
	struct coord_fence fence;

	if (member_removed(member))
		hardware_drop_nodes(agent->parts.hardware);
	member_fence(member, &fence);
	hardware_member_changed(agent->parts.hardware);
	if (fence.may_write || fence.moving)
		hardware_set_consoles(agent->parts.hardware, !guard_lost(agent->parts.guard));
	else if (fence.why_not && !member_starting(member) &&
		 (!member_quorum(member) || member_settled(member)))
		hardware_set_consoles(agent->parts.hardware, false);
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

/* Called after any change of the member's state. */
static void agent_on_member_changed(void *arg)
{
	struct agent *agent = arg;
	bool idle = agent_is_idle(agent);

	if (agent->parts.member && !idle)
		notify_send("STATUS=%s, quorum: %s%s", member_state(agent->parts.member),
			member_quorum(agent->parts.member) ? "yes" : "no",
			member_leads(agent->parts.member) ? ", leader" : "");
	if (agent->parts.guard)
		guard_extend(agent->parts.guard, member_lease_end(agent->parts.member));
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
	if (agent->parts.hardware)
		agent_update_consoles(agent);
	if (agent->parts.member && agent->renewal && !agent->rt.identity->certificate)
		renewal_consider(agent->renewal);
	database_changed(agent->database);
	events_changed(agent->events);
	if (!idle)
		status_changed(agent->status);
	commands_changed(agent->commands);
}

bool agent_is_busy(void *arg)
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

static void start_guard(struct agent *agent)
{
	const struct guard_client_config config = {
		.loop = agent->rt.loop,
		.socket = agent->rt.conf->hardware.guard,
		.unit = agent->rt.conf->hardware.unit,
		.changed = agent_on_member_changed,
		.arg = agent,
	};

	agent->parts.guard = guard_client_new(&config);
}

static bool agent_on_arm_guard(void *arg)
{
	struct agent *agent = arg;

	return guard_arm(agent->parts.guard, member_lease_end(agent->parts.member));
}

static void agent_on_disarm_guard(void *arg)
{
	struct agent *agent = arg;

	guard_disarm(agent->parts.guard);
}

static void agent_on_withdraw_deadline(void *arg)
{
	struct agent *agent = arg;

	guard_withdraw(agent->parts.guard);
}

static void agent_on_end_program(void *arg)
{
	struct agent *agent = arg;

	guard_expire(agent->parts.guard);
}

static void agent_on_confluent_behind(bool behind, void *arg)
{
	const struct agent *agent = arg;

	status_report(agent->status, FINDING_CONFLUENT_BEHIND, behind ? "" : NULL);
}

/* Requests for the hardware of nodes are served from now on. */
static void start_hardware(struct agent *agent, bool joined)
{
	struct follow_config follow = {
		.rt = &agent->rt,
		.stopping = &agent->keeps_consoles,
		.member = agent->parts.member,
		.keyring = agent->parts.keyring,
		.joined = joined,
		.database = agent->database,
		.barrier = agent->parts.barrier,
		.pace = agent->pace,
		.behind = agent_on_confluent_behind,
		.arg = agent,
		.bridge_pid = &agent->bridge_pid,
	};
	const struct hardware_config config = {
		.rt = &agent->rt,
		.channel = agent->parts.channel,
		.database = database_api(agent->database),
		.guard = &agent->feed_guard,
		.member = agent->parts.member,
		.orders = agent->parts.orders,
		.guard_client = agent->parts.guard,
		.supply_new = bridge_enabled(agent->rt.conf) ? follow_supply : NULL,
		.supply_arg = &follow,
	};

	agent->feed_guard = (struct feed_guard){.arm = agent_on_arm_guard,
		.disarm = agent_on_disarm_guard,
		.withdraw = agent_on_withdraw_deadline,
		.end = agent_on_end_program,
		.arg = agent};

	agent->parts.hardware = hardware_new(&config);
	agent->follow = hardware_follower(agent->parts.hardware);
	api_resources_set_hardware(agent->resources, hardware_api(agent->parts.hardware));
}

int agent_start_member(struct agent *agent, bool adopt, struct err *err)
{
	struct member_config config = {
		.rt = &agent->rt,
		.state = agent->state,
		.adopt = adopt,
		.has_helpers = bridge_enabled(agent->rt.conf) || setup_exists(agent->rt.conf),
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
		agent->parts.rekeyer = rekeyer_new(&agent->rekey_env);
		agent->parts.executor = failover_executor_new(&agent->failover_env);
		agent->parts.health = agent->local_env.health =
			health_new(agent->rt.loop, agent->parts.member,
				agent->rt.identity->bundle->own_etcd, agent->rt.conf->etcd.compact);
		database_attach(agent->database, agent->parts.member, agent->rt.identity,
			health_usage(agent->parts.health));
		events_attach(agent->events, agent->parts.member);
		start_guard(agent);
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

void agent_stop_member(struct agent *agent)
{
	shutdown_free(TAKE(agent->shutdown));
	if (agent->commands)
		commands_drop(agent->commands, "the membership has changed meanwhile");
	if (agent->status)
		status_detach(agent->status);
	join_listener_free(TAKE(agent->parts.join_listener));
	if (agent->migration)
		migrator_detach(agent->migration);
	if (agent->etcd)
		builtin_etcd_detach(agent->etcd);
	if (agent->resources)
		api_resources_set_hardware(agent->resources, NULL);
	check_detach(agent->check);
	agent_stop_remote(agent);
	agent->follow = NULL;
	hardware_free(TAKE(agent->parts.hardware));
	guard_client_free(TAKE(agent->parts.guard));
	agent->local_env.channel = NULL;
	channel_free(TAKE(agent->parts.channel));
	events_detach(agent->events);
	if (agent->database)
		database_detach(agent->database);
	agent->local_env.health = NULL;
	health_free(TAKE(agent->parts.health));
	failover_executor_free(TAKE(agent->parts.executor));
	rekeyer_free(TAKE(agent->parts.rekeyer));
	agent->local_env.member = NULL;
	member_free(TAKE(agent->parts.member));
	history_free(TAKE(agent->parts.history));
	orders_free(TAKE(agent->parts.orders));
	keyring_free(TAKE(agent->parts.keyring));
	fill_member_envs(agent);
}

int agent_restart_member(enum member_restart how, struct err *err, void *arg)
{
	struct agent *agent = arg;
	unsigned epoch = how == RESTART_FOLLOW ? agent->rt.identity->bundle->epoch : 0;
	bool adopt = how == RESTART_ADOPT;
	int rc;

	agent_stop_member(agent);
	if (how == RESTART_ADDRESS)
		agent_find_address(&agent->rt);
	rc = adopt || how == RESTART_ADDRESS ? 0 : agent_reload_identity(agent, err);
	if (rc < 0)
		return rc;
	/* a higher epoch is another etcd, to which the member would otherwise object */
	if (how == RESTART_FOLLOW)
		adopt = agent->rt.identity->bundle->epoch != epoch;
	return agent_start_member(agent, adopt || how == RESTART_JOINED, err);
}
