#include "config.h"

#include <stdlib.h>

#include "base/mem.h"
#include "hardware/outcomes.h"
#include "tests/lib/suite.h"

static struct outcomes *outcomes;
static struct outcome_verdict verdict;
static usec_t now;

static void setup(void)
{
	outcomes = outcomes_new(&(struct hash_key){1, 2});
	now = USEC_PER_SEC;
}

static void teardown(void)
{
	outcomes_free(outcomes);
}

static void request(int first, int last, const char *error)
{
	for (int i = first; i <= last; i++) {
		CLEANUP(freep) char *node = xasprintf("n%d", i);

		outcomes_note_request(outcomes, node, error, 7, now);
	}
}

static void consoles(int first, int last, enum outcome_console console)
{
	for (int i = first; i <= last; i++) {
		CLEANUP(freep) char *node = xasprintf("n%d", i);

		outcomes_note_console(outcomes, node, console, now);
	}
}

static void lose_consoles(int first, int last)
{
	consoles(first, last, OUTCOME_CONSOLE_DOWN);
	now += OUTCOMES_CONNECT;
	consoles(first, last, OUTCOME_CONSOLE_DOWN);
}

/* These nodes have worked once, and have no outcome at present. */
static void worked(int first, int last)
{
	consoles(first, last, OUTCOME_CONSOLE_CONNECTED);
	consoles(first, last, OUTCOME_NO_CONSOLE);
}

static bool is_failing(void)
{
	outcomes_judge(outcomes, now, &verdict);
	return verdict.failing;
}

static const struct {
	int nodes, tried, failed;
	bool failing;
} cases[] = {
	{1, 1, 1, false},
	{2, 2, 2, true},
	{4, 2, 2, false},
	{100, 7, 7, false},
	{100, 8, 8, true},
	{100, 100, 50, false},
	{100, 100, 51, true},
};

START_TEST(most_of_the_tried_nodes_have_to_fail_and_more_than_a_few)
{
	consoles(1, cases[_i].nodes, OUTCOME_NO_CONSOLE);
	request(1, cases[_i].tried, NULL);
	for (int again = 0; again < 10; again++)
		request(1, cases[_i].failed, "timeout");
	ck_assert_int_eq(is_failing(), cases[_i].failing);
	ck_assert_int_eq((int)verdict.requested, cases[_i].tried);
	ck_assert_int_eq((int)verdict.failed, cases[_i].failed);
}
END_TEST

START_TEST(open_consoles_excuse_a_dead_chassis_but_no_dead_resolver)
{
	worked(1, 12);
	consoles(1, 12, OUTCOME_CONSOLE_DOWN);
	consoles(13, 100, OUTCOME_CONSOLE_CONNECTED);
	request(1, 12, "timeout");
	ck_assert(!is_failing());
	request(13, 24, "Temporary failure in name resolution");
	ck_assert(is_failing());
}
END_TEST

START_TEST(consoles_get_time_to_connect)
{
	consoles(1, 1500, OUTCOME_CONSOLE_CONNECTED);
	consoles(501, 1500, OUTCOME_CONSOLE_DOWN);
	now += OUTCOMES_CONNECT;
	ck_assert(!is_failing());
	consoles(501, 1500, OUTCOME_CONSOLE_DOWN);
	ck_assert(is_failing());
	ck_assert_uint_eq(verdict.consoles, 1500);
	ck_assert_uint_eq(verdict.consoles_down, 1000);
	ck_assert_str_eq(verdict.error, "console disconnected");
}
END_TEST

START_TEST(it_ends_with_a_request_a_console_or_time)
{
	worked(1, 10);
	consoles(1, 10, OUTCOME_CONSOLE_DOWN);
	request(1, 10, "timeout");
	now += OUTCOMES_WINDOW - 1;
	ck_assert(is_failing());
	if (_i == 0)
		request(1, 5, NULL);
	if (_i == 1)
		consoles(1, 5, OUTCOME_CONSOLE_CONNECTED);
	if (_i == 2)
		now++;
	ck_assert(!is_failing());
	ck_assert_int_eq(outcomes_find(outcomes, "n1", NULL), _i != 2);
}
END_TEST

