/*
 * Failures of http.c: the error and whether the request was sent, requests that are given up,
 * cancelled or freed, and requests that are refused.
 */
#include "config.h"
#include "tests/unit/lib/io/test_http.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"

START_TEST(a_body_above_its_limit_is_an_error)
{
	send_to(0, "/flood", NULL);
	run_until(1);
	check_failed(0, -EMSGSIZE, true, "larger than 1048576 bytes");
}
END_TEST

START_TEST(a_consumer_may_end_its_stream)
{
	char url[128];
	struct http_options options = options_for("/open", url);

	options.on_data = on_data;
	replies[0].give_up = -EBADMSG;
	send_with(0, &options);
	run_until(1);
	check_failed(0, -EBADMSG, true, "aborted");
	ck_assert_int_eq(replies[0].status, 200);
}
END_TEST

START_TEST(a_consumer_may_cancel_its_stream)
{
	char url[128];
	struct http_options options = options_for("/open", url);

	options.on_data = on_data;
	replies[0].cancel_on_data = true;
	send_with(0, &options);
	run_until(1);
	ck_assert_int_eq(replies[0].pieces, 1);
	ck_assert_int_eq(replies[0].calls, 0);
}
END_TEST

START_TEST(a_cancelled_request_has_no_callback)
{
	send_to(0, "/who", NULL);
	send_to(1, "/who", NULL);
	http_cancel(replies[0].request);
	run_until(1);
	ck_assert_int_eq(replies[0].calls, 0);
	ck_assert_int_eq(replies[1].calls, 1);
}
END_TEST

START_TEST(a_silent_server_is_a_timeout_of_unknown_outcome)
{
	char url[128];
	struct http_options options = options_for("/silent", url);

	options.timeout = 50 * USEC_PER_MSEC;
	/* On a busy machine the request may end before it was sent. */
	do {
		replies[0].calls = 0;
		send_with(0, &options);
		run_until(1);
		options.timeout *= 2;
	} while (!replies[0].sent);
	check_failed(0, -ETIMEDOUT, true, "no answer from");
}
END_TEST

START_TEST(a_server_that_does_not_accept_is_a_timeout_of_the_connection)
{
	char url[128];
	struct http_options options = options_for("/who", url);
	struct sockaddr_in sin = {.sin_family = AF_INET};
	int fillers[8];
	int port, fd = listen_on_loopback(&port);

	/* With the backlog full the kernel leaves further connections unanswered. */
	ck_assert_int_eq(listen(fd, 0), 0);
	sin.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	sin.sin_port = htons((uint16_t)port);
	for (size_t i = 0; i < ARRAY_SIZE(fillers); i++) {
		fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		(void)connect(fillers[i], (struct sockaddr *)&sin, sizeof(sin));
	}
	snprintf(url, sizeof(url), "http://127.0.0.1:%d/who", port);
	options.connect_timeout = 100 * USEC_PER_MSEC;
	send_with(0, &options);
	run_until(1);
	check_failed(0, -ETIMEDOUT, false, "no connection to");
	for (size_t i = 0; i < ARRAY_SIZE(fillers); i++)
		close(fillers[i]);
	close(fd);
}
END_TEST

START_TEST(a_refused_connection_has_certainly_sent_nothing)
{
	server_stop(&server);
	send_to(0, "/who", NULL);
	run_until(1);
	check_failed(0, -ECONNREFUSED, false, "refused");
}
END_TEST

static const struct {
	const char *path;
	int rc;
	const char *why;
} bad_answers[] = {
	{"/hangup", -ECONNRESET, "without responding"},
	{"/cut", -ECONNRESET, "in the middle of the response"},
	{"/garbage", -EIO, "HTTP/1.1"},
};

START_TEST(a_server_that_gives_no_whole_answer_may_have_acted)
{
	send_to(0, bad_answers[_i].path, NULL);
	run_until(1);
	check_failed(0, bad_answers[_i].rc, true, bad_answers[_i].why);
}
END_TEST

START_TEST(an_unknown_host_is_enoent)
{
	char url[128];
	struct http_options options = options_for("/who", url);

	options.url = "http://no-such-host.invalid:2379/";
	send_with(0, &options);
	run_until(1);
	check_failed(0, -ENOENT, false, "unknown");
}
END_TEST

START_TEST(freeing_completes_what_is_under_way)
{
	send_to(0, "/silent", NULL);
	send_to(1, "/open", "other");
	waiting_for = 2;
	http_free(TAKE(http));
	ck_assert_int_eq(replies[0].calls, 1);
	ck_assert_int_eq(replies[0].rc, -ECANCELED);
	ck_assert_int_eq(replies[1].calls, 1);
	ck_assert_int_eq(replies[1].rc, -ECANCELED);
}
END_TEST

START_TEST(everything_may_be_freed_in_a_completion)
{
	replies[0].free_on_done = true;
	send_to(0, "/who", NULL);
	send_to(1, "/silent", NULL);
	run_until(2);
	check_ok(0, "01");
	ck_assert_int_eq(replies[1].rc, -ECANCELED);
	ck_assert_ptr_null(http);
}
END_TEST

START_TEST(everything_may_be_freed_while_a_stream_is_read)
{
	char url[128];
	struct http_options options = options_for("/open", url);

	options.on_data = on_data;
	replies[0].free_on_data = true;
	send_with(0, &options);
	run_until(1);
	ck_assert_int_eq(replies[0].calls, 1);
	ck_assert_int_eq(replies[0].rc, -ECANCELED);
	ck_assert_ptr_null(http);
}
END_TEST

START_TEST(unsupported_urls_are_refused)
{
	static const char *const urls[] = {
		"ftp://127.0.0.1/", "http://", "127.0.0.1", "http://user:pw@127.0.0.1/", ""};

	for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
		char url[128];
		struct http_options options = options_for("/", url);
		struct http_request *request;
		struct err err = {0};

		options.url = urls[i];
		ck_assert_int_eq(http_send(&request, http, &options, &err), -EINVAL);
		ck_assert_ptr_nonnull(strstr(err.text, "is not a URL"));
	}
}
END_TEST

TCase *http_failures_case(void)
{
	TCase *tc = tcase_create("failures");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, a_body_above_its_limit_is_an_error);
	tcase_add_test(tc, a_consumer_may_end_its_stream);
	tcase_add_test(tc, a_consumer_may_cancel_its_stream);
	tcase_add_test(tc, a_cancelled_request_has_no_callback);
	tcase_add_test(tc, a_silent_server_is_a_timeout_of_unknown_outcome);
	tcase_add_test(tc, a_server_that_does_not_accept_is_a_timeout_of_the_connection);
	tcase_add_test(tc, a_refused_connection_has_certainly_sent_nothing);
	tcase_add_loop_test(tc, a_server_that_gives_no_whole_answer_may_have_acted, 0,
		(int)ARRAY_SIZE(bad_answers));
	tcase_add_test(tc, an_unknown_host_is_enoent);
	tcase_add_test(tc, freeing_completes_what_is_under_way);
	tcase_add_test(tc, everything_may_be_freed_in_a_completion);
	tcase_add_test(tc, everything_may_be_freed_while_a_stream_is_read);
	tcase_add_test(tc, unsupported_urls_are_refused);
	return tc;
}
