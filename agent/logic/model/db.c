/*
 * Puts and deletes of raw keys. Each key is parsed and its value checked, then it becomes an item
 * of its node or group. A key that can't be used is recorded with the reason, which
 * never quotes a value that may be a secret.
 */
#include "config.h"
#include "model/db.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "expression/expression.h"
#include "expression/former_name.h"
#include "model/db_private.h"
#include "model/keys.h"

/* Stands for a noderange that can't be used: the group stays dynamic, and using it fails. */
#define UNUSABLE_NODERANGE "#"
#define SEALED		   "sealed:1:"

/*
 * Nodes and groups are created and removed: a node with its `groups` key, a group with its
 * `noderange` key. Also here: items, and the interned names and texts that they share.
 */

uint64_t db_hash(const struct db *db, const char *text, size_t len)
{
	return hash_bytes(&db->key, text, len);
}

/* ---- names and texts ---- */

static struct db_name *name_of_hash(const struct db *db, const char *name, uint64_t hash)
{
	struct table_link *link = table_first(&db->names, hash);

	for (; link; link = table_next(link)) {
		struct db_name *found = table_entry(link, struct db_name, link);

		if (strcmp(found->text, name) == 0)
			return found;
	}
	return NULL;
}

struct db_name *db_name_find(const struct db *db, const char *name)
{
	return name_of_hash(db, name, db_hash(db, name, strlen(name)));
}

/* Adds a use; NULL: no attribute can have this name. */
static struct db_name *db_name_use(struct db *db, const char *name)
{
	size_t len = strlen(name);
	uint64_t hash = db_hash(db, name, len);
	struct db_name *use = name_of_hash(db, name, hash);
	const struct attribute *row;

	if (!use) {
		row = attribute_find(name);
		if (!row)
			return NULL;
		use = xcalloc(1, sizeof(*use) + len + 1);
		use->row = row;
		memcpy(use->text, name, len);
		table_add(&db->names, &use->link, hash);
		if (former_name_meaning(db->catalog, name))
			db->n_former_names++;
	}
	use->refs++;
	return use;
}

static void db_name_drop(struct db *db, struct db_name *name)
{
	if (--name->refs > 0)
		return;
	if (former_name_meaning(db->catalog, name->text))
		db->n_former_names--;
	table_remove(&db->names, &name->link);
	free(name);
}

static struct db_text *db_text_use(struct db *db, const char *text, size_t len)
{
	uint64_t hash = db_hash(db, text, len);
	struct table_link *link = table_first(&db->texts, hash);
	struct db_text *use;

	for (; link; link = table_next(link)) {
		use = table_entry(link, struct db_text, link);
		if (use->len == len && memcmp(use->text, text, len) == 0) {
			use->refs++;
			return use;
		}
	}
	use = xmalloc(sizeof(*use) + len + 1);
	use->refs = 1;
	use->len = (uint32_t)len;
	memcpy(use->text, text, len);
	use->text[len] = '\0';
	table_add(&db->texts, &use->link, hash);
	return use;
}

static void db_text_drop(struct db *db, struct db_text *text)
{
	if (--text->refs > 0)
		return;
	table_remove(&db->texts, &text->link);
	free(text);
}

/* ---- items ---- */

/* The index of the item with that name, or the one where it would be inserted. */
static uint32_t item_index(const struct db_object *object, const struct db_name *name, bool *found)
{
	uint32_t low = 0, high = object->n_items;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		const struct db_name *there = object->items[middle].name;
		int order = there == name ? 0 : strcmp(there->text, name->text);

		if (order == 0) {
			*found = true;
			return middle;
		}
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*found = false;
	return low;
}

struct db_item *db_item_find(const struct db_object *object, const struct db_name *name)
{
	bool found;
	uint32_t at = item_index(object, name, &found);

	return found ? &object->items[at] : NULL;
}

/* The item of that name; where there was none, a new one with name NULL, to be filled by the
 * caller. */
static struct db_item *db_item_add(
	struct db *db, struct db_object *object, const struct db_name *name)
{
	bool found;
	uint32_t at = item_index(object, name, &found);

	if (found)
		return &object->items[at];
	if (object->n_items == object->room) {
		object->room += object->room < 8 ? 4 : object->room / 2;
		object->items = xrealloc(object->items, object->room, sizeof(*object->items));
	}
	memmove(object->items + at + 1, object->items + at,
		(object->n_items - at) * sizeof(*object->items));
	object->items[at] = (struct db_item){.name = NULL};
	object->n_items++;
	db->n_items++;
	db->n_orphans += !object->exists;
	return &object->items[at];
}

