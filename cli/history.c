/*
 * collective history: prints one line for each entry, the oldest first.
 *
 *     2026-11-22 07:50:36  rev  812  leader    mgt1 -> mgt2: the lease of mgt1 ended
 *     2026-11-22 07:50:37  rev 9812  failover  mgt2 -> mgt1 32, mgt3 31 nodes by leader on mgt1: mgt2 is gone
 */
#include "config.h"
#include "cli/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/client.h"
#include "record/history.h"
#include "wire/frame.h"

#define LATEST	   50
#define LATEST_MAX 1000000

struct history_state {
	json *list;
	json *stale;
	bool complete;
};

static void history_state_done(struct history_state *l)
{
	json_free(l->list);
	json_free(l->stale);
}

static int history_on_frame(const json *frame, void *arg)
{
	struct history_state *l = arg;
	const json *it;
	json_foreach(it, json_at(frame, "history")) json_add(l->list, json_clone(it));
	if (json_at(frame, "more"))
		return 0;
	if (json_at(frame, "stale"))
		l->stale = json_clone(json_at(frame, "stale"));
	l->complete = json_is_array(json_at(frame, "history"));
	return 1;
}

/* The width of a column. The agent sends these texts in ASCII, so their length is their width. */
static int column_width(const json *list, const char *name)
{
	size_t width = 0;
	const json *it;

	json_foreach(it, list) width = MAX(width, strlen(answer_text(it, name)));
	return (int)MIN(width, 64);
}

static void print_padded(FILE *out, const char *text, int width, bool right)
{
	int pad = width - (int)MIN(strlen(text), 64);

	if (right)
		fprintf(out, "%*s", MAX(pad, 0), "");
	output_print(out, text);
	if (!right)
		fprintf(out, "%*s", MAX(pad, 0), "");
}

static void print_entry(FILE *out, const json *entry, int revision, int kind)
{
	CLEANUP(freep) char *sentence = history_sentence(entry);
	char shown[DATE_MAX];
	double at;

	if (json_number(entry, "at", &at, NULL) < 0 || !*format_date(at, false, shown))
		snprintf(shown, sizeof(shown), "%-19s", "-");
	fprintf(out, "%s  rev ", shown);
	print_padded(out, answer_text(entry, "revision"), revision, true);
	fputs("  ", out);
	print_padded(out, answer_text(entry, "kind"), kind, false);
	fputs("  ", out);
	output_print(out, sentence);
	fputc('\n', out);
}

void history_write(FILE *out, const json *list)
{
	int revision = column_width(list, "revision");
	int kind = column_width(list, "kind");
	const json *it;

	json_foreach(it, list) print_entry(out, it, revision, kind);
}

static int history_print(struct call *call, struct history_state *l)
{
	CLEANUP(json_freep) json *object = NULL;

	answer_print_age(call->err, l->stale, "\n");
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
	if (!output_print_json(call->out, object))
		return command_failed(call, "the history is too long: use -n");
	fputc('\n', call->out);
	return CLI_OK;
}

int run_history(struct call *call)
{
	CLEANUP(history_state_done) struct history_state l = {.list = json_new_array()};
	const char *latest = call_option(call, "n");
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};
	json *request;
	int64_t max = LATEST;

	if (latest && num_i64_range(latest, 0, LATEST_MAX, &max) < 0) {
		fprintf(call->err, "collective: -n: '%s' is not a number between 0 and %d\n",
			text_printable(latest, strlen(latest), shown), LATEST_MAX);
		return CLI_USAGE;
	}
	request = command_request("history");
	json_set_number(request, "max", max);
	if (command_collect(call, request, CLIENT_ANSWER_TIMEOUT, history_on_frame, &l, &err) < 0)
		return command_failed(call, err.text);
	if (!l.complete)
		return command_failed(call, "unexpected answer of collectived");
	return history_print(call, &l);
}
