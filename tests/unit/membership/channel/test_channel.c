#include "config.h"
#include "channel/channel.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "io/net.h"
#include "tests/lib/suite.h"
#include "tests/unit/membership/channel/channel_world.h"

START_TEST(requests_share_a_connection)
{
	ask(&first, MGT1, "mgt2");
	ask(&second, MGT1, "mgt2");
	run_until(both_are_over);
	ck_assert_int_eq(first.closed + second.closed, 0);
	ck_assert_uint_eq(members[MGT2].opened, 2);
	ck_assert_str_eq(members[MGT2].opened_by, "mgt1");
	ck_assert_uint_eq(status_of(MGT1).made, 1);
	ck_assert_uint_eq(status_of(MGT1).streams, 2);
	ck_assert_uint_eq(status_of(MGT2).accepted, 1);
	ck_assert_str_eq(status_of(MGT1).error, "");
}
END_TEST

START_TEST(two_members_can_ask_each_other_at_once)
{
	ask(&first, MGT1, "mgt2");
	ask(&second, MGT2, "mgt1");
	run_until(both_are_over);
	ck_assert_int_eq(first.closed + second.closed, 0);
	ck_assert_uint_eq(status_of(MGT1).made, 1);
	ck_assert_uint_eq(status_of(MGT1).accepted, 1);
}
END_TEST

START_TEST(an_idle_connection_is_closed_and_made_again)
{
	ask(&first, MGT1, "mgt2");
	first_is_answered();
	leap(3 * CHANNEL_IDLE);
	ck_assert_uint_eq(status_of(MGT1).made, 1);
	link_stream_finish(TAKE(first.stream), NULL);
	leap(CHANNEL_IDLE / 2);
	ck_assert_uint_eq(status_of(MGT1).made, 1);
	leap(2 * CHANNEL_IDLE);
	ck_assert_uint_eq(status_of(MGT1).made, 0);
	ck_assert_uint_eq(status_of(MGT2).accepted, 0);
	ck_assert_str_eq(status_of(MGT1).error, "");
	ck_assert_str_eq(status_of(MGT2).error, "");
	ask(&first, MGT1, "mgt2");
	first_is_answered();
}
END_TEST

START_TEST(a_connection_for_rare_streams_is_closed_soon_unless_others_use_it)
{
	for (unsigned others = 0; others < 2; others++) {
		request_flags = CHANNEL_RARE;
		ask(&first, MGT1, "mgt2");
		first_is_answered();
		link_stream_finish(TAKE(first.stream), NULL);
		request_flags = 0;
		if (others) {
			ask(&first, MGT1, "mgt2");
			first_is_answered();
			link_stream_finish(TAKE(first.stream), NULL);
		}
		leap(3 * CHANNEL_IDLE_RARE);
		ck_assert_uint_eq(status_of(MGT1).made, others);
		ck_assert_uint_eq(status_of(MGT2).accepted, others);
		ck_assert_str_eq(status_of(MGT2).error, "");
	}
}
END_TEST

/* ---- who answers ---- */

START_TEST(another_key_than_in_the_registry)
{
	new_key(&members[MGT2]); /* its listener has the old one */
	ask(&first, MGT1, "mgt2");
	first_fails_with("the key registered for mgt2: if it was reinstalled, restore its files or "
			 "invite it");
	ck_assert_int_eq(first.rc, -EKEYREJECTED);
	ck_assert_uint_eq(members[MGT2].opened, 0);
	ck_assert_ptr_nonnull(strstr(status_of(MGT1).error, "to mgt2: the server at 127.0.0.1:"));
}
END_TEST

START_TEST(an_agent_that_is_too_old)
{
	serve_tls(&members[MGT2], false);
	ask(&first, MGT1, "mgt2");
	first_fails_with(
		"collectived on mgt2 is too old to accept requests from other members: upgrade it");
}
END_TEST

START_TEST(nobody_listens)
{
	net_listener_free(TAKE(members[MGT2].listener));
	ask(&first, MGT1, "mgt2");
	first_fails_with("cannot connect to 127.0.0.1 port ");
}
END_TEST

static int swallowed = -1;

static void swallow(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	swallowed = fd;
}

