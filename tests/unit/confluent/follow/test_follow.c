/* struct follow with its real view, permit and barrier, in virtual time. The test is the bridge, the guard and the member. */
#include "config.h"
#include "follow/follow.h"

#include "accounts/accounts.h"
#include "api/database.h"
#include "barrier/barrier.h"
#include "base/file.h"
#include "base/mem.h"
#include "bridge/message.h"
#include "conf/conf.h"
#include "core/coord.h"
#include "core/roster.h"
#include "follow/permit.h"
#include "guard/client.h"
#include "identity/identity.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/worker.h"
#include "model/db.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/access/api/fake_database.h"

#define S   USEC_PER_SEC
#define TTL (6 * S)

/* Declares and defines a replacement; it ignores the arguments that it does not name. */
#define WRAP(type, name, ...)                                                                      \
	type __wrap_##name(__VA_ARGS__);                                                           \
	type __wrap_##name(__VA_ARGS__)

static struct client client;
static struct conf conf;
static struct accounts *accounts;
static struct roster *roster;
static struct barrier *barrier;
static struct follow *follow;
static struct supply supply;
static struct net_listener *listener;
static struct guard_client *guard; /* no guard answers it */
static pid_t bridge_pid;

static struct scene {
	bool no_lease, behind;
	unsigned ends, bridge_kills, reopened, shutdowns, completed, failed;
	/* the bridge */
	struct stream *link;
	bool hangs, stuck, serving;
	int64_t revision, applied, synced;
	usec_t silent;
} t;

WRAP(usec_t, member_lease_end, void)
{
	return t.no_lease ? 0 : (loop_now(api.loop) / S + 5) * S;
}

WRAP(const struct roster *, member_roster, void)
{
	return roster;
}

WRAP(struct accounts *, database_accounts, void)
{
	return accounts;
}

WRAP(const char *, accounts_uuid, void)
{
	return "uuid";
}

/* So the master key is left alone. */
WRAP(bool, keyring_behind, void)
{
	return true;
}

WRAP(void *, master_key_new, void)
{
	return NULL;
}

WRAP(void, master_key_free, void)
{
}

WRAP(int, hello_read, json **ret)
{
	*ret = message_new("hello");
	return 0;
}

WRAP(void, program_set_loading, void)
{
}

WRAP(void, program_shut_down, void)
{
	t.shutdowns++;
}

WRAP(void, member_fence, const struct member *member UNUSED, struct coord_fence *ret)
{
	*ret = (struct coord_fence){.may_write = !t.no_lease};
}

WRAP(const void *, orders_pause, void)
{
	return NULL;
}

WRAP(const void *, orders_stop, void)
{
	return NULL;
}

WRAP(int64_t, history_shutdown, void)
{
	return 0;
}

WRAP(bool, servers_watch_is_deploying, void)
{
	return false;
}

WRAP(void, guard_kill, void)
{
	t.ends++;
}

/* The bridge is this very process. Check itself signals others. */
int __real_kill(pid_t pid, int signo);
WRAP(int, kill, pid_t pid, int signo)
{
	if (pid != bridge_pid)
		return __real_kill(pid, signo);
	t.bridge_kills++;
	return 0;
}

/* ---- the bridge ---- */

static void bridge_report(void)
{
	json *status = message_new("status");

	if (!t.stuck)
		t.applied = t.revision;
	json_set_str(status, "state", "following");
	json_set_i64(status, "revision", t.revision);
	json_set_i64(status, "applied", t.applied);
	json_set_i64(status, "silent", t.silent);
	json_set_bool(status, "busy", t.applied < t.revision);
	message_send(t.link, status, -1);
}

static void bridge_on_readable(struct buf *received, void *arg UNUSED)
{
	json *message;

	while (message_take(received, &message, NULL) > 0) {
		const char *op = message_text(message, "op");

		if (text_eq(op, "complete"))
			t.revision = message_number(message, "revision");
		if (text_eq(op, "allow"))
			t.serving = message_flag(message, "serving");
		if (text_eq(op, "synced"))
			t.synced = message_number(message, "revision");
		if (text_eq(op, "reopen") && text_eq(message_text(message, "name"), "mgt2"))
			t.reopened++;
		json_free(message);
	}
	if (!t.hangs)
		bridge_report();
}

