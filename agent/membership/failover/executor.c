/*
 * Every change of the membership, the orders or the database leads to executor_update():
 * the state machine (core/failover.h) gets the present view and returns actions. For a plan a scan
 * is started; a batch of moves becomes a transaction in a slot, which applies it
 * at most once and finds out its outcome (write/writer_slot.h).
 *
 * Members that do not lead scan as well, but seldom, so that every member can tell which nodes have
 * no manager.
 *
 * When this member may not write any more, slots that still wait for an outcome give up. The state
 * machine treats that as unknown, and plans again later.
 */
#include "config.h"
#include "failover/executor.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/failover.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "etcd/txn.h"
#include "failover/env.h"
#include "failover/history_upkeep.h"
#include "failover/node_scan.h"
#include "failover/outlook.h"
#include "failover/bmc_reach.h"
#include "failover/reach_loss.h"
#include "failover/summary.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange.h"
#include "plan/move.h"
#include "plan/plan.h"
#include "record/history.h"
#include "record/orders.h"
#include "store/store.h"
#include "write/writer_slot.h"

#define EXECUTOR_CAUSES (PLANNER_BALANCED + 1)
/* An entry of history ends when its noderanges have this many bytes, so that no transaction rewrites much. */
#define ENTRY_NAMES_BYTES 4096

static const enum history_kind kinds[EXECUTOR_CAUSES] = {
	[PLANNER_GONE] = HISTORY_FAILOVER,
	[PLANNER_DRAINED] = HISTORY_DRAIN,
	[PLANNER_OUTAGE] = HISTORY_FAILOVER,
	[PLANNER_CUT_OFF] = HISTORY_FAILOVER,
	[PLANNER_BALANCED] = HISTORY_REBALANCE,
};

/* How many nodes moved, by old and new manager. */
struct executor_tally {
	struct history_count at[HISTORY_FROM_TO_MAX];
	size_t n;
	size_t nodes; /* in all */
};

/* An earlier pair has the same old manager. */
static inline bool executor_tally_repeats(const struct executor_tally *tally, size_t i)
{
	for (size_t j = 0; j < i; j++) {
		if (text_eq(tally->at[i].from, tally->at[j].from))
			return true;
	}
	return false;
}

/* An entry of history. While a plan is being carried out, each transaction of a slot rewrites its
 * entry with the further nodes. The entry is part of the transaction, so what it says has happened. */
struct executor_entry {
	char key[HISTORY_KEY_MAX]; /* "": the next transaction creates a new entry */
	usec_t at;
	struct executor_tally tally; /* owns its noderanges */
	size_t names_bytes;	     /* of these */
	int64_t assigned; /* the latest revision at which one of the nodes got its manager or candidates */
};

static void executor_entry_clear(struct executor_entry *entry)
{
	for (size_t i = 0; i < entry->tally.n; i++)
		free(entry->tally.at[i].noderange);
	*entry = (struct executor_entry){};
}

static void executor_entry_copy(struct executor_entry *to, const struct executor_entry *from)
{
	executor_entry_clear(to);
	*to = *from;
	for (size_t i = 0; i < to->tally.n; i++)
		to->tally.at[i].noderange = xstrdup_null(from->tally.at[i].noderange);
}

struct executor_slot {
	struct failover_executor *executor;
	unsigned index;
	struct writer_slot *slot;
	bool busy;
	/* By enum planner_cause: the entries in etcd, and as the transaction under way writes
	 * them. */
	struct executor_entry written[EXECUTOR_CAUSES], sent[EXECUTOR_CAUSES];
	size_t moves; /* in the transaction under way */
	/* These moves, while the transaction is being built. */
	struct {
		const char *node;
		const struct history_count *pair; /* in `sent` */
	} moved[FAILOVER_BATCH_MAX];
	int64_t left; /* how many moves the order to rebalance has left after this transaction; -1: it does not touch the order */
};

/* The plan that is being carried out. */
struct failover_executor_plan {
	uint64_t number;
	size_t moves, done;
	usec_t began;
	char batch[48]; /* marks its entries of history */
	bool exact;	/* a transaction has failed: compare each key by itself */
	struct executor_tally tally[EXECUTOR_CAUSES]; /* of entries that have ended */
	/* The managers whose failover is counted when its last node has moved, which may take several plans. */
	char failed[HISTORY_FROM_TO_MAX][NAME_MAX_LEN + 1];
	size_t n_failed;
};

struct failover_executor {
	const struct failover_env *env;
	struct failover *core;
	struct loop_timer *timer;
	struct replica_listener listener;
	struct executor_slot slots[FAILOVER_SLOTS];
	char run[32];
	uint64_t serial, serial_hash;
	uint64_t members_hash,
		members_changes; /* the part of the members in it, and when it was made */
	struct failover_executor_plan plan;
	struct failover_executor_totals totals;

