#include "config.h"
#include "cluster/host.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/address_probe.h"
#include "cluster/aside.h"
#include "cluster/files.h"
#include "cluster/host_address.h"
#include "cluster/host_attempts.h"
#include "cluster/host_record.h"
#include "cluster/host_setup.h"
#include "cluster/local.h"
#include "cluster/versions.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/hosting/cluster/fake_kernel.h"

#define OWN 0x1f

static struct supervisor_status process;
static struct local_etcd_facts facts;
static struct cluster_files_facts files;
static bool quorum, current, has_left, held, loading;
static const char *state; /* of the member */
static char did[32];	  /* the last operation; "": none was begun */
static struct local_etcd_setup used;
static int result;			   /* of operations */
static uint64_t lost;			   /* as the leader is told */
static char reported[ETCD_RECORD_URL_MAX]; /* the address in this server's record */
static char reported_run[ETCD_RECORD_RUN_MAX];
static struct conf *conf;
static struct identity identity;
static struct etcd_members_record members;
static struct loop *loop;
static struct runtime rt;
static struct loop_timer *end;
static struct cluster_host *host;

/* ---- this server's etcd ---- */

static int operate(const char *what, local_etcd_done_fn *done, void *arg)
{
	snprintf(did, sizeof(did), "%s", what);
	done(result, "it has failed", arg);
	return 0;
}

int local_etcd_run(struct local_etcd *l UNUSED, const struct local_etcd_setup *setup,
	enum local_etcd_start start, usec_t timeout UNUSED, local_etcd_done_fn *done, void *arg,
	struct err *err UNUSED)
{
	static const char *const names[] = {[LOCAL_ETCD_FOUND] = "found",
		[LOCAL_ETCD_JOIN] = "join",
		[LOCAL_ETCD_DATA] = "start",
		[LOCAL_ETCD_RESTART] = "restart",
		[LOCAL_ETCD_FILES] = "files"};

	used = *setup;
	return operate(names[start], done, arg);
}

char *local_etcd_aside_name(void)
{
	return xstrdup("set aside");
}

int local_etcd_set_aside(struct local_etcd *l UNUSED, const char *name, local_etcd_done_fn *done,
	void *arg, struct err *err UNUSED)
{
	return operate(name, done, arg);
}

void local_etcd_wait(struct local_etcd *l UNUSED, void (*ready)(void *arg), void *arg)
{
	ready(arg);
}

void local_etcd_forget(struct local_etcd *l UNUSED)
{
}

bool local_etcd_busy(const struct local_etcd *l UNUSED)
{
	return false;
}

void local_etcd_facts(const struct local_etcd *l UNUSED, struct local_etcd_facts *ret)
{
	*ret = facts;
}

struct supervisor_client *local_etcd_supervisor(struct local_etcd *l UNUSED)
{
	return NULL;
}

void supervisor_look(struct supervisor_client *client UNUSED)
{
}

void supervisor_stop(struct supervisor_client *client UNUSED)
{
	snprintf(did, sizeof(did), "stop");
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client UNUSED)
{
	return &process;
}

void aside_sweep(struct worker *worker UNUSED, const char *etcd_dir UNUSED, usec_t named UNUSED)
{
}

/* ---- the polls of the voters ---- */

static struct etcd_seen seen[ETCD_MEMBERS_MAX]; /* in the order of `members` */
static etcd_health_fn *polled;			/* NULL: no round was requested */
static usec_t polled_at;
static unsigned refreshes;
static bool poll_lasts; /* the test ends it by setting `polled_at` */

const struct etcd_seen *etcd_health_members(const struct etcd_health *health UNUSED, size_t *ret_n)
{
	for (size_t i = 0; i < members.n; i++) {
		seen[i].listed.id = members.at[i].id;
		seen[i].listed.learner = members.at[i].learner;
	}
	*ret_n = members.n;
	return seen;
}

const struct etcd_seen *etcd_health_find(
	const struct etcd_health *health UNUSED, uint64_t id UNUSED)
{
	return &seen[members.n - 1];
}

struct etcd_health_request *etcd_health_request(struct etcd_health *health UNUSED,
	enum etcd_round kind UNUSED, etcd_health_fn *done, void *arg UNUSED)
{
	polled = done;
	return (void *)&polled;
}

usec_t etcd_health_polled_at(const struct etcd_health *health UNUSED)
{
	return polled_at;
}

void etcd_health_refresh(struct etcd_health *health UNUSED)
{
	refreshes++;
	if (!poll_lasts)
		polled_at = loop_now(loop);
}

