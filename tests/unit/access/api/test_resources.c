/*
 * What is asked of nodes and groups, and answered.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/access/api/fake_database.h"
#include "write/admission.h"

START_TEST(collections_are_listed_in_natural_order)
{
	TALK({GET("/nodes/"), {ITEM("n1/"), ITEM("n2/"), ITEM("n3/"), ITEM("n4/"), ITEM("n5/")}},
		{GET("/noderange/n5,rack1,-n2/nodes/"),
			{ITEM("n1/"), ITEM("n3/"), ITEM("n4/"), ITEM("n5/")}},
		{GET("/noderange/dyn/nodes"), {ITEM("n1/"), ITEM("n2/")}},
		{GET("/nodegroups/"),
			{ITEM("dyn/"), ITEM("everything/"), ITEM("g2/"), ITEM("rack1/")}},
		{GET("/nodes/n1/attributes/"),
			{ITEM("rename"), ITEM("all"), ITEM("current"), ITEM("expression")}},
		{GET("/nodegroups/g2"), {ITEM("attributes/")}}, {GET("/noderange/"), {NULL}},
		{GET("/users/"), {NULL}}, {GET("/noderange/n1,-n1/nodes/"), {NULL}});
}
END_TEST

START_TEST(wrong_paths_are_refused)
{
	TALK({GET("/nosuch"), {REFUSED("404", "Target not found")}},
		{GET("/n/"), {REFUSED("404", "Target not found")}},
		{GET("/nodes/nosuch/attributes/all"),
			{REFUSED("404", "Target not found - Invalid Node: ['nodes', 'nosuch']")}},
		{GET("/nodes/n1/nosuch"),
			{REFUSED("404", "Target not found - Invalid element requested")}},
		{GET("/nodes/n1/attributes/all/a/b/c/d/e/f/g"),
			{REFUSED("404", "Target not found - Invalid element requested")}},
		{GET("/noderange/n1,nope/nodes/"), {"{\"errorcode\":404,\"error\":\"Target not "
						    "found - Invalid Noderange: nope "
						    "not a recognized node, group, or alias"}},
		{GET("/nodegroups/nosuch/attributes/current"),
			{REFUSED("404", "Target not found - Invalid nodegroup: nosuch not found")}},
		{BARE("update", "/nodes/"),
			{REFUSED("400", "Bad Request - operation 'update' is not possible here")}},
		{BARE("delete", "/noderange/"),
			{REFUSED("400", "Bad Request - operation 'delete' is not possible here")}});
}
END_TEST

START_TEST(attributes_are_listed_with_their_origin)
{
	struct client c;
	static const struct conversation conversations[] = {
		{GET("/noderange/n1,n5/attributes/current"),
			{NODE("n1", "\"groups\":[\"rack1\",\"everything\"]"),
				NODE("n1", "\"id.index\":{\"value\":1}"),
				NODE("n1", "\"info.note\":{\"expression\":\"N-{node}\",\"value\":"
					   "\"N-n1\"}"),
				NODE("n1", "\"location.room\":{\"value\":\"x\",\"inheritedfrom\":"
					   "\"rack1\"}"),
				NODE("n1", "\"secret.ipmikg\":{\"isset\":true}"),
				NODE("n5", "\"groups\":[\"everything\"]"),
				NODE("n5", "\"id.index\":{\"value\":5}")}},
		{GET("/nodes/n5/attributes/current"),
			{"{\"groups\":[\"everything\"]}", "{\"id.index\":{\"value\":5}}"}},
		{GET("/noderange/n1/nodes/n5/attributes/current"),
			{"{\"groups\":[\"everything\"]}", "{\"id.index\":{\"value\":5}}"}},
		{GET("/nodegroups/rack1/attributes/current"),
			{"{\"location.room\":{\"value\":\"x\"}}",
				"{\"nodes\":[\"n1\",\"n2\",\"n3\",\"n4\"]}"}},
		{GET("/nodegroups/dyn/attributes/current"),
			{"{\"noderange\":{\"value\":\"n1-n2\"}}"}},
		{ASK("retrieve", "/noderange/n5/attributes/all",
			 "{\"attributes\":[\"LOCATION.r*\",\"secret.ipmikg\"]}"),
			{NODE("n5", "\"location.rack\":{\"value\":null}"),
				NODE("n5", "\"location.room\":{\"value\":null}"),
				NODE("n5", "\"location.row\":{\"value\":null}"),
				NODE("n5", "\"secret.ipmikg\":{\"isset\":false}")}},
		{ASK("retrieve", "/noderange/n5/attributes/all", "{\"attributes\":[7]}"),
			{"{\"errorcode\":400"}},
	};

	fake_start(&c);
	fake_put("nodes/n1/info.note", "N-{node}");
	fake_put("nodes/n1/secret.ipmikg", "sealed:1:01234567:AAAA");
	fake_talk(&c, conversations, ARRAY_SIZE(conversations));
	fake_stop(&c);
}
END_TEST

START_TEST(all_names_every_known_attribute_once_in_order)
{
	CLEANUP(freep) char *last = xstrdup("");
	struct client c;
	size_t n = 0;

	fake_start(&c);
	client_send(&c, GET("/nodes/n1/attributes/all"));
	for (;;) {
		char *frame = client_receive(&c);

		if (text_eq(frame, DONE)) {
			free(frame);
			break;
		}
		ck_assert_msg(strcmp(last, frame) < 0, "%s before %s", last, frame);
		free(last);
		last = frame;
		n++;
	}
	ck_assert_uint_eq(n, 84);
	fake_stop(&c);
}
END_TEST

START_TEST(a_change_can_be_answered_with_what_was_changed)
{
	TALK({ASK("update", "/noderange/n1-n2/attributes/changed", "{\"console.method\":\"ipmi\"}"),
		     {NODE("n1", "\"console.method\":{\"value\":\"ipmi\"}"),
			     NODE("n2", "\"console.method\":{\"value\":\"ipmi\"}")}},
		{ASK("update", "/nodes/n1/attributes/changed", "{\"bmc\":\"{node}-bmc\"}"),
			{"{\"hardwaremanagement.manager\":{\"expression\":\"{node}-bmc\",\"value\":"
			 "\"n1-bmc\"}}"}},
		{ASK("update", "/noderange/n1/attributes/changed",
			 "{\"info.note\":{\"value\":\"{x}\"}}"),
			{NODE("n1", "\"info.note\":{\"value\":\"{x}\"}")}},
		{ASK("update", "/noderange/n5/attributes/changed",
			 "{\"groups\":{\"prepend\":\"g2\"}}"),
			{NODE("n5", "\"groups\":[\"g2\",\"everything\"]")}},
		{ASK("update", "/noderange/n1/attributes/changed", "{\"location.room\":\"y\"}"),
			{NODE("n1", "\"location.room\":{\"value\":\"y\"}")}},
		{ASK("update", "/noderange/n1/attributes/changed", "{\"location.room\":null}"),
			{NODE("n1", "\"_warnings\":[\"The attribute \\\"location.room\\\" was "
				    "defined specifically for the node and clearing now has a "
				    "value inherited from the group \\\"rack1\\\"\"]"),
				NODE("n1", "\"location.room\":{\"value\":\"x\",\"inheritedfrom\":"
					   "\"rack1\"}")}},
		{ASK("update", "/nodegroups/g2/attributes/changed", "{\"nodes\":[\"n1\"]}"),
			{"{\"nodes\":[\"n1\"]}"}},
		{ASK("update", "/nodegroups/g2/attributes/check", "{\"location.u\":\"1\"}"),
			{NULL}},
		{ASK("update", "/nodegroups/rack1/attributes/check", "{\"location.room\":\"x\"}"),
			{REFUSED("400", "Bad Request - Checked value matches existing value")}},
		{ASK("update", "/nodes/n1/deployment/lock", "{\"lock\":\"locked\"}"),
			{"{\"lock\":{\"value\":\"locked\"}}"}},
		{GET("/noderange/n1-n2/deployment/lock"),
			{NODE("n1", "\"lock\":{\"value\":\"locked\"}"),
				NODE("n2", "\"lock\":{\"value\":\"unlocked\"}")}});
}
END_TEST

#define SET_N1(parameters) ASK("update", "/nodes/n1/attributes/changed", parameters)
#define SHA256_CRYPT	   "$5$saltsaltsaltsalt$0123456789012345678901234567890123456789012"
#define GRUB_HASH	   "grub.pbkdf2.sha512.10000.0123456789ABCDEF.0123456789ABCDEF"
#define BOTH_HASHES	   "{\"hashvalue\":\"" SHA256_CRYPT "\",\"grubhashvalue\":\"" GRUB_HASH "\"}"

START_TEST(confluents_own_writes_are_taken_as_they_are)
{
	static const struct conversation talk[] = {
		{SET_N1("{\"crypted.selfapikey\":" BOTH_HASHES
			",\"crypted.grubpassword\":" BOTH_HASHES "}"),
			{"{\"crypted.grubpassword\":{\"isset\":true",
				"{\"crypted.selfapikey\":{\"isset\":true"}},
		{SET_N1("{\"crypted.rootpassword\":{}}"),
			{"{\"crypted.rootpassword\":{\"isset\":false"}},
		{SET_N1("{\"info.note\":{}}"),
			{REFUSED("400", "Bad Request - info.note: expected an object with one "
					"member, such as {\\\"value\\\":\\\"text\\\"}")}},
		{SET_N1("{\"net.a.bootable\":{\"value\":true},\"net.bootable\":false}"),
			{"{\"net.a.bootable\":{\"value\":true}}",
				"{\"net.bootable\":{\"value\":false}}"}},
		{SET_N1("{\"location.u\":{\"value\":7}}"), {"{\"location.u\":{\"value\":\"7\"}}"}},
		{SET_N1("{\"hardwaremanagement.method\":\"ourpdu\"}"),
			{"{\"_warnings\":[\"hardwaremanagement.method: ourpdu is stored, but needs "
			 "a confluent plugin",
				"{\"hardwaremanagement.method\":{\"value\":\"ourpdu\"}}"}},
		{SET_N1("{\"deployment.lock\":{\"value\":\"locked\"},\"deployment.pendingprofile\":"
			"{\"value\":\"a\"}}"),
			{"{\"deployment.lock\":{\"value\":\"locked\"}}",
				"{\"deployment.pendingprofile\":{\"value\":\"a\"}}"}},
		/* a locked node gets no deployment, but one that is under way ends */
		{SET_N1("{\"deployment.pendingprofile\":{\"value\":\"b\"}}"),
			{REFUSED("400", "Bad Request - Request to set deployment for a node that "
					"has locked deployment")}},
		{SET_N1("{\"deployment.pendingprofile\":{\"value\":\"\"}}"),
			{"{\"deployment.pendingprofile\":{\"value\":\"\"}}"}},
	};
	struct client c;

	fake_start(&c);
	fake_talk(&c, talk, ARRAY_SIZE(talk));
	assert_key(&fake.world, "nodes/n1/crypted.selfapikey", SHA256_CRYPT);
	assert_key(&fake.world, "nodes/n1/crypted.grubpassword", GRUB_HASH);
	fake_stop(&c);
}
END_TEST

