/*
 * Connections to hosts given by name, with a name service that fails, is silent, or changes its answers. The
 * results must not depend on the version of libcurl.
 */
#include "config.h"
#include "tests/unit/lib/io/test_http.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "io/net.h"
#include "tests/lib/names.h"

static struct server second; /* on another address, the same port */

static void setup_names(void)
{
	setup();
	names_set("etcd1", "127.0.0.1", 0);
}

static void teardown_names(void)
{
	names_release();
	server_stop(&second);
	teardown();
}

static struct http_options options_to(const char *host, const char *path, char url[128])
{
	struct http_options options = options_for(path, url);

	snprintf(url, 128, "http://%s:%d%s", host, server.port, path);
	return options;
}

static void get(int i, const char *host, const char *path, bool fresh)
{
	char url[128];
	struct http_options options = options_to(host, path, url);

	options.fresh = fresh;
	buf_reset(&replies[i].body);
	replies[i].calls = 0;
	send_with(i, &options);
	run_until(1);
}

START_TEST(a_name_is_looked_up_once)
{
	char url[128];
	struct http_options options = options_to("etcd1", "/who", url);

	options.pool = "one";
	send_with(0, &options);
	options.pool = "two";
	send_with(1, &options);
	run_until(2);
	options.pool = "one";
	send_with(2, &options);
	run_until(1);
	for (int i = 0; i < 3; i++)
		ck_assert_msg(replies[i].rc == 0, "%s", replies[i].why);
	ck_assert_int_eq(server.accepted, 2);
	ck_assert_int_eq(names_asked("etcd1"), 1);
}
END_TEST

START_TEST(names_are_written_in_several_ways)
{
	static const char *const hosts[] = {"etcd1.", "ETCD1", "etcd1.example.org", "localhost"};

	names_set(hosts[_i], "127.0.0.1", 0);
	get(0, hosts[_i], "/who", false);
	check_ok(0, "01");
	ck_assert_int_eq(names_asked(hosts[_i]), 1);
}
END_TEST

/* Repeats a fresh request until the name is looked up again: an answer counts as fresh for a
 * second. */
static void get_until_asked_again(int i, const char *host)
{
	for (int asked = names_asked(host); names_asked(host) == asked;)
		get(i, host, "/who", true);
}

/* No server listens at the first address. */
START_TEST(all_addresses_of_a_name_are_tried)
{
	names_set("etcd1", "127.0.0.2 127.0.0.1", 0);
	get(0, "etcd1", "/who", false);
	check_ok(0, "01");
	/* the error of the first address must not be reported for the second */
	get(1, "etcd1", "/hangup", false);
	check_failed(1, -ECONNRESET, true, "without responding");
}
END_TEST

START_TEST(a_silent_name_server_delays_no_other_request)
{
	char url[128];
	struct http_options options = options_to("etcd1", "/who", url);

	names_silent("etcd1");
	options.connect_timeout = 200 * USEC_PER_MSEC;
	send_with(0, &options);
	send_to(1, "/who", NULL); /* by address */
	run_until(1);
	check_ok(1, "01");
	run_until(1);
	check_failed(0, -ETIMEDOUT, false, "name resolution for");
	send_with(2, &options);
	http_cancel(replies[2].request);
	send_with(3, &options);
	waiting_for = 1;
	http_free(TAKE(http));
	ck_assert_int_eq(replies[3].rc, -ECANCELED);
	/* everything has ended, while the thread still waits for its answer */
	ck_assert_int_ge(names_waiting(), 1);
}
END_TEST

START_TEST(a_lost_question_is_asked_again)
{
	char url[128];
	struct http_options options = options_to("etcd1", "/who", url);

	names_silent("etcd1");
	options.timeout = 100 * USEC_PER_MSEC;
	send_with(0, &options);
	run_until(1);
	check_failed(0, -ETIMEDOUT, false, "name resolution for");
	ck_assert_int_eq(names_waiting(), 1);
	names_set("etcd1", "127.0.0.1", 0);
	/* A request that follows soon waits for the first question. */
	do {
		get(1, "etcd1", "/who", false);
	} while (replies[1].rc == -ETIMEDOUT);
	check_ok(1, "01");
	ck_assert_int_eq(names_asked("etcd1"), 2);
	ck_assert_int_eq(names_waiting(), 1);
}
END_TEST

