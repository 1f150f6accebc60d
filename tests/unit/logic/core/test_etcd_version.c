#include "config.h"
#include "core/etcd_version.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/suite.h"

static const struct {
	const char *version;
	const char *running[2], *data;
	bool old_log;
	const char *error; /* a part of it; NULL: it fits */
} checks[] = {
	/* a founder */
	{"3.4.0", {"", ""}, "", false, NULL},
	{"3.7.1", {"", ""}, "", false, NULL},
	{"3.3.25", {"", ""}, "", false, "etcd 3.3.25 is too old: install etcd 3.4 or later"},
	/* a new member */
	{"3.4.1", {"3.4.23", ""}, "", false, NULL},
	{"3.5.16", {"3.4.23", ""}, "", false, NULL},
	{"3.6.4", {"3.4.23", ""}, "", false,
		"3.6.4 is too new for a cluster that runs 3.4.23: install etcd 3.4 or 3.5,"},
	{"3.7.1", {"3.5.16", ""}, "", false, "install etcd 3.5 or 3.6,"},
	{"4.0.0", {"3.7.1", ""}, "", false, "too new"},
	{"3.10.0", {"3.9.1", ""}, "", false, NULL},
	{"3.4.23", {"3.5.16", ""}, "", false, "3.4.23 is too old for a cluster that runs 3.5.16"},
	{"", {"3.4.23", ""}, "", false, "too old"},
	/* during an upgrade */
	{"3.4.23", {"3.5.16", "3.4.23"}, "", false, NULL},
	{"3.5.16", {"3.4.23", "3.5.16"}, "", false, NULL},
	{"3.6.4", {"3.5.16", "3.4.23"}, "", false, "too new for a cluster that runs 3.4.23"},
	{"3.4.23", {"3.4.23", "3.6.4"}, "", false, "too old for a cluster that runs 3.6.4"},
	/* with data */
	{"3.4.23", {"", ""}, "3.4.0", false, NULL},
	{"3.5.16", {"", ""}, "3.4.0", false, NULL},
	{"3.6.4", {"", ""}, "3.4.0", false,
		"3.6.4 is too new for the data, which was written by etcd 3.4: install etcd 3.5,"},
	{"3.6.4", {"3.5.16", ""}, "3.4.0", false, "too new for the data"},
	{"3.4.23", {"", ""}, "3.5.0", false, "too old for the data, which was written by etcd 3.5"},
	{"3.6.4", {"3.4.23", ""}, "3.5.0", false, NULL}, /* the list of members is outdated */
	/* data that have no version yet */
	{"3.6.4", {"", ""}, "3.0.0", false, NULL},
	{"3.6.4", {"3.4.23", ""}, "3.0.0", false, "too new for a cluster that runs"},
	/* the way to 3.6 */
	{"3.6.4", {"3.5.30", "3.5.16"}, "3.5.0", false, "can't follow etcd 3.5.16"},
	{"3.6.4", {"3.5.9", "3.5.30"}, "", false, "can't follow etcd 3.5.9"},
	{"3.6.4", {"3.6.4", "3.5.25"}, "3.5.0", false, "first run etcd 3.5.26 or a later 3.5"},
	{"3.6.4", {"3.5.26", "3.5.100"}, "3.5.0", false, NULL},
	{"3.5.30", {"3.6.4", "3.5.16"}, "3.5.0", false, NULL},
	{"3.6.4", {"3.5.16", ""}, "3.6.0", false, NULL},
	/* two steps in quick succession */
	{"3.7.1", {"", ""}, "3.5.0", false, "install etcd 3.6,"},
	{"3.7.1", {"", ""}, "3.6.0", true, "etcd 3.6 must run for a few minutes first"},
	{"3.6.9", {"", ""}, "3.6.0", true, NULL},
	{"3.7.1", {"", ""}, "3.6.0", false, NULL},
};

START_TEST(a_program_fits_the_cluster_s_minor_version_or_has_the_next)
{
	struct etcd_versions versions = {.old_log = checks[_i].old_log};
	struct err err = {""};
	int rc;

	snprintf(versions.data, sizeof(versions.data), "%s", checks[_i].data);
	etcd_versions_add(&versions, checks[_i].running[0]);
	etcd_versions_add(&versions, checks[_i].running[1]);
	rc = etcd_version_check(checks[_i].version, &versions, &err);
	ck_assert_msg(rc == (checks[_i].error ? -EPROTONOSUPPORT : 0), "%d: %s", rc, err.text);
	ck_assert_msg(!rc || strstr(err.text, checks[_i].error), "%s", err.text);
	ck_assert_uint_lt(strlen(err.text), 256);
}
END_TEST

static const struct {
	struct etcd_programs programs;
	struct etcd_versions versions;
	size_t chosen;
	bool fits;
} picks[] = {
	{{{"3.4.23", "3.5.16"}, 2}, {.data = ""}, 0, true},
	{{{"3.3.25", "3.5.16"}, 2}, {.data = ""}, 1, true},
	{{{"3.7.1", "3.6.4", "3.5.16"}, 3}, {.oldest = "3.4.23", .newest = "3.4.23"}, 2, true},
	{{{"3.4.23", "3.5.16"}, 2}, {.data = "3.5.0"}, 1, true},
	{{{"3.7.1", "3.6.4"}, 2}, {.data = "3.6.0", .old_log = true}, 1, true},
	{{{"3.3.25", "3.7.1", "3.6.4"}, 3}, {.data = "3.4.0"}, 1, false},
	{{{"3.6.4", "3.5.30"}, 2}, {.data = "3.5.0", .oldest = "3.5.16"}, 1, true},
	{{{"3.6.4", "3.5.30"}, 2}, {.data = "3.5.0", .stale_members = true}, 1, true},
	{{{"3.6.4", "3.5.30"}, 2}, {.data = "3.6.0", .stale_members = true}, 0, true},
};

START_TEST(the_first_program_that_fits_is_chosen)
{
	size_t chosen;
	int rc = etcd_version_pick(&picks[_i].programs, &picks[_i].versions, &chosen, NULL);

	ck_assert_int_eq(rc == 0, picks[_i].fits);
	ck_assert_uint_eq(chosen, picks[_i].chosen);
}
END_TEST

START_TEST(only_minor_versions_are_compared)
{
	ck_assert(etcd_version_is_older("3.4.23", "3.5.0"));
	ck_assert(etcd_version_is_older("3.9.1", "3.10.0"));
	ck_assert(!etcd_version_is_older("3.5.16", "3.5.17"));
	ck_assert(!etcd_version_is_older("3.5.16", "3.4.23"));
	ck_assert(!etcd_version_is_older("", "3.4.23"));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("core/etcd_version");
	TCase *t = tcase_create("etcd_version");

	tcase_add_loop_test(t, a_program_fits_the_cluster_s_minor_version_or_has_the_next, 0,
		ARRAY_SIZE(checks));
	tcase_add_loop_test(t, the_first_program_that_fits_is_chosen, 0, ARRAY_SIZE(picks));
	tcase_add_test(t, only_minor_versions_are_compared);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
