/*
 * Every change of the membership, the orders or the database leads to failover_executor_update():
 * the state machine (core/failover.h) gets the present view and returns actions. For a plan a scan
 * is started; a batch of moves becomes a transaction (executor_txn.c) in a slot, which applies it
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

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "failover/env.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/txn.h"
#include "failover/executor_private.h"
#include "failover/node_scan.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/db.h"
#include "model/keys.h"
#include "record/orders.h"

/* How often a member that makes no plans scans the nodes: at most once in this period, and for no
 * more than this share of the time. */
#define SUMMARY_PERIOD (2 * USEC_PER_SEC)
#define SUMMARY_SHARE  20
/* How long one turn of the loop may take. */
#define SLICE (4 * USEC_PER_MSEC)
/* How many entries of history one transaction may add or remove, and the delay after a failure. */
#define PRUNE_MAX 100
#define TRY_AGAIN (2 * USEC_PER_SEC)

/* ---- the view ---- */

static const struct db *executor_db(const struct failover_executor *ex)
{
	return replica_db(member_replica(ex->env->member));
}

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
	const int64_t settings[] = {roster_over_limit(roster), env->conf->failover.delay,
		env->conf->failover.hold_down, env->conf->failover.start_delay};
	struct hash_key sum = {1, executor_members_hash(ex)};

	executor_mix(&sum, settings, sizeof(settings));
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
		.acting = fence.acting && !*env->stopping,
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
	failover_executor_txn_ended(slot, ends[end], revision);
	if (revision)
		member_expect(ex->env->member, revision);
	if (end != WRITER_APPLIED)
		log_debug("failover", "a transaction of %zu moves: %s%s%s", slot->moves,
			end == WRITER_FAILED	? "not applied"
			: end == WRITER_REFUSED ? "refused"
						: "outcome unknown",
			*why ? ": " : "", why);
	failover_batch_ended(
		ex->core, loop_now(ex->env->loop), slot->index, ends[end], revision, why);
	failover_executor_update(ex);
}

static void executor_send_batch(struct failover_executor *ex, const struct failover_action *action)
{
	struct executor_slot *slot = &ex->slots[action->slot];
	size_t n = 0;
	struct etcd_txn *txn = failover_executor_txn(ex, slot, action->moves, action->n, &n);
	usec_t now = loop_now(ex->env->loop);

	loop_doing(ex->env->loop, "moves");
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

/* ---- upkeep of the history: old entries, and members that went or returned ---- */

static void executor_on_pruned(const struct etcd_result *result, void *arg)
{
	struct failover_executor *ex = arg;
	bool done = result->outcome == ETCD_OK;

	ex->prune_call = NULL;
	loop_timer_after(ex->timer, 0);
	ex->pruned = done ? result->reply->header.revision : 0;
	ex->prune_at = usec_add(loop_now(ex->env->loop), done ? 0 : TRY_AGAIN);
	if (done)
		member_expect(ex->env->member, ex->pruned);
	else
		ex->presence_changes = 0;
}

static void executor_prune(struct failover_executor *ex, const struct failover_view *view)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	const char *prefix = member_prefix(ex->env->member);
	const char *writer = view->acting ? NULL : ex->env->identity->name;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;
	size_t n = 0;

	if (ex->prune_call || !view->live || view->revision < ex->pruned ||
		loop_now(ex->env->loop) < ex->prune_at)
		return;
	txn = etcd_txn_new();
	if (view->acting)
		n = failover_executor_put_presence(ex, txn, PRUNE_MAX);
	else
		ex->presence_changes = 0;
	if (history_overflows(ex->env->history, writer))
		n += history_prune(ex->env->history, writer, txn, prefix, PRUNE_MAX - n);
	if (n && txn_fence(txn, ex->env->member, writer ? FENCE_MEMBER : FENCE_LEADER).may_write)
		ex->prune_call = etcd_commit(
			member_etcd(ex->env->member), txn, &options, executor_on_pruned, ex);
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
	if (ex->last && loop_now(ex->env->loop) < next)
		return next;
	failover_executor_scan(ex, false);
	return USEC_NEVER;
}

/* ---- the state machine ---- */

