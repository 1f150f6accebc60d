/*
 * Checks a backup in itself and against the database, some hundred objects per call: first the
 * groups, then the nodes, the numbers, and the other objects in the database.
 *
 * The database may change between two calls, and afterwards. The plan therefore checks again; this
 * check exists to report problems before anything is written.
 */
#include "config.h"
#include "plan/backup.h"

#include <errno.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "model/db.h"
#include "plan/backup_private.h"

#define INDEX "id.index"

static bool backup_on_any_value(const char *name, const struct db_value *value, void *arg)
{
	(void)name;
	(void)value;
	*(bool *)arg = true;
	return false;
}

int backup_check_mode(enum backup_mode mode, const struct db *db, struct err *err)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t nodes = db_node_count(db), n = db_groups_sorted(db, &groups), others = n;
	bool attributes = false;

	if (mode != BACKUP_INTO_EMPTY)
		return 0;
	for (size_t i = 0; i < n; i++) {
		if (!text_eq(db_group_name(db, groups[i]), DB_EVERYTHING))
			continue;
		others--;
		db_group_each(db, groups[i], backup_on_any_value, &attributes);
	}
	if (nodes == 0 && others == 0 && !attributes)
		return 0;
	return err_set(err, -EEXIST,
		"the collective has %zu node%s and %zu group%s%s already: --merge overwrites "
		"what is in the backup; --replace also deletes the rest",
		nodes, nodes == 1 ? "" : "s", others, others == 1 ? "" : "s",
		attributes && nodes + others == 0 ? ", and attributes of the group " DB_EVERYTHING
						    ","
						  : "");
}

/* For an object that exists. One that does not has no state to keep, and gets that of the backup. */
static void backup_keep_state(const struct backup *backup, struct backup_object *object)
{
	for (size_t i = 0; i < object->n && backup->options.keep_state; i++)
		object->values[i].keep |= attribute_is_state(object->values[i].name);
}

/* ---- groups ---- */

/* A group that gets a noderange must have no members. Nodes in the backup leave it before, so only
 * others are a problem. */
static void backup_check_members(struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t group)
{
	const struct bitset *members = db_group_members(db, group);
	uint32_t node;

	if (backup->mode == BACKUP_REPLACE)
		return;
	bitset_foreach(node, members)
	{
		const char *name = db_node_name(db, node);

		if (backup_find(&backup->nodes, name))
			continue;
		backup_blame(backup, false, object->name,
			"it has a noderange in the backup, and here nodes that are not in the "
			"backup, such as %s",
			name);
		return;
	}
}

static void backup_check_group(struct backup *backup, const struct db *db, size_t i)
{
	struct backup_object *object = &backup->groups.at[i];
	struct err err = {""};
	uint32_t group;

	if (backup_look_up(backup, db, object, false))
		return;
	if (!db_group_find(db, object->name, &group))
		return;
	backup_keep_state(backup, object);
	if (plan_group_check(db, group, &err) < 0)
		backup_blame(backup, false, object->name, "%s", err.text);
	else if (object->dynamic)
		backup_check_members(backup, db, object, group);
}

/* ---- nodes ---- */

static int backup_check_join(
	const struct backup *backup, const struct db *db, const char *name, struct err *err)
{
	const struct backup_object *group = backup_find(&backup->groups, name);
	bool keeps = backup->mode == BACKUP_MERGE || backup->mode == BACKUP_ADD;
	uint32_t number;

	if (group && group->existing)
		group = NULL;
	if (text_eq(name, DB_EVERYTHING) || (group && !group->dynamic))
		return 0;
	if (group)
		return err_set(err, -EINVAL,
			"it lists group %s, whose nodes are determined by its noderange alone",
			name);
	if (keeps && db_group_find(db, name, &number))
		return plan_group_check_join(db, name, &number, err);
	return err_set(err, -EINVAL, "there is no group %s in the backup%s", name,
		keeps ? ", nor here" : "");
}

/* Removes the groups that the node can't join, and those that it has joined already. */
static void backup_repair_groups(
	struct backup *backup, const struct db *db, struct backup_object *object)
{
	struct plan_names kept = {0};
	bool twice = plan_names_twice(&object->groups) != NULL;

	for (size_t i = 0; i < object->groups.n; i++) {
		const char *name = object->groups.at[i];
		struct err err = {""};
		size_t same = twice ? 0 : kept.n;

		while (same < kept.n && !text_eq(kept.at[same], name))
			same++;
		if (same < kept.n)
			backup_note(backup,
				"node %s: it lists group %s twice; the first place counts",
				object->name, name);
		else if (backup_check_join(backup, db, name, &err) < 0)
			backup_note(backup, "node %s: %s; it is left out of that group",
				object->name, err.text);
		else
			plan_names_add(&kept, name);
	}
	plan_names_done(&object->groups);
	object->groups = kept;
}

static void backup_check_node(struct backup *backup, const struct db *db, size_t i)
{
	struct backup_object *object = &backup->nodes.at[i];
	const char *twice;

	if (backup->verbatim)
		backup_repair_groups(backup, db, object);
	if (backup_look_up(backup, db, object, true))
		return;
	for (size_t j = 0; j < object->groups.n; j++) {
		struct err err = {""};

		if (backup_check_join(backup, db, object->groups.at[j], &err) < 0)
			backup_blame(backup, true, object->name, "%s", err.text);
	}
	twice = plan_names_twice(&object->groups);
	if (twice)
		backup_blame(backup, true, object->name, "it is in group %s twice", twice);
	if (object->index > 0)
		backup->numbers[backup->n_numbers++] =
			(struct backup_number){.number = object->index, .node = i};
}

