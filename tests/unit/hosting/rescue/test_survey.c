/* Whether a rescue may begin, given the members' answers. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/macros.h"
#include "rescue/survey.h"
#include "tests/lib/suite.h"

#define VOTER(host, ...)                                                                           \
	{                                                                                          \
		.name = host, .role = ROLE_VOTER, .answers = true, .state = { __VA_ARGS__ }        \
	}
#define LOST(host)                                                                                 \
	{                                                                                          \
		.name = host, .role = ROLE_VOTER                                                   \
	}
#define DATA .data = true

static struct {
	struct survivor at[3];
	unsigned deleted;
	const char *refusal, *better;
} cases[] = {
	{{VOTER("a", DATA), LOST("b"), LOST("c")}, 0, NULL, ""},
	{{VOTER("a", DATA), VOTER("b", DATA), LOST("c")}, 0, "2 of the 3 voters", ""},
	{{VOTER("a", DATA), VOTER("b", DATA, .revision = 2), LOST("c")}, 1, NULL, "b"},
	{{VOTER("a", .revision = 9), VOTER("b", DATA), LOST("c")}, 0, NULL, "b"},
	{{VOTER("a", DATA), VOTER("b", .epoch = 1), LOST("c")}, 0, "b belongs to a later", ""},
	{{VOTER("a", DATA, .epoch = 1), VOTER("b", DATA, .revision = 9), LOST("c")}, 0, NULL, ""},
	{{VOTER("a", DATA, .moved = true), VOTER("b", DATA, .moved = true), LOST("c")}, 0, NULL,
		""},
	{{VOTER("a", DATA, .moved = true), VOTER("b", DATA), LOST("c")}, 0, "(a, b)", ""},
};

START_TEST(a_rescue_is_refused_if_etcd_can_recover)
{
	const struct survey s = {.at = cases[_i].at, .n = 3, .deleted = cases[_i].deleted};
	const struct survivor *better = survey_better(&s);
	const char *refusal = cases[_i].refusal;
	struct err err = {""};

	ck_assert_int_eq(survey_check(&s, &err), refusal ? -EPERM : 0);
	ck_assert_msg(!refusal || strstr(err.text, refusal), "%s", err.text);
	ck_assert_str_eq(better ? better->name : "", cases[_i].better);
}
END_TEST

START_TEST(exactly_the_lost_members_must_be_named)
{
	struct survey s = {.at = cases[0].at, .n = 3};
	json *named = json_new_array();
	struct err err = {""};

	json_add_str(named, "c");
	ck_assert_int_eq(survey_check_lost(&s, named, &err), -EINVAL);
	ck_assert_ptr_nonnull(strstr(err.text, "are: b, c;"));
	json_add_str(named, "b");
	ck_assert_int_eq(survey_check_lost(&s, named, &err), 0);
	s.n = 1;
	ck_assert_int_eq(survey_check_lost(&s, named, &err), -EINVAL);
	ck_assert_str_eq(err.text, "all members of etcd answer: none is to be given up");
	json_free(named);
}
END_TEST

static Suite *survey_suite(void)
{
	Suite *suite = suite_create("survey");
	TCase *t = tcase_create("verdicts");

	tcase_add_loop_test(t, a_rescue_is_refused_if_etcd_can_recover, 0, ARRAY_SIZE(cases));
	tcase_add_test(t, exactly_the_lost_members_must_be_named);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(survey_suite)
