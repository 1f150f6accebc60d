/*
 * A call picks an endpoint, waits until it is ready, sends the request and judges the answer; after
 * a failure it goes to the next endpoint, as long as the retry policy, the deadline and the outcome
 * allow. call_step() and the two callbacks that lead back to it do all this, from the loop.
 * call_finish() is the only exit.
 *
 * What may be repeated on another endpoint: repeatable calls always; writes only if the attempt was
 * certainly not applied. A write whose answer is lost ends the call as UNKNOWN at once, because
 * only the caller can find out by reading.
 */
#include "config.h"
#include "etcd/client.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "etcd/client_private.h"
#include "io/loop.h"

#define WRITE_TIMEOUT (2 * USEC_PER_SEC)
#define WRITE_ATTEMPT USEC_PER_SEC
#define READ_TIMEOUT  (10 * USEC_PER_SEC)
#define READ_ATTEMPT  (3 * USEC_PER_SEC)
/* Pause after the first round over all endpoints; doubles with each round. */
#define ROUND_PAUSE	(100 * USEC_PER_MSEC)
#define ROUND_DOUBLINGS 3
/* curl silently replaces a connection that broke while it was idle, and the new one may lead to
 * another cluster. So an endpoint that was silent for longer than this has to confirm its identity
 * before a write goes to it. */
#define CONFIRMED_FOR (2 * USEC_PER_SEC)
/* For this time after an answer a keepalive is sent without asking for the identity first. Not
 * longer: a keepalive that arrives while its answer is lost would extend the lease of a member that
 * must assume that its lease has expired. */
#define HEARD_FOR    (3 * USEC_PER_SEC)
#define AUTH_OLD_MAX 3
#define LOGINS_MAX   2
#define REQUEST_MAX  ((size_t)2 << 20)
#define ANSWER_MAX   ((size_t)4 << 20)
#define TEXT_MAX     1024

typedef int decode_fn(struct etcd_reply *ret, const char *body, size_t len, struct err *err);

static const struct call_kind {
	const char *name;
	const char *path;
	decode_fn *decode;
	size_t max_body;
	bool linearizable;
} kinds[] = {
	{"txn", "/kv/txn", etcd_decode_txn, ANSWER_MAX, true},
	{"range", "/kv/range", etcd_decode_range, ANSWER_MAX, true},
	{"lease grant", "/lease/grant", etcd_decode_grant, ETCD_SMALL_ANSWER, false},
	{"lease keepalive", "/lease/keepalive", etcd_decode_keepalive, ETCD_SMALL_ANSWER, false},
	{"lease revoke", "/kv/lease/revoke", etcd_decode_header, ETCD_SMALL_ANSWER, false},
};
enum { KIND_TXN, KIND_RANGE, KIND_GRANT, KIND_KEEPALIVE, KIND_REVOKE };

struct etcd_call {
	struct list link;
	struct etcd *etcd;
	const struct call_kind *kind;
	struct buf body;
	bool repeatable; /* sending it twice is harmless and gives the same answer */
	bool puts;	 /* it needs space in etcd */
	bool maybe;	 /* an attempt may have been applied */
	bool answered;	 /* an attempt has got an HTTP status */
	struct etcd_txn_size size, limit; /* of a transaction */
	int64_t lease;
	usec_t attempt;
	enum etcd_retry retry;
	char *pool;
	bool hedged;
	etcd_done_fn *done;
	void *arg;

	usec_t deadline;
	usec_t sent_at;
	usec_t paused_until; /* 0: no pause */
	struct loop_timer *timer;
	struct loop_defer *defer;
	unsigned tried; /* bit set of the endpoints tried in this round */
	unsigned rounds;
	struct endpoint *endpoint;
	struct etcd_waiter waiter;
	struct http_request *request;
	int64_t known;	/* the guard's revision when the request was sent */
	unsigned files; /* etcd->files at that time */
	unsigned auth_old, logins;
	int early;			/* error in the request itself; 0: none */
	struct etcd_error error;	/* the last one */
	const struct endpoint *said_by; /* the endpoint that reported it; NULL: none did */
};

const char *etcd_outcome_name(enum etcd_outcome outcome)
{
	static const char *const names[] = {
		[ETCD_OK] = "ok",
		[ETCD_COMPARE_FAILED] = "compare failed",
		[ETCD_NOT_FOUND] = "not found",
		[ETCD_REFUSED] = "refused",
		[ETCD_UNKNOWN] = "unknown",
	};

	return names[outcome];
}

