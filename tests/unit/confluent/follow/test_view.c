/*
 * The messages that a view makes of a database, and their order.
 */
#include "config.h"
#include "follow/view.h"

#include <errno.h>
#include <string.h>

#include "accounts/accounts.h"
#include "base/bitset.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "bridge/status.h"
#include "hardware/supply.h"
#include "model/db_catalog.h"
#include "model/placeholders.h"
#include "tests/lib/suite.h"

#define NODES 200

static struct db *db;
static struct view *view;
static struct view_source source;
static json *sent, *members;
static bool has_key;

static int on_open(const char *key UNUSED, const char *text UNUSED, size_t len UNUSED, char **ret,
	struct err *err, void *arg UNUSED)
{
	if (!has_key)
		return err_set(err, -EKEYREJECTED, "the key is unknown");
	*ret = xstrdup("opened");
	return 0;
}

static void on_send(json *message, void *arg UNUSED)
{
	json_add(sent, message);
}

/* One revision. value NULL: deletes the key. */
static void write_key(const char *key, const char *value)
{
	int64_t revision = db_revision(db) + 1;

	if (value)
		ck_assert_int_eq(
			db_put(db, key, strlen(key), value, strlen(value), revision, NULL), 0);
	else
		db_delete(db, key, strlen(key));
	db_set_revision(db, revision);
}

static void write_bulk(void)
{
	CLEANUP(freep) char *row = xasprintf("%lld", (long long)db_revision(db));

	write_key("groups/everything/location.row", row);
}

/* One turn of the loop; `sent` has its messages. */
static bool turn(void)
{
	json_free(sent);
	sent = json_new_array();
	view_update(view, &source);
	return view_send(view, &source);
}

static void send_all(void)
{
	for (bool done = turn(); !done;)
		done = view_send(view, &source);
}

/* Returns the first message with this operation and, unless it is NULL, name. */
static const json *find(const char *op, const char *name)
{
	const json *message;

	json_foreach (message, sent) {
		if (text_eq(message_text(message, "op"), op) &&
			(!name || text_eq(message_text(message, "name"), name)))
			return message;
	}
	return NULL;
}

static bool precedes(const json *first, const json *second)
{
	while (first && first != second)
		first = json_next(first);
	return first;
}

static int64_t await(const char *name)
{
	CLEANUP(json_freep) json *needs = json_new_array();

	json_add_str(needs, name);
	return view_await(view, needs);
}

static bool has_arrived(const char *node, int64_t applied, int64_t awaited)
{
	const struct bridge_status status = {.applied = applied, .awaited = awaited};

	return view_has_arrived(view, db, node, &status);
}

static void setup(void)
{
	static const struct supply_config supply = {.member = "mgt1", .open = on_open};

	db = db_new(1);
	members = json_new_object();
	json_set(members, "mgt2", json_new_object());
	json_set(members, "mgt1", json_new_object());
	source = (struct view_source){
		.db = db, .supply = &supply, .accounts = accounts_new(), .members = members};
	for (unsigned i = 0; i < NODES; i++) {
		CLEANUP(freep) char *key = xasprintf("nodes/n%u/groups", i);

		write_key(key, "");
	}
	has_key = false;
	view = view_new(on_send, NULL);
}

static void teardown(void)
{
	view_free(view);
	accounts_free(source.accounts);
	db_free(db);
	json_free(TAKE(sent));
	json_free(members);
}

START_TEST(it_lists_everything_and_then_only_changes)
{
	send_all();
	ck_assert(precedes(find("put", "everything"), find("put", "n0")));
	ck_assert(precedes(find("put", "n199"), find("complete", NULL)));
	write_key("nodes/n7/location.u", "{n1 + 1}");
	ck_assert(turn());
	ck_assert_uint_eq(json_count(sent), 2);
	ck_assert_str_eq(message_text(find("put", "n7"), "entry"),
		"{\"groups\":[\"everything\"],\"location.u\":{\"value\":\"8\"}}");
	ck_assert_int_eq(message_number(find("complete", NULL), "revision"), db_revision(db));
	ck_assert(turn());
	ck_assert_uint_eq(json_count(sent), 0);
}
END_TEST

START_TEST(a_pass_ends_although_all_nodes_keep_changing)
{
	int64_t began;
	size_t puts = 0;

	if (_i)
		send_all();
	write_bulk();
	began = db_revision(db);
	for (unsigned turns = 0; !turn() && !find("complete", NULL); turns++) {
		ck_assert_uint_lt(turns, NODES);
		puts += json_count(sent);
		write_bulk();
	}
	ck_assert_uint_ge(puts + json_count(sent), NODES);
	ck_assert_int_eq(message_number(find("complete", NULL), "revision"), began);
	send_all();
	ck_assert_int_eq(message_number(find("complete", NULL), "revision"), db_revision(db));
}
END_TEST

