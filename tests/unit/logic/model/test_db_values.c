#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "expression/expression.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

START_TEST(expressions_are_evaluated_when_they_are_read)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct db_value value;
	uint32_t node;

	test_put(db, "nodes/n12/groups", "g");
	test_put(db, "nodes/r2/groups", "g");
	test_put(db, "groups/g/noderange", "");
	test_put(db, "groups/g/hardwaremanagement.manager", "{node}-bmc");
	test_put(db, "groups/g/location.u", "{n1+1}");
	test_put(db, "groups/g/info.note", "u{location.u} of {bmc} {{x}}");
	ck_assert_str_eq(test_text_of(db, "n12", "hardwaremanagement.manager"), "n12-bmc");
	ck_assert_str_eq(test_text_of(db, "r2", "hardwaremanagement.manager"), "r2-bmc");
	ck_assert_str_eq(test_text_of(db, "n12", "info.note"), "u13 of n12-bmc {x}");
	test_put(db, "nodes/n12/location.u", "5");
	ck_assert_str_eq(test_text_of(db, "n12", "info.note"), "u5 of n12-bmc {x}");
	ck_assert_str_eq(test_text_of(db, "r2", "info.note"), "u3 of r2-bmc {x}");
	ck_assert(db_node_find(db, "n12", &node));
	ck_assert(db_node_value(db, node, "info.note", &value));
	ck_assert_int_eq(value.kind, DB_EXPRESSION);
	ck_assert_str_eq(value.text, "u{location.u} of {bmc} {{x}}");
	test_drop(db, "groups/g/location.u");
	test_drop(db, "nodes/n12/location.u");
	ck_assert_str_eq(test_text_of(db, "n12", "info.note"), "u of n12-bmc {x}");
}
END_TEST

START_TEST(doubled_braces_are_single_ones)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf typed = BUF_INIT(100);
	struct db_value value;
	uint32_t node;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/info.note", "a {{b}} c");
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(db_node_value(db, node, "info.note", &value));
	ck_assert_int_eq(value.kind, DB_PLAIN);
	ck_assert_str_eq(value.text, "a {b} c");
	ck_assert_int_eq(expression_escape(value.text, value.len, &typed), 0);
	ck_assert_str_eq(buf_cstr(&typed), "a {{b}} c");
	/* braces mean nothing where there are no expressions */
	ck_assert_int_eq(test_put(db, "groups/d/noderange", "{{n1}}"), 0);
	ck_assert(db_group_find(db, "d", &node));
	ck_assert_str_eq(db_group_noderange(db, node), "{{n1}}");
}
END_TEST

START_TEST(invalid_expressions_are_broken)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct db_value value;
	uint32_t node;

	test_put(db, "nodes/n1/groups", "");
	ck_assert_int_eq(test_put(db, "nodes/n1/info.note", "{n1"), 0);
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(db_node_value(db, node, "info.note", &value));
	ck_assert_int_eq(value.kind, DB_BROKEN);
	ck_assert_str_eq(value.text, "{n1");
	ck_assert(strncmp(test_text_of(db, "n1", "info.note"), "(broken: ", 9) == 0);
	test_put(db, "nodes/n1/custom.a", "<{info.note}>");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.a"), "<>");
	test_put(db, "nodes/n1/custom.b", "{n7}");
	test_put(db, "nodes/n1/custom.c", "<{custom.b}>");
	ck_assert(strncmp(test_text_of(db, "n1", "custom.b"), "(broken: ", 9) == 0);
	ck_assert_str_eq(test_text_of(db, "n1", "custom.c"), "<>");
	test_put(db, "nodes/n1/custom.d", "{no.such}");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.d"),
		"(broken: no.such is not a valid attribute name)");
}
END_TEST

START_TEST(references_to_secrets_are_empty)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/secret.hardwaremanagementpassword", "sealed:1:00112233:AAAA");
	test_put(db, "nodes/n1/crypted.rootpassword", "$6$a$b");
	test_put(db, "nodes/n1/custom.a",
		"<{bmcpass}{secret.hardwaremanagementpassword}{crypted.rootpassword}>");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.a"), "<>");
}
END_TEST

