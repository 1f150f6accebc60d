#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/links.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "model/keys.h"
#include "tests/unit/hosting/cluster/cluster_world.h"

#define FIRST  (&world.agents[0])
#define SECOND (&world.agents[1])

/* ---- one leader ---- */

START_TEST(etcd_grows_with_the_collective)
{
	world_begin(1, 1);
	world_lead(FIRST);
	world_wait_for("mgt1");
	world_register(1, true);
	world_host(1, "its ports are being tested", 0);
	world_run(10 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1");
	world_host(1, "", 0);
	cluster_controller_changed(FIRST->controller);
	world_wait_for("mgt1 mgt2+");
	ck_assert(text_eq(world_record().at[1].host, "mgt2"));
	world_register(2, true);
	world_host(2, "", 0);
	cluster_controller_changed(FIRST->controller);
	world_wait_for("mgt1 mgt2 mgt3");
	world_end();
}
END_TEST

START_TEST(a_late_report_of_untested_ports_does_not_remove_the_new_learner)
{
	world_begin(2, 1);
	world_switch_etcd(1, false);
	world_lead(FIRST);
	world_run(5 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2+");
	world_host(1, "its ports are being tested", 0);
	cluster_controller_changed(FIRST->controller);
	world_run(5 * USEC_PER_SEC);
	world_host(1, "", 0);
	world_switch_etcd(1, true);
	world_wait_for("mgt1 mgt2+");
	ck_assert_uint_eq(world.changes, 1);
	world_end();
}
END_TEST

START_TEST(a_voter_whose_etcd_is_down_does_not_make_up_for_a_broken_link)
{
	struct etcd_members_record members;
	struct err err = {""};

	world_begin(5, 5);
	world.conf->etcd.voters = 5;
	world_lead(FIRST);
	world_wait_for("mgt1 mgt2 mgt3 mgt4 mgt5");
	members = world_record();
	kv_put(&world.kv, PREFIX KEY_STATUS "mgt2", "{\"unreached\":\"mgt3\"}");
	ck_assert_int_eq(links_check(FIRST, FIRST->health, &members, "mgt5", &err), 0);
	world_switch_etcd(3, false);
	world_run(30 * USEC_PER_SEC);
	ck_assert_int_eq(links_check(FIRST, FIRST->health, &members, "mgt5", &err), -EBUSY);
	ck_assert_ptr_nonnull(strstr(err.text, "mgt2 cannot reach mgt3"));
	world_end();
}
END_TEST

/* As release 0.2.0 writes it, whatever the version is. */
static void publish_installed(int server, const char *installed)
{
	struct etcd_host_record record = {.client_port = 13002, .peer_port = 13003, .run = "1-1"};
	CLEANUP(freep) char *key = xasprintf(PREFIX "etcd/hosts/%s", world.servers[server].name);
	CLEANUP(freep) char *value = NULL;

	record.restart = world.servers[server].id;
	snprintf(record.address, sizeof(record.address), "10.0.0.%d", server + 1);
	snprintf(record.installed, sizeof(record.installed), "%s", installed);
	value = etcd_host_encode(&record);
	kv_put(&world.kv, key, value);
}

START_TEST(a_server_that_is_two_versions_ahead_is_neither_added_nor_restarted)
{
	world_begin(2, 1);
	publish_installed(1, "3.6.4");
	world_lead(FIRST);
	world_run(60 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1");
	publish_installed(1, "3.5.16");
	world_wait_for("mgt1 mgt2+");
	publish_installed(1, "3.6.4");
	world_run(60 * USEC_PER_SEC);
	ck_assert(text_eq(world_record().restart, ""));
	publish_installed(1, "3.5.16");
	world_run(60 * USEC_PER_SEC);
	ck_assert(text_eq(world_record().restart, "mgt2"));
	world_end();
}
END_TEST

START_TEST(a_voter_is_replaced_when_it_was_away_for_long)
{
	world_begin(4, 3);
	world_lead(FIRST);
	world_wait_for("mgt1 mgt2 mgt3");
	world_switch(1, false);
	world_run(world.conf->etcd.replace_after - 30 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2 mgt3");
	world_wait_for("mgt1 mgt3 mgt4");
	world_end();
}
END_TEST

START_TEST(a_server_whose_data_are_lost_gets_a_new_member)
{
	uint64_t lost;

	world_begin(3, 3);
	world_lead(FIRST);
	world_wait_for("mgt1 mgt2 mgt3");
	lost = world.servers[2].id;
	world_switch_etcd(2, false);
	world_host(2, "", lost);
	cluster_controller_changed(FIRST->controller);
	for (int i = 0; i < 100 && world.servers[2].id == lost; i++)
		world_run(USEC_PER_SEC / 4);
	/* the record still names the old one when the new one has started */
	world_switch_etcd(2, true);
	world_wait_for("mgt1 mgt2 mgt3");
	ck_assert(world.servers[2].id != lost);
	world_end();
}
END_TEST

/* For the first joiner etcd was moved from the loopback address, or a rescue began at another one. The record does not say so
 * yet. */
START_TEST(an_etcd_is_not_sent_back_to_a_former_address)
{
	struct etcd_host_record record = {.client_port = 13002, .peer_port = 13003};

	snprintf(record.address, sizeof(record.address), _i ? "10.0.0.99" : "127.0.0.1");
	snprintf(record.installed, sizeof(record.installed), "3.4.23");
	record.epoch = _i ? 7 : 0;
	CLEANUP(freep) char *value = etcd_host_encode(&record);

	world_begin(1, 1);
	kv_put(&world.kv, PREFIX "etcd/hosts/mgt1", value);
	world_lead(FIRST);
	world_wait_for("mgt1");
	world_run(3 * USEC_PER_SEC);
	ck_assert_uint_eq(world.requests, 0);
	world_end();
}
END_TEST

/* The copy of a leader that has just been elected may be older than what the former one has done. */
START_TEST(a_member_that_the_copy_does_not_have_yet_is_not_taken_for_a_deleted_one)
{
	world_begin(3, 3);
	world_register(2, false);
	world.lag = 1000;
	world_lead(FIRST);
	world_run(20 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2 mgt3");
	world_register(2, true);
	world.lag = 0;
	world_run(20 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2 mgt3");
	world_register(2, false);
	cluster_controller_changed(FIRST->controller);
	world_wait_for("mgt1 mgt2+");
	world_end();
}
END_TEST

START_TEST(what_etcd_refuses_for_long_is_told)
{
	world_begin(2, 1);
	snprintf(world.refusal, sizeof(world.refusal), "no space left");
	world_lead(FIRST);
	world_run(10 * USEC_PER_SEC);
	ck_assert_str_eq(cluster_controller_trouble(FIRST->controller), "");
	world_run(30 * USEC_PER_SEC);
	ck_assert_ptr_nonnull(
		strstr(cluster_controller_trouble(FIRST->controller), "no space left"));
	*world.refusal = '\0';
	world_wait_for("mgt1 mgt2+");
	ck_assert_str_eq(cluster_controller_trouble(FIRST->controller), "");
	world_end();
}
END_TEST

/* It returns with the others, and looks before they have all answered again. */
START_TEST(a_leader_that_was_suspended_replaces_nobody_at_once)
{
	world_begin(4, 3);
	world_lead(FIRST);
	world_wait_for("mgt1 mgt2 mgt3");
	world_depose(FIRST, false);
	world_run(world.conf->etcd.replace_after + USEC_PER_SEC);
	world_switch(1, false);
	/* nobody else has led: its key is the same */
	FIRST->acting = true;
	cluster_controller_changed(FIRST->controller);
	world_run(10 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2 mgt3");
	world_switch(1, true);
	world_run(20 * USEC_PER_SEC);
	ck_assert_str_eq(world_members(), "mgt1 mgt2 mgt3");
	world_end();
}
END_TEST

/* A second agent of the same name has registered, and the leader key is still the same. */
START_TEST(a_leader_whose_active_key_was_rewritten_changes_nothing)
{
	int64_t active_rev;

	world_begin(3, 1);
	world_lead(FIRST);
	active_rev = kv_put(&world.kv, PREFIX "active/mgt1", "{}");
	world_run(20 * USEC_PER_SEC);
	ck_assert_uint_gt(world.kv.txns, 0);
	ck_assert_uint_eq(world.kv.applied, 0);
	ck_assert_uint_eq(world.requests, 0);
	FIRST->active_rev = active_rev;
	world_wait_for("mgt1 mgt2 mgt3");
	world_end();
}
END_TEST

/* ---- one leader after the other, while a request of the first one is under way ---- */

static const struct situation {
	int servers, voters;
	int off; /* a server whose etcd does not run; -1: none */
	int deleted;
	const char *end;
	bool returns; /* `off` is there again when the second one leads; so other members may remain */
} situations[] = {
	{3, 1, -1, -1, "mgt1 mgt2 mgt3", false},
	{4, 3, 1, -1, "mgt1 mgt3 mgt4", false},
	{4, 3, 1, -1, "mgt1 mgt3 mgt4", true},
	{4, 3, -1, 2, "mgt1 mgt2 mgt4", false},
	{5, 5, -1, -1, "mgt1 mgt2 mgt3", false},
	{5, 5, 1, -1, "mgt1 mgt3 mgt4", true},
};

static void wait_for_three(void)
{
	for (int i = 0; i < 200; i++) {
		const char *members = world_members();

		if (strlen(members) == strlen("mgt1 mgt2 mgt3") && !strchr(members, '+'))
			return;
		world_run(USEC_PER_SEC);
	}
	ck_abort_msg("etcd has '%s' at the end", world_members());
}

/* The request number `hold` of the first leader reaches etcd, but is carried out only when the second one has changed etcd's
 * members `late` times. False: there is no such request. cluster_world.c checks that etcd never loses its majority. */
static bool play(const struct situation *s, unsigned hold, unsigned late)
{
	unsigned before;
	bool reached;

	world_begin(s->servers, s->voters);
	world.hold = hold;
	if (s->off >= 0)
		world_switch(s->off, false);
	if (s->deleted >= 0)
		world_register(s->deleted, false);
	world_lead(FIRST);
	for (int i = 0; i < 300 && !world.held_path && !text_eq(world_members(), s->end); i++)
		world_run(USEC_PER_SEC);
	reached = world.held_path;
	if (reached) {
		/* its lease ends, or its agent */
		world_depose(FIRST, late);
		if (s->returns)
			world_switch(s->off, true);
		before = world.changes;
		world_lead(SECOND);
		for (int i = 0; i < 20 && world.changes < before + late; i++)
			world_run(USEC_PER_SEC / 2);
		world_deliver();
		if (s->returns)
			wait_for_three();
		else
			world_wait_for(s->end);
	}
	world_end();
	return reached;
}

START_TEST(two_leaders_do_no_harm_to_etcd)
{
	const struct situation *s = &situations[_i];
	unsigned hold = 1;

	for (; play(s, hold, 0); hold++) {
		for (unsigned late = 1; late <= 3; late++)
			ck_assert(play(s, hold, late));
	}
	ck_assert_uint_gt(hold, 1);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/controller");
	TCase *t = tcase_create("controller");

	tcase_add_test(t, etcd_grows_with_the_collective);
	tcase_add_test(t, a_late_report_of_untested_ports_does_not_remove_the_new_learner);
	tcase_add_test(t, a_voter_whose_etcd_is_down_does_not_make_up_for_a_broken_link);
	tcase_add_test(t, a_server_that_is_two_versions_ahead_is_neither_added_nor_restarted);
	tcase_add_test(t, a_voter_is_replaced_when_it_was_away_for_long);
	tcase_add_test(t, a_server_whose_data_are_lost_gets_a_new_member);
	tcase_add_loop_test(t, an_etcd_is_not_sent_back_to_a_former_address, 0, 2);
	tcase_add_test(t, a_member_that_the_copy_does_not_have_yet_is_not_taken_for_a_deleted_one);
	tcase_add_test(t, what_etcd_refuses_for_long_is_told);
	tcase_add_test(t, a_leader_that_was_suspended_replaces_nobody_at_once);
	tcase_add_test(t, a_leader_whose_active_key_was_rewritten_changes_nothing);
	tcase_add_loop_test(t, two_leaders_do_no_harm_to_etcd, 0, ARRAY_SIZE(situations));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
