/*
 * The notes of a plan about noderanges and candidates that mention changed objects.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db_references.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

static const char *const members[] = {"mgt1", "mgt2", "mgt10"};

/* Compares the notes of the plan, one per line, and frees the plan. */
static void notes(struct plan *plan, const struct member *m, const char *expected)
{
	struct buf found = BUF_INIT(1 << 16);
	const char *const *texts;
	size_t n;

	plan_check_members(plan, m->db, members, ARRAY_SIZE(members));
	n = plan_notes(plan, &texts);
	for (size_t i = 0; i < n; i++)
		ck_assert_int_eq(buf_printf(&found, "%s\n", texts[i]), 0);
	ck_assert_str_eq(buf_cstr(&found), expected);
	buf_done(&found);
	plan_free(plan);
}

/* The candidates of rack1 and n5 mention the group service, and so does the noderange of the group
 * last, with brackets. */
static void furnish(struct world *w, struct member *m)
{
	furnish_nodes(w, m);
	make_group(w, m, "service");
	make_group(w, m, "last");
	set_group(w, m, "last", "noderange", PLAN_TYPED, "n[1-3],serv[i,o]ce");
	set_group(w, m, "rack1", "collective.managercandidates", PLAN_TYPED, "service,mgt1");
	set_node(w, m, "n5", "collective.managercandidates", PLAN_TYPED, "service");
	set_node(w, m, "n4", "collective.managercandidates", PLAN_TYPED, "services2,mgt1");
}

START_TEST(deleting_a_group_notes_where_it_is_named)
{
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_group_delete(&plan, m.db, NULL, "service", NULL), 0);
	notes(plan, &m,
		"The noderange of group last refers to service, which no longer exists: the "
		"noderange is invalid until you set it again\n"
		"collective.managercandidates of group rack1 and node n5 refers to service, which "
		"no longer exists: it yields no candidate until you set it again\n");
	ck_assert_int_eq(plan_new_group_rename(&plan, m.db, NULL, "service", "servers", NULL), 0);
	notes(plan, &m,
		"The noderange of group last refers to service, which was renamed to servers: the "
		"noderange is invalid until you set it again\n"
		"collective.managercandidates of group rack1 and node n5 refers to service, which "
		"was renamed to servers: it yields no candidate until you set it again\n");
	ck_assert_int_eq(plan_new_group_delete(&plan, m.db, NULL, "rack1", NULL), 0);
	notes(plan, &m, "");
}
END_TEST

START_TEST(deleting_a_node_notes_the_groups_that_name_it)
{
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "n2", NULL), 0);
	notes(plan, &m,
		"The noderange of groups dyn,last refers to this node, which no longer exists: the "
		"noderange is invalid until you set it again\n");
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "n4-n5", NULL), 0);
	notes(plan, &m, "");
}
END_TEST

#define GONE " refers to this node, which no longer exists: set it again\n"

/* A key that is stored, and the note when n5 is deleted. */
static const struct {
	const char *key, *value, *told;
} references[] = {
	{"nodes/n1/enclosure.manager", "n5", "enclosure.manager of node n1" GONE},
	{"nodes/n1/enclosure.extends", "n5", "enclosure.extends of node n1" GONE},
	{"nodes/n1/power.b.pdu", "n5", "power.b.pdu of node n1" GONE},
	{"nodes/n1/net.ib.switch", "n{n1+4}", "net.ib.switch of node n1" GONE},
	{"groups/g2/net.switch", "n5", "net.switch of group g2" GONE},
	{"groups/rack1/net.switch", "n5", "net.switch of group rack1" GONE},
	{"groups/rack1/enclosure.manager", "n{n1/3+4}", "enclosure.manager of node n[3:4]" GONE},
	{"groups/everything/power.pdu", "n{n1/2+3}", "power.pdu of node n4" GONE},
	{"nodes/n1/ssh.trustnodes", "n4-n5", "ssh.trustnodes of node n1" GONE},
	{"nodes/n1/ssh.trustnodes", "n[1-500]", "ssh.trustnodes of node n1" GONE},
	{"groups/g2/ssh.trustnodes", "x[1-500],n5", "ssh.trustnodes of group g2" GONE},
	{"groups/g2/ssh.trustnodes", "x1-x500,n5", "ssh.trustnodes of group g2" GONE},
	{"nodes/n1/net.switch", "n50", ""},
	{"nodes/n1/net.hwaddr", "n5", ""},
	{"nodes/n1/info.note", "n5", ""},
	{"nodes/n5/net.switch", "n5", ""},
	{"nodes/n1/collective.managercandidates", "n5", ""},
};

