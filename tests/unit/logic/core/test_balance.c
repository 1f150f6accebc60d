/* Evening out: a few scenarios, laws that hold in any snapshot, and the time that large ones
 * take. */
#include "config.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/macros.h"
#include "base/mem.h"
#include "core/planner.h"
#include "core/prng.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_planner.h"

#define NODES_MAX   100000
#define MEMBERS_MAX 512

static struct planner_member members[MEMBERS_MAX];
static uint32_t n_members, n_nodes;
static uint32_t manager[NODES_MAX], preferred[NODES_MAX];
static struct bitset sets[64];
static uint32_t set_of[NODES_MAX]; /* index into sets */
static struct planner *p;

static void setup(void)
{
	p = NULL;
	n_members = n_nodes = 0;
	memset(sets, 0, sizeof(sets));
}

static void teardown(void)
{
	planner_free(p);
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
		bitset_done(&sets[i]);
}

/* n members, all available. */
static void have(uint32_t n)
{
	n_members = n;
	for (uint32_t i = 0; i < n; i++)
		members[i] = (struct planner_member){.name = "m", .active = true};
}

static void node(uint32_t at, uint32_t set)
{
	manager[n_nodes] = at;
	preferred[n_nodes] = PLANNER_NOBODY;
	set_of[n_nodes++] = set;
}

static void add_all(void)
{
	struct planner_config config = {.members = members, .n = n_members, .now = 1};

	for (uint32_t i = 0; i < n_members; i++)
		members[i].nodes = 0;
	for (uint32_t i = 0; i < n_nodes; i++)
		members[manager[i]].nodes++;
	planner_free(p);
	p = planner_new(&config);
	for (uint32_t i = 0; i < n_nodes; i++)
		planner_add(p, i, manager[i], &sets[set_of[i]], NULL, preferred[i]);
}

/* Returns how many slices it took. */
static unsigned balance(size_t max)
{
	unsigned slices = 1;

	add_all();
	while (!planner_balance(p, max))
		slices++;
	return slices;
}

static bool is_available(uint32_t member)
{
	return members[member].active && !members[member].draining;
}

/* Each node moves once at most, from its manager to an available candidate, and the loads add
 * up. */
static size_t check_moves(void)
{
	CLEANUP(freep) bool *seen = xcalloc(NODES_MAX, sizeof(*seen));
	CLEANUP(freep) size_t *load = xcalloc(MEMBERS_MAX, sizeof(*load));
	const struct planner_move *moves;
	size_t n = planner_moves(p, &moves);

	for (uint32_t i = 0; i < n_members; i++)
		load[i] = members[i].nodes;
	for (size_t i = 0; i < n; i++) {
		const struct planner_move *m = &moves[i];

		ck_assert(!seen[m->node]);
		seen[m->node] = true;
		ck_assert_uint_eq(m->from, manager[m->node]);
		ck_assert_uint_ne(m->from, m->to);
		ck_assert(bitset_has(&sets[set_of[m->node]], m->to));
		ck_assert(is_available(m->from) && is_available(m->to));
		ck_assert_str_eq(planner_cause_name(m->cause), "rebalance");
		ck_assert_uint_eq(m->from_nodes, load[m->from]);
		ck_assert_uint_eq(m->to_nodes, load[m->to]);
		load[m->from]--;
		load[m->to]++;
	}
	for (uint32_t i = 0; i < n_members; i++)
		ck_assert_uint_eq(planner_load(p, i), load[i]);
	return n;
}

static size_t squares(void)
{
	size_t sum = 0;

	for (uint32_t i = 0; i < n_members; i++)
		sum += planner_load(p, i) * planner_load(p, i);
	return sum;
}

START_TEST(two_members_share_evenly)
{
	have(2);
	bitset_add(&sets[0], 0);
	bitset_add(&sets[0], 1);
	for (int i = 0; i < 7; i++)
		node(0, 0);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 3);
	ck_assert_uint_eq(planner_load(p, 0), 4);
	ck_assert_uint_eq(planner_load(p, 1), 3);
}
END_TEST

START_TEST(a_balanced_state_is_left_alone)
{
	have(3);
	for (uint32_t i = 0; i < 3; i++)
		bitset_add(&sets[0], i);
	for (uint32_t i = 0; i < 10; i++)
		node(2 - i % 3, 0);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 0);
}
END_TEST

START_TEST(few_or_no_members_need_no_moves)
{
	have(0);
	balance(SIZE_MAX);
	have(1);
	bitset_add(&sets[0], 0);
	node(0, 0);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 0);
	have(2);
	members[1].active = false;
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 0);
}
END_TEST

