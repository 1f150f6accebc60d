/* The index by collective.manager. */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "model/db.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

static uint32_t number(const struct db *db, const char *name)
{
	uint32_t ret;

	ck_assert(db_node_find(db, name, &ret));
	return ret;
}

static size_t managed(const struct db *db, const char *manager)
{
	return bitset_count(db_managed_by(db, manager));
}

START_TEST(the_nodes_of_a_manager_are_found)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "groups/g/noderange", "");
	test_put(db, "groups/g/collective.manager", "m1");
	test_put(db, "nodes/n1/groups", "g");
	test_put(db, "nodes/n2/groups", "g");
	test_put(db, "nodes/n3/groups", "");
	ck_assert_uint_eq(managed(db, "m1"), 2);
	ck_assert_uint_eq(managed(db, ""), 1);
	test_put(db, "nodes/n1/collective.manager", "m2");
	ck_assert_uint_eq(managed(db, "m1"), 1);
	ck_assert_uint_eq(managed(db, "m2"), 1);
	test_put(db, "groups/everything/collective.manager", "m3");
	ck_assert_uint_eq(managed(db, "m3"), 1);
	test_put(db, "groups/g/noderange", "n1");
	ck_assert_uint_eq(managed(db, "m3"), 2);
	ck_assert_uint_eq(managed(db, "m1"), 0);
	test_drop(db, "nodes/n1/collective.manager");
	ck_assert_uint_eq(managed(db, "m3"), 3);
	test_drop(db, "nodes/n3/groups");
	ck_assert_uint_eq(managed(db, "m3"), 2);
	test_put(db, "nodes/n4/groups", "");
	test_put(db, "nodes/n4/collective.manager", "m4");
	ck_assert_uint_eq(managed(db, "m3"), 2);
	ck_assert_uint_eq(managed(db, "m4"), 1);
	ck_assert_uint_eq(managed(db, "m"), 0);
}
END_TEST

START_TEST(managers_are_counted_without_looking_at_any_node)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/collective.manager", "m1");
	ck_assert_uint_eq(db_managed_count(db, "m1"), 0);
	ck_assert(db_managed_catch_up(db, 2));
	ck_assert_uint_eq(db_managed_count(db, "m1"), 1);
	test_put(db, "nodes/n1/collective.manager", "m2");
	ck_assert_uint_eq(db_managed_count(db, "m1"), 1);
	ck_assert_uint_eq(db_managed_count(db, "m2"), 0);
	ck_assert(db_managed_catch_up(db, 2));
	ck_assert_uint_eq(db_managed_count(db, "m1"), 0);
	ck_assert_uint_eq(db_managed_count(db, "m2"), 1);
}
END_TEST

START_TEST(a_manager_with_a_text_too_long_is_none)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(freep) char *text = xmalloc(DB_MANAGER_MAX + 2);

	memset(text, 'm', DB_MANAGER_MAX + 1);
	text[DB_MANAGER_MAX + 1] = '\0';
	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/collective.manager", text);
	test_put(db, "nodes/n2/groups", "");
	test_put(db, "nodes/n2/location.row", text + 1);
	test_put(db, "nodes/n2/collective.manager", "{location.row}");
	ck_assert_uint_eq(managed(db, ""), 1);
	ck_assert_uint_eq(managed(db, text), 0);
	ck_assert_uint_eq(managed(db, text + 1), 1);
	test_put(db, "nodes/n2/collective.manager", "m{location.row}");
	ck_assert_uint_eq(managed(db, ""), 2);
}
END_TEST

struct seen {
	size_t managers, nodes;
};

static bool count_one_each(const char *manager, const struct bitset *nodes, void *arg)
{
	struct seen *seen = arg;
	uint32_t node;

	ck_assert(*manager);
	seen->managers++;
	bitset_foreach (node, nodes)
		seen->nodes++;
	return true;
}