START_TEST(nodes_and_groups_are_created_renamed_and_deleted)
{
	TALK({ASK("create", "/noderange/", "{\"name\":\"m1-m2\",\"location.u\":\"{n1}\"}"),
		     {"{\"created\":\"m1\"}", "{\"created\":\"m2\"}"}},
		{GET("/nodes/m2/attributes/current"),
			{"{\"groups\":[\"everything\"]}", "{\"id.index\":{\"value\":7}}",
				"{\"location.u\":{\"expression\":\"{n1}\",\"value\":\"2\"}}"}},
		{ASK("create", "/nodes", "{\"name\":\"solo\"}"), {"{\"created\":\"solo\"}"}},
		{ASK("update", "/noderange/m1-m2/attributes/rename", "{\"rename\":\"k{n1}\"}"),
			{NODE("m1", "\"rename\":{\"value\":\"k1\"}"),
				NODE("m2", "\"rename\":{\"value\":\"k2\"}")}},
		{ASK("update", "/nodes/solo/attributes/rename", "{\"rename\":\"duo\"}"),
			{"{\"rename\":{\"value\":\"duo\"}}"}},
		{BARE("delete", "/noderange/k1-k2,duo"),
			{"{\"deleted\":\"duo\"}", "{\"deleted\":\"k1\"}", "{\"deleted\":\"k2\"}"}},
		{ASK("create", "/nodegroups/", "{\"name\":\"g9\",\"location.room\":\"z\"}"),
			{"{\"created\":\"g9\"}"}},
		{ASK("create", "/nodegroups/", "{\"name\":\"g8\",\"nodes\":\"n1-n3\"}"),
			{"{\"created\":\"g8\"}"}},
		{BARE("delete", "/nodegroups/g8"), {"{\"deleted\":\"g8\"}"}},
		{ASK("update", "/nodegroups/g9/attributes/rename", "{\"rename\":\"g10\"}"),
			{"{\"oldname\":\"g9\",\"newname\":\"g10\"}"}},
		{BARE("delete", "/nodegroups/g10"), {"{\"deleted\":\"g10\"}"}},
		{BARE("delete", "/nodegroups/nosuch"), {"{\"deleted\":\"nosuch\",\"_warnings\":["
							"\"Group nosuch did not exist\"]}"}},
		{GET("/nodegroups/"),
			{ITEM("dyn/"), ITEM("everything/"), ITEM("g2/"), ITEM("rack1/")}});
}
END_TEST

