/*
 * A request has a part for each manager, or for each file of each manager if the nodes have different files. The parts of
 * a manager wait in a queue. A part ends when its program has sent the end of its answer, or when the connection has
 * failed. Each event ends with relay_advance(), which begins further parts, and ends the request after the last one. If
 * the client goes away first, the connections whose answer is outstanding are closed.
 *
 * Frames are parsed to find the end and the nodes that were answered, but sent on as they came. What has no node in it
 * comes from each program and is sent once.
 *
 * An error without a node becomes an error of each node that its part has left unanswered: some of confluent's commands
 * show no others. The original is sent last, because some commands stop at it, and some take their exit status from it.
 * Only if all programs reject the request itself, as after a typing error, is the original all that the client gets.
 */
#include "config.h"
#include "hardware/relay.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/file.h"
#include "api/outlets.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "hardware/lines.h"
#include "hardware/session.h"
#include "hardware/video.h"
#include "io/loop.h"
#include "wire/envelope.h"

#define BAD_REQUEST  400
#define SERVER_ERROR 500
#define UNAVAILABLE  503
/* Longer frames are sent on without parsing, which would take too long. They are neither an end nor the same from each
 * program. */
#define PARSED_MAX ((size_t)256 << 10)
#define SEEN_MAX   4096
#define ERRORS_MAX 16
/* A running part takes a stream, and the streams to many managers may share the connection to one forwarder. Beyond the
 * limit of the request, each manager still gets one part at a time. */
#define MANAGER_PARTS_MAX 8
#define REQUEST_PARTS_MAX 64

struct relay {
	struct relay_config config;
	struct api_hardware api;
	struct list requests; /* struct relay_request.link */
	struct list sessions;
	struct list lines; /* of all clients */
	struct relay_totals totals;
};

/* The parts of one manager. */
struct relay_queue {
	size_t next, end; /* these parts have not begun */
	size_t running;
	char *failure; /* why they fail without an attempt; NULL: they are sent */
};

struct relay_part {
	struct relay_request *request;
	struct relay_queue *queue;
	struct api_hardware_part *spec;
	struct line *line; /* NULL: waiting, ended, or refused */
	bool begun;	   /* a part of the answer has arrived */
	bool *answered;	   /* parallel to spec->nodes */
	char *error;	   /* the program's first error without a node; NULL: none */
	int code;	   /* of that error */
	bool rejected;	/* the error blames the request, so the part waits for the other answers */
	bool ending;	/* the client is getting what the program has left out */
	char *refusal;	/* for each node that was not answered; NULL: none */
	size_t refused; /* up to this node */
};

struct relay_request {
	struct list link;
	struct relay *relay;
	usec_t began;
	struct api_request *req;
	struct api_hardware_request spec;
	struct lines *lines;
	struct relay_part *parts;
	struct relay_queue *queues;
	size_t n_queues;
	const char *file;	  /* the parameter "filename"; NULL: none */
	size_t open;		  /* parts that have not ended */
	size_t running;		  /* those of them that have begun */
	size_t rejected;	  /* those of them that are rejected */
	json *errors[ERRORS_MAX]; /* without a node; they are sent last */
	size_t n_errors;
	uint64_t *seen; /* hashes of what was sent without a node */
	size_t n_seen;
	bool paused;
	bool failed;
	bool aborted; /* there is no time to wait for the client */
};

/* ---- the end ---- */

static void relay_request_free(struct relay_request *r)
{
	list_del(&r->link);
	for (size_t i = 0; i < r->spec.n; i++) {
		free(r->parts[i].answered);
		free(r->parts[i].refusal);
		free(r->parts[i].error);
	}
	for (size_t i = 0; i < r->n_queues; i++)
		free(r->queues[i].failure);
	for (size_t i = 0; i < r->n_errors; i++)
		json_free(r->errors[i]);
	free(r->queues);
	free(r->seen);
	free(r->parts);
	api_hardware_parts_free(r->spec.parts, r->spec.n);
	free(r);
}

