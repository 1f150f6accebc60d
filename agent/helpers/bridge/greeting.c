/*
 * A connection that confluent has made to its leader or to another member, until its first frame has said what it is for.
 * Nothing is sent before its certificate was checked. The greeting of a console stays, as the owner of that console.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/console.h"
#include "bridge/message.h"
#include "bridge/peer.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "trust/cert.h"
#include "trust/kdf.h"
#include "wire/envelope.h"

#define GREETINGS_MAX 128
#define TIMEOUT	      (15 * USEC_PER_SEC)
#define SMALL	      ((size_t)64 << 10) /* a certificate, or the first frame */

struct greeting {
	struct list link;
	struct bridge *b;
	struct stream *stream, *agent;
	struct loop_timer *timer;
	char *address; /* that confluent has connected to */
	int port;
	struct console *console;
};

static void greeting_free(struct greeting *g)
{
	list_del(&g->link);
	stream_free(g->stream);
	stream_free(g->agent);
	loop_timer_free(g->timer);
	console_free(g->console);
	free(g->address);
	free(g);
}

void greetings_free(struct bridge *b)
{
	struct greeting *g;

	while ((g = list_first(&b->greetings, struct greeting, link)))
		greeting_free(g);
}

static void greeting_on_end(void *arg)
{
	greeting_free(arg);
}

/* ---- the first frame ---- */

/* Proves the token of the order to join. Confluent's own proof adds nothing to its certificate. */
static json *greeting_approve(const struct greeting *g)
{
	CLEANUP(buf_done) struct buf both = BUF_INIT(2 * SMALL);
	CLEANUP(freep) char *approval = NULL;
	unsigned char mac[KDF_HMAC_LEN];
	json *answer;

	if (peer_add_certificate(g->stream, &both, NULL) < 0 ||
		cert_der(g->b->identity, &both, NULL) < 0 ||
		kdf_hmac(g->b->token, sizeof(g->b->token), both.data, both.len, mac, NULL) < 0)
		return NULL;
	approval = b64_encode(mac, sizeof(mac));
	answer = json_new_object();
	json_set_str(answer, "approval", approval);
	json_set_str(answer, "fingerprint", g->b->fingerprint);
	json_set_str(answer, "leader", MIRROR_LEADER_ADDRESS);
	return envelope_new_collective(answer);
}

/* For `collective show` of confluent. */
static json *greeting_describe(const struct bridge *b)
{
	json *answer = json_new_object();

	json_set_str(answer, "leader", MIRROR_LEADER);
	json_add_str(json_set(answer, "active", json_new_array()), b->member);
	json_set(answer, "offline", json_new_array());
	json_add_str(json_set(answer, "nonvoting", json_new_array()), b->member);
	return answer;
}

static void greeting_answer(struct greeting *g, const char *operation)
{
	json *answer = NULL;

	if (text_eq(operation, "getinfo"))
		answer = greeting_describe(g->b);
	else if (text_eq(operation, "enroll") && !g->b->follower)
		answer = greeting_approve(g);
	if (!answer) {
		answer = json_new_object();
		json_set_str(
			answer, "error", "the collective's agent cannot accept this request now");
		json_set_bool(answer, "backoff", true);
	}
	message_send(g->stream, answer, -1);
	stream_finish(g->stream, TIMEOUT);
}

/* The first frame stays unread, and goes to the other member with all that follows. */
static void greeting_pass_on(struct greeting *g)
{
	const char *member = mirror_member_at(g->b->mirror, g->address);

	if (member && g->agent) {
		json *message = message_new("member");

		json_set_str(message, "name", member);
		message_send(g->agent, message, -1);
		splice_streams(g->b, TAKE(g->stream), TAKE(g->agent));
	}
	greeting_free(g);
}

static bool greeting_has_method(const char *node, void *arg)
{
	const struct greeting *g = arg;

	return mirror_has_method(g->b->mirror, node);
}

static void greeting_begin_console(struct greeting *g, const json *request)
{
	const struct console_config config = {
		.loop = g->b->loop,
		.member = mirror_member_at(g->b->mirror, g->address),
		.address = g->address,
		.port = g->port,
		.request = request,
		.has_method = greeting_has_method,
		.ended = greeting_on_end,
		.arg = g,
	};

	if (!config.member || !json_get(request, "node")) {
		greeting_free(g);
		return;
	}
	loop_timer_free(TAKE(g->timer));
	g->console = console_new(&config, TAKE(g->stream), TAKE(g->agent));
}

