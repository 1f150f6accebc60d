/*
 * Decides what an undo does to one node or group, as the database has it now. plan/undo.h has the rules.
 */
#include "config.h"
#include "plan/undo_object.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/deployment.h"
#include "model/keys.h"

struct deciding {
	struct undo *undo;
	const struct db *db;
	struct undo_object *object;
	struct undo_edits *edits;
	char *prefix;
	bool exists;
	uint32_t number;
	struct preview present, after; /* after: with the edits so far */
	enum comeback_way way;	       /* of the attribute that is being guarded */
};

/* ---- values ---- */

/* Returns a stored value of the object with this prefix in clear, for secret_free(). NULL: it is no secret, or can't be opened. */
static char *unsealed(
	const struct deciding *d, const char *prefix, const char *name, const char *stored)
{
	CLEANUP(freep) char *key = NULL;

	if (!*stored || !undo_is_secret(name))
		return NULL;
	key = xasprintf("%s%s", prefix, name);
	return d->undo->env.unseal(key, stored, d->undo->env.arg);
}

/* Returns the object's own value in the form of struct undo_key, for secret_free(); NULL: it has none. */
static char *present_value(const struct deciding *d, const char *name)
{
	struct db_value value;
	char *clear;

	if (!d->exists || !plan_own_value(d->db, d->object->node, d->number, name, &value))
		return NULL;
	clear = unsealed(d, d->prefix, name, value.text);
	return clear ? clear : plan_raw_string(name, &value);
}

/* True: an undo may write this value in place of a former one that must not come back. It is an empty one, or a lock. */
static bool is_safe_substitute(const char *name, const char *value)
{
	const struct comeback undoing = {.way = COMEBACK_UNDO};

	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		if (text_eq(comeback_decisive[i], name))
			return !*value || comeback_objection(&undoing, name, value, "");
	}
	return false;
}

/* key: NULL if the command has not written the attribute. */
static bool is_as_after(
	const struct deciding *d, const char *name, const struct undo_key *key, const char *now)
{
	CLEANUP(freep) char *path = NULL;
	int64_t revision;

	if (text_eq(now, key ? key->after : NULL))
		return true;
	path = xasprintf("%s%s", d->prefix, name);
	if (!db_raw(d->db, path, &revision))
		return false;
	/* The database trims some values, so the same write may look different there. */
	if (key && revision == key->revision)
		return true;
	/* Others may have written while that undo ran, so the revision alone does not show whose value it is. */
	if (now && is_safe_substitute(name, now))
		return d->undo->env.undone(revision, d->undo->env.arg);
	return text_eq(name, DB_MANAGER) && d->undo->env.moved(revision, d->undo->env.arg);
}

static struct undo_edit *edits_find(const struct undo_edits *edits, const char *name)
{
	for (size_t i = 0; i < edits->n; i++) {
		if (text_eq(edits->at[i].name, name))
			return &edits->at[i];
	}
	return NULL;
}

static struct undo_edit *edit_find(const struct deciding *d, const char *name)
{
	return edits_find(d->edits, name);
}

static void edits_add(struct undo_edits *edits, const char *name, const char *from, const char *to)
{
	if (text_eq(from, to))
		return;
	edits->at = xgrow(edits->at, edits->n, sizeof(*edits->at));
	edits->at[edits->n++] = (struct undo_edit){name, xstrdup_null(from), xstrdup_null(to)};
}

/* edit may be NULL. */
static void edit_drop(struct undo_edits *edits, struct undo_edit *edit)
{
	if (!edit)
		return;
	secret_free(edit->from);
	secret_free(edit->to);
	*edit = edits->at[--edits->n];
}

void undo_edits_done(struct undo_edits *edits)
{
	while (edits->n > 0)
		edit_drop(edits, edits->at);
	free(TAKE(edits->at));
}

static void keep(struct deciding *d, const char *attribute, const char *why)
{
	char shown[TEXT_PRINTABLE_MAX];

	plan_names_addf(&d->object->kept, "%s %s",
		text_printable(attribute, strlen(attribute), shown), why);
}

