/*
 * An operation writes files on the worker, tells the supervisor, and then asks etcd for its status again and again until
 * it answers, fails, or the time is over. The first answer shows which etcd member this server is; the marker is written
 * then.
 */
#include "config.h"
#include "cluster/local.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "trust/bundle.h"

#define POLL_PERIOD  (50 * USEC_PER_MSEC)
#define POLL_TIMEOUT USEC_PER_SEC
#define STOP_TIMEOUT                                                                               \
	(45 * USEC_PER_SEC) /* the supervisor kills an etcd that does not end in 30 s */

enum local_step {
	LOCAL_IDLE,
	LOCAL_WRITING,	/* the files */
	LOCAL_STARTING, /* until etcd answers */
	LOCAL_MARKING,	/* writes the marker */
	LOCAL_STOPPING,
	LOCAL_RENAMING, /* the data folder */
};

struct local_etcd {
	struct local_etcd_config config;
	struct supervisor_client *supervisor;
	struct cluster_marker marker;  /* on disk */
	struct cluster_marker marking; /* while it is being written */
	enum local_step step;
	enum local_etcd_start start;
	struct cluster_files_facts files;   /* on disk */
	struct cluster_files_facts writing; /* while they are being written */
	char *setup;			    /* as the process should have it; NULL: not known yet */
	bool mended;			    /* the last start had another setup */
	char former[ETCD_RECORD_RUN_MAX];   /* the process that is to be replaced; "": none is */
	char *url;
	char *aside; /* new name of the data folder; NULL: one with the time */
	usec_t deadline;
	struct loop_timer *poll;
	struct worker_job *job;
	struct etcd *client; /* of this server's etcd alone */
	struct etcd_cluster_call *call;
	local_etcd_done_fn *done;
	void *arg;
	struct loop_defer *idle; /* calls ready */
	void (*ready)(void *arg);
	void *ready_arg;
};

/* ---- the end of an operation ---- */

static void local_etcd_finish(struct local_etcd *l, int rc, const char *why)
{
	local_etcd_done_fn *done = TAKE(l->done);
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	l->step = LOCAL_IDLE;
	loop_timer_at(l->poll, USEC_NEVER);
	etcd_cluster_cancel(TAKE(l->call));
	etcd_free(TAKE(l->client));
	loop_defer_schedule(l->idle);
	if (done)
		done(rc, text.text, l->arg);
}

static void local_etcd_on_idle(void *arg)
{
	struct local_etcd *l = arg;
	void (*ready)(void *arg) = l->ready;

	if (!ready || l->step != LOCAL_IDLE)
		return;
	l->ready = NULL;
	ready(l->ready_arg);
}

void local_etcd_wait(struct local_etcd *l, void (*ready)(void *arg), void *arg)
{
	l->ready = ready;
	l->ready_arg = arg;
	loop_defer_schedule(l->idle);
}

void local_etcd_forget(struct local_etcd *l)
{
	l->done = NULL;
	l->ready = NULL;
	/* only its answer is waited for, and nothing depends on that: others need not wait, too */
	if (l->step == LOCAL_STARTING && l->marker.id)
		local_etcd_finish(l, 0, "");
}

static void local_etcd_on_marked(int rc, const char *why, void *arg)
{
	struct local_etcd *l = arg;

	l->job = NULL;
	if (rc == 0)
		l->marker = l->marking;
	local_etcd_finish(l, rc, why);
}

/* ---- the process ---- */

/* "": none runs. */
static void local_etcd_name_run(const struct local_etcd *l, char ret[ETCD_RECORD_RUN_MAX])
{
	const struct supervisor_status *process = supervisor_status(l->supervisor);

	*ret = '\0';
	if (process->state == SUPERVISOR_RUNNING)
		snprintf(
			ret, ETCD_RECORD_RUN_MAX, "%d-%" PRId64, (int)process->pid, process->since);
}

/* The process is there that the operation has asked for. */
static bool local_etcd_is_started(const struct local_etcd *l)
{
	char run[ETCD_RECORD_RUN_MAX];

	local_etcd_name_run(l, run);
	return *run && !text_eq(run, l->former) &&
	       text_eq(supervisor_status(l->supervisor)->setup, l->setup);
}

