/*
 * The decisions of the sync, in virtual time. When it reports `live`: test_sync_live.c. What they
 * lead to: test_sync.c.
 */
#include "config.h"

#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/sync_help.h"

START_TEST(pages_are_listed_at_one_revision_and_watched_from_the_next)
{
	start(0);
	ASSERT_ACTIONS("list 0");
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .more = true, .sent_at = 5);
	ASSERT_ACTIONS("list 10");
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 14, .more = true, .sent_at = 6);
	ASSERT_ACTIONS("list 10");
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 15, .sent_at = 7);
	ASSERT_ACTIONS("END 10, watch 11");
	ck_assert_int_eq(core.current_at, 5);
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 15);
	ASSERT_ACTIONS("check 10");
	/* changes made during the listing have not arrived yet */
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 15);
	ASSERT_ACTIONS("");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 14);
	ASSERT_ACTIONS("");
	ck_assert_int_eq(core.current_at, 5);
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 15);
	ASSERT_ACTIONS("LIVE 15");
	ck_assert_int_eq(core.applied, 15);
	ck_assert(core.current_at == now);
}
END_TEST

START_TEST(a_page_that_fails_is_asked_for_again_after_a_pause)
{
	start(0);
	actions();
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .more = true);
	actions();
	INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .failure = ETCD_SYNC_TRANSIENT, .reason = "why");
	ASSERT_ACTIONS("drop 0");
	ck_assert_int_eq(core.state, ETCD_SYNC_WAITING);
	ck_assert_str_eq(core.reason, "why");
	sleep_on();
	ASSERT_ACTIONS("list 10");
	INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .failure = ETCD_SYNC_VOID, .reason = "compacted");
	ASSERT_ACTIONS("drop 0");
	sleep_on();
	ASSERT_ACTIONS("list 0");
}
END_TEST

START_TEST(pages_that_are_too_large_are_halved)
{
	struct etcd_sync_action action;
	int64_t limit = ETCD_SYNC_PAGE;

	start(0);
	actions();
	while (limit > 1) {
		INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .failure = ETCD_SYNC_TOO_LARGE, .reason = "");
		ck_assert(etcd_sync_core_next(&core, &action));
		ck_assert_int_eq(action.kind, ETCD_SYNC_DO_LIST);
		limit /= 2;
		ck_assert_int_eq(action.limit, limit);
	}
	INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .failure = ETCD_SYNC_TOO_LARGE, .reason = "");
	ck_assert_int_eq(core.state, ETCD_SYNC_WAITING);
}
END_TEST

START_TEST(a_watch_that_ends_is_resumed_and_checked)
{
	become_live();
	now += SEC;
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 12);
	now += SEC;
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
	ASSERT_ACTIONS("drop 0, LOST 0");
	ck_assert_str_eq(core.reason, "cut");
	sleep_on();
	ASSERT_ACTIONS("watch 13");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	ASSERT_ACTIONS("check 12");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20, .sent_at = now);
	ASSERT_ACTIONS("");
	ck_assert_str_eq(core.reason, "catching up to revision 20");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 19);
	ASSERT_ACTIONS("");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 20);
	ASSERT_ACTIONS("LIVE 20");
	ck_assert_str_eq(core.reason, "caught up");
	ck_assert(core.wake_at == now + 30 * SEC);
}
END_TEST

START_TEST(another_history_is_reported_and_listed)
{
	/* the restored backup is older than the known revision, and etcd has passed that again */
	start(10);
	ASSERT_ACTIONS("watch 11");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	ASSERT_ACTIONS("check 10");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20, .other = true);
	ASSERT_ACTIONS("OTHER 10, drop 0, list 0");
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 20, .sent_at = now);
	ASSERT_ACTIONS("END 20, watch 21");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	ASSERT_ACTIONS("check 20");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20);
	ASSERT_ACTIONS("LIVE 20");
	/* a late answer to an earlier check */
	sleep_on();
	ASSERT_ACTIONS("check 0");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20, .other = true);
	ASSERT_ACTIONS("");
}
END_TEST

