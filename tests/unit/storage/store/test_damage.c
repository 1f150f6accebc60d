/*
 * Damaged copies: each byte of a small file is changed, and the file is cut to each length (SUITE_STEP). Loading returns the
 * copy as it was or refuses it.
 *
 * LMDB trusts the file that it maps, so loading may end the process: a child loads one damaged file after
 * the other until it dies, and the next child continues behind the byte that ended it.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/store/store_help.h"

/* Seconds. Loading a small file takes much less: a child that hangs counts as one that died. */
#define STUCK 5

static struct table table;
static struct buf original = BUF_INIT(1 << 24);
static int fd = -1; /* of the published file */

/* Shared with the child. */
static struct progress {
	size_t next; /* the number of the present step */
	size_t whole, refused, died;
	bool wrong;
} * progress;

static void setup(void)
{
	make_folder();
	memset(&table, 0, sizeof(table));
	for (int i = 0; i < 20; i++) {
		char key[48];

		snprintf(key, sizeof(key), "nodes/n%d/location.rack", i);
		table_put(&table, NULL, key, i % 2 ? "r1" : "a rack with a longer name");
	}
	publish(&table);
	CLEANUP(freep) char *path = store_path();
	ck_assert_int_eq(file_read(path, &original, &store_err), 0);
	fd = open(path, O_RDWR | O_CLOEXEC);
	ck_assert_int_ge(fd, 0);
	progress = mmap(
		NULL, sizeof(*progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ck_assert_ptr_ne(progress, MAP_FAILED);
	memset(progress, 0, sizeof(*progress));
}

static void teardown(void)
{
	munmap(progress, sizeof(*progress));
	buf_done(&original);
	close(fd);
	remove_folder();
}

static void count(int rc)
{
	if (rc == 0)
		progress->whole++;
	else
		progress->refused++;
}

/* step damages the file in way i, loads it and repairs it. */
static void in_processes(size_t n, void (*step)(size_t i))
{
	CLEANUP(freep) char *path = store_path();
	CLEANUP(freep) char *loading = file_join(store_folder, "db.loading");

	while (progress->next < n) {
		pid_t pid = fork();
		int status;

		ck_assert_int_ge(pid, 0);
		if (pid == 0) {
			struct rlimit no_core = {0, 0};

			(void)setrlimit(RLIMIT_CORE, &no_core);
			(void)signal(SIGSEGV, SIG_DFL);
			(void)signal(SIGBUS, SIG_DFL);
			(void)signal(SIGFPE, SIG_DFL);
			for (; progress->next < n; progress->next++) {
				(void)alarm(STUCK);
				step(progress->next);
			}
			_exit(0);
		}
		ck_assert_int_eq(waitpid(pid, &status, 0), pid);
		if (status == 0)
			break;
		/* Check ends a test that has failed with its own status */
		progress->died++;
		progress->wrong |= WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE;
		ck_assert_msg(!progress->wrong, "wrong data at %zu", progress->next);
		/* the damage is undone, and what the child has left of its reading */
		ck_assert_int_eq(rename(loading, path), 0);
		ck_assert_int_eq(pwrite(fd, original.data, original.len, 0), (ssize_t)original.len);
		progress->next++;
	}
}

static void damage(size_t i)
{
	char damaged = (char)(original.data[i] ^ (1 << i % 8));

	ck_assert_int_eq(pwrite(fd, &damaged, 1, (off_t)i), 1);
}

static void flip(size_t i)
{
	damage(i);
	count(reread(&table));
	ck_assert_int_eq(pwrite(fd, &original.data[i], 1, (off_t)i), 1);
}

static void flip_some(size_t i)
{
	flip(i * SUITE_STEP);
}

START_TEST(no_byte_of_a_file_can_change_unnoticed)
{
	size_t n = original.len / SUITE_STEP;

	in_processes(n, flip_some);
	ck_assert_uint_eq(progress->whole + progress->refused + progress->died, n);
	ck_assert_uint_gt(progress->refused + progress->died, 1000 / SUITE_STEP);
	ck_assert_uint_gt(progress->whole, 1000 / SUITE_STEP); /* room that is not in use */
}
END_TEST

static int skip_key(const struct store_kv *kv UNUSED, void *arg UNUSED)
{
	return 0;
}

/* The pages begin with their numbers, bounds and offsets. */
START_TEST(a_damaged_saved_file_ends_no_process)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), survived = 0;
	struct store_mark mark;

	ck_assert_int_eq(store_load_saved(fd, skip_key, NULL, &mark, &store_err), 0);
	for (size_t i = 0; i < original.len; i += i % page < 63 ? 1 : page - 63) {
		ck_assert_int_eq(pwrite(fd, "\xff", 1, (off_t)i), 1);
		if (store_load_saved(fd, skip_key, NULL, &mark, &store_err) < 0)
			survived += strstr(store_err.text, "invalid page structure") != NULL;
		ck_assert_int_eq(pwrite(fd, &original.data[i], 1, (off_t)i), 1);
	}
	ck_assert_uint_gt(survived, 0);
}
END_TEST

