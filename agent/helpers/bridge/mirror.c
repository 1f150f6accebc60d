/*
 * An entry is a member, group, node or account. It has two states: `wanted`, from the agent, and `given`, which confluent has
 * confirmed. Its view is `wanted` with this member's overlay, such as a closed console. Calls to confluent turn `given` into the
 * view. An entry whose view may differ from `given` is in exactly one queue.
 *
 * Why there are several queues. Confluent takes one call at a time, and needs seconds for a change of all nodes, whereas an
 * installer waits one second for its key. And it refuses a node whose group is missing. So the queues are served like this:
 *
 *     BEFORE_NODES   first; but every second call goes to AWAITED, unless that needs one of these entries
 *     AWAITED        next, for three calls in a row at most
 *     URGENT         likewise
 *     URGENT, NODES, AFTER_NODES, OVERLAY    take turns for the remaining calls
 *
 * Why each queued entry has a debt, which records what confluent still lacks of it. Entries overtake each other, so the last call
 * says nothing about the revision that confluent has. That revision is the lowest `since` of all debts. An entry that keeps
 * changing would hold it back for ever, so a change that arrives during the entry's calls goes into a second debt, `later`:
 *
 *                                      owed.since   later.since   confluent has
 *     revision 11 changes n1               10            -             10
 *     the call for n1 begins               10            -             10
 *     revision 12 changes n1 again         10           11             10
 *     the call is applied                  11            -             11
 *     the next one is applied               -            -             12
 *
 * A member that waits for single entries gets a ticket, a number that is tracked like the revision. Keys are handed out to nodes
 * when either number is reached, so both may be too low, but never too high.
 */
#include "config.h"
#include "bridge/mirror.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "expression/former_name.h"
#include "model/account_rules.h"
#include "model/db.h"
#include "model/db_table.h"

enum mirror_queue {
	QUEUE_BEFORE_NODES, /* members and groups: a node can only join a group that exists */
	QUEUE_AWAITED,
	QUEUE_URGENT, /* accounts, and nodes that move or are deployed */
	QUEUE_NODES,
	QUEUE_AFTER_NODES, /* a group can only go, or become dynamic, when its nodes have left */
	QUEUE_OVERLAY,	   /* nodes of which only the overlay changes, which may be all nodes */
	QUEUES
};

/* What confluent lacks of a queued entry, and who waits for it. */
struct debt {
	enum mirror_queue queue;
	int64_t since; /* the last revision at which confluent's entry was current; INT64_MAX: it lacks no data */
	int64_t ticket; /* the oldest ticket that waits for the entry; INT64_MAX: none does */
	bool switches; /* the change concerns the node's console, its manager, or whether it is served */
};
#define DEBT_NONE ((struct debt){QUEUES, INT64_MAX, INT64_MAX, false})

/* Entries are kept as printed JSON, which takes a fifth of the memory of parsed trees. */
struct entry {
	struct table_link link;
	enum mirror_area area;
	char *wanted;  /* as the agent has sent it; NULL: it does not exist */
	char *given;   /* as confluent has it; NULL: confluent lacks it */
	char *sent;    /* what `given` becomes if the call that is under way is applied */
	bool sent_all; /* that call is the last one that the entry needs */
	bool begun;    /* the first of the calls for its view was sent */
	char *goal; /* the view that those calls complete, if the entry has changed and needs further calls */
	unsigned listing;   /* the last one, from mirror_begin() on, that has named it */
	struct list queued; /* its place in a queue */
	struct debt owed;   /* valid while it is queued */
	struct debt later;  /* while `begun`: the debt that remains after those calls */
	int64_t after;	    /* in QUEUE_AFTER_NODES: the revision at which it was added */
	unsigned failures;  /* failed calls that had only this entry */
	unsigned number;    /* a member's number, from which its address is derived */
	/* The remaining fields are for nodes only. */
	bool own;	   /* this member is its manager */
	unsigned referred; /* how many attributes of this member's nodes name it */
	/* The number of the latest call of mirror_borrow(), if that call has named the node; otherwise 0. */
	uint64_t requested;
	bool gained;	  /* it has come from another manager, and its console is not open yet */
	struct list step; /* in `closing`, `handovers` or `consoles` */
	usec_t console_at; /* when its former session has had time to close; 0: it has; USEC_NEVER: in `closing` */
	const struct entry *former; /* the member from which it has come; NULL: none */
	usec_t gained_at;
	bool reopens; /* its console has to connect again */
	bool armed;   /* it may register a new key */
	bool pending; /* it is offered an installer */
	bool was_deploying; /* confluent may have it as armed or pending, until the entry leaves its queue */
	struct mirror_installer installer;
	char name[];
};

struct mirror {
	char *member, *fingerprint;
	struct hash_key key;
	struct table tables[MIRROR_AREAS];
	unsigned listings[MIRROR_AREAS];
	struct list queues[QUEUES], closing, handovers, consoles;
	bool closes_first; /* see mirror_adapt() */
	bool ended;	   /* confluent has, since the last mirror_adapt() */
	int64_t revision, ticket;
	bool complete; /* nothing was put since mirror_complete() */
	bool allow_consoles;
	bool withholds_secrets;
	enum mirror_service service;
	json *attributes; /* NULL: not known yet */
	size_t refused, armed;
	uint64_t borrows; /* calls of mirror_borrow() */
	/* the call that is under way */
	struct entry *batch[MIRROR_ROSTER_CALL_MAX];
	size_t n_batch, batch_max;
	uint64_t calls;
	unsigned passed;	/* calls in a row that went ahead of the other queues */
	bool passed_groups;	/* the last call went ahead of QUEUE_BEFORE_NODES */
	enum mirror_queue turn; /* which of the queues that take turns had the last call */
	struct {
		char *path;
		char *attribute; /* NULL: the probe is about the entry itself */
		char *value;	 /* NULL: any */
		bool present;
	} probe;
};

#define MIRROR_CONSOLE "console.method"
/* After so many failed calls, an entry is not sent again until it changes, or until the next load. */
#define FAILURES_MAX 3
#define mirror_foreach(e, m, area)                                                                 \
	for ((e) = mirror_each(m, area, NULL); (e); (e) = mirror_each(m, area, e))

const char *const mirror_areas[MIRROR_AREAS] = {
	"members", "nodegroups", "nodes", "usergroups", "users"};

/* ---- texts ---- */

/* These two convert between printed and parsed entries. Both return NULL for NULL. */
static json *entry_parse(const char *text)
{
	json *entry;

	return text && json_parse(text, strlen(text), &entry, NULL) == 0 ? entry : NULL;
}

