/* When a program counts as out of service, in virtual time. */
#include "config.h"

#include "core/outage.h"

#include "tests/lib/suite.h"

#define S(n) ((n)*USEC_PER_SEC)

static struct outage outage;
static struct outage_facts facts;
static usec_t now;

static void setup(void)
{
	outage = (struct outage){0};
	facts = (struct outage_facts){
		.set_up = true, .works = true, .consoles_ended = true, .delay = S(120)};
	now = S(1000);
}

/* Decides now, and afterwards only when that was asked for. */
static void pass(usec_t time)
{
	const usec_t end = now + time;

	outage_decide(&outage, &facts, now);
	while (outage.wakeup <= end) {
		ck_assert_int_gt(outage.wakeup, now);
		now = outage.wakeup;
		outage_decide(&outage, &facts, now);
	}
	now = end;
}

static void run(bool works, usec_t time)
{
	facts.works = works;
	pass(time);
}

START_TEST(a_dead_program_is_down_after_the_grace_time_and_has_failed_after_the_delay)
{
	run(true, S(500));
	ck_assert_int_eq(outage.wakeup, USEC_NEVER);
	run(false, S(10) - 1);
	ck_assert_int_eq(outage.level, OUTAGE_NONE);
	pass(1);
	ck_assert_int_eq(outage.level, OUTAGE_DOWN);
	pass(S(110) - 1);
	ck_assert(outage.level == OUTAGE_DOWN && !outage.suspended);
	pass(1);
	ck_assert(outage.level == OUTAGE_FAILED && outage.suspended && !outage.kill);
	ck_assert_int_eq(outage.wakeup, USEC_NEVER);
	run(true, S(10) - 1);
	ck_assert(outage.level == OUTAGE_FAILED && outage.suspended);
	pass(1);
	ck_assert(outage.level == OUTAGE_NONE && !outage.suspended);
}
END_TEST

START_TEST(restarts_that_are_apart_do_not_add_up)
{
	for (int i = 0; i < 5; i++) {
		run(false, S(100));
		ck_assert_int_eq(outage.level, OUTAGE_DOWN);
		run(true, S(10));
		ck_assert_int_eq(outage.level, OUTAGE_NONE);
	}
}
END_TEST

START_TEST(a_program_that_crashes_after_each_start_fails)
{
	for (int i = 0; i < 21; i++) {
		ck_assert_int_ne(outage.level, OUTAGE_FAILED);
		run(false, S(1));
		run(true, S(5));
	}
	ck_assert_int_eq(outage.level, OUTAGE_FAILED);
}
END_TEST

START_TEST(a_load_that_ends_just_before_the_delay_costs_nothing)
{
	run(false, S(119));
	run(true, S(9));
	ck_assert(outage.level == OUTAGE_DOWN && !outage.suspended);
	pass(S(1));
	ck_assert_int_eq(outage.level, OUTAGE_NONE);
}
END_TEST

START_TEST(nodes_stay_until_the_consoles_have_ended)
{
	facts.consoles_ended = false;
	run(false, S(1000));
	ck_assert(outage.level == OUTAGE_DOWN && outage.suspended && outage.kill);
	run(true, S(1));
	ck_assert(!outage.kill);
	facts.consoles_ended = true;
	run(false, 0);
	ck_assert(outage.level == OUTAGE_FAILED && !outage.kill);
}
END_TEST

START_TEST(nothing_is_killed_during_a_pause)
{
	facts.paused = true;
	facts.consoles_ended = false;
	run(false, S(1000));
	ck_assert(outage.level == OUTAGE_DOWN && !outage.suspended && !outage.kill);
	facts.paused = false;
	pass(0);
	ck_assert(outage.kill);
}
END_TEST

START_TEST(a_program_that_was_spared_has_the_whole_delay_for_its_restart)
{
	facts.spared = true;
	facts.consoles_ended = false;
	run(false, S(1000));
	ck_assert(outage.level == OUTAGE_DOWN && !outage.suspended && !outage.kill);
	facts.spared = false;
	pass(facts.delay - 1);
	ck_assert(outage.level == OUTAGE_DOWN && !outage.suspended && !outage.kill);
	pass(1);
	ck_assert(outage.suspended && outage.kill);
	ck_assert_int_eq(now - outage.since, S(1000) + facts.delay);
}
END_TEST

START_TEST(a_program_that_answers_closes_its_consoles_without_a_kill)
{
	facts.answers = true;
	facts.consoles_ended = false;
	run(false, S(1000));
	ck_assert(outage.level == OUTAGE_DOWN && outage.suspended && !outage.kill);
	ck_assert(outage.wakeup != USEC_NEVER);
	facts.consoles_ended = true;
	pass(1);
	ck_assert(outage.level == OUTAGE_FAILED && !outage.kill);
}
END_TEST

