/*
 * A change of the server's address, second by second, beside a model of etcd and of the leader.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/host_address.h"
#include "tests/lib/suite.h"
#include "tests/unit/hosting/cluster/fake_kernel.h"
#include "tests/unit/hosting/cluster/host_rig.h"

#define OLD	"10.0.0.1"
#define NEW	"10.0.1.1"
#define PRIVATE "127.0.0.1"

/* The seconds in which something happens in one of the moves. */
static const int crashes[] = {0, 1, 2, 3, 4, 6, 12, 20, 21, 22, 24, 29, 30};

enum role { ONLY_VOTER, ONE_OF_THREE, LEARNER };
enum crash { NO_CRASH, AGENT_KILLED, POWER_CUT, CACHE_LOST, CRASH_KINDS };

static const struct move {
	enum role role;
	bool configured; /* NEW is in member.address */
	bool replaced;	 /* the server has lost OLD */
	bool opened;	 /* it was reset after the first join: bundle and cache are still private */
	int delay;	 /* seconds until a new process answers */
} moves[] = {
	{ONLY_VOTER, .configured = true},
	{ONLY_VOTER, .configured = true, .delay = 8},
	{ONLY_VOTER, .configured = true, .replaced = true, .delay = 8},
	{ONLY_VOTER, .replaced = true, .delay = 8},
	{ONLY_VOTER, .opened = true, .delay = 8},
	{ONLY_VOTER, .opened = true, .configured = true, .delay = 8},
	{ONLY_VOTER, .opened = true, .configured = true, .replaced = true, .delay = 8},
	{ONE_OF_THREE, .configured = true, .delay = 2},
	{ONE_OF_THREE, .replaced = true, .delay = 2},
	{LEARNER, .configured = true, .delay = 2},
	{LEARNER, .replaced = true, .delay = 2},
};

static struct {
	const struct move *move;
	struct etcd_members_record list, cache; /* in etcd; on disk when the move began */
	char at[ETCD_RECORD_URL_MAX];		/* where the process listens */
	char setup[256], owner[128];
	int second, answers_at, starts, silent;
	bool later; /* the bundle came from the other member */
} world;

static void set_url(char ret[ETCD_RECORD_URL_MAX], const char *address, int port)
{
	snprintf(ret, ETCD_RECORD_URL_MAX, "https://%.64s:%d", address, port);
}

static void set_endpoints(char *const *urls, size_t n)
{
	while (n && identity.bundle->endpoint_count)
		free(identity.bundle->endpoints[--identity.bundle->endpoint_count]);
	for (size_t i = 0; i < n; i++)
		bundle_add_endpoint(identity.bundle, urls[i]);
}

static bool is_endpoint(const char *address)
{
	char url[ETCD_RECORD_URL_MAX];

	set_url(url, address, 13002);
	for (size_t i = 0; i < identity.bundle->endpoint_count; i++) {
		if (text_eq(identity.bundle->endpoints[i], url))
			return true;
	}
	return false;
}

/* The bundle from before the move, in which this server's etcd has that address. */
static void take_old_bundle(const char *address)
{
	char own[ETCD_RECORD_URL_MAX], other[] = "https://10.0.0.2:13002";
	char *urls[] = {own, other};

	set_url(own, address, 13002);
	set_endpoints(urls + (world.move->role == LEARNER), 1 + (world.move->role == ONE_OF_THREE));
}

static void start_process(const char *address)
{
	CLEANUP(freep) char *text = local_etcd_setup_text(conf, identity.bundle, address);

	snprintf(world.at, sizeof(world.at), "%s", address);
	snprintf(world.setup, sizeof(world.setup), "%s", text);
	process.state = SUPERVISOR_RUNNING;
	process.setup = facts.setup = files.setup = world.setup;
	facts.data = true;
	facts.id = world.list.at[0].id;
	snprintf(facts.run, sizeof(facts.run), "run-%d", world.starts++);
	world.answers_at = world.second + world.move->delay;
}

static void stop_process(void)
{
	process.state = SUPERVISOR_STOPPED;
	process.setup = facts.setup = "";
	*facts.run = '\0';
}

static void start_agent(enum crash crash)
{
	const struct cluster_host_config config = {.rt = &rt, .changed = on_changed};

	if (crash >= POWER_CUT) {
		stop_process();
		take_old_bundle(world.move->opened ? PRIVATE : OLD);
		members = world.cache;
		if (crash == CACHE_LOST)
			memset(&members, 0, sizeof(members));
	}
	cluster_host_free(host);
	start_address();
	host = cluster_host_new(&config);
	quorum = current = false;
	state = "starting";
	world.later = true;
}

