/*
 * The mirror with a model of confluent, which drops a call without a word as the real one does.
 */
#include "config.h"
#include "bridge/mirror.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "tests/lib/suite.h"

#define OWN   "\"collective.manager\":{\"value\":\"mgt1\"}"
#define OTHER "\"collective.manager\":{\"value\":\"mgt2\"}"
#define IPMI  "\"console.method\":{\"value\":\"ipmi\"}"
/* The model refuses a call with this attribute. */
#define POISON "custom.poison"

static struct mirror *m;
static json *confluent;
static usec_t now;
static int64_t revision;
static unsigned calls, drop;

static json *parse(const char *text)
{
	json *tree;

	ck_assert_msg(json_parse(text, strlen(text), &tree, NULL) == 0, "%s", text);
	return tree;
}

static json *member_of(const json *object, const char *name)
{
	return (json *)(uintptr_t)json_get(object, name);
}

static void model_set(json *area, const char *name, const json *attributes)
{
	json *entry = json_get(area, name) ? member_of(area, name)
					   : json_set(area, name, json_new_object());
	const json *at;

	json_foreach(at, attributes)
	{
		json_remove(entry, json_name(at));
		json_set(entry, json_name(at), json_clone(at));
	}
}

static bool model_takes(const json *entries)
{
	const json *entry, *group;

	json_foreach(entry, entries)
	{
		if (json_get(entry, POISON))
			return false;
		json_foreach(group, json_get(entry, "groups"))
		{
			if (!json_get(json_get(confluent, "nodegroups"), json_text(group)))
				return false;
		}
	}
	return true;
}

static void model_call(const json *call)
{
	const char *function = message_text(call, "function");
	const json *first = json_next(json_first(json_get(call, "args"))), *at, *name;
	const json *second = first ? json_next(first) : NULL;
	json *area = member_of(confluent, strstr(function, "usergroup") ? "usergroups"
					  : strstr(function, "user")	? "users"
					  : strstr(function, "group")	? "nodegroups"
									: "nodes");

	if (strstr(function, "member"))
		return;
	if (json_text(first) && strstr(function, "del_"))
		json_remove(area, json_text(first));
	else if (json_text(first))
		model_set(area, json_text(first), json_is_object(second) ? second : NULL);
	json_foreach(at, strstr(function, "set_") && !model_takes(first) ? NULL : first)
	{
		if (strstr(function, "set_"))
			model_set(area, json_name(at), at);
		if (strstr(function, "del_"))
			json_remove(area, json_text(at));
		json_foreach(name, strstr(function, "clear_") ? second : NULL)
			json_remove(member_of(area, json_text(at)), json_text(name));
	}
}

static bool model_probe(const char *probe)
{
	const char *of_node = text_after(probe, "/noderange/health");
	const char *path = of_node ? of_node : probe;
	CLEANUP(json_freep) json *frames = json_new_array();
	const char *tail = strstr(path, "/attributes/");
	CLEANUP(freep)
	char *where = xstrndup(path + 1, tail ? (size_t)(tail - path - 1) : strlen(path));
	const json *entry = json_at(confluent, where), *at;

	json_foreach(at, entry)
		json_set(json_add(frames, json_new_object()), json_name(at), json_clone(at));
	return mirror_probe_passes(m, entry, frames);
}

static bool step(void)
{
	CLEANUP(json_freep) json *call = mirror_next(m, now);

	if (!call)
		return false;
	calls++;
	if (drop)
		drop--;
	else
		model_call(call);
	mirror_done(m, !mirror_probe(m) || model_probe(mirror_probe(m)));
	return true;
}

static void settle(void)
{
	for (calls = 0; step();)
		ck_assert_uint_lt(calls, 10000);
}

static void put(enum mirror_area area, const char *name, const char *entry)
{
	ck_assert_int_eq(mirror_put(m, area, name, entry, now), 0);
	mirror_complete(m, ++revision);
}

static void put_nodes(unsigned n, const char *entry)
{
	for (unsigned i = 0; i < n; i++) {
		CLEANUP(freep) char *name = xasprintf("n%u", i);

		put(MIRROR_NODES, name, entry);
	}
}

static void load(bool empty)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(1 << 24);

	ck_assert_int_eq(mirror_load(m, empty, &b), 0);
	json_free(confluent);
	confluent = parse(b.data);
}

