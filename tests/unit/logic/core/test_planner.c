/* The rules of the planner, one by one. */
#include "config.h"

#include "core/planner.h"

#include <stdarg.h>
#include <string.h>
#include <time.h>

#include "base/macros.h"
#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_planner.h"

#define S(n) ((n)*USEC_PER_SEC)

/* It is 200 s. mgt1 and mgt3 are active, mgt2 went at 100 s. */
static struct planner_member trio[3];
static struct planner_config config;
static struct planner *p;
/* The candidates that set_of() has made. */
static struct bitset sets[256];
static size_t n_sets;
static struct planner_reach reach;
static const struct planner_limits reach_limits = {.reach = &reach};

static void setup(void)
{
	static const char *const names[] = {"mgt1", "mgt2", "mgt3"};

	for (size_t i = 0; i < ARRAY_SIZE(trio); i++)
		trio[i] = (struct planner_member){.name = names[i], .active = i != 1};
	trio[1].gone_since = S(100);
	config = (struct planner_config){
		.members = trio, .n = ARRAY_SIZE(trio), .hold_down = S(60), .now = S(200)};
	p = NULL;
}

static void teardown(void)
{
	planner_free(p);
	planner_reach_done(&reach);
	while (n_sets)
		bitset_done(&sets[--n_sets]);
}

static void begin(void)
{
	planner_free(p);
	p = planner_new(&config);
}

/* A set of members, ended by -1. */
static const struct bitset *set_of(int first, ...)
{
	struct bitset *set = &sets[n_sets++];
	va_list ap;

	ck_assert_uint_le(n_sets, ARRAY_SIZE(sets));
	va_start(ap, first);
	for (int i = first; i >= 0; i = va_arg(ap, int))
		bitset_add(set, (uint32_t)i);
	va_end(ap);
	return set;
}

static const struct planner_move *move(size_t i)
{
	const struct planner_move *moves;

	ck_assert_uint_lt(i, planner_moves(p, &moves));
	return &moves[i];
}

static size_t n_moves(void)
{
	const struct planner_move *moves;

	return planner_moves(p, &moves);
}

static const char *verdict(uint32_t node, uint32_t manager, const struct bitset *set)
{
	return planner_verdict_name(planner_add(p, node, manager, set, NULL, PLANNER_NOBODY));
}

START_TEST(holders_are_the_manager_and_the_candidates_that_work)
{
	begin();
	ck_assert_uint_eq(planner_holders(p, 0, NULL, NULL, 9), 1);
	ck_assert_uint_eq(planner_holders(p, 0, set_of(0, 1, -1), NULL, 9), 1);
	ck_assert_uint_eq(planner_holders(p, 0, set_of(2, -1), NULL, 9), 2);
	ck_assert_uint_eq(planner_holders(p, 1, set_of(0, 1, 2, -1), NULL, 9), 2);
	ck_assert_uint_eq(planner_holders(p, 1, set_of(0, 1, 2, -1), NULL, 1), 1);
	trio[2].outage = OUTAGE_DOWN;
	trio[0].no_program = true;
	begin();
	ck_assert_uint_eq(planner_holders(p, 0, set_of(2, -1), NULL, 9), 1);
	ck_assert_uint_eq(planner_holders(p, 2, set_of(0, -1), NULL, 9), 0);
}
END_TEST

START_TEST(nodes_of_a_member_that_is_there_stay)
{
	begin();
	ck_assert_str_eq(verdict(7, 0, set_of(1, 2, -1)), "stays");
	ck_assert_uint_eq(n_moves(), 0);
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_STAYS), 1);
	ck_assert(planner_wakeup(p) == USEC_NEVER);
}
END_TEST

