/*
 * This follows the same path as db_value.c, which finds the value of an attribute, and adds a
 * condition for each key on the path: first the node's own key, then its list of groups and the key
 * of each group up to the first one that provides the value. A group that does not exist or has a
 * noderange provides nothing; its `noderange` key tells that.
 */
#include "config.h"
#include "plan/move.h"

#include <stdio.h>

#include "model/db_private.h"
#include "model/keys.h"
#include "plan/plan.h"

struct origin {
	const char *name;
	const struct db_name *used; /* NULL: no key has it */
	bool open;		    /* not found yet */
};

struct compares {
	const struct db *db;
	void (*fn)(const struct plan_compare *compare, void *arg);
	void *arg;
	bool all_groups; /* one condition covers what is written to any group */
};

static void move_add_compare(
	struct compares *compares, const char *folder, const char *object, const char *attribute)
{
	char key[sizeof(KEY_GROUPS) + 2 * ATTRIBUTE_NAME_MAX + 2];
	struct plan_compare compare = {.kind = PLAN_MOD, .key = key};

	snprintf(key, sizeof(key), "%s%s/%s", folder, object, attribute);
	(void)db_raw(compares->db, key, &compare.revision);
	compares->fn(&compare, compares->arg);
}

/* Looks for the attribute in one group. True: the group's `noderange` has to be compared, too. */
static bool move_check_group(
	struct compares *compares, const struct db_group *group, struct origin *origin)
{
	bool has_key;

	if (!origin->open)
		return false;
	has_key = origin->used && db_item_find(&group->object, origin->used);
	origin->open = !has_key || !group->object.exists || group->dynamic;
	/* The condition on all groups misses deletions, and only those in the providing group change the value. */
	if (compares->all_groups && origin->open)
		return false;
	move_add_compare(compares, KEY_GROUPS, group->object.name, origin->name);
	return has_key;
}

static void move_add_compares(struct compares *compares, const struct db_node *node)
{
	const struct db *db = compares->db;
	struct origin origins[] = {{DB_MANAGER, db->manager_name, true},
		{DB_CANDIDATES, db_name_find(db, DB_CANDIDATES), true}};
	struct origin *manager = &origins[0], *candidates = &origins[1];

	for (size_t i = 0; i < ARRAY_SIZE(origins); i++) {
		move_add_compare(compares, KEY_NODES, node->object.name, origins[i].name);
		origins[i].open = !origins[i].used || !db_item_find(&node->object, origins[i].used);
	}
	if (!manager->open && !candidates->open)
		return;
	move_add_compare(compares, KEY_NODES, node->object.name, "groups");
	if (compares->all_groups) {
		const struct plan_compare compare = {
			.kind = PLAN_UNCHANGED, .key = KEY_GROUPS, .revision = db_revision(db)};

		compares->fn(&compare, compares->arg);
	}
	for (uint32_t i = 0; i < node->n_groups && (manager->open || candidates->open); i++) {
		const struct db_group *group = node->groups[i];
		bool matters = move_check_group(compares, group, manager);

		matters |= move_check_group(compares, group, candidates);
		if (matters && !group->everything)
			move_add_compare(compares, KEY_GROUPS, group->object.name, "noderange");
	}
}

void move_compares(const struct db *db, uint32_t number,
	void (*fn)(const struct plan_compare *compare, void *arg), void *arg)
{
	const struct db_node *node = db_node_at(db, number);
	struct compares compares = {db, fn, arg, node->n_groups > MOVE_GROUPS_MAX};

	move_add_compares(&compares, node);
}
