/*
 * What a restore does to deployments. A backup may date from a time when nodes were waiting to be installed, and with that
 * state they would be installed again at their next boot.
 *
 * So a node or group whose deployment.lock is "locked" keeps its lock and its deployment state. A locked node may also
 * inherit them. If the restore would change what it inherits, the present value becomes its own. All other nodes get the
 * state of the backup, and the caller can find those that this arms.
 */
#ifndef PLAN_BACKUP_DEPLOYMENT_H
#define PLAN_BACKUP_DEPLOYMENT_H

#include "plan/backup.h"

struct backup_object;

/* True: deployments write the attribute, or it is the lock. */
bool backup_is_deployment_state(const char *name);
/* True: the node or group of the database is locked by a value of its own. */
bool backup_has_own_lock(const struct db *db, bool node, uint32_t number);
/* Takes the deployment state out of the object if the database has it locked. Call it for the groups first. True: the
 * restore would have changed that state. */
bool backup_respect_lock(const struct backup *backup, const struct db *db,
	struct backup_object *object, bool node, uint32_t number);
/* True: the restore gives this node, of the database or of the backup, a pending profile or the right to a new API key.
 * The backup must be checked. */
bool backup_arms(const struct backup *backup, const struct db *db, const char *node);

#endif
