/*
 * The limits of noderanges: texts that are too large, nested too deeply or too costly, and groups that
 * refer to themselves, each with its message. Also the examples of docs/man/noderange.5.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/noderange/noderange_world.h"

static char *repeat(const char *text, size_t n, const char *end)
{
	struct buf out = BUF_INIT(2 * NODERANGE_TEXT_MAX);

	while (n-- > 0)
		ck_assert_int_eq(buf_str(&out, text), 0);
	ck_assert_int_eq(buf_str(&out, end), 0);
	return buf_take(&out);
}

static void refused(const char *text, const char *why)
{
	struct noderange_names names = {NULL};
	struct err err = {""};

	ck_assert_msg(noderange_expand(text, &names, &err) == -EINVAL, "%.100s", text);
	ck_assert_msg(strstr(err.text, why) != NULL, "%.100s: %s", text, err.text);
}

START_TEST(what_is_too_large_is_refused_at_once)
{
	CLEANUP(freep) char *deep = repeat("(", 64, "n1");
	CLEANUP(freep) char *wide = repeat("[1-2]", 100, "");
	CLEANUP(freep) char *many = repeat("a,", 1048577, "a");
	CLEANUP(freep) char *longer = repeat("aaaaaaaa", 524289, "");
	CLEANUP(freep) char *name = repeat("a", 256, "");
	CLEANUP(freep) char *thrown_away = repeat("[1-1000000@0],", 3, "a");

	refused(deep, "nested deeper than 64");
	refused("n[1-999999999]", "too many names");
	refused("n1-n999999999999999999999999999", "too many names");
	refused("n1+1048577", "too many names");
	refused("n[1-1048576],m", "too many names");
	refused(wide, "too many names");
	refused(many, "too many names");
	refused(longer, "too long");
	refused(name, "at most 255");
	refused(thrown_away, "too many names");
}
END_TEST

START_TEST(what_is_just_not_too_large_is_taken)
{
	static const char *const texts[] = {"n[1-1048576]", "node-[1-1048576]", "n1-n1048576",
		"[1-1024][1001-2024]", "n1+1048575", "[1-524288,524289-1048576]x"};
	struct noderange_names names = {NULL};
	struct err err = {""};

	ck_assert_msg(noderange_expand(texts[_i], &names, &err) == 0, "%s", err.text);
	ck_assert_uint_eq(names.n, NODERANGE_NAMES_MAX);
	noderange_names_done(&names);
}
END_TEST

START_TEST(names_are_in_counting_order_and_each_once)
{
	static const struct {
		const char *text, *names;
	} rows[] = {
		{"n3,n1,n2", "n3,n1,n2"},
		{"n[1-3],n[2-4]", "n1,n2,n3,n4"},
		{"b[2-1:1,x]", NULL},
		{"[1-2][1-12]@[11,112]", "11,112"},
		{"n[8-11]", "n8,n9,n10,n11"},
		{"n[0-500:250]", "n0,n250,n500"},
		{"n[1-1000:333]", "n1,n334,n667,n1000"},
		{"n[098-101]", "n098,n099,n100,n101"},
		{"n9x1-n10x2", "n9x1,n9x2,n10x1,n10x2"},
		{"a[1-2],b1,a[2-3]", "a1,a2,b1,a3"},
		{"n10,n9,n1>2", "n1,n9"},
	};
	struct noderange_names names = {NULL};
	CLEANUP(buf_done) struct buf out = BUF_INIT(1 << 16);
	int r = noderange_expand(rows[_i].text, &names, NULL);

	ck_assert_int_eq(r == 0, rows[_i].names != NULL);
	for (size_t i = 0; i < names.n; i++)
		ck_assert_int_eq(buf_printf(&out, "%s%s", i ? "," : "", names.at[i]), 0);
	if (rows[_i].names)
		ck_assert_str_eq(buf_cstr(&out), rows[_i].names);
	noderange_names_done(&names);
}
END_TEST

static const struct {
	const char *text, *error;
} errors[] = {
	{"n1,n2)", "Invalid syntax: unexpected ')' (at character 6)"},
	{"n1,(n2", "Invalid syntax: unmatched '(' (at character 4)"},
	{"n1,n[1-3", "Invalid syntax: unmatched '[' (at character 5)"},
	{"n1,\xc3\xa9", "Invalid syntax: unexpected '\xc3\xa9' (at character 4)"},
	{"[\xc3\xa9],n2;", "Invalid syntax: unexpected ';' (at character 7)"},
	{"n1,n[1-9:0]", "Invalid numeric sequence: the step cannot be 0 (at character 6)"},
	{"n1,'n2", "Invalid syntax: unclosed quote (at character 4)"},
	{"n1,'n2'", "'n2' not valid: brackets and quotes can't be part of a name (at character 4)"},
	{"n1 n2", "Invalid syntax: white space between two names (a ',' is missing) (at character "
		  "4)"},
	{"a - b", "a-b not valid: a range must ascend from one name to another (at character 1)"},
	{"n1,~n2", "Verification configmanager required: new nodes must be given by name, not "
		   "selected by a pattern or filter (at character 4)"},
	{"n1,n9-n3",
		"n9-n3 not valid: a range must ascend from one name to another (at character 4)"},
	{"n1,n[5-3]", "5-3 not valid: a range must be ascending (at character 6)"},
	{"", "Invalid syntax: empty noderange (at character 1)"},
	{"n1,()", "Invalid syntax: empty noderange (at character 4)"},
	{",n1", "Invalid syntax: missing operand before the operator (at character 1)"},
	{"n1<", "Invalid syntax: '<' must be followed by a number (at character 3)"},
	{"node-1+2", "node-1+2 not valid: a range must ascend from one name to another (at "
		     "character 1)"},
};

START_TEST(an_error_points_at_its_place)
{
	struct noderange_names names = {NULL};
	struct err err = {""};

	ck_assert_int_eq(noderange_expand(errors[_i].text, &names, &err), -EINVAL);
	ck_assert_str_eq(err.text, errors[_i].error);
}
END_TEST

/* ---- with nodes ---- */

