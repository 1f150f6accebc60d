/*
 * Incoming bytes become messages in link_on_readable(). Messages about a stream find it by its number; one for a stream
 * that has just ended here is dropped. Everything else happens in link_step(), which is called from the loop after each
 * change.
 *
 * Calls of the user only change fields and put the stream on a list. link_step() calls the callbacks that are due for
 * the streams on `ready`, and gives those on `turns` their turn to send.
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
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "channel/message.h"
#include "io/loop.h"
#include "io/stream.h"

#define LINK_BUCKETS	 256
#define LINK_SUBJECT_MAX 4096 /* bytes of a subject or a hello */
#define LINK_PIECE	 ((size_t)16 << 10)
/* The most that a stream sends in a turn: its subject, a credit, a piece of data and the reason of its end. */
#define LINK_TURN_MAX                                                                              \
	(4 * MESSAGE_HEADER + LINK_SUBJECT_MAX + MESSAGE_CREDIT_LEN + LINK_PIECE +                 \
		MESSAGE_REASON_MAX)

struct link {
	struct loop *loop;
	struct stream *stream; /* NULL: not connected yet */
	struct link_ops ops;
	void *arg;
	struct loop_defer *defer; /* link_step() */
	struct loop_timer *ping;
	struct list streams[LINK_BUCKETS]; /* by number */
	struct list ready, turns;
	struct list due; /* those of `ready` that link_step() has begun with */
	struct link_stream
		*current; /* its callback is being called; NULL once its user has let go of it */
	unsigned count;	  /* of streams */
	unsigned limit;	  /* of the streams that the other side takes */
	uint32_t last;	  /* number of the newest one */
	unsigned silent;  /* pings since something has arrived */
	usec_t heard;	  /* when something has arrived */
	bool greeted;	  /* the other side's hello has arrived */
	bool pong;	  /* to be sent */
	bool ended;	  /* with rc and why */
	bool leaving;	  /* the other side is being told why */
	bool busy;	  /* link_step() uses the link: link_free() leaves the memory to it */
	bool freed;
	int rc;
	struct err why;
};

struct link_stream {
	struct list bucket; /* link.streams */
	struct list ready, turn;
	struct link *link;
	uint32_t number;
	char *subject; /* of a stream that the other side has not been told about */
	json *offered; /* subject of one that the other side has opened, until ops.open is called */
	struct link_stream_ops ops;
	void *arg;
	struct buf in;
	struct buf answer; /* for ops.answered */
	struct buf out;	   /* the bytes from out.data + sent on are still to be sent */
	size_t sent;
	size_t credit;	 /* bytes that the other side still takes */
	size_t consumed; /* bytes consumed here that the other side was not told about */
	bool paused;
	bool drained; /* call `drained` */
	bool left;    /* the user has let go of it: its end is sent after what is queued */
	bool ended;   /* the other side has ended it */
	int rc;
	char *why; /* of the end, on whichever side */
};

#define CONNECTION_QUEUE ((size_t)64 << 10) /* with more than this queued no stream gets a turn */
#define PING_INTERVAL	 USEC_PER_SEC
#define LEAVING_GRACE	 (2 * USEC_PER_SEC)
#define TOO_MANY	 "%u requests to that member are already in progress"
#define ENDED		 "the peer ended the connection"
/* Streams that the other side has ended count until their users here have read them. */
#define ACCEPTED_MAX (2 * LINK_STREAMS_MAX)

/* Messages about the connection need little room beside a turn: there is one hello, at the beginning, one end, and pings
 * are left out while the queue is full. */
static const struct stream_limits limits = {
	.receive = 2 * (MESSAGE_HEADER + MESSAGE_BODY_MAX),
	.send = CONNECTION_QUEUE + LINK_TURN_MAX + 2 * MESSAGE_REASON_MAX,
};

/* ---- streams ---- */

/*
 * A stream ends in one of these ways:
 *
 * - The other side ends it: what has arrived is delivered, then `closed` is called.
 * - The user lets go of it: the stream stays until its end was sent, and what still arrives is dropped.
 * - The connection ends: link_stream_abort().
 */

/* Each credit is a message, so the other side is not told about each few bytes. */
#define CREDIT_MIN (LINK_WINDOW / 4)
/* What is queued, the longest piece that is added to it, and sent bytes at the front that make up to half of it. */
#define OUT_MAX ((size_t)64 << 20)
/* Precedes the reason of link_stream_lose(). */
#define LOST '\1'
/* Encloses the facts of link_refuse_with(), which precede the reason. JSON has no such byte. */
#define FACTS '\2'

