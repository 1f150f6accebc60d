/*
 *     WAITING (between attempts) <-> STARTING (sent, not answered) -> OPEN
 *                                              |
 *                                              +-> REFUSED (the rest of an error is passed on)
 *
 * An attempt fails when the manager can't be reached, or does not have the node yet (404). Then the node's present
 * manager is looked up again after RETRY, or after RETRY_LATE once relay_config.patience has passed.
 */
#include "config.h"
#include "hardware/session.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "hardware/lines.h"
#include "hardware/program.h"
#include "hardware/relay.h"
#include "hardware/tunnel.h"
#include "io/loop.h"
#include "wire/envelope.h"

#define RETRY	      (100 * USEC_PER_MSEC)
#define RETRY_LATE    (2 * USEC_PER_SEC)
#define NOTICE_PERIOD (10 * USEC_PER_SEC)
#define FORBIDDEN     403
#define NOT_FOUND     404
#define SERVER_ERROR  500
#define UNAVAILABLE   503

enum session_state { WAITING, STARTING, OPEN, REFUSED };

struct session {
	struct list link;
	const struct relay_config *config;
	struct lines *lines;
	struct api_hardware_part *part;
	struct api_request *req;
	enum session_state state;
	struct line *line; /* NULL: WAITING */
	struct loop_timer *retry;
	usec_t until;
	bool resumed;	  /* the client has had this console open before */
	bool answered;	  /* it was told that the console has started, before that was true */
	struct err shown; /* the last error on its screen */
	usec_t next_notice;
};

/* ---- a resumed console that is not open yet ---- */

static void session_answer(struct session *s)
{
	json *started;

	if (!s->resumed || s->answered || s->state == OPEN || s->state == REFUSED)
		return;
	s->answered = true;
	started = json_new_object();
	json_set_number(started, "started", 1);
	api_request_reply(s->req, started);
}

static void session_show_error(struct session *s, const struct err *why, usec_t now)
{
	CLEANUP(freep) char *text = NULL;

	if (now < s->next_notice || text_eq(why->text, s->shown.text))
		return;
	s->shown = *why;
	s->next_notice = now + NOTICE_PERIOD;
	text = xasprintf("\r\n[waiting for the console: %s]\r\n", why->text);
	api_request_forward(
		s->req, &(struct frame){.type = FRAME_TEXT, .body = text, .len = strlen(text)});
}

/* ---- the end ---- */

static void session_free(struct session *s)
{
	list_del(&s->link);
	if (s->line)
		line_free(s->line);
	loop_timer_free(s->retry);
	api_hardware_parts_free(s->part, 1);
	free(s);
}

/* The client's connection ends with the session. */
static void session_hang_up(struct session *s)
{
	struct api_request *req = s->req;

	session_answer(s);
	session_free(s);
	api_request_hang_up(req);
}

/* The client can send other requests. */
static void session_done(struct session *s)
{
	struct api_request *req = s->req;

	session_free(s);
	api_request_done(req);
}

static void session_fail(struct session *s, const char *why)
{
	api_request_reply(s->req, envelope_new_error(UNAVAILABLE, why));
	session_done(s);
}

/* The attempt has failed. why may belong to the line. */
static void session_try_again(struct session *s, const char *why)
{
	const usec_t now = loop_now(s->config->backend.loop);
	const bool late = now >= s->until;
	struct err text = {""};

	err_set(&text, 0, "%s", why);
	if (s->line)
		line_free(TAKE(s->line));
	s->state = WAITING;
	/* the node may have another manager by now */
	if (late && s->config->quorum && !s->config->quorum(s->config->arg) &&
		!strstr(text.text, PROGRAM_NO_QUORUM))
		err_wrap(&text, 0, "%s has no quorum", s->config->backend.name);
	if (late && !s->resumed) {
		session_fail(s, text.text);
		return;
	}
	if (late) {
		session_answer(s);
		session_show_error(s, &text, now);
		/* what was typed that long ago is dropped */
		api_request_hold(s->req, false);
	}
	loop_timer_after(s->retry, late ? RETRY_LATE : RETRY);
}

/* ---- frames ---- */

/* The answer to the start. False: the frame is not for the client. */
static bool session_started(struct session *s, const json *message)
{
	const char *text = "Target not found";
	int64_t code;

	if (json_i64(message, "errorcode", &code, NULL) < 0) {
		s->state = OPEN;
		api_request_hold(s->req, false);
		return !s->answered || !json_get(message, "started");
	}
	/* The agent has allowed the console. Confluent reads the rules only when it starts, and may have older ones. */
	if (code == FORBIDDEN && s->part->identity == API_AS_USER_IF_POSSIBLE) {
		s->part->identity = API_AS_AGENT;
		line_free(TAKE(s->line));
		s->state = WAITING;
		loop_timer_after(s->retry, 0);
		return false;
	}
	if (code != NOT_FOUND && !s->answered && !(s->resumed && code >= SERVER_ERROR)) {
		s->state = REFUSED;
		return true;
	}
	(void)json_str(message, "error", &text, NULL);
	session_try_again(s, text);
	return false;
}

/* True: the frame was handled here, and the session may be gone. */
static bool session_handle(struct session *s, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = NULL;

	if (s->state == OPEN || frame->type != FRAME_JSON ||
		json_parse(frame->body, frame->len, &message, NULL) < 0)
		return false;
	if (s->state == STARTING)
		return !session_started(s, message);
	if (!json_get(message, "_requestdone"))
		return false;
	session_done(s);
	return true;
}

/* The old manager of the node ends the console so; what follows would only confuse. */
static bool session_is_over(const struct frame *frame)
{
	static const char deleting[] = "{\"deleting\"";

	return frame->type == FRAME_JSON && frame->len >= strlen(deleting) &&
	       memcmp(frame->body, deleting, strlen(deleting)) == 0;
}