START_TEST(a_login_that_may_be_older_than_the_failure_does_not_end_it)
{
	const bool polled_between = _i;

	worked(1, 2);
	consoles(1, 2, OUTCOME_CONSOLE_DOWN);
	now += USEC_PER_SEC;
	request(1, 2, "Temporary failure in name resolution");
	now += USEC_PER_SEC;
	if (polled_between)
		consoles(1, 2, OUTCOME_CONSOLE_DOWN);
	now += USEC_PER_SEC;
	consoles(1, 2, OUTCOME_CONSOLE_CONNECTED);
	ck_assert_int_eq(is_failing(), !polled_between);
}
END_TEST

START_TEST(a_few_dead_nodes_are_named)
{
	consoles(1, 300, OUTCOME_CONSOLE_CONNECTED);
	consoles(41, 52, OUTCOME_CONSOLE_DOWN);
	now += OUTCOMES_CONNECT;
	consoles(41, 52, OUTCOME_CONSOLE_DOWN);
	request(7, 7, "Bad Credentials");
	ck_assert(!is_failing() && verdict.consoles == 300 && verdict.consoles_down == 12);
	ck_assert_str_eq(verdict.down_nodes, "n[41:52]");
	ck_assert_str_eq(verdict.failed_nodes, "n7");
}
END_TEST

START_TEST(a_new_login_is_dated_between_two_visits)
{
	struct outcome_login login = {0};

	outcome_login_note(&login, 1, 100);
	outcome_login_note(&login, 1, 105);
	ck_assert_int_eq(login.changed_after, 0);
	outcome_login_note(&login, 2, 110);
	outcome_login_note(&login, 2, 115);
	ck_assert(login.changed_after == 105 && login.changed_before == 110);
	outcome_login_note(&login, 2, 50);
	ck_assert_int_eq(login.changed_after, 0);
}
END_TEST

START_TEST(the_example_stays_while_it_holds)
{
	worked(1, 10);
	request(3, 10, "timeout");
	ck_assert(is_failing());
	request(1, 2, "bad credentials");
	ck_assert(is_failing());
	ck_assert_str_eq(verdict.node, "n3");
	request(3, 3, NULL);
	ck_assert(is_failing());
	ck_assert_str_eq(verdict.error, "bad credentials");
}
END_TEST

/* arg: the highest number for which it is true. */
static bool is_up_to(const char *node, void *arg)
{
	return strtol(node + 1, NULL, 10) <= *(int *)arg;
}

static void restart(void)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(1 << 20);
	const uint64_t digest = outcomes_digest(outcomes);
	const int64_t seen_at = outcomes_logins_seen_at(outcomes);

	ck_assert_int_eq(buf_str(&text, "\n1 1\tn9\tshort\n1 1 0 0 0 0 0 0 0\tn9\n"), 0);
	ck_assert_int_eq(outcomes_print(outcomes, &text), 0);
	teardown();
	setup();
	outcomes_parse(outcomes, text.data, seen_at, now);
	ck_assert(outcomes_digest(outcomes) == digest);
}

START_TEST(nodes_that_have_left_are_forgotten)
{
	int last = 2;

	request(1, 20, NULL);
	lose_consoles(3, 20);
	request(3, 20, "timeout");
	ck_assert(is_failing());
	outcomes_prune(outcomes, is_up_to, &last);
	ck_assert(!is_failing() && verdict.requested == 2 && !verdict.failed && !verdict.consoles);
	ck_assert_str_eq(verdict.down_nodes, "");
}
END_TEST

START_TEST(a_dark_rack_that_arrives_is_named_but_fails_no_member)
{
	int last = 2;

	request(1, 20, NULL);
	outcomes_prune(outcomes, is_up_to, &last);
	lose_consoles(3, 20);
	request(3, 20, "timeout");
	if (_i)
		restart();
	ck_assert(!is_failing());
	ck_assert_str_eq(verdict.down_nodes, "n[3:20]");
	ck_assert_str_eq(verdict.failed_nodes, "n[3:20]");
}
END_TEST

START_TEST(the_example_is_a_node_that_has_worked)
{
	request(1, 1, "timeout");
	worked(2, 4);
	lose_consoles(2, 4);
	ck_assert(is_failing());
	ck_assert_str_eq(verdict.node, "n2");
}
END_TEST

