#include "config.h"

#include <check.h>
#include <errno.h>
#include <string.h>

#include "accounts/roles.h"
#include "base/text.h"
#include "tests/lib/suite.h"

/* The results are those of Python's fnmatch. */
static const struct {
	const char *pattern, *path;
	bool matches;
} patterns[] = {
	{"*", "", true},
	{"/node*", "/nodegroups/g/attributes/all", true},
	{"/node*/state", "/nodes/n1/power/state/", false},
	{"*a*b", "aabab", true},
	{"/N*", "/nodes", false},
	{"n?", "n\xc3\xa4", true},
	{"n??", "n\xc3\xa4", false},
	{"n?", "n", false},
	{"n[1-3]", "n2", true},
	{"n[1-3]", "n[1-3]", false},
	{"n[!1-3]", "n/", true},
	{"n[^1]", "n2", false},
	{"n[^1]", "n^", true},
	{"n[3-1]", "n2", false},
	{"n[]]", "n]", true},
	{"n[!]]", "n]", false},
	{"n[a-]", "n-", true},
	{"n[", "n[", true},
	{"n[]", "n[]", true},
	{"n[!", "n[!", true},
	{"n[[:digit:]]", "n1", false},
	{"n\\*", "n\\1", true},
	{"n\\*", "n*", false},
};

START_TEST(patterns_match_as_in_python)
{
	ck_assert(roles_match(patterns[_i].pattern, patterns[_i].path) == patterns[_i].matches);
}
END_TEST

/* What the role Operator may do about `update /nodes/n1/identify`. */
static const struct {
	const char *file;
	bool allowed, denied;
} files[] = {
	{"", true, false},
	{"# nothing\nother: 1\nallowedbyrole:\n", true, false},
	{"allowedbyrole: {Operator: {retrieve: ['*']}}", false, false},
	{"allowedbyrole: {Operator: {update: ['*']}, Operator: {}}", false, false},
	{"allowedbyrole: {Operator: {update: '*'}}", true, false},
	{"allowedbyrole: {Operator: {update: /nodes/n1/identify}}", false, false},
	{"allowedbyrole: {Operator: {update: /node*/power/state}}", false, false},
	{"allowedbyrole: {Operator: {update: /node*/identify}}", true, false},
	{"allowedbyrole: {Operator: }", false, false},
	{"deniedbyrole: {Operator: {update: /nodes/n1/identify}}", true, true},
	{"deniedbyrole: {Operator: {update: /node*/power/state}}", true, true},
	{"deniedbyrole: {Operator: {update: ['*fy'], update: [/x]}}", true, true},
	{"deniedbyrole: {Operator: {update: ['*fy']}, Operator: {}}", true, true},
	{"deniedbyrole: {Operator: {update: ['*fy']}}\ndeniedbyrole:", true, true},
	{"deniedbyrole:", true, false},
	{"deniedbyrole: {Operator: {updat: ['*fy']}}", true, true},
	{"deniedbyrole: {Operator: {updat: ['*/state']}}", true, false},
	{"deniedbyrole: {operator: {update: ['*fy']}}", true, true},
	{"deniedbyrole: {operator: {update: ['*fy']}}\nallowedbyrole: {operator: {}}", true, false},
	{"denybyrole: {Operator: {update: ['*fy']}}", true, true},
	{"defaults: {Operator: {update: ['*fy']}}", true, false},
	{"deniedbyrole: {Operator: {update: [node*/identify]}}", true, true},
	{"allowedbyrole: {Operator: {update: [node*/identify]}}", false, false},
	{"deniedbyrole: {Operator: {update: [/x, '*fy']}}", true, true},
	{"deniedbyrole: {Operator: {delete: ['*']}}", true, false},
	{"deniedbyrole: {Operator: {update: }}", true, true},
	{"deniedbyrole: {Operator: {update: [[x]]}}", true, true},
	{"deniedbyrole: {Operator: [update]}", true, true},
	{"a: &a {update: ['*']}\ndeniedbyrole: {Operator: *a}", true, true},
	{"a: &a {update: ['*']}\ndeniedbyrole: {Operator: {<<: [{}, *a]}}", true, true},
	{"a: &a {update: ['*']}\ndeniedbyrole: {Operator: {update: [], <<: *a}}", true, false},
	{"allowedbyrole: {Operator: &a {<<: *a}}", false, false},
};

