/*
 * Changes of orders in a simulated etcd that loses, repeats and delays requests and answers: each change must be made
 * at most once, together with its entry of history, and be reported correctly.
 */
#include "config.h"
#include "command/order_change.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/http.h"
#include "io/loop.h"
#include "member/member.h"
#include "record/records.h"
#include "tests/lib/etcd_kv.h"
#include "tests/lib/suite.h"

#define PREFIX "/c/"
#define OWN    PREFIX "members/mgt1"
#define PAUSE  PREFIX "pause"

/* Replace the functions of member/member.h that order_change.c calls. */
const char *__wrap_member_prefix(const struct member *m);
struct etcd *__wrap_member_etcd(struct member *m);
bool __wrap_member_quorum(const struct member *m);
const char *__wrap_member_name(const struct member *m);
void __wrap_member_fence(const struct member *m, struct coord_fence *ret);
void __wrap_member_expect(struct member *m, int64_t revision);

static struct {
	struct loop *loop;
	struct http *http;
	struct etcd *etcd;
	struct kv kv;
	struct identity identity;
	struct runtime rt;
	struct member_parts parts;
	struct command_env env;
	bool quorum;
	struct coord_fence fence;
	int64_t expected;
	/* the result of the last change */
	bool done;
	int rc;
	char why[1024];
	int64_t revision;
} r;

const char *__wrap_member_prefix(const struct member *m)
{
	(void)m;
	return PREFIX;
}

struct etcd *__wrap_member_etcd(struct member *m)
{
	(void)m;
	return r.etcd;
}

bool __wrap_member_quorum(const struct member *m)
{
	(void)m;
	return r.quorum;
}

const char *__wrap_member_name(const struct member *m UNUSED)
{
	return "mgt1";
}

void __wrap_member_fence(const struct member *m, struct coord_fence *ret)
{
	(void)m;
	*ret = r.fence;
}

void __wrap_member_expect(struct member *m, int64_t revision)
{
	(void)m;
	r.expected = revision;
}

/* This member's own record, as a member wrote it. */
static void put_own(void)
{
	struct member_record record = {.port = 13001};
	CLEANUP(freep) char *value = NULL;

	snprintf(record.name, sizeof(record.name), "mgt1");
	snprintf(record.key, sizeof(record.key), "%s", r.identity.key_hash);
	ck_assert_int_eq(member_record_encode(&record, r.identity.bundle, &value, NULL), 0);
	r.fence.record_rev = kv_put(&r.kv, OWN, value);
}

static void begin(void)
{
	const char *urls[1];
	struct etcd_config config = {
		.endpoints = urls,
		.n_endpoints = 1,
		.connect_timeout = 500 * USEC_PER_MSEC,
	};

	memset(&r, 0, sizeof(r));
	ck_assert_int_eq(loop_new(&r.loop, NULL), 0);
	ck_assert_int_eq(http_new(&r.http, r.loop, NULL), 0);
	kv_open(&r.kv, r.loop);
	urls[0] = r.kv.fake.url;
	ck_assert_int_eq(etcd_new(&r.etcd, r.loop, r.http, &config, NULL), 0);
	snprintf(r.identity.name, sizeof(r.identity.name), "mgt1");
	snprintf(r.identity.key_hash, sizeof(r.identity.key_hash), "sha256:%064d", 7);
	ck_assert_int_eq(bundle_found(&r.identity.bundle, 1790000000 * USEC_PER_SEC, NULL), 0);
	r.env = (struct command_env){.rt = &r.rt, .parts = &r.parts};
	r.rt.loop = r.loop;
	r.rt.identity = &r.identity;
	r.quorum = r.fence.may_write = true;
	put_own();
}

static void finish(void)
{
	etcd_free(r.etcd);
	kv_close(&r.kv);
	http_free(r.http);
	loop_free(r.loop);
	bundle_free(r.identity.bundle);
}

static void on_done(int rc, const char *why, int64_t revision, void *arg)
{
	ck_assert_ptr_eq(arg, &r);
	ck_assert(!r.done);
	r.done = true;
	r.rc = rc;
	r.revision = revision;
	snprintf(r.why, sizeof(r.why), "%s", why);
}

static int begin_change(const struct order_change_spec *spec, struct err *err)
{
	struct order_change *change;

	r.done = false;
	return order_change_new(&change, &r.env, spec, on_done, &r, err);
}

static void change(const struct order_change_spec *spec)
{
	ck_assert_int_eq(begin_change(spec, NULL), 0);
	fake_run_until(r.loop, &r.done, "the change has ended");
}

