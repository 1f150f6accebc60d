/* What the scan gives to the planner, and the verdicts that follow. */
#include "config.h"
#include "failover/node_scan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "etcd/codec.h"
#include "findings/stop_answers.h"
#include "io/clock.h"
#include "io/loop.h"
#include "model/db.h"
#include "record/history.h"
#include "tests/unit/membership/failover/test_executor.h"

static bool done;
static int result;
static char said[256];
static struct node_scan *scan;

static void on_done(int rc, const char *why, struct node_scan *s, void *arg)
{
	(void)arg;
	ck_assert(!done);
	ck_assert_ptr_eq(s, scan);
	done = true;
	result = rc;
	snprintf(said, sizeof(said), "%s", why);
}

static void run_scan(const struct node_scan_options *options)
{
	static const struct node_scan_options none;

	node_scan_free(TAKE(scan));
	world_sync();
	done = false;
	scan = node_scan_new(&world.env, options ? options : &none, on_done, NULL);
	ck_assert_msg(!done, "from the loop only");
	fake_run_until(world.loop, &done, "a scan");
}

static void finish(void)
{
	node_scan_free(TAKE(scan));
	world_end();
}

static size_t count(const char *manager, enum planner_verdict verdict)
{
	return planner_count(node_scan_planner(scan), node_scan_member(scan, manager), verdict);
}

static size_t moves(void)
{
	const struct planner_move *list;

	return planner_moves(node_scan_planner(scan), &list);
}

/* The new manager of a node; "": it does not move. */
static const char *target(const char *node)
{
	const struct planner_move *list;
	size_t n = planner_moves(node_scan_planner(scan), &list);

	for (size_t i = 0; i < n; i++) {
		if (strcmp(node_scan_node_name(scan, list[i].node), node) == 0)
			return planner_member(node_scan_planner(scan), list[i].to)->name;
	}
	return "";
}

static size_t nodes(const struct planner_member *m)
{
	return m->nodes;
}

START_TEST(nothing_moves_while_all_managers_are_there)
{
	world_begin();
	world_nodes(1, 9, "", "mgt2", "mgt1,mgt2,mgt3");
	run_scan(NULL);
	ck_assert_int_eq(result, 0);
	ck_assert_uint_eq(moves(), 0);
	ck_assert_uint_eq(node_scan_members(scan), 3);
	ck_assert_uint_eq(node_scan_real_members(scan), 3);
	ck_assert_uint_eq(
		nodes(planner_member(node_scan_planner(scan), node_scan_member(scan, "mgt2"))), 9);
	/* the scan did not visit them */
	ck_assert_uint_eq(count("mgt2", PLANNER_STAYS), 0);
	ck_assert_int_eq(node_scan_revision(scan), world.revision);
	finish();
}
END_TEST

START_TEST(the_nodes_of_a_member_that_is_gone_are_spread)
{
	world_begin();
	world_group("compute", "mgt2", "mgt1,mgt2,mgt3");
	world_nodes(1, 10, "compute", NULL, NULL);
	world_nodes(11, 11, "", "mgt1", NULL);
	world_gone("mgt2");
	run_scan(NULL);
	ck_assert_uint_eq(moves(), 10);
	ck_assert_uint_eq(count("mgt2", PLANNER_MOVES), 10);
	/* mgt1 has one node already */
	ck_assert_str_eq(target("n1"), "mgt3");
	ck_assert_str_eq(target("n2"), "mgt1");
	ck_assert_str_eq(target("n10"), "mgt1");
	finish();
}
END_TEST

START_TEST(a_manager_that_is_no_member_was_always_gone)
{
	world_begin();
	world.conf->failover.delay = 3600 * USEC_PER_SEC;
	world_nodes(1, 2, "", "mgt9", "mgt1");
	world_nodes(3, 3, "", "mgt2", "mgt1");
	world_gone("mgt2");
	run_scan(NULL);
	ck_assert_uint_eq(node_scan_members(scan), 4);
	ck_assert_uint_eq(node_scan_real_members(scan), 3);
	ck_assert_uint_eq(count("mgt9", PLANNER_MOVES), 2);
	ck_assert_uint_eq(count("mgt2", PLANNER_WAITS), 1);
	ck_assert_str_eq(target("n1"), "mgt1");
	finish();
}
END_TEST

static size_t lacking(const char *member, bool cut_off)
{
	CLEANUP(freep) const char *const *names = NULL;

	return node_scan_lacking(scan, node_scan_member(scan, member), cut_off, &names);
}

