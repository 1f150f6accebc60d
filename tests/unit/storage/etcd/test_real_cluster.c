/*
 * Members of a real cluster come and go while a client works with it. Runs with each program of server_program().
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/mem.h"
#include "etcd/caretaker.h"
#include "etcd/cluster.h"
#include "etcd/health.h"
#include "etcd/dbfile.h"
#include "etcd/sync.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_server.h"
#include "tests/unit/storage/etcd/etcd_setup.h"

#define LEASE 0x123456789abcdef

static struct setup s;
static struct server servers[2];
static const char *program;

static struct {
	enum etcd_outcome outcome;
	enum etcd_error_kind error;
	char text[1024];
	struct etcd_member members[ETCD_MEMBERS_MAX];
	size_t n;
	uint64_t added;
	struct etcd_member_status status;
	char alarms[256];
} got;

static void on_answer(const struct etcd_cluster_result *result, void *arg UNUSED)
{
	memset(&got, 0, sizeof(got));
	got.outcome = result->outcome;
	got.error = result->error;
	got.n = result->n;
	got.added = result->added;
	memcpy(got.members, result->members, result->n * sizeof(*got.members));
	if (result->status)
		got.status = *result->status;
	snprintf(got.text, sizeof(got.text), "%s", result->text);
	snprintf(got.alarms, sizeof(got.alarms), "%s", result->alarms);
	s.done = true;
}

static enum etcd_outcome ask(const struct etcd_cluster_request *request)
{
	etcd_cluster_ask(s.etcd, request, on_answer, NULL);
	setup_wait(&s);
	return got.outcome;
}

#define ASK(...)	   ask(&(struct etcd_cluster_request){.timeout = 15 * USEC_PER_SEC, __VA_ARGS__})
#define assert_ok(outcome) ck_assert_msg((outcome) == ETCD_OK, "%s", got.text)

/* Asks again and again until it works. */
#define UNTIL_OK(...)                                                                              \
	do {                                                                                       \
		for (int tries = 0; ASK(__VA_ARGS__) != ETCD_OK && tries < 150; tries++)           \
			fake_run_for(s.loop, 100 * USEC_PER_MSEC);                                 \
		assert_ok(got.outcome);                                                            \
	} while (0)

static const char *peer_url(const struct server *server)
{
	static char url[64];

	snprintf(url, sizeof(url), "http://127.0.0.1:%d", server->peer_port);
	return url;
}

static struct etcd_config endpoints(const char *const *urls, size_t n)
{
	return (struct etcd_config){.endpoints = urls,
		.n_endpoints = n,
		.identity_key = "/p/id",
		.notice = setup_notice,
		.arg = &s};
}

/* A cluster of the first server; the second one has not started. */
static void begin(int which, const char *option, const char *value)
{
	const char *const urls[] = {servers[0].url};
	const struct etcd_config config = endpoints(urls, 1);
	struct err err = {""};

	program = server_program((size_t)which);
	server_init(servers, 2);
	*strchr(servers[0].cluster, ',') = '\0';
	servers[0].option[0] = option;
	servers[0].option[1] = value;
	servers[1].option[0] = "--initial-cluster-state";
	servers[1].option[1] = "existing";
	server_start(servers, 1, program);
	setup_begin(&s, 0);
	ck_assert_msg(etcd_new(&s.etcd, s.loop, s.http, &config, &err) == 0, "%s", err.text);
}

static void finish(void)
{
	setup_end(&s);
	server_done(servers, 2);
}

static void put(const char *key, const void *value, size_t len, int64_t lease)
{
	static const struct etcd_call_options options = {
		.timeout = 15 * USEC_PER_SEC, .attempt = 5 * USEC_PER_SEC};
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_put(txn, ETCD_THEN, key, value, len, lease);
	etcd_commit(s.etcd, txn, &options, setup_done, &s);
	etcd_txn_free(txn);
	setup_wait(&s);
}

