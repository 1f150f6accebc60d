#include "config.h"
#include "follow/permit.h"

#include "tests/lib/suite.h"

#define S USEC_PER_SEC

static struct permit_facts facts;
static struct permit permit;

static void decide(void)
{
	if (facts.now >= facts.lease_end)
		facts.lease_end = 0;
	facts.sent = facts.cached;
	permit_decide(&permit, &facts);
}

static void setup(void)
{
	facts = (struct permit_facts){.now = 100 * S,
		.ttl = 6 * S,
		.grace = 60 * S,
		.watchdog = PERMIT_HANG,
		.guard = PERMIT_GUARD_ARMED,
		.lease_end = 105 * S,
		.registered = 1,
		.cached = 10,
		.bridge = {.state = BRIDGE_FOLLOWING, .revision = 10, .applied = 10, .busy = true}};
	permit_init(&permit, facts.now, NULL, NULL);
	decide();
	decide();
}

/* Lets time pass without a renewal of the lease. */
static void until(usec_t time)
{
	facts.now = time;
	decide();
	ck_assert_int_eq(permit.kill, PERMIT_KILL_NONE);
}

/* Lets time pass under a lease. True: confluent is ended. */
static bool after(usec_t time)
{
	facts.now += time;
	/* The renewals in between are left out. */
	permit.lease_end = facts.lease_end = facts.now + facts.ttl;
	decide();
	return permit.kill;
}

START_TEST(serving_ends_with_the_lease_and_consoles_with_the_grace)
{
	ck_assert(permit.allow.consoles && permit.allow.serving);
	ck_assert_int_eq(permit.allow.until, 105 * S);
	ck_assert_int_eq(permit.wakeup, 105 * S);
	until(105 * S);
	ck_assert(permit.allow.consoles && !permit.allow.serving);
	ck_assert_int_eq(permit.wakeup, 165 * S);
	until(165 * S);
	ck_assert(!permit.allow.consoles);
	ck_assert_int_eq(allow_deadline(&permit.allow), 195 * S);
	facts.bridge.closed = permit.allow.serial;
	decide();
	ck_assert_int_eq(allow_deadline(&permit.allow), 0);
}
END_TEST

START_TEST(without_a_grace_confluent_still_has_time_to_close)
{
	facts.grace = 0;
	decide();
	facts.safe_at = 105 * S;
	until(105 * S);
	ck_assert(!permit.allow.consoles);
	ck_assert_int_eq(allow_deadline(&permit.allow), 135 * S);
}
END_TEST

START_TEST(the_grace_does_not_run_while_nobody_can_take_the_nodes)
{
	for (facts.safe_at = 105 * S; facts.safe_at < 705 * S; facts.safe_at += S) {
		until(facts.safe_at);
		ck_assert(permit.allow.consoles && !permit.allow.serving);
	}
	until(705 * S);
	until(764 * S);
	ck_assert(permit.allow.consoles);
	until(765 * S);
	facts.safe_at = facts.now;
	decide();
	ck_assert(!permit.allow.consoles);
}
END_TEST

START_TEST(a_member_that_is_removed_has_no_grace)
{
	until(105 * S);
	facts.duty = PERMIT_REMOVED;
	decide();
	ck_assert(!permit.allow.consoles);
}
END_TEST

START_TEST(while_nodes_are_deployed_the_guard_enforces_the_end_of_serving)
{
	facts.deploying = true;
	decide();
	until(105 * S);
	ck_assert_int_eq(allow_deadline(&permit.allow), 110 * S);
	facts.bridge.muted = permit.allow.serial;
	decide();
	ck_assert_int_eq(allow_deadline(&permit.allow), 195 * S);
}
END_TEST

START_TEST(a_member_that_is_behind_stops_serving_before_the_others_go_on)
{
	if (_i)
		facts.stale_since = facts.now;
	else
		permit_asked(&permit, 11, ASKER_PATIENT, facts.now);
	decide();
	ck_assert(permit.allow.serving);
	ck_assert_int_lt(permit.wakeup, facts.lease_end);
	until(permit.wakeup);
	ck_assert(!permit.allow.serving && permit.allow.consoles);
}
END_TEST

START_TEST(without_the_guard_it_still_serves)
{
	facts.guard = PERMIT_GUARD_LOST;
	decide();
	ck_assert(permit.allow.serving && !permit.allow.consoles);
}
END_TEST

START_TEST(a_new_run_without_a_lease_keeps_what_the_last_one_has_allowed)
{
	const bool had_consoles = _i;

	permit_init(&permit, facts.now, NULL, NULL);
	facts.lease_end = 0;
	facts.bridge.consoles_until = had_consoles ? 150 * S : 0;
	decide();
	ck_assert_int_eq(permit.sm.state, PERMIT_STARTING);
	ck_assert_int_eq(permit.wakeup, facts.now + PERMIT_START);
	until(permit.wakeup);
	ck_assert(permit.allow.consoles == had_consoles && !permit.allow.serving);
	until(150 * S);
	ck_assert(!permit.allow.consoles);
	ck_assert(!after(0) && !after(0) && permit.allow.consoles && permit.allow.serving);
}
END_TEST