static void truncate_file(size_t i)
{
	ck_assert_int_eq(ftruncate(fd, (off_t)(original.len - 1 - i * SUITE_STEP)), 0);
	count(reread(&table));
}

START_TEST(no_length_that_a_file_is_cut_to_goes_unnoticed)
{
	size_t n = original.len / SUITE_STEP;

	in_processes(n, truncate_file);
	ck_assert_uint_eq(progress->refused, n);
}
END_TEST

/* Publishes the table, and then adds and removes so many long keys in one transaction. */
static void publish_with_passing_keys(size_t n)
{
	CLEANUP(buf_done) struct buf changes = BUF_INIT(1 << 24);
	CLEANUP(store_closep) struct store *store = NULL;
	char key[48], value[TEXT_ROOM] = "";
	struct store_mark mark;

	memset(value, 'x', sizeof(value) - 1);
	ck_assert_int_eq(store_begin(&store, store_folder, &store_err), 0);
	table_pack(&table, &changes);
	/* The first transactions free the pages that the last one then has for its list of free pages. */
	for (int round = 0; round < 5; round++) {
		for (size_t i = 0; round == 4 && i < 2 * n; i++) {
			snprintf(key, sizeof(key), "nodes/passing%zu/info.note", i % n);
			if (i < n)
				table_put(&table, &changes, key, value);
			else
				table_delete(&table, &changes, key);
		}
		mark = table_mark(&table);
		ck_assert_int_eq(
			store_apply(store, buf_cstr(&changes), changes.len, &mark, &store_err), 0);
		buf_reset(&changes);
	}
}

static bool file_lacks_last_page(void)
{
	CLEANUP(freep) char *path = store_path();
	MDB_envinfo info;
	struct stat st;
	MDB_stat pages;
	MDB_env *env;

	ck_assert_int_eq(mdb_env_create(&env), 0);
	ck_assert_int_eq(mdb_env_open(env, path, MDB_NOSUBDIR | MDB_RDONLY | MDB_NOLOCK, 0), 0);
	ck_assert_int_eq(mdb_env_info(env, &info), 0);
	ck_assert_int_eq(mdb_env_stat(env, &pages), 0);
	mdb_env_close(env);
	ck_assert_int_eq(stat(path, &st), 0);
	return info.me_last_pgno >= (size_t)st.st_size / pages.ms_psize;
}

START_TEST(a_file_without_its_last_free_pages_is_sound)
{
	CLEANUP(freep) char *path = store_path();
	struct store_mark mark;
	size_t seen = 0;

	for (size_t n = 1; n <= 40; n += 3) {
		publish_with_passing_keys(n);
		seen += file_lacks_last_page();
		ck_assert_msg(reread(&table) == 0, "%zu keys: %s", n, store_err.text);

		CLEANUP(closep) int saved = open(path, O_RDONLY | O_CLOEXEC);
		ck_assert_int_eq(store_load_saved(saved, skip_key, NULL, &mark, &store_err), 0);
	}
	ck_assert_uint_gt(seen, 0);
}
END_TEST

START_TEST(a_file_without_pages_that_are_in_use_is_truncated)
{
	const off_t page = sysconf(_SC_PAGESIZE);

	ck_assert_int_eq(ftruncate(fd, 2 * page), 0);
	ck_assert_int_eq(reread(&table), -EBADMSG);
	ck_assert_ptr_nonnull(strstr(store_err.text, "the file is damaged: truncated"));
}
END_TEST

