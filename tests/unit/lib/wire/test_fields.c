#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"
#include "wire/fields.h"

#define SAMPLE_MAX 256

struct sample {
	bool flag;
	char string[4], name[8];
	int64_t i64, number, count, count64;
	uint64_t u64, id;
	int small, port;
	usec_t time, seconds;
};

static const struct field sample_fields[] = {
	FIELD(struct sample, flag, "flag", FIELD_BOOL, FIELD_REQUIRED),
	FIELD(struct sample, string, "string", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct sample, name, "name", FIELD_NAME, FIELD_SPARSE),
	FIELD(struct sample, i64, "i64", FIELD_I64, FIELD_SPARSE),
	FIELD(struct sample, u64, "u64", FIELD_U64, FIELD_SPARSE),
	FIELD(struct sample, number, "number", FIELD_NUMBER, FIELD_OPTIONAL),
	FIELD(struct sample, count, "count", FIELD_COUNT, FIELD_SPARSE),
	FIELD(struct sample, count64, "count64", FIELD_COUNT64, FIELD_SPARSE),
	FIELD(struct sample, small, "small", FIELD_INT, FIELD_SPARSE),
	FIELD(struct sample, port, "port", FIELD_PORT, FIELD_SPARSE),
	FIELD(struct sample, time, "time", FIELD_TIME, FIELD_SPARSE),
	FIELD(struct sample, seconds, "seconds", FIELD_SECONDS, FIELD_SPARSE),
	FIELD(struct sample, id, "id", FIELD_ETCD_ID, FIELD_SPARSE),
	{NULL},
};

static int decode(struct sample *ret, const char *text, struct err *err)
{
	return fields_decode(sample_fields, ret, sizeof(*ret), text, strlen(text), SAMPLE_MAX, err);
}

START_TEST(each_type_has_its_form)
{
	const char *wanted =
		"{\"flag\":true,\"string\":\"abc\",\"name\":\"mgt1\",\"i64\":\"-5\","
		"\"u64\":\"18446744073709551615\",\"number\":-6,\"count\":256,\"count64\":\"8\","
		"\"small\":9,\"port\":65535,\"time\":1.25,\"seconds\":2,\"id\":"
		"\"ffffffffffffffff\"}";
	const struct sample s = {true, "abc", "mgt1", -5, -6, 256, 8, UINT64_MAX, UINT64_MAX, 9,
		65535, 1250000, 2900000};
	CLEANUP(freep) char *text = fields_encode(sample_fields, &s, SAMPLE_MAX);
	CLEANUP(freep) char *again = NULL;
	struct sample back = {0};

	ck_assert_str_eq(text, wanted);
	ck_assert_int_eq(decode(&back, wanted, NULL), 0);
	ck_assert_int_eq(back.seconds, 2 * USEC_PER_SEC);
	again = fields_encode(sample_fields, &back, SAMPLE_MAX);
	ck_assert_str_eq(again, wanted);
}
END_TEST

START_TEST(only_sparse_fields_are_left_out)
{
	const struct sample s = {.string = "\0x"};
	CLEANUP(freep) char *text = fields_encode(sample_fields, &s, SAMPLE_MAX);

	ck_assert_str_eq(text, "{\"flag\":false,\"number\":0}");
}
END_TEST

START_TEST(an_absent_member_keeps_its_default)
{
	const char *text = "{\"flag\":true,\"number\":null,\"later\":1,\"small\":4294967297}";
	CLEANUP(json_freep) json *object = NULL;
	struct sample s = {.number = 7};

	ck_assert_int_eq(fields_parse(text, strlen(text), SAMPLE_MAX, &object, NULL), 0);
	ck_assert_int_eq(fields_read(object, sample_fields, &s, NULL), 0);
	ck_assert_int_eq(s.number, 7);
	ck_assert_int_eq(s.small, -1);
	ck_assert_int_eq(decode(&s, text, NULL), 0);
	ck_assert_int_eq(s.number, 0);
}
END_TEST

static const struct {
	const char *text;
	int rc;
	const char *error;
} invalid[] = {
	{"[]", -ENOENT, "'flag' is missing"},
	{"{\"flag\":1}", -EINVAL, "'flag': expected true or false, found a number"},
	{"{\"flag\":true,\"string\":\"abcd\"}", -EINVAL, "'string' is longer than 3 bytes"},
	{"{\"flag\":true,\"name\":\"a/b\"}", -EINVAL, "'name' is not a member name"},
	{"{\"flag\":true,\"count\":-1}", -EINVAL, "'count' is negative"},
	{"{\"flag\":true,\"count64\":\"-1\"}", -EINVAL, "'count64' is negative"},
	{"{\"flag\":true,\"port\":0}", -EINVAL, "'port' is not a port"},
	{"{\"flag\":true,\"port\":65536}", -EINVAL, "'port' is not a port"},
	{"{\"flag\":true,\"time\":1e12}", -EINVAL, "'time' is not a time"},
	{"{\"flag\":true,\"seconds\":1e13}", -EINVAL, "'seconds' is not a time"},
	{"{\"flag\":true,\"id\":\"x\"}", -EINVAL, "'id' is not an etcd id"},
};

START_TEST(an_invalid_member_is_named_and_changes_nothing)
{
	struct sample s = {.number = 7};
	struct err err = {""};

	ck_assert_int_eq(decode(&s, invalid[_i].text, &err), invalid[_i].rc);
	ck_assert_str_eq(err.text, invalid[_i].error);
	ck_assert(!s.flag && s.number == 7);
}
END_TEST

START_TEST(a_large_record_is_refused)
{
	CLEANUP(freep) char *text = xasprintf("%*s", SAMPLE_MAX + 1, "{\"flag\":true}");
	struct sample s = {0};
	struct err err = {""};

	ck_assert_int_eq(decode(&s, text + 1, &err), 0);
	ck_assert_int_eq(decode(&s, text, &err), -EINVAL);
	ck_assert_str_eq(err.text, "the record is larger than 256 bytes");
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("wire_fields");
	TCase *t = tcase_create("fields");

	tcase_add_test(t, each_type_has_its_form);
	tcase_add_test(t, only_sparse_fields_are_left_out);
	tcase_add_test(t, an_absent_member_keeps_its_default);
	tcase_add_loop_test(
		t, an_invalid_member_is_named_and_changes_nothing, 0, ARRAY_SIZE(invalid));
	tcase_add_test(t, a_large_record_is_refused);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
