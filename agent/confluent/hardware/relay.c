/*
 * A request has a part for each manager. A part ends when its program has sent the end of its answer, or when the
 * connection has failed; the request ends with its last part. If the client goes away first, the connections whose
 * answer is outstanding are closed.
 *
 * Frames are parsed to find the end and the nodes that were answered, but sent on as they came. What has no node in it,
 * such as an error of the request as such, comes from each program and is sent once.
 */
#include "config.h"
#include "hardware/relay.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "hardware/lines.h"
#include "hardware/session.h"
#include "io/loop.h"
#include "wire/envelope.h"

#define UNAVAILABLE 503
/* Longer frames are sent on without parsing, which would take too long. They are neither an end nor the same from each
 * program. */
#define PARSED_MAX ((size_t)256 << 10)
#define SEEN_MAX   4096

struct relay {
	struct relay_config config;
	struct api_hardware api;
	struct list requests; /* struct relay_request.link */
	struct list sessions;
	struct list lines; /* of all clients */
	struct relay_totals totals;
};

struct relay_part {
	struct relay_request *request;
	struct api_hardware_part *spec;
	struct line *line; /* NULL: ended, or refused */
	bool begun;	   /* a part of the answer has arrived */
	bool *answered;	   /* parallel to spec->nodes */
	char *lacking; /* the program's answer that it lacks a node of the part; NULL: it has them */
	char *refusal;	/* being sent for each node that was not answered; NULL: none */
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
	size_t open;	/* parts that have not ended */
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
		free(r->parts[i].lacking);
	}
	free(r->seen);
	free(r->parts);
	api_hardware_parts_free(r->spec.parts, r->spec.n);
	free(r);
}

static void relay_part_end(struct relay_part *part)
{
	struct relay_request *r = part->request;
	struct api_request *req = r->req;

	part->line = NULL;
	if (--r->open)
		return;
	histogram_add(
		&r->relay->totals.durations, loop_now(r->relay->config.backend.loop) - r->began);
	r->relay->totals.failed += r->failed;
	relay_request_free(r);
	api_request_done(req);
}

/* ---- errors ---- */

/* Sends the refusal for each node of the part that was not answered, as fast as the client reads, and then ends the part.
 * There may be many thousand, so the frames are written as text; names of nodes need no escaping (base/name.h). False: the
 * client has to read first, or the request has ended. */
static bool relay_part_refuse(struct relay_part *part)
{
	struct relay_request *r = part->request;
	const struct api_hardware_part *spec = part->spec;
	bool last = r->open == 1;

	for (; part->refused < spec->n; part->refused++) {
		struct buf b = BUF_INIT(9 * ERR_TEXT_MAX);

		if (part->answered[part->refused])
			continue;
		if (!r->aborted && api_request_congested(r->req))
			return false;
		if (buf_printf(&b, "{\"databynode\":{\"%s\":%s}}", spec->nodes[part->refused],
			    part->refusal) == 0)
			api_request_forward(r->req,
				&(struct frame){.type = FRAME_JSON, .body = b.data, .len = b.len});
		buf_done(&b);
	}
	free(TAKE(part->refusal));
	relay_part_end(part);
	return !last;
}

/* Takes an error for all nodes of the part, and ends it. */
static void relay_part_fail(struct relay_part *part, const char *text)
{
	struct relay_request *r = part->request;
	CLEANUP(json_freep) json *error = json_new_object();
	struct buf refusal = BUF_INIT(8 * ERR_TEXT_MAX);

	r->failed = true;
	if (!r->spec.by_node) {
		api_request_reply(r->req, envelope_new_error(UNAVAILABLE, text));
		relay_part_end(part);
		return;
	}
	json_set_number(error, "errorcode", UNAVAILABLE);
	json_set_str(error, "error", text);
	if (json_print(error, &refusal) < 0)
		abort(); /* a text of ERR_TEXT_MAX fits */
	part->refusal = buf_take(&refusal);
	relay_part_refuse(part);
}

