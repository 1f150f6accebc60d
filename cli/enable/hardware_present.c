#include "config.h"
#include "cli/enable/hardware_present.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/backup.h"
#include "cli/backup/restore_files.h"
#include "cli/frame/client.h"
#include "cli/frame/output.h"

#define ROLES_MAX ((size_t)16 << 20)

/* ---- the database ---- */

/* The collective does not have confluent's local settings, nor the master key of one that is fed. */
static int present_read_own(
	const struct hardware_state *state, struct restore_files *ret, struct err *err)
{
	int rc;

	if (!hardware_folder_has(&state->confluent, "globals"))
		return 0;
	rc = hardware_folder_dump(&state->confluent, state->tool, HARDWARE_DUMP, err);
	if (rc == 0)
		rc = hardware_folder_read_dump(&state->confluent, HARDWARE_DUMP, ret, err);
	if (rc == 0 && restore_files_keys(ret) != RESTORE_OPEN)
		rc = err_set(err, -EPROTO, "the dump of confluentdbutil has no master key");
	/* A follower's database is only a cache, and the agent has its key. */
	if (rc < 0 && !state->facts.key)
		return err_wrap(err, rc, "cannot read confluent's master key");
	return 0;
}

static int present_export(
	const struct hardware_state *state, struct dump_standalone *dump, struct err *err)
{
	CLEANUP(restore_files_done) struct restore_files own = {NULL};
	int rc = present_read_own(state, &own, err);

	if (rc == 0)
		rc = hardware_folder_remove_dump(HARDWARE_DUMP, err);
	if (rc < 0)
		return rc;
	dump->own_globals = own.globals;
	if (!state->facts.key)
		dump->own_key = json_text(json_at(own.keys, "cryptkey"));
	if (state->facts.phase == PHASE_WITHOUT_USERS)
		dump->own_accounts = own.main;
	return dump_for_standalone(state->call, HARDWARE_DUMP, dump, err);
}

static int present_build(
	const struct hardware_state *state, struct dump_standalone *dump, struct err *err)
{
	int rc;

	if (!state->member)
		return err_set(err, -ENOENT, "this server is not a member of a collective");
	rc = present_export(state, dump, err);
	if (rc == 0)
		rc = hardware_folder_build(&state->confluent, state->tool, HARDWARE_DUMP,
			state->member, dump->notes, err);
	/* It has the secrets beside their key. */
	(void)hardware_folder_remove_dump(HARDWARE_DUMP, NULL);
	return rc;
}

int hardware_present_try(const struct hardware_state *state, bool noting, struct err *err)
{
	CLEANUP(dump_standalone_done) struct dump_standalone dump = {NULL};
	int rc = present_build(state, &dump, err);

	if (rc < 0)
		return rc;
	if (noting)
		output_print_lines(state->call->err, "", dump.notes, "");
	return hardware_folder_forget_next(&state->confluent, err);
}

/* ---- roles ---- */

/* They are kept in a file, so that a command that is repeated after an interruption still sets them. */
static int present_save_roles(const json *roles, struct err *err)
{
	CLEANUP(freep) char *path = file_join(server_paths.folder, SERVER_ROLES);
	CLEANUP(buf_done) struct buf text = BUF_INIT(ROLES_MAX);
	int rc;

	if (json_count(roles) == 0)
		return file_remove(path, err);
	rc = json_print(roles, &text);
	if (rc < 0)
		return err_errno(err, rc, "cannot write %s", path);
	return file_replace(path, text.data, text.len, 0600, err);
}

int hardware_present_make(const struct hardware_state *state, struct err *err)
{
	CLEANUP(dump_standalone_done) struct dump_standalone dump = {NULL};
	int rc = present_build(state, &dump, err);

	if (rc == 0)
		rc = present_save_roles(dump.roles, err);
	if (rc == 0)
		output_print_lines(state->call->err, "", dump.notes, "");
	return rc;
}

static int present_on_frame(const json *frame, void *arg)
{
	const char *error = json_text(json_at(frame, "error"));

	return error ? err_set(arg, -EINVAL, "%s", error) : 0;
}

static int present_set_role(const char *socket, const char *path, const char *role, struct err *err)
{
	CLEANUP(json_freep) json *done = NULL;
	struct client *client = NULL;
	int rc = client_open_confluent(socket, &client, err);

	if (rc == 0)
		rc = client_request(client, "update", path,
			json_new_object_with("role", json_new_str(role)), present_on_frame, err,
			&done, err);
	client_free(client);
	return rc;
}

void hardware_present_set_roles(const struct hardware_state *state)
{
	CLEANUP(freep) char *path = file_join(server_paths.folder, SERVER_ROLES);
	CLEANUP(buf_done) struct buf text = BUF_INIT(ROLES_MAX);
	CLEANUP(json_freep) json *roles = NULL;
	struct err err = {""};
	const json *it;

	if (file_is_missing(path))
		return;
	if (file_read(path, &text, &err) < 0 ||
		json_parse(buf_cstr(&text), text.len, &roles, &err) < 0)
		output_line(
			state->call->err, "the roles of the site's own are not set: %s", err.text);
	json_foreach (it, roles) {
		const char *account = json_name(it), *role = json_text(it);

		if (account && role &&
			present_set_role(state->call->socket, account, role, &err) < 0)
			output_line(state->call->err,
				"%s has the role Stub instead of %s: %s. Define that role in "
				"authorization.yaml, and set it with confetty",
				account, role, err.text);
	}
}