static void db_item_remove(struct db *db, struct db_object *object, struct db_item *item)
{
	uint32_t at = (uint32_t)(item - object->items);

	item->name->expressions -= item->kind == DB_EXPRESSION;
	db_name_drop(db, item->name);
	db_text_drop(db, item->text);
	object->n_items--;
	db->n_items--;
	db->n_orphans -= !object->exists;
	memmove(item, item + 1, (object->n_items - at) * sizeof(*item));
}

/* ---- objects ---- */

static struct db_object *object_find(
	const struct table *table, const char *name, size_t len, uint64_t hash)
{
	struct table_link *link = table_first(table, hash);

	for (; link; link = table_next(link)) {
		struct db_object *object = table_entry(link, struct db_object, link);

		if (strncmp(object->name, name, len) == 0 && object->name[len] == '\0')
			return object;
	}
	return NULL;
}

struct db_object *db_object_find(const struct db *db, bool of_group, const char *name, size_t len)
{
	return object_find(of_group ? &db->groups_by_name : &db->nodes_by_name, name, len,
		db_hash(db, name, len));
}

/* The node or group of that name. Where there is none, one is allocated, of which the object is the first part. */
static struct db_object *db_object_get(struct db *db, bool of_group, const char *name, size_t len)
{
	struct table *table = of_group ? &db->groups_by_name : &db->nodes_by_name;
	uint64_t hash = db_hash(db, name, len);
	struct db_object *object = object_find(table, name, len, hash);

	if (!object) {
		object = xcalloc(1, of_group ? sizeof(struct db_group) : sizeof(struct db_node));
		object->name = xstrndup(name, len);
		table_add(table, &object->link, hash);
	}
	return object;
}

static void db_node_free(struct db_node *node)
{
	free(node->object.items);
	free(node->object.name);
	free(node->groups);
	free(node->numbers);
	free(node);
}

static void db_group_free(struct db_group *group)
{
	free(group->object.items);
	free(group->object.name);
	bitset_done(&group->members);
	free(group);
}

/* Frees the object if it does not exist and no key or node refers to it any more. */
static void db_node_free_if_unused(struct db *db, struct db_node *node)
{
	if (node->object.exists || node->object.n_items > 0)
		return;
	table_remove(&db->nodes_by_name, &node->object.link);
	db_node_free(node);
}

static void db_group_free_if_unused(struct db *db, struct db_group *group)
{
	if (group->object.exists || group->object.n_items > 0 || group->listed > 0)
		return;
	table_remove(&db->groups_by_name, &group->object.link);
	db_group_free(group);
}

/* The object exists from now on. False: there are too many. */
static bool db_number_assign(struct db *db, struct db_numbers *numbers, struct db_object *object)
{
	if (numbers->n_unused > 0) {
		object->number = numbers->unused[--numbers->n_unused];
	} else if (numbers->end >= DB_OBJECTS_MAX) {
		return false;
	} else {
		if (numbers->end == numbers->room) {
			numbers->room = numbers->room ? 2 * numbers->room : 64;
			numbers->at = xrealloc(numbers->at, numbers->room, sizeof(*numbers->at));
			numbers->unused =
				xrealloc(numbers->unused, numbers->room, sizeof(*numbers->unused));
		}
		object->number = numbers->end++;
	}
	numbers->at[object->number] = object;
	object->numbered = numbers->gone;
	object->exists = true;
	db->n_orphans -= object->n_items;
	return true;
}

/* The object does not exist any more; its number may be given to another one. */
static void db_number_release(struct db *db, struct db_numbers *numbers, struct db_object *object)
{
	db_references_forget(db, numbers == &db->groups, object);
	numbers->at[object->number] = NULL;
	numbers->gone++;
	numbers->unused[numbers->n_unused++] = object->number;
	object->exists = false;
	db->n_orphans += object->n_items;
}

/* ---- membership ---- */

/* Each group counts once: those that were added since db->mark changed carry that mark. */
static void db_node_join(
	struct db *db, struct db_node *node, struct db_group *group, uint32_t *room)
{
	if (group->mark == db->mark)
		return;
	group->mark = db->mark;
	if (node->n_groups == *room) {
		*room = *room ? 2 * *room : 4;
		node->groups = xrealloc(node->groups, *room, sizeof(struct db_group *));
	}
	node->groups[node->n_groups++] = group;
	group->listed++;
	bitset_add(&group->members, node->object.number);
}

