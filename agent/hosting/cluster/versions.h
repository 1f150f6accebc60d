/*
 * The versions of the built-in etcd's members, as their servers publish them in etcd/hosts/. A server that is off counts with
 * the version that it ran last, because it returns with that.
 */
#ifndef CLUSTER_VERSIONS_H
#define CLUSTER_VERSIONS_H

#include "core/etcd_version.h"
#include "record/etcd_records.h"

struct replica;

struct etcd_versions cluster_versions(
	const struct replica *replica, const struct etcd_members_record *members);

#endif
