#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db_catalog.h"
#include "tests/lib/suite.h"
#include "tests/unit/confluent/hardware/feed_rig.h"

#define RIG(r)                                                                                     \
	CLEANUP(rig_done) struct rig r;                                                            \
	rig_init(&r)

/* A node, and its manager. */
static void node(struct rig *r, const char *name, const char *manager)
{
	CLEANUP(freep) char *groups = xasprintf("nodes/%s/groups", name);
	CLEANUP(freep) char *key = xasprintf("nodes/%s/" DB_MANAGER, name);

	test_put(r->db, groups, "");
	test_put(r->db, key, manager);
}

START_TEST(attributes_are_flat_and_secrets_in_clear)
{
	static const char *const puts[][2] = {
		{"groups/rack/noderange", ""},
		{"groups/rack/location.rack", "7"},
		{"groups/rack/hardwaremanagement.manager", "{node}-bmc"},
		{"groups/everything/secret.hardwaremanagementpassword", "sealed:1:pa{ss}"},
		{"nodes/n1/groups", "rack"},
		{"nodes/n1/" DB_MANAGER, "mgt1"},
		{"nodes/n1/id.index", "7"},
		{"nodes/n1/info.note", "{{literal}}"},
		{"nodes/n1/location.u", ""},
		{"nodes/n1/location.row", "{nosuch}"},
		{"nodes/n1/deployment.profile", "x"},
		{"nodes/n1/crypted.rootpassword", "$6$aaaaaaaa$b"},
		{"nodes/n1/secret.selfapiarmtoken", "sealed:1:x"},
		{"nodes/n1/secret.ipmikg", "sealed:1:lost"},
		{"nodes/n1/custom.fed", "mine"},
	};
	RIG(r);
	const struct model_node *n1;

	for (size_t i = 0; i < ARRAY_SIZE(puts); i++)
		test_put(r.db, puts[i][0], puts[i][1]);
	rig_run(&r);
	n1 = model_find(&r, "n1");
	ck_assert_ptr_nonnull(n1);
	ck_assert_str_eq(model_text(&r, "n1", "location.rack"), "7");
	ck_assert_str_eq(model_text(&r, "n1", "hardwaremanagement.manager"), "n1-bmc");
	ck_assert_str_eq(model_text(&r, "n1", "secret.hardwaremanagementpassword"), "pa{ss}");
	ck_assert_str_eq(model_text(&r, "n1", "id.index"), "7");
	ck_assert_str_eq(model_text(&r, "n1", "info.note"), "{literal}");
	ck_assert_uint_eq(strlen(model_text(&r, "n1", FEED_MARK)), 16);
	ck_assert_uint_eq(n1->n, 6);
	ck_assert_str_eq(r.x.trouble.text, "nodes/n1/secret.ipmikg: no key");
}
END_TEST

START_TEST(booleans_are_no_texts)
{
	RIG(r);

	node(&r, "n1", "mgt1");
	test_put(r.db, "nodes/n1/net.bootable", "true");
	test_put(r.db, "nodes/n1/net.ib0.bootable", "false");
	rig_run(&r);
	ck_assert_str_eq(model_text(&r, "n1", "net.bootable"), MODEL_TRUE);
	ck_assert_str_eq(model_text(&r, "n1", "net.ib0.bootable"), MODEL_FALSE);
}
END_TEST

START_TEST(attributes_have_the_names_and_types_of_confluent)
{
	static const char table[] = "future.flag boolean\n";
	struct catalog *catalog = catalog_new();
	RIG(r);

	catalog_add(catalog, table, strlen(table));
	db_set_catalog(r.db, catalog);
	node(&r, "n1", "mgt1");
	test_put(r.db, "nodes/n1/future.flag", "true");
	test_put(r.db, "nodes/n1/custom.net.lease_time", "3600");
	test_put(r.db, "nodes/n1/custom.nodesecret.secret.adminuser", "sealed:1:admin");
	rig_run(&r);
	ck_assert_str_eq(model_text(&r, "n1", "future.flag"), MODEL_TRUE);
	ck_assert_str_eq(model_text(&r, "n1", "net.lease_time"), "3600");
	ck_assert_str_eq(model_text(&r, "n1", "secret.adminuser"), "admin");
	/* The fourth is FEED_MARK. */
	ck_assert_uint_eq(model_find(&r, "n1")->n, 4);
}
END_TEST

