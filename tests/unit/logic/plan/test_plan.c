#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

START_TEST(a_new_node_has_its_number_and_its_groups)
{
	WORLD(w, m);
	CLEANUP(freep) char *n1 = NULL;
	CLEANUP(freep) char *n2 = NULL;

	make_group(&w, &m, "rack1");
	make_nodes(&w, &m, "n1-n2", "rack1,everything");
	n1 = world_below(&w, "nodes/n1/");
	n2 = world_below(&w, "nodes/n2/");
	ck_assert_str_eq(n1, "groups=rack1 id.index=1");
	ck_assert_str_eq(n2, "groups=rack1 id.index=2");
	make_nodes(&w, &m, "n10", "everything,rack1");
	assert_key(&w, "nodes/n10/groups", "everything,rack1");
	make_nodes(&w, &m, "n11", NULL);
	assert_key(&w, "nodes/n11/groups", "");
	assert_key(&w, "nodes/n11/id.index", "4");
}
END_TEST

START_TEST(creating_an_existing_node_changes_it)
{
	WORLD(w, m);
	const struct plan_change change = {"location.rack", PLAN_TYPED, "7"};
	struct plan_outcome outcome;
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(
		plan_new_node_create(&plan, m.db, NULL, "n4,n6", false, &change, 1, NULL), 0);
	ck_assert_uint_eq(plan_wants_numbers(plan), 1);
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 2);
	plan_free(plan);
	assert_key(&w, "nodes/n4/id.index", "4");
	assert_key(&w, "nodes/n4/groups", "rack1");
	assert_key(&w, "nodes/n4/location.rack", "7");
	assert_key(&w, "nodes/n6/id.index", "6");
	assert_key(&w, "nodes/n6/location.rack", "7");
}
END_TEST

START_TEST(a_plan_waits_for_numbers)
{
	WORLD(w, m);
	struct plan_unit *unit;
	struct plan *plan;

	ck_assert_int_eq(plan_new_node_create(&plan, m.db, NULL, "n1", true, NULL, 0, NULL), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_WAIT);
	ck_assert_uint_eq(plan_wants_numbers(plan), 1);
	plan_give_numbers(plan, 41);
	ck_assert_uint_eq(plan_wants_numbers(plan), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	ck_assert(world_commit(&w, unit));
	plan_applied(plan, unit, w.revision);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_DONE);
	assert_key(&w, "nodes/n1/id.index", "41");
	plan_free(plan);
}
END_TEST

START_TEST(stray_keys_are_deleted_when_a_node_is_created)
{
	WORLD(w, m);
	CLEANUP(freep) char *below = NULL;

	world_put(&w, "nodes/n1/location.u", "3");
	world_put(&w, "nodes/n1/no+such", "3");
	world_put(&w, "nodes/n1/id.index", "77");
	member_see(&m, &w, w.revision);
	make_nodes(&w, &m, "n1", NULL);
	below = world_below(&w, "nodes/n1/");
	ck_assert_str_eq(below, "groups= id.index=1");
}
END_TEST

static const struct {
	const char *name;
	enum plan_how how;
	const char *value, *key, *stored;
} stored[] = {
	{"location.u", PLAN_TYPED, "{n1}", "location.u", "{n1}"},
	{"location.u", PLAN_TYPED, "a{{b", "location.u", "a{{b"},
	{"location.u", PLAN_VALUE, "a{b}", "location.u", "a{{b}}"},
	{"location.u", PLAN_EXPRESSION, "{n1+1}", "location.u", "{n1+1}"},
	{"location.u", PLAN_TYPED, "", "location.u", ""},
	{"bmc", PLAN_TYPED, "10.0.0.1", "hardwaremanagement.manager", "10.0.0.1"},
	{"net.bootable", PLAN_TYPED, "Enabled", "net.bootable", "true"},
	{"net.eth0.bootable", PLAN_TYPED, "no", "net.eth0.bootable", "false"},
	{"console.method", PLAN_TYPED, "ipmi", "console.method", "ipmi"},
	{"console.method", PLAN_TYPED, "", "console.method", ""},
	{"custom.a-b", PLAN_TYPED, "x", "custom.a-b", "x"},
	{"net.0.switch", PLAN_TYPED, "s1", "net.0.switch", "s1"},
	{"discovery.policy", PLAN_TYPED, "pxe,open", "discovery.policy", "pxe,open"},
	{"secret.ipmikg", PLAN_TYPED, "{x", "secret.ipmikg", "sealed:1:nodes/n1/secret.ipmikg:{x"},
	{"bmcpass", PLAN_TYPED, "", "secret.hardwaremanagementpassword",
		"sealed:1:nodes/n1/secret.hardwaremanagementpassword:"},
	{"custom.nodesecret.k", PLAN_VALUE, "v", "custom.nodesecret.k",
		"sealed:1:nodes/n1/custom.nodesecret.k:v"},
	{"crypted.rootpassword", PLAN_TYPED, "pw", "crypted.rootpassword", "$6$pw"},
	{"crypted.rootpassword", PLAN_TYPED, "", "crypted.rootpassword", ""},
	{"crypted.rootpassword", PLAN_HASHED,
		"$6$salt$"
		"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
		"aaaa",
		"crypted.rootpassword",
		"$6$salt$"
		"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
		"aaaa"},
	{"groups", PLAN_TYPED, "g2,rack1", "groups", "g2,rack1"},
	{"groups", PLAN_LIST, "g2,everything", "groups", "g2"},
	{"groups", PLAN_LIST, "everything,g2", "groups", "everything,g2"},
	{"groups", PLAN_PREPEND, "g2", "groups", "g2,rack1"},
	{"groups", PLAN_REMOVE, "rack1", "groups", ""},
	{"groups", PLAN_CLEAR, "", "groups", ""},
	{"groups", PLAN_TYPED, "", "groups", ""},
};

