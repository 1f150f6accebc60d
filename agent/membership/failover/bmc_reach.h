/*
 * struct bmc_reach: which members reach the BMC of which node, as their records say (record/reach_record.h).
 *
 * It is a snapshot for one database, whose numbers of nodes it uses. Making it takes time only for the nodes that the records list.
 */
#ifndef FAILOVER_BMC_REACH_H
#define FAILOVER_BMC_REACH_H

#include <stdint.h>

#include "base/macros.h"
#include "record/reach_record.h"

struct bmc_reach;
struct replica;

/* The replica must have a database. A member is named by its index in `members`; the names are not kept. */
struct bmc_reach *bmc_reach_new(
	const struct replica *replica, const char *const *members, size_t n);
void bmc_reach_free(struct bmc_reach *reach); /* NULL is fine */
DEFINE_CLEANUP(struct bmc_reach *, bmc_reach_free)

/* It is not tested whether the member is a candidate, or the node has a BMC. An index that is no member's is REACH_UNKNOWN. */
enum reach_state bmc_reach_of(const struct bmc_reach *reach, uint32_t member, uint32_t node);
/* Returns the entry that lists the node, or NULL. */
const struct reach_network *bmc_reach_network_of(
	const struct bmc_reach *reach, uint32_t member, uint32_t node);
/* NULL: the member has no record. */
const struct reach_record *bmc_reach_record_of(const struct bmc_reach *reach, uint32_t member);
/* True: bmc_reach_of() returns only REACH_OK and REACH_UNKNOWN. */
bool bmc_reach_is_plain(const struct bmc_reach *reach);

/* Reads the record of one member. False: it has none. */
bool bmc_reach_read(const struct replica *replica, const char *member, struct reach_record *ret);
/* Returns a number that changes whenever a record does. */
uint64_t bmc_reach_checksum(const struct replica *replica);

#endif