static const char *value(const char *node, const char *attribute)
{
	return message_text(
		json_get(json_get(json_get(confluent, "nodes"), node), attribute), "value");
}

static void setup(void)
{
	m = mirror_new("mgt1", "sha512$00", &(struct hash_key){1, 2});
	now = USEC_PER_SEC;
	revision = drop = 0;
	put(MIRROR_MEMBERS, "mgt1", "{}");
	put(MIRROR_MEMBERS, "mgt2", "{}");
	put(MIRROR_GROUPS, "everything", "{}");
	mirror_allow(m, true, true);
	load(false);
	settle();
}

static void teardown(void)
{
	mirror_free(m);
	json_free(TAKE(confluent));
}

START_TEST(a_load_serves_nobody_until_calls_allow_it)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI ",\"deployment.storage\":{\"value\":\"m2\"}}");
	put(MIRROR_USERS, "a b", "{\"role\":\"Operator\",\"webauthid\":\"x\"}");
	load(false);
	ck_assert_str_eq(value("n1", "console.method"), "");
	ck_assert_str_eq(value("n1", "collective.managercandidates"), "n1");
	ck_assert(message_flag(confluent, "nodes/n1/crypted.selfapikey/hashvalue"));
	ck_assert_ptr_null(value("n1", "deployment.storage"));
	ck_assert_ptr_null(json_at(confluent, "users/a b"));
	settle();
	ck_assert_str_eq(value("n1", "console.method"), "ipmi");
	ck_assert_ptr_null(value("n1", "collective.managercandidates"));
	ck_assert_ptr_null(json_at(confluent, "nodes/n1/crypted.selfapikey"));
	ck_assert_str_eq(value("n1", "deployment.storage"), "m2");
	ck_assert_str_eq(message_text(confluent, "users/a b/webauthid"), "x");
}
END_TEST

START_TEST(a_new_listing_sends_only_the_difference)
{
	put_nodes(50, "{" OWN "}");
	settle();
	mirror_begin(m, MIRROR_NODES);
	put_nodes(49, "{" OWN "}");
	mirror_end(m, MIRROR_NODES);
	settle();
	ck_assert_uint_eq(calls, 1);
	ck_assert_uint_eq(json_count(json_get(confluent, "nodes")), 49);
}
END_TEST

START_TEST(a_revision_is_applied_only_when_its_call_has_taken_effect)
{
	put(MIRROR_NODES, "n1", "{" OWN "}");
	drop = 1;
	ck_assert(step());
	ck_assert_int_lt(mirror_applied(m), revision);
	settle();
	ck_assert_int_eq(mirror_applied(m), revision);
	ck_assert_str_eq(value("n1", "collective.manager"), "mgt1");
	ck_assert(mirror_idle(m));
}
END_TEST

START_TEST(a_node_is_compared_again_only_if_it_changes_during_its_call)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	settle();
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI ",\"type\":{\"value\":\"server\"}}");
	json_free(mirror_next(m, now));
	if (_i == 1)
		put(MIRROR_NODES, "n1", "{" OTHER "}");
	if (_i == 2)
		mirror_allow(m, false, true);
	mirror_done(m, true);
	ck_assert_int_eq(mirror_idle(m), _i == 0);
}
END_TEST

START_TEST(a_node_that_is_refused_is_found_removed_and_named)
{
	size_t n;

	put_nodes(300, "{" OWN "}");
	settle();
	put_nodes(300, "{" OTHER "}");
	put(MIRROR_NODES, "n177", "{" OTHER ",\"" POISON "\":{\"value\":\"1\"}}");
	settle();
	ck_assert_uint_lt(calls, 60);
	ck_assert_str_eq(mirror_refused(m, &n), "n177");
	ck_assert_uint_eq(n, 1);
	ck_assert_ptr_null(json_at(confluent, "nodes/n177"));
	ck_assert_str_eq(value("n176", "collective.manager"), "mgt2");
	ck_assert_str_eq(value("n299", "collective.manager"), "mgt2");
	ck_assert_int_eq(mirror_applied(m), revision);
	put(MIRROR_NODES, "n177", "{" OTHER "}");
	settle();
	ck_assert_ptr_null(mirror_refused(m, &n));
	ck_assert_str_eq(value("n177", "collective.manager"), "mgt2");
}
END_TEST

