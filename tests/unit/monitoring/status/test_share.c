#include "config.h"
#include "status/share.h"

#include <string.h>

#include "base/mem.h"
#include "findings/decide.h"
#include "findings/merge.h"
#include "tests/lib/suite.h"

static struct findings own, list, lines;

static void teardown(void)
{
	findings_done(&own);
	findings_done(&list);
	findings_done(&lines);
}

/* Moves the findings of `own` through the key of that member into `list`. */
static void share(const char *member, bool current)
{
	CLEANUP(freep) char *value = share_value(&own, &(struct own_facts){0});
	CLEANUP(json_freep) json *record = NULL;
	const json *row;

	ck_assert_int_eq(json_parse(value, strlen(value), &record, NULL), 0);
	json_foreach (row, json_get(record, "findings"))
		ck_assert(share_read_finding(row, member, current, &list));
	findings_done(&own);
}

static void add(struct findings *to, enum finding_id id, const char *member)
{
	struct finding *f = findings_add_named(to, id, member, 7, "its\ndetail", "a name");

	f->parts.plural = xstrdup("their detail");
	if (finding_rows[id].quotes)
		finding_set_quote(f, ": a value");
	if (id % 2)
		finding_set_local_remedy(f, "Ask %s", member);
}

START_TEST(a_shared_finding_is_merged_like_an_own_one)
{
	CLEANUP(findings_done) struct findings local = {0};
	CLEANUP(findings_done) struct findings wanted = {0};

	for (int i = 0; i < 2; i++) {
		const char *member = i ? "mgt2" : "mgt1";

		add(&local, (enum finding_id)_i, member);
		add(&own, (enum finding_id)_i, member);
		share(member, true);
	}
	ck_assert_uint_eq(findings_merge(&list, &lines), findings_merge(&local, &wanted));
	ck_assert_str_eq(lines.at[0].text, wanted.at[0].text);
	ck_assert_str_eq(lines.at[0].remedy, wanted.at[0].remedy);
	ck_assert_pstr_eq(lines.at[0].public_text, wanted.at[0].public_text);
}
END_TEST

START_TEST(what_was_last_known_says_so_in_the_plural)
{
	findings_add(&own, FINDING_CONFIG_RESTART, "mgt1", 0, "member.ttl");
	share("mgt1", false);
	findings_add(&own, FINDING_CONFIG_RESTART, "mgt2", 0, "member.ttl");
	share("mgt2", false);
	findings_add(&list, FINDING_CONFIG_RESTART, "mgt3", 0, "member.ttl");
	findings_merge(&list, &lines);
	ck_assert_uint_eq(lines.n, 2);
	ck_assert_str_eq(lines.at[0].text, "2 members (mgt1, mgt2) need a restart to apply the "
					   "new value of member.ttl (as last known)");
}
END_TEST

START_TEST(the_parts_of_a_reworded_row_are_ignored)
{
	finding_set_sentence(findings_add(&own, FINDING_HARDWARE, "mgt1", 0, "a value"),
		"{member} lacks {detail=}");
	share("mgt1", true);
	ck_assert_str_eq(list.at[0].text, "mgt1 lacks a value");
	ck_assert_ptr_null(list.at[0].parts.sentence);
	ck_assert_str_eq(list.at[0].public_text, "mgt1");
}
END_TEST

START_TEST(a_full_key_loses_parts_before_findings)
{
	char detail[1001] = "";

	memset(detail, 'x', sizeof(detail) - 1);
	for (int i = 0; i < (_i ? 30 : 12); i++)
		findings_add(&own, FINDING_GUARD, "mgt1", 0, detail);
	share("mgt1", true);
	ck_assert_uint_eq(list.n, _i ? 13 : 12);
	ck_assert_ptr_null(list.at[0].parts.sentence);
}
END_TEST

START_TEST(an_answer_has_no_parts)
{
	CLEANUP(json_freep)
	json *row = finding_to_json(findings_add(&own, FINDING_GUARD, "mgt1", 0, "x"));

	ck_assert_ptr_null(json_get(row, "parts"));
}
END_TEST

START_TEST(a_member_that_is_behind_keeps_its_version_of_confluent)
{
	const struct own_facts facts = {.behind = true, .confluent = "4.0.4"};
	CLEANUP(freep) char *value = share_value(&own, &facts);

	ck_assert_str_eq(value, "{\"behind\":true,\"confluent\":\"4.0.4\",\"findings\":[]}");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("status_share");
	TCase *t = tcase_create("share");

	tcase_add_checked_fixture(t, NULL, teardown);
	tcase_add_loop_test(t, a_shared_finding_is_merged_like_an_own_one, 0, FINDING_ROWS);
	tcase_add_test(t, what_was_last_known_says_so_in_the_plural);
	tcase_add_test(t, the_parts_of_a_reworded_row_are_ignored);
	tcase_add_loop_test(t, a_full_key_loses_parts_before_findings, 0, 2);
	tcase_add_test(t, an_answer_has_no_parts);
	tcase_add_test(t, a_member_that_is_behind_keeps_its_version_of_confluent);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
