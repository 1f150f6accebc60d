#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "cluster/aside.h"
#include "cluster/host_address.h"
#include "cluster/host_attempts.h"
#include "tests/lib/suite.h"
#include "tests/unit/hosting/cluster/host_rig.h"

START_TEST(a_server_joins_etcd_when_the_leader_has_listed_it)
{
	ck_assert_str_eq(look(), "");
	list(OWN, "", "https://10.0.0.1:13003", true, false);
	current = false; /* the list may be of last year */
	ck_assert_str_eq(look(), "");
	current = true;
	process.state = SUPERVISOR_UNKNOWN;
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_STOPPED;
	ck_assert_str_eq(look(), "join");
	ck_assert(used.id == OWN && used.cluster_id == 0xc1);
	ck_assert_uint_eq(used.n_others, 1);
	facts.data = true; /* of a former membership */
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

/* Two processes with one id could vote twice. */
START_TEST(a_copy_of_a_running_server_starts_no_etcd)
{
	list(OWN, "mgt1", "https://10.0.0.7:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	conf->member.address = _i ? xstrdup("10.0.0.1") : NULL;
	state = "failing";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	state = "starting";
	pass(2 * HOME_TIMEOUT);
	ck_assert_str_eq(look(), "");
	state = "registering";
	quorum = current = true;
	ck_assert_str_eq(look(), "");
	state = "refused";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_RUNNING;
	ck_assert_str_eq(look(), "stop");
	process.state = SUPERVISOR_STOPPED;
	/* the other one is gone: this is the same server at a new address */
	state = "active";
	quorum = current = true;
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_copy_with_a_new_name_archives_the_data_of_the_original)
{
	facts.id = members.at[0].id;
	facts.data = true;
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(a_server_that_was_removed_gives_up_its_etcd)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	ck_assert_str_eq(look(), "");
	members.n--;
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "set aside");
	/* one that was deleted from the collective can't read the list */
	members.n++;
	quorum = current = false;
	has_left = true;
	/* and may have the only voter until the leader has removed it */
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_REMOVED;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(a_deletion_that_was_an_error_does_not_shorten_the_wait_after_the_next)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	has_left = true;
	ck_assert_str_eq(look(), "");
	has_left = false;
	ck_assert_str_eq(look(), "");
	pass(90 * USEC_PER_SEC);
	has_left = true;
	ck_assert_str_eq(look(), "");
	pass(61 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(the_leader_is_told_which_data_are_lost)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	ck_assert_str_eq(look(), "");
	ck_assert(lost == OWN);
	facts.data = true;
	ck_assert_str_eq(look(), "start");
	ck_assert(lost == 0);
	process.state = SUPERVISOR_FAILED;
	process.damaged = true;
	look();
	ck_assert(lost == OWN);
	/* etcd knows of its removal before the list does */
	process.damaged = false;
	process.state = SUPERVISOR_REMOVED;
	ck_assert_str_eq(look(), "");
	ck_assert(lost == OWN);
}
END_TEST

/* This server's voter has data and does not answer, and two others work. */
static void list_three_voters(void)
{
	list(0x3f, "mgt3", "https://10.0.0.3:13003", false, true);
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	seen[0].verdict.state = seen[1].verdict.state = SERVER_WORKS;
	seen[2].verdict.state = SERVER_DOWN;
	facts.id = OWN;
	facts.data = true;
	files.setup = (char *)"10.0.0.1 13002 13003";
}

START_TEST(a_voter_starts_after_a_running_majority_was_compared)
{
	list_three_voters();
	state = "failing"; /* its first request went to this server's etcd, or found a lower term */
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(29 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_starting(host));
	state = "registering";
	quorum = true;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_starts_when_a_new_poll_finds_no_majority_without_it)
{
	list_three_voters();
	seen[0].verdict.state = SERVER_NO_LEADER;
	seen[1].verdict.state = SERVER_DOWN;
	state = "starting";
	quorum = current = false;
	poll_lasts = true;
	polled_at = loop_now(loop);
	pass(USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	ck_assert_str_eq(look(), "");
	ck_assert_uint_eq(refreshes, 1);
	polled_at = loop_now(loop);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_starts_at_last_if_its_member_cannot_read)
{
	list_three_voters();
	state = "failing";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(30 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_waits_briefly_for_the_list_in_the_cache)
{
	list_three_voters();
	members.n = 0;
	loading = true;
	state = "starting";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(2 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_member_on_hold_archives_a_voter_only_if_the_others_work)
{
	list_three_voters();
	held = true;
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_archiving(host));
	seen[1].verdict.state = _i ? SERVER_WORKS : SERVER_DOWN;
	TAKE(polled)("", host);
	seen[1].verdict.state = SERVER_WORKS; /* later polls change nothing */
	ck_assert_str_eq(look(), _i ? "set aside" : "start");
	ck_assert_int_eq(cluster_host_is_archiving(host), _i);
	facts.data = false;
	ck_assert(!cluster_host_is_archiving(host));
}
END_TEST

START_TEST(a_member_on_hold_waits_until_its_voter_has_caught_up_or_is_behind)
{
	list_three_voters();
	run_etcd();
	held = true;
	quorum = current = false;
	seen[2].verdict.state = SERVER_WORKS;
	look();
	TAKE(polled)("", host);
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_archiving(host));
	if (_i)
		seen[2].verdict.state = SERVER_BEHIND;
	else
		seen[2].verdict.current_at = loop_now(loop);
	TAKE(polled)("", host);
	ck_assert_str_eq(look(), _i ? "set aside" : "");
	ck_assert_int_eq(cluster_host_is_archiving(host), _i);
}
END_TEST

START_TEST(a_voter_that_hangs_is_restarted_and_then_replaced)
{
	conf->etcd.replace_after = 600 * USEC_PER_SEC;
	list_three_voters();
	run_etcd();
	pass(299 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	pass(USEC_PER_SEC);
	process.since = 1;
	ck_assert_str_eq(look(), "restart");
	process.since = loop_now(loop);
	ck_assert_str_eq(look(), "");
	ck_assert(lost == 0);
	pass(300 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "set aside");
	ck_assert(lost == OWN);
}
END_TEST

START_TEST(a_running_etcd_is_restarted_when_it_is_its_turn)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	snprintf(members.restart, sizeof(members.restart), "mgt1");
	snprintf(members.run, sizeof(members.run), "11-11"); /* it was restarted since */
	ck_assert_str_eq(look(), "");
	snprintf(members.run, sizeof(members.run), "12-34");
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "restart");
}
END_TEST

/* Nobody can choose it then, and it may be the cause. */
START_TEST(without_quorum_other_settings_take_effect_at_once)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	facts.setup = "10.0.0.1 14002 14003";
	pass(60 * USEC_PER_SEC);
	ck_assert_str_eq(look(), ""); /* the leader decides */
	quorum = current = false;
	pass(5 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	pass(10 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(what_has_failed_is_tried_again_after_a_pause)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	result = -ENOSPC;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "it has failed");
	ck_assert_str_eq(look(), "");
	/* anything else is done at once */
	members.n--;
	ck_assert_str_eq(look(), "set aside");
	members.n++;
	pass(6 * USEC_PER_SEC);
	result = 0;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "");
}
END_TEST

START_TEST(etcd_is_not_started_at_an_address_that_is_missing)
{
	list(OWN, "mgt1", "https://10.0.0.3:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_address(host)->moved);
	ck_assert_str_eq(cluster_host_address(host)->text, "10.0.0.3");
	ck_assert_str_eq(cluster_host_address(host)->next, "10.0.0.1");
	pass(HOME_TIMEOUT);
	ck_assert_str_eq(look(), "start");
	ck_assert(cluster_host_address(host)->moved);
	ck_assert_str_eq(used.address, "10.0.0.1");
}
END_TEST

START_TEST(an_etcd_that_waits_for_others_is_no_trouble)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	result = -ETIMEDOUT;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "");
}
END_TEST

