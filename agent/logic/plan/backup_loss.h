/*
 * Finds the secrets and hashes that a restore takes from the nodes that remain. A node also loses those that it inherits,
 * if it leaves their group, or that group is deleted or loses them. The list of changes does not show that.
 */
#ifndef PLAN_BACKUP_LOSS_H
#define PLAN_BACKUP_LOSS_H

#include "plan/backup.h"

/* instead: the group whose value the node inherits afterwards; NULL: it has none then. */
typedef void backup_loss_fn(
	const char *node, const char *attribute, const char *instead, void *arg);
/* Calls fn for each loss of this node of the database. The backup must be checked. */
void backup_each_loss(const struct backup *backup, const struct db *db, uint32_t node,
	backup_loss_fn *fn, void *arg);

#endif