START_TEST(a_watch_too_far_behind_is_replaced_by_a_listing)
{
	static const struct {
		int64_t keys, behind;
		const char *actions;
	} cases[] = {
		{0, ETCD_SYNC_BEHIND, "check 10"},
		{0, ETCD_SYNC_BEHIND + 1, "drop 0, list 0"},
		{5000 * ETCD_SYNC_CHANGES, 5000, "check 10"},
		{5000 * ETCD_SYNC_CHANGES, 5001, "drop 0, list 0"},
	};

	start(10);
	core.keys = cases[_i].keys;
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10 + cases[_i].behind);
	ASSERT_ACTIONS(cases[_i].actions);
	/* the same after a listing of so many keys, during which others may have written as much */
	start(0);
	actions();
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .keys = cases[_i].keys / 2,
		.more = true);
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 99, .keys = cases[_i].keys / 2);
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10 + cases[_i].behind);
	ASSERT_ACTIONS("check 10");
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
	sleep_on();
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10 + cases[_i].behind);
	ASSERT_ACTIONS(cases[_i].actions);
}
END_TEST

/* Moves the core to the end of a watch that was behind. */
static void watch_in_vain(int64_t applied)
{
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20);
	if (applied)
		INPUT(.kind = ETCD_SYNC_APPLIED, .revision = applied);
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "silent");
	actions();
	sleep_on();
}

START_TEST(watches_that_bring_nothing_are_followed_by_a_listing)
{
	start(10);
	watch_in_vain(0);
	ASSERT_ACTIONS("watch 11");
	watch_in_vain(12);
	ASSERT_ACTIONS("watch 13");
	watch_in_vain(0);
	ASSERT_ACTIONS("watch 13");
	watch_in_vain(0);
	ASSERT_ACTIONS("list 0");
	/* a watch that was not behind is no failure */
	become_live();
	for (int i = 0; i < 3; i++) {
		INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
		actions();
		sleep_on();
		ASSERT_ACTIONS("watch 11");
		INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10);
		INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 10);
	}
}
END_TEST

START_TEST(pages_become_shorter_after_a_failure_and_longer_when_they_are_quick)
{
	struct etcd_sync_action action;
	int64_t limit = ETCD_SYNC_PAGE;

	start(0);
	actions();
	for (int i = 0; i < 6; i++) {
		INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .reason = "timed out");
		actions();
		now = core.wake_at;
		INPUT(.kind = ETCD_SYNC_TICK);
		ck_assert(etcd_sync_core_next(&core, &action));
		limit = MAX(limit / 4, 1);
		ck_assert_int_eq(action.limit, limit);
		/* the pages listed so far remain valid */
		INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .more = true);
		ASSERT_ACTIONS("list 10");
	}
	ck_assert_int_eq(limit, 1);
	for (int i = 0; i < 14; i++) {
		INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .more = true, .sent_at = now);
		ck_assert(etcd_sync_core_next(&core, &action));
		limit = MIN(2 * limit, ETCD_SYNC_PAGE);
		ck_assert_int_eq(action.limit, limit);
	}
	ck_assert_int_eq(limit, ETCD_SYNC_PAGE);
}
END_TEST

START_TEST(a_silent_watch_is_checked)
{
	become_live();
	ck_assert(core.wake_at == now + 30 * SEC);
	now += 20 * SEC;
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 11);
	ck_assert(core.wake_at == now + 30 * SEC);
	sleep_on();
	ASSERT_ACTIONS("check 0");
	ck_assert(core.wake_at == USEC_NEVER);
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 90, .pulse = 11, .sent_at = now - 5);
	ASSERT_ACTIONS("");
	ck_assert(core.current_at == now - 5);
	sleep_on();
	ASSERT_ACTIONS("check 0");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 91, .pulse = 91, .sent_at = now);
	ASSERT_ACTIONS("expect 91");
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "silent");
	ASSERT_ACTIONS("drop 0, LOST 0");
	sleep_on();
	ASSERT_ACTIONS("watch 12");
}
END_TEST

START_TEST(a_check_that_fails_makes_the_snapshot_doubtful)
{
	become_live();
	sleep_on();
	actions();
	INPUT(.kind = ETCD_SYNC_CHECK_FAILED, .failure = ETCD_SYNC_TRANSIENT, .reason = "away");
	ASSERT_ACTIONS("LOST 0");
	ck_assert_str_eq(core.reason, "unconfirmed: away");
	sleep_on();
	ASSERT_ACTIONS("check 0");
	INPUT(.kind = ETCD_SYNC_CHECK_FAILED, .failure = ETCD_SYNC_TRANSIENT, .reason = "away");
	ASSERT_ACTIONS("");
	sleep_on();
	ASSERT_ACTIONS("check 0");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 10, .sent_at = now);
	ASSERT_ACTIONS("LIVE 10");
}
END_TEST

