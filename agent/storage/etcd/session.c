/*
 * Makes an endpoint ready: GET /version (which determines the path prefix), a log-in if there is a
 * user (a token is valid at one member only), and a small linearizable read that shows the cluster
 * id and that the member works. So no write is ever sent to another cluster. The steps run one
 * after the other, once for all calls that wait.
 *
 * When its connection breaks, an endpoint has to be made ready again, because it may have been
 * restarted, upgraded, restored or replaced.
 */
#include "config.h"
#include "etcd/client_private.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"

#define STEP_TIMEOUT USEC_PER_SEC
/* A password hash takes etcd up to 0.3 s, and log-ins queue up. */
#define LOGIN_TIMEOUT_MIN (3 * USEC_PER_SEC)
#define LOGIN_TIMEOUT_MAX (60 * USEC_PER_SEC)
#define LOGIN_PATIENCE	  4
/* A token of a later etcd state makes requests hang, so a token is dropped after so many failures
 * in a row. */
#define BREAKS_OF_A_BAD_TOKEN 2
#define REPEATS_MAX	      3

static void session_proceed(struct endpoint *endpoint);

static enum endpoint_step session_next_step(const struct endpoint *endpoint)
{
	if (!*endpoint->version)
		return STEP_VERSION;
	if (endpoint->etcd->user && !endpoint->token && !endpoint->auth_off)
		return STEP_LOGIN;
	return endpoint->identified ? STEP_READY : STEP_IDENTITY;
}

bool etcd_session_ready(const struct endpoint *endpoint)
{
	return !endpoint->request && session_next_step(endpoint) == STEP_READY;
}

bool etcd_session_was_ready(const struct endpoint *endpoint)
{
	return endpoint->was_ready &&
	       (!endpoint->etcd->user || endpoint->token || endpoint->auth_off);
}

/* Removes each waiter from the list before calling it, since it may leave or wait again. */
static void session_end_waits(struct endpoint *endpoint, int rc)
{
	struct list present = LIST_INIT(present);
	struct etcd_waiter *waiter;

	while ((waiter = list_first(&endpoint->waiters, struct etcd_waiter, link))) {
		list_del(&waiter->link);
		list_add_tail(&present, &waiter->link);
	}
	while ((waiter = list_first(&present, struct etcd_waiter, link))) {
		list_del(&waiter->link);
		waiter->ready(rc, waiter->arg);
	}
}

static void session_do_fail(struct endpoint *endpoint, const struct etcd_error *error)
{
	endpoint->repeats = 0;
	if (error->kind == ETCD_ERROR_TRANSPORT)
		etcd_session_broken(endpoint);
	etcd_endpoint_failed(endpoint, error);
	session_end_waits(endpoint, -EIO);
}

static int session_check_version(struct endpoint *endpoint, struct etcd_error *error)
{
	const char *minor = text_after(endpoint->version, "3.");

	if (!minor || minor[0] >= '4' || !minor[0] || minor[1] != '.')
		return 0;
	etcd_error_set(error, ETCD_ERROR_NO_GATEWAY, "etcd %s is too old (3.4 or later is needed)",
		endpoint->version);
	*endpoint->version = '\0';
	return -EPROTO;
}

static bool session_take_version(
	struct endpoint *endpoint, const struct http_response *response, struct etcd_error *error)
{
	struct err err = {""};

	if (response->rc == -ECONNRESET && text_starts(endpoint->url, "http://")) {
		etcd_error_set(error, ETCD_ERROR_TRANSPORT,
			"%s (if the endpoint uses TLS, write https:// in etcd.endpoints)",
			response->why);
		return false;
	}
	if (etcd_http_met_grpc(endpoint, response)) {
		etcd_error_set(error, ETCD_ERROR_TRANSPORT,
			"%s (if etcd has --listen-client-http-urls, this port is only for gRPC: "
			"write "
			"those URLs in etcd.endpoints)",
			response->why);
		return false;
	}
	if (etcd_http_failed(response, error))
		return false;
	if (etcd_decode_version(endpoint->version, response->body, response->len, &err) < 0) {
		etcd_error_set(error, ETCD_ERROR_NO_GATEWAY, "is not an etcd server: /version: %s",
			err.text);
		return false;
	}
	return session_check_version(endpoint, error) == 0;
}

