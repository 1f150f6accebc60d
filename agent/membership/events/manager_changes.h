/*
 * struct manager_changes: the manager of each node as it was last reported to followers, and the
 * changes since then.
 *
 * The database (model/db.h) keeps the current managers. This module only remembers what was
 * reported. It knows nodes by name, so it outlives the database: after a new listing, or when the
 * member has joined again, only real differences are reported.
 *
 * Call manager_changes_update() until it returns true, then, in the same turn of the loop,
 * manager_changes_report(). What is reported is then the state at the database's revision.
 */
#ifndef EVENTS_MANAGER_CHANGES_H
#define EVENTS_MANAGER_CHANGES_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

struct db;
struct loop;
struct manager_changes;

struct manager_changes *manager_changes_new(void);
void manager_changes_free(struct manager_changes *changes); /* NULL is fine */

struct manager_change {
	const char *node, *from, *to; /* "": no manager */
	bool gone;		      /* the node does not exist any more; to is "" */
	uint32_t rank;		      /* of the node in natural order; UINT32_MAX: gone */
	uint32_t number;	      /* of the node in the database, unless it is gone */
};

/* Compares what may have changed, and stops at `until`. True: everything was compared. Consumes
 * db_managed_changed(), so a database can have one struct manager_changes only. */
bool manager_changes_update(struct manager_changes *changes, const struct db *db,
	const struct loop *loop, usec_t until);
/* Calls fn once with at most max changes, unless there are none, and then counts them as reported.
 * They are sorted by from, to and gone, then by node in natural order. The texts live until fn
 * returns. True: nothing is left. Else update and report again. */
typedef void manager_changes_fn(const struct manager_change *list, size_t n, void *arg);
bool manager_changes_report(struct manager_changes *changes, const struct db *db, size_t max,
	manager_changes_fn *fn, void *arg);
/* Every node that has a manager according to what was reported, as changes from "" in the same
 * order. Free *ret; its texts live until the next report. */
size_t manager_changes_snapshot(
	const struct manager_changes *changes, const struct db *db, struct manager_change **ret);

#endif
