/*
 * Helpers for libcrypto: its errors as struct err, clean-up of its objects at the end of a scope,
 * reading and writing PEM with size limits, and AES-256-GCM. Internal to agent/lib/trust/.
 */
#ifndef TRUST_OSSL_H
#define TRUST_OSSL_H

#include <stddef.h>

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include "base/buf.h"
#include "base/err.h"
#include "trust/kdf.h"
#include "trust/privkey.h"

DEFINE_CLEANUP(BIO *, BIO_free)
DEFINE_CLEANUP(EVP_PKEY *, EVP_PKEY_free)
DEFINE_CLEANUP(EVP_CIPHER_CTX *, EVP_CIPHER_CTX_free)
DEFINE_CLEANUP(X509 *, X509_free)
DEFINE_CLEANUP(X509_REQ *, X509_REQ_free)
DEFINE_CLEANUP(GENERAL_NAMES *, GENERAL_NAMES_free)

/* Sets err to the formatted text, followed by the first error in libcrypto's queue, and empties the
 * queue. Returns rc. */
int ossl_error(struct err *err, int rc, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Opens a text of at most max bytes for reading; `what` names it in errors. -EMSGSIZE: it is
 * longer. */
[[nodiscard]] int ossl_reader(
	BIO **ret, const char *text, size_t max, const char *what, struct err *err);
/* Returns everything that was written to a memory BIO; the caller frees it. */
char *ossl_written(BIO *out);

[[nodiscard]] int ossl_read_certificate(X509 **ret, const char *pem, struct err *err);
[[nodiscard]] int ossl_write_certificate(char **ret, X509 *cert, struct err *err);

/* Checks that the key is of an accepted kind (trust/privkey.h). */
[[nodiscard]] int ossl_check_public(EVP_PKEY *key, struct err *err);
/* The hash that trust/privkey.h defines. */
[[nodiscard]] int ossl_hash_public(EVP_PKEY *key, char ret[PRIVKEY_HASH_LEN + 1], struct err *err);

/* Writes and reads a public key in the form of privkey_public(). Reading also calls
 * ossl_check_public(). */
[[nodiscard]] int ossl_write_public(EVP_PKEY *key, char **ret, struct err *err);
[[nodiscard]] int ossl_read_public(EVP_PKEY **ret, const char *text, struct err *err);

#define OSSL_NONCE_LEN 12
#define OSSL_TAG_LEN   16

/* AES-256-GCM for len bytes of clear text. The ciphertext is followed by its tag of OSSL_TAG_LEN
 * bytes: ossl_encrypt() writes the tag, ossl_decrypt() verifies it. The associated data may be
 * empty. -EBADMSG: the tag is wrong. */
[[nodiscard]] int ossl_encrypt(const unsigned char key[KDF_KEY_LEN],
	const unsigned char nonce[OSSL_NONCE_LEN], const struct buf *associated, const void *clear,
	size_t len, unsigned char *ret, struct err *err);
[[nodiscard]] int ossl_decrypt(const unsigned char key[KDF_KEY_LEN],
	const unsigned char nonce[OSSL_NONCE_LEN], const struct buf *associated,
	const unsigned char *sealed, size_t len, unsigned char *ret, struct err *err);

/* The result belongs to the key. */
EVP_PKEY *privkey_pkey(const struct privkey *key);
/* Reads and checks a request, as csr_check() does. */
[[nodiscard]] int csr_open(X509_REQ **ret, const char *pem, struct err *err);

/* Adds a subject alternative name. -EINVAL: it is neither a DNS name nor an address. */
[[nodiscard]] int ossl_add_name(GENERAL_NAMES *names, const char *name, struct err *err);

#endif
