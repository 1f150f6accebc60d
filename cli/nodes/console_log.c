/*
 * collective console-log: prints the lines while they arrive, and on standard error what may be missing.
 *
 *     2026-11-22 07:50:12 mgt2: Kernel panic - not syncing: Fatal exception
 */
#include "config.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "base/name.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/frame/rows.h"

struct printer {
	struct call *call;
	struct rows rows; /* zeroed until the agent has accepted the request */
	bool incomplete;
};

/* When the clocks are set back, a local time occurs twice, and mktime() may return either. This returns the earlier. */
static time_t since_local(struct tm tm)
{
	const time_t either = mktime(&tm), day_before = either - 86400;
	struct tm before, then;
	time_t other;

	localtime_r(&day_before, &before);
	other = either + tm.tm_gmtoff - before.tm_gmtoff;
	localtime_r(&other, &then);
	return then.tm_gmtoff == before.tm_gmtoff ? MIN(either, other) : either;
}

/* Parses a time in this format, which a zone may follow. The default is the beginning of today, in local time. */
static bool since_parse_date(const char *text, const char *format, time_t now, int64_t *ret)
{
	struct tm tm, utc, zone = {0};
	const char *rest;
	time_t seconds;

	localtime_r(&now, &tm);
	tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
	tm.tm_isdst = -1;
	rest = strptime(text, format, &tm);
	if (!rest || tm.tm_year < 70)
		return false;
	utc = tm;
	seconds = timegm(&utc);
	/* February 30 has become a day in March. */
	if (utc.tm_mday != tm.tm_mday)
		return false;
	if (!*rest) {
		*ret = since_local(tm);
		return true;
	}
	rest = text_eq(rest, " UTC") ? "" : strptime(rest, " %z", &zone);
	*ret = seconds - zone.tm_gmtoff;
	return rest && !*rest;
}

static bool since_parse(const char *text, int64_t *ret)
{
	static const char *const formats[] = {"%F %T", "%FT%T", "%F %R", "%FT%R", "%F", "%T", "%R"};
	time_t now = time(NULL);
	usec_t age;

	if (*text == '@')
		return num_i64_range(text + 1, 0, UINT32_MAX, ret) == 0;
	/* A plain number could be an age, a date, or seconds since 1970. */
	if (!text[strspn(text, "0123456789")])
		return false;
	if (num_duration(text, &age) == 0) {
		*ret = now - age / USEC_PER_SEC;
		return true;
	}
	for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
		if (since_parse_date(text, formats[i], now, ret))
			return true;
	}
	return false;
}

static void console_log_print(FILE *out, const json *row)
{
	const char *name = answer_shown(row, "member");
	char date[DATE_MAX], member[TEXT_PRINTABLE_MAX];
	const json *line;

	format_date((double)answer_count(row, "at"), false, date);
	text_printable(name, strlen(name), member);
	json_foreach (line, json_get(row, "lines")) {
		fprintf(out, "%s %s: ", date, member);
		if (json_text(line))
			output_print(out, json_text(line));
		fputc('\n', out);
	}
}

static void console_log_print_json(struct rows *rows, const json *row)
{
	const json *line;

	json_foreach (line, json_get(row, "lines")) {
		CLEANUP(json_freep) json *object = json_new_object();

		json_set(object, "at", json_new_number((double)answer_count(row, "at")));
		json_set_str(object, "member", answer_text(row, "member"));
		json_set_str(object, "text", json_text(line));
		rows_add(rows, object);
	}
}

static int console_log_on_frame(const json *frame, void *arg)
{
	struct printer *p = arg;
	FILE *out = p->call->out;
	const json *row;

	if (!p->rows.call)
		rows_begin(&p->rows, p->call, "log");
	json_foreach (row, json_get(frame, "log")) {
		if (json_get(row, "warning")) {
			fflush(out);
			output_line(p->call->err, "Warning: %s: %s", answer_shown(row, "member"),
				answer_shown(row, "warning"));
			p->incomplete = true;
		} else if (p->rows.on) {
			console_log_print_json(&p->rows, row);
		} else {
			console_log_print(out, row);
		}
	}
	/* main() reports the error. */
	return fflush(out) != 0 || ferror(out) ? -EPIPE : 0;
}

int run_console_log(struct call *call)
{
	const char *since_text = call_option(call, "since");
	CLEANUP(json_freep) json *end = NULL;
	CLEANUP(json_freep) json *summary = NULL;
	struct err err = {""};
	struct printer printer = {.call = call};
	int64_t since = 0, lines = 0;
	json *request;
	int rc;

	if (name_object_check(call->args[0], "node", &err) < 0)
		return command_usage(call, "console-log takes one node: %s", err.text);
	if (command_number(call, "-n", call_option(call, "n"), 0, INT32_MAX, &lines) != CLI_OK)
		return CLI_USAGE;
	if (since_text && !since_parse(since_text, &since))
		return command_usage(call,
			"--since: '%s' is not a time such as 90m, 2d, 07:50, 2026-11-22 or "
			"'2026-11-22 07:50:36'",
			since_text);
	request = command_request("console_log");
	json_set_str(request, "node", call->args[0]);
	json_set_number(request, "since", MAX(since, 0));
	json_set_number(request, "lines", lines);
	rc = rows_answer(
		call, request, CLIENT_ANSWER_TIMEOUT, console_log_on_frame, &printer, &end, &err);
	summary = json_new_object_with("complete", json_new_bool(rc == 0 && !printer.incomplete));
	rows_end(&printer.rows, summary);
	if (rc < 0 && rc != -EPIPE)
		return command_failed(call, err.text);
	return printer.incomplete ? CLI_FAILED : CLI_OK;
}