void etcd_health_cancel(struct etcd_health_request *request UNUSED)
{
}

/* ---- the member ---- */

bool member_quorum(const struct member *m UNUSED)
{
	return quorum;
}

usec_t member_quorum_at(const struct member *m UNUSED)
{
	return text_eq(state, "starting") || text_eq(state, "failing") ? 0 : 1;
}

bool member_held(const struct member *m UNUSED)
{
	return held;
}

bool member_has_left(const struct member *m UNUSED)
{
	return has_left;
}

bool member_starting(const struct member *m UNUSED)
{
	return text_eq(state, "starting");
}

bool member_active(const struct member *m UNUSED)
{
	return text_eq(state, "active");
}

bool member_refused(const struct member *m UNUSED)
{
	return text_eq(state, "refused");
}

const char *member_removed(const struct member *m UNUSED)
{
	return has_left ? "it was deleted" : NULL;
}

struct replica *member_replica(struct member *m UNUSED)
{
	return NULL;
}

struct etcd_versions cluster_versions(
	const struct replica *replica UNUSED, const struct etcd_members_record *list UNUSED)
{
	return (struct etcd_versions){.oldest = "3.4.23", .newest = "3.5.16"};
}

bool replica_loading(const struct replica *replica UNUSED)
{
	return loading;
}

usec_t replica_age(const struct replica *replica UNUSED)
{
	return current ? 0 : USEC_PER_SEC;
}

void revoked_read(struct revoked_list *l UNUSED, const struct replica *replica UNUSED)
{
}

void revoked_done(struct revoked_list *l UNUSED)
{
}

bool member_announce(struct member *m UNUSED, const char *address UNUSED)
{
	return false;
}

struct address_probe *address_probe_new(const struct cluster_host_config *config UNUSED)
{
	return NULL;
}

void address_probe_free(struct address_probe *probe UNUSED)
{
}

void address_probe_ask(struct address_probe *probe UNUSED, const char *address UNUSED)
{
}

void address_probe_evidence(
	const struct address_probe *probe UNUSED, struct own_address_evidence *ret UNUSED)
{
}

struct host_record *host_record_new(const struct cluster_host_config *config UNUSED)
{
	return NULL;
}

void host_record_free(struct host_record *record UNUSED)
{
}

void host_record_update(struct host_record *record UNUSED, const struct host_record_view *view)
{
	lost = view->lost;
	if (!quorum)
		return;
	snprintf(reported, sizeof(reported), "%s", view->address);
	memcpy(reported_run, facts.run, sizeof(facts.run));
}

/* ---- a server ---- */

static void on_changed(void *arg UNUSED)
{
}

static void on_end(void *arg)
{
	loop_stop(arg);
}

static void pass(usec_t time)
{
	loop_timer_after(end, time);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
}

/* What is begun at the next look. */
static const char *look(void)
{
	did[0] = '\0';
	cluster_host_update(host, &members);
	return did;
}

static void list(uint64_t id, const char *name, const char *peer, bool learner, bool started)
{
	struct etcd_record_member *m = &members.at[members.n++];

	*m = (struct etcd_record_member){.id = id, .learner = learner};
	snprintf(m->host, sizeof(m->host), "%s", name);
	snprintf(m->peer, sizeof(m->peer), "%s", peer);
	snprintf(m->client, sizeof(m->client), "%s", started ? "https://10.0.0.9:13002" : "");
}

/* etcd runs here, as it should. */
static void run_etcd(void)
{
	static char setup[256], from[sizeof(((struct host_setup *)0)->from)];
	CLEANUP(freep) char *text = local_etcd_setup_text(conf, identity.bundle, "10.0.0.1");

	snprintf(setup, sizeof(setup), "%s", text);
	process.state = SUPERVISOR_RUNNING;
	process.running = "3.4.23";
	process.setup = facts.setup = setup;
	facts.id = OWN;
	facts.data = true;
	snprintf(facts.run, sizeof(facts.run), "12-34");
	/* the files are written once, and are right then */
	if (text_eq(look(), "files"))
		snprintf(from, sizeof(from), "%s", used.from);
	files.from = from;
	files.made = clock_wall();
}

/* As at the start of an agent. */
static void start_address(void)
{
	own_address_free(rt.own);
	rt.own = own_address_new();
	own_address_begin(&rt, false);
}

