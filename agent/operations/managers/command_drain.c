/*
 * drain: moves all nodes of a member to their other candidates, and keeps nodes from being moved to that member until
 * undrain.
 *
 *     {"operation":"drain","member":NAME,"reason":TEXT,"force":BOOL,"wait":BOOL}
 *     {"progress":{"left":N,"all":N}} … {"end":{"status":TEXT,"moved":N,"stay":N,"warnings":[TEXT]}}
 *     {"operation":"drain_stop",…}                   the same with "can_stop":true; or {"end":ANSWER OF can_stop}
 *     {"operation":"undrain","member":NAME}          {"status":TEXT}; "undrain_stop" ends only a stop
 *
 * The happy path: a scan finds another candidate for every node. The order is written to etcd, and the leader moves
 * the nodes in batches. The command ends when the member has no nodes any more.
 *
 * drain_stop has the decision of can_stop in place of the scan, and its order is a stop: later decisions count the member as
 * gone. If the transaction finds that another one was faster, the decision is made again. It is an operation of its own,
 * because an older agent would ignore a further field, and drain the member without asking. Moves take time, in which another
 * server may fail, so the decision is made once more after them.
 *
 * The order also ends the member's boot offers. So nodes that install from it (command/installing.h) do not prevent the order,
 * but the answer is no until they have finished.
 *
 * A member can have both a stop and a plain drain. undrain then ends the stop; with "stop" it never ends anything else.
 *
 * Failures: if a node has no other candidate, or confluent has running jobs (command/jobs.h), the order is refused, unless it is
 * forced; such nodes stay with the member then.
 * Once the order is in etcd, only undrain takes it back. A client that goes away, a lost quorum, or a
 * leader that moves nothing ends only the waiting, with an error that says so.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "channel/fanout.h"
#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "command/await.h"
#include "command/installing.h"
#include "command/jobs.h"
#include "command/move_advice.h"
#include "command/order_change.h"
#include "command/row_stream.h"
#include "status/stop_voters.h"
#include "core/planner.h"
#include "core/roster.h"
#include "etcd/sync.h"
#include "failover/node_scan.h"
#include "io/clock.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db.h"
#include "model/keys.h"
#include "record/orders.h"

#define CANCELLED "the drain was cancelled (collective undrain)"
/* After this time without a move, a scan checks whether the remaining nodes can be moved at all. */
#define STILL (1 * USEC_PER_SEC)
/* A node that has taken one of the last boot offers gets this time to load its boot files and to ask for its key. */
#define BOOT_TIME (20 * USEC_PER_SEC)

struct drain {
	struct command *cmd;
	struct node_scan *scan;
	struct jobs *jobs;
	struct await await;
	struct loop_timer *boots;
	usec_t stop_at,
		boots_end; /* the time of the stop, and the end of its BOOT_TIME on the loop's clock */
	char *reason;
	char *before; /* order_text() of an earlier order for the same drain; NULL: there was none */
	json *granted;	      /* the answer to a stop, while it is decided once more */
	json *warnings;	      /* of the last decision */
	struct fanout *names; /* NULL: the names of the BMCs were not resolved */
	bool force, wait, stop;
	int64_t decided_at; /* as in struct order_change_spec */
	usec_t scanned_at;
	bool counted; /* `all` is known */
	int64_t all;  /* nodes that the member had before the order */
};

static void drain_done(void *work)
{
	struct drain *d = work;

	node_scan_free(d->scan);
	jobs_free(d->jobs);
	loop_timer_free(d->boots);
	await_done(&d->await);
	free(d->reason);
	free(d->before);
	json_free(d->granted);
	json_free(d->warnings);
	fanout_free(d->names);
}

static const struct order *drain_order_of(const struct drain *d)
{
	return orders_drain(d->cmd->env->parts->orders, d->cmd->name);
}

static void drain_go(struct command *cmd);
static void drain_on_decided(struct command *cmd, json *answer);

/* ---- ending the command ---- */

static void drain_add_warnings(const struct drain *d, json *end)
{
	CLEANUP(json_freep) json *warnings = json_clone(d->warnings);

	move_advice_add_names(d->cmd->env, d->names, d->cmd->name, warnings);
	if (json_first(warnings))
		json_set(end, "warnings", TAKE(warnings));
}

