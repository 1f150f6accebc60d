/*
 * Changes and creates groups: first the group itself, with one unit, and when the database has that
 * change, its members, with one unit per node.
 *
 * Every write below a group compares the revision of its `noderange` key, so that nothing is
 * written to a group that is being deleted or renamed. Giving a group a noderange takes two units,
 * because no condition of etcd can express that no node lists the group. The first unit writes a
 * marker to `noderange`, so that no node can join. When the database has the marker, the second
 * unit writes the noderange or, if the group has members or attributes after all, restores the old
 * state.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/keys.h"
#include "noderange/noderange.h"
#include "plan/plan_private.h"
#include "plan/undo.h"

static bool plan_group_on_attribute(
	const char *name, const struct db_value *value UNUSED, void *arg)
{
	if (text_eq(name, "noderange"))
		return true;
	*(bool *)arg = true;
	return false;
}

/* An error if the group has members or attributes of its own, which a group with a noderange can't
 * have. */
static int plan_group_check_bare(const struct db *db, uint32_t group, struct err *err)
{
	bool some = false;

	if (!bitset_empty(db_group_members(db, group)))
		return err_set(err, -EINVAL, "Cannot set both nodes and noderange on group");
	db_group_each(db, group, plan_group_on_attribute, &some);
	if (some)
		return err_set(err, -EINVAL, "Cannot set noderange on a group with attributes");
	return 0;
}

/* The request that gives the group a noderange; NULL: none does. */
static struct plan_request *plan_group_noderange_of(struct plan *plan)
{
	struct plan_request *request = plan_find_request(plan, "noderange");

	return request && request->how != PLAN_CLEAR && *request->value ? request : NULL;
}

/* An error if another group is being renamed to this one, which must then stay until that is
 * complete. */
static int plan_group_check_target(const struct db *db, const char *name, struct err *err)
{
	uint32_t group;

	bitset_foreach (group, db_groups_leaving(db)) {
		if (text_eq(text_after(db_group_leaving(db, group), DB_LEAVING_RENAMED), name))
			return plan_group_check(db, group, err);
	}
	return 0;
}

static int plan_group_give_noderange(struct plan *plan, const struct db *db, struct job *job,
	uint32_t group, struct unit *unit, struct err *err)
{
	const struct plan_request *request = plan_group_noderange_of(plan);
	const char *key = unit_key(unit, KEY_GROUPS, plan->group, "noderange");
	const char *leaving = db_group_leaving(db, group);
	const char *text = request->value;
	bool becoming = text_eq(leaving, PLAN_GIVEN_NODERANGE);
	struct err why = {""};
	int rc = 0;

	if (!becoming)
		rc = plan_group_check(db, group, err);
	if (rc == 0)
		rc = plan_group_check_target(db, plan->group, err);
	if (rc < 0)
		return rc;
	rc = plan_group_check_bare(db, group, &why);
	if (rc < 0 && !becoming)
		return err_set(err, rc, "%s", why.text);
	if (rc < 0) {
		unit->fails = xstrdup(why.text);
		text = "";
	}
	if (!leaving && text_eq(db_group_noderange(db, group), text))
		return WORK_NOTHING;
	job->more = !becoming && !*db_group_noderange(db, group);
	plan_compare_group(db, plan->group, unit);
	unit_put_text(unit, key, job->more ? PLAN_GIVEN_NODERANGE : text);
	return WORK_UNIT;
}

static int plan_group_set_one(struct plan *plan, const struct db *db, uint32_t group,
	struct plan_request *request, struct unit *unit, struct err *err)
{
	const struct plan_value *value;
	struct db_value own;
	const char *key;
	int64_t revision = 0;
	bool there;
	int rc;

	if (!plan_request_has_value(request))
		return 0;
	rc = plan_request_value(request, request->name, &value, err);
	if (rc < 0)
		return rc;
	key = unit_key(unit, KEY_GROUPS, plan->group, request->name);
	there = db_raw(db, key, &revision);
	if (value->clear ? !there
			 : there && db_group_own(db, group, request->name, &own) &&
				   plan_value_same(plan, key, value, &own))
		return 0;
	unit_compare(unit, PLAN_MOD, key, revision);
	if (value->clear)
		unit_delete(unit, key);
	else
		unit_put_value(unit, key, value);
	return 0;
}

