#include "config.h"

#include <stdio.h>

#include "base/mem.h"
#include "copy/invalid_keys.h"
#include "tests/lib/suite.h"

START_TEST(invalid_keys_are_reported_once)
{
	struct invalid_keys *invalid = invalid_keys_new();

	ck_assert(invalid_keys_add(invalid, "a", 1));
	ck_assert(!invalid_keys_add(invalid, "a", 1));
	ck_assert(invalid_keys_add(invalid, "a", 2));
	ck_assert(invalid_keys_add(invalid, "b", 1));
	invalid_keys_begin(invalid);
	ck_assert(!invalid_keys_add(invalid, "b", 1));
	invalid_keys_end(invalid);
	ck_assert_uint_eq(invalid_keys_count(invalid), 1);
	invalid_keys_remove(invalid, "b");
	invalid_keys_remove(invalid, "c");
	ck_assert_uint_eq(invalid_keys_count(invalid), 0);
	for (int i = 0; i < 2 * INVALID_KEYS_MAX; i++) {
		CLEANUP(freep) char *key = xasprintf("k%d", i);

		invalid_keys_add(invalid, key, 1);
	}
	ck_assert_uint_eq(invalid_keys_count(invalid), INVALID_KEYS_MAX);
	invalid_keys_free(invalid);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("invalid keys");
	TCase *t = tcase_create("reports");

	tcase_add_test(t, invalid_keys_are_reported_once);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
