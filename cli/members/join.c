/*
 * collective join: reads the invitation and waits until the agent has redeemed it. The invitation is a secret: all
 * copies of it are wiped, and the one in argv was already wiped when the options were parsed (verb_option.secret).
 */
#include "config.h"
#include "cli/frame/ask.h"
#include "cli/frame/commands.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"

#define JOIN_TIMEOUT (120 * USEC_PER_SEC)
/* Much longer than any token. */
#define TOKEN_MAX 8192

/* The token without the blanks and line ends around it, new. */
static char *join_trim(const char *text)
{
	size_t len = strlen(text);

	text = text_trim(text, &len);
	return xstrndup(text, len);
}

/* NULL: there is no answer. */
static char *join_ask(struct call *call, const char *question)
{
	CLEANUP(secret_freep)
	char *line = ask_line(call, command_text_out(call), question, "--token-file FILE");

	return line ? join_trim(line) : NULL;
}

static char *join_ask_until_given(struct call *call, const char *question)
{
	char *token = NULL;

	do {
		secret_free(token);
		token = join_ask(call, question);
	} while (token && !*token);
	return token;
}

static char *read_token_file(const char *path, struct err *err)
{
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(TOKEN_MAX);

	return textfile_read(path, &b, err) == 0 ? join_trim(buf_cstr(&b)) : NULL;
}

/* NULL: err says why. With --if-needed the token may be "", and is not asked for. */
static char *get_token(struct call *call, struct err *err)
{
	const char *given = call_option(call, "i");
	const char *path = call_option(call, "token-file");
	bool optional = call_option(call, "if-needed");
	char *token = NULL;

	if (given && path) {
		err_set(err, -1, "-i and --token-file cannot be used together");
		return NULL;
	}
	if (path)
		token = read_token_file(path, err);
	else if (text_eq(given, "-"))
		token = join_ask_until_given(call, "");
	else if (given)
		token = join_trim(given);
	else if (!optional)
		token = join_ask_until_given(call, "Paste the invitation here: ");
	if ((!token || !*token) && !optional && !err->text[0])
		err_set(err, -1, "no invitation was given (collective invite NAME prints one)");
	if (err->text[0]) {
		secret_free(token);
		return NULL;
	}
	return token ? token : xstrdup("");
}

static int join_on_frame(const json *frame, void *err)
{
	if (!json_at(frame, "waiting"))
		return 1;
	output_line(err, "Waiting for %s", answer_shown(frame, "waiting"));
	return 0;
}

/* backup: where the nodes of this server were written to; NULL: not yet. */
static int join_ask_agent(
	struct call *call, const char *token, const char *backup, json **ret_answer)
{
	json *request = command_request("join");
	struct err err = {""};

	json_set_bool(request, "progress", true);
	json_set_str(request, "server", call->args[0]);
	if (*token)
		json_set_str(request, "invitation", token);
	if (call_option(call, "discard"))
		json_set_bool(request, "discard", true);
	if (backup)
		json_set_str(request, "backup", backup);
	if (command_collect(
		    call, request, JOIN_TIMEOUT, join_on_frame, call->err, ret_answer, &err) < 0)
		return command_failed(call, err.text);
	command_print_warnings(call, *ret_answer);
	return CLI_OK;
}

/* The keys of the secrets are in the backup, too: only root can read its folder. A server whose collective is lost has
 * nothing newer than its copy. */
static int join_back_up(struct call *call, const char *folder)
{
	json *request = command_request("dump");
	FILE *out = call->out;
	int rc;

	json_set_bool(request, "redact", false);
	json_set_str(request, "keys", "unencrypted");
	json_set_bool(request, "without_quorum", true);
	call->out = command_text_out(call);
	rc = dump_to(call, folder, request);
	call->out = out;
	return rc;
}

int run_join(struct call *call)
{
	CLEANUP(json_freep) json *answer = NULL;
	CLEANUP(freep) char *backup = NULL;
	struct err err = {""};
	CLEANUP(secret_freep) char *token = get_token(call, &err);
	int rc;

	if (!token)
		return command_failed(call, err.text);
	rc = join_ask_agent(call, token, NULL, &answer);
	/* this server has nodes of its own */
	if (rc == CLI_OK && json_text(json_at(answer, "backup"))) {
		backup = xstrdup(json_text(json_at(answer, "backup")));
		json_free(TAKE(answer));
		rc = join_back_up(call, backup);
		if (rc == CLI_OK)
			rc = join_ask_agent(call, token, backup, &answer);
	}
	if (rc != CLI_OK)
		return rc;
	if (json_at(answer, "certificate"))
		fprintf(command_text_out(call), "Certificate generated successfully\n");
	if (!answer_changed(answer) && !call_option(call, "json"))
		fprintf(call->err, "This server has already joined: nothing was changed\n");
	if (backup)
		json_set_str(answer, "backup", backup);
	return command_print_status(call, answer);
}
