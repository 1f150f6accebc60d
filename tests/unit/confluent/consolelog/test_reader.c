/* consolelog/log_reader.h, on files as confluent writes them. */
#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "consolelog/log_reader.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

/* The folders of logs: `logdirectory`, and the default one. */
#define SET    "set/consoles/"
#define FORMER "former/consoles/"

constexpr int64_t T0 = 1700000000;
constexpr off_t RECORD = 16;

enum event { OUTPUT, ATTACH = 2, DETACH, DISCONNECT, CONNECT, ROTATION = 7 };

static char *top;
static int at_top;
static struct log_folder folder;
static struct buf lines, warnings;

static int open_file(const char *name, int flags)
{
	const int fd = openat(at_top, name, flags | O_CLOEXEC, 0644);

	ck_assert_msg(fd >= 0, "%s", name);
	return fd;
}

static void put_number(unsigned char *bytes, size_t n, int64_t value)
{
	for (size_t i = 0; i < n; i++)
		bytes[n - 1 - i] = (unsigned char)(value >> 8 * i);
}

/* Appends a record of the time T0 + at. */
static void log_event(
	const char *node, const char *suffix, int64_t at, enum event event, const char *data)
{
	CLEANUP(freep) char *text_name = xasprintf("%s%s", node, suffix);
	CLEANUP(freep) char *index_name = xasprintf("%s.cbl%s", node, suffix);
	CLEANUP(closep) int text = open_file(text_name, O_WRONLY | O_CREAT | O_APPEND);
	CLEANUP(closep) int index = open_file(index_name, O_WRONLY | O_CREAT | O_APPEND);
	const struct timespec times[2] = {{.tv_sec = T0 + at}, {.tv_sec = T0 + at}};
	unsigned char record[RECORD] = {RECORD, event ? 3 : 2, [12] = (unsigned char)event};

	if (event)
		dprintf(text, "[11/14 22:13:20 ");
	put_number(record + 2, 4, lseek(text, 0, SEEK_END));
	put_number(record + 6, 2, (int64_t)strlen(data));
	put_number(record + 8, 4, T0 + at);
	dprintf(text, "%s%s", data, event ? "]" : "");
	ck_assert_int_eq(write(index, record, RECORD), RECORD);
	ck_assert_int_eq(futimens(text, times), 0);
	ck_assert_int_eq(futimens(index, times), 0);
}

static void log_output(const char *suffix, int64_t at, const char *data)
{
	log_event(SET "n1", suffix, at, OUTPUT, data);
}

static void cut_file(const char *name, off_t size)
{
	CLEANUP(closep) int fd = open_file(name, O_WRONLY);

	ck_assert_int_eq(ftruncate(fd, size), 0);
}

static void parse_messages(FILE *in)
{
	char message[LOG_MESSAGE_BYTES + 1] = "";

	buf_reset(&lines);
	buf_reset(&warnings);
	while (fgets(message, sizeof(message), in)) {
		const char *text = strchr(message, ' ') + 1;

		if (*message == LOG_MESSAGE_LINE)
			ck_assert_int_eq(
				buf_printf(&lines, "%.*s|", (int)strlen(text) - 1, text), 0);
		else if (*message == LOG_MESSAGE_WARNING)
			ck_assert_int_eq(buf_str(&warnings, text), 0);
	}
	ck_assert_int_eq(*message, LOG_MESSAGE_END);
}

/* Returns the lines of n1, each with a bar behind it. */
static const char *read_query(int64_t since, int64_t n)
{
	FILE *out = tmpfile();

	ck_assert_ptr_nonnull(out);
	log_read(&folder, &(struct log_query){"n1", since, n}, fileno(out));
	rewind(out);
	parse_messages(out);
	fclose(out);
	return buf_cstr(&lines);
}

/* Each limit has to give the end of the same lines. warning NULL: there is none. */
static void expect(const char *all, const char *warning)
{
	int64_t n = 0;

	ck_assert_str_eq(read_query(0, 0), all);
	if (warning)
		ck_assert_msg(strstr(buf_cstr(&warnings), warning), "%s", buf_cstr(&warnings));
	else
		ck_assert_str_eq(buf_cstr(&warnings), "");
	for (size_t i = strlen(all); i-- > 0;) {
		if (i == 0 || all[i - 1] == '|')
			ck_assert_str_eq(read_query(0, ++n), all + i);
	}
	ck_assert_str_eq(read_query(0, n + 1), all);
}

