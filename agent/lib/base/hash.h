/*
 * SipHash-2-4 (Aumasson, Bernstein): a fast keyed hash. With a random key, an attacker who can
 * choose the names in a hash table cannot cause collisions. With a fixed key it is a checksum, which
 * detects damage on the disk but no attack.
 */
#ifndef BASE_HASH_H
#define BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

struct hash_key {
	uint64_t k0, k1;
};

uint64_t hash_bytes(const struct hash_key *key, const void *data, size_t len);

#endif