START_TEST(the_file_replaces_the_entries_of_roles)
{
	struct roles *roles = NULL;

	ck_assert_int_eq(roles_parse(&roles, files[_i].file, strlen(files[_i].file), NULL), 0);
	ck_assert(roles_allow(roles, "Operator", "update", "/nodes/n1/identify") ==
		  files[_i].allowed);
	ck_assert(
		roles_deny(roles, "Operator", "update", "/nodes/n1/identify") == files[_i].denied);
	ck_assert(roles_allow(roles, "Monitor", "retrieve", "/nodes/"));
	roles_free(roles);
}
END_TEST

#define BMC_USERS "/node*/configuration/management_controller/users/*"

static const struct {
	const char *file;
	bool denied;
} bans[] = {
	{"", true},
	{"deniedbyrole: {Operator: {delete: ['*']}}", true},
	{"deniedbyrole: {Operator: {update: []}}", true},
	{"deniedbyrole: {Operator: {}}\nallowedbyrole: {Operator: {update: ['*', "
	 "/node*/configuration/*]}}",
		true},
	{"allowedbyrole: {Other: {update: [" BMC_USERS "]}}", true},
	{"allowedbyrole: {Operator: {update: ['*', "
	 "/node*/configuration/management_controller/users/3]}}",
		true},
	{"allowedbyrole: {Operator: {update: ['*', " BMC_USERS "]}}", false},
	{"allowedbyrole: {Operator: {update: [" BMC_USERS
	 "]}}\ndeniedbyrole: {Operator: {update: ['*/2']}}",
		true},
};

START_TEST(the_accounts_of_bmcs_are_denied_unless_they_are_named)
{
	struct roles *roles = NULL;

	ck_assert_int_eq(roles_parse(&roles, bans[_i].file, strlen(bans[_i].file), NULL), 0);
	ck_assert(roles_deny(roles, "Operator", "update",
			  "/nodes/n1/configuration/management_controller/users/2") ==
		  bans[_i].denied);
	roles_free(roles);
}
END_TEST

static const struct {
	const char *file, *error;
} invalid[] = {
	{"allowedbyrole:\n\tA: {}", "line 2: "},
	{"allowedbyrole:\n  A:\n    retrieve: [*]", "line 3: "},
	{"a: \xff", "line 1: "},
	{"a: 1\n---\nb: 2", "line 2: unexpected second document"},
	{"allowedbyrole", "line 1: expected a mapping of allowedbyrole and deniedbyrole"},
	{"deniedbyrole:\n- A", "line 2: expected a mapping of roles"},
};

START_TEST(an_invalid_file_is_refused_with_its_line)
{
	struct roles *roles = NULL;
	struct err err = {""};

	ck_assert_int_eq(
		roles_parse(&roles, invalid[_i].file, strlen(invalid[_i].file), &err), -EINVAL);
	ck_assert_msg(text_starts(err.text, invalid[_i].error), "%s", err.text);
}
END_TEST

