/*
 * The copy on disk when it is damaged or another collective's, when the agent ended while it read the copy, and
 * when the disk is full.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "copy/saved_cache.h"
#include "io/worker.h"
#include "tests/unit/storage/copy/test_copy.h"

static struct err err;

/* A copy that can't be used is reported, and everything is listed. */
static void check_refused(const char *why)
{
	ck_assert_msg(strstr(said.failure, why), "%s", said.failure);
	ck_assert_uint_eq(said.complaints, 1);
	ck_assert_ptr_nonnull(strstr(said.complaint, why));
	ck_assert_ptr_null(replica_db(replica));
	ck_assert_ptr_null(replica_loaded_from(replica));
	list_two_nodes(20);
	WAIT(stored(20));
}

START_TEST(another_collectives_copy_is_not_used)
{
	list_two_nodes(10);
	WAIT(stored(10));
	collective = "another";
	restart();
	check_refused("another collective");
}
END_TEST

/* While no replica has the file open. */
static void restart_after(void (*change)(const char *path))
{
	CLEANUP(freep) char *path = file_join(copy, "db");

	replica_free(TAKE(replica));
	worker_free(disk);
	ck_assert_int_eq(worker_new(&disk, loop, &err), 0);
	change(path);
	start();
	load();
}

static void cut(const char *path)
{
	ck_assert_int_eq(truncate(path, 100), 0);
}

START_TEST(a_damaged_copy_is_not_used)
{
	list_two_nodes(10);
	WAIT(stored(10));
	restart_after(cut);
	check_refused("damaged");
}
END_TEST

static void end_while_loading(const char *path)
{
	CLEANUP(freep) char *loading = file_join(copy, "db.loading");

	ck_assert_int_eq(rename(path, loading), 0);
}

START_TEST(a_copy_whose_loading_was_cut_short_is_used)
{
	list_two_nodes(10);
	WAIT(stored(10));
	restart_after(end_while_loading);
	ck_assert_str_eq(said.failure, "");
	ck_assert_int_eq(replica_revision(replica), 10);
}
END_TEST

START_TEST(an_end_while_the_copy_is_read_keeps_it)
{
	list_two_nodes(10);
	WAIT(stored(10));
	replica_free(replica);
	start();
	replica_load(replica);
	restart();
	ck_assert_str_eq(said.failure, "");
	ck_assert_int_eq(replica_revision(replica), 10);
}
END_TEST

/* Check writes to a file itself: assert nothing while the limit is set. */
static void set_limit(rlim_t size)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_FSIZE, &limit) < 0)
		abort();
	limit.rlim_cur = size == RLIM_INFINITY ? limit.rlim_max : size;
	if (setrlimit(RLIMIT_FSIZE, &limit) < 0)
		abort();
}

static void many_changes(int64_t revision)
{
	for (int i = 0; i < 500; i++) {
		char key[64];

		snprintf(key, sizeof(key), PREFIX "nodes/m%d/groups", i);
		event(key, "some,groups", revision);
	}
	replica_batch(replica, revision);
}

START_TEST(a_full_disk_is_reported_once_and_leaves_the_last_commit)
{
	char trouble[512];

	list_two_nodes(10);
	WAIT(stored(10));
	set_limit(16384);
	many_changes(11);
	WAIT(*status().trouble);
	snprintf(trouble, sizeof(trouble), "%s", status().trouble);
	many_changes(12);
	WAIT(said.list_again);
	turn(3 * RETRY);
	set_limit(RLIM_INFINITY);
	ck_assert_int_eq(replica_revision(replica), 12);
	ck_assert_uint_eq(said.complaints, 1);
	ck_assert_ptr_nonnull(strstr(trouble, "revision 10"));
	restart();
	ck_assert_int_eq(replica_revision(replica), 10);
	ck_assert(node_exists("n2") && !node_exists("m499"));
}
END_TEST

