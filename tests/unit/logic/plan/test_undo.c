/*
 * The rules of docs/reference/undo.md, a row each. The site is that of furnish_nodes().
 *
 * A script has commands with ';' between them. "move" is a write of the leader, and "report" one of a node; neither is undone.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "plan/undo.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define U	"location.u"
#define MANAGER "collective.manager"
#define PENDING "deployment.pendingprofile"
#define ARMED	"deployment.apiarmed"
#define LOCK	"deployment.lock"
#define TOKEN	"secret.selfapiarmtoken"
#define KEY	"crypted.selfapikey"
#define SEALED	"deployment.sealedapikey"

/* clang-format off */
static const struct row {
	const char *before, *undone, *since;
	const char *keys;   /* "KEY=VALUE" and "!KEY" with blanks between; NULL: all are as before */
	const char *said;   /* a part of what is kept, or of a nodedeploy; NULL: nothing is said */
	const char *during; /* between the first unit and its commit */
} rows[] = {
	/* Nothing has happened since. */
	{"set n1 " U " 1", "set n1-n2 " U " 2"},
	{"set n1 secret.ipmikg old", "remove n1"},
	{"", "define n6 rack1"},
	{"", "rename n1 m1"},
	{"", "gremove rack1"},
	{"", "grename rack1 r1"},
	{"", "gremove dyn"},

	/* What it changes. */
	{"", "set n1-n2 " U " 2", "set n1 " U " 3", "nodes/n1/" U "=3 !nodes/n2/" U, "n1: " U " was changed since"},
	{"set n1 " MANAGER " a", "set n1 " MANAGER " b", "move n1 " MANAGER " c"},
	{"", "set n1 " MANAGER " b", "set n1 " MANAGER " c", "nodes/n1/" MANAGER "=c", "was changed since"},
	{"gdefine g3", "set n1 groups g2", "set n1 groups g3,g2", "nodes/n1/groups=g3,rack1"},
	{"", "set n1 groups g2", "gremove rack1", "nodes/n1/groups=", "rack1 is no longer a group"},
	{"", "define n6", "set n6 " U " 1", "nodes/n6/" U "=1", "so it is not removed"},
	{"", "gdefine g3", "gset g3 " U " 1", "groups/g3/" U "=1", "so it is not removed"},
	{"", "gdefine g3", "set n5 groups g3", "groups/g3/noderange=", "it has further nodes"},
	{"set n1 " U " 1", "remove n1", "define n1", "nodes/n1/groups= !nodes/n1/" U, "defined again since"},
	{"", "gremove rack1", "gdefine rack1"},
	{"", "rename n1 m1", "set m1 " U " 1", "nodes/n1/" U "=1 !nodes/m1/groups"},
	{"", "grename g2 g3", "gset g3 " U " 1", "groups/g2/" U "=1 !groups/g3/noderange"},
	{"", "rename n1 m1", "define n1", "nodes/m1/groups=rack1", "its former name is in use"},
	{"", "set n1 " U " 1", "remove n1", "!nodes/n1/groups", "removed or renamed since"},

	/* What others write during the undo is kept, too. */
	{"", "define n6", "", "nodes/n6/" U "=1", "so it is not removed", "set n6 " U " 1"},
	{"", "set n1 " U " 1", "", "nodes/n1/" U "=2", "was changed since", "set n1 " U " 2"},
	{"set n1 " U " 1", "set n1 " U " 2", "", "!nodes/n1/" U, "was changed since", "clear n1 " U},
	{"set n1 " U " 1", "clear n1 " U, "", "!nodes/n1/" U, "removed or renamed since", "remove n1"},
	{"set n1 " U " 1", "remove n1", "", "!nodes/n1/" U, "defined again since", "define n1"},
	{"", "remove n1", "", "nodes/n1/groups=", "rack1 is no longer a group", "gremove rack1"},

	/* What it never restores. */
	{"set n1 " ARMED " once", "remove n1", "", "nodes/n1/groups=rack1 !nodes/n1/" ARMED, "would arm"},
	{"set n1 " TOKEN " x", "clear n1 " TOKEN, "", "!nodes/n1/" TOKEN, "would arm"},
	{"", "set n1 " ARMED " once"},
	{"", "lock n1 locked", "", "nodes/n1/" LOCK "=locked", "would unlock"},
	{"", "lock n1 autolock", "", "nodes/n1/" LOCK "=autolock", "would unlock"},
	{"lock n1 autolock", "lock n1 locked", "", "nodes/n1/" LOCK "=locked", "would unlock"},
	{"lock n1 locked", "lock n1 autolock"},
	{"set n1 " KEY " a", "set n1 " KEY " b", "", "nodes/n1/" KEY "=$6$b", "would revive"},
	{"set n1 " SEALED " a", "set n1 " SEALED " b", "", "nodes/n1/" SEALED "=b", "would revive"},
	{"set n1 " KEY " a;set n1 " SEALED " a;lock n1 locked", "remove n1"},

	/* The same through groups. */
	{"gset rack1 " ARMED " continuous", "set n1 groups g2", "", "nodes/n1/groups=rack1 nodes/n1/" ARMED "=", "overridden"},
	{"gset g2 " LOCK " locked", "set n1 groups g2", "", "nodes/n1/" LOCK "=locked", "lock=unlocked"},
	{"gset rack1 " ARMED " once", "gclear rack1 " ARMED, "", "!groups/rack1/" ARMED, "rack1: " ARMED " would arm"},
	{"", "gset rack1 " LOCK " locked", "", "groups/rack1/" LOCK "=locked", "would unlock"},
	{"set n1 groups rack1,g2;gset g2 " ARMED " once", "gset rack1 " ARMED, "", "groups/rack1/" ARMED "=", "would arm"},
	{"set n5 groups g2;gset g2 " ARMED " once", "gset rack1 " ARMED},

	/* Profiles; "image" is diskless. */
	{"set n1 " PENDING " image", "set n1 " ARMED " once;set n1 " PENDING " el9"},
	{"set n1 " PENDING " image", "remove n1"},
	{"gset rack1 " PENDING " image", "set n1 " PENDING " el9"},
	{"gset rack1 " PENDING " image", "gremove rack1"},
	{"", "set n1 " PENDING " el9"},
	{"set n1-n3 " PENDING " el8", "set n1-n3 " PENDING " el9", "", "nodes/n1/" PENDING "=", "nodedeploy 'n[1:3]' -n el8"},
	{"set n1 " PENDING " el8", "remove n1", "", "!nodes/n1/" PENDING, "nodedeploy 'n1' -n el8"},
	{"set n1 " PENDING " $(reboot)", "remove n1", "", "!nodes/n1/" PENDING, "nodedeploy 'n1' -n PROFILE"},
	{"gset rack1 " PENDING " el8", "set n1 " PENDING " el9", "", "nodes/n1/" PENDING "=", "-n el8"},
	{"gset rack1 " PENDING " el8;gset g2 " PENDING " el9", "set n1 groups g2", "", "nodes/n1/" PENDING "=", "-n el8"},
	{"gset rack1 " PENDING " el8", "gset rack1 " PENDING " el9", "", "groups/rack1/" PENDING "=", "el8 is the profile for"},

	/* Ranges. */
	{"", "set n1 " U " 1;report n1 " U " 2;set n1 " U " 3", "", "nodes/n1/" U "=2", "in between"},
	{"", "define n6 rack1;set n6 " U " 1;report n6 " U " 2;set n6 " U " 3", "", "nodes/n6/" U "=3", "in between"},
	{"", "define n6 rack1;set n6 " U " 1;report n6 groups g2;set n6 groups rack1", "", "nodes/n6/" U "=1", "in between"},
	{"set n1 " U " 1", "set n1 " U " 2;set n1 " U " 3;clear n1 " U ";remove n1"},
	{"", "gdefine g3;define n6 g3;set n1 groups g3;gremove rack1;define n7;remove n7"},
	{"set n1 " KEY " a", "remove n1;define n1 g2"},
	{"", "set n1 " U " 1;rename n1 m1;rename n2 m2;set m2 " U " 2;grename rack1 r1"},
	{"", "set n1 " U " 1;report n1 deployment.state up;move n1 " MANAGER " b;set n1 " U " 2", "",
		"!nodes/n1/" U " nodes/n1/deployment.state=up nodes/n1/" MANAGER "=b"},
	{"", "set n1 " U " 1;report n1 deployment.state up;remove n1", "", "!nodes/n1/" U " nodes/n1/deployment.state=up"},
};
/* clang-format on */