START_TEST(nodes_of_a_member_that_is_gone_go_to_the_candidate_with_the_fewest_nodes)
{
	trio[0].nodes = 5;
	trio[1].nodes = 4;
	trio[2].nodes = 3;
	begin();
	for (uint32_t i = 0; i < 4; i++)
		ck_assert_str_eq(verdict(i, 1, set_of(0, 1, 2, -1)), "moves");
	ck_assert_uint_eq(n_moves(), 4);
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert_uint_eq(move(1)->to, 2);
	ck_assert_uint_eq(move(2)->to, 0); /* equal loads: the first in natural order */
	ck_assert_uint_eq(move(3)->to, 2);
	ck_assert_uint_eq(move(1)->node, 1);
	ck_assert_uint_eq(move(1)->from, 1);
	ck_assert_uint_eq(move(1)->from_nodes, 3);
	ck_assert_uint_eq(move(1)->to_nodes, 4);
	ck_assert_str_eq(planner_cause_name(move(1)->cause), "failover");
	ck_assert_uint_eq(planner_load(p, 0), 6);
	ck_assert_uint_eq(planner_load(p, 1), 0);
	ck_assert_uint_eq(planner_load(p, 2), 6);
}
END_TEST

START_TEST(a_node_without_candidates_is_never_moved)
{
	begin();
	ck_assert_str_eq(verdict(1, 1, NULL), "fixed");
	trio[1].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, NULL), "fixed");
	trio[1].active = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, NULL), "fixed");
	ck_assert_uint_eq(n_moves(), 0);
}
END_TEST

START_TEST(a_node_whose_candidates_are_all_gone_is_orphaned)
{
	trio[2].active = false;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(1, 2, -1)), "orphaned");
	ck_assert_str_eq(verdict(2, 1, set_of(1, -1)), "orphaned");
	ck_assert_str_eq(verdict(3, 1, set_of(0, 1, 2, -1)), "moves");
	ck_assert_uint_eq(planner_count(p, 1, PLANNER_ORPHANED), 2);
	trio[2].active = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(1, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 2);
}
END_TEST

START_TEST(a_drained_member_is_the_last_resort)
{
	trio[0].nodes = 100;
	trio[2].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 0);
	ck_assert_str_eq(verdict(2, 1, set_of(1, 2, -1)), "moves");
	ck_assert_uint_eq(move(1)->to, 2);
	ck_assert_str_eq(planner_cause_name(move(1)->cause), "failover");
	/* it stays there, and leaves when another candidate is back, whether held down or not */
	ck_assert_str_eq(verdict(2, 2, set_of(1, 2, -1)), "kept");
	trio[1] = (struct planner_member){.name = "mgt2", .active = true, .moved_at = S(199)};
	begin();
	ck_assert_str_eq(verdict(2, 2, set_of(1, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 1);
	ck_assert_str_eq(planner_cause_name(move(0)->cause), "drain");
	trio[1].active = trio[2].active = false;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(1, 2, -1)), "orphaned");
}
END_TEST

START_TEST(between_drained_members_a_node_moves_for_a_failure_only)
{
	trio[0].draining = true;
	trio[1].draining = true;
	trio[1].gone_since = S(199);
	config.delay = S(10);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 1, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(209));
	config.now = S(209);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 1, -1)), "moves");
	ck_assert_str_eq(planner_cause_name(move(0)->cause), "failover");
	trio[1].active = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 1, -1)), "kept");
	ck_assert_str_eq(verdict(2, 0, set_of(0, 1, -1)), "kept");
}
END_TEST

/* A node of mgt2, which is gone, prefers mgt1. Only mgt3 is capable, and it has more nodes. */
static const struct {
	struct planner_member mgt1, mgt3;
	uint32_t to;
} capable_cases[] = {
	{{.active = true}, {.active = true}, 2},
	{{.active = true}, {.active = true, .failing = true}, 2},
	{{.active = true}, {.active = true, .moved_at = S(190)}, 2},
	{{.active = true, .draining = true}, {.active = true, .draining = true}, 2},
	{{.active = false}, {.active = true, .draining = true}, 2},
	{{.active = true}, {.active = true, .draining = true}, 0},
	{{.active = true}, {.active = true, .outage = OUTAGE_DOWN}, 0},
	{{.active = true}, {.active = true, .shut_down = true}, 0},
	{{.active = true}, {.active = false}, 0},
};

