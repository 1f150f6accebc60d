/* Whether a network of BMCs is out of a member's reach: three members probe one rack, in virtual time and with seeded chance. */
#include "config.h"

#include "core/reach_verdict.h"

#include <assert.h>

#include "base/macros.h"
#include "core/prng.h"

#include "tests/lib/suite.h"

#define S(n)	((n)*USEC_PER_SEC)
#define MEMBERS 3
#define BMCS	40
#define SEEDS	(400 / SUITE_STEP)
#define TICK	(100 * USEC_PER_MSEC)
#define WINDOW	(S(5) / 2) /* of a round in which a BMC is silent */

struct server {
	struct reach_verdict verdict;
	bool cut;    /* from the rack */
	bool old;    /* it does not probe */
	bool frozen; /* its rounds have stopped */
	bool has_nodes;
	bool in_round;
	uint32_t answered, offered;
	enum reach_report report;
	usec_t begun_at, next_at, probed_at;
	enum reach_state worst;
	unsigned handovers, packets;
};

static struct {
	struct prng prng;
	usec_t now, delay, hold_down;
	uint32_t n;
	bool dark, dead[BMCS];
	unsigned loss; /* percent, in each direction */
	bool late;     /* are all lookups */
	bool hurried;  /* by `collective check` */
	struct server at[MEMBERS];
} site;

static usec_t between(usec_t least, usec_t most)
{
	return least + (usec_t)prng_below(&site.prng, (uint64_t)(most - least));
}

static bool happens(unsigned percent)
{
	return prng_below(&site.prng, 100) < percent;
}

static void boot(struct server *s)
{
	s->verdict = reach_verdict_begin(REACH_PROBING, site.now, site.now);
	s->in_round = false;
	s->probed_at = 0;
	s->next_at = site.now;
}

static bool bmc_answers(struct server *s, const struct reach_try *try)
{
	assert(try->bmc < site.n);
	for (unsigned i = 0; i < try->tries; i++) {
		s->packets++;
		if (!s->cut && !site.dark && !site.dead[try->bmc] && !happens(site.loss) &&
			!happens(site.loss))
			return true;
	}
	return false;
}

static void begin_round(struct server *s)
{
	struct reach_try sample[REACH_SAMPLE];
	const size_t n = reach_verdict_sample(&s->verdict, site.n, sample);

	s->in_round = true;
	s->begun_at = s->next_at = site.now;
	s->answered = REACH_NO_BMC;
	for (size_t i = 0; i < n; i++) {
		if (!bmc_answers(s, &sample[i]))
			s->next_at = site.now + WINDOW;
		else if (s->answered == REACH_NO_BMC)
			s->answered = sample[i].bmc;
	}
}

static void ask_others(const struct server *s, struct reach_round *round)
{
	bool alone = true;

	for (const struct server *other = site.at; other < site.at + MEMBERS; other++) {
		const bool replies = other->probed_at && site.now - other->probed_at <= REACH_FRESH;

		if (other == s || other->old)
			continue;
		alone = false;
		if (reach_round_hear(round, replies ? other->report : REACH_REPORT_UNSURE) &&
			(round->witness == REACH_NO_BMC || other->offered == s->verdict.witness))
			round->witness = other->offered;
	}
	round->incomplete |= alone && s->verdict.state >= REACH_LOST;
}

static void end_round(struct server *s)
{
	struct reach_round round = {.answered = s->answered,
		.witness = REACH_NO_BMC,
		.late = site.late && s->answered != REACH_NO_BMC,
		.has_nodes = s->has_nodes,
		.delay = site.delay,
		.hold_down = site.hold_down};

	s->in_round = false;
	s->offered = s->answered;
	s->report = reach_verdict_report(&s->verdict, &round);
	s->probed_at = site.now;
	s->next_at = s->begun_at + (site.hurried ? S(1) : between(S(15) / 2, S(17) / 2));
	ask_others(s, &round);
	reach_verdict_decide(&s->verdict, &round, site.now);
	s->worst = s->verdict.state > s->worst ? s->verdict.state : s->worst;
}

