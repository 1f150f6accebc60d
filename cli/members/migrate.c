/*
 * collective migrate: shows the progress until the collective works with its new etcd.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include "base/text.h"
#include "cli/frame/client.h"

struct migrate {
	struct call *call;
	json *end; /* the last frame */
};

static int migrate_on_frame(const json *frame, void *arg)
{
	struct migrate *m = arg;
	const json *it;

	json_foreach(it, json_at(frame, "offline"))
	{
		if (json_text(it))
			output_line(m->call->err, "%s is offline, and follows when it returns",
				json_text(it));
	}
	if (!json_at(frame, "status"))
		return 0;
	m->end = json_clone(frame);
	return 1;
}

int run_migrate(struct call *call)
{
	struct migrate m = {.call = call};
	json *request = command_request("migrate");
	struct err err = {""};
	int rc;

	/* Every release knows "own"; an agent of 0.2 does not know "builtin". */
	json_set_str(request, "to", text_eq(call->args[0], "builtin") ? "own" : call->args[0]);
	rc = command_collect(call, request, CLIENT_WRITE_TIMEOUT, migrate_on_frame, &m, &err);
	rc = rc < 0 ? command_failed(call, err.text) : command_print_status(call, m.end);
	json_free(m.end);
	return rc;
}
