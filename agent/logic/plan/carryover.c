#include "config.h"
#include "plan/carryover.h"

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "plan/comeback.h"
#include "plan/plan_private.h"

/* A node or group of the data. */
struct object {
	bool node;
	uint32_t number;
	const char *name;
	bool known; /* its state is taken from the cache */
	bool stays; /* it is left as it is */
	/* The cache if that knows it, or else the data. */
	const struct db *source;
	uint32_t source_number;
	struct comeback alone;
	bool confirmed; /* the data have everything with which the source arms it */
};

/* ---- values ---- */

/* Returns the i-th attribute if it is deployment state; "": it is another one; NULL: there are no more. */
static const char *state_at(size_t i)
{
	const struct attribute *row = attribute_at(i);

	if (!row)
		return NULL;
	return comeback_is_state(row->name) ? row->name : "";
}

static struct db_value value_in(
	const struct db *db, bool node, uint32_t number, const char *attribute)
{
	struct db_value value;

	if (node)
		db_node_value(db, number, attribute, &value);
	else
		db_group_own(db, number, attribute, &value);
	return value;
}

static bool is_own(const struct db_value *value)
{
	return value->kind != DB_UNSET && !value->inherited;
}

/* Returns the source's pending profile, evaluated for a node. The caller frees it. */
static char *object_profile(const struct object *o)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	const struct db_value value =
		value_in(o->source, o->node, o->source_number, DEPLOYMENT_PENDING);

	if (o->node && db_node_text(o->source, o->source_number, &value, &text, NULL) == 0)
		return xstrdup(buf_cstr(&text));
	return xstrdup(value.text);
}

/* ---- the decision ---- */

static bool object_has_changed(const struct carryover *c, const struct object *o)
{
	struct db_value groups;
	const char *attribute;

	if (o->node && db_node_own(c->data, o->number, "groups", &groups) &&
		groups.mod_revision > c->settled)
		return true;
	for (size_t i = 0; (attribute = state_at(i)); i++) {
		if (*attribute &&
			value_in(c->data, o->node, o->number, attribute).mod_revision > c->settled)
			return true;
	}
	return false;
}

static bool object_is_confirmed(const struct carryover *c, const struct object *o)
{
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const char *attribute = comeback_decisive[i];
		const char *text = value_in(o->source, o->node, o->source_number, attribute).text;

		if (comeback_objection(&o->alone, attribute, "", text) &&
			!text_eq(text, value_in(c->data, o->node, o->number, attribute).text))
			return false;
	}
	return true;
}

static struct object object_of(const struct carryover *c, bool node, uint32_t number)
{
	struct object o = {.node = node,
		.number = number,
		.name = node ? db_node_name(c->data, number) : db_group_name(c->data, number),
		.source = c->data,
		.source_number = number,
		.alone = {.way = COMEBACK_ALONE}};
	CLEANUP(freep) char *profile = NULL;
	uint32_t cached;

	o.known = c->cache && plan_find_object(c->cache, node, o.name, &cached);
	o.stays = c->settled && (!o.known || object_has_changed(c, &o));
	if (o.known) {
		o.source = c->cache;
		o.source_number = cached;
	}
	profile = object_profile(&o);
	o.alone.diskless = *profile && c->is_diskless(profile, c->arg);
	o.confirmed = o.known && c->trust == CARRYOVER_UNCONFIRMED && object_is_confirmed(c, &o);
	return o;
}

/* Returns the value that is to be in effect. *ret_held: the source has one that does not come back. */
static struct db_value object_value(
	const struct carryover *c, const struct object *o, const char *attribute, bool *ret_held)
{
	static const struct comeback undo = {.way = COMEBACK_UNDO};
	const struct db_value there = value_in(c->data, o->node, o->number, attribute);
	const struct db_value value = value_in(o->source, o->node, o->source_number, attribute);

	*ret_held = false;
	if (o->stays)
		return there;
	if (o->known && c->trust == CARRYOVER_PRESENT)
		return value;
	/* etcd has had this value, so somebody has cleared it since. */
	if (c->settled && there.kind == DB_UNSET && value.mod_revision <= c->shared)
		return there;
	if (text_eq(attribute, DEPLOYMENT_LOCK) &&
		comeback_objection(&undo, attribute, there.text, value.text))
		return there;
	*ret_held = !o->confirmed && comeback_objection(&o->alone, attribute, "", value.text);
	return *ret_held ? (struct db_value){.kind = DB_UNSET, .text = ""} : value;
}

