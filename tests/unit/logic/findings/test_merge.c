#include "config.h"
#include "findings/merge.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "findings/decide.h"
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
		struct finding *f = findings_add(&list, id, name, 2, detail ? detail : own);

		if (finding_rows[id].quotes)
			finding_set_quote(f, ": %s", detail ? detail : own);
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
	if (finding_rows[_i / 2].quotes) {
		ck_assert_ptr_nonnull(strstr(line->public_text, "mgt[1-30]"));
		ck_assert_ptr_null(strchr(line->public_text, ':'));
	}
}
END_TEST

/* This fails for a new or reworded row whose verb lacks its second form, as in {is/are}. */
START_TEST(each_verb_after_the_members_is_in_the_plural)
{
	const char *verb;

	add((enum finding_id)_i, 1, 2, "a detail");
	merge();
	verb = text_after(lines.at[0].text, "2 members ");
	if (verb && *verb == '(')
		verb = text_after(verb, "(mgt1, mgt2) ");
	if (verb)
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
	ck_assert(!lines.at[0].names_first && lines.at[1].names_first);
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

static const struct {
	enum finding_id id;
	const char *detail, *text, *remedy;
} plurals[] = {
	{FINDING_ADDRESS_LOST, "10.0.0.1", NULL,
		"On mgt1: systemctl restart collectived; likewise for the others"},
	{FINDING_CONFIG_INVALID, "its line 3",
		"2 members have an error in their configuration, and would not "
		"start with it (mgt1, mgt2): its line 3",
		NULL},
	{FINDING_MEMBER_PORT, "mgt3: timeout",
		"2 members (mgt1, mgt2) can't reach port 2/tcp of mgt3: timeout",
		"Check that collectived is running there, and allow the port in the firewall"},
	{FINDING_HARDWARE, "a value", "2 members (mgt1, mgt2): a value", NULL},
	/* Its detail is only in the remedy. */
	{FINDING_KEY_MISSING, NULL,
		"2 members lack the collective key, so they can't read or write "
		"secrets: mgt1, mgt2",
		NULL},
};

START_TEST(the_plural_comes_from_the_row)
{
	add(plurals[_i].id, 1, 2, plurals[_i].detail);
	ck_assert_uint_eq(merge(), 0);
	ck_assert(lines.at[0].names_first == (plurals[_i].id == FINDING_HARDWARE));
	if (plurals[_i].text)
		ck_assert_str_eq(lines.at[0].text, plurals[_i].text);
	if (plurals[_i].remedy)
		ck_assert_str_eq(lines.at[0].remedy, plurals[_i].remedy);
}
END_TEST

START_TEST(a_name_that_is_also_a_word_of_the_sentence_is_merged)
{
	findings_add(&list, FINDING_ETCD_BEHIND, "e", 0, NULL);
	findings_add(&list, FINDING_ETCD_BEHIND, "on", 0, NULL);
	merge();
	ck_assert_str_eq(lines.at[0].text, "etcd on 2 members is behind the other voters: e, on");
}
END_TEST

START_TEST(findings_without_parts_stay_apart_until_there_are_many)
{
	for (int i = 1; i <= _i; i++) {
		CLEANUP(freep) char *name = xasprintf("mgt%d", i);
		CLEANUP(freep) char *text = xasprintf("%s: a value", name);

		findings_add_copy(&list, "hardware", LEVEL_WARNING, name, text, "", "");
	}
	merge();
	ck_assert_uint_eq(lines.n, _i == 3 ? 3 : 1);
	ck_assert_str_eq(
		lines.at[0].public_text, _i == 3 ? "mgt1"
						 : "4 members (mgt1, mgt2, mgt3, mgt4) have "
						   "similar findings; for example, mgt1");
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
	tcase_add_loop_test(t, the_plural_comes_from_the_row, 0, ARRAY_SIZE(plurals));
	tcase_add_test(t, a_name_that_is_also_a_word_of_the_sentence_is_merged);
	tcase_add_loop_test(t, findings_without_parts_stay_apart_until_there_are_many, 3, 5);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
