/*
 * struct migration: moves the collective to another etcd cluster: from an external one to the built-in one, or back.
 *
 * 1. etcd/migration in the present etcd shows that a migration is under way, and by whom. It is on this member's lease.
 * 2. All keys are copied (migration/transfer.h), while everything goes on.
 * 3. From now on no member may change anything (migration/migration_fence.h). Leases, leadership and reading go on, and no node is
 *    moved. What has changed meanwhile is copied, until both are equal.
 * 4. The entry of history is written to the new etcd, which nobody uses unless the migration succeeds.
 * 5. etcd/moved is written, if nothing else was written since. That decides. It has the bundle for the new etcd, sealed for
 *    the members: each that reads it starts its membership again with that one (local/migrator.h).
 *
 * Whatever fails before the last step, this server included, everybody goes on with the present etcd. After it nobody does.
 *
 * A migration that fails or is stopped is undone: etcd/migration is deleted, then the copy. The last step needs that key, so
 * etcd applies only one of the two. The copy is kept while it is unknown which one.
 */
#ifndef MIGRATION_MIGRATION_H
#define MIGRATION_MIGRATION_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"
#include "identity/runtime.h"

#define MIGRATION_UNKNOWN                                                                          \
	"it is not known whether the collective has moved: collective show -v lists its etcd"

struct bundle;
struct member;
struct migration;

struct migration_config {
	const struct runtime *rt;
	const struct conf *conf; /* with the options for the new etcd, as far as they count */
	struct member *member;
	const char *actor;	     /* for the history */
	const struct bundle *bundle; /* for the new etcd, which runs */
	/* Whether the collective may move now; asked again when nothing can be changed any more. */
	int (*check)(struct err *err, void *arg);
	/* What is being done; keys: how many were copied or compared. */
	void (*progress)(const char *doing, size_t keys, void *arg);
	/* Called once, from the loop. 0: the collective has moved. -EINPROGRESS: it is not known whether it has. Otherwise
	 * everything is as it was. Free the migration then. */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

/* What config points to must outlive the migration. */
[[nodiscard]] int migration_new(
	struct migration **ret, const struct migration_config *config, struct err *err);
/* Nothing that could move the collective is sent any more. done is called in any case: with 0 only if the last step had been
 * sent already, and is applied. Do not call it from one of the callbacks. */
void migration_stop(struct migration *migration, const char *why);
/* True: the last step was sent, so the collective may have moved. */
bool migration_may_have_moved(const struct migration *migration);
/* The time that etcd gets in addition for a request that touches all keys, or a member for reading them. */
usec_t migration_allowance(const struct migration *migration);
/* Leaves everything as it is. NULL is fine. */
void migration_free(struct migration *migration);

#endif
