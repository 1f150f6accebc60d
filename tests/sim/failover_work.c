/*
 * The work of an agent for its failover core: plans, and transactions for its batches.
 *
 * A plan is made in two slices: the first half of the nodes as they are at its beginning, the
 * others as they are at its end. So it can be wrong, like the scan of the real agent. The compares
 * of the transactions must catch that.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "core/roster.h"
#include "tests/sim/failover_world.h"

/* When to try again to remove an order to rebalance. */
#define ORDER_AGAIN (500 * USEC_PER_MSEC)
/* In a second, with a pause of 20 ms that is doubled again and again, unless the snapshot
 * changes. */
#define FAILURES_MAX 16

static size_t nodes_of(const struct facts *copy, unsigned nodes, int place)
{
	size_t n = 0;
	unsigned i;

	for (i = 0; i < nodes; i++)
		n += facts_manager(copy, i) == place && copy->exists[i].mod;
	return n;
}

static struct planner_member planner_member_of(struct fworld *f, int agent, int i)
{
	const struct fagent *a = &f->agents[agent];
	const struct roster_member *m =
		roster_find(coord_roster(f->w->agents[agent].core), place_name(f, i));
	struct planner_member ret = {
		.name = place_name(f, i),
		.active = m && m->is_active,
		.gone_since = m ? roster_gone_since(m, a->moved_at[i], a->moved_rev[i]) : 0,
		.moved_at = a->moved_at[i],
		.never_seen = m && !m->was_seen,
		.nodes = nodes_of(&a->copy, f->nodes, i),
	};

	if (m && f->mutation != FMUTATION_STALL)
		ret.register_by = m->register_by;
	if (i < f->w->count)
		ret.draining = a->feed.drain[i].mod && f->mutation != FMUTATION_DRAINED;
	if (f->mutation == FMUTATION_HEALTHY && world_chance(f->w, 2))
		ret.active = false;
	return ret;
}

static struct planner *planner_for(struct fworld *f, int agent)
{
	struct planner_member members[FPLACES];
	struct planner_config config = {
		.members = members,
		.n = (uint32_t)f->w->count + 1,
		.delay = f->delay,
		.hold_down = f->mutation == FMUTATION_HOLD_DOWN ? 0 : f->hold_down,
		.now = fagent_now(f, agent),
	};
	int i;

	for (i = 0; i <= f->w->count; i++)
		members[i] = planner_member_of(f, agent, i);
	return planner_new(&config);
}

/* ---- plans ---- */

static bool may_choose(const struct fworld *f, int agent, uint32_t member)
{
	bool resorts = f->mutation != FMUTATION_NO_RESORT;

	return resorts || !f->agents[agent].feed.drain[member].mod ||
	       f->mutation == FMUTATION_DRAINED;
}

/* The node's candidates for the planner, which are valid until the next plan. */
static const struct bitset *set_of(struct fworld *f, int agent, unsigned node)
{
	struct fagent *a = &f->agents[agent];
	unsigned mask = facts_candidates(&a->copy, node);
	uint32_t i;

	a->candidates[node] = 0;
	for (i = 0; i < AGENTS_MAX; i++)
		if (mask & 1U << i && may_choose(f, agent, i))
			a->candidates[node] |= 1U << i;
	a->sets[node] = (struct bitset){&a->candidates[node], 1};
	return mask ? &a->sets[node] : NULL;
}

/* Adds the nodes before `until`. */
static void add_nodes(struct fworld *f, int agent, unsigned until)
{
	struct fagent *a = &f->agents[agent];
	int manager;

	for (; a->plan_nodes < until; a->plan_nodes++) {
		if (!a->copy.exists[a->plan_nodes].mod)
			continue;
		manager = facts_manager(&a->copy, a->plan_nodes);
		(void)planner_add(a->planner, a->plan_nodes,
			manager == FNOBODY ? PLANNER_NOBODY : (uint32_t)manager,
			set_of(f, agent, a->plan_nodes), NULL, PLANNER_NOBODY);
	}
}

void fagent_abandon(struct fagent *a)
{
	planner_free(a->planner);
	a->planner = NULL;
	a->plan++;
}

