/* What each release can do. */
#include "config.h"

#include "core/features.h"

#include "tests/lib/suite.h"

START_TEST(a_feature_stays_in_all_later_releases)
{
	ck_assert(!release_can("0.1.0", _i));
	ck_assert(release_can(PACKAGE_VERSION, _i));
	ck_assert(release_can("0.10.0", _i));
	ck_assert(release_can("1.0.0", _i));
	ck_assert(release_can("", _i));
}
END_TEST

START_TEST(a_feature_begins_with_a_minor_release)
{
	ck_assert(!release_can("0.3.12", FEATURE_FORWARDING));
	ck_assert(release_can("0.4.0", FEATURE_FORWARDING));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("features");
	TCase *t = tcase_create("features");

	tcase_add_loop_test(t, a_feature_stays_in_all_later_releases, 0, FEATURES);
	tcase_add_test(t, a_feature_begins_with_a_minor_release);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
