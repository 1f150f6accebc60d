/*
 * history: the changes of leadership and managers, from this member's copy.
 *
 *     {"operation":"history","max":50}            the latest 50; 0 or no "max": all of them
 *     {"history":[{…},…],"more":true}             any number of these, oldest first
 *     {"history":[{…},…]}                         the last one; with "stale" if the copy may be old
 *
 * history_range: the same for the entries that have decided about the managers of a "noderange". It is an operation of its own,
 * because an older agent would ignore a further field. Its last frame has "unnamed":true if some moves were recorded without
 * their nodes.
 *
 * changes: the same for the changes of the database. "noderange" and "member" select some. With "earlier":true, commands
 * that only etcd's former revisions have precede the last frame, newest first, until there are "max" commands:
 *
 *     {"earlier":[{…},…],"more":true}
 *
 * With "values":true, each command gets the former and new values of the selected nodes (backup/changed_values.h), and a frame of
 * its own. If etcd can't be asked for them, the last frame says why in "no_values".
 *
 * The entries that exist when the command begins are sent in slices, so that the loop is never held up, and as fast
 * as the client reads.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>

#include "api/server.h"
#include "backup/changed_values.h"
#include "backup/undo_choice.h"
#include "command/env.h"
#include "base/text.h"
#include "command/row_stream.h"
#include "etcd/sync.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/change_filter.h"
#include "record/history.h"
#include "record/history_archive.h"

/* For collecting entries; formatting them as text takes twice as long again. */
#define SLICE (2 * USEC_PER_MSEC)
/* Entries in a frame. */
#define FRAME_ENTRIES 200
/* The values of more nodes are too many to read, for people and for etcd. */
#define VALUES_NODES_MAX 100
#define MAX_MAX		 1000000

struct history_work {
	struct history_reader *reader;
	json *stale; /* NULL: it is current */
	struct change_filter filter;
	const char *noderange; /* NULL: all changes */
	int64_t max, commands; /* to send, and sent */
	bool earlier, unnamed;
	struct history_archive *archive; /* NULL: it is not read */
	bool with_values;
	struct err no_values;
	/* While the values of an entry are being read: */
	struct changed_values *values;
	json *frame, *entry; /* the entry is a part of the frame */
	command_step_fn *then;
};

static void history_done(void *arg)
{
	struct history_work *w = arg;

	changed_values_free(w->values);
	json_free(w->frame);
	history_reader_free(w->reader);
	history_archive_free(w->archive);
	json_free(w->stale);
	change_filter_done(&w->filter);
}

/* ---- values ---- */

static void values_on_read(int rc, const char *why, void *arg)
{
	struct command *cmd = arg;
	struct history_work *w = cmd->work;

	if (rc == 0) {
		changed_values_answer(w->values, w->entry);
	} else if (rc != -ESTALE) {
		err_set(&w->no_values, rc, "%s", why);
		w->with_values = false;
	}
	changed_values_free(TAKE(w->values));
	api_request_reply(cmd->req, TAKE(w->frame));
	command_later(cmd, w->then);
}

/* object: the entry as the last one of the frame. True: the frame is taken, and `then` is called after it was sent. */
static bool values_add(struct command *cmd, struct history_entry *entry, json *frame, json *object,
	command_step_fn *then)
{
	const struct member_parts *parts = cmd->env->parts;
	struct history_work *w = cmd->work;

	if (!w->with_values || !undo_reaches(parts->history, entry))
		return false;
	w->frame = frame;
	w->entry = object;
	w->then = then;
	w->values = changed_values_new(
		member_etcd(parts->member), member_prefix(parts->member), &w->filter);
	changed_values_read(w->values, entry, values_on_read, cmd);
	return true;
}

static void values_decide(struct history_work *w)
{
	if (!w->with_values)
		return;
	if (w->filter.nodes > VALUES_NODES_MAX)
		err_set(&w->no_values, 0, "the noderange has more than %d nodes", VALUES_NODES_MAX);
	else if (w->stale)
		err_set(&w->no_values, 0, "this member does not reach etcd");
	w->with_values = w->noderange && !*w->no_values.text;
}

