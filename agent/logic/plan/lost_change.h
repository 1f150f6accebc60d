/*
 * Decides which keys of a saved cache come back (copy/saved_cache.h): the changes that were lost when etcd went back to older
 * data, unless the key was changed or removed since. Pure.
 *
 *                       shared
 *     ---------------------+-------- lost ------> the cache
 *                          |
 *                          +--+----- later -----> the database
 *                          settled
 */
#ifndef PLAN_LOST_CHANGE_H
#define PLAN_LOST_CHANGE_H

#include <stdint.h>

/* If nothing is known of the fork, both revisions are 0. Then only keys that the database lacks come back. */
struct lost_fork {
	int64_t shared;	 /* the older data had the cache's changes up to this revision */
	int64_t settled; /* later revisions of the database are work that must stay */
	bool is_newer;	 /* than the older data, so what the cache lacks was deleted */
};

/* A revision is 0 if the key is not there. */
struct lost_key {
	int64_t cached, created; /* its last and first revision in the cache */
	int64_t present;	 /* its last revision in the database */
	bool same;		 /* both have the same value */
	bool touched;		 /* the history has a later command that names it */
};

enum lost_verdict {
	LOST_NOTHING, /* no change of it was lost */
	LOST_RETURNS, /* the database gets what the cache has, or lacks */
	LOST_YIELDS,  /* a change was lost, but a later one stays */
};

enum lost_verdict lost_change_decide(const struct lost_fork *fork, const struct lost_key *key);

#endif