START_TEST(values_are_stored_in_the_form_of_etcd)
{
	WORLD(w, m);
	CLEANUP(freep) char *key = xasprintf("nodes/n1/%s", stored[_i].key);

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n1", stored[_i].name, stored[_i].how, stored[_i].value);
	assert_key(&w, key, stored[_i].stored);
	if (!text_eq(stored[_i].key, "groups")) {
		set_node(&w, &m, "n1", stored[_i].name, PLAN_CLEAR, "");
		assert_key(&w, key, NULL);
	}
}
END_TEST

START_TEST(an_unchanged_value_is_not_written)
{
	WORLD(w, m);
	int64_t before;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n1", "location.u", PLAN_VALUE, "{x}");
	set_node(&w, &m, "n1", "custom.x", PLAN_TYPED, "{n1}");
	before = w.revision;
	set_node(&w, &m, "n1", "location.u", PLAN_TYPED, "{{x}}");
	set_node(&w, &m, "n1", "custom.x", PLAN_EXPRESSION, "{n1}");
	set_node(&w, &m, "n1-n4", "groups", PLAN_TYPED, "rack1");
	set_node(&w, &m, "n1", "location.row", PLAN_CLEAR, "");
	ck_assert_int_eq(w.revision, before);
}
END_TEST

START_TEST(an_invalid_value_is_overwritten_or_cleared)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n1/crypted.rootpassword", "clear");
	world_put(&w, "nodes/n2/net.bootable", "maybe");
	member_see(&m, &w, w.revision);
	set_node(&w, &m, "n1", "crypted.rootpassword", PLAN_TYPED, "pw");
	set_node(&w, &m, "n2", "net.bootable", PLAN_CLEAR, "");
	assert_key(&w, "nodes/n1/crypted.rootpassword", "$6$pw");
	assert_key(&w, "nodes/n2/net.bootable", NULL);
}
END_TEST

START_TEST(a_pattern_changes_existing_attributes)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n1", "location.u", PLAN_TYPED, "3");
	set_node(&w, &m, "n1", "info.note", PLAN_TYPED, "3");
	set_node(&w, &m, "n1-n2", "location.*", PLAN_TYPED, "z");
	assert_key(&w, "nodes/n1/location.u", "z");
	assert_key(&w, "nodes/n1/location.room", "z");
	assert_key(&w, "nodes/n2/location.room", "z");
	assert_key(&w, "nodes/n2/location.u", NULL);
	set_node(&w, &m, "n1", "*", PLAN_CLEAR, "");
	assert_key(&w, "nodes/n1/info.note", NULL);
	assert_key(&w, "nodes/n1/groups", "rack1");
	assert_key(&w, "nodes/n1/id.index", "1");
	set_node(&w, &m, "n5", "net.*", PLAN_TYPED, "nothing");
}
END_TEST

/* Returns the texts, each followed by '|'; valid until the next call. */
static const char *joined(const char *const *texts, size_t n)
{
	static char text[2000];
	size_t len = 0;

	text[0] = '\0';
	for (size_t i = 0; i < n; i++) {
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s|", texts[i]);
		ck_assert_uint_lt(len, sizeof(text));
	}
	return text;
}

