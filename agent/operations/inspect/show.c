/*
 * The operation show: the state of the collective, as this member knows it. It answers at once, also when
 * etcd does not. "verbose" adds the state machines, etcd's endpoints, the certificate, the database, hooks, counters and the
 * loop.
 */
#include "config.h"

#include "api/server.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "cluster/cluster.h"
#include "cluster/snapshots.h"
#include "command/command.h"
#include "command/env.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "database/database.h"
#include "etcd/health.h"
#include "events/hooks.h"
#include "failover/executor.h"
#include "follow/follow.h"
#include "hardware/hardware.h"
#include "health/health.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "join/join_listener.h"
#include "local/builtin_etcd.h"
#include "member/member.h"
#include "noderange/natsort.h"
#include "record/etcd_records.h"
#include "record/orders.h"
#include "rekey/rekeyer.h"
#include "status/status.h"
#include "wire/json.h"
#include "write/writer.h"

/* ---- the built-in etcd ---- */

static void show_etcd_add(
	json *list, const struct etcd_record_member *member, const struct command_env *env)
{
	json *one = json_add(list, json_new_object());
	const struct roster_member *host =
		roster_find(member_roster(env->parts->member), member->host);
	size_t n, i = 0;
	const struct etcd_seen *seen = etcd_health_members(health_table(env->parts->health), &n);

	while (i < n && seen[i].listed.id != member->id)
		i++;
	json_set_str(one, "name", member->host);
	json_set_str(one, "url", *member->client ? member->client : member->peer);
	json_set_str(one, "role", member->learner ? "learner" : "voter");
	/* etcd goes on without its agent, but only a later answer shows that */
	json_set_bool(one, "answers",
		i < n && seen[i].answers &&
			(!host || host->is_active || seen[i].answered_at > host->since));
	if (i == n || !seen[i].answered_at)
		return;
	json_set_str(one, "version", seen[i].status.version);
	json_set_number(one, "size", (int64_t)seen[i].status.size);
	json_set_str(one, "errors", seen[i].status.errors);
	json_set_number(
		one, "seen", (loop_now(env->rt->loop) - seen[i].answered_at) / USEC_PER_SEC);
}

static void show_etcd_snapshot(const struct command_env *env, json *answer)
{
	const struct snapshots *snapshots =
		env->parts->cluster ? cluster_snapshots(env->parts->cluster) : NULL;
	const struct etcd_snapshot_record *last;
	json *one;

	if (!snapshots)
		return;
	last = snapshots_last(snapshots);
	one = json_set(answer, "etcd_snapshot", json_new_object());
	if (*last->name) {
		json_set_number(one, "at", last->at);
		json_set_str(one, "file", last->name);
		json_set_str(one, "by", last->by);
		json_set_str(one, "copy", last->copy);
		json_set_i64(one, "revision", last->revision);
		json_set_u64(one, "size", last->size);
	}
	json_set_str(one, "error", snapshots_trouble(snapshots));
}

/* Adds "etcd_members". Adds nothing if an etcd is configured. */
static void show_etcd(const struct command_env *env, json *answer)
{
	const struct etcd_members_record *members =
		env->parts->cluster ? cluster_members(env->parts->cluster) : NULL;
	json *list;

	if (!env->rt->identity->bundle->own_etcd)
		return;
	list = json_set(answer, "etcd_members", json_new_array());
	for (size_t i = 0; members && i < members->n; i++)
		show_etcd_add(list, &members->at[i], env);
	show_etcd_snapshot(env, answer);
}

/* ---- managers ---- */

/* Adds to answer: "draining" and "drains", and "orphaned" and "left_alone" once the nodes were counted. verbose: also
 * failover_executor_to_json(). */
