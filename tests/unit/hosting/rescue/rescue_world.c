#include "config.h"
#include "tests/unit/hosting/rescue/rescue_world.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/files.h"
#include "cluster/revoked.h"
#include "conf/conf.h"
#include "copy/recovery.h"
#include "copy/recovery_core.h"
#include "etcd/dbfile.h"
#include "identity/install.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "peers/sources.h"
#include "record/records.h"
#include "tests/lib/fixture.h"
#include "tests/lib/test_clock.h"

#define ADDRESS "10.0.0.3"
#define FORMER	"/member/wal/former" /* only the former data folder has it */

struct world w;
static char *folder;
static struct runtime rt;
static struct local_etcd *local;
static struct loop_timer *limit;

/* ---- the disk ---- */

static atomic_bool counting;

static bool power_is_cut(void)
{
	return w.cuts && w.fault_at && w.steps >= w.fault_at;
}

static bool step_fails(void)
{
	if (!counting || (++w.steps != w.fault_at && !power_is_cut()))
		return false;
	errno = EIO;
	return true;
}

int rename(const char *from, const char *to)
{
	return step_fails() ? -1 : renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char *path)
{
	return step_fails() ? -1 : unlinkat(AT_FDCWD, path, 0);
}

int fsync(int fd UNUSED)
{
	return step_fails() ? -1 : 0;
}

const char *world_path(const char *file)
{
	static char path[512];

	snprintf(path, sizeof(path), "%s/%s", w.conf->paths.etcd_dir, file);
	return path;
}

void world_write(const char *file, int64_t revision, const struct dbfile_change *change)
{
	struct collective_record collective = {.by = "mgt1", .founded = TEST_NOW};
	struct member_record member = {.name = "mgt3",
		.address = ADDRESS,
		.port = 13001,
		.joined = TEST_NOW,
		.invited_by = "mgt1",
		.version = "0.2.0"};
	CLEANUP(freep) char *id = NULL;
	CLEANUP(freep) char *own = NULL;
	bool counted = atomic_exchange(&counting, false);

	snprintf(collective.id, sizeof(collective.id), "%s", w.identity.bundle->id);
	memcpy(member.key, w.identity.key_hash, sizeof(member.key));
	id = collective_record_encode(&collective);
	ck_assert_int_eq(member_record_encode(&member, w.identity.bundle, &own, NULL), 0);

	const struct dbfile_change changes[] = {{2, "/c/collective", id},
		{3, "/c/members/mgt3", own},
		{revision, change ? change->key : "/c/pulse", change ? change->value : "mgt1"}};

	dbfile_write(world_path(file), WORLD_MEMBER, changes, revision ? 3 : 0);
	counting = counted;
}

int64_t world_revision(const char *file)
{
	struct etcd_dbfile_info info;
	int fd = open(world_path(file), O_RDONLY | O_CLOEXEC);

	ck_assert_msg(etcd_dbfile_info(fd, &info, NULL) == 0, "%s", file);
	close(fd);
	return info.revision;
}

/* ---- the supervisor, and etcd ---- */

static struct supervisor_status process;
static char *process_setup;
static usec_t answers_at;
static struct loop_timer *restoring;
static struct {
	supervisor_done_fn *done;
	void *arg;
	int64_t revision;
} restore;

struct supervisor_client *supervisor_client_new(const struct supervisor_client_config *c UNUSED)
{
	process = (struct supervisor_status){
		.state = SUPERVISOR_STOPPED, .why = "", .running = "", .setup = process_setup};
	return NULL;
}

void supervisor_client_free(struct supervisor_client *client UNUSED)
{
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client UNUSED)
{
	return &process;
}

/* A new process has the setup of the files. */
static void take_setup(void)
{
	struct local_etcd_facts facts;

	local_etcd_facts(local, &facts);
	free(process_setup);
	process_setup = xstrdup(facts.files->setup);
	process.setup = process_setup;
}

