#include "config.h"
#include "peers/snapshot_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/worker.h"
#include "tests/lib/suite.h"
#include "tests/unit/hosting/peers/peers_world.h"

#define SIZE (5 * SNAPSHOT_PIECE + 17)

static char *data;

static void set_up(void)
{
	peers_set_up();
	peers_begin(MGT1);
	peers_begin(MGT2);
	data = xmalloc(SIZE);
	for (size_t i = 0; i < SIZE; i++)
		data[i] = (char)(i * 31 >> 3);
}

static void tear_down(void)
{
	peers_tear_down();
	free(data);
}

/* A file of mgt1; closed by whoever sends it. */
static int snapshot_of(size_t size)
{
	CLEANUP(freep) char *path = file_join(nodes[MGT1].folder, "snapshot");

	ck_assert_int_eq(file_replace_unsynced(path, data, size, 0600, NULL), 0);
	return open(path, O_RDONLY | O_CLOEXEC);
}

static char *place_of(const char *name)
{
	return xasprintf("%s/snapshots/%s", nodes[MGT2].folder, name);
}

/* Files of mgt2 in its folder of snapshots. */
static unsigned count_files(void)
{
	CLEANUP(freep) char *path = place_of("");
	DIR *dir = opendir(path);
	const struct dirent *entry;
	unsigned n = 0;

	while (dir && (entry = readdir(dir)))
		n += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
	if (dir)
		closedir(dir);
	return n;
}

static void send_one(const char *name, size_t size)
{
	peers_send_snapshot(nodes[MGT1].peers, "mgt2", name, snapshot_of(size), on_done, NULL);
}

START_TEST(a_snapshot_arrives_whole)
{
	static const size_t sizes[] = {1, SNAPSHOT_PIECE, SIZE};
	CLEANUP(freep) char *path = place_of("mgt1@daily");
	struct buf got = BUF_INIT(SIZE);
	struct stat st;

	send_one("daily", sizes[_i]);
	ends_with(0, "");
	ck_assert_int_eq(file_read(path, &got, NULL), 0);
	ck_assert_uint_eq(got.len, sizes[_i]);
	ck_assert_int_eq(memcmp(got.data, data, got.len), 0);
	ck_assert_int_eq(stat(path, &st), 0);
	ck_assert_uint_eq(st.st_mode & 0777, 0600);
	ck_assert_uint_eq(count_files(), 1);
	buf_done(&got);
}
END_TEST

START_TEST(the_last_ones_of_each_sender_are_kept)
{
	CLEANUP(freep) char *others = place_of("mgt1-b@old");
	CLEANUP(freep) char *oldest = place_of("mgt1@s0");
	CLEANUP(freep) char *newest = place_of("mgt1@s4");
	char name[4];

	for (int i = 0; i < SNAPSHOT_KEPT + 2; i++) {
		snprintf(name, sizeof(name), "s%d", i);
		send_one(name, 10);
		ends_with(0, "");
		if (i == 0)
			ck_assert_int_eq(file_replace_unsynced(others, "x", 1, 0600, NULL), 0);
	}
	ck_assert_uint_eq(count_files(), SNAPSHOT_KEPT + 1);
	ck_assert(file_exists(others) && file_exists(newest) && !file_exists(oldest));
}
END_TEST

START_TEST(names_and_sizes_are_checked_first)
{
	static const char *const names[] = {"", "../x", "a/b", ".x", "a@b", "a\n"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		send_one(names[i], 10);
		ends_with(-EREMOTEIO, "name");
	}
	send_one("empty", 0);
	ends_with(-EREMOTEIO, "invalid snapshot size: expected 1 byte to 16 GiB, got 0 bytes");
	ck_assert_uint_eq(count_files(), 0);
}
END_TEST

static bool something_arrived(void)
{
	return count_files() > 0;
}

