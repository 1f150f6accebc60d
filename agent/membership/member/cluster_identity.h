/*
 * struct cluster_identity: which etcd cluster this member follows, and whether that cluster's data
 * is still the data that the member knew.
 *
 * Across restarts the member remembers (member/state.h) the cluster's id, its highest revision and
 * its raft term. The revision alone does not reveal every restored backup: new writes, or the
 * restore itself, may have raised it above the remembered one. The copy of the database proves
 * more: a key that nobody has changed since must be in etcd exactly as it is in the copy
 * (copy/replica.h, etcd/sync.h).
 *
 * When etcd was rolled back (restored from a backup, or created anew), the member is put on hold:
 * `held` is called once, and the reason is kept on disk until the administrator runs `collective
 * adopt`. An endpoint of another cluster needs no hold: the client does not use such endpoints at
 * all. A member is also on hold if what it had remembered is damaged, and it has no cache.
 */
#ifndef MEMBER_CLUSTER_IDENTITY_H
#define MEMBER_CLUSTER_IDENTITY_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"

struct cluster_identity;
struct etcd;
struct etcd_notice;
struct runtime;
struct state;
struct state_etcd;

struct cluster_identity_config {
	/* What was remembered of the etcd of another collective or epoch does not apply. */
	const struct runtime *rt;
	struct state *state;
	bool adopt; /* the administrator accepts etcd as it is now: forget what was remembered */
	void (*held)(void *arg); /* the member was put on hold; from the loop */
	/* Saved with the raft term, see state_old_leases(). */
	bool (*old_leases)(void *arg);
	void *arg;
};

[[nodiscard]] int cluster_identity_new(struct cluster_identity **ret,
	const struct cluster_identity_config *config, struct err *err);
/* Free the etcd client first. NULL is fine. */
void cluster_identity_free(struct cluster_identity *cluster);
/* The cluster that the client must insist on, with its last known revision and raft term; all 0
 * when nothing is remembered. */
const struct state_etcd *cluster_identity_known(const struct cluster_identity *cluster);
/* Call before any function below, with the client that was created from cluster_identity_known()
 * and a key that this member may read. */
void cluster_identity_attach(struct cluster_identity *cluster, struct etcd *etcd, const char *key);
/* Takes and logs what the client reports about its endpoints. */
void cluster_identity_notice(struct cluster_identity *cluster, const struct etcd_notice *notice);
/* The member has applied every change of the prefix up to this revision. */
void cluster_identity_applied(struct cluster_identity *cluster, int64_t revision);
/* A complete listing had this revision, or etcd reported it as its current one: puts the member on
 * hold when it is lower than etcd's revision must be. */
void cluster_identity_listed(struct cluster_identity *cluster, int64_t revision);
/* etcd's contents prove that it was rolled back, whatever its revision is. Copies `why`. */
void cluster_identity_contradicted(struct cluster_identity *cluster, const char *why);
/* Writes the cluster's id, revision and raft term to disk now instead of at the next regular
 * time. */
void cluster_identity_save(struct cluster_identity *cluster);
/* Why the member is on hold; NULL when it is not. */
const char *cluster_identity_why_held(const struct cluster_identity *cluster);
/* Since when the member is on hold, or since the start of the agent; USEC_NEVER: it is not. */
usec_t cluster_identity_held_at(const struct cluster_identity *cluster);

#endif