START_TEST(there_may_be_as_many_managers_as_nodes)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct seen seen = {0, 0};
	char key[64];

	for (int i = 0; i < 1000; i++) {
		snprintf(key, sizeof(key), "nodes/n%d/groups", i);
		test_put(db, key, "");
	}
	test_put(db, "groups/everything/collective.manager", "{node}");
	ck_assert_uint_eq(managed(db, "n7"), 1);
	db_managed_each(db, count_one_each, &seen);
	ck_assert_uint_eq(seen.managers, 1000);
	ck_assert_uint_eq(seen.nodes, 1000);
	test_put(db, "groups/everything/collective.manager", "m1");
	test_put(db, "nodes/n7/collective.manager", "m2");
	ck_assert_uint_eq(managed(db, "m1"), 999);
	ck_assert_uint_eq(managed(db, "m2"), 1);
	ck_assert_uint_eq(managed(db, "n8"), 0);
}
END_TEST

START_TEST(managers_may_depend_on_other_attributes)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "groups/everything/collective.manager", "m-{location.row}");
	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n2/groups", "");
	ck_assert_uint_eq(managed(db, "m-"), 2);
	test_put(db, "nodes/n1/location.row", "a");
	ck_assert_uint_eq(managed(db, "m-a"), 1);
	test_put(db, "groups/everything/location.row", "b");
	ck_assert_uint_eq(managed(db, "m-b"), 1);
	ck_assert_uint_eq(managed(db, "m-"), 0);
	test_drop(db, "nodes/n1/location.row");
	ck_assert_uint_eq(managed(db, "m-b"), 2);
	test_put(db, "groups/everything/collective.manager", "{n9}");
	ck_assert_uint_eq(managed(db, ""), 2);
}
END_TEST

START_TEST(the_index_catches_up_in_slices)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	char key[64];

	ck_assert(db_managed_catch_up(db, 1));
	for (unsigned i = 0; i < 10; i++) {
		snprintf(key, sizeof(key), "nodes/n%u/groups", i);
		test_put(db, key, "");
	}
	test_put(db, "groups/everything/collective.manager", "m1");
	ck_assert(!db_managed_catch_up(db, 4));
	ck_assert(!db_managed_catch_up(db, 4));
	test_drop(db, "nodes/n9/groups");
	ck_assert(db_managed_catch_up(db, 1));
	ck_assert_uint_eq(managed(db, "m1"), 9);
	test_put(db, "groups/everything/collective.manager", "m2");
	ck_assert(!db_managed_catch_up(db, 8));
	ck_assert_uint_eq(managed(db, "m2"), 9);
}
END_TEST

/* The nodes in db_managed_changed() and their managers. */
static const char *changed(const struct db *db)
{
	static char text[1024];
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	uint32_t it;

	bitset_add(&set, 77);
	db_managed_catch_up(db, SIZE_MAX);
	db_managed_changed(db, &set);
	text[0] = '\0';
	bitset_foreach (it, &set) {
		size_t len = strlen(text);
		bool there = bitset_has(db_nodes(db), it);

		snprintf(text + len, sizeof(text) - len, "%s%s:%s", len ? " " : "",
			there ? db_node_name(db, it) : "-", there ? db_managed_text(db, it) : "");
	}
	return text;
}

START_TEST(changed_managers_are_reported_once)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	ck_assert_str_eq(changed(db), "");
	test_put(db, "groups/g/noderange", "");
	test_put(db, "nodes/n1/groups", "g");
	test_put(db, "nodes/n2/groups", "g");
	test_put(db, "nodes/n3/groups", "");
	test_put(db, "nodes/n3/" DB_MANAGER, "m1");
	ck_assert_str_eq(db_managed_text(db, number(db, "n3")), "");
	ck_assert_str_eq(changed(db), "n1: n2: n3:m1");
	ck_assert_str_eq(changed(db), "");
	test_put(db, "groups/g/" DB_MANAGER, "m2");
	test_put(db, "nodes/n3/" DB_MANAGER, "m1");
	test_put(db, "nodes/n3/location.row", "a");
	ck_assert_str_eq(changed(db), "n1:m2 n2:m2");
	test_put(db, "groups/everything/" DB_MANAGER, "{location.row}");
	test_drop(db, "nodes/n3/" DB_MANAGER);
	ck_assert_str_eq(changed(db), "n3:a");
	test_put(db, "nodes/n3/location.row", "b");
	ck_assert_str_eq(changed(db), "n3:b");
	/* there and back again */
	test_put(db, "nodes/n3/location.row", "c");
	test_put(db, "nodes/n3/location.row", "b");
	ck_assert_str_eq(changed(db), "");
}
END_TEST

