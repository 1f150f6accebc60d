/* Whether members may be stopped. */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "core/stopping.h"
#include "tests/lib/suite.h"

#define STOPS(who)                                                                                 \
	{                                                                                          \
		who, .stops = true                                                                 \
	}
#define IS(who, how)                                                                               \
	{                                                                                          \
		who, .state = STOPPING_##how                                                       \
	}
#define THREE(a, b, c)	  .quorum = true, .etcd = {.n = 3, .at = {a, b, c}}
#define HEALTHY		  THREE(STOPS("a"), IS("b", WORKS), IS("c", WORKS))
#define EXTERNAL(a, b, c) .quorum = true, .etcd = {.external = true, .n = 3, .at = {a, b, c}}
#define LEARNER(who, stop)                                                                         \
	{                                                                                          \
		who, .learner = true, .stops = (stop)                                              \
	}
#define UP(who) .name = (who), .active = true, .eligible = true

static const struct {
	struct stopping facts;
	struct stopping_member members[3]; /* none: a stops and b stays, without nodes */
	const char *reasons;		   /* their ids; "": the answer is yes */
	const char *text;
} cases[] = {
	{{HEALTHY}, .reasons = "", "quorum would hold with 2 of 3 voters"},
	{{.quorum = false}, .reasons = "no_quorum ", "no quorum"},
	{{HEALTHY, .unknown = "a rescue"}, .reasons = "unknown ", "not known: a rescue"},
	{{.quorum = true}, .reasons = "unknown ", "has not listed"},
	{{THREE(STOPS("a"), STOPS("b"), IS("c", WORKS))}, .reasons = "quorum ",
		"1 of 3 voters would be left, and 2 are needed\n"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", DOWN))}, .reasons = "quorum ", "(c is down)"},
	{{THREE(STOPS("a"), IS("b", BEHIND), IS("c", OFFLINE))}, .reasons = "quorum ",
		"(b is not in sync, c is offline)"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", NOT_READY))}, .reasons = "quorum ",
		"not ready"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", RESTARTS))}, .reasons = "quorum ", "restarted"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", MISPLACED))}, .reasons = "quorum ",
		"(c is moving to another address)"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", UNKNOWN))}, .reasons = "quorum ", "unknown"},
	/* the one that is down already */
	{{.quorum = true,
		 .etcd = {.n = 3,
			 .at = {{"a", .stops = true, .state = STOPPING_DOWN}, {"b"}, {"c"}}}},
		.reasons = "", "2 of 3"},
	{{THREE(STOPS("a"), LEARNER("b", false), LEARNER("c", false))}, .reasons = "quorum ",
		"a is the only voter"},
	{{THREE(LEARNER("a", true), IS("b", WORKS), LEARNER("c", false))}, .reasons = "",
		"1 of 1 voter\n"},
	{{THREE(STOPS("a"), IS("b", WORKS), LEARNER("c", false))}, .reasons = "quorum ", "1 of 2"},
	{{.quorum = true, .etcd = {.n = 5, .at = {STOPS("a"), STOPS("b"), {"c"}, {"d"}, {"e"}}}},
		.reasons = "", "3 of 5"},
	{{EXTERNAL(IS("e1", WORKS), IS("e2", DOWN), IS("e3", DOWN))}, .reasons = "",
		"no voter there"},
	{{EXTERNAL(STOPS("a"), IS("e2", WORKS), IS("e3", WORKS))}, .reasons = "", "2 of 3"},
	{{EXTERNAL(STOPS("a"), IS("e2", WORKS), IS("e3", DOWN))}, .reasons = "quorum ",
		"of the external etcd"},
	{{HEALTHY, .orphaned = {1, "n1"}, .fixed = {2, "n[2:3]"}, .stranded = {1, "n4"}},
		.reasons = "orphaned no_candidates stranded ", "2 nodes would have no manager"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 2},
			{UP("b"), .gets = 2, .cut_off = {2, "n[1:2]"}}},
		"unreachable ",
		"2 nodes would be left with b, which can't reach their BMCs: n[1:2]"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 1}, {UP("b"), .gets = 1, .unprobed = {1, "n1"}}},
		"unprobed ", "1 node would go to b, which has not probed its BMC yet: n1"},
	{{HEALTHY, .force = true},
		{{UP("a"), .stops = true, .gives = 1}, {UP("b"), .gets = 1, .cut_off = {1, "n1"}}},
		"", "1 node would move"},
	{{HEALTHY, .unwritable = "no space"}, .reasons = "writes ", "could return: no space"},
	{{HEALTHY, .leaderless = true}, .reasons = "", "no node would have to move"},
	{{HEALTHY, .leaderless = true},
		{{UP("a"), .stops = true, .gives = 2}, {UP("b"), .gets = 2}}, "no_leader ",
		"because there is no leader"},
	{{HEALTHY, .paused = true}, .reasons = "", "no node would have to move"},
	{{HEALTHY, .paused = true}, {{UP("a"), .stops = true, .gives = 2}, {UP("b"), .gets = 2}},
		"paused ", "collective resume"},
	{{HEALTHY}, {{UP("a"), .stops = true, .gives = 2}, {UP("b"), .gets = 2, .draining = true}},
		"", "2 nodes would go to b, although it is drained"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 1}, {UP("b"), .gets = 1, .error = "loading"}},
		"hardware ", "1 node would go to b, which can't drive hardware: loading"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 1}, {UP("b"), .error = "x"},
			{UP("c"), .gets = 1}},
		"", "1 node would move"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 1, .held = 42 * USEC_PER_SEC},
			{UP("b"), .gets = 1}},
		"hold_down ", "for 42s"},
	{{HEALTHY}, {{UP("a"), .stops = true, .held = USEC_PER_SEC}, {UP("b")}}, "", "no node"},
	{{HEALTHY},
		{{UP("a"), .stops = true, .gives = 1, .held = USEC_PER_SEC, .draining = true},
			{UP("b"), .gets = 1}},
		"", "1 node would move"},
	{{HEALTHY}, {{UP("a"), .stops = true, .gives = 1}, {"b", .active = true, .gets = 1}},
		"no_leader ", "eligible to lead"},
	{{HEALTHY}, {{UP("a"), .stops = true}, {"b", .active = true}}, "", "no node"},
	{{HEALTHY}, {{UP("a"), .stops = true}, {"b"}, {UP("c"), .not_ready = "it is stopping"}},
		"no_member not_ready ", "c is not ready: it is stopping"},
	{{HEALTHY}, {{UP("a"), .stops = true}, {UP("b")}, {UP("d"), .not_ready = "it is stopping"}},
		"", "d is not ready"},
	{{HEALTHY, .unserved = {1, "n1"}}, .reasons = "unserved ",
		"1 node could not be deployed, because no other candidate serves it: n1"},
	{{HEALTHY, .drains = true, .unserved = {2, "n[1:2]"}},
		{{UP("a"), .stops = true}, {UP("b"), .no_service = "b has no web server"}},
		"unserved unserved ", "or use --force)\nb has no web server\n"},
	/* stops that others hold, and drain --stop */
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", HOLDS_STOP))},
		{{UP("a"), .stops = true}, {UP("b")},
			{UP("c"), .draining = true, .holds_stop = true}},
		"quorum not_ready ", "(c holds a stop)"},
	{{HEALTHY}, {{UP("a"), .stops = true}, {UP("d"), .holds_stop = true}},
		"no_member not_ready ", "until collective undrain d"},
	{{HEALTHY}, {{UP("a"), .stops = true}, {UP("b"), .draining = true}}, "", "b is drained"},
	{{HEALTHY, .drains = true, .paused = true}, .reasons = "paused ", "collective resume"},
	{{HEALTHY, .drains = true},
		{{UP("a"), .stops = true, .gives = 2}, {UP("b"), .gets = 2, .draining = true}},
		"drained ", "2 nodes could only go to b"},
	{{HEALTHY, .drains = true},
		{{UP("a"), .stops = true, .gives = 1, .held = USEC_PER_SEC}, {UP("b"), .gets = 1}},
		"", "1 node would move"},
	{{THREE(STOPS("a"), IS("b", WORKS), IS("c", DOWN)), .drains = true, .force = true,
		 .orphaned = {1, "n1"}},
		.reasons = "quorum ", "(c is down)"},
};

