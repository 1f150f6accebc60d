/*
 * Checks the structure of a dump of the configuration, which people edit, and finds the lines of its problems. The agent
 * checks the values (plan/backup_edit.h).
 */
#ifndef CLI_RESTORE_CONFIG_H
#define CLI_RESTORE_CONFIG_H

#include "cli/backup/restore_files.h"

/* -EINVAL: a restore would ignore a part of the file. */
int restore_config_check(const struct restore_files *f, struct err *err) MUST_CHECK;
/* -EINVAL: a section is missing, so --replace would delete all that belongs there. */
int restore_config_check_complete(const struct restore_files *f, struct err *err) MUST_CHECK;
/* True: somebody has added a manager or the state of a deployment to the file. */
bool restore_config_has_state(const struct restore_files *f);
/* Prints a problem of any backup, such as "node n1: …". One in a dump of the configuration gets its line. */
void restore_config_print_problem(const struct restore_files *f, FILE *out, const char *problem);

#endif