static struct world world;
static struct member member;
static int64_t moved_at;
static struct buf said;

static void set_up(void)
{
	world = (struct world){.next_index = 1};
	member_init(&member);
	furnish_nodes(&world, &member);
	buf_init(&said, 4096);
	moved_at = 0;
}

static void tear_down(void)
{
	world_done(&world);
	member_done(&member);
	buf_done(&said);
}

static void run_command(const char *verb, const char *object, const char *name, const char *value)
{
	const enum plan_how how = strstr(verb, "clear") ? PLAN_CLEAR : PLAN_TYPED;
	struct plan *plan = NULL;
	int rc = 0;

	if (text_eq(verb, "define"))
		make_nodes(&world, &member, object, *name ? name : NULL);
	else if (text_eq(verb, "gdefine"))
		make_group(&world, &member, object);
	else if (text_eq(verb, "remove"))
		rc = plan_new_node_delete(&plan, member.db, NULL, object, NULL);
	else if (text_eq(verb, "gremove"))
		rc = plan_new_group_delete(&plan, member.db, NULL, object, NULL);
	else if (text_eq(verb, "rename"))
		rc = plan_new_node_rename(&plan, member.db, NULL, object, name, NULL);
	else if (text_eq(verb, "grename"))
		rc = plan_new_group_rename(&plan, member.db, NULL, object, name, NULL);
	else if (text_eq(verb, "lock"))
		rc = plan_new_node_lock(&plan, member.db, NULL, object, name, NULL);
	else if (*verb == 'g')
		set_group(&world, &member, object, name, how, value);
	else
		set_node(&world, &member, object, name, how, value);
	ck_assert_int_eq(rc, 0);
	if (plan)
		carry_out(&world, &member, plan);
}

