#include "config.h"
#include "command/row_stream.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "api/server.h"
#include "command/env.h"
#include "database/database.h"
#include "base/mem.h"
#include "command/command.h"
#include "copy/replica.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db.h"
#include "noderange/noderange.h"

#define FRAME_ROWS_MAX 500
#define READABLE_LIMIT (10 * USEC_PER_SEC) /* without progress of the copy */
#define REGISTER_LIMIT (10 * USEC_PER_SEC)
/* Names that can be abbreviated within some milliseconds. */
#define STEP_NAMES ((size_t)20000)
/* The length of row_names_text(), without "...". */
#define TEXT_BYTES ((size_t)300)

/* ---- rows ---- */

static void row_stream_step(struct command *cmd)
{
	const struct row_stream_ops *ops = cmd->rows;
	struct loop *loop = cmd->env->rt->loop;
	usec_t until = loop_now(loop) + COMMAND_SLICE;
	struct err err = {""};
	json *rows = NULL, *row;
	size_t n = 0;
	int rc;

	if (command_congested(cmd, row_stream_step))
		return;
	loop_doing(loop, ops->doing);
	do {
		rc = ops->row(&row, &err, cmd->work);
		if (rc == 1) {
			rows = rows ? rows : json_new_array();
			json_add(rows, row);
			n++;
		}
	} while ((rc == 1 || rc == -EAGAIN) && n < FRAME_ROWS_MAX && loop_now(loop) < until);
	if (rows)
		command_send(cmd, ops->key, rows);
	if (rc == 1 || rc == -EAGAIN) {
		command_later(cmd, row_stream_step);
		return;
	}
	if (rc == 0)
		ops->end(cmd);
	else
		command_fail(cmd, err.text);
}

void command_rows(struct command *cmd, const struct row_stream_ops *ops)
{
	cmd->ends_with_client = true;
	cmd->rows = ops;
	command_later(cmd, row_stream_step);
}

/* ---- the database ---- */

static void registered_ready(struct command *cmd, bool late)
{
	const struct member *m = cmd->env->parts->member;
	struct coord_fence fence;

	if (!m) {
		command_fail(cmd, COMMANDS_NOT_ENABLED);
		return;
	}
	member_fence(m, &fence);
	/* a member that has just started may be registered before it knows that it has quorum */
	if (!late && (member_starting(m) ||
			     (!fence.may_write && !member_settled(m) && member_quorum(m))))
		return;
	command_waited(cmd);
	cmd->go(cmd);
}

void command_when_registered(struct command *cmd, command_step_fn *go)
{
	cmd->go = go;
	command_wait(cmd, registered_ready, REGISTER_LIMIT);
}

bool commands_await_copy(const struct command_env *env)
{
	const struct api_database *d = database_api(env->database);
	usec_t age;

	return d->starting(d->arg) || (!command_current_db(env, &age, NULL) && age);
}

static uint64_t copy_progress(const struct command *cmd)
{
	const struct api_database *d = database_api(cmd->env->database);

	return d->progress(d->arg);
}

static void copy_wait(
	struct command *cmd, void (*ready)(struct command *cmd, bool late), command_step_fn *go)
{
	cmd->go = go;
	cmd->loaded = copy_progress(cmd);
	command_wait(cmd, ready, READABLE_LIMIT);
}

/* True: the copy is still being loaded, so the wait goes on. */
static bool copy_is_awaited(struct command *cmd, bool late)
{
	if (!late)
		return true;
	if (cmd->loaded == copy_progress(cmd))
		return false;
	cmd->loaded = copy_progress(cmd);
	loop_timer_after(cmd->deadline, READABLE_LIMIT);
	return true;
}

static bool copy_is_starting(const struct command *cmd)
{
	const struct api_database *d = database_api(cmd->env->database);

	return d->starting(d->arg);
}

static void readable_go(struct command *cmd)
{
	struct err err = {""};

	if (!command_db(cmd, &err))
		command_fail(cmd, err.text);
	else if (cmd->writes)
		command_when_registered(cmd, cmd->go);
	else
		cmd->go(cmd);
}

static void readable_ready(struct command *cmd, bool late)
{
	if (copy_is_starting(cmd) && copy_is_awaited(cmd, late))
		return;
	command_waited(cmd);
	/* All commands that have waited get here in the same callback. */
	command_later(cmd, readable_go);
}

void command_when_readable(struct command *cmd, command_step_fn *go)
{
	cmd->go = go;
	if (copy_is_starting(cmd))
		copy_wait(cmd, readable_ready, go);
	else
		readable_go(cmd);
}

void command_when_writable(struct command *cmd, command_step_fn *go)
{
	cmd->writes = true;
	command_when_readable(cmd, go);
}

size_t command_members(const struct command *cmd, const char *ret[ROSTER_MAX])
{
	const struct roster_member *members[ROSTER_MAX];
	size_t n =
		roster_list(member_roster(cmd->env->parts->member), 0, NULL, members, ROSTER_MAX);

	n = MIN(n, ROSTER_MAX);
	for (size_t i = 0; i < n; i++)
		ret[i] = members[i]->name;
	return n;
}

