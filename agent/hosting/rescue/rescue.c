/*
 * rescue_go_on() looks at what is on disk and does the next step; so it does not matter where a former run has ended. Which
 * data are in the data folder is told by the token in etcd.json: that is replaced after the former data were renamed, and
 * before others are restored.
 */
#include "config.h"
#include "rescue/rescue.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "peers/source_check.h"
#include "peers/sources.h"
#include "rescue/rescue_plan.h"
#include "cluster/revoked.h"
#include "conf/conf.h"
#include "copy/recovery.h"
#include "etcd/client.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "record/etcd_records.h"
#include "trust/bundle.h"

#define BUSY_PAUSE    (50 * USEC_PER_MSEC)
#define START_TIMEOUT (20 * USEC_PER_SEC)
#define START_RATE    (1 << 20) /* bytes of its database for which etcd gets another second */
#define START_PAUSE   (5 * USEC_PER_SEC)
#define REJECTED      "data.restoring" /* see supervisor/restorer.c */
#define CORRECTING    "correcting the deployment state in the older data"

struct rescue {
	struct rescue_config config;
	char *address, *file;
	struct rescue_plan plan;
	struct bundle *bundle; /* with the new epoch */
	int64_t size;	       /* of the restored database; 0: it was not checked yet */
	uint64_t source_id;    /* the cluster that has written it; 0: unknown */
	struct err step;       /* see rescue_step() */
	struct loop_timer *first, *timer;
	struct worker_job *job;
	bool stopped; /* etcd does not run, and the former data are out of the way */
	bool follows; /* another attempt, whose plan was on disk */
	bool waits;   /* config.waits was called */
	int rc;	      /* why everything is put back; 0: it is not */
	bool rejects; /* for that, restored data have to leave the data folder */
	struct err why;
	struct revoked_list revoked;
	struct etcd *client; /* for the recovery */
	struct recovery *recovery;
};

static void rescue_go_on(struct rescue *r);

static void rescue_end(struct rescue *r, int rc, const char *why)
{
	struct err text = {""};

	r->config.done(err_set(&text, rc, "%s", why), text.text, r->config.arg);
}

static void rescue_say(struct rescue *r, const char *step)
{
	err_set(&r->step, 0, "%s", step);
}

/* For a step that must not be left out. */
static void rescue_retry(struct rescue *r, const char *what, const char *why)
{
	err_set(&r->step, 0, "%s: %s; will retry", what, why);
	log_error("etcd", "%s", r->step.text);
	loop_timer_after(r->timer, START_PAUSE);
}

static char *rescue_path(const struct rescue *r, const char *name)
{
	return file_join(r->config.rt->conf->paths.etcd_dir, name);
}

/* restored: the new data are in place. */
static const char *rescue_find_obstacle(const struct rescue *r, bool restored)
{
	CLEANUP(freep) char *url = local_etcd_url(r->address, r->config.rt->conf->etcd.client_port);

	return r->config.obstacle(restored ? url : NULL, r->config.arg);
}

static void rescue_check(
	struct rescue *r, const char *file, int64_t revision, source_check_fn *done)
{
	const struct source_check_config config = {
		.worker = r->config.rt->disk,
		.identity = r->config.rt->identity,
		.prefix = member_prefix(r->config.member),
		.folder = r->config.rt->conf->paths.etcd_dir,
		.file = file,
		.revision = revision,
		.done = done,
		.arg = r,
	};

	r->job = source_check(&config);
}

/* ---- as it was ---- */

static void rescue_on_undone(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	/* a plan that is left would be carried out later */
	if (rc < 0)
		rescue_retry(r, "cannot roll back to the previous data", why);
	else
		rescue_end(r, r->rc, r->why.text);
}

static void rescue_put_back(struct rescue *r)
{
	CLEANUP(freep) char *data = rescue_path(r, CLUSTER_DATA);
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);
	CLEANUP(freep) char *name = local_etcd_aside_name();
	CLEANUP(freep) char *other = rescue_path(r, name);
	struct writes *writes = writes_new();

	if (*r->plan.aside && !file_is_missing(aside)) {
		if (file_exists(data))
			writes_rename(writes, data, other);
		writes_rename(writes, aside, data);
	}
	if (r->plan.id)
		local_etcd_mark(r->config.local, writes, r->plan.cluster_id, r->plan.id);
	rescue_plan_write(writes, NULL, r->config.rt->conf->paths.config_dir);
	r->job = worker_write(r->config.rt->worker, writes, rescue_on_undone, r);
}

