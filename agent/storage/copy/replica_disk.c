/*
 * All changes to the file wait in one buffer, and each job gets a part of it. A new file is written in slices; in a
 * published file each transaction ends with a mark, so a job gets all that waits.
 */
#include "config.h"
#include "copy/replica_disk.h"

#include <errno.h>
#include <inttypes.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/report.h"
#include "store/pack.h"

#define COMMIT_DELAY USEC_PER_SEC
#define RETRY	     (60 * USEC_PER_SEC)
#define RETRY_MAX    (60 * 60 * USEC_PER_SEC)
/* A job writes so much of a new file: the end of the agent, and other jobs, wait for no more than that. From this
 * size on changes are committed without delay. */
#define SLICE ((size_t)1 << 20)
/* A generous estimate of the space for a new file: none is begun with less. */
#define ROOM(contents) (2 * (uint64_t)(contents) + (16 << 20))

enum state { NONE, WRITING, CURRENT, FAILED };

static const char *const state_names[] = {
	[NONE] = "none",
	[WRITING] = "writing",
	[CURRENT] = "current",
	[FAILED] = "failed",
};

/* Shared by the jobs, and freed with the last of them. */
struct copy_file {
	unsigned refs; /* for the loop only */
	char *folder;
	struct store *store; /* for the thread only; NULL after an error */
	char *save_as;	     /* for the thread only; NULL: the published file may be replaced */
};

struct job {
	struct replica_disk *disk; /* for the loop only */
	struct copy_file *file;
	bool begin; /* a new file */
	char *frames;
	size_t len;
	bool marked; /* mark describes the state after these frames */
	struct store_mark mark;
	char *saved;   /* a path */
	uint64_t room; /* bytes that a new file needs */
};

struct replica_disk {
	struct replica_config config;
	struct copy_file *file;
	enum state state;
	struct worker_job *job; /* under way */
	bool begin;		/* the next job begins a new file */
	struct buf waiting;
	size_t written; /* bytes at the beginning of `waiting` that a job has got */
	bool marked; /* mark describes the state after the waiting changes, and has to be written */
	struct store_mark mark;
	size_t contents; /* bytes in the last listing */
	struct loop_timer *timer;
	usec_t retry, pause;
	struct report *report;
	char *trouble;
	int64_t stored;
	uint64_t commits;
};

/* ---- on the thread ---- */

static int replica_disk_try_saving(struct copy_file *file, struct err *err)
{
	int rc;

	store_close(TAKE(file->store));
	rc = file->save_as ? store_save(file->folder, file->save_as, err) : 0;
	if (rc == 0)
		free(TAKE(file->save_as));
	return rc;
}

static int replica_disk_run_save(void *data, struct err *err)
{
	struct job *job = data;

	free(job->file->save_as);
	job->file->save_as = TAKE(job->saved);
	return replica_disk_try_saving(job->file, err);
}

static int replica_disk_run_unsave(void *data, struct err *err)
{
	struct job *job = data;

	free(TAKE(job->file->save_as));
	return file_remove(job->saved, err);
}

static int replica_disk_write(void *data, struct err *err)
{
	struct job *job = data;
	struct copy_file *file = job->file;
	int rc = 0;

	if (job->begin) {
		rc = replica_disk_try_saving(file, err);
		if (rc == 0)
			rc = store_begin(&file->store, file->folder, err);
	} else if (!file->store) {
		rc = err_set(err, -EIO, "an earlier change was not written");
	}
	if (rc == 0)
		rc = store_apply(
			file->store, job->frames, job->len, job->marked ? &job->mark : NULL, err);
	/* later changes without these would make a state that never existed */
	if (rc < 0)
		store_close(TAKE(file->store));
	return rc;
}

static int replica_disk_write_last(void *data, struct err *err)
{
	struct job *job = data;
	int rc = job->marked ? replica_disk_write(job, err) : 0;

	store_close(TAKE(job->file->store));
	return rc;
}

static int replica_disk_look_for_room(void *data, struct err *err)
{
	struct job *job = data;

	/* an unfinished file needs room, too */
	store_close(TAKE(job->file->store));
	if (store_room(job->file->folder) < job->room)
		return err_set(err, -ENOSPC, "not enough space in %s", job->file->folder);
	return 0;
}

/* ---- jobs, on the loop ---- */

