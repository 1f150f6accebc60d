/*
 * collective restore: reads the files of a dump and sends them to the agent, or has the agent read a snapshot of etcd.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/restore_config.h"
#include "cli/backup/restore_copy.h"
#include "cli/backup/restore_files.h"
#include "cli/backup/restore_preview.h"
#include "cli/backup/restore_upload.h"
#include "cli/backup/snapshot.h"
#include "cli/frame/ask.h"
#include "cli/frame/client.h"
#include "cli/frame/commands.h"
#include "cli/frame/rows.h"
#include "plan/comeback.h"
#include "wire/json.h"

enum source { SOURCE_DUMP, SOURCE_FILE, SOURCE_LISTED };

static void restore_print_effects(FILE *out, const json *answer, bool preview)
{
	if (!preview)
		output_print_lines(out, "Changed: ", json_at(answer, "effects"), "");
	output_print_lines(out, preview ? "Would not restore " : "Not restored for ",
		json_at(answer, "kept"), "");
	output_print_lines(out, COMEBACK_COMMAND_INTRO, json_at(answer, "deploy"), "");
	output_print_lines(out,
		preview ? "Secrets that would be lost by " : "Warning: secrets were lost by ",
		json_at(answer, "lost_secrets"), "");
}

/* Returns the command, which the caller frees. NULL: nothing was changed, or the collective was empty. */
static char *restore_way_back(const json *answer)
{
	const char *revision = json_text(json_at(answer, "undo"));

	if (!revision || !json_at(answer, "effects"))
		return NULL;
	return xasprintf("collective undo %s", revision);
}

static int restore_print(const struct restore_upload *upload, const json *answer)
{
	struct call *call = upload->call;
	CLEANUP(json_freep)
	json *result = upload->preview ? restore_preview(upload->changes) : json_new_object();
	bool drift = json_count(json_at(result, "changes")) > 0;
	CLEANUP(freep) char *undo = restore_way_back(answer);
	const char *status = NULL;
	int64_t left_out = answer_count(answer, "left_out");

	if (!upload->preview && answer_needs(call, answer, "status", &status) != CLI_OK)
		return CLI_FAILED;
	if (undo)
		output_line(call->err, "To undo this restore: %s", undo);
	output_print_lines(call->err, "", json_at(answer, "notes"), "");
	if (json_text(json_at(answer, "other_uuid")))
		output_line(call->err,
			"the site keeps its UUID %s, instead of the backup's (to change it: "
			"confetty set /uuid uuid=UUID)",
			json_text(json_at(answer, "other_uuid")));
	if (left_out > 0)
		fprintf(call->err, "%lld %s left out\n", (long long)left_out,
			left_out == 1 ? "secret or hash was" : "secrets and hashes were");
	if (!upload->preview)
		restore_print_effects(call->err, answer, false);
	if (call_option(call, "json")) {
		static const char *const copied[] = {
			"effects", "kept", "deploy", "lost_secrets", "copy"};
		struct rows rows;

		if (!upload->preview)
			json_set_str(result, "status", status);
		json_set_number(result, "left_out", left_out);
		json_set_bool(result, "changed", answer_is_set(answer, "changed"));
		for (size_t i = 0; i < ARRAY_SIZE(copied); i++) {
			if (json_at(answer, copied[i]))
				json_set(result, copied[i], json_clone(json_at(answer, copied[i])));
		}
		json_set_str(result, "undo", undo);
		rows_begin(&rows, call, NULL);
		rows_end(&rows, result);
	} else if (upload->preview) {
		restore_print_changes(call->out, result, false);
		restore_print_effects(call->out, answer, true);
		output_line(call->out, "%s; nothing was written", answer_text(result, "status"));
	} else {
		output_line(call->out, "%s", status);
	}
	return drift ? EXIT_DRIFT : CLI_OK;
}