struct heard {
	char reasons[256], text[2048];
};

static void on_report(const char *id, const char *text, void *arg)
{
	struct heard *h = arg;
	size_t len = strlen(h->reasons);

	if (id)
		snprintf(h->reasons + len, sizeof(h->reasons) - len, "%s ", id);
	len = strlen(h->text);
	snprintf(h->text + len, sizeof(h->text) - len, "%s\n", text);
}

START_TEST(each_obstacle_is_a_reason)
{
	static const struct stopping_member usual[3] = {{UP("a"), .stops = true}, {UP("b")}};
	struct stopping facts = cases[_i].facts;
	struct heard heard = {"", ""};
	bool yes;

	facts.members = cases[_i].members[0].name ? cases[_i].members : usual;
	facts.n_members = facts.members[2].name ? 3 : 2;
	yes = stopping_decide(&facts, on_report, &heard);
	ck_assert_str_eq(heard.reasons, cases[_i].reasons);
	ck_assert(yes == !*cases[_i].reasons);
	ck_assert_msg(strstr(heard.text, cases[_i].text), "%s", heard.text);
}
END_TEST

START_TEST(many_long_names_fit_into_the_text)
{
	struct stopping_etcd etcd = {.n = STOPPING_ETCD_MAX};
	struct err err = {""};

	for (size_t i = 0; i < etcd.n; i++) {
		memset(etcd.at[i].name, 'x', NAME_MAX_LEN);
		etcd.at[i].state = STOPPING_UNKNOWN;
	}
	ck_assert_int_lt(stopping_check_quorum(&etcd, &err), 0);
	ck_assert_msg(strstr(err.text, "0 of 16 voters would be left, and 9 are"), "%s", err.text);
}
END_TEST

