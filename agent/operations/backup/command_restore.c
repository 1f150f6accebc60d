/*
 * restore: puts the nodes and groups of a backup into the database. `collective restore` reads the files and sends
 * them in several requests, because the size of a request is limited.
 *
 *     {"operation":"restore","step":"begin","mode":"empty"|"merge"|"fill"|"replace"|"add","without_secrets":false,
 *      "dry_run":false,"confluent":false,"keys":{…}|null,"password":TEXT|null,"uuid":TEXT|null}
 *                                                               {"session":TEXT,"accounts":true}
 *     {…,"step":"add","session":TEXT,"kind":"group"|"node"|"user"|"usergroup",
 *      "objects":[{"name":NAME,"entry":{…}},…]}    with "continued":true, more of the object before it
 *                                                               {"status":"more"}
 *     {…,"step":"commit","session":TEXT}                        {"status":TEXT,"left_out":N,…}
 *                                    or {"error":TEXT,"problems":[TEXT,…],"more":N}
 *
 *     {…,"step":"snapshot",…as begin…,"name":NAME | "file":PASSED,"prefix":TEXT|null}   as commit
 *     {…,"step":"await","revision":TEXT}                        {"status":"current"}
 *
 * "mode" may be {"name":…,"preview":false,"only":NODERANGE,"keep_managers":false,"config":false,"strict":false,
 * "keep_users":false,"keep_usergroups":false,"deletes":N,"revision":TEXT}.
 * If the database is no longer at that revision, `commit` answers {"outdated":true}.
 * A preview is a dry run that sends {"changes":[{"kind":…,"name":…,"change":…},…]} before its answer.
 *
 * The happy path: `begin` unlocks the keys on the worker thread. Each `add` parses and checks some objects.
 * `commit` checks everything against the database, in slices of a few milliseconds. If there is no problem at all,
 * it writes the backup, its users and its UUID, and then, in mode "replace", deletes the nodes and groups that are not in it.
 * `snapshot` does all of that in one request, with the contents of a snapshot of etcd (backup/restore_snapshot.h).
 *
 * With mode "add" the answer also has "existing":{"nodes":N,"groups":N}, the objects that were there before, and
 * "differences":[TEXT,…], "more":N, those of them that differ from the backup. With dry_run nothing is written, and
 * the counts are what would be.
 *
 * With "offers_copy":true, a restore that would overwrite or delete writes nothing, and answers {"needs_copy":FOLDER}. The
 * client saves the database below that folder, and begins again. "exact":true restores such a copy. If "only" changes
 * few nodes, "copy_nodes" names them, and the copy needs no others.
 *
 * The answer has lines for people in "effects", "kept", "deploy" and "lost_secrets". If something was written, "undo" has
 * the revision for the operation `undo`. That includes the earlier runs of an interrupted restore (backup/undo_choice.h).
 *
 * Failures: a new `begin` replaces an upload that another client has not committed yet. An upload that gets no
 * request for 2 minutes is dropped. A commit continues when its client goes away; the log shows the result.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "command/env.h"
#include "accounts/accounts.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/order_change.h"
#include "backup/profiles.h"
#include "backup/restore_accounts.h"
#include "backup/restore_entry.h"
#include "backup/restore_keys.h"
#include "backup/restore_report.h"
#include "backup/restore_snapshot.h"
#include "backup/restore_summary.h"
#include "backup/undo_choice.h"
#include "cluster/snapshot_keys.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "database/database.h"
#include "expression/attribute.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "model/deployment.h"
#include "plan/backup.h"
#include "plan/backup_loss.h"
#include "plan/plan.h"
#include "trust/keyset.h"
#include "trust/seal.h"

#define IDLE_LIMIT     (120 * USEC_PER_SEC)
#define AWAIT_LIMIT    (60 * USEC_PER_SEC)
#define AWAIT_POLL     (10 * USEC_PER_MSEC)
#define COPY_NODES_MAX 1000		   /* their names have to fit into a request */
#define CHANGES_BYTES  ((size_t)256 << 10) /* a frame is sent when it has that many */

/* The work of the worker thread: unlocking the keys of the backup, or else reading those that this member has kept. */
struct unlocking {
	struct restore_keys *keys;
	struct keyset *former;
	char *config_dir;
};

