#include "config.h"
#include "peers/places.h"

#include <stdio.h>

#include "core/roster.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "trust/bundle.h"

static struct bundle *bundle;
static struct roster *roster;
static int64_t revision; /* of the next change */

static void register_member(const char *name, const char *address)
{
	const struct record_info info = {
		.present = *address != '\0',
		.mod_rev = revision,
		.valid = true,
		.key = name,
		.address = address,
		.port = 13001,
		.version = "1",
	};

	(void)roster_update_record(roster, 1, name, &info, *address ? 0 : revision);
	revision++;
}

static void set_up(void)
{
	bundle = test_bundle_new();
	roster = roster_new();
	revision = 1;
	roster_listing_begin(roster);
	register_member("mgt1", "10.0.0.1");
	register_member("mgt2", "10.0.0.2");
	register_member("mgt3", "fd00::3");
	ck_assert(roster_listing_end(roster, 1, revision++));
}

static void tear_down(void)
{
	bundle_free(bundle);
	roster_free(roster);
}

START_TEST(the_bundle_lists_the_other_members)
{
	bool second;

	ck_assert(places_update(bundle, roster, "mgt1"));
	ck_assert_uint_eq(bundle->member_count, 2);
	second = bundle->members[0][0] == '[';
	ck_assert_str_eq(bundle->members[second], "10.0.0.2:13001");
	ck_assert_str_eq(bundle->members[!second], "[fd00::3]:13001");
	ck_assert(!places_update(bundle, roster, "mgt1"));
}
END_TEST

START_TEST(the_list_changes_when_a_member_goes_or_moves)
{
	ck_assert(places_update(bundle, roster, "mgt1"));
	register_member("mgt2", "");
	ck_assert(places_update(bundle, roster, "mgt1"));
	ck_assert_uint_eq(bundle->member_count, 1);
	ck_assert_str_eq(bundle->members[0], "[fd00::3]:13001");
}
END_TEST

START_TEST(a_full_list_stays_when_others_join)
{
	char name[16], address[16];

	for (int i = 10; i < 10 + 2 * BUNDLE_MEMBERS_MAX; i++) {
		snprintf(name, sizeof(name), "mgt%d", i);
		snprintf(address, sizeof(address), "10.0.0.%d", i);
		register_member(name, address);
	}
	ck_assert(places_update(bundle, roster, "mgt1"));
	ck_assert_uint_eq(bundle->member_count, BUNDLE_MEMBERS_MAX);
	register_member("another", "10.0.1.1");
	ck_assert(!places_update(bundle, roster, "mgt1"));
}
END_TEST

START_TEST(nothing_is_forgotten_before_etcd_has_answered)
{
	struct roster *empty = roster_new();

	ck_assert(places_update(bundle, roster, "mgt1"));
	ck_assert(!places_update(bundle, empty, "mgt1"));
	ck_assert_uint_eq(bundle->member_count, 2);
	roster_free(empty);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("cluster/places");
	TCase *t = tcase_create("places");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, the_bundle_lists_the_other_members);
	tcase_add_test(t, the_list_changes_when_a_member_goes_or_moves);
	tcase_add_test(t, a_full_list_stays_when_others_join);
	tcase_add_test(t, nothing_is_forgotten_before_etcd_has_answered);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