/* Compares the full names of the attributes that the request changes. */
static void changes_names(const struct plan *plan, const char *expected)
{
	char **names;
	size_t n = plan_changed_names(plan, &names);

	ck_assert_str_eq(joined((const char *const *)names, n), expected);
	for (size_t i = 0; i < n; i++)
		free(names[i]);
	free(names);
}

START_TEST(cleared_attributes_have_warnings)
{
	WORLD(w, m);
	const struct plan_change changes[] = {{"location.room", PLAN_CLEAR, ""},
		{"location.u", PLAN_CLEAR, ""}, {"net.*", PLAN_CLEAR, ""}};
	struct plan_result result;
	struct plan *plan;
	size_t at = 0;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n1", "location.room", PLAN_TYPED, "y");
	set_node(&w, &m, "n1", "location.u", PLAN_TYPED, "y");
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n2", changes, 3, NULL), 0);
	world_run(&w, &m, plan);
	ck_assert(plan_next_result(plan, &at, &result));
	ck_assert_str_eq(result.object, "n1");
	ck_assert_str_eq(joined(result.warnings, result.n_warnings),
		"The attribute \"location.room\" was defined specifically for the node and "
		"clearing now has a value inherited from the group \"rack1\"|"
		"Attribute \"net.*\" is either already cleared, or does not match a defined "
		"attribute (if referencing an attribute group, try a wildcard)|");
	ck_assert(plan_next_result(plan, &at, &result));
	ck_assert_str_eq(result.object, "n2");
	ck_assert_str_eq(joined(result.warnings, result.n_warnings),
		"The attribute \"location.room\" is inherited from group \"rack1\", leaving the "
		"inherited value alone (use \"location.room=\" with no value to explicitly blank "
		"the value if desired)|"
		"Attribute \"location.u\" is either already cleared, or does not match a defined "
		"attribute (if referencing an attribute group, try a wildcard)|"
		"Attribute \"net.*\" is either already cleared, or does not match a defined "
		"attribute (if referencing an attribute group, try a wildcard)|");
	ck_assert(!plan_next_result(plan, &at, &result));
	changes_names(plan, "location.room|location.u|");
	plan_free(plan);
}
END_TEST

START_TEST(a_pattern_stands_for_the_names_that_it_matched)
{
	WORLD(w, m);
	const struct plan_change changes[] = {
		{"location.*", PLAN_TYPED, "q"}, {"bmc", PLAN_TYPED, "q"}};
	struct plan *plan;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n3", "location.u", PLAN_TYPED, "y");
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n3", changes, 2, NULL), 0);
	changes_names(plan, "hardwaremanagement.manager|location.room|location.u|");
	plan_free(plan);
}
END_TEST

START_TEST(a_deployment_lock_has_a_request_of_its_own)
{
	WORLD(w, m);
	struct plan *plan;
	struct err err;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_lock(&plan, m.db, NULL, "n1-n2", "locked", NULL), 0);
	carry_out(&w, &m, plan);
	assert_key(&w, "nodes/n1/deployment.lock", "locked");
	ck_assert_int_eq(plan_new_node_lock(&plan, m.db, NULL, "n1", "closed", &err), -EINVAL);
	ck_assert_str_eq(err.text, "Bad Request - invalid deployment lock \"closed\": expected "
				   "unlocked, locked or autolock");
	set_node(&w, &m, "n3", "deployment.pendingprofile", PLAN_TYPED, "p");
	set_node(&w, &m, "n1", "deployment.*", PLAN_CLEAR, "");
	assert_key(&w, "nodes/n1/deployment.lock", "locked");
}
END_TEST

START_TEST(a_lock_set_meanwhile_is_respected)
{
	WORLD(w, m);
	const struct plan_change change = {"deployment.pendingprofile", PLAN_TYPED, "p"};
	struct plan_outcome outcome;
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1", &change, 1, NULL), 0);
	world_put(&w, "nodes/n1/deployment.lock", "locked");
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 0);
	ck_assert_str_eq(
		outcome.why, "Request to set deployment for a node that has locked deployment");
	plan_free(plan);
	assert_key(&w, "nodes/n1/deployment.pendingprofile", NULL);
}
END_TEST

