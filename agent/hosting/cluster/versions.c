#include "config.h"
#include "cluster/versions.h"

#include <string.h>

#include "base/mem.h"
#include "copy/replica.h"
#include "model/keys.h"

struct versions_reader {
	size_t key_len;
	struct etcd_versions versions;
};

static void versions_on_host(const struct store_kv *kv, void *arg)
{
	struct versions_reader *reader = arg;
	struct etcd_host_record host;

	if (kv->key_len == reader->key_len &&
		etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0)
		etcd_versions_add(&reader->versions, host.running);
}

struct etcd_versions cluster_versions(
	const struct replica *replica, const struct etcd_members_record *members)
{
	struct versions_reader reader = {.key_len = 0};

	for (size_t i = 0; i < members->n; i++) {
		CLEANUP(freep) char *key = xasprintf(KEY_ETCD_HOSTS "%s", members->at[i].host);

		reader.key_len = strlen(key);
		replica_each_below(replica, key, versions_on_host, &reader);
	}
	return reader.versions;
}
