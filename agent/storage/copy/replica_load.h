/*
 * struct replica_load: reads the copy on disk once, at the start, and makes a snapshot of it.
 *
 * All of the work is done on the disk worker. The result is given out only if the whole file was found to be what
 * was written. Reading that makes no progress for a minute is stopped: the disk hangs, and etcd is the faster source.
 */
#ifndef COPY_REPLICA_LOAD_H
#define COPY_REPLICA_LOAD_H

#include "base/buf.h"
#include "copy/saved_cache.h"
#include "copy/snapshot.h"
#include "store/store.h"

struct loop;
struct replica_load;
struct worker;

/* The receiver takes the snapshot and the frames. */
struct replica_loaded {
	struct store_mark mark;
	struct snapshot *snapshot;
	struct last_change last;
	struct buf frames; /* all keys as 'P' frames (store/pack.h) */
};

/* rc: 0, -ETIMEDOUT, or an error of store_load(); why is its text. Free the load then. */
typedef void replica_load_fn(int rc, const char *why, struct replica_loaded *loaded, void *arg);

/* done is called once, on the loop. */
struct replica_load *replica_load_new(struct loop *loop, struct worker *disk, const char *folder,
	const char *collective_id, replica_load_fn *done, void *arg);
/* How many keys were read so far. */
size_t replica_load_keys(const struct replica_load *load);
/* Stops reading; done is not called any more. NULL is fine. */
void replica_load_free(struct replica_load *load);

#endif
