/* Readers that follow the changes of a database. */
#include "config.h"

#include "base/mem.h"
#include "model/db.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

static struct db *db;
static struct db_cursor cursor;
static struct bitset nodes, groups;

static struct db *three_nodes(uint64_t seed)
{
	struct db *made = db_new(seed);

	test_put(made, "groups/g/noderange", "");
	test_put(made, "nodes/n1/groups", "g");
	test_put(made, "nodes/n2/groups", "g");
	test_put(made, "nodes/n3/groups", "");
	return made;
}

static bool look(struct db_cursor *reader)
{
	bitset_reset(&nodes);
	bitset_reset(&groups);
	return db_touched(db, reader, &nodes, &groups);
}

static void set_up(void)
{
	db = three_nodes(1);
	cursor = (struct db_cursor){};
	ck_assert(look(&cursor));
}

static void tear_down(void)
{
	db_free(db);
	bitset_done(&nodes);
	bitset_done(&groups);
}

static uint32_t node_number(const char *name)
{
	uint32_t number;

	ck_assert(db_node_find(db, name, &number));
	return number;
}

static uint32_t group_number(const char *name)
{
	uint32_t number;

	ck_assert(db_group_find(db, name, &number));
	return number;
}

static bool is_only(const struct bitset *set, uint32_t number)
{
	return bitset_has(set, number) && bitset_count(set) == 1;
}

START_TEST(the_first_look_has_all_and_the_second_nothing)
{
	ck_assert_uint_eq(bitset_count(&nodes), 3);
	ck_assert_uint_eq(bitset_count(&groups), 2);
	ck_assert(!look(&cursor));
	ck_assert(bitset_empty(&nodes) && bitset_empty(&groups));
}
END_TEST

START_TEST(a_node_is_touched_by_its_attributes_and_its_deletion)
{
	uint32_t n2 = node_number("n2");

	test_put(db, "nodes/n1/location.row", "a");
	ck_assert(!look(&cursor));
	ck_assert(is_only(&nodes, node_number("n1")) && bitset_empty(&groups));
	test_drop(db, "nodes/n2/groups");
	look(&cursor);
	ck_assert(is_only(&nodes, n2));
}
END_TEST

START_TEST(a_group_is_touched_with_its_members)
{
	uint32_t g = group_number("g");

	test_put(db, "groups/g/location.row", "b");
	look(&cursor);
	ck_assert(is_only(&groups, g) && bitset_count(&nodes) == 2);
	test_put(db, "groups/everything/location.row", "c");
	look(&cursor);
	ck_assert(is_only(&groups, group_number(DB_EVERYTHING)) && bitset_count(&nodes) == 3);
	test_drop(db, "groups/g/noderange");
	look(&cursor);
	ck_assert(is_only(&groups, g) && bitset_count(&nodes) == 2);
	test_put(db, "groups/h/noderange", "");
	look(&cursor);
	ck_assert(is_only(&groups, group_number("h")) && bitset_empty(&nodes));
}
END_TEST

START_TEST(readers_take_nothing_from_each_other)
{
	struct db_cursor slow = cursor;

	test_put(db, "nodes/n1/location.row", "a");
	look(&cursor);
	test_put(db, "nodes/n2/location.row", "a");
	look(&cursor);
	ck_assert(is_only(&nodes, node_number("n2")));
	ck_assert(!look(&slow));
	ck_assert_uint_eq(bitset_count(&nodes), 2);
}
END_TEST

START_TEST(each_of_many_nodes_is_found_by_itself)
{
	for (int i = 4; i < 1100; i++) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);
		CLEANUP(freep) char *key = xasprintf("nodes/%s/groups", name);

		test_put(db, key, "");
		look(&cursor);
		ck_assert(is_only(&nodes, node_number(name)));
	}
	test_put(db, "groups/everything/location.row", "c");
	look(&cursor);
	ck_assert(bitset_equal(&nodes, db_nodes(db)));
}
END_TEST

START_TEST(another_database_is_new_to_the_reader)
{
	db_free(db);
	db = three_nodes(2);
	ck_assert(look(&cursor));
	ck_assert_uint_eq(bitset_count(&nodes), 3);
}
END_TEST

static Suite *touched_suite(void)
{
	Suite *suite = suite_create("db_touched");
	TCase *tcase = tcase_create("readers");

	tcase_add_checked_fixture(tcase, set_up, tear_down);
	tcase_add_test(tcase, the_first_look_has_all_and_the_second_nothing);
	tcase_add_test(tcase, a_node_is_touched_by_its_attributes_and_its_deletion);
	tcase_add_test(tcase, a_group_is_touched_with_its_members);
	tcase_add_test(tcase, readers_take_nothing_from_each_other);
	tcase_add_test(tcase, each_of_many_nodes_is_found_by_itself);
	tcase_add_test(tcase, another_database_is_new_to_the_reader);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(touched_suite)