START_TEST(a_file_ends_only_one_process_and_a_sound_one_is_kept)
{
	CLEANUP(freep) char *path = store_path();
	CLEANUP(freep) char *loading = file_join(store_folder, "db.loading");
	struct store_mark mark;
	size_t i = 0;

	/* the first byte whose change ends a process */
	while (!progress->died) {
		ck_assert_uint_lt(i, original.len);
		progress->next = i++;
		in_processes(i, flip);
	}
	ck_assert_int_eq(rename(path, loading), 0);
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);

	damage(i - 1);
	ck_assert_int_eq(rename(path, loading), 0);
	for (int start = 0; start < 2; start++) {
		(void)store_load(store_folder, "c0ffee", NULL, NULL, &mark, &store_err);
		ck_assert_int_eq(reread(&table), -EBADMSG);
		ck_assert(file_exists(loading) && !file_exists(path));
	}
	publish(&table);
	ck_assert_msg(reread(&table) == 0, "%s", store_err.text);
	ck_assert(!file_exists(loading));
}
END_TEST

/* ---- the sums by themselves ---- */

START_TEST(no_bit_of_the_mark_can_change_unnoticed)
{
	const struct store_sum sum = {1, 2, 3};
	struct store_mark mark = table_mark(&table);
	char bytes[STORE_MARK_BYTES];
	struct store_sum seen;

	store_pack_mark(bytes, &mark, &sum);
	for (size_t i = 0; i < 8 * sizeof(bytes); i++) {
		bytes[i / 8] = (char)(bytes[i / 8] ^ (1 << i % 8));
		ck_assert_int_eq(store_unpack_mark(&mark, &seen, bytes, sizeof(bytes), &store_err),
			-EBADMSG);
		bytes[i / 8] = (char)(bytes[i / 8] ^ (1 << i % 8));
	}
	ck_assert_int_eq(store_unpack_mark(&mark, &seen, bytes, sizeof(bytes), &store_err), 0);
	ck_assert(store_sum_equal(&seen, &sum));
}
END_TEST

/* The sum of all keys, without one and with another twice; table.n: none. */
static struct store_sum sum_of(const struct buf *keys, size_t lost, size_t doubled)
{
	const char *at = keys->data;
	size_t left = keys->len;
	struct store_sum sum = {0};
	struct store_frame frame;

	for (size_t n = 0; store_next_frame(&at, &left, &frame); n++) {
		for (int times = (n != lost) + (n == doubled); times > 0; times--)
			store_sum_add(&sum, frame.bytes, frame.len);
	}
	return sum;
}

START_TEST(no_key_can_be_lost_doubled_or_exchanged)
{
	CLEANUP(buf_done) struct buf keys = BUF_INIT(1 << 24);
	struct store_sum all, other;

	table_pack(&table, &keys);
	all = sum_of(&keys, table.n, table.n);
	for (size_t lost = 0; lost <= table.n; lost++) {
		for (size_t doubled = 0; doubled <= table.n; doubled++) {
			other = sum_of(&keys, lost, doubled);
			ck_assert_int_eq(store_sum_equal(&all, &other), lost == doubled);
		}
	}
}
END_TEST

static Suite *damage_suite(void)
{
	Suite *s = suite_create("store damage");
	TCase *t = tcase_create("damage");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, no_byte_of_a_file_can_change_unnoticed);
	tcase_add_test(t, a_damaged_saved_file_ends_no_process);
	tcase_add_test(t, no_length_that_a_file_is_cut_to_goes_unnoticed);
	tcase_add_test(t, a_file_without_its_last_free_pages_is_sound);
	tcase_add_test(t, a_file_without_pages_that_are_in_use_is_truncated);
	tcase_add_test(t, a_file_ends_only_one_process_and_a_sound_one_is_kept);
	tcase_add_test(t, no_bit_of_the_mark_can_change_unnoticed);
	tcase_add_test(t, no_key_can_be_lost_doubled_or_exchanged);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(damage_suite)
