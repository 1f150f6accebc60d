/* The authority of the collective's own etcd: each test uses several copies, as the members have them. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "tests/lib/suite.h"
#include "tests/unit/lib/trust/bundle_help.h"
#include "trust/cert.h"
#include "trust/etcd_ca.h"
#include "trust/seal.h"

#define MEMBER "sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define OTHER  "sha256:f0112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

static const unsigned char key_a[KDF_KEY_LEN] = {1, 2, 3};
static const unsigned char key_b[KDF_KEY_LEN] = {1, 2, 4};
static const char *const names[] = {"mgt1", "10.0.0.1", "fd00::1"};

static struct etcd_ca *copy_of(const unsigned char key[KDF_KEY_LEN])
{
	struct etcd_ca *ca = NULL;
	struct err err = {""};

	ck_assert_msg(etcd_ca_new(&ca, key, "c1", &err) == 0, "%s", err.text);
	return ca;
}

/* The caller frees the result. */
static char *trusted_with(const unsigned char key[KDF_KEY_LEN])
{
	struct bundle bundle = {.id = (char[]){"c1"}};
	char *pem = NULL;

	memcpy(bundle.key, key, KDF_KEY_LEN);
	ck_assert_int_eq(etcd_ca_trusted(&bundle, &pem, NULL), 0);
	return pem;
}

static char *issued_by(const struct etcd_ca *ca)
{
	char *pair = NULL;
	struct err err = {""};

	ck_assert_msg(etcd_ca_issue(ca, MEMBER, names, 3, NOW, &pair, &err) == 0, "%s", err.text);
	return pair;
}

static X509 *x509_in(const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	X509 *x = PEM_read_bio_X509(in, NULL, NULL, NULL);

	BIO_free(in);
	ck_assert_ptr_nonnull(x);
	return x;
}

/* libcrypto's strictest checks, for a server and for a client. Returns its error. */
static int chain_error(const char *pem, const char *trusted)
{
	static const int purposes[] = {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT};
	X509_STORE *store = X509_STORE_new();
	X509 *ca = x509_in(trusted);
	X509 *x = x509_in(pem);
	int error = 0;

	X509_STORE_add_cert(store, ca);
	for (size_t i = 0; i < 2 && !error; i++) {
		X509_STORE_CTX *ctx = X509_STORE_CTX_new();

		ck_assert_int_eq(X509_STORE_CTX_init(ctx, store, x, NULL), 1);
		X509_STORE_CTX_set_purpose(ctx, purposes[i]);
		X509_STORE_CTX_set_time(ctx, 0, NOW / USEC_PER_SEC);
		X509_STORE_CTX_set_flags(
			ctx, X509_V_FLAG_X509_STRICT | X509_V_FLAG_CHECK_SS_SIGNATURE);
		if (X509_verify_cert(ctx) != 1)
			error = X509_STORE_CTX_get_error(ctx);
		X509_STORE_CTX_free(ctx);
	}
	X509_free(x);
	X509_free(ca);
	X509_STORE_free(store);
	return error;
}

START_TEST(a_certificate_of_one_member_verifies_with_the_copy_of_another)
{
	struct etcd_ca *one = copy_of(key_a);
	CLEANUP(freep) char *another_copy = trusted_with(key_a);
	CLEANUP(freep) char *changed = trusted_with(key_b);
	char *pair = issued_by(one);

	ck_assert_int_eq(chain_error(pair, another_copy), X509_V_OK);
	ck_assert_int_ne(chain_error(pair, changed), X509_V_OK);
	secret_free(pair);
	etcd_ca_free(one);
}
END_TEST

/* A later release has to derive the same key, or its etcd and that of an earlier one refuse each other. */
START_TEST(the_key_never_changes)
{
	CLEANUP(freep) char *pem = trusted_with(key_a);
	struct cert *cert = NULL;

	ck_assert_int_eq(cert_parse(&cert, pem, NULL), 0);
	ck_assert_str_eq(cert->hash,
		"sha256:c361edcceb5c570a652cacc015cc3efc3b276f0f2d277b4ad83066a59ef6114b");
	ck_assert_str_eq(cert->subject, "collective etcd CA 00cfcce1");
	ck_assert(cert->is_ca);
	ck_assert_int_eq(cert->not_before, 0);
	cert_free(cert);
}
END_TEST

START_TEST(what_it_issues)
{
	struct etcd_ca *ca = copy_of(key_a);
	char *pair = issued_by(ca);
	struct privkey *key = NULL;
	struct cert *cert = NULL;
	X509 *x = x509_in(pair);

	ck_assert_int_eq(cert_parse(&cert, pair, NULL), 0);
	ck_assert_int_eq(X509_NAME_entry_count(X509_get_subject_name(x)), 0);
	ck_assert_uint_eq(cert->name_count, 3);
	ck_assert_str_eq(cert->names[0], "mgt1");
	ck_assert_str_eq(cert->names[1], "10.0.0.1");
	ck_assert_str_eq(cert->names[2], "fd00::1");
	ck_assert_str_eq(cert->serial, "112233445566778899aabbccddeeff");
	ck_assert_int_eq(cert->not_after, NOW + 365 * 86400 * USEC_PER_SEC);
	ck_assert(!cert->is_ca);
	ck_assert_uint_eq(X509_get_extended_key_usage(x), XKU_SSL_SERVER | XKU_SSL_CLIENT);
	ck_assert_int_eq(privkey_parse(&key, strstr(pair, "-----BEGIN PRIVATE"), NULL), 0);
	ck_assert_int_eq(cert_check_key(pair, key, NULL), 0);
	privkey_free(key);
	cert_free(cert);
	X509_free(x);
	secret_free(pair);
	etcd_ca_free(ca);
}
END_TEST

