/*
 * The conditions of a move: every change of a node's manager or candidates must change one of the
 * compared keys.
 */
#include "config.h"
#include "plan/move.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "plan/plan.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

#define MANAGER	   "collective.manager"
#define CANDIDATES "collective.managercandidates"

static uint32_t number(const struct db *db, const char *name)
{
	uint32_t ret;

	ck_assert(db_node_find(db, name, &ret));
	return ret;
}

struct said {
	const struct db *db;
	char *keys[MOVE_COMPARES_MAX];
	int64_t revisions[MOVE_COMPARES_MAX];
	size_t n;
	int64_t groups_unchanged; /* since this revision; 0: there is no such condition */
};

static void note(const struct plan_compare *compare, void *arg)
{
	struct said *said = arg;
	int64_t revision;

	if (compare->kind == PLAN_UNCHANGED) {
		ck_assert_str_eq(compare->key, "groups/");
		said->groups_unchanged = compare->revision;
		return;
	}
	ck_assert_uint_lt(said->n, MOVE_COMPARES_MAX);
	ck_assert_int_eq(compare->kind, PLAN_MOD);
	(void)db_raw(said->db, compare->key, &revision);
	ck_assert_int_eq(compare->revision, revision);
	for (size_t i = 0; i < said->n; i++)
		ck_assert_str_ne(said->keys[i], compare->key);
	said->keys[said->n] = xstrdup(compare->key);
	said->revisions[said->n++] = compare->revision;
}

static void said_done(struct said *said)
{
	for (size_t i = 0; i < said->n; i++)
		free(said->keys[i]);
}

/* Returns the conditions, such as "nodes/n1/groups=4 …"; 0: the key does not exist. */
static const char *compares_of(const struct db *db, const char *node)
{
	static char text[4096];
	CLEANUP(said_done) struct said said = {.db = db};

	move_compares(db, number(db, node), note, &said);
	text[0] = '\0';
	for (size_t i = 0; i < said.n; i++) {
		size_t len = strlen(text);

		snprintf(text + len, sizeof(text) - len, "%s%s=%lld", i ? " " : "", said.keys[i],
			(long long)said.revisions[i]);
	}
	return text;
}

START_TEST(own_values_are_compared_alone)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "groups/g/noderange", "");
	test_put(db, "nodes/n1/groups", "g");
	test_put(db, "nodes/n1/" MANAGER, "m1");
	test_put(db, "nodes/n1/" CANDIDATES, "m1,m2");
	test_put(db, "groups/g/" MANAGER, "m2");
	ck_assert_str_eq(compares_of(db, "n1"), "nodes/n1/" MANAGER "=3 nodes/n1/" CANDIDATES "=4");
}
END_TEST

START_TEST(inherited_values_are_compared_up_to_their_source)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "groups/a/noderange", "");	    /* 1 */
	test_put(db, "groups/b/noderange", "");	    /* 2 */
	test_put(db, "groups/c/noderange", "");	    /* 3 */
	test_put(db, "nodes/n1/groups", "a,b,c");   /* 4 */
	test_put(db, "groups/b/" MANAGER, "m1");    /* 5 */
	test_put(db, "groups/c/" MANAGER, "m2");    /* 6 */
	test_put(db, "groups/b/" CANDIDATES, "m1"); /* 7 */
	ck_assert_str_eq(compares_of(db, "n1"),
		"nodes/n1/" MANAGER "=0 nodes/n1/" CANDIDATES "=0 nodes/n1/groups=4 "
		"groups/a/" MANAGER "=0 groups/a/" CANDIDATES "=0 "
		"groups/b/" MANAGER "=5 groups/b/" CANDIDATES "=7 groups/b/noderange=2");
	test_put(db, "nodes/n1/" MANAGER, ""); /* 8: explicitly no manager */
	ck_assert_str_eq(compares_of(db, "n1"),
		"nodes/n1/" MANAGER "=8 nodes/n1/" CANDIDATES "=0 nodes/n1/groups=4 "
		"groups/a/" CANDIDATES "=0 groups/b/" CANDIDATES "=7 groups/b/noderange=2");
}
END_TEST

START_TEST(missing_values_are_compared_in_all_groups)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "groups/dyn/noderange", "n9");
	test_put(db, "groups/dyn/" MANAGER, "m1");
	test_put(db, "groups/late/" MANAGER, "m1");
	test_put(db, "nodes/n1/groups", "dyn,late,everything");
	ck_assert_str_eq(compares_of(db, "n1"),
		"nodes/n1/" MANAGER "=0 nodes/n1/" CANDIDATES "=0 nodes/n1/groups=4 "
		"groups/dyn/" MANAGER "=2 groups/dyn/" CANDIDATES "=0 groups/dyn/noderange=1 "
		"groups/late/" MANAGER "=3 groups/late/" CANDIDATES "=0 groups/late/noderange=0 "
		"groups/everything/" MANAGER "=0 groups/everything/" CANDIDATES "=0");
}
END_TEST

START_TEST(invalid_keys_are_compared_too)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "nodes/n1/groups", "");
	db_set_revision(db, 2);
	ck_assert_int_lt(
		db_put(db, "nodes/n1/" MANAGER, strlen("nodes/n1/" MANAGER), "a\0b", 3, 2, NULL),
		0);
	test_put(db, "groups/everything/" MANAGER, "m1");
	test_put(db, "nodes/n1/" CANDIDATES, "m2");
	ck_assert_str_eq(compares_of(db, "n1"),
		"nodes/n1/" MANAGER "=2 nodes/n1/" CANDIDATES "=4 nodes/n1/groups=1 "
		"groups/everything/" MANAGER "=3");
}
END_TEST

