/* The leader's work on managers, step by step: when there is a plan, and what is sent. */
#include "config.h"

#include "core/failover.h"

#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_failover.h"
#include "tests/unit/logic/core/test_failover_rig.h"

/* ---- states ---- */

START_TEST(only_a_leader_with_a_current_copy_that_is_not_paused_plans)
{
	ck_assert_str_eq(state(), "following");
	ck_assert_str_eq(next(), "");
	view.acting = false;
	look();
	check_idle("following");
	view.acting = true;
	view.live = false;
	look();
	check_idle("blind");
	view.live = view.paused = true;
	look();
	check_idle("paused");
	view.live = false;
	look();
	check_idle("blind");
	view = (struct failover_view){.acting = true, .live = true};
	look();
	ck_assert_str_eq(state(), "planning");
	ck_assert_str_eq(next(), "plan");
	check_idle("planning");
	planned(0);
	check_idle("watching");
}
END_TEST

START_TEST(every_state_is_left_when_leadership_is)
{
	static const size_t many = 50;

	for (int i = 0; i < 7; i++) {
		failover_teardown();
		failover_setup();
		if (i)
			look();
		if (i == 1)
			view.live = false;
		if (i == 2)
			view.paused = true;
		if (i >= 3)
			ck_assert_str_eq(next(), "plan");
		if (i == 3)
			planned(0);
		if (i == 4)
			planned(many);
		if (i == 5)
			planned_later(now + MS(100));
		look();
		view.acting = false;
		look();
		ck_assert_str_eq(state(), "following");
		check_idle("following");
	}
}
END_TEST

/* ---- plans and batches ---- */

START_TEST(moves_go_out_in_slots_and_are_looked_at_again)
{
	size_t done, all;

	begin(500);
	ck_assert_str_eq(state(), "moving");
	ck_assert_str_eq(reason(), "500 nodes to move");
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		ck_assert_uint_eq(send(i * 112, 112), i);
	ck_assert_str_eq(next(), "");
	applied(2, 12);
	ck_assert_uint_eq(send(448, 52), 2);
	check_idle("moving");
	applied(0, 11);
	applied(1, 13);
	failover_progress(f, &done, &all);
	ck_assert_uint_eq(done, 336);
	ck_assert_uint_eq(all, 500);
	applied(3, 15);
	check_idle("moving");
	applied(2, 14);
	ck_assert_str_eq(state(), "planning");
	ck_assert_str_eq(reason(), "500 of 500 nodes moved");
	failover_progress(f, &done, &all);
	ck_assert_uint_eq(all, 0);
	/* not before the copy has seen all of it */
	view.revision = 14;
	look();
	check_idle("planning");
	ck_assert_str_eq(trouble(), "waiting for the cache to reach revision 15");
	view.revision = 15;
	look();
	ck_assert_str_eq(trouble(), "");
	plan(0);
	check_idle("watching");
	ck_assert_str_eq(reason(), "no node has to move");
}
END_TEST

START_TEST(one_slot_is_one_transaction_after_the_other)
{
	struct failover_plan p = {.moves = moves,
		.n = 300,
		.one_slot = true,
		.wakeup = USEC_NEVER,
		.serial = 1,
		.revision = 10};

	look();
	ck_assert_str_eq(next(), "plan");
	failover_planned(f, now, &p);
	for (size_t i = 0; i < 3; i++) {
		ck_assert_uint_eq(send(i * 112, i == 2 ? 76 : 112), 0);
		ck_assert_str_eq(next(), "");
		applied(0, 11);
	}
	ck_assert_str_eq(state(), "planning");
}
END_TEST

START_TEST(moves_left_out_of_a_batch_come_again)
{
	begin(200);
	ck_assert_str_eq(next(), "batch");
	failover_batch_sent(f, now, action.slot, 40);
	ck_assert_uint_eq(send(40, 112), 1);
	ck_assert_uint_eq(send(152, 48), 2);
	ck_assert_str_eq(next(), "");
	applied(0, 11);
	applied(1, 11);
	applied(2, 11);
	ck_assert_str_eq(reason(), "200 of 200 nodes moved");
}
END_TEST

START_TEST(a_batch_that_was_not_sent_loses_its_first_move)
{
	begin(3);
	ck_assert_str_eq(next(), "batch");
	failover_batch_sent(f, now, action.slot, 0);
	ck_assert_uint_eq(send(1, 2), 0);
	applied(0, 11);
	ck_assert_str_eq(reason(), "2 of 3 nodes moved");
}
END_TEST

START_TEST(when_nothing_can_be_sent_there_is_a_pause)
{
	begin(2);
	for (int i = 0; i < 2; i++) {
		ck_assert_str_eq(next(), "batch");
		failover_batch_sent(f, now, action.slot, 0);
	}
	ck_assert_str_eq(state(), "waiting");
	ck_assert_str_eq(next(), "");
	ck_assert_int_ge(failover_wakeup(f), now + MS(18));
	now = failover_wakeup(f);
	plan(0);
	check_idle("watching");
}
END_TEST

