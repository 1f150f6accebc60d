/*
 * struct cluster: a member's part in the collective's own etcd. It connects the modules of this folder:
 *
 *     local        this server's etcd: files and process
 *     first        starting it for a new collective
 *     host         whether this server has an etcd, and as what; host_record tells the leader about it
 *     reach, disk  whether its network and its disk are fit for that
 *     controller   on the leader: who is a member of etcd
 *     endpoints    where this member reaches etcd
 *     silent       without quorum: what this member waits for
 *     opening      for the first joiner: from a private address to one that others reach
 *     snapshots    a daily one
 *     revoked      who is refused
 *
 * It exists while this server is a member of a collective that runs its own etcd.
 */
#ifndef CLUSTER_CLUSTER_H
#define CLUSTER_CLUSTER_H

#include "base/err.h"
#include "identity/runtime.h"
#include "record/etcd_records.h"

/* A member registers before its server's etcd answers. For this time afterwards, a failed poll shows no broken link. */
#define CLUSTER_START_TIME (5 * USEC_PER_SEC)

struct cluster;
struct health;
struct local_etcd;
struct member;
struct orders;
struct peers;
struct peers_state;
struct sm_info;
struct snapshots;

struct cluster_config {
	const struct runtime *rt;
	struct member *member;
	const struct orders *orders;
	struct health *health;
	struct peers *peers;
	struct local_etcd *local;
	bool (*busy)(void *arg); /* a command is about to replace the identity's files */
	/* Called from the loop when cluster_members() has changed. It may free the cluster. */
	void (*members_changed)(void *arg);
	void *arg;
};

struct cluster *cluster_new(const struct cluster_config *config);
/* etcd goes on. NULL is fine. */
void cluster_free(struct cluster *cluster);
/* Call it after any change of the membership, the database, the configuration or this server's etcd. */
void cluster_changed(struct cluster *cluster);

/* Another server has reached this one at `address`: a private etcd moves there. 0: there is nothing to do. 1: the
 * move has begun, and done is called once, from the loop; call cluster_end_opening() then. */
typedef void cluster_done_fn(int rc, const char *why, void *arg);
[[nodiscard]] int cluster_open(struct cluster *cluster, const char *address, cluster_done_fn *done,
	void *arg, struct err *err);
void cluster_end_opening(struct cluster *cluster);

/* etcd's members as this member knows them; n is 0 before anything is known. */
const struct etcd_members_record *cluster_members(const struct cluster *cluster);
/* What this server's etcd has; the rest stays as it is. */
void cluster_state(const struct cluster *cluster, struct peers_state *ret);
/* For `collective show -v`: what the leader does or waits for. */
void cluster_info(const struct cluster *cluster, struct sm_info *ret);
/* Without quorum: which servers are missing, with the remedy; "": nothing is known of that. */
const char *cluster_waits_for(const struct cluster *cluster);
const struct snapshots *cluster_snapshots(const struct cluster *cluster);
/* At which this server's etcd listens, or a new one would. */
const char *cluster_address(const struct cluster *cluster);
/* See cluster_host_is_archiving(). */
bool cluster_is_archiving(const struct cluster *cluster);
bool cluster_etcd_runs(const struct cluster *cluster);
/* What is wrong with this server's etcd; "": nothing. */
const char *cluster_trouble(const struct cluster *cluster);

#endif
