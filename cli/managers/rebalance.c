/*
 * collective rebalance: prints the planned moves with their reasons, and then the result. What stays undone goes to
 * standard error.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/progress.h"
#include "cli/frame/rows.h"

#define MOVES_MAX 1000000000

/* Prints "n17: mgt1 -> mgt3 (mgt1 has 40 nodes, mgt3 has 20)", or "n17: nobody -> mgt3 (mgt3 has 20 nodes)". */
static void rebalance_print_move(FILE *out, const json *row)
{
	output_line(out, "%s: %s -> %s (%s)", answer_shown(row, "node"),
		*answer_text(row, "from") ? answer_shown(row, "from") : "nobody",
		answer_shown(row, "to"), answer_shown(row, "why"));
}

static int rebalance_on_frame(const json *frame, void *arg)
{
	struct rows *rows = arg;
	const json *row;

	json_foreach (row, json_at(frame, "moves")) {
		rows_add(rows, row);
		if (!rows->on)
			rebalance_print_move(rows->call->out, row);
	}
	return progress_order_on_frame(frame, rows->call->out);
}

/* With a noderange the operation has another name. */
static json *rebalance_request(const struct call *call)
{
	bool assign = call_option(call, "unmanaged") != NULL;
	json *request;

	if (call->count == 0)
		return command_request(assign ? "assign" : "rebalance");
	request = command_request(assign ? "assign_range" : "rebalance_range");
	json_set_str(request, "noderange", call->args[0]);
	return request;
}

int run_rebalance(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	const char *max = call_option(call, "max-moves");
	int64_t n = 0, moved = 0;
	struct rows rows;
	json *request;
	int rc;

	if (command_number(call, "rebalance: --max-moves", max, 1, MOVES_MAX, &n) != CLI_OK)
		return CLI_USAGE;
	request = rebalance_request(call);
	json_set_bool(request, "dry_run", call_option(call, "dry-run") != NULL);
	if (call_option(call, "force"))
		json_set_bool(request, "force", true);
	if (max)
		json_set_number(request, "max_moves", n);
	rows_begin(&rows, call, "moves");
	rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, rebalance_on_frame, &rows, &end);
	progress_order_end();
	if (json_i64(end, "moved", &moved, NULL) == 0)
		json_set_bool(end, "changed", moved > 0 && !call_option(call, "dry-run"));
	rows_end(&rows, end);
	if (rc == CLI_OK && !rows.on)
		output_line(call->out, "%s", answer_shown(end, "status"));
	if (rc == CLI_OK) {
		fflush(call->out);
		command_print_warnings(call, end);
	}
	return rc;
}
