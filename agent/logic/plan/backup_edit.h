/*
 * The checks for a value that somebody has typed into a dump of the configuration.
 *
 * A database may hold what commands refuse, because an import takes all that confluent had. The dump gives such a value a
 * mark that depends on its text. So the unedited line can be restored anywhere, and an edited one is checked.
 */
#ifndef PLAN_BACKUP_EDIT_H
#define PLAN_BACKUP_EDIT_H

#include <stdbool.h>

#include "base/err.h"

#define BACKUP_EDIT_MARK "unedited" /* beside "value", "expression" or "role" */

struct backup_edit {
	bool node, expression;
	const char *object, *attribute, *text;
};

/* -EINVAL: a command would refuse the value, or would take it for an expression. */
int backup_edit_check(const struct backup_edit *edit, struct err *err) MUST_CHECK;
/* Returns the mark. The caller frees it. */
char *backup_edit_mark(const struct backup_edit *edit);
/* The same for a user or user group. role may be NULL. */
char *backup_edit_mark_account(const char *name, const char *role);

#endif
