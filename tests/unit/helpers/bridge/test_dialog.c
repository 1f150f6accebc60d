/*
 * When a console session may be stopped. The test is confluent.
 */
#include "config.h"
#include "bridge/dialog.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"
#include "wire/frame.h"

static struct loop *loop;
static struct dialog *dialog;
static int confluent, answers, result;

int __wrap_net_connect_unix(const char *path, struct err *err);

int __wrap_net_connect_unix(const char *path UNUSED, struct err *err UNUSED)
{
	int pair[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	confluent = pair[0];
	return pair[1];
}

static void say(const char *text)
{
	CLEANUP(buf_done) struct buf frame = BUF_INIT(256);

	ck_assert_int_eq(frame_put(&frame, FRAME_JSON, text, strlen(text)), 0);
	ck_assert_int_eq(write(confluent, frame.data, frame.len), (ssize_t)frame.len);
}

static void on_answer(const struct dialog_answer *answer, void *arg UNUSED)
{
	answers++;
	result = answer->rc;
}

static bool is_answered(void *arg UNUSED)
{
	return answers > 0;
}

static void set_up(void)
{
	answers = 0;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	dialog = dialog_new(loop, "api.sock", NULL);
	dialog_ask(dialog, dialog_request("start", NULL, "/nodes/n1/console/session"),
		3600 * USEC_PER_SEC, on_answer);
	say("{\"authpassed\":1}");
	say("{\"started\":1}");
	say("{\"bufferage\":3}");
}

static void tear_down(void)
{
	dialog_free(dialog);
	close(confluent);
	loop_free(loop);
}

START_TEST(a_session_that_is_attached_is_answered)
{
	say("{\"clientcount\":1}");
	loop_until(loop, is_answered, NULL, "the answer");
	ck_assert_int_eq(result, 0);
}
END_TEST

START_TEST(a_session_that_has_only_started_times_out_early)
{
	loop_until(loop, is_answered, NULL, "the answer");
	ck_assert_int_eq(result, -ETIMEDOUT);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("bridge: dialogs");
	TCase *t = tcase_create("console sessions");

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_session_that_is_attached_is_answered);
	tcase_add_test(t, a_session_that_has_only_started_times_out_early);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
