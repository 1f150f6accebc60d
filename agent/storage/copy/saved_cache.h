/*
 * A cache that may have changes which etcd lacks is saved, not replaced: after a rescue, or when etcd was restored from a
 * backup. `collective restore` reads such a file. Nothing removes it but an administrator.
 *
 * Revisions of two histories can't be compared. So the cache counts as contained in etcd only if etcd has its last change
 * of nodes, groups or users, with the same key, value and revision; if a rescue has restored the cache's own cluster at that
 * revision or a later one; or if the collective has migrated since, which loses nothing.
 */
#ifndef COPY_SAVED_CACHE_H
#define COPY_SAVED_CACHE_H

#include "store/store.h"

#define LAST_CHANGE_KEYS 128 /* of one transaction */

/* Begins as {0}. */
struct last_change {
	int64_t revision;    /* 0: the cache has no nodes, groups or users, and never had */
	uint64_t cluster_id; /* to which that revision belongs; set by the caller */
	uint64_t hashes[LAST_CHANGE_KEYS];
	size_t n;
	unsigned migrated; /* the epoch of the last migration; 0: none */
};

/* Call it for each key of the cache, on any thread. */
void last_change_add(struct last_change *last, const struct store_kv *kv);
/* True: this key of etcd proves that etcd has all changes of the cache. */
bool last_change_is_in(const struct last_change *last, const struct store_kv *kv);

/* "FOLDER/saved-20261223-034512-r4711", new. */
char *saved_cache_path(const char *folder, const struct store_mark *mark);
/* The path of the newest one other than `except`, new; NULL: there is none. Reads a small folder. */
char *saved_cache_find(const char *folder, const char *except);
/* What it is, and how to bring its changes back; new. */
char *saved_cache_advice(const char *path);

#endif
