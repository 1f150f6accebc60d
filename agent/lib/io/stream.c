/*
 * A stream moves through the states below, driven by the readiness of its descriptor and by a
 * deferred call for work that needs no readiness (bytes left in TLS or in the receive buf, the end
 * of a pause).
 *
 *     HANDSHAKE -> OPEN -> ENDED
 *                    |      ^
 *                    +-> FINISHING (send, then close_notify) -> LINGERING
 *
 * Calls of the user only change fields; everything else happens in stream_step(), called from the
 * loop. After stream_finish() received bytes are read and dropped: closing a descriptor with unread
 * bytes would reset the connection, and the peer could lose what was sent last.
 *
 * What can go wrong:
 * - The peer vanishes: the kernel's error ends the stream.
 * - The peer closes one direction only: queued bytes are still sent, then the stream ends.
 * - The peer sends more than the user consumes: reading pauses at the limit.
 * - The peer takes less than is sent: stream_send() refuses.
 * - The user frees the stream in a callback: `busy` postpones the release.
 */
#include "config.h"
#include "io/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/tls.h"
#include "io/tls_io.h"

#define WAKE_MAX    ((size_t)65536) /* bytes moved per wake-up in each direction */
#define PIECE_MAX   ((size_t)16384)
#define FLUSH_GRACE (10 * USEC_PER_SEC) /* for queued bytes after the peer has closed */

enum stream_state { HANDSHAKE, OPEN, FINISHING, LINGERING, ENDED };

struct stream {
	struct loop *loop;
	int fd;
	struct tls *tls;
	struct loop_io *io;
	struct loop_defer *kick;
	struct loop_timer *grace;
	struct stream_limits limits;
	struct stream_ops ops;
	void *arg;
	char *peer;
	enum stream_state state;
	struct buf in;
	struct buf out; /* the bytes from out.data + sent on are still to be sent */
	size_t sent;
	uint64_t position; /* bytes sent since the beginning */
	struct descriptors received;
	struct descriptors_queue passing; /* positions count as `position` does */
	int read_want;			  /* the readiness that the next read waits for */
	int write_want;			  /* the same for the next write, or for the handshake */
	bool congested;			  /* the last flush has left bytes in the queue */
	bool paused;
	bool more;	     /* the last read stopped at WAKE_MAX */
	bool readable_again; /* a pause has ended: call readable for the bytes that are left */
	bool peer_ended;
	bool finishing;	    /* stream_finish() was called */
	bool hanging_up;    /* or stream_hang_up() */
	bool closed_called; /* closed was called */
	int rc;
	struct err why;
	unsigned busy;
	bool freed;
};

size_t stream_queued(const struct stream *s)
{
	return s->out.len - s->sent;
}

static void stream_set_ended(struct stream *s, int rc)
{
	s->state = ENDED;
	s->rc = rc;
}

/* Bytes. */

