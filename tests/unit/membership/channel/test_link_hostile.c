/* One end of the connection is a member that breaks the protocol, hangs or floods. */
#include "config.h"
#include "channel/link.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/unit/membership/channel/link_rig.h"

#define HELLO	"{\"name\":\"raw\"}"
#define SUBJECT "{}"

static struct talk a;

static void setup(void)
{
	rig_setup();
}

static void teardown(void)
{
	rig_teardown();
	buf_done(&a.got);
	a = (struct talk){0};
}

static void say(enum message_kind kind, uint32_t stream, const char *text)
{
	rig_send_raw(kind, stream, text, strlen(text));
}

static void say_hello(void)
{
	say(MESSAGE_HELLO, 0, HELLO);
}

static bool server_is_closed(void)
{
	return server.closed;
}

static bool client_is_closed(void)
{
	return client.closed;
}

static bool one_is_served(void)
{
	return served_count >= 1;
}

/* The reason in the last message that the link has sent. */
static char *last_reason(void)
{
	struct buf got = BUF_INIT(1 << 20);
	struct message m = {0};
	size_t at = 0;
	char *why;

	rig_read_raw(&got);
	while (message_get(got.data + at, got.len - at, &m, NULL) > 0)
		at += MESSAGE_HEADER + m.len;
	ck_assert_uint_eq(at, got.len);
	ck_assert_int_eq(m.kind, MESSAGE_END);
	ck_assert_uint_eq(m.stream, 0);
	why = message_reason(&m);
	buf_done(&got);
	return why;
}

static void ends_because(const char *part)
{
	CLEANUP(freep) char *why = NULL;

	rig_run_for(USEC_PER_MSEC);
	why = last_reason();
	ck_assert_msg(strstr(why, part), "'%s' instead of '%s'", why, part);
	close(raw);
	raw = -1;
	rig_run_until(server_is_closed);
	ck_assert_int_eq(server.rc, -EPROTO);
	ck_assert_str_eq(server.why.text, why);
}

static const struct {
	enum message_kind kind;
	uint32_t stream;
	const char *text;
	bool greeted;
	const char *part;
} cases[] = {
	{MESSAGE_DATA, 1, "x", false, "a hello must come first, and only once"},
	{MESSAGE_PING, 0, "", false, "a hello must come first, and only once"},
	{MESSAGE_HELLO, 0, HELLO, true, "a hello must come first, and only once"},
	{MESSAGE_KINDS, 0, "", true, "malformed message: kind 8, 0 bytes"},
	{0, 0, "", true, "malformed message: kind 0, 0 bytes"},
	{MESSAGE_OPEN, 0, SUBJECT, true, "stream 0 was opened after 0"},
	{MESSAGE_CREDIT, 1, "abcde", true, "a credit of 5 bytes"},
	{MESSAGE_CREDIT, 1, "\x01\x01\x01\x01", true, "a credit of 16843009 bytes exceeds"},
	{MESSAGE_OPEN, 1, SUBJECT, true, "stream 1 was opened after 1"},
};

START_TEST(a_violation_ends_the_connection_with_the_reason)
{
	rig_connect_raw(&server, false);
	if (cases[_i].greeted) {
		say_hello();
		if (cases[_i].stream) {
			say(MESSAGE_OPEN, 1, SUBJECT);
			rig_run_until(one_is_served);
		}
	}
	say(cases[_i].kind, cases[_i].stream, cases[_i].text);
	ends_because(cases[_i].part);
}
END_TEST

START_TEST(json_is_checked)
{
	char text[5000];

	memset(text, ' ', sizeof(text));
	rig_connect_raw(&server, false);
	if (_i < 2) {
		rig_send_raw(MESSAGE_HELLO, 0, text, _i ? 10 : sizeof(text));
		rig_run_for(USEC_PER_MSEC);
		ck_assert(server.link && !link_usable(server.link));
		return;
	}
	say_hello();
	rig_send_raw(MESSAGE_OPEN, 1, text, _i == 2 ? 10 : sizeof(text));
	rig_run_for(USEC_PER_MSEC);
	ck_assert(!link_usable(server.link));
	ck_assert_uint_eq(served_count, 0);
}
END_TEST

START_TEST(more_than_the_window_is_refused)
{
	static char piece[MESSAGE_BODY_MAX];

	rig_connect_raw(&server, false);
	say_hello();
	say(MESSAGE_OPEN, 1, SUBJECT);
	rig_run_until(one_is_served);
	link_stream_pause(served[0].stream, true);
	for (size_t i = 0; i < LINK_WINDOW; i += sizeof(piece)) {
		rig_send_raw(MESSAGE_DATA, 1, piece, sizeof(piece));
		rig_run_for(USEC_PER_MSEC);
	}
	ck_assert(link_usable(server.link));
	say(MESSAGE_DATA, 1, "x");
	ends_because("the peer exceeded the flow control window");
}
END_TEST