/* NULL: a group may have that name. Else a new text that says why not. */
static char *db_check_group_name(const char *name, size_t len)
{
	char copy[ATTRIBUTE_NAME_MAX + 2];
	struct err err;

	len = MIN(len, sizeof(copy) - 1);
	memcpy(copy, name, len);
	copy[len] = '\0';
	if (name_object_check(copy, "group", &err) == 0)
		return NULL;
	return xasprintf("%s; the group is ignored", err.text);
}

static void db_node_join_all(struct db *db, struct db_node *node, const char *list, char **why)
{
	uint32_t room = 0;

	for (const char *at = list;;) {
		size_t len;
		char *wrong;

		at += strspn(at, " \t\n,");
		if (!*at)
			break;
		len = strcspn(at, ",");
		while (at[len - 1] == ' ' || at[len - 1] == '\t' || at[len - 1] == '\n')
			len--;
		wrong = db_check_group_name(at, len);
		if (!wrong)
			db_node_join(
				db, node, db_group_of(db_object_get(db, true, at, len)), &room);
		else if (!*why)
			*why = TAKE(wrong);
		free(wrong);
		at += len;
	}
	db_node_join(db, node, db->everything, &room);
	node->groups = xrealloc(node->groups, node->n_groups, sizeof(struct db_group *));
}

/* Sets the node's list of groups; NULL: its `groups` key is gone. *why becomes a new text where a
 * name in the list is no group name. */
static void db_node_set_groups(struct db *db, struct db_node *node, const char *list, char **why)
{
	struct db_group **before = TAKE(node->groups);
	uint32_t n_before = node->n_groups;

	node->n_groups = 0;
	node->numbers_epoch = 0;
	db->mark++;
	if (list && !node->object.exists && db_number_assign(db, &db->nodes, &node->object)) {
		bitset_add(&db->all, node->object.number);
		db_order_changed(db, node->object.number);
	}
	if (list && node->object.exists)
		db_node_join_all(db, node, list, why);
	else if (list)
		*why = xasprintf("there are more than %u nodes", DB_OBJECTS_MAX);
	for (uint32_t i = 0; i < n_before; i++) {
		if (before[i]->mark != db->mark)
			bitset_remove(&before[i]->members, node->object.number);
		before[i]->listed--;
		db_group_free_if_unused(db, before[i]);
	}
	free(before);
	db_touch_node(db, node, NULL);
	if (list) {
		db_managed_node_changed(db, node, NULL);
	} else if (node->object.exists) {
		db_managed_node_gone(db, node);
		bitset_remove(&db->all, node->object.number);
		db_order_changed(db, node->object.number);
		db_number_release(db, &db->nodes, &node->object);
	}
}

/* Sets the group's noderange; NULL: its `noderange` key is gone. */
static void db_group_set_noderange(struct db *db, struct db_group *group, const char *noderange)
{
	struct db_object *object = &group->object;

	/* Before and after, because it has a number at only one of these times if it is created or deleted. */
	db_touch_group(db, group, db->noderange_name);
	if (!group->everything) {
		if (object->exists)
			bitset_remove(&db->leaving, object->number);
		if (noderange && !object->exists && db_number_assign(db, &db->groups, object))
			db->groups_epoch++;
		if (!noderange && object->exists) {
			db_number_release(db, &db->groups, object);
			db->groups_epoch++;
		}
		group->leaving = noderange && text_starts(noderange, DB_LEAVING);
		group->dynamic = noderange && *noderange && !group->leaving;
		if (object->exists && group->leaving)
			bitset_add(&db->leaving, object->number);
	}
	db_touch_group(db, group, db->noderange_name);
	db->group_changes++;
	db_managed_group_changed(db, group, NULL);
}

/* ---- invalid keys ---- */

/*
 * Keys that can't be used, each with its revision and the reason. Attributes of a node or group
 * that does not exist are not in this table: they are items already, and count once it exists.
 * Until then they are reported as invalid, too.
 */

static struct db_invalid *db_invalid_find(const struct db *db, const char *key, size_t len)
{
	struct table_link *link;

	if (db->invalid.count == 0)
		return NULL;
	for (link = table_first(&db->invalid, db_hash(db, key, len)); link;
		link = table_next(link)) {
		struct db_invalid *invalid = table_entry(link, struct db_invalid, link);

		if (invalid->len == len && memcmp(invalid->key, key, len) == 0)
			return invalid;
	}
	return NULL;
}