void supervisor_restart(struct supervisor_client *client UNUSED)
{
	w.starts++;
	process.pid++;
	take_setup();
	process.state = w.cannot_start ? SUPERVISOR_FAILED : SUPERVISOR_RUNNING;
	process.why = w.cannot_start ? w.cannot_start : "";
	answers_at = loop_now(w.loop) + w.start_takes;
}

void supervisor_start(struct supervisor_client *client, bool first)
{
	ck_assert(!first && !file_exists(world_path("data" FORMER)));
	if (process.state == SUPERVISOR_STOPPED)
		supervisor_restart(client);
}

void supervisor_stop(struct supervisor_client *client UNUSED)
{
	w.stops++;
	process.state = SUPERVISOR_STOPPED;
}

static void on_restored(void *arg UNUSED)
{
	if (w.restore == RESTORE_FAILS || power_is_cut()) {
		restore.done(-EIO, "expected sha256", restore.arg);
		return;
	}
	ck_assert_int_eq(file_remove_folder(world_path("data.restoring"), NULL), 0);
	world_write(SOURCE_OWN,
		w.restore == RESTORE_EMPTY ? 0 : restore.revision - (w.restore == RESTORE_OLDER),
		NULL);
	ck_assert_int_eq(file_make_folder(world_path("data/member/wal"), 0700, NULL), 0);
	restore.done(0, "", restore.arg);
}

void supervisor_restore(struct supervisor_client *client UNUSED, const char *file,
	bool checked UNUSED, supervisor_done_fn *done, void *arg)
{
	ck_assert(process.state == SUPERVISOR_STOPPED && !file_exists(world_path("data")));
	restore.done = done;
	restore.arg = arg;
	restore.revision = world_revision(file);
	loop_timer_after(restoring, 2 * USEC_PER_SEC);
}

void supervisor_forget_restore(struct supervisor_client *client UNUSED)
{
	loop_timer_at(restoring, USEC_NEVER);
}

struct etcd_cluster_call {
	struct loop_timer *timer;
	etcd_cluster_fn *done;
	void *arg;
};

int etcd_new(struct etcd **ret, struct loop *loop UNUSED, struct http *http UNUSED,
	const struct etcd_config *config, struct err *err UNUSED)
{
	snprintf(w.listens, sizeof(w.listens), "%s", config->endpoints[0]);
	*ret = NULL;
	return 0;
}

void etcd_free(struct etcd *etcd UNUSED)
{
}

void etcd_cluster_cancel(struct etcd_cluster_call *call)
{
	if (call)
		loop_timer_free(call->timer);
	free(call);
}

static void on_status(void *arg)
{
	const struct etcd_cluster_call call = *(struct etcd_cluster_call *)arg;
	const struct etcd_member_status status = {
		.id = 0x2f, .cluster_id = 0xc2, .leader = loop_now(w.loop) >= answers_at};

	etcd_cluster_cancel(arg);
	call.done(&(struct etcd_cluster_result){.outcome = ETCD_OK, .status = &status}, call.arg);
}

struct etcd_cluster_call *etcd_cluster_ask(struct etcd *etcd UNUSED,
	const struct etcd_cluster_request *request UNUSED, etcd_cluster_fn *done, void *arg)
{
	struct etcd_cluster_call *call = xmalloc(sizeof(*call));

	*call = (struct etcd_cluster_call){
		loop_timer_new(w.loop, "status", on_status, call), done, arg};
	loop_timer_after(call->timer, 0);
	return call;
}

/* ---- the member ---- */

const char *member_prefix(const struct member *m UNUSED)
{
	return "/c/";
}

struct replica *member_replica(struct member *m UNUSED)
{
	return NULL;
}

const struct recovery_profiles *member_profiles(const struct member *m UNUSED)
{
	return NULL;
}

