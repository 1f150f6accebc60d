/*
 * rebalance: has nodes moved once, to their preferred managers, or else so that their candidates have equally many.
 *
 *     {"operation":"rebalance","dry_run":BOOL,"max_moves":N,"force":BOOL,"noderange":TEXT}
 *     {"moves":[{"node","from","to","from_nodes":N,"to_nodes":N,"why":TEXT},…]} …
 *     {"progress":{"left":N,"all":N}} … {"end":{"status":TEXT,"moved":N,"dry_run":BOOL,"warnings":[TEXT,…]}}
 *
 * The happy path: a scan finds the moves, and they are sent with a reason for each. Then the order is written to
 * etcd. The leader moves the nodes, counts the order down, and deletes it; each batch of moves is an entry in
 * history.
 *
 * The moves that are sent are this member's plan. The leader makes its own, a moment later. If the client goes away,
 * the order stays in force. The leader may choose other nodes, so a running job (command/jobs.h) of any node refuses the command
 * if that node's manager has to give up nodes, unless it is forced.
 *
 * assign (rebalance --unmanaged) has the same parameters and answers, with "from":"". It gives a manager to the nodes
 * that have candidates and no manager, and moves no others. This member writes its plan itself, like claims: a node
 * that has got a manager meanwhile keeps it. It is an operation of its own, because older agents ignore unknown
 * parameters, and would rebalance. For the same reason clients send a noderange with rebalance_range and assign_range,
 * which are other names of these two operations.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "api/server.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "command/await.h"
#include "command/command.h"
#include "command/env.h"
#include "command/jobs.h"
#include "command/move_advice.h"
#include "command/order_change.h"
#include "command/row_stream.h"
#include "core/planner.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "failover/reach_loss.h"
#include "io/clock.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/candidates.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/plan.h"
#include "record/history.h"
#include "record/orders.h"
#include "wire/json.h"

#define MOVES_MAX 1000000000
/* Nodes that are assigned between two reports of the progress. */
#define ASSIGN_BATCH 2000

struct rebalance {
	struct command *cmd;
	struct node_scan *scan;
	struct await await;
	const struct planner_move *moves; /* of the scan, also those with other causes */
	size_t n_moves, at;
	int64_t n; /* moves that balance */
	struct jobs *jobs;
	const char *busy;     /* their result */
	struct fanout *names; /* NULL: the names of the BMCs were not resolved */
	bool dry_run, force;
	const char *noderange; /* in the message; NULL: all nodes */
	bool preferences;      /* some of the nodes have an eligible preferred manager */
	int64_t max;
	char id[ORDERS_ID_MAX];
	json *warnings;
	struct noderange_list assigned_nodes;
	struct history_entry *entry; /* of an assignment; it is written at the end */

	bool assign;
	int64_t tried, assigned; /* nodes */
	char *failure;		 /* why the first node was not assigned */
};

/* ---- notes ---- */

/*
 * What a rebalancing leaves undone, as sentences with their remedies: members that stay without nodes, and nodes that
 * stay without a manager.
 */

enum empty_reason {
	EMPTY_NOT,
	EMPTY_OFFLINE,
	EMPTY_DRAINING,
	EMPTY_OUTAGE,
	EMPTY_REACH,
	EMPTY_UNNAMED,
	EMPTY_UNNAMED_BY_UNMANAGED,
	EMPTY_NAMED_BY_UNMANAGED,
	EMPTY_LIMIT,
	EMPTY_TOO_FEW,
	EMPTY_REASONS
};

/* For one member, and for several. */
static const char *const reasons[EMPTY_REASONS][2] = {
	[EMPTY_OFFLINE] = {"it is offline", "they are offline"},
	[EMPTY_DRAINING] = {"it is being drained; collective undrain ends that",
		"they are being drained; collective undrain ends that"},
	[EMPTY_OUTAGE] = {"it can't drive hardware; collective show says why",
		"they can't drive hardware; collective show says why"},
	[EMPTY_REACH] = {"it is not known to reach their BMCs",
		"they are not known to reach their BMCs"},
	[EMPTY_UNNAMED] = {"no node names it as a candidate; add it to "
			   "collective.managercandidates",
		"no node names them as candidates; add them to collective.managercandidates"},
	[EMPTY_UNNAMED_BY_UNMANAGED] = {"no node without a manager names it as a candidate",
		"no node without a manager names them as candidates"},
	[EMPTY_NAMED_BY_UNMANAGED] = {"only nodes without a manager name it as a candidate",
		"only nodes without a manager name them as candidates"},
	[EMPTY_LIMIT] = {"--max-moves was reached", "--max-moves was reached"},
	[EMPTY_TOO_FEW] = {"too few nodes name it as a candidate, and their other candidates have "
			   "none to spare",
		"too few nodes name them as candidates, and their other candidates have none to "
		"spare"},
};