/* Answers drain_stop with a no; takes the answer. */
static void drain_refuse_stop(struct command *cmd, json *answer)
{
	const struct drain *d = cmd->work;
	json *frame = json_new_object();

	/* The client asks again, and would hear nothing more of the nodes that have moved by then. */
	json_remove(answer, "warnings");
	if (d->counted)
		drain_add_warnings(d, answer);
	json_set(frame, "end", answer);
	command_reply(cmd, frame);
}

/* A no after the order was written. Unlike an error, it lets the client ask again. Takes notes, which may be NULL. */
static void drain_revoke_yes(struct drain *d, const char *id, const char *text, json *notes)
{
	json *answer = json_new_object(), *reason = json_new_object();

	json_add_str(json_set(answer, "members", json_new_array()), d->cmd->name);
	json_set_bool(answer, "can_stop", false);
	json_set_bool(answer, "changed", !d->before);
	json_set_str(reason, "id", id);
	json_set_str(reason, "text", text);
	json_add(json_set(answer, "reasons", json_new_array()), reason);
	if (notes)
		json_set(answer, "notes", notes);
	drain_refuse_stop(d->cmd, answer);
}

/* Ends the waiting with an error; the order stays in force. */
static void drain_stop_waiting(struct drain *d, const char *why)
{
	CLEANUP(freep) char *text = NULL;
	int64_t left = d->await.left;

	text = xasprintf("%s: the drain of %s remains in effect, %lld node%s left (collective "
			 "undrain %s ends it)",
		why, d->cmd->name, (long long)left, left == 1 ? " is" : "s are", d->cmd->name);
	if (d->stop)
		drain_revoke_yes(d, "unfinished", text, NULL);
	else
		command_fail(d->cmd, text);
}

/* A drain is often followed by a shutdown. */
static void drain_warn_of_quorum(const struct drain *d)
{
	const char *name = d->cmd->name;
	struct err err = {""};

	if (stop_voters_check(d->cmd->env->rt, d->cmd->env->parts, &name, 1, &err) == 0)
		return;
	err_wrap(&err, 0, "stopping %s would lose quorum", name);
	json_add_str(d->warnings, err.text);
}

/* True: the command has ended with a no. */
static bool drain_refuse_for_installers(struct drain *d)
{
	const char *member = d->cmd->name;
	CLEANUP(json_freep) json *notes = json_new_array();
	CLEANUP(freep)
	char *text = d->force ? NULL : installing_describe(d->cmd, &member, 1, notes);

	if (text)
		drain_revoke_yes(d, "installing", text, TAKE(notes));
	return text != NULL;
}

/* The wall clock is read once for each stop. A stop that is dated in the future would otherwise be awaited until that date. */
static usec_t drain_boot_time_left(struct drain *d)
{
	const struct order *stop = orders_stop(d->cmd->env->parts->orders, d->cmd->name);
	const usec_t now = loop_now(d->cmd->env->rt->loop);

	if (d->force || !d->wait || !stop || !installing_may_begin(d->cmd, d->cmd->name))
		return 0;
	if (!d->boots_end || stop->at != d->stop_at) {
		d->stop_at = stop->at;
		d->boots_end = now + usec_min(stop->at + BOOT_TIME - clock_wall(), BOOT_TIME);
	}
	return usec_max(0, d->boots_end - now);
}

static void drain_decide_again(void *arg)
{
	struct drain *d = arg;

	command_decide_stop(d->cmd, d->force, drain_on_decided);
}

/* Takes the yes, and sends it unless time has passed or has to pass. */
static void drain_confirm_stop(struct drain *d, json *frame, bool has_moved)
{
	const usec_t left = drain_boot_time_left(d);

	d->granted = frame;
	if (drain_refuse_for_installers(d))
		return;
	if (!has_moved && left == 0) {
		command_reply(d->cmd, TAKE(d->granted));
		return;
	}
	await_done(&d->await);
	d->boots = loop_timer_new(d->cmd->env->rt->loop, "last boots", drain_decide_again, d);
	loop_timer_after(d->boots, left);
}