static void store_key(enum asker asker)
{
	facts.cached = ++facts.bridge.revision;
	permit_asked(&permit, facts.bridge.revision, asker, facts.now);
}

/* True: confluent was ended before it had the key. */
static bool key_takes(usec_t time)
{
	bool ended;

	store_key(ASKER_PATIENT);
	ended = after(time);
	facts.bridge.applied = facts.bridge.revision;
	return after(0) || ended;
}

START_TEST(confluent_3_is_ended_only_if_it_hangs_while_others_wait)
{
	facts.bridge.silent = facts.now;
	ck_assert(!after(60 * S));
	store_key(ASKER_PATIENT);
	ck_assert(!after(PERMIT_HANG - S / 2));
	ck_assert_int_lt(permit.wakeup, facts.now + S);
	ck_assert(after(permit.wakeup - facts.now));
	ck_assert(!after(S));
}
END_TEST

START_TEST(a_confluent_that_has_stalled_gets_time_to_catch_up)
{
	const bool catches_up = _i;

	facts.bridge.silent = facts.now;
	store_key(ASKER_SELF);
	ck_assert(!after(2 * PERMIT_SLOW));
	facts.bridge.silent = 0;
	ck_assert(!after(S));
	ck_assert(permit.allow.serving);
	if (catches_up)
		facts.bridge.applied = facts.cached;
	ck_assert(!after(5 * S));
	ck_assert(permit.allow.serving == catches_up);
}
END_TEST

START_TEST(confluent_4_is_ended_if_it_hangs_although_nobody_waits)
{
	facts.bridge.needs_watchdog = true;
	ck_assert(!after(10 * PERMIT_HANG));
	facts.bridge.silent = facts.now;
	ck_assert(!after(PERMIT_HANG - S));
	ck_assert_int_eq(permit.wakeup, facts.now + S);
	ck_assert(after(S));
	ck_assert(!after(S));
}
END_TEST

static const struct {
	usec_t watchdog;
	bool member_waits;
	usec_t killed_after; /* 0: never */
} watchdogs[] = {
	{300 * S, false, 300 * S},
	{300 * S, true, PERMIT_HANG},
	{5 * S, false, PERMIT_HANG},
	{0, false, 0},
	{0, true, PERMIT_HANG},
};

START_TEST(the_unit_decides_what_a_hang_is_unless_a_member_waits)
{
	const usec_t due = watchdogs[_i].killed_after;

	facts.bridge.needs_watchdog = true;
	facts.watchdog = watchdogs[_i].watchdog;
	if (watchdogs[_i].member_waits)
		store_key(ASKER_PATIENT);
	facts.bridge.silent = facts.now;
	ck_assert(!after(due ? due - S : 3600 * S));
	ck_assert(after(S) == (due != 0));
}
END_TEST

START_TEST(a_hang_soon_after_a_kill_is_left_to_the_outage)
{
	const bool soon = _i;

	facts.bridge.needs_watchdog = true;
	facts.bridge.silent = facts.now;
	ck_assert(after(PERMIT_HANG));
	facts.bridge.silent = 0;
	ck_assert(!after(PERMIT_RELAPSE - soon * S));
	facts.bridge.silent = facts.now;
	ck_assert(after(10 * PERMIT_RELAPSE) == !soon);
}
END_TEST

START_TEST(the_watchdog_waits_for_the_end_of_a_pause)
{
	facts.bridge.needs_watchdog = facts.paused = true;
	facts.bridge.silent = facts.now;
	ck_assert(!after(10 * PERMIT_HANG));
	facts.paused = false;
	ck_assert(after(0));
}
END_TEST

START_TEST(the_watchdog_does_not_count_the_time_without_a_lease)
{
	facts.bridge.needs_watchdog = true;
	facts.bridge.silent = facts.now;
	until(facts.now + 10 * PERMIT_HANG);
	ck_assert(!after(0));
	ck_assert(!after(PERMIT_HANG - S));
	ck_assert(after(S));
}
END_TEST

START_TEST(a_standstill_within_a_long_lease_is_no_hang)
{
	const bool members_wait = _i;

	if (members_wait)
		store_key(ASKER_PATIENT);
	else
		facts.bridge.needs_watchdog = true;
	facts.bridge.silent = facts.now;
	facts.awake_since = facts.now + 2 * PERMIT_HANG;
	ck_assert(!after(2 * PERMIT_HANG));
	ck_assert(!after(PERMIT_HANG - S));
	ck_assert(after(S));
}
END_TEST

