/*
 * Attributes that only the members' confluents list, and those that an earlier release has stored under former names.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "model/db_catalog.h"
#include "noderange/noderange.h"
#include "plan/plan_former.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define LEASE	     "net.eth0.lease_time"
#define FORMER_LEASE "custom." LEASE
#define PASSWORD     "secret.initialhardwaremanagementpassword"
#define FORMER_KEY   "groups/rack1/custom.nodesecret." PASSWORD

static void list_attributes(struct member *m, const char *table)
{
	struct catalog *catalog = catalog_new();

	catalog_add(catalog, table, strlen(table));
	db_set_catalog(m->db, catalog);
}

static void assert_refused(
	const struct member *m, const char *name, const char *value, const char *reason)
{
	const struct plan_change change = {name, PLAN_TYPED, value};
	CLEANUP(plan_freep) struct plan *plan = NULL;
	struct err err = {""};

	ck_assert_int_eq(plan_new_node_set(&plan, m->db, NULL, "n1", &change, 1, &err), -EINVAL);
	ck_assert_msg(strstr(err.text, reason), "%s", err.text);
}

/* Returns the number of nodes, or a negative errno. */
static int count_nodes(const struct member *m, const char *noderange)
{
	const struct noderange_source source = db_noderange_source(m->db);
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	struct err err = {""};
	int rc = noderange_evaluate(&source, noderange, &nodes, &err);

	return rc < 0 ? rc : (int)bitset_count(&nodes);
}

START_TEST(a_listed_attribute_is_set_checked_selected_and_sealed)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	assert_refused(&m, "future.level", "low", "future.level attribute on node n1 is invalid");
	ck_assert_int_lt(count_nodes(&m, "future.level=low"), 0);
	list_attributes(&m, "future.level one low high\nfuture.on boolean\nsecret.future "
			    "any\ncrypted.future any\n");
	ck_assert_int_eq(count_nodes(&m, "future.level=low"), 0);
	set_node(&w, &m, "n1-n2", "custom.x", PLAN_TYPED, "<{future.level}>");
	set_node(&w, &m, "n1", "future.level", PLAN_TYPED, "low");
	set_node(&w, &m, "n1", "future.on", PLAN_TYPED, "yes");
	set_node(&w, &m, "n1", "secret.future", PLAN_TYPED, "a{b");
	set_group(&w, &m, "rack1", "crypted.future", PLAN_TYPED, "c");
	assert_refused(&m, "future.level", "medium", "valid values would be low,high");
	assert_refused(&m, "future.l*", "medium", "valid values would be low,high");
	assert_key(&w, "nodes/n1/future.on", "true");
	assert_key(&w, "nodes/n1/secret.future", "sealed:1:nodes/n1/secret.future:a{b");
	assert_key(&w, "groups/rack1/crypted.future", "$6$c");
	ck_assert_int_eq(count_nodes(&m, "future.level=low"), 1);
	ck_assert_str_eq(test_text_of(m.db, "n1", "custom.x"), "<low>");
	ck_assert_str_eq(test_text_of(m.db, "n2", "custom.x"), "<>");
}
END_TEST

START_TEST(what_no_confluent_lists_stays_and_can_be_cleared)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n1/future.level", "low");
	member_see(&m, &w, w.revision);
	ck_assert_uint_eq(db_invalid(m.db), 0);
	ck_assert_int_eq(count_nodes(&m, "future.level=low"), 1);
	assert_refused(&m, "future.level", "high", "is invalid");
	set_node(&w, &m, "n1", "future.level", PLAN_CLEAR, "");
	assert_key(&w, "nodes/n1/future.level", NULL);
}
END_TEST

static void furnish_former(struct world *w, struct member *m)
{
	furnish_nodes(w, m);
	world_put(w, "groups/rack1/" FORMER_LEASE, "{n1}00");
	world_put(w, FORMER_KEY, "sealed:1:" FORMER_KEY ":initial");
	world_put(w, "nodes/n1/" FORMER_LEASE, "{{a}}");
	world_put(w, "nodes/n1/custom.location.u", "mine");
	world_put(w, "nodes/n2/custom.old", "{" FORMER_LEASE "}");
	world_put(w, "nodes/n2/custom.new", "{" LEASE "}");
	world_put(w, "nodes/n3/" FORMER_LEASE, "earlier");
	world_put(w, "nodes/n3/" LEASE, "later");
	world_put(w, "nodes/n4/" LEASE, "earlier");
	world_put(w, "nodes/n4/" FORMER_LEASE, "later");
	member_see(m, w, w->revision);
}

