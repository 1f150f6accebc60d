/*
 * failover.start_delay and the wait after a stall, from etcd's answers to the planner's decision: how long the nodes of
 * a member stay when its lease ends after a start or an outage.
 */
#include "config.h"

#include "core/planner.h"
#include "tests/unit/logic/core/test_core.h"

#define S(n)	    ((n)*USEC_PER_SEC)
#define START_DELAY S(60)
#define AT_ONCE	    PLANNER_DELAY_MIN
#define OLD_LEASE   S(TTL + 1) /* etcd ends it so long after an election */
#define LATER_REV   2000       /* than all reads */

static struct rig r;

static void start(uint64_t saved_term, bool joined)
{
	struct action action;

	rig_start_with(&r, (struct coord_config){.saved_term = saved_term});
	r.term = 5;
	r.active = (struct key_info){.present = !joined, .mod_rev = RECORD_REV + 1, .lease = 76};
	action = rig_take(&r, ACTION_CONFIRM);
	rig_answer(&r, &action, OUTCOME_OK, VIEW_REV);
	rig_view(&r, VIEW_REV, 1);
}

static void stop(void)
{
	rig_stop(&r);
}

/* etcd does not answer for so long, and has so many elections. */
static void outage(usec_t time, unsigned elections)
{
	rig_pass(&r, time);
	r.term += elections;
	/* the read that was sent before is answered with an error */
	if (rig_has(&r, ACTION_CONFIRM)) {
		struct action action = rig_take(&r, ACTION_CONFIRM);

		rig_answer(&r, &action, OUTCOME_UNKNOWN, 0);
	}
}

/* How long from now the node of other1 stays. moved_at: when other nodes were moved away from it. */
static usec_t stays(usec_t moved_at)
{
	const struct roster *roster = coord_roster(r.core);
	const struct roster_member *m = roster_find(roster, "other1");
	const struct planner_member members[] = {{.name = "me", .active = true},
		{.name = "other1",
			.gone_since = m->since,
			.moved_at = moved_at,
			.never_seen = !m->was_seen,
			.register_by = m->register_by,
			.awaited_since = roster_awaited_since(roster, m)}};
	const struct planner_config config = {.members = members,
		.n = 2,
		.delay = AT_ONCE,
		.start_delay = START_DELAY,
		.now = r.now};
	CLEANUP(planner_freep) struct planner *p = planner_new(&config);
	uint64_t both = 3;
	const struct bitset candidates = {&both, 1};

	return planner_add(p, 0, 1, &candidates, NULL, PLANNER_NOBODY) == PLANNER_WAITS
		       ? planner_wakeup(p) - r.now
		       : 0;
}

static usec_t ends_after(usec_t time)
{
	rig_live(&r, time);
	rig_other_active(&r, "other1", false, LATER_REV + 1);
	return stays(0);
}

static const struct {
	uint64_t saved_term;
	bool joined;
	usec_t ends, stays;
} starts[] = {
	{4, false, OLD_LEASE, START_DELAY}, /* a power failure, or a restart of all etcds */
	{0, false, OLD_LEASE, START_DELAY}, /* a rescue, or collective adopt */
	{4, false, S(12), AT_ONCE},	    /* the lease was renewed, so the member was back */
	{5, false, OLD_LEASE, AT_ONCE},	    /* only this agent was restarted */
	{0, true, OLD_LEASE, AT_ONCE},
};

START_TEST(a_lease_that_ends_soon_after_a_start)
{
	start(starts[_i].saved_term, starts[_i].joined);
	ck_assert(coord_has_old_leases(r.core, r.now) ==
		  (starts[_i].saved_term != 5 && !starts[_i].joined));
	ck_assert_int_eq(ends_after(starts[_i].ends), starts[_i].stays);
}
END_TEST

static const struct {
	usec_t time;
	unsigned elections;
	usec_t ends, stays;
} outages[] = {
	{S(2), 1, OLD_LEASE, AT_ONCE}, /* the member had etcd's leader, too */
	{S(7), 3, OLD_LEASE, AT_ONCE}, /* and the election was slow */
	{S(10), 1, OLD_LEASE, START_DELAY},
	{S(3600), 1, OLD_LEASE, START_DELAY},
	{S(3600), 1, S(13), AT_ONCE},
	{S(60), 0, S(2), START_DELAY}, /* the network was down, and the watch returns late */
	{S(60), 0, OLD_LEASE, AT_ONCE},
};

START_TEST(a_lease_that_ends_soon_after_an_outage)
{
	start(5, false);
	rig_live(&r, S(100));
	outage(outages[_i].time, outages[_i].elections);
	ck_assert_int_eq(ends_after(outages[_i].ends), outages[_i].stays);
}
END_TEST

START_TEST(an_election_just_after_a_join_or_a_restart_delays_nothing)
{
	struct action action;

	rig_start_with(&r, (struct coord_config){.saved_term = _i ? 5 : 0});
	r.term = 5;
	r.active = (struct key_info){.present = _i, .mod_rev = RECORD_REV + 1, .lease = 76};
	action = rig_take(&r, ACTION_CONFIRM);
	rig_pass(&r, 5 * USEC_PER_MSEC);
	rig_answer(&r, &action, OUTCOME_OK, VIEW_REV);
	rig_view(&r, VIEW_REV, 1);
	outage(S(1), 1);
	ck_assert_int_eq(ends_after(OLD_LEASE), AT_ONCE);
}
END_TEST

START_TEST(another_election_renews_the_old_leases_again)
{
	start(4, false);
	rig_live(&r, S(6));
	outage(S(2), 1);
	ck_assert_int_eq(ends_after(OLD_LEASE), START_DELAY);
}
END_TEST

