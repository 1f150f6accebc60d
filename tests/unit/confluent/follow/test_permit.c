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
		.cached = 10,
		.revision = 10,
		.applied = 10,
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
	if (_i)
		facts.stale_since = facts.now;
	else
		permit_asked(&facts, 11, true, facts.now);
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

/* Lets time pass under a lease. True: confluent is ended. */
static bool after(usec_t time)
{
	facts.now += time;
	facts.lease_end = facts.now + facts.ttl;
	ck_assert(decide());
	return permit_must_end(&facts, &again);
}

static void store_key(bool patient)
{
	facts.cached = ++facts.revision;
	permit_asked(&facts, facts.revision, patient, facts.now);
}

/* True: confluent was ended before it had the key. */
static bool key_takes(usec_t time)
{
	bool ended;

	store_key(true);
	ended = after(time);
	facts.applied = facts.revision;
	return after(0) || ended;
}

START_TEST(a_confluent_is_ended_only_if_it_hangs_while_others_wait)
{
	facts.silent_since = facts.now;
	ck_assert(!after(60 * S));
	store_key(true);
	ck_assert(!after(5 * S));
	ck_assert_int_lt(again, facts.now + S);
	ck_assert(after(again - facts.now));
	ck_assert(!after(S));
}
END_TEST

START_TEST(a_second_awaited_revision_keeps_its_deadline)
{
	store_key(false);
	ck_assert(!after(S));
	store_key(false);
	facts.applied++;
	ck_assert(!after(5 * S / 2));
	ck_assert(after(S / 2));
}
END_TEST

START_TEST(ending_confluent_for_an_older_member_begins_no_rest)
{
	store_key(false);
	facts.needed = facts.revision;
	ck_assert(!after(0));
	ck_assert(after(3 * S));
	store_key(true);
	ck_assert(!after(S) && permit.serving);
}
END_TEST

START_TEST(a_confluent_that_stays_slow_rests_and_confirms_once_it_serves_nobody)
{
	for (int i = 0; i < 14; i++)
		ck_assert(!key_takes(2 * S) && !after(10 * S) && permit.serving);
	store_key(true);
	ck_assert(!after(2 * S) && !permit.serving && permit.consoles);
	/* this status may be older than the order */
	facts.idle = true;
	ck_assert(!after(0));
	ck_assert_int_lt(permit_confirmed(&facts), facts.revision);
	store_key(true);
	ck_assert(!after(0));
	facts.idle = false;
	store_key(true);
	ck_assert(!after(PERMIT_REST - S) && !permit.serving);
	ck_assert_int_eq(permit_confirmed(&facts), facts.revision);
	ck_assert(!after(S) && !permit.serving);
	ck_assert_int_eq(permit_confirmed(&facts), facts.applied);
	facts.applied = facts.revision;
	store_key(true);
	ck_assert(!after(0) && permit.serving);
}
END_TEST

START_TEST(waits_that_overlap_count_once)
{
	store_key(true);
	for (usec_t time = S; time <= PERMIT_SLOW; time += S) {
		ck_assert(permit.serving || time == S);
		store_key(true);
		facts.applied++;
		ck_assert(!after(S));
	}
	ck_assert(!after(S) && !permit.serving);
}
END_TEST

START_TEST(one_prompt_key_clears_the_account)
{
	for (int i = 0; i < 100; i++)
		ck_assert(!key_takes(i % 10 ? 3 * S : S / 2) && permit.serving);
}
END_TEST

START_TEST(a_confluent_that_does_not_get_to_rest_is_ended)
{
	store_key(true);
	ck_assert(!after(PERMIT_SLOW) && !permit.serving);
	ck_assert(!after(PERMIT_SLOW - S));
	ck_assert(after(S));
}
END_TEST

START_TEST(the_time_without_a_lease_is_not_held_against_confluent)
{
	store_key(true);
	facts.now += 10 * PERMIT_SLOW;
	ck_assert(decide() && !permit_must_end(&facts, &again));
	ck_assert(!after(S));
	facts.applied = facts.revision;
	ck_assert(!after(0) && permit.serving);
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
	tcase_add_test(tcase, a_second_awaited_revision_keeps_its_deadline);
	tcase_add_test(tcase, a_confluent_that_stays_slow_rests_and_confirms_once_it_serves_nobody);
	tcase_add_test(tcase, ending_confluent_for_an_older_member_begins_no_rest);
	tcase_add_test(tcase, one_prompt_key_clears_the_account);
	tcase_add_test(tcase, a_confluent_that_does_not_get_to_rest_is_ended);
	tcase_add_test(tcase, the_time_without_a_lease_is_not_held_against_confluent);
	tcase_add_test(tcase, waits_that_overlap_count_once);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
