/* A migration between two models of etcd, in virtual time, with a fault or a stop at each of its requests. */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/http.h"
#include "io/loop.h"
#include "member/member.h"
#include "migration/migration.h"
#include "tests/lib/etcd_kv.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define FROM	  "/confluent/"
#define TO	  "/new/"
#define MIGRATION FROM "etcd/migration"
#define MOVED	  FROM "etcd/moved"
#define ORIGIN	  TO "etcd/origin"
#define LEASE	  77

/* What happens when a request arrives. */
enum event {
	NOTHING,
	STOP,
	STOP_AND_HICCUP, /* and the next two requests to the present etcd are lost */
	STOP_AND_OUTAGE, /* and all further ones */
	STOP_ELSEWHERE,	 /* another member deletes the key, and the watch is late */
	KILL,		 /* the agent; its lease ends */
	OUTAGE,		 /* of the present etcd */
	OUTAGE_OF_TARGET,
	PUT_BY_HAND,
	DELETE_BY_HAND,
	EVENTS
};

/* What becomes of that request. KV_KEEP: it is applied after the migration has ended. */
static const enum kv_fault fates[] = {KV_FINE, KV_CUT, KV_APPLY_AND_CUT, KV_KEEP};

static struct {
	struct loop *loop;
	struct http *http;
	struct kv from, to;
	fake_script *answer;
	struct etcd *etcd;
	struct conf *conf;
	struct identity identity;
	struct runtime rt;
	struct bundle *next;
	struct roster *roster;
	struct migration *migration;
	int check; /* what the check returns */
	unsigned requests, at;
	enum event event;
	enum kv_fault fate;
	struct kv *down;
	bool decisive;	/* a transaction that writes etcd/moved has arrived */
	bool forbidden; /* it was stopped before that */
	usec_t slow;	/* for requests that touch all keys */
	bool ended;
	int rc;
	struct err why;
} w;

/* ---- the replaced member ---- */

const char *member_name(const struct member *m UNUSED)
{
	return "mgt1";
}

const char *member_prefix(const struct member *m UNUSED)
{
	return FROM;
}

struct etcd *member_etcd(struct member *m UNUSED)
{
	return w.etcd;
}

const struct roster *member_roster(const struct member *m UNUSED)
{
	return w.roster;
}

void member_fence(const struct member *m UNUSED, struct coord_fence *ret)
{
	*ret = (struct coord_fence){.record_rev = kv_get(&w.from, FROM "members/mgt1")->mod};
}

/* ---- the two etcds ---- */

static bool has(const struct kv *kv, const char *key)
{
	return kv_get(kv, key)->mod;
}

static void define(struct kv *kv, const char *prefix, int first, int count)
{
	for (int i = first; i < first + count; i++) {
		CLEANUP(freep) char *key = xasprintf("%snodes/n%04d/groups", prefix, i);

		kv_put(kv, key, key + strlen(prefix));
	}
}

static void happen(void)
{
	switch (w.event) {
	case STOP_AND_OUTAGE:
	case STOP_AND_HICCUP:
	case STOP:
		w.forbidden = !w.decisive;
		migration_stop(w.migration, "it was stopped");
		break;
	case STOP_ELSEWHERE:
		w.forbidden = has(&w.from, MIGRATION) && !has(&w.from, MOVED);
		if (w.forbidden)
			kv_delete(&w.from, MIGRATION);
		break;
	case KILL:
		migration_free(TAKE(w.migration));
		w.ended = true;
		w.rc = -EINPROGRESS;
		break;
	case PUT_BY_HAND:
		if (!has(&w.from, MOVED))
			kv_put(&w.from, FROM "nodes/n0000/groups", "by hand");
		break;
	case DELETE_BY_HAND:
		/* no compare of etcd notices a deletion between the count and the last step */
		if (!w.decisive)
			kv_delete(&w.from, FROM "nodes/n0000/groups");
		break;
	default:
		break;
	}
}

static void begin_outage(void)
{
	if (w.event == STOP_AND_HICCUP) {
		kv_fault(&w.from, KV_CUT);
		kv_fault(&w.from, KV_CUT);
	} else if (w.event == STOP_AND_OUTAGE || w.event == OUTAGE) {
		w.down = &w.from;
	} else if (w.event == OUTAGE_OF_TARGET) {
		w.down = &w.to;
	}
}

