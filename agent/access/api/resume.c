/*
 * A console that its client opens again, while this agent can't serve it: it is stopping, or has no database yet.
 *
 * Confetty stays on its connection after an error, and crashes if that ends without an answer. So it is told that the
 * console has started, and the end of the connection makes it try again a little later.
 */
#include "config.h"
#include "api/conn.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"

#define RETRY (2 * USEC_PER_SEC)

struct resume {
	struct api_request *req;
	struct loop_timer *timer;
};

bool api_request_resumes_console(const struct api_request *req)
{
	const char *path = json_text(json_get(req->message, "path"));

	return text_eq(json_text(json_get(req->message, "operation")), "start") && path &&
	       strstr(path, "/console/session") && json_at(req->message, "parameters/skipreplay");
}

static void resume_end(void *arg)
{
	CLEANUP(freep) struct resume *r = arg;

	loop_timer_free(r->timer);
	api_request_hang_up(r->req);
}

static void resume_on_frame(const struct frame *frame UNUSED, void *arg UNUSED)
{
}

void request_resume_later(struct api_request *req, const char *why)
{
	static const struct api_request_hooks hooks = {
		.cancelled = resume_end, .frame = resume_on_frame};
	/* It is short and ends no line, so that each attempt overwrites the last one's. */
	CLEANUP(freep) char *text = xasprintf("\r[waiting for the console: %.50s]\033[K", why);
	struct resume *r = xcalloc(1, sizeof(*r));

	req->audited = true;
	api_request_reply(req, json_new_object_with("started", json_new_number(1)));
	api_request_forward(
		req, &(struct frame){.type = FRAME_TEXT, .body = text, .len = strlen(text)});
	*r = (struct resume){req, loop_timer_new(req->server->loop, "console", resume_end, r)};
	loop_timer_after(r->timer, RETRY);
	api_request_watch(req, &hooks, r);
}