/* ---- entries ---- */

static void history_end_with(struct command *cmd, json *frame)
{
	const struct history_work *w = cmd->work;

	if (*w->no_values.text)
		json_set_str(frame, "no_values", w->no_values.text);
	command_reply(cmd, frame);
}

static void earlier_end(struct command *cmd, int rc, const char *why)
{
	json *frame = json_new_object_with("history", json_new_array());

	if (rc < 0 && rc != -ESTALE)
		json_set_str(frame, "incomplete", why);
	history_end_with(cmd, frame);
}

/* A frame is sent even if it is empty, so that the client does not time out during a long search. */
static void earlier_step(struct command *cmd)
{
	struct history_work *w = cmd->work;
	struct loop *loop = cmd->env->rt->loop;
	const usec_t until = loop_now(loop) + SLICE;
	struct history_entry *entry;
	struct err err = {""};
	json *frame, *list;
	int rc = 1;

	if (command_congested(cmd, earlier_step))
		return;
	frame = json_new_object_with("more", json_new_bool(true));
	list = json_set(frame, "earlier", json_new_array());
	for (unsigned n = 0; rc == 1 && n < FRAME_ENTRIES && loop_now(loop) < until; n++) {
		rc = w->max && w->commands >= w->max
			     ? 0
			     : history_archive_next(w->archive, &entry, &err);
		if (rc == 1 && change_filter_accepts(&w->filter, entry)) {
			json *object = json_add(list, history_to_json(entry));

			w->commands++;
			if (values_add(cmd, entry, frame, object, earlier_step))
				return;
		}
	}
	api_request_reply(cmd->req, frame);
	if (rc == 1)
		command_later(cmd, earlier_step);
	else if (rc != -EAGAIN)
		earlier_end(cmd, rc, err.text);
}

static void earlier_on_ready(void *arg)
{
	command_later(arg, earlier_step);
}

static struct history_archive *earlier_open(struct command *cmd)
{
	const struct member_parts *parts = cmd->env->parts;
	const struct history_archive_config config = {.etcd = member_etcd(parts->member),
		.prefix = member_prefix(parts->member),
		.first = 1,
		.last = INT64_MAX,
		.ready = earlier_on_ready,
		.arg = cmd};

	return history_archive_new(parts->history, &config);
}

/* Sends one frame, with the entries that one slice has collected. */
static void history_step(struct command *cmd)
{
	struct history_work *w = cmd->work;
	struct loop *loop = cmd->env->rt->loop;
	usec_t until = loop_now(loop) + SLICE;
	json *frame, *list, *entry;
	unsigned n = 0;
	int rc;

	if (command_congested(cmd, history_step))
		return;
	loop_doing(loop, "history");
	frame = json_new_object_with("more", json_new_bool(true));
	list = json_set(frame, "history", json_new_array());
	do {
		rc = history_reader_next(w->reader, &entry);
		if (rc == 1) {
			w->commands += text_eq(json_text(json_get(entry, "kind")),
				history_kind_name(HISTORY_CHANGED));
			json_add(list, entry);
			n++;
			if (values_add(cmd, history_reader_current(w->reader), frame, entry,
				    history_step))
				return;
		}
	} while (rc != 0 && n < FRAME_ENTRIES && loop_now(loop) < until);
	if (rc == 0 && !w->archive) {
		json_remove(frame, "more");
		if (w->stale)
			json_set(frame, "stale", TAKE(w->stale));
		if (w->unnamed)
			json_set_bool(frame, "unnamed", true);
		history_end_with(cmd, frame);
		return;
	}
	if (n > 0)
		api_request_reply(cmd->req, frame);
	else
		json_free(frame);
	command_later(cmd, rc == 0 ? earlier_step : history_step);
}

static json *history_stale(const struct command_env *env)
{
	usec_t age = member_view_age(env->parts->member);
	struct etcd_sync_status sync;
	json *object;

	member_sync_status(env->parts->member, &sync);
	if (age == 0 || (member_quorum(env->parts->member) && age <= USEC_PER_SEC))
		return NULL;
	object = json_new_object();
	if (sync.current_at)
		json_set_seconds(object, "age", age);
	json_set_i64(object, "revision", sync.revision);
	return object;
}

