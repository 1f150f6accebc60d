/*
 * supervisor_step() compares what should run with what runs, and is called after each event. Orders only change fields.
 * This process has no lease to renew, so it reads small files and looks at folders in its loop; what has to be synced is
 * for the worker thread.
 *
 * What can go wrong:
 *  - The supervisor is killed: the kernel kills etcd (supervisor/process.h), and the next supervisor starts it again.
 *  - etcd can't write its output, because the supervisor is stopped: etcd waits.
 *  - The disk is full: `wanted` can't be written. The agent is told, and etcd is started nevertheless.
 */
#include "config.h"
#include "supervisor/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "core/etcd_version.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/logsink.h"
#include "log/notify.h"
#include "supervisor/data_version.h"
#include "supervisor/ending.h"
#include "supervisor/etcdlog.h"
#include "supervisor/folder.h"
#include "supervisor/installed.h"
#include "supervisor/launch.h"
#include "supervisor/process.h"
#include "supervisor/restorer.h"
#include "supervisor/server.h"
#include "wire/json.h"

#define IDLE_MAX       (10 * USEC_PER_SEC)
#define AGENT_PATIENCE (10 * USEC_PER_SEC)
#define LOOK	       USEC_PER_SEC /* for data of an etcd that began without any */

#define WANTED_TEXT                                                                                \
	"The agent of the collective wants etcd to run here, as long as this file exists.\n"

struct supervisor {
	const char *folder;
	char *wanted_file, *etcd_json, *wal;
	struct loop *loop;
	struct worker *worker;
	struct server *server;
	struct installed *installed;
	struct etcdlog *log;
	struct process *process;   /* NULL: etcd does not run */
	struct restorer *restorer; /* NULL: no snapshot is being restored */
	struct server_reply restore_reply;
	char *snapshot; /* its restore waits for the versions of the programs; NULL: none does */
	bool checked;	/* that snapshot has a hash */
	struct loop_timer *again; /* starts etcd after a pause */
	struct loop_timer *look, *idle;
	struct loop_signal *signals[2];
	bool wanted;
	bool first;		     /* it may start without data */
	bool ending;		     /* this process was told to end */
	bool waits;		     /* for the first order of the agent */
	bool missing;		     /* it has failed only because no etcd that fits is installed */
	bool restart;		     /* was ordered, and waits for the versions of the programs */
	bool damaged;		     /* it has failed because of its data */
	enum supervisor_state state; /* while no process runs */
	char *why;
	usec_t since;		       /* start of the process */
	char *running;		       /* its version */
	char *setup;		       /* "collective-setup" of its configuration; NULL: none */
	struct etcd_versions versions; /* that a program has to fit */
	usec_t pause;		       /* as it was before the last start; 0: none */
};

/* ---- etcd's folder ---- */

/*
 * What the supervisor reads in paths.etcd_dir before it starts etcd. The agent adds members to etcd.json
 * that etcd ignores; etcd itself reports a file that is missing or malformed.
 */

#define ETCD_JSON_MAX ((size_t)64 << 10)
#define SETUP_MAX     1000

/* NULL: it can't be read. */
static json *etcd_folder_read_config(const char *path)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ETCD_JSON_MAX);
	json *config = NULL;

	if (file_read(path, &text, NULL) < 0 ||
		json_parse(buf_cstr(&text), text.len, &config, NULL) < 0)
		return NULL;
	return config;
}

/* "collective-setup", by which the agent knows whether a process has its present configuration. New; NULL: there is none. */
static char *etcd_folder_setup(const char *etcd_json)
{
	CLEANUP(json_freep) json *config = etcd_folder_read_config(etcd_json);
	const char *setup = json_text(json_get(config, "collective-setup"));

	return setup && strlen(setup) <= SETUP_MAX ? xstrdup(setup) : NULL;
}