START_TEST(a_member_feeds_its_nodes_and_those_that_they_refer_to)
{
	RIG(r);

	node(&r, "n1", "mgt1");
	node(&r, "n2", "mgt2");
	node(&r, "n3", "");
	node(&r, "pdu1", "mgt2");
	node(&r, "sw1", "");
	node(&r, "smm", "mgt1");
	test_put(r.db, "groups/everything/console.method", "ipmi");
	test_put(r.db, "nodes/n1/power.inlet1.pdu", "pdu1");
	test_put(r.db, "nodes/n1/net.switch", "sw1");
	test_put(r.db, "nodes/n1/enclosure.manager", "smm");
	test_put(r.db, "nodes/smm/enclosure.manager", "smm");
	test_put(r.db, "nodes/n2/net.eth0.switch", "sw2");
	test_put(r.db, "nodes/n1/net.eth1.switch", "sw3");
	rig_run(&r);
	ck_assert_str_eq(model_names(&r), "n1 pdu1 smm sw1");
	ck_assert_str_eq(model_text(&r, "n1", "console.method"), "ipmi");
	ck_assert_str_eq(model_text(&r, "smm", "console.method"), "ipmi");
	ck_assert_str_eq(model_text(&r, "pdu1", "console.method"), "");
	/* a switch that is created later, and a reference that ends */
	node(&r, "sw3", "");
	test_drop(r.db, "nodes/n1/power.inlet1.pdu");
	rig_run(&r);
	ck_assert_str_eq(model_names(&r), "n1 smm sw1 sw3");
	test_put(r.db, "nodes/n1/" DB_MANAGER, "mgt2");
	rig_run(&r);
	ck_assert_str_eq(model_names(&r), "smm");
	test_drop(r.db, "nodes/smm/groups");
	rig_run(&r);
	ck_assert_str_eq(model_names(&r), "");
	ck_assert_uint_eq(r.x.nodes.by_name.count, 0);
}
END_TEST

START_TEST(only_differences_are_sent)
{
	RIG(r);

	node(&r, "n1", "mgt1");
	node(&r, "n2", "mgt1");
	test_put(r.db, "nodes/n1/hardwaremanagement.manager", "b1");
	test_put(r.db, "nodes/n1/secret.ipmikg", "sealed:1:k");
	test_put(r.db, "nodes/n1/location.u", "3");
	rig_run(&r);
	rig_forget(&r);
	test_put(r.db, "nodes/n1/location.u", "4");
	rig_run(&r);
	ck_assert_str_eq(r.said, "create n1 location.u=4\n");
	rig_forget(&r);
	test_drop(r.db, "nodes/n1/location.u");
	test_put(r.db, "nodes/n2/location.u", "");
	test_put(r.db, "groups/everything/location.u", "");
	rig_run(&r);
	ck_assert_str_eq(r.said, "update n1 location.u=\n");
	rig_forget(&r);
	rig_pass(&r, 10 * FEED_LIST_PERIOD);
	ck_assert_str_eq(r.said, "");
	ck_assert_str_eq(r.notes, "");
}
END_TEST

START_TEST(a_restarted_agent_goes_on_where_it_was)
{
	RIG(r);

	node(&r, "n1", "mgt1");
	node(&r, "n2", "mgt1");
	node(&r, "n3", "mgt1");
	test_put(r.db, "nodes/n1/secret.ipmikg", "sealed:1:k");
	test_put(r.db, "nodes/n2/secret.ipmikg", "sealed:1:k");
	rig_run(&r);
	rig_forget(&r);
	rig_restart(&r);
	rig_run(&r);
	ck_assert_str_eq(r.said, "");
	/* changes while it was away */
	test_put(r.db, "nodes/n2/secret.ipmikg", "sealed:1:l");
	test_put(r.db, "nodes/n3/" DB_MANAGER, "mgt2");
	rig_restart(&r);
	rig_run(&r);
	ck_assert_str_eq(model_names(&r), "n1 n2");
	ck_assert_str_eq(model_text(&r, "n2", "secret.ipmikg"), "l");
	ck_assert_ptr_null(strstr(r.said, "n1"));
	ck_assert_str_eq(r.notes, "");
}
END_TEST

