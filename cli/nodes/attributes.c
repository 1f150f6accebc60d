/*
 * nodeattrib and nodegroupattrib: printing attributes. Each frame of an answer is printed when it arrives, because an
 * answer about 20,000 nodes has more than a million frames.
 */
#include "config.h"
#include "cli/nodes/programs.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"
#include "cli/frame/session.h"
#include "cli/frame/value.h"
#include "cli/nodes/selection.h"
#include "wire/frame.h"

struct reader {
	struct session *s;
	struct target target;
	bool blame;
	struct selection *selection;
	struct buf line;
	/* With --json. */
	char *open;	 /* the node or group whose object is open; NULL: none */
	bool some, more; /* an object was written; an attribute was written into the open one */
};

static void close_object(struct reader *r)
{
	if (r->open)
		fputc('}', r->s->call->out);
	free(TAKE(r->open));
}

/* Writes "n1":{ unless the object of n1 is open. */
static void open_object(struct reader *r, const char *object)
{
	FILE *out = r->s->call->out;

	if (text_eq(r->open, object))
		return;
	close_object(r);
	if (r->some)
		fputc(',', out);
	output_print_string(out, object);
	fputs(":{", out);
	r->open = xstrdup(object);
	r->some = true;
	r->more = false;
}

static int write_json(struct reader *r, const char *object, const json *value)
{
	FILE *out = r->s->call->out;

	open_object(r, object);
	if (r->more)
		fputc(',', out);
	output_print_string(out, json_name(value));
	fputc(':', out);
	r->more = true;
	return json_print(value, &r->line);
}

static int write_attribute(struct reader *r, const char *object, const json *value)
{
	int rc;

	if (!selection_wanted(r->selection, object, json_name(value)))
		return 0;
	buf_reset(&r->line);
	if (r->s->json)
		rc = write_json(r, object, value);
	else if (r->target.group)
		rc = value_add_group_line(&r->line, object, json_name(value), value);
	else
		rc = value_add_node_line(&r->line, object, json_name(value), value, r->blame);
	if (rc == 0)
		fwrite(r->line.data, 1, r->line.len, r->s->call->out);
	return rc;
}

/* Prints the attributes of one node, or its error. */
static int write_node(struct reader *r, const json *node)
{
	size_t n;
	CLEANUP(freep) const json **list = NULL;
	int rc = 0;

	selection_expect(r->selection, json_name(node));
	if (session_node_error(r->s, node, false))
		return 0;
	list = answer_sorted(node, &n);
	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = write_attribute(r, json_name(node), list[i]);
	return rc;
}

static int write_nodes(struct reader *r, const json *nodes)
{
	size_t n;
	CLEANUP(freep) const json **list = answer_sorted(nodes, &n);
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = write_node(r, list[i]);
	return rc;
}

static int attributes_on_frame(const json *frame, void *arg)
{
	struct reader *r = arg;
	const json *child;
	int rc = 0;

	if (ferror(r->s->call->out))
		return -EPIPE;
	if (session_error(r->s, frame, "", false))
		return 0;
	if (!r->target.group)
		return write_nodes(r, json_get(frame, "databynode"));
	json_foreach (child, frame)
		if (rc == 0)
			rc = write_attribute(r, r->target.name, child);
	return rc;
}

/* Sends the request for a noderange or a group, and prints the answer. False: the connection has failed. */
static bool read_one(struct reader *r, const char *rest)
{
	struct session *s = r->s;
	CLEANUP(freep)
	char *path = session_path(
		s, r->target.group ? "/nodegroups/" : "/noderange/", r->target.name, rest);

	if (path && r->target.group) {
		selection_expect(r->selection, r->target.name);
		if (s->json)
			open_object(r, r->target.name);
	}
	return path && session_request(s, "retrieve", path, selection_parameters(r->selection),
			       attributes_on_frame, r);
}

void attributes_print(struct session *s, const struct target *target, const char *view,
	char *const *words, int count)
{
	struct reader r = {
		.s = s,
		.target = *target,
		.blame = call_option(s->call, "blame"),
		.selection = selection_new(words, count),
		.line = BUF_INIT(8 * (size_t)FRAME_BODY_MAX),
	};
	CLEANUP(freep) char *rest = xasprintf("/attributes/%s", view);
	bool reached = true;

	if (s->json)
		fprintf(s->call->out, "{\"%s\":{", target->group ? "groups" : "nodes");
	if (!target->group)
		reached = read_one(&r, rest);
	for (size_t i = 0; reached && i < target->n_groups; i++) {
		r.target.name = target->groups[i];
		reached = read_one(&r, rest);
	}
	close_object(&r);
	if (s->json)
		fputs("}}\n", s->call->out);
	if (reached && !s->status && !selection_complete(r.selection, s->call->err))
		s->status = CLI_FAILED;
	selection_free(r.selection);
	buf_wipe(&r.line);
}
