#include "config.h"

#include <string.h>
#include <sys/socket.h>

#include "hardware/program.h"
#include "model/db.h"
#include "tests/unit/confluent/hardware/relay_fixture.h"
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

static enum program_console verdict;

static enum program_console on_console(const char *node, void *arg UNUSED)
{
	ck_assert_str_eq(node, "n1");
	return verdict;
}

static void judge(enum program_console console)
{
	verdict = console;
	program_observe(rig.program, &(struct program_observer){.console = on_console});
	program_consoles_changed(rig.program);
}

START_TEST(a_console_ends_when_a_program_that_keeps_the_node_is_not_its_manager)
{
	struct client *there = open_console();

	judge(PROGRAM_CONSOLE_HERE);
	type(there, "login: ");
	client_expect(&rig.client, "login: ");
	judge(PROGRAM_CONSOLE_ELSEWHERE);
	client_expect_closed(&rig.client);
	client_expect_closed(there);
}
END_TEST

START_TEST(a_console_is_not_started_until_this_member_knows_that_it_is_the_manager)
{
	judge(PROGRAM_CONSOLE_ELSEWHERE);
	client_send(&rig.client, START);
	loop_turns(api.loop, 20);
	ck_assert_int_eq(program_side.n, 0);
	judge(PROGRAM_CONSOLE_HERE);
	client_expect(fake_program_accept(), START);
}
END_TEST

#define NO_QUORUM "no quorum: consoles are closed until it is restored (collective show)"

START_TEST(a_new_console_is_refused_without_quorum)
{
	static const struct conversation refused = {START, {REFUSED("503", "mgt1: " NO_QUORUM)}};

	judge(PROGRAM_CONSOLE_NO_QUORUM);
	fake_talk(&rig.client, &refused, 1);
}
END_TEST

START_TEST(a_console_that_is_opened_again_stays_without_quorum_and_says_so)
{
	static const char again[] =
		ASK("start", "/nodes/n1/console/session", "{\"skipreplay\":\"True\"}");
	struct client *there;

	judge(PROGRAM_CONSOLE_NO_QUORUM);
	client_send(&rig.client, again);
	there = fake_program_accept();
	client_expect(there, again);
	client_send(there, "{\"started\":1}");
	client_expect(&rig.client, "{\"started\":1}");
	client_expect(&rig.client, "\r\n[" NO_QUORUM "]\r\n");
	judge(PROGRAM_CONSOLE_HERE);
	type(there, "login: ");
	client_expect(&rig.client, "login: ");
}
END_TEST

#define RESUME(node) ASK("start", "/nodes/" node "/console/session", "{\"skipreplay\":\"True\"}")

START_TEST(a_resumed_console_outlasts_any_outage_without_a_hot_loop)
{
	static const struct conversation refused = {
		GET("/nodes/n1/power/state"), {REFUSED("503", "the console is not open")}};
	const usec_t begin = loop_now(api.loop);
	struct client *there;
	int attempts = 0;

	fake_put("nodes/n1/collective.manager", "mgt2");
	client_send(&rig.client, RESUME("n1"));
	type(&rig.client, "reboot\r");
	client_expect(&rig.client, "{\"started\":1}");
	free(client_receive(&rig.client)); /* why mgt2 is unreachable */
	fake_talk(&rig.client, &refused, 1);
	fake_put("nodes/n1/collective.manager", "mgt1");
	db_managed_catch_up(fake.member.db, 100);
	for (; loop_now(api.loop) < begin + 14 * USEC_PER_SEC; attempts++) {
		there = fake_program_accept();
		client_expect(there, RESUME("n1"));
		client_send(there, "{\"errorcode\":500,\"error\":\"Unexpected error\"}");
	}
	ck_assert_int_le(attempts, 7);
	client_expect(&rig.client, "\r\n[waiting for the console: Unexpected error]\r\n");
	there = fake_program_accept();
	client_expect(there, RESUME("n1"));
	client_send(there, "{\"started\":1}");
	type(there, "login: ");
	client_expect(&rig.client, "login: ");
	type(&rig.client, "root\r");
	client_expect(there, "root\r");
}
END_TEST