static const char *value_before(size_t event)
{
	for (size_t i = event; i-- > 0;) {
		if (text_eq(world.events[i].key, world.events[event].key))
			return world.events[i].value;
	}
	return NULL;
}

/* undo: gets the writes; may be NULL, and so may the script. */
static void run(const char *script, struct undo *undo)
{
	CLEANUP(freep) char *copy = xstrdup_null(script);
	char *rest = copy;
	const char *line;

	while ((line = strsep(&rest, ";")) && *line) {
		char verb[64], object[64], name[64] = "", value[64] = "";
		size_t i = world.n_events;

		ck_assert_int_ge(sscanf(line, "%63s %63s %63s %63s", verb, object, name, value), 2);
		run_command(verb, object, name, value);
		if (text_eq(verb, "move"))
			moved_at = world.revision;
		if (!undo || text_eq(verb, "move") || text_eq(verb, "report"))
			continue;
		for (; i < world.n_events; i++) {
			const struct event *e = &world.events[i];

			ck_assert_int_eq(
				undo_add(undo, e->key, value_before(i), e->value, e->revision), 0);
		}
	}
}

static char *on_unseal(const char *key UNUSED, const char *sealed, void *arg UNUSED)
{
	return xstrdup(strrchr(sealed, ':') + 1);
}

static bool on_moved(int64_t revision, void *arg UNUSED)
{
	return revision == moved_at;
}

static bool on_diskless(const char *profile, void *arg UNUSED)
{
	return text_eq(profile, "image");
}

static void on_report(const char *kind UNUSED, const char *name, const char *text, void *arg)
{
	if (arg)
		ck_assert_int_eq(buf_printf(arg, "%s: %s\n", name, text), 0);
}

static void on_deployment(const char *command, void *arg)
{
	on_report("", "deploy", command, arg);
}

static struct undo *checked(const char *undone, const char *since)
{
	struct undo *undo = undo_new(&(struct undo_env){.unseal = on_unseal,
		.moved = on_moved,
		.is_diskless = on_diskless,
		.preview = on_report});

	run(undone, undo);
	run(since, NULL);
	while (undo_check(undo, member.db))
		;
	return undo;
}

static void write_undo(struct undo *undo, const char *during)
{
	struct plan *plan = plan_new_undo(undo);
	struct plan_unit *unit;
	const char *from, *to;

	if (during) {
		while (plan_next(plan, member.db, &unit) != PLAN_UNIT)
			;
		run(during, NULL);
		ck_assert(!world_commit(&world, unit));
		plan_retry(plan, unit, world.revision);
	}
	carry_out(&world, &member, plan);
	for (size_t at = 0; undo_next_rename(undo, &at, &from, &to);)
		run_command("grename", from, to, "");
	for (size_t at = 0; undo_next_kept(undo, &at, on_report, &said);)
		;
	undo_each_deployment(undo, on_deployment, &said);
}

static void expect_keys(const char *keys)
{
	CLEANUP(freep) char *copy = xstrdup(keys);
	char *rest = copy, *value;

	while ((value = strsep(&rest, " "))) {
		const char *key = strsep(&value, "=");

		assert_key(&world, key + (*key == '!'), value);
	}
}

START_TEST(each_rule_holds)
{
	const struct row *row = &rows[_i];
	CLEANUP(freep) char *before = NULL;
	CLEANUP(freep) char *after = NULL;
	struct undo *undo;

	run(row->before, NULL);
	before = world_below(&world, "");
	undo = checked(row->undone, row->since);
	ck_assert_int_eq(undo_tangled_at(undo), 0);
	write_undo(undo, row->during);
	undo_free(undo);
	after = world_below(&world, "");
	if (row->keys)
		expect_keys(row->keys);
	else
		ck_assert_str_eq(after, before);
	ck_assert_msg(row->said ? strstr(buf_cstr(&said), row->said) != NULL : !said.len, "%s: %s",
		row->undone, buf_cstr(&said));
}
END_TEST

static const char *const tangles[] = {
	"rename n2 m2;rename n1 n2",
	"rename n1 m1;rename m1 k1",
	"rename n1 m1;define n1",
	"rename n1 m1;rename n2 n1;rename m1 n2",
	"grename rack1 r1;gdefine rack1",
};

START_TEST(renames_that_reuse_a_name_are_noticed)
{
	struct undo *undo = checked(tangles[_i], NULL);

	ck_assert_int_eq(undo_tangled_at(undo), world.revision);
	undo_free(undo);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("undo");
	TCase *t = tcase_create("undo");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, each_rule_holds, 0, (int)ARRAY_SIZE(rows));
	tcase_add_loop_test(t, renames_that_reuse_a_name_are_noticed, 0, (int)ARRAY_SIZE(tangles));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