static void notes_of_deleting(const struct member *m, const char *nodes, const char *expected)
{
	struct plan *plan;

	ck_assert_int_eq(plan_new_node_delete(&plan, m->db, NULL, nodes, NULL), 0);
	notes(plan, m, expected);
}

START_TEST(deleting_a_node_notes_the_values_that_name_it)
{
	WORLD(w, m);

	furnish_nodes(&w, &m);
	notes_of_deleting(&m, "n5", "");
	world_put(&w, references[_i].key, references[_i].value);
	member_see(&m, &w, w.revision);
	/* The second time the index answers. */
	notes_of_deleting(&m, "n5", references[_i].told);
	notes_of_deleting(&m, "n5", references[_i].told);
	world_delete(&w, references[_i].key);
	member_see(&m, &w, w.revision);
	notes_of_deleting(&m, "n5", "");
}
END_TEST

START_TEST(renamed_nodes_keep_their_references)
{
	WORLD(w, m);
	struct plan *plan;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n3-n4", "enclosure.manager", PLAN_TYPED, "n5");
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n5", "smm", NULL), 0);
	notes(plan, &m,
		"enclosure.manager of node n[3:4] refers to n5, which was renamed to smm: set it "
		"again\n");
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n3-n5", "m{n1}", NULL), 0);
	notes(plan, &m,
		"enclosure.manager of node n[3:4] refers to some of these nodes, which no longer "
		"exist: set it again\n");
	notes_of_deleting(&m, "n3-n5", "");
}
END_TEST

START_TEST(a_search_visits_only_what_has_changed_or_matches)
{
	CLEANUP(db_objects_done) struct db_objects suspects = {0};
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_group_delete(&plan, m.db, NULL, "g2", NULL), 0);
	carry_out(&w, &m, plan);
	db_references_unindexed(m.db, &suspects);
	db_references_find(m.db, "service", &suspects);
	ck_assert_uint_eq(bitset_count(&suspects.nodes), 1);
	ck_assert_uint_eq(bitset_count(&suspects.groups), 2);
}
END_TEST

#define APART " has too: confluent can't distinguish these nodes\n"

/* n5 has the MAC address 0a:01 and the UUID u, and the group g2 has the MAC address 0a:01. */
static const struct {
	const char *nodes, *group;
	struct plan_change change;
	const char *told;
} twins[] = {
	{"n1", NULL, {"net.hwaddr", PLAN_TYPED, "0a:01"},
		"net.hwaddr of n1 is 0a:01, which n5" APART},
	{"n1", NULL, {"net.ib.hwaddr", PLAN_TYPED, "0A:01"},
		"net.ib.hwaddr of n1 is 0a:01, which n5" APART},
	{"n9", NULL, {"id.uuid", PLAN_TYPED, "U"}, "id.uuid of n9 is u, which n5" APART},
	{"n1-n4", NULL, {"net.hwaddr", PLAN_TYPED, "0b:01"},
		"net.hwaddr of n1 is 0b:01, which n2" APART
		"n[3:4] also share a MAC address or UUID with another node\n"},
	{NULL, "rack1", {"net.hwaddr", PLAN_TYPED, "0a:{n1:02x}"},
		"net.hwaddr of n1 is 0a:01, which n5" APART},
	{"n2", NULL, {"groups", PLAN_TYPED, "g2"}, "net.hwaddr of n2 is 0a:01, which n5" APART},
	{NULL, "g2", {"nodes", PLAN_TYPED, "n2"}, "net.hwaddr of n2 is 0a:01, which n5" APART},
	{"n1-n5", NULL, {"net.hwaddr", PLAN_TYPED, "0a:{n1:02x}"}, ""},
	{"n5", NULL, {"net.ib.hwaddr", PLAN_TYPED, "0a:01"}, ""},
	{"n1-n4", NULL, {"net.hwaddr", PLAN_TYPED, ""}, ""},
};

