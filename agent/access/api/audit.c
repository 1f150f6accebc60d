/*
 * Logs each change, each secret that is handed out, and each refusal, on the member that is asked:
 *
 *     audit: update /noderange/n[1:2]/power/state (state=off), asked by root (uid 0 pid 12 on mgt3)
 *     audit: delete /nodes/n1, asked by alice (uid 1000 pid 13), refused: Forbidden
 *
 * Behind sudo the name is that of the person, and the uid is 0.
 *
 * Changes are never left out. Refusals of other users than root are limited, because anybody can cause them.
 */
#include "config.h"
#include "api/audit.h"

#include <string.h>

#include "api/conn.h"
#include "api/hardware.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "io/loop.h"

/* So many refusals of a user are logged at once, and then one in each period. */
#define BURST  200
#define PERIOD (10 * USEC_PER_SEC)
/* Bytes of the nodes, and of the parameters; the rest of the line has to fit behind them. */
#define PART_MAX 600

/* Parameters and arguments whose values are never secret. */
static const char *const shown[] = {"attribute", "collective.manager",
	"collective.managercandidates", "collective.preferredmanager", "deployment.apiarmed",
	"deployment.lock", "deployment.pendingprofile", "deployment.profile", "file", "filename",
	"groups", "identify", "level", "lock", "lost", "member", "mode", "module", "name",
	"nextdevice", "node", "noderange", "nodes", "reason", "rename", "revision", "role",
	"server", "state", "to", NULL};

/* ---- confluent's writes ---- */

bool audit_is_confluent(const struct api_peer *peer, const json *message)
{
	/* The bridge says so itself, because it may write before the agent has connected to it. */
	return peer->access == API_FULL && !*peer->origin &&
	       (peer->bridge || text_eq(json_text(json_get(message, "for")), "confluent"));
}

enum report { NO_REPORT, STATUS, PROGRESS, KEY };

static enum report audit_report_of(const json *parameter)
{
	static const struct {
		const char *prefix;
		enum report report;
		const char *value; /* NULL: any */
	} rows[] = {
		{"deployment.state", STATUS},
		{"deployment.client_ip", STATUS},
		{"deployment.pendingprofile", PROGRESS, ""},
		{"deployment.stagedprofile", PROGRESS},
		{"deployment.profile", PROGRESS},
		{"deployment.apiarmed", KEY, ""},
		{"deployment.sealedapikey", KEY},
		{"crypted.selfapikey", KEY},
		{"secret.selfapiarmtoken", KEY},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		if (text_starts(json_name(parameter), rows[i].prefix) &&
			(!rows[i].value ||
				text_eq(json_text(json_get(parameter, "value")), rows[i].value)))
			return rows[i].report;
	}
	/* Confluent pins the key that a node or its BMC presents first. */
	return text_starts(json_name(parameter), "pubkeys.") &&
			       !text_eq(json_name(parameter), "pubkeys.addpolicy") &&
			       !json_is_null(parameter)
		       ? KEY
		       : NO_REPORT;
}

/* A node writes one kind of attributes at a time. An administrator who disarms it writes several. */
bool audit_is_report(const struct api_peer *peer, const json *message)
{
	const char *path = json_text(json_get(message, "path"));
	enum report all = NO_REPORT;
	const json *it;

	if (!audit_is_confluent(peer, message) || !path || text_starts(path, "/nodegroups") ||
		!text_eq(json_text(json_get(message, "operation")), "update"))
		return false;
	json_foreach (it, json_get(message, "parameters")) {
		enum report one = audit_report_of(it);

		/* The end of a deployment turns autolock into locked. */
		if (text_eq(json_name(it), "deployment.lock"))
			continue;
		if (one == NO_REPORT || (all != NO_REPORT && one != all))
			return false;
		all = one;
	}
	return all != NO_REPORT;
}

/* ---- describing a request ---- */

/* A noderange that compares a secret is refused, but has the value in it. Returns where that begins; NULL: nowhere. */
static const char *audit_secret_in(const char *text)
{
	static const char *const names[] = {
		"secret.", "crypted.", "bmcpass", "bmcuser", "switchpass", "switchuser"};
	const char *first = NULL;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const char *name = strstr(text, names[i]);

		if (name && (!first || name < first))
			first = name;
	}
	return first ? strpbrk(first, "=~") : NULL;
}

