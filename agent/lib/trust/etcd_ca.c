/*
 * The private key is a number below the order of the curve. It is made of 128 bits more than it needs, so that no
 * number is noticeably more likely than another (FIPS 186-5, A.2.1).
 */
#include "config.h"
#include "trust/etcd_ca.h"

#include <errno.h>
#include <string.h>

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include "base/b64.h"
#include "base/mem.h"
#include "trust/issue.h"
#include "trust/ossl.h"
#include "trust/seal.h"

#define CURVE	     "prime256v1"
#define SCALAR_BYTES 48
#define POINT_BYTES  65
#define CERT_LIFE    (365 * 86400 * USEC_PER_SEC)
#define LIST_LIFE    (20 * CERT_LIFE)
/* Servers that have just been installed often have a wrong clock, and etcd would refuse each other's certificates. */
#define CLOCKS_DIFFER (86400 * USEC_PER_SEC)

DEFINE_CLEANUP(BIGNUM *, BN_clear_free)
DEFINE_CLEANUP(BN_CTX *, BN_CTX_free)
DEFINE_CLEANUP(EC_GROUP *, EC_GROUP_free)
DEFINE_CLEANUP(EC_POINT *, EC_POINT_free)
DEFINE_CLEANUP(EVP_PKEY_CTX *, EVP_PKEY_CTX_free)
DEFINE_CLEANUP(OSSL_PARAM_BLD *, OSSL_PARAM_BLD_free)
DEFINE_CLEANUP(OSSL_PARAM *, OSSL_PARAM_free)
DEFINE_CLEANUP(X509_CRL *, X509_CRL_free)
DEFINE_CLEANUP(X509_REVOKED *, X509_REVOKED_free)
DEFINE_CLEANUP(ASN1_TIME *, ASN1_TIME_free)
DEFINE_CLEANUP(ASN1_INTEGER *, ASN1_INTEGER_free)

struct etcd_ca {
	EVP_PKEY *key;
	X509 *cert;
	char *pem; /* of cert */
};

void etcd_ca_free(struct etcd_ca *ca)
{
	if (!ca)
		return;
	EVP_PKEY_free(ca->key);
	X509_free(ca->cert);
	free(ca->pem);
	free(ca);
}

/* ---- the authority's key ---- */

/* Returns a number from 1 to order - 1. */
static BIGNUM *etcd_ca_scalar(
	const unsigned char bytes[SCALAR_BYTES], const BIGNUM *order, BN_CTX *ctx)
{
	CLEANUP(BN_clear_freep) BIGNUM *wide = BN_secure_new();
	CLEANUP(BN_clear_freep) BIGNUM *limit = BN_dup(order);
	CLEANUP(BN_clear_freep) BIGNUM *scalar = BN_secure_new();

	if (!wide || !limit || !scalar || !BN_bin2bn(bytes, SCALAR_BYTES, wide))
		return NULL;
	BN_set_flags(wide, BN_FLG_CONSTTIME);
	BN_set_flags(scalar, BN_FLG_CONSTTIME);
	if (!BN_sub_word(limit, 1) || !BN_mod(scalar, wide, limit, ctx) || !BN_add_word(scalar, 1))
		return NULL;
	return TAKE(scalar);
}

static EVP_PKEY *etcd_ca_key_of(const BIGNUM *scalar, const unsigned char point[POINT_BYTES])
{
	CLEANUP(OSSL_PARAM_BLD_freep) OSSL_PARAM_BLD *list = OSSL_PARAM_BLD_new();
	CLEANUP(OSSL_PARAM_freep) OSSL_PARAM *params = NULL;
	CLEANUP(EVP_PKEY_CTX_freep)
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
	EVP_PKEY *key = NULL;

	if (!ctx || !list ||
		!OSSL_PARAM_BLD_push_utf8_string(list, OSSL_PKEY_PARAM_GROUP_NAME, CURVE, 0) ||
		!OSSL_PARAM_BLD_push_octet_string(
			list, OSSL_PKEY_PARAM_PUB_KEY, point, POINT_BYTES) ||
		!OSSL_PARAM_BLD_push_BN(list, OSSL_PKEY_PARAM_PRIV_KEY, scalar))
		return NULL;
	params = OSSL_PARAM_BLD_to_param(list);
	if (!params || EVP_PKEY_fromdata_init(ctx) <= 0 ||
		EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_KEYPAIR, params) <= 0)
		return NULL;
	return key;
}

