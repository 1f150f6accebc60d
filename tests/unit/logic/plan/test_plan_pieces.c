/* Requests whose plan is made in several pieces. */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define MANY 20000

/* Evaluating an expression with five fields on each node takes several pieces. */
#define COSTLY "info.note=~x.*19999$"

static struct db *db;

static void setup(void)
{
	char key[64];

	db = db_new(1);
	test_put(db, "groups/compute/noderange", "");
	test_put(db, "groups/few/collective.managercandidates", "compute");
	test_put(db, "groups/few/noderange", "");
	test_put(db, "groups/everything/info.note", "x{n1}{nodename}{n1}{nodename}{n1}");
	for (unsigned i = 0; i < MANY; i++) {
		snprintf(key, sizeof(key), "nodes/n%u/groups", i);
		test_put(db, key, "compute");
	}
	test_put(db, "nodes/n7/collective.managercandidates", "compute");
}

static void teardown(void)
{
	db_free(db);
}

enum request { SET, PATTERN, RENAME, DELETE, CREATE, GROUP_SET, GROUP_DELETE, GROUP_RENAME };

static int make(struct plan **ret, enum request request, struct plan_pieces *pieces,
	const char *scope, struct err *err)
{
	static const struct plan_change owner = {"custom.owner", PLAN_TYPED, "x"};
	static const struct plan_change pattern = {"info.*", PLAN_TYPED, "x"};
	struct plan_change members = {"nodes", PLAN_TYPED, scope};

	switch (request) {
	case SET:
		return plan_new_node_set(ret, db, pieces, scope, &owner, 1, err);
	case PATTERN:
		return plan_new_node_set(ret, db, pieces, scope, &pattern, 1, err);
	case RENAME:
		return plan_new_node_rename(ret, db, pieces, scope, "m{n1}", err);
	case DELETE:
		return plan_new_node_delete(ret, db, pieces, scope, err);
	case CREATE:
		return plan_new_node_create(ret, db, pieces, scope, false, &owner, 1, err);
	case GROUP_SET:
		return plan_new_group_set(ret, db, pieces, "few", &members, 1, err);
	case GROUP_DELETE:
		return plan_new_group_delete(ret, db, pieces, scope, err);
	default:
		return plan_new_group_rename(ret, db, pieces, scope, "others", err);
	}
}

/* Returns the number of objects and the notes of the plan, and frees the plan. */
static char *told(struct plan *plan)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(4096);
	struct plan_outcome outcome;
	const char *const *notes;
	size_t n = plan_notes(plan, &notes);

	plan_outcome(plan, &outcome);
	ck_assert_int_eq(buf_printf(&text, "%zu wanted, %zu new\n", outcome.wanted,
				 plan_wants_numbers(plan)),
		0);
	for (size_t i = 0; i < n; i++)
		ck_assert_int_eq(buf_printf(&text, "%s\n", notes[i]), 0);
	plan_free(plan);
	return xstrdup(buf_cstr(&text));
}

static char *in_pieces(enum request request, const char *scope, unsigned *ret_turns)
{
	struct plan_pieces *pieces = plan_pieces_new();
	struct plan *plan = NULL;
	struct err err = {""};
	int rc;

	*ret_turns = 0;
	do
		rc = make(&plan, request, pieces, scope, &err);
	while (rc == -EAGAIN && ++*ret_turns < 1000);
	plan_pieces_free(pieces);
	return rc == 0 ? told(plan) : xstrdup(err.text);
}

static const struct {
	enum request request;
	const char *scope;
	const char *taken; /* another existing node */
} large[] = {
	{SET, "compute"},
	{PATTERN, "compute"},
	{RENAME, "compute"},
	{DELETE, "compute"},
	{CREATE, "n[100-30000]"},
	{GROUP_DELETE, "compute"},
	{GROUP_RENAME, "compute"},
	/* refused in the end */
	{RENAME, "compute", "nodes/m19999/groups"},
	{GROUP_RENAME, "few"},
};

START_TEST(a_plan_made_in_pieces_is_the_same)
{
	enum request request = large[_i].request;
	CLEANUP(freep) char *pieces = NULL;
	CLEANUP(freep) char *whole = NULL;
	struct plan *plan = NULL;
	struct err err = {""};
	unsigned turns;

	if (large[_i].taken)
		test_put(db, large[_i].taken, "");
	pieces = in_pieces(request, large[_i].scope, &turns);
	whole = make(&plan, request, NULL, large[_i].scope, &err) == 0 ? told(plan)
								       : xstrdup(err.text);
	ck_assert_str_eq(pieces, whole);
	ck_assert_uint_gt(turns, 0);
}
END_TEST

