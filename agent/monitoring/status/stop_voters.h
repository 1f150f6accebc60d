/*
 * Gathers the facts about etcd's members for core/stopping.h. A member of an external etcd counts as running on the server of
 * a member if it has that member's name or address.
 */
#ifndef STATUS_STOP_VOTERS_H
#define STATUS_STOP_VOTERS_H

#include <stddef.h>

#include "core/server_verdict.h"
#include "core/stopping.h"

struct etcd_seen;
struct member_parts;
struct runtime;

/* Returns all but `voters`, `host_is_up` and `holds_stop`. */
struct server_circumstances stop_voters_circumstances(
	const struct member_parts *parts, const struct etcd_seen *seen);
/* From the published verdicts. names: the members that are to be stopped. */
void stop_voters_gather(const struct runtime *rt, const struct member_parts *parts,
	const char *const *names, size_t n, struct stopping_etcd *ret);
/* -EBUSY: it is known that quorum would be lost without these members. */
[[nodiscard]] int stop_voters_check(const struct runtime *rt, const struct member_parts *parts,
	const char *const *names, size_t n, struct err *err);
/* What this agent knows about a member. name is not copied. */
struct stopping_member stop_voters_member(
	const struct runtime *rt, const struct member_parts *parts, const char *name);

#endif