START_TEST(a_gained_node_has_power_at_once_and_its_console_after_the_handover)
{
	CLEANUP(freep) char *console = NULL;

	put(MIRROR_NODES, "n1", "{" OTHER "," IPMI "}");
	settle();
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	settle();
	ck_assert_str_eq(value("n1", "collective.manager"), "mgt1");
	ck_assert_str_eq(value("n1", "console.method"), "");
	ck_assert_ptr_null(mirror_take_console(m));
	ck_assert_int_eq(mirror_wakeup(m), now + MIRROR_HANDOVER);
	now += MIRROR_HANDOVER;
	settle();
	ck_assert_str_eq(value("n1", "console.method"), "ipmi");
	console = mirror_take_console(m);
	ck_assert_str_eq(console, "n1");
	ck_assert_ptr_null(mirror_take_console(m));
}
END_TEST

START_TEST(without_consoles_only_own_nodes_lose_theirs)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	put(MIRROR_NODES, "n2", "{" OTHER "," IPMI "}");
	mirror_allow(m, false, true);
	settle();
	ck_assert_str_eq(value("n1", "console.method"), "");
	ck_assert_str_eq(value("n2", "console.method"), "ipmi");
	ck_assert_ptr_null(value("n1", "collective.managercandidates"));
}
END_TEST

START_TEST(only_a_node_that_an_own_one_refers_to_is_shown_as_own)
{
	put(MIRROR_NODES, "pdu1", "{" IPMI "}");
	put(MIRROR_NODES, "pdu2", "{}");
	put(MIRROR_NODES, "n1", "{" OWN ",\"power.a.pdu\":{\"value\":\"pdu1\"}}");
	put(MIRROR_NODES, "n2", "{" OTHER ",\"power.a.pdu\":{\"value\":\"pdu2\"}}");
	settle();
	ck_assert_str_eq(value("pdu1", "collective.manager"), "mgt1");
	ck_assert_str_eq(value("pdu1", "console.method"), "");
	ck_assert_ptr_null(value("pdu2", "collective.manager"));
}
END_TEST

START_TEST(the_view_fits_the_version)
{
	put(MIRROR_NODES, "n1",
		"{\"net.a.mtu\":{\"value\":\"9000\"},\"info.note\":{\"value\":\"x\"},\"custom.a\":{"
		"\"value\":\"y\"}}");
	mirror_adapt(m, parse("{\"net.mtu\":null}"), true);
	settle();
	ck_assert_str_eq(value("n1", "net.a.mtu"), "9000");
	ck_assert_str_eq(value("n1", "custom.a"), "y");
	ck_assert_ptr_null(value("n1", "info.note"));
	ck_assert(mirror_is_placeholder(m, "mgt2"));
	put(MIRROR_MEMBERS, "mgt2", NULL);
	settle();
	ck_assert_ptr_null(json_at(confluent, "nodes/mgt2"));
}
END_TEST

START_TEST(a_change_does_not_wait_for_the_calls_after_a_load)
{
	put_nodes(3 * MIRROR_CALL_MAX, "{" OTHER "}");
	load(false);
	ck_assert(step());
	put(MIRROR_NODES, "n2999", "{" OTHER ",\"deployment.profile\":{\"value\":\"p\"}}");
	ck_assert_int_lt(mirror_applied(m), revision);
	for (int i = 0; i < 2; i++)
		ck_assert(step());
	ck_assert_str_eq(value("n2999", "deployment.profile"), "p");
	ck_assert(step());
	ck_assert_int_eq(mirror_applied(m), revision);
	ck_assert(!mirror_idle(m));
}
END_TEST

START_TEST(a_node_that_went_between_two_loads_is_deleted_by_a_call)
{
	CLEANUP(json_freep) json *call = NULL;

	mirror_inherit(m, "n1");
	load(false);
	call = mirror_next(m, now);
	ck_assert_str_eq(message_text(call, "function"), "_rpc_del_nodes");
	ck_assert_str_eq(mirror_probe(m), "/noderange/health/nodes/n1/attributes/current");
}
END_TEST

