/* The agent's side, with a guard that the tests play. */
#include "config.h"
#include "guard/client.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "guard/message.h"
#include "io/loop.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define TTL (6 * USEC_PER_SEC)

static struct loop *loop;
static struct loop_timer *timer;
static struct guard_client *client;
static char *folder, *path;
static int changes;

static struct {
	int fd;
	struct loop_io *io;
	usec_t until; /* as it was told last */
	int told;
	int rc; /* that it answers with */
} guard;

static void on_message(int events UNUSED, void *arg UNUSED)
{
	struct guard_message message;
	struct sockaddr_un sender;
	socklen_t len = sizeof(sender);

	ck_assert_int_eq(
		recvfrom(guard.fd, &message, sizeof(message), 0, (struct sockaddr *)&sender, &len),
		sizeof(message));
	ck_assert_str_eq(message.format, GUARD_FORMAT);
	guard.until = message.until;
	guard.told++;
	message.rc = guard.rc;
	ck_assert_int_eq(
		sendto(guard.fd, &message, sizeof(message), 0, (struct sockaddr *)&sender, len),
		sizeof(message));
}

static void guard_starts(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	memcpy(address.sun_path, path, strlen(path));
	guard.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	ck_assert_int_eq(bind(guard.fd, (struct sockaddr *)&address, sizeof(address)), 0);
	guard.io = loop_io_new(loop, guard.fd, LOOP_READ, on_message, NULL);
}

static void guard_ends(void)
{
	if (!guard.io)
		return;
	loop_io_free(TAKE(guard.io));
	close(guard.fd);
	ck_assert_int_eq(unlink(path), 0);
}

static void on_changed(void *arg UNUSED)
{
	changes++;
}

static void on_timer(void *arg UNUSED)
{
	loop_stop(loop);
}

static void setup(void)
{
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	timer = loop_timer_new(loop, "test", on_timer, NULL);
	folder = test_folder_new();
	path = file_join(folder, "guard.sock");
	memset(&guard, 0, sizeof(guard));
	changes = 0;
	const struct guard_client_config config = {
		.loop = loop, .socket = path, .unit = "confluent.service", .changed = on_changed};
	client = guard_client_new(&config);
}

static void teardown(void)
{
	guard_client_free(TAKE(client));
	guard_ends();
	loop_timer_free(TAKE(timer));
	loop_free(TAKE(loop));
	free(TAKE(path));
	test_folder_remove(TAKE(folder));
}

static void pass(usec_t time)
{
	loop_timer_after(timer, time);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
}

/* Asks again and again, as the feeding does, and returns the last answer. */
static bool arm_for(usec_t time)
{
	usec_t end = loop_now(loop) + time;
	bool armed;

	while (!(armed = guard_arm(client, loop_now(loop) + TTL)) && loop_now(loop) < end)
		pass(300 * USEC_PER_MSEC);
	return armed;
}

START_TEST(the_deadline_follows_the_lease)
{
	usec_t until = loop_now(loop) + TTL;

	guard_starts();
	guard_extend(client, until);
	pass(USEC_PER_SEC);
	ck_assert_int_eq(guard.told, 0); /* there are no consoles */
	ck_assert(!guard_arm(client, until));
	pass(USEC_PER_MSEC);
	ck_assert_int_eq(guard.until, until);
	ck_assert(guard_arm(client, until));
	guard_extend(client, until + USEC_PER_SEC);
	guard_extend(client, until); /* an earlier one changes nothing */
	pass(USEC_PER_MSEC);
	ck_assert_int_eq(guard.until, until + USEC_PER_SEC);
	guard_disarm(client);
	pass(USEC_PER_SEC);
	ck_assert_int_eq(guard.until, 0);
	ck_assert_int_eq(guard.told, 3);
	ck_assert_ptr_null(guard_trouble(client));
	ck_assert_int_eq(changes, 0);
}
END_TEST

START_TEST(without_a_lease_there_is_no_deadline)
{
	guard_starts();
	ck_assert(!guard_arm(client, 0));
	ck_assert(!guard_arm(client, loop_now(loop) - 1));
	pass(USEC_PER_SEC);
	ck_assert_int_eq(guard.told, 0);
	ck_assert(arm_for(USEC_PER_SEC));
	pass(TTL); /* the lease was not renewed */
	ck_assert(!guard_arm(client, 0));
	ck_assert(!guard_arm(client, loop_now(loop) - 1));
}
END_TEST

START_TEST(without_a_guard_the_trouble_has_a_remedy)
{
	ck_assert(!arm_for(GUARD_PATIENCE / 2));
	ck_assert_ptr_null(guard_trouble(client));
	ck_assert(!arm_for(GUARD_PATIENCE));
	ck_assert_ptr_nonnull(strstr(guard_trouble(client), path));
	ck_assert_ptr_nonnull(
		strstr(guard_trouble(client), "systemctl enable --now collectived-guard.service"));
	ck_assert(!guard_lost(client)); /* there were no consoles */
	ck_assert_int_eq(changes, 1);
	guard_starts();
	ck_assert(arm_for(3 * USEC_PER_SEC));
	ck_assert_ptr_null(guard_trouble(client));
	ck_assert_int_eq(changes, 2);
}
END_TEST

