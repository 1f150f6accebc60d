#include "config.h"
#include "cluster/local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/aside.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/worker.h"
#include "tests/lib/etcd_fake.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "wire/json.h"

/* ---- the replaced supervisor ---- */

static struct supervisor_status process;
static char setup[512];	 /* of the process */
static char orders[256]; /* "start+ restart stop": a plus allows it to begin without data */
static bool obeys;	 /* etcd starts and stops as it is told */
static struct local_etcd *local;

static void order(const char *text)
{
	size_t len = strlen(orders);

	snprintf(orders + len, sizeof(orders) - len, "%s%s", len ? " " : "", text);
}

static void run_process(void)
{
	process.state = SUPERVISOR_RUNNING;
	process.why = "";
	process.pid++;
	process.running = "3.4.23";
	process.setup = setup;
}

struct supervisor_client *supervisor_client_new(const struct supervisor_client_config *c UNUSED)
{
	process = (struct supervisor_status){.state = SUPERVISOR_STOPPED,
		.why = "",
		.running = "",
		.installed = "3.4.23",
		.output = "",
		.setup = ""};
	return NULL;
}

void supervisor_client_free(struct supervisor_client *client UNUSED)
{
}

void supervisor_start(struct supervisor_client *client UNUSED, bool first)
{
	order(first ? "start+" : "start");
	if (obeys && process.state != SUPERVISOR_RUNNING)
		run_process();
}

void supervisor_stop(struct supervisor_client *client UNUSED)
{
	order("stop");
	if (obeys)
		process.state = SUPERVISOR_STOPPED;
}

void supervisor_restart(struct supervisor_client *client UNUSED)
{
	order("restart");
	if (obeys)
		run_process();
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client UNUSED)
{
	return &process;
}

/* ---- the replaced client of etcd ---- */

static bool answers;
static struct loop *loop;

struct etcd_cluster_call {
	struct loop_defer *defer;
	etcd_cluster_fn *done;
	void *arg;
};

int etcd_new(struct etcd **ret, struct loop *l UNUSED, struct http *http UNUSED,
	const struct etcd_config *config UNUSED, struct err *err UNUSED)
{
	*ret = NULL;
	return 0;
}

void etcd_free(struct etcd *etcd UNUSED)
{
}

void etcd_cluster_cancel(struct etcd_cluster_call *call)
{
	if (!call)
		return;
	loop_defer_free(call->defer);
	free(call);
}

static void on_answer(void *arg)
{
	struct etcd_cluster_call call = *(struct etcd_cluster_call *)arg;
	const struct etcd_member_status status = {.id = 0x1f, .cluster_id = 0xc1, .leader = 0x1f};
	const struct etcd_cluster_result result = {
		.outcome = answers ? ETCD_OK : ETCD_REFUSED, .text = "", .status = &status};

	etcd_cluster_cancel(arg);
	call.done(&result, call.arg);
}

struct etcd_cluster_call *etcd_cluster_ask(struct etcd *etcd UNUSED,
	const struct etcd_cluster_request *request, etcd_cluster_fn *done, void *arg)
{
	struct etcd_cluster_call *call = xcalloc(1, sizeof(*call));

	ck_assert_str_eq(request->at, "https://10.0.0.1:13002");
	call->done = done;
	call->arg = arg;
	call->defer = loop_defer_new(loop, on_answer, call);
	loop_defer_schedule(call->defer);
	return call;
}

/* ---- a server ---- */

static char *folder;
static struct conf *conf;
static struct bundle *bundle;
static struct worker *worker;
static bool done;
static int result;
static char reason[ERR_TEXT_MAX];

static void on_changed(void *arg UNUSED)
{
}

static void on_done(int rc, const char *why, void *arg UNUSED)
{
	ck_assert(!done);
	done = true;
	result = rc;
	snprintf(reason, sizeof(reason), "%s", why);
}

static void open_local(void)
{
	static struct runtime rt;
	const struct local_etcd_config config = {.rt = &rt, .changed = on_changed};

	rt = (struct runtime){.loop = loop, .worker = worker, .conf = conf};
	ck_assert_int_eq(local_etcd_new(&local, &config, NULL), 0);
}

static void set_up(void)
{
	CLEANUP(freep) char *text = NULL;

	folder = test_folder_new();
	conf = conf_new();
	free(conf->paths.config_dir);
	free(conf->paths.etcd_dir);
	conf->paths.config_dir = file_join(folder, "conf");
	conf->paths.etcd_dir = file_join(folder, "etcd");
	ck_assert_int_eq(mkdir(conf->paths.config_dir, 0700), 0);
	bundle = test_bundle_new();
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	ck_assert_int_eq(worker_new(&worker, loop, NULL), 0);
	text = local_etcd_setup_text(conf, bundle, "10.0.0.1");
	snprintf(setup, sizeof(setup), "%s", text);
	orders[0] = '\0';
	obeys = answers = true;
	done = false;
	open_local();
}