START_TEST(one_that_never_answers)
{
	usec_t start = loop_now(loop);
	struct err err;

	net_listener_free(members[MGT2].listener);
	ck_assert_int_eq(net_listen_tcp(&members[MGT2].listener, loop, "127.0.0.1",
				 members[MGT2].record.port, swallow, NULL, &err),
		0);
	ask(&first, MGT1, "mgt2");
	first_fails_with("timed out waiting for a response");
	ck_assert_int_ge(loop_now(loop) - start, CHANNEL_TIMEOUT);
	ck_assert_int_lt(loop_now(loop) - start, CHANNEL_TIMEOUT + USEC_PER_SEC);
	close(swallowed);
}
END_TEST

START_TEST(this_server_has_no_certificate)
{
	test_cert_done(&members[MGT1].cert);
	ask(&first, MGT1, "mgt2");
	first_fails_with("there is no certificate");
}
END_TEST

START_TEST(another_name_or_collective)
{
	channel_free(members[MGT2].channel);
	members[MGT2].channel =
		channel_of(&members[MGT2], _i ? "mgt2" : "mgt9", _i ? "other" : "c");
	ask(&first, MGT1, "mgt2");
	first_fails_with(
		_i ? "belong to different collectives" : "the key belongs to mgt2, not to mgt9");
}
END_TEST

/* ---- a server without a registry ---- */

START_TEST(an_address_is_dialled_if_its_certificate_is_trusted)
{
	char name[sizeof(members[MGT2].record.name)];

	trusts_all = _i;
	/* mgt1's registry is not asked, also not when it changes */
	memcpy(name, members[MGT2].record.name, sizeof(name));
	*members[MGT2].record.name = '\0';
	dial(&first, MGT1, members[MGT2].record.port);
	if (!_i) {
		first_fails_with("its certificate is of another CA");
		return;
	}
	first_is_answered();
	channel_members_changed(members[MGT1].channel);
	first.got.len = 0;
	ck_assert_int_eq(link_stream_send(first.stream, "hello", 5), 0);
	first_is_answered();
	/* a request by name has a connection of its own, whose key was compared */
	memcpy(members[MGT2].record.name, name, sizeof(name));
	ask(&second, MGT1, "mgt2");
	run_until(both_are_over);
	ck_assert_uint_eq(status_of(MGT1).made, 2);
}
END_TEST

START_TEST(a_stranger_hears_whether_he_may_have_been_deleted)
{
	trusts_all = true;
	no_registry = _i;
	*members[MGT1].record.name = '\0';
	dial(&first, MGT1, members[MGT2].record.port);
	first_fails_with(_i ? "mgt2 has not loaded the member list yet"
			    : "mgt2 does not recognize this server as a member: it was deleted");
	ck_assert_int_eq(first.rc, -ECONNABORTED);
}
END_TEST

static int probe_rc;

static void on_probed(int rc, const char *why UNUSED, const json *hello UNUSED, void *arg UNUSED)
{
	probe_rc = rc;
}

static bool probe_has_failed(void)
{
	return probe_rc < 0;
}

START_TEST(a_probe_hears_by_a_code_that_this_member_is_unknown)
{
	no_registry = _i;
	probe_rc = 0;
	*members[MGT1].record.name = '\0';
	ck_assert_int_eq(channel_probe(members[MGT1].channel, "mgt2", on_probed, NULL, NULL), 0);
	run_until(probe_has_failed);
	ck_assert_int_eq(probe_rc, -ENOKEY);
}
END_TEST

static const struct {
	const char *collective; /* of the server that refuses */
	unsigned epoch;		/* of the one that asks; the other has 7 */
	int rc;
} deletions[] = {{"c", 7, CHANNEL_DELETED}, {"c", 6, CHANNEL_DELETED}, {"c", 8, -ECONNABORTED},
	{"d", 7, -ECONNABORTED}};

/* Each row also with the words alone, as 0.9.0 sends them. */
START_TEST(a_deletion_is_told_by_a_code)
{
	const int row = _i / 2;
	CLEANUP(freep)
	char *text = xasprintf("mgt2 does not recognize this server as a member: it was deleted "
			       "from the collective %s, epoch 7",
		deletions[row].collective);

	present_registry = true;
	members[MGT2].refusal = _i % 2 ? text : NULL;
	members[MGT1].epoch = deletions[row].epoch;
	members[MGT2].epoch = 7;
	channel_free(members[MGT1].channel);
	channel_free(members[MGT2].channel);
	members[MGT1].channel = channel_of(&members[MGT1], "mgt1", "c");
	members[MGT2].channel = channel_of(&members[MGT2], "mgt2", deletions[row].collective);
	*members[MGT1].record.name = '\0';
	ask(&first, MGT1, "mgt2");
	first_fails_with(text);
	ck_assert_str_eq(first.why.text, text);
	ck_assert_int_eq(first.rc, deletions[row].rc);
	present_registry = false;
	members[MGT2].refusal = NULL;
}
END_TEST

