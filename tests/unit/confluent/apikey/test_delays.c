#include "config.h"
#include "apikey/delays.h"

#include "base/mem.h"
#include "tests/lib/suite.h"

static struct delays delays;
static usec_t now;

static void setup(void)
{
	delays = (struct delays){0};
	now = 1000 * DELAYS_SLOT;
}

static void teardown(void)
{
	delays_done(&delays);
}

static void add(unsigned attempts, const char *late)
{
	while (attempts-- > 0)
		delays_add(&delays, late, now);
}

static void expect(const char *names)
{
	CLEANUP(freep) char *found = delays_members(&delays, now);

	ck_assert_pstr_eq(found, names);
}

START_TEST(a_single_node_that_keeps_missing_its_key_names_the_member)
{
	for (int i = 0; i < DELAYS_MIN; i++) {
		expect(NULL);
		add(1, "sn1");
		now += DELAYS_SLOT;
	}
	expect("sn1");
	now += DELAYS_SLOT;
	expect(NULL);
}
END_TEST

START_TEST(a_few_late_keys_of_a_crowd_name_nobody)
{
	add(1000, NULL);
	add(50, "sn1");
	expect(NULL);
	add(300, "mgt2");
	expect("mgt2");
	add(300, "sn1");
	expect("sn1, mgt2");
	now += 1000 * DELAYS_SLOT;
	expect(NULL);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("apikey/delays");
	TCase *tcase = tcase_create("delays");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_single_node_that_keeps_missing_its_key_names_the_member);
	tcase_add_test(tcase, a_few_late_keys_of_a_crowd_name_nobody);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
