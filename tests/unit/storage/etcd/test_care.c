/*
 * When a member is defragmented, and which.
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
		members; /* v: voter, L: etcd's leader, l: learner, -: a voter that does not answer */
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
	{"Ll", {900, 900}, {200, 200}, "", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"Ll", {900, 200}, {200, 200}, "", 0, ETCD_CARE_NOTHING, 0},
	/* a full database: sooner, and for less; then the alarm ends */
	{"Lvv", {2100, 2100, 2100}, {1800, 1800, 1800}, "NOSPACE", ETCD_CARE_PAUSE_URGENT,
		ETCD_CARE_DEFRAGMENT, 1},
	{"Lvv", {2100, 1800, 1800}, {1800, 1800, 1800}, "NOSPACE", 0, ETCD_CARE_HAND_OVER, 1},
	{"Lvv", {1800, 1800, 1800}, {1800, 1800, 1800}, "NOSPACE", 0, ETCD_CARE_DISARM, 0},
	{"Lvv", {2100, 2100, 2100}, {2050, 2050, 2050}, "NOSPACE", 0, ETCD_CARE_NOTHING, 0},
	/* it ends although one is off, or leases may end meanwhile */
	{"Lv-", {2100, 2100, 2100}, {900, 900, 900}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 1},
	{"L-v", {2100, 2100, 1800}, {900, 900, 1800}, "NOSPACE", 0, ETCD_CARE_HAND_OVER, 2},
	{"L-v", {1800, 2100, 1800}, {900, 900, 1800}, "NOSPACE", 0, ETCD_CARE_DISARM, 0},
	{"L", {2100}, {900}, "NOSPACE", 0, ETCD_CARE_DEFRAGMENT, 0},
};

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
		members[i] = (struct etcd_care_member){
			&listed[i], row->members[i] == '-' ? NULL : &status[i]};
	}
	etcd_care_decide(&view, &step);
	ck_assert_msg(step.kind == row->kind, "kind %d: %s", (int)step.kind, step.reason);
	ck_assert_uint_eq(step.member, row->member);
	ck_assert(step.kind == ETCD_CARE_NOTHING || *step.reason);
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
	tcase_add_test(t, alarms_have_a_remedy);
	suite_add_tcase(all, t);
	return all;
}

SUITE_MAIN(suite)
