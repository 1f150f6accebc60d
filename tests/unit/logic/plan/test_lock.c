/*
 * Which changes a deployment lock refuses, a row each.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define PENDING DEPLOYMENT_PENDING
#define ARMED	APIKEY_ARMED

enum request { NODES, DEFINE, GROUP, GROUP_DEFINE, GROUP_DELETE, GROUP_RENAME };

/* n2 is locked. It is in rack1, with n1 to n4. */
/* clang-format off */
static const struct row {
	const char *refused; /* the attribute that the error names; NULL: the change is made */
	enum request request;
	const char *scope;
	struct plan_change changes[2];
	const char *keys[3][2];
} rows[] = {
	{ARMED, NODES, "n1-n4", {{ARMED, PLAN_TYPED, "once"}}},
	{APIKEY_TOKEN, NODES, "n1-n4", {{APIKEY_TOKEN, PLAN_TYPED, "x"}}},
	{PENDING, GROUP, "rack1", {{PENDING, PLAN_TYPED, "el9"}, {ARMED, PLAN_TYPED, "once"}}},
	{ARMED, GROUP, "everything", {{ARMED, PLAN_TYPED, "continuous"}}},
	{PENDING, GROUP, "rack1", {{PENDING, PLAN_TYPED, "el9"}}, {{"groups/rack1/" PENDING, "el8"}}},
	/* joining */
	{PENDING, NODES, "n1-n4", {{"groups", PLAN_TYPED, "g2"}}, {{"groups/g2/" PENDING, "el9"}}},
	{PENDING, NODES, "n1-n4", {{"groups", PLAN_PREPEND, "g2"}}, {{"groups/g2/" PENDING, "el9"}}},
	{PENDING, DEFINE, "n1-n9", {{"groups", PLAN_TYPED, "g2"}}, {{"groups/g2/" PENDING, "el9"}}},
	{PENDING, GROUP, "g2", {{"nodes", PLAN_PREPEND, "n1-n4"}}, {{"groups/g2/" PENDING, "el9"}}},
	{ARMED, GROUP, "g2", {{"nodes", PLAN_TYPED, "n1-n4"}, {ARMED, PLAN_TYPED, "once"}}},
	{ARMED, GROUP_DEFINE, "new", {{"nodes", PLAN_TYPED, "n1-n4"}, {ARMED, PLAN_TYPED, "once"}}},
	/* losing what hides a value */
	{PENDING, NODES, "n1-n4", {{PENDING, PLAN_CLEAR, ""}}, {{"groups/rack1/" PENDING, "el9"}, {"nodes/n2/" PENDING, ""}}},
	{ARMED, NODES, "n1-n4", {{"deployment.*", PLAN_CLEAR, ""}}, {{"groups/rack1/" ARMED, "once"}, {"nodes/n2/" ARMED, ""}}},
	{ARMED, GROUP, "rack1", {{ARMED, PLAN_CLEAR, ""}}, {{"groups/everything/" ARMED, "once"}, {"groups/rack1/" ARMED, ""}}},
	{ARMED, GROUP, "rack1", {{"nodes", PLAN_REMOVE, "n2"}}, {{"groups/everything/" ARMED, "once"}, {"groups/rack1/" ARMED, ""}}},
	{ARMED, GROUP_DELETE, "rack1", {}, {{"groups/everything/" ARMED, "once"}, {"groups/rack1/" ARMED, ""}}},
	{ARMED, NODES, "n2", {{"groups", PLAN_TYPED, "g2,rack1"}},
		{{"nodes/n2/groups", "rack1,g2"}, {"groups/g2/" ARMED, "once"}, {"groups/rack1/" ARMED, ""}}},
	/* expressions */
	{PENDING, NODES, "n1-n4", {{"custom.os", PLAN_TYPED, "el9"}}, {{"groups/rack1/" PENDING, "{custom.os}"}}},
	{PENDING, GROUP, "rack1", {{"custom.b", PLAN_TYPED, "el9"}}, {{"nodes/n2/" PENDING, "{custom.a}"}, {"nodes/n2/custom.a", "{custom.b}"}}},
	/* an inherited lock */
	{ARMED, NODES, "n5", {{"groups", PLAN_TYPED, "rack1"}},
		{{"nodes/n5/groups", "g2"}, {"groups/g2/" DEPLOYMENT_LOCK, "locked"}, {"groups/rack1/" ARMED, "once"}}},
	/* allowed */
	{NULL, GROUP, "rack1", {{PENDING, PLAN_TYPED, "el9"}}, {{"nodes/n2/" PENDING, ""}}},
	{NULL, GROUP, "rack1", {{PENDING, PLAN_TYPED, "el9"}}, {{"nodes/n2/" DEPLOYMENT_LOCK, "autolock"}}},
	{NULL, GROUP, "rack1", {{PENDING, PLAN_CLEAR, ""}}, {{"groups/rack1/" PENDING, "el9"}}},
	{NULL, GROUP, "rack1", {{"location.u", PLAN_TYPED, "1"}}, {{"groups/rack1/" PENDING, "{custom.os}"}}},
	{NULL, GROUP, "rack1", {{"location.u", PLAN_TYPED, "1"}}, {{"nodes/n2/" PENDING, "{custom.a}"}, {"nodes/n2/custom.a", "{custom.a}{custom.a}"}}},
	{NULL, GROUP, "g2", {{"nodes", PLAN_TYPED, "n1,n3"}, {ARMED, PLAN_TYPED, "once"}}},
	{NULL, GROUP, "g2", {{"nodes", PLAN_TYPED, "n2"}, {ARMED, PLAN_CLEAR, ""}}, {{"groups/g2/" ARMED, "once"}}},
	{NULL, NODES, "n2", {{ARMED, PLAN_TYPED, ""}}, {{"groups/rack1/" ARMED, "once"}}},
	{NULL, NODES, "n2", {{"groups", PLAN_TYPED, "g2"}}, {{"groups/rack1/" PENDING, "diskless"}, {"groups/g2/" PENDING, "diskless"}}},
	{NULL, GROUP_RENAME, "rack1", {}, {{"groups/rack1/" PENDING, "diskless"}}},
	{NULL, GROUP_DELETE, "rack1", {}, {{"groups/rack1/" PENDING, "diskless"}}},
};
/* clang-format on */

