#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "member/etcdconf.h"
#include "member/state.h"
#include "tests/lib/conf_string.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

START_TEST(state_is_remembered_for_this_boot_and_collective)
{
	char *folder = test_folder_new();
	struct state *state = NULL;
	struct state *second = NULL;
	struct state_etcd etcd = {.cluster_id = UINT64_MAX, .revision = 12, .raft_term = 7};
	struct state_lease lease = {.id = INT64_MAX, .ttl = 6};
	struct err err = {""};
	CLEANUP(freep) char *path = file_join(folder, "lease");
	CLEANUP(freep) char *held = NULL;
	CLEANUP(freep) char *line = NULL;

	ck_assert_msg(state_open(&state, folder, &err) == 0, "%s", err.text);
	ck_assert_int_eq(state_open(&second, folder, &err), -EALREADY);
	ck_assert_ptr_nonnull(strstr(err.text, "already running"));
	ck_assert_int_eq(state_lease(state, "id", "mgt1").id, 0);
	ck_assert_int_eq(state_save_lease(state, "id", "mgt1", &lease, &err), 0);
	ck_assert(state_lease(state, "id", "mgt1").id == INT64_MAX);
	ck_assert_int_eq(state_lease(state, "id", "mgt1").ttl, 6);
	ck_assert_int_eq(state_lease(state, "id2", "mgt1").id, 0);
	ck_assert_int_eq(state_lease(state, "id", "mgt2").id, 0);
	line = xasprintf("%.35sX id mgt1 5 6\n", state_boot_id(state));
	ck_assert_int_eq(file_replace(path, line, strlen(line), 0600, &err), 0);
	ck_assert_int_eq(state_lease(state, "id", "mgt1").id, 0);
	lease.id = 0;
	ck_assert_int_eq(state_save_lease(state, "id", "mgt1", &lease, &err), 0);
	ck_assert(!file_exists(path));
	ck_assert_int_eq(state_save_etcd(state, "id", &etcd, &err), 0);
	ck_assert_int_eq(state_etcd(state, "other", &etcd, &err), 0);
	ck_assert_int_eq(etcd.revision, 0);
	ck_assert_int_eq(state_etcd(state, "id", &etcd, &err), 0);
	ck_assert(etcd.cluster_id == UINT64_MAX);
	ck_assert_int_eq(etcd.revision, 12);
	ck_assert_uint_eq(etcd.raft_term, 7);
	ck_assert_ptr_null(state_hold(state, "id"));
	ck_assert_int_eq(state_save_hold(state, "id", "it went back", &err), 0);
	held = state_hold(state, "id");
	ck_assert_str_eq(held, "it went back");
	ck_assert_ptr_null(state_hold(state, "i"));
	ck_assert_int_eq(state_save_hold(state, "id", NULL, &err), 0);
	ck_assert_ptr_null(state_hold(state, "id"));
	state_close(state);
	test_folder_remove(folder);
}
END_TEST

/* What a power cut leaves of a file that was not synced: nothing, zeros, or a beginning. */
static const struct {
	const char *text;
	size_t len;
} remains[] = {{"", 0}, {"\0\0\0\0\0\0\0\0", 8}, {"id 1 2 3", 8}, {"id\n", 3}};

START_TEST(a_damaged_state_file_is_not_a_missing_one)
{
	static const char *const names[] = {"etcd", "hold", "old-leases"};
	char *folder = test_folder_new();
	CLEANUP(freep) char *held = NULL;
	struct state *state = NULL;
	struct state_etcd etcd;
	struct err err = {""};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(folder, names[i]);

		ck_assert_int_eq(
			file_replace(path, remains[_i].text, remains[_i].len, 0600, &err), 0);
	}
	ck_assert_msg(state_open(&state, folder, &err) == 0, "%s", err.text);
	ck_assert_int_eq(state_etcd(state, "id", &etcd, &err), -EBADMSG);
	held = state_hold(state, "id");
	ck_assert_ptr_nonnull(strstr(held, "/hold, which had the details, is empty"));
	ck_assert(state_old_leases(state));
	ck_assert_int_eq(state_save_etcd(state, "id", NULL, &err), 0);
	ck_assert_int_eq(state_etcd(state, "id", &etcd, &err), 0);
	state_close(state);
	test_folder_remove(folder);
}
END_TEST