/* mgt1 is taken for gone. n1 and n2 have a BMC, and n3 has none. */
static const struct {
	const char *manager, *state, *nodes; /* of all three; what mgt2 has said */
	size_t cut_off, unprobed;
} lacking_cases[] = {
	{"mgt1", "lost", "n1,n2", 2, 0},
	{"mgt1", "lost", "n2", 1, 0},
	{"mgt1", "lost", "deleted,n[1:9]", 2, 0},
	{"mgt1", "held", "n[1:2]", 0, 0},
	{"mgt1", "doubted", "n1,n2", 0, 0},
	{"mgt1", "probing", NULL, 0, 2},
	{"mgt1", NULL, NULL, 0, 0},
	{"mgt2", "lost", "n1,n2", 2, 0},
	{"mgt2", "probing", NULL, 0, 0},
};

START_TEST(nodes_that_would_lose_their_bmc_with_a_member_are_found)
{
	const char *gone = "mgt1";
	const struct node_scan_options options = {
		.without = &gone, .n_without = 1, .at_once = true};

	world_begin();
	world_nodes(1, 3, "", lacking_cases[_i].manager, "mgt1,mgt2");
	kv_put(&world.kv, PREFIX "nodes/n1/hardwaremanagement.manager", "bmc1");
	kv_put(&world.kv, PREFIX "nodes/n2/hardwaremanagement.manager", "bmc2");
	world_reach("mgt1", NULL, NULL);
	world_reach("mgt3", NULL, NULL);
	if (lacking_cases[_i].nodes)
		world_reach("mgt2", lacking_cases[_i].state, lacking_cases[_i].nodes);
	else if (lacking_cases[_i].state)
		kv_put(&world.kv, PREFIX "reach/mgt2", "{\"probing\":true,\"networks\":[]}");
	run_scan(&options);
	ck_assert_uint_eq(lacking("mgt2", true), lacking_cases[_i].cut_off);
	ck_assert_uint_eq(lacking("mgt2", false), lacking_cases[_i].unprobed);

	/* They lose nothing with a member that is no candidate, even if they are stuck. */
	gone = "mgt3";
	kv_put(&world.kv, PREFIX "outages/mgt1", "{}");
	run_scan(&options);
	ck_assert_uint_eq(lacking("mgt2", true) + lacking("mgt2", false), 0);
	finish();
}
END_TEST

START_TEST(a_node_is_deployed_by_its_candidates_or_else_by_all_members)
{
	const struct node_scan_options options = {.every_node = true, .deployers = true};
	const struct stop_node *list;

	world_begin();
	world_nodes(1, 1, "", "mgt1", "mgt1,mgt2");
	world_nodes(2, 2, "", "mgt1", "mgt[");
	world_nodes(3, 3, "", NULL, NULL);
	world_nodes(10, 10, "", NULL, "mgt3");
	kv_put(&world.kv, PREFIX "nodes/n10/deployment.useinsecureprotocols", "firmware");
	run_scan(&options);
	ck_assert_uint_eq(node_scan_deployers(scan, &list), 3);
	ck_assert_str_eq(list[0].name, "n1");
	ck_assert(list[0].candidates->words[0] == 0b011 && !list[0].pxe);
	ck_assert_str_eq(list[1].name, "n3");
	ck_assert(list[1].candidates->words[0] == 0b111 && !list[1].pxe);
	ck_assert_str_eq(list[2].name, "n10");
	ck_assert(list[2].candidates->words[0] == 0b100 && list[2].pxe);
	finish();
}
END_TEST

/* Adds n members, m0 and so on. */
static void add_members(unsigned n)
{
	const struct record_info info = {.present = true, .valid = true, .mod_rev = 1000};
	char name[16];

	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "m%u", i);
		roster_update_record(world.roster, 1, name, &info, 0);
	}
}

START_TEST(nodes_of_a_member_beyond_the_limit_stay)
{
	char left_out[16];

	world_begin();
	snprintf(left_out, sizeof(left_out), "m%d", ROSTER_MAX - 3);
	world_nodes(1, 40, "", left_out, "mgt1");
	world_nodes(41, 42, "", "mgt2", "mgt1");
	world_gone("mgt2");
	add_members(ROSTER_MAX - 3);
	run_scan(NULL);
	ck_assert_uint_eq(node_scan_real_members(scan), ROSTER_MAX);
	ck_assert_uint_eq(count(left_out, PLANNER_MOVES), 40);
	add_members(ROSTER_MAX - 2);
	ck_assert_ptr_null(roster_find(world.roster, left_out));
	run_scan(NULL);
	ck_assert_uint_eq(moves(), 2);
	ck_assert_uint_eq(count("mgt2", PLANNER_MOVES), 2);
	run_scan(&(struct node_scan_options){.balance = true});
	ck_assert_uint_eq(moves(), 2);
	finish();
}
END_TEST