static char *entry_print(const json *entry)
{
	struct buf b = BUF_INIT(2 * MESSAGE_MAX);
	char *text = entry && json_print(entry, &b) == 0 ? xstrdup(b.data) : NULL;

	buf_wipe(&b);
	return text;
}

static bool node_has(const json *node, const char *attribute)
{
	const char *value = message_text(json_get(node, attribute), "value");

	return value && *value;
}

static json *view_replace(json *node, const char *attribute)
{
	json_remove(node, attribute);
	return json_set(node, attribute, json_new_object());
}

static bool mirror_has_console(const json *node)
{
	return node_has(node, MIRROR_CONSOLE) &&
	       !text_eq(message_text(node, MIRROR_CONSOLE "/value"), MIRROR_CLOSED);
}

/* ---- entries ---- */

static struct entry *mirror_find(const struct mirror *m, enum mirror_area area, const char *name)
{
	struct table_link *link =
		table_first(&m->tables[area], hash_bytes(&m->key, name, strlen(name)));

	while (link && !text_eq(table_entry(link, struct entry, link)->name, name))
		link = table_next(link);
	return link ? table_entry(link, struct entry, link) : NULL;
}

static struct entry *mirror_each(
	const struct mirror *m, enum mirror_area area, const struct entry *last)
{
	struct table_link *link = table_each(&m->tables[area], last ? &last->link : NULL);

	return link ? table_entry(link, struct entry, link) : NULL;
}

static struct entry *mirror_entry(struct mirror *m, enum mirror_area area, const char *name)
{
	struct entry *e = mirror_find(m, area, name);
	size_t len = strlen(name);

	if (e)
		return e;
	e = xcalloc(1, sizeof(*e) + len + 1);
	memcpy(e->name, name, len);
	e->area = area;
	e->number = (unsigned)m->tables[area].count;
	table_add(&m->tables[area], &e->link, hash_bytes(&m->key, name, len));
	return e;
}

static void entry_free(struct entry *e)
{
	secret_free(e->wanted);
	secret_free(e->given);
	secret_free(e->goal);
	free(e);
}

static enum mirror_queue entry_queue(const struct entry *e)
{
	if (e->area == MIRROR_NODES)
		return QUEUE_NODES;
	if (e->area == MIRROR_USERS || e->area == MIRROR_USERGROUPS)
		return QUEUE_URGENT;
	return e->area == MIRROR_MEMBERS || !e->given || text_eq(e->wanted, "{}")
		       ? QUEUE_BEFORE_NODES
		       : QUEUE_AFTER_NODES;
}

static void debt_add(struct debt *sum, const struct entry *e, const struct debt *debt)
{
	/* A group's latest change alone decides whether it has to precede or follow the nodes. Other entries keep their most
	 * urgent queue. */
	sum->queue = e->area == MIRROR_GROUPS ? debt->queue : MIN(sum->queue, debt->queue);
	sum->since = MIN(sum->since, debt->since);
	sum->ticket = MIN(sum->ticket, debt->ticket);
	sum->switches |= debt->switches;
}

/* Adds to the entry's debt, and moves the entry to the queue that the sum belongs in. */
static void entry_owe(struct mirror *m, struct entry *e, struct debt debt)
{
	enum mirror_queue former;

	/* Only members and groups are ordered around the nodes, and only nodes have an overlay. */
	assert((debt.queue == QUEUE_BEFORE_NODES || debt.queue == QUEUE_AFTER_NODES) ==
		(e->area < MIRROR_NODES));
	assert(debt.queue != QUEUE_OVERLAY || e->area == MIRROR_NODES);
	if (!list_linked(&e->queued))
		e->owed = DEBT_NONE;
	former = e->owed.queue;
	debt_add(&e->owed, e, &debt);
	/* Calls that have begun will satisfy a member that merely waits. Only a change of the data starts a second debt;
	 * whoever waits after that change is added to it. */
	if (e->begun && (debt.since != INT64_MAX || e->later.queue != QUEUES))
		debt_add(&e->later, e, &debt);
	if (e->owed.queue == former)
		return;
	e->after = m->revision;
	list_del(&e->queued);
	list_add_tail(&m->queues[e->owed.queue], &e->queued);
}

static json *mirror_view(const struct mirror *m, const struct entry *e, bool loading);

/* Queues an entry whose data have changed. What differs is determined when its turn comes. */
static void mirror_touch(struct mirror *m, struct entry *e)
{
	/* An entry may need two calls, one that sets attributes and one that clears others. Except for a group, its view is
	 * frozen between them, or a value that keeps changing would postpone the clearing for ever. */
	if (e->begun && !e->sent_all && !e->goal && e->area != MIRROR_GROUPS) {
		CLEANUP(json_wipep) json *view = mirror_view(m, e, false);

		e->goal = entry_print(view);
	}
	entry_owe(m, e, (struct debt){entry_queue(e), m->revision, INT64_MAX, false});
}

/* Queues a node whose console has to be opened or closed because its manager has changed. */
static void mirror_touch_moved(struct mirror *m, struct entry *e)
{
	entry_owe(m, e, (struct debt){QUEUE_URGENT, m->revision, INT64_MAX, true});
}

/* Forgets the entry's unfinished calls, so that its next call starts from its present view. */
static void mirror_restart(struct entry *e)
{
	e->begun = e->sent_all = false;
	secret_free(TAKE(e->goal));
}

/* Queues a node whose overlay has changed, but not its data. */
static void mirror_touch_overlay(struct mirror *m, struct entry *e)
{
	mirror_restart(e);
	entry_owe(m, e, (struct debt){QUEUE_OVERLAY, INT64_MAX, INT64_MAX, true});
}

/* Takes an entry whose calls are over out of its queue, and queues it again if it has changed meanwhile. Frees the entry if
 * nobody has it or refers to it any more. */
static void mirror_settle(struct mirror *m, struct entry *e)
{
	bool changed = e->begun && e->later.queue != QUEUES;

	list_del(&e->queued);
	mirror_restart(e);
	if (changed) {
		entry_owe(m, e, e->later);
		return;
	}
	e->was_deploying = false;
	/* A member's entry is never freed, so that no other member gets its number, and with it its address. */
	if (e->wanted || e->given || e->referred || e->requested || e->area == MIRROR_MEMBERS)
		return;
	if (e->failures >= FAILURES_MAX)
		m->refused--;
	/* Neither a call nor a counter refers to the entry any more. */
	assert(!e->sent && !e->armed);
	list_del(&e->step);
	table_remove(&m->tables[e->area], &e->link);
	entry_free(e);
}

