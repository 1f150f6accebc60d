#include "config.h"
#include "cli/enable/hardware_return.h"

#include <errno.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/backup.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_files.h"
#include "cli/backup/restore_preview.h"
#include "cli/backup/restore_upload.h"
#include "cli/enable/hardware_import.h"
#include "cli/enable/hardware_inherited.h"
#include "cli/enable/hardware_merge.h"
#include "cli/enable/hardware_steps.h"
#include "cli/frame/commands.h"

/* Neither half has keys. Confluent's is written last, and has the UUID in its main.json. */
#define RECORD		  LOCALSTATEDIR "/lib/collectived/handed-over"
#define RECORD_COLLECTIVE RECORD "/collective"
#define RECORD_CONFLUENT  RECORD "/confluent"

#define ATTEMPTS 10
#define OUTDATED (HARDWARE_DIVERGED + 1) /* the collective has changed since it was read */

/* ---- the record ---- */

int hardware_record_forget(struct err *err)
{
	int rc = file_remove(RECORD_CONFLUENT "/" DUMP_MAIN, err);

	return rc == 0 ? file_remove_folder(RECORD, err) : rc;
}

int hardware_record_collective(const struct hardware_state *state, struct err *err)
{
	int rc = file_make_folder(RECORD_CONFLUENT, 0700, err);

	if (rc == 0)
		rc = dump_exact(state->call, RECORD_COLLECTIVE, NULL, err);
	if (rc == 0)
		rc = file_sync_folder(RECORD, err);
	return rc == 0 ? file_sync_folder(RECORD "/..", err) : rc;
}

static const char *uuid_of(const struct restore_files *files)
{
	return json_text(json_at(files->globals, DUMP_UUID));
}

int hardware_record_confluent(const struct hardware_state *state, struct err *err)
{
	CLEANUP(restore_files_done) struct restore_files files = {};
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(DUMP_MAIN_MAX);
	int rc = hardware_folder_dump_next(&state->confluent, state->tool, HARDWARE_DUMP, err);

	if (rc == 0) {
		/* If this fails, it fails for `enable`, too, which warns of it. */
		(void)hardware_add_inherited(&state->confluent, HARDWARE_NEXT, HARDWARE_DUMP, NULL);
		rc = hardware_folder_read_dump(&state->confluent, HARDWARE_DUMP, &files, err);
	}
	hardware_forget_dump();
	if (rc < 0)
		return rc;
	json_remove(files.main, DUMP_UUID);
	json_set_str(files.main, DUMP_UUID, uuid_of(&files));
	rc = json_print(files.main, &text);
	if (rc < 0)
		return err_errno(err, rc, "cannot write " RECORD_CONFLUENT);
	return file_replace(RECORD_CONFLUENT "/" DUMP_MAIN, text.data, text.len, 0600, err);
}

/* ---- comparing ---- */

struct comparison {
	const struct hardware_state *state;
	struct restore_files handed_over, former, confluent, collective;
	struct hardware_sides sides;
	json *changes;	  /* of confluent; NULL: there is no record, or it is of other databases */
	int64_t revision; /* of `collective` */
};

static void comparison_done(struct comparison *c)
{
	restore_files_done(&c->handed_over);
	restore_files_done(&c->former);
	restore_files_done(&c->confluent);
	restore_files_done(&c->collective);
	json_free(c->changes);
}

/* A database that was set up anew has not deleted what was handed over. uuid: that of `before`, or NULL. */
static bool continues(
	const struct restore_files *now, const struct restore_files *before, const char *uuid)
{
	return (!uuid || text_eq(uuid, uuid_of(now))) && (now->n_nodes > 0 || before->n_nodes == 0);
}

/* A confluent that joins another gets that one's database, which may be older than its own record. */
static bool comparison_read_record(struct comparison *c)
{
	if (restore_files_read(&c->handed_over, RECORD_CONFLUENT, NULL) < 0 ||
		restore_files_read(&c->former, RECORD_COLLECTIVE, NULL) < 0)
		return false;
	/* The users of a fed confluent are imported together with its UUID. */
	if (!uuid_of(&c->former))
		hardware_merge_forget_own(c->handed_over.main, c->former.main);
	return continues(&c->confluent, &c->handed_over,
		       json_text(json_at(c->handed_over.main, DUMP_UUID))) &&
	       (json_count(c->confluent.members) < 2 ||
		       hardware_merge_descends(c->handed_over.main, c->confluent.main));
}

