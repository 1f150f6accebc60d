#include "config.h"
#include "bridge/mirror.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "bridge/mirror_private.h"
#include "expression/attribute.h"
#include "model/db.h"

const char *const mirror_areas[MIRROR_AREAS] = {
	"members", "nodegroups", "nodes", "usergroups", "users"};

json *entry_parse(const char *text)
{
	json *entry;

	return text && json_parse(text, strlen(text), &entry, NULL) == 0 ? entry : NULL;
}

char *entry_print(const json *entry)
{
	struct buf b = BUF_INIT(2 * MESSAGE_MAX);
	char *text = entry && json_print(entry, &b) == 0 ? xstrdup(b.data) : NULL;

	buf_wipe(&b);
	return text;
}

bool mirror_has_console(const json *node)
{
	const char *method = message_text(node, MIRROR_CONSOLE "/value");

	return method && *method;
}

/* ---- entries ---- */

struct entry *mirror_find(const struct mirror *m, enum mirror_area area, const char *name)
{
	struct table_link *link =
		table_first(&m->tables[area], hash_bytes(&m->key, name, strlen(name)));

	while (link && !text_eq(table_entry(link, struct entry, link)->name, name))
		link = table_next(link);
	return link ? table_entry(link, struct entry, link) : NULL;
}

struct entry *mirror_each(const struct mirror *m, enum mirror_area area, const struct entry *last)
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
	/* the queue of a group follows from its last change alone */
	sum->queue = e->area == MIRROR_GROUPS ? debt->queue : MIN(sum->queue, debt->queue);
	sum->since = MIN(sum->since, debt->since);
	sum->ticket = MIN(sum->ticket, debt->ticket);
	sum->switches |= debt->switches;
}

static void entry_owe(struct mirror *m, struct entry *e, struct debt debt)
{
	enum mirror_queue former;

	if (!list_linked(&e->queued))
		e->owed = DEBT_NONE;
	former = e->owed.queue;
	debt_add(&e->owed, e, &debt);
	/* calls that have begun satisfy whoever waits, unless the entry has changed since */
	if (e->begun && (debt.since != INT64_MAX || e->later.queue != QUEUES))
		debt_add(&e->later, e, &debt);
	if (e->owed.queue == former)
		return;
	e->after = m->revision;
	list_del(&e->queued);
	list_add_tail(&m->queues[e->owed.queue], &e->queued);
}

void mirror_touch(struct mirror *m, struct entry *e)
{
	/* otherwise a value that keeps changing would put off the clearing of another one for ever */
	if (e->begun && !e->sent_all && !e->goal && e->area != MIRROR_GROUPS) {
		CLEANUP(json_wipep) json *view = mirror_view(m, e, false);

		e->goal = entry_print(view);
	}
	entry_owe(m, e, (struct debt){entry_queue(e), m->revision, INT64_MAX, false});
}

void mirror_touch_moved(struct mirror *m, struct entry *e)
{
	entry_owe(m, e, (struct debt){QUEUE_URGENT, m->revision, INT64_MAX, true});
}

void mirror_restart(struct entry *e)
{
	e->begun = e->sent_all = false;
	secret_free(TAKE(e->goal));
}

void mirror_touch_overlay(struct mirror *m, struct entry *e)
{
	mirror_restart(e);
	entry_owe(m, e, (struct debt){QUEUE_OVERLAY, INT64_MAX, INT64_MAX, true});
}

void mirror_settle(struct mirror *m, struct entry *e)
{
	bool changed = e->begun && e->later.queue != QUEUES;

	list_del(&e->queued);
	mirror_restart(e);
	if (changed) {
		entry_owe(m, e, e->later);
		return;
	}
	/* a member keeps its number, so that no other one gets its address */
	if (e->wanted || e->given || e->referred || e->area == MIRROR_MEMBERS)
		return;
	m->refused -= e->failures >= FAILURES_MAX;
	list_del(&e->step);
	table_remove(&m->tables[e->area], &e->link);
	entry_free(e);
}

static void mirror_touch_nodes(struct mirror *m, bool only_own)
{
	struct entry *e;

	mirror_foreach(e, m, MIRROR_NODES)
	{
		if (e->own || !only_own)
			mirror_touch_overlay(m, e);
	}
}

/* ---- what the agent says ---- */

/* Counts the references of an own node to others. step: 1, or -1 for those of its former entry. */
static void mirror_count_references(struct mirror *m, const json *node, int step)
{
	const json *attribute;

	json_foreach(attribute, node)
	{
		const char *name = message_text(attribute, "value");
		struct entry *other;

		if (!name || !*name || !attribute_refers_to_node(json_name(attribute)))
			continue;
		other = mirror_entry(m, MIRROR_NODES, name);
		other->referred += (unsigned)step;
		if (other->referred == (step > 0 ? 1U : 0U))
			mirror_touch_moved(m, other);
	}
}

