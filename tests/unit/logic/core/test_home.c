/* The rules that decide a server's address: one row for each, and their order in time. */
#include "config.h"

#include "core/home.h"

#include "base/macros.h"
#include "tests/lib/suite.h"

#define HOME   "10.0.0.1"
#define NEW    "10.0.0.7"
#define CAMPUS "192.0.2.1"
#define BRIDGE "172.17.0.1"

#define CONFIRMED .registered = true
#define MISSING	  .home = HOME, .routed = CAMPUS, .first = CAMPUS

/* The facts have lasted for HOME_TIMEOUT. */
static const struct row {
	struct home_facts facts;
	const char *rule, *address;
	const char *home; /* that is stored */
	const char *missing;
} rows[] = {
	{{.configured = NEW, .has_configured = true, .home = HOME, .has_home = true},
		"it is member.address", NEW, "", ""},
	{{.configured = NEW, .has_configured = true, .home = HOME, CONFIRMED, .listed = HOME},
		"it is member.address", NEW, "", ""},
	{{.configured = NEW, .has_configured = true, .home = HOME, CONFIRMED, .listed = NEW},
		"it is member.address", NEW, NEW, ""},
	{{.home = HOME, .has_home = true, .successor = NEW, CONFIRMED, .listed = NEW},
		"its former address expires", NEW, NEW, ""},
	{{.home = HOME, .has_home = true, .successor = NEW}, "it is its home", HOME, "", ""},
	{{.home = HOME, .has_home = true, .named = NEW, .near = NEW, .listed = HOME, CONFIRMED},
		"it is its home", HOME, HOME, ""},
	{{.configured = NEW, .home = HOME, .has_home = true}, "it is its home", HOME, "", ""},
	{{.configured = NEW, MISSING, CONFIRMED}, "member.address is missing", NEW, "", NEW},
	{{MISSING, .resolving = true, .in_use = NEW},
		"etcd stays there until member.address is resolved", NEW, HOME, HOME},
	{{MISSING, .resolving = true}, "member.address is not resolved yet", HOME, "", HOME},
	{{.routed = CAMPUS, .resolving = true, CONFIRMED}, "member.address is not resolved yet", "",
		"", ""},
	{{.named = NEW, .routed = CAMPUS}, "the name in member.address has it", NEW, "", ""},
	{{.home = HOME, .has_home = true, .named = NEW, CONFIRMED},
		"member.address names it for a new etcd", NEW, NEW, ""},
	{{MISSING, .named = CAMPUS, .home_is_named = true, CONFIRMED, .reached = CAMPUS},
		"it leads to etcd", CAMPUS, HOME, HOME},
	{{MISSING, .named = NEW, CONFIRMED, .listed = NEW, .reached = NEW},
		"the name in member.address has it", NEW, NEW, ""},
	{{MISSING, .near = NEW, CONFIRMED}, "it has replaced its home", NEW, HOME, HOME},
	{{MISSING, .near = NEW, CONFIRMED, .reached = NEW, .listed = HOME},
		"it has replaced its home", NEW, HOME, HOME},
	{{MISSING, .near = NEW, CONFIRMED, .reached = NEW, .listed = NEW},
		"it has replaced its home", NEW, NEW, ""},
	{{MISSING, CONFIRMED, .reached = CAMPUS, .listed = CAMPUS}, "it leads to etcd", CAMPUS,
		HOME, HOME},
	{{.routed = HOME, .first = BRIDGE}, "it leads to etcd", HOME, "", ""},
	{{.routed = HOME, .first = BRIDGE, CONFIRMED}, "it leads to etcd", HOME, HOME, ""},
	{{.home = HOME, .first = BRIDGE, CONFIRMED}, "it is the first one", BRIDGE, HOME, HOME},
	{{.home = HOME}, "it has no network", HOME, "", HOME},
	{{CONFIRMED}, "it has no network", "127.0.0.1", "", ""},
};

START_TEST(each_rule)
{
	const struct row *row = &rows[_i];
	struct home_facts facts = row->facts;
	struct home_choice choice = {.missing_since = 1};

	facts.now = 1 + HOME_TIMEOUT;
	home_decide(&choice, &facts);
	ck_assert_str_eq(choice.rule, row->rule);
	ck_assert_str_eq(choice.address, row->address);
	ck_assert_str_eq(choice.home, row->home);
	ck_assert_str_eq(choice.missing, row->missing);
}
END_TEST

static const char *decide(struct home_choice *choice, struct home_facts *facts, usec_t later)
{
	facts->now += later;
	home_decide(choice, facts);
	return choice->address;
}

START_TEST(a_substitute_follows_the_timeout_and_ends_when_the_home_returns)
{
	struct home_facts facts = {MISSING};
	struct home_choice choice = {0};

	for (int round = 0; round < 2; round++) {
		facts.has_home = false;
		ck_assert_str_eq(decide(&choice, &facts, 1), HOME);
		ck_assert_str_eq(decide(&choice, &facts, HOME_TIMEOUT - 1), HOME);
		ck_assert(!choice.here && !choice.at_home);
		ck_assert_str_eq(choice.next, CAMPUS);
		ck_assert_str_eq(decide(&choice, &facts, 1), CAMPUS);
		ck_assert(choice.here && !choice.renumbered);
		facts.has_home = true;
		ck_assert_str_eq(decide(&choice, &facts, 1), HOME);
		ck_assert(choice.here && choice.at_home && choice.online && !*choice.missing);
	}
}
END_TEST

START_TEST(an_etcd_that_has_left_the_home_does_not_wait_again)
{
	struct home_facts facts = {MISSING, .in_use = CAMPUS};
	struct home_choice choice = {0};

	ck_assert_str_eq(decide(&choice, &facts, 1), CAMPUS);
}
END_TEST

START_TEST(a_substitute_is_chosen_again_only_when_the_addresses_change)
{
	struct home_facts facts = {.home = HOME, .first = BRIDGE, .in_use = BRIDGE};
	struct home_choice choice = {0};

	ck_assert_str_eq(decide(&choice, &facts, 1), BRIDGE);
	ck_assert(!choice.online);
	facts.routed = CAMPUS;
	ck_assert_str_eq(decide(&choice, &facts, 1), BRIDGE);
	ck_assert_str_eq(choice.rule, "its addresses are unchanged");
	facts.kernel++;
	ck_assert_str_eq(decide(&choice, &facts, 1), CAMPUS);
	ck_assert(choice.online);
	facts.near = NEW;
	facts.kernel++;
	ck_assert_str_eq(decide(&choice, &facts, 1), NEW);
	ck_assert(choice.renumbered);
}
END_TEST

static Suite *home_suite(void)
{
	Suite *suite = suite_create("home");
	TCase *tc = tcase_create("rules");

	tcase_add_loop_test(tc, each_rule, 0, ARRAY_SIZE(rows));
	tcase_add_test(tc, a_substitute_follows_the_timeout_and_ends_when_the_home_returns);
	tcase_add_test(tc, an_etcd_that_has_left_the_home_does_not_wait_again);
	tcase_add_test(tc, a_substitute_is_chosen_again_only_when_the_addresses_change);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(home_suite)
