/*
 * collective watch: prints changes of leader, quorum, members and managers, one a line, until it is interrupted. If
 * the agent stops, the command tries to connect again for a minute, and continues after the last event that it has
 * printed.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/caller.h"

#define RETRY_LIMIT  (60 * USEC_PER_SEC)
#define RETRY_PERIOD (250 * USEC_PER_MSEC)

struct watch_state {
	struct call *call;
	bool json;
	bool connected; /* in this attempt */
	bool ended;	/* the agent has sent "end", and the reason was printed */
	bool snapshot; /* the present state is being sent; after an interruption it must be sent again as a whole */
	/* The last event, to continue after it. */
	bool has_since;
	int64_t since;
	char *run;
	uint64_t seq;
};

static void watch_note(const struct watch_state *w, const char *what, const char *reason)
{
	output_line(w->call->err, "%s%s%s", what, *reason ? ": " : "", reason);
}

/* ---- text output ---- */

static void print_leader(FILE *out, const json *frame)
{
	const char *from = answer_text(frame, "from");
	const char *to = answer_text(frame, "to");

	output_line(out, "%s%s%s%s%s", *to ? to : "nobody", *to ? " leads" : " is known to lead",
		*from ? " (was " : "", from, *from ? ")" : "");
}

static void watch_print_member(FILE *out, const json *frame)
{
	bool active = answer_is_set(frame, "active"), gone = answer_is_set(frame, "gone");

	output_line(out, "%s is %s", answer_text(frame, "name"),
		gone	 ? "no member any more"
		: active ? "online"
			 : "offline");
}

static void print_manager(FILE *out, const json *frame)
{
	const char *from = answer_text(frame, "from");
	const char *to = answer_text(frame, "to");
	double count = 0;
	bool gone = answer_is_set(frame, "gone");

	(void)json_number(frame, "count", &count, NULL);
	output_line(out, "%s (%.0f node%s): %s%s%s", answer_text(frame, "noderange"), count,
		count == 1 ? "" : "s", from, *from ? " -> " : "",
		*to    ? to
		: gone ? "deleted"
		       : "nobody");
}

static void watch_print_text(const struct watch_state *w, const char *event, const json *frame)
{
	FILE *out = w->call->out;
	char shown[DATE_MAX] = "";
	double time;

	if (text_eq(event, "ready"))
		return;
	if (json_number(frame, "time", &time, NULL) == 0)
		format_date(time, false, shown);
	output_printf(out, "%s rev %s: ", shown, answer_text(frame, "revision"));
	if (text_eq(event, "leader"))
		print_leader(out, frame);
	else if (text_eq(event, "quorum"))
		fputs(answer_is_set(frame, "quorum") ? "quorum is there\n" : "quorum lost\n", out);
	else if (text_eq(event, "member"))
		watch_print_member(out, frame);
	else if (text_eq(event, "manager"))
		print_manager(out, frame);
	else
		output_line(out, "%s", event);
}

/* ---- frames ---- */

/* True: the event is about the connection, not about the collective. */
static bool is_about_the_stream(const char *event)
{
	return text_eq(event, "waiting") || text_eq(event, "resync") || text_eq(event, "end");
}

static void watch_remember(struct watch_state *w, const json *frame)
{
	const char *run;

	if (json_i64(frame, "revision", &w->since, NULL) == 0)
		w->has_since = true;
	(void)json_u64(frame, "seq", &w->seq, NULL);
	if (json_str(frame, "run", &run, NULL) == 0) {
		free(w->run);
		w->run = xstrdup(run);
	}
}

static int watch_on_frame(const json *frame, void *arg)
{
	struct watch_state *w = arg;
	const char *event = answer_text(frame, "event");
	w->connected = true;
	if (w->json) {
		output_json_line(w->call->out, frame);
	} else if (is_about_the_stream(event)) {
		watch_note(w,
			text_eq(event, "waiting")  ? "Waiting"
			: text_eq(event, "resync") ? "Showing the current state again"
						   : "collectived ended the watch",
			answer_text(frame, "reason"));
	} else {
		watch_print_text(w, event, frame);
	}
	fflush(w->call->out);
	if (ferror(w->call->out))
		return -EPIPE;
	if (text_eq(event, "end")) {
		w->ended = true;
		return 1;
	}
	if (text_eq(event, "resync"))
		w->snapshot = true;
	if (text_eq(event, "ready"))
		w->snapshot = false;
	if (!is_about_the_stream(event) && !w->snapshot)
		watch_remember(w, frame);
	return 0;
}

/* ---- connecting ---- */

static json *watch_make_request(const struct watch_state *w)
{
	json *request = command_request("watch");

	if (!w->has_since)
		return request;
	json_set_i64(request, "since", w->since);
	if (w->run) {
		json_set_str(request, "run", w->run);
		json_set_u64(request, "seq", w->seq);
	}
	return request;
}

static int watch_follow(struct watch_state *w)
{
	bool ever = false;
	usec_t left = 0;
	struct err err;

	for (;;) {
		int rc;

		err_clear(&err);
		w->connected = w->ended = false;
		w->snapshot = !w->has_since;
		rc = command_collect(
			w->call, watch_make_request(w), USEC_NEVER, watch_on_frame, w, NULL, &err);
		if (rc == -EPIPE)
			return CLI_FAILED;
		if (!(ever || w->connected) || !command_is_temporary(rc))
			return command_failed(w->call, err.text);
		if (w->connected) {
			if (!w->ended)
				watch_note(w, "lost the connection to collectived, reconnecting",
					err.text);
			left = RETRY_LIMIT;
		}
		ever = true;
		if (left <= 0)
			return command_failed(w->call, err.text);
		left -= RETRY_PERIOD;
		caller_sleep(RETRY_PERIOD);
	}
}

int run_watch(struct call *call)
{
	const char *since = call_option(call, "since");
	struct watch_state w = {.call = call, .json = call_option(call, "json") != NULL};
	char shown[TEXT_PRINTABLE_MAX];
	int status;

	if (since && num_i64_range(since, 0, INT64_MAX, &w.since) < 0)
		return command_usage(call, "--since: '%s' is not a revision (such as 812)",
			text_printable(since, strlen(since), shown));
	w.has_since = since != NULL;
	status = watch_follow(&w);
	free(w.run);
	return status;
}