static int comparison_begin(struct comparison *c, struct err *err)
{
	int rc = file_exists(HARDWARE_DUMP) ? 0 : hardware_make_dump(c->state, err);

	if (rc == 0)
		rc = hardware_folder_read_dump(
			&c->state->confluent, HARDWARE_DUMP, &c->confluent, err);
	if (rc < 0)
		return rc;
	c->sides.confluent = c->confluent.main;
	if (!comparison_read_record(c))
		return 0;
	c->sides.handed_over = c->handed_over.main;
	c->sides.former = c->former.main;
	c->changes = hardware_merge_changes(&c->sides);
	return 0;
}

static int comparison_read_collective(struct comparison *c, struct err *err)
{
	int rc;

	hardware_forget_dump();
	restore_files_done(&c->collective);
	c->collective = (struct restore_files){};
	rc = dump_exact(c->state->call, HARDWARE_DUMP, &c->revision, err);
	if (rc == 0)
		rc = restore_files_read(&c->collective, HARDWARE_DUMP, err);
	hardware_forget_dump();
	c->sides.collective = c->collective.main;
	return rc;
}

static bool comparison_is_same_collective(const struct comparison *c)
{
	return continues(&c->collective, &c->former, uuid_of(&c->former));
}

static bool comparison_lacks_uuid(const struct comparison *c)
{
	return uuid_of(&c->confluent) && !uuid_of(&c->collective);
}

static void print_rows(FILE *out, const char *heading, const json *rows)
{
	CLEANUP(json_freep) json *preview = restore_preview(rows);

	if (json_first(rows))
		output_line(out, "%s", heading);
	restore_print_changes(out, preview, false);
}

int hardware_return_try(const struct hardware_state *state)
{
	CLEANUP(comparison_done) struct comparison c = {.state = state};
	struct err err = {""};

	if (comparison_begin(&c, &err) < 0)
		return command_failed(state->call, err.text);
	print_rows(state->call->err, "Since 'hardware disable', in confluent:", c.changes);
	return CLI_OK;
}

/* ---- restoring ---- */

/* Returns the database with confluent's changes as a backup, whose secrets are encrypted by either side. */
static struct restore_files comparison_merge(const struct comparison *c, bool only_state)
{
	struct restore_files files = {.main = hardware_merge(&c->sides, only_state),
		.keys = json_clone(c->confluent.keys),
		.globals = json_new_object()};

	json_set_bool(files.globals, DUMP_EXACT, true);
	if ((!c->changes && !only_state) || comparison_lacks_uuid(c))
		json_set_str(files.globals, DUMP_UUID, uuid_of(&c->confluent));
	files.groups = answer_sorted(json_get(files.main, "nodegroups"), &files.n_groups);
	files.nodes = answer_sorted(json_get(files.main, "nodes"), &files.n_nodes);
	files.usergroups = answer_sorted(json_get(files.main, "usergroups"), &files.n_usergroups);
	files.users = answer_sorted(json_get(files.main, "users"), &files.n_users);
	return files;
}

static struct restore_upload upload_of(const struct comparison *c, const struct restore_files *f)
{
	return (struct restore_upload){
		.call = c->state->call, .files = f, .mode = "present", .without_secrets = true};
}

/* *ret_rows: how the backup differs from the collective's database, apart from managers. The caller frees them. */
static int comparison_preview(
	const struct comparison *c, const struct restore_files *files, json **ret_rows)
{
	CLEANUP(restore_upload_done) struct restore_upload upload = upload_of(c, files);
	CLEANUP(json_freep) json *answer = NULL;
	int status;

	upload.preview = upload.dry_run = upload.keep_managers = true;
	status = restore_upload(&upload, &answer);
	*ret_rows = TAKE(upload.changes);
	return status;
}

