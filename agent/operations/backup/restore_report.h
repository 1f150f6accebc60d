/*
 * What the answer of a restore says about a backup that was checked. All results are new.
 */
#ifndef COMMAND_RESTORE_REPORT_H
#define COMMAND_RESTORE_REPORT_H

#include "plan/backup.h"
#include "wire/json.h"

struct restore_accounts;

struct restore_counts {
	size_t nodes, groups, deleted_nodes, deleted_groups;
};

/* "restored 3 nodes and 1 group" */
char *restore_report_status(enum backup_mode mode, bool dry_run, const struct restore_counts *n);
/* A callback that adds the text to the array in arg. */
void restore_report_add(const char *text, void *arg);
/* A row of "changes". */
json *restore_report_change(const char *kind, const char *name, const char *change);
/* The whole answer for a backup with problems. */
json *restore_report_problems(const struct backup *backup);
/* The notes, the numbers of accounts, and in mode "add" what was there before. */
json *restore_report_findings(const struct backup *backup, enum backup_mode mode,
	const struct restore_accounts *accounts);
/* The "mode" of a request. */
[[nodiscard]] int restore_read_mode(const json *message, enum backup_mode *ret, struct err *err);
/* For the entry of history, new. snapshot: its name; NULL: a backup is restored. */
char *restore_report_reason(const char *snapshot, enum backup_mode mode, const char *outcome);

#endif
