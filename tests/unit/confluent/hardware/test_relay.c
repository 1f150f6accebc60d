#include "config.h"

#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "hardware/program.h"
#include "io/descriptors.h"
#include "tests/unit/confluent/hardware/relay_fixture.h"

#define STATE(value) "{\"state\":{\"value\":\"" value "\"}}"

/* The next frame begins so. */
static void expect_start(struct client *c, const char *start)
{
	CLEANUP(freep) char *frame = client_receive(c);

	ck_assert_msg(text_starts(frame, start), "%s\ninstead of\n%s", frame, start);
}

START_TEST(a_request_is_split_by_manager_and_has_one_end)
{
	struct client *there;

	client_send(&rig.client, GET("/noderange/n1-n3,n5/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n[1:2]/power/state"));
	expect_start(&rig.client,
		"{\"databynode\":{\"n5\":{\"errorcode\":503,\"error\":\"no member manages "
		"this node: choose one with nodeattrib n5 collective.manager=");
	expect_start(&rig.client,
		"{\"databynode\":{\"n3\":{\"errorcode\":503,\"error\":\"Collective member "
		"mgt2 is unreachable (");
	client_send(there, "{\"databynode\":{\"n2\":" STATE("on") "}}");
	client_expect(&rig.client, "{\"databynode\":{\"n2\":" STATE("on") "}}");
	client_send(there, DONE);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(a_program_that_lacks_a_node_is_an_error_for_each_node_of_its_part)
{
	struct client *there;

	client_send(&rig.client, GET("/noderange/n1-n2/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n[1:2]/power/state"));
	client_send(there,
		"{\"errorcode\":404,\"error\":\"Target not found - Invalid Noderange: n1 not a "
		"recognized node, group, or alias\"}");
	client_send(there, DONE);
	expect_start(&rig.client,
		"{\"databynode\":{\"n1\":{\"errorcode\":503,\"error\":\"mgt1: Target not found");
	expect_start(&rig.client,
		"{\"databynode\":{\"n2\":{\"errorcode\":503,\"error\":\"mgt1: Target not found");
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(errors_with_one_code_are_one_only_if_they_have_the_same_words)
{
	static const char *const errors[] = {
		"{\"errorcode\":400,\"error\":\"Bad Request - valid are on,off\"}",
		"{\"errorcode\":400,\"error\":\"Bad Request - valid are off,on\"}",
		"{\"errorcode\":400,\"error\":\"Bad Request - valid are on,boot\"}",
		"{\"errorcode\":500,\"error\":\"Bad Request - valid are on,boot\"}"};
	struct client *there;

	client_send(&rig.client, GET("/noderange/n1-n3/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n[1:2]/power/state"));
	expect_start(&rig.client, "{\"databynode\":{\"n3\":{\"errorcode\":503,");
	for (size_t i = 0; i < ARRAY_SIZE(errors); i++)
		client_send(there, errors[i]);
	client_send(there, DONE);
	expect_start(&rig.client, "{\"databynode\":{\"n1\":{\"errorcode\":400,");
	expect_start(&rig.client, "{\"databynode\":{\"n2\":{\"errorcode\":400,");
	client_expect(&rig.client, errors[0]);
	client_expect(&rig.client, errors[2]);
	client_expect(&rig.client, errors[3]);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(a_request_that_all_programs_reject_has_one_error)
{
	static const char error[] = "{\"errorcode\":400,\"error\":\"Bad Request\"}";
	struct client *there;

	client_send(&rig.client, GET("/noderange/n1-n2/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n[1:2]/power/state"));
	client_send(there, error);
	client_send(there, DONE);
	client_expect(&rig.client, error);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(an_error_without_a_node_is_given_to_the_nodes_without_an_answer)
{
	static const char request[] =
		ASK("create", "/noderange/n[1:2]/media/uploads/", "{\"filename\":\"/x\"}");
	static const char created[] = "{\"created\":\"nodes/n1/media/uploads/1\"}";
	static const char error[] = "{\"errorcode\":403,\"error\":\"no\"}";
	struct client *there;

	client_send(&rig.client, request);
	there = fake_program_accept();
	free(client_receive(there));
	client_send(there, error);
	client_send(there, created);
	client_send(there, DONE);
	client_expect(&rig.client, created);
	client_expect(&rig.client, NODE("n2", "\"errorcode\":403,\"error\":\"mgt1: no\""));
	client_expect(&rig.client, error);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(the_next_request_uses_the_same_connection)
{
	struct client *there;

	for (int i = 0; i < 3; i++) {
		client_send(&rig.client, GET("/nodes/n1/power/state"));
		if (i == 0)
			there = fake_program_accept();
		client_expect(there, GET("/nodes/n1/power/state"));
		client_send(there, STATE("on"));
		client_send(there, DONE);
		client_expect(&rig.client, STATE("on"));
		client_expect(&rig.client, DONE);
	}
	ck_assert_int_eq(program_side.n, 1);
}
END_TEST

/* Asks once, so that the connection is kept, then once more, and ends the connection instead of answering. */
static void lose_kept_connection(const char *request)
{
	struct client *there;

	client_send(&rig.client, GET("/nodes/n1/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/nodes/n1/power/state"));
	client_send(there, DONE);
	client_expect(&rig.client, DONE);
	client_send(&rig.client, request);
	client_expect(there, request);
	shutdown(there->fd, SHUT_RDWR);
}

START_TEST(a_retrieve_is_sent_again_if_the_kept_connection_was_dead)
{
	struct client *there;

	lose_kept_connection(GET("/nodes/n2/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/nodes/n2/power/state"));
	client_send(there, STATE("off"));
	client_send(there, DONE);
	client_expect(&rig.client, STATE("off"));
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(a_change_is_never_sent_twice)
{
	lose_kept_connection(ASK("update", "/nodes/n2/power/state", "{\"state\":\"off\"}"));
	expect_start(&rig.client,
		"{\"errorcode\":503,\"error\":\"mgt1: the program for hardware has ended");
	client_expect(&rig.client, DONE);
	loop_turns(api.loop, 20);
	ck_assert_int_eq(program_side.n, 1);
}
END_TEST

/* Passes an open file as confluent's commands do. */
static void pass_file(struct client *c, const char *announcement)
{
	CLEANUP(descriptors_queue_done) struct descriptors_queue queue = {.n = 0};
	size_t len = strlen(announcement);
	const unsigned char header[] = {FRAME_FD, 0, 0, (unsigned char)len};
	int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);

	client_send_bytes(c, header, sizeof(header));
	ck_assert_int_eq(descriptors_queue_add(&queue, fd, 0, len), 0);
	ck_assert_int_eq(descriptors_queue_send(&queue, c->fd, announcement, len, 0), (ssize_t)len);
	close(fd);
}

START_TEST(a_passed_file_goes_to_the_program_before_the_request_that_names_it)
{
	static const char announcement[] = "{\"filename\":\"/srv/fw.bin\",\"mode\":\"rb\"}";
	static const char update[] = ASK("create", "/nodes/n1/inventory/firmware/updates/active",
		"{\"filename\":\"/srv/fw.bin\"}");
	struct client *there;

	pass_file(&rig.client, announcement);
	client_send(&rig.client, GET("/nodes/n1/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/nodes/n1/power/state"));
	client_send(there, DONE);
	client_expect(&rig.client, DONE);
	client_send(&rig.client, update);
	client_expect(there, announcement);
	client_expect(there, update);
}
END_TEST

START_TEST(a_client_that_goes_away_ends_its_connections)
{
	struct client other, *there;

	client_connect(&other, api.loop, api.path);
	client_expect_greeting(&other, true);
	client_send(&other, GET("/nodes/n1/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/nodes/n1/power/state"));
	client_close(&other);
	client_expect_closed(there);
}
END_TEST

START_TEST(open_requests_are_answered_when_this_server_leaves_the_collective)
{
	struct client *there;

	client_send(&rig.client, GET("/noderange/n1-n2/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n[1:2]/power/state"));
	client_send(there, "{\"databynode\":{\"n1\":" STATE("on") "}}");
	client_expect(&rig.client, "{\"databynode\":{\"n1\":" STATE("on") "}}");
	relay_stop();
	expect_start(&rig.client, "{\"databynode\":{\"n2\":{\"errorcode\":503,");
	client_expect(&rig.client, DONE);
	client_expect_closed(there);
}
END_TEST

START_TEST(members_of_the_read_group_may_read_states_only)
{
	static const char *const refused[] = {
		ASK("update", "/nodes/n1/power/state", "{\"state\":\"off\"}"),
		BARE("start", "/nodes/n1/console/session"),
		GET("/nodes/n1/configuration/management_controller/users/all"),
		GET("/nodes/n1/console/license"),
		GET("/nodes/n1/unheard/of"),
		GET("/discovery/"),
		ASK("retrieve", "/nodes/n1/inventory/hardware/all/all",
			"{\"filename\":\"/etc/shadow\"}"),
	};
	struct client reader, *there;

	api.access = API_READ;
	client_connect(&reader, api.loop, api.path);
	client_expect_greeting(&reader, true);
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		client_send(&reader, refused[i]);
		expect_start(&reader, "{\"errorcode\":403,");
		client_expect(&reader, DONE);
	}
	client_send(&reader, GET("/nodes/n1/sensors/hardware/all/all"));
	there = fake_program_accept();
	client_expect(there, GET("/nodes/n1/sensors/hardware/all/all"));
	client_send(there, "{\"sensors\":[]}");
	client_expect(&reader, "{\"sensors\":[]}");
	client_close(&reader);
}
END_TEST

START_TEST(what_is_about_no_node_goes_to_this_members_program)
{
	struct client *there;

	client_send(&rig.client, GET("/networking/neighbors/by-switch/"));
	there = fake_program_accept();
	client_expect(there, GET("/networking/neighbors/by-switch/"));
	client_send(there, DONE);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(listings_have_what_the_programs_offer)
{
	static const struct {
		const char *request, *item;
	} expected[] = {
		{GET("/"), ITEM("networking/")},
		{GET("/nodes/n1/"), ITEM("power/")},
		{GET("/noderange/n1-n3/"), ITEM("identify")},
	};

	for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
		bool found = false, done = false;

		client_send(&rig.client, expected[i].request);
		while (!done) {
			CLEANUP(freep) char *frame = client_receive(&rig.client);

			found |= text_eq(frame, expected[i].item);
			done = text_eq(frame, DONE);
		}
		ck_assert_msg(found, "%s has no %s", expected[i].request, expected[i].item);
	}
}
END_TEST

#define NOT_FOLLOWING                                                                              \
	" needs a confluent that follows collectived, and the one on this server does not: "       \
	"repeat 'collective hardware enable' here"

START_TEST(a_member_that_feeds_says_what_it_can_not_do)
{
	static const struct conversation conversations[] = {
		{ASK("update", "/noderange/n1-n2/deployment/remote_config/run",
			 "{\"category\":\"post.d\"}"),
			{REFUSED("501", "OS deployment" NOT_FOLLOWING)}},
		{GET("/deployment/profiles/"), {REFUSED("501", "OS deployment" NOT_FOLLOWING)}},
		{ASK("update", "/discovery/by-mac/52-54-00-00-00-01", "{\"node\":\"n9\"}"),
			{REFUSED("501", "assigning discovered devices" NOT_FOLLOWING)}},
		{GET("/nodes/n1/deployment/"), {ITEM("lock")}},
		{GET("/noderange/n1,n3/layout"),
			{"{\"databynode\":{\"n1\":{\"errorcode\":501,",
				"{\"databynode\":{\"n3\":{\"errorcode\":501,"}},
		/* these are the agent's own */
		{GET("/nodes/n1/attributes/nosuch"),
			{REFUSED("404", "Target not found - Invalid element requested")}},
	};

	fake_talk(&rig.client, conversations, ARRAY_SIZE(conversations));
	ck_assert_int_eq(program_side.n, 0);
}
END_TEST

#define BOOT ASK("update", "/nodes/n1/boot/nextdevice", "{\"nextdevice\":\"network\"}")

/* As nodedeploy does before it boots the node. */
static void order_deployment(void)
{
	bool done = false;

	client_send(&rig.client, ASK("update", "/nodes/n1/attributes/current",
					 "{\"deployment.pendingprofile\":\"alma9\"}"));
	while (!done) {
		CLEANUP(freep) char *frame = client_receive(&rig.client);

		ck_assert_msg(!strstr(frame, "errorcode"), "%s", frame);
		done = text_eq(frame, DONE);
	}
}

START_TEST(a_member_that_feeds_boots_no_node_for_nodedeploy)
{
	struct client other;

	order_deployment();
	client_send(&rig.client, BOOT);
	expect_start(&rig.client, "{\"errorcode\":501,\"error\":\"OS deployment" NOT_FOLLOWING);
	client_expect(&rig.client, DONE);
	client_connect(&other, api.loop, api.path);
	client_expect_greeting(&other, true);
	client_send(&other, BOOT);
	client_expect(fake_program_accept(), BOOT);
	client_close(&other);
}
END_TEST

/* n3 has another manager, n5 has none. */
START_TEST(deployment_and_discovery_go_to_the_confluent_of_this_member)
{
	static const char *const requests[] = {
		GET("/deployment/profiles/"),
		ASK("update", "/deployment/profiles/alma9", "{\"updateboot\":1}"),
		BARE("delete", "/deployment/importing/alma9"),
		ASK("update", "/discovery/by-mac/52-54-00-00-00-01", "{\"node\":\"n5\"}"),
		ASK("update", "/noderange/n[1,3,5]/deployment/remote_config/run",
			"{\"category\":\"post.d\"}"),
		GET("/nodes/n3/deployment/remote_config/active/n3"),
		ASK("update", "/nodes/n5/deployment/ident_image", "{\"ident_image\":\"create\"}"),
		GET("/noderange/n[1,3,5]/layout"),
		ASK("update", "/nodes/n1/console/ikvm", "{\"method\":\"wss\"}"),
		BOOT,
	};
	static const struct conversation listing = {GET("/nodes/n5/deployment/"),
		{ITEM("lock"), ITEM("ident_image"), ITEM("remote_config/")}};
	struct client *there = NULL;

	fake_talk(&rig.client, &listing, 1);
	order_deployment();
	for (size_t i = 0; i < ARRAY_SIZE(requests); i++) {
		client_send(&rig.client, requests[i]);
		if (!there)
			there = fake_program_accept();
		client_expect(there, requests[i]);
		client_send(there, DONE);
		client_expect(&rig.client, DONE);
	}
}
END_TEST

START_TEST(an_image_to_import_is_passed_as_a_descriptor)
{
	static const char announcement[] = "{\"filename\":\"/root/alma9.iso\",\"mode\":\"rb\"}";
	static const char create[] =
		ASK("create", "/deployment/importing/", "{\"filename\":\"/root/alma9.iso\"}");
	struct client *there;

	pass_file(&rig.client, announcement);
	client_send(&rig.client, create);
	there = fake_program_accept();
	client_expect(there, announcement);
	client_expect(there, create);
}
END_TEST

static const char *on_no_leader(void *arg UNUSED)
{
	return "the bridge does not answer";
}

START_TEST(a_confluent_without_a_leader_does_not_blame_the_quorum)
{
	struct client *there;

	program_observe(rig.program, &(struct program_observer){.no_leader = on_no_leader});
	client_send(&rig.client, GET("/noderange/n1/power/state"));
	there = fake_program_accept();
	client_expect(there, GET("/noderange/n1/power/state"));
	client_send(there, "{\"errorcode\":500,\"error\":\"Collective does not have quorum\"}");
	client_expect(&rig.client,
		NODE("n1", "\"errorcode\":503,\"error\":\"mgt1: the bridge does not answer\""));
	client_expect(&rig.client, DONE);
}
END_TEST

/* For n4. mgt1 manages n1, fed2 manages n2, mgt2 manages n3, and n5 has no manager. */
static const struct {
	const char *manager, *attribute, *value, *path, *member;
} routes[] = {
	{"", "power.pdu", "n1", "power/inlets/all", "mgt1"},
	{"mgt2", "power.pdu", "n1", "power/inlets/default", "mgt1"},
	{"offline", "power.a.pdu", "n3", "power/inlets/inlet_a", "mgt2"},
	{"offline", "power.a.pdu", "n3", "power/inlets/inlet_b", "mgt1"},
	{"fed1", "power.pdu", "n2", "power/inlets/all", "fed1"},
	{"fed1", "enclosure.manager", "n2", "power/reseat", "fed1"},
	{"fed1", "power.pdu", "n3", "power/inlets/all", "fed1"},
	{"mgt1", "power.pdu", "n2", "power/inlets/all", "mgt1"},
	{"mgt1", "power.pdu", "n3", "power/inlets/all", "mgt2"},
	{"mgt2", "power.pdu", "n5", "power/inlets/all", "mgt2"},
	{"offline", "power.pdu", "n1", "power/state", "offline"},
	{"offline", "enclosure.manager", "n3", "power/reseat", "mgt2"},
	{"offline", "power.pdu", "n1", "power/reseat", "offline"},
	{"offline", "hardwaremanagement.method", "proxmox", "power/state", "mgt1"},
	{"mgt2", "hardwaremanagement.method", "proxmox", "power/state", "mgt2"},
	{"offline", "hardwaremanagement.method", "geist", "power/outlets/1", "offline"},
	{"offline", "hardwaremanagement.method", "ipmi", "sensors/hardware", "mgt1"},
	{"", "hardwaremanagement.method", "ipmi", "shell/sessions", "mgt1"},
};

START_TEST(only_what_needs_the_nodes_manager_depends_on_it)
{
	CLEANUP(freep) char *key = xasprintf("nodes/n4/%s", routes[_i].attribute);
	CLEANUP(freep) char *request = xasprintf(GET("/nodes/n4/%s"), routes[_i].path);
	CLEANUP(freep)
	char *error = xasprintf(
		"{\"errorcode\":503,\"error\":\"Collective member %s is", routes[_i].member);

	fake_put("nodes/n4/collective.manager", routes[_i].manager);
	fake_put("nodes/n2/collective.manager", "fed2");
	fake_put("nodes/n4/enclosure.bay", "1");
	fake_put(key, routes[_i].value);
	client_send(&rig.client, request);
	if (text_eq(routes[_i].member, "mgt1"))
		client_expect(fake_program_accept(), request);
	else
		expect_start(&rig.client, error);
}
END_TEST

#define SILENT(inlet, place, advice)                                                               \
	"\"errorcode\":503,\"error\":\"" inlet ": no answer from outlet " place                    \
	", which may be on or off: " advice "\""
#define A_IS_OFF NODE("n4", "\"inlet_a\":\"off\"")

/* n4 has its supply a at outlet 1 of n1. The program answers only for that. */
static const struct {
	const char *manager, *pdu, *outlet, *added;
} second_supplies[] = {
	{"mgt1", "n2", "2", SILENT("b", "2 of n2", "check that mgt1 can log in to that PDU")},
	{"mgt1", "n5", "2", SILENT("b", "2 of n5", "check that mgt1 can log in to that PDU")},
	{"", "n5", "2",
		SILENT("b", "2 of n5",
			"no member manages that PDU: choose one with nodeattrib n5 "
			"collective.manager=MEMBER")},
	{"mgt1", "n3", "2",
		SILENT("b", "2 of n3",
			"its manager offline is not active; root can bypass it: collective on "
			"--here "
			"COMMAND")},
	{"mgt1", "typo", "2", SILENT("b", "2 of typo", "there is no such node")},
	{"mgt1", "n1", "2", SILENT("b", "2 of n1", "check that mgt1 can log in to that PDU")},
	{"mgt1", "n1", "1", "\"inlet_b\":\"off\""},
	{"mgt1", "", "", NULL},
};

static struct client *switch_off(size_t row, const char *path)
{
	CLEANUP(freep) char *request = xasprintf(ASK("update", "%s", "{\"state\":\"off\"}"), path);
	struct client *there;

	fake_put("nodes/n3/collective.manager", "offline");
	fake_put("nodes/n4/collective.manager", second_supplies[row].manager);
	fake_put("nodes/n4/power.a.pdu", "n1");
	fake_put("nodes/n4/power.a.outlet", "1");
	fake_put("nodes/n4/power.b.pdu", second_supplies[row].pdu);
	fake_put("nodes/n4/power.b.outlet", second_supplies[row].outlet);
	client_send(&rig.client, request);
	there = fake_program_accept();
	free(client_receive(there));
	return there;
}

START_TEST(each_outlet_has_a_state_or_an_error)
{
	struct client *there = switch_off((size_t)_i, "/noderange/n4/power/inlets/all");

	client_send(there, A_IS_OFF);
	client_send(there, DONE);
	client_expect(&rig.client, A_IS_OFF);
	if (second_supplies[_i].added) {
		CLEANUP(freep) char *added = xasprintf(NODE("n4", "%s"), second_supplies[_i].added);

		client_expect(&rig.client, added);
	}
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(an_outlet_has_its_error_without_a_noderange_too)
{
	struct client *there = switch_off(0, "/nodes/n4/power/inlets/all");

	client_send(there, "{\"inlet_a\":\"off\"}");
	client_send(there, DONE);
	client_expect(&rig.client, "{\"inlet_a\":\"off\"}");
	expect_start(
		&rig.client, "{\"errorcode\":503,\"error\":\"b: no answer from outlet 2 of n2");
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(only_the_inlet_that_was_asked_for_is_missed)
{
	struct client *there = switch_off(0, "/noderange/n4/power/inlets/inlet_a");

	client_send(there, A_IS_OFF);
	client_send(there, DONE);
	client_expect(&rig.client, A_IS_OFF);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(a_program_that_ends_between_two_outlets_is_an_error_of_the_second)
{
	struct client *there = switch_off(0, "/noderange/n1,n4/power/inlets/all");

	client_send(there, A_IS_OFF);
	client_expect(&rig.client, A_IS_OFF);
	shutdown(there->fd, SHUT_RDWR);
	expect_start(&rig.client, "{\"databynode\":{\"n1\":{\"errorcode\":503,\"error\":\"mgt1: ");
	expect_start(&rig.client, "{\"databynode\":{\"n4\":{\"errorcode\":503,\"error\":\"b: no ");
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(an_error_of_a_node_stands_for_its_outlets)
{
	struct client *there = switch_off(0, "/noderange/n4/power/inlets/all");

	shutdown(there->fd, SHUT_RDWR);
	expect_start(&rig.client, "{\"databynode\":{\"n4\":{\"errorcode\":503,\"error\":\"mgt1: ");
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(a_shell_needs_no_manager)
{
	const char *request = "{\"operation\":\"start\",\"path\":\"/nodes/n5/shell/sessions/a\"}";

	client_send(&rig.client, request);
	client_expect(fake_program_accept(), request);
}
END_TEST

static Suite *relay_suite(void)
{
	Suite *suite = suite_create("relay");
	TCase *tc = tcase_create("relay");

	tcase_add_checked_fixture(tc, relay_set_up, relay_tear_down);
	tcase_add_test(tc, a_request_is_split_by_manager_and_has_one_end);
	tcase_add_test(tc, a_program_that_lacks_a_node_is_an_error_for_each_node_of_its_part);
	tcase_add_test(tc, errors_with_one_code_are_one_only_if_they_have_the_same_words);
	tcase_add_test(tc, a_request_that_all_programs_reject_has_one_error);
	tcase_add_test(tc, an_error_without_a_node_is_given_to_the_nodes_without_an_answer);
	tcase_add_test(tc, the_next_request_uses_the_same_connection);
	tcase_add_test(tc, a_retrieve_is_sent_again_if_the_kept_connection_was_dead);
	tcase_add_test(tc, a_change_is_never_sent_twice);
	tcase_add_test(tc, a_passed_file_goes_to_the_program_before_the_request_that_names_it);
	tcase_add_test(tc, a_client_that_goes_away_ends_its_connections);
	tcase_add_test(tc, open_requests_are_answered_when_this_server_leaves_the_collective);
	tcase_add_test(tc, members_of_the_read_group_may_read_states_only);
	tcase_add_test(tc, what_is_about_no_node_goes_to_this_members_program);
	tcase_add_test(tc, listings_have_what_the_programs_offer);
	tcase_add_test(tc, a_member_that_feeds_says_what_it_can_not_do);
	tcase_add_test(tc, a_member_that_feeds_boots_no_node_for_nodedeploy);
	suite_add_tcase(suite, tc);
	tc = tcase_create("following");
	tcase_add_checked_fixture(tc, relay_set_up_following, relay_tear_down);
	tcase_add_test(tc, deployment_and_discovery_go_to_the_confluent_of_this_member);
	tcase_add_test(tc, a_confluent_without_a_leader_does_not_blame_the_quorum);
	tcase_add_loop_test(
		tc, only_what_needs_the_nodes_manager_depends_on_it, 0, ARRAY_SIZE(routes));
	tcase_add_loop_test(
		tc, each_outlet_has_a_state_or_an_error, 0, ARRAY_SIZE(second_supplies));
	tcase_add_test(tc, an_outlet_has_its_error_without_a_noderange_too);
	tcase_add_test(tc, only_the_inlet_that_was_asked_for_is_missed);
	tcase_add_test(tc, a_program_that_ends_between_two_outlets_is_an_error_of_the_second);
	tcase_add_test(tc, an_error_of_a_node_stands_for_its_outlets);
	tcase_add_test(tc, a_shell_needs_no_manager);
	tcase_add_test(tc, an_image_to_import_is_passed_as_a_descriptor);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(relay_suite)
