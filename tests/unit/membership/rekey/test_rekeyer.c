/*
 * A change of the collective key from its begin to its end, with real keys and transactions, and interrupted at each
 * of them.
 */
#include "config.h"
#include "rekey/rekeyer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "identity/keyring.h"
#include "io/loop.h"
#include "record/etcd_records.h"
#include "rekey/rekey_begin.h"
#include "tests/unit/membership/rekey/rekeyer_world.h"

#define SECRETS 52
#define STEPS	12 /* no fewer than the transactions of an undisturbed change */
#define LONG	(5 * USEC_PER_SEC)

static struct member *const mgt1 = &world.members[0], *const mgt2 = &world.members[1],
			    *const mgt3 = &world.members[2];
static struct rekey_begin *beginning;
static int begun;
static key_id new_key;

static void on_begun(int rc, const char *why UNUSED, const char *key, void *arg UNUSED)
{
	beginning = NULL;
	begun = rc;
	if (rc == 0)
		snprintf(new_key, sizeof(new_key), "%s", key);
}

static int begin(struct member *m)
{
	beginning = rekey_begin_new(&m->env, "root", on_begun, NULL);
	WAIT(!beginning);
	return begun;
}

static bool says(const struct member *m, const char *expected)
{
	CLEANUP(freep) char *text = rekeyer_text(m->rekeyer);

	return text_eq(text, expected);
}

static void assert_secret(const struct member *m, const char *path, const char *expected)
{
	CLEANUP(freep) char *clear = world_open(m, path);

	ck_assert_str_eq(clear, expected);
}

/* The former key is neither in use nor on this member's disk. */
static void completes(const struct member *m)
{
	key_id id = "";

	WAIT(bundle_key_count(m->on_disk) == 1 && seal_key_id(m->on_disk->key, id, NULL) == 0 &&
		!text_eq(id, world.first_key) && says(m, "idle"));
	ck_assert_uint_eq(world_count_secrets(id), SECRETS);
	assert_secret(m, "nodes/n50/secret.ipmikg", "of a node");
	assert_secret(m, "groups/g/secret.ipmikg", "of a group");
	assert_secret(m, "users/admin", "of a user");
	ck_assert_str_eq(keyring_find(m->env.keyring, "mgt1")->record.under, id);
}

static void all_complete(void)
{
	for (size_t i = 0; i < MEMBERS; i++)
		completes(&world.members[i]);
}

START_TEST(any_member_may_begin_and_all_end_with_the_new_key)
{
	unsigned txns;

	ck_assert_int_eq(begin(&world.members[_i]), 0);
	all_complete();
	ck_assert_uint_eq(world_count_secrets(new_key), SECRETS);
	txns = world.kv.txns;
	ck_assert_uint_le(txns, STEPS);
	world_run(LONG);
	ck_assert_uint_eq(world.kv.txns, txns);
}
END_TEST

/* ---- interruptions ---- */

/* If only some cases run, an odd stride still reaches all kinds of faults. */
#define NTH(i) ((unsigned)(i)*MIN(SUITE_STEP, 7))

static unsigned fault_at;
static struct loop_defer *blow;

static void before_txn(struct kv *kv, void *arg UNUSED)
{
	if (kv->txns > fault_at)
		loop_defer_schedule(blow);
	else
		kv->before = before_txn;
}

static void on_blow(void *arg)
{
	rekey_begin_free(TAKE(beginning));
	for (size_t i = 0; i < *(const size_t *)arg; i++)
		world_kill(&world.members[i]);
	loop_defer_free(TAKE(blow));
}

static const enum kv_fault faults[] = {KV_APPLY_AND_CUT, KV_KEEP, KV_FULL};

static void fail_at(unsigned step, enum kv_fault fault)
{
	fault_at = step;
	while (step--)
		kv_fault(&world.kv, KV_FINE);
	kv_fault(&world.kv, fault);
}

