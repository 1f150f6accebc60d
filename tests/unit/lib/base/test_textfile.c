#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/textfile.h"
#include "tests/lib/suite.h"

#define BYTES(text) text, sizeof(text) - 1

/* The bytes that an editor saves, and the text that it shows. */
static const struct {
	const char *saved;
	size_t len;
	const char *text;
} files[] = {
	{BYTES(""), ""},
	{BYTES("a = 1\nb\n"), "a = 1\nb\n"},
	{BYTES("\xef\xbb\xbf"
	       "a\n"),
		"a\n"},
	{BYTES("\xef\xbb\xbf"), ""},
	{BYTES("a\r\nb\r\n"), "a\nb\n"},
	{BYTES("a\rb\r"), "a\nb\n"},
	{BYTES("a\r\n\r\nb\r\r"), "a\n\nb\n\n"},
	{BYTES("\xff\xfe"
	       "a\0\r\0\n\0"),
		"a\n"},
	{BYTES("\xfe\xff\0a\0\n"), "a\n"},
	{BYTES("\xff\xfe\0\0a\0\0\0"), "a"},
	{BYTES("\0\0\xfe\xff\0\0\0a"), "a"},
	/* one, two, three and four bytes of UTF-8 */
	{BYTES("\xff\xfe"
	       "e\0\xe9\0\xac\x20\x3d\xd8\x00\xde"),
		"e\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"},
	{BYTES("\xff\xfe"), ""},
	/* an older encoding is kept: the caller decides whether it matters */
	{BYTES("caf\xe9\n"), "caf\xe9\n"},
};

START_TEST(a_text_is_the_same_however_it_was_saved)
{
	struct buf b = BUF_INIT(64);
	struct err err = {""};

	ck_assert_int_eq(buf_add(&b, files[_i].saved, files[_i].len), 0);
	ck_assert_msg(textfile_decode(&b, "f", &err) == 0, "%s", err.text);
	ck_assert_str_eq(buf_cstr(&b), files[_i].text);
	ck_assert_uint_eq(b.len, strlen(files[_i].text));
	buf_done(&b);
}
END_TEST

static const struct {
	const char *saved;
	size_t len;
	const char *why;
} broken[] = {
	{BYTES("a\0b\0"), "f: line 1: contains a NUL byte, as UTF-16 without"},
	{BYTES("a\rb\0"), "f: line 2: contains a NUL byte"},
	{BYTES("\xff\xfe"
	       "a\0b"),
		"f is damaged: it starts like UTF-16 but is not valid UTF-16"},
	/* incomplete surrogate pairs: a second half alone, a first half at the end, two first
	 * halves */
	{BYTES("\xff\xfe\x00\xde"), "f is damaged"},
	{BYTES("\xff\xfe\x3d\xd8"), "f is damaged"},
	{BYTES("\xff\xfe\x3d\xd8\x3d\xd8"), "f is damaged"},
};

START_TEST(an_unsupported_encoding_is_named)
{
	struct buf b = BUF_INIT(64);
	struct err err = {""};

	ck_assert_int_eq(buf_add(&b, broken[_i].saved, broken[_i].len), 0);
	ck_assert_int_eq(textfile_decode(&b, "f", &err), -EINVAL);
	ck_assert_msg(strstr(err.text, broken[_i].why), "%s", err.text);
	buf_done(&b);
}
END_TEST

START_TEST(a_full_buffer_holds_what_utf_16_becomes)
{
	struct buf b = BUF_INIT(6);
	struct err err = {""};

	ck_assert_int_eq(buf_add(&b, BYTES("\xac\x20\xac\x20\xac\x20")), 0);
	memcpy(b.data, "\xff\xfe", 2);
	ck_assert_int_eq(textfile_decode(&b, "f", &err), 0);
	ck_assert_str_eq(buf_cstr(&b), "\xe2\x82\xac\xe2\x82\xac");
	buf_done(&b);
}
END_TEST

START_TEST(a_file_is_read_and_named)
{
	char path[] = "/tmp/textfile.XXXXXX";
	int fd = mkstemp(path);
	struct buf b = BUF_INIT(64);
	struct err err = {""};

	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(write(fd, "\xef\xbb\xbfx\r\n", 6), 6);
	close(fd);
	ck_assert_int_eq(textfile_read(path, &b, &err), 0);
	ck_assert_str_eq(buf_cstr(&b), "x\n");
	ck_assert_int_eq(unlink(path), 0);
	ck_assert_int_eq(textfile_read(path, &b, &err), -ENOENT);
	ck_assert_ptr_nonnull(strstr(err.text, path));
	buf_done(&b);
}
END_TEST

static Suite *textfile_suite(void)
{
	Suite *suite = suite_create("textfile");
	TCase *tc = tcase_create("textfile");

	tcase_add_loop_test(tc, a_text_is_the_same_however_it_was_saved, 0, (int)ARRAY_SIZE(files));
	tcase_add_loop_test(tc, an_unsupported_encoding_is_named, 0, (int)ARRAY_SIZE(broken));
	tcase_add_test(tc, a_full_buffer_holds_what_utf_16_becomes);
	tcase_add_test(tc, a_file_is_read_and_named);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(textfile_suite)
