/*
 * Received bytes are collected in `in`, because a frame may be longer than the stream's window. After a pause the frames
 * that are left there are delivered first, from the loop; only then the stream goes on. So the end of the stream is
 * reported after its last frame.
 */
#include "config.h"
#include "hardware/tunnel.h"

#include <errno.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "io/loop.h"

struct tunnel {
	struct program_ops ops;
	void *arg;
	struct link_stream *stream; /* NULL: it has ended */
	struct loop_defer *resume;
	size_t longest;
	struct buf in;
	bool paused;
	bool busy;  /* its callback is being called */
	bool freed; /* in that callback */
};

/* ---- receiving ---- */

/* False: the tunnel was freed. */
static bool tunnel_deliver(struct tunnel *t, const struct frame *frame)
{
	t->busy = true;
	t->ops.frame(frame, t->arg);
	t->busy = false;
	if (!t->freed)
		return true;
	free(t);
	return false;
}

/* False: the tunnel was freed, or has failed. */
static bool tunnel_deliver_all(struct tunnel *t)
{
	struct frame frame;
	struct err err = {""};
	int rc = 0;

	while (!t->paused && (rc = frame_get(&t->in, t->longest, &frame, &err)) > 0) {
		if (!tunnel_deliver(t, &frame))
			return false;
		mem_wipe(t->in.data + FRAME_HEADER, frame.len);
		frame_drop(&t->in, &frame);
	}
	/* nothing is kept of a long answer */
	if (!t->in.len && t->in.cap > LINK_WINDOW)
		buf_wipe(&t->in);
	if (rc >= 0)
		return true;
	t->ops.closed(rc, err.text, t->arg);
	return false;
}

static void tunnel_on_readable(struct buf *received, void *arg)
{
	struct tunnel *t = arg;
	int rc = buf_add(&t->in, received->data, received->len);

	buf_reset(received);
	if (rc < 0)
		t->ops.closed(rc, "a frame is too long", t->arg);
	else
		tunnel_deliver_all(t);
}

static void tunnel_on_resume(void *arg)
{
	struct tunnel *t = arg;

	if (tunnel_deliver_all(t) && !t->paused && t->stream)
		link_stream_pause(t->stream, false);
}

void tunnel_pause(struct tunnel *t, bool paused)
{
	if (t->paused == paused)
		return;
	t->paused = paused;
	if (!paused)
		loop_defer_schedule(t->resume);
	else if (t->stream)
		link_stream_pause(t->stream, true);
}

/* ---- sending ---- */

size_t tunnel_queued(const struct tunnel *t)
{
	return t->stream ? link_stream_queued(t->stream) : 0;
}

int tunnel_send(struct tunnel *t, enum frame_type type, const void *body, size_t len)
{
	CLEANUP(buf_wipe) struct buf frame = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX);
	int rc = t->stream ? frame_put(&frame, type, body, len) : -EPIPE;

	return rc == 0 ? link_stream_send(t->stream, frame.data, frame.len) : rc;
}

static void tunnel_on_drained(void *arg)
{
	struct tunnel *t = arg;

	if (t->ops.drained)
		t->ops.drained(t->arg);
}

/* ---- the stream ---- */

static void tunnel_on_closed(int rc, const char *why, void *arg)
{
	struct tunnel *t = arg;

	t->stream = NULL;
	t->ops.closed(rc ? rc : -ECONNRESET, rc ? why : "the connection was closed", t->arg);
}

static const struct link_stream_ops stream_ops = {
	.readable = tunnel_on_readable,
	.drained = tunnel_on_drained,
	.closed = tunnel_on_closed,
};

struct tunnel *tunnel_new(
	struct loop *loop, size_t longest, const struct program_ops *ops, void *arg)
{
	struct tunnel *t = xcalloc(1, sizeof(*t));

	t->ops = *ops;
	t->arg = arg;
	t->longest = longest;
	t->resume = loop_defer_new(loop, tunnel_on_resume, t);
	buf_init(&t->in, FRAME_HEADER + longest + LINK_WINDOW);
	return t;
}

int tunnel_open(struct tunnel *t, struct channel *channel, const char *member, const json *subject,
	struct err *err)
{
	return channel_open(&t->stream, channel, member, subject, &stream_ops, t, err);
}

void tunnel_take(struct tunnel *t, struct link_stream *stream)
{
	t->stream = stream;
	link_stream_take(stream, &stream_ops, t);
}

void tunnel_finish(struct tunnel *t, const char *why)
{
	if (t->stream)
		link_stream_finish(TAKE(t->stream), why);
	tunnel_free(t, NULL);
}

void tunnel_free(struct tunnel *t, const char *why)
{
	if (!t)
		return;
	if (t->stream)
		link_stream_free(t->stream, why);
	loop_defer_free(t->resume);
	buf_wipe(&t->in);
	if (t->busy)
		t->freed = true;
	else
		free(t);
}
