/*
 * Keepalives with several attempts under way, against gateways that answer late, never, or badly.
 */
#include "config.h"

#include "etcd/hedge.h"

#include "base/macros.h"
#include "base/text.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

#define LEASE	 1234
#define PAUSE	 (30 * USEC_PER_MSEC)
#define HELD_MAX 10

/* The keepalives that a gateway got and has not answered. */
struct gateway {
	bool holds, refuses;
	bool hangs; /* the gateway answers no request */
	unsigned n;
	struct fake_request *held[HELD_MAX];
	usec_t came[HELD_MAX];
};

static struct setup s;
static struct gateway gateways[FAKES_MAX];

static void refuse(struct fake_request *request)
{
	fake_answer(request, 503,
		"{\"code\":14,\"message\":\"etcdserver: no leader\",\"error\":\"etcdserver: no "
		"leader\"}");
}

static bool keep(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg)
{
	struct gateway *gateway = arg;

	if (gateway->hangs)
		return true;
	if (!text_eq(path, "/v3/lease/keepalive"))
		return false;
	if (gateway->refuses) {
		refuse(request);
		return true;
	}
	if (!gateway->holds)
		return false;
	ck_assert_uint_lt(gateway->n, HELD_MAX);
	gateway->came[gateway->n] = loop_now(s.loop);
	gateway->held[gateway->n++] = request;
	return true;
}

/* Starts n gateways; the first `holding` answer keepalives only when the test does. */
static void begin(size_t n, size_t holding)
{
	setup_begin(&s, n);
	setup_client(&s, NULL, NULL);
	memset(gateways, 0, sizeof(gateways));
	for (size_t i = 0; i < n; i++) {
		gateways[i].holds = i < holding;
		s.fakes[i].script = keep;
		s.fakes[i].arg = &gateways[i];
	}
}

static void wait_for(const unsigned *count, unsigned wanted)
{
	for (int i = 0; i < 10000 && *count < wanted; i++)
		fake_run_for(s.loop, USEC_PER_MSEC);
	ck_assert_uint_ge(*count, wanted);
}

static struct etcd_hedge *start(usec_t timeout, usec_t pause)
{
	const struct etcd_hedge_options options = {
		.timeout = timeout, .pause = pause, .pool = "lease"};

	return etcd_hedge_keepalive(s.etcd, LEASE, &options, setup_done, &s);
}

static void answer(size_t i, unsigned which)
{
	fake_answer(gateways[i].held[which], 200, "{\"result\":{%s,\"ID\":\"%d\",\"TTL\":\"6\"}}\n",
		fake_header(&s.fakes[i]), LEASE);
}

static size_t current(void)
{
	struct etcd_status status;

	etcd_status(s.etcd, &status);
	for (size_t i = 0; i < status.n; i++) {
		if (status.endpoints[i].current)
			return i;
	}
	return status.n;
}

/* No call is under way, and no further result arrives. */
static void ck_over(unsigned times)
{
	struct etcd_status status;

	fake_run_for(s.loop, 2 * PAUSE);
	ck_assert_uint_eq(s.times, times);
	etcd_status(s.etcd, &status);
	ck_assert_uint_eq(status.calls, 0);
}

START_TEST(a_keepalive_answered_at_once_is_sent_once)
{
	begin(2, 0);
	for (unsigned i = 1; i <= 3; i++) {
		start(30 * USEC_PER_SEC, 15 * USEC_PER_SEC);
		setup_wait(&s);
		assert_outcome(&s, ETCD_OK);
		ck_assert_int_eq(s.ttl, 6);
		ck_assert_uint_eq(s.fakes[0].calls, i);
	}
	ck_assert_uint_eq(s.fakes[1].requests, 0);
	ck_over(3);
	setup_end(&s);
}
END_TEST

START_TEST(a_second_attempt_is_answered_while_the_first_is_late)
{
	usec_t began;

	begin(2, 1);
	began = loop_now(s.loop);
	start(30 * USEC_PER_SEC, PAUSE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	ck_assert_int_ge(s.sent_at, began + PAUSE);
	/* a late endpoint has not failed, but the next keepalive goes to the one that answered */
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_BAD], 0);
	ck_assert_uint_eq(current(), 1);
	answer(0, 0);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(an_endpoint_that_was_late_is_preferred_again_when_it_answers_at_once)
{
	begin(2, 1);
	start(30 * USEC_PER_SEC, PAUSE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	answer(0, 0);
	fake_run_for(s.loop, USEC_PER_SEC);
	ck_assert_uint_eq(current(), 1);
	for (int i = 0; i < 40 && current() == 1; i++)
		fake_run_for(s.loop, USEC_PER_SEC);
	ck_assert_uint_eq(current(), 0);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_GOOD], 0);
	setup_end(&s);
}
END_TEST

