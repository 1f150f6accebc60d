/* History entries outside history/: their sentences, their limits, and their order after a migration. */
#include "config.h"
#include "record/history.h"

#include <string.h>

#include "base/mem.h"
#include "core/roster.h"
#include "etcd/codec.h"
#include "etcd/txn.h"
#include "record/change_filter.h"
#include "tests/unit/storage/record/test_record.h"
#include "wire/history_sentence.h"

static struct history *h;
static int64_t revision;

static void begin(void)
{
	h = history_new();
	revision = 0;
}

static void finish(void)
{
	history_free(h);
}

static int give(const char *path, const char *value)
{
	const struct etcd_kv kv = {.key = path,
		.key_len = strlen(path),
		.value = value,
		.value_len = strlen(value),
		.mod_revision = ++revision};
	int rc = 1;

	ck_assert(history_key(h, path, &kv, false, 1, 1, &rc, NULL));
	return rc;
}

/* Releases the entry. */
static void put(struct history_entry *entry)
{
	CLEANUP(freep) char *value = history_encode(entry);

	ck_assert_int_eq(give(entry->key, value), 0);
	history_release(entry);
}

static void put_removal(const char *by, const char *batch, int64_t nodes, int64_t requested)
{
	const struct history_spec spec = {.kind = HISTORY_REMOVED, .by = by, .actor = "root"};
	struct history_entry *entry = history_entry_new(&spec);

	entry->nodes = nodes;
	entry->requested = requested;
	entry->noderange = xasprintf("n[1:%d]", (int)requested);
	memcpy(entry->batch, batch, strlen(batch) + 1);
	put(entry);
}

/* The field of the latest entries, each followed by '|'. */
static void assert_latest(size_t max, const char *field, const char *expected)
{
	CLEANUP(json_freep) json *list = history_latest(h, max);
	CLEANUP(buf_done) struct buf b = BUF_INIT(4096);
	const json *it;

	json_foreach (it, list)
		ck_assert_int_eq(buf_printf(&b, "%s|", json_text(json_get(it, field))), 0);
	ck_assert_str_eq(buf_cstr(&b), expected);
}

static const struct {
	struct history_spec spec;
	const char *sentence;
} sentences[] = {
	{{HISTORY_DELETED, "mgt1", "root", "mgt3", NULL}, "mgt3 was deleted by root on mgt1|"},
	{{HISTORY_JOINED, "mgt1", NULL, "mgt2", "from 10.0.0.2"},
		"mgt2 joined with an invitation made on mgt1: from 10.0.0.2|"},
	{{HISTORY_RESCUED, "mgt2", "uid 7", NULL, "<b>"},
		"the collective was rescued by uid 7 on mgt2: <b>|"},
	{{HISTORY_PAUSED, "mgt1", "root", NULL, "row 3"}, "by root on mgt1: row 3|"},
	{{HISTORY_DRAIN_ORDERED, "mgt1", "root", "mgt2", NULL}, "mgt2 by root on mgt1|"},
	{{HISTORY_RESIGN, "mgt1", NULL, NULL, NULL}, "|"},
};

START_TEST(an_entry_has_a_sentence)
{
	put(history_entry_new(&sentences[_i].spec));
	assert_latest(5, "text", sentences[_i].sentence);
}
END_TEST

START_TEST(each_kind_of_change_has_a_phrase)
{
	const struct history_entry entry = {.kind = (enum history_kind)_i};
	CLEANUP(freep) char *sentence = history_cause(&entry);

	ck_assert_str_ne(sentence, "");
}
END_TEST

START_TEST(moves_have_a_sentence)
{
	ck_assert_int_eq(
		give("history/1", "{\"kind\":\"drain\",\"by\":\"a\",\"actor\":\"root\",\"moves\":["
				  "{\"from\":\"b\",\"to\":\"a\",\"nodes\":2},"
				  "{\"from\":\"b\",\"to\":\"c\",\"nodes\":1},"
				  "{\"from\":\"d\",\"to\":\"a\",\"nodes\":5}]}"),
		0);
	assert_latest(5, "text", "b -> a 2, c 1; d -> a 5 nodes by leader on a|");
}
END_TEST

