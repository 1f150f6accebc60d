/*
 * Finds out who has connected to member.port, which a confluent that follows the agent shares with it. No byte of the
 * connection is consumed.
 */
#ifndef ENROLL_SORT_H
#define ENROLL_SORT_H

#include <stddef.h>

enum sort_client {
	SORT_UNDECIDED,
	SORT_AGENT,	/* a member or a joiner; also anything that is not TLS, or has ended */
	SORT_NODE,	/* a node that registers its API key: the source port is below 1000 */
	SORT_CONFLUENT, /* this server's confluent: it has connected to 127.13.0.0/16 */
	SORT_REMOTE,	/* one of confluent's tools */
};

/* By the addresses of the connection: SORT_NODE, SORT_CONFLUENT or SORT_UNDECIDED. */
enum sort_client sort_by_address(int fd);
/* By the ClientHello; call it when fd is readable. *seen: the bytes at the last call, at first 0. SORT_UNDECIDED: fd is
 * not readable until enough bytes have arrived for another call. */
enum sort_client sort_by_hello(int fd, size_t *seen);

#endif
