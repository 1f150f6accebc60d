#include "config.h"
#include "copy/saved_cache.h"

#include <dirent.h>
#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "io/clock.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/migration_record.h"

#define SAVED "saved-"

static bool key_is(const struct store_kv *kv, const char *name)
{
	return kv->key_len == strlen(name) && memcmp(kv->key, name, kv->key_len) == 0;
}

static uint64_t hash_of(const struct store_kv *kv)
{
	struct hash_key key = {1, 2};

	key = (struct hash_key){hash_bytes(&key, kv->key, kv->key_len), 2};
	return hash_bytes(&key, kv->value, kv->value_len);
}

/* 0: it is another key. */
static unsigned migration_epoch(const struct store_kv *kv)
{
	struct migration_origin origin;

	if (!key_is(kv, KEY_ETCD_ORIGIN) ||
		migration_origin_decode(&origin, kv->value, kv->value_len, NULL) < 0)
		return 0;
	return origin.epoch;
}

void last_change_add(struct last_change *last, const struct store_kv *kv)
{
	unsigned epoch = migration_epoch(kv);

	if (epoch)
		last->migrated = epoch;
	if (kv->mod_revision < last->revision || !keys_has_flag(kv->key, kv->key_len, KEYS_EDITED))
		return;
	if (kv->mod_revision > last->revision)
		last->n = 0;
	last->revision = kv->mod_revision;
	if (last->n < LAST_CHANGE_KEYS)
		last->hashes[last->n++] = hash_of(kv);
}

static bool was_rescued(const struct last_change *last, const struct store_kv *kv)
{
	struct etcd_rescued_record rescued;

	return key_is(kv, KEY_ETCD_RESCUED) &&
	       etcd_rescued_decode(&rescued, kv->value, kv->value_len, NULL) == 0 &&
	       rescued.cluster_id == last->cluster_id && rescued.revision >= last->revision;
}

bool last_change_is_in(const struct last_change *last, const struct store_kv *kv)
{
	uint64_t hash;

	if (migration_epoch(kv) > last->migrated || was_rescued(last, kv))
		return true;
	if (kv->mod_revision != last->revision)
		return false;
	hash = hash_of(kv);
	for (size_t i = 0; i < last->n; i++) {
		if (last->hashes[i] == hash)
			return true;
	}
	return false;
}

char *saved_cache_path(const char *folder, const struct store_mark *mark)
{
	char stamp[NUM_STAMP_MAX];

	return xasprintf("%s/" SAVED "%s-r%" PRId64, folder, num_format_stamp(mark->wall, stamp),
		mark->revision);
}

static int saved_cache_select(const struct dirent *entry)
{
	return text_starts(entry->d_name, SAVED);
}

char *saved_cache_find(const char *folder, const char *except)
{
	CLEANUP(freep) struct dirent **found = NULL;
	int n = file_scan_dated(folder, SAVED, saved_cache_select, clock_wall(), &found);
	char *newest = NULL;

	for (int i = n - 1; i >= 0; i--) {
		CLEANUP(freep) char *path = file_join(folder, found[i]->d_name);

		if (!newest && !text_eq(path, except))
			newest = TAKE(path);
		free(found[i]);
	}
	return newest;
}

char *saved_cache_advice(const char *path)
{
	return xasprintf(
		"this server's cache from before etcd was replaced may have changes that the "
		"database lacks. To recover them: collective restore --merge %s (--replace repeats "
		"deletions, too). Later changes stay. Remove the file when it is not needed",
		path);
}