static void bridge_on_closed(int rc UNUSED, const char *why UNUSED, void *arg UNUSED)
{
	stream_free(TAKE(t.link));
}

static void bridge_on_accept(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	static const struct stream_limits limits = {.receive = MESSAGE_MAX, .send = MESSAGE_MAX};
	static const struct stream_ops ops = {
		.readable = bridge_on_readable, .closed = bridge_on_closed};

	stream_free(t.link);
	ck_assert_int_eq(stream_new(&t.link, api.loop, fd, NULL, &limits, &ops, NULL, NULL), 0);
}

/* ---- the rest of the agent ---- */

static void on_closed(bool closed UNUSED, void *arg UNUSED)
{
}

static void ignore(void *arg UNUSED)
{
}

static const struct db *on_read(struct api_age *age, struct err *why UNUSED, void *arg UNUSED)
{
	*age = fake.age;
	return fake.member.db;
}

static int on_open(const char *key UNUSED, const char *text, size_t len, char **ret,
	struct err *err UNUSED, void *arg UNUSED)
{
	*ret = xstrndup(text, len);
	return 0;
}

static unsigned on_members(const char **ret UNUSED, unsigned max UNUSED, void *arg UNUSED)
{
	return 0;
}

static int64_t on_applied(void *arg UNUSED)
{
	return follow_applied(follow);
}

/* The waits of a test stand for the questions of other members. */
static void on_asked(int64_t revision, const json *needs, enum asker asker UNUSED, void *arg UNUSED)
{
	follow_asked(follow, revision, needs, ASKER_PATIENT);
}

static void on_done(bool complete, void *arg UNUSED)
{
	t.completed += complete;
	t.failed += !complete;
}

static void on_behind(bool behind, void *arg UNUSED)
{
	t.behind = behind;
}

static bool on_files_hang(void *arg UNUSED)
{
	return false;
}

static void on_time(void *arg)
{
	loop_stop(arg);
}

static void pass(usec_t time)
{
	struct loop_timer *timer = loop_timer_new(api.loop, "test", on_time, api.loop);

	supply.changed(supply.self);
	loop_timer_after(timer, time);
	ck_assert_int_eq(loop_run(api.loop, NULL), 0);
	loop_timer_free(timer);
}

static void registered_at(int64_t revision)
{
	const struct key_info key = {.present = true,
		.create_rev = revision,
		.mod_rev = revision,
		.lease = revision,
		.value = "",
		.instance = ""};

	roster_update_active(roster, 1, "mgt1", &key, 0);
}

static int64_t store(void)
{
	CLEANUP(freep) char *hash = xasprintf("$5$salt$%d", (int)fake.world.revision);

	fake_put("nodes/n1/crypted.selfapikey", hash);
	return fake.world.revision;
}

static void wait_for(int64_t revision)
{
	barrier_wait(barrier, revision, NULL, on_done, NULL);
}

static struct runtime rt;