START_TEST(wrong_changes_are_refused)
{
	TALK({BARE("create", "/noderange/"),
		     {REFUSED("400", "Bad Request - no request data provided")}},
		{ASK("create", "/nodes", "{\"location.u\":\"1\"}"),
			{REFUSED("400", "Bad Request - name not specified")}},
		{ASK("update", "/noderange/n1/attributes/all", "{\"nosuch\":\"1\"}"),
			{REFUSED("400", "Bad Request - nosuch attribute on node n1 is invalid")}},
		{ASK("update", "/noderange/n1/attributes/all", "{\"location.u\":7}"),
			{REFUSED("400",
				"Bad Request - location.u: expected a string, found a number")}},
		{ASK("update", "/noderange/n1/attributes/all", "{\"location.u\":{\"value\":[7]}}"),
			{"{\"errorcode\":400"}},
		{ASK("update", "/noderange/n1/attributes/all",
			 "{\"secret.ipmikg\":{\"cryptvalue\":\"x\"}}"),
			{"{\"errorcode\":400"}},
		{ASK("update", "/noderange/n1/attributes/all", "{\"groups\":[\"a,b\"]}"),
			{REFUSED("400", "Bad Request - groups must be a list of names")}},
		{ASK("update", "/nodes/n1/attributes/rename", "{\"rename\":7}"),
			{REFUSED("400", "Bad Request - rename must be a string, the new name")}});
}
END_TEST

