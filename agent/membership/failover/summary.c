#include "config.h"
#include "failover/summary.h"

#include "base/mem.h"
#include "base/name.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/env.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "record/orders.h"

#define ORPHANS_MAX   100 /* how many names are shown */
#define OTHERS_MAX    100 /* how many managers that are no members are shown */
#define CATCH_UP_TIME (4 * USEC_PER_MSEC)

/* An answer waits no longer than this for the latest changes: clients that ask again and again must
 * not hold up the loop. */
static void summary_catch_up(const struct summary *s, const struct db *db)
{
	const struct loop *loop = s->env->rt->loop;

	(void)node_scan_catch_up(db, loop, loop_now(loop) + CATCH_UP_TIME);
}

/* True: the manager, or its program, was gone at the last scan, and is back. */
static bool summary_has_recovered(const struct summary *s, const struct planner_member *m)
{
	const struct roster_member *now = roster_find(member_roster(s->env->member), m->name);

	return (!m->active || m->outage == OUTAGE_FAILED) && now && now->is_active &&
	       !orders_outage(s->env->orders, m->name);
}

/* How many of the manager's nodes had that verdict, without those that have left it since. The next
 * scan may be seconds away, so a manager that is back has none. */
static size_t summary_count(const struct summary *s, uint32_t manager, enum planner_verdict verdict)
{
	const struct planner *planner = node_scan_planner(s->scan);
	const struct db *db = replica_db(member_replica(s->env->member));
	size_t n = planner_count(planner, manager, verdict);

	if (n && summary_has_recovered(s, planner_member(planner, manager)))
		return 0;
	return n && db ? MIN(n, db_managed_count(db, planner_member(planner, manager)->name)) : n;
}

/* The same, and sets *example to one of these nodes unless it has one. */
static size_t summary_sample(const struct summary *s, uint32_t manager,
	enum planner_verdict verdict, const char **example)
{
	CLEANUP(freep) const char *const *names = NULL;
	size_t n = summary_count(s, manager, verdict);

	if (n && !*example && node_scan_nodes(s->scan, verdict, manager, &names))
		*example = names[0];
	return n;
}

void summary_counts(const struct summary *s, struct failover_executor_counts *ret)
{
	const struct db *db = replica_db(member_replica(s->env->member));
	const struct planner *planner;

	*ret = (struct failover_executor_counts){.known = s->scan, .moved = s->moved};
	if (!s->scan)
		return;
	if (db)
		summary_catch_up(s, db);
	planner = node_scan_planner(s->scan);
	ret->due = planner_all_due(planner);
	/* managers that are no members come last, and are the most useful examples */
	for (uint32_t i = node_scan_members(s->scan); i-- > 0;) {
		const struct planner_member *m = planner_member(planner, i);
		const char **example = m->active ? &ret->one_kept : &ret->one_alone;
		size_t fixed = summary_sample(s, i, PLANNER_FIXED,
			m->outage == OUTAGE_FAILED ? &ret->one_stranded : example);

		ret->orphaned += summary_sample(s, i, PLANNER_ORPHANED, &ret->one_orphaned);
		ret->stranded += summary_sample(s, i, PLANNER_STRANDED, &ret->one_stranded);
		if (m->outage == OUTAGE_FAILED)
			ret->stranded += fixed;
		else
			ret->fixed += fixed;
		ret->kept += summary_sample(s, i, PLANNER_KEPT, &ret->one_kept);
		if (m->active)
			continue;
		ret->alone += fixed;
		ret->waiting += summary_sample(s, i, PLANNER_WAITS, &ret->one_waiting);
		ret->moving += summary_sample(s, i, PLANNER_MOVES, &ret->one_waiting);
	}
}

/* ---- for `show` ---- */

static void summary_row_to_json(
	const struct summary *s, const struct db *db, json *list, const char *name)
{
	const struct failover_env *env = s->env;
	const struct roster_member *member = roster_find(member_roster(env->member), name);
	bool is_member = member && member->valid;
	uint32_t i = s->scan ? node_scan_member(s->scan, name) : PLANNER_NOBODY;
	json *one = json_add(list, json_new_object());

	json_set_str(one, "name", name);
	json_set_number(one, "nodes", (int64_t)db_managed_count(db, name));
	json_set_str(one, "state",
		!is_member	    ? "no member"
		: member->is_active ? "online"
				    : "offline");
	json_set_bool(one, "draining", is_member && orders_drain(env->orders, name));
	if (i == PLANNER_NOBODY)
		return;
	json_set_number(one, "orphaned", (int64_t)summary_count(s, i, PLANNER_ORPHANED));
	json_set_number(one, "without_candidates", (int64_t)summary_count(s, i, PLANNER_FIXED));
	json_set_number(one, "waiting", (int64_t)summary_count(s, i, PLANNER_WAITS));
	json_set_number(one, "kept", (int64_t)summary_count(s, i, PLANNER_KEPT));
}

static int summary_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

/* Adds the managers of nodes that are no members, and the orphans. */
static void summary_scan_to_json(
	const struct summary *s, const struct db *db, json *managers, json *orphans)
{
	const struct roster *roster = member_roster(s->env->member);
	CLEANUP(freep) const char *const *names = NULL;
	size_t n = node_scan_nodes(s->scan, PLANNER_ORPHANED, PLANNER_NOBODY, &names);
	unsigned others = 0;

	for (uint32_t i = 0; i < node_scan_members(s->scan) && others < OTHERS_MAX; i++) {
		const char *name = planner_member(node_scan_planner(s->scan), i)->name;
		const struct roster_member *member = roster_find(roster, name);

		if ((member && member->valid) || !name_valid(name) || !db_managed_count(db, name))
			continue;
		summary_row_to_json(s, db, managers, name);
		others++;
	}
	for (size_t i = 0; i < MIN(n, (size_t)ORPHANS_MAX); i++)
		json_add_str(orphans, names[i]);
}

void summary_to_json(const struct summary *s, json *answer)
{
	const struct db *db = replica_db(member_replica(s->env->member));
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n =
		roster_list(member_roster(s->env->member), 0, summary_by_name, list, ROSTER_MAX);
	json *managers, *orphans, *moving;

	if (!db)
		return;
	summary_catch_up(s, db);
	managers = json_set(answer, "managers", json_new_array());
	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++)
		summary_row_to_json(s, db, managers, list[i]->name);
	json_set_number(answer, "without_manager", (int64_t)db_managed_count(db, ""));
	moving = json_set(answer, "moving", json_new_object());
	json_set_number(moving, "done", (int64_t)s->done);
	json_set_number(moving, "all", (int64_t)s->all);
	json_set_number(moving, "moved", (int64_t)s->moved);
	orphans = json_set(answer, "orphans", json_new_array());
	if (s->scan)
		summary_scan_to_json(s, db, managers, orphans);
}
