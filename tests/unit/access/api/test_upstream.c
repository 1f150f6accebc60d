/*
 * Answers that confluent's own tools rely on, beyond the plain listings.
 */
#include "config.h"

#include <string.h>

#include "model/db.h"
#include "tests/unit/access/api/fake_database.h"

START_TEST(a_change_is_answered_with_the_whole_listing)
{
	struct client c;
	size_t n = 0;

	TALK({ASK("update", "/noderange/n5/attributes/current", "{\"location.u\":\"3\"}"),
		     {NODE("n5", "\"groups\":[\"everything\"]"),
			     NODE("n5", "\"id.index\":{\"value\":5}"),
			     NODE("n5", "\"location.u\":{\"value\":\"3\"}")}},
		{ASK("update", "/nodegroups/rack1/attributes/current", "{\"location.room\":\"y\"}"),
			{"{\"location.room\":{\"value\":\"y\"}}",
				"{\"nodes\":[\"n1\",\"n2\",\"n3\",\"n4\"]}"}},
		/* what the request names is always told, as release 0.1.0 does */
		{ASK("update", "/nodegroups/rack1/attributes/current", "{\"location.room\":null}"),
			{"{\"nodes\":[\"n1\",\"n2\",\"n3\",\"n4\"]}",
				"{\"location.room\":{\"value\":null}}"}});

	fake_start(&c);
	client_send(&c, ASK("update", "/noderange/n5/attributes/all", "{\"location.u\":null}"));
	for (;; n++) {
		CLEANUP(freep) char *frame = client_receive(&c);

		if (text_eq(frame, DONE))
			break;
		if (n == 0)
			ck_assert_ptr_nonnull(strstr(frame, "\"_warnings\":["));
	}
	ck_assert_uint_eq(n, 1 + 84);
	fake_stop(&c);
}
END_TEST

START_TEST(an_emptied_hash_is_shown_as_not_set)
{
	static const struct conversation conversations[] = {
		{GET("/nodes/n5/attributes/current"),
			{"{\"groups\":[\"everything\"]}", "{\"id.index\":{\"value\":5}}"}},
		{ASK("retrieve", "/nodes/n5/attributes/all",
			 "{\"attributes\":[\"crypted.rootpassword\"]}"),
			{"{\"crypted.rootpassword\":{\"isset\":false}}"}},
		{GET("/noderange/crypted.rootpassword!=/nodes/"), {ITEM("n4/")}},
	};
	struct client c;

	fake_start(&c);
	fake_put("nodes/n5/crypted.rootpassword", "");
	fake_put("nodes/n4/crypted.rootpassword", "$6$aa$bb");
	fake_talk(&c, conversations, ARRAY_SIZE(conversations));
	fake_stop(&c);
}
END_TEST

#define NO_HARDWARE                                                                                \
	"\"errorcode\":501,\"error\":\"this server has no access to the hardware of nodes\""

START_TEST(without_a_relay_hardware_is_refused_for_each_node)
{
	TALK({GET("/noderange/n1-n2/power/state"),
		     {NODE("n1", NO_HARDWARE), NODE("n2", NO_HARDWARE)}},
		{ASK("update", "/noderange/n2/boot/nextdevice", "{\"nextdevice\":\"net\"}"),
			{NODE("n2", NO_HARDWARE)}},
		{BARE("start", "/nodes/n2/console/session"), {"{" NO_HARDWARE}},
		{GET("/noderange/rack1/nodes/n2/sensors/hardware/all/all"), {"{" NO_HARDWARE}},
		{GET("/noderange/n1,-n1/health/hardware"), {NULL}},
		{GET("/nodes/nosuch/power/state"),
			{REFUSED("404", "Target not found - Invalid Node: ['nodes', 'nosuch']")}},
		{GET("/nodegroups/rack1/power/state"),
			{REFUSED("404", "Target not found - Invalid element requested")}},
		{GET("/nodes/n1/deployment/lock"), {"{\"lock\":{\"value\":\"unlocked\"}}"}});
}
END_TEST

static Suite *upstream_suite(void)
{
	Suite *suite = suite_create("confluent's tools");
	TCase *tc = tcase_create("answers");

	tcase_add_test(tc, a_change_is_answered_with_the_whole_listing);
	tcase_add_test(tc, an_emptied_hash_is_shown_as_not_set);
	tcase_add_test(tc, without_a_relay_hardware_is_refused_for_each_node);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(upstream_suite)
