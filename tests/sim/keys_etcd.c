#include "config.h"
#include "tests/sim/keys_etcd.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "model/db.h"
#include "model/deployment.h"

const char *const node_names[NODES] = {"n1", "n2", "n3", "n4", "n5", "n6"};

void node_log_add(struct node_log *log, struct version version)
{
	log->versions = xgrow(log->versions, log->n, sizeof(*log->versions));
	log->versions[log->n++] = version;
}

struct version node_log_at(const struct node_log *log, int node, int64_t revision)
{
	for (size_t i = log->n; i-- > 0;) {
		if (log->versions[i].node == node && log->versions[i].revision <= revision)
			return log->versions[i];
	}
	return (struct version){.node = node, .rack = NO_RACK};
}

static void cache_put(
	struct cache *cache, int node, const char *attribute, const char *value, int64_t revision)
{
	CLEANUP(freep) char *key = xasprintf("nodes/%s/%s", node_names[node], attribute);

	if (db_put(cache->db, key, strlen(key), value, strlen(value), revision, NULL) < 0)
		abort();
}

static void cache_apply(struct cache *cache, const struct version *v)
{
	char candidates[32] = "", hash[32] = "";

	if (v->rack != NO_RACK)
		snprintf(candidates, sizeof(candidates), "mgt1,mgt%d", v->rack + 1);
	if (v->key)
		snprintf(hash, sizeof(hash), "$5$salt$%" PRId64, v->key);
	cache_put(cache, v->node, "groups", "", 1);
	cache_put(cache, v->node, DB_CANDIDATES, candidates, v->revision);
	cache_put(cache, v->node, APIKEY_HASH, hash, v->key);
	cache_put(cache, v->node, APIKEY_ARMED, v->armed ? "once" : "", v->order);
	cache_put(cache, v->node, DEPLOYMENT_PENDING, v->pending ? "el9" : "", v->order);
	cache_put(cache, v->node, DEPLOYMENT_STAGED, v->pending ? "" : "el9", v->revision);
}

void cache_feed(struct cache *cache, const struct node_log *log, int64_t revision)
{
	for (; cache->fed < log->n && log->versions[cache->fed].revision <= revision; cache->fed++)
		cache_apply(cache, &log->versions[cache->fed]);
	db_set_revision(cache->db, revision);
}

uint32_t cache_node(const struct cache *cache, int node)
{
	uint32_t number;

	if (!db_node_find(cache->db, node_names[node], &number))
		abort();
	return number;
}
