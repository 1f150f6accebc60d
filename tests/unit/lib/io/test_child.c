#include "config.h"
#include "io/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"
#include "io/loop.h"
#include "tests/lib/suite.h"

#define WATCHDOG (20 * USEC_PER_SEC)

static struct loop *loop;
static struct loop_timer *watchdog;
static struct child *child;
static const char *on_behalf; /* child_options.program */

static struct {
	int calls, rc, status;
	char why[256];
	char output[4096];
	size_t len;
} last;

static void on_watchdog(void *arg UNUSED)
{
	ck_abort_msg("nothing happened for too long");
}

static void setup(void)
{
	struct err err = {0};

	ck_assert_int_eq(loop_new(&loop, &err), 0);
	watchdog = loop_timer_new(loop, "watchdog", on_watchdog, NULL);
	loop_timer_after(watchdog, WATCHDOG);
	memset(&last, 0, sizeof(last));
}

static void teardown(void)
{
	child_free(TAKE(child));
	loop_timer_free(watchdog);
	loop_free(loop);
	/* No process is left. */
	ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
	ck_assert_int_eq(errno, ECHILD);
}

static void on_done(const struct child_result *result, void *arg UNUSED)
{
	last.calls++;
	last.rc = result->rc;
	last.status = result->status;
	last.len = result->output_len;
	snprintf(last.why, sizeof(last.why), "%s", result->why);
	snprintf(last.output, sizeof(last.output), "%s", result->output);
	child_free(TAKE(child)); /* allowed in here */
	loop_stop(loop);
}

static void start(const char *script, const char *input, size_t max_output, usec_t timeout)
{
	const char *const argv[] = {"/bin/sh", "-c", script, NULL};
	const struct child_options options = {.argv = argv,
		.input = input,
		.input_len = input ? strlen(input) : 0,
		.program = on_behalf,
		.max_output = max_output,
		.timeout = timeout,
		.done = on_done};
	struct err err = {0};

	ck_assert_msg(child_new(&child, loop, &options, &err) == 0, "%s", err.text);
	ck_assert_int_eq(last.calls, 0);
}

static void run(void)
{
	struct err err = {0};

	ck_assert_int_eq(loop_run(loop, &err), 0);
}

static void run_script(const char *script, const char *input)
{
	start(script, input, 4000, 10 * USEC_PER_SEC);
	run();
	ck_assert_int_eq(last.calls, 1);
}

START_TEST(input_and_output_are_passed)
{
	run_script("read line; echo \"got $line\"; echo oops >&2", "a line\n");
	ck_assert_msg(last.rc == 0, "%s", last.why);
	ck_assert_int_eq(last.status, 0);
	ck_assert_str_eq(last.output, "got a line\noops\n");
}
END_TEST

START_TEST(a_nonzero_status_is_reported)
{
	run_script("exit 7", NULL);
	ck_assert_int_eq(last.rc, -ECHILD);
	ck_assert_int_eq(last.status, 7);
	ck_assert_str_eq(last.why, "/bin/sh exited with status 7");
}
END_TEST

START_TEST(a_signal_is_reported)
{
	run_script("kill -USR1 $$", NULL);
	ck_assert_int_eq(last.rc, -ECHILD);
	ck_assert_int_eq(last.status, -1);
	ck_assert_ptr_nonnull(strstr(last.why, "signal 10"));
}
END_TEST

/* The kernel's errors for these scripts are misleading. */
static const struct {
	const char *script, *why;
} broken[] = {
	{"#!/no/such/interpreter -x\n",
		"the interpreter in its #! line does not exist: /no/such/interpreter -x"},
	{"#!/bin/sh\r\necho hello\r\n", "its first line has a Windows line ending: sed -i"},
	{"echo hello\n", "it is not a program; a script must begin with #! and its interpreter"},
};

START_TEST(a_script_that_cannot_run_has_an_explanation)
{
	char path[] = "/tmp/child-script.XXXXXX";
	const char *const argv[] = {path, NULL};
	const struct child_options options = {
		.argv = argv, .max_output = 10, .timeout = USEC_PER_SEC, .done = on_done};
	size_t len = strlen(broken[_i].script);
	int fd = mkstemp(path);
	struct err err = {0};

	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(write(fd, broken[_i].script, len), (ssize_t)len);
	ck_assert_int_eq(fchmod(fd, 0700), 0);
	ck_assert_int_eq(close(fd), 0);
	ck_assert_int_eq(child_new(&child, loop, &options, &err), 0);
	run();
	ck_assert_int_eq(unlink(path), 0);
	ck_assert_int_eq(last.rc, -ENOEXEC);
	ck_assert_msg(strstr(last.why, broken[_i].why), "%s", last.why);
}
END_TEST