/* ---- etcd's files ---- */

static int rescue_run_at(struct rescue *r, const char *address, const struct bundle *bundle,
	enum local_etcd_start start, local_etcd_done_fn *done, struct err *err)
{
	const struct rescue_config *c = &r->config;
	const struct local_etcd_setup setup = {
		.from = "",
		.bundle = bundle,
		.name = c->rt->identity->name,
		.key_hash = c->rt->identity->key_hash,
		.address = address,
		.revoked = (const char *const *)r->revoked.at,
		.n_revoked = r->revoked.n,
	};

	return local_etcd_run(c->local, &setup, start,
		START_TIMEOUT + r->size / START_RATE * USEC_PER_SEC, done, r, err);
}

static int rescue_run(struct rescue *r, const struct bundle *bundle, enum local_etcd_start start,
	local_etcd_done_fn *done, struct err *err)
{
	return rescue_run_at(r, r->address, bundle, start, done, err);
}

static void rescue_wait(struct rescue *r, const char *what, const char *why)
{
	CLEANUP(freep) char *text = xasprintf("%s: %s", what, why);

	rescue_retry(r, what, why);
	if (!r->waits) {
		r->waits = true;
		r->config.waits(text, r->config.arg);
	}
}

/* With the other configuration the former data would be taken for those of another cluster. */
static void rescue_on_former_files(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc < 0)
		rescue_retry(r, "cannot write the previous etcd configuration", why);
	else
		rescue_put_back(r);
}

static void rescue_write_former_files(struct rescue *r)
{
	struct err err = {""};
	int rc = rescue_run(
		r, r->config.rt->identity->bundle, LOCAL_ETCD_FILES, rescue_on_former_files, &err);

	if (rc < 0)
		rescue_on_former_files(rc, err.text, r);
}

static void rescue_undo(struct rescue *r, int rc, const char *why)
{
	r->rc = err_set(&r->why, rc, "%s", why);
	rescue_say(r, "rolling back to the previous data");
	loop_timer_after(r->timer, 0);
}

static void rescue_on_rejected(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	r->rejects = rc < 0;
	if (rc < 0)
		rescue_retry(r, "cannot move the restored data out of the way", why);
	else
		rescue_write_former_files(r);
}

/* They are only a copy, which must not displace an archive: the next restore removes this folder. */
static void rescue_reject(struct rescue *r)
{
	CLEANUP(freep) char *rejected = rescue_path(r, REJECTED);
	struct err err = {""};
	int rc = local_etcd_set_aside(r->config.local, file_exists(rejected) ? NULL : REJECTED,
		rescue_on_rejected, r, &err);

	if (rc < 0)
		rescue_on_rejected(rc, err.text, r);
}

/* ---- the new etcd takes writes ---- */

static void rescue_on_committed(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	/* after a late failure the bundle is in place, and the next start would use it */
	if (rc == 0 || rescue_plan_is_committed(&r->plan, r->config.rt->conf->paths.config_dir))
		rescue_end(r, 0, "");
	else
		rescue_wait(r,
			"the data was restored, but the settings for the new etcd can't be saved",
			why);
}

static void rescue_commit(struct rescue *r)
{
	struct writes *writes = rescue_plan_commit(r->bundle, r->config.rt->conf->paths.config_dir);
	const struct etcd_rescued_record rescued = rescue_plan_outcome(&r->plan, r->source_id);
	CLEANUP(freep)
	char *path = file_join(r->config.rt->conf->paths.state_dir, ETCD_RESCUED_FILE);
	CLEANUP(freep) char *text = etcd_rescued_encode(&rescued);

	/* last, because a failure only costs the entry of history, and makes members save more caches */
	writes_replace(writes, path, text, strlen(text), 0600);
	r->job = worker_write(r->config.rt->worker, writes, rescue_on_committed, r);
}

static void rescue_on_started(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc < 0) {
		rescue_wait(r, "the data was restored, but etcd can't be started", why);
	} else if (rescue_find_obstacle(r, true)) {
		rescue_go_on(r);
	} else {
		rescue_commit(r);
	}
}