START_TEST(a_cycle_of_references_is_broken_and_named)
{
	CLEANUP(db_freep) struct db *db = db_new(1);

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/custom.a", "{custom.b}");
	test_put(db, "nodes/n1/custom.b", "x{custom.c}");
	test_put(db, "nodes/n1/custom.c", "{custom.a}y");
	test_put(db, "nodes/n1/custom.d", "<{custom.b}>");
	test_put(db, "nodes/n1/custom.e", "{custom.e}");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.a"),
		"(broken: circular reference: custom.b -> custom.c -> custom.a -> custom.b)");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.d"),
		"(broken: circular reference: custom.b -> custom.c -> custom.a -> custom.b)");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.e"),
		"(broken: circular reference: custom.e -> custom.e)");
	test_put(db, "nodes/n1/custom.c", "z");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.a"), "xz");
	ck_assert_str_eq(test_text_of(db, "n1", "custom.d"), "<xz>");
}
END_TEST

START_TEST(references_have_a_depth_and_a_budget)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	char key[64], value[64];

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/custom.0", "end");
	for (unsigned i = 1; i < 40; i++) {
		snprintf(key, sizeof(key), "nodes/n1/custom.x%u", i);
		snprintf(value, sizeof(value), "{custom.x%u}{custom.x%u}", i - 1, i - 1);
		test_put(db, key, i == 1 ? "e" : value);
	}
	ck_assert_str_eq(test_text_of(db, "n1", "custom.x5"), "eeeeeeeeeeeeeeee");
	/* each level doubles the work, so the budget or the depth ends it */
	ck_assert(strncmp(test_text_of(db, "n1", "custom.x31"), "(broken: ", 9) == 0);
	ck_assert_str_eq(test_text_of(db, "n1", "custom.x39"),
		"(broken: attribute references are nested more than 32 levels deep)");
}
END_TEST

START_TEST(any_text_can_be_evaluated_on_a_node)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf out = BUF_INIT(100);
	CLEANUP(buf_done) struct buf small = BUF_INIT(4);
	struct err err;
	uint32_t node;

	test_put(db, "groups/g/noderange", "");
	test_put(db, "nodes/n7/groups", "g");
	test_put(db, "nodes/n7/id.index", "42");
	ck_assert(db_node_find(db, "n7", &node));
	ck_assert_int_eq(db_node_evaluate(db, node, "m{n1} {groups}{id.index}", &out, &err), 0);
	ck_assert_str_eq(buf_cstr(&out), "m7 42");
	ck_assert_int_eq(db_node_evaluate(db, node, "m{", &out, &err), -EINVAL);
	ck_assert_str_eq(buf_cstr(&out), "");
	ck_assert_int_eq(db_node_evaluate(db, node, "{node}{node}{node}", &small, &err), -EINVAL);
	ck_assert_str_eq(buf_cstr(&small), "");
}
END_TEST

START_TEST(expressions_that_take_too_much_work_are_broken)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	test_put(db, "nodes/n1/groups", "");
	for (unsigned i = 0; i < 2000; i++)
		ck_assert_int_eq(buf_str(&text, "{node.replace('n', 'nn')}"), 0);
	test_put(db, "nodes/n1/collective.manager", buf_cstr(&text));
	ck_assert_str_eq(test_text_of(db, "n1", "collective.manager"),
		"(broken: the expression is too expensive to evaluate)");
	ck_assert_uint_eq(bitset_count(db_managed_by(db, "")), 1);
}
END_TEST

/* ---- noderanges ---- */

static struct db *filtered(void)
{
	struct db *db = db_new(1);

	test_put(db, "groups/rack1/noderange", "");
	test_put(db, "groups/rack1/location.rack", "1");
	test_put(db, "groups/odd/noderange", "~[13579]$");
	test_put(db, "groups/n4/noderange", "");
	test_put(db, "nodes/n1/groups", "rack1");
	test_put(db, "nodes/n1/id.index", "1");
	test_put(db, "nodes/n1/net.eth0.switch", "sw1");
	test_put(db, "nodes/n1/net.bootable", "true");
	test_put(db, "nodes/n1/info.note", "{node}!");
	test_put(db, "nodes/n1/secret.ipmikg", "sealed:1:00:AA");
	test_put(db, "nodes/n2/groups", "rack1,n4");
	test_put(db, "nodes/n2/id.index", "2");
	test_put(db, "nodes/n2/net.mgt.switch", "sw2");
	test_put(db, "nodes/n2/crypted.rootpassword", "$6$sz$b");
	test_put(db, "nodes/n2/info.note", "{n9}");
	test_put(db, "nodes/n3/groups", "");
	test_put(db, "nodes/n4/groups", "");
	test_put(db, "nodes/n4/custom.role", "db");
	return db;
}