START_TEST(a_deleted_node_leaves_no_keys)
{
	WORLD(w, m);
	CLEANUP(freep) char *below = NULL;
	struct plan *plan;

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n2/no+such", "x");
	member_see(&m, &w, w.revision);
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "n1-n3", NULL), 0);
	world_delete(&w, "nodes/n3/groups");
	world_delete(&w, "nodes/n3/id.index");
	carry_out(&w, &m, plan);
	below = world_below(&w, "nodes/n");
	ck_assert_str_eq(below, "4/groups=rack1 4/id.index=4 5/groups= 5/id.index=5");
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "n4,-n4", NULL), 0);
	carry_out(&w, &m, plan);
}
END_TEST

START_TEST(a_renamed_node_keeps_its_values)
{
	WORLD(w, m);
	CLEANUP(freep) char *below = NULL;
	struct plan *plan;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n1", "location.u", PLAN_VALUE, "{1}");
	set_node(&w, &m, "n1", "location.row", PLAN_TYPED, "{n1}");
	set_node(&w, &m, "n1", "secret.ipmikg", PLAN_TYPED, "word");
	set_node(&w, &m, "n1", "crypted.rootpassword", PLAN_TYPED, "pw");
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n1-n2", "m{n1}", NULL), 0);
	carry_out(&w, &m, plan);
	below = world_below(&w, "nodes/");
	ck_assert_str_eq(below,
		"m1/crypted.rootpassword=$6$pw m1/groups=rack1 m1/id.index=1 m1/location.row={n1} "
		"m1/location.u={{1}} m1/secret.ipmikg=sealed:1:nodes/m1/secret.ipmikg:word "
		"m2/groups=rack1 m2/id.index=2 n3/groups=rack1 n3/id.index=3 n4/groups=rack1 "
		"n4/id.index=4 n5/groups= n5/id.index=5");
}
END_TEST

START_TEST(an_attribute_set_during_a_rename_is_kept)
{
	WORLD(w, m);
	struct plan_unit *unit;
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n1", "m1", NULL), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	world_put(&w, "nodes/n1/location.u", "7");
	ck_assert(!world_commit(&w, unit));
	plan_retry(plan, unit, w.revision);
	carry_out(&w, &m, plan);
	assert_key(&w, "nodes/m1/location.u", "7");
	assert_key(&w, "nodes/n1/location.u", NULL);
}
END_TEST

START_TEST(a_node_with_keys_that_cant_be_used_is_not_renamed)
{
	WORLD(w, m);
	struct plan_outcome outcome;
	struct plan *plan;

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n1/no+such", "7");
	member_see(&m, &w, w.revision);
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n1", "m1", NULL), 0);
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_str_eq(outcome.why,
		"the key nodes/n1/no+such can't be used and would be lost: delete it first");
	plan_free(plan);
}
END_TEST

START_TEST(a_report_lists_what_was_changed_and_what_was_not)
{
	WORLD(w, m);
	const struct plan_change change = {"location.u", PLAN_TYPED, "1"};
	CLEANUP(freep) char *report = NULL;
	struct plan_outcome outcome;
	struct plan_unit *unit;
	struct plan *plan;

	furnish_nodes(&w, &m);
	make_nodes(&w, &m, "n6-n9", NULL);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n9", &change, 1, NULL), 0);
	for (int i = 0; i < 4; i++) {
		ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
		ck_assert(world_commit(&w, unit));
		plan_applied(plan, unit, w.revision);
	}
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	plan_not_applied(plan, unit, PLAN_UNKNOWN, "no answer");
	plan_stop(plan, "etcd is full");
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_DONE);
	report = plan_report(plan);
	ck_assert_str_eq(report, "4 of 9 nodes were changed (n[1:4]); n[6:9] were not; the outcome "
				 "for n5 is not known: no answer");
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.wanted, 9);
	ck_assert_uint_eq(outcome.applied, 4);
	ck_assert_uint_eq(outcome.unknown, 1);
	ck_assert_int_eq(outcome.revision, w.revision);
	plan_free(plan);
}
END_TEST

START_TEST(units_in_flight_count_after_a_stop)
{
	WORLD(w, m);
	const struct plan_change change = {"location.u", PLAN_TYPED, "1"};
	CLEANUP(freep) char *report = NULL;
	struct plan_unit *unit[2];
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n3", &change, 1, NULL), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit[0]), PLAN_UNIT);
	ck_assert_int_eq(plan_next(plan, m.db, &unit[1]), PLAN_UNIT);
	plan_stop(plan, "etcd is full");
	ck_assert_int_eq(plan_next(plan, m.db, &unit[0]), PLAN_WAIT);
	plan_applied(plan, unit[1], 99);
	plan_retry(plan, unit[0], 99);
	ck_assert_int_eq(plan_next(plan, m.db, &unit[0]), PLAN_DONE);
	report = plan_report(plan);
	ck_assert_str_eq(report, "1 of 3 nodes was changed (n2); n[1,3] were not: etcd is full");
	plan_free(plan);
}
END_TEST

