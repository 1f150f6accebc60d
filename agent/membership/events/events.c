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
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "events/manager_changes.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"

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

#define SLICE	 (4 * USEC_PER_MSEC)
#define PATIENCE (500 * USEC_PER_MSEC)
/* The most changed nodes that one turn of the loop publishes. */
#define PUBLISHED_AT_ONCE ((size_t)8 * EVENT_NODES_MAX)

/* ---- leader and members ---- */

/*
 * Changes of leader and members: the roster compared with what was published last.
 */

/* A change that is to be published in the order of revisions. */
struct news {
	int64_t revision;
	struct event *event;
};

static struct news news_of(int64_t revision, const struct event *event)
{
	return (struct news){.revision = revision, .event = event_copy(event)};
}

static int compare_news(const void *a, const void *b)
{
	const struct news *x = a, *y = b;

	if (x->revision != y->revision)
		return x->revision < y->revision ? -1 : 1;
	if (x->event->kind != y->event->kind)
		return (int)x->event->kind - (int)y->event->kind;
	return strcmp(x->event->name, y->event->name);
}

/* The copy may not have reached the revision at which a key was deleted. Such an event does not
 * wait for it. */
static int64_t not_after(int64_t revision, int64_t copy)
{
	return revision < copy ? revision : copy;
}

static const struct roster_member *acting_leader(const struct events *e)
{
	const struct member *member = e->member;

	if (!e->quorum)
		return NULL;
	return roster_reported_leader(
		member_roster(member), member_name(member), member_leads(member));
}

static bool leader_news(const struct events *e, int64_t copy, struct news *ret)
{
	const struct roster_key *key = roster_leader_key(member_roster(e->member));
	const struct roster_member *leader = acting_leader(e);
	struct event event = {
		.kind = EVENT_LEADER, .from = e->leader, .to = leader ? leader->name : ""};

	if (text_eq(event.from, event.to))
		return false;
	*ret = news_of(leader ? key->mod_rev : e->quorum ? not_after(key->rev, copy) : 0, &event);
	return true;
}

static struct known_member *known_member_find(
	const struct events *e, const char *name, unsigned guess)
{
	if (guess < e->n_members && text_eq(e->members[guess].name, name))
		return &e->members[guess];
	for (unsigned i = 0; i < e->n_members; i++) {
		if (text_eq(e->members[i].name, name))
			return &e->members[i];
	}
	return NULL;
}

static bool member_news(const struct roster_member *member, const struct known_member *known,
	int64_t copy, struct news *ret)
{
	const struct roster_key *key = &member->active;
	int64_t revision = member->is_active ? key->mod_rev : not_after(key->rev, copy);
	struct event event = {
		.kind = EVENT_MEMBER,
		.name = member->name,
		.on = member->is_active,
		.was_on = known && known->active,
	};

	if (known && known->active == member->is_active)
		return false;
	*ret = news_of(revision > member->mod_rev ? revision : member->mod_rev, &event);
	return true;
}

static struct news gone_news(const struct events *e, const struct known_member *known, int64_t copy)
{
	const struct roster_member *rest = roster_find(member_roster(e->member), known->name);
	struct event event = {
		.kind = EVENT_MEMBER, .name = known->name, .was_on = known->active, .gone = true};

	return news_of(rest ? not_after(rest->rev, copy) : 0, &event);
}

/* All changes, including those that are newer than the copy; *ret is new. */
static unsigned collect_news(struct events *e, int64_t copy, struct news **ret)
{
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(member_roster(e->member), 0, NULL, list, ROSTER_MAX);
	struct news *news = xcalloc(1 + n + e->n_members, sizeof(*news));
	unsigned found = leader_news(e, copy, &news[0]);

	for (unsigned i = 0; i < e->n_members; i++)
		e->members[i].seen = false;
	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++) {
		struct known_member *known = known_member_find(e, list[i]->name, i);

		if (known)
			known->seen = true;
		found += member_news(list[i], known, copy, &news[found]);
	}
	for (unsigned i = 0; i < e->n_members; i++) {
		if (!e->members[i].seen)
			news[found++] = gone_news(e, &e->members[i], copy);
	}
	*ret = news;
	return found;
}

static void events_registry_remember(struct events *e, const struct event *event)
{
	struct known_member *known;

	if (event->kind == EVENT_LEADER) {
		snprintf(e->leader, sizeof(e->leader), "%s", event->to);
		return;
	}
	known = known_member_find(e, event->name, 0);
	if (event->gone) {
		e->n_members--;
		memmove(known, known + 1,
			(size_t)(e->members + e->n_members - known) * sizeof(*known));
		return;
	}
	if (!known) {
		e->members = xrealloc(e->members, e->n_members + 1, sizeof(*e->members));
		known = &e->members[e->n_members++];
		*known = (struct known_member){0};
		snprintf(known->name, sizeof(known->name), "%s", event->name);
	}
	known->active = event->on;
}

static size_t weight_of(const struct event *event)
{
	return MAX(event->n_nodes, (size_t)1);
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

/* Publishes a copy of the event. revision 0: that of the last event. */
static void events_publish(struct events *e, int64_t revision, struct event *event)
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

/* Publishes changes of leader and members, except those that are newer than the copy, which is at
 * that revision. */
static void events_publish_registry(struct events *e, int64_t copy)
{
	CLEANUP(freep) struct news *news = NULL;
	uint64_t changes = roster_changes(member_roster(e->member));
	const struct roster_member *leader = acting_leader(e);
	unsigned n;

	if (changes == e->roster_changes && text_eq(e->leader, leader ? leader->name : ""))
		return;
	n = collect_news(e, copy, &news);
	if (n == 0)
		e->roster_changes = changes;
	qsort(news, n, sizeof(*news), compare_news);
	for (unsigned i = 0; i < n; i++) {
		struct event *event = news[i].event;

		if (news[i].revision <= copy) {
			events_registry_remember(e, event);
			events_publish(e, news[i].revision, event);
		}
		event_drop(event);
	}
}

/* ---- snapshots ---- */

/*
 * The present state as events: leader, quorum, members, then the nodes of each manager.
 */

struct events_snapshot {
	unsigned users;
	int64_t revision;
	uint64_t seq;
	usec_t wall;
	struct event **at;
	size_t n;
};

/* Calls fn with events for these changes: one for adjacent changes between the same managers, with
 * at most EVENT_NODES_MAX nodes. */
static void events_each_batch(const struct manager_change *changes, size_t n,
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
	snapshot->at = xgrow(snapshot->at, snapshot->n, sizeof(struct event *));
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

struct events_snapshot *events_snapshot_get(struct events *e)
{
	if (e->snapshot && e->snapshot->seq != e->seq)
		events_snapshot_put(TAKE(e->snapshot));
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

/* ---- the window ---- */

static void window_clear(struct events *e)
{
	for (size_t i = e->first; i < e->n; i++)
		event_drop(e->at[i]);
	e->first = e->n = e->weight = 0;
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
	events_publish(arg, 0, event);
}

static void events_publish_changes(const struct manager_change *changes, size_t n, void *arg)
{
	events_each_batch(changes, n, events_publish_batch, arg);
}

/* ---- looking ---- */

static void events_begin(struct events *e, int64_t copy)
{
	window_clear(e);
	events_snapshot_put(TAKE(e->snapshot));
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

	if (!db)
		return;
	if (begins && (!roster_complete(member_roster(member)) || replica_age(replica) != 0))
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

static void events_on_copy(int64_t revision UNUSED, void *arg)
{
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
	events_snapshot_put(TAKE(e->snapshot));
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
