/*
 * undo: takes commands of the history back (plan/undo.h). docs/reference/protocol.md has the request and its answers.
 *
 * It waits until the cache has the latest command of any member, chooses the entries, loads the former collective keys on the
 * worker thread, reads their writes from etcd, checks them in slices, and writes. From the first write on it continues
 * when its client goes away.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backup/profiles.h"
#include "backup/restore_report.h"
#include "backup/restore_summary.h"
#include "backup/undo_accounts.h"
#include "backup/undo_choice.h"
#include "backup/undo_reader.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/snapshot_keys.h"
#include "command/env.h"
#include "command/order_change.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "database/database.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/plan.h"
#include "plan/undo.h"
#include "record/history.h"
#include "record/history_archive.h"
#include "trust/keyset.h"

#define CATCH_UP      (10 * USEC_PER_SEC)
#define CATCH_UP_POLL (10 * USEC_PER_MSEC)
#define CHANGES_BYTES ((size_t)256 << 10) /* a frame is sent when it has that many */

/* The work of the worker thread. */
struct loading {
	char *config_dir;
	struct keyset *keys;
};

struct undoing {
	const char *label; /* in the message; NULL: the caller's latest command */
	bool dry_run;
	struct etcd_call *call;
	usec_t deadline;
	struct undo_choice choice;
	struct history_archive *archive;
	struct history_entry *entry;
	struct worker_job *job;
	struct loading *loading; /* belongs to the job */
	struct keyset *keys;
	struct undo *undo;
	struct undo_accounts *accounts;
	bool restores; /* a restore is among the commands */
	bool wrote_accounts;
	struct undo_reader *reader;
	json *changes; /* of a dry run, not sent yet */
	size_t changes_bytes;
	struct restore_summary *summary, *kept;
	struct noderange_list nodes, groups, users, usergroups; /* that change */
	size_t renamed, reported;
	int64_t revision; /* of its last write; 0: there was none */
};

static void undo_done(void *work)
{
	struct undoing *u = work;

	etcd_cancel(u->call);
	worker_forget(u->job);
	undo_reader_free(u->reader);
	undo_free(u->undo);
	undo_accounts_free(u->accounts);
	keyset_free(u->keys);
	json_free(u->changes);
	restore_summary_free(u->summary);
	restore_summary_free(u->kept);
	noderange_list_done(&u->nodes);
	noderange_list_done(&u->groups);
	noderange_list_done(&u->users);
	noderange_list_done(&u->usergroups);
	history_archive_free(u->archive);
	undo_choice_done(&u->choice);
	if (u->entry)
		history_release(u->entry);
}

static bool undo_has_time(const struct command *cmd, usec_t began)
{
	return loop_now(cmd->env->rt->loop) < began + COMMAND_SLICE;
}

/* "revision 812" or "revisions 812-950"; the caller frees it. */
static char *undo_subject(const struct undoing *u)
{
	return xasprintf("revision%s %s", u->choice.range ? "s" : "", u->choice.label);
}

/* ---- the answer ---- */

/* With -ESTALE and -ENOENT the client looks for a snapshot instead. */
static void undo_refuse(struct command *cmd, int rc, const char *why)
{
	const struct undoing *u = cmd->work;

	if (rc == -ESTALE || (rc == -ENOENT && u->label)) {
		const struct history_entry *target = u->choice.target;
		json *gone = json_new_object();

		/* The revision of a command in a former etcd can't be compared with those of snapshots. */
		if (!target)
			json_set_i64(gone, "revision", u->choice.first);
		else if (u->undo)
			json_set_i64(gone, "revision",
				target->continues ? target->continues : target->created);
		else
			json_set_seconds(gone, "at", target->at);
		if (target && target->kind == HISTORY_RESTORED)
			json_set_str(
				gone, "copy_on", *target->origin ? target->origin : target->by);
		command_send(cmd, "gone", gone);
	}
	command_fail(cmd, why);
}

