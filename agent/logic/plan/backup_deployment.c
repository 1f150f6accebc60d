#include "config.h"
#include "plan/backup_deployment.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "plan/backup_object.h"
#include "plan/comeback.h"

struct deciding {
	const struct backup *backup;
	const struct backup_options *options;
	const struct db *db;
	struct backup_object *object;
	bool node, exists, report;
	uint32_t number;
	struct comeback comeback;
	char *profile, *armed; /* the former values that are held back; NULL: none */
};

/* ---- values ---- */

enum moment {
	PRESENT,
	FORMER, /* if the whole state of the backup came back */
	AFTER,	/* with what is decided so far */
};

static const struct backup_value *former_value(
	const struct backup_object *object, const char *attribute)
{
	for (size_t i = 0; i < object->n_state; i++) {
		if (text_eq(object->state[i].name, attribute))
			return &object->state[i];
	}
	return NULL;
}

/* Returns what the node or group has itself, as in etcd; NULL: nothing. All strings here are for secret_free(). */
static char *own_text(const struct deciding *d, enum moment moment, bool node, const char *name,
	const char *attribute)
{
	const struct backup_object *object =
		moment == PRESENT ? NULL : backup_find_written(d->backup, node, name);
	const struct backup_value *value = NULL;
	struct db_value own;
	uint32_t number;

	if (object && moment == FORMER)
		value = former_value(object, attribute);
	else if (object)
		value = backup_find_value(object, attribute);
	if (value && !value->keep)
		return xstrdup(value->text);
	/* A configuration does not say that an object had no state. */
	if (object && moment == FORMER && !value && !d->options->config && !object->partial)
		return NULL;
	if (!plan_find_object(d->db, node, name, &number) ||
		!plan_own_value(d->db, node, number, attribute, &own))
		return NULL;
	return plan_raw_string(attribute, &own);
}

