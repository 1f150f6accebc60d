/*
 * Two barriers that speak over real channels.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "barrier/barrier.h"
#include "tests/lib/suite.h"
#include "tests/unit/membership/channel/channel_world.h"

#define TTL (3 * USEC_PER_SEC)

static struct side {
	struct barrier *barrier;
	int64_t applied, needed, withheld, asked;
	json *needs; /* of the last question */
	unsigned questions;
	bool polled;
	enum asker asker;
	const char *other; /* NULL: no other member is active */
} one, two;
static unsigned ended;
static bool completed;

static unsigned on_members(const char **ret, unsigned max UNUSED, void *arg)
{
	*ret = ((struct side *)arg)->other;
	return *ret != NULL;
}

static int64_t on_applied(void *arg)
{
	return ((struct side *)arg)->applied;
}

static int64_t on_needed(void *arg)
{
	return ((struct side *)arg)->needed;
}

static int64_t on_withheld(void *arg)
{
	return ((struct side *)arg)->withheld;
}

static void on_asked(int64_t revision, const json *needs, enum asker asker, void *arg)
{
	struct side *side = arg;

	side->asker = asker;
	side->asked = revision;
	side->questions++;
	json_free(side->needs);
	side->needs = needs ? json_clone(needs) : NULL;
}

static int on_open(struct link_stream *stream, const char *member UNUSED, const json *subject,
	struct err *err, void *arg UNUSED)
{
	two.polled = json_get(subject, "poll");
	return barrier_accept(two.barrier, stream, subject, err);
}

static void on_done(bool complete, void *arg UNUSED)
{
	ended++;
	completed = complete;
}

static bool has_ended(void)
{
	return ended > 0;
}

static bool two_is_asked(void)
{
	return two.asked == 10;
}

static bool two_has_no_stream(void)
{
	return status_of(MGT2).streams == 0;
}

static void start(struct side *side, unsigned member, const char *other, bool follows)
{
	const struct barrier_config config = {
		.loop = loop,
		.channel = members[member].channel,
		.timeout = TTL,
		.members = on_members,
		.applied = follows ? on_applied : NULL,
		.needed = on_needed,
		.withheld = on_withheld,
		.asked = on_asked,
		.arg = side,
	};

	*side = (struct side){.barrier = barrier_new(&config), .other = other};
}

static void begin(void)
{
	setup();
	start(&one, MGT1, "mgt2", false);
	start(&two, MGT2, "mgt1", true);
	members[MGT2].open = on_open;
	ended = 0;
}

static void end(void)
{
	barrier_free(one.barrier);
	barrier_free(two.barrier);
	json_free(TAKE(one.needs));
	json_free(TAKE(two.needs));
	teardown();
}

static struct barrier_wait *wait_for_two(void)
{
	struct barrier_wait *wait = barrier_wait(one.barrier, 10, NULL, on_done, NULL);

	ck_assert_int_eq(one.asked, 10);
	run_until(two_is_asked);
	ck_assert_uint_eq(ended, 0);
	return wait;
}

static void assert_ends(bool complete)
{
	run_until(has_ended);
	ck_assert_uint_eq(ended, 1);
	ck_assert_int_eq(completed, complete);
}

START_TEST(it_waits_for_the_other_confluent_through_a_restart_of_its_agent)
{
	wait_for_two();
	barrier_free(two.barrier);
	channel_free(members[MGT2].channel);
	members[MGT2].channel = channel_of(&members[MGT2], "mgt2", "c");
	start(&two, MGT2, "mgt1", true);
	run_until(two_is_asked);
	ck_assert_uint_eq(ended, 0);
	two.applied = 10;
	barrier_changed(two.barrier);
	assert_ends(true);
}
END_TEST

START_TEST(members_without_a_following_confluent_are_done)
{
	barrier_free(TAKE(two.barrier));
	if (_i == 0)
		serve_tls(&members[MGT2], false); /* release 0.1.0 */
	else
		start(&two, MGT2, "mgt1", false);
	barrier_wait(one.barrier, 10, NULL, on_done, NULL);
	assert_ends(true);
}
END_TEST

START_TEST(it_ends_when_the_member_is_no_longer_active)
{
	wait_for_two();
	one.other = NULL;
	barrier_changed(one.barrier);
	assert_ends(true);
	run_until(two_has_no_stream);
}
END_TEST

START_TEST(it_ends_when_the_time_is_up)
{
	wait_for_two();
	leap(TTL);
	assert_ends(false);
}
END_TEST

START_TEST(it_ends_with_the_barrier)
{
	wait_for_two();
	barrier_free(TAKE(one.barrier));
	assert_ends(false);
	run_until(two_has_no_stream);
}
END_TEST

START_TEST(a_forgotten_wait_leaves_nothing_once_the_member_confirms)
{
	barrier_forget(wait_for_two());
	two.applied = 10;
	barrier_changed(two.barrier);
	run_until(two_has_no_stream);
	ck_assert_uint_eq(ended, 0);
}
END_TEST

static bool two_is_asked_again(void)
{
	return two.questions == 2;
}

static void two_has_needs(int64_t revision)
{
	two.needed = revision;
	barrier_changed(two.barrier);
}