START_TEST(a_unit_that_the_guard_can_not_end_is_named)
{
	static const struct {
		int rc;
		const char *why;
	} answers[] = {{-ENOENT, "no process of confluent.service"},
		{-EPERM, "cannot kill confluent.service (hardware.unit): it contains the guard "
			 "itself"}};

	guard_starts();
	guard.rc = answers[_i].rc;
	ck_assert(!arm_for(GUARD_PATIENCE + USEC_PER_SEC));
	ck_assert_ptr_nonnull(guard_trouble(client));
	ck_assert_ptr_nonnull(strstr(guard_trouble(client), answers[_i].why));
	guard.rc = 0;
	ck_assert(arm_for(3 * USEC_PER_SEC));
	ck_assert_ptr_null(guard_trouble(client));
}
END_TEST

START_TEST(a_guard_that_was_started_again_is_told_the_deadline)
{
	guard_starts();
	ck_assert(arm_for(USEC_PER_SEC));
	guard_ends();
	guard.until = 0;
	guard_extend(client, loop_now(loop) + TTL);
	pass(USEC_PER_SEC);
	guard_starts();
	pass(USEC_PER_SEC);
	ck_assert_int_ne(guard.until, 0);
	ck_assert(!guard_lost(client));
	ck_assert_int_eq(changes, 0);
}
END_TEST

/* Whether it is gone or hangs. */
START_TEST(a_guard_that_stays_away_is_lost)
{
	guard_starts();
	ck_assert(arm_for(USEC_PER_SEC));
	if (_i)
		guard_ends();
	else
		loop_io_set(guard.io, 0);
	guard_extend(client, loop_now(loop) + TTL);
	pass(GUARD_PATIENCE + USEC_PER_SEC);
	ck_assert(guard_lost(client));
	ck_assert_int_eq(changes, 1);
	guard_disarm(client); /* the consoles have ended */
	ck_assert(!guard_lost(client));
	ck_assert(!arm_for(USEC_PER_SEC));
	ck_assert_ptr_nonnull(guard_trouble(client));
}
END_TEST

START_TEST(a_program_has_ended_when_the_guard_finds_no_process)
{
	guard_starts();
	/* _i 0: it has the consoles that an earlier run of the agent has allowed */
	ck_assert(!_i || arm_for(USEC_PER_SEC));
	ck_assert(!guard_has_ended(client));
	guard_set_ending(client, true);
	guard_extend(client, loop_now(loop) + TTL);
	pass(USEC_PER_SEC);
	ck_assert_int_lt(guard.until, loop_now(loop));
	ck_assert(guard.until > 0 && !guard_has_ended(client));
	guard.rc = -ENOENT;
	pass(USEC_PER_SEC);
	ck_assert(guard_has_ended(client));
	/* the program that systemd starts next is left alone */
	guard.rc = guard.told = 0;
	guard_set_ending(client, false);
	pass(USEC_PER_SEC);
	ck_assert_int_eq(guard.told, 0);
	ck_assert(arm_for(USEC_PER_SEC));
	ck_assert_int_gt(guard.until, loop_now(loop));
	guard_disarm(client);
	ck_assert(guard_has_ended(client));
}
END_TEST

START_TEST(without_a_guard_only_a_program_without_consoles_counts_as_ended)
{
	if (_i)
		guard_starts();
	ck_assert(arm_for(USEC_PER_SEC) == _i);
	guard_ends();
	guard_set_ending(client, true);
	pass(GUARD_PATIENCE + USEC_PER_SEC);
	ck_assert(guard_has_ended(client) == !_i);
	/* an earlier run of the agent may have allowed consoles */
	ck_assert(!guard_end_is_confirmed(client));
	guard_disarm(client);
	ck_assert(guard_end_is_confirmed(client));
	guard_forget_end(client);
	ck_assert(!guard_end_is_confirmed(client));
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("guard: the agent's side");
	TCase *tcase = tcase_create("client");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_deadline_follows_the_lease);
	tcase_add_test(tcase, without_a_lease_there_is_no_deadline);
	tcase_add_test(tcase, without_a_guard_the_trouble_has_a_remedy);
	tcase_add_loop_test(tcase, a_unit_that_the_guard_can_not_end_is_named, 0, 2);
	tcase_add_test(tcase, a_guard_that_was_started_again_is_told_the_deadline);
	tcase_add_loop_test(tcase, a_guard_that_stays_away_is_lost, 0, 2);
	tcase_add_loop_test(tcase, a_program_has_ended_when_the_guard_finds_no_process, 0, 2);
	tcase_add_loop_test(
		tcase, without_a_guard_only_a_program_without_consoles_counts_as_ended, 0, 2);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