/* As the leader would. */
static void hand_over(struct server *s)
{
	for (struct server *to = site.at; to < site.at + MEMBERS && s->has_nodes; to++) {
		if (!to->old && reach_verdict_state(&to->verdict) == REACH_OK) {
			s->has_nodes = false;
			s->handovers++;
			to->has_nodes = true;
		}
	}
}

static void pass(usec_t time)
{
	for (const usec_t end = site.now + time; site.now < end; site.now += TICK) {
		for (struct server *s = site.at; s < site.at + MEMBERS; s++) {
			if (s->old || s->frozen || site.now < s->next_at)
				continue;
			if (s->in_round)
				end_round(s);
			else
				begin_round(s);
			if (s->verdict.state == REACH_DUE)
				hand_over(s);
		}
	}
}

/* Returns how long it has taken, or the limit. */
static usec_t pass_until(const struct server *s, enum reach_state state, usec_t limit)
{
	const usec_t begun = site.now;

	while (s->verdict.state != state && site.now < begun + limit)
		pass(TICK);
	return site.now - begun;
}

/* A third of the runs have a rack of one BMC, a third one of a few. The first member has the nodes. */
static void build(unsigned seed)
{
	static const uint32_t sizes[] = {1, 3, BMCS};

	site = (typeof(site)){.prng = {seed}, .now = S(1000), .delay = S(5), .hold_down = S(60)};
	site.n = sizes[seed % 3];
	site.at[0].has_nodes = true;
	for (struct server *s = site.at; s < site.at + MEMBERS; s++) {
		boot(s);
		s->next_at += between(0, REACH_ROUND);
	}
}

static void start(unsigned seed)
{
	build(seed);
	pass(between(S(20), S(40)));
}

static void assert_no_loss(unsigned seed)
{
	for (const struct server *s = site.at; s < site.at + MEMBERS; s++)
		ck_assert_msg(s->worst < REACH_LOST, "seed %u: member %td has lost the rack", seed,
			s - site.at);
}

static void assert_boot_ends_in_a_loss(const struct server *s)
{
	for (const usec_t end = site.now + S(120);
		s->verdict.state == REACH_PROBING && site.now < end;)
		pass(TICK);
	ck_assert_int_ge(s->verdict.state, REACH_LOST);
}

/* ---- a loss is found ---- */

START_TEST(the_nodes_are_due_after_the_delay_and_within_a_minute_more)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		usec_t took;

		start(seed);
		site.delay = seed % 2 ? S(5) : S(120);
		site.at[0].cut = true;
		took = pass_until(&site.at[0], REACH_DUE, S(600));
		ck_assert_int_ge(took, site.delay);
		ck_assert_int_lt(took, site.delay + S(45));
		ck_assert(site.at[1].worst == REACH_OK && site.at[2].worst == REACH_OK);
		site.at[0].cut = false;
		ck_assert_int_lt(pass_until(&site.at[0], REACH_OK, S(600)), S(12));
	}
}
END_TEST

START_TEST(one_live_bmc_among_dead_ones_is_enough)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		build(seed);
		for (uint32_t i = 0; i < site.n; i++)
			site.dead[i] = true;
		site.dead[prng_below(&site.prng, site.n)] = false;
		pass(S(180));
		assert_no_loss(seed);
		site.at[0].cut = true;
		ck_assert_int_lt(pass_until(&site.at[0], REACH_DUE, S(600)), S(50));
	}
}
END_TEST

START_TEST(members_that_lose_it_together_are_doubted_before_any_is_due)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.at[0].cut = site.at[1].cut = true;
		pass(S(60));
		ck_assert(site.at[2].has_nodes);
		ck_assert_uint_eq(site.at[1].handovers, 0);
	}
}
END_TEST

START_TEST(a_member_that_boots_without_its_route_never_counts_as_working)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.at[0].cut = true;
		boot(&site.at[0]);
		assert_boot_ends_in_a_loss(&site.at[0]);
	}
}
END_TEST

START_TEST(a_boot_waits_for_the_member_that_reaches_the_rack)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.at[0].cut = site.at[1].cut = site.at[2].frozen = true;
		pass(S(20));
		boot(&site.at[0]);
		pass(S(30));
		site.at[2].frozen = false;
		assert_boot_ends_in_a_loss(&site.at[0]);
	}
}
END_TEST

