/* The verdicts on the servers of etcd, round by round. */
#include "config.h"

#include "core/server_verdict.h"

#include <string.h>

#include "base/macros.h"
#include "tests/lib/suite.h"

#define CLUSTER 100

static struct server_sample at[3];
static struct server_verdict verdicts[3];
static usec_t now;

/* Three voters that work. The first one leads. */
static void begin(void)
{
	memset(verdicts, 0, sizeof(verdicts));
	for (unsigned i = 0; i < 3; i++)
		at[i] = (struct server_sample){.listed_id = i + 1,
			.id = i + 1,
			.cluster_id = CLUSTER,
			.usable = true,
			.reply = SERVER_ANSWERED,
			.has_leader = true,
			.leads = i == 0,
			.term = 2,
			.committed = 5000,
			.applied = 5000,
			.revision = 70};
}

static void write_entries(unsigned server, unsigned n)
{
	at[server].committed += n;
	at[server].applied += n;
	at[server].revision += n;
}

/* Judges a round, some seconds after the last one. Returns a letter for each server. */
static const char *after(int seconds)
{
	static const char letters[] = {[SERVER_UNKNOWN] = '?',
		[SERVER_DOWN] = '-',
		[SERVER_FOREIGN] = 'F',
		[SERVER_DIVERGED] = 'D',
		[SERVER_CUT_OFF] = 'C',
		[SERVER_NO_LEADER] = 'N',
		[SERVER_BEHIND] = 'B',
		[SERVER_WORKS] = 'w'};
	static char text[4];
	struct server_round round = {
		.confirm_after = 3 * USEC_PER_SEC, .cluster_id = CLUSTER, .samples = at, .n = 3};

	now += seconds * USEC_PER_SEC;
	round.began = round.ended = now;
	server_verdicts_update(&round, verdicts);
	for (unsigned i = 0; i < 3; i++)
		text[i] = letters[verdicts[i].state];
	return text;
}

START_TEST(a_fault_counts_at_once_and_lasts_when_it_is_confirmed)
{
	ck_assert_str_eq(after(1), "www");
	at[1].reply = SERVER_NOT_ASKED;
	at[2].reply = SERVER_SILENT;
	ck_assert_str_eq(after(15), "w?-");
	after(2);
	ck_assert(!verdicts[2].lasting);
	after(1);
	ck_assert(verdicts[2].lasting);
}
END_TEST

START_TEST(a_stranger_is_no_measure_for_the_others)
{
	if (_i)
		at[2].cluster_id++;
	else
		at[2].id++;
	at[2].leads = true;
	at[2].term = 9;
	write_entries(2, 9000);
	ck_assert_str_eq(after(1), "wwF");
	ck_assert_str_eq(after(15), "wwF");
	ck_assert(verdicts[1].usable && !verdicts[2].usable);
}
END_TEST

START_TEST(a_server_needs_a_leader_that_it_reaches)
{
	at[2].read = SERVER_READ_FAILED;
	ck_assert_str_eq(after(1), "wwB");
	at[2].has_leader = false;
	ck_assert_str_eq(after(1), "wwC");
	at[0].leads = at[0].has_leader = at[1].has_leader = false;
	ck_assert_str_eq(after(1), "NNN");
}
END_TEST

START_TEST(a_missing_entry_is_awaited_for_five_seconds)
{
	after(1);
	write_entries(0, 1);
	write_entries(1, 1);
	ck_assert_str_eq(after(15), "www");
	ck_assert(server_verdict_is_pending(&verdicts[2], now));
	ck_assert(!server_verdict_is_pending(&verdicts[1], now));
	ck_assert_str_eq(after(4), "www");
	ck_assert_str_eq(after(1), "wwB");
	write_entries(2, 1);
	ck_assert_str_eq(after(1), "www");
	write_entries(0, 1001);
	ck_assert_str_eq(after(1), "wBB");
}
END_TEST

START_TEST(samples_that_differ_under_load_are_no_fault)
{
	write_entries(0, 5);
	write_entries(1, 10);
	after(1);
	for (int round = 0; round < 20; round++) {
		usec_t before = now;

		for (unsigned i = 0; i < 3; i++)
			write_entries(i, 50);
		ck_assert_str_eq(after(1), "www");
		ck_assert(!server_verdict_is_pending(&verdicts[2], before));
	}
}
END_TEST

