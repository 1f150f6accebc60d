#include "config.h"

#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"
#include "tests/unit/access/api/api_fixture.h"
#include "wire/envelope.h"

#define BAD(why) ERROR("400", "Bad Request - " why)

START_TEST(a_peer_without_access_is_refused_and_disconnected)
{
	struct client c;

	api_start_default();
	api.access = API_NONE;
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, false);
	client_send(&c, SHOW);
	client_expect(&c, REFUSAL);
	client_expect_closed(&c);
	client_close(&c);

	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, false);
	client_send(&c, "{\"username\":\"a\",\"password\":\"b\"}");
	client_expect(&c, "{\"authpassed\":0}");
	client_send(&c, GET("/"));
	client_expect(&c, ERROR("403", "Forbidden"));
	client_expect(&c, DONE);
	client_send(&c, "[]");
	client_expect(&c, ERROR("400", "Bad Request - expected an object, found an array"));
	client_expect(&c, DONE);
	client_expect_closed(&c);
	client_close(&c);
	ck_assert_int_eq(api.started, 0);
	ck_assert_uint_eq(api_server_counters(api.server).refused, 2);
	api_stop();
}
END_TEST

START_TEST(a_reader_may_retrieve_and_show)
{
	struct client c;

	api_start_default();
	api.access = API_READ;
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, true);
	client_send(&c, GET("/version"));
	client_expect(&c, OUR_VERSION);
	client_expect(&c, DONE);
	client_send(&c, GET("/nodes/"));
	client_expect(&c, "{\"operation\":\"retrieve\",\"path\":\"/nodes/\",\"parameters\":0}");
	client_expect(&c, DONE);
	client_send(&c, "{\"operation\":\"update\",\"path\":\"/nodes/n1\",\"parameters\":{}}");
	client_expect(&c, ERROR("403", "Forbidden"));
	client_expect(&c, DONE);
	client_send(&c, SHOW);
	client_expect(&c, "{\"collective\":{\"leader\":\"mgt1\"}}");
	client_expect(&c, DONE);
	client_send(&c, "{\"collective\":{\"operation\":\"invite\",\"name\":\"x\"}}");
	client_expect(&c, REFUSAL);
	client_expect(&c, DONE);
	ck_assert_int_eq(api.started, 1);
	api_stop_with_client(&c);
}
END_TEST

static void echo_operation(struct api_request *req, const char *operation,
	const json *message UNUSED, void *arg UNUSED)
{
	json *value = json_new_object();

	json_set_str(value, "asked", operation);
	api_request_reply(req, value);
	api_request_done(req);
}

static bool is_watch(const char *operation)
{
	return text_eq(operation, "watch");
}

START_TEST(a_reader_may_use_the_operations_that_the_handlers_allow)
{
	static const struct api_handlers handlers = {
		.collective = echo_operation, .readable = is_watch};
	static const struct api_options options = {.authorize = api_authorize};
	struct client c;

	api_start(&options, &handlers);
	api.access = API_READ;
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, true);
	client_send(&c, GET("/version"));
	client_expect(&c, OUR_VERSION);
	client_expect(&c, DONE);
	client_send(&c, "{\"collective\":{\"operation\":\"watch\"}}");
	client_expect(&c, "{\"collective\":{\"asked\":\"watch\"}}");
	client_expect(&c, DONE);
	client_send(&c, SHOW);
	client_expect(&c, REFUSAL);
	client_expect(&c, DONE);
	api_stop_with_client(&c);
}
END_TEST

static const struct {
	enum api_access access;
	unsigned len;
	bool taken;
} lengths[] = {
	{API_NONE, 4096, true},
	{API_NONE, 4097, false},
	{API_READ, 65536, true},
	{API_READ, 65537, false},
	{API_FULL, 65537, true},
};

START_TEST(how_long_a_request_may_be_depends_on_who_sends_it)
{
	unsigned len = lengths[_i].len;
	const unsigned char header[] = {
		1, (unsigned char)(len >> 16), (unsigned char)(len >> 8), (unsigned char)len};
	CLEANUP(freep) char *body = xmalloc(len);
	struct client c;

	memset(body, ' ', len);
	memcpy(body, "[]", 2);
	api_start_default();
	api.access = lengths[_i].access;
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, api.access != API_NONE);
	client_send_bytes(&c, header, sizeof(header));
	if (lengths[_i].taken) {
		client_send_bytes(&c, body, len);
		client_expect(&c, ERROR("400", "Bad Request - expected an object, found an array"));
	} else {
		CLEANUP(freep) char *answer = client_receive(&c);

		ck_assert_ptr_nonnull(strstr(answer, "bytes exceeds the limit"));
		client_expect(&c, DONE);
		client_expect_closed(&c);
	}
	api_stop_with_client(&c);
}
END_TEST

