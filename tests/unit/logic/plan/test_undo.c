/*
 * The rules of docs/reference/undo.md, a row each. The site is that of furnish_nodes().
 *
 * A script has commands with ';' between them. "move" is a write of the leader, and "report" one of a node; neither is undone.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "plan/backup.h"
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
	const char *said;   /* a part of what is kept, or of a command line; NULL: nothing is said */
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
	{"set n1 secret.ipmikg lost", "set n1 secret.ipmikg new;set n1 " U " 1", "", "!nodes/n1/" U, "can't be decrypted"},
	{"set n1 secret.ipmikg lost", "remove n1", "", "nodes/n1/groups=rack1 !nodes/n1/secret.ipmikg", "can't be decrypted"},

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
	{"gset rack1 " ARMED " once;set n1 " ARMED " once", "remove n1", "", "nodes/n1/" ARMED "=", "overridden"},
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
	{"set n1 " PENDING " image;set n1 " ARMED " continuous", "remove n1"},
	{"set n1 " PENDING " image;set n1 " ARMED " continuous", "set n1 " ARMED " once;set n1 " PENDING " el9"},
	{"set n1 " PENDING " image;set n1 " ARMED " once", "remove n1", "", "nodes/n1/" PENDING "=image !nodes/n1/" ARMED, "would arm"},
	{"set n1 " ARMED " continuous;set n1 " PENDING " image", "clear n1 " ARMED, "set n1 " PENDING " el9", "!nodes/n1/" ARMED, "would arm"},
	{"gset rack1 " PENDING " image;gset rack1 " ARMED " continuous", "gremove rack1"},
	{"gset rack1 " PENDING " image;gset rack1 " ARMED " continuous", "gclear rack1 " ARMED, "set n1 " PENDING " el9",
		"!groups/rack1/" ARMED, "would arm"},
	{"set n1-n3 " PENDING " el8", "set n1-n3 " PENDING " el9", "", "nodes/n1/" PENDING "=", "nodeattrib 'n[1:3]' " PENDING "=el8\n"},
	{"set n1 " PENDING " el8", "remove n1", "", "!nodes/n1/" PENDING, "nodeattrib 'n1' " PENDING "=el8\n"},
	{"set n1-n2 " PENDING " el8;set n2 " ARMED " once", "remove n1-n2", "", "!nodes/n2/" ARMED,
		"nodeattrib 'n1' " PENDING "=el8\ndeploy: nodeattrib 'n2' " PENDING "=el8 " ARMED "=once\n"},
	{"set n1 " PENDING " el8;set n1 " ARMED " continuous", "remove n1", "", "!nodes/n1/" ARMED, ARMED "=continuous\n"},
	{"set n1 " PENDING " image", "set n1 " PENDING " el9", "report n1 " PENDING, "nodes/n1/" PENDING "=", "was changed since"},
	{"set n1 " PENDING " $(reboot)", "remove n1", "", "!nodes/n1/" PENDING, PENDING "=PROFILE"},
	{"gset rack1 " PENDING " el8", "set n1 " PENDING " el9", "", "nodes/n1/" PENDING "=", PENDING "=el8"},
	{"gset rack1 " PENDING " el8;gset g2 " PENDING " el9", "set n1 groups g2", "", "nodes/n1/" PENDING "=", PENDING "=el8"},
	{"gset rack1 " PENDING " el8", "gset rack1 " PENDING " el9", "", "groups/rack1/" PENDING "=", "el8 is the profile for"},

	/* A restore that gives the numbers of nodes to others has renamed none. */
	{"set n1 " KEY " a", "replace m1=1,m2=2"},
	{"", "replace n1=2,n2=3,n3=1"},
	{"", "replace m1=1", "set m1 " U " 1", "nodes/m1/id.index=1 !nodes/n1/groups nodes/n2/id.index=2", "n1: another node has its"},
	{"", "replace m1=1,n1=2", "set m1 " U " 1", "nodes/n1/id.index=2 !nodes/n2/groups", "n2: another node has its"},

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
static int64_t undone_after; /* later revisions are those of an undo */
static const char *diskless;
static struct buf said;

static void set_up(void)
{
	world = (struct world){.next_index = 1};
	member_init(&member);
	furnish_nodes(&world, &member);
	buf_init(&said, 4096);
	moved_at = 0;
	undone_after = INT64_MAX;
	diskless = "image";
}

static void tear_down(void)
{
	world_done(&world);
	member_done(&member);
	buf_done(&said);
}

/* Restores a backup of nodes without groups, given as "NAME=NUMBER,…", in place of all others. */
static void replace_nodes(const char *list)
{
	CLEANUP(freep) char *copy = xstrdup(list);
	struct backup *backup = backup_new(BACKUP_REPLACE);
	char *rest = copy, *number;
	const char *const *gone;
	struct plan *removal;
	size_t n;

	while ((number = strsep(&rest, ","))) {
		ck_assert(backup_node(backup, strsep(&number, "=")));
		backup_value(backup, "id.index", BACKUP_VALUE, number, strlen(number));
	}
	while (backup_check(backup, member.db))
		;
	n = backup_gone_nodes(backup, &gone);
	removal = plan_new_node_delete_names(gone, n);
	carry_out(&world, &member, plan_new_restore(backup));
	carry_out(&world, &member, removal);
}