START_TEST(nodes_that_come_and_go_have_changed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n2/groups", "");
	test_put(db, "groups/everything/" DB_MANAGER, "m1");
	ck_assert_str_eq(changed(db), "n1:m1 n2:m1");
	test_drop(db, "nodes/n1/groups");
	ck_assert_str_eq(changed(db), "-:");
	test_put(db, "nodes/n3/groups", ""); /* has its number now */
	ck_assert_str_eq(changed(db), "n3:m1");
	test_drop(db, "nodes/n2/groups");
	test_put(db, "nodes/n4/groups", "");
	ck_assert_str_eq(changed(db), "n4:m1");
	test_drop(db, "nodes/n4/groups");
	test_put(db, "nodes/n4/groups", "");
	ck_assert_str_eq(changed(db), "n4:m1");
}
END_TEST

START_TEST(changes_not_yet_indexed_are_reported_later)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n2/groups", "");
	ck_assert(!db_managed_catch_up(db, 1));
	db_managed_changed(db, &set);
	ck_assert_uint_eq(bitset_count(&set), 1);
	ck_assert(db_managed_catch_up(db, 1));
	db_managed_changed(db, &set);
	ck_assert_uint_eq(bitset_count(&set), 1);
	db_managed_changed(db, &set);
	ck_assert(bitset_empty(&set));
}
END_TEST

struct all {
	size_t texts, nodes, stop_at;
};

static bool count(const char *manager, const struct bitset *nodes, void *arg)
{
	struct all *all = arg;

	(void)manager;
	ck_assert(!bitset_empty(nodes));
	all->nodes += bitset_count(nodes);
	return ++all->texts != all->stop_at;
}

START_TEST(each_manager_is_listed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct all all = {0, 0, 0};

	db_managed_each(db, count, &all);
	ck_assert_uint_eq(all.texts, 0);
	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n2/groups", "");
	test_put(db, "nodes/n2/" DB_MANAGER, "m1");
	test_put(db, "nodes/n3/groups", "");
	test_put(db, "nodes/n3/" DB_MANAGER, "m2");
	test_put(db, "nodes/n4/groups", "");
	test_put(db, "nodes/n4/" DB_MANAGER, "m2");
	db_managed_each(db, count, &all);
	ck_assert_uint_eq(all.texts, 3);
	ck_assert_uint_eq(all.nodes, 4);
	all = (struct all){0, 0, 2};
	db_managed_each(db, count, &all);
	ck_assert_uint_eq(all.texts, 2);
}
END_TEST

static Suite *managed_suite(void)
{
	Suite *suite = suite_create("db_managed");
	TCase *tcase = tcase_create("managers");

	tcase_add_test(tcase, the_nodes_of_a_manager_are_found);
	tcase_add_test(tcase, a_manager_with_a_text_too_long_is_none);
	tcase_add_test(tcase, managers_are_counted_without_looking_at_any_node);
	tcase_add_test(tcase, there_may_be_as_many_managers_as_nodes);
	tcase_add_test(tcase, managers_may_depend_on_other_attributes);
	tcase_add_test(tcase, the_index_catches_up_in_slices);
	tcase_add_test(tcase, changed_managers_are_reported_once);
	tcase_add_test(tcase, nodes_that_come_and_go_have_changed);
	tcase_add_test(tcase, changes_not_yet_indexed_are_reported_later);
	tcase_add_test(tcase, each_manager_is_listed);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(managed_suite)
