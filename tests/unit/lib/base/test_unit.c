/*
 * The state of a unit, from systemd's files.
 */
#include "config.h"

#include <errno.h>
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

static void put(const char *root, const char *name, const char *text)
{
	CLEANUP(freep) char *path = file_join(root, name);
	CLEANUP(freep) char *folder = xstrndup(path, (size_t)(strrchr(path, '/') - path));

	ck_assert_int_eq(file_make_folder(folder, 0755, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(path, text, strlen(text), 0644, NULL), 0);
}

START_TEST(a_unit_is_unused_unless_it_runs_or_starts_at_boot)
{
	char *root = test_folder_new();

	for (const char *const *name = cases[_i].files; *name; name++)
		put(root, *name, "");
	ck_assert_int_eq(unit_is_unused(root, "a.service"), cases[_i].unused);
	test_folder_remove(root);
}
END_TEST

/* Returns milliseconds, or the error. */
static int64_t watchdog(const char *root)
{
	usec_t span;
	const int rc = unit_read_watchdog(root, "a.service", "ours.conf", &span);

	return rc < 0 ? rc : span / USEC_PER_MSEC;
}

static const struct {
	const char *line;
	int64_t msec;
} spans[] = {
	{"WatchdogSec=30s", 30000},
	{"WatchdogSec=300", 300000},
	{" WatchdogSec = 4min 30 s \r", 270000},
	{"WatchdogSec=1.5h1500ms", 5401500},
	{"WatchdogSec=1\nWatchdogSec=2", 2000},
	{"#WatchdogSec=30s", 0},
	{"WatchdogSec=0", 0},
	{"WatchdogSec=", 0},
	{"WatchdogSec=infinity", 0},
	{"WatchdogSec=-30", 0},
	{"WatchdogSec=1e3", 0},
	{"WatchdogSec=1.2.3", 0},
	{"WatchdogSec=30 apples", 0},
	{"WatchdogSec=99999999999999999999999w", 0},
};

START_TEST(the_watchdog_is_a_time_span)
{
	char *root = test_folder_new();

	put(root, INSTALLED, spans[_i].line);
	ck_assert_int_eq(watchdog(root), spans[_i].msec);
	test_folder_remove(root);
}
END_TEST

START_TEST(each_dropin_but_the_skipped_one_changes_the_watchdog)
{
	char *root = test_folder_new();

	ck_assert_int_eq(watchdog(root), -ENOENT);
	put(root, INSTALLED, "[Service]\nWatchdogSec=300s\n");
	put(root, MASKED ".d/ours.conf", "[Service]\nWatchdogSec=0\n");
	ck_assert_int_eq(watchdog(root), 300000);
	put(root, MASKED ".d/10-site.conf", "[Service]\nWatchdogSec=10min\n");
	ck_assert_int_eq(watchdog(root), 600000);
	put(root, MASKED ".d/override.conf", "[Service]\nWatchdogSec=0\n");
	ck_assert_int_eq(watchdog(root), 0);
	test_folder_remove(root);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("unit");
	TCase *t = tcase_create("unit");

	tcase_add_loop_test(
		t, a_unit_is_unused_unless_it_runs_or_starts_at_boot, 0, ARRAY_SIZE(cases));
	tcase_add_loop_test(t, the_watchdog_is_a_time_span, 0, ARRAY_SIZE(spans));
	tcase_add_test(t, each_dropin_but_the_skipped_one_changes_the_watchdog);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
