/*
 * struct restore_files: reads the files of a backup, written by `collective dump` (cli/backup/dump_files.h) or by
 * confluentdbutil. It checks only the form of the files, and whether "nodes" of groups and "groups" of nodes agree;
 * the agent checks the rest. A backup of confluentdbutil may be in YAML, and is repaired (cli/backup/restore_repair.h).
 * A folder that has a file in both forms, or two kinds of dump, is refused.
 */
#ifndef CLI_RESTORE_FILES_H
#define CLI_RESTORE_FILES_H

#include <stddef.h>
#include <stdio.h>

#include "base/err.h"
#include "base/macros.h"
#include "wire/json.h"

struct restore_files {
	json *main;
	char *text;	   /* of main, if it is from dump --config */
	json *keys;	   /* NULL: there is no keys.json */
	json *globals;	   /* NULL: there is no globals.json */
	json *members;	   /* NULL: there is no collective.json that can be read */
	json *notes;	   /* about what was repaired or is ignored; may be NULL */
	bool of_confluent; /* confluentdbutil has written the backup */
	bool view;	   /* of a following confluent (cli/backup/restore_view.h) */
	bool partial;	   /* it is the copy of some nodes that undoes a restore with --only */
	bool config;	   /* it is from dump --config */
	bool strict;	   /* and its release marks unedited values (plan/backup_edit.h) */
	/* Sorted by name (strcmp()). */
	const json **nodes, **groups, **users, **usergroups;
	size_t n_nodes, n_groups, n_users, n_usergroups;
};

[[nodiscard]] int restore_files_read(
	struct restore_files *ret, const char *folder, struct err *err);
/* Replaces the keys by those in a keys.json or a bundle elsewhere. */
[[nodiscard]] int restore_files_read_keys(
	struct restore_files *f, const char *path, struct err *err);
/* Wipes the secrets. */
void restore_files_done(struct restore_files *f);

/* RESTORE_OPEN: the keys are in clear. RESTORE_LOCKED: they are protected by a password. RESTORE_NOT_KEYS:
 * keys.json has something else. */
enum restore_keys { RESTORE_NO_KEYS, RESTORE_OPEN, RESTORE_LOCKED, RESTORE_NOT_KEYS };
enum restore_keys restore_files_keys(const struct restore_files *f);
/* Prints the nodes that a group lists but that do not list the group themselves, and the parts of the backup that are not
 * restored. Returns the number of those nodes. */
size_t restore_files_check(const struct restore_files *f, FILE *err);

#endif
