#include "config.h"
#include "tests/unit/membership/failover/test_executor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/planner.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "io/http.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "record/history.h"
#include "record/orders.h"
#include "tests/lib/suite.h"

struct world world;

/* ---- the replaced member and copy ---- */

const struct roster *member_roster(const struct member *m)
{
	(void)m;
	return world.roster;
}

const char *member_name(const struct member *m UNUSED)
{
	return "mgt1";
}

const char *member_prefix(const struct member *m)
{
	(void)m;
	return PREFIX;
}

struct etcd *member_etcd(struct member *m)
{
	(void)m;
	return world.etcd;
}

void member_fence(const struct member *m, struct coord_fence *ret)
{
	(void)m;
	*ret = (struct coord_fence){.may_write = true,
		.acting = !world.following,
		.record_rev = world.record_rev,
		.leader_rev = world.leader_rev,
		.lease = 77,
		.active_rev = world.active_rev};
}

usec_t member_view_age(const struct member *m)
{
	(void)m;
	return 0;
}

void member_expect(struct member *m, int64_t revision)
{
	(void)m;
	world.expected = MAX(world.expected, revision);
}

struct replica *member_replica(struct member *m)
{
	return (struct replica *)m;
}

const struct db *replica_db(const struct replica *replica)
{
	(void)replica;
	if (world.next_db && world.next_after-- == 0)
		world.db = TAKE(world.next_db);
	return world.db;
}

int64_t replica_revision(const struct replica *replica)
{
	(void)replica;
	return world.revision;
}

usec_t replica_age(const struct replica *replica)
{
	(void)replica;
	return 0;
}

/* For these two the copy never lags. */
static const struct store_kv *copy_of(const struct kv_key *k)
{
	static struct store_kv kv;
	const char *path = text_after(k->key, PREFIX);

	kv = (struct store_kv){.key = path,
		.key_len = strlen(path),
		.value = k->value,
		.value_len = strlen(k->value),
		.mod_revision = k->mod};
	return &kv;
}

const struct store_kv *replica_get(const struct replica *replica UNUSED, const char *key)
{
	for (const struct kv_key *k = world.kv.keys; k < world.kv.keys + world.kv.n; k++) {
		if (k->mod && text_eq(text_after(k->key, PREFIX), key))
			return copy_of(k);
	}
	return NULL;
}

void replica_each_below(const struct replica *replica UNUSED, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	for (const struct kv_key *k = world.kv.keys; k < world.kv.keys + world.kv.n; k++) {
		if (k->mod && text_starts(text_after(k->key, PREFIX), folder))
			fn(copy_of(k), arg);
	}
}

void replica_listen(struct replica *replica, struct replica_listener *listener)
{
	(void)replica;
	list_add_tail(&world.listeners, &listener->link);
}

bool keyring_behind(const struct keyring *keyring)
{
	(void)keyring;
	return world.behind;
}

/* ---- the copy follows ---- */

static void sync_key(const char *path, const struct kv_key *k)
{
	const struct etcd_kv kv = {.key = k->key,
		.key_len = strlen(k->key),
		.value = k->value,
		.value_len = strlen(k->value),
		.mod_revision = k->mod ? k->mod : world.kv.fake.revision};
	struct err err = {""};
	int rc = 0;

	if (db_is_ours(path, strlen(path))) {
		if (!k->mod)
			db_delete(world.db, path, strlen(path));
		else
			(void)db_put(
				world.db, path, strlen(path), k->value, kv.value_len, k->mod, &err);
	} else if (!orders_key(world.orders, path, &kv, !k->mod, &rc, &err) &&
		   !history_key(world.history, path, &kv, !k->mod, loop_now(world.loop),
			   clock_wall(), &rc, &err)) {
		return;
	}
	ck_assert_msg(rc == 0, "%s: %s", path, err.text);
}

