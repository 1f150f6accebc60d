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
#include "expression/attribute.h"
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
static void (*during_call)(void);

static json *parse(const char *text)
{
	json *tree = NULL;

	if (json_parse(text, strlen(text), &tree, NULL) < 0)
		ck_abort_msg("%s", text);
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

	json_foreach (at, attributes) {
		json_remove(entry, json_name(at));
		json_set(entry, json_name(at), json_clone(at));
	}
}

static bool model_takes(const json *area, const json *entries, const json *create)
{
	const json *entry, *group;
	bool flag;
	const bool creates = !json_as_bool(create, &flag) || flag;

	json_foreach (entry, entries) {
		if (json_get(entry, POISON) || (!creates && !json_get(area, json_name(entry))))
			return false;
		json_foreach (group, json_get(entry, "groups")) {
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
	json_foreach (
		at, strstr(function, "set_") && !model_takes(area, first, second) ? NULL : first) {
		if (strstr(function, "set_"))
			model_set(area, json_name(at), at);
		if (strstr(function, "del_"))
			json_remove(area, json_text(at));
		json_foreach (name, strstr(function, "clear_") ? second : NULL)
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

	json_foreach (at, entry)
		json_set(json_add(frames, json_new_object()), json_name(at), json_clone(at));
	return mirror_probe_passes(m, entry, frames);
}

static bool step(void)
{
	CLEANUP(json_freep) json *call = mirror_next(m, now);

	if (!call)
		return false;
	calls++;
	if (during_call)
		during_call();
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
	/* an assertion that holds costs Check a write, and this runs very often */
	if (mirror_put(m, area, name, entry, now) < 0)
		ck_abort_msg("%s", entry);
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
	during_call = NULL;
	put(MIRROR_MEMBERS, "mgt1", "{}");
	put(MIRROR_MEMBERS, "mgt2", "{}");
	put(MIRROR_GROUPS, "everything", "{}");
	mirror_allow(m, true, MIRROR_SERVES);
	load(false);
	settle();
}

static void teardown(void)
{
	mirror_free(m);
	json_free(TAKE(confluent));
}

static const char known_to_3_9[] =
	" collective.manager collective.managercandidates console.logging console.method "
	"crypted.grubpassword crypted.rootpassword crypted.selfapikey deployment.apiarmed "
	"deployment.encryptboot deployment.pendingprofile deployment.profile "
	"deployment.sealedapikey deployment.stagedprofile deployment.state deployment.state_detail "
	"deployment.useinsecureprotocols discovery.nodeconfig discovery.passwordrules "
	"discovery.policy dns.domain dns.servers enclosure.bay enclosure.extends enclosure.manager "
	"groups hardwaremanagement.manager hardwaremanagement.method hardwaremanagement.port "
	"hardwaremanagement.vlan id.model id.serial id.uuid info.note location.height "
	"location.rack location.room location.row location.u net.bootable net.connection_name "
	"net.hostname net.hwaddr net.interface_names net.ipv4_address net.ipv4_gateway "
	"net.ipv4_method net.ipv6_address net.ipv6_gateway net.ipv6_method net.switch "
	"net.switchport net.team_mode ntp.servers power.outlet power.pdu pubkeys.addpolicy "
	"pubkeys.ssh pubkeys.tls_hardwaremanager secret.hardwaremanagementpassword "
	"secret.hardwaremanagementuser secret.ipmikg secret.selfapiarmtoken secret.snmpcommunity "
	"ssh.trustnodes trusted.subnets type ";

START_TEST(a_load_has_what_the_oldest_confluent_knows_and_the_rest_follows)
{
	for (size_t i = 0; attribute_at(i); i++) {
		const char *name = attribute_at(i)->name;
		CLEANUP(freep) char *word = xasprintf(" %s ", name);
		CLEANUP(freep) char *entry = xasprintf("{\"%s\":{\"value\":\"1\"}}", name);

		/* These are patterns, or not sent as values of a node. */
		if (strchr(name, '*') || text_eq(name, "groups") || text_starts(name, "node") ||
			text_eq(name, "collective.preferredmanager"))
			continue;
		put(MIRROR_NODES, "n1", entry);
		load(false);
		ck_assert_msg(!json_get(json_at(confluent, "nodes/n1"), name) ==
				      !strstr(known_to_3_9, word),
			"%s", name);
		settle();
		ck_assert_pstr_eq(value("n1", name), "1");
	}
}
END_TEST

START_TEST(no_certificate_is_accepted_while_the_pinned_one_is_held_back)
{
	put(MIRROR_NODES, "n1", "{\"pubkeys.tls\":{\"value\":\"sha256$00\"}}");
	load(false);
	ck_assert_pstr_eq(value("n1", "pubkeys.addpolicy"), "manual");
	settle();
	ck_assert_ptr_null(value("n1", "pubkeys.addpolicy"));
}
END_TEST

START_TEST(a_load_serves_nobody_until_calls_allow_it)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI ",\"deployment.storage\":{\"value\":\"m2\"}}");
	put(MIRROR_USERS, "a b", "{\"role\":\"Operator\",\"webauthid\":\"x\"}");
	load(false);
	ck_assert_str_eq(value("n1", "console.method"), "");
	ck_assert_str_eq(value("n1", "collective.managercandidates"), "n1" MIRROR_UNSERVED_NOW);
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

START_TEST(only_a_confluent_that_encrypts_them_gets_the_secrets_of_users)
{
	put(MIRROR_USERS, "a",
		"{\"role\":\"Operator\",\"secret.apikey\":\"k\",\"webauthid\":\"x\"}");
	for (int encrypts = 0; encrypts <= 1; encrypts++) {
		load(false);
		mirror_withhold_secrets(m, !encrypts);
		settle();
		ck_assert_str_eq(message_text(confluent, "users/a/webauthid"), "x");
		ck_assert_pstr_eq(
			message_text(confluent, "users/a/secret.apikey"), encrypts ? "k" : NULL);
	}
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
	ck_assert_int_lt(mirror_progress(m).applied, revision);
	settle();
	ck_assert_int_eq(mirror_progress(m).applied, revision);
	ck_assert_str_eq(value("n1", "collective.manager"), "mgt1");
	ck_assert(mirror_progress(m).idle);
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
		mirror_allow(m, false, MIRROR_SERVES);
	mirror_done(m, true);
	ck_assert_int_eq(mirror_progress(m).idle, _i == 0);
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
	ck_assert_int_eq(mirror_progress(m).applied, revision);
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
	ck_assert_str_eq(value("n1", "console.method"), MIRROR_CLOSED);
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

static void gain_n1(void)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	during_call = NULL;
}

static void assert_n1_gets_a_session(void)
{
	CLEANUP(freep) char *console = NULL;

	now += MIRROR_HANDOVER;
	settle();
	console = mirror_take_console(m);
	ck_assert_pstr_eq(console, "n1");
}

START_TEST(a_node_that_moves_here_while_it_is_created_gets_its_console)
{
	settle();
	put(MIRROR_NODES, "n1", "{" OTHER "," IPMI "}");
	during_call = gain_n1;
	settle();
	assert_n1_gets_a_session();
}
END_TEST

START_TEST(a_gained_node_gets_a_console_that_is_set_up_later)
{
	static const char *const unlogged[] = {
		"{" OWN "}", "{" OWN "," IPMI ",\"console.logging\":{\"value\":\"none\"}}"};

	put(MIRROR_NODES, "n1", "{" OTHER "}");
	settle();
	put(MIRROR_NODES, "n1", unlogged[_i]);
	now += MIRROR_HANDOVER;
	settle();
	ck_assert_ptr_null(mirror_take_console(m));
	gain_n1();
	assert_n1_gets_a_session();
}
END_TEST

START_TEST(only_consoles_from_a_member_that_dropped_out_are_opened_again)
{
	CLEANUP(json_freep) json *call = NULL;
	const json *nodes;

	put_nodes(3, "{" OTHER "," IPMI "}");
	settle();
	put(MIRROR_NODES, "n0", "{" OWN "," IPMI "}");
	now += USEC_PER_SEC;
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	put(MIRROR_NODES, "new", "{" OWN "," IPMI "}");
	now += MIRROR_HANDOVER;
	settle();
	mirror_reopen(m, "mgt3", 0);
	ck_assert_int_eq(mirror_wakeup(m), USEC_NEVER);
	ck_assert(!step());
	mirror_reopen(m, "mgt2", now - MIRROR_HANDOVER);
	call = mirror_next(m, now);
	nodes = json_next(json_first(json_get(call, "args")));
	ck_assert_uint_eq(json_count(nodes), 1);
	ck_assert_str_eq(message_text(nodes, "n1/console.method/value"), "ipmi");
	mirror_done(m, true);
	ck_assert(!step());
}
END_TEST

static void take_over(int nodes, bool closes_first)
{
	mirror_adapt(m, NULL, closes_first);
	put_nodes(nodes, "{" OTHER "," IPMI "}");
	settle();
	put_nodes(nodes, "{" OWN "," IPMI "}");
	settle();
	now += MIRROR_HANDOVER;
	settle();
}

static void take_over_and_reopen(int nodes)
{
	take_over(nodes, true);
	mirror_reopen(m, "mgt2", 0);
}

static void inherit_consoles(int nodes)
{
	put_nodes(nodes, "{" OWN "," IPMI "}");
	mirror_inherit(m, "n1");
	load(false);
	mirror_adapt(m, NULL, true);
	settle();
}

static size_t open_consoles(void)
{
	const json *node;
	size_t n = 0;

	json_foreach (node, json_get(confluent, "nodes"))
		n += text_eq(message_text(node, "console.method/value"), "ipmi");
	return n;
}

/* Returns how many consoles have their method after the next step. */
static size_t after_pause(usec_t pause)
{
	ck_assert_int_eq(mirror_wakeup(m), now + pause);
	now += pause;
	settle();
	return open_consoles();
}

START_TEST(consoles_that_connect_again_are_closed_first_and_all_at_once)
{
	const int all = 3 * MIRROR_CALL_MAX;

	take_over_and_reopen(all);
	ck_assert(step());
	/* A slow confluent has the whole time for each logout. */
	now += 10 * MIRROR_LOGOUT;
	settle();
	ck_assert_uint_eq(open_consoles(), 0);
	ck_assert_uint_eq(after_pause(MIRROR_LOGOUT), all);
	ck_assert_int_eq(mirror_wakeup(m), USEC_NEVER);
}
END_TEST

START_TEST(consoles_without_a_session_here_open_at_once)
{
	take_over(100, true);
	ck_assert_uint_eq(open_consoles(), 100);
	mirror_allow(m, false, MIRROR_MUTE);
	settle();
	mirror_allow(m, true, MIRROR_SERVES);
	settle();
	ck_assert_uint_eq(open_consoles(), 100);
}
END_TEST

START_TEST(after_a_load_a_node_is_served_before_its_console_opens)
{
	put_nodes(1, "{" OWN "," IPMI ",\"crypted.selfapikey\":{\"hashvalue\":\"x\"}}");
	put(MIRROR_NODES, "other", "{" OWN ",\"console.method\":{\"value\":\"openbmc\"}}");
	load(false);
	mirror_adapt(m, NULL, true);
	settle();
	ck_assert_pstr_eq(message_text(confluent, "nodes/n0/crypted.selfapikey/hashvalue"), "x");
	ck_assert_str_eq(value("n0", "console.method"), MIRROR_CLOSED);
	ck_assert_str_eq(value("other", "console.method"), "openbmc");
	ck_assert_uint_eq(after_pause(MIRROR_LOGOUT), 1);
}
END_TEST

START_TEST(only_the_first_load_of_a_new_confluent_opens_its_consoles_at_once)
{
	mirror_ended(m);
	inherit_consoles(3);
	ck_assert_uint_eq(open_consoles(), 3);
	inherit_consoles(3);
	ck_assert_uint_eq(open_consoles(), 0);
}
END_TEST

START_TEST(a_gained_console_that_is_closed_first_still_gets_its_session)
{
	CLEANUP(freep) char *node = NULL;

	take_over_and_reopen(1);
	settle();
	ck_assert_uint_eq(after_pause(MIRROR_LOGOUT), 1);
	node = mirror_take_console(m);
	ck_assert_pstr_eq(node, "n0");
}
END_TEST

START_TEST(a_deferred_console_that_was_closed_stays_closed)
{
	inherit_consoles(3);
	mirror_allow(m, false, MIRROR_SERVES);
	settle();
	now += MIRROR_LOGOUT;
	settle();
	ck_assert_uint_eq(open_consoles(), 0);
}
END_TEST

START_TEST(a_node_that_has_moved_on_or_was_deleted_is_not_reopened)
{
	take_over_and_reopen(1);
	put(MIRROR_NODES, "n0", _i ? NULL : "{" OTHER "," IPMI "}");
	settle();
	ck_assert_int_eq(mirror_wakeup(m), USEC_NEVER);
	now += MIRROR_LOGOUT;
	ck_assert(!step());
}
END_TEST

START_TEST(an_armed_node_is_the_first_that_is_no_longer_served)
{
	put_nodes(10 * MIRROR_CALL_MAX, "{" OTHER "}");
	ck_assert(!mirror_has_armed(m));
	put(MIRROR_NODES, "n700", "{\"deployment.apiarmed\":{\"value\":\"once\"}}");
	settle();
	mirror_allow(m, true, MIRROR_MUTE);
	ck_assert(mirror_has_armed(m) && !mirror_progress(m).deploying_switched);
	ck_assert(step() && step());
	ck_assert(message_flag(confluent, "nodes/n700/crypted.selfapikey/hashvalue"));
	ck_assert(mirror_progress(m).deploying_switched && !mirror_progress(m).switched);
	put(MIRROR_NODES, "n700", NULL);
	ck_assert(!mirror_has_armed(m));
}
END_TEST

START_TEST(without_consoles_only_own_nodes_lose_theirs)
{
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	put(MIRROR_NODES, "n2", "{" OTHER "," IPMI "}");
	mirror_allow(m, false, MIRROR_SERVES);
	settle();
	ck_assert_str_eq(value("n1", "console.method"), MIRROR_CLOSED);
	ck_assert_str_eq(value("n2", "console.method"), "ipmi");
	ck_assert_ptr_null(value("n1", "collective.managercandidates"));
	ck_assert(mirror_has_method(m, "n1") && mirror_has_method(m, "n2"));
	put(MIRROR_NODES, "n2", "{" OTHER "}");
	ck_assert(!mirror_has_method(m, "n2") && !mirror_has_method(m, "unknown"));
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
	mirror_adapt(m, parse("{\"net.mtu\":null}"), false);
	settle();
	ck_assert_str_eq(value("n1", "net.a.mtu"), "9000");
	ck_assert_str_eq(value("n1", "custom.a"), "y");
	ck_assert_ptr_null(value("n1", "info.note"));
	ck_assert_ptr_null(json_at(confluent, "nodes/mgt2"));
}
END_TEST

START_TEST(a_change_does_not_wait_for_the_calls_after_a_load)
{
	put_nodes(3 * MIRROR_CALL_MAX, "{" OTHER "}");
	load(false);
	ck_assert(step());
	put(MIRROR_NODES, "n299", "{" OTHER ",\"deployment.profile\":{\"value\":\"p\"}}");
	ck_assert_int_lt(mirror_progress(m).applied, revision);
	for (int i = 0; i < 2; i++)
		ck_assert(step());
	ck_assert_str_eq(value("n299", "deployment.profile"), "p");
	ck_assert(step());
	ck_assert_int_eq(mirror_progress(m).applied, revision);
	ck_assert(!mirror_progress(m).idle);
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

/* Returns how many nodes the next call has. The model would take too long for a large site. */
static size_t next_call_size(bool applied)
{
	CLEANUP(json_freep) json *call = mirror_next(m, now);

	if (!call)
		return 0;
	mirror_done(m, applied);
	return json_count(json_next(json_first(json_get(call, "args"))));
}

static const struct {
	unsigned nodes;
	size_t in_a_call;
} rosters[] = {{500, 500}, {2400, 1024}};

START_TEST(only_calls_that_create_or_delete_nodes_are_large)
{
	const unsigned nodes = rosters[_i].nodes;

	put_nodes(nodes, "{" OTHER "}");
	ck_assert_uint_eq(next_call_size(false), rosters[_i].in_a_call);
	ck_assert_uint_eq(next_call_size(true), rosters[_i].in_a_call / 2);
	while (next_call_size(true) > 0)
		ck_assert_uint_lt(++calls, 10000);
	put(MIRROR_NODES, "first", "{" OTHER "}");
	put_nodes(nodes, "{" OTHER "," IPMI "}");
	ck_assert_uint_eq(next_call_size(true), MIRROR_CALL_MAX);
	put_nodes(nodes, NULL);
	ck_assert_uint_eq(next_call_size(true), rosters[_i].in_a_call);
}
END_TEST

START_TEST(calls_stay_short_while_a_node_is_deployed)
{
	put(MIRROR_NODES, "armed", "{" OTHER ",\"deployment.apiarmed\":{\"value\":\"once\"}}");
	settle();
	put_nodes(2400, "{" OTHER "}");
	ck_assert_uint_eq(next_call_size(true), MIRROR_CALL_MAX);
}
END_TEST

/* ---- under a loop of writes ---- */

#define BULK (4 * MIRROR_CALL_MAX)

static const char *bulk_tail; /* further attributes of the nodes */

static void put_bulk(void)
{
	CLEANUP(freep)
	char *entry = xasprintf("{" OTHER ",\"location.row\":{\"value\":\"%lld\"}%s}",
		(long long)revision, bulk_tail);

	put_nodes(BULK, entry);
}

/* From now on all of these nodes change during each call. */
static void begin_bulk(void)
{
	bulk_tail = "";
	put_bulk();
	put(MIRROR_NODES, "x", "{" OTHER "}");
	settle();
	put_bulk();
	during_call = put_bulk;
}

static void steps(unsigned n)
{
	while (n-- > 0)
		ck_assert(step());
}

static void await(const char *needs, int64_t ticket)
{
	CLEANUP(json_freep) json *names = parse(needs);

	mirror_await(m, names, ticket);
}

START_TEST(each_revision_is_applied_although_all_nodes_keep_changing)
{
	begin_bulk();
	for (int round = 0; round < 3; round++) {
		int64_t written = revision;

		steps(BULK / MIRROR_CALL_MAX);
		ck_assert_int_ge(mirror_progress(m).applied, written);
		ck_assert_int_lt(mirror_progress(m).applied, revision);
	}
}
END_TEST

START_TEST(an_attribute_is_cleared_although_another_one_keeps_changing)
{
	int64_t written;

	bulk_tail = ",\"deployment.apiarmed\":{\"value\":\"once\"}";
	put_bulk();
	settle();
	bulk_tail = "";
	put_bulk();
	written = revision;
	during_call = put_bulk;
	steps(3 * BULK / MIRROR_CALL_MAX);
	ck_assert_int_ge(mirror_progress(m).applied, written);
	ck_assert_ptr_null(value("n0", "deployment.apiarmed"));
	ck_assert_ptr_null(value("n511", "deployment.apiarmed"));
}
END_TEST

START_TEST(what_somebody_waits_for_is_in_the_next_call)
{
	begin_bulk();
	steps(1);
	if (_i == 0) {
		put(MIRROR_NODES, "x", "{" OWN "}");
	} else if (_i == 1) {
		put(MIRROR_USERS, "alice", "{\"role\":\"Operator\"}");
	} else {
		put(MIRROR_NODES, "x", "{" OTHER "," IPMI "}");
		if (_i == 2)
			mirror_hurry(m, "x");
		else
			await("[\"x\"]", 7);
	}
	steps(1);
	if (_i == 0)
		ck_assert_str_eq(value("x", "collective.manager"), "mgt1");
	else
		ck_assert_ptr_nonnull(
			json_at(confluent, _i == 1 ? "users/alice" : "nodes/x/console.method"));
}
END_TEST

START_TEST(awaited_nodes_share_a_call_ahead_of_urgent_ones)
{
	CLEANUP(json_freep) json *call = NULL;

	begin_bulk();
	put_nodes(BULK, "{" OWN ",\"location.row\":{\"value\":\"a\"}}");
	await("[\"n500\",\"gone\",7]", 7);
	await("[\"n400\"]", 8);
	ck_assert_int_eq(mirror_progress(m).awaited, 6);
	call = mirror_next(m, now);
	ck_assert_uint_eq(json_count(json_next(json_first(json_get(call, "args")))), 2);
	mirror_done(m, true);
	ck_assert_int_eq(mirror_progress(m).awaited, 8);
}
END_TEST

START_TEST(a_ticket_waits_for_a_change_that_came_during_the_call)
{
	put(MIRROR_NODES, "n1", "{" OWN "}");
	await("[\"n1\"]", 7);
	json_free(mirror_next(m, now));
	await("[\"n1\"]", 8);
	put(MIRROR_NODES, "n1", "{" OWN "," IPMI "}");
	await("[\"n1\"]", 9);
	mirror_done(m, _i);
	ck_assert_int_eq(mirror_progress(m).awaited, _i ? 8 : 6);
	ck_assert_int_eq(mirror_progress(m).applied, revision - (_i ? 1 : 2));
	json_free(mirror_next(m, now));
	mirror_done(m, true);
	ck_assert_int_eq(mirror_progress(m).awaited, 9);
}
END_TEST

START_TEST(an_awaited_user_passes_the_others)
{
	put(MIRROR_USERS, "alice", "{\"role\":\"Operator\"}");
	put(MIRROR_USERS, "bob", "{\"role\":\"Operator\",\"uid\":\"7\"}");
	await("[\"users/bob\"]", 7);
	steps(1);
	ck_assert_int_eq(mirror_progress(m).awaited, 6);
	steps(1);
	ck_assert_int_eq(mirror_progress(m).awaited, 7);
	ck_assert_ptr_null(json_at(confluent, "users/alice"));
}
END_TEST

static void put_awaited(void)
{
	CLEANUP(freep) char *entry = xasprintf("{\"location.row\":{\"value\":\"%u\"}}", calls);

	put(MIRROR_NODES, "x", entry);
	await("[\"x\"]", revision);
}

START_TEST(an_awaited_node_waits_only_for_its_own_groups)
{
	for (unsigned i = 0; i < 200; i++) {
		CLEANUP(freep) char *name = xasprintf("g%u", i);

		put(MIRROR_GROUPS, name, "{}");
	}
	put(MIRROR_NODES, "x", _i ? "{\"groups\":[\"g150\",\"g199\"]}" : "{" OWN "}");
	await("[\"x\"]", 7);
	steps(_i ? 3 : 1);
	ck_assert_int_eq(mirror_progress(m).awaited, 7);
	ck_assert_ptr_nonnull(json_at(confluent, "nodes/x"));
	/* the groups keep their share */
	put_awaited();
	during_call = put_awaited;
	steps(400);
	ck_assert_uint_eq(json_count(json_get(confluent, "nodegroups")), 201);
}
END_TEST

static void put_awaited_and_bulk(void)
{
	put_bulk();
	await("[\"n0\",\"n1\"]", revision);
	mirror_hurry(m, "n2");
}

START_TEST(every_queue_has_its_turn_while_somebody_always_waits)
{
	int64_t written;

	put(MIRROR_GROUPS, "g", "{}");
	put(MIRROR_NODES, "own", "{" OWN "," IPMI "}");
	put(MIRROR_NODES, "member", "{\"groups\":[\"g\"]}");
	begin_bulk();
	during_call = put_awaited_and_bulk;
	put(MIRROR_NODES, "member", "{\"groups\":[]}");
	put(MIRROR_GROUPS, "g", NULL);
	mirror_allow(m, false, MIRROR_SERVES);
	written = revision;
	ck_assert(!mirror_progress(m).switched);
	for (calls = 0; mirror_progress(m).applied < written; steps(1)) {
		ck_assert_uint_lt(calls, 100);
		if (json_first(json_at(confluent, "nodes/member/groups")))
			ck_assert_ptr_nonnull(json_at(confluent, "nodegroups/g"));
	}
	ck_assert_ptr_null(json_at(confluent, "nodegroups/g"));
	ck_assert_str_eq(value("own", "console.method"), MIRROR_CLOSED);
	ck_assert(mirror_progress(m).switched);
}
END_TEST

static void put_poison(void)
{
	CLEANUP(freep) char *entry = xasprintf("{\"" POISON "\":{\"value\":\"%u\"}}", calls);

	put(MIRROR_NODES, "n0", entry);
}

START_TEST(a_refused_node_that_keeps_changing_holds_up_nothing)
{
	int64_t written;

	put_poison();
	put(MIRROR_NODES, "n1", "{" OWN "}");
	written = revision;
	during_call = put_poison;
	steps(5);
	ck_assert_int_ge(mirror_progress(m).applied, written);
	ck_assert_str_eq(value("n1", "collective.manager"), "mgt1");
}
END_TEST

START_TEST(a_node_is_shown_as_own_only_while_an_own_one_refers_to_it)
{
	const char *const ends[] = {
		"{" OWN "}", "{" OTHER ",\"power.a.pdu\":{\"value\":\"pdu\"}}", NULL};

	put(MIRROR_NODES, "pdu", "{" IPMI "}");
	put_nodes(2, "{" OWN ",\"power.a.pdu\":{\"value\":\"pdu\"}}");
	put(MIRROR_NODES, "n0", ends[_i]);
	settle();
	ck_assert(mirror_is_borrowed(m, "pdu"));
	put(MIRROR_NODES, "n1", ends[_i]);
	settle();
	ck_assert(!mirror_is_borrowed(m, "pdu"));
	ck_assert_ptr_null(value("pdu", "collective.manager"));
	ck_assert_str_eq(value("pdu", "console.method"), "ipmi");
}
END_TEST

START_TEST(a_borrowed_node_never_has_a_console_here)
{
	CLEANUP(json_freep) json *names = parse("[\"n1\",\"n1\",\"own\",\"unknown\"]");

	put(MIRROR_NODES, "own", "{" OWN "," IPMI "}");
	put(MIRROR_NODES, "n1", _i ? "{" OTHER "," IPMI "}" : "{" IPMI "}");
	settle();
	mirror_borrow(m, names);
	ck_assert(!mirror_progress(m).borrowed);
	ck_assert(step());
	ck_assert(mirror_progress(m).borrowed);
	ck_assert_str_eq(value("n1", "collective.manager"), "mgt1");
	ck_assert_str_eq(value("n1", "console.method"), "");
	ck_assert_str_eq(value("own", "console.method"), "ipmi");
	mirror_borrow(m, NULL);
	while (step())
		ck_assert(!text_eq(value("n1", "collective.manager"), "mgt1"));
	ck_assert(text_eq(value("n1", "collective.manager"), _i ? "mgt2" : NULL));
	ck_assert_str_eq(value("n1", "console.method"), "ipmi");
}
END_TEST

static char *wanted[12];
static int64_t changed_at[ARRAY_SIZE(wanted)];
static struct hash_key seed;

static unsigned roll(void)
{
	seed.k1++;
	return (unsigned)hash_bytes(&seed, "", 0);
}

/* A change is awaited at once, with its revision as the ticket, or never. */
static void put_random(void)
{
	unsigned r = roll(), node = r / 16 % ARRAY_SIZE(wanted);
	CLEANUP(freep) char *name = xasprintf("n%u", node), *needs = xasprintf("[\"n%u\"]", node);

	free(wanted[node]);
	wanted[node] = r % 6 == 0 ? NULL
				  : xasprintf("{%s," IPMI ",\"custom.k%u\":{\"value\":\"%lld\"}}",
					    r & 256 ? OWN : OTHER, r % 5, (long long)revision);
	put(MIRROR_NODES, name, wanted[node]);
	changed_at[node] = r & 512 ? revision : -revision;
	if (r & 512)
		await(needs, revision);
}

/* Confluent has the last change of each node for which the mirror says so. */
static void check_progress(void)
{
	struct mirror_progress progress = mirror_progress(m);

	for (unsigned node = 0; node < ARRAY_SIZE(wanted); node++) {
		CLEANUP(freep) char *name = xasprintf("n%u", node);
		CLEANUP(json_freep) json *entry = wanted[node] ? parse(wanted[node]) : NULL;
		int64_t at = changed_at[node];

		if (llabs(at) > progress.applied && (at < 0 || at > progress.awaited))
			continue;
		for (char key[] = "custom.k0"; key[8] < '5'; key[8]++) {
			const char *has = value(name, key),
				   *wants = message_text(json_get(entry, key), "value");

			if (has != wants && !text_eq(has, wants))
				ck_abort_msg("%s: %s differs", name, key);
		}
	}
}

/* Changes, calls, dropped calls and loads in any order end with what the agent has said last. */
START_TEST(random_histories_converge)
{
	char name[8];

	seed = (struct hash_key){(uint64_t)_i, 0};
	memset(changed_at, 0, sizeof(changed_at));
	for (unsigned round = 0; round < 400; round++) {
		unsigned r = roll();

		if (r % 16 < 5) {
			put_random();
		} else if (r % 16 == 6) {
			mirror_allow(
				m, r & 256, (enum mirror_service)(r / 512 % (MIRROR_SERVES + 1)));
		} else if (r % 16 == 7 && r % 5 == 0) {
			load(r & 256);
			/* a load without nodes leaves them missing for a while */
			during_call = NULL;
			if (r & 256)
				settle();
		} else {
			drop = round % 50 == 0;
			now += MIRROR_HANDOVER / 4;
			during_call = r & 256 ? put_random : NULL;
			step();
			check_progress();
		}
	}
	drop = 0;
	during_call = NULL;
	now += MIRROR_HANDOVER;
	mirror_allow(m, true, MIRROR_SERVES);
	settle();
	for (unsigned node = 0; node < ARRAY_SIZE(wanted); node++) {
		CLEANUP(json_freep) json *entry = wanted[node] ? parse(wanted[node]) : NULL;
		json *has;

		snprintf(name, sizeof(name), "n%u", node);
		has = member_of(json_get(confluent, "nodes"), name);
		json_remove(has, MIRROR_MARK);
		ck_assert_msg(entry ? json_equal(has, entry) : !has, "%s", name);
		free(TAKE(wanted[node]));
	}
	ck_assert_int_eq(mirror_progress(m).applied, revision);
}
END_TEST

#define KEY "\"crypted.selfapikey\":{\"hashvalue\":\"$5$a$b\"}"

static const struct {
	const char *entry;
	bool answered;
} installers[] = {
	{"{" KEY "}", true},
	{"{" KEY ",\"deployment.apiarmed\":{\"value\":\"\"}}", true},
	{"{" KEY ",\"deployment.apiarmed\":{\"value\":\"continuous\"}}", true},
	{"{" KEY ",\"deployment.apiarmed\":{\"value\":\"once\"}}", false},
	{"{" KEY ",\"secret.selfapiarmtoken\":{\"value\":\"token\"}}", false},
	{"{}", false},
};

START_TEST(without_a_lease_only_a_node_that_keeps_its_key_is_answered)
{
	put(MIRROR_NODES, "n1", installers[_i].entry);
	mirror_allow(m, true, MIRROR_ANSWERS);
	settle();
	ck_assert_str_eq(value("n1", "collective.managercandidates"), "n1" MIRROR_UNSERVED_NOW);
	ck_assert(message_flag(confluent, "nodes/n1/crypted.selfapikey/hashvalue") !=
		  installers[_i].answered);
	mirror_allow(m, true, MIRROR_MUTE);
	settle();
	ck_assert(message_flag(confluent, "nodes/n1/crypted.selfapikey/hashvalue"));
}
END_TEST

START_TEST(a_node_that_confluent_has_as_pending_is_the_first_to_get_no_offer)
{
	const bool staged = _i;

	put_nodes(10 * MIRROR_CALL_MAX, "{" OTHER "}");
	put(MIRROR_NODES, "n700", "{\"deployment.pendingprofile\":{\"value\":\"el9\"}}");
	settle();
	if (staged)
		put(MIRROR_NODES, "n700", "{\"deployment.pendingprofile\":{\"value\":\"\"}}");
	mirror_allow(m, true, MIRROR_ANSWERS);
	ck_assert(!mirror_progress(m).deploying_switched);
	ck_assert(step() && step());
	ck_assert_str_eq(value("n700", "collective.managercandidates"), "n700" MIRROR_UNSERVED_NOW);
	ck_assert(mirror_progress(m).deploying_switched && !mirror_progress(m).switched);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: the mirror");
	TCase *tcase = tcase_create("mirror");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_load_serves_nobody_until_calls_allow_it);
	tcase_add_test(tcase, only_a_confluent_that_encrypts_them_gets_the_secrets_of_users);
	tcase_add_test(tcase, a_load_has_what_the_oldest_confluent_knows_and_the_rest_follows);
	tcase_add_test(tcase, no_certificate_is_accepted_while_the_pinned_one_is_held_back);
	tcase_add_test(tcase, a_new_listing_sends_only_the_difference);
	tcase_add_test(tcase, a_revision_is_applied_only_when_its_call_has_taken_effect);
	tcase_add_loop_test(
		tcase, a_node_is_compared_again_only_if_it_changes_during_its_call, 0, 3);
	tcase_add_test(tcase, a_node_that_is_refused_is_found_removed_and_named);
	tcase_add_test(tcase, a_gained_node_has_power_at_once_and_its_console_after_the_handover);
	tcase_add_test(tcase, a_node_that_moves_here_while_it_is_created_gets_its_console);
	tcase_add_loop_test(tcase, a_gained_node_gets_a_console_that_is_set_up_later, 0, 2);
	tcase_add_test(tcase, only_consoles_from_a_member_that_dropped_out_are_opened_again);
	tcase_add_test(tcase, consoles_that_connect_again_are_closed_first_and_all_at_once);
	tcase_add_test(tcase, consoles_without_a_session_here_open_at_once);
	tcase_add_test(tcase, after_a_load_a_node_is_served_before_its_console_opens);
	tcase_add_test(tcase, only_the_first_load_of_a_new_confluent_opens_its_consoles_at_once);
	tcase_add_test(tcase, a_gained_console_that_is_closed_first_still_gets_its_session);
	tcase_add_test(tcase, a_deferred_console_that_was_closed_stays_closed);
	tcase_add_loop_test(tcase, a_node_that_has_moved_on_or_was_deleted_is_not_reopened, 0, 2);
	tcase_add_test(tcase, an_armed_node_is_the_first_that_is_no_longer_served);
	tcase_add_test(tcase, without_consoles_only_own_nodes_lose_theirs);
	tcase_add_test(tcase, only_a_node_that_an_own_one_refers_to_is_shown_as_own);
	tcase_add_test(tcase, the_view_fits_the_version);
	tcase_add_test(tcase, a_change_does_not_wait_for_the_calls_after_a_load);
	tcase_add_test(tcase, a_node_that_went_between_two_loads_is_deleted_by_a_call);
	tcase_add_loop_test(
		tcase, only_calls_that_create_or_delete_nodes_are_large, 0, ARRAY_SIZE(rosters));
	tcase_add_test(tcase, calls_stay_short_while_a_node_is_deployed);
	tcase_add_test(tcase, a_member_keeps_its_address);
	tcase_add_test(tcase, a_user_loses_an_attribute);
	tcase_add_test(tcase, each_revision_is_applied_although_all_nodes_keep_changing);
	tcase_add_test(tcase, an_attribute_is_cleared_although_another_one_keeps_changing);
	tcase_add_loop_test(tcase, what_somebody_waits_for_is_in_the_next_call, 0, 4);
	tcase_add_test(tcase, awaited_nodes_share_a_call_ahead_of_urgent_ones);
	tcase_add_loop_test(tcase, a_ticket_waits_for_a_change_that_came_during_the_call, 0, 2);
	tcase_add_test(tcase, an_awaited_user_passes_the_others);
	tcase_add_loop_test(tcase, an_awaited_node_waits_only_for_its_own_groups, 0, 2);
	tcase_add_test(tcase, every_queue_has_its_turn_while_somebody_always_waits);
	tcase_add_test(tcase, a_refused_node_that_keeps_changing_holds_up_nothing);
	tcase_add_loop_test(tcase, a_node_is_shown_as_own_only_while_an_own_one_refers_to_it, 0, 3);
	tcase_add_loop_test(tcase, a_borrowed_node_never_has_a_console_here, 0, 2);
	tcase_add_loop_test(tcase, random_histories_converge, 0, 80 / SUITE_STEP);
	tcase_add_loop_test(tcase, without_a_lease_only_a_node_that_keeps_its_key_is_answered, 0,
		ARRAY_SIZE(installers));
	tcase_add_loop_test(
		tcase, a_node_that_confluent_has_as_pending_is_the_first_to_get_no_offer, 0, 2);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
