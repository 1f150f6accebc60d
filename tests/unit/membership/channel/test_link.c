#include "config.h"
#include "channel/link.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/membership/channel/link_rig.h"

#define SUBJECT "{\"service\":\"test\"}"
#define LONG	((size_t)3 << 20)
#define MANY	8

static struct talk a, b, many[MANY];

static void setup(void)
{
	rig_setup();
	rig_connect();
}

static void teardown(void)
{
	rig_teardown();
	buf_done(&a.got);
	buf_done(&b.got);
	for (unsigned i = 0; i < MANY; i++)
		buf_done(&many[i].got);
	memset(many, 0, sizeof(many));
	a = b = (struct talk){0};
}

/* Different at each place, so that a lost or repeated piece shows. */
static char *long_text(size_t len)
{
	char *text = xmalloc(len);

	for (size_t i = 0; i < len; i++)
		text[i] = (char)(i ^ (i >> 8) ^ (i >> 16));
	return text;
}

static void assert_got(const struct talk *talk, const char *text, size_t len)
{
	ck_assert_uint_eq(talk->got.len, len);
	ck_assert(memcmp(talk->got.data, text, len) == 0);
}

static bool one_is_served(void)
{
	return served_count >= 1;
}

static bool two_are_served(void)
{
	return served_count >= 2;
}

static bool served_got_something(void)
{
	return served_count && served[0].got.len > 0;
}

static bool served_is_closed(void)
{
	return served[0].closed;
}

static bool served_is_drained(void)
{
	return served[0].drained;
}

static bool a_is_closed(void)
{
	return a.closed;
}

static bool both_are_closed(void)
{
	return client.closed && server.closed;
}

START_TEST(bytes_go_both_ways_and_the_end_comes_after_them)
{
	talk_open(&a, SUBJECT);
	talk_send(&a, "hello", 5);
	rig_run_until(served_got_something);
	assert_got(&served[0], "hello", 5);
	ck_assert_int_eq(a.drained, 1);
	talk_send(&served[0], "bye", 3);
	link_stream_finish(TAKE(served[0].stream), NULL);
	rig_run_until(a_is_closed);
	assert_got(&a, "bye", 3);
	ck_assert_int_eq(a.rc, 0);
	ck_assert_uint_eq(link_streams(client.link), 0);
	ck_assert_uint_eq(link_streams(server.link), 0);
}
END_TEST

START_TEST(the_other_side_learns_why)
{
	talk_open(&a, SUBJECT);
	rig_run_until(one_is_served);
	if (_i == 0) {
		link_stream_free(TAKE(served[0].stream), "the program\nhas ended \xff");
		rig_run_until(a_is_closed);
		ck_assert_int_eq(a.rc, -EREMOTEIO);
		ck_assert_str_eq(a.why.text, "the program?has ended ?");
	} else {
		link_stream_free(TAKE(a.stream), "the client has gone");
		rig_run_until(served_is_closed);
		ck_assert_int_eq(served[0].rc, -EREMOTEIO);
		ck_assert_str_eq(served[0].why.text, "the client has gone");
	}
}
END_TEST

START_TEST(a_refused_stream_does_not_disturb_the_others)
{
	talk_open(&a, "{\"refuse\":\"no such service\"}");
	talk_open(&b, SUBJECT);
	talk_send(&a, "lost", 4);
	talk_send(&b, "hello", 5);
	rig_run_until(a_is_closed);
	ck_assert_int_eq(a.rc, -EREMOTEIO);
	ck_assert_str_eq(a.why.text, "no such service");
	rig_run_until(served_got_something);
	assert_got(&served[0], "hello", 5);
}
END_TEST

START_TEST(a_stream_that_was_freed_at_once_is_never_opened)
{
	talk_open(&a, SUBJECT);
	talk_free(&a);
	talk_open(&b, SUBJECT);
	talk_send(&b, "x", 1);
	rig_run_until(served_got_something);
	ck_assert_uint_eq(served_count, 1);
}
END_TEST

static bool all_of_a_has_arrived(void)
{
	return served[0].got.len == LONG;
}

static bool second_got_something(void)
{
	return served_count > 1 && served[1].got.len > 0;
}

