#include "config.h"
#include "channel/forward.h"

#include <errno.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "io/loop.h"

/* Several round trips. An installer that waits for its API key can't wait for the timeout of a connection. */
#define DETOUR_DELAY (300 * USEC_PER_MSEC)

struct forward {
	struct list link;
	struct channel *channel;
	const char *self;
	char *to;
	json *subject;
	struct loop_timer *detour; /* NULL: no other forwarder is tried any more */
	struct side {
		struct forward *forward;
		struct side *other;
		struct link_stream *stream;
	} source, target;
};

static void forward_free(struct forward *f)
{
	list_del(&f->link);
	loop_timer_free(f->detour);
	json_free(f->subject);
	free(f->to);
	free(f);
}

/* The pause keeps the queue below its limit, so sending fails only if the other stream has ended. */
static void side_on_readable(struct buf *received, void *arg)
{
	const struct side *side = arg;

	if (link_stream_send(side->other->stream, received->data, received->len) == 0)
		link_stream_pause(
			side->stream, link_stream_queued(side->other->stream) > LINK_WINDOW);
	buf_reset(received);
}

static void side_on_drained(void *arg)
{
	const struct side *side = arg;

	link_stream_pause(side->other->stream, false);
}

static void side_on_closed(int rc, const char *why, void *arg);

static const struct link_stream_ops side_ops = {
	.readable = side_on_readable, .drained = side_on_drained, .closed = side_on_closed};

/* True: another forwarder has the stream now. The target has seen nothing of it, so no request runs twice. */
static bool forward_detour(struct forward *f)
{
	struct link_stream *next = NULL;

	if (!f->detour || !link_stream_is_waiting(f->target.stream) ||
		channel_open_with(&next, f->channel, f->to, CHANNEL_DETOUR, f->subject, &side_ops,
			&f->target, NULL) < 0)
		return false;
	loop_timer_free(TAKE(f->detour));
	link_stream_move(next, f->target.stream);
	f->target.stream = next;
	return true;
}

static void forward_on_timer(void *arg)
{
	struct forward *f = arg;

	if (channel_is_connecting(f->channel, f->to))
		forward_detour(f);
}

static void side_on_closed(int rc, const char *why, void *arg)
{
	const struct side *side = arg;

	if (side == &side->forward->target && forward_detour(side->forward))
		return;
	if (rc == 0 || rc == -EREMOTEIO) {
		link_stream_finish(side->other->stream, why);
	} else {
		CLEANUP(freep) char *text = xasprintf("through %s: %s", side->forward->self, why);

		link_stream_lose(side->other->stream, text);
	}
	forward_free(side->forward);
}

int forward_accept(struct list *all, struct loop *loop, struct channel *channel, const char *self,
	struct link_stream *stream, const char *from, const json *subject, struct err *err)
{
	const json *inner = json_get(subject, "subject");
	const char *to = json_text(json_get(subject, "to"));
	struct forward *f;
	bool last = false;
	int rc;

	if (!to || !name_valid(to) || !json_is_object(inner) ||
		text_eq(json_text(json_get(inner, "service")), SERVICE_FORWARD))
		return err_set(
			err, -EINVAL, "a forwarded stream requires a target member and a service");
	f = xcalloc(1, sizeof(*f));
	*f = (struct forward){.channel = channel,
		.self = self,
		.to = xstrdup(to),
		.subject = json_clone(inner),
		.source = {f, &f->target, stream},
		.target = {f, &f->source, NULL}};
	list_add_tail(all, &f->link);
	json_as_bool(json_get(subject, "last"), &last);
	if (!last) {
		json_remove(f->subject, "from");
		json_set_str(f->subject, "from", from);
		f->detour = loop_timer_new(loop, "forward", forward_on_timer, f);
		loop_timer_after(f->detour, DETOUR_DELAY);
	}
	rc = channel_open(&f->target.stream, channel, to, f->subject, &side_ops, &f->target, err);
	if (rc < 0)
		forward_free(f);
	else
		link_stream_take(stream, &side_ops, &f->source);
	return rc;
}

void forward_free_all(struct list *all)
{
	struct forward *f;

	while ((f = list_first(all, struct forward, link)))
		forward_free(f);
}
