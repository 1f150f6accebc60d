/*
 * This follows the same path as db_value.c, which finds the value of an attribute, and adds a
 * condition for each key on the path: first the node's own key, then its list of groups and the key
 * of each group up to the first one that provides the value. A group that does not exist or has a
 * noderange provides nothing; its `noderange` key tells that.
 */
#include "config.h"
#include "plan/move.h"

#include <errno.h>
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
	void (*fn)(const struct plan_compare *compare, void *arg); /* NULL: only counts them */
	void *arg;
	size_t n;
};

static void move_add_compare(
	struct compares *compares, const char *folder, const char *object, const char *attribute)
{
	char key[sizeof(KEY_GROUPS) + 2 * ATTRIBUTE_NAME_MAX + 2];
	struct plan_compare compare = {.kind = PLAN_MOD, .key = key};

	if (++compares->n > MOVE_COMPARES_MAX || !compares->fn)
		return;
	snprintf(key, sizeof(key), "%s%s/%s", folder, object, attribute);
	(void)db_raw(compares->db, key, &compare.revision);
	compares->fn(&compare, compares->arg);
}

/* Looks for the attribute in one group. True: the group has the key, so its `noderange` matters. */
static bool move_check_group(
	struct compares *compares, const struct db_group *group, struct origin *origin)
{
	if (!origin->open)
		return false;
	move_add_compare(compares, KEY_GROUPS, group->object.name, origin->name);
	if (!origin->used || !db_item_find(&group->object, origin->used))
		return false;
	origin->open = !group->object.exists || group->dynamic;
	return true;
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
	if (manager->open || candidates->open)
		move_add_compare(compares, KEY_NODES, node->object.name, "groups");
	for (uint32_t i = 0; i < node->n_groups; i++) {
		const struct db_group *group = node->groups[i];
		bool matters;

		if ((!manager->open && !candidates->open) || compares->n > MOVE_COMPARES_MAX)
			break;
		matters = move_check_group(compares, group, manager);
		matters |= move_check_group(compares, group, candidates);
		if (matters && !group->everything)
			move_add_compare(compares, KEY_GROUPS, group->object.name, "noderange");
	}
}

int move_compares(const struct db *db, uint32_t number,
	void (*fn)(const struct plan_compare *compare, void *arg), void *arg, struct err *err)
{
	const struct db_node *node = db_node_at(db, number);
	struct compares compares = {.db = db, .fn = fn, .arg = arg};

	move_add_compares(&compares, node);
	if (compares.n > MOVE_COMPARES_MAX)
		return err_set(err, -E2BIG,
			"%s is in too many groups to be given another manager (%u; to avoid this "
			"limit, set %s and %s on the node itself)",
			node->object.name, node->n_groups, DB_MANAGER, DB_CANDIDATES);
	return 0;
}
