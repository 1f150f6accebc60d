/*
 * collective history: prints one line for each entry, the oldest first. The agent selects the entries about nodes, because a
 * noderange needs the database.
 *
 *     2026-11-22 07:50:36  rev  812  leader    mgt1 -> mgt2: the lease of mgt1 ended
 *     2026-11-22 07:50:37  rev 9812  failover  mgt2 -> mgt1 32, mgt3 31 nodes by leader on mgt1: mgt2 is gone
 *
 * With --changes and a noderange, a command is followed by its values:
 *
 *     2026-11-22 08:14:52  rev 9870  changed   n[1:40] by alice on mgt2: location.u
 *         n1: location.u: 3 -> 4
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"
#include "wire/frame.h"
#include "wire/history_sentence.h"

#define LATEST	   50
#define LATEST_MAX 1000000

struct history_state {
	json *list;
	json **earlier; /* commands before those of the list, the newest first */
	size_t n_earlier;
	struct err incomplete, no_values;
	json *stale;
	bool complete;
	bool unnamed;	    /* some moves were recorded without their nodes */
	const char *member; /* only the entries that name it are kept; NULL: all */
};

static void history_state_done(struct history_state *l)
{
	json_free(l->list);
	json_free(l->stale);
	while (l->n_earlier > 0)
		json_free(l->earlier[--l->n_earlier]);
	free(l->earlier);
}

/* True: the member has written the entry, or is named in it. */
static bool history_has_member(const json *entry, const char *member)
{
	static const char *const fields[] = {"by", "via", "member", "from", "to"};
	const json *it;

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		if (text_eq(answer_text(entry, fields[i]), member))
			return true;
	}
	json_foreach (it, json_at(entry, "moves")) {
		if (text_eq(answer_text(it, "from"), member) ||
			text_eq(answer_text(it, "to"), member))
			return true;
	}
	return false;
}

/* Keeps the latest max entries; 0: all. */
static void history_keep_latest(struct history_state *l, size_t max)
{
	CLEANUP(json_freep) json *all = l->list;
	size_t left = json_count(all);
	const json *it;

	l->list = json_new_array();
	json_foreach (it, all) {
		if (!max || left-- <= max)
			json_add(l->list, json_clone(it));
	}
}

static int64_t entry_revision(const json *entry)
{
	int64_t revision = 0;

	(void)json_i64(entry, "revision", &revision, NULL);
	return revision;
}

/* The list may have restores that are older than some of the earlier commands. */
static void history_merge_earlier(struct history_state *l)
{
	CLEANUP(json_freep) json *later = l->list;
	const json *it = json_first(later);

	l->list = json_new_array();
	while (it || l->n_earlier) {
		if (!it || (l->n_earlier && entry_revision(l->earlier[l->n_earlier - 1]) <=
						    entry_revision(it))) {
			json_add(l->list, l->earlier[--l->n_earlier]);
		} else {
			json_add(l->list, json_clone(it));
			it = json_next(it);
		}
	}
}

static int history_on_frame(const json *frame, void *arg)
{
	struct history_state *l = arg;
	const json *it;

	json_foreach (it, json_at(frame, "history")) {
		if (!l->member || history_has_member(it, l->member))
			json_add(l->list, json_clone(it));
	}
	json_foreach (it, json_at(frame, "earlier")) {
		l->earlier = xgrow(l->earlier, l->n_earlier, sizeof(*l->earlier));
		l->earlier[l->n_earlier++] = json_clone(it);
	}
	if (json_at(frame, "more"))
		return 0;
	err_set(&l->incomplete, 0, "%s", answer_text(frame, "incomplete"));
	err_set(&l->no_values, 0, "%s", answer_text(frame, "no_values"));
	if (json_at(frame, "stale"))
		l->stale = json_clone(json_at(frame, "stale"));
	l->unnamed = answer_is_set(frame, "unnamed");
	l->complete = json_is_array(json_at(frame, "history"));
	return 1;
}

/* The width of a column. The agent sends these texts in ASCII, so their length is their width. */
static int column_width(const json *list, const char *name)
{
	size_t width = 0;
	const json *it;

	json_foreach (it, list)
		width = MAX(width, strlen(answer_text(it, name)));
	return (int)MIN(width, 64);
}

static const char *value_text(const json *row, const char *name)
{
	const char *text = json_text(json_get(row, name));

	if (!text)
		return "(unset)";
	return *text ? text : "\"\"";
}