START_TEST(the_minority_has_the_other_history_even_if_it_leads)
{
	const char *expected = _i ? "wDw" : "Dww";

	at[_i].revision++;
	ck_assert_str_eq(after(1), "www");
	ck_assert(server_verdict_is_pending(&verdicts[_i], now));
	ck_assert_str_eq(after(1), expected);
	/* A round that allows no comparison clears nobody. */
	at[_i].committed++;
	ck_assert_str_eq(after(1), expected);
	at[_i].committed--;
	at[_i].revision--;
	ck_assert_str_eq(after(1), "www");
}
END_TEST

START_TEST(learners_are_ahead_of_a_voter_that_was_restored)
{
	at[1].learner = at[2].learner = true;
	after(1);
	at[0].committed = at[0].applied = 100;
	after(1);
	ck_assert_str_eq(after(5), "wDD");
	write_entries(0, 4900);
	ck_assert_str_eq(after(5), "wDD");
}
END_TEST

START_TEST(a_former_leader_is_behind_and_nobody_has_diverged)
{
	for (unsigned i = 1; i < 3; i++) {
		at[i].term++;
		write_entries(i, 1);
	}
	after(1);
	after(5);
	ck_assert_str_eq(after(5), "Bww");
}
END_TEST

START_TEST(reads_show_the_history_where_the_status_is_denied)
{
	for (unsigned i = 0; i < 3; i++) {
		at[i].committed = at[i].applied = 0;
		at[i].leads = false;
		at[i].read = SERVER_READ_SERVED;
	}
	ck_assert_str_eq(after(1), "www");
	at[2].revision--;
	after(1);
	ck_assert_str_eq(after(1), "wwD");
}
END_TEST

START_TEST(only_a_connection_between_working_servers_is_missed)
{
	at[1].peers[at[1].n_peers++] = at[0].id;
	ck_assert_str_eq(after(1), "www");
	ck_assert_uint_eq(verdicts[1].unreached, 1u << 2);
	ck_assert_uint_eq(verdicts[2].unreached, 0);
	at[2].reply = SERVER_SILENT;
	after(1);
	ck_assert_uint_eq(verdicts[1].unreached, 0);
}
END_TEST

START_TEST(a_read_through_the_leader_outweighs_its_list_of_peers)
{
	/* The leader and the second server each list only the third. */
	at[0].peers[at[0].n_peers++] = at[2].id;
	at[1].peers[at[1].n_peers++] = at[2].id;
	at[0].read = at[2].read = SERVER_READ_SERVED;
	ck_assert_str_eq(after(1), "www");
	ck_assert_uint_eq(verdicts[0].unreached, 1u << 1);
	ck_assert_uint_eq(verdicts[1].unreached, 1u << 0);
	at[1].read = SERVER_READ_SERVED;
	ck_assert_str_eq(after(1), "www");
	ck_assert_uint_eq(verdicts[0].unreached | verdicts[1].unreached, 0);
	/* Reads say nothing about the link between two followers. */
	at[1].peers[0] = at[0].id;
	after(1);
	ck_assert_uint_eq(verdicts[1].unreached, 1u << 2);
}
END_TEST

#define ACTIVE	.built_in = true, .host = SERVER_HOST_ACTIVE
#define OFFLINE .built_in = true, .host = SERVER_HOST_OFFLINE, .host_since = 5

