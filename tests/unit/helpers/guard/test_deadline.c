#include "config.h"
#include "guard/deadline.h"

#include <errno.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "guard/message.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define NOW (5000 * USEC_PER_SEC)

static char *folder, *path;

static void setup(void)
{
	folder = test_folder_new();
	path = file_join(folder, "deadline");
}

static void teardown(void)
{
	free(TAKE(path));
	test_folder_remove(TAKE(folder));
}

static usec_t read_again(void)
{
	struct deadline deadline;
	struct err err = {""};
	usec_t until = -1;

	ck_assert_msg(deadline_open(&deadline, path, NOW, &until, &err) == 0, "%s", err.text);
	deadline_close(&deadline);
	return until;
}

static void save(usec_t until)
{
	struct deadline deadline;
	usec_t before;

	ck_assert_int_eq(deadline_open(&deadline, path, NOW, &before, NULL), 0);
	ck_assert_int_eq(deadline_save(&deadline, until), 0);
	deadline_close(&deadline);
}

START_TEST(the_last_one_is_found_again)
{
	ck_assert_int_eq(read_again(), 0);
	save(NOW + 123456);
	ck_assert_int_eq(read_again(), NOW + 123456);
	save(NOW - 1);
	ck_assert_int_eq(read_again(), NOW - 1);
	save(0);
	ck_assert_int_eq(read_again(), 0);
}
END_TEST

START_TEST(a_second_guard_is_refused)
{
	struct deadline first, second;
	struct err err = {""};
	usec_t until;

	ck_assert_int_eq(deadline_open(&first, path, NOW, &until, &err), 0);
	ck_assert_int_eq(deadline_open(&second, path, NOW, &until, &err), -EALREADY);
	ck_assert_ptr_nonnull(strstr(err.text, "already running"));
	deadline_close(&first);
	ck_assert_int_eq(read_again(), 0);
}
END_TEST

/* CLOCK_BOOTTIME began anew, and so did all processes. */
START_TEST(one_of_another_boot_does_not_count)
{
	struct buf b = BUF_INIT(1024);

	save(NOW + 1);
	ck_assert_int_eq(file_read(path, &b, NULL), 0);
	b.data[0] = b.data[0] == '0' ? '1' : '0';
	ck_assert_int_eq(file_replace_unsynced(path, b.data, b.len, 0600, NULL), 0);
	buf_done(&b);
	ck_assert_int_eq(read_again(), 0);
}
END_TEST

/* There may have been a deadline, so it is taken for one that is due. */
START_TEST(a_damaged_one_is_due)
{
	struct buf b = BUF_INIT(1024);

	save(NOW + GUARD_FARTHEST + 1);
	ck_assert_int_eq(read_again(), NOW);
	save(NOW + 1);
	ck_assert_int_eq(file_read(path, &b, NULL), 0);
	for (size_t len = 1; len < b.len; len += 7) {
		ck_assert_int_eq(file_replace_unsynced(path, b.data, len, 0600, NULL), 0);
		ck_assert_int_eq(read_again(), NOW);
	}
	b.data[b.len - 3] = 'x';
	ck_assert_int_eq(file_replace_unsynced(path, b.data, b.len, 0600, NULL), 0);
	ck_assert_int_eq(read_again(), NOW);
	buf_done(&b);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("guard: the stored deadline");
	TCase *tcase = tcase_create("deadline");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_last_one_is_found_again);
	tcase_add_test(tcase, a_second_guard_is_refused);
	tcase_add_test(tcase, one_of_another_boot_does_not_count);
	tcase_add_test(tcase, a_damaged_one_is_due);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