static bool session_take_login(
	struct endpoint *endpoint, const struct http_response *response, struct etcd_error *error)
{
	CLEANUP(etcd_reply_done) struct etcd_reply reply = {.token = NULL};
	struct err err = {""};

	endpoint->login_took = loop_now(endpoint->etcd->loop) - endpoint->login_sent_at;
	if (etcd_http_failed(response, error)) {
		endpoint->auth_off = error->kind == ETCD_ERROR_AUTH_OFF;
		return endpoint->auth_off;
	}
	if (etcd_decode_authenticate(&reply, response->body, response->len, &err) < 0) {
		etcd_error_set(error, ETCD_ERROR_TRANSPORT, "login: %s", err.text);
		return false;
	}
	/* The linearizable read that follows judges a low raft term. If the log-in failed for it, a
	 * cluster that was recreated from a backup would never be accepted. */
	endpoint->identified = etcd_endpoint_judge(endpoint, &reply.header, -1, error);
	if (!endpoint->identified && error->kind != ETCD_ERROR_STALE)
		return false;
	secret_free(endpoint->token);
	endpoint->token = TAKE(reply.token);
	if (endpoint->identified)
		etcd_endpoint_worked(endpoint, &reply.header);
	return true;
}

static bool session_take_identity(
	struct endpoint *endpoint, const struct http_response *response, struct etcd_error *error)
{
	CLEANUP(etcd_reply_done) struct etcd_reply reply = {.token = NULL};
	struct err err = {""};

	if (etcd_http_failed(response, error))
		return false;
	if (etcd_decode_range(&reply, response->body, response->len, &err) < 0) {
		etcd_error_set(error, ETCD_ERROR_TRANSPORT, "%s", err.text);
		return false;
	}
	if (!etcd_endpoint_judge(endpoint, &reply.header, endpoint->known, error))
		return false;
	endpoint->identified = true;
	etcd_endpoint_worked(endpoint, &reply.header);
	return true;
}

/* Users or roles that are being changed, and expired tokens: repeating the step helps. */
static bool session_may_repeat(struct endpoint *endpoint, const struct etcd_error *error)
{
	if (endpoint->repeats >= REPEATS_MAX)
		return false;
	endpoint->repeats++;
	if (error->kind == ETCD_ERROR_AUTH_OLD) {
		/* A JWT from before the change stays invalid. */
		if (endpoint->repeats == REPEATS_MAX)
			etcd_session_token_refused(endpoint);
		return true;
	}
	if (error->kind != ETCD_ERROR_TOKEN || !endpoint->etcd->user)
		return false;
	etcd_session_token_refused(endpoint);
	return true;
}

static void session_on_step(const struct http_response *response, void *arg)
{
	struct endpoint *endpoint = arg;
	struct etcd_error error = {.kind = ETCD_ERROR_NONE};
	bool good = false;

	endpoint->request = NULL;
	if (etcd_http_outdated(endpoint->etcd, response, endpoint->files)) {
		session_proceed(endpoint);
		return;
	}
	switch (endpoint->step) {
	case STEP_VERSION:
		good = session_take_version(endpoint, response, &error);
		break;
	case STEP_LOGIN:
		good = session_take_login(endpoint, response, &error);
		break;
	case STEP_IDENTITY:
	case STEP_READY:
		good = session_take_identity(endpoint, response, &error);
		break;
	}
	if (good || session_may_repeat(endpoint, &error))
		session_proceed(endpoint);
	else
		session_do_fail(endpoint, &error);
}

/* etcd finishes the hash of an abandoned log-in. With a fixed timeout, members that log in together
 * could ask faster than it hashes, and none would ever get a token. */
