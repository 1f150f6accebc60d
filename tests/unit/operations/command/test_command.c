/*
 * command_applied(): how a command ends, depending on the result of its change. command_when_registered(): what a
 * command waits for before it begins.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdio.h>

#include "command/env.h"
#include "command/row_stream.h"
#include "database/database.h"
#include "command/commands.h"
#include "io/loop.h"
#include "member/member.h"
#include "tests/lib/etcd_fake.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

static struct {
	struct runtime rt;
	struct member_parts parts;
	struct command_env env;
	struct commands *commands;
	unsigned errors;
	char text[200];
} r;

void __wrap_api_request_watch(
	struct api_request *req, const struct api_request_hooks *hooks, void *arg);
void __wrap_api_request_error(struct api_request *req, int code, const char *text);

void __wrap_api_request_watch(
	struct api_request *req, const struct api_request_hooks *hooks, void *arg)
{
	(void)req;
	(void)hooks;
	(void)arg;
}

void __wrap_api_request_error(struct api_request *req, int code, const char *text)
{
	(void)req;
	ck_assert_int_eq(code, 500);
	r.errors++;
	snprintf(r.text, sizeof(r.text), "%s", text);
}

static void setup(void)
{
	ck_assert_int_eq(loop_new(&r.rt.loop, NULL), 0);
	r.env = (struct command_env){.rt = &r.rt, .parts = &r.parts};
	r.commands = commands_new(&r.env);
	r.errors = 0;
	r.text[0] = '\0';
}

static void teardown(void)
{
	commands_free(r.commands);
	r.parts.member = NULL;
	loop_free(TAKE(r.rt.loop));
}

static bool applied(int rc, const char *why)
{
	return command_applied(
		command_new(r.commands, NULL), rc, why, "mgt2 was deleted", "collective show");
}

START_TEST(an_applied_change_does_not_end_the_command)
{
	ck_assert(applied(0, NULL));
	ck_assert_uint_eq(r.errors, 0);
}
END_TEST

START_TEST(a_refused_change_fails_with_its_reason)
{
	ck_assert(!applied(-EBUSY, "mgt2 is still active"));
	ck_assert_uint_eq(r.errors, 1);
	ck_assert_str_eq(r.text, "mgt2 is still active");
}
END_TEST

START_TEST(an_unknown_outcome_names_a_command_that_shows_it)
{
	ck_assert(!applied(-EINPROGRESS, "no answer"));
	ck_assert_uint_eq(r.errors, 1);
	ck_assert_str_eq(r.text,
		"it is not known whether mgt2 was deleted (no answer): see collective show");
}
END_TEST

/* ---- command_when_registered() ---- */

static struct {
	bool starting, registered, settled, quorum;
	unsigned calls;
} m;

bool __wrap_member_starting(const struct member *member);
bool __wrap_member_settled(const struct member *member);
bool __wrap_member_quorum(const struct member *member);
void __wrap_member_fence(const struct member *member, struct coord_fence *ret);

bool __wrap_member_starting(const struct member *member UNUSED)
{
	return m.starting;
}

bool __wrap_member_settled(const struct member *member UNUSED)
{
	return m.settled;
}

bool __wrap_member_quorum(const struct member *member UNUSED)
{
	return m.quorum;
}

void __wrap_member_fence(const struct member *member UNUSED, struct coord_fence *ret)
{
	*ret = (struct coord_fence){.may_write = m.registered};
}

static void count(struct command *cmd UNUSED)
{
	m.calls++;
}

static void setup_member(void)
{
	setup();
	m.starting = m.registered = m.settled = m.quorum = false;
	m.calls = 0;
	r.parts.member = (struct member *)(void *)&m;
}

/* etcd may take the registration before it has said that it has a majority. */
START_TEST(a_member_that_has_just_started_is_waited_for_until_it_knows_its_quorum)
{
	m.starting = true;
	command_when_registered(command_new(r.commands, NULL), count);
	m.registered = m.settled = true;
	commands_changed(r.commands);
	ck_assert_uint_eq(m.calls, 0);
	m.starting = false;
	m.quorum = true;
	commands_changed(r.commands);
	ck_assert_uint_eq(m.calls, 1);
}
END_TEST

START_TEST(a_member_that_registers_again_is_waited_for_while_it_has_quorum)
{
	m.quorum = true;
	command_when_registered(command_new(r.commands, NULL), count);
	ck_assert_uint_eq(m.calls, 0);
	m.quorum = false;
	commands_changed(r.commands);
	ck_assert_uint_eq(m.calls, 1);
}
END_TEST

/* ---- command_when_readable() ---- */

static usec_t loads_until;

static const struct db *loading_read(struct api_age *age UNUSED, struct err *why, void *arg UNUSED)
{
	err_set(why, -EAGAIN, "not loaded yet");
	return NULL;
}

static bool loading_starting(void *arg UNUSED)
{
	return true;
}

static uint64_t loading_progress(void *arg UNUSED)
{
	return (uint64_t)usec_min(loop_now(r.rt.loop), loads_until);
}

const struct api_database *__wrap_database_api(struct database *d);

const struct api_database *__wrap_database_api(struct database *d UNUSED)
{
	static const struct api_database loading = {
		.read = loading_read, .starting = loading_starting, .progress = loading_progress};

	return &loading;
}

START_TEST(a_command_waits_as_long_as_the_cache_grows)
{
	test_clock_leaps = true;
	loads_until = loop_now(r.rt.loop) + 300 * USEC_PER_SEC;
	command_when_readable(command_new(r.commands, NULL), count);
	fake_run_for(r.rt.loop, 305 * USEC_PER_SEC);
	ck_assert_uint_eq(r.errors, 0);
	fake_run_for(r.rt.loop, 20 * USEC_PER_SEC);
	ck_assert_str_eq(r.text, "not loaded yet");
	ck_assert_uint_eq(m.calls, 0);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("command");
	TCase *t = tcase_create("applied");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, an_applied_change_does_not_end_the_command);
	tcase_add_test(t, a_refused_change_fails_with_its_reason);
	tcase_add_test(t, an_unknown_outcome_names_a_command_that_shows_it);
	suite_add_tcase(s, t);
	t = tcase_create("registered");
	tcase_add_checked_fixture(t, setup_member, teardown);
	tcase_add_test(t, a_member_that_has_just_started_is_waited_for_until_it_knows_its_quorum);
	tcase_add_test(t, a_command_waits_as_long_as_the_cache_grows);
	tcase_add_test(t, a_member_that_registers_again_is_waited_for_while_it_has_quorum);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
