/*
 * struct migration: moves the collective to another etcd cluster: from one that was configured to one of its own, or back.
 *
 * 1. etcd/migration in the present etcd shows that a migration is under way, and by whom. It is on this member's lease.
 * 2. All keys are copied (migration/transfer.h), while everything goes on.
 * 3. From now on no member may change anything (migration/migration_fence.h). Leases, leadership and reading go on, and no node is
 *    moved. What has changed meanwhile is copied, until both are equal.
 * 4. etcd/moved is written, if nothing else was written since. That decides. It has the bundle for the new etcd, sealed for
 *    the members: each that reads it starts its membership again with that one (local/migrator.h).
 *
 * Whatever fails before the last step, this server included, everybody goes on with the present etcd. After it nobody does.
 */
#ifndef MIGRATION_MIGRATION_H
#define MIGRATION_MIGRATION_H

#include <stddef.h>

#include "base/err.h"

struct bundle;
struct conf;
struct http;
struct identity;
struct loop;
struct member;
struct migration;

struct migration_config {
	struct loop *loop;
	struct http *http;
	const struct conf *conf; /* with the options for the new etcd, as far as they count */
	const struct identity *identity; /* of this member */
	struct member *member;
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
int migration_new(
	struct migration **ret, const struct migration_config *config, struct err *err) MUST_CHECK;
/* Ends it, unless it is too late. done is called in any case. */
void migration_stop(struct migration *migration, const char *why);
/* Leaves everything as it is. NULL is fine. */
void migration_free(struct migration *migration);

#endif