static void drain_finish(struct drain *d, const char *status, int64_t moved, int64_t stay)
{
	json *end, *frame = command_end(d->cmd, &end);
	CLEANUP(freep) char *known = NULL;

	if (d->before)
		known = xasprintf("%s; that was ordered already%s%s", status, *d->before ? " " : "",
			d->before);
	json_set_str(end, "status", known ? known : status);
	json_set_number(end, "moved", moved);
	json_set_number(end, "stay", stay);
	if (d->before)
		json_set_bool(end, "changed", false);
	if (!d->stop)
		drain_warn_of_quorum(d);
	drain_add_warnings(d, end);
	if (d->stop) {
		json_set_bool(end, "can_stop", true);
		drain_confirm_stop(d, frame, moved > 0);
	} else {
		command_reply(d->cmd, frame);
	}
}

static void drain_finish_all(struct drain *d)
{
	CLEANUP(freep) char *status = NULL;
	int64_t moved = d->await.all;

	if (moved > 0)
		status = xasprintf("%s is drained: %lld node%s moved", d->cmd->name,
			(long long)moved, PLURAL(moved));
	else
		status = xasprintf("%s is drained: it has no nodes", d->cmd->name);
	log_info("drain", "%s", status);
	drain_finish(d, status, moved, 0);
}

/* The verdicts on nodes that can't be moved. Nodes without candidates (PLANNER_FIXED) must be the last. */
static const enum planner_verdict verdicts[] = {
	PLANNER_KEPT, PLANNER_STRANDED, PLANNER_ORPHANED, PLANNER_FIXED};

/* The names of a member's nodes with one of the first n_verdicts verdicts, as a new list. place: the member's
 * number in the scan. */
static size_t stuck_nodes(
	const struct drain *d, uint32_t place, size_t n_verdicts, const char ***ret)
{
	const char **all = NULL;
	size_t n = 0;

	for (size_t i = 0; i < n_verdicts; i++) {
		const char *const *some;
		size_t more = node_scan_nodes(d->scan, verdicts[i], place, &some);

		all = xrealloc(all, n + more + 1, sizeof(*all));
		if (more > 0)
			memcpy(all + n, some, more * sizeof(*all));
		n += more;
		free((void *)some);
	}
	*ret = all;
	return n;
}

/* The number of nodes that can't be moved; *ret, if there are any: a new text, "no other candidate is active for b[1:3]; c1 has no
 * candidates". */
static size_t stuck_text(const struct drain *d, uint32_t place, char **ret)
{
	CLEANUP(freep) const char **names = NULL;
	CLEANUP(freep) const char **first = NULL;
	size_t n = stuck_nodes(d, place, ARRAY_SIZE(verdicts), &names);
	size_t n_kept = stuck_nodes(d, place, ARRAY_SIZE(verdicts) - 1, &first);
	CLEANUP(freep) char *kept = row_names_text(names, n_kept);
	CLEANUP(freep) char *fixed = row_names_text(names + n_kept, n - n_kept);
	CLEANUP(freep) char *lacks = n_kept ? move_advice_reach(d->scan, d->cmd->name) : NULL;
	CLEANUP(freep) char *why = NULL;

	if (lacks)
		why = xasprintf("no other candidate works for %s; %s", kept, lacks);
	else if (n_kept)
		why = xasprintf("no other candidate is active for %s", kept);
	if (n > n_kept)
		*ret = xasprintf(
			"%s%s%s has no candidates", why ? why : "", why ? "; " : "", fixed);
	else
		*ret = TAKE(why);
	return n;
}

/* Ends a forced drain: the n nodes that are left have no other candidate. */
static void drain_finish_rest(struct drain *d, size_t n, const char *const *names)
{
	CLEANUP(freep) char *some = row_names_text(names, n);
	CLEANUP(freep) char *status = NULL;
	int64_t moved = d->await.all > (int64_t)n ? d->await.all - (int64_t)n : 0;

	status = xasprintf("%s is drained: %lld node%s moved, %zu stay%s (no other candidate): %s",
		d->cmd->name, (long long)moved, PLURAL(moved), n, n == 1 ? "s" : "", some);
	log_info("drain", "%s", status);
	drain_finish(d, status, moved, (int64_t)n);
}

