/*
 * rescue_go_on() looks at what is on disk and does the next step; so it does not matter where a former run has ended. Which
 * data are in the data folder is told by the token in etcd.json: that is replaced after the former data were renamed, and
 * before others are restored.
 */
#include "config.h"
#include "rescue/rescue.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/download.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "rescue/rescue_plan.h"
#include "rescue/source_check.h"
#include "cluster/revoked.h"
#include "cluster/snapshots.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "record/etcd_records.h"
#include "trust/bundle.h"

#define BUSY_PAUSE    (50 * USEC_PER_MSEC)
#define START_TIMEOUT (20 * USEC_PER_SEC)
#define START_PAUSE   (5 * USEC_PER_SEC)
/* Two survivors that can't reach each other may both be rescued: then their epochs differ, and one of them wins. */
#define EPOCH_STEP 1000

struct rescue {
	struct rescue_config config;
	char *address, *file;
	struct rescue_plan plan;
	struct bundle *bundle; /* with the new epoch */
	struct download *download;
	struct loop_timer *first, *timer;
	struct worker_job *job;
	bool stopped;	      /* etcd does not run, and the former data are out of the way */
	bool follows;	      /* another attempt, whose plan was on disk */
	bool waits;	      /* config.waits was called */
	const char *obstacle; /* why it is given up */
	int rc;		      /* why everything is put back */
	struct err why;
	struct revoked_list revoked;
};

static void rescue_go_on(struct rescue *r);

static void rescue_end(struct rescue *r, int rc, const char *why)
{
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	r->config.done(rc, text.text, r->config.arg);
}

static char *rescue_path(const struct rescue *r, const char *name)
{
	return file_join(r->config.conf->paths.etcd_dir, name);
}

/* restored: the new data are in place. */
static const char *rescue_find_obstacle(const struct rescue *r, bool restored)
{
	CLEANUP(freep) char *url = local_etcd_url(r->address, r->config.conf->etcd.client_port);

	return r->config.obstacle(restored ? url : NULL, r->config.arg);
}

/* ---- as it was ---- */

static void rescue_on_undone(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	if (rc == 0) {
		rescue_end(r, r->rc, r->why.text);
		return;
	}
	/* a plan that is left would be carried out later */
	log_error("etcd", "the former data of etcd on this server are in %s: %s; it is tried again",
		r->plan.aside, why);
	loop_timer_after(r->timer, START_PAUSE);
}

static void rescue_put_back(struct rescue *r)
{
	CLEANUP(freep) char *data = rescue_path(r, CLUSTER_DATA);
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);
	CLEANUP(freep) char *name = local_etcd_aside_name();
	CLEANUP(freep) char *other = rescue_path(r, name);
	struct writes *writes = writes_new();

	if (*r->plan.aside && file_exists(aside)) {
		if (file_exists(data))
			writes_rename(writes, data, other);
		writes_rename(writes, aside, data);
	}
	if (r->plan.id)
		local_etcd_mark(r->config.local, writes, r->plan.cluster_id, r->plan.id);
	rescue_plan_write(writes, NULL, r->config.conf->paths.config_dir);
	r->job = worker_write(r->config.worker, writes, rescue_on_undone, r);
}

/* ---- etcd's files ---- */

static int rescue_run(struct rescue *r, const struct bundle *bundle, enum local_etcd_start start,
	local_etcd_done_fn *done, struct err *err)
{
	const struct rescue_config *c = &r->config;
	const struct local_etcd_setup setup = {
		.from = "",
		.bundle = bundle,
		.name = c->identity->name,
		.key_hash = c->identity->key_hash,
		.address = r->address,
		.revoked = (const char *const *)r->revoked.at,
		.n_revoked = r->revoked.n,
	};

	return local_etcd_run(c->local, &setup, start, START_TIMEOUT, done, r, err);
}

static void rescue_wait(struct rescue *r, const char *why)
{
	loop_timer_after(r->timer, START_PAUSE);
	if (!r->waits) {
		r->waits = true;
		r->config.waits(why, r->config.arg);
	}
}

/* With the other configuration the former data would be taken for those of another cluster. */
static void rescue_on_former_files(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc == 0) {
		rescue_put_back(r);
		return;
	}
	log_error("etcd",
		"the former configuration of etcd can't be written: %s; it is tried again", why);
	loop_timer_after(r->timer, START_PAUSE);
}

static void rescue_write_former_files(struct rescue *r)
{
	struct err err = {""};
	int rc = rescue_run(
		r, r->config.identity->bundle, LOCAL_ETCD_FILES, rescue_on_former_files, &err);

	if (rc < 0)
		rescue_on_former_files(rc, err.text, r);
}

static void rescue_undo(struct rescue *r, int rc, const char *why)
{
	r->rc = err_set(&r->why, rc, "%s", why);
	rescue_write_former_files(r);
}

/* ---- the new etcd takes writes ---- */

