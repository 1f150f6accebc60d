/*
 * Both ends of the proxies are in this process, and so is the socket server that they lead to. The channel is replaced: the
 * test has its own channel_open(), which opens streams on a connection between two links.
 */
#include "config.h"
#include "remote/proxy.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "io/stream.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"
#include "tests/unit/access/api/api_fixture.h"
#include "wire/frame.h"

#define UNREACHABLE(why) "Collective member mgt2 is unreachable (" why ")"

static struct {
	struct proxies *proxies;
	struct link *links[2]; /* that of mgt1, which opens streams, and that of mgt2 */
	const char *refusal;   /* channel_open() fails with it */
	/* What the member sends instead of serving the client. */
	const char *raw;
	size_t raw_len;
} test;

int channel_open(struct link_stream **ret, struct channel *channel UNUSED, const char *member,
	const json *subject, const struct link_stream_ops *ops, void *arg, struct err *err)
{
	ck_assert_str_eq(member, "mgt2");
	if (test.refusal)
		return err_set(err, -EHOSTUNREACH, "%s", test.refusal);
	return link_open(ret, test.links[0], subject, ops, arg, err);
}

static int on_hello(const json *hello UNUSED, struct err *err UNUSED, void *arg UNUSED)
{
	return 0;
}

static void on_raw_readable(struct buf *received, void *arg UNUSED)
{
	buf_reset(received);
}

static void on_raw_closed(int rc UNUSED, const char *why UNUSED, void *arg UNUSED)
{
}

static int on_open(
	struct link_stream *stream, const json *subject, struct err *err, void *arg UNUSED)
{
	static const struct link_stream_ops raw = {
		.readable = on_raw_readable, .closed = on_raw_closed};

	if (!test.raw)
		return proxies_accept(test.proxies, stream, "mgt1", subject, err);
	link_stream_take(stream, &raw, NULL);
	return link_stream_send(stream, test.raw, test.raw_len);
}

static void on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	link_free(TAKE(test.links[(size_t)arg]));
}

