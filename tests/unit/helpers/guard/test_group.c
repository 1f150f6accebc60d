/* Control groups in place of which there are folders with a list of processes. The end-to-end tests use real ones. */
#include "config.h"
#include "guard/group.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static char *folder;
static pid_t children[3];

static void setup(void)
{
	folder = test_folder_new();
	for (size_t i = 0; i < ARRAY_SIZE(children); i++) {
		children[i] = fork();
		ck_assert_int_ge(children[i], 0);
		if (children[i] == 0) {
			for (;;)
				pause();
		}
	}
}

static void teardown(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(children); i++) {
		if (children[i] == 0)
			continue;
		(void)kill(children[i], SIGKILL);
		(void)waitpid(children[i], NULL, 0);
	}
	test_folder_remove(TAKE(folder));
}

static void list(const char *below, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Writes cgroup.procs of the folder, or of one below it. */
static void list(const char *below, const char *fmt, ...)
{
	CLEANUP(freep) char *place = xasprintf("%s/%s", folder, below);
	CLEANUP(freep) char *path = xasprintf("%s/cgroup.procs", place);
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	ck_assert_int_eq(file_make_folder(place, 0700, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), 0600, NULL), 0);
}

static bool lives(size_t child)
{
	return waitpid(children[child], NULL, WNOHANG) == 0;
}

static void wait_for_end(size_t child)
{
	int status;

	ck_assert_int_eq(waitpid(children[child], &status, 0), children[child]);
	ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	children[child] = 0;
}

START_TEST(the_processes_of_the_group_are_killed_and_no_others)
{
	list("", "%d\n%d\n", children[0], children[1]);
	ck_assert_int_eq(group_count(folder), 2);
	ck_assert_int_ge(group_kill(folder), 0);
	wait_for_end(0);
	wait_for_end(1);
	ck_assert_int_eq(group_count(folder), 0);
	ck_assert(lives(2));
}
END_TEST

/* A process that has ended does not count until its parent has heard of it. */
START_TEST(a_process_that_nobody_has_waited_for_is_gone)
{
	siginfo_t info;

	list("", "%d\n", children[0]);
	ck_assert_int_ge(group_kill(folder), 0);
	ck_assert_int_eq(waitid(P_PID, (id_t)children[0], &info, WEXITED | WNOWAIT), 0);
	ck_assert_int_eq(group_kill(folder), 0);
}
END_TEST

START_TEST(groups_below_belong_to_it)
{
	list("", "%d\n", children[0]);
	list("helper/one", "%d\n", children[1]);
	list("helper", "%s", "");
	ck_assert_int_eq(group_count(folder), 2);
	ck_assert_int_ge(group_kill(folder), 0);
	wait_for_end(0);
	wait_for_end(1);
	ck_assert(lives(2));
}
END_TEST

/* hardware.unit names a wrong folder. */
START_TEST(a_group_with_the_guard_or_the_first_process_is_refused)
{
	const pid_t forbidden[] = {1, getpid()};

	list("", "%d\n", children[0]);
	list("below", "%d\n%d\n", children[1], forbidden[_i]);
	ck_assert_int_eq(group_count(folder), -EPERM);
	ck_assert_int_eq(group_kill(folder), -EPERM);
	ck_assert(lives(0) && lives(1));
}
END_TEST

static const struct {
	const char *text;
	int rc;
} odd[] = {
	{"", 0},
	{"\n\n", 0},
	{"99999999999999999999999999999999\n", 0}, /* no process has such a number */
	{"-1\n", -EINVAL},			   /* kill() would take it for all processes */
	{"12 13\n", -EINVAL},
	{"pid: 17\n", -EINVAL},
};

START_TEST(other_lists_kill_nobody)
{
	list("", "%s", odd[_i].text);
	ck_assert_int_eq(group_count(folder), odd[_i].rc);
	ck_assert_int_eq(group_kill(folder), odd[_i].rc);
}
END_TEST

START_TEST(a_last_line_without_an_end_counts)
{
	list("", "%d\n%d", children[0], children[1]);
	ck_assert_int_eq(group_count(folder), 2);
}
END_TEST

START_TEST(what_does_not_run_is_not_there)
{
	ck_assert_int_eq(group_count(folder), -ENOENT);
	ck_assert_int_eq(group_kill("/no/such/folder"), -ENOENT);
	ck_assert_int_eq(group_count("no-such-unit-here.service"), -ENOENT);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("guard: control groups");
	TCase *tcase = tcase_create("group");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_processes_of_the_group_are_killed_and_no_others);
	tcase_add_test(tcase, a_process_that_nobody_has_waited_for_is_gone);
	tcase_add_test(tcase, groups_below_belong_to_it);
	tcase_add_loop_test(tcase, a_group_with_the_guard_or_the_first_process_is_refused, 0, 2);
	tcase_add_loop_test(tcase, other_lists_kill_nobody, 0, ARRAY_SIZE(odd));
	tcase_add_test(tcase, a_last_line_without_an_end_counts);
	tcase_add_test(tcase, what_does_not_run_is_not_there);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
