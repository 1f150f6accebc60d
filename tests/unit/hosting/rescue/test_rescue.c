#include "config.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "peers/sources.h"
#include "record/records.h"
#include "tests/lib/suite.h"
#include "tests/unit/hosting/rescue/rescue_world.h"

#define SNAPSHOT "snapshots/daily"
#define LONG	 (600 * USEC_PER_SEC)

#define assert_has(text, part) ck_assert_msg(strstr(text, part), "%s", text)

static void ends_well(int64_t revision)
{
	world_run(LONG);
	ck_assert_msg(w.done && w.rc == 0, "%s", w.done ? w.why.text : rescue_step(w.rescue));
	world_assert_rescued(revision);
}

static void ends_with(const char *part)
{
	world_run(LONG);
	ck_assert(w.done && w.rc < 0);
	assert_has(w.why.text, part);
}

/* It has restored the data, and its etcd fails. */
static void begin_waiting(void)
{
	w.cannot_start = "address already in use";
	world_begin(NULL);
	world_run(20 * USEC_PER_SEC);
	ck_assert(!w.done);
	ck_assert_str_eq(w.waits.text,
		"the data was restored, but etcd can't be started: address already in use");
}

START_TEST(the_database_or_a_snapshot_is_restored)
{
	world_write(SNAPSHOT, 20, NULL);
	world_begin(_i ? SNAPSHOT : NULL);
	world_run(USEC_PER_SEC);
	ck_assert_str_eq(rescue_step(w.rescue), "restoring the data");
	ends_well(_i ? 20 : WORLD_REVISION);
	ck_assert_int_eq(world_revision(SNAPSHOT), 20);
	ck_assert_uint_eq(w.recoveries, _i);
}
END_TEST

START_TEST(the_database_is_older_data_if_a_member_has_newer_ones)
{
	w.newest = WORLD_REVISION + _i;
	world_begin(NULL);
	ends_well(WORLD_REVISION);
	ck_assert_uint_eq(w.recoveries, _i);
	assert_has(w.listens, "https://10.0.0.3:");
}
END_TEST

START_TEST(older_data_stay_hidden_until_they_are_corrected_even_after_a_restart)
{
	w.newest = WORLD_REVISION + 1;
	w.cannot_recover = "no space";
	world_begin(NULL);
	world_run(60 * USEC_PER_SEC);
	assert_has(w.waits.text, "its nodes can't be disarmed: no space");
	w.newest = 0;
	world_boot();
	world_run(60 * USEC_PER_SEC);
	ck_assert(!w.done && !world_is_committed());
	assert_has(w.listens, "https://127.");
	w.cannot_recover = NULL;
	ends_well(WORLD_REVISION);
	ck_assert_uint_eq(w.recoveries, 1);
}
END_TEST

/* With _i the error outlasts the deadline. */
START_TEST(an_error_of_the_correction_is_the_answer_only_after_the_deadline)
{
	w.newest = WORLD_REVISION + 1;
	w.cannot_recover = "no leader";
	world_begin(NULL);
	world_run(20 * USEC_PER_SEC);
	assert_has(rescue_step(w.rescue), "older data, after an error: no leader");
	if (_i)
		world_run(LONG);
	ck_assert(!w.done && !world_is_committed());
	assert_has(w.listens, "https://127.");
	w.cannot_recover = NULL;
	ends_well(WORLD_REVISION);
	ck_assert_str_eq(w.waits.text,
		_i ? "the data was restored, but its nodes can't be disarmed: no leader" : "");
}
END_TEST

/* ---- sources that are refused ---- */

static const struct useless {
	int64_t revision;
	struct dbfile_change change;
	const char *refusal;
} useless[] = {
	{0, {0, "", ""}, "is an empty database"},
	{9, {0, "/c/collective", NULL}, "has no collective below /c/"},
	{9,
		{0, "/c/collective",
			"{\"id\":\"0123456789abcdef0123456789abcdef\",\"format\":1,\"founded\":1,"
			"\"by\":\"x\"}"},
		"is from another collective (0123456789abcdef"},
	{9, {0, "/c/members/mgt3", NULL}, "this server is not a member in"},
	{9, {0, "/c/members/mgt3", "{}"}, "this server is not a member in"},
};

