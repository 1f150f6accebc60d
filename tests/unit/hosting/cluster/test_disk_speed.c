#include "config.h"
#include "cluster/disk_speed.h"

#include "base/macros.h"
#include "base/mem.h"
#include "cluster/disk.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define MS USEC_PER_MSEC

static struct loop *loop;
static struct disk_speed *speed;
static const int
	*results;	 /* of the next measurements, in ms; 0: it fails; -1: the end of the test */
static usec_t times[16]; /* when it was measured */
static int64_t told[16];
static size_t n_times, n_told;

/* ---- the replaced measurement ---- */

static struct {
	struct loop_defer *defer;
	disk_test_fn *done;
	void *arg;
} pending;

static void on_measured(void *arg UNUSED)
{
	if (*results < 0)
		loop_stop(loop);
	else
		pending.done(*results++ * MS, pending.arg);
}

struct worker_job *disk_test_submit(
	struct worker *worker UNUSED, const char *folder, disk_test_fn *done, void *arg)
{
	ck_assert_str_eq(folder, "/data");
	times[n_times++] = loop_now(loop);
	pending.done = done;
	pending.arg = arg;
	loop_defer_schedule(pending.defer);
	return NULL;
}

/* ---- tests ---- */

static void on_changed(void *arg UNUSED)
{
	told[n_told++] = disk_speed_ms(speed);
}

static void on_end(void *arg)
{
	loop_stop(arg);
}

/* Until the results are used up, or a day has passed. */
static void measure(const int *list)
{
	struct disk_speed_config config = {.folder = "/data", .changed = on_changed};
	struct loop_timer *end;

	test_clock_leaps = true;
	results = list;
	n_times = n_told = 0;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	pending.defer = loop_defer_new(loop, on_measured, NULL);
	end = loop_timer_new(loop, "test", on_end, loop);
	loop_timer_after(end, 24 * 3600 * USEC_PER_SEC);
	config.loop = loop;
	speed = disk_speed_new(&config);
	ck_assert_int_eq(disk_speed_ms(speed), 0);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	disk_speed_free(speed);
	loop_timer_free(end);
	loop_defer_free(pending.defer);
	loop_free(loop);
}

/* Between two measurements. */
static int seconds(size_t from)
{
	return (int)((times[from + 1] - times[from] + USEC_PER_SEC / 2) / USEC_PER_SEC);
}

START_TEST(a_fast_disk_is_reported_once)
{
	measure((const int[]){3, 2, 7, -1});
	ck_assert_uint_eq(n_times, 4);
	ck_assert_int_eq(seconds(0), 15);
	ck_assert_uint_eq(n_told, 1);
	ck_assert_int_eq(told[0], 3);
}
END_TEST

START_TEST(a_busy_moment_is_not_told)
{
	measure((const int[]){900, 700, 4, -1});
	ck_assert_uint_eq(n_times, 4);
	ck_assert_int_eq(seconds(0), 3);
	ck_assert_int_eq(seconds(1), 3);
	ck_assert_uint_eq(n_told, 1);
	ck_assert_int_eq(told[0], 4);
}
END_TEST

START_TEST(a_slow_disk_is_told_until_it_is_fast)
{
	measure((const int[]){900, 200, 300, 400, 500, 0, 5, -1});
	ck_assert_uint_eq(n_times, 8);
	for (size_t i = 2; i < 7; i++)
		ck_assert_int_eq(seconds(i), 15);
	/* the best of 900 200 300, and at last the fast one */
	ck_assert_uint_eq(n_told, 2);
	ck_assert_int_eq(told[0], 200);
	ck_assert_int_eq(told[1], 5);
}
END_TEST

START_TEST(a_disk_that_becomes_slow_is_reported_within_30_seconds)
{
	measure((const int[]){3, 400, 200, 300, -1});
	ck_assert_int_eq(seconds(0) + seconds(1) + seconds(2), 21);
	ck_assert_uint_eq(n_told, 2);
	ck_assert_int_eq(told[1], 200);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("cluster: how fast the disk is");
	TCase *t = tcase_create("disk_speed");

	tcase_add_test(t, a_fast_disk_is_reported_once);
	tcase_add_test(t, a_disk_that_becomes_slow_is_reported_within_30_seconds);
	tcase_add_test(t, a_busy_moment_is_not_told);
	tcase_add_test(t, a_slow_disk_is_told_until_it_is_fast);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(make_suite)