static void relay_part_end(struct relay_part *part)
{
	part->queue->running--;
	part->request->running--;
	part->request->open--;
}

static void relay_request_end(struct relay_request *r)
{
	struct api_request *req = r->req;

	for (size_t i = 0; i < r->n_errors; i++)
		api_request_reply(req, TAKE(r->errors[i]));
	histogram_add(
		&r->relay->totals.durations, loop_now(r->relay->config.backend.loop) - r->began);
	r->relay->totals.failed += r->failed;
	relay_request_free(r);
	api_request_done(req);
}

/* ---- errors ---- */

static bool relay_is_congested(const struct relay_request *r)
{
	return !r->aborted && api_request_congested(r->req);
}

/* Sends the refusal for each node of the part that was not answered. There may be many thousand, so the frames are written as
 * text; names of nodes need no escaping (base/name.h). False: the client has to read first. */
static bool relay_part_refuse(struct relay_part *part)
{
	struct relay_request *r = part->request;
	const struct api_hardware_part *spec = part->spec;

	for (; part->refused < spec->n; part->refused++) {
		struct buf b = BUF_INIT(9 * ERR_TEXT_MAX);

		if (part->answered[part->refused])
			continue;
		if (relay_is_congested(r))
			return false;
		if (buf_printf(&b, "{\"databynode\":{\"%s\":%s}}", spec->nodes[part->refused],
			    part->refusal) == 0)
			api_request_forward(r->req,
				&(struct frame){.type = FRAME_JSON, .body = b.data, .len = b.len});
		buf_done(&b);
	}
	return true;
}

/* False: the client has to read first. */
static bool relay_part_complete_outlets(struct relay_part *part)
{
	struct relay_request *r = part->request;

	while (!relay_is_congested(r)) {
		const char *node;
		json *answer = api_outlets_next_missing(part->spec->outlets, &node);

		if (!answer)
			return true;
		if (r->spec.by_node)
			answer = json_new_object_with(
				"databynode", json_new_object_with(node, answer));
		api_request_reply(r->req, answer);
	}
	return false;
}

/* Sends what the program has left out, as fast as the client reads, and then ends the part. */
static void relay_part_finish(struct relay_part *part)
{
	part->ending = true;
	if (part->refusal && !relay_part_refuse(part))
		return;
	if (part->spec->outlets && !relay_part_complete_outlets(part))
		return;
	part->ending = false;
	relay_part_end(part);
}

static void relay_part_fail_nodes(struct relay_part *part, int code, const char *text)
{
	const struct api_hardware_part *spec = part->spec;
	CLEANUP(json_freep) json *error = json_new_object();
	struct buf refusal = BUF_INIT(8 * ERR_TEXT_MAX);

	json_set_number(error, "errorcode", code);
	json_set_str(error, "error", text);
	if (json_print(error, &refusal) < 0)
		abort(); /* a text of ERR_TEXT_MAX fits */
	part->refusal = buf_take(&refusal);
	for (size_t i = 0; spec->outlets && i < spec->n; i++) {
		if (!part->answered[i])
			api_outlets_note(spec->outlets, spec->nodes[i], error);
	}
	relay_part_finish(part);
}

/* Takes an error for all nodes of the part, and ends it. */
static void relay_part_fail(struct relay_part *part, const char *text)
{
	struct relay_request *r = part->request;

	r->failed = true;
	if (r->spec.by_node) {
		relay_part_fail_nodes(part, UNAVAILABLE, text);
		return;
	}
	api_request_reply(r->req, envelope_new_error(UNAVAILABLE, text));
	relay_part_end(part);
}

/* ---- answers ---- */

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void relay_part_note(struct relay_part *part, const char *name)
{
	const struct api_hardware_part *spec = part->spec;
	char **found;

	if (!spec->n)
		return;
	found = bsearch(&name, spec->nodes, spec->n, sizeof(*spec->nodes), compare_names);
	if (found)
		part->answered[found - spec->nodes] = true;
}

