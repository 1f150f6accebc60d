/*
 * The names of snapshots, and which of them are kept.
 */
#include "config.h"
#include "peers/snapshot_list.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "tests/lib/suite.h"

#define DAY   (86400 * USEC_PER_SEC)
#define YEARS (5000 * DAY)
#define NOW   (INT64_C(1797997512) * USEC_PER_SEC) /* 20261223-034512 */

static char path[32];
static int folder;

static void set_up(void)
{
	snprintf(path, sizeof(path), "/tmp/test_snapshots.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(path));
	folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void tear_down(void)
{
	close(folder);
	ck_assert_int_eq(file_remove_folder(path, NULL), 0);
}

static char *name_of(const char *by, usec_t age, const char *suffix)
{
	char stamp[NUM_STAMP_MAX];

	return xasprintf("%s@%s-r7%s", by, num_format_stamp(NOW - age, stamp), suffix);
}

/* The clock of this server says `now`. */
static void arrives_at(usec_t now, const char *by, usec_t age, const char *suffix)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = now / USEC_PER_SEC}};
	CLEANUP(freep) char *name = name_of(by, age, suffix);

	snapshot_list_set_back(folder, now);
	close(openat(folder, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	ck_assert_int_eq(utimensat(folder, name, times, 0), 0);
	snapshot_list_prune(folder, name, now);
}

static void arrives(const char *by, usec_t age, const char *suffix)
{
	arrives_at(NOW, by, age, suffix);
}

/* This server makes one while its clock is so much ahead of NOW. */
static void make_at(usec_t ahead, const char *suffix)
{
	arrives_at(NOW + ahead, "mgt1", -ahead, suffix);
}

static time_t modified(usec_t ahead)
{
	CLEANUP(freep) char *name = name_of("mgt1", -ahead, "");
	struct stat st;

	ck_assert_int_eq(fstatat(folder, name, &st, 0), 0);
	return st.st_mtime;
}

static bool is_kept(const char *by, usec_t age, const char *suffix)
{
	CLEANUP(freep) char *name = name_of(by, age, suffix);

	return faccessat(folder, name, F_OK, 0) == 0;
}

START_TEST(a_name_has_the_time_and_the_revision)
{
	static const char *const others[] = {"", "@", "snap.db", "mgt1@20261223-034512",
		"mgt1@20261223-034512-r", "mgt1@20260231-034512-r1", "mgt1@2026123-034512-r1",
		"mgt1@19691223-034512-r1", "mgt1@20261223-034512-r99999999999999999999"};
	struct snapshot_name name;

	ck_assert(snapshot_name_parse("mgt1@20261223-034512-r4711", &name));
	ck_assert(name.at == NOW && name.revision == 4711 && !name.manual);
	ck_assert(
		snapshot_name_parse("mgt-manual@20261223-034512-r1-manual", &name) && name.manual);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		ck_assert_msg(!snapshot_name_parse(others[i], &name), "%s", others[i]);
}
END_TEST

static void put_sized(const char *name)
{
	int fd = openat(folder, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	ck_assert(ftruncate(fd, 100) == 0 && close(fd) == 0);
}

START_TEST(the_oldest_give_way_when_all_are_too_large)
{
	CLEANUP(freep) char *made = name_of("mgt1", 0, "");
	CLEANUP(freep) char *oldest = name_of("mgt2", 3 * DAY, "");
	CLEANUP(json_freep) json *removed = json_new_array();

	put_sized("snap.db");
	for (int days = 0; days < 4; days++) {
		CLEANUP(freep) char *daily = name_of(days ? "mgt2" : "mgt1", days * DAY, "");
		CLEANUP(freep) char *manual = name_of("mgt3", days * DAY, SNAPSHOT_MANUAL);

		put_sized(daily);
		put_sized(manual);
	}
	snapshot_list_limit(folder, made, 800, NOW, removed);
	ck_assert(is_kept("mgt2", 3 * DAY, ""));
	snapshot_list_limit(folder, made, 600, NOW, removed);
	ck_assert_uint_eq(json_count(removed), 2);
	ck_assert_str_eq(json_text(json_first(removed)), oldest);
	ck_assert(!is_kept("mgt2", 2 * DAY, "") && is_kept("mgt3", 3 * DAY, SNAPSHOT_MANUAL));
	snapshot_list_limit(folder, made, 0, NOW, removed);
	ck_assert(!is_kept("mgt3", 2 * DAY, SNAPSHOT_MANUAL));
	ck_assert(is_kept("mgt2", DAY, "") && is_kept("mgt3", DAY, SNAPSHOT_MANUAL));
	ck_assert_int_eq(faccessat(folder, "snap.db", F_OK, 0), 0);
}
END_TEST

START_TEST(manual_snapshots_push_out_no_others)
{
	arrives("mgt1", 30 * DAY, SNAPSHOT_MANUAL);
	for (usec_t age = 2 * DAY; age >= 0; age -= DAY)
		arrives("mgt1", age, "");
	for (usec_t age = 20 * USEC_PER_SEC; age > 0; age -= USEC_PER_SEC)
		arrives("mgt1", age, SNAPSHOT_MANUAL);
	ck_assert(is_kept("mgt1", 2 * DAY, "") && is_kept("mgt1", 30 * DAY, SNAPSHOT_MANUAL));
	ck_assert(is_kept("mgt1", 20 * USEC_PER_SEC, SNAPSHOT_MANUAL));
}
END_TEST

START_TEST(three_manual_snapshots_are_kept_beyond_a_week)
{
	for (usec_t age = 11 * DAY; age >= 5 * DAY; age -= DAY)
		arrives("mgt1", age, SNAPSHOT_MANUAL);
	for (usec_t age = 11 * DAY; age >= 5 * DAY; age -= DAY)
		ck_assert(is_kept("mgt1", age, SNAPSHOT_MANUAL) == (age < 10 * DAY));
}
END_TEST

START_TEST(the_oldest_daily_one_is_that_with_the_oldest_name)
{
	arrives("mgt1-b", 9 * DAY, "");
	arrives("mgt1", DAY, "");
	arrives("mgt1", 2 * DAY, "");
	arrives("mgt1", 3 * DAY, "");
	arrives("mgt1", 0, "");
	ck_assert(is_kept("mgt1", DAY, "") && is_kept("mgt1", 2 * DAY, ""));
	ck_assert(!is_kept("mgt1", 3 * DAY, "") && is_kept("mgt1-b", 9 * DAY, ""));
	/* the clock was set back */
	arrives("mgt1", 400 * DAY, "");
	ck_assert(is_kept("mgt1", 400 * DAY, ""));
}
END_TEST

static const usec_t wrong_clocks[] = {YEARS, -YEARS};

START_TEST(a_daily_one_of_a_wrong_clock_is_pruned_and_never_the_latest_file)
{
	const usec_t wrong = wrong_clocks[_i];

	make_at(-DAY, "");
	make_at(wrong, "");
	ck_assert_int_gt(modified(wrong), modified(-DAY));
	make_at(0, "");
	ck_assert_int_gt(modified(0), modified(wrong));
	make_at(DAY, "");
	make_at(2 * DAY, "");
	ck_assert(!is_kept("mgt1", -wrong, "") && is_kept("mgt1", 0, ""));
}
END_TEST

START_TEST(a_wrong_clock_removes_no_manual_one_of_the_last_week)
{
	const usec_t wrong = wrong_clocks[_i];

	for (int days = -6; days < 0; days++)
		make_at(days * DAY, SNAPSHOT_MANUAL);
	make_at(wrong, "");
	make_at(wrong + DAY / 2, SNAPSHOT_MANUAL);
	make_at(0, SNAPSHOT_MANUAL);
	/* The next boot has the same wrong clock, which has run on meanwhile. */
	make_at(wrong + 2 * DAY, "");
	for (int days = 0; days <= 6; days++)
		ck_assert(is_kept("mgt1", days * DAY, SNAPSHOT_MANUAL));
	for (int days = 1; days <= 11; days++)
		make_at(days * DAY, SNAPSHOT_MANUAL);
	ck_assert(!is_kept("mgt1", -wrong - DAY / 2, SNAPSHOT_MANUAL));
}
END_TEST

START_TEST(the_list_has_those_of_the_future_last)
{
	static const struct snapshot_name sorted[] = {{.at = NOW + 60 * USEC_PER_SEC},
		{.at = NOW, .revision = 2}, {.at = NOW, .revision = 1}, {.at = NOW - YEARS},
		{.at = NOW + YEARS}, {.at = NOW + DAY}, {.at = NOW + 61 * USEC_PER_SEC}};

	for (size_t i = 1; i < ARRAY_SIZE(sorted); i++) {
		ck_assert_int_lt(snapshot_name_compare(&sorted[i - 1], &sorted[i], NOW), 0);
		ck_assert_int_gt(snapshot_name_compare(&sorted[i], &sorted[i - 1], NOW), 0);
	}
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("peers/snapshot_list");
	TCase *t = tcase_create("snapshots");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_name_has_the_time_and_the_revision);
	tcase_add_test(t, the_oldest_give_way_when_all_are_too_large);
	tcase_add_test(t, manual_snapshots_push_out_no_others);
	tcase_add_test(t, three_manual_snapshots_are_kept_beyond_a_week);
	tcase_add_test(t, the_oldest_daily_one_is_that_with_the_oldest_name);
	tcase_add_loop_test(t, a_daily_one_of_a_wrong_clock_is_pruned_and_never_the_latest_file, 0,
		ARRAY_SIZE(wrong_clocks));
	tcase_add_loop_test(t, a_wrong_clock_removes_no_manual_one_of_the_last_week, 0,
		ARRAY_SIZE(wrong_clocks));
	tcase_add_test(t, the_list_has_those_of_the_future_last);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