void etcd_cancel(struct etcd_call *call)
{
	if (!call)
		return;
	list_del(&call->link);
	call->etcd->n_calls--;
	list_del(&call->waiter.link);
	http_cancel(call->request);
	loop_timer_free(call->timer);
	loop_defer_free(call->defer);
	buf_done(&call->body);
	free(call->pool);
	free(call);
}

/* Takes the result of each put and each grant of a lease: a full etcd still deletes. */
static void call_note_put(struct etcd *etcd, const struct etcd_result *result)
{
	if (result->error == ETCD_ERROR_NONE)
		err_clear(&etcd->write_error);
	else if (result->error == ETCD_ERROR_NOSPACE || result->error == ETCD_ERROR_PERMISSION ||
		 result->error == ETCD_ERROR_CORRUPT)
		err_set(&etcd->write_error, 0, "%s", result->text);
}

/* Takes the result of each call that an endpoint has answered. A refusal that smaller batches may avoid is not counted. */
static void call_note_refusal(const struct etcd_call *call, struct etcd_result *result)
{
	struct etcd *etcd = call->etcd;
	struct etcd_request_shape request = {.len = call->body.len};

	if (call->size.entries && etcd_limit_lower(&etcd->limit, result->error, call->size))
		log_info("etcd",
			"batches are limited to %zu operations and %zu bytes from now on: %s",
			etcd->limit.entries, etcd->limit.bytes, result->text);
	if (result->error == ETCD_ERROR_TOO_MANY_OPS)
		result->rebuild = etcd->limit.entries < call->limit.entries;
	else if (result->error == ETCD_ERROR_TOO_LARGE)
		result->rebuild = etcd->limit.bytes < call->limit.bytes;
	if (result->rebuild)
		return;
	snprintf(request.name, sizeof(request.name), "%s %s", call->kind->name,
		call->pool ? call->pool : "");
	etcd_refusals_note(
		&etcd->refusals, loop_now(etcd->loop), &request, result->error, result->text);
}

/* The only exit. The call is freed before its caller hears of the end. */
static void call_finish(
	struct etcd_call *call, enum etcd_outcome outcome, const struct etcd_reply *reply)
{
	static const struct etcd_reply nothing;
	char text[TEXT_MAX] = "", cause[TEXT_MAX] = "";
	struct etcd_result result = {
		.outcome = outcome,
		.error = call->error.kind,
		.text = text,
		.cause = cause,
		.reply = reply ? reply : &nothing,
		.endpoint = call->said_by ? call->said_by->url : "",
		.sent_at = call->sent_at,
	};
	etcd_done_fn *done = call->done;
	void *arg = call->arg;

	if (outcome == ETCD_OK || outcome == ETCD_COMPARE_FAILED) {
		result.error = ETCD_ERROR_NONE;
	} else {
		etcd_endpoint_text(
			text, sizeof(text), call->said_by, call->kind->name, call->error.text);
		etcd_endpoint_text(cause, sizeof(cause), call->said_by, NULL, call->error.text);
	}
	log_debug("etcd", "%s at %s: %s after %" PRId64 " ms%s%s", call->kind->name,
		*result.endpoint ? result.endpoint : "no endpoint", etcd_outcome_name(outcome),
		call->sent_at ? (loop_now(call->etcd->loop) - call->sent_at) / USEC_PER_MSEC : 0,
		*text ? ": " : "", text);
	if (call->puts)
		call_note_put(call->etcd, &result);
	if (call->answered)
		call_note_refusal(call, &result);
	etcd_cancel(call);
	done(&result, arg);
}

/* Ends a call that has no request under way. */
static void call_fail(struct etcd_call *call, bool definite)
{
	call_finish(call, definite ? ETCD_REFUSED : ETCD_UNKNOWN, NULL);
}

/* True: this member of etcd is the wrong one to ask, which says nothing about the others. It is a
 * learner, is being removed, gives its leadership away, or is no endpoint any more. */
static bool call_asked_the_wrong_one(const struct etcd_call *call)
{
	enum etcd_error_kind kind = call->error.kind;

	return !etcd_endpoint_listed(call->endpoint) || kind == ETCD_ERROR_LEARNER ||
	       kind == ETCD_ERROR_STOPPED || kind == ETCD_ERROR_DROPPED;
}