	struct node_scan *scan;		    /* under way: for a plan, or only for the summary */
	uint64_t scan_serial, scan_changes; /* serial and db_changes() when the latest one began */
	bool steady;			    /* that has ended, and no manager has to lose a node */
	struct node_scan *last; /* the last complete one: of the plan's moves, and of the summary */
	usec_t scanned_at;
	bool summary_due;

	struct outlook *outlook;

	/* the order to rebalance as this member wrote it last; the copy may not have it yet */
	int64_t order_mod, order_left;
	struct etcd_call *order_call;
	struct history_upkeep *upkeep;
	/* as they are in the log */
	size_t logged_orphans;
	size_t logged_invalid;	/* nodes whose candidates can't be used */
	bool logged_over_limit; /* roster_over_limit() */
	struct report *orphans_report, *invalid_report, *over_limit_report;
};

/* How often a member that makes no plans scans the nodes: at most once in this period, and for no
 * more than this share of the time. */
#define SUMMARY_PERIOD (2 * USEC_PER_SEC)
#define SUMMARY_SHARE  20
/* How long one turn of the loop may take. */
#define SLICE (4 * USEC_PER_MSEC)
/* The delay after a failed call, such as the removal of an order to rebalance. */
#define TRY_AGAIN (2 * USEC_PER_SEC)

static void executor_update(void *arg);

static const struct db *executor_db(const struct failover_executor *ex)
{
	return replica_db(member_replica(ex->env->member));
}

/* ---- why a manager is gone ---- */

/*
 * The reason of a failover for the history. The planner only knows that a manager is not active; earlier entries say
 * whether an administrator has caused that.
 */

enum absence { ABSENCE_DELETED, ABSENCE_RESCUE, ABSENCE_SHUTDOWN, ABSENCE_OTHER };

struct causes {
	const struct failover_env *env;
	const struct history_entry *rescue, *restore; /* the latest; NULL: none */
	unsigned leaders;			      /* since the rescue */
};

static void causes_find(struct causes *c)
{
	const struct history_entry *e;

	list_foreach (e, history_list(c->env->history), link) {
		if (e->kind == HISTORY_RESCUED) {
			c->rescue = e;
			c->leaders = 0;
		} else if (e->kind == HISTORY_RESTORED) {
			c->restore = e;
		}
		c->leaders += e->kind == HISTORY_LEADER;
	}
}

/* *ret: the entry of the deletion. */
static enum absence causes_absence(
	const struct causes *c, const char *name, const struct history_entry **ret)
{
	const struct roster_member *m = roster_find(member_roster(c->env->member), name);

	if (!m || !m->present) {
		*ret = history_last_about(c->env->history, HISTORY_DELETED, name);
		return *ret ? ABSENCE_DELETED : ABSENCE_OTHER;
	}
	/* without a revision, only the first leader since the rescue knows that it has not returned */
	if (c->rescue && m->written_rev < c->rescue->revision &&
		(m->written_rev || c->leaders <= 1))
		return ABSENCE_RESCUE;
	return history_shutdown(c->env->history, m) ? ABSENCE_SHUTDOWN : ABSENCE_OTHER;
}

/* Adds the part about the managers with this kind of absence, if there are any. */
static int causes_add(const struct causes *c, const struct executor_tally *tally,
	enum absence absence, struct buf *b)
{
	CLEANUP(freep) char *cause = NULL;
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		const struct history_entry *deleted = NULL;
		const char *separator = b->len ? "; " : "";
		CLEANUP(freep) char *deletion = NULL;

		if (executor_tally_repeats(tally, i) ||
			causes_absence(c, tally->at[i].from, &deleted) != absence)
			continue;
		deletion = deleted ? history_cause(deleted) : NULL;
		rc = buf_printf(b, "%s%s", n++ && !deletion ? ", " : separator,
			deletion ? deletion : tally->at[i].from);
	}
	if (rc < 0 || !n || absence == ABSENCE_DELETED)
		return rc;
	if (absence == ABSENCE_OTHER)
		return buf_printf(b, " %s gone", n == 1 ? "is" : "are");
	if (absence == ABSENCE_SHUTDOWN)
		return buf_printf(b, " %s shut down", n == 1 ? "was" : "were");
	cause = history_cause(c->rescue);
	return buf_printf(b, " %s given up when %s", n == 1 ? "was" : "were", cause);
}

/* The servers of all former managers were shut down. */
static bool executor_all_shut_down(
	const struct failover_env *env, const struct executor_tally *tally)
{
	for (size_t i = 0; i < tally->n; i++) {
		const struct roster_member *m =
			roster_find(member_roster(env->member), tally->at[i].from);

		if (!m || !history_shutdown(env->history, m))
			return false;
	}
	return true;
}