static const struct {
	enum server_state verdict;
	struct server_circumstances circumstances;
	enum etcd_state shown;
	enum stopping_state promise, warning;
} assessments[] = {
	{SERVER_WORKS, {ACTIVE}, ETCD_STATE_IN_SYNC, STOPPING_WORKS, STOPPING_WORKS},
	{SERVER_UNKNOWN, {ACTIVE}, ETCD_STATE_UNKNOWN, STOPPING_UNKNOWN, STOPPING_WORKS},
	/* The last answer came before its member went, or afterwards. */
	{SERVER_WORKS, {OFFLINE, .quorum = true, .answered_at = 4}, ETCD_STATE_DOWN,
		STOPPING_OFFLINE, STOPPING_OFFLINE},
	{SERVER_WORKS, {OFFLINE, .quorum = true, .answered_at = 6}, ETCD_STATE_IN_SYNC,
		STOPPING_OFFLINE, STOPPING_WORKS},
	/* Quorum proves that both of two voters work, but grants no stop. */
	{SERVER_DOWN, {ACTIVE, .quorum = true, .voters = 2}, ETCD_STATE_IN_SYNC, STOPPING_DOWN,
		STOPPING_DOWN},
	{SERVER_DOWN, {ACTIVE, .quorum = true, .voters = 3}, ETCD_STATE_DOWN, STOPPING_DOWN,
		STOPPING_DOWN},
	{SERVER_DIVERGED, {ACTIVE, .quorum = true, .voters = 1}, ETCD_STATE_DOWN, STOPPING_DIVERGED,
		STOPPING_DIVERGED},
	{SERVER_DIVERGED, {ACTIVE, .learner = true}, ETCD_STATE_BEHIND, STOPPING_DIVERGED,
		STOPPING_DIVERGED},
	{SERVER_DOWN, {ACTIVE, .host_is_up = true}, ETCD_STATE_UNKNOWN, STOPPING_DOWN,
		STOPPING_DOWN},
	{SERVER_WORKS, {ACTIVE, .restarts = true}, ETCD_STATE_IN_SYNC, STOPPING_RESTARTS,
		STOPPING_WORKS},
	{SERVER_WORKS, {ACTIVE, .misplaced = true}, ETCD_STATE_IN_SYNC, STOPPING_MISPLACED,
		STOPPING_MISPLACED},
	{SERVER_DOWN, {ACTIVE, .misplaced = true}, ETCD_STATE_DOWN, STOPPING_DOWN, STOPPING_DOWN},
	{SERVER_WORKS, {ACTIVE, .holds_stop = true}, ETCD_STATE_IN_SYNC, STOPPING_HOLDS_STOP,
		STOPPING_HOLDS_STOP},
	/* Only a server of an external etcd needs no member. */
	{SERVER_WORKS, {.built_in = true}, ETCD_STATE_IN_SYNC, STOPPING_UNKNOWN, STOPPING_WORKS},
	{SERVER_WORKS, {.built_in = false}, ETCD_STATE_IN_SYNC, STOPPING_WORKS, STOPPING_WORKS},
};

START_TEST(each_reader_gets_its_assessment)
{
	const struct server_verdict verdict = {.state = assessments[_i].verdict};
	const struct server_assessment a =
		server_verdict_assess(&verdict, &assessments[_i].circumstances);

	ck_assert_int_eq(a.shown, assessments[_i].shown);
	ck_assert_int_eq(a.for_promise, assessments[_i].promise);
	ck_assert_int_eq(a.for_warning, assessments[_i].warning);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("server verdict");
	TCase *t = tcase_create("rounds");

	tcase_add_checked_fixture(t, begin, NULL);
	tcase_add_test(t, a_fault_counts_at_once_and_lasts_when_it_is_confirmed);
	tcase_add_loop_test(t, a_stranger_is_no_measure_for_the_others, 0, 2);
	tcase_add_test(t, a_server_needs_a_leader_that_it_reaches);
	tcase_add_test(t, a_missing_entry_is_awaited_for_five_seconds);
	tcase_add_test(t, samples_that_differ_under_load_are_no_fault);
	tcase_add_loop_test(t, the_minority_has_the_other_history_even_if_it_leads, 0, 2);
	tcase_add_test(t, learners_are_ahead_of_a_voter_that_was_restored);
	tcase_add_test(t, a_former_leader_is_behind_and_nobody_has_diverged);
	tcase_add_test(t, reads_show_the_history_where_the_status_is_denied);
	tcase_add_test(t, only_a_connection_between_working_servers_is_missed);
	tcase_add_test(t, a_read_through_the_leader_outweighs_its_list_of_peers);
	tcase_add_loop_test(t, each_reader_gets_its_assessment, 0, ARRAY_SIZE(assessments));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
