#include "config.h"
#include "plan/carryover.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "model/db_catalog.h"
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

/* Returns the i-th attribute if it is deployment state, and in use; "": it is another one; NULL: there are no more. */
static const char *state_at(const struct carryover *c, size_t i)
{
	const struct attribute *row = attribute_at(i);

	if (!row)
		return NULL;
	if (!row->state || !comeback_is_state(row->name))
		return "";
	return db_uses_name(c->data, row->name) || (c->cache && db_uses_name(c->cache, row->name))
		       ? row->name
		       : "";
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

/* Returns the value in effect. The caller frees it. */
static char *text_in(const struct db *db, const struct object *o, const char *attribute)
{
	const struct preview p = {.db = db, .name = o->name, .group = !o->node};

	return preview_text(&p, attribute, NULL);
}

/* ---- the decision ---- */

struct reading {
	const struct db *db;
	int64_t revision; /* the latest of the keys that were read */
};

/* Edits nothing. */
static bool reading_on_key(
	bool node, const char *object, const char *attribute, const char **ret UNUSED, void *arg)
{
	struct reading *reading = arg;
	struct db_value value;
	uint32_t number;

	if (plan_find_object(reading->db, node, object, &number) &&
		plan_own_value(reading->db, node, number, attribute, &value))
		reading->revision = MAX(reading->revision, value.mod_revision);
	return false;
}

/* The attributes that an expression refers to count, too. */
static bool object_has_changed(const struct carryover *c, const struct object *o)
{
	struct reading reading = {.db = c->data};
	const struct preview p = {.db = c->data,
		.name = o->name,
		.group = !o->node,
		.edit = reading_on_key,
		.arg = &reading};
	const char *attribute;

	if (o->node)
		free(preview_text(&p, "groups", NULL));
	for (size_t i = 0; (attribute = state_at(c, i)); i++) {
		if (*attribute)
			free(preview_text(&p, attribute, NULL));
	}
	return reading.revision > c->settled;
}

static bool object_is_confirmed(const struct carryover *c, const struct object *o)
{
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const char *attribute = comeback_decisive[i];
		CLEANUP(freep) char *text = text_in(o->source, o, attribute);
		CLEANUP(freep) char *there = text_in(c->data, o, attribute);

		if (comeback_objection(&o->alone, attribute, "", text) && !text_eq(text, there))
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
	profile = text_in(o.source, &o, DEPLOYMENT_PENDING);
	o.alone.diskless = *profile && c->is_diskless(profile, c->arg);
	o.confirmed = o.known && c->trust == CARRYOVER_UNCONFIRMED && object_is_confirmed(c, &o);
	return o;
}

/* Whose value is to be in effect. */
enum choice {
	FROM_DATA,
	FROM_SOURCE,
	HELD, /* none: the source has one that does not come back */
};

static enum choice object_choose(
	const struct carryover *c, const struct object *o, const char *attribute)
{
	static const struct comeback undo = {.way = COMEBACK_UNDO};
	const struct db_value there = value_in(c->data, o->node, o->number, attribute);
	const struct db_value value = value_in(o->source, o->node, o->source_number, attribute);
	CLEANUP(freep) char *text = NULL;

	if (o->stays)
		return FROM_DATA;
	if (o->known && c->trust == CARRYOVER_PRESENT)
		return FROM_SOURCE;
	/* etcd has had this value, so somebody has cleared it since. */
	if (c->settled && there.kind == DB_UNSET && value.mod_revision <= c->shared)
		return FROM_DATA;
	text = text_in(o->source, o, attribute);
	if (text_eq(attribute, DEPLOYMENT_LOCK) &&
		comeback_objection(&undo, attribute, there.text, text))
		return FROM_DATA;
	if (!o->confirmed && comeback_objection(&o->alone, attribute, "", text))
		return HELD;
	return FROM_SOURCE;
}

/* Returns the chosen value as etcd holds it, if that is the object's own; else NULL. The caller frees it. */
static char *object_own(const struct carryover *c, const struct object *o, const char *attribute,
	enum choice choice)
{
	const struct db_value value =
		choice == FROM_DATA ? value_in(c->data, o->node, o->number, attribute)
				    : value_in(o->source, o->node, o->source_number, attribute);

	return choice != HELD && is_own(&value) ? plan_raw_string(attribute, &value) : NULL;
}

/* own NULL: the object is to have no value of its own. */
static void object_write(
	const struct carryover *c, const struct object *o, const char *attribute, const char *own)
{
	CLEANUP(freep) char *before = object_own(c, o, attribute, FROM_DATA);
	CLEANUP(freep) char *key = NULL;

	if (text_eq(before, own))
		return;
	key = xasprintf("%s%s/%s", o->node ? KEY_NODES : KEY_GROUPS, o->name, attribute);
	c->change(key, own, c->arg);
}

/* ---- nodes ---- */

struct carried_value {
	const char *attribute;
	char *wanted; /* in effect */
	char *own;    /* as etcd will hold it; NULL: none */
	bool fixed;   /* `own` depends on nothing */
};

struct carried_node {
	const struct carryover *c;
	const struct object *object;
	struct carried_value *values;
	size_t n;
	bool groups_written;
	struct plan_names texts; /* that a preview has been given */
};

static void carried_node_done(struct carried_node *node)
{
	for (size_t i = 0; i < node->n; i++) {
		free(node->values[i].wanted);
		free(node->values[i].own);
	}
	free(node->values);
	plan_names_done(&node->texts);
}

static bool group_has(const struct db *db, const char *name, const char *attribute)
{
	struct db_value value;
	uint32_t group;

	return db && db_group_find(db, name, &group) && db_group_own(db, group, attribute, &value);
}

static bool carried_edit(
	bool of_node, const char *name, const char *attribute, const char **ret, void *arg)
{
	struct carried_node *node = arg;
	const struct carryover *c = node->c;
	CLEANUP(freep) char *own = NULL;
	struct object group;
	uint32_t number;

	for (size_t i = 0; of_node && i < node->n; i++) {
		if (text_eq(node->values[i].attribute, attribute)) {
			*ret = node->values[i].own;
			return true;
		}
	}
	/* Few groups have any deployment state, and this runs for each attribute of each node. */
	if (of_node || !node->groups_written ||
		(!group_has(c->data, name, attribute) && !group_has(c->cache, name, attribute)) ||
		!comeback_is_state(attribute) || !db_group_find(c->data, name, &number))
		return false;
	group = object_of(c, false, number);
	own = object_own(c, &group, attribute, object_choose(c, &group, attribute));
	if (own)
		plan_names_add(&node->texts, own);
	*ret = own ? node->texts.at[node->texts.n - 1] : NULL;
	return true;
}

static bool node_would_have(
	struct carried_node *node, const struct carried_value *value, bool groups_written)
{
	const struct preview p = {
		.db = node->c->data, .name = node->object->name, .edit = carried_edit, .arg = node};
	CLEANUP(freep) char *text = NULL;

	node->groups_written = groups_written;
	text = preview_text(&p, value->attribute, NULL);
	return text_eq(text, value->wanted);
}

/* True: the node has got the wanted value as its own, on which the expression of another attribute may depend. */
static bool node_enforce(struct carried_node *node, struct carried_value *value)
{
	struct db_value there;
	const bool had_own =
		db_node_own(node->c->data, node->object->number, value->attribute, &there);

	/* Nodes are written before groups, so a node gives up its own value only if it inherits the right one all the time. */
	if (value->fixed || (node_would_have(node, value, true) &&
				    (!had_own || node_would_have(node, value, false))))
		return false;
	free(value->own);
	/* A group's token is encrypted for the group's key in etcd, so the node goes without. */
	value->own = preview_literal(
		value->attribute, text_eq(value->attribute, APIKEY_TOKEN) ? "" : value->wanted);
	value->fixed = true;
	return true;
}

bool carryover_node(const struct carryover *c, uint32_t number)
{
	const struct object o = object_of(c, true, number);
	CLEANUP(carried_node_done) struct carried_node node = {.c = c, .object = &o};
	CLEANUP(freep) char *profile = NULL;
	CLEANUP(freep) char *armed = NULL;
	bool changed = false, locked = false, again = true;
	const char *attribute;

	for (size_t i = 0; (attribute = state_at(c, i)); i++) {
		CLEANUP(freep) char *there = NULL;
		CLEANUP(freep) char *text = NULL;
		struct carried_value *value;
		enum choice choice;

		if (!*attribute)
			continue;
		choice = object_choose(c, &o, attribute);
		there = text_in(c->data, &o, attribute);
		text = text_in(choice == FROM_DATA ? c->data : o.source, &o, attribute);
		node.values = xgrow(node.values, node.n, sizeof(*node.values));
		value = &node.values[node.n++];
		*value = (struct carried_value){.attribute = attribute,
			.wanted = xstrdup(choice == HELD ? "" : text),
			.own = object_own(c, &o, attribute, choice)};
		value->fixed = value->own && !strchr(value->own, '{');
		changed |= choice != HELD && !text_eq(text, there);
		locked |= text_eq(attribute, DEPLOYMENT_LOCK) && text_eq(text, "locked");
		if (choice == HELD && text_eq(attribute, DEPLOYMENT_PENDING))
			profile = TAKE(text);
		else if (choice == HELD && text_eq(attribute, APIKEY_ARMED))
			armed = TAKE(text);
	}
	while (again) {
		again = false;
		for (size_t i = 0; i < node.n; i++)
			again |= node_enforce(&node, &node.values[i]);
	}
	for (size_t i = 0; i < node.n; i++)
		object_write(c, &o, node.values[i].attribute, node.values[i].own);
	/* nodeattrib refuses the whole line if one of its nodes is locked. */
	if (!locked)
		comeback_hold(c->held, o.name, profile ? profile : "", armed ? armed : "");
	return changed;
}

/* ---- groups ---- */

void carryover_group(const struct carryover *c, uint32_t group)
{
	const struct object o = object_of(c, false, group);
	const char *attribute;

	for (size_t i = 0; (attribute = state_at(c, i)); i++) {
		CLEANUP(freep) char *own = NULL;

		if (!*attribute)
			continue;
		own = object_own(c, &o, attribute, object_choose(c, &o, attribute));
		object_write(c, &o, attribute, own);
	}
}