static bool entry_is_deploying(const struct entry *e)
{
	return e->armed || e->pending || e->was_deploying;
}

static void mirror_touch_nodes(struct mirror *m, bool only_own)
{
	struct entry *e;

	mirror_foreach (e, m, MIRROR_NODES) {
		if (e->own || !only_own)
			mirror_touch_overlay(m, e);
		/* When serving ends, and after a load, nodes that are being deployed go first. They are the ones that will get
		 * a key from another member, or report there that they are installed. */
		if (entry_is_deploying(e) && !only_own && m->service == MIRROR_SERVES)
			mirror_hurry(m, e->name);
	}
}

/* ---- reconnections ---- */

/* True if confluent opens the node's console only while somebody uses it. */
static bool node_opens_on_demand(const json *node)
{
	const char *logging = message_text(node, "console.logging/value");

	return text_eq(logging, "none") || text_eq(logging, "interactive");
}

/* Confluent 4.0.0 to 4.0.4 can't simply be told to connect an IPMI console again. Output that arrives while it closes the session
 * raises an exception, which ends the reconnection of this or another console for good, and it still reports that one as
 * connected. So one call closes the console, and a later one opens it, which also completes a close that has failed.
 * Returns false if the console needs no such steps. The caller queues the node. */
static bool mirror_close_first(struct mirror *m, struct entry *e)
{
	CLEANUP(json_wipep) json *node = entry_parse(m->closes_first && e->own ? e->wanted : NULL);

	if (!text_eq(message_text(node, MIRROR_CONSOLE "/value"), "ipmi") ||
		node_opens_on_demand(node))
		return false;
	/* One that waits in `consoles` returns there when it is open again. */
	e->gained |= list_linked(&e->step) && !e->console_at;
	list_del(&e->step);
	list_add_tail(&m->closing, &e->step);
	e->console_at = USEC_NEVER;
	return true;
}

/* The time for a logout begins when confluent has the call that closes the console. */
static void mirror_await_logouts(struct mirror *m, usec_t now)
{
	struct entry *e;

	while ((e = list_first(&m->closing, struct entry, step)) &&
		!(list_linked(&e->queued) && e->owed.switches)) {
		list_del(&e->step);
		list_add_tail(&m->handovers, &e->step);
		e->console_at = now + MIRROR_LOGOUT;
	}
}

/* ---- what the agent says ---- */

/* Counts the references from one of this member's nodes to other nodes, such as its PDU. `step` is 1 for the node's new entry,
 * and -1 for its former one. */
static void mirror_count_references(struct mirror *m, const json *node, int step)
{
	const json *attribute;

	json_foreach (attribute, node) {
		const char *name = message_text(attribute, "value");
		struct entry *other;

		if (!name || !*name || !attribute_refers_to_node(json_name(attribute)))
			continue;
		other = mirror_entry(m, MIRROR_NODES, name);
		assert(step > 0 || other->referred > 0);
		other->referred += (unsigned)step;
		if (other->referred == (step > 0 ? 1U : 0U))
			mirror_touch_moved(m, other);
	}
}

/* Updates a node's flags for its new data in `node`. e->wanted must still hold the former data. */
static void mirror_note_node(struct mirror *m, struct entry *e, const json *node, usec_t now)
{
	bool own = text_eq(message_text(node, DB_MANAGER "/value"), m->member);
	CLEANUP(json_wipep) json *former = entry_parse(e->own || own ? e->wanted : NULL);
	const char *manager = message_text(former, DB_MANAGER "/value");

	e->was_deploying = entry_is_deploying(e);
	e->pending = node_has(node, DEPLOYMENT_PENDING);
	m->armed -= e->armed;
	e->armed = node_has(node, APIKEY_ARMED) || node_has(node, APIKEY_TOKEN);
	m->armed += e->armed;
	if (own != e->own) {
		e->former = own && manager ? mirror_find(m, MIRROR_MEMBERS, manager) : NULL;
		e->gained_at = now;
		list_del(&e->step);
		/* The node has moved here if confluent knows it already. That includes one whose creation is still under way. */
		e->gained = own && (e->given || e->sent);
		e->console_at = e->gained && mirror_has_console(node) ? now + MIRROR_HANDOVER : 0;
		if (e->console_at)
			list_add_tail(&m->handovers, &e->step);
		if (e->given || e->sent)
			mirror_touch_moved(m, e);
	}
	mirror_count_references(m, own ? node : NULL, 1);
	mirror_count_references(m, e->own ? former : NULL, -1);
	e->own = own;
}

int mirror_put(
	struct mirror *m, enum mirror_area area, const char *name, const char *entry, usec_t now)
{
	CLEANUP(json_wipep) json *tree = NULL;
	struct entry *e = mirror_find(m, area, name);

	m->complete = false;
	if (!text_eq(e ? e->wanted : NULL, entry)) {
		tree = entry_parse(entry);
		if (entry && !json_is_object(tree))
			return -EINVAL;
		e = mirror_entry(m, area, name);
		if (area == MIRROR_NODES)
			mirror_note_node(m, e, tree, now);
		secret_free(e->wanted);
		e->wanted = xstrdup_null(entry);
		/* A refused entry gets another attempt when it changes. With one failure left on record it is sent alone, and
		 * can't make a call for many nodes fail. */
		if (e->failures >= FAILURES_MAX) {
			assert(m->refused > 0);
			m->refused--;
			e->failures = 1;
		}
		mirror_touch(m, e);
	}
	if (e)
		e->listing = m->listings[area];
	return 0;
}

void mirror_begin(struct mirror *m, enum mirror_area area)
{
	m->complete = false;
	m->listings[area]++;
}

void mirror_end(struct mirror *m, enum mirror_area area)
{
	struct entry *e;

	mirror_foreach (e, m, area) {
		if (e->listing != m->listings[area])
			(void)mirror_put(m, area, e->name, NULL, 0);
	}
}

void mirror_complete(struct mirror *m, int64_t revision)
{
	m->complete = true;
	m->revision = revision;
}

void mirror_hurry(struct mirror *m, const char *node)
{
	struct entry *e = mirror_find(m, MIRROR_NODES, node);

	if (e && list_linked(&e->queued))
		entry_owe(m, e, (struct debt){QUEUE_URGENT, INT64_MAX, INT64_MAX, false});
}