START_TEST(a_missing_program_is_reported_from_the_loop)
{
	const char *const argv[] = {"/no/such/program", NULL};
	const struct child_options options = {
		.argv = argv, .max_output = 10, .timeout = USEC_PER_SEC, .done = on_done};
	struct err err = {0};

	ck_assert_int_eq(child_new(&child, loop, &options, &err), 0);
	run();
	ck_assert_int_eq(last.rc, -ENOEXEC);
	ck_assert_int_eq(last.status, -1);
	ck_assert_str_eq(last.why, "cannot run /no/such/program: No such file or directory");
}
END_TEST

START_TEST(the_whole_group_ends_at_the_deadline)
{
	static const char *const scripts[] = {
		"sleep 100 & sleep 100", /* both get SIGTERM */
		"trap '' TERM; while :; do sleep 100; done",
	};
	usec_t begin = loop_now(loop);

	start(scripts[_i], NULL, 100, 50 * USEC_PER_MSEC);
	run();
	ck_assert_int_eq(last.rc, -ETIMEDOUT);
	ck_assert_ptr_nonnull(strstr(last.why, "after 50ms"));
	ck_assert_int_lt(loop_now(loop) - begin, 5 * USEC_PER_SEC);
}
END_TEST

START_TEST(processes_left_behind_do_not_delay_the_end_and_are_killed)
{
	bool gone = false;
	int64_t left;

	run_script("sleep 100 & echo $!", NULL);
	ck_assert_int_eq(last.rc, 0);
	last.output[strcspn(last.output, "\n")] = '\0';
	ck_assert_int_eq(num_i64(last.output, &left), 0);
	for (int i = 0; i < 5000 && !gone; i++) {
		char path[64], state = 0;
		FILE *f;

		/* It may stay a zombie of the process that adopted it. */
		snprintf(path, sizeof(path), "/proc/%d/stat", (int)left);
		f = fopen(path, "re");
		gone = !f || fscanf(f, "%*d (%*[^)]) %c", &state) != 1 || state == 'Z';
		if (f)
			fclose(f);
		if (!gone)
			(void)poll(NULL, 0, 1);
	}
	ck_assert(gone);
}
END_TEST

/* In pieces that are longer than max_output, and in shorter ones. */
START_TEST(the_end_of_a_long_output_is_kept)
{
	static const char *const scripts[] = {
		"printf '%01000d' 0; printf 0123456789",
		"for i in 1 2 3 4 5; do printf '%0150d' $i; sleep 0.01; done; printf 0123456789",
	};

	start(scripts[_i], NULL, 100, 10 * USEC_PER_SEC);
	run();
	ck_assert_int_eq(last.rc, 0);
	ck_assert_uint_eq(last.len, 100);
	ck_assert_str_eq(last.output + 90, "0123456789");
	ck_assert_int_eq(last.output[0], '0');
}
END_TEST

/* The started program is a helper, which can report that the other one cannot run. */
START_TEST(a_helper_reports_by_the_name_of_its_program)
{
	on_behalf = "/etc/hook";
	run_script("exit 7", NULL);
	ck_assert_str_eq(last.why, "/etc/hook exited with status 7");
	last.calls = 0;
	run_script("printf '\\15\\0\\0\\0' >&3; exit 1", NULL);
	ck_assert_int_eq(last.rc, -ENOEXEC);
	ck_assert_str_eq(last.why, "cannot run /etc/hook: Permission denied");
}
END_TEST

START_TEST(a_full_pipe_is_read_after_the_end)
{
	siginfo_t info = {0};

	/* 1031 is F_SETPIPE_SZ */
	start("exec python3 -c 'import fcntl, os; fcntl.fcntl(1, 1031, 1 << 20); "
	      "os.write(1, bytes(1 << 20))'",
		NULL, (size_t)2 << 20, 10 * USEC_PER_SEC);
	ck_assert_int_eq(waitid(P_ALL, 0, &info, WEXITED | WNOWAIT), 0);
	run();
	ck_assert_int_eq(last.rc, 0);
	ck_assert_uint_eq(last.len, (size_t)1 << 20);
}
END_TEST