static void set_up(void)
{
	static const struct api_database database = {.read = on_read};
	static const bool stopping = false;
	static struct identity identity;
	struct follow_config config = {.rt = &rt,
		.stopping = &stopping,
		.behind = on_behind,
		.files_hang = on_files_hang,
		.bridge_pid = &bridge_pid};

	t = (struct scene){0};
	fake_start(&client);
	test_clock_leaps = true;
	accounts = accounts_new();
	roster = roster_new();
	roster_listing_begin(roster);
	roster_listing_end(roster, 1, 0);
	roster_update_record(roster, 1, "mgt1",
		&(struct record_info){.present = true,
			.mod_rev = 1,
			.valid = true,
			.key = "",
			.address = "",
			.version = ""},
		0);
	registered_at(1);
	rt = (struct runtime){.loop = api.loop, .conf = &conf, .identity = &identity};
	ck_assert_int_eq(worker_new(&rt.worker, api.loop, NULL), 0);
	conf.hardware.unit = xstrdup("/no/unit");
	conf.member.ttl = TTL;
	conf.hardware.bridge = file_join(api.folder, "bridge");
	ck_assert_int_eq(net_listen_unix_own(&listener, api.loop, conf.hardware.bridge, 0600,
				 bridge_on_accept, NULL, NULL),
		0);
	barrier = barrier_new(&(struct barrier_config){.loop = api.loop,
		.timeout = TTL,
		.members = on_members,
		.applied = on_applied,
		.asked = on_asked});
	conf.hardware.grace = 60 * S;
	conf.hardware.guard = file_join(api.folder, "guard");
	config.guard = guard = guard_client_new(&(struct guard_client_config){.loop = api.loop,
		.socket = conf.hardware.guard,
		.unit = "unit",
		.changed = ignore});
	config.barrier = barrier;
	supply = follow_supply(&(struct supply_config){.loop = api.loop,
				       .member = "mgt1",
				       .database = &database,
				       .closed = on_closed,
				       .open = on_open,
				       .fed = ignore,
				       .troubled = ignore},
		&config);
	follow = supply.self;
	pass(PERMIT_START + S);
	ck_assert(t.serving);
}

static void tear_down(void)
{
	barrier_free(TAKE(barrier));
	supply.free(supply.self);
	worker_free(rt.worker);
	free(conf.hardware.unit);
	stream_free(t.link);
	net_listener_free(listener);
	guard_client_free(guard);
	free(conf.hardware.guard);
	free(conf.hardware.bridge);
	roster_free(roster);
	accounts_free(accounts);
	fake_stop(&client);
}

START_TEST(a_write_is_synced_only_after_a_complete_barrier)
{
	json *sync = message_new("sync");
	int64_t revision = store();

	t.stuck = true;
	json_set_i64(sync, "id", 1);
	json_set_bool(sync, "everywhere", true);
	message_send(t.link, sync, -1);
	pass(3 * TTL);
	ck_assert_int_eq(t.synced, 0);
	ck_assert(t.behind);
	store();
	t.applied = revision;
	pass(2 * S);
	ck_assert_int_eq(t.synced, revision);
}
END_TEST

START_TEST(a_confluent_that_hangs_at_the_second_key_is_ended_even_without_consoles)
{
	int64_t first = store();

	t.stuck = true;
	wait_for(first);
	wait_for(store());
	pass(S / 10);
	t.applied = first;
	t.silent = loop_now(api.loop);
	pass(PERMIT_HANG - S);
	ck_assert(t.completed == 1 && t.ends == 0);
	pass(2 * S);
	ck_assert(t.failed == 1 && t.ends == 1);
}
END_TEST

START_TEST(a_slow_confluent_stops_serving_and_is_then_no_obstacle)
{
	t.stuck = true;
	wait_for(store());
	pass(PERMIT_SLOW + 2 * S);
	ck_assert(!t.serving && t.failed == 1 && t.ends == 0 && supply.warning(supply.self));
	t.stuck = false;
	store();
	pass(S);
	t.stuck = true;
	wait_for(store());
	pass(S / 10);
	ck_assert_uint_eq(t.completed, 1);
	pass(PERMIT_REST);
	ck_assert(!t.serving && !supply.warning(supply.self));
	ck_assert_int_lt(follow_applied(follow), t.revision);
	t.stuck = false;
	pass(2 * S);
	ck_assert(t.serving);
}
END_TEST

START_TEST(a_member_that_returns_serves_only_with_the_keys_that_it_has_missed)
{
	t.no_lease = true;
	pass(S);
	ck_assert(!t.serving);
	t.no_lease = false;
	registered_at(fake.world.revision + 1);
	pass(S);
	ck_assert(!t.serving);
	store();
	pass(S);
	ck_assert(t.serving);
}
END_TEST

