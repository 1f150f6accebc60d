#include "config.h"
#include "plan/undo.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "plan/backup.h"
#include "plan/undo_object.h"

#define SLICE 64 /* objects in one call of undo_check() */

/* ---- objects ---- */

struct undo_object *undo_find(struct undo *undo, bool node, const char *name)
{
	CLEANUP(freep) char *prefix = xasprintf("%s%s", node ? KEY_NODES : KEY_GROUPS, name);
	uint32_t number;

	return noderange_list_find(&undo->prefixes, prefix, strlen(prefix), &number)
		       ? &undo->objects[number]
		       : NULL;
}

struct undo_key *undo_find_key(const struct undo_object *object, const char *name)
{
	for (size_t i = 0; i < object->n_keys; i++) {
		if (text_eq(object->keys[i].name, name))
			return &object->keys[i];
	}
	return NULL;
}

struct undo_key *undo_main_key(const struct undo_object *object)
{
	/* This group exists without its key. */
	if (!object->node && text_eq(object->name, DB_EVERYTHING))
		return NULL;
	return undo_find_key(object, object->node ? "groups" : "noderange");
}

enum undo_stage undo_stage(const struct undo_object *object)
{
	const struct undo_key *key = undo_main_key(object);

	if (object->node)
		return UNDO_NODES;
	return !key || text_eq(key->before, "") ? UNDO_STATIC_GROUPS : UNDO_OTHER_GROUPS;
}

bool undo_is_secret(const char *attribute)
{
	const struct attribute *row = attribute_find(attribute);

	return row && row->kind == ATTRIBUTE_SECRET;
}

static const char *object_kind(const struct undo_object *object)
{
	return object->node ? "node" : "group";
}

static bool object_was_removed(const struct undo_object *object)
{
	const struct undo_key *key = undo_main_key(object);

	return key && key->before && !key->after;
}

static bool object_was_created(const struct undo_object *object)
{
	const struct undo_key *key = undo_main_key(object);

	return key && !key->before && key->after;
}

bool undo_is_replaced(const struct undo_object *object)
{
	const struct undo_key *index = undo_find_key(object, UNDO_INDEX);

	return index && index->before && index->after && !text_eq(index->before, index->after);
}

static struct undo_key *object_key(struct undo_object *object, const char *name)
{
	struct undo_key *key = undo_find_key(object, name);

	if (key)
		return key;
	object->keys = xgrow(object->keys, object->n_keys, sizeof(*object->keys));
	key = &object->keys[object->n_keys++];
	*key = (struct undo_key){.name = xstrdup(name)};
	return key;
}

static void object_drop_keys(struct undo_object *object)
{
	while (object->n_keys > 0) {
		struct undo_key *key = &object->keys[--object->n_keys];

		free(key->name);
		secret_free(key->before);
		secret_free(key->after);
	}
	free(TAKE(object->keys));
}

/* ---- filling ---- */

/* Returns the value as it is compared, for secret_free(). A secret that can't be opened stays sealed. */
static char *undo_read(const struct undo *undo, const char *key, const char *name,
	const char *value, bool *ret_unreadable)
{
	const bool sealed = value && *value && undo_is_secret(name);
	char *clear = sealed ? undo->env.unseal(key, value, undo->env.arg) : NULL;

	*ret_unreadable = sealed && !clear;
	return clear ? clear : xstrdup_null(value);
}

static struct undo_object *undo_object_of(struct undo *undo, const char *key, size_t len)
{
	const char *name = strchr(key, '/') + 1;
	const size_t n = undo->prefixes.n;
	uint32_t number;

	if (noderange_list_add(&undo->prefixes, key, len, &number) < 0)
		return NULL;
	if (number == n) {
		undo->objects = xgrow(undo->objects, n, sizeof(*undo->objects));
		undo->objects[n] =
			(struct undo_object){.name = xstrndup(name, (size_t)(key + len - name)),
				.node = text_starts(key, KEY_NODES)};
	}
	return &undo->objects[number];
}

