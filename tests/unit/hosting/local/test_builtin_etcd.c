/* The owner of this server's etcd, in virtual time. The work of its fakes ends when the test says so. */
#include "config.h"
#include "local/builtin_etcd.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/loop.h"
#include "local/env.h"
#include "member/member.h"
#include "rescue/rescue.h"
#include "tests/lib/etcd_fake.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"

static struct world {
	struct conf conf;
	struct bundle bundle;
	struct identity identity;
	struct runtime rt;
	struct peers *peers;
	struct cluster *cluster;
	struct builtin_etcd *etcd;
	struct caller {
		unsigned answers;
		int rc;
	} a, b, c;
	char did[200]; /* what was asked of the fakes */
	struct pending {
		own_etcd_done_fn *done;
		void *arg;
	} operation, opening;
	bool is_private, planned, offline, quorum,
		busy; /* busy: with an operation, also a forgotten one */
	void (*ready)(void *arg);
	void *ready_arg;
	struct rescue_config rescue; /* done is NULL if there is none */
	int restart_rc;
} w;

static void note(const char *what)
{
	size_t len = strlen(w.did);

	snprintf(w.did + len, sizeof(w.did) - len, "%s%s", len ? " " : "", what);
}

/* ---- the process ---- */

int local_etcd_new(struct local_etcd **ret, const struct local_etcd_config *config UNUSED,
	struct err *err UNUSED)
{
	*ret = (struct local_etcd *)&w;
	return 0;
}

void local_etcd_free(struct local_etcd *l UNUSED)
{
}

static int operate(const char *what, local_etcd_done_fn *done, void *arg)
{
	ck_assert(!w.busy);
	note(what);
	w.busy = true;
	w.operation = (struct pending){done, arg};
	return 0;
}

int local_etcd_run(struct local_etcd *l UNUSED, const struct local_etcd_setup *setup UNUSED,
	enum local_etcd_start start UNUSED, usec_t timeout UNUSED, local_etcd_done_fn *done,
	void *arg, struct err *err UNUSED)
{
	return operate("start", done, arg);
}

int local_etcd_set_aside(struct local_etcd *l UNUSED, const char *name UNUSED,
	local_etcd_done_fn *done, void *arg, struct err *err UNUSED)
{
	return operate("archive", done, arg);
}

void local_etcd_wait(struct local_etcd *l UNUSED, void (*ready)(void *arg), void *arg)
{
	w.ready = ready;
	w.ready_arg = arg;
}

void local_etcd_forget(struct local_etcd *l UNUSED)
{
	w.operation.done = NULL;
	w.ready = NULL;
}

void local_etcd_facts(const struct local_etcd *l UNUSED, struct local_etcd_facts *ret)
{
	*ret = (struct local_etcd_facts){.data = false};
}

char *local_etcd_url_address(const char *url UNUSED)
{
	return xstrdup("10.0.0.1");
}

const char *local_etcd_private_address(const struct conf *conf UNUSED)
{
	return "127.0.0.1";
}

struct supervisor_client *local_etcd_supervisor(struct local_etcd *l UNUSED)
{
	return NULL;
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client UNUSED)
{
	static const struct supervisor_status status;

	return &status;
}

void supervisor_stop(struct supervisor_client *client UNUSED)
{
	note("stop");
}

char *cluster_files_owner(const struct bundle *bundle UNUSED)
{
	return xstrdup("owner");
}

/* ---- the cluster, the rescue and the member ---- */

struct cluster *cluster_new(const struct cluster_config *config UNUSED)
{
	ck_assert(!w.cluster && !w.rescue.done);
	return xcalloc(1, 1);
}

void cluster_free(struct cluster *cluster)
{
	if (cluster) {
		w.opening.done = NULL;
		local_etcd_forget(NULL);
	}
	free(cluster);
}

void cluster_changed(struct cluster *cluster UNUSED)
{
}

int cluster_open(struct cluster *cluster UNUSED, const char *address, cluster_done_fn *done,
	void *arg, struct err *err UNUSED)
{
	ck_assert(!w.opening.done);
	if (!w.is_private)
		return 0;
	note(address);
	w.is_private = false;
	w.opening = (struct pending){done, arg};
	return 1;
}

void cluster_end_opening(struct cluster *cluster UNUSED)
{
	w.opening.done = NULL;
}

const char *cluster_address(const struct cluster *cluster UNUSED)
{
	return "10.0.0.1";
}

