/*
 * States:
 *
 *     connecting -> handshake -> answer -> ended         the server proved the pre-shared key
 *     connecting -> handshake -> explained -> ended      it did not
 *
 * The request is sent on entering `answer`. In `explained` the client sends nothing: it reads one
 * small message and shows it, with every unprintable character replaced. An error in any state
 * leads to `ended`, which is entered once, with the result: the client then releases its resources
 * and calls the callback. One timer limits the total time; connecting has a shorter limit of its
 * own.
 */
#include "config.h"
#include "enroll/client.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "enroll/message.h"
#include "enroll/server.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "trust/bundle.h"
#include "trust/cert.h"
#include "trust/csr.h"
#include "trust/token.h"
#include "wire/frame.h"

#define TIMEOUT		    (30 * USEC_PER_SEC)
#define CONNECT_TIMEOUT	    (10 * USEC_PER_SEC)
#define EXPLANATION_TIMEOUT (5 * USEC_PER_SEC)
#define EXPLANATION_MAX	    4096 /* bytes read from a server that did not prove the key */
#define EXPLANATION_SHOWN   300	 /* characters shown of it */

enum client_state {
	CLIENT_CONNECTING,
	CLIENT_HANDSHAKE,
	CLIENT_ANSWER,
	CLIENT_EXPLAINED,
	CLIENT_ENDED,
};

struct enroll_client {
	bool ports; /* the refusal is ENROLL_PORTS */
	struct loop *loop;
	enroll_client_fn *done;
	void *arg;
	enum client_state state;
	char *server; /* as typed */
	usec_t timeout;
	struct token_psk psk;
	const struct privkey *key;
	struct enroll_request fields; /* of the request; the name is from the token */
	const char *(*connected)(int fd, void *arg);
	struct buf request; /* a complete frame */
	struct net_connect *connect;
	struct stream *stream;
	struct loop_timer *deadline;
};

static void client_release(struct enroll_client *c)
{
	net_connect_free(TAKE(c->connect));
	stream_free(TAKE(c->stream));
	loop_timer_free(TAKE(c->deadline));
	token_psk_wipe(&c->psk);
}

void enroll_client_free(struct enroll_client *client)
{
	if (!client)
		return;
	client_release(client);
	enroll_request_done(&client->fields);
	buf_done(&client->request);
	free(client->server);
	free(client);
}

/* The callback may free the client, so nothing may touch it afterwards. */
static void client_end(struct enroll_client *c, const struct enroll_result *result)
{
	c->state = CLIENT_ENDED;
	client_release(c);
	c->done(result, c->arg);
}

static void PRINTF_LIKE(3, 4) client_fail(struct enroll_client *c, int rc, const char *fmt, ...)
{
	struct enroll_result result = {
		.rc = rc, .unreached = c->state == CLIENT_CONNECTING, .ports = c->ports};
	CLEANUP(freep) char *why = NULL;
	va_list ap;

	va_start(ap, fmt);
	result.why = why = xvasprintf(fmt, ap);
	va_end(ap);
	client_end(c, &result);
}

static void client_fail_connect(struct enroll_client *c, int rc, const char *why)
{
	client_fail(c, rc, "Failed to connect to %s: %s", c->server, why);
}

static void client_on_deadline(void *arg)
{
	struct enroll_client *c = arg;
	char shown[NUM_DURATION_MAX];

	switch (c->state) {
	case CLIENT_CONNECTING:
	case CLIENT_HANDSHAKE:
		client_fail_connect(c, -ETIMEDOUT, "timed out waiting for a response");
		return;
	case CLIENT_EXPLAINED:
		client_fail(c, -EACCES, "Invalid token: %s did not accept it and gave no reason",
			c->server);
		return;
	default:
		client_fail(c, -ETIMEDOUT,
			"%s did not answer the request within %s; try again with the same "
			"invitation",
			c->server, num_format_duration(c->timeout, shown));
	}
}

/* Checks that the answer is complete and for this server. Its sender knows the token and is
 * trusted; the check finds mistakes before anything on this host is changed. */
static int client_verify(
	struct enroll_client *c, const struct enroll_answer *answer, struct err *err)
{
	CLEANUP(cert_freep) struct cert *cert = NULL;
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	int rc = cert_parse(&cert, answer->certificate, err);

	if (rc == 0)
		rc = cert_check_key(answer->certificate, c->key, err);
	if (rc < 0)
		return rc;
	if (strcmp(cert->subject, c->fields.name) != 0)
		return err_set(err, -EBADMSG, "the certificate is for '%s', not for %s",
			text_printable(cert->subject, strlen(cert->subject), shown),
			c->fields.name);
	rc = bundle_parse(&bundle, answer->bundle, strlen(answer->bundle), err);
	if (rc < 0)
		return rc;
	return cert_check_issuer(answer->certificate, bundle->ca_certificate, err);
}

static void client_fail_answer(struct enroll_client *c, int rc, const char *why)
{
	client_fail(c, rc, "invalid response from %s: %s", c->server, why);
}

