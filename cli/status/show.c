/*
 * collective show. Without options its output is upstream's, word for word: the leader has a line of its own and is
 * not among the active members, offline members are last, and empty lists are left out.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/caller.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"
#include "cli/status/show_attention.h"
#include "wire/json.h"

/* Upstream prints this error as a normal answer, with exit status 0. */
#define NOT_ENABLED "Collective mode not enabled on this system"

/* Monitoring programs wait some 10 s for a plugin. */
#define CHECK_TIMEOUT (8 * USEC_PER_SEC)
#define WATCH_DEFAULT "2"
#define WATCH_MIN     (100 * USEC_PER_MSEC)
#define WATCH_MAX     (86400 * USEC_PER_SEC)

static void write_date(
	struct output *w, const json *row, const char *key, const char *label, bool zone)
{
	char shown[DATE_MAX];
	double seconds;

	if (json_number(row, key, &seconds, NULL) == 0 && *format_date(seconds, zone, shown))
		output_number(w, key, seconds, label, shown);
}

/* ---- hooks ---- */

/* The error without the name of the program, which the text output has already. */
static const char *without_program(const json *row, const char *error)
{
	const char *program = answer_text(row, "program");
	size_t len = strlen(program);

	return len && strncmp(error, program, len) == 0 && error[len] == ' ' ? error + len + 1
									     : error;
}

static void write_run(struct output *w, const json *row)
{
	const char *error = answer_text(row, "error");
	const char *output = answer_text(row, "output");
	CLEANUP(freep) char *said = text_on_one_line(output);
	CLEANUP(freep) char *cause = xasprintf("(%s)", without_program(row, error));
	char shown[NUM_DURATION_MAX];
	double value;

	output_text(w, "event", "", answer_text(row, "event"));
	output_text(w, "program", "", answer_text(row, "program"));
	write_date(w, row, "at", "", false);
	if (json_number(row, "took", &value, NULL) == 0)
		output_number(w, "took", value, "took", format_duration(value, shown));
	output_copy_number(w, row, "status", NULL);
	output_text_as(w, "error", *error ? "failed" : "", error, *error ? cause : "ok");
	output_text_as(w, "output", *output ? "said" : NULL, output, said);
}

static void write_refused(struct output *w, const json *row)
{
	output_text(w, "event", "", answer_text(row, "event"));
	/* the error comes last, because it ends with a command to type */
	write_date(w, row, "at", "", false);
	output_text(w, "error", "", answer_text(row, "error"));
}

/* hooks: the answer's "hooks"; if it is no object, nothing is written. */
static void write_hooks(struct output *w, const json *hooks)
{
	const char *running = json_text(json_get(hooks, "running"));
	double value;

	output_text_as(w, "running", "Running", running, running ? running : "none");
	output_copy_number(w, hooks, "waiting", "Events waiting");
	if (json_number(hooks, "dropped", &value, NULL) == 0)
		output_number(w, "dropped", value, value > 0 ? "Events left out" : NULL, NULL);
	output_rows(w, "refused", "Not run", json_get(hooks, "refused"), write_refused);
	output_rows(w, "last", "Last runs", json_get(hooks, "last"), write_run);
}

/* ---- managers ---- */

static double number_at(const json *object, const char *path)
{
	double value = 0;

	return json_number(object, path, &value, NULL) == 0 ? value : 0;
}

/* Writes a count; the text output leaves it out if it is 0. */
static void write_count(struct output *w, const json *row, const char *key, const char *label)
{
	double value = number_at(row, key);

	if (json_get(row, key))
		output_number(w, key, value, value >= 1 ? label : NULL, NULL);
}

/* Writes "mgt1: 32 nodes, online". */
static void write_manager(struct output *w, const json *row)
{
	double n = number_at(row, "nodes");
	const char *state = json_text(json_at(row, "state"));
	CLEANUP(freep) char *count = xasprintf("%.0f node%s", n, n >= 1 && n < 2 ? "" : "s");
	CLEANUP(freep) char *shown = NULL;
	bool draining = answer_is_set(row, "draining");

	shown = xasprintf("%s%s", state ? state : "", draining ? ", draining" : "");
	output_text(w, "name", "", json_text(json_at(row, "name")));
	output_number(w, "nodes", n, "", count);
	output_text_as(w, "state", "", state, shown);
	output_flag(w, "draining", NULL, draining);
	write_count(w, row, "orphaned", "orphaned");
	write_count(w, row, "without_candidates", "without candidates");
	write_count(w, row, "waiting", "waiting");
	write_count(w, row, "kept", "kept");
}