/* An attempt takes a second. The real core says when to give up; test_recovery.c has the transactions. */
struct recovery {
	struct recovery_core core;
	struct recovery_config config;
	struct loop_timer *timer;
};

static void on_attempt(void *arg)
{
	struct recovery *recovery = arg;
	const struct recovery_config config = recovery->config;

	if (!w.cannot_recover) {
		w.recoveries++;
		config.done(0, "", false, config.arg);
	} else if (recovery_core_failed(&recovery->core, loop_now(w.loop))) {
		config.done(-ETIMEDOUT, w.cannot_recover, false, config.arg);
	} else {
		loop_timer_after(recovery->timer, USEC_PER_SEC);
		config.failed(w.cannot_recover, config.arg);
	}
}

struct recovery *recovery_new(const struct recovery_config *config)
{
	struct recovery *recovery = xmalloc(sizeof(*recovery));

	/* No member must reach the older data. */
	ck_assert(text_starts(w.listens, "https://127.") &&
		  !text_starts(w.listens, "https://127.0."));
	*recovery = (struct recovery){.config = *config,
		.timer = loop_timer_new(w.loop, "recovery", on_attempt, recovery)};
	loop_timer_after(recovery->timer, USEC_PER_SEC);
	return recovery;
}

void recovery_free(struct recovery *recovery)
{
	if (recovery)
		loop_timer_free(recovery->timer);
	free(recovery);
}

void revoked_read(struct revoked_list *list UNUSED, const struct replica *replica UNUSED)
{
}

void revoked_done(struct revoked_list *list UNUSED)
{
}

static char *on_address(void *arg UNUSED)
{
	return xstrdup(ADDRESS);
}

static bool on_may_begin(void *arg UNUSED)
{
	return true;
}

static const char *on_obstacle(const char *own UNUSED, void *arg UNUSED)
{
	return w.obstacle;
}

static void on_done(int rc, const char *why, void *arg UNUSED)
{
	ck_assert(!w.done);
	w.done = true;
	w.rc = err_set(&w.why, rc, "%s", why);
	rescue_free(TAKE(w.rescue));
	loop_stop(w.loop);
}

static void on_waits(const char *why, void *arg UNUSED)
{
	err_set(&w.waits, 0, "%s", why);
}

void world_begin(const char *file)
{
	const struct rescue_config config = {.rt = &rt,
		.local = local,
		.address = on_address,
		.file = file,
		.newest = w.newest,
		.may_begin = on_may_begin,
		.obstacle = on_obstacle,
		.done = on_done,
		.waits = on_waits};

	rescue_free(w.rescue);
	w.done = false;
	w.rescue = rescue_new(&config);
}

/* ---- the server ---- */

static void on_nothing(void *arg UNUSED)
{
}

static void on_limit(void *arg UNUSED)
{
	loop_stop(w.loop);
}

static void before_wait(void)
{
	if (counting && power_is_cut())
		loop_timer_after(limit, 0);
}

void world_run(usec_t time)
{
	counting = true;
	loop_timer_after(limit, time);
	ck_assert_int_eq(loop_run(w.loop, NULL), 0);
}

static void power_on(void)
{
	const struct local_etcd_config config = {.rt = &rt, .changed = on_nothing};

	ck_assert_int_eq(worker_new(&w.worker, w.loop, NULL), 0);
	rt = (struct runtime){.loop = w.loop,
		.worker = w.worker,
		.disk = w.worker,
		.conf = w.conf,
		.identity = &w.identity};
	ck_assert_int_eq(local_etcd_new(&local, &config, NULL), 0);
}

static void power_off(void)
{
	rescue_free(TAKE(w.rescue));
	local_etcd_free(local);
	worker_free(w.worker);
	counting = false;
	w.fault_at = 0;
}

void world_boot(void)
{
	power_off();
	power_on();
	w.done = false;
	if (!world_is_committed() && rescue_is_planned(w.conf, w.identity.bundle))
		world_begin(NULL);
}

