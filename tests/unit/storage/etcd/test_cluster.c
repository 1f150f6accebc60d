/*
 * Requests about the cluster, against scripted gateways; snapshots in pieces.
 */
#include "config.h"

#include "etcd/cluster.h"

#include <errno.h>

#include "base/b64.h"
#include "base/buf.h"
#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

#define MEMBERS                                                                                    \
	"\"members\":[{\"ID\":\"15297123456789012345\",\"name\":\"mgt1\",\"peerURLs\":[\"https://" \
	"10.0.0.1:13003\"],\"clientURLs\":[\"https://"                                             \
	"10.0.0.1:13002\"]},{\"ID\":\"609\",\"peerURLs\":["                                        \
	"\"https://10.0.0.2:13003\"],\"isLearner\":true}]"

static struct setup s;

/* The last result. */
static struct {
	enum etcd_outcome outcome;
	enum etcd_error_kind error;
	char text[1024];
	struct etcd_member members[ETCD_MEMBERS_MAX];
	size_t n;
	uint64_t cluster_id, added;
	struct etcd_member_status status;
	char alarms[256];
} got;

static void on_done(const struct etcd_cluster_result *result, void *arg UNUSED)
{
	memset(&got, 0, sizeof(got));
	got.outcome = result->outcome;
	got.error = result->error;
	got.n = result->n;
	got.cluster_id = result->cluster_id;
	got.added = result->added;
	memcpy(got.members, result->members, result->n * sizeof(*got.members));
	if (result->status)
		got.status = *result->status;
	snprintf(got.text, sizeof(got.text), "%s", result->text);
	snprintf(got.alarms, sizeof(got.alarms), "%s", result->alarms);
	s.done = true;
}

static void ask(const struct etcd_cluster_request *request)
{
	ck_assert_ptr_nonnull(etcd_cluster_ask(s.etcd, request, on_done, NULL));
	ck_assert(!s.done);
	setup_wait(&s);
}

#define ASK(...) ask(&(struct etcd_cluster_request){__VA_ARGS__})

static void begin(size_t n)
{
	setup_begin(&s, n);
	setup_client(&s, NULL, NULL);
}

START_TEST(the_list_is_read_behind_a_linearizable_read)
{
	struct failure list = {"/v3/cluster/member/list", 200,
		"{\"header\":{\"cluster_id\":\"100\",\"raft_term\":\"2\"}," MEMBERS "}", 0, 0};

	begin(1);
	setup_script(&s, 0, &list);
	setup_get(&s, NULL);
	setup_wait(&s);
	ASK(.kind = ETCD_CLUSTER_LIST);
	ck_assert_msg(got.outcome == ETCD_OK, "%s", got.text);
	/* /version, identity, range; identity, list */
	ck_assert_uint_eq(s.fakes[0].requests, 5);
	ck_assert_uint_eq(got.cluster_id, 100);
	ck_assert_uint_eq(got.n, 2);
	ck_assert(got.members[0].id == UINT64_C(15297123456789012345));
	ck_assert_str_eq(got.members[0].name, "mgt1");
	ck_assert_str_eq(got.members[0].client, "https://10.0.0.1:13002");
	ck_assert(!got.members[0].learner && got.members[1].learner);
	ck_assert_str_eq(got.members[1].name, "");
	ck_assert_str_eq(got.members[1].client, "");
	ck_assert_str_eq(got.members[1].peer, "https://10.0.0.2:13003");
	setup_end(&s);
}
END_TEST

