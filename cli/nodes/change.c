/*
 * nodeattrib and nodegroupattrib: changing attributes. Upstream's tools send a request for each attribute. This one
 * sends all attributes of a command line in one request, so that the agent checks all of them before it changes
 * anything. The output is still ordered by attribute, as upstream's: lines about the first attribute are printed when
 * they arrive, lines about the others when the answer is complete.
 */
#include "config.h"
#include "cli/nodes/programs.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/output.h"
#include "cli/frame/session.h"
#include "cli/frame/value.h"
#include "cli/nodes/assign.h"
#include "noderange/noderange.h"
#include "wire/frame.h"

/* The most text that is kept for one attribute; beyond that, lines are printed out of order. */
#define LINES_MAX ((size_t)64 << 20)

struct changer {
	struct session *s;
	struct target target;
	const struct assignments *a;
	unsigned round;
	bool clears;
	bool exact;	   /* the answer has only the attributes that were written */
	struct buf *lines; /* kept for later, by index of the assignment */
	unsigned long n;   /* objects that were printed with --json */
	size_t n_objects;  /* nodes or groups that answered with a list of warnings */
	struct warning *warnings;
	size_t n_warnings;
};

/* A warning, and the nodes or groups that it is about. */
struct warning {
	char *text;
	char **objects;
	size_t n;
};

static void change_flush(struct changer *c, size_t i)
{
	fwrite(buf_cstr(&c->lines[i]), 1, c->lines[i].len, c->s->call->out);
	buf_reset(&c->lines[i]);
}

/* Adds "n1: 3" to the lines of the assignment i. */
static void change_add_line(struct changer *c, size_t i, const char *node, const json *value)
{
	struct buf line = BUF_INIT(8 * (size_t)FRAME_BODY_MAX);
	int rc = value_add_text(&line, node);

	if (rc == 0)
		rc = buf_str(&line, ": ");
	if (rc == 0)
		rc = value_add_changed(&line, value);
	if (rc == 0)
		rc = buf_str(&line, "\n");
	if (rc == 0 && (i == 0 || buf_add(&c->lines[i], line.data, line.len) < 0)) {
		change_flush(c, i);
		fwrite(line.data, 1, line.len, c->s->call->out);
	}
	buf_wipe(&line);
}

/* With --json: prints {"node":"n1","attribute":"location.u","value":"3"}. */
static void print_change_json(
	struct changer *c, const char *object, const char *name, const json *value)
{
	json *fact = json_new_object();
	const json *child;

	json_set_str(fact, c->target.group ? "group" : "node", object);
	json_set_str(fact, "attribute", name);
	if (json_is_object(value))
		json_foreach (child, value)
			json_set(fact, json_name(child), json_clone(child));
	else
		json_set(fact, "value", json_clone(value));
	fputs(c->n++ ? "," : "", c->s->call->out);
	output_print_json(c->s->call->out, fact);
	json_wipe(fact);
}

static struct warning *find_warning(struct changer *c, const char *text)
{
	for (size_t i = 0; i < c->n_warnings; i++)
		if (text_eq(c->warnings[i].text, text))
			return &c->warnings[i];
	c->warnings = xrealloc(c->warnings, c->n_warnings + 1, sizeof(*c->warnings));
	c->warnings[c->n_warnings] = (struct warning){.text = xstrdup(text)};
	return &c->warnings[c->n_warnings++];
}

static void add_warnings(struct changer *c, const char *object, const json *warnings)
{
	const json *one;

	/* if attributes are cleared, every node answers with a list of warnings, even an empty one */
	c->n_objects += warnings != NULL;
	json_foreach (one, warnings) {
		struct warning *w = find_warning(c, json_text(one) ? json_text(one) : "");

		w->objects = xgrow(w->objects, w->n, sizeof(*w->objects));
		w->objects[w->n++] = xstrdup(object);
	}
}

