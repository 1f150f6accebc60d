/*
 * struct cert: the contents of a certificate. This module also checks a certificate against a key
 * and a CA, and makes the self-signed certificate of a standalone server. Certificates are passed
 * as PEM texts; if a text holds several certificates, the first one is used.
 */
#ifndef TRUST_CERT_H
#define TRUST_CERT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/usec.h"
#include "trust/privkey.h"

#define CERT_PEM_MAX   65536 /* bytes of a PEM text that is read */
#define CERT_NAMES_MAX 64    /* subject alternative names that are read */

struct cert {
	char *subject; /* common name; "" when it has none */
	char **names;  /* subject alternative names: DNS names and addresses as text */
	size_t name_count;
	char *serial;	   /* lower-case hex, no leading zeros but for "0" */
	usec_t not_before; /* wall time, whole seconds */
	usec_t not_after;
	bool is_ca;
	char hash[PRIVKEY_HASH_LEN + 1]; /* of its public key */
};

/* -EINVAL when the text holds no certificate that can be read. */
[[nodiscard]] int cert_parse(struct cert **ret, const char *pem, struct err *err);
void cert_free(struct cert *cert);

/* Appends the certificate in DER. */
[[nodiscard]] int cert_der(const char *pem, struct buf *b, struct err *err);
/* As confluent writes it: "sha512$" and the hash of the DER form in hexadecimal. free() *ret. */
[[nodiscard]] int cert_fingerprint(const char *pem, char **ret, struct err *err);

/* 0 when the certificate is for this key, -EKEYREJECTED when it is for another. */
[[nodiscard]] int cert_check_key(const char *pem, const struct privkey *key, struct err *err);
/* 0 when the chain from the certificate to this CA verifies (signature, constraints; not the
 * validity period); -EKEYREJECTED with the reason when not. */
[[nodiscard]] int cert_check_issuer(const char *pem, const char *ca_pem, struct err *err);
/* True after two thirds of the certificate's life. Also true before its validity begins: then the
 * clock was ahead when the certificate was made. */
bool cert_renewal_due(const struct cert *cert, usec_t now);
/* When two thirds of its life are over, as wall time. */
usec_t cert_renewal_time(const struct cert *cert);

/* Makes the certificate of a standalone server. Its subject and alternative name are the server's
 * name; it is for servers and clients, and valid for ten years from five minutes ago. free()
 * *ret_pem. */
[[nodiscard]] int cert_self_sign(
	const struct privkey *key, const char *name, usec_t now, char **ret_pem, struct err *err);

DEFINE_CLEANUP(struct cert *, cert_free)

#endif
