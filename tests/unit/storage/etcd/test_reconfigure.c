/*
 * Other endpoints for a running client, against scripted gateways.
 */
#include "config.h"

#include <errno.h>

#include "base/mem.h"
#include "etcd/hedge.h"
#include "etcd/watch.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

static struct setup s;
static const struct etcd_call_options once = {
	.timeout = 5 * USEC_PER_SEC, .attempt = 5 * USEC_PER_SEC, .retry = ETCD_RETRY_NEVER};

/* Keeps the requests of one path until the test answers them. */
static struct {
	const char *path;
	struct fake_request *request;
} held;

static bool hold(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg UNUSED)
{
	if (!text_eq(path, held.path))
		return false;
	held.request = request;
	return true;
}

static void hold_at(size_t i, const char *path)
{
	held.path = path;
	held.request = NULL;
	s.fakes[i].script = hold;
}

static void wait_for_held(void)
{
	for (int i = 0; i < 5000 && !held.request; i++)
		fake_run_for(s.loop, USEC_PER_MSEC);
	ck_assert_ptr_nonnull(held.request);
}

/* The first endpoint is in use. */
static void begin(size_t n, size_t endpoints)
{
	setup_begin(&s, n);
	s.n = endpoints;
	setup_client(&s, NULL, NULL);
	s.n = n;
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
}

/* Numbers of gateways, as text. */
static void reconfigure(const char *list)
{
	const char *urls[FAKES_MAX];
	const struct etcd_config config = {.endpoints = urls, .n_endpoints = strlen(list)};
	struct err err = {""};

	for (size_t i = 0; i < strlen(list); i++)
		urls[i] = s.fakes[list[i] - '0'].url;
	ck_assert_msg(etcd_reconfigure(s.etcd, &config, &err) == 0, "%s", err.text);
}

static void get_from(size_t i)
{
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[i].url);
}

START_TEST(a_request_under_way_is_answered_by_an_endpoint_that_left)
{
	begin(2, 1);
	hold_at(0, "/v3/kv/txn");
	setup_put(&s, &once);
	wait_for_held();
	reconfigure("1");
	get_from(1);
	fake_answer(held.request, 200, "{%s,\"succeeded\":true}", fake_header(&s.fakes[0]));
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[0].url);
	get_from(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_keepalive_goes_on_when_an_endpoint_that_left_ends)
{
	begin(2, 1);
	hold_at(0, "/v3/lease/keepalive");
	etcd_keepalive(s.etcd, 1234, &once, setup_done, &s);
	wait_for_held();
	reconfigure("1");
	fake_kill(&s.fakes[0]);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_BAD], 0);
	setup_end(&s);
}
END_TEST

START_TEST(a_write_without_an_answer_stays_unknown)
{
	begin(2, 1);
	hold_at(0, "/v3/kv/txn");
	setup_put(&s, NULL);
	wait_for_held();
	reconfigure("1");
	fake_kill(&s.fakes[0]);
	setup_wait(&s);
	assert_outcome(&s, ETCD_UNKNOWN);
	ck_assert_uint_eq(s.fakes[1].calls, 0);
	setup_end(&s);
}
END_TEST

START_TEST(a_call_that_waits_for_an_endpoint_leaves_with_it)
{
	setup_begin(&s, 2);
	s.n = 1;
	setup_client(&s, NULL, NULL);
	s.n = 2;
	hold_at(0, "/version");
	setup_put(&s, &once);
	wait_for_held();
	reconfigure("1");
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	setup_end(&s);
}
END_TEST

START_TEST(endpoints_that_stay_are_used_without_a_check)
{
	unsigned requests;

	begin(3, 2);
	requests = s.fakes[0].requests;
	reconfigure("02");
	get_from(0);
	ck_assert_uint_eq(s.fakes[0].requests, requests + 1);
	ck_assert_uint_eq(s.fakes[2].requests, 0);
	setup_end(&s);
}
END_TEST

START_TEST(an_earlier_endpoint_takes_over_once_it_has_answered)
{
	struct etcd_status status;

	begin(2, 1);
	hold_at(1, "/version");
	reconfigure("10");
	wait_for_held();
	get_from(0);
	s.fakes[1].script = NULL;
	fake_answer(held.request, 200, "{\"etcdserver\":\"3.5.16\"}");
	do {
		fake_run_for(s.loop, USEC_PER_MSEC);
		etcd_status(s.etcd, &status);
	} while (!status.endpoints[0].current);
	get_from(1);
	setup_end(&s);
}
END_TEST

START_TEST(an_endpoint_that_returns_is_made_ready_again)
{
	unsigned requests;

	begin(2, 1);
	reconfigure("1");
	get_from(1);
	requests = s.fakes[0].requests;
	reconfigure("0");
	get_from(0);
	ck_assert_uint_eq(s.fakes[0].requests, requests + 3);
	for (int i = 0; i < 40; i++)
		reconfigure(i & 1 ? "0" : "10");
	get_from(0);
	setup_end(&s);
}
END_TEST

START_TEST(a_failed_endpoint_is_forgotten)
{
	begin(2, 2);
	fake_kill(&s.fakes[0]);
	get_from(1);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_BAD], 1);
	reconfigure("1");
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_GOOD], 1);
	ck_assert_ptr_nonnull(strstr(s.notice, "no longer an endpoint"));
	get_from(1);
	setup_end(&s);
}
END_TEST

