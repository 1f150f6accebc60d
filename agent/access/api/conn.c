/*
 * A connection: bytes become frames, frames become requests, one at a time.
 *
 * Normal operation: the peer is greeted. conn_on_readable() moves the received bytes into `in`, pauses reading and
 * wakes the pump (conn_on_pump()). The pump takes frames from `in` while no request is open and the client reads its
 * answers, and resumes reading. The end of a request wakes the pump again. So requests are answered in order,
 * however many were sent ahead. Pumps run with low priority (loop_low_priority_new()), so that clients can't delay
 * the renewal of leases.
 *
 * A request of another user than root waits for a lookup of its role. So does one within a console, which confluent
 * may carry out as root's.
 *
 * Errors: a message that is no request, or that the peer may not send, is answered with the reason. So are a
 * request that is too long and bytes that are no frame or no JSON, but these also end the connection, because the
 * beginning of the next frame is unknown. If an answer can't be sent, the connection is dropped. A connection is
 * only freed from the loop, never within a call of a handler. While a client has sent ahead more than BACKLOG,
 * nothing is read from it; if it closes the connection then, that is noticed late.
 *
 * The memory for unhandled requests of all clients is limited: beyond UNHANDLED_MAX a long request is refused. Short
 * ones are always accepted.
 */
#include "config.h"
#include "api/conn.h"

#include <errno.h>
#include <string.h>

#include "api/file.h"
#include "api/hardware.h"
#include "api/logins.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"

#define RECEIVE_MAX ((size_t)64 << 10)
#define BACKLOG	    ((size_t)64 << 10)
/* Room for some 30 of the longest requests at a time, which are rare. A connection with less than SHORT unhandled
 * bytes is never refused, nor one of root with less than SHORT_OF_ROOT. */
#define UNHANDLED_MAX ((size_t)64 << 20)
#define SHORT	      (UNHANDLED_MAX / API_CONNECTIONS_MAX / 2)
#define SHORT_OF_ROOT (BACKLOG + RECEIVE_MAX)
#define SEND_MAX      (FRAME_HEADER + (size_t)FRAME_BODY_MAX + 2 * API_CONGESTED)
/* Limits of one call of the pump. */
#define FRAMES_MAX 10
#define SLICE	   (5 * USEC_PER_MSEC)
/* Messages, log-ins included, that a peer without access may send before it is disconnected. */
#define TRIES_MAX 3
/* How long a client has to read the last answer. */
#define GRACE (5 * USEC_PER_SEC)

/* The longest request, by access. Parsing the longest takes so long that peers without access could delay the renewal
 * of leases with it; all that they can get is a refusal. */
static const size_t request_max[] = {
	[API_NONE] = (size_t)4 << 10,
	[API_ROLE] = (size_t)512 << 10,
	[API_READ] = (size_t)64 << 10,
	[API_FULL] = FRAME_REQUEST_MAX,
};

#define REFUSAL "collective management commands may only be used by root"

/* For the limits, a reader who has a role counts as a user with a role. */
static enum api_access peer_limits(const struct api_peer *peer)
{
	return peer->access == API_READ && peer->login.has_role ? API_ROLE : peer->access;
}

static void conn_drop_later(struct api_conn *conn, const char *why)
{
	if (!conn->broken)
		log_debug("api", "%s dropped: %s", stream_peer(conn->stream), why);
	conn->broken = true;
	loop_defer_schedule(conn->pump);
}

static void conn_finish(struct api_conn *conn)
{
	conn->closing = true;
	stream_finish(conn->stream, GRACE);
}

static void conn_send_frame(struct api_conn *conn, struct buf *b, int rc)
{
	if (rc == 0)
		rc = stream_send(conn->stream, b->data, b->len);
	if (rc < 0)
		conn_drop_later(conn,
			rc == -EMSGSIZE || rc == -ENOBUFS ? "answer too large" : "cannot send");
	buf_wipe(b);
}

void conn_send(struct api_conn *conn, json *value)
{
	struct buf b = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX);

	if (!conn->broken && !conn->closing)
		conn_send_frame(conn, &b, frame_put_json(&b, value));
	json_wipe(value);
}

void conn_forward(struct api_conn *conn, const struct frame *frame)
{
	struct buf b = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX);

	if (!conn->broken && !conn->closing)
		conn_send_frame(conn, &b, frame_put(&b, frame->type, frame->body, frame->len));
}

static void conn_send_error(struct api_conn *conn, int code, const char *text)
{
	conn_send(conn, envelope_new_error(code, text));
	conn_send(conn, envelope_new_done());
}

