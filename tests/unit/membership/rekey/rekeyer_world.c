#include "config.h"
#include "tests/unit/membership/rekey/rekeyer_world.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "identity/install.h"
#include "identity/keyring.h"
#include "io/http.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "member/watch_dispatch.h"
#include "model/db.h"
#include "record/history.h"
#include "record/orders.h"
#include "record/signing.h"
#include "rekey/rekeyer.h"
#include "tests/lib/fixture.h"
#include "tests/lib/test_clock.h"

#define LEASE 77
#define NODES 50
#define TICK  (10 * USEC_PER_MSEC)

struct world world;

/* ---- the replaced member and copy ---- */

const char *member_name(const struct member *m)
{
	return m->identity.name;
}

const char *member_prefix(const struct member *m UNUSED)
{
	return PREFIX;
}

struct etcd *member_etcd(struct member *m UNUSED)
{
	return world.etcd;
}

const struct roster *member_roster(const struct member *m)
{
	return m->roster;
}

bool member_leads(const struct member *m)
{
	return m->leader_rev;
}

usec_t member_view_age(const struct member *m UNUSED)
{
	return 0;
}

void member_sync_status(const struct member *m UNUSED, struct etcd_sync_status *ret)
{
	*ret = (struct etcd_sync_status){.listings = 1};
}

void member_fence(const struct member *m, struct coord_fence *ret)
{
	*ret = (struct coord_fence){.may_write = true,
		.acting = member_leads(m),
		.record_rev = roster_find(m->roster, m->identity.name)->mod_rev,
		.leader_rev = m->leader_rev,
		.lease = LEASE,
		.active_rev = m->active_rev};
}

struct replica *member_replica(struct member *m)
{
	return (struct replica *)m;
}

const struct db *replica_db(const struct replica *replica)
{
	return ((const struct member *)replica)->db;
}

int64_t replica_revision(const struct replica *replica)
{
	return ((const struct member *)replica)->revision;
}

void replica_status(const struct replica *replica, struct replica_status *ret)
{
	const struct member *m = (const struct member *)replica;

	*ret = (struct replica_status){.stored = m->copy_unsaved ? 0 : m->revision};
}

const struct store_kv *replica_get(const struct replica *replica UNUSED, const char *key)
{
	static struct store_kv found[ARRAY_SIZE(world.kv.keys)];

	for (size_t i = 0; i < world.kv.n; i++) {
		const struct kv_key *k = &world.kv.keys[i];

		if (!k->mod || !text_eq(k->key + strlen(PREFIX), key))
			continue;
		found[i] = (struct store_kv){.key = k->key + strlen(PREFIX),
			.key_len = strlen(key),
			.value = k->value,
			.value_len = strlen(k->value),
			.mod_revision = k->mod};
		return &found[i];
	}
	return NULL;
}

void replica_each_below(const struct replica *replica UNUSED, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	for (const struct kv_key *k = world.kv.keys; k < world.kv.keys + world.kv.n; k++) {
		const char *path = k->key + strlen(PREFIX);

		if (k->mod && text_starts(path, folder))
			fn(&(struct store_kv){.key = path,
				   .key_len = strlen(path),
				   .value = k->value,
				   .value_len = strlen(k->value),
				   .mod_revision = k->mod},
				arg);
	}
}

/* ---- the replaced worker: a write takes some ticks, and is lost with the power ---- */

struct worker_job {
	struct member *member;
	struct writes *writes;
	struct loop_timer *timer;
	worker_done_fn *done;
	void *arg;
};

typeof(worker_write) __wrap_worker_write;
typeof(worker_forget) __wrap_worker_forget;

static struct bundle *read_bundle(const struct member *m)
{
	CLEANUP(freep) char *path = file_join(m->rt.conf->paths.config_dir, INSTALL_BUNDLE);
	CLEANUP(buf_done) struct buf b = BUF_INIT(1 << 20);
	struct bundle *bundle;