/* The answer about a job names its node in a path: {"created":"nodes/n1/media/uploads/1"}. */
static void relay_part_note_job(struct relay_part *part, const json *path)
{
	const char *rest = json_text(path) ? text_after(json_text(path), "nodes/") : NULL;
	CLEANUP(freep) char *name = rest ? xstrndup(rest, strcspn(rest, "/")) : NULL;

	if (name)
		relay_part_note(part, name);
}

/* True: another program has sent the same already. Errors are compared by their words in any order, because each confluent
 * lists names in an order of its own. */
static bool relay_is_repeated(
	struct relay_request *r, const json *message, const struct frame *frame)
{
	static const struct hash_key key = {0, 0};
	const char *text = frame->body;
	bool error = json_get(message, "errorcode") != NULL;
	uint64_t hash = 0;

	if (r->spec.n < 2)
		return false;
	for (size_t i = 0, word = 0; i <= frame->len; i++) {
		if (i == frame->len || (error && strchr(" ,'\"()[]{}", text[i]))) {
			hash += hash_bytes(&key, text + word, i - word);
			word = i + 1;
		}
	}
	for (size_t i = 0; i < r->n_seen; i++) {
		if (r->seen[i] == hash)
			return true;
	}
	if (r->n_seen == SEEN_MAX)
		return false;
	r->seen = xgrow(r->seen, r->n_seen, sizeof(*r->seen));
	r->seen[r->n_seen++] = hash;
	return false;
}

static void relay_pause(struct relay_request *r, bool paused)
{
	r->paused = paused;
	for (size_t i = 0; i < r->spec.n; i++) {
		if (r->parts[i].line)
			backend_pause(r->parts[i].line->backend, paused);
	}
}

/* Keeps an error without a node for the end of the part, and for that of the request. */
static void relay_part_keep_error(
	struct relay_part *part, const json *message, const struct frame *frame)
{
	struct relay_request *r = part->request;
	const char *text = json_text(json_get(message, "error"));
	struct err err = {""};
	int64_t code;

	if (json_i64(message, "errorcode", &code, NULL) < 0)
		code = SERVER_ERROR;
	/* The client's noderange is valid: this program lacks a node, and so answers for none. */
	if (text_starts(text, "Target not found - Invalid Noderange")) {
		code = UNAVAILABLE;
		r->failed = true;
	} else if (r->n_errors < ERRORS_MAX && !relay_is_repeated(r, message, frame)) {
		r->errors[r->n_errors++] = json_clone(message);
	}
	if (part->error)
		return;
	err_set(&err, 0, "%s: %s", part->line->member, text);
	part->error = xstrdup(err.text);
	part->code = (int)code;
}

static void relay_reply_own_item(struct relay_request *r, const char *href)
{
	const char *rest = text_after(href, api_request_peer(r->req)->user);

	if (rest && *rest == ':')
		api_request_reply(r->req, envelope_new_item(rest + 1));
}

/* Confluent does not say which node a socket is for, but the role of each viewer is checked for that node. */
static void relay_part_offer_video(const struct relay_part *part, const char *session)
{
	struct relay_request *r = part->request;
	json *answer;

	if (part->spec->n == 1)
		answer = videos_offer(r->relay->config.videos, r->req, part->spec->nodes[0],
			part->line->member, session);
	else
		answer = envelope_new_error(BAD_REQUEST,
			"Bad Request - ask for the video socket of one node at a time");
	api_request_reply(r->req, answer);
}

