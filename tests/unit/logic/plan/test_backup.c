/*
 * Restoring backups: the checks, the effect on existing objects, and simultaneous changes.
 */
#include "config.h"
#include "plan/backup.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/text.h"
#include "plan/plan.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define NAME_RULE                                                                                  \
	" (letters, digits, '-', '_' and '.', no '-' or '.' first, at most 255 characters)"

static void value(struct backup *b, const char *name, const char *text)
{
	backup_value(b, name, BACKUP_VALUE, text, strlen(text));
}

/* Fills a backup with two groups, a group with a noderange, and three nodes with numbers. */
static struct backup *furnished(enum backup_mode mode)
{
	struct backup *b = backup_new(mode);

	ck_assert(backup_group(b, "dyn"));
	value(b, "noderange", "n1-n2");
	ck_assert(backup_group(b, "everything"));
	value(b, "ntp.servers", "ntp1");
	ck_assert(backup_group(b, "rack1"));
	value(b, "location.rack", "7");
	value(b, "noderange", "");
	ck_assert(backup_node(b, "n1"));
	backup_join(b, "rack1");
	backup_join(b, "everything");
	value(b, "id.index", "5");
	value(b, "info.note", "{braces}");
	backup_value(b, "location.u", BACKUP_EXPRESSION, "{n1}", 4);
	backup_value(b, "secret.ipmikg", BACKUP_SEALED, "sealed:1:nodes/n1/secret.ipmikg:x", 33);
	ck_assert(backup_node(b, "n2"));
	backup_join(b, "everything");
	backup_join(b, "rack1");
	value(b, "id.index", "7");
	backup_value(b, "crypted.rootpassword", BACKUP_HASH, "$y$abc", 6);
	ck_assert(backup_node(b, "n3"));
	return b;
}

static void print_problem(const char *text, struct backup_place place UNUSED, void *arg)
{
	ck_assert_int_eq(buf_printf(arg, "%s\n", text), 0);
}

/* Returns all problems, one per line; the caller frees the text. */
static char *problems(struct backup *b, const struct db *db)
{
	struct buf text = BUF_INIT(1 << 20);

	while (backup_check(b, db))
		;
	ck_assert_int_eq(buf_str(&text, ""), 0);
	backup_each_problem(b, print_problem, &text);
	return buf_take(&text);
}

/* Prints the whole text, because Check cuts long messages. */
static void assert_problems(struct backup *b, const struct db *db, const char *expected)
{
	CLEANUP(freep) char *text = problems(b, db);

	if (!text_eq(text, expected))
		fprintf(stderr, "%s", text);
	ck_assert(text_eq(text, expected));
}

/* Checks the backup, which must have no problems, and makes a plan of it. */
static struct plan *plan_of(struct backup *b, const struct db *db)
{
	assert_problems(b, db, "");
	return plan_new_restore(b);
}

static void restore(struct world *w, struct member *m, struct backup *b)
{
	struct plan *plan = plan_of(b, m->db);

	w->next_index = MAX(w->next_index, plan_numbers_above(plan) + 1);
	carry_out(w, m, plan);
}

#define RESTORED_GROUPS                                                                            \
	"groups/dyn/noderange=n1-n2 groups/everything/ntp.servers=ntp1 "                           \
	"groups/rack1/location.rack=7 groups/rack1/noderange= "
#define RESTORED_NODES                                                                             \
	"nodes/n1/groups=rack1 nodes/n1/id.index=5 nodes/n1/info.note={{braces}} "                 \
	"nodes/n1/location.u={n1} "                                                                \
	"nodes/n1/secret.ipmikg=sealed:1:nodes/n1/secret.ipmikg:x "                                \
	"nodes/n2/crypted.rootpassword=$y$abc nodes/n2/groups=everything,rack1 "                   \
	"nodes/n2/id.index=7 nodes/n3/groups= nodes/n3/id.index="