START_TEST(expressions_are_evaluated_and_lists_abbreviated)
{
	TALK({ASK("create", "/noderange/n1-n2/attributes/expression",
		      "{\"expression\":\"x{n1}y\"}"),
		     {NODE("n1", "\"value\":\"x1y\""), NODE("n2", "\"value\":\"x2y\"")}},
		{ASK("create", "/nodes/n1/attributes/expression", "{\"expression\":\"x{n1}y\"}"),
			{"{\"value\":\"x1y\"}"}},
		{ASK("create", "/nodes/n1/attributes/expression", "{\"expression\":\"{foo}\"}"),
			{"{\"errorcode\":400,\"error\":\"Bad Request - Bad confluent expression "
			 "syntax (must use"}},
		{ASK("create", "/noderange/x/abbreviate",
			 "{\"nodes\":[\"n1\",\"n2\",\"n3\",\"n4\",\"n5\"]}"),
			{"{\"noderange\":\"everything\"}"}},
		{ASK("create", "/noderange/x/abbreviate", "{\"nodes\":\"n1,n2,n5,zz\"}"),
			{"{\"noderange\":\"n[1:2,5],zz\"}"}},
		{ASK("create", "/noderange/x/abbreviate", "{\"nodes\":[7]}"),
			{"{\"errorcode\":400"}});
}
END_TEST