void mirror_await(struct mirror *m, const json *needs, int64_t ticket)
{
	const json *need;

	m->ticket = ticket;
	json_foreach (need, needs) {
		const char *name = json_text(need) ? json_text(need) : "";
		const char *user = text_after(name, "users/"),
			   *group = text_after(name, "usergroups/");
		struct entry *e = mirror_find(m, MIRROR_NODES, name);

		if (user)
			e = mirror_find(m, MIRROR_USERS, user);
		if (group)
			e = mirror_find(m, MIRROR_USERGROUPS, group);
		if (e && list_linked(&e->queued))
			entry_owe(m, e, (struct debt){QUEUE_AWAITED, INT64_MAX, ticket, false});
	}
}

void mirror_allow(struct mirror *m, bool consoles, enum mirror_service service)
{
	if (service != m->service || consoles != m->allow_consoles)
		mirror_touch_nodes(m, service == m->service);
	m->allow_consoles = consoles;
	m->service = service;
}

static void mirror_set_requested(struct mirror *m, struct entry *e, uint64_t call)
{
	bool changes = !e->requested || !call;

	e->requested = call;
	if (!changes)
		return;
	mirror_touch_overlay(m, e);
	mirror_hurry(m, e->name);
}

void mirror_borrow(struct mirror *m, const json *nodes)
{
	const json *name;
	struct entry *e;

	m->borrows++;
	json_foreach (name, nodes) {
		if (json_text(name))
			mirror_set_requested(
				m, mirror_entry(m, MIRROR_NODES, json_text(name)), m->borrows);
	}
	mirror_foreach (e, m, MIRROR_NODES) {
		if (e->requested && e->requested != m->borrows)
			mirror_set_requested(m, e, 0);
	}
}

void mirror_reopen(struct mirror *m, const char *former, usec_t since)
{
	struct entry *e;

	mirror_foreach (e, m, MIRROR_NODES) {
		if (!e->former || !text_eq(e->former->name, former) || e->gained_at < since)
			continue;
		e->former = NULL;
		e->reopens = !mirror_close_first(m, e);
		mirror_touch_overlay(m, e);
	}
}

void mirror_inherit(struct mirror *m, const char *node)
{
	struct entry *e = mirror_entry(m, MIRROR_NODES, node);

	if (!e->given)
		e->given = xstrdup("{}");
}

void mirror_ended(struct mirror *m)
{
	m->ended = true;
}

void mirror_withhold_secrets(struct mirror *m, bool withholds)
{
	m->withholds_secrets = withholds;
}

void mirror_adapt(struct mirror *m, json *attributes, bool closes_first)
{
	json_free(m->attributes);
	m->attributes = attributes;
	mirror_touch_nodes(m, false);
	m->closes_first = closes_first;
	if (!m->ended) {
		struct entry *e;

		mirror_foreach (e, m, MIRROR_NODES)
			mirror_close_first(m, e);
	}
	m->ended = false;
}

/* ---- questions ---- */

struct mirror_installer *mirror_installer(struct mirror *m, const char *node)
{
	struct entry *e = mirror_find(m, MIRROR_NODES, node);

	return e && e->wanted ? &e->installer : NULL;
}

int64_t mirror_revision(const struct mirror *m)
{
	return m->revision;
}

struct mirror_progress mirror_progress(const struct mirror *m)
{
	bool calm = list_empty(&m->handovers);
	struct mirror_progress progress = {
		m->revision, m->ticket, m->ticket, calm, calm, true, true};

	for (int q = 0; q < QUEUES; q++) {
		const struct entry *e;

		list_foreach (e, &m->queues[q], queued) {
			assert((int)e->owed.queue == q);
			assert(e->begun || !e->goal);
			progress.applied = MIN(progress.applied, e->owed.since);
			progress.awaited = MIN(progress.awaited, e->owed.ticket - 1);
			progress.switched &= !e->owed.switches;
			progress.deploying_switched &= !entry_is_deploying(e) || !e->owed.switches;
			progress.borrowed &= !e->requested || !e->owed.switches;
			progress.idle = false;
		}
	}
	return progress;
}

usec_t mirror_wakeup(const struct mirror *m)
{
	const struct entry *e = list_first(&m->handovers, struct entry, step);

	return e ? e->console_at : USEC_NEVER;
}

char *mirror_take_console(struct mirror *m)
{
	struct entry *e = list_first(&m->consoles, struct entry, step);

	if (e)
		list_del(&e->step);
	return e ? xstrdup(e->name) : NULL;
}

const char *mirror_refused(const struct mirror *m, size_t *ret_count)
{
	*ret_count = m->refused;
	for (int area = 0; area < MIRROR_AREAS && m->refused; area++) {
		const struct entry *e;

		mirror_foreach (e, m, area) {
			if (e->failures >= FAILURES_MAX)
				return e->name;
		}
	}
	return NULL;
}

bool mirror_has_armed(const struct mirror *m)
{
	return m->armed > 0;
}

bool mirror_is_borrowed(const struct mirror *m, const char *node)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);
	CLEANUP(json_wipep)
	json *wanted = entry_parse(e && (e->referred || e->requested) ? e->wanted : NULL);
	const char *manager = message_text(wanted, DB_MANAGER "/value");

	return wanted && (!manager || !*manager);
}

bool mirror_is_requested(const struct mirror *m, const char *node)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);

	return e && e->requested;
}

bool mirror_has_given(const struct mirror *m, const char *node, const char *attribute)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);
	CLEANUP(json_wipep) json *given = entry_parse(e ? e->given : NULL);

	return json_get(given, attribute);
}

bool mirror_has_method(const struct mirror *m, const char *node)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);
	CLEANUP(json_wipep) json *wanted = entry_parse(e ? e->wanted : NULL);

	return mirror_has_console(wanted);
}

/* ---- life ---- */

struct mirror *mirror_new(const char *member, const char *fingerprint, const struct hash_key *key)
{
	struct mirror *m = xcalloc(1, sizeof(*m));

	m->member = xstrdup(member);
	m->fingerprint = xstrdup(fingerprint);
	m->key = *key;
	m->batch_max = MIRROR_ROSTER_CALL_MAX;
	for (int q = 0; q < QUEUES; q++)
		list_init(&m->queues[q]);
	list_init(&m->closing);
	list_init(&m->handovers);
	list_init(&m->consoles);
	return m;
}

static void mirror_forget_call(struct mirror *m)
{
	for (size_t i = 0; i < m->n_batch; i++)
		secret_free(TAKE(m->batch[i]->sent));
	m->n_batch = 0;
	free(TAKE(m->probe.path));
	free(TAKE(m->probe.attribute));
	free(TAKE(m->probe.value));
}

void mirror_free(struct mirror *m)
{
	if (!m)
		return;
	mirror_forget_call(m);
	for (int area = 0; area < MIRROR_AREAS; area++) {
		struct table_link *link;

		while ((link = table_take(&m->tables[area])))
			entry_free(table_entry(link, struct entry, link));
	}
	json_free(m->attributes);
	free(m->member);
	free(m->fingerprint);
	free(m);
}