START_TEST(a_second_awaited_revision_keeps_its_deadline)
{
	facts.bridge.state = BRIDGE_UNREACHABLE;
	store_key(ASKER_REPORT);
	ck_assert(!after(S));
	store_key(ASKER_REPORT);
	facts.bridge.applied++;
	ck_assert(!after(PERMIT_REPORT - S / 2));
	ck_assert(after(S / 2));
}
END_TEST

START_TEST(a_confluent_that_stays_slow_rests_and_confirms_once_it_serves_nobody)
{
	for (int i = 0; i < 14; i++)
		ck_assert(!key_takes(2 * S) && !after(10 * S) && permit.allow.serving);
	store_key(ASKER_PATIENT);
	ck_assert(!after(2 * S) && !permit.allow.serving && permit.allow.consoles);
	/* this status may be older than the order */
	facts.bridge.busy = false;
	ck_assert(!after(0));
	ck_assert_int_lt(permit.confirmed, facts.bridge.revision);
	store_key(ASKER_PATIENT);
	ck_assert(!after(0));
	facts.bridge.busy = true;
	store_key(ASKER_PATIENT);
	ck_assert(!after(PERMIT_REST - S) && !permit.allow.serving);
	ck_assert_int_eq(permit.confirmed, facts.bridge.revision);
	ck_assert(!after(S) && !permit.allow.serving);
	ck_assert_int_eq(permit.confirmed, facts.bridge.applied);
	facts.bridge.applied = facts.bridge.revision;
	store_key(ASKER_PATIENT);
	ck_assert(!after(0) && permit.allow.serving);
}
END_TEST

START_TEST(waits_that_overlap_count_once)
{
	store_key(ASKER_PATIENT);
	for (usec_t time = S; time <= PERMIT_SLOW; time += S) {
		ck_assert(permit.allow.serving || time == S);
		store_key(ASKER_PATIENT);
		facts.bridge.applied++;
		ck_assert(!after(S));
	}
	ck_assert(!after(S) && !permit.allow.serving);
}
END_TEST

START_TEST(one_prompt_key_clears_the_account)
{
	for (int i = 0; i < 100; i++)
		ck_assert(!key_takes(i % 10 ? 3 * S : S / 2) && permit.allow.serving);
}
END_TEST

START_TEST(a_confluent_that_does_not_get_to_rest_is_ended)
{
	store_key(ASKER_PATIENT);
	ck_assert(!after(PERMIT_SLOW) && !permit.allow.serving);
	ck_assert(!after(PERMIT_SLOW - S));
	ck_assert(after(S));
}
END_TEST

START_TEST(the_time_without_a_lease_is_not_held_against_confluent)
{
	store_key(ASKER_PATIENT);
	until(facts.now + 10 * PERMIT_SLOW);
	ck_assert(!after(S));
	facts.bridge.applied = facts.bridge.revision;
	ck_assert(!after(0) && permit.allow.serving);
}
END_TEST

START_TEST(running_installers_are_answered_until_the_end_of_the_grace)
{
	facts.guard = _i ? PERMIT_GUARD_LOST : PERMIT_GUARD_ARMED;
	until(105 * S);
	ck_assert(!permit.allow.serving && allow_answering(&permit.allow, 165 * S - 1));
	ck_assert(!allow_answering(&permit.allow, 165 * S));
	until(165 * S);
	ck_assert(!permit.allow.answering);
}
END_TEST

START_TEST(the_short_deadline_holds_until_confluent_knows_that_nothing_is_deployed)
{
	facts.deploying = true;
	decide();
	facts.deploying = false;
	facts.cached++;
	decide();
	ck_assert_int_eq(allow_deadline(&permit.allow), 110 * S);
	facts.bridge.applied = facts.cached;
	decide();
	ck_assert_int_eq(allow_deadline(&permit.allow), 195 * S);
}
END_TEST

START_TEST(a_pause_does_not_put_off_the_end_of_boot_offers)
{
	facts.deploying = facts.paused = true;
	decide();
	facts.bridge = (struct bridge_status){.state = BRIDGE_UNREACHABLE};
	facts.safe_at = 108 * S;
	until(108 * S);
	ck_assert_int_eq(permit.sm.state, PERMIT_HOLDING);
	ck_assert_int_eq(allow_deadline(&permit.allow), 110 * S);
}
END_TEST

