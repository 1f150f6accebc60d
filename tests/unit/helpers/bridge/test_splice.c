/*
 * The limits of remote commands. The clients are pairs of sockets with invented addresses.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/access/api/api_client.h"
#include "tests/unit/lib/io/io_cert.h"
#include "wire/frame.h"

#define CLIENTS_MAX 1100
#define PASSED	    "{\"authpassed\":1}"
#define REFUSED	    "{\"authpassed\":0}"

struct party {
	int fd; /* of a client that says nothing */
	struct stream *stream;
	char last[64]; /* frame */
	bool ended;
	bool dismissed; /* the empty frame has arrived */
};

static const struct stream_limits limits = {.receive = 4096, .send = 4096};
static struct bridge bridge;
static struct conf *conf;
static struct net_listener *confluent;
static char *folder, *certificate, *key;
static struct party clients[CLIENTS_MAX], sessions[CLIENTS_MAX];
static size_t n_clients, n_sessions;
static const char *peer; /* NULL: the real one */

int __real_getpeername(int fd, struct sockaddr *ret, socklen_t *len);
int __wrap_getpeername(int fd, struct sockaddr *ret, socklen_t *len);

int __wrap_getpeername(int fd, struct sockaddr *ret, socklen_t *len)
{
	struct sockaddr_in6 address = {.sin6_family = AF_INET6};

	if (!peer)
		return __real_getpeername(fd, ret, len);
	ck_assert_int_eq(inet_pton(AF_INET6, peer, &address.sin6_addr), 1);
	memcpy(ret, &address, *len = sizeof(address));
	return 0;
}

static void say(struct party *p, const char *text)
{
	CLEANUP(buf_done) struct buf frame = BUF_INIT(256);

	*p->last = '\0';
	ck_assert_int_eq(frame_put(&frame, FRAME_JSON, text, strlen(text)), 0);
	ck_assert_int_eq(stream_send(p->stream, frame.data, frame.len), 0);
}

static void on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct party *p = arg;

	p->ended = true;
	stream_free(TAKE(p->stream));
}

static void on_readable(struct buf *received, void *arg)
{
	struct party *p = arg;
	struct frame frame;

	while (frame_get(received, 256, &frame, NULL) > 0) {
		snprintf(p->last, sizeof(p->last), "%.*s", (int)frame.len, frame.body);
		frame_drop(received, &frame);
	}
}

static void session_on_readable(struct buf *received, void *arg)
{
	struct party *p = arg;

	on_readable(received, p);
	p->dismissed = frame_get(received, 256, &(struct frame){0}, NULL) == -ESHUTDOWN;
	if (*p->last && !p->dismissed)
		say(p, text_eq(p->last, "right") ? PASSED : REFUSED);
}

static void confluent_on_accept(int fd, const char *who UNUSED, void *arg UNUSED)
{
	static const struct stream_ops ops = {.readable = session_on_readable, .closed = on_closed};
	struct party *p = &sessions[n_sessions++];
	struct tls *tls;

	ck_assert_int_eq(tls_new_remote(&tls, certificate, key, NULL), 0);
	ck_assert_int_eq(stream_new(&p->stream, bridge.loop, fd, tls, &limits, &ops, p, NULL), 0);
}

static void set_up(void)
{
	struct test_cert cert;
	struct rlimit files;

	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
	files.rlim_cur = files.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &files);
	n_clients = n_sessions = 0;
	folder = test_folder_new();
	certificate = file_join(folder, "srvcert.pem");
	key = file_join(folder, "privkey.pem");
	test_cert_make(&cert, "confluent", NULL);
	ck_assert_int_eq(file_replace_unsynced(certificate, cert.certificate,
				 strlen(cert.certificate), 0600, NULL),
		0);
	ck_assert_int_eq(file_replace_unsynced(key, cert.key, strlen(cert.key), 0600, NULL), 0);
	test_cert_done(&cert);
	conf = conf_new();
	bridge = (struct bridge){.conf = conf};
	list_init(&bridge.splices);
	ck_assert_int_eq(loop_new(&bridge.loop, NULL), 0);
	ck_assert_int_eq(net_listen_tcp(&confluent, bridge.loop, "127.0.0.1", 0,
				 confluent_on_accept, NULL, NULL),
		0);
	conf->hardware.port = net_listener_port(confluent);
	free(conf->hardware.folder);
	conf->hardware.folder = xstrdup(folder);
}

static void tear_down(void)
{
	splices_free(&bridge);
	for (size_t i = 0; i < n_clients; i++) {
		stream_free(clients[i].stream);
		closep(&clients[i].fd);
	}
	for (size_t i = 0; i < n_sessions; i++)
		stream_free(TAKE(sessions[i].stream));
	net_listener_free(confluent);
	loop_free(bridge.loop);
	conf_free(conf);
	free(certificate);
	free(key);
	test_folder_remove(folder);
}

