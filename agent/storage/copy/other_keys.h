/*
 * struct other_keys: the keys below the prefix that belong neither to nodes nor to groups (the member registry, the
 * pulse, history, keys of other programs), unparsed and sorted by their bytes.
 *
 * The registry (KEYS_REGISTRY in model/keys.def) and the rest have separate limits, so that keys of
 * other programs can neither fill the memory nor displace the registry. A key past the limit is not kept.
 */
#ifndef COPY_OTHER_KEYS_H
#define COPY_OTHER_KEYS_H

#include <stddef.h>

#include "store/store.h"

struct other_keys;

/* In keys. The registry of ROSTER_MAX members has about 2000. */
#define OTHER_KEYS_REGISTRY_MAX 4096
#define OTHER_KEYS_MAX		16384
/* In bytes, for the registry and for the rest. */
#define OTHER_KEYS_BYTES_MAX ((size_t)32 << 20)

struct other_keys *other_keys_new(void);
/* NULL is fine. */
void other_keys_free(struct other_keys *others);
/* Adds the key or replaces its value; copies kv. False: past the limit, and an earlier value is gone as well. */
bool other_keys_put(struct other_keys *others, const struct store_kv *kv);
void other_keys_delete(struct other_keys *others, const char *key, size_t key_len);
/* NULL: the key is not kept. */
const struct store_kv *other_keys_get(
	const struct other_keys *others, const char *key, size_t key_len);
size_t other_keys_count(const struct other_keys *others);
/* False once a key of the registry was past the limit. */
bool other_keys_whole(const struct other_keys *others);
/* Calls fn for each key that begins with `folder`, in order; "": for all. */
void other_keys_each(const struct other_keys *others, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg);

#endif