/* ---- waiting ---- */

static void drain_on_stuck_scanned(
	int rc, const char *why UNUSED, struct node_scan *scan, void *arg)
{
	struct drain *d = arg;
	CLEANUP(freep) const char **names = NULL;
	const struct planner *planner;
	uint32_t place;
	size_t n;

	place = rc == 0 && !d->granted ? node_scan_member(scan, d->cmd->name) : PLANNER_NOBODY;
	if (place != PLANNER_NOBODY) {
		planner = node_scan_planner(scan);
		n = stuck_nodes(d, place, ARRAY_SIZE(verdicts), &names);
		if (n > 0 && planner_count(planner, place, PLANNER_WAITS) == 0 &&
			planner_count(planner, place, PLANNER_MOVES) == 0 && drain_order_of(d) &&
			(drain_order_of(d)->stop ? d->force : drain_order_of(d)->force)) {
			drain_finish_rest(d, n, names);
			return;
		}
	}
	node_scan_free(TAKE(d->scan));
}

/* Starts a scan for nodes that can't be moved, if nothing has moved for a while. */
static void drain_scan_stuck(struct drain *d)
{
	const struct node_scan_options options = {.n_without = 0};
	usec_t now = loop_now(d->cmd->env->rt->loop);

	if (d->scan || await_idle(&d->await) < STILL || now - d->scanned_at < STILL)
		return;
	d->scanned_at = now;
	d->scan = node_scan_new(d->cmd->env->failover_env, &options, drain_on_stuck_scanned, d);
}

static void drain_check(void *arg)
{
	struct drain *d = arg;
	struct err err = {""};
	const struct db *db = command_db(d->cmd, &err);
	const struct loop *loop = d->cmd->env->rt->loop;
	int64_t left;

	if (!db) {
		drain_stop_waiting(d, err.text);
		return;
	}
	if (!drain_order_of(d)) {
		command_fail(d->cmd, CANCELLED);
		return;
	}
	if (!node_scan_catch_up(db, loop, loop_now(loop) + COMMAND_SLICE)) {
		loop_timer_after(d->await.timer, USEC_PER_MSEC);
		return;
	}
	left = (int64_t)db_managed_count(db, d->cmd->name);
	if (left == 0)
		drain_finish_all(d);
	else if (await_continue(&d->await, left, &err) < 0)
		drain_stop_waiting(d, err.text);
	else
		drain_scan_stuck(d);
}

/* Counts the member's nodes, the first time only: when the order has reached the local copy, some may have been moved
 * already. */
static void drain_count_all(struct drain *d)
{
	const struct db *db = command_db(d->cmd, NULL);
	const struct loop *loop = d->cmd->env->rt->loop;

	if (!db || d->counted)
		return;
	(void)node_scan_catch_up(db, loop, loop_now(loop) + COMMAND_SLICE);
	d->all = (int64_t)db_managed_count(db, d->cmd->name);
	d->counted = true;
}

/* The order is in this member's copy. */
static void drain_ordered(struct command *cmd)
{
	struct drain *d = cmd->work;
	CLEANUP(freep) char *status = NULL;

	if (cmd->outdated) {
		cmd->outdated = d->counted = false;
		free(TAKE(d->before));
		drain_go(cmd);
		return;
	}
	drain_count_all(d);
	if (d->wait) {
		await_begin(&d->await, cmd, drain_check, d, d->all);
		return;
	}
	status = xasprintf("%s is being drained: %lld node%s to move", cmd->name, (long long)d->all,
		PLURAL(d->all));
	drain_finish(d, status, 0, d->all);
}

/* ---- the order ---- */

/* Resolving may have taken seconds, so the drain is decided anew. */
static void drain_on_names(void *arg)
{
	struct drain *d = arg;

	free(TAKE(d->before));
	drain_go(d->cmd);
}

/* True: the members resolve the names of the BMCs first. */
static bool drain_awaits_names(struct drain *d)
{
	if (d->names)
		return false;
	d->names = move_advice_resolve(d->cmd, d->cmd->name, drain_on_names, d);
	return d->names != NULL;
}