void fagent_begin_plan(struct fworld *f, int agent)
{
	struct fagent *a = &f->agents[agent];
	bool slow = f->w->faulty && world_chance(f->w, 20);

	if (a->copy_revision < a->own_revision)
		world_fail(f->w, "%s plans with a copy of %lld, and has written at %lld",
			f->w->agents[agent].instance, (long long)a->copy_revision,
			(long long)a->own_revision);
	fagent_abandon(a);
	f->tally->plans++;
	a->planner = planner_for(f, agent);
	a->plan_revision = f->mutation == FMUTATION_OLD_COPY ? INT64_MAX : a->copy_revision;
	a->plan_serial = fagent_serial(f, agent);
	a->plan_nodes = 0;
	a->balancing = false;
	add_nodes(f, agent, f->nodes / 2);
	world_schedule_part(f->w, f->w->now + world_random(f->w, 10, slow ? 300000 : 5000),
		STEP_PART_INSIDE, agent, FPART_PLAN, (void *)(uintptr_t)a->plan);
}

/* The order after this member's own writes, which its watch may not have delivered yet. */
static int64_t order_now(const struct fagent *a, int *ret_left)
{
	bool own = a->order_revision > a->feed.rebalance.mod;

	*ret_left = own ? a->order_left : a->feed.rebalance.value;
	return own ? a->order_revision : a->feed.rebalance.mod;
}

static void remove_order(struct fworld *f, int agent)
{
	struct fagent *a = &f->agents[agent];
	struct batch *b = batch_new(f, agent, 0);
	int left;

	batch_compare(b, "rebalance", ECOMPARE_MOD, order_now(a, &left), false);
	batch_delete(b, "rebalance");
	slot_send_loose(f, b);
}

/* Plans a rebalancing, if no other moves are left. */
static void balance(struct fworld *f, int agent, struct failover_plan *plan)
{
	struct fagent *a = &f->agents[agent];
	struct planner *p = a->planner;
	int left;

	(void)order_now(a, &left);
	while (!planner_balance(p, (size_t)MAX(left, 0)))
		continue;
	plan->n = planner_moves(p, &plan->moves);
	plan->one_slot = true;
	a->balancing = true;
	if (!plan->n)
		plan->wakeup = usec_min(plan->wakeup, fagent_now(f, agent) + ORDER_AGAIN);
}

void fagent_end_plan(struct fworld *f, int agent, uint64_t which)
{
	struct fagent *a = &f->agents[agent];
	struct failover_plan plan = {.revision = a->plan_revision, .serial = a->plan_serial};

	if (which != a->plan || !a->planner)
		return;
	add_nodes(f, agent, f->nodes);
	plan.n = planner_moves(a->planner, &plan.moves);
	plan.wakeup = planner_wakeup(a->planner);
	if (f->mutation == FMUTATION_WAKEUP)
		plan.wakeup = USEC_NEVER;
	if (!plan.n && a->feed.rebalance.mod)
		balance(f, agent, &plan);
	world_say(f->w, agent, "  plan %llu of revision %lld: %zu moves%s",
		(unsigned long long)a->plan, (long long)plan.revision, plan.n,
		a->balancing ? " of a rebalancing" : "");
	if (failover_planned(a->core, fagent_now(f, agent), &plan) && a->balancing && !plan.n)
		remove_order(f, agent);
	planner_free(a->planner);
	a->planner = NULL;
}

/* ---- batches ---- */

static void fence(struct fworld *f, int agent, struct batch *b, const struct coord_fence *fence)
{
	const char *name = f->w->agents[agent].name;
	char key[EKEY_MAX];

	(void)snprintf(key, sizeof(key), "members/%s", name);
	batch_compare(b, key, ECOMPARE_MOD, fence->record_rev, false);
	if (f->mutation != FMUTATION_PAUSED && f->mutation != FMUTATION_ORDERS)
		batch_compare(b, "pause", ECOMPARE_MOD, 0, false);
	if (f->mutation == FMUTATION_FENCE)
		return;
	(void)snprintf(key, sizeof(key), "active/%s", name);
	batch_compare(b, key, ECOMPARE_MOD, fence->active_rev, false);
	batch_compare(b, "leader", ECOMPARE_CREATE, fence->leader_rev, false);
	batch_compare(b, "leader", ECOMPARE_LEASE, fence->lease, false);
}