START_TEST(a_node_goes_to_a_capable_member_while_one_is_available)
{
	const struct bitset *candidates = set_of(0, 1, 2, -1);
	const struct planner_limits limits = {.capable = set_of(1, 2, -1)};

	trio[0] = capable_cases[_i].mgt1;
	trio[2] = capable_cases[_i].mgt3;
	trio[2].nodes = 100;
	begin();
	ck_assert_int_eq(planner_add(p, 0, 1, candidates, &limits, 0), PLANNER_MOVES);
	ck_assert_int_eq(planner_assign(p, 1, candidates, &limits, 0), PLANNER_MOVES);
	for (size_t i = 0; i < 2; i++) {
		ck_assert_uint_eq(move(i)->to, capable_cases[_i].to);
		ck_assert(move(i)->incapable == (capable_cases[_i].to == 0));
	}
}
END_TEST

/* Balances six nodes of mgt3, half of which prefer mgt1. */
static void balance_among(const struct bitset *capable)
{
	const struct planner_limits limits = {.capable = capable};

	trio[1].active = true;
	trio[2].nodes = 6;
	begin();
	for (uint32_t i = 0; i < 6; i++)
		planner_add(p, i, 2, set_of(0, 1, 2, -1), &limits, i % 2 ? 0 : PLANNER_NOBODY);
	while (!planner_balance(p, 100))
		continue;
}

START_TEST(balancing_uses_other_members_only_if_no_capable_one_is_available)
{
	balance_among(set_of(1, 2, -1));
	ck_assert_uint_eq(planner_load(p, 0), 0);
	ck_assert_uint_eq(planner_load(p, 1), 3);
	balance_among(set_of(-1));
	ck_assert_uint_eq(planner_load(p, 0), 3);
}
END_TEST

START_TEST(a_failing_member_keeps_its_nodes_and_gets_only_those_without_another_candidate)
{
	trio[0].failing = true;
	trio[2].nodes = 100;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "stays");
	ck_assert_int_eq(planner_add(p, 2, 1, set_of(0, 1, 2, -1), NULL, 0), PLANNER_MOVES);
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert_str_eq(verdict(3, 1, set_of(0, 1, -1)), "moves");
	ck_assert_uint_eq(move(1)->to, 0);
	ck_assert_int_eq(planner_add(p, 4, 2, set_of(0, 2, -1), NULL, 0), PLANNER_STAYS);
	ck_assert_str_eq(verdict(5, 2, set_of(0, 2, -1)), "stays");
	while (!planner_balance(p, 100))
		continue;
	ck_assert_uint_eq(n_moves(), 2);
}
END_TEST

START_TEST(a_member_whose_program_has_failed_loses_its_nodes_to_one_that_works)
{
	config.delay = S(1000);
	trio[0].outage = OUTAGE_DOWN;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "stays");
	trio[0].outage = OUTAGE_FAILED;
	trio[0].moved_at = S(199);
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "moves");
	ck_assert_str_eq(planner_cause_name(move(0)->cause), "outage");
	ck_assert_str_eq(verdict(2, 0, set_of(0, 1, -1)), "stranded");
	ck_assert_str_eq(verdict(3, 0, set_of(1, -1)), "stranded");
	ck_assert_str_eq(verdict(4, 0, NULL), "fixed");
	trio[2].draining = trio[0].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "moves");
	ck_assert_str_eq(planner_cause_name(move(0)->cause), "outage");
	trio[2].outage = OUTAGE_DOWN;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "stranded");
	trio[2].outage = OUTAGE_NONE;
	trio[1].active = trio[1].no_program = true;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 1, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert_str_eq(verdict(2, 0, set_of(0, 1, -1)), "stranded");
	trio[0].active = false;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 1, -1)), "moves");
}
END_TEST

/* ---- BMCs out of reach ---- */