struct rescue *rescue_new(const struct rescue_config *config)
{
	ck_assert(!w.cluster && !w.rescue.done);
	note(config->file ? config->file : "rescue");
	w.rescue = *config;
	return xcalloc(1, 1);
}

void rescue_free(struct rescue *rescue)
{
	if (rescue)
		w.rescue.done = NULL;
	free(rescue);
}

void cluster_state(const struct cluster *cluster UNUSED, struct peers_state *ret UNUSED)
{
}

const struct etcd_members_record *cluster_members(const struct cluster *cluster UNUSED)
{
	return NULL;
}

unsigned cluster_files_epoch(const char *owner UNUSED, const struct bundle *bundle UNUSED)
{
	return 0;
}

const char *rescue_step(const struct rescue *rescue UNUSED)
{
	return "";
}

bool rescue_is_planned(const struct conf *conf UNUSED, const struct bundle *bundle UNUSED)
{
	return w.planned;
}

struct home_choice own_address_preview(const struct runtime *rt UNUSED)
{
	return (struct home_choice){.next = "10.0.0.1", .online = !w.offline};
}

char *own_address_missing(const struct own_address *own UNUSED)
{
	return NULL;
}

bool member_has_left(const struct member *member UNUSED)
{
	return false;
}

struct etcd *member_etcd(struct member *member UNUSED)
{
	return NULL;
}

bool member_quorum(const struct member *member UNUSED)
{
	return w.quorum;
}

static int restart(enum member_restart how UNUSED, struct err *err, void *arg UNUSED)
{
	note("restart");
	builtin_etcd_detach(w.etcd);
	w.planned = false;
	return w.restart_rc ? err_set(err, w.restart_rc, "no") : builtin_etcd_attach(w.etcd, err);
}

/* ---- steps ---- */

static void set_up(void)
{
	static const struct local_env env = {
		.rt = &w.rt, .peers = &w.peers, .cluster = &w.cluster, .restart = restart};
	static char url[] = "https://10.0.0.1:13002", dir[] = "/nonexistent",
		    address[] = "10.0.0.1";
	static char *endpoints[] = {url};

	w = (struct world){.conf.paths.etcd_dir = dir,
		.bundle = {.endpoints = endpoints, .endpoint_count = 1},
		.identity.bundle = &w.bundle,
		.rt = {.conf = &w.conf, .identity = &w.identity, .address = address}};
	test_clock_leaps = true;
	ck_assert_int_eq(loop_new(&w.rt.loop, NULL), 0);
	w.etcd = builtin_etcd_new(&env);
}

static void tear_down(void)
{
	builtin_etcd_free(w.etcd);
	ck_assert(!w.cluster && !w.rescue.done && !w.ready && !w.operation.done);
	loop_free(w.rt.loop);
}

static void on_done(int rc, const char *why, void *arg)
{
	struct caller *caller = arg;

	ck_assert_uint_eq(caller->answers++, 0);
	ck_assert(rc == 0 || *why);
	caller->rc = rc;
}

static void run(void)
{
	fake_run_for(w.rt.loop, USEC_PER_MSEC);
	if (w.ready && !w.busy)
		TAKE(w.ready)(w.ready_arg);
}

static void end(struct pending *pending, int rc)
{
	w.busy = false;
	if (pending->done)
		TAKE(pending->done)(rc, rc ? "it has failed" : "", pending->arg);
	run();
}

static void attach(bool builtin)
{
	w.bundle.own_etcd = builtin;
	ck_assert_int_eq(builtin_etcd_attach(w.etcd, NULL), 0);
}

static int rescue(const char *file, struct caller *caller)
{
	return builtin_etcd_rescue(w.etcd, file, "root", 0, on_done, caller, NULL);
}

#define STATE(name)  ck_assert_str_eq(sm_name(builtin_etcd_state(w.etcd)), name)
#define WAITS(c)     ck_assert_uint_eq((c).answers, 0)
#define GOT(c, code) ck_assert_msg((c).answers == 1 && (c).rc == (code), "got %d", (c).rc)

/* ---- tests ---- */

START_TEST(a_founding_starts_etcd_and_the_member_takes_over)
{
	builtin_etcd_start(w.etcd, &w.bundle, on_done, &w.a);
	run();
	builtin_etcd_detach(w.etcd); /* of a server that is no member */
	STATE("starting");
	WAITS(w.a);
	end(&w.operation, 0);
	GOT(w.a, 0);
	attach(true);
	STATE("running");
	ck_assert(w.cluster);
}
END_TEST

