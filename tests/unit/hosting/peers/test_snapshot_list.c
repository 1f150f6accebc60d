/*
 * The names of snapshots, and which of them are kept.
 */
#include "config.h"
#include "peers/snapshot_list.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "tests/lib/suite.h"

#define DAY (86400 * USEC_PER_SEC)
#define NOW (INT64_C(1797997512) * USEC_PER_SEC) /* 20261223-034512 */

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

static void arrives(const char *by, usec_t age, const char *suffix)
{
	CLEANUP(freep) char *name = name_of(by, age, suffix);

	close(openat(folder, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	snapshot_list_prune(folder, name, NOW);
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

	put_sized("snap.db");
	for (int days = 0; days < 4; days++) {
		CLEANUP(freep) char *daily = name_of(days ? "mgt2" : "mgt1", days * DAY, "");
		CLEANUP(freep) char *manual = name_of("mgt3", days * DAY, SNAPSHOT_MANUAL);

		put_sized(daily);
		put_sized(manual);
	}
	snapshot_list_limit(folder, made, 800);
	ck_assert(is_kept("mgt2", 3 * DAY, ""));
	snapshot_list_limit(folder, made, 600);
	ck_assert(!is_kept("mgt2", 2 * DAY, "") && is_kept("mgt3", 3 * DAY, SNAPSHOT_MANUAL));
	snapshot_list_limit(folder, made, 0);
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
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