static enum undo_action keep_all(struct deciding *d, const char *why)
{
	undo_edits_done(d->edits);
	plan_names_add(&d->object->kept, why);
	return UNDO_NOTHING;
}

static void decide_value(struct deciding *d, const struct undo_key *key)
{
	CLEANUP(secret_freep) char *now = NULL;

	if (key->interrupted)
		keep(d, key->name, "was changed by others in between, and goes back no further");
	if (text_eq(key->before, key->after))
		return;
	now = present_value(d, key->name);
	if (text_eq(now, key->before))
		return;
	if (!is_as_after(d, key->name, key, now))
		keep(d, key->name, "was changed since");
	else if (key->unreadable)
		keep(d, key->name, "can't be decrypted with this member's keys");
	else
		edits_add(d->edits, key->name, now, key->before);
}

/* ---- the groups of a node ---- */

/* Returns names->n if the name is missing. */
static size_t names_find(const struct plan_names *names, const char *name)
{
	size_t i = 0;

	while (i < names->n && !text_eq(names->at[i], name))
		i++;
	return i;
}

static bool names_have(const struct plan_names *names, const char *name)
{
	return names_find(names, name) < names->n;
}

static struct plan_names names_of(const char *list)
{
	struct plan_names names = {0};

	if (list && *list)
		plan_names_split(&names, list);
	return names;
}

/* True: the names that both lists have are in the same order. */
static bool names_agree(const struct plan_names *a, const struct plan_names *b)
{
	size_t last = 0;

	for (size_t i = 0; i < a->n; i++) {
		const size_t at = names_find(b, a->at[i]);

		if (at < last)
			return false;
		if (at < b->n)
			last = at;
	}
	return true;
}

/* Takes back the joins and departures of the command. A group returns behind the one that it has followed. */
static struct plan_names groups_merge(
	struct deciding *d, const struct undo_key *key, const struct plan_names *now)
{
	CLEANUP(plan_names_done) struct plan_names before = names_of(key->before);
	CLEANUP(plan_names_done) struct plan_names after = names_of(key->after);
	struct plan_names list = {0};
	size_t at = 0;

	for (size_t i = 0; i < now->n; i++) {
		if (names_have(&before, now->at[i]) || !names_have(&after, now->at[i]))
			plan_names_add(&list, now->at[i]);
	}
	/* A group that was put in front since keeps its priority. */
	while (at < list.n && !names_have(&before, list.at[at]))
		at++;
	for (size_t i = 0; i < before.n; i++) {
		char *name;

		if (names_have(&list, before.at[i]))
			at = names_find(&list, before.at[i]) + 1;
		if (names_have(&list, before.at[i]) || names_have(&after, before.at[i]))
			continue;
		plan_names_add(&list, before.at[i]);
		name = list.at[list.n - 1];
		memmove(list.at + at + 1, list.at + at, (list.n - 1 - at) * sizeof(*list.at));
		list.at[at++] = name;
	}
	if (!names_agree(&before, &after) && !names_agree(&before, &list))
		keep(d, "groups", "were changed since, and keep their order");
	return list;
}

static bool group_takes_nodes(const struct deciding *d, const char *name)
{
	const struct undo_object *group;
	uint32_t number;

	if (plan_group_check_join(d->db, name, &number, NULL) == 0)
		return true;
	group = d->undo->writing ? NULL : undo_find(d->undo, false, name);
	return group && group->action != UNDO_NOTHING && undo_stage(group) == UNDO_STATIC_GROUPS;
}