static struct world *world;

static void setup(void)
{
	struct noderange_names names = {NULL};
	struct err err = {""};
	char text[32];

	world = world_new();
	world_add_group(world, "compute", "");
	world_add_group(world, "rack1", "");
	world_add_group(world, "rack2", "");
	world_add_group(world, "last", "rack2<8");
	ck_assert_int_eq(noderange_expand("n[1-20]", &names, &err), 0);
	for (size_t i = 0; i < names.n; i++) {
		uint32_t node = world_add_node(world, names.at[i]);

		(void)snprintf(text, sizeof(text), "rack%zu", i / 10 + 1);
		world_add_member(world, text, node);
		world_add_value(world, node, "location.rack", text + strlen("rack"));
		if (i < 16)
			world_add_member(world, "compute", node);
	}
	noderange_names_done(&names);
}

static void teardown(void)
{
	world_free(world);
}

/* The text of the error, or the names in natural order. complete: a missing operand is an error. */
static char *evaluate_for(bool complete, const char *text)
{
	struct noderange_source source = world_source(world);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	struct buf out = BUF_INIT(1 << 16);
	struct err err = {""};
	const char *names[32];
	size_t n = 0;
	uint32_t it;

	source.complete = complete;
	if (noderange_evaluate(&source, text, &set, &err) < 0)
		return xstrdup(err.text);
	ck_assert_uint_le(bitset_count(&set), ARRAY_SIZE(names));
	bitset_foreach (it, &set)
		names[n++] = source.name(source.arg, it);
	natsort_sort(names, n);
	for (size_t i = 0; i < n; i++)
		ck_assert_int_eq(buf_printf(&out, "%s%s", i ? "," : "", names[i]), 0);
	return n ? buf_take(&out) : xstrdup("");
}

static char *evaluate(const char *text)
{
	return evaluate_for(false, text);
}

static void gives(const char *text, const char *expected)
{
	CLEANUP(freep) char *got = evaluate(text);

	ck_assert_str_eq(got, expected);
}