static void assert_both_names_work(const struct member *m)
{
	ck_assert_str_eq(test_text_of(m->db, "n2", "custom.old"), "200");
	ck_assert_str_eq(test_text_of(m->db, "n2", "custom.new"), "200");
	ck_assert_int_eq(count_nodes(m, LEASE "=later"), 2);
	ck_assert_int_eq(count_nodes(m, FORMER_LEASE "=later"), 2);
}

START_TEST(former_names_end_when_all_members_are_upgraded)
{
	WORLD(w, m);

	furnish_former(&w, &m);
	assert_both_names_work(&m);
	db_set_readers(m.db, DB_READERS_UNKNOWN);
	carry_out(&w, &m, plan_new_former(m.db));
	assert_key(&w, "nodes/n1/" LEASE, NULL);
	db_set_readers(m.db, DB_READERS_CURRENT);
	carry_out(&w, &m, plan_new_former(m.db));
	ck_assert(!db_has_former_names(m.db));
	assert_key(&w, "groups/rack1/" LEASE, "{n1}00");
	assert_key(&w, "groups/rack1/" PASSWORD, "sealed:1:groups/rack1/" PASSWORD ":initial");
	assert_key(&w, "nodes/n1/" LEASE, "{{a}}");
	assert_key(&w, "nodes/n1/custom.location.u", "mine");
	assert_key(&w, "nodes/n2/" LEASE, NULL);
	assert_both_names_work(&m);
}
END_TEST

static const struct {
	enum db_readers readers;
	const char *typed, *stored, *cleared;
} writes[] = {
	{DB_READERS_CURRENT, LEASE, "nodes/n3/" LEASE, "nodes/n3/" FORMER_LEASE},
	{DB_READERS_CURRENT, FORMER_LEASE, "nodes/n3/" LEASE, "nodes/n3/" FORMER_LEASE},
	{DB_READERS_UNKNOWN, LEASE, "nodes/n3/" FORMER_LEASE, "nodes/n3/" LEASE},
	{DB_READERS_UNKNOWN, "net.lease_time", "nodes/n3/net.lease_time",
		"nodes/n3/custom.net.lease_time"},
	{DB_READERS_FORMER, "net.lease_time", "nodes/n3/custom.net.lease_time",
		"nodes/n3/net.lease_time"},
	{DB_READERS_FORMER, FORMER_LEASE, "nodes/n3/" FORMER_LEASE, "nodes/n3/" LEASE},
};

START_TEST(a_value_is_stored_under_the_name_that_all_members_read)
{
	WORLD(w, m);

	furnish_former(&w, &m);
	db_set_readers(m.db, writes[_i].readers);
	set_node(&w, &m, "n3", writes[_i].typed, PLAN_TYPED, "60");
	assert_key(&w, writes[_i].stored, "60");
	assert_key(&w, writes[_i].cleared, NULL);
	set_node(&w, &m, "n4", writes[_i].typed, PLAN_CLEAR, "");
	if (strstr(writes[_i].typed, LEASE)) {
		assert_key(&w, "nodes/n4/" LEASE, NULL);
		assert_key(&w, "nodes/n4/" FORMER_LEASE, NULL);
	}
}
END_TEST

START_TEST(a_secret_does_not_begin_to_use_a_name_that_nodes_can_read)
{
	WORLD(w, m);

	furnish_former(&w, &m);
	db_set_readers(m.db, DB_READERS_FORMER);
	assert_refused(&m, "secret.adminpassword", "x", "upgrade all members first");
	set_group(&w, &m, "rack1", PASSWORD, PLAN_TYPED, "next");
	assert_key(&w, FORMER_KEY, "sealed:1:" FORMER_KEY ":next");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("names of attributes");
	TCase *tc = tcase_create("names");

	tcase_add_test(tc, a_listed_attribute_is_set_checked_selected_and_sealed);
	tcase_add_test(tc, what_no_confluent_lists_stays_and_can_be_cleared);
	tcase_add_test(tc, former_names_end_when_all_members_are_upgraded);
	tcase_add_loop_test(
		tc, a_value_is_stored_under_the_name_that_all_members_read, 0, ARRAY_SIZE(writes));
	tcase_add_test(tc, a_secret_does_not_begin_to_use_a_name_that_nodes_can_read);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(make_suite)
