/*
 * nodelist, nodedefine, noderemove, noderename, and the same for groups.
 */
#include "config.h"
#include "cli/nodes/programs.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"
#include "cli/frame/session.h"
#include "cli/nodes/assign.h"
#include "cli/nodes/target.h"

/* {"item":{"href":"n1/"}}: lists n1. */
static int nodes_on_item(const json *frame, void *arg)
{
	struct listing *l = arg;
	const char *href = json_text(json_at(frame, "item/href"));
	CLEANUP(freep) char *name = NULL;

	if (ferror(l->s->call->out))
		return -EPIPE;
	if (session_error(l->s, frame, "", false) || !href)
		return 0;
	name = xstrndup(href, strcspn(href, "/"));
	listing_add(l, name, name);
	return 0;
}

static void nodes_list(struct session *s, const char *path, const char *key, const char *separator)
{
	struct listing l;

	listing_begin(&l, s, key);
	l.separator = separator;
	if (path)
		session_request(s, "retrieve", path, NULL, nodes_on_item, &l);
	listing_end(&l);
}

int run_nodelist(struct call *call)
{
	CLEANUP(freep) char *path = NULL;
	struct session s = session_of(call);

	if (call->count > 1) {
		const struct target target = {.name = call->args[0]};

		attributes_print(&s, &target, "all", call->args + 1, call->count - 1);
		return session_done(&s);
	}
	path = call->count ? session_path(&s, "/noderange/", call->args[0], "/nodes/")
			   : xstrdup("/nodes/");
	nodes_list(&s, path, "nodes", call_option(call, "delim"));
	return session_done(&s);
}

int run_nodegrouplist(struct call *call)
{
	struct session s = session_of(call);

	nodes_list(&s, "/nodegroups/", "groups", NULL);
	return session_done(&s);
}

/* {"created":"n1"} or {"deleted":"n1"}: listing.key says which. */
static int nodes_on_report(const json *frame, void *arg)
{
	struct listing *l = arg;
	const char *name = json_text(json_get(frame, l->key));
	CLEANUP(freep) char *shown = NULL;

	session_warn(l->s, frame);
	session_error(l->s, frame, "", false);
	l->updated |= json_get(frame, "updated") != NULL;
	if (json_get(frame, "revision") && !json_get(frame, "undo_denied"))
		l->s->revision = answer_count(frame, "revision");
	if (!name)
		return 0;
	shown = xasprintf("%s: %s", name, l->key);
	listing_add(l, name, shown);
	return 0;
}

/* Ends the listing of a change. bracket: closes it in JSON. */
static void nodes_end_change(struct listing *l, char bracket)
{
	if (l->s->json)
		fprintf(l->s->call->out, "%c,\"changed\":%s}\n", bracket,
			l->n || l->updated ? "true" : "false");
	else
		listing_end(l);
}

/* The attributes after the first argument, new; NULL: an error was printed. */
static json *parse_attributes(struct session *s)
{
	CLEANUP(assign_done) struct assignments a = {NULL, 0};
	struct call *call = s->call;
	struct err err = {""}, why;
	bool last;
	int rc = assign_check_count((size_t)call->count - 1, &err);

	for (int i = 1; rc == 0 && i < call->count; i++) {
		const char *hint = i > 1 ? assign_hint(call->args[i - 1], call->args[i]) : "";

		if (!*hint && i + 1 < call->count)
			hint = assign_hint(call->args[i], call->args[i + 1]);
		if (assign_word(&a, call->args[i], &why) < 0)
			rc = err_set(&err, -EINVAL, "%s%s", why.text, hint);
	}
	for (size_t i = 0; rc == 0 && i < a.n; i++) {
		if (text_eq(a.list[i].name, "name"))
			rc = err_set(&err, -EINVAL, "'name' is not an attribute");
		else if (a.list[i].how != ASSIGN_SET)
			rc = err_set(&err, -EINVAL, "%s: only '=' can be used in a definition",
				a.list[i].name);
		else if (a.list[i].round)
			rc = err_set(&err, -EINVAL, "%s is specified twice", a.list[i].name);
	}
	if (rc == 0)
		return assign_parameters(&a, 0, &last);
	session_fail(s, CLI_FAILED, err.text);
	return NULL;
}

static void define_object(
	struct listing *l, const char *path, const char *name, const json *attributes)
{
	json *parameters = json_new_object();
	const json *one;

	json_set_str(parameters, "name", name);
	json_foreach (one, attributes)
		json_set(parameters, json_name(one), json_clone(one));
	session_request(l->s, "create", path, parameters, nodes_on_report, l);
}

int run_nodedefine(struct call *call)
{
	struct listing l;
	struct session s = session_of(call);
	CLEANUP(json_wipep) json *attributes = parse_attributes(&s);

	if (attributes) {
		listing_begin(&l, &s, "created");
		define_object(&l, "/noderange/", call->args[0], attributes);
		nodes_end_change(&l, ']');
	}
	return session_done(&s);
}