START_TEST(a_boot_is_not_fooled_when_the_bmc_that_all_probe_reboots)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(3 * seed + 2);
		site.dead[site.at[1].verdict.own] = true;
		pass(between(0, S(12)));
		site.at[0].cut = true;
		boot(&site.at[0]);
		assert_boot_ends_in_a_loss(&site.at[0]);
	}
}
END_TEST

START_TEST(a_boot_does_not_time_out_against_the_evidence)
{
	for (usec_t silence = S(20); silence < S(55); silence += S(1)) {
		start(2);
		site.at[0].cut = site.at[1].frozen = site.at[2].frozen = true;
		pass(S(20));
		boot(&site.at[0]);
		pass(silence);
		site.at[1].frozen = false;
		assert_boot_ends_in_a_loss(&site.at[0]);
	}
}
END_TEST

START_TEST(a_dark_site_that_boots_is_ready_after_two_rounds)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		build(seed);
		site.dark = true;
		pass(S(20));
		for (const struct server *s = site.at; s < site.at + MEMBERS; s++)
			ck_assert_int_eq(s->verdict.state, REACH_OK);
	}
}
END_TEST

START_TEST(a_slow_name_server_neither_hides_nor_ends_a_loss)
{
	start(2);
	site.at[0].cut = site.late = true;
	ck_assert_int_lt(pass_until(&site.at[0], REACH_DUE, S(600)), S(50));
	ck_assert_int_eq(pass_until(&site.at[0], REACH_OK, S(600)), S(600));
}
END_TEST

START_TEST(all_candidates_are_asked_in_the_first_silent_rounds)
{
	struct reach_verdict v = reach_verdict_begin(REACH_OK, 0, 0);
	struct reach_round round = {.answered = 0, .witness = REACH_NO_BMC};
	usec_t now = 0;

	for (unsigned i = 0; i < 9; i++)
		reach_verdict_decide(&v, &round, now += REACH_ROUND);
	round.answered = REACH_NO_BMC;
	for (unsigned i = 0; i < 9; i++) {
		ck_assert_int_eq(reach_verdict_asks_all(&v), i < 3);
		reach_verdict_decide(&v, &round, now += REACH_ROUND);
	}
}
END_TEST

/* The round of the only other candidate, and whether this member has no address. */
static const struct {
	struct reach_round other;
	bool unresolved;
	enum reach_evidence expected;
} comparisons[] = {
	{{.answered = 7}, false, REACH_WITNESSED},
	{{.answered = 7}, true, REACH_WITNESSED},
	{{.answered = 7, .late = true}, false, REACH_WITNESSED},
	{{.answered = 7, .late = true}, true, REACH_UNCOMPARED},
	{{.answered = REACH_NO_BMC, .late = true}, false, REACH_UNCOMPARED},
	{{.answered = REACH_NO_BMC, .late = true}, true, REACH_DARK},
	{{.answered = REACH_NO_BMC, .unsent = true}, false, REACH_UNCOMPARED},
	{{.answered = REACH_NO_BMC}, false, REACH_DARK},
};

START_TEST(what_another_member_could_not_probe_is_not_dark)
{
	struct reach_verdict v = reach_verdict_begin(REACH_OK, 0, 0);
	struct reach_round round = {.answered = REACH_NO_BMC,
		.witness = REACH_NO_BMC,
		.unresolved = comparisons[_i].unresolved};

	if (reach_round_hear(&round, reach_verdict_report(&v, &comparisons[_i].other)))
		round.witness = comparisons[_i].other.answered;
	reach_verdict_decide(&v, &round, S(8));
	ck_assert_int_eq(v.evidence, comparisons[_i].expected);
}
END_TEST

START_TEST(a_boot_takes_one_round_if_the_rack_answers_or_is_dark)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.dark = seed % 2;
		pass(S(20));
		boot(&site.at[0]);
		ck_assert_int_le(pass_until(&site.at[0], REACH_OK, S(600)), WINDOW + 2 * TICK);
	}
}
END_TEST

START_TEST(a_boot_ends_even_if_no_other_member_replies)
{
	start(0);
	site.dark = site.at[1].frozen = site.at[2].frozen = true;
	pass(S(20));
	boot(&site.at[0]);
	ck_assert_int_eq(pass_until(&site.at[0], REACH_OK, S(50)), S(50));
	ck_assert_int_lt(pass_until(&site.at[0], REACH_OK, S(50)), S(25));
}
END_TEST

