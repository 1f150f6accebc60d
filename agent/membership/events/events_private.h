/*
 * Shared by the files of struct events: events.c compares the present with what was published, and
 * keeps the window; events_registry.c does so for leader and members; events_snapshot.c makes
 * snapshots.
 */
#ifndef EVENTS_EVENTS_PRIVATE_H
#define EVENTS_EVENTS_PRIVATE_H

#include "base/name.h"
#include "copy/replica.h"
#include "events/events.h"
#include "events/manager_changes.h"

struct known_member {
	char name[NAME_MAX_LEN + 1];
	bool active;
	bool seen; /* by the comparison in progress */
};

struct events {
	struct loop *loop;
	struct member *member; /* NULL: detached */
	struct manager_changes *managers;
	struct replica_listener copy;
	struct loop_defer *look;
	struct list listeners;
	bool begun;	    /* everything is known once since the member was attached */
	bool beginning;	    /* the first events of this run are being published */
	bool unfinished;    /* more changes of managers are left for the next turn */
	bool ever_begun;    /* a run has begun since the start of the agent */
	usec_t waits_since; /* since when leader and members wait for the managers; 0: they do not */

	/* what was published last */
	char leader[NAME_MAX_LEN + 1];
	bool quorum;
	struct known_member *members;
	unsigned n_members;
	uint64_t roster_changes; /* `members` agreed with the roster then; 0: never */

	/* the window: at[first] to at[n - 1] */
	struct event **at;
	size_t first, n, room, weight;
	char run[24];
	int64_t floor; /* the window has everything after this revision */
	int64_t last;
	int64_t before; /* while unfinished: everything through this revision was published */
	uint64_t seq;
	struct events_snapshot *snapshot; /* the latest one; NULL: none */
};

/* Publishes a copy of the event. revision 0: that of the last event. */
void events_publish(struct events *events, int64_t revision, struct event *event);
/* Publishes changes of leader and members, except those that are newer than the copy, which is at
 * that revision. */
void events_publish_registry(struct events *events, int64_t copy);
/* Calls fn with events for these changes: one for adjacent changes between the same managers, with
 * at most EVENT_NODES_MAX nodes. */
void events_each_batch(const struct manager_change *changes, size_t n,
	void (*fn)(struct event *event, void *arg), void *arg);
void events_snapshot_forget(struct events *events);

#endif
