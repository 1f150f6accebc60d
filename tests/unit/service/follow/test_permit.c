#include "config.h"
#include "follow/permit.h"

#include "tests/lib/suite.h"

#define S USEC_PER_SEC

static struct permit_facts facts;
static struct permit permit;
static usec_t again;

static void setup(void)
{
	facts = (struct permit_facts){.now = 100 * S,
		.started = 50 * S,
		.ttl = 6 * S,
		.said = true,
		.lease_end = 105 * S,
		.consoles = true,
		.was_current = true};
}

static bool decide(void)
{
	return permit_decide(&facts, &permit, &again);
}

START_TEST(all_is_allowed_until_the_lease_ends)
{
	ck_assert(decide() && permit.consoles && permit.serving);
	ck_assert_int_eq(permit.until, facts.lease_end);
	ck_assert_int_eq(again, USEC_NEVER);
	facts.now = facts.lease_end;
	ck_assert(decide() && !permit.consoles && !permit.serving);
}
END_TEST

START_TEST(a_member_that_is_behind_stops_serving_before_the_others_go_on)
{
	*(_i ? &facts.stale_since : &facts.asked_since) = facts.now;
	ck_assert(decide() && permit.serving);
	ck_assert_int_lt(again, facts.now + facts.ttl);
	facts.now = again;
	ck_assert(decide() && !permit.serving && permit.consoles);
}
END_TEST

START_TEST(without_the_guard_it_still_serves)
{
	facts.consoles = false;
	ck_assert(decide() && permit.serving && !permit.consoles);
}
END_TEST

START_TEST(a_new_run_takes_nothing_away_before_it_knows)
{
	facts.started = facts.now;
	facts.said = facts.was_current = false;
	ck_assert(!decide());
	ck_assert_int_eq(again, facts.started + PERMIT_START);
	facts.now = again;
	ck_assert(decide() && !permit.consoles && !permit.serving);
	facts.now = facts.started;
	facts.was_current = true;
	ck_assert(decide() && permit.consoles && permit.serving);
}
END_TEST

START_TEST(a_confluent_is_ended_only_if_it_hangs_while_others_wait)
{
	ck_assert_int_eq(permit_hang_deadline(0, 100 * S, 6 * S), USEC_NEVER);
	ck_assert_int_eq(permit_hang_deadline(100 * S, 0, 6 * S), USEC_NEVER);
	ck_assert_int_gt(permit_hang_deadline(10 * S, 100 * S, 6 * S), 105 * S);
	ck_assert_int_lt(permit_hang_deadline(10 * S, 100 * S, 6 * S), 106 * S);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("follow: what confluent is allowed");
	TCase *tcase = tcase_create("permit");

	tcase_add_checked_fixture(tcase, setup, NULL);
	tcase_add_test(tcase, all_is_allowed_until_the_lease_ends);
	tcase_add_loop_test(
		tcase, a_member_that_is_behind_stops_serving_before_the_others_go_on, 0, 2);
	tcase_add_test(tcase, without_the_guard_it_still_serves);
	tcase_add_test(tcase, a_new_run_takes_nothing_away_before_it_knows);
	tcase_add_test(tcase, a_confluent_is_ended_only_if_it_hangs_while_others_wait);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