START_TEST(many_nodes_are_created_in_parts)
{
	RIG(r);
	struct feed_count count;
	usec_t began = r.now;

	for (int i = 0; i < 500; i++) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);

		node(&r, name, "mgt1");
	}
	node(&r, "n1-n3", "mgt1");
	rig_run(&r);
	ck_assert_uint_eq(r.largest, FEED_CREATE_MAX);
	ck_assert_ptr_nonnull(model_find(&r, "n1-n3"));
	feed_nodes_count(&r.x.nodes, &count);
	ck_assert_uint_eq(count.wanted, 501);
	ck_assert_uint_eq(count.fed, 501);
	/* two requests for each node at most: its name, and its attributes */
	ck_assert_uint_le(r.changes, 501 + 5);
	/* the first one came alone */
	ck_assert(r.now - began >= FEED_FIRST_PAUSE);
	test_drop(r.db, "nodes/n1-n3/groups");
	rig_run(&r);
	ck_assert_ptr_null(model_find(&r, "n1-n3"));
	ck_assert_ptr_nonnull(model_find(&r, "n2"));
}
END_TEST

START_TEST(a_node_comes_after_its_former_manager_has_let_go)
{
	RIG(r);
	usec_t moved;

	node(&r, "n1", "mgt1");
	node(&r, "n2", "mgt2");
	rig_run(&r);
	moved = r.now;
	test_put(r.db, "nodes/n2/" DB_MANAGER, "mgt1");
	test_put(r.db, "nodes/n1/" DB_MANAGER, "mgt2");
	rig_forget(&r);
	rig_run(&r);
	ck_assert(text_starts(r.said, "delete n1\n"));
	ck_assert_str_eq(model_names(&r), "n2");
	ck_assert(r.now - moved >= FEED_HANDOVER);
}
END_TEST

START_TEST(changes_by_hand_are_undone)
{
	RIG(r);

	node(&r, "n1", "mgt1");
	node(&r, "n2", "mgt1");
	test_put(r.db, "nodes/n1/location.u", "3");
	test_put(r.db, "nodes/n1/location.row", "a");
	rig_run(&r);
	rig_forget(&r);
	model_set(&r, "n1", "location.u", "4");
	model_set(&r, "n1", "location.row", NULL);
	model_set(&r, "n1", "info.note", "hello");
	model_delete(&r, "n2");
	model_set(&r, "own", "info.note", "left alone");
	rig_pass(&r, 2 * FEED_LIST_PERIOD);
	ck_assert_str_eq(model_text(&r, "n1", "location.u"), "3");
	ck_assert_str_eq(model_text(&r, "n1", "location.row"), "a");
	ck_assert_str_eq(model_text(&r, "n1", "info.note"), "");
	ck_assert_str_eq(model_names(&r), "n1 n2 own");
	ck_assert_str_eq(model_text(&r, "own", "info.note"), "left alone");
	ck_assert_ptr_nonnull(
		strstr(r.notes, "location.u of n1 was changed in the hardware program"));
	ck_assert_ptr_nonnull(strstr(r.notes, "n2 was deleted in the hardware program"));
}
END_TEST

/* Takes what was found into the database, as feed.c does. */
static size_t keep(struct rig *r)
{
	struct feed_found *found;
	size_t n = 0;

	for (; (found = feed_exchange_found(&r->x)); n++) {
		CLEANUP(freep) char *key = xasprintf("nodes/%s/%s", found->node, found->name);

		test_put(r->db, key, found->text);
		feed_found_free(found);
	}
	return n;
}

START_TEST(what_the_program_finds_is_handed_over)
{
	static const char pin[] = "pubkeys.tls_hardwaremanager";
	RIG(r);

	node(&r, "n1", "mgt1");
	rig_run(&r);
	model_set(&r, "n1", pin, "sha256$a");
	model_set(&r, "n1", "id.uuid", "u1");
	rig_pass(&r, 2 * FEED_CHECK_PERIOD);
	ck_assert_str_eq(model_text(&r, "n1", pin), "sha256$a");
	ck_assert_uint_ge(keep(&r), 2);
	ck_assert_str_eq(test_text_of(r.db, "n1", pin), "sha256$a");
	ck_assert_str_eq(test_text_of(r.db, "n1", "id.uuid"), "u1");
	rig_pass(&r, 2 * FEED_CHECK_PERIOD);
	ck_assert_uint_eq(keep(&r), 0);
	ck_assert_str_eq(r.notes, "");
	/* a key that is not the pinned one is neither taken over nor put up with */
	model_set(&r, "n1", pin, "sha256$b");
	rig_pass(&r, 2 * FEED_CHECK_PERIOD);
	ck_assert_uint_eq(keep(&r), 0);
	ck_assert_str_eq(model_text(&r, "n1", pin), "sha256$a");
	ck_assert(text_starts(r.notes, "! pubkeys.tls_hardwaremanager of n1"));
	/* one that was cleared is forgotten, also if that was while the agent was away */
	test_drop(r.db, "nodes/n1/pubkeys.tls_hardwaremanager");
	rig_restart(&r);
	rig_run(&r);
	ck_assert_str_eq(model_text(&r, "n1", pin), "");
	rig_pass(&r, 2 * FEED_CHECK_PERIOD);
	ck_assert_str_eq(test_text_of(r.db, "n1", pin), "(unset)");
}
END_TEST