START_TEST(an_empty_collective_becomes_what_the_backup_says)
{
	WORLD(w, m);
	CLEANUP(freep) char *below = NULL;
	struct plan *plan = plan_of(furnished(BACKUP_INTO_EMPTY), m.db);
	size_t nodes, groups;

	/* one new number, above the highest in the backup */
	ck_assert_uint_eq(plan_wants_numbers(plan), 1);
	ck_assert_int_eq(plan_numbers_above(plan), 7);
	w.next_index = 8;
	world_run(&w, &m, plan);
	plan_restored(plan, &nodes, &groups);
	ck_assert_uint_eq(nodes, 3);
	ck_assert_uint_eq(groups, 3);
	plan_free(plan);
	below = world_below(&w, "");
	ck_assert_str_eq(below, RESTORED_GROUPS RESTORED_NODES "8");
}
END_TEST

/* Release 0.1.0 kept such a value as it was typed. */
START_TEST(a_misspelt_secret_is_restored_as_one)
{
	WORLD(w, m);
	struct backup *b = backup_new(BACKUP_INTO_EMPTY);

	ck_assert(backup_node(b, "n1"));
	value(b, "custom.NodeSecret.bmc", "hunter2");
	ck_assert(backup_node(b, "n2"));
	value(b, "custom.NodeSecret.bmc", "wrong");
	value(b, "custom.nodeSecret.bmc", "wrong, too");
	backup_value(b, "custom.nodesecret.bmc", BACKUP_SEALED,
		"sealed:1:nodes/n2/custom.nodesecret.bmc:x", 41);
	restore(&w, &m, b);
	assert_key(&w, "nodes/n1/custom.NodeSecret.bmc", NULL);
	assert_key(&w, "nodes/n1/custom.nodesecret.bmc",
		"sealed:1:nodes/n1/custom.nodesecret.bmc:hunter2");
	assert_key(
		&w, "nodes/n2/custom.nodesecret.bmc", "sealed:1:nodes/n2/custom.nodesecret.bmc:x");
}
END_TEST

START_TEST(an_ordinary_restore_needs_an_empty_database)
{
	WORLD(w, m);
	struct err err = {""};

	ck_assert_int_eq(backup_check_mode(BACKUP_INTO_EMPTY, m.db, NULL), 0);
	set_group(&w, &m, "everything", "ntp.servers", PLAN_TYPED, "x");
	ck_assert_int_eq(backup_check_mode(BACKUP_INTO_EMPTY, m.db, &err), -EEXIST);
	make_group(&w, &m, "g");
	make_nodes(&w, &m, "n1-n2", "g");
	ck_assert_int_eq(backup_check_mode(BACKUP_INTO_EMPTY, m.db, &err), -EEXIST);
	ck_assert_ptr_eq(
		strstr(err.text, "the collective already has 2 nodes and 1 group"), err.text);
	ck_assert_int_eq(backup_check_mode(BACKUP_MERGE, m.db, NULL), 0);
	ck_assert_int_eq(backup_check_mode(BACKUP_REPLACE, m.db, NULL), 0);
}
END_TEST

/* Makes n1 and rack1 with other contents than in the backup, g9, and n9 with n2's number. */
static void furnish_others(struct world *w, struct member *m)
{
	make_group(w, m, "g9");
	make_group(w, m, "rack1");
	make_nodes(w, m, "n1", "g9,rack1");
	set_group(w, m, "rack1", "location.room", PLAN_TYPED, "old");
	set_node(w, m, "n1", "location.row", PLAN_TYPED, "old");
	w->next_index = 7;
	make_nodes(w, m, "n9", "g9");
	world_put(w, "nodes/n1/no+such", "odd");
	member_see(m, w, w->revision);
}

START_TEST(merging_keeps_objects_that_are_not_in_the_backup)
{
	WORLD(w, m);
	CLEANUP(freep) char *below = NULL;

	furnish_others(&w, &m);
	restore(&w, &m, furnished(BACKUP_MERGE));
	below = world_below(&w, "");
	/* n9 has n2's number, so n2 gets a new one */
	ck_assert_str_eq(below,
		"groups/dyn/noderange=n1-n2 groups/everything/ntp.servers=ntp1 "
		"groups/g9/noderange= groups/rack1/location.rack=7 groups/rack1/noderange= "
		"nodes/n1/groups=rack1 nodes/n1/id.index=5 nodes/n1/info.note={{braces}} "
		"nodes/n1/location.u={n1} "
		"nodes/n1/secret.ipmikg=sealed:1:nodes/n1/secret.ipmikg:x "
		"nodes/n2/crypted.rootpassword=$y$abc nodes/n2/groups=everything,rack1 "
		"nodes/n2/id.index=8 nodes/n3/groups= nodes/n3/id.index=9 "
		"nodes/n9/groups=g9 nodes/n9/id.index=7");
}
END_TEST

