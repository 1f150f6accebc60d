/*
 * sim_failover: simulates failover of nodes in many worlds, each from a seed (runner.h). In half
 * of the worlds faults last until the end (--safety). The others are healed, and must come to rest
 * (--liveness).
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/macros.h"
#include "base/mem.h"
#include "tests/sim/failover_world.h"
#include "tests/sim/runner.h"

#define SEEDS_DEFAULT  2000
#define SEEDS_MUTATION 1000
#define FAULTS_SAFETY  (45 * USEC_PER_SEC)
#define FAULTS_HEALED  (20 * USEC_PER_SEC)
/* After this time etcd has ended every lease that is not kept alive, and all agents have a new
 * one. */
#define LEASE_GONE ((SIM_TTL + 1) * USEC_PER_SEC)
#define HEAL	   ((SIM_TTL + 4) * USEC_PER_SEC)
/* Time to notice a change, to plan, and to move. */
#define WORK   (1500 * USEC_PER_MSEC)
#define RETURN USEC_PER_SEC

enum mode { MODE_BOTH, MODE_SAFETY, MODE_LIVENESS };

static const char *const mutations[FMUTATION_COUNT] = {
	[FMUTATION_NONE] = "nothing",
	[FMUTATION_FENCE] = "moves do not compare the leader key",
	[FMUTATION_NODE] = "moves do not compare the node's manager",
	[FMUTATION_CANDIDATES] = "moves do not compare the node's candidates",
	[FMUTATION_UNCHECKED] = "changes since the plan are ignored",
	[FMUTATION_STALE] = "a plan is kept although members or orders have changed",
	[FMUTATION_OLD_COPY] = "plans ignore the own writes, and moves compare nothing",
	[FMUTATION_HOLD_DOWN] = "members are not held down",
	[FMUTATION_DRAINED] = "drained members are chosen",
	[FMUTATION_NO_RESORT] = "drained members are not chosen as the last resort",
	[FMUTATION_ACTING] = "a leader moves nodes without a valid lease",
	[FMUTATION_PAUSED] = "nodes are moved although moves are paused",
	[FMUTATION_ORDERS] = "moves do not compare the orders",
	[FMUTATION_HEALTHY] = "active members are taken for gone",
	[FMUTATION_UNKNOWN] = "a transaction of unknown outcome is taken for applied",
	[FMUTATION_TICKET] = "transactions do not compare their slot",
	[FMUTATION_DEAF] = "changes of nodes do not cause a plan",
	[FMUTATION_WAKEUP] = "moves that are due later are forgotten",
	[FMUTATION_STALL] = "members get no time to register after a shared outage",
};

/* Chooses the settings and the nodes of a world from its seed. */
static void populate(struct fworld *f)
{
	static const usec_t delays[] = {
		PLANNER_DELAY_MIN, PLANNER_DELAY_MIN, USEC_PER_SEC, 3 * USEC_PER_SEC};
	static const usec_t holds[] = {0, 3, 6, 15};
	struct world *w = f->w;

	f->nodes = (unsigned)world_random(w, 20, FNODES_MAX);
	f->groups = (unsigned)world_random(w, 1, FGROUPS_MAX);
	f->delay = delays[prng_below(&w->prng, ARRAY_SIZE(delays))];
	f->hold_down = holds[prng_below(&w->prng, ARRAY_SIZE(holds))] * USEC_PER_SEC;
	f->admin_pause = world_random(w, 50, 1000) * USEC_PER_MSEC;
	f->gives_up = world_chance(w, 50);
	f->flaps = world_chance(w, 30);
	f->passes_over = world_chance(w, 50);
	f->fits = world_chance(w, 30) ? FNODES_MAX : (size_t)world_random(w, 1, 12);
	world_say(w, -1, "%u nodes, %u groups, delay %.1f s, hold-down %.0f s", f->nodes, f->groups,
		(double)f->delay / (double)USEC_PER_SEC,
		(double)f->hold_down / (double)USEC_PER_SEC);
	admin_populate(f);
}

static usec_t by_any_clock(usec_t t)
{
	return t + t / 15;
}

static void kill_for_good(struct fworld *f, int agent)
{
	world_say(f->w, agent, "goes, and stays away");
	f->w->agents[agent].down = true;
	world_kill(f->w, agent);
}

/* Member 0, which may lead, stays. */
static void some_stay_away(struct fworld *f)
{
	int i;

	for (i = 1; i < f->w->count; i++)
		if (world_chance(f->w, 40))
			kill_for_good(f, i);
}

