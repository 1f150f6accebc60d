/* What a member knows of a move to another etcd. */
#include "config.h"
#include "member/moving.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"

static struct moving *moving;

static void setup(void)
{
	moving = moving_new();
}

static void teardown(void)
{
	moving_free(moving);
}

static bool key(const char *path, const char *value, int64_t lease)
{
	const struct etcd_kv kv = {.key = path,
		.key_len = strlen(path),
		.value = value,
		.value_len = value ? strlen(value) : 0,
		.create_revision = 7,
		.mod_revision = 8,
		.lease = lease};

	return moving_key(moving, path, &kv, !value);
}

static char *record(bool fence)
{
	const struct migration_record r = {.id = "9f3c", .by = "mgt1", .own = true, .fence = fence};

	return migration_record_encode(&r);
}

START_TEST(nothing_may_be_changed_behind_the_fence)
{
	CLEANUP(freep) char *open = record(false);
	CLEANUP(freep) char *closed = record(true);
	int64_t create;

	ck_assert_ptr_null(moving_why(moving));
	ck_assert(key("etcd/migration", open, 1));
	ck_assert_ptr_null(moving_why(moving));
	ck_assert_str_eq(moving_record(moving, &create)->by, "mgt1");
	ck_assert_int_eq(create, 7);
	ck_assert(key("etcd/migration", closed, 1));
	ck_assert_ptr_nonnull(strstr(moving_why(moving), "while mgt1 moves the collective"));
	ck_assert(key("etcd/migration", NULL, 0));
	ck_assert_ptr_null(moving_why(moving));
	ck_assert_ptr_null(moving_record(moving, NULL));
}
END_TEST

START_TEST(a_key_that_nobody_would_remove_is_ignored)
{
	CLEANUP(freep) char *closed = record(true);

	ck_assert(key("etcd/migration", closed, 0));
	ck_assert_ptr_null(moving_why(moving));
	ck_assert(key("etcd/migration", "{\"id\":1}", 1));
	ck_assert_ptr_null(moving_why(moving));
	ck_assert(!key("etcd/members", closed, 1));
}
END_TEST

START_TEST(keys_that_a_listing_lacks_are_gone)
{
	CLEANUP(freep) char *closed = record(true);

	key("etcd/migration", closed, 1);
	key("etcd/moved", "sealed", 0);
	moving_begin(moving);
	key("etcd/moved", "sealed:2", 0);
	moving_end(moving);
	ck_assert_ptr_null(moving_record(moving, NULL));
	ck_assert_str_eq(moving_moved(moving), "sealed:2");
	ck_assert_ptr_nonnull(strstr(moving_why(moving), "has moved to another etcd"));
	moving_begin(moving);
	moving_end(moving);
	ck_assert_ptr_null(moving_moved(moving));
	ck_assert_ptr_null(moving_why(moving));
}
END_TEST

START_TEST(an_origin_has_an_epoch)
{
	const struct migration_origin origin = {.id = "9f3c", .collective = "6851", .epoch = 3};
	CLEANUP(freep) char *value = migration_origin_encode(&origin);
	static const char none[] = "{\"id\":\"9\",\"collective\":\"6\",\"epoch\":\"0\"}";
	struct migration_origin there;
	struct err err = {""};

	ck_assert_msg(
		migration_origin_decode(&there, value, strlen(value), &err) == 0, "%s", err.text);
	ck_assert_uint_eq(there.epoch, 3);
	ck_assert_str_eq(there.collective, "6851");
	ck_assert_int_eq(migration_origin_decode(&there, none, strlen(none), &err), -ERANGE);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("moving");
	TCase *t = tcase_create("moving");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, nothing_may_be_changed_behind_the_fence);
	tcase_add_test(t, a_key_that_nobody_would_remove_is_ignored);
	tcase_add_test(t, keys_that_a_listing_lacks_are_gone);
	tcase_add_test(t, an_origin_has_an_epoch);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
