/*
 * Who gets an API key, and what is written for it, on the model of etcd that the tests of plans have.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "apikey/rules.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"
#include "trust/bundle.h"
#include "trust/seal.h"

#define HASH	"$5$saltsalt$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa1"
#define N1	"nodes/n1/"
#define RACK1	"groups/rack1/"
#define NEAR	"192.168.0.9"
#define FAR	"10.1.2.3"
#define NOON_30 ((usec_t)1893499200 * USEC_PER_SEC) /* 2030-01-01T12:00:00Z */

static struct world w;
static struct member m;
static struct bundle *bundle;
static struct handshake h;
static struct rules_result result;

static void setup(void)
{
	w = (struct world){.next_index = 1};
	member_init(&m);
	furnish_nodes(&w, &m);
	ck_assert_int_eq(bundle_found(&bundle, NOON_30, NULL), 0);
	h = (struct handshake){.state = HANDSHAKE_COMPLETE, .name = "n1", .hash = HASH};
}

static void teardown(void)
{
	buf_done(&result.sealed);
	bundle_free(bundle);
	member_done(&m);
	world_done(&w);
}

static enum rules_verdict decide(const char *peer)
{
	struct subnet local;
	struct rules_facts facts = {
		.db = m.db, .bundle = bundle, .local = &local, .n_local = 1, .wall = NOON_30};

	member_see(&m, &w, w.revision);
	buf_done(&result.sealed);
	ck_assert(subnet_parse("192.168.0.1/24", &local));
	ck_assert(subnet_parse_address(peer, &facts.peer));
	return rules_decide(&h, &facts, &result);
}

static struct plan *plan_of_result(void)
{
	return plan_new_apikey(m.db, result.node, &result.change);
}

static void grant(const char *peer)
{
	ck_assert_msg(decide(peer) == RULES_GRANT, "%s", result.why.text);
	carry_out(&w, &m, plan_of_result());
	assert_key(&w, N1 APIKEY_HASH, HASH);
}

static void assert_refused(const char *peer, const char *why)
{
	ck_assert_int_eq(decide(peer), RULES_REFUSE);
	ck_assert_msg(strstr(result.why.text, why), "%s", result.why.text);
}

static void put_token(const char *key, const char *token)
{
	CLEANUP(freep) char *text = NULL;

	ck_assert_int_eq(seal_value(bundle, key, token, strlen(token), &text, NULL), 0);
	world_put(&w, key, text);
}

static void show_hmac(const char *token)
{
	h.has_hmac = true;
	ck_assert_int_eq(kdf_hmac(token, strlen(token), HASH, strlen(HASH), h.hmac, NULL), 0);
}

static const struct {
	const char *subnets, *peer;
	bool trusted;
} networks[] = {
	{"", NEAR, true},
	{"", "::ffff:" NEAR, true},
	{"", "192.168.1.9", false},
	{"", "fe80::1%eth0", true},
	{"", "fe80:1::1", false},
	{"", "169.254.0.1", false},
	{"10.1.0.0/22", FAR, true},
	{"10.1.0.0/23", FAR, false},
	{"10.1.3.77/22", FAR, true},
	{"10.1.2.3/32", FAR, true},
	{"10.1/8", FAR, true},
	{"::ffff:10.1.0.0/16", FAR, true},
	{"10.{n1}.0.0/16", FAR, true},
	{"fd00::/8,172.16.0.0/12 ,\t 10.0.0.0/8", FAR, true},
	{"172.16.0.0/12 fd00::/8", "fd12::5", true},
	{"0.0.0.0/0", FAR, true},
	{"0.0.0.0/0", "fd12::5", false},
	{"::/0", FAR, false},
	{"10.1.2.3", FAR, false},
	{"10.1.2.3/", FAR, false},
	{"10.1.2.3/33", FAR, false},
	{"10.1.2.3/-1", FAR, false},
	{"/0", FAR, false},
	{"rubbish,10.0.0.0/8", FAR, true},
};

START_TEST(the_network_has_to_be_trusted)
{
	world_put(&w, N1 APIKEY_ARMED, "once");
	world_put(&w, RACK1 "trusted.subnets", networks[_i].subnets);
	if (networks[_i].trusted)
		ck_assert_int_eq(decide(networks[_i].peer), RULES_GRANT);
	else
		assert_refused(networks[_i].peer, "not trusted");
}
END_TEST

START_TEST(once_disarms_and_continuous_does_not)
{
	assert_refused(NEAR, "not armed");
	world_put(&w, N1 APIKEY_SEALED, "tpm");
	ck_assert_int_eq(decide(NEAR), RULES_SEALED);
	assert_refused(FAR, "not trusted");
	world_put(&w, RACK1 APIKEY_ARMED, "continuous");
	grant(NEAR);
	assert_key(&w, N1 APIKEY_ARMED, NULL);
	assert_key(&w, N1 APIKEY_SEALED, "tpm");
	world_put(&w, RACK1 APIKEY_ARMED, "once");
	grant(NEAR);
	assert_key(&w, N1 APIKEY_SEALED, "");
	assert_key(&w, RACK1 APIKEY_ARMED, "once");
	assert_refused(NEAR, "not armed");
	snprintf(h.name, sizeof(h.name), "n1-n2");
	assert_refused(NEAR, "no such node");
}
END_TEST

