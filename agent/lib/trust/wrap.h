/*
 * Wrapped keys: a collective key encrypted for one member, which opens it with its private key.
 *
 * The text is the base64 of a carrier, which transports a shared secret, and of the encrypted key.
 * For a receiver with an EC key the carrier is an ephemeral public key on the same curve (ECDH);
 * for one with an RSA key it is 32 random bytes, encrypted with RSA-OAEP (SHA-256). HKDF-SHA256 of
 * the shared secret, the context, the receiver's key and the carrier gives a key for AES-256-GCM,
 * which is used once. A text therefore opens for one member and in one context only.
 *
 * Anybody who knows the member's public key can wrap a key for it. The record that contains the
 * wrapped key authenticates its origin (identity/keyring.h).
 */
#ifndef TRUST_WRAP_H
#define TRUST_WRAP_H

#include "base/err.h"
#include "trust/kdf.h"
#include "trust/privkey.h"

#define WRAP_TEXT_MAX 2048 /* bytes; an RSA key of 8192 bits needs some 1500 */

/* receiver: the public key in the form of privkey_public(). The caller frees *ret_text. -EINVAL:
 * the public key is not acceptable. */
[[nodiscard]] int wrap_key(const char *receiver, const char *context,
	const unsigned char key[KDF_KEY_LEN], char **ret_text, struct err *err);
/* The caller wipes ret. -EINVAL: not a wrapped key. -EBADMSG: it was changed, or is for another
 * member or context. */
[[nodiscard]] int wrap_open(const struct privkey *receiver, const char *context, const char *text,
	unsigned char ret[KDF_KEY_LEN], struct err *err);

#endif