static void come_to_rest(struct fworld *f, usec_t time, const char *when)
{
	struct world *w = f->w;

	world_run_until(w, w->now + time + by_any_clock(f->delay) + WORK);
	if (!w->violation[0])
		fcheck_settled(f, when);
	if (!w->violation[0])
		check_healed(w);
}

/* How long a hold-down may delay the moves if this member goes now. */
static usec_t held(const struct fworld *f, int agent)
{
	usec_t last = f->failed_over_at[agent], until = last + by_any_clock(f->hold_down) + WORK;

	return last ? usec_max(until - f->w->now, 0) : 0;
}

/* Returns the leader, or a member that does not lead; 0: there is none that may go. */
static int one_of(struct fworld *f, bool leads)
{
	int i;

	for (i = 1; i < f->w->count; i++)
		if (f->w->agents[i].core && (f->truth.leader.value == i) == leads)
			return i;
	return 0;
}

static void one_dies(struct fworld *f)
{
	int agent = one_of(f, true);
	usec_t hold;

	if (!agent)
		agent = one_of(f, false);
	hold = held(f, agent);
	if (agent)
		kill_for_good(f, agent);
	if (world_chance(f->w, 50)) {
		/* Its server ran etcd's leader, too. The new one adds a second to each lease. */
		usec_t election = world_random(f->w, USEC_PER_SEC / 2, 4 * USEC_PER_SEC);

		etcd_lose_leader(f->w->etcd, f->w->now, election);
		world_changed(f->w);
		world_run_until(f->w, f->w->now + election);
	}
	come_to_rest(f, LEASE_GONE + hold, "one died");
}

/* The leader dies while it moves the nodes of a dead member: the next leader goes on. */
static void two_die(struct fworld *f)
{
	struct world *w = f->w;
	int first = one_of(f, false), leader = one_of(f, true);
	usec_t hold = usec_max(held(f, first), held(f, leader));
	usec_t until = w->now + LEASE_GONE + by_any_clock(f->delay) + hold + WORK;
	usec_t was = f->failed_over_at[first];

	if (!first || !leader) {
		one_dies(f);
		return;
	}
	kill_for_good(f, first);
	while (!w->violation[0] && f->failed_over_at[first] == was && w->now < until)
		world_run_until(w, w->heap[0].at);
	world_run_until(w, w->now + world_random(w, 0, 3000));
	kill_for_good(f, leader);
	come_to_rest(f, LEASE_GONE + hold, "two died");
}

/* A member comes back. Within a second it gets the nodes that have no other available candidate. */
static void one_returns(struct fworld *f)
{
	struct world *w = f->w;
	unsigned waiting, left;
	int i;

	for (i = 1; i < w->count && w->agents[i].core; i++)
		continue;
	if (i == w->count || w->violation[0])
		return;
	w->agents[i].down = false;
	world_start(w, i);
	while (!w->violation[0] && !facts_is_active(&f->truth, i) && w->heap_count)
		world_run_until(w, w->heap[0].at);
	waiting = fcheck_waiting_for(f, i);
	world_run_until(w, w->now + RETURN);
	left = fcheck_waiting_for(f, i);
	if (left)
		world_fail(w, "%s is back, and %u of %u nodes that it should have are left",
			w->agents[i].instance, left, waiting);
	f->tally->returned += waiting;
}

/* The manual asks for the same member.ttl everywhere: a leader with a longer one may not notice a short outage. */
static bool ttls_are_equal(const struct world *w)
{
	for (int i = 1; i < w->count; i++)
		if (w->agents[i].core && w->agents[i].ttl != w->agents[0].ttl)
			return false;
	return true;
}