/* For the JSON output only; the text output has notes (show_managers_notes()). */
static void write_drain(struct output *w, const json *row)
{
	output_copy_text(w, row, "member", NULL);
	output_copy_text(w, row, "by", NULL);
	output_copy_text(w, row, "actor", NULL);
	output_copy_text(w, row, "reason", NULL);
	output_copy_number(w, row, "at", NULL);
	if (answer_is_set(row, "drained"))
		output_flag(w, "drained", NULL, true);
}

/* The text output has this part only with -v. */
static void show_managers_write(struct output *w, const json *answer)
{
	bool verbose = json_at(answer, "managers");

	if (json_is_array(json_at(answer, "draining")))
		output_entries(w, "draining", verbose ? "Members being drained" : NULL,
			json_at(answer, "draining"));
	if (json_is_array(json_at(answer, "drains")))
		output_rows(w, "drains", NULL, json_at(answer, "drains"), write_drain);
	write_count(w, answer, "left_alone", NULL);
	if (json_get(answer, "orphaned"))
		output_number(w, "orphaned", number_at(answer, "orphaned"),
			verbose ? "Orphaned nodes" : NULL, NULL);
	if (!verbose)
		return;
	output_rows(w, "managers", "Managers", json_at(answer, "managers"), write_manager);
	if (json_is_array(json_at(answer, "orphans")))
		output_entries(w, "orphans", "Orphans", json_at(answer, "orphans"));
	write_count(w, answer, "without_manager", "Nodes without a manager");
	output_object(w, "moving", NULL);
	write_count(w, json_at(answer, "moving"), "done", NULL);
	write_count(w, json_at(answer, "moving"), "all", NULL);
	write_count(w, json_at(answer, "moving"), "moved", NULL);
	output_end(w);
}

/* A reminder: a drained member gets no nodes until undrain. */
static void note_drain(FILE *err, const json *order)
{
	CLEANUP(freep) char *given = NULL;
	const char *member = answer_text(order, "member");

	if (!*member)
		return;
	given = format_order(order);
	output_line(err, "%s is being drained (%s); to end the drain: collective undrain %s",
		member, given, member);
}

/* Prints which members are being drained, one a line. */
static void show_managers_notes(FILE *err, const json *answer)
{
	const json *it;

	json_foreach (it, json_at(answer, "drains"))
		note_drain(err, it);
}

/* ---- members, and the whole answer ---- */

static bool is_nonvoting(const json *answer, const char *name)
{
	const json *it;

	json_foreach (it, json_at(answer, "nonvoting")) {
		if (text_eq(json_text(it), name))
			return true;
	}
	return false;
}

static void write_leader(struct output *w, const json *answer)
{
	const char *leader = answer_text(answer, "leader");
	CLEANUP(freep)
	char *shown =
		xasprintf("%s%s", leader, is_nonvoting(answer, leader) ? " (non-voting)" : "");

	output_text_as(w, "leader", "Leader", leader, *leader ? shown : "unknown");
}

static void write_members(struct output *w, const json *answer, const char *key, const char *label)
{
	const json *it;

	if (!json_is_array(json_at(answer, key)))
		return;
	output_list(w, key, label);
	json_foreach (it, json_at(answer, key)) {
		const char *name = json_text(it);

		if (name)
			output_entry(w, name, is_nonvoting(answer, name) ? " (nonvoting)" : "");
	}
	output_end(w);
}

static void write_age(struct output *w, const json *row, const char *key, const char *label)
{
	char shown[NUM_DURATION_MAX];
	double seconds;

	if (json_number(row, key, &seconds, NULL) == 0)
		output_number(w, key, seconds, label, format_duration(seconds, shown));
	else if (json_get(row, key))
		output_text(w, key, NULL, NULL);
}

