#include "config.h"
#include "cluster/host_trouble.h"

#include "supervisor/status.h"
#include "tests/lib/suite.h"

static const struct supervisor_status fails = {
	.state = SUPERVISOR_STARTING, .why = "the disk is full"};
static struct host_trouble trouble;

static const char *after(const struct supervisor_status *process, int seconds)
{
	host_trouble_update(&trouble, process, seconds * USEC_PER_SEC);
	return trouble.text;
}

static struct supervisor_status runs_since(int seconds)
{
	return (struct supervisor_status){
		.state = SUPERVISOR_RUNNING, .why = "", .since = seconds * USEC_PER_SEC};
}

START_TEST(an_etcd_that_ends_again_and_again_is_told_all_the_time)
{
	trouble = (struct host_trouble){.since = 0};
	for (int now = 100; now < 200; now += 10) {
		const struct supervisor_status runs = runs_since(now + 5);

		ck_assert_str_eq(after(&fails, now), now == 100 ? "" : "the disk is full");
		ck_assert_str_eq(after(&runs, now + 6), now == 100 ? "" : "the disk is full");
	}
	const struct supervisor_status runs = runs_since(200);

	ck_assert_str_eq(after(&runs, 214), "the disk is full");
	ck_assert_str_eq(after(&runs, 215), "");
	ck_assert_str_eq(after(&fails, 216), "");
}
END_TEST

START_TEST(a_start_is_no_trouble)
{
	const struct supervisor_status stopped = {.state = SUPERVISOR_STOPPED, .why = ""};
	const struct supervisor_status runs = runs_since(103);

	trouble = (struct host_trouble){.since = 0};
	ck_assert_str_eq(after(&fails, 100), "");
	ck_assert_str_eq(after(&fails, 102), "");
	ck_assert_str_eq(after(&runs, 110), "");
	ck_assert_str_eq(after(&runs, 120), "");
	ck_assert_str_eq(after(&fails, 121), "");
	ck_assert_str_eq(after(&fails, 126), "the disk is full");
	ck_assert_str_eq(after(&stopped, 127), "");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("cluster: what keeps etcd from running");
	TCase *t = tcase_create("trouble");

	tcase_add_test(t, an_etcd_that_ends_again_and_again_is_told_all_the_time);
	tcase_add_test(t, a_start_is_no_trouble);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(make_suite)
