/*
 * What the last scan has shown, for `show` and for the log: how many nodes can't be managed, for
 * each manager and in total, and some of their names.
 */
#include "config.h"
#include "failover/executor_private.h"

#include "failover/env.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "record/orders.h"

#define ORPHANS_MAX   100 /* how many names are shown */
#define OTHERS_MAX    100 /* how many managers that are no members are shown */
#define CATCH_UP_TIME (4 * USEC_PER_MSEC)

/* An answer waits no longer than this for the latest changes: clients that ask again and again must
 * not hold up the loop. */
static void summary_catch_up(const struct failover_executor *ex, const struct db *db)
{
	const struct loop *loop = ex->env->loop;

	(void)node_scan_catch_up(db, loop, loop_now(loop) + CATCH_UP_TIME);
}

/* True: the manager, or its program, was gone at the last scan, and is back. */
static bool summary_has_recovered(
	const struct failover_executor *ex, const struct planner_member *m)
{
	const struct roster_member *now = roster_find(member_roster(ex->env->member), m->name);

	return (!m->active || m->outage == OUTAGE_FAILED) && now && now->is_active &&
	       !orders_outage(ex->env->orders, m->name);
}

/* How many of the manager's nodes had that verdict, without those that have left it since. The next
 * scan may be seconds away, so a manager that is back has none. */
static size_t summary_count(
	const struct failover_executor *ex, uint32_t manager, enum planner_verdict verdict)
{
	const struct planner *planner = node_scan_planner(ex->last);
	const struct db *db = replica_db(member_replica(ex->env->member));
	size_t n = planner_count(planner, manager, verdict);

	if (n && summary_has_recovered(ex, planner_member(planner, manager)))
		return 0;
	return n && db ? MIN(n, db_managed_count(db, planner_member(planner, manager)->name)) : n;
}

/* The same, and sets *example to one of these nodes unless it has one. */
static size_t summary_sample(const struct failover_executor *ex, uint32_t manager,
	enum planner_verdict verdict, const char **example)
{
	CLEANUP(freep) const char *const *names = NULL;
	size_t n = summary_count(ex, manager, verdict);

	if (n && !*example && node_scan_nodes(ex->last, verdict, manager, &names))
		*example = names[0];
	return n;
}

void failover_executor_counts(
	const struct failover_executor *ex, struct failover_executor_counts *ret)
{
	const struct db *db = replica_db(member_replica(ex->env->member));
	const struct planner *planner;

	*ret = (struct failover_executor_counts){.known = ex->last, .moved = ex->totals.moved};
	if (!ex->last)
		return;
	if (db)
		summary_catch_up(ex, db);
	planner = node_scan_planner(ex->last);
	ret->due = planner_all_due(planner);
	/* managers that are no members come last, and are the most useful examples */
	for (uint32_t i = node_scan_members(ex->last); i-- > 0;) {
		const struct planner_member *m = planner_member(planner, i);
		const char **example = m->active ? &ret->one_kept : &ret->one_alone;
		size_t fixed = summary_sample(ex, i, PLANNER_FIXED,
			m->outage == OUTAGE_FAILED ? &ret->one_stranded : example);

		ret->orphaned += summary_sample(ex, i, PLANNER_ORPHANED, &ret->one_orphaned);
		ret->stranded += summary_sample(ex, i, PLANNER_STRANDED, &ret->one_stranded);
		if (m->outage == OUTAGE_FAILED)
			ret->stranded += fixed;
		else
			ret->fixed += fixed;
		ret->waiting += summary_sample(ex, i, PLANNER_WAITS, &ret->one_waiting);
		ret->kept += summary_sample(ex, i, PLANNER_KEPT, &ret->one_kept);
		if (m->active)
			continue;
		ret->alone += fixed;
		ret->moving += summary_sample(ex, i, PLANNER_MOVES, &ret->one_waiting);
	}
}

/* ---- for the log ---- */