static int comparison_restore(const struct comparison *c, const struct restore_files *files)
{
	CLEANUP(restore_upload_done) struct restore_upload upload = upload_of(c, files);
	CLEANUP(json_freep) json *answer = NULL;
	FILE *out = c->state->call->err;

	upload.revision = c->revision;
	upload.keep_managers = !c->changes;
	upload.managed_elsewhere = json_get(c->collective.main, "nodes");
	if (json_count(c->confluent.members) < 2)
		upload.manager = c->state->member;
	if (restore_upload(&upload, &answer) != CLI_OK)
		return CLI_FAILED;
	if (answer_is_set(answer, "outdated"))
		return OUTDATED;
	if (!json_text(json_at(answer, "undo")))
		return CLI_OK;
	output_print_lines(out, "", json_at(answer, "notes"), "");
	output_print_lines(out, "Changed in the collective: ", json_at(answer, "effects"), "");
	output_line(out, "To undo these changes: collective undo %s", answer_text(answer, "undo"));
	return CLI_OK;
}

/* Whichever side goes on, an installed node stays installed, and a revoked key revoked. */
static int comparison_follow_side(const struct comparison *c, const json *missing)
{
	const bool only_state = c->state->facts.side == SIDE_COLLECTIVE;
	CLEANUP(restore_files_done) struct restore_files files = comparison_merge(c, only_state);

	if (only_state || !c->changes)
		hardware_merge_revoke(&c->sides, missing, files.main);
	return comparison_restore(c, &files);
}

static int comparison_refuse(const struct comparison *c, const json *undone, const json *missing)
{
	const char *feed = c->state->facts.feed ? " --feed" : "";
	FILE *out = c->state->call->err;

	print_rows(out, "Changed in the collective (now -> at 'hardware disable'):", undone);
	print_rows(out, "Confluent's changes would do this to the collective:", missing);
	output_line(out, "%s",
		c->changes
			? "Both confluent and the collective have changed since 'hardware disable'."
			: "The databases differ, and there is no record of which one has changed.");
	if (!c->changes && json_count(c->confluent.members) > 1)
		output_line(out, "If this confluent has joined another server's, run the command "
				 "there first, and then drop the changes here.");
	output_line(out, "To apply confluent's changes: collective hardware enable%s %s", feed,
		c->state->confluent.path);
	output_line(out, "To drop them: collective hardware enable%s %s", feed, c->state->folder);
	return HARDWARE_DIVERGED;
}

static int comparison_decide(const struct comparison *c)
{
	CLEANUP(restore_files_done) struct restore_files merged = comparison_merge(c, false);
	CLEANUP(json_freep) json *missing = NULL;
	CLEANUP(json_freep) json *undone = NULL;

	if (comparison_preview(c, &merged, &missing) != CLI_OK)
		return CLI_FAILED;
	if (c->state->facts.side != SIDE_NONE)
		return comparison_follow_side(c, missing);
	if (c->changes && comparison_preview(c, &c->former, &undone) != CLI_OK)
		return CLI_FAILED;
	if (!json_first(missing) && (json_first(undone) || !c->changes))
		return CLI_OK;
	if (!c->changes || hardware_merge_diverges(undone, c->changes, missing))
		return comparison_refuse(c, undone, missing);
	return comparison_restore(c, &merged);
}

int hardware_return(const struct hardware_state *state)
{
	CLEANUP(comparison_done) struct comparison c = {.state = state};
	struct err err = {""};

	if (comparison_begin(&c, &err) < 0)
		return command_failed(state->call, err.text);
	/* This needs no quorum: the member's cache will do. */
	if (c.changes && !json_first(c.changes) && comparison_read_collective(&c, NULL) == 0 &&
		comparison_is_same_collective(&c) && !comparison_lacks_uuid(&c))
		return CLI_OK;
	for (int i = 0; i < ATTEMPTS; i++) {
		int status;

		if (hardware_wait_until_writable(state->call) != CLI_OK)
			return CLI_FAILED;
		if (comparison_read_collective(&c, &err) < 0)
			return command_failed(state->call, err.text);
		if (!comparison_is_same_collective(&c)) {
			json_free(TAKE(c.changes));
			c.sides.handed_over = c.sides.former = NULL;
		}
		status = comparison_decide(&c);
		if (status != OUTDATED)
			return status;
	}
	return command_failed(state->call,
		"the collective keeps changing during the comparison, "
		"so nothing was written: let running deployments finish");
}