/* Prints each text once, with the nodes that it is about. */
static void change_print_warnings(struct changer *c)
{
	FILE *err = c->s->call->err;

	if (c->n_warnings)
		fflush(c->s->call->out);
	for (size_t i = 0; i < c->n_warnings; i++) {
		struct warning *w = &c->warnings[i];
		char *objects = noderange_fold((const char *const *)w->objects, w->n);
		CLEANUP(freep) char *line = NULL;

		if (c->n_objects <= 1)
			line = xasprintf("Warning: %s", w->text);
		else if (w->n == 1)
			line = xasprintf("Warning: %s (%s)", w->text, objects);
		else
			line = xasprintf("Warning: %s (%zu %s: %s)", w->text, w->n,
				c->target.group ? "groups" : "nodes", objects);
		session_line(err, line);
		for (size_t k = 0; k < w->n; k++)
			free(w->objects[k]);
		free(w->objects);
		free(w->text);
		free(objects);
	}
	free(c->warnings);
}

/* Prints the new values of the attributes that this round has changed. */
static void change_add_object(struct changer *c, const char *name, const json *attributes)
{
	const json *written;

	json_foreach (written, c->exact ? attributes : NULL) {
		if (!text_eq(json_name(written), "_warnings"))
			print_change_json(c, name, json_name(written), written);
	}
	for (size_t i = 0; !c->exact && i < c->a->n; i++) {
		const struct assignment *one = &c->a->list[i];
		const json *value = json_get(attributes, one->name);

		if (one->round != c->round || !value)
			continue;
		if (c->s->json)
			print_change_json(c, name, one->name, value);
		else if (!c->clears && !c->target.group)
			change_add_line(c, i, name, value);
	}
}

static int change_on_frame(const json *frame, void *arg)
{
	struct changer *c = arg;
	const json *node;

	if (session_error(c->s, frame, "Error: ", true))
		return 0;
	if (json_bool(frame, "exact", &c->exact, NULL) == 0)
		return 0;
	if (c->target.group) {
		add_warnings(c, c->target.name, json_get(frame, "_warnings"));
		change_add_object(c, c->target.name, frame);
	}
	json_foreach (node, json_get(frame, "databynode")) {
		if (!session_node_error(c->s, node, true)) {
			add_warnings(c, json_name(node), json_get(node, "_warnings"));
			change_add_object(c, json_name(node), node);
		}
	}
	return 0;
}

/* One target: a noderange, or a group. */
static bool change_one(struct changer *c)
{
	CLEANUP(freep)
	char *path = session_path(c->s, c->target.group ? "/nodegroups/" : "/noderange/",
		c->target.name, "/attributes/all");
	bool last = false;
	bool reached = path != NULL;

	for (c->round = 0; !last && reached && !c->s->status; c->round++) {
		json *parameters = assign_parameters(c->a, c->round, &last);

		reached = session_request(c->s, "update", path, parameters, change_on_frame, c);
		for (size_t i = 0; i < c->a->n; i++)
			if (c->a->list[i].round == c->round)
				change_flush(c, i);
	}
	return reached && !c->s->status;
}

static int change_on_checked(const json *frame, void *arg)
{
	struct session *s = arg;

	session_error(s, frame, "Error: ", true);
	return 0;
}

/* Checks that all of several groups exist, before any of them is changed. */
static bool check_groups(struct session *s, const struct target *target)
{
	bool fine = true;

	for (size_t i = 0; fine && target->n_groups > 1 && i < target->n_groups; i++) {
		CLEANUP(freep) char *path = session_path(s, "/nodegroups/", target->groups[i], "/");

		fine = path && session_request(s, "retrieve", path, NULL, change_on_checked, s) &&
		       !s->status;
	}
	return fine;
}

bool attributes_change(
	struct session *s, const struct target *target, const struct assignments *a, bool clears)
{
	struct changer c = {.s = s, .target = *target, .a = a, .clears = clears};
	bool done = true;

	if (!check_groups(s, target))
		return false;
	c.lines = xcalloc(a->n, sizeof(*c.lines));
	for (size_t i = 0; i < a->n; i++)
		buf_init(&c.lines[i], LINES_MAX);
	if (s->json)
		fputs("{\"changed\":[", s->call->out);
	if (!target->group)
		done = change_one(&c);
	for (size_t i = 0; done && i < target->n_groups; i++) {
		c.target.name = target->groups[i];
		done = change_one(&c);
	}
	if (s->json)
		fputs("]}\n", s->call->out);
	for (size_t i = 0; i < a->n; i++)
		buf_wipe(&c.lines[i]);
	free(c.lines);
	change_print_warnings(&c);
	return done;
}
