#include "config.h"
#include "web/metrics.h"

#include <errno.h>
#include <string.h>

#include "status/gather.h"
#include "tests/lib/suite.h"

static struct buf out = BUF_INIT(1 << 20);

static int print(struct metrics_facts *facts, const struct gather *status)
{
	int rc;

	facts->status = status;
	rc = metrics_print(facts, &out);
	facts->status = NULL;
	return rc;
}

static void teardown(void)
{
	buf_done(&out);
}

static int count(const char *text)
{
	int n = 0;

	for (const char *at = buf_cstr(&out); (at = strstr(at, text)); at++)
		n++;
	return n;
}

START_TEST(labels_are_escaped_and_never_repeated)
{
	CLEANUP(gather_done) struct gather status = {0};

	findings_add_copy(&status.findings, "etcd", LEVEL_WARNING, "", "one", "", "");
	strcpy(findings_add_copy(&status.findings, "odd", LEVEL_NOTICE, "", "", "", "")->id,
		"a\"} 1\nb\\");
	findings_add_copy(&status.findings, "etcd", LEVEL_WARNING, "", "two", "", "");
	ck_assert_int_eq(print(&(struct metrics_facts){0}, &status), 0);
	ck_assert_int_eq(
		count("\ncollective_finding{id=\"a\\\"} 1\\nb\\\\\",level=\"notice\","), 1);
	ck_assert_int_eq(count("\ncollective_finding{id=\"etcd\","), 1);
	ck_assert_int_eq(count("\ncollective_findings{level=\"warning\"} 2\n"), 1);
}
END_TEST

START_TEST(what_is_not_known_has_no_sample)
{
	struct member_facts member = {
		.name = "mgt1", .active = true, .etcd_state = ETCD_STATE_UNKNOWN};
	const struct gather status = {
		.facts = {.name = "mgt2", .members = &member, .n_members = 1}};

	ck_assert_int_eq(print(&(struct metrics_facts){0}, &status), 0);
	ck_assert_int_eq(count("\ncollective_members{state=\"unknown\"} 1\n"), 1);
	ck_assert_int_eq(count("\ncollective_tolerated"), 0);
	ck_assert_int_eq(count("\ncollective_member_active"), 0);
	ck_assert_int_eq(count("\ncollective_member_etcd"), 0);
	ck_assert_int_eq(count("\ncollective_member_recent"), 0);
	ck_assert_int_eq(count("\ncollective_snapshot"), 0);
}
END_TEST

START_TEST(buckets_include_their_bound_and_all_below)
{
	struct metrics_facts facts = {0};

	histogram_add(&facts.writes, 5 * USEC_PER_MSEC);
	histogram_add(&facts.writes, 5 * USEC_PER_MSEC + 1);
	histogram_add(&facts.writes, 1000 * USEC_PER_SEC);
	ck_assert_int_eq(print(&facts, &(struct gather){0}), 0);
	ck_assert_int_eq(count("write_duration_seconds_bucket{le=\"0.002\"} 0\n"), 1);
	ck_assert_int_eq(count("write_duration_seconds_bucket{le=\"0.005\"} 1\n"), 1);
	ck_assert_int_eq(count("write_duration_seconds_bucket{le=\"300\"} 2\n"), 1);
	ck_assert_int_eq(count("write_duration_seconds_bucket{le=\"+Inf\"} 3\n"), 1);
	ck_assert_int_eq(count("write_duration_seconds_sum 1000.010001\n"), 1);
}
END_TEST

START_TEST(a_full_buffer_is_an_error)
{
	CLEANUP(buf_done) struct buf small = BUF_INIT(1000);

	ck_assert_int_eq(
		metrics_print(&(struct metrics_facts){.status = &(struct gather){0}}, &small),
		-EMSGSIZE);
}
END_TEST

static Suite *web_metrics_suite(void)
{
	Suite *suite = suite_create("web/metrics");
	TCase *tc = tcase_create("metrics");

	tcase_add_checked_fixture(tc, NULL, teardown);
	tcase_add_test(tc, labels_are_escaped_and_never_repeated);
	tcase_add_test(tc, what_is_not_known_has_no_sample);
	tcase_add_test(tc, buckets_include_their_bound_and_all_below);
	tcase_add_test(tc, a_full_buffer_is_an_error);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(web_metrics_suite)