/* mgt1's nodes can only go to mgt2, and mgt2's own to mgt3. Each single move has to even out. */
START_TEST(a_chain_happens_step_by_step)
{
	have(3);
	bitset_add(&sets[0], 0);
	bitset_add(&sets[0], 1);
	bitset_add(&sets[1], 1);
	bitset_add(&sets[1], 2);
	for (int i = 0; i < 4; i++)
		node(0, 0);
	for (int i = 0; i < 2; i++)
		node(1, 1);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 2);
	ck_assert_uint_eq(planner_load(p, 0), 3);
	ck_assert_uint_eq(planner_load(p, 1), 2);
	ck_assert_uint_eq(planner_load(p, 2), 1);
}
END_TEST

START_TEST(drained_and_inactive_members_take_no_part)
{
	have(4);
	for (uint32_t i = 0; i < 4; i++)
		bitset_add(&sets[0], i);
	members[2].draining = true;
	members[3].active = false;
	for (int i = 0; i < 10; i++)
		node(0, 0);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 5);
	ck_assert_uint_eq(planner_load(p, 1), 5);
}
END_TEST

START_TEST(limited_moves_start_with_the_fullest_member)
{
	have(3);
	for (uint32_t i = 0; i < 3; i++)
		bitset_add(&sets[0], i);
	for (int i = 0; i < 100; i++)
		node(0, 0);
	for (int i = 0; i < 10; i++)
		node(1, 0);
	balance(5);
	ck_assert_uint_eq(check_moves(), 5);
	ck_assert_uint_eq(planner_load(p, 2), 5);
	balance(0);
	ck_assert_uint_eq(check_moves(), 0);
	balance(30);
	ck_assert_uint_eq(check_moves(), 30);
	ck_assert_uint_eq(planner_load(p, 0), 70);
	ck_assert_uint_eq(planner_load(p, 1), 20);
	ck_assert_uint_eq(planner_load(p, 2), 20);
}
END_TEST

START_TEST(equally_full_members_take_turns)
{
	have(3);
	for (uint32_t i = 0; i < 3; i++)
		bitset_add(&sets[0], i);
	for (uint32_t i = 0; i < 100; i++)
		node(i % 2, 0);
	balance(10);
	ck_assert_uint_eq(check_moves(), 10);
	ck_assert_uint_eq(planner_load(p, 0), 45);
	ck_assert_uint_eq(planner_load(p, 1), 45);
}
END_TEST

/* A node may stay with a manager that is none of its candidates: an administrator has put it
 * there. */
START_TEST(a_manager_that_is_no_candidate_may_keep_its_nodes)
{
	have(2);
	bitset_add(&sets[0], 1);
	for (int i = 0; i < 5; i++)
		node(0, 0);
	balance(SIZE_MAX);
	ck_assert_uint_eq(check_moves(), 2);
	ck_assert_uint_eq(planner_load(p, 0), 3);
}
END_TEST

/* ---- laws ---- */

/* Random members, sets of candidates, and nodes. Only available members have nodes: others would
 * lose them anyway. */
static void make_snapshot(struct prng *prng)
{
	uint32_t n_sets = 1 + (uint32_t)prng_below(prng, 8);
	uint64_t width = 1 + prng_below(prng, 4);

	have(1 + (uint32_t)prng_below(prng, 8));
	for (uint32_t i = 0; i < n_members; i++) {
		members[i].active = prng_below(prng, 8) > 0;
		members[i].draining = prng_below(prng, 8) == 0;
	}
	for (uint32_t i = 0; i < n_sets; i++) {
		bitset_reset(&sets[i]);
		for (uint64_t k = 0; k <= width; k++)
			bitset_add(&sets[i], (uint32_t)prng_below(prng, n_members));
	}
	n_nodes = 0;
	for (uint64_t i = prng_below(prng, 80); i; i--) {
		uint32_t at = (uint32_t)prng_below(prng, 1 + prng_below(prng, n_members));

		if (is_available(at))
			node(at, (uint32_t)prng_below(prng, n_sets));
	}
}

/* The difference between the fullest and the emptiest available member. */
static size_t spread(void)
{
	size_t fewest = SIZE_MAX, most = 0;

	for (uint32_t i = 0; i < n_members; i++) {
		if (!is_available(i))
			continue;
		fewest = MIN(fewest, planner_load(p, i));
		most = MAX(most, planner_load(p, i));
	}
	return most - MIN(most, fewest);
}

/* A node with a candidate that has at least two nodes less than its manager; n_nodes: there is
 * none. */