/* ---- from entries to calls ---- */

/*
 * The calls that bring an entry from what it has been given to its view. Each call does one step, and the entry stays in
 * its queue until the two are equal.
 */

/* Awaited and urgent entries may take so many calls in a row before the other queues get one. */
#define PASSES_MAX 3

/* Setting comes before clearing. Clearing a node's placeholder for its candidates can start boot offers, and confluent needs
 * the node's new values before that. */
enum step { STEP_NONE, STEP_DELETE, STEP_CREATE, STEP_SET, STEP_CLEAR };

static const char *const functions[MIRROR_AREAS][STEP_CLEAR + 1] = {
	[MIRROR_MEMBERS] = {NULL, "_true_del_collective_member", NULL,
		"_true_add_collective_member"},
	[MIRROR_GROUPS] = {NULL, "_rpc_del_groups", NULL, "_rpc_set_group_attributes",
		"_rpc_clear_group_attributes"},
	[MIRROR_NODES] = {NULL, "_rpc_del_nodes", NULL, "_rpc_set_node_attributes",
		"_rpc_clear_node_attributes"},
	[MIRROR_USERGROUPS] = {NULL, "_rpc_del_usergroup", "_rpc_create_usergroup",
		"_rpc_set_usergroup"},
	[MIRROR_USERS] = {NULL, "_rpc_del_user", "_rpc_create_user", "_rpc_set_user"},
};

struct change {
	enum step step;
	json *what;  /* the attributes to set, or an array of the names to clear */
	json *after; /* what confluent has then; NULL: nothing */
	bool last;   /* no further step follows */
};

static void change_done(struct change *c)
{
	json_wipe(c->what);
	json_wipe(c->after);
}

static bool gets_site_role(const json *given, const json *view)
{
	const char *role = message_text(view, "role");

	return !text_eq(role, message_text(given, "role")) && !account_role_is_built_in(role);
}

/* Returns the next step that brings confluent's entry closer to the view. */
static struct change change_of(const struct mirror *m, const struct entry *e)
{
	CLEANUP(json_wipep) json *view = e->goal ? entry_parse(e->goal) : mirror_view(m, e, false);
	CLEANUP(json_wipep) json *given = entry_parse(e->given);
	CLEANUP(json_wipep) json *set = json_new_object();
	CLEANUP(json_freep) json *clear = json_new_array();
	const json *at;

	if (e->failures >= FAILURES_MAX || (!view && !given))
		return (struct change){STEP_NONE};
	/* A node that confluent keeps refusing is deleted there before the last attempt, so that it ends up missing rather than
	 * out of date. */
	if (!view || (given && e->area == MIRROR_NODES && e->failures == FAILURES_MAX - 1))
		return (struct change){.step = STEP_DELETE};
	/* Confluent may not know a role that the site has defined. It would then keep the account's former role, and the probe
	 * would not notice. So the account is created again. */
	if (given && functions[e->area][STEP_CREATE] && gets_site_role(given, view))
		return (struct change){.step = STEP_DELETE};
	if (!given && functions[e->area][STEP_CREATE]) {
		json_set_str(set, "role", message_text(view, "role"));
		return (struct change){STEP_CREATE, json_clone(set), json_clone(set)};
	}
	/* To reconnect a console, the method is treated as missing: confluent reconnects whenever it is set, even to the same
	 * value. */
	if (e->reopens && given && mirror_has_console(view))
		json_remove(given, MIRROR_CONSOLE);
	json_foreach (at, view) {
		if (!json_equal(at, json_get(given, json_name(at))))
			json_set(set, json_name(at), json_clone(at));
	}
	json_foreach (at, given) {
		if (!json_get(view, json_name(at)))
			json_add_str(clear, json_name(at));
	}
	if (!given || json_first(set)) {
		bool loses_manager = node_has(given, DB_MANAGER) && !json_get(view, DB_MANAGER);

		json_foreach (at, clear)
			json_set(view, json_text(at), json_clone(json_get(given, json_text(at))));
		/* A borrowed node is being returned. Its manager would be cleared only by the next call, so this call empties
		 * it: otherwise confluent would open the node's console in between. */
		if (loses_manager && mirror_has_console(set)) {
			json_set_str(view_replace(set, DB_MANAGER), "value", "");
			json_set_str(view_replace(view, DB_MANAGER), "value", "");
		}
		return (struct change){STEP_SET, TAKE(set), TAKE(view), !json_first(clear)};
	}
	if (!json_first(clear))
		return (struct change){STEP_NONE};
	/* Confluent has no call that clears an attribute of an account, so the account is deleted and created again. */
	return functions[e->area][STEP_CLEAR]
		       ? (struct change){STEP_CLEAR, TAKE(clear), TAKE(view), true}
		       : (struct change){.step = STEP_DELETE};
}

/* ---- probes ---- */

static void probe_set(struct mirror *m, const struct entry *e, struct change *c)
{
	bool attributes = e->area == MIRROR_NODES || e->area == MIRROR_GROUPS;

	/* Confluent's socket has no path for members, or for an imported account with a slash in its name. These go without a
	 * probe. */
	if (e->area == MIRROR_MEMBERS || strchr(e->name, '/'))
		return;
	/* The prefix /noderange/health keeps probes of nodes out of confluent's audit log, which skips paths with /health/.
	 * Confluent ignores a noderange before /nodes/. */
	m->probe.path = xasprintf("%s/%s/%s%s", e->area == MIRROR_NODES ? "/noderange/health" : "",
		mirror_areas[e->area], e->name, attributes ? "/attributes/current" : "");
	m->probe.present = c->step != STEP_DELETE && c->step != STEP_CLEAR;
	if (c->step == STEP_CLEAR)
		m->probe.attribute = xstrdup(json_text(json_first(c->what)));
	if (c->step == STEP_SET && e->area == MIRROR_NODES) {
		m->probe.attribute = xstrdup(MIRROR_MARK);
		m->probe.value = xasprintf("%" PRIu64, ++m->calls);
		json_set_str(
			json_set(c->what, MIRROR_MARK, json_new_object()), "value", m->probe.value);
	}
}

const char *mirror_probe(const struct mirror *m)
{
	return m->probe.path;
}

bool mirror_probe_passes(const struct mirror *m, bool found, const json *frames)
{
	const json *frame, *attribute = NULL;

	if (!m->probe.attribute || !found)
		return !m->probe.attribute && found == m->probe.present;
	json_foreach (frame, frames)
		attribute = attribute ? attribute : json_get(frame, m->probe.attribute);
	if (m->probe.present)
		return text_eq(message_text(attribute, "value"), m->probe.value);
	return !json_at(attribute, "value") && !message_flag(attribute, "isset");
}