static const struct {
	const char *noderange, *result;
} filters[] = {
	{"everything", "n1,n2,n3,n4"},
	{"rack1", "n1,n2"},
	{"odd", "n1,n3"},
	{"n4", "n4"},
	{"location.rack=1", "n1,n2"},
	{"location.rack=", "n3,n4"},
	{"location.rack!=1", "n3,n4"},
	{"net.*switch=sw1", "n1"},
	{"net.*switch!=sw1", "n2,n3,n4"},
	{"net.*switch!~sw", "n3,n4"},
	{"net.*switch=", "n3,n4"},
	{"net.eth0.switch=sw1", "n1"},
	{"net.bootable=true", "n1"},
	{"id.index=2", "n2"},
	{"id.index=~^[12]$", "n1,n2"},
	{"groups=rack1", "n1,n2"},
	{"groups!=rack1", "n3,n4"},
	{"groups=everything", "n1,n2,n3,n4"},
	{"gr*=n4", "n2"},
	{"*=2", "n2"},
	{"info.note=n1!", "n1"},
	{"info.note=", "n2,n3,n4"},
	{"custom.role=db", "n4"},
	{"custom.*=db", "n4"},
	{"*.role=db", "n4"},
	{"secret.ipmikg=x", "! Filter by secret attributes is not supported"},
	{"crypted.rootpassword=x", ""},
	{"crypted.rootpassword=", "n1,n3,n4"},
	{"crypted.rootpassword!=", "n2"},
	{"crypted.rootpassword=~sz", ""},
	{"cry*=~.", ""},
	{"custom.nodesecret.x=y", "! Filter by secret attributes is not supported"},
	{"sec*=sealed:1:00:AA", ""},
	{"nosuch=x", "! nosuch is not a valid attribute name"},
	{"nosuch*=x", "! nosuch* is not a valid attribute name"},
	{"bmc=x", "! bmc is not a valid attribute name"},
	{"noderange=x", "! noderange is not a valid attribute name"},
	{"net.anything=", "n1,n2,n3,n4"},
};

START_TEST(noderanges_filter_by_attributes)
{
	CLEANUP(db_freep) struct db *db = filtered();
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	CLEANUP(buf_done) struct buf got = BUF_INIT(1000);
	CLEANUP(freep) uint32_t *sorted = NULL;
	const struct noderange_source source = db_noderange_source(db);
	const char *expected = filters[_i].result;
	struct err err;
	int rc = noderange_evaluate(&source, filters[_i].noderange, &set, &err);
	size_t n;

	if (*expected == '!') {
		ck_assert_int_eq(rc, -EINVAL);
		ck_assert_msg(strncmp(err.text, expected + 2, strlen(expected + 2)) == 0, "%s: %s",
			filters[_i].noderange, err.text);
		return;
	}
	ck_assert_msg(rc == 0, "%s: %s", filters[_i].noderange, err.text);
	n = db_sorted(db, &set, &sorted);
	for (size_t i = 0; i < n; i++)
		ck_assert_int_eq(
			buf_printf(&got, "%s%s", i ? "," : "", db_node_name(db, sorted[i])), 0);
	ck_assert_msg(strcmp(buf_cstr(&got), expected) == 0, "%s: %s", filters[_i].noderange,
		buf_cstr(&got));
}
END_TEST

/* Nodes n0, n1, … whose info.note is an expression that takes long to evaluate. */
static struct db *costly(unsigned nodes, unsigned fields)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(10000);
	struct db *db = db_new(1);
	char key[32];

	for (unsigned i = 0; i < fields; i++)
		ck_assert_int_eq(buf_str(&text, "{n1%7}-{node}"), 0);
	test_put(db, "groups/everything/info.note", buf_cstr(&text));
	for (unsigned i = 0; i < nodes; i++) {
		snprintf(key, sizeof(key), "nodes/n%u/groups", i);
		test_put(db, key, "");
	}
	return db;
}

START_TEST(a_filter_on_costly_expressions_is_evaluated_in_slices)
{
	CLEANUP(db_freep) struct db *db = costly(2000, 20);
	CLEANUP(noderange_progress_freep)
	struct noderange_progress *progress = noderange_progress_new();
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	struct noderange_source source;
	unsigned pieces = 0;
	int rc;

	do {
		source = db_noderange_source(db);
		source.progress = progress;
		rc = noderange_evaluate(&source, "info.note!=x,-n1-n9", &set, NULL);
		ck_assert(rc == 0 || rc == -EAGAIN);
		/* a new node gets the number of a node that was selected already */
		if (++pieces == 3) {
			test_drop(db, "nodes/n0/groups");
			test_put(db, "nodes/x0/groups", "");
			test_put(db, "nodes/x0/info.note", "x");
		}
	} while (rc == -EAGAIN);
	ck_assert_uint_gt(pieces, 4);
	ck_assert_uint_eq(bitset_count(&set), 1990);
}
END_TEST

