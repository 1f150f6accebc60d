/* The steps of a member whose server shuts down, and what the planner makes of it, in virtual time. */
#include "config.h"

#include "core/handover.h"

#include "base/macros.h"
#include "core/planner.h"
#include "tests/lib/suite.h"

#define MS(n) ((n)*USEC_PER_MSEC)
#define NEVER USEC_NEVER

static const struct scenario {
	usec_t request;	 /* how long each step takes */
	usec_t consoles; /* when they are closed */
	usec_t answers;	 /* when the other voters have answered, or failed */
	unsigned voters, staying;
	bool leads_etcd;
	const char *steps; /* announce, transfer, resign, revoke (x) */
	usec_t end;
} scenarios[] = {
	/* external etcd, or no voter */
	{MS(10), 0, 0, 0, 0, false, "arx", MS(30)},
	/* one of three voters */
	{MS(10), 0, MS(20), 3, 2, false, "arx", MS(40)},
	{MS(10), 0, MS(20), 3, 2, true, "atrx", MS(50)},
	/* one of five, of which another is down */
	{MS(10), 0, 0, 5, 3, true, "atrx", MS(40)},
	/* the lease outlasts the consoles */
	{MS(10), MS(800), 0, 3, 2, true, "atrx", MS(820)},
	{MS(10), NEVER, 0, 3, 2, true, "atr", HANDOVER_WAIT + MS(10)},
	/* the only voter waits for nothing */
	{MS(10), NEVER, 0, 1, 0, true, "ar", MS(20)},
	/* another voter is down, or shuts down, too */
	{MS(10), 0, MS(1500), 3, 1, true, "ar", MS(1510)},
	/* etcd does not answer */
	{NEVER, 0, NEVER, 3, 2, false, "ar", HANDOVER_MAX},
	{NEVER, 0, 0, 0, 0, false, "ar", HANDOVER_MAX},
	{MS(1500), 0, 0, 3, 2, true, "atrx", HANDOVER_MAX},
};

START_TEST(steps_and_their_end)
{
	const struct scenario *s = &scenarios[_i];
	enum handover_step step = HANDOVER_ANNOUNCE;
	char steps[8] = "a";
	usec_t now = 0, began = 0;

	for (size_t n = 1; step != HANDOVER_END;) {
		const bool answered = (now += MS(1)) >= s->answers;
		const struct handover_facts facts = {
			.elapsed = now,
			.step_done = now - began >= s->request,
			.consoles_closed = now >= s->consoles,
			.leads_etcd = answered && s->leads_etcd,
			.voters = s->voters,
			.staying = answered ? s->staying : 0,
			.pending = answered ? 0 : s->voters - 1,
		};
		enum handover_step next = handover_next(step, &facts);

		if (next == step)
			continue;
		ck_assert_int_gt(next, step);
		steps[n++] = "atrx"[next];
		step = next;
		began = now;
	}
	ck_assert_str_eq(steps, s->steps);
	ck_assert_int_eq(now, s->end);
}
END_TEST

START_TEST(a_running_change_is_awaited_for_a_limited_time)
{
	/* _i 1: the only voter */
	struct handover_facts facts = {.elapsed = HANDOVER_WAIT - 1,
		.step_done = true,
		.consoles_closed = true,
		.writing = true,
		.voters = (unsigned)_i};

	ck_assert_int_eq(handover_next(HANDOVER_ANNOUNCE, &facts), HANDOVER_ANNOUNCE);
	facts.elapsed++;
	ck_assert_int_eq(handover_next(HANDOVER_ANNOUNCE, &facts), HANDOVER_RESIGN);
	ck_assert_int_eq(
		handover_next(HANDOVER_RESIGN, &facts), _i ? HANDOVER_END : HANDOVER_REVOKE);
}
END_TEST

/* About a node whose candidates are the first two members. */
static enum planner_verdict verdict(const struct planner_config *config, uint32_t manager)
{
	CLEANUP(planner_freep) struct planner *p = planner_new(config);
	CLEANUP(bitset_done) struct bitset candidates = BITSET_INIT;

	bitset_add(&candidates, 0);
	bitset_add(&candidates, 1);
	return planner_add(p, 0, manager, &candidates, NULL, PLANNER_NOBODY);
}

START_TEST(nodes_wait_for_the_delay_only_and_avoid_a_member_that_shuts_down)
{
	struct planner_member members[] = {
		{.name = "mgt1", .active = true}, {.name = "mgt2",
							  .moved_at = MS(1000),
							  .gone_since = MS(2000),
							  .awaited_since = MS(2000)}};
	struct planner_config config = {.members = members,
		.n = ARRAY_SIZE(members),
		.delay = MS(200),
		.hold_down = MS(60000),
		.start_delay = MS(60000),
		.now = MS(2200)};

	ck_assert_int_eq(verdict(&config, 1), PLANNER_WAITS);
	members[1].shut_down = true;
	ck_assert_int_eq(verdict(&config, 1), PLANNER_MOVES);
	config.now--;
	ck_assert_int_eq(verdict(&config, 1), PLANNER_WAITS);
	config.now++;
	members[0].shut_down = true;
	ck_assert_int_eq(verdict(&config, 1), PLANNER_ORPHANED);
	/* while it is active, it may still have consoles */
	/* cppcheck-suppress unreadVariable ; read through config */
	members[1] = (struct planner_member){.name = "mgt2", .active = true};
	ck_assert_int_eq(verdict(&config, 0), PLANNER_STAYS);
}
END_TEST

static Suite *handover_suite(void)
{
	Suite *suite = suite_create("handover");
	TCase *tc = tcase_create("steps");

	tcase_add_loop_test(tc, steps_and_their_end, 0, ARRAY_SIZE(scenarios));
	tcase_add_loop_test(tc, a_running_change_is_awaited_for_a_limited_time, 0, 2);
	tcase_add_test(tc, nodes_wait_for_the_delay_only_and_avoid_a_member_that_shuts_down);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(handover_suite)