/* ---- calls ---- */

static void call_add(struct mirror *m, struct entry *e, struct change *c, json *subjects)
{
	/* An entry stays in its queue until its call is applied, and is in one call at a time. */
	assert(list_linked(&e->queued) && !e->sent);
	assert(m->n_batch < MIRROR_ROSTER_CALL_MAX);
	e->sent = entry_print(c->after);
	e->sent_all = c->last;
	e->reopens = false;
	if (!e->begun)
		e->later = DEBT_NONE;
	e->begun = true;
	m->batch[m->n_batch++] = e;
	if (json_is_object(subjects))
		json_set(subjects, e->name, TAKE(c->what));
	else if (subjects)
		json_add_str(subjects, e->name);
}

/* Returns how many nodes a call may have if it includes this one. After each call that creates or deletes nodes, confluent
 * indexes all its nodes again, so these calls are large. While nodes are armed, they stay small, because a node's key has to wait
 * for the call that is under way. */
static size_t call_limit(const struct mirror *m, const struct entry *e)
{
	if ((!e->given || !e->wanted) && !mirror_has_armed(m))
		return m->batch_max;
	return MIN(MIRROR_CALL_MAX, m->batch_max);
}

/* Fills the call with further nodes from the same queue that need the same step. */
static void call_add_more(struct mirror *m, const struct change *first, json *subjects)
{
	struct entry *e, *next;
	size_t seen = 0;

	list_foreach_safe (e, next, &m->queues[m->batch[0]->owed.queue], queued) {
		CLEANUP(change_done) struct change c = {STEP_NONE};

		if (seen++ >= call_limit(m, e))
			return;
		if (e == m->batch[0] || e->area != MIRROR_NODES)
			continue;
		c = change_of(m, e);
		if (c.step == STEP_NONE)
			mirror_settle(m, e);
		else if (c.step == first->step && e->failures == 0 &&
			 (c.step != STEP_CLEAR || json_equal(c.what, first->what)))
			call_add(m, e, &c, subjects);
	}
}

static void call_for_object(struct mirror *m, struct entry *e, struct change *c, json *args)
{
	json *subjects;

	json_add(args, json_new_null()); /* the tenant */
	subjects = json_add(args, c->step == STEP_SET ? json_new_object() : json_new_array());
	call_add(m, e, c, subjects);
	if (e->area == MIRROR_NODES && e->failures == 0)
		call_add_more(m, c, subjects);
	if (c->step == STEP_CLEAR)
		json_add(args, TAKE(c->what));
	/* This is `autocreate`. Confluent refuses a new node only if it is false. If it is true, confluent parses each name as a
	 * noderange, which takes twice as long as the rest of the call. Every name that the database accepts would pass. */
	if (c->step == STEP_SET)
		json_add(args, e->area == MIRROR_NODES ? json_new_null() : json_new_bool(true));
}

static void call_for_account(struct mirror *m, struct entry *e, struct change *c, json *args)
{
	json_add(args, json_new_null());
	json_add_str(args, e->name);
	if (c->step != STEP_DELETE)
		json_add(args, json_clone(c->step == STEP_SET ? c->what : json_first(c->what)));
	call_add(m, e, c, NULL);
}

static void call_for_member(struct mirror *m, struct entry *e, struct change *c, json *args)
{
	json_add_str(args, e->name);
	if (c->step == STEP_SET) {
		json_add_str(args, message_text(c->after, "address"));
		json_add_str(args, message_text(c->after, "fingerprint"));
		json_add(args, json_new_bool(true)); /* write it to disk */
		json_add_str(args, message_text(c->after, "role"));
	}
	call_add(m, e, c, NULL);
}

static json *call_new(struct mirror *m, struct entry *e, struct change *c)
{
	json *call = json_new_object(), *args;

	json_set_str(call, "function", functions[e->area][c->step]);
	args = json_set(call, "args", json_new_array());
	probe_set(m, e, c);
	if (e->area == MIRROR_MEMBERS)
		call_for_member(m, e, c, args);
	else if (e->area == MIRROR_NODES || e->area == MIRROR_GROUPS)
		call_for_object(m, e, c, args);
	else
		call_for_account(m, e, c, args);
	return call;
}

/* True if confluent has every change of nodes up to the revision of this group's change. The group's former nodes have then
 * left it, so it can be deleted or become dynamic. */
static bool nodes_have_left(const struct mirror *m, const struct entry *group)
{
	for (int q = QUEUE_AWAITED; q <= QUEUE_NODES; q++) {
		const struct entry *e;

		list_foreach (e, &m->queues[q], queued) {
			if (e->owed.since <= group->after)
				return false;
		}
	}
	return m->complete || m->revision > group->after;
}

static json *call_from(struct mirror *m, enum mirror_queue queue)
{
	struct entry *e;

	while ((e = list_first(&m->queues[queue], struct entry, queued)) &&
		(queue != QUEUE_AFTER_NODES || nodes_have_left(m, e))) {
		CLEANUP(change_done) struct change c = change_of(m, e);

		if (c.step != STEP_NONE)
			return call_new(m, e, &c);
		mirror_settle(m, e);
	}
	return NULL;
}

/* Returns a group of the node that confluent has to get before the node, or NULL. `text` is the node's entry, and may be NULL. */
static struct entry *missing_group(const struct mirror *m, const char *text)
{
	CLEANUP(json_wipep) json *node = entry_parse(text);
	const json *name;

	json_foreach (name, json_get(node, "groups")) {
		struct entry *e =
			json_text(name) ? mirror_find(m, MIRROR_GROUPS, json_text(name)) : NULL;

		if (e && list_linked(&e->queued) && e->owed.queue == QUEUE_BEFORE_NODES)
			return e;
	}
	return NULL;
}

/* Returns the next call while members or groups are queued before the nodes. Every second call goes to awaited entries, unless
 * members are queued, or a group that an awaited node needs. Such a group moves to the front. */
static json *call_before_nodes(struct mirror *m)
{
	struct list *queue = &m->queues[QUEUE_BEFORE_NODES];
	struct entry *e, *group;
	bool pass = !list_empty(queue) && !m->passed_groups;
	json *call;

	mirror_foreach (e, m, MIRROR_MEMBERS)
		pass &= !list_linked(&e->queued);
	list_foreach (e, &m->queues[QUEUE_AWAITED], queued) {
		if (!list_empty(queue) && ((group = missing_group(m, e->goal)) ||
						  (group = missing_group(m, e->wanted)))) {
			list_del(&group->queued);
			list_add(queue, &group->queued);
			pass = false;
			break;
		}
	}
	call = pass ? call_from(m, QUEUE_AWAITED) : NULL;
	m->passed_groups = call;
	return call ? call : call_from(m, QUEUE_BEFORE_NODES);
}

