/*
 * Writes an undo (plan/undo.h), in the stages of enum undo_stage. As in a restore, an object has one unit, or if that can't hold
 * it, one in each round of its stage.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/undo_object.h"

/* A group that the node joins must not go meanwhile. */
static void undo_compare_groups(
	const struct db *db, const struct undo_object *node, struct unit *unit)
{
	CLEANUP(plan_names_done) struct plan_names groups = {0};
	uint32_t number, group;
	const bool exists = db_node_find(db, node->name, &number);

	plan_names_split(&groups, node->groups);
	for (size_t i = 0; i < groups.n; i++) {
		if (db_group_find(db, groups.at[i], &group) &&
			(!exists || !bitset_has(db_group_members(db, group), number)))
			plan_compare_group(db, groups.at[i], unit);
	}
}

/* False: the unit is full. */
static bool undo_put_edit(const struct db *db, const struct undo_object *object,
	const struct undo_edit *edit, struct unit *unit)
{
	const char *folder = object->node ? KEY_NODES : KEY_GROUPS;
	const char *key = unit_key(unit, folder, object->name, edit->name);
	const enum plan_protection protection =
		undo_is_secret(edit->name) ? PLAN_SEAL : PLAN_CLEAR_TEXT;
	const size_t len = edit->to ? strlen(edit->to) : 0;

	if (!unit_has_room(unit, key, len, protection) ||
		unit->view.n_compares >= PLAN_UNIT_COMPARES_MAX)
		return false;
	/* The condition on the whole object does not notice a deletion. */
	if (edit->from && edit->to)
		plan_compare_key(db, unit, folder, object->name, edit->name);
	if (edit->to)
		unit_put(unit, key, unit_copy(unit, edit->to, len), len, protection, NULL);
	else
		unit_delete(unit, key);
	return true;
}

static int undo_write_object(
	struct undo *undo, const struct db *db, struct job *job, struct unit *unit)
{
	CLEANUP(undo_edits_done) struct undo_edits edits = {0};
	struct undo_object *object = &undo->objects[job->number];
	const enum undo_action action = undo_decide(undo, db, object, &edits);
	const char *folder = object->node ? KEY_NODES : KEY_GROUPS;
	const char *prefix = unit_key(unit, folder, object->name, "");

	if (!object->begun)
		object->action = action;
	if (action == UNDO_NOTHING)
		return WORK_NOTHING;
	if (action == UNDO_CREATE) {
		plan_compare_none(db, prefix, unit);
	} else {
		unit_compare(unit, PLAN_UNCHANGED, prefix, db_revision(db));
		plan_compare_key(
			db, unit, folder, object->name, object->node ? "groups" : "noderange");
	}
	if (action == UNDO_DELETE)
		unit_delete_prefix(unit, prefix);
	if (object->groups)
		undo_compare_groups(db, object, unit);
	for (size_t i = 0; i < edits.n && !job->more; i++)
		job->more = !undo_put_edit(db, object, &edits.at[i], unit);
	return WORK_UNIT;
}

static int plan_undo_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	int rc;

	if (!plan->undo->env.unseal)
		return err_set(err, -ECANCELED, "the undo was interrupted");
	if (job->stage == UNDO_RENAMES)
		return plan->undo->objects[job->number].renames
			       ? plan_node_rename_work(plan, db, job, unit, err)
			       : WORK_NOTHING;
	rc = undo_write_object(plan->undo, db, job, unit);
	if (rc == WORK_UNIT && !unit->view.n_ops)
		return err_set(err, -E2BIG, "the change of %s is too large for a transaction",
			job->object);
	return rc;
}

static size_t plan_undo_space(struct plan *plan, const struct db *db, struct job *job)
{
	if (job->stage == UNDO_RENAMES)
		return plan_rehearse_space(plan, db, job);
	return plan->undo->objects[job->number].space;
}

static bool plan_undo_advance(struct plan *plan, const struct db *db UNUSED)
{
	bool again = false;

	for (size_t i = 0; i < plan->n_jobs; i++) {
		if (plan->jobs[i].state != JOB_WAITING)
			continue;
		plan->undo->objects[plan->jobs[i].number].begun = true;
		plan_redo(plan, i, plan->revision);
		again = true;
	}
	if (again || plan->stage == UNDO_RENAMES)
		return again;
	plan->stage++;
	return true;
}

struct plan *plan_new_undo(struct undo *undo)
{
	static const struct plan_kind kind = {.done = "taken back",
		.work = plan_undo_work,
		.advance = plan_undo_advance,
		.space = plan_undo_space};
	struct plan *plan = plan_alloc(&kind);

	plan->undo = undo;
	undo->users++;
	undo->writing = true;
	for (enum undo_stage stage = UNDO_STATIC_GROUPS; stage <= UNDO_RENAMES; stage++) {
		for (size_t i = 0; i < undo->prefixes.n; i++) {
			const struct undo_object *object = &undo->objects[i];
			const bool renames =
				stage == UNDO_RENAMES && object->node && object->renames;
			struct job *job;

			if (!renames &&
				(object->action == UNDO_NOTHING || undo_stage(object) != stage))
				continue;
			job = plan_add_job(plan, object->name);
			job->to = renames ? xstrdup(object->former) : NULL;
			job->number = (int64_t)i;
			job->group = !object->node;
			job->stage = (uint8_t)stage;
		}
	}
	return plan;
}
