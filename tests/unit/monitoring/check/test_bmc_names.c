/*
 * Which names of BMCs a member resolves, and which differences between members are reported.
 */
#include "config.h"

#include <string.h>

#include "check/bmc_names.h"
#include "findings/findings.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define BMC "hardwaremanagement.manager"

static struct findings list;

static void expect_names(
	const struct db *db, const char *member, const char *manager, const char *expected)
{
	static const char *const members[] = {"mgt1", "mgt2", "mgt3"};
	const struct bmc_names_query query = {members, ARRAY_SIZE(members), member, manager};
	CLEANUP(json_freep) json *names = json_new_object();
	CLEANUP(buf_done) struct buf text = BUF_INIT(1024);
	uint32_t next = 0;

	ck_assert(bmc_names_collect(db, &query, &next, names) && json_print(names, &text) == 0);
	ck_assert_str_eq(buf_cstr(&text), expected);
}

START_TEST(a_member_resolves_the_names_of_nodes_that_it_may_manage)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	set_group(&w, &m, "everything", BMC, PLAN_TYPED, "{node}-bmc/24");
	set_group(&w, &m, "rack1", DB_CANDIDATES, PLAN_TYPED, "mgt1,mgt2");
	set_node(&w, &m, "n2", DB_MANAGER, PLAN_TYPED, "mgt3");
	set_node(&w, &m, "n3", BMC, PLAN_TYPED, "10.0.0.3/8");
	set_node(&w, &m, "n4", BMC, PLAN_TYPED, "fe80::1%eth0");
	expect_names(m.db, "mgt2", NULL, "{\"n1\":\"n1-bmc\",\"n2\":\"n2-bmc\"}");
	expect_names(m.db, "mgt2", "mgt3", "{\"n2\":\"n2-bmc\"}");
	expect_names(m.db, "mgt3", NULL, "{\"n2\":\"n2-bmc\"}");
	ck_assert(bmc_names_may_exist(m.db, "mgt3") && !bmc_names_may_exist(m.db, "mgt1"));
}
END_TEST

static void add(struct bmc_names *names, const char *member, const char *text)
{
	CLEANUP(json_freep) json *addresses = NULL;

	ck_assert_int_eq(json_parse(text, strlen(text), &addresses, NULL), 0);
	bmc_names_add(names, member, addresses);
}

static void expect_finding(const char *id, size_t at, const char *text)
{
	ck_assert_str_eq(list.at[at].id, id);
	ck_assert_str_eq(list.at[at].text, text);
}

START_TEST(only_differences_are_reported)
{
	struct bmc_names *names = bmc_names_new();

	add(names, "mgt1", "{\"n1\":\"\",\"n2\":\"\",\"dark\":\"\",\"n3\":\"10.0.0.3\"}");
	add(names, "mgt2",
		"{\"n1\":\"10.0.0.1\",\"n2\":\"10.0.0.2\",\"dark\":\"\",\"n3\":\"10.0.0.4\"}");
	add(names, "mgt3", "{\"n1\":\"10.0.0.1\",\"n2\":null}");
	bmc_names_add_findings(names, &list);
	ck_assert_uint_eq(list.n, 3);
	expect_finding("names_differ", 0,
		"the candidates disagree about the BMC of 1 node, n3: that of n3 is 10.0.0.3 on "
		"mgt1, and 10.0.0.4 on mgt2");
	expect_finding("names_unknown", 1,
		"mgt1 can't resolve the BMCs of 2 nodes, unlike another candidate: n[1:2]");
	expect_finding("names_late", 2, "mgt3 has not resolved the BMC of 1 node in time");
	findings_done(&list);
	bmc_names_free(names);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("bmc_names");
	TCase *t = tcase_create("bmc_names");

	tcase_add_test(t, a_member_resolves_the_names_of_nodes_that_it_may_manage);
	tcase_add_test(t, only_differences_are_reported);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
