/*
 * The compares that make etcd refuse the write of a server that was deleted, or that no longer
 * leads. core/coord.h defines their values.
 *
 * Two writers build their own: core_io.c, whose actions create the keys that a fence compares, and
 * write/, which is below this wing and compares the member's record only.
 */
#ifndef MEMBER_TXN_FENCE_H
#define MEMBER_TXN_FENCE_H

#include "core/coord.h"

struct etcd_txn;
struct member;

enum fence_scope {
	FENCE_MEMBER, /* its record in the registry is unchanged */
	FENCE_LEADER, /* and so are its active key and its leader key */
};

/* Adds the compares for the member's current fence, and returns that fence. */
struct coord_fence txn_fence(
	struct etcd_txn *txn, const struct member *member, enum fence_scope scope);
/* The same for revisions that the caller already has. */
void txn_fence_at(struct etcd_txn *txn, const char *prefix, const char *name,
	const struct coord_fence *fence, enum fence_scope scope);

#endif