/* ---- the registry changes ---- */

static void members_changed(void)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		channel_members_changed(members[i].channel);
}

static bool served_is_closed(void)
{
	return members[MGT2].served_closed > 0;
}

START_TEST(a_deleted_member_is_cut_off_at_once)
{
	usec_t start;
	struct err err;

	ask(&first, MGT1, "mgt2");
	ask(&second, MGT3, "mgt1");
	run_until(both_are_over);
	*members[MGT1].record.name = '\0';
	start = loop_now(loop);
	/* mgt1 itself may learn of it later */
	channel_members_changed(members[MGT2].channel);
	channel_members_changed(members[MGT3].channel);
	run_until(served_is_closed);
	ck_assert_int_lt(loop_now(loop) - start, 100 * USEC_PER_MSEC);
	ck_assert_int_eq(second.closed, 1);
	ck_assert_str_eq(second.why.text, "mgt1 is no longer a member of the collective");
	leap(USEC_PER_SEC);
	ck_assert_str_eq(first.why.text, "mgt1 is no longer a member of the collective");
	ck_assert_int_eq(ask_with(&second, members[MGT3].channel, "mgt1", &err), -ENOENT);
	ck_assert_str_eq(err.text, "mgt1 is not a member of this collective");
	ask(&first, MGT1, "mgt2");
	first_fails_with("mgt2 does not recognize this server as a member: it was deleted, or has "
			 "only just joined");
	ck_assert_ptr_nonnull(
		strstr(status_of(MGT2).error, ": its key does not belong to any member"));
}
END_TEST

START_TEST(a_replaced_key_ends_the_connection_and_the_new_one_is_taken)
{
	ask(&first, MGT1, "mgt2");
	first_is_answered();
	new_key(&members[_i ? MGT1 : MGT2]);
	serve_tls(&members[MGT2], true);
	members_changed();
	first.got.len = 0;
	first_fails_with("has a new key");
	ask(&first, MGT1, "mgt2");
	first_is_answered();
}
END_TEST

START_TEST(other_changes_disturb_nobody)
{
	ask(&first, MGT1, "mgt2");
	first_is_answered();
	*members[MGT3].record.name = '\0';
	members_changed();
	leap(10 * USEC_PER_SEC);
	ck_assert_int_eq(first.closed, 0);
	ck_assert_uint_eq(status_of(MGT1).made, 1);
}
END_TEST

/* ---- the end ---- */

START_TEST(an_agent_ends_with_open_streams)
{
	ask(&first, MGT1, "mgt2");
	first_is_answered();
	channel_free(TAKE(members[_i ? MGT1 : MGT2].channel));
	if (_i) {
		run_until(served_is_closed);
		return;
	}
	first.got.len = 0;
	first_fails_with("the peer ended the connection");
	ck_assert_str_eq(status_of(MGT1).error, "");
}
END_TEST

START_TEST(an_agent_ends_while_it_connects)
{
	ask(&first, MGT1, "mgt2");
	run_for(_i * 400);
	channel_free(TAKE(members[MGT1].channel));
	leap(10 * USEC_PER_SEC);
	ck_assert_uint_eq(status_of(MGT2).accepted, 0);
}
END_TEST

static unsigned served_until;

static bool so_many_are_served(void)
{
	return members[MGT2].opened == served_until;
}

/* Each time as if mgt1 had lost its old connection without mgt2 noticing. */
START_TEST(a_member_can_not_have_many_connections)
{
	static struct request requests[6];
	struct channel *channels[6];

	for (unsigned i = 0; i < ARRAY_SIZE(channels); i++) {
		struct err err;

		channels[i] = channel_of(&members[MGT1], "mgt1", "c");
		ck_assert_int_eq(ask_with(&requests[i], channels[i], "mgt2", &err), 0);
		served_until = i + 1;
		run_until(so_many_are_served);
	}
	leap(USEC_PER_SEC);
	ck_assert_uint_eq(status_of(MGT2).accepted, 4);
	for (unsigned i = 0; i < ARRAY_SIZE(channels); i++) {
		ck_assert_int_eq(requests[i].closed, i < 2);
		channel_free(channels[i]);
		buf_done(&requests[i].got);
	}
}
END_TEST