/* No member reaches etcd, and they return one by one. The leases run out meanwhile, or an election extends them. */
static void all_lose_etcd(struct fworld *f)
{
	struct world *w = f->w;
	usec_t least = (ttls_are_equal(w) ? 3 : SIM_TTL) * USEC_PER_SEC;
	usec_t time = world_random(w, least, (world_chance(w, 2) ? 600 : 12) * USEC_PER_SEC);
	const struct facts before = f->truth;

	world_say(w, -1, "FAULT all lose etcd for %" PRId64 " ms", time / USEC_PER_MSEC);
	if (world_chance(w, 30))
		etcd_lose_leader(w->etcd, w->now, time);
	for (int i = 0; i < w->count; i++) {
		usec_t lag = world_random(w, 0, usec_min(time - least, 3 * USEC_PER_SEC));

		w->agents[i].net = NET_CUT;
		world_schedule(w, w->now + time + lag, STEP_HEAL_NET, i, NULL);
		if (w->agents[i].watching && world_chance(w, 50))
			world_schedule(w, w->now + least, STEP_VIEW_LOST, i, NULL);
	}
	world_changed(w);
	come_to_rest(f, time + HEAL, "all lost etcd");
	/* A node whose manager was gone before may move: the new leader may be of a later release. */
	for (unsigned i = 0; i < f->nodes && !w->violation[0]; i++) {
		int manager = facts_manager(&before, i);

		if (manager != FNOBODY && manager < w->count && facts_is_active(&before, manager) &&
			facts_manager(&f->truth, i) != manager)
			world_fail(w, "an outage that all members shared has moved node %u", i);
	}
}

static void live_on(struct fworld *f)
{
	struct world *w = f->w;

	fault_heal(w);
	admin_heal(f);
	some_stay_away(f);
	come_to_rest(f, HEAL + by_any_clock(f->hold_down), "healed");
	admin_rebalance(f);
	come_to_rest(f, WORK, "rebalanced");
	if (!w->violation[0])
		fcheck_balanced(f);
	if (world_chance(w, 50))
		all_lose_etcd(f);
	if (world_chance(f->w, 50))
		one_dies(f);
	else
		two_die(f);
	one_returns(f);
}

struct tallies {
	struct world_tally world;
	struct ftally failover;
};

static bool run(const struct runner_world *world, char violation[RUNNER_VIOLATION_MAX], void *arg)
{
	struct tallies *tallies = arg;
	struct fworld *f = xcalloc(1, sizeof(*f));
	struct world_options options = {
		.seed = world->seed,
		.trace = world->trace,
		.tally = &tallies->world,
		.part = &failover_part,
		.part_arg = f,
	};
	bool ok;

	f->safety = world->mode == MODE_BOTH ? world->seed % 2 : world->mode == MODE_SAFETY;
	f->mutation = (enum fmutation)world->mutation;
	f->tally = &tallies->failover;
	options.faults = f->safety ? FAULTS_SAFETY : FAULTS_HEALED;
	f->w = world_new(&options);
	populate(f);
	world_run_until(f->w, options.faults);
	if (!f->safety && !f->w->violation[0])
		live_on(f);
	ok = world_end(f->w, violation);
	slots_free(f);
	free(f);
	return ok;
}

/* Transitions that the table allows and that no world has made. */
static void print_untried(const struct ftally *f)
{
	const struct sm_state *states = failover_machine.states;
	const struct sm_edge *edge;
	int from;

	for (from = 0; from < failover_machine.count; from++)
		for (edge = states[from].next; edge->why; edge++)
			if (!f->states[from][edge->to])
				printf("never seen: failover: %s -> %s\n", states[from].name,
					states[edge->to].name);
}

static void print_totals(uint64_t worlds, const void *arg)
{
	const struct tallies *tallies = arg;
	const struct ftally *f = &tallies->failover;

	(void)worlds;
	print_untried(f);
	printf("%" PRIu64 " changes of leadership, %" PRIu64 " plans, %" PRIu64
	       " acts of administrators\n",
		tallies->world.leaderships, f->plans, f->admin);
	printf("transactions: %" PRIu64 " applied, %" PRIu64 " in conflict, %" PRIu64
	       " refused, %" PRIu64 " unknown; %" PRIu64 " moves applied, %" PRIu64
	       " refused; %" PRIu64 " to a drained member, %" PRIu64 " to one that came back\n",
		f->applied, f->conflicts, f->refused, f->unknown, f->moves, f->moves_refused,
		f->resorts, f->returned);
}

int main(int argc, char **argv)
{
	struct tallies tallies = {0};
	const struct runner runner = {
		.name = "sim_failover",
		.modes = {[MODE_SAFETY] = "safety", [MODE_LIVENESS] = "liveness"},
		.mode_count = MODE_LIVENESS + 1,
		.seeds = SEEDS_DEFAULT,
		.mutations = mutations,
		.mutation_count = FMUTATION_COUNT,
		.mutation_seeds = SEEDS_MUTATION,
		.run = run,
		.report = print_totals,
		.arg = &tallies,
	};

	return runner_main(&runner, argc, argv);
}
