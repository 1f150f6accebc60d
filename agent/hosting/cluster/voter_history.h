/*
 * The entries of history for changes of etcd's members. etcd changes its members outside transactions, so the entries
 * are written with the next value of etcd/members, for what distinguishes it from the former one. A change is thus
 * recorded once, also if the leader that made it has died.
 */
#ifndef CLUSTER_VOTER_HISTORY_H
#define CLUSTER_VOTER_HISTORY_H

#include <stdint.h>

#include "core/voters.h"

struct etcd_txn;
struct member;

/* The last removal that this leader has requested. */
struct voter_removal {
	uint64_t id; /* 0: none */
	char name[NAME_MAX_LEN +
		  1]; /* in etcd's list; etcd/members has none for a server that was deleted */
	char why[VOTERS_REASON_MAX];
};

void voter_removal_set(
	struct voter_removal *ret, uint64_t id, const char *name, const struct voters_step *step);

/* former, next: values of etcd/members. Adds nothing if one is invalid, or if they are of different clusters. */
void voter_history_add(struct etcd_txn *txn, const struct member *member, const char *former,
	const char *next, const struct voter_removal *removal);

#endif