START_TEST(a_useless_source_is_refused_before_etcd_is_stopped)
{
	const struct useless *one = &useless[_i / 2];
	const char *file = _i % 2 ? SNAPSHOT : NULL;

	world_write(file ? file : SOURCE_OWN, one->revision, &one->change);
	world_begin(file);
	ends_with(one->refusal);
	ck_assert_uint_eq(w.stops + w.steps, 0);
}
END_TEST

START_TEST(a_snapshot_from_before_a_reinstallation_is_refused)
{
	world_write(SNAPSHOT, 20, NULL);
	w.identity.key_hash[10] = 'f';
	world_begin(SNAPSHOT);
	ends_with("this server is not a member in");
}
END_TEST

/* With _i the snapshot is newer than the bundle, and has the next key for this server. */
START_TEST(a_snapshot_under_another_collective_key)
{
	CLEANUP(freep) char *wrapped = NULL;
	char id[SEAL_KEY_ID_LEN + 1];

	ck_assert_int_eq(seal_key_id(w.identity.bundle->key, id, NULL), 0);
	wrapped = xasprintf("{\"under\":\"%s\"}", _i ? id : "00000000");
	w.identity.bundle->key[0] ^= 1;
	world_write(SNAPSHOT, 20, &(struct dbfile_change){0, "/c/rekey/wrapped/1/mgt3", wrapped});
	w.identity.bundle->key[0] ^= 1;
	world_begin(SNAPSHOT);
	if (_i)
		ends_well(20);
	else
		ends_with("under a collective key that this server does not have");
}
END_TEST

START_TEST(a_link_or_a_damaged_file_is_refused_with_the_reason)
{
	static const char *const cases[][2] = {{"snapshots/link", "through a symbolic link"},
		{"elsewhere/daily", "through a symbolic link"},
		{"snapshots/twin", "is a hard link"}, {"snapshots", "is not a regular file"},
		{"snapshots/none", "No such file"}, {"snapshots/short", "is damaged (truncated)"},
		{"etcd.json", "is not an etcd snapshot or database"}};
	CLEANUP(freep) char *target = xstrdup(world_path(SNAPSHOT));

	world_write(SNAPSHOT, 20, NULL);
	world_write("snapshots/short", 20, NULL);
	ck_assert_int_eq(truncate(world_path("snapshots/short"), 3 * DBFILE_PAGE), 0);
	ck_assert_int_eq(symlink("daily", world_path("snapshots/link")), 0);
	ck_assert_int_eq(symlink("snapshots", world_path("elsewhere")), 0);
	ck_assert_int_eq(link(target, world_path("snapshots/twin")), 0);
	world_begin(cases[_i][0]);
	ends_with(cases[_i][1]);
	ck_assert_uint_eq(w.stops + w.steps, 0);
}
END_TEST

START_TEST(no_etcd_is_started_on_a_bad_restore)
{
	static const char *const reasons[] = {[RESTORE_FAILS] = "expected sha256",
		[RESTORE_EMPTY] = "is an empty database",
		[RESTORE_OLDER] = "ends at revision 49, but revision 50 was expected"};

	w.restore = (enum world_restore)_i;
	world_begin(NULL);
	ends_with(reasons[_i]);
	ck_assert_uint_eq(w.starts, 0);
	world_assert_unchanged();
	w.restore = RESTORE_WORKS;
	world_begin(NULL);
	ends_well(WORLD_REVISION);
}
END_TEST

/* ---- a rescue that waits ---- */

START_TEST(a_rescue_that_waits_goes_on_when_etcd_can_start)
{
	begin_waiting();
	assert_has(rescue_step(w.rescue), "etcd");
	if (_i)
		world_boot();
	w.cannot_start = NULL;
	ends_well(WORLD_REVISION);
}
END_TEST

START_TEST(a_rescue_that_waits_is_undone_when_it_is_not_needed)
{
	begin_waiting();
	if (_i)
		world_boot();
	w.obstacle = "the collective has quorum again";
	ends_with(w.obstacle);
	world_assert_unchanged();
}
END_TEST

START_TEST(a_rescue_that_waits_begins_anew_only_with_a_good_snapshot)
{
	begin_waiting();
	world_write(SNAPSHOT, 20, NULL);
	world_begin("snapshots/misspelt");
	ends_with("misspelt");
	ck_assert(rescue_is_planned(w.conf, w.identity.bundle));
	w.cannot_start = NULL;
	world_begin(_i ? SNAPSHOT : NULL);
	ends_well(_i ? 20 : WORLD_REVISION);
}
END_TEST