static struct link_stream *link_stream_new(struct link *link, uint32_t number)
{
	struct link_stream *s = xcalloc(1, sizeof(*s));

	s->link = link;
	s->number = number;
	s->credit = LINK_WINDOW;
	buf_init(&s->in, LINK_WINDOW);
	buf_init(&s->out, OUT_MAX);
	list_init(&s->ready);
	list_init(&s->turn);
	list_add_tail(&link->streams[number % LINK_BUCKETS], &s->bucket);
	link->count++;
	return s;
}

static void link_stream_release(struct link_stream *s)
{
	struct link *link = s->link;

	if (link->current == s)
		link->current = NULL;
	list_del(&s->bucket);
	list_del(&s->ready);
	list_del(&s->turn);
	link->count--;
	buf_wipe(&s->in);
	buf_wipe(&s->answer);
	buf_wipe(&s->out);
	json_free(s->offered);
	free(s->subject);
	free(s->why);
	free(s);
}

/* NULL: there is none with this number, or the other side has ended it. */
static struct link_stream *link_stream_find(struct link *link, uint32_t number)
{
	struct link_stream *s;

	list_foreach (s, &link->streams[number % LINK_BUCKETS], bucket) {
		if (s->number == number)
			return s->ended ? NULL : s;
	}
	return NULL;
}

/* A callback is due. */
static void link_stream_wake(struct link_stream *s)
{
	if (!list_linked(&s->ready))
		list_add_tail(&s->link->ready, &s->ready);
	loop_defer_schedule(s->link->defer);
}

/* There is something to send. */
static void link_stream_ask_turn(struct link_stream *s)
{
	if (!list_linked(&s->turn))
		list_add_tail(&s->link->turns, &s->turn);
	loop_defer_schedule(s->link->defer);
}

/* ---- messages ---- */

static void link_stream_count_consumed(struct link_stream *s, size_t len)
{
	s->consumed += len;
	if (s->consumed >= CREDIT_MIN && !s->ended)
		link_stream_ask_turn(s);
}

static void link_stream_drop_queue(struct link_stream *s)
{
	buf_wipe(&s->out);
	s->sent = 0;
}

/* Take a message about the stream. An error is final for the connection. */
[[nodiscard]] static int link_stream_on_data(
	struct link_stream *s, const struct message *m, struct err *err)
{
	if (s->in.len + s->consumed + m->len > LINK_WINDOW)
		return err_set(err, -EPROTO, "the peer exceeded the flow control window");
	if (s->left) {
		/* the other side may have to get rid of this before it takes what is still queued here */
		link_stream_count_consumed(s, m->len);
		return 0;
	}
	(void)buf_add(&s->in, m->body, m->len); /* its limit is the window */
	link_stream_wake(s);
	return 0;
}

[[nodiscard]] static int link_stream_on_credit(
	struct link_stream *s, const struct message *m, struct err *err)
{
	uint32_t credit;
	int rc = message_credit(m, &credit, err);

	if (rc < 0)
		return rc;
	if (credit > LINK_WINDOW - s->credit)
		return err_set(err, -EPROTO, "a credit of %u bytes exceeds the window", credit);
	s->credit += credit;
	if (link_stream_queued(s))
		link_stream_ask_turn(s);
	return 0;
}

static void link_stream_on_end(struct link_stream *s, const struct message *m)
{
	if (s->left) {
		link_stream_release(s);
		return;
	}
	s->ended = true;
	s->rc = m->len ? -EREMOTEIO : 0;
	s->why = message_reason(m);
	if (m->len && m->body[0] == LOST) {
		s->rc = -EHOSTUNREACH;
		memmove(s->why, s->why + 1, strlen(s->why));
	}
	list_del(&s->turn);
	link_stream_drop_queue(s);
	link_stream_wake(s);
}

