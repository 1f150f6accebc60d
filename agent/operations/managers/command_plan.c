/*
 * plan: shows which nodes the leader would move if some members were gone, or as things are. Changes nothing.
 *
 *     {"operation":"plan","without":[NAME,…]}
 *     {"moves":[{"member":NAME,"state":WORD,"nodes":N,"moved":N,"to":[{"member":NAME,"nodes":N},…]},…]}
 *     {"left":[{"verdict":WORD,"nodes":N,"noderange":TEXT},…]}
 *     {"end":{"moved":N,"odd":N,"first_odd":TEXT,"members":[{"name","nodes","then"},…]}}
 *
 * The scan (failover/node_scan.h) is the one that the leader makes, but without its delays: they decide when a node
 * is moved, not where to. Without quorum nothing is moved: then there are no rows, and `end` has the reason as "no_quorum".
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>

#include "command/env.h"
#include "base/mem.h"
#include "base/name.h"
#include "command/row_stream.h"
#include "status/stop_voters.h"
#include "core/planner.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "member/member.h"

/* The verdicts on nodes that are not moved, in the order in which they are sent. */
static const enum planner_verdict left[] = {PLANNER_ORPHANED, PLANNER_FIXED, PLANNER_KEPT,
	PLANNER_STRANDED, PLANNER_UNREACHED, PLANNER_WAITS};

struct pair {
	uint32_t from, to;
	bool from_cut_off, to_cut_off; /* from the node's BMC */
};

struct plan_command {
	struct command *cmd;
	struct node_scan *scan;
	const char *without[ROSTER_MAX]; /* in the message */
	size_t n_without;
	struct err no_quorum; /* "": quorum would hold, as far as is known */
	struct pair *pairs;   /* one for each move, sorted */
	size_t n_pairs, at;
	size_t verdict;		  /* the next in left[] */
	const char *const *names; /* of the nodes with that verdict */
	size_t n_names;
	struct row_abbreviation abbreviation;
};

static void plan_command_done(void *work)
{
	struct plan_command *w = work;

	node_scan_free(w->scan);
	free(w->pairs);
	free((void *)w->names);
	free(w->abbreviation.text);
}

/* ---- moves ---- */

static int compare_pairs(const void *a, const void *b)
{
	const struct pair *x = a, *y = b;

	if (x->from != y->from)
		return x->from < y->from ? -1 : 1;
	return x->to < y->to ? -1 : x->to > y->to;
}

static void plan_copy_moves(struct plan_command *w)
{
	const struct planner_move *moves;
	size_t n = planner_moves(node_scan_planner(w->scan), &moves);

	w->pairs = xcalloc(n + 1, sizeof(*w->pairs));
	w->n_pairs = n;
	for (size_t i = 0; i < n; i++)
		w->pairs[i] = (struct pair){moves[i].from, moves[i].to,
			moves[i].cause == PLANNER_CUT_OFF, moves[i].cut_off};
	if (n > 1)
		qsort(w->pairs, n, sizeof(*w->pairs), compare_pairs);
}

static const char *plan_state_of(const struct node_scan *scan, uint32_t place)
{
	if (place >= node_scan_real_members(scan))
		return "unknown";
	return planner_member(node_scan_planner(scan), place)->active ? "online" : "offline";
}

/* A row for one member: how many of its nodes go where. */
static int plan_move_row(json **ret, struct err *err UNUSED, void *arg)
{
	struct plan_command *w = arg;
	const struct planner *planner = node_scan_planner(w->scan);
	const struct pair *pair = &w->pairs[w->at];
	const struct planner_member *from;
	size_t begin = w->at, moved = w->at;
	bool cut_off = false;
	json *to, *row;

	if (w->at == w->n_pairs)
		return 0;
	from = planner_member(planner, pair->from);
	*ret = json_new_object();
	json_set_str(*ret, "member", from->name);
	json_set_str(*ret, "state", plan_state_of(w->scan, pair->from));
	json_set_bool(*ret, "draining", from->draining);
	if (from->outage != OUTAGE_NONE)
		json_set_bool(*ret, "outage", true);
	json_set_number(*ret, "nodes", (int64_t)from->nodes);
	to = json_new_array();
	for (; w->at < w->n_pairs && w->pairs[w->at].from == w->pairs[begin].from; w->at = moved) {
		int64_t out_of_reach = 0;

		for (; moved < w->n_pairs && compare_pairs(&w->pairs[moved], &w->pairs[w->at]) == 0;
			moved++) {
			cut_off |= w->pairs[moved].from_cut_off;
			out_of_reach += w->pairs[moved].to_cut_off;
		}
		row = json_add(to, json_new_object());
		json_set_str(row, "member", planner_member(planner, w->pairs[w->at].to)->name);
		json_set_number(row, "nodes", (int64_t)(moved - w->at));
		if (out_of_reach)
			json_set_number(row, "out_of_reach", out_of_reach);
	}
	if (cut_off)
		json_set_bool(*ret, "cut_off", true);
	json_set_number(*ret, "moved", (int64_t)(w->at - begin));
	json_set(*ret, "to", to);
	return 1;
}

