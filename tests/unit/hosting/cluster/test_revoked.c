#include "config.h"
#include "cluster/revoked.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "tests/unit/hosting/cluster/cluster_world.h"
#include "trust/privkey.h"
#include "trust/seal.h"

static struct revoked *revoked;

static void set_up(void)
{
	world_begin(2, 1);
	revoked = revoked_new(&world.rt, &world.agents[0]);
}

static void tear_down(void)
{
	revoked_free(revoked);
	world_end();
}

/* The path of the entry; new. */
static char *revoke_certificate(int number, const char *key)
{
	struct etcd_revoked_record record = {.name = "mgt9"};
	CLEANUP(freep) char *value = NULL;
	char *path = xasprintf(PREFIX "etcd/revoked/sha256:%064d", number);

	snprintf(record.keys[0], sizeof(record.keys[0]), "%s", key);
	value = etcd_revoked_encode(&record);
	kv_put(&world.kv, path, value);
	return path;
}

static size_t count(void)
{
	struct revoked_list list = {.n = 0};
	size_t n;

	revoked_read(&list, (const struct replica *)&world);
	n = list.n;
	revoked_done(&list);
	return n;
}

static void sweep(void)
{
	for (int i = 0; i < 70; i += 10) {
		revoked_sweep(revoked);
		world_run(10 * USEC_PER_SEC);
	}
}

/* Release 0.2 revokes a key that a deleted member shares with another one. */
START_TEST(the_key_of_a_present_member_is_not_refused)
{
	CLEANUP(freep) char *record = xasprintf("{\"key\":\"sha256:%064d\"}", 1);

	free(revoke_certificate(1, "0000000a"));
	free(revoke_certificate(2, "0000000a"));
	ck_assert_uint_eq(count(), 2);
	kv_put(&world.kv, PREFIX "members/twin", record);
	ck_assert_uint_eq(count(), 1);
}
END_TEST

/* After a change of the collective key nobody trusts the certificates that a deleted member has. */
START_TEST(entries_go_when_nobody_trusts_their_keys)
{
	struct etcd_host_record host = {
		.address = "10.0.0.2", .client_port = 1, .peer_port = 1, .trust = {"0000000b"}};
	CLEANUP(freep) char *old = revoke_certificate(1, "0000000a");
	CLEANUP(freep)
	char *late = revoke_certificate(2, "0000000b"); /* the etcd of mgt2 was not restarted yet */
	CLEANUP(freep) char *unknown = revoke_certificate(3, "");
	CLEANUP(freep) char *current = NULL;
	CLEANUP(freep) char *value = etcd_host_encode(&host);
	etcd_record_key key;

	ck_assert_int_eq(seal_key_id(world.identity.bundle->key, key, NULL), 0);
	current = revoke_certificate(4, key);
	kv_put(&world.kv, PREFIX "etcd/hosts/mgt2", value);
	kv_put(&world.kv, PREFIX "etcd/revoked/no-hash", "");
	ck_assert_uint_eq(count(), 4);
	sweep();
	ck_assert_uint_eq(count(), 4); /* this member does not lead */
	world_lead(&world.agents[0]);
	sweep();
	ck_assert_int_eq(kv_get(&world.kv, old)->mod, 0);
	ck_assert_uint_eq(count(), 3);
	world_host(1, "", 0);
	sweep();
	ck_assert_int_eq(kv_get(&world.kv, late)->mod, 0);
	ck_assert_int_ne(kv_get(&world.kv, unknown)->mod, 0);
	ck_assert_int_ne(kv_get(&world.kv, current)->mod, 0);
}
END_TEST

START_TEST(many_go_in_pieces)
{
	for (int i = 0; i < 120; i++)
		free(revoke_certificate(i, "0000000a"));
	world_lead(&world.agents[0]);
	sweep();
	sweep();
	sweep();
	ck_assert_uint_eq(count(), 0);
	ck_assert_uint_le(world.kv.most_ops, 100);
}
END_TEST

START_TEST(a_leader_whose_active_key_was_rewritten_deletes_nothing)
{
	int64_t active_rev;

	free(revoke_certificate(1, "0000000a"));
	world_lead(&world.agents[0]);
	active_rev = kv_put(&world.kv, PREFIX "active/mgt1", "{}");
	sweep();
	ck_assert_uint_eq(count(), 1);
	world.agents[0].active_rev = active_rev;
	sweep();
	ck_assert_uint_eq(count(), 0);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/revoked");
	TCase *t = tcase_create("revoked");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, the_key_of_a_present_member_is_not_refused);
	tcase_add_test(t, entries_go_when_nobody_trusts_their_keys);
	tcase_add_test(t, many_go_in_pieces);
	tcase_add_test(t, a_leader_whose_active_key_was_rewritten_deletes_nothing);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