/* "200 nodes are back, 1 group is removed"; the caller frees it. NULL: nothing was done. */
static char *undo_status(const struct undoing *u)
{
	static const char *const results[UNDO_ACTIONS] = {
		[UNDO_CREATE] = "back", [UNDO_CHANGE] = "changed back", [UNDO_DELETE] = "removed"};
	CLEANUP(buf_done) struct buf text = BUF_INIT(1024);

	for (enum undo_action action = UNDO_CREATE; action < UNDO_ACTIONS; action++) {
		const struct {
			const char *noun;
			size_t n;
		} counts[] = {
			{"node", undo_count(u->undo, true, action)},
			{"group", undo_count(u->undo, false, action)},
			{"user", undo_accounts_count(u->accounts, "user", action)},
			{"user group", undo_accounts_count(u->accounts, "usergroup", action)},
			{"UUID", undo_accounts_count(u->accounts, "UUID", action)},
		};

		for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
			if (counts[i].n)
				(void)buf_printf(&text, "%s%zu %s%s %s", text.len ? ", " : "",
					counts[i].n, counts[i].noun,
					counts[i].n == 1 ? " is" : "s are", results[action]);
		}
	}
	return text.len ? buf_take(&text) : NULL;
}

static void undo_reply(struct command *cmd)
{
	const struct history *history = cmd->env->parts->history;
	struct undoing *u = cmd->work;
	CLEANUP(freep) char *status = u->revision ? undo_status(u) : NULL;
	json *reply = command_status_json(status ? status : "nothing was changed");
	json *kept = json_set(reply, "kept", json_clone(restore_summary_lines(u->kept)));
	const json *line;

	json_foreach (line, u->choice.left_out)
		json_add(kept, json_clone(line));
	json_set(reply, "command", undo_choice_to_json(&u->choice, clock_wall()));
	undo_each_deployment(
		u->undo, restore_report_add, json_set(reply, "deploy", json_new_array()));
	json_set_bool(reply, "changed", u->revision);
	if (u->revision) {
		CLEANUP(freep) char *redo = NULL;

		u->entry->revision = u->revision;
		redo = undo_label(history, u->entry);
		json_set_str(reply, "redo", redo);
	}
	if (u->changes)
		command_send(cmd, "changes", TAKE(u->changes));
	command_reply(cmd, reply);
}

static void undo_on_kept(const char *kind, const char *name, const char *text, void *arg)
{
	restore_summary_add(arg, kind, name, text);
}

static void undo_finish(struct command *cmd)
{
	const usec_t began = loop_now(cmd->env->rt->loop);
	struct undoing *u = cmd->work;

	while (undo_next_kept(u->undo, &u->reported, undo_on_kept, u->kept) ||
		restore_summary_fold(u->kept)) {
		if (!undo_has_time(cmd, began)) {
			command_later(cmd, undo_finish);
			return;
		}
	}
	undo_accounts_each_kept(u->accounts, undo_on_kept, u->kept);
	undo_reply(cmd);
}

/* ---- writing ---- */

static void undo_write_next(struct command *cmd);

static void undo_fail_midway(struct command *cmd, const char *why)
{
	const struct undoing *u = cmd->work;

	command_failf(cmd, "%s; to complete the undo: collective undo %s", why, u->choice.label);
}

static void undo_on_written(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	struct undoing *u = cmd->work;
	struct plan_outcome outcome;

	plan_outcome(plan, &outcome);
	u->revision = MAX(u->revision, outcome.revision);
	if (rc < 0) {
		CLEANUP(freep) char *report = outcome.why ? plan_report(plan) : xstrdup(why);

		undo_fail_midway(cmd, report);
		return;
	}
	undo_write_next(cmd);
}

static void undo_write(struct command *cmd, struct plan *plan)
{
	const struct undoing *u = cmd->work;

	history_hold(u->entry);
	plan_set_history(plan, u->entry, history_release);
	command_write(cmd, plan, undo_on_written);
}

/* After the nodes and groups come the accounts, and then the renames of groups. */
static void undo_write_next(struct command *cmd)
{
	struct undoing *u = cmd->work;
	struct err err = {""};
	const struct db *db = command_db(cmd, &err);
	const char *from, *to;
	struct plan *plan = u->wrote_accounts ? NULL : undo_accounts_plan(u->accounts);

	u->wrote_accounts = true;
	if (plan)
		undo_write(cmd, plan);
	else if (!undo_next_rename(u->undo, &u->renamed, &from, &to))
		undo_finish(cmd);
	else if (!db || undo_plan_rename(&plan, db, from, to, &err) < 0)
		undo_fail_midway(cmd, err.text);
	else
		undo_write(cmd, plan);
}