START_TEST(an_old_copy_says_so_in_the_last_frame)
{
	struct client c;

	fake_start(&c);
	fake.age = (struct api_age){.age = 90 * USEC_PER_SEC, .revision = 17};
	client_send(&c, GET("/noderange/n5/nodes/"));
	client_expect(&c, ITEM("n5/"));
	client_expect(&c, "{\"_requestdone\":1,\"stale\":{\"age\":90,\"revision\":17}}");
	fake.unreadable = "The database is not loaded yet";
	client_send(&c, GET("/nodes/"));
	client_expect(&c,
		"{\"errorcode\":500,\"error\":\"The database is not loaded yet\",\"detail\":"
		"\"{\\\"error\\\": \\\"The database is not loaded yet\\\"}\"}");
	client_expect(&c, DONE);
	fake_stop(&c);
}
END_TEST

START_TEST(a_request_waits_while_the_agent_is_starting)
{
	struct client c;

	fake_start(&c);
	fake.starting = true;
	fake.unreadable = "The database is not loaded yet";
	client_send(&c, GET("/noderange/n5/nodes/"));
	loop_turns(api.loop, 10);
	/* something has happened, though not yet what is waited for */
	api_resources_changed(fake.resources);
	loop_turns(api.loop, 10);
	fake.starting = false;
	fake.unreadable = NULL;
	api_resources_changed(fake.resources);
	api_resources_changed(fake.resources);
	client_expect(&c, ITEM("n5/"));
	client_expect(&c, DONE);
	/* one that goes away while it waits */
	fake.starting = true;
	client_send(&c, GET("/nodes/"));
	loop_turns(api.loop, 10);
	fake_stop(&c);
}
END_TEST

START_TEST(a_request_waits_as_long_as_the_database_grows)
{
	struct client c;
	usec_t began;

	fake_start(&c);
	began = loop_now(api.loop);
	fake.starting = true;
	fake.to_load = _i ? 6 : 0;
	fake.unreadable = "The database is not loaded yet";
	client_send(&c, GET("/nodes/"));
	client_expect(&c,
		"{\"errorcode\":500,\"error\":\"The database is not loaded yet\",\"detail\":"
		"\"{\\\"error\\\": \\\"The database is not loaded yet\\\"}\"}");
	client_expect(&c, DONE);
	ck_assert_int_ge(loop_now(api.loop) - began, (_i ? 800 : 200) * USEC_PER_MSEC);
	fake_stop(&c);
}
END_TEST

#define NOT_ENABLED "Collective mode not enabled on this system"

