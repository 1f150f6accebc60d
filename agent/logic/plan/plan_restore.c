/*
 * Restores a backup, with one unit per node and group. A unit writes all keys that differ from the
 * backup, or none of them. Stages:
 *
 * 1. groups without a noderange, so that nodes can join them
 * 2. nodes, which also leave the groups that they are not in according to the backup
 * 3. groups with a noderange, which have no members any more
 *
 * An existing object has one condition: nothing was written below its name since the unit was made.
 * A new object must not exist; when restoring into an empty collective, all objects are new.
 *
 * Commands can give an object more than one transaction holds. It gets several units then, one in each
 * round of its stage: the first one creates it, and each continues where the one before it has ended.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/keys.h"
#include "plan/backup_deployment.h"
#include "plan/backup_object.h"

#define STAGES 3

/* The state while the unit of one object is made. */
struct restoring {
	struct plan *plan;
	const struct db *db;
	struct backup_object *object;
	const char *folder, *prefix;
	struct unit *unit;
	uint32_t number; /* in the database, if it exists */
	bool exists, node;
	bool more; /* the unit does not hold everything */
};

/* ---- existing objects ---- */

/* A value that is still to be sealed or hashed can't be compared. */
static bool restore_differs(const struct restoring *r, const char *name, const char *text,
	size_t len, enum plan_protection protection)
{
	return !r->exists || protection == PLAN_SEAL || protection == PLAN_HASH ||
	       !backup_has_text(r->db, r->node, r->number, name, text, len);
}

/* False: the unit has no room for it. */
static bool restore_put(struct restoring *r, const char *name, const char *text, size_t len,
	enum plan_protection protection)
{
	const char *key;

	if (!restore_differs(r, name, text, len, protection))
		return true;
	key = unit_key(r->unit, r->folder, r->object->name, name);
	if (!unit_has_room(r->unit, key, len, protection)) {
		r->more = true;
		return false;
	}
	unit_put(r->unit, key, text, len, protection, protection == PLAN_RESEAL ? key : NULL);
	return true;
}

static void plan_restore_clear(
	const char *key, size_t len, int64_t revision UNUSED, bool usable UNUSED, void *arg)
{
	struct restoring *r = arg;
	const char *name = key + strlen(r->prefix);

	/* a key with a NUL can't be deleted by name, and stays */
	if (strlen(key) != len || !backup_deletes(r->plan->backup, r->object, r->node, name))
		return;
	if (unit_has_room(r->unit, key, 0, PLAN_CLEAR_TEXT))
		unit_delete(r->unit, unit_copy(r->unit, key, len));
	else
		r->more = true;
}

/* Deletes the attributes that are not in the backup, and then writes the others, as far as there is room. */
static void restore_put_values(struct restoring *r)
{
	struct backup_object *object = r->object;

	if (r->exists)
		db_each_key(r->db, r->prefix, plan_restore_clear, r);
	for (object->next = object->done; object->next < object->n; object->next++) {
		const struct backup_value *value = &object->values[object->next];
		struct db_value present;

		if (value->keep)
			continue;
		/* Somebody may have set it since the backup was checked. The deployment state was decided just now. */
		if (object->partial && !comeback_is_state(value->name) &&
			db_node_value(r->db, r->number, value->name, &present))
			continue;
		if (!restore_put(r, value->name, value->text, value->len, value->protection))
			return;
	}
}

static int restore_check_new(const struct restoring *r, struct err *err)
{
	enum backup_mode mode = backup_mode(r->plan->backup);
	const char *kind = r->node ? "node" : "group";
	bool expected = r->object->begun || r->object->partial;

	if (expected && !r->exists)
		return err_set(err, -ENOENT, "%s %s was deleted by a concurrent request", kind,
			r->object->name);
	if (expected || !r->exists || mode == BACKUP_MERGE || mode == BACKUP_REPLACE ||
		(!r->node && text_eq(r->object->name, DB_EVERYTHING)))
		return 0;
	return err_set(
		err, -EEXIST, "%s %s was created by a concurrent request", kind, r->object->name);
}

/* ---- nodes ---- */