static void local_etcd_order(struct local_etcd *l)
{
	const struct supervisor_status *process = supervisor_status(l->supervisor);
	/* the supervisor does not start such a one again by itself, or only later */
	bool held = process->state == SUPERVISOR_FAILED || process->state == SUPERVISOR_REMOVED;
	bool outdated = process->state == SUPERVISOR_RUNNING && !text_eq(process->setup, l->setup);
	/* what it has failed with is over */
	bool mended = process->state == SUPERVISOR_STARTING && l->mended;
	bool restart = held || outdated || mended || l->start == LOCAL_ETCD_RESTART;

	l->former[0] = '\0';
	if (restart)
		local_etcd_name_run(l, l->former);
	supervisor_start(
		l->supervisor, l->start == LOCAL_ETCD_FOUND || l->start == LOCAL_ETCD_JOIN);
	if (restart)
		supervisor_restart(l->supervisor);
}

/* ---- until etcd answers ---- */

static void local_etcd_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct local_etcd *l = arg;
	struct cluster_marker marker;
	struct writes *writes;

	l->call = NULL;
	/* without a leader it serves nothing */
	if (result->outcome != ETCD_OK || !result->status->leader) {
		loop_timer_after(l->poll, POLL_PERIOD);
		return;
	}
	marker = (struct cluster_marker){
		.cluster_id = result->status->cluster_id, .id = result->status->id};
	if (marker.cluster_id == l->marker.cluster_id && marker.id == l->marker.id) {
		local_etcd_finish(l, 0, "");
		return;
	}
	log_info("etcd", "this server is member %" PRIx64 " of the etcd cluster %" PRIx64,
		marker.id, marker.cluster_id);
	l->marking = marker;
	writes = writes_new();
	cluster_marker_write(writes, &marker, l->config.rt->conf->paths.config_dir);
	l->step = LOCAL_MARKING;
	l->job = worker_write(l->config.rt->worker, writes, local_etcd_on_marked, l);
}

static void local_etcd_ask(struct local_etcd *l)
{
	const struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_STATUS, .at = l->url, .timeout = POLL_TIMEOUT};

	if (!l->call)
		l->call = etcd_cluster_ask(l->client, &request, local_etcd_on_status, l);
}

static void local_etcd_on_poll(void *arg)
{
	struct local_etcd *l = arg;
	const struct supervisor_status *process = supervisor_status(l->supervisor);

	if (process->state == SUPERVISOR_FAILED || process->state == SUPERVISOR_REMOVED)
		local_etcd_finish(l, -EIO, process->why);
	else if (process->state == SUPERVISOR_RUNNING && process->unfit &&
		 !local_etcd_is_started(l))
		local_etcd_finish(l, -EPROTONOSUPPORT, process->unfit);
	else if (loop_now(l->config.rt->loop) >= l->deadline)
		local_etcd_finish(l, -ETIMEDOUT,
			*process->why ? process->why : "etcd on this server is not responding yet");
	else if (local_etcd_is_started(l))
		local_etcd_ask(l);
	else
		loop_timer_after(l->poll, POLL_PERIOD);
}

int local_etcd_client(const struct local_etcd *l, struct etcd **ret, struct err *err)
{
	const char *dir = l->config.rt->conf->paths.etcd_dir;
	CLEANUP(freep) char *ca = file_join(dir, CLUSTER_CA);
	CLEANUP(freep) char *pair = file_join(dir, CLUSTER_PAIR);
	const char *url = l->url;
	const struct etcd_config config = {.endpoints = &url,
		.n_endpoints = 1,
		.ca = ca,
		.certificate = pair,
		.key = pair,
		.builtin = true};

	return etcd_new(ret, l->config.rt->loop, l->config.rt->http, &config, err);
}

