/*
 * struct restore_summary: collects what a restore does to each object, and makes one line for all nodes or groups to
 * which it does the same: "n[1:4]: location.u, info.note cleared". Accounts come first, each with its own line, so that
 * no number of nodes displaces a new Administrator.
 */
#ifndef COMMAND_RESTORE_SUMMARY_H
#define COMMAND_RESTORE_SUMMARY_H

#include "wire/json.h"

struct db;
struct restore_summary;

struct restore_summary *restore_summary_new(void);
void restore_summary_free(struct restore_summary *s); /* NULL is fine */
/* kind: as for backup_report(). */
void restore_summary_add(
	struct restore_summary *s, const char *kind, const char *name, const char *what);
/* Adds a change of backup_report(), without the values of nodes and groups. */
void restore_summary_add_change(
	struct restore_summary *s, const char *kind, const char *name, const char *change);
/* Call it after the last addition until it returns false. Each call makes one line. */
bool restore_summary_fold(struct restore_summary *s);
/* The array of lines. The last one is "..." if there were too many different changes of nodes and groups. */
const json *restore_summary_lines(const struct restore_summary *s);
/* Joins as many lines as fit into max bytes. Returns NULL if there are none. The caller frees the string. */
char *restore_summary_join(const struct restore_summary *s, size_t max);
/* Returns the list of nodes for the history: those that change, and the members of the groups that do. NULL: none. The caller
 * frees it. */
char *restore_summary_nodes(struct restore_summary *s, const struct db *db);
/* The same for the groups. */
char *restore_summary_groups(const struct restore_summary *s);

#endif
