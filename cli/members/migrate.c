/*
 * collective migrate: shows the progress until the collective works with its new etcd.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include "base/text.h"
#include "cli/frame/client.h"

static int migrate_on_frame(const json *frame, void *err)
{
	output_print_lines(err, "", json_at(frame, "offline"),
		" is offline and will switch over when it returns");
	return json_at(frame, "status") != NULL;
}

int run_migrate(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	json *request = command_request("migrate");
	struct err err = {""};
	int rc;

	json_set_str(request, "to", call->args[0]);
	rc = command_collect(
		call, request, CLIENT_WRITE_TIMEOUT, migrate_on_frame, call->err, &end, &err);
	return rc < 0 ? command_failed(call, err.text) : command_print_status(call, end);
}