START_TEST(thousands_of_streams_are_refused)
{
	rig_connect_raw(&server, false);
	say_hello();
	for (uint32_t i = 1; i <= 2 * LINK_STREAMS_MAX; i++) {
		say(MESSAGE_OPEN, i, SUBJECT);
		if (i % 100 == 0)
			rig_run_for(USEC_PER_MSEC);
	}
	rig_run_for(USEC_PER_MSEC);
	ck_assert_uint_eq(served_count, 2 * LINK_STREAMS_MAX);
	say(MESSAGE_OPEN, 2 * LINK_STREAMS_MAX + 1, SUBJECT);
	ends_because("more than 10240 streams were opened");
	for (unsigned i = 0; i < served_count; i++)
		ck_assert_int_eq(served[i].closed, 1);
}
END_TEST

START_TEST(the_side_that_was_connected_to_opens_no_streams)
{
	CLEANUP(freep) char *why = NULL;

	rig_connect_raw(&client, true);
	say_hello();
	say(MESSAGE_OPEN, 1, SUBJECT);
	rig_run_for(USEC_PER_MSEC);
	why = last_reason();
	ck_assert_str_eq(why, "only the connecting side may open streams");
}
END_TEST

START_TEST(messages_about_a_stream_that_has_ended_are_ignored)
{
	rig_connect_raw(&server, false);
	say_hello();
	say(MESSAGE_OPEN, 1, SUBJECT);
	rig_run_until(one_is_served);
	talk_free(&served[0]);
	rig_run_for(USEC_PER_MSEC);
	say(MESSAGE_DATA, 1, "x");
	say(MESSAGE_CREDIT, 1, "xxxx");
	say(MESSAGE_END, 1, "");
	say(MESSAGE_OPEN, 2, SUBJECT);
	rig_run_for(USEC_PER_MSEC);
	ck_assert_uint_eq(served_count, 2);
	ck_assert(link_usable(server.link));
}
END_TEST

/* In the middle of a message, or while requests are open. */
START_TEST(one_that_hangs_is_dead_after_some_seconds)
{
	char header[MESSAGE_HEADER];
	usec_t start;

	rig_connect_raw(&client, true);
	talk_open(&a, SUBJECT);
	say_hello();
	message_header(header, MESSAGE_DATA, 1, 1000);
	ck_assert_int_eq(write(raw, header, (size_t)_i * sizeof(header)), _i * MESSAGE_HEADER);
	rig_run_for(USEC_PER_MSEC);
	start = loop_now(rig_loop);
	rig_run_until(client_is_closed);
	ck_assert_int_le(loop_now(rig_loop) - start, LINK_SILENCE + 2 * USEC_PER_SEC);
	ck_assert_int_ge(loop_now(rig_loop) - start, LINK_SILENCE - USEC_PER_SEC);
	ck_assert_int_eq(a.rc, -ETIMEDOUT);
	ck_assert_str_eq(a.why.text, "the peer stopped responding");
}
END_TEST

START_TEST(one_that_asks_and_never_reads_takes_no_memory)
{
	static char piece[LINK_WINDOW];
	char pings[1000 * MESSAGE_HEADER];
	unsigned rounds = 0;

	for (size_t i = 0; i < sizeof(pings); i += MESSAGE_HEADER)
		message_header(pings + i, MESSAGE_PING, 0, 0);
	rig_connect_raw(&server, false);
	say_hello();
	for (uint32_t i = 1; i <= 20; i++)
		say(MESSAGE_OPEN, i, SUBJECT);
	rig_run_for(USEC_PER_MSEC);
	for (unsigned i = 0; i < served_count; i++)
		talk_send(&served[i], piece, sizeof(piece));
	/* it lives as long as it says something, and has not even room for the pongs */
	for (; rounds < 100; rounds++) {
		ck_assert_int_eq(write(raw, pings, sizeof(pings)), sizeof(pings));
		rig_run_for(USEC_PER_SEC);
	}
	ck_assert_int_eq(server.closed, 0);
	rig_run_until(server_is_closed);
	ck_assert_int_eq(server.rc, -ETIMEDOUT);
}
END_TEST

/* As this process sees it when it was stopped for a minute: nothing has arrived, but no ping was sent either. */
START_TEST(a_connection_that_was_silent_is_not_used_for_new_streams)
{
	rig_connect_raw(&client, true);
	say_hello();
	rig_run_for(USEC_PER_SEC);
	ck_assert(link_usable(client.link));
	rig_run_for(3 * USEC_PER_SEC);
	ck_assert(!link_usable(client.link));
	ck_assert_int_eq(client.closed, 0);
	say(MESSAGE_PONG, 0, "");
	rig_run_for(USEC_PER_MSEC);
	ck_assert(link_usable(client.link));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("channel/hostile");
	TCase *t = tcase_create("hostile");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(
		t, a_violation_ends_the_connection_with_the_reason, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(t, json_is_checked, 0, 4);
	tcase_add_test(t, more_than_the_window_is_refused);
	tcase_add_test(t, thousands_of_streams_are_refused);
	tcase_add_test(t, the_side_that_was_connected_to_opens_no_streams);
	tcase_add_test(t, messages_about_a_stream_that_has_ended_are_ignored);
	tcase_add_loop_test(t, one_that_hangs_is_dead_after_some_seconds, 0, 2);
	tcase_add_test(t, one_that_asks_and_never_reads_takes_no_memory);
	tcase_add_test(t, a_connection_that_was_silent_is_not_used_for_new_streams);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