static void set_up(void)
{
	static char nothing[] = "";
	const struct cluster_host_config config = {.rt = &rt, .changed = on_changed};

	test_clock_leaps = true;
	process = (struct supervisor_status){.state = SUPERVISOR_STOPPED,
		.why = "",
		.running = "",
		.installed = "3.4.23",
		.setup = ""};
	files = (struct cluster_files_facts){.owner = nothing, .from = nothing, .setup = nothing};
	facts = (struct local_etcd_facts){.files = &files, .setup = "", .process = &process};
	quorum = current = true;
	has_left = held = loading = poll_lasts = false;
	polled_at = 0;
	refreshes = 0;
	memset(seen, 0, sizeof(seen));
	polled = NULL;
	fake_kernel_reset("10.0.0.1");
	state = "active";
	result = 0;
	conf = conf_new();
	free(conf->paths.state_dir);
	conf->paths.state_dir = test_folder_new();
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	members = (struct etcd_members_record){.cluster_id = 0xc1};
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	end = loop_timer_new(loop, "test", on_end, loop);
	rt = (struct runtime){.loop = loop, .conf = conf, .identity = &identity};
	start_address();
	host = cluster_host_new(&config);
	list(0x2f, "mgt2", "https://10.0.0.2:13003", false, true);
}

static void tear_down(void)
{
	cluster_host_free(host);
	loop_timer_free(end);
	loop_free(loop);
	own_address_free(rt.own);
	test_folder_remove(TAKE(conf->paths.state_dir));
	conf_free(conf);
	bundle_free(identity.bundle);
}

/* ---- tests ---- */