static void conn_greet(struct api_conn *conn)
{
	struct buf b = BUF_INIT(64);
	int rc = frame_put(&b, FRAME_TEXT, ENVELOPE_BANNER, strlen(ENVELOPE_BANNER));

	conn_send_frame(conn, &b, rc);
	conn_send(conn, envelope_new_authpassed(conn->peer.access != API_NONE));
}

static void conn_bad_request(struct api_conn *conn, const char *why)
{
	struct err text;

	err_set(&text, 0, "%s%s%s", "Bad Request", why ? " - " : "", why ? why : "");
	conn_send_error(conn, 400, text.text);
}

/* Refuses what the client sent, and ends the connection: what follows can't be parsed, or would be too much. */
static void conn_refuse(struct api_conn *conn, int code, const char *why)
{
	struct err text;

	if (conn->closing || conn->broken)
		return;
	log_debug("api", "%s refused: %s", stream_peer(conn->stream), why);
	err_set(&text, 0, "%s%s", code == 400 ? "Bad Request - " : "", why);
	conn_send_error(conn, code, text.text);
	conn_finish(conn);
}

/* Refuses a message of a peer without access, in the form that its kind of client expects; TRIES_MAX times. */
static void conn_refuse_without_access(struct api_conn *conn, const struct envelope *e)
{
	if (e->kind == ENVELOPE_COLLECTIVE) {
		conn_send(conn, envelope_new_collective_error(REFUSAL));
		conn_finish(conn);
		return;
	}
	if (e->kind == ENVELOPE_LOGIN)
		conn_send(conn, envelope_new_authpassed(false));
	else
		conn_send_error(conn, 403, "Forbidden");
	if (--conn->tries == 0)
		conn_finish(conn);
}

static bool conn_is_allowed(const struct api_conn *conn, const struct envelope *e)
{
	const struct api_handlers *handlers = &conn->server->handlers;

	/* As in confluent, no role gives an operation of the collective. `working` only extends a client's timeout, and
	 * `console_log` checks the role itself. */
	if (conn->peer.access == API_ROLE)
		return e->kind == ENVELOPE_COLLECTIVE &&
		       (text_eq(e->operation, "working") || text_eq(e->operation, "console_log"));
	if (conn->peer.access == API_READ && e->kind == ENVELOPE_COLLECTIVE)
		return handlers->readable ? handlers->readable(e->operation)
					  : text_eq(e->operation, "show");
	if (conn->peer.access == API_READ)
		return text_eq(e->operation, "retrieve");
	return conn->peer.access == API_FULL;
}

/* ---- roles ---- */

static void conn_on_login(const char *error, void *arg)
{
	struct api_conn *conn = arg;

	conn->lookup = NULL;
	conn->looked_up = true;
	free(conn->lookup_error);
	conn->lookup_error = xstrdup_null(error);
	loop_defer_schedule(conn->pump);
}

/* The roles in a dump of the configuration may have been typed. */
static bool conn_restores_config(const struct envelope *e)
{
	bool config;

	return e->kind == ENVELOPE_COLLECTIVE &&
	       json_as_bool(json_at(e->body, "mode/config"), &config) && config;
}

/* True: the request has to wait. Root's needs the site's roles only if it assigns one. */
static bool conn_look_up(struct api_conn *conn, const struct envelope *e)
{
	bool needed = e->kind == ENVELOPE_REQUEST;

	if (conn->peer.access == API_FULL)
		needed = needed ? json_get(e->body, "role") != NULL : conn_restores_config(e);
	if (!needed || conn->looked_up || !conn->server->logins || conn->refusal ||
		conn->peer.access == API_NONE)
		return false;
	conn->lookup = login_look_up(conn->server->logins, &conn->peer, conn_on_login, conn);
	return true;
}

/* Returns 0 if the peer's role allows the request, otherwise the code of the answer, with its text in err. */
static int conn_check_role(const struct api_conn *conn, const struct envelope *e, struct err *err)
{
	if (!conn->looked_up || conn->peer.access == API_FULL)
		return err_set(err, 403, "Forbidden");
	if (conn->lookup_error)
		return err_set(err, 503, "%s", conn->lookup_error);
	return logins_authorize(conn->server->logins, &conn->peer, e->operation, e->path, err) < 0
		       ? 403
		       : 0;
}

