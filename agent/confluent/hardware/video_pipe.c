#include "config.h"
#include "hardware/video_pipe.h"

#include <assert.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "io/stream.h"

/* How long a local end may take to read the last bytes. */
#define GRACE (5 * USEC_PER_SEC)

/* It has one of the two streams, or none after it was closed. */
struct end {
	struct video_pipe *pipe;
	struct end *other;
	struct stream *local;
	struct link_stream *remote;
};

struct video_pipe {
	struct loop *loop;
	video_pipe_fn *ended;
	void *arg;
	struct end ends[2];
	size_t n;
	struct err error;
};

static void end_pause(struct end *end, bool paused)
{
	if (end->local)
		stream_pause(end->local, paused);
	else if (end->remote)
		link_stream_pause(end->remote, paused);
}

/* A send can only fail at an end that is about to be reported as closed, because each queue holds several windows. */
static void end_on_readable(struct buf *received, void *arg)
{
	struct end *end = arg;
	const struct end *to = end->other;

	if (to->local && stream_send(to->local, received->data, received->len) == 0)
		end_pause(end, stream_queued(to->local) > LINK_WINDOW);
	else if (to->remote && link_stream_send(to->remote, received->data, received->len) == 0)
		end_pause(end, link_stream_queued(to->remote) > LINK_WINDOW);
	buf_reset(received);
}

static void end_on_drained(void *arg)
{
	const struct end *end = arg;

	end_pause(end->other, false);
}

static void end_on_closed(int rc, const char *why, void *arg)
{
	struct end *end = arg, *other = end->other;
	struct video_pipe *pipe = end->pipe;

	if (rc < 0 && end->remote)
		err_set(&pipe->error, rc, "%s", why);
	stream_free(TAKE(end->local));
	end->remote = NULL;
	if (other->local) {
		stream_pause(other->local, false);
		stream_finish(other->local, GRACE);
		return;
	}
	if (other->remote)
		link_stream_finish(TAKE(other->remote), NULL);
	pipe->ended(*pipe->error.text ? pipe->error.text : NULL, pipe->arg);
}

static const struct link_stream_ops remote_ops = {
	.readable = end_on_readable, .drained = end_on_drained, .closed = end_on_closed};

static struct end *video_pipe_next_end(struct video_pipe *pipe)
{
	assert(pipe->n < ARRAY_SIZE(pipe->ends));
	return &pipe->ends[pipe->n++];
}

int video_pipe_add_socket(struct video_pipe *pipe, int fd, struct err *err)
{
	static const struct stream_limits limits = {
		.receive = LINK_WINDOW, .send = 4 * LINK_WINDOW};
	static const struct stream_ops ops = {
		.readable = end_on_readable, .drained = end_on_drained, .closed = end_on_closed};
	struct end *end = video_pipe_next_end(pipe);

	return stream_new(&end->local, pipe->loop, fd, NULL, &limits, &ops, end, err);
}

int video_pipe_add_member(struct video_pipe *pipe, struct channel *channel, const char *member,
	const json *subject, struct err *err)
{
	struct end *end = video_pipe_next_end(pipe);

	return channel_open(&end->remote, channel, member, subject, &remote_ops, end, err);
}

void video_pipe_add_stream(struct video_pipe *pipe, struct link_stream *stream)
{
	struct end *end = video_pipe_next_end(pipe);

	end->remote = stream;
	link_stream_take(stream, &remote_ops, end);
}

struct video_pipe *video_pipe_new(struct loop *loop, video_pipe_fn *ended, void *arg)
{
	struct video_pipe *pipe = xcalloc(1, sizeof(*pipe));

	*pipe = (struct video_pipe){
		.loop = loop,
		.ended = ended,
		.arg = arg,
		.ends = {{pipe, &pipe->ends[1]}, {pipe, &pipe->ends[0]}},
	};
	return pipe;
}

void video_pipe_free(struct video_pipe *pipe)
{
	if (!pipe)
		return;
	for (size_t i = 0; i < pipe->n; i++) {
		stream_free(pipe->ends[i].local);
		if (pipe->ends[i].remote)
			link_stream_free(pipe->ends[i].remote, NULL);
	}
	free(pipe);
}