static void replica_disk_release(struct copy_file *file)
{
	if (--file->refs)
		return;
	store_close(file->store);
	free(file->save_as);
	free(file->folder);
	free(file);
}

static void replica_disk_drop(void *data)
{
	struct job *job = data;

	replica_disk_release(job->file);
	free(job->saved);
	free(job->frames);
	free(job);
}

static struct job *replica_disk_job_new(struct replica_disk *disk)
{
	struct job *job = xcalloc(1, sizeof(*job));

	job->disk = disk;
	job->file = disk->file;
	job->file->refs++;
	return job;
}

/* Moves waiting changes into the job. */
static void replica_disk_fill_job(struct replica_disk *disk, struct job *job)
{
	const char *at = buf_cstr(&disk->waiting) + disk->written;
	size_t left = disk->waiting.len - disk->written;

	job->begin = disk->begin;
	job->len = disk->state == CURRENT ? left : store_whole_frames(at, left, SLICE);
	job->frames = xmemdup(at, job->len);
	job->marked = disk->marked && job->len == left;
	job->mark = disk->mark;
	disk->begin = false;
	disk->written += job->len;
	if (job->len < left)
		return;
	buf_done(&disk->waiting);
	disk->written = 0;
	disk->marked = false;
	if (job->marked)
		disk->waiting.max = REPLICA_DISK_WAITING_MAX;
}

/* ---- on the loop ---- */

/* why: the present error; NULL: there is none. Only the first error is logged. */
static void replica_disk_report(struct replica_disk *disk, const char *why)
{
	if (why && !disk->trouble)
		report_change(disk->report, true, why);
	else if (!why && disk->trouble)
		report_change(disk->report, false, "the cache on disk is being updated again");
	free(disk->trouble);
	disk->trouble = xstrdup_null(why);
}

static void replica_disk_drop_waiting(struct replica_disk *disk)
{
	worker_forget(TAKE(disk->job));
	buf_done(&disk->waiting);
	disk->written = 0;
	disk->marked = disk->begin = false;
}

/* The published file stays as it is; only a new one with all keys can replace it. */
static void replica_disk_give_up(struct replica_disk *disk, const char *why)
{
	CLEANUP(freep)
	char *text = disk->stored ? xasprintf("the cache on disk stays at revision %" PRId64
					      " for now: %s",
					    disk->stored, why)
				  : xasprintf("the cache on disk was not updated: %s", why);

	replica_disk_report(disk, text);
	replica_disk_drop_waiting(disk);
	disk->state = FAILED;
	loop_timer_after(disk->timer, disk->pause);
}

static void replica_disk_pump(struct replica_disk *disk);

static void replica_disk_on_written(int rc, const char *why, void *arg)
{
	struct job *job = arg;
	struct replica_disk *disk = job->disk;

	disk->job = NULL;
	if (rc < 0) {
		replica_disk_give_up(disk, why);
		return;
	}
	if (job->marked) {
		disk->state = CURRENT;
		disk->stored = job->mark.revision;
		disk->commits++;
		disk->pause = disk->retry;
		replica_disk_report(disk, NULL);
	}
	replica_disk_pump(disk);
}

/* Starts the next job unless one is under way or the changes can wait. Only the changes of a published file start the
 * timer. */
static void replica_disk_pump(struct replica_disk *disk)
{
	bool due = disk->marked && loop_timer_due(disk->timer) == USEC_NEVER;
	struct job *job;

	if (disk->job || (!due && disk->waiting.len - disk->written < SLICE))
		return;
	job = replica_disk_job_new(disk);
	replica_disk_fill_job(disk, job);
	loop_timer_at(disk->timer, USEC_NEVER);
	disk->job = worker_submit(disk->config.disk, replica_disk_write, job, replica_disk_drop,
		replica_disk_on_written, job);
}

static void replica_disk_on_room(int rc, const char *why UNUSED, void *arg)
{
	struct job *job = arg;
	struct replica_disk *disk = job->disk;

	disk->job = NULL;
	if (rc == 0)
		disk->pause = usec_min(2 * disk->pause, RETRY_MAX);
	loop_timer_after(disk->timer, disk->pause);
	if (rc == 0)
		disk->config.list_again("rebuilding the cache on disk", disk->config.arg);
}

