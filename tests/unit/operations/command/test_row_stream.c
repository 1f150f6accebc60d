/*
 * The lists of names of command/row_stream.h: copied, abbreviated in steps, and shortened for a sentence.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "command/row_stream.h"
#include "noderange/noderange.h"
#include "tests/lib/suite.h"

/* alike: n1, n2, …; else names that can't be abbreviated. */
static char **make_names(size_t n, bool alike)
{
	char **names = xcalloc(n + 1, sizeof(*names));

	for (size_t i = 0; i < n; i++)
		names[i] = alike ? xasprintf("n%zu", i + 1)
				 : xasprintf("%c%zuhost%c", (int)('a' + i % 26), i * 7,
					   (int)('a' + i % 25));
	return names;
}

static void free_names(char **names)
{
	for (char **at = names; *at; at++)
		free(*at);
	free(names);
}

START_TEST(names_are_copied)
{
	char **from = make_names(3, true);
	struct row_names names;

	row_names_init(&names, (const char *const *)from, 3);
	free_names(from);
	ck_assert_uint_eq(names.n, 3);
	ck_assert_str_eq(names.at[0], "n1");
	ck_assert_str_eq(names.at[2], "n3");
	row_names_done(&names);
	row_names_init(&names, NULL, 0);
	ck_assert_uint_eq(names.n, 0);
	row_names_done(&names);
}
END_TEST

/* Whatever the pieces, all names are in the text, each once. */
START_TEST(steps_make_one_noderange)
{
	static const size_t sizes[] = {1, 2, 19999, 20000, 20001, 45000};
	size_t n = sizes[_i], pieces = 1;
	char **names = make_names(n, true);
	struct row_abbreviation abbreviation = {NULL};
	struct noderange_names back;
	struct err err = {""};

	while (!row_names_abbreviate(&abbreviation, (const char *const *)names, n))
		pieces++;
	/* many names must not hold up the loop */
	ck_assert(n <= 20000 || pieces > 1);
	ck_assert_msg(noderange_expand(abbreviation.text, &back, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(back.n, n);
	noderange_names_done(&back);
	free(abbreviation.text);
	free_names(names);
}
END_TEST

START_TEST(no_names_are_an_empty_noderange)
{
	struct row_abbreviation abbreviation = {NULL};

	ck_assert(row_names_abbreviate(&abbreviation, NULL, 0));
	ck_assert_str_eq(abbreviation.text, "");
	free(abbreviation.text);
}
END_TEST

START_TEST(a_short_list_is_complete)
{
	char **names = make_names(20000, true);
	char *text = row_names_text((const char *const *)names, 20000);

	ck_assert_str_eq(text, "n[1:20000]");
	free(text);
	free_names(names);
}
END_TEST

START_TEST(a_long_list_ends_with_an_ellipsis)
{
	static const size_t sizes[] = {100, 5000, 30000};
	size_t n = sizes[_i];
	char **names = make_names(n, false);
	char *text = row_names_text((const char *const *)names, n);
	struct noderange_names some;
	struct err err = {""};
	size_t len = strlen(text);

	ck_assert_uint_le(len, 304);
	ck_assert_str_eq(text + len - 4, ",...");
	text[len - 4] = '\0';
	ck_assert_msg(noderange_expand(text, &some, &err) == 0, "%s: %s", text, err.text);
	ck_assert_uint_gt(some.n, 5);
	ck_assert_uint_lt(some.n, n);
	noderange_names_done(&some);
	free(text);
	free_names(names);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("row_stream");
	TCase *t = tcase_create("names");

	tcase_add_test(t, names_are_copied);
	tcase_add_loop_test(t, steps_make_one_noderange, 0, 6);
	tcase_add_test(t, no_names_are_an_empty_noderange);
	tcase_add_test(t, a_short_list_is_complete);
	tcase_add_loop_test(t, a_long_list_ends_with_an_ellipsis, 0, 3);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
