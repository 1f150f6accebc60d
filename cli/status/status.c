/*
 * collective status: the screen (cli/status/status_screen.h), with --wait once all is well; or with --can-stop whether members may
 * be stopped.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/progress.h"
#include "cli/status/status_screen.h"
#include "findings/findings.h"
#include "wire/envelope.h"

/* The agent answers from memory. */
#define STATUS_TIMEOUT (5 * USEC_PER_SEC)
#define WAIT_TIMEOUT   (300 * USEC_PER_SEC)
/* At a terminal, --wait says what is missing after this time, and then no more often than this. */
#define EXPLAIN_AFTER (3 * USEC_PER_SEC)
#define EXPLAIN_AGAIN (10 * USEC_PER_SEC)
/* A finding in memory may outlast its cause by a period of its poll, so one of this many requests is fresh in any case. */
#define FRESH_EVERY 5
/* What the note on cached data takes on a screen of 80 columns. */
#define STALE_LINES 2

/* As command_answer(), but an error in the answer is -EREMOTEIO. */
static int status_ask(struct call *call, json *request, usec_t timeout, json **ret, struct err *err)
{
	const char *error;
	int rc;

	/* the answer names a pause itself, if it matters */
	call->paused_printed = true;
	rc = command_answer(call, request, timeout, ret, err);
	if (rc < 0)
		return rc;
	error = json_text(json_at(*ret, "error"));
	return error ? err_set(err, -EREMOTEIO, "%s", error) : 0;
}

void can_stop_print(FILE *out, const json *answer, const char *verb)
{
	const json *it;

	output_print_names(out, "", json_at(answer, "members"), ", ");
	fprintf(out, " %s be stopped%s:\n", verb,
		json_count(json_at(answer, "members")) > 1 ? " together" : "");
	json_foreach (it, json_at(answer, "reasons"))
		output_line(out, "    %s", answer_shown(it, "text"));
	json_foreach (it, json_at(answer, "notes"))
		output_line(out, "    %s", json_text(it) ? json_text(it) : "?");
}

static int status_can_stop(struct call *call)
{
	CLEANUP(json_freep) json *members = command_member_list(call);
	CLEANUP(json_freep) json *answer = NULL;
	struct err err = {""};
	json *request;
	bool yes;

	if (json_count(members) == 0)
		return command_usage(call, "status: --can-stop needs a member name");
	request = command_request("can_stop");
	json_set(request, "members", TAKE(members));
	if (call_option(call, "force"))
		json_set_bool(request, "force", true);
	if (status_ask(call, request, CLIENT_ANSWER_TIMEOUT, &answer, &err) < 0)
		return command_failed(call, err.text);
	if (json_bool(answer, "can_stop", &yes, &err) < 0) {
		err_wrap(&err, 0, "unexpected answer from collectived");
		return command_failed(call, err.text);
	}
	command_print_warnings(call, answer);
	if (call_option(call, "json"))
		output_json_line(call->out, answer);
	else
		can_stop_print(call->out, answer, yes ? "can" : "cannot");
	return yes ? CLI_OK : CLI_FAILED;
}

static struct status_screen status_screen_of(const struct call *call)
{
	struct status_screen screen = {.rows = 24,
		.columns = 80,
		.all = call_option(call, "all"),
		.now = (double)time(NULL)};
	const char *no_color = getenv("NO_COLOR");
	struct winsize size;

	if (!isatty(fileno(call->out)))
		return screen;
	screen.colour = !(no_color && *no_color) && !text_eq(getenv("TERM"), "dumb");
	if (ioctl(fileno(call->out), TIOCGWINSZ, &size) == 0 && size.ws_row && size.ws_col) {
		screen.rows = MAX(screen.rows, size.ws_row);
		screen.columns = size.ws_col;
		screen.wrap = true;
	}
	return screen;
}

static void status_print(const struct call *call, const json *answer)
{
	struct status_screen screen = status_screen_of(call);
	/* With --wait, standard error is for what is missing. */
	const json *stale = call_option(call, "wait") ? NULL : json_at(answer, "stale");
	double age;

	if (stale)
		screen.rows -= STALE_LINES;
	status_screen_print(call->out, answer, &screen);
	if (!stale)
		return;
	fflush(call->out);
	if (json_number(stale, "age", &age, NULL) == 0)
		answer_print_age(call->err, stale, ": members and nodes as last known");
	else
		fputs("Members and nodes are not known: no cache is loaded\n", call->err);
}