START_TEST(a_removal_counts_what_its_transactions_have_removed)
{
	put_removal("mgt1", "a", 64, 200);
	put_removal("mgt1", "b", 1, 1);
	assert_latest(5, "text",
		"64 of 200 nodes (n[1:200]) were removed by root on mgt1|"
		"1 node (n[1:1]) was removed by root on mgt1|");
	put_removal("mgt1", "a", 136, 200);
	assert_latest(1, "text", "200 nodes (n[1:200]) were removed by root on mgt1|");
	ck_assert_int_lt(give("removals/x", "{\"kind\":\"removed\",\"nodes\":1e12}"), 0);
}
END_TEST

START_TEST(many_removals_displace_no_other_entry)
{
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(buf_done) struct buf b = BUF_INIT(1 << 20);

	ck_assert_int_eq(give("history/1", "{\"kind\":\"failover\"}"), 0);
	put(history_entry_new(&sentences[0].spec));
	for (int i = 0; i < HISTORY_KEPT_MAX + 10; i++) {
		ck_assert(history_overflows(h) == (i > HISTORY_MAX));
		ck_assert(history_is_neglected(h) == (i > HISTORY_MAX * 3 / 2));
		put_removal("mgt2", "", 1, 1);
	}
	ck_assert_uint_eq(history_count(h), HISTORY_KEPT_MAX + 2);
	ck_assert_ptr_nonnull(history_last(h, HISTORY_FAILOVER));
	ck_assert_ptr_nonnull(history_last_about(h, HISTORY_DELETED, "mgt3"));
	ck_assert_ptr_null(history_last_about(h, HISTORY_DELETED, "mgt1"));
	ck_assert(history_overflows(h));
	ck_assert_uint_eq(history_prune(h, txn, "/c/", 100), 100);
	ck_assert_int_eq(etcd_txn_encode(txn, &b, NULL), 0);
	/* /c/remova, /c/histor and /c/change */
	ck_assert_ptr_nonnull(strstr(buf_cstr(&b), "L2MvcmVtb3Zh"));
	ck_assert_ptr_null(strstr(buf_cstr(&b), "L2MvaGlzdG9y"));
	ck_assert_ptr_null(strstr(buf_cstr(&b), "L2MvY2hhbmdl"));
}
END_TEST

START_TEST(what_a_migration_has_copied_is_ordered_by_time)
{
	static const char *const keys[][2] = {{"changes/2", "joined"}, {"changes/4", "deleted"},
		{"history/1", "leader"}, {"history/5", "failover"}, {"removals/3", "removed"},
		{"changes/7", "migrated"}, {"history/6", "paused"}};

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		CLEANUP(freep) char *value = xasprintf("{\"kind\":\"%s\"}", keys[i][1]);

		ck_assert_int_eq(give(keys[i][0], value), 0);
	}
	assert_latest(9, "kind", "leader|joined|removed|deleted|failover|migrated|paused|");
}
END_TEST

START_TEST(a_shutdown_counts_until_the_next_registration_and_begins_no_hold_down)
{
	struct roster_member b = {.name = "b", .is_active = true, .active.mod_rev = 5};
	int64_t moved;

	revision = 9;
	ck_assert_int_eq(
		give("changes/1", "{\"kind\":\"shutdown\",\"by\":\"b\",\"member\":\"b\"}"), 0);
	assert_latest(1, "text", "b was shut down|");
	ck_assert_int_eq(history_shutdown(h, &b), 10);
	/* it has become the leader after the entry */
	b = (struct roster_member){.name = "b", .registered_rev = 5, .written_rev = 11};
	ck_assert_int_eq(history_shutdown(h, &b), 10);
	ck_assert_int_eq(give("history/1", "{\"kind\":\"failover\",\"planned\":true,\"moves\":["
					   "{\"from\":\"b\",\"to\":\"a\",\"nodes\":2}]}"),
		0);
	ck_assert_int_eq(history_moved_at(h, "b", &moved), 0);
	b.registered_rev = 12;
	ck_assert_int_eq(history_shutdown(h, &b), 0);
	/* it may have returned and failed before this agent started */
	b.registered_rev = 0;
	ck_assert_int_eq(history_shutdown(h, &b), 0);
}
END_TEST

