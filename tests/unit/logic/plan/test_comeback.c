/*
 * Which former values of the deployment state come back, a row each, and the lines for those that do not.
 */
#include "config.h"
#include "plan/comeback.h"

#include "base/buf.h"
#include "base/text.h"
#include "model/deployment.h"
#include "tests/lib/suite.h"

#define ARMS	 "would arm a node"
#define DEPLOYS	 "would deploy a node"
#define UNLOCKS	 "would unlock a node"
#define REVIVES	 "would revive a former key"
#define REPLACES "would replace the present deployment state"

/* clang-format off */
static const struct row {
	const char *attribute, *present, *former;
	const char *backup, *undo, *alone; /* the objection in each way */
	bool diskless, locked;
} rows[] = {
	{"location.u", "1", "2"},
	{"collective.manager", "mgt1", "mgt2"},
	{APIKEY_ARMED, "", "once", ARMS, ARMS, ARMS},
	{APIKEY_ARMED, "", "continuous", ARMS, ARMS, ARMS},
	{APIKEY_ARMED, "once", "", REPLACES},
	{APIKEY_ARMED, "once", "once", NULL, NULL, ARMS},
	{APIKEY_TOKEN, "", "x", ARMS, ARMS, ARMS},
	{DEPLOYMENT_PENDING, "", "el9", DEPLOYS, DEPLOYS, DEPLOYS},
	{DEPLOYMENT_PENDING, "el9", "", REPLACES},
	{DEPLOYMENT_STAGED, "", "el9", REPLACES},
	{DEPLOYMENT_PROFILE, "el9", "el8", REPLACES},
	{DEPLOYMENT_LOCK, "locked", "autolock", UNLOCKS, UNLOCKS},
	{DEPLOYMENT_LOCK, "autolock", "", UNLOCKS, UNLOCKS},
	{DEPLOYMENT_LOCK, "autolock", "locked", REPLACES},
	{APIKEY_HASH, "b", "a", REVIVES, REVIVES},
	{APIKEY_SEALED, "b", "a", REVIVES, REVIVES},

	{DEPLOYMENT_PENDING, "", "image", .diskless = true},
	{APIKEY_ARMED, "", "continuous", .diskless = true},
	{APIKEY_ARMED, "", "once", ARMS, ARMS, ARMS, .diskless = true},
	{APIKEY_HASH, "b", "a", REVIVES, REVIVES, .diskless = true},
	{DEPLOYMENT_PENDING, "", "image", DEPLOYS, .diskless = true, .locked = true},
};
/* clang-format on */

static void expect(const struct row *row, enum comeback_way way, const char *expected)
{
	const struct comeback comeback = {way, row->diskless, row->locked};
	const char *present = way == COMEBACK_ALONE ? "" : row->present;

	ck_assert_pstr_eq(
		comeback_objection(&comeback, row->attribute, present, row->former), expected);
}

START_TEST(each_way_has_its_objection)
{
	expect(&rows[_i], COMEBACK_BACKUP, rows[_i].backup);
	expect(&rows[_i], COMEBACK_UNDO, rows[_i].undo);
	expect(&rows[_i], COMEBACK_ALONE, rows[_i].alone);
}
END_TEST

static void print_line(const char *command, void *arg)
{
	ck_assert_int_eq(buf_printf(arg, "%s\n", command), 0);
}

START_TEST(nodes_with_the_same_values_share_a_line_that_is_safe_to_paste)
{
	CLEANUP(comeback_held_done) struct comeback_held held = {0};
	CLEANUP(buf_done) struct buf lines = BUF_INIT(4096);

	comeback_hold(&held, "n2", "el9", "once");
	comeback_hold(&held, "n3", "$(reboot)", "; reboot");
	comeback_hold(&held, "n1", "el9", "once");
	comeback_hold(&held, "n4", "", "continuous");
	comeback_hold(&held, "n5", "", "");
	comeback_each_command(&held, print_line, &lines);
	ck_assert_str_eq(buf_cstr(&lines),
		"nodeattrib 'n4' " APIKEY_ARMED "=continuous\n"
		"nodeattrib 'n3' " DEPLOYMENT_PENDING "=PROFILE " APIKEY_ARMED "=once\n"
		"nodeattrib 'n[1:2]' " DEPLOYMENT_PENDING "=el9 " APIKEY_ARMED "=once\n");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("comeback");
	TCase *t = tcase_create("comeback");

	tcase_add_loop_test(t, each_way_has_its_objection, 0, (int)ARRAY_SIZE(rows));
	tcase_add_test(t, nodes_with_the_same_values_share_a_line_that_is_safe_to_paste);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
