/*
 * Which version of confluent each member runs, as its record below KEY_STATUS says (status/share.h). The version is not known
 * while the member is offline, or its confluent does not answer.
 */
#ifndef FAILOVER_VERSIONS_H
#define FAILOVER_VERSIONS_H

#include <stdint.h>

struct replica;

enum confluent_version { CONFLUENT_UNKNOWN, CONFLUENT_3, CONFLUENT_4_OR_LATER };

enum confluent_version versions_of_member(const struct replica *replica, const char *member);

/* Begins zeroed. */
struct versions_watch {
	uint64_t records, versions; /* checksums */
};

/* Returns a checksum of all members' versions. It parses the records only after one of them has changed. */
uint64_t versions_checksum(struct versions_watch *watch, const struct replica *replica);

#endif
