#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "model/db.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

START_TEST(a_node_exists_when_its_groups_key_does)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	uint32_t node;

	ck_assert_int_eq(test_put(db, "nodes/n1/location.u", "7"), 0);
	ck_assert(!db_node_find(db, "n1", &node));
	ck_assert_uint_eq(db_invalid(db), 1);
	ck_assert_int_eq(test_put(db, "nodes/n1/groups", ""), 0);
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert_str_eq(db_node_name(db, node), "n1");
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert_uint_eq(db_node_count(db), 1);
	ck_assert(bitset_has(db_nodes(db), node));
	ck_assert_str_eq(test_text_of(db, "n1", "location.u"), "7");
	ck_assert_str_eq(test_groups_of(db, "n1"), "everything");
	test_drop(db, "nodes/n1/groups");
	ck_assert(!db_node_find(db, "n1", &node));
	ck_assert(bitset_empty(db_nodes(db)));
	ck_assert_uint_eq(db_invalid(db), 1);
	ck_assert_uint_eq(db_keys(db), 1);
	test_drop(db, "nodes/n1/location.u");
	ck_assert_uint_eq(db_keys(db), 0);
}
END_TEST

START_TEST(groups_count_in_the_order_listed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct db_value value;
	uint32_t node;

	test_put(db, "groups/a/noderange", "");
	test_put(db, "groups/b/noderange", "");
	test_put(db, "groups/a/location.room", "A");
	test_put(db, "groups/b/location.room", "B");
	test_put(db, "groups/everything/location.room", "E");
	test_put(db, "groups/everything/location.row", "E");
	test_put(db, "nodes/n1/groups", "b,a");
	test_put(db, "nodes/n2/groups", "a,b");
	test_put(db, "nodes/n3/groups", "everything, a");
	test_put(db, "nodes/n4/groups", "nosuch,a,a,nosuch");
	ck_assert_str_eq(test_groups_of(db, "n1"), "b,a,everything");
	ck_assert_str_eq(test_groups_of(db, "n3"), "everything,a");
	ck_assert_str_eq(test_groups_of(db, "n4"), "a,everything");
	ck_assert_str_eq(test_text_of(db, "n1", "location.room"), "B");
	ck_assert_str_eq(test_text_of(db, "n2", "location.room"), "A");
	ck_assert_str_eq(test_text_of(db, "n3", "location.room"), "E");
	ck_assert_str_eq(test_text_of(db, "n1", "location.row"), "E");
	ck_assert_str_eq(test_text_of(db, "n1", "location.rack"), "(unset)");
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(db_node_value(db, node, "location.room", &value) && value.inherited);
	ck_assert_str_eq(db_group_name(db, value.group), "b");
	test_put(db, "nodes/n1/location.room", "own");
	ck_assert(db_node_value(db, node, "location.room", &value) && !value.inherited);
	ck_assert_str_eq(value.text, "own");
	test_put(db, "nodes/n1/location.room", "");
	ck_assert_str_eq(test_text_of(db, "n1", "location.room"), "");
	test_drop(db, "nodes/n1/location.room");
	ck_assert_str_eq(test_text_of(db, "n1", "location.room"), "B");
	/* a group that was listed before it existed */
	test_put(db, "groups/nosuch/location.room", "N");
	test_put(db, "groups/nosuch/noderange", "");
	ck_assert_str_eq(test_groups_of(db, "n4"), "nosuch,a,everything");
	ck_assert_str_eq(test_text_of(db, "n4", "location.room"), "N");
	test_drop(db, "groups/nosuch/noderange");
	ck_assert_str_eq(test_groups_of(db, "n4"), "a,everything");
	ck_assert_str_eq(test_text_of(db, "n4", "location.room"), "A");
}
END_TEST

