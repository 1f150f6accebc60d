/*
 * struct reseal: one pass over the database that seals every secret under a former collective key
 * again with the current one. The conditions of its transactions are the mod_revision of each
 * value, the leadership and the change (core/rekey.h).
 *
 * A pass goes through all nodes, all groups and then users and user groups, for some milliseconds per round of the loop,
 * and commits a batch when it is full. `found` is the number of values that were not under the
 * current key. Since no member writes values under the former key any more, a pass that finds none
 * proves that none is left, if the copy of the database has the change's revision or a later one.
 *
 * A value that was changed during the pass is left to the next pass. A value that can't be opened
 * (copied from another key, damaged, or under a key that was lost long ago) stays as it is; the
 * first one is logged, and their number at the end. The pass fails if a new listing replaces the
 * copy, or if etcd does not answer.
 */
#ifndef REKEY_RESEAL_H
#define REKEY_RESEAL_H

#include <stddef.h>
#include <stdint.h>

struct rekey_env;
struct reseal;

/* Called once, from the loop. rc 0: the pass is complete. revision: that of the last write; 0:
 * nothing was written. */
typedef void reseal_done_fn(int rc, size_t found, int64_t revision, void *arg);

/* since: the revision that the copy must have reached. leads false: the pass only counts. */
struct reseal *reseal_new(
	const struct rekey_env *env, int64_t since, bool leads, reseal_done_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void reseal_free(struct reseal *reseal);

#endif
