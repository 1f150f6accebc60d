/*
 * Decides what a confluent that leaves the collective (`hardware disable`) gets in place of a node's values. Pure.
 *
 * Consoles: confluent opens those of the nodes that name it as their manager. The collective moves the nodes of a member that
 * has left to their other candidates, so the leaving confluent gets one of these as their manager. That holds without quorum
 * and during a pause, too: the others may be running, and a pause ends.
 *
 * Deployment state: that of a single server's current database stays. A stale cache is older data in the sense of
 * plan/comeback.h. So is any copy beside other members: once they have installed a node, this confluent would install it again.
 */
#ifndef PLAN_STANDALONE_H
#define PLAN_STANDALONE_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"
#include "plan/comeback.h"

struct db;

struct standalone_config {
	const char *self;
	const char *const *members;
	size_t n_members;
	bool stale; /* the database is a cache that may lack changes */
	comeback_diskless_fn *is_diskless;
	const void *arg;
};

struct standalone_change {
	const char *attribute;
	const char
		*value; /* "" hides the value of a group; NULL: the node's own value is left out */
};

#define STANDALONE_CHANGES_MAX (COMEBACK_DECISIVE + 1)

struct standalone;

/* It is valid until the database changes. What config points to must outlive it. */
struct standalone *standalone_new(const struct db *db, const struct standalone_config *config);
void standalone_free(struct standalone *s);
DEFINE_CLEANUP(struct standalone *, standalone_free)

/* Returns the number of changes. */
size_t standalone_node(
	struct standalone *s, uint32_t node, struct standalone_change ret[STANDALONE_CHANGES_MAX]);
/* Reports what was changed in all nodes, with the commands that set it again, a line at a time. */
void standalone_each_note(struct standalone *s, void (*fn)(const char *line, void *arg), void *arg);

#endif