static const struct {
	const char *file, *mistake; /* NULL: none */
} checked[] = {
	{"", NULL},
	{"---\n# nothing\n", NULL},
	{"\xef\xbb\xbf"
	 "deniedbyrole:\r\n  Operator:\r\n    update:\r\n    - " BMC_USERS "\r\n",
		NULL},
	{"allowedbyrole: {A: &a {start: ['*']}, B: {<<: [*a], start: []}}", NULL},
	{"deniedbyrole: {A: {}}\nallowedbyrole: {A: {}}", NULL},
	{"allowedbyrole: {}\ndenybyrole: {}", "line 2: 'denybyrole' is an unknown section"},
	{"deniedbyrole: {}\ndeniedbyrole: {}", "line 2: 'deniedbyrole' appears twice"},
	{"deniedbyrole:\n", "'deniedbyrole' has no roles"},
	{"allowedbyrole:\n A:\n  update: /node*/x", "line 3: 'update' has a string instead"},
	{"allowedbyrole: {A: {<<: {update: /node*/x}}}", "which allows everything"},
	{"deniedbyrole: {Operator: {update: /nodes/}}", "which denies nothing"},
	{"deniedbyrole: {operator: {}}", "'operator' is an unknown role"},
	{"deniedbyrole: {Administrator: {}}", "its rules are ignored"},
	{"deniedbyrole: {Operator: {set: ['*']}}", "'set' is an unknown operation"},
	{"deniedbyrole: {Operator: {update: [nodes/*]}}", "'nodes/*' matches no path"},
	{"deniedbyrole: {Operator: {update: [[/x]]}}", "matches no path"},
	{"deniedbyrole: {Operator: {update: [/nodes/s*]}}",
		"'/nodes/s*' has no effect on commands"},
	{"deniedbyrole: {Operator: {delete: [/node*/x, /nodes/*]}}", "has no effect on commands"},
	{"deniedbyrole: {Operator: {update: [/nodes/s*, /noderange/*s*]}}", NULL},
	{"\ndeniedbyrole: {Operator: {delete: ['*']}}",
		"line 2: these denials replace the built-in"},
	{"deniedbyrole: {Operator: {}}\nallowedbyrole: {Operator: {update: [" BMC_USERS "]}}",
		NULL},
	{"deniedbyrole: {Operator: {}}\nallowedbyrole: {Operator: {update: [/x]}}", NULL},
	{"deniedbyrole: {Monitor: {update: ['/nodes/n[12]/*', '/noderange/n[12]/*']}}", NULL},
	{"deniedbyrole: {Monitor: {start: [/nodes/s*], create: [/nodes/*/shell/*]}}", NULL},
	{"allowedbyrole: {A: {update: [/nodes/s*]}}", NULL},
	{"deniedbyrole: {Operator: {update: }}", "needs a list of patterns"},
	{"deniedbyrole: {Operator: [update]}", "needs a mapping of operations"},
	{"allowedbyrole: {[A]: {}}", "is not a name"},
	{"allowedbyrole: {A: &a {<<: *a}}", "can't be merged"},
};

START_TEST(a_mistake_is_named)
{
	const char *mistake = checked[_i].mistake;
	struct roles *roles = NULL;
	struct err err = {""};

	ck_assert_int_eq(roles_parse(&roles, checked[_i].file, strlen(checked[_i].file), NULL), 0);
	ck_assert_int_eq(roles_check(roles, &err), mistake ? -EINVAL : 0);
	ck_assert_msg(!mistake || strstr(err.text, mistake), "%s", err.text);
	roles_free(roles);
}
END_TEST

static Suite *roles_suite(void)
{
	Suite *suite = suite_create("roles");
	TCase *tc = tcase_create("rules");

	tcase_add_loop_test(tc, patterns_match_as_in_python, 0, ARRAY_SIZE(patterns));
	tcase_add_loop_test(tc, the_file_replaces_the_entries_of_roles, 0, ARRAY_SIZE(files));
	tcase_add_loop_test(tc, an_invalid_file_is_refused_with_its_line, 0, ARRAY_SIZE(invalid));
	tcase_add_loop_test(
		tc, the_accounts_of_bmcs_are_denied_unless_they_are_named, 0, ARRAY_SIZE(bans));
	tcase_add_loop_test(tc, a_mistake_is_named, 0, ARRAY_SIZE(checked));
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(roles_suite)
