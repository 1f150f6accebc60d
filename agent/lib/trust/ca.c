#include "config.h"
#include "trust/ca.h"

#include <errno.h>

#include <openssl/err.h>

#include "base/mem.h"
#include "base/name.h"
#include "trust/bundle.h"
#include "trust/cert.h"
#include "trust/issue.h"
#include "trust/ossl.h"

/* 2026-01-01. A clock before that is wrong; the CA's 20 years must not be counted from such a
 * time. */
#define EARLIEST (1767225600 * USEC_PER_SEC)

struct ca {
	struct privkey *key;
	X509 *cert;
	char *pem; /* of cert */
	usec_t not_after;
};

void ca_free(struct ca *ca)
{
	if (!ca)
		return;
	privkey_free(ca->key);
	X509_free(ca->cert);
	free(ca->pem);
	free(ca);
}

/* Takes over key and cert, even if it fails. */
static int ca_assemble(struct ca **ret, struct privkey *key, X509 *cert, struct err *err)
{
	CLEANUP(ca_freep) struct ca *ca = xcalloc(1, sizeof(*ca));
	bool is_ca;
	int rc;

	ca->key = key;
	ca->cert = cert;
	is_ca = X509_check_ca(cert) == 1;
	ERR_clear_error();
	if (!is_ca)
		return err_set(err, -EINVAL, "not a CA certificate");
	if (issue_time_read(X509_get0_notAfter(cert), &ca->not_after) < 0)
		return ossl_error(err, -EINVAL, "cannot read the CA's validity period");
	if (X509_check_private_key(cert, privkey_pkey(key)) != 1) {
		ERR_clear_error();
		return err_set(err, -EKEYREJECTED, "the CA's certificate does not match its key");
	}
	rc = ossl_write_certificate(&ca->pem, cert, err);
	if (rc == 0)
		*ret = TAKE(ca);
	return rc;
}

int ca_make(struct ca **ret, const char *collective_id, usec_t now, struct err *err)
{
	CLEANUP(privkey_freep) struct privkey *key = NULL;
	CLEANUP(freep) char *subject = NULL;
	X509 *cert;
	struct issue order = {
		.not_before = 0,
		.not_after = usec_add(usec_max(now, EARLIEST), CA_LIFE),
		.is_ca = true,
	};
	int rc;

	if (!bundle_id_valid(collective_id))
		return err_set(err, -EINVAL, "invalid collective ID");
	rc = privkey_generate(&key, err);
	if (rc < 0)
		return rc;
	subject = xasprintf("collective CA %s", collective_id);
	order.subject = subject;
	order.key = order.issuer_key = privkey_pkey(key);
	rc = issue_certificate(&order, &cert, err);
	return rc < 0 ? rc : ca_assemble(ret, TAKE(key), cert, err);
}

int ca_open(struct ca **ret, const char *key_pem, const char *cert_pem, struct err *err)
{
	CLEANUP(privkey_freep) struct privkey *key = NULL;
	X509 *cert;
	int rc = privkey_parse(&key, key_pem, err);

	if (rc == 0)
		rc = ossl_read_certificate(&cert, cert_pem, err);
	if (rc < 0)
		return err_wrap(err, rc, "the collective's CA");
	return ca_assemble(ret, TAKE(key), cert, err);
}

int ca_key_pem(const struct ca *ca, char **ret, struct err *err)
{
	return privkey_pem(ca->key, ret, err);
}

const char *ca_cert_pem(const struct ca *ca)
{
	return ca->pem;
}

static int ca_do_issue(const struct ca *ca, EVP_PKEY *key, const char *name,
	const char *const *addresses, size_t count, usec_t now, char **ret_pem, struct err *err)
{
	CLEANUP(X509_freep) X509 *cert = NULL;
	struct issue order = {
		.subject = name,
		.key = key,
		.issuer = ca->cert,
		.issuer_key = privkey_pkey(ca->key),
		.not_before = usec_max(now - ISSUE_SKEW, 0),
		.not_after = usec_min(usec_add(now, CA_CERT_LIFE), ca->not_after),
		.names = addresses,
		.name_count = count,
	};
	int rc = name_check(name, err);

	if (rc < 0)
		return rc;
	if (count > CA_ADDRESSES_MAX)
		return err_set(
			err, -EINVAL, "more than %d addresses for %s", CA_ADDRESSES_MAX, name);
	/* Only the end is checked: a CA of an old version, made while the clock was ahead, may not
	 * be valid yet, and must not keep members out for years. */
	if (now >= ca->not_after)
		return err_set(err, -EKEYEXPIRED,
			"the collective's CA is not valid at this time (is the clock right?)");
	rc = issue_certificate(&order, &cert, err);
	return rc < 0 ? rc : ossl_write_certificate(ret_pem, cert, err);
}

int ca_issue(const struct ca *ca, const char *csr_pem, const char *name,
	const char *const *addresses, size_t count, usec_t now, char **ret_pem, struct err *err)
{
	CLEANUP(X509_REQ_freep) X509_REQ *req = NULL;
	int rc = csr_open(&req, csr_pem, err);

	return rc < 0 ? rc
		      : ca_do_issue(ca, X509_REQ_get0_pubkey(req), name, addresses, count, now,
				ret_pem, err);
}

int ca_renew(const struct ca *ca, const struct privkey *key, const char *name,
	const char *const *addresses, size_t count, usec_t now, char **ret_pem, struct err *err)
{
	return ca_do_issue(ca, privkey_pkey(key), name, addresses, count, now, ret_pem, err);
}
