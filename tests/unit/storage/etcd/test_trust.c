/*
 * What the client accepts: log-ins, other clusters, members that lag behind, restored stores.
 */
#include "config.h"

#include "base/text.h"
#include "etcd/client_private.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

static struct setup s;

static void script(size_t i, struct failure *failure)
{
	setup_script(&s, i, failure);
}

static void begin(size_t n)
{
	setup_begin(&s, n);
	setup_client(&s, NULL, NULL);
}

START_TEST(a_log_in_is_made_for_each_endpoint)
{
	struct failure expired = {"/v3/kv/txn", 401,
		"{\"error\":\"etcdserver: invalid auth token\",\"code\":16}", 1, 0};

	setup_begin(&s, 2);
	setup_client(&s, "app", "secret");
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(s.fakes[0].logins, 1);
	ck_assert_ptr_nonnull(strstr(s.fakes[0].headers, "Authorization: token.1\r\n"));
	script(0, &expired);
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[0].url);
	ck_assert_uint_eq(s.fakes[0].logins, 2);
	ck_assert_ptr_nonnull(strstr(s.fakes[0].headers, "Authorization: token.2\r\n"));
	fake_kill(&s.fakes[0]);
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(s.fakes[1].logins, 1);
	setup_end(&s);
}
END_TEST

START_TEST(a_log_in_that_does_not_help_ends)
{
	struct failure never = {"/v3/kv/txn", 401,
		"{\"error\":\"etcdserver: invalid auth token\",\"code\":16}", 0, 0};

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	script(0, &never);
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_int_eq(s.error, ETCD_ERROR_TOKEN);
	ck_assert_uint_eq(never.seen, 3);
	setup_end(&s);
}
END_TEST

struct held_logins {
	struct fake_request *last;
	unsigned count;
	bool repeated;
};

static bool hold_login(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg)
{
	struct held_logins *held = arg;

	if (!text_eq(path, "/v3/auth/authenticate"))
		return false;
	held->last = request;
	held->count++;
	held->repeated = held->count > 1;
	return true;
}

START_TEST(a_log_in_that_has_timed_out_gets_more_time)
{
	const struct etcd_call_options options = {.timeout = 60 * USEC_PER_SEC};
	struct held_logins held = {0};

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	s.fakes[0].script = hold_login;
	s.fakes[0].arg = &held;
	setup_get(&s, &options);
	fake_run_until(s.loop, &held.repeated, "the log-in was repeated");
	/* The first one was abandoned after 3 s. */
	fake_run_for(s.loop, 4 * USEC_PER_SEC);
	ck_assert_uint_eq(held.count, 2);
	fake_answer(held.last, 200, "{%s,\"token\":\"late\"}", fake_header(&s.fakes[0]));
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_ptr_nonnull(strstr(s.fakes[0].headers, "Authorization: late\r\n"));
	setup_end(&s);
}
END_TEST

static const struct {
	const char *reloaded;	     /* the password that the first client gets after its log-in */
	const char *user, *password; /* of the second client */
	unsigned logins;
} second_clients[] = {
	{"secret", "app", "secret", 1},
	{"secret", "app", "other", 2},
	{"secret", "other", "secret", 2},
	{"other", "app", "other", 2},
};

START_TEST(a_token_is_copied_only_for_the_credentials_that_it_proves)
{
	struct etcd *first;

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	setup_get(&s, NULL);
	setup_wait(&s);
	first = s.etcd;
	etcd_set_password(first, second_clients[_i].reloaded);
	setup_client(&s, second_clients[_i].user, second_clients[_i].password);
	etcd_copy_token(s.etcd, first);
	etcd_free(first);
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(s.fakes[0].logins, second_clients[_i].logins);
	setup_end(&s);
}
END_TEST

START_TEST(log_ins_refused_and_needless)
{
	struct failure wrong = {"/v3/auth/authenticate", 400,
		"{\"code\":3, \"message\":\"etcdserver: authentication failed, invalid user ID or "
		"password\"}",
		0, 0};
	struct failure off = {"/v3/auth/authenticate", 412,
		"{\"error\":\"etcdserver: authentication is not enabled\",\"code\":9}", 0, 0};

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	script(0, &wrong);
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_int_eq(s.error, ETCD_ERROR_LOGIN);
	ck_assert_ptr_null(strstr(s.text, "secret"));
	script(0, &off);
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_ptr_null(strstr(s.fakes[0].headers, "Authorization"));
	setup_end(&s);
}
END_TEST

START_TEST(users_that_just_changed_are_no_failure)
{
	struct failure old = {"/v3/kv/txn", 400,
		"{\"code\":3, \"message\":\"etcdserver: revision of auth store is old\"}", 4, 0};

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	script(0, &old);
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(old.seen, 4);
	ck_assert_uint_eq(s.fakes[0].logins, 2);
	setup_end(&s);
}
END_TEST