/* Of two members with one name, the first counts here and the last in confluent. */
static bool message_is_ambiguous(const json *message)
{
	static const char *const names[] = {"operation", "path", "parameters"};
	const json *it;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		unsigned n = 0;

		json_foreach (it, message)
			n += text_eq(json_name(it), names[i]);
		if (n > 1)
			return true;
	}
	return false;
}

/* True: the message may go to the console's confluent. It would get there unchanged, so it may neither name a file
 * nor start another session (api/hardware.c). */
static bool conn_check_in_console(struct api_conn *conn, const json *message)
{
	static const char *const controls[] = {
		"break", "pause", "reopen", "resize", "resume", "stop", NULL};
	struct err err = {"Forbidden"};
	struct envelope e;
	const json *it;
	int code = 403;

	if (text_is_among(json_text(json_get(message, "operation")), controls))
		return true;
	if (envelope_parse(message, &e, NULL) == 0 && e.kind == ENVELOPE_REQUEST &&
		!text_eq(e.operation, "start")) {
		if (conn_look_up(conn, &e))
			return false;
		code = conn_check_role(conn, &e, &err);
	}
	json_foreach (it, json_get(message, "parameters")) {
		if (api_parameter_names_file(it))
			code = 403;
	}
	if (code == 0)
		return true;
	if (code == 403)
		audit_forbidden(conn->server, &conn->peer, message);
	conn_send_error(conn, code, err.text);
	return false;
}

/* ---- requests ---- */

static void conn_serve_collective(struct api_conn *conn, const struct envelope *e)
{
	struct api_server *server = conn->server;

	if (!conn_is_allowed(conn, e))
		api_request_error(conn->current, 403, REFUSAL);
	else if (!server->handlers.collective)
		api_request_error(conn->current, 400, "Collective mode not enabled on this system");
	else
		server->handlers.collective(conn->current, e->operation, e->body, server->arg);
}

/* The server answers the path /version itself. False: it is another one, for api_handlers.resource. */
static bool conn_serve_version(struct api_request *req, const char *operation, const char *path)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err text;
	json *value;

	if (!text_eq(path, "/version") && !text_eq(path, "/version/"))
		return false;
	if (!text_eq(operation, "retrieve")) {
		err_set(&text, 0, "Bad Request - operation '%s' is not possible here",
			text_printable(operation, strlen(operation), shown));
		api_request_error(req, 400, text.text);
		return true;
	}
	value = json_new_object_with("value", json_new_str(PACKAGE_VERSION));
	api_request_reply(req, json_new_object_with("version", value));
	api_request_done(req);
	return true;
}

static void conn_serve_resource(struct api_conn *conn, const struct envelope *e)
{
	struct api_server *server = conn->server;
	struct err err = {""};
	int code = conn_check_role(conn, e, &err);

	conn->current->peer.login.granted = code == 0;
	if (*e->path != '/')
		api_request_error(conn->current, 400, "Bad Request - the path must begin with /");
	else if (code && !conn_is_allowed(conn, e))
		api_request_error(conn->current, code, err.text);
	else if (server->draining)
		api_request_error(conn->current, 500, "collectived is stopping");
	else if (conn_serve_version(conn->current, e->operation, e->path))
		return;
	else if (!server->handlers.resource)
		api_request_error(conn->current, 404, "Target not found");
	else
		server->handlers.resource(
			conn->current, e->operation, e->path, e->body, server->arg);
}

/* A client of `collective on --here` may also read, since the tools list their nodes first. */
static bool conn_is_allowed_here(const struct api_conn *conn, const struct envelope *e)
{
	const struct api_handlers *handlers = &conn->server->handlers;

	/* Readers may ask for a dry run of a rebalance. A real one is audited, and would change attributes. */
	if (e->kind == ENVELOPE_COLLECTIVE)
		return handlers->readable && handlers->readable(e->operation) &&
		       !(handlers->audited && handlers->audited(e->operation, e->body, false));
	return text_eq(e->operation, "retrieve") ||
	       api_hardware_is_possible_here(e->operation, e->path);
}

static bool envelope_asks_status(const struct envelope *e)
{
	static const char *const operations[] = {"show", "status", "working", NULL};

	return e->kind == ENVELOPE_COLLECTIVE && text_is_among(e->operation, operations);
}

static void conn_refuse_spare(struct api_conn *conn)
{
	server_note_over_limit(conn->server, conn->peer.name);
	api_request_error(conn->current, 503, API_TOO_MANY);
	if (!conn->closing && !conn->broken)
		conn_finish(conn);
}