static void decide_groups(struct deciding *d, const struct undo_key *key)
{
	CLEANUP(secret_freep) char *text = present_value(d, key->name);
	CLEANUP(plan_names_done) struct plan_names now = names_of(text);
	CLEANUP(plan_names_done) struct plan_names list = {0};
	CLEANUP(buf_done) struct buf result = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	if (text_eq(key->before, key->after) || text_eq(text, key->before))
		return;
	list = text_eq(text, key->after) ? names_of(key->before) : groups_merge(d, key, &now);
	for (size_t i = 0; i < list.n; i++) {
		if (!names_have(&now, list.at[i]) && !group_takes_nodes(d, list.at[i]))
			keep(d, list.at[i], "is no longer a group that takes nodes");
		else if (buf_printf(&result, "%s%s", result.len ? "," : "", list.at[i]) < 0)
			keep(d, list.at[i], "does not fit into the list of groups");
	}
	d->object->groups = xstrdup(buf_cstr(&result));
	edits_add(d->edits, key->name, text, d->object->groups);
}

/* ---- what an undo never does ---- */

/* The object's own edits, and those of the groups that are decided before it, as long as the database may lack them. */
static bool undo_edit(
	bool node, const char *name, const char *attribute, const char **ret, void *arg)
{
	const struct deciding *d = arg;
	const struct undo_object *object = d->object;
	const struct undo_edit *edit = NULL;

	if (node == object->node && text_eq(name, object->name)) {
		edit = edit_find(d, attribute);
	} else if (!d->undo->writing || undo_stage(object) == UNDO_STATIC_GROUPS) {
		const struct undo_object *group = undo_find(d->undo, false, name);

		if (group && (undo_stage(object) != UNDO_STATIC_GROUPS || group < object))
			edit = edits_find(&group->edits, attribute);
	}
	if (edit)
		*ret = edit->to;
	return edit != NULL;
}

/* Returns the value in effect, for secret_free(). A secret is in clear. */
static char *value_in(const struct deciding *d, const struct preview *p, const char *name)
{
	struct preview_origin origin;
	CLEANUP(secret_freep) char *text = preview_text(p, name, &origin);
	CLEANUP(freep)
	char *group = origin.group ? xasprintf(KEY_GROUPS "%s/", origin.group) : NULL;
	char *clear = origin.edited ? NULL : unsealed(d, group ? group : d->prefix, name, text);

	return clear ? clear : TAKE(text);
}

/* The pending profile is guarded first, so the arming is judged by the profile that will be pending. */
static bool is_diskless(const struct deciding *d, const char *name, const char *then)
{
	const struct undo_env *env = &d->undo->env;
	CLEANUP(secret_freep) char *profile = NULL;

	if (text_eq(name, DEPLOYMENT_PENDING))
		return env->is_diskless(then, env->site);
	if (!text_eq(name, APIKEY_ARMED))
		return false;
	profile = value_in(d, &d->after, DEPLOYMENT_PENDING);
	/* A group's nodes may have profiles of their own. They are judged one by one. */
	return (!d->object->node && !*profile) || env->is_diskless(profile, env->site);
}

/* A restore arms only diskless nodes. On another node it writes these values to keep what a group has given it so far. */
static bool is_kept_by_restore(const struct deciding *d, const char *name)
{
	const struct undo_env *env = &d->undo->env;
	CLEANUP(secret_freep) char *profile = value_in(d, &d->present, DEPLOYMENT_PENDING);

	return d->object->restored &&
	       (text_eq(name, DEPLOYMENT_PENDING) || text_eq(name, APIKEY_ARMED)) &&
	       !env->is_diskless(profile, env->site);
}

static const char *objection(
	const struct deciding *d, const char *name, const char *now, const char *then)
{
	const struct comeback comeback = {.way = d->way, .diskless = is_diskless(d, name, then)};

	return comeback_objection(&comeback, name, now, then);
}