struct restore {
	const struct command_env *env;
	struct restore **slot; /* commands_upload() */
	struct command *cmd;   /* the `begin` or `commit` that is being carried out; NULL: none */
	char session[40];
	uint64_t checksum; /* of what is restored, by which a repetition is recognized */
	enum backup_mode mode;
	bool dry_run, preview, offers_copy;
	bool knows_profiles;
	bool overwrites; /* something that exists is changed or deleted */
	struct restore_summary *summary, *losses, *kept;
	struct comeback_held deployments;
	json *copy_nodes;	/* NULL: the copy needs the whole database */
	char *last_changed;	/* the kind and name of the object that was counted last */
	uint32_t next_node;	/* in the search for losses */
	size_t measured, space; /* of backup_measure() */
	bool summarized;	/* the summaries have all changes */
	bool changed;		/* a node, group or account was written */
	int64_t revision;	/* at which the database has to be; 0: any */
	uint64_t deletes;	/* the most objects that may be deleted */
	json *changes;		/* of a preview, not sent yet; NULL: none */
	size_t changes_bytes;
	json *answer; /* what the checks have found; NULL before them */
	struct restore_accounts *accounts;
	struct plan *write_accounts; /* NULL: there are none, or it was written already */
	struct restore_reader reader;
	struct restore_keys *keys; /* NULL: the backup has none */
	struct backup *backup;	   /* NULL: the plan has taken it */
	struct keyset *former;	   /* NULL: the backup has keys, or is a snapshot */
	struct worker_job *job;
	struct unlocking *unlocking;
	struct loop_timer *idle;
	const json *snapshot_request; /* NULL: the client uploads the backup */
	struct restore_snapshot *snapshot;
	/* commit */
	struct plan *delete_nodes; /* NULL: there are none to delete, or it was written already */
	char **delete_groups;
	size_t at;
	struct restore_counts counts;
	struct history_entry *entry; /* NULL: nothing was written yet */
};

static void restore_done(void *work)
{
	struct restore *r = work;

	if (*r->slot == r)
		*r->slot = NULL;
	worker_forget(r->job);
	restore_snapshot_free(r->snapshot);
	loop_timer_free(r->idle);
	plan_free(r->delete_nodes);
	backup_free(r->backup);
	restore_keys_free(r->keys);
	keyset_free(r->former);
	plan_free(r->write_accounts);
	restore_accounts_free(r->accounts);
	json_free(r->answer);
	json_free(r->changes);
	json_free(r->copy_nodes);
	restore_summary_free(r->summary);
	restore_summary_free(r->losses);
	restore_summary_free(r->kept);
	comeback_held_done(&r->deployments);
	free(r->last_changed);
	if (r->entry)
		history_release(r->entry);
	for (size_t i = 0; i < r->counts.deleted_groups; i++)
		free(r->delete_groups[i]);
	free(r->delete_groups);
}

void restore_free(struct restore *r)
{
	if (r)
		restore_done(r);
	free(r);
}

/* An upload is the work of one command after the other, and checks the membership itself at each step. */
static void restore_attach(struct restore *r, struct command *cmd)
{
	r->cmd = cmd;
	cmd->work = r;
	cmd->work_done = restore_done;
}

/* ---- the checksum ---- */

static void restore_sum_bytes(struct restore *r, const void *data, size_t len)
{
	r->checksum = hash_bytes(&(struct hash_key){.k0 = r->checksum}, data, len);
}

/* text may be NULL. */
static void restore_sum_text(struct restore *r, const char *text)
{
	if (text)
		restore_sum_bytes(r, text, strlen(text));
}

static void restore_sum_scalar(struct restore *r, const json *value)
{
	double number;

	restore_sum_text(r, json_text(value));
	if (json_as_number(value, &number))
		restore_sum_bytes(r, &number, sizeof(number));
}

/* The history stores the checksum. Secrets are left out, so that it can't confirm a guessed one. */
static void restore_sum_entry(struct restore *r, const json *entry)
{
	const json *item, *part;

	for (item = json_is_object(entry) ? json_first(entry) : NULL; item;
		item = json_next(item)) {
		const struct attribute *attribute =
			attribute_find(attribute_unalias(json_name(item)));

		restore_sum_text(r, json_name(item));
		if (attribute && attribute_hidden(attribute))
			continue;
		restore_sum_scalar(r, item);
		json_foreach (part, item)
			restore_sum_scalar(r, part);
	}
}

/* ---- the preview ---- */

static void restore_send_changes(struct restore *r)
{
	r->changes_bytes = 0;
	command_send(r->cmd, "changes", TAKE(r->changes));
}

static bool restore_overwrites(const struct restore *r, const char *kind, const char *change)
{
	if (text_eq(kind, "UUID"))
		return accounts_uuid(database_accounts(r->env->database), NULL) != NULL;
	/* An empty collective has the group of all nodes, but without attributes. */
	if (r->mode == BACKUP_INTO_EMPTY && text_eq(kind, "group"))
		return false;
	return !text_eq(change, BACKUP_CREATED);
}