/* Takes the message. */
static void conn_handle_message(struct api_conn *conn, json *message)
{
	struct envelope e;
	struct err err = {""};
	int rc = envelope_parse(message, &e, &err);

	if (rc == 0 && conn_look_up(conn, &e)) {
		json_wipe(message);
		return;
	}
	if (rc == 0 && conn->peer.access == API_NONE) {
		audit_forbidden(conn->server, &conn->peer, message);
		conn_refuse_without_access(conn, &e);
	} else if (rc == 0 && e.kind != ENVELOPE_LOGIN) {
		request_new(conn, &e, TAKE(message));
		if (conn->refusal)
			api_request_error(conn->current, 503, conn->refusal);
		else if (conn->peer.spare && !envelope_asks_status(&e))
			conn_refuse_spare(conn);
		else if (conn->peer.here && conn->peer.access != API_FULL)
			api_request_error(conn->current, 403,
				"collective on --here may only be used by root");
		else if (conn->peer.here && !conn_is_allowed_here(conn, &e))
			api_request_error(conn->current, 403, API_HERE_ONLY);
		else if (e.kind == ENVELOPE_COLLECTIVE)
			conn_serve_collective(conn, &e);
		else
			conn_serve_resource(conn, &e);
	} else {
		conn_bad_request(conn, rc < 0 ? err.text : "already authenticated");
		if (conn->peer.access == API_NONE && --conn->tries == 0)
			conn_finish(conn);
	}
	json_wipe(message);
}

static void conn_pass_frame(struct api_conn *conn, const struct frame *frame)
{
	audit_passed(api_peer_person(&conn->peer), conn->peer.name, frame);
	conn->current->hooks.frame(frame, conn->current->hooks_arg);
}

static void conn_handle_frame(struct api_conn *conn, struct frame *frame)
{
	CLEANUP(json_wipep) json *message = NULL;
	struct err err = {""};

	if (frame->type == FRAME_FD) {
		conn_take_file(conn, frame);
		return;
	}
	if (conn->current && (conn->peer.access == API_FULL || frame->type == FRAME_TEXT)) {
		conn_pass_frame(conn, frame);
		return;
	}
	if (!conn->looked_up)
		conn->messages++;
	if (frame->type == FRAME_TEXT) {
		conn_bad_request(conn, NULL);
		return;
	}
	if (json_parse(frame->body, frame->len, &message, &err) < 0) {
		conn_refuse(conn, 400, err.text);
		return;
	}
	if (conn->peer.access != API_FULL && message_is_ambiguous(message))
		conn_refuse(conn, 400, "operation, path or parameters appear twice");
	else if (!conn->current)
		conn_handle_message(conn, TAKE(message));
	else if (conn_check_in_console(conn, message))
		conn_pass_frame(conn, frame);
}

/* True: the next frame may be handled. While a request is open, its handler may take the client's next frames. */
static bool conn_is_ready(const struct api_conn *conn)
{
	const struct api_request *current = conn->current;

	if (conn->broken || conn->closing || conn->lookup)
		return false;
	if (current)
		return current->hooks.frame && !current->holding;
	return stream_queued(conn->stream) <= API_CONGESTED;
}

/* True: complete frames may be left in `in`. */
static bool conn_pump_frames(struct api_conn *conn)
{
	usec_t until = loop_now(conn->server->loop) + SLICE;
	struct frame frame;
	struct err err = {""};

	for (int i = 0; i < FRAMES_MAX && conn_is_ready(conn); i++) {
		int rc;

		if (i && loop_now(conn->server->loop) > until)
			break;
		rc = frame_get(&conn->in, request_max[peer_limits(&conn->peer)], &frame, &err);
		if (rc == 0)
			return false;
		if (rc == -ESHUTDOWN) {
			conn_finish(conn);
			return false;
		}
		if (rc < 0) {
			conn_refuse(conn, 400, err.text);
			return false;
		}
		conn_handle_frame(conn, &frame);
		if (conn->lookup)
			break;
		conn->looked_up = false;
		/* The frame may have contained the token of an invitation. */
		mem_wipe(conn->in.data + FRAME_HEADER, frame.len);
		frame_drop(&conn->in, &frame);
	}
	if (conn_is_ready(conn))
		loop_defer_schedule(conn->pump);
	return true;
}

/* Updates api_server.unhandled, and frees the buffer after a long request. */
static void conn_count_unhandled(struct api_conn *conn)
{
	if (conn->closing || (!conn->in.len && conn->in.cap > SHORT))
		buf_wipe(&conn->in);
	conn->server->unhandled += conn->in.cap - conn->unhandled;
	conn->unhandled = conn->in.cap;
}

