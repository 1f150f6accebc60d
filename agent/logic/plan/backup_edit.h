/*
 * The checks for a value that somebody has typed into a dump of the configuration.
 *
 * A database may hold what commands refuse, because an import takes all that confluent had. The dump gives such a value a
 * mark that depends on its text. So the unedited line can be restored anywhere, and an edited one is checked.
 *
 * Release 0.4.0 wrote no marks, so in its files an edit can't be told from a stored value, and a failed check is only a
 * note. Later dumps therefore announce their marks with BACKUP_EDIT_STRICT. That is an attribute of the group of all
 * nodes whose value is null, because all releases skip such an attribute, whereas 0.5.0 refuses a further section.
 */
#ifndef PLAN_BACKUP_EDIT_H
#define PLAN_BACKUP_EDIT_H

#include "base/err.h"

#define BACKUP_EDIT_MARK   "unedited" /* beside "value", "expression" or "role" */
#define BACKUP_EDIT_STRICT "_strict"

struct catalog;

struct backup_edit {
	bool node, expression;
	const char *object, *attribute, *text;
	const struct catalog *catalog; /* NULL: only built-in attributes are known */
};

/* -EINVAL: a command would refuse the value, or would take it for an expression. */
[[nodiscard]] int backup_edit_check(const struct backup_edit *edit, struct err *err);
/* Returns the mark. The caller frees it. */
char *backup_edit_mark(const struct backup_edit *edit);
/* The same for a user or user group. role may be NULL. */
char *backup_edit_mark_account(const char *name, const char *role);

#endif
