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
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/plan_private.h"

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

int plan_group_check_target(const struct db *db, const char *name, struct err *err)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(db, &groups);

	for (size_t i = 0; i < n; i++) {
		const char *leaving = db_group_leaving(db, groups[i]);
		const char *to = leaving ? text_after(leaving, DB_LEAVING_RENAMED) : NULL;

		if (text_eq(to, name))
			return plan_group_check(db, groups[i], err);
	}
	return 0;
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
			"group %s was being renamed to %s, which is gone: nodegroupdefine %s, and "
			"rename again",
			plan->group, plan->to, plan->to);
	job->more = true;
	return WORK_NOTHING;
}

/* Stage 1. A group that can't have members is deleted or renamed at once. */
static int plan_group_delete_begin(const struct plan *plan, const struct db *db, struct job *job,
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
			err, -EBUSY, "somebody else has changed group %s meanwhile", plan->group);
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
	plan->remedy = "the same command, run again, completes what was begun";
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

static const struct plan_kind group_delete_kind = {.done = "deleted",
	.deletes = true,
	.work = plan_group_delete_work,
	.advance = plan_group_delete_advance};
static const struct plan_kind group_rename_kind = {
	.done = "renamed", .work = plan_group_delete_work, .advance = plan_group_delete_advance};

static int plan_group_delete_rehearse(struct plan *plan, const struct db *db, struct err *err)
{
	return plan_rehearse(plan, db, &plan->jobs[0], err) < 0 ? plan_bad(err) : 0;
}

/* to: the new name; NULL: the group is deleted. */
static int plan_group_delete_or_rename(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *group, const char *to, struct err *err)
{
	static plan_make_fn *const delete_steps[] = {
		plan_group_delete_rehearse, plan_note_group_gone, plan_note_missing, NULL};
	static plan_make_fn *const rename_steps[] = {
		plan_group_delete_rehearse, plan_note_group_gone, plan_note_hidden, NULL};
	const struct plan_kind *kind = to ? &group_rename_kind : &group_delete_kind;
	struct plan *plan = plan_resume(pieces);
	struct job *job;

	if (plan)
		return plan_make(ret, plan, db, pieces, err);
	if (text_eq(group, DB_EVERYTHING))
		return err_set(err, -EINVAL,
			"Bad Request - group %s can't be %s, all nodes are in it", group,
			kind->done);
	if (to && name_object_check(to, "group", err) < 0)
		return plan_bad(err);
	plan = plan_alloc(kind);
	plan->make = to ? rename_steps : delete_steps;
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
	return plan_group_delete_or_rename(ret, db, pieces, group, NULL, err);
}

int plan_new_group_rename(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *group, const char *to, struct err *err)
{
	return plan_group_delete_or_rename(ret, db, pieces, group, to, err);
}
