/*
 * Certificate requests (PKCS#10, PEM). With its request a joiner sends its public key and proves
 * that it has the private one. Everything else in a request is ignored: the issuer decides on
 * subject, names, usage and validity (trust/ca.h).
 */
#ifndef TRUST_CSR_H
#define TRUST_CSR_H

#include "base/err.h"
#include "trust/privkey.h"

#define CSR_PEM_MAX 16384 /* bytes */

/* free() *ret_pem. */
[[nodiscard]] int csr_make(
	const struct privkey *key, const char *name, char **ret_pem, struct err *err);

/* Checks that the text is one request, that its key is acceptable (trust/privkey.h), and that it is
 * signed with that key. *ret_hash, if not NULL, gets the hash of the key. -EINVAL: not a request,
 * text around it, or an unacceptable key. -EKEYREJECTED: the signature is wrong. */
[[nodiscard]] int csr_check(const char *pem, char ret_hash[PRIVKEY_HASH_LEN + 1], struct err *err);

/* The public key in a request that csr_check() accepts, in the form of privkey_public(). */
[[nodiscard]] int csr_public(const char *pem, char **ret, struct err *err);

#endif