/* ---- rotation ---- */

START_TEST(a_line_continues_across_a_rotation)
{
	expect("", NULL);
	log_output(".2023-11-14", 0, "boot\r\nKernel pa");
	log_event(SET "n1", "", 1, ROTATION, "{}");
	log_output("", 1, "nic\r\nlast words");
	log_event(SET "n1", "", 2, ATTACH, "al\033ice");
	log_event(SET "n1", "", 3, DETACH, "bob");
	expect("boot|Kernel panic|last words|[connection by al?ice]|[disconnection by bob]|", NULL);
	ck_assert_str_eq(read_query(T0 + 3, 0), "[disconnection by bob]|");
}
END_TEST

START_TEST(names_order_only_the_logs_of_one_second)
{
	static const char *const suffixes[] = {
		".2", ".2023-11-14", "", ".10", ".2023-11-14.1", ".2023-11-13", ".2023-11-14.2"};

	for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
		log_output(suffixes[i], 5, suffixes[i]);
		log_output(suffixes[i], 5, "\n");
	}
	log_output(".1", 0, "first\n");
	expect("first|.2023-11-13|.2023-11-14.2|.2023-11-14.1|.2023-11-14|.10|.2||", NULL);
}
END_TEST

START_TEST(the_logs_of_nodes_with_longer_names_are_left_out)
{
	static const char *const others[] = {SET "n10", SET "n1.1", SET "n1-bmc", SET "n1.cblx"};

	log_output("", 1, "own\n");
	log_event(others[_i], "", 0, OUTPUT, "other\n");
	log_event(others[_i], ".2", 0, OUTPUT, "other\n");
	expect("own|", NULL);
}
END_TEST