START_TEST(an_interrupted_snapshot_leaves_nothing)
{
	struct peers_call *call = peers_send_snapshot(
		nodes[MGT1].peers, "mgt2", "half", snapshot_of(SIZE), on_done, NULL);

	while (!something_arrived())
		run_for(100);
	if (_i)
		peers_cancel(call);
	else
		peers_free(TAKE(nodes[MGT2].peers));
	if (!_i)
		ends_with(-EREMOTEIO, "the agent is stopping");
	while (something_arrived())
		run_for(USEC_PER_MSEC);
	ck_assert_int_eq(ending.ended, 0);
}
END_TEST

START_TEST(a_folder_is_no_snapshot)
{
	peers_send_snapshot(nodes[MGT1].peers, "mgt2", "x",
		open(nodes[MGT1].folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), on_done, NULL);
	ends_with(-EINVAL, "is not a readable file");
}
END_TEST

START_TEST(a_link_in_place_of_the_folder_is_refused_with_the_reason)
{
	CLEANUP(freep) char *path = file_join(nodes[MGT2].folder, "snapshots");

	ck_assert_int_eq(symlink(nodes[MGT1].folder, path), 0);
	send_one("daily", 10);
	ends_with(-EREMOTEIO, "must be a folder, not a symbolic link");
}
END_TEST

static int wait_at_gate(void *gate, struct err *err UNUSED)
{
	return sem_wait(gate) < 0 ? -errno : 0;
}

static int do_nothing(void *arg UNUSED, struct err *err UNUSED)
{
	return 0;
}

static void stop_loop(int rc UNUSED, const char *why UNUSED, void *arg)
{
	loop_stop(arg);
}

static void on_ready(void *arg)
{
	loop_stop(arg);
}

/* The file is incomplete, and a write still waits for the disk. */
START_TEST(a_writer_that_is_freed_while_the_disk_is_busy_leaves_nothing)
{
	CLEANUP(freep) char *folder = place_of("");
	struct snapshot_writer_config config = {
		.folder = folder, .from = "mgt1", .name = "x", .size = 20, .ready = on_ready};
	struct snapshot_writer *writer;
	struct loop *own;
	sem_t gate;

	ck_assert_int_eq(sem_init(&gate, 0, 0), 0);
	ck_assert_int_eq(loop_new(&own, NULL), 0);
	ck_assert_int_eq(worker_new(&config.worker, own, NULL), 0);
	config.arg = own;
	writer = snapshot_writer_new(&config);
	ck_assert_int_eq(loop_run(own, NULL), 0);
	ck_assert_uint_eq(count_files(), 1);
	worker_submit(config.worker, wait_at_gate, &gate, NULL, NULL, NULL);
	snapshot_writer_add(writer, data, 10);
	for (unsigned i = 2; i < WORKER_JOBS_MAX; i++)
		worker_submit(config.worker, do_nothing, NULL, NULL, NULL, NULL);
	snapshot_writer_free(writer);
	worker_submit(config.worker, do_nothing, NULL, NULL, stop_loop, own);
	ck_assert_int_eq(loop_run(own, NULL), 0);
	sem_post(&gate);
	worker_free(config.worker);
	ck_assert_uint_eq(count_files(), 0);
	loop_free(own);
	sem_destroy(&gate);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("cluster/snapshots");
	TCase *t = tcase_create("snapshots");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, a_snapshot_arrives_whole, 0, 3);
	tcase_add_test(t, the_last_ones_of_each_sender_are_kept);
	tcase_add_test(t, names_and_sizes_are_checked_first);
	tcase_add_loop_test(t, an_interrupted_snapshot_leaves_nothing, 0, 2);
	tcase_add_test(t, a_folder_is_no_snapshot);
	tcase_add_test(t, a_writer_that_is_freed_while_the_disk_is_busy_leaves_nothing);
	tcase_add_test(t, a_link_in_place_of_the_folder_is_refused_with_the_reason);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