/* ---- numbers ---- */

static int backup_compare_numbers(const void *a, const void *b)
{
	const struct backup_number *number_a = a, *number_b = b;

	return number_a->number < number_b->number   ? -1
	       : number_a->number > number_b->number ? 1
						     : 0;
}

static void backup_check_numbers(struct backup *backup)
{
	const struct backup_number *numbers = backup->numbers;

	qsort(backup->numbers, backup->n_numbers, sizeof(*numbers), backup_compare_numbers);
	for (size_t i = 1; i < backup->n_numbers; i++) {
		struct backup_object *object = &backup->nodes.at[numbers[i].node];
		const char *other = backup->nodes.at[numbers[i - 1].node].name;

		if (numbers[i - 1].number != numbers[i].number)
			continue;
		object->renumber = backup->verbatim;
		if (backup->verbatim)
			backup_note(backup,
				"node %s: its " INDEX
				" %lld is that of %s, too, and it gets a new one",
				object->name, (long long)numbers[i].number, other);
		else
			backup_blame(backup, true, object->name,
				"its " INDEX " %lld is that of %s, too",
				(long long)numbers[i].number, other);
	}
}

/* The node that has this number in the backup; NULL: none. */
static struct backup_object *backup_number_owner(const struct backup *backup, int64_t number)
{
	const struct backup_number key = {.number = number};
	const struct backup_number *found = bsearch(
		&key, backup->numbers, backup->n_numbers, sizeof(key), backup_compare_numbers);

	return found ? &backup->nodes.at[found->node] : NULL;
}

bool backup_keeps_number(const struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t node)
{
	struct db_value own;
	int64_t number;

	if (object->fresh < 0 || !db_node_own(db, node, INDEX, &own))
		return false;
	return !object->renumber ||
	       (num_i64(own.text, &number) == 0 && !backup_number_owner(backup, number));
}

/* Checks a node of the database. */
static void backup_check_other(struct backup *backup, const struct db *db, uint32_t node)
{
	const char *name = db_node_name(db, node);
	struct backup_object *object = backup_find(&backup->nodes, name), *other = NULL;
	struct db_value value;
	int64_t number;

	if (object)
		backup_keep_state(backup, object);
	if (!object && backup->mode == BACKUP_REPLACE) {
		plan_names_add(&backup->gone_nodes, name);
		return;
	}
	if (db_node_own(db, node, INDEX, &value) && num_i64(value.text, &number) == 0)
		other = backup_number_owner(backup, number);
	if (!other)
		return;
	/* a node that stays keeps its number, so the backup's node with that number needs another
	 * one */
	if (!object || object->existing)
		other->renumber = true;
	else if (object->index == 0)
		object->renumber = true;
}

static void backup_give_numbers(struct backup *backup)
{
	for (size_t i = 0; i < backup->nodes.n; i++) {
		struct backup_object *object = &backup->nodes.at[i];

		if (!object->existing && (object->index == 0 || object->renumber))
			object->fresh = (int64_t)backup->n_fresh++;
	}
}

static void backup_find_gone_groups(struct backup *backup, const struct db *db)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(db, &groups);

	for (size_t i = 0; i < n && backup->mode == BACKUP_REPLACE; i++) {
		const char *name = db_group_name(db, groups[i]);

		if (!text_eq(name, DB_EVERYTHING) && !backup_find(&backup->groups, name))
			plan_names_add(&backup->gone_groups, name);
	}
}

static bool backup_check_others(struct backup *backup, const struct db *db)
{
	uint32_t node;

	if (backup->seen != db) {
		backup->seen = db;
		backup->at = 0;
		plan_names_done(&backup->gone_nodes);
	}
	for (unsigned i = 0; i < BACKUP_SLICE; i++) {
		if (!bitset_next(db_nodes(db), (uint32_t)backup->at, &node)) {
			backup_find_gone_groups(backup, db);
			backup_give_numbers(backup);
			return false;
		}
		backup_check_other(backup, db, node);
		backup->at = (size_t)node + 1;
	}
	return true;
}

/* ---- the whole backup ---- */

static bool backup_check_some(struct backup *backup, const struct db *db,
	const struct backup_objects *objects,
	void (*check)(struct backup *backup, const struct db *db, size_t i))
{
	for (unsigned i = 0; i < BACKUP_SLICE && backup->at < objects->n; i++)
		check(backup, db, backup->at++);
	return backup->at < objects->n;
}

/* False: the phase is complete. */
static bool backup_check_phase(struct backup *backup, const struct db *db)
{
	switch (backup->phase) {
	case BACKUP_FILLING:
		backup_end_object(backup);
		free(TAKE(backup->about));
		backup->numbers = xcalloc(backup->nodes.n + 1, sizeof(*backup->numbers));
		break;
	case BACKUP_SELECTING:
		return backup->only && backup_select(backup, db);
	case BACKUP_GROUPS:
		return backup_check_some(backup, db, &backup->groups, backup_check_group);
	case BACKUP_NODES:
		return backup_check_some(backup, db, &backup->nodes, backup_check_node);
	case BACKUP_NUMBERS:
		backup_check_numbers(backup);
		break;
	case BACKUP_OTHERS:
		return backup_check_others(backup, db);
	case BACKUP_PREVIEW:
		return backup->options.preview && !backup->n_problems && backup_preview(backup, db);
	case BACKUP_CHECKED:
		break;
	}
	return false;
}

bool backup_check(struct backup *backup, const struct db *db)
{
	if (backup->phase != BACKUP_CHECKED && !backup_check_phase(backup, db)) {
		backup->phase++;
		backup->at = 0;
	}
	return backup->phase != BACKUP_CHECKED;
}