static void replica_disk_on_timer(void *arg)
{
	struct replica_disk *disk = arg;
	struct job *job;

	if (disk->state != FAILED) {
		replica_disk_pump(disk);
		return;
	}
	job = replica_disk_job_new(disk);
	job->room = ROOM(disk->contents);
	disk->job = worker_submit(disk->config.disk, replica_disk_look_for_room, job,
		replica_disk_drop, replica_disk_on_room, job);
}

/* ---- life ---- */

struct replica_disk *replica_disk_new(const struct replica_config *config)
{
	struct replica_disk *disk = xcalloc(1, sizeof(*disk));

	disk->config = *config;
	disk->retry = disk->pause = config->disk_retry ? config->disk_retry : RETRY;
	disk->file = xcalloc(1, sizeof(*disk->file));
	disk->file->refs = 1;
	disk->file->folder = xstrdup(config->folder);
	disk->timer = loop_timer_new(config->loop, "cache on disk", replica_disk_on_timer, disk);
	disk->report = report_new(config->loop, "store", 0);
	return disk;
}

void replica_disk_free(struct replica_disk *disk)
{
	struct job *job;

	if (!disk)
		return;
	job = replica_disk_job_new(disk);
	if (disk->state == CURRENT)
		replica_disk_fill_job(disk, job);
	worker_submit_last(disk->config.disk, replica_disk_write_last, job, replica_disk_drop);
	replica_disk_release(disk->file);
	replica_disk_drop_waiting(disk);
	loop_timer_free(disk->timer);
	report_free(disk->report);
	free(disk->trouble);
	free(disk);
}

/* ---- what to write ---- */

static void replica_disk_submit_saved(
	struct replica_disk *disk, worker_run_fn *run, const char *path)
{
	struct job *job = replica_disk_job_new(disk);

	job->saved = xstrdup(path);
	/* a refusal would let the next file replace this one */
	worker_submit_last(disk->config.disk, run, job, replica_disk_drop);
}

void replica_disk_save(struct replica_disk *disk, const char *path)
{
	replica_disk_submit_saved(disk, replica_disk_run_save, path);
}

void replica_disk_unsave(struct replica_disk *disk, const char *path)
{
	replica_disk_submit_saved(disk, replica_disk_run_unsave, path);
}

void replica_disk_begin(struct replica_disk *disk, struct buf *frames)
{
	replica_disk_drop_waiting(disk);
	disk->state = WRITING;
	disk->begin = true;
	disk->contents = 0;
	loop_timer_at(disk->timer, USEC_NEVER);
	if (frames) {
		disk->contents = frames->len;
		disk->waiting = *frames;
		buf_init(frames, 0);
	}
	/* the db, which is of the same size, has no limit either */
	disk->waiting.max = SIZE_MAX / 2;
}

void replica_disk_add(struct replica_disk *disk, const struct store_kv *kv)
{
	size_t before = disk->waiting.len;

	if (disk->state != WRITING || store_pack_put(&disk->waiting, kv) < 0)
		return;
	disk->contents += disk->waiting.len - before;
	replica_disk_pump(disk);
}

void replica_disk_complete(struct replica_disk *disk, const struct store_mark *mark)
{
	if (disk->state != WRITING)
		return;
	disk->waiting.max = disk->waiting.len + REPLICA_DISK_WAITING_MAX;
	disk->mark = *mark;
	disk->marked = true;
	replica_disk_pump(disk);
}

void replica_disk_change(
	struct replica_disk *disk, const void *frames, size_t len, const struct store_mark *mark)
{
	if (disk->state != WRITING && disk->state != CURRENT)
		return;
	if (buf_add(&disk->waiting, frames, len) < 0) {
		replica_disk_give_up(disk, "too many pending changes to buffer");
		return;
	}
	if (disk->state == CURRENT && !disk->marked)
		loop_timer_after(disk->timer, COMMIT_DELAY);
	disk->mark = *mark;
	disk->marked = true;
	replica_disk_pump(disk);
}

void replica_disk_status(const struct replica_disk *disk, struct replica_status *ret)
{
	ret->state = state_names[disk->state];
	ret->trouble = disk->trouble ? disk->trouble : "";
	ret->stored = disk->stored;
	ret->commits = disk->commits;
	ret->waiting = disk->waiting.len - disk->written;
}