static struct party *arrive(const char *address)
{
	struct party *p = &clients[n_clients++];
	int pair[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	*p = (struct party){.fd = pair[0]};
	peer = address;
	splice_remote(&bridge, pair[1]);
	peer = NULL;
	return p;
}

static bool was_closed(const struct party *p)
{
	return recv(p->fd, &(char){0}, 1, 0) == 0;
}

static bool is_answered(void *arg)
{
	const struct party *p = arg;

	return *p->last || p->ended;
}

static const char *ask(struct party *p, const char *text)
{
	ck_assert(!p->ended);
	say(p, text);
	loop_until(bridge.loop, is_answered, p, "an answer");
	return p->last;
}

static struct party *begin(struct party *p)
{
	static const struct stream_ops ops = {.readable = on_readable, .closed = on_closed};
	struct tls *tls;

	ck_assert_int_eq(tls_new_remote(&tls, NULL, NULL, NULL), 0);
	ck_assert_int_eq(
		stream_new(&p->stream, bridge.loop, p->fd, tls, &limits, &ops, p, NULL), 0);
	p->fd = -1;
	return p;
}

static struct party *log_in(const char *address)
{
	struct party *p = begin(arrive(address));

	ck_assert_str_eq(ask(p, "right"), PASSED);
	return p;
}

static void stop(void *arg)
{
	loop_stop(arg);
}

static void pass(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(bridge.loop, "test", stop, bridge.loop);

	loop_timer_after(timer, time);
	test_clock_leaps = true;
	ck_assert_int_eq(loop_run(bridge.loop, NULL), 0);
	test_clock_leaps = false;
	loop_timer_free(timer);
}

START_TEST(only_a_login_ends_the_deadline)
{
	struct party *console = log_in("::1"), *silent = arrive("::1"),
		     *wrong = begin(arrive("::1"));

	pass(59 * USEC_PER_SEC);
	ck_assert_str_eq(ask(wrong, PASSED), REFUSED);
	ck_assert(!was_closed(silent));
	pass(2 * USEC_PER_SEC);
	ck_assert(was_closed(silent) && wrong->ended);
	pass(600 * USEC_PER_SEC);
	ck_assert_str_eq(ask(console, "right"), PASSED);
}
END_TEST

static const char *const neighbours[][2] = {
	{"::ffff:192.0.2.1", "::ffff:192.0.2.2"}, {"2001:db8::1", "2001:db8::2"}};

START_TEST(a_crowd_costs_only_its_address)
{
	struct party *console = log_in(neighbours[_i][0]), *other = arrive(neighbours[_i][1]);

	for (unsigned i = 0; i < 600; i++)
		ck_assert(was_closed(arrive(neighbours[_i][0])) == (i >= 128));
	ck_assert_str_eq(ask(console, "right"), PASSED);
	ck_assert_str_eq(ask(begin(other), "right"), PASSED);
	log_in(neighbours[_i][1]);
}
END_TEST

static const struct {
	bool networks;
	unsigned limit;
} crowds[] = {{false, 256}, {true, 1024}};

START_TEST(many_addresses_replace_only_those_who_wait)
{
	struct party *console = log_in("2001:db8::1"), *other = arrive("2001:db9::1"),
		     *first = other + 1;

	for (unsigned i = 1; i <= crowds[_i].limit + 1; i++) {
		CLEANUP(freep)
		char *address = xasprintf("2001:db8:%x::%x", crowds[_i].networks ? i : 0, i);

		ck_assert(i == 1 || !was_closed(first));
		ck_assert(!was_closed(arrive(address)));
	}
	ck_assert(was_closed(first) && !was_closed(first + 1));
	ck_assert(was_closed(other) == crowds[_i].networks);
	ck_assert_str_eq(ask(console, "right"), PASSED);
	log_in("2001:db8::2");
}
END_TEST

START_TEST(no_session_is_ended_for_a_newcomer)
{
	for (unsigned i = 0; i < 512; i++)
		log_in("2001:db8::1");
	ck_assert(was_closed(arrive("2001:db8::1")));
	log_in("2001:db8::2");
	for (unsigned i = 0; i < 512; i++)
		ck_assert_str_eq(ask(&clients[i], "right"), PASSED);
}
END_TEST

static bool has_ended(void *arg)
{
	const struct party *p = arg;

	return p->ended;
}

START_TEST(confluent_is_told_that_a_session_has_ended)
{
	struct party *console = log_in("::1");

	if (_i)
		splices_free(&bridge);
	else
		stream_free(TAKE(console->stream));
	loop_until(bridge.loop, has_ended, sessions, "the end");
	ck_assert(sessions->dismissed);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("bridge: remote commands");
	TCase *t = tcase_create("limits");

	tcase_set_timeout(t, 120);
	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, only_a_login_ends_the_deadline);
	tcase_add_loop_test(t, a_crowd_costs_only_its_address, 0, ARRAY_SIZE(neighbours));
	tcase_add_loop_test(t, many_addresses_replace_only_those_who_wait, 0, ARRAY_SIZE(crowds));
	tcase_add_test(t, no_session_is_ended_for_a_newcomer);
	tcase_add_loop_test(t, confluent_is_told_that_a_session_has_ended, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