/* Call it while the entry still has its former text. */
static void mirror_note_node(struct mirror *m, struct entry *e, const json *node, usec_t now)
{
	bool own = text_eq(message_text(node, DB_MANAGER "/value"), m->member);
	CLEANUP(json_wipep) json *former = entry_parse(e->own ? e->wanted : NULL);

	if (own != e->own) {
		list_del(&e->step);
		e->gained = own && e->given && mirror_has_console(node);
		e->console_at = e->gained ? now + MIRROR_HANDOVER : 0;
		if (e->gained)
			list_add_tail(&m->handovers, &e->step);
		if (e->given)
			mirror_touch_moved(m, e);
	}
	e->own = own;
	mirror_count_references(m, own ? node : NULL, 1);
	mirror_count_references(m, former, -1);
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
		/* it is tried alone, since it would probably make a call for many fail again */
		if (e->failures >= FAILURES_MAX) {
			m->refused--;
			e->failures = 1;
		}
		mirror_touch(m, e);
		if (area == MIRROR_MEMBERS)
			mirror_touch(m, mirror_entry(m, MIRROR_NODES, name));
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

	mirror_foreach(e, m, area)
	{
		if (e->listing != m->listings[area])
			(void)!mirror_put(m, area, e->name, NULL, 0);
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
	json_foreach(need, needs)
	{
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

void mirror_allow(struct mirror *m, bool consoles, bool serving)
{
	if (serving != m->allow_serving || consoles != m->allow_consoles)
		mirror_touch_nodes(m, serving == m->allow_serving);
	m->allow_consoles = consoles;
	m->allow_serving = serving;
}

void mirror_inherit(struct mirror *m, const char *node)
{
	struct entry *e = mirror_entry(m, MIRROR_NODES, node);

	if (!e->given)
		e->given = xstrdup("{}");
}

void mirror_adapt(struct mirror *m, json *attributes, bool members_as_nodes)
{
	struct entry *member;

	json_free(m->attributes);
	m->attributes = attributes;
	m->members_as_nodes = members_as_nodes;
	mirror_foreach(member, m, MIRROR_MEMBERS) mirror_entry(m, MIRROR_NODES, member->name);
	mirror_touch_nodes(m, false);
}

/* ---- questions ---- */

int64_t mirror_revision(const struct mirror *m)
{
	return m->revision;
}

struct mirror_progress mirror_progress(const struct mirror *m)
{
	bool calm = list_empty(&m->handovers);
	struct mirror_progress progress = {m->revision, m->ticket, m->ticket, calm, calm};

	for (int q = 0; q < QUEUES; q++) {
		const struct entry *e;

		list_foreach (e, &m->queues[q], queued) {
			progress.applied = MIN(progress.applied, e->owed.since);
			progress.awaited = MIN(progress.awaited, e->owed.ticket - 1);
			progress.switched &= !e->owed.switches;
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

		mirror_foreach(e, m, area)
		{
			if (e->failures >= FAILURES_MAX)
				return e->name;
		}
	}
	return NULL;
}

bool mirror_is_borrowed(const struct mirror *m, const char *node)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);
	CLEANUP(json_wipep) json *wanted = entry_parse(e && e->referred ? e->wanted : NULL);
	const char *manager = message_text(wanted, DB_MANAGER "/value");

	return wanted && (!manager || !*manager);
}

bool mirror_has_given(const struct mirror *m, const char *node, const char *attribute)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);
	CLEANUP(json_wipep) json *given = entry_parse(e ? e->given : NULL);

	return json_get(given, attribute);
}

bool mirror_is_placeholder(const struct mirror *m, const char *node)
{
	const struct entry *e = mirror_find(m, MIRROR_NODES, node);

	return e && e->given && !e->wanted && mirror_find(m, MIRROR_MEMBERS, node);
}

/* ---- life ---- */

struct mirror *mirror_new(const char *member, const char *fingerprint, const struct hash_key *key)
{
	struct mirror *m = xcalloc(1, sizeof(*m));

	m->member = xstrdup(member);
	m->fingerprint = xstrdup(fingerprint);
	m->key = *key;
	m->batch_max = MIRROR_CALL_MAX;
	for (int q = 0; q < QUEUES; q++)
		list_init(&m->queues[q]);
	list_init(&m->handovers);
	list_init(&m->consoles);
	return m;
}

void mirror_forget_call(struct mirror *m)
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