START_TEST(what_it_refuses_to_issue)
{
	static const char *const bad[] = {"a b"};
	struct etcd_ca *ca = copy_of(key_a);
	char *pair = NULL;
	struct err err = {""};

	ck_assert_int_eq(etcd_ca_issue(ca, "mgt1", names, 3, NOW, &pair, &err), -EINVAL);
	ck_assert_str_eq(err.text, "invalid member key hash");
	ck_assert_int_eq(etcd_ca_issue(ca, MEMBER, NULL, 0, NOW, &pair, &err), -EINVAL);
	ck_assert_str_eq(err.text, "a certificate for etcd needs 1 to 64 names");
	ck_assert_int_eq(etcd_ca_issue(ca, MEMBER, bad, 1, NOW, &pair, &err), -EINVAL);
	ck_assert_str_eq(err.text, "cannot create a certificate for 'etcd': 'a b' is neither an IP "
				   "address nor a DNS name");
	ck_assert_ptr_null(pair);
	etcd_ca_free(ca);
}
END_TEST

static X509_CRL *list_of(const struct etcd_ca *ca, const char *const *members, size_t n)
{
	X509_CRL *list;
	unsigned char *der = NULL;
	const unsigned char *end;
	struct err err = {""};
	size_t len = 0;

	ck_assert_msg(etcd_ca_revoke(ca, members, n, NOW, &der, &len, &err) == 0, "%s", err.text);
	end = der;
	list = d2i_X509_CRL(NULL, &end, (long)len);
	ck_assert_ptr_nonnull(list);
	ck_assert_ptr_eq(end, der + len);
	free(der);
	return list;
}

START_TEST(the_list_has_all_certificates_of_a_member)
{
	static const char *const members[] = {OTHER, MEMBER};
	struct etcd_ca *ca = copy_of(key_a);
	struct etcd_ca *changed = copy_of(key_b);
	char *pairs[] = {issued_by(ca), issued_by(ca), issued_by(changed)};
	X509_CRL *empty = list_of(ca, NULL, 0);
	X509_CRL *both = list_of(ca, members, 2);
	X509_CRL *other = list_of(ca, members, 1);
	X509_REVOKED *entry;
	unsigned char *der = NULL;
	size_t len;

	ck_assert_int_eq(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(both)), 2);
	for (size_t i = 0; i < 3; i++) {
		X509 *x = x509_in(pairs[i]);

		ck_assert_int_eq(
			X509_CRL_get0_by_serial(both, &entry, X509_get_serialNumber(x)), 1);
		ck_assert_int_eq(
			X509_CRL_get0_by_serial(other, &entry, X509_get_serialNumber(x)), 0);
		ck_assert_int_eq(
			X509_CRL_get0_by_serial(empty, &entry, X509_get_serialNumber(x)), 0);
		X509_free(x);
		secret_free(pairs[i]);
	}
	ck_assert_int_eq(etcd_ca_revoke(ca, names, 1, NOW, &der, &len, NULL), -EINVAL);
	X509_CRL_free(empty);
	X509_CRL_free(both);
	X509_CRL_free(other);
	etcd_ca_free(ca);
	etcd_ca_free(changed);
}
END_TEST

START_TEST(all_keys_of_a_bundle_are_trusted)
{
	struct bundle *b = small();
	struct etcd_ca *one = NULL;
	struct etcd_ca *two = NULL;
	char *trusted = NULL;
	char *second;
	char *pairs[2];

	ck_assert_int_eq(bundle_hold_key(b, key_b, NULL), 0);
	ck_assert_int_eq(etcd_ca_new(&one, b->key, b->id, NULL), 0);
	ck_assert_int_eq(etcd_ca_new(&two, key_b, b->id, NULL), 0);
	ck_assert_int_eq(etcd_ca_trusted(b, &trusted, NULL), 0);
	second = strstr(trusted + 1, "-----BEGIN");
	ck_assert_ptr_nonnull(second);
	ck_assert_ptr_null(strstr(second + 1, "-----BEGIN"));
	pairs[0] = issued_by(one);
	pairs[1] = issued_by(two);
	ck_assert_int_eq(chain_error(pairs[0], trusted), X509_V_OK);
	ck_assert_int_eq(chain_error(pairs[1], second), X509_V_OK);
	ck_assert_int_ne(chain_error(pairs[1], trusted), X509_V_OK); /* which uses the first only */
	secret_free(pairs[0]);
	secret_free(pairs[1]);
	free(trusted);
	etcd_ca_free(one);
	etcd_ca_free(two);
	bundle_free(b);
}
END_TEST

static Suite *etcd_ca_suite(void)
{
	Suite *suite = suite_create("trust etcd_ca");
	TCase *t = tcase_create("etcd_ca");

	tcase_add_test(t, a_certificate_of_one_member_verifies_with_the_copy_of_another);
	tcase_add_test(t, the_key_never_changes);
	tcase_add_test(t, what_it_issues);
	tcase_add_test(t, what_it_refuses_to_issue);
	tcase_add_test(t, the_list_has_all_certificates_of_a_member);
	tcase_add_test(t, all_keys_of_a_bundle_are_trusted);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(etcd_ca_suite)
