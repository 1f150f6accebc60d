/*
 * Two streams whose bytes are passed on: remote commands, and what one confluent asks of another one. When a stream ends,
 * the other one still sends what it has. An established session is never ended for a newcomer. The agent limits the
 * connections of members (follow/pipes.c).
 *
 * The bridge ends the TLS of a remote command, with confluent's certificate, because only the clear text shows whether the
 * client has logged in. It connects to confluent without a certificate, like the client.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/ciphers.h"
#include "bridge/peer.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "wire/frame.h"

#define LOGIN_DEADLINE (60 * USEC_PER_SEC)
#define CHUNK	       ((size_t)64 << 10)
#define TIMEOUT	       (10 * USEC_PER_SEC)
#define HOLD_POLL      (100 * USEC_PER_MSEC)
#define GREETING       2 /* frames */

enum scope { SCOPE_ADDRESS, SCOPE_NETWORK, SCOPE_ALL, SCOPES };

/* How many remote commands may wait for their login, and be open at all. */
static const struct {
	unsigned waiting, open;
} remote_limits[SCOPES] = {{128, 512}, {256, 1024}, {1024, 2048}};

struct end {
	struct splice *splice;
	struct stream *stream; /* NULL: not connected yet, or no more */
	unsigned skip;	       /* frames that are not passed on */
	size_t left;	       /* of the frame that this end is sending */
};

struct splice {
	struct list link;
	struct bridge *b;
	bool member; /* else a remote command */
	struct end ends[2];
	struct net_connect *connect;
	char *from[SCOPES];	     /* of a remote command; NULL for SCOPE_ALL */
	struct loop_timer *deadline; /* for its login; NULL: it has logged in */
	struct loop_timer *hold; /* polls while a member's first frame waits; NULL: it has passed */
	bool framed; /* ends[0] sends frames to confluent's port: a console or a remote command */
};

static const struct stream_limits limits = {.receive = CHUNK, .send = 4 * CHUNK};

/* Sends the empty frame that ends a session. If the connection just closes, confluent 3.15 keeps a console's session, and
 * writes its output to whatever gets that descriptor next. */
static void splice_end_session(struct splice *s)
{
	static const char empty[FRAME_HEADER];
	struct stream *confluent = s->ends[1].stream;

	if (s->framed && confluent && s->ends[0].left == 0 &&
		stream_send(confluent, empty, sizeof(empty)) == 0)
		stream_send_now(confluent);
	s->framed = false;
}