static int plan_group_set(struct plan *plan, const struct db *db, struct job *job, uint32_t group,
	struct unit *unit, struct err *err)
{
	const struct plan_request *noderange = plan_find_request(plan, "noderange");
	bool dynamic = *db_group_noderange(db, group) != '\0';
	int rc;

	if (plan_group_noderange_of(plan))
		return plan_group_give_noderange(plan, db, job, group, unit, err);
	rc = plan_group_check(db, group, err);
	if (rc < 0)
		return rc;
	for (size_t i = 0; i < plan->n_requests; i++) {
		struct plan_request *request = &plan->requests[i];

		if (dynamic && !noderange && request->how != PLAN_CLEAR)
			return err_set(err, -EINVAL,
				"Attributes cannot be set on a group with a noderange");
		rc = plan_group_set_one(plan, db, group, request, unit, err);
		if (rc < 0)
			return rc;
	}
	if (dynamic && noderange)
		unit_put_text(unit, unit_key(unit, KEY_GROUPS, plan->group, "noderange"), "");
	if (unit->view.n_ops == 0)
		return WORK_NOTHING;
	plan_compare_group(db, plan->group, unit);
	return plan_check_locks(plan, db, db_group_members(db, group), MEMBERSHIP_KEEP, unit, err);
}

static int plan_group_create(
	struct plan *plan, const struct db *db, struct unit *unit, struct err *err)
{
	const struct plan_request *noderange = plan_group_noderange_of(plan);

	plan_compare_none(db, unit_key(unit, KEY_GROUPS, plan->group, ""), unit);
	unit_put_text(unit, unit_key(unit, KEY_GROUPS, plan->group, "noderange"),
		noderange ? noderange->value : "");
	return plan_put_values(plan, KEY_GROUPS, plan->group, unit, err);
}

static int plan_group_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	uint32_t group;

	if (!job->group)
		return plan_change_membership(plan, db, job, unit, err);
	if (db_group_find(db, plan->group, &group)) {
		/* the plan has no jobs for the members of a group that did not exist when the plan
		 * was made */
		if (plan->new_group && plan_find_request(plan, "nodes"))
			return err_set(err, -EEXIST,
				"group %s was created by a concurrent request: run the command "
				"again",
				plan->group);
		return plan_group_set(plan, db, job, group, unit, err);
	}
	job->creates = plan->create;
	if (plan->create)
		return plan_group_create(plan, db, unit, err);
	return err_set(err, -EINVAL, "%s group does not exist", plan->group);
}

static bool plan_group_advance(struct plan *plan, const struct db *db UNUSED)
{
	struct job *first = &plan->jobs[0];

	if (plan->n_jobs == 0)
		return false;
	if (first->group && first->state == JOB_WAITING) {
		plan_redo(plan, 0, 0);
		return true;
	}
	if (plan->stage >= 2)
		return false;
	plan->stage = 2;
	if (first->group && first->state != JOB_APPLIED)
		plan_stop(plan, plan->why);
	return true;
}

/* The least space for a node's list of groups with this name in it. A group that does not exist yet can't be rehearsed. */
static size_t plan_member_space(const char *node, const char *group)
{
	return plan_value_space(
		strlen(KEY_NODES "/groups") + strlen(node), strlen(group), PLAN_CLEAR_TEXT);
}

static size_t plan_group_create_space(struct plan *plan, const struct db *db, struct job *job)
{
	if (job->group || !plan->new_group)
		return plan_rehearse_space(plan, db, job);
	return plan_member_space(job->object, plan->group);
}

static const struct plan_kind group_set_kind = {.done = "changed",
	.work = plan_group_work,
	.advance = plan_group_advance,
	.space = plan_rehearse_space};
static const struct plan_kind group_create_kind = {.done = "created",
	.work = plan_group_work,
	.advance = plan_group_advance,
	.space = plan_group_create_space};

/* ---- members ---- */

/* An error if the lock of one of the nodes forbids that it joins or leaves the group, as that will be after the request. */
static int plan_group_check_locks(struct plan *plan, const struct db *db,
	const struct bitset *nodes, enum membership_change membership, struct err *err)
{
	CLEANUP(unit_freep) struct unit *unit = xcalloc(1, sizeof(*unit));
	int rc = plan_group_work(plan, db, &plan->jobs[0], unit, err);

	return rc < 0 ? rc : plan_check_locks(plan, db, nodes, membership, unit, err);
}