static uint32_t find_uneven(void)
{
	for (uint32_t i = 0; i < n_nodes; i++) {
		uint32_t from = manager[i];

		for (uint32_t to = 0; to < n_members; to++)
			if (is_available(to) && bitset_has(&sets[set_of[i]], to) &&
				planner_load(p, from) >= planner_load(p, to) + 2)
				return i;
	}
	return n_nodes;
}

START_TEST(plans_end_and_leave_nothing_to_even_out)
{
	unsigned moved = 0;

	for (uint64_t seed = 1; seed <= 3000; seed += SUITE_STEP) {
		struct prng prng = {seed};
		unsigned plans = 0;
		size_t n;

		make_snapshot(&prng);
		do {
			const struct planner_move *moves;
			size_t before, was;

			add_all();
			before = squares();
			was = spread();
			balance(SIZE_MAX);
			n = check_moves();
			moved += n > 0;
			ck_assert_uint_le(spread(), was);
			ck_assert(n ? squares() < before : squares() == before);
			planner_moves(p, &moves);
			for (size_t i = 0; i < n; i++)
				manager[moves[i].node] = moves[i].to;
			ck_assert_uint_le(++plans, 5);
		} while (n);
		ck_assert_msg(find_uneven() == n_nodes, "seed %llu: node %u could move on",
			(unsigned long long)seed, find_uneven());
	}
	ck_assert_uint_gt(moved, 1000 / SUITE_STEP);
}
END_TEST

START_TEST(a_limit_is_kept_and_takes_the_first_moves)
{
	for (uint64_t seed = 1; seed <= 1000; seed += SUITE_STEP) {
		struct prng prng = {seed};
		size_t max = (size_t)prng_below(&prng, 20), n, all;
		CLEANUP(freep) struct planner_move *some = NULL;
		const struct planner_move *moves;

		make_snapshot(&prng);
		balance(max);
		n = check_moves();
		planner_moves(p, &moves);
		some = xmemdup(moves, n * sizeof(*some));
		balance(SIZE_MAX);
		all = planner_moves(p, &moves);
		ck_assert_uint_eq(n, MIN(max, all));
		for (size_t i = 0; i < n; i++) {
			ck_assert_uint_eq(some[i].node, moves[i].node);
			ck_assert_uint_eq(some[i].to, moves[i].to);
		}
	}
}
END_TEST

/* Each member keeps as many nodes as its even share allows. */
START_TEST(as_few_nodes_move_as_it_takes_where_each_may_go_anywhere)
{
	for (uint64_t seed = 1; seed <= 1000; seed += SUITE_STEP) {
		struct prng prng = {seed};
		size_t least, more, kept = 0, above = 0;

		make_snapshot(&prng);
		have(n_members);
		for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
			for (uint32_t m = 0; m < n_members; m++)
				bitset_add(&sets[i], m);
		balance(SIZE_MAX);
		least = n_nodes / n_members;
		more = n_nodes % n_members;
		for (uint32_t i = 0; i < n_members; i++) {
			kept += MIN(members[i].nodes, least);
			above += members[i].nodes > least;
		}
		ck_assert_uint_eq(check_moves(), n_nodes - kept - MIN(above, more));
		ck_assert_uint_le(spread(), 1);
	}
}
END_TEST

/* ---- large snapshots ---- */

static void large(uint32_t n, uint32_t n_sets, uint64_t seed)
{
	struct prng prng = {seed};

	have(n);
	for (uint32_t i = 0; i < n_sets; i++)
		for (uint32_t m = 0; m < n; m++)
			if (i == 0 || prng_below(&prng, 2))
				bitset_add(&sets[i], m);
	for (uint32_t i = 0; i < NODES_MAX; i++)
		node((uint32_t)prng_below(&prng, 1 + prng_below(&prng, n)),
			(uint32_t)prng_below(&prng, n_sets));
}

static double since(clock_t began)
{
	return (double)(clock() - began) / CLOCKS_PER_SEC;
}

/* The bounds are those of a release build. Sanitizers and the lack of optimization make the planner
 * several times slower, so such builds get SUITE_STEP times as long. */
static void check_time(const char *what, double seconds)
{
	double slowest = 0, all;
	size_t fewest = SIZE_MAX, most = 0;
	clock_t began = clock();

	add_all();
	for (bool done = false; !done;) {
		clock_t slice = clock();

		done = planner_balance(p, SIZE_MAX);
		slowest = MAX(slowest, since(slice));
	}
	all = since(began);
	if (getenv("VERBOSE"))
		fprintf(stderr, "%s: %.1f ms, a slice %.1f ms\n", what, all * 1000, slowest * 1000);
	check_moves();
	for (uint32_t i = 0; i < n_members; i++) {
		fewest = MIN(fewest, planner_load(p, i));
		most = MAX(most, planner_load(p, i));
	}
	ck_assert_uint_le(most - fewest, 1);
	ck_assert_msg(all < seconds * SUITE_STEP, "%s took %.3f s", what, all);
	ck_assert_msg(slowest < 0.1 * SUITE_STEP, "%s: a slice took %.3f s", what, slowest);
}

