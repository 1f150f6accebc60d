/*
 * Two streams whose bytes are passed on without being understood: remote commands, and what one confluent asks of another
 * one. When a stream ends, the other one still sends what it has.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <unistd.h>

#include "base/mem.h"
#include "bridge/peer.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "wire/frame.h"

/* Of each kind, so that strangers can't keep members out. Beyond that, the one that was idle longest ends. */
#define SPLICES_MAX 512
#define CHUNK	    ((size_t)64 << 10)
#define TIMEOUT	    (10 * USEC_PER_SEC)
#define GREETING    2 /* frames */

struct end {
	struct splice *splice;
	struct stream *stream; /* NULL: not connected yet, or no more */
	unsigned skip;	       /* frames that are not passed on */
};

struct splice {
	struct list link;
	struct bridge *b;
	bool member; /* else a remote command */
	struct end ends[2];
	struct net_connect *connect;
};

static const struct stream_limits limits = {.receive = CHUNK, .send = 4 * CHUNK};

static void splice_free(struct splice *s)
{
	list_del(&s->link);
	stream_free(s->ends[0].stream);
	stream_free(s->ends[1].stream);
	net_connect_free(s->connect);
	free(s);
}

void splices_free(struct bridge *b)
{
	struct splice *s;

	while ((s = list_first(&b->splices, struct splice, link)))
		splice_free(s);
}

static struct stream *end_other(const struct end *end)
{
	return end->splice->ends[end == end->splice->ends].stream;
}

static void end_on_readable(struct buf *received, void *arg)
{
	struct end *end = arg;
	struct stream *other = end_other(end);
	struct frame frame;

	list_del(&end->splice->link);
	list_add_tail(&end->splice->b->splices, &end->splice->link);
	for (; end->skip > 0; end->skip--) {
		if (frame_get(received, CHUNK, &frame, NULL) <= 0)
			return;
		frame_drop(received, &frame);
	}
	if (other && received->len > 0 && stream_send(other, received->data, received->len) == 0)
		stream_pause(end->stream, stream_queued(other) > CHUNK);
	buf_reset(received);
}

static void end_on_drained(void *arg)
{
	if (end_other(arg))
		stream_pause(end_other(arg), false);
}

static void end_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct end *end = arg;

	stream_free(TAKE(end->stream));
	if (!end_other(end)) {
		splice_free(end->splice);
		return;
	}
	stream_pause(end_other(end), false);
	stream_finish(end_other(end), TIMEOUT);
}

/* Whoever listens at confluent's port gets nothing before it has shown confluent's certificate. */
static void end_on_ready(void *arg)
{
	struct end *end = arg;
	struct err err = {""};

	if (end->splice->member &&
		peer_check(end->splice->b->conf->hardware.folder, end->stream, &err) < 0) {
		bridge_log_refusal(end->splice->b, err.text);
		splice_free(end->splice);
		return;
	}
	end_on_drained(end);
}

static struct splice *splice_new(struct bridge *b, struct stream *stream, bool member)
{
	struct splice *s, *idle = NULL;
	unsigned n = 0;

	list_foreach (s, &b->splices, link) {
		if (s->member == member && n++ == 0)
			idle = s;
	}
	if (n >= SPLICES_MAX)
		splice_free(idle);
	s = xcalloc(1, sizeof(*s));
	*s = (struct splice){.b = b, .member = member, .ends = {{s, stream}, {s}}};
	list_add_tail(&b->splices, &s->link);
	return s;
}

/* A stream that is paused delivers its unread bytes when the pause ends. */
static void end_take(struct end *end, struct stream *stream)
{
	static const struct stream_ops ops = {
		.readable = end_on_readable, .drained = end_on_drained, .closed = end_on_closed};

	end->stream = stream;
	stream_set_user(stream, &limits, &ops, end);
	stream_pause(stream, true);
}

void splice_streams(struct bridge *b, struct stream *one, struct stream *other)
{
	struct splice *s = splice_new(b, one, true);

	end_take(&s->ends[0], one);
	end_take(&s->ends[1], other);
	stream_pause(one, false);
	stream_pause(other, false);
}

static void splice_on_connected(int fd, const char *why, void *arg)
{
	static const struct stream_ops ops = {.ready = end_on_ready,
		.readable = end_on_readable,
		.drained = end_on_drained,
		.closed = end_on_closed};
	struct splice *s = arg;
	struct end *end = &s->ends[1];
	struct tls *tls = NULL;
	struct err err = {""};
	int rc = fd < 0 ? err_set(&err, fd, "confluent's port does not answer: %s", why) : 0;

	end->skip = s->member ? GREETING : 0;
	if (rc == 0 && s->member && (rc = tls_new_confluent(&tls, false, s->b->identity, &err)) < 0)
		close(fd);
	if (rc < 0 || stream_new(&end->stream, s->b->loop, fd, tls, &limits, &ops, end, &err) < 0) {
		bridge_log_refusal(s->b, err.text);
		splice_free(s);
	}
}

void splice_to_confluent(struct bridge *b, struct stream *stream, bool member)
{
	struct splice *s = splice_new(b, stream, member);

	end_take(&s->ends[0], stream);
	if (net_connect_new(&s->connect, b->loop, "127.0.0.1", b->conf->hardware.port, TIMEOUT,
		    splice_on_connected, s, NULL) < 0)
		splice_free(s);
}
