/*
 * collective drain: shows the progress until all nodes are moved. With --stop it asks until the answer is yes, or --timeout ends.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/progress.h"
#include "cli/frame/rows.h"

static int drain_print(struct call *call, json *end)
{
	struct rows rows;

	if (call_option(call, "json")) {
		/* a stop that is refused has no status */
		if (!json_at(end, "changed"))
			json_set_bool(end, "changed", json_at(end, "status") != NULL);
		rows_begin(&rows, call, NULL);
		rows_end(&rows, end);
		return CLI_OK;
	}
	return command_print_status(call, end);
}

static json *drain_request(const struct call *call)
{
	json *request = command_request(call_option(call, "stop") ? "drain_stop" : "drain");

	json_set_str(request, "member", call->args[0]);
	if (call_option(call, "reason"))
		json_set_str(request, "reason", call_option(call, "reason"));
	json_set_bool(request, "force", call_option(call, "force") != NULL);
	json_set_bool(request, "wait", !call_option(call, "no-wait"));
	return request;
}

static bool waits_for_installers(const json *end)
{
	const json *reason = json_first(json_at(end, "reasons"));

	return text_eq(json_text(json_get(reason, "id")), "installing");
}

int run_drain(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct err err = {""};
	bool refused, reported = false, named_installers = false, changed = false;
	usec_t deadline;
	int rc;

	if (command_deadline(call, "stop", 0, &deadline) != CLI_OK)
		return CLI_USAGE;
	do {
		json_free(TAKE(end));
		rc = rows_answer(call, drain_request(call), CLIENT_READ_TIMEOUT,
			progress_order_on_frame, call->out, &end, &err);
		progress_order_end();
		command_print_warnings(call, end);
		refused = rc == 0 && call_option(call, "stop") && !answer_is_set(end, "can_stop");
		/* They come up only when it is the member's turn, which may be long after the first reasons. */
		if (refused && !named_installers && waits_for_installers(end)) {
			named_installers = true;
			reported = false;
		}
		if (refused && !reported && client_now() < deadline)
			can_stop_print(call->err, end, "cannot yet");
		reported |= refused;
		/* a no may come after the order was written, and the next request then finds it */
		changed |= refused && answer_is_set(end, "changed");
	} while ((rc < 0 || refused) && command_asks_again(rc, deadline));
	if (rc < 0)
		return command_failed(call, err.text);
	answer_print_age(call->err, json_at(end, "stale"), "; for details run collective show");
	if (refused)
		can_stop_print(call->err, end, "cannot");
	if (refused && changed)
		output_line(call->err,
			"The member stays drained until you run: collective undrain %s",
			call->args[0]);
	if (changed) {
		json_remove(end, "changed");
		json_set_bool(end, "changed", true);
	}
	if (!refused || call_option(call, "json"))
		rc = drain_print(call, end);
	return refused ? CLI_FAILED : rc;
}

int run_undrain(struct call *call)
{
	json *request = command_request(call_option(call, "stop") ? "undrain_stop" : "undrain");

	json_set_str(request, "member", call->args[0]);
	return command_status(call, request);
}