/* The queues from QUEUE_URGENT on take turns. */
static json *call_in_turn(struct mirror *m)
{
	json *call = NULL;

	m->passed = 0;
	for (int i = QUEUE_URGENT; i < QUEUES && !call; i++) {
		m->turn = m->turn + 1 < QUEUES ? MAX(m->turn + 1, QUEUE_URGENT) : QUEUE_URGENT;
		call = call_from(m, m->turn);
	}
	return call;
}

json *mirror_next(struct mirror *m, usec_t now)
{
	struct entry *e;
	json *call;

	assert(m->n_batch == 0);
	mirror_await_logouts(m, now);
	while ((e = list_first(&m->handovers, struct entry, step)) && e->console_at <= now) {
		assert(e->own && e->console_at);
		list_del(&e->step);
		e->console_at = 0;
		mirror_touch_moved(m, e);
	}
	call = call_before_nodes(m);
	if (!call && m->passed++ == PASSES_MAX)
		call = call_in_turn(m);
	for (int q = QUEUE_AWAITED; q <= QUEUE_URGENT && !call; q++)
		call = call_from(m, q);
	return call ? call : call_in_turn(m);
}

static void call_applied(struct mirror *m, struct entry *e)
{
	CLEANUP(json_wipep) json *node = e->gained && !e->console_at ? entry_parse(e->sent) : NULL;

	secret_free(e->given);
	e->given = TAKE(e->sent);
	if (e->given && e->failures < FAILURES_MAX)
		e->failures = 0;
	/* After its last call the entry is settled without another comparison, which would double the cost of a failover. */
	if (e->sent_all)
		mirror_settle(m, e);
	if (!mirror_has_console(node) || node_opens_on_demand(node) ||
		!text_eq(message_text(node, DB_MANAGER "/value"), m->member))
		return;
	assert(!list_linked(&e->step));
	e->gained = false;
	list_add_tail(&m->consoles, &e->step);
}

static void call_failed(struct mirror *m, struct entry *e)
{
	if (m->n_batch == 1)
		e->failures++;
	if (e->failures == FAILURES_MAX && e->begun && e->later.queue != QUEUES) {
		/* The entry has changed since the refused calls began. Its new data get another attempt, at the end of the
		 * queue. */
		e->failures = 1;
		mirror_settle(m, e);
		return;
	}
	if (e->failures == FAILURES_MAX)
		m->refused++;
	mirror_restart(e);
}

void mirror_done(struct mirror *m, bool applied)
{
	for (size_t i = 0; i < m->n_batch; i++) {
		if (applied)
			call_applied(m, m->batch[i]);
		else
			call_failed(m, m->batch[i]);
	}
	m->batch_max =
		applied ? MIN(2 * m->batch_max, MIRROR_ROSTER_CALL_MAX) : MAX(m->n_batch / 2, 1);
	mirror_forget_call(m);
}

/* ---- views ---- */

/* These functions compute an entry's view. They also build a load: the message that replaces confluent's database when it joins
 * the bridge. Calls add what a load leaves out. */

/* Confluent refuses a whole load for one attribute that it does not know, and can be asked for its attributes only after the
 * load. So a load has only those of 3.9, the oldest version that can follow. The newer ones, which are listed here or are
 * not built in, are sent by calls if confluent knows them. */
static const char *const recent_attributes[] = {"deployment.client_ip", "deployment.lock",
	"deployment.state_last_updated", "deployment.storage",
	"hardwaremanagement.manager_tls_name", "id.index", "net.extra_settings", "net.lease_time",
	"net.mtu", "net.vlan_id", "pubkeys.tls", "pubkeys.tls_lifetime", "secret.adminpassword",
	"secret.adminuser", "secret.initialhardwaremanagementpassword",
	"secret.initialhardwaremanagementuser", "snmp.authprotocol", "snmp.privacyprotocol"};

static bool view_is_recent(const char *attribute)
{
	for (size_t i = 0; i < ARRAY_SIZE(recent_attributes); i++) {
		if (text_eq(attribute, recent_attributes[i]))
			return true;
	}
	return !attribute_is_built_in(attribute);
}

static bool view_takes(const struct mirror *m, const char *attribute, bool loading)
{
	char buffer[ATTRIBUTE_NAME_MAX + 1];
	const char *general;

	if (text_eq(attribute, "groups") || text_starts(attribute, "custom."))
		return !text_eq(attribute, MIRROR_MARK);
	if (!attribute_name_valid(attribute))
		return false;
	/* Confluent lists net.eth0.switch under its general name, net.switch. */
	general = text_starts(attribute, "net.") || text_starts(attribute, "power.")
			  ? attribute_general_name(attribute, buffer)
			  : attribute;
	if (loading && view_is_recent(general))
		return false;
	return !m->attributes || json_get(m->attributes, general);
}

/* Leaves the attributes that confluent takes. An agent that is not upgraded yet sends some under former names, and nodes could
 * read a secret under such a name. */
static void view_filter_attributes(const struct mirror *m, json *node, bool loading)
{
	for (const json *at = json_first(node), *next; at; at = next) {
		const char *meaning = former_name_meaning(NULL, json_name(at));

		next = json_next(at);
		if (meaning && view_takes(m, meaning, loading) && !json_get(node, meaning))
			json_set(node, meaning, json_clone(at));
		if (meaning || !view_takes(m, json_name(at), loading))
			json_remove(node, json_name(at));
	}
}

bool mirror_knows_attribute(const struct mirror *m, const char *attribute)
{
	return m->attributes && view_takes(m, attribute, false);
}

/* True if a member whose data may be old can go on answering this node: it has a key, and a 401 can't strand it. If the node is
 * armed later, it boots again, and does not find this member, which answers no search. A node that is always armed may get a
 * 401 for a newer key, but then fetches another; a 500 would end its installer. */
static bool node_keeps_its_key(const json *node)
{
	if (!json_get(node, APIKEY_HASH) || node_has(node, APIKEY_TOKEN))
		return false;
	return !node_has(node, APIKEY_ARMED) ||
	       text_eq(message_text(node, APIKEY_ARMED "/value"), "continuous");
}