static void run_command(const char *verb, const char *object, const char *name, const char *value)
{
	const enum plan_how how = strstr(verb, "clear") ? PLAN_CLEAR : PLAN_TYPED;
	struct plan *plan = NULL;
	int rc = 0;

	if (text_eq(verb, "define"))
		make_nodes(&world, &member, object, *name ? name : NULL);
	else if (text_eq(verb, "replace"))
		replace_nodes(object);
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

/* undos: get the writes, and end with NULL. It may be NULL, and so may the script. */
static void run(const char *script, struct undo *const *undos)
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
		if (!undos || text_eq(verb, "move") || text_eq(verb, "report"))
			continue;
		for (; i < world.n_events; i++) {
			const struct event *e = &world.events[i];
			const struct undo_write write = {e->key, value_before(i), e->value,
				e->revision, text_eq(verb, "replace")};

			for (struct undo *const *undo = undos; *undo; undo++)
				ck_assert_int_eq(undo_add(*undo, &write), 0);
		}
	}
}

/* The secret "lost" stands for one whose key this member lacks. */
static char *on_unseal(const char *key UNUSED, const char *sealed, void *arg UNUSED)
{
	const char *clear = strrchr(sealed, ':') + 1;

	return text_eq(clear, "lost") ? NULL : xstrdup(clear);
}

static bool on_moved(int64_t revision, void *arg UNUSED)
{
	return revision == moved_at;
}

static bool on_undone(int64_t revision, void *arg UNUSED)
{
	return revision > undone_after;
}

static bool on_diskless(const char *profile, const void *site UNUSED)
{
	return text_eq(profile, diskless);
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

static struct undo *new_undo(bool repeated)
{
	return undo_new(&(struct undo_env){.unseal = on_unseal,
		.moved = on_moved,
		.undone = on_undone,
		.is_diskless = on_diskless,
		.preview = on_report,
		.repeated = repeated});
}

static void check(struct undo *undo)
{
	while (undo_check(undo, member.db))
		;
}

/* again: another undo of the same commands; may be NULL. */
static struct undo *checked(const char *undone, const char *since, struct undo *again)
{
	struct undo *undo = new_undo(false);

	run(undone, (struct undo *[]){undo, again, NULL});
	run(since, NULL);
	check(undo);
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
	undone_after = MIN(undone_after, world.revision);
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

/* The second run changes nothing, and blames others only if the first one did. */
static void expect_repeatable(struct undo *again, const char *after)
{
	const bool blamed = strstr(buf_cstr(&said), "since");
	CLEANUP(freep) char *now = NULL;

	check(again);
	write_undo(again, NULL);
	undo_free(again);
	now = world_below(&world, "");
	ck_assert_str_eq(now, after);
	ck_assert_msg(blamed || !strstr(buf_cstr(&said), "since"), "%s", buf_cstr(&said));
}

START_TEST(each_rule_holds)
{
	const struct row *row = &rows[_i];
	CLEANUP(freep) char *before = NULL;
	CLEANUP(freep) char *after = NULL;
	struct undo *undo, *again = new_undo(false);

	run(row->before, NULL);
	before = world_below(&world, "");
	undo = checked(row->undone, row->since, again);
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
	expect_repeatable(again, after);
}
END_TEST

START_TEST(a_member_with_the_files_completes_the_undo_of_one_without)
{
	struct undo *undo, *again = new_undo(false);

	run("set n1 " PENDING " image", NULL);
	diskless = NULL;
	undo = checked("set n1 " PENDING " el9", NULL, again);
	write_undo(undo, NULL);
	expect_keys("nodes/n1/" PENDING "=");
	diskless = "image";
	check(again);
	write_undo(again, NULL);
	expect_keys("nodes/n1/" PENDING "=image");
	undo_free(undo);
	undo_free(again);
}
END_TEST

START_TEST(what_others_write_while_an_undo_runs_is_not_its_own)
{
	struct undo *undo = new_undo(false);

	run("set n1 " PENDING " image;set n1 " U " 1", NULL);
	run("set n1 " PENDING " el9;set n1 " U " 2", (struct undo *[]){undo, NULL});
	undone_after = world.revision;
	run("set n1 " PENDING " el10;set n1 " U, NULL);
	check(undo);
	write_undo(undo, NULL);
	expect_keys("nodes/n1/" PENDING "=el10 nodes/n1/" U "=");
	undo_free(undo);
}
END_TEST

START_TEST(a_node_that_two_runs_have_brought_back_is_removed_by_the_redo)
{
	struct undo *undo = new_undo(true);

	run("define n6-n7", (struct undo *[]){undo, NULL});
	run("remove n6", NULL);
	run("define n6", (struct undo *[]){undo, NULL});
	check(undo);
	write_undo(undo, NULL);
	expect_keys("!nodes/n6/groups !nodes/n7/groups");
	ck_assert_str_eq(buf_cstr(&said), "");
	undo_free(undo);
}
END_TEST

/* The node has come back with its number, and was renamed. In the second case the commands have also defined its name anew. */
START_TEST(no_number_is_given_twice)
{
	struct undo *undo = new_undo(false);
	struct undo *first = checked("remove n1", NULL, undo);
	CLEANUP(freep) char *before = NULL;
	CLEANUP(freep) char *after = NULL;

	write_undo(first, NULL);
	run("rename n1 m1", NULL);
	run(_i ? "define n1" : NULL, (struct undo *[]){undo, NULL});
	before = world_below(&world, "");
	check(undo);
	write_undo(undo, NULL);
	after = world_below(&world, "");
	ck_assert_str_eq(after, before);
	ck_assert_str_eq(buf_cstr(&said), "n1: another node has its id.index now\n");
	undo_free(first);
	undo_free(undo);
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
	struct undo *undo = checked(tangles[_i], NULL, NULL);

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
	tcase_add_test(t, a_member_with_the_files_completes_the_undo_of_one_without);
	tcase_add_test(t, what_others_write_while_an_undo_runs_is_not_its_own);
	tcase_add_test(t, a_node_that_two_runs_have_brought_back_is_removed_by_the_redo);
	tcase_add_loop_test(t, no_number_is_given_twice, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