static EVP_PKEY *etcd_ca_make_key(const unsigned char bytes[SCALAR_BYTES])
{
	CLEANUP(BN_CTX_freep) BN_CTX *ctx = BN_CTX_secure_new();
	CLEANUP(EC_GROUP_freep) EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
	CLEANUP(EC_POINT_freep) EC_POINT *point = group ? EC_POINT_new(group) : NULL;
	CLEANUP(BN_clear_freep) BIGNUM *scalar = NULL;
	unsigned char coded[POINT_BYTES];

	if (!ctx || !point)
		return NULL;
	scalar = etcd_ca_scalar(bytes, EC_GROUP_get0_order(group), ctx);
	if (!scalar || !EC_POINT_mul(group, point, scalar, NULL, NULL, ctx) ||
		EC_POINT_point2oct(group, point, POINT_CONVERSION_UNCOMPRESSED, coded, POINT_BYTES,
			ctx) != POINT_BYTES)
		return NULL;
	return etcd_ca_key_of(scalar, coded);
}

static int etcd_ca_derive(EVP_PKEY **ret, const unsigned char collective_key[KDF_KEY_LEN],
	const char *collective_id, struct err *err)
{
	unsigned char seed[KDF_KEY_LEN];
	unsigned char bytes[SCALAR_BYTES];
	int rc = kdf_collective_key(KDF_ETCD_CA, collective_key, collective_id, seed, err);

	if (rc == 0)
		rc = kdf_hkdf(seed, sizeof(seed), NULL, 0, CURVE, strlen(CURVE), bytes,
			sizeof(bytes), err);
	mem_wipe(seed, sizeof(seed));
	if (rc < 0)
		return rc;
	*ret = etcd_ca_make_key(bytes);
	mem_wipe(bytes, sizeof(bytes));
	return *ret ? 0 : ossl_error(err, -EIO, "cannot derive the etcd CA key");
}

/* ---- the authority ---- */

int etcd_ca_new(struct etcd_ca **ret, const unsigned char collective_key[KDF_KEY_LEN],
	const char *collective_id, struct err *err)
{
	CLEANUP(etcd_ca_freep) struct etcd_ca *ca = xcalloc(1, sizeof(*ca));
	char id[SEAL_KEY_ID_LEN + 1];
	CLEANUP(freep) char *subject = NULL;
	struct issue order = {.not_before = 0, .not_after = ISSUE_TIME_MAX, .is_ca = true};
	int rc = etcd_ca_derive(&ca->key, collective_key, collective_id, err);

	if (rc == 0)
		rc = seal_key_id(collective_key, id, err);
	if (rc < 0)
		return rc;
	/* one subject for each key: several authorities are trusted while the key is changed */
	subject = xasprintf("collective etcd CA %s", id);
	order.subject = subject;
	order.key = order.issuer_key = ca->key;
	rc = issue_certificate(&order, &ca->cert, err);
	if (rc == 0)
		rc = ossl_write_certificate(&ca->pem, ca->cert, err);
	if (rc == 0)
		*ret = TAKE(ca);
	return rc;
}

int etcd_ca_trusted(const struct bundle *bundle, char **ret, struct err *err)
{
	CLEANUP(freep) char *all = xstrdup("");

	for (size_t i = 0; i < bundle_key_count(bundle); i++) {
		CLEANUP(etcd_ca_freep) struct etcd_ca *ca = NULL;
		char *longer;
		int rc = etcd_ca_new(&ca, bundle_key_at(bundle, i), bundle->id, err);

		if (rc < 0)
			return rc;
		longer = xasprintf("%s%s", all, ca->pem);
		free(all);
		all = longer;
	}
	*ret = TAKE(all);
	return 0;
}

/* ---- certificates ---- */

/* The serial number of all certificates of a member. */
static int etcd_ca_serial(const char *member, unsigned char ret[ISSUE_SERIAL_LEN], struct err *err)
{
	char digits[2 * ISSUE_SERIAL_LEN + 1];

	if (!privkey_hash_valid(member))
		return err_set(err, -EINVAL, "invalid member key hash");
	memcpy(digits, member + strlen(PRIVKEY_HASH_PREFIX), 2 * ISSUE_SERIAL_LEN);
	digits[2 * ISSUE_SERIAL_LEN] = '\0';
	return hex_decode(digits, ret, ISSUE_SERIAL_LEN);
}

static int etcd_ca_write_pair(X509 *cert, EVP_PKEY *key, char **ret, struct err *err)
{
	CLEANUP(BIO_freep) BIO *out = BIO_new(BIO_s_secmem());

	if (!out || !PEM_write_bio_X509(out, cert) ||
		!PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL))
		return ossl_error(err, -EIO, "cannot write a certificate for etcd");
	*ret = ossl_written(out);
	return 0;
}

