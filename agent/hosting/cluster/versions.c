#include "config.h"
#include "cluster/versions.h"

#include "base/mem.h"
#include "copy/replica.h"
#include "model/keys.h"

struct etcd_versions cluster_versions(
	const struct replica *replica, const struct etcd_members_record *members)
{
	struct etcd_versions versions = {0};

	for (size_t i = 0; i < members->n; i++) {
		CLEANUP(freep) char *key = xasprintf(KEY_ETCD_HOSTS "%s", members->at[i].host);
		const struct store_kv *kv = replica_get(replica, key);
		struct etcd_host_record host;

		if (kv && etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0)
			etcd_versions_add(&versions, host.running);
	}
	return versions;
}