	ck_assert_int_eq(file_read(path, &b, NULL), 0);
	ck_assert_int_eq(bundle_parse(&bundle, buf_cstr(&b), b.len, NULL), 0);
	return bundle;
}

static int carry_out(struct member *m, const struct writes *writes, struct err *err)
{
	int rc = m->disk_full ? err_set(err, -ENOSPC, "full") : writes_carry_out(writes, err);

	bundle_free(m->on_disk);
	m->on_disk = read_bundle(m);
	return rc;
}

void __wrap_worker_forget(struct worker_job *job)
{
	if (!job)
		return;
	loop_timer_free(job->timer);
	writes_free(job->writes);
	free(job);
}

static void on_written(void *arg)
{
	struct worker_job job = *(struct worker_job *)arg;
	struct err err = {""};
	int rc = carry_out(job.member, job.writes, &err);

	__wrap_worker_forget(arg);
	job.done(rc, err.text, job.arg);
}

struct worker_job *__wrap_worker_write(
	struct worker *worker, struct writes *writes, worker_done_fn *done, void *arg)
{
	struct worker_job *job = xcalloc(1, sizeof(*job));

	*job = (struct worker_job){(struct member *)worker, writes,
		loop_timer_new(world.loop, "disk", on_written, job), done, arg};
	loop_timer_after(job->timer, 3 * TICK);
	return job;
}

/* ---- following etcd ---- */

static void on_event(const struct coord_event *event, void *arg)
{
	struct member *m = arg;
	usec_t now = loop_now(world.loop);

	if (event->kind == COORD_MEMBER)
		roster_update_record(m->roster, now, event->name, &event->record, 0);
	else if (event->kind == COORD_ACTIVE)
		roster_update_active(m->roster, now, event->name, &event->key, 0);
	else if (event->kind == COORD_LEADER)
		roster_update_leader(m->roster, &event->key, 0);
}

static void deliver(struct member *m, size_t i, int64_t revision)
{
	const struct kv_key *k = &world.kv.keys[i];
	const char *path = k->key + strlen(PREFIX);
	const struct etcd_kv kv = {.key = k->key,
		.key_len = strlen(k->key),
		.value = k->value,
		.value_len = strlen(k->value),
		.create_revision = k->create,
		.mod_revision = revision,
		.lease = k->lease};

	m->seen[i] = k->mod;
	watch_dispatch_key(m->dispatch, &kv, !k->mod);
	if (k->mod && db_is_ours(path, strlen(path)))
		ck_assert_int_ge(
			db_put(m->db, path, strlen(path), kv.value, kv.value_len, k->mod, NULL), 0);
}

/* In the order of the revisions; deletions come last. */
static void follow(struct member *m)
{
	for (int64_t next = m->revision + 1; next <= world.kv.fake.revision; next++) {
		for (size_t i = 0; i < world.kv.n; i++) {
			int64_t mod = world.kv.keys[i].mod;

			if (mod != m->seen[i] && (mod ? mod : world.kv.fake.revision) == next)
				deliver(m, i, next);
		}
	}
	m->revision = world.kv.fake.revision;
	keyring_seen(m->env.keyring, m->revision);
	db_set_revision(m->db, m->revision);
}

static bool is_secret(const struct kv_key *k, key_id ret)
{
	return k->mod && seal_key_of(k->value, strlen(k->value), ret);
}

static void check_keys(const struct member *m)
{
	CLEANUP(freep) char *record = xasprintf(PREFIX "members/%s", m->identity.name);
	key_id id, checked = "";
	size_t which;

	for (size_t i = 0; i < world.kv.n && kv_get(&world.kv, record)->mod; i++) {
		CLEANUP(freep) char *wrapped = NULL;

		if (!is_secret(&world.kv.keys[i], id) || text_eq(id, checked))
			continue;
		wrapped = xasprintf(PREFIX "rekey/wrapped/%s/%s", id, m->identity.name);
		ck_assert_msg(signing_find(m->on_disk, id, &which) ||
				      (!m->rekeyer && kv_get(&world.kv, wrapped)->mod) ||
				      (m->active_rev > kv_get(&world.kv, wrapped)->mod &&
					      kv_get(&world.kv, wrapped)->mod),
			"%s could not open %s", m->identity.name, world.kv.keys[i].key);
		memcpy(checked, id, sizeof(id));
	}
}