START_TEST(etcd_comes_from_the_file_or_the_bundle)
{
	static const char file[] = "etcd: { endpoints = [\"http://192.0.2.9:1\"]; };";
	CLEANUP(buf_done) struct buf text = BUF_INIT(64);
	CLEANUP(bundle_freep) struct bundle *bundle = test_bundle_new();
	CLEANUP(conf_freep) struct conf *given = NULL;
	CLEANUP(conf_freep) struct conf *plain = conf_new();
	struct conf_problems problems;
	struct etcdconf *ec = NULL;
	struct err err = {""};

	ck_assert_int_eq(conf_parse_string(&given, file, strlen(file), "t", &problems), 0);
	bundle->etcd_ca = xstrdup("pem\n");
	ck_assert_int_eq(etcdconf_make(&ec, plain, bundle, NULL, &err), 0);
	ck_assert_str_eq(ec->endpoints[0], "http://192.0.2.1:2379");
	ck_assert_int_eq(file_read(ec->ca, &text, &err), 0);
	ck_assert_str_eq(buf_cstr(&text), "pem\n");
	ck_assert_ptr_null(ec->key);
	etcdconf_free(ec);
	ck_assert_int_eq(etcdconf_make(&ec, given, bundle, NULL, &err), 0);
	ck_assert_str_eq(ec->endpoints[0], "http://192.0.2.9:1");
	etcdconf_free(ec);
	ck_assert_ptr_null(etcdconf_trouble(given, bundle));
	ck_assert_int_eq(etcdconf_check_reachable(plain, &err), -EADDRNOTAVAIL);
	ck_assert_ptr_nonnull(strstr(err.text, "allow_loopback"));
}
END_TEST

/* The members' own etcd: the certificates follow from the keys, and another etcd can't be configured. */
START_TEST(settings_for_an_etcd_that_the_members_run)
{
	static const char file[] = "etcd: { endpoints = [\"http://192.0.2.9:1\"]; };";
	static const unsigned char held[KDF_KEY_LEN] = {1};
	CLEANUP(buf_done) struct buf text = BUF_INIT(16384);
	CLEANUP(bundle_freep) struct bundle *bundle = test_bundle_new();
	CLEANUP(conf_freep) struct conf *given = NULL;
	CLEANUP(conf_freep) struct conf *plain = conf_new();
	struct identity id = {.name = "mgt1",
		.key_hash = "sha256:00112233445566778899aabbccddeeff"
			    "00112233445566778899aabbccddeeff"};
	struct conf_problems problems;
	struct etcdconf *ec = NULL;
	struct err err = {""};
	const char *second;

	ck_assert_int_eq(conf_parse_string(&given, file, strlen(file), "t", &problems), 0);
	bundle->own_etcd = true;
	ck_assert_int_eq(bundle_hold_key(bundle, held, &err), 0);
	ck_assert_msg(etcdconf_make(&ec, given, bundle, &id, &err) == 0, "%s", err.text);
	ck_assert_str_eq(ec->endpoints[0], "http://192.0.2.1:2379");
	ck_assert_int_eq(file_read(ec->ca, &text, &err), 0);
	second = strstr(buf_cstr(&text) + 1, "-----BEGIN CERTIFICATE");
	ck_assert_ptr_nonnull(second);
	ck_assert_str_eq(ec->certificate, ec->key);
	etcdconf_free(ec);
	ck_assert_ptr_nonnull(strstr(etcdconf_trouble(given, bundle), "no effect"));
	ck_assert_ptr_null(etcdconf_trouble(plain, bundle));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("member");
	TCase *t = tcase_create("files");

	tcase_add_test(t, state_is_remembered_for_this_boot_and_collective);
	tcase_add_loop_test(t, a_damaged_state_file_is_not_a_missing_one, 0, ARRAY_SIZE(remains));
	tcase_add_test(t, etcd_comes_from_the_file_or_the_bundle);
	tcase_add_test(t, settings_for_an_etcd_that_the_members_run);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
