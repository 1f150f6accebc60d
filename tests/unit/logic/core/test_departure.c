/* Whether a server may join another collective, or be deleted. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/macros.h"
#include "core/departure.h"
#include "tests/lib/suite.h"

#define NOW    (1000 * USEC_PER_SEC)
#define LOST   (NOW - DEPARTURE_LOST_AFTER)
#define RECENT (LOST + 1)
#define MEMBER .quorum = true, .settled = true, .other = "mgt2"
#define VOTER(all, others, copies)                                                                 \
	{                                                                                          \
		.server = "mgt1", .known = true, .votes = true, .voters = (all),                   \
		.active = (others), .replicas = (copies), .keeper = "mgt2", .keeper_active = true  \
	}
#define ALL_OFFLINE(all, copies)                                                                   \
	{                                                                                          \
		.server = "mgt1", .known = true, .votes = true, .voters = (all),                   \
		.replicas = (copies), .keeper = "mgt3"                                             \
	}

static const struct {
	struct departure facts;
	bool pending; /* after a wait of DEPARTURE_LOST_AFTER */
	const char *refusal;
} joins[] = {
	{{MEMBER}, true, "has not reported yet"},
	{{MEMBER, .etcd = {.known = true, .voters = 1}}, false, NULL},
	{{MEMBER, .etcd = VOTER(3, 2, 2)}, false, NULL},
	{{MEMBER, .etcd = VOTER(3, 1, 2)}, false, "another voter is offline"},
	{{MEMBER, .etcd = ALL_OFFLINE(2, 1)}, false, "another voter is offline"},
	{{MEMBER, .etcd = VOTER(4, 2, 3)}, false, "another voter is offline"},
	{{MEMBER, .etcd = VOTER(1, 0, 1)}, false, "'collective delete mgt1' on mgt2"},
	{{MEMBER, .etcd = VOTER(1, 0, 0)}, false, "only mgt1 hosts"},
	{{.quorum = true, .etcd = VOTER(1, 0, 0)}, true, NULL},
	{{.alone = true, .starting = true}, true, NULL},
	{{.alone = true}, false, NULL},
	{{.silent_since = 0}, true, "keeps losing its quorum"},
	{{.silent_since = RECENT}, true, "keeps losing its quorum"},
	{{.silent_since = LOST}, false, NULL},
	{{.quorum = true,
		 .settled = true,
		 .etcd = VOTER(1, 0, 0),
		 .any_offline = true,
		 .offline_at = RECENT},
		true, "keeps losing its quorum"},
	{{.quorum = true,
		 .settled = true,
		 .etcd = VOTER(1, 0, 0),
		 .any_offline = true,
		 .offline_at = LOST},
		false, NULL},
	{{.removed = true, .etcd_runs = true, .quorum = true}, true, "still needs its etcd"},
	{{.removed = true, .etcd_runs = true, .quorum_at = RECENT}, true, "still needs its etcd"},
	{{.removed = true, .etcd_runs = true, .quorum_at = LOST}, true, NULL},
	{{.removed = true, .quorum = true}, false, NULL},
};

static const struct {
	struct departure_etcd etcd;
	bool breaks_quorum;
	const char *refusal;
} deletions[] = {
	{{.known = false}, false, "has not reported yet"},
	{{.known = true, .voters = 1}, false, NULL},
	{VOTER(1, 0, 0), true, "only mgt1 hosts"},
	{VOTER(1, 0, 1), true, NULL},
	{VOTER(3, 2, 2), false, NULL},
	{VOTER(2, 1, 1), true, NULL},
	{ALL_OFFLINE(3, 2), true, NULL},
	{ALL_OFFLINE(3, 1), true, "only mgt1 and mgt3 host the database"},
	{ALL_OFFLINE(2, 1), true, "mgt3 is offline: start collectived there"},
};

static void assert_verdict(int rc, const struct err *err, const char *refusal)
{
	ck_assert_int_eq(rc, refusal ? -EBUSY : 0);
	ck_assert_msg(!refusal || strstr(err->text, refusal), "%s", err->text);
}

START_TEST(a_join_is_refused_while_the_others_may_need_the_server)
{
	const struct departure *d = &joins[_i].facts;
	struct err err = {""};

	ck_assert_int_eq(departure_is_pending(d, DEPARTURE_LOST_AFTER, NOW), joins[_i].pending);
	assert_verdict(departure_check_join(d, NOW, &err), &err, joins[_i].refusal);
}
END_TEST

START_TEST(the_last_replica_is_not_deleted)
{
	const struct departure_etcd *etcd = &deletions[_i].etcd;
	struct err err = {""};

	ck_assert_int_eq(departure_breaks_quorum(etcd), deletions[_i].breaks_quorum);
	assert_verdict(departure_check_deletion(etcd, &err), &err, deletions[_i].refusal);
}
END_TEST

START_TEST(a_voter_waits_to_see_that_the_others_stay)
{
	struct departure d = {MEMBER, .etcd = VOTER(3, 2, 2)};

	ck_assert(departure_is_pending(&d, DEPARTURE_LOST_AFTER - 1, NOW));
	d.etcd.active = 1;
	ck_assert(!departure_is_pending(&d, 0, NOW));
}
END_TEST

START_TEST(voters_that_leave_at_the_same_time_do_not_count_on_each_other)
{
	const struct departure three = {MEMBER, .etcd = VOTER(3, 2, 2)};
	const struct departure learner = {MEMBER, .etcd = {.known = true, .voters = 1}};
	const struct departure_etcd one_stays = VOTER(3, 1, 2), three_stay = VOTER(5, 3, 4);
	struct err err = {""};

	ck_assert(departure_needs_claim(&three) && !departure_needs_claim(&learner));
	assert_verdict(departure_check_claim(&one_stays, "mgt2", &err), &err, "mgt2 is leaving");
	assert_verdict(departure_check_claim(&one_stays, NULL, &err), &err, "just gone offline");
	assert_verdict(departure_check_claim(&three_stay, "mgt2", &err), &err, NULL);
}
END_TEST

static Suite *departure_suite(void)
{
	Suite *suite = suite_create("departure");
	TCase *t = tcase_create("verdicts");

	tcase_add_loop_test(
		t, a_join_is_refused_while_the_others_may_need_the_server, 0, ARRAY_SIZE(joins));
	tcase_add_loop_test(t, the_last_replica_is_not_deleted, 0, ARRAY_SIZE(deletions));
	tcase_add_test(t, a_voter_waits_to_see_that_the_others_stay);
	tcase_add_test(t, voters_that_leave_at_the_same_time_do_not_count_on_each_other);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN_STATELESS(departure_suite)
