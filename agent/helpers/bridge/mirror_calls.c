/*
 * The calls that bring an entry from what it has been given to its view. Each call does one step, and the entry stays in
 * its queue until the two are equal.
 */
#include "config.h"
#include "bridge/mirror_private.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"

/* So many calls in a row may go ahead of the other queues. */
#define PASSES_MAX 3

/* Setting comes before clearing: a member that serves again has the new values before it makes offers. */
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

	return !text_eq(role, message_text(given, "role")) && !text_eq(role, "Administrator") &&
	       !text_eq(role, "Operator") && !text_eq(role, "Monitor") && !text_eq(role, "Stub");
}

static struct change change_of(const struct mirror *m, const struct entry *e)
{
	CLEANUP(json_wipep) json *view = e->goal ? entry_parse(e->goal) : mirror_view(m, e, false);
	CLEANUP(json_wipep) json *given = entry_parse(e->given);
	CLEANUP(json_wipep) json *set = json_new_object();
	CLEANUP(json_freep) json *clear = json_new_array();
	const json *at;

	if (e->failures >= FAILURES_MAX || (!view && !given))
		return (struct change){STEP_NONE};
	/* before the last attempt, so that a node whose changes confluent refuses is missing and not out of date */
	if (!view || (given && e->area == MIRROR_NODES && e->failures == FAILURES_MAX - 1))
		return (struct change){.step = STEP_DELETE};
	/* Confluent may not know a role of the site. It would then keep the former one, and the probe would pass. */
	if (given && functions[e->area][STEP_CREATE] && gets_site_role(given, view))
		return (struct change){.step = STEP_DELETE};
	if (!given && functions[e->area][STEP_CREATE]) {
		json_set_str(set, "role", message_text(view, "role"));
		return (struct change){STEP_CREATE, json_clone(set), json_clone(set)};
	}
	json_foreach(at, view)
	{
		if (!json_equal(at, json_get(given, json_name(at))))
			json_set(set, json_name(at), json_clone(at));
	}
	json_foreach(at, given)
	{
		if (!json_get(view, json_name(at)))
			json_add_str(clear, json_name(at));
	}
	if (!given || json_first(set)) {
		json_foreach(at, clear)
			json_set(view, json_text(at), json_clone(json_get(given, json_text(at))));
		return (struct change){STEP_SET, TAKE(set), TAKE(view), !json_first(clear)};
	}
	if (!json_first(clear))
		return (struct change){STEP_NONE};
	/* a user loses an attribute by being created again */
	return functions[e->area][STEP_CLEAR]
		       ? (struct change){STEP_CLEAR, TAKE(clear), TAKE(view), true}
		       : (struct change){.step = STEP_DELETE};
}

/* ---- probes ---- */

static void probe_set(struct mirror *m, const struct entry *e, struct change *c)
{
	bool attributes = e->area == MIRROR_NODES || e->area == MIRROR_GROUPS;

	/* an imported account may have a name that no path can have */
	if (e->area == MIRROR_MEMBERS || strchr(e->name, '/'))
		return;
	/* Confluent ignores the noderange before /nodes/, and keeps paths with /health/ out of its audit log. */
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
	json_foreach(frame, frames) attribute =
		attribute ? attribute : json_get(frame, m->probe.attribute);
	if (m->probe.present)
		return text_eq(message_text(attribute, "value"), m->probe.value);
	return !json_at(attribute, "value") && !message_flag(attribute, "isset");
}

/* ---- calls ---- */

static void call_add(struct mirror *m, struct entry *e, struct change *c, json *subjects)
{
	e->sent = entry_print(c->after);
	e->sent_all = c->last;
	if (!e->begun)
		e->later = DEBT_NONE;
	e->begun = true;
	m->batch[m->n_batch++] = e;
	if (json_is_object(subjects))
		json_set(subjects, e->name, TAKE(c->what));
	else if (subjects)
		json_add_str(subjects, e->name);
}

/* Adds the nodes behind the first one that need the same step. */
static void call_add_more(struct mirror *m, const struct change *first, json *subjects)
{
	struct entry *e, *next;
	size_t seen = 0;

	list_foreach_safe (e, next, &m->queues[m->batch[0]->owed.queue], queued) {
		CLEANUP(change_done) struct change c = {STEP_NONE};

		if (seen++ == m->batch_max)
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
	bool create = e->area != MIRROR_NODES || e->failures > 0;
	json *subjects;

	json_add(args, json_new_null()); /* the tenant */
	subjects = json_add(args, c->step == STEP_SET ? json_new_object() : json_new_array());
	call_add(m, e, c, subjects);
	if (e->area == MIRROR_NODES && e->failures == 0)
		call_add_more(m, c, subjects);
	/* leave to create nodes makes confluent parse each name, which takes longer than all the rest */
	for (size_t i = 0; i < m->n_batch; i++)
		create |= !m->batch[i]->given;
	if (c->step != STEP_DELETE)
		json_add(args, c->step == STEP_SET ? json_new_bool(create) : TAKE(c->what));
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

/* True: confluent has all changes of nodes that came with this change of a group, or before it. */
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

/* Returns a group of the node that confluent has to get first, or NULL. text: of the node, or NULL. */
static struct entry *missing_group(const struct mirror *m, const char *text)
{
	CLEANUP(json_wipep) json *node = entry_parse(text);
	const json *name;

	json_foreach(name, json_get(node, "groups"))
	{
		struct entry *e =
			json_text(name) ? mirror_find(m, MIRROR_GROUPS, json_text(name)) : NULL;

		if (e && list_linked(&e->queued) && e->owed.queue == QUEUE_BEFORE_NODES)
			return e;
	}
	return NULL;
}

/* Awaited entries pass new groups in every other call, but not their own groups, which go first, nor members. */
static json *call_before_nodes(struct mirror *m)
{
	struct list *queue = &m->queues[QUEUE_BEFORE_NODES];
	struct entry *e, *group;
	bool pass = !list_empty(queue) && !m->passed_groups;
	json *call;

	mirror_foreach(e, m, MIRROR_MEMBERS) pass &= !list_linked(&e->queued);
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

	while ((e = list_first(&m->handovers, struct entry, step)) && e->console_at <= now) {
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
	const char *logging = message_text(node, "console.logging/value");

	secret_free(e->given);
	e->given = TAKE(e->sent);
	if (e->given && e->failures < FAILURES_MAX)
		e->failures = 0;
	/* comparing it once more would double the cost of a failover */
	if (e->sent_all)
		mirror_settle(m, e);
	if (!mirror_has_console(node))
		return;
	e->gained = false;
	/* with these values a console is open only while somebody uses it */
	if (!text_eq(logging, "none") && !text_eq(logging, "interactive"))
		list_add_tail(&m->consoles, &e->step);
}

static void call_failed(struct mirror *m, struct entry *e)
{
	if (m->n_batch == 1)
		e->failures++;
	if (e->failures == FAILURES_MAX && e->begun && e->later.queue != QUEUES) {
		/* what was refused is out of date; the next attempt waits for its turn */
		e->failures = 1;
		mirror_settle(m, e);
		return;
	}
	m->refused += e->failures == FAILURES_MAX;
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
	m->batch_max = applied ? MIN(2 * m->batch_max, MIRROR_CALL_MAX) : MAX(m->n_batch / 2, 1);
	mirror_forget_call(m);
}
