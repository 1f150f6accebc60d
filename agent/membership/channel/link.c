/*
 * Incoming bytes become messages in link_on_readable(). Messages about a stream find it by its number; one for a stream
 * that has just ended here is dropped. Everything else happens in link_step(), which is called from the loop after each
 * change.
 *
 * Outgoing bytes wait in the queues of the streams. Little waits in the connection itself, and the streams take turns, so
 * that a long transfer does not delay a short one.
 *
 * What can go wrong:
 * - The other side vanishes, or hangs: nothing arrives for LINK_SILENCE.
 * - It breaks the protocol: the connection ends, and it is told why.
 * - It sends more than is consumed, or opens too many streams: both break the protocol.
 * - It does not read: the queues of its streams fill up, and link_stream_send() refuses.
 * - The link is freed in a callback: `busy` postpones the release.
 */
#include "config.h"
#include "channel/link.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "channel/link_private.h"
#include "io/loop.h"
#include "io/stream.h"

#define CONNECTION_QUEUE ((size_t)64 << 10) /* with more than this queued no stream gets a turn */
#define PING_INTERVAL	 USEC_PER_SEC
#define LEAVING_GRACE	 (2 * USEC_PER_SEC)
#define ENDED		 "it has ended the connection"
/* Streams that the other side has ended count until their users here have read them. */
#define ACCEPTED_MAX (2 * LINK_STREAMS_MAX)

/* Messages about the connection need little room beside a turn: there is one hello, at the beginning, one end, and pings
 * are left out while the queue is full. */
static const struct stream_limits limits = {
	.receive = 2 * (MESSAGE_HEADER + MESSAGE_BODY_MAX),
	.send = CONNECTION_QUEUE + LINK_TURN_MAX + 2 * MESSAGE_REASON_MAX,
};

unsigned link_streams(const struct link *link)
{
	return link->count;
}

bool link_usable(const struct link *link)
{
	if (link->ended || link->last == UINT32_MAX)
		return false;
	return !link->greeted || loop_now(link->loop) < usec_add(link->heard, 3 * PING_INTERVAL);
}

void link_tell(
	struct link *link, enum message_kind kind, uint32_t number, const void *body, size_t len)
{
	char header[MESSAGE_HEADER];
	int rc;

	message_header(header, kind, number, len);
	rc = stream_send(link->stream, header, sizeof(header));
	if (rc == 0)
		rc = stream_send(link->stream, body, len);
	/* -EPIPE: link_on_closed() follows */
	assert(rc != -ENOBUFS);
}

/* ---- the end ---- */

static void link_end(struct link *link, int rc, const char *why)
{
	if (link->ended)
		return;
	link->ended = true;
	link->rc = rc;
	err_set(&link->why, rc, "%s", why);
}

void link_fail(struct link *link, int rc, const char *why)
{
	link->leaving = false;
	link_end(link, rc, why);
	loop_defer_schedule(link->defer);
}

void link_refuse(struct link *link, int rc, const char *why)
{
	if (link->stream && !link->ended) {
		link_tell(link, MESSAGE_END, 0, why, strnlen(why, MESSAGE_REASON_MAX));
		stream_finish(link->stream, LEAVING_GRACE);
		link->leaving = true;
	}
	link_end(link, rc, why);
	loop_defer_schedule(link->defer);
}

static void link_end_streams(struct link *link)
{
	struct link_stream *s;

	for (size_t i = 0; i < LINK_BUCKETS; i++) {
		while ((s = list_first(&link->streams[i], struct link_stream, bucket)))
			link_stream_abort(s);
	}
}

/* ---- steps ---- */

/* Calls the callbacks that are due now. Those that become due meanwhile have to wait for the next step. */
static void link_call_streams(struct link *link)
{
	struct link_stream *s;

	while ((s = list_first(&link->ready, struct link_stream, ready))) {
		list_del(&s->ready);
		list_add_tail(&link->due, &s->ready);
	}
	while ((s = list_first(&link->due, struct link_stream, ready))) {
		list_del(&s->ready);
		link_stream_call(s);
	}
}

/* Gives the streams their turns while the connection has room. */
static void link_pump(struct link *link)
{
	struct link_stream *s;

	while (stream_queued(link->stream) < CONNECTION_QUEUE) {
		if (link->pong)
			link_tell(link, MESSAGE_PONG, 0, NULL, 0);
		link->pong = false;
		s = list_first(&link->turns, struct link_stream, turn);
		if (!s)
			return;
		list_del(&s->turn);
		link_stream_take_turn(s);
	}
}

static void link_step(struct link *link)
{
	link->busy = true;
	link_call_streams(link);
	if (link->greeted && !link->ended)
		link_pump(link);
	if (link->ended)
		link_end_streams(link);
	if (link->ended && !link->leaving && !link->freed)
		link->ops.closed(link->rc, link->why.text, link->arg);
	link->busy = false;
	if (link->freed)
		free(link);
}

static void link_on_defer(void *arg)
{
	link_step(arg);
}

/* ---- messages ---- */

static int link_parse(const struct message *m, json **ret, struct err *err)
{
	if (m->len > LINK_SUBJECT_MAX)
		return err_set(err, -EPROTO, "a message of %zu bytes is too long here", m->len);
	return json_parse(m->body, m->len, ret, err);
}

static int link_on_hello(struct link *link, const struct message *m, struct err *err)
{
	CLEANUP(json_freep) json *hello = NULL;
	int rc = link_parse(m, &hello, err);

	if (rc == 0)
		rc = link->ops.hello(hello, err, link->arg);
	link->greeted = rc == 0;
	return rc;
}