START_TEST(a_slow_reader_delays_its_own_stream_only)
{
	CLEANUP(freep) char *text = long_text(LONG);

	talk_open(&a, SUBJECT);
	talk_open(&b, SUBJECT);
	rig_run_until(two_are_served);
	link_stream_pause(served[0].stream, true);
	talk_send(&a, text, LONG);
	ck_assert_int_eq(link_stream_send(a.stream, "x", 1), -ENOBUFS);
	rig_run_for(30 * USEC_PER_SEC);
	ck_assert_uint_eq(link_stream_queued(a.stream), LONG - LINK_WINDOW);
	ck_assert_uint_eq(served[0].got.len, 0);
	ck_assert_int_eq(a.drained, 0);
	talk_send(&b, "hello", 5);
	rig_run_until(second_got_something);
	link_stream_pause(served[0].stream, false);
	rig_run_until(all_of_a_has_arrived);
	assert_got(&served[0], text, LONG);
	ck_assert_int_eq(a.drained, 1);
}
END_TEST

static size_t arrived_before;

static void note_the_short_one(enum rig_event event, struct talk *talk)
{
	if (event != RIG_READABLE || talk != &served[MANY])
		return;
	for (unsigned i = 0; i < MANY; i++)
		arrived_before += served[i].got.len;
}

static bool all_have_arrived(void)
{
	for (unsigned i = 0; i < MANY; i++) {
		if (served[i].got.len < LONG)
			return false;
	}
	return true;
}

START_TEST(long_transfers_do_not_delay_a_short_one)
{
	CLEANUP(freep) char *text = long_text(LONG);

	for (unsigned i = 0; i < MANY; i++) {
		talk_open(&many[i], SUBJECT);
		talk_send(&many[i], text, LONG);
	}
	talk_open(&a, SUBJECT);
	talk_send(&a, "short", 5);
	arrived_before = 0;
	rig_hook = note_the_short_one;
	rig_run_until(all_have_arrived);
	for (unsigned i = 0; i < MANY; i++)
		assert_got(&served[i], text, LONG);
	assert_got(&served[MANY], "short", 5);
	ck_assert_uint_lt(arrived_before, 2 * MANY * LINK_WINDOW);
}
END_TEST

/* Both have sent more than a window, and neither reads any more. */
START_TEST(a_stream_can_finish_while_the_other_side_sends)
{
	CLEANUP(freep) char *text = long_text(LONG);

	talk_open(&a, SUBJECT);
	rig_run_until(one_is_served);
	link_stream_pause(a.stream, true);
	talk_send(&a, text, LONG);
	talk_send(&served[0], text, LONG);
	link_stream_pause(served[0].stream, true);
	rig_run_for(USEC_PER_SEC);
	link_stream_finish(TAKE(a.stream), NULL);
	rig_run_until(served_is_drained);
	link_stream_pause(served[0].stream, false);
	rig_run_until(served_is_closed);
	ck_assert_int_eq(served[0].rc, 0);
	assert_got(&served[0], text, LONG);
	ck_assert_uint_eq(link_streams(client.link) + link_streams(server.link), 0);
}
END_TEST

START_TEST(streams_end_with_the_connection)
{
	talk_open(&a, SUBJECT);
	talk_open(&b, SUBJECT);
	rig_run_until(two_are_served);
	/* a has got everything, b has not */
	link_stream_pause(b.stream, true);
	talk_send(&served[0], "x", 1);
	talk_send(&served[1], "x", 1);
	link_stream_finish(TAKE(served[0].stream), NULL);
	link_stream_finish(TAKE(served[1].stream), NULL);
	rig_run_until(a_is_closed);
	ck_assert_int_eq(a.rc, 0);
	ck_assert_int_eq(b.closed, 0);
	talk_open(&a, SUBJECT);
	link_refuse(server.link, -EACCES, "deleted");
	rig_run_until(both_are_closed);
	ck_assert_int_eq(a.rc, -ECONNABORTED);
	ck_assert_str_eq(a.why.text, "deleted");
	ck_assert_int_eq(b.rc, -ECONNABORTED);
	ck_assert_int_eq(client.rc, -ECONNABORTED);
	ck_assert_int_eq(server.rc, -EACCES);
}
END_TEST

START_TEST(a_refused_hello_reaches_the_other_side)
{
	server.refuse_hello = _i == 0 ? "another collective" : NULL;
	client.refuse_hello = _i == 1 ? "another collective" : NULL;
	talk_open(&a, SUBJECT);
	rig_run_until(both_are_closed);
	ck_assert_str_eq(client.why.text, "another collective");
	ck_assert_str_eq(server.why.text, "another collective");
	ck_assert_str_eq(a.why.text, "another collective");
	ck_assert_uint_eq(served_count, 0);
}
END_TEST

static struct talk crowd[LINK_STREAMS_MAX];

static bool all_are_served(void)
{
	return served_count == LINK_STREAMS_MAX;
}

static bool one_more_is_served(void)
{
	return served_count == LINK_STREAMS_MAX + 1;
}

