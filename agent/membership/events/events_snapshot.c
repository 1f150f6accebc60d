/*
 * The present state as events: leader, quorum, members, then the nodes of each manager.
 */
#include "config.h"
#include "events/events_private.h"

#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "member/member.h"

struct events_snapshot {
	unsigned users;
	int64_t revision;
	uint64_t seq;
	usec_t wall;
	struct event **at;
	size_t n, room;
};

void events_each_batch(const struct manager_change *changes, size_t n,
	void (*fn)(struct event *event, void *arg), void *arg)
{
	const char *nodes[EVENT_NODES_MAX];
	size_t i = 0;

	while (i < n) {
		const struct manager_change *first = &changes[i];
		struct event event = {
			.kind = EVENT_MANAGER,
			.from = first->from,
			.to = first->to,
			.gone = first->gone,
			.nodes = nodes,
		};

		for (; i < n && event.n_nodes < EVENT_NODES_MAX; i++) {
			if (changes[i].gone != first->gone ||
				!text_eq(changes[i].from, first->from) ||
				!text_eq(changes[i].to, first->to))
				break;
			nodes[event.n_nodes++] = changes[i].node;
		}
		fn(&event, arg);
	}
}

static void events_snapshot_add(struct event *event, void *arg)
{
	struct events_snapshot *snapshot = arg;

	event->seq = snapshot->seq;
	event->revision = snapshot->revision;
	event->wall = snapshot->wall;
	if (snapshot->n == snapshot->room) {
		snapshot->room = MAX(snapshot->room * 2, (size_t)16);
		snapshot->at = xrealloc(snapshot->at, snapshot->room, sizeof(struct event *));
	}
	snapshot->at[snapshot->n++] = event_copy(event);
}

static struct events_snapshot *events_snapshot_make(struct events *e)
{
	const struct db *db = replica_db(member_replica(e->member));
	struct events_snapshot *snapshot = xcalloc(1, sizeof(*snapshot));
	CLEANUP(freep) struct manager_change *nodes = NULL;
	struct event leader = {.kind = EVENT_LEADER, .to = e->leader};
	struct event quorum = {.kind = EVENT_QUORUM, .on = e->quorum};
	size_t n;

	snapshot->seq = e->seq;
	snapshot->revision = events_revision(e);
	snapshot->wall = clock_wall();
	events_snapshot_add(&leader, snapshot);
	events_snapshot_add(&quorum, snapshot);
	for (unsigned i = 0; i < e->n_members; i++) {
		struct event member = {.kind = EVENT_MEMBER,
			.name = e->members[i].name,
			.on = e->members[i].active};

		events_snapshot_add(&member, snapshot);
	}
	n = manager_changes_snapshot(e->managers, db, &nodes);
	events_each_batch(nodes, n, events_snapshot_add, snapshot);
	return snapshot;
}

void events_snapshot_forget(struct events *e)
{
	events_snapshot_put(TAKE(e->snapshot));
}

struct events_snapshot *events_snapshot_get(struct events *e)
{
	if (e->snapshot && e->snapshot->seq != e->seq)
		events_snapshot_forget(e);
	if (!e->snapshot) {
		e->snapshot = events_snapshot_make(e);
		e->snapshot->users = 1;
	}
	e->snapshot->users++;
	return e->snapshot;
}

const struct event *events_snapshot_at(const struct events_snapshot *snapshot, size_t i)
{
	return i < snapshot->n ? snapshot->at[i] : NULL;
}

uint64_t events_snapshot_seq(const struct events_snapshot *snapshot)
{
	return snapshot->seq;
}

void events_snapshot_put(struct events_snapshot *snapshot)
{
	if (!snapshot || --snapshot->users > 0)
		return;
	for (size_t i = 0; i < snapshot->n; i++)
		event_drop(snapshot->at[i]);
	free(snapshot->at);
	free(snapshot);
}
