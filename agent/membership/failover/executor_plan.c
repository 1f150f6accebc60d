/*
 * Scans, and plans for the state machine. A scan says which nodes have to move. Where none has to,
 * and there is an order to rebalance, it evens out the number of nodes. The result of each plan is
 * logged.
 */
#include "config.h"
#include "failover/executor_private.h"

#include <inttypes.h>
#include <stdio.h>

#include "failover/env.h"
#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "etcd/txn.h"
#include "failover/node_scan.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/db.h"
#include "model/keys.h"
#include "record/orders.h"

/* The delay while an order to rebalance could not be removed. */
#define TRY_AGAIN (2 * USEC_PER_SEC)

/* "63 nodes of mgt2: 32 to mgt1, 31 to mgt3"; new. */
static char *executor_moves_text(const struct executor_tally *tally, const char *from)
{
	struct buf b = BUF_INIT(4096);
	size_t nodes = 0, n = 0;
	int rc;

	for (size_t i = 0; i < tally->n; i++) {
		if (text_eq(tally->at[i].from, from))
			nodes += tally->at[i].nodes;
	}
	rc = buf_printf(&b, "%zu %s of %s:", nodes, nodes == 1 ? "node" : "nodes", from);
	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		const struct history_count *pair = &tally->at[i];

		if (text_eq(pair->from, from))
			rc = buf_printf(&b, "%s %zu to %s", n++ ? "," : "", pair->nodes, pair->to);
	}
	return buf_take(&b);
}

/* A failover lasts from the end of the manager's lease; if the manager is active, from the plan. */
static void executor_count_failover(struct failover_executor *ex, const char *from)
{
	const struct roster_member *manager = roster_find(member_roster(ex->env->member), from);
	usec_t began = manager && !manager->is_active ? manager->since : ex->plan.began;

	histogram_add(&ex->totals.failovers, loop_now(ex->env->loop) - began);
	if (manager && manager->present && !failover_executor_planned(ex->env, manager))
		ex->totals.unplanned++;
}

static void executor_note_failover(struct failover_executor_plan *plan, const char *from)
{
	for (size_t i = 0; i < plan->n_failed; i++) {
		if (text_eq(plan->failed[i], from))
			return;
	}
	if (plan->n_failed < HISTORY_FROM_TO_MAX)
		snprintf(plan->failed[plan->n_failed++], sizeof(*plan->failed), "%s", from);
}

const struct failover_executor_totals *failover_executor_totals(const struct failover_executor *ex)
{
	return &ex->totals;
}

/* Logs one line for each manager that has lost nodes. */
void failover_executor_plan_log(struct failover_executor *ex)
{
	double took = (double)(loop_now(ex->env->loop) - ex->plan.began) / (double)USEC_PER_SEC;
	struct coord_fence fence;

	for (int c = 0; c < EXECUTOR_CAUSES; c++) {
		struct executor_tally *tally = &ex->plan.tally[c];

		for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
			failover_executor_entry_end(&ex->slots[i], (enum planner_cause)c);
		for (size_t i = 0; i < tally->n; i++) {
			CLEANUP(freep) char *text = NULL;

			if (failover_executor_tally_repeats(tally, i))
				continue;
			if (c == PLANNER_GONE || c == PLANNER_OUTAGE)
				executor_note_failover(&ex->plan, tally->at[i].from);
			text = executor_moves_text(tally, tally->at[i].from);
			log_info("failover", "%s%s%s, in %.1f s",
				c == PLANNER_GONE ? "" : planner_cause_name((enum planner_cause)c),
				c == PLANNER_GONE ? "" : ": ", text, took);
		}
		tally->n = tally->nodes = 0;
	}
	member_fence(ex->env->member, &fence);
	while (ex->plan.n_failed && (ex->plan.done == ex->plan.moves || !fence.acting))
		executor_count_failover(ex, ex->plan.failed[--ex->plan.n_failed]);
}