static void client_take_refusal(struct enroll_client *c, const struct enroll_answer *answer)
{
	switch (answer->code) {
	case ENROLL_BAD_TOKEN:
		client_fail(c, -EACCES, "Invalid token: %s", answer->text);
		return;
	case ENROLL_BAD_VERSION:
		client_fail(c, -EPROTONOSUPPORT, "%s", answer->text);
		return;
	case ENROLL_NO_QUORUM:
		client_fail(c, -EHOSTDOWN, "%s", answer->text);
		return;
	case ENROLL_UNAVAILABLE:
		client_fail(c, -EAGAIN, "%s cannot accept a new member right now: %s", c->server,
			answer->text);
		return;
	case ENROLL_KEY:
		client_fail(c, -ENOTUNIQ, "%s", answer->text);
		return;
	case ENROLL_PORTS:
		c->ports = true;
		client_fail(c, -EPERM, "%s", answer->text);
		return;
	default:
		client_fail(c, -EPERM, "%s refused: %s", c->server, answer->text);
	}
}

static void client_take_answer(struct enroll_client *c, const char *text, size_t len)
{
	struct enroll_answer answer;
	struct enroll_result result = {.rc = 0};
	struct err err;
	int rc = enroll_answer_decode(text, len, c->fields.version, &answer, &err);

	if (rc == -EPROTONOSUPPORT) {
		client_fail(c, rc, "%s", err.text);
		return;
	}
	if (rc < 0) {
		client_fail_answer(c, -EBADMSG, err.text);
		return;
	}
	result.code = answer.code;
	if (answer.code == ENROLL_REACH) {
		result.reach = answer.text;
		result.reached = answer.address;
		client_end(c, &result);
	} else if (answer.code != ENROLL_OK) {
		client_take_refusal(c, &answer);
	} else if (client_verify(c, &answer, &err) < 0) {
		client_fail_answer(c, -EBADMSG, err.text);
	} else {
		result.certificate = answer.certificate;
		result.bundle = answer.bundle;
		client_end(c, &result);
	}
	enroll_answer_done(&answer);
}

/* The text is from a server that did not prove the key: it is shown, and decides nothing. */
static void client_take_explanation(struct enroll_client *c, const char *text, size_t len)
{
	struct enroll_answer answer = {.code = ENROLL_OK};

	if (enroll_answer_decode(text, len, c->fields.version, &answer, NULL) == 0 && answer.text)
		client_fail(c, -EACCES, "Invalid token: %.*s", EXPLANATION_SHOWN, answer.text);
	else
		client_fail(c, -EACCES, "Invalid token: %s did not prove that it knows the token",
			c->server);
	enroll_answer_done(&answer);
}

static void client_on_readable(struct buf *received, void *arg)
{
	struct enroll_client *c = arg;
	bool proved = c->state == CLIENT_ANSWER;
	struct frame frame;
	struct err err;
	char *text;
	size_t len;
	int rc;

	if (c->state != CLIENT_ANSWER && c->state != CLIENT_EXPLAINED)
		return;
	rc = frame_get(received, proved ? ENROLL_ANSWER_MAX : EXPLANATION_MAX, &frame, &err);
	if (rc == 0)
		return;
	if (rc > 0 && frame.type != FRAME_JSON)
		rc = err_set(&err, -EPROTO, "unexpected message type");
	if (rc < 0) {
		if (proved)
			client_fail_answer(c, -EBADMSG, err.text);
		else
			client_take_explanation(c, "", 0);
		return;
	}
	/* Wipe the stream's copy of the secrets now; the stream does not wipe it when it is
	 * freed. */
	len = frame.len;
	text = xmemdup(frame.body, len);
	mem_wipe(received->data, received->len);
	buf_reset(received);
	if (proved)
		client_take_answer(c, text, len);
	else
		client_take_explanation(c, text, len);
	mem_wipe(text, len);
	free(text);
}

static void client_on_ready(void *arg)
{
	struct enroll_client *c = arg;

	token_psk_wipe(&c->psk);
	if (!tls_psk_used(stream_tls(c->stream))) {
		c->state = CLIENT_EXPLAINED;
		loop_timer_at(
			c->deadline, usec_min(loop_timer_due(c->deadline),
					     usec_add(loop_now(c->loop), EXPLANATION_TIMEOUT)));
		return;
	}
	c->state = CLIENT_ANSWER;
	if (stream_send(c->stream, c->request.data, c->request.len) < 0)
		client_fail_answer(c, -EIO, "the request could not be sent");
}

static void client_on_closed(int rc, const char *why, void *arg)
{
	struct enroll_client *c = arg;

	switch (c->state) {
	case CLIENT_HANDSHAKE:
		/* an inviter that has too many connections closes the next ones without a reason */
		client_fail(c, rc ? rc : -ECONNRESET,
			"Failed to connect to %s: the handshake was not completed; the server is "
			"busy, or another program is using that port: try again, or check "
			"member.port there%s%s%s",
			c->server, rc ? " (" : "", rc ? why : "", rc ? ")" : "");
		return;
	case CLIENT_EXPLAINED:
		client_take_explanation(c, "", 0);
		return;
	default:
		client_fail(c, -ECONNRESET,
			"%s closed the connection without responding%s%s; try again with the same "
			"invitation",
			c->server, rc ? ": " : "", rc ? why : "");
	}
}

