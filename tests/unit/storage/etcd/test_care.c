/*
 * When etcd is compacted, when writes are refused, and which member is defragmented.
 */
#include "config.h"

#include "etcd/care.h"

#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "tests/lib/suite.h"

#define MIB ((uint64_t)1 << 20)
#define NOW ((usec_t)1 << 50)

struct row {
	const char *
		members; /* v: voter, c: one that was compacted, L: etcd's leader, l: learner, -: a voter that does not answer */
	unsigned size[3], used[3]; /* MiB */
	const char *errors;
	usec_t last; /* ago; 0: never */
	enum etcd_care_kind kind;
	size_t member;
};

static const struct row rows[] = {
	/* not worth it: a small database, or most of it is in use */
	{"vLv", {60, 60, 60}, {1, 1, 1}, "", 0, ETCD_CARE_NOTHING, 0},
	{"vLv", {500, 500, 500}, {300, 300, 300}, "", 0, ETCD_CARE_NOTHING, 0},
	/* those that do not lead come first; then the leader hands over */
	{"Lvv", {500, 500, 500}, {100, 100, 100}, "", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"Lvv", {500, 100, 500}, {100, 100, 100}, "", 0, ETCD_CARE_DEFRAGMENT, 2},
	{"Lvv", {500, 100, 100}, {100, 100, 100}, "", 0, ETCD_CARE_HAND_OVER, 1},
	{"Llv", {500, 100, 100}, {100, 100, 100}, "", 0, ETCD_CARE_HAND_OVER, 2},
	/* one at a time, and only while all answer */
	{"Lv-", {500, 500, 500}, {100, 100, 100}, "", 0, ETCD_CARE_NOTHING, 0},
	{"Lvv", {500, 500, 500}, {100, 100, 100}, "", ETCD_CARE_PAUSE - 1, ETCD_CARE_NOTHING, 0},
	{"Lvv", {500, 500, 500}, {100, 100, 100}, "", ETCD_CARE_PAUSE, ETCD_CARE_DEFRAGMENT, 1},
	/* the only voter: if it takes a short time */
	{"L", {200}, {20}, "", 0, ETCD_CARE_DEFRAGMENT, 0},
	{"L", {900}, {200}, "", 0, ETCD_CARE_NOTHING, 0},
	/* etcd defragments no learner; it is replaced if it alone keeps the alarm, or is about to raise one */
	{"Ll", {200, 900}, {200, 200}, "", 0, ETCD_CARE_NOTHING, 0},
	{"Ll", {200, 2000}, {200, 200}, "", 0, ETCD_CARE_REMOVE, 1},
	{"Ll", {2000, 2000}, {1900, 1900}, "", 0, ETCD_CARE_NOTHING, 0},
	{"L-l", {200, 200, 2000}, {200, 200, 200}, "", 0, ETCD_CARE_NOTHING, 0},
	{"lL", {2100, 2100}, {200, 200}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"Ll", {2100, 2100}, {2050, 2050}, "NOSPACE", 0, ETCD_CARE_NOTHING, 0},
	{"Ll", {200, 2100}, {200, 2050}, "NOSPACE", 0, ETCD_CARE_REMOVE, 1},
	{"Ll", {900, 200}, {200, 200}, "", 0, ETCD_CARE_NOTHING, 0},
	/* a full database: sooner, and for less; then the alarm ends */
	{"Lvv", {2100, 2100, 2100}, {1800, 1800, 1800}, "NOSPACE", ETCD_CARE_PAUSE_URGENT,
		ETCD_CARE_DEFRAGMENT, 1},
	{"Lvv", {2100, 1800, 1800}, {1800, 1800, 1800}, "NOSPACE", 0, ETCD_CARE_HAND_OVER, 1},
	{"Lvv", {1800, 1800, 1800}, {1800, 1800, 1800}, "NOSPACE", 0, ETCD_CARE_DISARM, 0},
	{"Lvv", {2100, 2100, 2100}, {2050, 2050, 2050}, "NOSPACE", 0, ETCD_CARE_NOTHING, 0},
	/* after a compaction the bytes in use are out of date */
	{"Lvc", {2100, 2100, 2100}, {2050, 2050, 2050}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 2},
	{"Lcv", {2100, 100, 100}, {2050, 100, 100}, "NOSPACE", 0, ETCD_CARE_NOTHING, 0},
	/* it ends although one is off, or leases may end meanwhile */
	{"Lv-", {2100, 2100, 2100}, {900, 900, 900}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"L-v", {2100, 2100, 1800}, {900, 900, 1800}, "NOSPACE", 0, ETCD_CARE_HAND_OVER, 2},
	{"L-v", {1800, 2100, 1800}, {900, 900, 1800}, "NOSPACE", 0, ETCD_CARE_DISARM, 0},
	{"L", {2100}, {900}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 0},
	/* only with room, see room_of(); a server without it does not hold up the others */
	{"Lsv", {100, 500, 100}, {100, 100, 100}, "", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"Lsv", {150, 500, 150}, {150, 150, 150}, "", 0, ETCD_CARE_NOTHING, 0},
	{"Lsv", {500, 500, 500}, {150, 150, 150}, "", 0, ETCD_CARE_DEFRAGMENT, 2},
	{"Lpu", {100, 500, 500}, {100, 100, 100}, "", 0, ETCD_CARE_NOTHING, 0},
	{"Lsp", {900, 2100, 2100}, {900, 900, 900}, "NOSPACE", 0, ETCD_CARE_NOTHING, 0},
	{"Lsu", {900, 2100, 2100}, {900, 900, 900}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 2},
};

