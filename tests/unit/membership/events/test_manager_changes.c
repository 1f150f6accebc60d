#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "events/manager_changes.h"
#include "io/loop.h"
#include "model/db.h"
#include "tests/lib/suite.h"

static struct loop *loop;
static struct db *db;
static struct manager_changes *changes;
static int64_t revision;

static void setup(void)
{
	struct err err = {""};

	ck_assert_msg(loop_new(&loop, &err) == 0, "%s", err.text);
	db = db_new(1);
	changes = manager_changes_new();
	revision = 0;
}

static void teardown(void)
{
	manager_changes_free(changes);
	db_free(db);
	loop_free(loop);
}

static void put(const char *key, const char *value)
{
	ck_assert_int_eq(db_put(db, key, strlen(key), value, strlen(value), ++revision, NULL), 0);
	db_set_revision(db, revision);
}

static void put_node(const char *name, const char *manager)
{
	char key[128];

	snprintf(key, sizeof(key), "nodes/%s/groups", name);
	put(key, "");
	snprintf(key, sizeof(key), "nodes/%s/collective.manager", name);
	if (manager)
		put(key, manager);
}

static void delete_node(const char *name)
{
	char key[128];

	snprintf(key, sizeof(key), "nodes/%s/collective.manager", name);
	db_delete(db, key, strlen(key));
	snprintf(key, sizeof(key), "nodes/%s/groups", name);
	db_delete(db, key, strlen(key));
	db_set_revision(db, ++revision);
}

/* A new listing gives a new database, in which nodes have other numbers. */
static void list_anew(void)
{
	db_free(db);
	db = db_new(2);
	revision += 10;
}

static void look(void)
{
	ck_assert(manager_changes_update(changes, db, loop, USEC_NEVER));
}

static bool same_event(const struct manager_change *a, const struct manager_change *b)
{
	return strcmp(a->from, b->from) == 0 && strcmp(a->to, b->to) == 0 && a->gone == b->gone;
}

static void write_changes(const struct manager_change *list, size_t n, void *arg)
{
	struct buf *line = arg;
	int rc = 0;

	for (size_t i = 0; i < n; i++) {
		bool first = i == 0 || !same_event(&list[i], &list[i - 1]);
		bool last = i + 1 == n || !same_event(&list[i], &list[i + 1]);

		rc |= buf_printf(line, "%s%s", first ? "" : ",", list[i].node);
		if (last)
			rc |= buf_printf(line, ":%s>%s%s ", list[i].from, list[i].to,
				list[i].gone ? "!" : "");
	}
	ck_assert_int_eq(rc, 0);
}

/* Reports everything that has changed, as "n1,n2:from>to!" ('!' for gone). */
static const char *told(void)
{
	static char text[4096];
	struct buf line = BUF_INIT(sizeof(text) - 1);

	look();
	ck_assert(manager_changes_report(changes, db, SIZE_MAX, write_changes, &line));
	snprintf(text, sizeof(text), "%s", buf_cstr(&line));
	buf_done(&line);
	return text;
}

static void count_changes(const struct manager_change *list UNUSED, size_t n, void *arg)
{
	*(size_t *)arg += n;
}

START_TEST(changes_are_reported_once_in_natural_order)
{
	put_node("n10", "mgt1");
	put_node("n2", "mgt1");
	put_node("n1", "mgt2");
	put_node("n3", NULL);
	ck_assert_str_eq(told(), "n2,n10:>mgt1 n1:>mgt2 ");
	ck_assert_str_eq(told(), "");
	put("nodes/n2/collective.manager", "mgt2");
	put("nodes/n3/collective.manager", "mgt2");
	ck_assert_str_eq(told(), "n3:>mgt2 n2:mgt1>mgt2 ");
	put("nodes/n2/collective.manager", "mgt3");
	put("nodes/n2/collective.manager", "mgt2");
	ck_assert_str_eq(told(), "");
}
END_TEST

START_TEST(nodes_with_a_manager_are_reported_when_created_or_deleted)
{
	put_node("n1", "mgt1");
	put_node("n2", NULL);
	ck_assert_str_eq(told(), "n1:>mgt1 ");
	delete_node("n1");
	delete_node("n2");
	ck_assert_str_eq(told(), "n1:mgt1>! ");
	/* the number is reused */
	put_node("n3", "mgt1");
	ck_assert_str_eq(told(), "n3:>mgt1 ");
	delete_node("n3");
	put_node("n4", "mgt1");
	ck_assert_str_eq(told(), "n4:>mgt1 n3:mgt1>! ");
	delete_node("n4");
	put_node("n4", "mgt1");
	ck_assert_str_eq(told(), "");
}
END_TEST

