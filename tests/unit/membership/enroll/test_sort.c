/*
 * A port that is shared with confluent: who is recognized by what, however the ClientHello arrives.
 */
#include "config.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "enroll/hello.h"
#include "io/tls.h"
#include "io/tls_io.h"
#include "tests/lib/suite.h"
#include "tests/unit/membership/enroll/enroll_world.h"

enum sender { JOINER, MEMBER, TOOL, OLD_TOOL };

static unsigned char hello[HELLO_MAX];
static size_t hello_len;
static int handed = -1;
static enum sort_client handed_client;

static void on_other(int fd, enum sort_client client, void *arg UNUSED)
{
	handed = fd;
	handed_client = client;
}

static bool is_handed(void *arg UNUSED)
{
	return handed >= 0;
}

static void setup(void)
{
	world_setup();
	world_kill_server();
	world.other = on_other;
	world.address = ""; /* all, so IPv4 arrives as v4-mapped */
	world_start_server();
	handed = -1;
}

static void record_agent_hello(enum sender sender)
{
	static const unsigned char key[32] = {1};
	struct tls *tls;
	int pair[2], want;

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	ck_assert_int_eq(sender == JOINER
				 ? tls_new_client(&tls, key, 16, key, sizeof(key), NULL)
				 : tls_new_member(&tls, "p/1", world.certificate, world.key, NULL),
		0);
	ck_assert_int_eq(tls_attach(tls, pair[0], NULL), 0);
	ck_assert_int_lt(tls_handshake(tls, &want, NULL), 0);
	hello_len = (size_t)read(pair[1], hello, sizeof(hello));
	tls_free(tls);
	close(pair[0]);
	close(pair[1]);
}

/* Fills `hello`, with at most `piece` bytes in each record. */
static void make_hello(enum sender sender, size_t piece)
{
	unsigned char message[HELLO_MAX];
	size_t len;

	if (sender == JOINER || sender == MEMBER) {
		record_agent_hello(sender);
	} else {
		FILE *f = fopen(sender == TOOL ? TOP_SRCDIR "/tests/fuzz/corpus/hello/tls13"
					       : TOP_SRCDIR "/tests/fuzz/corpus/hello/tls12",
			"r");

		ck_assert_ptr_nonnull(f);
		hello_len = fread(hello, 1, sizeof(hello), f);
		fclose(f);
	}
	len = hello_len - 5;
	memcpy(message, hello + 5, len);
	hello_len = 0;
	for (size_t at = 0; at < len; at += piece) {
		size_t n = MIN(piece, len - at);
		const unsigned char header[] = {
			22, 3, 1, (unsigned char)(n >> 8), (unsigned char)n};

		memcpy(hello + hello_len, header, sizeof(header));
		memcpy(hello + hello_len + sizeof(header), message + at, n);
		hello_len += sizeof(header) + n;
	}
}

static int connect_to(const char *address, int port)
{
	struct sockaddr_in sin = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

	ck_assert_int_eq(inet_pton(AF_INET, address, &sin.sin_addr), 1);
	ck_assert_int_eq(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&sin, sizeof(sin)), 0);
	return fd;
}

static bool is_readable(int fd, int msec)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};

	return poll(&p, 1, msec) == 1;
}

/* Both ends of a TCP connection that no server reads. */
static int connect_pair(int *ret_accepted)
{
	int fd = connect_to("127.13.0.1", world.port);

	world_run_until(is_handed, NULL);
	*ret_accepted = handed;
	return fd;
}

START_TEST(a_hello_is_recognized_when_it_is_complete)
{
	static const size_t pieces[] = {1, 3, 100, 16384};

	for (size_t i = 0; i < ARRAY_SIZE(pieces); i++) {
		size_t need = 0;

		make_hello(_i, pieces[i]);
		for (size_t len = 0; len < hello_len; len += SUITE_STEP) {
			if (hello_classify(hello, len, &need) != HELLO_PARTIAL || need <= len ||
				need > hello_len)
				ck_abort_msg("%zu of %zu bytes", len, hello_len);
		}
		ck_assert_int_eq(hello_classify(hello, hello_len, &need),
			_i == JOINER || _i == MEMBER ? HELLO_AGENT : HELLO_OTHER);
	}
}
END_TEST

START_TEST(what_is_no_hello_is_invalid)
{
	static const struct {
		const char *bytes;
		size_t len;
	} cases[] = {
		{"G", 1}, {"\x16\x02\x00\x00\x10", 5},	     /* version */
		{"\x16\x03\x01\x00\x00", 5},		     /* empty record */
		{"\x16\x03\x01\x40\x01", 5},		     /* too long */
		{"\x16\x03\x01\x00\x01\x02", 6},	     /* a ServerHello */
		{"\x16\x03\x01\x00\x01\x01\x17", 7},	     /* data within the hello */
		{"\x16\x03\x01\x00\x04\x01\x00\x00\x00", 9}, /* no fields */
	};
	size_t need;

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		ck_assert_int_eq(
			hello_classify((const unsigned char *)cases[i].bytes, cases[i].len, &need),
			HELLO_INVALID);
}
END_TEST

START_TEST(a_partial_hello_wakes_nobody)
{
	int accepted, fd = connect_pair(&accepted);
	size_t seen = 0;

	ck_assert_int_eq(handed_client, SORT_CONFLUENT);
	make_hello(TOOL, 16384);
	ck_assert_int_eq(write(fd, hello, 50), 50);
	ck_assert(is_readable(accepted, 10000));
	ck_assert_int_eq(sort_by_hello(accepted, &seen), SORT_UNDECIDED);
	ck_assert(!is_readable(accepted, 0));
	if (_i)
		ck_assert_int_eq(shutdown(fd, SHUT_WR), 0);
	else
		ck_assert_int_eq(write(fd, hello + 50, hello_len - 50), hello_len - 50);
	ck_assert(is_readable(accepted, 10000));
	ck_assert_int_eq(sort_by_hello(accepted, &seen), _i ? SORT_AGENT : SORT_REMOTE);
	close(fd);
	close(accepted);
}
END_TEST

START_TEST(a_tool_is_handed_over_with_all_its_bytes)
{
	int fd = connect_to("127.0.0.1", world.port);
	unsigned char got[HELLO_MAX];
	unsigned one = 1, none = 0;

	make_hello(TOOL, 100);
	ck_assert_int_eq(write(fd, hello, 150), 150);
	world_run_until(connections_are, &one);
	ck_assert_int_eq(write(fd, hello + 150, hello_len - 150), hello_len - 150);
	world_run_until(is_handed, NULL);
	ck_assert_int_eq(handed_client, SORT_REMOTE);
	ck_assert(connections_are(&none));
	ck_assert_int_eq(read(handed, got, sizeof(got)), hello_len);
	ck_assert_mem_eq(got, hello, hello_len);
	/* its new owner is woken by a single byte again */
	ck_assert_int_eq(write(fd, "x", 1), 1);
	ck_assert(is_readable(handed, 10000));
	close(fd);
	close(handed);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("enroll/sort");
	TCase *t = tcase_create("sort");

	tcase_add_checked_fixture(t, setup, world_teardown);
	tcase_add_loop_test(t, a_hello_is_recognized_when_it_is_complete, JOINER, OLD_TOOL + 1);
	tcase_add_test(t, what_is_no_hello_is_invalid);
	tcase_add_loop_test(t, a_partial_hello_wakes_nobody, 0, 2);
	tcase_add_test(t, a_tool_is_handed_over_with_all_its_bytes);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
