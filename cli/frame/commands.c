#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/caller.h"
#include "cli/frame/client.h"
#include "wire/envelope.h"

json *command_request(const char *operation)
{
	json *request = json_new_object();

	json_set_str(request, "operation", operation);
	return request;
}

int command_exec(struct call *call, char *const words[])
{
	struct err err = {""};
	int rc;

	fflush(call->out);
	execvp(words[0], words);
	rc = err_errno(&err, -errno, "cannot run %s", words[0]);
	command_failed(call, err.text);
	return rc == -ENOENT ? CLI_NOT_FOUND : CLI_CANNOT_RUN;
}

int command_failed(struct call *call, const char *text)
{
	output_line(call->err, "%s%s", text, client_remedy(text));
	return CLI_FAILED;
}

int command_usage(struct call *call, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	output_line(call->err, "collective: %s", text);
	return CLI_USAGE;
}

int command_number(
	struct call *call, const char *label, const char *text, int min, int max, int64_t *ret)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (!text || num_i64_range(text, min, max, ret) == 0)
		return CLI_OK;
	return command_usage(call, "%s: '%s' is not a number between %d and %d", label,
		text_printable(text, strlen(text), shown), min, max);
}

int command_duration(struct call *call, const char *label, const char *text,
	const struct duration_range *range, usec_t *ret)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (!text || (num_duration(text, ret) == 0 && *ret >= range->min && *ret <= range->max))
		return CLI_OK;
	return command_usage(call, "%s: '%s' is not a duration %s", label,
		text_printable(text, strlen(text), shown), range->expected);
}

int command_deadline(struct call *call, const char *needs, usec_t fallback, usec_t *ret)
{
	static const struct duration_range any = {0, USEC_NEVER, "(such as 90, 30s, 15m)"};
	const char *given = call_option(call, "timeout");

	if (given && !call_option(call, needs))
		return command_usage(call, "%s: --timeout needs --%s", call->verb->name, needs);
	if (command_duration(call, "--timeout", given, &any, &fallback) != CLI_OK)
		return CLI_USAGE;
	*ret = usec_add(client_now(), fallback);
	return CLI_OK;
}

bool command_is_temporary(int rc)
{
	return rc >= 0 || rc == -ENOENT || rc == -ECONNREFUSED || rc == -ECONNRESET ||
	       rc == -ETIMEDOUT || rc == -EAGAIN;
}

bool command_asks_again(int rc, usec_t deadline)
{
	usec_t left = deadline - client_now();

	if (left <= 0 || !command_is_temporary(rc))
		return false;
	caller_sleep(usec_min(left, USEC_PER_SEC));
	return true;
}

/* ---- answers ---- */

const char *answer_text(const json *answer, const char *name)
{
	const char *text = json_text(json_at(answer, name));

	return text ? text : "";
}

const char *answer_shown(const json *answer, const char *name)
{
	const char *text = json_text(json_at(answer, name));

	return text ? text : "?";
}

int64_t answer_count(const json *answer, const char *name)
{
	int64_t n;

	return json_i64(answer, name, &n, NULL) == 0 ? n : 0;
}

bool answer_is_set(const json *answer, const char *name)
{
	bool flag;

	return json_bool(answer, name, &flag, NULL) == 0 && flag;
}

bool answer_changed(const json *answer)
{
	bool changed;

	return json_bool(answer, "changed", &changed, NULL) < 0 || changed;
}

int answer_needs(struct call *call, const json *answer, const char *name, const char **ret)
{
	struct err err = {""};

	if (json_str(answer, name, ret, &err) == 0)
		return CLI_OK;
	err_wrap(&err, 0, "unexpected answer from collectived");
	return command_failed(call, err.text);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(json_name(*(const json *const *)a), json_name(*(const json *const *)b));
}

const json **answer_sorted(const json *object, size_t *ret_n)
{
	const json **list = xcalloc(json_count(object) + 1, sizeof(*list));
	const json *child;

	*ret_n = 0;
	json_foreach (child, object)
		list[(*ret_n)++] = child;
	if (json_is_object(object))
		qsort(list, *ret_n, sizeof(*list), compare_names);
	return list;
}