static void tear_down(void)
{
	local_etcd_free(local);
	worker_free(worker);
	loop_free(loop);
	bundle_free(bundle);
	conf_free(conf);
	test_folder_remove(folder);
}

static struct local_etcd_setup make_setup(void)
{
	return (struct local_etcd_setup){.from = "a b",
		.cluster_id = 0xc1,
		.id = 0x2f,
		.bundle = bundle,
		.name = "mgt1",
		.key_hash = "sha256:00112233445566778899aabbccddeeff"
			    "00112233445566778899aabbccddeeff",
		.address = "10.0.0.1"};
}

static void begin(enum local_etcd_start start, usec_t timeout)
{
	const struct local_etcd_setup what = make_setup();
	struct err err = {""};

	ck_assert_msg(local_etcd_run(local, &what, start, timeout, on_done, NULL, &err) == 0, "%s",
		err.text);
}

static void run(enum local_etcd_start start)
{
	begin(start, USEC_PER_SEC);
	fake_run_until(loop, &done, "the operation is over");
	done = false;
}

static bool exists(const char *dir, const char *name)
{
	CLEANUP(freep) char *path = file_join(dir, name);

	return file_exists(path);
}

static void make_data(const char *name)
{
	CLEANUP(freep) char *wal = xasprintf("%s/%s/member/wal", conf->paths.etcd_dir, name);

	ck_assert_int_eq(file_make_folder(wal, 0700, NULL), 0);
}

static uint64_t noted(void)
{
	struct cluster_marker marker;

	ck_assert_int_eq(cluster_marker_load(&marker, conf->paths.config_dir, NULL), 0);
	return marker.id;
}

/* ---- tests ---- */

START_TEST(the_first_etcd_is_started_and_noted)
{
	struct local_etcd_facts facts;

	run(LOCAL_ETCD_FOUND);
	ck_assert_int_eq(result, 0);
	ck_assert_str_eq(orders, "start+");
	ck_assert(exists(conf->paths.etcd_dir, CLUSTER_CONFIG));
	ck_assert(exists(conf->paths.etcd_dir, CLUSTER_REVOKED));
	ck_assert_uint_eq(noted(), 0x1f);
	local_etcd_free(local);
	open_local();
	local_etcd_facts(local, &facts);
	ck_assert_uint_eq(facts.id, 0x1f);
	ck_assert_str_eq(facts.files->from, "a b");
}
END_TEST

/* A power failure after its first start must not let it start again without data. */
START_TEST(a_new_member_is_noted_before_it_starts)
{
	obeys = false;
	run(LOCAL_ETCD_JOIN);
	ck_assert_int_eq(result, -ETIMEDOUT);
	ck_assert_str_eq(orders, "start+");
	ck_assert_uint_eq(noted(), 0x2f);
}
END_TEST

START_TEST(the_answer_of_the_old_process_does_not_count)
{
	run(LOCAL_ETCD_DATA);
	obeys = false;
	run(LOCAL_ETCD_RESTART);
	ck_assert_int_eq(result, -ETIMEDOUT);
	ck_assert_str_eq(orders, "start start restart");
	obeys = true;
	run(LOCAL_ETCD_RESTART);
	ck_assert_int_eq(result, 0);
}
END_TEST

START_TEST(one_with_other_settings_or_that_has_failed_is_restarted)
{
	static char other[] = "127.0.0.1 13002 13003";

	run(LOCAL_ETCD_DATA);
	process.setup = other;
	run(LOCAL_ETCD_DATA);
	ck_assert_int_eq(result, 0);
	process.state = SUPERVISOR_FAILED;
	run(LOCAL_ETCD_DATA);
	ck_assert_int_eq(result, 0);
	ck_assert_str_eq(orders, "start start restart start restart");
	process.state = SUPERVISOR_FAILED;
	process.why = "data differ";
	obeys = false;
	run(LOCAL_ETCD_DATA);
	ck_assert_int_eq(result, -EIO);
	ck_assert_str_eq(reason, "data differ");
}
END_TEST

START_TEST(other_settings_need_no_pause_after_a_failure)
{
	run(LOCAL_ETCD_DATA);
	process.state = SUPERVISOR_STARTING;
	process.why = "etcd can't start yet";
	obeys = false;
	run(LOCAL_ETCD_DATA);
	ck_assert_str_eq(orders, "start start");
	conf->etcd.peer_port++;
	run(LOCAL_ETCD_DATA);
	ck_assert_str_eq(orders, "start start start restart");
}
END_TEST