/* The leader or everybody loses power, when a transaction was applied or is still on its way. */
START_TEST(a_loss_of_power_at_each_step)
{
	unsigned n = NTH(_i);
	size_t victims = n / 2 % 2 ? MEMBERS : 1;

	fail_at(n / 4, faults[n % 2]);
	world.kv.before = before_txn;
	blow = loop_defer_new(world.loop, on_blow, &victims);
	(void)begin(mgt1);
	WAIT(!blow || (says(mgt1, "idle") && world_count_secrets(world.first_key) == 0));
	world.kv.before = NULL;
	if (blow) /* the change took fewer transactions */
		on_blow(&victims);
	for (size_t i = 1; i < victims; i++)
		world_start(&world.members[i]);
	world_lead(mgt3);
	world_run(100 * USEC_PER_MSEC);
	if (!kv_get(&world.kv, PREFIX "rekey/state")->mod)
		ck_assert_int_eq(begin(mgt2), 0);
	completes(mgt2);
	completes(mgt3);
	if (world.kv.n_kept)
		ck_assert_msg(!kv_replay(&world.kv), "a late transaction was applied");
	world_start(mgt1);
	all_complete();
}
END_TEST

START_TEST(a_failure_of_etcd_at_each_step)
{
	unsigned n = NTH(_i);

	fail_at(n / ARRAY_SIZE(faults), faults[n % ARRAY_SIZE(faults)]);
	if (begin(mgt1) < 0) {
		ck_assert_uint_eq(n, 2); /* etcd has refused the begin itself */
		ck_assert_int_eq(begin(mgt1), 0);
	}
	all_complete();
	ck_assert_uint_eq(world_count_secrets(new_key), SECRETS);
	if (world.kv.n_kept)
		ck_assert_msg(!kv_replay(&world.kv), "a late transaction was applied");
}
END_TEST

/* ---- what the change waits for ---- */

START_TEST(nothing_is_sealed_with_a_key_that_a_member_cannot_save)
{
	mgt3->disk_full = true;
	ck_assert_int_eq(begin(mgt1), 0);
	world_run(LONG);
	ck_assert(says(mgt1, "distributing; waiting for mgt3"));
	ck_assert_uint_eq(world_count_secrets(world.first_key), SECRETS);
	ck_assert_int_eq(begin(mgt2), -EBUSY);
	if (_i) {
		world_kill(mgt3);
		kv_delete(&world.kv, PREFIX "members/mgt3");
		completes(mgt1);
		WAIT(keyring_wrapped_items(mgt1->env.keyring)->n == MEMBERS - 1);
	} else {
		mgt3->disk_full = false;
		all_complete();
	}
}
END_TEST

START_TEST(a_deposed_leader_does_not_switch)
{
	kv_delete(&world.kv, PREFIX "leader");
	ck_assert_int_eq(begin(mgt1), 0);
	world_run(LONG);
	ck_assert_uint_eq(world_count_secrets(world.first_key), SECRETS);
	world_lead(mgt2);
	all_complete();
}
END_TEST

START_TEST(the_former_key_is_kept_while_the_copy_on_disk_needs_it)
{
	mgt2->copy_unsaved = true;
	ck_assert_int_eq(begin(mgt1), 0);
	completes(mgt1);
	world_run(LONG);
	ck_assert(says(mgt2, "dropping"));
	ck_assert_uint_eq(bundle_key_count(mgt2->on_disk), 2);
	mgt2->copy_unsaved = false;
	completes(mgt2);
}
END_TEST

START_TEST(a_member_that_was_off_catches_up_on_two_changes)
{
	world_kill(mgt3);
	ck_assert_int_eq(begin(mgt1), 0);
	completes(mgt1);
	completes(mgt2);
	ck_assert_int_eq(begin(mgt2), 0);
	WAIT(world_count_secrets(new_key) == SECRETS && says(mgt1, "idle"));
	world_start(mgt3);
	all_complete();
	/* the first new key is not needed any more */
	WAIT(keyring_wrapped_items(mgt1->env.keyring)->n == MEMBERS);
}
END_TEST

