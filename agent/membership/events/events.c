/*
 * Every change of the member or of the database schedules a look, which compares the present state
 * with what was published last: first quorum, then the managers of nodes, a slice at a time, and
 * leader and members once the managers are known as of the copy's revision. A look that takes
 * longer than one slice continues in the next turn of the loop, and includes what has changed by
 * then. When more nodes have changed than may be published in one turn, the next turn looks again
 * and publishes more.
 *
 * When the managers take longer than PATIENCE, leader and members no longer wait for them.
 */
#include "config.h"
#include "events/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "core/roster.h"
#include "events/events_private.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"

#define SLICE	 (4 * USEC_PER_MSEC)
#define PATIENCE (500 * USEC_PER_MSEC)
/* The most changed nodes that one turn of the loop publishes. */
#define PUBLISHED_AT_ONCE ((size_t)8 * EVENT_NODES_MAX)

/* ---- the window ---- */

static size_t weight_of(const struct event *event)
{
	return MAX(event->n_nodes, (size_t)1);
}

static void window_clear(struct events *e)
{
	for (size_t i = e->first; i < e->n; i++)
		event_drop(e->at[i]);
	e->first = e->n = e->weight = 0;
}

static void window_trim(struct events *e)
{
	while (e->weight > EVENTS_KEPT) {
		struct event *oldest = e->at[e->first++];

		e->floor = oldest->revision;
		e->weight -= weight_of(oldest);
		event_drop(oldest);
	}
}

static void window_add(struct events *e, struct event *event)
{
	if (e->n == e->room && e->first > e->room / 2) {
		e->n -= e->first;
		memmove(e->at, e->at + e->first, e->n * sizeof(struct event *));
		e->first = 0;
	}
	if (e->n == e->room) {
		e->room = MAX(e->room * 2, (size_t)64);
		e->at = xrealloc(e->at, e->room, sizeof(struct event *));
	}
	e->at[e->n++] = event;
	e->weight += weight_of(event);
}

const struct event *events_find(const struct events *e, uint64_t seq)
{
	uint64_t oldest = e->seq - (e->n - e->first) + 1;

	if (seq < oldest || seq > e->seq)
		return NULL;
	return e->at[e->first + (size_t)(seq - oldest)];
}

bool events_after(const struct events *e, int64_t revision, uint64_t *ret_seq)
{
	size_t i = e->n;

	if (!e->begun || revision < e->floor || revision > e->last)
		return false;
	while (i > e->first && e->at[i - 1]->revision > revision)
		i--;
	*ret_seq = e->seq - (e->n - i);
	return true;
}

/* ---- publishing ---- */

void events_publish(struct events *e, int64_t revision, struct event *event)
{
	struct events_listener *listener, *tmp;
	struct event *copy;

	e->last = revision > e->last ? revision : e->last;
	event->seq = ++e->seq;
	event->revision = e->last;
	event->wall = clock_wall();
	event->first = !e->ever_begun;
	copy = event_copy(event);
	window_add(e, copy);
	list_foreach_safe (listener, tmp, &e->listeners, link)
		listener->fn(copy, listener->arg);
	window_trim(e);
}

static void events_publish_quorum(struct events *e)
{
	struct event event = {.kind = EVENT_QUORUM, .on = member_quorum(e->member)};

	if (event.on == e->quorum)
		return;
	e->quorum = event.on;
	events_publish(e, 0, &event);
}

static void events_publish_batch(struct event *event, void *arg)
{
	struct events *e = arg;

	events_publish(e, 0, event);
}

static void events_publish_changes(const struct manager_change *changes, size_t n, void *arg)
{
	events_each_batch(changes, n, events_publish_batch, arg);
}

/* ---- looking ---- */

static void events_begin(struct events *e, int64_t copy)
{
	window_clear(e);
	events_snapshot_forget(e);
	e->floor = e->last = copy;
	snprintf(e->run, sizeof(e->run), "%016" PRIx64, random_u64());
	e->begun = e->beginning = true;
}

static void events_begun(struct events *e)
{
	struct events_listener *listener, *tmp;

	/* nobody can follow from before the first run, so its events are not kept: a snapshot has
	 * that state */
	if (!e->ever_begun)
		window_clear(e);
	e->ever_begun = true;
	e->beginning = false;
	list_foreach_safe (listener, tmp, &e->listeners, link) {
		if (listener->begun)
			listener->begun(listener->arg);
	}
}