static void restore_on_loss(const char *node, const char *attribute, const char *instead, void *arg)
{
	struct restore *r = arg;
	CLEANUP(freep)
	char *what = instead ? xasprintf("%s (the value from group %s applies instead)", attribute,
				       instead)
			     : xstrdup(attribute);

	restore_summary_add(r->losses, "node", node, what);
}

static void restore_on_held(const char *kind, const char *name, const char *attribute, void *arg)
{
	struct restore *r = arg;

	restore_summary_add(r->kept, kind, name, attribute);
}

/* Counts each node and group that is created or changed once. The changes of an object are adjacent. */
static void restore_count(struct restore *r, const char *kind, const char *name, const char *change)
{
	CLEANUP(freep) char *object = xasprintf("%s %s", kind, name);

	if (text_eq(change, BACKUP_DELETED) || text_eq(object, r->last_changed))
		return;
	free(r->last_changed);
	r->last_changed = TAKE(object);
	if (text_eq(kind, "node"))
		r->counts.nodes++;
	else if (text_eq(kind, "group"))
		r->counts.groups++;
	if (r->counts.nodes > COPY_NODES_MAX)
		json_free(TAKE(r->copy_nodes));
	if (r->copy_nodes && !text_eq(change, BACKUP_CREATED))
		json_add_str(r->copy_nodes, name);
}

static void restore_on_change(const char *kind, const char *name, const char *change, void *arg)
{
	struct restore *r = arg;

	/* The reader of accounts adds a new one itself, with its role. */
	if (!text_starts(kind, "user") || !text_eq(change, BACKUP_CREATED))
		restore_summary_add_change(r->summary, kind, name, change);
	r->overwrites |= restore_overwrites(r, kind, change);
	restore_count(r, kind, name, change);
	if (!r->preview)
		return;
	/* those of an upload have to wait for its commit */
	if (r->changes_bytes > CHANGES_BYTES && r->cmd)
		restore_send_changes(r);
	if (!r->changes)
		r->changes = json_new_array();
	json_add(r->changes, restore_report_change(kind, name, change));
	r->changes_bytes += strlen(name) + strlen(change) + 64;
}

/* ---- begin ---- */

static void restore_on_idle(void *arg)
{
	restore_free(arg);
}

static void restore_check(struct command *cmd);

static void restore_on_snapshot_read(struct command *cmd)
{
	struct restore *r = cmd->work;
	const uint64_t checksum = restore_snapshot_checksum(r->snapshot);

	restore_sum_bytes(r, &checksum, sizeof(checksum));
	cmd->ends_with_client = r->dry_run;
	cmd->endless = false;
	command_later(cmd, restore_check);
}