/* What etcd answers, and what follows from it. */
static const struct {
	enum etcd_cluster_kind kind;
	const char *path;
	int status;
	const char *body;
	enum etcd_outcome outcome;
	enum etcd_error_kind error;
} refusals[] = {
	{ETCD_CLUSTER_PROMOTE, "/v3/cluster/member/promote", 412,
		"{\"error\":\"x\",\"message\":\"etcdserver: can only promote a learner member "
		"which is "
		"in sync with leader\",\"code\":9}",
		ETCD_REFUSED, ETCD_ERROR_NOT_IN_SYNC},
	{ETCD_CLUSTER_PROMOTE, "/v3/cluster/member/promote", 400,
		"{\"code\":9,\"message\":\"etcdserver: can only promote a learner member\"}",
		ETCD_REFUSED, ETCD_ERROR_REFUSED},
	{ETCD_CLUSTER_ADD, "/v3/cluster/member/add", 503,
		"{\"code\":14,\"message\":\"etcdserver: unhealthy cluster\"}", ETCD_REFUSED,
		ETCD_ERROR_UNHEALTHY},
	{ETCD_CLUSTER_ADD, "/v3/cluster/member/add", 503,
		"{\"code\":14,\"message\":\"etcdserver: request timed out\"}", ETCD_UNKNOWN,
		ETCD_ERROR_UNAVAILABLE},
	{ETCD_CLUSTER_ADD, "/v3/cluster/member/add", 200, "{}", ETCD_UNKNOWN, ETCD_ERROR_TRANSPORT},
	{ETCD_CLUSTER_REMOVE, "/v3/cluster/member/remove", 404,
		"{\"code\":5,\"message\":\"etcdserver: member not found\"}", ETCD_REFUSED,
		ETCD_ERROR_REFUSED},
	{ETCD_CLUSTER_REMOVE, "/v3/cluster/member/remove", 500,
		"{\"code\":2,\"message\":\"etcdserver: re-configuration failed due to not enough "
		"started "
		"members\"}",
		ETCD_REFUSED, ETCD_ERROR_REFUSED},
	/* libcurl would repeat it on a connection that was used before */
	{ETCD_CLUSTER_UPDATE, "/v3/cluster/member/update", -1, "", ETCD_UNKNOWN,
		ETCD_ERROR_TRANSPORT},
};

START_TEST(a_change_is_sent_once)
{
	struct failure failure = {refusals[_i].path, refusals[_i].status, refusals[_i].body, 0, 0};

	begin(2);
	setup_script(&s, 0, &failure);
	ASK(.kind = refusals[_i].kind, .id = 609, .url = "https://10.0.0.2:13003");
	ck_assert_msg(got.outcome == refusals[_i].outcome, "%s", got.text);
	ck_assert_int_eq(got.error, refusals[_i].error);
	ck_assert_ptr_nonnull(strstr(got.text, s.fakes[0].url));
	ck_assert_uint_eq(failure.seen, 1);
	ck_assert_uint_eq(s.fakes[1].calls, 0);
	setup_end(&s);
}
END_TEST

START_TEST(a_change_goes_to_another_member_if_the_first_did_nothing)
{
	struct failure learner = {"/v3/cluster/member/add", 503,
		"{\"code\":14,\"message\":\"etcdserver: rpc not supported for learner\"}", 0, 0};
	struct failure add = {"/v3/cluster/member/add", 200,
		"{\"header\":{\"cluster_id\":\"100\"},\"member\":{\"ID\":\"609\"}," MEMBERS "}", 0,
		0};

	begin(2);
	setup_script(&s, 0, &learner);
	setup_script(&s, 1, &add);
	ASK(.kind = ETCD_CLUSTER_ADD, .url = "https://10.0.0.2:13003");
	ck_assert_msg(got.outcome == ETCD_OK, "%s", got.text);
	ck_assert_uint_eq(got.added, 609);
	ck_assert_ptr_nonnull(strstr(s.fakes[1].body, "\"isLearner\":true"));
	ck_assert_ptr_nonnull(strstr(s.fakes[1].body, "\"peerURLs\":[\"https://10.0.0.2:13003\"]"));
	fake_kill(&s.fakes[0]);
	fake_kill(&s.fakes[1]);
	ASK(.kind = ETCD_CLUSTER_ADD, .url = "https://10.0.0.2:13003");
	ck_assert_int_eq(got.outcome, ETCD_REFUSED);
	setup_end(&s);
}
END_TEST

START_TEST(a_member_that_is_no_endpoint_is_asked_without_a_leader)
{
	struct failure status = {"/v3/maintenance/status", 200,
		"{\"header\":{\"cluster_id\":\"100\",\"member_id\":\"609\",\"revision\":\"5\"},"
		"\"version\":"
		"\"3.5.16\",\"dbSize\":\"430080\",\"dbSizeInUse\":\"400000\",\"raftIndex\":\"313\","
		"\"raftAppliedIndex\":\"312\",\"isLearner\":true,\"errors\":[\"memberID:7 "
		"alarm:NOSPACE \","
		"\"memberID:8 alarm:NOSPACE \",\"etcdserver: no leader\"]}",
		0, 0};

	begin(2);
	etcd_free(s.etcd);
	s.n = 1;
	setup_client(&s, NULL, NULL);
	s.n = 2;
	setup_script(&s, 1, &status);
	ASK(.kind = ETCD_CLUSTER_STATUS, .at = s.fakes[1].url);
	ck_assert_msg(got.outcome == ETCD_OK, "%s", got.text);
	ck_assert_ptr_null(strstr(s.fakes[1].headers, "hasleader"));
	ck_assert_uint_eq(got.status.id, 609);
	ck_assert_str_eq(got.status.version, "3.5.16");
	ck_assert_uint_eq(got.status.size, 430080);
	ck_assert_uint_eq(got.status.raft_applied, 312);
	ck_assert_str_eq(got.status.errors, "NOSPACE, etcdserver: no leader");
	ASK(.kind = ETCD_CLUSTER_STATUS, .at = "http://169.254.169.254:80");
	ck_assert_int_eq(got.outcome, ETCD_REFUSED);
	ck_assert_ptr_nonnull(strstr(got.text, "169.254"));
	setup_end(&s);
}
END_TEST