START_TEST(a_server_without_a_program_has_no_outage)
{
	facts.set_up = false;
	run(false, S(1000));
	ck_assert(outage.level == OUTAGE_NONE && outage.wakeup == USEC_NEVER);
	facts.set_up = true;
	pass(S(119));
	ck_assert_int_eq(outage.level, OUTAGE_DOWN);
	pass(S(1));
	facts.set_up = false;
	pass(0);
	ck_assert(outage.level == OUTAGE_NONE && !outage.suspended);
}
END_TEST

START_TEST(a_restart_of_the_agent_neither_ends_an_outage_nor_prolongs_it)
{
	outage_resume(&outage, OUTAGE_DOWN, false, S(100), now);
	run(false, S(20) - 1);
	ck_assert_int_eq(outage.level, OUTAGE_DOWN);
	pass(1);
	ck_assert_int_eq(outage.level, OUTAGE_FAILED);
	/* the wall clock was set back */
	outage_resume(&outage, OUTAGE_FAILED, false, -S(3600), now);
	run(false, S(1));
	ck_assert(outage.level == OUTAGE_FAILED && outage.suspended);
	run(true, S(10));
	ck_assert_int_eq(outage.level, OUTAGE_NONE);
}
END_TEST

START_TEST(a_restart_of_the_agent_does_not_turn_a_fault_into_a_start)
{
	facts.starting = true;
	facts.consoles_ended = false;
	outage_resume(&outage, OUTAGE_DOWN, true, S(100), now);
	run(false, S(1));
	ck_assert(outage.starting);
	outage_resume(&outage, OUTAGE_DOWN, false, S(100), now);
	run(false, S(30));
	ck_assert(outage.suspended && !outage.starting && !outage.kill);
	facts.starting = false;
	run(false, 0);
	ck_assert(!outage.starting && outage.kill);
	/* This agent sees the program start. */
	facts.starting = true;
	run(false, 0);
	ck_assert(outage.starting && !outage.kill);
}
END_TEST

START_TEST(a_short_delay_shortens_the_grace_time)
{
	facts.delay = S(6);
	run(false, S(3));
	ck_assert_int_eq(outage.level, OUTAGE_DOWN);
	pass(S(3));
	ck_assert_int_eq(outage.level, OUTAGE_FAILED);
}
END_TEST

START_TEST(a_slow_start_is_no_fault_and_ends_when_the_program_works)
{
	facts.starting = true;
	run(false, S(70));
	ck_assert(outage.level == OUTAGE_DOWN && outage.starting);
	run(true, 0);
	ck_assert_int_eq(outage.level, OUTAGE_NONE);
}
END_TEST

START_TEST(a_start_that_outlasts_the_delay_is_not_killed)
{
	facts.starting = true;
	facts.consoles_ended = false;
	run(false, facts.delay + S(30));
	ck_assert(outage.suspended && !outage.kill && outage.level == OUTAGE_DOWN);
	facts.starting = false;
	run(false, S(1));
	ck_assert(outage.kill);
}
END_TEST

START_TEST(a_repaired_program_counts_as_starting_unless_it_has_crashed_again)
{
	run(false, S(20));
	ck_assert(outage.level == OUTAGE_DOWN && !outage.starting);
	facts.starting = true;
	run(false, S(5));
	ck_assert(outage.level == OUTAGE_DOWN && outage.starting);
	facts.starting = false;
	run(true, S(5));
	ck_assert(outage.level == OUTAGE_DOWN && outage.starting);
	run(false, S(1));
	run(true, S(5));
	ck_assert(outage.level == OUTAGE_DOWN && !outage.starting);
}
END_TEST

static Suite *outage_suite(void)
{
	Suite *suite = suite_create("outage");
	TCase *tc = tcase_create("rules");

	tcase_add_checked_fixture(tc, setup, NULL);
	tcase_add_test(
		tc, a_dead_program_is_down_after_the_grace_time_and_has_failed_after_the_delay);
	tcase_add_test(tc, restarts_that_are_apart_do_not_add_up);
	tcase_add_test(tc, a_program_that_crashes_after_each_start_fails);
	tcase_add_test(tc, a_load_that_ends_just_before_the_delay_costs_nothing);
	tcase_add_test(tc, nodes_stay_until_the_consoles_have_ended);
	tcase_add_test(tc, nothing_is_killed_during_a_pause);
	tcase_add_test(tc, a_program_that_was_spared_has_the_whole_delay_for_its_restart);
	tcase_add_test(tc, a_program_that_answers_closes_its_consoles_without_a_kill);
	tcase_add_test(tc, a_server_without_a_program_has_no_outage);
	tcase_add_test(tc, a_restart_of_the_agent_neither_ends_an_outage_nor_prolongs_it);
	tcase_add_test(tc, a_restart_of_the_agent_does_not_turn_a_fault_into_a_start);
	tcase_add_test(tc, a_short_delay_shortens_the_grace_time);
	tcase_add_test(tc, a_slow_start_is_no_fault_and_ends_when_the_program_works);
	tcase_add_test(tc, a_start_that_outlasts_the_delay_is_not_killed);
	tcase_add_test(tc, a_repaired_program_counts_as_starting_unless_it_has_crashed_again);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(outage_suite)
