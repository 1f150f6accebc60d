#include "config.h"
#include "plan/plan_former.h"

#include <string.h>

#include "base/mem.h"
#include "expression/former_name.h"
#include "model/db_catalog.h"
#include "model/keys.h"
#include "plan/plan_private.h"

struct renaming {
	const struct db *db;
	const struct job *job;
	struct unit *unit;
	uint32_t number;
};

static bool plan_former_on_value(const char *former, const struct db_value *value, void *arg)
{
	const struct renaming *r = arg;
	const char *name = former_name_meaning(db_catalog(r->db), former);
	const char *folder = r->job->group ? KEY_GROUPS : KEY_NODES;
	const bool sealed = value->kind == DB_HIDDEN && value->len > 0;
	CLEANUP(freep) char *raw = NULL;
	struct db_value present;
	const char *from;

	if (!name || value->inherited)
		return true;
	from = unit_key(r->unit, folder, r->job->object, former);
	plan_compare_key(r->db, r->unit, folder, r->job->object, former);
	plan_compare_key(r->db, r->unit, folder, r->job->object, name);
	unit_delete(r->unit, from);
	/* As in db_effective_name(), the later of two values counts. */
	if (plan_own_value(r->db, !r->job->group, r->number, name, &present) &&
		present.mod_revision >= value->mod_revision)
		return true;
	raw = plan_raw_string(former, value);
	unit_put(r->unit, unit_key(r->unit, folder, r->job->object, name),
		unit_copy(r->unit, raw, strlen(raw)), strlen(raw),
		sealed ? PLAN_RESEAL : PLAN_CLEAR_TEXT, sealed ? from : NULL);
	return true;
}

static int plan_former_work(struct plan *plan UNUSED, const struct db *db, struct job *job,
	struct unit *unit, struct err *err UNUSED)
{
	struct renaming r = {.db = db, .job = job, .unit = unit};

	if (db_readers(db) != DB_READERS_CURRENT ||
		!plan_find_object(db, !job->group, job->object, &r.number))
		return WORK_NOTHING;
	if (job->group)
		db_group_each(db, r.number, plan_former_on_value, &r);
	else
		db_node_each(db, r.number, plan_former_on_value, &r);
	return unit->view.n_ops > 0 ? WORK_UNIT : WORK_NOTHING;
}

static const struct plan_kind former_kind = {.done = "changed", .work = plan_former_work};

struct plan *plan_new_former(const struct db *db)
{
	struct plan *plan = plan_alloc(&former_kind);
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(db, &groups);
	uint32_t node;

	for (size_t i = 0; i < n; i++)
		plan_add_job(plan, db_group_name(db, groups[i]))->group = true;
	bitset_foreach (node, db_nodes(db))
		plan_add_job(plan, db_node_name(db, node));
	return plan;
}