static void executor_plan_start(struct failover_executor *ex, size_t moves)
{
	/* false: this continues a plan whose moves are in the log already */
	bool fresh = ex->plan.done == ex->plan.moves;

	ex->plan.exact = ex->plan.exact && !fresh;
	ex->plan.number++;
	ex->plan.moves = moves;
	ex->plan.done = 0;
	ex->plan.began = loop_now(ex->env->loop);
	snprintf(ex->plan.batch, sizeof(ex->plan.batch), "%s-%" PRIu64, ex->run, ex->plan.number);
	if (moves && fresh)
		log_info("failover", "%zu %s to be moved", moves,
			moves == 1 ? "node is" : "nodes are");
}

/* ---- an order to rebalance ---- */

static void executor_on_order_removed(const struct etcd_result *result, void *arg)
{
	struct failover_executor *ex = arg;

	ex->order_call = NULL;
	if (result->outcome == ETCD_OK) {
		log_info("failover", "rebalancing is done");
		member_expect(ex->env->member, result->reply->header.revision);
	} else {
		log_debug("failover", "the order to rebalance can't be removed: %s", result->text);
	}
}

/* If the request arrives twice, the second one fails: the revision that it compares does not occur
 * again. */
static void executor_remove_order(struct failover_executor *ex, const struct order *order)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep)
	char *key = xasprintf("%s" KEY_REBALANCE, member_prefix(ex->env->member));

	if (ex->order_call || !txn_fence(txn, ex->env->member, FENCE_LEADER).acting)
		return;
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, order->mod_revision);
	etcd_txn_delete(txn, ETCD_THEN, key);
	ex->order_call = etcd_commit(
		member_etcd(ex->env->member), txn, &options, executor_on_order_removed, ex);
}

/* ---- scans ---- */

/* Gives the state machine the moves of the last scan, if it waits for a plan. */
static void executor_give_plan(struct failover_executor *ex)
{
	const struct planner *planner = node_scan_planner(ex->last);
	const struct order *order = orders_rebalance(ex->env->orders);
	usec_t now = loop_now(ex->env->loop);
	struct failover_plan plan = {
		.wakeup = planner_wakeup(planner),
		.revision = node_scan_revision(ex->last),
		.serial = ex->scan_serial,
	};

	plan.n = planner_moves(planner, &plan.moves);
	plan.one_slot = plan.n && plan.moves[0].cause == PLANNER_BALANCED;
	/* an order that still exists is to be removed, which may fail */
	if (order)
		plan.wakeup = usec_min(plan.wakeup, usec_add(now, TRY_AGAIN));
	if (!failover_planned(ex->core, now, &plan))
		return;
	executor_plan_start(ex, plan.n);
	failover_executor_summary_log(ex);
	if (order && !plan.n)
		executor_remove_order(ex, order);
}

static void executor_on_scanned(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct failover_executor *ex = arg;

	ex->scan = NULL;
	if (rc == 0) {
		node_scan_free(ex->last);
		ex->last = scan;
		ex->steady = node_scan_count(scan) == 0;
		ex->scanned_at = loop_now(ex->env->loop);
		executor_give_plan(ex);
	} else {
		log_debug("failover", "no scan: %s", why);
		node_scan_free(scan);
		(void)failover_planned(ex->core, loop_now(ex->env->loop), NULL);
	}
	failover_executor_update(ex);
}

void failover_executor_scan(struct failover_executor *ex, bool for_plan)
{
	const struct db *db = replica_db(member_replica(ex->env->member));
	struct node_scan_options options = {.urgent = for_plan};
	int64_t mod, left;

	if (for_plan && failover_executor_order(ex, &mod, &left)) {
		options.balance = true;
		options.max_moves = (size_t)left;
	}
	node_scan_free(ex->scan);
	ex->scan_serial = ex->serial;
	ex->scan_changes = db ? db_changes(db) : 0;
	ex->summary_due = ex->steady = false;
	ex->scan = node_scan_new(ex->env, &options, executor_on_scanned, ex);
}
