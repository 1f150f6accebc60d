#include "config.h"
#include "supervisor/installed.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "io/loop.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define PRINTS(version) "echo 'etcd Version: " version "'"
/* etcd 3.4 on arm64 */
#define UNSUPPORTED                                                                                \
	"[ \"$ETCD_UNSUPPORTED_ARCH\" ] || exit 1\n"                                               \
	"echo 'running etcd on unsupported architecture \"arm64\"'\n" PRINTS("3.4.23")

static const struct {
	const char *scripts[3]; /* in the first folder, the second, and one between; NULL: none */
	const char *data;
	int chosen; /* -1: none */
	const char *version, *error;
} cases[] = {
	{{PRINTS("3.4.23"), PRINTS("3.5.16")}, "", 0, "3.4.23", ""},
	{{PRINTS("3.3.25"), PRINTS("3.5.16")}, "", 1, "3.5.16", ""},
	{{"exit 1", PRINTS("3.6.0-rc.1")}, "", 1, "3.6.0", ""},
	{{"echo hello", PRINTS("3.5.16")}, "", 1, "3.5.16", ""},
	{{PRINTS("3.7.1"), PRINTS("3.5.16")}, "3.4.0", 1, "3.5.16", ""},
	{{UNSUPPORTED, NULL}, "", 0, "3.4.23", ""},
	{{PRINTS("3.3.25"), NULL}, "", -1, "3.3.25", "3.3.25 is too old"},
	{{NULL, PRINTS("3.6.4")}, "3.4.0", -1, "3.6.4", "too new for the data"},
	{{"echo hello", NULL}, "", -1, "", "did not print an etcd version"},
	{{NULL, NULL}, "", -1, "", "etcd is not installed"},

	{{NULL, PRINTS("3.5.16")}, "", 1, "3.5.16", ""},
	{{PRINTS("3.4.23"), PRINTS("3.5.16")}, "", 1, "3.5.16", ""},
	{{PRINTS("3.4.23"), PRINTS("3.5.16")}, "3.4.0", 1, "3.5.16", ""},
	{{PRINTS("3.4.23"), PRINTS("3.6.4")}, "3.4.0", 0, "3.4.23", ""},
	{{PRINTS("3.5.21"), PRINTS("3.5.16")}, "3.5.0", 0, "3.5.21", ""},
	{{PRINTS("3.6.4"), PRINTS("3.5.16")}, "3.5.0", 0, "3.6.4", ""},
	{{NULL, PRINTS("3.5.16")}, "3.6.0", -1, "3.5.16", "too old for the data"},
	{{PRINTS("3.5.16"), PRINTS("3.5.30")}, "3.5.0", 1, "3.5.30", ""},
	{{PRINTS("3.5.9"), PRINTS("3.5.30")}, "", 1, "3.5.30", ""},
	{{PRINTS("3.5.30"), PRINTS("3.5.30")}, "3.5.0", 0, "3.5.30", ""},
	{{PRINTS("3.5.16"), PRINTS("3.5.30"), PRINTS("3.6.4")}, "3.5.0", 1, "3.5.30", ""},
	{{PRINTS("3.4.23"), PRINTS("3.5.30"), PRINTS("3.6.4")}, "3.5.0", 2, "3.6.4", ""},
};

/* The second folder is that of a package. */
#define FIRST_BUNDLED (int)(ARRAY_SIZE(cases) - 12)

static void on_changed(void *arg)
{
	loop_stop(arg);
}

START_TEST(a_program_that_fits_is_found_in_any_folder)
{
	char *roots[] = {test_folder_new(), test_folder_new(), test_folder_new()};
	CLEANUP(freep)
	char *second = xasprintf("%s%s", roots[1], _i < FIRST_BUNDLED ? "" : ETCD_BUNDLED);
	char *folders[] = {roots[0], roots[2], second, NULL};
	char *paths[] = {file_join(roots[0], "etcd"), file_join(second, "etcd"),
		file_join(roots[2], "etcd")};
	struct installed_config config = {
		.folders = (const char *const *)folders, .changed = on_changed};
	struct etcd_versions versions = {.old_log = false};
	struct installed *installed;

	ck_assert_int_eq(file_make_folder(second, 0700, NULL), 0);
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		const char *body = cases[_i].scripts[i];
		CLEANUP(freep) char *script = xasprintf("#!/bin/sh\n%s\n", body ? body : "");

		if (body)
			ck_assert_int_eq(
				file_replace_unsynced(paths[i], script, strlen(script), 0700, NULL),
				0);
	}
	ck_assert_int_eq(loop_new(&config.loop, NULL), 0);
	config.arg = config.loop;
	installed = installed_new(&config);
	if (!installed_look(installed))
		ck_assert_int_eq(loop_run(config.loop, NULL), 0);
	memcpy(versions.data, cases[_i].data, strlen(cases[_i].data));
	installed_require(installed, &versions);
	ck_assert_str_eq(
		installed_program(installed), cases[_i].chosen < 0 ? "" : paths[cases[_i].chosen]);
	ck_assert_str_eq(installed_version(installed), cases[_i].version);
	ck_assert_ptr_nonnull(strstr(installed_trouble(installed), cases[_i].error));
	installed_free(installed);
	loop_free(config.loop);
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		free(paths[i]);
		test_folder_remove(roots[i]);
	}
}
END_TEST

