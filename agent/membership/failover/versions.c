#include "config.h"
#include "failover/versions.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "model/keys.h"
#include "store/store.h"
#include "wire/json.h"

static enum confluent_version version_in(const struct store_kv *kv)
{
	CLEANUP(json_freep) json *record = NULL;
	const char *version;

	if (!kv || json_parse(kv->value, kv->value_len, &record, NULL) < 0 ||
		json_str(record, "confluent", &version, NULL) < 0)
		return CONFLUENT_UNKNOWN;
	if (text_starts(version, "3."))
		return CONFLUENT_3;
	/* Another program for hardware may report any word. */
	if (*version < '0' || *version > '9')
		return CONFLUENT_UNKNOWN;
	return strverscmp(version, "4") >= 0 ? CONFLUENT_4_OR_LATER : CONFLUENT_UNKNOWN;
}

enum confluent_version versions_of_member(const struct replica *replica, const char *member)
{
	CLEANUP(freep) char *key = xasprintf(KEY_STATUS "%s", member);

	return version_in(replica_get(replica, key));
}

static void mix_revision(const struct store_kv *kv, void *arg)
{
	struct hash_key *sum = arg;

	sum->k0 = hash_bytes(sum, &kv->mod_revision, sizeof(kv->mod_revision));
}

static void mix_version(const struct store_kv *kv, void *arg)
{
	struct hash_key *sum = arg;

	sum->k1 = version_in(kv);
	if (sum->k1 != CONFLUENT_UNKNOWN)
		sum->k0 = hash_bytes(sum, kv->key, kv->key_len);
}

uint64_t versions_checksum(struct versions_watch *watch, const struct replica *replica)
{
	struct hash_key records = {}, versions = {};

	replica_each_below(replica, KEY_STATUS, mix_revision, &records);
	if (records.k0 != watch->records) {
		replica_each_below(replica, KEY_STATUS, mix_version, &versions);
		*watch = (struct versions_watch){records.k0, versions.k0};
	}
	return watch->versions;
}