/* Five servers and a sixth without etcd. */
static const char *const names[] = {"a", "b", "c", "d", "e", "f"};

static const struct {
	unsigned voters;
	const char *unreached[6];
	const char *absent;
	unsigned tolerated;
	const char *yes, *no; /* sets of members */
} networks[] = {
	{3, {NULL}, "", 1, "af", "ab"},
	{3, {[1] = "c"}, "", 0, "b", "a"},
	{3, {[2] = "b"}, "", 0, "c", "a"},
	{3, {[2] = "cc,x,c"}, "", 1, "a", "ab"},
	{3, {NULL}, "c", 0, "f", "a"},
	{3, {[5] = "b,c"}, "", 0, "b", "a"},
	{3, {[5] = "b"}, "", 1, "a", "ac"},
	{4, {NULL}, "", 1, "d", "ab"},
	{4, {[0] = "b"}, "", 0, "a", "c"},
	{5, {NULL}, "", 2, "ab", "abc"},
	{5, {[1] = "c"}, "", 1, "ab", "ad"},
	{5, {[0] = "b", [2] = "d"}, "", 0, "ac", "e"},
	{5, {[0] = "b,c,d"}, "", 0, "ae", "e"},
	{5, {[1] = "c"}, "e", 0, "b", "a"},
	{5, {[5] = "a,b,c"}, "", 1, "def", "de"},
};

static void on_ignored(const char *id UNUSED, const char *text UNUSED, void *arg UNUSED)
{
}

static void network_fill(
	size_t row, const char *stops, struct stopping *s, struct stopping_member *m)
{
	*s = (struct stopping){
		.quorum = true, .etcd.n = networks[row].voters, .members = m, .n_members = 6};
	for (size_t i = 0; i < s->etcd.n; i++) {
		*s->etcd.at[i].name = *names[i];
		s->etcd.at[i].stops = strstr(stops, names[i]);
	}
	for (size_t i = 0; i < 6; i++) {
		m[i] = (struct stopping_member){UP(names[i]), .stops = strstr(stops, names[i]),
			.unreached = networks[row].unreached[i],
			.not_ready = strstr(networks[row].absent, names[i]) ? "absent" : NULL};
		stopping_set_member(&s->etcd, &m[i]);
	}
}