START_TEST(a_disk_that_was_full_from_the_start_needs_a_listing)
{
	set_limit(4096);
	replica_begin(replica);
	for (int i = 0; i < 500; i++) {
		char key[64];

		snprintf(key, sizeof(key), PREFIX "nodes/m%d/groups", i);
		list_one(key, "some,groups", 5);
	}
	replica_end(replica, 10);
	WAIT(*status().trouble);
	event(PREFIX "nodes/n3/groups", "", 11);
	replica_batch(replica, 11);
	set_limit(RLIM_INFINITY);
	ck_assert_str_eq(status().state, "failed");
	ck_assert(node_exists("n3"));
	WAIT(said.list_again);
	list_two_nodes(20);
	WAIT(stored(20));
	ck_assert_str_eq(status().trouble, "");
	restart();
	ck_assert_int_eq(replica_revision(replica), 20);
}
END_TEST

/* Blocks the worker until the other end of the pipe is closed. */
static int wait_there(void *data, struct err *why)
{
	char byte;

	(void)why;
	return read(*(int *)data, &byte, 1) < 0 ? -EIO : 0;
}

START_TEST(an_end_during_a_commit_that_fails_leaves_no_gap)
{
	char value[4000];
	int gate[2];

	list_two_nodes(10);
	WAIT(stored(10));
	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = '\0';
	ck_assert_int_eq(pipe(gate), 0);
	worker_submit(disk, wait_there, &gate[0], NULL, NULL, NULL);
	/* this much is committed at once and does not fit; the change after it would */
	for (int i = 0; i < 500; i++) {
		char key[64];

		snprintf(key, sizeof(key), PREFIX "others/%d", i);
		event(key, value, 11);
	}
	replica_batch(replica, 11);
	event(PREFIX "nodes/n3/groups", "", 12);
	replica_batch(replica, 12);
	set_limit(256 << 10);
	replica_free(TAKE(replica));
	close(gate[1]);
	worker_free(disk);
	set_limit(RLIM_INFINITY);
	close(gate[0]);
	ck_assert_int_eq(worker_new(&disk, loop, &err), 0);
	start();
	load();
	ck_assert_str_eq(said.failure, "");
	ck_assert_int_eq(replica_revision(replica), 10);
	ck_assert(node_exists("n2") && !node_exists("n3"));
}
END_TEST

/* ---- another history ---- */

/* The server that was rescued sees another cluster; the others are told that their copy is outdated. */
static void restart_with_other_etcd(bool told)
{
	list_two_nodes(10);
	WAIT(stored(10));
	outdated = told;
	cluster_id += !told;
	restart();
}

static int count_key(const struct store_kv *kv UNUSED, void *count)
{
	++*(int *)count;
	return 0;
}

static void check_saved(void)
{
	CLEANUP(freep) char *path = replica_saved(replica);
	struct store_mark mark;
	int count = 0, fd;

	ck_assert_ptr_nonnull(path);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	ck_assert(store_is_file(fd));
	ck_assert_msg(store_load_saved(fd, count_key, &count, &mark, &err) == 0, "%s", err.text);
	ck_assert(count == 4 && mark.revision == 10);
	close(fd);
}

#define RESCUED(cluster, revision)                                                                 \
	"{\"cluster\":\"" cluster "\",\"revision\":\"" revision "\",\"epoch\":7}"

static const struct {
	const char *key, *value;
	int64_t revision;
	bool saved;
} listings[] = {
	{PREFIX "nodes/n2/groups", "", 5, false},
	{PREFIX "nodes/n1/groups", "g", 3, true},
	/* the cache is of the cluster 0x63, and its last change has the revision 5 */
	{PREFIX "etcd/rescued", RESCUED("63", "5"), 25, false},
	{PREFIX "etcd/rescued", RESCUED("63", "4"), 25, true},
	{PREFIX "etcd/rescued", RESCUED("64", "20"), 25, true},
	/* the same revision in another history */
	{PREFIX "nodes/n2/groups", "h", 5, true},
	{PREFIX "etcd/origin", "{\"id\":\"0123456789abcdef\",\"collective\":\"c1\",\"epoch\":1}", 2,
		false},
};

START_TEST(a_copy_is_saved_unless_etcd_has_its_last_change)
{
	CLEANUP(freep) char *path = NULL;

	restart_with_other_etcd(_i % 2);
	replica_begin(replica);
	list_one(listings[_i / 2].key, listings[_i / 2].value, listings[_i / 2].revision);
	replica_end(replica, 30);
	WAIT(stored(30));
	path = saved_cache_find(copy, NULL);
	ck_assert_uint_eq(said.complaints, listings[_i / 2].saved);
	if (!listings[_i / 2].saved) {
		ck_assert_ptr_null(path);
		return;
	}
	ck_assert(strstr(said.complaint, "collective restore --merge") &&
		  strstr(said.complaint, path) && strstr(said.complaint, "Later changes stay"));
	outdated = false;
	restart();
	list_two_nodes(40);
	WAIT(stored(40));
	check_saved();
}
END_TEST

