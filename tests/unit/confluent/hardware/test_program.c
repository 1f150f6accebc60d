#include "config.h"
#include "hardware/program.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/unit/confluent/hardware/fake_program.h"

#define ASK(operation, path, parameters)                                                           \
	"{\"operation\":\"" operation "\",\"path\":\"" path "\",\"parameters\":" parameters "}"

static struct loop *loop;
static struct program *program;
static struct buf got = BUF_INIT(1 << 20); /* frames, each followed by a line end */
static struct buf logged = BUF_INIT(1 << 20);
static int closed;
static char why[ERR_TEXT_MAX];

static void on_frame(const struct frame *frame, void *arg UNUSED)
{
	ck_assert_int_eq(buf_printf(&got, "%.*s\n", (int)frame->len, frame->body), 0);
}

static void on_closed(int rc, const char *text, void *arg UNUSED)
{
	ck_assert_int_lt(rc, 0);
	closed++;
	snprintf(why, sizeof(why), "%s", text);
}

static const struct program_ops ops = {.frame = on_frame, .closed = on_closed};
static const struct program_client root = {.name = "uid 0 pid 12 on mgt3", .may_change = true};
static const struct program_client reader = {.name = "uid 7 pid 13", .may_change = false};

static void on_log(
	enum log_level level UNUSED, const char *module, const char *text, void *arg UNUSED)
{
	ck_assert_int_eq(buf_printf(&logged, "%s: %s\n", module, text), 0);
}

static void set_up(void)
{
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	fake_program_init(loop);
	program = program_new(loop, program_side.path);
	log_set_sink(on_log, NULL);
	closed = 0;
}

static void tear_down(void)
{
	log_set_sink(NULL, NULL);
	program_free(program);
	fake_program_done();
	loop_free(loop);
	buf_done(&got);
	buf_done(&logged);
}

static int ask(struct program_conn *conn, const char *text)
{
	return program_conn_send(conn, FRAME_JSON, text, strlen(text), NULL);
}

static bool has_got(void *arg)
{
	return strstr(buf_cstr(&got), arg) != NULL;
}

static bool is_closed(void *arg UNUSED)
{
	return closed > 0;
}

START_TEST(requests_wait_for_a_program_that_is_starting)
{
	struct program_conn *conn = program_conn_new(program, &root, &ops, NULL);
	struct client *there;

	ck_assert_int_eq(ask(conn, ASK("retrieve", "/nodes/n1/power/state", "null")), 0);
	loop_turns(loop, 200);
	ck_assert_int_eq(closed, 0);
	fake_program_listen();
	there = fake_program_accept();
	client_expect(there, ASK("retrieve", "/nodes/n1/power/state", "null"));
	client_send(there, "{\"state\":{\"value\":\"on\"}}");
	loop_until(loop, has_got, (void *)"\"on\"", "the answer");
	program_conn_free(conn);
	client_expect_closed(there);
}
END_TEST

START_TEST(a_missing_folder_is_reported_at_once_with_the_remedy)
{
	struct program *none = program_new(loop, "/nonexistent/run/api.sock");
	usec_t begin = loop_now(loop);
	struct program_conn *conn = program_conn_new(none, &root, &ops, NULL);

	loop_until(loop, is_closed, NULL, "the failure");
	ck_assert_int_lt(loop_now(loop) - begin, USEC_PER_SEC);
	ck_assert_ptr_nonnull(strstr(why, "collective hardware enable"));
	program_conn_free(conn);
	program_free(none);
}
END_TEST

static bool works(void *arg UNUSED)
{
	return !program_error(program);
}

START_TEST(an_error_ends_with_a_probe_on_demand)
{
	struct client *there;

	fake_program_listen();
	ck_assert(!works(NULL));
	program_probe_now(program);
	program_probe_now(program);
	there = fake_program_accept();
	client_expect(there, "{\"operation\":\"retrieve\",\"path\":\"/version\"}");
	client_send(there, DONE);
	loop_until(loop, works, NULL, "the error to end");
	ck_assert_int_eq(program_side.n, 1);
}
END_TEST

static usec_t on_wait(const char *path UNUSED, void *arg UNUSED)
{
	return 10 * USEC_PER_SEC;
}

START_TEST(the_probe_is_not_held_back_like_a_request)
{
	usec_t begin = loop_now(loop);

	fake_program_listen();
	program_observe(program, &(struct program_observer){.wait = on_wait});
	program_probe_now(program);
	client_expect(fake_program_accept(), "{\"operation\":\"retrieve\",\"path\":\"/version\"}");
	ck_assert_int_lt(loop_now(loop) - begin, USEC_PER_SEC);
}
END_TEST