void answer_print_age(FILE *err, const json *stale, const char *end)
{
	char shown[NUM_DURATION_MAX], from[NUM_DURATION_MAX + 16] = "", at[48] = "";
	int64_t revision;
	double age;

	if (!stale)
		return;
	if (json_number(stale, "age", &age, NULL) == 0)
		snprintf(from, sizeof(from), " from %s ago", format_duration(age, shown));
	if (json_i64(stale, "revision", &revision, NULL) == 0)
		snprintf(at, sizeof(at), " (revision %" PRId64 ")", revision);
	output_line(err, "Showing cached data%s%s%s", from, at, end);
}

char *format_order(const json *order)
{
	const char *actor = answer_text(order, "actor"), *by = answer_text(order, "by");
	const char *reason = answer_text(order, "reason");
	char shown[DATE_MAX] = "";
	double at;

	if (json_number(order, "at", &at, NULL) == 0)
		format_date(at, true, shown);
	return xasprintf("%s%s%s%s%s%s%s%s", *shown ? "since " : "by an administrator", shown,
		*actor ? " by " : "", actor, *by ? " on " : "", by, *reason ? ": " : "", reason);
}

void command_check_paused(struct call *call, FILE *err, const json *answer)
{
	const json *paused = json_at(answer, "paused");

	json_free(call->paused);
	call->paused = json_is_object(paused) ? json_clone(paused) : NULL;
	if (call->paused && !call->paused_printed) {
		CLEANUP(freep) char *order = format_order(call->paused);

		output_line(err, "Automatic moves are paused (%s)", order);
		call->paused_printed = true;
	}
}

struct output *command_output(const struct call *call, FILE *out)
{
	struct output *w = output_new(out, call_option(call, "json"));

	if (!call->paused)
		return w;
	output_object(w, "paused", NULL);
	output_copy_number(w, call->paused, "at", NULL);
	output_copy_text(w, call->paused, "by", NULL);
	output_copy_text(w, call->paused, "actor", NULL);
	output_copy_text(w, call->paused, "reason", NULL);
	output_end(w);
	return w;
}

FILE *command_text_out(const struct call *call)
{
	return call_option(call, "json") ? call->err : call->out;
}

void command_add_names(json *array, const char *text, const char *separators)
{
	while (*text) {
		size_t len = strcspn(text, separators);
		CLEANUP(freep) char *name = xstrndup(text, len);

		if (len)
			json_add_str(array, name);
		text += len + (text[len] != '\0');
	}
}

json *command_member_list(const struct call *call)
{
	json *list = json_new_array();

	for (int i = 0; i < call->count; i++)
		command_add_names(list, call->args[i], ",");
	return list;
}

static json *command_add_options(const struct call *call, json *request)
{
	if (call_option(call, "if-needed"))
		json_set_bool(request, "if_needed", true);
	return request;
}

int command_answer(
	struct call *call, json *request, usec_t timeout, json **ret_answer, struct err *err)
{
	int rc = client_ask(
		call->socket, command_add_options(call, request), timeout, ret_answer, err);

	if (rc == 0)
		command_check_paused(call, call->err, *ret_answer);
	return rc;
}

struct collect {
	struct call *call;
	bool begun; /* the first object has arrived */
	client_frame_fn *on_frame;
	void *arg;
	json **last;
	struct err *err;
};

static int collect_on_frame(const json *frame, void *arg)
{
	struct collect *c = arg;
	const json *error = json_get(frame, "error");
	int rc;

	if (!c->begun)
		command_check_paused(c->call, c->call->err, frame);
	c->begun = true;
	if (error)
		return err_set(c->err, -EREMOTEIO, "%s",
			json_text(error) ? json_text(error)
					 : "the request was refused (no reason given)");
	rc = c->on_frame(frame, c->arg);
	if (rc == 1 && c->last)
		*c->last = json_clone(frame);
	return rc;
}

int command_collect(struct call *call, json *request, usec_t timeout, client_frame_fn *on_frame,
	void *arg, json **ret_last, struct err *err)
{
	struct collect c = {
		.call = call, .on_frame = on_frame, .arg = arg, .last = ret_last, .err = err};

	return client_collect(call->socket, command_add_options(call, request), -1, timeout,
		collect_on_frame, &c, err);
}

void command_print_warnings(struct call *call, const json *answer)
{
	output_print_lines(call->err, "Warning: ", json_at(answer, "warnings"), "");
}

