/*
 * collective status: the screen (cli/status_screen.h), or with --can-stop whether members may be stopped.
 */
#include "config.h"
#include "cli/commands.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/status_screen.h"

/* The agent answers from memory. */
#define STATUS_TIMEOUT (5 * USEC_PER_SEC)
/* How older agents refuse an operation that they lack. */
#define NO_OPERATION "is not an operation of the collective"

/* As command_ask(). instead: a command that older agents have. */
static int status_ask(
	struct call *call, json *request, usec_t timeout, const char *instead, json **ret)
{
	struct err err = {""};
	const char *error;

	/* the answer names a pause itself, if it matters */
	call->paused_printed = true;
	if (command_answer(call, request, timeout, ret, &err) < 0)
		return command_failed(call, err.text);
	error = json_text(json_at(*ret, "error"));
	if (error && strstr(error, NO_OPERATION)) {
		err_set(&err, 0,
			"the running collectived is older than this command: run systemctl restart "
			"collectived, or use %s",
			instead);
		error = err.text;
	}
	return error ? command_failed(call, error) : CLI_OK;
}

static void status_print_json(FILE *out, const json *answer)
{
	if (output_print_json(out, answer))
		fputc('\n', out);
}

static void can_stop_print(FILE *out, const json *answer, bool yes)
{
	const char *separator = "";
	const json *it;

	json_foreach(it, json_at(answer, "members"))
	{
		output_printf(out, "%s%s", separator, json_text(it) ? json_text(it) : "?");
		separator = ", ";
	}
	fprintf(out, " %s be stopped%s:\n", yes ? "can" : "cannot",
		json_count(json_at(answer, "members")) > 1 ? " together" : "");
	json_foreach(it, json_at(answer, "reasons"))
		output_line(out, "    %s", answer_shown(it, "text"));
	json_foreach(it, json_at(answer, "notes"))
		output_line(out, "    %s", json_text(it) ? json_text(it) : "?");
}

static int status_can_stop(struct call *call)
{
	CLEANUP(json_freep) json *members = command_member_list(call);
	CLEANUP(json_freep) json *answer = NULL;
	struct err err = {""};
	json *request;
	bool yes;

	if (json_count(members) == 0) {
		fputs("collective: status: --can-stop needs the name of a member\n", call->err);
		return CLI_USAGE;
	}
	request = command_request("can_stop");
	json_set(request, "members", TAKE(members));
	if (status_ask(call, request, CLIENT_ANSWER_TIMEOUT, "collective plan --without MEMBER",
		    &answer) != CLI_OK)
		return CLI_FAILED;
	if (json_bool(answer, "can_stop", &yes, &err) < 0) {
		err_wrap(&err, 0, "unexpected answer from collectived");
		return command_failed(call, err.text);
	}
	if (call_option(call, "json"))
		status_print_json(call->out, answer);
	else
		can_stop_print(call->out, answer, yes);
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
	}
	return screen;
}

int run_status(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	const struct status_screen screen = status_screen_of(call);
	const char *verdict;

	if (call_option(call, "can-stop"))
		return status_can_stop(call);
	if (call->count) {
		fputs("collective: status: names of members need --can-stop\n", call->err);
		return CLI_USAGE;
	}
	if (status_ask(call, command_request("status"), STATUS_TIMEOUT, "collective show",
		    &answer) != CLI_OK ||
		answer_needs(call, answer, "verdict", &verdict) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json"))
		status_print_json(call->out, answer);
	else
		status_screen_print(call->out, answer, &screen);
	return CLI_OK;
}
