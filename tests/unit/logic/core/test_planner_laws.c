/* The rules of the planner in random snapshots. */
#include "config.h"

#include "core/planner.h"

#include <string.h>

#include "core/prng.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_planner.h"

#define S(n) ((n)*USEC_PER_SEC)

/* Gone, out of service, drained, available: a move takes a node to a higher class. */
static int class_of(const struct planner_member *m)
{
	if (!m->active)
		return 0;
	return m->outage != OUTAGE_NONE ? 1 : 2 + !m->draining;
}

/* Each move goes to a candidate of a higher class than the manager's, and of the highest class
 * among the candidates. Among available candidates it goes to one that is not held down, if there
 * is one, and that has the fewest nodes. The loads add up. */
static void check_a_snapshot(uint64_t seed)
{
	struct prng prng = {seed};
	struct planner_member members[6];
	size_t load[6], sum = 0, after = 0;
	const struct planner_move *moves;
	uint32_t n = 1 + (uint32_t)prng_below(&prng, 6);
	uint32_t nodes = (uint32_t)prng_below(&prng, 40);
	uint32_t bits[40] = {0}, managers[40] = {0};
	struct bitset sets[40] = {BITSET_INIT};
	size_t n_given;

	memset(load, 0, sizeof(load));
	for (uint32_t i = 0; i < nodes; i++) {
		managers[i] = (uint32_t)prng_below(&prng, n);
		load[managers[i]]++;
	}
	for (uint32_t i = 0; i < n; i++) {
		members[i] = (struct planner_member){.name = "m",
			.active = prng_below(&prng, 2),
			.draining = prng_below(&prng, 4) == 0,
			.gone_since = S(prng_below(&prng, 200)),
			.moved_at = prng_below(&prng, 2) ? S(prng_below(&prng, 200)) : 0,
			.nodes = load[i]};
		if (members[i].active && prng_below(&prng, 3) == 0)
			members[i].outage = prng_below(&prng, 2) ? OUTAGE_DOWN : OUTAGE_FAILED;
		sum += load[i];
	}
	const struct planner_config config = {.members = members,
		.n = n,
		.delay = S(prng_below(&prng, 2) * 20),
		.hold_down = S(60),
		.now = S(200)};
	struct planner *p = planner_new(&config);

	for (uint32_t i = 0; i < nodes; i++) {
		bits[i] = (uint32_t)prng_below(&prng, 1u << n);
		for (uint32_t m = 0; m < n; m++)
			if (bits[i] >> m & 1)
				bitset_add(&sets[i], m);
		planner_add(p, i, managers[i], &sets[i], NULL, PLANNER_NOBODY);
	}
	n_given = planner_moves(p, &moves);
	for (size_t k = 0; k < n_given; k++) {
		const struct planner_move *m = &moves[k];
		const struct planner_member *to = &members[m->to];
		bool to_held = to->moved_at && to->moved_at + S(60) > S(200);

		ck_assert_uint_eq(m->from, managers[m->node]);
		ck_assert_int_lt(class_of(&members[m->from]), class_of(to));
		ck_assert(bits[m->node] >> m->to & 1);
		ck_assert(k == 0 || m->node > moves[k - 1].node);
		ck_assert_uint_eq(m->to_nodes, load[m->to]);
		ck_assert_uint_eq(m->from_nodes, load[m->from]);
		for (uint32_t o = 0; o < n; o++) {
			bool o_held = members[o].moved_at && members[o].moved_at + S(60) > S(200);

			if (!(bits[m->node] >> o & 1))
				continue;
			ck_assert_int_le(class_of(&members[o]), class_of(to));
			if (class_of(&members[o]) < class_of(to))
				continue;
			if (class_of(to) == 3)
				ck_assert(!to_held || o_held);
			if (class_of(to) < 3 || to_held == o_held)
				ck_assert(load[o] > load[m->to] ||
					  (load[o] == load[m->to] && o >= m->to));
		}
		load[m->from]--;
		load[m->to]++;
	}
	for (uint32_t i = 0; i < n; i++) {
		ck_assert_uint_eq(planner_load(p, i), load[i]);
		after += load[i];
	}
	ck_assert_uint_eq(after, sum);
	sum = 0;
	for (int v = 0; v < PLANNER_VERDICTS; v++)
		sum += planner_count(p, n, (enum planner_verdict)v);
	ck_assert_uint_eq(sum, nodes);
	planner_free(p);
	for (uint32_t i = 0; i < nodes; i++)
		bitset_done(&sets[i]);
}

START_TEST(moves_keep_the_rules_in_any_snapshot)
{
	for (uint64_t seed = 1; seed <= 3000; seed += SUITE_STEP)
		check_a_snapshot(seed);
}
END_TEST

/* Returns the next manager of a node, which is the same one if it stays. A leader of release 0.1.0
 * has no last resort, which is the same as having no drained candidates. */
static uint32_t next_manager(const struct planner_config *config, uint32_t manager,
	uint32_t candidates, bool last_resort)
{
	struct planner *p = planner_new(config);
	struct bitset set = BITSET_INIT;
	const struct planner_move *moves;

	for (uint32_t m = 0; m < config->n; m++)
		if (candidates >> m & 1 && (last_resort || !config->members[m].draining))
			bitset_add(&set, m);
	planner_add(p, 0, manager, &set, NULL, PLANNER_NOBODY);
	bitset_done(&set);
	if (planner_moves(p, &moves))
		manager = moves[0].to;
	planner_free(p);
	return manager;
}

START_TEST(leaders_with_and_without_a_last_resort_come_to_an_end)
{
	struct planner_member members[4];
	const struct planner_config config = {.members = members, .n = 4, .now = S(200)};
	unsigned last_resorts = 0;

	/* three states of each of four members, each manager, each set of candidates, each first
	 * leader */
	for (uint32_t snapshot = 0; snapshot < 81 * 4 * 16 * 2; snapshot++) {
		uint32_t rest = snapshot, manager, candidates, moves = 0;
		bool released;

		for (int i = 0; i < 4; i++, rest /= 3)
			members[i] = (struct planner_member){
				.name = "m", .active = rest % 3 > 0, .draining = rest % 3 == 1};
		manager = rest % 4;
		candidates = rest / 4 % 16;
		released = rest / 64;
		for (int turn = 0; turn < 8; turn++, released = !released) {
			uint32_t to = next_manager(&config, manager, candidates, !released);

			if (to == manager)
				continue;
			ck_assert_int_lt(class_of(&members[manager]), class_of(&members[to]));
			last_resorts += members[to].draining;
			manager = to;
			moves++;
		}
		ck_assert_uint_le(moves, 1);
	}
	ck_assert_uint_gt(last_resorts, 0);
}
END_TEST

TCase *laws_case(void)
{
	TCase *tc = tcase_create("laws");

	tcase_add_test(tc, moves_keep_the_rules_in_any_snapshot);
	tcase_add_test(tc, leaders_with_and_without_a_last_resort_come_to_an_end);
	return tc;
}