static const struct {
	const char *noderange;
	size_t nodes; /* in the result; 0: all but the removed ones */
} disturbed[] = {
	{"info.note!=x"},
	{"everything@info.note!=x@~n"},
	{"everything,-(info.note=x)"},
	{"info.note!=x>5", 5},
};

/* Returns the number of pieces. replaces: after each, a node is removed, and after every other one a new node gets its number. */
static unsigned evaluate_in_pieces(
	struct db *db, const char *noderange, bool replaces, struct bitset *ret)
{
	CLEANUP(noderange_progress_freep)
	struct noderange_progress *progress = noderange_progress_new();

	for (unsigned pieces = 1;; pieces++) {
		struct noderange_source source = db_noderange_source(db);
		/* some were tested already, and some were not */
		unsigned node = pieces % 4 < 2 ? pieces : 2000 - pieces;
		CLEANUP(freep) char *old = xasprintf("nodes/n%u/groups", node);
		CLEANUP(freep) char *new = xasprintf("nodes/new%u/groups", node);
		int rc;

		source.progress = progress;
		rc = noderange_evaluate(&source, noderange, ret, NULL);
		if (rc == 0)
			return pieces;
		ck_assert_int_eq(rc, -EAGAIN);
		ck_assert_uint_lt(pieces, 100);
		if (replaces)
			test_drop(db, old);
		if (replaces && pieces % 2)
			test_put(db, new, "");
	}
}

START_TEST(groups_for_the_values_of_an_attribute_share_its_evaluation)
{
	CLEANUP(db_freep) struct db *db = costly(2000, 20);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	unsigned one = evaluate_in_pieces(db, "info.note=x", false, &set);

	for (unsigned i = 1; i <= 50; i++) {
		CLEANUP(freep) char *group = xasprintf("groups/g%u/noderange", i);
		CLEANUP(freep) char *filter = xasprintf("info.note=v%u", i);
		CLEANUP(freep) char *note = xasprintf("nodes/n%u/info.note", i);

		test_put(db, group, filter);
		test_put(db, note, strchr(filter, 'v'));
	}
	ck_assert_uint_le(evaluate_in_pieces(db, "g1-g50", false, &set), 2 * one);
	ck_assert_uint_eq(bitset_count(&set), 50);
}
END_TEST

static const struct {
	const char *noderange;
	size_t nodes;
} compared_twice[] = {
	{"groups=none,groups=a", 1},
	{"groups=none,groups=b", 1},
	{"groups=a,-(groups=b)", 0},
	{"custom.*=none,custom.*=1", 1},
	{"custom.a=none,custom.b=2", 1},
	{"custom.a=none,custom.a=", 9},
	{"custom.a=none,custom.a!=1", 9},
};

START_TEST(an_earlier_comparison_changes_no_result)
{
	CLEANUP(db_freep) struct db *db = costly(10, 1);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	test_put(db, "groups/a/noderange", "");
	test_put(db, "groups/b/noderange", "");
	test_put(db, "nodes/n1/groups", "a,b");
	test_put(db, "nodes/n1/custom.a", "1");
	test_put(db, "nodes/n1/custom.b", "2");
	evaluate_in_pieces(db, compared_twice[_i].noderange, false, &set);
	ck_assert_uint_eq(bitset_count(&set), compared_twice[_i].nodes);
}
END_TEST

START_TEST(removals_do_not_prolong_an_evaluation)
{
	CLEANUP(db_freep) struct db *db = costly(2000, 20);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	unsigned idle = evaluate_in_pieces(db, disturbed[_i].noderange, false, &set);
	unsigned pieces = evaluate_in_pieces(db, disturbed[_i].noderange, true, &set);
	size_t expected = disturbed[_i].nodes ? disturbed[_i].nodes : 2000 - (pieces - 1);
	uint32_t node;

	ck_assert_uint_gt(idle, 4);
	ck_assert_uint_le(pieces, idle + 1);
	ck_assert_uint_eq(bitset_count(&set), expected);
	ck_assert(bitset_within(&set, db_nodes(db)));
	bitset_foreach (node, &set)
		ck_assert_ptr_null(strstr(db_node_name(db, node), "new"));
}
END_TEST

