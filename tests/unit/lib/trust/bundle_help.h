/* Bundles and their texts, for the tests of bundles. */
#ifndef TESTS_UNIT_TRUST_BUNDLE_HELP_H
#define TESTS_UNIT_TRUST_BUNDLE_HELP_H

#include <check.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "trust/bundle.h"

#define NOW (1790000000 * USEC_PER_SEC)

static inline struct bundle *small(void)
{
	struct bundle *b = NULL;

	ck_assert_int_eq(bundle_found(&b, NOW, NULL), 0);
	bundle_add_endpoint(b, "https://etcd1:2379");
	b->prefix = xstrdup("/confluent/");
	return b;
}

static inline char *encode(const struct bundle *b)
{
	char *text = NULL;
	struct err err = {""};

	ck_assert_msg(bundle_encode(b, &text, &err) == 0, "%s", err.text);
	return text;
}

/* The body with a correct check line. */
static inline char *seal(const char *body)
{
	char digest[KDF_SHA256_LEN + 1];

	ck_assert_int_eq(kdf_sha256_hex(body, strlen(body), digest, NULL), 0);
	return xasprintf("%scheck %s\n", body, digest);
}

/* A good bundle's text without its check line. */
static inline char *body_of_small(void)
{
	struct bundle *b = small();
	char *text = encode(b);

	*strstr(text, "check ") = '\0';
	bundle_free(b);
	return text;
}

static inline void expect_refused(const char *text, int rc, const char *why)
{
	struct bundle *b = NULL;
	struct err err = {""};

	ck_assert_int_eq(bundle_parse(&b, text, strlen(text), &err), rc);
	ck_assert_str_eq(err.text, why);
	ck_assert_ptr_null(b);
}

#endif
