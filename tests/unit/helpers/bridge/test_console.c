/*
 * A console whose pipe ends. The test is confluent, the agent and the manager.
 */
#include "config.h"
#include "bridge/console.h"

#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"
#include "wire/frame.h"

#define ADDRESS	   "127.0.0.1"
#define TARGET	   "{\"op\":\"member\",\"name\":\"mgt2\"}"
#define REQUEST	   TARGET "{\"proxyconsole\":{\"node\":\"n2\",\"width\":80}}"
#define STARTED	   "{\"started\":1}"
#define STOP	   "{\"operation\":\"stop\"}"
#define CONNECTING "{\"connectstate\":\"connecting\"}"
#define CONNECTED  "{\"connectstate\":\"connected\"}"
#define ADVICE	   "\033[1;1H[The console.method attribute for this node is not configured,"

struct party {
	struct stream *stream;
	char bodies[256]; /* of the frames that it has received */
	size_t awaited;
};

static struct loop *loop;
static struct net_listener *agent;
static struct console *console;
static struct party confluent, manager;
static bool configured;

static void on_readable(struct buf *received, void *arg)
{
	struct party *p = arg;
	struct frame frame;

	while (frame_get(received, sizeof(p->bodies) - strlen(p->bodies) - 1, &frame, NULL) > 0) {
		strncat(p->bodies, frame.body, frame.len);
		frame_drop(received, &frame);
	}
}

static void on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct party *p = arg;

	stream_free(TAKE(p->stream));
}

/* Returns the console's end. */
static struct stream *connect_party(struct party *p)
{
	static const struct stream_limits limits = {.receive = 4096, .send = 4096};
	static const struct stream_ops ops = {.readable = on_readable, .closed = on_closed};
	struct stream *end;
	int pair[2];

	*p->bodies = '\0';
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	ck_assert_int_eq(stream_new(&p->stream, loop, pair[0], NULL, &limits, &ops, p, NULL), 0);
	ck_assert_int_eq(stream_new(&end, loop, pair[1], NULL, &limits, &ops, NULL, NULL), 0);
	return end;
}

static void say(struct party *p, const char *text)
{
	CLEANUP(buf_done) struct buf frame = BUF_INIT(256);
	enum frame_type type = *text == '{' ? FRAME_JSON : FRAME_TEXT;

	ck_assert_int_eq(frame_put(&frame, type, text, strlen(text)), 0);
	ck_assert_int_eq(stream_send(p->stream, frame.data, frame.len), 0);
}

static bool has_received(void *arg)
{
	const struct party *p = arg;

	return strlen(p->bodies) >= p->awaited;
}

static void expect(struct party *p, const char *bodies)
{
	p->awaited = strlen(bodies);
	loop_until(loop, has_received, p, bodies);
	ck_assert_str_eq(p->bodies, bodies);
	*p->bodies = '\0';
}

static void on_accept(int fd, const char *peer, void *arg UNUSED)
{
	struct stream *pipe = connect_party(&manager);

	ck_assert(!console_resume(console, ADDRESS ":1", ADDRESS, pipe));
	ck_assert(!console_resume(console, peer, "127.0.0.2", pipe));
	ck_assert(console_resume(console, peer, ADDRESS, pipe));
	close(fd);
}

static bool has_method(const char *node, void *arg UNUSED)
{
	ck_assert_str_eq(node, "n2");
	return configured;
}

static void on_ended(void *arg UNUSED)
{
	ck_assert_ptr_nonnull(console);
	console_free(TAKE(console));
}

static bool has_ended(void *arg UNUSED)
{
	return !console;
}

static void set_up(void)
{
	CLEANUP(json_freep) json *request = json_new_object();
	struct console_config config = {.member = "mgt2",
		.address = ADDRESS,
		.request = request,
		.has_method = has_method,
		.ended = on_ended};

	json_set_str(request, "node", "n2");
	json_set_number(request, "width", 80);
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	ck_assert_int_eq(net_listen_tcp(&agent, loop, ADDRESS, 0, on_accept, NULL, NULL), 0);
	config.loop = loop;
	config.port = net_listener_port(agent);
	console = console_new(&config, connect_party(&confluent), connect_party(&manager));
	expect(&manager, REQUEST);
	say(&manager, STARTED);
	expect(&confluent, STARTED);
}

static void tear_down(void)
{
	console_free(TAKE(console));
	stream_free(TAKE(confluent.stream));
	stream_free(TAKE(manager.stream));
	net_listener_free(agent);
	loop_free(loop);
}

static void lose_pipe(void)
{
	stream_send_now(manager.stream);
	stream_free(TAKE(manager.stream));
}

START_TEST(broken_frames_and_failed_attempts_do_not_reach_confluent)
{
	static const char *const broken[] = {"\0\0\0\7ab", "\377\0\0\2ab", "\0\0\0\0ab"};

	ck_assert_int_eq(stream_send(manager.stream, broken[_i], 6), 0);
	lose_pipe();
	expect(&manager, REQUEST);
	say(&manager, "{\"errorcode\":404}");
	lose_pipe();
	expect(&manager, REQUEST);
	say(&manager, STARTED);
	say(&manager, "login:");
	expect(&confluent, CONNECTING CONNECTED "login:");
}
END_TEST

START_TEST(an_interruption_keeps_the_size_but_no_keys)
{
	lose_pipe();
	expect(&confluent, CONNECTING);
	say(&confluent, "reboot\r");
	say(&confluent, "{\"operation\":\"resize\",\"width\":132,\"height\":50}");
	expect(&manager, TARGET "{\"proxyconsole\":{\"node\":\"n2\",\"width\":132,\"height\":50}}");
	say(&confluent, "ls");
	expect(&manager, "ls");
}
END_TEST

START_TEST(only_the_user_of_a_node_without_a_method_is_advised_to_set_one)
{
	configured = _i;
	say(&manager, ADVICE);
	say(&manager, CONNECTED);
	expect(&confluent, configured ? CONNECTED : ADVICE CONNECTED);
}
END_TEST

START_TEST(the_advice_is_output_of_the_node_only_while_it_is_connected)
{
	configured = true;
	say(&manager, CONNECTED);
	say(&manager, ADVICE);
	expect(&confluent, CONNECTED ADVICE);
	lose_pipe();
	expect(&manager, REQUEST);
	say(&manager, STARTED);
	say(&manager, ADVICE);
	say(&manager, "login:");
	expect(&confluent, CONNECTING CONNECTED "login:");
}
END_TEST

START_TEST(confluent_ends_the_console)
{
	bool interrupted = _i & 1, orderly = _i & 2;

	if (interrupted) {
		lose_pipe();
		expect(&confluent, CONNECTING);
	}
	if (orderly)
		say(&confluent, STOP);
	else
		stream_free(TAKE(confluent.stream));
	loop_until(loop, has_ended, NULL, "the end");
	ck_assert_str_eq(manager.bodies, orderly && !interrupted ? STOP : "");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("bridge: consoles");
	TCase *t = tcase_create("interruptions");

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, broken_frames_and_failed_attempts_do_not_reach_confluent, 0, 3);
	tcase_add_test(t, an_interruption_keeps_the_size_but_no_keys);
	tcase_add_loop_test(
		t, only_the_user_of_a_node_without_a_method_is_advised_to_set_one, 0, 2);
	tcase_add_test(t, the_advice_is_output_of_the_node_only_while_it_is_connected);
	tcase_add_loop_test(t, confluent_ends_the_console, 0, 4);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
