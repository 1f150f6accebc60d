/*
 * struct events: all changes of leader, quorum, members and managers as one ordered stream, for
 * `collective watch` and for hooks. It keeps a window of the latest events, so that a follower that
 * was away can continue where it stopped.
 *
 * Contents. The leader is the one that `show` names: there is none while this member has no quorum,
 * or while it is the leader itself but does not act. A member is reported when it becomes active or
 * inactive. Of the managers of nodes only the present state counts: two changes between two looks
 * are one event. The stream begins when everything is known from etcd once, and not from a copy on
 * disk.
 *
 * Order. The revision of an event says as of when its contents are known, and revisions never
 * decrease in the stream. An event about an existing key has the key's revision, and comes once the
 * copy of the database has reached it. An event about nodes has the revision of the copy that all
 * its nodes were read from. An event without a revision of its own (quorum, a lease that ended by
 * this member's clock) has that of the event before it. An event that comes late gets the last
 * revision that was published. So a follower that knows everything through revision R misses
 * nothing by reading only events with a greater revision. Several events may share a revision, even
 * at different times; to continue between them, a follower also gives run and seq.
 */
#ifndef EVENTS_EVENTS_H
#define EVENTS_EVENTS_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "events/event.h"

struct loop;
struct member;
struct events;

/* The size of the window: each node of an event counts as one, any other event as one. */
#define EVENTS_KEPT 65536

struct events *events_new(struct loop *loop);
void events_free(struct events *events); /* NULL is fine */
void events_attach(struct events *events, struct member *member);
void events_detach(struct events *events);
/* Call it after any change of the member. Changes of the database are noticed without it. */
void events_changed(struct events *events);

/* fn is called from the loop for each event, which lives until fn returns; events_find() may still
 * find it later. A listener may unlink itself. */
struct events_listener {
	struct list link;
	void (*fn)(const struct event *event, void *arg);
	/* A run has begun: events_run() is new, and there is a snapshot. May be NULL. */
	void (*begun)(void *arg);
	/* The run has ended, because the member was detached. May be NULL. */
	void (*ended)(void *arg);
	void *arg;
};
void events_listen(struct events *events, struct events_listener *listener);
void events_unlisten(struct events_listener *listener);

/* Identifies this run; NULL until everything is known once. */
const char *events_run(const struct events *events);
/* Everything through this revision was published. */
int64_t events_revision(const struct events *events);
/* The seq of the last event; 0: there was none yet. */
uint64_t events_seq(const struct events *events);
/* The state that was published last; "": no leader. */
bool events_quorum(const struct events *events);
const char *events_leader(const struct events *events);
/* True: more changes of managers will be published in the next turns of the loop. */
bool events_unfinished(const struct events *events);
/* Finds where to continue after that revision: *ret_seq is the last event that is not newer. False:
 * newer events have left the window, or the revision is not of this run; begin with a snapshot. */
bool events_after(const struct events *events, int64_t revision, uint64_t *ret_seq);
/* NULL: that event is not in the window. */
const struct event *events_find(const struct events *events, uint64_t seq);

/* The present state as a list of events. All callers between two events share one snapshot; each
 * calls events_snapshot_put() in the end. */
struct events_snapshot;
struct events_snapshot *events_snapshot_get(struct events *events);
/* NULL after the last one. */
const struct event *events_snapshot_at(const struct events_snapshot *snapshot, size_t i);
uint64_t events_snapshot_seq(const struct events_snapshot *snapshot);
void events_snapshot_put(struct events_snapshot *snapshot); /* NULL is fine */

#endif