static void summary_log_orphans(struct failover_executor *ex)
{
	CLEANUP(freep) const char *const *names = NULL;
	CLEANUP(freep) char *text = NULL;
	struct buf list = BUF_INIT(512);
	size_t n = node_scan_nodes(ex->last, PLANNER_ORPHANED, PLANNER_NOBODY, &names);
	int rc = 0;

	if (n == ex->logged_orphans)
		return;
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = buf_printf(&list, "%s%s", i ? ", " : "", names[i]);
	if (n == 0)
		text = xstrdup("no node is orphaned any more");
	else
		text = xasprintf(
			"%zu %s orphaned, neither the manager nor any candidate is active: %s%s", n,
			n == 1 ? "node is" : "nodes are", buf_cstr(&list), rc < 0 ? ", …" : "");
	buf_done(&list);
	report_change(ex->orphans_report, n > 0, text);
	ex->logged_orphans = n;
}

static void summary_log_invalid(struct failover_executor *ex)
{
	CLEANUP(freep) char *text = NULL;
	const char *first;
	size_t n = node_scan_invalid(ex->last, &first);

	if (n == ex->logged_invalid)
		return;
	ex->logged_invalid = n;
	text = n == 0 ? xstrdup("all candidates can be used again")
		      : xasprintf("%s%s", first,
				n == 1 ? "" : " (and others, whose candidates can't be used)");
	report_change(ex->invalid_report, n > 0, text);
}

void failover_executor_summary_log(struct failover_executor *ex)
{
	summary_log_orphans(ex);
	summary_log_invalid(ex);
}

/* ---- for `show` ---- */

static void summary_row_to_json(
	const struct failover_executor *ex, const struct db *db, json *list, const char *name)
{
	const struct failover_env *env = ex->env;
	const struct roster_member *member = roster_find(member_roster(env->member), name);
	bool is_member = member && member->valid;
	uint32_t i = ex->last ? node_scan_member(ex->last, name) : PLANNER_NOBODY;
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
	json_set_number(one, "orphaned", (int64_t)summary_count(ex, i, PLANNER_ORPHANED));
	json_set_number(one, "without_candidates", (int64_t)summary_count(ex, i, PLANNER_FIXED));
	json_set_number(one, "waiting", (int64_t)summary_count(ex, i, PLANNER_WAITS));
	json_set_number(one, "kept", (int64_t)summary_count(ex, i, PLANNER_KEPT));
}

static int summary_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

/* Adds the managers of nodes that are no members, and the orphans. */
static void summary_scan_to_json(
	const struct failover_executor *ex, const struct db *db, json *managers, json *orphans)
{
	const struct roster *roster = member_roster(ex->env->member);
	CLEANUP(freep) const char *const *names = NULL;
	size_t n = node_scan_nodes(ex->last, PLANNER_ORPHANED, PLANNER_NOBODY, &names);
	unsigned others = 0;

	for (uint32_t i = 0; i < node_scan_members(ex->last) && others < OTHERS_MAX; i++) {
		const char *name = planner_member(node_scan_planner(ex->last), i)->name;
		const struct roster_member *member = roster_find(roster, name);

		if ((member && member->valid) || !name_valid(name) || !db_managed_count(db, name))
			continue;
		summary_row_to_json(ex, db, managers, name);
		others++;
	}
	for (size_t i = 0; i < MIN(n, (size_t)ORPHANS_MAX); i++)
		json_add_str(orphans, names[i]);
}

void failover_executor_to_json(const struct failover_executor *ex, json *answer)
{
	const struct db *db = replica_db(member_replica(ex->env->member));
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n =
		roster_list(member_roster(ex->env->member), 0, summary_by_name, list, ROSTER_MAX);
	json *managers, *orphans, *moving;
	size_t done, all;

	if (!db)
		return;
	summary_catch_up(ex, db);
	managers = json_set(answer, "managers", json_new_array());
	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++)
		summary_row_to_json(ex, db, managers, list[i]->name);
	json_set_number(answer, "without_manager", (int64_t)db_managed_count(db, ""));
	failover_progress(ex->core, &done, &all);
	moving = json_set(answer, "moving", json_new_object());
	json_set_number(moving, "done", (int64_t)done);
	json_set_number(moving, "all", (int64_t)all);
	json_set_number(moving, "moved", (int64_t)ex->totals.moved);
	orphans = json_set(answer, "orphans", json_new_array());
	if (ex->last)
		summary_scan_to_json(ex, db, managers, orphans);
}
