/*
 * struct etcd_watch: one streamed watch of a prefix, on one endpoint, until it ends.
 *
 * `created` is called first, then `event` for each event in the order of revisions, exactly once,
 * and `batch` whenever everything up to a revision was delivered. `ended` is called once; the watch
 * can only be freed then. Every failure ends a watch: an HTTP status, an error in the stream, a
 * cancellation by etcd (before or after `created`), the end of the body, a lost connection, no
 * `created` within 3 s, a message that is not JSON, events out of order, and a failure of its
 * endpoint in other calls. etcd_reconfigure() ends it if its endpoint is none any more. Resuming is up to the owner, who knows the last applied revision: see
 * etcd/sync.h.
 *
 * A silent stream does not show whether nothing happens or the watch is dead. A caller that knows
 * of a change which must arrive (its own write, the leader's pulse) calls etcd_watch_expect().
 */
#ifndef ETCD_WATCH_H
#define ETCD_WATCH_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/codec.h"

struct etcd;
struct etcd_watch;

enum etcd_watch_end {
	ETCD_WATCH_FAILED,    /* resume on another endpoint after the last applied revision */
	ETCD_WATCH_COMPACTED, /* start revision compacted, or message too large: list again */
	ETCD_WATCH_REFUSED, /* permission, log-in or cluster: other endpoints will hardly accept it */
	ETCD_WATCH_SILENT, /* an expected change did not arrive */
	ETCD_WATCH_MOVED,  /* its endpoint is none any more: resume at once */
};

struct etcd_watch_ops {
	void (*created)(
		int64_t head, void *arg); /* head: the newest revision of that member's store */
	void (*event)(const struct etcd_event *event, void *arg);
	void (*batch)(int64_t revision, void *arg);
	void (*ended)(enum etcd_watch_end why, const char *text, void *arg);
};

/* Watches every key that begins with prefix, from start_revision (> 0). */
struct etcd_watch *etcd_watch_new(struct etcd *etcd, const char *prefix, int64_t start_revision,
	const struct etcd_watch_ops *ops, void *arg);
/* May be called in a callback. Nothing is called any more. */
void etcd_watch_free(struct etcd_watch *watch);
DEFINE_CLEANUP(struct etcd_watch *, etcd_watch_free)
/* Call it when a change at `revision` or later exists below the prefix: the watch ends as
 * ETCD_WATCH_SILENT if the change is not delivered within that time. The time starts again with
 * each event or part of one that arrives, but not with etcd's progress notifications, which a
 * member that is cut off sends too. */
void etcd_watch_expect(struct etcd_watch *watch, int64_t revision, usec_t within);
/* Call it right after etcd_watch_new(). If etcd is known to be more than `revisions` ahead, it is not asked, because it would load
 * all of them at once. `created` is then called with the head, and has to free the watch. 0: no limit. */
void etcd_watch_limit_backlog(struct etcd_watch *watch, int64_t revisions);
/* Ignores what the watch sends up to that revision. `batch` is not called for it. */
void etcd_watch_skip(struct etcd_watch *watch, int64_t revision);
/* Holds a created watch: neither events nor the end are delivered until hold is false. */
void etcd_watch_hold(struct etcd_watch *watch, bool hold);
/* The endpoint's URL; "": not chosen yet. */
const char *etcd_watch_endpoint(const struct etcd_watch *watch);

#endif