static void write_machines(struct output *w, const json *answer, double now)
{
	char shown[NUM_DURATION_MAX];
	const json *row;

	output_list(w, "machines", "State machines");
	json_foreach (row, json_at(answer, "machines")) {
		double since;

		output_object(w, NULL, NULL);
		output_copy_text(w, row, "machine", "");
		output_copy_text(w, row, "state", "");
		if (json_number(row, "since", &since, NULL) == 0)
			output_number(
				w, "since", since, "for", format_duration(now - since, shown));
		output_copy_text(w, row, "reason", "");
		write_age(w, row, "next", "next in");
		output_end(w);
	}
	output_end(w);
}

/* The last error at an endpoint, and how long ago it was. */
static void write_last_error(struct output *w, const json *row)
{
	const char *error = answer_text(row, "error");
	double age;

	if (!*error)
		return;
	output_text(w, "error", "last error", error);
	if (json_number(row, "age", &age, NULL) == 0)
		write_ago(w, "age", age, "seen", age);
}

static void write_endpoint(struct output *w, const json *row)
{
	output_copy_text(w, row, "endpoint", "");
	output_copy_text(w, row, "state", "");
	if (*answer_text(row, "version"))
		output_copy_text(w, row, "version", "version");
	write_last_error(w, row);
	/* only the JSON output has these */
	output_copy_flag(w, row, "current", NULL);
	output_copy_text(w, row, "revision", NULL);
	output_copy_text(w, row, "raft_term", NULL);
	output_copy_text(w, row, "requests", NULL);
	output_copy_text(w, row, "failures", NULL);
}

static void write_role(struct output *w, const json *row)
{
	const char *role = json_text(json_at(row, "role"));
	CLEANUP(freep) char *shown = NULL;
	bool answers;

	if (!role)
		return;
	if (json_bool(row, "answers", &answers, NULL) == 0 && !answers)
		shown = xasprintf(
			"%s, %s", role, json_at(row, "seen") ? "DOWN" : "has not answered");
	output_text_as(w, "role", "", role, shown ? shown : role);
}

/* A member of the built-in etcd. */
static void write_etcd_member(struct output *w, const json *row)
{
	char shown[SIZE_SHOWN_MAX];
	double size, seen;

	output_copy_text(w, row, "name", "");
	output_copy_text(w, row, "url", "");
	write_role(w, row);
	output_copy_text(w, row, "version", "version");
	if (json_number(row, "size", &size, NULL) == 0)
		output_number(w, "size", size, "database", format_size(size, shown));
	if (json_number(row, "seen", &seen, NULL) == 0)
		write_ago(w, "seen", seen, "last seen", seen);
	output_copy_flag(w, row, "answers", NULL);
	output_copy_text(w, row, "errors", *answer_text(row, "errors") ? "alarm" : NULL);
}

/* The last snapshot of the collective's own etcd. */
static void write_etcd_snapshot(struct output *w, const json *snapshot)
{
	write_date(w, snapshot, "at", "Made at", true);
	output_copy_text(w, snapshot, "by", "Made by");
	output_copy_text(w, snapshot, "copy", *answer_text(snapshot, "copy") ? "Copy on" : NULL);
	output_copy_text(w, snapshot, "file", NULL);
	output_copy_text(w, snapshot, "revision", "Revision");
	output_copy_text(w, snapshot, "size", NULL);
	output_copy_text(
		w, snapshot, "error", *answer_text(snapshot, "error") ? "Last error" : NULL);
}

static void write_certificate(struct output *w, const json *certificate)
{
	output_copy_text(w, certificate, "subject", "Subject");
	output_copy_text(w, certificate, "serial", "Serial");
	write_date(w, certificate, "not_after", "Valid until", true);
	write_date(w, certificate, "renew_at", "Renewed from", true);
}

/* Facts without a label are only in the JSON output. */
static void write_database(struct output *w, const json *database)
{
	output_copy_text(w, database, "revision", "Revision");
	write_age(w, database, "age", "Age");
	output_copy_number(w, database, "keys", "Keys of nodes and groups");
	output_copy_number(w, database, "other_keys", "Other keys");
	output_copy_number(w, database, "odd_keys", "Keys that can't be used");
	output_copy_number(w, database, "listed", NULL);
	output_copy_number(w, database, "changes", NULL);
	output_copy_number(w, database, "loaded", NULL);
	output_copy_number(w, database, "load_time", NULL);
	output_copy_number(w, database, "commits", NULL);
	output_copy_number(w, database, "waiting", NULL);
	output_copy_text(w, database, "copy", "Copy on disk");
	output_copy_text(w, database, "copy_revision", "Its revision");
	output_copy_text(w, database, "copy_error",
		*answer_text(database, "copy_error") ? "Its last error" : NULL);
}

