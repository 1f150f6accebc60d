#include "config.h"
#include "peers/peers.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "channel/subject.h"
#include "io/net.h"
#include "io/worker.h"
#include "tests/lib/fixture.h"
#include "tests/lib/names.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/hosting/peers/peers_world.h"

#define MINUTE (60 * USEC_PER_SEC)

static bool mgt1_has_taken_one(void)
{
	return nodes[MGT1].taken > 0;
}

static bool both_others_have_taken_one(void)
{
	return nodes[MGT1].taken && nodes[MGT3].taken;
}

static void begin_all(void)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		peers_begin(i);
}

static void nobody_takes_more(void)
{
	int before = 0, after = 0;

	for (unsigned i = 0; i < MEMBERS; i++)
		before += nodes[i].taken;
	run_for(5 * MINUTE);
	for (unsigned i = 0; i < MEMBERS; i++)
		after += nodes[i].taken;
	ck_assert_int_eq(before, after);
}

static void add_place(struct bundle *bundle, const char *address, int port)
{
	bundle->members =
		xrealloc(bundle->members, bundle->member_count + 1, sizeof(*bundle->members));
	bundle->members[bundle->member_count++] = xasprintf("%s:%d", address, port);
}

/* ---- bundles ---- */

START_TEST(a_member_without_etcd_gets_the_later_bundle)
{
	bundle_add_endpoint(nodes[MGT2].identity.bundle, "http://192.0.2.2:2379");
	nodes[MGT2].revision = 70;
	nodes[MGT3].revision = 60;
	begin_all();
	for (unsigned i = 0; i < MEMBERS; i++)
		peers_search(nodes[i].peers, true);
	run_until(both_others_have_taken_one);
	nobody_takes_more();
	for (unsigned i = 0; i < MEMBERS; i++)
		ck_assert_uint_eq(nodes[i].identity.bundle->endpoint_count, 2);
	ck_assert_int_eq(nodes[MGT2].taken, 0);
}
END_TEST

/* A member that has just joined knows it all, although etcd has not answered yet. */
START_TEST(who_may_still_reach_etcd_takes_no_bundle)
{
	bundle_add_endpoint(nodes[MGT2].identity.bundle, "http://192.0.2.2:2379");
	nodes[MGT2].revision = 70;
	peers_begin(MGT2);
	peers_begin(MGT1);
	run_for(MINUTE);
	peers_search(nodes[MGT1].peers, true);
	run_for(4 * USEC_PER_SEC);
	ck_assert_int_eq(nodes[MGT1].taken, 0);
	run_until(mgt1_has_taken_one);
}
END_TEST

START_TEST(equal_bundles_stay)
{
	nodes[MGT2].revision = 70;
	begin_all();
	for (unsigned i = 0; i < MEMBERS; i++)
		peers_search(nodes[i].peers, true);
	nobody_takes_more();
	ck_assert_int_eq(nodes[MGT1].taken, 0);
	ck_assert_str_eq(nodes[MGT1].deleted, "");
}
END_TEST

/* As after a new installation with the four files. */
START_TEST(a_server_without_a_registry_dials_the_addresses_of_its_bundle)
{
	struct bundle *old = nodes[MGT1].identity.bundle;

	trusts_all = true;
	nodes[MGT1].knows_nobody = true;
	add_place(old, "127.0.0.1", members[MGT2].record.port);
	bundle_add_endpoint(nodes[MGT2].identity.bundle, "http://192.0.2.2:2379");
	nodes[MGT2].revision = 70;
	peers_begin(MGT1);
	peers_begin(MGT2);
	peers_search(nodes[MGT1].peers, true);
	run_until(mgt1_has_taken_one);
	ck_assert_ptr_nonnull(strstr(nodes[MGT1].from, "127.0.0.1:"));
	ck_assert_uint_eq(nodes[MGT1].identity.bundle->endpoint_count, 2);
	ck_assert_int_eq(nodes[MGT1].identity.bundle->revision, 70);
}
END_TEST

static bool mgt1_may_start_etcd(void)
{
	return peers_have_answered(nodes[MGT1].peers);
}