static const struct {
	const char *path, *value;
} about_nodes[] = {
	{"history/1",
		"{\"kind\":\"failover\",\"moves\":[{\"from\":\"a\",\"to\":\"b\",\"nodes\":9}]}"},
	{"history/2", "{\"kind\":\"failover\",\"batch\":\"x\",\"moves\":[{\"from\":\"a\",\"to\":"
		      "\"c\",\"nodes\":2,\"noderange\":\"n[2,4]\"},{\"from\":\"a\",\"to\":\"b\","
		      "\"nodes\":2,\"noderange\":\"n[1,3]\"}]}"},
	{"history/3", "{\"kind\":\"failover\",\"batch\":\"x\",\"moves\":[{\"from\":\"a\",\"to\":"
		      "\"b\",\"nodes\":3,\"noderange\":\"n5,n[17,70]\"}]}"},
	{"history/4", "{\"kind\":\"drain\",\"moves\":[{\"from\":\"b\",\"to\":\"a\",\"nodes\":1,"
		      "\"noderange\":\"n17\"}]}"},
	{"edits/5", "{\"kind\":\"changed\",\"noderange\":\"n[1:2]\",\"what\":\"location.u\"}"},
	{"edits/6", "{\"kind\":\"changed\",\"noderange\":\"n2\",\"what\":\"info.note, "
		    "collective.manager=a\"}"},
	{"changes/7", "{\"kind\":\"assigned\",\"noderange\":\"m[1:2]\"}"},
	{"changes/8", "{\"kind\":\"restored\",\"restores\":true,\"noderange\":\"n4\",\"what\":\"n4:"
		      " location.u\"}"},
	{"changes/9", "{\"kind\":\"restored\"}"},
	{"removals/10", "{\"kind\":\"removed\",\"nodes\":1,\"requested\":1,\"noderange\":\"n70\"}"},
	/* Of 0.9.0, which has stored no attributes and no moves of commands. */
	{"edits/11", "{\"kind\":\"changed\",\"noderange\":\"o1\",\"what\":\"bmc cleared, "
		     "groups+=a,b\"}"},
	{"edits/12", "{\"kind\":\"changed\",\"noderange\":\"o1\",\"what\":\"claimed\"}"},
	/* The text does not count. */
	{"edits/13", "{\"kind\":\"changed\",\"noderange\":\"p1\",\"attributes\":\"\",\"what\":"
		     "\"collective.manager=a\"}"},
	{"edits/14", "{\"kind\":\"changed\",\"noderange\":\"p[1:2]\",\"attributes\":\"groups\","
		     "\"what\":\"x\"}"},
	{"moves/15", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "14\",\"command_kind\":\"changed\",\"what\":\"x\","
		     "\"moves\":[{\"to\":\"b\",\"nodes\":1,\"noderange\":\"p2\"}]}"},
	{"edits/16", "{\"kind\":\"changed\",\"noderange\":\"p2\",\"attributes\":\"collective."
		     "manager\",\"what\":\"y\"}"},
	{"moves/17", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "16\",\"command_kind\":\"changed\",\"what\":\"y\","
		     "\"moves\":[{\"from\":\"b\",\"nodes\":1,\"noderange\":\"p2\"}]}"},
	/* One command moves a node twice: there and back, and on, with entries whose revisions are in the wrong order. */
	{"moves/18", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "x\",\"command_kind\":\"changed\",\"what\":\"x\",\"moves\":[{\"from\":\"a\","
		     "\"to\":\"b\",\"nodes\":1,\"noderange\":\"q1\"}]}"},
	{"moves/19", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "x\",\"command_kind\":\"changed\",\"what\":\"x\",\"moves\":[{\"from\":\"b\","
		     "\"to\":\"a\",\"nodes\":1,\"noderange\":\"q1\"},{\"from\":\"c\",\"to\":\"a\","
		     "\"nodes\":1,\"noderange\":\"q2\"}]}"},
	{"moves/20", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "y\",\"command_kind\":\"changed\",\"what\":\"y\",\"moves\":[{\"from\":\"b\","
		     "\"to\":\"c\",\"nodes\":1,\"noderange\":\"r1\"}]}"},
	{"moves/21", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "y\",\"command_kind\":\"changed\",\"what\":\"y\",\"moves\":[{\"from\":\"a\","
		     "\"to\":\"b\",\"nodes\":1,\"noderange\":\"r1\"}]}"},
	{"moves/22", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "z\",\"command_kind\":\"changed\",\"what\":\"z\",\"moves\":[{\"from\":\"a\","
		     "\"to\":\"b\",\"nodes\":1,\"noderange\":\"s1\"}]}"},
	{"moves/23", "{\"kind\":\"moved\",\"command\":\"edits/"
		     "z\",\"command_kind\":\"changed\",\"what\":\"z\",\"moves\":[{\"from\":\"b\","
		     "\"to\":\"c\",\"nodes\":1,\"noderange\":\"s1\"}]}"},
};

