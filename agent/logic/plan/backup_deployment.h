/*
 * Applies the rule of plan/comeback.h to the nodes and groups of a backup.
 *
 * The rule concerns the values in effect, and a restore also changes a node's groups, and the attributes that its expressions refer
 * to. So if a node would have a value that it must not have, or lose one that has to stay, it gets the right one as its own. Groups
 * are written before nodes, so a group keeps an attribute that would do this to one of its present nodes.
 *
 * An object keeps the state of the backup apart from the values that are to be written, and is decided again just before it is
 * written. What a node reports during the restore therefore stays, too.
 */
#ifndef PLAN_BACKUP_DEPLOYMENT_H
#define PLAN_BACKUP_DEPLOYMENT_H

#include "plan/backup.h"

struct backup_object;

/* Returns the node as it will be after the restore, with what is decided so far. */
struct preview backup_node_after(
	const struct backup *backup, const struct db *db, const char *node);

/* Decides which deployment state the restore writes to the object. Call it for the groups first. report: calls
 * backup_options.held for what does not come back. */
void backup_decide_state(const struct backup *backup, const struct db *db,
	struct backup_object *object, bool node, bool report);

#endif
