/*
 * Sealed values: secrets are encrypted in etcd, with AES-256-GCM and a key derived from the
 * collective key.
 *
 * The text of a sealed value is "sealed:1:" KEYID ":" and the base64 of nonce, ciphertext and tag.
 * KEYID names the collective key (8 hexadecimal digits, derived from the key). The etcd key,
 * relative to the prefix, and the collective id are associated data, so that a value that was
 * copied to another key does not open. The nonce has 96 random bits, so a key may seal at most 2^32
 * values.
 *
 * A call takes some ten microseconds. Call these functions from the loop's thread only: the loop
 * may change the keys of the agent's bundle.
 */
#ifndef TRUST_SEAL_H
#define TRUST_SEAL_H

#include <stddef.h>

#include "base/err.h"
#include "trust/kdf.h"

#define SEAL_KEY_ID_LEN 8
#define SEAL_VALUE_MAX	((size_t)256 << 10) /* bytes of a value in clear */
#define SEAL_TEXT_MAX	(SEAL_VALUE_MAX / 3 * 4 + 128)

struct bundle;

/* 8 hex digits and a NUL. */
[[nodiscard]] int seal_key_id(const unsigned char collective_key[KDF_KEY_LEN],
	char ret[SEAL_KEY_ID_LEN + 1], struct err *err);
/* True when the text has the form of a sealed value, of whatever key. */
bool seal_is_sealed(const char *text, size_t len);
/* Returns the KEYID of a sealed value. False: the text is not a sealed value. */
bool seal_key_of(const char *text, size_t len, char ret[SEAL_KEY_ID_LEN + 1]);
/* Seals a value with the bundle's current key; the caller frees *ret_text. -EMSGSIZE: longer than
 * SEAL_VALUE_MAX. */
[[nodiscard]] int seal_value(const struct bundle *bundle, const char *etcd_key, const void *value,
	size_t len, char **ret_text, struct err *err);
/* Opens a value that was sealed with any key of the bundle. *ret is NUL-terminated; the caller
 * wipes and frees it. -EINVAL: not a sealed value. -ENOKEY: this member does not have the key.
 * -EBADMSG: the value was changed, or copied from another etcd key. */
[[nodiscard]] int seal_open(const struct bundle *bundle, const char *etcd_key, const char *text,
	size_t len, char **ret, size_t *ret_len, struct err *err);
/* The same with a derived key (KDF_SEAL_KEY) of any collective, for backups. */
[[nodiscard]] int seal_open_with(const unsigned char key[KDF_KEY_LEN], const char *collective,
	const char *etcd_key, const char *text, size_t len, char **ret, size_t *ret_len,
	struct err *err);

#endif