START_TEST(replacing_deletes_objects_that_are_not_in_the_backup)
{
	WORLD(w, m);
	struct backup *b = furnished(BACKUP_REPLACE);
	struct plan *plan, *rest, *group;
	const char *const *nodes, *const *groups;
	CLEANUP(freep) char *below = NULL;

	furnish_others(&w, &m);
	assert_problems(b, m.db, "");
	ck_assert_uint_eq(backup_gone_nodes(b, &nodes), 1);
	ck_assert_str_eq(nodes[0], "n9");
	ck_assert_uint_eq(backup_gone_groups(b, &groups), 1);
	ck_assert_str_eq(groups[0], "g9");
	rest = plan_new_node_delete_names(nodes, 1);
	ck_assert_int_eq(plan_new_group_delete(&group, m.db, NULL, groups[0], NULL), 0);
	plan = plan_new_restore(b);
	w.next_index = 20;
	carry_out(&w, &m, plan);
	carry_out(&w, &m, rest);
	carry_out(&w, &m, group);
	below = world_below(&w, "");
	ck_assert_str_eq(below, RESTORED_GROUPS RESTORED_NODES "20");
}
END_TEST

START_TEST(restoring_twice_writes_nothing)
{
	WORLD(w, m);
	CLEANUP(freep) char *before = NULL;
	CLEANUP(freep) char *after = NULL;
	int64_t revision;

	restore(&w, &m, furnished(BACKUP_INTO_EMPTY));
	before = world_below(&w, "");
	revision = w.revision;
	restore(&w, &m, furnished(BACKUP_MERGE));
	after = world_below(&w, "");
	ck_assert_str_eq(before, after);
	ck_assert_int_eq(w.revision, revision);
}
END_TEST

static void print_change(const char *kind, const char *name, const char *change, void *arg)
{
	ck_assert_int_eq(buf_printf(arg, "%s %s: %s\n", kind, name, change), 0);
}

START_TEST(only_takes_the_nodes_of_a_noderange_and_their_missing_groups)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(4096);
	const struct backup_options options = {.preview = print_change, .arg = &text};
	struct backup *b = furnished(BACKUP_MERGE);
	WORLD(w, m);

	make_nodes(&w, &m, "n2", NULL);
	set_node(&w, &m, "n2", "info.note", PLAN_TYPED, "now");
	backup_set_options(b, &options, "dyn@id.index=7");
	restore(&w, &m, b);
	ck_assert_str_eq(buf_cstr(&text), "group rack1: created\n"
					  "node n2: groups: \"\" -> everything,rack1\n"
					  "node n2: id.index: 1 -> 7\n"
					  "node n2: crypted.rootpassword: (unset) -> ********\n"
					  "node n2: info.note: now -> (unset)\n");
	assert_key(&w, "groups/rack1/location.rack", "7");
	assert_key(&w, "groups/everything/ntp.servers", NULL);
	assert_key(&w, "nodes/n1/groups", NULL);
}
END_TEST

START_TEST(an_unknown_value_stays_as_it_is)
{
	WORLD(w, m);
	struct backup *b = backup_new(BACKUP_MERGE);
	CLEANUP(freep) char *below = NULL;

	make_nodes(&w, &m, "n1", NULL);
	set_node(&w, &m, "n1", "secret.ipmikg", PLAN_TYPED, "x");
	set_node(&w, &m, "n1", "secret.snmpcommunity", PLAN_TYPED, "x");
	for (unsigned n = 1; n <= 2; n++) {
		ck_assert(backup_node(b, n == 1 ? "n1" : "n2"));
		backup_value(b, "secret.ipmikg", BACKUP_KEEP, "", 0);
	}
	restore(&w, &m, b);
	below = world_below(&w, "");
	ck_assert_str_eq(below, "nodes/n1/groups= nodes/n1/id.index=1 "
				"nodes/n1/secret.ipmikg=sealed:1:nodes/n1/secret.ipmikg:x "
				"nodes/n2/groups= nodes/n2/id.index=3");
}
END_TEST

