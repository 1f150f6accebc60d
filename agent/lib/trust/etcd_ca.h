/*
 * struct etcd_ca: the certificate authority of the collective's own etcd.
 *
 * Its key (EC, P-256) is derived from a collective key, so every member has it, and the change of the collective key
 * replaces it, too (docs/secrets.md). Its certificate is valid without end. The bundle's current key issues all new
 * certificates; the authorities of all its keys are trusted.
 *
 * Each member makes the authority's certificate by itself. These differ in their signature only, and each verifies what
 * any member has issued. So compare ids of keys (seal_key_id()), never the texts.
 *
 * An issued certificate is for servers and clients. It has no subject, because etcd's gateway takes a common name for a
 * user. Its serial number follows from the public key of the member alone, so all certificates that a member makes can
 * be revoked without a list of them.
 */
#ifndef TRUST_ETCD_CA_H
#define TRUST_ETCD_CA_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"
#include "trust/bundle.h"
#include "trust/kdf.h"
#include "trust/privkey.h"

struct etcd_ca;

#define ETCD_CA_NAMES_MAX 64

[[nodiscard]] int etcd_ca_new(struct etcd_ca **ret, const unsigned char collective_key[KDF_KEY_LEN],
	const char *collective_id, struct err *err);
void etcd_ca_free(struct etcd_ca *ca);

/* The certificates of the authorities of all keys in the bundle: what etcd and its clients have to trust. free()
 * *ret. */
[[nodiscard]] int etcd_ca_trusted(const struct bundle *bundle, char **ret, struct err *err);

/* Makes a new key, and a certificate for it, valid for a year. member: privkey_hash() of the member that it is for. The
 * names are DNS names and addresses, at least one. *ret: the certificate and the key as one PEM text; secret_free()
 * it. */
[[nodiscard]] int etcd_ca_issue(const struct etcd_ca *ca, const char *member,
	const char *const *names, size_t count, usec_t now, char **ret, struct err *err);

/* The revocation list of the members with these key hashes, valid for 20 years; count may be 0. etcd compares only the
 * serial numbers, so one list is enough for all authorities. In DER, which is all that etcd 3.6 reads. free() *ret. */
[[nodiscard]] int etcd_ca_revoke(const struct etcd_ca *ca, const char *const *members, size_t count,
	usec_t now, unsigned char **ret, size_t *ret_len, struct err *err);

DEFINE_CLEANUP(struct etcd_ca *, etcd_ca_free)

#endif