static void greeting_on_readable(struct buf *received, void *arg)
{
	struct greeting *g = arg;
	CLEANUP(json_freep) json *first = NULL;
	const char *operation;
	struct frame frame;
	int rc = frame_get(received, SMALL - FRAME_HEADER, &frame, NULL);

	if (rc == 0)
		return;
	if (rc < 0 || json_parse(frame.body, frame.len, &first, NULL) < 0) {
		greeting_free(g);
		return;
	}
	if (json_get(first, "dispatch")) {
		greeting_pass_on(g);
		return;
	}
	frame_drop(received, &frame);
	if (json_get(first, "proxyconsole")) {
		greeting_begin_console(g, json_get(first, "proxyconsole"));
		return;
	}
	operation = message_text(first, "collective/operation");
	/* A join and confluent's own attempt may cross; the second connection would only make it load again. */
	if (text_eq(operation, "connect") && !g->b->follower && g->b->surveyed) {
		follower_begin(g->b, TAKE(g->stream));
		greeting_free(g);
		return;
	}
	greeting_answer(g, operation);
}

static void greeting_on_ready(void *arg)
{
	struct greeting *g = arg;
	CLEANUP(buf_done) struct buf banner = BUF_INIT(SMALL);
	struct err err = {""};

	if (peer_check(g->b->conf->hardware.folder, g->stream, &err) < 0 ||
		frame_put(&banner, FRAME_TEXT, ENVELOPE_BANNER, strlen(ENVELOPE_BANNER)) < 0 ||
		stream_send(g->stream, banner.data, banner.len) < 0) {
		bridge_log_refusal(g->b, err.text);
		greeting_free(g);
		return;
	}
	message_send(g->stream, envelope_new_authpassed(false), -1);
}

static void greeting_on_closed(int rc, const char *why, void *arg)
{
	struct greeting *g = arg;

	if (rc < 0)
		log_debug("bridge", "a connection failed: %s", why);
	greeting_free(g);
}

static void greeting_on_agent_readable(struct buf *received, void *arg UNUSED)
{
	buf_reset(received);
}

static void greeting_on_agent_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct greeting *g = arg;

	stream_free(TAKE(g->agent));
}

/* The agent may have been restarted with another member.port than the bridge has read. */
static int own_port(int fd)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} own = {.v6 = {0}};
	socklen_t len = sizeof(own);

	if (getsockname(fd, &own.any, &len) < 0)
		return 0;
	return ntohs(own.any.sa_family == AF_INET ? own.v4.sin_port : own.v6.sin6_port);
}

void greeting_begin(struct bridge *b, int fd, struct stream *agent)
{
	static const struct stream_limits limits = {.receive = SMALL, .send = SMALL};
	static const struct stream_ops ops = {.ready = greeting_on_ready,
		.readable = greeting_on_readable,
		.closed = greeting_on_closed};
	static const struct stream_ops agent_ops = {
		.readable = greeting_on_agent_readable, .closed = greeting_on_agent_closed};
	CLEANUP(freep) char *address = net_own_address(fd);
	CLEANUP(freep) char *peer = net_peer_text(fd);
	struct greeting *g, *oldest = NULL;
	struct err err = {""};
	struct tls *tls;
	unsigned n = 0;
	int rc;

	list_foreach (g, &b->greetings, link) {
		if (g->console && console_resume(g->console, peer, address, agent)) {
			close(fd);
			return;
		}
		if (!g->console && n++ == 0)
			oldest = g;
	}
	if (n >= GREETINGS_MAX)
		greeting_free(oldest);
	g = xcalloc(1, sizeof(*g));
	g->b = b;
	g->agent = agent;
	g->address = TAKE(address);
	g->port = own_port(fd);
	g->timer = loop_timer_new(b->loop, "greeting", greeting_on_end, g);
	list_add_tail(&b->greetings, &g->link);
	loop_timer_after(g->timer, TIMEOUT);
	stream_set_user(agent, &limits, &agent_ops, g);
	rc = tls_new_confluent(&tls, true, b->identity, &err);
	if (rc < 0)
		close(fd);
	if (rc < 0 || stream_new(&g->stream, b->loop, fd, tls, &limits, &ops, g, &err) < 0) {
		bridge_log_refusal(b, err.text);
		greeting_free(g);
	}
}