/* The entry names the objects of the command, with old and new names exchanged. */
static void undo_make_entry(struct command *cmd)
{
	static const enum history_list pairs[][2] = {
		{HISTORY_NODES, HISTORY_NEW_NODES}, {HISTORY_GROUPS, HISTORY_NEW_GROUPS}};
	struct undoing *u = cmd->work;
	char *const *former = u->choice.target->lists;
	CLEANUP(freep) char *subject = undo_subject(u);
	char **lists;

	u->entry = command_entry(cmd, HISTORY_CHANGED, NULL, NULL);
	u->entry->undoes = u->choice.target->revision;
	u->entry->restores = u->restores;
	lists = u->entry->lists;
	lists[HISTORY_WHAT] = xasprintf("undo of %s", subject);
	snprintf(u->entry->task, sizeof(u->entry->task), "%s", u->choice.label);
	u->entry->continues = undo_first_run(cmd->env->parts->history, u->entry);
	if (u->choice.range || u->restores) {
		lists[HISTORY_USERS] = history_fold(&u->users);
		lists[HISTORY_USERGROUPS] = history_fold(&u->usergroups);
		lists[HISTORY_NODES] = history_fold(&u->nodes);
		lists[HISTORY_GROUPS] = history_fold(&u->groups);
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		const char *old = former[pairs[i][0]], *new = former[pairs[i][1]];

		lists[pairs[i][0]] = xstrdup_null(new ? new : old);
		lists[pairs[i][1]] = xstrdup_null(new ? old : NULL);
	}
	/* The members of a group inherit its change. Other nodes are named only if they change. */
	if (!lists[HISTORY_GROUPS] && !lists[HISTORY_NEW_NODES] && u->nodes.n) {
		free(lists[HISTORY_NODES]);
		lists[HISTORY_NODES] = history_fold(&u->nodes);
	}
}

/* The lines are logged before the first write, so that an interrupted undo has them, too. */
static void undo_begin_writing(struct command *cmd)
{
	const struct api_peer *peer = api_request_peer(cmd->req);
	const struct undoing *u = cmd->work;
	CLEANUP(freep) char *subject = undo_subject(u);
	const json *line;

	json_foreach (line, restore_summary_lines(u->summary))
		log_info(LOG_AUDIT, "undo of %s (%s), asked by %s (%s)", subject, json_text(line),
			api_peer_person(peer), peer->name);
	cmd->ends_with_client = cmd->endless = false;
	undo_make_entry(cmd);
	undo_write(cmd, plan_new_undo(u->undo));
}

/* ---- checking ---- */

static char *undo_on_open(const char *key, const char *sealed, void *arg)
{
	const struct command *cmd = arg;
	const struct undoing *u = cmd->work;
	char *clear = NULL;
	size_t len;

	if (keyset_open(u->keys, key, sealed, strlen(sealed), &clear, &len, NULL) < 0 &&
		seal_open(cmd->env->rt->identity->bundle, key, sealed, strlen(sealed), &clear, &len,
			NULL) < 0)
		return NULL;
	return clear;
}

static bool undo_on_moved(int64_t revision, void *arg)
{
	const struct command *cmd = arg;
	const struct history_entry *entry;

	list_foreach (entry, history_list(cmd->env->parts->history), link) {
		const bool by_leader = entry->n_counts && entry->kind != HISTORY_MOVED;

		if (entry->created <= revision && revision <= entry->revision &&
			(by_leader || entry->kind == HISTORY_ASSIGNED))
			return true;
	}
	return false;
}

static bool undo_on_undone(int64_t revision, void *arg)
{
	const struct command *cmd = arg;
	const struct undoing *u = cmd->work;

	return undo_was_running(&u->choice, cmd->env->parts->history, revision);
}