/* The same with "" for an empty token, which is encrypted like any secret, but arms nothing. */
static char *own_value(const struct deciding *d, enum moment moment, bool node, const char *name,
	const char *attribute)
{
	char *text = own_text(d, moment, node, name, attribute);
	CLEANUP(freep) char *key = NULL;

	if (!text || !text_eq(attribute, APIKEY_TOKEN))
		return text;
	key = xasprintf("%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
	if (backup_is_empty_secret(d->backup, key, text))
		*text = '\0';
	return text;
}

/* Returns what the node inherits; NULL: nothing. */
static char *inherited_value(const struct deciding *d, enum moment moment, const char *attribute)
{
	const struct plan_names *restored = &d->object->groups;
	const uint32_t *present = NULL;
	const size_t n =
		moment == PRESENT ? db_node_groups(d->db, d->number, &present) : restored->n;

	for (size_t i = 0; i < n; i++) {
		const char *group = present ? db_group_name(d->db, present[i]) : restored->at[i];
		char *text = own_value(d, moment, false, group, attribute);

		if (text)
			return text;
	}
	return own_value(d, moment, false, DB_EVERYTHING, attribute);
}

/* Returns the value in effect; "": none. */
static char *value_at(const struct deciding *d, enum moment moment, const char *attribute)
{
	char *text = NULL;

	if (moment != PRESENT || d->exists) {
		text = own_value(d, moment, d->node, d->object->name, attribute);
		if (!text && d->node)
			text = inherited_value(d, moment, attribute);
	}
	if (text_eq(attribute, DEPLOYMENT_LOCK) && (!text || !*text)) {
		free(text);
		return xstrdup("unlocked");
	}
	return text ? text : xstrdup("");
}

/* ---- the facts for the rule ---- */

static bool group_has_locked_node(const struct deciding *d)
{
	struct db_value lock;
	uint32_t node;

	bitset_foreach (node, db_group_members(d->db, d->number)) {
		if (db_node_value(d->db, node, DEPLOYMENT_LOCK, &lock) &&
			text_eq(lock.text, "locked"))
			return true;
	}
	return false;
}

static bool is_locked(const struct deciding *d)
{
	CLEANUP(secret_freep) char *lock = value_at(d, PRESENT, DEPLOYMENT_LOCK);

	return text_eq(lock, "locked") || (!d->node && d->exists && group_has_locked_node(d));
}

/* The pending profile is decided first, so the arming is judged by the profile that will be pending. */
static bool is_diskless(const struct deciding *d, const char *attribute)
{
	const bool pending = text_eq(attribute, DEPLOYMENT_PENDING);
	CLEANUP(secret_freep) char *profile = NULL;

	if (!d->options->is_diskless || (!pending && !text_eq(attribute, APIKEY_ARMED)))
		return false;
	profile = value_at(d, pending ? FORMER : AFTER, DEPLOYMENT_PENDING);
	if (d->node || pending)
		return d->options->is_diskless(profile, d->options->site);
	return comeback_group_is_diskless(
		d->db, d->object->name, profile, d->options->is_diskless, d->options->site);
}

/* ---- deciding ---- */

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

static void hold_back(struct deciding *d, const char *attribute, const char *former)
{
	if (!d->report)
		return;
	d->options->held(d->node ? "node" : "group", d->object->name, attribute, d->options->arg);
	if (text_eq(attribute, DEPLOYMENT_PENDING))
		d->profile = xstrdup(former);
	if (text_eq(attribute, APIKEY_ARMED))
		d->armed = xstrdup(former);
}

static void decide_attribute(struct deciding *d, const char *attribute)
{
	CLEANUP(secret_freep) char *present = value_at(d, PRESENT, attribute);
	CLEANUP(secret_freep) char *former = value_at(d, FORMER, attribute);
	CLEANUP(secret_freep) char *after = NULL;
	const struct backup_value *own = former_value(d->object, attribute);
	const char *wanted = former;

	d->comeback.diskless = is_diskless(d, attribute);
	if (comeback_objection(&d->comeback, attribute, present, former)) {
		hold_back(d, attribute, former);
		wanted = present;
	} else if (own && !own->keep && d->comeback.way == COMEBACK_ALONE) {
		backup_set_value(d->object, own);
	}
	after = value_at(d, AFTER, attribute);
	if (needs_own_value(attribute, wanted, after))
		backup_override(
			d->object, attribute, text_eq(attribute, APIKEY_TOKEN) ? "" : wanted);
}

static bool is_decided_alone(const char *attribute)
{
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		if (text_eq(attribute, comeback_decisive[i]))
			return true;
	}
	return text_eq(attribute, DEPLOYMENT_STAGED) || text_eq(attribute, DEPLOYMENT_PROFILE);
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
	struct deciding d = {.backup = backup,
		.options = backup_options(backup),
		.db = db,
		.object = object,
		.node = node};

	/* An import has a confluent's present state. A group with a noderange has no attributes. */
	if (backup_mode(backup) == BACKUP_ADD || object->existing || object->dynamic)
		return;
	backup_set_state_apart(object);
	d.report = report && d.options->held;
	d.exists = plan_find_object(db, node, object->name, &d.number);
	d.comeback.way = has_present_state(&d) ? COMEBACK_BACKUP : COMEBACK_ALONE;
	d.comeback.locked = is_locked(&d);
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++)
		decide_attribute(&d, comeback_decisive[i]);
	decide_attribute(&d, DEPLOYMENT_STAGED);
	decide_attribute(&d, DEPLOYMENT_PROFILE);
	/* The rest only describes the progress of an installer. */
	for (size_t i = 0; i < object->n_state && d.comeback.way == COMEBACK_ALONE; i++) {
		if (!is_decided_alone(object->state[i].name))
			backup_set_value(object, &object->state[i]);
	}
	/* nodeattrib refuses the whole line if one of its nodes is locked. */
	if (node && !d.comeback.locked && (d.profile || d.armed))
		comeback_hold(d.options->deployments, object->name, d.profile ? d.profile : "",
			d.armed ? d.armed : "");
	free(d.profile);
	free(d.armed);
}