static int plan_group_add_jobs(struct plan *plan, const struct db *db, const struct bitset *nodes,
	enum membership_change membership, bool strict, struct err *err)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	size_t n = db_sorted(db, nodes, &sorted);
	int rc = plan_group_check_locks(plan, db, nodes, membership, err);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < n; i++) {
		struct job *job = plan_add_job(plan, db_node_name(db, sorted[i]));

		job->membership = (uint8_t)membership;
		job->strict = strict;
		job->stage = 2;
	}
	return 0;
}

/* The nodes that the request names. */
static int plan_group_named_nodes(const struct plan *plan, const struct db *db,
	struct plan_pieces *pieces, const struct plan_request *request, struct bitset *ret,
	struct err *err)
{
	struct noderange_source source = db_noderange_source(db);
	CLEANUP(plan_names_done) struct plan_names names = {0};
	char shown[TEXT_PRINTABLE_MAX];
	uint32_t node;

	source.complete = true;
	source.progress = pieces ? pieces->noderange : NULL;
	if (request->how == PLAN_CLEAR || !*request->value)
		return 0;
	if (request->how == PLAN_EXPRESSION || request->how == PLAN_HASHED)
		return err_set(err, -EINVAL, "nodes attribute on group must be list");
	if (request->how != PLAN_LIST)
		return noderange_evaluate(&source, request->value, ret, err);
	plan_names_split(&names, request->value);
	for (size_t i = 0; i < names.n; i++) {
		if (!db_node_find(db, names.at[i], &node))
			return err_set(err, -EINVAL, "%s node does not exist to add to %s",
				text_printable(names.at[i], strlen(names.at[i]), shown),
				plan->group);
		bitset_add(ret, node);
	}
	return 0;
}

/* The name of the first node in natural order. */
static const char *first_node(const struct db *db, const struct bitset *nodes)
{
	CLEANUP(freep) uint32_t *sorted = NULL;

	return db_sorted(db, nodes, &sorted) ? db_node_name(db, sorted[0]) : "";
}

static int plan_group_change_members(struct plan *plan, const struct db *db,
	struct plan_pieces *pieces, const struct plan_request *request, struct err *err)
{
	CLEANUP(bitset_done) struct bitset named = BITSET_INIT;
	CLEANUP(bitset_done) struct bitset in = BITSET_INIT;
	CLEANUP(bitset_done) struct bitset out = BITSET_INIT;
	const struct bitset none = BITSET_INIT, *members = &none;
	uint32_t group;
	int rc;

	if (text_eq(plan->group, DB_EVERYTHING))
		return err_set(
			err, -EINVAL, "all nodes are always members of group %s", plan->group);
	rc = plan_group_named_nodes(plan, db, pieces, request, &named, err);
	if (rc < 0)
		return rc;
	bitset_copy(&in, &named);
	if (db_group_find(db, plan->group, &group))
		members = db_group_members(db, group);
	if (request->how == PLAN_PREPEND) {
		bitset_intersect(&in, members);
		if (!bitset_empty(&in))
			return err_set(err, -EINVAL, "%s is already in group %s",
				first_node(db, &in), plan->group);
		return plan_group_add_jobs(plan, db, &named, MEMBERSHIP_JOIN, true, err);
	}
	bitset_subtract(&in, members);
	if (request->how == PLAN_REMOVE) {
		if (!bitset_empty(&in))
			return err_set(err, -EINVAL, "node \"%s\" is not a member of %s",
				first_node(db, &in), plan->group);
		return plan_group_add_jobs(plan, db, &named, MEMBERSHIP_LEAVE, true, err);
	}
	bitset_copy(&out, members);
	bitset_subtract(&out, &named);
	rc = plan_group_add_jobs(plan, db, &in, MEMBERSHIP_JOIN, false, err);
	return rc < 0 ? rc : plan_group_add_jobs(plan, db, &out, MEMBERSHIP_LEAVE, false, err);
}

/* ---- requests ---- */

