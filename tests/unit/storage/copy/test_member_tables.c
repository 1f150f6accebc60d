/* Whether a member needs the former names of attributes. */
#include "config.h"

#include <string.h>

#include "copy/member_tables.h"
#include "copy/other_keys.h"
#include "model/db_catalog.h"
#include "tests/lib/suite.h"

#define JOINED_EARLIER "{\"version\":\"0.9.0\"}"
#define JOINED_LATER   "{\"version\":\"0.10.0\"}"

/* The values of a member's keys; NULL: the key is missing. */
static const struct {
	const char *record, *active, *table;
	enum db_readers readers;
} members[] = {
	{JOINED_EARLIER, "{\"reads_names\":true}", NULL, DB_READERS_CURRENT},
	{JOINED_EARLIER, "{}", NULL, DB_READERS_FORMER},
	/* It has gone back to the former release. */
	{JOINED_LATER, "{}", "", DB_READERS_FORMER},
	/* It is offline. */
	{JOINED_EARLIER, NULL, NULL, DB_READERS_FORMER},
	{JOINED_EARLIER, NULL, "", DB_READERS_UNKNOWN},
	{JOINED_LATER, NULL, NULL, DB_READERS_UNKNOWN},
	{"junk", "junk", NULL, DB_READERS_UNKNOWN},
};

static void put(struct other_keys *others, const char *key, const char *value)
{
	struct store_kv kv = {
		.key = key, .key_len = strlen(key), .value = value, .mod_revision = 1};

	if (!value)
		return;
	kv.value_len = strlen(value);
	ck_assert(member_tables_depend_on(key, kv.key_len) & MEMBER_TABLES_READERS);
	ck_assert(other_keys_put(others, &kv));
}

START_TEST(a_member_needs_former_names_until_it_has_run_a_later_release)
{
	struct other_keys *others = other_keys_new();
	struct db *db = db_new(1);

	put(others, "members/mgt2", members[_i].record);
	put(others, "active/mgt2", members[_i].active);
	put(others, "attributes/mgt2", members[_i].table);
	member_tables_update(db, others, MEMBER_TABLES_READERS);
	ck_assert_int_eq(db_readers(db), members[_i].readers);
	db_free(db);
	other_keys_free(others);
}
END_TEST

static Suite *tables_suite(void)
{
	Suite *suite = suite_create("member tables");
	TCase *t = tcase_create("readers");

	tcase_add_loop_test(t, a_member_needs_former_names_until_it_has_run_a_later_release, 0,
		ARRAY_SIZE(members));
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(tables_suite)
