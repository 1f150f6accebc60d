#include "config.h"
#include "io/httpd.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "io/net.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define GET "GET /a?b HTTP/1.1\r\nHost: x\r\n\r\n"

static struct loop *loop;
static struct httpd *httpd;
static struct buf received = BUF_INIT(2 * HTTPD_ANSWER_MAX);
static char where[32];
static int port, calls;

static int on_request(const char *path, struct httpd_answer *answer, void *arg UNUSED)
{
	calls++;
	if (text_eq(path, "/large"))
		return buf_printf(&answer->body, "%*s", (int)HTTPD_ANSWER_MAX - 1, "end");
	if (text_eq(path, "/too-large"))
		return buf_printf(&answer->body, "%*s", (int)HTTPD_ANSWER_MAX + 1, "end");
	return buf_printf(&answer->body, "path %s", path);
}

static void on_stop(void *arg UNUSED)
{
	loop_stop(loop);
}

static void run_for(usec_t time)
{
	struct loop_timer *stop = loop_timer_new(loop, "stop", on_stop, NULL);

	loop_timer_after(stop, time);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	loop_timer_free(stop);
}

static void setup(void)
{
	int rc;

	test_clock_leaps = true;
	calls = 0;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	do {
		struct net_listener *probe;

		ck_assert_int_eq(net_listen_tcp(&probe, loop, "127.0.0.1", 0, NULL, NULL, NULL), 0);
		port = net_listener_port(probe);
		net_listener_free(probe);
		snprintf(where, sizeof(where), "127.0.0.1:%d", port);
		rc = httpd_new(&httpd, loop, where, on_request, NULL, NULL);
	} while (rc == -EADDRINUSE);
	ck_assert_int_eq(rc, 0);
}

static void teardown(void)
{
	httpd_free(httpd);
	loop_free(loop);
	buf_done(&received);
}