/* Returns NULL for the UUID. */
static struct noderange_list *undo_list_of(struct undoing *u, const char *kind)
{
	if (text_eq(kind, "node"))
		return &u->nodes;
	if (text_eq(kind, "group"))
		return &u->groups;
	if (text_eq(kind, "user"))
		return &u->users;
	return text_eq(kind, "usergroup") ? &u->usergroups : NULL;
}

static void undo_on_change(const char *kind, const char *name, const char *change, void *arg)
{
	struct command *cmd = arg;
	struct undoing *u = cmd->work;
	struct noderange_list *list = undo_list_of(u, kind);
	uint32_t number;

	if (!u->dry_run) {
		restore_summary_add_change(u->summary, kind, name, change);
		if (list)
			(void)noderange_list_add(list, name, strlen(name), &number);
		return;
	}
	if (!u->changes)
		u->changes = json_new_array();
	json_add(u->changes, restore_report_change(kind, name, change));
	u->changes_bytes += strlen(name) + strlen(change) + 64;
	if (u->changes_bytes > CHANGES_BYTES) {
		command_send(cmd, "changes", TAKE(u->changes));
		u->changes_bytes = 0;
	}
}

static void undo_check_some(struct command *cmd)
{
	const usec_t began = loop_now(cmd->env->rt->loop);
	struct undoing *u = cmd->work;
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(cmd->env, &age, &err);

	if (command_congested(cmd, undo_check_some) || command_awaits_current(cmd, undo_check_some))
		return;
	if (!db) {
		command_fail(cmd, err.text);
		return;
	}
	while (undo_check(u->undo, db) || undo_accounts_check(u->accounts) ||
		restore_summary_fold(u->summary)) {
		if (!undo_has_time(cmd, began)) {
			command_later(cmd, undo_check_some);
			return;
		}
	}
	if (u->choice.commands > 1 && undo_tangled_at(u->undo))
		command_failf(cmd,
			"the revisions %s have a rename, and use a name twice: first undo %" PRId64
			"-%" PRId64 ", and then the rest; nothing was changed",
			u->choice.label, undo_tangled_at(u->undo), u->choice.newest);
	else if (u->dry_run)
		undo_finish(cmd);
	else
		undo_begin_writing(cmd);
}

/* ---- reading ---- */

static int undo_on_write(const struct undo_write *write, void *arg)
{
	const struct command *cmd = arg;
	struct undoing *u = cmd->work;

	u->restores |= write->restores;
	if (keys_has_flag(write->key, strlen(write->key), KEYS_ACCOUNT))
		return undo_accounts_add(u->accounts, write);
	return undo_add(u->undo, write);
}

static void undo_fail_to_read(struct command *cmd, int rc, const char *why)
{
	CLEANUP(freep) char *subject = undo_subject(cmd->work);
	struct err err;

	if (rc == -ESTALE)
		err_set(&err, rc,
			"%s can't be undone, because etcd has compacted the former values",
			subject);
	else
		err_set(&err, rc, "cannot read %s from etcd: %s; nothing was changed", subject,
			why);
	undo_refuse(cmd, rc, err.text);
}

static void undo_on_read(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	const struct undoing *u = cmd->work;
	const struct db *db = command_db(cmd, NULL);

	if (rc < 0)
		undo_fail_to_read(cmd, rc, why);
	else if (undo_has_profiles(u->undo) || (db && db_has_expression(db, DEPLOYMENT_PENDING)))
		profiles_await(cmd, undo_check_some);
	else
		command_later(cmd, undo_check_some);
}

static int loading_run(void *data, struct err *err UNUSED)
{
	struct loading *loading = data;

	snapshot_keys_load(loading->config_dir, loading->keys);
	return 0;
}

static void loading_drop(void *data)
{
	struct loading *loading = data;

	keyset_free(loading->keys);
	free(loading->config_dir);
	free(loading);
}

static void undo_on_keys(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct undoing *u = cmd->work;
	const struct history_entry *target = u->choice.range ? NULL : u->choice.target;
	/* A repeated undo leaves the work of others alone, but a repeated restore overwrites it. */
	const struct undo_env env = {.unseal = undo_on_open,
		.moved = undo_on_moved,
		.undone = undo_on_undone,
		.preview = undo_on_change,
		.arg = cmd,
		.is_diskless = profiles_is_diskless,
		.site = cmd->env,
		.repeated = target && target->undoes && target->continues};

	u->job = NULL;
	if (command_refused(cmd, rc, why))
		return;
	u->keys = TAKE(u->loading->keys);
	u->undo = undo_new(&env);
	u->accounts = undo_accounts_new(database_accounts(cmd->env->database), &env);
	undo_reader_start(u->reader, undo_on_write, undo_on_read, cmd);
}

