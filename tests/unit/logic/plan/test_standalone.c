#include "config.h"
#include "plan/standalone.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"

#define MANAGER	   "nodes/n1/collective.manager"
#define CANDIDATES "groups/rack/collective.managercandidates"
#define PENDING	   "nodes/n1/deployment.pendingprofile"
#define ARMED	   "nodes/n1/deployment.apiarmed"

/* mgt1 leaves mgt2 and mgt3. n1 is in the group rack, and the profile "image" is diskless. */
static const struct {
	const char *what;
	bool stale;
	const char *keys[3][2];
	const char *changes; /* an attribute without "=" is left out */
	const char *note;    /* a part of the notes; NULL: there are none */
	bool single;	     /* mgt1 is the only member */
} rows[] = {
	{"a node that the collective will move", false,
		{{MANAGER, "mgt1"}, {CANDIDATES, "mgt1,mgt3"}}, "collective.manager=mgt3 ",
		"nodeattrib 'n1' collective.manager=mgt1\n"},
	{"the same by inheritance, and without quorum", true,
		{{"groups/rack/collective.manager", "mgt1"}, {CANDIDATES, "mgt[1:3]"}},
		"collective.manager=mgt2 ", "leaves n1 to the other candidates"},
	{"no other candidate", false, {{MANAGER, "mgt1"}, {CANDIDATES, "mgt1,gone"}}, ""},
	{"no candidates", false, {{MANAGER, "mgt1"}}, ""},
	{"no manager", false, {{CANDIDATES, "mgt1,mgt2"}}, ""},
	{"another member's node", false, {{MANAGER, "mgt3"}, {CANDIDATES, "mgt[1:3]"}}, "",
		"nodeattrib everything collective.manager=mgt1\n"},
	{"armed at present", false, {{PENDING, "el9"}, {ARMED, "once"}},
		"deployment.pendingprofile deployment.apiarmed ", "can still install them: n1\n"},
	{"armed on a single server", false, {{PENDING, "el9"}, {ARMED, "once"}}, "",
		.single = true},
	{"armed in the cache", true, {{PENDING, "el9"}, {ARMED, "once"}},
		"deployment.pendingprofile deployment.apiarmed ",
		"nodeattrib 'n1' deployment.pendingprofile=el9 deployment.apiarmed=once\n"},
	{"armed by a group", true, {{"groups/rack/deployment.apiarmed", "continuous"}},
		"deployment.apiarmed= ", "nodeattrib 'n1' deployment.apiarmed=continuous\n"},
	{"a group's profile below the node's own", true,
		{{PENDING, "el9"}, {"groups/everything/deployment.pendingprofile", "el8"}},
		"deployment.pendingprofile= ", "deployment.pendingprofile=el9\n"},
	{"installed and locked", true,
		{{"nodes/n1/deployment.profile", "el9"}, {"nodes/n1/deployment.lock", "locked"}},
		""},
	{"diskless", true, {{PENDING, "image"}, {ARMED, "continuous"}}, ""},
	{"diskless, and armed once", true, {{PENDING, "image"}, {ARMED, "once"}},
		"deployment.apiarmed ", "nodeattrib 'n1' deployment.apiarmed=once\n"},
};

static bool on_diskless(const char *profile, const void *arg UNUSED)
{
	return text_eq(profile, "image");
}

static void on_note(const char *line, void *arg)
{
	ck_assert_int_eq(buf_printf(arg, "%s\n", line), 0);
}

START_TEST(a_leaving_confluent_takes_no_console_and_arms_no_installed_node)
{
	static const char *const members[] = {"mgt1", "mgt2", "mgt3"};
	const struct standalone_config config = {.self = "mgt1",
		.members = members,
		.n_members = rows[_i].single ? 1 : ARRAY_SIZE(members),
		.stale = rows[_i].stale,
		.is_diskless = on_diskless};
	CLEANUP(db_freep) struct db *db = db_new(1);
	CLEANUP(standalone_freep) struct standalone *s = NULL;
	CLEANUP(buf_done) struct buf shown = BUF_INIT(4096);
	CLEANUP(buf_done) struct buf notes = BUF_INIT(4096);
	struct standalone_change changes[STANDALONE_CHANGES_MAX];
	uint32_t node;
	size_t n;

	ck_assert_int_eq(test_put(db, "groups/rack/noderange", ""), 0);
	ck_assert_int_eq(test_put(db, "nodes/n1/groups", "rack"), 0);
	for (size_t i = 0; rows[_i].keys[i][0]; i++)
		ck_assert_int_eq(test_put(db, rows[_i].keys[i][0], rows[_i].keys[i][1]), 0);
	ck_assert(db_node_find(db, "n1", &node));
	s = standalone_new(db, &config);
	n = standalone_node(s, node, changes);
	for (size_t i = 0; i < n; i++) {
		const char *value = changes[i].value;

		ck_assert_int_eq(buf_printf(&shown, "%s%s%s ", changes[i].attribute,
					 value ? "=" : "", value ? value : ""),
			0);
	}
	ck_assert_msg(text_eq(buf_cstr(&shown), rows[_i].changes), "%s: %s", rows[_i].what,
		buf_cstr(&shown));
	standalone_each_note(s, on_note, &notes);
	ck_assert_msg(
		rows[_i].note ? strstr(buf_cstr(&notes), rows[_i].note) != NULL : notes.len == 0,
		"%s: %s", rows[_i].what, buf_cstr(&notes));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("plan_standalone");
	TCase *tc = tcase_create("standalone");

	tcase_add_loop_test(tc, a_leaving_confluent_takes_no_console_and_arms_no_installed_node, 0,
		(int)ARRAY_SIZE(rows));
	suite_add_tcase(s, tc);
	return s;
}

SUITE_MAIN_STATELESS(suite)