/* Nodes of mgt2 were moved away at this revision. */
static void note_failover(int64_t revision, usec_t when)
{
	const char *value = "{\"kind\":\"failover\",\"moves\":[{\"from\":\"mgt2\",\"to\":"
			    "\"mgt3\",\"nodes\":1}]}";
	const struct etcd_kv kv = {
		.value = value, .value_len = strlen(value), .mod_revision = revision};
	struct err err = {""};
	int rc = 0;

	ck_assert(
		history_key(world.history, "history/1", &kv, false, when, clock_wall(), &rc, &err));
	ck_assert_int_eq(rc, 0);
}

/* mgt2 is gone. After a new listing the leader learns that later than it learns of the moves. */
static void miss_its_end(int64_t moved_at)
{
	const struct record_info record = {.present = true, .valid = true, .mod_rev = 1};
	const struct roster_key *one = &roster_find(world.roster, "mgt1")->active;
	const struct key_info key = {.present = true, .mod_rev = one->mod_rev, .lease = one->lease};
	int64_t seen = roster_find(world.roster, "mgt2")->active.mod_rev;

	world.conf->failover.hold_down = 60 * USEC_PER_SEC;
	world_nodes(1, 2, "", "mgt2", "mgt1");
	roster_set_start(world.roster, 1);
	note_failover(seen + moved_at, loop_now(world.loop) - USEC_PER_SEC);
	roster_listing_begin(world.roster);
	roster_update_active(world.roster, 1, "mgt1", &key, 0);
	roster_update_record(world.roster, 1, "mgt1", &record, 0);
	roster_update_record(world.roster, 1, "mgt2", &record, 0);
	roster_listing_end(world.roster, loop_now(world.loop), seen + 100);
	run_scan(NULL);
}

START_TEST(an_unfinished_failover_continues_at_once_after_a_listing)
{
	world_begin();
	miss_its_end(5);
	ck_assert_uint_eq(count("mgt2", PLANNER_MOVES), 2);
	finish();
}
END_TEST

START_TEST(a_member_that_returned_is_held_down_after_a_listing_too)
{
	world_begin();
	miss_its_end(-1);
	ck_assert_uint_eq(count("mgt2", PLANNER_WAITS), 2);
	ck_assert_int_gt(
		planner_wakeup(node_scan_planner(scan)), loop_now(world.loop) + 50 * USEC_PER_SEC);
	finish();
}
END_TEST

START_TEST(nodes_are_listed_by_verdict_in_natural_order)
{
	const char *const *names;

	world_begin();
	world_nodes(1, 12, "", "mgt2", "mgt2,mgt3");
	world_nodes(13, 13, "", "mgt2", NULL);
	world_nodes(14, 14, "", NULL, "mgt1");
	world_gone("mgt2");
	world_gone("mgt3");
	run_scan(NULL);
	ck_assert_uint_eq(node_scan_nodes(scan, PLANNER_ORPHANED, PLANNER_NOBODY, &names), 12);
	ck_assert_str_eq(names[1], "n2");
	ck_assert_str_eq(names[11], "n12");
	free((void *)names);
	ck_assert_uint_eq(
		node_scan_nodes(scan, PLANNER_FIXED, node_scan_member(scan, "mgt2"), &names), 1);
	ck_assert_str_eq(names[0], "n13");
	free((void *)names);
	ck_assert_uint_eq(
		node_scan_nodes(scan, PLANNER_FIXED, node_scan_member(scan, "mgt1"), &names), 0);
	free((void *)names);
	run_scan(&(struct node_scan_options){.every_node = true});
	ck_assert_uint_eq(node_scan_nodes(scan, PLANNER_UNMANAGED, PLANNER_NOBODY, &names), 1);
	ck_assert_str_eq(names[0], "n14");
	free((void *)names);
	finish();
}
END_TEST