static void write_channel(struct output *w, const json *channel)
{
	output_copy_number(w, channel, "made", "Made here");
	output_copy_number(w, channel, "accepted", "Made by others");
	output_copy_number(w, channel, "streams", "Requests on them");
	output_copy_text(w, channel, "error", *answer_text(channel, "error") ? "Last error" : NULL);
	write_age(w, channel, "age", "Its age");
}

static void write_counters(struct output *w, const json *counters)
{
	const json *it;

	json_foreach (it, counters)
		output_copy_number(w, counters, json_name(it), json_name(it));
}

static void write_loop(struct output *w, const json *loop)
{
	static const char *const rows[][2] = {
		{"longest_stall_ms", "Longest stall"}, {"working_ms", "Of that working"}};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		char *shown;
		double ms;

		if (json_number(loop, rows[i][0], &ms, NULL) < 0)
			continue;
		shown = xasprintf("%.1f ms", ms);
		output_number(w, rows[i][0], ms, rows[i][1], shown);
		free(shown);
	}
	output_copy_text(w, loop, "what", "Caused by");
}

void show_write(struct output *w, const json *answer, double now)
{
	static const struct {
		const char *key, *label;
		void (*write)(struct output *w, const json *object);
	} sections[] = {
		{"etcd_snapshot", "Last snapshot of etcd", write_etcd_snapshot},
		{"certificate", "Certificate", write_certificate},
		{"database", "Database", write_database},
		{"channel", "Connections between members", write_channel},
		{"hooks", "Hooks", write_hooks},
		{"counters", "Counters", write_counters},
		{"loop", "Event loop", write_loop},
	};
	bool verbose = json_at(answer, "machines");
	output_copy_flag(w, answer, "quorum", "Quorum");
	write_leader(w, answer);
	write_members(w, answer, "active", "Active collective members");
	write_members(w, answer, "offline", "Offline collective members");
	write_members(w, answer, "nonvoting", NULL);
	output_copy_text(w, answer, "name", verbose ? "Member" : NULL);
	output_copy_text(w, answer, "state", verbose ? "State" : NULL);
	if (json_is_object(json_at(answer, "stale"))) {
		output_object(w, "stale", NULL);
		write_age(w, json_at(answer, "stale"), "age", NULL);
		output_copy_text(w, json_at(answer, "stale"), "revision", NULL);
		output_end(w);
	}
	output_copy_text(w, answer, "note", NULL);
	output_copy_text(w, answer, "error", NULL);
	output_copy_text(w, answer, "cluster", NULL);
	show_managers_write(w, answer);
	show_attention_write(w, answer);
	if (verbose)
		write_machines(w, answer, now);
	if (json_at(answer, "etcd"))
		output_rows(w, "etcd", "etcd endpoints", json_at(answer, "etcd"), write_endpoint);
	if (json_at(answer, "etcd_members"))
		output_rows(w, "etcd_members", "etcd members", json_at(answer, "etcd_members"),
			write_etcd_member);
	for (size_t i = 0; i < ARRAY_SIZE(sections); i++) {
		const json *object = json_at(answer, sections[i].key);

		if (!json_is_object(object))
			continue;
		output_object(w, sections[i].key, sections[i].label);
		sections[i].write(w, object);
		output_end(w);
	}
}

void show_notes(FILE *err, const json *answer)
{
	const char *note = json_text(json_at(answer, "note"));
	CLEANUP(freep) char *end = note ? xasprintf(": %s", note) : xstrdup("");

	if (json_at(answer, "stale"))
		answer_print_age(err, json_at(answer, "stale"), end);
	else if (note)
		output_line(err, "%s", note);
	show_managers_notes(err, answer);
	show_attention_notes(err, answer);
}