/* Updates what a program has to fit. running: etcd has been running since the last call. */
static void etcd_folder_versions(const char *folder, bool running, struct etcd_versions *versions)
{
	CLEANUP(freep) char *etcd_json = file_join(folder, "etcd.json");
	CLEANUP(freep) char *database = file_join(folder, "data/member/snap/db");
	CLEANUP(freep) char *wal = file_join(folder, "data/member/wal");
	CLEANUP(json_freep) json *config = etcd_folder_read_config(etcd_json);
	const struct etcd_versions before = *versions;
	const json *one;

	*versions = (struct etcd_versions){.old_log = false};
	json_foreach (one, json_get(config, "collective-versions")) {
		if (json_text(one))
			etcd_versions_add(versions, json_text(one));
	}
	/* a running etcd may have reused a page while it was read */
	if (file_exists(wal) && !data_version_read(database, versions->data) && running)
		memcpy(versions->data, before.data, sizeof(versions->data));
	if (file_exists(wal) && !data_version_read_stale(database, &versions->stale_members) &&
		running)
		versions->stale_members = before.stale_members;
	if (!text_starts(versions->data, ETCD_VERSION_NEW_LOG "."))
		return;
	/* a cluster of this version adds no old entries, so the log is not read again and again */
	if (!running || before.old_log || !text_eq(before.data, versions->data))
		versions->old_log = data_version_has_old_log(wal);
}

static void supervisor_step(struct supervisor *s);
static void supervisor_try_restore(struct supervisor *s);

/* ---- status ---- */

/* Takes over why. */
static void supervisor_set(struct supervisor *s, enum supervisor_state state, char *why)
{
	if (why && !text_eq(why, s->why))
		log_line(state == SUPERVISOR_STARTING ? LOG_LEVEL_WARNING : LOG_LEVEL_ERROR,
			"supervisor", "%s", why);
	free(s->why);
	s->why = why;
	s->state = state;
}

static bool supervisor_is_held(const struct supervisor *s)
{
	return s->state == SUPERVISOR_FAILED || s->state == SUPERVISOR_REMOVED;
}

/* NULL: a program fits, or there is none at all and no etcd runs. */
static const char *supervisor_unfit(const struct supervisor *s)
{
	return (s->process || *installed_version(s->installed)) && !*installed_program(s->installed)
		       ? installed_trouble(s->installed)
		       : NULL;
}

static void supervisor_tell(struct supervisor *s)
{
	struct supervisor_status status = {.state = s->state,
		.why = s->why ? s->why : "",
		.running = "",
		.setup = "",
		.output = s->state == SUPERVISOR_FAILED ? etcdlog_kept(s->log) : "",
		.installed = installed_version(s->installed),
		.programs = *installed_programs(s->installed),
		.unfit = supervisor_unfit(s),
		.old_log = s->versions.old_log,
		.stale_members = s->versions.stale_members,
		.data = !file_is_missing(s->wal)};

	status.damaged = s->damaged && s->state == SUPERVISOR_FAILED && s->wanted && !s->process;
	if (s->process) {
		status.state = SUPERVISOR_RUNNING;
		status.why = status.output = "";
		status.pid = process_pid(s->process);
		status.since = s->since;
		status.running = s->running;
		status.setup = s->setup ? s->setup : "";
	} else if (!s->wanted) {
		status.state = SUPERVISOR_STOPPED;
		status.why = installed_trouble(s->installed);
		status.output = "";
	}
	server_tell(s->server, &status);
}

/* ---- etcd ---- */

/* A restore uses the programs that fit its snapshot. */
static void supervisor_read_versions(struct supervisor *s)
{
	if (s->restorer)
		return;
	/* data that are not wanted will be archived, and say nothing about the next start */
	if (s->wanted)
		etcd_folder_versions(s->folder, s->process != NULL, &s->versions);
	else
		s->versions = (struct etcd_versions){.old_log = false};
	installed_require(s->installed, &s->versions);
}

static void supervisor_on_end(const siginfo_t *info, void *arg)
{
	struct supervisor *s = arg;
	bool told = process_stopping(s->process);
	struct ending ending = {.state = SUPERVISOR_STARTING};

	process_free(TAKE(s->process));
	/* told to end, it dies of the signal; status 0 has its own meaning nevertheless */
	if (!told || (info->si_code == CLD_EXITED && info->si_status == 0))
		ending = ending_judge(info, etcdlog_reason(s->log), loop_now(s->loop) - s->since,
			s->pause, folder_is_full(s->wal));
	else
		log_info("supervisor", "etcd exited");
	s->pause = ending.pause;
	s->damaged = ending.damaged;
	supervisor_set(s, ending.state, ending.why);
	if (ending.pause)
		loop_timer_after(s->again, ending.pause);
	supervisor_step(s);
}