static int make(struct plan **ret, const struct db *db, const struct row *row, struct err *err)
{
	size_t n = row->changes[1].name ? 2 : 1;

	switch (row->request) {
	case NODES:
		return plan_new_node_set(ret, db, NULL, row->scope, row->changes, n, err);
	case DEFINE:
		return plan_new_node_create(ret, db, NULL, row->scope, false, row->changes, n, err);
	case GROUP:
		return plan_new_group_set(ret, db, NULL, row->scope, row->changes, n, err);
	case GROUP_DEFINE:
		return plan_new_group_create(ret, db, NULL, row->scope, row->changes, n, err);
	case GROUP_DELETE:
		return plan_new_group_delete(ret, db, NULL, row->scope, err);
	case GROUP_RENAME:
		break;
	}
	return plan_new_group_rename(ret, db, NULL, row->scope, "new", err);
}

START_TEST(a_lock_holds_against_the_values_in_effect)
{
	const struct row *row = &rows[_i];
	struct err err = {""};
	WORLD(w, m);
	struct plan *plan;
	int rc;

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n2/" DEPLOYMENT_LOCK, "locked");
	for (size_t i = 0; i < ARRAY_SIZE(row->keys) && row->keys[i][0]; i++)
		world_put(&w, row->keys[i][0], row->keys[i][1]);
	member_see(&m, &w, w.revision);
	rc = make(&plan, m.db, row, &err);
	if (row->refused) {
		ck_assert_int_eq(rc, -EINVAL);
		ck_assert_msg(
			strstr(err.text, "has locked deployment") && strstr(err.text, row->refused),
			"%s", err.text);
	} else {
		ck_assert_msg(rc == 0, "%s", err.text);
		carry_out(&w, &m, plan);
	}
}
END_TEST

START_TEST(a_node_that_is_locked_meanwhile_does_not_join)
{
	const struct plan_change join = {"nodes", PLAN_PREPEND, "n1-n2"};
	WORLD(w, m);
	CLEANUP(plan_freep) struct plan *plan = NULL;

	furnish_nodes(&w, &m);
	set_group(&w, &m, "g2", ARMED, PLAN_TYPED, "once");
	ck_assert_int_eq(plan_new_group_set(&plan, m.db, NULL, "g2", &join, 1, NULL), 0);
	world_put(&w, "nodes/n2/" DEPLOYMENT_LOCK, "locked");
	world_run(&w, &m, plan);
	assert_key(&w, "nodes/n1/groups", "g2,rack1");
	assert_key(&w, "nodes/n2/groups", "rack1");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("plan lock");
	TCase *t = tcase_create("lock");

	tcase_add_loop_test(t, a_lock_holds_against_the_values_in_effect, 0, ARRAY_SIZE(rows));
	tcase_add_test(t, a_node_that_is_locked_meanwhile_does_not_join);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
