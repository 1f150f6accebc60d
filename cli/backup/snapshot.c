/*
 * collective snapshot: makes a snapshot of the built-in etcd, and lists those that the members have.
 */
#include "config.h"
#include "cli/backup/snapshot.h"

#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/frame/rows.h"

static json *snapshot_request(struct call *call, bool list)
{
	json *request = command_request("snapshot");

	json_set_bool(request, "list", list);
	if (!list)
		json_set_bool(
			request, "without_quorum", call_option(call, "without-quorum") != NULL);
	return request;
}

static void snapshot_print_unknown(FILE *out, const json *answer)
{
	const json *it;

	json_foreach (it, json_at(answer, "unknown")) {
		output_line(out, "Cannot list the snapshots on %s: %s", answer_shown(it, "name"),
			answer_shown(it, "error"));
	}
}

/* ---- by name ---- */

static bool snapshot_has_name(const json *row, const char *name)
{
	const char *file = answer_text(row, "name"), *at = strchr(file, '@');

	return text_eq(file, name) || (at && text_eq(at + 1, name));
}

int snapshot_find(struct call *call, const char *name, char **ret_file, char **ret_server)
{
	CLEANUP(json_freep) json *frame = NULL;
	const json *answer, *row, *it;
	const char *server;
	struct err err;

	if (command_answer(
		    call, snapshot_request(call, true), CLIENT_ANSWER_TIMEOUT, &frame, &err) < 0)
		return command_failed(call, err.text);
	answer = json_at(frame, "end");
	for (row = json_first(json_at(answer, "snapshots")); row && !snapshot_has_name(row, name);)
		row = json_next(row);
	server = json_text(json_first(json_at(row, "servers")));
	if (!server) {
		snapshot_print_unknown(call->err, answer);
		err_set(&err, 0,
			row ? "the snapshot %s is truncated or damaged: collective snapshot --list "
			      "shows the "
			      "others"
			    : "%s is neither a file, a folder, nor a snapshot that collective "
			      "snapshot --list shows",
			name);
		return command_failed(call, err.text);
	}
	json_foreach (it, json_at(row, "servers")) {
		if (text_eq(json_text(it), answer_text(answer, "name")))
			server = NULL;
	}
	*ret_file = xstrdup(answer_text(row, "name"));
	*ret_server = xstrdup_null(server);
	return CLI_OK;
}

char *snapshot_newest_before(struct call *call, const char *field, int64_t limit)
{
	CLEANUP(json_freep) json *frame = NULL;
	const json *row;
	struct err err;

	if (command_answer(
		    call, snapshot_request(call, true), CLIENT_ANSWER_TIMEOUT, &frame, &err) < 0)
		return NULL;
	json_foreach (row, json_at(frame, "end/snapshots")) {
		if (json_first(json_at(row, "servers")) && !json_at(row, "foreign") &&
			json_at(row, field) && answer_count(row, field) < limit)
			return xstrdup(answer_text(row, "name"));
	}
	return NULL;
}

/* ---- the list ---- */

static void snapshot_print_row(FILE *out, const json *row, int width)
{
	static const char *const lists[][2] = {
		{"servers", ""}, {"truncated", " (truncated)"}, {"damaged", " (damaged)"}};
	char shown_age[NUM_DURATION_MAX] = "unknown", shown_size[SIZE_SHOWN_MAX];
	const char *separator = "  ";
	double age = -1, size = 0, nodes;
	const json *it;

	(void)json_number(row, "size", &size, NULL);
	if (json_number(row, "age", &age, NULL) == 0 && age >= 1)
		format_duration(age, shown_age);
	output_printf(out, "%-*s  %8s  %9s", width, answer_text(row, "name"),
		age == 0 ? "0s" : shown_age, format_size(size, shown_size));
	if (json_number(row, "nodes", &nodes, NULL) == 0)
		fprintf(out, "  %6.0f", nodes);
	else
		fprintf(out, "  %6s", "?");
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		json_foreach (it, json_at(row, lists[i][0])) {
			output_printf(out, "%s%s%s", separator, json_text(it) ? json_text(it) : "?",
				lists[i][1]);
			separator = ", ";
		}
	}
	if (json_at(row, "foreign"))
		fputs(" (of another collective)", out);
	fputc('\n', out);
}

static void snapshot_print(FILE *out, const json *answer)
{
	const json *rows = json_at(answer, "snapshots"), *it;
	int width = (int)strlen("SNAPSHOT");

	if (json_at(answer, "made"))
		output_line(out, "Made the snapshot %s", answer_shown(answer, "made"));
	json_foreach (it, rows)
		width = MAX(width, (int)strlen(answer_text(it, "name")));
	if (json_count(rows))
		fprintf(out, "%-*s  %8s  %9s   NODES  SERVERS\n", width, "SNAPSHOT", "AGE", "SIZE");
	else
		fputs("No snapshot was found: collective snapshot takes one\n", out);
	json_foreach (it, rows)
		snapshot_print_row(out, it, width);
	snapshot_print_unknown(out, answer);
}

int run_snapshot(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	struct rows rows;

	if (rows_ask(call, snapshot_request(call, call_option(call, "list") != NULL),
		    CLIENT_WRITE_TIMEOUT, NULL, NULL, &answer) != CLI_OK)
		return CLI_FAILED;
	json_set_bool(answer, "changed", json_at(answer, "made") != NULL);
	rows_begin(&rows, call, NULL);
	rows_end(&rows, answer);
	if (!rows.on)
		snapshot_print(call->out, answer);
	fflush(call->out);
	command_print_warnings(call, answer);
	return CLI_OK;
}