int undo_add(struct undo *undo, const struct undo_write *write)
{
	const char *key = write->key, *before = write->before, *after = write->after;
	const char *slash = strchr(strchr(key, '/') + 1, '/');
	CLEANUP(secret_freep) char *former = NULL;
	struct undo_object *object;
	struct undo_key *k;
	bool unreadable;

	if (!slash)
		return 0;
	object = undo_object_of(undo, key, (size_t)(slash - key));
	if (!object)
		return -E2BIG;
	k = object_key(object, slash + 1);
	former = undo_read(undo, key, k->name, before, &unreadable);
	/* What somebody else has written between two writes of the command is the value to go back to. */
	if (!k->revision || !text_eq(former, k->after)) {
		secret_free(k->before);
		k->before = TAKE(former);
		k->unreadable = unreadable;
		k->interrupted = k->revision != 0 && !undo->env.repeated;
		k->created |= !k->revision && !before;
	}
	secret_free(k->after);
	k->after = undo_read(undo, key, k->name, after, &unreadable);
	k->revision = write->revision;
	object->restored |= write->restores;
	if (before && *before &&
		(text_eq(k->name, DEPLOYMENT_PENDING) || text_eq(k->name, APIKEY_ARMED)))
		undo->has_profiles = true;
	if (before && strchr(before, '{') && comeback_is_state(k->name))
		undo->state_expressions = true;
	if (k != undo_main_key(object))
		return 0;
	if (!before != !after) {
		if (object->came_or_went)
			undo->reused_at = write->revision;
		object->came_or_went = true;
	}
	if (object->node)
		return 0;
	if (after && text_starts(after, DB_LEAVING_RENAMED) && !object->successor)
		object->successor = xstrdup(after + strlen(DB_LEAVING_RENAMED));
	/* The command has completed one that was interrupted. */
	if (k->before && text_starts(k->before, DB_LEAVING))
		*k->before = '\0';
	return 0;
}

bool undo_has_profiles(const struct undo *undo)
{
	return undo->has_profiles;
}

/* ---- renames ---- */

/*
 * In etcd a rename is a removal and a creation. Taking both back would lose what was changed since, so the two become one
 * object with the new name, which gets its former name last.
 */

static void object_merge(struct undo_object *created, struct undo_object *removed)
{
	for (size_t i = 0; i < removed->n_keys; i++) {
		struct undo_key *from = &removed->keys[i], *to = object_key(created, from->name);

		secret_free(to->before);
		to->before = from->unreadable ? xstrdup_null(to->after) : TAKE(from->before);
	}
	object_drop_keys(removed);
	created->former = removed->name;
}

static void pass_note_removal(
	struct undo *undo, const struct db *db UNUSED, struct undo_object *object)
{
	struct undo_object *successor =
		object->successor ? undo_find(undo, false, object->successor) : NULL;
	const struct undo_key *index = undo_find_key(object, UNDO_INDEX);
	uint32_t number;

	if (!object_was_removed(object) && !undo_is_replaced(object))
		return;
	if (successor && object_was_created(successor)) {
		object_merge(successor, object);
	} else if (object->node && index && index->before) {
		undo->numbered = xgrow(undo->numbered, undo->numbers.n, sizeof(*undo->numbered));
		if (noderange_list_add(
			    &undo->numbers, index->before, strlen(index->before), &number) == 0)
			undo->numbered[number] = (uint32_t)(object - undo->objects);
	}
}

/* The node that the command has removed with this id.index; NULL: none. */
static struct undo_object *undo_find_numbered(struct undo *undo, const char *index)
{
	uint32_t number;

	if (!index || !noderange_list_find(&undo->numbers, index, strlen(index), &number))
		return NULL;
	return &undo->objects[undo->numbered[number]];
}

/* Gives the renamed groups in a former list their present names. */
static void undo_translate_groups(struct undo *undo, struct undo_key *key)
{
	CLEANUP(plan_names_done) struct plan_names names = {0};
	CLEANUP(buf_done) struct buf list = BUF_INIT(4 * ATTRIBUTE_VALUE_MAX);
	bool any = false;

	plan_names_split(&names, key->before);
	for (size_t i = 0; i < names.n; i++) {
		const struct undo_object *group = undo_find(undo, false, names.at[i]);
		const bool renamed = group && group->successor && !group->n_keys;

		any |= renamed;
		if (buf_printf(&list, "%s%s", i ? "," : "",
			    renamed ? group->successor : names.at[i]) < 0)
			return;
	}
	if (!any)
		return;
	secret_free(key->before);
	key->before = buf_take(&list);
}

