/*
 * Keys that can't be used, each with its revision and the reason. Attributes of a node or group
 * that does not exist are not in this table: they are items already, and count once it exists.
 * Until then they are reported as invalid, too.
 */
#include "config.h"
#include "model/db_private.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"

struct db_invalid *db_invalid_find(const struct db *db, const char *key, size_t len)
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

void db_invalid_set(
	struct db *db, const char *key, size_t len, int64_t mod_revision, bool has_item, char *why)
{
	struct db_invalid *invalid = db_invalid_find(db, key, len);

	if (invalid)
		db_invalid_drop(db, invalid);
	invalid = xcalloc(1, sizeof(*invalid) + len + 1);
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
}

void db_invalid_drop(struct db *db, struct db_invalid *invalid)
{
	db->n_invalid_items -= invalid->has_item;
	table_remove(&db->invalid, &invalid->link);
	if (invalid->object_len > 0)
		table_remove(&db->invalid_by_object, &invalid->object_link);
	db->n_clear -= invalid->clear;
	db_invalid_free(invalid);
}

void db_invalid_free(struct db_invalid *invalid)
{
	free(invalid->why);
	free(invalid);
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
		why = xasprintf("there is no %s %s (no key %s%s/%s): its attributes do not count",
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