START_TEST(a_resumed_console_without_a_manager_says_so_and_can_be_left)
{
	fake_put("nodes/n1/collective.manager", "");
	client_send(&rig.client, RESUME("n1"));
	client_expect(&rig.client, "{\"started\":1}");
	client_expect(&rig.client, "\r\n[waiting for the console: no member manages n1: choose one "
				   "with nodeattrib n1 collective.manager=MEMBER]\r\n");
	client_send(&rig.client, BARE("stop", "/nodes/n1/console/session"));
	client_expect_closed(&rig.client);
}
END_TEST

START_TEST(a_resumed_console_is_answered_before_the_agent_ends)
{
	client_send(&rig.client, RESUME("n1"));
	client_expect(fake_program_accept(), RESUME("n1"));
	relay_stop();
	client_expect(&rig.client, "{\"started\":1}");
	client_expect_closed(&rig.client);
}
END_TEST

START_TEST(a_resumed_console_tries_again_while_the_agent_has_no_database)
{
	fake.unreadable = "not loaded";
	client_send(&rig.client, RESUME("n1"));
	client_expect(&rig.client, "{\"started\":1}");
	client_expect(&rig.client, "\r[waiting for the console: not loaded]\033[K");
	type(&rig.client, "reboot\r");
	client_expect_closed(&rig.client);
}
END_TEST

START_TEST(a_stopping_agent_answers_a_console_that_has_just_connected)
{
	api_server_drain(api.server);
	ck_assert(!api_server_idle(api.server));
	client_send(&rig.client, RESUME("n1"));
	client_expect(&rig.client, "{\"started\":1}");
	client_expect(&rig.client, "\r[waiting for the console: collectived is stopping]\033[K");
	ck_assert(api_server_idle(api.server));
}
END_TEST

#define MISCONFIGURED "{\"connectstate\":\"unconnected\",\"error\":\"misconfigured\"}"
#define NO_METHOD     "\033c[The console.method attribute for this node is not configured,\r\nset it]"

START_TEST(a_missing_console_method_is_reported_only_if_it_is_true)
{
	struct client *there = open_console();

	judge(PROGRAM_CONSOLE_HERE);
	client_send(there, MISCONFIGURED);
	type(there, NO_METHOD);
	type(there, "\033c\033[2J\033[1;1H[]");
	client_expect(&rig.client, "\r\n[the node's manager has closed its consoles for now "
				   "(collective status)]\r\n");
	client_send(there, "{\"connectstate\":\"connected\"}");
	client_expect(&rig.client, "{\"connectstate\":\"connected\"}");
	type(there, NO_METHOD);
	client_expect(&rig.client, NO_METHOD);
	judge(PROGRAM_CONSOLE_NO_METHOD);
	client_send(there, MISCONFIGURED);
	type(there, NO_METHOD);
	client_expect(&rig.client, MISCONFIGURED);
	client_expect(&rig.client, NO_METHOD);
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
	tcase_add_test(tc, a_console_ends_when_a_program_that_keeps_the_node_is_not_its_manager);
	tcase_add_test(tc, a_console_is_not_started_until_this_member_knows_that_it_is_the_manager);
	tcase_add_test(tc, a_new_console_is_refused_without_quorum);
	tcase_add_test(tc, a_console_that_is_opened_again_stays_without_quorum_and_says_so);
	tcase_add_test(tc, a_resumed_console_outlasts_any_outage_without_a_hot_loop);
	tcase_add_test(tc, a_resumed_console_without_a_manager_says_so_and_can_be_left);
	tcase_add_test(tc, a_resumed_console_is_answered_before_the_agent_ends);
	tcase_add_test(tc, a_resumed_console_tries_again_while_the_agent_has_no_database);
	tcase_add_test(tc, a_stopping_agent_answers_a_console_that_has_just_connected);
	tcase_add_test(tc, a_missing_console_method_is_reported_only_if_it_is_true);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(session_suite)