struct notes {
	const struct node_scan *scan;
	bool assign;
	bool partial;	     /* there is a noderange */
	bool limited;	     /* the limit has ended the plan */
	struct bitset given; /* members that get a node by an assignment */
	json *list;
};

static enum empty_reason notes_reason(const struct notes *notes, uint32_t member)
{
	const struct planner *planner = node_scan_planner(notes->scan);
	const struct node_scan_named *named = node_scan_named(notes->scan);
	const struct planner_member *m = planner_member(planner, member);
	bool wanted = bitset_has(notes->assign ? &named->by_unmanaged : &named->by_managed, member);
	CLEANUP(freep)
	char *loss = reach_loss_describe(m->name, node_scan_reach(notes->scan, member));

	/* It is intended that a member gets no nodes that prefer another one, or that were not selected. */
	if (!wanted && (notes->partial || bitset_has(&named->by_preferring, member)))
		return EMPTY_NOT;
	if (notes->assign ? m->nodes || bitset_has(&notes->given, member)
			  : planner_load(planner, member) > 0)
		return EMPTY_NOT;
	if (!m->active)
		return EMPTY_OFFLINE;
	if (m->draining)
		return EMPTY_DRAINING;
	if (m->outage != OUTAGE_NONE)
		return EMPTY_OUTAGE;
	if (loss)
		return EMPTY_REACH;
	if (wanted)
		return notes->limited ? EMPTY_LIMIT : EMPTY_TOO_FEW;
	if (notes->assign)
		return EMPTY_UNNAMED_BY_UNMANAGED;
	return bitset_has(&named->by_unmanaged, member) ? EMPTY_NAMED_BY_UNMANAGED : EMPTY_UNNAMED;
}

static void notes_empty_members(struct notes *notes)
{
	uint32_t n_members = node_scan_real_members(notes->scan);
	const char *names[ROSTER_MAX];

	for (enum empty_reason reason = EMPTY_NOT + 1; reason < EMPTY_REASONS; reason++) {
		CLEANUP(freep) char *some = NULL;
		size_t n = 0;

		for (uint32_t i = 0; i < n_members; i++) {
			if (notes_reason(notes, i) == reason)
				names[n++] =
					planner_member(node_scan_planner(notes->scan), i)->name;
		}
		if (n == 0)
			continue;
		some = row_names_text(names, n);
		command_note(notes->list, "%s stay%s without nodes: %s", some, n == 1 ? "s" : "",
			reasons[reason][n > 1]);
	}
}

static void notes_unassigned(struct notes *notes, enum planner_verdict verdict, const char *why)
{
	const char *const *names;
	size_t n = node_scan_nodes(notes->scan, verdict, PLANNER_NOBODY, &names);
	CLEANUP(freep) char *some = row_names_text(names, n);

	if (n)
		command_note(notes->list, "%zu node%s without a manager (%s): %s", n,
			n == 1 ? " stays" : "s stay", some, why);
	free((void *)names);
}

static void notes_assignment(struct notes *notes, size_t max)
{
	const struct planner_move *moves;
	size_t n = planner_moves(node_scan_planner(notes->scan), &moves);
	CLEANUP(freep) char *no_candidates = NULL;
	const char *invalid;

	notes->limited = n > max;
	for (size_t i = 0; i < MIN(n, max); i++)
		bitset_add(&notes->given, moves[i].to);
	if (n)
		notes_empty_members(notes);
	if (notes->limited)
		command_note(notes->list, "%zu node%s without a manager: --max-moves was reached",
			n - max, n - max == 1 ? " stays" : "s stay");
	notes_unassigned(notes, PLANNER_ORPHANED, "no candidate is an active member");
	no_candidates =
		node_scan_invalid(notes->scan, &invalid)
			? xasprintf("the candidates are not set, or can't be used: %s", invalid)
			: xstrdup("collective.managercandidates is not set");
	notes_unassigned(notes, PLANNER_UNMANAGED, no_candidates);
}