/* ---- nodes that are not moved ---- */

static int left_row(json **ret, struct err *err UNUSED, void *arg)
{
	struct plan_command *w = arg;

	if (w->verdict == ARRAY_SIZE(left))
		return 0;
	if (!w->names)
		w->n_names = node_scan_nodes(w->scan, left[w->verdict], PLANNER_NOBODY, &w->names);
	if (w->n_names > 0 && !row_names_abbreviate(&w->abbreviation, w->names, w->n_names))
		return -EAGAIN;
	if (w->n_names > 0) {
		*ret = json_new_object();
		json_set_str(*ret, "verdict", planner_verdict_name(left[w->verdict]));
		json_set_number(*ret, "nodes", (int64_t)w->n_names);
		json_set_str(*ret, "noderange", w->abbreviation.text);
	}
	free(w->abbreviation.text);
	w->abbreviation = (struct row_abbreviation){NULL};
	free((void *)TAKE(w->names));
	w->verdict++;
	return w->n_names > 0 ? 1 : -EAGAIN;
}

static void left_end(struct command *cmd)
{
	const struct plan_command *w = cmd->work;
	const struct planner *planner = node_scan_planner(w->scan);
	json *end, *frame = command_end(cmd, &end), *members, *row;
	const char *invalid;
	size_t n_invalid = node_scan_invalid(w->scan, &invalid);

	json_set_number(end, "moved", (int64_t)w->n_pairs);
	if (*w->no_quorum.text)
		json_set_str(end, "no_quorum", w->no_quorum.text);
	if (n_invalid > 0) {
		json_set_number(end, "odd", (int64_t)n_invalid);
		json_set_str(end, "first_odd", invalid);
	}
	members = json_set(end, "members", json_new_array());
	for (uint32_t i = 0; i < node_scan_real_members(w->scan); i++) {
		row = json_add(members, json_new_object());
		json_set_str(row, "name", planner_member(planner, i)->name);
		json_set_number(row, "nodes", (int64_t)planner_member(planner, i)->nodes);
		json_set_number(row, "then",
			(int64_t)(*w->no_quorum.text ? planner_member(planner, i)->nodes
						     : planner_load(planner, i)));
	}
	command_reply(cmd, frame);
}

static void plan_moves_end(struct command *cmd)
{
	static const struct row_stream_ops ops = {"left", "plan", left_row, left_end};

	command_rows(cmd, &ops);
}

/* ---- the command ---- */

static int plan_check_quorum(struct plan_command *w)
{
	const struct command_env *env = w->cmd->env;

	if (!member_quorum(env->parts->member))
		return err_set(&w->no_quorum, -EHOSTDOWN, "this member has no quorum");
	if (stop_voters_check(env->rt, env->parts, w->without, w->n_without, &w->no_quorum) < 0)
		return err_wrap(&w->no_quorum, -EBUSY, "quorum would be lost");
	return 0;
}

static void plan_on_scanned(int rc, const char *why, struct node_scan *scan UNUSED, void *arg)
{
	static const struct row_stream_ops ops = {"moves", "plan", plan_move_row, plan_moves_end};
	struct plan_command *w = arg;

	if (rc < 0) {
		bool unread = rc == -ENODATA && !member_quorum(w->cmd->env->parts->member);

		command_fail(
			w->cmd, unread ? "this member has no quorum: see collective status" : why);
		return;
	}
	if (plan_check_quorum(w) < 0) {
		left_end(w->cmd);
		return;
	}
	plan_copy_moves(w);
	command_rows(w->cmd, &ops);
}

static void plan_go(struct command *cmd)
{
	struct plan_command *w = cmd->work;
	struct node_scan_options options = {
		.without = w->without,
		.n_without = w->n_without,
		.at_once = true,
	};

	cmd->ends_with_client = true;
	w->scan = node_scan_new(cmd->env->failover_env, &options, plan_on_scanned, w);
}

static int plan_parse(const json *message, struct plan_command *w, struct err *err)
{
	const json *list = json_get(message, "without"), *it;

	if (list && !json_is_array(list))
		return err_set(err, -EINVAL, "'without' must be a list of member names");
	if (json_count(list) > ROSTER_MAX)
		return err_set(err, -E2BIG, "'without' has more than %d members", ROSTER_MAX);
	json_foreach (it, list) {
		if (!json_text(it))
			return err_set(err, -EINVAL, "'without' must be a list of strings");
		if (name_check(json_text(it), err) < 0)
			return -EINVAL;
		w->without[w->n_without++] = json_text(it);
	}
	return 0;
}

void command_plan(struct command *cmd, const json *message)
{
	struct plan_command *w = command_work(cmd, sizeof(*w), plan_command_done);
	struct err err = {""};

	w->cmd = cmd;
	if (plan_parse(message, w, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_readable(cmd, plan_go);
}
