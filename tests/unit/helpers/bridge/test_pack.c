#include "config.h"
#include "bridge/pack.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "tests/lib/suite.h"
#include "trust/confluent_keys.h"

#define BYTES(text) text, sizeof(text) - 1
#define DEEP	    "\x91\x91\x91\x91\x91\x91\x91\x91\x91\x91"

static json *parse(const char *text)
{
	json *value;

	ck_assert_int_eq(json_parse(text, strlen(text), &value, NULL), 0);
	return value;
}

START_TEST(a_message_comes_back_only_when_it_is_whole)
{
	CLEANUP(json_freep)
	json *message = parse("{\"args\":[null,{\"n1\":{\"a\":\"\xc3\xa4\",\"b\":\"\"}},true,-7,0."
			      "5,4294967296]}");
	CLEANUP(buf_done) struct buf all = BUF_INIT(1024);
	CLEANUP(buf_done) struct buf received = BUF_INIT(1024);
	CLEANUP(json_freep) json *back = NULL;

	ck_assert_int_eq(pack_put(&all, message, NULL), 0);
	for (size_t i = 0; i < all.len; i++) {
		ck_assert_int_eq(buf_add(&received, all.data + i, 1), 0);
		ck_assert_int_eq(pack_take(&received, &back, NULL), i + 1 == all.len);
	}
	ck_assert(json_equal(message, back));
	ck_assert_uint_eq(received.len, 0);
}
END_TEST

START_TEST(a_password_is_two_byte_strings)
{
	static const char packed[] = "\0\0\0\0\0\0\0\x13\x81\xa9"
				     "cryptpass\x92\xc4\x01\xff\xc4\x02\x00\x01";
	CLEANUP(json_freep) json *message = parse("{\"cryptpass\":\"/w==!AAE=\"}");
	CLEANUP(buf_done) struct buf b = BUF_INIT(1024);

	ck_assert_int_eq(pack_put(&b, message, NULL), 0);
	ck_assert_uint_eq(b.len, sizeof(packed) - 1);
	ck_assert_mem_eq(b.data, packed, b.len);
}
END_TEST

static const struct {
	const char *function, *attribute;
	int length;
	bool encrypted;
} secrets[] = {
	{"_rpc_set_node_attributes", "secret.snmpcommunity", 8, true},
	{"_rpc_set_node_attributes", "secret.snmpcommunity", 0, true},
	{"_rpc_set_node_attributes", "secret.snmpcommunity", 1023, true},
	{"_rpc_set_node_attributes", "secret.snmpcommunity", 1024, false},
	{"_rpc_set_node_attributes", "custom.secret.x", 8, false},
	{"_rpc_set_user", "secret.snmpcommunity", 8, false},
};

START_TEST(only_short_secrets_of_nodes_are_encrypted)
{
	static const char key[] = "*unencrypted:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
	CLEANUP(freep)
	char *text = xasprintf("{\"function\":\"%s\",\"n1\":{\"%s\":{\"value\":\"%*s\"}}}",
		secrets[_i].function, secrets[_i].attribute, secrets[_i].length, "");
	CLEANUP(json_freep) json *message = parse(text);
	CLEANUP(confluent_keys_freep) struct confluent_keys *keys = NULL;
	CLEANUP(buf_done) struct buf b = BUF_INIT(4096);
	CLEANUP(json_freep) json *back = NULL;
	const json *attribute, *parts;

	ck_assert_int_eq(confluent_keys_unlock(key, NULL, NULL, &keys, NULL), 0);
	ck_assert_int_eq(pack_put(&b, message, keys), 0);
	ck_assert_int_eq(pack_take(&b, &back, NULL), 1);
	if (!secrets[_i].encrypted) {
		ck_assert(json_equal(message, back));
		return;
	}
	attribute = json_first(json_get(back, "n1"));
	parts = json_get(attribute, "cryptvalue");
	ck_assert_uint_eq(json_count(attribute), 1);
	ck_assert_uint_eq(json_count(parts), 4);
	ck_assert_int_eq((int)strlen(json_text(json_next(json_first(parts)))), secrets[_i].length);
}
END_TEST

static const struct {
	const char *bytes;
	size_t len;
	int rc;
	const char *message;
} inputs[] = {
	{BYTES("\0\0\0\0\0\0\0\0"), 1, NULL},
	/* not UTF-8, and a NUL */
	{BYTES("\0\0\0\0\0\0\0\x0a\x82\xa1x\xa1y\xa1q\x91\xa1\xff"), 1,
		"{\"x\":\"y\",\"q\":[\"\\u001a\"]}"},
	{BYTES("\0\0\0\0\0\0\0\x05\x81\xa1q\xa1\0"), 1, "{\"q\":\"\\u001a\"}"},
	/* a number as a key; an extension type */
	{BYTES("\0\0\0\0\0\0\0\x06\x81\xa1q\x81\x01\x02"), 1, "{\"q\":{\"1\":2}}"},
	{BYTES("\0\0\0\0\0\0\0\x06\x81\xa1q\xd4\x01\x02"), 1, "{\"q\":null}"},
	/* too deep for the library */
	{BYTES("\0\0\0\0\0\0\0\x3d\x82\xa1q" DEEP DEEP DEEP DEEP "\xc0\xa3xid\xac"
	       "MTIzNDU2Nzg="),
		1, "{\"xid\":\"MTIzNDU2Nzg=\"}"},
	{BYTES("\0\0\0\0\0\0\0\x01\x90"), -EPROTO, NULL},
	{BYTES("\0\0\0\0\0\0\0\x02\x80\x80"), -EPROTO, NULL},
	{BYTES("\0\0\0\0\0\0\0\x03\x81\x01\x01"), -EPROTO, NULL},
	{BYTES("\0\0\0\0\0\0\0\x03\x81\xa5x"), -EPROTO, NULL},
	/* claims four thousand million members */
	{BYTES("\0\0\0\0\0\0\0\x05\xdf\xff\xff\xff\xff"), -EPROTO, NULL},
	{BYTES("\x7f\0\0\0\0\0\0\0"), -EMSGSIZE, NULL},
};

START_TEST(odd_input)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(1024);
	CLEANUP(json_freep) json *want = inputs[_i].message ? parse(inputs[_i].message) : NULL;
	CLEANUP(json_freep) json *got = NULL;

	ck_assert_int_eq(buf_add(&b, inputs[_i].bytes, inputs[_i].len), 0);
	ck_assert_int_eq(pack_take(&b, &got, NULL), inputs[_i].rc);
	ck_assert(want ? json_equal(want, got) : !got);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("bridge: msgpack");
	TCase *tcase = tcase_create("pack");

	tcase_add_test(tcase, a_message_comes_back_only_when_it_is_whole);
	tcase_add_test(tcase, a_password_is_two_byte_strings);
	tcase_add_loop_test(
		tcase, only_short_secrets_of_nodes_are_encrypted, 0, ARRAY_SIZE(secrets));
	tcase_add_loop_test(tcase, odd_input, 0, ARRAY_SIZE(inputs));
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
