/*
 * Decides the deployment state of nodes and groups after etcd has gone back to older data: in a rescue, or when it was restored
 * from a snapshot. Pure; copy/recovery.h reads and writes etcd.
 *
 * An object that a newer cache knows gets the cache's state. Any other keeps what plan/comeback.h lets come back from the
 * older data. A cache that may itself be out of date is older data, too: it gives keys, profile and lock, but lifts no lock and
 * arms nothing.
 *
 * The rule is about the values in effect. So a node gets a value of its own where it would inherit another one,
 * or where an expression gives another one with the attributes of the older data.
 */
#ifndef PLAN_CARRYOVER_H
#define PLAN_CARRYOVER_H

#include <stdint.h>

struct comeback_held;
struct db;

enum carryover_trust {
	CARRYOVER_PRESENT, /* no member knows anything newer than the cache */
	CARRYOVER_UNCONFIRMED, /* that is unknown: a node stays armed only if etcd has it armed in the same way */
	CARRYOVER_OUTDATED, /* a member does */
};

struct carryover {
	const struct db *data;	/* what etcd has */
	const struct db *cache; /* NULL: there is none that is newer */
	enum carryover_trust trust;
	/* 0: nobody has used the older data yet. Otherwise the collective has worked with them after this revision, and only
	 * objects that the cache knows, and that are unchanged since, are written. */
	int64_t settled;
	int64_t shared; /* etcd has had the cache's values up to this revision */
	bool (*is_diskless)(const char *profile, void *arg);
	/* key: relative to the prefix. value: as etcd stores it; NULL: delete the key. */
	void (*change)(const char *key, const char *value, void *arg);
	struct comeback_held *held; /* gets the nodes whose profile or arming is held back */
	void *arg;
};

/* Both take a number of `data`. Write all nodes before the first group: until then a run that is interrupted can be
 * repeated. True: the cache has changed the node's state. */
bool carryover_node(const struct carryover *c, uint32_t node);
void carryover_group(const struct carryover *c, uint32_t group);

#endif
