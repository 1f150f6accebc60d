/*
 * Changes the list of groups of a node, as a whole or by one group.
 *
 * Every node is in the group `everything`. By default that is the last one, and is then not stored
 * in the list. Groups that do not exist are dropped from a list at its next change. A change that
 * adds a group compares the revision of the group's `noderange` key: so the group still exists, has
 * no noderange, and is not being deleted or renamed when the node joins it.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/plan_private.h"

int plan_group_check(const struct db *db, uint32_t group, struct err *err)
{
	const char *name = db_group_name(db, group), *leaving = db_group_leaving(db, group), *to;

	if (!leaving)
		return 0;
	if (text_eq(leaving, DB_LEAVING_DELETED))
		return err_set(err, -EBUSY,
			"group %s is being deleted: run nodegroupremove %s to finish", name, name);
	to = text_after(leaving, DB_LEAVING_RENAMED);
	if (to)
		return err_set(err, -EBUSY,
			"group %s is being renamed to %s: run nodegrouprename %s %s to finish",
			name, to, name, to);
	return err_set(err, -EBUSY,
		"group %s is being given a noderange: run nodegroupattrib %s noderange=... to "
		"finish",
		name, name);
}

int plan_group_check_join(const struct db *db, const char *name, uint32_t *ret, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	int rc;

	if (!db_group_find(db, name, ret))
		return err_set(err, -EINVAL, "group %s does not exist",
			text_printable(name, strlen(name), shown));
	rc = plan_group_check(db, *ret, err);
	if (rc == 0 && *db_group_noderange(db, *ret))
		return err_set(err, -EINVAL,
			"group %s has a noderange, so its nodes cannot be set individually", name);
	return rc;
}

void plan_compare_group(const struct db *db, const char *name, struct unit *unit)
{
	/* this group always exists and can't be deleted, and may lack the key */
	if (!text_eq(name, DB_EVERYTHING))
		plan_compare_key(db, unit, KEY_GROUPS, name, "noderange");
}

/* The list of a node, before and after a change. In both, `everything` is left out if it is the last
 * group. */
struct node_groups {
	const struct db *db;
	const char *node;
	bool exists;
	const uint32_t *now;
	size_t n_now;
	uint32_t *list; /* the new one */
	size_t n;
};

static void drop_last_everything(const struct db *db, const uint32_t *at, size_t *n)
{
	if (*n > 0 && text_eq(db_group_name(db, at[*n - 1]), DB_EVERYTHING))
		(*n)--;
}

/* Reads the present list. more: room for so many groups besides these in the new one. */
static void node_groups_init(
	struct node_groups *g, const struct db *db, const char *node, size_t more)
{
	uint32_t number;

	*g = (struct node_groups){.db = db, .node = node};
	g->exists = db_node_find(db, node, &number);
	if (g->exists)
		g->n_now = db_node_groups(db, number, &g->now);
	drop_last_everything(db, g->now, &g->n_now);
	g->list = xcalloc(g->n_now + more + 1, sizeof(*g->list));
}

static void node_groups_done(struct node_groups *g)
{
	free(g->list);
}

static bool node_groups_has(const uint32_t *at, size_t n, uint32_t group)
{
	for (size_t i = 0; i < n; i++) {
		if (at[i] == group)
			return true;
	}
	return false;
}

static void node_groups_keep_all(struct node_groups *g)
{
	for (size_t i = 0; i < g->n_now; i++)
		g->list[g->n++] = g->now[i];
}

/* Adds the named groups. An error if a node can't join one of them. */
static int node_groups_add(struct node_groups *g, const struct plan_names *names, struct err *err)
{
	for (size_t i = 0; i < names->n; i++) {
		int rc = plan_group_check_join(g->db, names->at[i], &g->list[g->n], err);

		if (rc < 0)
			return rc;
		g->n++;
	}
	return 0;
}

static int node_groups_prepend(
	struct node_groups *g, const struct plan_names *names, struct err *err)
{
	int rc = node_groups_add(g, names, err);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < g->n; i++) {
		const char *name = db_group_name(g->db, g->list[i]);

		if (node_groups_has(g->now, g->n_now, g->list[i]) || text_eq(name, DB_EVERYTHING))
			return err_set(
				err, -EINVAL, "Node %s is already in group %s", g->node, name);
	}
	node_groups_keep_all(g);
	return 0;
}

static int node_groups_remove(
	struct node_groups *g, const struct plan_names *names, struct err *err)
{
	uint32_t gone[PLAN_LIST_MAX];
	char shown[TEXT_PRINTABLE_MAX];