START_TEST(a_group_can_get_and_lose_a_noderange_by_a_restore)
{
	WORLD(w, m);
	struct backup *b = backup_new(BACKUP_MERGE);
	CLEANUP(freep) char *below = NULL;

	make_group(&w, &m, "a");
	make_nodes(&w, &m, "n1", "a");
	set_group(&w, &m, "a", "location.room", PLAN_TYPED, "x");
	make_group(&w, &m, "b");
	set_group(&w, &m, "b", "noderange", PLAN_TYPED, "n1");
	backup_group(b, "a");
	value(b, "noderange", "n1");
	backup_group(b, "b");
	value(b, "location.room", "x");
	backup_node(b, "n1");
	backup_join(b, "b");
	restore(&w, &m, b);
	below = world_below(&w, "");
	ck_assert_str_eq(below,
		"groups/a/noderange=n1 groups/b/location.room=x groups/b/noderange= "
		"nodes/n1/groups=b nodes/n1/id.index=1");

	b = backup_new(BACKUP_MERGE);
	backup_group(b, "b");
	value(b, "noderange", "n1");
	assert_problems(b, m.db,
		"group b: the backup gives it a noderange, but it currently has nodes that are not "
		"in the backup, such as n1\n");
	backup_free(b);
}
END_TEST

START_TEST(all_problems_are_reported)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct backup *b = backup_new(BACKUP_INTO_EMPTY);

	ck_assert(!backup_group(b, "-bad"));
	value(b, "location.u", "is left out");
	ck_assert(backup_group(b, "dyn"));
	value(b, "location.u", "1");
	value(b, "noderange", "n1");
	ck_assert(backup_group(b, "everything"));
	value(b, "noderange", "n1");
	value(b, "id.index", "1");
	ck_assert(!backup_group(b, "everything"));
	ck_assert(!backup_group(b, "a"));
	ck_assert(backup_node(b, "n1"));
	backup_join(b, "nogrp");
	backup_join(b, "dyn");
	backup_join(b, "everything");
	backup_join(b, "everything");
	backup_join(b, "not/a/name");
	value(b, "no+such", "1");
	value(b, "bmc", "x");
	value(b, "hardwaremanagement.manager", "x");
	value(b, "console.method", "telnet");
	value(b, "noderange", "n1");
	value(b, "groups", "rack1");
	value(b, "deployment.lock", "locked");
	value(b, "id.index", "0");
	backup_value(b, "location.u", BACKUP_SEALED, "x", 1);
	backup_value(b, "location.row", BACKUP_VALUE, "a\0b", 3);
	backup_value(b, "location.room", BACKUP_EXPRESSION, "broken {", 8);
	backup_value(b, "secret.ipmikg", BACKUP_EXPRESSION, "{n1}", 4);
	backup_problem(b, "the caller's own: %d", 7);
	ck_assert(backup_node(b, "n2"));
	value(b, "id.index", "3");
	ck_assert(backup_node(b, "n3"));
	value(b, "id.index", "3");
	assert_problems(b, db,
		"\"-bad\" is not a valid group name" NAME_RULE "\n"
		"group dyn: a group with a noderange cannot have other attributes (found "
		"location.u)\n"
		"group everything: this group contains all nodes and cannot have a noderange\n"
		"group everything: a group has no attribute id.index\n"
		"group everything: the name appears twice\n"
		"group a: listed after everything, but names must be sorted bytewise\n"
		"node n1: \"not/a/name\" is not a valid group name" NAME_RULE "\n"
		"node n1: unknown attribute no+such\n"
		"node n1: a node has no attribute noderange\n"
		"node n1: groups is a list, not a value\n"
		"node n1: id.index is not a number from 1 to 1000000000000\n"
		"node n1: location.u has no cryptvalue\n"
		"node n1: location.row contains a NUL byte\n"
		"node n1: Attribute secret.ipmikg does not accept an expression\n"
		"node n1: the caller's own: 7\n"
		"node n1: hardwaremanagement.manager appears twice\n"
		"node n1: there is no group nogrp in the backup\n"
		"node n1: cannot be added to group dyn, whose nodes are determined by its "
		"noderange alone\n"
		"node n1: group everything is listed twice\n"
		"node n3: its id.index 3 is also used by n2\n");
	backup_free(b);
}
END_TEST