static const struct stream_ops client_ops = {
	.ready = client_on_ready,
	.readable = client_on_readable,
	.closed = client_on_closed,
};

/* first: the address to be put before the others; NULL: none. */
static int client_make_request(struct enroll_client *c, const char *first, struct err *err)
{
	struct buf text = BUF_INIT(ENROLL_REQUEST_MAX);
	struct enroll_request request = c->fields;
	int rc;

	request.address_count = 0;
	if (first)
		request.addresses[request.address_count++] = (char *)first;
	for (size_t i = 0; i < c->fields.address_count; i++) {
		if (request.address_count < ENROLL_ADDRESSES_MAX &&
			!text_eq(c->fields.addresses[i], first))
			request.addresses[request.address_count++] = c->fields.addresses[i];
	}
	rc = enroll_request_encode(&request, &text);
	if (rc == 0)
		rc = frame_put(&c->request, FRAME_JSON, text.data, text.len);
	buf_done(&text);
	return rc < 0 ? err_set(err, rc, "the request is too large") : 0;
}

static void client_on_connected(int fd, const char *why, void *arg)
{
	static const struct stream_limits limits = {
		.receive = ENROLL_ANSWER_MAX + FRAME_HEADER,
		.send = ENROLL_REQUEST_MAX + FRAME_HEADER,
	};
	struct enroll_client *c = arg;
	struct tls *tls = NULL;
	struct err err;
	int rc;

	if (fd < 0) {
		client_fail_connect(c, fd, why);
		return;
	}
	c->state = CLIENT_HANDSHAKE;
	rc = client_make_request(c, c->connected ? c->connected(fd, c->arg) : NULL, &err);
	if (rc == 0)
		rc = tls_new_client(&tls, c->psk.identity, sizeof(c->psk.identity), c->psk.key,
			sizeof(c->psk.key), &err);
	if (rc < 0)
		close(fd);
	else
		rc = stream_new(&c->stream, c->loop, fd, tls, &limits, &client_ops, c, &err);
	if (rc < 0)
		client_fail_connect(c, rc, err.text);
}

static int client_prepare(
	struct enroll_client *c, const struct enroll_client_options *options, struct err *err)
{
	struct enroll_request *fields = &c->fields;
	struct token token;
	int rc = token_parse(options->token, &token, err);

	if (rc < 0)
		return rc;
	*fields = (struct enroll_request){.name = xstrdup(token.name),
		.version = xstrdup(options->version),
		.port = options->port,
		.active = options->active,
		.etcd = options->etcd ? xmemdup(options->etcd, sizeof(*options->etcd)) : NULL};
	for (size_t i = 0; i < MIN(options->address_count, ENROLL_ADDRESSES_MAX); i++)
		fields->addresses[fields->address_count++] = xstrdup(options->addresses[i]);
	rc = token_derive(&token, &c->psk, err);
	token_wipe(&token);
	return rc < 0 ? rc : csr_make(c->key, fields->name, &fields->csr, err);
}

int enroll_client_new(struct enroll_client **ret, struct loop *loop,
	const struct enroll_client_options *options, enroll_client_fn *done, void *arg,
	struct err *err)
{
	struct enroll_client *c = xcalloc(1, sizeof(*c));
	CLEANUP(freep) char *host = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	int port = ENROLL_PORT;
	int rc;

	c->loop = loop;
	c->done = done;
	c->arg = arg;
	c->key = options->key;
	c->connected = options->connected;
	c->timeout = options->timeout ? options->timeout : TIMEOUT;
	c->server = xstrdup(text_printable(options->server, strlen(options->server), shown));
	buf_init(&c->request, ENROLL_REQUEST_MAX + FRAME_HEADER);
	rc = client_prepare(c, options, err);
	if (rc == 0 && text_host_port(options->server, &host, &port) < 0)
		rc = err_set(err, -EINVAL,
			"invalid server '%s' (expected HOST, HOST:PORT or [V6ADDRESS]:PORT)",
			c->server);
	if (rc == 0) {
		rc = net_connect_new(&c->connect, loop, host, port,
			usec_min(c->timeout, CONNECT_TIMEOUT), client_on_connected, c, err);
		if (rc < 0)
			err_wrap(err, rc, "Failed to connect to %s", c->server);
	}
	if (rc < 0) {
		enroll_client_free(c);
		return rc;
	}
	/* the built-in etcd takes the addresses of this connection, and later servers may have no IPv6 */
	net_connect_prefer_ipv4(c->connect);
	c->deadline = loop_timer_new(loop, "join deadline", client_on_deadline, c);
	loop_timer_after(c->deadline, c->timeout);
	*ret = c;
	return 0;
}
