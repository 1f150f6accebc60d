/*
 * collective restore: reads the files of a backup and sends them to the agent.
 */
#include "config.h"
#include "cli/commands.h"

#include "base/macros.h"
#include "cli/client.h"
#include "cli/restore_files.h"
#include "cli/restore_upload.h"

static int restore_print(struct call *call, const json *answer)
{
	const char *status;
	int64_t left_out = 0;
	struct output *w;

	if (answer_needs(call, answer, "status", &status) != CLI_OK)
		return CLI_FAILED;
	restore_print_notes(call, answer);
	if (json_text(json_at(answer, "other_uuid")))
		output_line(call->err,
			"the site keeps its UUID %s, not that of the backup (to change it: "
			"confetty set /uuid uuid=UUID)",
			json_text(json_at(answer, "other_uuid")));
	if (json_i64(answer, "left_out", &left_out, NULL) == 0 && left_out > 0)
		fprintf(call->err, "%lld secret%s and hashes were left out\n", (long long)left_out,
			left_out == 1 ? "" : "s");
	if (call_option(call, "json")) {
		w = command_output(call, call->out);
		output_text(w, "status", NULL, status);
		output_number(w, "left_out", (double)left_out, NULL, NULL);
		output_free(w);
		return CLI_OK;
	}
	output_line(call->out, "%s", status);
	return CLI_OK;
}

int run_restore(struct call *call)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(restore_upload_done)
	struct restore_upload upload = {.call = call, .files = &files, .mode = "empty"};
	CLEANUP(json_freep) json *answer = NULL;
	struct err err = {""};
	int status;

	if (call_option(call, "merge") && call_option(call, "replace"))
		return command_failed(call, "--merge and --replace exclude each other");
	if (restore_files_read(&files, call->args[0], &err) < 0)
		return command_failed(call, err.text);
	if (call_option(call, "merge") || call_option(call, "replace"))
		upload.mode = call_option(call, "merge") ? "merge" : "replace";
	upload.without_secrets = call_option(call, "without-secrets") != NULL;
	status = restore_check_files(call, &files);
	if (status == CLI_OK)
		status = restore_upload(&upload, &answer);
	return status == CLI_OK ? restore_print(call, answer) : status;
}