START_TEST(a_saved_copy_is_removed_when_the_rescue_reports_its_revision)
{
	static const char key[] = PREFIX "etcd/rescued", value[] = RESCUED("63", "20");
	const struct etcd_event event = {.kv = {.key = key,
						 .key_len = sizeof(key) - 1,
						 .value = value,
						 .value_len = sizeof(value) - 1,
						 .create_revision = 31,
						 .mod_revision = 31}};

	restart_with_other_etcd(true);
	replica_begin(replica);
	replica_end(replica, 30);
	WAIT(stored(30));
	check_saved();
	replica_event(replica, &event);
	replica_batch(replica, 31);
	WAIT(stored(31));
	ck_assert_ptr_null(saved_cache_find(copy, NULL));
}
END_TEST

START_TEST(a_saved_copy_of_the_future_hides_no_later_one)
{
	CLEANUP(freep) char *ahead = file_join(copy, "saved-20990101-000000-r5");
	CLEANUP(freep) char *later = file_join(copy, "saved-20200101-000000-r9");
	CLEANUP(freep) char *first = NULL;
	CLEANUP(freep) char *second = NULL;

	ck_assert_int_eq(file_make_folder(copy, 0700, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(ahead, "", 0, 0600, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(later, "", 0, 0600, NULL), 0);
	first = saved_cache_find(copy, NULL);
	second = saved_cache_find(copy, later);
	ck_assert_pstr_eq(first, later);
	ck_assert_pstr_eq(second, ahead);
}
END_TEST

START_TEST(a_saved_copy_outlasts_an_end_before_the_listing)
{
	restart_with_other_etcd(true);
	replica_begin(replica);
	restart();
	ck_assert_ptr_null(replica_db(replica));
	check_saved();
}
END_TEST

/* The recovery that comes before the listing needs it again. */
START_TEST(an_outdated_copy_stays_until_the_listing_begins)
{
	restart_with_other_etcd(true);
	restart();
	ck_assert_int_eq(replica_revision(replica), 10);
	ck_assert_ptr_null(saved_cache_find(copy, NULL));
}
END_TEST

START_TEST(a_copy_that_cant_be_saved_is_not_replaced)
{
	CLEANUP(freep) char *path = NULL;

	restart_with_other_etcd(false);
	path = saved_cache_path(copy, replica_loaded_from(replica));
	ck_assert_int_eq(mkdir(path, 0700), 0);
	replica_begin(replica);
	replica_end(replica, 30);
	WAIT(*status().trouble);
	ck_assert_int_eq(rmdir(path), 0);
	WAIT(said.list_again);
	replica_begin(replica);
	replica_end(replica, 31);
	WAIT(stored(31));
	check_saved();
}
END_TEST

void add_disk_tests(TCase *t)
{
	tcase_add_loop_test(
		t, a_copy_is_saved_unless_etcd_has_its_last_change, 0, 2 * ARRAY_SIZE(listings));
	tcase_add_test(t, a_saved_copy_is_removed_when_the_rescue_reports_its_revision);
	tcase_add_test(t, a_saved_copy_of_the_future_hides_no_later_one);
	tcase_add_test(t, a_saved_copy_outlasts_an_end_before_the_listing);
	tcase_add_test(t, an_outdated_copy_stays_until_the_listing_begins);
	tcase_add_test(t, a_copy_that_cant_be_saved_is_not_replaced);
	tcase_add_test(t, another_collectives_copy_is_not_used);
	tcase_add_test(t, a_damaged_copy_is_not_used);
	tcase_add_test(t, a_copy_whose_loading_was_cut_short_is_used);
	tcase_add_test(t, an_end_while_the_copy_is_read_keeps_it);
	tcase_add_test(t, a_full_disk_is_reported_once_and_leaves_the_last_commit);
	tcase_add_test(t, an_end_during_a_commit_that_fails_leaves_no_gap);
	tcase_add_test(t, a_disk_that_was_full_from_the_start_needs_a_listing);
}