static void call_attempt_failed(struct etcd_call *call, bool definite)
{
	bool last = call->retry == ETCD_RETRY_NEVER && !call_asked_the_wrong_one(call);

	/* a read may have reached a member that is behind, but a write gets the same answer from each */
	if (call->error.kind == ETCD_ERROR_FUTURE_REVISION && !call->repeatable)
		last = true;
	call->maybe |= !definite;
	if (etcd_error_permanent(call->error.kind) || last || (!call->repeatable && !definite)) {
		if (call->error.kind == ETCD_ERROR_LEASE_NOT_FOUND)
			call_finish(call, ETCD_NOT_FOUND, NULL);
		else
			call_fail(call, definite);
		return;
	}
	call->tried |= etcd_call_endpoint(call);
	call->endpoint = NULL;
	loop_defer_schedule(call->defer);
}

/* Users or roles that are being changed, and refused tokens: repeat the request on the same
 * endpoint, a few times. */
static bool call_repeat_here(struct etcd_call *call)
{
	if (call->error.kind == ETCD_ERROR_AUTH_OLD && call->auth_old++ < AUTH_OLD_MAX)
		return true;
	if (!call->etcd->user || call->logins >= LOGINS_MAX)
		return false;
	if (call->error.kind != ETCD_ERROR_TOKEN && call->error.kind != ETCD_ERROR_AUTH_OLD)
		return false;
	call->logins++;
	etcd_session_token_refused(call->endpoint);
	return true;
}

/* Takes an answer with status 200 that was decoded and accepted. */
static void call_take_reply(struct etcd_call *call, const struct etcd_reply *reply)
{
	const struct call_kind *kind = call->kind;

	if ((kind == &kinds[KIND_KEEPALIVE] || kind == &kinds[KIND_GRANT]) &&
		reply->lease != call->lease) {
		etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT,
			"the response is for lease %" PRId64 ", not %" PRId64, reply->lease,
			call->lease);
		call_attempt_failed(call, false);
		return;
	}
	if (kind == &kinds[KIND_KEEPALIVE] && reply->ttl == 0) {
		etcd_error_set(
			&call->error, ETCD_ERROR_LEASE_NOT_FOUND, "the lease no longer exists");
		call_finish(call, ETCD_NOT_FOUND, reply);
		return;
	}
	if (kind == &kinds[KIND_TXN] && !reply->succeeded)
		call_finish(call, ETCD_COMPARE_FAILED, reply);
	else
		call_finish(call, ETCD_OK, reply);
}

static void call_on_answer(const struct http_response *response, void *arg)
{
	struct etcd_call *call = arg;
	struct endpoint *endpoint = call->endpoint;
	CLEANUP(etcd_reply_done) struct etcd_reply reply = {.token = NULL};
	struct err err = {""};
	bool definite;
	int rc = 0;

	call->request = NULL;
	call->error = (struct etcd_error){.kind = ETCD_ERROR_NONE};
	call->said_by = endpoint;
	call->answered |= response->status != 0;
	if (!etcd_http_failed(response, &call->error)) {
		rc = call->kind->decode(&reply, response->body, response->len, &err);
		if (rc == -EREMOTEIO)
			etcd_decode_error(
				&call->error, response->status, response->body, response->len);
		else if (rc < 0)
			etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT, "%s", err.text);
		else if (etcd_endpoint_judge(endpoint, &reply.header,
				 call->kind->linearizable ? call->known : -1, &call->error)) {
			etcd_endpoint_worked(endpoint, &reply.header);
			if (call->hedged)
				etcd_endpoint_answered_first(endpoint);
			call_take_reply(call, &reply);
			return;
		}
	}
	if (etcd_http_outdated(call->etcd, response, call->files)) {
		loop_defer_schedule(call->defer);
		return;
	}
	/* gRPC has the same words for both directions, and the request for a range is small */
	if (call->kind == &kinds[KIND_RANGE] && call->error.kind == ETCD_ERROR_TOO_LARGE)
		call->error.kind = ETCD_ERROR_ANSWER_TOO_LARGE;
	definite = etcd_error_definite(call->error.kind) || (response->rc < 0 && !response->sent);
	if (response->rc < 0 && response->rc != -EMSGSIZE)
		etcd_session_broken(endpoint);
	if (etcd_error_of_endpoint(call->error.kind))
		etcd_endpoint_failed(endpoint, &call->error);
	if (call_repeat_here(call))
		loop_defer_schedule(call->defer);
	else
		call_attempt_failed(call, definite);
}

