/*
 * The deployment lock. No change gives a locked node another pending profile, arming or token.
 *
 * The rule looks at the values in effect before and after a change. So it also holds if the node would inherit the value, join a
 * group that has it, lose the value or group that hides it, or get it through an expression. A change may empty these values:
 * that ends a deployment.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "model/preview.h"
#include "plan/plan_private.h"

static const char *const guarded[] = {DEPLOYMENT_PENDING, APIKEY_ARMED, APIKEY_TOKEN, NULL};

bool plan_is_locked(const struct db *db, uint32_t node)
{
	struct db_value lock;

	return db_node_value(db, node, DEPLOYMENT_LOCK, &lock) && text_eq(lock.text, "locked");
}

bool plan_may_arm(struct plan *plan, const struct db *db)
{
	struct db_value value;
	uint32_t group;
	bool has_group = plan->group && db_group_find(db, plan->group, &group);

	if (plan_find_request(plan, "groups"))
		return true;
	for (const char *const *name = guarded; *name; name++) {
		if (db_has_expression(db, *name) || plan_find_request(plan, *name) ||
			(has_group && db_group_own(db, group, *name, &value)))
			return true;
	}
	for (size_t i = 0; i < plan->n_requests; i++) {
		if (!plan->requests[i].attribute)
			return true;
	}
	return false;
}

/* ---- values after the change ---- */

static const struct plan_op *unit_find_op(
	const struct unit *unit, const char *folder, const char *object, const char *name)
{
	for (size_t i = 0; i < unit->view.n_ops; i++) {
		const char *rest = text_after(unit->view.ops[i].key, folder);

		rest = rest ? text_after(rest, object) : NULL;
		if (rest && *rest == '/' && text_eq(rest + 1, name))
			return &unit->view.ops[i];
	}
	return NULL;
}

static bool unit_edits(
	bool node, const char *object, const char *attribute, const char **ret, void *unit)
{
	const struct plan_op *op =
		unit_find_op(unit, node ? KEY_NODES : KEY_GROUPS, object, attribute);

	if (op)
		*ret = op->kind == PLAN_PUT ? op->value : NULL;
	return op != NULL;
}

static struct plan_names groups_after(const struct db *db, const struct unit *unit, uint32_t node,
	const char *joined, const char *left)
{
	const struct plan_op *op = unit_find_op(unit, KEY_NODES, db_node_name(db, node), "groups");
	struct plan_names list = {};
	const uint32_t *groups;
	size_t n = db_node_groups(db, node, &groups);

	if (op) {
		plan_names_split(&list, op->value);
		return list;
	}
	if (joined)
		plan_names_add(&list, joined);
	for (size_t i = 0; i < n; i++) {
		if (!text_eq(db_group_name(db, groups[i]), left))
			plan_names_add(&list, db_group_name(db, groups[i]));
	}
	return list;
}

/* Returns the guarded attribute that gets another value; NULL: none does. */
static const char *find_arming(const struct db *db, const struct unit *unit, uint32_t node,
	const char *joined, const char *left)
{
	CLEANUP(plan_names_done)
	struct plan_names groups = groups_after(db, unit, node, joined, left);
	const struct preview before = {.db = db, .name = db_node_name(db, node)};
	const struct preview after = {.db = db,
		.name = before.name,
		.edit = unit_edits,
		.arg = (void *)unit,
		.regroups = true,
		.groups = (const char *const *)groups.at,
		.n_groups = groups.n};

	for (const char *const *name = guarded; *name; name++) {
		CLEANUP(secret_freep) char *then = preview_text(&after, *name, NULL);
		CLEANUP(secret_freep) char *now = preview_text(&before, *name, NULL);

		if (*then && !text_eq(now, then))
			return *name;
	}
	return NULL;
}

/* ---- the rule ---- */

static int refuse_arming(const struct db *db, uint32_t node, const char *attribute, struct err *err)
{
	const char *name = db_node_name(db, node);

	return err_set(err, -EINVAL,
		PLAN_LOCKED ": this would change %s of %s (to unlock it: confetty set "
			    "/nodes/%s/deployment/lock lock=unlocked)",
		attribute, name, name);
}

int plan_check_lock(struct plan *plan, const struct db *db, const char *name, struct unit *unit,
	struct err *err)
{
	const char *attribute;
	uint32_t node;

	if (!plan_may_arm(plan, db) || !db_node_find(db, name, &node))
		return 0;
	attribute = find_arming(db, unit, node, NULL, NULL);
	if (!attribute)
		return 0;
	if (plan_is_locked(db, node))
		return refuse_arming(db, node, attribute, err);
	plan_compare_key(db, unit, KEY_NODES, name, DEPLOYMENT_LOCK);
	return 0;
}

int plan_check_locks(struct plan *plan, const struct db *db, const struct bitset *nodes,
	enum membership_change membership, const struct unit *unit, struct err *err)
{
	const char *joined = membership == MEMBERSHIP_JOIN ? plan->group : NULL;
	const char *left = membership == MEMBERSHIP_LEAVE ? plan->group : NULL;
	uint32_t node;

	if (!plan_may_arm(plan, db))
		return 0;
	bitset_foreach (node, nodes) {
		const char *attribute =
			plan_is_locked(db, node) ? find_arming(db, unit, node, joined, left) : NULL;

		if (attribute)
			return refuse_arming(db, node, attribute, err);
	}
	return 0;
}