static void guard_node(struct deciding *d, const char *name)
{
	const bool profile = text_eq(name, DEPLOYMENT_PENDING);
	struct undo_edit *edit = edit_find(d, name);
	CLEANUP(secret_freep) char *own = present_value(d, name);
	CLEANUP(secret_freep) char *now = value_in(d, &d->present, name);
	CLEANUP(secret_freep) char *then = value_in(d, &d->after, name);
	CLEANUP(secret_freep) char *unedited = NULL;
	const bool inherits_arming = !own && text_eq(name, APIKEY_ARMED);
	const char *why;
	bool overrides;

	if (edit && *now && !*then && is_kept_by_restore(d, name)) {
		edit_drop(d->edits, TAKE(edit));
		secret_free(then);
		then = value_in(d, &d->after, name);
	}
	/* A group may arm a node that is diskless at that moment, and whose own edits then take its profile. */
	if (inherits_arming && d->undo->writing && d->object->armed_by_group)
		*now = '\0';
	why = objection(d, name, now, then);
	if (inherits_arming && !d->undo->writing)
		d->object->armed_by_group = why != NULL;
	if (!why)
		return;
	edit_drop(d->edits, edit);
	unedited = value_in(d, &d->after, name);
	/* The present profile is the mistake, so it does not stay either. */
	overrides = profile ? *unedited != '\0' : objection(d, name, now, unedited) != NULL;
	if (overrides) {
		CLEANUP(secret_freep) char *literal = preview_literal(name, now);

		edits_add(d->edits, name, own, profile || undo_is_secret(name) ? "" : literal);
	}
	if (text_eq(name, APIKEY_ARMED))
		d->object->armed = TAKE(then);
	if (profile)
		d->object->profile = TAKE(then);
	if (!overrides || own) {
		keep(d, name, why);
		return;
	}
	/* The lock is the one attribute that nodeattrib refuses to clear. */
	plan_names_addf(&d->object->kept, "%s from its groups %s, and is overridden (%s)", name,
		why,
		text_eq(name, DEPLOYMENT_LOCK)
			? "to lift it: confetty set /nodes/NODE/deployment/lock lock=unlocked"
			: "to inherit it: nodeattrib -c");
}

static bool has_nodes(const struct deciding *d)
{
	return d->exists && !bitset_empty(db_group_members(d->db, d->number));
}

/* Takes the edit back. The present profile is the mistake, so that is emptied instead. */
static void group_hold(struct deciding *d, struct undo_edit *edit, const char *why)
{
	const bool profile = text_eq(edit->name, DEPLOYMENT_PENDING);

	keep(d, edit->name, why);
	/* A nodedeploy of the group would also reinstall the nodes that have finished. */
	if (profile && edit->to && *edit->to)
		keep(d, edit->to,
			"is the profile for those of its nodes that are still to be deployed");
	if (profile && edit->from && *edit->from && !text_eq(edit->to, "")) {
		secret_free(edit->to);
		edit->to = xstrdup("");
	} else {
		edit_drop(d->edits, edit);
	}
}

static void guard_group(struct deciding *d, const char *name)
{
	CLEANUP(secret_freep) char *now = value_in(d, &d->present, name);
	CLEANUP(secret_freep) char *then = value_in(d, &d->after, name);
	const char *why = objection(d, name, now, then);

	if (why)
		group_hold(d, edit_find(d, name), why);
}

/* An edit may uncover or hide the value of another group, or change what an expression refers to. */
static void guard_nodes_of_group(struct deciding *d)
{
	const struct comeback_group group = {.edited = d->after,
		.brings_expressions = d->undo->state_expressions,
		.way = COMEBACK_UNDO,
		.is_diskless = d->undo->env.is_diskless,
		.site = d->undo->env.site};
	const struct undo_edit *noderange = edit_find(d, "noderange");
	char attribute[ATTRIBUTE_NAME_MAX + 1];
	const char *why;

	/* A group gets a noderange only when its nodes have left. */
	if (noderange && noderange->to && *noderange->to)
		return;
	while (d->edits->n && (why = comeback_group_objection(&group, attribute)))
		group_hold(d, edit_find(d, attribute), why);
}

/* True: a removed node returns in place of a new one of its name, which has no such value to protect. */
static bool replaces_blank(const struct deciding *d, const char *name)
{
	CLEANUP(secret_freep) char *now = NULL;

	if (!d->object->node || !undo_is_replaced(d->object))
		return false;
	now = value_in(d, &d->present, name);
	return !*now;
}

