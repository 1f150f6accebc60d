/*
 * collective plan: prints which nodes would be moved if members were gone, and which would not.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/rows.h"

struct plan_state {
	struct call *call;
	json *moves, *left; /* rows of the answer; there are only a few */
};

/* Prints "mgt2 (63 nodes): 32 to mgt1, 31 to mgt3". */
static void plan_print_move(FILE *out, const json *row)
{
	int64_t nodes = answer_count(row, "nodes");
	const char *separator = "";
	const json *it;

	output_printf(out, "%s (%" PRId64 " node%s%s): ", answer_shown(row, "member"), nodes,
		nodes == 1 ? "" : "s", json_get(row, "outage") ? ", can't drive hardware" : "");
	json_foreach (it, json_at(row, "to")) {
		output_printf(out, "%s%" PRId64 " to %s", separator, answer_count(it, "nodes"),
			answer_shown(it, "member"));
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

static void plan_print(const struct plan_state *p, const json *end)
{
	FILE *out = p->call->out;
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

static void plan_print_json(struct plan_state *p, const json *end)
{
	struct rows rows;
	json *more = json_new_object();
	const json *it;

	json_set(more, "left", TAKE(p->left));
	json_foreach (it, end)
		json_set(more, json_name(it), json_clone(it));
	rows_begin(&rows, p->call, "moves");
	json_foreach (it, p->moves)
		rows_add(&rows, it);
	rows_end(&rows, more);
	json_free(more);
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

json *command_member_list(const struct call *call)
{
	json *list = json_new_array();

	for (int i = 0; i < call->count; i++) {
		for (const char *at = call->args[i]; *at;) {
			size_t len = strcspn(at, ",");
			CLEANUP(freep) char *name = xstrndup(at, len);

			if (len)
				json_add_str(list, name);
			at += len + (at[len] == ',');
		}
	}
	return list;
}

int run_plan(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct plan_state p = {call, json_new_array(), json_new_array()};
	json *request, *without = command_member_list(call);
	int rc;

	if (call_option(call, "without") && json_count(without) == 0) {
		rc = command_usage(call, "plan: --without needs the name of a member");
		json_free(without);
	} else {
		request = command_request("plan");
		json_set(request, "without", without);
		rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, plan_on_frame, &p, &end);
		if (rc == CLI_OK)
			plan_print_invalid(call->err, end);
		if (rc == CLI_OK && call_option(call, "json"))
			plan_print_json(&p, end);
		else if (rc == CLI_OK)
			plan_print(&p, end);
	}
	json_free(p.moves);
	json_free(p.left);
	return rc;
}
