#include "config.h"
#include "cluster/versions.h"

#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "model/keys.h"

struct versions_reader {
	const struct etcd_members_record *members;
	struct etcd_versions versions;
};

static void versions_on_host(const struct store_kv *kv, void *arg)
{
	struct versions_reader *reader = arg;
	const size_t folder = sizeof(KEY_ETCD_HOSTS) - 1;
	CLEANUP(freep) char *name = xstrndup(kv->key + folder, kv->key_len - folder);
	struct etcd_host_record host;

	for (size_t i = 0; i < reader->members->n; i++) {
		if (text_eq(reader->members->at[i].host, name) &&
			etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0)
			etcd_versions_add(&reader->versions, host.running);
	}
}

struct etcd_versions cluster_versions(
	const struct replica *replica, const struct etcd_members_record *members)
{
	struct versions_reader reader = {.members = members};

	replica_each_below(replica, KEY_ETCD_HOSTS, versions_on_host, &reader);
	return reader.versions;
}
