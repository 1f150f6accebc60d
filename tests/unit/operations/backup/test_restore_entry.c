/*
 * Reading the entries of old backups: values without marks, and secrets under a former key.
 */
#include "config.h"
#include "backup/restore_entry.h"

#include <string.h>

#include "base/mem.h"
#include "plan/backup.h"
#include "tests/lib/suite.h"
#include "trust/keyset.h"

/* Returns the number of problems of a node with this one attribute. */
static size_t problems_of(
	struct restore_reader reader, const char *attribute, const char *form, const char *text)
{
	CLEANUP(backup_freep) struct backup *backup = backup_new(BACKUP_MERGE);
	CLEANUP(json_freep) json *entry = json_new_object();

	json_set_str(json_set(entry, attribute, json_new_object()), form, text);
	reader.backup = backup;
	restore_entry_read(&reader, true, "n1", entry, false);
	return backup_problem_count(backup);
}

START_TEST(only_a_strict_file_is_refused_for_what_a_database_may_hold)
{
	const struct restore_reader reader = {.config = true, .strict = _i};

	ck_assert_uint_eq(problems_of(reader, "type", "value", "compute"), reader.strict);
	ck_assert_uint_eq(problems_of(reader, "location.room", "value", "{a}"), reader.strict);
	ck_assert_uint_eq(problems_of(reader, "location.u", "expression", "{n1"), reader.strict);
	ck_assert_uint_eq(problems_of(reader, "location.rak", "value", "1"), reader.strict);
	ck_assert_uint_eq(problems_of(reader, "location..rack", "value", "1"), 1);
}
END_TEST

START_TEST(a_kept_key_opens_a_dump_without_keys)
{
	CLEANUP(bundle_freep) struct bundle *bundle = bundle_new();
	CLEANUP(keyset_freep) struct keyset *former = NULL;
	CLEANUP(freep) char *sealed = NULL;
	struct restore_reader reader = {.bundle = bundle};

	bundle->id = xstrdup("site");
	ck_assert_int_eq(seal_value(bundle, "nodes/n1/secret.ipmikg", "x", 1, &sealed, NULL), 0);
	ck_assert_int_eq(keyset_of_bundle(bundle, &former, NULL), 0);
	bundle->key[0] ^= 1;
	ck_assert_uint_eq(problems_of(reader, "secret.ipmikg", "cryptvalue", sealed), 1);
	reader.former = former;
	ck_assert_uint_eq(problems_of(reader, "secret.ipmikg", "cryptvalue", sealed), 0);
}
END_TEST

static Suite *restore_entry_suite(void)
{
	Suite *suite = suite_create("restore_entry");
	TCase *tc = tcase_create("read");

	tcase_add_loop_test(tc, only_a_strict_file_is_refused_for_what_a_database_may_hold, 0, 2);
	tcase_add_test(tc, a_kept_key_opens_a_dump_without_keys);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(restore_entry_suite)
