/*
 * Backups that only add what the database lacks.
 */
#include "config.h"
#include "plan/backup.h"

#include <string.h>

#include "base/buf.h"
#include "plan/plan.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/plan/plan_rig.h"

static void value(struct backup *b, const char *name, const char *text)
{
	backup_value(b, name, BACKUP_VALUE, text, strlen(text));
}

/* rack1, and the nodes n1 to n3 in it, with the numbers 1 to 3. */
static struct backup *furnished(void)
{
	struct backup *b = backup_new(BACKUP_ADD);
	char name[] = "n1", sealed[] = "sealed:1:nodes/n1/secret.ipmikg:x";

	ck_assert(backup_group(b, "everything"));
	ck_assert(backup_group(b, "rack1"));
	value(b, "location.rack", "7");
	for (; name[1] <= '3'; name[1]++) {
		ck_assert(backup_node(b, name));
		backup_join(b, "rack1");
		value(b, "id.index", name + 1);
		value(b, "collective.manager", "mgt1");
		value(b, "location.u", name + 1);
		sealed[16] = name[1];
		backup_value(b, "secret.ipmikg", BACKUP_SEALED, sealed, strlen(sealed));
	}
	return b;
}

static void add_text(const char *text, void *arg)
{
	ck_assert_int_eq(buf_printf(arg, "%s\n", text), 0);
}

/* Checks the backup, and compares the texts about what differs, and the number of nodes that are there. */
static void assert_found(
	struct backup *b, const struct db *db, size_t nodes, const char *differences)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(1 << 20);

	while (backup_check(b, db))
		;
	ck_assert_uint_eq(backup_problem_count(b), 0);
	ck_assert_int_eq(buf_str(&text, ""), 0);
	backup_each_difference(b, add_text, &text);
	ck_assert_str_eq(buf_cstr(&text), differences);
	ck_assert_uint_eq(backup_existing_count(b, true), nodes);
}

START_TEST(what_is_there_stays_as_it_is)
{
	static const char differences[] =
		"group rack1: location.rack\nnode n1: location.u, secret.ipmikg, groups\n";
	WORLD(w, m);
	struct backup *b = furnished();
	CLEANUP(freep) char *below = NULL;
	int64_t revision;

	make_group(&w, &m, "rack1");
	make_nodes(&w, &m, "n1", NULL);
	set_node(&w, &m, "n1", "location.u", PLAN_TYPED, "40");
	w.next_index = 3;
	make_nodes(&w, &m, "n9", NULL);
	ck_assert_int_eq(backup_check_mode(BACKUP_ADD, m.db, NULL), 0);
	assert_found(b, m.db, 1, differences);
	carry_out(&w, &m, plan_new_restore(b));
	below = world_below(&w, "");
	/* n9 has n3's number */
	ck_assert_str_eq(below,
		"groups/rack1/noderange= nodes/n1/groups= nodes/n1/id.index=1 "
		"nodes/n1/location.u=40 "
		"nodes/n2/collective.manager=mgt1 nodes/n2/groups=rack1 nodes/n2/id.index=2 "
		"nodes/n2/location.u=2 nodes/n2/secret.ipmikg=sealed:1:nodes/n2/secret.ipmikg:x "
		"nodes/n3/collective.manager=mgt1 nodes/n3/groups=rack1 nodes/n3/id.index=4 "
		"nodes/n3/location.u=3 nodes/n3/secret.ipmikg=sealed:1:nodes/n3/secret.ipmikg:x "
		"nodes/n9/groups= nodes/n9/id.index=3");
	/* what was added is the same from then on, also after it got another manager and more attributes */
	set_node(&w, &m, "n3", "collective.manager", PLAN_TYPED, "mgt2");
	set_node(&w, &m, "n3", "info.note", PLAN_TYPED, "new");
	revision = w.revision;
	b = furnished();
	assert_found(b, m.db, 3, differences);
	carry_out(&w, &m, plan_new_restore(b));
	ck_assert_int_eq(w.revision, revision);
}
END_TEST

START_TEST(a_node_that_somebody_makes_meanwhile_is_not_overwritten)
{
	WORLD(w, m);
	struct backup *b = furnished();
	struct plan *plan;
	struct plan_outcome outcome;

	assert_found(b, m.db, 0, "");
	make_nodes(&w, &m, "n2", NULL);
	plan = plan_new_restore(b);
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_ptr_nonnull(outcome.why);
	plan_free(plan);
	assert_key(&w, "nodes/n2/location.u", NULL);
	assert_key(&w, "nodes/n3/location.u", "3");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("backup_add");
	TCase *t = tcase_create("add");

	tcase_add_test(t, what_is_there_stays_as_it_is);
	tcase_add_test(t, a_node_that_somebody_makes_meanwhile_is_not_overwritten);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
