/*
 * struct cluster_hosts: the members of the collective as servers that can run etcd, for the decisions of the leader
 * (core/voters.h). It is made from the registry and from what each member writes to etcd/hosts/.
 */
#ifndef CLUSTER_HOSTS_H
#define CLUSTER_HOSTS_H

#include <stddef.h>

#include "base/usec.h"
#include "core/roster.h"
#include "core/voters.h"
#include "etcd/health.h"
#include "record/etcd_records.h"

struct member;

/* A server whose learner was given up. */
struct cluster_given_up {
	char name[NAME_MAX_LEN + 1];
	usec_t at;
};

struct cluster_hosts {
	unsigned epoch;				    /* of the bundle, set by the owner */
	struct voters_host at[ROSTER_MAX];	    /* sorted by name */
	char runs[ROSTER_MAX][ETCD_RECORD_RUN_MAX]; /* identify their running etcds */
	size_t n;
	struct cluster_given_up given_up[ETCD_MEMBERS_MAX]; /* the latest ones */
	size_t n_given_up;
	uint64_t inputs; /* a hash of what `at` was made from; 0: it has to be made again */
};

/* Reads everything anew but given_up, if any of it has changed. */
void cluster_hosts_read(struct cluster_hosts *hosts, struct member *member,
	const struct etcd_seen *members, size_t n);
/* The host that runs this member of etcd; VOTERS_NOWHERE: none does. */
size_t cluster_hosts_of(const struct cluster_hosts *hosts, const struct etcd_member *member);
/* Its learner was given up now, see voters_host.failed_at; or it works again. */
void cluster_hosts_give_up(struct cluster_hosts *hosts, size_t host, usec_t now);
void cluster_hosts_forgive(struct cluster_hosts *hosts, size_t host);

#endif
