/* Whether another member could take the nodes of mgt1. */
#include "config.h"
#include "failover/successor.h"

#include "base/macros.h"
#include "tests/unit/membership/failover/test_executor.h"

#define FAILING "{\"no_program\":true,\"failing\":true}"
#define PROBING "{\"probing\":true,\"networks\":[]}"

/* mgt1 has n1 and n2 with a BMC, and n3 without one. mgt3 has n4. */
static const struct {
	bool exists;
	const char *candidates;
	const char *state, *nodes; /* what mgt2 has said about its BMCs */
	const char *key, *value;   /* a further record */
	bool or_failing, mgt3_gone;
} cases[] = {
	{true, "mgt1,mgt2"},
	{false, "mgt1"},
	{false, "mgt1,spare"},
	{false, "mgt1,mgt3", .mgt3_gone = true},
	{false, "mgt1,mgt2", .key = PREFIX "outages/mgt2", .value = "{}"},
	{false, "mgt1,mgt2", "lost", "n1,n2"},
	{false, "mgt1,mgt2", "due", "n1,n2"},
	{false, "mgt1,mgt2", .key = PREFIX "reach/mgt2", .value = PROBING},
	{true, "mgt1,mgt2", "doubted", "n1,n2"},
	{true, "mgt1,mgt2", "lost", "n1"},
	{true, "mgt1,mgt2", "lost", "n4"},
	/* mgt3 has no record, like a member of the last release. */
	{true, "mgt[1:3]", "lost", "n1,n2"},
	{false, "mgt[1:3]", "lost", "n1,n2", .mgt3_gone = true},
	{false, "mgt[1:3]", "lost", "n1,n2", PREFIX "outages/mgt3", "{}"},
	{false, "mgt[1:3]", "lost", "n1,n2", PREFIX "outages/mgt3", FAILING},
	{true, "mgt[1:3]", "lost", "n1,n2", PREFIX "outages/mgt3", FAILING, .or_failing = true},
	{false, "mgt[1:3]", .key = PREFIX "outages/mgt2", .value = "{}", .mgt3_gone = true},
};

START_TEST(a_successor_is_a_sound_candidate_that_reaches_a_bmc)
{
	world_begin();
	world_nodes(1, 3, "", "mgt1", cases[_i].candidates);
	world_nodes(4, 4, "", "mgt3", "mgt2,mgt3");
	kv_put(&world.kv, PREFIX "nodes/n1/hardwaremanagement.manager", "bmc1");
	kv_put(&world.kv, PREFIX "nodes/n2/hardwaremanagement.manager", "bmc2");
	kv_put(&world.kv, PREFIX "nodes/n4/hardwaremanagement.manager", "bmc4");
	world_reach("mgt2", cases[_i].state, cases[_i].nodes);
	if (cases[_i].key)
		kv_put(&world.kv, cases[_i].key, cases[_i].value);
	if (cases[_i].mgt3_gone)
		world_gone("mgt3");
	world_sync();
	ck_assert_int_eq(successor_exists(world.env.member, world.orders, cases[_i].or_failing),
		cases[_i].exists);
	world_end();
}
END_TEST

START_TEST(only_the_candidates_of_its_own_nodes_count)
{
	world_begin();
	world_nodes(4, 4, "", "mgt3", "mgt2,mgt3");
	world_sync();
	ck_assert(!successor_exists(world.env.member, world.orders, false));
	kv_put(&world.kv, PREFIX "nodes/n4/collective.manager", "mgt1");
	world_sync();
	ck_assert(successor_exists(world.env.member, world.orders, false));
	kv_put(&world.kv, PREFIX "nodes/n4/collective.managercandidates", "");
	world_sync();
	ck_assert(!successor_exists(world.env.member, world.orders, false));
	world_end();
}
END_TEST

TCase *successor_case(void)
{
	TCase *t = tcase_create("successor");

	tcase_add_loop_test(
		t, a_successor_is_a_sound_candidate_that_reaches_a_bmc, 0, ARRAY_SIZE(cases));
	tcase_add_test(t, only_the_candidates_of_its_own_nodes_count);
	return t;
}