static void pause_moves(void)
{
	struct order order = {.by = "mgt1", .actor = "root", .at = 1795333836000000};
	const struct order_change_spec spec = {.path = "pause",
		.order = &order,
		.exists = "paused already",
		.kind = HISTORY_PAUSED,
		.actor = "root",
		.reason = "why not"};

	change(&spec);
}

static void resume_moves(void)
{
	const struct order_change_spec spec = {
		.path = "pause", .missing = "not paused", .kind = HISTORY_RESUMED, .actor = "root"};

	change(&spec);
}

static unsigned entries(void)
{
	unsigned n = 0;

	for (size_t i = 0; i < r.kv.n; i++)
		n += r.kv.keys[i].mod && text_starts(r.kv.keys[i].key, PREFIX "history/");
	return n;
}

START_TEST(an_order_is_put_and_deleted_with_its_entries)
{
	begin();
	pause_moves();
	ck_assert_int_eq(r.rc, 0);
	ck_assert_int_eq(kv_get(&r.kv, PAUSE)->mod, r.revision);
	ck_assert_int_eq(r.expected, r.revision);
	ck_assert_uint_eq(entries(), 1);
	resume_moves();
	ck_assert_int_eq(r.rc, 0);
	ck_assert_int_eq(kv_get(&r.kv, PAUSE)->mod, 0);
	ck_assert_uint_eq(entries(), 2);
	finish();
}
END_TEST

START_TEST(an_existing_order_is_reported)
{
	begin();
	pause_moves();
	pause_moves();
	ck_assert_int_eq(r.rc, -EEXIST);
	ck_assert_str_eq(r.why, "paused already (by root on mgt1 at 2026-11-22 07:50:36 UTC)");
	kv_put(&r.kv, PAUSE, "stop");
	pause_moves();
	ck_assert_str_eq(r.why, "paused already (by hand; the record is unreadable)");
	kv_put(&r.kv, PAUSE, "{}");
	pause_moves();
	ck_assert_str_eq(r.why, "paused already");
	ck_assert_uint_eq(entries(), 1);
	resume_moves();
	resume_moves();
	ck_assert_int_eq(r.rc, -ENOENT);
	ck_assert_str_eq(r.why, "not paused");
	ck_assert_uint_eq(entries(), 2);
	finish();
}
END_TEST

START_TEST(an_order_can_replace_another)
{
	struct order order = {.by = "mgt1", .id = "r2", .max = 5, .left = 5};
	const struct order_change_spec spec = {.path = "rebalance",
		.order = &order,
		.kind = HISTORY_REBALANCE_ORDERED,
		.actor = "root"};

	begin();
	kv_put(&r.kv, PREFIX "rebalance", "{\"id\":\"r1\"}");
	change(&spec);
	ck_assert_int_eq(r.rc, 0);
	ck_assert_ptr_nonnull(strstr(kv_get(&r.kv, PREFIX "rebalance")->value, "\"r2\""));
	finish();
}
END_TEST

START_TEST(a_lost_answer_is_found_out)
{
	begin();
	kv_fault(&r.kv, KV_APPLY_AND_CUT);
	pause_moves();
	ck_assert_int_eq(r.rc, 0);
	ck_assert_uint_eq(entries(), 1);
	ck_assert_uint_eq(r.kv.applied, 1);
	finish();
}
END_TEST

/* The pause is lifted by another before the copy of its request arrives. */
START_TEST(a_request_that_comes_twice_does_nothing_the_second_time)
{
	begin();
	kv_fault(&r.kv, KV_TWICE);
	pause_moves();
	ck_assert_int_eq(r.rc, 0);
	kv_delete(&r.kv, PAUSE);
	ck_assert(!kv_replay(&r.kv));
	ck_assert_int_eq(kv_get(&r.kv, PAUSE)->mod, 0);
	finish();
}
END_TEST

START_TEST(a_request_that_comes_after_its_repetition_does_nothing)
{
	begin();
	kv_fault(&r.kv, KV_KEEP);
	pause_moves();
	ck_assert_int_eq(r.rc, 0);
	resume_moves();
	ck_assert(!kv_replay(&r.kv));
	ck_assert_int_eq(kv_get(&r.kv, PAUSE)->mod, 0);
	ck_assert_uint_eq(entries(), 2);
	finish();
}
END_TEST

