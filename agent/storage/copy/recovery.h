/*
 * struct recovery: after etcd has gone back to older data, corrects the deployment state in it (plan/carryover.h) and
 * the secrets of its users (record/user_secrets.h), before any confluent can get these data.
 *
 * A rescue from older data runs it while nobody else can reach the new etcd. A member runs it before it follows an etcd that it
 * has not followed so far, and is not active until then. If etcd has the last change of its cache, that costs one read.
 *
 * 1. etcd/fork is written as open (record/fork_record.h). Each later transaction compares it, so a member with a newer
 *    cache takes the work over. One with an older cache waits for it. copy/recovery_core.h decides all that.
 * 2. Nodes, groups and users are listed, and written in batches that compare them.
 * 3. The record is closed.
 *
 * After a failure it begins again. It gives up when it has failed for half a minute without a write, or when a listing has got no
 * further for a minute. etcd's data must not be used then; what was written stays, and the next recovery continues from there.
 * It keeps nothing on disk: the cache must stay until one has succeeded.
 */
#ifndef COPY_RECOVERY_H
#define COPY_RECOVERY_H

#include <stdint.h>

#include "base/usec.h"
#include "wire/json.h"

struct etcd;
struct identity;
struct loop;
struct recovery;
struct replica;
struct worker;

/* Which profiles install nothing, by their files on this server. Without the functions, none does. */
struct recovery_profiles {
	/* Has the files read. True: that was done after this time. */
	bool (*refresh)(usec_t since, void *arg);
	bool (*is_diskless)(const char *profile, void *arg);
	void *arg;
};

struct recovery_config {
	struct loop *loop;
	struct worker *disk;
	struct etcd *etcd;
	const char *prefix; /* of the collective's keys */
	const struct identity *identity;
	const struct replica *cache;
	const struct recovery_profiles *profiles;
	/* Only for a rescue: */
	unsigned epoch;	  /* of the new etcd */
	int64_t revision; /* of the restored data */
	int64_t newest;	  /* that any member has of the former etcd */
	/* Sentences for the administrator are added to this array, and logged. */
	json *notes;
	/* A request to etcd has failed, and is tried again. It must not free the recovery. */
	void (*failed)(const char *why, void *arg);
	/* Called once, from the loop; free the recovery then. -ETIMEDOUT: it has given up, and `why` has the cause and the remedy.
	 * forked: the cache is of another history than etcd. */
	void (*done)(int rc, const char *why, bool forked, void *arg);
	void *arg;
};

/* What config points to must outlive it. */
struct recovery *recovery_new(const struct recovery_config *config);
void recovery_free(struct recovery *recovery); /* NULL is fine */

#endif
