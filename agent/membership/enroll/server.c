/*
 * States of a connection:
 *
 *     handshake -> request -> registering -> leaving     the joiner proved an invitation's key
 *     handshake -> leaving                               it did not, and gets the reason after an
 *                                                        ordinary handshake with a certificate
 *
 * On a shared port `sorting` comes first, and counts as a part of the handshake.
 *
 * Each state has a deadline (that of `leaving` is in stream_finish()). An error ends its own
 * connection only.
 *
 * A stranger is a connection that has not proved a key. When there are too many connections, or too
 * many strangers from one address, the oldest stranger is closed. Strangers whose handshake names a
 * valid invitation are closed last, so that a flood of bad handshakes does not interrupt a joiner's
 * good one. Connections that have proved a key are never closed to make room: their number is
 * limited by the tokens, and each has its deadline.
 */
#include "config.h"
#include "enroll/server.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "enroll/invitations.h"
#include "enroll/redeem.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "wire/frame.h"

#define CONNECTIONS_MAX	   64
#define STRANGERS_MAX	   8 /* per remote address, loopback excepted */
#define HANDSHAKE_DEADLINE (5 * USEC_PER_SEC)
#define REQUEST_DEADLINE   (10 * USEC_PER_SEC)
#define ANSWER_DEADLINE	   (25 * USEC_PER_SEC)
#define LEAVING_GRACE	   (2 * USEC_PER_SEC)
#define ANSWER_GRACE	   (10 * USEC_PER_SEC)
#define REFUSAL_MAX	   4096 /* bytes of an answer without secrets */
#define SHARED_BACKLOG	   2048 /* nodes boot in large numbers, and wait for the server to speak */
#define SWEEP_INTERVAL	   (60 * USEC_PER_SEC)

enum enroll_conn_state {
	CONN_SORTING,
	CONN_HANDSHAKE,
	CONN_REQUEST,
	CONN_REGISTERING,
	CONN_LEAVING
};

/* A certificate with the number of its users. A connection keeps the certificate it began with,
 * even if the server gets a renewed one. */
struct certificate {
	unsigned users;
	struct tls_server *tls;
};

struct enroll_conn {
	struct enroll_server *server;
	struct list link;
	enum enroll_conn_state state;
	int fd; /* while sorting; else -1 */
	struct loop_io *hello;
	size_t seen; /* bytes of the ClientHello */
	struct stream *stream;
	struct certificate *certificate;
	struct loop_timer *deadline;
	usec_t since;
	char *peer;    /* address without port */
	char *network; /* of the peer */
	char *reached; /* address of this server, likewise */
	bool proved;
	unsigned char identity[INVITATION_IDENTITY_LEN];
	struct redeem_waiter waiter;
};

struct enroll_server {
	struct loop *loop;
	struct invitations *invitations;
	char *version;
	const char *protocol;
	struct net_listener *listener;
	struct certificate *certificate;
	struct loop_timer *sweep;
	struct list conns; /* oldest first */
	struct redeems redeems;
	struct enroll_server_stats stats;
};

static void certificate_drop(struct certificate *c)
{
	if (!c || --c->users)
		return;
	tls_server_free(c->tls);
	free(c);
}

static int enroll_conn_take_fd(struct enroll_conn *c)
{
	int fd = c->fd;

	loop_io_free(TAKE(c->hello));
	c->fd = -1;
	return fd;
}

static void enroll_conn_free(struct enroll_conn *c)
{
	if (c->fd >= 0)
		close(enroll_conn_take_fd(c));
	redeem_leave(&c->waiter);
	list_del(&c->link);
	c->server->stats.connections--;
	loop_timer_free(c->deadline);
	stream_free(c->stream);
	certificate_drop(c->certificate);
	free(c->peer);
	free(c->network);
	free(c->reached);
	free(c);
}

static void enroll_conn_answer(struct enroll_conn *c, const struct enroll_answer *answer)
{
	const size_t max = answer->code == ENROLL_OK ? ENROLL_ANSWER_MAX : REFUSAL_MAX;
	struct enroll_answer sent = *answer;
	struct buf text = BUF_INIT(max);
	struct buf frame = BUF_INIT(max + FRAME_HEADER);
	int rc;

	/* allocate all at once: a growing buf would leave copies of secrets in freed memory */
	buf_reserve(&text, text.max);
	buf_reserve(&frame, frame.max);
	sent.address = c->reached;
	rc = enroll_answer_encode(&sent, c->server->version, &text);
	if (rc == 0)
		rc = frame_put(&frame, FRAME_JSON, text.data, text.len);
	if (rc == 0)
		rc = stream_send(c->stream, frame.data, frame.len);
	buf_wipe(&text);
	buf_wipe(&frame);
	c->state = CONN_LEAVING;
	loop_timer_at(c->deadline, USEC_NEVER);
	stream_finish(c->stream, rc == 0 && c->proved ? ANSWER_GRACE : LEAVING_GRACE);
}