static void conn_on_pump(void *arg)
{
	struct api_conn *conn = arg;
	bool frames_left = conn_pump_frames(conn);
	bool full = conn->in.len > BACKLOG || stream_descriptors_full(conn->stream);

	if (conn->broken) {
		conn_free(conn);
		return;
	}
	conn_count_unhandled(conn);
	stream_pause(conn->stream, frames_left && !conn->closing && full);
}

static void conn_on_readable(struct buf *received, void *arg)
{
	struct api_conn *conn = arg;
	int rc = 0;

	if (!conn->closing && !conn->broken)
		rc = buf_add(&conn->in, received->data, received->len);
	buf_consume(received, received->len);
	conn_count_unhandled(conn);
	if (rc < 0)
		conn_refuse(conn, 400, "too much pipelined input");
	else if (conn->server->unhandled > UNHANDLED_MAX &&
		 conn->in.len > (conn->peer.access == API_FULL ? SHORT_OF_ROOT : SHORT))
		conn_refuse(
			conn, 500, "collectived is receiving too many long requests, try again");
	stream_pause(conn->stream, true);
	loop_defer_schedule(conn->pump);
}

static void conn_on_drained(void *arg)
{
	struct api_conn *conn = arg;

	if (conn->current && conn->current->hooks.drained)
		conn->current->hooks.drained(conn->current->hooks_arg);
	loop_defer_schedule(conn->pump);
}

static void conn_on_closed(int rc, const char *why, void *arg)
{
	struct api_conn *conn = arg;

	if (rc < 0)
		log_debug("api", "%s closed: %s", stream_peer(conn->stream), why);
	conn_free(conn);
}

int conn_new(struct api_server *server, int fd, const struct api_peer *peer, const char *refusal,
	struct err *err)
{
	const struct stream_limits limits = {.receive = RECEIVE_MAX,
		.send = SEND_MAX,
		.descriptors = peer->access == API_FULL || peer->login.has_role};
	static const struct stream_ops ops = {
		.readable = conn_on_readable,
		.drained = conn_on_drained,
		.closed = conn_on_closed,
	};
	struct api_conn *conn = xcalloc(1, sizeof(*conn));
	int rc;

	conn->server = server;
	conn->peer = *peer;
	conn->tries = TRIES_MAX;
	conn->greeted_at = loop_now(server->loop);
	list_init(&conn->files);
	/* Room for the longest request, and for what one wake-up may receive beyond BACKLOG. */
	buf_init(&conn->in, FRAME_HEADER + FRAME_REQUEST_MAX + BACKLOG + 2 * RECEIVE_MAX);
	rc = stream_new(&conn->stream, server->loop, fd, NULL, &limits, &ops, conn, err);
	if (rc < 0) {
		free(conn);
		return rc;
	}
	conn->refusal = xstrdup_null(refusal);
	conn->pump = loop_low_priority_new(server->loop, conn_on_pump, conn);
	list_add_tail(&server->conns, &conn->link);
	server_count(server, peer, 1);
	server->counters.connections++;
	conn_greet(conn);
	return 0;
}

void conn_free(struct api_conn *conn)
{
	struct api_request *current = conn->current;
	void (*release)(void *kept) = conn->release;
	void *kept = conn->kept;

	/* Most clients leave without a request when the greeting refuses them. */
	if (conn->peer.access == API_NONE && !conn->messages)
		audit_forbidden(conn->server, &conn->peer, NULL);
	trail_close(conn);
	list_del(&conn->link);
	server_count(conn->server, &conn->peer, -1);
	conn->server->counters.connections--;
	login_cancel(conn->lookup);
	free(conn->lookup_error);
	loop_defer_free(conn->pump);
	stream_free(conn->stream);
	conn_free_files(conn);
	conn->closing = true;
	conn_count_unhandled(conn);
	free(conn->refusal);
	free(conn);
	if (current)
		request_cancel(current);
	if (kept)
		release(kept);
}

void conn_wake(struct api_conn *conn)
{
	loop_defer_schedule(conn->pump);
}

void conn_request_ended(struct api_conn *conn, const struct api_request *req)
{
	conn->current = NULL;
	if (req->last && !conn->broken)
		conn_finish(conn);
	/* after a half-close, confluent's own client would fail */
	if (req->hang_up && !conn->broken)
		stream_hang_up(conn->stream, GRACE);
	loop_defer_schedule(conn->pump);
}