START_TEST(problems_past_a_hundred_are_counted)
{
	struct backup *b = backup_new(BACKUP_INTO_EMPTY);

	for (unsigned i = 0; i < 250; i++)
		ck_assert(!backup_node(b, "?"));
	ck_assert_uint_eq(backup_problem_count(b), 250);
	backup_free(b);
}
END_TEST

#define GROUPS_MOST 350u /* of a large node */

/* n1 with so many groups, and so many attributes with this beginning. */
static struct backup *large(enum backup_mode mode, unsigned n, const char *beginning)
{
	struct backup *b = backup_new(mode);
	char name[32];

	for (unsigned i = 0; i < MIN(n, GROUPS_MOST); i++) {
		snprintf(name, sizeof(name), "g%03u", i);
		ck_assert(backup_group(b, name));
	}
	ck_assert(backup_node(b, "n1"));
	for (unsigned i = n; i-- > 0;) {
		snprintf(name, sizeof(name), "g%03u", i);
		if (i < GROUPS_MOST)
			backup_join(b, name);
		snprintf(name, sizeof(name), "%s%03u", beginning, i);
		value(b, name, "x");
	}
	return b;
}

static const unsigned large_sizes[] = {100, 101, 350, 899, 900, 1798, 1799};

START_TEST(a_node_of_any_size_is_restored_and_replaced)
{
	unsigned n = large_sizes[_i];
	CLEANUP(buf_done) struct buf groups = BUF_INIT(4096);
	WORLD(w, m);

	for (unsigned i = MIN(n, GROUPS_MOST); i-- > 0;)
		ck_assert_int_eq(buf_printf(&groups, "g%03u%s", i, i ? "," : ""), 0);
	restore(&w, &m, large(BACKUP_INTO_EMPTY, n, "custom.a"));
	assert_key(&w, "nodes/n1/groups", buf_cstr(&groups));
	ck_assert_uint_eq(db_keys(m.db), n + MIN(n, GROUPS_MOST) + 2);
	restore(&w, &m, large(BACKUP_MERGE, n, "custom.b"));
	assert_key(&w, "nodes/n1/custom.a099", NULL);
	assert_key(&w, "nodes/n1/custom.b099", "x");
	assert_key(&w, "nodes/n1/id.index", "1");
	ck_assert_uint_eq(db_keys(m.db), n + MIN(n, GROUPS_MOST) + 2);
}
END_TEST

START_TEST(a_large_node_that_is_deleted_meanwhile_is_reported)
{
	WORLD(w, m);
	CLEANUP(plan_freep) struct plan *plan = plan_of(large(BACKUP_MERGE, 150, "custom.a"), m.db);
	struct plan_outcome outcome;
	struct plan_unit *unit;

	plan_give_numbers(plan, 1);
	while (!world_value(&w, "nodes/n1/groups")) {
		ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
		ck_assert(world_commit(&w, unit));
		plan_applied(plan, unit, w.revision);
		member_see(&m, &w, w.revision);
	}
	world_delete(&w, "nodes/n1/groups");
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_str_eq(outcome.why, "node n1 was deleted by a concurrent request");
}
END_TEST