	for (size_t i = 0; i < names->n; i++) {
		const char *name = names->at[i];

		if (!db_group_find(g->db, name, &gone[i]))
			return err_set(err, -EINVAL, "group %s does not exist",
				text_printable(name, strlen(name), shown));
		if (text_eq(name, DB_EVERYTHING))
			return err_set(err, -EINVAL, "node %s is always a member of group %s",
				g->node, name);
		if (!node_groups_has(g->now, g->n_now, gone[i]))
			return err_set(
				err, -EINVAL, "node %s is not a member of group %s", g->node, name);
	}
	for (size_t i = 0; i < g->n_now; i++) {
		if (!node_groups_has(gone, names->n, g->now[i]))
			g->list[g->n++] = g->now[i];
	}
	return 0;
}

/* Adds a write of the new list to the unit, unless the node already has it. */
static int node_groups_put(struct node_groups *g, struct unit *unit, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	int rc = 0;

	drop_last_everything(g->db, g->list, &g->n);
	if (g->exists && g->n == g->n_now &&
		(g->n == 0 || memcmp(g->list, g->now, g->n * sizeof(*g->now)) == 0))
		return WORK_NOTHING;
	for (size_t i = 0; i < g->n && rc == 0; i++) {
		const char *group = db_group_name(g->db, g->list[i]);

		rc = buf_printf(&text, "%s%s", i ? "," : "", group);
		if (!node_groups_has(g->now, g->n_now, g->list[i]))
			plan_compare_group(g->db, group, unit);
	}
	if (rc < 0)
		return err_set(err, -EINVAL, "node %s would be in too many groups", g->node);
	if (g->exists)
		plan_compare_key(g->db, unit, KEY_NODES, g->node, "groups");
	unit_put_text(unit, unit_key(unit, KEY_NODES, g->node, "groups"), buf_cstr(&text));
	return WORK_UNIT;
}

int plan_node_groups(const struct db *db, const char *name, const struct plan_request *request,
	struct unit *unit, struct err *err)
{
	CLEANUP(node_groups_done) struct node_groups g;
	int rc = 0;

	node_groups_init(&g, db, name, request ? request->list.n : 0);
	if (request && request->how == PLAN_PREPEND)
		rc = node_groups_prepend(&g, &request->list, err);
	else if (request && request->how == PLAN_REMOVE)
		rc = node_groups_remove(&g, &request->list, err);
	else if (request && request->how != PLAN_CLEAR)
		rc = node_groups_add(&g, &request->list, err);
	return rc < 0 ? rc : node_groups_put(&g, unit, err);
}

/* Removes a group from the list. If the group is being renamed, the new group takes its place. */
static void node_groups_leave(struct node_groups *g, const struct plan *plan, uint32_t group)
{
	uint32_t other;
	bool replace = plan->to && db_group_find(g->db, plan->to, &other) &&
		       !db_group_leaving(g->db, other) && !*db_group_noderange(g->db, other) &&
		       !node_groups_has(g->now, g->n_now, other);

	for (size_t i = 0; i < g->n_now; i++) {
		if (g->now[i] != group)
			g->list[g->n++] = g->now[i];
		else if (replace)
			g->list[g->n++] = other;
	}
}

int plan_change_membership(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	CLEANUP(node_groups_done) struct node_groups g;
	bool join = job->membership == MEMBERSHIP_JOIN;
	uint32_t group;
	int rc;

	node_groups_init(&g, db, job->object, 1);
	if (!g.exists && join)
		return err_set(err, -ENOENT, "node %s no longer exists", job->object);
	if (join) {
		rc = plan_group_check_join(db, plan->group, &group, err);
		if (rc < 0)
			return rc;
	} else if (!g.exists || !db_group_find(db, plan->group, &group)) {
		return WORK_NOTHING;
	}
	if (node_groups_has(g.now, g.n_now, group) == join) {
		if (!job->strict)
			return WORK_NOTHING;
		return err_set(err, -EINVAL,
			join ? "%s is already in group %s" : "node \"%s\" is not a member of %s",
			job->object, plan->group);
	}
	if (join) {
		g.list[g.n++] = group;
		node_groups_keep_all(&g);
	} else {
		node_groups_leave(&g, plan, group);
	}
	rc = node_groups_put(&g, unit, err);
	/* A group has the same values under its new name. */
	if (rc != WORK_UNIT || plan->to)
		return rc;
	return plan_check_lock(plan, db, job->object, unit, err);
}

int plan_copy_groups(
	const struct db *db, const char *from, const char *to, struct unit *unit, struct err *err)
{
	CLEANUP(node_groups_done) struct node_groups g;

	node_groups_init(&g, db, from, 0);
	node_groups_keep_all(&g);
	g.node = to;
	g.exists = false;
	return node_groups_put(&g, unit, err);
}