static void begin_move(const struct move *move)
{
	CLEANUP(freep) char *owner = cluster_files_owner(identity.bundle);
	CLEANUP(freep) char *home = file_join(conf->paths.state_dir, "home");

	ck_assert_int_eq(file_remove_unsynced(home, NULL), 0);
	memset(&world, 0, sizeof(world));
	world.move = move;
	members = (struct etcd_members_record){.cluster_id = 0xc1};
	list(OWN, "mgt1", "https://" OLD ":13003", move->role == LEARNER, true);
	list(0x2f, "mgt2", "https://10.0.0.2:13003", move->role == ONLY_VOTER, true);
	if (move->role == ONE_OF_THREE)
		list(0x3f, "mgt3", "https://10.0.0.3:13003", false, true);
	for (size_t i = 0; i < members.n; i++)
		snprintf(members.at[i].client, ETCD_RECORD_URL_MAX, "https://10.0.0.%zu:13002",
			i + 1);
	world.list = world.cache = members;
	if (move->opened) {
		world.cache.n = 1;
		set_url(world.cache.at[0].peer, PRIVATE, 13003);
		set_url(world.cache.at[0].client, PRIVATE, 13002);
	}
	snprintf(world.owner, sizeof(world.owner), "%s", owner);
	files.owner = world.owner;
	snprintf(reported, sizeof(reported), OLD);
	*reported_run = '\0';
	take_old_bundle(OLD);
	start_process(OLD);
	world.answers_at = 0;
	interfaces[0] = move->replaced ? NEW : OLD;
	interfaces[1] = move->replaced ? NULL : NEW;
	free(conf->member.address);
	conf->member.address = move->configured ? xstrdup(NEW) : NULL;
	start_agent(move->opened ? POWER_CUT : AGENT_KILLED);
}

/* One step of the leader. */
static void lead(bool answers)
{
	struct etcd_record_member *own = &world.list.at[0];
	char url[ETCD_RECORD_URL_MAX];

	set_url(url, reported, 13003);
	if (answers && facts.id == own->id)
		set_url(own->client, world.at, 13002);
	if (!text_eq(own->peer, url)) {
		if (own->learner) {
			own->id += 0x100;
			*own->client = '\0';
		}
		memcpy(own->peer, url, sizeof(url));
	} else if (*facts.run && !text_eq(world.at, reported) && !own->learner) {
		snprintf(world.list.restart, sizeof(world.list.restart), "mgt1");
		memcpy(world.list.run, reported_run, sizeof(facts.run));
	}
}

static void live_a_second(void)
{
	bool answers = *facts.run && world.second >= world.answers_at &&
		       !(world.move->replaced && text_eq(world.at, OLD));
	char *urls[ETCD_RECORD_MEMBERS_MAX];
	bool had_new;
	size_t n;

	/* the other member has seen more revisions, so its bundle counts as later */
	if (!quorum && ++world.silent % 5 == 0) {
		take_old_bundle(OLD);
		world.later = true;
	}
	had_new = is_endpoint(NEW);
	look();
	if (text_eq(did, "files"))
		ck_assert_str_eq(used.address, world.at);
	if (text_starts(did, "set aside")) {
		ck_assert_int_eq(world.move->role, LEARNER);
		stop_process();
		facts.data = false;
		facts.id = 0;
	} else if (text_eq(did, "restart") || text_eq(did, "join") ||
		   (text_eq(did, "start") && !(*facts.run && text_eq(world.at, used.address)))) {
		start_process(used.address);
		answers = false;
		look();
	}
	n = host_address_endpoints(cluster_host_address(host), conf, &identity, &members,
		quorum	      ? HOST_LIST_LIVE
		: world.later ? HOST_LIST_OUTDATED
			      : HOST_LIST_CACHED,
		urls);
	set_endpoints(urls, n);
	while (n)
		free(urls[--n]);
	if (!had_new && is_endpoint(NEW) && *facts.run)
		ck_assert_msg(text_eq(world.at, NEW), "an endpoint at which etcd does not listen");
	quorum = current = world.move->role == ONLY_VOTER ? answers && is_endpoint(world.at)
							  : is_endpoint("10.0.0.2");
	state = quorum ? "active" : "failing";
	if (quorum) {
		lead(answers);
		members = world.list;
		world.later = false;
	}
	world.second++;
	pass(USEC_PER_SEC);
}

static void move_with_crash(const struct move *move, enum crash crash, int at)
{
	const char *goal = move->configured || move->replaced ? NEW : OLD;
	char peer[ETCD_RECORD_URL_MAX], client[ETCD_RECORD_URL_MAX];
	int starts;

	begin_move(move);
	while (world.second < at)
		live_a_second();
	if (crash)
		start_agent(crash);
	while (world.second < at + 45)
		live_a_second();
	starts = world.starts;
	set_url(peer, goal, 13003);
	set_url(client, goal, 13002);
	while (world.second < at + 60) {
		live_a_second();
		ck_assert_msg(quorum && text_eq(world.at, goal) && world.starts == starts &&
				      text_eq(members.at[0].peer, peer) &&
				      text_eq(members.at[0].client, client) &&
				      is_endpoint(goal) == (move->role != LEARNER),
			"crash %d in second %d: in second %d etcd is at %s and listed at %s, "
			"quorum %d",
			crash, at, world.second, world.at, members.at[0].peer, quorum);
	}
	/* the first process, the move, and one more for each power cut */
	ck_assert_int_le(starts, 2 + move->opened + (crash >= POWER_CUT));
}

START_TEST(a_change_of_the_address_comes_to_rest_wherever_it_is_interrupted)
{
	const struct move *move = &moves[_i / ARRAY_SIZE(crashes)];
	int at = crashes[_i % ARRAY_SIZE(crashes)];

	for (enum crash crash = at ? AGENT_KILLED : NO_CRASH; crash < CRASH_KINDS; crash++)
		move_with_crash(move, crash, at);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/host_move");
	TCase *t = tcase_create("move");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, a_change_of_the_address_comes_to_rest_wherever_it_is_interrupted, 0,
		ARRAY_SIZE(moves) * ARRAY_SIZE(crashes));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
