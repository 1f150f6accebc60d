/*
 * One POST whose answer never ends. Its pieces pass through the splitter (frames.h), the codec, and
 * the batch that holds incomplete revisions back, to the owner. watch_end() is the only exit: it
 * tells the owner, and marks the endpoint so that the next attempt uses another one.
 *
 * The owner may free the watch in any of its callbacks: `busy` postpones the release until the last
 * of them has returned.
 */
#include "config.h"
#include "etcd/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "etcd/batch.h"
#include "etcd/client_private.h"
#include "etcd/frames.h"
#include "io/loop.h"

#define CREATED_TIMEOUT (3 * USEC_PER_SEC)
/* For one event: etcd accepts no value above 1.5 MiB. */
#define MESSAGE_MAX ((size_t)16 << 20)
/* About 900 changes of attributes, which are decoded and applied in 3 ms. etcd sends up to 1000
 * revisions at once. It could split messages itself, but then it calculates the size of the message
 * for each event: with 12,000 events that takes eight times as long as the rest of its work for
 * them. */
#define PART_LEN  ((size_t)256 << 10)
#define PIECE_MAX ((size_t)512 << 10)
/* For a body that is not a stream: enough to see what it says. */
#define HEAD_MAX 4096
#define TEXT_MAX 1024

struct expectation {
	int64_t revision; /* 0: none */
	usec_t within;
	usec_t until;
};

struct etcd_watch {
	struct etcd *etcd;
	char *prefix;
	int64_t start, backlog_max;
	struct etcd_watch_ops ops;
	void *arg;

	struct endpoint *endpoint;
	bool ready; /* a failure counts against the endpoint; before, session.c reports it */
	struct etcd_waiter waiter;
	struct http_request *request;
	unsigned files; /* etcd->files when it was sent */
	struct loop_defer *defer;
	struct loop_defer *resume; /* to continue after watch_hold() */
	struct loop_defer
		*endpoint_failed; /* to end the watch when its endpoint fails in other calls */
	struct etcd_listener listener;
	struct loop_timer *timer;
	usec_t created_by;
	struct etcd_frames frames;
	struct etcd_batch batch;
	struct buf head;   /* beginning of the body, until `created` */
	bool not_a_stream; /* not a stream: the HTTP status will explain it */
	bool created;
	bool held; /* takes effect once the watch is created */
	bool ended;
	bool freed;
	unsigned busy;
	struct expectation first, last; /* the oldest and the newest that are not met */
};

static void watch_release(struct etcd_watch *watch)
{
	etcd_frames_done(&watch->frames);
	etcd_batch_done(&watch->batch);
	buf_done(&watch->head);
	loop_defer_free(watch->defer);
	loop_defer_free(watch->resume);
	loop_defer_free(watch->endpoint_failed);
	loop_timer_free(watch->timer);
	free(watch->prefix);
	free(watch);
}

static void watch_enter(struct etcd_watch *watch)
{
	watch->busy++;
}

static void watch_leave(struct etcd_watch *watch)
{
	watch->busy--;
	if (watch->freed && !watch->busy)
		watch_release(watch);
}

static void watch_stop(struct etcd_watch *watch)
{
	watch->ended = true;
	list_del(&watch->listener.link);
	list_del(&watch->waiter.link);
	http_cancel(TAKE(watch->request));
	loop_timer_at(watch->timer, USEC_NEVER);
}

void etcd_watch_free(struct etcd_watch *watch)
{
	if (!watch || watch->freed)
		return;
	watch_stop(watch);
	watch->freed = true;
	if (!watch->busy)
		watch_release(watch);
}

/* The watch may be gone afterwards, unless the caller has used watch_enter(). */
static void watch_end(
	struct etcd_watch *watch, enum etcd_watch_end why, const struct etcd_error *error)
{
	char text[TEXT_MAX];

	if (watch->ended)
		return;
	if (watch->endpoint && !etcd_endpoint_listed(watch->endpoint) &&
		(why == ETCD_WATCH_FAILED || why == ETCD_WATCH_SILENT))
		why = ETCD_WATCH_MOVED;
	etcd_endpoint_text(text, sizeof(text), watch->endpoint, "watch", error->text);
	watch_stop(watch);
	if (watch->ready && why != ETCD_WATCH_MOVED && why != ETCD_WATCH_COMPACTED)
		err_set(&watch->etcd->watch_error, 0, "%s", text);
	watch_enter(watch);
	if (watch->ready && error->kind == ETCD_ERROR_TOKEN)
		etcd_session_token_refused(watch->endpoint);
	else if (watch->ready && (why == ETCD_WATCH_FAILED || why == ETCD_WATCH_SILENT))
		etcd_endpoint_failed(watch->endpoint, error);
	watch->ops.ended(why, text, watch->arg);
	watch_leave(watch);
}