START_TEST(a_wrong_endpoint_changes_nothing)
{
	const char *const urls[] = {s.fakes[1].url, "ftp://e1"};
	const struct etcd_config config = {.endpoints = urls, .n_endpoints = 2};
	struct err err = {""};

	begin(2, 1);
	ck_assert_int_eq(etcd_reconfigure(s.etcd, &config, &err), -EINVAL);
	ck_assert_ptr_nonnull(strstr(err.text, "ftp://e1"));
	get_from(0);
	setup_end(&s);
}
END_TEST

static int ended; /* 1 + the reason */

static void on_created(int64_t head UNUSED, void *arg UNUSED)
{
	s.done = true;
}

static void on_event(const struct etcd_event *event UNUSED, void *arg UNUSED)
{
}

static void on_batch(int64_t revision UNUSED, void *arg UNUSED)
{
}

static void on_ended(enum etcd_watch_end why, const char *text UNUSED, void *arg UNUSED)
{
	ended = 1 + (int)why;
	s.done = true;
}

START_TEST(a_watch_leaves_only_an_endpoint_that_left)
{
	static const struct etcd_watch_ops ops = {on_created, on_event, on_batch, on_ended};
	struct etcd_watch *watch;

	begin(2, 1);
	ended = 0;
	hold_at(0, "/v3/watch");
	watch = etcd_watch_new(s.etcd, "/p/", 11, &ops, NULL);
	wait_for_held();
	fake_stream(held.request);
	fake_text(held.request, "{\"result\":{%s,\"created\":true}}\n", fake_header(&s.fakes[0]));
	setup_wait(&s);
	reconfigure("10");
	get_from(0);
	ck_assert_int_eq(ended, 0);
	reconfigure("1");
	setup_wait(&s);
	ck_assert_int_eq(ended, 1 + ETCD_WATCH_MOVED);
	etcd_watch_free(watch);
	setup_end(&s);
}
END_TEST

/* Errors of members that have another role, or none any more; with the outcome of a write that may not be repeated. */
static const struct {
	int status;
	const char *body;
	enum etcd_outcome outcome;
} roles[] = {
	{503, "{\"code\":14,\"message\":\"etcdserver: rpc not supported for learner\"}", ETCD_OK},
	{500,
		"{\"error\":\"raft proposal dropped\",\"message\":\"raft proposal "
		"dropped\",\"code\":2}",
		ETCD_OK},
	{500, "{\"code\":2,\"message\":\"raft: stopped\"}", ETCD_UNKNOWN},
};

START_TEST(another_one_is_asked_when_a_member_is_not_the_one_to_ask)
{
	struct failure failure = {"/v3/kv/txn", roles[_i].status, roles[_i].body, 0, 0};

	begin(2, 2);
	setup_script(&s, 0, &failure);
	setup_put(&s, &once);
	setup_wait(&s);
	assert_outcome(&s, roles[_i].outcome);
	failure.path = "/v3/lease/keepalive";
	failure.seen = 0;
	etcd_free(s.etcd);
	setup_client(&s, NULL, NULL);
	etcd_keepalive(s.etcd, 1234, &once, setup_done, &s);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	ck_assert_uint_eq(failure.seen, 1);
	setup_end(&s);
}
END_TEST

START_TEST(a_call_with_one_attempt_ends_when_no_member_can_be_asked)
{
	struct failure failure = {"/v3/lease/keepalive", roles[0].status, roles[0].body, 0, 0};

	begin(2, 2);
	setup_script(&s, 0, &failure);
	setup_script(&s, 1, &failure);
	etcd_keepalive(s.etcd, 1234, &once, setup_done, &s);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_int_eq(s.error, ETCD_ERROR_LEARNER);
	ck_assert_uint_eq(failure.seen, 2);
	setup_end(&s);
}
END_TEST

static Suite *suite(void)
{
	Suite *all = suite_create("etcd reconfigure");
	TCase *t = tcase_create("reconfigure");

	tcase_add_test(t, a_request_under_way_is_answered_by_an_endpoint_that_left);
	tcase_add_test(t, a_keepalive_goes_on_when_an_endpoint_that_left_ends);
	tcase_add_test(t, a_write_without_an_answer_stays_unknown);
	tcase_add_test(t, a_call_that_waits_for_an_endpoint_leaves_with_it);
	tcase_add_test(t, endpoints_that_stay_are_used_without_a_check);
	tcase_add_test(t, an_earlier_endpoint_takes_over_once_it_has_answered);
	tcase_add_test(t, an_endpoint_that_returns_is_made_ready_again);
	tcase_add_test(t, a_failed_endpoint_is_forgotten);
	tcase_add_test(t, a_wrong_endpoint_changes_nothing);
	tcase_add_test(t, a_watch_leaves_only_an_endpoint_that_left);
	tcase_add_loop_test(
		t, another_one_is_asked_when_a_member_is_not_the_one_to_ask, 0, ARRAY_SIZE(roles));
	tcase_add_test(t, a_call_with_one_attempt_ends_when_no_member_can_be_asked);
	suite_add_tcase(all, t);
	return all;
}

SUITE_MAIN(suite)
