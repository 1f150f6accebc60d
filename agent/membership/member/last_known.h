/*
 * The registry as the cache on disk has it. An agent that starts without quorum knows its peers only from there.
 */
#ifndef MEMBER_LAST_KNOWN_H
#define MEMBER_LAST_KNOWN_H

#include "base/usec.h"

struct bundle;
struct history;
struct identity;
struct member;
struct orders;
struct replica;
struct roster;
struct roster_member;

typedef void last_known_fn(const struct roster_member *member, void *arg);

/* Calls fn for each member of the roster. Until etcd has answered, these are the authentic records in the cache instead,
 * none of which is active. The argument of fn is valid only during the call. name: only for this member; NULL: for all. */
void last_known_members(struct member *self, const struct bundle *bundle, const char *name,
	last_known_fn *fn, void *arg);

/* The following are for display: nothing may act on them. The replica must have a db. The caller frees the result. Invalid keys
 * are not logged; member/watch_dispatch.h does that when etcd answers. */

/* It has no leader. `since` of each member is when the cache was last current. */
struct roster *last_known_roster(
	const struct replica *replica, const struct identity *identity, usec_t now);
/* Without outages, which describe processes that may be long gone. */
struct orders *last_known_orders(const struct replica *replica);
struct history *last_known_history(const struct replica *replica);

#endif