static void watch_end_with_error(struct etcd_watch *watch, const struct etcd_error *error)
{
	switch (error->kind) {
	case ETCD_ERROR_COMPACTED:
		watch_end(watch, ETCD_WATCH_COMPACTED, error);
		break;
	case ETCD_ERROR_PERMISSION:
	case ETCD_ERROR_LOGIN:
	case ETCD_ERROR_CERTIFICATE_NAME:
	case ETCD_ERROR_FOREIGN:
	case ETCD_ERROR_REFUSED:
		watch_end(watch, ETCD_WATCH_REFUSED, error);
		break;
	default:
		watch_end(watch, ETCD_WATCH_FAILED, error);
	}
}

static void watch_end_transport(struct etcd_watch *watch, enum etcd_watch_end why, const char *text)
{
	struct etcd_error error;

	etcd_error_set(&error, ETCD_ERROR_TRANSPORT, "%s", text);
	watch_end(watch, why, &error);
}

/* ---- time ---- */

static void watch_set_timer(struct etcd_watch *watch)
{
	usec_t at = watch->first.revision ? watch->first.until : USEC_NEVER;

	if (!watch->created && watch->request)
		at = usec_min(at, watch->created_by);
	loop_timer_at(watch->timer, at);
}

static void watch_on_timer(void *arg)
{
	struct etcd_watch *watch = arg;
	char text[128];

	if (!watch->created && watch->request) {
		watch_end_transport(watch, ETCD_WATCH_FAILED, "creation timed out");
	} else {
		snprintf(text, sizeof(text),
			"no events received despite a change at revision %" PRId64 " or later",
			watch->first.revision);
		watch_end_transport(watch, ETCD_WATCH_SILENT, text);
	}
}

void etcd_watch_expect(struct etcd_watch *watch, int64_t revision, usec_t within)
{
	const struct expectation expectation = {.revision = revision,
		.within = within,
		.until = usec_add(loop_now(watch->etcd->loop), within)};

	if (watch->ended || revision <= watch->batch.applied)
		return;
	/* an expected later revision includes this one */
	if (watch->first.revision && revision <= watch->last.revision)
		return;
	if (!watch->first.revision)
		watch->first = expectation;
	watch->last = expectation;
	watch_set_timer(watch);
}

static void watch_meet_expectations(struct etcd_watch *watch)
{
	if (!watch->first.revision || watch->first.revision > watch->batch.applied)
		return;
	watch->first = (struct expectation){0};
	if (watch->last.revision > watch->batch.applied)
		watch->first = watch->last;
	watch_set_timer(watch);
}

/* A message that arrives in pieces is not silence: it may be long and the network slow. Later
 * expectations get their full time from here on. */
static void watch_extend_expectations(struct etcd_watch *watch)
{
	usec_t now = loop_now(watch->etcd->loop);

	if (!watch->first.revision)
		return;
	watch->first.until = usec_add(now, watch->first.within);
	watch->last.until = usec_add(now, watch->last.within);
	watch_set_timer(watch);
}

void etcd_watch_skip(struct etcd_watch *watch, int64_t revision)
{
	if (watch->ended)
		return;
	watch->batch.applied = MAX(watch->batch.applied, revision);
	watch_meet_expectations(watch);
}

/* ---- an endpoint that has failed ---- */

/* A stopped process or a hanging machine keeps its connections: the stream is silent, which cannot
 * be told from a time without events. Calls notice within a second, so the watch leaves the
 * endpoint with them. */
static void watch_on_endpoint_failed(void *arg)
{
	struct etcd_watch *watch = arg;
	bool listed = etcd_endpoint_listed(watch->endpoint);
	struct etcd_error error;

	if (watch->ended || (listed && !watch->request))
		return;
	if (listed)
		etcd_error_set(&error, ETCD_ERROR_TRANSPORT,
			"abandoned because the endpoint failed: %s", watch->endpoint->error.text);
	else
		etcd_error_set(&error, ETCD_ERROR_TRANSPORT, "switching to another endpoint");
	watch_end_with_error(watch, &error);
}

static void watch_on_notice(enum etcd_notice_kind kind, const struct endpoint *endpoint, void *arg)
{
	struct etcd_watch *watch = arg;

	if (kind == ETCD_NOTICE_BAD && endpoint == watch->endpoint)
		loop_defer_schedule(watch->endpoint_failed);
}

/* ---- the stream ---- */

static void watch_deliver_event(const struct etcd_event *event, void *arg)
{
	struct etcd_watch *watch = arg;

	if (!watch->ended)
		watch->ops.event(event, watch->arg);
}