/* ---- choosing ---- */

static void undo_load_keys(struct command *cmd)
{
	const struct runtime *rt = cmd->env->rt;
	struct undoing *u = cmd->work;
	struct keyset *keys = NULL;
	struct err err = {""};
	const int rc = keyset_of_bundle(rt->identity->bundle, &keys, &err);

	if (command_refused(cmd, rc, err.text))
		return;
	u->loading = xcalloc(1, sizeof(*u->loading));
	*u->loading = (struct loading){xstrdup(rt->conf->paths.config_dir), keys};
	u->job =
		worker_submit(rt->worker, loading_run, u->loading, loading_drop, undo_on_keys, cmd);
}

static void undo_search(struct command *cmd, int64_t first, int64_t last);

static void undo_on_chosen(struct command *cmd)
{
	struct undoing *u = cmd->work;
	struct err err = {""};
	int rc = undo_choice_finish(&u->choice, cmd->env->parts->history, &err);

	if (rc == 0 && !u->choice.range)
		rc = undo_reader_add(u->reader, u->choice.target, &err);
	if (rc < 0)
		undo_refuse(cmd, rc, err.text);
	else if (!u->choice.range && u->choice.target->continues)
		undo_search(cmd, u->choice.target->continues, u->choice.target->revision);
	else
		undo_load_keys(cmd);
}

/* The first search finds the target. If that was a repetition, a second one finds its earlier runs. */
static int undo_offer(struct undoing *u, struct history_entry *entry, struct err *err)
{
	const bool wanted = u->choice.target ? undo_is_earlier_run(entry, u->choice.target)
					     : undo_choice_offer(&u->choice, entry);

	return wanted ? undo_reader_add(u->reader, entry, err) : 0;
}

static void undo_on_archive(void *arg)
{
	struct command *cmd = arg;
	struct undoing *u = cmd->work;
	struct history_entry *entry;
	struct err err = {""};
	int rc = 0;

	while (rc == 0 && (rc = history_archive_next(u->archive, &entry, &err)) == 1)
		rc = undo_offer(u, entry, &err);
	if (rc == -ESTALE && !u->choice.target && !u->choice.range && u->choice.n_entries)
		rc = 0;
	if (rc == 0 && u->choice.target)
		undo_load_keys(cmd);
	else if (rc == 0)
		undo_on_chosen(cmd);
	else if (rc != -EAGAIN)
		undo_fail_to_read(cmd, rc, err.text);
}

/* Offers the entries of the history, and then those of these revisions that were pruned from it. */
static void undo_search(struct command *cmd, int64_t first, int64_t last)
{
	const struct member_parts *parts = cmd->env->parts;
	const struct history_archive_config config = {.etcd = member_etcd(parts->member),
		.prefix = member_prefix(parts->member),
		.first = first,
		.last = last,
		.ready = undo_on_archive,
		.arg = cmd};
	struct undoing *u = cmd->work;
	struct history_entry *entry;
	struct err err = {""};
	int rc = 0;

	list_foreach (entry, history_list(parts->history), link) {
		if (rc == 0)
			rc = undo_offer(u, entry, &err);
	}
	if (command_refused(cmd, rc, err.text))
		return;
	history_archive_free(u->archive);
	u->archive = history_archive_new(parts->history, &config);
	undo_on_archive(cmd);
}

static int undo_choose_latest(struct command *cmd, struct err *err)
{
	const struct api_peer *peer = api_request_peer(cmd->req);
	struct undoing *u = cmd->work;
	/* A client that asks its user makes a dry run, and then names the revision. */
	const struct undo_caller caller = {.user = api_peer_person(peer),
		.member = *peer->origin ? peer->origin : cmd->env->rt->identity->name,
		.session = peer->session,
		.now = clock_wall(),
		.unseen = !u->dry_run};
	CLEANUP(json_freep) json *candidates = json_new_array();
	CLEANUP(freep) char *label = NULL;
	int rc = undo_find_latest(cmd->env->parts->history, &caller, &label, candidates, err);

	if (json_first(candidates))
		command_send(cmd, "candidates", TAKE(candidates));
	return rc < 0 ? rc : undo_choice_parse(&u->choice, label, err);
}