/* There is room for a stream's turn whenever it has one. */
static void link_tell(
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

/* Sends what the stream has to send, of its data a piece. It may be gone afterwards. */
static void link_stream_take_turn(struct link_stream *s)
{
	size_t n = MIN(MIN(link_stream_queued(s), s->credit), LINK_PIECE);
	char credit[MESSAGE_CREDIT_LEN];

	if (s->subject) {
		link_tell(s->link, MESSAGE_OPEN, s->number, s->subject, strlen(s->subject));
		free(TAKE(s->subject));
	}
	if (s->consumed >= CREDIT_MIN) {
		message_put_credit(credit, (uint32_t)s->consumed);
		link_tell(s->link, MESSAGE_CREDIT, s->number, credit, sizeof(credit));
		s->consumed = 0;
	}
	if (n) {
		link_tell(s->link, MESSAGE_DATA, s->number, s->out.data + s->sent, n);
		s->sent += n;
		s->credit -= n;
	}
	if (link_stream_queued(s)) {
		if (s->credit)
			link_stream_ask_turn(s);
	} else if (s->left) {
		link_tell(s->link, MESSAGE_END, s->number, s->why, strlen(s->why));
		link_stream_release(s);
	} else if (n) {
		/* many streams are idle most of the time: they take no memory then */
		link_stream_drop_queue(s);
		s->drained = true;
		link_stream_wake(s);
	}
}

/* ---- callbacks ---- */

/* In each function below `current` is the stream, and NULL once the user has let go of it. */

static void link_stream_offer(struct link_stream *s)
{
	CLEANUP(json_freep) json *subject = TAKE(s->offered);
	struct link *link = s->link;
	struct err why = {""};

	if (link->ops.open(s, subject, &why, link->arg) < 0 && link->current)
		link_stream_free(s, why.text);
}

static void link_stream_end_question(struct link_stream *s, int rc, const char *why)
{
	link_answer_fn *answered = s->ops.answered;
	struct buf answer = s->answer;
	void *arg = s->arg;

	buf_init(&s->answer, 0);
	link_stream_free(s, why);
	answered(rc, why, &answer, arg);
	buf_wipe(&answer);
}

static void link_stream_deliver(struct link_stream *s)
{
	const struct link *link = s->link;
	size_t before = s->in.len;

	if (s->ops.readable)
		s->ops.readable(&s->in, s->arg);
	else if (s->ops.answered && buf_add(&s->answer, s->in.data, s->in.len) < 0)
		link_stream_end_question(s, -EFBIG, "the response is too long");
	else
		buf_reset(&s->in);
	if (!link->current)
		return;
	link_stream_count_consumed(s, before - s->in.len);
	if (!s->in.len)
		buf_wipe(&s->in);
}

static void link_stream_close(struct link_stream *s, int rc, const char *why)
{
	const struct link *link = s->link;

	if (s->ops.answered)
		link_stream_end_question(s, rc, why);
	else
		s->ops.closed(rc, why, s->arg);
	if (link->current)
		link_stream_release(s);
}

/* Calls the callbacks that are due. The stream may be gone afterwards. */
static void link_stream_call(struct link_stream *s)
{
	struct link *link = s->link;

	link->current = s;
	if (s->offered)
		link_stream_offer(s);
	if (link->current && s->in.len && !s->paused)
		link_stream_deliver(s);
	if (link->current && s->ended && !s->paused) {
		CLEANUP(freep) char *why = TAKE(s->why);

		link_stream_close(s, s->rc, why);
	} else if (link->current && s->drained) {
		s->drained = false;
		if (s->ops.drained)
			s->ops.drained(s->arg);
	}
	link->current = NULL;
}

/* The connection has ended: reports that, and releases the stream. */
static void link_stream_abort(struct link_stream *s)
{
	struct link *link = s->link;

	if (s->left || s->offered) {
		link_stream_release(s);
		return;
	}
	link->current = s;
	if (s->in.len && !s->paused)
		link_stream_deliver(s);
	/* one that has ended is complete only if its user has got everything */
	if (link->current && s->ended && !s->in.len) {
		CLEANUP(freep) char *why = TAKE(s->why);

		link_stream_close(s, s->rc, why);
	} else if (link->current) {
		link_stream_close(s, link->rc, link->why.text);
	}
	link->current = NULL;
}

/* ---- the user's side ---- */

int link_open(struct link_stream **ret, struct link *link, const json *subject,
	const struct link_stream_ops *ops, void *arg, struct err *err)
{
	struct buf text = BUF_INIT(LINK_SUBJECT_MAX);
	struct link_stream *s;

	if (link->ended || link->last == UINT32_MAX)
		return err_set(err, -ECONNRESET, "the connection was just closed");
	if (link->count >= link->limit)
		return err_set(err, -ENOSPC, TOO_MANY, link->count);
	if (json_print(subject, &text) < 0) {
		buf_wipe(&text);
		return err_set(err, -EMSGSIZE, "the request is too long");
	}
	s = link_stream_new(link, ++link->last);
	s->subject = buf_take(&text);
	link_stream_take(s, ops, arg);
	link_stream_ask_turn(s);
	*ret = s;
	return 0;
}

void link_stream_take(struct link_stream *stream, const struct link_stream_ops *ops, void *arg)
{
	stream->ops = *ops;
	stream->arg = arg;
	stream->answer.max = ops->answer_max;
}

size_t link_stream_queued(const struct link_stream *stream)
{
	return stream->out.len - stream->sent;
}

int link_stream_send(struct link_stream *stream, const void *data, size_t len)
{
	if (stream->ended || stream->link->ended)
		return -EPIPE;
	if (link_stream_queued(stream) >= LINK_STREAM_QUEUE)
		return -ENOBUFS;
	if (stream->sent > stream->out.len / 2) {
		buf_consume(&stream->out, stream->sent);
		stream->sent = 0;
	}
	if (buf_add(&stream->out, data, len) < 0)
		return -ENOBUFS;
	link_stream_ask_turn(stream);
	return 0;
}

void link_stream_pause(struct link_stream *stream, bool paused)
{
	if (stream->paused && !paused)
		link_stream_wake(stream);
	stream->paused = paused;
}

void link_stream_finish(struct link_stream *stream, const char *why)
{
	struct link *link = stream->link;

	if (stream->ended || link->ended) {
		link_stream_release(stream);
		return;
	}
	if (link->current == stream)
		link->current = NULL;
	stream->left = true;
	stream->why = xstrndup(why ? why : "", MESSAGE_REASON_MAX);
	list_del(&stream->ready);
	link_stream_count_consumed(stream, stream->in.len);
	buf_wipe(&stream->in);
	link_stream_ask_turn(stream);
}

void link_stream_lose(struct link_stream *stream, const char *why)
{
	CLEANUP(freep) char *marked = xasprintf("%c%s", LOST, why);

	link_stream_finish(stream, marked);
}

bool link_stream_is_waiting(const struct link_stream *stream)
{
	return stream->subject;
}

void link_stream_move(struct link_stream *to, struct link_stream *from)
{
	to->out = from->out;
	buf_init(&from->out, OUT_MAX);
	link_stream_release(from);
}

void link_stream_free(struct link_stream *stream, const char *why)
{
	if (stream->subject) {
		link_stream_release(stream);
		return;
	}
	link_stream_drop_queue(stream);
	link_stream_finish(stream, why);
}

/* ---- the link ---- */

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

void link_refuse_with(struct link *link, int rc, const json *facts, const char *why)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(MESSAGE_REASON_MAX);
	CLEANUP(freep)
	char *body = facts && json_print(facts, &text) == 0
			     ? xasprintf("%c%s%c%s", FACTS, buf_cstr(&text), FACTS, why)
			     : xstrdup(why);

	if (link->stream && !link->ended) {
		link_tell(link, MESSAGE_END, 0, body, strnlen(body, MESSAGE_REASON_MAX));
		stream_finish(link->stream, LEAVING_GRACE);
		link->leaving = true;
	}
	link_end(link, rc, why);
	loop_defer_schedule(link->defer);
}