static void change_a_secret(struct kv *kv, void *arg UNUSED)
{
	if (strstr(kv->fake.body, "L2Mvbm9kZXMv")) /* "/c/nodes/" */
		world_put_secret(mgt1, "nodes/n1/secret.ipmikg", "changed");
	else
		kv->before = change_a_secret;
}

START_TEST(a_secret_that_is_changed_meanwhile_is_not_overwritten)
{
	world.kv.before = change_a_secret;
	ck_assert_int_eq(begin(mgt1), 0);
	all_complete();
	assert_secret(mgt2, "nodes/n1/secret.ipmikg", "changed");
}
END_TEST

START_TEST(a_secret_that_cannot_be_opened_stays_and_holds_nothing_up)
{
	CLEANUP(freep)
	char *other = xstrdup(kv_get(&world.kv, PREFIX "nodes/n1/secret.ipmikg")->value);

	world_put("nodes/n2/secret.snmpcommunity", other);
	ck_assert_int_eq(begin(mgt1), 0);
	WAIT(world_count_secrets(new_key) == SECRETS && says(mgt1, "idle"));
	ck_assert_str_eq(kv_get(&world.kv, PREFIX "nodes/n2/secret.snmpcommunity")->value, other);
}
END_TEST

START_TEST(a_damaged_record_of_the_change_is_repaired)
{
	mgt3->disk_full = true;
	ck_assert_int_eq(begin(mgt1), 0);
	WAIT(says(mgt1, "distributing; waiting for mgt3"));
	world_put("rekey/state", "junk");
	mgt3->disk_full = false;
	all_complete();
}
END_TEST

static void put_host(const char *trusts_too, const char *issued)
{
	struct etcd_host_record record = {
		.address = "10.0.0.2", .client_port = 1, .peer_port = 2, .running = "3.5.16"};
	CLEANUP(freep) char *value = NULL;

	snprintf(record.trust[0], sizeof(key_id), "%s", world.first_key);
	snprintf(record.trust[1], sizeof(key_id), "%s", trusts_too);
	snprintf(record.issued, sizeof(key_id), "%s", issued);
	value = etcd_host_encode(&record);
	world_put("etcd/hosts/mgt2", value);
}

START_TEST(a_builtin_etcd_first_trusts_the_new_key_and_then_its_certificates_follow)
{
	mgt1->identity.bundle->own_etcd = true;
	put_host("", world.first_key);
	ck_assert_int_eq(begin(mgt1), 0);
	world_run(LONG);
	ck_assert(says(mgt1, "distributing; waiting for mgt2"));
	put_host(new_key, world.first_key);
	world_run(LONG);
	ck_assert(says(mgt1, "resealing; waiting for mgt2"));
	put_host(new_key, new_key);
	all_complete();
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("rekey/rekeyer");
	TCase *t = tcase_create("change");

	tcase_add_checked_fixture(t, world_begin, world_end);
	tcase_add_loop_test(t, any_member_may_begin_and_all_end_with_the_new_key, 0, MEMBERS);
	tcase_add_loop_test(t, a_loss_of_power_at_each_step, 0, 4 * STEPS / SUITE_STEP);
	tcase_add_loop_test(
		t, a_failure_of_etcd_at_each_step, 0, ARRAY_SIZE(faults) * STEPS / SUITE_STEP);
	tcase_add_loop_test(t, nothing_is_sealed_with_a_key_that_a_member_cannot_save, 0, 2);
	tcase_add_test(t, a_deposed_leader_does_not_switch);
	tcase_add_test(t, the_former_key_is_kept_while_the_copy_on_disk_needs_it);
	tcase_add_test(t, a_member_that_was_off_catches_up_on_two_changes);
	tcase_add_test(t, a_secret_that_is_changed_meanwhile_is_not_overwritten);
	tcase_add_test(t, a_secret_that_cannot_be_opened_stays_and_holds_nothing_up);
	tcase_add_test(t, a_damaged_record_of_the_change_is_repaired);
	tcase_add_test(t, a_builtin_etcd_first_trusts_the_new_key_and_then_its_certificates_follow);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