START_TEST(a_program_with_a_mind_of_its_own_is_left_in_peace)
{
	RIG(r);
	struct feed_count count;

	r.refuses = "hardwaremanagement.vlan";
	r.capital = "net.hwaddr";
	r.adds = "console.logging";
	for (int i = 0; i < 20; i++) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);

		node(&r, name, "mgt1");
	}
	test_put(r.db, "groups/everything/hardwaremanagement.vlan", "5");
	test_put(r.db, "groups/everything/net.hwaddr", "aa:bb");
	test_put(r.db, "groups/everything/location.row", "b");
	rig_run(&r);
	feed_nodes_count(&r.x.nodes, &count);
	ck_assert_uint_eq(count.fed, 20);
	for (int i = 0; i < 20; i++) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);

		ck_assert_str_eq(model_text(&r, name, "location.row"), "b");
		ck_assert_str_eq(model_text(&r, name, "net.hwaddr"), "aa:bb");
	}
	ck_assert_ptr_nonnull(strstr(r.x.trouble.text, "rejected hardwaremanagement.vlan of n"));
	rig_forget(&r);
	rig_pass(&r, 5 * FEED_LIST_PERIOD);
	ck_assert_str_eq(r.said, "");
	ck_assert_str_eq(r.notes, "");
}
END_TEST

START_TEST(without_consoles_everything_else_stays)
{
	RIG(r);
	struct feed_count count;

	node(&r, "n1", "mgt1");
	test_put(r.db, "nodes/n1/console.method", "ipmi");
	test_put(r.db, "nodes/n1/location.u", "3");
	rig_run(&r);
	rig_forget(&r);
	feed_nodes_set_consoles(&r.x.nodes, false);
	rig_run(&r);
	ck_assert_str_eq(r.said, "update n1 console.method=\n");
	feed_nodes_count(&r.x.nodes, &count);
	ck_assert_uint_eq(count.consoles, 0);
	feed_nodes_set_consoles(&r.x.nodes, true);
	rig_forget(&r);
	rig_run(&r);
	ck_assert_str_eq(r.said, "create n1 console.method=ipmi\n");
}
END_TEST

START_TEST(a_new_copy_of_the_database_changes_nothing)
{
	static const char *const names[] = {"n1", "n2", "n3", "n4"};
	RIG(r);

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		node(&r, names[i], "mgt1");
	test_put(r.db, "nodes/n1/net.switch", "n4");
	rig_run(&r);
	rig_forget(&r);
	db_free(r.db);
	r.source.db = r.db = db_new(2);
	for (size_t i = ARRAY_SIZE(names); i-- > 1;)
		node(&r, names[i], i == 3 ? "mgt2" : "mgt1");
	node(&r, "n1", "mgt1");
	test_put(r.db, "nodes/n1/net.switch", "n4");
	rig_run(&r);
	ck_assert_str_eq(r.said, "");
	ck_assert_str_eq(model_names(&r), "n1 n2 n3 n4");
}
END_TEST

/* ---- anything at any time ---- */

static bool is_fed(const struct rig *r, uint32_t number)
{
	uint32_t it;

	if (db_managed_is(r->db, number, "mgt1"))
		return true;
	bitset_foreach (it, db_nodes(r->db)) {
		struct db_value value;

		if (db_managed_is(r->db, it, "mgt1") &&
			db_node_value(r->db, it, "net.switch", &value) &&
			text_eq(value.text, db_node_name(r->db, number)))
			return true;
	}
	return false;
}

