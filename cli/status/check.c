/*
 * collective check: prints the members, the result of each test, the paths that differ, and the findings.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/wrap.h"
#include "cli/status/status_screen.h"
#include "wire/envelope.h"

#define TIMEOUT	    (8 * USEC_PER_SEC)
#define TIMEOUT_MIN (5 * USEC_PER_SEC)
#define TIMEOUT_MAX (600 * USEC_PER_SEC)
#define LEVEL_WIDTH 10
/* Further ones are only in the JSON. */
#define PATHS_SHOWN 40

enum { CHECK_NOT_RUN = 3 };

static const char *or_dash(const json *member, const char *name)
{
	return *answer_text(member, name) ? answer_text(member, name) : "-";
}

static void print_members(FILE *out, const json *members)
{
	int name = (int)strlen("MEMBER"), confluent = (int)strlen("CONFLUENT");
	const json *it;

	json_foreach (it, members) {
		name = MAX(name, (int)strnlen(answer_text(it, "name"), 64));
		confluent = MAX(confluent, (int)strnlen(answer_text(it, "confluent"), 64));
	}
	output_line(out, "%-*s  CHECKED  %-*s  PYGHMI", name, "MEMBER", confluent, "CONFLUENT");
	json_foreach (it, members) {
		output_line(out, "%-*s  %-7s  %-*s  %s", name, answer_text(it, "name"),
			answer_is_set(it, "checked") ? "yes" : "NO", confluent,
			or_dash(it, "confluent"), or_dash(it, "pyghmi"));
	}
}

static void print_difference(FILE *out, const json *difference)
{
	const json *versions = json_at(difference, "versions"), *it;
	bool several = json_count(versions) > 1;

	output_printf(out, "    %s:", answer_text(difference, "path"));
	json_foreach (it, several ? versions : NULL) {
		output_print_names(out,
			it == json_first(versions) ? " one version on " : "; another on ", it,
			", ");
	}
	output_print_names(out, several ? "; missing on " : " missing on ",
		json_at(difference, "missing"), ", ");
	fputc('\n', out);
}

static void print_differences(FILE *out, const json *answer)
{
	int64_t left = answer_count(answer, "differing"), shown = 0;
	const json *it;

	json_foreach (it, json_at(answer, "differences")) {
		if (shown++ == PATHS_SHOWN)
			break;
		print_difference(out, it);
		left--;
	}
	if (left > 0)
		fprintf(out, "    and %lld more; --json lists up to 200\n", (long long)left);
}

static void print_answer(FILE *out, const json *answer)
{
	int64_t problems = answer_count(answer, "problems");
	const json *it;

	if (answer_is_set(answer, "ok"))
		fputs("Check is OK\n\n", out);
	else
		fprintf(out, "Check has found %lld problem%s\n\n", (long long)problems,
			problems == 1 ? "" : "s");
	print_members(out, json_at(answer, "members"));
	fputc('\n', out);
	json_foreach (it, json_at(answer, "tests")) {
		const char *result = answer_text(it, "result"), *reason = answer_text(it, "reason");
		CLEANUP(freep)
		char *text = xasprintf("%s%s%s%s", answer_text(it, "title"), *reason ? " (" : "",
			reason, *reason ? ")" : "");

		output_printf(
			out, "%-*s", LEVEL_WIDTH, text_eq(result, "failed") ? "FAILED" : result);
		wrap_print(out, text, LEVEL_WIDTH, wrap_columns(out));
	}
	if (json_count(json_at(answer, "findings")))
		fputc('\n', out);
	json_foreach (it, json_at(answer, json_at(answer, "merged") ? "merged" : "findings")) {
		CLEANUP(freep) char *text = status_screen_finding(it);

		output_printf(out, "%-*s", LEVEL_WIDTH,
			answer_is_set(it, "silenced") ? "silenced" : answer_text(it, "level"));
		wrap_print(out, text, LEVEL_WIDTH, wrap_columns(out));
		if (text_eq(answer_text(it, "id"), "files_differ"))
			print_differences(out, answer);
	}
}

static int check_ask(struct call *call, int64_t seconds, json **ret, struct err *err)
{
	json *request = command_request("check");
	const char *error;
	int rc;

	json_set_number(request, "timeout", seconds);
	rc = command_answer(call, request,
		(usec_t)(3 * seconds) * USEC_PER_SEC + CLIENT_ANSWER_TIMEOUT, ret, err);
	if (rc < 0)
		return rc;
	error = json_text(json_at(*ret, "error"));
	if (error || !json_is_array(json_at(*ret, "tests")))
		return err_set(err, -EREMOTEIO, "%s",
			error ? error : "unexpected answer from collectived");
	return 0;
}

int run_check(struct call *call)
{
	static const struct duration_range range = {
		TIMEOUT_MIN, TIMEOUT_MAX, "between 5s and 10m (such as 30s, 2m)"};
	CLEANUP(json_freep) json *answer = NULL;
	usec_t timeout = TIMEOUT;
	struct err err = {""};

	if (command_duration(call, "--timeout", call_option(call, "timeout"), &range, &timeout) !=
		CLI_OK)
		return CLI_USAGE;
	/* The agent takes whole seconds. */
	if (check_ask(call, (timeout + USEC_PER_SEC - 1) / USEC_PER_SEC, &answer, &err) < 0) {
		command_failed(call, err.text);
		return CHECK_NOT_RUN;
	}
	if (!call_option(call, "json"))
		print_answer(call->out, answer);
	else
		output_json_line(call->out, answer);
	return answer_is_set(answer, "ok") ? CLI_OK : CLI_FAILED;
}