/* What the server is sent without an end; the client may send all of it, and then reads the answer. */
START_TEST(a_request_that_is_too_long_is_answered_however_much_of_it_comes)
{
	const size_t len = (size_t)2 << 20;
	CLEANUP(freep) char *body = xcalloc(len, 1);
	struct client c;
	size_t sent = 0;

	api_start_with_client(&c);
	client_send_bytes(&c, "\1\x20\0\0", 4);
	while (sent < len) {
		ssize_t n = send(c.fd, body + sent, len - sent, MSG_NOSIGNAL | MSG_DONTWAIT);

		ck_assert(n > 0 || errno == EAGAIN);
		sent += n > 0 ? (size_t)n : 0;
		loop_turns(api.loop, 1);
	}
	client_expect(&c, BAD("frame of 2097152 bytes exceeds the limit of 1048576"));
	client_expect(&c, DONE);
	client_expect_closed(&c);
	api_stop_with_client(&c);
}
END_TEST

#define HALVES 100 /* unfinished requests of 1 MiB each: more than are kept */

/* Sends the first part of a request; false when the server has said something meanwhile. */
static bool send_half(struct client *c, const char *body, size_t len)
{
	size_t sent = 0;

	client_send_bytes(c, "\1\x10\0\0", 4);
	while (sent < len) {
		ssize_t n = send(c->fd, body + sent, len - sent, MSG_NOSIGNAL | MSG_DONTWAIT);
		char byte;

		sent += n > 0 ? (size_t)n : 0;
		loop_turns(api.loop, 1);
		if (recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) >= 0)
			return false;
	}
	return true;
}

START_TEST(unfinished_requests_of_all_clients_are_limited)
{
	const size_t len = (size_t)1000 << 10;
	CLEANUP(freep) char *body = xmalloc(len);
	struct client c[HALVES], other;
	int refused = 0;

	memset(body, ' ', len);
	api_start_default();
	client_connect(&other, api.loop, api.path);
	client_expect_greeting(&other, true);
	for (int i = 0; i < HALVES; i++) {
		client_connect(&c[i], api.loop, api.path);
		client_expect_greeting(&c[i], true);
		if (send_half(&c[i], body, len))
			continue;
		refused++;
		client_expect(&c[i], ERROR("500", "collectived is receiving too many long "
						  "requests, try again"));
		client_expect(&c[i], DONE);
	}
	ck_assert_int_ge(refused, HALVES / 4);
	ck_assert_int_lt(refused, HALVES - 10);
	/* short ones pass; and when the others have gone there is room again */
	client_send(&other, GET("/version"));
	client_expect(&other, OUR_VERSION);
	client_expect(&other, DONE);
	for (int i = 0; i < HALVES; i++)
		client_close(&c[i]);
	loop_turns(api.loop, 5);
	ck_assert(send_half(&other, body, len));
	client_close(&other);
	api_stop();
}
END_TEST

/* What ends a connection; why: the answer before, NULL where the client has said goodbye. */
static const struct {
	const char *bytes;
	size_t len;
	const char *why;
} ends[] = {
	{"\0\0\0\0", 4, NULL},
	{"\1\0\0\0", 4, NULL},
	{"\x80\0\0\1x", 5, BAD("reserved bit set in a frame header")},
	{"\3\0\0\1x", 5, BAD("unknown frame type 3")},
	{"\x7f\0\0\1x", 5, BAD("unknown frame type 127")},
	{"\1\x10\0\1", 4, BAD("frame of 1048577 bytes exceeds the limit of 1048576")},
	{"\1\xff\xff\xff", 4, BAD("frame of 16777215 bytes exceeds the limit of 1048576")},
	{"\1\0\0\3{a}", 7, BAD("not valid JSON at byte 2: unexpected text")},
	{"\1\0\0\4{} x", 8, BAD("not valid JSON at byte 3: unexpected text after the value")},
	{"\1\0\0\3\"\xff\"", 7, BAD("not valid JSON at byte 1: not UTF-8")},
};

