#include "config.h"
#include "failover/bmc_reach.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange.h"
#include "noderange/noderange_list.h"

struct reach_member {
	bool has_record;
	struct reach_record record;
	uint32_t *entries; /* by node: 1 + the index in record.networks; 0: it is not listed */
};

struct bmc_reach {
	struct reach_member *members;
	size_t n;
	size_t nodes; /* all their numbers are below this */
};

/* Members that have lost the same network list the same noderange, which is evaluated only once. */
struct ranges {
	struct noderange_list texts;
	struct bitset *nodes; /* by the number of the text */
};

bool bmc_reach_read(const struct replica *replica, const char *member, struct reach_record *ret)
{
	CLEANUP(freep) char *key = xasprintf(KEY_REACH "%s", member);
	const struct store_kv *kv = replica_get(replica, key);

	*ret = (struct reach_record){};
	return kv && reach_record_decode(ret, kv->value, kv->value_len);
}

/* A record may list a node that has just been deleted. */
static bool ignore_missing(const void *arg UNUSED, const char *name UNUSED)
{
	return true;
}

/* Returns the nodes of the entry, valid until the next call. NULL: it is invalid. */
static const struct bitset *ranges_evaluate(
	struct ranges *ranges, const struct db *db, const struct reach_network *network)
{
	struct noderange_source source = db_noderange_source(db);
	const size_t known = ranges->texts.n;
	struct err err;
	uint32_t i;

	if (noderange_list_add(&ranges->texts, network->nodes, strlen(network->nodes), &i) < 0)
		return NULL;
	if (i < known)
		return &ranges->nodes[i];
	ranges->nodes = xgrow(ranges->nodes, known, sizeof(*ranges->nodes));
	ranges->nodes[i] = (struct bitset){};
	source.missing = ignore_missing;
	if (noderange_evaluate(&source, network->nodes, &ranges->nodes[i], &err) < 0)
		return NULL;
	return &ranges->nodes[i];
}

static void ranges_done(struct ranges *ranges)
{
	for (size_t i = 0; i < ranges->texts.n; i++)
		bitset_done(&ranges->nodes[i]);
	free(ranges->nodes);
	noderange_list_done(&ranges->texts);
}

static void bmc_reach_index_nodes(
	struct reach_member *member, struct ranges *ranges, const struct db *db, size_t nodes)
{
	member->entries = xcalloc(nodes + 1, sizeof(*member->entries));
	for (uint32_t i = 0; i < member->record.n; i++) {
		const struct bitset *listed =
			ranges_evaluate(ranges, db, &member->record.networks[i]);
		uint32_t node;

		if (!listed)
			continue;
		bitset_foreach (node, listed)
			member->entries[node] = i + 1;
	}
}

struct bmc_reach *bmc_reach_new(const struct replica *replica, const char *const *members, size_t n)
{
	const struct db *db = replica_db(replica);
	struct bmc_reach *reach = xcalloc(1, sizeof(*reach));
	CLEANUP(ranges_done) struct ranges ranges = {};

	reach->members = xcalloc(n + 1, sizeof(*reach->members));
	reach->n = n;
	reach->nodes = db_nodes(db)->n * 64;
	for (size_t i = 0; i < n; i++) {
		struct reach_member *member = &reach->members[i];

		member->has_record = bmc_reach_read(replica, members[i], &member->record);
		if (member->record.n)
			bmc_reach_index_nodes(member, &ranges, db, reach->nodes);
	}
	return reach;
}

void bmc_reach_free(struct bmc_reach *reach)
{
	if (!reach)
		return;
	for (size_t i = 0; i < reach->n; i++) {
		reach_record_done(&reach->members[i].record);
		free(reach->members[i].entries);
	}
	free(reach->members);
	free(reach);
}

const struct reach_record *bmc_reach_record_of(const struct bmc_reach *reach, uint32_t member)
{
	if (member >= reach->n || !reach->members[member].has_record)
		return NULL;
	return &reach->members[member].record;
}

const struct reach_network *bmc_reach_network_of(
	const struct bmc_reach *reach, uint32_t member, uint32_t node)
{
	const struct reach_record *record = bmc_reach_record_of(reach, member);
	uint32_t entry;

	if (!record || !record->n || node >= reach->nodes)
		return NULL;
	entry = reach->members[member].entries[node];
	return entry ? &record->networks[entry - 1] : NULL;
}

enum reach_state bmc_reach_of(const struct bmc_reach *reach, uint32_t member, uint32_t node)
{
	const struct reach_record *record = bmc_reach_record_of(reach, member);
	const struct reach_network *network = bmc_reach_network_of(reach, member, node);

	if (!record)
		return REACH_UNKNOWN;
	if (network && network->state >= REACH_LOST)
		return network->state;
	if (record->probing)
		return REACH_PROBING;
	return network ? network->state : REACH_OK;
}

bool bmc_reach_is_plain(const struct bmc_reach *reach)
{
	for (size_t i = 0; i < reach->n; i++) {
		if (reach->members[i].record.probing || reach->members[i].record.n)
			return false;
	}
	return true;
}

static void mix_record(const struct store_kv *kv, void *arg)
{
	struct hash_key *sum = arg;

	sum->k0 = hash_bytes(sum, &kv->mod_revision, sizeof(kv->mod_revision));
}

uint64_t bmc_reach_checksum(const struct replica *replica)
{
	struct hash_key sum = {};

	replica_each_below(replica, KEY_REACH, mix_record, &sum);
	return sum.k0;
}