/* Counts what --wait still waits for, and prints it unless out is NULL. ignored: the ids of findings. */
static size_t status_missing(FILE *out, const json *answer, const char *ignored)
{
	const json *it;
	size_t n = 0;

	json_foreach (it, json_at(answer, "findings")) {
		const char *id = answer_text(it, "id");
		/* Whether a member works is not known before it has probed. */
		const bool counts = !text_eq(answer_text(it, "level"), "notice") ||
				    finding_find(id) == FINDING_BMCS_UNPROBED;

		if (!counts || answer_is_set(it, "silenced") || findings_is_silenced(ignored, id))
			continue;
		n++;
		if (out)
			output_line(out, "    %s", answer_shown(it, "text"));
	}
	json_foreach (it, json_at(answer, "members")) {
		if (!text_eq(answer_text(it, "etcd_role"), "voter") ||
			text_eq(answer_text(it, "etcd_state"), "in sync"))
			continue;
		n++;
		if (out)
			output_line(out, "    the voter on %s is not in sync (%s)",
				answer_shown(it, "name"), answer_shown(it, "etcd_state"));
	}
	return n;
}

/* Replaces *answer. fresh: the agent gathers its facts now, for which it asks every member. */
static int status_get(struct call *call, bool fresh, json **answer, struct err *err)
{
	json *request = command_request("status");

	json_free(TAKE(*answer));
	if (fresh)
		json_set_bool(request, "fresh", true);
	return status_ask(
		call, request, fresh ? CLIENT_ANSWER_TIMEOUT : STATUS_TIMEOUT, answer, err);
}

/* What --wait has last said at a terminal. */
struct explanation {
	usec_t due;
	char *text;
};

static void explanation_done(struct explanation *e)
{
	free(e->text);
}

/* error: why there is no answer; NULL: there is one. */
static void status_explain(
	struct call *call, struct explanation *e, const json *answer, const char *error)
{
	CLEANUP(freep) char *text = NULL;
	size_t len;
	FILE *out;

	if (!progress_enabled() || client_now() < e->due || !(out = open_memstream(&text, &len)))
		return;
	if (error)
		output_line(out, "    %s", error);
	else
		status_missing(out, answer, call_option(call, "ignore"));
	if (fclose(out) != 0 || text_eq(text, e->text))
		return;
	fprintf(call->err, "Waiting for the collective:\n%s", text);
	e->due = client_now() + EXPLAIN_AGAIN;
	free(e->text);
	e->text = TAKE(text);
}

/* Asks until nothing is missing or the deadline has passed. Only a fresh answer ends the wait; the cheap ones in between show
 * when to ask for the next. *ret: the last answer. */
static int status_wait(struct call *call, usec_t deadline, json **ret, struct err *err)
{
	const char *ignored = call_option(call, "ignore");
	CLEANUP(explanation_done) struct explanation said = {.due = client_now() + EXPLAIN_AFTER};
	bool fresh = true;

	for (unsigned asked = 1;; asked++) {
		int rc = status_get(call, fresh, ret, err);
		bool missing = rc < 0 || status_missing(NULL, *ret, ignored);
		/* An agent that stops, or restarts its membership, ends the requests that wait. */
		bool interrupted = fresh && rc == -EREMOTEIO;
		bool again = missing && command_asks_again(interrupted ? 0 : rc, deadline);

		if (!again && (fresh || rc < 0))
			return rc;
		if (again)
			status_explain(call, &said, *ret, rc < 0 ? err->text : NULL);
		fresh = !again || asked % FRESH_EVERY == 0;
	}
}

int run_status(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	const char *verdict, *ignored = call_option(call, "ignore");
	const bool waits = call_option(call, "wait");
	struct err err = {""};
	usec_t deadline;
	int rc;

	if (command_deadline(call, "wait", waits ? WAIT_TIMEOUT : 0, &deadline) != CLI_OK)
		return CLI_USAGE;
	if (waits && call_option(call, "can-stop"))
		err_set(&err, 0,
			"to wait until a member can be stopped, use collective drain MEMBER --stop "
			"--timeout DURATION");
	else if (ignored && !waits)
		err_set(&err, 0, "--ignore needs --wait");
	else if (ignored && findings_check_silence(ignored, &err) < 0)
		err_wrap(&err, 0, "--ignore");
	else if (call_option(call, "force") && !call_option(call, "can-stop"))
		err_set(&err, 0, "--force needs --can-stop");
	else if (call->count && !call_option(call, "can-stop"))
		err_set(&err, 0, "member names can only be given with --can-stop");
	if (*err.text)
		return command_usage(call, "status: %s", err.text);
	if (call_option(call, "can-stop"))
		return status_can_stop(call);
	rc = waits ? status_wait(call, deadline, &answer, &err)
		   : status_get(call, false, &answer, &err);
	if (rc < 0)
		return command_failed(call, err.text);
	if (answer_needs(call, answer, "verdict", &verdict) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json"))
		output_json_line(call->out, answer);
	else
		status_print(call, answer);
	if (!waits || !status_missing(NULL, answer, ignored))
		return CLI_OK;
	fflush(call->out);
	fputs("Timed out while waiting for the collective:\n", call->err);
	status_missing(call->err, answer, ignored);
	return CLI_FAILED;
}
