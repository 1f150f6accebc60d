/*
 * BACKUP_ADD: finds the objects that the database has already, and notes how they differ from the backup.
 */
#include "config.h"
#include "plan/backup.h"

#include <string.h>

#include "base/text.h"
#include "model/db.h"
#include "plan/backup_private.h"

#define NAMED_MAX 5 /* attributes in the text about one object */

struct difference {
	struct buf names;
	size_t n;
};

static void difference_add(struct difference *d, const char *name)
{
	if (d->n++ < NAMED_MAX)
		(void)!buf_printf(&d->names, "%s%s", d->n > 1 ? ", " : "", name);
}

bool backup_has_text(const struct db *db, bool node, uint32_t number, const char *name,
	const char *text, size_t len)
{
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	struct db_value own;
	bool found =
		node ? db_node_own(db, number, name, &own) : db_group_own(db, number, name, &own);

	return found && plan_raw_text(name, &own, &raw) == 0 && raw.len == len &&
	       memcmp(buf_cstr(&raw), text, len) == 0;
}

static void existing_compare_values(const struct backup_object *object, const struct db *db,
	bool node, uint32_t number, struct difference *d)
{
	for (size_t i = 0; i < object->n; i++) {
		const struct backup_value *value = &object->values[i];

		/* the manager changes without an administrator */
		if (!value->keep && !text_eq(value->name, DB_MANAGER) &&
			!backup_has_text(db, node, number, value->name, value->text, value->len))
			difference_add(d, value->name);
	}
}

static bool existing_is_in(const struct db *db, uint32_t node, const char *group)
{
	uint32_t number;

	return text_eq(group, DB_EVERYTHING) ||
	       (db_group_find(db, group, &number) &&
		       bitset_has(db_group_members(db, number), node));
}

static void existing_compare_groups(const struct backup_object *object, const struct db *db,
	uint32_t node, struct difference *d)
{
	for (size_t i = 0; i < object->groups.n; i++) {
		if (existing_is_in(db, node, object->groups.at[i]))
			continue;
		difference_add(d, "groups");
		return;
	}
}

static bool existing_on_value(const char *name, const struct db_value *value, void *arg)
{
	(void)name;
	(void)value;
	*(bool *)arg = true;
	return false;
}

/* The group of all nodes always exists. It can be given attributes as long as it has none, and no nodes that
 * would inherit them. */
static bool existing_group(const struct db *db, const struct backup_object *object, uint32_t *ret)
{
	bool attributes = false;

	if (!db_group_find(db, object->name, ret))
		return false;
	if (!text_eq(object->name, DB_EVERYTHING) || object->n == 0 || db_node_count(db) > 0)
		return true;
	db_group_each(db, *ret, existing_on_value, &attributes);
	return attributes;
}

static void existing_note(struct backup *backup, const struct backup_object *object, bool node,
	const struct difference *d)
{
	if (backup->n_differences++ >= BACKUP_PROBLEMS_MAX)
		return;
	if (d->n > NAMED_MAX)
		plan_names_addf(&backup->differences, "%s %s: %s and %zu more",
			node ? "node" : "group", object->name, buf_cstr(&d->names),
			d->n - NAMED_MAX);
	else
		plan_names_addf(&backup->differences, "%s %s: %s", node ? "node" : "group",
			object->name, buf_cstr(&d->names));
}

bool backup_look_up(
	struct backup *backup, const struct db *db, struct backup_object *object, bool node)
{
	struct difference d = {.names = BUF_INIT(NAMED_MAX * (size_t)(ATTRIBUTE_NAME_MAX + 2))};
	uint32_t number;

	if (backup->mode != BACKUP_ADD || !(node ? db_node_find(db, object->name, &number)
						 : existing_group(db, object, &number)))
		return false;
	object->existing = true;
	if (node)
		backup->n_existing_nodes++;
	else
		backup->n_existing_groups++;
	existing_compare_values(object, db, node, number, &d);
	if (node)
		existing_compare_groups(object, db, number, &d);
	if (d.n > 0)
		existing_note(backup, object, node, &d);
	buf_done(&d.names);
	return true;
}

size_t backup_existing_count(const struct backup *backup, bool node)
{
	return node ? backup->n_existing_nodes : backup->n_existing_groups;
}

size_t backup_each_difference(
	const struct backup *backup, void (*fn)(const char *text, void *arg), void *arg)
{
	for (size_t i = 0; i < backup->differences.n; i++)
		fn(backup->differences.at[i], arg);
	return backup->n_differences;
}