START_TEST(a_hanging_endpoint_is_noticed_though_another_one_answers)
{
	begin(2, 0);
	start(30 * USEC_PER_SEC, 15 * USEC_PER_SEC);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	gateways[0].hangs = true;
	start(30 * USEC_PER_SEC, PAUSE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_BAD], 0);
	wait_for(&s.notices[ETCD_NOTICE_BAD], 1);
	ck_assert_ptr_nonnull(strstr(s.notice, s.fakes[0].url));
	setup_end(&s);
}
END_TEST

START_TEST(the_first_attempt_wins_late_and_counts_from_its_own_sending)
{
	usec_t began;

	begin(2, 2);
	began = loop_now(s.loop);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	ck_assert_uint_eq(current(), 0);
	answer(0, 0);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[0].url);
	ck_assert_int_ge(s.sent_at, began);
	ck_assert_int_le(s.sent_at, gateways[0].came[0]);
	ck_assert_uint_eq(current(), 0);
	answer(1, 0);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(two_answers_give_one_result)
{
	begin(2, 2);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	answer(1, 0);
	answer(0, 0);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_second_attempt_that_fails_leaves_the_first_alone)
{
	begin(2, 2);
	start(30 * USEC_PER_SEC, 10 * PAUSE);
	wait_for(&gateways[1].n, 1);
	refuse(gateways[1].held[0]);
	fake_run_for(s.loop, PAUSE);
	ck_assert_uint_eq(s.times, 0);
	answer(0, 0);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[0].url);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_lease_that_is_gone_is_an_answer)
{
	begin(2, 2);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	fake_answer(gateways[1].held[0], 200, "{\"result\":{%s,\"ID\":\"%d\"}}\n",
		fake_header(&s.fakes[1]), LEASE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_NOT_FOUND);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_cluster_that_is_not_there_is_asked_once)
{
	begin(1, 0);
	fake_kill(&s.fakes[0]);
	start(30 * USEC_PER_SEC, PAUSE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(silence_ends_with_the_timeout_and_is_unknown)
{
	usec_t began;

	begin(2, 2);
	began = loop_now(s.loop);
	start(10 * PAUSE, PAUSE);
	wait_for(&gateways[1].n, 1);
	refuse(gateways[1].held[0]);
	setup_wait(&s);
	assert_outcome(&s, ETCD_UNKNOWN);
	ck_assert_int_ge(loop_now(s.loop), began + 10 * PAUSE);
	ck_assert_uint_le(gateways[0].n + gateways[1].n, ETCD_HEDGE_MAX);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(one_unknown_attempt_makes_a_refusal_unknown)
{
	begin(2, 2);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	gateways[0].refuses = gateways[1].refuses = true;
	for (unsigned i = 0; i < gateways[0].n; i++)
		fake_cut(gateways[0].held[i]);
	fake_run_for(s.loop, PAUSE);
	refuse(gateways[1].held[0]);
	setup_wait(&s);
	assert_outcome(&s, ETCD_UNKNOWN);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_single_endpoint_is_asked_again_over_another_connection)
{
	begin(1, 1);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[0].n, 3);
	ck_assert_ptr_ne(gateways[0].held[0], gateways[0].held[1]);
	ck_assert_ptr_ne(gateways[0].held[1], gateways[0].held[2]);
	answer(0, 1);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_over(1);
	setup_end(&s);
}
END_TEST

START_TEST(attempts_have_a_ceiling)
{
	begin(1, 1);
	start(30 * USEC_PER_SEC, USEC_PER_MSEC);
	wait_for(&gateways[0].n, ETCD_HEDGE_MAX);
	fake_run_for(s.loop, PAUSE);
	ck_assert_uint_eq(gateways[0].n, ETCD_HEDGE_MAX);
	answer(0, 0);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	setup_end(&s);
}
END_TEST

START_TEST(a_cancelled_call_has_no_callback)
{
	struct etcd_hedge *hedge;

	begin(2, 2);
	hedge = start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	etcd_hedge_cancel(hedge);
	answer(0, 0);
	answer(1, 0);
	ck_over(0);
	hedge = start(30 * USEC_PER_SEC, PAUSE);
	etcd_hedge_cancel(hedge);
	ck_over(0);
	setup_end(&s);
}
END_TEST

START_TEST(a_hedge_ends_once_when_the_client_is_freed)
{
	begin(2, 2);
	start(30 * USEC_PER_SEC, PAUSE);
	wait_for(&gateways[1].n, 1);
	etcd_free(s.etcd);
	s.etcd = NULL;
	ck_assert_uint_eq(s.times, 1);
	assert_outcome(&s, ETCD_UNKNOWN);
	assert_says(&s, "stopping");
	setup_end(&s);
}
END_TEST

/* One endpoint that has answered, and then left a transaction unanswered. */
static void begin_with_a_silence(void)
{
	const struct etcd_call_options quick = {.timeout = 100 * USEC_PER_MSEC,
		.attempt = 100 * USEC_PER_MSEC,
		.retry = ETCD_RETRY_NEVER};
	static struct failure silent; /* longer than this call */

	silent = (struct failure){"/v3/kv/txn", 0, "", 0, 0};
	begin(1, 0);
	setup_put(&s, NULL); /* so that it is ready, and `quick` is for the answer alone */
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	setup_script(&s, 0, &silent);
	setup_put(&s, &quick);
	setup_wait(&s);
	assert_outcome(&s, ETCD_UNKNOWN);
}

/* Failures of other calls do not delay a keepalive: its answer shows which cluster gave it. */
START_TEST(an_endpoint_that_answered_lately_is_used_without_a_check)
{
	struct failure unborn = {"/version", 0, "", 0, 0};

	begin_with_a_silence();
	setup_script(&s, 0, &unborn);
	start(30 * USEC_PER_SEC, 15 * USEC_PER_SEC);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	/* and it is asked, for the others */
	wait_for(&unborn.seen, 1);
	setup_end(&s);
}
END_TEST

/* Otherwise a member that receives no answers would keep its lease for ever. */
START_TEST(an_endpoint_silent_for_long_is_checked_first)
{
	struct failure unborn = {"/version", 0, "", 0, 0};
	unsigned calls;

	begin_with_a_silence();
	calls = s.fakes[0].calls;
	setup_script(&s, 0, &unborn);
	fake_run_for(s.loop, 3200 * USEC_PER_MSEC);
	start(10 * PAUSE, PAUSE);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_uint_eq(s.fakes[0].calls, calls);
	setup_end(&s);
}
END_TEST

START_TEST(an_answer_of_another_cluster_prolongs_nothing)
{
	begin(1, 0);
	start(30 * USEC_PER_SEC, 15 * USEC_PER_SEC);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	s.fakes[0].cluster_id = 200;
	start(30 * USEC_PER_SEC, 15 * USEC_PER_SEC);
	setup_wait(&s);
	ck_assert_int_ne(s.outcome, ETCD_OK);
	ck_assert_int_eq(s.error, ETCD_ERROR_FOREIGN);
	setup_end(&s);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("etcd hedge");
	TCase *t = tcase_create("attempts");

	tcase_add_test(t, a_keepalive_answered_at_once_is_sent_once);
	tcase_add_test(t, a_second_attempt_is_answered_while_the_first_is_late);
	tcase_add_test(t, an_endpoint_that_was_late_is_preferred_again_when_it_answers_at_once);
	tcase_add_test(t, a_hanging_endpoint_is_noticed_though_another_one_answers);
	tcase_add_test(t, the_first_attempt_wins_late_and_counts_from_its_own_sending);
	tcase_add_test(t, two_answers_give_one_result);
	tcase_add_test(t, a_second_attempt_that_fails_leaves_the_first_alone);
	tcase_add_test(t, a_lease_that_is_gone_is_an_answer);
	tcase_add_test(t, a_cluster_that_is_not_there_is_asked_once);
	tcase_add_test(t, silence_ends_with_the_timeout_and_is_unknown);
	tcase_add_test(t, one_unknown_attempt_makes_a_refusal_unknown);
	tcase_add_test(t, a_single_endpoint_is_asked_again_over_another_connection);
	tcase_add_test(t, attempts_have_a_ceiling);
	tcase_add_test(t, a_cancelled_call_has_no_callback);
	tcase_add_test(t, a_hedge_ends_once_when_the_client_is_freed);
	tcase_add_test(t, an_endpoint_that_answered_lately_is_used_without_a_check);
	tcase_add_test(t, an_endpoint_silent_for_long_is_checked_first);
	tcase_add_test(t, an_answer_of_another_cluster_prolongs_nothing);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(suite)
