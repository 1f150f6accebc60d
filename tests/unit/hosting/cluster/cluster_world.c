#include "config.h"
#include "tests/unit/hosting/cluster/cluster_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "etcd/care.h"
#include "core/roster.h"
#include "etcd/client.h"
#include "etcd/health.h"
#include "io/http.h"
#include "io/loop.h"
#include "record/orders.h"
#include "tests/lib/fixture.h"
#include "tests/lib/test_clock.h"

#define STEP  (250 * USEC_PER_MSEC)
#define STEPS 800 /* without a result are too many */

struct cluster_world world;

/* ---- etcd's members ---- */

static void server_peer(const struct server *s, char ret[64])
{
	snprintf(ret, 64, "https://10.0.0.%d:13003", (int)(s - world.servers) + 1);
}

static struct server *server_of_id(uint64_t id)
{
	for (int i = 0; i < SERVERS; i++) {
		if (id && world.servers[i].id == id)
			return &world.servers[i];
	}
	return NULL;
}

/* only_on: those that run. */
static int count_voters(bool only_on)
{
	int n = 0;

	for (int i = 0; i < SERVERS; i++) {
		const struct server *s = &world.servers[i];

		n += s->id && !s->learner && !(only_on && s->off);
	}
	return n;
}

static char *list_members(void)
{
	char *text = xstrdup("");

	for (int i = 0; i < SERVERS; i++) {
		const struct server *s = &world.servers[i];
		CLEANUP(freep) char *before = text;
		CLEANUP(freep) char *started = NULL;
		char peer[64];

		server_peer(s, peer);
		started = s->started ? xasprintf("\"name\":\"%s\",\"clientURLs\":[\"%s\"],",
					       s->name, s->fake.url)
				     : xstrdup("");
		text = s->id ? xasprintf("%s%s{\"ID\":\"%" PRIu64
					 "\",%s\"peerURLs\":[\"%s\"],\"isLearner\":%s}",
				       before, *before ? "," : "", s->id, started, peer,
				       s->learner ? "true" : "false")
			     : xstrdup(before);
	}
	return text;
}

static const char *change_add(const char *body)
{
	for (int i = 0; i < SERVERS; i++) {
		if (world.servers[i].id && world.servers[i].learner)
			return "too many learner members in cluster";
	}
	if (count_voters(true) < count_voters(false))
		return "unhealthy cluster";
	for (int i = 0; i < SERVERS; i++) {
		struct server *s = &world.servers[i];
		char peer[64];

		server_peer(s, peer);
		if (!strstr(body, peer))
			continue;
		if (s->id)
			return "Peer URLs already exists";
		s->id = 1000 + world.requests;
		s->learner = true;
		s->started = false;
		return NULL;
	}
	return "given member URLs are invalid";
}

static const char *change_remove(struct server *s)
{
	int left = count_voters(false) - 1;

	if (!s->learner && left < 1)
		return "re-configuration failed due to not enough started members";
	if (!s->learner && !s->off && count_voters(true) - 1 < left / 2 + 1)
		return "unhealthy cluster";
	s->id = 0;
	s->started = false;
	return NULL;
}

/* NULL: done; else why not. */
static const char *change(const char *path, const char *body)
{
	const char *id = strstr(body, "\"ID\":\"");
	struct server *s = NULL;

	if (*world.refusal)
		return world.refusal;
	if (id) {
		uint64_t number = 0;

		for (id += 6; text_is_digit(*id); id++)
			number = number * 10 + (uint64_t)(*id - '0');
		s = server_of_id(number);
	}
	if (text_eq(path, "/v3/cluster/member/add"))
		return change_add(body);
	if (!s)
		return "member not found";
	if (text_eq(path, "/v3/cluster/member/remove"))
		return change_remove(s);
	if (!text_eq(path, "/v3/cluster/member/promote"))
		return NULL;
	if (!s->learner)
		return "can only promote a learner member";
	if (!s->started)
		return "can only promote a learner member which is in sync with leader";
	s->learner = false;
	return NULL;
}

/* Whatever is done, and whenever: etcd must go on. */
static const char *change_and_check(const char *path, const char *body)
{
	const char *why = change(path, body);

	if (!why)
		world.changes++;
	ck_assert_msg(count_voters(true) > count_voters(false) / 2, "%s %s leaves no majority: %s",
		path, body, world_members());
	return why;
}

