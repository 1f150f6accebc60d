/*
 * struct invalid_keys: the keys below the prefix that cannot be used, because they are malformed or
 * were not written by a member. It lets each of them be logged once, however often it is listed,
 * and again only after it has changed; `show -v` reports how many there are.
 *
 * For a listing call invalid_keys_begin(), then _add() for each invalid key, then
 * invalid_keys_end(). For a single change call _add() or _remove().
 */
#ifndef COPY_INVALID_KEYS_H
#define COPY_INVALID_KEYS_H

#include <stddef.h>
#include <stdint.h>

struct invalid_keys;

#define INVALID_KEYS_MAX 256 /* further keys are ignored */

struct invalid_keys *invalid_keys_new(void);
void invalid_keys_free(struct invalid_keys *invalid);
/* Starts a listing. invalid_keys_end() forgets the keys that were not added since. */
void invalid_keys_begin(struct invalid_keys *invalid);
void invalid_keys_end(struct invalid_keys *invalid);
/* True: the key is new or has changed since it was added last, so it should be logged. */
bool invalid_keys_add(struct invalid_keys *invalid, const char *key, int64_t mod_revision);
/* The key was deleted or is valid now. A key that was never added is fine. */
void invalid_keys_remove(struct invalid_keys *invalid, const char *key);
size_t invalid_keys_count(const struct invalid_keys *invalid);

#endif
