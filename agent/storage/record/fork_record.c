#include "config.h"
#include "record/fork_record.h"

#include <string.h>

#include "model/keys.h"
#include "record/migration_record.h"
#include "wire/fields.h"

#define RECORD_MAX 1024
#define ADOPTIONS  65536 /* in one epoch */

static const struct field fork_fields[] = {
	FIELD(struct fork_record, generation, "generation", FIELD_COUNT64, FIELD_REQUIRED),
	FIELD(struct fork_record, source.generation, "source_generation", FIELD_COUNT64,
		FIELD_REQUIRED),
	FIELD(struct fork_record, source.revision, "source", FIELD_COUNT64, FIELD_REQUIRED),
	FIELD(struct fork_record, known.generation, "known_generation", FIELD_COUNT64,
		FIELD_REQUIRED),
	FIELD(struct fork_record, known.revision, "known", FIELD_COUNT64, FIELD_REQUIRED),
	FIELD(struct fork_record, settled, "settled", FIELD_COUNT64, FIELD_REQUIRED),
	FIELD(struct fork_record, open, "open", FIELD_BOOL, FIELD_SPARSE),
	{NULL},
};

char *fork_record_encode(const struct fork_record *record)
{
	return fields_encode(fork_fields, record, RECORD_MAX);
}

int fork_place_compare(struct fork_place a, struct fork_place b)
{
	if (a.generation != b.generation)
		return a.generation < b.generation ? -1 : 1;
	if (a.revision != b.revision)
		return a.revision < b.revision ? -1 : 1;
	return 0;
}

int64_t fork_generation(int64_t epoch)
{
	return MIN(epoch, INT32_MAX) * ADOPTIONS;
}

static bool key_starts(const struct store_kv *kv, const char *name)
{
	return kv->key_len >= strlen(name) && memcmp(kv->key, name, strlen(name)) == 0;
}

static bool key_is(const struct store_kv *kv, const char *name)
{
	return kv->key_len == strlen(name) && key_starts(kv, name);
}

void fork_facts_add(struct fork_facts *facts, const struct store_kv *kv)
{
	struct migration_origin origin;
	struct fork_record fork;
	int64_t generation = 0;

	if (key_starts(kv, KEY_WRITES)) {
		facts->place.revision = MAX(facts->place.revision, kv->mod_revision);
	} else if (key_is(kv, KEY_ETCD_ORIGIN)) {
		if (migration_origin_decode(&origin, kv->value, kv->value_len, NULL) == 0)
			generation = fork_generation(origin.epoch);
	} else if (key_is(kv, KEY_ETCD_RESCUED)) {
		if (etcd_rescued_decode(&facts->rescued, kv->value, kv->value_len, NULL) == 0)
			generation = fork_generation(facts->rescued.epoch);
	} else if (key_is(kv, KEY_ETCD_FORK)) {
		facts->fork_mod = kv->mod_revision;
		if (fields_decode(fork_fields, &fork, sizeof(fork), kv->value, kv->value_len,
			    RECORD_MAX, NULL) == 0 &&
			fork.generation < fork_generation(INT32_MAX) + ADOPTIONS) {
			facts->fork = fork;
			generation = fork.generation;
		}
	}
	facts->place.generation = MAX(facts->place.generation, generation);
}

bool fork_find(struct fork_record *ret, const struct fork_facts *etcd,
	const struct fork_facts *cache, uint64_t cluster_id)
{
	const int64_t generation = etcd->place.generation;
	const struct fork_place source = {cache->place.generation, etcd->rescued.revision};

	if (generation <= cache->place.generation)
		return false;
	if (etcd->fork.generation == generation) {
		*ret = etcd->fork;
		return true;
	}
	/* A rescue from the newest data that it could find has only written etcd/rescued. */
	if (fork_generation(etcd->rescued.epoch) != generation ||
		etcd->rescued.cluster_id != cluster_id)
		return false;
	*ret = (struct fork_record){.generation = generation,
		.source = source,
		.known = source,
		.settled = source.revision};
	return true;
}