/* The groups that the first argument names; false: an error was printed. */
static bool parse_groups(struct session *s, struct group_names *groups)
{
	struct err err = {""};
	CLEANUP(freep) char *text = NULL;

	if (target_groups(s->call->args[0], groups, &err) == 0 &&
		group_names_check(groups, &err) == 0)
		return true;
	text = xasprintf("Bad Request - %s", err.text);
	session_fail(s, CLI_FAILED, text);
	return false;
}

int run_nodegroupdefine(struct call *call)
{
	CLEANUP(group_names_done) struct group_names groups = {NULL, 0};
	struct listing l;
	struct session s = session_of(call);
	CLEANUP(json_wipep) json *attributes = parse_attributes(&s);

	if (attributes && parse_groups(&s, &groups)) {
		listing_begin(&l, &s, "created");
		for (size_t i = 0; i < groups.n; i++)
			define_object(&l, "/nodegroups/", groups.at[i], attributes);
		nodes_end_change(&l, ']');
	}
	return session_done(&s);
}

/* A script gets no further line. */
static struct session removal_begin(struct call *call)
{
	struct session s = session_of(call);

	s.with_revision = isatty(fileno(call->err));
	return s;
}

static int removal_end(struct session *s)
{
	fflush(s->call->out);
	if (s->revision)
		fprintf(s->call->err, "To undo: collective undo %lld\n", (long long)s->revision);
	return session_done(s);
}

int run_nodegroupremove(struct call *call)
{
	CLEANUP(group_names_done) struct group_names groups = {NULL, 0};
	struct listing l;
	struct session s = removal_begin(call);

	if (parse_groups(&s, &groups)) {
		listing_begin(&l, &s, "deleted");
		for (size_t i = 0; i < groups.n; i++) {
			CLEANUP(freep)
			char *path = session_path(&s, "/nodegroups/", groups.at[i], "");

			if (path)
				session_request(&s, "delete", path, NULL, nodes_on_report, &l);
		}
		nodes_end_change(&l, ']');
	}
	return removal_end(&s);
}

int run_noderemove(struct call *call)
{
	CLEANUP(freep) char *path = NULL;
	struct listing l;
	struct session s = removal_begin(call);

	if (session_may_change(&s, call->args[0]))
		path = session_path(&s, "/noderange/", call->args[0], "");
	if (path) {
		listing_begin(&l, &s, "deleted");
		session_request(&s, "delete", path, NULL, nodes_on_report, &l);
		nodes_end_change(&l, ']');
	}
	return removal_end(&s);
}

static void list_renamed(struct listing *l, const char *from, const char *to)
{
	FILE *out = l->s->call->out;
	CLEANUP(freep) char *shown = NULL;

	if (l->s->json) {
		fputs(l->n++ ? "," : "", out);
		output_print_string(out, from);
		fputc(':', out);
		output_print_string(out, to);
		return;
	}
	shown = xasprintf("%s: %s", from, to);
	listing_add(l, from, shown);
}

static int nodes_on_renamed(const json *frame, void *arg)
{
	struct listing *l = arg;
	const json *node;

	session_error(l->s, frame, "Error: ", true);
	json_foreach (node, json_get(frame, "databynode")) {
		const char *to = json_text(json_at(node, "rename/value"));

		session_warn(l->s, node);
		if (!session_node_error(l->s, node, true) && to)
			list_renamed(l, json_name(node), to);
	}
	return 0;
}

static int nodes_on_renamed_group(const json *frame, void *arg)
{
	struct listing *l = arg;
	const char *from = json_text(json_get(frame, "oldname"));
	const char *to = json_text(json_get(frame, "newname"));

	session_warn(l->s, frame);
	if (!session_error(l->s, frame, "", false) && from && to)
		list_renamed(l, from, to);
	return 0;
}

static int rename_objects(struct call *call, const char *root, client_frame_fn *on_frame)
{
	struct session s = session_of(call);
	CLEANUP(freep) char *path = session_path(&s, root, call->args[0], "/attributes/rename");
	struct listing l = {.s = &s, .key = "renamed", .separator = "\n"};

	if (path) {
		json *parameters = json_new_object();

		json_set_str(parameters, "rename", call->args[1]);
		if (s.json)
			fputs("{\"renamed\":{", call->out);
		session_request(&s, "update", path, parameters, on_frame, &l);
		nodes_end_change(&l, '}');
	}
	return session_done(&s);
}

int run_noderename(struct call *call)
{
	return rename_objects(call, "/noderange/", nodes_on_renamed);
}

int run_nodegrouprename(struct call *call)
{
	return rename_objects(call, "/nodegroups/", nodes_on_renamed_group);
}
