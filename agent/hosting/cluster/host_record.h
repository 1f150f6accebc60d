/*
 * struct host_record: tells the leader, in etcd/hosts/NAME, what it has to know of this server: which etcd it has, and
 * whether its network and its disk are fit for one. After a rescue of this server it also writes etcd/rescued.
 */
#ifndef CLUSTER_HOST_RECORD_H
#define CLUSTER_HOST_RECORD_H

#include <stdint.h>

#include "cluster/local.h"
#include "record/etcd_records.h"

struct cluster_host_config;
struct host_record;

/* Copies config. Its `changed` asks for host_record_update(). */
struct host_record *host_record_new(const struct cluster_host_config *config);
/* NULL is fine. */
void host_record_free(struct host_record *record);

struct host_record_view {
	const struct local_etcd_facts *facts;
	const struct etcd_members_record *members;
	const struct etcd_versions *versions; /* of those */
	const char *paused;		      /* see struct host_attempts */
	const char *address;
	uint64_t id;   /* of this server on the list; 0: it is not there */
	uint64_t lost; /* see struct etcd_host_record */
};
/* Call it again and again. */
void host_record_update(struct host_record *record, const struct host_record_view *view);

#endif
