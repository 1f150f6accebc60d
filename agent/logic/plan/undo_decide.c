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
	enum comeback_way way; /* of the attribute that is being guarded */
};

/* ---- values ---- */

/* Returns a value of the object with this prefix in the form of struct undo_key, for secret_free(). */
static char *comparable_value(const struct deciding *d, const char *prefix, const char *name,
	const struct db_value *value)
{
	char *clear = NULL;

	if (value->len && undo_is_secret(name)) {
		CLEANUP(freep) char *key = xasprintf("%s%s", prefix, name);

		clear = d->undo->env.unseal(key, value->text, d->undo->env.arg);
	}
	return clear ? clear : plan_raw_string(name, value);
}

/* Returns the object's own value in that form; NULL: it has none. */
static char *present_value(const struct deciding *d, const char *name)
{
	struct db_value value;

	if (!d->exists || !plan_own_value(d->db, d->object->node, d->number, name, &value))
		return NULL;
	return comparable_value(d, d->prefix, name, &value);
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

static struct undo_edit *edit_find(const struct deciding *d, const char *name)
{
	for (size_t i = 0; i < d->edits->n; i++) {
		if (text_eq(d->edits->at[i].name, name))
			return &d->edits->at[i];
	}
	return NULL;
}

static void edit_add(struct deciding *d, const char *name, const char *from, const char *to)
{
	struct undo_edits *edits = d->edits;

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
		edit_add(d, key->name, now, key->before);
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
	edit_add(d, key->name, text, d->object->groups);
}

/* ---- what an undo never does ---- */

/* Returns the node's value in effect, for secret_free(). groups NULL: those that it has now. */
static char *effective_value(
	const struct deciding *d, const char *name, const char *own, const char *groups)
{
	CLEANUP(secret_freep) char *present = groups ? NULL : present_value(d, "groups");
	CLEANUP(plan_names_done) struct plan_names list = names_of(groups ? groups : present);

	if (own || (!groups && !present))
		return xstrdup(own ? own : "");
	for (size_t i = 0; i <= list.n; i++) {
		struct db_value value;
		uint32_t group;

		if (db_group_find(d->db, i < list.n ? list.at[i] : DB_EVERYTHING, &group) &&
			db_group_own(d->db, group, name, &value)) {
			CLEANUP(freep)
			char *prefix = xasprintf(KEY_GROUPS "%s/", db_group_name(d->db, group));

			return comparable_value(d, prefix, name, &value);
		}
	}
	return xstrdup("");
}

/* Returns the pending profile as the edits leave it, for secret_free(). A group has only its own. */
static char *profile_after(const struct deciding *d)
{
	const struct undo_edit *edit = edit_find(d, DEPLOYMENT_PENDING);
	CLEANUP(secret_freep) char *own = present_value(d, DEPLOYMENT_PENDING);
	const char *text = edit ? edit->to : own;

	if (d->object->node)
		return effective_value(d, DEPLOYMENT_PENDING, text, d->object->groups);
	return xstrdup(text ? text : "");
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
	profile = profile_after(d);
	if (d->object->node)
		return env->is_diskless(profile, env->site);
	return comeback_group_is_diskless(
		d->db, d->object->name, profile, env->is_diskless, env->site);
}

/* A restore arms only diskless nodes. On another node it writes these values to keep what a group has given it so far. */
static bool is_kept_by_restore(const struct deciding *d, const char *name)
{
	const struct undo_env *env = &d->undo->env;
	CLEANUP(secret_freep) char *own = present_value(d, DEPLOYMENT_PENDING);
	CLEANUP(secret_freep) char *profile = effective_value(d, DEPLOYMENT_PENDING, own, NULL);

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
	const char *groups = d->object->groups;
	const bool profile = text_eq(name, DEPLOYMENT_PENDING);
	struct undo_edit *edit = edit_find(d, name);
	CLEANUP(secret_freep) char *own = present_value(d, name);
	CLEANUP(secret_freep) char *now = effective_value(d, name, own, NULL);
	CLEANUP(secret_freep) char *then = effective_value(d, name, edit ? edit->to : own, groups);
	CLEANUP(secret_freep) char *unedited = NULL;
	const char *why = objection(d, name, now, then);
	bool overrides;

	if (edit && *now && !*then && is_kept_by_restore(d, name)) {
		edit_drop(d->edits, edit);
		return;
	}
	if (!why)
		return;
	edit_drop(d->edits, edit);
	unedited = effective_value(d, name, own, groups);
	/* The present profile is the mistake, so it does not stay either. */
	overrides = profile ? *unedited != '\0' : objection(d, name, now, unedited) != NULL;
	if (overrides)
		edit_add(d, name, own, profile || undo_is_secret(name) ? "" : now);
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

/* The edit may uncover or hide the value of another group. Returns the objection to that, and what nodes would get. */
static const char *guard_other_groups(
	const struct deciding *d, const struct undo_edit *edit, const char **ret_then)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	const size_t n = has_nodes(d) ? db_groups_sorted(d->db, &groups) : 0;

	for (size_t i = 0; i < n; i++) {
		CLEANUP(bitset_done) struct bitset both = BITSET_INIT;
		struct db_value other;
		const char *why;

		if (groups[i] == d->number || !db_group_own(d->db, groups[i], edit->name, &other))
			continue;
		bitset_copy(&both, db_group_members(d->db, groups[i]));
		bitset_intersect(&both, db_group_members(d->db, d->number));
		if (bitset_empty(&both))
			continue;
		*ret_then = edit->to ? edit->to : other.text;
		why = objection(d, edit->name, edit->from ? edit->from : other.text, *ret_then);
		if (why)
			return why;
	}
	return NULL;
}

static void guard_group(struct deciding *d, const char *name)
{
	const bool profile = text_eq(name, DEPLOYMENT_PENDING);
	struct undo_edit *edit = edit_find(d, name);
	const char *now, *then, *why;

	if (!edit)
		return;
	now = edit->from ? edit->from : "";
	then = edit->to ? edit->to : "";
	why = objection(d, name, now, then);
	if (!why)
		why = guard_other_groups(d, edit, &then);
	if (!why)
		return;
	keep(d, name, why);
	/* A nodedeploy of the group would also reinstall the nodes that have finished. */
	if (profile)
		keep(d, then,
			"is the profile for those of its nodes that are still to be deployed");
	if (profile && *now) {
		secret_free(edit->to);
		edit->to = xstrdup("");
	} else {
		edit_drop(d->edits, edit);
	}
}

/* True: a removed node returns in place of a new one of its name, which has no such value to protect. */
static bool replaces_blank(const struct deciding *d, const char *name)
{
	CLEANUP(secret_freep) char *own = NULL;
	CLEANUP(secret_freep) char *now = NULL;

	if (!d->object->node || !undo_is_replaced(d->object))
		return false;
	own = present_value(d, name);
	now = effective_value(d, name, own, NULL);
	return !*now;
}

static void guard_object(struct deciding *d)
{
	const struct undo_object *object = d->object;
	const bool returns = !d->exists || (object->begun && object->action == UNDO_CREATE);

	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const char *name = comeback_decisive[i];

		d->way = returns || replaces_blank(d, name) ? COMEBACK_ALONE : COMEBACK_UNDO;
		if (!object->node)
			guard_group(d, name);
		else if (object->groups || edit_find(d, name))
			guard_node(d, name);
	}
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
	action = decide_object(&d);
	object->space = 0;
	for (size_t i = 0; i < ret->n; i++) {
		const struct undo_edit *edit = &ret->at[i];

		if (edit->to)
			object->space += plan_value_space(strlen(prefix) + strlen(edit->name),
				strlen(edit->to),
				undo_is_secret(edit->name) ? PLAN_SEAL : PLAN_CLEAR_TEXT);
	}
	return action;
}