/* Like tls_read(), for plain streams too. */
static ssize_t stream_receive(struct stream *s, void *dst, size_t len, struct err *err)
{
	ssize_t n;

	if (s->tls)
		return tls_read(s->tls, dst, len, &s->read_want, err);
	do
		n = s->limits.descriptors ? descriptors_receive(s->fd, dst, len, &s->received)
					  : recv(s->fd, dst, len, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (n >= 0)
		return n;
	s->read_want = LOOP_READ;
	return errno == EAGAIN ? -EAGAIN : err_errno(err, -errno, "connection lost");
}

static ssize_t stream_transmit(struct stream *s, const void *data, size_t len, struct err *err)
{
	ssize_t n;

	if (s->tls)
		return tls_write(s->tls, data, len, &s->write_want, err);
	do
		n = descriptors_queue_send(&s->passing, s->fd, data, len, s->position);
	while (n < 0 && errno == EINTR);
	if (n >= 0)
		return n;
	s->write_want = LOOP_WRITE;
	return errno == EAGAIN ? -EAGAIN : err_errno(err, -errno, "connection lost");
}

/* Bytes that go through TLS may be secret, and a buf that grows leaves copies in freed memory. So
 * under TLS a buf gets all its memory at once. Both bufs are overwritten before they are freed. */
static void stream_make_room(const struct stream *s, struct buf *b)
{
	if (s->tls && !b->data)
		(void)buf_reserve(b, b->max);
}

static bool stream_wants_bytes(const struct stream *s)
{
	return s->state == OPEN && !s->paused && !s->peer_ended && s->in.len < s->in.max;
}

/* Fills the receive buf. True: it has new bytes. */
static bool stream_fill(struct stream *s)
{
	size_t total = 0;

	s->more = false;
	s->read_want = LOOP_READ;
	stream_make_room(s, &s->in);
	while (total < WAKE_MAX && s->in.len < s->in.max) {
		size_t room = MIN(PIECE_MAX, s->in.max - s->in.len);
		char *to = buf_reserve(&s->in, room);
		ssize_t n = stream_receive(s, to, room, &s->why);

		s->in.data[s->in.len + (n > 0 ? (size_t)n : 0)] = '\0';
		if (n == -EAGAIN)
			return total > 0;
		if (n < 0)
			stream_set_ended(s, (int)n);
		if (n == 0)
			s->peer_ended = true;
		if (n <= 0)
			return total > 0;
		s->in.len += (size_t)n;
		total += (size_t)n;
		if (stream_descriptors_full(s))
			break;
	}
	s->more = true;
	return total > 0;
}

/* Sends queued bytes. */
static void stream_flush(struct stream *s)
{
	size_t total = 0;

	s->write_want = LOOP_WRITE;
	s->congested = true;
	while (stream_queued(s) && total < WAKE_MAX) {
		ssize_t n = stream_transmit(
			s, s->out.data + s->sent, MIN(PIECE_MAX, stream_queued(s)), &s->why);

		if (n == -EAGAIN)
			return;
		if (n < 0) {
			stream_set_ended(s, (int)n);
			return;
		}
		s->sent += (size_t)n;
		s->position += (size_t)n;
		total += (size_t)n;
	}
	if (!stream_queued(s)) {
		s->congested = false;
		s->sent = 0;
		buf_reset(&s->out);
	}
}

/* One step per state. Each returns with the state changed, or when nothing more can be done now. */

/* Without TLS there is nothing to do, but `ready` has to be called from the loop. */
static void stream_step_handshake(struct stream *s)
{
	int rc = s->tls ? tls_handshake(s->tls, &s->write_want, &s->why) : 0;

	if (rc == -EAGAIN)
		return;
	if (rc < 0) {
		stream_set_ended(s, rc);
		return;
	}
	s->state = OPEN;
	s->read_want = LOOP_READ;
	s->write_want = LOOP_WRITE;
	s->more = true;
	if (s->ops.ready)
		s->ops.ready(s->arg);
}

/* Call it when the receive buf has new bytes, and after a pause. */
static void stream_call_readable(struct stream *s)
{
	if (s->in.len && !s->paused && !s->finishing && !s->freed)
		s->ops.readable(&s->in, s->arg);
}

/* The peer has closed: only queued bytes are left to be sent. */
static void stream_step_peer_ended(struct stream *s)
{
	if (!stream_queued(s))
		stream_set_ended(s, 0);
	else if (loop_timer_due(s->grace) == USEC_NEVER)
		loop_timer_after(s->grace, FLUSH_GRACE);
}

/* Sending failed, perhaps because the peer sent a last message and closed: reads that message. */
static void stream_read_last_message(struct stream *s)
{
	struct err why = s->why;
	int rc = s->rc;

	if (s->tls || s->paused || s->peer_ended || s->in.len == s->in.max || !stream_fill(s))
		return;
	s->why = why;
	stream_set_ended(s, rc);
	stream_call_readable(s);
}

static void stream_step_open(struct stream *s, int events)
{
	bool readable_again = s->readable_again;

	if (s->finishing)
		return;
	if (stream_queued(s) && (!s->congested || (events & s->write_want))) {
		stream_flush(s);
		if (s->state != OPEN) {
			stream_read_last_message(s);
			return;
		}
		if (!stream_queued(s) && s->ops.drained)
			s->ops.drained(s->arg);
		if (s->freed || s->finishing)
			return;
	}
	s->readable_again = false;
	/* If reading ended the stream, the bytes received before are still delivered first. */
	if (stream_wants_bytes(s) && ((events & s->read_want) || s->more) && stream_fill(s))
		readable_again = true;
	if (readable_again)
		stream_call_readable(s);
	if (!s->freed && s->state == OPEN && s->peer_ended && !s->paused)
		stream_step_peer_ended(s);
}

static void stream_step_finishing(struct stream *s)
{
	int rc = 0;

	stream_flush(s);
	if (s->state != FINISHING || stream_queued(s))
		return;
	if (s->tls)
		rc = tls_close_notify(s->tls, &s->write_want, &s->why);
	if (rc == -EAGAIN)
		return;
	if (rc < 0) {
		stream_set_ended(s, rc);
		return;
	}
	(void)shutdown(s->fd, s->hanging_up ? SHUT_RDWR : SHUT_WR);
	s->state = s->peer_ended ? ENDED : LINGERING;
}

/* Everything was sent, so any end of the connection is an orderly one. */
static void stream_step_lingering(struct stream *s)
{
	char drop[PIECE_MAX];
	size_t total = 0;
	ssize_t n;

	while (total < WAKE_MAX) {
		n = recv(s->fd, drop, sizeof(drop), MSG_DONTWAIT);
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return;
		if (n <= 0) {
			stream_set_ended(s, 0);
			return;
		}
		total += (size_t)n;
	}
}

/* Sets the events that the current state waits for. */
static void stream_watch(struct stream *s)
{
	int events = 0;

	switch (s->state) {
	case OPEN:
		if (stream_wants_bytes(s))
			events |= s->read_want;
		if (s->congested)
			events |= s->write_want;
		/* Polling for room before each send would take more system calls than the send itself. */
		if ((stream_queued(s) && !s->congested) || (stream_wants_bytes(s) && s->more))
			loop_defer_schedule(s->kick);
		break;
	case HANDSHAKE:
	case FINISHING:
		events = s->write_want;
		break;
	case LINGERING:
		events = LOOP_READ;
		break;
	case ENDED:
		break;
	}
	loop_io_set(s->io, events);
}

static void stream_release(struct stream *s)
{
	free(s->peer);
	buf_wipe(&s->in);
	buf_wipe(&s->out);
	descriptors_done(&s->received);
	descriptors_queue_done(&s->passing);
	free(s);
}

/* The only place where the state advances; called from the loop. */
static void stream_step(struct stream *s, int events)
{
	s->busy++;
	if (s->state == HANDSHAKE)
		stream_step_handshake(s);
	if (!s->freed && s->state == OPEN)
		stream_step_open(s, events);
	if (!s->freed && s->state == OPEN && s->finishing)
		s->state = FINISHING;
	if (!s->freed && s->state == FINISHING)
		stream_step_finishing(s);
	if (!s->freed && s->state == LINGERING)
		stream_step_lingering(s);
	if (!s->freed && s->state == ENDED && !s->closed_called) {
		s->closed_called = true;
		loop_timer_at(s->grace, USEC_NEVER);
		loop_io_set(s->io, 0);
		s->ops.closed(s->rc, s->why.text, s->arg);
	}
	s->busy--;
	if (!s->freed)
		stream_watch(s);
	else if (!s->busy)
		stream_release(s);
}

static void stream_on_event(int events, void *arg)
{
	stream_step(arg, events);
}

static void stream_on_kick(void *arg)
{
	stream_step(arg, 0);
}

static void stream_on_grace(void *arg)
{
	struct stream *s = arg;

	stream_set_ended(s,
		err_set(&s->why, -ETIMEDOUT, "the other side %s in time",
			s->state == LINGERING ? "did not close" : "did not read the pending data"));
	stream_step(s, 0);
}

/* The user's side. */

static int prepare_fd(int fd, struct err *err)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0 ||
		fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
		return err_errno(err, -errno, "cannot use the connection");
	return 0;
}