/* Appends a value without the login of a URL, and without the secret of a noderange. */
static void audit_add_value(struct buf *b, const char *text)
{
	const char *url = strstr(text, "://"), *host = url ? strrchr(url, '@') : NULL, *secret;
	size_t len;

	if (host) {
		(void)buf_printf(b, "%.*s://...", (int)MIN(url - text, TEXT_PRINTABLE_MAX), text);
		text = host;
	}
	secret = audit_secret_in(text);
	len = secret ? (size_t)(secret - text) : strlen(text);
	(void)buf_printf(
		b, "%.*s%s", (int)MIN(len, (size_t)TEXT_PRINTABLE_MAX), text, secret ? "..." : "");
}

char *audit_parameter(const json *parameter)
{
	const char *name = attribute_unalias(json_name(parameter));
	const json *value = json_is_object(parameter) ? json_first(parameter) : parameter, *it;
	CLEANUP(buf_done) struct buf b = BUF_INIT(PART_MAX);
	char line[TEXT_PRINTABLE_MAX];

	(void)buf_str(&b, name);
	if (json_is_null(parameter)) {
		(void)buf_str(&b, " cleared");
	} else if (value && text_is_among(name, shown)) {
		(void)buf_str(&b, text_eq(json_name(value), "prepend")	? "+="
				  : text_eq(json_name(value), "remove") ? "-="
									: "=");
		if (json_text(value))
			audit_add_value(&b, json_text(value));
		for (it = json_is_array(value) ? json_first(value) : NULL; json_text(it);
			it = json_next(it))
			(void)buf_printf(&b, "%s%s", json_text(it), json_next(it) ? "," : "");
	}
	return xstrdup(text_printable(buf_cstr(&b), b.len, line));
}

/* Appends len bytes of a client's text, of which the log gets no control character, and at most max. */
static void audit_quote(struct buf *b, const char *text, size_t len, size_t max)
{
	for (size_t at = 0, n; at < MIN(len, max); at += MAX(n, (size_t)1)) {
		n = text_char_len(text + at, len - at);
		if (n && text_char_printable(text + at, n))
			(void)buf_add(b, text + at, n);
		else
			(void)buf_str(b, "?");
	}
	if (len > max)
		(void)buf_str(b, "...");
}

/* Of an operation, only the arguments with a value and the flags that are set say something. Returns NULL for others. */
static char *audit_argument(const json *argument)
{
	/* A dump says in "keys" how they are protected, but a restore has the keys themselves there. */
	static const char *const protections[] = {
		"confluent", "none", "password", "unencrypted", NULL};
	const char *name = json_name(argument), *value = json_text(argument);
	bool set = false;

	if (text_eq(name, "keys") && value && text_is_among(value, protections))
		return xasprintf("keys=%s", value);
	if ((json_as_bool(argument, &set) && set) ||
		(!json_is_null(argument) && text_is_among(name, shown)))
		return audit_parameter(argument);
	return NULL;
}

static void audit_describe(struct buf *b, const struct envelope *e)
{
	const char *path = e->path ? e->path : "", *rest = path, *secret = audit_secret_in(path);
	size_t begin, n = 0;
	const json *it;

	if (e->kind == ENVELOPE_COLLECTIVE)
		(void)buf_str(b, "collective ");
	audit_quote(b, e->operation, strlen(e->operation), 32);
	(void)buf_str(b, *path ? " " : "");
	/* The noderange may be long, so the rest of the path has room of its own. */
	for (size_t i = 0; i < 2 && *rest; i++)
		rest += 1 + strcspn(rest + 1, "/");
	audit_quote(b, path, (size_t)(rest - path),
		secret ? MIN((size_t)(secret - path), (size_t)PART_MAX) : PART_MAX);
	audit_quote(b, rest, strlen(rest), secret ? 0 : TEXT_PRINTABLE_MAX);
	begin = b->len;
	for (it = json_is_object(e->body) ? json_first(e->body) : NULL; it; it = json_next(it)) {
		CLEANUP(freep) char *text = NULL;
		bool full = b->len - begin > PART_MAX;

		text = e->kind == ENVELOPE_COLLECTIVE ? audit_argument(it) : audit_parameter(it);
		if (!text)
			continue;
		(void)buf_printf(b, "%s%s", n++ ? ", " : " (", full ? "..." : text);
		if (full)
			break;
	}
	(void)buf_str(b, n ? ")" : "");
}

/* A node, a group or an account may have the name of such a resource. */
static bool audit_only_computes(const struct envelope *e)
{
	const char *last = strrchr(e->path, '/');

	if (text_eq(e->operation, "delete") || text_starts(e->path, "/user"))
		return false;
	return text_eq(last, "/abbreviate") || text_eq(last, "/expression") ||
	       (text_eq(last, "/check") && text_starts(e->path, "/nodegroups/"));
}

