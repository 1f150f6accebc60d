/* Damaged files. test_real_cluster.c reads the files of a real etcd. */
#include "config.h"
#include "etcd/dbfile.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/dbfile_help.h"

#define PAGES 8

static char *folder;
static int fd;
static char seen[256];
static struct etcd_dbfile_info info;
static struct err err;

static void set_up(void)
{
	static const struct dbfile_change changes[] = {
		{2, "/a", "1"}, {300, "/b", ""}, {301, "/a", NULL}};
	CLEANUP(freep) char *path = NULL;

	folder = test_folder_new();
	path = file_join(folder, "db");
	dbfile_write(path, 0x1f, changes, ARRAY_SIZE(changes));
	fd = open(path, O_RDWR | O_CLOEXEC);
	ck_assert_int_ge(fd, 0);
}

static void tear_down(void)
{
	close(fd);
	test_folder_remove(folder);
}

static int on_change(const struct etcd_event *event, void *arg UNUSED, struct err *why UNUSED)
{
	size_t len = strlen(seen);

	snprintf(seen + len, sizeof(seen) - len, "%" PRId64 " %s=%s;", event->kv.mod_revision,
		event->kv.key, event->deleted ? "deleted" : event->kv.value);
	return 0;
}

static int read_all(void)
{
	seen[0] = '\0';
	return etcd_dbfile_each(fd, on_change, NULL, &err);
}

static void overwrite(off_t at, const void *bytes, size_t len)
{
	ck_assert_int_eq(pwrite(fd, bytes, len, at), (ssize_t)len);
}

START_TEST(one_torn_meta_page_does_no_harm)
{
	overwrite(_i * DBFILE_PAGE + 40, "torn", 4);
	ck_assert_int_eq(read_all(), 0);
	ck_assert_str_eq(seen, "2 /a=1;300 /b=;301 /a=deleted;");
	ck_assert_int_eq(etcd_dbfile_info(fd, &info, &err), 0);
	ck_assert_int_eq(info.revision, 301);
	ck_assert(info.n_members == 1 && info.members[0] == 0x1f);
}
END_TEST

START_TEST(a_short_file_is_refused)
{
	static const off_t sizes[] = {0, 100, DBFILE_PAGE, PAGES * DBFILE_PAGE - 1};

	ck_assert_int_eq(ftruncate(fd, sizes[_i]), 0);
	ck_assert_int_eq(etcd_dbfile_info(fd, &info, &err), -EBADMSG);
	ck_assert_ptr_nonnull(strstr(err.text, _i < 2 ? "not an etcd snapshot" : "truncated"));
}
END_TEST

START_TEST(a_cycle_of_pages_ends)
{
	overwrite(4 * DBFILE_PAGE + 24, &(uint64_t){4}, 8);
	ck_assert_int_eq(read_all(), -EBADMSG);
}
END_TEST

/* The sanitizers find a read outside a page. */
START_TEST(any_byte_may_be_damaged)
{
	unsigned refused = 0;

	for (off_t at = 2 * DBFILE_PAGE; at < PAGES * DBFILE_PAGE; at++) {
		unsigned char byte, changed;

		if (at % DBFILE_PAGE >= 560)
			continue;
		ck_assert_int_eq(pread(fd, &byte, 1, at), 1);
		changed = byte ^ (_i ? 0x0f : 0xff);
		overwrite(at, &changed, 1);
		refused += etcd_dbfile_info(fd, &info, &err) == -EBADMSG;
		refused += read_all() == -EBADMSG;
		overwrite(at, &byte, 1);
	}
	ck_assert_uint_gt(refused, 200);
	ck_assert_int_eq(read_all(), 0);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("etcd/dbfile");
	TCase *t = tcase_create("dbfile");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, one_torn_meta_page_does_no_harm, 0, 2);
	tcase_add_loop_test(t, a_short_file_is_refused, 0, 4);
	tcase_add_test(t, a_cycle_of_pages_ends);
	tcase_add_loop_test(t, any_byte_may_be_damaged, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