/* Whether the move is still right, as far as the copy shows. */
static bool stands(const struct fworld *f, const struct fagent *a, const struct planner_move *m)
{
	if (f->mutation == FMUTATION_UNCHECKED || f->mutation == FMUTATION_OLD_COPY)
		return true;
	return a->copy.exists[m->node].mod && facts_manager(&a->copy, m->node) == (int)m->from &&
	       facts_candidates(&a->copy, m->node) & 1U << m->to;
}

static void compare_drain(struct fworld *f, int agent, struct batch *b, uint32_t member)
{
	char key[EKEY_MAX];

	if (f->mutation == FMUTATION_DRAINED || f->mutation == FMUTATION_ORDERS)
		return;
	(void)snprintf(key, sizeof(key), "drains/%s", place_name(f, (int)member));
	batch_compare(b, key, ECOMPARE_MOD, f->agents[agent].feed.drain[member].mod, true);
}

static void add_move(struct fworld *f, int agent, struct batch *b, const struct planner_move *move)
{
	const struct facts *copy = &f->agents[agent].copy;
	const struct fact *from[FSOURCES];
	char keys[FSOURCES][EKEY_MAX];
	unsigned i, n;

	n = facts_manager_from(copy, move->node, from, keys);
	for (i = 0; i < n; i++)
		if (f->mutation != FMUTATION_NODE && f->mutation != FMUTATION_OLD_COPY)
			batch_compare(b, keys[i], ECOMPARE_MOD, from[i]->mod, true);
	n = facts_candidates_from(copy, move->node, from, keys);
	for (i = 0; i < n; i++)
		if (f->mutation != FMUTATION_CANDIDATES && f->mutation != FMUTATION_OLD_COPY)
			batch_compare(b, keys[i], ECOMPARE_MOD, from[i]->mod, true);
	compare_drain(f, agent, b, move->to);
	if (move->cause == PLANNER_DRAINED)
		compare_drain(f, agent, b, move->from);
	(void)snprintf(keys[0], EKEY_MAX, "nodes/%u/manager", move->node);
	batch_write(b, keys[0], place_name(f, (int)move->to), f->w->agents[agent].instance);
	batch_move(b, move->node);
}

/* Each plan has an entry for each slot, which every transaction of the slot overwrites. */
static void add_history(
	struct fworld *f, int agent, struct batch *b, struct slot *s, int64_t leader_rev)
{
	struct fagent *a = &f->agents[agent];
	char value[64];

	if (s->entry_plan != a->plan || !s->entry[0])
		(void)snprintf(s->entry, sizeof(s->entry), "history/%s-%llu-%u",
			f->w->agents[agent].instance, (unsigned long long)a->plan,
			(unsigned)(s - a->slots));
	s->entry_plan = a->plan;
	(void)snprintf(value, sizeof(value), "%s %lld %lld %lld %lld %u %lld",
		f->w->agents[agent].name, (long long)leader_rev, (long long)a->copy_revision,
		(long long)f->w->agents[agent].seen, (long long)fagent_wall(f, agent),
		s->entry_gone | s->sent_gone, (long long)a->plan_revision);
	batch_write(b, s->entry, value, "");
}

static void count_down(struct fagent *a, struct batch *b)
{
	char value[16];
	int left;

	batch_compare(b, "rebalance", ECOMPARE_MOD, order_now(a, &left), false);
	left -= (int)batch_moves(b);
	(void)snprintf(value, sizeof(value), "%d", left);
	batch_write(b, "rebalance", value, "");
	batch_set_order_left(b, left);
}

/* The guarantees of the core for what it sends. */
static void check_sending(struct fworld *f, int agent, const struct failover_action *action)
{
	const struct fagent *a = &f->agents[agent];
	const char *instance = f->w->agents[agent].instance;
	struct coord_fence fence;
	unsigned i;

	if (!fagent_acting(f, agent, &fence))
		world_fail(f->w, "%s sends moves without acting as the leader", instance);
	if (!f->w->agents[agent].watching)
		world_fail(f->w, "%s sends moves without seeing", instance);
	if (a->feed.pause.mod)
		world_fail(f->w, "%s sends moves although they are paused", instance);
	if (a->plan_serial != fagent_serial(f, agent))
		world_fail(f->w, "%s sends moves of an outdated plan", instance);
	for (i = 0; i < FAILOVER_SLOTS; i++)
		if (a->balancing && i != action->slot && a->slots[i].batch)
			world_fail(f->w, "%s rebalances in two slots", instance);
}

