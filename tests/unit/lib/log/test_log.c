#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/loop.h"
#include "log/logsink.h"
#include "log/report.h"
#include "tests/lib/suite.h"

static char said[1024];

static void on_line(enum log_level level, const char *module, const char *text, void *arg)
{
	size_t len = strlen(said);

	(void)arg;
	snprintf(
		said + len, sizeof(said) - len, "%s %s: %s\n", log_level_name(level), module, text);
}

static void on_end(void *arg)
{
	loop_stop(arg);
}

START_TEST(a_flapping_condition_is_logged_a_few_times_and_then_its_last_state)
{
	struct loop *loop = NULL;
	struct report *report;
	struct loop_timer *end;
	struct err err = {""};

	said[0] = '\0';
	log_set_sink(on_line, NULL);
	ck_assert_msg(loop_new(&loop, &err) == 0, "%s", err.text);
	report = report_new(loop, "etcd", 100 * USEC_PER_MSEC);
	end = loop_timer_new(loop, "end", on_end, loop);
	for (int i = 0; i < 5; i++) {
		report_change(report, true, "bad");
		report_change(report, false, "good");
	}
	ck_assert_str_eq(said, "warning etcd: bad\ninfo etcd: good\n"
			       "warning etcd: bad\ninfo etcd: good\n");
	said[0] = '\0';
	loop_timer_after(end, 200 * USEC_PER_MSEC);
	ck_assert_int_eq(loop_run(loop, &err), 0);
	ck_assert_str_eq(said, "info etcd: good (5 earlier changes suppressed)\n");
	report_change(report, true, "bad");
	ck_assert_ptr_nonnull(strstr(said, "warning etcd: bad\n"));
	loop_timer_free(end);
	report_free(report);
	loop_free(loop);
	log_set_sink(NULL, NULL);
}
END_TEST

START_TEST(a_log_file_has_all_lines_at_its_end)
{
	char path[] = "/tmp/test_log.XXXXXX";
	struct buf text = BUF_INIT(1 << 16);
	struct err err = {""};
	int fd = mkstemp(path);

	ck_assert_int_ge(fd, 0);
	close(fd);
	for (int round = 0; round < 2; round++) {
		fd = logsink_open(path, &err);
		ck_assert_msg(fd >= 0, "%s", err.text);
		logsink_use(fd);
		for (int i = 0; i < 100; i++)
			log_info("test", "line %d of round %d", i, round);
	}
	logsink_close();
	ck_assert_int_eq(file_read(path, &text, &err), 0);
	ck_assert_ptr_nonnull(strstr(text.data, " info: test: line 99 of round 1\n"));
	ck_assert_int_eq(logsink_open("/nonexistent/log", &err), -ENOENT);
	logsink_discard(-1);
	ck_assert_int_eq(unlink(path), 0);
	buf_done(&text);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("log");
	TCase *t = tcase_create("floods");

	tcase_add_test(t, a_flapping_condition_is_logged_a_few_times_and_then_its_last_state);
	tcase_add_test(t, a_log_file_has_all_lines_at_its_end);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