START_TEST(a_loss_outlasts_the_other_members_but_not_darkness)
{
	start(2);
	site.at[0].cut = true;
	pass(S(60));
	site.at[1].frozen = site.at[2].frozen = true;
	pass(S(600));
	ck_assert_int_eq(site.at[0].verdict.state, REACH_DUE);
	site.at[1].frozen = site.at[2].frozen = false;
	site.dark = true;
	ck_assert_int_lt(pass_until(&site.at[0], REACH_OK, S(600)), S(40));
}
END_TEST

/* ---- nothing else is taken for one ---- */

START_TEST(a_rack_may_come_and_go)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.hurried = seed % 5 == 0;
		for (unsigned i = 0; i < 60; i++) {
			site.dark = !site.dark;
			pass(between(site.dark ? S(1) : S(9), S(70)));
		}
		assert_no_loss(seed);
	}
}
END_TEST

START_TEST(a_member_may_hang_while_the_rack_goes_down)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.dark = site.at[1].frozen = true;
		pass(S(300));
		assert_no_loss(seed);
	}
}
END_TEST

START_TEST(bmcs_may_die_and_reboot_in_any_order)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		for (unsigned i = 0; i < 100; i++) {
			const unsigned share = (unsigned)between(50, 100);

			for (uint32_t bmc = 0; bmc < site.n; bmc++)
				site.dead[bmc] = happens(share);
			pass(between(S(9), S(40)));
		}
		assert_no_loss(seed);
	}
}
END_TEST

START_TEST(each_bmc_that_a_member_relies_on_may_die)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		for (unsigned i = 0; i < 100; i++) {
			const uint32_t own = site.at[seed % MEMBERS].verdict.own;

			site.dead[own] = true;
			pass(between(S(1), S(20)));
		}
		assert_no_loss(seed);
	}
}
END_TEST

START_TEST(one_bmc_that_ignores_a_member_does_not_speak_for_its_rack)
{
	struct reach_verdict v = reach_verdict_begin(REACH_OK, 0, 0);
	struct reach_round round = {.answered = REACH_NO_BMC, .witness = 7};
	struct reach_try sample[REACH_SAMPLE];

	reach_verdict_decide(&v, &round, S(8));
	ck_assert_uint_eq(reach_verdict_sample(&v, BMCS, sample), REACH_SAMPLE);
	ck_assert_uint_eq(sample[0].bmc, 7);
	round.answered = sample[1].bmc;
	reach_verdict_decide(&v, &round, S(16));
	ck_assert_uint_eq(reach_verdict_sample(&v, BMCS, sample), 1);
	ck_assert_uint_eq(sample[0].bmc, round.answered);
}
END_TEST

START_TEST(a_third_of_the_packets_may_be_lost_in_each_direction)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		site.loss = 33;
		pass(S(4 * 3600));
		assert_no_loss(seed);
	}
}
END_TEST

START_TEST(a_firewall_may_drop_the_probes_of_all_members)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		start(seed);
		for (struct server *s = site.at; s < site.at + MEMBERS; s++) {
			s->cut = true;
			pass(between(0, S(5)));
		}
		pass(S(300));
		boot(&site.at[0]);
		pass(S(300));
		assert_no_loss(seed);
		ck_assert_int_eq(site.at[0].verdict.state, REACH_OK);
	}
}
END_TEST

START_TEST(members_that_do_not_probe_prove_nothing)
{
	build(2);
	site.at[0].cut = site.at[1].old = site.at[2].old = true;
	ck_assert_int_lt(pass_until(&site.at[0], REACH_OK, S(600)), S(12));
	pass(S(600));
	ck_assert_int_eq(site.at[0].worst, REACH_OK);
}
END_TEST

START_TEST(hurried_rounds_bring_no_earlier_verdict)
{
	start(2);
	site.hurried = site.at[0].cut = true;
	ck_assert_int_gt(pass_until(&site.at[0], REACH_LOST, S(600)), REACH_FRESH + WINDOW);
}
END_TEST

