#include "config.h"

#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "consolelog/log_lines.h"
#include "tests/lib/suite.h"

static struct log_lines lines;
static struct buf text, times;

static void on_line(int64_t at, const char *line, void *arg UNUSED)
{
	ck_assert_int_eq(buf_printf(&text, "%s\n", line), 0);
	ck_assert_int_eq(buf_printf(&times, "%" PRId64 " ", at), 0);
}

static void set_up(void)
{
	lines = (struct log_lines){.row.emit = on_line};
	buf_init(&text, 1 << 20);
	buf_init(&times, 1 << 20);
}

static void tear_down(void)
{
	buf_done(&text);
	buf_done(&times);
}

static void add(int64_t at, const char *data)
{
	log_lines_add(&lines, at, data, strlen(data));
}

static const struct {
	const char *data, *lines;
} rows[] = {
	{"a\r\nb\n\nc", "a\nb\n\nc\n"},
	{"a\tb", "a       b\n"},
	/* corrections are applied, but no message is overwritten */
	{"# rebp\b\033[Ko\b \boot\a\r\n", "# reboot\n"},
	{"# é\b \bct x\b\b\b\033[1@a\033[2C\033[Py\n", "# cat y\n"},
	{"10 %\r20 %\r\r\n", "10 %\n20 %\n"},
	{"\033[9;1Hin 15 s\033[9;4H14\033[9;4H13", "in 15 s\nin 14 s\nin 13 s\n"},
	{"error\033[2K\033[Gpanic\033[2Jboot\r\033[Kup", "error\npanic\nboot\nup\n"},
	{"\0337\033[999;99999999999H\033[6n\0338login:", "login:\n"},
	{"\b\b\033[99Da\033[9999P\033[9999@\033[1;2;3;4mb", "ab\n"},
	/* nothing reaches the administrator's terminal */
	{"\033[1;31mred\033(B\033]0;title\a.", "red.\n"},
	{"\033]52;c;eA==\033\\a", "a\n"},
	{"\033P+q6E616D65\033\\Welcome", "Welcome\n"},
	{"\x01\x7f\u009b\u202eé", "????é\n"},
	{"\xff\xc0\x80|\xe2\x82", "???|??\n"},
	/* noise hides no further line */
	{"a\033]endless\nb\033[12\nc\033\nd", "a\nb\nc\nd\n"},
	/* menus in code page 437 */
	{"\033[1;1H\xda\xc4\xc4\xbf\033[2;1H\xb3  \xb3\033[3;1H\xb3ok\xb3", "+--+\n|ok|\n"},
};

/* Confluent cuts its records anywhere, so each row is also given byte by byte. */
START_TEST(output_becomes_lines)
{
	const char *data = rows[_i / 2].data;
	const size_t step = _i % 2 ? 1 : strlen(data);

	for (size_t i = 0; data[i]; i += step)
		log_lines_add(&lines, 0, data + i, step);
	log_lines_flush(&lines);
	ck_assert_str_eq(buf_cstr(&text), rows[_i / 2].lines);
}
END_TEST

START_TEST(a_line_has_the_time_of_its_beginning_unless_that_is_long_ago)
{
	add(100, "Kernel ");
	add(160, "panic\nlogin: \033]");
	add(221, "oops\n");
	ck_assert_str_eq(buf_cstr(&text), "Kernel panic\nlogin: \noops\n");
	ck_assert_str_eq(buf_cstr(&times), "100 160 221 ");
}
END_TEST

START_TEST(a_long_line_is_continued_after_a_whole_character)
{
	for (int i = 0; i < LOG_LINE_BYTES - 1; i++)
		add(0, "x");
	add(0, "€y\n");
	ck_assert_uint_eq(strspn(buf_cstr(&text), "x"), LOG_LINE_BYTES - 1);
	ck_assert_str_eq(buf_cstr(&text) + LOG_LINE_BYTES - 1, "€\ny\n");
}
END_TEST

START_TEST(a_full_row_can_be_edited)
{
	for (int i = 0; i < LOG_LINE_BYTES; i++)
		add(0, "x");
	add(0, "\033[9C\033[@\033[P\033[K\b\033[@y\tz\n");
	ck_assert_uint_eq(strspn(buf_cstr(&text), "x"), LOG_LINE_BYTES - 1);
	ck_assert_str_eq(buf_cstr(&text) + LOG_LINE_BYTES - 1, "y\n        z\n");
}
END_TEST

START_TEST(sanitizing_stays_within_the_length)
{
	char data[] = "a\0\033\u202eé\xe2\x82\xac";

	log_lines_sanitize(data, sizeof(data) - 2);
	ck_assert_str_eq(data, "a???é??");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("log_lines");
	TCase *t = tcase_create("log_lines");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, output_becomes_lines, 0, 2 * ARRAY_SIZE(rows));
	tcase_add_test(t, a_line_has_the_time_of_its_beginning_unless_that_is_long_ago);
	tcase_add_test(t, a_long_line_is_continued_after_a_whole_character);
	tcase_add_test(t, a_full_row_can_be_edited);
	tcase_add_test(t, sanitizing_stays_within_the_length);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
