#include "config.h"
#include "plan/backup_deployment.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "plan/backup_object.h"
#include "plan/comeback.h"

/* The rest of the state only describes the progress of an installer. */
#define DECIDED (COMEBACK_DECISIVE + 2)

struct decision {
	const char *attribute;
	char *wanted;	  /* the value that is to be in effect */
	char *expression; /* that gave this value in the backup, and is not tried yet; NULL: none */
	bool held;	  /* the former value does not come back */
	bool overridden;  /* the object has got `wanted` as its own value */
};

struct deciding {
	const struct backup *backup;
	const struct backup_options *options;
	const struct db *db;
	struct backup_object *object;
	bool node, exists, checking, report;
	char index[24]; /* the node's number in the backup; "": it gets another one */
	/* former: if all of the backup came back. after: with what is decided so far. */
	struct preview present, former, after;
	struct comeback comeback;
	struct decision decisions[DECIDED]; /* the pending profile is the first */
	char *profile, *armed;		    /* the former values that are held back; NULL: none */
};

/* ---- values ---- */

/* As preview_edit_fn, for an object of the backup. NULL: the restore does not write it. */
static bool object_edit(const struct backup *backup, const struct backup_object *object, bool node,
	const char *attribute, const char **ret)
{
	const struct backup_value *value = object ? backup_find_value(object, attribute) : NULL;

	*ret = value ? value->text : NULL;
	if (value || !object)
		return value && !value->keep;
	if (!node && text_eq(attribute, "noderange")) {
		*ret = "";
		return true;
	}
	return backup_deletes(backup, object, node, attribute);
}

static bool restore_edit(
	bool node, const char *name, const char *attribute, const char **ret, void *backup)
{
	return object_edit(backup, backup_find_written(backup, node, name), node, attribute, ret);
}

struct preview backup_node_after(const struct backup *backup, const struct db *db, const char *node)
{
	const struct backup_object *object = backup_find_written(backup, true, node);

	return (struct preview){.db = db,
		.name = node,
		.edit = restore_edit,
		.arg = (void *)backup,
		.regroups = object != NULL,
		.groups = object ? (const char *const *)object->groups.at : NULL,
		.n_groups = object ? object->groups.n : 0};
}

/* Returns NULL if the restore does not write it, or if it is a group that is decided later. */
static const struct backup_object *find_decided(
	const struct deciding *d, bool node, const char *name)
{
	const struct backup_object *group;

	if (node)
		return d->object;
	group = backup_find_written(d->backup, false, name);
	return group && (d->node || group <= d->object) ? group : NULL;
}

static bool after_edit(
	bool node, const char *name, const char *attribute, const char **ret, void *arg)
{
	const struct deciding *d = arg;

	if (node && *d->index && text_eq(attribute, BACKUP_INDEX)) {
		*ret = d->index;
		return true;
	}
	return object_edit(d->backup, find_decided(d, node, name), node, attribute, ret);
}

static const struct backup_value *find_state(
	const struct backup_object *object, const char *attribute)
{
	for (size_t i = 0; i < object->n_state; i++) {
		if (text_eq(object->state[i].name, attribute))
			return &object->state[i];
	}
	return NULL;
}

static bool former_edit(
	bool node, const char *name, const char *attribute, const char **ret, void *arg)
{
	const struct deciding *d = arg;
	const struct backup_object *object = find_decided(d, node, name);
	const struct backup_value *value;

	if (object && comeback_is_state(attribute)) {
		value = find_state(object, attribute);
		*ret = value ? value->text : NULL;
		/* A configuration does not say that an object had no state. */
		return value ? !value->keep : !d->options->config && !object->partial;
	}
	value = object ? backup_find_value(object, attribute) : NULL;
	if (!value || !value->held)
		return after_edit(node, name, attribute, ret, arg);
	*ret = value->lacking ? NULL : value->text;
	return true;
}

/* Returns the value in effect, for secret_free(). An empty token is encrypted like any secret, but is returned as "". */
static char *value_in(const struct deciding *d, const struct preview *p, const char *attribute,
	struct preview_origin *origin)
{
	char *text = preview_text(p, attribute, origin);

	if (*text && text_eq(attribute, APIKEY_TOKEN)) {
		CLEANUP(freep)
		char *key = xasprintf("%s%s/%s", origin->group ? KEY_GROUPS : KEY_NODES,
			origin->group ? origin->group : p->name, attribute);

		if (backup_is_empty_secret(d->backup, key, text))
			*text = '\0';
	}
	if (*text || !text_eq(attribute, DEPLOYMENT_LOCK))
		return text;
	free(text);
	return xstrdup("unlocked");
}

/* ---- the object itself ---- */

/* The pending profile is decided first, so the arming is judged by the profile that will be pending. */
static bool is_diskless(const struct deciding *d, const char *attribute, const char *former)
{
	const bool pending = text_eq(attribute, DEPLOYMENT_PENDING);
	const char *profile = pending ? former : d->decisions[0].wanted;

	if (!d->options->is_diskless || (!pending && !text_eq(attribute, APIKEY_ARMED)))
		return false;
	/* A group's nodes may have profiles of their own. They are judged one by one. */
	return (!d->node && !*profile) || d->options->is_diskless(profile, d->options->site);
}