int command_ask(struct call *call, json *request, usec_t timeout, json **ret_answer)
{
	CLEANUP(json_freep) json *answer = NULL;
	const char *text;
	struct err err = {""};

	if (command_answer(call, request, timeout, &answer, &err) < 0)
		return command_failed(call, err.text);
	if (json_str(answer, "error", &text, NULL) == 0)
		return command_failed(call, text);
	command_print_warnings(call, answer);
	*ret_answer = TAKE(answer);
	return CLI_OK;
}

int command_status(struct call *call, json *request)
{
	return command_status_within(call, request, CLIENT_ANSWER_TIMEOUT);
}

int command_print_status(struct call *call, const json *answer)
{
	const char *status;
	struct output *w;

	if (answer_needs(call, answer, "status", &status) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json")) {
		w = command_output(call, call->out);
		output_text(w, "status", NULL, status);
		output_copy_text(w, answer, "backup", NULL);
		output_flag(w, "changed", NULL, answer_changed(answer));
		output_free(w);
	} else {
		output_line(call->out, "%s", status);
	}
	return CLI_OK;
}

int command_status_within(struct call *call, json *request, usec_t timeout)
{
	CLEANUP(json_freep) json *answer = NULL;
	int rc = command_ask(call, request, timeout, &answer);

	return rc == CLI_OK ? command_print_status(call, answer) : rc;
}

int run_plain(struct call *call)
{
	json *request = command_request(call->verb->name);

	if (call->count)
		json_set_str(request, "member", call->args[0]);
	return command_status(call, request);
}

int run_pause(struct call *call)
{
	json *request = command_request("pause");
	const char *reason = call_option(call, "reason");

	if (reason)
		json_set_str(request, "reason", reason);
	/* the status or the error says that moves are paused, so that need not be printed again */
	call->paused_printed = true;
	return command_status(call, request);
}

int run_log(struct call *call)
{
	json *request = command_request("log");

	json_set_str(request, "module", call->count > 1 ? call->args[0] : NULL);
	json_set_str(request, "level", call->args[call->count - 1]);
	return command_status(call, request);
}

const char *format_date(double seconds, bool zone, char *dst)
{
	struct tm tm;
	size_t len;
	time_t t;

	*dst = '\0';
	if (!(seconds >= 0 && seconds <= 1e11))
		return dst;
	t = (time_t)seconds;
	if (!localtime_r(&t, &tm))
		return dst;
	len = strftime(dst, DATE_MAX, "%Y-%m-%d %H:%M:%S", &tm);
	if (len && zone)
		strftime(dst + len, DATE_MAX - len, " %z", &tm);
	return dst;
}

const char *format_size(double bytes, char *dst)
{
	if (bytes < 1e6)
		snprintf(dst, SIZE_SHOWN_MAX, "%.0f kB", bytes / 1e3);
	else
		snprintf(dst, SIZE_SHOWN_MAX, "%.1f MB", bytes / 1e6);
	return dst;
}

const char *format_duration(double seconds, char *dst)
{
	/* The number may come from another server, whose clock may be wrong in either direction. */
	if (!(seconds > 0))
		seconds = 0;
	if (seconds > 1e10) {
		snprintf(dst, NUM_DURATION_MAX, "an unknown time");
		return dst;
	}
	return num_format_duration((usec_t)(seconds * (double)USEC_PER_SEC), dst);
}

void write_ago(struct output *w, const char *key, double value, const char *label, double age)
{
	char shown[NUM_DURATION_MAX];
	CLEANUP(freep) char *ago = xasprintf("%s ago", format_duration(age, shown));

	output_number(w, key, value, label, ago);
}

const char *client_remedy(const char *text)
{
	static const struct {
		const char *text, *remedy;
	} remedies[] = {
		{"Forbidden", " (your role does not allow it; the group in api.read_group may only "
			      "read)"},
		{"collective management commands may only be used by root",
			" (the group in api.read_group may only read)"},
		{"Collective does not have quorum", " (a majority of etcd's voters is unreachable: "
						    "collective status shows which are down)"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(remedies); i++)
		if (text_eq(text, remedies[i].text))
			return remedies[i].remedy;
	return "";
}
