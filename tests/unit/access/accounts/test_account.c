/*
 * Records of users: what confluent can load is taken, and nothing else.
 */
#include "config.h"
#include "accounts/account.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "tests/lib/suite.h"

static json *parse(const char *text)
{
	json *value = NULL;

	ck_assert_int_eq(json_parse(text, strlen(text), &value, NULL), 0);
	return value;
}

static const struct {
	const char *changes, *result; /* the record, or the beginning of the error */
} merges[] = {
	{"{\"role\":\"ad\"}",
		"{\"id\":\"7\",\"cryptpass\":\"AAAA!AAAA\",\"role\":\"Administrator\"}"},
	{"{\"cryptpass\":null,\"id\":\"8\",\"name\":\"x\"}", "{\"id\":\"7\",\"role\":\"Monitor\"}"},
	{"{\"cryptpass\":null,\"authenticators\":{\"challenges\":null,\"count\":3}}",
		"{\"id\":\"7\",\"role\":\"Monitor\",\"authenticators\":{\"challenges\":null,"
		"\"count\":3}}"},
	{"{\"cryptpass\":null,\"role\":\"pow\"}", "{\"id\":\"7\",\"role\":\"Power\"}"},
	{"{\"cryptpass\":null,\"role\":\"Op\"}", "{\"id\":\"7\",\"role\":\"Op\"}"},
	{"{\"cryptpass\":null,\"role\":\"op\"}", "{\"id\":\"7\",\"role\":\"Operator\"}"},
	{"{\"role\":\"x\"}", "Unrecognized role \"x\" (valid roles: "
			     "Administrator,Operator,Monitor,Stub,Power,Op)"},
	{"{\"role\":\"\"}", "Unrecognized role \"\""},
	{"{\"role\":null}", "Unrecognized role"},
	{"{\"role\":\"Monitors\"}", "Unrecognized role \"Monitors\""},
	{"{\"cryptpass\":\"hunter2\"}", "cryptpass must be salt and hash"},
	{"{\"cryptpass\":\"AAAA!AAAA!AAAA\"}", "cryptpass must be salt and hash"},
	{"{\"password\":\"hunter2\"}", "password attribute is invalid"},
	{"{\"a b\":\"c\"}", "a b attribute is invalid"},
	{"{\"displayname\":5}", "displayname must be a string"},
	{"{\"displayname\":\"my cryptvalue\"}", "displayname must be a string"},
	{"{\"displayname\":\"*REDACTED*\"}", "displayname must be a string"},
};

START_TEST(changes_are_merged_or_refused)
{
	CLEANUP(json_freep)
	json *base = parse("{\"id\":\"7\",\"role\":\"Monitor\",\"cryptpass\":\"AAAA!AAAA\"}");
	CLEANUP(json_freep) json *changes = parse(merges[_i].changes);
	CLEANUP(json_freep) json *site = parse("[\"Power\",\"Op\"]");
	CLEANUP(json_freep) json *record = NULL;
	CLEANUP(buf_done) struct buf text = BUF_INIT(ACCOUNT_BYTES_MAX);
	struct err err = {""};

	if (account_merge_at_site(&record, base, changes, site, "7", &err) < 0) {
		ck_assert_msg(text_starts(err.text, merges[_i].result), "%s", err.text);
		return;
	}
	ck_assert_int_eq(json_print(record, &text), 0);
	ck_assert_str_eq(buf_cstr(&text), merges[_i].result);
	ck_assert(account_same(record, record) && !account_same(base, record) &&
		  !account_same(record, base));
}
END_TEST

START_TEST(a_stored_role_stays_as_it_is)
{
	static const char *const records[] = {"{\"role\":\"Admin\"}", "{\"role\":null}"};
	CLEANUP(json_freep) json *base = parse(records[_i]);
	CLEANUP(json_freep) json *changes = parse("{\"displayname\":\"A\"}");
	CLEANUP(json_freep) json *record = NULL;

	ck_assert_int_eq(account_merge(&record, base, changes, NULL, NULL), 0);
	ck_assert(json_equal(json_get(record, "role"), json_get(base, "role")));
}
END_TEST

START_TEST(a_record_has_a_limit)
{
	CLEANUP(freep) char *one = xasprintf("{\"a\":\"%3000s\"}", "");
	CLEANUP(freep) char *two = xasprintf("{\"b\":\"%3000s\"}", "");
	CLEANUP(json_freep) json *base = parse(one);
	CLEANUP(json_freep) json *changes = parse(two);
	json *record = NULL;
	struct err err = {""};

	ck_assert_int_eq(account_merge(&record, base, changes, NULL, &err), -EINVAL);
	ck_assert_str_eq(err.text, "the attributes exceed 4096 bytes: remove some");
}
END_TEST

START_TEST(names_and_uuids_are_checked)
{
	static const char *const good[] = {"alice", "a.b@example.com", "domain users", "host$",
		"CORP\\hpc-admins", "a(b", "\xc3\xa4"};
	static const char *const imported[] = {"CORP/hpc", " a"};
	static const char *const bad[] = {"", "a\n", "a\x1b", "\xe4"};

	for (size_t i = 0; i < ARRAY_SIZE(good); i++)
		ck_assert_int_eq(account_check_new_name(ACCOUNT_USER, good[i], NULL), 0);
	for (size_t i = 0; i < ARRAY_SIZE(imported); i++) {
		ck_assert_int_eq(account_check_name(ACCOUNT_USER, imported[i], NULL), 0);
		ck_assert_int_eq(account_check_new_name(ACCOUNT_USER, imported[i], NULL), -EINVAL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		ck_assert_int_eq(account_check_name(ACCOUNT_USER, bad[i], NULL), -EINVAL);
	ck_assert(account_uuid_valid("0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6d1"));
	ck_assert(!account_uuid_valid("0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6d"));
	ck_assert(!account_uuid_valid("0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6dg"));
}
END_TEST

static Suite *account_suite(void)
{
	Suite *suite = suite_create("account");
	TCase *tc = tcase_create("record");

	tcase_add_loop_test(tc, changes_are_merged_or_refused, 0, ARRAY_SIZE(merges));
	tcase_add_loop_test(tc, a_stored_role_stays_as_it_is, 0, 2);
	tcase_add_test(tc, a_record_has_a_limit);
	tcase_add_test(tc, names_and_uuids_are_checked);
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(account_suite)