/* Begins a plan. Each member has a letter: it reaches the BMCs, is unprobed, doubted, cut off or overdue, or nothing is known (?). */
static void begin_with_reach(const char *letters)
{
	for (uint32_t i = 0; letters[i]; i++) {
		if (letters[i] == 'r')
			bitset_add(&reach.reaching, i);
		if (letters[i] == 'u')
			bitset_add(&reach.unprobed, i);
		if (letters[i] == 'd')
			bitset_add(&reach.doubted, i);
		if (letters[i] == 'c' || letters[i] == 'o')
			bitset_add(&reach.cut_off, i);
		if (letters[i] == 'o')
			bitset_add(&reach.overdue, i);
	}
	begin();
}

#define UP(...)                                                                                    \
	{                                                                                          \
		.active = true, __VA_ARGS__                                                        \
	}

/* A node of mgt1 that prefers mgt2, which also has fewer nodes than mgt3. */
static const struct {
	const char *reach;
	struct planner_member members[3];
	const char *verdict;
	uint32_t to;
	enum planner_cause cause;
	unsigned holders;
} reach_cases[] = {
	/* Nothing moves without the fact, before the delay, or back. */
	{"???", {UP(), UP(), UP()}, "stays", .holders = 3},
	{"?rr", {UP(), UP(), UP()}, "stays", .holders = 3},
	{"urr", {UP(), UP(), UP()}, "stays", .holders = 2},
	{"crr", {UP(), UP(), UP()}, "stays", .holders = 2},
	{"roo", {UP(), UP(), UP()}, "stays", .holders = 1},
	/* An overdue manager loses the node only to a member that is known to do better. */
	{"orr", {UP(), UP(), UP()}, "moves", 1, PLANNER_CUT_OFF, 2},
	{"ocr", {UP(), UP(), UP()}, "moves", 2, PLANNER_CUT_OFF, 1},
	{"our", {UP(), UP(), UP()}, "moves", 2, PLANNER_CUT_OFF, 1},
	{"o?r", {UP(), UP(), UP()}, "moves", 2, PLANNER_CUT_OFF, 2},
	{"o?r", {UP(), UP(), UP(.draining = true)}, "moves", 2, PLANNER_CUT_OFF, 2},
	{"o?c", {UP(), UP(), UP()}, "unreached", .holders = 1},
	{"orr", {UP(), UP(.outage = OUTAGE_DOWN), {}}, "unreached", .holders = 0},
	{"orr", {UP(), UP(.no_program = true), UP(.shut_down = true)}, "unreached", .holders = 1},
	{"orr", {UP(), UP(.moved_at = S(190)), UP()}, "moves", 2, PLANNER_CUT_OFF, 2},
	{"orc", {UP(), UP(.moved_at = S(190)), UP()}, "waits", .holders = 1},
	/* A failover prefers any member that works, but orphans no node. */
	{"?c?", {{}, UP(), UP()}, "moves", 2, PLANNER_GONE, 1},
	{"?ur", {{}, UP(), UP(.draining = true)}, "moves", 2, PLANNER_GONE, 1},
	{"?cu", {{}, UP(), UP()}, "moves", 2, PLANNER_GONE, 0},
	{"?oo", {{}, UP(), UP()}, "moves", 1, PLANNER_GONE, 0},
	/* A doubt changes the choice, and refuses nothing. */
	{"?dr", {{}, UP(), UP()}, "moves", 2, PLANNER_GONE, 2},
	{"rdr", {UP(.draining = true), UP(), UP()}, "moves", 2, PLANNER_DRAINED, 3},
	{"rdc", {UP(.draining = true), UP(), UP()}, "moves", 1, PLANNER_DRAINED, 2},
	{"drr", {UP(), UP(), UP()}, "stays", .holders = 3},
	/* A drain or an outage gives no node to a member that lacks the BMC. */
	{"rcr", {UP(.draining = true), UP(), UP()}, "moves", 2, PLANNER_DRAINED, 2},
	{"rcu", {UP(.draining = true), UP(), UP()}, "kept", .holders = 1},
	{"occ", {UP(.draining = true), UP(), UP()}, "kept", .holders = 0},
	{"ocr", {UP(.draining = true), UP(), UP(.draining = true)}, "moves", 2, PLANNER_CUT_OFF, 1},
	{"rcr", {UP(.outage = OUTAGE_FAILED), UP(), UP()}, "moves", 2, PLANNER_OUTAGE, 1},
	{"rcu", {UP(.outage = OUTAGE_FAILED), UP(), UP()}, "stranded", .holders = 0},
};