/* ---- forwarded streams ---- */

static void forward_through(const char *one, const char *other)
{
	members[MGT3].record.forwarded = true;
	members[MGT1].forwarders[0] = one;
	members[MGT1].forwarders[1] = other;
}

static bool first_has_closed(void)
{
	return first.closed;
}

START_TEST(a_forwarded_stream_names_its_origin_and_passes_on_its_end)
{
	forward_through("mgt2", NULL);
	ask(&first, MGT1, "mgt3");
	first_is_answered();
	ck_assert_str_eq(members[MGT3].opened_by, "mgt1");
	ck_assert_uint_eq(members[MGT2].opened, 0);
	ck_assert_uint_eq(status_of(MGT2).streams, 2);
	link_stream_finish(members[MGT3].served[0].stream, _i ? "no" : NULL);
	run_until(first_has_closed);
	ck_assert_int_eq(first.rc, _i ? -EREMOTEIO : 0);
	ck_assert_str_eq(first.why.text, _i ? "no" : "");
}
END_TEST

START_TEST(what_the_forwarder_does_not_reach_has_not_refused)
{
	forward_through("mgt2", NULL);
	net_listener_free(TAKE(members[MGT3].listener));
	ask(&first, MGT1, "mgt3");
	run_until(first_has_closed);
	ck_assert_int_eq(first.rc, -EHOSTUNREACH);
	ck_assert_ptr_eq(strstr(first.why.text, "through mgt2: "), first.why.text);
}
END_TEST

START_TEST(a_forwarder_that_does_not_reach_the_target_asks_one_other)
{
	forward_through("mgt2", NULL);
	members[MGT2].misses = "mgt3";
	members[MGT2].forwarders[0] = "mgt1";
	ask(&first, MGT1, "mgt3");
	/* from now on mgt1 stands for the second forwarder */
	members[MGT3].record.forwarded = false;
	if (_i) {
		members[MGT1].misses = "mgt3";
		first_fails_with("through mgt2: through mgt1: the server at");
		return;
	}
	first_is_answered();
	ck_assert_str_eq(members[MGT3].opened_by, "mgt1");
	ck_assert_uint_eq(members[MGT3].opened, 1);
}
END_TEST

START_TEST(streams_turn_to_the_next_forwarder)
{
	/* mgt1's own closed port stands for a forwarder that is down */
	members[MGT2].record.forwarded = true;
	members[MGT1].forwarders[0] = "mgt1";
	members[MGT1].forwarders[1] = "mgt3";
	net_listener_free(TAKE(members[MGT1].listener));
	ask(&first, MGT1, "mgt2");
	first_is_answered();
	ck_assert_str_eq(members[MGT2].opened_by, "mgt1");
	ck_assert_uint_eq(status_of(MGT3).streams, 2);
}
END_TEST

START_TEST(without_quorum_and_forwarders_the_connection_is_direct)
{
	present_registry = _i;
	forward_through("mgt2", NULL);
	net_listener_free(TAKE(members[MGT2].listener));
	ask(&first, MGT1, "mgt3");
	first_fails_with("cannot reach the forwarding member mgt2");
	ask(&second, MGT1, "mgt3");
	run_until(both_are_over);
	ck_assert_int_eq(second.closed, present_registry);
}
END_TEST

static bool first_has_everything(void)
{
	return first.got.len == LINK_STREAM_QUEUE + strlen("hello");
}

START_TEST(a_slow_reader_of_a_forwarded_stream_pauses_the_sender)
{
	CLEANUP(freep) char *bytes = xcalloc(1, LINK_STREAM_QUEUE);

	forward_through("mgt2", NULL);
	ask(&first, MGT1, "mgt3");
	first_is_answered();
	first.got.max = 2 * LINK_STREAM_QUEUE;
	link_stream_pause(first.stream, true);
	ck_assert_int_eq(
		link_stream_send(members[MGT3].served[0].stream, bytes, LINK_STREAM_QUEUE), 0);
	run_for(USEC_PER_SEC);
	ck_assert_uint_gt(
		link_stream_queued(members[MGT3].served[0].stream), LINK_STREAM_QUEUE / 2);
	link_stream_pause(first.stream, false);
	run_until(first_has_everything);
}
END_TEST

