/*
 * Makes a certificate from a struct issue, which determines all of its contents but a random
 * serial number. Internal to agent/lib/trust/: cert.c, ca.c and etcd_ca.c use it.
 */
#ifndef TRUST_ISSUE_H
#define TRUST_ISSUE_H

#include <stddef.h>

#include <openssl/evp.h>
#include <openssl/x509.h>

#include "base/err.h"
#include "base/usec.h"

#define ISSUE_SKEW (300 * USEC_PER_SEC) /* how far before now a certificate begins: clocks differ */
#define ISSUE_TIME_MAX                                                                             \
	(253402300799 * USEC_PER_SEC) /* 9999-12-31: without an end (RFC 5280, 4.1.2.5) */
#define ISSUE_SERIAL_LEN 16	      /* bytes */

struct issue {
	const char *subject; /* common name, at most 64 bytes; NULL: none, then a name is needed */
	const unsigned char *serial; /* ISSUE_SERIAL_LEN bytes; NULL: random */
	EVP_PKEY *key;		     /* the public half is the certificate's */
	X509 *issuer;		     /* NULL: self-signed */
	EVP_PKEY *issuer_key;	     /* signs; the same as key when self-signed */
	usec_t not_before;	     /* wall time; cut to whole seconds */
	usec_t not_after;
	bool is_ca;		  /* else: an end certificate for servers and clients */
	const char *const *names; /* alternative names behind the subject, DNS or addresses */
	size_t name_count;
};

/* -EINVAL: a name is invalid, or a time is outside of X.509's range. */
[[nodiscard]] int issue_certificate(const struct issue *order, X509 **ret, struct err *err);

/* Converts libcrypto's time to wall time. */
[[nodiscard]] int issue_time_read(const ASN1_TIME *t, usec_t *ret);

#endif