START_TEST(a_stopped_plan_succeeds_if_all_units_are_applied)
{
	WORLD(w, m);
	const struct plan_change change = {"location.u", PLAN_TYPED, "1"};
	struct plan_outcome outcome;
	struct plan_unit *unit;
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1", &change, 1, NULL), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	plan_stop(plan, "no quorum");
	plan_applied(plan, unit, 99);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_DONE);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 1);
	ck_assert_ptr_null(outcome.why);
	plan_free(plan);
}
END_TEST

START_TEST(a_node_deleted_meanwhile_fails_alone)
{
	WORLD(w, m);
	const struct plan_change change = {"location.u", PLAN_TYPED, "1"};
	CLEANUP(freep) char *report = NULL;
	CLEANUP(freep) char *below = NULL;
	struct plan *plan;

	furnish_nodes(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n3", &change, 1, NULL), 0);
	world_delete(&w, "nodes/n2/groups");
	world_delete(&w, "nodes/n2/id.index");
	world_run(&w, &m, plan);
	report = plan_report(plan);
	ck_assert_str_eq(
		report, "2 of 3 nodes were changed (n[1,3]); n2 was not: node n2 no longer exists");
	below = world_below(&w, "nodes/n2/");
	ck_assert_str_eq(below, "");
	plan_free(plan);
}
END_TEST

START_TEST(many_unchanged_nodes_are_skipped_in_slices)
{
	CLEANUP(member_done) struct member m;
	const struct plan_change change = {"location.u", PLAN_CLEAR, ""};
	struct plan_outcome outcome;
	struct plan_unit *unit;
	struct plan *plan;
	char key[64];

	member_init(&m);
	for (int i = 0; i < 5000; i++) {
		snprintf(key, sizeof(key), "nodes/n%d/groups", i);
		ck_assert_int_eq(db_put(m.db, key, strlen(key), "", 0, i + 1, NULL), 0);
	}
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "everything", &change, 1, NULL), 0);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_MORE);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_DONE);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 5000);
	plan_free(plan);
}
END_TEST

Suite *plan_suite(void)
{
	Suite *suite = suite_create("model plan");
	TCase *tc = tcase_create("nodes");

	tcase_add_test(tc, a_new_node_has_its_number_and_its_groups);
	tcase_add_test(tc, creating_an_existing_node_changes_it);
	tcase_add_test(tc, a_plan_waits_for_numbers);
	tcase_add_test(tc, stray_keys_are_deleted_when_a_node_is_created);
	tcase_add_loop_test(tc, values_are_stored_in_the_form_of_etcd, 0, (int)ARRAY_SIZE(stored));
	tcase_add_test(tc, an_unchanged_value_is_not_written);
	tcase_add_test(tc, an_invalid_value_is_overwritten_or_cleared);
	tcase_add_test(tc, a_pattern_changes_existing_attributes);
	tcase_add_test(tc, cleared_attributes_have_warnings);
	tcase_add_test(tc, a_pattern_stands_for_the_names_that_it_matched);
	tcase_add_test(tc, a_deployment_lock_has_a_request_of_its_own);
	tcase_add_test(tc, a_lock_set_meanwhile_is_respected);
	tcase_add_test(tc, a_deleted_node_leaves_no_keys);
	tcase_add_test(tc, a_renamed_node_keeps_its_values);
	tcase_add_test(tc, an_attribute_set_during_a_rename_is_kept);
	tcase_add_test(tc, a_node_with_keys_that_cant_be_used_is_not_renamed);
	tcase_add_test(tc, a_report_lists_what_was_changed_and_what_was_not);
	tcase_add_test(tc, units_in_flight_count_after_a_stop);
	tcase_add_test(tc, a_stopped_plan_succeeds_if_all_units_are_applied);
	tcase_add_test(tc, a_node_deleted_meanwhile_fails_alone);
	tcase_add_test(tc, many_unchanged_nodes_are_skipped_in_slices);
	suite_add_tcase(suite, tc);
	add_refused_cases(suite);
	add_group_cases(suite);
	add_race_cases(suite);
	add_secret_cases(suite);
	add_piece_cases(suite);
	return suite;
}

SUITE_MAIN(plan_suite)
