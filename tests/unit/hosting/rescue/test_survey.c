/* Whether a rescue may begin, given the members' answers. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/macros.h"
#include "rescue/survey.h"
#include "tests/lib/suite.h"

#define VOTER(host, ...)                                                                           \
	{                                                                                          \
		.name = host, .role = ROLE_VOTER, .answers = true, .state = {                      \
			.from_disk = true,                                                         \
			__VA_ARGS__                                                                \
		}                                                                                  \
	}
#define LOST(host)                                                                                 \
	{                                                                                          \
		.name = host, .role = ROLE_VOTER                                                   \
	}
#define DATA .data = true

static struct {
	struct survey_member at[3];
	unsigned deleted;
	const char *refusal;
} cases[] = {
	{{VOTER("a", DATA), LOST("b"), LOST("c")}, 0, NULL},
	{{VOTER("a", DATA), VOTER("b", DATA), LOST("c")}, 0, "2 of the 3 etcd voters"},
	{{VOTER("a", DATA), VOTER("b", DATA, .revision = 2), LOST("c")}, 1, NULL},
	{{VOTER("a", .revision = 9), VOTER("b", DATA), LOST("c")}, 0, NULL},
	{{VOTER("a", DATA), VOTER("b", .epoch = 1), LOST("c")}, 0, "b already belongs to a newer"},
	{{VOTER("a", DATA, .epoch = 1), VOTER("b", DATA, .revision = 9), LOST("c")}, 0, NULL},
	{{VOTER("a", DATA, .moved = true), VOTER("b", DATA, .moved = true), LOST("c")}, 0, NULL},
	{{VOTER("a", DATA, .moved = true), VOTER("b", DATA), LOST("c")}, 0, "(a, b)"},
};

START_TEST(a_rescue_is_refused_if_etcd_can_recover)
{
	const struct survey s = {.at = cases[_i].at, .n = 3, .deleted = cases[_i].deleted};
	const char *refusal = cases[_i].refusal;
	struct err err = {""};

	ck_assert_int_eq(survey_check(&s, &err), refusal ? -EPERM : 0);
	ck_assert_msg(!refusal || strstr(err.text, refusal), "%s", err.text);
}
END_TEST

#define BUSY(host, ...)                                                                            \
	{                                                                                          \
		.name = host, .role = ROLE_VOTER, .answers = true, .state = { __VA_ARGS__ }        \
	}
#define FILE_AT(revision, present)                                                                 \
	.file = "f", .file_revision = revision, .file_is_present = present

static struct {
	struct survey_member at[2];
	const char *newest, *file, *unverified;
} sources[] = {
	{{VOTER("a", .revision = 9), VOTER("b", .revision = 9, FILE_AT(9, true))}, "a", NULL, NULL},
	/* an etcd that can't run still has its database */
	{{VOTER("a", DATA, .revision = 9), VOTER("b", .revision = 10)}, "b", NULL, NULL},
	/* an empty learner, whose cache is current */
	{{VOTER("a", DATA, .revision = 9), VOTER("b", DATA, .cache = 99)}, "a", NULL, NULL},
	{{VOTER("a", DATA, .cache = 99), LOST("b")}, NULL, NULL, NULL},
	{{VOTER("a", .revision = 9), VOTER("b", .revision = 8, FILE_AT(10, true))}, "b", "f", NULL},
	{{VOTER("a", .revision = 9, FILE_AT(10, true)), LOST("b")}, "a", "f", NULL},
	{{VOTER("a", .revision = 9), VOTER("b", FILE_AT(5000, false))}, "a", NULL, NULL},
	{{VOTER("a", DATA), VOTER("b", FILE_AT(5000, false))}, "b", "f", NULL},
	{{VOTER("a", .revision = 9, .epoch = 1), VOTER("b", .revision = 99, FILE_AT(98, true))},
		"a", NULL, NULL},
	/* it does not know its revision yet */
	{{VOTER("a", .revision = 9), BUSY("b", DATA)}, "a", NULL, "b"},
};

START_TEST(only_what_is_on_disk_counts_as_newer)
{
	const struct survey s = {.at = sources[_i].at, .n = 2};
	const struct survey_source newest = survey_newest(&s);
	const struct survey_member *unverified = survey_unverified(&s);

	ck_assert_pstr_eq(newest.on ? newest.on->name : NULL, sources[_i].newest);
	ck_assert_pstr_eq(newest.file, sources[_i].file);
	ck_assert_pstr_eq(unverified ? unverified->name : NULL, sources[_i].unverified);
}
END_TEST

START_TEST(exactly_the_lost_members_must_be_named)
{
	struct survey s = {.at = cases[0].at, .n = 3};
	json *named = json_new_array();
	struct err err = {""};

	json_add_str(named, "c");
	ck_assert_int_eq(survey_check_lost(&s, named, &err), -EINVAL);
	ck_assert_ptr_nonnull(strstr(err.text, "on: b, c;"));
	json_add_str(named, "b");
	ck_assert_int_eq(survey_check_lost(&s, named, &err), 0);
	s.n = 1;
	ck_assert_int_eq(survey_check_lost(&s, named, &err), -EINVAL);
	ck_assert_str_eq(err.text, "etcd is responding on all servers: none is lost");
	json_free(named);
}
END_TEST

static Suite *survey_suite(void)
{
	Suite *suite = suite_create("survey");
	TCase *t = tcase_create("verdicts");

	tcase_add_loop_test(t, a_rescue_is_refused_if_etcd_can_recover, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(t, only_what_is_on_disk_counts_as_newer, 0, ARRAY_SIZE(sources));
	tcase_add_test(t, exactly_the_lost_members_must_be_named);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN_STATELESS(survey_suite)