static bool answer_cluster(struct fake *fake, struct fake_request *request, const char *path,
	const char *body, void *arg)
{
	CLEANUP(freep) char *list = NULL;
	const char *why = NULL;

	if (!text_starts(path, "/v3/cluster/") && !text_starts(path, "/v3/maintenance/"))
		return world.keys(fake, request, path, body, arg);
	if (!text_eq(path, "/v3/cluster/member/list")) {
		if (++world.requests == world.hold) {
			world.held_path = xstrdup(path);
			world.held_body = xstrdup(body);
			return true;
		}
		why = change_and_check(path, body);
	}
	list = list_members();
	if (why)
		fake_answer(request, 412,
			"{\"error\":\"etcdserver: %s\",\"message\":\"etcdserver: %s\",\"code\":9}",
			why, why);
	else
		fake_answer(request, 200, "{%s,\"members\":[%s]}", fake_header(fake), list);
	return true;
}

void world_deliver(void)
{
	CLEANUP(freep) char *path = TAKE(world.held_path);
	CLEANUP(freep) char *body = TAKE(world.held_body);

	ck_assert_ptr_nonnull(path);
	(void)change_and_check(path, body);
}

/* ---- the etcd of a server ---- */

static uint64_t leading_member(void)
{
	for (int i = 0; i < SERVERS; i++) {
		const struct server *s = &world.servers[i];

		if (s->id && !s->learner && !s->off)
			return s->id;
	}
	return 0;
}

static bool answer_status(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body UNUSED, void *arg)
{
	const struct server *s = arg;

	if (!text_eq(path, "/v3/maintenance/status"))
		return false;
	fake_answer(request, 200,
		"{\"header\":{\"cluster_id\":\"100\",\"member_id\":\"%" PRIu64
		"\",\"revision\":\"5\",\"raft_term\":\"2\"},\"version\":\"3.4.23\",\"leader\":"
		"\"%" PRIu64
		"\",\"raftIndex\":\"100\",\"raftAppliedIndex\":\"%u\",\"isLearner\":%s}",
		s->id, leading_member(), 100 - s->lacks, s->learner ? "true" : "false");
	return true;
}

static void set_active(int server, bool active)
{
	int64_t revision = ++world.kv.fake.revision;
	const struct key_info info = {.present = active,
		.create_rev = revision,
		.mod_rev = revision,
		.lease = WORLD_LEASE};

	roster_update_active(
		world.roster, 1, world.servers[server].name, &info, active ? 0 : revision);
}

void world_switch(int server, bool on)
{
	set_active(server, on);
	world_switch_etcd(server, on);
}

void world_switch_etcd(int server, bool on)
{
	struct server *s = &world.servers[server];

	if (s->off != on)
		return;
	s->off = !on;
	if (on)
		fake_revive(&s->fake);
	else
		fake_kill(&s->fake);
}

/* The agents of the servers start what is listed. */
static void start_listed(void)
{
	struct etcd_members_record record = world_record();

	for (size_t i = 0; i < record.n; i++) {
		struct server *s = server_of_id(record.at[i].id);

		if (s && !s->off)
			s->started = true;
	}
}

/* ---- the collective ---- */

void world_register(int server, bool registered)
{
	CLEANUP(freep) char *key = xasprintf(PREFIX "members/%s", world.servers[server].name);
	int64_t revision = kv_put(&world.kv, key, "{}");
	const struct record_info info = {
		.present = registered, .mod_rev = revision, .valid = true, .voting = true};

	roster_update_record(
		world.roster, 1, world.servers[server].name, &info, registered ? 0 : revision);
	set_active(server, registered);
}

void world_host(int server, const char *unable, uint64_t lost)
{
	struct etcd_host_record record = {
		.client_port = 13002, .peer_port = 13003, .installed = "3.4.23", .lost = lost};
	CLEANUP(freep) char *key = xasprintf(PREFIX "etcd/hosts/%s", world.servers[server].name);
	CLEANUP(freep) char *value = NULL;

	snprintf(record.address, sizeof(record.address), "10.0.0.%d", server + 1);
	snprintf(record.unable, sizeof(record.unable), "%s", unable);
	value = etcd_host_encode(&record);
	kv_put(&world.kv, key, value);
}

void world_depose(struct member *agent, bool gone)
{
	agent->acting = false;
	if (gone)
		cluster_controller_free(TAKE(agent->controller));
	else if (agent->controller)
		cluster_controller_changed(agent->controller);
}

void world_lead(struct member *agent)
{
	static const struct etcd_space space = {.quota = (uint64_t)2 << 30};
	const struct cluster_controller_config config = {.rt = &world.rt,
		.member = agent,
		.orders = world.orders,
		.health = agent->health,
		.space = &space};
	CLEANUP(freep) char *active = xasprintf(PREFIX "active/%s", agent->name);

	agent->active_rev = kv_put(&world.kv, active, "{}");
	kv_delete(&world.kv, PREFIX "leader");
	agent->leader_rev = kv_put(&world.kv, PREFIX "leader", agent->name);
	for (size_t i = 0; i < world.kv.n; i++)
		world.kv.keys[i].lease = WORLD_LEASE;
	agent->acting = true;
	if (!agent->controller)
		agent->controller = cluster_controller_new(&config);
	cluster_controller_changed(agent->controller);
}

