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
#include "expression/expression.h"
#include "model/keys.h"
#include "plan/plan_private.h"

/* The limit ends a cycle of expressions. A chain that is longer has no value. */
#define LEVELS_MAX 32

static const char *const guarded[] = {DEPLOYMENT_PENDING, APIKEY_ARMED, APIKEY_TOKEN, NULL};

/* A node as it will be after a change. */
struct preview {
	const struct db *db;
	const struct unit *unit; /* writes keys of the node, or of a group */
	uint32_t node;
	struct plan_names groups; /* in order of priority */
	size_t budget;
	unsigned level;
	bool changes; /* an attribute that an expression refers to */
};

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

static void preview_find_groups(struct preview *p, const char *joined, const char *left)
{
	const struct plan_op *op =
		unit_find_op(p->unit, KEY_NODES, db_node_name(p->db, p->node), "groups");
	const uint32_t *groups;
	size_t n = db_node_groups(p->db, p->node, &groups);

	if (op) {
		plan_names_split(&p->groups, op->value);
		plan_names_add(&p->groups, DB_EVERYTHING);
		return;
	}
	if (joined)
		plan_names_add(&p->groups, joined);
	for (size_t i = 0; i < n; i++) {
		if (!text_eq(db_group_name(p->db, groups[i]), left))
			plan_names_add(&p->groups, db_group_name(p->db, groups[i]));
	}
}

/* Returns the own value of a node or group. NULL: it will have none that counts. */
static const char *preview_own(
	const struct preview *p, bool node, const char *object, const char *name)
{
	const struct plan_op *op =
		unit_find_op(p->unit, node ? KEY_NODES : KEY_GROUPS, object, name);
	struct db_value value;
	uint32_t number;

	if (op)
		return op->kind == PLAN_PUT ? op->value : NULL;
	if (!plan_find_object(p->db, node, object, &number) ||
		(!node && *db_group_noderange(p->db, number)))
		return NULL;
	return plan_own_value(p->db, node, number, name, &value) ? value.text : NULL;
}

/* Returns the value in effect, or "" if there will be none. */
static const char *preview_value(const struct preview *p, const char *name)
{
	const char *text = preview_own(p, true, db_node_name(p->db, p->node), name);

	for (size_t i = 0; !text && i < p->groups.n; i++)
		text = preview_own(p, false, p->groups.at[i], name);
	return text ? text : "";
}

static bool preview_changes(struct preview *p, const char *name);

static int preview_on_reference(const char *name, struct buf *out, struct err *err, void *arg)
{
	struct preview *p = arg;
	struct db_value value;

	if (!db_attribute_referred(p->db, name, err))
		return -ENOENT;
	name = attribute_unalias(name);
	p->changes = p->changes || preview_changes(p, name);
	db_node_value(p->db, p->node, name, &value);
	return buf_str(out, value.kind == DB_PLAIN ? value.text : "");
}

static bool preview_changes(struct preview *p, const char *name)
{
	const struct expression_scope scope = {
		db_node_name(p->db, p->node), preview_on_reference, p, &p->budget};
	CLEANUP(buf_done) struct buf result = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value before;

	db_node_value(p->db, p->node, name, &before);
	if (!text_eq(before.text, preview_value(p, name)))
		return true;
	if (before.kind != DB_EXPRESSION || p->level == LEVELS_MAX)
		return false;
	/* The evaluation only serves to find the references. */
	p->level++;
	(void)!expression_evaluate(before.text, before.len, &scope, &result, NULL);
	p->level--;
	return p->changes;
}

/* Returns the guarded attribute that gets another value; NULL: none does. */
static const char *find_arming(const struct db *db, const struct unit *unit, uint32_t node,
	const char *joined, const char *left)
{
	struct preview p = {.db = db, .unit = unit, .node = node, .budget = DB_EVALUATION_WORK};
	const char *const *name = guarded;

	preview_find_groups(&p, joined, left);
	while (*name && !(*preview_value(&p, *name) && preview_changes(&p, *name)))
		name++;
	plan_names_done(&p.groups);
	return *name;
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