struct delayed {
	struct fake *fake;
	struct fake_request *request;
	char *body;
	struct loop_timer *timer;
};

static void on_delayed(void *arg)
{
	struct delayed *d = arg;

	w.answer(d->fake, d->request, "/v3/kv/txn", d->body, d->fake->arg);
	loop_timer_free(d->timer);
	free(d->body);
	free(d);
}

static bool answer(struct fake *fake, struct fake_request *request, const char *path,
	const char *body, void *arg)
{
	struct kv *kv = arg;
	bool txn = text_eq(path, "/v3/kv/txn"), taken = true;

	if (!text_starts(path, "/v3/kv/"))
		return false;
	/* only the last step compares whole folders in the present etcd */
	w.decisive |= kv == &w.from && strstr(body, "range_end") && strstr(body, "request_put");
	if (kv == w.down) {
		fake_cut(request);
		return true;
	}
	if (w.slow && strstr(body, "count_only")) {
		struct delayed *d = xmalloc(sizeof(*d));

		*d = (struct delayed){fake, request, xstrdup(body),
			loop_timer_new(w.loop, "slow", on_delayed, d)};
		loop_timer_after(d->timer, w.slow);
		return true;
	}
	if (++w.requests != w.at)
		return w.answer(fake, request, path, body, arg);
	happen();
	if (txn)
		kv_fault(kv, w.fate);
	if (txn || w.fate == KV_FINE)
		taken = w.answer(fake, request, path, body, arg);
	else
		fake_cut(request);
	begin_outage();
	return taken;
}

static void open_etcd(struct kv *kv)
{
	kv_open(kv, w.loop);
	w.answer = kv->fake.script;
	kv->fake.script = answer;
}

static void world_open(int nodes)
{
	const char *url = w.from.fake.url;
	const struct etcd_config config = {
		.endpoints = &url, .n_endpoints = 1, .identity_key = "identity"};
	const struct record_info record = {.present = true, .mod_rev = 1, .valid = true};
	const struct key_info active = {
		.present = true, .create_rev = 2, .mod_rev = 2, .lease = LEASE};

	memset(&w, 0, sizeof(w));
	test_clock_leaps = true;
	log_set_level(NULL, "error");
	ck_assert_int_eq(loop_new(&w.loop, NULL), 0);
	ck_assert_int_eq(http_new(&w.http, w.loop, NULL), 0);
	open_etcd(&w.from);
	open_etcd(&w.to);
	ck_assert_int_eq(etcd_new(&w.etcd, w.loop, w.http, &config, NULL), 0);
	w.conf = conf_new();
	w.identity.bundle = test_bundle_new();
	w.next = test_bundle_new();
	free(w.next->id);
	free(w.next->prefix);
	free(w.next->endpoints[0]);
	w.next->id = xstrdup(w.identity.bundle->id);
	w.next->prefix = xstrdup(TO);
	w.next->endpoints[0] = xstrdup(w.to.fake.url);
	w.next->epoch = 1;
	w.roster = roster_new();
	roster_update_record(w.roster, 1, "mgt1", &record, 0);
	roster_update_active(w.roster, 1, "mgt1", &active, 0);
	kv_put(&w.from, FROM "active/mgt1", "here");
	w.from.keys[0].lease = LEASE;
	kv_put(&w.from, FROM "etcd/members", "of this etcd");
	kv_put(&w.from, FROM "members/mgt1", "one");
	kv_put(&w.from, FROM "members/mgt2", "two");
	kv_put(&w.from, FROM "users/alice", "admin");
	define(&w.from, FROM, 0, nodes);
}

static void world_close(void)
{
	migration_free(w.migration);
	etcd_free(w.etcd);
	http_free(w.http);
	kv_close(&w.from);
	kv_close(&w.to);
	loop_free(w.loop);
	conf_free(w.conf);
	bundle_free(w.identity.bundle);
	bundle_free(w.next);
	roster_free(w.roster);
}

/* ---- a migration ---- */

static int on_check(struct err *err, void *arg UNUSED)
{
	return w.check ? err_set(err, w.check, "nodes are being rebalanced") : 0;
}

static void on_progress(const char *doing UNUSED, size_t keys UNUSED, void *arg UNUSED)
{
}

static void on_done(int rc, const char *why, void *arg UNUSED)
{
	ck_assert(!w.ended);
	w.ended = true;
	w.rc = err_set(&w.why, rc, "%s", why);
}