/* ---- a reader that must not lose anything ---- */

static struct {
	bool live;
	unsigned events;
	unsigned lost;
} copy;

static void on_begin(int64_t revision UNUSED, void *arg UNUSED)
{
}

static void on_kv(const struct etcd_kv *kv UNUSED, void *arg UNUSED)
{
}

static void on_revision(int64_t revision UNUSED, void *arg UNUSED)
{
}

static void on_event(const struct etcd_event *event UNUSED, void *arg UNUSED)
{
	copy.events++;
}

static void on_live(int64_t revision UNUSED, void *arg UNUSED)
{
	copy.live = true;
}

static void on_lost(const char *why UNUSED, void *arg UNUSED)
{
	copy.lost++;
}

static struct etcd_sync *follow(void)
{
	static const struct etcd_sync_ops ops = {.begin = on_begin,
		.kv = on_kv,
		.end = on_revision,
		.event = on_event,
		.batch = on_revision,
		.live = on_live,
		.lost = on_lost};
	const struct etcd_sync_config config = {.prefix = "/p/"};
	struct etcd_sync *sync = etcd_sync_new(s.etcd, s.loop, &config, &ops, NULL);

	memset(&copy, 0, sizeof(copy));
	fake_run_until(s.loop, &copy.live, "the copy is live");
	return sync;
}

static void reconfigure(const char *const *urls, size_t n)
{
	const struct etcd_config config = endpoints(urls, n);
	struct err err = {""};

	ck_assert_msg(etcd_reconfigure(s.etcd, &config, &err) == 0, "%s", err.text);
}

START_TEST(a_cluster_moves_to_another_server)
{
	const char *const both[] = {servers[1].url, servers[0].url};
	struct etcd_sync *sync;
	unsigned puts = 0;
	uint64_t id;

	begin(_i, NULL, NULL);
	etcd_grant(s.etcd, LEASE, 60, NULL, setup_done, &s);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	assert_ok(ASK(.kind = ETCD_CLUSTER_LIST));
	ck_assert_uint_eq(got.n, 1);
	ck_assert_str_eq(got.members[0].name, "n1");
	ck_assert_str_eq(got.members[0].client, servers[0].url);

	/* a learner */
	assert_ok(ASK(.kind = ETCD_CLUSTER_ADD, .url = peer_url(&servers[1])));
	id = got.added;
	ck_assert_uint_eq(got.n, 2);
	ck_assert_int_eq(ASK(.kind = ETCD_CLUSTER_PROMOTE, .id = id), ETCD_REFUSED);
	ck_assert_int_eq(got.error, ETCD_ERROR_NOT_IN_SYNC);
	ck_assert_int_eq(ASK(.kind = ETCD_CLUSTER_ADD, .url = "http://127.0.0.1:1"), ETCD_REFUSED);
	server_start(&servers[1], 1, program);
	UNTIL_OK(.kind = ETCD_CLUSTER_STATUS, .at = servers[1].url);
	ck_assert(got.status.learner && got.status.id == id);
	ck_assert_int_eq(ASK(.kind = ETCD_CLUSTER_LIST, .at = servers[1].url), ETCD_REFUSED);
	ck_assert_int_eq(got.error, ETCD_ERROR_LEARNER);

	/* an endpoint that is a learner is passed over */
	reconfigure(both, 2);
	put("/p/a", "x", 1, LEASE);
	assert_outcome(&s, ETCD_OK);
	ck_assert_str_eq(s.endpoint, servers[0].url);

	/* a voter, then the leader */
	sync = follow();
	UNTIL_OK(.kind = ETCD_CLUSTER_PROMOTE, .id = id);
	UNTIL_OK(.kind = ETCD_CLUSTER_LEADER, .id = id, .at = servers[0].url);

	/* calls and the copy go on at the second server alone */
	reconfigure(both, 1);
	do {
		put("/p/b", "x", 1, 0);
		assert_outcome(&s, ETCD_OK);
		puts++;
	} while (puts < 20);
	ck_assert_str_eq(s.endpoint, servers[1].url);
	for (int i = 0; i < 100 && copy.events < puts; i++)
		fake_run_for(s.loop, 50 * USEC_PER_MSEC);
	ck_assert_uint_eq(copy.events, puts);
	ck_assert_uint_eq(copy.lost, 0);
	etcd_sync_free(sync);

	/* the first server leaves */
	assert_ok(ASK(.kind = ETCD_CLUSTER_LIST));
	id = got.members[0].id == id ? got.members[1].id : got.members[0].id;
	reconfigure(both, 2);
	UNTIL_OK(.kind = ETCD_CLUSTER_REMOVE, .id = id);
	ck_assert_uint_eq(got.n, 1);
	put("/p/c", "x", 1, LEASE);
	assert_outcome(&s, ETCD_OK);
	etcd_keepalive(s.etcd, LEASE, NULL, setup_done, &s);
	setup_wait(&s);
	assert_outcome(&s, ETCD_OK);
	finish();
}
END_TEST