static void show_managers(const struct command_env *env, json *answer, bool verbose)
{
	json *draining = json_set(answer, "draining", json_new_array());
	json *drains = json_set(answer, "drains", json_new_array());
	struct failover_executor_counts counts;
	const struct order *order;

	list_foreach (order, orders_drains(env->parts->orders), link) {
		json_add_str(draining, order->member);
		json_add(drains, order_to_json(order));
	}
	failover_executor_counts(env->parts->executor, &counts);
	if (counts.known) {
		json_set_number(answer, "orphaned", (int64_t)counts.orphaned);
		json_set_number(answer, "left_alone", (int64_t)counts.alone);
	}
	if (verbose)
		failover_executor_to_json(env->parts->executor, answer);
}

/* ---- members, and the whole answer ---- */

static int show_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

static void show_add_names(
	json *answer, const char *name, const struct roster *roster, unsigned filter)
{
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(roster, filter, show_by_name, list, ROSTER_MAX);
	json *array = json_set(answer, name, json_new_array());

	for (unsigned i = 0; i < n && i < ROSTER_MAX; i++)
		json_add_str(array, list[i]->name);
}

static usec_t to_wall(const struct command_env *env, usec_t boot)
{
	return clock_wall() - (loop_now(env->rt->loop) - boot);
}

static void add_stale(json *answer, const struct command_env *env, bool quorum)
{
	usec_t age = member_view_age(env->parts->member);
	const char *trouble = member_trouble(env->parts->member);
	CLEANUP(freep) char *note = NULL;
	struct etcd_sync_status sync;
	json *stale;

	if (!trouble && quorum && roster_over_limit(member_roster(env->parts->member)))
		trouble = FAILOVER_OVER_LIMIT;
	member_sync_status(env->parts->member, &sync);
	if (sync.revision && age && (!quorum || age > USEC_PER_SEC)) {
		stale = json_set(answer, "stale", json_new_object());
		json_set_seconds(stale, "age", age);
		json_set_i64(stale, "revision", sync.revision);
	}
	if (quorum && !trouble && sync.revision)
		return;
	/* with quorum, an error explains the state by itself; without, it is only the reason why nothing is known */
	bool known = sync.revision || (quorum && trouble);
	if (!trouble)
		trouble = quorum ? "the database is still being read from etcd"
				 : "etcd has not answered yet";
	/* which servers to start says more than how they fail to answer */
	if (!quorum && env->parts->cluster && *cluster_waits_for(env->parts->cluster)) {
		const char *own = cluster_trouble(env->parts->cluster);
		const char *waits = cluster_waits_for(env->parts->cluster);

		note = !*own || text_eq(own, waits) ? xstrdup(waits)
						    : xasprintf("%s. Here: %s", waits, own);
	} else if (known) {
		note = xstrdup(trouble);
	} else {
		note = xasprintf("%s: %s", quorum ? "No data yet" : "No quorum", trouble);
	}
	json_set_str(answer, "note", note);
}

static void add_machine(const struct command_env *env, json *machines, const struct sm_info *info)
{
	json *one = json_add(machines, json_new_object());

	json_set_str(one, "machine", info->machine);
	json_set_str(one, "state", info->state);
	json_set_seconds(one, "since", to_wall(env, info->since));
	CLEANUP(freep)
	char *reason = xasprintf("%s%s%s", *info->reason ? info->reason : "initial state",
		*info->trouble ? "; now: " : "", info->trouble);
	json_set_str(one, "reason", reason);
	if (info->next_wakeup == USEC_NEVER)
		json_set_null(one, "next");
	else
		json_set_seconds(
			one, "next", usec_max(0, info->next_wakeup - loop_now(env->rt->loop)));
}