static void executor_carry_out_action(
	struct failover_executor *ex, const struct failover_action *action)
{
	switch (action->kind) {
	case FAILOVER_PLAN:
		failover_executor_plan_log(ex);
		failover_executor_scan(ex, true);
		return;
	case FAILOVER_BATCH:
		executor_send_batch(ex, action);
		return;
	}
}

static void executor_log_over_limit(struct failover_executor *ex)
{
	bool over_limit = roster_over_limit(member_roster(ex->env->member));

	if (over_limit == ex->logged_over_limit)
		return;
	ex->logged_over_limit = over_limit;
	report_change(ex->over_limit_report, over_limit,
		over_limit ? FAILOVER_OVER_LIMIT : "all members are known again");
}

void failover_executor_update(struct failover_executor *ex)
{
	struct failover_action action;
	struct failover_view view;
	usec_t now = loop_now(ex->env->loop);
	usec_t wakeup;
	size_t done, all;
	bool late = false;

	executor_log_over_limit(ex);
	executor_make_view(ex, &view);
	failover_set_view(ex->core, now, &view);
	while (!late && failover_next(ex->core, loop_now(ex->env->loop), &action)) {
		executor_carry_out_action(ex, &action);
		late = loop_now(ex->env->loop) - now > SLICE;
	}
	failover_progress(ex->core, &done, &all);
	if (done == all)
		failover_executor_plan_log(ex);
	executor_prune(ex, &view);
	wakeup = late ? now : failover_wakeup(ex->core);
	wakeup = usec_min(wakeup, executor_scan_for_summary(ex, &view));
	loop_timer_at(ex->timer, usec_min(wakeup, failover_executor_outlook_update(ex)));
}

static void executor_on_timer(void *arg)
{
	failover_executor_update(arg);
}

static void executor_on_revision(int64_t revision, void *arg)
{
	struct failover_executor *ex = arg;

	(void)revision;
	ex->summary_due = true;
	if (!executor_is_steady(ex))
		failover_nodes_changed(ex->core);
	failover_executor_update(ex);
}

static void executor_on_moved(void *arg, const struct sm *sm, int from)
{
	(void)arg;
	log_debug("failover", "%s -> %s (%s)", sm->machine->states[from].name, sm_name(sm),
		sm->reason);
}

void failover_executor_changed(struct failover_executor *ex)
{
	ex->summary_due = true;
	failover_executor_update(ex);
}

/* ---- start and end ---- */

static void executor_start_slots(struct failover_executor *ex)
{
	struct member *member = ex->env->member;

	for (unsigned i = 0; i < FAILOVER_SLOTS; i++) {
		CLEANUP(freep)
		char *key = xasprintf("%s" KEY_WRITES "%s/m%u", member_prefix(member),
			ex->env->identity->name, i);

		ex->slots[i].executor = ex;
		ex->slots[i].index = i;
		ex->slots[i].slot =
			writer_slot_new(ex->env->loop, member_etcd(member), key, ex->run);
	}
}

struct failover_executor *failover_executor_new(const struct failover_env *env)
{
	struct failover_executor *ex = xcalloc(1, sizeof(*ex));

	ex->env = env;
	snprintf(ex->run, sizeof(ex->run), "%016" PRIx64, random_u64());
	ex->orphans_report = report_new(env->loop, "failover", 0);
	ex->invalid_report = report_new(env->loop, "failover", 0);
	ex->over_limit_report = report_new(env->loop, "failover", 0);
	ex->timer = loop_timer_new(env->loop, "failover", executor_on_timer, ex);
	ex->core = failover_new(random_u64(), loop_now(env->loop), executor_on_moved, ex);
	executor_start_slots(ex);
	ex->listener = (struct replica_listener){.fn = executor_on_revision, .arg = ex};
	list_init(&ex->listener.link);
	replica_listen(member_replica(env->member), &ex->listener);
	return ex;
}

void failover_executor_free(struct failover_executor *ex)
{
	if (!ex)
		return;
	list_del(&ex->listener.link);
	node_scan_free(ex->scan);
	node_scan_free(ex->last);
	node_scan_free(ex->outlook_scan);
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		writer_slot_free(ex->slots[i].slot);
	etcd_cancel(ex->order_call);
	etcd_cancel(ex->prune_call);
	failover_executor_outlook_done(ex);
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