/* Also while the copy of the registry is being loaded, or after it was removed. The first address is chosen at
 * random, so that case is repeated. */
START_TEST(etcd_is_not_started_before_a_rescue_is_known)
{
	trusts_all = true;
	nodes[MGT1].knows_nobody = _i;
	for (int lost = 0; lost < 6; lost++)
		add_place(nodes[MGT1].identity.bundle, "127.0.0.1", test_free_port());
	add_place(nodes[MGT1].identity.bundle, "127.0.0.1", members[MGT2].record.port);
	nodes[MGT2].identity.bundle->epoch = 1;
	nodes[MGT2].knows_nobody = true;
	peers_begin(MGT2);
	peers_begin(MGT1);
	ck_assert(!mgt1_may_start_etcd());
	run_until(mgt1_may_start_etcd);
	ck_assert_uint_eq(nodes[MGT1].identity.bundle->epoch, 1);
}
END_TEST

static bool mgt1_knows_of_its_deletion(void)
{
	return *nodes[MGT1].deleted;
}

static void move_to(unsigned member, const char *collective, unsigned epoch)
{
	struct member *m = &members[member];

	channel_free(m->channel);
	m->epoch = epoch;
	m->channel = channel_of(m, m->record.name, collective);
}

/* mgt1 is in the collective "c", epoch 4. It asks mgt2, which is certain that it has no such member. */
static void mgt2_refuses_mgt1(const char *collective, unsigned epoch)
{
	move_to(MGT1, "c", 4);
	move_to(MGT2, collective, epoch);
	present_registry = true;
	nodes[MGT2].identity.bundle->epoch = 5;
	*members[MGT1].record.name = '\0';
	*members[MGT3].record.name = '\0';
	peers_begin(MGT1);
	peers_begin(MGT2);
	peers_search(nodes[MGT1].peers, true);
}

START_TEST(a_deleted_member_hears_that)
{
	mgt2_refuses_mgt1("c", 4 + (unsigned)_i);
	run_until(mgt1_knows_of_its_deletion);
	ck_assert_ptr_nonnull(strstr(nodes[MGT1].deleted, "it was deleted"));
	ck_assert_int_eq(nodes[MGT1].taken, 0);
}
END_TEST

/* The member would set the data of its etcd aside, and think that others have its nodes. */
START_TEST(a_server_of_another_collective_or_a_former_etcd_deletes_nobody)
{
	mgt2_refuses_mgt1(_i ? "c" : "other", _i ? 3 : 4);
	run_for(MINUTE);
	ck_assert_ptr_nonnull(
		strstr(status_of(MGT2).error, "its key does not belong to any member"));
	ck_assert_str_eq(nodes[MGT1].deleted, "");
}
END_TEST

/* mgt1 follows an etcd that answers it. mgt3 was rescued meanwhile, and has another one. */
START_TEST(a_higher_epoch_is_learned_although_etcd_answers)
{
	nodes[MGT1].revision = 900;
	nodes[MGT3].revision = 30;
	nodes[MGT3].identity.bundle->epoch = 1;
	if (_i > 0) {
		/* mgt3 has to find mgt1 */
		nodes[MGT1].knows_nobody = true;
		nodes[MGT3].knows_nobody = _i > 1;
	}
	peers_begin(MGT1);
	peers_begin(MGT3);
	if (_i > 1) {
		/* and did not when it started */
		run_for(MINUTE);
		ck_assert_int_eq(nodes[MGT1].taken, 0);
		nodes[MGT3].knows_nobody = false;
		nodes[MGT3].misses = "mgt1";
	}
	run_until(mgt1_has_taken_one);
	ck_assert_str_eq(nodes[MGT1].from, "mgt3");
	ck_assert_uint_eq(nodes[MGT1].identity.bundle->epoch, 1);
	ck_assert_int_eq(nodes[MGT3].taken, 0);
}
END_TEST

START_TEST(a_bundle_of_another_collective_is_refused)
{
	struct bundle *other = nodes[MGT2].identity.bundle;

	free(other->id);
	other->id = xstrdup("other");
	other->epoch = 3;
	peers_begin(MGT1);
	peers_begin(MGT2);
	peers_search(nodes[MGT1].peers, true);
	run_for(MINUTE);
	ck_assert_int_eq(nodes[MGT1].taken, 0);
}
END_TEST

