/*
 * Hashes and derived keys: SHA-256, HMAC-SHA256 (RFC 2104) and HKDF-SHA256 (RFC 5869). Every
 * derived key has a purpose, and every purpose has its own label in kdf.c. Therefore keys for
 * different purposes differ, and none reveals anything about another. A label contains a version,
 * and never changes its meaning.
 *
 * Derived keys are secret: mem_wipe() them after use. -EIO means that libcrypto failed or that its
 * policy forbids an algorithm.
 */
#ifndef TRUST_KDF_H
#define TRUST_KDF_H

#include <stddef.h>

#include "base/err.h"

#define KDF_KEY_LEN    32 /* of every derived key, and of the collective key */
#define KDF_HMAC_LEN   32
#define KDF_SHA256_LEN 64 /* in hexadecimal */

enum kdf_purpose {
	KDF_INVITATION_IDENTITY, /* the PSK identity: sent in clear, reveals nothing */
	KDF_INVITATION_KEY,	 /* the PSK */
	KDF_RECORD_KEY,		 /* authenticates the registry's records (trust/record.h) */
	KDF_SEAL_KEY,		 /* seals secret attributes (AES-256-GCM) */
	KDF_KEY_ID,		 /* public name of a collective key (trust/seal.h) */
	KDF_ETCD_CA,		 /* the authority of the collective's own etcd (trust/etcd_ca.h) */
};

/* Derives the key for one purpose from a secret. The key also depends on the context, which may be
 * NULL with length 0; for the collective's keys it is the collective id. */
[[nodiscard]] int kdf_derive(enum kdf_purpose purpose, const void *secret, size_t secret_len,
	const void *context, size_t context_len, unsigned char ret[KDF_KEY_LEN], struct err *err);

/* Derives a key that all members share from the collective key; purpose:
 * KDF_RECORD_KEY, KDF_SEAL_KEY or KDF_ETCD_CA. */
[[nodiscard]] int kdf_collective_key(enum kdf_purpose purpose,
	const unsigned char collective_key[KDF_KEY_LEN], const char *collective_id,
	unsigned char ret[KDF_KEY_LEN], struct err *err);

/* The functions themselves. HKDF returns at most 255 * 32 bytes. */
[[nodiscard]] int kdf_hkdf(const void *secret, size_t secret_len, const void *salt, size_t salt_len,
	const void *info, size_t info_len, void *ret, size_t len, struct err *err);
[[nodiscard]] int kdf_hmac(const void *key, size_t key_len, const void *data, size_t len,
	unsigned char ret[KDF_HMAC_LEN], struct err *err);
/* In lower-case hexadecimal. */
[[nodiscard]] int kdf_sha256_hex(
	const void *data, size_t len, char ret[KDF_SHA256_LEN + 1], struct err *err);

#endif