START_TEST(a_scan_may_assume_that_a_member_is_gone)
{
	const char *const without[] = {"mgt2"};
	const struct node_scan_options options = {
		.without = without, .n_without = 1, .at_once = true};

	world_begin();
	world.conf->failover.delay = 3600 * USEC_PER_SEC;
	world_nodes(1, 3, "", "mgt2", "mgt1,mgt2");
	run_scan(&options);
	ck_assert_int_eq(result, 0);
	ck_assert_uint_eq(moves(), 3);
	ck_assert_str_eq(target("n3"), "mgt1");
	finish();
}
END_TEST

START_TEST(a_scan_may_assume_a_drain)
{
	const struct planner_move *list;

	world_begin();
	world_nodes(1, 3, "", "mgt2", "mgt1,mgt2");
	world_nodes(4, 4, "", "mgt2", "mgt2");
	run_scan(&(struct node_scan_options){.drain = "mgt2"});
	ck_assert_uint_eq(planner_moves(node_scan_planner(scan), &list), 3);
	ck_assert_int_eq(list[0].cause, PLANNER_DRAINED);
	ck_assert_uint_eq(count("mgt2", PLANNER_KEPT), 1);
	finish();
}
END_TEST

START_TEST(unknown_members_are_refused_by_name)
{
	const char *const without[] = {"mgt1", "mgt9"};

	world_begin();
	world_nodes(1, 1, "", "mgt9", "mgt1");
	run_scan(&(struct node_scan_options){.without = without, .n_without = 2});
	ck_assert_int_eq(result, -ENOENT);
	ck_assert_ptr_nonnull(strstr(said, "mgt9 is not a recognized"));
	run_scan(&(struct node_scan_options){.drain = "n1"});
	ck_assert_int_eq(result, -ENOENT);
	finish();
}
END_TEST

START_TEST(a_scan_without_a_database_fails)
{
	struct db *db;

	world_begin();
	db = TAKE(world.db);
	world.lagging = true;
	done = false;
	scan = node_scan_new(&world.env, &(struct node_scan_options){.drain = NULL}, on_done, NULL);
	fake_run_until(world.loop, &done, "a scan");
	ck_assert_int_eq(result, -ENODATA);
	world.db = db;
	finish();
}
END_TEST

START_TEST(invalid_candidates_are_reported)
{
	const char *first;

	world_begin();
	world_nodes(1, 2, "", "mgt2", "mgt1,mgt[");
	world_gone("mgt2");
	run_scan(NULL);
	ck_assert_uint_eq(count("mgt2", PLANNER_FIXED), 2);
	ck_assert_uint_eq(node_scan_invalid(scan, &first), 2);
	ck_assert_ptr_nonnull(strstr(first, "n1"));
	finish();
}
END_TEST

START_TEST(balancing_respects_the_limit_of_moves)
{
	world_begin();
	world_nodes(1, 9, "", "mgt2", "mgt1,mgt2,mgt3");
	run_scan(&(struct node_scan_options){.balance = true});
	ck_assert_uint_eq(moves(), 6);
	run_scan(&(struct node_scan_options){.balance = true, .max_moves = 2});
	ck_assert_uint_eq(moves(), 2);
	finish();
}
END_TEST

START_TEST(a_new_database_restarts_the_scan)
{
	struct db *old, *fresh;
	const char *first;

	world_begin();
	world_nodes(1, 50, "", "mgt2", "mgt1,mgt[");
	world_gone("mgt2");
	world_sync();
	world.lagging = true;
	old = world.db;
	fresh = db_new(2);
	db_set_revision(fresh, world.revision);
	done = false;
	scan = node_scan_new(&world.env, &(struct node_scan_options){.drain = NULL}, on_done, NULL);
	/* replaced when it is asked for the second time */
	world.next_db = fresh;
	world.next_after = 1;
	fake_run_until(world.loop, &done, "a scan");
	ck_assert_ptr_eq(world.db, fresh);
	ck_assert_int_eq(result, 0);
	ck_assert_uint_eq(count("mgt2", PLANNER_FIXED), 0);
	ck_assert_uint_eq(node_scan_invalid(scan, &first), 0);
	db_free(old);
	finish();
}
END_TEST

START_TEST(a_node_in_many_groups_moves)
{
	char groups[1024] = "g1";
	const char *why;

	world_begin();
	for (int i = 2; i <= 120; i++)
		snprintf(groups + strlen(groups), sizeof(groups) - strlen(groups), ",g%d", i);
	world_group("everything", NULL, "mgt3");
	world_nodes(1, 1, groups, "mgt2", NULL);
	world_nodes(2, 2, groups, "mgt2", "mgt3");
	world_gone("mgt2");
	run_scan(NULL);
	ck_assert_uint_eq(moves(), 2);
	ck_assert_str_eq(target("n1"), "mgt3");
	ck_assert_uint_eq(node_scan_invalid(scan, &why), 0);
	finish();
}
END_TEST

