#include "config.h"
#include "cli/enable/hardware_import.h"

#include <time.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_files.h"
#include "cli/backup/restore_preview.h"
#include "cli/backup/restore_upload.h"
#include "cli/enable/hardware_folder.h"
#include "cli/frame/commands.h"

#define WRITABLE_LIMIT 30 /* seconds */

/* True: the member has quorum, and its copy of the database is current. */
static bool import_is_writable(struct call *call, struct err *err)
{
	CLEANUP(json_freep) json *answer = NULL;

	return client_ask(call->socket, command_request("hardware"), CLIENT_ANSWER_TIMEOUT, &answer,
		       err) == 0 &&
	       answer_is_set(answer, "writable");
}

int hardware_wait_until_writable(struct call *call)
{
	static const struct timespec second = {.tv_sec = 1};
	struct err err = {""};

	for (int i = 0; i < WRITABLE_LIMIT; i++) {
		if (i > 0)
			nanosleep(&second, NULL);
		err_clear(&err);
		if (import_is_writable(call, &err))
			return CLI_OK;
	}
	return command_failed(
		call, *err.text ? err.text
				: "this member has no quorum, so nothing can be imported yet "
				  "(collective show -v): repeat the command later");
}

static int64_t import_count_all(const json *answer)
{
	return answer_count(answer, "nodes") + answer_count(answer, "groups") +
	       answer_count(answer, "users") + answer_count(answer, "usergroups");
}

bool hardware_import_added(const struct hardware_import *import)
{
	return import_count_all(import->answer) > 0;
}

/* Asks what is still missing. */
static int import_verify(struct hardware_import *import, struct restore_upload *upload)
{
	CLEANUP(json_freep) json *left = NULL;
	struct err err;
	int64_t accounts;
	int status;

	upload->dry_run = true;
	status = restore_upload(upload, &left);
	if (status != CLI_OK)
		return status;
	accounts = answer_count(left, "users") + answer_count(left, "usergroups");
	if (import_count_all(left) == 0)
		return CLI_OK;
	err_set(&err, 0,
		"%lld nodes, %lld groups and %lld users or user groups were not imported, or were "
		"deleted during the import: repeat the command",
		(long long)answer_count(left, "nodes"), (long long)answer_count(left, "groups"),
		(long long)accounts);
	return command_failed(import->call, err.text);
}

static int import_on_uuid(const json *frame, void *arg)
{
	char **uuid = arg;

	if (!*uuid)
		*uuid = xstrdup_null(json_text(json_at(frame, "uuid/value")));
	return 0;
}

/* Returns the UUID of the site, which the caller frees, or NULL. */
static char *import_ask_uuid(struct call *call)
{
	char *uuid = NULL;
	CLEANUP(json_freep) json *done = NULL;
	struct client *client = NULL;

	if (client_open(call->socket, &client, NULL) == 0)
		(void)client_request(
			client, "retrieve", "/uuid", NULL, import_on_uuid, &uuid, &done, NULL);
	client_free(client);
	return uuid;
}

/* What the collective lacks of a database that another server has imported was removed or corrected since. */
static int import_skip(const struct hardware_import *import, struct restore_upload *upload)
{
	CLEANUP(json_freep) json *left = NULL;

	upload->dry_run = upload->may_refuse = true;
	if (import->noted)
		return CLI_OK;
	if (restore_upload(upload, &left) != CLI_OK)
		return CLI_FAILED;
	if (json_at(left, "problems"))
		output_line(import->call->err, "this confluent's database is not imported: the "
					       "collective already has a corrected copy of it");
	else if (import_count_all(left) > 0)
		output_line(import->call->err,
			"another server has imported this database, so what the collective lacks "
			"of it "
			"counts as removed since: %lld of its nodes, groups and users. They stay "
			"in "
			"confluent's former database",
			(long long)import_count_all(left));
	return CLI_OK;
}

/* If the collective has a UUID of its own and some of the nodes, nothing tells whether the rest is new or was removed. */
static int import_check_doubt(
	const struct hardware_import *import, const struct restore_upload *real)
{
	CLEANUP(restore_upload_done) struct restore_upload upload = *real;
	CLEANUP(json_freep) json *left = NULL;
	CLEANUP(json_freep) json *preview = NULL;

	upload.dry_run = true;
	if (restore_upload(&upload, &left) != CLI_OK)
		return CLI_FAILED;
	if (answer_count(json_at(left, "existing"), "nodes") == 0 || import_count_all(left) == 0)
		return CLI_OK;
	json_free(TAKE(left));
	upload.mode = "fill";
	upload.preview = true;
	if (restore_upload(&upload, &left) != CLI_OK)
		return CLI_FAILED;
	preview = restore_preview(upload.changes);
	restore_print_changes(import->call->err, preview, false);
	output_line(import->call->err, "To import these, repeat the command with the argument %s",
		import->dumped_by->path);
	output_line(import->call->err, "To leave them out, with %s", import->agent_folder);
	return command_failed(import->call,
		"the collective has a part of this database, and the rest may "
		"have been removed since another server imported it");
}