/* ---- questions of the user ---- */

static bool has_answered(void)
{
	return ending.ended > 0;
}

START_TEST(a_member_tells_its_state)
{
	peers_begin(MGT1);
	peers_begin(MGT2);
	nodes[MGT2].revision = 12;
	nodes[MGT2].identity.bundle->epoch = 0;
	peers_ask_state(nodes[MGT1].peers, "mgt2", on_state, NULL);
	run_until(has_answered);
	ck_assert_str_eq(ending.state.name, "mgt2");
	ck_assert_str_eq(ending.state.version, "3.4.23");
	ck_assert(ending.state.data && !ending.state.learner && ending.state.moved);
	ck_assert_uint_eq(ending.state.cluster_id, UINT64_MAX);
	ck_assert(ending.state.from_disk && ending.state.cache == 12 && !ending.state.revision);
	ck_assert_int_eq(ending.state.quorum_age, USEC_NEVER);
	ends_with(0, "");
	peers_ask_state(nodes[MGT1].peers, "mgt9", on_state, NULL);
	ends_with(-ENOENT, "mgt9 is not a member of this collective");
	peers_ask_state(nodes[MGT1].peers, "mgt3", on_state, NULL);
	ends_with(-EREMOTEIO, "it is too old");
	/* a cancelled call is not answered */
	peers_cancel(peers_ask_state(nodes[MGT1].peers, "mgt2", on_state, NULL));
	run_for(MINUTE);
	ck_assert_int_eq(ending.ended, 0);
}
END_TEST

static int block_disk(void *fd, struct err *err UNUSED)
{
	char byte;

	return (int)read(*(int *)fd, &byte, 1);
}

START_TEST(a_member_with_a_busy_disk_answers_in_time)
{
	static int ends[2];

	peers_begin(MGT1);
	peers_begin(MGT2);
	ck_assert_int_eq(pipe(ends), 0);
	worker_submit(disk, block_disk, &ends[0], NULL, NULL, NULL);
	peers_ask_state(nodes[MGT1].peers, "mgt2", on_state, NULL);
	run_until(has_answered);
	close(ends[1]);
	ck_assert(ending.state.data && !ending.state.from_disk);
	ends_with(0, "");
}
END_TEST

static void on_tested(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	close(fd);
}

/* The registry still has its former address, at which nobody listens. */
START_TEST(a_member_that_was_moved_is_found_by_its_name)
{
	peers_begin(MGT1);
	peers_begin(MGT2);
	snprintf(members[MGT2].record.address, sizeof(members[MGT2].record.address), "127.0.0.99");
	if (_i)
		names_set("mgt2", "127.0.0.1", 0);
	else
		names_set("mgt2", NULL, EAI_NONAME);
	peers_ask_state(nodes[MGT1].peers, "mgt2", on_state, NULL);
	if (_i)
		ends_with(0, "");
	else
		ends_with(-ECONNREFUSED, "cannot connect to 127.0.0.99 port ");
	ck_assert_int_eq(names_asked("mgt2"), 1);
}
END_TEST

static void on_reach(int rc, int connect_rc, const char *text, void *arg)
{
	ck_assert_int_eq(connect_rc, arg ? *(const int *)arg : 0);
	on_done(rc, text, arg);
}

START_TEST(a_port_is_tested_whether_or_not_somebody_listens)
{
	struct net_listener *listener = NULL;

	peers_begin(MGT1);
	peers_begin(MGT2);
	reachable = test_free_port();
	if (_i)
		ck_assert_int_eq(net_listen_tcp(&listener, loop, "127.0.0.1", reachable, on_tested,
					 NULL, NULL),
			0);
	peers_ask_reach(nodes[MGT1].peers, "mgt2", "127.0.0.1", reachable, on_reach, NULL);
	ends_with(0, "");
	net_listener_free(listener);
	/* the port is free again */
	ck_assert_int_eq(
		net_listen_tcp(&listener, loop, "127.0.0.1", reachable, on_tested, NULL, NULL), 0);
	net_listener_free(listener);
}
END_TEST