/* A server that has invited nobody appears as no collective, but who has changed its database has to be known. */
static bool history_is_hidden(const struct command_env *env)
{
	const struct history_entry *e;

	if (!env->rt->identity->bundle->alone)
		return false;
	list_foreach (e, history_list(env->parts->history), link) {
		if (e->kind != HISTORY_CHANGED && e->kind != HISTORY_MOVED &&
			!text_eq(history_kind_folder(e->kind), KEY_HISTORY))
			return false;
	}
	return true;
}

static int history_parse_max(const json *message, int64_t *ret, struct err *err)
{
	int rc = json_i64_or(message, "max", 0, ret, err);

	if (rc == 0 && (*ret < 0 || *ret > MAX_MAX))
		rc = err_set(err, -ERANGE, "'max' must be between 0 and %d", MAX_MAX);
	return rc;
}

void command_history(struct command *cmd, const json *message)
{
	struct history_work *w;
	struct err err = {""};
	int64_t max;

	if (history_parse_max(message, &max, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	if (history_is_hidden(cmd->env)) {
		command_fail(cmd, command_alone_error(cmd, COMMANDS_NOT_ENABLED));
		return;
	}
	w = command_work(cmd, sizeof(*w), history_done);
	w->reader = history_reader_new(cmd->env->parts->history, (size_t)max);
	w->stale = history_stale(cmd->env);
	cmd->ends_with_client = true;
	command_later(cmd, history_step);
}

/* Leaders up to 0.8.0 have recorded only the number of the nodes. */
static bool history_has_unnamed_moves(const struct history *history)
{
	const struct history_entry *e;

	list_foreach (e, history_list(history), link) {
		if (e->n_counts && !e->counts[0].noderange)
			return true;
	}
	return false;
}

static void history_select(struct command *cmd)
{
	struct history_work *w = cmd->work;
	struct err err = {""};
	const struct history *history = cmd->env->parts->history;
	const struct db *db = command_db(cmd, &err);
	int rc = db ? 0 : -ENOENT;

	if (rc == 0 && w->noderange)
		rc = change_filter_select(&w->filter, db, w->noderange, &err);
	if (rc == -EAGAIN) {
		command_later(cmd, history_select);
	} else if (rc < 0) {
		command_fail(cmd, err.text);
	} else {
		const struct history_entry *migration = history_last(history, HISTORY_MIGRATED);

		/* The revisions of what a migration has copied are in no order. */
		if (migration && w->filter.since <= migration->revision)
			w->filter.since = 0;
		w->reader = history_reader_new_filtered(history, (size_t)w->max, &w->filter);
		w->unnamed = w->filter.managers && history_has_unnamed_moves(history);
		w->stale = history_stale(cmd->env);
		values_decide(w);
		if (w->earlier && !w->stale)
			w->archive = earlier_open(cmd);
		command_later(cmd, history_step);
	}
}

void command_changes(struct command *cmd, const json *message)
{
	struct history_work *w = command_work(cmd, sizeof(*w), history_done);
	struct err err = {""};

	cmd->ends_with_client = true;
	if (history_parse_max(message, &w->max, &err) < 0 ||
		json_bool_or(message, "earlier", false, &w->earlier, &err) < 0 ||
		json_bool_or(message, "values", false, &w->with_values, &err) < 0 ||
		json_str_or(message, "noderange", NULL, &w->noderange, &err) < 0 ||
		json_str_or(message, "member", NULL, &w->filter.member, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_readable(cmd, history_select);
}

void command_history_range(struct command *cmd, const json *message)
{
	struct history_work *w = command_work(cmd, sizeof(*w), history_done);
	struct err err = {""};

	cmd->ends_with_client = true;
	w->filter.managers = true;
	if (history_parse_max(message, &w->max, &err) < 0 ||
		json_str(message, "noderange", &w->noderange, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_readable(cmd, history_select);
}