/* "n1,$x", "rack1@$x", "~$x" and so on, with an empty variable. */
static const struct {
	const char *text;
	const char *error; /* its beginning; NULL: no operand is missing */
	unsigned at;
} lacking[] = {
	{"rack1@", "Nothing follows the '@'", 6},
	{"rack1,-", "Nothing follows the ',-'", 6},
	{"n1,", NULL, 0},
	{"n1,,n2", NULL, 0},
	{"(n1,),,-n2,", NULL, 0},
	{"n1,@n2", "Nothing follows the ','", 3},
	{"n1@ ,-n2", "Nothing follows the '@'", 3},
	{"(rack1@),n1", "Nothing follows the '@'", 7},
	{"n[1-3,]", NULL, 0},
	{"n[1-9,-]", "Nothing follows the ',-'", 6},
	{"~", "~ has an empty pattern", 1},
	{"n1,~^", "~^ has an empty pattern", 4},
	{"rack1@/$", "/$ has an empty pattern", 7},
	{"location.rack=", "location.rack= has no value", 1},
	{"location.rack==", "location.rack== has no value", 1},
	{"rack1@location.rack!=", "location.rack!= has no value", 7},
	{"location.rack=~", "location.rack=~ has no value", 1},
	{"location.rack!~^", "location.rack!~^ has no value", 1},
	{"location.rack=~^$", NULL, 0},
	{"location.rack!~^$@n1", NULL, 0},
	{"location.rack=[1]", NULL, 0},
	{"~^n1$", NULL, 0},
	{"~.", NULL, 0},
	{"rack1@(n1,n2),-n2", NULL, 0},
	{"rack1>3", NULL, 0},
	{"open", NULL, 0},
};

START_TEST(a_change_needs_every_operand)
{
	CLEANUP(freep) char *read = NULL;
	CLEANUP(freep) char *changed = NULL;
	CLEANUP(freep) char *place = xasprintf("(at character %u)", lacking[_i].at);
	struct err err = {""};

	/* in the noderange of a group, where it is allowed */
	world_add_group(world, "open", "n1,-");
	read = evaluate(lacking[_i].text);
	changed = evaluate_for(true, lacking[_i].text);
	ck_assert_msg(!strstr(read, "at character"), "%s", read);
	ck_assert_int_eq(
		noderange_lacks_operand(lacking[_i].text, &err), lacking[_i].error != NULL);
	if (!lacking[_i].error) {
		ck_assert_str_eq(changed, read);
		return;
	}
	ck_assert_msg(text_starts(changed, lacking[_i].error), "%s", changed);
	ck_assert_msg(strstr(changed, place) != NULL, "%s: %s", place, changed);
	ck_assert_str_eq(err.text, changed);
}
END_TEST

START_TEST(other_faults_are_no_missing_operands)
{
	struct err err = {""};

	ck_assert(!noderange_lacks_operand("", &err));
	ck_assert(!noderange_lacks_operand("n1;", &err));
	ck_assert(!noderange_lacks_operand("(n1", &err));
	ck_assert(!noderange_lacks_operand("nosuch", &err));
}
END_TEST

START_TEST(groups_that_go_round_are_named)
{
	world_add_group(world, "self", "n1,self");
	world_add_group(world, "a", "b");
	world_add_group(world, "b", "n1,(c)");
	world_add_group(world, "c", "n2,b");
	gives("self",
		"circular reference: self -> self (at character 4 of the noderange of group self)");
	gives("n1,a",
		"circular reference: b -> c -> b (at character 4 of the noderange of group c)");
}
END_TEST

START_TEST(groups_of_groups_are_evaluated_once)
{
	char name[32], text[64];

	/* if each group were evaluated whenever it is met, n1 would be added 2^40 times */
	world_add_group(world, "g0", "n1");
	for (unsigned i = 1; i <= 40; i++) {
		(void)snprintf(name, sizeof(name), "g%u", i);
		(void)snprintf(text, sizeof(text), "g%u,g%u", i - 1, i - 1);
		world_add_group(world, name, text);
	}
	gives("g40", "n1");
}
END_TEST

START_TEST(a_long_chain_of_groups_is_refused)
{
	CLEANUP(freep) char *got = NULL;
	char name[32], text[64];

	world_add_group(world, "g0", "n1");
	for (unsigned i = 1; i <= 64; i++) {
		(void)snprintf(name, sizeof(name), "g%u", i);
		(void)snprintf(text, sizeof(text), "(g%u)", i - 1);
		world_add_group(world, name, text);
	}
	gives("g31", "n1");
	got = evaluate("g64");
	ck_assert_msg(strstr(got, "nested deeper than 64") != NULL, "%s", got);
}
END_TEST

START_TEST(many_comparisons_are_refused)
{
	CLEANUP(freep) char *filters = repeat("location.rack=~^.*.*.*.*x,", 100000, "n1");
	CLEANUP(freep) char *got = evaluate(filters);

	ck_assert_msg(strstr(got, "takes too long") != NULL, "%s", got);
}
END_TEST

