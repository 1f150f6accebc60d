/*
 * etcd/fork: where the collective's history has last gone back to older data, and how far the caches of the lost history
 * were used (copy/recovery.h).
 *
 *     {"generation":"27000832","source_generation":"0","source":"4711","known_generation":"0","known":"5120",
 *      "settled":"4714"}
 *
 * Revisions of two histories can't be compared. So each rescue, migration and adoption of older data begins a generation, and
 * states of the database are ordered by their generation first.
 */
#ifndef RECORD_FORK_RECORD_H
#define RECORD_FORK_RECORD_H

#include <stdint.h>

#include "record/etcd_records.h"
#include "store/store.h"

struct fork_place {
	int64_t generation, revision;
};

struct fork_record {
	int64_t generation;	  /* that has begun here */
	struct fork_place source; /* of the older data */
	struct fork_place known;  /* of the newest cache that was used, or of the source */
	int64_t settled; /* later revisions are the work of the collective; 0: it has not begun */
	bool open;	 /* a member is writing the deployment state of its cache */
};

/* What some keys of etcd or of a cache say about their history. Begins zeroed. */
struct fork_facts {
	struct fork_place
		place; /* with the revision of the last change of nodes, groups or users */
	struct fork_record fork; /* generation 0: there is none */
	int64_t fork_mod;	 /* of its key, even if that is invalid */
	struct etcd_rescued_record rescued;
};

/* Negative, 0 or positive, as a is older than b, the same, or newer. */
int fork_place_compare(struct fork_place a, struct fork_place b);
/* The generation that begins with a bundle of this epoch. Adoptions count on from there. */
int64_t fork_generation(int64_t epoch);

/* Call it for the keys below writes/ and etcd/. It ignores all others. */
void fork_facts_add(struct fork_facts *facts, const struct store_kv *kv);
/* Finds the fork that has begun etcd's generation, for a cache of an earlier one that has followed the etcd cluster
 * `cluster_id`. False: there is none, or the cache is not from before it. */
bool fork_find(struct fork_record *ret, const struct fork_facts *etcd,
	const struct fork_facts *cache, uint64_t cluster_id);

/* The caller frees the text. */
char *fork_record_encode(const struct fork_record *record);

#endif
