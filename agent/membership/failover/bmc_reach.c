#include "config.h"
#include "failover/bmc_reach.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "model/db.h"
#include "model/keys.h"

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

bool bmc_reach_read(const struct replica *replica, const char *member, struct reach_record *ret)
{
	CLEANUP(freep) char *key = xasprintf(KEY_REACH "%s", member);
	const struct store_kv *kv = replica_get(replica, key);

	*ret = (struct reach_record){};
	return kv && reach_record_decode(ret, kv->value, kv->value_len);
}

static void bmc_reach_index_nodes(struct reach_member *member, const struct db *db, size_t nodes)
{
	member->entries = xcalloc(nodes + 1, sizeof(*member->entries));
	for (uint32_t i = 0; i < member->record.n; i++) {
		CLEANUP(freep) char *names = xstrdup(member->record.networks[i].nodes);
		char *rest = names;
		uint32_t node;

		for (const char *name; (name = text_take_word(&rest, ","));) {
			if (db_node_find(db, name, &node))
				member->entries[node] = i + 1;
		}
	}
}

struct bmc_reach *bmc_reach_new(const struct replica *replica, const char *const *members, size_t n)
{
	const struct db *db = replica_db(replica);
	struct bmc_reach *reach = xcalloc(1, sizeof(*reach));

	reach->members = xcalloc(n + 1, sizeof(*reach->members));
	reach->n = n;
	reach->nodes = db_nodes(db)->n * 64;
	for (size_t i = 0; i < n; i++) {
		struct reach_member *member = &reach->members[i];

		member->has_record = bmc_reach_read(replica, members[i], &member->record);
		if (member->record.n)
			bmc_reach_index_nodes(member, db, reach->nodes);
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