/* False: the edits of the node leave this value as it is, and also its profile, by which its arming is judged. */
static bool may_change(const struct deciding *d, const char *name)
{
	return d->object->groups || d->object->armed_by_group || edit_find(d, name) ||
	       edit_find(d, DEPLOYMENT_PENDING) || d->undo->state_expressions ||
	       db_has_expression(d->db, name) || db_has_expression(d->db, DEPLOYMENT_PENDING);
}

static void guard_object(struct deciding *d)
{
	const struct undo_object *object = d->object;
	const bool returns = !d->exists || (object->begun && object->action == UNDO_CREATE);
	CLEANUP(plan_names_done) struct plan_names groups = names_of(object->groups);

	d->present = (struct preview){.db = d->db, .name = object->name, .group = !object->node};
	d->after = d->present;
	d->after.new_name = object->renames ? object->former : NULL;
	d->after.edit = undo_edit;
	d->after.arg = d;
	d->after.regroups = object->groups != NULL;
	d->after.groups = (const char *const *)groups.at;
	d->after.n_groups = groups.n;
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const char *name = comeback_decisive[i];

		d->way = returns || replaces_blank(d, name) ? COMEBACK_ALONE : COMEBACK_UNDO;
		if (!object->node && edit_find(d, name))
			guard_group(d, name);
		else if (object->node && may_change(d, name))
			guard_node(d, name);
	}
	if (!object->node)
		guard_nodes_of_group(d);
}

/* ---- whole objects ---- */

/* True: the group has nodes that the undo does not take out of it. */
static bool group_keeps_nodes(const struct deciding *d)
{
	uint32_t number;

	if (d->undo->writing || !d->exists)
		return has_nodes(d);
	bitset_foreach (number, db_group_members(d->db, d->number)) {
		const struct undo_object *node =
			undo_find(d->undo, true, db_node_name(d->db, number));
		CLEANUP(plan_names_done)
		struct plan_names list = names_of(node ? node->groups : NULL);

		if (!node || (node->action != UNDO_DELETE &&
				     (!node->groups || names_have(&list, d->object->name))))
			return true;
	}
	return false;
}

static void deletion_on_key(
	const char *path, size_t len UNUSED, int64_t revision UNUSED, bool usable UNUSED, void *arg)
{
	struct deciding *d = arg;
	const char *name = path + strlen(d->prefix);
	CLEANUP(secret_freep) char *now = present_value(d, name);

	if (!is_as_after(d, name, undo_find_key(d->object, name), now))
		keep(d, name, "was changed since");
}

static enum undo_action decide_deletion(struct deciding *d)
{
	db_each_key(d->db, d->prefix, deletion_on_key, d);
	if (d->object->kept.n)
		return keep_all(d, "so it is not removed");
	if (!d->object->node && group_keeps_nodes(d))
		return keep_all(d, "not removed, because it has further nodes");
	return UNDO_DELETE;
}

struct leftover {
	const struct deciding *d;
	bool found;
};

static bool leftover_on_value(const char *name, const struct db_value *value UNUSED, void *arg)
{
	struct leftover *leftover = arg;

	leftover->found = !edit_find(leftover->d, name);
	return !leftover->found;
}

/* Returns why the edits do not fit what others have made of the group; NULL: they do. */
static const char *group_conflict(const struct deciding *d)
{
	const struct undo_edit *noderange = edit_find(d, "noderange");
	struct leftover leftover = {.d = d};

	if (!d->exists || !d->edits->n)
		return NULL;
	if (!noderange && db_group_leaving(d->db, d->number))
		return "it is being removed or renamed";
	if (!noderange)
		return *db_group_noderange(d->db, d->number) ? "it has a noderange now" : NULL;
	if (!noderange->to || !*noderange->to)
		return NULL;
	db_group_each(d->db, d->number, leftover_on_value, &leftover);
	return leftover.found || group_keeps_nodes(d)
		       ? "it has nodes or attributes now, so it can't have a noderange"
		       : NULL;
}

static enum undo_action decide_edits(struct deciding *d)
{
	const struct undo_object *object = d->object;
	const struct undo_key *first = undo_main_key(object),
			      *index = undo_find_key(object, UNDO_INDEX);
	const char *conflict;

