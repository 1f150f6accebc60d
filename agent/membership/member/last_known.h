/*
 * The registry as the cache on disk has it. An agent that starts without quorum knows its peers only from there.
 */
#ifndef MEMBER_LAST_KNOWN_H
#define MEMBER_LAST_KNOWN_H

struct bundle;
struct member_record;
struct replica;

typedef void last_known_fn(const struct member_record *record, void *arg);

/* Calls fn for each member whose record is authentic. name: only for this member; NULL: for all. */
void last_known_members(const struct replica *replica, const struct bundle *bundle,
	const char *name, last_known_fn *fn, void *arg);

#endif