static int plan_group_check_requests(struct plan *plan, struct err *err)
{
	const struct plan_request *noderange = plan_find_request(plan, "noderange");
	struct err lacks = {""};

	if (!noderange)
		return 0;
	if (text_eq(plan->group, DB_EVERYTHING))
		return err_set(err, -EINVAL,
			"group %s contains all nodes and cannot have a noderange", plan->group);
	if (plan_group_noderange_of(plan) && noderange_lacks_operand(noderange->value, &lacks))
		return err_set(err, -EINVAL, "noderange: %s", lacks.text);
	if (plan_group_noderange_of(plan) && plan->n_requests > 1)
		return err_set(err, -EINVAL,
			plan_find_request(plan, "nodes")
				? "Cannot set both nodes and noderange on group"
				: "noderange attribute must be set by itself");
	return 0;
}

static int plan_group_fill(struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	const char *group, const struct plan_change *changes, size_t n, struct err *err)
{
	const struct plan_request *nodes;
	struct job *job;
	uint32_t number;
	int rc;

	plan->about_group = true;
	plan->group = xstrdup(group);
	plan->new_group = !db_group_find(db, group, &number);
	rc = plan_add_requests(plan, db, changes, n, NULL, err);
	if (rc == 0)
		rc = plan_group_check_requests(plan, err);
	if (rc < 0)
		return plan_bad(err);
	plan_review_addresses(plan, db);
	nodes = plan_find_request(plan, "nodes");
	job = plan_add_job(plan, group);
	job->group = true;
	rc = plan_rehearse(plan, db, job, err);
	if (rc >= 0 && nodes)
		rc = plan_group_change_members(plan, db, pieces, nodes, err);
	/* if the request only changes the members, the group itself needs no job that is
	 * reported */
	if (rc >= 0 && nodes && !plan->create && plan->n_requests == 1 && plan->n_jobs > 1)
		plan->jobs[0].step = true;
	if (rc == -EAGAIN)
		return rc;
	return rc < 0 ? plan_bad(err) : 0;
}

int plan_new_group_set(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *group, const struct plan_change *changes, size_t n, struct err *err)
{
	CLEANUP(plan_freep) struct plan *plan = plan_alloc(&group_set_kind);
	char shown[TEXT_PRINTABLE_MAX];
	uint32_t number;
	int rc;

	if (n == 0)
		return err_set(err, -EINVAL, "Bad Request - no request data provided");
	if (!db_group_find(db, group, &number))
		return err_set(err, -EINVAL, "Bad Request - %s group does not exist",
			text_printable(group, strlen(group), shown));
	rc = plan_group_fill(plan, db, pieces, group, changes, n, err);
	if (rc < 0)
		return rc;
	*ret = TAKE(plan);
	return 0;
}

