/*
 * struct privkey: the private key of a member or of the CA.
 *
 * New keys are EC keys on P-384. An administrator's own key may be an EC key on any named curve or
 * an RSA key of 2048 to 8192 bits. It must be in an unencrypted PEM file (PKCS#8 or an older form);
 * a passphrase is never asked for.
 *
 * The hash of a key identifies a member in the registry. It is "sha256:" and the SHA-256, in
 * lower-case hexadecimal, of the public key (SubjectPublicKeyInfo in DER), as printed by
 *
 *     openssl pkey -in privkey.pem -pubout -outform DER | sha256sum
 *
 * The PEM text is secret: write it with file_replace(…, 0600) and secret_free() it.
 */
#ifndef TRUST_PRIVKEY_H
#define TRUST_PRIVKEY_H

#include "base/err.h"

struct privkey;

#define PRIVKEY_PEM_MAX	    16384 /* bytes of a PEM text that is read */
#define PRIVKEY_PUBLIC_MAX  2048  /* bytes of a public half as text */
#define PRIVKEY_HASH_PREFIX "sha256:"
#define PRIVKEY_HASH_LEN    71 /* with 64 digits behind it */

[[nodiscard]] int privkey_generate(struct privkey **ret, struct err *err);
/* -EINVAL: the text holds no acceptable key; the error says what is accepted. */
[[nodiscard]] int privkey_parse(struct privkey **ret, const char *pem, struct err *err);
/* Wipes and frees; NULL is fine. */
void privkey_free(struct privkey *key);

/* PKCS#8 in PEM; secret_free() *ret. */
[[nodiscard]] int privkey_pem(const struct privkey *key, char **ret, struct err *err);
[[nodiscard]] int privkey_hash(
	const struct privkey *key, char ret[PRIVKEY_HASH_LEN + 1], struct err *err);
/* The public key as base64 of a SubjectPublicKeyInfo in DER; free() *ret. */
[[nodiscard]] int privkey_public(const struct privkey *key, char **ret, struct err *err);
/* True when text is the public key with this hash, in the form of privkey_public(). It only hashes
 * the text and does not parse the key, so that even many junk entries in the registry cost little
 * time. */
bool privkey_public_is(const char *text, const char *hash);
/* True for "sha256:" and 64 lower-case hexadecimal digits. For hashes that are read from the
 * registry. */
bool privkey_hash_valid(const char *hash);

DEFINE_CLEANUP(struct privkey *, privkey_free)

#endif
