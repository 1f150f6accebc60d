#include "config.h"
#include "barrier/servers.h"

#include <string.h>

#include "base/buf.h"
#include "model/db.h"
#include "tests/lib/suite.h"

enum { MGT1, SN1, SN2, SN3, MEMBERS };
static struct db *db;
static struct servers *s;

/* One revision. value NULL: deletes the key. */
static void put(const char *key, const char *value)
{
	const int64_t revision = db_revision(db) + 1;

	if (value)
		ck_assert_int_eq(
			db_put(db, key, strlen(key), value, strlen(value), revision, NULL), 0);
	else
		db_delete(db, key, strlen(key));
	db_set_revision(db, revision);
	while (!servers_update(s, db, 2))
		;
}

static void confirm_all(void)
{
	for (uint32_t member = 0; member < MEMBERS; member++)
		servers_confirm(s, member, db_revision(db));
}

static void expect(const char *node, const char *names)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	CLEANUP(buf_done) struct buf found = BUF_INIT(100);
	const bool all = !servers_of(s, db, node, &set);
	uint32_t member;

	bitset_foreach (member, &set)
		ck_assert_int_eq(buf_printf(&found, "%s%s", found.len ? " " : "",
					 servers_member_name(s, member)),
			0);
	ck_assert_str_eq(all ? "all" : buf_cstr(&found), names);
}

static void start(void)
{
	static const char *const names[MEMBERS] = {"mgt1", "sn1", "sn2", "sn3"};

	s = servers_new(&(struct hash_key){1, 2});
	for (uint32_t member = 0; member < MEMBERS; member++)
		ck_assert_uint_eq(servers_member(s, names[member]), member);
}

static void setup(void)
{
	db = db_new(1);
	start();
	put("groups/rack1/noderange", "");
	put("groups/rack1/" DB_CANDIDATES, "sn1,mgt1");
	put("nodes/n1/groups", "rack1");
	confirm_all();
}

static void teardown(void)
{
	servers_free(s);
	db_free(db);
}

START_TEST(the_servers_are_the_candidates_and_the_manager)
{
	expect("n1", "mgt1 sn1");
	put("nodes/n1/" DB_MANAGER, "sn3");
	expect("n1", "mgt1 sn1 sn3");
	expect("users/alice", "all");
}
END_TEST

static const char *const unusable[] = {"", "nobody", "sn[1", "{nod}"};

START_TEST(a_node_without_usable_candidates_has_all_members)
{
	put("nodes/n1/" DB_CANDIDATES, unusable[_i]);
	confirm_all();
	expect("n1", "all");
	put("nodes/n1/" DB_CANDIDATES, NULL);
	expect("n1", "mgt1 sn1 sn2 sn3");
	confirm_all();
	expect("n1", "mgt1 sn1");
}
END_TEST

START_TEST(the_member_that_takes_the_place_of_a_deleted_one_on_a_page_is_a_server)
{
	CLEANUP(bitset_done) struct bitset present = BITSET_INIT;

	put("nodes/n1/" DB_CANDIDATES, "sn[1:3]>1");
	confirm_all();
	expect("n1", "sn1");
	bitset_add(&present, MGT1);
	bitset_add(&present, SN2);
	bitset_add(&present, SN3);
	servers_set_present(s, &present);
	expect("n1", "sn1 sn2");
}
END_TEST

START_TEST(a_former_candidate_counts_until_it_has_confirmed)
{
	put("groups/rack1/" DB_CANDIDATES, "sn2,mgt1");
	ck_assert_int_eq(servers_owed(s, SN1), db_revision(db));
	ck_assert_int_eq(servers_owed(s, SN3), 0);
	servers_confirm(s, SN1, db_revision(db) - 1);
	expect("n1", "mgt1 sn1 sn2");
	put("nodes/n2/groups", "rack1");
	expect("n2", "mgt1 sn2");
	put("nodes/n1/" DB_CANDIDATES, "mgt1");
	expect("n1", "mgt1 sn1 sn2");
	servers_confirm(s, SN2, db_revision(db));
	expect("n1", "mgt1 sn1");
	confirm_all();
	expect("n1", "mgt1");
}
END_TEST

START_TEST(candidates_follow_the_groups_that_they_name)
{
	const bool dynamic = _i;

	put("groups/service/noderange", dynamic ? "sn1" : "");
	put("nodes/sn1/groups", dynamic ? "" : "service");
	put("nodes/sn2/groups", "");
	put("groups/rack1/" DB_CANDIDATES, "service,mgt1");
	expect("n1", "mgt1 sn1");
	if (dynamic) {
		put("groups/service/noderange", "sn2");
	} else {
		put("nodes/sn2/groups", "service");
		put("nodes/sn1/groups", NULL);
	}
	expect("n1", "mgt1 sn1 sn2");
	confirm_all();
	expect("n1", "mgt1 sn2");
}
END_TEST

START_TEST(former_candidates_belong_to_the_name_of_a_removed_node)
{
	put("nodes/n1/groups", NULL);
	put("groups/rack1/" DB_CANDIDATES, "sn2");
	put("nodes/n2/groups", "rack1");
	put("nodes/n1/groups", "rack1");
	expect("n1", "mgt1 sn1 sn2");
	expect("n2", "sn2");
}
END_TEST

START_TEST(after_a_restart_every_member_counts_until_it_has_confirmed)
{
	servers_free(s);
	start();
	expect("n1", "mgt1 sn1 sn2 sn3");
	ck_assert_int_eq(servers_owed(s, SN1), 0);
	confirm_all();
	expect("n1", "mgt1 sn1");
}
END_TEST

START_TEST(only_the_candidates_of_a_pending_or_armed_node_deploy)
{
	const char *key =
		_i ? "nodes/n1/deployment.pendingprofile" : "nodes/n1/deployment.apiarmed";

	put(key, "once");
	ck_assert(servers_is_deploying(s, SN1) && !servers_is_deploying(s, SN2));
	put(key, "");
	ck_assert(!servers_is_deploying(s, SN1));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("barrier/servers");
	TCase *tcase = tcase_create("servers");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_servers_are_the_candidates_and_the_manager);
	tcase_add_loop_test(
		tcase, a_node_without_usable_candidates_has_all_members, 0, ARRAY_SIZE(unusable));
	tcase_add_test(
		tcase, the_member_that_takes_the_place_of_a_deleted_one_on_a_page_is_a_server);
	tcase_add_test(tcase, a_former_candidate_counts_until_it_has_confirmed);
	tcase_add_loop_test(tcase, candidates_follow_the_groups_that_they_name, 0, 2);
	tcase_add_test(tcase, former_candidates_belong_to_the_name_of_a_removed_node);
	tcase_add_test(tcase, after_a_restart_every_member_counts_until_it_has_confirmed);
	tcase_add_loop_test(tcase, only_the_candidates_of_a_pending_or_armed_node_deploy, 0, 2);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