START_TEST(the_first_change_waits_until_there_is_a_database)
{
	struct client c;

	fake_start(&c);
	fake.standalone = true;
	fake.unreadable = NOT_ENABLED;
	client_send(&c, GET("/nodes/"));
	client_expect(&c, "{\"errorcode\":500,\"error\":\"" NOT_ENABLED "\",\"detail\":"
			  "\"{\\\"error\\\": \\\"" NOT_ENABLED "\\\"}\"}");
	client_expect(&c, DONE);
	ck_assert_int_eq(fake.foundings, 0);

	client_send(&c, ASK("create", "/nodes/", "{\"name\":\"m1\"}"));
	loop_turns(api.loop, 10);
	ck_assert_int_eq(fake.foundings, 1);
	fake_founded("etcd is not installed");
	client_expect(&c, "{\"errorcode\":500,\"error\":\"etcd is not installed\",\"detail\":"
			  "\"{\\\"error\\\": \\\"etcd is not installed\\\"}\"}");
	client_expect(&c, DONE);

	client_send(&c, ASK("create", "/nodes/", "{\"name\":\"m1\"}"));
	loop_turns(api.loop, 10);
	fake.starting = true; /* the new member is */
	fake_founded(NULL);
	loop_turns(api.loop, 10);
	fake.starting = false;
	fake.unreadable = NULL;
	api_resources_changed(fake.resources);
	client_expect(&c, "{\"created\":\"m1\"}");
	client_expect(&c, DONE);
	ck_assert_int_eq(fake.foundings, 2);

	/* one that goes away while it waits */
	fake.standalone = true;
	client_send(&c, ASK("create", "/nodes/", "{\"name\":\"m2\"}"));
	loop_turns(api.loop, 10);
	ck_assert_ptr_nonnull(fake.founding);
	fake_stop(&c);
	ck_assert_ptr_null(fake.founding);
}
END_TEST

START_TEST(without_quorum_nothing_is_written)
{
	struct client c;

	fake_start(&c);
	fake.refusal = "Collective does not have quorum";
	client_send(&c, ASK("update", "/noderange/n1/attributes/all", "{\"location.u\":\"1\"}"));
	client_expect(&c,
		"{\"errorcode\":500,\"error\":\"Collective does not have quorum\",\"detail\":\"{"
		"\\\"error\\\": \\\"Collective does not have quorum\\\"}\"}");
	client_expect(&c, DONE);
	ck_assert_ptr_null(world_value(&fake.world, "nodes/n1/location.u"));
	fake_stop(&c);
}
END_TEST

static bool is_held(void *arg UNUSED)
{
	return fake.held != NULL;
}

static bool is_forgotten(void *arg UNUSED)
{
	return fake.forgotten > 0;
}

START_TEST(a_change_is_completed_when_the_client_goes_away)
{
	struct client c;

	fake_start(&c);
	fake.hold = true;
	client_send(&c, ASK("update", "/noderange/n1/attributes/all", "{\"location.u\":\"1\"}"));
	loop_until(api.loop, is_held, NULL, "the write begins");
	client_close(&c);
	loop_until(api.loop, is_forgotten, NULL, "the client is missed");
	fake_finish_write(fake.held);
	ck_assert_str_eq(world_value(&fake.world, "nodes/n1/location.u"), "1");
	client_connect(&c, api.loop, api.path);
	fake_stop(&c);
}
END_TEST

/* Each has its nodes counted at another place. */
static const struct {
	const char *request, *key, *value;
} large_changes[] = {
	{ASK("update", "/noderange/s1-s20/attributes/all", "{\"location.u\":\"1\"}"),
		"nodes/s20/location.u", "1"},
	{ASK("create", "/noderange/", "{\"name\":\"t1-t20\",\"location.u\":\"1\"}"),
		"nodes/t20/location.u", "1"},
	{ASK("update", "/nodegroups/everything/attributes/all", "{\"location.u\":\"1\"}"),
		"groups/everything/location.u", "1"},
	{ASK("update", "/nodegroups/g2/attributes/all", "{\"nodes\":\"s1-s20\"}"),
		"nodes/s20/groups", "g2"},
};

static bool is_waiting(void *arg UNUSED)
{
	return admission_waiting(fake.admission) == 1;
}

