/* Which releases work beside this one. */
#include "config.h"

#include <errno.h>

#include "core/release.h"

#include "tests/lib/suite.h"

START_TEST(the_last_release_and_all_later_ones_are_accepted)
{
	static const char *const versions[] = {
		RELEASE_OLDEST, "0.9.12", PACKAGE_VERSION, "0.100.0", "1.0.0", "", NULL};

	for (size_t i = 0; i < ARRAY_SIZE(versions); i++)
		ck_assert_int_eq(release_check("mgt2", versions[i], NULL), 0);
}
END_TEST

START_TEST(an_earlier_one_is_named)
{
	struct err err = {""};

	ck_assert(release_is_too_old("0.1.0"));
	ck_assert_int_eq(release_check("mgt2", "0.8.12", &err), -EPROTONOSUPPORT);
	ck_assert_str_eq(err.text,
		"mgt2 runs release 0.8.12, which is too old: upgrade it to " PACKAGE_VERSION);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("release");
	TCase *t = tcase_create("release");

	tcase_add_test(t, the_last_release_and_all_later_ones_are_accepted);
	tcase_add_test(t, an_earlier_one_is_named);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