/* The test's databases are small, so the restored one is padded. */
START_TEST(a_large_database_gets_more_time_to_start)
{
	begin_waiting();
	ck_assert_int_eq(truncate(world_path(SOURCE_OWN), _i ? 200 << 20 : 1 << 20), 0);
	w.cannot_start = NULL;
	w.start_takes = 40 * USEC_PER_SEC;
	err_clear(&w.waits);
	world_boot();
	ends_well(WORLD_REVISION);
	ck_assert_int_eq(*w.waits.text == '\0', _i);
}
END_TEST

/* ---- a fault at each step ---- */

static void assert_result_is_true(void)
{
	ck_assert_msg(w.done, "step %u: %s", w.fault_at, rescue_step(w.rescue));
	if (w.rc == 0)
		world_assert_rescued(WORLD_REVISION);
	else
		world_assert_unchanged();
}

START_TEST(the_result_is_true_whichever_step_fails)
{
	unsigned step = 0;

	do {
		world_tear_down();
		world_set_up();
		w.restore = (enum world_restore)_i;
		w.fault_at = ++step;
		world_begin(NULL);
		world_run(LONG);
		assert_result_is_true();
		ck_assert(w.rc < 0 || w.restore == RESTORE_WORKS);
	} while (w.steps >= step);
	ck_assert_uint_gt(step, 20);
}
END_TEST

START_TEST(the_power_may_be_cut_at_each_step)
{
	unsigned step = 0, resumed = 0;
	bool cut;

	do {
		world_tear_down();
		world_set_up();
		w.restore = (enum world_restore)_i;
		w.cuts = true;
		w.fault_at = ++step;
		world_begin(NULL);
		world_run(LONG);
		cut = w.steps >= step;
		world_boot();
		if (w.rescue) {
			resumed++;
			world_run(LONG);
			assert_result_is_true();
			ck_assert_msg(
				(w.rc == 0) == (w.restore == RESTORE_WORKS), "%s", w.why.text);
		} else if (world_is_committed()) {
			world_assert_rescued(WORLD_REVISION);
		} else {
			world_assert_unchanged();
		}
	} while (cut);
	ck_assert_uint_gt(resumed, 15);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("rescue");
	TCase *t = tcase_create("rescue");

	tcase_set_timeout(t, 120);
	tcase_add_checked_fixture(t, world_set_up, world_tear_down);
	tcase_add_loop_test(t, the_database_or_a_snapshot_is_restored, 0, 2);
	tcase_add_loop_test(
		t, a_useless_source_is_refused_before_etcd_is_stopped, 0, 2 * ARRAY_SIZE(useless));
	tcase_add_loop_test(t, the_database_is_older_data_if_a_member_has_newer_ones, 0, 2);
	tcase_add_test(t, older_data_stay_hidden_until_they_are_corrected_even_after_a_restart);
	tcase_add_loop_test(
		t, an_error_of_the_correction_is_the_answer_only_after_the_deadline, 0, 2);
	tcase_add_test(t, a_snapshot_from_before_a_reinstallation_is_refused);
	tcase_add_loop_test(t, a_snapshot_under_another_collective_key, 0, 2);
	tcase_add_loop_test(t, a_link_or_a_damaged_file_is_refused_with_the_reason, 0, 7);
	tcase_add_loop_test(t, no_etcd_is_started_on_a_bad_restore, RESTORE_FAILS, RESTORES);
	tcase_add_loop_test(t, a_rescue_that_waits_goes_on_when_etcd_can_start, 0, 2);
	tcase_add_loop_test(t, a_rescue_that_waits_is_undone_when_it_is_not_needed, 0, 2);
	tcase_add_loop_test(t, a_rescue_that_waits_begins_anew_only_with_a_good_snapshot, 0, 2);
	tcase_add_loop_test(t, a_large_database_gets_more_time_to_start, 0, 2);
	tcase_add_loop_test(t, the_result_is_true_whichever_step_fails, 0, RESTORE_OLDER);
	tcase_add_loop_test(t, the_power_may_be_cut_at_each_step, 0, RESTORE_OLDER);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