static void write_files(void)
{
	const struct local_etcd_setup setup = {.from = "",
		.bundle = w.identity.bundle,
		.name = w.identity.name,
		.key_hash = w.identity.key_hash,
		.address = ADDRESS};
	CLEANUP(writes_freep) struct writes *writes = NULL;

	ck_assert_int_eq(cluster_files(&writes, w.conf, &setup, false, TEST_NOW, NULL), 0);
	cluster_marker_write(
		writes, &(struct cluster_marker){0xc1, WORLD_MEMBER}, w.conf->paths.config_dir);
	ck_assert_int_eq(writes_carry_out(writes, NULL), 0);
	world_write(SOURCE_OWN, WORLD_REVISION, NULL);
	ck_assert_int_eq(file_make_folder(world_path("data" FORMER), 0700, NULL), 0);
}

void world_set_up(void)
{
	CLEANUP(freep) char *cfg = NULL;

	memset(&w, 0, sizeof(w));
	test_clock_leaps = true;
	test_clock_before_wait = before_wait;
	folder = test_folder_new();
	w.identity = (struct identity){.name = "mgt3", .bundle = test_bundle_new()};
	w.identity.bundle->own_etcd = true;
	snprintf(w.identity.key_hash, sizeof(w.identity.key_hash), "sha256:%064d", 3);
	w.conf = conf_new();
	free(w.conf->paths.config_dir);
	free(w.conf->paths.etcd_dir);
	free(w.conf->paths.state_dir);
	w.conf->paths.state_dir = xstrdup(folder);
	w.conf->paths.config_dir = xstrdup(folder);
	w.conf->paths.etcd_dir = file_join(folder, "etcd");
	cfg = file_join(folder, "cfg");
	ck_assert_int_eq(file_make_folder(cfg, 0700, NULL), 0);
	write_files();
	process_setup = local_etcd_setup_text(w.conf, w.identity.bundle, ADDRESS);
	ck_assert_int_eq(loop_new(&w.loop, NULL), 0);
	limit = loop_timer_new(w.loop, "limit", on_limit, NULL);
	restoring = loop_timer_new(w.loop, "restoring", on_restored, NULL);
	power_on();
}

void world_tear_down(void)
{
	power_off();
	loop_timer_free(limit);
	loop_timer_free(restoring);
	loop_free(w.loop);
	bundle_free(w.identity.bundle);
	conf_free(w.conf);
	free(process_setup);
	test_folder_remove(folder);
}

/* ---- what is on the disk ---- */

bool world_is_committed(void)
{
	CLEANUP(freep) char *path = file_join(folder, INSTALL_BUNDLE);

	return file_exists(path);
}

static void assert_files(bool later, uint64_t cluster_id, size_t archives)
{
	struct cluster_files_facts files;
	struct cluster_marker marker;
	glob_t found = {0};

	cluster_files_read(&files, w.conf);
	ck_assert_int_eq(cluster_files_are_later(files.owner, w.identity.bundle), later);
	cluster_files_facts_done(&files);
	ck_assert_int_eq(cluster_marker_load(&marker, folder, NULL), 0);
	ck_assert_uint_eq(marker.cluster_id, cluster_id);
	(void)glob(world_path("data-*" FORMER), 0, NULL, &found);
	ck_assert_uint_eq(found.gl_pathc, archives);
	globfree(&found);
}

void world_assert_unchanged(void)
{
	ck_assert(!world_is_committed() && !rescue_is_planned(w.conf, w.identity.bundle));
	ck_assert(file_exists(world_path("data" FORMER)));
	assert_files(false, 0xc1, 0);
}

void world_assert_rescued(int64_t revision)
{
	ck_assert(world_is_committed() && !file_exists(world_path("data" FORMER)));
	ck_assert_int_eq(world_revision(SOURCE_OWN), revision);
	assert_files(true, 0xc2, 1);
}