START_TEST(a_member_keeps_its_address)
{
	CLEANUP(json_freep) json *members = mirror_members(m);
	const char *address = message_text(members, "mgt2/address");

	ck_assert_str_eq(message_text(members, "mgt1/role"), "nonvoting");
	ck_assert_ptr_null(json_at(members, MIRROR_LEADER "/role"));
	ck_assert_str_eq(mirror_member_at(m, address), "mgt2");
	put(MIRROR_MEMBERS, "mgt2", NULL);
	settle();
	put(MIRROR_MEMBERS, "mgt3", "{}");
	ck_assert_ptr_null(mirror_member_at(m, address));
	ck_assert_ptr_null(mirror_member_at(m, MIRROR_LEADER_ADDRESS));
}
END_TEST

START_TEST(a_user_loses_an_attribute)
{
	put(MIRROR_USERS, "alice", "{\"role\":\"Operator\",\"cryptpass\":\"AA==!AA==\"}");
	settle();
	put(MIRROR_USERS, "alice", "{\"role\":\"Operator\"}");
	settle();
	ck_assert_ptr_nonnull(json_at(confluent, "users/alice"));
	ck_assert_ptr_null(json_at(confluent, "users/alice/cryptpass"));
	ck_assert_int_eq(mirror_put(m, MIRROR_USERS, "bob", "[]", now), -EINVAL);
}
END_TEST

/* Changes, calls, dropped calls and loads in any order end with what the agent has said last. */
START_TEST(random_histories_converge)
{
	char *wanted[12] = {0}, name[8];
	const struct hash_key seed = {(uint64_t)_i, 0};

	for (unsigned round = 0; round < 400; round++) {
		unsigned r = (unsigned)hash_bytes(&seed, &round, sizeof(round)),
			 node = r / 16 % ARRAY_SIZE(wanted);

		snprintf(name, sizeof(name), "n%u", node);
		if (r % 16 < 6) {
			free(wanted[node]);
			wanted[node] = r % 16 == 0
					       ? NULL
					       : xasprintf("{%s," IPMI
							   ",\"custom.k%u\":{\"value\":\"%u\"}}",
							 r & 256 ? OWN : OTHER, r % 3, round);
			put(MIRROR_NODES, name, wanted[node]);
		} else if (r % 16 == 6) {
			mirror_allow(m, r & 256, r & 512);
		} else if (r % 16 == 7 && r % 5 == 0) {
			load(r & 256);
		} else {
			drop = round % 50 == 0;
			now += MIRROR_HANDOVER / 4;
			step();
		}
	}
	drop = 0;
	now += MIRROR_HANDOVER;
	mirror_allow(m, true, true);
	settle();
	for (unsigned node = 0; node < ARRAY_SIZE(wanted); node++) {
		CLEANUP(json_freep) json *entry = wanted[node] ? parse(wanted[node]) : NULL;
		json *has;

		snprintf(name, sizeof(name), "n%u", node);
		has = member_of(json_get(confluent, "nodes"), name);
		json_remove(has, MIRROR_MARK);
		ck_assert_msg(entry ? json_equal(has, entry) : !has, "%s", name);
		free(wanted[node]);
	}
	ck_assert_int_eq(mirror_applied(m), revision);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: the mirror");
	TCase *tcase = tcase_create("mirror");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_load_serves_nobody_until_calls_allow_it);
	tcase_add_test(tcase, a_new_listing_sends_only_the_difference);
	tcase_add_test(tcase, a_revision_is_applied_only_when_its_call_has_taken_effect);
	tcase_add_loop_test(
		tcase, a_node_is_compared_again_only_if_it_changes_during_its_call, 0, 3);
	tcase_add_test(tcase, a_node_that_is_refused_is_found_removed_and_named);
	tcase_add_test(tcase, a_gained_node_has_power_at_once_and_its_console_after_the_handover);
	tcase_add_test(tcase, without_consoles_only_own_nodes_lose_theirs);
	tcase_add_test(tcase, only_a_node_that_an_own_one_refers_to_is_shown_as_own);
	tcase_add_test(tcase, the_view_fits_the_version);
	tcase_add_test(tcase, a_change_does_not_wait_for_the_calls_after_a_load);
	tcase_add_test(tcase, a_node_that_went_between_two_loads_is_deleted_by_a_call);
	tcase_add_test(tcase, a_member_keeps_its_address);
	tcase_add_test(tcase, a_user_loses_an_attribute);
	tcase_add_loop_test(tcase, random_histories_converge, 0, 80 / SUITE_STEP);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
