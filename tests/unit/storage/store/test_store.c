/* The copy on disk: what was written is read again, a full disk leaves the last commit, and other files are refused. */
#include "config.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/store/store_help.h"

static struct table table;
static struct buf changes = BUF_INIT(1 << 28);
static struct store *store;

static void setup(void)
{
	make_folder();
	memset(&table, 0, sizeof(table));
}

static void teardown(void)
{
	store_close(TAKE(store));
	buf_done(&changes);
	remove_folder();
}

static int apply(void)
{
	struct store_mark mark = table_mark(&table);
	int rc = store_apply(store, buf_cstr(&changes), changes.len, &mark, &store_err);

	if (rc == 0)
		buf_reset(&changes);
	return rc;
}

static void begin(void)
{
	ck_assert_msg(store_begin(&store, store_folder, &store_err) == 0, "%s", store_err.text);
}

static void apply_all(void)
{
	ck_assert_msg(apply() == 0, "%s", store_err.text);
}

START_TEST(what_was_written_is_what_is_read)
{
	char long_key[TEXT_ROOM - 2], longer_key[TEXT_ROOM];

	memset(long_key, 'k', sizeof(long_key) - 2);
	long_key[sizeof(long_key) - 2] = '\0';
	snprintf(longer_key, sizeof(longer_key), "%sx", long_key);
	begin();
	table_put(&table, &changes, "", "the prefix itself");
	table_put(&table, &changes, "nodes/n1/groups", "a,b");
	table_put(&table, &changes, "nodes/n1/location.rack", "");
	table_put(&table, &changes, long_key, "one");
	table_put(&table, &changes, longer_key, "two");
	table_put(&table, &changes, "m", "not the mark");
	apply_all();
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
	store_close(TAKE(store));
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
}
END_TEST

START_TEST(changes_are_followed)
{
	begin();
	for (int round = 0; round < 200; round++) {
		char key[32], value[32];

		snprintf(key, sizeof(key), "k%d", round * 7 % 40);
		snprintf(value, sizeof(value), "v%d", round);
		if (round % 5 == 4)
			table_delete(&table, &changes, key);
		else
			table_put(&table, &changes, key, value);
		if (round % 3 == 0)
			apply_all();
	}
	apply_all();
	store_close(TAKE(store));
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
}
END_TEST

START_TEST(an_aborted_transaction_leaves_the_last_commit)
{
	struct table before;

	begin();
	table_put(&table, &changes, "a", "1");
	apply_all();
	before = table;
	table_put(&table, &changes, "b", "2");
	buf_add(&changes, "?", 1) == 0 ? (void)0 : abort();
	ck_assert_int_eq(apply(), -EINVAL);
	store_close(TAKE(store));
	ck_assert_msg(reread(&before) == 0, "%s", store_err.text);
}
END_TEST

START_TEST(a_file_that_was_not_published_replaces_nothing)
{
	struct table newer;
	CLEANUP(freep) char *path = file_join(store_folder, "db.new");

	table_put(&table, NULL, "a", "1");
	publish(&table);
	newer = table;
	begin();
	table_put(&newer, &changes, "a", "2");
	ck_assert_int_eq(store_apply(store, buf_cstr(&changes), changes.len, NULL, &store_err), 0);
	ck_assert(file_exists(path));
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
	store_close(TAKE(store));
	ck_assert(!file_exists(path));
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
	ck_assert_int_eq(file_replace_unsynced(path, "left by a crash", 15, 0600, &store_err), 0);
	publish(&table);
	ck_assert(!file_exists(path));
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
}
END_TEST

static int cancel(const struct store_kv *kv, void *arg)
{
	(void)kv;
	(void)arg;
	return -ECANCELED;
}

START_TEST(a_missing_copy_and_an_unusable_one_differ)
{
	CLEANUP(freep) char *path = store_path();
	struct store_mark mark;

	ck_assert_int_eq(reread(&table), -ENOENT);
	ck_assert_int_eq(mkdir(path, 0700), 0);
	ck_assert_int_eq(reread(&table), -EBADMSG);
	ck_assert_int_eq(rmdir(path), 0);
	table_put(&table, NULL, "a", "1");
	publish(&table);
	ck_assert_int_eq(
		store_load(store_folder, "another", cancel, NULL, &mark, &store_err), -EBADMSG);
	ck_assert_ptr_nonnull(strstr(store_err.text, "another collective (c0ffee)"));
	ck_assert_int_eq(
		store_load(store_folder, "c0ffee", cancel, NULL, &mark, &store_err), -ECANCELED);
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
}
END_TEST

START_TEST(a_copy_that_can_not_be_marked_as_being_read_is_not_read)
{
	CLEANUP(freep) char *path = store_path();
	CLEANUP(freep) char *loading = file_join(store_folder, "db.loading");

	table_put(&table, NULL, "a", "1");
	publish(&table);
	ck_assert_int_eq(mkdir(loading, 0700), 0);
	ck_assert_int_eq(reread(&table), -EISDIR);
	ck_assert(file_exists(path));
	ck_assert_int_eq(rmdir(loading), 0);
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
}
END_TEST