/* The length of "nodes/NAME/" at the beginning of the key; 0: it does not begin so. */
static size_t object_len(const char *key, size_t len)
{
	const char *first = memchr(key, '/', len);
	const char *second = first ? memchr(first + 1, '/', len - (size_t)(first + 1 - key)) : NULL;

	return second ? (size_t)(second + 1 - key) : 0;
}

static void db_invalid_free(struct db_invalid *invalid)
{
	free(invalid->why);
	free(invalid);
}

static void db_invalid_drop(struct db *db, const char *key, size_t len)
{
	struct db_invalid *invalid = db_invalid_find(db, key, len);

	if (!invalid)
		return;
	db->n_invalid_items -= invalid->has_item;
	table_remove(&db->invalid, &invalid->link);
	if (invalid->object_len > 0)
		table_remove(&db->invalid_by_object, &invalid->object_link);
	db->n_clear -= invalid->clear;
	db_invalid_free(invalid);
}

/* Records that the key can't be used, and says so in err. Takes ownership of why. */
static int db_reject_key(struct db *db, const char *key, size_t len, int64_t mod_revision,
	bool has_item, char *why, struct err *err)
{
	struct db_invalid *invalid = xcalloc(1, sizeof(*invalid) + len + 1);
	char shown[TEXT_PRINTABLE_MAX];

	db_invalid_drop(db, key, len);
	invalid->mod_revision = mod_revision;
	invalid->has_item = has_item;
	invalid->why = why;
	invalid->len = len;
	memcpy(invalid->key, key, len);
	table_add(&db->invalid, &invalid->link, db_hash(db, key, len));
	invalid->object_len = object_len(key, len);
	if (invalid->object_len > 0)
		table_add(&db->invalid_by_object, &invalid->object_link,
			db_hash(db, key, invalid->object_len));
	db->n_invalid_items += has_item;
	return err_set(err, -EINVAL, "%s: %s", text_printable(key, len, shown), why);
}

size_t db_invalid(const struct db *db)
{
	return db->invalid.count + db->n_orphans;
}

size_t db_clear_secrets(const struct db *db)
{
	return db->n_clear;
}

void db_each_clear_secret(const struct db *db, void (*fn)(const char *key, void *arg), void *arg)
{
	struct table_link *link = NULL;

	while (db->n_clear > 0 && (link = table_each(&db->invalid, link))) {
		const struct db_invalid *invalid = table_entry(link, struct db_invalid, link);

		if (invalid->clear)
			fn(invalid->key, arg);
	}
}

size_t db_keys(const struct db *db)
{
	return db->n_items + db->invalid.count - db->n_invalid_items;
}

/* Calls fn for the attributes of groups, or of nodes, that do not exist. */
static void each_orphan(const struct db *db, bool of_group,
	void (*fn)(const char *key, const char *why, void *arg), void *arg)
{
	const struct table *table = of_group ? &db->groups_by_name : &db->nodes_by_name;
	const char *folder = of_group ? KEY_GROUPS : KEY_NODES;
	struct table_link *link = NULL;

	while (db->n_orphans > 0 && (link = table_each(table, link))) {
		const struct db_object *object = table_entry(link, struct db_object, link);
		CLEANUP(freep) char *why = NULL;

		if (object->exists || object->n_items == 0)
			continue;
		why = xasprintf("there is no %s %s (no key %s%s/%s): its attributes are ignored",
			of_group ? "group" : "node", object->name, folder, object->name,
			of_group ? "noderange" : "groups");
		for (uint32_t i = 0; i < object->n_items; i++) {
			CLEANUP(freep)
			char *key = xasprintf(
				"%s%s/%s", folder, object->name, object->items[i].name->text);

			fn(key, why, arg);
		}
	}
}

void db_each_invalid(
	const struct db *db, void (*fn)(const char *key, const char *why, void *arg), void *arg)
{
	struct table_link *link = NULL;

	while ((link = table_each(&db->invalid, link))) {
		const struct db_invalid *invalid = table_entry(link, struct db_invalid, link);
		char shown[TEXT_PRINTABLE_MAX];

		fn(text_printable(invalid->key, invalid->len, shown), invalid->why, arg);
	}
	each_orphan(db, false, fn, arg);
	each_orphan(db, true, fn, arg);
}

