/* Who holds a floating address. */
#include "config.h"

#include "findings/holders.h"

#include "base/macros.h"
#include "tests/lib/suite.h"

#define A "10.1.0.11"
#define B "10.1.0.12"

static const struct row {
	struct holding all[4];
	bool complete;
	const char *unheld, *expects;
	const char *shared, *holders;
} rows[] = {
	{{{0}}, true},
	{{{"mgt1", A, true}, {"mgt1", B}, {"mgt2", A}, {"mgt2", B, true}}, true},
	{{{"mgt1", A, true}, {"mgt1", B, true}, {"mgt2", A}, {"mgt2", B}}, true},
	{{{"mgt1", A, true}, {"mgt2", A}, {"mgt2", B}}, true, B, "mgt2"},
	/* A member that has not reported may hold it. */
	{{{"mgt1", A, true}, {"mgt2", A}, {"mgt2", B}}, false},
	{{{"mgt1", A, true}, {"mgt2", A}, {"mgt3", A, true}}, false, NULL, NULL, A, "mgt1,mgt3"},
	{{{"mgt1", A}, {"mgt1", B, true}, {"mgt2", B, true}}, true, A, "mgt1", B, "mgt1,mgt2"},
};

START_TEST(faults_are_found)
{
	const struct row *row = &rows[_i];
	struct holders found = {0};
	size_t n = 0;

	while (n < ARRAY_SIZE(row->all) && row->all[n].member)
		n++;
	holders_update(&found, row->all, n, row->complete, 1);
	ck_assert_pstr_eq(found.unheld.address, row->unheld);
	ck_assert_pstr_eq(found.unheld.members, row->expects);
	ck_assert_pstr_eq(found.shared.address, row->shared);
	ck_assert_pstr_eq(found.shared.members, row->holders);
	holders_done(&found);
}
END_TEST

START_TEST(a_fault_is_as_old_as_its_last_beginning)
{
	struct holding one = {"mgt1", A, false};
	struct holders found = {0};

	holders_update(&found, &one, 1, true, 10);
	holders_update(&found, &one, 1, true, 20);
	ck_assert_int_eq(found.unheld.since, 10);
	one.holds = true;
	holders_update(&found, &one, 1, true, 30);
	one.holds = false;
	holders_update(&found, &one, 1, true, 40);
	ck_assert_int_eq(found.unheld.since, 40);
	holders_done(&found);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("findings/holders");
	TCase *tcase = tcase_create("holders");

	tcase_add_loop_test(tcase, faults_are_found, 0, ARRAY_SIZE(rows));
	tcase_add_test(tcase, a_fault_is_as_old_as_its_last_beginning);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
