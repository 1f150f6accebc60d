/*
 * The transaction of a batch of moves.
 *
 * It compares: that this member leads; that moves are not paused; for each node, everything that
 * its manager and its candidates depend on (plan/move.h), as the copy has it in this turn of the
 * loop; whether the new manager is drained; and the drain, the outage or the order to rebalance that
 * the move is made for. So once an order is given or withdrawn, no move can contradict it. Moves that the
 * copy no longer calls for are left out.
 *
 * It puts the manager of each node, and the entry of history that counts these nodes.
 */
#include "config.h"
#include "failover/executor_private.h"

#include <stdio.h>
#include <string.h>

#include "failover/env.h"
#include "base/bitset.h"
#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "copy/replica.h"
#include "etcd/txn.h"
#include "failover/node_scan.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/db.h"
#include "model/keys.h"
#include "plan/move.h"
#include "plan/plan.h"
#include "record/orders.h"

/* How long it may take to build a transaction. */
#define SLICE (5 * USEC_PER_MSEC)
/* The compares of one node, with an order about each of both members. */
#define NODE_COMPARES_MAX (MOVE_COMPARES_MAX + 2)
/* What a transaction has besides its moves: the parts of the slot, the order, and an entry of
 * history for each cause. */
#define MORE_COMPARES (WRITER_SLOT_COMPARES + 1)
#define MORE_OPS      (WRITER_SLOT_OPS + 1 + EXECUTOR_CAUSES)
#define MORE_BYTES    (WRITER_SLOT_BYTES + ((size_t)64 << 10))

/* The name of a manager for history; a text that is no valid name is not quoted. */
static const char *executor_manager_label(const char *name)
{
	return name_valid(name) ? name : "(no member)";
}

/* ---- compares ---- */

/* The compares that the transaction has, then those that the next node would add. */
struct compares {
	const char *prefix;
	struct etcd_txn *txn;
	struct {
		char *key;
		enum plan_compare_kind kind;
		int64_t revision;
		bool all; /* of every key that begins with this one */
	} at[ETCD_TXN_OPS_MAX + NODE_COMPARES_MAX];
	size_t n_old, n; /* the first n_old are in the transaction */
	size_t bytes;	 /* of the new ones */
};

static void compares_add(const struct plan_compare *compare, void *arg)
{
	struct compares *g = arg;

	for (size_t i = 0; i < g->n; i++) {
		if (g->at[i].kind == compare->kind && text_eq(g->at[i].key, compare->key))
			return;
	}
	g->at[g->n].key = xstrdup(compare->key);
	g->at[g->n].kind = compare->kind;
	g->at[g->n].revision = compare->revision;
	g->at[g->n++].all = false;
	g->bytes += strlen(g->prefix) + strlen(compare->key);
}

/* Compares that the order about the member is as the copy has it; NULL: there is none. */
static void compares_add_order(
	struct compares *g, const char *folder, const char *member, const struct order *order)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", folder, member);
	const struct plan_compare compare = {
		.kind = PLAN_MOD, .key = key, .revision = order ? order->mod_revision : 0};

	compares_add(&compare, g);
}

static void compares_drop_new(struct compares *g)
{
	while (g->n > g->n_old)
		free(g->at[--g->n].key);
	g->bytes = 0;
}

/* Compares are most of etcd's work for a move. The key of the node's candidates begins with the
 * name of its manager's key. Where the node has no candidates of its own, one compare of all keys
 * with that beginning says as much as two. It would fail if there were a third key with that
 * beginning (the agent writes none), so after a failure each key is compared by itself. */
static void compares_merge_own(struct compares *g, const char *node)
{
	CLEANUP(freep) char *manager = xasprintf(KEY_NODES "%s/" DB_MANAGER, node);
	CLEANUP(freep)
	char *candidates = xasprintf(KEY_NODES "%s/" DB_CANDIDATES, node);
	size_t first = g->n, second = g->n;

	for (size_t i = g->n_old; i < g->n; i++) {
		if (g->at[i].kind == PLAN_MOD && text_eq(g->at[i].key, manager))
			first = i;
		if (g->at[i].kind == PLAN_MOD && g->at[i].revision == 0 &&
			text_eq(g->at[i].key, candidates))
			second = i;
	}
	if (first == g->n || second == g->n)
		return;
	g->at[first].all = true;
	free(g->at[second].key);
	g->at[second] = g->at[--g->n];
}