static void session_on_frame(const struct frame *frame, void *arg)
{
	struct session *s = arg;

	if (session_handle(s, frame))
		return;
	if (session_is_over(frame)) {
		session_hang_up(s);
		return;
	}
	api_request_forward(s->req, frame);
	if (api_request_congested(s->req))
		backend_pause(s->line->backend, true);
}

static void session_on_closed(int rc, const char *why, void *arg)
{
	struct session *s = arg;
	struct err text = {""};

	line_explain(s->line, rc, why, &text);
	if (s->state == OPEN)
		session_hang_up(s);
	else if (s->state == REFUSED)
		session_done(s);
	else
		session_try_again(s, text.text);
}

/* The manager has taken what the client has sent. */
static void session_on_backend_drained(void *arg)
{
	struct session *s = arg;

	if (s->state == OPEN)
		api_request_hold(s->req, false);
}

/* ---- the client ---- */

/* While the console is not open, input is dropped, and a request gets the error. */
static void session_refuse(struct session *s, const struct frame *frame)
{
	CLEANUP(json_wipep) json *message = NULL;
	const char *operation;

	if (frame->type != FRAME_JSON || json_parse(frame->body, frame->len, &message, NULL) < 0)
		return;
	operation = json_text(json_get(message, "operation"));
	if (text_eq(operation, "stop")) {
		session_hang_up(s);
	} else if (text_eq(operation, "retrieve") || text_eq(operation, "update")) {
		api_request_reply(
			s->req, envelope_new_error(UNAVAILABLE, "the console is not open"));
		api_request_reply(s->req, envelope_new_done());
	}
}

static void session_on_client_frame(const struct frame *frame, void *arg)
{
	struct session *s = arg;

	if (s->state != OPEN)
		session_refuse(s, frame);
	else if (backend_send(s->line->backend, frame->type, frame->body, frame->len, NULL) < 0)
		session_hang_up(s);
	else if (backend_queued(s->line->backend) > TUNNEL_CONGESTED)
		api_request_hold(s->req, true);
}

static void session_on_drained(void *arg)
{
	struct session *s = arg;

	if (s->line)
		backend_pause(s->line->backend, false);
}

static void session_on_cancelled(void *arg)
{
	session_done(arg);
}

/* ---- attempts ---- */

/* A confluent that follows can open a shell on any node, so one that was given to this member stays here. */
static bool session_find_member(const struct session *s, char ret[NAME_MAX_LEN + 1])
{
	const struct relay_config *config = s->config;
	CLEANUP(freep) char *shell = xasprintf("/nodes/%s/shell/", s->part->nodes[0]);

	if (config->follows && text_starts(s->part->path, shell) &&
		text_eq(s->part->manager, config->backend.name)) {
		snprintf(ret, NAME_MAX_LEN + 1, "%s", config->backend.name);
		return true;
	}
	return config->manager(s->part->nodes[0], ret, config->arg);
}

static void session_on_retry(void *arg)
{
	static const struct program_ops ops = {
		.frame = session_on_frame,
		.drained = session_on_backend_drained,
		.closed = session_on_closed,
	};
	struct session *s = arg;
	const char *node = s->part->nodes[0];
	char manager[NAME_MAX_LEN + 1];
	struct err err = {""}, text = {""};
	int rc;

	if (!session_find_member(s, manager)) {
		err_set(&text, 0,
			"no member manages %s: choose one with nodeattrib %s "
			"collective.manager=MEMBER",
			node, node);
		s->until = 0;
		session_try_again(s, text.text);
		return;
	}
	s->state = STARTING;
	s->line = lines_take(s->lines, manager, s->part->identity, &ops, s);
	rc = line_send(s->line, s->req, s->part, &err);
	if (rc == 0)
		return;
	line_explain(s->line, rc, err.text, &text);
	/* a new console on a member without quorum: its user would wait for nothing */
	if (rc == -EAGAIN && !s->resumed)
		session_fail(s, text.text);
	else
		session_try_again(s, text.text);
}

/* Confluent writes the user of the connection into a console's log. A shell has the user in its ID instead. */
static void session_choose_identity(struct session *s)
{
	CLEANUP(freep) char *console = xasprintf("/nodes/%s/console/", s->part->nodes[0]);

	if (api_request_peer(s->req)->login.granted && s->part->identity == API_AS_AGENT &&
		text_starts(s->part->path, console))
		s->part->identity = API_AS_USER_IF_POSSIBLE;
}

void sessions_end(struct list *sessions)
{
	struct session *s;

	while ((s = list_first(sessions, struct session, link)))
		session_hang_up(s);
}

void session_start(const struct relay_config *config, struct list *sessions, struct lines *lines,
	struct api_hardware_request *request)
{
	static const struct api_request_hooks hooks = {
		.cancelled = session_on_cancelled,
		.drained = session_on_drained,
		.frame = session_on_client_frame,
	};
	struct session *s;

	if (request->n != 1 || request->parts->n != 1) {
		api_hardware_parts_free(request->parts, request->n);
		api_request_error(
			request->req, 400, "Bad Request - a session requires exactly one node");
		return;
	}
	s = xcalloc(1, sizeof(*s));
	s->config = config;
	s->lines = lines;
	s->part = request->parts;
	s->req = request->req;
	s->until = usec_add(loop_now(config->backend.loop), config->patience);
	s->retry = loop_timer_new(config->backend.loop, "console", session_on_retry, s);
	s->resumed = api_request_resumes_console(s->req);
	session_choose_identity(s);
	list_add_tail(sessions, &s->link);
	api_request_hold(s->req, true);
	api_request_watch(s->req, &hooks, s);
	loop_timer_after(s->retry, 0);
}