/* The answer spans several windows. */
#define ANSWER_LEN (3 * LINK_WINDOW)

static const struct question {
	size_t max;
	const char *refusal;
	int rc;
	const char *why;
} questions[] = {
	{ANSWER_LEN, NULL, 0, ""},
	{ANSWER_LEN - 1, NULL, -EFBIG, "the response is too long"},
	{ANSWER_LEN, "it has no quorum", -EREMOTEIO, "it has no quorum"},
};

static int on_question(struct link_stream *stream, const char *member UNUSED,
	const json *subject UNUSED, struct err *err, void *arg)
{
	static const char answer[ANSWER_LEN];
	const struct question *q = arg;

	if (q->refusal)
		return err_set(err, -EAGAIN, "%s", q->refusal);
	link_stream_take(stream, &(struct link_stream_ops){0}, NULL);
	ck_assert_int_eq(link_stream_send(stream, answer, sizeof(answer)), 0);
	link_stream_finish(stream, NULL);
	return 0;
}

static void on_answer(int rc, const char *why, const struct buf *answer, void *arg UNUSED)
{
	first.closed++;
	first.rc = err_set(&first.why, rc, "%s", why);
	if (rc == 0)
		ck_assert_uint_eq(answer->len, ANSWER_LEN);
}

START_TEST(a_question_ends_once_with_its_answer_or_a_code)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct question q = questions[_i];

	members[MGT2].open = on_question;
	members[MGT2].arg = &q;
	ck_assert_int_eq(channel_ask(&first.stream, members[MGT1].channel, "mgt2", subject, q.max,
				 on_answer, NULL, NULL),
		0);
	run_until(first_is_over);
	leap(CHANNEL_IDLE / 2);
	ck_assert_int_eq(first.closed, 1);
	ck_assert_int_eq(first.rc, q.rc);
	ck_assert_str_eq(first.why.text, q.why);
	ck_assert_uint_eq(status_of(MGT1).streams, 0);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("channel/channel");
	TCase *t = tcase_create("channel");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, requests_share_a_connection);
	tcase_add_test(t, two_members_can_ask_each_other_at_once);
	tcase_add_test(t, an_idle_connection_is_closed_and_made_again);
	tcase_add_test(t, a_connection_for_rare_streams_is_closed_soon_unless_others_use_it);
	tcase_add_test(t, another_key_than_in_the_registry);
	tcase_add_test(t, an_agent_that_is_too_old);
	tcase_add_test(t, nobody_listens);
	tcase_add_test(t, one_that_never_answers);
	tcase_add_test(t, this_server_has_no_certificate);
	tcase_add_loop_test(t, another_name_or_collective, 0, 2);
	tcase_add_loop_test(t, an_address_is_dialled_if_its_certificate_is_trusted, 0, 2);
	tcase_add_loop_test(t, a_stranger_hears_whether_he_may_have_been_deleted, 0, 2);
	tcase_add_loop_test(t, a_probe_hears_by_a_code_that_this_member_is_unknown, 0, 2);
	tcase_add_loop_test(t, a_deletion_is_told_by_a_code, 0, 2 * ARRAY_SIZE(deletions));
	tcase_add_test(t, a_deleted_member_is_cut_off_at_once);
	tcase_add_loop_test(t, a_replaced_key_ends_the_connection_and_the_new_one_is_taken, 0, 2);
	tcase_add_test(t, other_changes_disturb_nobody);
	tcase_add_loop_test(t, an_agent_ends_with_open_streams, 0, 2);
	tcase_add_loop_test(t, an_agent_ends_while_it_connects, 0, 10);
	tcase_add_test(t, a_member_can_not_have_many_connections);
	tcase_add_loop_test(t, a_forwarded_stream_names_its_origin_and_passes_on_its_end, 0, 2);
	tcase_add_test(t, what_the_forwarder_does_not_reach_has_not_refused);
	tcase_add_loop_test(t, a_forwarder_that_does_not_reach_the_target_asks_one_other, 0, 2);
	tcase_add_test(t, streams_turn_to_the_next_forwarder);
	tcase_add_loop_test(t, without_quorum_and_forwarders_the_connection_is_direct, 0, 2);
	tcase_add_test(t, a_slow_reader_of_a_forwarded_stream_pauses_the_sender);
	tcase_add_loop_test(
		t, a_question_ends_once_with_its_answer_or_a_code, 0, ARRAY_SIZE(questions));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