void db_each_key(const struct db *db, const char *prefix, db_key_fn *fn, void *arg)
{
	const char *name = strchr(prefix, '/') + 1;
	size_t len = strlen(prefix);
	const struct db_object *object = db_object_find(db, *prefix == 'g', name, strlen(name) - 1);
	const struct table_link *link;

	for (uint32_t i = 0; object && i < object->n_items; i++) {
		const struct db_item *item = &object->items[i];
		CLEANUP(freep) char *key = xasprintf("%s%s", prefix, item->name->text);
		size_t key_len = strlen(key);

		fn(key, key_len, item->mod_revision,
			object->exists && !db_invalid_find(db, key, key_len), arg);
	}
	if (db->invalid_by_object.count == 0)
		return;
	link = table_first(&db->invalid_by_object, db_hash(db, prefix, len));
	for (; link; link = table_next(link)) {
		const struct db_invalid *invalid =
			table_entry(link, const struct db_invalid, object_link);

		if (!invalid->has_item && invalid->object_len == len &&
			memcmp(invalid->key, prefix, len) == 0)
			fn(invalid->key, invalid->len, invalid->mod_revision, false, arg);
	}
}

/* ---- puts and deletes ---- */

struct db *db_new(uint64_t seed)
{
	struct db *db = xcalloc(1, sizeof(*db));

	db->key = (struct hash_key){seed, seed ^ 0x9e3779b97f4a7c15u};
	db->order = xcalloc(1, sizeof(*db->order));
	db->managed = xcalloc(1, sizeof(*db->managed));
	db->touches = xcalloc(1, sizeof(*db->touches));
	db->references = db_references_new();
	db->groups_epoch = 1;
	db->groups_name = db_name_use(db, "groups");
	db->noderange_name = db_name_use(db, "noderange");
	db->manager_name = db_name_use(db, DB_MANAGER);
	db->everything = db_group_of(db_object_get(db, true, DB_EVERYTHING, strlen(DB_EVERYTHING)));
	db_group_set_noderange(db, db->everything, "");
	db->everything->everything = true;
	return db;
}

void db_free(struct db *db)
{
	struct table_link *link;

	if (!db)
		return;
	while ((link = table_take(&db->nodes_by_name)))
		db_node_free(table_entry(link, struct db_node, object.link));
	while ((link = table_take(&db->groups_by_name)))
		db_group_free(table_entry(link, struct db_group, object.link));
	while ((link = table_take(&db->names)))
		free(table_entry(link, struct db_name, link));
	while ((link = table_take(&db->texts)))
		free(table_entry(link, struct db_text, link));
	while ((link = table_take(&db->invalid)))
		db_invalid_free(table_entry(link, struct db_invalid, link));
	table_done(&db->invalid_by_object);
	free(db->nodes.at);
	free(db->nodes.unused);
	free(db->groups.at);
	free(db->groups.unused);
	bitset_done(&db->all);
	bitset_done(&db->leaving);
	db_references_free(db->references);
	db_order_free(db->order);
	db_managed_free(db->managed);
	db_touches_free(db->touches);
	catalog_release(db->catalog);
	free(db);
}

bool db_is_ours(const char *key, size_t key_len)
{
	return (key_len >= strlen(KEY_NODES) && memcmp(key, KEY_NODES, strlen(KEY_NODES)) == 0) ||
	       (key_len >= strlen(KEY_GROUPS) && memcmp(key, KEY_GROUPS, strlen(KEY_GROUPS)) == 0);
}

void db_set_revision(struct db *db, int64_t revision)
{
	db->revision = revision;
}

int64_t db_revision(const struct db *db)
{
	return db->revision;
}

uint64_t db_group_changes(const struct db *db)
{
	return db->group_changes;
}

const struct bitset *db_groups_leaving(const struct db *db)
{
	return &db->leaving;
}

bool db_has_expression(const struct db *db, const char *name)
{
	const struct db_name *used = db_name_find(db, name);

	return used && used->expressions > 0;
}

uint64_t db_changes(const struct db *db)
{
	return db->changes;
}

/* ---- keys ---- */

/* The parts of a key: "nodes/OBJECT/ATTRIBUTE" or "groups/OBJECT/ATTRIBUTE". */
struct key_parts {
	bool of_group;
	char object[ATTRIBUTE_NAME_MAX + 1];
	size_t object_len;
	char attribute[ATTRIBUTE_NAME_MAX + 1];
};