static void compares_commit_new(struct compares *g)
{
	for (; g->n_old < g->n; g->n_old++) {
		CLEANUP(freep) char *key = xasprintf("%s%s", g->prefix, g->at[g->n_old].key);
		int64_t revision = g->at[g->n_old].revision;

		if (g->at[g->n_old].kind == PLAN_EXISTS)
			etcd_txn_if_create(g->txn, key, ETCD_GREATER, 0);
		else if (g->at[g->n_old].all)
			etcd_txn_if_all_mod(g->txn, key, revision);
		else
			etcd_txn_if_mod(g->txn, key, ETCD_EQUAL, revision);
	}
	g->bytes = 0;
}

/* ---- whether a move is still called for ---- */

static const char *executor_member_name(const struct failover_executor *ex, uint32_t member)
{
	return planner_member(node_scan_planner(ex->last), member)->name;
}

/* *ret: the number of the node in the database. */
static bool executor_still_wanted(const struct failover_executor *ex, const struct db *db,
	const struct planner_move *move, uint32_t *ret)
{
	const struct orders *orders = ex->env->orders;
	const struct planner_member *to = planner_member(node_scan_planner(ex->last), move->to);
	const char *from = executor_member_name(ex, move->from);
	const struct order *outage = orders_outage(orders, from);

	/* a drained member is the last resort, so only a plan that knew of the drain may have
	 * chosen it */
	return db_node_find(db, node_scan_node_name(ex->last, move->node), ret) &&
	       to->draining == (orders_drain(orders, to->name) != NULL) &&
	       (move->cause != PLANNER_DRAINED || orders_drain(orders, from)) &&
	       (move->cause != PLANNER_OUTAGE || (outage && outage->failed)) &&
	       db_managed_is(db, *ret, from) &&
	       node_scan_is_candidate(ex->last, db, *ret, move->to);
}

/* ---- building the transaction ---- */

enum add_result { ADDED, SKIPPED, FULL };

static bool executor_tally_add(
	struct executor_tally *tally, const char *from, const char *to, size_t nodes)
{
	struct history_count *pair = tally->at;

	while (pair < &tally->at[tally->n] && !(text_eq(pair->from, from) && text_eq(pair->to, to)))
		pair++;
	if (pair == &tally->at[HISTORY_FROM_TO_MAX])
		return false;
	if (pair == &tally->at[tally->n]) {
		tally->n++;
		pair->nodes = 0;
		snprintf(pair->from, sizeof(pair->from), "%s", from);
		snprintf(pair->to, sizeof(pair->to), "%s", to);
	}
	pair->nodes += nodes;
	tally->nodes += nodes;
	return true;
}

static enum add_result executor_txn_add_move(struct failover_executor *ex,
	struct executor_slot *slot, struct compares *g, const struct db *db,
	const struct planner_move *move)
{
	const char *from = executor_member_name(ex, move->from);
	const char *to = executor_member_name(ex, move->to);
	const char *name = node_scan_node_name(ex->last, move->node);
	const struct orders *orders = ex->env->orders;
	CLEANUP(freep) char *key = NULL;
	struct err err = {""};
	int64_t assigned = slot->sent[move->cause].assigned;
	uint32_t node;
	size_t bytes;

	if (!executor_still_wanted(ex, db, move, &node))
		return SKIPPED;
	if (move_compares(db, node, compares_add, g, &err) < 0) {
		log_debug("failover", "%s is left where it is: %s", name, err.text);
		compares_drop_new(g);
		return SKIPPED;
	}
	for (size_t i = g->n_old; i < g->n; i++)
		assigned = MAX(assigned, g->at[i].revision);
	compares_add_order(g, KEY_DRAINS, to, orders_drain(orders, to));
	if (move->cause == PLANNER_DRAINED)
		compares_add_order(g, KEY_DRAINS, from, orders_drain(orders, from));
	if (move->cause == PLANNER_OUTAGE)
		compares_add_order(g, KEY_OUTAGES, from, orders_outage(orders, from));
	if (!ex->plan.exact)
		compares_merge_own(g, name);
	key = xasprintf("%s" KEY_NODES "%s/" DB_MANAGER, g->prefix, name);
	bytes = g->bytes + strlen(key) + strlen(to) + MORE_BYTES;
	if (!etcd_txn_fits(g->txn, g->n - g->n_old + MORE_COMPARES, 1 + MORE_OPS, bytes) ||
		!executor_tally_add(
			&slot->sent[move->cause].tally, executor_manager_label(from), to, 1)) {
		compares_drop_new(g);
		return FULL;
	}
	slot->sent[move->cause].assigned = assigned;
	compares_commit_new(g);
	etcd_txn_put(g->txn, ETCD_THEN, key, to, strlen(to), 0);
	return ADDED;
}