int plan_new_group_create(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *group, const struct plan_change *changes, size_t n, struct err *err)
{
	static plan_make_fn *const make[] = {plan_refuse_shared_name, plan_note_existing, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_resume(pieces);
	int rc;

	if (plan)
		return plan_make(ret, TAKE(plan), db, pieces, err);
	plan = plan_alloc(&group_create_kind);
	plan->create = true;
	if (name_object_check(group, "group", err) < 0)
		return plan_bad(err);
	rc = plan_group_fill(plan, db, pieces, group, changes, n, err);
	if (rc < 0)
		return rc;
	plan->make = make;
	return plan_make(ret, TAKE(plan), db, pieces, err);
}

/* ---- deleting and renaming ---- */

/*
 * Deletes and renames groups, so that no node lists a missing group afterwards. Stages:
 *
 * 1. Write a marker to the group's `noderange` key, so that no node can join it any more. A rename
 *    also creates the new group, as a copy of the old one, in the same unit.
 * 2. When the database has the marker, remove the group from the list of each member, or replace it
 *    by the new group. Each node is one unit.
 * 3. When no node in the database lists the group any more, delete the old group.
 *
 * After an interruption the marker tells what was begun, and the same command completes it. Between
 * stages 1 and 3 nodes inherit the same attributes from either group. A node that is renamed during
 * stage 2 keeps its list of groups, so the stage is repeated until no member is found. After that
 * no node can list the group any more, because every write that adds it compares a key that stage 1
 * or 2 has written.
 */

#define ROUNDS_MAX 32

/* The marker in the group's `noderange` key. */
static const char *group_delete_marker(const struct plan *plan, struct unit *unit)
{
	char text[sizeof(DB_LEAVING_RENAMED) + ATTRIBUTE_NAME_MAX + 1] = DB_LEAVING_DELETED;

	if (plan->to) {
		memcpy(text, DB_LEAVING_RENAMED, sizeof(DB_LEAVING_RENAMED));
		memcpy(text + strlen(DB_LEAVING_RENAMED), plan->to, strlen(plan->to) + 1);
	}
	return unit_copy(unit, text, strlen(text));
}

static int plan_group_delete_check_new_name(
	const struct plan *plan, const struct db *db, struct err *err)
{
	uint32_t other;

	if (plan->to && db_group_find(db, plan->to, &other))
		return err_set(err, -EINVAL,
			"The following requested new names conflict with existing groups: %s",
			plan->to);
	return 0;
}

/* Continues an interrupted deletion or rename. */
static int plan_group_delete_go_on(const struct plan *plan, const struct db *db, struct job *job,
	uint32_t group, struct unit *unit, struct err *err)
{
	uint32_t other;

	if (!text_eq(db_group_leaving(db, group), group_delete_marker(plan, unit)))
		return plan_group_check(db, group, err);
	if (plan->to && !db_group_find(db, plan->to, &other))
		return err_set(err, -ENOENT,
			"group %s was being renamed to %s, which no longer exists: run "
			"nodegroupdefine %s, then rename again",
			plan->group, plan->to, plan->to);
	job->more = true;
	return WORK_NOTHING;
}

/* Stage 1. A group that can't have members is deleted or renamed at once. */
static int plan_group_delete_begin(struct plan *plan, const struct db *db, struct job *job,
	uint32_t group, struct unit *unit, struct err *err)
{
	const char *noderange = db_group_noderange(db, group);
	int rc;

	/* a group that is being given a noderange can be deleted, too: no node can join it
	 * either */
	if (db_group_leaving(db, group) &&
		(plan->to || !text_eq(db_group_leaving(db, group), PLAN_GIVEN_NODERANGE)))
		return plan_group_delete_go_on(plan, db, job, group, unit, err);
	rc = plan_group_check_target(db, plan->group, err);
	if (rc == 0)
		rc = plan_group_delete_check_new_name(plan, db, err);
	if (rc == 0 && plan->to)
		rc = plan_copy_object(db, KEY_GROUPS, plan->group, plan->to, group, unit, err);
	else if (rc == 0)
		rc = plan_check_locks(
			plan, db, db_group_members(db, group), MEMBERSHIP_LEAVE, unit, err);
	if (rc < 0)
		return rc;
	if (plan->to)
		unit_put_text(unit, unit_key(unit, KEY_GROUPS, plan->to, "noderange"), noderange);
	else
		plan_compare_group(db, plan->group, unit);
	if (unit_check(unit, NULL) < 0)
		return err_set(err, -E2BIG,
			"%s is too large to be renamed in one transaction (%d keys, %zu KiB): move "
			"attributes to another group first",
			plan->group, PLAN_UNIT_OPS_MAX, PLAN_UNIT_BYTES_MAX >> 10);
	/* no node can have joined a group with a noderange */
	if (*noderange && bitset_empty(db_group_members(db, group))) {
		unit_delete_prefix(unit, unit_key(unit, KEY_GROUPS, plan->group, ""));
		return WORK_UNIT;
	}
	job->more = true;
	unit_put_text(unit, unit_key(unit, KEY_GROUPS, plan->group, "noderange"),
		group_delete_marker(plan, unit));
	return WORK_UNIT;
}

static int plan_group_delete_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	uint32_t group;

	if (!job->group)
		return plan_change_membership(plan, db, job, unit, err);
	if (!db_group_find(db, plan->group, &group)) {
		if (plan->to && plan->stage == 1)
			return err_set(err, -ENOENT,
				"The following groups to rename do not exist: %s", plan->group);
		return WORK_NOTHING;
	}
	if (plan->stage == 1)
		return plan_group_delete_begin(plan, db, job, group, unit, err);
	if (!text_eq(db_group_leaving(db, group), group_delete_marker(plan, unit)))
		return err_set(
			err, -EBUSY, "group %s was changed by a concurrent request", plan->group);
	plan_compare_group(db, plan->group, unit);
	unit_delete_prefix(unit, unit_key(unit, KEY_GROUPS, plan->group, ""));
	return WORK_UNIT;
}

static bool plan_group_delete_members_done(const struct plan *plan)
{
	for (size_t i = 1; i < plan->n_jobs; i++) {
		if (plan->jobs[i].state != JOB_APPLIED)
			return false;
	}
	return true;
}