START_TEST(a_member_works_for_a_node_unless_it_lacks_the_bmc)
{
	const struct bitset *all = set_of(0, 1, 2, -1);

	memcpy(trio, reach_cases[_i].members, sizeof(trio));
	trio[2].nodes = 100;
	begin_with_reach(reach_cases[_i].reach);
	ck_assert_uint_eq(planner_holders(p, 0, all, &reach_limits, 9), reach_cases[_i].holders);
	ck_assert_str_eq(planner_verdict_name(planner_add(p, 0, 0, all, &reach_limits, 1)),
		reach_cases[_i].verdict);
	if (n_moves()) {
		ck_assert_uint_eq(move(0)->to, reach_cases[_i].to);
		ck_assert_int_eq(move(0)->cause, reach_cases[_i].cause);
	}
}
END_TEST

START_TEST(a_node_does_not_return_to_a_member_during_its_hold_down)
{
	trio[2].moved_at = S(190);
	begin_with_reach("o?r");
	ck_assert_int_eq(planner_add(p, 0, 0, set_of(0, 2, -1), &reach_limits, 2), PLANNER_WAITS);
	ck_assert(planner_wakeup(p) == S(250));
	config.now = S(250);
	begin();
	ck_assert_int_eq(planner_add(p, 0, 0, set_of(0, 2, -1), &reach_limits, 2), PLANNER_MOVES);
	ck_assert_int_eq(planner_add(p, 1, 0, NULL, &reach_limits, 2), PLANNER_UNREACHED);
}
END_TEST

/* mgt3 has two racks of four nodes, and mgt1 lacks the BMCs of the first. Half of that one prefers mgt1. */
START_TEST(balancing_gives_a_member_only_nodes_whose_bmcs_it_reaches)
{
	trio[2].nodes = 8;
	begin_with_reach(_i ? "c?r" : "u?r");
	for (uint32_t i = 0; i < 8; i++)
		planner_add(p, i, 2, set_of(0, 2, -1), i < 4 ? &reach_limits : NULL,
			i < 2 ? 0 : PLANNER_NOBODY);
	while (!planner_balance(p, 100))
		continue;
	ck_assert_uint_eq(n_moves(), 4);
	for (size_t i = 0; i < 4; i++)
		ck_assert_uint_ge(move(i)->node, 4);
}
END_TEST

START_TEST(a_member_with_an_outage_gets_only_nodes_that_would_be_orphaned)
{
	trio[0].outage = _i ? OUTAGE_FAILED : OUTAGE_DOWN;
	trio[2].nodes = 100;
	trio[2].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert_str_eq(verdict(2, 1, set_of(0, 1, -1)), "moves");
	ck_assert_str_eq(planner_cause_name(move(1)->cause), "failover");
	ck_assert_str_eq(verdict(3, 2, set_of(0, 2, -1)), "kept");
	trio[2].draining = false;
	begin();
	ck_assert_str_eq(verdict(1, 2, set_of(0, 2, -1)), "stays");
	while (!planner_balance(p, SIZE_MAX))
		continue;
	ck_assert_uint_eq(n_moves(), 0);
}
END_TEST

START_TEST(the_delay_is_waited_for)
{
	config.delay = S(150);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	ck_assert_str_eq(verdict(2, 1, NULL), "fixed");
	ck_assert_int_eq(planner_wakeup(p), S(250));
	config.now = S(250) - 1;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	/* nobody calls it orphaned before it may be moved */
	ck_assert_str_eq(verdict(1, 1, set_of(1, -1)), "waits");
	config.now = S(250);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	ck_assert_str_eq(verdict(1, 1, set_of(1, -1)), "orphaned");
	ck_assert(planner_wakeup(p) == USEC_NEVER);
}
END_TEST

