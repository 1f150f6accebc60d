/*
 * struct replica: this member's copy of the collective's keys, in memory to read from and on disk, so that a restart
 * asks etcd only for what has changed since.
 *
 * Call replica_load() once after replica_new(); `loaded` reports the end. Then pass on what etcd/sync.h delivers:
 * a listing with replica_begin(), replica_kv() and replica_end(), changes with replica_event() and replica_batch().
 * Readers always see the prefix at one revision: changes are applied when their revision is complete, and a
 * listing is built beside the current snapshot and replaces it at the end. Nothing else changes the db.
 * Everything that was loaded or listed is written to a new file by the disk worker, and later changes are
 * committed to it about once a second.
 *
 * Errors: a copy on disk that is missing, damaged or another collective's is not used, and everything has to be
 * listed. When the disk is full or fails, the copy there stays at the last commit and the error is logged once. As
 * soon as the disk has room, list_again() asks for a listing, from which a new copy is written.
 */
#ifndef COPY_REPLICA_H
#define COPY_REPLICA_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/list.h"
#include "base/usec.h"
#include "etcd/codec.h"
#include "store/store.h"

struct db;
struct loop;
struct replica;
struct worker;

struct replica_config {
	struct loop *loop;
	struct worker *disk;	   /* must outlive the replica */
	const char *folder;	   /* of the copy; created if it is missing */
	const char *prefix;	   /* of the keys in etcd */
	const char *collective_id; /* a copy of another collective is refused */
	usec_t disk_retry;	   /* after a failure; 0: a minute */
	/* The copy on disk is from before etcd was rolled back or replaced. What was loaded can be read until the first
	 * listing begins. Then such a copy, and that of another etcd cluster, is saved, unless the listing has all its
	 * changes (copy/saved_cache.h). */
	bool outdated;
	/* Fills in cluster_id and raft_term. Called before each commit. */
	void (*origin)(struct store_mark *mark, void *arg);
	/* Returns how old the delivered data may be: 0 while it is current, USEC_NEVER before the first
	 * delivery. */
	usec_t (*age)(void *arg);
	/* The end of replica_load(), once. failure: NULL, or why everything has to be listed. */
	void (*loaded)(const char *failure, void *arg);
	/* The replica needs a new listing: call etcd_sync_again(). */
	void (*list_again)(const char *reason, void *arg);
	/* A listed key has a last change before the current revision that the current snapshot does not know: etcd was
	 * restored from a backup. Called at most once per listing. Stop feeding the replica, or the listing
	 * replaces the snapshot. May be NULL. */
	void (*contradicted)(const char *why, void *arg);
	void *arg;
};

struct replica *replica_new(const struct replica_config *config);
/* Changes that are not on disk yet are committed in the background. NULL is fine. */
void replica_free(struct replica *replica);
/* Reads the copy on disk. Call it once, before anything is fed. */
void replica_load(struct replica *replica);

/* ---- reading ---- */

/* True until `loaded` was called. */
bool replica_loading(const struct replica *replica);
/* NULL before anything was loaded or listed. A listing replaces the db, and node numbers with it: do not keep the
 * pointer beyond the present turn of the loop. */
const struct db *replica_db(const struct replica *replica);
/* The revision of the db; 0: there is none. */
int64_t replica_revision(const struct replica *replica);
/* How old the db may be: 0 while it is current, USEC_NEVER without a db. Before the first delivery the age counts
 * from when the copy on disk was last known to be current. */
usec_t replica_age(const struct replica *replica);
/* A number that changes while the copy is being read from disk or listed, or is catching up with etcd. */
uint64_t replica_progress(const struct replica *replica);
/* The mark of the copy that was loaded; NULL: none was. */
const struct store_mark *replica_loaded_from(const struct replica *replica);

/* The path of the newest saved copy, new; NULL: there is none. Reads a small folder. */
char *replica_saved(const struct replica *replica);

/* fn is called after each load, listing and batch with the new revision of the db. It must not feed or free the
 * replica. To stop listening, call list_del(&listener->link), from fn as well. replica_free() unlinks the listeners
 * that are left. */
struct replica_listener {
	struct list link;
	void (*fn)(int64_t revision, void *arg);
	void *arg;
};
void replica_listen(struct replica *replica, struct replica_listener *listener);

/* Returns one key outside nodes/ and groups/, which is valid in the present turn of the loop; NULL: there is none. */
const struct store_kv *replica_get(const struct replica *replica, const char *key);
/* Call fn for each key outside nodes/ and groups/ that was kept (copy/other_keys.h), in order; the first only for those
 * that begin with `folder`. */
void replica_each_below(const struct replica *replica, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg);
void replica_each_other(
	const struct replica *replica, void (*fn)(const struct store_kv *kv, void *arg), void *arg);

/* The number of all keys. */
size_t replica_keys(const struct replica *replica);
/* False if keys of the member registry are missing because there were too many. */
bool replica_has_registry(const struct replica *replica);

/* ---- feeding: see struct etcd_sync_ops ---- */

/* Sets replica_config.outdated, before the first listing. */
void replica_set_outdated(struct replica *replica);
void replica_begin(struct replica *replica);
void replica_kv(struct replica *replica, const struct etcd_kv *kv);
void replica_end(struct replica *replica, int64_t revision);
void replica_event(struct replica *replica, const struct etcd_event *event);
void replica_batch(struct replica *replica, int64_t revision);
/* As replica_batch() up to the revision before this one; events at this revision are dropped. */
void replica_batch_before(struct replica *replica, int64_t revision);

/* ---- for `show -v` ---- */

struct replica_status {
	const char *state;   /* of the copy on disk: "none", "writing", "current", "failed" */
	const char *trouble; /* the last error of the disk; "" if there is none */
	int64_t stored;	     /* revision of the copy on disk; 0: this run has written none */
	size_t keys;	     /* of nodes and groups */
	size_t others;
	size_t invalid; /* keys with an invalid name or value */
	size_t loaded;	/* keys read from disk */
	usec_t load_time;
	size_t listed;	 /* keys of the last listing */
	uint64_t events; /* changes since the start */
	uint64_t commits;
	size_t waiting; /* bytes that are not on disk yet */
};
void replica_status(const struct replica *replica, struct replica_status *ret);

#endif
