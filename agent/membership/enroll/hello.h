/*
 * Reads the first bytes of a connection to member.port as a TLS ClientHello (RFC 8446 section 4.1.2), which may be
 * spread over several records. Every release's members offer a protocol (ALPN) and its joiners a pre-shared key;
 * confluent's tools offer neither.
 */
#ifndef ENROLL_HELLO_H
#define ENROLL_HELLO_H

#include <stddef.h>

#define HELLO_MAX (16384 + 5) /* bytes of all its records: one full record */

enum hello_kind {
	HELLO_PARTIAL,
	HELLO_INVALID, /* no ClientHello, or longer than HELLO_MAX */
	HELLO_AGENT,   /* it has ALPN or a pre-shared key */
	HELLO_OTHER,
};

/* HELLO_PARTIAL: call it again when there are *ret_need bytes, which is more than len and at most HELLO_MAX. */
enum hello_kind hello_classify(const unsigned char *data, size_t len, size_t *ret_need);

#endif