START_TEST(only_the_owner_may_read_it)
{
	CLEANUP(freep) char *path = store_path();
	struct stat st;

	(void)umask(0);
	publish(&table);
	ck_assert_int_eq(stat(path, &st), 0);
	ck_assert_uint_eq(st.st_mode & 0777, 0600);
}
END_TEST

static void put_large(unsigned n, size_t size)
{
	CLEANUP(freep) char *value = xcalloc(1, size);
	char key[16];
	struct store_kv kv = {.key = key,
		.value = value,
		.value_len = size,
		.create_revision = 1,
		.mod_revision = 1};

	snprintf(key, sizeof(key), "l%u", n);
	kv.key_len = strlen(key);
	ck_assert_int_eq(store_pack_put(&changes, &kv), 0);
}

static int count(const struct store_kv *kv, void *arg)
{
	*(size_t *)arg += kv->value_len;
	return 0;
}

START_TEST(it_grows_as_it_must)
{
	struct store_mark mark = {.collective_id = "c0ffee", .revision = 9};
	size_t bytes = 0;

	begin();
	for (unsigned i = 0; i < 50; i++)
		put_large(i, 1 << 20);
	for (unsigned i = 50; i <= 100; i++) {
		ck_assert_msg(store_apply(store, changes.data, changes.len, &mark, &store_err) == 0,
			"%s", store_err.text);
		buf_reset(&changes);
		put_large(i, 1 << 20);
	}
	store_close(TAKE(store));
	ck_assert_int_eq(store_load(store_folder, "c0ffee", count, &bytes, &mark, &store_err), 0);
	ck_assert_uint_eq(bytes, 100 << 20);
}
END_TEST

/* A limit on the size of files simulates a full disk. */
static void set_limit(rlim_t size)
{
	struct rlimit limit;

	ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
	limit.rlim_cur = size == RLIM_INFINITY ? limit.rlim_max : size;
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

START_TEST(each_place_where_the_disk_may_be_full_leaves_the_last_commit)
{
	CLEANUP(freep) char *path = store_path();
	struct table before;
	struct stat st;
	unsigned failures = 0;

	(void)signal(SIGXFSZ, SIG_IGN);
	publish(&table);
	ck_assert_int_eq(stat(path, &st), 0);
	for (rlim_t limit = 0; limit < (rlim_t)st.st_size + 32768; limit += 1024) {
		char key[16];
		int rc;

		buf_reset(&changes);
		table_pack(&table, &changes);
		begin();
		apply_all();
		before = table;
		snprintf(key, sizeof(key), "k%u", (unsigned)(limit / 1024 % 50));
		table_put(&table, &changes, key, "v");
		set_limit(limit);
		rc = apply();
		set_limit(RLIM_INFINITY);
		if (rc < 0) {
			failures++;
			ck_assert_ptr_nonnull(strstr(store_err.text, path));
		}
		ck_assert_msg(reread(rc < 0 ? &before : &table) == 0, "%s", store_err.text);
		store_close(TAKE(store));
		ck_assert_msg(reread(rc < 0 ? &before : &table) == 0, "%s", store_err.text);
	}
	ck_assert_uint_gt(failures, 5);
}
END_TEST

START_TEST(frames_are_cut_at_their_ends)
{
	size_t whole, first;

	table_put(&table, &changes, "a", "1");
	first = changes.len;
	table_put(&table, &changes, "b", "2");
	table_put(&table, &changes, "c", "3");
	whole = changes.len;
	ck_assert_uint_eq(store_whole_frames(changes.data, whole, whole), whole);
	ck_assert_uint_eq(store_whole_frames(changes.data, whole, whole - 1), 2 * first);
	ck_assert_uint_eq(store_whole_frames(changes.data, whole, 1), first);
	ck_assert_uint_eq(store_whole_frames(changes.data, whole - 1, whole), 2 * first);
	ck_assert_uint_eq(store_whole_frames(changes.data, first - 1, whole), 0);
	ck_assert_uint_eq(store_whole_frames("", 0, whole), 0);
}
END_TEST

static Suite *store_suite(void)
{
	Suite *s = suite_create("store");
	TCase *t = tcase_create("store");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, what_was_written_is_what_is_read);
	tcase_add_test(t, changes_are_followed);
	tcase_add_test(t, an_aborted_transaction_leaves_the_last_commit);
	tcase_add_test(t, a_file_that_was_not_published_replaces_nothing);
	tcase_add_test(t, a_missing_copy_and_an_unusable_one_differ);
	tcase_add_test(t, a_copy_that_can_not_be_marked_as_being_read_is_not_read);
	tcase_add_test(t, only_the_owner_may_read_it);
	tcase_add_test(t, it_grows_as_it_must);
	tcase_add_test(t, each_place_where_the_disk_may_be_full_leaves_the_last_commit);
	tcase_add_test(t, frames_are_cut_at_their_ends);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(store_suite)