START_TEST(a_member_that_has_written_since_the_return_was_back)
{
	start(4, false);
	if (_i)
		rig_other_active(&r, "other1", true, LATER_REV);
	else
		rig_leader(&r, "other1", LATER_REV, LATER_REV, 77);
	ck_assert_int_eq(ends_after(OLD_LEASE), AT_ONCE);
}
END_TEST

/* The copy on disk shows it as gone, and this agent waits long for etcd. */
START_TEST(the_time_without_quorum_does_not_count)
{
	rig_start_with(&r, (struct coord_config){.saved_term = 5});
	r.term = 5;
	rig_view(&r, VIEW_REV - 2, 1);
	rig_other_active(&r, "other1", false, VIEW_REV - 1);
	outage(S(600), 0);
	rig_live(&r, S(10));
	ck_assert_int_ge(stays(0), S(50));
	ck_assert_int_le(stays(0), S(53));
}
END_TEST

START_TEST(a_second_outage_begins_the_wait_anew_unless_moves_have_begun)
{
	usec_t went;

	start(4, false);
	ck_assert_int_eq(ends_after(OLD_LEASE), START_DELAY);
	went = r.now;
	outage(S(600), 1);
	rig_live(&r, S(10));
	ck_assert_int_ge(stays(0), S(50));
	ck_assert_int_ge(stays(went - 1), S(50));
	ck_assert_int_eq(stays(went + 1), 0);
	rig_live(&r, S(53));
	ck_assert_int_eq(stays(0), 0);
}
END_TEST

/* ---- stalls ---- */

#define TO_REGISTER S(9)

/* Lets the next renewal wait for so long, and returns it unanswered. */
static struct action stall(usec_t time)
{
	while (!rig_has(&r, ACTION_KEEPALIVE))
		rig_pass(&r, MS(1));
	rig_pass(&r, time);
	return rig_take(&r, ACTION_KEEPALIVE);
}

static void start_registered(void)
{
	rig_start(&r, 0);
	rig_register(&r, 1);
	rig_live(&r, S(100));
}

static const struct {
	usec_t late, ends, stays;
} stalls[] = {
	{MS(600), S(1), AT_ONCE}, /* one endpoint is dead */
	{MS(1100), 0, TO_REGISTER}, {S(3), S(2), TO_REGISTER - S(2)},
	{S(6), MS(400), TO_REGISTER - MS(400)},
	{S(2), S(TTL), AT_ONCE}, /* the server of etcd's leader has lost power */
	{S(5), S(4), AT_ONCE},	 /* and this member has found the new one late */
};

START_TEST(a_lease_that_ends_soon_after_a_stall)
{
	struct action renewal;

	start_registered();
	renewal = stall(stalls[_i].late);
	rig_ttl(&r, &renewal, TTL);
	ck_assert_int_eq(ends_after(stalls[_i].ends), stalls[_i].stays);
}
END_TEST

START_TEST(the_wait_counts_from_the_end_of_the_stall)
{
	struct action renewal;

	start_registered();
	renewal = stall(S(2));
	rig_other_active(&r, "other1", false, LATER_REV);
	ck_assert_int_eq(stays(0), TO_REGISTER);
	rig_pass(&r, S(600));
	rig_ttl(&r, &renewal, TTL);
	ck_assert_int_eq(stays(0), TO_REGISTER);
	ck_assert_int_eq(stays(r.now), 0);
}
END_TEST

START_TEST(after_the_loss_of_the_own_lease_the_watch_may_be_late)
{
	struct action action;

	start_registered();
	action = stall(S(5));
	rig_ttl(&r, &action, 0);
	action = rig_take(&r, ACTION_GRANT);
	rig_answer(&r, &action, OUTCOME_OK, VIEW_REV);
	ck_assert_int_eq(ends_after(S(5)), TO_REGISTER - S(5));
}
END_TEST

START_TEST(an_etcd_that_is_always_slow_does_not_prevent_a_failover)
{
	start_registered();
	for (int i = 0; i < 10; i++) {
		struct action renewal = stall(MS(2500));

		rig_ttl(&r, &renewal, TTL);
		rig_other_active(&r, "other1", false, LATER_REV);
		ck_assert((stays(0) == 0) == (i == 9));
	}
}
END_TEST

TCase *core_start_delay_case(void)
{
	TCase *tc = tcase_create("start_delay");

	tcase_add_checked_fixture(tc, NULL, stop);
	tcase_add_loop_test(tc, a_lease_that_ends_soon_after_a_start, 0, ARRAY_SIZE(starts));
	tcase_add_loop_test(tc, a_lease_that_ends_soon_after_an_outage, 0, ARRAY_SIZE(outages));
	tcase_add_loop_test(tc, an_election_just_after_a_join_or_a_restart_delays_nothing, 0, 2);
	tcase_add_test(tc, another_election_renews_the_old_leases_again);
	tcase_add_loop_test(tc, a_member_that_has_written_since_the_return_was_back, 0, 2);
	tcase_add_test(tc, the_time_without_quorum_does_not_count);
	tcase_add_test(tc, a_second_outage_begins_the_wait_anew_unless_moves_have_begun);
	tcase_add_loop_test(tc, a_lease_that_ends_soon_after_a_stall, 0, ARRAY_SIZE(stalls));
	tcase_add_test(tc, the_wait_counts_from_the_end_of_the_stall);
	tcase_add_test(tc, after_the_loss_of_the_own_lease_the_watch_may_be_late);
	tcase_add_test(tc, an_etcd_that_is_always_slow_does_not_prevent_a_failover);
	return tc;
}