START_TEST(an_urgent_change_passes_bulk_changes)
{
	const char *const keys[] = {"nodes/n199/" DB_MANAGER, "nodes/n199/deployment.profile"};

	send_all();
	write_bulk();
	write_key(keys[_i], "a");
	ck_assert(!turn());
	ck_assert_ptr_eq(find("put", "n199"), json_first(sent));
	ck_assert(message_flag(find("put", "n199"), "urgent"));
	ck_assert(!message_flag(find("put", "n0"), "urgent"));
}
END_TEST

START_TEST(a_ticket_follows_the_changes_that_it_needs)
{
	int64_t ticket;

	send_all();
	write_bulk();
	write_key("nodes/n198/groups", NULL);
	ticket = await("n199");
	ck_assert_int_eq(await("n198"), ticket);
	ck_assert(!turn());
	ck_assert(precedes(find("put", "n199"), find("await", NULL)));
	ck_assert(precedes(find("put", "n198"), find("await", NULL)));
	ck_assert_ptr_null(message_text(find("put", "n198"), "entry"));
	ck_assert_int_eq(message_number(find("await", NULL), "ticket"), ticket);
	ck_assert_uint_eq(json_count(json_get(find("await", NULL), "needs")), 2);
	ck_assert_int_gt(await("n0"), ticket);
}
END_TEST

START_TEST(a_ticket_waits_for_the_end_of_a_listing)
{
	await("gone");
	send_all();
	ck_assert(precedes(find("complete", NULL), find("await", NULL)));
}
END_TEST

START_TEST(the_nodes_leave_a_group_before_the_next_complete)
{
	write_key("groups/g/noderange", "");
	write_key("nodes/n0/groups", "g");
	send_all();
	write_bulk();
	ck_assert(!turn());
	write_key("nodes/n0/groups", "");
	write_key("groups/g/noderange", NULL);
	send_all();
	ck_assert(precedes(find("put", "n0"), find("complete", NULL)));
	ck_assert_int_eq(message_number(find("complete", NULL), "revision"), db_revision(db));
}
END_TEST

START_TEST(only_changed_groups_are_sent)
{
	write_key("groups/kept/noderange", "");
	write_key("groups/old/noderange", "");
	send_all();
	/* The new group gets the number of the old one. */
	write_key("groups/old/noderange", NULL);
	write_key("groups/new/noderange", "n1");
	ck_assert(turn());
	ck_assert_uint_eq(json_count(sent), 3);
	ck_assert_ptr_nonnull(find("put", "old"));
	ck_assert_ptr_null(message_text(find("put", "old"), "entry"));
	ck_assert_str_eq(
		message_text(find("put", "new"), "entry"), "{\"noderange\":{\"value\":\"n1\"}}");
}
END_TEST

START_TEST(a_request_waits_only_for_its_node)
{
	int64_t listed = db_revision(db), ticket;

	send_all();
	write_key("nodes/n1/location.u", "1");
	ck_assert(!has_arrived("n0", listed, 0));
	turn();
	ck_assert(has_arrived("n0", listed, 0));
	ck_assert(!has_arrived(NULL, listed, 0));
	ck_assert(!view_awaits(view));
	ck_assert(!has_arrived("n1", listed, 0));
	ck_assert(view_awaits(view));
	turn();
	ticket = message_number(find("await", NULL), "ticket");
	ck_assert(!has_arrived("n1", listed, ticket - 1));
	ck_assert(!view_awaits(view));
	ck_assert(has_arrived("n1", listed, ticket));
	/* the bridge of release 0.3.0 knows no tickets */
	ck_assert(has_arrived("n1", db_revision(db), 0));
	write_key("nodes/n1/location.u", "2");
	turn();
	ck_assert(!has_arrived("n1", listed, ticket));
}
END_TEST

START_TEST(a_secret_follows_when_it_can_be_opened)
{
	write_key("nodes/n1/secret.snmpcommunity", "sealed:1:AAAA");
	send_all();
	ck_assert_ptr_nonnull(strstr(view_trouble(view), "nodes/n1/secret.snmpcommunity"));
	has_key = true;
	view_retry(view);
	ck_assert(turn());
	ck_assert_ptr_nonnull(strstr(message_text(find("put", "n1"), "entry"), "opened"));
	ck_assert_ptr_nonnull(find("complete", NULL));
	ck_assert_ptr_null(view_trouble(view));
}
END_TEST