/* Adds moves to the batch, and returns how many were added or skipped. */
static size_t take_moves(
	struct fworld *f, int agent, struct batch *b, const struct failover_action *action)
{
	struct fagent *a = &f->agents[agent];
	size_t i;

	for (i = 0; i < action->n && batch_moves(b) < f->fits; i++) {
		const struct planner_move *move = &action->moves[i];

		if (!stands(f, a, move) && !f->passes_over)
			break;
		if (!stands(f, a, move))
			continue;
		add_move(f, agent, b, move);
		if (move->cause == PLANNER_GONE)
			a->slots[action->slot].sent_gone |= 1U << move->from;
	}
	return i;
}

static void check_under_way(struct fworld *f, const struct fagent *a, const struct batch *b)
{
	unsigned i;

	for (i = 0; i < FAILOVER_SLOTS; i++)
		if (a->slots[i].batch && (batch_nodes(a->slots[i].batch) & batch_nodes(b)))
			world_fail(f->w, "the move of a node is sent that is under way");
}

void fagent_send(struct fworld *f, int agent, const struct failover_action *action)
{
	struct fagent *a = &f->agents[agent];
	struct slot *s = &a->slots[action->slot];
	struct batch *b = batch_new(f, agent, action->slot);
	struct coord_fence is;
	size_t n;

	(void)fagent_acting(f, agent, &is);
	if (s->entry_plan != a->plan)
		s->entry_gone = 0;
	s->sent_gone = 0;
	check_sending(f, agent, action);
	fence(f, agent, b, &is);
	n = take_moves(f, agent, b, action);
	failover_batch_sent(a->core, fagent_now(f, agent), action->slot, n);
	if (batch_moves(b) == 0) {
		if (n)
			failover_batch_ended(a->core, fagent_now(f, agent), action->slot,
				FAILOVER_CONFLICT, a->copy_revision, "nothing is called for");
		return;
	}
	if (a->balancing)
		count_down(a, b);
	add_history(f, agent, b, s, is.leader_rev);
	check_under_way(f, a, b);
	slot_commit(f, agent, action->slot, b);
}

/* After each failure there must be a longer pause. */
static void count_failure(struct fworld *f, int agent)
{
	struct fagent *a = &f->agents[agent];

	if (a->failed_plan == a->plan)
		return;
	a->failed_plan = a->plan;
	if (f->w->now - a->failures_since > USEC_PER_SEC) {
		a->failures_since = f->w->now;
		a->failures = 0;
	}
	if (++a->failures > FAILURES_MAX)
		world_fail(f->w, "%s has tried in vain %u times in a second",
			f->w->agents[agent].instance, a->failures);
}

void fagent_ended(struct fworld *f, int agent, unsigned slot, enum failover_end end,
	int64_t revision, const struct batch *batch)
{
	static const char *const names[] = {"applied", "conflict", "refused", "unknown"};
	struct fagent *a = &f->agents[agent];

	world_say(f->w, agent, "  slot %u: %u moves %s at %lld", slot, batch_moves(batch),
		names[end], (long long)revision);
	a->own_revision = MAX(a->own_revision, revision);
	if (end == FAILOVER_APPLIED)
		a->slots[slot].entry_gone |= a->slots[slot].sent_gone;
	if (end == FAILOVER_UNKNOWN || end == FAILOVER_REFUSED) {
		a->slots[slot].entry[0] = '\0';
		count_failure(f, agent);
	}
	if (end == FAILOVER_APPLIED && batch_order_left(batch) != BATCH_NO_ORDER) {
		a->order_revision = revision;
		a->order_left = batch_order_left(batch);
	}
	failover_batch_ended(a->core, fagent_now(f, agent), slot, end, revision, "as told");
}