static void history_write_values(FILE *out, const json *entry)
{
	const json *row;

	json_foreach (row, json_at(entry, "values"))
		output_line(out, "    %s%s: %s: %s -> %s",
			text_eq(answer_text(row, "kind"), "group") ? "group " : "",
			answer_text(row, "name"), answer_text(row, "attribute"),
			value_text(row, "from"), value_text(row, "to"));
	if (answer_is_set(entry, "more_values"))
		output_line(out, "    and more: name fewer nodes");
}

/* Prints the entries of an answer to "history", one a line. */
static void history_write(FILE *out, const json *list)
{
	int revision = column_width(list, "revision");
	int kind = column_width(list, "kind");
	const json *entry;

	json_foreach (entry, list) {
		CLEANUP(freep) char *sentence = history_sentence(entry);
		char shown[DATE_MAX];
		double at;

		if (json_number(entry, "at", &at, NULL) < 0 || !*format_date(at, false, shown))
			snprintf(shown, sizeof(shown), "%-19s", "-");
		output_line(out, "%s  rev %*s  %-*s  %s", shown, revision,
			answer_text(entry, "revision"), kind, answer_text(entry, "kind"), sentence);
		history_write_values(out, entry);
	}
}

static int history_print(struct call *call, struct history_state *l)
{
	CLEANUP(json_freep) json *object = NULL;

	answer_print_age(call->err, l->stale, "");
	if (!call_option(call, "json")) {
		history_write(call->out, l->list);
		return CLI_OK;
	}
	/* the entries as the agent has sent them */
	object = json_new_object();
	if (call->paused)
		json_set(object, "paused", json_clone(call->paused));
	if (l->stale)
		json_set(object, "stale", TAKE(l->stale));
	json_set(object, "history", TAKE(l->list));
	if (!output_json_line(call->out, object))
		return command_failed(call, "the history is too long: use -n");
	return CLI_OK;
}

/* max: the number of entries that are needed; 0: all. */
static json *history_request(const struct call *call, const char *noderange, int64_t max)
{
	const char *member = call_option(call, "member");
	json *request;

	if (call_option(call, "changes")) {
		request = command_request("changes");
		json_set_str(request, "noderange", noderange);
		json_set_str(request, "member", member);
		json_set_bool(request, "earlier", true);
		json_set_bool(request, "values", noderange != NULL);
		json_set_number(request, "max", max);
		return request;
	}
	request = command_request(noderange ? "history_range" : "history");
	if (noderange)
		json_set_str(request, "noderange", noderange);
	json_set_number(request, "max", member ? 0 : max);
	return request;
}

int run_history(struct call *call)
{
	CLEANUP(history_state_done) struct history_state l = {.list = json_new_array()};
	const char *member = call_option(call, "member"), *node = call_option(call, "node");
	const char *limit = call_option(call, "n");
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};
	json *request;
	int64_t max = LATEST;
	bool cut;
	int status;

	if (command_number(call, "-n", limit, 0, LATEST_MAX, &max) != CLI_OK)
		return CLI_USAGE;
	if (member && name_check(member, &err) < 0)
		return command_usage(call, "--member: %s", err.text);
	if (node && name_object_check(node, "node", &err) < 0)
		return command_usage(call, "--node: %s", err.text);
	if (call->count && node)
		return command_usage(call, "history: the noderange '%s' cannot be used with --node",
			text_printable(call->args[0], strlen(call->args[0]), shown));
	if (!call_option(call, "changes"))
		l.member = member;
	/* A further entry shows that the default has cut the list. */
	request = history_request(call, call->count ? call->args[0] : node, limit ? max : max + 1);
	if (command_collect(
		    call, request, CLIENT_ANSWER_TIMEOUT, history_on_frame, &l, NULL, &err) < 0)
		return command_failed(call, err.text);
	if (!l.complete)
		return command_failed(call, "unexpected answer from collectived");
	if (*l.incomplete.text)
		output_line(call->err, "Warning: earlier commands could not be read: %s",
			l.incomplete.text);
	if (*l.no_values.text)
		output_line(call->err, "Former and new values are left out: %s", l.no_values.text);
	if (l.unnamed)
		output_line(call->err,
			"Warning: moves by release 0.8.0 or earlier are left out, because "
			"it did not record their nodes");
	history_merge_earlier(&l);
	cut = !limit && json_count(l.list) > LATEST;
	history_keep_latest(&l, (size_t)max);
	status = history_print(call, &l);
	fflush(call->out);
	if (cut)
		output_line(call->err, "These are the latest %d entries; -n 0 shows all", LATEST);
	return status;
}