/* ---- older data ---- */

/* Members that remember no etcd cluster would use the new one at its address. Several agents may share a host. */
static char *rescue_hidden_address(const struct rescue *r)
{
	const struct hash_key key = {r->plan.epoch, 0};
	const char *own = r->config.rt->identity->key_hash;
	const unsigned n = (unsigned)hash_bytes(&key, own, strlen(own));

	return xasprintf("127.%u.%u.%u", 128 + n % 127, (n >> 8) % 256, 1 + (n >> 16) % 254);
}

static void rescue_end_recovery(struct rescue *r)
{
	recovery_free(TAKE(r->recovery));
	etcd_free(TAKE(r->client));
}

/* Without this note in the plan, an interrupted rescue only hides etcd once more. */
static void rescue_on_noted(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	rescue_go_on(r);
}

static void rescue_on_recovered(int rc, const char *why, bool forked UNUSED, void *arg)
{
	struct rescue *r = arg;
	struct writes *writes;

	rescue_end_recovery(r);
	/* etcd stays at its hidden address. The next attempt starts it again if it has failed. */
	if (rc < 0) {
		rescue_wait(r, "the data was restored, but its nodes can't be disarmed", why);
		return;
	}
	r->plan.recovered = true;
	writes = writes_new();
	rescue_plan_write(writes, &r->plan, r->config.rt->conf->paths.config_dir);
	r->job = worker_write(r->config.rt->worker, writes, rescue_on_noted, r);
}

static void rescue_on_recovery_failed(const char *why, void *arg)
{
	struct rescue *r = arg;

	err_set(&r->step, 0, CORRECTING ", after an error: %s", why);
}

static void rescue_recover(struct rescue *r)
{
	const struct rescue_config *c = &r->config;
	const struct recovery_config config = {
		.loop = c->rt->loop,
		.disk = c->rt->disk,
		.etcd = r->client,
		.prefix = member_prefix(c->member),
		.identity = c->rt->identity,
		.cache = member_replica(c->member),
		.profiles = member_profiles(c->member),
		.epoch = r->plan.epoch,
		.revision = r->plan.revision,
		.newest = r->plan.newest,
		.notes = c->notes,
		.failed = rescue_on_recovery_failed,
		.done = rescue_on_recovered,
		.arg = r,
	};

	rescue_say(r, CORRECTING);
	r->recovery = recovery_new(&config);
}

static void rescue_on_hidden(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;
	struct err err = {""};

	if (rc < 0)
		rescue_wait(r, "the data was restored, but etcd can't be started", why);
	else if (local_etcd_client(r->config.local, &r->client, &err) < 0)
		rescue_wait(r, "the data was restored, but etcd can't be reached", err.text);
	else
		rescue_recover(r);
}

/* ---- restoring ---- */

static void rescue_on_restored(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc == 0)
		rescue_go_on(r);
	else if (rc == -EBUSY || rc == -ECONNRESET)
		/* a former agent has ordered it, or the supervisor was started again */
		loop_timer_after(r->timer, START_PAUSE);
	else
		rescue_undo(r, rc, why);
}

static void rescue_on_files(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc < 0) {
		rescue_undo(r, rc, why);
		return;
	}
	rescue_say(r, "restoring the data");
	log_info("etcd", "restoring %s", r->plan.file);
	supervisor_restore(local_etcd_supervisor(r->config.local), r->plan.file, r->plan.checked,
		rescue_on_restored, r);
}

static void rescue_on_set_aside(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);

	if (rc == 0) {
		r->stopped = true;
		rescue_go_on(r);
	} else if (file_exists(aside)) {
		/* what is to be set aside was restored, and its etcd may still run */
		rescue_wait(r, "cannot stop the etcd from the previous attempt", why);
	} else {
		rescue_undo(r, rc, why);
	}
}

static void rescue_on_verified(int rc, const char *why, const struct source_facts *facts, void *arg)
{
	struct rescue *r = arg;
	CLEANUP(freep) char *text = NULL;

	r->job = NULL;
	if (rc == 0) {
		r->size = facts->size;
		r->source_id = facts->cluster_id;
		rescue_go_on(r);
	} else if (rc == -EAGAIN) {
		loop_timer_after(r->timer, START_PAUSE);
	} else {
		text = xasprintf("the restored data was not used: %s", why);
		r->rejects = true;
		rescue_undo(r, rc, text);
	}
}