START_TEST(an_unknown_manager_is_gone_for_any_delay)
{
	trio[1].gone_since = 0;
	config.delay = S(100000);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
}
END_TEST

START_TEST(the_wakeup_is_when_the_first_node_is_due)
{
	trio[0] = (struct planner_member){.name = "mgt1", .gone_since = S(120)};
	config.delay = S(150);
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(2, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(270));
	ck_assert_int_eq(planner_all_due(p), S(270));
	ck_assert_str_eq(verdict(1, 1, set_of(2, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(250));
	ck_assert_str_eq(verdict(1, 0, set_of(2, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(250));
	ck_assert_int_eq(planner_all_due(p), S(270));
}
END_TEST

START_TEST(a_member_that_comes_back_and_goes_again_is_held_down)
{
	trio[1].moved_at = S(160);
	trio[1].gone_since = S(190);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(220));
	ck_assert_str_eq(verdict(1, 1, set_of(1, -1)), "orphaned");
	config.delay = S(40);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(230)); /* the later of both */
	config.delay = 0;
	config.now = S(220);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
}
END_TEST

START_TEST(nodes_left_over_from_a_failover_are_not_held_down)
{
	trio[1].moved_at = S(199);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	trio[1].gone_since = S(200); /* when a leader that has just started first looked */
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	trio[1].never_seen = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
}
END_TEST

START_TEST(a_member_that_was_never_seen_is_awaited_for_the_start_delay)
{
	config.start_delay = S(60);
	config.hold_down = 0;
	trio[1].gone_since = S(190);
	trio[1].never_seen = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	ck_assert_int_eq(planner_wakeup(p), S(250));
	ck_assert_str_eq(verdict(1, 1, set_of(1, -1)), "waits");
	trio[1].moved_at = S(140); /* of another time */
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "waits");
	trio[1].moved_at = S(141); /* another leader has begun */
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	trio[1].moved_at = 0;
	trio[1].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	trio[1].draining = trio[1].never_seen = false;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	trio[1].never_seen = true;
	config.now = S(250);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, -1)), "moves");
	ck_assert_str_eq(verdict(2, 1, set_of(1, -1)), "orphaned");
}
END_TEST

START_TEST(a_member_that_is_held_down_is_chosen_last)
{
	trio[0].moved_at = S(150);
	trio[2].nodes = 100;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 1, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert_str_eq(verdict(2, 1, set_of(0, 1, -1)), "moves");
	ck_assert_uint_eq(move(1)->to, 0);
	config.now = S(210);
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(0, 1, 2, -1)), "moves");
	ck_assert_uint_eq(move(0)->to, 0);
}
END_TEST

START_TEST(a_drain_ignores_delay_and_hold_down)
{
	trio[0].draining = true;
	trio[1].draining = true;
	trio[1].moved_at = S(150);
	trio[1].gone_since = S(199);
	config.delay = S(100);
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 2, -1)), "moves");
	ck_assert_str_eq(verdict(2, 1, set_of(0, 1, 2, -1)), "moves");
	ck_assert_str_eq(planner_cause_name(move(0)->cause), "drain");
	ck_assert_str_eq(planner_cause_name(move(1)->cause), "drain");
	ck_assert_uint_eq(move(0)->to, 2);
	ck_assert(planner_wakeup(p) == USEC_NEVER);
}
END_TEST

START_TEST(a_drain_leaves_nodes_without_another_candidate)
{
	trio[0].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 1, -1)), "kept");
	ck_assert_str_eq(verdict(2, 0, set_of(1, -1)), "kept");
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_KEPT), 2);
	trio[0].active = false;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 1, -1)), "orphaned");
}
END_TEST

