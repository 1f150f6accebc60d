/*
 * The decisions of the barrier, in virtual time.
 */
#include "config.h"

#include "barrier/rounds.h"
#include "tests/lib/suite.h"

#define TTL (6 * USEC_PER_SEC)

static const char *const others[] = {"mgt2", "mgt3"};
static struct rounds r;
static struct rounds_action action;
static struct rounds_wait waits[500];
static int64_t applied;
static usec_t now;

static void setup(void)
{
	rounds_init(&r, TTL);
	rounds_set_members(&r, others, 2);
	applied = INT64_MAX;
	now = USEC_PER_SEC;
}

static void teardown(void)
{
	rounds_done(&r);
}

static void add(unsigned i, int64_t revision)
{
	waits[i] = (struct rounds_wait){.revision = revision, .begun = now};
	rounds_add(&r, &waits[i]);
}

static void expect(enum rounds_step step)
{
	ck_assert_int_eq(rounds_next(&r, applied, now, &action), step);
}

static struct rounds_member *expect_ask(const char *name, int64_t revision)
{
	expect(ROUNDS_ASK);
	ck_assert_str_eq(action.member->name, name);
	ck_assert_int_eq(action.member->asked, revision);
	return action.member;
}

static void expect_complete(unsigned i)
{
	expect(ROUNDS_COMPLETE);
	ck_assert_ptr_eq(action.wait, &waits[i]);
}

START_TEST(waits_share_a_round)
{
	struct rounds_member *two, *three;

	add(0, 10);
	two = expect_ask("mgt2", 10);
	three = expect_ask("mgt3", 10);
	for (unsigned i = 1; i < ARRAY_SIZE(waits); i++)
		add(i, 10 + i);
	expect(ROUNDS_IDLE);
	rounds_answered(two, true, now);
	expect_ask("mgt2", 509);
	expect(ROUNDS_IDLE);
	rounds_answered(three, true, now);
	expect_complete(0);
	expect_ask("mgt3", 509);
	rounds_answered(two, true, now);
	expect(ROUNDS_IDLE);
	rounds_answered(three, true, now);
	for (unsigned i = 1; i < ARRAY_SIZE(waits); i++)
		expect_complete(i);
	add(0, 400);
	expect_complete(0);
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(action.wake, USEC_NEVER);
}
END_TEST

START_TEST(this_server_counts_too)
{
	rounds_set_members(&r, NULL, 0);
	applied = 9;
	add(0, 10);
	add(1, 11);
	expect(ROUNDS_IDLE);
	applied = 10;
	expect_complete(0);
	expect(ROUNDS_IDLE);
	now = action.wake;
	expect(ROUNDS_TIMEOUT);
	ck_assert_ptr_null(action.member);
}
END_TEST

START_TEST(a_member_is_asked_again_until_the_time_is_up)
{
	unsigned questions = 0;
	enum rounds_step step;

	add(0, 10);
	rounds_answered(expect_ask("mgt2", 10), true, now);
	while ((step = rounds_next(&r, applied, now, &action)) != ROUNDS_TIMEOUT) {
		if (step == ROUNDS_ASK) {
			questions++;
			rounds_answered(action.member, false, now);
			continue;
		}
		ck_assert_int_eq(step, ROUNDS_IDLE);
		ck_assert(action.wake > now && action.wake <= now + ROUNDS_BACKOFF_MAX);
		now = action.wake;
	}
	ck_assert_str_eq(action.member->name, "mgt3");
	ck_assert_int_eq(now, USEC_PER_SEC + TTL);
	ck_assert_uint_eq(questions, 15);
}
END_TEST

START_TEST(only_active_members_count)
{
	rounds_set_members(&r, others, 1);
	add(0, 10);
	expect_ask("mgt2", 10);
	rounds_set_members(&r, others + 1, 1);
	expect(ROUNDS_CANCEL);
	ck_assert_str_eq(action.member->name, "mgt2");
	rounds_answered(expect_ask("mgt3", 10), true, now);
	expect_complete(0);
}
END_TEST

/* Attempts of an installer: each has a new revision, and ends after a second. */
START_TEST(a_late_member_is_asked_through_etcd_and_never_passed_over)
{
	struct rounds_member *two, *three;

	add(0, 10);
	two = expect_ask("mgt2", 10);
	three = expect_ask("mgt3", 10);
	rounds_answered(two, true, now);
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(three->detour, 0);
	ck_assert_int_eq(action.wake, now + ROUNDS_DETOUR);
	now = action.wake;
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(three->detour, 10);
	ck_assert_int_eq(two->detour, 0);
	list_del(&waits[0].link);

	now += 10 * TTL;
	add(0, 11);
	rounds_answered(expect_ask("mgt2", 11), true, now);
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(three->detour, 11);
	ck_assert_int_eq(action.wake, now + TTL);
	three->confirmed = 10;
	expect(ROUNDS_IDLE);
	three->confirmed = 11;
	expect_complete(0);
}
END_TEST

START_TEST(a_member_that_has_confirmed_meanwhile_is_not_overdue)
{
	struct rounds_member *two;

	rounds_set_members(&r, others, 1);
	add(0, 10);
	two = expect_ask("mgt2", 10);
	list_del(&waits[0].link);
	rounds_answered(two, true, now + TTL / 2);
	now += 2 * TTL;
	expect(ROUNDS_IDLE);
	add(0, 11);
	expect_ask("mgt2", 11);
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(two->detour, 0);
}
END_TEST

START_TEST(the_question_of_another_member_is_not_passed_on)
{
	applied = 9;
	add(0, 10);
	waits[0].local = true;
	expect(ROUNDS_IDLE);
	applied = 10;
	expect_complete(0);
}
END_TEST

START_TEST(a_member_is_asked_only_for_the_waits_that_name_it)
{
	const char *only_two[] = {"mgt2", NULL}, *only_three[] = {"mgt3", NULL};
	struct rounds_member *three;

	add(0, 10);
	waits[0].servers = only_three;
	three = expect_ask("mgt3", 10);
	expect(ROUNDS_IDLE);
	now += ROUNDS_DETOUR;
	add(1, 11);
	waits[1].servers = only_two;
	rounds_answered(expect_ask("mgt2", 11), true, now);
	expect_complete(1);
	expect(ROUNDS_IDLE);
	ck_assert_int_eq(three->detour, 10);
}
END_TEST

START_TEST(nobody_is_asked_while_the_own_confluent_lacks_the_revision)
{
	applied = 9;
	add(0, 10);
	expect(ROUNDS_IDLE);
	ck_assert_ptr_null(rounds_late(&r, &waits[0]));
	applied = 10;
	ck_assert_ptr_eq(expect_ask("mgt2", 10), rounds_late(&r, &waits[0]));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("barrier/rounds");
	TCase *t = tcase_create("rounds");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, waits_share_a_round);
	tcase_add_test(t, this_server_counts_too);
	tcase_add_test(t, a_member_is_asked_again_until_the_time_is_up);
	tcase_add_test(t, only_active_members_count);
	tcase_add_test(t, a_late_member_is_asked_through_etcd_and_never_passed_over);
	tcase_add_test(t, a_member_that_has_confirmed_meanwhile_is_not_overdue);
	tcase_add_test(t, the_question_of_another_member_is_not_passed_on);
	tcase_add_test(t, a_member_is_asked_only_for_the_waits_that_name_it);
	tcase_add_test(t, nobody_is_asked_while_the_own_confluent_lacks_the_revision);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