START_TEST(nothing_is_started_for_somebody_who_has_gone)
{
	bool ready = false;

	begin(LOCAL_ETCD_DATA, USEC_PER_SEC);
	local_etcd_forget(local);
	ck_assert(local_etcd_busy(local));
	while (local_etcd_busy(local))
		fake_run_for(loop, USEC_PER_MSEC);
	ck_assert_str_eq(orders, "");
	ck_assert(!done && !ready);
}
END_TEST

static void on_ready(void *arg)
{
	ck_assert(!local_etcd_busy(local));
	*(bool *)arg = true;
}

START_TEST(the_next_one_waits_for_its_turn)
{
	const struct local_etcd_setup what = make_setup();
	bool ready = false;

	begin(LOCAL_ETCD_FILES, USEC_PER_SEC);
	ck_assert_int_eq(
		local_etcd_run(local, &what, LOCAL_ETCD_FILES, 1, on_done, NULL, NULL), -EBUSY);
	local_etcd_wait(local, on_ready, &ready);
	fake_run_until(loop, &ready, "nothing is under way");
	ck_assert(done);
}
END_TEST

START_TEST(two_archives_of_one_second_have_different_names)
{
	CLEANUP(freep) char *first = local_etcd_aside_name();
	CLEANUP(freep) char *second = local_etcd_aside_name();

	ck_assert_str_lt(first, second);
}
END_TEST

START_TEST(data_are_set_aside_and_forgotten)
{
	struct local_etcd_facts facts;

	run(LOCAL_ETCD_DATA);
	make_data(CLUSTER_DATA);
	local_etcd_facts(local, &facts);
	ck_assert(facts.data);
	ck_assert_int_eq(local_etcd_set_aside(local, "data-1", on_done, NULL, NULL), 0);
	fake_run_until(loop, &done, "the data are set aside");
	ck_assert_int_eq(result, 0);
	ck_assert(exists(conf->paths.etcd_dir, "data-1/member/wal"));
	ck_assert(!exists(conf->paths.etcd_dir, CLUSTER_DATA));
	ck_assert_uint_eq(noted(), 0);
}
END_TEST

START_TEST(nothing_is_renamed_for_somebody_who_has_gone)
{
	make_data(CLUSTER_DATA);
	ck_assert_int_eq(local_etcd_set_aside(local, NULL, on_done, NULL, NULL), 0);
	local_etcd_forget(local);
	while (local_etcd_busy(local))
		fake_run_for(loop, USEC_PER_MSEC);
	ck_assert(!done && exists(conf->paths.etcd_dir, CLUSTER_DATA));
}
END_TEST

START_TEST(nobody_waits_for_a_supervisor_that_is_away)
{
	obeys = false;
	process.state = SUPERVISOR_UNKNOWN;
	process.why = "the supervisor of etcd can't be reached";
	make_data(CLUSTER_DATA);
	ck_assert_int_eq(local_etcd_set_aside(local, NULL, on_done, NULL, NULL), 0);
	fake_run_until(loop, &done, "it is told");
	ck_assert_int_eq(result, -EHOSTDOWN);
	ck_assert_str_eq(reason, process.why);
	ck_assert(exists(conf->paths.etcd_dir, CLUSTER_DATA));
}
END_TEST

START_TEST(a_damaged_marker_is_ignored)
{
	CLEANUP(freep) char *cfg = file_join(conf->paths.config_dir, "cfg");
	CLEANUP(freep) char *path = file_join(conf->paths.config_dir, CLUSTER_MARKER);

	ck_assert_int_eq(mkdir(cfg, 0700), 0);
	ck_assert_int_eq(file_replace_unsynced(path, "{\"cluster\":", 11, 0600, NULL), 0);
	ck_assert_uint_eq(noted(), 0);
}
END_TEST

/* As many as the registry has room for. */
START_TEST(thousands_of_deleted_members_are_refused)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_CONFIG);
	struct local_etcd_setup what = make_setup();
	CLEANUP(json_freep) json *config = NULL;
	CLEANUP(buf_done) struct buf text = BUF_INIT(65536);
	const char *hashes[4000];
	const char *name;

	for (size_t i = 0; i < ARRAY_SIZE(hashes); i++)
		hashes[i] = xasprintf("sha256:%064zu", i);
	what.revoked = hashes;
	what.n_revoked = ARRAY_SIZE(hashes);
	ck_assert_int_eq(local_etcd_run(local, &what, LOCAL_ETCD_FILES, 1, on_done, NULL, NULL), 0);
	fake_run_until(loop, &done, "the files are written");
	ck_assert_msg(result == 0, "%s", reason);
	ck_assert_int_eq(file_read(path, &text, NULL), 0);
	ck_assert_int_eq(json_parse(buf_cstr(&text), text.len, &config, NULL), 0);
	ck_assert_int_eq(json_str(config, "name", &name, NULL), 0);
	ck_assert_str_eq(name, "mgt1");
	for (size_t i = 0; i < ARRAY_SIZE(hashes); i++)
		free((char *)(uintptr_t)hashes[i]);
}
END_TEST

