/*
 * struct event: one change of the leader, of quorum, of a member, or of the managers of nodes
 * (events/events.h). An event owns its texts.
 */
#ifndef EVENTS_EVENT_H
#define EVENTS_EVENT_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "wire/json.h"

#define EVENT_NODES_MAX 1000

enum event_kind {
	EVENT_LEADER,  /* from, to; "": no leader */
	EVENT_QUORUM,  /* on: this member has quorum */
	EVENT_MEMBER,  /* name; on, was_on: it is, or was, active. gone: it is no member any more */
	EVENT_MANAGER, /* nodes; from, to; "": no manager. gone: the nodes do not exist any more */
};

struct event {
	uint64_t
		seq; /* counts the events of a run (events_run()); in a snapshot: of the last event before it */
	int64_t revision;
	usec_t wall;
	enum event_kind kind;
	const char *name, *from, *to;
	bool on, was_on, gone;
	bool first; /* part of the first snapshot since the start of the agent: a state, not a change */
	const char *const *nodes; /* of EVENT_MANAGER, in natural order */
	size_t n_nodes;
	char **noderange; /* private to event.c: folded on demand */
};

/* A copy with its own texts and nodes; a text that is NULL becomes "". Free it with
 * event_drop(). */
struct event *event_copy(const struct event *event);
void event_drop(struct event *event); /* NULL is fine */
/* The event as clients get it over the socket (docs/reference/protocol.md); new. */
json *event_to_json(const struct event *event);

#endif
