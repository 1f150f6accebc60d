/*
 * What confluent needs in its folder.
 */
#include "config.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "wire/confluent_folder.h"
#include "wire/service_cfg.h"

#define USER 12345

static char *folder;

static void put(const char *name, const char *text)
{
	CLEANUP(freep) char *path = file_join(folder, name);

	ck_assert_int_eq(file_replace(path, text, strlen(text), 0600, NULL), 0);
}

static void run(const char *line)
{
	CLEANUP(freep) char *script = xasprintf("cd %s && %s", folder, line);

	ck_assert_msg(system(script) == 0, "%s", line);
}

static void setup(void)
{
	folder = test_folder_new();
	run("mkdir cfg ssh && touch cfg/nodes ssh/ca privkey.pem srvcert.pem service.cfg");
}

static void teardown(void)
{
	test_folder_remove(folder);
}

static const struct {
	const char *settings, *error;
} listeners[] = {
	{"[socket]\nbindhost = ::ffff:127.0.0.1\nbindport = 13004\n", NULL},
	{"[socket]\nBindPort: 13004\n", NULL},
	{"", "lacks bindport = 13004"},
	{"[http]\nbindport = 13004\n", "lacks bindport = 13004"},
	{"[socket]\nbindport = 13001\n", "lacks bindport = 13004"},
	{"[socket]\nbindhost = ::1\nbindport = 13004\n", "lacks bindhost"},
};

START_TEST(the_values_count_and_not_who_wrote_them)
{
	struct err err = {""};

	put("service.cfg", listeners[_i].settings);
	ck_assert_int_eq(confluent_folder_check_contents(folder, 13004, &err),
		listeners[_i].error ? -EINVAL : 0);
	ck_assert(!listeners[_i].error || strstr(err.text, listeners[_i].error));
	run("rm srvcert.pem");
	ck_assert_int_eq(confluent_folder_check_contents(folder, 13004, &err), -ENOENT);
}
END_TEST

/* commands NULL: confluent would start. */
static const struct {
	const char *change, *commands;
} changes[] = {
	{"true", NULL},
	{"touch collective.conf && chmod 600 collective.conf", NULL},
	{"chown 0:0 service.cfg && chmod 644 service.cfg", NULL},
	{"chown 0:12345 service.cfg && chmod 640 service.cfg", NULL},
	{"chown -R 0 ssh", NULL},
	{"chown 0:0 service.cfg && chmod 640 service.cfg", "chown -R 12345 service.cfg"},
	{"chown 0 cfg/nodes", "chown -R 12345 cfg"},
	{"chmod 400 cfg/nodes", "chmod -R u+rwX cfg"},
	{"chmod 600 .", "chmod u+rwX ."},
	{"chmod 644 service.cfg && chown -R 0 .",
		"chown 12345 . && chown -R 12345 cfg privkey.pem srvcert.pem ssh"},
};

START_TEST(the_commands_correct_owners_and_modes)
{
	CLEANUP(freep) char *commands = NULL;
	CLEANUP(freep) char *expected = NULL;

	if (suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT))
		return;
	run("chown -R 12345 .");
	run(changes[_i].change);
	ck_assert_int_eq(confluent_folder_check_access(folder, USER, USER, &commands, NULL),
		changes[_i].commands ? -EACCES : 0);
	if (!changes[_i].commands)
		return;
	expected = xasprintf("cd %s && %s", folder, changes[_i].commands);
	ck_assert_str_eq(commands, expected);
	run(commands);
	ck_assert_int_eq(confluent_folder_check_access(folder, USER, USER, &commands, NULL), 0);
}
END_TEST

static const struct {
	const char *settings;
	mode_t mode; /* 0: invalid */
	const char *group;
} sockets[] = {
	{"", 0666, NULL},
	{"[http]\nbindperms = 0600\nbindgroup = web\n", 0666, NULL},
	{"[socket]\nbindperms = 0660\nbindgroup = admins\n", 0660, "admins"},
	{"[DEFAULT]\nBindPerms: 0o600\n", 0600, NULL},
	{"[socket]\nbindperms = rw-rw-r--\n", 0664, NULL},
	{"[socket]\nbindperms = rwx\n", 0700, NULL},
	/* Confluent finds no right in these, and takes its default. */
	{"[socket]\nbindperms = 660\n", 0666, NULL},
	{"[socket]\nbindperms =\n", 0666, NULL},
	{"[socket]\nbindperms = 0680\n", 0, NULL},
	{"[socket]\nbindperms = 0o\n", 0, NULL},
};

START_TEST(the_mode_of_the_socket_is_read_as_by_confluent)
{
	CLEANUP(freep) char *group = NULL;
	mode_t mode = 0;

	put("service.cfg", sockets[_i].settings);
	ck_assert_int_eq(service_cfg_read_socket(folder, &mode, &group, NULL),
		sockets[_i].mode ? 0 : -EINVAL);
	ck_assert_uint_eq(mode, sockets[_i].mode);
	ck_assert_pstr_eq(group, sockets[_i].group);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("confluent_folder");
	TCase *t = tcase_create("confluent_folder");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(
		t, the_values_count_and_not_who_wrote_them, 0, (int)ARRAY_SIZE(listeners));
	tcase_add_loop_test(t, the_commands_correct_owners_and_modes, 0, (int)ARRAY_SIZE(changes));
	tcase_add_loop_test(
		t, the_mode_of_the_socket_is_read_as_by_confluent, 0, (int)ARRAY_SIZE(sockets));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
