/*
 * struct ca: the collective's own certificate authority. Every member has the CA's key in its
 * bundle, so that any member can admit a new one, and each can renew its own certificate.
 *
 * The CA's certificate has an EC key on P-384 and the subject "collective CA ID". It may sign end
 * certificates only (path length 0). It is valid for 20 years, longer than the servers live,
 * because a running collective never replaces it. Its validity begins in 1970, so that a wrong
 * clock at the founding does no harm.
 *
 * A member's certificate has the member's name as its subject and first alternative name, followed
 * by the member's addresses. It is for server and client authentication and has a random serial
 * number of 128 bits. It is valid from five minutes before its issue, because clocks differ, for
 * one year, but never longer than the CA.
 */
#ifndef TRUST_CA_H
#define TRUST_CA_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"
#include "trust/privkey.h"

struct ca;

#define CA_LIFE		 (20 * 365 * 86400 * USEC_PER_SEC)
#define CA_CERT_LIFE	 (365 * 86400 * USEC_PER_SEC)
#define CA_ADDRESSES_MAX 32

/* Makes a new CA. collective_id must satisfy bundle_id_valid(); now is wall time. */
[[nodiscard]] int ca_make(struct ca **ret, const char *collective_id, usec_t now, struct err *err);
/* Opens the CA of a bundle. -EINVAL: the key or the certificate is invalid, or is not that of a CA.
 * -EKEYREJECTED: the certificate is for another key. */
[[nodiscard]] int ca_open(
	struct ca **ret, const char *key_pem, const char *cert_pem, struct err *err);
void ca_free(struct ca *ca);

/* *ret is secret; secret_free() it. */
[[nodiscard]] int ca_key_pem(const struct ca *ca, char **ret, struct err *err);
/* The text belongs to the CA. */
const char *ca_cert_pem(const struct ca *ca);

/*
 * Issues a certificate for a request, of which only the public key is used. name must satisfy
 * name_check(). An address is an IPv4 or IPv6 address or a DNS name; repeated ones are left out.
 * -EINVAL: the request, the name or an address is invalid. -EKEYEXPIRED: the CA has expired at
 * `now`. free() *ret_pem.
 */
[[nodiscard]] int ca_issue(const struct ca *ca, const char *csr_pem, const char *name,
	const char *const *addresses, size_t count, usec_t now, char **ret_pem, struct err *err);
/* The same for this server's own key: for the founder's first certificate and for every renewal. */
[[nodiscard]] int ca_renew(const struct ca *ca, const struct privkey *key, const char *name,
	const char *const *addresses, size_t count, usec_t now, char **ret_pem, struct err *err);

DEFINE_CLEANUP(struct ca *, ca_free)

#endif