void world_sync(void)
{
	struct replica_listener *listener, *tmp;

	if (world.revision == world.kv.fake.revision)
		return;
	for (size_t i = 0; i < world.kv.n; i++) {
		const struct kv_key *k = &world.kv.keys[i];

		if (world.seen[i] == k->mod)
			continue;
		world.seen[i] = k->mod;
		sync_key(text_after(k->key, PREFIX), k);
	}
	world.revision = world.kv.fake.revision;
	db_set_revision(world.db, world.revision);
	list_foreach_safe (listener, tmp, &world.listeners, link)
		listener->fn(world.revision, listener->arg);
	if (world.executor)
		failover_executor_changed(world.executor);
}

static void on_follow(void *arg)
{
	(void)arg;
	if (!world.lagging)
		world_sync();
	loop_timer_after(world.follow, 2 * USEC_PER_MSEC);
}

/* ---- begin and end ---- */

static void add_member(const char *name)
{
	struct record_info info = {.present = true,
		.mod_rev = ++world.kv.fake.revision,
		.valid = true,
		.voting = true};

	roster_update_record(world.roster, loop_now(world.loop), name, &info, 0);
	world_active(name, true);
}

void world_begin(void)
{
	const char *url = world.kv.fake.url;
	struct etcd_config config = {
		.endpoints = &url, .n_endpoints = 1, .identity_key = "identity"};

	memset(&world, 0, sizeof(world));
	list_init(&world.listeners);
	ck_assert_int_eq(loop_new(&world.loop, NULL), 0);
	ck_assert_int_eq(http_new(&world.http, world.loop, NULL), 0);
	kv_open(&world.kv, world.loop);
	ck_assert_int_eq(etcd_new(&world.etcd, world.loop, world.http, &config, NULL), 0);
	world.roster = roster_new();
	world.db = db_new(1);
	snprintf(world.identity.name, sizeof(world.identity.name), "mgt1");
	world.rt.loop = world.loop;
	world.conf = conf_new();
	world.conf->failover.hold_down = 0;
	world.conf->failover.start_delay = 0;
	world.rt.identity = &world.identity;
	world.env.member = (struct member *)&world;
	world.orders = orders_new();
	world.history = history_new();
	world.rt.conf = world.conf;
	world.env.orders = world.orders;
	world.env.history = world.history;
	world.env.rt = &world.rt;
	roster_listing_begin(world.roster);
	roster_listing_end(world.roster, loop_now(world.loop), 1);
	add_member("mgt1");
	add_member("mgt2");
	add_member("mgt3");
	world.record_rev = kv_put(&world.kv, PREFIX "members/mgt1", "{}");
	world.active_rev = kv_put(&world.kv, PREFIX "active/mgt1", "{}");
	world.leader_rev = kv_put(&world.kv, PREFIX "leader", "mgt1");
	for (size_t i = 0; i < world.kv.n; i++)
		world.kv.keys[i].lease = 77;
	world.follow = loop_timer_new(world.loop, "follow", on_follow, NULL);
	loop_timer_after(world.follow, 0);
}

void world_end(void)
{
	failover_executor_free(TAKE(world.executor));
	loop_timer_free(world.follow);
	history_free(world.history);
	orders_free(world.orders);
	conf_free(world.conf);
	db_free(world.db);
	roster_free(world.roster);
	etcd_free(world.etcd);
	http_free(world.http);
	kv_close(&world.kv);
	loop_free(world.loop);
}

void world_move(void)
{
	world_sync();
	world.executor = failover_executor_new(&world.env);
	failover_executor_changed(world.executor);
}