static char *executor_reason_of(const struct failover_executor *ex,
	const struct executor_tally *tally, enum planner_cause cause)
{
	const struct order *order = orders_rebalance(ex->env->orders);
	struct buf b = BUF_INIT(HISTORY_REASON_MAX);
	size_t n = 0;
	int rc = 0;

	if (cause == PLANNER_BALANCED)
		return xasprintf("ordered by %s on %s", order ? order->actor : "somebody",
			order ? order->by : "a member");
	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		if (!failover_executor_tally_repeats(tally, i))
			rc = buf_printf(&b, "%s%s", n++ ? ", " : "", tally->at[i].from);
	}
	if (rc == 0 && cause == PLANNER_OUTAGE) {
		const struct order *outage = orders_outage(ex->env->orders, tally->at[0].from);

		rc = buf_printf(&b, " can't drive hardware");
		if (rc == 0 && n == 1 && outage && *outage->reason)
			rc = buf_printf(&b, ": %s", outage->reason);
	} else if (rc == 0)
		rc = buf_printf(&b, " %s being drained", n == 1 ? "is" : "are");
	if (rc == 0 && cause == PLANNER_DRAINED && n == 1) {
		const struct order *drain = orders_drain(ex->env->orders, tally->at[0].from);

		if (drain && *drain->actor && *drain->by)
			rc = buf_printf(&b, " (ordered by %s on %s)", drain->actor, drain->by);
		if (rc == 0 && drain && *drain->reason)
			rc = buf_printf(&b, ": %.100s", drain->reason);
	}
	return rc < 0 ? xstrdup("several members") : buf_take(&b);
}

/* Who ordered the moves; "several": more than one person did. */
static const char *executor_actor_of(const struct failover_executor *ex,
	const struct executor_tally *tally, enum planner_cause cause)
{
	const struct order *order = orders_rebalance(ex->env->orders);
	const char *actor = NULL;

	for (size_t i = 0; cause != PLANNER_GONE && cause != PLANNER_OUTAGE && i < tally->n; i++) {
		const char *one;

		if (cause == PLANNER_DRAINED)
			order = orders_drain(ex->env->orders, tally->at[i].from);
		one = order && *order->actor ? order->actor : "leader";
		if (actor && !text_eq(actor, one))
			return "several";
		actor = one;
	}
	return actor ? actor : "leader";
}

static void executor_txn_put_entry(const struct failover_executor *ex, struct executor_slot *slot,
	struct etcd_txn *txn, enum planner_cause cause, int64_t fence)
{
	static const enum history_kind kinds[EXECUTOR_CAUSES] = {
		[PLANNER_GONE] = HISTORY_FAILOVER,
		[PLANNER_DRAINED] = HISTORY_DRAIN,
		[PLANNER_OUTAGE] = HISTORY_FAILOVER,
		[PLANNER_BALANCED] = HISTORY_REBALANCE,
	};
	struct executor_entry *sent = &slot->sent[cause];
	CLEANUP(freep)
	char *reason = cause == PLANNER_GONE ? failover_executor_why_gone(ex->env, sent)
					     : executor_reason_of(ex, &sent->tally, cause);
	struct history_entry entry = {
		.kind = kinds[cause],
		.fence = fence,
		.reason = reason,
		.counts = sent->tally.at,
		.n_counts = sent->tally.n,
		.planned = cause == PLANNER_GONE &&
			   failover_executor_all_shut_down(ex->env, &sent->tally),
	};

	if (!*sent->key) {
		sent->at = clock_wall();
		history_make_key(sent->key, sent->at, ex->env->identity->name);
	}
	entry.at = sent->at;
	snprintf(entry.key, sizeof(entry.key), "%s", sent->key);
	snprintf(entry.by, sizeof(entry.by), "%s", ex->env->identity->name);
	snprintf(
		entry.actor, sizeof(entry.actor), "%s", executor_actor_of(ex, &sent->tally, cause));
	snprintf(entry.batch, sizeof(entry.batch), "%s", ex->plan.batch);
	history_put(txn, member_prefix(ex->env->member), &entry);
}

static size_t executor_moves_in_txn(const struct executor_slot *slot, enum planner_cause cause)
{
	return slot->sent[cause].tally.nodes - slot->written[cause].tally.nodes;
}

bool failover_executor_order(
	const struct failover_executor *ex, int64_t *ret_mod, int64_t *ret_left)
{
	const struct order *order = orders_rebalance(ex->env->orders);

	if (!order)
		return false;
	*ret_mod = MAX(order->mod_revision, ex->order_mod);
	*ret_left = ex->order_mod > order->mod_revision ? ex->order_left : order->left;
	return *ret_left > 0;
}