START_TEST(joiners_wait_for_the_one_opening)
{
	attach(true);
	w.is_private = true;
	builtin_etcd_open(w.etcd, "a", on_done, &w.a);
	builtin_etcd_open(w.etcd, "b", on_done, &w.b);
	builtin_etcd_open(w.etcd, "c", on_done, &w.c);
	run();
	builtin_etcd_cancel(w.etcd, &w.b);
	GOT(w.b, -ECANCELED);
	if (_i)
		builtin_etcd_cancel(w.etcd, &w.a);
	run();
	STATE("opening");
	WAITS(w.c);
	ck_assert_int_eq(rescue(NULL, &w.b), -EBUSY);
	end(&w.opening, 0);
	GOT(w.a, _i ? -ECANCELED : 0);
	GOT(w.c, 0);
	ck_assert_str_eq(w.did, "a");
}
END_TEST

START_TEST(an_etcd_that_is_given_up_completes_the_opening)
{
	attach(true);
	w.is_private = true;
	builtin_etcd_open(w.etcd, "a", on_done, &w.a);
	builtin_etcd_open(w.etcd, "b", on_done, &w.b);
	run();
	builtin_etcd_give_up(w.etcd);
	run();
	GOT(w.a, -ESTALE);
	GOT(w.b, -EBUSY);
	ck_assert_str_eq(w.did, "a stop");
	ck_assert(!w.cluster);
	builtin_etcd_go_on(w.etcd);
	builtin_etcd_open(w.etcd, "c", on_done, &w.c);
	run();
	GOT(w.c, 0);
}
END_TEST

START_TEST(the_etcd_of_the_collective_is_neither_discarded_nor_started_anew)
{
	attach(true);
	builtin_etcd_discard(w.etcd, on_done, &w.a);
	builtin_etcd_start(w.etcd, &w.bundle, on_done, &w.b);
	run();
	GOT(w.a, -EBUSY);
	GOT(w.b, -EBUSY);
	ck_assert_str_eq(w.did, "");
}
END_TEST

START_TEST(a_cancelled_discard_does_not_begin_later)
{
	attach(false);
	w.busy = true;
	builtin_etcd_discard(w.etcd, on_done, &w.a);
	run();
	builtin_etcd_cancel(w.etcd, &w.a);
	GOT(w.a, -ECANCELED);
	builtin_etcd_detach(w.etcd);
	attach(true);
	end(&w.operation, 0);
	ck_assert_str_eq(w.did, "");
}
END_TEST

START_TEST(a_start_waits_for_a_discard_and_does_not_get_its_result)
{
	attach(false);
	builtin_etcd_discard(w.etcd, on_done, &w.a);
	builtin_etcd_start(w.etcd, &w.bundle, on_done, &w.b);
	run();
	if (_i)
		builtin_etcd_cancel(w.etcd, &w.a);
	run();
	ck_assert_str_eq(w.did, "archive");
	end(&w.operation, 0);
	GOT(w.a, _i ? -ECANCELED : 0);
	WAITS(w.b);
	end(&w.operation, -EIO);
	GOT(w.b, -EIO);
	ck_assert_str_eq(w.did, "archive start");
	STATE("migrating");
}
END_TEST

START_TEST(a_rescue_restarts_the_member_and_completes_then)
{
	attach(true);
	w.restart_rc = _i ? -EIO : 0;
	ck_assert_int_eq(rescue(NULL, &w.a), 0);
	ck_assert_int_eq(rescue(NULL, &w.b), -EBUSY);
	builtin_etcd_open(w.etcd, "c", on_done, &w.c);
	run();
	GOT(w.c, -EBUSY);
	w.rescue.done(0, "", w.rescue.arg);
	GOT(w.a, _i ? -ERESTART : 0);
	WAITS(w.b);
	STATE(_i ? "idle" : "running");
	ck_assert_str_eq(w.did, "rescue restart");
}
END_TEST

START_TEST(an_obstacle_of_a_rescue_is_no_cancellation)
{
	attach(true);
	ck_assert_int_eq(rescue(NULL, &w.a), 0);
	w.rescue.done(-ECANCELED, "the others are back", w.rescue.arg);
	GOT(w.a, -EALREADY);
	STATE("running");
}
END_TEST