START_TEST(two_nodes_with_one_address_are_noted)
{
	const struct plan_change *change = &twins[_i].change;
	WORLD(w, m);
	struct plan *plan;
	int rc;

	furnish_nodes(&w, &m);
	set_node(&w, &m, "n5", "net.hwaddr", PLAN_TYPED, "0a:01");
	set_node(&w, &m, "n5", "id.uuid", PLAN_TYPED, "u");
	set_group(&w, &m, "g2", "net.hwaddr", PLAN_TYPED, "0a:01");
	if (twins[_i].group)
		rc = plan_new_group_set(&plan, m.db, NULL, twins[_i].group, change, 1, NULL);
	else if (text_eq(twins[_i].nodes, "n9"))
		rc = plan_new_node_create(&plan, m.db, NULL, "n9", false, change, 1, NULL);
	else
		rc = plan_new_node_set(&plan, m.db, NULL, twins[_i].nodes, change, 1, NULL);
	ck_assert_int_eq(rc, 0);
	world_run(&w, &m, plan);
	notes(plan, &m, twins[_i].told);
}
END_TEST

START_TEST(a_name_of_a_node_and_a_group_is_refused)
{
	static const char node[] =
		"Bad Request - Node \"service\" conflicts with an existing group";
	static const char group[] = "Bad Request - Group \"n5\" conflicts with an existing node";
	WORLD(w, m);
	struct plan *plan;
	struct err err;

	furnish(&w, &m);
	ck_assert_int_eq(
		plan_new_node_create(&plan, m.db, NULL, "n6,service", false, NULL, 0, &err),
		-EINVAL);
	ck_assert_str_eq(err.text, node);
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "n5", "service", &err), -EINVAL);
	ck_assert_str_eq(err.text, node);
	ck_assert_int_eq(plan_new_group_create(&plan, m.db, NULL, "n5", NULL, 0, &err), -EINVAL);
	ck_assert_str_eq(err.text, group);
	ck_assert_int_eq(plan_new_group_rename(&plan, m.db, NULL, "service", "n5", &err), -EINVAL);
	ck_assert_str_eq(err.text, group);
}
END_TEST

START_TEST(creating_existing_objects_is_noted)
{
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_node_create(&plan, m.db, NULL, "n3-n9", false, NULL, 0, NULL), 0);
	notes(plan, &m, "n[3:5] already existed\n");
	ck_assert_int_eq(plan_new_group_create(&plan, m.db, NULL, "rack1", NULL, 0, NULL), 0);
	notes(plan, &m, "rack1 already existed\n");
	ck_assert_int_eq(plan_new_group_create(&plan, m.db, NULL, "rack2", NULL, 0, NULL), 0);
	notes(plan, &m, "");
	ck_assert_int_eq(plan_new_group_delete(&plan, m.db, NULL, "rack2", NULL), 0);
	notes(plan, &m, "Group rack2 did not exist\n");
}
END_TEST

START_TEST(a_pattern_without_a_match_is_noted)
{
	static const struct plan_change room = {"location.*", PLAN_TYPED, "7"};
	static const struct plan_change secret = {"secret.hardware*", PLAN_TYPED, "x"};
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n5", &room, 1, NULL), 0);
	notes(plan, &m, "");
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n5", &secret, 1, NULL), 0);
	notes(plan, &m,
		"secret.hardware*: nothing was set, because a pattern only matches existing "
		"attributes, and these nodes have none that match\n");
}
END_TEST