/* False: the frame is not for the client. */
static bool relay_part_parse(struct relay_part *part, const struct frame *frame, bool *ret_done)
{
	CLEANUP(json_freep) json *message = NULL;
	struct api_outlets *outlets = part->spec->outlets;
	const json *nodes, *node;

	if (frame->type != FRAME_JSON || frame->len > PARSED_MAX ||
		json_parse(frame->body, frame->len, &message, NULL) < 0)
		return true;
	*ret_done = json_get(message, "_requestdone") != NULL;
	if (*ret_done)
		return false;
	if (part->request->spec.own_items && json_text(json_at(message, "item/href"))) {
		relay_reply_own_item(part->request, json_text(json_at(message, "item/href")));
		return false;
	}
	if (part->request->spec.video && video_session(message)) {
		relay_part_offer_video(part, video_session(message));
		return false;
	}
	nodes = json_get(message, "databynode");
	if (nodes) {
		json_foreach (node, nodes) {
			relay_part_note(part, json_name(node));
			if (outlets)
				api_outlets_note(outlets, json_name(node), node);
		}
		return true;
	}
	if (outlets && !part->request->spec.by_node)
		api_outlets_note(outlets, part->spec->nodes[0], message);
	if (part->request->spec.by_node && json_text(json_get(message, "error"))) {
		relay_part_keep_error(part, message, frame);
		return false;
	}
	relay_part_note_job(part, json_get(message, "created"));
	relay_part_note_job(part, json_get(message, "deleted"));
	return !relay_is_repeated(part->request, message, frame);
}

/* The program has sent the end of its answer. */
static void relay_part_complete(struct relay_part *part)
{
	struct relay_request *r = part->request;

	/* Confluent keeps all files of a connection open, and those of many nodes would fill the manager's disk. */
	if (part->spec->file)
		line_free(TAKE(part->line));
	else
		line_release(TAKE(part->line));
	if (!part->error) {
		relay_part_finish(part);
	} else if (part->code >= SERVER_ERROR || r->file) {
		relay_part_fail_nodes(part, part->code, part->error);
	} else {
		part->rejected = true;
		r->rejected++;
	}
}

static void relay_advance(struct relay_request *r);

static void relay_on_frame(const struct frame *frame, void *arg)
{
	struct relay_part *part = arg;
	struct relay_request *r = part->request;
	bool done = false;

	part->begun = true;
	if (relay_part_parse(part, frame, &done))
		api_request_forward(r->req, frame);
	if (done) {
		relay_part_complete(part);
		relay_advance(r);
	} else if (!r->paused && api_request_congested(r->req)) {
		relay_pause(r, true);
	}
}

/* ---- parts ---- */

static void relay_part_begin(struct relay_part *part);

static void relay_part_explain(
	const struct relay_part *part, int rc, const char *why, struct err *ret)
{
	struct err reason = {""};

	line_explain(part->line, rc, why, &reason);
	if (part->request->spec.possible_here && line_is_unreachable(part->line, rc))
		err_set(ret, rc, "%s; root can bypass it: collective on --here COMMAND",
			reason.text);
	else
		*ret = reason;
}

static void relay_on_closed(int rc, const char *why, void *arg)
{
	struct relay_part *part = arg;
	bool again = part->line->kept && !part->begun &&
		     text_eq(part->request->spec.operation, "retrieve");
	struct err text = {""};

	relay_part_explain(part, rc, why, &text);
	/* Unless this file or this connection is to blame, each further part would wait for the same timeout. */
	if (rc != -EBADF && !text_starts(why, PROGRAM_NOT_AS_USER) && !part->line->kept &&
		!part->queue->failure)
		part->queue->failure = xstrdup(text.text);
	line_free(TAKE(part->line));
	if (again)
		relay_part_begin(part);
	else
		relay_part_fail(part, text.text);
	relay_advance(part->request);
}

/* May end the part. */
static void relay_part_begin(struct relay_part *part)
{
	static const struct program_ops ops = {.frame = relay_on_frame, .closed = relay_on_closed};
	const struct relay_request *r = part->request;
	const char *manager = part->spec->manager;
	const char *file = part->spec->file ? part->spec->file : r->file;
	struct err err = {""}, text = {""};
	bool again = true;

	if (part->queue->failure) {
		relay_part_fail(part, part->queue->failure);
		return;
	}
	if (file && api_request_check_file(r->req, file, &err) < 0) {
		relay_part_fail(part, err.text);
		return;
	}
	if (!manager)
		manager = r->lines->env->name;
	if (!*manager) {
		err_set(&text, 0,
			"no member manages this node: choose one with nodeattrib %s "
			"collective.manager=MEMBER",
			part->spec->n == 1 ? part->spec->nodes[0] : "NODE");
		relay_part_fail(part, text.text);
		return;
	}
	while (again) {
		int rc;

		part->line = lines_take(r->lines, manager, part->spec->identity, &ops, part);
		backend_pause(part->line->backend, r->paused);
		rc = line_send(part->line, r->req, part->spec, &err);
		if (rc == 0)
			return;
		/* a kept connection has ended, and its `closed` is yet to come */
		again = rc == -EPIPE && part->line->kept;
		relay_part_explain(part, rc, err.text, &text);
		line_free(TAKE(part->line));
	}
	relay_part_fail(part, text.text);
}