static void notes_balance(struct notes *notes, size_t max)
{
	const struct planner *planner = node_scan_planner(notes->scan);
	size_t unmanaged = node_scan_named(notes->scan)->unmanaged, balanced = 0;
	size_t nodes = planner_count(planner, PLANNER_NOBODY, PLANNER_UNMANAGED);
	const struct planner_move *moves;

	for (size_t i = 0, n = planner_moves(planner, &moves); i < n; i++)
		balanced += moves[i].cause == PLANNER_BALANCED;
	notes->limited = balanced == max;
	for (uint32_t i = 0; i < node_scan_members(notes->scan); i++)
		nodes += planner_member(planner, i)->nodes;
	/* without any node, an empty member needs no explanation */
	if (nodes)
		notes_empty_members(notes);
	if (unmanaged)
		command_note(notes->list,
			"%zu node%s candidates but no manager; run: collective rebalance "
			"--unmanaged",
			unmanaged, unmanaged == 1 ? " has" : "s have");
}

/* Returns a new list of strings. The scan must be complete. */
static json *rebalance_notes(const struct rebalance *r)
{
	struct notes notes = {r->scan, r->assign, r->noderange != NULL, .list = json_new_array()};
	const struct node_scan_gaps *gaps = node_scan_gaps(r->scan);
	CLEANUP(freep) char *lacks = move_advice_reach(r->scan, NULL);
	size_t max = (size_t)r->max;

	if (lacks)
		command_note(
			notes.list, "%s, which limits the moves; see collective status", lacks);
	if (gaps->ignored)
		command_note(notes.list,
			CANDIDATES_PREFERRED " of %s%s is ignored: it is not a candidate",
			gaps->first_ignored, gaps->ignored == 1 ? "" : " and other nodes");
	for (size_t i = 0; i < LEGACY_SETTINGS; i++) {
		if (gaps->legacy[i].n)
			command_note(notes.list,
				"%s can use only confluent 3, which limits the moves; collective "
				"status has the remedy",
				gaps->legacy[i].noderange);
	}
	if (r->assign)
		notes_assignment(&notes, max);
	else
		notes_balance(&notes, max);
	bitset_done(&notes.given);
	return notes.list;
}

/* ---- the operation ---- */

static void rebalance_done(void *work)
{
	struct rebalance *r = work;

	node_scan_free(r->scan);
	jobs_free(r->jobs);
	fanout_free(r->names);
	await_done(&r->await);
	json_free(r->warnings);
	noderange_list_done(&r->assigned_nodes);
	if (r->entry)
		history_release(r->entry);
	free(r->failure);
}

static void rebalance_finish(struct rebalance *r, int64_t moves, const char *status)
{
	json *end, *frame = command_end(r->cmd, &end);

	json_set_str(end, "status", status);
	json_set_number(end, "moved", moves);
	json_set_bool(end, "dry_run", r->dry_run);
	if (json_count(r->warnings))
		json_set(end, "warnings", TAKE(r->warnings));
	command_reply(r->cmd, frame);
}

/* The status is "3 nodes " and what has happened to them. */
static void rebalance_finish_count(struct rebalance *r, int64_t moves, const char *what)
{
	CLEANUP(freep)
	char *status = xasprintf("%" PRId64 " node%s %s", moves, PLURAL(moves), what);

	rebalance_finish(r, moves, status);
}

/* This command's order; NULL: the leader has completed it. */
static const struct order *rebalance_order_of(const struct rebalance *r)
{
	const struct order *order = orders_rebalance(r->cmd->env->parts->orders);

	return order && text_eq(order->id, r->id) ? order : NULL;
}

/* ---- waiting ---- */

/* The number of moves since the order: all of them belong to it, because there is only one rebalancing at a time. */
static int64_t rebalance_moved(const struct rebalance *r)
{
	const struct history_entry *entry;
	int64_t n = 0;

	list_foreach (entry, history_list(r->cmd->env->parts->history), link) {
		if (entry->kind != HISTORY_REBALANCE || entry->revision <= r->cmd->revision)
			continue;
		for (size_t i = 0; i < entry->n_counts; i++)
			n += (int64_t)entry->counts[i].nodes;
	}
	return n;
}