static usec_t session_login_timeout(const struct endpoint *endpoint)
{
	const usec_t timeout = LOGIN_PATIENCE * endpoint->login_took;

	return usec_min(usec_max(timeout, LOGIN_TIMEOUT_MIN), LOGIN_TIMEOUT_MAX);
}

static int session_send_login(struct endpoint *endpoint, struct etcd_http *what, struct err *err)
{
	struct buf body = BUF_INIT(ETCD_SMALL_ANSWER);
	int rc = etcd_encode_authenticate(&body, endpoint->etcd->user, endpoint->etcd->password);

	what->path = "/auth/authenticate";
	what->body = body.data;
	what->body_len = body.len;
	what->timeout = session_login_timeout(endpoint);
	endpoint->login_password = endpoint->etcd->passwords;
	endpoint->login_sent_at = loop_now(endpoint->etcd->loop);
	if (rc == 0)
		rc = etcd_http_send(&endpoint->request, endpoint, what, err);
	buf_wipe(&body);
	return rc;
}

static int session_send_identity(struct endpoint *endpoint, struct etcd_http *what, struct err *err)
{
	const char *key = endpoint->etcd->identity_key;
	const struct etcd_range_request range = {
		.key = key, .key_len = strlen(key), .limit = 1, .keys_only = true};
	CLEANUP(buf_done) struct buf body = BUF_INIT(ETCD_SMALL_ANSWER);
	int rc = etcd_encode_range(&body, &range);

	what->path = "/kv/range";
	what->body = body.data;
	what->body_len = body.len;
	endpoint->known = endpoint->etcd->guard.revision;
	return rc ? rc : etcd_http_send(&endpoint->request, endpoint, what, err);
}

static void session_proceed(struct endpoint *endpoint)
{
	struct etcd_http what = {
		.timeout = STEP_TIMEOUT,
		.max_body = ETCD_SMALL_ANSWER,
		.pool = ETCD_SESSION_POOL,
		.on_done = session_on_step,
		.arg = endpoint,
	};
	struct etcd_error error;
	struct err err = {""};
	int rc = 0;

	endpoint->files = endpoint->etcd->files;
	endpoint->step = session_next_step(endpoint);
	switch (endpoint->step) {
	case STEP_VERSION:
		what.path = "//version";
		rc = etcd_http_send(&endpoint->request, endpoint, &what, &err);
		break;
	case STEP_LOGIN:
		rc = session_send_login(endpoint, &what, &err);
		break;
	case STEP_IDENTITY:
		rc = session_send_identity(endpoint, &what, &err);
		break;
	case STEP_READY:
		endpoint->repeats = 0;
		endpoint->was_ready = true;
		session_end_waits(endpoint, 0);
		return;
	}
	if (rc < 0) {
		etcd_error_set(
			&error, ETCD_ERROR_TRANSPORT, "%s", *err.text ? err.text : strerror(-rc));
		session_do_fail(endpoint, &error);
	}
}

void etcd_session_wait(struct endpoint *endpoint, struct etcd_waiter *waiter)
{
	if (waiter)
		list_add_tail(&endpoint->waiters, &waiter->link);
	if (!endpoint->request)
		session_proceed(endpoint);
}

void etcd_session_check(struct endpoint *endpoint)
{
	endpoint->identified = false;
	etcd_session_wait(endpoint, NULL);
}

void etcd_session_token_refused(struct endpoint *endpoint)
{
	secret_free(TAKE(endpoint->token));
	endpoint->auth_off = false;
}

void etcd_session_broken(struct endpoint *endpoint)
{
	endpoint->identified = false;
	*endpoint->version = '\0';
	endpoint->auth_off = false;
	if (++endpoint->breaks >= BREAKS_OF_A_BAD_TOKEN)
		secret_free(TAKE(endpoint->token));
}

void etcd_session_leave(struct endpoint *endpoint)
{
	http_cancel(TAKE(endpoint->request));
	session_end_waits(endpoint, -ECANCELED);
}