static void supervisor_start_etcd(struct supervisor *s)
{
	CLEANUP(freep) char *config = xasprintf("--config-file=%s", s->etcd_json);
	const char *const argv[] = {installed_program(s->installed), config, NULL};
	const struct process_config process = {
		.loop = s->loop, .argv = argv, .log = s->log, .ended = supervisor_on_end, .arg = s};
	struct err err = {""};

	free(s->setup);
	s->setup = etcd_folder_setup(s->etcd_json);
	if (process_new(&s->process, &process, &err) < 0) {
		supervisor_set(s, SUPERVISOR_STARTING, xstrdup(err.text));
		loop_timer_after(s->again, ENDING_RETRY);
		return;
	}
	s->since = loop_now(s->loop);
	free(s->running);
	s->running = xstrdup(installed_version(s->installed));
	supervisor_set(s, SUPERVISOR_STARTING, NULL);
	log_info("supervisor", "etcd %s is running (process %d)", s->running,
		process_pid(s->process));
	if (s->first)
		loop_timer_after(s->look, LOOK);
}

/* etcd would take files that it can't open for missing or damaged ones, and the data would be replaced. */
static bool supervisor_may_use_data(struct supervisor *s)
{
	struct err err = {""};

	if (folder_check_data(s->folder, &err) == 0)
		return true;
	if (folder_has_other_owner(s->folder)) {
		/* This process can't change its user again. The agent starts another one. */
		log_info("supervisor", "exiting because %s has a new owner", s->folder);
		s->ending = true;
		return false;
	}
	supervisor_set(s, SUPERVISOR_STARTING, xstrdup(err.text));
	loop_timer_after(s->again, ENDING_RETRY);
	return false;
}

/* Starts etcd, or sets the reason why not. */
static void supervisor_try(struct supervisor *s)
{
	char *why = NULL;

	if (!installed_look(s->installed) || !supervisor_may_use_data(s))
		return;
	supervisor_read_versions(s);
	s->missing = !*installed_program(s->installed);
	if (file_exists(s->wal))
		s->first = false;
	else if (!s->first && !s->missing)
		why = xasprintf("etcd has no data: %s is missing", s->wal);
	s->damaged = !why && !s->missing && folder_log_is_lost(s->wal);
	if (s->missing)
		why = xstrdup(installed_trouble(s->installed));
	else if (s->damaged)
		why = xasprintf("etcd's data is damaged: %s has no *.wal file", s->wal);
	if (!why) {
		supervisor_start_etcd(s);
		return;
	}
	etcdlog_begin(s->log);
	supervisor_set(s, SUPERVISOR_FAILED, why);
}

/* An etcd that runs is not ended for a program that must not start. */
static void supervisor_try_restart(struct supervisor *s)
{
	if (s->process && !installed_look(s->installed))
		return;
	s->restart = false;
	if (!s->process)
		return;
	supervisor_read_versions(s);
	if (supervisor_unfit(s))
		log_warning("supervisor", "not restarting etcd: %s", supervisor_unfit(s));
	else
		process_stop(s->process);
}

static void supervisor_step(struct supervisor *s)
{
	bool wanted = s->wanted && !s->ending;

	if (s->restart)
		supervisor_try_restart(s);
	if (s->snapshot && installed_look(s->installed))
		supervisor_try_restore(s);
	if (s->process && !wanted)
		process_stop(s->process);
	if (!s->process && wanted && !s->restorer && !supervisor_is_held(s) &&
		loop_timer_due(s->again) == USEC_NEVER)
		supervisor_try(s);
	if (!s->process && s->ending)
		loop_stop(s->loop);
	supervisor_tell(s);
}

static void supervisor_on_again(void *arg)
{
	struct supervisor *s = arg;

	if (s->waits)
		log_info("supervisor", "collectived has not connected: starting etcd without it");
	s->waits = false;
	s->state = SUPERVISOR_STARTING;
	supervisor_step(s);
}

/* Once there are data, etcd never starts without them again. */
static void supervisor_on_look(void *arg)
{
	struct supervisor *s = arg;

	if (file_exists(s->wal))
		s->first = false;
	else if (s->process)
		loop_timer_after(s->look, LOOK);
	supervisor_tell(s);
}

/* ---- orders ---- */

struct stored {
	struct supervisor *supervisor;
	struct server_reply reply;
};

static void supervisor_on_stored(int rc, const char *why, void *arg)
{
	struct stored *stored = arg;

	if (rc < 0)
		log_error("supervisor",
			"etcd might not be started or stopped as intended at the next boot: %s",
			why);
	server_answer(stored->supervisor->server, stored->reply, rc, why);
	free(stored);
}