/* ---- answers ---- */

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void relay_part_note(struct relay_part *part, const json *nodes)
{
	const struct api_hardware_part *spec = part->spec;
	const json *node;

	json_foreach (node, nodes) {
		const char *name = json_name(node);
		char **found =
			bsearch(&name, spec->nodes, spec->n, sizeof(*spec->nodes), compare_names);

		if (found)
			part->answered[found - spec->nodes] = true;
	}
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

/* A program that lacks one node answers for none of them, with an error for the request as such. Confluent's commands
 * would stop there, and leave out the nodes of other managers. */
static bool relay_part_lacks_node(struct relay_part *part, const json *message)
{
	const char *text;

	if (!part->request->spec.by_node || json_str(message, "error", &text, NULL) < 0 ||
		!text_starts(text, "Target not found - Invalid Noderange"))
		return false;
	free(part->lacking);
	part->lacking = xasprintf("%s: %s", part->line->member, text);
	return true;
}

static void relay_reply_own_item(struct relay_request *r, const char *href)
{
	const char *rest = text_after(href, api_request_peer(r->req)->user);

	if (rest && *rest == ':')
		api_request_reply(r->req, envelope_new_item(rest + 1));
}

/* False: the frame is not for the client. */
static bool relay_part_parse(struct relay_part *part, const struct frame *frame, bool *ret_done)
{
	CLEANUP(json_freep) json *message = NULL;
	const json *nodes;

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
	nodes = json_get(message, "databynode");
	if (!nodes)
		return !relay_part_lacks_node(part, message) &&
		       !relay_is_repeated(part->request, message, frame);
	relay_part_note(part, nodes);
	return true;
}

static void relay_on_frame(const struct frame *frame, void *arg)
{
	struct relay_part *part = arg;
	struct relay_request *r = part->request;
	bool done = false;

	part->begun = true;
	if (relay_part_parse(part, frame, &done))
		api_request_forward(r->req, frame);
	if (done) {
		line_release(TAKE(part->line));
		if (part->lacking)
			relay_part_fail(part, part->lacking);
		else
			relay_part_end(part);
	} else if (!r->paused && api_request_congested(r->req)) {
		relay_pause(r, true);
	}
}

/* ---- parts ---- */

static void relay_part_begin(struct relay_part *part);

static void relay_on_closed(int rc, const char *why, void *arg)
{
	struct relay_part *part = arg;
	bool again = part->line->kept && !part->begun &&
		     text_eq(part->request->spec.operation, "retrieve");
	struct err text = {""};

	line_explain(part->line, rc, why, &text);
	line_free(TAKE(part->line));
	if (again)
		relay_part_begin(part);
	else
		relay_part_fail(part, text.text);
}

/* May end the part, and the request with it. */
static void relay_part_begin(struct relay_part *part)
{
	static const struct program_ops ops = {.frame = relay_on_frame, .closed = relay_on_closed};
	const struct relay_request *r = part->request;
	const char *manager = part->spec->manager;
	struct err err = {""}, text = {""};
	bool again = true;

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
		line_explain(part->line, rc, err.text, &text);
		line_free(TAKE(part->line));
	}
	relay_part_fail(part, text.text);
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
		if (r->parts[i].refusal && !relay_part_refuse(&r->parts[i]))
			return;
	}
}

static void relay_release_lines(void *lines)
{
	lines_free(lines);
}

/* The lines of the client's connection. They may be from before this server left and joined a collective. */
static struct lines *relay_lines(struct relay *relay, struct api_request *req)
{
	void **kept = api_request_keep(req, relay_release_lines);
	const struct api_peer *peer = api_request_peer(req);
	struct program_client client = {
		.may_change = peer->access == API_FULL || peer->login.granted};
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
	r->open = n;
	list_add_tail(&relay->requests, &r->link);
	api_request_watch(r->req, &hooks, r);
	for (size_t i = 0; i < n; i++) {
		r->parts[i].request = r;
		r->parts[i].spec = &r->spec.parts[i];
		r->parts[i].answered = xcalloc(r->spec.parts[i].n + 1, sizeof(bool));
	}
	/* the last part may end within this call, and the request with it */
	for (size_t i = 0; i < n; i++)
		relay_part_begin(&r->parts[i]);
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

struct relay *relay_new(const struct relay_config *config)
{
	struct relay *relay = xcalloc(1, sizeof(*relay));

	relay->config = *config;
	list_init(&relay->requests);
	list_init(&relay->sessions);
	list_init(&relay->lines);
	relay->api = (struct api_hardware){.serve = relay_serve,
		.arg = relay,
		.name = config->backend.name,
		.follows = config->follows};
	return relay;
}

/* Tells the client that the parts of the request that are still open will not be answered. */
static void relay_request_abort(struct relay_request *r)
{
	size_t open = r->open;

	r->aborted = true;
	for (struct relay_part *part = r->parts; open > 0; part++) {
		if (!part->line && !part->refusal)
			continue;
		open--;
		if (part->refusal) {
			relay_part_refuse(part);
			continue;
		}
		line_free(TAKE(part->line));
		relay_part_fail(
			part, "collectived is stopping, or this server's membership has changed");
	}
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
	}
	free(relay);
}