static const struct {
	bool managers;
	const char *nodes, *sentences;
} selections[] = {
	{true, "n17", "n17: a -> b|n17: b -> a|"},
	{true, "n7", ""},
	{true, "n1", "n1: a -> b|"},
	{true, "n2", "n2: a -> c|n2: info.note, collective.manager=a|"},
	{true, "n3,n4,n5", "n[3,5]: a -> b; n4: a -> c|a restore was run: n4: location.u|"},
	{true, "m2", "nodes without a manager were assigned|"},
	{true, "n70", "n70: a -> b|1 node (n70) was removed|"},
	{true, "o1", "o1: bmc cleared, groups+=a,b|o1: claimed|"},
	{true, "p1", ""},
	{true, "q1", "q1: a -> b; q1: b -> a: x|"},
	{true, "q1,q2", "q2: c -> a; q1: a -> b; q1: b -> a: x|"},
	{true, "r1", "r1: a -> b; r1: b -> c: y|"},
	{true, "s1", "s1: a -> b; s1: b -> c: z|"},
	{true, "p2", "p2: (none) -> b: x|p2: b -> (none): y|"},
	{false, "p2", "a restore was run|p[1:2]: x|p2: y|"},
	{false, "n1", "n[1:2]: location.u|a restore was run|"},
	{false, "n4", "a restore was run: n4: location.u|a restore was run|"},
};

static bool select_node(const char *name, void *arg)
{
	ck_assert_int_eq(noderange_list_append(arg, name, strlen(name)), 0);
	return false;
}

START_TEST(a_filter_selects_the_entries_and_the_moves_of_its_nodes)
{
	struct change_filter filter = {.managers = selections[_i].managers, .by_name = true};
	CLEANUP(buf_done) struct buf b = BUF_INIT(4096);
	struct history_reader *reader;
	json *entry;
	int rc;

	for (size_t i = 0; i < ARRAY_SIZE(about_nodes); i++)
		ck_assert_int_eq(give(about_nodes[i].path, about_nodes[i].value), 0);
	change_list_any(selections[_i].nodes, select_node, &filter.names);
	reader = history_reader_new_filtered(h, 0, &filter);
	while ((rc = history_reader_next(reader, &entry)) != 0) {
		CLEANUP(freep) char *sentence = rc == 1 ? history_sentence(entry) : NULL;

		if (!sentence)
			continue;
		ck_assert_int_eq(buf_printf(&b, "%s|", sentence), 0);
		json_free(entry);
	}
	ck_assert_str_eq(buf_cstr(&b), selections[_i].sentences);
	history_reader_free(reader);
	change_filter_done(&filter);
}
END_TEST

TCase *history_changes_case(void)
{
	TCase *t = tcase_create("history of changes");

	tcase_add_checked_fixture(t, begin, finish);
	tcase_add_loop_test(t, an_entry_has_a_sentence, 0, ARRAY_SIZE(sentences));
	/* The sentence of HISTORY_CHANGED is made of its lists. */
	tcase_add_loop_test(t, each_kind_of_change_has_a_phrase, HISTORY_INVITED, HISTORY_CHANGED);
	tcase_add_test(t, a_shutdown_counts_until_the_next_registration_and_begins_no_hold_down);
	tcase_add_test(t, moves_have_a_sentence);
	tcase_add_loop_test(t, a_filter_selects_the_entries_and_the_moves_of_its_nodes, 0,
		ARRAY_SIZE(selections));
	tcase_add_test(t, a_removal_counts_what_its_transactions_have_removed);
	tcase_add_test(t, many_removals_displace_no_other_entry);
	tcase_add_test(t, what_a_migration_has_copied_is_ordered_by_time);
	return t;
}
