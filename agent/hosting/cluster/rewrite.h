/*
 * struct members_rewrite: makes etcd write its voters to the database file again, where etcd 3.6 reads them.
 *
 * Early releases of 3.5 wrote no change of a member there (core/etcd_version.h). Later ones correct an address only when that
 * member starts, so a server that is upgraded after the founder keeps the founder's loopback address. An update of a voter
 * to the address that it already has writes its whole entry on every server. Learners never change their address.
 */
#ifndef CLUSTER_REWRITE_H
#define CLUSTER_REWRITE_H

#include <stddef.h>

#include "base/usec.h"

struct cluster_host_config;
struct etcd_cluster_call;
struct host_record_view;

/* The owner sets `config`, and the rest to 0. */
struct members_rewrite {
	const struct cluster_host_config *config;
	struct etcd_cluster_call *call;
	size_t next; /* in the list of members */
	usec_t retry_at;
};

/* Call it after each change. True: it is under way, and this server's etcd must not be upgraded yet. */
bool members_rewrite_update(struct members_rewrite *rewrite, const struct host_record_view *view);
void members_rewrite_stop(struct members_rewrite *rewrite);

#endif