static void enroll_conn_refuse(
	struct enroll_conn *c, enum enroll_code code, const char *name, const char *why)
{
	const struct enroll_answer answer = {.code = code, .text = (char *)why};
	struct redeems *redeems = &c->server->redeems;

	c->server->stats.refused++;
	redeems->ops.refused(c->peer, name, why, redeems->arg);
	enroll_conn_answer(c, &answer);
}

static void enroll_conn_on_answer(struct redeem_waiter *waiter, const struct enroll_answer *answer)
{
	struct enroll_conn *c = CONTAINER_OF(waiter, struct enroll_conn, waiter);

	if (answer->code != ENROLL_OK && answer->code != ENROLL_REACH)
		c->server->stats.refused++;
	enroll_conn_answer(c, answer);
}

static void enroll_conn_on_deadline(void *arg)
{
	struct enroll_conn *c = arg;
	const struct enroll_answer answer = {
		.code = ENROLL_UNAVAILABLE,
		.text = (char *)"the collective did not answer in time; try again with the same "
				"invitation",
	};

	if (c->state == CONN_REGISTERING) {
		redeem_leave(&c->waiter);
		enroll_conn_answer(c, &answer);
		return;
	}
	c->server->stats.timeouts++;
	enroll_conn_free(c);
}

static void enroll_conn_on_ready(void *arg)
{
	struct enroll_conn *c = arg;
	const struct redeems *redeems = &c->server->redeems;
	struct tls *tls = stream_tls(c->stream);
	struct invitation invitation;
	const unsigned char *identity;
	struct err why;
	usec_t now = clock_wall();
	bool known;
	size_t len = 0;

	if (tls_protocol(tls)) {
		c->server->stats.accepted--; /* it is no joiner */
		redeems->ops.member(TAKE(c->stream), redeems->arg);
		enroll_conn_free(c);
		return;
	}
	identity = tls_psk_identity(tls, &len);
	if (tls_psk_used(tls) && identity && len == sizeof(c->identity)) {
		c->proved = true;
		memcpy(c->identity, identity, len);
		c->state = CONN_REQUEST;
		loop_timer_at(c->deadline, usec_add(c->since, REQUEST_DEADLINE));
		return;
	}
	if (!identity) {
		enroll_conn_refuse(c, ENROLL_BAD_TOKEN, NULL, "no token was presented");
		return;
	}
	known = invitations_find(c->server->invitations, identity, len, now, &invitation);
	if (invitations_why_not(c->server->invitations, identity, len, now, &why) == 0)
		err_set(&why, 0, "the client did not prove that it has the token");
	enroll_conn_refuse(c, ENROLL_BAD_TOKEN, known ? invitation.name : NULL, why.text);
}

static void enroll_conn_request(struct enroll_conn *c, const char *text, size_t len)
{
	struct enroll_server *s = c->server;
	struct enroll_request request;
	CLEANUP(freep) char *name = NULL;
	struct err err;
	int rc = enroll_request_decode(text, len, s->version, &request, &err);

	if (rc < 0) {
		enroll_conn_refuse(c,
			rc == -EPROTONOSUPPORT ? ENROLL_BAD_VERSION : ENROLL_BAD_REQUEST, NULL,
			err.text);
		return;
	}
	name = xstrdup(request.name);
	c->state = CONN_REGISTERING;
	loop_timer_after(c->deadline, ANSWER_DEADLINE);
	rc = redeem_ask(&s->redeems, c->identity, &request, c->peer, c->reached, &c->waiter, &err);
	enroll_request_done(&request);
	if (rc == 0)
		return; /* c may be gone already */
	enroll_conn_refuse(c,
		rc == -EACCES	 ? ENROLL_BAD_TOKEN
		: rc == -EBADMSG ? ENROLL_BAD_REQUEST
				 : ENROLL_UNAVAILABLE,
		name, err.text);
}

static void enroll_conn_on_readable(struct buf *received, void *arg)
{
	struct enroll_conn *c = arg;
	struct frame frame;
	struct err err;
	int rc;

	if (c->state != CONN_REQUEST) {
		buf_reset(received); /* anything after the request is ignored */
		return;
	}
	rc = frame_get(received, ENROLL_REQUEST_MAX, &frame, &err);
	if (rc == 0)
		return;
	if (rc < 0 || frame.type != FRAME_JSON) {
		c->server->stats.garbage++;
		enroll_conn_refuse(c, ENROLL_BAD_REQUEST, NULL,
			rc < 0 ? err.text : "the request is of the wrong type");
		return;
	}
	enroll_conn_request(c, frame.body, frame.len);
}