START_TEST(the_return_of_a_network_ends_only_earlier_failures)
{
	const bool earlier = _i;
	usec_t at = now;

	worked(1, 2);
	now++;
	lose_consoles(1, 2);
	request(1, 2, "timeout");
	if (earlier)
		at = ++now;
	outcomes_note_return(outcomes, "n1", at);
	outcomes_note_return(outcomes, "n2", at);
	ck_assert(is_failing() != earlier && verdict.consoles_down == 2);
	now += OUTCOMES_WINDOW;
	consoles(1, 2, OUTCOME_CONSOLE_DOWN);
	outcomes_note_return(outcomes, "n1", at);
	outcomes_note_return(outcomes, "n2", at);
	ck_assert_msg(is_failing(), "the consoles have had their time");
}
END_TEST

START_TEST(a_bmc_that_answers_gives_its_console_time_once)
{
	lose_consoles(1, 4);
	request(1, 4, NULL);
	ck_assert(!is_failing() && verdict.consoles_down == 4);
	now += OUTCOMES_WINDOW;
	consoles(1, 4, OUTCOME_CONSOLE_DOWN);
	request(1, 4, NULL);
	ck_assert(is_failing());
}
END_TEST

START_TEST(a_failure_keeps_its_login)
{
	request(1, 1, "Bad Credentials");
	request(2, 2, NULL);
	restart();
	ck_assert_uint_eq(outcomes_failed_login(outcomes, "n1"), 7);
	ck_assert_uint_eq(outcomes_failed_login(outcomes, "n2"), 0);
	outcomes_forget_request(outcomes, "n1");
	ck_assert(!is_failing() && !verdict.failed && !outcomes_failed_login(outcomes, "n1"));
}
END_TEST

START_TEST(the_verdict_of_release_0_9_0_stands)
{
	char text[] = " 1 1 0 0 0 0 0 0 0\tn1\ttimeout\n 0 0 0 1 0 0 0 0 0\tn2\t\n";

	outcomes_parse(outcomes, text, 0, now);
	ck_assert(is_failing() && verdict.failed == 1 && verdict.consoles_down == 1);
}
END_TEST

START_TEST(the_verdict_outlasts_a_restart)
{
	const bool failing = _i;
	struct outcome_login *login;
	enum outcome_console console;

	worked(1, 10);
	consoles(11, failing ? 12 : 30, OUTCOME_CONSOLE_CONNECTED);
	lose_consoles(1, 10);
	request(1, 1, "Bad\tCredentials");
	outcome_login_note(outcomes_login(outcomes, "n1"), 1, 100);
	restart();
	consoles(1, 10, OUTCOME_CONSOLE_DOWN);
	ck_assert(is_failing() == failing && verdict.consoles_down == 10 && verdict.failed == 1);
	ck_assert_str_eq(verdict.error, failing ? "Bad\tCredentials" : "");
	ck_assert(outcomes_find(outcomes, "n11", &console) && console == OUTCOME_CONSOLE_UNKNOWN);
	login = outcomes_login(outcomes, "n1");
	outcome_login_note(login, 2, 200);
	ck_assert_msg(login->changed_after == 100, "a change in between is noticed");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("hardware/outcomes");
	TCase *t = tcase_create("outcomes");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(
		t, most_of_the_tried_nodes_have_to_fail_and_more_than_a_few, 0, ARRAY_SIZE(cases));
	tcase_add_test(t, open_consoles_excuse_a_dead_chassis_but_no_dead_resolver);
	tcase_add_test(t, consoles_get_time_to_connect);
	tcase_add_loop_test(t, it_ends_with_a_request_a_console_or_time, 0, 3);
	tcase_add_loop_test(t, a_login_that_may_be_older_than_the_failure_does_not_end_it, 0, 2);
	tcase_add_test(t, a_few_dead_nodes_are_named);
	tcase_add_test(t, a_new_login_is_dated_between_two_visits);
	tcase_add_test(t, the_example_stays_while_it_holds);
	tcase_add_test(t, nodes_that_have_left_are_forgotten);
	tcase_add_loop_test(t, a_dark_rack_that_arrives_is_named_but_fails_no_member, 0, 2);
	tcase_add_test(t, the_example_is_a_node_that_has_worked);
	tcase_add_loop_test(t, the_return_of_a_network_ends_only_earlier_failures, 0, 2);
	tcase_add_test(t, a_bmc_that_answers_gives_its_console_time_once);
	tcase_add_test(t, a_failure_keeps_its_login);
	tcase_add_test(t, the_verdict_of_release_0_9_0_stands);
	tcase_add_loop_test(t, the_verdict_outlasts_a_restart, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