/* etcd answers a JWT like this for ever, once any user or role has changed. */
static bool refuse_first_token(struct fake *fake, struct fake_request *request,
	const char *path UNUSED, const char *body UNUSED, void *arg UNUSED)
{
	if (!strstr(fake->headers, "Authorization: token.1\r\n"))
		return false;
	fake_answer(request, 400,
		"{\"code\":3, \"message\":\"etcdserver: revision of auth store is old\"}");
	return true;
}

START_TEST(the_check_of_an_endpoint_replaces_an_outdated_token)
{
	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	setup_get(&s, NULL);
	setup_wait(&s);
	s.fakes[0].script = refuse_first_token;
	etcd_session_check(s.etcd->endpoints[0]);
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(s.fakes[0].logins, 2);
	setup_end(&s);
}
END_TEST

START_TEST(another_cluster_is_never_written_to)
{
	const struct etcd_call_options options = {.timeout = 300 * USEC_PER_MSEC};
	struct etcd_status status;

	begin(2);
	s.fakes[1].cluster_id = 200;
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	etcd_status(s.etcd, &status);
	ck_assert(status.cluster_id == 100);
	fake_kill(&s.fakes[0]);
	setup_put(&s, &options);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_uint_eq(s.fakes[1].calls, 0);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_FOREIGN], 1);
	fake_revive(&s.fakes[0]);
	s.fakes[0].cluster_id = 300;
	setup_put(&s, &options);
	setup_wait(&s);
	assert_outcome(&s, ETCD_REFUSED);
	ck_assert_int_eq(s.error, ETCD_ERROR_FOREIGN);
	assert_says(&s, "etcd cluster 12c, not to 64");
	ck_assert_uint_eq(s.fakes[0].calls, 1);
	setup_end(&s);
}
END_TEST

START_TEST(a_member_that_lags_behind_is_ignored)
{
	begin(2);
	setup_put(&s, NULL);
	setup_wait(&s);
	s.fakes[0].term = 1;
	setup_put(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_UNKNOWN);
	ck_assert_int_eq(s.error, ETCD_ERROR_STALE);
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, s.fakes[1].url);
	setup_end(&s);
}
END_TEST

START_TEST(a_store_that_went_back_is_reported)
{
	begin(1);
	setup_get(&s, NULL);
	setup_wait(&s);
	s.fakes[0].revision = 4;
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_REVISION_BACK], 1);
	ck_assert_int_eq(s.from, 10);
	ck_assert_int_eq(s.to, 4);
	ck_assert_uint_eq(setup_rollbacks(&s), 1);
	setup_get(&s, NULL);
	setup_wait(&s);
	ck_assert_uint_eq(setup_rollbacks(&s), 1);
	setup_end(&s);
}
END_TEST

/* After a restart etcd does not know the token, so its first answer is to a log-in. */
START_TEST(a_cluster_made_anew_from_a_backup_is_recognised_also_behind_a_log_in)
{
	const struct etcd_call_options options = {.timeout = 500 * USEC_PER_MSEC};
	struct failure forgotten = {"/v3/kv/range", 401,
		"{\"error\":\"etcdserver: invalid auth token\",\"code\":16}", 1, 0};
	usec_t deadline;

	setup_begin(&s, 1);
	setup_client(&s, "app", "secret");
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	fake_kill(&s.fakes[0]);
	setup_get(&s, &options);
	setup_wait(&s);
	s.fakes[0].term = 1;
	s.fakes[0].revision = 4;
	script(0, &forgotten);
	fake_revive(&s.fakes[0]);
	deadline = loop_now(s.loop) + 15 * USEC_PER_SEC;
	while (!s.notices[ETCD_NOTICE_TERM_BACK] && loop_now(s.loop) < deadline) {
		setup_get(&s, &options);
		setup_wait(&s);
	}
	ck_assert_uint_ge(s.fakes[0].logins, 2);
	ck_assert_uint_eq(s.notices[ETCD_NOTICE_TERM_BACK], 1);
	setup_get(&s, NULL);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	setup_end(&s);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("etcd trust");
	TCase *t = tcase_create("trust");

	tcase_add_test(t, a_log_in_is_made_for_each_endpoint);
	tcase_add_test(t, a_log_in_that_does_not_help_ends);
	tcase_add_test(t, a_log_in_that_has_timed_out_gets_more_time);
	tcase_add_loop_test(t, a_token_is_copied_only_for_the_credentials_that_it_proves, 0,
		ARRAY_SIZE(second_clients));
	tcase_add_test(t, log_ins_refused_and_needless);
	tcase_add_test(t, users_that_just_changed_are_no_failure);
	tcase_add_test(t, the_check_of_an_endpoint_replaces_an_outdated_token);
	tcase_add_test(t, another_cluster_is_never_written_to);
	tcase_add_test(t, a_member_that_lags_behind_is_ignored);
	tcase_add_test(t, a_store_that_went_back_is_reported);
	tcase_add_test(t, a_cluster_made_anew_from_a_backup_is_recognised_also_behind_a_log_in);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(suite)