static void put_pause(struct kv *kv, void *arg)
{
	(void)arg;
	kv_put(kv, PAUSE, "{\"by\":\"mgt2\"}");
}

static void put_pause_next(struct kv *kv, void *arg)
{
	(void)arg;
	kv->before = put_pause;
}

START_TEST(a_change_by_another_member_in_between_wins)
{
	begin();
	r.kv.before = put_pause;
	pause_moves();
	ck_assert_int_eq(r.rc, -EEXIST);
	ck_assert_str_eq(r.why, "paused already (on mgt2)");
	r.kv.before = put_pause_next;
	resume_moves();
	ck_assert_int_eq(r.rc, 0);
	ck_assert_int_eq(kv_get(&r.kv, PAUSE)->mod, 0);
	finish();
}
END_TEST

START_TEST(a_deleted_member_can_not_give_orders)
{
	begin();
	kv_delete(&r.kv, OWN);
	pause_moves();
	ck_assert_int_eq(r.rc, -EKEYREVOKED);
	ck_assert_ptr_nonnull(strstr(r.why, "redo invitation process"));
	kv_put(&r.kv, OWN, "{}");
	pause_moves();
	ck_assert_int_eq(r.rc, -EKEYREVOKED);
	ck_assert_uint_eq(entries(), 0);
	finish();
}
END_TEST

static void record_anew(struct kv *kv, void *arg)
{
	(void)kv;
	(void)arg;
	put_own();
}

START_TEST(a_record_that_was_rewritten_is_read_again)
{
	begin();
	r.kv.before = record_anew;
	pause_moves();
	ck_assert_int_eq(r.rc, 0);
	ck_assert_uint_eq(entries(), 1);
	finish();
}
END_TEST

START_TEST(a_member_that_may_not_write_fails_at_once)
{
	const struct order_change_spec spec = {
		.path = "pause", .kind = HISTORY_RESUMED, .actor = "root"};
	struct err err = {""};

	begin();
	r.quorum = false;
	ck_assert_int_eq(begin_change(&spec, &err), -EHOSTDOWN);
	ck_assert_str_eq(err.text, "Collective does not have quorum");
	r.quorum = true;
	r.fence.may_write = false;
	ck_assert_int_eq(begin_change(&spec, &err), -EACCES);
	r.fence.why_not = "another agent runs under this name";
	ck_assert_int_eq(begin_change(&spec, &err), -EACCES);
	ck_assert_str_eq(err.text, r.fence.why_not);
	ck_assert_uint_eq(r.kv.txns, 0);
	finish();
}
END_TEST

START_TEST(an_unknown_outcome_is_reported)
{
	begin();
	kv_fault(&r.kv, KV_APPLY_FULL);
	pause_moves();
	ck_assert_int_eq(r.rc, -EINPROGRESS);
	kv_fault(&r.kv, KV_FORBIDDEN);
	resume_moves();
	ck_assert_int_eq(r.rc, -EIO);
	finish();
}
END_TEST

START_TEST(a_freed_change_reports_nothing)
{
	const struct order_change_spec spec = {
		.path = "pause", .kind = HISTORY_RESUMED, .actor = "root"};
	struct order_change *dropped;

	begin();
	r.kv.always = KV_HANG;
	ck_assert_int_eq(order_change_new(&dropped, &r.env, &spec, on_done, &r, NULL), 0);
	fake_run_for(r.loop, 20 * USEC_PER_MSEC);
	order_change_free(dropped);
	fake_run_for(r.loop, 20 * USEC_PER_MSEC);
	ck_assert(!r.done);
	order_change_free(NULL);
	finish();
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("order_change");
	TCase *t = tcase_create("changes");

	tcase_add_test(t, an_order_is_put_and_deleted_with_its_entries);
	tcase_add_test(t, an_existing_order_is_reported);
	tcase_add_test(t, an_order_can_replace_another);
	tcase_add_test(t, a_lost_answer_is_found_out);
	tcase_add_test(t, a_request_that_comes_twice_does_nothing_the_second_time);
	tcase_add_test(t, a_request_that_comes_after_its_repetition_does_nothing);
	tcase_add_test(t, a_change_by_another_member_in_between_wins);
	tcase_add_test(t, a_deleted_member_can_not_give_orders);
	tcase_add_test(t, a_record_that_was_rewritten_is_read_again);
	tcase_add_test(t, a_member_that_may_not_write_fails_at_once);
	tcase_add_test(t, an_unknown_outcome_is_reported);
	tcase_add_test(t, a_freed_change_reports_nothing);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
