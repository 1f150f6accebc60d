/*
 * collective secret: prints a secret in clear, or seals secrets that are in clear in etcd. collective rekey:
 * changes the collective key.
 */
#include "config.h"

#include <time.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"

/* Sealing takes two round trips for every few values, so tens of thousands of secrets take minutes. */

static int seal_secrets(struct call *call)
{
	json *request = command_request("secret");

	json_set_bool(request, "seal", true);
	return command_status_within(call, request, CLIENT_WRITE_TIMEOUT);
}

int run_secret(struct call *call)
{
	CLEANUP(json_wipep) json *answer = NULL;
	const char *value;
	struct output *w;
	json *request;
	int rc;

	if (text_eq(call->args[0], "seal") && call->count == 1)
		return seal_secrets(call);
	if (!text_eq(call->args[0], "get") || call->count != 3)
		return command_usage(call, "secret: expected \"get NODE ATTRIBUTE\" or \"seal\"");
	request = command_request("secret");
	json_set_str(request, "node", call->args[1]);
	json_set_str(request, "attribute", call->args[2]);
	rc = command_ask(call, request, CLIENT_ANSWER_TIMEOUT, &answer);
	if (rc != CLI_OK)
		return rc;
	if (answer_needs(call, answer, "value", &value) != CLI_OK)
		return CLI_FAILED;
	answer_print_age(call->err, json_at(answer, "stale"), "; for details run collective show");
	if (call_option(call, "json")) {
		w = command_output(call, call->out);
		output_text(w, "value", NULL, value);
		output_free(w);
	} else {
		/* unchanged, control characters included, because scripts use it */
		fprintf(call->out, "%s\n", value);
	}
	return CLI_OK;
}

static void rekey_write(struct output *w, const json *answer, double now)
{
	const json *it;
	double at;

	output_copy_text(w, answer, "stage", "Stage");
	output_copy_text(w, answer, "key", "Key");
	output_copy_text(w, answer, "from", "Changed from");
	output_copy_text(w, answer, "to", "Changed to");
	output_copy_text(w, answer, "by", "Begun by");
	if (json_number(answer, "at", &at, NULL) == 0)
		write_ago(w, "at", at, "Begun", now - at);
	output_entries(w, "waiting", "Waiting for", json_at(answer, "waiting"));
	output_list(w, "members", "Members");
	json_foreach (it, json_at(answer, "members")) {
		output_object(w, NULL, NULL);
		output_text(w, "name", "", json_text(json_at(it, "name")));
		output_copy_flag(w, it, "active", "active");
		output_copy_flag(w, it, "held", "has the new key");
		output_copy_flag(w, it, "signed", "record under the new key");
		output_end(w);
	}
	output_end(w);
	output_copy_text(w, answer, "note", "Note");
}

static int rekey_status(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	json *request = command_request("rekey");
	struct output *w;
	int rc;

	json_set_bool(request, "query", true);
	rc = command_ask(call, request, CLIENT_ANSWER_TIMEOUT, &answer);
	if (rc != CLI_OK)
		return rc;
	w = command_output(call, call->out);
	rekey_write(w, answer, (double)time(NULL));
	output_free(w);
	return CLI_OK;
}

int run_rekey(struct call *call)
{
	return call_option(call, "status") ? rekey_status(call)
					   : command_status(call, command_request("rekey"));
}