static const struct {
	const char *name, *value, *told;
} set[] = {
	{"collective.manager", "mgt7",
		"collective.manager: mgt7 is not a member of the collective (did you mean "
		"mgt1?)\n"},
	{"collective.manager", "elsewhere",
		"collective.manager: elsewhere is not a member of the collective\n"},
	{"collective.manager", "mgt10", ""},
	{"collective.manager", "", ""},
	{"collective.manager", "{n1}", ""},
	{"collective.managercandidates", "mgt1,mgt2", ""},
	{"collective.managercandidates", "mgt1,mgt11",
		"collective.managercandidates: mgt11 is neither a member of the collective nor a "
		"node or group (did you mean mgt1?)\n"},
	{"collective.managercandidates", "n5",
		"collective.managercandidates: none of the candidates is a member of the "
		"collective\n"},
	{"collective.managercandidates", "mgt1,", ""},
	{"collective.managercandidates", "mgt1,-",
		"collective.managercandidates was set as given, but an operand is missing (is a "
		"variable empty?): mgt1,-\n"},
	{"collective.manager", " mgt10\n", ""},
	{"location.rack", "mgt7", ""},
};

START_TEST(a_manager_that_is_no_member_is_noted)
{
	const struct plan_change change = {set[_i].name, PLAN_TYPED, set[_i].value};
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "n1-n3", &change, 1, NULL), 0);
	notes(plan, &m, set[_i].told);
	ck_assert_int_eq(plan_new_group_set(&plan, m.db, NULL, "rack1", &change, 1, NULL), 0);
	notes(plan, &m, set[_i].told);
}
END_TEST

/* mgt1 and mgt2 are candidates of rack1 as nodes of the group service. */
START_TEST(a_member_that_leaves_a_group_of_candidates_is_noted)
{
	static const struct plan_change out = {"groups", PLAN_REMOVE, "service"};
	static const struct plan_change other = {"groups", PLAN_TYPED, "rack1"};
	static const struct plan_change same = {"groups", PLAN_TYPED, "service,rack1"};
	static const struct plan_change nodes = {"nodes", PLAN_TYPED, "mgt1"};
	static const char told[] = "collective.managercandidates of rack1 refers to a group that "
				   "mgt2 is leaving: it no longer yields a candidate\n";
	WORLD(w, m);
	struct plan *plan;

	furnish(&w, &m);
	make_nodes(&w, &m, "mgt1-mgt2", "service");
	make_nodes(&w, &m, "mgt10", "rack1");
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "mgt2", NULL), 0);
	notes(plan, &m, told);
	ck_assert_int_eq(plan_new_node_rename(&plan, m.db, NULL, "mgt2", "admin", NULL), 0);
	notes(plan, &m, told);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "mgt2", &out, 1, NULL), 0);
	notes(plan, &m, told);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "mgt2,n1", &other, 1, NULL), 0);
	notes(plan, &m, told);
	ck_assert_int_eq(plan_new_group_set(&plan, m.db, NULL, "service", &nodes, 1, NULL), 0);
	notes(plan, &m, told);
	ck_assert_int_eq(plan_new_node_set(&plan, m.db, NULL, "mgt2,n1", &same, 1, NULL), 0);
	notes(plan, &m, "");
	ck_assert_int_eq(plan_new_node_delete(&plan, m.db, NULL, "n4,mgt10", NULL), 0);
	notes(plan, &m, "");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("model notes");
	TCase *t = tcase_create("notes");

	tcase_add_test(t, deleting_a_group_notes_where_it_is_named);
	tcase_add_test(t, deleting_a_node_notes_the_groups_that_name_it);
	tcase_add_loop_test(
		t, deleting_a_node_notes_the_values_that_name_it, 0, ARRAY_SIZE(references));
	tcase_add_test(t, renamed_nodes_keep_their_references);
	tcase_add_test(t, a_search_visits_only_what_has_changed_or_matches);
	tcase_add_loop_test(t, two_nodes_with_one_address_are_noted, 0, ARRAY_SIZE(twins));
	tcase_add_test(t, a_name_of_a_node_and_a_group_is_refused);
	tcase_add_test(t, creating_existing_objects_is_noted);
	tcase_add_test(t, a_pattern_without_a_match_is_noted);
	tcase_add_loop_test(t, a_manager_that_is_no_member_is_noted, 0, ARRAY_SIZE(set));
	tcase_add_test(t, a_member_that_leaves_a_group_of_candidates_is_noted);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