START_TEST(a_server_joins_etcd_when_the_leader_has_listed_it)
{
	ck_assert_str_eq(look(), "");
	list(OWN, "", "https://10.0.0.1:13003", true, false);
	current = false; /* the list may be of last year */
	ck_assert_str_eq(look(), "");
	current = true;
	process.state = SUPERVISOR_UNKNOWN;
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_STOPPED;
	ck_assert_str_eq(look(), "join");
	ck_assert(used.id == OWN && used.cluster_id == 0xc1);
	ck_assert_uint_eq(used.n_others, 1);
	facts.data = true; /* of a former membership */
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

/* Two processes with one id could vote twice. */
START_TEST(a_copy_of_a_running_server_starts_no_etcd)
{
	list(OWN, "mgt1", "https://10.0.0.7:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	conf->member.address = _i ? xstrdup("10.0.0.1") : NULL;
	state = "failing";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	state = "starting";
	pass(2 * HOME_TIMEOUT);
	ck_assert_str_eq(look(), "");
	state = "registering";
	quorum = current = true;
	ck_assert_str_eq(look(), "");
	state = "refused";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_RUNNING;
	ck_assert_str_eq(look(), "stop");
	process.state = SUPERVISOR_STOPPED;
	/* the other one is gone: this is the same server at a new address */
	state = "active";
	quorum = current = true;
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_copy_with_a_new_name_archives_the_data_of_the_original)
{
	facts.id = members.at[0].id;
	facts.data = true;
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(a_server_that_was_removed_gives_up_its_etcd)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	ck_assert_str_eq(look(), "");
	members.n--;
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "set aside");
	/* one that was deleted from the collective can't read the list */
	members.n++;
	quorum = current = false;
	has_left = true;
	/* and may have the only voter until the leader has removed it */
	ck_assert_str_eq(look(), "");
	process.state = SUPERVISOR_REMOVED;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(a_deletion_that_was_an_error_does_not_shorten_the_wait_after_the_next)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	has_left = true;
	ck_assert_str_eq(look(), "");
	has_left = false;
	ck_assert_str_eq(look(), "");
	pass(90 * USEC_PER_SEC);
	has_left = true;
	ck_assert_str_eq(look(), "");
	pass(61 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(the_leader_is_told_which_data_are_lost)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	ck_assert_str_eq(look(), "");
	ck_assert(lost == OWN);
	facts.data = true;
	ck_assert_str_eq(look(), "start");
	ck_assert(lost == 0);
	process.state = SUPERVISOR_FAILED;
	process.damaged = true;
	look();
	ck_assert(lost == OWN);
	/* etcd knows of its removal before the list does */
	process.damaged = false;
	process.state = SUPERVISOR_REMOVED;
	ck_assert_str_eq(look(), "");
	ck_assert(lost == OWN);
}
END_TEST

/* This server's voter has data and does not answer, and two others work. */
static void list_three_voters(void)
{
	list(0x3f, "mgt3", "https://10.0.0.3:13003", false, true);
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	seen[0].verdict.state = seen[1].verdict.state = SERVER_WORKS;
	seen[2].verdict.state = SERVER_DOWN;
	facts.id = OWN;
	facts.data = true;
	files.setup = (char *)"10.0.0.1 13002 13003";
}

START_TEST(a_voter_starts_after_a_running_majority_was_compared)
{
	list_three_voters();
	state = "failing"; /* its first request went to this server's etcd, or found a lower term */
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(29 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_starting(host));
	state = "registering";
	quorum = true;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_starts_when_a_new_poll_finds_no_majority_without_it)
{
	list_three_voters();
	seen[0].verdict.state = SERVER_NO_LEADER;
	seen[1].verdict.state = SERVER_DOWN;
	state = "starting";
	quorum = current = false;
	poll_lasts = true;
	polled_at = loop_now(loop);
	pass(USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	ck_assert_str_eq(look(), "");
	ck_assert_uint_eq(refreshes, 1);
	polled_at = loop_now(loop);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_starts_at_last_if_its_member_cannot_read)
{
	list_three_voters();
	state = "failing";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(30 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_voter_waits_briefly_for_the_list_in_the_cache)
{
	list_three_voters();
	members.n = 0;
	loading = true;
	state = "starting";
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	pass(2 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(a_member_on_hold_archives_a_voter_only_if_the_others_work)
{
	list_three_voters();
	held = true;
	quorum = current = false;
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_archiving(host));
	seen[1].verdict.state = _i ? SERVER_WORKS : SERVER_DOWN;
	TAKE(polled)("", host);
	seen[1].verdict.state = SERVER_WORKS; /* later polls change nothing */
	ck_assert_str_eq(look(), _i ? "set aside" : "start");
	ck_assert_int_eq(cluster_host_is_archiving(host), _i);
	facts.data = false;
	ck_assert(!cluster_host_is_archiving(host));
}
END_TEST

START_TEST(a_member_on_hold_waits_until_its_voter_has_caught_up_or_is_behind)
{
	list_three_voters();
	run_etcd();
	held = true;
	quorum = current = false;
	seen[2].verdict.state = SERVER_WORKS;
	look();
	TAKE(polled)("", host);
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_is_archiving(host));
	if (_i)
		seen[2].verdict.state = SERVER_BEHIND;
	else
		seen[2].verdict.current_at = loop_now(loop);
	TAKE(polled)("", host);
	ck_assert_str_eq(look(), _i ? "set aside" : "");
	ck_assert_int_eq(cluster_host_is_archiving(host), _i);
}
END_TEST

START_TEST(a_voter_that_hangs_is_restarted_and_then_replaced)
{
	conf->etcd.replace_after = 600 * USEC_PER_SEC;
	list_three_voters();
	run_etcd();
	pass(299 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	pass(USEC_PER_SEC);
	process.since = 1;
	ck_assert_str_eq(look(), "restart");
	process.since = loop_now(loop);
	ck_assert_str_eq(look(), "");
	ck_assert(lost == 0);
	pass(300 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "set aside");
	ck_assert(lost == OWN);
}
END_TEST

START_TEST(a_running_etcd_is_restarted_when_it_is_its_turn)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	snprintf(members.restart, sizeof(members.restart), "mgt1");
	snprintf(members.run, sizeof(members.run), "11-11"); /* it was restarted since */
	ck_assert_str_eq(look(), "");
	snprintf(members.run, sizeof(members.run), "12-34");
	current = false;
	ck_assert_str_eq(look(), "");
	current = true;
	ck_assert_str_eq(look(), "restart");
}
END_TEST

/* Nobody can choose it then, and it may be the cause. */
START_TEST(without_quorum_other_settings_take_effect_at_once)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	run_etcd();
	facts.setup = "10.0.0.1 14002 14003";
	pass(60 * USEC_PER_SEC);
	ck_assert_str_eq(look(), ""); /* the leader decides */
	quorum = current = false;
	pass(5 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "");
	pass(10 * USEC_PER_SEC);
	ck_assert_str_eq(look(), "start");
}
END_TEST

START_TEST(what_has_failed_is_tried_again_after_a_pause)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	result = -ENOSPC;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "it has failed");
	ck_assert_str_eq(look(), "");
	/* anything else is done at once */
	members.n--;
	ck_assert_str_eq(look(), "set aside");
	members.n++;
	pass(6 * USEC_PER_SEC);
	result = 0;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "");
}
END_TEST

