/*
 * status: the verdict and the findings, at once and from memory. Only a standalone server first tests its external etcd.
 *
 * With "fresh" the facts are gathered after the request: first the cache catches up with etcd; then the nodes are scanned, etcd's
 * servers are polled, and each member tests its own server (command/roll_call.h). What does not end in time is a finding.
 */
#include "config.h"
#include "command/command.h"

#include "base/mem.h"
#include "command/env.h"
#include "command/roll_call.h"
#include "copy/replica.h"
#include "etcd/health.h"
#include "failover/outlook.h"
#include "failover/summary.h"
#include "health/health.h"
#include "member/member.h"
#include "status/gather.h"

#define CACHE_LIMIT (5 * USEC_PER_SEC)
#define FACTS_LIMIT (ROLL_CALL_LIMIT + 3 * USEC_PER_SEC)
/* The time that the cache, or a voter, gets to catch up before etcd is asked again. */
#define PAUSE (200 * USEC_PER_MSEC)

struct fresh_status {
	struct command *cmd;
	usec_t asked_at;
	struct loop_timer *timer; /* for the next read of the revision, later for the next round */
	struct etcd_call *call;
	int64_t revision; /* that the cache must have; 0: not known yet */
	int64_t compared; /* of the cache, when the call began */
	struct outlook *outlook;
	struct node_scan *scan;
	struct roll_call *roll_call;
	struct etcd_health_request *round;
	bool scanned, answered, judged;
};

static void fresh_done(void *work)
{
	struct fresh_status *w = work;

	loop_timer_free(w->timer);
	etcd_cancel(w->call);
	if (w->outlook)
		outlook_free(w->outlook);
	node_scan_free(w->scan);
	etcd_health_cancel(w->round);
	roll_call_free(w->roll_call);
}

static void fresh_step(struct command *cmd)
{
	cmd->ready(cmd, false);
}

static void fresh_on_progress(void *arg)
{
	const struct fresh_status *w = arg;

	command_later(w->cmd, fresh_step);
}

/* ---- the facts ---- */

/* NULL: nothing. */
static const char *fresh_missing(const struct fresh_status *w)
{
	if (!w->roll_call)
		return "the database";
	if (!w->scanned || !outlook_result(w->outlook)->known)
		return "the nodes";
	if (!w->judged)
		return "etcd's servers";
	return w->answered ? NULL : "the members";
}

static void fresh_answer(struct command *cmd, bool late)
{
	struct fresh_status *w = cmd->work;
	const struct command_env *env = cmd->env;
	const char *missing = fresh_missing(w);
	struct failover_executor_counts counts;
	CLEANUP(gather_done) struct gather g = {0};

	if (missing && !late)
		return;
	if (w->roll_call)
		roll_call_gather(w->roll_call, &g);
	if (!missing) {
		summary_counts(
			&(struct summary){.env = env->failover_env, .scan = w->scan}, &counts);
		g.counts = &counts;
		g.outlook = outlook_result(w->outlook);
	} else if (member_quorum(env->parts->member)) {
		status_add_unknown(&g, member_name(env->parts->member), missing, "timed out");
	}
	command_reply(cmd, status_json_of(env->status, &g));
}

static void fresh_on_scanned(
	int rc, const char *why UNUSED, struct node_scan *scan UNUSED, void *arg)
{
	struct fresh_status *w = arg;

	w->scanned = rc == 0;
	fresh_on_progress(w);
}

static void fresh_on_answered(void *arg)
{
	struct fresh_status *w = arg;

	w->answered = true;
	fresh_on_progress(w);
}

static void fresh_on_polled(const char *why UNUSED, void *arg)
{
	struct fresh_status *w = arg;
	size_t n;
	const struct etcd_seen *seen =
		etcd_health_members(health_table(w->cmd->env->parts->health), &n);

	w->round = NULL;
	for (size_t i = 0; i < n; i++) {
		if (!seen[i].listed.learner &&
			server_verdict_is_pending(&seen[i].verdict, w->asked_at)) {
			loop_timer_after(w->timer, PAUSE);
			return;
		}
	}
	w->judged = true;
	fresh_on_progress(w);
}

static void fresh_poll(void *arg)
{
	struct fresh_status *w = arg;

	w->round = etcd_health_request(
		health_table(w->cmd->env->parts->health), ETCD_ROUND_PLAIN, fresh_on_polled, w);
}

