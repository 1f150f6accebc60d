/*
 * struct snapshot_contents: the nodes, groups, users and UUID of one collective in a snapshot of etcd, as they were at
 * its last revision. Reading blocks on the disk, so it belongs on a worker thread.
 */
#ifndef COMMAND_SNAPSHOT_CONTENTS_H
#define COMMAND_SNAPSHOT_CONTENTS_H

#include <stdatomic.h>

#include "record/fork_record.h"
#include "trust/bundle.h"
#include "trust/seal.h"

struct db;
struct other_keys;

#define SNAPSHOT_KEY_IDS_MAX 8

struct snapshot_source {
	int fd;
	/* An external etcd may hold several collectives. The prefix names one. NULL: the one with the id `own`, or else the
	 * only one. */
	char *prefix;
	char own[BUNDLE_ID_MAX + 1];
	/* For other threads. */
	atomic_bool stop;
	atomic_uint_least64_t bytes; /* that were read */
};

struct snapshot_object {
	const char *name;
	uint32_t number; /* in the db */
};

struct snapshot_contents {
	char collective[BUNDLE_ID_MAX + 1];
	bool has_checksum; /* false: it is a copy of the file in etcd's data folder */
	uint64_t
		identity; /* a hash of the names and revisions of the keys, so it reveals no value */
	struct db *db;
	struct other_keys *accounts; /* users, user groups and the UUID */
	/* The groups, then the nodes, each sorted by the bytes of their names. */
	struct snapshot_object *objects;
	size_t n_groups, n;
	/* The collective keys that its secrets and users are encrypted with. */
	char key_ids[SNAPSHOT_KEY_IDS_MAX][SEAL_KEY_ID_LEN + 1];
	size_t n_key_ids;
	/* Only for a cache that a member has saved; otherwise `created` is NULL. */
	struct db
		*created; /* the keys that were written more than once, with their first revision */
	struct store_mark mark;
	struct fork_facts fork;
};

/* The error is a sentence about "it". Call snapshot_contents_done() in any case. */
[[nodiscard]] int snapshot_contents_read(
	struct snapshot_contents *ret, struct snapshot_source *source, struct err *err);
void snapshot_contents_done(struct snapshot_contents *c);

#endif