/* ---- when plans are due ---- */

START_TEST(moves_due_later_cause_a_plan_in_time)
{
	look();
	ck_assert_str_eq(next(), "plan");
	planned_later(now + MS(4000));
	ck_assert_str_eq(state(), "waiting");
	ck_assert_str_eq(reason(), "nodes will move in 4.0s");
	ck_assert_str_eq(next(), "");
	ck_assert_int_eq(failover_wakeup(f), now + MS(4000));
	now += MS(4000);
	look();
	ck_assert_str_eq(next(), "plan");
	ck_assert_str_eq(state(), "planning");
	planned(1);
	ck_assert_str_eq(state(), "moving");
}
END_TEST

START_TEST(a_changed_view_causes_a_plan_at_once)
{
	begin(0);
	view.serial++;
	look();
	ck_assert_str_eq(state(), "planning");
	plan(0);
	view.revision++;
	look();
	check_idle("watching");
}
END_TEST

START_TEST(plans_for_changed_nodes_take_a_tenth_of_the_time)
{
	look();
	ck_assert_str_eq(next(), "plan");
	now += MS(30);
	planned(0);
	failover_nodes_changed(f);
	ck_assert_str_eq(next(), "");
	ck_assert_int_eq(failover_wakeup(f), now + MS(300));
	now += MS(299);
	ck_assert_str_eq(next(), "");
	now += MS(1);
	ck_assert_str_eq(next(), "plan");
	ck_assert_str_eq(state(), "watching"); /* such a plan does not change the state */
	planned(0);
	now += MS(1000);
	check_idle("watching");
	failover_nodes_changed(f);
	plan(5); /* at once, if the last plan was long ago */
	ck_assert_str_eq(state(), "moving");
}
END_TEST

START_TEST(nodes_that_change_during_a_plan_cause_another)
{
	look();
	ck_assert_str_eq(next(), "plan");
	failover_nodes_changed(f);
	now += MS(10);
	planned(0);
	ck_assert_int_eq(failover_wakeup(f), now + MS(100));
	now += MS(100);
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(a_changed_view_does_not_wait_for_that_share)
{
	look();
	ck_assert_str_eq(next(), "plan");
	now += MS(1000);
	planned(0);
	failover_nodes_changed(f);
	view.serial++;
	look();
	plan(0);
}
END_TEST

START_TEST(due_moves_do_not_wait_for_that_share)
{
	look();
	ck_assert_str_eq(next(), "plan");
	planned_later(now + MS(50));
	failover_nodes_changed(f);
	now += MS(50);
	ck_assert_str_eq(next(), "plan");
	ck_assert_str_eq(state(), "planning");
}
END_TEST

START_TEST(a_plan_for_changed_nodes_may_find_moves_due_later)
{
	begin(0);
	failover_nodes_changed(f);
	ck_assert_str_eq(next(), "plan");
	planned_later(now + MS(50));
	ck_assert_str_eq(state(), "waiting");
	failover_nodes_changed(f);
	ck_assert_str_eq(next(), "plan");
	planned(0);
	check_idle("watching");
}
END_TEST

static Suite *failover_suite(void)
{
	Suite *s = suite_create("failover");
	TCase *tc = tcase_create("steps");

	tcase_add_checked_fixture(tc, failover_setup, failover_teardown);
	tcase_add_test(tc, only_a_leader_with_a_current_copy_that_is_not_paused_plans);
	tcase_add_test(tc, every_state_is_left_when_leadership_is);
	tcase_add_test(tc, moves_go_out_in_slots_and_are_looked_at_again);
	tcase_add_test(tc, one_slot_is_one_transaction_after_the_other);
	tcase_add_test(tc, moves_left_out_of_a_batch_come_again);
	tcase_add_test(tc, a_batch_that_was_not_sent_loses_its_first_move);
	tcase_add_test(tc, when_nothing_can_be_sent_there_is_a_pause);
	tcase_add_test(tc, moves_due_later_cause_a_plan_in_time);
	tcase_add_test(tc, a_changed_view_causes_a_plan_at_once);
	tcase_add_test(tc, plans_for_changed_nodes_take_a_tenth_of_the_time);
	tcase_add_test(tc, nodes_that_change_during_a_plan_cause_another);
	tcase_add_test(tc, a_changed_view_does_not_wait_for_that_share);
	tcase_add_test(tc, due_moves_do_not_wait_for_that_share);
	tcase_add_test(tc, a_plan_for_changed_nodes_may_find_moves_due_later);
	suite_add_tcase(s, tc);
	suite_add_tcase(s, failover_changes_case());
	suite_add_tcase(s, failover_world_case());
	return s;
}

SUITE_MAIN_STATELESS(failover_suite)