START_TEST(bytes_that_are_no_frame_are_answered_and_end_the_connection)
{
	struct client c;

	api_start_with_client(&c);
	client_send_bytes(&c, ends[_i].bytes, ends[_i].len);
	if (ends[_i].why) {
		client_expect(&c, ends[_i].why);
		client_expect(&c, DONE);
	}
	client_expect_closed(&c);
	client_close(&c);
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, true);
	api_stop_with_client(&c);
}
END_TEST

START_TEST(a_text_frame_is_a_bad_request)
{
	struct client c;

	api_start_with_client(&c);
	client_send_bytes(&c, "\0\0\0\2hi", 6);
	client_expect(&c, ERROR("400", "Bad Request"));
	client_expect(&c, DONE);
	api_stop_with_client(&c);
}
END_TEST

/* Sends the bytes with a descriptor beside them. */
static void send_with_fd(int to, const void *data, size_t len, int fd)
{
	union {
		char bytes[CMSG_SPACE(sizeof(int))];
		struct cmsghdr align;
	} control = {{0}};
	struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = len};
	struct msghdr msg = {
		.msg_iov = &iov,
		.msg_iovlen = 1,
		.msg_control = control.bytes,
		.msg_controllen = sizeof(control.bytes),
	};
	struct cmsghdr *cmsg = CMSG_FIRSTHDR(&msg);

	cmsg->cmsg_level = SOL_SOCKET;
	cmsg->cmsg_type = SCM_RIGHTS;
	cmsg->cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(cmsg), &fd, sizeof(int));
	ck_assert_int_eq(sendmsg(to, &msg, 0), (ssize_t)len);
}

START_TEST(a_descriptor_in_a_message_is_closed)
{
	static const char frame[] = "\2\0\0\2{}";
	struct client c;
	int ends_of[2];
	char byte;

	api_start_default();
	ck_assert_int_eq(pipe(ends_of), 0);
	client_connect(&c, api.loop, api.path);
	client_expect_greeting(&c, true);
	send_with_fd(c.fd, frame, 6, ends_of[1]);
	close(ends_of[1]);
	client_send(&c, GET("/version"));
	client_expect(&c, OUR_VERSION);
	client_expect(&c, DONE);
	/* The end of the file: nobody holds the other end any more. */
	ck_assert_int_eq(read(ends_of[0], &byte, 1), 0);
	close(ends_of[0]);
	api_stop_with_client(&c);
}
END_TEST

static void expect_over_limit(struct client *c)
{
	client_expect(c, ENVELOPE_BANNER);
	client_expect(c,
		"{\"authpassed\":0,\"error\":\"collectived has too many connections, try again\"}");
	client_expect_closed(c);
}

START_TEST(peers_with_less_access_cannot_keep_root_out)
{
	const struct api_options options = {.authorize = api_authorize, .connections = 8};
	struct client c[9], extra;
	size_t n = 0;

	api_start(&options, NULL);
	api.access = API_NONE;
	client_connect(&c[n], api.loop, api.path);
	client_expect_greeting(&c[n++], false);
	client_connect(&extra, api.loop, api.path);
	expect_over_limit(&extra);
	client_close(&extra);
	api.access = API_READ;
	while (n < 3) {
		client_connect(&c[n], api.loop, api.path);
		client_expect_greeting(&c[n++], true);
	}
	client_connect(&extra, api.loop, api.path);
	expect_over_limit(&extra);
	client_close(&extra);
	api.access = API_FULL;
	while (n < 8) {
		client_connect(&c[n], api.loop, api.path);
		client_expect_greeting(&c[n++], true);
	}
	client_connect(&extra, api.loop, api.path);
	client_expect_spare(&extra);
	client_close(&extra);
	client_close(&c[--n]);
	loop_turns(api.loop, 5);
	client_connect(&c[n], api.loop, api.path);
	client_expect_greeting(&c[n], true);
	client_send(&c[n], GET("/version"));
	client_expect(&c[n++], OUR_VERSION);
	while (n > 0)
		client_close(&c[--n]);
	api_stop();
}
END_TEST