static void call_send(struct etcd_call *call)
{
	usec_t now = loop_now(call->etcd->loop);
	struct etcd_http what = {
		.path = call->kind->path,
		.body = buf_cstr(&call->body),
		.body_len = call->body.len,
		.timeout = usec_min(call->attempt, call->deadline - now),
		.connect_timeout = call->hedged ? call->attempt : 0,
		.max_body = call->kind->max_body,
		.pool = call->pool,
		.on_done = call_on_answer,
		.arg = call,
	};
	struct err err = {""};

	call->known = call->etcd->guard.revision;
	call->files = call->etcd->files;
	call->sent_at = now;
	if (etcd_http_send(&call->request, call->endpoint, &what, &err) < 0) {
		etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT, "%s", err.text);
		call->said_by = call->endpoint;
		etcd_endpoint_failed(call->endpoint, &call->error);
		call_attempt_failed(call, true);
	}
}

static void call_on_ready(int rc, void *arg)
{
	struct etcd_call *call = arg;

	if (!etcd_endpoint_listed(call->endpoint)) {
		call->endpoint = NULL;
		loop_defer_schedule(call->defer);
	} else if (rc < 0) {
		call->error = call->endpoint->error;
		call->said_by = call->endpoint;
		call_attempt_failed(call, true);
	} else {
		loop_defer_schedule(call->defer);
	}
}

static void call_expire(struct etcd_call *call)
{
	usec_t waited = loop_now(call->etcd->loop) - call->sent_at;

	if (call->request) {
		call->maybe = true;
		etcd_error_set(
			&call->error, ETCD_ERROR_TRANSPORT, "timed out waiting for a response");
		call->said_by = call->endpoint;
		if (waited >= call->attempt / 2) {
			etcd_session_broken(call->endpoint);
			etcd_endpoint_failed(call->endpoint, &call->error);
		}
	} else if (call->error.kind == ETCD_ERROR_NONE) {
		etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT,
			"timed out waiting for the endpoint to become ready");
		call->said_by = call->endpoint;
	}
	call_fail(call, !call->maybe);
}

static struct endpoint *call_pick(struct etcd_call *call)
{
	struct etcd *etcd = call->etcd;
	size_t current = etcd->current;
	struct endpoint *endpoint = etcd_pick(etcd, call->tried);

	if (call->hedged)
		etcd->current = current;
	return endpoint;
}

static void call_step(void *arg)
{
	struct etcd_call *call = arg;
	struct etcd *etcd = call->etcd;
	usec_t now = loop_now(etcd->loop);

	if (call->early < 0) {
		call_fail(call, true);
		return;
	}
	if (now >= call->deadline) {
		call_expire(call);
		return;
	}
	if (call->request || list_linked(&call->waiter.link) || now < call->paused_until)
		return;
	call->paused_until = 0;
	loop_timer_at(call->timer, call->deadline);
	if (!call->endpoint || !etcd_endpoint_listed(call->endpoint))
		call->endpoint = call_pick(call);
	if (!call->endpoint && call->retry == ETCD_RETRY_NEVER &&
		call->error.kind != ETCD_ERROR_NONE) {
		call_fail(call, !call->maybe);
		return;
	}
	if (!call->endpoint && call->tried) {
		call->tried = 0;
		call->paused_until =
			usec_add(now, ROUND_PAUSE << MIN(call->rounds, ROUND_DOUBLINGS));
		loop_timer_at(call->timer, usec_min(call->paused_until, call->deadline));
		call->rounds++;
		return;
	}
	if (!call->endpoint) {
		call->said_by = etcd->endpoints[0];
		call->error = call->said_by->error;
		call_fail(call, true);
		return;
	}
	if (!call->repeatable && now - call->endpoint->confirmed_at > CONFIRMED_FOR)
		call->endpoint->identified = false;
	if (etcd_session_ready(call->endpoint)) {
		call_send(call);
		return;
	}
	if (call->hedged && etcd_session_was_ready(call->endpoint) &&
		now - call->endpoint->confirmed_at <= HEARD_FOR) {
		etcd_session_wait(call->endpoint, NULL);
		call_send(call);
		return;
	}
	etcd_session_wait(call->endpoint, &call->waiter);
}

