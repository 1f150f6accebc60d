#include "config.h"
#include "remote/sockets.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"

static struct {
	struct loop *loop;
	char *folder, *socket;
	const char *members[32];
	unsigned n;
	char connected[64]; /* the member that a client wanted last */
} test;

static unsigned on_members(const char **ret, unsigned max, void *arg UNUSED)
{
	ck_assert_uint_le(test.n, max);
	memcpy(ret, test.members, test.n * sizeof(*ret));
	return test.n;
}

static uint64_t on_changes(void *arg UNUSED)
{
	uint64_t sum = 1;

	for (unsigned i = 0; i < test.n; i++)
		sum = sum * 31 + (uintptr_t)test.members[i];
	return sum;
}

static void on_connected(int fd, const char *member, void *arg UNUSED)
{
	close(fd);
	snprintf(test.connected, sizeof(test.connected), "%s", member);
}

static void setup(void)
{
	test.n = 0;
	*test.connected = '\0';
	test.folder = test_folder_new();
	test.socket = file_join(test.folder, "api.sock");
	ck_assert_int_eq(loop_new(&test.loop, NULL), 0);
}

static void teardown(void)
{
	loop_free(test.loop);
	test_folder_remove(test.folder);
	free(test.socket);
}

static struct member_sockets *start(void)
{
	const struct member_sockets_config config = {
		.loop = test.loop,
		.socket = test.socket,
		.members = on_members,
		.changes = on_changes,
		.connected = on_connected,
	};

	return member_sockets_new(&config);
}

static char *path(const char *name)
{
	return xasprintf("%s/members/%s", test.folder, name);
}

static bool is_there(void *name)
{
	CLEANUP(freep) char *at = path(name);

	return file_exists(at);
}

static bool is_gone(void *name)
{
	return !is_there(name);
}

static bool was_asked(void *member)
{
	return text_eq(test.connected, member);
}

static void wait_for(bool (*cond)(void *arg), const char *name)
{
	loop_until(test.loop, cond, (void *)name, name);
}

START_TEST(sockets_come_and_go_with_members)
{
	struct member_sockets *sockets = start();
	CLEANUP(freep) char *at = path("mgt2.sock");
	struct client c;
	struct stat st;

	wait_for(is_there, MEMBER_SOCKET_HERE ".sock");
	test.members[test.n++] = "mgt1";
	wait_for(is_there, "mgt1.sock");
	test.members[test.n++] = "mgt2";
	wait_for(is_there, "mgt2.sock");
	ck_assert_int_eq(stat(at, &st), 0);
	ck_assert_int_eq(st.st_mode & 07777, 0666);
	client_connect(&c, test.loop, at);
	wait_for(was_asked, "mgt2");
	client_close(&c);
	test.members[0] = "mgt3";
	wait_for(is_gone, "mgt1.sock");
	wait_for(is_there, "mgt3.sock");
	ck_assert(is_there((void *)"mgt2.sock"));
	member_sockets_free(sockets);
	ck_assert(is_gone((void *)""));
}
END_TEST

START_TEST(many_members_have_one_each)
{
	static char names[32][8];
	struct member_sockets *sockets = start();

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		snprintf(names[i], sizeof(names[i]), "m%zu", i);
		test.members[test.n++] = names[i];
	}
	wait_for(is_there, "m31.sock");
	ck_assert(is_there((void *)"m0.sock"));
	member_sockets_free(sockets);
}
END_TEST

START_TEST(a_folder_that_was_removed_is_there_again)
{
	struct member_sockets *sockets = start();
	CLEANUP(freep) char *folder = path("");
	struct client c;
	CLEANUP(freep) char *at = path("mgt2.sock");

	test.members[test.n++] = "mgt2";
	wait_for(is_there, "mgt2.sock");
	ck_assert_int_eq(file_remove_folder(folder, NULL), 0);
	wait_for(is_there, "mgt2.sock");
	client_connect(&c, test.loop, at);
	wait_for(was_asked, "mgt2");
	client_close(&c);
	member_sockets_free(sockets);
}
END_TEST

START_TEST(sockets_of_a_killed_agent_are_removed)
{
	CLEANUP(freep) char *folder = path("");
	CLEANUP(freep) char *at = path("mgt9.sock");
	struct member_sockets *sockets;

	ck_assert_int_eq(mkdir(folder, 0755), 0);
	ck_assert_int_eq(file_replace(at, "", 0, 0600, NULL), 0);
	sockets = start();
	wait_for(is_gone, "mgt9.sock");
	member_sockets_free(sockets);
}
END_TEST

START_TEST(a_second_agent_leaves_the_sockets_of_the_first_alone)
{
	struct member_sockets *first = start(), *second;
	CLEANUP(freep) char *at = path("mgt2.sock");
	struct stat before, after;

	test.members[test.n++] = "mgt2";
	wait_for(is_there, "mgt2.sock");
	ck_assert_int_eq(stat(at, &before), 0);
	second = start();
	loop_turns(test.loop, 5);
	ck_assert_int_eq(stat(at, &after), 0);
	ck_assert_uint_eq(before.st_ino, after.st_ino);
	member_sockets_free(first);
	wait_for(is_there, "mgt2.sock");
	member_sockets_free(second);
}
END_TEST

START_TEST(other_users_cannot_hold_the_lock)
{
	CLEANUP(freep) char *folder = path(""), *lock = path(".lock");
	struct member_sockets *sockets;
	struct stat st;
	int fd;

	ck_assert_int_eq(mkdir(folder, 0755), 0);
	fd = open(folder, O_RDONLY | O_CLOEXEC);
	ck_assert_int_eq(flock(fd, LOCK_EX), 0);
	sockets = start();
	test.members[test.n++] = "mgt2";
	wait_for(is_there, "mgt2.sock");
	ck_assert(stat(lock, &st) == 0 && (st.st_mode & 077) == 0);
	member_sockets_free(sockets);
	close(fd);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("sockets of members");
	TCase *t = tcase_create("sockets");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, sockets_come_and_go_with_members);
	tcase_add_test(t, other_users_cannot_hold_the_lock);
	tcase_add_test(t, many_members_have_one_each);
	tcase_add_test(t, a_folder_that_was_removed_is_there_again);
	tcase_add_test(t, sockets_of_a_killed_agent_are_removed);
	tcase_add_test(t, a_second_agent_leaves_the_sockets_of_the_first_alone);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