static void rescue_start(struct rescue *r, const struct local_etcd_facts *facts)
{
	bool failed = facts->process->state == SUPERVISOR_FAILED;
	enum local_etcd_start start = failed ? LOCAL_ETCD_RESTART : LOCAL_ETCD_DATA;
	CLEANUP(freep) char *hidden = rescue_hidden_address(r);
	struct err err = {""};
	int rc;

	if (rescue_plan_is_older(&r->plan) && !r->plan.recovered)
		rc = rescue_run_at(r, hidden, r->bundle, start, rescue_on_hidden, &err);
	else
		rc = rescue_run(r, r->bundle, start, rescue_on_started, &err);
	rescue_say(r, "waiting for the new etcd to start");
	if (rc < 0)
		rescue_on_started(rc, err.text, r);
}

/* True: the data folder has what an earlier attempt restored, so the former data are aside, or there were none. The former
 * data can be later than the bundle, too, if that is from a backup. */
static bool rescue_has_leftovers(const struct rescue *r, const char *owner)
{
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);

	return file_exists(aside) ||
	       (r->follows && !text_starts(r->plan.file, r->plan.aside) &&
		       cluster_files_are_later(owner, r->config.rt->identity->bundle));
}

static void rescue_go_on(struct rescue *r)
{
	struct local_etcd *local = r->config.local;
	CLEANUP(freep) char *owner = cluster_files_owner(r->bundle);
	CLEANUP(freep) char *data = rescue_path(r, CLUSTER_DATA);
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);
	struct local_etcd_facts facts;
	struct err err = {""};
	const char *obstacle;
	bool restored;
	int rc = 0;

	if (local_etcd_busy(local)) {
		loop_timer_after(r->timer, BUSY_PAUSE);
		return;
	}
	local_etcd_facts(local, &facts);
	restored = file_exists(data) && text_eq(facts.files->owner, owner);
	obstacle = rescue_find_obstacle(r, restored);
	if (obstacle) {
		/* while the former data are aside, those in the data folder are others */
		r->rejects = restored || (file_exists(data) && file_exists(aside));
		rescue_undo(r, -ECANCELED, obstacle);
	} else if (restored && !r->size) {
		rescue_say(r, "checking the restored data");
		rescue_check(r, SOURCE_OWN, r->plan.revision, rescue_on_verified);
	} else if (restored) {
		rescue_start(r, &facts);
	} else if (!r->stopped) {
		rescue_say(r, "waiting for the old etcd to stop");
		rc = local_etcd_set_aside(local,
			rescue_has_leftovers(r, facts.files->owner) ? NULL : r->plan.aside,
			rescue_on_set_aside, r, &err);
	} else {
		rc = rescue_run(r, r->bundle, LOCAL_ETCD_FILES, rescue_on_files, &err);
	}
	if (rc < 0)
		rescue_undo(r, rc, err.text);
}

static void rescue_on_timer(void *arg)
{
	struct rescue *r = arg;

	if (r->rc == 0)
		rescue_go_on(r);
	else if (r->rejects)
		rescue_reject(r);
	else
		rescue_write_former_files(r);
}

/* ---- the plan ---- */

static void rescue_on_planned(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;
	CLEANUP(freep) char *url = local_etcd_url(r->address, r->config.rt->conf->etcd.client_port);
	struct err err = {""};

	r->job = NULL;
	/* a write that failed at its last step has left a plan, which the next start would carry out */
	if (rc < 0 && !rescue_plan_is_written(&r->plan, r->config.rt->conf->paths.config_dir,
			      r->config.rt->identity->bundle))
		rescue_end(r, rc, why);
	else if (rescue_plan_bundle(
			 &r->bundle, &r->plan, r->config.rt->identity->bundle, url, &err) < 0)
		rescue_undo(r, -EINVAL, err.text);
	else
		rescue_go_on(r);
}