static int client(const char *request)
{
	struct sockaddr_in address = {.sin_family = AF_INET,
		.sin_port = htons((uint16_t)port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	ck_assert_int_eq(send(fd, request, strlen(request), 0), strlen(request));
	return fd;
}

/* Adds what has arrived to `received`. */
static bool is_closed(int fd)
{
	char piece[65536];
	ssize_t n;

	while ((n = recv(fd, piece, sizeof(piece), MSG_DONTWAIT)) > 0)
		ck_assert_int_eq(buf_add(&received, piece, (size_t)n), 0);
	return n == 0 || errno != EAGAIN;
}

static const char *answer_on(int fd)
{
	buf_reset(&received);
	while (!is_closed(fd))
		run_for(10);
	close(fd);
	return buf_cstr(&received);
}

static const char *body(void)
{
	return strstr(buf_cstr(&received), "\r\n\r\n") + 4;
}

START_TEST(get_has_a_body_and_head_only_its_length)
{
	ck_assert(text_starts(answer_on(client(GET)), "HTTP/1.1 200 OK\r\n"));
	ck_assert_str_eq(body(), "path /a");
	ck_assert_ptr_nonnull(
		strstr(answer_on(client("HEAD /a HTTP/1.0\r\n\r\n")), "Content-Length: 7\r\n"));
	ck_assert_str_eq(body(), "");
	ck_assert(text_starts(answer_on(client("OPTIONS /a HTTP/1.0\r\n\r\n")), "HTTP/1.0 200"));
	ck_assert_str_eq(body(), "path /a");
}
END_TEST

START_TEST(other_requests_are_refused)
{
	CLEANUP(freep)
	char *header = xasprintf("GET / HTTP/1.1\r\nA: %*s\r\n\r\n", HTTPD_HEADER_MAX, "a");
	CLEANUP(freep) char *line = xasprintf("GET /%0*d", 3 * HTTPD_HEADER_MAX, 0);
	const char *const cases[][2] = {
		{"POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\nab", " 405 "},
		{"DELETE / HTTP/1.1\r\n\r\n", " 405 "},
		{"TRACE / HTTP/1.1\r\n\r\n", " 501 "},
		{"POST / HTTP/1.1\r\nContent-Length: 1025\r\n\r\n", " 413 "},
		{"not HTTP\r\n\r\n", " 400 "},
		{header, " 400 "},
		{line, " 400 "},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		ck_assert_msg(strstr(answer_on(client(cases[i][0])), cases[i][1]), "%zu: %s", i,
			buf_cstr(&received));
	ck_assert_int_eq(calls, 0);
}
END_TEST

START_TEST(the_wildcard_of_ipv6_includes_ipv4_whatever_the_default)
{
	int fd, only = 1;
	socklen_t len = sizeof(only);
	FILE *sysctl = NULL;

	/* without a namespace, the default of this host is tested */
	if (!getenv("CK_FORK") &&
		(unshare(CLONE_NEWNET) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0))
		sysctl = fopen("/proc/sys/net/ipv6/bindv6only", "w");
	if (sysctl)
		ck_assert(fputs("1", sysctl) >= 0 && fclose(sysctl) == 0);
	httpd_free(TAKE(httpd));
	snprintf(where, sizeof(where), "[::]:%d", port);
	fd = dup(0);
	close(fd);
	if (httpd_new(&httpd, loop, where, on_request, NULL, NULL) == -EAFNOSUPPORT)
		return;
	/* the listener has taken the lowest free descriptor */
	ck_assert_int_eq(getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, &len), 0);
	ck_assert_int_eq(only, 0);
}
END_TEST

START_TEST(a_connection_has_one_request)
{
	answer_on(client(GET GET));
	ck_assert_int_eq(calls, 1);
}
END_TEST

START_TEST(a_client_that_has_closed_its_side_gets_the_whole_answer)
{
	int fd = client("GET /large HTTP/1.1\r\n\r\n");

	shutdown(fd, SHUT_WR);
	answer_on(fd);
	ck_assert_uint_eq(strlen(body()), HTTPD_ANSWER_MAX - 1);
}
END_TEST

START_TEST(an_answer_that_does_not_fit_is_an_error)
{
	ck_assert(
		text_starts(answer_on(client("GET /too-large HTTP/1.1\r\n\r\n")), "HTTP/1.1 500"));
}
END_TEST

START_TEST(a_client_that_keeps_sending_slowly_is_closed_in_time)
{
	int fd = client("GET /");

	for (usec_t t = USEC_PER_SEC; t < HTTPD_TIMEOUT; t += USEC_PER_SEC) {
		run_for(USEC_PER_SEC);
		ck_assert(!is_closed(fd));
		ck_assert_int_eq(send(fd, "a", 1, 0), 1);
	}
	run_for(3 * USEC_PER_SEC);
	ck_assert(is_closed(fd));
	close(fd);
}
END_TEST

START_TEST(a_further_connection_replaces_the_oldest)
{
	int idle[HTTPD_CONNECTIONS_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(idle); i++)
		idle[i] = client("");
	/* the second one takes the place that the first has left */
	for (int i = 0; i < 2; i++)
		ck_assert(text_starts(answer_on(client(GET)), "HTTP/1.1 200"));
	for (size_t i = 0; i < ARRAY_SIZE(idle); i++)
		ck_assert_int_eq(is_closed(idle[i]), i == 0);
	httpd_free(TAKE(httpd));
	for (size_t i = 0; i < ARRAY_SIZE(idle); i++)
		ck_assert_str_eq(answer_on(idle[i]), "");
}
END_TEST

START_TEST(clients_may_leave_at_any_time)
{
	static const char *const sent[] = {"", "GET /", GET, "GET /large HTTP/1.1\r\n\r\n"};
	int idle = client("");

	for (size_t i = 0; i < 2 * HTTPD_CONNECTIONS_MAX; i++) {
		close(client(sent[i % ARRAY_SIZE(sent)]));
		run_for(USEC_PER_MSEC);
	}
	ck_assert(!is_closed(idle));
	close(idle);
}
END_TEST

START_TEST(accepting_pauses_without_descriptors)
{
	int fd = client(GET);
	struct rlimit limit, none;

	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
	none = (struct rlimit){0, limit.rlim_max};
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
	/* time passes only in a loop that waits */
	run_for(3 * USEC_PER_SEC);
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
	ck_assert_int_eq(calls, 0);
	run_for(2 * USEC_PER_SEC);
	ck_assert(text_starts(answer_on(fd), "HTTP/1.1 200"));
}
END_TEST

START_TEST(a_busy_port_is_an_error)
{
	struct httpd *second = NULL;

	ck_assert_int_eq(httpd_new(&second, loop, where, on_request, NULL, NULL), -EADDRINUSE);
}
END_TEST

static Suite *io_httpd_suite(void)
{
	Suite *suite = suite_create("io/httpd");
	TCase *tc = tcase_create("httpd");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, get_has_a_body_and_head_only_its_length);
	tcase_add_test(tc, other_requests_are_refused);
	tcase_add_test(tc, the_wildcard_of_ipv6_includes_ipv4_whatever_the_default);
	tcase_add_test(tc, a_connection_has_one_request);
	tcase_add_test(tc, a_client_that_has_closed_its_side_gets_the_whole_answer);
	tcase_add_test(tc, an_answer_that_does_not_fit_is_an_error);
	tcase_add_test(tc, a_client_that_keeps_sending_slowly_is_closed_in_time);
	tcase_add_test(tc, a_further_connection_replaces_the_oldest);
	tcase_add_test(tc, clients_may_leave_at_any_time);
	tcase_add_test(tc, accepting_pauses_without_descriptors);
	tcase_add_test(tc, a_busy_port_is_an_error);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(io_httpd_suite)