/* False: part of the key does not fit, or holds a NUL. */
static bool db_key_copy_part(char dst[ATTRIBUTE_NAME_MAX + 1], const char *part, size_t len)
{
	if (len == 0 || len > ATTRIBUTE_NAME_MAX || memchr(part, '\0', len))
		return false;
	memcpy(dst, part, len);
	dst[len] = '\0';
	return true;
}

static int db_key_parse(struct key_parts *parts, const char *key, size_t len, struct err *why)
{
	const char *kind, *object, *slash;

	if (!db_is_ours(key, len))
		return err_set(why, -EINVAL, "not a node or group key");
	parts->of_group = *key == 'g';
	kind = parts->of_group ? "group" : "node";
	object = key + strlen(parts->of_group ? KEY_GROUPS : KEY_NODES);
	len -= (size_t)(object - key);
	slash = memchr(object, '/', len);
	parts->object_len = slash ? (size_t)(slash - object) : 0;
	if (!slash || !db_key_copy_part(parts->object, object, parts->object_len) ||
		!db_key_copy_part(parts->attribute, slash + 1, len - parts->object_len - 1))
		return err_set(why, -EINVAL,
			"invalid key: expected %ss/NAME/ATTRIBUTE with names of 1 to %d characters",
			kind, ATTRIBUTE_NAME_MAX);
	return name_object_check(parts->object, kind, why);
}

/* Finds the attribute, and checks that a node or group can have it. The caller owns one use of
 * *ret. */
static int db_key_name(
	struct db *db, const struct key_parts *parts, struct db_name **ret, struct err *why)
{
	struct db_name *name = db_name_use(db, parts->attribute);
	char shown[TEXT_PRINTABLE_MAX];

	if (!name)
		return err_set(why, -EINVAL,
			"%s is not a valid attribute name (see nodeattributes(5))",
			text_printable(parts->attribute, strlen(parts->attribute), shown));
	if (parts->of_group ? !name->row->on_group
			    : !name->row->on_node || name->row->kind == ATTRIBUTE_NODERANGE) {
		db_name_drop(db, name);
		return err_set(why, -EINVAL, "a %s has no attribute %s",
			parts->of_group ? "group" : "node", parts->attribute);
	}
	/* only the nodes say which groups they belong to */
	if (parts->of_group && name->row->kind == ATTRIBUTE_LIST) {
		db_name_drop(db, name);
		return err_set(why, -EINVAL,
			"a group's nodes are determined by each node's groups attribute");
	}
	*ret = name;
	return 0;
}

/* ---- values ---- */

static bool db_is_hash(const char *value, size_t len)
{
	return (len > 1 && *value == '$') ||
	       (len > strlen("grub.pbkdf2.") && text_starts(value, "grub.pbkdf2."));
}

/* True: sealed in a later format, as "sealed:2:…" would be. */
static bool is_sealed_by_later_release(const char *value)
{
	const char *number = text_after(value, "sealed:");
	size_t digits = number ? strspn(number, "0123456789") : 0;

	return digits > 0 && number[digits] == ':' && !text_starts(value, SEALED);
}

/* True: the value should be sealed or hashed, but anyone who can read etcd can read it. */
static bool db_is_in_clear(const char *name, const char *value, size_t len)
{
	const struct attribute *row = attribute_find(name);
	CLEANUP(freep) char *meant = attribute_hidden_meant(name);

	if (meant)
		row = attribute_find(meant);
	if (!row || !attribute_hidden(row) || len == 0)
		return false;
	if (row->kind == ATTRIBUTE_HASH)
		return !db_is_hash(value, len);
	return !text_starts(value, SEALED) && !is_sealed_by_later_release(value);
}

static int db_check_hidden(
	const struct attribute *row, const char *value, size_t len, struct err *why)
{
	if (len > DB_HIDDEN_MAX)
		return err_set(why, -EINVAL, "a value of %zu bytes is too long (at most %zu)", len,
			DB_HIDDEN_MAX);
	if (len == 0) /* an empty value hides that of a group */
		return 0;
	if (row->kind == ATTRIBUTE_HASH && !db_is_hash(value, len))
		return err_set(why, -EINVAL,
			"the value is not a hash, and is not used (collective secret seal hashes "
			"it; then change it, because it may have been read in etcd)");
	if (row->kind == ATTRIBUTE_SECRET && is_sealed_by_later_release(value))
		return err_set(why, -EINVAL,
			"the value is sealed by a later release, and is not used: upgrade this "
			"member");
	if (row->kind == ATTRIBUTE_SECRET && (len == strlen(SEALED) || !text_starts(value, SEALED)))
		return err_set(why, -EINVAL,
			"the value is not sealed, and is not used (collective secret seal seals "
			"it; then change it, because it may have been read in etcd)");
	for (size_t i = 0; i < len; i++) {
		if (value[i] <= ' ' || value[i] > '~')
			return err_set(why, -EINVAL,
				"the value was not written by a member, and is not used");
	}
	return 0;
}

