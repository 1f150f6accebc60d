#include "config.h"
#include "supervisor/message.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "tests/lib/suite.h"
#include "wire/frame.h"

static json *parse(const char *text)
{
	struct err err = {""};
	json *value;

	ck_assert_msg(json_parse(text, strlen(text), &value, &err) == 0, "%s", err.text);
	return value;
}

START_TEST(an_order_is_read_as_it_was_written)
{
	const struct supervisor_order order = {.kind = (enum supervisor_order_kind)_i,
		.id = UINT64_MAX,
		.first = _i == SUPERVISOR_START,
		.file = "snapshots/a",
		.checked = false};
	CLEANUP(json_freep) json *message = supervisor_order_new(&order);
	struct supervisor_order read;

	ck_assert_int_eq(supervisor_order_read(message, &read, NULL), 0);
	ck_assert_int_eq(read.kind, order.kind);
	ck_assert_uint_eq(read.id, order.id);
	ck_assert_int_eq(read.first, order.first);
	ck_assert_str_eq(read.file, _i == SUPERVISOR_RESTORE ? order.file : "");
}
END_TEST

static const struct {
	const char *text;
	int rc;
	const char *why;
} orders[] = {
	{"{\"order\":\"start\",\"id\":\"1\",\"later\":[1]}", 0, ""}, /* of a later version */
	{"{\"order\":\"dance\",\"id\":\"1\"}", -ENOSYS, "does not support 'dance'"},
	{"{\"order\":\"start\"}", -EINVAL, "'id' is missing"},
	{"{\"id\":\"1\"}", -EINVAL, "'order' is missing"},
	{"{\"order\":7,\"id\":\"1\"}", -EINVAL, "expected a string"},
	{"{\"order\":\"start\",\"id\":\"1\",\"first\":\"yes\"}", -EINVAL, "'first'"},
	{"[]", -EINVAL, "malformed"},
	{"17", -EINVAL, "malformed"},
};

START_TEST(an_order_may_be_of_another_version_or_malformed)
{
	CLEANUP(json_freep) json *message = parse(orders[_i].text);
	struct supervisor_order order = {0};
	struct err err = {""};

	ck_assert_int_eq(supervisor_order_read(message, &order, &err), orders[_i].rc);
	ck_assert_msg(strstr(err.text, orders[_i].why), "%s", err.text);
	if (orders[_i].rc != -EINVAL)
		ck_assert_uint_eq(order.id, 1);
}
END_TEST

START_TEST(a_status_is_read_as_it_was_written)
{
	const struct supervisor_status status = {.state = (enum supervisor_state)_i,
		.why = "w",
		.pid = 17,
		.since = (usec_t)1 << 60,
		.running = "3.4.23",
		.installed = "3.5.16",
		.output = "o\n",
		.setup = "s",
		.damaged = true,
		.data = true};
	CLEANUP(json_freep) json *message = supervisor_status_new(&status);
	struct supervisor_status read = {0};
	struct supervisor_answer answer;

	ck_assert_int_eq(supervisor_reply_read(message, &answer, &read, NULL), 0);
	ck_assert_int_eq(read.state, status.state);
	ck_assert_str_eq(read.why, "w");
	ck_assert_int_eq(read.pid, 17);
	ck_assert_int_eq(read.since, status.since);
	ck_assert_str_eq(read.running, "3.4.23");
	ck_assert_str_eq(read.installed, "3.5.16");
	ck_assert_str_eq(read.output, "o\n");
	ck_assert_str_eq(read.setup, "s");
	ck_assert(read.data);
	ck_assert(read.damaged);
}
END_TEST

static const struct {
	const char *text;
	int rc, answered;
	enum supervisor_state state;
} replies[] = {
	{"{\"status\":{\"state\":\"running\"}}", 0, 0, SUPERVISOR_RUNNING},
	{"{\"status\":{\"state\":\"dancing\",\"x\":{}}}", 0, 0, SUPERVISOR_UNKNOWN},
	{"{\"status\":{\"state\":\"running\",\"pid\":-1}}", 0, 0, SUPERVISOR_RUNNING},
	{"{\"status\":{}}", -EINVAL, 0, 0},
	{"{\"status\":[]}", -EINVAL, 0, 0},
	{"{\"news\":{}}", -EINVAL, 0, 0},
	{"{\"answer\":{\"id\":\"1\"}}", 1, 0, 0},
	{"{\"answer\":{\"id\":\"1\",\"error\":\"no\"}}", 1, -EIO, 0},
	{"{\"answer\":{\"id\":\"1\",\"error\":\"no\",\"errno\":2}}", 1, -ENOENT, 0},
	{"{\"answer\":{\"id\":\"1\",\"error\":\"no\",\"errno\":-99999999999}}", 1, -EIO, 0},
	{"{\"answer\":{}}", -EINVAL, 0, 0},
};

START_TEST(a_reply_may_be_of_another_version_or_malformed)
{
	CLEANUP(json_freep) json *message = parse(replies[_i].text);
	struct supervisor_status status = {0};
	struct supervisor_answer answer = {0};

	ck_assert_int_eq(supervisor_reply_read(message, &answer, &status, NULL), replies[_i].rc);
	if (replies[_i].rc == 1)
		ck_assert_int_eq(answer.rc, replies[_i].answered);
	if (replies[_i].rc == 0) {
		ck_assert_int_eq(status.state, replies[_i].state);
		ck_assert_int_eq(status.pid, 0);
		ck_assert_str_eq(status.installed, "");
	}
}
END_TEST

static const struct {
	const char *bytes;
	size_t len;
	int rc;
} frames[] = {
	{"", 0, 0},
	{"\x01\x00\x00", 3, 0},
	{"\x01\x00\x00\x02{", 5, 0},
	{"\x01\x00\x00\x02{}", 6, 1},
	{"\x01\x00\x00\x02{]", 6, -EINVAL},
	{"\x00\x00\x00\x02{}", 6, -EPROTO},
	{"\x01\xff\xff\xff", 4, -EMSGSIZE},
	{"GET / HTTP/1.1\r\n", 16, -EPROTO},
	{"\x01\x00\x00\x00", 4, -ESHUTDOWN},
};

START_TEST(what_is_no_message_ends_the_connection)
{
	struct buf b = BUF_INIT(SUPERVISOR_MESSAGE_MAX);
	json *message = NULL;

	ck_assert_int_eq(buf_add(&b, frames[_i].bytes, frames[_i].len), 0);
	ck_assert_int_eq(supervisor_message_take(&b, &message, NULL), frames[_i].rc);
	ck_assert_int_eq(message != NULL, frames[_i].rc == 1);
	json_free(message);
	buf_done(&b);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: messages");
	TCase *tcase = tcase_create("message");

	tcase_add_loop_test(tcase, an_order_is_read_as_it_was_written, 0, SUPERVISOR_ORDERS);
	tcase_add_loop_test(
		tcase, an_order_may_be_of_another_version_or_malformed, 0, (int)ARRAY_SIZE(orders));
	tcase_add_loop_test(tcase, a_status_is_read_as_it_was_written, 0, SUPERVISOR_STATES);
	tcase_add_loop_test(
		tcase, a_reply_may_be_of_another_version_or_malformed, 0, (int)ARRAY_SIZE(replies));
	tcase_add_loop_test(
		tcase, what_is_no_message_ends_the_connection, 0, (int)ARRAY_SIZE(frames));
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(make_suite)