START_TEST(logs_of_two_folders_are_interleaved_and_a_copy_counts_once)
{
	static const struct {
		const char *node;
		int64_t at;
		const char *data;
	} records[] = {
		{SET "n1", 1, "1\n"},
		{SET "n1", 2, "2\n"},
		{SET "n1", 3, "3\n"},
		{SET "n1", 6, "6\n"},
		{SET "n1", 7, "7\n"},
		{FORMER "n1", 1, "1\n"},
		{FORMER "n1", 2, "2\n"},
		{FORMER "n1", 4, "4\n"},
		{FORMER "n1", 5, "5\n"},
		{FORMER "n1", 8, "8\n"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(records); i++)
		log_event(records[i].node, "", records[i].at, OUTPUT, records[i].data);
	log_output(".bak", 1, "1\n");
	expect("1|2|3|4|5|6|7|8|", NULL);
}
END_TEST

START_TEST(the_latest_lines_begin_with_no_fragment)
{
	CLEANUP(buf_done) struct buf all = BUF_INIT(4096);

	for (int i = 0; i < 20; i++) {
		const char *suffix = i < 10 ? ".1" : "";
		CLEANUP(freep) char *end = xasprintf("1mne %d\r\n", i);

		log_output(suffix, i, "l");
		log_output(suffix, i, "i\033[");
		log_output(suffix, i, end);
		ck_assert_int_eq(buf_printf(&all, "line %d|", i), 0);
	}
	expect(buf_cstr(&all), NULL);
}
END_TEST

/* ---- damage ---- */

#define TEXT	SET "n1.2"
#define INDEX	SET "n1.cbl.2"
#define DAMAGED "n1.2 or its index is damaged"

static void log_three_files(void)
{
	log_output(".3", 0, "a\n");
	log_output(".2", 1, "b\n");
	log_output(".2", 2, "c\n");
	log_output(".2", 3, "d\n");
	log_output("", 4, "e\n");
}

START_TEST(an_index_may_be_cut_anywhere)
{
	static const char *const left[] = {"a|e|", "a|b|e|", "a|b|c|e|"};

	log_three_files();
	for (off_t size = 3 * RECORD - 1; size >= 0; size--) {
		cut_file(INDEX, size);
		expect(left[size / RECORD], DAMAGED);
	}
}
END_TEST

START_TEST(a_text_may_be_cut_anywhere)
{
	static const char *const left[] = {"a|e|", "a|b|e|", "a|b|c|e|", "a|b|c|d|e|"};

	log_three_files();
	for (off_t size = 5; size >= 0; size--) {
		cut_file(TEXT, size);
		expect(left[(size + 1) / 2], DAMAGED);
	}
}
END_TEST

/* The size, type, offset, time and padding of a record. */
START_TEST(a_damaged_record_costs_only_its_own_line)
{
	static const off_t fields[] = {0, 1, 2, 8, 14};
	CLEANUP(closep) int fd = -1;

	log_three_files();
	fd = open_file(INDEX, O_WRONLY);
	ck_assert_int_eq(pwrite(fd, "\xff", 1, RECORD + fields[_i]), 1);
	expect("a|b|d|e|", DAMAGED);
}
END_TEST

START_TEST(records_behind_a_torn_one_are_found_and_begin_a_new_line)
{
	/* If only the end is missing, the next record completes it to a valid one, and is lost in its place. */
	const bool is_completed = _i == 11 || _i == 12;

	log_output("", 0, "before");
	log_output("", 1, " lost");
	cut_file(SET "n1.cbl", RECORD + _i);
	log_output("", 2, "after\n");
	log_output("", 3, "last\n");
	expect(is_completed ? "before lost|last|" : "before|after|last|",
		"n1 or its index is damaged");
}
END_TEST

enum replacement { NOTHING, LINK, PIPE, FOLDER };

static const struct refusal {
	const char *file;
	enum replacement by;
	const char *warning;
} refusals[] = {
	{INDEX, NOTHING, "n1.2 was skipped because it has no index"},
	{TEXT, NOTHING, "n1.2: No such file"},
	{TEXT, LINK, "n1.2 is a link"},
	{INDEX, LINK, "n1.cbl.2 is a link"},
	{TEXT, PIPE, "n1.2 is not a regular file"},
	{INDEX, PIPE, "n1.cbl.2 is not a regular file"},
	{INDEX, FOLDER, "n1.cbl.2 is not a regular file"},
};

START_TEST(a_file_that_is_refused_is_named)
{
	const struct refusal *row = &refusals[_i];

	log_three_files();
	ck_assert_int_eq(renameat(at_top, row->file, at_top, SET "elsewhere"), 0);
	if (row->by == LINK)
		ck_assert_int_eq(symlinkat("elsewhere", at_top, row->file), 0);
	else if (row->by == PIPE)
		ck_assert_int_eq(mkfifoat(at_top, row->file, 0600), 0);
	else if (row->by == FOLDER)
		ck_assert_int_eq(mkdirat(at_top, row->file, 0700), 0);
	expect("a|e|", row->warning);
}
END_TEST

START_TEST(a_link_to_the_folder_is_not_followed)
{
	log_output("", 0, "a\n");
	ck_assert_int_eq(renameat(at_top, "set/consoles", at_top, "set/elsewhere"), 0);
	ck_assert_int_eq(symlinkat("elsewhere", at_top, "set/consoles"), 0);
	expect("", "links are not followed");
}
END_TEST

START_TEST(the_name_of_a_file_cannot_forge_a_message)
{
	close(open_file(SET "n1.\nL1 forged\033", O_WRONLY | O_CREAT));
	expect("", "n1.?L1 forged? was skipped");
}
END_TEST

START_TEST(a_compressed_log_is_named_only_if_its_lines_are_wanted)
{
	log_output(".1.gz", 0, "old\n");
	log_output("", 10, "a\nb\n");
	expect("a|b|", "n1.1.gz was skipped because it is compressed");
	ck_assert_str_eq(read_query(T0 + 1, 0), "a|b|");
	ck_assert_str_eq(buf_cstr(&warnings), "");
	ck_assert_str_eq(read_query(0, 1), "b|");
	ck_assert_str_eq(buf_cstr(&warnings), "");
}
END_TEST

/* ---- the state of a console ---- */

/* Confluent has started at 10, and output counts from 20. */
static const struct console {
	struct {
		int64_t at; /* 0: no record */
		enum event event;
	} records[2];
	enum log_console state;
} consoles[] = {
	{{}, LOG_CONSOLE_NO_RECORD},
	{{{11, ATTACH}}, LOG_CONSOLE_NO_RECORD},
	{{{9, CONNECT}}, LOG_CONSOLE_DOWN},
	{{{11, CONNECT}, {12, ATTACH}}, LOG_CONSOLE_CONNECTED},
	{{{11, CONNECT}, {12, DISCONNECT}}, LOG_CONSOLE_DOWN},
	{{{11, DISCONNECT}, {19, OUTPUT}}, LOG_CONSOLE_DOWN},
	{{{11, DISCONNECT}, {20, OUTPUT}}, LOG_CONSOLE_CONNECTED},
};

static enum log_console read_console(void)
{
	char node[] = "n1";
	const struct log_console_query query = {.node = node, .output_since = T0 + 20};
	enum log_console state;

	log_read_consoles(&folder, T0 + 10, &query, 1, &state);
	return state;
}

START_TEST(the_last_records_show_the_state)
{
	const struct console *row = &consoles[_i];

	for (size_t i = 0; i < ARRAY_SIZE(row->records) && row->records[i].at; i++)
		log_event(SET "n1", "", row->records[i].at, row->records[i].event, "x");
	ck_assert_int_eq(read_console(), row->state);
}
END_TEST

START_TEST(the_latest_folder_counts_and_a_torn_index_shows_nothing)
{
	log_event(SET "n1", "", 11, DISCONNECT, "x");
	log_event(FORMER "n1", "", 12, CONNECT, "x");
	ck_assert_int_eq(read_console(), LOG_CONSOLE_CONNECTED);
	log_event(SET "n1", "", 13, DISCONNECT, "x");
	ck_assert_int_eq(read_console(), LOG_CONSOLE_DOWN);
	cut_file(SET "n1.cbl", 2 * RECORD - 1);
	ck_assert_int_eq(read_console(), LOG_CONSOLE_UNKNOWN);
}
END_TEST

static void set_up(void)
{
	static const char *const folders[] = {"set", SET, "former", FORMER};

	top = test_folder_new();
	at_top = open(top, O_PATH | O_CLOEXEC);
	for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
		ck_assert_int_eq(mkdirat(at_top, folders[i], 0700), 0);
	folder = (struct log_folder){
		.path = file_join(top, "set"), .former = file_join(top, "former")};
	buf_init(&lines, 1 << 16);
	buf_init(&warnings, 1 << 16);
}

static void tear_down(void)
{
	buf_done(&lines);
	buf_done(&warnings);
	log_folder_done(&folder);
	close(at_top);
	test_folder_remove(top);
}

static Suite *make_suite(void)
{
	Suite *s = suite_create("log_reader");
	TCase *t = tcase_create("log_reader");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_line_continues_across_a_rotation);
	tcase_add_test(t, names_order_only_the_logs_of_one_second);
	tcase_add_loop_test(t, the_logs_of_nodes_with_longer_names_are_left_out, 0, 4);
	tcase_add_test(t, logs_of_two_folders_are_interleaved_and_a_copy_counts_once);
	tcase_add_test(t, the_latest_lines_begin_with_no_fragment);
	tcase_add_test(t, an_index_may_be_cut_anywhere);
	tcase_add_test(t, a_text_may_be_cut_anywhere);
	tcase_add_loop_test(t, a_damaged_record_costs_only_its_own_line, 0, 5);
	tcase_add_loop_test(t, records_behind_a_torn_one_are_found_and_begin_a_new_line, 1, RECORD);
	tcase_add_loop_test(t, a_file_that_is_refused_is_named, 0, ARRAY_SIZE(refusals));
	tcase_add_test(t, a_link_to_the_folder_is_not_followed);
	tcase_add_test(t, the_name_of_a_file_cannot_forge_a_message);
	tcase_add_test(t, a_compressed_log_is_named_only_if_its_lines_are_wanted);
	tcase_add_loop_test(t, the_last_records_show_the_state, 0, ARRAY_SIZE(consoles));
	tcase_add_test(t, the_latest_folder_counts_and_a_torn_index_shows_nothing);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
