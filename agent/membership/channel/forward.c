#include "config.h"
#include "channel/forward.h"

#include <errno.h>

#include "base/mem.h"
#include "channel/channel.h"

struct forward {
	struct list link;
	const char *self;
	struct side {
		struct forward *forward;
		struct side *other;
		struct link_stream *stream;
	} source, target;
};

static void forward_free(struct forward *f)
{
	list_del(&f->link);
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

static void side_on_closed(int rc, const char *why, void *arg)
{
	const struct side *side = arg;

	if (rc == 0 || rc == -EREMOTEIO) {
		link_stream_finish(side->other->stream, why);
	} else {
		CLEANUP(freep) char *text = xasprintf("through %s: %s", side->forward->self, why);

		link_stream_lose(side->other->stream, text);
	}
	forward_free(side->forward);
}

int forward_accept(struct list *all, struct channel *channel, const char *self,
	struct link_stream *stream, const char *from, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {
		.readable = side_on_readable, .drained = side_on_drained, .closed = side_on_closed};
	CLEANUP(json_freep) json *inner = NULL;
	const char *to = json_text(json_get(subject, "to"));
	struct forward *f;
	int rc;

	if (!to || !name_valid(to) || !json_is_object(json_get(subject, "subject")) ||
		json_get(subject, "from"))
		return err_set(err, -EINVAL,
			"a stream is forwarded once, and needs a member and a subject");
	inner = json_clone(json_get(subject, "subject"));
	json_remove(inner, "from");
	json_set_str(inner, "from", from);
	f = xcalloc(1, sizeof(*f));
	f->self = self;
	f->source = (struct side){f, &f->target, stream};
	f->target = (struct side){f, &f->source, NULL};
	list_add_tail(all, &f->link);
	rc = channel_open(&f->target.stream, channel, to, inner, &ops, &f->target, err);
	if (rc < 0)
		forward_free(f);
	else
		link_stream_take(stream, &ops, &f->source);
	return rc;
}

void forward_free_all(struct list *all)
{
	struct forward *f;

	while ((f = list_first(all, struct forward, link)))
		forward_free(f);
}
