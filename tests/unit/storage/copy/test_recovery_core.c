#include "config.h"

#include "base/macros.h"
#include "copy/recovery_core.h"
#include "tests/lib/suite.h"

constexpr usec_t S = USEC_PER_SEC;
constexpr int64_t EPOCH_1 = 65536;

/* etcd has the data of revision 40 again. */
#define RECORD(generation_, known_, settled_, open_)                                               \
	.etcd = {.place = {generation_, 40},                                                       \
		.fork = {generation_, {0, 40}, {0, known_}, settled_, open_},                      \
		.fork_mod = 41}
#define NO_RECORD	 .etcd.place = {0, 40}
#define MEMBER(revision) .is_member = true, .cache.place = {0, revision}
#define RESCUE(revision, newest_)                                                                  \
	.epoch = 1, .restored = 40, .cache.place = {0, revision}, .cached = revision,              \
	.newest = newest_

static const struct row {
	struct recovery_facts facts;
	enum recovery_rule rule;
	enum recovery_step step;
	int64_t known; /* in the record that it would write; 0: none */
	bool uses_cache;
} rows[] = {
	{{NO_RECORD, .cache.place = {0, 50}}, RULE_STRANGER, RECOVERY_END, 0, false},
	{{NO_RECORD, MEMBER(40), .has_last_write = true}, RULE_CURRENT, RECOVERY_END, 0, false},
	{{NO_RECORD, MEMBER(0)}, RULE_EMPTY, RECOVERY_END, 0, false},
	{{.etcd.place = {EPOCH_1, 9}, MEMBER(50)}, RULE_UNRELATED, RECOVERY_END, 0, false},
	{{NO_RECORD, MEMBER(50)}, RULE_SUSPECT, RECOVERY_SEARCH, 0, false},
	/* another member is at work */
	{{RECORD(1, 50, 0, true), MEMBER(51)}, RULE_NEWER, RECOVERY_OPEN, 51, true},
	{{RECORD(1, 50, 0, true), MEMBER(50)}, RULE_EQUAL, RECOVERY_CORRECT, 50, true},
	{{RECORD(1, 50, 0, true), MEMBER(49)}, RULE_OLDER, RECOVERY_WAIT, 0, false},
	{{RECORD(1, 50, 0, true), MEMBER(40), .has_last_write = true}, RULE_OLDER, RECOVERY_WAIT, 0,
		false},
	/* it has no cache that helps, and neither has this one */
	{{RECORD(1, 40, 0, true), MEMBER(30)}, RULE_EQUAL, RECOVERY_CORRECT, 40, false},
	/* the collective works again */
	{{RECORD(1, 50, 44, false), MEMBER(51)}, RULE_NEWER, RECOVERY_OPEN, 51, true},
	{{RECORD(1, 50, 44, false), MEMBER(50)}, RULE_SETTLED, RECOVERY_END, 0, false},
	{{RECORD(1, 50, 44, true), MEMBER(49)}, RULE_SETTLED, RECOVERY_END, 0, false},
	/* a rescue, also one that was interrupted */
	{{NO_RECORD, RESCUE(50, 50)}, RULE_RESCUE, RECOVERY_OPEN, 50, true},
	{{NO_RECORD, RESCUE(40, 50)}, RULE_RESCUE, RECOVERY_OPEN, 40, true},
	{{NO_RECORD, RESCUE(39, 50)}, RULE_RESCUE, RECOVERY_OPEN, 40, false},
	{{RECORD(EPOCH_1, 50, 0, true), RESCUE(50, 50)}, RULE_EQUAL, RECOVERY_CORRECT, 50, true},
	{{RECORD(EPOCH_1, 50, 0, true), RESCUE(0, 50)}, RULE_RESCUE, RECOVERY_OPEN, 40, false},
	{{RECORD(EPOCH_1, 50, 44, false), RESCUE(50, 50)}, RULE_RESCUED, RECOVERY_END, 0, false},
	/* the snapshot has the record of an earlier fork */
	{{RECORD(1, 50, 44, false), RESCUE(50, 50)}, RULE_RESCUE, RECOVERY_OPEN, 40, false},
};