static int restore_send_dump(struct restore_upload *upload, json **ret_answer)
{
	struct call *call = upload->call;

	upload->may_refuse = true;
	if (restore_upload(upload, ret_answer) != CLI_OK)
		return CLI_FAILED;
	if (!json_at(*ret_answer, "problems"))
		return CLI_OK;
	restore_config_print_problems(upload->files, call->err, *ret_answer);
	if (answer_count(*ret_answer, "more") > 0)
		fprintf(call->err, "and %lld more\n", (long long)answer_count(*ret_answer, "more"));
	return command_failed(call, answer_text(*ret_answer, "error"));
}

static int restore_send(
	struct restore_upload *upload, enum source source, const char *name, json **ret_answer)
{
	CLEANUP(closep) int fd = -1;
	struct err err;

	if (source == SOURCE_DUMP)
		return restore_send_dump(upload, ret_answer);
	if (source == SOURCE_LISTED)
		return restore_upload_snapshot(upload, name, -1, ret_answer);
	fd = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd >= 0)
		return restore_upload_snapshot(upload, name, fd, ret_answer);
	err_errno(&err, -errno, "cannot open %s", name);
	return command_failed(upload->call, err.text);
}

/* Where questions are asked; NULL: the restore goes on without them. */
static FILE *restore_asks_at(struct call *call)
{
	return call_option(call, "yes") ? NULL : ask_terminal(call);
}

/* The agent overwrites nothing before the former values are saved. */
static int restore_send_after_copy(
	struct restore_upload *upload, enum source source, const char *name, json **ret_answer)
{
	struct call *call = upload->call;
	FILE *terminal = restore_asks_at(call);
	CLEANUP(freep) char *copy = NULL;
	const char *folder;
	int status;

	upload->offers_copy = !upload->preview;
	status = restore_send(upload, source, name, ret_answer);
	upload->offers_copy = false;
	folder = json_text(json_at(*ret_answer, "needs_copy"));
	if (status != CLI_OK || !folder)
		return status;
	copy = restore_copy_make(call, folder, json_at(*ret_answer, "copy_nodes"));
	/* A full disk must not prevent a repair, but whoever overwrites the whole site at a terminal gets the choice. */
	if (!copy && terminal && !upload->only && !ask_continue(call, terminal))
		return CLI_FAILED;
	json_free(TAKE(*ret_answer));
	status = restore_send(upload, source, name, ret_answer);
	if (status == CLI_OK)
		json_set_str(*ret_answer, "copy", copy);
	return status;
}

/* Asks if the restore would delete an object or a secret. */
static int restore_confirm(
	struct restore_upload *upload, enum source source, const char *name, json **ret_preview)
{
	FILE *terminal = ask_terminal(upload->call);
	CLEANUP(json_freep) json *answer = NULL;
	int64_t deletes;
	int status;

	upload->preview = true;
	status = restore_send(upload, source, name, &answer);
	upload->preview = false;
	if (status != CLI_OK)
		return status;
	*ret_preview = restore_preview(upload->changes);
	if (json_i64(*ret_preview, "deletes", &deletes, NULL) == 0 && deletes == 0 &&
		!json_at(answer, "lost_secrets"))
		return CLI_OK;
	output_print_lines(upload->call->err, "", json_at(answer, "notes"), "");
	restore_print_changes(terminal, *ret_preview, true);
	restore_print_effects(terminal, answer, true);
	output_line(terminal, "%s", answer_text(*ret_preview, "status"));
	return ask_continue(upload->call, terminal) ? CLI_OK : CLI_FAILED;
}

static int restore_run(
	struct restore_upload *upload, enum source source, const char *name, json **ret_answer)
{
	struct call *call = upload->call;
	CLEANUP(json_freep) json *preview = NULL;
	int status = CLI_OK;

	if (call_option(call, "replace") && !upload->preview && restore_asks_at(call))
		status = restore_confirm(upload, source, name, &preview);
	upload->deletes = json_at(preview, "deletes");
	if (status == CLI_OK)
		status = restore_send_after_copy(upload, source, name, ret_answer);
	upload->deletes = NULL;
	return status;
}

