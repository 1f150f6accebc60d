#include "config.h"
#include "cluster/host.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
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
#include "identity/address.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

#define OWN 0x1f

static struct supervisor_status process;
static struct local_etcd_facts facts;
static struct cluster_files_facts files;
static bool quorum, current, has_left;
static const char *state; /* of the member */
static char did[32];	  /* the last operation; "": none was begun */
static struct local_etcd_setup used;
static int result;    /* of operations */
static uint64_t lost; /* as the leader is told */
static struct conf *conf;
static struct identity identity;
static struct etcd_members_record members;
static struct loop *loop;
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

int local_etcd_set_aside_as(struct local_etcd *l UNUSED, const char *name, local_etcd_done_fn *done,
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

void aside_sweep(struct worker *worker UNUSED, const char *etcd_dir UNUSED)
{
}

/* ---- the member ---- */

bool member_quorum(const struct member *m UNUSED)
{
	return quorum;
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

void address_list_init(struct address_list *list, const char *configured UNUSED,
	const char *const *endpoints UNUSED, size_t n_endpoints UNUSED)
{
	*list = (struct address_list){.n = 1, .at = {xstrdup("10.0.0.1")}};
}

void address_list_done(struct address_list *list)
{
	free(list->at[0]);
}

struct host_record *host_record_new(const struct host_record_config *config UNUSED)
{
	return NULL;
}

void host_record_free(struct host_record *record UNUSED)
{
}

void host_record_update(struct host_record *record UNUSED, const struct host_record_view *view)
{
	lost = view->lost;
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

static void set_up(void)
{
	static char nothing[] = "";
	struct cluster_host_config config = {.changed = on_changed, .identity = &identity};

	test_clock_leaps = true;
	process = (struct supervisor_status){.state = SUPERVISOR_STOPPED,
		.why = "",
		.running = "",
		.installed = "3.4.23",
		.setup = ""};
	files = (struct cluster_files_facts){.owner = nothing, .from = nothing, .setup = nothing};
	facts = (struct local_etcd_facts){.files = &files, .setup = "", .process = &process};
	quorum = current = true;
	has_left = false;
	state = "active";
	result = 0;
	conf = conf_new();
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	members = (struct etcd_members_record){.cluster_id = 0xc1};
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	end = loop_timer_new(loop, "test", on_end, loop);
	config.loop = loop;
	config.conf = conf;
	host = cluster_host_new(&config);
	list(0x2f, "mgt2", "https://10.0.0.2:13003", false, true);
}

static void tear_down(void)
{
	cluster_host_free(host);
	loop_timer_free(end);
	loop_free(loop);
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
	pass(2 * HOST_ADDRESS_PATIENCE);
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
	facts.setup = "127.0.0.1 13002 13003";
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
	ck_assert(cluster_host_has_moved(host));
	ck_assert_str_eq(cluster_host_address(host), "10.0.0.3");
	ck_assert_str_eq(cluster_host_next_address(host), "10.0.0.1");
	pass(HOST_ADDRESS_PATIENCE);
	ck_assert_str_eq(look(), "start");
	ck_assert(cluster_host_has_moved(host));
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
	tcase_add_test(t, a_running_etcd_is_restarted_when_it_is_its_turn);
	tcase_add_test(t, without_quorum_other_settings_take_effect_at_once);
	tcase_add_test(t, what_has_failed_is_tried_again_after_a_pause);
	tcase_add_test(t, etcd_is_not_started_at_an_address_that_is_missing);
	tcase_add_test(t, an_etcd_that_waits_for_others_is_no_trouble);
	tcase_add_test(t, data_of_a_former_collective_are_set_aside);
	tcase_add_loop_test(
		t, the_data_of_a_new_member_are_an_attempt_until_it_has_run_for_a_while, 0, 2);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