#define SERVED "{\"groups\":[\"everything\"]}"
#define UNSERVED(node, why)                                                                        \
	"{\"groups\":[\"everything\"],\"" DB_CANDIDATES "\":{\"value\":\"" node why "\"}}"

static const char *entry_of(const char *node)
{
	return message_text(find("put", node), "entry");
}

/* The node mgt1 is in the group heads. The member mgt2 is no node, and mgt3 is unknown. */
static const struct {
	const char *candidates;
	bool served;
} verdicts[] = {
	{"", true},
	{" ", true},
	{"{nosuch}", true},
	{"mgt1,mgt2", true},
	{"mgt[1:3]", true},
	{"mgt{n1}", true},
	{"heads,spare", true},
	{"~^mgt", true},
	{"mgt2", false},
	{"mgt[1:3],-heads", false},
	{"spare", false},
	{"n1", false},
	{"mgt1,(", false},
};

static void define_heads(void)
{
	write_key("groups/heads/noderange", "");
	write_key("nodes/mgt1/groups", "heads");
}

START_TEST(a_node_has_the_verdict_in_the_place_of_its_candidates)
{
	define_heads();
	write_key("nodes/n1/" DB_CANDIDATES, verdicts[_i].candidates);
	send_all();
	ck_assert_str_eq(entry_of("n1"),
		verdicts[_i].served ? SERVED : UNSERVED("n1", MIRROR_UNSERVED_HERE));
}
END_TEST

/* Each of these changes ends mgt1's candidacy, and leaves the node alone. */
static const struct {
	const char *candidates, *key, *value;
} losses[] = {
	{"heads", "nodes/mgt1/groups", ""},
	{"heads", "nodes/mgt1/groups", NULL},
	{"heads", "groups/heads/noderange", NULL},
	{"first", "groups/first/noderange", "mgt2"},
	{"location.rack=1", "groups/heads/location.rack", "2"},
};

START_TEST(a_verdict_changes_before_its_revision_is_complete)
{
	define_heads();
	write_key("groups/first/noderange", "mgt1");
	write_key("groups/heads/location.rack", "1");
	write_key("nodes/n199/" DB_CANDIDATES, losses[_i].candidates);
	send_all();
	ck_assert_str_eq(entry_of("n199"), SERVED);
	write_key(losses[_i].key, losses[_i].value);
	send_all();
	ck_assert_str_eq(entry_of("n199"), UNSERVED("n199", MIRROR_UNSERVED_HERE));
	ck_assert(precedes(find("put", "n199"), find("complete", NULL)));
	ck_assert_ptr_null(find("put", "n0"));
}
END_TEST

START_TEST(a_change_that_alters_no_candidates_costs_no_pass)
{
	define_heads();
	write_key("groups/everything/" DB_CANDIDATES, "heads,spare");
	send_all();
	write_key("groups/spare/noderange", "");
	ck_assert(turn());
	write_key("nodes/mgt1/location.u", "1");
	ck_assert(turn());
}
END_TEST

START_TEST(a_verdict_follows_its_group_after_old_texts_were_dropped)
{
	define_heads();
	write_key("nodes/n199/" DB_CANDIDATES, "heads");
	for (unsigned i = 0; i < 3 * NODES; i++) {
		CLEANUP(freep) char *text = xasprintf("spare%u", i);

		write_key("nodes/n0/" DB_CANDIDATES, text);
		send_all();
	}
	write_key("nodes/mgt1/groups", "");
	send_all();
	ck_assert_pstr_eq(entry_of("n199"), UNSERVED("n199", MIRROR_UNSERVED_HERE));
}
END_TEST

START_TEST(a_verdict_follows_the_members)
{
	write_key("nodes/n1/" DB_CANDIDATES, "mgt[0:2]>1");
	send_all();
	ck_assert_str_eq(entry_of("n1"), SERVED);
	json_set(members, "mgt0", json_new_object());
	send_all();
	ck_assert_str_eq(entry_of("n1"), UNSERVED("n1", MIRROR_UNSERVED_HERE));
	json_remove(members, "mgt0");
	json_remove(members, "mgt2");
	send_all();
	ck_assert_str_eq(entry_of("n1"), SERVED);
}
END_TEST

START_TEST(a_member_that_becomes_a_candidate_gets_the_key_with_its_verdict)
{
	write_key("nodes/n199/" DB_CANDIDATES, "heads");
	send_all();
	write_key("nodes/n199/crypted.selfapikey", "$5$salt$hash");
	define_heads();
	send_all();
	ck_assert_ptr_nonnull(strstr(entry_of("n199"), "$5$salt$hash"));
	ck_assert_ptr_null(strstr(entry_of("n199"), DB_CANDIDATES));
}
END_TEST

