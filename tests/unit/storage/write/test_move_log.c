#include "config.h"
#include "write/move_log.h"

#include <string.h>

#include "base/mem.h"
#include "model/db.h"
#include "plan/plan.h"
#include "record/history.h"
#include "tests/lib/suite.h"

static void put(struct db *db, const char *key)
{
	ck_assert_int_eq(db_put(db, key, strlen(key), "", 0, 1, NULL), 0);
}

START_TEST(the_units_of_one_step_share_a_budget)
{
	struct history_entry *command =
		history_entry_new(&(struct history_spec){.kind = HISTORY_CHANGED, .by = "a"});
	struct plan_op op = {
		.kind = PLAN_PUT, .key = "groups/everything/" DB_MANAGER, .value = "a", .len = 1};
	const struct plan_unit unit = {.ops = &op, .n_ops = 1};
	struct move_log *log = move_log_new(command, "a");
	struct db *db = db_new(1);
	size_t budget = 3;

	put(db, "nodes/n1/groups");
	put(db, "nodes/n2/groups");
	move_log_begin(log, db, &unit);
	ck_assert(!move_log_examine(log, db, &budget));
	move_log_begin(log, db, &unit);
	ck_assert(move_log_examine(log, db, &budget));
	ck_assert_uint_eq(budget, 0);

	budget = 3;
	ck_assert(!move_log_examine(log, db, &budget));
	ck_assert_uint_eq(budget, 2);
	move_log_take(log);
	ck_assert_str_eq(move_log_entry(log, 0)->counts[0].noderange, "n[1:2]");
	move_log_free(log);
	history_release(command);
	db_free(db);
}
END_TEST

static Suite *move_log_suite(void)
{
	Suite *suite = suite_create("write/move_log");
	TCase *tcase = tcase_create("move_log");

	tcase_add_test(tcase, the_units_of_one_step_share_a_budget);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(move_log_suite)