/* Adds jobs for the nodes that list the group now. False: none does. */
static bool plan_group_delete_add_members(struct plan *plan, const struct db *db)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	uint32_t group;
	size_t n;

	if (!db_group_find(db, plan->group, &group))
		return false;
	n = db_sorted(db, db_group_members(db, group), &sorted);
	for (size_t i = 0; i < n; i++) {
		struct job *job = plan_add_job(plan, db_node_name(db, sorted[i]));

		job->membership = MEMBERSHIP_LEAVE;
		job->stage = 2;
		job->step = true;
	}
	return n > 0;
}

static bool plan_group_delete_advance(struct plan *plan, const struct db *db)
{
	if (plan->n_jobs == 0 || plan->stage >= 3 || plan->jobs[0].state != JOB_WAITING)
		return false;
	plan->remedy = "run the same command again to finish";
	plan->stage = 2;
	if (!plan_group_delete_members_done(plan) || plan->rounds++ >= ROUNDS_MAX) {
		plan_fail(plan, &plan->jobs[0],
			plan->why ? plan->why : "nodes keep being added to the group");
		return false;
	}
	if (plan_group_delete_add_members(plan, db))
		return true;
	plan->stage = 3;
	plan_redo(plan, 0, 0);
	return true;
}

/* The members get their jobs only after the first write, so they count for that of the group. */
static size_t plan_group_rename_space(struct plan *plan, const struct db *db, struct job *job)
{
	size_t space = plan_rehearse_space(plan, db, job);
	uint32_t group, node;

	if (!db_group_find(db, plan->group, &group))
		return space;
	bitset_foreach (node, db_group_members(db, group))
		space += plan_member_space(db_node_name(db, node), plan->to);
	return space;
}

static const struct plan_kind group_delete_kind = {.done = "deleted",
	.deletes = true,
	.work = plan_group_delete_work,
	.advance = plan_group_delete_advance};
static const struct plan_kind group_rename_kind = {.done = "renamed",
	.work = plan_group_delete_work,
	.advance = plan_group_delete_advance,
	.space = plan_group_rename_space};

static int plan_group_delete_rehearse(struct plan *plan, const struct db *db, struct err *err)
{
	return plan_rehearse(plan, db, &plan->jobs[0], err) < 0 ? plan_bad(err) : 0;
}

/* to: the new name; NULL: the group is deleted. */
static int plan_group_delete_or_rename(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, const char *to, plan_make_fn *const *steps,
	struct err *err)
{
	const struct plan_kind *kind = to ? &group_rename_kind : &group_delete_kind;
	struct plan *plan = plan_resume(pieces);
	struct job *job;

	if (plan)
		return plan_make(ret, plan, db, pieces, err);
	if (text_eq(group, DB_EVERYTHING))
		return err_set(err, -EINVAL,
			"Bad Request - group %s can't be %s because it contains all nodes", group,
			kind->done);
	if (to && name_object_check(to, "group", err) < 0)
		return plan_bad(err);
	plan = plan_alloc(kind);
	plan->make = steps;
	plan->about_group = true;
	plan->group = xstrdup(group);
	plan->to = xstrdup_null(to);
	job = plan_add_job(plan, group);
	job->group = true;
	job->to = xstrdup_null(to);
	return plan_make(ret, plan, db, pieces, err);
}

int plan_new_group_delete(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *group, struct err *err)
{
	static plan_make_fn *const steps[] = {plan_group_delete_rehearse, plan_find_referrers,
		plan_note_referrers, plan_note_missing, NULL};

	return plan_group_delete_or_rename(ret, db, pieces, group, NULL, steps, err);
}

int plan_new_group_rename(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *group, const char *to, struct err *err)
{
	static plan_make_fn *const steps[] = {plan_group_delete_rehearse, plan_refuse_shared_name,
		plan_find_referrers, plan_note_referrers, NULL};

	return plan_group_delete_or_rename(ret, db, pieces, group, to, steps, err);
}

int undo_plan_rename(
	struct plan **ret, const struct db *db, const char *group, const char *to, struct err *err)
{
	static plan_make_fn *const steps[] = {
		plan_group_delete_rehearse, plan_find_referrers, plan_note_referrers, NULL};

	return plan_group_delete_or_rename(ret, db, NULL, group, to, steps, err);
}