void world_reach(const char *member, const char *state, const char *nodes)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "reach/%s", member);
	CLEANUP(freep) char *value = NULL;
	CLEANUP(noderange_names_done) struct noderange_names names = {};

	if (nodes) {
		ck_assert_int_eq(noderange_expand(nodes, &names, NULL), 0);
		value = xasprintf("{\"networks\":[{\"network\":\"10.1.3.0/"
				  "24\",\"state\":\"%s\",\"since\":1,\"nodes\":\"%s\","
				  "\"count\":%zu,\"node\":\"n1\",\"host\":\"b\",\"port\":623,"
				  "\"witness\":\"m\"}]}",
			state, nodes, names.n);
	}
	kv_put(&world.kv, key, value ? value : "{\"networks\":[]}");
}

static void record_presence(const char *name, bool active)
{
	CLEANUP(freep) char *path = xasprintf("presence/%s", name);
	CLEANUP(freep)
	char *value = xasprintf(
		"{\"kind\":\"%s\",\"member\":\"%s\"}", active ? "returned" : "offline", name);
	const struct etcd_kv kv = {
		.value = value, .value_len = strlen(value), .mod_revision = world.kv.fake.revision};
	int rc;

	ck_assert(history_key(world.history, path, &kv, false, 0, 0, &rc, NULL) && rc == 0);
}

static void hear(const char *name, bool active, usec_t when)
{
	struct key_info info = {.present = active, .mod_rev = ++world.kv.fake.revision, .lease = 5};
	bool offline;

	info.create_rev = info.mod_rev;
	roster_update_active(world.roster, when, name, &info, 0);
	(void)history_presence(world.history, name, &offline);
	if (!world.unrecorded && offline == active)
		record_presence(name, active);
	if (world.executor)
		failover_executor_changed(world.executor);
}

void world_active(const char *name, bool active)
{
	hear(name, active, loop_now(world.loop));
}

void world_gone(const char *name)
{
	hear(name, false, loop_now(world.loop) - PLANNER_DELAY_MIN);
}

void world_delete(const char *name)
{
	struct record_info info = {.mod_rev = ++world.kv.fake.revision};

	roster_update_record(world.roster, loop_now(world.loop), name, &info, 0);
	if (world.executor)
		failover_executor_changed(world.executor);
}

static void put(const char *folder, const char *name, const char *attribute, const char *value)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "%s/%s/%s", folder, name, attribute);

	if (value)
		kv_put(&world.kv, key, value);
}

void world_nodes(
	int first, int last, const char *groups, const char *manager, const char *candidates)
{
	for (int i = first; i <= last; i++) {
		CLEANUP(freep) char *name = xasprintf("n%d", i);

		put("nodes", name, "groups", groups);
		put("nodes", name, "collective.manager", manager);
		put("nodes", name, "collective.managercandidates", candidates);
	}
}

void world_group(const char *name, const char *manager, const char *candidates)
{
	put("groups", name, "noderange", "");
	put("groups", name, "collective.manager", manager);
	put("groups", name, "collective.managercandidates", candidates);
}

const char *manager_of(int node)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "nodes/n%d/collective.manager", node);

	return kv_get(&world.kv, key)->value;
}

unsigned managed_by(const char *manager)
{
	unsigned n = 0;

	for (size_t i = 0; i < world.kv.n; i++) {
		const struct kv_key *k = &world.kv.keys[i];

		if (k->mod && text_after(k->key, PREFIX "nodes/") &&
			strstr(k->key, "/collective.manager") && !strstr(k->key, "candidates"))
			n += text_eq(k->value, manager);
	}
	return n;
}

static bool is_state(const char *state)
{
	struct sm_info info;

	failover_executor_info(world.executor, &info);
	return text_eq(info.state, state) && world.revision == world.kv.fake.revision;
}

void wait_state(const char *state)
{
	WAIT(is_state(state));
}

static Suite *make_suite(void)
{
	Suite *s = suite_create("failover");

	suite_add_tcase(s, node_scan_case());
	suite_add_tcase(s, successor_case());
	suite_add_tcase(s, failover_executor_case());
	suite_add_tcase(s, failover_executor_fault_case());
	return s;
}

SUITE_MAIN(make_suite)