static void drain_give_order(struct drain *d)
{
	CLEANUP(freep) char *path = xasprintf(KEY_DRAINS "%s", d->cmd->name);
	/* A stop counts as forced, so that no forced drain replaces it. */
	struct order order = {.force = d->force || d->stop, .stop = d->stop};
	struct order_change_spec spec = {
		.path = path,
		.order = &order,
		.decided_at = d->decided_at,
		.confirms = d->before != NULL,
		.kind = HISTORY_DRAIN_ORDERED,
		.member = d->cmd->name,
	};

	if (drain_awaits_names(d))
		return;
	/* An order without a reason inherits that of an earlier plain drain. */
	if (!d->reason && drain_order_of(d) && !drain_order_of(d)->stop &&
		*drain_order_of(d)->reason)
		d->reason = xstrdup(drain_order_of(d)->reason);
	spec.reason = d->reason;
	drain_count_all(d);
	snprintf(order.member, sizeof(order.member), "%s", d->cmd->name);
	command_order(d->cmd, &spec, drain_ordered);
}

static void drain_on_jobs(const char *busy, void *arg)
{
	struct drain *d = arg;

	if (busy) {
		command_failf(d->cmd, "%s (wait, or use --force)", busy);
		return;
	}
	jobs_free(TAKE(d->jobs));
	drain_give_order(d);
}

static void drain_on_scanned(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct drain *d = arg;
	CLEANUP(freep) char *stuck = NULL;
	const char *invalid, *member = d->cmd->name;
	size_t n, n_invalid;

	if (command_refused(d->cmd, rc, why))
		return;
	n = stuck_text(d, node_scan_member(scan, d->cmd->name), &stuck);
	if (n > 0 && !d->force) {
		n_invalid = node_scan_invalid(scan, &invalid);
		command_failf(d->cmd,
			"%zu node%s can't be moved: %s%s%s (--force drains "
			"the rest, and %s with %s)",
			n, PLURAL(n), stuck,
			n_invalid ? "; invalid candidate lists count as empty: " : "", invalid,
			n == 1 ? "it stays" : "they stay", d->cmd->name);
		return;
	}
	move_advice_add(d->cmd->env, scan, d->warnings);
	node_scan_free(TAKE(d->scan));
	if (d->force)
		drain_give_order(d);
	else
		d->jobs = jobs_new(d->cmd, &member, 1, JOBS_ALL, drain_on_jobs, d);
}

/* Called before the order, and again after the moves (d->granted).
 * A member that holds its stop already needs a new yes, too: another server may have failed since. */
static void drain_on_decided(struct command *cmd, json *answer)
{
	struct drain *d = cmd->work;
	const struct order *held = orders_stop(cmd->env->parts->orders, cmd->name);
	const json *warning;
	bool yes;

	if (json_bool(answer, "can_stop", &yes, NULL) < 0 || !yes) {
		if (d->granted)
			json_set_bool(answer, "changed", !d->before);
		drain_refuse_stop(cmd, answer);
		return;
	}
	json_foreach (warning, json_at(answer, "warnings"))
		json_add(d->warnings, json_clone(warning));
	json_free(answer);
	if (d->granted) {
		if (!held)
			command_fail(cmd, CANCELLED);
		else if (!drain_refuse_for_installers(d))
			command_reply(cmd, TAKE(d->granted));
		return;
	}
	d->before = held ? order_text(held) : NULL;
	drain_give_order(d);
}

static bool drain_is_ordered(const struct drain *d)
{
	return drain_order_of(d) && (drain_order_of(d)->force || !d->force);
}

static int drain_check_allowed(const struct command *cmd, struct err *err)
{
	const struct command_env *env = cmd->env;
	const struct roster_member *m = roster_find(member_roster(env->parts->member), cmd->name);
	const struct order *pause = orders_pause(env->parts->orders);
	CLEANUP(freep) char *by = NULL;

	if (!member_quorum(env->parts->member))
		return registry_no_quorum(err);
	if (!m || !m->present || !m->valid)
		return registry_unknown(err, cmd->name);
	if (!pause || (cmd->if_needed && drain_is_ordered(cmd->work)))
		return 0;
	by = order_text(pause);
	return err_set(err, -EPERM, "automatic moves are paused%s%s (run collective resume first)",
		*by ? " " : "", by);
}

