/*
 * The members whose certificates etcd refuses: those that were deleted from the collective, and those whose name another
 * server has now. They are listed below etcd/revoked/ (record/etcd_records.h).
 *
 * An entry is needed as long as somebody trusts a collective key that the member has had. struct revoked, on the leader,
 * deletes the others: they come to their end with `collective rekey`.
 */
#ifndef CLUSTER_REVOKED_H
#define CLUSTER_REVOKED_H

#include <stddef.h>

#include "identity/runtime.h"

struct member;
struct replica;
struct revoked;

/* From so many on, the administrator is advised to change the collective key. The copy of the database has room for some
 * thousand (copy/other_keys.h). */
#define REVOKED_MANY 1000

struct revoked_list {
	char **at; /* key hashes */
	size_t n;
};

/* Reads the list anew, without the keys of present members; it begins as {0}. */
void revoked_read(struct revoked_list *list, const struct replica *replica);
void revoked_done(struct revoked_list *list);

size_t revoked_count(const struct replica *replica);

struct revoked *revoked_new(const struct runtime *rt, struct member *member);
/* NULL is fine. */
void revoked_free(struct revoked *revoked);
/* Call it again and again. It does something now and then, and only on the leader. */
void revoked_sweep(struct revoked *revoked);

#endif