START_TEST(the_list_of_groups_is_kept_as_typed)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct db_value value;
	struct err err;
	uint32_t node, group;

	test_put(db, "groups/a/noderange", "");
	ck_assert_int_eq(test_put_err(db, "nodes/n1/groups", "a,b#,a", &err), -EINVAL);
	ck_assert_str_eq(err.text,
		"nodes/n1/groups: \"b#\" is not a valid group name (letters, digits, '-', '_' and "
		"'.', no '-' or '.' first, at most 255 characters); the group is ignored");
	ck_assert_str_eq(test_groups_of(db, "n1"), "a,everything");
	ck_assert_uint_eq(db_invalid(db), 1);
	ck_assert_uint_eq(db_keys(db), 2);
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(db_node_own(db, node, "groups", &value));
	ck_assert_str_eq(value.text, "a,b#,a");
	test_put(db, "nodes/n1/groups", "a");
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert(db_group_find(db, "a", &group));
	ck_assert_uint_eq(bitset_count(db_group_members(db, group)), 1);
	/* whatever it holds, the node exists */
	ck_assert_int_eq(test_put(db, "nodes/n1/groups", "\xff"), -EINVAL);
	ck_assert_str_eq(test_groups_of(db, "n1"), "everything");
	ck_assert_uint_eq(db_invalid(db), 1);
	ck_assert(bitset_empty(db_group_members(db, group)));
}
END_TEST

START_TEST(nodes_inherit_nothing_from_dynamic_groups)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	uint32_t group;

	test_put(db, "groups/d/noderange", "n1-n3");
	test_put(db, "groups/d/location.u", "9");
	test_put(db, "nodes/n1/groups", "d");
	ck_assert(db_group_find(db, "d", &group));
	ck_assert_str_eq(db_group_noderange(db, group), "n1-n3");
	ck_assert_ptr_null(db_group_leaving(db, group));
	ck_assert_str_eq(test_text_of(db, "n1", "location.u"), "(unset)");
	ck_assert_str_eq(test_groups_of(db, "n1"), "d,everything");
	test_put(db, "groups/d/noderange", "");
	ck_assert_str_eq(test_text_of(db, "n1", "location.u"), "9");
	ck_assert_int_eq(test_put(db, "groups/d/noderange", "n1\x01"), -EINVAL);
	ck_assert_str_eq(db_group_noderange(db, group), "#");
	ck_assert_str_eq(test_text_of(db, "n1", "location.u"), "(unset)");
}
END_TEST

START_TEST(a_group_being_deleted_still_counts)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	uint32_t group;

	test_put(db, "groups/g/noderange", DB_LEAVING_DELETED);
	test_put(db, "groups/g/location.u", "9");
	test_put(db, "nodes/n1/groups", "g");
	ck_assert(db_group_find(db, "g", &group));
	ck_assert_str_eq(db_group_leaving(db, group), "# being deleted");
	ck_assert_str_eq(db_group_noderange(db, group), "");
	ck_assert_str_eq(test_text_of(db, "n1", "location.u"), "9");
	test_put(db, "groups/g/noderange", DB_LEAVING_RENAMED "h");
	ck_assert_str_eq(db_group_leaving(db, group), "# being renamed to h");
	test_put(db, "groups/g/noderange", "");
	ck_assert_ptr_null(db_group_leaving(db, group));
}
END_TEST

START_TEST(the_group_everything_always_exists)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct err err;
	uint32_t group, other;

	ck_assert(db_group_find(db, DB_EVERYTHING, &group));
	test_put(db, "groups/everything/noderange", "");
	test_put(db, "nodes/n1/groups", "");
	ck_assert_int_eq(test_put_err(db, "groups/everything/noderange", "n1", &err), -EINVAL);
	ck_assert_str_eq(err.text, "groups/everything/noderange: every node belongs to the group "
				   "everything, so its noderange is ignored");
	ck_assert_str_eq(db_group_noderange(db, group), "");
	test_put(db, "groups/everything/noderange", DB_LEAVING_DELETED);
	ck_assert_ptr_null(db_group_leaving(db, group));
	test_drop(db, "groups/everything/noderange");
	ck_assert(db_group_find(db, DB_EVERYTHING, &other) && other == group);
	ck_assert_uint_eq(bitset_count(db_group_members(db, group)), 1);
	ck_assert_uint_eq(db_invalid(db), 0);
}
END_TEST