static void drain_go(struct command *cmd)
{
	struct drain *d = cmd->work;
	const struct node_scan_options options = {.drain = cmd->name, .at_once = true};
	const struct order *held = orders_stop(cmd->env->parts->orders, cmd->name);
	struct etcd_sync_status sync;
	struct err err = {""};

	json_free(d->warnings);
	d->warnings = json_new_array();
	if (d->stop) {
		member_sync_status(cmd->env->parts->member, &sync);
		d->decided_at = MAX(sync.revision, 1);
		command_decide_stop(cmd, d->force, drain_on_decided);
		return;
	}
	if (drain_check_allowed(cmd, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	if (held && !held->drain.exists) {
		/* The stop moves the nodes anyway, but this drain has to outlast it. */
		drain_give_order(d);
	} else if (drain_is_ordered(d)) {
		d->before = order_text(drain_order_of(d));
		drain_ordered(cmd);
	} else {
		d->scan = node_scan_new(cmd->env->failover_env, &options, drain_on_scanned, d);
	}
}

static void drain_begin(struct command *cmd, const json *message, bool stop)
{
	struct err err = {""};
	struct drain *d;

	if (!command_member_argument(cmd, message))
		return;
	d = command_work(cmd, sizeof(*d), drain_done);
	d->cmd = cmd;
	d->stop = stop;
	cmd->ends_with_client = true;
	if (command_reason(message, &d->reason, &err) < 0 ||
		json_bool_or(message, "force", false, &d->force, &err) < 0 ||
		json_bool_or(message, "wait", true, &d->wait, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_writable(cmd, drain_go);
}

void command_drain(struct command *cmd, const json *message)
{
	drain_begin(cmd, message, false);
}

void command_drain_stop(struct command *cmd, const json *message)
{
	drain_begin(cmd, message, true);
}

/* ---- undrain ---- */

static void undrain_ordered(struct command *cmd)
{
	const struct order *left = orders_drain(cmd->env->parts->orders, cmd->name);
	CLEANUP(freep) char *by = left && !left->stop ? order_text(left) : NULL;

	if (by)
		command_status(cmd,
			"%s holds no stop any more, but stays drained%s%s (collective undrain %s "
			"ends that, too)",
			cmd->name, *by ? " " : "", by, cmd->name);
	else
		command_status(
			cmd, "%s may be chosen again; nothing moves back by itself", cmd->name);
}

static void undrain_go(struct command *cmd)
{
	CLEANUP(freep) char *path = xasprintf(KEY_DRAINS "%s", cmd->name);
	const struct roster_member *m =
		roster_find(member_roster(cmd->env->parts->member), cmd->name);
	const struct order *held = orders_stop(cmd->env->parts->orders, cmd->name);
	const bool *only_stop = cmd->work;
	const char *state = *only_stop ? "holding a stop" : "being drained";
	CLEANUP(freep)
	char *missing = xasprintf("%s is not %s", cmd->name,
		m && m->valid ? state : "a recognized collective member");
	const struct order_change_spec spec = {
		.path = path,
		.missing = missing,
		.only_stop = *only_stop,
		.reason = held && held->drain.exists ? "only the stop; the member stays drained"
						     : NULL,
		.kind = HISTORY_DRAIN_ENDED,
		.member = cmd->name,
	};

	/* a mistyped name must not pass for a member that is not drained */
	cmd->if_needed &= m && m->valid;
	command_order(cmd, &spec, undrain_ordered);
}

static void undrain_begin(struct command *cmd, const json *message, bool only_stop)
{
	bool *work = command_work(cmd, sizeof(*work), NULL);

	*work = only_stop;
	if (command_member_argument(cmd, message))
		command_when_registered(cmd, undrain_go);
}

void command_undrain(struct command *cmd, const json *message)
{
	undrain_begin(cmd, message, false);
}

void command_undrain_stop(struct command *cmd, const json *message)
{
	undrain_begin(cmd, message, true);
}