static void add_machines(json *answer, const struct command_env *env)
{
	json *machines = json_set(answer, "machines", json_new_array());
	struct etcd_sync_status sync;
	struct sm_info info;

	for (unsigned i = 0; member_info(env->parts->member, i, &info); i++)
		add_machine(env, machines, &info);
	rekeyer_info(env->parts->rekeyer, &info);
	add_machine(env, machines, &info);
	failover_executor_info(env->parts->executor, &info);
	add_machine(env, machines, &info);
	member_sync_status(env->parts->member, &sync);
	info = (struct sm_info){
		.machine = "sync",
		.state = sync.state,
		.reason = sync.reason,
		.since = sync.since,
		.next_wakeup = sync.next,
		.trouble = "",
	};
	add_machine(env, machines, &info);
	hardware_info(env->parts->hardware, &info);
	add_machine(env, machines, &info);
	if (hardware_is_followed(env->parts->hardware)) {
		follow_permit_info(hardware_follower(env->parts->hardware), &info);
		add_machine(env, machines, &info);
	}
	if (env->parts->cluster) {
		cluster_info(env->parts->cluster, &info);
		add_machine(env, machines, &info);
	}
	if (builtin_etcd_state(env->etcd)->state != BUILTIN_ETCD_IDLE) {
		sm_get_info(builtin_etcd_state(env->etcd), USEC_NEVER, &info);
		add_machine(env, machines, &info);
	}
}

static void add_etcd(json *answer, const struct command_env *env)
{
	json *list = json_set(answer, "etcd", json_new_array());
	struct etcd_status status;

	etcd_status(member_etcd(env->parts->member), &status);
	for (size_t i = 0; i < status.n; i++) {
		const struct etcd_endpoint_status *e = &status.endpoints[i];
		json *one = json_add(list, json_new_object());

		json_set_str(one, "endpoint", e->url);
		json_set_str(one, "state", e->state_name);
		json_set_bool(one, "current", e->current);
		json_set_str(one, "version", e->version);
		json_set_str(one, "error", e->error);
		if (*e->error)
			json_set_number(
				one, "age", (loop_now(env->rt->loop) - e->error_at) / USEC_PER_SEC);
		json_set_i64(one, "revision", e->revision);
		json_set_u64(one, "raft_term", e->raft_term);
		json_set_u64(one, "requests", e->requests);
		json_set_u64(one, "failures", e->failures);
	}
	CLEANUP(freep) char *cluster = xasprintf("%llx", (unsigned long long)status.cluster_id);
	json_set_str(answer, "cluster", cluster);
}

static void add_certificate(json *answer, const struct identity *id)
{
	json *one;

	if (!id->facts)
		return;
	one = json_set(answer, "certificate", json_new_object());
	json_set_str(one, "subject", id->facts->subject);
	json_set_number(one, "not_after", id->facts->not_after / USEC_PER_SEC);
	json_set_number(one, "renew_at", cert_renewal_time(id->facts) / USEC_PER_SEC);
	json_set_str(one, "serial", id->facts->serial);
}

static void add_database(json *answer, const struct command_env *env)
{
	const struct replica *replica = member_replica(env->parts->member);
	usec_t age = replica_age(replica);
	struct replica_status status;
	json *one = json_set(answer, "database", json_new_object());

	replica_status(replica, &status);
	json_set_i64(one, "revision", replica_revision(replica));
	json_set_seconds(one, "age", age);
	json_set_number(one, "keys", (int64_t)status.keys);
	json_set_number(one, "other_keys", (int64_t)status.others);
	json_set_number(one, "odd_keys", (int64_t)status.invalid);
	json_set_number(one, "listed", (int64_t)status.listed);
	json_set_number(one, "changes", (int64_t)status.events);
	json_set_number(one, "loaded", (int64_t)status.loaded);
	json_set_seconds(one, "load_time", status.load_time);
	json_set_str(one, "copy", status.state);
	json_set_str(one, "copy_error", status.trouble);
	json_set_i64(one, "copy_revision", status.stored);
	json_set_number(one, "commits", (int64_t)status.commits);
	json_set_number(one, "waiting", (int64_t)status.waiting);
}

static void add_channel(json *answer, const struct command_env *env)
{
	json *one = json_set(answer, "channel", json_new_object());
	struct channel_status status;

	channel_status(env->parts->channel, &status);
	json_set_number(one, "made", status.made);
	json_set_number(one, "accepted", status.accepted);
	json_set_number(one, "streams", status.streams);
	json_set_str(one, "error", status.error);
	if (*status.error)
		json_set_number(
			one, "age", (loop_now(env->rt->loop) - status.error_at) / USEC_PER_SEC);
}