static void rebalance_check(void *arg)
{
	struct rebalance *r = arg;
	const struct order *order = rebalance_order_of(r);
	struct err err = {""};
	int64_t n = rebalance_moved(r);

	if (!order)
		rebalance_finish_count(r, n, "moved");
	else if (await_continue(&r->await, MAX(r->await.all - n, 0), &err) < 0)
		command_failf(r->cmd,
			"%s: the rebalancing remains in effect, %" PRId64 " node%s moved so far",
			err.text, n, n == 1 ? " was" : "s were");
}

/* Called when this member's copy has the order, or the leader has completed it already. */
static void rebalance_ordered(struct command *cmd)
{
	struct rebalance *r = cmd->work;

	await_begin(&r->await, cmd, rebalance_check, r, r->n);
}

static void rebalance_give_order(struct rebalance *r)
{
	struct order order = {.max = r->max, .left = r->max};
	const struct order_change_spec spec = {
		.path = KEY_REBALANCE,
		.order = &order,
		.exists = "a rebalance is already in progress",
		.kind = HISTORY_REBALANCE_ORDERED,
	};

	snprintf(order.id, sizeof(order.id), "%s", r->id);
	if (r->noderange)
		snprintf(order.noderange, sizeof(order.noderange), "%s", r->noderange);
	/* A page such as collective.manager=mgt1>5 would select further nodes after each plan. */
	if (strpbrk(order.noderange, "<>"))
		order.left = r->n;
	command_order(r->cmd, &spec, rebalance_ordered);
}

/* ---- assigning ---- */

static void assign_next(struct command *cmd);

static bool assign_on_result(const char *node, enum plan_claim what, const char *detail, void *arg)
{
	struct rebalance *r = arg;

	if (what == PLAN_CLAIMED || what == PLAN_CLAIM_OWN) {
		r->assigned++;
		(void)noderange_list_append(&r->assigned_nodes, node, strlen(node));
	}
	if (!r->failure && (what == PLAN_CLAIM_FAILED || what == PLAN_CLAIM_NO_CANDIDATE))
		r->failure = xstrdup(what == PLAN_CLAIM_FAILED
					     ? detail
					     : "the candidates changed during the operation");
	return true;
}

static void assign_finish(struct command *cmd)
{
	struct rebalance *r = cmd->work;

	if (!r->failure) {
		rebalance_finish_count(r, r->assigned, "got a manager");
		return;
	}
	command_failf(cmd,
		"%s; %" PRId64 " of %" PRId64 " nodes are known to have been assigned a manager: "
		"repeat collective rebalance --unmanaged",
		r->failure, r->assigned, r->n);
}

/* A node that fails does not hold up the others, but a batch that fails as a whole ends the command. */
static void assign_on_written(
	struct command *cmd, int rc UNUSED, const char *why UNUSED, struct plan *plan)
{
	struct rebalance *r = cmd->work;
	struct plan_outcome outcome;

	plan_outcome(plan, &outcome);
	if (outcome.unknown && !r->failure)
		r->failure = xstrdup_null(outcome.why);
	plan_each_claim(plan, assign_on_result, r);
	if (r->tried < r->n && (outcome.applied || !r->failure)) {
		command_later(cmd, assign_next);
		return;
	}
	if (r->assigned == 0) {
		assign_finish(cmd);
		return;
	}
	r->entry->reason = xasprintf("%" PRId64 " node%s", r->assigned, PLURAL(r->assigned));
	log_info("claim", "assigned a manager to %s", r->entry->reason);
	r->entry->lists[HISTORY_NODES] = history_fold(&r->assigned_nodes);
	command_record(cmd, TAKE(r->entry), assign_finish);
}

static void assign_next(struct command *cmd)
{
	struct rebalance *r = cmd->work;
	uint32_t n_members = node_scan_real_members(r->scan);
	struct history_entry *moves = command_entry(cmd, HISTORY_MOVED, NULL, NULL);
	const char *members[ROSTER_MAX];
	struct plan *plan;

	await_report(cmd, r->n - r->tried, r->n);
	for (uint32_t i = 0; i < n_members; i++)
		members[i] = planner_member(node_scan_planner(r->scan), i)->name;
	plan = plan_new_assignment(members, n_members);
	for (int64_t end = MIN(r->n, r->tried + ASSIGN_BATCH); r->tried < end; r->tried++) {
		const struct planner_move *move = &r->moves[r->tried];

		plan_add_assignment(plan, node_scan_node_name(r->scan, move->node), move->to);
	}
	memcpy(moves->command, r->entry->key, sizeof(moves->command));
	moves->command_kind = r->entry->kind;
	plan_set_history(plan, moves, history_release);
	command_write(cmd, plan, assign_on_written);
}