struct etcd_members_record world_record(void)
{
	const struct kv_key *k = kv_get(&world.kv, PREFIX "etcd/members");
	struct etcd_members_record record = {.n = 0};

	if (k->mod)
		ck_assert_int_eq(etcd_members_decode(&record, k->value, strlen(k->value), NULL), 0);
	return record;
}

/* ---- waiting ---- */

const char *world_members(void)
{
	static char text[128];

	*text = '\0';
	for (int i = 0; i < SERVERS; i++) {
		const struct server *s = &world.servers[i];
		size_t len = strlen(text);

		if (s->id)
			snprintf(text + len, sizeof(text) - len, "%s%s%s", len ? " " : "", s->name,
				s->learner ? "+" : "");
	}
	return text;
}

static bool is_recorded(void)
{
	struct etcd_members_record record = world_record();
	size_t n = 0;

	for (size_t i = 0; i < record.n; i++) {
		const struct server *s = server_of_id(record.at[i].id);

		if (!s || !s->started || !*record.at[i].client ||
			record.at[i].learner != s->learner)
			return false;
	}
	for (int i = 0; i < SERVERS; i++)
		n += world.servers[i].id != 0;
	return n == record.n;
}

static void on_time_over(void *arg)
{
	loop_stop(arg);
}

void world_run(usec_t time)
{
	usec_t end = loop_now(world.loop) + time;

	while (loop_now(world.loop) < end) {
		loop_timer_at(world.time, usec_min(end, loop_now(world.loop) + STEP));
		ck_assert_int_eq(loop_run(world.loop, NULL), 0);
		start_listed();
	}
}

void world_wait_for(const char *members)
{
	for (int i = 0; !text_eq(world_members(), members) || !is_recorded(); i++) {
		ck_assert_msg(i < STEPS, "etcd has '%s', not '%s'; the leader says: %s",
			world_members(), members,
			cluster_controller_reason(
				world.agents[!world.agents[0].acting].controller));
		world_run(STEP);
	}
}

/* ---- begin and end ---- */

static void on_judged(void *arg UNUSED)
{
}

void world_begin(int servers, int voters)
{
	const struct etcd_health_config health = {.own = true, .judged = on_judged};
	const char *url = world.kv.fake.url;
	struct etcd_config config = {
		.endpoints = &url, .n_endpoints = 1, .identity_key = "identity"};

	test_clock_leaps = true;
	memset(&world, 0, sizeof(world));
	ck_assert_int_eq(loop_new(&world.loop, NULL), 0);
	ck_assert_int_eq(http_new(&world.http, world.loop, NULL), 0);
	kv_open(&world.kv, world.loop);
	world.keys = world.kv.fake.script;
	world.kv.fake.script = answer_cluster;
	ck_assert_int_eq(etcd_new(&world.etcd, world.loop, world.http, &config, NULL), 0);
	world.conf = conf_new();
	world.rt = (struct runtime){
		.loop = world.loop, .conf = world.conf, .identity = &world.identity};
	world.conf->etcd.replace_after = 60 * USEC_PER_SEC;
	world.identity.bundle = test_bundle_new();
	world.orders = orders_new();
	world.roster = roster_new();
	roster_listing_begin(world.roster);
	roster_listing_end(world.roster, 1, 1);
	for (int i = 0; i < SERVERS; i++) {
		struct server *s = &world.servers[i];

		snprintf(s->name, sizeof(s->name), "mgt%d", i + 1);
		fake_open(&s->fake, world.loop);
		s->fake.script = answer_status;
		s->fake.arg = s;
		s->id = i < voters ? 100 + (uint64_t)i : 0;
		s->started = i < voters;
		if (i >= servers)
			continue;
		world_register(i, true);
		world_host(i, "", 0);
	}
	world.agents[0].name = "mgt1";
	world.agents[1].name = "mgt2";
	for (size_t i = 0; i < ARRAY_SIZE(world.agents); i++)
		world.agents[i].health = etcd_health_new(world.etcd, &health);
	world.time = loop_timer_new(world.loop, "test", on_time_over, world.loop);
}

void world_end(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(world.agents); i++) {
		cluster_controller_free(world.agents[i].controller);
		etcd_health_free(world.agents[i].health);
	}
	loop_timer_free(world.time);
	etcd_free(world.etcd);
	http_free(world.http);
	for (int i = 0; i < SERVERS; i++)
		fake_close(&world.servers[i].fake);
	kv_close(&world.kv);
	conf_free(world.conf);
	roster_free(world.roster);
	orders_free(world.orders);
	bundle_free(world.identity.bundle);
	free(world.held_path);
	free(world.held_body);
	loop_free(world.loop);
}