int etcd_ca_issue(const struct etcd_ca *ca, const char *member, const char *const *names,
	size_t count, usec_t now, char **ret, struct err *err)
{
	CLEANUP(EVP_PKEY_freep) EVP_PKEY *key = NULL;
	CLEANUP(X509_freep) X509 *cert = NULL;
	unsigned char serial[ISSUE_SERIAL_LEN];
	struct issue order = {
		.serial = serial,
		.issuer = ca->cert,
		.issuer_key = ca->key,
		.not_before = usec_max(now - CLOCKS_DIFFER, 0),
		.not_after = usec_add(now, CERT_LIFE),
		.names = names,
		.name_count = count,
	};
	int rc = etcd_ca_serial(member, serial, err);

	if (rc < 0)
		return rc;
	if (count == 0 || count > ETCD_CA_NAMES_MAX)
		return err_set(err, -EINVAL, "a certificate for etcd needs 1 to %d names",
			ETCD_CA_NAMES_MAX);
	key = EVP_EC_gen(CURVE);
	if (!key)
		return ossl_error(err, -EIO, "cannot generate a key for etcd");
	order.key = key;
	rc = issue_certificate(&order, &cert, err);
	return rc < 0 ? rc : etcd_ca_write_pair(cert, key, ret, err);
}

/* ---- revocation ---- */

static int etcd_ca_add_revoked(
	X509_CRL *list, const char *member, const ASN1_TIME *when, struct err *err)
{
	CLEANUP(X509_REVOKED_freep) X509_REVOKED *entry = X509_REVOKED_new();
	CLEANUP(ASN1_INTEGER_freep) ASN1_INTEGER *number = NULL;
	CLEANUP(BN_clear_freep) BIGNUM *value = NULL;
	unsigned char serial[ISSUE_SERIAL_LEN];
	int rc = etcd_ca_serial(member, serial, err);

	if (rc < 0)
		return rc;
	value = BN_bin2bn(serial, sizeof(serial), NULL);
	number = value ? BN_to_ASN1_INTEGER(value, NULL) : NULL;
	if (!entry || !number || !X509_REVOKED_set_serialNumber(entry, number) ||
		!X509_REVOKED_set_revocationDate(entry, (ASN1_TIME *)when) ||
		!X509_CRL_add0_revoked(list, entry))
		return ossl_error(err, -EIO, "cannot add to etcd's revocation list");
	entry = NULL; /* it belongs to the list now */
	return 0;
}

static int etcd_ca_write_list(
	const X509_CRL *list, unsigned char **ret, size_t *ret_len, struct err *err)
{
	int len = i2d_X509_CRL(list, NULL);
	unsigned char *end;

	if (len <= 0)
		return ossl_error(err, -EIO, "cannot write etcd's revocation list");
	*ret = end = xcalloc(1, (size_t)len);
	*ret_len = (size_t)i2d_X509_CRL(list, &end);
	return 0;
}

int etcd_ca_revoke(const struct etcd_ca *ca, const char *const *members, size_t count, usec_t now,
	unsigned char **ret, size_t *ret_len, struct err *err)
{
	CLEANUP(X509_CRL_freep) X509_CRL *list = X509_CRL_new();
	usec_t since = usec_max(now - CLOCKS_DIFFER, 0);
	CLEANUP(ASN1_TIME_freep)
	ASN1_TIME *begin = ASN1_TIME_set(NULL, (time_t)(since / USEC_PER_SEC));
	CLEANUP(ASN1_TIME_freep)
	ASN1_TIME *end = ASN1_TIME_set(NULL, (time_t)(usec_add(now, LIST_LIFE) / USEC_PER_SEC));
	int rc = 0;

	if (!list || !begin || !end || !X509_CRL_set_version(list, X509_CRL_VERSION_2) ||
		!X509_CRL_set_issuer_name(list, X509_get_subject_name(ca->cert)) ||
		!X509_CRL_set1_lastUpdate(list, begin) || !X509_CRL_set1_nextUpdate(list, end))
		return ossl_error(err, -EIO, "cannot create etcd's revocation list");
	for (size_t i = 0; rc == 0 && i < count; i++)
		rc = etcd_ca_add_revoked(list, members[i], begin, err);
	if (rc < 0)
		return rc;
	if (!X509_CRL_sort(list) || !X509_CRL_sign(list, ca->key, EVP_sha256()))
		return ossl_error(err, -EIO, "cannot sign etcd's revocation list");
	return etcd_ca_write_list(list, ret, ret_len, err);
}