/* Further voters are s: with a small disk, p: whose answer is pending, u: whose room is unknown. */
static int64_t room_of(char member)
{
	switch (member) {
	case 's':
		return 200 * MIB;
	case 'p':
		return ETCD_ROOM_PENDING;
	case 'u':
		return ETCD_ROOM_UNKNOWN;
	default:
		return INT64_MAX;
	}
}

START_TEST(care_follows_the_table)
{
	const struct row *row = &rows[_i];
	struct etcd_member listed[3] = {{0}};
	struct etcd_member_status status[3] = {{{0}}};
	struct etcd_care_member members[3];
	const struct etcd_care_view view = {.members = members,
		.n = strlen(row->members),
		.now = NOW,
		.last = row->last ? NOW - row->last : 0,
		.ttl = 6 * USEC_PER_SEC,
		.quota = 2048 * MIB};
	const char *leader = strchr(row->members, 'L');
	struct etcd_care_step step;

	for (size_t i = 0; i < view.n; i++) {
		listed[i].id = i + 1;
		listed[i].learner = status[i].learner = row->members[i] == 'l';
		status[i].leader = (uint64_t)(leader - row->members) + 1;
		status[i].size = row->size[i] * MIB;
		status[i].used = row->used[i] * MIB;
		snprintf(status[i].errors, sizeof(status[i].errors), "%s", row->errors);
		members[i] = (struct etcd_care_member){&listed[i],
			row->members[i] == '-' ? NULL : &status[i], row->members[i] == 'c',
			room_of(row->members[i])};
	}
	etcd_care_decide(&view, &step);
	ck_assert_msg(step.kind == row->kind, "kind %d: %s", (int)step.kind, step.reason);
	ck_assert_uint_eq(step.member, row->member);
	ck_assert(step.kind == ETCD_CARE_NOTHING || *step.reason);
}
END_TEST

/* An etcd in virtual time, in which each revision takes 1 MiB until it is compacted. */
struct model {
	struct etcd_space space;
	struct etcd_compactor compactors[3];
	uint64_t live;
	usec_t now;
	unsigned compactions, refused;
	int64_t least_history;
};

static void model_run(struct model *m, unsigned seconds, unsigned writes_per_second)
{
	for (unsigned i = 0; i < seconds; i++) {
		m->now += USEC_PER_SEC;
		for (unsigned k = 0; k < writes_per_second; k++) {
			if (etcd_care_is_reserved(&m->space, k * MIB))
				m->refused++;
			else
				m->space.revision++;
		}
		for (size_t k = 0; k < ARRAY_SIZE(m->compactors); k++) {
			int64_t to;

			m->space.used =
				m->live + (uint64_t)(m->space.revision - m->space.compacted) * MIB;
			m->space.size = MAX(m->space.size, m->space.used);
			/* one member writes; the others poll every 15 s */
			if (k && i % 15 != 5 * k)
				continue;
			to = etcd_care_compact(&m->compactors[k], &m->space, m->now);
			if (!to)
				continue;
			ck_assert(to > m->space.compacted && to <= m->space.revision);
			m->space.compacted = to;
			m->compactions++;
			m->least_history = MIN(m->least_history, m->space.revision - to);
		}
	}
}

static struct model model_new(unsigned live_mib)
{
	return (struct model){.space = {.quota = 2048 * MIB},
		.live = live_mib * MIB,
		.now = NOW,
		.least_history = INT64_MAX};
}

START_TEST(a_loop_of_writes_is_never_refused_and_leaves_history_for_watches)
{
	struct model m = model_new((unsigned)_i * 400);

	model_run(&m, 3600, 30);
	ck_assert_uint_eq(m.refused, 0);
	ck_assert_uint_le(m.space.size, m.live + 640 * MIB);
	ck_assert_int_ge(m.least_history, 256);
}
END_TEST

START_TEST(a_quiet_database_is_left_alone)
{
	struct model m = model_new(1000);

	model_run(&m, 200, 1);
	model_run(&m, 3600, 0);
	ck_assert_uint_eq(m.compactions, 0);
}
END_TEST

START_TEST(a_full_database_is_compacted_at_once_and_to_the_end)
{
	struct model m = model_new(10);

	m.space.revision = 2040;
	model_run(&m, 1, 0);
	ck_assert_int_eq(m.space.compacted, 2039);
	model_run(&m, 10, 0);
	ck_assert_int_eq(m.space.compacted, 2040);
	model_run(&m, 600, 0);
	ck_assert_uint_eq(m.compactions, 2);
}
END_TEST