/* Any member can restore, so the request goes to one that has the file. */
static int restore_listed(struct restore_upload *upload, const char *name, json **ret_answer)
{
	struct call *call = upload->call;
	const char *own = call->socket;
	CLEANUP(freep) char *file = NULL;
	CLEANUP(freep) char *server = NULL;
	CLEANUP(freep) char *socket = NULL;
	int status = snapshot_find(call, name, &file, &server);

	if (status != CLI_OK)
		return status;
	if (server) {
		output_line(call->err, "the snapshot is on %s; %s it there", server,
			upload->preview ? "reading" : "restoring");
		call->socket = socket = on_socket(own, server);
	}
	status = restore_run(upload, SOURCE_LISTED, file, ret_answer);
	call->socket = own;
	return status;
}

/* Waits until this member shows the result. */
static int restore_await(struct call *call, const char *revision)
{
	CLEANUP(json_freep) json *answer = NULL;
	json *request = command_request("restore");
	struct err err = {""};

	json_set_str(request, "step", "await");
	json_set_str(request, "revision", revision);
	if (command_answer(call, request, CLIENT_WRITE_TIMEOUT, &answer, &err) == 0)
		err_set(&err, 0, "%s", answer_text(answer, "error"));
	if (!*err.text)
		return CLI_OK;
	err_wrap(&err, 0, "the restore is complete, but this member may not show it yet");
	return command_failed(call, err.text);
}

static enum source restore_source(const char *word)
{
	struct stat st;

	if (stat(word, &st) == 0)
		return S_ISDIR(st.st_mode) ? SOURCE_DUMP : SOURCE_FILE;
	return strchr(word, '/') ? SOURCE_FILE : SOURCE_LISTED;
}

int run_restore(struct call *call)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(restore_upload_done)
	struct restore_upload upload = {
		.call = call, .files = &files, .mode = "empty", .only = call_option(call, "only")};
	CLEANUP(json_freep) json *answer = NULL;
	const char *word = call->args[0], *keys = call_option(call, "keys");
	enum source source = restore_source(word);
	struct err err = {""};
	int status;

	if (call_option(call, "merge") && call_option(call, "replace"))
		return command_failed(call, "--merge and --replace cannot be used together");
	if (upload.only && call_option(call, "replace"))
		return command_failed(
			call, "--only and --replace cannot be used together: --only never deletes");
	if (source == SOURCE_DUMP && call_option(call, "prefix"))
		return command_failed(call, "--prefix applies only to snapshots, not to dumps");
	if ((source == SOURCE_DUMP && restore_files_read(&files, word, &err) < 0) ||
		(keys && restore_files_read_keys(&files, keys, &err) < 0))
		return command_failed(call, err.text);
	if (files.config && call_option(call, "replace") &&
		restore_config_check_complete(&files, &err) < 0)
		return command_failed(call, err.text);
	/* A copy of some nodes restores these and nothing else, even with --replace. */
	if (files.partial && !upload.only)
		upload.only = "everything";
	if (call_option(call, "replace") && !files.partial)
		upload.mode = "replace";
	else if (call_option(call, "merge") || upload.only)
		upload.mode = "merge";
	upload.without_secrets = call_option(call, "without-secrets") != NULL;
	upload.keep_managers = call_option(call, "keep-managers") != NULL;
	upload.dry_run = upload.preview = call_option(call, "dry-run") != NULL;
	if (source == SOURCE_DUMP && restore_check_files(call, &files) != CLI_OK)
		return CLI_FAILED;
	if (source == SOURCE_LISTED)
		status = restore_listed(&upload, word, &answer);
	else
		status = restore_run(&upload, source, word, &answer);
	if (status == CLI_OK && !upload.preview && json_at(answer, "revision"))
		status = restore_await(call, answer_text(answer, "revision"));
	return status == CLI_OK ? restore_print(&upload, answer) : status;
}
