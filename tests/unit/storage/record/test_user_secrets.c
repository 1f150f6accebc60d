/*
 * A former record of a user gets the present secrets, and keeps all else.
 */
#include "config.h"
#include "record/user_secrets.h"

#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"
#include "trust/bundle.h"
#include "trust/seal.h"

#define KEY "users/alice"

static const struct {
	const char *former, *present; /* NULL: the user is gone */
	const char *result;	      /* NULL: nothing is written */
	bool revoked;
} cases[] = {
	{"{\"role\":\"a\",\"secret.apikey\":\"1\"}", "{\"role\":\"b\",\"secret.apikey\":\"1\"}"},
	{"{\"role\":\"a\",\"cryptpass\":\"1\"}", NULL},
	{"{\"role\":\"a\",\"secret.apikey\":\"1\"}", "{\"role\":\"b\"}", "{\"role\":\"a\"}", true},
	{"{\"role\":\"a\",\"secret.apikey\":\"1\"}", NULL, "{\"role\":\"a\"}", true},
	{"{\"secret.apikey\":\"1\"}", "{\"secret.apikey\":\"2\"}", "{\"secret.apikey\":\"2\"}",
		true},
	{"{\"later\":\"1\"}", "{\"secret.later\":\"2\",\"later\":\"3\"}",
		"{\"later\":\"1\",\"secret.later\":\"2\"}", false},
	{"{\"crypted.pin\":{\"hashvalue\":\"1\"},\"secretary\":\"x\"}", "{}",
		"{\"secretary\":\"x\"}", true},
	{"{\"secret.apikey\":\"1\"}", "no record"},
	{"no record", "{\"secret.apikey\":\"1\"}"},
};

static char *sealed(const struct bundle *bundle, const char *text)
{
	char *value = NULL;

	if (text)
		ck_assert_int_eq(seal_value(bundle, KEY, text, strlen(text), &value, NULL), 0);
	return value;
}

START_TEST(the_present_secrets_take_the_place_of_former_ones)
{
	CLEANUP(bundle_freep) struct bundle *bundle = bundle_new();
	CLEANUP(freep) char *former = NULL;
	CLEANUP(freep) char *present = NULL;
	CLEANUP(freep) char *result = NULL;
	CLEANUP(freep) char *clear = NULL;
	bool revoked;
	size_t len;

	bundle->id = xstrdup("0123");
	former = sealed(bundle, cases[_i].former);
	present = sealed(bundle, cases[_i].present);
	result = user_secrets_keep_sealed(bundle, KEY, former, present, &revoked);
	if (result)
		ck_assert_int_eq(
			seal_open(bundle, KEY, result, strlen(result), &clear, &len, NULL), 0);
	ck_assert_pstr_eq(clear, cases[_i].result);
	ck_assert_int_eq(revoked, cases[_i].revoked);
}
END_TEST

static Suite *user_secrets_suite(void)
{
	Suite *suite = suite_create("user_secrets");
	TCase *tc = tcase_create("keep");

	tcase_add_loop_test(
		tc, the_present_secrets_take_the_place_of_former_ones, 0, ARRAY_SIZE(cases));
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(user_secrets_suite)