static void stream_set_limits(struct stream *s, const struct stream_limits *limits)
{
	s->limits = *limits;
	s->in.max = limits->receive;
	s->out.max = limits->send * 2; /* bytes already sent stay at the front for a while */
}

int stream_new(struct stream **ret, struct loop *loop, int fd, struct tls *tls,
	const struct stream_limits *limits, const struct stream_ops *ops, void *arg,
	struct err *err)
{
	struct stream *s;
	int rc = prepare_fd(fd, err);

	if (rc == 0 && tls)
		rc = tls_attach(tls, fd, err);
	if (rc < 0) {
		tls_free(tls);
		close(fd);
		return rc;
	}
	s = xcalloc(1, sizeof(*s));
	s->loop = loop;
	s->fd = fd;
	s->tls = tls;
	stream_set_limits(s, limits);
	s->ops = *ops;
	s->arg = arg;
	s->peer = net_peer_text(fd);
	s->state = HANDSHAKE;
	s->read_want = LOOP_READ;
	s->write_want = LOOP_WRITE;
	s->kick = loop_defer_new(loop, stream_on_kick, s);
	s->grace = loop_timer_new(loop, "stream grace", stream_on_grace, s);
	s->io = loop_io_new(loop, fd, LOOP_WRITE, stream_on_event, s);
	*ret = s;
	return 0;
}