const struct db *command_db(const struct command *cmd, struct err *err)
{
	const struct api_database *d = database_api(cmd->env->database);
	struct api_age age;

	return d->read(&age, err, d->arg);
}

const struct db *command_current_db(const struct command_env *env, usec_t *ret_age, struct err *err)
{
	const struct replica *replica =
		env->parts->member ? member_replica(env->parts->member) : NULL;
	const struct db *db = replica ? replica_db(replica) : NULL;
	usec_t age = db ? replica_age(replica) : 0;

	*ret_age = 0;
	if (!env->parts->member) {
		err_set(err, -ENOENT, COMMANDS_MEMBERSHIP_CHANGED);
	} else if (!member_quorum(env->parts->member)) {
		registry_no_quorum(err);
	} else if (!db) {
		err_set(err, -EAGAIN, "The database is not loaded yet, try again in a moment");
	} else if (age > 0) {
		*ret_age = age;
		err_set(err, -EAGAIN,
			"this member's cache of the database is not current: try again, or use "
			"another member");
	} else {
		return db;
	}
	return NULL;
}

static void current_ready(struct command *cmd, bool late)
{
	if (!cmd->env->rt->stopping && commands_await_copy(cmd->env) && copy_is_awaited(cmd, late))
		return;
	command_waited(cmd);
	cmd->go(cmd);
}

void command_when_current(struct command *cmd, command_step_fn *go)
{
	copy_wait(cmd, current_ready, go);
}

bool command_awaits_current(struct command *cmd, command_step_fn *step)
{
	cmd->waited = !cmd->waited && commands_await_copy(cmd->env);
	if (!cmd->waited)
		return false;
	command_when_current(cmd, step);
	return true;
}

void command_progress(struct command *cmd, const char *name, int64_t number)
{
	json *progress = json_new_object();

	json_set_number(progress, name, number);
	command_send(cmd, "progress", progress);
}

void command_stale(const struct command *cmd, json *object)
{
	const struct api_database *d = database_api(cmd->env->database);
	struct api_age age;
	json *stale;

	if (!d->read(&age, NULL, d->arg) || age.current)
		return;
	stale = json_set(object, "stale", json_new_object());
	json_set_seconds(stale, "age", age.age);
	json_set_i64(stale, "revision", age.revision);
}

json *command_end(const struct command *cmd, json **ret_end)
{
	const struct db *db = command_db(cmd, NULL);
	json *frame = json_new_object();
	json *end = json_set(frame, "end", json_new_object());

	if (db)
		json_set_i64(end, "revision", db_revision(db));
	command_stale(cmd, end);
	*ret_end = end;
	return frame;
}

/* ---- names ---- */

void row_names_init(struct row_names *names, const char *const *from, size_t n)
{
	size_t bytes = 0;
	char *to;

	for (size_t i = 0; i < n; i++)
		bytes += strlen(from[i]) + 1;
	names->at = xcalloc(n + 1, sizeof(*names->at));
	names->n = n;
	names->pool = to = xmalloc(bytes + 1);
	for (size_t i = 0; i < n; i++) {
		names->at[i] = to;
		to = stpcpy(to, from[i]) + 1;
	}
}

void row_names_of_nodes(
	struct row_names *names, const struct db *db, const uint32_t *nodes, size_t n)
{
	CLEANUP(freep) const char **from = xcalloc(n + 1, sizeof(*from));

	for (size_t i = 0; i < n; i++)
		from[i] = db_node_name(db, nodes[i]);
	row_names_init(names, from, n);
}

void row_names_done(struct row_names *names)
{
	free(names->at);
	free(names->pool);
	*names = (struct row_names){NULL};
}

bool row_names_abbreviate(struct row_abbreviation *a, const char *const *names, size_t n)
{
	size_t step = MIN(n - a->at, STEP_NAMES);
	CLEANUP(freep) char *piece = noderange_fold(names + a->at, step);
	size_t len = strlen(piece);

	a->text = xrealloc(a->text, a->len + len + 2, 1);
	if (a->at > 0)
		a->text[a->len++] = ',';
	memcpy(a->text + a->len, piece, len + 1);
	a->len += len;
	a->at += step;
	return a->at == n;
}

char *row_names_text_of(const char *const *names, size_t n, size_t total)
{
	size_t some = MIN(n, STEP_NAMES), len;
	char *text = noderange_fold(names, some);

	while ((len = strlen(text)) > TEXT_BYTES && some > 1) {
		free(text);
		some /= 2;
		text = noderange_fold(names, some);
	}
	if (some < total) {
		text = xrealloc(text, len + sizeof(",..."), 1);
		memcpy(text + len, ",...", sizeof(",..."));
	}
	return text;
}

char *row_names_text(const char *const *names, size_t n)
{
	return row_names_text_of(names, n, n);
}