/* Returns what the node inherits at present, or once the groups are written. */
static struct db_value node_inherits(
	const struct carryover *c, uint32_t node, const char *attribute, bool afterwards)
{
	struct db_value value = {.kind = DB_UNSET, .text = ""};
	const uint32_t *groups;
	const size_t n = db_node_groups(c->data, node, &groups);

	for (size_t i = 0; i < n && value.kind == DB_UNSET; i++) {
		const char *name = db_group_name(c->data, groups[i]);
		struct db_value cached;
		uint32_t number;
		bool held;

		if (*db_group_noderange(c->data, groups[i]))
			continue;
		value = value_in(c->data, false, groups[i], attribute);
		/* Few groups have any deployment state, and this runs for each attribute of each node. */
		if (afterwards &&
			(value.kind != DB_UNSET ||
				(c->cache && db_group_find(c->cache, name, &number) &&
					db_group_own(c->cache, number, attribute, &cached)))) {
			const struct object group = object_of(c, false, groups[i]);

			value = object_value(c, &group, attribute, &held);
		}
	}
	return value;
}

/* ---- writing ---- */

/* wanted NULL: the object is to have no value of its own. */
static void object_write(const struct carryover *c, const struct object *o, const char *attribute,
	const struct db_value *wanted)
{
	const struct db_value there = value_in(c->data, o->node, o->number, attribute);
	CLEANUP(freep) char *before = is_own(&there) ? plan_raw_string(attribute, &there) : NULL;
	CLEANUP(freep) char *after = wanted ? plan_raw_string(attribute, wanted) : NULL;
	CLEANUP(freep) char *key = NULL;

	/* A group's token is encrypted for the group's key in etcd, so the node goes without. */
	if (wanted && wanted->inherited && text_eq(attribute, APIKEY_TOKEN))
		*after = '\0';
	if (before && after ? text_eq(before, after) : before == after)
		return;
	key = xasprintf("%s%s/%s", o->node ? KEY_NODES : KEY_GROUPS, o->name, attribute);
	c->change(key, after, c->arg);
}

/* Nodes are written before groups, so a node gives up its own value only if it inherits the right one all the time. */
static bool node_needs_own(const struct carryover *c, uint32_t node, const char *attribute,
	const struct db_value *wanted)
{
	struct db_value own;

	if (is_own(wanted) || !text_eq(wanted->text, node_inherits(c, node, attribute, true).text))
		return true;
	return db_node_own(c->data, node, attribute, &own) &&
	       !text_eq(wanted->text, node_inherits(c, node, attribute, false).text);
}

bool carryover_node(const struct carryover *c, uint32_t node)
{
	const struct object o = object_of(c, true, node);
	CLEANUP(freep) char *profile = NULL;
	const char *attribute, *armed = "";
	bool changed = false, locked = false;

	for (size_t i = 0; (attribute = state_at(i)); i++) {
		struct db_value wanted;
		bool held;

		if (!*attribute)
			continue;
		wanted = object_value(c, &o, attribute, &held);
		if (held && text_eq(attribute, DEPLOYMENT_PENDING))
			profile = object_profile(&o);
		if (held && text_eq(attribute, APIKEY_ARMED))
			armed = value_in(o.source, true, o.source_number, attribute).text;
		if (text_eq(attribute, DEPLOYMENT_LOCK))
			locked = text_eq(wanted.text, "locked");
		if (!held && !text_eq(wanted.text, value_in(c->data, true, node, attribute).text))
			changed = true;
		object_write(c, &o, attribute,
			node_needs_own(c, node, attribute, &wanted) ? &wanted : NULL);
	}
	/* nodeattrib refuses the whole line if one of its nodes is locked. */
	if (!locked)
		comeback_hold(c->held, o.name, profile ? profile : "", armed);
	return changed;
}

void carryover_group(const struct carryover *c, uint32_t group)
{
	const struct object o = object_of(c, false, group);
	const char *attribute;

	for (size_t i = 0; (attribute = state_at(i)); i++) {
		struct db_value wanted;
		bool held;

		if (!*attribute)
			continue;
		wanted = object_value(c, &o, attribute, &held);
		object_write(c, &o, attribute, is_own(&wanted) ? &wanted : NULL);
	}
}