/* Why the managers of the nodes in an entry are gone, new. */
static char *executor_why_gone(const struct failover_env *env, const struct executor_entry *entry)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(HISTORY_REASON_MAX);
	CLEANUP(freep) char *restore = NULL;
	struct causes c = {.env = env};
	int rc = 0;

	causes_find(&c);
	for (int absence = ABSENCE_DELETED; absence <= ABSENCE_OTHER && rc == 0; absence++)
		rc = causes_add(&c, &entry->tally, (enum absence)absence, &b);
	if (rc == 0 && c.restore && entry->assigned > c.restore->began &&
		entry->assigned <= c.restore->revision) {
		restore = history_cause(c.restore);
		rc = buf_printf(&b, "; the nodes were assigned when %s", restore);
	}
	return xstrdup(rc < 0 ? "several members" : buf_cstr(&b));
}

/* ---- what is new in the last scan, for the log of the leader ---- */

static void executor_log_orphans(struct failover_executor *ex)
{
	CLEANUP(freep) const char *const *names = NULL;
	CLEANUP(freep) char *text = NULL;
	CLEANUP(buf_done) struct buf list = BUF_INIT(512);
	size_t n = node_scan_nodes(ex->last, PLANNER_ORPHANED, PLANNER_NOBODY, &names);
	int rc = 0;

	if (n == ex->logged_orphans)
		return;
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = buf_printf(&list, "%s%s", i ? ", " : "", names[i]);
	if (n == 0)
		text = xstrdup("no orphaned nodes remain");
	else
		text = xasprintf(
			"%zu %s orphaned, neither the manager nor any candidate is active: %s%s", n,
			n == 1 ? "node is" : "nodes are", buf_cstr(&list), rc < 0 ? ", …" : "");
	report_change(ex->orphans_report, n > 0, text);
	ex->logged_orphans = n;
}

static void executor_log_invalid(struct failover_executor *ex)
{
	CLEANUP(freep) char *text = NULL;
	const char *first;
	size_t n = node_scan_invalid(ex->last, &first);

	if (n == ex->logged_invalid)
		return;
	ex->logged_invalid = n;
	text = n == 0 ? xstrdup("all manager candidates are valid again")
		      : xasprintf("%s%s", first,
				n == 1 ? "" : " (other nodes also have invalid candidates)");
	report_change(ex->invalid_report, n > 0, text);
}

/* ---- transactions ---- */

/*
 * The transaction of a batch of moves.
 *
 * It compares: that this member leads; that moves are not paused; for each node, everything that
 * its manager and its candidates depend on (plan/move.h), as the copy has it in this turn of the
 * loop; whether the new manager is drained; and the drain, the outage, the record of
 * unreachable BMCs or the order to rebalance that the move is made for. So once an order is given or withdrawn, no move can contradict it. Moves that the
 * copy no longer calls for are left out.
 *
 * It puts the manager of each node, and the entry of history that names these nodes.
 */

/* How long it may take to build a transaction. */
#define TXN_SLICE (5 * USEC_PER_MSEC)
/* The compares of one node, with an order about each of both members. */
#define NODE_COMPARES_MAX (MOVE_COMPARES_MAX + 2)
/* What a transaction has besides its moves: the parts of the slot, the order, and an entry of
 * history for each cause. */
#define MORE_COMPARES (WRITER_SLOT_COMPARES + 1)
#define MORE_OPS      (WRITER_SLOT_OPS + 1 + EXECUTOR_CAUSES)
#define MORE_BYTES    (WRITER_SLOT_BYTES + ((size_t)128 << 10))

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

/* The same for the member's record of unreachable BMCs. Each change of it ends the plan, so it is the one that was scanned. */
static void compares_add_reach(
	struct compares *g, const struct replica *replica, const char *member)
{
	CLEANUP(freep) char *key = xasprintf(KEY_REACH "%s", member);
	const struct store_kv *kv = replica_get(replica, key);
	const struct plan_compare compare = {
		.kind = PLAN_MOD, .key = key, .revision = kv ? kv->mod_revision : 0};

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
		else if (g->at[g->n_old].kind == PLAN_UNCHANGED)
			etcd_txn_if_unchanged(g->txn, key, revision);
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

/* Returns the pair. NULL: there are too many. */
static const struct history_count *executor_tally_add(
	struct executor_tally *tally, const char *from, const char *to, size_t nodes)
{
	struct history_count *pair = tally->at;

	while (pair < &tally->at[tally->n] && !(text_eq(pair->from, from) && text_eq(pair->to, to)))
		pair++;
	if (pair == &tally->at[HISTORY_FROM_TO_MAX])
		return NULL;
	if (pair == &tally->at[tally->n]) {
		tally->n++;
		*pair = (struct history_count){};
		snprintf(pair->from, sizeof(pair->from), "%s", from);
		snprintf(pair->to, sizeof(pair->to), "%s", to);
	}
	pair->nodes += nodes;
	tally->nodes += nodes;
	return pair;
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
	int64_t assigned = slot->sent[move->cause].assigned;
	const struct history_count *pair = NULL;
	uint32_t node;
	size_t bytes;