/* By the time a node is written, its restored groups may have made it diskless. That is not its present state. */
static char *present_value(const struct deciding *d, const char *attribute)
{
	const bool pending = text_eq(attribute, DEPLOYMENT_PENDING);
	char **checked = pending ? &d->object->checked_profile : &d->object->checked_arming;
	struct preview_origin origin;
	char *text = value_in(d, &d->present, attribute, &origin);

	if (!d->node || (!pending && !text_eq(attribute, APIKEY_ARMED)))
		return text;
	if (d->checking) {
		free(*checked);
		*checked = xstrdup(text);
	} else if (*checked && (origin.group || origin.expression) &&
		   (pending ? is_diskless(d, attribute, text) : text_eq(text, "continuous"))) {
		free(text);
		text = xstrdup(*checked);
	}
	return text;
}

static void report_held(const struct deciding *d, const char *attribute)
{
	if (d->report)
		d->options->held(
			d->node ? "node" : "group", d->object->name, attribute, d->options->arg);
}

static void decide_attribute(struct deciding *d, struct decision *decision)
{
	const char *attribute = decision->attribute;
	const struct backup_value *own = find_state(d->object, attribute);
	struct preview_origin origin;
	CLEANUP(secret_freep) char *present = present_value(d, attribute);
	CLEANUP(secret_freep) char *former = value_in(d, &d->former, attribute, &origin);

	d->comeback.diskless = is_diskless(d, attribute, former);
	decision->held = comeback_objection(&d->comeback, attribute, present, former) != NULL;
	if (!decision->held) {
		decision->wanted = TAKE(former);
		decision->expression = xstrdup_null(origin.expression);
		if (own && !own->keep && d->comeback.way == COMEBACK_ALONE)
			backup_set_value(d->object, own);
		return;
	}
	decision->wanted = TAKE(present);
	report_held(d, attribute);
	if (text_eq(attribute, DEPLOYMENT_PENDING))
		d->profile = TAKE(former);
	else if (text_eq(attribute, APIKEY_ARMED))
		d->armed = TAKE(former);
}

/* True: the object has to get `wanted` as its own value, because it would otherwise have `after`. */
static bool needs_own_value(const char *attribute, const char *wanted, const char *after)
{
	const struct comeback tolerant = {.way = COMEBACK_UNDO};

	/* A node that returns to a locked group must not be exempt from its lock for ever. */
	if (text_eq(attribute, DEPLOYMENT_LOCK))
		return comeback_objection(&tolerant, attribute, wanted, after);
	/* A group's token is encrypted for the group's key in etcd, so a node can hide it, but not copy it. */
	if (text_eq(attribute, APIKEY_TOKEN))
		return *after && !text_eq(wanted, after);
	return !text_eq(wanted, after);
}

/* True: it has given the object a value, on which the expression of another attribute may depend. */
static bool enforce(struct deciding *d, struct decision *decision)
{
	const char *attribute = decision->attribute;
	struct preview_origin origin;
	CLEANUP(secret_freep) char *after = value_in(d, &d->after, attribute, &origin);
	CLEANUP(secret_freep) char *text = NULL;

	if (decision->overridden || !needs_own_value(attribute, decision->wanted, after))
		return false;
	text = TAKE(decision->expression);
	decision->overridden = !text;
	if (!text)
		text = preview_literal(attribute, decision->wanted);
	backup_override(d->object, attribute, text_eq(attribute, APIKEY_TOKEN) ? "" : text);
	return true;
}

static const struct decision *find_decision(const struct deciding *d, const char *attribute)
{
	for (size_t i = 0; i < DECIDED; i++) {
		if (text_eq(d->decisions[i].attribute, attribute))
			return &d->decisions[i];
	}
	return NULL;
}

/* A group's expression may have a result only on its nodes, so its value in effect does not show that it is held back. */
static void report_held_expression(const struct deciding *d, const struct decision *decision)
{
	struct preview_origin origin;

	secret_free(preview_text(&d->after, decision->attribute, &origin));
	if (decision->expression && !text_eq(origin.expression, decision->expression))
		report_held(d, decision->attribute);
}

static void decide_object(struct deciding *d)
{
	struct backup_object *object = d->object;
	bool again = true;

	for (size_t i = 0; i < COMEBACK_DECISIVE; i++)
		d->decisions[i].attribute = comeback_decisive[i];
	d->decisions[COMEBACK_DECISIVE].attribute = DEPLOYMENT_STAGED;
	d->decisions[COMEBACK_DECISIVE + 1].attribute = DEPLOYMENT_PROFILE;
	for (size_t i = 0; i < object->n_state && d->comeback.way == COMEBACK_ALONE; i++) {
		if (!find_decision(d, object->state[i].name))
			backup_set_value(object, &object->state[i]);
	}
	for (size_t i = 0; i < DECIDED; i++)
		decide_attribute(d, &d->decisions[i]);
	while (again) {
		again = false;
		for (size_t i = 0; i < DECIDED; i++)
			again |= enforce(d, &d->decisions[i]);
	}
	for (size_t i = 0; i < DECIDED && !d->node; i++)
		report_held_expression(d, &d->decisions[i]);
}

