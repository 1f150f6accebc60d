#include "config.h"
#include "hardware/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"

#define SIZE (3 * FILE_PIECE + 17)

static struct loop *loop;
static char *folder;
static struct buf got = BUF_INIT(2 * SIZE);
static int ended;
static int result; /* of the end: an error, or the descriptor of a writer */
static char why[ERR_TEXT_MAX];
static uint64_t size;

static void set_up(void)
{
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	folder = test_folder_new();
	ended = 0;
}

static void tear_down(void)
{
	loop_free(loop);
	test_folder_remove(folder);
	buf_done(&got);
}

static bool has_ended(void *arg UNUSED)
{
	return ended > 0;
}

/* ---- reading ---- */

static void on_piece(const void *data, size_t len, void *arg)
{
	struct file_reader **reader = arg;

	ck_assert_uint_le(len, FILE_PIECE);
	ck_assert_int_eq(buf_add(&got, data, len), 0);
	file_reader_next(*reader);
}

static void on_read(int rc, const char *text, uint64_t total, void *arg UNUSED)
{
	ended++;
	result = rc;
	size = total;
	snprintf(why, sizeof(why), "%s", text);
}

static struct file_reader *read_from(int fd, struct file_reader **reader)
{
	static const struct file_reader_ops ops = {.piece = on_piece, .end = on_read};

	ck_assert_int_eq(file_reader_new(reader, loop, fd, "/srv/fw.bin", &ops, reader, NULL), 0);
	file_reader_next(*reader);
	loop_until(loop, has_ended, NULL, "the end of the file");
	return *reader;
}

START_TEST(a_file_is_read_from_its_beginning_and_keeps_its_position)
{
	CLEANUP(freep) char *path = file_join(folder, "file");
	CLEANUP(freep) char *data = xmalloc(SIZE);
	struct file_reader *reader;
	int fd;

	for (size_t i = 0; i < SIZE; i++)
		data[i] = (char)(i * 31 >> 3);
	ck_assert_int_eq(file_replace_unsynced(path, data, SIZE, 0600, NULL), 0);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	ck_assert_int_eq(lseek(fd, 100, SEEK_SET), 100);
	file_reader_free(read_from(fd, &reader));
	ck_assert_int_eq(result, 0);
	ck_assert_uint_eq(size, SIZE);
	ck_assert_uint_eq(got.len, SIZE);
	ck_assert_int_eq(memcmp(got.data, data, SIZE), 0);
	ck_assert_int_eq(lseek(fd, 0, SEEK_CUR), 100);
	close(fd);
}
END_TEST

START_TEST(only_a_regular_file_is_read)
{
	struct file_reader *reader;
	int fd = open("/dev/zero", O_RDONLY | O_CLOEXEC);

	file_reader_free(read_from(fd, &reader));
	ck_assert_int_eq(result, -EINVAL);
	ck_assert_str_eq(why, "/srv/fw.bin is not a regular file");
	close(fd);
}
END_TEST

/* ---- writing ---- */

static void on_written_so_far(void *arg)
{
	(*(int *)arg)++;
}

static void on_written(int fd, const char *text, void *arg UNUSED)
{
	ended++;
	result = fd;
	snprintf(why, sizeof(why), "%s", text);
}

static struct file_writer *writer_new(const char *where, int *drained)
{
	static const struct file_writer_ops ops = {.drained = on_written_so_far, .end = on_written};
	struct file_writer *writer;

	ck_assert_int_eq(file_writer_new(&writer, loop, where, &ops, drained, NULL), 0);
	return writer;
}

static bool is_positive(void *arg)
{
	return *(int *)arg > 0;
}

START_TEST(a_file_is_complete_when_all_its_pieces_are_written)
{
	int drained = 0;
	struct file_writer *writer = writer_new(folder, &drained);
	char text[20] = "";
	struct stat st;

	file_writer_add(writer, "one ", 4);
	file_writer_add(writer, "two ", 4);
	loop_until(loop, is_positive, &drained, "the bytes to be written");
	ck_assert_uint_eq(file_writer_queued(writer), 0);
	file_writer_add(writer, "three", 5);
	file_writer_finish(writer, 13);
	loop_until(loop, has_ended, NULL, "the file");
	file_writer_free(writer);
	ck_assert_int_ge(result, 0);
	ck_assert_int_eq(read(result, text, sizeof(text)), 13);
	ck_assert_str_eq(text, "one two three");
	/* it has no name, so nothing is left behind */
	ck_assert_int_eq(fstat(result, &st), 0);
	ck_assert_uint_eq(st.st_nlink, 0);
	close(result);
}
END_TEST

START_TEST(an_empty_file_is_a_file)
{
	int drained = 0;
	struct file_writer *writer = writer_new(folder, &drained);
	char c;

	file_writer_finish(writer, 0);
	loop_until(loop, has_ended, NULL, "the file");
	file_writer_free(writer);
	ck_assert_int_eq(read(result, &c, 1), 0);
	close(result);
}
END_TEST

START_TEST(a_file_that_is_cut_or_cannot_be_written_is_an_error)
{
	int drained = 0;
	struct file_writer *writer = writer_new(folder, &drained);

	file_writer_add(writer, "one", 3);
	file_writer_finish(writer, 4);
	loop_until(loop, has_ended, NULL, "the error");
	file_writer_free(writer);
	ck_assert_str_eq(why, "received only 3 of 4 bytes of the passed file");
	ended = 0;
	writer = writer_new("/nonexistent", &drained);
	file_writer_add(writer, "one", 3);
	loop_until(loop, has_ended, NULL, "the error");
	file_writer_free(writer);
	ck_assert_int_eq(result, -ENOENT);
	ck_assert_ptr_nonnull(strstr(why, "/nonexistent"));
}
END_TEST

START_TEST(both_can_be_given_up_at_any_time)
{
	int drained = 0, fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
	static const struct file_reader_ops ops = {.piece = on_piece, .end = on_read};

	for (int i = 0; i < 20; i++) {
		struct file_writer *writer = writer_new(folder, &drained);
		struct file_reader *reader;

		ck_assert_int_eq(file_reader_new(&reader, loop, fd, "x", &ops, &reader, NULL), 0);
		file_reader_next(reader);
		file_writer_add(writer, "one", 3);
		loop_turns(loop, i % 4);
		file_reader_free(reader);
		file_writer_free(writer);
		buf_reset(&got);
	}
	close(fd);
}
END_TEST

static Suite *files_suite(void)
{
	Suite *suite = suite_create("passed files");
	TCase *tc = tcase_create("files");

	tcase_add_checked_fixture(tc, set_up, tear_down);
	tcase_add_test(tc, a_file_is_read_from_its_beginning_and_keeps_its_position);
	tcase_add_test(tc, only_a_regular_file_is_read);
	tcase_add_test(tc, a_file_is_complete_when_all_its_pieces_are_written);
	tcase_add_test(tc, an_empty_file_is_a_file);
	tcase_add_test(tc, a_file_that_is_cut_or_cannot_be_written_is_an_error);
	tcase_add_test(tc, both_can_be_given_up_at_any_time);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(files_suite)