	if (!executor_still_wanted(ex, db, move, &node))
		return SKIPPED;
	move_compares(db, node, compares_add, g);
	for (size_t i = g->n_old; i < g->n; i++) {
		if (g->at[i].kind == PLAN_MOD)
			assigned = MAX(assigned, g->at[i].revision);
	}
	compares_add_order(g, KEY_DRAINS, to, orders_drain(orders, to));
	if (move->cause == PLANNER_DRAINED)
		compares_add_order(g, KEY_DRAINS, from, orders_drain(orders, from));
	if (move->cause == PLANNER_OUTAGE)
		compares_add_order(g, KEY_OUTAGES, from, orders_outage(orders, from));
	if (move->cause == PLANNER_CUT_OFF)
		compares_add_reach(g, member_replica(ex->env->member), from);
	if (!ex->plan.exact)
		compares_merge_own(g, name);
	key = xasprintf("%s" KEY_NODES "%s/" DB_MANAGER, g->prefix, name);
	bytes = g->bytes + strlen(key) + strlen(to) + MORE_BYTES;
	if (etcd_txn_fits(g->txn, g->n - g->n_old + MORE_COMPARES, 1 + MORE_OPS, bytes))
		pair = executor_tally_add(
			&slot->sent[move->cause].tally, executor_manager_label(from), to, 1);
	if (!pair) {
		compares_drop_new(g);
		return FULL;
	}
	assert(slot->moves < FAILOVER_BATCH_MAX);
	slot->moved[slot->moves].node = name;
	slot->moved[slot->moves].pair = pair;
	slot->moves++;
	slot->sent[move->cause].assigned = assigned;
	compares_commit_new(g);
	etcd_txn_put(g->txn, ETCD_THEN, key, to, strlen(to), 0);
	return ADDED;
}

static char *executor_why_cut_off(
	const struct failover_executor *ex, const struct executor_tally *tally)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(HISTORY_REASON_MAX);
	int rc = 0;

	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		const char *from = tally->at[i].from;
		CLEANUP(freep) char *loss = NULL;

		if (!executor_tally_repeats(tally, i))
			loss = reach_loss_describe(
				from, node_scan_reach(ex->last, node_scan_member(ex->last, from)));
		if (loss)
			rc = buf_printf(&b, "%s%s", b.len ? "; " : "", loss);
	}
	return xstrdup(rc < 0 ? "several members can't reach the BMCs" : buf_cstr(&b));
}

