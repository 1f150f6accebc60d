#include "config.h"
#include "cli/frame/session.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/ask.h"
#include "cli/frame/commands.h"
#include "cli/frame/value.h"
#include "cli/frame/wrap.h"
#include "wire/frame.h"

struct session session_of(struct call *call)
{
	return (struct session){.call = call, .json = call_option(call, "json") != NULL};
}

int session_done(struct session *s)
{
	client_free(TAKE(s->client));
	return s->status;
}

void session_print(FILE *out, const char *text)
{
	struct buf b = BUF_INIT(2 * (size_t)FRAME_BODY_MAX);

	if (value_add_text(&b, text) == 0)
		fwrite(b.data, 1, b.len, out);
	buf_wipe(&b);
}

void session_line(FILE *out, const char *text)
{
	size_t columns = wrap_columns_for(out, text);

	if (columns) {
		wrap_print(out, text, 0, columns);
		return;
	}
	session_print(out, text);
	fputc('\n', out);
}

void session_fail(struct session *s, int code, const char *text)
{
	session_line(s->call->err, text);
	s->status = code;
}

static void session_message(FILE *err, const char *prefix, const char *text)
{
	CLEANUP(freep) char *line = xasprintf("%s%s%s", prefix, text, client_remedy(text));

	session_line(err, line);
}

void session_warn(struct session *s, const json *frame)
{
	const json *one;

	json_foreach (one, json_get(frame, "_warnings")) {
		fflush(s->call->out);
		session_message(s->call->err, "Warning: ", json_text(one) ? json_text(one) : "");
	}
}

/* The last byte of the error's code; CLI_FAILED if that is 0, which would mean success. */
static int exit_status(const json *frame)
{
	int64_t code;

	if (json_i64(frame, "errorcode", &code, NULL) < 0 || (code & 0xff) == 0)
		return CLI_FAILED;
	return (int)(code & 0xff);
}

bool session_error(struct session *s, const json *frame, const char *prefix, bool coded)
{
	const json *error = json_get(frame, "error");
	const char *text = json_text(error);

	if (!error)
		return false;
	if (!text)
		text = "the request was refused (no reason given)";
	session_message(s->call->err, prefix, text);
	s->status = coded ? exit_status(frame) : CLI_FAILED;
	return true;
}

bool session_node_error(struct session *s, const json *node, bool coded)
{
	CLEANUP(freep) char *prefix = xasprintf("%s: Error: ", json_name(node));

	return session_error(s, node, prefix, coded);
}

bool session_request(struct session *s, const char *operation, const char *path, json *parameters,
	client_frame_fn *on_frame, void *arg)
{
	CLEANUP(json_freep) json *done = NULL;
	struct err err = {""};
	int rc = s->client ? 0 : client_open(s->call->socket, &s->client, &err);

	if (rc == 0) {
		client_set_exact(s->client, s->json);
		client_set_with_revision(s->client, s->with_revision);
		rc = client_request(
			s->client, operation, path, TAKE(parameters), on_frame, arg, &done, &err);
		if (done && text_eq(operation, "retrieve") && !s->age_printed) {
			answer_print_age(s->call->err, json_at(done, "stale"),
				"; for details run collective show");
			s->age_printed = json_at(done, "stale");
		}
		if (done)
			command_check_paused(s->call, s->call->err, done);
	}
	json_wipe(parameters);
	if (rc == -EPIPE)
		s->status = CLI_FAILED;
	else if (rc < 0)
		session_fail(s, CLI_FAILED, err.text);
	return rc == 0;
}

char *session_path(struct session *s, const char *root, const char *name, const char *rest)
{
	struct err err;

	/* an empty name at the end of the path would mean the whole collection */
	if (!strchr(name, '/') && (*name || *rest))
		return xasprintf("%s%s%s", root, name, rest);
	err_set(&err, -EINVAL, "invalid name '%s': it %s", name,
		*name ? "contains '/'" : "is empty");
	session_fail(s, CLI_FAILED, err.text);
	return NULL;
}

struct counter {
	struct session *s;
	int64_t n;
	char *first;
};

static int count_node(const json *frame, void *arg)
{
	struct counter *c = arg;
	const char *href = json_text(json_at(frame, "item/href"));

	if (session_error(c->s, frame, "", false) || !href)
		return 0;
	if (!c->n++)
		c->first = xstrndup(href, strcspn(href, "/"));
	return 0;
}

static bool confirm_change(struct session *s, const struct counter *c)
{
	char shown[TEXT_PRINTABLE_MAX];
	CLEANUP(freep) char *question = NULL;

	if (c->n == 1)
		question = xasprintf("Command is about to affect node %s, continue (y/n)? ",
			text_printable(c->first, strlen(c->first), shown));
	else
		question = xasprintf(
			"Command is about to affect %" PRId64 " nodes, continue (y/n)? ", c->n);
	return ask_yes(s->call, command_text_out(s->call), question, "a higher --maxnodes");
}

bool session_may_change(struct session *s, const char *noderange)
{
	const char *limit = call_option(s->call, "maxnodes");
	struct counter c = {.s = s};
	struct err err;
	int64_t max = 0;
	CLEANUP(freep) char *path = NULL;
	bool may;

	if (!limit)
		return true;
	if (num_i64_range(limit, 0, INT64_MAX, &max) < 0) {
		err_set(&err, 0, "%s: -m: '%s' is not a number of nodes", s->call->verb->name,
			limit);
		session_fail(s, CLI_USAGE, err.text);
		return false;
	}
	path = session_path(s, "/noderange/", noderange, "/nodes/");
	may = path && session_request(s, "retrieve", path, NULL, count_node, &c) && !s->status;
	if (may && c.n > max && !confirm_change(s, &c)) {
		session_fail(s, CLI_FAILED,
			s->call->unanswered ? "Nothing was changed" : "Aborting at user request");
		may = false;
	}
	free(c.first);
	return may;
}

void listing_begin(struct listing *l, struct session *s, const char *key)
{
	*l = (struct listing){.s = s, .key = key};
	if (s->json)
		fprintf(s->call->out, "{\"%s\":[", key);
}

void listing_add(struct listing *l, const char *name, const char *shown)
{
	FILE *out = l->s->call->out;

	if (l->n++ && (l->s->json || l->separator))
		fputs(l->s->json ? "," : l->separator, out);
	if (l->s->json)
		output_print_string(out, name);
	else
		session_print(out, shown);
	/* ends the line now, because a warning about the next name may follow */
	if (!l->s->json && !l->separator)
		fputc('\n', out);
}

void listing_end(struct listing *l)
{
	if (l->s->json)
		fputs("]}\n", l->s->call->out);
	else if (l->n && l->separator)
		fputc('\n', l->s->call->out);
}
