/*
 * Requests about the etcd cluster itself: its members, and the care for each of them. For the collective's own etcd.
 *
 * Changes of members are not conditional, and one that timed out may be carried out later. So a change is sent to a
 * second endpoint only if the first has certainly not carried it out, and the caller reads the list again before the
 * next one. The list has every change that was answered before: it follows a linearizable read at the same member.
 *
 * Failures. ETCD_REFUSED is certain; `error` tells refusals apart that will pass:
 * - ETCD_ERROR_UNHEALTHY: a voter does not answer, or has been connected for less than 5 s;
 * - ETCD_ERROR_NOT_IN_SYNC: the learner can't be promoted yet;
 * - ETCD_ERROR_LEARNER, ETCD_ERROR_NO_LEADER and others of etcd_error_passing().
 * ETCD_UNKNOWN: it may have been carried out, or be carried out later.
 */
#ifndef ETCD_CLUSTER_H
#define ETCD_CLUSTER_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/client.h"

#define ETCD_MEMBERS_MAX 16
/* The largest database that a snapshot is made of; etcd itself recommends no more. */
#define ETCD_SNAPSHOT_MAX ((uint64_t)8 << 30)

struct etcd_member {
	uint64_t id;
	char name[64];	  /* "": it has never started */
	char peer[256];	  /* the first peer URL */
	char client[256]; /* the first client URL; "": it has never started */
	bool learner;
};

struct etcd_member_status {
	char version[32];
	uint64_t id, leader; /* leader 0: it knows none */
	uint64_t cluster_id;
	uint64_t raft_term;
	uint64_t raft_index, raft_applied;
	int64_t revision;
	uint64_t size, used; /* bytes of the database, and of what is in use */
	bool learner;
	char errors[256]; /* "NOSPACE", "CORRUPT", "NOSPACE, etcdserver: no leader"; "": none */
};

enum etcd_cluster_kind {
	ETCD_CLUSTER_LIST,
	ETCD_CLUSTER_ADD,	 /* a learner, at url */
	ETCD_CLUSTER_PROMOTE,	 /* id */
	ETCD_CLUSTER_REMOVE,	 /* id */
	ETCD_CLUSTER_UPDATE,	 /* id, to url */
	ETCD_CLUSTER_LEADER,	 /* hands etcd's leadership over to id; at: the present leader */
	ETCD_CLUSTER_STATUS,	 /* of the member at `at`, answered without quorum */
	ETCD_CLUSTER_DEFRAGMENT, /* the member at `at`, which answers nothing else meanwhile */
	ETCD_CLUSTER_COMPACT,	 /* to the revision id */
	ETCD_CLUSTER_ALARMS,
	ETCD_CLUSTER_DISARM, /* ends the alarms of the kind NOSPACE; they return if there still is no space */
};

struct etcd_cluster_request {
	enum etcd_cluster_kind kind;
	uint64_t id;
	const char *url; /* a peer URL */
	const char *
		at; /* client URL to ask, which need not be one of the client's endpoints; NULL: any endpoint */
	usec_t timeout; /* 0: 5 s */
};

struct etcd_cluster_result {
	enum etcd_outcome outcome;  /* ETCD_REFUSED: certainly not carried out */
	enum etcd_error_kind error; /* NONE for ETCD_OK */
	const char *text; /* "" for ETCD_OK; else "https://10.0.0.1:13002: add a member: …" */
	const struct etcd_member *members; /* after LIST, ADD, PROMOTE, REMOVE, UPDATE */
	size_t n;
	uint64_t cluster_id;
	uint64_t added;				 /* after ADD */
	const struct etcd_member_status *status; /* after STATUS */
	const char *alarms; /* after ALARMS and DISARM: "NOSPACE 609…, CORRUPT 0"; "": none */
};

typedef void etcd_cluster_fn(const struct etcd_cluster_result *result, void *arg);

struct etcd_cluster_call;

/* Never fails itself. done is called once, from the loop, unless the call is cancelled before. The result lives until
 * done returns. Cancel it before the client is freed. */
struct etcd_cluster_call *etcd_cluster_ask(struct etcd *etcd,
	const struct etcd_cluster_request *request, etcd_cluster_fn *done, void *arg);
/* NULL is fine. */
void etcd_cluster_cancel(struct etcd_cluster_call *call);

/* Downloads a snapshot of the member at a client URL, which needs no quorum: a file for `snapshot restore`, with its
 * checksum. `data` gets pieces of some 32 KiB, in order; a negative errno ends the download. `done` is called once: rc 0
 * when everything has arrived. Both are called from the loop, and may free the snapshot. */
struct etcd_snapshot;
struct etcd_snapshot_ops {
	int (*data)(const void *data, size_t len, void *arg);
	void (*done)(int rc, const char *why, void *arg);
};
struct etcd_snapshot *etcd_snapshot_new(
	struct etcd *etcd, const char *at, const struct etcd_snapshot_ops *ops, void *arg);
/* Before the client; NULL is fine. Nothing is called any more. */
void etcd_snapshot_free(struct etcd_snapshot *snapshot);
/* For a slow disk: while it holds, no data arrives but a few pieces that are here already. */
void etcd_snapshot_hold(struct etcd_snapshot *snapshot, bool hold);

#endif