static void undo_choose(struct command *cmd)
{
	struct member *member = cmd->env->parts->member;
	struct undoing *u = cmd->work;
	struct err err = {""};
	const int rc = u->label ? 0 : undo_choose_latest(cmd, &err);

	if (command_refused(cmd, rc, err.text))
		return;
	u->reader = undo_reader_new(member_etcd(member), member_prefix(member));
	undo_search(cmd, u->choice.first, u->choice.last);
}

/* ---- catching up ---- */

static void undo_on_poll(struct command *cmd, bool late UNUSED)
{
	const struct undoing *u = cmd->work;
	const struct db *db = command_db(cmd, NULL);

	if (db && db_revision(db) >= cmd->revision) {
		command_waited(cmd);
		undo_choose(cmd);
	} else if (loop_now(cmd->env->rt->loop) >= u->deadline) {
		command_fail(cmd,
			"this member has not received the latest changes: see collective status");
	} else {
		loop_timer_after(cmd->deadline, CATCH_UP_POLL);
	}
}

static void undo_on_entries(const struct etcd_result *result, void *arg)
{
	struct command *cmd = arg;
	struct undoing *u = cmd->work;

	u->call = NULL;
	if (result->outcome != ETCD_OK) {
		command_failf(cmd, "cannot read the history from etcd: %s", result->text);
		return;
	}
	/* A slip of the finger must not have all commands of the site read, and then undone. */
	if (u->choice.range && u->choice.last > result->reply->header.revision) {
		command_failf(cmd,
			"revision %" PRId64 " does not exist yet, the latest is %" PRId64
			"; see collective history --changes",
			u->choice.last, result->reply->header.revision);
		return;
	}
	for (size_t i = 0; i < result->reply->n_kvs; i++)
		cmd->revision = MAX(cmd->revision, result->reply->kvs[i].mod_revision);
	u->deadline = loop_now(cmd->env->rt->loop) + CATCH_UP;
	command_wait(cmd, undo_on_poll, CATCH_UP_POLL);
}

/* A cache that lacks the command of a moment ago would have the one before it undone. */
static void undo_read_entries(struct command *cmd)
{
	struct member *member = cmd->env->parts->member;
	struct undoing *u = cmd->work;
	CLEANUP(freep) char *first = xasprintf("%s" KEY_CHANGES, member_prefix(member));
	CLEANUP(freep) char *last = xasprintf("%s" KEY_HISTORY, member_prefix(member));
	struct etcd_range_request range = {
		.key = first, .key_len = strlen(first), .keys_only = true};
	CLEANUP(freep) char *end = etcd_prefix_end(last, strlen(last), &range.end_len);
	struct err err = {""};
	usec_t age;
	const struct db *db = command_current_db(cmd->env, &age, &err);

	if (!db) {
		command_fail(cmd, err.text);
	} else if (u->label && u->choice.last <= db_revision(db)) {
		undo_choose(cmd);
	} else {
		range.end = end;
		range.min_mod_revision = db_revision(db) + 1;
		u->call = etcd_range(member_etcd(member), &range, NULL, undo_on_entries, cmd);
	}
}

void command_undo(struct command *cmd, const json *message)
{
	struct undoing *u = command_work(cmd, sizeof(*u), undo_done);
	struct err err = {""};

	if (json_str_or(message, "revision", NULL, &u->label, &err) < 0 ||
		json_bool_or(message, "dry_run", false, &u->dry_run, &err) < 0 ||
		(u->label && undo_choice_parse(&u->choice, u->label, &err) < 0)) {
		command_fail(cmd, err.text);
		return;
	}
	u->summary = restore_summary_new();
	u->kept = restore_summary_new();
	cmd->ends_with_client = cmd->endless = true;
	command_when_current(cmd, undo_read_entries);
}