static void model_pulse(struct model *m, unsigned seconds)
{
	for (unsigned i = 0; i < seconds; i += 15) {
		m->space.revision++;
		model_run(m, 15, 1);
	}
}

START_TEST(a_database_that_stays_full_refuses_writes_and_leaves_time_for_a_listing)
{
	struct model m = model_new(1700);

	m.space.used = m.live;
	model_pulse(&m, 165);
	ck_assert_uint_eq(m.compactions, 2);
	/* the members that poll later have not counted the first one */
	model_pulse(&m, 135);
	ck_assert_uint_eq(m.compactions, 4);
	model_pulse(&m, 600);
	ck_assert_uint_eq(m.compactions, 4);
	model_pulse(&m, 120);
	ck_assert_uint_eq(m.compactions, 5);
	ck_assert_uint_eq(m.refused, 1020);
}
END_TEST

START_TEST(a_deletion_or_growth_ends_the_pause_of_a_full_database)
{
	struct model m = model_new(1700);

	model_pulse(&m, 450);
	ck_assert_uint_eq(m.compactions, 4);
	if (_i)
		m.space.revision += 65;
	else
		m.compactors[0].futile = 0;
	model_run(&m, 1, 0);
	ck_assert_uint_eq(m.compactions, 5);
}
END_TEST

START_TEST(a_large_file_costs_the_history_once_until_it_grows)
{
	struct etcd_space space = {.size = 95 * MIB, .used = 60 * MIB, .quota = 100 * MIB};
	struct etcd_compactor compactor = {0};

	for (int poll = 0; poll < 20; poll++) {
		int64_t to;

		space.revision += 10;
		space.size += poll == 10 ? MIB : 0;
		to = etcd_care_compact(&compactor, &space, NOW + poll * 15 * USEC_PER_SEC);
		ck_assert_int_eq(to, poll % 10 ? 0 : space.revision - 1);
		space.compacted = MAX(space.compacted, to);
	}
}
END_TEST

/* In the second run the live data leave no room for it. */
START_TEST(a_small_change_that_does_not_fit_has_the_database_compacted)
{
	struct model m = model_new(_i ? 1630 : 1430);

	m.space.revision = _i ? 1 : 200;
	model_run(&m, 600, 0);
	ck_assert_uint_eq(m.compactions, 0);
	ck_assert_uint_lt(etcd_care_room(&m.space, 0), 20 * MIB);
	ck_assert(etcd_care_is_small(&m.space, 20 * MIB));
	m.compactors[0].wanted = 20 * MIB;
	for (int i = 0; i < 5; i++) {
		m.space.revision++;
		model_run(&m, 120, 0);
	}
	ck_assert_uint_gt(m.compactions, 0);
	ck_assert_uint_eq(m.compactors[0].wanted, 0);
	ck_assert((etcd_care_room(&m.space, 0) < 20 * MIB) == _i);
}
END_TEST

START_TEST(an_unknown_quota_refuses_nothing)
{
	const struct etcd_space space = {.used = 100 * MIB, .revision = 9};
	struct etcd_compactor compactor = {0};

	ck_assert(!etcd_care_is_reserved(&space, MIB));
	ck_assert_uint_gt(etcd_care_room(&space, MIB), 1000000 * MIB);
	ck_assert_int_eq(etcd_care_compact(&compactor, &space, NOW), 0);
}
END_TEST

START_TEST(alarms_have_a_remedy)
{
	ck_assert_ptr_null(etcd_care_remedy(""));
	ck_assert_ptr_null(etcd_care_remedy("etcdserver: no leader"));
	ck_assert_ptr_nonnull(strstr(etcd_care_remedy("NOSPACE"), "is full"));
	ck_assert_ptr_nonnull(strstr(etcd_care_remedy("NOSPACE, CORRUPT"), "differ"));
}
END_TEST

static Suite *suite(void)
{
	Suite *all = suite_create("etcd care");
	TCase *t = tcase_create("care");

	tcase_add_loop_test(t, care_follows_the_table, 0, ARRAY_SIZE(rows));
	tcase_add_loop_test(
		t, a_loop_of_writes_is_never_refused_and_leaves_history_for_watches, 0, 3);
	tcase_add_test(t, a_quiet_database_is_left_alone);
	tcase_add_test(t, a_full_database_is_compacted_at_once_and_to_the_end);
	tcase_add_test(t, a_database_that_stays_full_refuses_writes_and_leaves_time_for_a_listing);
	tcase_add_loop_test(t, a_deletion_or_growth_ends_the_pause_of_a_full_database, 0, 2);
	tcase_add_test(t, a_large_file_costs_the_history_once_until_it_grows);
	tcase_add_test(t, an_unknown_quota_refuses_nothing);
	tcase_add_loop_test(t, a_small_change_that_does_not_fit_has_the_database_compacted, 0, 2);
	tcase_add_test(t, alarms_have_a_remedy);
	suite_add_tcase(all, t);
	return all;
}

SUITE_MAIN_STATELESS(suite)