START_TEST(a_silenced_confluent_is_neither_killed_nor_waited_for)
{
	const struct bridge_status following = facts.bridge;

	facts.deploying = true;
	decide();
	permit_silenced(&permit);
	facts.bridge = (struct bridge_status){.state = BRIDGE_UNREACHABLE};
	facts.bridge_silence = 10 * PERMIT_HANG;
	permit_asked(&permit, ++facts.cached, ASKER_REPORT, facts.now);
	ck_assert(!after(PERMIT_HANG) && !permit.allow.mute_by);
	ck_assert_int_eq(permit.confirmed, facts.cached);
	facts.bridge = following;
	ck_assert(!after(S) && permit.allow.serving && permit.allow.mute_by);
	ck_assert_int_eq(permit.confirmed, following.applied);
}
END_TEST

START_TEST(a_confluent_without_a_leader_is_gone_before_a_node_reboots)
{
	facts.bridge.state = _i ? BRIDGE_WAITING : BRIDGE_UNREACHABLE;
	facts.bridge.applied = 0;
	store_key(ASKER_REPORT);
	ck_assert(!after(PERMIT_REPORT - S + _i * 5 * S));
	ck_assert(after(S));
}
END_TEST

START_TEST(a_hang_for_which_only_this_member_waits_ends_in_no_kill)
{
	facts.bridge.silent = facts.now;
	store_key(ASKER_SELF);
	for (int i = 0; i < 100; i++)
		ck_assert(!after(S));
}
END_TEST

START_TEST(the_time_in_which_the_shared_files_hang_is_no_hang_of_confluent)
{
	facts.bridge.needs_watchdog = facts.files_hang = true;
	facts.bridge.silent = facts.now;
	store_key(ASKER_PATIENT);
	ck_assert(!after(10 * PERMIT_HANG));
	facts.files_hang = false;
	ck_assert(!after(PERMIT_HANG - S));
	ck_assert(after(S));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("follow: what confluent is allowed");
	TCase *tcase = tcase_create("permit");

	tcase_add_checked_fixture(tcase, setup, NULL);
	tcase_add_test(tcase, serving_ends_with_the_lease_and_consoles_with_the_grace);
	tcase_add_test(tcase, without_a_grace_confluent_still_has_time_to_close);
	tcase_add_test(tcase, the_grace_does_not_run_while_nobody_can_take_the_nodes);
	tcase_add_test(tcase, a_member_that_is_removed_has_no_grace);
	tcase_add_test(tcase, while_nodes_are_deployed_the_guard_enforces_the_end_of_serving);
	tcase_add_loop_test(
		tcase, a_member_that_is_behind_stops_serving_before_the_others_go_on, 0, 2);
	tcase_add_test(tcase, without_the_guard_it_still_serves);
	tcase_add_loop_test(
		tcase, a_new_run_without_a_lease_keeps_what_the_last_one_has_allowed, 0, 2);
	tcase_add_test(tcase, confluent_3_is_ended_only_if_it_hangs_while_others_wait);
	tcase_add_loop_test(tcase, a_confluent_that_has_stalled_gets_time_to_catch_up, 0, 2);
	tcase_add_test(tcase, confluent_4_is_ended_if_it_hangs_although_nobody_waits);
	tcase_add_loop_test(tcase, a_hang_soon_after_a_kill_is_left_to_the_outage, 0, 2);
	tcase_add_loop_test(tcase, the_unit_decides_what_a_hang_is_unless_a_member_waits, 0,
		ARRAY_SIZE(watchdogs));
	tcase_add_test(tcase, the_watchdog_waits_for_the_end_of_a_pause);
	tcase_add_test(tcase, the_watchdog_does_not_count_the_time_without_a_lease);
	tcase_add_loop_test(tcase, a_standstill_within_a_long_lease_is_no_hang, 0, 2);
	tcase_add_test(tcase, a_second_awaited_revision_keeps_its_deadline);
	tcase_add_test(tcase, a_confluent_that_stays_slow_rests_and_confirms_once_it_serves_nobody);
	tcase_add_test(tcase, waits_that_overlap_count_once);
	tcase_add_test(tcase, one_prompt_key_clears_the_account);
	tcase_add_test(tcase, a_confluent_that_does_not_get_to_rest_is_ended);
	tcase_add_test(tcase, the_time_without_a_lease_is_not_held_against_confluent);
	tcase_add_loop_test(
		tcase, running_installers_are_answered_until_the_end_of_the_grace, 0, 2);
	tcase_add_test(
		tcase, the_short_deadline_holds_until_confluent_knows_that_nothing_is_deployed);
	tcase_add_test(tcase, a_pause_does_not_put_off_the_end_of_boot_offers);
	tcase_add_test(tcase, a_silenced_confluent_is_neither_killed_nor_waited_for);
	tcase_add_loop_test(
		tcase, a_confluent_without_a_leader_is_gone_before_a_node_reboots, 0, 2);
	tcase_add_test(tcase, a_hang_for_which_only_this_member_waits_ends_in_no_kill);
	tcase_add_test(tcase, the_time_in_which_the_shared_files_hang_is_no_hang_of_confluent);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