static bool network_allows(size_t row, const char *stops)
{
	struct stopping_member members[6];
	struct stopping s;

	network_fill(row, stops, &s, members);
	return stopping_decide(&s, on_ignored, NULL);
}

START_TEST(the_tolerance_is_one_less_than_the_smallest_set_that_is_refused)
{
	struct stopping_member members[6];
	struct stopping_tolerance tolerance;
	struct stopping s;
	size_t smallest = 6;

	ck_assert(network_allows(_i, networks[_i].yes));
	ck_assert(!network_allows(_i, networks[_i].no));
	for (unsigned set = 1; set < 64; set++) {
		char stops[7] = "";

		for (size_t i = 0, n = 0; i < 6; i++) {
			if (set >> i & 1)
				stops[n++] = *names[i];
		}
		if (!network_allows(_i, stops))
			smallest = MIN(smallest, strlen(stops));
	}
	network_fill(_i, "", &s, members);
	stopping_tolerance(&s, &tolerance);
	ck_assert_uint_eq(tolerance.all, networks[_i].tolerated);
	ck_assert_uint_eq(tolerance.all, smallest - 1);
}
END_TEST

START_TEST(nodes_lower_the_tolerance)
{
	struct stopping_member members[6];
	struct stopping_tolerance t;
	struct stopping s;

	network_fill(9, "", &s, members);
	members[0].gives = 1;
	s.weakest = "n1";
	for (s.holders = 0; s.holders < 5; s.holders++) {
		stopping_tolerance(&s, &t);
		ck_assert_uint_eq(t.servers, 2);
		ck_assert_uint_eq(t.all, s.holders < 2 ? 0 : s.holders == 2 ? 1 : 2);
		ck_assert((t.all == 2) == !*t.nodes.text);
	}
	s.paused = true;
	stopping_tolerance(&s, &t);
	ck_assert_uint_eq(t.all, 0);
	s.paused = false;
	members[0].held = USEC_PER_SEC;
	s.members = members;
	stopping_tolerance(&s, &t);
	ck_assert(t.all == 0 && strstr(t.nodes.text, "failover.hold_down"));
}
END_TEST

/* a stops. The sets have a bit for each of a, b and c. */
static const struct {
	uint32_t misplaced, unreached_by_b;
	bool allowed;
} moves[] = {
	{04, 0, true},
	{06, 0, false},
	{07, 0, true},
	{05, 04, true},
	{04, 04, false},
	{01, 04, false},
};

START_TEST(misplaced_voters_hold_up_all_but_their_own_restart)
{
	struct stopping_etcd etcd = {.n = 3, .at = {STOPS("a"), {"b"}, {"c"}}};

	etcd.at[1].unreached = moves[_i].unreached_by_b;
	stopping_set_misplaced(&etcd, moves[_i].misplaced);
	ck_assert_int_eq(stopping_check_links(&etcd, NULL) == 0, moves[_i].allowed);
}
END_TEST

static Suite *stopping_suite(void)
{
	Suite *suite = suite_create("stopping");
	TCase *t = tcase_create("verdicts");

	tcase_add_loop_test(t, each_obstacle_is_a_reason, 0, ARRAY_SIZE(cases));
	tcase_add_test(t, many_long_names_fit_into_the_text);
	tcase_add_loop_test(t, the_tolerance_is_one_less_than_the_smallest_set_that_is_refused, 0,
		ARRAY_SIZE(networks));
	tcase_add_loop_test(
		t, misplaced_voters_hold_up_all_but_their_own_restart, 0, ARRAY_SIZE(moves));
	tcase_add_test(t, nodes_lower_the_tolerance);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN_STATELESS(stopping_suite)
