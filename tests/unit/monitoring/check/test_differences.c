#include "config.h"
#include "check/differences.h"

#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"

static struct differences *d;

/* Takes ' for ". */
static json *parse(const char *text)
{
	CLEANUP(freep) char *copy = xstrdup(text);
	json *value = NULL;

	for (char *at = copy; (at = strchr(at, '\''));)
		*at = '"';
	ck_assert_int_eq(json_parse(copy, strlen(copy), &value, NULL), 0);
	return value;
}

static bool add(const char *member, const char *text)
{
	CLEANUP(json_freep) json *listings = parse(text);

	return differences_add(d, member, listings);
}

static void set(size_t variant, const char *text)
{
	CLEANUP(json_freep) json *listings = parse(text);

	differences_set(d, variant, listings);
}

/* Takes the value. */
static void expect(json *value, const char *text)
{
	CLEANUP(buf_done) struct buf got = BUF_INIT(4096);
	CLEANUP(json_freep) json *wanted = parse(text);

	ck_assert_int_eq(json_print(value, &got), 0);
	ck_assert_msg(json_equal(value, wanted), "%s", buf_cstr(&got));
	json_free(value);
}

static void setup(void)
{
	d = differences_new();
}

static void teardown(void)
{
	differences_free(d);
}

START_TEST(members_that_agree_are_asked_once)
{
	ck_assert(add("a", "{'':{'x':'d1','y':'f2'}}"));
	ck_assert(add("b", "{'':{'y':'f2','x':'d1'}}"));
	ck_assert_uint_eq(differences_variants(d), 1);
	ck_assert_ptr_null(differences_next(d, false));
	expect(differences_json(d), "[]");
}
END_TEST

START_TEST(a_folder_that_is_not_listed_differs_as_a_whole)
{
	add("a", "{'':{'x':'d1','y':'d1'}}");
	add("b", "{'':{'x':'d2','y':'d2'}}");
	expect(differences_next(d, false), "['x','y']");
	set(0, "{'x':{'f':'f1'},'y':{'z':'d1'}}");
	set(1, "{'y':{'z':'d2'}}");
	ck_assert_ptr_null(differences_next(d, true));
	expect(differences_json(d), "[{'path':'x','missing':[],'versions':[['a'],['b']]},"
				    "{'path':'y/z','missing':[],'versions':[['a'],['b']]}]");
}
END_TEST

START_TEST(what_is_unreadable_or_malformed_is_no_difference)
{
	ck_assert(!add("z", "{'':7}"));
	add("a", "{'':{'x':'?','y':[],'kind':'d1'}}");
	add("b", "{'':{'x':'d2','y':'f1','kind':'f1'}}");
	ck_assert_ptr_null(differences_next(d, false));
	expect(differences_json(d), "[{'path':'kind','missing':[],'versions':[['a'],['b']]}]");
}
END_TEST

START_TEST(many_folders_take_several_rounds)
{
	size_t asked = 0, rounds = 0;
	json *folders;

	for (int member = 0; member < 2; member++) {
		CLEANUP(json_freep) json *listings = json_new_object();
		json *top = json_set(listings, "", json_new_object());

		for (int i = 0; i < 150; i++) {
			CLEANUP(freep) char *name = xasprintf("%0200d", i);

			json_set_str(top, name, member ? "d1" : "d2");
		}
		differences_add(d, member ? "a" : "b", listings);
	}
	for (; (folders = differences_next(d, false)); rounds++) {
		asked += json_count(folders);
		json_free(folders);
	}
	ck_assert_uint_eq(rounds, 3);
	ck_assert_uint_eq(asked, 150);
	ck_assert_uint_eq(differences_count(d), 150);
}
END_TEST

static Suite *check_differences_suite(void)
{
	Suite *suite = suite_create("check/differences");
	TCase *tc = tcase_create("differences");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, members_that_agree_are_asked_once);
	tcase_add_test(tc, a_folder_that_is_not_listed_differs_as_a_whole);
	tcase_add_test(tc, what_is_unreadable_or_malformed_is_no_difference);
	tcase_add_test(tc, many_folders_take_several_rounds);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(check_differences_suite)