static void splice_free(struct splice *s)
{
	splice_end_session(s);
	list_del(&s->link);
	stream_free(s->ends[0].stream);
	stream_free(s->ends[1].stream);
	net_connect_free(s->connect);
	loop_timer_free(s->deadline);
	loop_timer_free(s->hold);
	free(s->from[SCOPE_ADDRESS]);
	free(s->from[SCOPE_NETWORK]);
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

static void splice_notice_login(struct splice *s, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = NULL;
	int64_t passed;

	if (frame->type == FRAME_JSON && json_parse(frame->body, frame->len, &message, NULL) == 0 &&
		json_i64(message, "authpassed", &passed, NULL) == 0 && passed == 1)
		loop_timer_free(TAKE(s->deadline));
}

/* Each frame ends a TLS record: confetty reads one frame after each select(), and would not notice a second one. */
static void end_pass_frames(struct end *end, struct buf *received, struct stream *other)
{
	while (received->len >= (end->left ? 1 : FRAME_HEADER)) {
		const unsigned char *header = (const unsigned char *)received->data;
		struct frame frame;
		size_t len;

		if (end->splice->deadline && end == &end->splice->ends[1]) {
			if (frame_get(received, CHUNK, &frame, NULL) <= 0)
				return;
			splice_notice_login(end->splice, &frame);
		}
		if (!end->left)
			end->left = FRAME_HEADER +
				    (size_t)(header[1] << 16 | header[2] << 8 | header[3]);
		len = MIN(end->left, received->len);
		if (stream_send(other, received->data, len) == 0)
			stream_send_now(other);
		buf_consume(received, len);
		end->left -= len;
	}
	stream_pause(end->stream, stream_queued(other) > CHUNK);
}

/* Returns true while a member's first frame has to wait. A confluent that has just loaded would tell the user of a console
 * that console.method is not configured. */
static bool splice_holds(struct splice *s, const struct buf *received)
{
	CLEANUP(json_freep) json *first = NULL;
	struct frame frame;
	int rc = frame_get(received, CHUNK - FRAME_HEADER, &frame, NULL);

	if (rc == 0)
		return true;
	s->framed = rc > 0 && json_parse(frame.body, frame.len, &first, NULL) == 0 &&
		    json_get(first, "proxyconsole");
	if (s->framed && (s->b->sm.state != BRIDGE_FOLLOWING || !s->b->progress.switched)) {
		loop_timer_after(s->hold, HOLD_POLL);
		return true;
	}
	loop_timer_free(TAKE(s->hold));
	return false;
}

/* The end of a pause delivers the unread frame again. */
static void splice_on_hold(void *arg)
{
	const struct splice *s = arg;

	stream_pause(s->ends[0].stream, true);
	stream_pause(s->ends[0].stream, false);
}

static void end_on_readable(struct buf *received, void *arg)
{
	struct end *end = arg;
	struct stream *other = end_other(end);
	struct splice *s = end->splice;
	bool inbound = end == &s->ends[0];
	struct frame frame;

	if (inbound && s->hold && splice_holds(s, received))
		return;
	if (other && (inbound ? s->framed : !s->member)) {
		end_pass_frames(end, received, other);
		return;
	}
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
	loop_timer_free(TAKE(end->splice->hold));
	splice_end_session(end->splice);
	stream_pause(end_other(end), false);
	stream_finish(end_other(end), TIMEOUT);
}

/* Whoever listens at confluent's port gets nothing before it has shown confluent's certificate. */
static void end_on_ready(void *arg)
{
	struct end *end = arg;
	struct err err = {""};

	if (peer_check(end->splice->b->conf->hardware.folder, end->stream, &err) < 0) {
		bridge_log_refusal(end->splice->b, err.text);
		splice_free(end->splice);
		return;
	}
	end->splice->framed = !end->splice->member;
	end_on_drained(end);
}

static struct splice *splice_new(struct bridge *b, struct stream *stream, bool member)
{
	struct splice *s = xcalloc(1, sizeof(*s));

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
	if (rc == 0 && s->member)
		rc = tls_new_confluent(&tls, false, s->b->identity, &err);
	else if (rc == 0)
		rc = tls_new_remote(&tls, NULL, NULL, &err);
	if (rc < 0 && fd >= 0)
		close(fd);
	if (rc < 0 || stream_new(&end->stream, s->b->loop, fd, tls, &limits, &ops, end, &err) < 0) {
		bridge_log_refusal(s->b, err.text);
		splice_free(s);
	}
}

static void splice_connect(void *arg)
{
	struct end *end = arg;
	struct splice *s = end->splice;
	struct bridge *b = s->b;

	end_take(end, end->stream);
	if (net_connect_new(&s->connect, b->loop, "127.0.0.1", b->conf->hardware.port, TIMEOUT,
		    splice_on_connected, s, NULL) < 0)
		splice_free(s);
}

void splice_member(struct bridge *b, struct stream *stream)
{
	struct splice *s = splice_new(b, stream, true);

	s->hold = loop_timer_new(b->loop, "console", splice_on_hold, s);
	splice_connect(&s->ends[0]);
}

/* ---- remote commands ---- */

static void splice_on_deadline(void *arg)
{
	splice_free(arg);
}

/* False: the newcomer is over a limit. Beyond its own address, it replaces the oldest one that has not logged in. */
static bool splice_make_room(const struct splice *newcomer, enum scope scope)
{
	struct splice *s, *oldest = NULL;
	unsigned waiting = 0, open = 0;

	list_foreach (s, &newcomer->b->splices, link) {
		if (s == newcomer || s->member || !text_eq(s->from[scope], newcomer->from[scope]))
			continue;
		open++;
		if (s->deadline && waiting++ == 0)
			oldest = s;
	}
	if (waiting < remote_limits[scope].waiting && open < remote_limits[scope].open)
		return true;
	if (!oldest || scope == SCOPE_ADDRESS)
		return false;
	splice_free(oldest);
	return true;
}

void splice_remote(struct bridge *b, int fd)
{
	static const struct stream_ops ops = {.ready = splice_connect, .closed = end_on_closed};
	CLEANUP(freep) char *certificate = file_join(b->conf->hardware.folder, "srvcert.pem");
	CLEANUP(freep) char *key = file_join(b->conf->hardware.folder, "privkey.pem");
	struct splice *s = splice_new(b, NULL, false);
	struct tls *tls = NULL;
	struct err err = {""};
	int rc = 0;

	s->from[SCOPE_ADDRESS] = net_peer_address(fd);
	s->from[SCOPE_NETWORK] = net_peer_network(fd);
	s->deadline = loop_timer_new(b->loop, "login", splice_on_deadline, s);
	loop_timer_after(s->deadline, LOGIN_DEADLINE);
	/* nothing else ends the session of a host that was switched off */
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
	for (int scope = 0; scope < SCOPES && rc == 0; scope++) {
		if (!splice_make_room(s, (enum scope)scope))
			rc = err_set(&err, -ENOSPC,
				"too many remote commands are open; refused another from %s",
				s->from[SCOPE_ADDRESS]);
	}
	if (rc == 0)
		rc = tls_new_remote(&tls, certificate, key, &err);
	if (rc == 0)
		rc = ciphers_apply(tls, b->conf->hardware.folder, &err);
	if (rc < 0) {
		tls_free(TAKE(tls));
		close(fd);
	}
	if (rc < 0 || stream_new(&s->ends[0].stream, b->loop, fd, tls, &limits, &ops, s->ends,
			      &err) < 0) {
		bridge_log_refusal(b, err.text);
		splice_free(s);
	}
}