START_TEST(changes_during_a_restore_are_found)
{
	WORLD(w, m);
	struct plan *plan = plan_of(furnished(BACKUP_MERGE), m.db);
	CLEANUP(freep) char *report = NULL;
	struct plan_unit *unit;

	make_group(&w, &m, "g9");
	w.next_index = 30;
	plan_give_numbers(plan, 20);
	/* somebody else writes the group after the first unit was made */
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	ck_assert_str_eq(unit->object, "everything");
	world_put(&w, "groups/rack1/noderange", "");
	world_put(&w, "groups/rack1/location.room", "another's");
	ck_assert(world_commit(&w, unit));
	plan_applied(plan, unit, w.revision);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	ck_assert_str_eq(unit->object, "rack1");
	ck_assert(!world_commit(&w, unit));
	plan_retry(plan, unit, w.revision);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_WAIT);
	member_see(&m, &w, w.revision);
	ck_assert_int_eq(plan_next(plan, m.db, &unit), PLAN_UNIT);
	ck_assert(world_commit(&w, unit));
	plan_applied(plan, unit, w.revision);
	assert_key(&w, "groups/rack1/location.room", NULL);
	member_see(&m, &w, w.revision);
	/* rack1 is being deleted when its nodes are to join it */
	world_put(&w, "groups/rack1/noderange", DB_LEAVING_DELETED);
	member_see(&m, &w, w.revision);
	while (plan_next(plan, m.db, &unit) == PLAN_UNIT) {
		ck_assert(world_commit(&w, unit));
		plan_applied(plan, unit, w.revision);
		member_see(&m, &w, w.revision);
	}
	report = plan_report(plan);
	ck_assert_str_eq(report, "1 of 3 nodes was restored (n3); n[1:2] were not; 3 groups were "
				 "restored (dyn,everything,rack1): group rack1 is being deleted: "
				 "run nodegroupremove rack1 to finish");
	assert_key(&w, "nodes/n1/groups", NULL);
	plan_free(plan);
}
END_TEST

START_TEST(objects_made_meanwhile_are_not_overwritten)
{
	WORLD(w, m);
	struct plan *plan = plan_of(furnished(BACKUP_INTO_EMPTY), m.db);
	CLEANUP(freep) char *report = NULL;

	make_nodes(&w, &m, "n1", NULL);
	world_run(&w, &m, plan);
	report = plan_report(plan);
	ck_assert_str_eq(report,
		"2 of 3 nodes were restored (n[2:3]); n1 was not; 3 groups were restored "
		"(dyn,everything,rack1): node n1 was created by a concurrent request");
	plan_free(plan);
}
END_TEST

/* The bits of _i: the node is to change, somebody changes it meanwhile, and only its deployment state. */
START_TEST(a_pinned_node_keeps_what_is_changed_meanwhile)
{
	const bool changes = _i & 1, meanwhile = _i & 2, is_state = _i & 4;
	const char *other = is_state ? "nodes/n1/deployment.state" : "nodes/n1/location.u";
	WORLD(w, m);
	struct backup *backup = backup_new(BACKUP_MERGE);
	CLEANUP(plan_freep) struct plan *plan = NULL;
	struct plan_outcome outcome;

	make_nodes(&w, &m, "n1", NULL);
	ck_assert(backup_node(backup, "n1"));
	if (changes)
		backup_value(backup, "info.note", BACKUP_VALUE, "lost", 4);
	backup_pin(backup, m.db, changes);
	plan = plan_of(backup, m.db);
	if (meanwhile)
		world_put(&w, other, "7");
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	assert_key(&w, other, meanwhile ? "7" : NULL);
	if (changes && meanwhile && !is_state) {
		ck_assert_str_eq(outcome.why,
			"node n1 was changed by a concurrent request: repeat the command");
	} else {
		ck_assert_ptr_null(outcome.why);
		assert_key(&w, "nodes/n1/info.note", changes ? "lost" : NULL);
	}
}
END_TEST

START_TEST(newer_data_does_not_overwrite_a_deployment_that_ends_meanwhile)
{
	WORLD(w, m);
	struct backup *backup = backup_new(BACKUP_PRESENT);
	CLEANUP(plan_freep) struct plan *plan = NULL;

	make_nodes(&w, &m, "n1", NULL);
	ck_assert(backup_node(backup, "n1"));
	backup_value(backup, "deployment.pendingprofile", BACKUP_VALUE, "el9", 3);
	backup_pin(backup, m.db, true);
	plan = plan_of(backup, m.db);
	world_put(&w, "nodes/n1/deployment.profile", "el9");
	world_run(&w, &m, plan);
	assert_key(&w, "nodes/n1/deployment.profile", "el9");
	assert_key(&w, "nodes/n1/deployment.pendingprofile", NULL);
}
END_TEST