	if (first && object->node)
		decide_groups(d, first);
	else if (first)
		decide_value(d, first);
	if (index)
		decide_value(d, index);
	for (const struct undo_key *key = object->keys; key < object->keys + object->n_keys;
		key++) {
		if (key != first && key != index)
			decide_value(d, key);
	}
	guard_object(d);
	conflict = object->node ? NULL : group_conflict(d);
	if (conflict)
		return keep_all(d, conflict);
	if (!d->edits->n)
		return UNDO_NOTHING;
	return d->exists ? UNDO_CHANGE : UNDO_CREATE;
}

/* True: the node of this name has a number that the command knew nothing of. */
static bool is_another_node(const struct deciding *d)
{
	const struct undo_key *index = undo_find_key(d->object, UNDO_INDEX);
	CLEANUP(secret_freep) char *now = index ? present_value(d, UNDO_INDEX) : NULL;

	return now && !text_eq(now, index->before) && !text_eq(now, index->after);
}

static bool is_interrupted(const struct undo_object *object)
{
	for (size_t i = 0; i < object->n_keys; i++) {
		if (object->keys[i].interrupted)
			return true;
	}
	return false;
}

static void decide_rename(struct deciding *d, bool name_is_taken)
{
	struct undo_object *object = d->object;
	const char *leaving = object->node ? NULL : db_group_leaving(d->db, d->number);

	/* A group has both names while an interrupted undo is not repeated. */
	if (!name_is_taken ||
		(leaving && text_eq(text_after(leaving, DB_LEAVING_RENAMED), object->former)))
		object->renames = true;
	else
		plan_names_add(&object->kept, "its former name is in use");
}

static enum undo_action decide_object(struct deciding *d)
{
	const struct undo_object *object = d->object;
	const struct undo_key *key = undo_main_key(object);
	uint32_t other;
	const bool has_former =
		object->former && plan_find_object(d->db, object->node, object->former, &other);

	if (!object->n_keys || (key && !key->before && (!key->after || !d->exists)) ||
		(!d->exists && has_former))
		return UNDO_NOTHING;
	if (is_another_node(d))
		return keep_all(d, "defined again since");
	if (key && key->created && !object->former && is_interrupted(object))
		return keep_all(d, "changed by others in between");
	if (key && !key->before)
		return decide_deletion(d);
	if (!d->exists && (!key || key->after))
		return keep_all(d, "removed or renamed since");
	if (object->number_taken && (!d->exists || undo_is_replaced(object)))
		return keep_all(d, "another node has its " UNDO_INDEX " now");
	if (object->former)
		decide_rename(d, has_former);
	return decide_edits(d);
}

enum undo_action undo_decide(
	struct undo *undo, const struct db *db, struct undo_object *object, struct undo_edits *ret)
{
	CLEANUP(freep)
	char *prefix = xasprintf("%s%s/", object->node ? KEY_NODES : KEY_GROUPS, object->name);
	struct deciding d = {
		.undo = undo, .db = db, .object = object, .edits = ret, .prefix = prefix};
	enum undo_action action;

	d.exists = plan_find_object(db, object->node, object->name, &d.number);
	object->renames = false;
	free(TAKE(object->armed));
	free(TAKE(object->groups));
	free(TAKE(object->profile));
	plan_names_done(&object->kept);
	undo_edits_done(&object->edits);
	action = decide_object(&d);
	object->space = 0;
	for (size_t i = 0; i < ret->n; i++) {
		const struct undo_edit *edit = &ret->at[i];

		if (undo_stage(object) == UNDO_STATIC_GROUPS)
			edits_add(&object->edits, edit->name, edit->from, edit->to);
		if (edit->to)
			object->space += plan_value_space(strlen(prefix) + strlen(edit->name),
				strlen(edit->to),
				undo_is_secret(edit->name) ? PLAN_SEAL : PLAN_CLEAR_TEXT);
	}
	return action;
}