static json *show_request(const struct call *call)
{
	json *request = command_request("show");

	json_set_bool(request, "verbose", call_option(call, "v") != NULL);
	return request;
}

/* Asks the agent once and prints the answer. CLI_OK also if this server is no member. */
static int show_once(struct call *call, FILE *out, FILE *err)
{
	CLEANUP(json_freep) json *answer = NULL;
	bool as_json = call_option(call, "json");
	struct err text = {""};
	const char *error = NULL;
	bool known;
	struct output *w;

	if (client_ask(call->socket, show_request(call), CLIENT_ANSWER_TIMEOUT, &answer, &text) < 0)
		error = text.text;
	else
		error = json_text(json_at(answer, "error"));
	/* printed every time, because show_watch() compares the notes with the last ones */
	call->paused_printed = false;
	command_check_paused(call, err, answer);
	known = answer && json_at(answer, "active");
	if (error && !known && strcmp(error, NOT_ENABLED) != 0) {
		output_line(err, "%s", error);
		return CLI_FAILED;
	}
	if (error && !known && !as_json) {
		fprintf(out, NOT_ENABLED "\n");
		return CLI_OK;
	}
	w = command_output(call, out);
	if (error && !known)
		output_text(w, "error", NULL, error);
	else
		show_write(w, answer, (double)time(NULL));
	output_free(w);
	if (error && known) {
		/* this server was deleted from the collective: shows what it knew, but fails */
		output_line(err, "%s", error);
		return CLI_FAILED;
	}
	if (!error)
		show_notes(err, answer);
	return CLI_OK;
}

/* --check: prints one line for monitoring. */
static int show_check(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	struct err err = {""};
	const char *error;
	int rc = client_ask(call->socket, command_request("status"), CHECK_TIMEOUT, &answer, &err);

	error = rc < 0 ? err.text : json_text(json_at(answer, "error"));
	if (!error && !json_text(json_at(answer, "health")))
		error = "unexpected answer from collectived";
	return show_attention_check(call->out, answer, error);
}

/* show_once() into two new texts, so that only changes are printed. */
static char *show_to_text(struct call *call, char **ret_notes)
{
	char *shown = NULL;
	size_t shown_len, notes_len;
	FILE *out = open_memstream(&shown, &shown_len);
	FILE *err = open_memstream(ret_notes, &notes_len);

	if (!out || !err)
		abort();
	show_once(call, out, err);
	fclose(out);
	fclose(err);
	return shown;
}

static void print_lines(FILE *out, const char *text)
{
	while (*text) {
		int len = (int)strcspn(text, "\n");

		output_line(out, "%.*s", len, text);
		text += len + (text[len] != '\0');
	}
}

static int show_watch(struct call *call, usec_t every)
{
	bool terminal = !call_option(call, "json") && isatty(fileno(call->out));
	CLEANUP(freep) char *last = xstrdup("");
	CLEANUP(freep) char *last_notes = xstrdup("");
	bool first = true;

	while (!ferror(call->out)) {
		char *notes = NULL;
		char *shown = show_to_text(call, &notes);

		if (strcmp(shown, last) != 0 || strcmp(notes, last_notes) != 0) {
			if (terminal)
				fputs("\033[H\033[J", call->out);
			else if (!first && !call_option(call, "json"))
				fputc('\n', call->out);
			fputs(shown, call->out);
			fflush(call->out);
			print_lines(call->err, notes);
			first = false;
		}
		free(last);
		free(last_notes);
		last = shown;
		last_notes = notes;
		caller_sleep(every);
	}
	return CLI_FAILED;
}

int run_show(struct call *call)
{
	static const struct duration_range range = {
		WATCH_MIN, WATCH_MAX, "between 100ms and 1d (such as 2s)"};
	const char *watch = call_option(call, "watch");
	usec_t every;

	if (call_option(call, "check") &&
		(watch || call_option(call, "json") || call_option(call, "v")))
		return command_usage(call, "show: --check cannot be used with other options");
	if (call_option(call, "check"))
		return show_check(call);
	if (!watch)
		return show_once(call, call->out, call->err);
	if (command_duration(call, "--watch", *watch ? watch : WATCH_DEFAULT, &range, &every) !=
		CLI_OK)
		return CLI_USAGE;
	return show_watch(call, every);
}