START_TEST(an_abandoned_restore_frees_its_memory)
{
	CLEANUP(db_freep) struct db *db = db_new(1);
	struct plan *plan = plan_of(furnished(BACKUP_INTO_EMPTY), db);
	struct plan_unit *unit;

	plan_give_numbers(plan, 20);
	plan_stop(plan, "no quorum");
	ck_assert_int_eq(plan_next(plan, db, &unit), PLAN_DONE);
	plan_free(plan);
	backup_free(furnished(BACKUP_MERGE));
	backup_free(NULL);
}
END_TEST

START_TEST(only_keys_that_differ_are_written)
{
	WORLD(w, m);
	size_t before;

	restore(&w, &m, furnished(BACKUP_INTO_EMPTY));
	set_node(&w, &m, "n1", "info.note", PLAN_VALUE, "mistake");
	set_group(&w, &m, "rack1", "location.room", PLAN_VALUE, "mistake");
	before = w.n_events;
	restore(&w, &m, furnished(BACKUP_REPLACE));
	ck_assert_uint_eq(w.n_events - before, 2);
	assert_key(&w, "nodes/n1/info.note", "{{braces}}");
	assert_key(&w, "groups/rack1/location.room", NULL);
}
END_TEST

START_TEST(only_changed_objects_are_counted)
{
	WORLD(w, m);
	struct plan *plan;
	size_t nodes, groups;

	restore(&w, &m, furnished(BACKUP_INTO_EMPTY));
	set_node(&w, &m, "n2", "location.u", PLAN_VALUE, "9");
	plan = plan_of(furnished(BACKUP_MERGE), m.db);
	world_run(&w, &m, plan);
	plan_restored(plan, &nodes, &groups);
	ck_assert_uint_eq(nodes, 1);
	ck_assert_uint_eq(groups, 0);
	plan_free(plan);
}
END_TEST

static Suite *backup_suite(void)
{
	Suite *suite = suite_create("backup");
	TCase *tc = tcase_create("restore");

	tcase_add_test(tc, an_empty_collective_becomes_what_the_backup_says);
	tcase_add_test(tc, a_misspelt_secret_is_restored_as_one);
	tcase_add_test(tc, an_ordinary_restore_needs_an_empty_database);
	tcase_add_test(tc, merging_keeps_objects_that_are_not_in_the_backup);
	tcase_add_test(tc, replacing_deletes_objects_that_are_not_in_the_backup);
	tcase_add_test(tc, restoring_twice_writes_nothing);
	tcase_add_test(tc, only_takes_the_nodes_of_a_noderange_and_their_missing_groups);
	tcase_add_test(tc, an_unknown_value_stays_as_it_is);
	tcase_add_test(tc, a_group_can_get_and_lose_a_noderange_by_a_restore);
	tcase_add_test(tc, all_problems_are_reported);
	tcase_add_test(tc, problems_past_a_hundred_are_counted);
	tcase_add_loop_test(
		tc, a_node_of_any_size_is_restored_and_replaced, 0, ARRAY_SIZE(large_sizes));
	tcase_add_test(tc, a_large_node_that_is_deleted_meanwhile_is_reported);
	tcase_add_test(tc, changes_during_a_restore_are_found);
	tcase_add_test(tc, objects_made_meanwhile_are_not_overwritten);
	tcase_add_loop_test(tc, a_pinned_node_keeps_what_is_changed_meanwhile, 0, 8);
	tcase_add_test(tc, newer_data_does_not_overwrite_a_deployment_that_ends_meanwhile);
	tcase_add_test(tc, an_abandoned_restore_frees_its_memory);
	tcase_add_test(tc, only_keys_that_differ_are_written);
	tcase_add_test(tc, only_changed_objects_are_counted);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(backup_suite)
