/*
 * Signs and verifies records in etcd (trust/record.h) with the collective keys of a bundle. A
 * record names the key in its member "under", which the code does not cover; without that member
 * all keys are tried.
 */
#ifndef RECORD_SIGNING_H
#define RECORD_SIGNING_H

#include <stddef.h>

#include "base/err.h"
#include "trust/bundle.h"
#include "trust/record.h"
#include "trust/seal.h"

/* Finds a key of the bundle by its id; *ret is its index for bundle_key_at(). */
bool signing_find(const struct bundle *bundle, const char *id, size_t *ret);

/* Signs with the key at index `which`; 0 is the current one. */
[[nodiscard]] int signing_make(const struct bundle *bundle, size_t which, const char *path,
	const struct record_field *fields, size_t n, char ret_under[SEAL_KEY_ID_LEN + 1],
	char ret_mac[RECORD_MAC_LEN + 1], struct err *err);
/* under: as in the record, or NULL. ret_under: the key that the record is signed with. -EBADMSG:
 * the record was not written by a member. -ENOKEY: it is signed with a key that is not in the
 * bundle. */
[[nodiscard]] int signing_check(const struct bundle *bundle, const char *path,
	const struct record_field *fields, size_t n, const char *under, const char *mac,
	char ret_under[SEAL_KEY_ID_LEN + 1], struct err *err);

#endif