static const struct {
	const char *key, *value, *error;
} invalid_keys[] = {
	{"nodes/", "",
		"nodes/: invalid key: expected nodes/NAME/ATTRIBUTE with names of 1 to 255 "
		"characters"},
	{"nodes/n1", "x",
		"nodes/n1: invalid key: expected nodes/NAME/ATTRIBUTE with names of 1 to 255 "
		"characters"},
	{"groups//info.note", "x",
		"groups//info.note: invalid key: expected groups/NAME/ATTRIBUTE with names of 1 to "
		"255 characters"},
	{"nodes/n1/", "x",
		"nodes/n1/: invalid key: expected nodes/NAME/ATTRIBUTE with names of 1 to 255 "
		"characters"},
	{"nodes/n#/info.note", "x",
		"nodes/n#/info.note: \"n#\" is not a valid node name (letters, digits, '-', '_' "
		"and '.', no '-' or '.' first, at most 255 characters)"},
	{"nodes/n1/a/b", "x",
		"nodes/n1/a/b: a/b is not a valid attribute name (see nodeattributes(5))"},
	{"nodes/n1/nosuch\x1b", "x",
		"nodes/n1/nosuch?: nosuch? is not a valid attribute name (see nodeattributes(5))"},
	{"nodes/n1/noderange", "x", "nodes/n1/noderange: a node has no attribute noderange"},
	{"nodes/n1/nodes", "x", "nodes/n1/nodes: a node has no attribute nodes"},
	{"groups/g/groups", "x", "groups/g/groups: a group has no attribute groups"},
	{"groups/g/id.index", "1", "groups/g/id.index: a group has no attribute id.index"},
	{"groups/g/nodes", "n1",
		"groups/g/nodes: a group's nodes are determined by each node's groups attribute"},
	{"nodes/n1/id.index", "x1", "nodes/n1/id.index: the value is not a number"},
	{"nodes/n1/net.bootable", "yes",
		"nodes/n1/net.bootable: the value is neither true nor false"},
	{"nodes/n1/info.note", "a\rb",
		"nodes/n1/info.note: the value contains a control character (U+000D at byte 2; "
		"only tab and newline are accepted)"},
	{"nodes/n1/secret.ipmikg", "hunter2",
		"nodes/n1/secret.ipmikg: the value is not sealed, and is not used (collective "
		"secret seal seals it; then change it, because it may have been read in etcd)"},
	{"nodes/n1/secret.ipmikg", "sealed:1:hunter 2",
		"nodes/n1/secret.ipmikg: the value was not written by a member, and is not used"},
	{"nodes/n1/secret.ipmikg", "sealed:2:a",
		"nodes/n1/secret.ipmikg: the value is sealed by a later release, and is not used: "
		"upgrade this member"},
	{"nodes/n1/custom.nodesecret.x", "sealed:1:",
		"nodes/n1/custom.nodesecret.x: the value is not sealed, and is not used "
		"(collective secret seal seals it; then change it, because it may have been read "
		"in etcd)"},
	{"nodes/n1/crypted.rootpassword", "hunter2",
		"nodes/n1/crypted.rootpassword: the value is not a hash, and is not used "
		"(collective secret seal hashes it; then change it, because it may have been read "
		"in etcd)"},
};

static void one_invalid(const char *key, const char *why, void *arg)
{
	struct buf *told = arg;

	ck_assert_int_eq(buf_printf(told, "%s: %s", key, why), 0);
}

