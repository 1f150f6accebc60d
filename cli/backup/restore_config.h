/*
 * Checks the structure of a dump of the configuration, which people edit, and finds the lines of its problems. The agent
 * checks the values (plan/backup_edit.h).
 */
#ifndef CLI_RESTORE_CONFIG_H
#define CLI_RESTORE_CONFIG_H

#include "cli/backup/restore_files.h"

/* True: the member of a JSON object is a comment, at any depth. */
bool restore_config_is_comment(const json *member);
/* Returns a copy without comments. The caller frees it. */
json *restore_config_without_comments(const json *value);
/* Sets f->strict. -EINVAL: a restore would ignore a part of the file. */
[[nodiscard]] int restore_config_check(struct restore_files *f, struct err *err);
/* -EINVAL: a section is missing, so --replace would delete all that belongs there. A file that is not strict
 * may lack those of users and user groups, which then stay as they are. */
[[nodiscard]] int restore_config_check_complete(const struct restore_files *f, struct err *err);
/* Prints the problems of the answer. One in a dump of the configuration gets its line. */
void restore_config_print_problems(const struct restore_files *f, FILE *out, const json *answer);

#endif