static void rescue_on_committed(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	if (rc == 0) {
		rescue_end(r, 0, "");
		return;
	}
	log_error("etcd", "the bundle of the new etcd can't be written: %s", why);
	rescue_wait(r, why);
}

static void rescue_commit(struct rescue *r)
{
	const char *config_dir = r->config.conf->paths.config_dir;
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_BUNDLE);
	CLEANUP(secret_freep) char *text = NULL;
	struct writes *writes;
	struct err err = {""};
	int rc = bundle_encode(r->bundle, &text, &err);

	if (rc < 0) {
		rescue_on_committed(rc, err.text, r);
		return;
	}
	writes = writes_new();
	writes_replace(writes, path, text, strlen(text), 0600);
	rescue_plan_write(writes, NULL, config_dir);
	r->job = worker_write(r->config.worker, writes, rescue_on_committed, r);
}

static void rescue_on_started(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc < 0) {
		log_warning(
			"etcd", "the restored etcd can't be started: %s; it is tried again", why);
		rescue_wait(r, why);
	} else if (rescue_find_obstacle(r, true)) {
		rescue_go_on(r);
	} else {
		rescue_commit(r);
	}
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
		rescue_wait(r, why);
	} else {
		rescue_undo(r, rc, why);
	}
}

static void rescue_on_given_up(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;

	if (rc == 0) {
		rescue_undo(r, -ECANCELED, r->obstacle);
		return;
	}
	log_error("etcd", "the restored data can't be set aside: %s; it is tried again", why);
	loop_timer_after(r->timer, START_PAUSE);
}

static void rescue_give_up(struct rescue *r, bool restored)
{
	struct err err = {""};
	int rc = restored ? local_etcd_set_aside_as(
				    r->config.local, NULL, rescue_on_given_up, r, &err)
			  : 0;

	if (!restored || rc < 0)
		rescue_on_given_up(rc, err.text, r);
}

/* True: the data folder has what an earlier attempt restored, so the former data are aside, or there were none. The former
 * data can be later than the bundle, too, if that is from a backup. */
static bool rescue_has_leftovers(const struct rescue *r, const char *owner)
{
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);

	return file_exists(aside) ||
	       (r->follows && !text_starts(r->plan.file, r->plan.aside) &&
		       cluster_files_are_later(owner, r->config.identity->bundle));
}

static void rescue_go_on(struct rescue *r)
{
	struct local_etcd *local = r->config.local;
	CLEANUP(freep) char *owner = cluster_files_owner(r->bundle);
	CLEANUP(freep) char *data = rescue_path(r, CLUSTER_DATA);
	CLEANUP(freep) char *aside = rescue_path(r, r->plan.aside);
	struct local_etcd_facts facts;
	struct err err = {""};
	bool restored;
	int rc;

	if (local_etcd_busy(local)) {
		loop_timer_after(r->timer, BUSY_PAUSE);
		return;
	}
	local_etcd_facts(local, &facts);
	restored = file_exists(data) && text_eq(facts.files->owner, owner);
	r->obstacle = rescue_find_obstacle(r, restored);
	if (r->obstacle) {
		/* while the former data are aside, these are others */
		rescue_give_up(r, restored || (file_exists(data) && file_exists(aside)));
		return;
	}
	if (restored) {
		rc = rescue_run(r, r->bundle,
			facts.process->state == SUPERVISOR_FAILED ? LOCAL_ETCD_RESTART
								  : LOCAL_ETCD_DATA,
			rescue_on_started, &err);
		if (rc < 0)
			rescue_on_started(rc, err.text, r);
		return;
	}
	if (!r->stopped)
		rc = local_etcd_set_aside_as(local,
			rescue_has_leftovers(r, facts.files->owner) ? NULL : r->plan.aside,
			rescue_on_set_aside, r, &err);
	else
		rc = rescue_run(r, r->bundle, LOCAL_ETCD_FILES, rescue_on_files, &err);
	if (rc < 0)
		rescue_undo(r, rc, err.text);
}

static void rescue_on_timer(void *arg)
{
	struct rescue *r = arg;

	if (r->rc < 0)
		rescue_write_former_files(r);
	else
		rescue_go_on(r);
}

/* ---- the plan ---- */

static void rescue_on_planned(int rc, const char *why, void *arg)
{
	struct rescue *r = arg;
	CLEANUP(freep) char *url = NULL;
	struct err err = {""};

	r->job = NULL;
	if (rc == 0) {
		url = local_etcd_url(r->address, r->config.conf->etcd.client_port);
		rc = rescue_plan_bundle(
			&r->bundle, &r->plan, r->config.identity->bundle, url, &err);
		why = err.text;
	}
	if (rc < 0)
		rescue_end(r, rc, why);
	else
		rescue_go_on(r);
}

static void rescue_plan(struct rescue *r, const char *file, bool checked)
{
	struct writes *writes = writes_new();

	snprintf(r->plan.file, sizeof(r->plan.file), "%s", file);
	r->plan.checked = checked;
	log_warning("etcd", "etcd is replaced by command: a new one begins with %s", file);
	rescue_plan_write(writes, &r->plan, r->config.conf->paths.config_dir);
	r->job = worker_write(r->config.worker, writes, rescue_on_planned, r);
}