START_TEST(a_large_change_waits_for_memory_and_a_small_one_does_not)
{
	static const struct conversation small = {
		ASK("update", "/noderange/n1/attributes/changed", "{\"location.u\":\"2\"}"),
		{"{\"databynode\""}};
	struct admission_ticket others[2] = {0};
	struct client large, quick;
	struct plan *plan;

	fake_start(&large);
	ck_assert_int_eq(
		plan_new_node_create(&plan, fake.member.db, NULL, "s1-s20", false, NULL, 0, NULL),
		0);
	carry_out(&fake.world, &fake.member, plan);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		ck_assert(admission_ask(fake.admission, &others[i], 2 * PLAN_OBJECTS_MAX));
	client_send(&large, large_changes[_i].request);
	loop_until(api.loop, is_waiting, NULL, "the change waits");
	client_connect(&quick, api.loop, api.path);
	client_expect_greeting(&quick, true);
	fake_talk(&quick, &small, 1);
	ck_assert(is_waiting(NULL));
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		admission_leave(&others[i]);
	free(client_receive(&large));
	ck_assert_str_eq(world_value(&fake.world, large_changes[_i].key), large_changes[_i].value);
	client_close(&quick);
	fake_stop(&large);
}
END_TEST

START_TEST(a_slow_reader_does_not_delay_other_clients)
{
	enum { NODES = 3000 };
	struct client slow, quick;
	size_t n = 0;
	struct plan *plan;
	struct err err = {""};

	fake_start(&slow);
	ck_assert_int_eq(
		plan_new_node_create(&plan, fake.member.db, NULL, "s1-s3000", false, NULL, 0, &err),
		0);
	carry_out(&fake.world, &fake.member, plan);
	client_send(&slow, GET("/noderange/~^s/attributes/all"));
	loop_turns(api.loop, 200);
	client_connect(&quick, api.loop, api.path);
	client_expect_greeting(&quick, true);
	client_send(&quick, GET("/noderange/n5/nodes/"));
	client_expect(&quick, ITEM("n5/"));
	client_expect(&quick, DONE);
	/* what goes away meanwhile is not told */
	world_delete(&fake.world, "nodes/s3000/groups");
	member_see(&fake.member, &fake.world, fake.world.revision);
	for (;;) {
		CLEANUP(freep) char *frame = client_receive(&slow);

		if (text_eq(frame, DONE))
			break;
		n++;
	}
	ck_assert_uint_eq(n, (NODES - 1) * 84);
	client_close(&quick);
	fake_stop(&slow);
}
END_TEST

static Suite *resources_suite(void)
{
	Suite *suite = suite_create("resources");
	TCase *tc = tcase_create("resources");

	tcase_add_test(tc, collections_are_listed_in_natural_order);
	tcase_add_test(tc, wrong_paths_are_refused);
	tcase_add_test(tc, attributes_are_listed_with_their_origin);
	tcase_add_test(tc, all_names_every_known_attribute_once_in_order);
	tcase_add_test(tc, a_change_can_be_answered_with_what_was_changed);
	tcase_add_test(tc, confluents_own_writes_are_taken_as_they_are);
	tcase_add_test(tc, nodes_and_groups_are_created_renamed_and_deleted);
	tcase_add_test(tc, wrong_changes_are_refused);
	tcase_add_test(tc, expressions_are_evaluated_and_lists_abbreviated);
	tcase_add_test(tc, an_old_copy_says_so_in_the_last_frame);
	tcase_add_test(tc, a_request_waits_while_the_agent_is_starting);
	tcase_add_loop_test(tc, a_request_waits_as_long_as_the_database_grows, 0, 2);
	tcase_add_test(tc, the_first_change_waits_until_there_is_a_database);
	tcase_add_test(tc, without_quorum_nothing_is_written);
	tcase_add_test(tc, a_change_is_completed_when_the_client_goes_away);
	tcase_add_loop_test(tc, a_large_change_waits_for_memory_and_a_small_one_does_not, 0,
		ARRAY_SIZE(large_changes));
	tcase_add_test(tc, a_slow_reader_does_not_delay_other_clients);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(resources_suite)