static void begin(void)
{
	const struct migration_config config = {.rt = &w.rt,
		.conf = w.conf,
		.bundle = w.next,
		.check = on_check,
		.progress = on_progress,
		.done = on_done};

	migration_free(TAKE(w.migration));
	w.ended = w.decisive = false;
	w.rt = (struct runtime){.loop = w.loop, .http = w.http, .identity = &w.identity};
	ck_assert_int_eq(migration_new(&w.migration, &config, NULL), 0);
}

static void on_time_over(void *arg UNUSED)
{
	loop_stop(w.loop);
}

static void run_for(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(w.loop, "test", on_time_over, NULL);

	loop_timer_after(timer, time);
	ck_assert_int_eq(loop_run(w.loop, NULL), 0);
	loop_timer_free(timer);
}

/* The migration is not freed, so that a step which goes on after its end shows. */
static int finish(void)
{
	/* the clock may leap to the next timer between two callbacks, so that has to be near */
	for (int i = 0; i < 20000 && !w.ended; i++)
		run_for((w.slow ? 2 : 50) * USEC_PER_MSEC);
	ck_assert_msg(w.ended, "the migration has not ended");
	for (int i = 0; i < 20; i++)
		run_for(100 * USEC_PER_MSEC);
	return w.rc;
}

static int migrate(void)
{
	begin();
	return finish();
}

/* Without the key etcd/origin. */
static size_t copied(void)
{
	size_t n = 0;

	for (size_t i = 0; i < w.to.n; i++)
		n += w.to.keys[i].mod && !text_eq(w.to.keys[i].key, ORIGIN);
	return n;
}

static void assert_moved(void)
{
	size_t n = 0;

	ck_assert(has(&w.from, MOVED));
	/* the entry of history */
	for (size_t i = 0; i < w.to.n; i++)
		n += w.to.keys[i].mod && text_starts(w.to.keys[i].key, TO "changes/");
	ck_assert_uint_eq(n, 1);
	for (size_t i = 0; i < w.from.n; i++) {
		const char *path = text_after(w.from.keys[i].key, FROM);
		CLEANUP(freep) char *there = xasprintf(TO "%s", path);

		if (!w.from.keys[i].mod || text_starts(path, "etcd/") ||
			text_starts(path, "active/") || text_eq(path, "pulse"))
			continue;
		ck_assert_str_eq(kv_get(&w.to, there)->value, w.from.keys[i].value);
		n++;
	}
	ck_assert_uint_eq(copied(), n);
}

static void deliver_late_requests(void)
{
	while (w.from.n_kept)
		kv_replay(&w.from);
	while (w.to.n_kept)
		kv_replay(&w.to);
}

#define EXPECT(condition)                                                                          \
	ck_assert_msg(condition, "%s: event %d at request %u with fate %d: %d, %s", #condition,    \
		w.event, w.at, w.fate, w.rc, w.why.text)

/* What the user is told is true, also after late requests, and what is left does not hinder the next migration. */
static void judge(void)
{
	bool released = !has(&w.from, MIGRATION), cleared = !copied();

	deliver_late_requests();
	EXPECT(!w.forbidden || !has(&w.from, MOVED));
	EXPECT(w.rc == -EINPROGRESS || (w.rc == 0) == has(&w.from, MOVED));
	EXPECT(w.rc != -EINPROGRESS || w.event == KILL || (w.decisive && w.down == &w.from));
	if (w.rc < 0 && w.rc != -EINPROGRESS) {
		EXPECT(released || strstr(w.why.text, "changes may be refused"));
		EXPECT(released || w.down == &w.from);
		EXPECT((cleared && !copied()) || strstr(w.why.text, "keys stay in the new etcd"));
		EXPECT(cleared || w.down == &w.to);
	}
	if (!has(&w.from, MOVED)) {
		/* as the end of the lease or local/migrator.c does */
		kv_delete(&w.from, MIGRATION);
		kv_delete(&w.from, FROM "nodes/n0001/groups");
		w.down = NULL;
		w.from.at = w.from.n_faults;
		EXPECT(migrate() == 0);
	}
	assert_moved();
}

/* ---- tests ---- */