START_TEST(a_new_database_is_compared_by_names)
{
	put_node("n1", "mgt1");
	put_node("n2", "mgt1");
	put_node("n3", "mgt2");
	put_node("n4", NULL);
	ck_assert_str_eq(told(), "n1,n2:>mgt1 n3:>mgt2 ");
	list_anew();
	put_node("n3", "mgt2");
	put_node("n5", "mgt2");
	put_node("n1", "mgt3");
	ck_assert_str_eq(told(), "n5:>mgt2 n2:mgt1>! n1:mgt1>mgt3 ");
	list_anew();
	db_set_revision(db, revision);
	ck_assert_str_eq(told(), "n3,n5:mgt2>! n1:mgt3>! ");
}
END_TEST

START_TEST(inherited_managers_and_expressions_count)
{
	put("groups/rack/noderange", "");
	put("groups/rack/collective.manager", "mgt1");
	put("nodes/n1/groups", "rack");
	put("nodes/n2/groups", "rack");
	put("nodes/n2/collective.manager", "mgt{location.rack}");
	put("nodes/n2/location.rack", "7");
	ck_assert_str_eq(told(), "n1:>mgt1 n2:>mgt7 ");
	put("nodes/n2/location.rack", "8");
	put("groups/rack/collective.manager", "mgt2");
	ck_assert_str_eq(told(), "n1:mgt1>mgt2 n2:mgt7>mgt8 ");
}
END_TEST

START_TEST(a_manager_with_a_text_too_long_is_none)
{
	char text[DB_MANAGER_MAX + 2];

	memset(text, 'x', sizeof(text));
	text[sizeof(text) - 1] = '\0';
	put_node("n1", "mgt1");
	ck_assert_str_eq(told(), "n1:>mgt1 ");
	put("nodes/n1/collective.manager", text);
	ck_assert_str_eq(told(), "n1:mgt1> ");
}
END_TEST

START_TEST(the_snapshot_has_the_reported_state)
{
	CLEANUP(freep) struct manager_change *list = NULL;
	size_t n;

	put_node("n1", "mgt2");
	put_node("n10", "mgt1");
	put_node("n9", "mgt1");
	put_node("n4", NULL);
	told();
	put("nodes/n1/collective.manager", "mgt1");
	look();
	n = manager_changes_snapshot(changes, db, &list);
	ck_assert_uint_eq(n, 3);
	ck_assert_str_eq(list[0].node, "n9");
	ck_assert_str_eq(list[1].node, "n10");
	ck_assert_str_eq(list[2].to, "mgt2");
	ck_assert_str_eq(list[2].from, "");
}
END_TEST

/* A few managers, a manager for each node, or a node that is gone and not reported yet: before and
 * after the next look. */
START_TEST(the_snapshot_is_sorted)
{
	static const struct {
		unsigned nodes, managers;
		bool gone, look;
	} cases[] = {{300, 7, false, false}, {3000, 3000, false, false}, {300, 7, true, false},
		{300, 7, true, true}};
	CLEANUP(freep) struct manager_change *list = NULL;
	char name[32], manager[32];
	size_t n = 0;

	for (unsigned i = 0; i < cases[_i].nodes; i++) {
		snprintf(name, sizeof(name), "n%u", i);
		snprintf(manager, sizeof(manager), "m%u", i % cases[_i].managers);
		put_node(name, manager);
	}
	look();
	ck_assert(manager_changes_report(changes, db, SIZE_MAX, count_changes, &n));
	ck_assert_uint_eq(n, cases[_i].nodes);
	if (cases[_i].gone)
		delete_node("n8");
	if (cases[_i].look)
		look();
	n = manager_changes_snapshot(changes, db, &list);
	ck_assert_uint_eq(n, cases[_i].nodes);
	for (size_t i = 1; i < n; i++) {
		int order = strcmp(list[i - 1].to, list[i].to);

		ck_assert_msg(order < 0 || (order == 0 && list[i - 1].rank < list[i].rank),
			"%s of %s is before %s of %s", list[i - 1].node, list[i - 1].to,
			list[i].node, list[i].to);
	}
}
END_TEST

static void check_5000(const struct manager_change *list, size_t n, void *arg UNUSED)
{
	ck_assert_uint_eq(n, 5000);
	ck_assert_str_eq(list[4999].node, "n0");
	ck_assert_str_eq(list[4999].to, "mgt2");
}

START_TEST(an_update_stops_in_time_and_continues)
{
	char name[32];
	unsigned looks = 1;

	for (int i = 0; i < 5000; i++) {
		snprintf(name, sizeof(name), "n%d", i);
		put_node(name, "mgt1");
	}
	while (!manager_changes_update(changes, db, loop, 0)) {
		/* changes made meanwhile are included */
		if (++looks == 3)
			put("nodes/n0/collective.manager", "mgt2");
	}
	ck_assert_uint_gt(looks, 10);
	ck_assert(manager_changes_report(changes, db, SIZE_MAX, check_5000, NULL));
}
END_TEST

