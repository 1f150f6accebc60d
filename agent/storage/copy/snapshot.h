/*
 * struct snapshot: all keys below the prefix at one revision, in memory: nodes and groups as a struct db, the
 * others unparsed. It may be built and freed on any thread, by one at a time.
 */
#ifndef COPY_SNAPSHOT_H
#define COPY_SNAPSHOT_H

#include <stdbool.h>
#include <stdint.h>

#include "copy/other_keys.h"
#include "model/db.h"
#include "store/store.h"

struct worker;

struct snapshot {
	struct db *db;
	struct other_keys *others;
};

struct snapshot *snapshot_new(void);
/* NULL is fine. Freeing a large snapshot blocks the loop for too long: use snapshot_free_on() there. */
void snapshot_free(struct snapshot *snapshot);
/* Frees the snapshot on the worker's thread. NULL is fine. */
void snapshot_free_on(struct worker *worker, struct snapshot *snapshot);
/* Copies kv, whose key is relative to the prefix. -EINVAL: the key or value is invalid, and the db counts it (see
 * db_put()). -ENOSPC: past the limits of copy/other_keys.h, not kept. */
int snapshot_put(struct snapshot *snapshot, const struct store_kv *kv);
/* Returns the key's mod_revision, or 0 if the key does not exist or was not kept. key must be NUL-terminated. */
int64_t snapshot_mod(const struct snapshot *snapshot, const char *key, size_t key_len);
void snapshot_delete(struct snapshot *snapshot, const char *key, size_t key_len);

#endif
