#include "config.h"
#include "cli/hardware_import.h"

#include <time.h>

#include "base/mem.h"
#include "base/usec.h"
#include "cli/commands.h"
#include "cli/hardware_folder.h"
#include "cli/restore_files.h"
#include "cli/restore_upload.h"

#define WRITABLE_LIMIT 30 /* seconds */

/* True: the member has quorum, and its copy of the database is current. */
static bool import_is_writable(struct call *call, struct err *err)
{
	CLEANUP(json_freep) json *answer = NULL;
	bool writable = false;

	return client_ask(call->socket, command_request("hardware"), CLIENT_ANSWER_TIMEOUT, &answer,
		       err) == 0 &&
	       json_bool(answer, "writable", &writable, NULL) == 0 && writable;
}

/* An agent that has just started needs some seconds until it may write. */
static int import_wait_until_writable(struct call *call)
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

static int64_t import_count(const json *answer, const char *path)
{
	int64_t n = 0;

	(void)!json_i64(answer, path, &n, NULL);
	return n;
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
	accounts = import_count(left, "users") + import_count(left, "usergroups");
	if (import_count(left, "nodes") + import_count(left, "groups") + accounts == 0)
		return CLI_OK;
	err_set(&err, 0,
		"%lld nodes, %lld groups and %lld users or user groups were not imported, or were "
		"deleted meanwhile: repeat the command",
		(long long)import_count(left, "nodes"), (long long)import_count(left, "groups"),
		(long long)accounts);
	return command_failed(import->call, err.text);
}

static void import_warn(const struct hardware_import *import)
{
	const char *uuid = json_text(json_at(import->answer, "other_uuid"));

	restore_print_notes(import->call, import->answer);
	if (uuid)
		output_line(import->call->err,
			"warning: this confluent had another UUID than the collective, which keeps "
			"%s. "
			"That matters only if this server has deployed nodes, because their boot "
			"images "
			"have the former one: write the collective's to "
			"/var/lib/confluent/public/site/confluent_uuid, then run 'osdeploy "
			"initialize -t' "
			"and 'osdeploy updateboot PROFILE'",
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
		.manager = import->member};
	struct err err = {""};
	int status;

	if (hardware_folder_read_dump(import->dumped_by, import->folder, &files, &err) < 0)
		return command_failed(import->call, err.text);
	if (import->without_nodes)
		files.n_nodes = files.n_groups = 0;
	status = restore_check_files(import->call, &files);
	if (status == CLI_OK)
		status = import_wait_until_writable(import->call);
	if (status == CLI_OK)
		status = restore_upload(&upload, &import->answer);
	if (status == CLI_OK)
		import_warn(import);
	return status == CLI_OK && !import->dry_run ? import_verify(import, &upload) : status;
}

void hardware_import_done(struct hardware_import *import)
{
	json_free(TAKE(import->answer));
}

static void import_write_counts(const struct hardware_import *import, struct output *w,
	const char *key, const char *label, bool existing)
{
	int64_t users = import_count(import->answer, existing ? "existing/users" : "users");
	int64_t usergroups =
		import_count(import->answer, existing ? "existing/usergroups" : "usergroups");

	output_object(w, key, label);
	output_number(w, "nodes",
		(double)import_count(import->answer, existing ? "existing/nodes" : "nodes"),
		"Nodes", NULL);
	output_number(w, "groups",
		(double)import_count(import->answer, existing ? "existing/groups" : "groups"),
		"Groups", NULL);
	if (users + usergroups > 0) {
		output_number(w, "users", (double)users, "Users", NULL);
		output_number(w, "usergroups", (double)usergroups, "User groups", NULL);
	}
	output_end(w);
}

void hardware_import_write(const struct hardware_import *import, struct output *w)
{
	int64_t more = import_count(import->answer, "more");
	const json *it;

	import_write_counts(import, w, import->dry_run ? "missing" : "imported",
		import->dry_run ? "To be imported" : "Imported", false);
	import_write_counts(import, w, "existing", "In the collective before", true);
	output_list(w, "differences", "With other values there, and left as they are");
	json_foreach(it, json_at(import->answer, "differences"))
	{
		if (json_text(it))
			output_entry(w, json_text(it), "");
	}
	output_end(w);
	if (more > 0)
		output_number(w, "more_differences", (double)more, "Not listed of these", NULL);
}