static bool relay_queue_may_begin(const struct relay_request *r, const struct relay_queue *queue)
{
	if (queue->next == queue->end || queue->running == MANAGER_PARTS_MAX)
		return false;
	return !queue->running || r->running < REQUEST_PARTS_MAX;
}

/* If only some programs have rejected the request, the client has to learn which nodes were left out. */
static void relay_end_rejected(struct relay_request *r)
{
	bool all = r->rejected == r->spec.n;

	for (struct relay_part *part = r->parts; r->rejected; part++) {
		if (!part->rejected)
			continue;
		r->rejected--;
		if (all)
			relay_part_end(part);
		else
			relay_part_fail_nodes(part, part->code, part->error);
	}
}

/* May end the request. */
static void relay_advance(struct relay_request *r)
{
	for (size_t i = 0; i < r->n_queues; i++) {
		struct relay_queue *queue = &r->queues[i];

		while (relay_queue_may_begin(r, queue)) {
			queue->running++;
			r->running++;
			relay_part_begin(&r->parts[queue->next++]);
		}
	}
	if (r->open == r->rejected)
		relay_end_rejected(r);
	if (!r->open)
		relay_request_end(r);
}

/* ---- the client ---- */

static void relay_on_cancelled(void *arg)
{
	struct relay_request *r = arg;
	struct api_request *req = r->req;

	for (size_t i = 0; i < r->spec.n; i++) {
		if (r->parts[i].line)
			line_free(r->parts[i].line);
	}
	relay_request_free(r);
	api_request_done(req);
}

static void relay_on_drained(void *arg)
{
	struct relay_request *r = arg;
	size_t n = r->spec.n;

	if (r->paused)
		relay_pause(r, false);
	for (size_t i = 0; i < n; i++) {
		if (r->parts[i].ending)
			relay_part_finish(&r->parts[i]);
	}
	relay_advance(r);
}

/* Replaces what this client has borrowed. Takes nodes, which may be NULL. */
static void relay_borrow(struct lines *client, json *nodes)
{
	CLEANUP(json_freep) json *all = json_new_array();
	const struct relay *relay = client->relay;
	const struct lines *lines;
	const json *name;

	json_free(client->borrowed);
	client->borrowed = nodes;
	list_foreach (lines, &relay->lines, link) {
		json_foreach (name, lines->borrowed)
			json_add_str(all, json_text(name));
	}
	relay->config.borrow(all, relay->config.arg);
}

static void relay_release_lines(void *kept)
{
	struct lines *lines = kept;

	if (lines->relay && lines->borrowed)
		relay_borrow(lines, NULL);
	lines_free(lines);
}

/* The lines of the client's connection. They may be from before this server left and joined a collective. */
static struct lines *relay_lines(struct relay *relay, struct api_request *req)
{
	void **kept = api_request_keep(req, relay_release_lines);
	const struct api_peer *peer = api_request_peer(req);
	struct program_client client = {
		.may_change = peer->access == API_FULL || peer->login.granted,
		.borrows = peer->here};
	struct lines *lines = *kept;

	snprintf(client.name, sizeof(client.name), "%s", peer->name);
	snprintf(client.user, sizeof(client.user), "%s", peer->user);
	/* a reader may have been given a role meanwhile */
	if (lines && (!lines->env || (client.may_change && !lines->client.may_change))) {
		lines_free(lines);
		lines = NULL;
	}
	if (!lines)
		lines = lines_new(&relay->config.backend, &client, &relay->lines);
	lines->relay = relay;
	*kept = lines;
	return lines;
}