/* Gives n1 the groups of the list, after so many that do not exist. */
static void put_groups(struct db *db, unsigned others, const char *last)
{
	CLEANUP(buf_done) struct buf list = BUF_INIT(65536);

	for (unsigned i = 0; i < others; i++)
		ck_assert_int_eq(buf_printf(&list, "g%u,", i), 0);
	ck_assert_int_eq(buf_str(&list, last), 0);
	test_put(db, "nodes/n1/groups", buf_cstr(&list));
}

START_TEST(of_many_groups_only_the_source_is_compared_by_itself)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	put_groups(db, 5000, "a");
	test_put(db, "groups/a/noderange", "");
	test_put(db, "groups/a/" CANDIDATES, "m1");
	ck_assert_str_eq(compares_of(db, "n1"),
		"nodes/n1/" MANAGER "=0 nodes/n1/" CANDIDATES "=0 nodes/n1/groups=1 "
		"groups/a/" CANDIDATES "=3 groups/a/noderange=2");
}
END_TEST

/* ---- every change of the result makes a condition false ---- */

static const char *const keys[] = {"nodes/n1/groups", "nodes/n1/" MANAGER, "nodes/n1/" CANDIDATES,
	"groups/a/noderange", "groups/a/" MANAGER, "groups/a/" CANDIDATES, "groups/b/noderange",
	"groups/b/" MANAGER, "groups/b/" CANDIDATES, "groups/everything/noderange",
	"groups/everything/" MANAGER, "groups/everything/" CANDIDATES};
static const char *const lists[] = {"a,b", "b,a", "b", "", "everything,a", "a,everything,b", "a"};

static void change_something(struct db *db, uint64_t *seed, unsigned other_groups)
{
	const char *key = keys[test_pick(seed, ARRAY_SIZE(keys))];
	char value[16];

	if (test_pick(seed, 3) == 0) {
		test_drop(db, key);
		return;
	}
	snprintf(value, sizeof(value), "m%u", test_pick(seed, 3));
	if (text_eq(key, "nodes/n1/groups"))
		put_groups(db, other_groups, lists[test_pick(seed, ARRAY_SIZE(lists))]);
	else if (text_eq(strrchr(key, '/'), "/noderange"))
		test_put(db, key, test_pick(seed, 2) ? "" : "n9");
	else
		test_put(db, key, value);
}

/* The manager and the candidates of a node, on which a move is based. */
static void outcome_of(const struct db *db, char text[2100])
{
	uint32_t node;
	char manager[1024];

	if (!db_node_find(db, "n1", &node)) {
		snprintf(text, 2100, "gone");
		return;
	}
	snprintf(manager, sizeof(manager), "%s", test_text_of(db, "n1", MANAGER));
	snprintf(text, 2100, "%s %s", manager, test_text_of(db, "n1", CANDIDATES));
}

static bool all_hold(const struct db *db, const struct said *said)
{
	for (size_t i = 0; i < said->n; i++) {
		int64_t revision;

		(void)db_raw(db, said->keys[i], &revision);
		if (revision != said->revisions[i])
			return false;
	}
	for (size_t i = 0; i < ARRAY_SIZE(keys) && said->groups_unchanged; i++) {
		int64_t revision;

		if (text_starts(keys[i], "groups/") && db_raw(db, keys[i], &revision) &&
			revision > said->groups_unchanged)
			return false;
	}
	return true;
}

START_TEST(no_change_of_manager_or_candidates_goes_unnoticed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	uint64_t seed = (uint64_t)_i + 1;
	const unsigned other_groups = _i % 2 ? MOVE_GROUPS_MAX : 0;
	unsigned changed = 0, unchanged = 0;

	for (unsigned round = 0; round < 3000; round++) {
		CLEANUP(said_done) struct said said = {.db = db};
		char before[2100], after[2100];
		uint32_t node;

		change_something(db, &seed, other_groups);
		if (!db_node_find(db, "n1", &node))
			continue;
		move_compares(db, node, note, &said);
		outcome_of(db, before);
		for (unsigned i = test_pick(&seed, 3) + 1; i > 0; i--)
			change_something(db, &seed, other_groups);
		outcome_of(db, after);
		/* a node that has its own manager and only loses its `groups` is foreign hands'
		 * work: what is left of it then does no harm */
		if (text_eq(after, "gone"))
			continue;
		if (text_eq(before, after))
			unchanged += all_hold(db, &said);
		else
			ck_assert_msg(!all_hold(db, &said), "%s became %s", before, after);
		changed += !text_eq(before, after);
	}
	ck_assert_uint_gt(changed, 150);
	ck_assert_uint_gt(unchanged, 100);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("move");
	TCase *tc = tcase_create("compares");

	tcase_add_test(tc, own_values_are_compared_alone);
	tcase_add_test(tc, inherited_values_are_compared_up_to_their_source);
	tcase_add_test(tc, missing_values_are_compared_in_all_groups);
	tcase_add_test(tc, invalid_keys_are_compared_too);
	tcase_add_test(tc, of_many_groups_only_the_source_is_compared_by_itself);
	tcase_add_loop_test(tc, no_change_of_manager_or_candidates_goes_unnoticed, 0, 10);
	suite_add_tcase(s, tc);
	return s;
}

SUITE_MAIN(suite)