START_TEST(a_check_of_the_verdicts_opens_no_secret_and_loses_no_change)
{
	has_key = true;
	write_key("nodes/n1/secret.snmpcommunity", "sealed:1:AAAA");
	write_key("nodes/n2/" DB_CANDIDATES, "heads");
	send_all();
	has_key = false;
	define_heads();
	ck_assert(!turn());
	write_key("nodes/n199/location.u", "7");
	send_all();
	ck_assert_ptr_null(view_trouble(view));
	ck_assert_ptr_nonnull(strstr(entry_of("n199"), "location.u"));
}
END_TEST

START_TEST(a_member_that_stops_leaves_a_boot_only_to_another_candidate)
{
	CLEANUP(bitset_done) struct bitset substitutes = BITSET_INIT;

	write_key("nodes/n1/deployment.pendingprofile", "el9");
	write_key("nodes/n2/deployment.pendingprofile", "el9");
	write_key("nodes/n2/" DB_CANDIDATES, "mgt1");
	source.substitutes = &substitutes;
	send_all();
	bitset_add(&substitutes, 0);
	send_all();
	ck_assert_ptr_nonnull(strstr(entry_of("n1"), MIRROR_UNSERVED_NOW));
	ck_assert(!find("put", "n2") && !find("put", "n3"));
	bitset_reset(&substitutes);
	send_all();
	ck_assert_ptr_null(strstr(entry_of("n1"), DB_CANDIDATES));
}
END_TEST

START_TEST(confluent_gets_its_own_names_and_types)
{
	static const char table[] = "future.on boolean\nfuture.text any\n";
	struct catalog *catalog = catalog_new();

	has_key = true;
	write_key("groups/everything/net.lease_time", "1");
	write_key("groups/everything/custom.nodesecret.secret.adminuser", "sealed:1:AAAA");
	write_key("nodes/n1/custom.net.lease_time", "2");
	write_key("nodes/n1/custom.location.u", "True");
	write_key("nodes/n1/future.on", "true");
	write_key("nodes/n1/future.text", "True");
	write_key("nodes/n1/future.unlisted", "False");
	send_all();
	catalog_add(catalog, table, strlen(table));
	db_set_catalog(db, catalog);
	send_all();
	ck_assert_str_eq(strstr(entry_of("n1"), "\"custom."),
		"\"custom.location.u\":{\"value\":\"True\"},\"net.lease_time\":{\"value\":\"2\"},"
		"\"secret.adminuser\":{\"value\":\"opened\"},\"future.on\":{\"value\":true},"
		"\"future.text\":{\"value\":\"True\"},\"future.unlisted\":{\"value\":false}}");
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("follow/view");
	TCase *tcase = tcase_create("view");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, it_lists_everything_and_then_only_changes);
	tcase_add_loop_test(tcase, a_pass_ends_although_all_nodes_keep_changing, 0, 2);
	tcase_add_loop_test(tcase, an_urgent_change_passes_bulk_changes, 0, 2);
	tcase_add_test(tcase, a_ticket_follows_the_changes_that_it_needs);
	tcase_add_test(tcase, a_ticket_waits_for_the_end_of_a_listing);
	tcase_add_test(tcase, the_nodes_leave_a_group_before_the_next_complete);
	tcase_add_test(tcase, only_changed_groups_are_sent);
	tcase_add_test(tcase, a_request_waits_only_for_its_node);
	tcase_add_test(tcase, a_secret_follows_when_it_can_be_opened);
	tcase_add_test(tcase, confluent_gets_its_own_names_and_types);
	tcase_add_loop_test(tcase, a_node_has_the_verdict_in_the_place_of_its_candidates, 0,
		ARRAY_SIZE(verdicts));
	tcase_add_loop_test(
		tcase, a_verdict_changes_before_its_revision_is_complete, 0, ARRAY_SIZE(losses));
	tcase_add_test(tcase, a_change_that_alters_no_candidates_costs_no_pass);
	tcase_add_test(tcase, a_verdict_follows_its_group_after_old_texts_were_dropped);
	tcase_add_test(tcase, a_verdict_follows_the_members);
	tcase_add_test(tcase, a_member_that_becomes_a_candidate_gets_the_key_with_its_verdict);
	tcase_add_test(tcase, a_check_of_the_verdicts_opens_no_secret_and_loses_no_change);
	tcase_add_test(tcase, a_member_that_stops_leaves_a_boot_only_to_another_candidate);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