START_TEST(one_rule_applies)
{
	const struct row *row = &rows[_i];
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, S, &row->facts), row->step);
	ck_assert_str_eq(recovery_rules[core.rule].name, recovery_rules[row->rule].name);
	if (!row->known)
		return;
	ck_assert(core.fork.open);
	ck_assert_int_eq(core.fork.known.revision, row->known);
	ck_assert_int_eq(core.fork_mod, row->facts.etcd.fork_mod);
	ck_assert_int_eq(core.uses_cache, row->uses_cache);
}
END_TEST

static const struct {
	struct recovery_facts facts;
	enum carryover_trust trust;
} trusts[] = {
	{{NO_RECORD, RESCUE(50, 50)}, CARRYOVER_PRESENT},
	{{NO_RECORD, RESCUE(50, 51)}, CARRYOVER_OUTDATED},
	{{RECORD(1, 45, 0, true), MEMBER(50)}, CARRYOVER_UNCONFIRMED},
};

START_TEST(only_a_rescue_knows_that_its_cache_is_the_newest)
{
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, S, &trusts[_i].facts), RECOVERY_OPEN);
	ck_assert_int_eq(core.trust, trusts[_i].trust);
}
END_TEST

static const struct search {
	int64_t cache, foreign;
	int64_t source; /* 0: there is no fork */
	int64_t settled;
} searches[] = {
	{50, 0, 40, 0},
	{39, 0, 0, 0},
	/* etcd has only gone on */
	{30, 31, 0, 0},
	/* it went back to 34, and was used since */
	{38, 35, 34, 34},
	/* the entry is later than the last change of a node */
	{50, 41, 40, 0},
};

START_TEST(the_listing_shows_where_the_histories_part)
{
	const struct search *row = &searches[_i];
	const struct recovery_facts facts = {NO_RECORD, MEMBER(row->cache)};
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, S, &facts), RECOVERY_SEARCH);
	ck_assert_int_eq(recovery_core_searched(&core, row->foreign),
		row->source ? RECOVERY_OPEN : RECOVERY_END);
	ck_assert_int_eq(core.forked, row->source != 0);
	ck_assert_int_eq(core.fork.generation, row->source != 0);
	ck_assert_int_eq(core.fork.source.revision, row->source);
	ck_assert_int_eq(core.shared, row->source);
	ck_assert_int_eq(core.fork.settled, row->settled);
}
END_TEST

START_TEST(the_first_correction_settles_all_that_it_has_seen)
{
	static const struct {
		int64_t before, listing, transaction, after;
	} closes[] = {{0, 42, 45, 45}, {0, 45, 42, 45}, {44, 60, 61, 44}};
	const struct recovery_facts facts = {RECORD(1, 50, closes[_i].before, true), MEMBER(50)};
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, S, &facts), RECOVERY_CORRECT);
	recovery_core_close(&core, closes[_i].listing, closes[_i].transaction);
	ck_assert(!core.fork.open);
	ck_assert_int_eq(core.fork.settled, closes[_i].after);
}
END_TEST

/* ---- time ---- */

static const struct recovery_facts older = {RECORD(1, 50, 0, true), MEMBER(45)};

/* Probes each second. Returns the seconds until it takes the work over. */
static int64_t wait_for(struct recovery_core *core, usec_t *now, int64_t fork_mod)
{
	struct recovery_facts facts = older;
	const usec_t began = *now;

	facts.etcd.fork_mod = fork_mod;
	while (recovery_core_probed(core, *now, &facts) == RECOVERY_WAIT)
		*now += S;
	ck_assert_int_eq(core->rule, RULE_TAKE_OVER);
	ck_assert_int_eq(core->fork.known.revision, 45);
	return (*now - began) / S;
}