static char disarmed[256];

static bool answer_alarms(struct fake *fake UNUSED, struct fake_request *request, const char *path,
	const char *body, void *arg UNUSED)
{
	const char *id = strstr(body, "\"memberID\":\"");

	if (!text_eq(path, "/v3/maintenance/alarm"))
		return false;
	if (id)
		snprintf(disarmed + strlen(disarmed), sizeof(disarmed) - strlen(disarmed), "%.3s ",
			id + strlen("\"memberID\":\""));
	fake_answer(request, 200,
		"{\"alarms\":[{\"memberID\":\"111\",\"alarm\":\"NOSPACE\"},{\"alarm\":\"CORRUPT\"},"
		"{\"memberID\":\"333\",\"alarm\":\"NOSPACE\"}]}");
	return true;
}

START_TEST(each_member_with_an_alarm_is_disarmed)
{
	begin(1);
	s.fakes[0].script = answer_alarms;
	ASK(.kind = ETCD_CLUSTER_ALARMS);
	ck_assert_str_eq(got.alarms, "NOSPACE 111, CORRUPT 0, NOSPACE 333");
	ck_assert_str_eq(disarmed, "");
	ASK(.kind = ETCD_CLUSTER_DISARM);
	ck_assert_msg(got.outcome == ETCD_OK, "%s", got.text);
	ck_assert_str_eq(disarmed, "111 333 ");
	setup_end(&s);
}
END_TEST

START_TEST(a_silent_member_makes_a_change_uncertain)
{
	struct failure silent = {"/v3/cluster/member/remove", 0, "", 0, 0};
	struct etcd_cluster_call *call;

	begin(1);
	setup_script(&s, 0, &silent);
	ASK(.kind = ETCD_CLUSTER_REMOVE, .id = 7, .timeout = 200 * USEC_PER_MSEC);
	ck_assert_int_eq(got.outcome, ETCD_UNKNOWN);
	call = etcd_cluster_ask(s.etcd,
		&(struct etcd_cluster_request){.kind = ETCD_CLUSTER_REMOVE, .id = 7}, on_done,
		NULL);
	while (silent.seen < 2)
		fake_run_for(s.loop, USEC_PER_MSEC);
	etcd_cluster_cancel(call);
	fake_run_for(s.loop, 5 * USEC_PER_MSEC);
	ck_assert(!s.done);
	setup_end(&s);
}
END_TEST

/* ---- snapshots ---- */

#define PIECES 200
#define PIECE  32768

static struct {
	struct fake_request *request;
	size_t received;
	unsigned wrong;
	int fail; /* negative errno for the next piece */
	int rc;
	char why[1024];
	struct etcd_snapshot *snapshot;
	bool free_it;
} snap;

static bool answer_snapshot(struct fake *fake UNUSED, struct fake_request *request,
	const char *path, const char *body UNUSED, void *arg UNUSED)
{
	if (!text_eq(path, "/v3/maintenance/snapshot"))
		return false;
	snap.request = request;
	return true;
}

static int on_piece(const void *data, size_t len, void *arg UNUSED)
{
	const char *bytes = data;

	for (size_t i = 0; i < len; i++)
		snap.wrong += bytes[i] != (char)((snap.received + i) / PIECE);
	snap.received += len;
	if (snap.free_it) {
		etcd_snapshot_free(TAKE(snap.snapshot));
		s.done = true;
	}
	return snap.fail;
}

static void on_end(int rc, const char *why, void *arg UNUSED)
{
	snap.rc = rc;
	snprintf(snap.why, sizeof(snap.why), "%s", why);
	s.done = true;
}

static void start_snapshot(void)
{
	static const struct etcd_snapshot_ops ops = {on_piece, on_end};

	memset(&snap, 0, sizeof(snap));
	begin(1);
	s.fakes[0].script = answer_snapshot;
	snap.snapshot = etcd_snapshot_new(s.etcd, s.fakes[0].url, &ops, NULL);
	while (!snap.request)
		fake_run_for(s.loop, USEC_PER_MSEC);
	fake_stream(snap.request);
}