/* Each group that the node joins needs a condition, so it joins PLAN_LIST_MAX at most in one unit. */
static int restore_put_groups(struct restoring *r, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	const struct plan_names *groups = &r->object->groups;
	size_t n = groups->n, joined = 0;

	if (n > 0 && text_eq(groups->at[n - 1], DB_EVERYTHING))
		n--;
	for (size_t i = 0; i < n; i++) {
		uint32_t group;
		int rc = plan_group_check_join(r->db, groups->at[i], &group, err);

		if (rc < 0)
			return rc;
		if (!r->exists || !bitset_has(db_group_members(r->db, group), r->number)) {
			if (joined++ >= PLAN_LIST_MAX) {
				r->more = true;
				continue;
			}
			plan_compare_group(r->db, groups->at[i], r->unit);
		}
		rc = buf_printf(&text, "%s%s", text.len ? "," : "", groups->at[i]);
		if (rc < 0)
			return err_set(err, -EINVAL, "the node would be in too many groups");
	}
	restore_put(r, "groups", unit_copy(r->unit, buf_cstr(&text), text.len), text.len,
		PLAN_CLEAR_TEXT);
	return 0;
}

static void restore_put_index(struct restoring *r)
{
	const struct backup_object *object = r->object;
	int64_t number = object->index;
	char text[32];
	int len;

	if (r->exists && backup_keeps_number(r->plan->backup, r->db, object, r->number))
		return;
	if (object->fresh >= 0)
		number = r->plan->first_number + object->fresh;
	len = snprintf(text, sizeof(text), "%" PRId64, number);
	restore_put(r, BACKUP_INDEX, unit_copy(r->unit, text, (size_t)len), (size_t)len,
		PLAN_CLEAR_TEXT);
}

static int restore_node(struct restoring *r, struct err *err)
{
	int rc = restore_check_new(r, err);

	if (rc < 0)
		return rc;
	if (r->exists)
		unit_compare(r->unit, PLAN_EXISTS,
			unit_key(r->unit, KEY_NODES, r->object->name, "groups"), 0);
	rc = restore_put_groups(r, err);
	if (rc == 0)
		restore_put_index(r);
	return rc;
}

/* ---- groups ---- */

static int restore_group(struct restoring *r, struct err *err)
{
	int rc = r->exists ? plan_group_check(r->db, r->number, err) : 0;

	if (rc == 0)
		rc = restore_check_new(r, err);
	if (rc < 0)
		return rc;
	/* members that the restore is going to delete do not count */
	if (r->object->dynamic && r->exists && backup_mode(r->plan->backup) != BACKUP_REPLACE &&
		!bitset_empty(db_group_members(r->db, r->number)))
		return err_set(err, -EINVAL, "group %s has nodes, and can't be given a noderange",
			r->object->name);
	if (r->exists)
		plan_compare_group(r->db, r->object->name, r->unit);
	if (!r->object->dynamic && !text_eq(r->object->name, DB_EVERYTHING))
		restore_put(r, "noderange", "", 0, PLAN_CLEAR_TEXT);
	return 0;
}

/* ---- space ---- */

/* A rehearsal would not do: it fails for a node whose groups do not exist yet, and makes only the first unit of an object. */
static size_t restore_space(const struct db *db, const struct backup_object *object, bool node)
{
	const size_t prefix = strlen(node ? KEY_NODES : KEY_GROUPS) + strlen(object->name);
	struct restoring r = {.db = db, .node = node};
	size_t space = 0;

	if (object->existing)
		return 0;
	r.exists = plan_find_object(db, node, object->name, &r.number);
	/* A node's groups and number, or a group's noderange. */
	if (!r.exists)
		space = (node ? 2 : 1) * (prefix + PLAN_KEY_OVERHEAD);
	for (size_t i = 0; i < object->n; i++) {
		const struct backup_value *value = &object->values[i];

		if (!value->keep && restore_differs(&r, value->name, value->text, value->len,
					    value->protection))
			space += plan_value_space(
				prefix + strlen(value->name), value->len, value->protection);
	}
	return space;
}

bool backup_measure(const struct backup *backup, const struct db *db, size_t *at, size_t *space)
{
	const struct backup_objects *groups = backup_objects(backup, false);
	const struct backup_objects *nodes = backup_objects(backup, true);

	if (*at == groups->n + nodes->n)
		return false;
	if (*at < groups->n)
		*space += restore_space(db, &groups->at[*at], false);
	else
		*space += restore_space(db, &nodes->at[*at - groups->n], true);
	++*at;
	return true;
}