static int db_check_plain(
	const struct attribute *row, const char *value, size_t len, struct err *why)
{
	int rc = attribute_check_text(value, len, why);

	if (rc < 0)
		return rc;
	if (row->kind == ATTRIBUTE_BOOLEAN && !text_eq(value, "true") && !text_eq(value, "false"))
		return err_set(why, -EINVAL, "the value is neither true nor false");
	if (row->kind == ATTRIBUTE_INTEGER &&
		(len == 0 || len > 18 || strspn(value, "0123456789") < len))
		return err_set(why, -EINVAL, "the value is not a number");
	return 0;
}

/* A value that is to become an item. */
struct new_value {
	const char *text; /* NUL-terminated */
	size_t len;
	enum db_value_kind kind;
	struct buf *plain; /* holds text if that differs from the raw value */
};

static int db_check_braces(struct new_value *new, struct err *why)
{
	int rc;

	switch (expression_classify(new->text, new->len, NULL)) {
	case EXPRESSION_FIELDS:
		new->kind = DB_EXPRESSION;
		return 0;
	case EXPRESSION_INVALID:
		new->kind = DB_BROKEN;
		return 0;
	case EXPRESSION_PLAIN:
		break;
	}
	rc = expression_unescape(new->text, new->len, new->plain);
	if (rc < 0)
		return err_errno(why, rc, "the value can't be read");
	new->text = buf_cstr(new->plain);
	new->len = new->plain->len;
	return 0;
}

static int db_check_value(struct new_value *new, const struct attribute *row, struct err *why)
{
	int rc;

	if (attribute_hidden(row)) {
		new->kind = DB_HIDDEN;
		return db_check_hidden(row, new->text, new->len, why);
	}
	new->kind = DB_PLAIN;
	rc = db_check_plain(row, new->text, new->len, why);
	/* blanks and line ends around names have no meaning */
	if (row->kind == ATTRIBUTE_NODERANGE ||
		(text_eq(row->name, DB_MANAGER) && !strpbrk(new->text, "{}"))) {
		const char *text = text_trim(new->text, &new->len);

		if (rc == 0)
			rc = buf_add(new->plain, text, new->len);
		new->text = buf_cstr(new->plain);
	}
	if (rc == 0 && row->expression && strpbrk(new->text, "{}"))
		rc = db_check_braces(new, why);
	return rc;
}

/* ---- changes ---- */

/* Applies an item that was set, or removed (value NULL). *why is a new text where not all of the
 * value can be used. */
static void db_group_changed(struct db *db, struct db_group *group, const struct db_name *name,
	const char *value, char **why)
{
	if (name != db->noderange_name) {
		db_touch_group(db, group, name);
		db_managed_group_changed(db, group, name);
		return;
	}
	db_group_set_noderange(db, group, value);
	if (!value)
		return;
	if (group->everything && *value)
		*why = xasprintf("every node belongs to the group %s, so its noderange is ignored",
			DB_EVERYTHING);
	else if (!group->object.exists)
		*why = xasprintf("there are more than %u groups", DB_OBJECTS_MAX);
}

static void db_item_changed(struct db *db, const struct key_parts *parts, struct db_object *object,
	const struct db_name *name, const char *value, char **why)
{
	if (parts->of_group) {
		db_group_changed(db, db_group_of(object), name, value, why);
	} else if (name == db->groups_name) {
		db_node_set_groups(db, db_node_of(object), value, why);
	} else {
		db_touch_node(db, db_node_of(object), name);
		db_managed_node_changed(db, db_node_of(object), name);
	}
	db_references_changed(db, parts->of_group, object);
}

static void db_remove_item(struct db *db, const struct key_parts *parts)
{
	struct db_name *name = db_name_find(db, parts->attribute);
	struct db_object *object =
		name ? db_object_find(db, parts->of_group, parts->object, parts->object_len) : NULL;
	struct db_item *item = object ? db_item_find(object, name) : NULL;

	if (!item)
		return;
	name->refs++; /* keeps the name after the item is removed */
	db_item_remove(db, object, item);
	db_item_changed(db, parts, object, name, NULL, NULL);
	if (parts->of_group)
		db_group_free_if_unused(db, db_group_of(object));
	else
		db_node_free_if_unused(db, db_node_of(object));
	db_name_drop(db, name);
}