START_TEST(whatever_happens_at_any_request_it_moves_completely_or_not_at_all)
{
	unsigned step = SUITE_STEP > 1 ? 3 : 1, at = SUITE_STEP > 1 ? (unsigned)_i % 3 : 0;
	bool reached = true;

	while (reached) {
		world_open(130); /* two transactions */
		w.event = (enum event)(_i / (int)ARRAY_SIZE(fates));
		w.fate = fates[(size_t)_i % ARRAY_SIZE(fates)];
		w.at = ++at;
		migrate();
		reached = w.requests >= at;
		w.requests = at;
		judge();
		world_close();
		at += step - 1;
	}
	ck_assert_uint_gt(at, 12);
}
END_TEST

START_TEST(a_stop_before_the_first_request_writes_nothing)
{
	world_open(3);
	begin();
	migration_stop(w.migration, "it was stopped");
	ck_assert_int_eq(finish(), -ECANCELED);
	ck_assert_str_eq(w.why.text, "it was stopped");
	ck_assert(!has(&w.from, MIGRATION));
	ck_assert_uint_eq(w.to.fake.requests, 0);
	world_close();
}
END_TEST

START_TEST(all_records_are_written_again_behind_the_fence)
{
	const struct kv_key *key;

	world_open(1100); /* two pages */
	ck_assert_int_eq(migrate(), 0);
	assert_moved();
	key = kv_get(&w.from, MIGRATION);
	ck_assert_ptr_nonnull(strstr(key->value, "\"fence\":true"));
	ck_assert_int_eq(key->lease, LEASE);
	ck_assert_int_gt(kv_get(&w.from, FROM "members/mgt2")->mod, key->mod);
	ck_assert_int_eq(migrate(), -EALREADY);
	assert_moved();
	world_close();
}
END_TEST

START_TEST(a_refusal_behind_the_fence_is_undone)
{
	world_open(3);
	w.check = -EBUSY;
	ck_assert_int_eq(migrate(), -EBUSY);
	ck_assert_str_eq(w.why.text, "nodes are being rebalanced");
	ck_assert(!has(&w.from, MIGRATION) && !has(&w.to, ORIGIN) && !copied());
	world_close();
}
END_TEST

START_TEST(keys_of_others_are_left_alone)
{
	world_open(3);
	kv_put(&w.from, MIGRATION,
		"{\"id\":\"0123456789abcdef\",\"by\":\"mgt2\",\"own\":true,\"fence\":false}");
	ck_assert_int_eq(migrate(), -EBUSY);
	ck_assert_ptr_nonnull(strstr(w.why.text, "mgt2 is already moving"));
	ck_assert(has(&w.from, MIGRATION));
	kv_delete(&w.from, MIGRATION);
	define(&w.to, TO, 0, 1);
	ck_assert_int_eq(migrate(), -EEXIST);
	ck_assert_uint_eq(copied(), 1);
	world_close();
}
END_TEST

START_TEST(a_former_attempt_may_have_left_more_keys_than_a_page_has)
{
	world_open(3);
	w.event = KILL;
	w.at = 8;
	migrate();
	ck_assert(has(&w.to, ORIGIN) && !has(&w.from, MOVED));
	kv_delete(&w.from, MIGRATION);
	define(&w.to, TO, 1, 1500);
	define(&w.from, FROM, 1400, 3);
	ck_assert_int_eq(migrate(), 0);
	assert_moved();
	world_close();
}
END_TEST

/* Without keys the timeout is 10 s. */
START_TEST(the_time_for_counting_grows_with_the_keys)
{
	world_open(2000);
	w.slow = 10 * USEC_PER_SEC + 50 * USEC_PER_MSEC;
	ck_assert_int_eq(migrate(), 0);
	world_close();
}
END_TEST

static Suite *migration_suite(void)
{
	Suite *suite = suite_create("migration");
	TCase *t = tcase_create("steps");

	tcase_add_loop_test(t, whatever_happens_at_any_request_it_moves_completely_or_not_at_all, 0,
		EVENTS * ARRAY_SIZE(fates));
	tcase_add_test(t, a_stop_before_the_first_request_writes_nothing);
	tcase_add_test(t, all_records_are_written_again_behind_the_fence);
	tcase_add_test(t, a_refusal_behind_the_fence_is_undone);
	tcase_add_test(t, keys_of_others_are_left_alone);
	tcase_add_test(t, a_former_attempt_may_have_left_more_keys_than_a_page_has);
	tcase_add_test(t, the_time_for_counting_grows_with_the_keys);
	suite_add_tcase(suite, t);
	return suite;
}

SUITE_MAIN(migration_suite)