START_TEST(once_the_version_is_known_the_probe_is_one_that_confluent_does_not_log)
{
	struct client *there;

	fake_program_listen();
	program_probe_now(program);
	client_send(fake_program_accept(), "{\"version\":{\"value\":\"3.15.6\"}}");
	loop_until(loop, works, NULL, "the answer");
	program_probe_now(program);
	there = fake_program_accept();
	client_expect(there, "{\"operation\":\"retrieve\",\"path\":\"/version/health/\"}");
	ck_assert_str_eq(program_version(program), "3.15.6");
}
END_TEST

START_TEST(a_reader_may_only_retrieve_without_parameters)
{
	static const char *const refused[] = {
		ASK("update", "/nodes/n1/power/state", "{\"state\":\"off\"}"),
		ASK("start", "/nodes/n1/console/session", "null"),
		ASK("retrieve", "/nodes/n1/support/servicedata", "{\"dirname\":\"/etc\"}"),
		"{\"operation\":\"resize\"}",
	};
	struct program_conn *conn = program_conn_new(program, &reader, &ops, NULL);

	for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
		ck_assert_int_eq(ask(conn, refused[i]), -EACCES);
	ck_assert_int_eq(program_conn_send(conn, FRAME_TEXT, "x", 1, NULL), -EACCES);
	ck_assert_int_eq(program_conn_send_file(conn, "{}", 2, 0, NULL), -EACCES);
	ck_assert_int_eq(ask(conn, ASK("retrieve", "/nodes/n1/power/state", "{}")), 0);
	ck_assert_uint_eq(logged.len, 0);
	program_conn_free(conn);
}
END_TEST

START_TEST(a_paused_connection_delivers_nothing_until_it_goes_on)
{
	struct program_conn *conn;
	struct client *there;

	fake_program_listen();
	conn = program_conn_new(program, &root, &ops, NULL);
	program_conn_pause(conn, true);
	there = fake_program_accept();
	for (int i = 0; i < 3; i++)
		client_send(there, "{\"bufferage\":1}");
	client_send(there, "{\"last\":1}");
	loop_turns(loop, 20);
	ck_assert_uint_eq(got.len, 0);
	program_conn_pause(conn, false);
	loop_until(loop, has_got, (void *)"{\"last\":1}", "the frames");
	program_conn_free(conn);
}
END_TEST

static bool has_file(void *arg)
{
	struct descriptors *received = arg;
	char c;

	return descriptors_receive(program_side.at[0].fd, &c, 1, received) == 1 && received->n;
}

START_TEST(a_passed_file_arrives_with_its_announcement)
{
	static const char announcement[] = "{\"filename\":\"/srv/fw.bin\",\"mode\":\"rb\"}";
	struct program_conn *conn;
	struct descriptors received = {.n = 0};
	int file = open("/dev/null", O_RDONLY | O_CLOEXEC);
	unsigned char header[4];

	fake_program_listen();
	conn = program_conn_new(program, &root, &ops, NULL);
	ck_assert_int_eq(
		program_conn_send_file(conn, announcement, strlen(announcement), file, NULL), 0);
	close(file);
	fake_program_accept();
	/* confluent reads the header without looking for a descriptor */
	while (read(program_side.at[0].fd, header, sizeof(header)) != sizeof(header))
		loop_turns(loop, 1);
	ck_assert_int_eq(header[0], FRAME_FD);
	loop_until(loop, has_file, &received, "the descriptor");
	descriptors_done(&received);
	program_conn_free(conn);
}
END_TEST

static Suite *program_suite(void)
{
	Suite *suite = suite_create("program for hardware");
	TCase *tc = tcase_create("program");

	tcase_add_checked_fixture(tc, set_up, tear_down);
	tcase_add_test(tc, requests_wait_for_a_program_that_is_starting);
	tcase_add_test(tc, a_missing_folder_is_reported_at_once_with_the_remedy);
	tcase_add_test(tc, an_error_ends_with_a_probe_on_demand);
	tcase_add_test(tc, the_probe_is_not_held_back_like_a_request);
	tcase_add_test(tc, once_the_version_is_known_the_probe_is_one_that_confluent_does_not_log);
	tcase_add_test(tc, a_reader_may_only_retrieve_without_parameters);
	tcase_add_test(tc, a_paused_connection_delivers_nothing_until_it_goes_on);
	tcase_add_test(tc, a_passed_file_arrives_with_its_announcement);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(program_suite)