START_TEST(the_restorer_depends_on_the_version)
{
	static const char *const tools[][2] = {{"3.4.23", "etcdctl"}, {"3.5.16", "etcdutl"},
		{"3.6.4", "etcdutl"}, {"", "etcdutl"}};
	char *folder = test_folder_new();
	CLEANUP(freep) char *etcd = file_join(folder, "etcd");
	CLEANUP(freep) char *ctl = file_join(folder, "etcdctl");
	CLEANUP(freep) char *utl = file_join(folder, "etcdutl");
	CLEANUP(freep) char *alone = NULL;
	CLEANUP(freep) char *found = NULL;
	struct err err = {""};

	ck_assert_int_eq(file_replace_unsynced(ctl, "", 0, 0700, NULL), 0);
	/* this machine may have an etcdutl of its own */
	alone = installed_find_restorer(etcd, "3.6.4", &err);
	ck_assert(alone ? strstr(alone, "etcdutl")
			: strstr(err.text, "only be restored with etcdutl"));
	ck_assert_int_eq(file_replace_unsynced(utl, "", 0, 0700, NULL), 0);
	found = installed_find_restorer(etcd, tools[_i][0], &err);
	ck_assert_str_eq(found, strcmp(tools[_i][1], "etcdctl") == 0 ? ctl : utl);
	test_folder_remove(folder);
}
END_TEST

static const struct {
	uid_t user, owner;
	mode_t mode;
	const char *error;
	bool advisory, unknown, trusted;
} owners[] = {
	{0, 0, 0755, "", false, false},
	{0, 0, 0757, "chmod go-w", false, false},
	{0, 12345, 0755, "belongs to user 12345", false, false},
	/* a join */
	{0, 0, 0755, "", true, false},
	{0, 12345, 0755, "", true, true},
	{0, 12345, 0757, "belongs to user 12345", true, false},
	/* etcd's user, and the files of a release archive */
	{12346, 12345, 0755, "", false, false},
	{12346, 12345, 0757, "chmod go-w", false, false},
	/* only root can have chosen it */
	{0, 12345, 0755, "", false, false, true},
	{12346, 12345, 0757, "", false, false, true},
	{0, 12345, 0757, "", true, true, true},
};

START_TEST(a_configured_program_runs_only_after_the_test_of_ownership)
{
	static const char script[] = "#!/bin/sh\n: >\"${0%/*}/out/ran\"\n" PRINTS("3.5.16") "\n";
	char *folder = test_folder_new();
	CLEANUP(freep) char *etcd = file_join(folder, "etcd"), *out = file_join(folder, "out");
	CLEANUP(freep) char *ran = file_join(out, "ran");
	struct installed_config config = {.program = etcd,
		.advisory = owners[_i].advisory,
		.trusted = owners[_i].trusted,
		.changed = on_changed};
	bool runs = !*owners[_i].error && !owners[_i].unknown;

	ck_assert_int_eq(
		file_replace_unsynced(etcd, script, strlen(script), owners[_i].mode, NULL), 0);
	ck_assert(file_make_folder(out, 0777, NULL) == 0 && chmod(folder, 0755) == 0);
	/* without root, or in a user namespace, there are no other users */
	if (!suite_skips(geteuid() != 0, SUITE_NEEDS_ROOT) &&
		chown(etcd, owners[_i].owner, (gid_t)-1) == 0 && seteuid(owners[_i].user) == 0) {
		struct installed *installed;

		ck_assert_int_eq(loop_new(&config.loop, NULL), 0);
		config.arg = config.loop;
		installed = installed_new(&config);
		if (!installed_look(installed))
			ck_assert_int_eq(loop_run(config.loop, NULL), 0);
		ck_assert_ptr_nonnull(strstr(installed_trouble(installed), owners[_i].error));
		ck_assert_str_eq(installed_program(installed), runs ? etcd : "");
		ck_assert(!*installed_trouble(installed) == !*owners[_i].error);
		ck_assert_str_eq(installed_version(installed), runs		    ? "3.5.16"
							       : owners[_i].unknown ? "unknown"
										    : "");
		ck_assert(file_exists(ran) == runs);
		installed_free(installed);
		loop_free(config.loop);
		ck_assert_int_eq(seteuid(0), 0);
	}
	test_folder_remove(folder);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("supervisor: the installed programs");
	TCase *t = tcase_create("installed");

	tcase_add_loop_test(t, a_program_that_fits_is_found_in_any_folder, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(t, the_restorer_depends_on_the_version, 0, 4);
	tcase_add_loop_test(t, a_configured_program_runs_only_after_the_test_of_ownership, 0,
		ARRAY_SIZE(owners));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
