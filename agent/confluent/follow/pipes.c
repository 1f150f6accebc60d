#include "config.h"
#include "follow/pipes.h"

#include <errno.h>
#include <unistd.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "bridge/message.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"

#define PIPES_MAX 4096
#define CHUNK	  ((size_t)64 << 10)
#define GRACE	  (10 * USEC_PER_SEC)

struct pipes {
	struct loop *loop;
	const char *socket;
	struct channel *channel;
	struct list all;
	unsigned n;
	struct log_limit failures;
};

struct pipe {
	struct list link;
	struct pipes *pipes;
	struct stream *local; /* to the bridge */
	struct link_stream
		*remote; /* NULL: the bridge has not named a member yet, or it has ended */
};

static void pipe_free(struct pipe *p)
{
	list_del(&p->link);
	p->pipes->n--;
	stream_free(p->local);
	if (p->remote)
		link_stream_finish(p->remote, NULL);
	free(p);
}

static void pipes_log(struct pipes *pipes, const char *why)
{
	unsigned left_out;

	if (log_limit_pass(&pipes->failures, loop_now(pipes->loop), &left_out))
		log_warning("bridge", "confluent's request to another member failed: %s", why);
}

static void pipe_on_remote_readable(struct buf *received, void *arg)
{
	struct pipe *p = arg;

	if (stream_send(p->local, received->data, received->len) == 0)
		link_stream_pause(p->remote, stream_queued(p->local) > CHUNK);
	buf_reset(received);
}

static void pipe_on_remote_drained(void *arg)
{
	const struct pipe *p = arg;

	stream_pause(p->local, false);
}

/* Confluent words the error for its client itself when the connection ends too soon. */
static void pipe_on_remote_closed(int rc, const char *why, void *arg)
{
	struct pipe *p = arg;

	if (rc < 0)
		pipes_log(p->pipes, why);
	link_stream_free(TAKE(p->remote), NULL);
	stream_pause(p->local, false);
	stream_finish(p->local, GRACE);
}

static const struct link_stream_ops remote_ops = {.readable = pipe_on_remote_readable,
	.drained = pipe_on_remote_drained,
	.closed = pipe_on_remote_closed};

/* 0: the bridge has not named the member yet. */
static int pipe_open(struct pipe *p, struct buf *received, struct err *err)
{
	CLEANUP(json_freep) json *subject = subject_new(SERVICE_CONFLUENT, "confluent", true);
	CLEANUP(json_freep) json *message = NULL;
	const char *member;
	int rc = message_take(received, &message, err);

	if (rc <= 0)
		return rc;
	rc = json_str(message, "name", &member, err);
	if (rc == 0)
		rc = channel_open(
			&p->remote, p->pipes->channel, member, subject, &remote_ops, p, err);
	return rc < 0 ? rc : 1;
}

static void pipe_on_local_readable(struct buf *received, void *arg)
{
	struct pipe *p = arg;
	struct err err = {""};
	int rc = p->remote ? 1 : pipe_open(p, received, &err);

	if (rc < 0) {
		pipes_log(p->pipes, err.text);
		pipe_free(p);
	} else if (rc > 0 && received->len > 0) {
		if (link_stream_send(p->remote, received->data, received->len) == 0)
			stream_pause(p->local, link_stream_queued(p->remote) > CHUNK);
		buf_reset(received);
	}
}

static void pipe_on_local_drained(void *arg)
{
	const struct pipe *p = arg;

	if (p->remote)
		link_stream_pause(p->remote, false);
}

static void pipe_on_local_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	pipe_free(arg);
}

/* Connects to the bridge, and says what for. */
static int pipe_new(struct pipe **ret, struct pipes *pipes, const char *op, int fd, struct err *err)
{
	static const struct stream_limits limits = {.receive = CHUNK, .send = 4 * CHUNK};
	static const struct stream_ops ops = {.readable = pipe_on_local_readable,
		.drained = pipe_on_local_drained,
		.closed = pipe_on_local_closed};
	struct pipe *p;
	int rc = pipes->n < PIPES_MAX ? net_connect_unix(pipes->socket, err)
				      : err_set(err, -ENOSPC, "too many connections to the bridge");

	if (rc < 0)
		return rc;
	p = xcalloc(1, sizeof(*p));
	p->pipes = pipes;
	list_add_tail(&pipes->all, &p->link);
	pipes->n++;
	rc = stream_new(&p->local, pipes->loop, rc, NULL, &limits, &ops, p, err);
	if (rc == 0)
		rc = message_send(p->local, message_new(op), fd);
	if (rc < 0)
		pipe_free(p);
	else
		*ret = p;
	return rc;
}

void pipes_hand_over(struct pipes *pipes, int fd, bool remote)
{
	struct err err = {""};
	struct pipe *p;

	if (pipe_new(&p, pipes, remote ? "remote" : "confluent", fd, &err) < 0)
		log_debug("bridge", "cannot hand over a connection: %s", err.text);
	close(fd);
}

int pipes_accept(struct pipes *pipes, struct link_stream *stream, struct err *err)
{
	struct pipe *p;
	int rc = pipe_new(&p, pipes, "member", -1, err);

	if (rc < 0)
		return rc;
	p->remote = stream;
	link_stream_take(stream, &remote_ops, p);
	return 0;
}

struct pipes *pipes_new(struct loop *loop, const char *socket, struct channel *channel)
{
	struct pipes *pipes = xcalloc(1, sizeof(*pipes));

	pipes->loop = loop;
	pipes->socket = socket;
	pipes->channel = channel;
	list_init(&pipes->all);
	return pipes;
}

void pipes_free(struct pipes *pipes)
{
	struct pipe *p;

	if (!pipes)
		return;
	while ((p = list_first(&pipes->all, struct pipe, link)))
		pipe_free(p);
	free(pipes);
}