/* ---- the plan ---- */

static struct backup_object *restore_object(const struct plan *plan, const struct job *job)
{
	return &backup_objects(plan->backup, !job->group)->at[job->number];
}

static int plan_restore_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	struct restoring r = {.plan = plan,
		.db = db,
		.object = restore_object(plan, job),
		.folder = job->group ? KEY_GROUPS : KEY_NODES,
		.unit = unit,
		.node = !job->group};
	int rc;

	if (!r.object->begun && backup_is_stale(db, r.object, r.node)) {
		if (!r.object->pin_matters)
			return WORK_NOTHING;
		return err_set(err, -ESTALE,
			"%s %s was changed by a concurrent request: repeat the command",
			r.node ? "node" : "group", r.object->name);
	}
	r.prefix = unit_key(unit, r.folder, r.object->name, "");
	r.exists = plan_find_object(db, r.node, r.object->name, &r.number);
	if (r.exists)
		unit_compare(unit, PLAN_UNCHANGED, r.prefix, db_revision(db));
	else
		plan_compare_none(db, r.prefix, unit);
	if (!r.object->begun)
		backup_decide_state(plan->backup, db, r.object, r.node, false);
	rc = r.node ? restore_node(&r, err) : restore_group(&r, err);
	if (rc < 0)
		return rc;
	restore_put_values(&r);
	job->more = r.more;
	if (!unit->view.n_ops)
		return WORK_NOTHING;
	r.object->differs = true;
	return WORK_UNIT;
}

static size_t plan_restore_space(struct plan *plan, const struct db *db, struct job *job)
{
	return restore_space(db, restore_object(plan, job), !job->group);
}

/* Begins another round for the objects that are not complete. False: there are none. */
static bool plan_restore_continue(struct plan *plan)
{
	bool any = false;

	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];
		struct backup_object *object;

		if (job->state != JOB_WAITING)
			continue;
		object = restore_object(plan, job);
		object->begun = true;
		object->done = object->next;
		plan_redo(plan, i, plan->revision);
		any = true;
	}
	return any;
}

static bool plan_restore_advance(struct plan *plan, const struct db *db UNUSED)
{
	if (plan_restore_continue(plan))
		return true;
	if (plan->stage == STAGES)
		return false;
	plan->stage++;
	return true;
}

static const struct plan_kind restoring = {.done = "restored",
	.work = plan_restore_work,
	.advance = plan_restore_advance,
	.space = plan_restore_space};

static void plan_restore_add_stage(struct plan *plan, uint8_t stage, bool node, bool dynamic)
{
	const struct backup_objects *objects = backup_objects(plan->backup, node);

	for (size_t i = 0; i < objects->n; i++) {
		struct job *job;

		if (objects->at[i].dynamic != dynamic || objects->at[i].existing)
			continue;
		job = plan_add_job(plan, objects->at[i].name);
		job->number = (int64_t)i;
		job->group = !node;
		job->stage = stage;
	}
}

struct plan *plan_new_restore(struct backup *backup)
{
	struct plan *plan = plan_alloc(&restoring);

	plan->backup = backup;
	plan_restore_add_stage(plan, 1, false, false);
	plan_restore_add_stage(plan, 2, true, false);
	plan_restore_add_stage(plan, 3, false, true);
	plan->numbers = backup_numbers(backup, &plan->numbers_above);
	return plan;
}

void plan_restored(const struct plan *plan, size_t *ret_nodes, size_t *ret_groups)
{
	*ret_nodes = *ret_groups = 0;
	for (size_t i = 0; i < plan->n_jobs; i++) {
		const struct job *job = &plan->jobs[i];

		if (job->state != JOB_APPLIED)
			continue;
		/* In an empty collective the group of all nodes counts as new, although it exists. */
		if (!restore_object(plan, job)->differs &&
			backup_mode(plan->backup) != BACKUP_INTO_EMPTY)
			continue;
		if (job->group)
			(*ret_groups)++;
		else
			(*ret_nodes)++;
	}
}