static struct {
	FILE *file;
	uint64_t size;
	int rc;
} snapshot;

static int on_data(const void *data, size_t len, void *arg UNUSED)
{
	snapshot.size += len;
	return fwrite(data, 1, len, snapshot.file) == len ? 0 : -EIO;
}

static void on_end(int rc, const char *why, void *arg UNUSED)
{
	ck_assert_msg(rc == 0, "%s", why);
	s.done = true;
}

static int count_change(const struct etcd_event *event, void *count, struct err *err UNUSED)
{
	ck_assert_str_eq(event->kv.key, "/p/a");
	ck_assert_uint_eq(event->kv.value_len, 400000);
	ck_assert_int_eq(event->kv.version, ++*(int *)count);
	ck_assert_int_eq(event->kv.create_revision, 2);
	ck_assert_int_eq(event->kv.mod_revision, event->kv.version + 1);
	return 0;
}

/* It has what etcd has said in got.status. */
static void check_file(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), count = 0;
	struct etcd_dbfile_info info;
	struct err err = {""};

	ck_assert_msg(etcd_dbfile_info(fd, &info, &err) == 0, "%s", err.text);
	ck_assert_int_eq(info.revision, got.status.revision);
	ck_assert(info.n_members == 1 && info.members[0] == got.status.id);
	ck_assert_msg(etcd_dbfile_each(fd, count_change, &count, &err) == 0, "%s", err.text);
	ck_assert_int_eq(count, 20);
	close(fd);
}

START_TEST(a_snapshot_can_be_restored)
{
	static const struct etcd_snapshot_ops ops = {on_data, on_end};
	CLEANUP(freep) char *value = xcalloc(1, 400000);
	CLEANUP(freep) char *path = NULL;
	const char *tool = getenv("ETCDCTL");
	struct etcd_snapshot *download;

	begin(_i, NULL, NULL);
	for (int i = 0; i < 20; i++) {
		put("/p/a", value, 400000, 0);
		assert_outcome(&s, ETCD_OK);
	}
	path = xasprintf("%s/snapshot", server_folder());
	snapshot.file = fopen(path, "w");
	snapshot.size = 0;
	ck_assert_ptr_nonnull(snapshot.file);
	download = etcd_snapshot_new(s.etcd, servers[0].url, &ops, NULL);
	setup_wait(&s);
	etcd_snapshot_free(download);
	fclose(snapshot.file);
	ck_assert_uint_gt(snapshot.size, 20 * 400000);
	if (tool && *tool && !text_eq(tool, "no")) {
		const char *const argv[] = {tool, "snapshot", "status", path, NULL};

		setenv("ETCDCTL_API", "3", 1);
		server_run(argv);
	}
	assert_ok(ASK(.kind = ETCD_CLUSTER_STATUS, .at = servers[0].url));
	check_file(path);
	free(path);
	path = xasprintf("%s/member/snap/db", servers[0].data);
	check_file(path);
	finish();
}
END_TEST