START_TEST(unusable_keys_are_invalid)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf told = BUF_INIT(4096);
	struct err err = {""};
	int64_t revision;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "groups/g/noderange", "");
	ck_assert_int_eq(
		test_put_err(db, invalid_keys[_i].key, invalid_keys[_i].value, &err), -EINVAL);
	ck_assert_str_eq(err.text, invalid_keys[_i].error);
	ck_assert_uint_eq(db_invalid(db), 1);
	ck_assert_uint_eq(db_keys(db), 3);
	ck_assert(db_raw(db, invalid_keys[_i].key, &revision) && revision > 0);
	db_each_invalid(db, one_invalid, &told);
	ck_assert_str_eq(buf_cstr(&told), invalid_keys[_i].error);
	test_drop(db, invalid_keys[_i].key);
	ck_assert(!db_raw(db, invalid_keys[_i].key, &revision) && revision == 0);
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert_uint_eq(db_keys(db), 2);
}
END_TEST

START_TEST(invalid_and_valid_values_replace_each_other)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	int64_t first, second;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/net.bootable", "true");
	ck_assert(db_raw(db, "nodes/n1/net.bootable", &first));
	test_put(db, "nodes/n1/net.bootable", "maybe");
	ck_assert(db_raw(db, "nodes/n1/net.bootable", &second) && second > first);
	ck_assert_str_eq(test_text_of(db, "n1", "net.bootable"), "(unset)");
	ck_assert_uint_eq(db_keys(db), 2);
	test_put(db, "nodes/n1/net.bootable", "false");
	ck_assert_str_eq(test_text_of(db, "n1", "net.bootable"), "false");
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert_uint_eq(db_keys(db), 2);
}
END_TEST

START_TEST(attributes_without_an_object_say_what_is_missing)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf told = BUF_INIT(4096);
	uint32_t group;

	test_put(db, "nodes/n1/location.u", "7");
	test_put(db, "nodes/n2/groups", "g");
	db_each_invalid(db, one_invalid, &told);
	ck_assert_str_eq(buf_cstr(&told), "nodes/n1/location.u: there is no node n1 (no key "
					  "nodes/n1/groups): its attributes are ignored");
	ck_assert(!db_group_find(db, "g", &group));
	buf_reset(&told);
	test_drop(db, "nodes/n1/location.u");
	test_put(db, "groups/g/location.u", "7");
	db_each_invalid(db, one_invalid, &told);
	ck_assert_str_eq(buf_cstr(&told), "groups/g/location.u: there is no group g (no key "
					  "groups/g/noderange): its attributes are ignored");
}
END_TEST

START_TEST(foreign_keys_and_nul_bytes_are_invalid)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct err err;

	ck_assert(db_is_ours("nodes/", 6) && db_is_ours("groups/g", 8));
	ck_assert(!db_is_ours("nodes", 5) && !db_is_ours("leader", 6) && !db_is_ours("", 0));
	ck_assert_int_eq(db_put(db, "leader", 6, "x", 1, 4, &err), -EINVAL);
	ck_assert_str_eq(err.text, "leader: not a node or group key");
	ck_assert_int_eq(db_put(db, "nodes/n\0/groups", 15, "", 0, 5, &err), -EINVAL);
	ck_assert_int_eq(db_put(db, "nodes/n1/info.note", 18, "a\0b", 3, 6, &err), -EINVAL);
	ck_assert_str_eq(err.text, "nodes/n1/info.note: the value contains a control character "
				   "(U+0000 at byte 2; only tab and newline are accepted)");
	ck_assert_int_eq(
		db_put(db, "nodes/n1/secret.ipmikg", 22, "sealed:1:\0", 10, 6, &err), -EINVAL);
	ck_assert_int_eq(db_put(db, "nodes/n1/groups", 15, NULL, 0, 7, &err), 0);
	ck_assert_uint_eq(db_invalid(db), 4);
}
END_TEST

