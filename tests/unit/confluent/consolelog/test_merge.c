/* consolelog/log_merge.h in virtual time. The feed and the channel are replaced by members that send a given text. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
#include "consolelog/log_feed.h"
#include "consolelog/log_merge.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define END "E0 \n"
/* As the last byte of an answer: the member sends no more, but keeps the stream open. */
#define HANGS "~"

constexpr size_t MEMBERS = 3;
/* In natural order. The second is this server. */
static const char *const names[MEMBERS] = {"m1", "m2", "m10"};

static struct sender {
	const char *rest; /* NULL: it can't be reached */
	struct loop_timer *timer;
	const struct link_stream_ops *ops; /* NULL: it is the feed */
	log_feed_fn *fn;
	void *arg;
} senders[MEMBERS];

static struct loop *loop;
static size_t piece; /* bytes that arrive at a time */
static struct buf result;

static void sender_on_timer(void *arg)
{
	struct sender *s = arg;
	CLEANUP(buf_done) struct buf data = BUF_INIT(2 * LINK_WINDOW);
	const size_t len = MIN(strcspn(s->rest, HANGS), piece);

	if (text_eq(s->rest, HANGS))
		return;
	ck_assert_int_eq(buf_add(&data, s->rest, len), 0);
	s->rest += len;
	if (!s->ops)
		s->fn(data.data, len, s->arg);
	else if (len)
		s->ops->readable(&data, s->arg);
	else
		s->ops->closed(0, "", s->arg);
}

int log_feed_new(struct log_feed **ret, const struct runtime *rt UNUSED,
	const struct log_query *query UNUSED, log_feed_fn *fn, void *arg, struct err *err UNUSED)
{
	senders[1].fn = fn;
	senders[1].arg = arg;
	*ret = (struct log_feed *)&senders[1];
	return 0;
}

void log_feed_resume(struct log_feed *feed)
{
	loop_timer_after(((struct sender *)feed)->timer, 0);
}

void log_feed_free(struct log_feed *feed)
{
	if (feed)
		loop_timer_at(((struct sender *)feed)->timer, USEC_NEVER);
}

int channel_open_with(struct link_stream **ret, struct channel *channel UNUSED, const char *member,
	unsigned flags UNUSED, const json *subject UNUSED, const struct link_stream_ops *ops,
	void *arg, struct err *err)
{
	struct sender *s = &senders[text_eq(member, names[0]) ? 0 : 2];

	if (!s->rest)
		return err_set(err, -EHOSTUNREACH, "no\033route");
	s->ops = ops;
	s->arg = arg;
	*ret = (struct link_stream *)s;
	return 0;
}

void link_stream_pause(struct link_stream *stream, bool paused)
{
	loop_timer_at(((struct sender *)stream)->timer, paused ? USEC_NEVER : loop_now(loop));
}

void link_stream_free(struct link_stream *stream, const char *why UNUSED)
{
	link_stream_pause(stream, true);
}

static void on_wake(void *arg)
{
	loop_timer_after(*(struct loop_timer **)arg, 0);
}

static void on_woken(void *arg UNUSED)
{
	loop_stop(loop);
}

/* Returns the items: "MEMBER:LINE|" or "MEMBER!WARNING|". */
static const char *merge_answers(const char *const answers[MEMBERS], int64_t lines)
{
	struct identity identity = {.name = "m2"};
	const struct runtime rt = {.loop = loop, .identity = &identity};
	struct loop_timer *woken = loop_timer_new(loop, "woken", on_woken, NULL);
	const struct log_merge_config config = {
		.rt = &rt,
		.query = &(struct log_query){.node = "n1", .lines = lines},
		.members = (const char *const[]){"m10", "m1"},
		.n_members = 2,
		.wake = on_wake,
		.arg = &woken,
	};
	struct log_merge *merge;
	struct log_item item;
	enum log_step step;

	for (size_t i = 0; i < MEMBERS; i++)
		senders[i].rest = answers[i];
	merge = log_merge_new(&config);
	while ((step = log_merge_next(merge, &item)) != LOG_STEP_END) {
		if (step == LOG_STEP_WAIT)
			ck_assert_int_eq(loop_run(loop, NULL), 0);
		else if (step != LOG_STEP_AGAIN)
			ck_assert_int_eq(buf_printf(&result, "%s%c%s|", item.member,
						 step == LOG_STEP_LINE ? ':' : '!', item.text),
				0);
	}
	log_merge_free(merge);
	loop_timer_free(woken);
	return buf_cstr(&result);
}

#define MISSING "!the rest of its log is missing: "
#define INVALID MISSING "its answer is not a console log|"