START_TEST(input_that_is_not_read_is_no_error)
{
	char *input = xmalloc(1000001);

	memset(input, 'i', 1000000);
	input[1000000] = '\0';
	run_script("exec true", input);
	ck_assert_msg(last.rc == 0, "%s", last.why);
	free(input);
}
END_TEST

START_TEST(large_input_arrives_whole)
{
	char *input = xmalloc(1000001);

	memset(input, 'i', 1000000);
	input[1000000] = '\0';
	run_script("wc -c", input);
	ck_assert_ptr_nonnull(strstr(last.output, "1000000"));
	free(input);
}
END_TEST

START_TEST(no_descriptor_environment_or_ignored_signal_is_inherited)
{
	int leak = open("/dev/null", O_RDONLY); /* without close-on-exec, as libraries do */
	/* Signals 32 and 33 belong to the C library, whose posix_spawn() leaves them ignored. */
	static const char *const none[] = {
		"SigIgn:\t0000000000000000", "SigIgn:\t0000000180000000"};

	ck_assert_int_ge(leak, 0);
	setenv("SECRET", "word", 1);
	run_script("ls /proc/self/fd; echo \"secret:$SECRET\"; pwd; "
		   "grep SigIgn /proc/self/status",
		NULL);
	/* 3 is the folder that ls reads. */
	ck_assert_int_eq(strncmp(last.output, "0\n1\n2\n3\nsecret:\n/\n", 18), 0);
	ck_assert_msg(
		strstr(last.output, none[0]) || strstr(last.output, none[1]), "%s", last.output);
	close(leak);
}
END_TEST

/* The pipes then get the numbers that the program's own descriptors have. */
START_TEST(an_agent_without_standard_descriptors_can_run_programs)
{
	int saved[3];

	for (int i = 0; i < 3; i++)
		saved[i] = fcntl(i, F_DUPFD_CLOEXEC, 100);
	for (int i = 0; i < 3; i++)
		close(i);
	on_behalf = _i ? "/etc/hook" : NULL;
	run_script("read line; echo \"got $line\"; echo oops >&2", "a line\n");
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(dup2(saved[i], i), i);
	ck_assert_msg(last.rc == 0, "%s", last.why);
	ck_assert_str_eq(last.output, "got a line\noops\n");
}
END_TEST

static void on_look(void *arg)
{
	struct loop_timer *look = *(struct loop_timer **)arg;
	siginfo_t info = {0};

	if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0)
		loop_stop(loop); /* there is no process left */
	else
		loop_timer_after(look, USEC_PER_MSEC);
}

START_TEST(a_freed_child_is_killed_and_reaped_without_a_callback)
{
	struct loop_timer *look = loop_timer_new(loop, "look", on_look, &look);

	start("sleep 100", NULL, 100, 10 * USEC_PER_SEC);
	child_free(TAKE(child));
	child_free(NULL);
	loop_timer_after(look, 0);
	run();
	ck_assert_int_eq(last.calls, 0);
	loop_timer_free(look);
}
END_TEST

static Suite *io_child_suite(void)
{
	Suite *suite = suite_create("io/child");
	TCase *tc = tcase_create("child");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, input_and_output_are_passed);
	tcase_add_test(tc, a_nonzero_status_is_reported);
	tcase_add_test(tc, a_signal_is_reported);
	tcase_add_test(tc, a_missing_program_is_reported_from_the_loop);
	tcase_add_loop_test(
		tc, a_script_that_cannot_run_has_an_explanation, 0, (int)ARRAY_SIZE(broken));
	tcase_add_loop_test(tc, the_whole_group_ends_at_the_deadline, 0, 2);
	tcase_add_test(tc, processes_left_behind_do_not_delay_the_end_and_are_killed);
	tcase_add_loop_test(tc, the_end_of_a_long_output_is_kept, 0, 2);
	tcase_add_test(tc, a_helper_reports_by_the_name_of_its_program);
	tcase_add_test(tc, a_full_pipe_is_read_after_the_end);
	tcase_add_test(tc, input_that_is_not_read_is_no_error);
	tcase_add_test(tc, large_input_arrives_whole);
	tcase_add_test(tc, no_descriptor_environment_or_ignored_signal_is_inherited);
	tcase_add_loop_test(tc, an_agent_without_standard_descriptors_can_run_programs, 0, 2);
	tcase_add_test(tc, a_freed_child_is_killed_and_reaped_without_a_callback);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(io_child_suite)