/* As `echo mgt3 | etcdctl put` leaves them. */
START_TEST(blanks_around_names_are_ignored)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct db_value value;
	uint32_t node, group;

	test_put(db, "groups/rack1/noderange", "\n");
	test_put(db, "groups/dyn/noderange", " n1 \n");
	test_put(db, "nodes/n1/groups", " rack1 \n");
	test_put(db, "nodes/n1/collective.manager", " mgt3 \n");
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(bitset_has(db_managed_by(db, "mgt3"), node));
	ck_assert_str_eq(db_managed_text(db, node), "mgt3");
	ck_assert(db_node_own(db, node, "collective.manager", &value));
	ck_assert_str_eq(value.text, "mgt3");
	ck_assert(db_group_find(db, "rack1", &group));
	ck_assert_str_eq(db_group_noderange(db, group), "");
	ck_assert(bitset_has(db_group_members(db, group), node));
	ck_assert(db_group_find(db, "dyn", &group));
	ck_assert_str_eq(db_group_noderange(db, group), "n1");
}
END_TEST

START_TEST(secrets_are_hidden)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf out = BUF_INIT(100);
	struct db_value value;
	struct err err;
	uint32_t node;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n1/secret.ipmikg", "sealed:1:00112233:AAAA");
	test_put(db, "nodes/n1/crypted.rootpassword", "$6$salt$hash");
	test_put(db, "nodes/n1/crypted.grubpassword", "grub.pbkdf2.sha512.10000.AA.BB");
	ck_assert_uint_eq(db_invalid(db), 0);
	ck_assert(db_node_find(db, "n1", &node));
	ck_assert(db_node_value(db, node, "secret.ipmikg", &value));
	ck_assert_int_eq(value.kind, DB_HIDDEN);
	ck_assert_str_eq(value.text, "sealed:1:00112233:AAAA");
	ck_assert_int_eq(db_node_text(db, node, &value, &out, &err), -EACCES);
	ck_assert_str_eq(buf_cstr(&out), "");
	ck_assert(db_node_value(db, node, "crypted.rootpassword", &value));
	ck_assert_int_eq(value.kind, DB_HIDDEN);
}
END_TEST

static bool list_one(const char *name, const struct db_value *value, void *arg)
{
	struct buf *list = arg;

	ck_assert_int_eq(
		buf_printf(list, "%s=%s%s ", name, value->text, value->inherited ? "*" : ""), 0);
	return strcmp(name, "net.mtu") != 0;
}

START_TEST(all_attributes_come_in_order)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(buf_done) struct buf list = BUF_INIT(1000);
	uint32_t node, group;

	test_put(db, "nodes/n1/location.u", "1");
	test_put(db, "nodes/n1/id.index", "12");
	test_put(db, "nodes/n1/groups", "b,d,a");
	test_put(db, "groups/b/noderange", "");
	test_put(db, "groups/b/location.u", "2");
	test_put(db, "groups/b/location.rack", "r");
	test_put(db, "groups/a/noderange", "");
	test_put(db, "groups/a/location.rack", "s");
	test_put(db, "groups/a/info.note", "note");
	test_put(db, "groups/d/noderange", "x");
	test_put(db, "groups/d/info.note", "no");
	test_put(db, "groups/everything/custom.z", "z");
	test_put(db, "groups/everything/net.mtu", "9000");
	ck_assert(db_node_find(db, "n1", &node) && db_group_find(db, "b", &group));
	db_node_each(db, node, list_one, &list);
	ck_assert_str_eq(buf_cstr(&list),
		"custom.z=z* id.index=12 info.note=note* location.rack=r* location.u=1 "
		"net.mtu=9000* ");
	buf_reset(&list);
	test_put(db, "groups/everything/type", "server");
	db_node_each(db, node, list_one, &list);
	ck_assert_ptr_null(strstr(buf_cstr(&list), "type"));
	buf_reset(&list);
	db_group_each(db, group, list_one, &list);
	ck_assert_str_eq(buf_cstr(&list), "location.rack=r location.u=2 ");
}
END_TEST

START_TEST(numbers_are_stable_and_reused)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	uint32_t n1, n2, n3, it;

	test_put(db, "nodes/n1/groups", "");
	test_put(db, "nodes/n2/groups", "");
	ck_assert(db_node_find(db, "n1", &n1) && db_node_find(db, "n2", &n2));
	test_drop(db, "nodes/n1/groups");
	test_put(db, "nodes/n3/groups", "");
	ck_assert(db_node_find(db, "n3", &n3) && n3 == n1);
	ck_assert(db_node_find(db, "n2", &it) && it == n2);
	ck_assert_uint_eq(db_node_count(db), 2);
}
END_TEST