static void connect_links(void)
{
	static const struct link_ops ops = {on_hello, on_open, on_closed};
	static const struct stream_limits limits = {.receive = 65536, .send = 262144};
	static const struct stream_ops none = {0};
	CLEANUP(json_freep) json *hello = json_new_object();
	int ends[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	json_set_number(hello, "streams", LINK_STREAMS_MAX);
	for (size_t i = 0; i < 2; i++) {
		struct stream *stream;

		ck_assert_int_eq(
			stream_new(&stream, api.loop, ends[i], NULL, &limits, &none, NULL, NULL),
			0);
		test.links[i] = link_new(api.loop, &ops, (void *)i);
		link_connect(test.links[i], stream, hello);
	}
}

/* access: of the clients on mgt1. */
static void start(enum api_access access)
{
	const struct api_options options = {
		.authorize = api_authorize, .connections = 4 * API_CONNECTIONS_MAX};
	struct proxies_config config = {.name = "mgt1"};

	api_start(&options, NULL);
	api.access = access;
	memset(&test, 0, sizeof(test));
	config.loop = api.loop;
	config.api = api.server;
	test.proxies = proxies_new(&config);
	connect_links();
}

static void stop(void)
{
	proxies_free(test.proxies);
	for (size_t i = 0; i < 2; i++)
		link_free(test.links[i]);
	api_stop();
}

static void client_start(struct client *c, const char *member)
{
	int ends[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	*c = (struct client){.loop = api.loop, .fd = ends[0], .in = BUF_INIT((size_t)64 << 20)};
	proxies_connect(test.proxies, ends[1], member);
}

START_TEST(a_client_speaks_with_the_agent_of_the_member)
{
	struct client c;

	start(API_FULL);
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send(&c, "{\"operation\":\"update\",\"path\":\"/nodes/n1\",\"parameters\":{}}");
	client_expect(&c, "{\"operation\":\"update\",\"path\":\"/nodes/n1\",\"parameters\":0}");
	client_expect(&c, DONE);
	client_send(&c, SHOW);
	client_expect(&c, "{\"collective\":{\"leader\":\"mgt1\"}}");
	client_close(&c);
	stop();
}
END_TEST

START_TEST(a_long_answer_arrives_whole_at_a_slow_reader)
{
	struct client c;

	start(API_FULL);
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send(&c, "{\"collective\":{\"operation\":\"stream\"}}");
	loop_turns(api.loop, 50);
	ck_assert_int_lt(api.streamed, STREAM_FRAMES);
	for (int i = 0; i < STREAM_FRAMES; i++) {
		char *frame = client_receive(&c), begin[48];

		snprintf(begin, sizeof(begin), "{\"collective\":{\"n\":%d,", i);
		ck_assert_msg(strncmp(frame, begin, strlen(begin)) == 0, "%.60s", frame);
		free(frame);
	}
	client_expect_closed(&c);
	client_close(&c);
	stop();
}
END_TEST

START_TEST(a_reader_stays_a_reader)
{
	struct client c;

	start(API_READ);
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send(&c, GET("/nodes/"));
	client_expect(&c, "{\"operation\":\"retrieve\",\"path\":\"/nodes/\",\"parameters\":0}");
	client_expect(&c, DONE);
	/* what this process may do at the server itself does not count */
	api.access = API_FULL;
	client_send(&c, "{\"operation\":\"update\",\"path\":\"/nodes/n1\",\"parameters\":{}}");
	client_expect(&c, ERROR("403", "Forbidden"));
	client_expect(&c, DONE);
	client_close(&c);
	stop();
}
END_TEST

START_TEST(others_have_no_access)
{
	struct client c;

	start(API_NONE);
	test.refusal = "nobody may ask for a connection";
	client_start(&c, "mgt2");
	client_expect_greeting(&c, false);
	client_close(&c);
	stop();
}
END_TEST

START_TEST(the_own_member_answers_without_the_channel)
{
	struct client c;

	start(API_FULL);
	test.refusal = "nobody may ask for a connection";
	client_start(&c, "mgt1");
	client_expect_greeting(&c, true);
	client_send(&c, GET("/version"));
	client_expect(&c, OUR_VERSION);
	client_close(&c);
	stop();
}
END_TEST

START_TEST(a_member_that_cant_be_reached_is_an_error_for_each_request)
{
	struct client c;

	start(API_FULL);
	test.refusal = "it sleeps";
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	for (int i = 0; i < 2; i++) {
		client_send(&c, GET("/discovery/"));
		client_expect(&c, ERROR("503", UNREACHABLE("it sleeps")));
		client_expect(&c, DONE);
	}
	client_send(&c, SHOW);
	client_expect(&c, "{\"collective\":{\"error\":\"" UNREACHABLE("it sleeps") "\"}}");
	client_close(&c);
	stop();
}
END_TEST

START_TEST(a_connection_that_ends_before_the_greeting_is_such_an_error)
{
	struct client c;

	start(API_FULL);
	client_start(&c, "mgt2");
	link_fail(test.links[0], -ETIMEDOUT, "it did not answer in time");
	client_expect_greeting(&c, true);
	client_send(&c, GET("/discovery/"));
	client_expect(&c, ERROR("503", UNREACHABLE("it did not answer in time")));
	client_close(&c);
	stop();
}
END_TEST

START_TEST(a_member_that_is_lost_is_the_last_answer)
{
	struct client c;

	start(API_FULL);
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send(&c, "{\"collective\":{\"operation\":\"wait\"}}");
	loop_until(api.loop, api_has_pending, NULL, "the request");
	link_fail(test.links[0], -ETIMEDOUT, "it does not answer any more");
	client_expect(&c, ERROR("503", UNREACHABLE("it does not answer any more")));
	client_expect(&c, DONE);
	client_expect_closed(&c);
	client_close(&c);
	loop_until(api.loop, api_was_cancelled, NULL, "the request to be cancelled");
	stop();
}
END_TEST

START_TEST(a_file_is_refused)
{
	/* the descriptor itself does not matter */
	static const char file[] = "\2\0\0\x10"
				   "{\"filename\":\"x\"}";
	struct client c;

	start(API_FULL);
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send_bytes(&c, file, 4);
	client_send_bytes(&c, file + 4, sizeof(file) - 5);
	client_send(
		&c, "{\"operation\":\"create\",\"path\":\"/nodes/n1/media\",\"parameters\":{}}");
	client_expect(&c,
		ERROR("501", "a file can't be passed through the socket of another member: run the "
			     "command without 'collective on', or on that member's server"));
	client_expect(&c, DONE);
	client_expect_closed(&c);
	ck_assert_int_eq(api.started, 0);
	client_close(&c);
	stop();
}
END_TEST

#define GREETING                                                                                   \
	"\0\0\0\x12"                                                                               \
	"Confluent -- v4 --"                                                                       \
	"\1\0\0\x10"                                                                               \
	"{\"authpassed\":1}"
#define BYTES(text) text, sizeof(text) - 1

static const struct {
	const char *bytes;
	size_t len;
	bool told;
} losses[] = {
	{BYTES(GREETING), true},
	{BYTES(GREETING "\1\0\0\x0d"
			"{\"started\":1}"),
		true},
	{BYTES(GREETING "\1\0"), false},
	{BYTES(GREETING "\1\0\0\x0d"
			"{\"star"),
		false},
	{BYTES(GREETING "\1\0\0\x0d"
			"{\"started\":1}"
			"\0\0\0\2"
			"ok"),
		false},
};

static bool has_bytes(void *arg)
{
	struct client *c = arg;
	char all[256];

	return recv(c->fd, all, sizeof(all), MSG_PEEK) == (ssize_t)test.raw_len;
}

/* Reads everything up to the end of the connection into c->in. */
static bool has_ended(void *arg)
{
	struct client *c = arg;
	ssize_t n = recv(c->fd, buf_reserve(&c->in, 512), 512, 0);

	c->in.len += n > 0 ? (size_t)n : 0;
	return n == 0;
}

START_TEST(a_loss_is_told_only_where_it_can_be_understood)
{
	struct client c;

	start(API_FULL);
	test.raw = losses[_i].bytes;
	test.raw_len = losses[_i].len;
	client_start(&c, "mgt2");
	loop_until(api.loop, has_bytes, &c, "what the member has sent");
	link_fail(test.links[0], -ETIMEDOUT, "gone");
	loop_until(api.loop, has_ended, &c, "the end of the connection");
	ck_assert_int_eq(memcmp(c.in.data, test.raw, test.raw_len), 0);
	ck_assert_int_eq(c.in.len > test.raw_len, losses[_i].told);
	client_close(&c);
	stop();
}
END_TEST

#define SHARE (API_CONNECTIONS_MAX / 4)

START_TEST(readers_leave_room_for_root)
{
	static struct client clients[SHARE + 1];
	const struct rlimit files = {5 * SHARE, 5 * SHARE};
	struct client c;

	if (suite_skips(setrlimit(RLIMIT_NOFILE, &files) < 0, "it needs 5,120 descriptors"))
		return;
	start(API_READ);
	for (size_t i = 0; i < ARRAY_SIZE(clients); i++)
		client_start(&clients[i], "mgt2");
	client_expect_greeting(&clients[SHARE - 1], true);
	client_send(&clients[SHARE - 1], GET("/version"));
	client_expect(&clients[SHARE - 1], OUR_VERSION);
	client_expect_greeting(&clients[SHARE], true);
	client_send(&clients[SHARE], GET("/version"));
	client_expect(&clients[SHARE],
		ERROR("503", "too many connections to other members are open, try again"));
	api.access = API_FULL;
	client_start(&c, "mgt2");
	client_expect_greeting(&c, true);
	client_send(&c, GET("/version"));
	client_expect(&c, OUR_VERSION);
	client_close(&c);
	for (size_t i = 0; i < ARRAY_SIZE(clients); i++)
		client_close(&clients[i]);
	stop();
}
END_TEST

static const struct {
	const char *subject, *why;
} subjects[] = {
	{"{\"client\":\"uid 0\",\"uid\":0}", "'change' is missing"},
	{"{\"client\":\"uid 0\",\"uid\":0,\"change\":1}", "'change': expected true or false"},
	{"{\"client\":\"uid 0\",\"change\":true}", "'uid' is missing"},
	{"{\"uid\":0,\"change\":true}", "'client' is missing"},
};

START_TEST(a_stream_that_does_not_tell_who_asks_is_refused)
{
	CLEANUP(json_freep) json *subject = NULL;
	struct err err = {""};

	start(API_FULL);
	ck_assert_int_eq(
		json_parse(subjects[_i].subject, strlen(subjects[_i].subject), &subject, &err), 0);
	ck_assert_int_lt(proxies_accept(test.proxies, NULL, "mgt1", subject, &err), 0);
	ck_assert_msg(strstr(err.text, subjects[_i].why), "%s", err.text);
	stop();
}
END_TEST

START_TEST(a_client_is_named_with_the_way_it_came)
{
	static const char *const names[][2] = {
		{"uid 0 pid 7", "uid 0 pid 7 on mgt1"},
		{"uid 0 pid 7 on mgt3", "uid 0 pid 7 on mgt3 through mgt1"},
		{"\x1b[2J", "?[2J on mgt1"},
	};
	char name[SUBJECT_CLIENT_MAX];
	bool may_change;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(json_freep) json *subject = subject_new(SERVICE_AGENT, names[i][0], i);

		ck_assert_int_eq(subject_client(subject, "mgt1", name, &may_change, NULL), 0);
		ck_assert_str_eq(name, names[i][1]);
		ck_assert_int_eq(may_change, i > 0);
	}
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("proxy");
	TCase *t = tcase_create("proxy");

	tcase_add_test(t, a_client_speaks_with_the_agent_of_the_member);
	tcase_add_test(t, a_long_answer_arrives_whole_at_a_slow_reader);
	tcase_add_test(t, a_reader_stays_a_reader);
	tcase_add_test(t, others_have_no_access);
	tcase_add_test(t, the_own_member_answers_without_the_channel);
	tcase_add_test(t, a_member_that_cant_be_reached_is_an_error_for_each_request);
	tcase_add_test(t, a_connection_that_ends_before_the_greeting_is_such_an_error);
	tcase_add_test(t, a_member_that_is_lost_is_the_last_answer);
	tcase_add_test(t, a_file_is_refused);
	tcase_add_loop_test(
		t, a_loss_is_told_only_where_it_can_be_understood, 0, ARRAY_SIZE(losses));
	tcase_add_test(t, readers_leave_room_for_root);
	tcase_add_loop_test(
		t, a_stream_that_does_not_tell_who_asks_is_refused, 0, ARRAY_SIZE(subjects));
	tcase_add_test(t, a_client_is_named_with_the_way_it_came);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
