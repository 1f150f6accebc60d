/*
 * Finds the entry of history that `collective undo` is to take back.
 *
 * An entry is named by its revision. Commands that ran at the same moment may share a transaction; they are then 812.1, 812.2
 * and so on.
 */
#ifndef BACKUP_UNDO_CHOICE_H
#define BACKUP_UNDO_CHOICE_H

#include <stdbool.h>

#include "base/err.h"

struct history;
struct history_entry;

/* label NULL: the user's latest command that is no undo. -ENOENT: there is none. -EINVAL: the label names several. */
int undo_choose(const struct history *history, const char *label, const char *user,
	struct history_entry **ret, struct err *err) MUST_CHECK;
/* -EOPNOTSUPP, with what to do instead. -ESTALE: its revisions are those of a former etcd. */
int undo_check_entry(const struct history *history, const struct history_entry *entry,
	struct err *err) MUST_CHECK;
/* The caller frees it. */
char *undo_label(const struct history *history, const struct history_entry *entry);
/* "n[1:200] removed"; the caller frees it. */
char *undo_describe(const struct history_entry *entry);

#endif