/* The upload may begin: makes it the agent's, and ends the `begin`. */
static void restore_begun(struct restore *r)
{
	struct command *cmd = r->cmd;
	struct err err = {""};
	json *reply;

	if (!r->env->parts->member) {
		command_fail(cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	r->reader.keys = r->keys;
	r->reader.former = r->former;
	if (r->snapshot_request) {
		cmd->ends_with_client = cmd->endless = true;
		if (restore_snapshot_new(&r->snapshot, cmd, r->snapshot_request, &r->reader,
			    r->accounts, restore_on_snapshot_read, &err) < 0)
			command_fail(cmd, err.text);
		return;
	}
	/* a scheduled check for drift must not end a restore */
	if (r->dry_run && *r->slot && !(*r->slot)->dry_run) {
		command_fail(cmd,
			"a restore is being uploaded to this member; repeat the dry run later");
		return;
	}
	reply = json_new_object();
	cmd->work = r->cmd = NULL;
	restore_free(*r->slot);
	*r->slot = r;
	loop_timer_after(r->idle, IDLE_LIMIT);
	json_set_str(reply, "session", r->session);
	json_set_bool(reply, "accounts", true);
	command_reply(cmd, reply);
}

static int restore_unlock_run(void *data, struct err *err)
{
	struct unlocking *u = data;

	if (u->keys)
		return restore_keys_unlock(u->keys, err);
	snapshot_keys_load(u->config_dir, u->former);
	return 0;
}

static void restore_unlock_drop(void *data)
{
	struct unlocking *u = data;

	restore_keys_free(u->keys);
	keyset_free(u->former);
	free(u->config_dir);
	free(u);
}

static void restore_on_unlocked(int rc, const char *why, void *arg)
{
	struct restore *r = arg;

	r->job = NULL;
	if (rc == 0) {
		r->keys = TAKE(r->unlocking->keys);
		r->former = TAKE(r->unlocking->former);
		restore_begun(r);
	} else if (rc == -EINVAL && r->reader.without_secrets) {
		/* keys in an unknown form are not needed, because all secrets are left out */
		restore_begun(r);
	} else {
		command_failf(r->cmd, "%s (--without-secrets restores the rest)", why);
	}
}

/* r->job stays NULL for a snapshot without keys, whose reader finds them itself. */
static int restore_unlock(struct restore *r, const json *message, struct err *err)
{
	const json *object = json_at(message, "keys");
	const char *password = NULL;
	struct unlocking u = {NULL};
	int rc = json_str_or(message, "password", NULL, &password, err);

	if (rc < 0 || (!object && r->snapshot_request))
		return rc;
	if (object)
		rc = restore_keys_new(&u.keys, object, password, err);
	else
		rc = keyset_of_bundle(r->env->rt->identity->bundle, &u.former, err);
	if (rc < 0)
		return rc;
	u.config_dir = xstrdup(r->env->rt->conf->paths.config_dir);
	r->unlocking = xmemdup(&u, sizeof(u));
	r->job = worker_submit(r->env->rt->worker, restore_unlock_run, r->unlocking,
		restore_unlock_drop, restore_on_unlocked, r);
	return 0;
}

static bool restore_same_secret(
	const char *key, const char *sealed, const char *clear, const void *site)
{
	const struct command_env *env = site;
	const struct bundle *bundle = env->rt->identity->bundle;
	CLEANUP(secret_freep) char *here = NULL;
	size_t len;

	return bundle && seal_open(bundle, key, sealed, strlen(sealed), &here, &len, NULL) == 0 &&
	       len == strlen(clear) && mem_equal_const(here, clear, len);
}

static int restore_read_options(struct restore *r, const json *mode, struct err *err)
{
	struct backup_options options = {.preview = restore_on_change,
		.held = restore_on_held,
		.deployments = &r->deployments,
		.arg = r,
		.same_secret = restore_same_secret,
		.is_diskless = profiles_is_diskless,
		.site = r->env};
	const json *object = json_is_object(mode) ? mode : NULL;
	const char *only;

	if (json_bool_or(object, "preview", false, &r->preview, err) < 0 ||
		json_bool_or(object, "keep_managers", false, &options.keep_managers, err) < 0 ||
		json_bool_or(object, "config", false, &options.config, err) < 0 ||
		json_bool_or(object, "strict", false, &r->reader.strict, err) < 0 ||
		json_bool_or(object, "keep_users", false, &r->reader.keeps_users, err) < 0 ||
		json_bool_or(object, "keep_usergroups", false, &r->reader.keeps_usergroups, err) <
			0 ||
		json_u64_or(object, "deletes", UINT64_MAX, &r->deletes, err) < 0 ||
		json_i64_or(object, "revision", 0, &r->revision, err) < 0 ||
		json_str_or(object, "only", NULL, &only, err) < 0)
		return -EINVAL;
	if ((only && r->mode != BACKUP_MERGE && r->mode != BACKUP_FILL) ||
		(object && r->mode == BACKUP_ADD))
		return err_set(err, -EINVAL,
			"'only' requires the mode \"merge\", and \"add\" takes no options");
	restore_sum_text(r, only);
	r->dry_run |= r->preview;
	r->reader.only_nodes = only != NULL;
	r->reader.merges = !only && r->mode == BACKUP_MERGE;
	r->reader.replaces = r->mode == BACKUP_REPLACE;
	r->reader.kept = r->kept;
	if (only)
		r->copy_nodes = json_new_array();
	r->reader.config = options.config;
	backup_set_options(r->backup, &options, only);
	return 0;
}

static void restore_begin(struct command *cmd)
{
	const json *message = cmd->message;
	const struct command_env *env = cmd->env;
	struct restore *r;
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(env, &age, &err);
	enum backup_mode mode = BACKUP_INTO_EMPTY;
	bool without, dry_run, confluent, offers_copy, exact;
	const char *uuid = NULL;
	int rc = db ? restore_read_mode(message, &mode, &err) : -EAGAIN;

	if (rc == 0)
		rc = json_bool_or(message, "without_secrets", false, &without, &err);
	if (rc == 0)
		rc = json_bool_or(message, "dry_run", false, &dry_run, &err);
	if (rc == 0)
		rc = json_bool_or(message, "confluent", false, &confluent, &err);
	if (rc == 0)
		rc = json_bool_or(message, "offers_copy", false, &offers_copy, &err);
	if (rc == 0)
		rc = json_bool_or(message, "exact", false, &exact, &err);
	if (rc == 0)
		rc = json_str_or(message, "uuid", NULL, &uuid, &err);
	if (rc == 0)
		rc = backup_check_mode(mode, db, &err);
	if (command_refused(cmd, rc, err.text))
		return;
	r = xcalloc(1, sizeof(*r));
	restore_attach(r, cmd);
	r->env = env;
	r->slot = commands_upload(cmd->commands);
	r->mode = mode;
	r->dry_run = dry_run;
	r->offers_copy = offers_copy;
	r->summary = restore_summary_new();
	r->losses = restore_summary_new();
	r->kept = restore_summary_new();
	r->snapshot_request =
		text_eq(json_text(json_get(message, "step")), "snapshot") ? message : NULL;
	snprintf(r->session, sizeof(r->session), "%016" PRIx64 "%016" PRIx64, random_u64(),
		random_u64());
	r->backup = backup_new(mode);
	if (confluent || exact)
		backup_take_verbatim(r->backup);
	r->reader = (struct restore_reader){.backup = r->backup,
		.without_secrets = without,
		.exact = exact,
		.summary = r->summary};
	r->accounts = restore_accounts_new(database_accounts(env->database), &r->reader, mode);
	r->idle = loop_timer_new(env->rt->loop, "restore", restore_on_idle, r);
	rc = restore_read_options(r, json_at(message, "mode"), &err);
	if (rc == 0 && uuid)
		restore_accounts_uuid(r->accounts, uuid);
	if (rc == 0)
		rc = restore_unlock(r, message, &err);
	if (rc < 0)
		command_fail(cmd, err.text);
	else if (!r->job)
		restore_begun(r);
}

/* ---- add ---- */

/* The upload that the message names; NULL: there is none, and the command has failed. */
static struct restore *restore_find_session(struct command *cmd, const json *message)
{
	struct restore *upload = *commands_upload(cmd->commands);
	const char *session = command_argument(cmd, message, "session");

	if (!session)
		return NULL;
	if (upload && text_eq(upload->session, session))
		return upload;
	command_fail(cmd,
		"this restore is no longer in progress: it was idle for too long, another "
		"restore was started, or the agent was restarted; nothing was written");
	return NULL;
}

static void restore_add(struct command *cmd)
{
	const json *message = cmd->message;
	struct restore *r = restore_find_session(cmd, message);
	const char *kind = r ? command_argument(cmd, message, "kind") : NULL;
	const json *objects, *it;
	const char *name;
	struct err err = {""};
	bool account = text_eq(kind, "user") || text_eq(kind, "usergroup");
	usec_t age;

	if (!kind || (r->mode == BACKUP_ADD && command_awaits_current(cmd, restore_add)))
		return;
	r->reader.db = r->mode == BACKUP_ADD ? command_current_db(r->env, &age, &err)
					     : command_db(cmd, NULL);
	if (r->mode == BACKUP_ADD && !r->reader.db) {
		command_fail(cmd, err.text);
		return;
	}
	objects = json_get(message, "objects");
	if (!json_is_array(objects) ||
		(!account && !text_eq(kind, "node") && !text_eq(kind, "group"))) {
		command_fail(cmd, "'objects' must be a list of \"node\" or \"group\", or of "
				  "\"user\" or \"usergroup\"");
		return;
	}
	r->reader.bundle = cmd->env->rt->identity->bundle;
	json_foreach (it, objects) {
		if (json_str(it, "name", &name, &err) < 0) {
			command_fail(cmd, err.text);
			return;
		}
		restore_sum_text(r, name);
		if (!account)
			restore_sum_entry(r, json_get(it, "entry"));
		if (account)
			restore_accounts_read(r->accounts,
				text_eq(kind, "user") ? ACCOUNT_USER : ACCOUNT_GROUP, name,
				json_get(it, "entry"));
		else
			restore_entry_read(&r->reader, text_eq(kind, "node"), name,
				json_get(it, "entry"), json_at(it, "continued") != NULL);
	}
	loop_timer_after(r->idle, IDLE_LIMIT);
	command_status(cmd, "more");
}

/* ---- commit ---- */

/* Returns the argument of `collective undo`, which the caller frees. NULL: nothing was written. */
static char *restore_label(const struct restore *r)
{
	return r->entry && r->entry->revision ? undo_label(r->env->parts->history, r->entry) : NULL;
}

static void restore_succeed(struct command *cmd)
{
	struct restore *r = cmd->work;
	CLEANUP(freep) char *nodes = restore_report_status(r->mode, r->dry_run, &r->counts);
	CLEANUP(freep) char *accounts = restore_accounts_describe(r->accounts, r->dry_run);
	CLEANUP(freep) char *status = xasprintf("%s%s", nodes, accounts);
	CLEANUP(freep) char *label = restore_label(r);
	const struct db *db = command_db(cmd, NULL);
	json *reply = TAKE(r->answer);

	if (r->changes)
		restore_send_changes(r);
	if (db)
		json_set_i64(reply, "revision", db_revision(db));
	json_set_bool(reply, "changed", r->changed);
	json_set_str(reply, "undo", label);
	if (!r->dry_run)
		log_info("restore", "%s", status);
	json_set_str(reply, "status", status);
	json_set_number(reply, "nodes", (int64_t)r->counts.nodes);
	json_set_number(reply, "groups", (int64_t)r->counts.groups);
	json_set_number(reply, "left_out", (int64_t)r->reader.left_out);
	command_reply(r->cmd, reply);
}

static void restore_set_outcome(struct restore *r, const char *outcome)
{
	free(r->entry->reason);
	r->entry->reason =
		restore_report_reason(restore_snapshot_name(r->snapshot), r->mode, outcome);
}

/* Until restore_write_next() replaces it, each transaction writes the entry of a restore that is not complete. */
static void restore_write(struct restore *r, struct plan *plan, command_written_fn *written)
{
	if (!plan_history(plan)) {
		history_hold(r->entry);
		plan_set_history(plan, r->entry, history_release);
	}
	command_write(r->cmd, plan, written);
}

static void restore_write_next(struct command *cmd);

/* The revision of the entry is that of its last write. */
static void restore_note_revision(struct restore *r, const struct plan_outcome *outcome)
{
	r->entry->revision = MAX(r->entry->revision, outcome->revision);
}

static void restore_fail_midway(struct restore *r, const char *why)
{
	CLEANUP(freep) char *label = restore_label(r);

	log_warning("restore", "the restore is incomplete: %s", why);
	if (label)
		command_failf(
			r->cmd, "%s; to undo what was written: collective undo %s", why, label);
	else
		command_fail(r->cmd, why);
}

static void restore_on_written(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct restore *r = cmd->work;
	struct plan_outcome outcome;
	CLEANUP(freep) char *report = NULL;
	CLEANUP(freep) char *text = NULL;

	plan_outcome(plan, &outcome);
	restore_note_revision(r, &outcome);
	r->changed |= outcome.revision != 0;
	if (rc == 0) {
		restore_write_next(cmd);
		return;
	}
	/* without a reason in the plan, all of it was written, and something after that failed */
	report = outcome.why ? plan_report(plan) : xstrdup(why);
	text = xasprintf("%s%s", report,
		r->mode != BACKUP_REPLACE ? ""
		: r->delete_nodes	  ? "; nothing was deleted"
				  : "; some objects that are not in the backup were not deleted");
	restore_fail_midway(r, text);
}

static void restore_on_backup_written(
	struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct restore *r = cmd->work;

	plan_restored(plan, &r->counts.nodes, &r->counts.groups);
	restore_on_written(cmd, rc, why, plan);
}

static void restore_on_recorded(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct plan_outcome outcome;

	if (rc < 0)
		log_warning("restore", "the history may call the restore incomplete: %s", why);
	plan_outcome(plan, &outcome);
	restore_note_revision(cmd->work, &outcome);
	restore_succeed(cmd);
}

/* Completes the entry in the history, and ends the command. An entry for nothing would hide the last real change from a plain
 * undo. */
static void restore_record(struct restore *r)
{
	CLEANUP(freep) char *status = NULL;

	/* The entry of a run that is still going on may have arrived only now. */
	if (!r->entry->continues && r->changed)
		r->entry->continues = undo_first_run(r->env->parts->history, r->entry);
	if (!r->changed && !r->entry->continues) {
		restore_succeed(r->cmd);
		return;
	}
	/* Whoever has interrupted the client has not seen the undo, and may repeat the command. */
	r->entry->unfinished = r->cmd->abandoned;
	status = restore_report_status(r->mode, false, &r->counts);
	restore_set_outcome(r, status);
	restore_write(r, plan_new_empty(), restore_on_recorded);
}

/* Call it when the backup is in etcd, and after each deletion: makes the next one, or ends the command. */
static void restore_write_next(struct command *cmd)
{
	struct restore *r = cmd->work;
	struct err err = {""};
	const struct db *db;
	struct plan *plan;
	usec_t age;

	if (r->write_accounts) {
		restore_write(r, TAKE(r->write_accounts), restore_on_written);
		return;
	}
	if (r->delete_nodes) {
		restore_write(r, TAKE(r->delete_nodes), restore_on_written);
		return;
	}
	if (r->at == r->counts.deleted_groups) {
		restore_record(r);
		return;
	}
	if (command_awaits_current(cmd, restore_write_next))
		return;
	db = command_current_db(r->env, &age, &err);
	if (!db || plan_new_group_delete(&plan, db, NULL, r->delete_groups[r->at++], &err) < 0) {
		err_wrap(&err, 0, "some objects that are not in the backup were not deleted");
		restore_fail_midway(r, err.text);
		return;
	}
	restore_write(r, plan, restore_on_written);
}

/* The plan will take the backup, so the names of the groups to be deleted are copied. */
static void restore_copy_gone_groups(struct restore *r)
{
	const char *const *names;

	r->counts.deleted_groups = backup_gone_groups(r->backup, &names);
	r->delete_groups = xcalloc(r->counts.deleted_groups + 1, sizeof(*r->delete_groups));
	for (size_t i = 0; i < r->counts.deleted_groups; i++)
		r->delete_groups[i] = xstrdup(names[i]);
}

/* The lines are logged before the first write, so that an interrupted restore has them, too. */
static void restore_audit(const struct restore *r)
{
	const struct api_peer *peer = api_request_peer(r->cmd->req);
	const json *it;

	json_foreach (it, restore_summary_lines(r->summary))
		log_info(LOG_AUDIT, "restore (%s), asked by %s (%s)", json_text(it),
			api_peer_person(peer), peer->name);
	json_foreach (it, restore_summary_lines(r->losses))
		log_info(LOG_AUDIT, "restore (lost by %s), asked by %s (%s)", json_text(it),
			api_peer_person(peer), peer->name);
}

static void restore_answer_lines(
	struct restore *r, const char *name, const struct restore_summary *summary)
{
	const json *lines = restore_summary_lines(summary);

	if (json_first(lines))
		json_set(r->answer, name, json_clone(lines));
}

static void restore_on_checked(struct restore *r, const struct db *db)
{
	const char *const *names;
	struct err err = {""};

	if (r->revision && r->revision != db_revision(db)) {
		command_reply(r->cmd, json_new_object_with("outdated", json_new_bool(true)));
		return;
	}
	if (backup_problem_count(r->backup) > 0) {
		command_reply(r->cmd, restore_report_problems(r->backup));
		return;
	}
	if (*backup_refusal(r->backup)) {
		command_fail(r->cmd, backup_refusal(r->backup));
		return;
	}
	/* nodes may have been created since `begin` */
	if (backup_check_mode(r->mode, db, &err) < 0) {
		command_fail(r->cmd, err.text);
		return;
	}
	/* The writer would refuse it, too, but not in a dry run, and only after the client has saved a copy. */
	if (database_check_space(r->env->database, r->space, &err) < 0) {
		command_fail(r->cmd, err.text);
		return;
	}
	r->answer = restore_report_findings(r->backup, r->mode, r->accounts);
	restore_answer_lines(r, "lost_secrets", r->losses);
	restore_answer_lines(r, "kept", r->kept);
	if (r->deployments.n)
		comeback_each_command(&r->deployments, restore_report_add,
			json_set(r->answer, "deploy", json_new_array()));
	if (!r->dry_run && (r->overwrites || r->mode != BACKUP_INTO_EMPTY))
		restore_answer_lines(r, "effects", r->summary);
	restore_copy_gone_groups(r);
	r->counts.deleted_nodes = backup_gone_nodes(r->backup, &names);
	if (r->counts.deleted_nodes + r->counts.deleted_groups +
			restore_accounts_deleted(r->accounts) >
		r->deletes) {
		command_fail(r->cmd,
			"more would be deleted than was confirmed, because the collective "
			"has changed since: nothing was written; repeat the command");
		return;
	}
	if (r->dry_run) {
		if (r->mode == BACKUP_INTO_EMPTY)
			r->counts.groups = backup_group_count(r->backup);
		restore_succeed(r->cmd);
		return;
	}
	if (r->offers_copy && r->overwrites) {
		json_set_str(r->answer, "needs_copy", r->env->rt->conf->paths.state_dir);
		if (r->copy_nodes)
			json_set(r->answer, "copy_nodes", TAKE(r->copy_nodes));
		command_reply(r->cmd, TAKE(r->answer));
		return;
	}
	restore_audit(r);
	r->entry = command_entry(r->cmd, HISTORY_RESTORED, NULL, NULL);
	r->entry->lists[HISTORY_WHAT] = restore_summary_join(r->summary, HISTORY_LIST_MAX);
	r->entry->lists[HISTORY_NODES] = restore_summary_nodes(r->summary, db);
	r->entry->lists[HISTORY_GROUPS] = restore_summary_groups(r->summary);
	r->entry->began = db_revision(db);
	r->entry->restores = true;
	r->entry->unfinished = true;
	snprintf(r->entry->task, sizeof(r->entry->task), "%016" PRIx64, r->checksum);
	r->entry->continues = undo_first_run(r->env->parts->history, r->entry);
	/* The client prints the undo only with effects, and the interrupted run may have left nothing to do. */
	if (r->entry->continues && !json_get(r->answer, "effects"))
		json_set(r->answer, "effects", json_new_array());
	restore_set_outcome(r, "not completed");
	if (r->counts.deleted_nodes) {
		struct history_entry *removal =
			command_entry(r->cmd, HISTORY_REMOVED, NULL, "restore --replace");

		history_hold(r->entry);
		removal->with = r->entry;
		r->delete_nodes = plan_new_node_delete_names(names, r->counts.deleted_nodes);
		plan_set_history(r->delete_nodes, removal, history_release);
	}
	log_info("restore", "%zu nodes and %zu groups are being restored",
		backup_node_count(r->backup), backup_group_count(r->backup));
	restore_write(r, plan_new_restore(TAKE(r->backup)), restore_on_backup_written);
}

/* Does a small part of the work before the writing. False: all of it is done. */
static bool restore_prepare(struct restore *r, const struct db *db)
{
	uint32_t node;

	if (backup_check(r->backup, db))
		return true;
	if (backup_problem_count(r->backup) > 0)
		return false;
	if (backup_measure(r->backup, db, &r->measured, &r->space))
		return true;
	if (r->overwrites && !r->summarized && bitset_next(db_nodes(db), r->next_node, &node)) {
		backup_each_loss(r->backup, db, node, restore_on_loss, r);
		r->next_node = node + 1;
		return true;
	}
	if (!r->summarized)
		r->write_accounts = restore_accounts_plan(r->accounts);
	r->summarized = true;
	return restore_summary_fold(r->losses) || restore_summary_fold(r->summary) ||
	       restore_summary_fold(r->kept);
}

static void restore_check(struct command *cmd)
{
	struct restore *r = cmd->work;
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(r->env, &age, &err);
	usec_t until = loop_now(r->env->rt->loop) + COMMAND_SLICE;

	if (command_congested(cmd, restore_check) || command_awaits_current(cmd, restore_check))
		return;
	if (!db) {
		command_fail(r->cmd, err.text);
		return;
	}
	/* Through an expression, any attribute may change the pending profile. */
	if (!r->knows_profiles &&
		(backup_has_deployments(r->backup) || db_has_expression(db, DEPLOYMENT_PENDING))) {
		r->knows_profiles = true;
		profiles_await(cmd, restore_check);
		return;
	}
	while (restore_prepare(r, db)) {
		if (loop_now(r->env->rt->loop) >= until) {
			command_later(cmd, restore_check);
			return;
		}
	}
	restore_on_checked(r, db);
}

static void restore_commit(struct command *cmd, const json *message)
{
	struct restore *r = restore_find_session(cmd, message);

	if (!r)
		return;
	*commands_upload(cmd->commands) = NULL;
	loop_timer_at(r->idle, USEC_NEVER);
	cmd->ends_with_client = r->dry_run;
	restore_entry_check_keys(&r->reader);
	restore_attach(r, cmd);
	command_later(cmd, restore_check);
}

/* ---- await ---- */

/* Another member may have restored the snapshot, and confluent gets a change later than its agent. */
static void restore_on_poll(struct command *cmd, bool late UNUSED)
{
	const struct db *db = command_db(cmd, NULL);

	if (db && db_revision(db) >= cmd->revision &&
		database_caught_up(cmd->revision, cmd->env->database))
		command_status(cmd, "current");
	else if (loop_now(cmd->env->rt->loop) >= *(usec_t *)cmd->work)
		command_fail(cmd, "it did not receive the changes in time (collective status)");
	else
		loop_timer_after(cmd->deadline, AWAIT_POLL);
}

static void restore_await(struct command *cmd, const json *message)
{
	usec_t *until = command_work(cmd, sizeof(*until), NULL);
	struct err err = {""};

	*until = loop_now(cmd->env->rt->loop) + AWAIT_LIMIT;
	cmd->ends_with_client = cmd->endless = true;
	if (json_i64(message, "revision", &cmd->revision, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_wait(cmd, restore_on_poll, AWAIT_POLL);
}

void command_restore(struct command *cmd, const json *message)
{
	const char *step = command_argument(cmd, message, "step");

	if (!step)
		return;
	if (text_eq(step, "begin") || text_eq(step, "snapshot"))
		command_when_current(cmd, restore_begin);
	else if (text_eq(step, "add"))
		restore_add(cmd);
	else if (text_eq(step, "commit"))
		restore_commit(cmd, message);
	else if (text_eq(step, "await"))
		restore_await(cmd, message);
	else
		command_fail(cmd, "'step' must be \"begin\", \"add\", \"commit\", \"snapshot\" "
				  "or \"await\"");
}
