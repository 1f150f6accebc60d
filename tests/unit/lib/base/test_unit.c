/*
 * The state of a unit, from systemd's files.
 */
#include "config.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/unit.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

#define INSTALLED   "usr/lib/systemd/system/a.service"
#define ENABLED	    "etc/systemd/system/multi-user.target.wants/a.service"
#define WANTED	    "usr/lib/systemd/system/basic.target.wants/a.service"
#define WANTED_ONCE "run/systemd/system/basic.target.wants/a.service"
#define MASKED	    "etc/systemd/system/a.service"
#define RUNNING	    "run/systemd/units/invocation:a.service"

static const struct {
	const char *files[4];
	bool unused;
} cases[] = {
	{{NULL}, false},
	{{INSTALLED}, true},
	{{INSTALLED, ENABLED}, false},
	{{INSTALLED, WANTED}, false},
	{{INSTALLED, WANTED_ONCE}, true},
	{{INSTALLED, RUNNING}, false},
	{{INSTALLED, ENABLED, MASKED}, true},
	{{INSTALLED, MASKED, RUNNING}, false},
};

START_TEST(a_unit_is_unused_unless_it_runs_or_starts_at_boot)
{
	char *root = test_folder_new();

	for (const char *const *name = cases[_i].files; *name; name++) {
		CLEANUP(freep) char *path = file_join(root, *name);
		CLEANUP(freep) char *folder = xstrndup(path, (size_t)(strrchr(path, '/') - path));

		ck_assert_int_eq(file_make_folder(folder, 0755, NULL), 0);
		ck_assert_int_eq(file_replace_unsynced(path, "", 0, 0644, NULL), 0);
	}
	ck_assert_int_eq(unit_is_unused(root, "a.service"), cases[_i].unused);
	test_folder_remove(root);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("unit");
	TCase *t = tcase_create("unit");

	tcase_add_loop_test(
		t, a_unit_is_unused_unless_it_runs_or_starts_at_boot, 0, ARRAY_SIZE(cases));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
