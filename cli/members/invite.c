/*
 * collective invite: creates, lists and revokes invitations. Only the token is written to standard output, so that
 * "collective invite mgt2 | ssh mgt2 collective join mgt1 -i -" works.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <string.h>
#include <time.h>

#include "base/num.h"
#include "base/text.h"
#include "cli/frame/client.h"

/* The longest life of an invitation that the agent accepts. */
#define TTL_MAX (30 * 86400 * USEC_PER_SEC)

static void write_times(struct output *w, const json *row, bool pending, double now)
{
	char shown[NUM_DURATION_MAX];
	double seconds;

	if (json_number(row, "created", &seconds, NULL) == 0)
		write_ago(w, "created", seconds, "given", now - seconds);
	if (json_number(row, "expires", &seconds, NULL) == 0)
		output_number(w, "expires", seconds, pending ? "expires in" : NULL,
			format_duration(seconds - now, shown));
}

void invitations_write(struct output *w, const json *answer, double now)
{
	const json *row;

	output_list(w, "invitations", "Invitations");
	json_foreach (row, json_at(answer, "invitations")) {
		const char *role = json_text(json_at(row, "role"));
		const char *state = json_text(json_at(row, "state"));
		const char *used_by = json_text(json_at(row, "used_by"));

		output_object(w, NULL, NULL);
		output_text(w, "name", "", json_text(json_at(row, "name")));
		output_text(w, "state", "", state);
		output_text(w, "role", "", role);
		write_times(w, row, text_eq(state, "pending"), now);
		if (used_by)
			output_text(w, "used_by", "by", used_by);
		output_end(w);
	}
	output_end(w);
}

static int invite_list(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	struct output *w;
	bool as_json = call_option(call, "json");
	int rc = command_ask(call, command_request("invitations"), CLIENT_ANSWER_TIMEOUT, &answer);

	if (rc != CLI_OK)
		return rc;
	if (!as_json && !json_count(json_at(answer, "invitations")))
		fprintf(call->out, "No invitations\n");
	w = command_output(call, call->out);
	invitations_write(w, answer, (double)time(NULL));
	output_free(w);
	return CLI_OK;
}

static int invite_create(struct call *call)
{
	static const struct duration_range range = {
		USEC_PER_SEC, TTL_MAX, "between 1s and 30d (such as 30m, 12h, 7d)"};
	CLEANUP(json_wipep) json *answer = NULL;
	const char *token = NULL, *text = call_option(call, "ttl");
	usec_t ttl = 0;
	json *request;
	int rc;

	if (command_duration(call, "--ttl", text, &range, &ttl) != CLI_OK)
		return CLI_USAGE;
	request = command_request("invite");
	json_set_str(request, "name", call->args[0]);
	json_set_str(request, "role", call_option(call, "n") ? "nonvoting" : NULL);
	if (text)
		json_set_number(request, "ttl", ttl / USEC_PER_SEC);
	rc = command_ask(call, request, CLIENT_ANSWER_TIMEOUT, &answer);
	if (rc != CLI_OK)
		return rc;
	if (json_at(answer, "certificate"))
		fprintf(call->err, "Certificate generated successfully\n");
	if (answer_changed(answer) && answer_needs(call, answer, "invitation", &token) != CLI_OK)
		return CLI_FAILED;
	if (call_option(call, "json")) {
		struct output *w = command_output(call, call->out);

		output_text(w, "token", NULL, token);
		output_flag(w, "changed", NULL, token != NULL);
		output_free(w);
	} else if (token) {
		output_line(call->out, "%s", token);
	} else {
		output_line(call->err, "%s", answer_shown(answer, "status"));
	}
	return CLI_OK;
}

int run_invite(struct call *call)
{
	json *request;

	if (call_option(call, "list"))
		return invite_list(call);
	if (!call_option(call, "revoke"))
		return invite_create(call);
	request = command_request("revoke");
	json_set_str(request, "name", call_option(call, "revoke"));
	return command_status(call, request);
}