START_TEST(a_failed_look_up_is_not_remembered)
{
	names_set("etcd1", NULL, EAI_AGAIN);
	get(0, "etcd1", "/who", false);
	check_failed(0, -ENOENT, false, "Temporary failure");
	names_set("etcd1", "127.0.0.1", 0);
	get(1, "etcd1", "/who", false);
	check_ok(1, "01");
}
END_TEST

START_TEST(a_known_host_is_reached_without_a_name_server)
{
	get(0, "etcd1", "/who", false);
	check_ok(0, "01");
	http_forget_connections(http);
	if (_i == 0)
		names_set("etcd1", NULL, EAI_AGAIN);
	else
		names_silent("etcd1");
	get_until_asked_again(1, "etcd1");
	check_ok(1, "02");
	server_stop(&server);
	/* Some versions write to a recently used connection without checking that it still
	 * stands. */
	http_forget_connections(http);
	get(2, "etcd1", "/who", true);
	check_failed(
		2, -ECONNREFUSED, false, _i == 0 ? "cannot be resolved: Temporary" : "refused");
}
END_TEST

START_TEST(a_host_that_has_moved_is_found_and_its_old_address_left)
{
	char url[128];
	struct http_options options = options_to("etcd1", "/who", url);

	options.pool = "idle";
	send_with(0, &options);
	run_until(1);
	check_ok(0, "01");
	server_start(&second, "127.0.0.2", server.port);
	names_set("etcd1", "127.0.0.2", 0);
	get_until_asked_again(1, "etcd1");
	ck_assert_int_eq(second.requests, 1);
	/* The connection to the old address must not be used. */
	options.pool = "idle";
	send_with(2, &options);
	run_until(1);
	ck_assert_int_eq(second.requests, 2);
	ck_assert_int_eq(names_asked("etcd1"), 2);
}
END_TEST

START_TEST(a_host_that_has_moved_is_found_once_connections_are_forgotten)
{
	get(0, "etcd1", "/who", false);
	check_ok(0, "01");
	server_start(&second, "127.0.0.2", server.port);
	names_set("etcd1", "127.0.0.2", 0);
	get(1, "etcd1", "/who", false);
	ck_assert_int_eq(second.requests, 0);
	http_forget_connections(http);
	get(2, "etcd1", "/who", false);
	ck_assert_int_eq(second.requests, 1);
}
END_TEST

static void on_connect(int fd, const char *why, void *arg)
{
	struct reply *reply = arg;

	reply->rc = fd;
	snprintf(reply->why, sizeof(reply->why), "%s", why);
	loop_stop(loop);
}

START_TEST(a_connection_to_a_host_without_an_address_fails)
{
	struct net_connect *connect;

	names_set("etcd1", NULL, EAI_NONAME);
	if (_i == 1)
		names_silent("etcd1");
	ck_assert_int_eq(net_connect_new(&connect, loop, "etcd1", server.port, USEC_PER_SEC,
				 on_connect, &replies[0], NULL),
		0);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	ck_assert_int_eq(replies[0].rc, -ENOENT);
	ck_assert_ptr_nonnull(strstr(replies[0].why, "etcd1"));
	ck_assert_ptr_nonnull(strstr(
		replies[0].why, _i == 0 ? "unknown host name" : "name resolution timed out"));
	net_connect_free(connect);
}
END_TEST

TCase *http_hosts_case(void)
{
	TCase *tc = tcase_create("hosts");

	tcase_add_checked_fixture(tc, setup_names, teardown_names);
	tcase_add_test(tc, a_name_is_looked_up_once);
	tcase_add_loop_test(tc, names_are_written_in_several_ways, 0, 4);
	tcase_add_test(tc, all_addresses_of_a_name_are_tried);
	tcase_add_test(tc, a_silent_name_server_delays_no_other_request);
	tcase_add_test(tc, a_lost_question_is_asked_again);
	tcase_add_test(tc, a_failed_look_up_is_not_remembered);
	tcase_add_loop_test(tc, a_known_host_is_reached_without_a_name_server, 0, 2);
	tcase_add_test(tc, a_host_that_has_moved_is_found_and_its_old_address_left);
	tcase_add_test(tc, a_host_that_has_moved_is_found_once_connections_are_forgotten);
	tcase_add_loop_test(tc, a_connection_to_a_host_without_an_address_fails, 0, 2);
	return tc;
}
