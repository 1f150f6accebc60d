/*
 * nodeattrib and nodegroupattrib: finds out what the command line asks for. All of it is checked before anything is
 * sent to the agent.
 */
#include "config.h"
#include "cli/nodes/programs.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/session.h"
#include "cli/frame/value.h"
#include "cli/nodes/assign.h"
#include "cli/nodes/target.h"
#include "wire/frame.h"

enum action {
	ACTION_READ,
	ACTION_SET,
	ACTION_CLEAR,
	ACTION_ENVIRONMENT,
	ACTION_PROMPT,
	ACTION_FILE,
	ACTION_WRONG, /* the command line is wrong, and the error was printed */
};

static enum action nodeattrib_wrong(struct session *s, int code, const char *text)
{
	session_fail(s, code, text);
	return ACTION_WRONG;
}

/* Prints "Error: ['a=1', 'b'] …": the words in Python's notation, as upstream does. */
static enum action wrong_words(struct session *s, const char *what)
{
	struct buf text = BUF_INIT(8 * (size_t)FRAME_BODY_MAX);
	char *const *words = s->call->args;
	const char *hint = "";

	for (int i = 1; !*hint && i + 1 < s->call->count; i++)
		hint = assign_hint(words[i], words[i + 1]);
	if (buf_str(&text, "Error: ") < 0 ||
		value_add_words(&text, s->call->args + 1, s->call->count - 1) < 0 ||
		buf_str(&text, what) < 0 || buf_str(&text, hint) < 0)
		buf_reset(&text);
	session_fail(s, CLI_FAILED, buf_cstr(&text));
	buf_wipe(&text);
	return ACTION_WRONG;
}

static int count_assignments(const struct call *call)
{
	int n = 0;

	for (int i = 1; i < call->count; i++)
		n += strchr(call->args[i], '=') != NULL;
	return n;
}

/* -c, -e, -p or -s. */
static enum action action_of_options(struct session *s)
{
	static const struct {
		const char *name;
		enum action action;
	} options[] = {
		{"clear", ACTION_CLEAR},
		{"environment", ACTION_ENVIRONMENT},
		{"prompt", ACTION_PROMPT},
		{"set", ACTION_FILE},
	};
	enum action action = ACTION_READ;

	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		if (!call_option(s->call, options[i].name))
			continue;
		if (action != ACTION_READ)
			return nodeattrib_wrong(
				s, CLI_FAILED, "Error: -c, -e, -p and -s cannot be used together");
		action = options[i].action;
	}
	return action;
}

static enum action choose_action(struct session *s)
{
	const struct call *call = s->call;
	int assignments = count_assignments(call);
	enum action action = action_of_options(s);

	if (action == ACTION_WRONG)
		return action;
	if (action == ACTION_FILE)
		return call->count == 1 ? action
					: nodeattrib_wrong(s, CLI_FAILED,
						  "Error: specify either attributes or a file of "
						  "attributes, not both");
	if (action != ACTION_READ && call->count <= 1)
		return nodeattrib_wrong(
			s, 400 & 0xff, "Attribute names required with specified options");
	if (action == ACTION_CLEAR && assignments)
		return nodeattrib_wrong(s, CLI_FAILED, "Can not clear and set at the same time!");
	if (action != ACTION_READ && assignments)
		return wrong_words(s, " must be names without values when -e or -p is given");
	if (action != ACTION_READ || !assignments)
		return action;
	if (assignments != call->count - 1)
		return wrong_words(s, " Can not set and read at the same time!");
	return ACTION_SET;
}

/* Collects all assignments; false: an error was printed. */
static bool nodeattrib_collect(struct session *s, enum action action, struct assignments *a)
{
	struct call *call = s->call;
	struct err err = {""};
	int rc = assign_check_count((size_t)MAX(call->count - 1, 0), &err);

	if (action == ACTION_FILE)
		rc = assign_file(a, call_option(call, "set"), &err);
	for (int i = 1; rc == 0 && i < call->count; i++) {
		if (action == ACTION_CLEAR)
			assign_clear(a, call->args[i]);
		else if (action == ACTION_ENVIRONMENT)
			rc = assign_environment(a, call->args[i], &err);
		else if (action == ACTION_PROMPT)
			rc = assign_prompt(a, call->args[i], call, &err);
		else if (call->args[i][0] == '=' || strchr(",-^", call->args[i][0]))
			rc = -1;
		else
			rc = assign_word(a, call->args[i], &err);
	}
	if (rc < 0 && err.text[0]) {
		CLEANUP(freep) char *line = xasprintf("Error: %s", err.text);

		session_fail(s, CLI_FAILED, line);
	} else if (rc < 0) {
		wrong_words(s, " not a valid expression");
	}
	return rc == 0;
}

/* The words "all" and "current" choose which attributes are listed; names are looked up among all. */
static void read_attributes(struct session *s, const struct target *target)
{
	const struct call *call = s->call;
	CLEANUP(freep) char **words = xcalloc((size_t)call->count, sizeof(*words));
	const char *view = call->count > 1 ? "all" : "current";
	int n = 0;

	if (call->count > 1 && text_eq(call->args[1], "current"))
		view = "current";
	for (int i = 1; i < call->count; i++)
		if (!text_eq(call->args[i], "all") && !text_eq(call->args[i], "current"))
			words[n++] = call->args[i];
	attributes_print(s, target, view, words, n);
}

static int nodeattrib_run(struct call *call, bool group)
{
	CLEANUP(assign_done) struct assignments a = {NULL, 0};
	struct target target = {.group = group, .name = call->count ? call->args[0] : ""};
	CLEANUP(group_names_done) struct group_names groups = {NULL, 0};
	struct err err = {""};
	struct session s = session_of(call);
	enum action action = choose_action(&s);

	if (group && action != ACTION_WRONG &&
		(target_groups(target.name, &groups, &err) < 0 ||
			(groups.n > 1 && group_names_check(&groups, &err) < 0))) {
		session_fail(&s, CLI_FAILED, err.text);
		return session_done(&s);
	}
	target.groups = groups.at;
	target.n_groups = groups.n;
	if (action == ACTION_READ)
		read_attributes(&s, &target);
	else if (action != ACTION_WRONG && nodeattrib_collect(&s, action, &a) &&
		 (group || session_may_change(&s, target.name)) &&
		 attributes_change(&s, &target, &a, action == ACTION_CLEAR) &&
		 action == ACTION_PROMPT && !s.json)
		/* upstream shows attributes again whose values were typed at the prompt */
		read_attributes(&s, &target);
	return session_done(&s);
}

int run_nodeattrib(struct call *call)
{
	return nodeattrib_run(call, false);
}

int run_nodegroupattrib(struct call *call)
{
	/* without arguments it lists the groups, as upstream's does */
	if (!call->count && !call_option(call, "clear") && !call_option(call, "environment") &&
		!call_option(call, "prompt"))
		return run_nodegrouplist(call);
	return nodeattrib_run(call, true);
}