START_TEST(the_number_of_streams_is_limited)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	static const struct link_stream_ops none;
	struct link_stream *refused;
	struct err err = {""};

	for (unsigned i = 0; i < LINK_STREAMS_MAX; i++)
		talk_open(&crowd[i], SUBJECT);
	ck_assert_int_eq(link_open(&refused, client.link, subject, &none, NULL, &err), -ENOSPC);
	ck_assert_str_eq(err.text, "10240 requests to that member are already in progress");
	rig_run_until(all_are_served);
	/* the place is free when the other side knows */
	talk_free(&crowd[500]);
	ck_assert_int_eq(link_open(&refused, client.link, subject, &none, NULL, &err), -ENOSPC);
	rig_run_for(USEC_PER_SEC);
	talk_open(&crowd[500], SUBJECT);
	rig_run_until(one_more_is_served);
}
END_TEST

START_TEST(an_earlier_release_gets_no_more_streams_than_it_takes)
{
	server.before_0_7 = true;
	for (unsigned i = 0; i < 3 * LINK_STREAMS_DEFAULT; i++)
		talk_open(&crowd[i], SUBJECT);
	rig_run_for(USEC_PER_SEC);
	ck_assert_uint_eq(served_count, LINK_STREAMS_DEFAULT);
	ck_assert(!client.closed && !crowd[LINK_STREAMS_DEFAULT - 1].closed);
	ck_assert_str_eq(crowd[LINK_STREAMS_DEFAULT].why.text,
		"1024 requests to that member are already in progress");
}
END_TEST

/* ---- freeing in callbacks ---- */

enum victim { OWN_STREAM, OTHER_STREAM, ITS_LINK, VICTIMS };

static enum rig_event when;
static enum victim whom;
static bool at_server;
static unsigned freed;

static void free_victim(enum rig_event event, struct talk *talk)
{
	struct talk *other = at_server ? &served[talk == &served[0]] : talk == &a ? &b : &a;

	if (event != when || freed || (talk->end == &server) != at_server)
		return;
	freed++;
	if (whom == OWN_STREAM)
		talk_free(talk);
	else if (whom == OTHER_STREAM)
		talk_free(other);
	else if (at_server)
		end_free(&server);
	else
		a.stream = b.stream = NULL, end_free(&client);
}

/* Both streams have something to do in the same step of the loop. */
static void free_in_callbacks(void)
{
	CLEANUP(freep) char *text = long_text(LONG);

	freed = 0;
	rig_hook = free_victim;
	talk_open(&a, SUBJECT);
	talk_open(&b, SUBJECT);
	talk_send(&a, text, LINK_WINDOW);
	talk_send(&b, text, LINK_WINDOW);
	rig_run_for(USEC_PER_SEC);
	for (unsigned i = 0; i < served_count; i++) {
		if (served[i].stream)
			talk_send(&served[i], text, LINK_WINDOW);
	}
	rig_run_for(USEC_PER_SEC);
	if (at_server) {
		talk_free(&a);
		talk_free(&b);
	} else {
		talk_free(&served[0]);
		talk_free(&served[1]);
	}
	rig_run_for(USEC_PER_SEC);
	ck_assert_uint_eq(freed, 1);
}

START_TEST(anything_may_be_freed_in_any_callback)
{
	at_server = _i >= RIG_EVENTS * VICTIMS;
	when = (enum rig_event)(_i / VICTIMS % RIG_EVENTS);
	whom = (enum victim)(_i % VICTIMS);
	/* only the server is told that a stream was opened */
	if (when != RIG_OPEN || at_server)
		free_in_callbacks();
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("channel/link");
	TCase *t = tcase_create("link");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, bytes_go_both_ways_and_the_end_comes_after_them);
	tcase_add_loop_test(t, the_other_side_learns_why, 0, 2);
	tcase_add_test(t, a_refused_stream_does_not_disturb_the_others);
	tcase_add_test(t, a_stream_that_was_freed_at_once_is_never_opened);
	tcase_add_test(t, a_slow_reader_delays_its_own_stream_only);
	tcase_add_test(t, long_transfers_do_not_delay_a_short_one);
	tcase_add_test(t, a_stream_can_finish_while_the_other_side_sends);
	tcase_add_test(t, streams_end_with_the_connection);
	tcase_add_loop_test(t, a_refused_hello_reaches_the_other_side, 0, 2);
	tcase_add_test(t, the_number_of_streams_is_limited);
	tcase_add_test(t, an_earlier_release_gets_no_more_streams_than_it_takes);
	tcase_add_loop_test(t, anything_may_be_freed_in_any_callback, 0, 2 * RIG_EVENTS * VICTIMS);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