static void watch_take_events(
	struct etcd_watch *watch, struct etcd_watch_message *message, size_t len)
{
	int64_t before = watch->batch.applied;
	struct err err = {""};
	int rc = etcd_batch_take(&watch->batch, message, len, watch_deliver_event, watch, &err);

	if (!watch->ended)
		watch_extend_expectations(watch);
	if (!watch->ended && watch->batch.applied > before) {
		watch_meet_expectations(watch);
		watch->ops.batch(watch->batch.applied, watch->arg);
	}
	if (!watch->ended && rc < 0)
		watch_end_transport(watch,
			rc == -EMSGSIZE ? ETCD_WATCH_COMPACTED : ETCD_WATCH_FAILED, err.text);
}

/* Further data waits at the server, except for a small part. */
static void watch_hold(struct etcd_watch *watch)
{
	if (watch->request && watch->created)
		http_hold(watch->request, watch->held);
}

static void watch_take_created(struct etcd_watch *watch, const struct etcd_header *header)
{
	watch->created = true;
	err_clear(&watch->etcd->watch_error);
	watch_hold(watch);
	buf_done(&watch->head);
	watch_set_timer(watch);
	etcd_endpoint_worked(watch->endpoint, header);
	watch->ops.created(header->revision, watch->arg);
}

static void watch_take_canceled(struct etcd_watch *watch, const struct etcd_watch_message *message)
{
	struct etcd_error error = message->error;

	if (message->compact_revision)
		etcd_error_set(&error, ETCD_ERROR_COMPACTED,
			"revision %" PRId64 " is no longer available (compacted up to %" PRId64 ")",
			watch->start, message->compact_revision);
	else if (!message->failed)
		etcd_error_set(&error, ETCD_ERROR_UNAVAILABLE, "canceled by etcd");
	watch_end_with_error(watch, &error);
}

static void watch_take_message(
	struct etcd_watch *watch, struct etcd_watch_message *message, size_t len)
{
	struct etcd_error error;

	if (message->failed && !message->canceled) {
		watch_end_with_error(watch, &message->error);
	} else if (!etcd_endpoint_judge(watch->endpoint, &message->header, -1, &error)) {
		watch_end_with_error(watch, &error);
	} else if (message->canceled) {
		watch_take_canceled(watch, message);
	} else if (message->n_events) {
		watch_take_events(watch, message, len);
	} else if (message->created) {
		watch_take_created(watch, &message->header);
	}
}

/* Before `created` the body may be another kind of answer, which the HTTP status will explain. */
static void watch_not_understood(struct etcd_watch *watch, int rc, const char *text)
{
	if (!watch->created)
		watch->not_a_stream = true;
	else
		watch_end_transport(
			watch, rc == -EMSGSIZE ? ETCD_WATCH_COMPACTED : ETCD_WATCH_FAILED, text);
}

static bool watch_may_take(const struct etcd_watch *watch)
{
	return !watch->ended && !watch->not_a_stream && !(watch->held && watch->created);
}

static void watch_take_messages(struct etcd_watch *watch, int rc, struct err *err)
{
	const char *line;
	size_t len;

	while (rc == 0 && watch_may_take(watch)) {
		struct etcd_watch_message message = {.n_events = 0};

		rc = etcd_frames_next(&watch->frames, &line, &len, err);
		if (rc == 0)
			break;
		if (rc > 0)
			rc = etcd_decode_watch(&message, line, len, err);
		message.fragment |= watch->frames.more;
		if (rc == 0)
			watch_take_message(watch, &message, len);
		etcd_watch_message_done(&message);
	}
	if (rc < 0 && !watch->ended)
		watch_not_understood(watch, rc, err->text);
}

static int watch_on_data(const char *data, size_t len, void *arg)
{
	struct etcd_watch *watch = arg;
	struct err err = {""};

	if (!watch->created &&
		buf_add(&watch->head, data, MIN(len, HEAD_MAX - watch->head.len)) < 0)
		return -EMSGSIZE;
	if (watch->not_a_stream)
		return 0;
	loop_doing(watch->etcd->loop, "etcd watch");
	watch_enter(watch);
	watch_take_messages(watch, etcd_frames_add(&watch->frames, data, len, &err), &err);
	if (!watch->ended && etcd_frames_rest(&watch->frames))
		watch_extend_expectations(watch);
	watch_leave(watch);
	return 0;
}

/* Delivers what had arrived before the stream was held. */
static void watch_on_resume(void *arg)
{
	struct etcd_watch *watch = arg;
	struct err err = {""};

	watch_enter(watch);
	watch_take_messages(watch, 0, &err);
	if (!watch->ended)
		watch_hold(watch);
	watch_leave(watch);
}

