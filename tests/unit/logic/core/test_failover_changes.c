/* The leader's work on managers, step by step: changes in the meantime, and failures. */
#include "config.h"

#include "core/failover.h"

#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_failover.h"
#include "tests/unit/logic/core/test_failover_rig.h"

/* ---- changes in the meantime ---- */

START_TEST(a_plan_for_an_old_view_is_abandoned)
{
	look();
	ck_assert_str_eq(next(), "plan");
	view.serial++;
	look();
	planned(7); /* it comes all the same, and is ignored */
	ck_assert_str_eq(next(), "plan");
	planned(7);
	ck_assert_str_eq(state(), "moving");
}
END_TEST

START_TEST(a_plan_with_an_old_serial_is_discarded)
{
	struct failover_plan p = {
		.moves = moves, .n = 5, .wakeup = USEC_NEVER, .serial = 1, .revision = 10};

	look();
	ck_assert_str_eq(next(), "plan");
	view.serial++;
	look();
	failover_planned(f, now, &p);
	ck_assert_str_eq(state(), "planning");
	now = failover_wakeup(f);
	ck_assert_str_eq(next(), "plan");
	failover_planned(f, now, &p); /* again for the old view: the owner is wrong */
	ck_assert_str_eq(state(), "planning");
	ck_assert_int_gt(failover_wakeup(f), now);
	now = failover_wakeup(f);
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(a_plan_that_misses_own_writes_is_discarded)
{
	struct failover_plan p = {
		.moves = moves, .n = 5, .wakeup = USEC_NEVER, .serial = 1, .revision = 11};

	begin(5);
	applied(send(0, 5), 12);
	view.revision = 12;
	look();
	ck_assert_str_eq(next(), "plan");
	failover_planned(f, now, &p);
	ck_assert_str_eq(state(), "planning");
	now = failover_wakeup(f);
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(a_plan_is_discarded_when_leadership_has_ended)
{
	look();
	ck_assert_str_eq(next(), "plan");
	view.acting = false;
	look();
	view.acting = true;
	look();
	planned(5);
	ck_assert_str_eq(state(), "planning");
	now = failover_wakeup(f);
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(unsent_moves_are_given_up_when_the_view_changes)
{
	unsigned slot;

	begin(1000);
	slot = send(0, 112);
	view.serial++;
	look();
	check_idle("moving"); /* until the batch has ended */
	applied(slot, 20);
	ck_assert_str_eq(reason(), "112 of 1000 nodes moved");
	check_idle("planning");
	view.revision = 20;
	look();
	plan(888);
	ck_assert_str_eq(state(), "moving");
}
END_TEST

START_TEST(without_outstanding_batches_a_changed_view_causes_a_plan_at_once)
{
	begin(1000);
	view.serial++;
	look();
	ck_assert_str_eq(state(), "planning");
	plan(1);
}
END_TEST

START_TEST(nothing_is_sent_without_leadership)
{
	unsigned slot;

	begin(1000);
	slot = send(0, 112);
	view.acting = false;
	look();
	check_idle("following");
	ck_assert_str_eq(reason(), "this member is no longer the leader (0 of 1000 nodes moved)");
	/* the member leads again, and the earlier batch is still outstanding */
	view.acting = true;
	look();
	check_idle("planning");
	applied(slot, 15);
	view.revision = 15;
	look();
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(a_batch_taken_before_leadership_ends_does_not_come_again)
{
	begin(100);
	ck_assert_str_eq(next(), "batch");
	view.acting = false;
	look();
	failover_batch_sent(f, now, action.slot, 50);
	check_idle("following");
	applied(action.slot, 12);
	check_idle("following");
	view.acting = true;
	look();
	check_idle("planning");
	view.revision = 12;
	look();
	plan(0);
}
END_TEST

START_TEST(a_batch_taken_before_the_view_changes_does_not_come_again)
{
	unsigned slot;

	begin(300);
	slot = send(0, 112);
	ck_assert_str_eq(next(), "batch");
	view.serial++;
	look();
	failover_batch_sent(f, now, action.slot, 50);
	check_idle("moving");
	applied(action.slot, 10);
	applied(slot, 10);
	ck_assert_str_eq(reason(), "162 of 300 nodes moved");
	plan(138);
}
END_TEST

START_TEST(each_batch_is_sent_before_the_next_is_taken)
{
	begin(300);
	ck_assert_str_eq(next(), "batch");
	ck_assert_str_eq(next(), "");
	failover_batch_sent(f, now, action.slot, 112);
	ck_assert_str_eq(next(), "batch");
}
END_TEST

START_TEST(a_pause_stops_unsent_moves)
{
	unsigned slot;

	begin(200);
	slot = send(0, 112);
	view.paused = true;
	look();
	check_idle("paused");
	failover_nodes_changed(f);
	applied(slot, 12);
	check_idle("paused");
	view.paused = false;
	view.revision = 12;
	look();
	plan(88);
	(void)send(0, 88);
}
END_TEST

START_TEST(an_outdated_copy_stops_unsent_moves)
{
	begin(200);
	view.live = false;
	look();
	check_idle("blind");
	view.live = true;
	look();
	plan(200);
}
END_TEST

/* ---- failures ---- */

START_TEST(a_conflict_makes_batches_smaller_and_success_larger)
{
	begin(1000);
	conflict(send(0, 112), 11);
	conflict(send(112, 56), 12);
	ck_assert_str_eq(trouble(), "somebody was faster");
	applied(send(168, 28), 13);
	applied(send(196, 56), 14);
	applied(send(252, 112), 15);
	(void)send(364, 112);
}
END_TEST

START_TEST(after_a_conflict_the_next_plan_waits_for_the_copy)
{
	unsigned a, b;

	begin(200);
	a = send(0, 112);
	b = send(112, 88);
	conflict(a, 25);
	applied(b, 12);
	ck_assert_str_eq(state(), "planning");
	ck_assert_str_eq(reason(), "88 of 200 nodes moved");
	view.revision = 24;
	look();
	check_idle("planning");
	view.revision = 25;
	look();
	plan(112);
}
END_TEST

START_TEST(each_refusal_makes_the_pause_longer)
{
	usec_t last = 0;

	look();
	for (int i = 0; i < 8; i++) {
		usec_t began = now, pause;
		unsigned slot;

		plan(200);
		slot = send(0, 112);
		failover_batch_ended(f, now, slot, FAILOVER_REFUSED, 0, "etcd has no space");
		ck_assert_str_eq(state(), "waiting");
		ck_assert_str_eq(trouble(), "etcd has no space");
		ck_assert_str_eq(next(), ""); /* the rest was given up */
		pause = failover_wakeup(f) - began;
		ck_assert_int_ge(pause, MS(18));
		ck_assert_int_le(pause, MS(640 * 11 / 10));
		if (i < 6)
			ck_assert_int_gt(pause, last);
		last = pause;
		now = began + pause;
	}
	plan(1);
	applied(send(0, 1), 11);
	view.revision = 11;
	look();
	plan(0);
	check_idle("watching");
}
END_TEST

START_TEST(after_an_unknown_outcome_the_other_batches_are_awaited)
{
	unsigned a, b;

	begin(300);
	a = send(0, 112);
	b = send(112, 112);
	failover_batch_ended(f, now, a, FAILOVER_UNKNOWN, 0, "no answer");
	check_idle("moving");
	applied(b, 30);
	ck_assert_str_eq(state(), "waiting");
	ck_assert_str_eq(next(), "");
	now += MS(30);
	view.revision = 30;
	look();
	plan(188);
}
END_TEST

START_TEST(a_failure_long_after_the_plan_causes_no_pause)
{
	unsigned slot;

	begin(10);
	slot = send(0, 10);
	now += MS(5000);
	failover_batch_ended(f, now, slot, FAILOVER_UNKNOWN, 0, "no answer");
	ck_assert_str_eq(state(), "planning");
	plan(10);
}
END_TEST

TCase *failover_changes_case(void)
{
	TCase *tc = tcase_create("changes");

	tcase_add_checked_fixture(tc, failover_setup, failover_teardown);
	tcase_add_test(tc, a_plan_for_an_old_view_is_abandoned);
	tcase_add_test(tc, a_plan_with_an_old_serial_is_discarded);
	tcase_add_test(tc, a_plan_that_misses_own_writes_is_discarded);
	tcase_add_test(tc, a_plan_is_discarded_when_leadership_has_ended);
	tcase_add_test(tc, unsent_moves_are_given_up_when_the_view_changes);
	tcase_add_test(tc, without_outstanding_batches_a_changed_view_causes_a_plan_at_once);
	tcase_add_test(tc, nothing_is_sent_without_leadership);
	tcase_add_test(tc, a_batch_taken_before_leadership_ends_does_not_come_again);
	tcase_add_test(tc, a_batch_taken_before_the_view_changes_does_not_come_again);
	tcase_add_test(tc, each_batch_is_sent_before_the_next_is_taken);
	tcase_add_test(tc, a_pause_stops_unsent_moves);
	tcase_add_test(tc, an_outdated_copy_stops_unsent_moves);
	tcase_add_test(tc, a_conflict_makes_batches_smaller_and_success_larger);
	tcase_add_test(tc, after_a_conflict_the_next_plan_waits_for_the_copy);
	tcase_add_test(tc, each_refusal_makes_the_pause_longer);
	tcase_add_test(tc, after_an_unknown_outcome_the_other_batches_are_awaited);
	tcase_add_test(tc, a_failure_long_after_the_plan_causes_no_pause);
	return tc;
}
