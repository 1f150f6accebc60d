#include "config.h"
#include "findings/merge.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "tests/lib/suite.h"

static struct findings list, lines;

static void teardown(void)
{
	findings_done(&list);
	findings_done(&lines);
}

/* For mgtFIRST to mgtLAST. detail NULL: each has another. */
static void add(enum finding_id id, int first, int last, const char *detail)
{
	for (int i = first; i <= last; i++) {
		CLEANUP(freep) char *name = xasprintf("mgt%d", i);
		CLEANUP(freep) char *own = xasprintf("error %d", i);

		findings_add(&list, id, name, 2, detail ? detail : own);
	}
}

static size_t merge(void)
{
	findings_finish(&list, NULL);
	return findings_merge(&list, &lines);
}

START_TEST(offline_members_are_one_line_whenever_they_went)
{
	add(FINDING_OFFLINE, 8, 10, " since 09:14");
	add(FINDING_OFFLINE, 2, 2, " since 09:15: it was shut down");
	ck_assert_uint_eq(merge(), 0);
	ck_assert_uint_eq(lines.n, 1);
	ck_assert_str_eq(lines.at[0].text, "4 members are offline: mgt2, mgt8, mgt9, mgt10");
}
END_TEST

START_TEST(each_kind_is_one_line_with_public_names)
{
	const struct finding *line;

	add((enum finding_id)(_i / 2), 1, 30, _i % 2 ? "a detail" : NULL);
	ck_assert_uint_eq(merge(), 0);
	ck_assert_uint_eq(lines.n, 1);
	line = lines.at;
	ck_assert_msg(strstr(line->text, "30 members") && strstr(line->text, "mgt[1-30]"), "%s",
		line->text);
	if (finding_rows[_i / 2].quotes)
		ck_assert_uint_ge(finding_public_len(line->id, line->text),
			(size_t)(strchr(line->text, ']') - line->text));
}
END_TEST

/* This fails for a new or reworded row whose verb merge.c does not know. */
START_TEST(each_verb_after_the_members_is_in_the_plural)
{
	const char *verb;

	add((enum finding_id)_i, 1, 2, "a detail");
	merge();
	verb = text_after(lines.at[0].text, "2 members ");
	if (verb && *verb != '(')
		ck_assert_msg(verb[strcspn(verb, " ") - 1] != 's', "%s", lines.at[0].text);
}
END_TEST

START_TEST(a_few_variants_stay_apart)
{
	add(FINDING_DISK_FULL, 1, 2, "/var");
	add(FINDING_DISK_FULL, 2, 2, "/etc");
	add(FINDING_DRAINING, 1, 3, "");
	list.at[list.n - 1].silenced = true;
	merge();
	ck_assert_uint_eq(lines.n, 4);
	ck_assert_str_eq(lines.at[0].text, "2 members are being drained: mgt1, mgt2");
	ck_assert_str_eq(lines.at[1].text, "2 members (mgt1, mgt2): the disk of /var is full");
	ck_assert_str_eq(lines.at[2].text, "mgt2: the disk of /etc is full");
	ck_assert(lines.at[3].silenced);
}
END_TEST

START_TEST(findings_of_one_member_stay_apart)
{
	for (int i = 0; i < 5; i++)
		findings_add(&list, FINDING_ETCD_DISK, "mgt1", (size_t)i, NULL);
	ck_assert_uint_eq(merge(), SIZE_MAX);
	ck_assert_uint_eq(lines.n, 5);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("findings_merge");
	TCase *t = tcase_create("merge");

	tcase_add_checked_fixture(t, NULL, teardown);
	tcase_add_test(t, offline_members_are_one_line_whenever_they_went);
	tcase_add_loop_test(t, each_kind_is_one_line_with_public_names, 0, 2 * FINDING_ROWS);
	tcase_add_loop_test(t, each_verb_after_the_members_is_in_the_plural, 0, FINDING_ROWS);
	tcase_add_test(t, a_few_variants_stay_apart);
	tcase_add_test(t, findings_of_one_member_stay_apart);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