static void pass_pair_nodes(
	struct undo *undo, const struct db *db UNUSED, struct undo_object *object)
{
	const struct undo_key *index = undo_find_key(object, UNDO_INDEX);
	struct undo_object *removed = index ? undo_find_numbered(undo, index->after) : NULL;
	struct undo_key *groups;

	if (!object->node)
		return;
	if (removed && object_was_removed(removed) && object_was_created(object) &&
		!object->restored)
		object_merge(object, removed);
	groups = undo_main_key(object);
	if (groups && groups->before)
		undo_translate_groups(undo, groups);
}

int64_t undo_tangled_at(const struct undo *undo)
{
	for (size_t i = 0; undo->reused_at && i < undo->prefixes.n; i++) {
		const struct undo_object *object = &undo->objects[i];

		if (object->former || object->successor || object->number_taken)
			return undo->reused_at;
	}
	return 0;
}

bool undo_next_rename(
	const struct undo *undo, size_t *at, const char **ret_from, const char **ret_to)
{
	while (*at < undo->prefixes.n) {
		const struct undo_object *object = &undo->objects[(*at)++];

		if (!object->node && object->renames) {
			*ret_from = object->name;
			*ret_to = object->former;
			return true;
		}
	}
	return false;
}

/* ---- the check ---- */

/* True: a restore has given the node its number, and the undo takes that back. */
static bool undo_frees_number(struct undo *undo, const struct db *db, const char *name)
{
	CLEANUP(undo_edits_done) struct undo_edits edits = {0};
	struct undo_object *object = undo_find(undo, true, name);

	if (!object || !object->restored)
		return false;
	if (undo_decide(undo, db, object, &edits) == UNDO_DELETE)
		return true;
	for (size_t i = 0; i < edits.n; i++) {
		if (text_eq(edits.at[i].name, UNDO_INDEX))
			return true;
	}
	return false;
}

/* Returns the node that is to get the number of this one of the database; NULL: none. */
static struct undo_object *undo_find_claimant(struct undo *undo, const struct db *db, uint32_t node)
{
	struct undo_object *claimant;
	struct db_value index;

	db_node_own(db, node, UNDO_INDEX, &index);
	claimant = undo_find_numbered(undo, index.text);
	return claimant && !text_eq(claimant->name, db_node_name(db, node)) ? claimant : NULL;
}

/* A removed node may be back under another name, by a restore and a rename. False: all nodes were read. */
static bool undo_find_taken_numbers(struct undo *undo, const struct db *db)
{
	uint32_t node;

	for (unsigned i = 0; i < 4 * SLICE; i++) {
		struct undo_object *claimant;

		if (!undo->numbers.n || !bitset_next(db_nodes(db), (uint32_t)undo->at, &node))
			return false;
		undo->at = (size_t)node + 1;
		claimant = undo_find_claimant(undo, db, node);
		if (!claimant || undo_frees_number(undo, db, db_node_name(db, node)))
			continue;
		/* A node that can't get its former number keeps the present one, which may be the former one of a third. */
		while (claimant && !claimant->number_taken) {
			claimant->number_taken = true;
			if (!db_node_find(db, claimant->name, &node))
				break;
			claimant = undo_find_claimant(undo, db, node);
		}
	}
	return true;
}

static void undo_report_change(
	const struct undo *undo, const struct undo_object *object, char *text)
{
	undo->env.preview(object_kind(object), object->name, text, undo->env.arg);
	free(text);
}

