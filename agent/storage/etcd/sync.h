/*
 * struct etcd_sync: keeps its owner's copy of a prefix equal to etcd's.
 *
 * It lists everything at one revision R (`begin`, `kv`, `end`), then watches from R + 1 (`event`,
 * `batch`) without end. The owner compares a listing with its copy, so that nothing flaps: keys
 * that did not arrive between begin and end are gone. `begin` may be called at any time, also
 * during a listing, which is void then.
 *
 * Failures.
 * - A watch that ends is resumed after the last applied revision, on another endpoint, after 100 ms
 *   to 2 s.
 * - A new listing follows when a watch cannot be resumed (compacted, too large), when it is too far
 *   behind, when the store was restored from a backup, and when the history is another one than
 *   before; `other` reports that first.
 * - Two pulse periods without an event lead to a linearizable read of the pulse key. If the key is
 *   newer than the copy, the watch is dead although its connection works.
 *
 * `lost` reports that the copy may be out of date; `live` that it is current: it has everything
 * that the store had when the watch was created. Each is called once per change. etcd/sync_core.h
 * makes all these decisions.
 */
#ifndef ETCD_SYNC_H
#define ETCD_SYNC_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "etcd/codec.h"

struct loop;
struct etcd;
struct etcd_sync;

struct etcd_sync_ops {
	void (*begin)(int64_t revision, void *arg);
	void (*kv)(const struct etcd_kv *kv, void *arg);
	void (*end)(int64_t revision, void *arg);
	void (*event)(const struct etcd_event *event, void *arg);
	/* Everything up to revision was delivered, which may have been nothing. */
	void (*batch)(int64_t revision, void *arg);
	void (*live)(int64_t revision, void *arg);
	void (*lost)(const char *reason, void *arg);
	/* The change applied last at `revision` is not in etcd's history any more; may be NULL. A
	 * listing follows. */
	void (*other)(int64_t revision, void *arg);
};

struct etcd_sync_config {
	const char *prefix;	/* the prefix to follow: begins and ends with '/' */
	const char *pulse_key;	/* a key that is written regularly; NULL: none */
	usec_t silence;		/* 0: 30 s */
	int64_t page;		/* keys per page; 0: ETCD_SYNC_PAGE (sync_core.h) */
	int64_t known_revision; /* > 0: the owner's copy is of it; only later changes are wanted */
	int64_t known_keys;	/* approximate number of keys at that revision */
	const char *known_key;	/* one of them, best the one changed last; NULL: not known */
	int64_t known_mod;	/* its mod_revision */
	uint64_t seed;
};

struct etcd_sync *etcd_sync_new(struct etcd *etcd, struct loop *loop,
	const struct etcd_sync_config *config, const struct etcd_sync_ops *ops, void *arg);
void etcd_sync_free(struct etcd_sync *sync);
DEFINE_CLEANUP(struct etcd_sync *, etcd_sync_free)

/* Call it after a write of the owner below the prefix was applied at `revision`: it must be seen
 * within 5 s. */
void etcd_sync_expect(struct etcd_sync *sync, int64_t revision);
/* Starts a new listing, whatever the state. */
void etcd_sync_again(struct etcd_sync *sync, const char *reason);

struct etcd_sync_status {
	const char *state;  /* "listing", "opening", "live", "waiting", … */
	const char *reason; /* reason of the last change of state */
	usec_t since;
	usec_t next;	   /* next wake-up; USEC_NEVER: none */
	int64_t revision;  /* applied */
	usec_t current_at; /* a time at which the copy was certainly current; 0: never */
	bool live;
	const char *endpoint; /* endpoint of the watch; "": none */
	unsigned listings, resumptions;
};
void etcd_sync_status(const struct etcd_sync *sync, struct etcd_sync_status *ret);

#endif