START_TEST(unprotected_nodes_are_counted)
{
	trio[2].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(0, 1, -1)), "no other candidate");
	ck_assert_str_eq(verdict(2, 0, set_of(1, -1)), "no other candidate");
	ck_assert_str_eq(verdict(3, 0, set_of(0, 1, 2, -1)), "stays"); /* a drained one is there */
	ck_assert_str_eq(verdict(4, 0, NULL), "no candidates");
	ck_assert_str_eq(verdict(5, 1, set_of(1, -1)), "orphaned");
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_NO_OTHER), 2);
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_NO_CANDIDATES), 1);
	ck_assert_uint_eq(planner_count(p, 1, PLANNER_NO_OTHER), 0);
	ck_assert_uint_eq(planner_count(p, 3, PLANNER_NO_OTHER), 2);
}
END_TEST

START_TEST(a_node_without_a_manager_is_not_moved)
{
	begin();
	ck_assert_str_eq(verdict(1, PLANNER_NOBODY, set_of(0, 1, -1)), "unmanaged");
	ck_assert_uint_eq(planner_count(p, PLANNER_NOBODY, PLANNER_UNMANAGED), 1);
	ck_assert_uint_eq(n_moves(), 0);
}
END_TEST

START_TEST(verdicts_are_counted_by_manager_and_in_all)
{
	trio[1].nodes = 1;
	begin();
	ck_assert_str_eq(verdict(1, 0, set_of(2, -1)), "stays");
	ck_assert_str_eq(verdict(2, 2, set_of(0, -1)), "stays");
	ck_assert_str_eq(verdict(3, 1, set_of(0, -1)), "moves");
	ck_assert_str_eq(verdict(4, PLANNER_NOBODY, NULL), "unmanaged");
	ck_assert_uint_eq(planner_count(p, 3, PLANNER_STAYS), 2);
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_STAYS), 1);
	ck_assert_uint_eq(planner_count(p, 1, PLANNER_MOVES), 1);
	ck_assert_uint_eq(planner_count(p, 3, PLANNER_MOVES), 1);
	ck_assert_uint_eq(planner_count(p, 3, PLANNER_UNMANAGED), 1);
	ck_assert_uint_eq(planner_count(p, 0, PLANNER_UNMANAGED), 0);
	ck_assert_str_eq(planner_member(p, 1)->name, "mgt2");
}
END_TEST

START_TEST(candidates_that_are_no_members_make_an_orphan)
{
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(-1)), "orphaned");
	ck_assert_str_eq(verdict(2, 0, set_of(-1)), "no other candidate");
	trio[1].draining = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(70, -1)), "orphaned");
	trio[1].active = true;
	begin();
	ck_assert_str_eq(verdict(1, 1, set_of(-1)), "kept");
	ck_assert_str_eq(verdict(2, 0, set_of(-1)), "no other candidate");
	while (!planner_balance(p, SIZE_MAX))
		;
	ck_assert_uint_eq(n_moves(), 0);
}
END_TEST

START_TEST(any_of_many_members_is_found)
{
	CLEANUP(freep) struct planner_member *many = xcalloc(200, sizeof(*many));

	for (int i = 0; i < 200; i++)
		many[i] = (struct planner_member){.name = "m", .active = i != 5, .nodes = 9};
	config.members = many;
	config.n = 200;
	begin();
	for (int i = 0; i < 200; i++)
		ck_assert_str_eq(verdict((uint32_t)i, 5, set_of(i, 200, 1000, -1)),
			i == 5 ? "orphaned" : "moves");
	ck_assert_uint_eq(move(0)->to, 0);
	ck_assert_uint_eq(move(198)->to, 199);
	ck_assert_str_eq(verdict(200, 5, set_of(7, 63, 64, 199, -1)), "moves");
	ck_assert_uint_eq(move(199)->to, 7);
}
END_TEST

/* ---- time ---- */

/* Processor time of n nodes that all move. */
static double seconds_for(uint32_t n)
{
	const struct bitset *set = set_of(0, 1, 2, -1);
	clock_t began = clock();

	begin();
	for (uint32_t i = 0; i < n; i++)
		planner_add(p, i, 1, set, NULL, PLANNER_NOBODY);
	ck_assert_uint_eq(n_moves(), n);
	ck_assert_uint_le(planner_load(p, 0) - planner_load(p, 2), 1);
	return (double)(clock() - began) / CLOCKS_PER_SEC;
}