/* Takes over the use of name. Returns a new text where not all of the value can be used. */
static char *db_store_item(struct db *db, const struct key_parts *parts, struct db_name *name,
	const struct new_value *new, int64_t mod_revision)
{
	struct db_object *object =
		db_object_get(db, parts->of_group, parts->object, parts->object_len);
	struct db_item *item = db_item_add(db, object, name);
	char *why = NULL;

	name->expressions += new->kind == DB_EXPRESSION;
	if (item->name) {
		name->expressions -= item->kind == DB_EXPRESSION;
		db_name_drop(db, name);
		db_text_drop(db, item->text);
	}
	*item = (struct db_item){.name = name,
		.text = db_text_use(db, new->text, new->len),
		.mod_revision = mod_revision,
		.kind = new->kind};
	db_item_changed(db, parts, object, name, new->text, &why);
	return why;
}

/* As db_reject_key(), for a value, which may be a secret in clear. */
static int db_reject_value(struct db *db, const char *key, size_t len,
	const struct key_parts *parts, const struct new_value *new, int64_t mod_revision,
	const char *why, struct err *err)
{
	int rc = db_reject_key(db, key, len, mod_revision, false, xstrdup(why), err);

	if (db_is_in_clear(parts->attribute, new->text, new->len)) {
		db_invalid_find(db, key, len)->clear = true;
		db->n_clear++;
	}
	return rc;
}

int db_put(struct db *db, const char *key, size_t key_len, const char *value, size_t value_len,
	int64_t mod_revision, struct err *err)
{
	CLEANUP(freep) char *copy = xmalloc(value_len + 1);
	CLEANUP(buf_done) struct buf plain = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct new_value new = {.text = copy, .len = value_len, .plain = &plain};
	struct db_name *name = NULL;
	struct err reason;
	struct key_parts parts;
	char *why;

	db->changes++;
	if (value_len > 0)
		memcpy(copy, value, value_len);
	copy[value_len] = '\0';
	db_invalid_drop(db, key, key_len);
	if (db_key_parse(&parts, key, key_len, &reason) < 0)
		return db_reject_key(
			db, key, key_len, mod_revision, false, xstrdup(reason.text), err);
	if (db_key_name(db, &parts, &name, &reason) < 0)
		return db_reject_value(
			db, key, key_len, &parts, &new, mod_revision, reason.text, err);
	if (db_check_value(&new, name->row, &reason) == 0) {
		why = db_store_item(db, &parts, name, &new, mod_revision);
		return why ? db_reject_key(db, key, key_len, mod_revision, true, why, err) : 0;
	}
	if (name != db->groups_name && name != db->noderange_name) {
		db_name_drop(db, name);
		db_remove_item(db, &parts);
		return db_reject_value(
			db, key, key_len, &parts, &new, mod_revision, reason.text, err);
	}
	/* the node or group exists in spite of the unusable value */
	new.text = parts.of_group ? UNUSABLE_NODERANGE : "";
	new.len = strlen(new.text);
	free(db_store_item(db, &parts, name, &new, mod_revision));
	return db_reject_key(db, key, key_len, mod_revision, true, xstrdup(reason.text), err);
}

void db_delete(struct db *db, const char *key, size_t key_len)
{
	struct key_parts parts;

	db->changes++;
	db_invalid_drop(db, key, key_len);
	if (db_key_parse(&parts, key, key_len, NULL) == 0)
		db_remove_item(db, &parts);
}

bool db_raw(const struct db *db, const char *key, int64_t *mod_revision)
{
	size_t len = strlen(key);
	const struct db_invalid *invalid = db_invalid_find(db, key, len);
	const struct db_object *object;
	const struct db_name *name;
	const struct db_item *item;
	struct key_parts parts;

	*mod_revision = invalid ? invalid->mod_revision : 0;
	if (invalid)
		return true;
	if (db_key_parse(&parts, key, len, NULL) < 0)
		return false;
	name = db_name_find(db, parts.attribute);
	object = db_object_find(db, parts.of_group, parts.object, parts.object_len);
	item = name && object ? db_item_find(object, name) : NULL;
	*mod_revision = item ? item->mod_revision : 0;
	return item != NULL;
}