static void import_warn(const struct hardware_import *import, size_t unmanaged)
{
	const char *uuid = json_text(json_at(import->answer, "other_uuid"));

	if (!import->noted)
		output_print_lines(import->call->err, "", json_at(import->answer, "notes"), "");
	if (unmanaged && !import->dry_run)
		output_line(import->call->err,
			"%zu node%s no manager, because "
			"collective.managercandidates does not name %s: when "
			"the candidates have joined, run 'collective rebalance --unmanaged'",
			unmanaged, unmanaged == 1 ? " gets" : "s get", import->member);
	if (uuid && !import->noted)
		output_line(import->call->err,
			"warning: this confluent had a different UUID from the collective, which "
			"keeps %s. This matters only if this server has deployed nodes, because "
			"their boot images contain the old UUID: write the collective's UUID to "
			"/var/lib/confluent/public/site/confluent_uuid, then run 'osdeploy "
			"initialize -t' and 'osdeploy updateboot PROFILE'",
			uuid);
}

int hardware_import(struct hardware_import *import)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(restore_upload_done)
	struct restore_upload upload = {.call = import->call,
		.files = &files,
		.mode = "add",
		.without_secrets = import->without_secrets,
		.dry_run = import->dry_run,
		.offline = import->offline};
	CLEANUP(freep) char *uuid = NULL;
	struct err err = {""};
	bool standalone;
	int status;

	if (hardware_folder_read_dump(import->dumped_by, import->folder, &files, &err) < 0)
		return command_failed(import->call, err.text);
	if (import->without_nodes)
		files.n_nodes = files.n_groups = 0;
	if (!files.keys && !files.of_confluent && import->bundle)
		(void)restore_files_read_keys(&files, import->bundle, NULL);
	/* in a collective, a node without a manager is driven by nobody, and that is meant */
	standalone = !import->of_collective && json_count(files.members) < 2;
	upload.manager = standalone ? import->member : NULL;
	status = import->noted ? CLI_OK : restore_check_files(import->call, &files);
	if (status == CLI_OK && !import->offline)
		status = hardware_wait_until_writable(import->call);
	if (status != CLI_OK)
		return status;
	/* All members of a confluent collective have the same database, with one UUID. An import writes that last. */
	if (!standalone && import->dumped_by && !import->offline)
		uuid = import_ask_uuid(import->call);
	if (uuid && (import->side == SIDE_COLLECTIVE ||
			    text_eq(uuid, json_text(json_at(files.globals, DUMP_UUID)))))
		return import_skip(import, &upload);
	if (uuid && import->side == SIDE_NONE && import_check_doubt(import, &upload) != CLI_OK)
		return CLI_FAILED;
	status = restore_upload(&upload, &import->answer);
	if (status != CLI_OK)
		return status;
	import_warn(import, upload.unmanaged);
	return import->dry_run ? CLI_OK : import_verify(import, &upload);
}

void hardware_import_done(struct hardware_import *import)
{
	json_free(TAKE(import->answer));
}

static void import_write_counts(
	struct output *w, const char *key, const char *label, const json *counts)
{
	int64_t users = answer_count(counts, "users"),
		usergroups = answer_count(counts, "usergroups");

	output_object(w, key, label);
	output_number(w, "nodes", (double)answer_count(counts, "nodes"), "Nodes", NULL);
	output_number(w, "groups", (double)answer_count(counts, "groups"), "Groups", NULL);
	if (users + usergroups > 0) {
		output_number(w, "users", (double)users, "Users", NULL);
		output_number(w, "usergroups", (double)usergroups, "User groups", NULL);
	}
	output_end(w);
}

void hardware_import_write(const struct hardware_import *import, struct output *w)
{
	int64_t more = answer_count(import->answer, "more");

	import_write_counts(w, import->dry_run ? "missing" : "imported",
		import->dry_run ? "To be imported" : "Imported", import->answer);
	import_write_counts(
		w, "existing", "In the collective before", json_at(import->answer, "existing"));
	output_entries(w, "differences", "With other values there, and left as they are",
		json_at(import->answer, "differences"));
	if (more > 0)
		output_number(w, "more_differences", (double)more, "Not listed of these", NULL);
}
