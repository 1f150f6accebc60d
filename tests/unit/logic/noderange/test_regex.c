/* Regular expressions: matches, errors, and the limit of their time. */
#include "config.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "base/buf.h"
#include "base/mem.h"
#include "noderange/regex.h"
#include "tests/lib/suite.h"

static char *repeat(const char *text, size_t n, const char *end)
{
	struct buf out = BUF_INIT((size_t)1 << 20);

	while (n-- > 0)
		ck_assert_int_eq(buf_str(&out, text), 0);
	ck_assert_int_eq(buf_str(&out, end), 0);
	return buf_take(&out);
}

static const struct {
	const char *expression, *text;
	bool found;
} searches[] = {
	{"", "x", true},
	{"b", "abc", true},
	{"^b", "abc", false},
	{"c$", "abc", true},
	{"^abc$", "abc", true},
	{"^abc$", "abcd", false},
	{"a.c", "abc", true},
	{"a.c", "a\nc", false},
	{"^a*$", "", true},
	{"^a*$", "aaaa", true},
	{"^a*$", "aab", false},
	{"a+b", "caab", true},
	{"^a+$", "", false},
	{"ab*c", "ac", true},
	{"[a-c]x", "bx", true},
	{"[^a-c]x", "bx", false},
	{"[]x]", "]", true},
	{"[^]x]", "]", false},
	{"[a-]", "-", true},
	{"[\\d]+$", "n12", true},
	{"^[\\w]+$", "a_1\xc3\xa9", true},
	{"[\\s]", "a b", true},
	{"^[\\S]+$", "a b", false},
	{"[\\]]", "\\]", true},
	{"^.$", "\xc3\xa9", true},
	{"^..$", "\xc3\xa9", false},
	{"[\xc3\xa0-\xc3\xbf]", "\xc3\xa9", true},
	{"[^\xc3\xa9]", "\xc3\xa9", false},
	{".", "\xff", false},
	{"[[:a]", "[", true},
	{"^[[:alpha:]", "p", true},
	{"^[\\\\[:alpha:]", "p", true},
	{"^[]+]+$", "]+]", true},
	{"a++a", "aaaa", false},
	{"a++b", "aaab", true},
	{"^a*+$", "aa", true},
	{"a*+a", "aa", false},
	{"x$", "x\n", true},
	{"^$", "", true},
	{"a^b", "ab", false},
	{"$a", "a", false},
	{"n1++", "n1", true},
	{"n1++1", "n11", false},
};

static int search(const char *expression, const char *text, uint64_t *spent)
{
	CLEANUP(regex_freep) struct regex *regex = NULL;
	struct err err = {""};

	ck_assert_msg(regex_new(&regex, expression, strlen(expression), spent, &err) == 0, "%s: %s",
		expression, err.text);
	return regex_search(regex, text, strlen(text), spent);
}

START_TEST(an_expression_is_found_as_upstream_finds_it)
{
	const char *expression = searches[_i].expression, *text = searches[_i].text;
	uint64_t spent = 0;

	ck_assert_msg(search(expression, text, &spent) == searches[_i].found, "%s in %s",
		expression, text);
}
END_TEST

/* Long texts are searched in another way than short ones. */
START_TEST(an_expression_is_found_anywhere_in_a_long_text)
{
	static const struct {
		const char *expression;
		int found;
	} rows[] = {{"key$", 1}, {"^a*key$", 1}, {"a+k", 1}, {"k.y", 1}, {"^key", 0}, {"ak*+k", 0},
		{"[^a]+y$", 1}, {"key.", 0}};
	CLEANUP(freep) char *text = repeat("a", 100000, "key");
	uint64_t spent = 0;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		ck_assert_msg(search(rows[i].expression, text, &spent) == rows[i].found, "%s",
			rows[i].expression);
}
END_TEST

static const struct {
	const char *expression, *error;
} bad[] = {
	{"*a", "quantifier does not follow a repeatable item"},
	{"a**", "quantifier does not follow a repeatable item"},
	{"a+++", "quantifier does not follow a repeatable item"},
	{"^*", "quantifier does not follow a repeatable item"},
	{"a[b", "missing terminating ] for character class"},
	{"[z-a]", "range out of order in character class"},
	{"[\\d-z]", "invalid range in character class"},
	{"[\\q]", "unrecognized character follows \\"},
	{"a|b", "not supported in a regular expression here: ?|(){}\\"},
	{"a\xff", "UTF-8 error: illegal byte (0xfe or 0xff)"},
};

START_TEST(a_wrong_expression_is_told)
{
	struct regex *regex = NULL;
	struct err err = {""};
	uint64_t spent = 0;

	ck_assert_int_eq(
		regex_new(&regex, bad[_i].expression, strlen(bad[_i].expression), &spent, &err),
		-EINVAL);
	ck_assert_str_eq(err.text, bad[_i].error);
}
END_TEST

static double processor_seconds(void)
{
	return (double)clock() / CLOCKS_PER_SEC;
}

/* A backtracking engine would take hours for each of them. */
START_TEST(no_expression_takes_long)
{
	static const char *const pieces[] = {".*a", "a*", "[ab]+", "a", "a*+b*"};
	CLEANUP(freep) char *text = repeat("a", 256 << 10, "");
	uint64_t spent = 0;

	for (size_t i = 0; i < ARRAY_SIZE(pieces); i++) {
		for (unsigned n = 1; n <= 256; n *= 4) {
			CLEANUP(freep) char *expression = repeat(pieces[i], n, "[bc]");

			for (size_t len = 16; len <= 256 << 10; len *= 4) {
				double began = processor_seconds();

				(void)search(expression, text + (256 << 10) - len, &spent);
				ck_assert_msg(processor_seconds() - began < 1, "%s: %zu bytes",
					expression, len);
			}
		}
	}
}
END_TEST

static double seconds_to_search(const char *expression, const char *text)
{
	CLEANUP(regex_freep) struct regex *regex = NULL;
	struct err err = {""};
	uint64_t spent = 0;
	double began;

	ck_assert_int_eq(regex_new(&regex, expression, strlen(expression), &spent, &err), 0);
	began = processor_seconds();
	for (int i = 0; i < 5000; i++)
		ck_assert_int_eq(regex_search(regex, text, strlen(text), &spent), 0);
	return processor_seconds() - began;
}

/* Both are charged alike, and 20,000 names are searched in a few turns of the loop. */
START_TEST(a_short_text_takes_no_longer_than_a_longer_one)
{
	static const char expression[] = "[\\w]*[\\w]*[\\w]*[\\w]*[\\w]*[\\w]*[-.]";
	double shorter = seconds_to_search(expression, "aaaaaaaaaaaaaaaa");
	double longer = seconds_to_search(expression, "aaaaaaaaaaaaaaaaa");

	ck_assert_msg(shorter < 3 * longer, "%.3f s and %.3f s", shorter, longer);
}
END_TEST

static Suite *regex_suite(void)
{
	Suite *suite = suite_create("regex");
	TCase *tc = tcase_create("expressions");

	tcase_add_loop_test(
		tc, an_expression_is_found_as_upstream_finds_it, 0, ARRAY_SIZE(searches));
	tcase_add_test(tc, an_expression_is_found_anywhere_in_a_long_text);
	tcase_add_loop_test(tc, a_wrong_expression_is_told, 0, ARRAY_SIZE(bad));
	tcase_add_test(tc, no_expression_takes_long);
	tcase_add_test(tc, a_short_text_takes_no_longer_than_a_longer_one);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(regex_suite)
