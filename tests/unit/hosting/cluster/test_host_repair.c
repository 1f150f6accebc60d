/*
 * A row has a letter for each member of etcd, this server's first:
 *
 *     w  it works         -  it is down          b  it is behind      c  it is cut off     l  a learner that works
 *     d  it has diverged  a  the same, with a longer log              ?  the same, in one round only
 */
#include "config.h"
#include "cluster/host_repair.h"

#include <string.h>

#include "base/macros.h"
#include "etcd/health.h"
#include "supervisor/status.h"
#include "tests/lib/suite.h"

#define TIMEOUT (300 * USEC_PER_SEC)

static struct etcd_seen members[ETCD_MEMBERS_MAX];
static struct supervisor_status process;
static struct host_repair_view view;
static struct host_repair repair;

static void see(const char *letters)
{
	static const enum server_state states[] = {['w'] = SERVER_WORKS,
		['l'] = SERVER_WORKS,
		['-'] = SERVER_DOWN,
		['b'] = SERVER_BEHIND,
		['c'] = SERVER_CUT_OFF,
		['d'] = SERVER_DIVERGED,
		['a'] = SERVER_DIVERGED,
		['?'] = SERVER_DIVERGED};

	view.n = strlen(letters);
	for (size_t i = 0; i < view.n; i++)
		members[i] = (struct etcd_seen){
			.listed = {.id = i + 1, .learner = letters[i] == 'l'},
			.verdict = {.state = states[(int)letters[i]], .lasting = letters[i] != '?'},
			.status.raft_index = strchr("a?", letters[i]) ? 200 : 100};
}

static enum host_repair_step after(usec_t time)
{
	view.now += time;
	return host_repair_decide(&repair, &view);
}

static void set_up(void)
{
	repair = (struct host_repair){0};
	process = (struct supervisor_status){.state = SUPERVISOR_RUNNING, .since = USEC_PER_SEC};
	view = (struct host_repair_view){.members = members,
		.id = 1,
		.process = &process,
		.connected = true,
		.timeout = TIMEOUT,
		.now = 10 * TIMEOUT};
}

static const struct {
	const char *members;
	enum host_repair_step at_once, later;
} rows[] = {
	{"www", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"-ww", HOST_REPAIR_NONE, HOST_REPAIR_RESTART},
	{"bww", HOST_REPAIR_NONE, HOST_REPAIR_RESTART},
	{"--www", HOST_REPAIR_NONE, HOST_REPAIR_RESTART},
	{"cww", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	/* it may be a part of the majority */
	{"-w-", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"-wl", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"-", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	/* another history */
	{"dww", HOST_REPAIR_REPLACE, HOST_REPAIR_REPLACE},
	{"?ww", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"waa", HOST_REPAIR_REPLACE, HOST_REPAIR_REPLACE},
	{"wa?", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"waw", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"awa", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"wdd", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
	{"laa", HOST_REPAIR_NONE, HOST_REPAIR_NONE},
};

START_TEST(the_polls_decide)
{
	see(rows[_i].members);
	ck_assert_int_eq(after(0), rows[_i].at_once);
	ck_assert_int_eq(after(TIMEOUT), rows[_i].later);
}
END_TEST

START_TEST(a_voter_under_suspicion_outvotes_nobody)
{
	see("dww");
	members[1].verdict.contradictions = 1;
	ck_assert(!host_repair_is_outvoted(&view));
}
END_TEST

START_TEST(only_the_time_without_another_explanation_counts)
{
	see("-ww");
	after(0);
	if (_i == 0)
		view.connected = false;
	else if (_i == 1)
		process.state = SUPERVISOR_FAILED;
	else if (_i == 2)
		see("-w-");
	else if (_i == 3)
		members[0].well_at = view.now + TIMEOUT;
	else
		process.since = view.now + TIMEOUT;
	ck_assert_int_eq(after(TIMEOUT), HOST_REPAIR_NONE);
	view.connected = true;
	process.state = SUPERVISOR_RUNNING;
	members[2].verdict.state = SERVER_WORKS;
	ck_assert_int_eq(after(TIMEOUT - 1), HOST_REPAIR_NONE);
	ck_assert_int_eq(after(1), HOST_REPAIR_RESTART);
}
END_TEST

START_TEST(data_are_replaced_only_if_a_restart_has_not_helped)
{
	see("-ww");
	after(0);
	repair.restarted = process.since;
	ck_assert_int_eq(after(2 * TIMEOUT), HOST_REPAIR_NONE);
	process.since = view.now;
	ck_assert_int_eq(after(TIMEOUT), HOST_REPAIR_REPLACE);
	see("www");
	ck_assert_int_eq(after(0), HOST_REPAIR_NONE);
	see("-ww");
	ck_assert_int_eq(after(TIMEOUT), HOST_REPAIR_RESTART);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/host_repair");
	TCase *t = tcase_create("host_repair");

	tcase_add_checked_fixture(t, set_up, NULL);
	tcase_add_loop_test(t, the_polls_decide, 0, (int)ARRAY_SIZE(rows));
	tcase_add_test(t, a_voter_under_suspicion_outvotes_nobody);
	tcase_add_loop_test(t, only_the_time_without_another_explanation_counts, 0, 5);
	tcase_add_test(t, data_are_replaced_only_if_a_restart_has_not_helped);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