START_TEST(the_bridge_is_served_at_the_limit)
{
	static pid_t bridge;
	const struct api_options options = {
		.authorize = api_authorize, .connections = 1, .bridge_pid = &bridge};
	struct client c[3];

	api_start(&options, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(c); i++) {
		bridge = i == 1 ? 0 : getpid();
		client_connect(&c[i], api.loop, api.path);
		client_expect_greeting(&c[i], true);
		client_send(&c[i], GET("/version"));
		client_expect(&c[i], OUR_VERSION);
	}
	for (size_t i = 0; i < ARRAY_SIZE(c); i++)
		client_close(&c[i]);
	api_stop();
}
END_TEST

/* Connects as somebody else and gives the number in authpassed. */
static int passed_as(uid_t uid, gid_t gid, gid_t supplementary)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	char in[256] = "";
	size_t len = 0;
	int fd;

	if (setgroups(1, &supplementary) < 0 || setgid(gid) < 0 || setuid(uid) < 0)
		return 10;
	memcpy(address.sun_path, api.path, strlen(api.path) + 1);
	fd = socket(AF_UNIX, SOCK_STREAM, 0);
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		return 11;
	while (len < sizeof(in) - 1 && !memchr(in, '}', len)) {
		ssize_t n = read(fd, in + len, sizeof(in) - 1 - len);

		if (n <= 0)
			return 12;
		len += (size_t)n;
	}
	return memmem(in, len, "{\"authpassed\":1}", 16) ? 1 : 0;
}

static bool has_ended(void *arg)
{
	int *status = arg;

	return waitpid(-1, status, WNOHANG) > 0;
}

static const struct {
	uid_t uid;
	gid_t gid, supplementary;
	int passed;
} peers[] = {
	{0, 0, 0, 1},
	{54321, 54321, 54321, 0}, /* in no passwd file */
	{54321, 2, 54321, 1},	  /* bin is the read group */
	{54321, 54321, 2, 1},
	{65534, 65534, 65534, 0},
};

START_TEST(the_credentials_of_a_peer_decide_its_access)
{
	static const gid_t bin = 2;
	const struct api_options options = {.read_group = &bin};
	int status = -1;
	pid_t pid;

	if (suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT))
		return;
	api_start(&options, NULL);
	ck_assert_int_eq(chown(api.folder, 0, 0), 0);
	ck_assert_int_eq(chmod(api.folder, 0755), 0);
	pid = fork();
	if (pid == 0)
		_exit(passed_as(peers[_i].uid, peers[_i].gid, peers[_i].supplementary));
	loop_until(api.loop, has_ended, &status, "the other process");
	ck_assert(WIFEXITED(status));
	ck_assert_int_eq(WEXITSTATUS(status), peers[_i].passed);
	api_stop();
}
END_TEST

START_TEST(a_second_server_on_one_path_is_refused)
{
	const struct api_handlers none = {NULL};
	struct api_options options = {0};
	struct api_server *second = NULL;
	struct err err = {""};

	api_start_default();
	options.path = api.path;
	ck_assert_int_eq(
		api_server_new(&second, api.loop, &options, &none, NULL, &err), -EADDRINUSE);
	ck_assert_ptr_null(second);
	ck_assert_ptr_nonnull(strstr(err.text, "already running"));
	api_stop();
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("api_peers");
	TCase *t = tcase_create("peers");

	tcase_add_test(t, a_peer_without_access_is_refused_and_disconnected);
	tcase_add_test(t, a_reader_may_retrieve_and_show);
	tcase_add_test(t, a_reader_may_use_the_operations_that_the_handlers_allow);
	tcase_add_loop_test(
		t, how_long_a_request_may_be_depends_on_who_sends_it, 0, ARRAY_SIZE(lengths));
	tcase_add_loop_test(t, bytes_that_are_no_frame_are_answered_and_end_the_connection, 0,
		ARRAY_SIZE(ends));
	tcase_add_test(t, a_request_that_is_too_long_is_answered_however_much_of_it_comes);
	tcase_add_test(t, unfinished_requests_of_all_clients_are_limited);
	tcase_add_test(t, a_text_frame_is_a_bad_request);
	tcase_add_test(t, a_descriptor_in_a_message_is_closed);
	tcase_add_test(t, peers_with_less_access_cannot_keep_root_out);
	tcase_add_test(t, the_bridge_is_served_at_the_limit);
	tcase_add_loop_test(t, the_credentials_of_a_peer_decide_its_access, 0, ARRAY_SIZE(peers));
	tcase_add_test(t, a_second_server_on_one_path_is_refused);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