/* ---- the plan ---- */

static int rebalance_move_row(json **ret, struct err *err UNUSED, void *arg)
{
	struct rebalance *r = arg;
	const struct planner *planner = node_scan_planner(r->scan);
	const struct planner_move *move = &r->moves[r->at];
	CLEANUP(freep) char *why = NULL;
	const char *from, *to;

	if (r->at == r->n_moves || r->n == r->max)
		return 0;
	r->at++;
	if (move->cause != PLANNER_BALANCED)
		return -EAGAIN;
	from = r->assign ? "" : planner_member(planner, move->from)->name;
	to = planner_member(planner, move->to)->name;
	if (move->preferred)
		why = xstrdup("its preferred manager");
	else if (r->assign)
		why = xasprintf("%s has %zu node%s", to, move->to_nodes, PLURAL(move->to_nodes));
	else
		why = xasprintf("%s has %zu node%s, %s has %zu", from, move->from_nodes,
			PLURAL(move->from_nodes), to, move->to_nodes);
	*ret = json_new_object();
	json_set_str(*ret, "node", node_scan_node_name(r->scan, move->node));
	json_set_str(*ret, "from", from);
	json_set_str(*ret, "to", to);
	json_set_number(*ret, "from_nodes", (int64_t)move->from_nodes);
	json_set_number(*ret, "to_nodes", (int64_t)move->to_nodes);
	json_set_str(*ret, "why", why);
	r->n++;
	return 1;
}

static void rebalance_moves_end(struct command *cmd)
{
	struct rebalance *r = cmd->work;

	r->warnings = rebalance_notes(r);
	if (r->busy)
		command_note(r->warnings, "%s", r->busy);
	move_advice_add_moved_names(cmd->env, r->names, r->scan, r->at, r->warnings);
	if (r->n == 0 && r->assign) {
		rebalance_finish(r, 0,
			"nothing to assign: no node without a manager has an active candidate");
	} else if (r->n == 0 && r->preferences) {
		rebalance_finish(r, 0,
			"nothing to move: the nodes are with their preferred managers, or spread "
			"as evenly as their candidates allow");
	} else if (r->n == 0) {
		rebalance_finish(r, 0,
			"nothing to move: the nodes are spread as evenly as their candidates "
			"allow");
	} else if (r->dry_run) {
		rebalance_finish_count(r, r->n, r->assign ? "would get a manager" : "would move");
	} else if (r->assign) {
		cmd->ends_with_client = false;
		r->entry = command_entry(cmd, HISTORY_ASSIGNED, NULL, NULL);
		assign_next(cmd);
	} else {
		node_scan_free(TAKE(r->scan));
		rebalance_give_order(r);
	}
}

static void rebalance_send_moves(void *arg)
{
	static const struct row_stream_ops ops = {
		"moves", "rebalance", rebalance_move_row, rebalance_moves_end};
	const struct rebalance *r = arg;

	command_rows(r->cmd, &ops);
}

static void rebalance_on_jobs(const char *busy, void *arg)
{
	struct rebalance *r = arg;

	r->busy = busy;
	if (busy && !r->dry_run) {
		command_failf(r->cmd, "%s (wait, or use --force)", busy);
		return;
	}
	if (r->dry_run && r->n_moves && member_quorum(r->cmd->env->parts->member))
		r->names = move_advice_resolve(r->cmd, NULL, rebalance_send_moves, r);
	if (!r->names)
		rebalance_send_moves(r);
}

/* Asks the members that would give up nodes. */
static void rebalance_ask_jobs(struct rebalance *r)
{
	CLEANUP(bitset_done) struct bitset givers = BITSET_INIT;
	const char *names[ROSTER_MAX];
	size_t n = 0;

	for (size_t i = 0; i < r->n_moves; i++) {
		if (r->moves[i].cause == PLANNER_BALANCED)
			bitset_add(&givers, r->moves[i].from);
	}
	for (uint32_t i = 0; i < node_scan_real_members(r->scan); i++) {
		if (bitset_has(&givers, i))
			names[n++] = planner_member(node_scan_planner(r->scan), i)->name;
	}
	r->jobs = jobs_new(r->cmd, names, n, JOBS_OF_NODES, rebalance_on_jobs, r);
}