static void local_etcd_on_written(int rc, const char *why, void *arg)
{
	struct local_etcd *l = arg;
	struct err err = {""};

	l->job = NULL;
	if (rc == 0) {
		l->marker = l->marking;
		l->mended = !text_eq(l->files.setup, l->writing.setup);
		cluster_files_facts_done(&l->files);
		l->files = l->writing;
		l->writing = (struct cluster_files_facts){0};
	}
	if (rc == 0 && l->start != LOCAL_ETCD_FILES) {
		rc = local_etcd_client(l, &l->client, &err);
		why = err.text;
	}
	/* nothing is started for somebody who has gone: it may not be wanted any more */
	if (rc < 0 || l->start == LOCAL_ETCD_FILES || !l->done) {
		local_etcd_finish(l, rc, why);
		return;
	}
	l->step = LOCAL_STARTING;
	local_etcd_order(l);
	loop_timer_after(l->poll, 0);
}

int local_etcd_run(struct local_etcd *l, const struct local_etcd_setup *setup,
	enum local_etcd_start start, usec_t timeout, local_etcd_done_fn *done, void *arg,
	struct err *err)
{
	const struct conf *conf = l->config.rt->conf;
	usec_t now = clock_wall();
	struct writes *writes;
	int rc;

	if (l->step != LOCAL_IDLE)
		return err_set(err, -EBUSY, "etcd on this server is already being reconfigured");
	rc = cluster_files(&writes, conf, setup, start == LOCAL_ETCD_JOIN, now, err);
	if (rc < 0)
		return rc;
	l->marking = l->marker;
	/* before it starts: an etcd that was started once must never start without its data */
	if (start == LOCAL_ETCD_JOIN) {
		l->marking = (struct cluster_marker){setup->cluster_id, setup->id};
		cluster_marker_write(writes, &l->marking, conf->paths.config_dir);
	}
	free(l->setup);
	l->setup = local_etcd_setup_text(conf, setup->bundle, setup->address);
	cluster_files_facts_done(&l->writing);
	l->writing = (struct cluster_files_facts){.owner = cluster_files_owner(setup->bundle),
		.from = xstrdup(setup->from),
		.setup = xstrdup(l->setup),
		.made = now,
		.trial = setup->trial};
	free(l->url);
	l->url = local_etcd_url(setup->address, conf->etcd.client_port);
	l->deadline = usec_add(loop_now(l->config.rt->loop), timeout);
	l->start = start;
	l->step = LOCAL_WRITING;
	l->done = done;
	l->arg = arg;
	l->job = worker_write(l->config.rt->worker, writes, local_etcd_on_written, l);
	return 0;
}

/* ---- setting the data aside ---- */

static char *local_etcd_path(const struct local_etcd *l, const char *name)
{
	return file_join(l->config.rt->conf->paths.etcd_dir, name);
}

char *local_etcd_aside_name(void)
{
	static usec_t last;
	const usec_t now = clock_wall();
	char stamp[NUM_STAMP_MAX];

	last = usec_max(now, last + USEC_PER_SEC);
	/* A clock that was ahead must not date the later names, too. */
	if (last > now + FILE_DATED_AHEAD / 2)
		last = now;
	num_format_stamp(last, stamp);
	return xasprintf(CLUSTER_DATA "-%s", stamp);
}

static void local_etcd_rename(struct local_etcd *l)
{
	CLEANUP(freep) char *data = local_etcd_path(l, CLUSTER_DATA);
	CLEANUP(freep) char *name = l->aside ? TAKE(l->aside) : local_etcd_aside_name();
	CLEANUP(freep) char *aside = local_etcd_path(l, name);
	struct writes *writes = writes_new();

	l->marking = (struct cluster_marker){0};
	cluster_marker_write(writes, &l->marking, l->config.rt->conf->paths.config_dir);
	writes_rename(writes, data, aside);
	if (file_exists(data))
		log_info("etcd", "this server's previous etcd data is archived in %s", aside);
	l->step = LOCAL_RENAMING;
	l->job = worker_write(l->config.rt->worker, writes, local_etcd_on_marked, l);
}

int local_etcd_set_aside(struct local_etcd *l, const char *name, local_etcd_done_fn *done,
	void *arg, struct err *err)
{
	if (l->step != LOCAL_IDLE)
		return err_set(err, -EBUSY, "etcd on this server is already being reconfigured");
	free(l->aside);
	l->aside = xstrdup_null(name);
	l->done = done;
	l->arg = arg;
	l->step = LOCAL_STOPPING;
	l->deadline = usec_add(loop_now(l->config.rt->loop), STOP_TIMEOUT);
	supervisor_stop(l->supervisor);
	loop_timer_after(l->poll, 0);
	return 0;
}