START_TEST(what_is_confirmed_without_a_bridge_is_there_before_confluent_serves_again)
{
	t.hangs = true;
	pass(PERMIT_HANG / 2 + 2 * S);
	ck_assert_uint_eq(t.bridge_kills, 1);
	pass(PERMIT_HANG / 2);
	ck_assert(t.shutdowns == 0 && t.ends == 0);
	wait_for(fake.world.revision + 1);
	pass(S / 10);
	ck_assert(t.completed == 1 && t.shutdowns == 1 && t.ends == 1);
	t.hangs = false;
	bridge_report();
	pass(2 * S);
	ck_assert(!t.serving);
	store();
	pass(S);
	ck_assert(t.serving);
}
END_TEST

START_TEST(keys_wait_for_a_bridge_that_stalls)
{
	t.hangs = true;
	wait_for(store());
	pass(2 * TTL);
	ck_assert(t.failed == 1 && t.bridge_kills == 0 && t.shutdowns == 0 && t.ends == 0);
	t.hangs = false;
	bridge_report();
	wait_for(store());
	pass(S);
	ck_assert(t.completed == 1 && t.serving);
}
END_TEST

static void set_other_active(bool active, int64_t revision)
{
	const struct key_info key = {.present = active,
		.create_rev = revision,
		.mod_rev = revision,
		.lease = 2,
		.value = "",
		.instance = ""};

	roster_update_active(roster, loop_now(api.loop), "mgt2", &key, revision);
}

START_TEST(consoles_are_opened_again_when_their_former_manager_has_closed_its_own)
{
	const struct record_info record = {.present = true,
		.mod_rev = 1,
		.valid = true,
		.key = "2",
		.address = "",
		.version = ""};
	const bool returns = _i;

	roster_set_start(roster, 1);
	roster_update_record(roster, 1, "mgt2", &record, 0);
	set_other_active(true, 2);
	set_other_active(false, 3);
	ck_assert(follow_may_still_serve(follow, roster_find(roster, "mgt2")));
	pass(returns ? 10 * S : conf.hardware.grace);
	ck_assert(!follow_may_still_serve(follow, roster_find(roster, "mgt2")));
	if (returns)
		set_other_active(true, 4);
	pass(S);
	ck_assert_uint_eq(t.reopened, 0);
	pass(4 * S);
	ck_assert_uint_eq(t.reopened, 1);
	pass(conf.hardware.grace);
	ck_assert_uint_eq(t.reopened, 1);
	if (returns)
		return;

	/* A later outage of this member does not make keys wait for the other one again. */
	t.no_lease = true;
	pass(2 * S);
	t.no_lease = false;
	pass(S);
	ck_assert(!follow_may_still_serve(follow, roster_find(roster, "mgt2")));

	/* During a pause it would have kept its consoles until now. */
	set_other_active(true, 4);
	pass(conf.hardware.grace);
	ck_assert_uint_eq(t.reopened, 2);
}
END_TEST

START_TEST(a_bridge_that_hangs_is_killed_before_its_confluent_while_a_report_waits)
{
	t.hangs = true;
	follow_asked(follow, store(), NULL, ASKER_REPORT);
	pass(PERMIT_REPORT - S);
	ck_assert(t.bridge_kills == 1 && t.ends == 0);
	pass(2 * S);
	ck_assert_uint_eq(t.ends, 1);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("follow: a confluent or bridge that is late");
	TCase *tcase = tcase_create("follow");

	tcase_add_checked_fixture(tcase, set_up, tear_down);
	tcase_add_test(tcase, a_write_is_synced_only_after_a_complete_barrier);
	tcase_add_test(
		tcase, a_confluent_that_hangs_at_the_second_key_is_ended_even_without_consoles);
	tcase_add_test(tcase, a_slow_confluent_stops_serving_and_is_then_no_obstacle);
	tcase_add_test(tcase, a_member_that_returns_serves_only_with_the_keys_that_it_has_missed);
	tcase_add_test(
		tcase, what_is_confirmed_without_a_bridge_is_there_before_confluent_serves_again);
	tcase_add_test(tcase, keys_wait_for_a_bridge_that_stalls);
	tcase_add_loop_test(tcase,
		consoles_are_opened_again_when_their_former_manager_has_closed_its_own, 0, 2);
	tcase_add_test(
		tcase, a_bridge_that_hangs_is_killed_before_its_confluent_while_a_report_waits);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(make_suite)