/* Whatever was in the way: it is tried at once. */
static void supervisor_release(struct supervisor *s)
{
	loop_timer_at(s->again, USEC_NEVER);
	s->waits = false;
	s->pause = 0;
	s->missing = false;
	supervisor_set(s, SUPERVISOR_STARTING, NULL);
}

static void supervisor_on_installed(void *arg)
{
	struct supervisor *s = arg;

	supervisor_read_versions(s);
	if (s->missing && *installed_program(s->installed))
		supervisor_release(s);
	else if (s->missing && s->wanted)
		supervisor_set(s, SUPERVISOR_FAILED, xstrdup(installed_trouble(s->installed)));
	supervisor_step(s);
}

static void supervisor_want(
	struct supervisor *s, bool wanted, bool first, struct server_reply reply)
{
	struct writes *writes = writes_new();
	struct stored *stored = xcalloc(1, sizeof(*stored));

	if (wanted != s->wanted || (first && !s->first) || s->waits)
		supervisor_release(s);
	if (wanted != s->wanted)
		log_info("supervisor",
			wanted ? "the agent asked to run etcd" : "the agent asked to stop etcd");
	s->wanted = wanted;
	s->first = first;
	supervisor_read_versions(s);
	*stored = (struct stored){.supervisor = s, .reply = reply};
	if (wanted)
		writes_replace(writes, s->wanted_file, WANTED_TEXT, strlen(WANTED_TEXT), 0600);
	else
		writes_remove(writes, s->wanted_file);
	(void)worker_write(s->worker, writes, supervisor_on_stored, stored);
}

static void supervisor_on_restored(int rc, const char *why, void *arg)
{
	struct supervisor *s = arg;

	if (rc == 0)
		log_info("supervisor", "etcd's data was restored from a snapshot");
	server_answer(s->server, s->restore_reply, rc, why);
	restorer_free(TAKE(s->restorer));
	supervisor_step(s);
}

static bool supervisor_fits_snapshot(struct supervisor *s, const char *file)
{
	CLEANUP(freep) char *path = file_join(s->folder, file);
	struct etcd_versions versions = {.old_log = false};

	(void)data_version_read(path, versions.data);
	installed_require(s->installed, &versions);
	return !supervisor_unfit(s);
}

static void supervisor_try_restore(struct supervisor *s)
{
	const struct restorer_config config = {.loop = s->loop,
		.worker = s->worker,
		.installed = s->installed,
		.folder = s->folder,
		.done = supervisor_on_restored,
		.arg = s};
	CLEANUP(freep) char *file = TAKE(s->snapshot);

	if (!supervisor_fits_snapshot(s, file)) {
		server_answer(s->server, s->restore_reply, -EPROTONOSUPPORT, supervisor_unfit(s));
		supervisor_read_versions(s);
		return;
	}
	s->restorer = restorer_new(&config, file, s->checked);
}

static void supervisor_restore_snapshot(
	struct supervisor *s, const struct supervisor_order *order, struct server_reply reply)
{
	bool restoring = s->snapshot || s->restorer;

	if (s->process || s->wanted || restoring) {
		server_answer(s->server, reply, -EBUSY,
			restoring ? "another snapshot is being restored" : "etcd is not stopped");
		return;
	}
	if (!*order->file || order->file[0] == '/' || strstr(order->file, "..")) {
		server_answer(
			s->server, reply, -EINVAL, "the snapshot must be below paths.etcd_dir");
		return;
	}
	s->restore_reply = reply;
	s->snapshot = xstrdup(order->file);
	s->checked = order->checked;
}

static void supervisor_on_order(
	const struct supervisor_order *order, struct server_reply reply, void *arg)
{
	struct supervisor *s = arg;

	switch (order->kind) {
	case SUPERVISOR_START:
		supervisor_want(s, true, order->first, reply);
		break;
	case SUPERVISOR_STOP:
		supervisor_want(s, false, false, reply);
		break;
	case SUPERVISOR_RESTART:
		if (s->wanted)
			supervisor_release(s);
		s->restart = s->wanted;
		server_answer(s->server, reply, 0, "");
		break;
	case SUPERVISOR_RESTORE:
		supervisor_restore_snapshot(s, order, reply);
		break;
	case SUPERVISOR_ORDERS:
		break;
	}
	supervisor_step(s);
}

/* ---- life ---- */