START_TEST(natural_order_follows_changes)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(freep) uint32_t *sorted = NULL;
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	char key[64];
	uint32_t node;

	for (unsigned i = 40; i > 0; i -= 2) {
		snprintf(key, sizeof(key), "nodes/n%u/groups", i);
		test_put(db, key, "");
	}
	ck_assert(db_node_find(db, "n2", &node));
	ck_assert_uint_eq(db_ranks(db)[node], 0);
	for (unsigned i = 1; i < 40; i += 2) {
		snprintf(key, sizeof(key), "nodes/n%u/groups", i);
		test_put(db, key, "");
	}
	test_drop(db, "nodes/n30/groups");
	ck_assert_uint_eq(db_sorted(db, db_nodes(db), &sorted), 39);
	for (unsigned i = 0; i < 39; i++) {
		snprintf(key, sizeof(key), "n%u", i < 29 ? i + 1 : i + 2);
		ck_assert_str_eq(db_node_name(db, sorted[i]), key);
		ck_assert_uint_eq(db_ranks(db)[sorted[i]], i);
	}
	free(sorted);
	sorted = NULL;
	for (unsigned i = 0; i < 2; i++) {
		ck_assert(db_node_find(db, i ? "n9" : "n10", &node));
		bitset_add(&set, node);
	}
	ck_assert_uint_eq(db_sorted(db, &set, &sorted), 2);
	ck_assert_str_eq(db_node_name(db, sorted[0]), "n9");
}
END_TEST

START_TEST(groups_come_in_natural_order)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(freep) uint32_t *sorted = NULL;

	test_put(db, "groups/rack10/noderange", "");
	test_put(db, "groups/rack2/noderange", "");
	test_put(db, "groups/gone/noderange", "");
	test_put(db, "groups/orphan/info.note", "x");
	test_drop(db, "groups/gone/noderange");
	ck_assert_uint_eq(db_groups_sorted(db, &sorted), 3);
	ck_assert_str_eq(db_group_name(db, sorted[0]), "everything");
	ck_assert_str_eq(db_group_name(db, sorted[1]), "rack2");
	ck_assert_str_eq(db_group_name(db, sorted[2]), "rack10");
	ck_assert_int_lt(db_group_created(db, sorted[2]), db_group_created(db, sorted[1]));
}
END_TEST

static Suite *db_suite(void)
{
	Suite *suite = suite_create("model/db");
	TCase *tcase = tcase_create("feeding and reading");

	tcase_add_test(tcase, a_node_exists_when_its_groups_key_does);
	tcase_add_test(tcase, groups_count_in_the_order_listed);
	tcase_add_test(tcase, the_list_of_groups_is_kept_as_typed);
	tcase_add_test(tcase, nodes_inherit_nothing_from_dynamic_groups);
	tcase_add_test(tcase, a_group_being_deleted_still_counts);
	tcase_add_test(tcase, the_group_everything_always_exists);
	tcase_add_loop_test(tcase, unusable_keys_are_invalid, 0, ARRAY_SIZE(invalid_keys));
	tcase_add_test(tcase, invalid_and_valid_values_replace_each_other);
	tcase_add_test(tcase, attributes_without_an_object_say_what_is_missing);
	tcase_add_test(tcase, foreign_keys_and_nul_bytes_are_invalid);
	tcase_add_test(tcase, blanks_around_names_are_ignored);
	tcase_add_test(tcase, secrets_are_hidden);
	tcase_add_test(tcase, all_attributes_come_in_order);
	tcase_add_test(tcase, numbers_are_stable_and_reused);
	tcase_add_test(tcase, natural_order_follows_changes);
	tcase_add_test(tcase, groups_come_in_natural_order);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(db_suite)