void local_etcd_mark(struct local_etcd *l, struct writes *writes, uint64_t cluster_id, uint64_t id)
{
	l->marker = (struct cluster_marker){.cluster_id = cluster_id, .id = id};
	cluster_marker_write(writes, &l->marker, l->config.rt->conf->paths.config_dir);
}

static void local_etcd_on_stopping(struct local_etcd *l)
{
	const struct supervisor_status *process = supervisor_status(l->supervisor);

	/* a supervisor that can't be reached may return at any time, but nobody should wait for that */
	if (process->state == SUPERVISOR_STOPPED && l->done)
		local_etcd_rename(l);
	else if (process->state == SUPERVISOR_STOPPED) /* the data may be wanted again */
		local_etcd_finish(l, 0, "");
	else if (process->state == SUPERVISOR_UNKNOWN && *process->why)
		local_etcd_finish(l, -EHOSTDOWN, process->why);
	else if (loop_now(l->config.rt->loop) >= l->deadline)
		local_etcd_finish(l, -ETIMEDOUT, "etcd on this server failed to stop");
	else
		loop_timer_after(l->poll, POLL_PERIOD);
}

static void local_etcd_on_timer(void *arg)
{
	struct local_etcd *l = arg;

	if (l->step == LOCAL_STARTING)
		local_etcd_on_poll(l);
	else if (l->step == LOCAL_STOPPING)
		local_etcd_on_stopping(l);
}

/* ---- facts ---- */

bool local_etcd_busy(const struct local_etcd *l)
{
	return l->step != LOCAL_IDLE;
}

void local_etcd_facts(const struct local_etcd *l, struct local_etcd_facts *ret)
{
	const struct supervisor_status *process = supervisor_status(l->supervisor);
	CLEANUP(freep) char *log = local_etcd_path(l, CLUSTER_DATA "/member/wal");

	*ret = (struct local_etcd_facts){
		.cluster_id = l->marker.cluster_id,
		.id = l->marker.id,
		.data = !file_is_missing(log),
		.files = &l->files,
		.setup = process->setup,
		.process = process,
	};
	local_etcd_name_run(l, ret->run);
}

struct supervisor_client *local_etcd_supervisor(struct local_etcd *l)
{
	return l->supervisor;
}

/* ---- life ---- */

static void local_etcd_on_process(void *arg)
{
	struct local_etcd *l = arg;

	if (l->step == LOCAL_STARTING || l->step == LOCAL_STOPPING)
		loop_timer_after(l->poll, 0);
	l->config.changed(l->config.arg);
}

int local_etcd_new(struct local_etcd **ret, const struct local_etcd_config *config, struct err *err)
{
	struct local_etcd *l = xcalloc(1, sizeof(*l));
	const struct supervisor_client_config supervisor = {
		.loop = config->rt->loop,
		.conf = config->rt->conf,
		.config_path = config->rt->config_path,
		.changed = local_etcd_on_process,
		.arg = l,
	};
	int rc = cluster_marker_load(&l->marker, config->rt->conf->paths.config_dir, err);

	if (rc < 0) {
		free(l);
		return rc;
	}
	l->config = *config;
	cluster_files_read(&l->files, config->rt->conf);
	l->poll = loop_timer_new(config->rt->loop, "built-in etcd", local_etcd_on_timer, l);
	l->idle = loop_defer_new(config->rt->loop, local_etcd_on_idle, l);
	l->supervisor = supervisor_client_new(&supervisor);
	*ret = l;
	return 0;
}

void local_etcd_free(struct local_etcd *l)
{
	if (!l)
		return;
	etcd_cluster_cancel(l->call);
	etcd_free(l->client);
	worker_forget(l->job);
	supervisor_client_free(l->supervisor);
	loop_timer_free(l->poll);
	loop_defer_free(l->idle);
	cluster_files_facts_done(&l->files);
	cluster_files_facts_done(&l->writing);
	free(l->setup);
	free(l->url);
	free(l->aside);
	free(l);
}
