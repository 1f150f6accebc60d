/*
 * struct cluster_endpoints: keeps the endpoints of this member's etcd client, and those in its bundle, at the voters of
 * the collective's own etcd. This server's own etcd comes first. Nothing is interrupted when they change.
 */
#ifndef CLUSTER_ENDPOINTS_H
#define CLUSTER_ENDPOINTS_H

#include "identity/runtime.h"
#include "record/etcd_records.h"

struct cluster_endpoints;
struct host_address;
struct member;

struct cluster_endpoints_config {
	const struct runtime *rt;
	struct member *member;
	bool (*busy)(void *arg); /* a command is about to replace the identity's files */
	void *arg;
};

struct cluster_endpoints *cluster_endpoints_new(const struct cluster_endpoints_config *config);
/* NULL is fine. */
void cluster_endpoints_free(struct cluster_endpoints *endpoints);
void cluster_endpoints_update(struct cluster_endpoints *endpoints,
	const struct etcd_members_record *members, const struct host_address *address);
/* For a moment at which the list in etcd can't be current: this server's etcd is the only one, and moves to address. */
void cluster_endpoints_move(struct cluster_endpoints *endpoints, const char *address);

#endif