static void relay_serve(struct api_hardware_request *request, void *arg)
{
	static const struct api_request_hooks hooks = {
		.cancelled = relay_on_cancelled, .drained = relay_on_drained};
	struct relay *relay = arg;
	struct lines *lines = relay_lines(relay, request->req);
	struct relay_request *r;
	size_t n = request->n;

	if (request->borrowed)
		relay_borrow(lines, TAKE(request->borrowed));
	if (text_eq(request->operation, "start")) {
		session_start(&relay->config, &relay->sessions, lines, request);
		return;
	}
	r = xcalloc(1, sizeof(*r));
	r->relay = relay;
	r->began = loop_now(relay->config.backend.loop);
	r->req = request->req;
	r->spec = *request;
	r->lines = lines;
	r->parts = xcalloc(n, sizeof(*r->parts));
	r->queues = xcalloc(n, sizeof(*r->queues));
	r->file = json_text(json_at(api_request_message(r->req), "parameters/filename"));
	r->open = n;
	list_add_tail(&relay->requests, &r->link);
	api_request_watch(r->req, &hooks, r);
	for (size_t i = 0; i < n; i++) {
		/* The parts are sorted by manager. */
		if (!i || !text_eq(r->spec.parts[i].manager, r->spec.parts[i - 1].manager))
			r->queues[r->n_queues++].next = i;
		r->parts[i].queue = &r->queues[r->n_queues - 1];
		r->parts[i].queue->end = i + 1;
		r->parts[i].request = r;
		r->parts[i].spec = &r->spec.parts[i];
		r->parts[i].answered = xcalloc(r->spec.parts[i].n + 1, sizeof(bool));
	}
	relay_advance(r);
}

/* ---- the relay ---- */

const struct api_hardware *relay_api(const struct relay *relay)
{
	return &relay->api;
}

const struct relay_totals *relay_totals(const struct relay *relay)
{
	return &relay->totals;
}

static bool relay_is_active(const char *member, void *arg)
{
	const struct relay *relay = arg;

	return relay->config.is_active(member, relay->config.arg);
}

static bool relay_is_followed(const char *member, void *arg)
{
	const struct relay *relay = arg;

	return relay->config.is_followed(member, relay->config.arg);
}

struct relay *relay_new(const struct relay_config *config)
{
	struct relay *relay = xcalloc(1, sizeof(*relay));

	relay->config = *config;
	list_init(&relay->requests);
	list_init(&relay->sessions);
	list_init(&relay->lines);
	relay->api = (struct api_hardware){.serve = relay_serve,
		.is_active = relay_is_active,
		.is_followed = relay_is_followed,
		.arg = relay,
		.name = config->backend.name,
		.follows = config->follows};
	return relay;
}

/* Tells the client that the parts of the request that are still open will not be answered. */
static void relay_request_abort(struct relay_request *r)
{
	static const char why[] =
		"collectived is stopping, or this server's membership has changed";

	r->aborted = true;
	for (size_t i = 0; i < r->spec.n; i++) {
		struct relay_part *part = &r->parts[i];

		if (!part->queue->failure)
			part->queue->failure = xstrdup(why);
		if (part->ending) {
			relay_part_finish(part);
		} else if (part->line) {
			line_free(TAKE(part->line));
			relay_part_fail(part, why);
		}
	}
	relay_advance(r);
}

void relay_free(struct relay *relay)
{
	struct relay_request *r;
	struct lines *lines;

	if (!relay)
		return;
	while ((r = list_first(&relay->requests, struct relay_request, link)))
		relay_request_abort(r);
	sessions_end(&relay->sessions);
	while ((lines = list_first(&relay->lines, struct lines, link))) {
		lines_close(lines);
		list_del(&lines->link);
		lines->env = NULL;
		lines->relay = NULL;
	}
	free(relay);
}