static void set(const char *owner, const char *attribute, const char *value)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "%s/%s", owner, attribute);

	kv_put(&world.kv, key, value);
}

static void expect_legacy(enum legacy_setting setting, size_t n, const char *noderange)
{
	ck_assert_uint_eq(node_scan_gaps(scan)->legacy[setting].n, n);
	ck_assert_pstr_eq(node_scan_gaps(scan)->legacy[setting].noderange, noderange);
}

START_TEST(nodes_that_need_confluent_3_are_named_and_kept_from_4)
{
	const struct node_scan_options options = {.every_node = true};

	world_begin();
	world_group("bmcs", NULL, NULL);
	set("groups/bmcs", "hardwaremanagement.manager", "{node}-bmc");
	world_nodes(1, 5, "bmcs", "mgt2", "mgt1,mgt2,mgt3");
	world_nodes(6, 6, "", "mgt2", "mgt1,mgt2,mgt3");
	world_nodes(7, 7, "bmcs", "mgt2", "mgt2,mgt3");
	world_nodes(8, 8, "bmcs", "mgt1", NULL);
	world_nodes(9, 9, "bmcs", "mgt3", NULL);
	set("nodes/n2", "hardwaremanagement.method", "");
	set("nodes/n3", "hardwaremanagement.method", "{custom.unset}");
	set("nodes/n4", "hardwaremanagement.method", "redfish");
	set("nodes/n4", "console.method", "megasol");
	set("nodes/n5", "hardwaremanagement.method", "ipmi");
	set("status", "mgt1", "{\"confluent\":\"unreleased\"}");
	set("status", "mgt2", "no JSON");
	set("status", "mgt3", "{\"confluent\":\"3.15.6\"}");
	world_gone("mgt2");
	run_scan(&options);
	expect_legacy(LEGACY_NO_METHOD, 0, NULL);
	ck_assert_str_eq(target("n1"), "mgt1");

	set("status", "mgt1", "{\"confluent\":\"4.1.0.dev1\"}");
	run_scan(&options);
	expect_legacy(LEGACY_NO_METHOD, 4, "n[1:3,8]");
	expect_legacy(LEGACY_MEGASOL, 1, "n4");
	ck_assert_str_eq(target("n1"), "mgt3");
	ck_assert_str_eq(target("n4"), "mgt3");
	ck_assert_str_eq(target("n5"), "mgt1");
	ck_assert_str_eq(target("n6"), "mgt1");
	finish();
}
END_TEST

TCase *node_scan_case(void)
{
	TCase *t = tcase_create("survey");

	tcase_add_test(t, nothing_moves_while_all_managers_are_there);
	tcase_add_test(t, the_nodes_of_a_member_that_is_gone_are_spread);
	tcase_add_test(t, a_manager_that_is_no_member_was_always_gone);
	tcase_add_loop_test(t, nodes_that_would_lose_their_bmc_with_a_member_are_found, 0,
		ARRAY_SIZE(lacking_cases));
	tcase_add_test(t, a_node_is_deployed_by_its_candidates_or_else_by_all_members);
	tcase_add_test(t, nodes_of_a_member_beyond_the_limit_stay);
	tcase_add_test(t, an_unfinished_failover_continues_at_once_after_a_listing);
	tcase_add_test(t, a_member_that_returned_is_held_down_after_a_listing_too);
	tcase_add_test(t, nodes_are_listed_by_verdict_in_natural_order);
	tcase_add_test(t, a_scan_may_assume_that_a_member_is_gone);
	tcase_add_test(t, a_scan_may_assume_a_drain);
	tcase_add_test(t, unknown_members_are_refused_by_name);
	tcase_add_test(t, a_scan_without_a_database_fails);
	tcase_add_test(t, invalid_candidates_are_reported);
	tcase_add_test(t, balancing_respects_the_limit_of_moves);
	tcase_add_test(t, a_new_database_restarts_the_scan);
	tcase_add_test(t, a_node_in_many_groups_moves);
	tcase_add_test(t, nodes_that_need_confluent_3_are_named_and_kept_from_4);
	return t;
}
