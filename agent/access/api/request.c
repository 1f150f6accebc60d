/*
 * struct api_request, as handlers use it (api/server.h).
 *
 * When the client goes away, the request loses its connection: replies are dropped, and the request still counts
 * against the limit of connections until its handler ends it.
 */
#include "config.h"
#include "api/conn.h"

#include <assert.h>

#include "api/video.h"
#include "base/mem.h"

void request_new(struct api_conn *conn, const struct envelope *e, json *message)
{
	struct api_request *req = xcalloc(1, sizeof(*req));

	list_init(&req->link);
	req->server = conn->server;
	req->conn = conn;
	req->peer = conn->peer;
	req->kind = e->kind;
	/* As upstream: a connection that begins with a collective message ends with its answer. */
	req->last = e->kind == ENVELOPE_COLLECTIVE && conn->messages == 1;
	req->message = message;
	conn->current = req;
	conn->server->counters.requests++;
}

void request_cancel(struct api_request *req)
{
	req->conn = NULL;
	req->server->counters.cancelled++;
	server_count(req->server, &req->peer, 1);
	list_add_tail(&req->server->abandoned, &req->link);
	if (req->hooks.cancelled)
		req->hooks.cancelled(req->hooks_arg);
}

const struct api_peer *api_request_peer(const struct api_request *req)
{
	return &req->peer;
}

static void request_annotate(const struct api_server *server, json *value)
{
	if (server && server->handlers.annotate)
		server->handlers.annotate(value, server->arg);
}

void api_request_reply(struct api_request *req, json *value)
{
	if (req->kind == ENVELOPE_COLLECTIVE) {
		audit_request(req, 500, json_text(json_get(value, "error")));
		if (!req->answered)
			request_annotate(req->server, value);
		req->answered = true;
		value = envelope_new_collective(value);
	}
	if (req->conn)
		conn_send(req->conn, value);
	else
		json_wipe(value);
}

void api_request_error(struct api_request *req, int code, const char *text)
{
	if (code >= 500 && req->conn && api_request_resumes_console(req)) {
		request_resume_later(req, text);
		return;
	}
	if (code == 403 && req->server && !req->audited) {
		audit_forbidden(req->server, &req->peer, req->message);
		req->audited = true;
	}
	audit_request(req, code, text);
	if (req->kind == ENVELOPE_COLLECTIVE) {
		json *value = json_new_object();

		json_set_str(value, "error", text);
		api_request_reply(req, value);
	} else {
		api_video_announce_error(req, code, text);
		api_request_reply(req, envelope_new_error(code, text));
	}
	api_request_done(req);
}

void api_request_done(struct api_request *req)
{
	struct api_conn *conn = req->conn;
	json *done;

	audit_request(req, 0, NULL);
	if (conn && !req->last) {
		done = envelope_new_done();
		if (req->stale)
			json_set(done, "stale", TAKE(req->stale));
		if (req->kind != ENVELOPE_COLLECTIVE)
			request_annotate(req->server, done);
		conn_send(conn, done);
	}
	if (conn)
		conn_request_ended(conn, req);
	else if (req->server)
		server_count(req->server, &req->peer, -1);
	list_del(&req->link);
	json_free(req->stale);
	json_wipe(req->message);
	free(req);
}

struct api_server *api_request_server(const struct api_request *req)
{
	return req->server;
}

const json *api_request_message(const struct api_request *req)
{
	return req->message;
}

void api_request_forward(struct api_request *req, const struct frame *frame)
{
	if (req->conn)
		conn_forward(req->conn, frame);
}

void api_request_hang_up(struct api_request *req)
{
	req->last = req->hang_up = true;
	api_request_done(req);
}

void api_request_hold(struct api_request *req, bool hold)
{
	req->holding = hold;
	if (!hold && req->conn)
		conn_wake(req->conn);
}

void **api_request_keep(struct api_request *req, void (*release)(void *kept))
{
	assert(req->conn);
	req->conn->release = release;
	return &req->conn->kept;
}

void api_request_watch(struct api_request *req, const struct api_request_hooks *hooks, void *arg)
{
	req->hooks = *hooks;
	req->hooks_arg = arg;
	if (hooks->frame && req->conn)
		conn_wake(req->conn);
}

bool api_request_congested(const struct api_request *req)
{
	return req->conn && stream_queued(req->conn->stream) > API_CONGESTED;
}

void api_request_stale(struct api_request *req, usec_t age, int64_t revision)
{
	json_free(req->stale);
	req->stale = json_new_object();
	json_set_seconds(req->stale, "age", age);
	json_set_number(req->stale, "revision", revision);
}