static void add_counters(json *answer, const struct command_env *env)
{
	json *c = json_set(answer, "counters", json_new_object());
	struct api_counters api = api_server_counters(env->api);
	const struct roster *roster = member_roster(env->parts->member);
	struct loop_stall stall = loop_stall(env->rt->loop);
	struct enroll_server_stats join_listener;
	struct etcd_sync_status sync;
	struct writer_status writes;
	json *loop;

	join_listener_stats(env->parts->join_listener, &join_listener);
	member_sync_status(env->parts->member, &sync);
	json_set_number(c, "connections", api.connections);
	json_set_number(c, "requests", (int64_t)api.requests);
	json_set_number(c, "listings", sync.listings);
	json_set_number(c, "resumptions", sync.resumptions);
	json_set_number(c, "odd_keys", (int64_t)member_invalid_keys(env->parts->member));
	json_set_number(c, "invalid_records", roster_count_invalid(roster));
	json_set_number(c, "foreign_active_keys", roster_count_foreign(roster));
	json_set_number(c, "joiners_accepted", (int64_t)join_listener.accepted);
	json_set_number(
		c, "joiners_refused", (int64_t)(join_listener.refused + join_listener.garbage));
	json_set_number(c, "joiners_timed_out", (int64_t)join_listener.timeouts);
	json_set_number(c, "joiners_redeemed", (int64_t)join_listener.redeemed);
	database_writes(env->database, &writes);
	json_set_number(c, "writes", (int64_t)writes.done);
	json_set_number(c, "writes_under_way", (int64_t)writes.plans);
	json_set_number(c, "writes_waiting", (int64_t)writes.waiting);
	json_set_number(c, "write_transactions", (int64_t)writes.applied);
	json_set_number(c, "write_conflicts", (int64_t)writes.failed);
	json_set_number(c, "write_unknown", (int64_t)writes.unknown);
	loop = json_set(answer, "loop", json_new_object());
	json_set_number(loop, "longest_stall_ms", stall.longest / USEC_PER_MSEC);
	json_set_number(loop, "working_ms", stall.working / USEC_PER_MSEC);
	json_set_str(loop, "what", stall.what ? stall.what : "");
}

static json *show_collective(const struct command_env *env, bool verbose)
{
	const struct roster *roster = member_roster(env->parts->member);
	const struct roster_member *leader = roster_reported_leader(
		roster, env->rt->identity->name, member_leads(env->parts->member));
	bool quorum = member_quorum(env->parts->member);
	const char *removed = member_removed(env->parts->member);
	json *answer = json_new_object();

	/* a member without quorum can't know the present leader */
	json_set_str(answer, "leader", quorum && leader ? leader->name : "");
	show_add_names(answer, "active", roster,
		ROSTER_ACTIVE | (quorum && leader ? ROSTER_NO_LEADER : 0u));
	show_add_names(answer, "offline", roster, ROSTER_OFFLINE);
	show_add_names(answer, "nonvoting", roster, ROSTER_NONVOTING);
	json_set_bool(answer, "quorum", quorum);
	json_set_str(answer, "name", env->rt->identity->name);
	json_set_str(answer, "state", member_state(env->parts->member));
	add_stale(answer, env, quorum);
	if (removed)
		json_set_str(answer, "error", removed);
	show_managers(env, answer, verbose);
	status_add_attention(env->status, answer);
	if (!verbose)
		return answer;
	add_machines(answer, env);
	add_etcd(answer, env);
	show_etcd(env, answer);
	add_certificate(answer, env->rt->identity);
	add_database(answer, env);
	add_channel(answer, env);
	hooks_to_json(env->hooks, answer);
	add_counters(answer, env);
	return answer;
}

void command_show(struct command *cmd, const json *message)
{
	struct err err = {""};
	bool verbose;

	if (json_bool_or(message, "verbose", false, &verbose, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_reply(cmd, show_collective(cmd->env, verbose));
}