START_TEST(a_failed_connection_is_reported_with_its_errno)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	int fd = socket(AF_INET, SOCK_STREAM, 0), expected = -ECONNREFUSED;

	peers_begin(MGT1);
	peers_begin(MGT2);
	reachable = test_free_port();
	/* nobody else can listen at a port that is bound */
	address.sin_port = htons((uint16_t)reachable);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	peers_ask_reach(nodes[MGT1].peers, "mgt2", "127.0.0.1", reachable, on_reach, &expected);
	ends_with(-EREMOTEIO, "refused");
	close(fd);
}
END_TEST

START_TEST(other_ports_are_not_tested)
{
	peers_begin(MGT1);
	peers_begin(MGT2);
	reachable = test_free_port();
	peers_ask_reach(
		nodes[MGT1].peers, "mgt2", "127.0.0.1", members[MGT3].record.port, on_reach, NULL);
	ends_with(-EREMOTEIO, "at '127.0.0.1', and probes only members");
}
END_TEST

/* ---- requests that are not of this agent ---- */

static void on_raw(struct buf *received, void *arg UNUSED)
{
	buf_reset(received);
}

static void on_raw_closed(int rc, const char *why, void *arg)
{
	on_done(rc, why, arg);
}

static void ask_raw(const char *ask, bool may_change)
{
	static const struct link_stream_ops ops = {.readable = on_raw, .closed = on_raw_closed};
	CLEANUP(json_freep) json *subject = subject_new(SERVICE_CLUSTER, "test", may_change);
	struct link_stream *stream;

	json_set_str(subject, "ask", ask);
	json_set_str(subject, "address", "127.0.0.1");
	json_set_number(subject, "port", reachable);
	ck_assert_int_eq(
		channel_open(&stream, members[MGT1].channel, "mgt2", subject, &ops, NULL, NULL), 0);
}

START_TEST(bad_requests_are_refused)
{
	peers_begin(MGT2);
	reachable = test_free_port();
	ask_raw("state", false);
	ends_with(-EREMOTEIO, "test on mgt1 has read-only access");
	ask_raw("bundle", true);
	ends_with(-EREMOTEIO, "'epoch' is missing");
	ask_raw("weather", true);
	ends_with(-EREMOTEIO, "can't be asked for 'weather'");
	/* nobody listens for the test */
	ask_raw("reach", true);
	ends_with(-EREMOTEIO, "cannot connect to 127.0.0.1 port");
}
END_TEST

static void set_up(void)
{
	peers_set_up();
	test_clock_leaps = true;
}

static Suite *make_suite(void)
{
	Suite *s = suite_create("cluster/peers");
	TCase *t = tcase_create("peers");

	tcase_add_checked_fixture(t, set_up, peers_tear_down);
	tcase_add_test(t, a_member_without_etcd_gets_the_later_bundle);
	tcase_add_test(t, who_may_still_reach_etcd_takes_no_bundle);
	tcase_add_test(t, equal_bundles_stay);
	tcase_add_test(t, a_server_without_a_registry_dials_the_addresses_of_its_bundle);
	tcase_add_loop_test(t, etcd_is_not_started_before_a_rescue_is_known, 0, 6);
	tcase_add_loop_test(t, a_deleted_member_hears_that, 0, 2);
	tcase_add_loop_test(
		t, a_server_of_another_collective_or_a_former_etcd_deletes_nobody, 0, 2);
	tcase_add_loop_test(t, a_higher_epoch_is_learned_although_etcd_answers, 0, 3);
	tcase_add_test(t, a_bundle_of_another_collective_is_refused);
	tcase_add_test(t, a_member_tells_its_state);
	tcase_add_test(t, a_member_with_a_busy_disk_answers_in_time);
	tcase_add_loop_test(t, a_member_that_was_moved_is_found_by_its_name, 0, 2);
	tcase_add_loop_test(t, a_port_is_tested_whether_or_not_somebody_listens, 0, 2);
	tcase_add_test(t, other_ports_are_not_tested);
	tcase_add_test(t, a_failed_connection_is_reported_with_its_errno);
	tcase_add_test(t, bad_requests_are_refused);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)