void link_refuse(struct link *link, int rc, const char *why)
{
	link_refuse_with(link, rc, NULL, why);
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

static void link_step(void *arg)
{
	struct link *link = arg;
	struct link_stream *s;

	link->busy = true;
	link_call_streams(link);
	if (link->greeted && !link->ended)
		link_pump(link);
	if (link->ended) {
		for (size_t i = 0; i < LINK_BUCKETS; i++) {
			while ((s = list_first(&link->streams[i], struct link_stream, bucket)))
				link_stream_abort(s);
		}
	}
	if (link->ended && !link->leaving && !link->freed)
		link->ops.closed(link->rc, link->why.text, link->arg);
	link->busy = false;
	if (link->freed)
		free(link);
}

/* ---- messages ---- */

static int link_parse(const struct message *m, json **ret, struct err *err)
{
	if (m->len > LINK_SUBJECT_MAX)
		return err_set(err, -EPROTO, "a message of %zu bytes is too long", m->len);
	return json_parse(m->body, m->len, ret, err);
}

/* Streams that were opened before the hello still wait for their first turn. Those beyond the limit are refused here,
 * because the other side would end the whole connection. */
static void link_take_limit(struct link *link, const json *hello)
{
	struct link_stream *s, *next;
	char why[MESSAGE_REASON_MAX];
	struct message end = {.kind = MESSAGE_END, .body = why};
	int64_t limit;
	unsigned n = 0;

	if (json_i64(hello, "streams", &limit, NULL) < 0 || limit < LINK_STREAMS_DEFAULT)
		limit = LINK_STREAMS_DEFAULT;
	link->limit = (unsigned)MIN(limit, LINK_STREAMS_MAX);
	end.len = (size_t)snprintf(why, sizeof(why), TOO_MANY, link->limit);
	list_foreach_safe (s, next, &link->turns, turn) {
		if (++n > link->limit)
			link_stream_on_end(s, &end);
	}
}

static int link_on_hello(struct link *link, const struct message *m, struct err *err)
{
	CLEANUP(json_freep) json *hello = NULL;
	int rc = link_parse(m, &hello, err);

	if (rc == 0)
		rc = link->ops.hello(hello, err, link->arg);
	link->greeted = rc == 0;
	if (link->greeted)
		link_take_limit(link, hello);
	return rc;
}

static int link_on_open(struct link *link, const struct message *m, struct err *err)
{
	json *subject = NULL;
	struct link_stream *s;
	int rc;

	if (!link->ops.open)
		return err_set(err, -EPROTO, "only the connecting side may open streams");
	if (m->stream <= link->last)
		return err_set(
			err, -EPROTO, "stream %u was opened after %u", m->stream, link->last);
	if (link->count >= ACCEPTED_MAX)
		return err_set(err, -EPROTO, "more than %d streams were opened", LINK_STREAMS_MAX);
	rc = link_parse(m, &subject, err);
	if (rc < 0)
		return rc;
	link->last = m->stream;
	s = link_stream_new(link, m->stream);
	s->offered = subject;
	link_stream_wake(s);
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
	const char *end =
		m->len && m->body[0] == FACTS ? memchr(m->body + 1, FACTS, m->len - 1) : NULL;
	const size_t skipped = end ? (size_t)(end + 1 - m->body) : 0;
	const struct message reason = {.body = m->body + skipped, .len = m->len - skipped};
	CLEANUP(freep) char *why = message_reason(&reason);
	CLEANUP(json_freep) json *facts = NULL;

	if (end)
		(void)json_parse(m->body + 1, skipped - 2, &facts, NULL);
	if (*why && link->ops.refused)
		link_fail(link, link->ops.refused(facts, why, link->arg), why);
	else if (*why)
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
		return err_set(err, -EPROTO, "a hello must come first, and only once");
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
		link_fail(link, -ETIMEDOUT, "the peer stopped responding");
		return;
	}
	if (link->greeted && stream_queued(link->stream) < CONNECTION_QUEUE)
		link_tell(link, MESSAGE_PING, 0, NULL, 0);
	loop_timer_after(link->ping, PING_INTERVAL);
}

void link_connect(struct link *link, struct stream *stream, const json *hello)
{
	static const struct stream_ops ops = {
		.readable = link_on_readable,
		.drained = link_step,
		.closed = link_on_closed,
	};
	CLEANUP(buf_done) struct buf text = BUF_INIT(LINK_SUBJECT_MAX);

	link->stream = stream;
	stream_set_user(stream, &limits, &ops, link);
	loop_timer_after(link->ping, PING_INTERVAL);
	if (!hello)
		return;
	if (json_print(hello, &text) < 0)
		link_fail(link, -EMSGSIZE, "the hello is too long");
	else
		link_tell(link, MESSAGE_HELLO, 0, text.data, text.len);
}

struct link *link_new(struct loop *loop, const struct link_ops *ops, void *arg)
{
	struct link *link = xcalloc(1, sizeof(*link));

	link->loop = loop;
	link->limit = LINK_STREAMS_MAX;
	link->ops = *ops;
	link->arg = arg;
	for (size_t i = 0; i < LINK_BUCKETS; i++)
		list_init(&link->streams[i]);
	list_init(&link->ready);
	list_init(&link->due);
	list_init(&link->turns);
	link->defer = loop_defer_new(loop, link_step, link);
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