static char *executor_reason_of(const struct failover_executor *ex,
	const struct executor_tally *tally, enum planner_cause cause)
{
	const struct order *order = orders_rebalance(ex->env->orders);
	CLEANUP(buf_done) struct buf b = BUF_INIT(HISTORY_REASON_MAX);
	size_t n = 0;
	int rc = 0;

	if (cause == PLANNER_CUT_OFF)
		return executor_why_cut_off(ex, tally);
	if (cause == PLANNER_BALANCED)
		return xasprintf("ordered by %s on %s", order ? order->actor : "somebody",
			order ? order->by : "a member");
	for (size_t i = 0; i < tally->n && rc == 0; i++) {
		if (!executor_tally_repeats(tally, i))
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
	return xstrdup(rc < 0 ? "several members" : buf_cstr(&b));
}

/* Who ordered the moves; "several": more than one person did. */
static const char *executor_actor_of(const struct failover_executor *ex,
	const struct executor_tally *tally, enum planner_cause cause)
{
	const struct order *order = orders_rebalance(ex->env->orders);
	const char *actor = NULL;

	for (size_t i = 0; kinds[cause] != HISTORY_FAILOVER && i < tally->n; i++) {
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

/* Appends the transaction's nodes of this pair to its noderange. The earlier ones are not folded again, so the cost of a
 * transaction does not grow with the plan. */
static void executor_entry_add_names(
	struct executor_entry *entry, struct history_count *pair, const struct executor_slot *slot)
{
	const char *names[FAILOVER_BATCH_MAX];
	CLEANUP(freep) char *earlier = NULL;
	CLEANUP(freep) char *folded = NULL;
	size_t n = 0;

	for (size_t i = 0; i < slot->moves; i++) {
		if (slot->moved[i].pair == pair)
			names[n++] = slot->moved[i].node;
	}
	if (n == 0)
		return;
	folded = noderange_fold(names, n);
	entry->names_bytes += strlen(folded) + 1;
	earlier = pair->noderange;
	pair->noderange = earlier ? xasprintf("%s,%s", earlier, folded) : TAKE(folded);
}

/* True: the failover begins no hold-down. A member that gives up one network has not failed, and holds down only that network. */
static bool executor_is_planned(const struct failover_executor *ex,
	const struct executor_tally *tally, enum planner_cause cause)
{
	return cause == PLANNER_CUT_OFF ||
	       (cause == PLANNER_GONE && executor_all_shut_down(ex->env, tally));
}

static void executor_txn_put_entry(const struct failover_executor *ex, struct executor_slot *slot,
	struct etcd_txn *txn, enum planner_cause cause, int64_t fence)
{
	struct executor_entry *sent = &slot->sent[cause];
	CLEANUP(freep)
	char *reason = cause == PLANNER_GONE ? executor_why_gone(ex->env, sent)
					     : executor_reason_of(ex, &sent->tally, cause);
	struct history_entry entry = {
		.kind = kinds[cause],
		.fence = fence,
		.reason = reason,
		.counts = sent->tally.at,
		.n_counts = sent->tally.n,
		.planned = executor_is_planned(ex, &sent->tally, cause),
	};

	if (!*sent->key) {
		sent->at = clock_wall();
		history_make_key(sent->key, sent->at, ex->env->rt->identity->name);
	}
	for (size_t i = 0; i < sent->tally.n; i++)
		executor_entry_add_names(sent, &sent->tally.at[i], slot);
	entry.at = sent->at;
	snprintf(entry.key, sizeof(entry.key), "%s", sent->key);
	snprintf(entry.by, sizeof(entry.by), "%s", ex->env->rt->identity->name);
	snprintf(
		entry.actor, sizeof(entry.actor), "%s", executor_actor_of(ex, &sent->tally, cause));
	snprintf(entry.batch, sizeof(entry.batch), "%s", ex->plan.batch);
	history_put(txn, member_prefix(ex->env->member), &entry);
}

static size_t executor_moves_in_txn(const struct executor_slot *slot, enum planner_cause cause)
{
	return slot->sent[cause].tally.nodes - slot->written[cause].tally.nodes;
}

/* The revision of the order to rebalance, and how many moves it has left. False: there is no order,
 * or no move left. */
static bool executor_order(const struct failover_executor *ex, int64_t *ret_mod, int64_t *ret_left)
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

	(void)executor_order(ex, &mod, &left);
	etcd_txn_if_mod(txn, key, ETCD_EQUAL, mod);
	slot->left = order.left =
		MAX(0, left - (int64_t)executor_moves_in_txn(slot, PLANNER_BALANCED));
	value = order_encode(&order);
	if (slot->left == 0)
		etcd_txn_delete(txn, ETCD_THEN, key);
	else
		etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
}

/* Ends the slot's entry of history: adds its counts to the plan's, and begins a new entry. */
static void executor_entry_end(struct executor_slot *slot, enum planner_cause cause)
{
	struct executor_entry *entry = &slot->written[cause];
	const struct executor_tally *tally = &entry->tally;

	/* the log leaves out what does not fit */
	for (size_t i = 0; i < tally->n; i++)
		(void)executor_tally_add(&slot->executor->plan.tally[cause], tally->at[i].from,
			tally->at[i].to, tally->at[i].nodes);
	executor_entry_clear(entry);
}

static void executor_begin_entries(struct executor_slot *slot)
{
	for (int i = 0; i < EXECUTOR_CAUSES; i++) {
		if (slot->written[i].tally.n >= HISTORY_FROM_TO_MAX / 2 ||
			slot->written[i].names_bytes >= ENTRY_NAMES_BYTES)
			executor_entry_end(slot, (enum planner_cause)i);
		executor_entry_copy(&slot->sent[i], &slot->written[i]);
	}
	slot->moves = 0;
	slot->left = -1;
}

/* A transaction with the first *ret_n of these moves, as many as fit. Moves that are no longer
 * called for are skipped, and count as done. NULL: no move was left, or this member does not
 * lead. */
static struct etcd_txn *executor_txn(struct failover_executor *ex, struct executor_slot *slot,
	const struct planner_move *moves, size_t n, size_t *ret_n)
{
	const struct db *db = executor_db(ex);
	struct compares *g = xcalloc(1, sizeof(*g));
	struct etcd_txn *txn = etcd_new_batch(member_etcd(ex->env->member));
	const struct coord_fence fence = txn_fence(txn, ex->env->member, FENCE_LEADER);
	int64_t mod = 0, left = 0;
	bool order = executor_order(ex, &mod, &left);
	usec_t since = loop_now(ex->env->rt->loop);
	CLEANUP(freep) char *pause = NULL;

	executor_begin_entries(slot);
	g->prefix = member_prefix(ex->env->member);
	g->txn = txn;
	pause = xasprintf("%s" KEY_PAUSE, g->prefix);
	etcd_txn_if_mod(txn, pause, ETCD_EQUAL, 0);
	*ret_n = 0;
	/* moves that do not fit into the time go into the next transaction */
	while (fence.acting && db && *ret_n < n &&
		(*ret_n == 0 || loop_now(ex->env->rt->loop) - since < TXN_SLICE)) {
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

/* Call it with the transaction's outcome, before the slot is used again. */
static void executor_txn_ended(struct executor_slot *slot, enum failover_end end, int64_t revision)
{
	struct failover_executor *ex = slot->executor;

	for (int i = 0; i < EXECUTOR_CAUSES; i++) {
		if (end == FAILOVER_APPLIED)
			executor_entry_copy(&slot->written[i], &slot->sent[i]);
		/* nobody knows whether that entry was written, so the next transaction begins its
		 * own */
		if (end == FAILOVER_UNKNOWN)
			executor_entry_end(slot, (enum planner_cause)i);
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

/* ---- plans ---- */

/*
 * Scans, and plans for the state machine. A scan says which nodes have to move. Where none has to,
 * and there is an order to rebalance, it evens out the number of nodes. The result of each plan is
 * logged.
 */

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

	histogram_add(&ex->totals.failovers, loop_now(ex->env->rt->loop) - began);
	if (manager && manager->present && !history_upkeep_planned(ex->env, manager))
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

/* Logs the moves that are not in the log yet, one line for each manager that has lost nodes. Call it when no transaction
 * is under way. */
static void executor_plan_log(struct failover_executor *ex)
{
	double took = (double)(loop_now(ex->env->rt->loop) - ex->plan.began) / (double)USEC_PER_SEC;
	struct coord_fence fence;

	for (int c = 0; c < EXECUTOR_CAUSES; c++) {
		struct executor_tally *tally = &ex->plan.tally[c];

		for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
			executor_entry_end(&ex->slots[i], (enum planner_cause)c);
		for (size_t i = 0; i < tally->n; i++) {
			CLEANUP(freep) char *text = NULL;

			if (executor_tally_repeats(tally, i))
				continue;
			if (kinds[c] == HISTORY_FAILOVER)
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
	ex->plan.began = loop_now(ex->env->rt->loop);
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
		log_debug("failover", "cannot remove the rebalance request: %s", result->text);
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
	usec_t now = loop_now(ex->env->rt->loop);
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
	executor_log_orphans(ex);
	executor_log_invalid(ex);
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
		ex->scanned_at = loop_now(ex->env->rt->loop);
		executor_give_plan(ex);
	} else {
		log_debug("failover", "no scan: %s", why);
		node_scan_free(scan);
		(void)failover_planned(ex->core, loop_now(ex->env->rt->loop), NULL);
	}
	executor_update(ex);
}

/* Starts a scan for a plan, which ends with failover_planned(), or only for the summary. */
static void executor_scan(struct failover_executor *ex, bool for_plan)
{
	const struct db *db = executor_db(ex);
	struct node_scan_options options = {.urgent = for_plan};
	int64_t mod, left;

	if (for_plan && executor_order(ex, &mod, &left)) {
		const char *noderange = orders_rebalance(ex->env->orders)->noderange;

		options.noderange = *noderange ? noderange : NULL;
		options.balance = true;
		options.max_moves = (size_t)left;
	}
	node_scan_free(ex->scan);
	ex->scan_serial = ex->serial;
	ex->scan_changes = db ? db_changes(db) : 0;
	ex->summary_due = ex->steady = false;
	ex->scan = node_scan_new(ex->env, &options, executor_on_scanned, ex);
}

/* ---- the view ---- */

static void executor_mix(struct hash_key *sum, const void *data, size_t len)
{
	sum->k0 = hash_bytes(sum, data, len);
}

static uint64_t executor_members_hash(struct failover_executor *ex)
{
	const struct failover_env *env = ex->env;
	const struct roster *roster = member_roster(env->member);
	uint64_t changes = roster_changes(roster) + history_shutdown_changes(env->history);
	const struct roster_member *list[ROSTER_MAX];
	struct hash_key sum = {1, 2};
	unsigned n;

	if (ex->members_changes == changes)
		return ex->members_hash;
	ex->members_changes = changes;
	n = roster_list(roster, 0, NULL, list, ROSTER_MAX);
	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++) {
		const int64_t shutdown = history_shutdown(env->history, list[i]);

		executor_mix(&sum, list[i]->name, strlen(list[i]->name) + 1);
		executor_mix(&sum, &shutdown, sizeof(shutdown));
		executor_mix(&sum, &list[i]->is_active, sizeof(list[i]->is_active));
	}
	ex->members_hash = sum.k0;
	return sum.k0;
}

/* A hash of everything that all moves depend on. The order to rebalance counts by its id, because
 * its other contents change with each of its moves. */
static uint64_t executor_facts(struct failover_executor *ex)
{
	const struct failover_env *env = ex->env;
	const struct roster *roster = member_roster(env->member);
	const struct order *order = orders_rebalance(env->orders);
	const struct db *db = executor_db(ex);
	const int64_t settings[] = {roster_over_limit(roster), env->rt->conf->failover.delay,
		env->rt->conf->failover.hold_down, env->rt->conf->failover.start_delay};
	const uint64_t reach = bmc_reach_checksum(member_replica(env->member));
	struct hash_key sum = {1, executor_members_hash(ex)};

	executor_mix(&sum, settings, sizeof(settings));
	executor_mix(&sum, &reach, sizeof(reach));
	executor_mix(&sum, &db, sizeof(db));
	executor_mix(&sum, order ? order->id : "", order ? strlen(order->id) : 0);
	list_foreach (order, orders_drains(env->orders), link) {
		executor_mix(&sum, order->member, strlen(order->member) + 1);
		executor_mix(&sum, &order->mod_revision, sizeof(order->mod_revision));
	}
	list_foreach (order, orders_outages(env->orders), link)
		executor_mix(&sum, &order->mod_revision, sizeof(order->mod_revision));
	return sum.k0;
}

static void executor_make_view(struct failover_executor *ex, struct failover_view *view)
{
	const struct failover_env *env = ex->env;
	const struct replica *replica = member_replica(env->member);
	uint64_t hash = executor_facts(ex);
	struct coord_fence fence;

	if (hash != ex->serial_hash || ex->serial == 0) {
		ex->serial_hash = hash;
		ex->serial++;
	}
	member_fence(env->member, &fence);
	*view = (struct failover_view){
		.acting = fence.acting && !env->rt->stopping,
		.live = executor_db(ex) && member_view_age(env->member) == 0 &&
			replica_age(replica) == 0 && roster_complete(member_roster(env->member)) &&
			!keyring_behind(env->keyring),
		.paused = orders_pause(env->orders) != NULL,
		.revision = replica_revision(replica),
		.serial = ex->serial,
	};
	if (fence.may_write)
		return;
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++) {
		if (ex->slots[i].busy)
			writer_slot_give_up(ex->slots[i].slot);
	}
}

/* ---- batches ---- */

static void executor_on_batch(enum writer_end end, int64_t revision, const char *why, void *arg)
{
	static const enum failover_end ends[] = {
		[WRITER_APPLIED] = FAILOVER_APPLIED,
		[WRITER_FAILED] = FAILOVER_CONFLICT,
		[WRITER_REFUSED] = FAILOVER_REFUSED,
		[WRITER_UNKNOWN] = FAILOVER_UNKNOWN,
	};
	struct executor_slot *slot = arg;
	struct failover_executor *ex = slot->executor;

	slot->busy = false;
	executor_txn_ended(slot, ends[end], revision);
	if (revision)
		member_expect(ex->env->member, revision);
	if (end != WRITER_APPLIED)
		log_debug("failover", "a transaction of %zu moves: %s%s%s", slot->moves,
			end == WRITER_FAILED	? "not applied"
			: end == WRITER_REFUSED ? "refused"
						: "outcome unknown",
			*why ? ": " : "", why);
	failover_batch_ended(
		ex->core, loop_now(ex->env->rt->loop), slot->index, ends[end], revision, why);
	executor_update(ex);
}

static void executor_send_batch(struct failover_executor *ex, const struct failover_action *action)
{
	struct executor_slot *slot = &ex->slots[action->slot];
	size_t n = 0;
	struct etcd_txn *txn = executor_txn(ex, slot, action->moves, action->n, &n);
	usec_t now = loop_now(ex->env->rt->loop);

	loop_doing(ex->env->rt->loop, "moves");
	failover_batch_sent(ex->core, now, action->slot, n);
	if (!txn) {
		/* the database has changed since the plan was made: none of these moves is called
		 * for any more */
		if (n)
			failover_batch_ended(ex->core, now, action->slot, FAILOVER_CONFLICT,
				replica_revision(member_replica(ex->env->member)),
				"the nodes have changed");
		return;
	}
	slot->busy = true;
	writer_slot_commit(slot->slot, txn, executor_on_batch, slot);
}

/* ---- scans for the summary ---- */

/* Another scan would find the same as the last one: nothing. So renewals and pulses cause none. */
static bool executor_is_steady(const struct failover_executor *ex)
{
	const struct db *db = executor_db(ex);

	return ex->steady && ex->scan_serial == ex->serial && db &&
	       ex->scan_changes == db_changes(db) && !orders_rebalance(ex->env->orders);
}

/* Starts a scan if one is due, and this member makes no plans. Returns when to call it again. */
static usec_t executor_scan_for_summary(
	struct failover_executor *ex, const struct failover_view *view)
{
	usec_t cost = ex->last ? node_scan_took(ex->last) : 0;
	usec_t next = usec_add(ex->scanned_at, usec_max(SUMMARY_PERIOD, cost * SUMMARY_SHARE));
	bool plans = view->acting && view->live && !view->paused;

	if (plans || !ex->summary_due || ex->scan || !executor_db(ex) || executor_is_steady(ex))
		return USEC_NEVER;
	if (ex->last && loop_now(ex->env->rt->loop) < next)
		return next;
	executor_scan(ex, false);
	return USEC_NEVER;
}

/* ---- the state machine ---- */

static void executor_log_over_limit(struct failover_executor *ex)
{
	bool over_limit = roster_over_limit(member_roster(ex->env->member));

	if (over_limit == ex->logged_over_limit)
		return;
	ex->logged_over_limit = over_limit;
	report_change(ex->over_limit_report, over_limit,
		over_limit ? FAILOVER_OVER_LIMIT : "all members are known again");
}

/* Gives the state machine the present view, and carries out its actions. */
static void executor_update(void *arg)
{
	struct failover_executor *ex = arg;
	struct failover_action action;
	struct failover_view view;
	usec_t now = loop_now(ex->env->rt->loop);
	usec_t wakeup;
	size_t done, all;
	bool late = false;

	executor_log_over_limit(ex);
	executor_make_view(ex, &view);
	failover_set_view(ex->core, now, &view);
	while (!late && failover_next(ex->core, loop_now(ex->env->rt->loop), &action)) {
		switch (action.kind) {
		case FAILOVER_PLAN:
			executor_plan_log(ex);
			executor_scan(ex, true);
			break;
		case FAILOVER_BATCH:
			executor_send_batch(ex, &action);
			break;
		}
		late = loop_now(ex->env->rt->loop) - now > SLICE;
	}
	failover_progress(ex->core, &done, &all);
	if (done == all)
		executor_plan_log(ex);
	history_upkeep_update(ex->upkeep, &view);
	wakeup = late ? now : failover_wakeup(ex->core);
	wakeup = usec_min(wakeup, executor_scan_for_summary(ex, &view));
	loop_timer_at(ex->timer, usec_min(wakeup, outlook_update(ex->outlook, ex->serial)));
}

static void executor_on_revision(int64_t revision UNUSED, void *arg)
{
	struct failover_executor *ex = arg;

	ex->summary_due = true;
	if (!executor_is_steady(ex))
		failover_nodes_changed(ex->core);
	executor_update(ex);
}

static void executor_on_moved(void *arg UNUSED, const struct sm *sm, int from)
{
	log_debug("failover", "%s -> %s (%s)", sm->machine->states[from].name, sm_name(sm),
		sm->reason);
}

void failover_executor_changed(struct failover_executor *ex)
{
	ex->summary_due = true;
	executor_update(ex);
}

/* ---- start and end ---- */

struct failover_executor *failover_executor_new(const struct failover_env *env)
{
	struct failover_executor *ex = xcalloc(1, sizeof(*ex));

	ex->env = env;
	snprintf(ex->run, sizeof(ex->run), "%016" PRIx64, random_u64());
	ex->orphans_report = report_new(env->rt->loop, "failover", 0);
	ex->invalid_report = report_new(env->rt->loop, "failover", 0);
	ex->over_limit_report = report_new(env->rt->loop, "failover", 0);
	ex->timer = loop_timer_new(env->rt->loop, "failover", executor_update, ex);
	ex->core = failover_new(random_u64(), loop_now(env->rt->loop), executor_on_moved, ex);
	ex->upkeep = history_upkeep_new(env, ex->timer);
	ex->outlook = outlook_new(env, executor_update, ex);
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++) {
		CLEANUP(freep)
		char *key = xasprintf("%s" KEY_WRITES "%s/m%u", member_prefix(env->member),
			env->rt->identity->name, i);

		ex->slots[i].executor = ex;
		ex->slots[i].index = i;
		ex->slots[i].slot =
			writer_slot_new(env->rt->loop, member_etcd(env->member), key, ex->run);
	}
	ex->listener = (struct replica_listener){.fn = executor_on_revision, .arg = ex};
	list_init(&ex->listener.link);
	replica_listen(member_replica(env->member), &ex->listener);
	return ex;
}

static void executor_slot_done(struct executor_slot *slot)
{
	writer_slot_free(slot->slot);
	for (int i = 0; i < EXECUTOR_CAUSES; i++) {
		executor_entry_clear(&slot->written[i]);
		executor_entry_clear(&slot->sent[i]);
	}
}

void failover_executor_free(struct failover_executor *ex)
{
	if (!ex)
		return;
	list_del(&ex->listener.link);
	node_scan_free(ex->scan);
	node_scan_free(ex->last);
	outlook_free(ex->outlook);
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		executor_slot_done(&ex->slots[i]);
	etcd_cancel(ex->order_call);
	history_upkeep_free(ex->upkeep);
	failover_free(ex->core);
	report_free(ex->orphans_report);
	report_free(ex->invalid_report);
	report_free(ex->over_limit_report);
	loop_timer_free(ex->timer);
	free(ex);
}

/* ---- for `show` ---- */

void failover_executor_info(const struct failover_executor *ex, struct sm_info *ret)
{
	failover_info(ex->core, ret);
}

const struct failover_executor_outlook *failover_executor_outlook(
	const struct failover_executor *ex)
{
	return outlook_result(ex->outlook);
}

void failover_executor_counts(
	const struct failover_executor *ex, struct failover_executor_counts *ret)
{
	const struct summary summary = {
		.env = ex->env, .scan = ex->last, .moved = ex->totals.moved};

	summary_counts(&summary, ret);
}

void failover_executor_to_json(const struct failover_executor *ex, json *answer)
{
	struct summary summary = {.env = ex->env, .scan = ex->last, .moved = ex->totals.moved};

	failover_progress(ex->core, &summary.done, &summary.all);
	summary_to_json(&summary, answer);
}
