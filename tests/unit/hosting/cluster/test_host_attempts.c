#include "config.h"
#include "cluster/host_attempts.h"

#include <string.h>

#include "tests/lib/suite.h"

#define SEC USEC_PER_SEC

static struct host_attempts attempts;
static struct supervisor_status process;
static uint64_t id;
static usec_t now;

static void set_up(void)
{
	attempts = (struct host_attempts){0};
	process = (struct supervisor_status){.state = SUPERVISOR_STOPPED, .why = ""};
	now = 1000 * SEC;
}

/* A new member runs for that time. */
static void join(usec_t time)
{
	process.state = SUPERVISOR_RUNNING;
	process.why = "";
	process.since = now;
	host_attempts_update(&attempts, ++id, &process, now);
	now += time;
	host_attempts_update(&attempts, id, &process, now);
}

/* Returns the pause that follows, in seconds. */
static int fail_with(const char *why)
{
	int seconds = 0;

	process.state = *why ? SUPERVISOR_FAILED : SUPERVISOR_RUNNING;
	process.why = why;
	host_attempts_update(&attempts, 0, &process, now);
	for (struct host_attempts later = attempts; *later.paused;)
		host_attempts_update(&later, 0, &process, now + ++seconds * SEC);
	return seconds;
}

START_TEST(the_pause_doubles_up_to_an_hour)
{
	static const int pauses[] = {0, 15, 30, 60, 120, 240, 480, 960, 1920};

	for (size_t i = 0; i < 70; i++) {
		int pause;

		join(SEC);
		pause = fail_with("etcd ended with status 2: unknown field");
		ck_assert_int_eq(pause, i < ARRAY_SIZE(pauses) ? pauses[i] : 3600);
		now += pause * SEC;
	}
	ck_assert_ptr_nonnull(strstr(attempts.paused, "failed to join 70 times"));
	ck_assert_ptr_nonnull(strstr(attempts.paused, "status 2: unknown field"));
}
END_TEST

START_TEST(a_removal_by_the_leader_counts_too)
{
	join(60 * SEC);
	ck_assert_int_eq(fail_with(""), 0);
	join(60 * SEC);
	ck_assert_int_eq(fail_with(""), 15);
	ck_assert_ptr_nonnull(strstr(attempts.paused, "it was removed"));
}
END_TEST

START_TEST(a_stable_member_or_another_program_ends_the_series)
{
	for (int i = 0; i < 3; i++) {
		join(SEC);
		now += fail_with("panic") * SEC;
	}
	if (_i)
		process.programs = (struct etcd_programs){{"3.5.16"}, 1};
	else
		join(ATTEMPTS_STABLE);
	ck_assert_int_eq(fail_with("panic"), 0);
	join(SEC);
	ck_assert_int_eq(fail_with("panic"), 0);
}
END_TEST

START_TEST(data_are_proven_later_after_a_failure)
{
	join(ATTEMPTS_PROVEN - 1);
	ck_assert(!host_attempts_proven(&attempts, &process, now));
	ck_assert(host_attempts_proven(&attempts, &process, now + 1));
	fail_with("panic");
	join(ATTEMPTS_STABLE - 1);
	ck_assert(!host_attempts_proven(&attempts, &process, now));
	ck_assert(host_attempts_proven(&attempts, &process, now + 1));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/host_attempts");
	TCase *t = tcase_create("attempts");

	tcase_add_checked_fixture(t, set_up, NULL);
	tcase_add_test(t, the_pause_doubles_up_to_an_hour);
	tcase_add_test(t, a_removal_by_the_leader_counts_too);
	tcase_add_loop_test(t, a_stable_member_or_another_program_ends_the_series, 0, 2);
	tcase_add_test(t, data_are_proven_later_after_a_failure);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