/* Counts the order down by the moves in this transaction, and deletes it with the last one. */
static void executor_put_order(
	const struct failover_executor *ex, struct executor_slot *slot, struct etcd_txn *txn)
{
	CLEANUP(freep)
	char *key = xasprintf("%s" KEY_REBALANCE, member_prefix(ex->env->member));
	CLEANUP(freep) char *value = NULL;
	struct order order = *orders_rebalance(ex->env->orders);
	int64_t mod = 0, left = 0;

	(void)failover_executor_order(ex, &mod, &left);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, mod);
	slot->left = order.left =
		MAX(0, left - (int64_t)executor_moves_in_txn(slot, PLANNER_BALANCED));
	value = order_encode(&order);
	if (slot->left == 0)
		etcd_txn_delete(txn, ETCD_THEN, key);
	else
		etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
}

void failover_executor_entry_end(struct executor_slot *slot, enum planner_cause cause)
{
	struct executor_entry *entry = &slot->written[cause];
	const struct executor_tally *tally = &entry->tally;

	/* the log leaves out what does not fit */
	for (size_t i = 0; i < tally->n; i++)
		(void)executor_tally_add(&slot->executor->plan.tally[cause], tally->at[i].from,
			tally->at[i].to, tally->at[i].nodes);
	*entry->key = '\0';
	entry->tally.n = entry->tally.nodes = 0;
	entry->assigned = 0;
}

static void executor_begin_entries(struct executor_slot *slot)
{
	for (int i = 0; i < EXECUTOR_CAUSES; i++) {
		if (slot->written[i].tally.n >= HISTORY_FROM_TO_MAX / 2)
			failover_executor_entry_end(slot, (enum planner_cause)i);
		slot->sent[i] = slot->written[i];
	}
	slot->moves = 0;
	slot->left = -1;
}

struct etcd_txn *failover_executor_txn(struct failover_executor *ex, struct executor_slot *slot,
	const struct planner_move *moves, size_t n, size_t *ret_n)
{
	const struct db *db = replica_db(member_replica(ex->env->member));
	struct compares *g = xcalloc(1, sizeof(*g));
	struct etcd_txn *txn = etcd_txn_new();
	const struct coord_fence fence = txn_fence(txn, ex->env->member, FENCE_LEADER);
	int64_t mod = 0, left = 0;
	bool order = failover_executor_order(ex, &mod, &left);
	usec_t since = loop_now(ex->env->loop);
	CLEANUP(freep) char *pause = NULL;

	executor_begin_entries(slot);
	g->prefix = member_prefix(ex->env->member);
	g->txn = txn;
	pause = xasprintf("%s" KEY_PAUSE, g->prefix);
	etcd_txn_if_mod(txn, pause, ETCD_EQUAL, 0);
	*ret_n = 0;
	/* moves that do not fit into the time go into the next transaction */
	while (fence.acting && db && *ret_n < n &&
		(*ret_n == 0 || loop_now(ex->env->loop) - since < SLICE)) {
		const struct planner_move *move = &moves[*ret_n];
		enum add_result result = SKIPPED;

		if (move->cause == PLANNER_BALANCED && order && left > 0)
			left--;
		else if (move->cause == PLANNER_BALANCED)
			order = false;
		if (move->cause != PLANNER_BALANCED || order)
			result = executor_txn_add_move(ex, slot, g, db, move);
		if (result == FULL)
			break;
		slot->moves += result == ADDED;
		++*ret_n;
	}
	g->n_old = 0;
	compares_drop_new(g);
	free(g);
	if (slot->moves == 0) {
		etcd_txn_free(txn);
		return NULL;
	}
	for (size_t i = 0; i < EXECUTOR_CAUSES; i++) {
		if (executor_moves_in_txn(slot, (enum planner_cause)i))
			executor_txn_put_entry(
				ex, slot, txn, (enum planner_cause)i, fence.leader_rev);
	}
	if (executor_moves_in_txn(slot, PLANNER_BALANCED))
		executor_put_order(ex, slot, txn);
	return txn;
}

void failover_executor_txn_ended(
	struct executor_slot *slot, enum failover_end end, int64_t revision)
{
	struct failover_executor *ex = slot->executor;

	for (int i = 0; i < EXECUTOR_CAUSES; i++) {
		if (end == FAILOVER_APPLIED)
			slot->written[i] = slot->sent[i];
		/* nobody knows whether that entry was written, so the next transaction begins its
		 * own */
		if (end == FAILOVER_UNKNOWN)
			failover_executor_entry_end(slot, (enum planner_cause)i);
	}
	if (end == FAILOVER_CONFLICT)
		ex->plan.exact = true;
	if (end != FAILOVER_APPLIED)
		return;
	if (slot->left >= 0) {
		ex->order_mod = revision;
		ex->order_left = slot->left;
	}
	ex->totals.moved += slot->moves;
	ex->plan.done += slot->moves;
}