/* Compiling an expression is charged, even if there is no node to test. */
START_TEST(many_expressions_are_refused)
{
	CLEANUP(freep) char *expressions = repeat("@~a", 100000, "");
	CLEANUP(freep) char *text = xasprintf("n1@n2%s", expressions);
	CLEANUP(freep) char *got = evaluate(text);

	ck_assert_msg(strstr(got, "takes too long") != NULL, "%s", got);
}
END_TEST

START_TEST(an_expression_with_too_many_ways_to_match_is_refused)
{
	CLEANUP(freep) char *expression = repeat("n*", 100, "[xy]");
	CLEANUP(freep) char *filter = xasprintf("location.rack=~%s", expression);
	CLEANUP(freep) char *value = repeat("n", 4000, "x_");
	CLEANUP(freep) char *got = NULL;

	world_add_value(world, 0, "location.rack", value);
	got = evaluate(filter);
	ck_assert_msg(strstr(got, "too much backtracking on a long string") != NULL, "%s", got);
	ck_assert_msg(strstr(got, "(at character 1)") != NULL, "%s", got);
}
END_TEST

START_TEST(a_set_stays_when_the_text_is_wrong)
{
	struct noderange_source source = world_source(world);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	ck_assert_int_eq(noderange_evaluate(&source, "n3", &set, NULL), 0);
	ck_assert_int_eq(noderange_evaluate(&source, "n1,n99", &set, NULL), -EINVAL);
	ck_assert(bitset_count(&set) == 1 && bitset_has(&set, 2));
	ck_assert_int_eq(noderange_evaluate(&source, "n1", &set, NULL), 0);
	ck_assert(bitset_count(&set) == 1 && bitset_has(&set, 0));
}
END_TEST

START_TEST(the_examples_of_the_manual_are_true)
{
	FILE *page = fopen(TOP_SRCDIR "/docs/man/noderange.5", "re");
	bool within = false;
	unsigned examples = 0;
	char line[256];

	ck_assert_ptr_nonnull(page);
	while (fgets(line, sizeof(line), page)) {
		char *nodes = strstr(line, " Ta ");

		within |= text_starts(line, ".\\\" BEGIN EXAMPLES");
		within &= !text_starts(line, ".\\\" END EXAMPLES");
		if (!within || !text_starts(line, ".It ") || text_starts(line, ".It Em") || !nodes)
			continue;
		*nodes = '\0';
		nodes += strlen(" Ta ");
		nodes[strcspn(nodes, "\n")] = '\0';
		gives(line + strlen(".It "), nodes);
		examples++;
	}
	ck_assert_uint_ge(examples, 10);
	(void)fclose(page);
}
END_TEST

/* Each is interrupted at another place. */
static const char *const long_texts[] = {
	"n1-n50000",
	"n1+50000,-n7",
	"n1-n9,-(n3,(n5-n50000@n1-n40000))",
	"n[1-50000]>7,n1-n30000",
	"n[2,1][30000,0-30000,-5]",
	"n[1-2]-n[30000,30001]",
	"n1-n30000,-outer,inner@n1-n50",
	"n1-n30000@~1,n30-n40000",
	"n1-n50000,n1-n1000000",
	"n1-n50000,circle",
	"n[2:50000:2,1:50000:2<3]",
};

static bool ignore_missing(const void *arg UNUSED, const char *name UNUSED)
{
	return true;
}

START_TEST(an_evaluation_in_pieces_has_the_same_result)
{
	CLEANUP(world_freep) struct world *nodes = world_new();
	CLEANUP(bitset_done) struct bitset whole = BITSET_INIT, pieced = BITSET_INIT;
	struct err expected = {""}, err = {""};
	struct noderange_source source;
	int rc, whole_rc;

	for (int i = 1; i < 50000; i += 1 + i / 4) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);

		(void)world_add_node(nodes, name);
	}
	world_add_group(nodes, "inner", "n20-n40000");
	world_add_group(nodes, "outer", "n2,inner");
	world_add_group(nodes, "circle", "n1-n30000,circle");
	source = world_source(nodes);
	source.missing = ignore_missing;
	whole_rc = noderange_evaluate(&source, long_texts[_i], &whole, &expected);
	source.progress = noderange_progress_new();
	ck_assert_int_eq(noderange_evaluate(&source, long_texts[_i], &pieced, &err), -EAGAIN);
	source.epoch++;
	do {
		CLEANUP(freep) char *copy = xstrdup(long_texts[_i]);

		rc = noderange_evaluate(&source, copy, &pieced, &err);
	} while (rc == -EAGAIN);
	noderange_progress_free(source.progress);
	ck_assert_int_eq(rc, whole_rc);
	ck_assert_str_eq(err.text, expected.text);
	ck_assert_uint_eq(bitset_count(&pieced), bitset_count(&whole));
	bitset_subtract(&pieced, &whole);
	ck_assert(bitset_empty(&pieced));
}
END_TEST

