/*
 * struct undo_choice: the entries of history that `collective undo` is to take back. Pure.
 *
 * An entry is named by its revision. Commands that ran at the same moment may share a transaction; they are then 812.1, 812.2
 * and so on. 812-950 names all commands that have ended in these revisions.
 *
 * An undo or a restore that is repeated, as after an interruption, has an entry for each run. The label of a run includes the earlier runs.
 *
 * Begin with undo_choice_parse(), offer each entry from `first` to `last`, and call undo_choice_finish().
 */
#ifndef BACKUP_UNDO_CHOICE_H
#define BACKUP_UNDO_CHOICE_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

struct history;
struct history_entry;

struct undo_caller {
	const char *user;
	const char *member; /* where the command was typed */
	int64_t session;    /* 0: unknown */
	usec_t now;	    /* since 1970 */
	bool unseen;	    /* the command will be undone before anybody has seen which one it is */
};

struct undo_choice {
	char *label; /* a finished range ends with its newest command */
	int64_t first, last;
	bool range;
	struct history_entry **entries; /* held; those of the revision, or the oldest of a range */
	size_t n_entries;
	struct history_entry *target; /* one of them */
	int64_t newest;
	size_t commands;
	json *authors;	/* of a range: {"root on mgt1":COMMANDS} */
	json *left_out; /* lines about what no undo covers */
};

/* Finds the label of the caller's latest command; the caller frees it. -ENOENT: there is none. -ENOTUNIQ: it is uncertain which
 * one is meant, or it is `unseen` and of another session. -EOPNOTSUPP: it can't be undone. With these two, `candidates` gets
 * entries as of undo_entry_to_json(). */
[[nodiscard]] int undo_find_latest(const struct history *history, const struct undo_caller *caller,
	char **ret, json *candidates, struct err *err);

/* *ret begins zeroed. Call undo_choice_done() in any case. */
[[nodiscard]] int undo_choice_parse(struct undo_choice *ret, const char *label, struct err *err);
/* True: the entry is a command of the range, and is to be undone. */
bool undo_choice_offer(struct undo_choice *choice, struct history_entry *entry);
/* Sets `target`. -ENOENT: there is none. -EINVAL: the label names several. -EOPNOTSUPP, with what to do instead. -ESTALE: its
 * revisions are those of a former etcd. */
[[nodiscard]] int undo_choice_finish(
	struct undo_choice *choice, const struct history *history, struct err *err);
/* The target as of undo_entry_to_json(); for a range also with "commands" and "authors". */
json *undo_choice_to_json(const struct undo_choice *choice, usec_t now);
void undo_choice_done(struct undo_choice *choice);

/* True: both entries are runs of one undo or restore, and the label of `later` includes `entry`. */
bool undo_is_earlier_run(const struct history_entry *entry, const struct history_entry *later);
/* Returns `continues` for the entry of an undo or restore that is being written. Runs that were taken back do not count. Nor
 * does a restore that had answered its client when this one began, or that is older than a day. */
int64_t undo_first_run(const struct history *history, const struct history_entry *run);
/* True: an undo of the chosen commands was writing at this revision. */
bool undo_was_running(
	const struct undo_choice *choice, const struct history *history, int64_t revision);

/* True: the entry is a command that an undo covers, and its revisions are those of the present etcd. */
bool undo_reaches(const struct history *history, const struct history_entry *entry);

/* The caller frees it. */
char *undo_label(const struct history *history, const struct history_entry *entry);
/* As history_to_json(), with "label", "age", and a "text" such as "n[1:200] removed". */
json *undo_entry_to_json(const struct history_entry *entry, const char *label, usec_t now);

#endif