static void supervisor_on_signal(int signo UNUSED, void *arg)
{
	struct supervisor *s = arg;

	s->ending = true;
	supervisor_step(s);
}

static void supervisor_on_idle(void *arg)
{
	struct supervisor *s = arg;
	usec_t since = server_idle_since(s->server);

	launch_limit_log(s->folder);
	if (!s->wanted && !s->process && !s->restorer && since != USEC_NEVER &&
		loop_now(s->loop) - since >= IDLE_MAX) {
		log_info("supervisor", "exiting because etcd is not needed here");
		s->ending = true;
		supervisor_step(s);
		return;
	}
	loop_timer_after(s->idle, IDLE_MAX / 4);
}

/* The agent may know by now that the cluster of this etcd was given up. etcd is started without it only if it does not
 * come. */
static void supervisor_wait_for_agent(struct supervisor *s)
{
	s->waits = true;
	/* each boot begins so: nothing to log */
	s->why = xstrdup("the database has not started yet (waiting for collectived)");
	loop_timer_after(s->again, AGENT_PATIENCE);
}

static int supervisor_serve(struct supervisor *s, const struct conf *conf, struct err *err)
{
	const struct installed_config installed = {.loop = s->loop,
		.program = conf->etcd.program,
		.trusted = conf->trusted,
		.changed = supervisor_on_installed,
		.arg = s};
	int rc =
		server_new(&s->server, s->loop, conf->etcd.supervisor, supervisor_on_order, s, err);

	if (rc == 0)
		rc = folder_become_owner(s->folder, err);
	if (rc == 0)
		rc = worker_new(&s->worker, s->loop, err);
	if (rc < 0)
		return rc;
	s->installed = installed_new(&installed);
	s->log = etcdlog_new(s->loop);
	s->again = loop_timer_new(s->loop, "again", supervisor_on_again, s);
	s->look = loop_timer_new(s->loop, "look", supervisor_on_look, s);
	s->idle = loop_timer_new(s->loop, "idle", supervisor_on_idle, s);
	s->signals[0] = loop_signal_new(s->loop, SIGTERM, supervisor_on_signal, s);
	s->signals[1] = loop_signal_new(s->loop, SIGINT, supervisor_on_signal, s);
	s->state = SUPERVISOR_STARTING;
	s->wanted = !file_is_missing(s->wanted_file);
	if (s->wanted)
		supervisor_wait_for_agent(s);
	(void)installed_look(s->installed);
	supervisor_step(s);
	loop_timer_after(s->idle, IDLE_MAX);
	notify_send("READY=1");
	return loop_run(s->loop, err);
}

static void supervisor_close(struct supervisor *s)
{
	process_free(s->process);
	restorer_free(s->restorer);
	if (s->worker)
		worker_complete_jobs(s->worker, IDLE_MAX);
	worker_free(s->worker);
	installed_free(s->installed);
	for (size_t i = 0; i < ARRAY_SIZE(s->signals); i++)
		loop_signal_free(s->signals[i]);
	loop_timer_free(s->again);
	loop_timer_free(s->look);
	loop_timer_free(s->idle);
	etcdlog_free(s->log);
	if (s->server)
		server_free(s->server);
	loop_free(s->loop);
	free(s->wanted_file);
	free(s->etcd_json);
	free(s->wal);
	free(s->snapshot);
	free(s->why);
	free(s->running);
	free(s->setup);
}

int supervisor_run(const struct conf *conf)
{
	struct supervisor s = {.folder = conf->paths.etcd_dir};
	struct err err = {""};
	int lock = -1, null, rc;

	/* programs that are started need the first three descriptors */
	while ((null = open("/dev/null", O_RDWR)) >= 0 && null <= STDERR_FILENO)
		;
	close(null);
	logsink_use(STDERR_FILENO);
	s.wanted_file = file_join(s.folder, "wanted");
	s.etcd_json = file_join(s.folder, "etcd.json");
	s.wal = file_join(s.folder, "data/member/wal");
	rc = folder_make(s.folder, &err);
	if (rc == 0)
		rc = lock = folder_lock(s.folder, &err);
	if (rc >= 0)
		rc = loop_new(&s.loop, &err);
	if (rc == 0)
		rc = supervisor_serve(&s, conf, &err);
	if (rc < 0)
		log_error("supervisor", "%s", err.text);
	supervisor_close(&s);
	if (lock >= 0)
		close(lock);
	logsink_close();
	return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