START_TEST(a_hundred_thousand_nodes_of_64_members)
{
	large(64, 50, 1);
	check_time("64 members, 50 sets", 2);
}
END_TEST

START_TEST(all_on_one_of_64_members)
{
	large(64, 50, 1);
	for (uint32_t i = 0; i < n_nodes; i++)
		manager[i] = 3;
	check_time("all on one", 2);
}
END_TEST

START_TEST(the_highest_number_of_members)
{
	large(512, 50, 2);
	check_time("512 members", 20);
	n_nodes = 0;
	large(512, 50, 3);
	for (uint32_t i = 0; i < n_nodes; i++)
		manager[i] %= 256;
	check_time("256 of 512 members", 20);
}
END_TEST

/* Three members that are all candidates. The first has all nodes, and some prefer the last. */
static void have_preferences(uint32_t nodes, uint32_t preferring)
{
	have(3);
	for (uint32_t i = 0; i < 3; i++)
		bitset_add(&sets[0], i);
	for (uint32_t i = 0; i < nodes; i++)
		node(0, 0);
	for (uint32_t i = 0; i < preferring; i++)
		preferred[nodes - 1 - i] = 2;
}

START_TEST(preferences_come_first_and_the_rest_is_evened_out)
{
	have_preferences(50000, 30000);
	add_all();
	ck_assert_uint_eq(planner_load(p, 0), 50000);
	ck_assert_uint_gt(balance(SIZE_MAX), 1);
	ck_assert_uint_eq(planner_load(p, 1), 10000);
	ck_assert_uint_eq(planner_load(p, 2), 30000);
	balance(7);
	ck_assert_uint_eq(planner_load(p, 1), 0);
	ck_assert_uint_eq(planner_load(p, 2), 7);
}
END_TEST

START_TEST(a_preferred_manager_has_to_be_eligible)
{
	have_preferences(6, 6);
	members[2].active = _i != 0;
	members[2].draining = _i == 1;
	members[2].shut_down = _i == 2;
	members[2].outage = _i == 3 ? OUTAGE_DOWN : OUTAGE_NONE;
	if (_i == 4)
		bitset_remove(&sets[0], 2);
	balance(SIZE_MAX);
	ck_assert_uint_eq(planner_load(p, 1), 3);
	members[0].active = false;
	add_all();
	ck_assert_uint_eq(planner_load(p, 1), 6);
}
END_TEST

START_TEST(an_outage_needs_a_preferred_manager_with_a_program)
{
	have_preferences(6, 6);
	members[0].outage = OUTAGE_FAILED;
	add_all();
	ck_assert_uint_eq(planner_load(p, 2), 6);
	members[2].no_program = true;
	add_all();
	ck_assert_uint_eq(planner_load(p, 1), 6);
}
END_TEST

TCase *balance_case(void)
{
	TCase *tc = tcase_create("balance");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, two_members_share_evenly);
	tcase_add_test(tc, a_balanced_state_is_left_alone);
	tcase_add_test(tc, few_or_no_members_need_no_moves);
	tcase_add_test(tc, a_chain_happens_step_by_step);
	tcase_add_test(tc, drained_and_inactive_members_take_no_part);
	tcase_add_test(tc, limited_moves_start_with_the_fullest_member);
	tcase_add_test(tc, equally_full_members_take_turns);
	tcase_add_test(tc, a_manager_that_is_no_candidate_may_keep_its_nodes);
	tcase_add_test(tc, plans_end_and_leave_nothing_to_even_out);
	tcase_add_test(tc, a_limit_is_kept_and_takes_the_first_moves);
	tcase_add_test(tc, as_few_nodes_move_as_it_takes_where_each_may_go_anywhere);
	tcase_add_test(tc, a_hundred_thousand_nodes_of_64_members);
	tcase_add_test(tc, all_on_one_of_64_members);
	tcase_add_test(tc, the_highest_number_of_members);
	tcase_add_test(tc, preferences_come_first_and_the_rest_is_evened_out);
	tcase_add_loop_test(tc, a_preferred_manager_has_to_be_eligible, 0, 5);
	tcase_add_test(tc, an_outage_needs_a_preferred_manager_with_a_program);
	return tc;
}