START_TEST(a_time_arms_once_until_then)
{
	world_put(&w, N1 APIKEY_ARMED, "2030-01-01T12:00:00");
	assert_refused(NEAR, "invalid");
	world_put(&w, N1 APIKEY_ARMED, "2030-01-01T11:59:59Z");
	world_put(&w, N1 APIKEY_SEALED, "tpm");
	ck_assert_int_eq(decide(NEAR), RULES_EXPIRED);
	carry_out(&w, &m, plan_of_result());
	assert_key(&w, N1 APIKEY_HASH, NULL);
	ck_assert_int_eq(decide(NEAR), RULES_SEALED);
	world_put(&w, N1 APIKEY_ARMED, "2030-01-01T12:00:00Z");
	grant(NEAR);
	assert_refused(NEAR, "not armed");
}
END_TEST

START_TEST(a_token_works_once_from_anywhere)
{
	put_token(_i ? RACK1 APIKEY_TOKEN : N1 APIKEY_TOKEN, "token");
	assert_refused(FAR, "not trusted");
	world_put(&w, N1 APIKEY_ARMED, "continuous");
	show_hmac("another");
	assert_refused(NEAR, "HMAC");
	show_hmac("token");
	grant(FAR);
	world_delete(&w, N1 APIKEY_ARMED);
	grant(FAR);
	assert_refused(FAR, "not trusted");
	assert_refused(NEAR, "not armed");
	world_put(&w, N1 APIKEY_ARMED, "once");
	grant(NEAR);
}
END_TEST

/* What happens between the decision and the commit; value NULL: the key is deleted. */
static const struct {
	const char *key, *value;
} races[] = {
	{N1 APIKEY_ARMED, ""},
	{N1 APIKEY_HASH, "$5$other"},
	{N1 APIKEY_TOKEN, ""},
	{N1 "groups", ""},
	{N1 "groups", NULL},
	{RACK1 APIKEY_ARMED, ""},
	{"groups/everything/" APIKEY_ARMED, NULL},
	{RACK1 APIKEY_TOKEN, NULL},
	{RACK1 "noderange", NULL},
};

START_TEST(a_change_at_the_same_time_wins)
{
	CLEANUP(plan_freep) struct plan *plan = NULL;
	struct plan_outcome outcome;
	struct plan_unit *unit;

	world_put(&w, "groups/everything/" APIKEY_ARMED, "once");
	put_token(RACK1 APIKEY_TOKEN, "token");
	show_hmac("token");
	ck_assert_int_eq(decide(NEAR), RULES_GRANT);
	plan = plan_of_result();
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	if (races[_i].value)
		world_put(&w, races[_i].key, races[_i].value);
	else
		world_delete(&w, races[_i].key);
	ck_assert(!world_commit(&w, unit));
	plan_retry(plan, unit, w.revision);
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 0);
}
END_TEST

START_TEST(a_rollback_restores_what_nobody_has_changed)
{
	struct plan *rollback;

	world_put(&w, RACK1 APIKEY_ARMED, "once");
	world_put(&w, N1 APIKEY_HASH, "$5$former");
	world_put(&w, N1 APIKEY_SEALED, "{{tpm}}");
	ck_assert_int_eq(decide(NEAR), RULES_GRANT);
	rollback = plan_new_apikey_rollback(m.db, result.node, &result.change);
	grant(NEAR);
	if (_i == 1)
		world_put(&w, N1 APIKEY_ARMED, "continuous");
	if (_i == 2)
		world_put(&w, N1 APIKEY_HASH, "$5$later");
	carry_out(&w, &m, rollback);
	assert_key(&w, N1 APIKEY_HASH, _i == 2 ? "$5$later" : "$5$former");
	assert_key(&w, N1 APIKEY_SEALED, _i == 2 ? "" : "{{tpm}}");
	assert_key(&w, N1 APIKEY_ARMED, _i == 2 ? "" : _i == 1 ? "continuous" : NULL);
}
END_TEST

/* The outcome of disarming is unknown: its transaction may still arrive. */
START_TEST(nothing_is_disarmed_after_its_rollback)
{
	CLEANUP(plan_freep) struct plan *plan = NULL;
	struct plan_unit *unit;

	world_put(&w, N1 APIKEY_ARMED, "once");
	world_put(&w, N1 APIKEY_HASH, HASH);
	ck_assert_int_eq(decide(NEAR), RULES_GRANT);
	plan = plan_of_result();
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	carry_out(&w, &m, plan_new_apikey_rollback(m.db, result.node, &result.change));
	ck_assert(!world_commit(&w, unit));
	plan_not_applied(plan, unit, PLAN_UNKNOWN, "no answer");
	assert_key(&w, N1 APIKEY_ARMED, "once");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("apikey/rules");
	TCase *t = tcase_create("rules");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(t, the_network_has_to_be_trusted, 0, ARRAY_SIZE(networks));
	tcase_add_test(t, once_disarms_and_continuous_does_not);
	tcase_add_test(t, a_time_arms_once_until_then);
	tcase_add_loop_test(t, a_token_works_once_from_anywhere, 0, 2);
	tcase_add_loop_test(t, a_change_at_the_same_time_wins, 0, ARRAY_SIZE(races));
	tcase_add_loop_test(t, a_rollback_restores_what_nobody_has_changed, 0, 3);
	tcase_add_test(t, nothing_is_disarmed_after_its_rollback);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
