/*
 * struct undo: what one command has written, and how to take it back. Pure; secrets are in clear, and are wiped with it.
 *
 * Fill it with undo_add(), call undo_check() until it returns false, and write plan_new_undo() and then the renames of groups.
 * Each key has three values: before the command, after it, and now.
 *
 *     now is       the undo
 *     as before    has nothing to do, so it can be repeated
 *     as after     writes the value of before
 *     neither      keeps it, and names it. A node's groups are merged. A manager that the leader has chosen counts as after, and
 *                  so does what an earlier run of this undo has written in place of an unsafe value
 *
 * Values are compared, not revisions, so that commands can be undone one after the other. Unlike a restore, which overwrites, the
 * plan decides anew for each unit: what somebody changes during the undo is kept, too.
 *
 * plan/comeback.h decides about the deployment state, whether a node has it itself or through a group. A node whose former
 * profile may not become pending again is left without one.
 *
 * Several commands are added like one. So each key goes straight to its first value, and no node sees those in between.
 */
#ifndef PLAN_UNDO_H
#define PLAN_UNDO_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"
#include "plan/comeback.h"

struct db;
struct err;
struct plan;
struct undo;

/* kind: "node" or "group". The text never has a hidden value. */
typedef void undo_report_fn(const char *kind, const char *name, const char *text, void *arg);

struct undo_env {
	/* Returns the secret that is sealed for this key, for secret_free(); NULL: it can't be opened. */
	char *(*unseal)(const char *key, const char *sealed, void *arg);
	/* True: the transaction of this revision has moved nodes, as in a failover. */
	bool (*moved)(int64_t revision, void *arg);
	/* True: an earlier undo of these commands was writing at this revision. */
	bool (*undone)(int64_t revision, void *arg);
	undo_report_fn *preview; /* as backup_options.preview */
	void *arg;
	comeback_diskless_fn *is_diskless;
	const void *site; /* its argument */
	/* The writes are those of several runs of one undo. If two runs wrote a key, the later one has only repeated the change. */
	bool repeated;
};

enum undo_action { UNDO_NOTHING, UNDO_CREATE, UNDO_CHANGE, UNDO_DELETE, UNDO_ACTIONS };

struct undo *undo_new(const struct undo_env *env);
/* The plan may outlive its maker. From now on it calls nothing of the environment, and writes no further unit. NULL is fine. */
void undo_free(struct undo *undo);

struct undo_write {
	const char *key;	    /* below nodes/ or groups/ */
	const char *before, *after; /* as in etcd; NULL: there is no such key */
	int64_t revision;
	/* It is one of a restore, or of the undo of one. That renames no node, even if it gives the number of one to another. */
	bool restores;
};

/* Adds the writes of the command, in their order. -E2BIG: there are too many objects. */
[[nodiscard]] int undo_add(struct undo *undo, const struct undo_write *write);
/* True: a write has replaced a pending profile or an arming. */
bool undo_has_profiles(const struct undo *undo);
/* Previews some objects. False: all are checked. The next call may be with another database. */
bool undo_check(struct undo *undo, const struct db *db);
/* Renames can't be told apart if a name both came and went. After the check, this returns the last revision at which a name did
 * the second of these; 0: there is no such doubt. */
int64_t undo_tangled_at(const struct undo *undo);
struct plan *plan_new_undo(struct undo *undo);
/* Returns the groups that have to get their former names, one by one; begin with *at = 0. False: there are no more. */
bool undo_next_rename(
	const struct undo *undo, size_t *at, const char **ret_from, const char **ret_to);
/* Plans such a rename. Unlike a command, it may give the group a name that a node has, too. */
[[nodiscard]] int undo_plan_rename(
	struct plan **ret, const struct db *db, const char *group, const char *to, struct err *err);

/* These tell of the check, or of the plan once that has run. */
size_t undo_count(const struct undo *undo, bool node, enum undo_action action);
/* Reports what was not taken back of one object after the other; begin with *at = 0. False: there are no more. */
bool undo_next_kept(const struct undo *undo, size_t *at, undo_report_fn *fn, void *arg);
/* Reports a command line for each former profile that was not restored. It makes that pending again, and resets no node. */
void undo_each_deployment(
	const struct undo *undo, void (*fn)(const char *command, void *arg), void *arg);

#endif