static void enroll_conn_on_closed(int rc, const char *why UNUSED, void *arg)
{
	struct enroll_conn *c = arg;

	if (c->state == CONN_HANDSHAKE && rc == -EPROTO)
		c->server->stats.garbage++;
	enroll_conn_free(c);
}

static const struct stream_ops enroll_conn_ops = {
	.ready = enroll_conn_on_ready,
	.readable = enroll_conn_on_readable,
	.closed = enroll_conn_on_closed,
};

static bool offers_live_key(struct enroll_conn *c)
{
	unsigned char key[INVITATION_KEY_LEN];
	const unsigned char *identity;
	size_t len = 0;
	bool live;

	if (c->state != CONN_HANDSHAKE)
		return false;
	identity = tls_psk_identity(stream_tls(c->stream), &len);
	live = identity &&
	       invitations_key(c->server->invitations, identity, len, clock_wall(), key) == 0;
	mem_wipe(key, sizeof(key));
	return live;
}

/* Returns the oldest stranger and the number of strangers, from the address or network peer or, if that is
 * NULL, from all. spare_good: leaves out those whose handshake names a valid invitation. */
static struct enroll_conn *oldest_stranger(
	struct enroll_server *s, const char *peer, bool spare_good, unsigned *ret_count)
{
	struct enroll_conn *c, *oldest = NULL;
	unsigned count = 0;

	list_foreach (c, &s->conns, link) {
		if (c->proved || (peer && !text_eq(c->peer, peer) && !text_eq(c->network, peer)) ||
			(spare_good && offers_live_key(c)))
			continue;
		count++;
		if (!oldest)
			oldest = c;
	}
	*ret_count = count;
	return oldest;
}

static void enroll_conn_push_out(struct enroll_conn *c)
{
	c->server->stats.dropped++;
	enroll_conn_free(c);
}

/* False: the new connection must be closed. */
static bool enroll_server_make_room(struct enroll_server *s, const char *peer, const char *network)
{
	struct enroll_conn *oldest;
	unsigned count;

	if (!conf_host_is_loopback(peer)) {
		oldest = oldest_stranger(s, peer, true, &count);
		if (count >= STRANGERS_MAX)
			enroll_conn_push_out(oldest);
	}
	if (s->stats.connections < CONNECTIONS_MAX)
		return true;
	oldest = oldest_stranger(s, network, true, &count);
	if (count < STRANGERS_MAX)
		oldest = oldest_stranger(s, NULL, true, &count);
	if (!oldest)
		oldest = oldest_stranger(s, NULL, false, &count);
	if (!oldest)
		return false;
	enroll_conn_push_out(oldest);
	return true;
}

static void enroll_conn_begin_handshake(struct enroll_conn *c)
{
	static const struct stream_limits limits = {
		.receive = ENROLL_REQUEST_MAX + FRAME_HEADER,
		.send = ENROLL_ANSWER_MAX + FRAME_HEADER,
	};
	struct tls *tls;
	int rc = tls_new_server(&tls, c->certificate->tls, NULL);

	if (rc == 0) {
		c->state = CONN_HANDSHAKE;
		rc = stream_new(&c->stream, c->server->loop, enroll_conn_take_fd(c), tls, &limits,
			&enroll_conn_ops, c, NULL);
	}
	if (rc < 0)
		enroll_conn_push_out(c);
}

static void enroll_conn_on_hello(int events UNUSED, void *arg)
{
	struct enroll_conn *c = arg;
	const struct redeems *redeems = &c->server->redeems;
	enum sort_client client = sort_by_hello(c->fd, &c->seen);

	/* Members test this port with connections that end without a byte. */
	if (client == SORT_AGENT && !c->seen) {
		c->server->stats.accepted--;
		enroll_conn_free(c);
	} else if (client == SORT_AGENT || (client == SORT_REMOTE && !redeems->ops.other)) {
		enroll_conn_begin_handshake(c);
	} else if (client != SORT_UNDECIDED) {
		c->server->stats.accepted--; /* it is no joiner */
		redeems->ops.other(enroll_conn_take_fd(c), client, redeems->arg);
		enroll_conn_free(c);
	}
}

