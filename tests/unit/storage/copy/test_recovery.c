/* copy/recovery.h against a fake etcd in virtual time, as a rescue without a cache runs it. */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/recovery.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/http.h"
#include "io/loop.h"
#include "io/worker.h"
#include "tests/lib/etcd_kv.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define ARMED "/c/nodes/n1/deployment.apiarmed"
#define FORK  "/c/etcd/fork"

static struct {
	struct loop *loop;
	struct http *http;
	struct worker *disk;
	struct etcd *etcd;
	struct kv kv;
	fake_script *answer; /* of the kv */
	char *folder;
	struct replica *cache;
	json *notes;
	struct recovery *recovery;
	struct loop_timer *tick;
	bool loaded, faulty;
	unsigned failures;
	int rc;
	struct err why;
} rig;

enum fault { FULL, HANGS, NO_LISTING, BUSY, FAULTS };
static enum fault fault;

static const struct {
	const char *why;
	usec_t seconds;
} endings[FAULTS] = {
	[FULL] = {"space", 30},
	[HANGS] = {"requests to etcd keep failing", 30},
	[NO_LISTING] = {"the listing of etcd's keys has timed out. Check", 60},
	[BUSY] = {"nodes or users change faster than they can be corrected. Pause", 30},
};

static bool on_request(struct fake *fake, struct fake_request *request, const char *path,
	const char *body, void *arg)
{
	/* Only the batch that disarms the node deletes a key. */
	const bool is_batch = strstr(body, "request_delete_range");
	const bool is_page = text_eq(path, "/v3/kv/range") && strstr(body, "range_end");

	if (rig.faulty && ((fault == HANGS && is_batch) || (fault == NO_LISTING && is_page)))
		return true;
	if (rig.faulty && fault == FULL && is_batch)
		rig.kv.always = KV_FULL;
	else
		rig.kv.always = KV_FINE;
	if (rig.faulty && fault == BUSY && is_batch)
		kv_put(&rig.kv, "/c/nodes/n1/info.note", "busy");
	return rig.answer(fake, request, path, body, arg);
}

/* The clock may leap to the next timer while a request is under way, so that must not be the request's timeout. */
static void on_tick(void *arg UNUSED)
{
	loop_timer_after(rig.tick, 50 * USEC_PER_MSEC);
}

static void on_loaded(const char *failure UNUSED, void *arg UNUSED)
{
	rig.loaded = true;
}

static void on_failed(const char *why UNUSED, void *arg UNUSED)
{
	rig.failures++;
}

static void on_done(int rc, const char *why, bool forked UNUSED, void *arg UNUSED)
{
	recovery_free(TAKE(rig.recovery));
	rig.rc = err_set(&rig.why, rc, "%s", why);
	loop_stop(rig.loop);
}

/* Returns the seconds that it has taken. */
static usec_t recover(void)
{
	static const struct identity identity = {.name = "mgt1"};
	static const struct recovery_profiles profiles = {};
	const struct recovery_config config = {
		.loop = rig.loop,
		.disk = rig.disk,
		.etcd = rig.etcd,
		.prefix = "/c/",
		.identity = &identity,
		.cache = rig.cache,
		.profiles = &profiles,
		.epoch = 1,
		.revision = 2,
		.newest = 9,
		.notes = rig.notes,
		.failed = on_failed,
		.done = on_done,
	};
	const usec_t began = loop_now(rig.loop);

	rig.recovery = recovery_new(&config);
	ck_assert_int_eq(loop_run(rig.loop, NULL), 0);
	return (loop_now(rig.loop) - began) / USEC_PER_SEC;
}

static void assert_corrected(void)
{
	ck_assert_msg(rig.rc == 0, "%s", rig.why.text);
	ck_assert_int_eq(kv_get(&rig.kv, ARMED)->mod, 0);
	ck_assert_int_ne(kv_get(&rig.kv, FORK)->mod, 0);
	ck_assert_ptr_null(strstr(kv_get(&rig.kv, FORK)->value, "open"));
	ck_assert_uint_eq(json_count(rig.notes), 1);
	ck_assert_ptr_nonnull(strstr(json_text(json_first(rig.notes)), "deployment.apiarmed=once"));
}

/* Its transactions: probe, open, batch, close. */
START_TEST(an_attempt_that_fails_at_any_step_is_repeated)
{
	for (int i = 0; i < _i; i++)
		kv_fault(&rig.kv, KV_FINE);
	kv_fault(&rig.kv, KV_APPLY_FULL);
	ck_assert_int_lt(recover(), 5);
	ck_assert_uint_eq(rig.failures, 1);
	assert_corrected();
}
END_TEST

START_TEST(it_gives_up_with_the_cause_and_the_next_one_continues)
{
	usec_t seconds;

	fault = (enum fault)_i;
	rig.faulty = true;
	seconds = recover();
	ck_assert_int_eq(rig.rc, -ETIMEDOUT);
	ck_assert_msg(strstr(rig.why.text, endings[fault].why), "%s", rig.why.text);
	ck_assert_int_ge(seconds, endings[fault].seconds);
	ck_assert_int_le(seconds, endings[fault].seconds + 10);
	ck_assert_ptr_nonnull(strstr(kv_get(&rig.kv, FORK)->value, "\"open\":true"));
	rig.faulty = false;
	recover();
	assert_corrected();
}
END_TEST

static void set_up(void)
{
	const char *url = rig.kv.fake.url;
	const struct etcd_config etcd = {
		.endpoints = &url, .n_endpoints = 1, .identity_key = "identity"};

	memset(&rig, 0, sizeof(rig));
	test_clock_leaps = true;
	log_set_level(NULL, "error");
	ck_assert_int_eq(loop_new(&rig.loop, NULL), 0);
	ck_assert_int_eq(http_new(&rig.http, rig.loop, NULL), 0);
	ck_assert_int_eq(worker_new(&rig.disk, rig.loop, NULL), 0);
	kv_open(&rig.kv, rig.loop);
	rig.answer = rig.kv.fake.script;
	rig.kv.fake.script = on_request;
	ck_assert_int_eq(etcd_new(&rig.etcd, rig.loop, rig.http, &etcd, NULL), 0);
	kv_put(&rig.kv, "/c/nodes/n1/groups", "");
	kv_put(&rig.kv, ARMED, "once");
	rig.tick = loop_timer_new(rig.loop, "tick", on_tick, NULL);
	on_tick(NULL);
	rig.notes = json_new_array();
	rig.folder = test_folder_new();
	rig.cache = replica_new(&(struct replica_config){
		.loop = rig.loop,
		.disk = rig.disk,
		.folder = rig.folder,
		.prefix = "/c/",
		.collective_id = "c1",
		.loaded = on_loaded,
	});
	replica_load(rig.cache);
	fake_run_until(rig.loop, &rig.loaded, "the cache is loaded");
}

static void tear_down(void)
{
	replica_free(rig.cache);
	worker_free(rig.disk);
	etcd_free(rig.etcd);
	http_free(rig.http);
	kv_close(&rig.kv);
	loop_timer_free(rig.tick);
	loop_free(rig.loop);
	json_free(rig.notes);
	test_folder_remove(rig.folder);
}

static Suite *make_suite(void)
{
	Suite *s = suite_create("recovery");
	TCase *t = tcase_create("recovery");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, an_attempt_that_fails_at_any_step_is_repeated, 0, 4);
	tcase_add_loop_test(t, it_gives_up_with_the_cause_and_the_next_one_continues, 0, FAULTS);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