static void rescue_on_checked(int rc, const char *why, const struct source_facts *facts, void *arg)
{
	struct rescue *r = arg;
	struct writes *writes;

	r->job = NULL;
	if (rc < 0) {
		rescue_end(r, rc, why);
		return;
	}
	if (r->file)
		snprintf(r->plan.file, sizeof(r->plan.file), "%s", r->file);
	else
		snprintf(r->plan.file, sizeof(r->plan.file), "%s/" SOURCE_DATABASE, r->plan.aside);
	snprintf(
		r->plan.actor, sizeof(r->plan.actor), "%s", r->config.actor ? r->config.actor : "");
	r->plan.checked = facts->hashed;
	r->plan.revision = facts->revision;
	r->plan.newest = MAX(r->plan.newest, r->config.newest);
	r->plan.recovered = false;
	log_warning("etcd",
		"replacing etcd as requested: the new cluster starts from %s at revision %" PRId64,
		r->plan.file, r->plan.revision);
	writes = writes_new();
	rescue_plan_write(writes, &r->plan, r->config.rt->conf->paths.config_dir);
	r->job = worker_write(r->config.rt->worker, writes, rescue_on_planned, r);
}

/* ---- life ---- */

static void rescue_on_begin(void *arg)
{
	struct rescue *r = arg;
	const struct rescue_config *c = &r->config;
	CLEANUP(freep) char *aside = local_etcd_aside_name();
	CLEANUP(freep) char *database = rescue_path(r, SOURCE_OWN);
	CLEANUP(freep) char *former = NULL;
	struct local_etcd_facts facts;
	struct err err = {""};

	r->address = c->address(c->arg);
	revoked_read(&r->revoked, member_replica(c->member));
	if (rescue_plan_load(
		    &r->plan, c->rt->conf->paths.config_dir, c->rt->identity->bundle, &err) < 0) {
		rescue_end(r, -EINVAL, err.text);
		return;
	}
	r->follows = *r->plan.file;
	if (r->follows && !r->file) {
		log_info("etcd", "resuming the interrupted rescue of etcd");
		/* another network may be there first */
		if (address_is_here(r->plan.address)) {
			free(r->address);
			r->address = xstrdup(r->plan.address);
		}
		rescue_on_planned(0, "", r);
		return;
	}
	local_etcd_facts(c->local, &facts);
	rescue_plan_begin(&r->plan, c->rt->identity->bundle, facts.files->owner, r->address);
	former = rescue_path(r, r->plan.aside);
	if (!*r->plan.aside || file_is_missing(former)) {
		snprintf(r->plan.aside, sizeof(r->plan.aside), "%s", aside);
		r->plan.cluster_id = facts.cluster_id;
		r->plan.id = facts.id;
	}
	rescue_say(r, "checking the data to be restored");
	/* the database is enough: a restore does not read the log */
	if (r->file || facts.data || !file_is_missing(database))
		rescue_check(r, r->file ? r->file : SOURCE_OWN, 0, rescue_on_checked);
	else
		rescue_end(r, -ENODATA,
			"this server has no etcd data: see collective rescue --snapshot");
}

static void rescue_on_first(void *arg)
{
	struct rescue *r = arg;

	/* an operation of the host may be under way */
	if (local_etcd_busy(r->config.local) || !r->config.may_begin(r->config.arg))
		loop_timer_after(r->first, BUSY_PAUSE);
	else
		rescue_on_begin(r);
}

bool rescue_is_planned(const struct conf *conf, const struct bundle *bundle)
{
	struct rescue_plan plan;

	return rescue_plan_load(&plan, conf->paths.config_dir, bundle, NULL) < 0 || *plan.file;
}

struct rescue *rescue_new(const struct rescue_config *config)
{
	struct rescue *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	r->file = xstrdup_null(config->file);
	rescue_say(r, "waiting for the other members to report a newer etcd, if there is one");
	r->timer = loop_timer_new(config->rt->loop, "rescue", rescue_on_timer, r);
	r->first = loop_timer_new(config->rt->loop, "rescue", rescue_on_first, r);
	loop_timer_after(r->first, 0);
	return r;
}

const char *rescue_step(const struct rescue *r)
{
	return r->step.text;
}

void rescue_free(struct rescue *r)
{
	if (!r)
		return;
	worker_forget(r->job);
	rescue_end_recovery(r);
	supervisor_forget_restore(local_etcd_supervisor(r->config.local));
	local_etcd_forget(r->config.local);
	loop_timer_free(r->timer);
	loop_timer_free(r->first);
	revoked_done(&r->revoked);
	bundle_free(r->bundle);
	free(r->address);
	free(r->file);
	free(r);
}
