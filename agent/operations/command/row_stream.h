/*
 * command_rows() sends a long answer of a command as rows, in any number of frames:
 *
 *     {KEY:[row,…]} {KEY:[row,…]} …
 *
 * The rows are made in slices of a few milliseconds, so that the loop is never held up, and as fast as the client
 * reads. If the client goes away, the command ends.
 *
 * This file also has what the operations about managers share: waiting for the database, and lists of names.
 */
#ifndef COMMAND_ROW_STREAM_H
#define COMMAND_ROW_STREAM_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "core/roster.h"
#include "wire/json.h"

struct command_env;
struct command;
struct db;

struct row_stream_ops {
	const char *key;
	const char *doing; /* for loop_doing() */
	/* Makes the next row. 1: *ret is the row, new. 0: there are no more. -EAGAIN: no row yet; it is called
	 * again, perhaps in a later turn of the loop. Other errors: the command fails with err. A call must not
	 * take more than a few milliseconds. */
	int (*row)(json **ret, struct err *err, void *work);
	/* Called after the last row: ends the command, or continues it. */
	void (*end)(struct command *cmd);
};

/* Begins to send rows, from the loop. ops->row() gets cmd->work. May be called again after ops->end(), for
 * rows under another key. */
void command_rows(struct command *cmd, const struct row_stream_ops *ops);

/* ---- the database ---- */

/* Calls go when there is a database to read; while the agent is starting, it waits until the copy is current, 10 s at
 * most. Without a database the command fails. */
void command_when_readable(struct command *cmd, void (*go)(struct command *cmd));
/* The same, then command_when_registered(). */
void command_when_writable(struct command *cmd, void (*go)(struct command *cmd));
/* The database, for this turn of the loop; NULL: there is none, err says why. */
const struct db *command_db(const struct command *cmd, struct err *err);
/* The database, if it is current; else NULL and err. *ret_age: how old it is if that is the reason, else 0. */
const struct db *command_current_db(
	const struct command_env *env, usec_t *ret_age, struct err *err);
/* True: the copy is being loaded, or is catching up with etcd. */
bool commands_await_copy(const struct command_env *env);
/* For a step in the middle of long work. True: the copy is behind, and the step is called again when it has caught up
 * or has stopped doing so; the result is false then. */
bool command_awaits_current(struct command *cmd, void (*step)(struct command *cmd));
/* Sends {"progress":{name:number}}, which restarts the client's timeout. */
void command_progress(struct command *cmd, const char *name, int64_t number);
/* The names of all members, in the order of their registry; returns their number. */
size_t command_members(const struct command *cmd, const char *ret[ROSTER_MAX]);
/* Adds "stale":{"age","revision"} to the object if the copy may be old. */
void command_stale(const struct command *cmd, json *object);
/* The last frame of an answer, new: {"end":{"revision":…,"stale":{…}}}. *ret_end: the inner object, to add to. */
json *command_end(const struct command *cmd, json **ret_end);

/* ---- lists of names ---- */

/* Copies of names, valid after their database was freed. Zeroed: empty. */
struct row_names {
	const char **at;
	size_t n;
	char *pool;
};
void row_names_init(struct row_names *names, const char *const *from, size_t n);
void row_names_done(struct row_names *names);
/* The names of these nodes. */
void row_names_of_nodes(
	struct row_names *names, const struct db *db, const uint32_t *nodes, size_t n);

/* Makes a noderange of names, which must be in natural order, in steps of a few milliseconds. Begin with a zeroed
 * struct, and call row_names_abbreviate() with the same names until it returns true. Then text is complete; the
 * caller frees it. */
struct row_abbreviation {
	char *text;
	size_t len, at;
};
bool row_names_abbreviate(struct row_abbreviation *a, const char *const *names, size_t n);
/* A short noderange for a sentence, with "..." at its end if not all names fit: "n[1:20],n30,..."; new. */
char *row_names_text(const char *const *names, size_t n);
/* The same if the names are only the first n of `total`. */
char *row_names_text_of(const char *const *names, size_t n, size_t total);

#endif
