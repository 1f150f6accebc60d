#include "config.h"
#include "rescue/rescue_plan.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/writes.h"
#include "record/etcd_records.h"
#include "trust/bundle.h"
#include "tests/lib/suite.h"

static char folder[] = "/tmp/rescue-XXXXXX";
static const struct bundle collective = {.id = (char[]){"1f2e"}, .epoch = 3};

static int remove_one(
	const char *path, const struct stat *st UNUSED, int type UNUSED, struct FTW *at UNUSED)
{
	return remove(path);
}

static void make_folder(const char *name)
{
	CLEANUP(freep) char *path = file_join(folder, name);

	ck_assert_int_eq(file_make_folder(path, 0700, NULL), 0);
}

static void set_up(void)
{
	strcpy(folder + strlen(folder) - 6, "XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(folder));
	make_folder("cfg");
}

static void tear_down(void)
{
	nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void store(const struct rescue_plan *plan)
{
	CLEANUP(writes_freep) struct writes *writes = writes_new();

	rescue_plan_write(writes, plan, folder);
	ck_assert_int_eq(writes_carry_out(writes, NULL), 0);
}

START_TEST(a_plan_is_read_as_it_was_written)
{
	const struct bundle rescued = {.id = (char[]){"1f2e"}, .epoch = 700};
	const struct bundle other = {.id = (char[]){"1f2f"}, .epoch = 3};
	struct rescue_plan plan = {.collective = "1f2e",
		.from = 3,
		.epoch = 712,
		.address = "10.0.0.1",
		.file = "snapshots/mgt1@20261223-034512-r4711",
		.checked = true,
		.revision = 4711,
		.aside = "data-20261223-034513",
		.cluster_id = UINT64_MAX,
		.id = 0x1f};
	struct rescue_plan got;

	ck_assert_int_eq(rescue_plan_load(&got, folder, &collective, NULL), 0);
	ck_assert_str_eq(got.file, "");
	store(&plan);
	ck_assert_int_eq(rescue_plan_load(&got, folder, &collective, NULL), 0);
	ck_assert_uint_eq(got.epoch, plan.epoch);
	ck_assert_str_eq(got.address, plan.address);
	ck_assert_str_eq(got.file, plan.file);
	ck_assert(got.checked && got.revision == 4711);
	ck_assert_str_eq(got.aside, plan.aside);
	ck_assert(got.cluster_id == plan.cluster_id && got.id == plan.id);
	/* another server was rescued meanwhile, or this one was joined to another collective */
	ck_assert_int_eq(rescue_plan_load(&got, folder, &rescued, NULL), 0);
	ck_assert_str_eq(got.file, "");
	ck_assert_int_eq(rescue_plan_load(&got, folder, &other, NULL), 0);
	ck_assert_str_eq(got.file, "");
	store(NULL);
	ck_assert_int_eq(rescue_plan_load(&got, folder, &collective, NULL), 0);
	ck_assert_str_eq(got.file, "");
}
END_TEST

#define PLACE "\"collective\":\"1f2e\",\"address\":\"10.0.0.1\",\"from\":0,"

START_TEST(a_damaged_plan_is_named)
{
	static const char *const texts[] = {"", "{}",
		"{" PLACE "\"epoch\":0,\"file\":\"a\",\"checked\":true,\"aside\":\"b\"}",
		"{" PLACE "\"epoch\":1,\"file\":\"\",\"checked\":true,\"aside\":\"b\"}",
		"{" PLACE
		"\"epoch\":1,\"file\":\"a\",\"checked\":true,\"aside\":\"b\",\"member\":\"x\"}"};
	CLEANUP(freep) char *path = file_join(folder, "cfg/rescue");
	struct rescue_plan got;
	struct err err = {""};

	ck_assert_int_eq(file_replace_unsynced(path, texts[_i], strlen(texts[_i]), 0600, NULL), 0);
	ck_assert_int_lt(rescue_plan_load(&got, folder, &collective, &err), 0);
	ck_assert_ptr_nonnull(strstr(err.text, path));
	ck_assert_str_eq(got.file, "");
}
END_TEST

START_TEST(the_record_of_a_snapshot_is_read_as_it_was_written)
{
	const struct etcd_snapshot_record record = {.name = "20261223-034512-r4711",
		.by = "mgt1",
		.copy = "mgt2",
		.at = 1797997512,
		.revision = 4711,
		.size = (uint64_t)1 << 33,
		.most_nodes = 200};
	struct etcd_snapshot_record got;
	CLEANUP(freep) char *text = etcd_snapshot_encode(&record);

	ck_assert_int_eq(etcd_snapshot_decode(&got, text, strlen(text), NULL), 0);
	ck_assert_str_eq(got.name, record.name);
	ck_assert_str_eq(got.by, record.by);
	ck_assert_str_eq(got.copy, record.copy);
	ck_assert_int_eq(got.at, record.at);
	ck_assert_int_eq(got.revision, record.revision);
	ck_assert_uint_eq(got.size, record.size);
	ck_assert_int_eq(got.most_nodes, record.most_nodes);
	ck_assert_int_lt(etcd_snapshot_decode(&got, "{}", 2, NULL), 0);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("cluster/rescue_plan");
	TCase *t = tcase_create("plan");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_plan_is_read_as_it_was_written);
	tcase_add_loop_test(t, a_damaged_plan_is_named, 0, 5);
	tcase_add_test(t, the_record_of_a_snapshot_is_read_as_it_was_written);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