static int link_on_open(struct link *link, const struct message *m, struct err *err)
{
	json *subject = NULL;
	int rc;

	if (!link->ops.open)
		return err_set(err, -EPROTO, "only the side that has connected opens streams");
	if (m->stream <= link->last)
		return err_set(
			err, -EPROTO, "stream %u was opened after %u", m->stream, link->last);
	if (link->count >= ACCEPTED_MAX)
		return err_set(err, -EPROTO, "more than %d streams were opened", LINK_STREAMS_MAX);
	rc = link_parse(m, &subject, err);
	if (rc < 0)
		return rc;
	link->last = m->stream;
	link_stream_accept(link, m->stream, subject);
	return 0;
}

static int link_on_stream_message(struct link *link, const struct message *m, struct err *err)
{
	struct link_stream *s = link_stream_find(link, m->stream);

	if (!s)
		return 0;
	if (m->kind == MESSAGE_DATA)
		return link_stream_on_data(s, m, err);
	if (m->kind == MESSAGE_CREDIT)
		return link_stream_on_credit(s, m, err);
	link_stream_on_end(s, m);
	return 0;
}

/* The other side ends the connection. */
static void link_on_end(struct link *link, const struct message *m)
{
	CLEANUP(freep) char *why = message_reason(m);

	if (*why)
		link_fail(link, -ECONNABORTED, why);
	else
		link_fail(link, -ECONNRESET, ENDED);
}

static int link_handle(struct link *link, const struct message *m, struct err *err)
{
	if (m->kind == MESSAGE_END && !m->stream) {
		link_on_end(link, m);
		return 0;
	}
	if (link->greeted == (m->kind == MESSAGE_HELLO))
		return err_set(err, -EPROTO, "a hello has to come first, and only once");
	switch (m->kind) {
	case MESSAGE_HELLO:
		return link_on_hello(link, m, err);
	case MESSAGE_OPEN:
		return link_on_open(link, m, err);
	case MESSAGE_DATA:
	case MESSAGE_CREDIT:
	case MESSAGE_END:
		return link_on_stream_message(link, m, err);
	case MESSAGE_PING:
		link->pong = true;
		break;
	case MESSAGE_PONG:
	case MESSAGE_KINDS:
		break;
	}
	return 0;
}

/* ---- the connection ---- */

static void link_on_readable(struct buf *received, void *arg)
{
	struct link *link = arg;
	struct message m;
	struct err err = {""};
	size_t at = 0;
	int rc = 0;

	link->silent = 0;
	link->heard = loop_now(link->loop);
	while (!link->ended &&
		(rc = message_get(received->data + at, received->len - at, &m, &err)) > 0) {
		at += MESSAGE_HEADER + m.len;
		rc = link_handle(link, &m, &err);
		if (rc < 0)
			break;
	}
	if (rc < 0)
		link_refuse(link, rc, err.text);
	buf_consume(received, link->ended ? received->len : at);
	link_step(link);
}

static void link_on_drained(void *arg)
{
	link_step(arg);
}

static void link_on_closed(int rc, const char *why, void *arg)
{
	struct link *link = arg;

	if (rc == 0 || rc == -ECONNRESET)
		link_fail(link, -ECONNRESET, ENDED);
	else
		link_fail(link, rc, why);
	link_step(link);
}

/* Counts instead of measuring the time: this process may have been stopped itself. */
static void link_on_ping(void *arg)
{
	struct link *link = arg;

	if (link->ended)
		return;
	if (link->silent++ >= LINK_SILENCE / PING_INTERVAL) {
		link_fail(link, -ETIMEDOUT, "it does not answer any more");
		return;
	}
	if (link->greeted && stream_queued(link->stream) < CONNECTION_QUEUE)
		link_tell(link, MESSAGE_PING, 0, NULL, 0);
	loop_timer_after(link->ping, PING_INTERVAL);
}

static void link_send_hello(struct link *link, const json *hello)
{
	struct buf text = BUF_INIT(LINK_SUBJECT_MAX);

	if (json_print(hello, &text) < 0)
		link_fail(link, -EMSGSIZE, "the hello is too long");
	else
		link_tell(link, MESSAGE_HELLO, 0, text.data, text.len);
	buf_done(&text);
}

void link_connect(struct link *link, struct stream *stream, const json *hello)
{
	static const struct stream_ops ops = {
		.readable = link_on_readable,
		.drained = link_on_drained,
		.closed = link_on_closed,
	};

	link->stream = stream;
	stream_set_user(stream, &limits, &ops, link);
	loop_timer_after(link->ping, PING_INTERVAL);
	if (hello)
		link_send_hello(link, hello);
}

struct link *link_new(struct loop *loop, const struct link_ops *ops, void *arg)
{
	struct link *link = xcalloc(1, sizeof(*link));

	link->loop = loop;
	link->ops = *ops;
	link->arg = arg;
	for (size_t i = 0; i < LINK_BUCKETS; i++)
		list_init(&link->streams[i]);
	list_init(&link->ready);
	list_init(&link->due);
	list_init(&link->turns);
	link->defer = loop_defer_new(loop, link_on_defer, link);
	link->ping = loop_timer_new(loop, "connection to a member", link_on_ping, link);
	return link;
}

void link_free(struct link *link)
{
	struct link_stream *s;

	if (!link)
		return;
	for (size_t i = 0; i < LINK_BUCKETS; i++) {
		while ((s = list_first(&link->streams[i], struct link_stream, bucket)))
			link_stream_release(s);
	}
	loop_defer_free(link->defer);
	loop_timer_free(link->ping);
	stream_free(link->stream);
	link->ended = link->freed = true;
	if (!link->busy)
		free(link);
}