static void send_piece(int number, size_t len, size_t remaining)
{
	char bytes[PIECE];
	CLEANUP(freep) char *text = NULL;

	memset(bytes, number, len);
	text = b64_encode(bytes, len);
	if (remaining)
		fake_text(snap.request,
			"{\"result\":{\"remaining_bytes\":\"%zu\",\"blob\":\"%s\"}}\n", remaining,
			text);
	else
		fake_text(snap.request, "{\"result\":{\"blob\":\"%s\"}}\n", text);
}

static void send_pieces(void)
{
	for (int i = 0; i < PIECES; i++)
		send_piece(i, PIECE, (size_t)(PIECES - 1 - i) * PIECE);
}

static void end_snapshot(void)
{
	setup_wait(&s);
	etcd_snapshot_free(snap.snapshot);
	setup_end(&s);
}

START_TEST(a_snapshot_arrives_in_pieces)
{
	start_snapshot();
	etcd_snapshot_hold(snap.snapshot, true);
	send_pieces();
	send_piece(PIECES, 32, 0);
	fake_end(snap.request);
	fake_run_for(s.loop, 50 * USEC_PER_MSEC);
	/* what was here already */
	ck_assert_uint_lt(snap.received, PIECES * PIECE / 2);
	etcd_snapshot_hold(snap.snapshot, false);
	end_snapshot();
	ck_assert_msg(snap.rc == 0, "%s", snap.why);
	ck_assert_uint_eq(snap.received, PIECES * PIECE + 32);
	ck_assert_uint_eq(snap.wrong, 0);
}
END_TEST

START_TEST(a_snapshot_that_is_cut_short_fails)
{
	start_snapshot();
	send_pieces();
	fake_end(snap.request);
	end_snapshot();
	ck_assert_int_eq(snap.rc, -EPROTO);
	start_snapshot();
	send_pieces();
	fake_cut(snap.request);
	end_snapshot();
	ck_assert_int_lt(snap.rc, 0);
}
END_TEST

START_TEST(an_error_inside_the_stream_ends_a_snapshot)
{
	start_snapshot();
	send_piece(0, PIECE, PIECE);
	fake_text(snap.request,
		"{\"error\":{\"grpc_code\":14,\"message\":\"etcdserver: server stopped\"}}");
	end_snapshot();
	ck_assert_int_eq(snap.rc, -EIO);
	ck_assert_ptr_nonnull(strstr(snap.why, "server stopped"));
}
END_TEST

START_TEST(a_snapshot_has_a_ceiling)
{
	start_snapshot();
	fake_text(snap.request,
		"{\"result\":{\"remaining_bytes\":\"18446744073709551615\",\"blob\":\"AAAA\"}}\n");
	end_snapshot();
	ck_assert_int_eq(snap.rc, -EFBIG);
	ck_assert_uint_eq(snap.received, 0);
}
END_TEST

START_TEST(the_receiver_may_end_a_snapshot)
{
	start_snapshot();
	snap.fail = -ENOSPC;
	send_piece(0, PIECE, PIECE);
	end_snapshot();
	ck_assert_int_eq(snap.rc, -ENOSPC);
	start_snapshot();
	snap.free_it = true;
	send_piece(0, PIECE, PIECE);
	send_piece(1, PIECE, 0);
	end_snapshot();
	ck_assert_uint_eq(snap.received, PIECE);
	ck_assert_int_eq(snap.rc, 0);
}
END_TEST

static Suite *suite(void)
{
	Suite *all = suite_create("etcd cluster");
	TCase *t = tcase_create("cluster");

	tcase_add_test(t, the_list_is_read_behind_a_linearizable_read);
	tcase_add_loop_test(t, a_change_is_sent_once, 0, ARRAY_SIZE(refusals));
	tcase_add_test(t, a_change_goes_to_another_member_if_the_first_did_nothing);
	tcase_add_test(t, a_member_that_is_no_endpoint_is_asked_without_a_leader);
	tcase_add_test(t, each_member_with_an_alarm_is_disarmed);
	tcase_add_test(t, a_silent_member_makes_a_change_uncertain);
	tcase_add_test(t, a_snapshot_arrives_in_pieces);
	tcase_add_test(t, a_snapshot_that_is_cut_short_fails);
	tcase_add_test(t, an_error_inside_the_stream_ends_a_snapshot);
	tcase_add_test(t, a_snapshot_has_a_ceiling);
	tcase_add_test(t, the_receiver_may_end_a_snapshot);
	suite_add_tcase(all, t);
	return all;
}

SUITE_MAIN(suite)