START_TEST(etcd_is_not_started_at_an_address_that_is_missing)
{
	list(OWN, "mgt1", "https://10.0.0.3:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	ck_assert_str_eq(look(), "");
	ck_assert(cluster_host_address(host)->moved);
	ck_assert_str_eq(cluster_host_address(host)->text, "10.0.0.3");
	ck_assert_str_eq(cluster_host_address(host)->next, "10.0.0.1");
	pass(HOME_TIMEOUT);
	ck_assert_str_eq(look(), "start");
	ck_assert(cluster_host_address(host)->moved);
	ck_assert_str_eq(used.address, "10.0.0.1");
}
END_TEST

START_TEST(an_etcd_that_waits_for_others_is_no_trouble)
{
	list(OWN, "mgt1", "https://10.0.0.1:13003", false, true);
	facts.id = OWN;
	facts.data = true;
	result = -ETIMEDOUT;
	ck_assert_str_eq(look(), "start");
	ck_assert_str_eq(cluster_host_trouble(host), "");
}
END_TEST

START_TEST(data_of_a_former_collective_are_set_aside)
{
	static char owner[] = "other-1";

	list(OWN, "", "https://10.0.0.1:13003", true, false);
	facts.data = true;
	files.owner = owner;
	ck_assert_str_eq(look(), "set aside");
}
END_TEST

START_TEST(the_data_of_a_new_member_are_an_attempt_until_it_has_run_for_a_while)
{
	list(OWN, "", "https://10.0.0.1:13003", true, false);
	ck_assert_str_eq(look(), "join");
	ck_assert(used.trial);
	ck_assert_str_eq(used.versions.oldest, "3.4.23");
	members.n--;
	list(OWN, "mgt1", "https://10.0.0.1:13003", true, true);
	files.trial = true;
	process.since = loop_now(loop);
	run_etcd();
	ck_assert(used.trial);
	if (_i) {
		pass(ATTEMPTS_PROVEN);
		ck_assert_str_eq(look(), "files");
		ck_assert(!used.trial);
		files.trial = false;
	}
	members.n--;
	ck_assert_str_eq(look(), _i ? "set aside" : "set aside" ASIDE_ATTEMPT);
}
END_TEST

/* ---- a change of the address, second by second, beside a model of etcd and of the leader ---- */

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
	Suite *s = suite_create("cluster/host");
	TCase *t = tcase_create("host");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_server_joins_etcd_when_the_leader_has_listed_it);
	tcase_add_loop_test(t, a_copy_of_a_running_server_starts_no_etcd, 0, 2);
	tcase_add_test(t, a_copy_with_a_new_name_archives_the_data_of_the_original);
	tcase_add_test(t, a_server_that_was_removed_gives_up_its_etcd);
	tcase_add_test(t, a_deletion_that_was_an_error_does_not_shorten_the_wait_after_the_next);
	tcase_add_test(t, the_leader_is_told_which_data_are_lost);
	tcase_add_test(t, a_voter_starts_after_a_running_majority_was_compared);
	tcase_add_test(t, a_voter_starts_when_a_new_poll_finds_no_majority_without_it);
	tcase_add_test(t, a_voter_starts_at_last_if_its_member_cannot_read);
	tcase_add_test(t, a_voter_waits_briefly_for_the_list_in_the_cache);
	tcase_add_loop_test(t, a_member_on_hold_archives_a_voter_only_if_the_others_work, 0, 2);
	tcase_add_loop_test(
		t, a_member_on_hold_waits_until_its_voter_has_caught_up_or_is_behind, 0, 2);
	tcase_add_test(t, a_voter_that_hangs_is_restarted_and_then_replaced);
	tcase_add_test(t, a_running_etcd_is_restarted_when_it_is_its_turn);
	tcase_add_test(t, without_quorum_other_settings_take_effect_at_once);
	tcase_add_test(t, what_has_failed_is_tried_again_after_a_pause);
	tcase_add_test(t, etcd_is_not_started_at_an_address_that_is_missing);
	tcase_add_test(t, an_etcd_that_waits_for_others_is_no_trouble);
	tcase_add_test(t, data_of_a_former_collective_are_set_aside);
	tcase_add_loop_test(
		t, the_data_of_a_new_member_are_an_attempt_until_it_has_run_for_a_while, 0, 2);
	tcase_add_loop_test(t, a_change_of_the_address_comes_to_rest_wherever_it_is_interrupted, 0,
		ARRAY_SIZE(moves) * ARRAY_SIZE(crashes));
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