START_TEST(a_costly_filter_selects_what_is_changed)
{
	static const enum request requests[] = {SET, RENAME, DELETE, GROUP_SET};
	CLEANUP(freep) char *pieces = NULL;
	struct plan *plan = NULL;
	struct err err = {""};
	unsigned turns;

	ck_assert_int_lt(make(&plan, requests[_i], NULL, COSTLY, &err), 0);
	ck_assert_msg(strstr(err.text, "takes too long") != NULL, "%s", err.text);
	pieces = in_pieces(requests[_i], COSTLY, &turns);
	ck_assert_msg(text_after(pieces, "1 wanted") != NULL, "%s", pieces);
	ck_assert_uint_gt(turns, 1);
}
END_TEST

START_TEST(a_request_can_be_given_up_halfway)
{
	struct plan_pieces *pieces = plan_pieces_new();
	struct plan *plan = NULL;

	ck_assert_int_eq(make(&plan, RENAME, pieces, "compute", NULL), -EAGAIN);
	plan_pieces_free(pieces);
}
END_TEST

static const struct {
	size_t n, max;
	bool scattered;
	const char *expected;
} ranges[] = {
	{400, 100, false, "n[1:400]"},
	{3 * MANY, 100, false, "n[1:20000],...,n60000"},
	{4, 100, true, "n[1,4,9,16]"},
	{1000, 24, true, "n[1,4],...,n1000000"},
};

START_TEST(the_noderange_of_a_plan_is_bounded)
{
	size_t n = ranges[_i].n, counted;
	CLEANUP(freep) char **names = xcalloc(n, sizeof(*names));
	CLEANUP(plan_freep) struct plan *plan = NULL;
	CLEANUP(freep) char *range = NULL;

	for (size_t i = 1; i <= n; i++)
		names[i - 1] = xasprintf("n%zu", ranges[_i].scattered ? i * i : i);
	plan = plan_new_node_delete_names((const char *const *)names, n);
	range = plan_noderange(plan, ranges[_i].max, &counted);
	ck_assert_str_eq(range, ranges[_i].expected);
	ck_assert_uint_le(strlen(range), ranges[_i].max);
	ck_assert_uint_eq(counted, n);
	for (size_t i = 0; i < n; i++)
		free(names[i]);
}
END_TEST

/* The database has n0 to n19999, and a longer name that only the second piece finds. */
static const struct {
	const char *names, *longer;
	bool retry; /* the first unit fails */
	size_t dense;
} neighbours[] = {
	{"n20000-n20299", NULL, false, 300 - 256},
	{"n20000-n20299", "nodes/n200001/groups", false, 0},
	{"n20000-n20299", NULL, true, 0},
	{"m1-m300", "nodes/n200001/groups", false, 300 - 256},
	{"m1-m256", NULL, false, 0},
};

START_TEST(new_nodes_are_dense_where_no_other_name_can_be_between_them)
{
	CLEANUP(plan_freep) struct plan *plan = NULL;
	bool retry = neighbours[_i].retry;
	struct plan_unit *unit;
	size_t dense = 0;

	if (neighbours[_i].longer)
		test_put(db, neighbours[_i].longer, "");
	ck_assert_int_eq(make(&plan, CREATE, NULL, neighbours[_i].names, NULL), 0);
	plan_give_numbers(plan, 1);
	while (plan_next(plan, db, &unit) == PLAN_UNIT) {
		ck_assert_int_eq(unit->compares[0].kind, PLAN_NONE);
		dense += unit->compares[0].dense;
		if (retry)
			plan_retry(plan, unit, 0);
		else
			plan_applied(plan, unit, 1);
		retry = false;
	}
	ck_assert_uint_eq(dense, neighbours[_i].dense);
}
END_TEST

void add_piece_cases(Suite *suite)
{
	TCase *tc = tcase_create("pieces");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, a_plan_made_in_pieces_is_the_same, 0, (int)ARRAY_SIZE(large));
	tcase_add_loop_test(tc, a_costly_filter_selects_what_is_changed, 0, 4);
	tcase_add_test(tc, a_request_can_be_given_up_halfway);
	tcase_add_loop_test(tc, the_noderange_of_a_plan_is_bounded, 0, (int)ARRAY_SIZE(ranges));
	tcase_add_loop_test(tc, new_nodes_are_dense_where_no_other_name_can_be_between_them, 0,
		(int)ARRAY_SIZE(neighbours));
	suite_add_tcase(suite, tc);
}
