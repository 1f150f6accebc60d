/* The table of the built-in etcd's members, in virtual time. */
#include "config.h"
#include "etcd/health.h"

#include <stdio.h>

#include "io/loop.h"
#include "tests/unit/hosting/cluster/cluster_world.h"

#define SEC    USEC_PER_SEC
#define HEALTH (world.agents[0].health)

static struct etcd_member list[SERVERS];
static int polled;

/* As a member that does not lead has them from etcd/members. */
static void begin(int n)
{
	world_begin(n, n);
	for (int i = 0; i < n; i++) {
		list[i] = (struct etcd_member){.id = world.servers[i].id};
		snprintf(list[i].name, sizeof(list[i].name), "%s", world.servers[i].name);
		snprintf(list[i].client, sizeof(list[i].client), "%s", world.servers[i].fake.url);
	}
	etcd_health_take_list(HEALTH, list, (size_t)n);
}

static const struct etcd_seen *row(size_t i)
{
	size_t n;
	const struct etcd_seen *rows = etcd_health_members(HEALTH, &n);

	ck_assert_uint_lt(i, n);
	return &rows[i];
}

static bool works(size_t i)
{
	return row(i)->verdict.state == SERVER_WORKS;
}

static usec_t age(const struct etcd_seen *seen)
{
	return loop_now(world.loop) - seen->answered_at;
}

/* The name of the only dead member; "": none. */
static const char *dead(void)
{
	const struct etcd_dead *all;
	size_t n = etcd_health_dead(HEALTH, &all);

	ck_assert_uint_le(n, 1);
	return n ? all->name : "";
}

static void on_polled(const char *why, void *arg UNUSED)
{
	ck_assert_str_eq(why, "");
	polled++;
}

static void poll_now(void)
{
	polled = 0;
	etcd_health_request(HEALTH, ETCD_ROUND_LISTED, on_polled, NULL);
	while (!polled)
		world_run(10 * USEC_PER_MSEC);
}

START_TEST(the_last_answer_stays_and_gets_older)
{
	begin(3);
	ck_assert(!row(2)->answers && !row(2)->answered_at);
	world_run(SEC);
	ck_assert(row(2)->answers && works(2));
	world_switch_etcd(2, false);
	world_run(16 * SEC);
	ck_assert(!row(2)->answers && !works(2));
	ck_assert_str_eq(dead(), "");
	world_run(600 * SEC);
	ck_assert_str_eq(dead(), "mgt3");
	ck_assert_str_eq(row(2)->status.version, "3.4.23");
	ck_assert(age(row(2)) > 615 * SEC && age(row(0)) < 16 * SEC);
	/* a row goes with its member */
	etcd_health_take_list(HEALTH, list + 1, 2);
	ck_assert(age(row(1)) > 615 * SEC);
	world_switch_etcd(2, true);
	world_run(16 * SEC);
	ck_assert(row(1)->answers && age(row(1)) < 16 * SEC);
	ck_assert_str_eq(dead(), "");
	world_end();
}
END_TEST

START_TEST(a_learner_is_never_dead_and_a_new_member_has_time_to_start)
{
	begin(3);
	list[1].learner = true;
	world_switch_etcd(1, false);
	*list[2].name = *list[2].client = '\0';
	etcd_health_take_list(HEALTH, list, 3);
	world_run(170 * SEC);
	ck_assert_uint_eq(etcd_health_dead(HEALTH, &(const struct etcd_dead *){NULL}), 0);
	world_run(30 * SEC);
	ck_assert_uint_eq(etcd_health_dead(HEALTH, &(const struct etcd_dead *){NULL}), 1);
	world_end();
}
END_TEST

START_TEST(another_member_at_the_address_is_no_answer)
{
	begin(2);
	world.servers[1].id = 999;
	world_run(SEC);
	ck_assert(row(0)->answers && !row(1)->answers && !row(1)->answered_at);
	world_end();
}
END_TEST

START_TEST(the_leader_s_rounds_use_etcd_s_list_and_declare_nobody_dead_sooner)
{
	begin(3);
	etcd_health_take_list(HEALTH, list, 1);
	world_switch_etcd(2, false);
	for (int i = 0; i < 5; i++)
		poll_now();
	ck_assert(row(1)->answers && age(row(1)) < SEC && !row(2)->answers);
	ck_assert_str_eq(dead(), "");
	world_run(4 * SEC);
	ck_assert_str_eq(dead(), "mgt3");
	etcd_health_cancel(etcd_health_request(HEALTH, ETCD_ROUND_LISTED, on_polled, NULL));
	world_run(20 * SEC);
	ck_assert_int_eq(polled, 1);
	world_end();
}
END_TEST

START_TEST(one_entry_that_does_not_arrive_is_not_in_sync)
{
	begin(3);
	world.servers[2].lacks = 1;
	world_run(SEC);
	ck_assert(works(2) && !row(2)->verdict.current_at && row(1)->verdict.current_at);
	world_run(6 * SEC);
	ck_assert(row(2)->answers && !works(2) && works(1));
	world.servers[2].lacks = 0;
	world_run(6 * SEC);
	ck_assert(works(2) && row(2)->verdict.current_at);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("the table of the built-in etcd's members");
	TCase *t = tcase_create("health");

	tcase_add_test(t, the_last_answer_stays_and_gets_older);
	tcase_add_test(t, a_learner_is_never_dead_and_a_new_member_has_time_to_start);
	tcase_add_test(t, another_member_at_the_address_is_no_answer);
	tcase_add_test(t, the_leader_s_rounds_use_etcd_s_list_and_declare_nobody_dead_sooner);
	tcase_add_test(t, one_entry_that_does_not_arrive_is_not_in_sync);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