/* What etcd has written itself, when it has ended. */
static void rescue_plan_database(struct rescue *r, const char *why)
{
	CLEANUP(freep) char *file = xasprintf("%s/%s", r->plan.aside, RESCUE_DATABASE);
	struct local_etcd_facts facts;

	local_etcd_facts(r->config.local, &facts);
	if (facts.data) {
		log_info("etcd", "etcd on this server makes no snapshot: %s", why);
		rescue_plan(r, file, false);
	} else {
		rescue_end(r, -ENODATA,
			"this server has no data of etcd: see collective rescue --snapshot");
	}
}

/* ---- what is to be restored ---- */

static void rescue_on_downloaded(
	int rc, const char *why, const struct etcd_snapshot_record *made, void *arg)
{
	struct rescue *r = arg;
	struct download *download = TAKE(r->download);
	CLEANUP(freep) char *file = NULL;

	if (rc < 0) {
		rescue_plan_database(r, why);
	} else {
		file = xasprintf("%s/%s@%s", SNAPSHOTS_FOLDER, made->by, made->name);
		rescue_plan(r, file, true);
	}
	download_free(download);
}

static void rescue_download(struct rescue *r, const struct local_etcd_facts *facts)
{
	/* the address comes first, see local_etcd_setup_text() */
	CLEANUP(freep) char *address = xstrndup(facts->setup, strcspn(facts->setup, " "));
	CLEANUP(freep) char *url = local_etcd_url(address, r->config.conf->etcd.client_port);
	CLEANUP(freep) char *folder = rescue_path(r, SNAPSHOTS_FOLDER);
	const struct download_config config = {
		.etcd = member_etcd(r->config.member),
		.disk = r->config.disk,
		.folder = folder,
		.by = r->config.identity->name,
		.url = url,
		.done = rescue_on_downloaded,
		.arg = r,
	};

	r->download = download_new(&config);
}

static void rescue_on_checked(int rc, const char *why, bool checked, void *arg)
{
	struct rescue *r = arg;

	r->job = NULL;
	if (rc < 0)
		rescue_end(r, rc, why);
	else
		rescue_plan(r, r->file, checked);
}

/* ---- life ---- */

static void rescue_on_begin(void *arg)
{
	struct rescue *r = arg;
	const struct rescue_config *c = &r->config;
	CLEANUP(freep) char *aside = local_etcd_aside_name();
	CLEANUP(freep) char *former = NULL;
	struct local_etcd_facts facts;
	struct err err = {""};

	r->address = c->address(c->arg);
	revoked_read(&r->revoked, member_replica(c->member));
	if (rescue_plan_load(&r->plan, c->conf->paths.config_dir, c->identity->bundle, &err) < 0) {
		rescue_end(r, -EINVAL, err.text);
		return;
	}
	r->follows = *r->plan.file;
	if (r->follows && !r->file) {
		log_info("etcd", "the rescue of etcd that was interrupted goes on");
		/* another network may be there first */
		if (address_is_here(r->plan.address)) {
			free(r->address);
			r->address = xstrdup(r->plan.address);
		}
		rescue_on_planned(0, "", r);
		return;
	}
	local_etcd_facts(c->local, &facts);
	/* servers that return have the epoch of the data, which a bundle from a backup lacks */
	r->plan.epoch =
		MAX(r->plan.epoch, cluster_files_epoch(facts.files->owner, c->identity->bundle));
	r->plan.epoch = MAX(r->plan.epoch, c->identity->bundle->epoch) + 1 +
			(unsigned)(random_u64() % EPOCH_STEP);
	r->plan.from = c->identity->bundle->epoch;
	snprintf(r->plan.collective, sizeof(r->plan.collective), "%s", c->identity->bundle->id);
	snprintf(r->plan.address, sizeof(r->plan.address), "%s", r->address);
	former = rescue_path(r, r->plan.aside);
	if (!*r->plan.aside || !file_exists(former)) {
		snprintf(r->plan.aside, sizeof(r->plan.aside), "%s", aside);
		r->plan.cluster_id = facts.cluster_id;
		r->plan.id = facts.id;
	}
	if (r->file)
		r->job = source_check(
			r->config.disk, c->conf->paths.etcd_dir, r->file, rescue_on_checked, r);
	else if (facts.process->state == SUPERVISOR_RUNNING)
		rescue_download(r, &facts);
	else
		rescue_plan_database(r, "it does not run");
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
	r->file = config->file ? xstrdup(config->file) : NULL;
	r->timer = loop_timer_new(config->loop, "rescue", rescue_on_timer, r);
	r->first = loop_timer_new(config->loop, "rescue", rescue_on_first, r);
	loop_timer_after(r->first, 0);
	return r;
}

void rescue_free(struct rescue *r)
{
	if (!r)
		return;
	download_free(r->download);
	worker_forget(r->job);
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
