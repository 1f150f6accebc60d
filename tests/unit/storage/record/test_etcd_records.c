#include "config.h"
#include "tests/unit/storage/record/test_record.h"

#include <string.h>

#include "base/mem.h"
#include "record/etcd_records.h"

#define MEMBER                                                                                     \
	"{\"id\":\"a1\",\"name\":\"mgt1\",\"peer\":\"https://10.0.0.1:13003\",\"client\":\"\","    \
	"\"learner\":true}"
#define HOST "{\"address\":\"10.0.0.1\",\"client\":13002,\"peer\":13003,\"trust\":[]"

START_TEST(members_of_etcd_are_read_as_they_were_written)
{
	struct etcd_members_record was = {.cluster_id = UINT64_MAX,
		.n = 2,
		.at = {{.id = UINT64_MAX,
			       .host = "mgt1",
			       .peer = "https://10.0.0.1:13003",
			       .client = "https://10.0.0.1:13002"},
			{.id = 1, .peer = "https://10.0.0.2:13003", .learner = true}},
		.restart = "mgt1",
		.run = "12-34"};
	CLEANUP(freep) char *text = etcd_members_encode(&was);
	struct etcd_members_record is;

	ck_assert_int_eq(etcd_members_decode(&is, text, strlen(text), NULL), 0);
	ck_assert(is.cluster_id == UINT64_MAX && is.at[0].id == UINT64_MAX);
	ck_assert_uint_eq(is.n, 2);
	ck_assert_str_eq(is.at[0].client, was.at[0].client);
	ck_assert_str_eq(is.at[1].host, "");
	ck_assert(is.at[1].learner && !is.at[0].learner);
	ck_assert_str_eq(is.restart, "mgt1");
	ck_assert_str_eq(is.run, "12-34");
}
END_TEST

START_TEST(a_server_is_read_as_it_was_written)
{
	struct etcd_host_record was = {.address = "fd00::1",
		.client_port = 13002,
		.peer_port = 13003,
		.installed = "3.5.16",
		.running = "3.4.23",
		.run = "12-34",
		.trust = {"1f2e3d4c", "5b6a7988"},
		.issued = "1f2e3d4c",
		.restart = true,
		.lost = 0xabcdef,
		.unable = "etcd is \"missing\"",
		.trouble = "no room",
		.disk_ms = 3};
	CLEANUP(freep) char *text = etcd_host_encode(&was);
	struct etcd_host_record is;

	ck_assert_int_eq(etcd_host_decode(&is, text, strlen(text), NULL), 0);
	ck_assert_str_eq(is.address, was.address);
	ck_assert_int_eq(is.peer_port, 13003);
	ck_assert_str_eq(is.trust[1], "5b6a7988");
	ck_assert_str_eq(is.trust[2], "");
	ck_assert_str_eq(is.issued, "1f2e3d4c");
	ck_assert(is.restart && is.lost == 0xabcdef);
	ck_assert_str_eq(is.unable, was.unable);
	ck_assert_str_eq(is.trouble, "no room");
	ck_assert_int_eq(is.disk_ms, 3);
}
END_TEST

/* All texts have their greatest length, and each character needs an escape: there is room for it. */
START_TEST(the_largest_records_have_room)
{
	struct etcd_members_record members = {.n = ETCD_RECORD_MEMBERS_MAX};
	struct etcd_members_record is;
	CLEANUP(freep) char *text = NULL;

	for (size_t i = 0; i < members.n; i++) {
		members.at[i].id = i + 1;
		memset(members.at[i].peer, '"', ETCD_RECORD_URL_MAX - 1);
		memset(members.at[i].client, '\\', ETCD_RECORD_URL_MAX - 1);
	}
	text = etcd_members_encode(&members);
	ck_assert_int_eq(etcd_members_decode(&is, text, strlen(text), NULL), 0);
	ck_assert_str_eq(is.at[15].client, members.at[15].client);
}
END_TEST

static const char *const wrong_members[] = {
	"",
	"[]",
	"{\"members\":[]}",
	"{\"cluster\":\"A\",\"members\":[]}",
	"{\"cluster\":\"12345678901234567\",\"members\":[]}",
	"{\"cluster\":\"a\",\"members\":{}}",
	"{\"cluster\":\"a\",\"members\":[{\"id\":\"1\"}]}",
	"{\"cluster\":\"a\",\"members\":[{\"id\":\"1\",\"peer\":\"x\",\"name\":\"a b\"}]}",
	"{\"cluster\":\"a\",\"members\":[" MEMBER "],\"restart\":{\"name\":\"../x\"}}",
	"{\"cluster\":\"a\",\"members\":[" MEMBER "," MEMBER "," MEMBER "," MEMBER "," MEMBER
	"," MEMBER "," MEMBER "," MEMBER "," MEMBER "," MEMBER "," MEMBER "," MEMBER "," MEMBER
	"," MEMBER "," MEMBER "," MEMBER "," MEMBER "]}",
};

static const char *const wrong_hosts[] = {
	"{}",
	"{\"address\":\"a\",\"client\":0,\"peer\":1,\"trust\":[]}",
	"{\"address\":\"a\",\"client\":1,\"peer\":65536,\"trust\":[]}",
	"{\"address\":\"a\",\"client\":1,\"peer\":1}",
	"{\"address\":\"a\",\"client\":1,\"peer\":1,\"trust\":[\"123456789\"]}",
	"{\"address\":\"a\",\"client\":1,\"peer\":1,\"trust\":[\"\"]}",
	"{\"address\":\"a\",\"client\":1,\"peer\":1,\"trust\":[\"1\",\"2\",\"3\",\"4\",\"5\",\"6\"]"
	"}",
	HOST ",\"lost\":true}",
	HOST ",\"disk_ms\":-1}",
};

/* Whatever is in etcd, an error says what is wrong, and the record is not changed. */
START_TEST(what_people_write_by_hand_is_refused)
{
	struct etcd_members_record members = {.n = 7};
	struct etcd_host_record host = {.peer_port = 7};
	struct err err;

	for (size_t i = 0; i < ARRAY_SIZE(wrong_members); i++) {
		err_clear(&err);
		ck_assert_msg(etcd_members_decode(&members, wrong_members[i],
				      strlen(wrong_members[i]), &err) < 0,
			"%s", wrong_members[i]);
		ck_assert_str_ne(err.text, "");
		ck_assert_uint_eq(members.n, 7);
	}
	for (size_t i = 0; i < ARRAY_SIZE(wrong_hosts); i++) {
		err_clear(&err);
		ck_assert_msg(
			etcd_host_decode(&host, wrong_hosts[i], strlen(wrong_hosts[i]), &err) < 0,
			"%s", wrong_hosts[i]);
		ck_assert_str_ne(err.text, "");
		ck_assert_int_eq(host.peer_port, 7);
	}
	ck_assert_int_eq(etcd_host_decode(&host, HOST "}", strlen(HOST "}"), &err), 0);
}
END_TEST

TCase *etcd_records_case(void)
{
	TCase *t = tcase_create("etcd");

	tcase_add_test(t, members_of_etcd_are_read_as_they_were_written);
	tcase_add_test(t, a_server_is_read_as_it_was_written);
	tcase_add_test(t, the_largest_records_have_room);
	tcase_add_test(t, what_people_write_by_hand_is_refused);
	return t;
}