static void pass_preview(struct undo *undo, const struct db *db, struct undo_object *object)
{
	CLEANUP(undo_edits_done) struct undo_edits edits = {0};

	object->action = undo_decide(undo, db, object, &edits);
	if (object->action == UNDO_CREATE)
		undo_report_change(undo, object, xstrdup(BACKUP_CREATED));
	if (object->action == UNDO_DELETE)
		undo_report_change(undo, object, xstrdup(BACKUP_DELETED));
	for (size_t i = 0; i < edits.n && object->action == UNDO_CHANGE; i++)
		undo_report_change(undo, object,
			backup_describe_change(edits.at[i].name, edits.at[i].from, edits.at[i].to));
	if (object->renames)
		undo_report_change(
			undo, object, xasprintf("name: %s -> %s", object->name, object->former));
}

#define ANY_STAGE (-1)

static const struct {
	void (*visit)(struct undo *undo, const struct db *db,
		struct undo_object *object); /* NULL: undo_find_taken_numbers() */
	int stage;
} passes[] = {
	{pass_note_removal, ANY_STAGE},
	{pass_pair_nodes, ANY_STAGE},
	{NULL},
	{pass_preview, UNDO_STATIC_GROUPS},
	{pass_preview, UNDO_NODES},
	{pass_preview, UNDO_OTHER_GROUPS},
};

/* False: the pass is complete. */
static bool undo_continue_pass(struct undo *undo, const struct db *db)
{
	const int stage = passes[undo->pass].stage;

	if (!passes[undo->pass].visit)
		return undo_find_taken_numbers(undo, db);
	for (size_t end = MIN(undo->at + SLICE, undo->prefixes.n); undo->at < end; undo->at++) {
		struct undo_object *object = &undo->objects[undo->at];

		if (stage == ANY_STAGE || stage == (int)undo_stage(object))
			passes[undo->pass].visit(undo, db, object);
	}
	return undo->at < undo->prefixes.n;
}

bool undo_check(struct undo *undo, const struct db *db)
{
	if (undo->pass < ARRAY_SIZE(passes) && !undo_continue_pass(undo, db)) {
		undo->pass++;
		undo->at = 0;
	}
	return undo->pass < ARRAY_SIZE(passes);
}

/* ---- results ---- */

size_t undo_count(const struct undo *undo, bool node, enum undo_action action)
{
	size_t n = 0;

	for (size_t i = 0; i < undo->prefixes.n; i++) {
		const struct undo_object *object = &undo->objects[i];

		if (object->node == node &&
			(object->renames ? UNDO_CHANGE : object->action) == action)
			n++;
	}
	return n;
}

bool undo_next_kept(const struct undo *undo, size_t *at, undo_report_fn *fn, void *arg)
{
	const struct undo_object *object;

	if (*at == undo->prefixes.n)
		return false;
	object = &undo->objects[(*at)++];
	for (size_t i = 0; i < object->kept.n; i++)
		fn(object_kind(object), object->name, object->kept.at[i], arg);
	return true;
}

void undo_each_deployment(
	const struct undo *undo, void (*fn)(const char *command, void *arg), void *arg)
{
	CLEANUP(comeback_held_done) struct comeback_held held = {0};

	for (size_t i = 0; i < undo->prefixes.n; i++) {
		const struct undo_object *node = &undo->objects[i];

		if (node->profile)
			comeback_hold(&held, node->renames ? node->former : node->name,
				node->profile, node->armed ? node->armed : "");
	}
	comeback_each_command(&held, fn, arg);
}

/* ---- life ---- */

struct undo *undo_new(const struct undo_env *env)
{
	struct undo *undo = xcalloc(1, sizeof(*undo));

	undo->env = *env;
	undo->users = 1;
	return undo;
}

void undo_release(struct undo *undo)
{
	if (!undo || --undo->users > 0)
		return;
	for (size_t i = 0; i < undo->prefixes.n; i++) {
		struct undo_object *object = &undo->objects[i];

		object_drop_keys(object);
		plan_names_done(&object->kept);
		undo_edits_done(&object->edits);
		free(object->groups);
		free(object->profile);
		free(object->armed);
		free(object->successor);
		free(object->name);
	}
	noderange_list_done(&undo->prefixes);
	noderange_list_done(&undo->numbers);
	free(undo->numbered);
	free(undo->objects);
	free(undo);
}

void undo_free(struct undo *undo)
{
	if (undo)
		undo->env = (struct undo_env){0};
	undo_release(undo);
}