static bool events_may_begin(struct events *e, const struct replica *replica)
{
	return roster_complete(member_roster(e->member)) && replica_age(replica) == 0;
}

/* The managers are known as of the copy's revision. */
static void events_publish_managers(struct events *e, const struct db *db, int64_t copy)
{
	if (!e->unfinished)
		e->before = e->last;
	e->last = copy > e->last ? copy : e->last;
	e->unfinished = !manager_changes_report(
		e->managers, db, PUBLISHED_AT_ONCE, events_publish_changes, e);
	if (e->unfinished)
		loop_defer_schedule(e->look);
	else if (e->beginning)
		events_begun(e);
}

static void events_on_look(void *arg)
{
	struct events *e = arg;
	struct member *member = e->member;
	struct replica *replica = member ? member_replica(member) : NULL;
	const struct db *db = replica ? replica_db(replica) : NULL;
	usec_t now = loop_now(e->loop);
	bool begins = !e->begun;
	int64_t copy;
	bool done;

	if (!db || (begins && !events_may_begin(e, replica)))
		return;
	loop_doing(e->loop, "events");
	copy = replica_revision(replica);
	if (!begins)
		events_publish_quorum(e);
	done = manager_changes_update(e->managers, db, e->loop, now + SLICE);
	if (!done)
		loop_defer_schedule(e->look);
	if (done && begins) {
		events_begin(e, copy);
		events_publish_quorum(e);
	}
	if (!e->begun)
		return;
	if (!e->waits_since)
		e->waits_since = now;
	if (!done && now - e->waits_since < PATIENCE)
		return;
	e->waits_since = done ? 0 : now;
	events_publish_registry(e, copy);
	if (done)
		events_publish_managers(e, db, copy);
}

void events_changed(struct events *e)
{
	if (e && e->member)
		loop_defer_schedule(e->look);
}

static void events_on_copy(int64_t revision, void *arg)
{
	(void)revision;
	events_changed(arg);
}

/* ---- followers ---- */

void events_listen(struct events *e, struct events_listener *listener)
{
	list_add_tail(&e->listeners, &listener->link);
}

void events_unlisten(struct events_listener *listener)
{
	list_del(&listener->link);
}

const char *events_run(const struct events *e)
{
	return e->begun && !e->beginning ? e->run : NULL;
}

int64_t events_revision(const struct events *e)
{
	return e->unfinished ? e->before : e->last;
}

uint64_t events_seq(const struct events *e)
{
	return e->seq;
}

bool events_unfinished(const struct events *e)
{
	return e->unfinished;
}

bool events_quorum(const struct events *e)
{
	return e->quorum;
}

const char *events_leader(const struct events *e)
{
	return e->leader;
}

/* ---- new and free ---- */

struct events *events_new(struct loop *loop)
{
	struct events *e = xcalloc(1, sizeof(*e));

	e->loop = loop;
	e->managers = manager_changes_new();
	e->copy = (struct replica_listener){.fn = events_on_copy, .arg = e};
	list_init(&e->copy.link);
	list_init(&e->listeners);
	e->look = loop_low_priority_new(loop, events_on_look, e);
	return e;
}

void events_free(struct events *e)
{
	if (!e)
		return;
	events_detach(e);
	events_snapshot_forget(e);
	window_clear(e);
	manager_changes_free(e->managers);
	loop_defer_free(e->look);
	free(e->members);
	free(e->at);
	free(e);
}

void events_attach(struct events *e, struct member *member)
{
	e->member = member;
	e->roster_changes = 0;
	replica_listen(member_replica(e->member), &e->copy);
	events_changed(e);
}

void events_detach(struct events *e)
{
	struct events_listener *listener, *tmp;

	if (!e || !e->member)
		return;
	e->begun = e->beginning = e->unfinished = false;
	e->waits_since = 0;
	e->member = NULL;
	list_del(&e->copy.link);
	list_foreach_safe (listener, tmp, &e->listeners, link) {
		if (listener->ended)
			listener->ended(listener->arg);
	}
}