START_TEST(an_expansion_in_pieces_has_the_same_result)
{
	struct noderange_progress *progress = noderange_progress_new();
	CLEANUP(noderange_names_done) struct noderange_names whole = {NULL}, pieced = {NULL};
	size_t same = 0;
	int rc;

	ck_assert_int_eq(noderange_expand_piece(progress, long_texts[_i], &pieced, NULL), -EAGAIN);
	do
		rc = noderange_expand_piece(progress, long_texts[_i], &pieced, NULL);
	while (rc == -EAGAIN);
	noderange_progress_free(progress);
	ck_assert_int_eq(rc, noderange_expand(long_texts[_i], &whole, NULL));
	ck_assert_uint_eq(pieced.n, whole.n);
	while (same < whole.n && text_eq(pieced.at[same], whole.at[same]))
		same++;
	ck_assert_uint_eq(same, whole.n);
}
END_TEST

static int expand_pieces(struct noderange_progress *progress, unsigned most)
{
	CLEANUP(noderange_names_done) struct noderange_names names = {NULL};
	int rc = -EAGAIN;

	while (most-- > 0 && rc == -EAGAIN)
		rc = noderange_expand_piece(progress, "n1-n100000", &names, NULL);
	return rc;
}

START_TEST(long_lists_are_made_one_at_a_time)
{
	struct noderange_progress *first = noderange_progress_new();
	struct noderange_progress *second = noderange_progress_new();

	ck_assert_int_eq(expand_pieces(first, 3), -EAGAIN);
	ck_assert_int_eq(expand_pieces(second, 100), -EAGAIN);
	ck_assert_int_eq(expand_pieces(first, 100), 0);
	ck_assert_int_eq(expand_pieces(second, 1), -EAGAIN);
	ck_assert_int_eq(expand_pieces(first, 100), -EAGAIN);
	noderange_progress_free(second);
	ck_assert_int_eq(expand_pieces(first, 100), 0);
	noderange_progress_free(first);
}
END_TEST

static Suite *limits_suite(void)
{
	Suite *suite = suite_create("noderange limits");
	TCase *tc = tcase_create("texts");

	tcase_add_test(tc, what_is_too_large_is_refused_at_once);
	tcase_add_loop_test(tc, what_is_just_not_too_large_is_taken, 0, SUITE_STEP > 1 ? 2 : 6);
	tcase_add_loop_test(tc, names_are_in_counting_order_and_each_once, 0, 11);
	tcase_add_loop_test(
		tc, an_evaluation_in_pieces_has_the_same_result, 0, ARRAY_SIZE(long_texts));
	tcase_add_loop_test(
		tc, an_expansion_in_pieces_has_the_same_result, 0, ARRAY_SIZE(long_texts));
	tcase_add_test(tc, long_lists_are_made_one_at_a_time);
	tcase_add_loop_test(tc, an_error_points_at_its_place, 0, ARRAY_SIZE(errors));
	suite_add_tcase(suite, tc);
	tc = tcase_create("nodes");
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, a_change_needs_every_operand, 0, ARRAY_SIZE(lacking));
	tcase_add_test(tc, other_faults_are_no_missing_operands);
	tcase_add_test(tc, groups_that_go_round_are_named);
	tcase_add_test(tc, groups_of_groups_are_evaluated_once);
	tcase_add_test(tc, a_long_chain_of_groups_is_refused);
	tcase_add_test(tc, many_comparisons_are_refused);
	tcase_add_test(tc, many_expressions_are_refused);
	tcase_add_test(tc, an_expression_with_too_many_ways_to_match_is_refused);
	tcase_add_test(tc, a_set_stays_when_the_text_is_wrong);
	tcase_add_test(tc, the_examples_of_the_manual_are_true);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(limits_suite)
