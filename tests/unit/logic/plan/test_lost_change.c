#include "config.h"

#include <check.h>

#include "base/macros.h"
#include "plan/lost_change.h"
#include "tests/lib/suite.h"

static const struct lost_fork known = {.shared = 10, .settled = 12, .is_newer = true};
static const struct lost_fork older = {.shared = 10, .settled = 12};
static const struct lost_fork unknown = {0};

static const struct row {
	const struct lost_fork *fork;
	struct lost_key key;
	enum lost_verdict verdict;
} rows[] = {
	/* changed, created and deleted in the lost history */
	{&known, {.cached = 11, .created = 5, .present = 5}, LOST_RETURNS},
	{&known, {.cached = 11, .created = 5, .present = 12}, LOST_RETURNS},
	{&known, {.cached = 11, .created = 11}, LOST_RETURNS},
	{&known, {.present = 5}, LOST_RETURNS},
	/* changed, removed and created since */
	{&known, {.cached = 10, .created = 5, .present = 13}, LOST_NOTHING},
	{&known, {.cached = 10, .created = 5}, LOST_NOTHING},
	{&known, {.present = 13}, LOST_NOTHING},
	/* in both */
	{&known, {.cached = 20, .created = 5, .present = 13}, LOST_YIELDS},
	{&known, {.cached = 20, .created = 5, .present = 13, .same = true}, LOST_NOTHING},
	{&known, {.cached = 20, .created = 10}, LOST_YIELDS},
	{&known, {.cached = 20, .created = 20, .touched = true}, LOST_YIELDS},
	/* a cache that has missed the last changes before the fork */
	{&older, {.present = 9}, LOST_NOTHING},
	{&older, {.cached = 5, .created = 5, .present = 9}, LOST_NOTHING},
	{&unknown, {.cached = 5, .created = 5}, LOST_RETURNS},
	{&unknown, {.cached = 20, .created = 5, .present = 5}, LOST_YIELDS},
	{&unknown, {.present = 5}, LOST_NOTHING},
};

START_TEST(a_lost_change_returns_unless_there_is_a_later_one)
{
	ck_assert_int_eq(lost_change_decide(rows[_i].fork, &rows[_i].key), rows[_i].verdict);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("lost_change");
	TCase *t = tcase_create("lost_change");

	tcase_add_loop_test(
		t, a_lost_change_returns_unless_there_is_a_later_one, 0, ARRAY_SIZE(rows));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
