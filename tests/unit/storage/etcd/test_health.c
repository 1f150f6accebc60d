/*
 * Finding members of etcd that do not answer, against scripted gateways.
 */
#include "config.h"

#include "etcd/health.h"

#include <inttypes.h>
#include <netdb.h>

#include "tests/lib/names.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

#define SOON (20 * USEC_PER_MSEC)

static struct setup s;
static struct etcd_health *health;
static bool judged;
static unsigned n_rounds;
static char list[2048]; /* "members": […] */

static void on_judged(void *arg UNUSED)
{
	judged = true;
	n_rounds++;
}

/* Each gateway is a member of its own. As with a recent etcd, the status is for root only. */
static bool answer_list(struct fake *fake, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg UNUSED)
{
	if (text_eq(path, "/v3/cluster/member/list"))
		fake_answer(request, 200, "{%s,\"members\":[%s]}", fake_header(fake), list);
	else if (text_eq(path, "/v3/maintenance/status"))
		fake_answer(
			request, 403, "{\"code\":7,\"message\":\"etcdserver: permission denied\"}");
	else if (text_eq(path, "/v3/kv/range"))
		fake_answer(request, 200,
			"{\"header\":{\"cluster_id\":\"%" PRIu64
			"\",\"member_id\":\"%td\",\"revision\":\"%" PRId64
			"\",\"raft_term\":\"%" PRIu64 "\"}}",
			fake->cluster_id, fake - s.fakes + 1, fake->revision, fake->term);
	else
		return false;
	return true;
}

/* Starts n gateways; the first `endpoints` are the client's endpoints. */
static void begin(size_t n, size_t endpoints)
{
	const struct etcd_health_config config = {
		.period = SOON, .again = SOON, .judged = on_judged};

	setup_begin(&s, n);
	for (size_t i = 0; i < n; i++)
		s.fakes[i].script = answer_list;
	s.n = endpoints;
	setup_client(&s, NULL, NULL);
	s.n = n;
	/* the member list is read from an endpoint that is in use */
	setup_get(&s, NULL);
	setup_wait(&s);
	health = etcd_health_new(s.etcd, &config);
}

static void end(void)
{
	etcd_health_free(health);
	setup_end(&s);
}

static void add_member(unsigned id, const char *name, const char *url)
{
	size_t len = strlen(list);

	snprintf(list + len, sizeof(list) - len,
		"%s{\"ID\":\"%u\",\"name\":\"%s\",\"clientURLs\":[%s%s%s]}", len ? "," : "", id,
		name, *url ? "\"" : "", url, *url ? "\"" : "");
}

static const struct etcd_dead *dead(size_t i)
{
	const struct etcd_dead *all;

	ck_assert_uint_lt(i, etcd_health_dead(health, &all));
	return &all[i];
}

static size_t n_dead(void)
{
	const struct etcd_dead *all;

	return etcd_health_dead(health, &all);
}

/* Waits for n rounds. */
static void rounds(int n)
{
	while (n-- > 0) {
		judged = false;
		fake_run_until(s.loop, &judged, "all were asked");
	}
}

START_TEST(no_member_is_dead_while_all_answer)
{
	*list = '\0';
	begin(3, 2);
	for (unsigned i = 0; i < 3; i++)
		add_member(i + 1, "e", s.fakes[i].url);
	rounds(4);
	ck_assert_uint_eq(n_dead(), 0);
	end();
}
END_TEST

START_TEST(a_round_counts_as_a_poll_when_it_has_ended)
{
	usec_t before;

	*list = '\0';
	begin(1, 1);
	add_member(1, "e", s.fakes[0].url);
	before = loop_now(s.loop);
	etcd_health_refresh(health);
	ck_assert_int_eq(etcd_health_polled_at(health), 0);
	rounds(1);
	ck_assert_int_ge(etcd_health_polled_at(health), before);
	end();
}
END_TEST

START_TEST(a_member_that_fails_twice_is_dead_until_it_answers)
{
	*list = '\0';
	begin(3, 2);
	for (unsigned i = 0; i < 3; i++)
		add_member(i + 1, i == 2 ? "e3" : "e", s.fakes[i].url);
	rounds(1);
	fake_kill(&s.fakes[2]); /* a member that is only in the list */
	rounds(1);
	ck_assert_uint_eq(n_dead(), 0);
	rounds(2);
	ck_assert_uint_eq(n_dead(), 1);
	ck_assert_str_eq(dead(0)->name, "e3");
	ck_assert_str_eq(dead(0)->url, s.fakes[2].url);
	ck_assert_ptr_nonnull(strstr(dead(0)->why, "refused"));
	fake_kill(&s.fakes[1]); /* an endpoint */
	rounds(3);
	ck_assert_uint_eq(n_dead(), 2);
	fake_revive(&s.fakes[1]);
	fake_revive(&s.fakes[2]);
	rounds(2);
	ck_assert_uint_eq(n_dead(), 0);
	end();
}
END_TEST

START_TEST(an_endpoint_outside_the_list_is_reported_by_its_address)
{
	*list = '\0';
	begin(2, 2);
	fake_kill(&s.fakes[1]);
	rounds(3);
	ck_assert_uint_eq(n_dead(), 1);
	ck_assert_str_eq(dead(0)->name, "");
	ck_assert_str_eq(dead(0)->url, s.fakes[1].url);
	end();
}
END_TEST