/* ---- the nodes of a group ---- */

/* The group's attribute stays as it is. */
static void group_hold(struct deciding *d, const char *attribute)
{
	const struct backup_value *found = backup_find_value(d->object, attribute);
	const struct decision *decision = find_decision(d, attribute);
	struct backup_value *value;

	if (!found)
		backup_override(d->object, attribute, "");
	value = (struct backup_value *)backup_find_value(d->object, attribute);
	value->keep = value->held = true;
	value->lacking = !found;
	if (!decision || !decision->held)
		report_held(d, attribute);
}

static bool gets_state_expression(const struct backup_object *object)
{
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const struct backup_value *value = backup_find_value(object, comeback_decisive[i]);

		if (value && strchr(value->text, '{'))
			return true;
	}
	return false;
}

struct deletions {
	const struct deciding *d;
	bool found;
};

static bool find_deletion(const char *name, const struct db_value *value UNUSED, void *arg)
{
	struct deletions *deletions = arg;

	deletions->found = backup_deletes(deletions->d->backup, deletions->d->object, false, name);
	return !deletions->found;
}

/* Most groups of a backup are as in the database, and their nodes need no preview. */
static bool group_is_edited(const struct deciding *d)
{
	struct deletions deletions = {.d = d};
	uint32_t group;

	if (!db_group_find(d->db, d->object->name, &group))
		return true;
	for (size_t i = 0; i < d->object->n; i++) {
		const struct backup_value *value = &d->object->values[i];
		struct db_value present;

		if (value->keep || text_eq(value->name, "noderange"))
			continue;
		if (!db_group_own(d->db, group, value->name, &present) ||
			!text_eq(present.text, value->text))
			return true;
	}
	db_group_each(d->db, group, find_deletion, &deletions);
	return deletions.found;
}

static void protect_nodes(struct deciding *d)
{
	const struct comeback_group group = {.edited = d->after,
		.brings_expressions = d->object->state_expressions,
		.way = COMEBACK_BACKUP,
		.is_diskless = d->options->is_diskless,
		.site = d->options->site};
	char attribute[ATTRIBUTE_NAME_MAX + 1];

	while (group_is_edited(d) && comeback_group_objection(&group, attribute))
		group_hold(d, attribute);
	d->object->state_expressions |= gets_state_expression(d->object);
}

/* ---- deciding ---- */

static void deciding_done(struct deciding *d)
{
	for (size_t i = 0; i < DECIDED; i++) {
		secret_free(d->decisions[i].wanted);
		free(d->decisions[i].expression);
	}
	free(d->profile);
	free(d->armed);
}

/* The group of all nodes always exists, but without nodes it describes no machine. */
static bool has_present_state(const struct deciding *d)
{
	return d->exists &&
	       (d->node || !text_eq(d->object->name, DB_EVERYTHING) || db_node_count(d->db) > 0);
}

void backup_decide_state(const struct backup *backup, const struct db *db,
	struct backup_object *object, bool node, bool report)
{
	CLEANUP(deciding_done)
	struct deciding d = {.backup = backup,
		.options = backup_options(backup),
		.db = db,
		.object = object,
		.node = node,
		.present = {.db = db, .name = object->name, .group = !node}};
	CLEANUP(freep) char *lock = NULL;
	uint32_t number;

	if (!node && object != backup_objects(backup, false)->at)
		object->state_expressions = object[-1].state_expressions;
	/* An import has a confluent's present state. A group with a noderange has no attributes. */
	if (backup_mode(backup) == BACKUP_ADD || backup_is_present(backup) || object->existing ||
		object->dynamic)
		return;
	backup_set_state_apart(object);
	if (node && object->index && object->fresh < 0 && !object->partial)
		snprintf(d.index, sizeof(d.index), "%" PRId64, object->index);
	d.after = node ? backup_node_after(backup, db, object->name) : d.present;
	d.after.edit = after_edit;
	d.after.arg = &d;
	d.former = d.after;
	d.former.edit = former_edit;
	d.checking = report;
	d.report = report && d.options->held;
	d.exists = plan_find_object(db, node, object->name, &number);
	lock = preview_text(&d.present, DEPLOYMENT_LOCK, NULL);
	d.comeback.way = has_present_state(&d) ? COMEBACK_BACKUP : COMEBACK_ALONE;
	d.comeback.locked = text_eq(lock, "locked");
	decide_object(&d);
	if (!node)
		protect_nodes(&d);
	/* nodeattrib refuses the whole line if one of its nodes is locked. */
	if (d.report && node && !d.comeback.locked && (d.profile || d.armed))
		comeback_hold(d.options->deployments, object->name, d.profile ? d.profile : "",
			d.armed ? d.armed : "");
}