START_TEST(an_event_alone_does_not_prove_a_resumption)
{
	become_live();
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
	sleep_on();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	actions();
	INPUT(.kind = ETCD_SYNC_CHECK_FAILED, .failure = ETCD_SYNC_TRANSIENT, .reason = "away");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 12);
	ASSERT_ACTIONS("");
	sleep_on();
	ASSERT_ACTIONS("check 12");
}
END_TEST

START_TEST(a_member_that_lags_at_creation_is_checked)
{
	start(0);
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10);
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 8);
	ASSERT_ACTIONS("check 10");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 8);
	ASSERT_ACTIONS("drop 0, list 0");
	ck_assert_str_eq(core.reason, "etcd's revision went back from 10 to 8");
}
END_TEST

START_TEST(a_compaction_between_a_listing_and_its_watch_is_found_out)
{
	start(0);
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10);
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 12);
	ASSERT_ACTIONS("check 10");
	INPUT(.kind = ETCD_SYNC_CHECK_FAILED, .failure = ETCD_SYNC_VOID, .reason = "compacted");
	ASSERT_ACTIONS("drop 0, list 0");
}
END_TEST

START_TEST(pauses_grow_to_two_seconds_and_shrink_after_a_good_time)
{
	usec_t longest = 0;

	become_live();
	for (int i = 0; i < 10; i++) {
		usec_t pause;

		INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
		pause = core.wake_at - now;
		ck_assert(pause >= SEC / 20 && pause <= 2 * SEC);
		if (i == 0)
			ck_assert(pause <= SEC / 10);
		longest = usec_max(longest, pause);
		sleep_on();
		actions();
	}
	ck_assert(longest >= SEC);
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10);
	now += 6 * SEC;
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "cut");
	ck_assert(core.wake_at - now <= SEC / 10);
}
END_TEST

START_TEST(late_results_are_ignored)
{
	become_live();
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 99);
	INPUT(.kind = ETCD_SYNC_PAGE_FAILED, .reason = "");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 3);
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 3);
	INPUT(.kind = ETCD_SYNC_CHECK_FAILED, .failure = ETCD_SYNC_VOID, .reason = "");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 5);
	INPUT(.kind = ETCD_SYNC_TICK);
	ASSERT_ACTIONS("");
	ck_assert_int_eq(core.applied, 10);
}
END_TEST

START_TEST(a_watch_that_moves_loses_nothing)
{
	start(20);
	actions();
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 20);
	actions();
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 20, .sent_at = now);
	ASSERT_ACTIONS("LIVE 20");
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_MOVED, .reason = "moved");
	ASSERT_ACTIONS("drop 0, watch 21");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 22);
	ASSERT_ACTIONS("check 20");
	INPUT(.kind = ETCD_SYNC_APPLIED, .revision = 22);
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 22, .pulse = 21, .sent_at = now);
	ASSERT_ACTIONS("");
	ck_assert(core.told_live);
	/* the new endpoint fails */
	INPUT(.kind = ETCD_SYNC_ENDED, .failure = ETCD_SYNC_TRANSIENT, .reason = "away");
	ASSERT_ACTIONS("drop 0, LOST 0");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("etcd sync core");
	TCase *t = tcase_create("sync");

	tcase_add_test(t, pages_are_listed_at_one_revision_and_watched_from_the_next);
	tcase_add_test(t, a_page_that_fails_is_asked_for_again_after_a_pause);
	tcase_add_test(t, pages_that_are_too_large_are_halved);
	tcase_add_test(t, a_watch_that_ends_is_resumed_and_checked);
	tcase_add_test(t, another_history_is_reported_and_listed);
	tcase_add_loop_test(t, a_watch_too_far_behind_is_replaced_by_a_listing, 0, 4);
	tcase_add_test(t, watches_that_bring_nothing_are_followed_by_a_listing);
	tcase_add_test(t, pages_become_shorter_after_a_failure_and_longer_when_they_are_quick);
	tcase_add_test(t, a_silent_watch_is_checked);
	tcase_add_test(t, a_check_that_fails_makes_the_snapshot_doubtful);
	tcase_add_test(t, an_event_alone_does_not_prove_a_resumption);
	tcase_add_test(t, a_member_that_lags_at_creation_is_checked);
	tcase_add_test(t, a_compaction_between_a_listing_and_its_watch_is_found_out);
	tcase_add_test(t, pauses_grow_to_two_seconds_and_shrink_after_a_good_time);
	tcase_add_test(t, late_results_are_ignored);
	tcase_add_test(t, a_watch_that_moves_loses_nothing);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
