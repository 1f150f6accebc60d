/*
 * collective restore: reads the files of a dump and sends them to the agent, or has the agent read a snapshot of etcd.
 */
#include "config.h"
#include "cli/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/client.h"
#include "cli/restore_files.h"
#include "cli/restore_upload.h"
#include "cli/snapshot.h"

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

static int restore_file(struct restore_upload *upload, const char *path, json **ret_answer)
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), status;
	struct err err;

	if (fd < 0) {
		err_errno(&err, -errno, "cannot open %s", path);
		return command_failed(upload->call, err.text);
	}
	status = restore_upload_snapshot(upload, path, fd, ret_answer);
	close(fd);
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
		output_line(call->err, "%s has the snapshot, and restores it", server);
		call->socket = socket = on_socket(own, server);
	}
	status = restore_upload_snapshot(upload, file, -1, ret_answer);
	call->socket = own;
	return status;
}

enum source { SOURCE_DUMP, SOURCE_FILE, SOURCE_LISTED };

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
	struct restore_upload upload = {.call = call, .files = &files, .mode = "empty"};
	CLEANUP(json_freep) json *answer = NULL;
	const char *word = call->args[0], *keys = call_option(call, "keys");
	enum source source = restore_source(word);
	struct err err = {""};
	int status;

	if (call_option(call, "merge") && call_option(call, "replace"))
		return command_failed(call, "--merge and --replace exclude each other");
	if (source == SOURCE_DUMP && call_option(call, "prefix"))
		return command_failed(call, "--prefix is for a snapshot, not for a dump");
	if ((source == SOURCE_DUMP && restore_files_read(&files, word, &err) < 0) ||
		(keys && restore_files_read_keys(&files, keys, &err) < 0))
		return command_failed(call, err.text);
	if (call_option(call, "merge") || call_option(call, "replace"))
		upload.mode = call_option(call, "merge") ? "merge" : "replace";
	upload.without_secrets = call_option(call, "without-secrets") != NULL;
	if (source == SOURCE_FILE)
		status = restore_file(&upload, word, &answer);
	else if (source == SOURCE_LISTED)
		status = restore_listed(&upload, word, &answer);
	else if ((status = restore_check_files(call, &files)) == CLI_OK)
		status = restore_upload(&upload, &answer);
	return status == CLI_OK ? restore_print(call, answer) : status;
}