START_TEST(data_of_a_former_collective_are_set_aside)
{
	static char owner[] = "other-1";

	list(OWN, "", "https://10.0.0.1:13003", true, false);
	facts.data = true;
	files.owner = owner;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(the_data_of_a_new_member_are_an_attempt_until_it_has_run_for_a_while)
{
	list(OWN, "", "https://10.0.0.1:13003", true, false);
	ck_assert_str_eq(look(), "join");
	ck_assert(used.trial);
	ck_assert_str_eq(used.versions.oldest, "3.4.23");
	members.n--;
	list(OWN, "mgt1", "https://10.0.0.1:13003", true, true);
	files.trial = true;
	process.since = loop_now(loop);
	run_etcd();
	ck_assert(used.trial);
	if (_i) {
		pass(ATTEMPTS_PROVEN);
		ck_assert_str_eq(look(), "files");
		ck_assert(!used.trial);
		files.trial = false;
	}
	members.n--;
	ck_assert_str_eq(look(), _i ? "set aside" : "set aside" ASIDE_ATTEMPT);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/host");
	TCase *t = tcase_create("host");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_server_joins_etcd_when_the_leader_has_listed_it);
	tcase_add_loop_test(t, a_copy_of_a_running_server_starts_no_etcd, 0, 2);
	tcase_add_test(t, a_copy_with_a_new_name_archives_the_data_of_the_original);
	tcase_add_test(t, a_server_that_was_removed_gives_up_its_etcd);
	tcase_add_test(t, a_deletion_that_was_an_error_does_not_shorten_the_wait_after_the_next);
	tcase_add_test(t, the_leader_is_told_which_data_are_lost);
	tcase_add_test(t, a_voter_starts_after_a_running_majority_was_compared);
	tcase_add_test(t, a_voter_starts_when_a_new_poll_finds_no_majority_without_it);
	tcase_add_test(t, a_voter_starts_at_last_if_its_member_cannot_read);
	tcase_add_test(t, a_voter_waits_briefly_for_the_list_in_the_cache);
	tcase_add_loop_test(t, a_member_on_hold_archives_a_voter_only_if_the_others_work, 0, 2);
	tcase_add_loop_test(
		t, a_member_on_hold_waits_until_its_voter_has_caught_up_or_is_behind, 0, 2);
	tcase_add_test(t, a_voter_that_hangs_is_restarted_and_then_replaced);
	tcase_add_test(t, a_running_etcd_is_restarted_when_it_is_its_turn);
	tcase_add_test(t, without_quorum_other_settings_take_effect_at_once);
	tcase_add_test(t, what_has_failed_is_tried_again_after_a_pause);
	tcase_add_test(t, etcd_is_not_started_at_an_address_that_is_missing);
	tcase_add_test(t, an_etcd_that_waits_for_others_is_no_trouble);
	tcase_add_test(t, data_of_a_former_collective_are_set_aside);
	tcase_add_loop_test(
		t, the_data_of_a_new_member_are_an_attempt_until_it_has_run_for_a_while, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
