/*
 * collective nodes: lists the managers with their nodes. collective candidates: lists the members that may manage
 * each node.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <inttypes.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/rows.h"

struct managers_output {
	struct call *call;
	struct rows rows;
	bool failed;
	char *unknown; /* the text of the last warning about unknown names */
};

/* ---- nodes ---- */

static void managers_print_one(struct call *call, const json *row)
{
	const char *nodes = answer_text(row, "noderange");
	const char *state = json_text(json_at(row, "state"));
	bool nobody = text_eq(state, "nobody");
	int64_t n = answer_count(row, "nodes");

	output_print(call->out, nobody ? "nobody" : answer_shown(row, "name"));
	if (state && !text_eq(state, "online") && !nobody)
		output_printf(call->out, " (%s)", text_eq(state, "unknown") ? "no member" : state);
	if (answer_is_set(row, "draining"))
		fputs(" (draining)", call->out);
	if (n < 1)
		fputs(": no nodes\n", call->out);
	else
		output_line(call->out, ": %s (%" PRId64 " node%s)", *nodes ? nodes : "?", n,
			n == 1 ? "" : "s");
}

static int managers_on_nodes(const json *frame, void *arg)
{
	struct managers_output *t = arg;
	const json *row;

	json_foreach (row, json_at(frame, "managers")) {
		rows_add(&t->rows, row);
		if (!t->rows.on)
			managers_print_one(t->call, row);
	}
	json_foreach (row, json_at(frame, "nodes")) {
		rows_add(&t->rows, row);
		if (!t->rows.on && json_text(row))
			output_line(t->call->out, "%s", json_text(row));
	}
	return 0;
}

int run_nodes(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct managers_output t = {.call = call};
	json *request;
	bool all = !call->count && !call_option(call, "unmanaged");
	int rc;

	/* in a request, "" means nodes without a manager; on a command line, it is the unset variable of a script */
	if (call->count && !*call->args[0])
		return command_usage(call, "nodes: the member name is empty (--unmanaged "
					   "lists the nodes without a manager)");
	request = command_request("nodes");
	if (call->count)
		json_set_str(request, "member", call->args[0]);
	if (call_option(call, "unmanaged"))
		json_set_bool(request, "unmanaged", true);
	rows_begin(&t.rows, call, all ? "managers" : "nodes");
	rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, managers_on_nodes, &t, &end);
	rows_end(&t.rows, end);
	return rc;
}

/* ---- candidates ---- */

/* Warns if the candidates of a node name servers that are no members, or no member at all. The same warning is not
 * repeated for the next node. */
static void managers_warn_unknown(struct managers_output *t, const char *node, const json *row)
{
	const char *unknown = json_text(json_at(row, "unknown"));
	const json *candidates = json_at(row, "candidates");
	const char *what = ": not in the collective: ";

	if (!unknown && json_is_array(candidates) && json_count(candidates) == 0) {
		unknown = json_text(json_at(row, "text"));
		what = ": no member is among ";
	}
	if (!unknown || text_eq(unknown, t->unknown))
		return;
	free(t->unknown);
	t->unknown = xstrdup(unknown);
	output_line(t->call->err, "%s%s%s", node, what, unknown);
}

static void managers_print_candidates(struct managers_output *t, const json *row)
{
	const char *node = json_text(json_at(row, "node"));
	const char *error = json_text(json_at(row, "error"));
	FILE *out = error ? t->call->err : t->call->out;

	if (error)
		t->failed = true;
	if (t->rows.on || !node)
		return;
	output_printf(out, "%s:%s%s", node, error ? " " : "", error ? error : "");
	output_print_names(out, " ", json_at(row, "candidates"), ",");
	fputc('\n', out);
	managers_warn_unknown(t, node, row);
}

static int managers_on_candidates(const json *frame, void *arg)
{
	struct managers_output *t = arg;
	const json *row;

	json_foreach (row, json_at(frame, "candidates")) {
		rows_add(&t->rows, row);
		managers_print_candidates(t, row);
	}
	return 0;
}

int run_candidates(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct managers_output t = {.call = call};
	json *request = command_request("candidates");
	int rc;

	json_set_str(request, "noderange", call->args[0]);
	rows_begin(&t.rows, call, "candidates");
	rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, managers_on_candidates, &t, &end);
	rows_end(&t.rows, end);
	free(t.unknown);
	return rc == CLI_OK && t.failed ? CLI_FAILED : rc;
}
