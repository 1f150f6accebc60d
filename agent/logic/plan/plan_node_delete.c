/*
 * Deletes and renames nodes, with one unit per node. Deleting removes all keys below the node's
 * name. Renaming copies them to the new name and deletes the old ones in the same unit. Two nodes
 * can't exchange their names in one request: a new name must be free when the request is made.
 */
#include "config.h"

#include <errno.h>

#include "base/mem.h"
#include "base/name.h"
#include "model/keys.h"
#include "plan/plan_private.h"

static int plan_node_delete_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	uint32_t node;

	(void)plan;
	(void)err;
	if (!db_node_find(db, job->object, &node))
		return WORK_NOTHING;
	unit_compare(unit, PLAN_EXISTS, unit_key(unit, KEY_NODES, job->object, "groups"), 0);
	unit_delete_prefix(unit, unit_key(unit, KEY_NODES, job->object, ""));
	return WORK_UNIT;
}

static const struct plan_kind node_delete_kind = {.done = "deleted", .work = plan_node_delete_work};

int plan_new_node_delete(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, struct err *err)
{
	static plan_make_fn *const make[] = {plan_note_nodes_gone, NULL};
	struct plan *plan = plan_resume(pieces);

	if (!plan) {
		int rc;

		plan = plan_alloc(&node_delete_kind);
		plan->removes_nodes = true;
		plan->make = make;
		rc = plan_add_nodes(plan, db, pieces, noderange, err);
		if (rc < 0) {
			plan_free(plan);
			return rc;
		}
	}
	return plan_make(ret, plan, db, pieces, err);
}

struct plan *plan_new_node_delete_names(const char *const *names, size_t n)
{
	struct plan *plan = plan_alloc(&node_delete_kind);

	for (size_t i = 0; i < n; i++)
		(void)plan_add_job(plan, names[i]);
	return plan;
}

static int plan_node_rename_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	uint32_t node, other;
	int rc;

	(void)plan;
	if (!db_node_find(db, job->object, &node))
		return err_set(err, -ENOENT, "The following nodes to rename do not exist: %s",
			job->object);
	if (db_node_find(db, job->to, &other))
		return err_set(err, -EINVAL,
			"The following requested new names conflict with existing nodes: %s",
			job->to);
	rc = plan_copy_object(db, KEY_NODES, job->object, job->to, node, unit, err);
	if (rc == 0)
		rc = plan_copy_groups(db, job->object, job->to, unit, err);
	if (rc < 0)
		return rc;
	unit_delete_prefix(unit, unit_key(unit, KEY_NODES, job->object, ""));
	if (unit_check(unit, NULL) < 0)
		return err_set(err, -E2BIG,
			"%s is too large to be renamed in one transaction (%d keys, %zu KiB): move "
			"attributes to a group first, or define %s and remove %s",
			job->object, PLAN_UNIT_OPS_MAX, PLAN_UNIT_BYTES_MAX >> 10, job->to,
			job->object);
	return WORK_UNIT;
}

static const struct plan_kind node_rename_kind = {.done = "renamed", .work = plan_node_rename_work};

/* ---- new names ---- */

static int plan_node_new_name(const struct plan *plan, const struct db *db, struct job *job,
	struct buf *name, struct err *err)
{
	uint32_t node;
	int rc;

	if (!db_node_find(db, job->object, &node))
		return err_set(err, -ENOENT, "The following nodes to rename do not exist: %s",
			job->object);
	rc = db_node_evaluate(db, node, plan->to, name, err);
	if (rc == 0)
		rc = name_object_check(buf_cstr(name), "node", err);
	if (rc == 0)
		job->to = xstrdup(buf_cstr(name));
	return rc;
}

static int plan_node_make_names(struct plan *plan, const struct db *db, struct err *err)
{
	CLEANUP(buf_done) struct buf name = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t end = plan_piece_end(plan, 4);

	for (; plan->made < end; plan->made++) {
		if (plan_node_new_name(plan, db, &plan->jobs[plan->made], &name, err) < 0)
			return plan_bad(err);
	}
	return plan->made < plan->n_jobs ? -EAGAIN : 0;
}

static int plan_node_check_twice(struct plan *plan, const struct db *db UNUSED, struct err *err)
{
	CLEANUP(freep) char **names = xcalloc(plan->n_jobs, sizeof(*names));
	const struct plan_names all = {.at = names, .n = plan->n_jobs};
	const char *twice;

	for (size_t i = 0; i < plan->n_jobs; i++)
		names[i] = plan->jobs[i].to;
	twice = plan_names_twice(&all);
	if (!twice)
		return 0;
	err_set(err, -EINVAL, "Requested to rename multiple nodes to the same name: %s", twice);
	return plan_bad(err);
}

/* The number of names that an error lists. */
#define NAMES_SHOWN 10

static int plan_node_refuse_taken(const struct plan *plan, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ERR_TEXT_MAX);
	const struct plan_names *names = &plan->names;
	int rc = 0;

	for (size_t i = 0; i < names->n && rc == 0; i++)
		rc = buf_printf(&text, "%s%s", i ? "," : "", names->at[i]);
	if (rc == 0 && plan->n_found > names->n)
		rc = buf_printf(&text, " and %zu more", plan->n_found - names->n);
	err_set(err, -EINVAL, "The following requested new names conflict with existing nodes: %s",
		buf_cstr(&text));
	return plan_bad(err);
}

static int plan_node_check_taken(struct plan *plan, const struct db *db, struct err *err)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t node;

	for (; plan->made < end; plan->made++) {
		const char *to = plan->jobs[plan->made].to;

		if (db_node_find(db, to, &node) && plan->n_found++ < NAMES_SHOWN)
			plan_names_add(&plan->names, to);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	return plan->n_found > 0 ? plan_node_refuse_taken(plan, err) : 0;
}

static int plan_node_begin_rename(struct plan **ret, const struct db *db,
	struct plan_pieces *pieces, const char *noderange, const char *to, struct err *err)
{
	static plan_make_fn *const make[] = {plan_node_make_names, plan_node_check_twice,
		plan_node_check_taken, plan_note_nodes_gone, plan_note_hidden, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_alloc(&node_rename_kind);
	int rc = plan_add_nodes(plan, db, pieces, noderange, err);

	if (rc < 0)
		return rc;
	if (plan->n_jobs == 0)
		return err_set(err, -EINVAL, "Bad Request - No action to take, noderange is empty");
	plan->to = xstrdup(to);
	plan->removes_nodes = true;
	plan->make = make;
	*ret = TAKE(plan);
	return 0;
}

int plan_new_node_rename(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const char *to, struct err *err)
{
	struct plan *plan = plan_resume(pieces);
	int rc = plan ? 0 : plan_node_begin_rename(&plan, db, pieces, noderange, to, err);

	return rc < 0 ? rc : plan_make(ret, plan, db, pieces, err);
}
