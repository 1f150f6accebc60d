/*
 * struct migration_fence: what a migration writes to the etcd that is being left, see record/migration_record.h.
 *
 *     take      etcd/migration, on this member's lease: there is one migration at a time, and it ends with its server
 *     close     no member may change anything from now on (member/moving.h)
 *     leave     the one condition that decides: only if nothing was written since a revision, the collective moves
 *     release   everybody goes on here
 *
 * One operation at a time. Each ends with `done`, from the loop.
 */
#ifndef MIGRATION_MIGRATION_FENCE_H
#define MIGRATION_MIGRATION_FENCE_H

#include <stdint.h>

#include "base/usec.h"

struct loop;
struct member;
struct migration_fence;

struct migration_fence_config {
	struct loop *loop;
	struct member *member;
	const char *id; /* random, of this migration */
	bool own;	/* the next etcd is the built-in one */
	/* -EAGAIN, after leave: something was written since. -ECANCELED: somebody has ended the migration, or the lease has.
	 * -EINPROGRESS: it is not known whether it was done. */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

struct migration_fence *migration_fence_new(const struct migration_fence_config *config);
/* What was written stays. NULL is fine. */
void migration_fence_free(struct migration_fence *fence);

void migration_fence_take(struct migration_fence *fence);
void migration_fence_close(struct migration_fence *fence);
/* bundle: the sealed text for the members, the same each time. allowance: the time that etcd may need for all keys. */
void migration_fence_leave(
	struct migration_fence *fence, int64_t revision, const char *bundle, usec_t allowance);
/* An operation under way is given up. -EALREADY: too late, the collective has moved. After another error the key may still
 * be there; it ends with the lease at the latest. */
void migration_fence_release(struct migration_fence *fence, usec_t allowance);
/* True: leave has sent its transaction, and no release has been confirmed since. */
bool migration_fence_undecided(const struct migration_fence *fence);

#endif
