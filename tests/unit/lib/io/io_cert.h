/*
 * Certificates for the tests of io, created in memory.
 */
#ifndef TESTS_UNIT_IO_IO_CERT_H
#define TESTS_UNIT_IO_IO_CERT_H

struct test_cert {
	char *certificate; /* PEM */
	char *key;	   /* PEM */
};

/* Valid for 127.0.0.1 and "localhost" for an hour; signed by issuer, or by itself if issuer is
 * NULL. */
void test_cert_make(
	struct test_cert *cert, const char *common_name, const struct test_cert *issuer);
void test_cert_done(struct test_cert *cert);

#endif