START_TEST(a_wait_for_a_node_ends_before_confluent_has_the_rest)
{
	barrier_wait_for_node(one.barrier, 10, "n1", on_done, NULL);
	run_until(two_is_asked);
	ck_assert_str_eq(json_text(json_first(two.needs)), "n1");
	two_has_needs(10);
	assert_ends(true);
}
END_TEST

START_TEST(an_answer_tells_whether_the_key_is_withheld)
{
	static const int64_t withheld[] = {9, 10, INT64_MAX};

	two.withheld = withheld[_i];
	barrier_wait_for_node(one.barrier, 10, "n1", on_done, NULL);
	two_has_needs(10);
	assert_ends(true);
	ck_assert_int_eq(barrier_withholds(one.barrier, 10), _i > 0);
	ck_assert_int_eq(barrier_withholds(two.barrier, 10), _i > 0);
	ck_assert(!barrier_withholds(one.barrier, 11));
}
END_TEST

START_TEST(a_wait_for_everything_does_not_end_with_some_nodes)
{
	barrier_wait_for_node(one.barrier, 9, "n1", on_done, NULL);
	wait_for_two();
	ck_assert_ptr_null(two.needs);
	two_has_needs(10);
	leap(TTL);
	run_until(has_ended);
	ck_assert(!completed);
}
END_TEST

START_TEST(an_answer_does_not_count_for_a_node_that_the_question_lacked)
{
	barrier_wait_for_node(one.barrier, 10, "n1", on_done, NULL);
	run_until(two_is_asked);
	if (_i) {
		two_has_needs(10);
		assert_ends(true);
	}
	barrier_wait_for_node(one.barrier, 10, "n2", on_done, NULL);
	two_has_needs(10);
	run_until(two_is_asked_again);
	ck_assert_str_eq(
		json_text(_i ? json_first(two.needs) : json_next(json_first(two.needs))), "n2");
}
END_TEST

static bool two_is_asked_once(void)
{
	return two.questions == 1;
}

START_TEST(many_nodes_take_several_questions)
{
	for (int i = 0; i < 150; i++)
		barrier_wait_for_node(
			one.barrier, 10 + i, "a-node-with-a-rather-long-name-0001", on_done, NULL);
	run_until(two_is_asked_once);
	ck_assert_int_eq(two.asked, 109);
	ck_assert_uint_eq(json_count(two.needs), 100);
	two_has_needs(two.asked);
	run_until(two_is_asked_again);
	ck_assert_uint_eq(ended, 100);
	ck_assert_int_eq(two.asked, 159);
	ck_assert_uint_eq(json_count(two.needs), 50);
}
END_TEST

START_TEST(a_question_without_a_revision_is_refused)
{
	ask(&first, MGT1, "mgt2");
	first_fails_with("revision");
}
END_TEST

START_TEST(the_other_member_learns_whether_a_report_waits)
{
	struct barrier_wait *wait = barrier_wait_for_node(one.barrier, 10, "n1", on_done, NULL);

	if (_i)
		barrier_mark_report(wait);
	run_until(two_is_asked);
	ck_assert_int_eq(one.asker, ASKER_SELF);
	ck_assert_int_eq(two.asker, _i ? ASKER_REPORT : ASKER_PATIENT);
	ck_assert_str_eq(barrier_late_member(one.barrier, wait), "mgt2");
}
END_TEST

START_TEST(a_poll_says_that_no_node_waits)
{
	barrier_free(one.barrier);
	one.barrier = barrier_new(&(struct barrier_config){.loop = loop,
		.channel = members[MGT1].channel,
		.kind = BARRIER_POLL,
		.timeout = TTL,
		.members = on_members,
		.arg = &one});
	two.applied = 10;
	barrier_wait_for_member(one.barrier, 10, "mgt2", on_done, NULL);
	assert_ends(true);
	ck_assert(two.polled);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("barrier/barrier");
	TCase *t = tcase_create("barrier");

	tcase_add_checked_fixture(t, begin, end);
	tcase_add_test(t, it_waits_for_the_other_confluent_through_a_restart_of_its_agent);
	tcase_add_loop_test(t, members_without_a_following_confluent_are_done, 0, 2);
	tcase_add_test(t, it_ends_when_the_member_is_no_longer_active);
	tcase_add_test(t, it_ends_when_the_time_is_up);
	tcase_add_test(t, it_ends_with_the_barrier);
	tcase_add_test(t, a_forgotten_wait_leaves_nothing_once_the_member_confirms);
	tcase_add_test(t, a_wait_for_a_node_ends_before_confluent_has_the_rest);
	tcase_add_loop_test(t, an_answer_tells_whether_the_key_is_withheld, 0, 3);
	tcase_add_test(t, a_wait_for_everything_does_not_end_with_some_nodes);
	tcase_add_loop_test(t, an_answer_does_not_count_for_a_node_that_the_question_lacked, 0, 2);
	tcase_add_test(t, many_nodes_take_several_questions);
	tcase_add_test(t, a_question_without_a_revision_is_refused);
	tcase_add_loop_test(t, the_other_member_learns_whether_a_report_waits, 0, 2);
	tcase_add_test(t, a_poll_says_that_no_node_waits);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