#define NAMED (INT64_C(1767571200) * USEC_PER_SEC) /* 20260105-000000 */

START_TEST(failed_attempts_push_out_no_data)
{
	static const struct {
		const char *name;
		bool kept;
	} folders[] = {{"data-20260101-000000", true}, {"data-20260102-000000", true},
		{"data-20260102-000001-attempt", false}, {"data-20260103-000000", true},
		{"data-20260103-000000-attempt", true}, {"data-20260103-000001-attempt", false},
		{"data-20260103-000002-attempt", false}, {"data-20260103-000003-attempt", true},
		{"data-20260104-000000-mine", true}};

	for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
		make_data(folders[i].name);
	aside_sweep(worker, conf->paths.etcd_dir, NAMED);
	worker_complete_jobs(worker, 60 * USEC_PER_SEC);
	for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
		ck_assert_int_eq(exists(conf->paths.etcd_dir, folders[i].name), folders[i].kept);
}
END_TEST

START_TEST(only_the_latest_data_are_kept)
{
	static const char *const names[] = {"data-20260101-000000", "data-20260102-000000",
		"data-20260103-000000", "data-20260104-000000", "data-20260105-000000"};

	make_data("data-mine");
	make_data(CLUSTER_DATA);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		make_data(names[i]);
	aside_sweep(worker, conf->paths.etcd_dir, NAMED);
	worker_complete_jobs(worker, 60 * USEC_PER_SEC);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		ck_assert_int_eq(exists(conf->paths.etcd_dir, names[i]),
			i + ASIDE_KEPT >= ARRAY_SIZE(names));
	ck_assert(exists(conf->paths.etcd_dir, "data-mine/member/wal"));
	ck_assert(exists(conf->paths.etcd_dir, "data/member/wal"));
}
END_TEST

START_TEST(data_with_later_names_do_not_push_out_the_latest)
{
	static const char *const names[] = {"data-20420101-000000", "data-20420102-000000",
		"data-20420103-000000", "data-20260105-000000"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		make_data(names[i]);
	aside_sweep(worker, conf->paths.etcd_dir, NAMED);
	worker_complete_jobs(worker, 60 * USEC_PER_SEC);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		ck_assert_int_eq(exists(conf->paths.etcd_dir, names[i]), i > 0);
}
END_TEST

START_TEST(a_certificate_of_a_wrong_clock_is_replaced)
{
	const usec_t day = 86400 * USEC_PER_SEC;

	ck_assert(!cluster_certificate_is_old(TEST_NOW, TEST_NOW));
	ck_assert(!cluster_certificate_is_old(TEST_NOW, TEST_NOW + 20 * day));
	ck_assert(cluster_certificate_is_old(TEST_NOW, TEST_NOW + 40 * day));
	ck_assert(cluster_certificate_is_old(TEST_NOW, TEST_NOW - day / 24));
	ck_assert(cluster_certificate_is_old(0, TEST_NOW));
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("cluster/local");
	TCase *t = tcase_create("local");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, the_first_etcd_is_started_and_noted);
	tcase_add_test(t, a_new_member_is_noted_before_it_starts);
	tcase_add_test(t, the_answer_of_the_old_process_does_not_count);
	tcase_add_test(t, one_with_other_settings_or_that_has_failed_is_restarted);
	tcase_add_test(t, other_settings_need_no_pause_after_a_failure);
	tcase_add_test(t, nothing_is_started_for_somebody_who_has_gone);
	tcase_add_test(t, the_next_one_waits_for_its_turn);
	tcase_add_test(t, two_archives_of_one_second_have_different_names);
	tcase_add_test(t, data_are_set_aside_and_forgotten);
	tcase_add_test(t, nothing_is_renamed_for_somebody_who_has_gone);
	tcase_add_test(t, nobody_waits_for_a_supervisor_that_is_away);
	tcase_add_test(t, a_damaged_marker_is_ignored);
	tcase_add_test(t, thousands_of_deleted_members_are_refused);
	tcase_add_test(t, only_the_latest_data_are_kept);
	tcase_add_test(t, data_with_later_names_do_not_push_out_the_latest);
	tcase_add_test(t, failed_attempts_push_out_no_data);
	tcase_add_test(t, a_certificate_of_a_wrong_clock_is_replaced);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(suite)
