/*
 * The registry as the cache on disk has it. An agent that starts without quorum knows its peers only from there.
 */
#ifndef MEMBER_LAST_KNOWN_H
#define MEMBER_LAST_KNOWN_H

#include "base/usec.h"

struct bundle;
struct history;
struct identity;
struct member_record;
struct orders;
struct replica;
struct roster;

typedef void last_known_fn(const struct member_record *record, void *arg);

/* Calls fn for each member whose record is authentic. name: only for this member; NULL: for all. */
void last_known_members(const struct replica *replica, const struct bundle *bundle,
	const char *name, last_known_fn *fn, void *arg);

/* The following are for display: nothing may act on them. The replica must have a db. The caller frees the result. Invalid keys
 * are not logged; member/watch_dispatch.h does that when etcd answers. */

/* It has no leader. `since` of each member is when the cache was last current. */
struct roster *last_known_roster(
	const struct replica *replica, const struct identity *identity, usec_t now);
/* Without outages, which describe processes that may be long gone. */
struct orders *last_known_orders(const struct replica *replica);
struct history *last_known_history(const struct replica *replica);

#endif
