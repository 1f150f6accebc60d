#include "config.h"
#include "model/db_catalog.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "expression/former_name.h"
#include "model/db_private.h"

static size_t db_count_former_names(const struct db *db, const struct catalog *catalog)
{
	struct table_link *link = NULL;
	size_t n = 0;

	while ((link = table_each(&db->names, link))) {
		if (former_name_meaning(catalog, table_entry(link, struct db_name, link)->text))
			n++;
	}
	return n;
}

void db_set_catalog(struct db *db, struct catalog *catalog)
{
	catalog_release(db->catalog);
	db->catalog = catalog;
	db->n_former_names = db_count_former_names(db, catalog);
	/* Expressions and the types of values depend on it. */
	db_touch_group(db, db->everything, NULL);
	db_managed_group_changed(db, db->everything, NULL);
}

struct catalog *db_catalog(const struct db *db)
{
	return db ? db->catalog : NULL;
}

void db_set_readers(struct db *db, enum db_readers readers)
{
	db->readers = readers;
}

enum db_readers db_readers(const struct db *db)
{
	return db->readers;
}

bool db_uses_name(const struct db *db, const char *name)
{
	return db_name_find(db, name);
}

const struct attribute *db_attribute(const struct db *db, const char *name)
{
	const struct attribute *row = catalog_find(db->catalog, name);
	char other[ATTRIBUTE_NAME_MAX + 1];

	if (row)
		return row;
	if (db_uses_name(db, name) ||
		(former_name_of(db->catalog, name, other) && db_uses_name(db, other)))
		return attribute_find(name);
	return NULL;
}

const struct attribute *db_attribute_referred(
	const struct db *db, const char *name, struct err *err)
{
	const struct attribute *row = db_attribute(db, attribute_unalias(name));
	char shown[TEXT_PRINTABLE_MAX];

	if (row && row->on_node)
		return row;
	err_set(err, -ENOENT, "%s is not a valid attribute name",
		text_printable(name, strlen(name), shown));
	return NULL;
}

/* Until confluent's table is known, the value has to show it: an import and confluent's own writes store Python's words. */
bool db_is_boolean(const struct db *db, const char *name, const char *text)
{
	const struct attribute *row =
		catalog_find(db->catalog, former_name_resolve(db->catalog, name));

	if (row)
		return row->kind == ATTRIBUTE_BOOLEAN;
	return text_eq(text, "True") || text_eq(text, "False");
}

bool db_has_former_names(const struct db *db)
{
	return db->n_former_names > 0;
}

bool db_has_former_names_of(const struct db *db, const struct catalog *catalog)
{
	return db_count_former_names(db, catalog) > 0;
}

const char *db_other_name(const struct db *db, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1])
{
	const char *meaning = former_name_meaning(db->catalog, name);

	return meaning ? meaning : former_name_of(db->catalog, name, dst);
}

const char *db_stored_name(const struct db *db, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1])
{
	name = former_name_resolve(db_catalog(db), name);
	if (!db || db->readers == DB_READERS_CURRENT || !former_name_of(db->catalog, name, dst))
		return name;
	return db->readers == DB_READERS_FORMER || db_uses_name(db, dst) ? dst : name;
}

int db_check_storable(const struct db *db, const char *name, struct err *err)
{
	char former[ATTRIBUTE_NAME_MAX + 1];

	if (!text_starts(name, "secret.") || db_stored_name(db, name, former) == name ||
		db_uses_name(db, former))
		return 0;
	return err_set(err, -EINVAL,
		"%s can't be kept secret on a member of an earlier release: upgrade all members "
		"first",
		name);
}

/* Returns 0 for a node's own value, and for an inherited one the position of its group, from 1 on. */
static size_t db_value_rank(const struct db *db, uint32_t node, const struct db_value *value)
{
	const uint32_t *groups;
	size_t n = value->inherited ? db_node_groups(db, node, &groups) : 0;

	for (size_t i = 0; i < n; i++) {
		if (groups[i] == value->group)
			return i + 1;
	}
	return 0;
}

const char *db_effective_name(
	const struct db *db, uint32_t node, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1])
{
	struct db_value value, other_value;
	size_t rank, other_rank;
	const char *other;

	if (!db_has_former_names(db))
		return former_name_resolve(db->catalog, name);
	other = db_other_name(db, name, dst);
	if (!other || !db_node_value(db, node, other, &other_value))
		return name;
	if (!db_node_value(db, node, name, &value))
		return other;
	rank = db_value_rank(db, node, &value);
	other_rank = db_value_rank(db, node, &other_value);
	if (rank != other_rank)
		return rank < other_rank ? name : other;
	if (value.mod_revision != other_value.mod_revision)
		return value.mod_revision > other_value.mod_revision ? name : other;
	return former_name_resolve(db->catalog, name);
}