START_TEST(many_changes_are_reported_in_parts)
{
	char name[32];
	size_t all = 0, before = 0;
	unsigned pieces = 0;
	bool done;

	for (int i = 0; i < 1000; i++) {
		snprintf(name, sizeof(name), "n%d", i);
		put_node(name, i % 10 ? "mgt1" : NULL);
	}
	do {
		look();
		done = manager_changes_report(changes, db, 200, count_changes, &all);
		ck_assert_uint_le(all - before, 200);
		before = all;
		pieces++;
	} while (!done);
	ck_assert_uint_eq(pieces, 5);
	ck_assert_uint_eq(all, 900);
	ck_assert_str_eq(told(), "");
}
END_TEST

/* All nodes are gone, and two are created again while that is being reported. */
START_TEST(a_node_that_is_created_again_is_not_gone)
{
	size_t all = 0;
	char name[32];

	for (int i = 0; i < 1000; i++) {
		snprintf(name, sizeof(name), "n%d", i);
		put_node(name, "mgt1");
	}
	look();
	ck_assert(manager_changes_report(changes, db, SIZE_MAX, count_changes, &all));
	all = 0;
	list_anew();
	db_set_revision(db, revision);
	look();
	ck_assert(!manager_changes_report(changes, db, 100, count_changes, &all));
	put_node("n0", "mgt1");
	put_node("n1", "mgt2");
	look();
	ck_assert(manager_changes_report(changes, db, SIZE_MAX, count_changes, &all));
	ck_assert_uint_eq(all, 999);
	ck_assert_str_eq(told(), "");
}
END_TEST

/* The managers according to the changes that were reported. */
#define NODES	 40
#define MANAGERS 4
static char believed[NODES][16];

static void follow_changes(const struct manager_change *list, size_t n, void *arg UNUSED)
{
	for (size_t i = 0; i < n; i++) {
		int64_t at;

		ck_assert_int_eq(num_i64(list[i].node + 1, &at), 0);
		ck_assert_str_eq(believed[at], list[i].from);
		ck_assert_str_ne(list[i].from, list[i].to);
		snprintf(believed[at], sizeof(believed[at]), "%s", list[i].to);
	}
}

static void check_believed(void)
{
	for (int i = 0; i < NODES; i++) {
		char name[16];
		uint32_t number;
		bool there;

		snprintf(name, sizeof(name), "n%d", i);
		there = db_node_find(db, name, &number);
		ck_assert_str_eq(believed[i], there ? db_managed_text(db, number) : "");
	}
}

START_TEST(the_reported_changes_add_up_to_the_state)
{
	unsigned seed = (unsigned)_i * 7919 + 1;

	memset(believed, 0, sizeof(believed));
	for (int step = 0; step < 400; step++) {
		char name[16], manager[16];

		seed = seed * 1103515245 + 12345;
		snprintf(name, sizeof(name), "n%u", (seed >> 16) % NODES);
		snprintf(manager, sizeof(manager), "m%u", (seed >> 8) % MANAGERS);
		switch ((seed >> 24) % 8) {
		case 0:
		case 1:
			delete_node(name);
			break;
		case 2:
			if ((seed >> 12) % 16 == 0)
				list_anew();
			break;
		case 3:
			manager_changes_update(changes, db, loop, 0);
			break;
		case 4:
			look();
			if (manager_changes_report(
				    changes, db, (seed >> 12) % 16 + 1, follow_changes, NULL))
				check_believed();
			break;
		default:
			put_node(name, manager);
		}
	}
}
END_TEST

static Suite *manager_changes_suite(void)
{
	Suite *suite = suite_create("manager_changes");
	TCase *tc = tcase_create("manager changes");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, changes_are_reported_once_in_natural_order);
	tcase_add_test(tc, nodes_with_a_manager_are_reported_when_created_or_deleted);
	tcase_add_test(tc, a_new_database_is_compared_by_names);
	tcase_add_test(tc, inherited_managers_and_expressions_count);
	tcase_add_test(tc, a_manager_with_a_text_too_long_is_none);
	tcase_add_test(tc, the_snapshot_has_the_reported_state);
	tcase_add_loop_test(tc, the_snapshot_is_sorted, 0, 4);
	tcase_add_test(tc, an_update_stops_in_time_and_continues);
	tcase_add_test(tc, many_changes_are_reported_in_parts);
	tcase_add_test(tc, a_node_that_is_created_again_is_not_gone);
	tcase_add_loop_test(tc, the_reported_changes_add_up_to_the_state, 0, 100);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(manager_changes_suite)