static void fresh_gather(struct fresh_status *w)
{
	const struct command_env *env = w->cmd->env;
	const struct roster_member *members[ROSTER_MAX];
	const char *names[ROSTER_MAX] = {NULL};
	unsigned n = roster_list(member_roster(env->parts->member), 0, NULL, members, ROSTER_MAX);

	if (n > ROSTER_MAX)
		n = ROSTER_MAX;
	for (unsigned i = 0; i < n; i++)
		names[i] = members[i]->name;
	w->roll_call = roll_call_new(env, names, n, true, fresh_on_answered, w);
	w->scan = node_scan_new(
		env->failover_env, &(struct node_scan_options){0}, fresh_on_scanned, w);
	w->outlook = outlook_new(env->failover_env, fresh_on_progress, w);
	(void)outlook_update(w->outlook, 1);
	w->timer = loop_timer_new(env->rt->loop, "fresh status", fresh_poll, w);
	fresh_poll(w);
	command_wait(w->cmd, fresh_answer, FACTS_LIMIT);
}

/* ---- the cache ---- */

static bool fresh_has_revision(const struct fresh_status *w)
{
	struct member *member = w->cmd->env->parts->member;

	return w->revision && replica_revision(member_replica(member)) >= w->revision &&
	       roster_complete(member_roster(member));
}

static void fresh_on_read(const struct etcd_result *result, void *arg)
{
	struct fresh_status *w = arg;
	const struct etcd_reply *reply = result->reply;

	w->call = NULL;
	if (!w->revision)
		w->revision = reply->header.revision;
	else if (reply->n_ops == 2 && reply->ops[0].count == reply->ops[1].count)
		w->revision = w->compared;
	loop_timer_after(w->timer, PAUSE);
	fresh_on_progress(w);
}

/* Reads etcd's revision. The cache never gets one that another user of etcd has caused, so later calls ask whether a key
 * below the prefix was written or deleted. That costs etcd a pass over all of them. */
static void fresh_read(void *arg)
{
	struct fresh_status *w = arg;
	struct member *member = w->cmd->env->parts->member;
	const char *prefix = member_prefix(member);
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();

	if (fresh_has_revision(w)) {
		fresh_on_progress(w);
		return;
	}
	w->compared = replica_revision(member_replica(member));
	if (w->revision && w->compared) {
		etcd_txn_if_unchanged(txn, prefix, w->compared);
		etcd_txn_count(txn, ETCD_THEN, prefix, w->compared);
		etcd_txn_count(txn, ETCD_THEN, prefix, 0);
	} else {
		etcd_txn_get(txn, ETCD_THEN, prefix);
	}
	w->call = etcd_commit(member_etcd(member), txn,
		&(struct etcd_call_options){.timeout = CACHE_LIMIT, .attempt = CACHE_LIMIT / 2},
		fresh_on_read, w);
}

static void fresh_await_cache(struct command *cmd, bool late)
{
	struct fresh_status *w = cmd->work;

	if (fresh_has_revision(w)) {
		loop_timer_free(TAKE(w->timer));
		etcd_cancel(TAKE(w->call));
		command_waited(cmd);
		fresh_gather(w);
	} else if (late || !member_quorum(cmd->env->parts->member)) {
		fresh_answer(cmd, true);
	}
}

/* ---- the operation ---- */

static void standalone_poll(void *arg)
{
	struct fresh_status *w = arg;
	struct status *status = w->cmd->env->status;

	if (status_refresh_standalone(status, w->asked_at))
		command_reply(w->cmd, status_json(status));
	else
		loop_timer_after(w->timer, PAUSE / 4);
}

void command_show_status(struct command *cmd, const json *message)
{
	struct fresh_status *w;
	struct err err = {""};
	bool fresh;

	if (json_bool_or(message, "fresh", false, &fresh, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	if (!fresh && cmd->env->parts->member) {
		command_reply(cmd, status_json(cmd->env->status));
		return;
	}
	w = command_work(cmd, sizeof(*w), fresh_done);
	w->cmd = cmd;
	w->asked_at = loop_now(cmd->env->rt->loop);
	if (!cmd->env->parts->member) {
		/* A founding or a join in the meantime only changes the answer. */
		cmd->ends_with_member = false;
		w->timer = loop_timer_new(cmd->env->rt->loop, "status", standalone_poll, w);
		standalone_poll(w);
		return;
	}
	w->timer = loop_timer_new(cmd->env->rt->loop, "fresh status", fresh_read, w);
	loop_timer_after(w->timer, 0);
	cmd->ends_with_client = cmd->endless = true;
	command_wait(cmd, fresh_await_cache, CACHE_LIMIT);
}