/* Changes a node's view so that confluent serves it only as far as `service` allows. */
static void view_limit_service(const struct entry *e, json *node, enum mirror_service service)
{
	CLEANUP(freep) char *nobody = NULL;

	if (service == MIRROR_SERVES)
		return;
	nobody = xasprintf("%s" MIRROR_UNSERVED_NOW, e->name);
	json_set_str(view_replace(node, DB_CANDIDATES), "value", nobody);
	/* A hash that is no string makes confluent's check of the key raise an exception. The node then gets a 500 and keeps
	 * its key, whereas a 401 would make it discard the key. */
	if (service == MIRROR_MUTE || !node_keeps_its_key(node))
		json_set_bool(view_replace(node, APIKEY_HASH), "hashvalue", true);
}

/* Returns a node's view. cli/backup/restore_view.c has to recognize each placeholder that is set here, because dumps of
 * confluent contain them. */
static json *view_node(const struct mirror *m, const struct entry *e, bool loading)
{
	json *node = entry_parse(e->wanted);
	const char *manager = message_text(node, DB_MANAGER "/value");
	bool unmanaged = !manager || !*manager;
	bool borrowed = (unmanaged && e->referred) || (e->requested && !e->own);
	bool console = !e->own || (m->allow_consoles && !loading && !e->console_at);

	if (!node)
		return NULL;
	/* A load lacks pubkeys.tls, the BMC's pinned certificate. Until a call has sent it, confluent must not accept another
	 * one. */
	if (loading && node_has(node, "pubkeys.tls"))
		json_set_str(view_replace(node, "pubkeys.addpolicy"), "value", "manual");
	view_filter_attributes(m, node, loading);
	/* A following confluent fails every request that involves a node without a manager. So this member borrows an unmanaged
	 * node that one of its nodes refers to, such as a PDU, and the nodes of mirror_borrow(): confluent is told that this
	 * member manages them. */
	if (borrowed || (unmanaged && loading))
		json_set_str(view_replace(node, DB_MANAGER), "value", borrowed ? m->member : "");
	/* A console is closed by a method that does not exist. A borrowed node gets the empty method instead. So does a load,
	 * because confluent would log a stack trace for each MIRROR_CLOSED. */
	if (mirror_has_console(node) && (!console || borrowed))
		json_set_str(view_replace(node, MIRROR_CONSOLE), "value",
			e->own && !loading ? MIRROR_CLOSED : "");
	view_limit_service(e, node, loading ? MIRROR_MUTE : m->service);
	return node;
}

static json *view_member(const struct mirror *m, const struct entry *e)
{
	CLEANUP(freep)
	char *address = xasprintf("127.13.%u.%u", 1 + e->number / 250 % 250, 1 + e->number % 250);
	json *member = json_new_object();

	json_set_str(member, "address", address);
	json_set_str(member, "fingerprint", m->fingerprint);
	json_set_str(member, "role", "nonvoting");
	return member;
}

static json *view_user(const struct mirror *m, const struct entry *e)
{
	json *user = entry_parse(e->wanted);

	for (const json *at = json_first(user), *next; at; at = next) {
		next = json_next(at);
		if (m->withholds_secrets && text_starts(json_name(at), "secret."))
			json_remove(user, json_name(at));
	}
	return user;
}

/* Returns the entry's view, or NULL if confluent is not to have the entry. The caller wipes it. */
static json *mirror_view(const struct mirror *m, const struct entry *e, bool loading)
{
	if (e->area == MIRROR_NODES)
		return view_node(m, e, loading);
	if (e->area == MIRROR_MEMBERS)
		return e->wanted && !text_eq(e->name, MIRROR_LEADER) ? view_member(m, e) : NULL;
	return e->area == MIRROR_USERS ? view_user(m, e) : entry_parse(e->wanted);
}

const char *mirror_member_at(const struct mirror *m, const char *address)
{
	const struct entry *e;

	mirror_foreach (e, m, MIRROR_MEMBERS) {
		CLEANUP(json_freep) json *member = mirror_view(m, e, false);

		if (text_eq(message_text(member, "address"), address))
			return e->name;
	}
	return NULL;
}

json *mirror_members(const struct mirror *m)
{
	json *members = json_new_object();
	json *leader = json_set(members, MIRROR_LEADER, json_new_object());
	const struct entry *e;

	json_set_str(leader, "address", MIRROR_LEADER_ADDRESS);
	json_set_str(leader, "fingerprint", m->fingerprint);
	mirror_foreach (e, m, MIRROR_MEMBERS) {
		json *member = mirror_view(m, e, true);

		if (member)
			json_set(members, e->name, member);
	}
	return members;
}

/* Adds the entry to `area` of a load, records that as given, and queues what the load leaves out. */
static void view_load_entry(struct mirror *m, struct entry *e, json *area, bool empty)
{
	bool needed = e->area == MIRROR_MEMBERS ||
		      (e->area == MIRROR_GROUPS && text_eq(e->name, DB_EVERYTHING));
	/* Accounts are sent by calls, because a load drops their attributes, and fails for a name that is not a valid
	 * noderange. */
	bool account = e->area == MIRROR_USERS || e->area == MIRROR_USERGROUPS;
	CLEANUP(json_wipep)
	json *view = account || (empty && !needed) ? NULL : mirror_view(m, e, true);
	bool gone;

	if (view && area)
		json_set(area, e->name, json_clone(view));
	/* Consoles that are open do not notice a load. The manager is therefore recorded as not given: the call that sets it
	 * again makes them read their node. */
	if (view && e->area == MIRROR_NODES)
		view_replace(view, DB_MANAGER);
	/* A load does not end the console of a node that is gone, either. Such a node is recorded as given, so that a call
	 * deletes it. */
	gone = e->area == MIRROR_NODES && e->given && !e->wanted && !view;
	secret_free(e->given);
	e->given = gone ? xstrdup("{}") : entry_print(view);
	e->failures = 0;
	list_del(&e->queued);
	mirror_restart(e);
	if (view && e->area == MIRROR_NODES)
		mirror_touch_overlay(m, e);
	else
		mirror_touch(m, e);
}

int mirror_load(struct mirror *m, bool empty, struct buf *b)
{
	CLEANUP(json_wipep) json *database = json_new_object();

	mirror_forget_call(m);
	m->refused = 0;
	m->batch_max = MIRROR_ROSTER_CALL_MAX;
	for (int i = 0; i < MIRROR_AREAS; i++) {
		json *area = i == MIRROR_MEMBERS
				     ? NULL
				     : json_set(database, mirror_areas[i], json_new_object());
		struct entry *e;

		mirror_foreach (e, m, i)
			view_load_entry(m, e, area, empty);
	}
	return json_print(database, b);
}
