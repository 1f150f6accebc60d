#include "config.h"

#include <string.h>
#include <sys/socket.h>

#include "tests/unit/service/hardware/relay_fixture.h"
#include "wire/frame.h"

#define START BARE("start", "/nodes/n1/console/session")

static void type(struct client *c, const char *text)
{
	struct buf b = BUF_INIT(1000);

	ck_assert_int_eq(frame_put(&b, FRAME_TEXT, text, strlen(text)), 0);
	client_send_bytes(c, b.data, b.len);
	buf_done(&b);
}

/* An open console. Returns the program's end of it. */
static struct client *open_console(void)
{
	struct client *there;

	client_send(&rig.client, START);
	there = fake_program_accept();
	client_expect(there, START);
	client_send(there, "{\"started\":1}");
	client_expect(&rig.client, "{\"started\":1}");
	return there;
}

START_TEST(a_console_passes_frames_in_both_directions)
{
	struct client *there = open_console();

	type(there, "login: ");
	client_expect(&rig.client, "login: ");
	type(&rig.client, "root\r");
	client_expect(there, "root\r");
	client_send(&rig.client, "{\"operation\":\"resize\",\"width\":120,\"height\":40}");
	client_expect(there, "{\"operation\":\"resize\",\"width\":120,\"height\":40}");
	/* requests in a console are for the program, too */
	client_send(&rig.client, GET("/nodes/n1/power/state"));
	client_expect(there, GET("/nodes/n1/power/state"));
	client_send(there, DONE);
	client_expect(&rig.client, DONE);
	shutdown(there->fd, SHUT_RDWR);
	client_expect_closed(&rig.client);
}
END_TEST

START_TEST(a_start_waits_until_the_manager_has_the_node)
{
	struct client *there;

	client_send(&rig.client, START);
	type(&rig.client, "typed early");
	for (int i = 0; i < 3; i++) {
		there = fake_program_accept();
		client_expect(there, START);
		client_send(there, "{\"errorcode\":404,\"error\":\"Target not found\"}");
		client_send(there, DONE);
	}
	there = fake_program_accept();
	client_expect(there, START);
	client_send(there, "{\"started\":1}");
	client_expect(&rig.client, "{\"started\":1}");
	client_expect(there, "typed early");
}
END_TEST

START_TEST(a_node_that_leaves_its_manager_ends_the_connection_without_a_word)
{
	struct client *there = open_console();

	client_send(there, "{\"deleting\":true}");
	client_send(there, "{\"connectstate\":\"unconnected\"}");
	client_expect_closed(&rig.client);
	client_expect_closed(there);
}
END_TEST

START_TEST(a_refused_start_leaves_the_connection_usable)
{
	struct client *there;

	client_send(&rig.client, START);
	there = fake_program_accept();
	client_expect(there, START);
	client_send(there, "{\"errorcode\":400,\"error\":\"Bad Request\"}");
	client_send(there, DONE);
	client_expect(&rig.client, "{\"errorcode\":400,\"error\":\"Bad Request\"}");
	client_expect(&rig.client, DONE);
	client_send(&rig.client, GET("/version"));
	client_expect(&rig.client, OUR_VERSION);
	client_expect(&rig.client, DONE);
}
END_TEST

START_TEST(an_unreachable_manager_is_an_error_after_some_time)
{
	client_send(&rig.client, BARE("start", "/nodes/n3/console/session"));
	for (int i = 0; i < 2; i++) {
		CLEANUP(freep) char *frame = client_receive(&rig.client);

		ck_assert_msg(i ? text_eq(frame, DONE)
				: strstr(frame, "Collective member mgt2 is unreachable") != NULL,
			"%s", frame);
	}
}
END_TEST

START_TEST(a_client_that_goes_away_ends_its_console)
{
	struct client *there = open_console();

	shutdown(rig.client.fd, SHUT_RDWR);
	client_expect_closed(there);
}
END_TEST

static Suite *session_suite(void)
{
	Suite *suite = suite_create("consoles");
	TCase *tc = tcase_create("session");

	tcase_add_checked_fixture(tc, relay_set_up, relay_tear_down);
	tcase_add_test(tc, a_console_passes_frames_in_both_directions);
	tcase_add_test(tc, a_start_waits_until_the_manager_has_the_node);
	tcase_add_test(tc, a_node_that_leaves_its_manager_ends_the_connection_without_a_word);
	tcase_add_test(tc, a_refused_start_leaves_the_connection_usable);
	tcase_add_test(tc, an_unreachable_manager_is_an_error_after_some_time);
	tcase_add_test(tc, a_client_that_goes_away_ends_its_console);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(session_suite)