static void enroll_server_on_accept(int fd, const char *peer UNUSED, void *arg)
{
	struct enroll_server *s = arg;
	const struct enroll_server_ops *ops = &s->redeems.ops;
	enum sort_client client = ops->other ? sort_by_address(fd) : SORT_UNDECIDED;
	CLEANUP(freep) char *address = net_peer_address(fd);
	CLEANUP(freep) char *network = net_peer_network(fd);
	struct enroll_conn *c;

	if (ops->other && client != SORT_UNDECIDED) {
		ops->other(fd, client, s->redeems.arg);
		return;
	}
	s->stats.accepted++;
	if (!enroll_server_make_room(s, address, network)) {
		s->stats.dropped++;
		close(fd);
		return;
	}
	c = xcalloc(1, sizeof(*c));
	c->server = s;
	c->fd = fd;
	c->since = loop_now(s->loop);
	c->peer = TAKE(address);
	c->network = TAKE(network);
	c->reached = net_own_address(fd);
	c->certificate = s->certificate;
	c->certificate->users++;
	c->waiter.answer = enroll_conn_on_answer;
	c->deadline = loop_timer_new(s->loop, "enrolment deadline", enroll_conn_on_deadline, c);
	loop_timer_at(c->deadline, usec_add(c->since, HANDSHAKE_DEADLINE));
	list_add_tail(&s->conns, &c->link);
	s->stats.connections++;
	c->hello = loop_io_new(s->loop, fd, LOOP_READ, enroll_conn_on_hello, c);
	/* in a burst of remote commands, the next ones would push it out before the loop polls it */
	enroll_conn_on_hello(LOOP_READ, c);
}

static size_t enroll_server_on_find_psk(const unsigned char *identity, size_t identity_len,
	unsigned char key[TLS_PSK_MAX], void *arg)
{
	struct enroll_server *s = arg;

	if (invitations_key(s->invitations, identity, identity_len, clock_wall(), key) < 0)
		return 0;
	return INVITATION_KEY_LEN;
}

static void enroll_server_on_sweep(void *arg)
{
	struct enroll_server *s = arg;

	/* after a failed write the next sweep or change writes again */
	invitations_sweep(s->invitations, clock_wall());
	loop_timer_after(s->sweep, SWEEP_INTERVAL);
}

int enroll_server_set_certificate(
	struct enroll_server *server, const char *certificate, const char *key, struct err *err)
{
	struct tls_server *tls;
	int rc = tls_server_new(&tls, certificate, key, enroll_server_on_find_psk, server, err);

	if (rc < 0)
		return rc;
	if (server->protocol)
		tls_server_set_protocol(tls, server->protocol);
	certificate_drop(server->certificate);
	server->certificate = xcalloc(1, sizeof(*server->certificate));
	*server->certificate = (struct certificate){.users = 1, .tls = tls};
	return 0;
}

int enroll_server_new(struct enroll_server **ret, struct loop *loop,
	struct invitations *invitations, const struct enroll_server_options *options,
	const struct enroll_server_ops *ops, void *arg, struct err *err)
{
	struct enroll_server *s = xcalloc(1, sizeof(*s));
	int rc;

	s->loop = loop;
	s->invitations = invitations;
	s->version = xstrdup(options->version);
	s->protocol = options->protocol;
	list_init(&s->conns);
	redeems_init(&s->redeems, invitations, ops, arg);
	rc = enroll_server_set_certificate(s, options->certificate, options->key, err);
	if (rc == 0)
		rc = net_listen_tcp(&s->listener, loop, options->address, options->port,
			enroll_server_on_accept, s, err);
	if (rc == 0 && ops->other)
		rc = net_listener_set_backlog(s->listener, SHARED_BACKLOG, err);
	if (rc < 0) {
		enroll_server_free(s);
		return err_wrap(err, rc, "cannot accept join requests");
	}
	s->sweep = loop_timer_new(loop, "invitations expire", enroll_server_on_sweep, s);
	loop_timer_after(s->sweep, SWEEP_INTERVAL);
	*ret = s;
	return 0;
}

void enroll_server_free(struct enroll_server *server)
{
	struct enroll_conn *c;

	if (!server)
		return;
	net_listener_free(server->listener);
	loop_timer_free(server->sweep);
	while ((c = list_first(&server->conns, struct enroll_conn, link)))
		enroll_conn_free(c);
	redeems_done(&server->redeems);
	certificate_drop(server->certificate);
	free(server->version);
	free(server);
}

void enroll_server_stats(const struct enroll_server *server, struct enroll_server_stats *ret)
{
	const struct enroll_conn *c;

	*ret = server->stats;
	list_foreach (c, &server->conns, link)
		ret->waiting += c->state == CONN_REGISTERING;
	ret->redeemed = server->redeems.answered;
	ret->under_way = server->redeems.count;
}
