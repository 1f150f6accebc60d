/*
 * Counts the nodes that would be left without a manager if theirs failed, while there is time to do
 * something about it.
 *
 * That takes a scan of every node. So it is made only after changes of nodes or members, gives way
 * to all other work, and takes about a thirtieth of the time while they last.
 */
#include "config.h"
#include "failover/executor_private.h"

#include "failover/env.h"
#include "base/mem.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

#define PERIOD USEC_PER_SEC
#define SHARE  30
/* On a busy server a scan takes long without working, and findings must not wait for minutes then. */
#define PERIOD_MAX (10 * USEC_PER_SEC)

static char *executor_outlook_example(const struct node_scan *scan, enum planner_verdict verdict)
{
	CLEANUP(freep) const char *const *names = NULL;

	return node_scan_nodes(scan, verdict, PLANNER_NOBODY, &names) ? xstrdup(names[0]) : NULL;
}

static void executor_outlook_take(struct failover_executor *ex, const struct node_scan *scan)
{
	const struct planner *planner = node_scan_planner(scan);
	struct failover_executor_outlook *outlook = &ex->outlook;
	uint32_t all = node_scan_members(scan);
	const char *manager = NULL, *why;
	size_t most = 0;

	failover_executor_outlook_done(ex);
	outlook->known = true;
	outlook->no_other = planner_count(planner, all, PLANNER_NO_OTHER);
	outlook->no_candidates = planner_count(planner, all, PLANNER_NO_CANDIDATES);
	outlook->invalid = MIN(node_scan_invalid(scan, &why), outlook->no_candidates);
	outlook->one_no_other = executor_outlook_example(scan, PLANNER_NO_OTHER);
	outlook->one_no_candidates = executor_outlook_example(scan, PLANNER_NO_CANDIDATES);
	outlook->why = xstrdup(why);
	outlook->gaps = *node_scan_gaps(scan);
	outlook->gaps.first_unmanaged = xstrdup_null(outlook->gaps.first_unmanaged);
	outlook->gaps.first_unknown = xstrdup_null(outlook->gaps.first_unknown);
	outlook->gaps.weakest = xstrdup_null(outlook->gaps.weakest);
	outlook->usable = 0;
	for (uint32_t i = 0; i < all; i++) {
		const struct planner_member *m = planner_member(planner, i);
		size_t n = planner_count(
			planner, i, outlook->no_other ? PLANNER_NO_OTHER : PLANNER_NO_CANDIDATES);

		outlook->usable += m->active && m->outage == OUTAGE_NONE;
		if (n > most)
			manager = m->name;
		most = MAX(most, n);
	}
	outlook->manager = xstrdup_null(manager);
}

static void executor_outlook_on_scanned(
	int rc, const char *why UNUSED, struct node_scan *scan, void *arg)
{
	struct failover_executor *ex = arg;
	usec_t pause = usec_max(PERIOD, node_scan_took(scan) * SHARE);

	ex->outlook_scan = NULL;
	ex->outlook_next = usec_add(loop_now(ex->env->loop), usec_min(pause, PERIOD_MAX));
	if (rc == 0)
		executor_outlook_take(ex, scan);
	else
		ex->outlook.serial = 0;
	node_scan_free(scan);
	failover_executor_update(ex);
}

usec_t failover_executor_outlook_update(struct failover_executor *ex)
{
	const struct node_scan_options options = {.every_node = true, .gaps = true};
	struct member *member = ex->env->member;
	const struct db *db = replica_db(member_replica(member));

	if (ex->outlook_scan || !db || !roster_complete(member_roster(member)))
		return USEC_NEVER;
	if (ex->outlook.serial == ex->serial && ex->outlook.changes == db_changes(db))
		return USEC_NEVER;
	if (loop_now(ex->env->loop) < ex->outlook_next)
		return ex->outlook_next;
	ex->outlook.serial = ex->serial;
	ex->outlook.changes = db_changes(db);
	ex->outlook_scan = node_scan_new(ex->env, &options, executor_outlook_on_scanned, ex);
	return USEC_NEVER;
}

void failover_executor_outlook_done(struct failover_executor *ex)
{
	free(TAKE(ex->outlook.manager));
	free(TAKE(ex->outlook.why));
	free(TAKE(ex->outlook.one_no_other));
	free(TAKE(ex->outlook.one_no_candidates));
	free(TAKE(ex->outlook.gaps.weakest));
	free(TAKE(ex->outlook.gaps.first_unmanaged));
	free(TAKE(ex->outlook.gaps.first_unknown));
}

const struct failover_executor_outlook *failover_executor_outlook(
	const struct failover_executor *ex)
{
	return &ex->outlook;
}