static bool audit_is_change(const struct envelope *e)
{
	return !text_eq(e->operation, "retrieve") && !text_eq(e->operation, "stop") &&
	       !audit_only_computes(e);
}

static bool audit_is_wanted(const struct api_request *req, const struct envelope *e, bool failed)
{
	const struct api_handlers *handlers = &req->server->handlers;

	if (e->kind == ENVELOPE_COLLECTIVE)
		return handlers->audited && handlers->audited(e->operation, e->body, failed);
	if (req->peer.here && api_hardware_is_possible_here(e->operation, e->path))
		return true;
	return audit_is_change(e) && !audit_is_report(&req->peer, req->message);
}

/* ---- logging ---- */

/* False: the user has had too many refusals. *ret_note: the end of the line, about those that are left out. */
static bool audit_admit(struct api_server *server, uid_t uid, struct err *ret_note)
{
	struct audit_limit *limit = &server->audit_limits[uid % AUDIT_LIMITS];
	usec_t now = loop_now(server->loop);

	if (limit->busy_until > now + (BURST - 1) * PERIOD) {
		limit->left_out++;
		return false;
	}
	limit->busy_until = MAX(limit->busy_until, now) + PERIOD;
	if (limit->left_out)
		err_set(ret_note, 0, " (%lu earlier refusals were not logged)", limit->left_out);
	else if (limit->busy_until > now + (BURST - 1) * PERIOD)
		err_set(ret_note, 0, " (further refusals for this user are only counted)");
	limit->left_out = 0;
	return true;
}

/* outcome: "refused" or "failed"; NULL: neither. */
static void audit_log(struct api_server *server, const struct api_peer *peer, const json *message,
	const char *outcome, const char *why)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(4 * PART_MAX);
	bool confluent = audit_is_confluent(peer, message);
	struct err note = {""};
	struct envelope e;

	/* The bridge repeats a write that fails ten times a second. */
	if (outcome && (peer->uid != 0 || confluent) && !audit_admit(server, peer->uid, &note))
		return;
	if (message && envelope_parse(message, &e, NULL) == 0 && e.kind != ENVELOPE_LOGIN)
		audit_describe(&b, &e);
	else
		(void)buf_str(&b, "connect");
	if (confluent)
		(void)buf_str(&b, ", asked by confluent");
	else
		(void)buf_printf(&b, ", asked by %s (%s)", api_peer_person(peer), peer->name);
	if (peer->here)
		(void)buf_str(&b, " with --here");
	if (outcome) {
		(void)buf_printf(&b, ", %s: ", outcome);
		audit_quote(&b, why, strlen(why), 250);
	}
	log_info(LOG_AUDIT, "%s%s", buf_cstr(&b), note.text);
}

void audit_forbidden(struct api_server *server, const struct api_peer *peer, const json *message)
{
	audit_log(server, peer, message, "refused", "Forbidden");
}

/* True: an error about the request may quote a secret. */
static bool audit_may_quote(const struct envelope *e)
{
	const json *it;

	if (e->kind != ENVELOPE_REQUEST)
		return false;
	json_foreach (it, e->body) {
		const char *text = json_text(json_is_object(it) ? json_first(it) : it);

		if ((!json_is_null(it) && !text_is_among(json_name(it), shown)) ||
			(text && (audit_secret_in(text) || strstr(text, "://"))))
			return true;
	}
	return audit_secret_in(e->path) != NULL;
}

void audit_request(struct api_request *req, int code, const char *error)
{
	bool refused = code < 500 || req->kind == ENVELOPE_COLLECTIVE;
	struct envelope e;

	if (req->audited || !req->server)
		return;
	req->audited = true;
	if (envelope_parse(req->message, &e, NULL) < 0 || !audit_is_wanted(req, &e, error != NULL))
		return;
	if (error && code < 500 && audit_may_quote(&e))
		error = code == 404 ? "Target not found" : "Bad Request";
	audit_log(req->server, &req->peer, req->message,
		!error	  ? NULL
		: refused ? "refused"
			  : "failed",
		error);
}

void audit_passed(const char *user, const char *client, const struct frame *frame)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(4 * PART_MAX);
	CLEANUP(json_wipep) json *message = NULL;
	struct envelope e;

	if (frame->type != FRAME_JSON || json_parse(frame->body, frame->len, &message, NULL) < 0 ||
		envelope_parse(message, &e, NULL) < 0 || e.kind != ENVELOPE_REQUEST ||
		!audit_is_change(&e))
		return;
	audit_describe(&b, &e);
	log_info(LOG_AUDIT, "%s, asked by %s (%s)", buf_cstr(&b), user, client);
}
