/* The part of a bundle that only a collective with its own etcd has. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "tests/lib/suite.h"
#include "tests/unit/lib/trust/bundle_help.h"
#include "trust/bundle.h"

static void add_member(struct bundle *b, const char *place)
{
	b->members = xrealloc(b->members, b->member_count + 1, sizeof(*b->members));
	b->members[b->member_count++] = xstrdup(place);
}

START_TEST(everything_goes_there_and_back)
{
	struct bundle *a = small(), *b = NULL;
	struct err err = {""};
	char *text, *again;

	a->own_etcd = a->alone = true;
	a->epoch = 7;
	a->revision = INT64_MAX;
	add_member(a, "10.0.0.2:13001");
	add_member(a, "[fd00::2]:13001");
	text = encode(a);
	ck_assert(text_starts(text, "collective-bundle 3\n"));
	ck_assert_msg(bundle_parse(&b, text, strlen(text), &err) == 0, "%s", err.text);
	ck_assert(b->own_etcd && b->alone);
	ck_assert_uint_eq(b->epoch, 7);
	ck_assert_int_eq(b->revision, INT64_MAX);
	ck_assert_uint_eq(b->member_count, 2);
	ck_assert_str_eq(b->members[1], "[fd00::2]:13001");
	again = encode(b);
	ck_assert_str_eq(text, again);
	secret_free(text);
	secret_free(again);
	bundle_free(a);
	bundle_free(b);
}
END_TEST

/* So members of former versions can read it. */
START_TEST(without_an_etcd_of_its_own_the_format_stays)
{
	struct bundle *a = small();
	char *before = encode(a), *text;

	a->revision = 5;
	add_member(a, "10.0.0.2:13001");
	text = encode(a);
	ck_assert_str_eq(before, text);
	secret_free(text);
	a->epoch = 1; /* it had one */
	text = encode(a);
	ck_assert(text_starts(text, "collective-bundle 3\n"));
	secret_free(text);
	secret_free(before);
	bundle_free(a);
}
END_TEST

START_TEST(bad_values_are_refused)
{
	static const struct {
		const char *line, *why;
	} cases[] = {
		{"own-etcd no\n", "line 8: 'own-etcd' is not 'yes'"},
		{"epoch 0\n", "line 8: 'epoch' is not a number from 1 to 2147483647"},
		{"epoch 01\n", "line 8: 'epoch' is not a number from 1 to 2147483647"},
		{"epoch 2147483648\n", "line 8: 'epoch' is not a number from 1 to 2147483647"},
		{"epoch 1\nepoch 2\n", "line 9: duplicate 'epoch'"},
		{"revision -1\n",
			"line 8: 'revision' is not a number from 1 to 9223372036854775807"},
		{"revision 9223372036854775808\n",
			"line 8: 'revision' is not a number from 1 to 9223372036854775807"},
		{"member 10.0.0.2\n", "'member' is not an address with a port"},
		{"member 10.0.0.2:0\n", "'member' is not an address with a port"},
		{"member a:1\nmember a:1\n", "a 'member' appears twice"},
	};
	CLEANUP(freep) char *body = body_of_small();

	*strchr(body, '1') = '3';
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEANUP(freep) char *longer = xasprintf("%s%s", body, cases[i].line);
		CLEANUP(freep) char *text = seal(longer);

		expect_refused(text, -EINVAL, cases[i].why);
	}
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("trust/bundle_own");
	TCase *t = tcase_create("own etcd");

	tcase_add_test(t, everything_goes_there_and_back);
	tcase_add_test(t, without_an_etcd_of_its_own_the_format_stays);
	tcase_add_test(t, bad_values_are_refused);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
