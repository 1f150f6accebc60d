/*
 * collective rebalance: prints the planned moves with their reasons, and then the result. What stays undone goes to
 * standard error.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <string.h>

#include "base/num.h"
#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/progress.h"
#include "cli/frame/rows.h"

#define MOVES_MAX 1000000000

struct rebalance_state {
	struct call *call;
	struct rows rows;
};

/* Prints "n17: mgt1 -> mgt3 (mgt1 has 40 nodes, mgt3 has 20)", or "n17: nobody -> mgt3 (mgt3 has 20 nodes)". */
static void rebalance_print_move(FILE *out, const json *row)
{
	output_line(out, "%s: %s -> %s (%s)", answer_shown(row, "node"),
		*answer_text(row, "from") ? answer_shown(row, "from") : "nobody",
		answer_shown(row, "to"), answer_shown(row, "why"));
}

static int rebalance_on_frame(const json *frame, void *arg)
{
	struct rebalance_state *b = arg;
	const json *row;

	json_foreach(row, json_at(frame, "moves"))
	{
		rows_add(&b->rows, row);
		if (!b->rows.on)
			rebalance_print_move(b->call->out, row);
	}
	return progress_order_on_frame(frame, b->call->out);
}

/* NULL: an error was printed. */
static json *rebalance_make_request(struct call *call)
{
	const char *max = call_option(call, "max-moves");
	char shown[TEXT_PRINTABLE_MAX];
	json *request;
	int64_t n = 0;

	if (max && num_i64_range(max, 1, MOVES_MAX, &n) < 0) {
		fprintf(call->err,
			"collective: rebalance: --max-moves: '%s' is not a number between 1 and "
			"%d\n",
			text_printable(max, strlen(max), shown), MOVES_MAX);
		return NULL;
	}
	request = command_request(call_option(call, "unmanaged") ? "assign" : "rebalance");
	json_set_bool(request, "dry_run", call_option(call, "dry-run") != NULL);
	if (max)
		json_set_number(request, "max_moves", n);
	return request;
}

int run_rebalance(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct rebalance_state b = {.call = call};
	json *request = rebalance_make_request(call);
	int64_t moved = 0;
	int rc;

	if (!request)
		return CLI_USAGE;
	rows_begin(&b.rows, call, "moves");
	rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, rebalance_on_frame, &b, &end);
	progress_order_end();
	if (json_i64(end, "moved", &moved, NULL) == 0)
		json_set_bool(end, "changed", moved > 0 && !call_option(call, "dry-run"));
	rows_end(&b.rows, end);
	if (rc == CLI_OK && !b.rows.on)
		output_line(call->out, "%s", answer_shown(end, "status"));
	if (rc == CLI_OK) {
		fflush(call->out);
		command_print_warnings(call, end);
	}
	return rc;
}