START_TEST(twenty_thousand_nodes_take_no_longer_each_than_a_thousand)
{
	double few = 1, many = 1;

	trio[1].nodes = 20000;
	for (int i = 0; i < 5; i++) {
		double t = seconds_for(2000);

		few = t < few ? t : few;
		t = seconds_for(20000);
		many = t < many ? t : many;
	}
	/* ten times as many; a hundred times as long if it were quadratic */
	ck_assert_double_lt(many, few * 30 + 0.005);
}
END_TEST

static Suite *planner_suite(void)
{
	Suite *s = suite_create("planner");
	TCase *tc = tcase_create("rules");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, holders_are_the_manager_and_the_candidates_that_work);
	tcase_add_test(tc, nodes_of_a_member_that_is_there_stay);
	tcase_add_test(
		tc, nodes_of_a_member_that_is_gone_go_to_the_candidate_with_the_fewest_nodes);
	tcase_add_test(tc, a_node_without_candidates_is_never_moved);
	tcase_add_test(tc, a_node_whose_candidates_are_all_gone_is_orphaned);
	tcase_add_test(tc, a_drained_member_is_the_last_resort);
	tcase_add_test(tc, between_drained_members_a_node_moves_for_a_failure_only);
	tcase_add_test(
		tc, a_failing_member_keeps_its_nodes_and_gets_only_those_without_another_candidate);
	tcase_add_test(tc, a_member_whose_program_has_failed_loses_its_nodes_to_one_that_works);
	tcase_add_loop_test(
		tc, a_member_with_an_outage_gets_only_nodes_that_would_be_orphaned, 0, 2);
	tcase_add_loop_test(tc, a_node_goes_to_a_capable_member_while_one_is_available, 0,
		ARRAY_SIZE(capable_cases));
	tcase_add_test(tc, balancing_uses_other_members_only_if_no_capable_one_is_available);
	tcase_add_loop_test(
		tc, a_member_works_for_a_node_unless_it_lacks_the_bmc, 0, ARRAY_SIZE(reach_cases));
	tcase_add_test(tc, a_node_does_not_return_to_a_member_during_its_hold_down);
	tcase_add_loop_test(tc, balancing_gives_a_member_only_nodes_whose_bmcs_it_reaches, 0, 2);
	tcase_add_test(tc, the_delay_is_waited_for);
	tcase_add_test(tc, an_unknown_manager_is_gone_for_any_delay);
	tcase_add_test(tc, the_wakeup_is_when_the_first_node_is_due);
	tcase_add_test(tc, a_member_that_comes_back_and_goes_again_is_held_down);
	tcase_add_test(tc, nodes_left_over_from_a_failover_are_not_held_down);
	tcase_add_test(tc, a_member_that_was_never_seen_is_awaited_for_the_start_delay);
	tcase_add_test(tc, a_member_that_is_held_down_is_chosen_last);
	tcase_add_test(tc, a_drain_ignores_delay_and_hold_down);
	tcase_add_test(tc, a_drain_leaves_nodes_without_another_candidate);
	tcase_add_test(tc, unprotected_nodes_are_counted);
	tcase_add_test(tc, a_node_without_a_manager_is_not_moved);
	tcase_add_test(tc, verdicts_are_counted_by_manager_and_in_all);
	tcase_add_test(tc, candidates_that_are_no_members_make_an_orphan);
	tcase_add_test(tc, any_of_many_members_is_found);
	if (SUITE_STEP == 1)
		tcase_add_test(tc, twenty_thousand_nodes_take_no_longer_each_than_a_thousand);
	suite_add_tcase(s, tc);
	suite_add_tcase(s, laws_case());
	suite_add_tcase(s, balance_case());
	return s;
}

SUITE_MAIN(planner_suite)