START_TEST(an_address_that_cannot_be_judged_is_not_dead)
{
	*list = '\0';
	names_set("no-such-host.invalid", NULL, EAI_NONAME);
	begin(1, 1);
	add_member(1, "e1", s.fakes[0].url);
	add_member(2, "e2", "unix://somewhere");
	add_member(3, "e3", "http://no-such-host.invalid:2379");
	rounds(3);
	ck_assert_uint_eq(n_dead(), 0);
	add_member(4, "", "");
	rounds(2);
	ck_assert_uint_eq(n_dead(), 1);
	ck_assert_ptr_nonnull(strstr(dead(0)->why, "not started yet"));
	end();
}
END_TEST

static struct fake_request *held_list;
static bool list_asked;
static unsigned n_lists;

static bool hold_list(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg UNUSED)
{
	if (!text_eq(path, "/v3/cluster/member/list"))
		return false;
	held_list = request;
	list_asked = true;
	n_lists++;
	return true;
}

/* A second round would lose the requests of the first, whose answers would then reach a table that is freed. */
START_TEST(a_refresh_begins_no_round_while_the_list_is_awaited)
{
	*list = '\0';
	begin(1, 1);
	add_member(1, "e1", s.fakes[0].url);
	s.fakes[0].script = hold_list;
	fake_run_until(s.loop, &list_asked, "the list is asked for");
	etcd_health_refresh(health);
	/* two round trips, so that a request that the refresh sends has arrived */
	for (int i = 0; i < 2; i++) {
		setup_get(&s, NULL);
		setup_wait(&s);
	}
	ck_assert_uint_eq(n_lists, 1);
	s.fakes[0].script = answer_list;
	answer_list(&s.fakes[0], held_list, "/v3/cluster/member/list", "{}", NULL);
	rounds(2);
	ck_assert_uint_eq(n_dead(), 0);
	end();
}
END_TEST

static void on_round(const char *why UNUSED, void *arg)
{
	*(unsigned *)arg = n_rounds;
}

START_TEST(a_request_is_not_answered_by_a_round_that_has_begun)
{
	unsigned first = 0, second = 0;

	*list = '\0';
	list_asked = false;
	begin(1, 1);
	add_member(1, "e1", s.fakes[0].url);
	s.fakes[0].script = hold_list;
	etcd_health_request(health, ETCD_ROUND_PLAIN, on_round, &first);
	fake_run_until(s.loop, &list_asked, "the list is asked for");
	etcd_health_request(health, ETCD_ROUND_PLAIN, on_round, &second);
	s.fakes[0].script = answer_list;
	answer_list(&s.fakes[0], held_list, "/v3/cluster/member/list", "{}", NULL);
	rounds(2);
	ck_assert_uint_gt(first, 0);
	ck_assert_uint_eq(second, first + 1);
	end();
}
END_TEST

START_TEST(a_server_is_usable_through_an_endpoint_of_the_same_cluster)
{
	char *ids;

	*list = '\0';
	begin(3, 2);
	for (unsigned i = 0; i < 3; i++)
		add_member(i + 1, "e", s.fakes[i].url);
	rounds(1);
	/* The endpoint in use was reinstalled, and lists only itself. */
	s.fakes[0].cluster_id++;
	*list = '\0';
	add_member(9, "e", s.fakes[0].url);
	rounds(2);
	ck_assert_int_eq(etcd_health_find(health, 1)->verdict.state, SERVER_FOREIGN);
	ck_assert_int_eq(etcd_health_find(health, 3)->verdict.state, SERVER_WORKS);
	ids = etcd_health_unusable(health);
	ck_assert_str_eq(ids, "1,3");
	free(ids);
	end();
}
END_TEST

START_TEST(only_addresses_that_may_be_etcds_are_asked)
{
	ck_assert(etcd_health_may_ask("https://10.0.0.11:2379", false));
	ck_assert(etcd_health_may_ask("http://etcd1:2379", false));
	ck_assert(etcd_health_may_ask("http://localhost2.example:2379", false));
	ck_assert(!etcd_health_may_ask("http://127.0.0.1:2379", false));
	ck_assert(!etcd_health_may_ask("http://localhost:2379", false));
	ck_assert(etcd_health_may_ask("http://127.0.0.1:2379", true));
	ck_assert(!etcd_health_may_ask("http://169.254.0.1:2379", true));
	ck_assert(!etcd_health_may_ask("http://user@10.0.0.11:2379", false));
	ck_assert(!etcd_health_may_ask("file:///etc/passwd", false));
}
END_TEST

static Suite *suite(void)
{
	Suite *all = suite_create("etcd health");
	TCase *t = tcase_create("health");

	tcase_add_test(t, no_member_is_dead_while_all_answer);
	tcase_add_test(t, a_round_counts_as_a_poll_when_it_has_ended);
	tcase_add_test(t, a_member_that_fails_twice_is_dead_until_it_answers);
	tcase_add_test(t, an_endpoint_outside_the_list_is_reported_by_its_address);
	tcase_add_test(t, an_address_that_cannot_be_judged_is_not_dead);
	tcase_add_test(t, a_refresh_begins_no_round_while_the_list_is_awaited);
	tcase_add_test(t, a_request_is_not_answered_by_a_round_that_has_begun);
	tcase_add_test(t, a_server_is_usable_through_an_endpoint_of_the_same_cluster);
	tcase_add_test(t, only_addresses_that_may_be_etcds_are_asked);
	suite_add_tcase(all, t);
	return all;
}

SUITE_MAIN(suite)