void world_run(usec_t time)
{
	for (; time > 0; time -= TICK) {
		fake_run_for(world.loop, TICK);
		for (struct member *m = world.members; m < world.members + MEMBERS; m++) {
			if (m->revision != world.kv.fake.revision)
				check_keys(m);
			if (!m->rekeyer || m->revision == world.kv.fake.revision)
				continue;
			follow(m);
			rekeyer_changed(m->rekeyer);
		}
	}
}

/* ---- keys in etcd ---- */

void world_put(const char *path, const char *value)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "%s", path);

	kv_put(&world.kv, key, value);
}

static int64_t put_leased(const char *key, const char *value)
{
	kv_delete(&world.kv, key);
	kv_put(&world.kv, key, value);
	world.kv.keys[kv_get(&world.kv, key) - world.kv.keys].lease = LEASE;
	return world.kv.fake.revision;
}

void world_put_secret(const struct member *by, const char *path, const char *clear)
{
	CLEANUP(freep) char *text = NULL;

	ck_assert_int_eq(
		seal_value(by->identity.bundle, path, clear, strlen(clear), &text, NULL), 0);
	world_put(path, text);
}

char *world_open(const struct member *m, const char *path)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "%s", path);
	const char *text = kv_get(&world.kv, key)->value;
	char *clear;
	size_t len;

	ck_assert_int_eq(seal_open(m->on_disk, path, text, strlen(text), &clear, &len, NULL), 0);
	return clear;
}

unsigned world_count_secrets(const char *key)
{
	unsigned n = 0;
	key_id id;

	for (size_t i = 0; i < world.kv.n; i++)
		n += is_secret(&world.kv.keys[i], id) && text_eq(id, key);
	return n;
}

/* ---- members ---- */

static bool is_busy(void *arg UNUSED)
{
	return false;
}

void world_start(struct member *m)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "active/%s", m->identity.name);
	CLEANUP(freep)
	char *value = active_record_encode(&(struct active_record){
		.address = "10.0.0.1", .version = "0.3.0", .boot = "boot", .since = TEST_NOW});

	m->active_rev = put_leased(key, value);
	m->identity.bundle = read_bundle(m);
	m->identity.key_revision = m->revision = 0;
	memset(m->seen, 0, sizeof(m->seen));
	m->env.keyring = keyring_new(&m->identity);
	m->roster = roster_new();
	m->orders = orders_new();
	m->history = history_new();
	m->db = db_new(1);
	m->dispatch = watch_dispatch_new(&(struct watch_dispatch_config){&m->identity,
						 m->env.keyring, m->orders, m->history, PREFIX},
		on_event, m);
	watch_dispatch_begin(m->dispatch, world.kv.fake.revision);
	follow(m);
	watch_dispatch_end(m->dispatch, m->revision);
	m->rekeyer = rekeyer_new(&m->env);
	rekeyer_changed(m->rekeyer);
}

void world_kill(struct member *m)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "active/%s", m->identity.name);

	if (!m->rekeyer)
		return;
	kv_delete(&world.kv, key);
	if (m->leader_rev == kv_get(&world.kv, PREFIX "leader")->create)
		kv_delete(&world.kv, PREFIX "leader");
	m->leader_rev = 0;
	rekeyer_free(TAKE(m->rekeyer));
	watch_dispatch_free(m->dispatch);
	db_free(m->db);
	history_free(m->history);
	orders_free(m->orders);
	roster_free(m->roster);
	keyring_free(m->env.keyring);
	bundle_free(m->identity.bundle);
}