static struct etcd_call *call_new(struct etcd *etcd, const struct call_kind *kind, bool repeatable,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	static const struct etcd_call_options defaults;
	struct etcd_call *call = xcalloc(1, sizeof(*call));
	bool quick = kind != &kinds[KIND_RANGE];
	usec_t timeout;

	if (!options)
		options = &defaults;
	timeout = options->timeout ? options->timeout : quick ? WRITE_TIMEOUT : READ_TIMEOUT;
	call->etcd = etcd;
	call->kind = kind;
	call->repeatable = repeatable;
	buf_init(&call->body, REQUEST_MAX);
	call->attempt = options->attempt ? options->attempt : quick ? WRITE_ATTEMPT : READ_ATTEMPT;
	call->attempt = usec_min(call->attempt, timeout);
	call->retry = options->retry;
	call->pool = xstrdup_null(options->pool);
	call->hedged = options->hedged;
	call->tried = options->avoid;
	call->done = done;
	call->arg = arg;
	call->sent_at = loop_now(etcd->loop);
	call->deadline = usec_add(call->sent_at, timeout);
	call->timer = loop_timer_new(etcd->loop, "etcd call", call_step, call);
	call->defer = loop_defer_new(etcd->loop, call_step, call);
	call->waiter = (struct etcd_waiter){.ready = call_on_ready, .arg = call};
	list_add_tail(&etcd->calls, &call->link);
	if (++etcd->n_calls > ETCD_CALLS_MAX) {
		call->early = -EBUSY;
		etcd_error_set(&call->error, ETCD_ERROR_BUSY, "more than %d calls in progress",
			ETCD_CALLS_MAX);
	}
	loop_defer_schedule(call->defer);
	return call;
}

static void call_encoded(struct etcd_call *call, int rc, const char *why)
{
	if (rc == 0 || call->early < 0)
		return;
	call->early = rc;
	etcd_error_set(&call->error, rc == -EINVAL ? ETCD_ERROR_REFUSED : ETCD_ERROR_TOO_LARGE,
		"%s", *why ? why : "the request is too large");
}

struct etcd_call *etcd_commit(struct etcd *etcd, const struct etcd_txn *txn,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_call *call =
		call_new(etcd, &kinds[KIND_TXN], !etcd_txn_writes(txn), options, done, arg);
	struct err err = {""};

	call->puts = etcd_txn_puts(txn);
	call->size = etcd_txn_size_of(txn);
	call->limit = etcd_txn_limit_of(txn);
	call_encoded(call, etcd_txn_encode(txn, &call->body, &err), err.text);
	return call;
}

struct etcd_call *etcd_range(struct etcd *etcd, const struct etcd_range_request *range,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_call *call = call_new(etcd, &kinds[KIND_RANGE], true, options, done, arg);

	call_encoded(call, etcd_encode_range(&call->body, range), "");
	return call;
}

struct etcd_call *etcd_grant(struct etcd *etcd, int64_t lease, int64_t ttl,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_call *call = call_new(etcd, &kinds[KIND_GRANT], false, options, done, arg);

	call->lease = lease;
	call->puts = true;
	call_encoded(call, etcd_encode_grant(&call->body, lease, ttl), "");
	return call;
}

struct etcd_call *etcd_keepalive(struct etcd *etcd, int64_t lease,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_call *call = call_new(etcd, &kinds[KIND_KEEPALIVE], true, options, done, arg);

	call->lease = lease;
	call_encoded(call, etcd_encode_lease(&call->body, lease), "");
	return call;
}

struct etcd_call *etcd_revoke(struct etcd *etcd, int64_t lease,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg)
{
	struct etcd_call *call = call_new(etcd, &kinds[KIND_REVOKE], false, options, done, arg);

	call->lease = lease;
	call_encoded(call, etcd_encode_lease(&call->body, lease), "");
	return call;
}

unsigned etcd_call_endpoint(const struct etcd_call *call)
{
	return call->endpoint && etcd_endpoint_listed(call->endpoint) ? 1U << call->endpoint->index
								      : 0;
}

void etcd_calls_restart(struct etcd *etcd)
{
	struct etcd_call *call;

	list_foreach (call, &etcd->calls, link) {
		call->tried = 0;
		call->paused_until = 0;
		loop_defer_schedule(call->defer);
	}
}

void etcd_calls_abort(struct etcd *etcd)
{
	struct list present = LIST_INIT(present);
	struct etcd_call *call;

	while ((call = list_first(&etcd->calls, struct etcd_call, link))) {
		list_del(&call->link);
		list_add_tail(&present, &call->link);
	}
	while ((call = list_first(&present, struct etcd_call, link))) {
		etcd_error_set(&call->error, ETCD_ERROR_TRANSPORT, "the agent is stopping");
		call_fail(call, !call->request && !call->maybe);
	}
	/* calls that a callback has just started were never sent */
	while ((call = list_first(&etcd->calls, struct etcd_call, link)))
		etcd_cancel(call);
}