START_TEST(who_has_interrupted_a_living_member_waits_twice_as_long)
{
	static const int64_t seconds[] = {30, 60, 120, 240, 480, 960, 960};
	struct recovery_core core = {};
	int64_t revision = 41;
	usec_t now = S;

	for (size_t i = 0; i < ARRAY_SIZE(seconds); i++) {
		ck_assert_int_eq(wait_for(&core, &now, revision), seconds[i]);
		recovery_core_opened(&core, revision + 1);
		revision += 2;
	}
}
END_TEST

START_TEST(only_a_new_record_begins_a_new_wait)
{
	struct recovery_core core = {};
	usec_t now = S;

	ck_assert_int_eq(wait_for(&core, &now, 41), 30);
	ck_assert(!recovery_core_failed(&core, now));
	ck_assert_int_eq(wait_for(&core, &now, 41), 0);
	ck_assert_int_eq(wait_for(&core, &now, 42), 30);
}
END_TEST

enum between { NOTHING, READ, OPENED, WROTE, WAITED, BETWEENS };

START_TEST(it_gives_up_after_half_a_minute_of_failures_without_progress)
{
	const struct recovery_facts equal = {RECORD(1, 50, 0, true), MEMBER(50)};
	const usec_t first = 1000 * S;
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, S, &equal), RECOVERY_CORRECT);
	ck_assert(!recovery_core_failed(&core, first));
	ck_assert(!recovery_core_failed(&core, first + 29 * S));
	if (_i == READ || _i == WAITED)
		recovery_core_probed(&core, first + 29 * S, _i == READ ? &equal : &older);
	else if (_i == OPENED)
		recovery_core_opened(&core, 42);
	else if (_i == WROTE)
		recovery_core_wrote(&core);
	ck_assert_int_eq(recovery_core_failed(&core, first + 30 * S), _i == NOTHING || _i == READ);
	ck_assert(recovery_core_failed(&core, first + 60 * S));
}
END_TEST

START_TEST(a_listing_may_be_slow_but_must_get_further)
{
	const struct recovery_facts facts = {NO_RECORD, MEMBER(50)};
	struct recovery_core core = {};

	ck_assert_int_eq(recovery_core_probed(&core, 100 * S, &facts), RECOVERY_SEARCH);
	ck_assert(!recovery_core_is_stalled(&core, 159 * S, 0));
	ck_assert(!recovery_core_is_stalled(&core, 160 * S, 10));
	ck_assert(!recovery_core_is_stalled(&core, 300 * S, 11));
	/* It begins again and again. */
	ck_assert(!recovery_core_is_stalled(&core, 359 * S, 3));
	ck_assert(recovery_core_is_stalled(&core, 360 * S, 11));
	/* That of the next attempt counts by itself. */
	ck_assert_int_eq(recovery_core_probed(&core, 400 * S, &facts), RECOVERY_SEARCH);
	ck_assert(!recovery_core_is_stalled(&core, 460 * S, 1));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("recovery_core");
	TCase *t = tcase_create("recovery_core");

	tcase_add_loop_test(t, one_rule_applies, 0, ARRAY_SIZE(rows));
	tcase_add_loop_test(
		t, only_a_rescue_knows_that_its_cache_is_the_newest, 0, ARRAY_SIZE(trusts));
	tcase_add_loop_test(t, the_listing_shows_where_the_histories_part, 0, ARRAY_SIZE(searches));
	tcase_add_loop_test(t, the_first_correction_settles_all_that_it_has_seen, 0, 3);
	tcase_add_test(t, who_has_interrupted_a_living_member_waits_twice_as_long);
	tcase_add_test(t, only_a_new_record_begins_a_new_wait);
	tcase_add_loop_test(
		t, it_gives_up_after_half_a_minute_of_failures_without_progress, 0, BETWEENS);
	tcase_add_test(t, a_listing_may_be_slow_but_must_get_further);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(make_suite)