void etcd_watch_hold(struct etcd_watch *watch, bool how)
{
	if (watch->ended || watch->held == how)
		return;
	watch->held = how;
	if (how)
		watch_hold(watch);
	else
		loop_defer_schedule(watch->resume);
}

static void watch_on_done(const struct http_response *response, void *arg)
{
	struct etcd_watch *watch = arg;
	struct http_response whole = *response;
	struct etcd_error error;

	watch->request = NULL;
	whole.body = buf_cstr(&watch->head);
	whole.len = watch->head.len;
	if (!etcd_http_failed(&whole, &error))
		etcd_error_set(&error, ETCD_ERROR_TRANSPORT,
			watch->not_a_stream ? "the response is not a stream of JSON objects"
					    : "etcd closed the stream");
	if (response->rc < 0)
		etcd_session_broken(watch->endpoint);
	if (etcd_http_outdated(watch->etcd, response, watch->files))
		watch_end(watch, ETCD_WATCH_MOVED, &error);
	else
		watch_end_with_error(watch, &error);
}

/* ---- start ---- */

static void watch_open_stream(struct etcd_watch *watch)
{
	CLEANUP(buf_done) struct buf body = BUF_INIT(ETCD_SMALL_ANSWER);
	size_t end_len;
	CLEANUP(freep)
	char *last = etcd_prefix_end(watch->prefix, strlen(watch->prefix), &end_len);
	int rc = etcd_encode_watch(
		&body, watch->prefix, strlen(watch->prefix), last, end_len, watch->start);
	struct etcd_http what = {
		.path = "/watch",
		.body = body.data,
		.body_len = body.len,
		.max_body = PIECE_MAX,
		.pool = "watch",
		.on_data = watch_on_data,
		.on_done = watch_on_done,
		.arg = watch,
	};
	struct err err = {""};

	watch->files = watch->etcd->files;
	if (rc == 0)
		rc = etcd_http_send(&watch->request, watch->endpoint, &what, &err);
	if (rc < 0) {
		watch_end_transport(watch, ETCD_WATCH_FAILED, *err.text ? err.text : strerror(-rc));
		return;
	}
	watch->created_by = usec_add(loop_now(watch->etcd->loop), CREATED_TIMEOUT);
	watch_set_timer(watch);
}

static void watch_on_ready(int rc, void *arg)
{
	struct etcd_watch *watch = arg;
	/* An endpoint that is new, or has failed, becomes ready by a read, so this is recent. */
	const int64_t head = watch->etcd->guard.revision;

	watch->ready = rc == 0;
	if (rc < 0)
		watch_end_with_error(watch, &watch->endpoint->error);
	else if (watch->backlog_max && head - watch->start >= watch->backlog_max)
		watch->ops.created(head, watch->arg);
	else
		watch_open_stream(watch);
}

void etcd_watch_limit_backlog(struct etcd_watch *watch, int64_t revisions)
{
	watch->backlog_max = revisions;
}

static void watch_on_start(void *arg)
{
	struct etcd_watch *watch = arg;

	watch->endpoint = etcd_pick(watch->etcd, 0);
	if (!watch->endpoint) {
		watch->endpoint = watch->etcd->endpoints[0];
		watch_end_with_error(watch, &watch->endpoint->error);
	} else {
		etcd_session_wait(watch->endpoint, &watch->waiter);
	}
}

struct etcd_watch *etcd_watch_new(struct etcd *etcd, const char *prefix, int64_t start_revision,
	const struct etcd_watch_ops *ops, void *arg)
{
	struct etcd_watch *watch = xcalloc(1, sizeof(*watch));

	watch->etcd = etcd;
	watch->prefix = xstrdup(prefix);
	watch->start = start_revision;
	watch->ops = *ops;
	watch->arg = arg;
	watch->waiter = (struct etcd_waiter){.ready = watch_on_ready, .arg = watch};
	watch->timer = loop_timer_new(etcd->loop, "etcd watch", watch_on_timer, watch);
	watch->defer = loop_defer_new(etcd->loop, watch_on_start, watch);
	watch->resume = loop_defer_new(etcd->loop, watch_on_resume, watch);
	watch->endpoint_failed = loop_defer_new(etcd->loop, watch_on_endpoint_failed, watch);
	watch->listener = (struct etcd_listener){.fn = watch_on_notice, .arg = watch};
	list_add_tail(&etcd->listeners, &watch->listener.link);
	etcd_frames_init(&watch->frames, MESSAGE_MAX, PART_LEN);
	etcd_batch_init(&watch->batch, start_revision - 1);
	buf_init(&watch->head, HEAD_MAX);
	loop_defer_schedule(watch->defer);
	return watch;
}

const char *etcd_watch_endpoint(const struct etcd_watch *watch)
{
	return watch->endpoint ? watch->endpoint->url : "";
}