static void on_posted(const struct http_response *response, void *arg UNUSED)
{
	ck_assert_msg(response->rc == 0 && response->status == 200, "%s%s", response->why,
		response->body);
	s.done = true;
}

static void compact(int64_t revision)
{
	CLEANUP(freep) char *url = xasprintf("%s/v3/kv/compaction", servers[0].url);
	CLEANUP(freep)
	char *body = xasprintf("{\"revision\":\"%" PRId64 "\",\"physical\":true}", revision);
	const struct http_options options = {.url = url,
		.body = body,
		.body_len = strlen(body),
		.timeout = 5 * USEC_PER_SEC,
		.max_body = 65536,
		.on_done = on_posted};
	struct http_request *request;

	ck_assert_int_eq(http_send(&request, s.http, &options, NULL), 0);
	setup_wait(&s);
}

/* What the leader does again and again. */
static void look(struct etcd_caretaker *caretaker)
{
	struct etcd_seen seen = {.answers = true};

	assert_ok(ASK(.kind = ETCD_CLUSTER_LIST));
	seen.listed = got.members[0];
	assert_ok(ASK(.kind = ETCD_CLUSTER_STATUS, .at = seen.listed.client));
	seen.status = got.status;
	etcd_caretaker_look(caretaker, &seen, 1);
	for (int i = 0; i < 5000 && etcd_caretaker_busy(caretaker); i++)
		fake_run_for(s.loop, USEC_PER_MSEC);
	ck_assert(!etcd_caretaker_busy(caretaker));
}

static int64_t much_room(const char *member UNUSED, void *arg UNUSED)
{
	return INT64_MAX;
}

START_TEST(a_full_database_is_repaired)
{
	CLEANUP(freep) char *value = xcalloc(1, 400000);
	struct etcd_space space = {.quota = 4000000};
	struct etcd_caretaker *caretaker;
	int64_t revision = 0;

	begin(_i, "--quota-backend-bytes", "4000000");
	for (int i = 0; i < 20; i++) {
		put("/p/a", value, 400000, 0);
		if (s.outcome != ETCD_OK)
			break;
		revision = s.revision;
	}
	ck_assert_int_eq(s.error, ETCD_ERROR_NOSPACE);
	assert_ok(ASK(.kind = ETCD_CLUSTER_ALARMS));
	ck_assert_msg(text_starts(got.alarms, "NOSPACE "), "%s", got.alarms);
	assert_ok(ASK(.kind = ETCD_CLUSTER_STATUS, .at = servers[0].url));
	ck_assert_str_eq(got.status.errors, "NOSPACE");
	/* etcd refuses what would not fit any more */
	ck_assert_uint_gt(got.status.size + 2 * 400000, 4000000);
	compact(revision);
	space.compacted = revision;
	caretaker = etcd_caretaker_new(s.etcd, 6 * USEC_PER_SEC, &space, 0, much_room, NULL);
	for (int i = 0; i < 20 && *got.status.errors; i++)
		look(caretaker);
	etcd_caretaker_free(caretaker);
	ck_assert_str_eq(got.status.errors, "");
	ck_assert_uint_lt(got.status.size, 2000000);
	put("/p/a", "x", 1, 0);
	assert_outcome(&s, ETCD_OK);
	finish();
}
END_TEST

static Suite *suite(void)
{
	Suite *all = suite_create("etcd real cluster");
	TCase *t = tcase_create("cluster");
	int n = server_program(1) ? 2 : 1;

	tcase_add_loop_test(t, a_cluster_moves_to_another_server, 0, n);
	tcase_add_loop_test(t, a_snapshot_can_be_restored, 0, n);
	tcase_add_loop_test(t, a_full_database_is_repaired, 0, n);
	suite_add_tcase(all, t);
	return all;
}

SERVER_MAIN(suite)
