/*
 * collective drain: shows the progress until all nodes are moved.
 */
#include "config.h"
#include "cli/commands.h"

#include "base/mem.h"
#include "cli/client.h"
#include "cli/progress.h"
#include "cli/rows.h"

static int drain_print(struct call *call, const json *end)
{
	struct rows rows;

	command_print_warnings(call, end);
	if (call_option(call, "json")) {
		rows_begin(&rows, call, NULL);
		rows_end(&rows, end);
		return CLI_OK;
	}
	return command_print_status(call, end);
}

int run_drain(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	json *request = command_request("drain");
	int rc;

	json_set_str(request, "member", call->args[0]);
	if (call_option(call, "reason"))
		json_set_str(request, "reason", call_option(call, "reason"));
	json_set_bool(request, "force", call_option(call, "force") != NULL);
	json_set_bool(request, "wait", !call_option(call, "no-wait"));
	rc = rows_ask(call, request, CLIENT_READ_TIMEOUT, progress_order_on_frame, call->out, &end);
	progress_order_end();
	return rc == CLI_OK ? drain_print(call, end) : rc;
}