START_TEST(a_filter_on_costly_expressions_is_refused)
{
	CLEANUP(db_freep) struct db *db = costly(2000, 300);
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	const struct noderange_source source = db_noderange_source(db);
	struct err err = {""};

	ck_assert_int_eq(noderange_evaluate(&source, "info.note=x", &set, &err), -EINVAL);
	ck_assert_msg(strstr(err.text, "takes too long to evaluate") != NULL, "%s", err.text);
	ck_assert_int_eq(noderange_evaluate(&source, "info.*=x", &set, &err), -EINVAL);
	/* for fewer nodes the filter is accepted */
	ck_assert_int_eq(noderange_evaluate(&source, "n1-n9@info.note=x", &set, &err), 0);
	ck_assert(bitset_empty(&set));
}
END_TEST

START_TEST(noderanges_fold_into_static_groups)
{
	CLEANUP(db_freep) struct db *db = filtered();
	CLEANUP(freep) struct noderange_group *groups = NULL;
	CLEANUP(freep) char *text = NULL;
	const struct noderange_source source = db_noderange_source(db);
	static const char *const members[] = {"n1", "n2"};
	size_t n;

	test_put(db, "groups/going/noderange", DB_LEAVING_DELETED);
	n = db_noderange_groups(db, &groups);
	/* without the dynamic group, the group with the name of a node, and the group being
	 * deleted */
	ck_assert_uint_eq(n, 2);
	ck_assert_str_eq(groups[0].name, "everything");
	ck_assert_str_eq(groups[1].name, "rack1");
	text = noderange_abbreviate(&source, members, ARRAY_SIZE(members), groups, n);
	ck_assert_str_eq(text, "rack1");
}
END_TEST

static void list_key(const char *key, size_t len, int64_t revision, bool usable, void *arg)
{
	ck_assert_uint_eq(strlen(key), len);
	ck_assert_int_gt(revision, 0);
	ck_assert_int_eq(buf_printf(arg, "%s%s ", key, usable ? "" : "!"), 0);
}

START_TEST(the_raw_keys_of_an_object_are_listed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf list = BUF_INIT(1000);

	test_put(db, "nodes/n1/groups", "a#");
	test_put(db, "nodes/n1/info.note", "x");
	test_put(db, "nodes/n1/no+such", "x");
	test_put(db, "nodes/n12/no+such", "x");
	test_put(db, "nodes/n1", "x");
	test_put(db, "groups/n1/info.note", "x");
	db_each_key(db, "nodes/n1/", list_key, &list);
	ck_assert_str_eq(buf_cstr(&list), "nodes/n1/groups! nodes/n1/info.note nodes/n1/no+such! ");
	buf_reset(&list);
	db_each_key(db, "groups/n1/", list_key, &list);
	ck_assert_str_eq(buf_cstr(&list), "groups/n1/info.note! ");
	buf_reset(&list);
	test_drop(db, "nodes/n12/no+such");
	db_each_key(db, "nodes/n12/", list_key, &list);
	ck_assert_str_eq(buf_cstr(&list), "");
}
END_TEST

static Suite *values_suite(void)
{
	Suite *suite = suite_create("model/db values");
	TCase *tcase = tcase_create("values");

	tcase_add_test(tcase, expressions_are_evaluated_when_they_are_read);
	tcase_add_test(tcase, doubled_braces_are_single_ones);
	tcase_add_test(tcase, invalid_expressions_are_broken);
	tcase_add_test(tcase, references_to_secrets_are_empty);
	tcase_add_test(tcase, a_cycle_of_references_is_broken_and_named);
	tcase_add_test(tcase, references_have_a_depth_and_a_budget);
	tcase_add_test(tcase, any_text_can_be_evaluated_on_a_node);
	tcase_add_test(tcase, expressions_that_take_too_much_work_are_broken);
	tcase_add_loop_test(tcase, noderanges_filter_by_attributes, 0, ARRAY_SIZE(filters));
	tcase_add_test(tcase, a_filter_on_costly_expressions_is_refused);
	tcase_add_test(tcase, a_filter_on_costly_expressions_is_evaluated_in_slices);
	tcase_add_loop_test(tcase, removals_do_not_prolong_an_evaluation, 0, ARRAY_SIZE(disturbed));
	tcase_add_test(tcase, groups_for_the_values_of_an_attribute_share_its_evaluation);
	tcase_add_loop_test(
		tcase, an_earlier_comparison_changes_no_result, 0, ARRAY_SIZE(compared_twice));
	tcase_add_test(tcase, noderanges_fold_into_static_groups);
	tcase_add_test(tcase, the_raw_keys_of_an_object_are_listed);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(values_suite)