static void rebalance_on_scanned(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct rebalance *r = arg;

	if (command_refused(r->cmd, rc, why))
		return;
	r->n_moves = planner_moves(node_scan_planner(scan), &r->moves);
	r->preferences = !bitset_empty(&node_scan_named(scan)->by_preferring);
	if (r->assign || r->force || !member_quorum(r->cmd->env->parts->member))
		rebalance_on_jobs(NULL, r);
	else
		rebalance_ask_jobs(r);
}

/* ---- the command ---- */

static int rebalance_check_allowed(const struct command_env *env, struct err *err)
{
	const struct order *pause = orders_pause(env->parts->orders);
	const struct order *other = orders_rebalance(env->parts->orders);
	CLEANUP(freep) char *by = NULL;

	if (!member_quorum(env->parts->member))
		return registry_no_quorum(err);
	if (!pause && !other)
		return 0;
	by = order_text(pause ? pause : other);
	if (pause)
		return err_set(err, -EPERM,
			"automatic moves are paused%s%s (run collective resume first)",
			*by ? " " : "", by);
	return err_set(err, -EBUSY, "a rebalance is already in progress%s%s", *by ? " " : "", by);
}

static void rebalance_go(struct command *cmd)
{
	struct rebalance *r = cmd->work;
	const struct node_scan_options options = {
		.at_once = true,
		.every_node = true,
		.balance = !r->assign,
		.assign = r->assign,
		.named = true,
		.noderange = r->noderange,
		.max_moves = (size_t)r->max,
	};
	struct err err = {""};

	if (!r->dry_run && rebalance_check_allowed(cmd->env, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	r->scan = node_scan_new(cmd->env->failover_env, &options, rebalance_on_scanned, r);
}

static int rebalance_parse_noderange(const json *item, struct rebalance *r, struct err *err)
{
	r->noderange = json_text(item);
	if (!r->noderange)
		return err_set(err, -EINVAL, "'noderange' must be a string");
	if (!*r->noderange)
		return err_set(err, -EINVAL, "the noderange is empty: omit it to select all nodes");
	if (strlen(r->noderange) > ORDERS_RANGE_MAX)
		return err_set(err, -E2BIG,
			"the noderange is longer than %d bytes: use ranges or a group",
			ORDERS_RANGE_MAX);
	return 0;
}

static int rebalance_parse(const json *message, struct rebalance *r, struct err *err)
{
	int rc = json_bool_or(message, "dry_run", false, &r->dry_run, err);

	if (rc == 0)
		rc = json_bool_or(message, "force", false, &r->force, err);
	if (rc == 0)
		rc = json_i64_or(message, "max_moves", MOVES_MAX, &r->max, err);
	if (rc == 0 && (r->max < 1 || r->max > MOVES_MAX))
		rc = err_set(err, -ERANGE, "'max_moves' must be between 1 and %d", MOVES_MAX);
	if (rc == 0 && json_get(message, "noderange"))
		rc = rebalance_parse_noderange(json_get(message, "noderange"), r, err);
	return rc;
}

static void rebalance_begin(struct command *cmd, const json *message, bool assign)
{
	struct rebalance *r = command_work(cmd, sizeof(*r), rebalance_done);
	struct err err = {""};

	r->cmd = cmd;
	r->assign = assign;
	cmd->ends_with_client = true;
	snprintf(r->id, sizeof(r->id), "%016" PRIx64, random_u64());
	if (rebalance_parse(message, r, &err) < 0)
		command_fail(cmd, err.text);
	else if (r->dry_run)
		command_when_readable(cmd, rebalance_go);
	else if (api_request_peer(cmd->req)->access == API_FULL)
		command_when_writable(cmd, rebalance_go);
	else
		command_fail(cmd, "only root may rebalance; --dry-run shows what it would do");
}

void command_rebalance(struct command *cmd, const json *message)
{
	rebalance_begin(cmd, message, false);
}

void command_assign(struct command *cmd, const json *message)
{
	rebalance_begin(cmd, message, true);
}