START_TEST(a_rescue_that_waits_goes_on_if_another_snapshot_fails)
{
	attach(true);
	ck_assert_int_eq(rescue("one", &w.a), 0);
	w.planned = true;
	w.rescue.waits("a port is in use", w.rescue.arg);
	GOT(w.a, -EINPROGRESS);
	ck_assert_int_eq(rescue(NULL, &w.b), -EINPROGRESS);
	ck_assert_int_eq(rescue("two", &w.b), 0);
	w.rescue.done(-EBADMSG, "it is damaged", w.rescue.arg);
	GOT(w.b, -EBADMSG);
	STATE("rescuing");
	ck_assert_str_eq(w.did, "one two rescue");
}
END_TEST

START_TEST(the_rescue_of_another_server_stops_this_etcd)
{
	attach(true);
	ck_assert_int_eq(rescue(NULL, &w.a), 0);
	builtin_etcd_end_rescue(w.etcd);
	GOT(w.a, -ESTALE);
	STATE("given up");
	ck_assert_str_eq(w.did, "rescue stop");
	ck_assert_int_eq(rescue(NULL, &w.b), -EBUSY);
}
END_TEST

/* The lost servers may be back, and this one's network may start after its agent. */
START_TEST(an_interrupted_rescue_waits_for_the_network_and_the_others)
{
	w.planned = w.offline = true;
	attach(true);
	fake_run_for(w.rt.loop, 299 * USEC_PER_SEC);
	ck_assert(!w.rescue.may_begin(w.rescue.arg));
	w.offline = _i;
	ck_assert(!w.rescue.may_begin(w.rescue.arg));
	fake_run_for(w.rt.loop, 14 * USEC_PER_SEC);
	ck_assert(w.rescue.may_begin(w.rescue.arg) == w.offline);
	fake_run_for(w.rt.loop, USEC_PER_SEC);
	ck_assert(w.rescue.may_begin(w.rescue.arg));
}
END_TEST

enum { START, OPEN, DISCARD, RESCUE, KINDS };
enum { CANCEL, DETACH, FREE, ENDS };

/* Each kind of request, ended in each way: while it is queued, waits for the process, and is under way. */
START_TEST(every_request_completes_exactly_once)
{
	int kind = _i % KINDS, how = _i / KINDS % ENDS, phase = _i / KINDS / ENDS;

	attach(kind == OPEN || kind == RESCUE);
	w.is_private = true;
	w.busy = phase == 1;
	if (kind == START)
		builtin_etcd_start(w.etcd, &w.bundle, on_done, &w.a);
	else if (kind == OPEN)
		builtin_etcd_open(w.etcd, "a", on_done, &w.a);
	else if (kind == DISCARD)
		builtin_etcd_discard(w.etcd, on_done, &w.a);
	else
		ck_assert_int_eq(rescue(NULL, &w.a), 0);
	if (phase)
		run();
	WAITS(w.a);
	if (how == CANCEL)
		builtin_etcd_cancel(w.etcd, &w.a);
	else if (how == DETACH)
		builtin_etcd_detach(w.etcd);
	else
		builtin_etcd_free(TAKE(w.etcd));
	GOT(w.a, how == CANCEL ? -ECANCELED : -ESHUTDOWN);
	ck_assert(!w.ready && !w.operation.done);
	ck_assert((w.rescue.done != NULL) == (kind == RESCUE && how == CANCEL));
	w.did[0] = '\0';
	end(&w.operation, 0);
	end(&w.opening, 0);
	ck_assert_str_eq(w.did, "");
	if (w.rescue.done)
		w.rescue.done(0, "", w.rescue.arg);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("local/builtin_etcd");
	TCase *t = tcase_create("requests");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_founding_starts_etcd_and_the_member_takes_over);
	tcase_add_loop_test(t, joiners_wait_for_the_one_opening, 0, 2);
	tcase_add_test(t, an_etcd_that_is_given_up_completes_the_opening);
	tcase_add_test(t, the_etcd_of_the_collective_is_neither_discarded_nor_started_anew);
	tcase_add_test(t, a_cancelled_discard_does_not_begin_later);
	tcase_add_loop_test(t, a_start_waits_for_a_discard_and_does_not_get_its_result, 0, 2);
	tcase_add_loop_test(t, a_rescue_restarts_the_member_and_completes_then, 0, 2);
	tcase_add_test(t, an_obstacle_of_a_rescue_is_no_cancellation);
	tcase_add_test(t, a_rescue_that_waits_goes_on_if_another_snapshot_fails);
	tcase_add_test(t, the_rescue_of_another_server_stops_this_etcd);
	tcase_add_loop_test(t, an_interrupted_rescue_waits_for_the_network_and_the_others, 0, 2);
	tcase_add_loop_test(t, every_request_completes_exactly_once, 0, KINDS * ENDS * 3);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
