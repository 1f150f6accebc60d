/*
 * struct confluent_keys: the keys of an upstream confluent, as confluentdbutil writes them to
 * keys.json, and the secrets in its main.json that they open.
 *
 * A key is one of these texts; each part is base64:
 *
 *     *unencrypted:KEY                       readable by anybody
 *     SALT!NONCE!CIPHERTEXT!TAG!VERSION      protected by a password, AES-128-GCM
 *     SALT!IV!CIPHERTEXT!HMAC                same of older releases, AES-128-CBC and HMAC-SHA256
 *
 * A secret is NONCE!CIPHERTEXT!TAG!VERSION, or IV!CIPHERTEXT!HMAC where it was set under an older
 * release. Only the latter needs the second key, the integrity key, and a database can hold both
 * forms.
 *
 * Secrets are written in the first form only.
 */
#ifndef TRUST_CONFLUENT_KEYS_H
#define TRUST_CONFLUENT_KEYS_H

#include <stddef.h>

#include "base/err.h"

struct confluent_keys;

/* integrity_key and password may be NULL. Stretches the password, which takes a tenth of a second:
 * call it on a worker thread. -EACCES: the password is wrong or missing. -EINVAL: a text is in none
 * of the forms above. */
[[nodiscard]] int confluent_keys_unlock(const char *crypt_key, const char *integrity_key,
	const char *password, struct confluent_keys **ret, struct err *err);
/* Wipes and frees; NULL is fine. */
void confluent_keys_free(struct confluent_keys *keys);

/* Decrypts a secret; *ret is NUL-terminated, and the caller wipes and frees it. -EINVAL: the text
 * is in neither form. -EBADMSG: it does not decrypt with these keys. -ENOKEY: the integrity key is
 * needed and missing. */
[[nodiscard]] int confluent_keys_open(const struct confluent_keys *keys, const char *text,
	char **ret, size_t *ret_len, struct err *err);
/* Encrypts a secret; *ret is new. -EINVAL: the key has not 32 bytes. */
[[nodiscard]] int confluent_keys_seal(const struct confluent_keys *keys, const char *clear,
	size_t len, char **ret, struct err *err);

DEFINE_CLEANUP(struct confluent_keys *, confluent_keys_free)

#endif
