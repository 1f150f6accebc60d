/* Asking several members at once. mgt2 answers, mgt3 never does, and mgt9 is no member. */
#include "config.h"

#include "channel/fanout.h"

#include <errno.h>
#include <string.h>

#include "tests/lib/suite.h"
#include "tests/unit/membership/channel/channel_world.h"

#define TIMEOUT (3 * USEC_PER_SEC)

static struct fanout *fanout;
static unsigned done, cancelled;

static int on_question(struct link_stream *stream, const char *member UNUSED,
	const json *subject UNUSED, struct err *err UNUSED, void *arg UNUSED)
{
	link_stream_take(stream, &(struct link_stream_ops){0}, NULL);
	link_stream_finish(stream, NULL);
	return 0;
}

static void on_answer(int rc, const char *why, const struct buf *answer UNUSED, void *arg)
{
	fanout_end(arg, rc, why);
}

static void on_cancel(struct fanout_question *q)
{
	ck_assert_str_eq(q->member, "mgt3");
	cancelled++;
}

static void on_done(void *arg UNUSED)
{
	done++;
}

static bool is_done(void)
{
	return done > 0;
}

static bool one_is_open(void)
{
	return fanout_open(fanout) == 1;
}

static void begin(usec_t timeout)
{
	done = cancelled = 0;
	members[MGT2].open = on_question;
	fanout = fanout_new(&(struct fanout_config){.loop = loop,
		.channel = members[MGT1].channel,
		.timeout = timeout,
		.cancel = on_cancel,
		.done = on_done});
}

static const struct fanout_question *add(const char *member)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct fanout_question *q = fanout_add(fanout, member, NULL);

	json_set_str(subject, "service", "echo");
	fanout_ask(q, subject, LINK_WINDOW, on_answer);
	return q;
}

static void expect_one_end(void)
{
	ck_assert_uint_eq(done, 0);
	run_until(is_done);
	leap(2 * TIMEOUT);
	ck_assert_uint_eq(done, 1);
}

START_TEST(it_ends_from_the_loop_if_nobody_is_asked)
{
	begin(0);
	expect_one_end();
	ck_assert_ptr_null(fanout_failure(fanout));
	fanout_free(fanout);
}
END_TEST

START_TEST(a_failure_at_once_does_not_end_the_others)
{
	const struct fanout_question *stranger, *member;

	begin(0);
	stranger = add("mgt9");
	member = add("mgt2");
	expect_one_end();
	ck_assert(member->ended && member->rc == 0);
	ck_assert_ptr_eq(fanout_failure(fanout), stranger);
	fanout_free(fanout);
	ck_assert_uint_eq(cancelled, 0);
}
END_TEST

START_TEST(a_silent_member_is_cancelled_once)
{
	const struct fanout_question *silent;

	begin(TIMEOUT);
	silent = add("mgt3");
	add("mgt2");
	run_until(one_is_open);
	if (_i) {
		leap(TIMEOUT);
		ck_assert_int_eq(silent->rc, -ECANCELED);
	}
	fanout_free(fanout);
	leap(TIMEOUT);
	ck_assert_uint_eq(cancelled, 1);
	ck_assert_uint_eq(done, (unsigned)_i);
	ck_assert_uint_eq(status_of(MGT1).streams, 0);
}
END_TEST

static const struct {
	const char *text;
	int rc;
} answers[] = {
	{"{\"a\":1}", 0},
	{"[1]", -EBADMSG},
	{"{\"a\":", -EBADMSG},
	{"{\"a\":\"more than the limit\"}", -EFBIG},
};

static int on_json_question(struct link_stream *stream, const char *member UNUSED,
	const json *subject, struct err *err UNUSED, void *arg UNUSED)
{
	const char *text = json_text(json_get(subject, "text"));

	link_stream_take(stream, &(struct link_stream_ops){}, NULL);
	ck_assert_int_eq(link_stream_send(stream, text, strlen(text)), 0);
	link_stream_finish(stream, NULL);
	return 0;
}

START_TEST(only_an_object_is_kept_as_the_answer)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct fanout_question *q;

	begin(0);
	members[MGT2].open = on_json_question;
	json_set_str(subject, "service", "echo");
	json_set_str(subject, "text", answers[_i].text);
	q = fanout_add(fanout, "mgt2", NULL);
	q->answer = json_new_object();
	fanout_ask_json(q, subject, 16);
	expect_one_end();
	ck_assert_int_eq(q->rc, answers[_i].rc);
	ck_assert(q->rc < 0 ? !q->answer : json_get(q->answer, "a") != NULL);
	ck_assert_ptr_eq(fanout_find(fanout, "mgt2"), q);
	ck_assert_ptr_null(fanout_find(fanout, "mgt3"));
	fanout_free(fanout);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("fanout");
	TCase *t = tcase_create("fanout");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, it_ends_from_the_loop_if_nobody_is_asked);
	tcase_add_test(t, a_failure_at_once_does_not_end_the_others);
	tcase_add_loop_test(t, a_silent_member_is_cancelled_once, 0, 2);
	tcase_add_loop_test(t, only_an_object_is_kept_as_the_answer, 0, ARRAY_SIZE(answers));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