void stream_free(struct stream *s)
{
	if (!s || s->freed)
		return;
	s->freed = true;
	loop_io_free(s->io);
	loop_defer_free(s->kick);
	loop_timer_free(s->grace);
	tls_free(s->tls);
	close(s->fd);
	if (!s->busy)
		stream_release(s);
}

int stream_send(struct stream *s, const void *data, size_t len)
{
	if (s->state == ENDED || s->finishing)
		return -EPIPE;
	if (len > s->limits.send - stream_queued(s))
		return -ENOBUFS;
	if (s->sent > s->out.len / 2 || s->sent > s->limits.send / 2) {
		buf_consume(&s->out, s->sent);
		s->sent = 0;
	}
	stream_make_room(s, &s->out);
	if (buf_add(&s->out, data, len) < 0)
		return -ENOBUFS;
	if (!s->busy)
		stream_watch(s);
	return 0;
}

int stream_send_descriptor(struct stream *s, const void *data, size_t len, int fd)
{
	uint64_t begin = s->position + stream_queued(s);
	int rc = s->tls ? -EOPNOTSUPP : descriptors_queue_add(&s->passing, fd, begin, begin + len);

	if (rc < 0)
		return rc;
	rc = stream_send(s, data, len);
	if (rc < 0)
		descriptors_queue_drop_last(&s->passing);
	return rc;
}

int stream_take_descriptor(struct stream *s)
{
	return descriptors_take(&s->received);
}

bool stream_descriptors_full(const struct stream *s)
{
	return s->received.n == DESCRIPTORS_MAX;
}

void stream_pause(struct stream *s, bool paused)
{
	if (s->paused == paused)
		return;
	s->paused = paused;
	if (!paused) {
		s->readable_again = true;
		loop_defer_schedule(s->kick);
	}
	if (!s->busy)
		stream_watch(s);
}

void stream_finish(struct stream *s, usec_t grace)
{
	if (s->finishing || s->state == ENDED)
		return;
	s->finishing = true;
	loop_timer_after(s->grace, grace);
	loop_defer_schedule(s->kick);
}

void stream_hang_up(struct stream *s, usec_t grace)
{
	s->hanging_up = true;
	stream_finish(s, grace);
}

void stream_send_now(struct stream *s)
{
	if (s->state == OPEN || s->state == FINISHING)
		stream_flush(s);
}

void stream_acknowledge(struct stream *s)
{
	const int on = 1;

	(void)setsockopt(s->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
}

void stream_set_user(struct stream *s, const struct stream_limits *limits,
	const struct stream_ops *ops, void *arg)
{
	stream_set_limits(s, limits);
	s->ops = *ops;
	s->arg = arg;
}

const char *stream_peer(const struct stream *s)
{
	return s->peer;
}

struct tls *stream_tls(struct stream *s)
{
	return s->tls;
}