static unsigned handovers_in_turns(unsigned seed, usec_t delay, usec_t hold_down)
{
	start(seed);
	site.delay = delay;
	site.hold_down = hold_down;
	site.at[2].old = true;
	for (unsigned turn = 0; turn < 12; turn++) {
		site.at[turn % 2].cut = true;
		pass(between(S(55), S(65)));
		site.at[turn % 2].cut = false;
	}
	return site.at[0].handovers + site.at[1].handovers;
}

START_TEST(members_that_lose_it_in_turn_do_not_pass_the_nodes_back_and_forth)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		ck_assert_uint_eq(handovers_in_turns(seed, S(120), S(60)), 0);
		ck_assert_uint_eq(handovers_in_turns(seed, S(5), S(900)), 1);
		ck_assert_uint_eq(handovers_in_turns(seed, S(5), 0), 12);
	}
}
END_TEST

/* ---- cost ---- */

static unsigned packets_in_a_round(void)
{
	const unsigned rounds = 100;

	pass(S(60));
	site.at[0].packets = 0;
	pass(rounds * REACH_ROUND);
	return (site.at[0].packets + rounds / 2) / rounds;
}

START_TEST(a_round_has_few_packets_and_the_members_choose_the_same_bmc)
{
	start(2);
	ck_assert_uint_eq(packets_in_a_round(), 1);
	ck_assert_uint_eq(site.at[0].verdict.own, site.at[1].verdict.own);
	site.at[0].cut = true;
	ck_assert_uint_eq(packets_in_a_round(), 12);
	site.dark = true;
	ck_assert_uint_eq(packets_in_a_round(), 4);
}
END_TEST

static Suite *reach_verdict_suite(void)
{
	Suite *suite = suite_create("reach_verdict");
	TCase *tc = tcase_create("rules");

	tcase_add_test(tc, the_nodes_are_due_after_the_delay_and_within_a_minute_more);
	tcase_add_test(tc, one_live_bmc_among_dead_ones_is_enough);
	tcase_add_test(tc, members_that_lose_it_together_are_doubted_before_any_is_due);
	tcase_add_test(tc, a_member_that_boots_without_its_route_never_counts_as_working);
	tcase_add_test(tc, a_boot_waits_for_the_member_that_reaches_the_rack);
	tcase_add_test(tc, a_boot_is_not_fooled_when_the_bmc_that_all_probe_reboots);
	tcase_add_test(tc, a_boot_does_not_time_out_against_the_evidence);
	tcase_add_test(tc, a_dark_site_that_boots_is_ready_after_two_rounds);
	tcase_add_test(tc, a_slow_name_server_neither_hides_nor_ends_a_loss);
	tcase_add_test(tc, all_candidates_are_asked_in_the_first_silent_rounds);
	tcase_add_loop_test(
		tc, what_another_member_could_not_probe_is_not_dark, 0, ARRAY_SIZE(comparisons));
	tcase_add_test(tc, a_boot_takes_one_round_if_the_rack_answers_or_is_dark);
	tcase_add_test(tc, a_boot_ends_even_if_no_other_member_replies);
	tcase_add_test(tc, a_loss_outlasts_the_other_members_but_not_darkness);
	tcase_add_test(tc, a_rack_may_come_and_go);
	tcase_add_test(tc, a_member_may_hang_while_the_rack_goes_down);
	tcase_add_test(tc, bmcs_may_die_and_reboot_in_any_order);
	tcase_add_test(tc, each_bmc_that_a_member_relies_on_may_die);
	tcase_add_test(tc, one_bmc_that_ignores_a_member_does_not_speak_for_its_rack);
	tcase_add_test(tc, a_third_of_the_packets_may_be_lost_in_each_direction);
	tcase_add_test(tc, a_firewall_may_drop_the_probes_of_all_members);
	tcase_add_test(tc, members_that_do_not_probe_prove_nothing);
	tcase_add_test(tc, hurried_rounds_bring_no_earlier_verdict);
	tcase_add_test(tc, members_that_lose_it_in_turn_do_not_pass_the_nodes_back_and_forth);
	tcase_add_test(tc, a_round_has_few_packets_and_the_members_choose_the_same_bmc);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(reach_verdict_suite)