static void assert_equal(struct rig *r)
{
	static const char *const names[] = {
		"location.u", "info.note", "net.switch", "secret.ipmikg"};
	size_t n = 0;
	uint32_t it;

	bitset_foreach (it, db_nodes(r->db)) {
		const char *name = db_node_name(r->db, it);
		struct db_value value;

		ck_assert_msg(is_fed(r, it) == !!model_find(r, name), "%s", name);
		n += is_fed(r, it);
		for (size_t i = 0; i < ARRAY_SIZE(names) && is_fed(r, it); i++) {
			db_node_value(r->db, it, names[i], &value);
			ck_assert_str_eq(model_text(r, name, names[i]),
				value.kind == DB_HIDDEN ? value.text + strlen("sealed:1:")
							: value.text);
		}
	}
	for (size_t i = 0; i < MODEL_NODES; i++)
		n -= r->nodes[i].name != NULL;
	ck_assert_uint_eq(n, 0);
}

static void change_anything(struct rig *r, uint64_t *seed)
{
	static const char *const values[] = {"1", "2", "n3", "n7", ""};
	unsigned number = test_pick(seed, 12), what = test_pick(seed, 12);
	CLEANUP(freep) char *name = xasprintf("n%u", number);
	CLEANUP(freep)
	char *folder = number ? xasprintf("nodes/%s", name) : xstrdup("groups/everything");
	const char *value = values[test_pick(seed, ARRAY_SIZE(values))];
	CLEANUP(freep)
	char *key = xasprintf("%s/%s", folder,
		what < 3   ? "location.u"
		: what < 5 ? "net.switch"
			   : "info.note");
	CLEANUP(freep) char *secret = xasprintf("%s/secret.ipmikg", folder);
	CLEANUP(freep) char *sealed = xasprintf("sealed:1:%u", test_pick(seed, 3));
	CLEANUP(freep) char *groups = xasprintf("nodes/%s/groups", name);

	if (what < 6)
		test_put(r->db, key, value);
	else if (what == 6)
		test_drop(r->db, key);
	else if (what == 7)
		test_put(r->db, secret, sealed);
	else if (what == 8 && number)
		test_drop(r->db, groups);
	else if (what == 9 && model_find(r, name))
		model_delete(r, name);
	else if (what == 10 && model_find(r, name))
		model_set(r, name, "info.note", value);
	else if (number)
		node(r, name, test_pick(seed, 3) ? "mgt1" : "mgt2");
}

START_TEST(the_program_always_ends_up_equal)
{
	for (unsigned round = 0; round < 200; round += SUITE_STEP) {
		uint64_t seed = round * 16 + (unsigned)_i + 1;
		RIG(r);

		for (unsigned i = 0; i < 30; i++) {
			change_anything(&r, &seed);
			if (test_pick(&seed, 6) == 0)
				rig_run(&r);
			if (test_pick(&seed, 8) == 0)
				rig_cut(&r, test_pick(&seed, 20));
			if (test_pick(&seed, 20) == 0)
				rig_restart(&r);
		}
		rig_pass(&r, 3 * FEED_LIST_PERIOD);
		assert_equal(&r);
	}
}
END_TEST

static Suite *feed_suite(void)
{
	Suite *suite = suite_create("feed");
	TCase *tcase = tcase_create("exchange");

	tcase_add_test(tcase, attributes_are_flat_and_secrets_in_clear);
	tcase_add_test(tcase, booleans_are_no_texts);
	tcase_add_test(tcase, attributes_have_the_names_and_types_of_confluent);
	tcase_add_test(tcase, a_member_feeds_its_nodes_and_those_that_they_refer_to);
	tcase_add_test(tcase, only_differences_are_sent);
	tcase_add_test(tcase, a_restarted_agent_goes_on_where_it_was);
	tcase_add_test(tcase, many_nodes_are_created_in_parts);
	tcase_add_test(tcase, a_node_comes_after_its_former_manager_has_let_go);
	tcase_add_test(tcase, changes_by_hand_are_undone);
	tcase_add_test(tcase, what_the_program_finds_is_handed_over);
	tcase_add_test(tcase, a_program_with_a_mind_of_its_own_is_left_in_peace);
	tcase_add_test(tcase, without_consoles_everything_else_stays);
	tcase_add_test(tcase, a_new_copy_of_the_database_changes_nothing);
	tcase_add_loop_test(tcase, the_program_always_ends_up_equal, 0, 4);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(feed_suite)
