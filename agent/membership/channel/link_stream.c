/*
 * A stream ends in one of these ways:
 *
 * - The other side ends it: what has arrived is delivered, then `closed` is called.
 * - The user lets go of it: the stream stays until its end was sent, and what still arrives is dropped.
 * - The connection ends: link_stream_abort().
 */
#include "config.h"
#include "channel/link_private.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "io/loop.h"

/* Each credit is a message, so the other side is not told about each few bytes. */
#define CREDIT_MIN (LINK_WINDOW / 4)
/* What is queued, the longest piece that is added to it, and sent bytes at the front that make up to half of it. */
#define OUT_MAX ((size_t)64 << 20)
/* Precedes the reason of link_stream_lose(). */
#define LOST '\1'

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

void link_stream_release(struct link_stream *s)
{
	struct link *link = s->link;

	if (link->current == s)
		link->current = NULL;
	list_del(&s->bucket);
	list_del(&s->ready);
	list_del(&s->turn);
	link->count--;
	buf_wipe(&s->in);
	buf_wipe(&s->out);
	json_free(s->offered);
	free(s->subject);
	free(s->why);
	free(s);
}

struct link_stream *link_stream_find(struct link *link, uint32_t number)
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

void link_stream_accept(struct link *link, uint32_t number, json *subject)
{
	struct link_stream *s = link_stream_new(link, number);

	s->offered = subject;
	link_stream_wake(s);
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

int link_stream_on_data(struct link_stream *s, const struct message *m, struct err *err)
{
	if (s->in.len + s->consumed + m->len > LINK_WINDOW)
		return err_set(err, -EPROTO, "more was sent than the window allows");
	if (s->left) {
		/* the other side may have to get rid of this before it takes what is still queued here */
		link_stream_count_consumed(s, m->len);
		return 0;
	}
	(void)!buf_add(&s->in, m->body, m->len); /* its limit is the window */
	link_stream_wake(s);
	return 0;
}

int link_stream_on_credit(struct link_stream *s, const struct message *m, struct err *err)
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

void link_stream_on_end(struct link_stream *s, const struct message *m)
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

void link_stream_take_turn(struct link_stream *s)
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

static void link_stream_deliver(struct link_stream *s)
{
	const struct link *link = s->link;
	size_t before = s->in.len;

	s->ops.readable(&s->in, s->arg);
	if (!link->current)
		return;
	link_stream_count_consumed(s, before - s->in.len);
	if (!s->in.len)
		buf_wipe(&s->in);
}

static void link_stream_close(struct link_stream *s, int rc, const char *why)
{
	const struct link *link = s->link;

	s->ops.closed(rc, why, s->arg);
	if (link->current)
		link_stream_release(s);
}

void link_stream_call(struct link_stream *s)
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

void link_stream_abort(struct link_stream *s)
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
		return err_set(err, -ECONNRESET, "the connection has just ended");
	if (link->count >= LINK_STREAMS_MAX)
		return err_set(err, -ENOSPC, "%u requests are open there already", link->count);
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
