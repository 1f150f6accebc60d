/*
 * collective plan: prints which nodes would be moved if members were gone, and which would not.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <inttypes.h>

#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/rows.h"

struct plan_state {
	json *moves, *left; /* rows of the answer; there are only a few */
};

/* Prints "mgt2 (63 nodes): 32 to mgt1, 31 to mgt3". */
static void plan_print_move(FILE *out, const json *row)
{
	int64_t nodes = answer_count(row, "nodes");
	const char *separator = "", *fault = "";
	const json *it;

	if (json_get(row, "outage"))
		fault = ", can't drive hardware";
	else if (json_get(row, "cut_off"))
		fault = ", can't reach BMCs";
	output_printf(out, "%s (%" PRId64 " node%s%s): ", answer_shown(row, "member"), nodes,
		nodes == 1 ? "" : "s", fault);
	json_foreach (it, json_at(row, "to")) {
		output_printf(out, "%s%" PRId64 " to %s", separator, answer_count(it, "nodes"),
			answer_shown(it, "member"));
		if (json_get(it, "out_of_reach"))
			output_printf(out, " (which can't reach the BMCs of %" PRId64 ")",
				answer_count(it, "out_of_reach"));
		separator = ", ";
	}
	fputc('\n', out);
}

static void plan_print_left(FILE *out, const json *row)
{
	static const struct {
		const char *verdict, *front;
		const char *why[2]; /* for one node, for several */
	} words[] = {
		{"orphaned", "orphaned",
			{"none of its candidates is there", "none of their candidates is there"}},
		{"fixed", "not moved", {"it has no candidates", "they have no candidates"}},
		{"kept", "not moved",
			{"its manager is being drained, and no other candidate is there",
				"their manager is being drained, and no other candidate is there"}},
		{"stranded", "not moved",
			{"neither its manager nor another candidate can drive hardware (collective "
			 "show)",
				"neither their manager nor another candidate can drive hardware "
				"(collective show)"}},
		{"unreached", "not moved",
			{"its manager can't reach its BMC, and no working candidate is known to",
				"their manager can't reach their BMCs, and no working candidate is "
				"known to"}},
		{"waits", "moved later",
			{"failover.delay or failover.hold_down has not passed",
				"failover.delay or failover.hold_down has not passed"}},
	};
	const char *verdict = json_text(json_at(row, "verdict"));
	const char *front = "not moved", *why = verdict ? verdict : "?";
	int64_t n = answer_count(row, "nodes");

	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (text_eq(words[i].verdict, verdict)) {
			front = words[i].front;
			why = words[i].why[n != 1];
		}
	}
	output_line(out, "%s: %s (%" PRId64 " node%s): %s", front, answer_shown(row, "noderange"),
		n, n == 1 ? "" : "s", why);
}

/* Prints how many nodes each member would have. */
static void plan_print_members(FILE *out, const json *end)
{
	const json *it;

	json_foreach (it, json_at(end, "members")) {
		int64_t then = answer_count(it, "then");

		output_line(out, "then %s has %" PRId64 " node%s (now %" PRId64 ")",
			answer_shown(it, "name"), then, then == 1 ? "" : "s",
			answer_count(it, "nodes"));
	}
}

/* Warns about nodes whose candidates can't be used, so that the plan treats them as if they had none. */
static void plan_print_invalid(FILE *err, const json *end)
{
	const char *first = json_text(json_at(end, "first_odd"));
	int64_t n = answer_count(end, "odd");

	if (n >= 1 && first)
		output_line(err,
			"invalid candidates are ignored: %" PRId64 " node%s, the first: %s", n,
			n == 1 ? "" : "s", first);
}

static void plan_print(FILE *out, const struct plan_state *p, const json *end)
{
	const json *row;

	if (*answer_text(end, "no_quorum"))
		output_line(out, "%s", answer_text(end, "no_quorum"));
	json_foreach (row, p->moves)
		plan_print_move(out, row);
	json_foreach (row, p->left)
		plan_print_left(out, row);
	if (json_count(p->moves) > 0)
		plan_print_members(out, end);
	else
		fputs("nothing would be moved\n", out);
}

static void plan_print_json(struct call *call, const struct plan_state *p, const json *end)
{
	CLEANUP(json_freep) json *more = json_new_object();
	struct rows rows;
	const json *it;

	json_set(more, "left", json_clone(p->left));
	json_foreach (it, end)
		json_set(more, json_name(it), json_clone(it));
	rows_begin(&rows, call, "moves");
	json_foreach (it, p->moves)
		rows_add(&rows, it);
	rows_end(&rows, more);
}

static int plan_on_frame(const json *frame, void *arg)
{
	struct plan_state *p = arg;
	const json *row;

	json_foreach (row, json_at(frame, "moves"))
		json_add(p->moves, json_clone(row));
	json_foreach (row, json_at(frame, "left"))
		json_add(p->left, json_clone(row));
	return 0;
}

int run_plan(struct call *call)
{
	CLEANUP(json_freep) json *without = command_member_list(call);
	CLEANUP(json_freep) json *moves = json_new_array();
	CLEANUP(json_freep) json *left = json_new_array();
	CLEANUP(json_freep) json *end = NULL;
	struct plan_state p = {moves, left};
	json *request;

	if (call_option(call, "without") && json_count(without) == 0)
		return command_usage(call, "plan: --without needs a member name");
	request = command_request("plan");
	json_set(request, "without", TAKE(without));
	if (rows_ask(call, request, CLIENT_READ_TIMEOUT, plan_on_frame, &p, &end) != CLI_OK)
		return CLI_FAILED;
	plan_print_invalid(call->err, end);
	if (call_option(call, "json"))
		plan_print_json(call, &p, end);
	else
		plan_print(call->out, &p, end);
	return CLI_OK;
}