void world_lead(struct member *m)
{
	m->leader_rev = put_leased(PREFIX "leader", m->identity.name);
}

static void add_member(struct member *m, struct bundle *bundle)
{
	struct member_record record = {
		.address = "10.0.0.1", .port = 13001, .version = "0.3.0", .joined = TEST_NOW};
	CLEANUP(writes_freep) struct writes *writes = NULL;
	CLEANUP(freep) char *path = NULL;
	CLEANUP(freep) char *value = NULL;

	snprintf(m->identity.name, sizeof(m->identity.name), "mgt%d", (int)(m - world.members) + 1);
	ck_assert_int_eq(privkey_generate(&m->identity.key, NULL), 0);
	ck_assert_int_eq(privkey_hash(m->identity.key, m->identity.key_hash, NULL), 0);
	m->identity.bundle = bundle;
	m->rt = (struct runtime){.loop = world.loop,
		.worker = (struct worker *)m,
		.conf = conf_new(),
		.identity = &m->identity};
	free(m->rt.conf->paths.config_dir);
	m->rt.conf->paths.config_dir = test_folder_new();
	m->env = (struct rekey_env){.rt = &m->rt, .member = m, .busy = is_busy};
	ck_assert_int_eq(
		identity_bundle_save(&m->identity, m->rt.conf->paths.config_dir, &writes, NULL), 0);
	ck_assert_int_eq(carry_out(m, writes, NULL), 0);
	memcpy(record.name, m->identity.name, sizeof(record.name));
	memcpy(record.key, m->identity.key_hash, sizeof(record.key));
	identity_public(&m->identity, record.public_key);
	ck_assert_int_eq(member_record_encode(&record, bundle, &value, NULL), 0);
	path = xasprintf("members/%s", record.name);
	world_put(path, value);
}

static void add_secrets(const struct member *by)
{
	for (int i = 1; i <= NODES; i++) {
		CLEANUP(freep) char *groups = xasprintf("nodes/n%d/groups", i);
		CLEANUP(freep) char *path = xasprintf("nodes/n%d/secret.ipmikg", i);

		world_put(groups, "");
		world_put_secret(by, path, "of a node");
	}
	world_put("groups/g/noderange", "");
	world_put_secret(by, "groups/g/secret.ipmikg", "of a group");
	world_put_secret(by, "users/admin", "of a user");
}

void world_begin(void)
{
	CLEANUP(bundle_freep) struct bundle *bundle = test_bundle_new();
	const char *url = world.kv.fake.url;
	const struct etcd_config config = {
		.endpoints = &url, .n_endpoints = 1, .identity_key = "identity"};

	test_clock_leaps = true;
	memset(&world, 0, sizeof(world));
	ck_assert_int_eq(loop_new(&world.loop, NULL), 0);
	ck_assert_int_eq(http_new(&world.http, world.loop, NULL), 0);
	kv_open(&world.kv, world.loop);
	ck_assert_int_eq(etcd_new(&world.etcd, world.loop, world.http, &config, NULL), 0);
	ck_assert_int_eq(seal_key_id(bundle->key, world.first_key, NULL), 0);
	for (size_t i = 0; i < MEMBERS; i++)
		add_member(&world.members[i], bundle);
	add_secrets(world.members);
	for (size_t i = 0; i < MEMBERS; i++)
		world_start(&world.members[i]);
	world_lead(world.members);
	world_run(TICK);
}

void world_end(void)
{
	for (struct member *m = world.members; m < world.members + MEMBERS; m++) {
		world_kill(m);
		test_folder_remove(TAKE(m->rt.conf->paths.config_dir));
		conf_free(m->rt.conf);
		bundle_free(m->on_disk);
		privkey_free(m->identity.key);
	}
	etcd_free(world.etcd);
	http_free(world.http);
	kv_close(&world.kv);
	loop_free(world.loop);
}