static const struct row {
	int64_t lines;
	const char *answers[MEMBERS];
	const char *items;
} rows[] = {
	{0, {END, END, END}, ""},
	/* by time, then by name; a member's own order stays if its clock went back */
	{0, {"L2 b\nL5 e\n" END, "L2 c\n" END, "L1 a\nL2 d\n" END}, "m10:a|m1:b|m2:c|m10:d|m1:e|"},
	{0, {"L5 b\nL1 c\n" END, "L3 a\n" END, END}, "m2:a|m1:b|m1:c|"},
	/* the latest lines */
	{2, {"C2 \nL1 a\nL4 d\n" END, "C2 \nL2 b\nL3 c\n" END, END}, "m2:c|m1:d|"},
	{9, {"C1 \nL1 a\n" END, "C1 \nL2 b\n" END, END}, "m1:a|m2:b|"},
	{1, {"C9 \n" END, "C1 \nL2 b\n" END, END}, "m2:b|"},
	/* shared storage */
	{0, {"P1 x\nL1 a\nL1 a\n" END, "P1 x\nL1 a\nL1 a\nL2 b\n" END, END}, "m1:a|m1:a|m2:b|"},
	{0, {"P2 x\nL1 b\n" END, "P1 x\nL1 a\nL1 b\n" END, END}, "m2:a|m1:b|"},
	{3,
		{"C2 \nS2 x\nP1 x\nL2 b\nL3 c\n" END, "C2 \nS2 x\nP1 x\nL2 b\nL3 c\n" END,
			"C2 \nS2 y\nP1 y\nL0 old\nL1 a\n" END},
		"m10:a|m1:b|m1:c|"},
	/* the shared log has grown between the reads */
	{2, {"C2 \nS2 x\nP1 x\nL1 a\nL1 b\n" END, "C2 \nS2 x\nP2 x\nL1 b\nL1 c\n" END, END},
		"m1:b|m2:c|"},
	/* equal lines that are no repeats: other logs, no ids, and the logs of cloned servers */
	{0, {"P1 x\nL1 a\n" END, "P1 y\nL1 a\n" END, END}, "m1:a|m2:a|"},
	{0, {"L1 a\n" END, "L1 a\n" END, END}, "m1:a|m2:a|"},
	{0, {"P7 x\nL1 panic\n" END, "P7 x\nL9 panic\n" END, END}, "m1:panic|m2:panic|"},
	/* a member that fails costs only its own lines */
	{0, {NULL, "L1 a\n" END, END}, "m1!could not be queried: no?route|m2:a|"},
	{0, {"L1 a\nL2 cu", "L3 b\n" END, END}, "m1:a|m1" MISSING "its answer was truncated|m2:b|"},
	{0, {"L3 b\n" END, "L1 a\n", END}, "m2:a|m2" MISSING "its answer was truncated|m1:b|"},
	{0, {"L1 a\n" HANGS, "L3 b\n" END, END},
		"m1:a|m1" MISSING "timed out; check the disk that holds its logs|m2:b|"},
	{0, {"W0 damaged\nL1 a\n" END, END, END}, "m1!damaged|m1:a|"},
	/* what a later release may send, and what none does */
	{0, {"Z5 new\nA0 \nL1 a\n" END "L2 b\n", END, END}, "m1:a|"},
	{0, {"L1 \033[2J\xff\r\n" END, END, END}, "m1:?[2J??|"},
	{0, {"L1 a\n\nL2 b\n" END, END, END}, "m1:a|m1" INVALID},
	{0, {"L1\n" END, END, END}, "m1" INVALID},
	{0, {" a\n" END, END, END}, "m1" INVALID},
	{0, {"L-1 a\n" END, END, END}, "m1" INVALID},
	{0, {"L4294967296 a\n" END, END, END}, "m1" INVALID},
};

/* Each row arrives whole, and byte by byte. */
START_TEST(answers_are_merged)
{
	const struct row *row = &rows[_i / 2];

	piece = _i % 2 ? 1 : LINK_WINDOW;
	ck_assert_str_eq(merge_answers(row->answers, row->lines), row->items);
}
END_TEST

/* With _i it does not even fit into the buffer. */
START_TEST(a_message_that_is_too_long_is_refused)
{
	const int len = _i ? 3 * (int)LINK_WINDOW : LOG_MESSAGE_BYTES;
	CLEANUP(freep) char *endless = xasprintf("L1 %*s\n" END, len, "");

	piece = LINK_WINDOW;
	ck_assert_str_eq(merge_answers((const char *const[]){endless, "L1 a\n" END, END}, 0),
		"m1" INVALID "m2:a|");
}
END_TEST

static void set_up(void)
{
	test_clock_leaps = true;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	for (size_t i = 0; i < MEMBERS; i++)
		senders[i] = (struct sender){
			.timer = loop_timer_new(loop, "sender", sender_on_timer, &senders[i])};
	buf_init(&result, 4096);
}

static void tear_down(void)
{
	for (size_t i = 0; i < MEMBERS; i++)
		loop_timer_free(senders[i].timer);
	loop_free(loop);
	buf_done(&result);
}

static Suite *make_suite(void)
{
	Suite *s = suite_create("log_merge");
	TCase *t = tcase_create("log_merge");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, answers_are_merged, 0, 2 * ARRAY_SIZE(rows));
	tcase_add_loop_test(t, a_message_that_is_too_long_is_refused, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
