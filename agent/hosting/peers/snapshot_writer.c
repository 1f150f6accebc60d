/*
 * The thread alone uses struct arrival, whose jobs run one after the other. The last one frees it.
 *
 * The folder may belong to another user, so nothing in it is trusted: files are opened relative to the folder, and links
 * are not followed.
 */
#include "config.h"
#include "peers/snapshot_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "io/worker.h"
#include "peers/snapshot_list.h"
#include "trust/digest.h"

/* With a day of former values, a snapshot may be a hundred times as large as the database. All get a tenth of the disk. */
#define DISK_SHARE 10

struct arrival {
	char *folder;
	char *temp, *name; /* in the folder */
	uint64_t at, size;
	bool estimate;
	int dir, fd; /* -1: not open */
	struct digest *digest;
};

/* The data of one job. */
struct step {
	struct arrival *arrival;
	char *data; /* a piece, or the digest */
	size_t len;
	json *removed; /* the names of the snapshots that the limit has removed */
};

struct snapshot_writer {
	struct worker *worker;
	void (*ready)(void *arg);
	void (*end)(int rc, const char *why, void *arg);
	void *arg;
	struct arrival *arrival;
	struct worker_job *job; /* NULL: none is under way */
};

/* ---- on the thread ---- */

/* The folder of snapshots gets the owner of the folder that it is in. */
static int arrival_open_folder(struct arrival *a, struct err *err)
{
	CLEANUP(freep) char *above = xasprintf("%s/..", a->folder);
	bool missing = !file_exists(a->folder);
	struct stat st;
	int rc = file_make_folder(a->folder, 0700, err);

	if (rc < 0)
		return rc;
	a->dir = open(a->folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (a->dir < 0 && (errno == ELOOP || errno == ENOTDIR))
		return err_set(err, -ENOTDIR, "%s" SNAPSHOT_NO_FOLDER, a->folder);
	if (a->dir < 0 ||
		(missing && geteuid() == 0 &&
			(stat(above, &st) < 0 || fchown(a->dir, st.st_uid, st.st_gid) < 0)))
		return err_errno(err, -errno, "cannot use %s", a->folder);
	return 0;
}

static int arrival_check_space(const struct arrival *a, struct err *err)
{
	struct statvfs fs;
	uint64_t unit, left;

	if (fstatvfs(a->dir, &fs) < 0)
		return err_errno(err, -errno, "cannot access %s", a->folder);
	unit = fs.f_frsize;
	left = (uint64_t)fs.f_bavail * unit;
	if (left >= (uint64_t)fs.f_blocks * unit / 20 + a->size)
		return 0;
	return err_set(err, -ENOSPC,
		"not enough space for a snapshot of %llu MiB in %s: %llu MiB available, and 5%% of "
		"the disk must stay free",
		(unsigned long long)(a->size >> 20), a->folder, (unsigned long long)(left >> 20));
}

static void arrival_limit_folder(const struct arrival *a, usec_t now, json *removed)
{
	struct statvfs fs;

	if (fstatvfs(a->dir, &fs) == 0 && fs.f_blocks)
		snapshot_list_limit(a->dir, a->name,
			(uint64_t)fs.f_blocks * fs.f_frsize / DISK_SHARE, now, removed);
}

static int arrival_begin(void *data, struct err *err)
{
	const struct step *step = data;
	struct arrival *a = step->arrival;
	const usec_t now = clock_wall();
	struct stat st;
	int rc = arrival_open_folder(a, err);

	if (rc < 0)
		return rc;
	snapshot_list_set_back(a->dir, now);
	/* Earlier releases had no limit, and may have filled the disk. */
	arrival_limit_folder(a, now, step->removed);
	rc = arrival_check_space(a, err);
	if (rc < 0)
		return rc;
	/* what an interrupted transfer has left behind */
	unlinkat(a->dir, a->temp, 0);
	a->fd = openat(a->dir, a->temp, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (a->fd < 0 || fstat(a->dir, &st) < 0 ||
		(geteuid() == 0 && fchown(a->fd, st.st_uid, st.st_gid) < 0))
		return err_errno(err, -errno, "cannot create a file in %s", a->folder);
	return 0;
}

static int arrival_write(void *data, struct err *err)
{
	const struct step *step = data;
	struct arrival *a = step->arrival;
	int rc = file_write_all(a->fd, step->data, step->len);

	if (rc < 0)
		return err_errno(err, rc, "cannot write a snapshot to %s", a->folder);
	a->at += step->len;
	digest_add(a->digest, step->data, step->len);
	return 0;
}

/* Makes the new file the one with the latest time in its folder, whatever the clock did before. */
static void arrival_date(const struct arrival *a, usec_t now)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
		{.tv_sec = now / USEC_PER_SEC, .tv_nsec = now % USEC_PER_SEC * 1000}};

	snapshot_list_set_back(a->dir, now);
	futimens(a->fd, times);
}

static int arrival_end(void *data, struct err *err)
{
	const struct step *step = data;
	struct arrival *a = step->arrival;
	char found[KDF_SHA256_LEN + 1];
	usec_t now;

	digest_end(a->digest, found);
	if (a->at != a->size && !a->estimate)
		return err_set(err, -EPROTO, "incomplete snapshot: received %llu of %llu bytes",
			(unsigned long long)a->at, (unsigned long long)a->size);
	if (step->data && !text_eq(found, step->data))
		return err_set(err, -EBADMSG, "the snapshot was damaged in transit: send it again");
	/* A snapshot that comes from etcd must be intact before it displaces an older one. */
	if (!step->data && snapshot_verify(a->fd, NULL, NULL, err) < 0)
		return -EBADMSG;
	now = clock_wall();
	arrival_date(a, now);
	if (fsync(a->fd) < 0 || renameat(a->dir, a->temp, a->dir, a->name) < 0 || fsync(a->dir) < 0)
		return err_errno(err, -errno, "cannot write a snapshot to %s", a->folder);
	snapshot_list_prune(a->dir, a->name, now);
	arrival_limit_folder(a, now, step->removed);
	return 0;
}

static int arrival_close(void *data, struct err *err UNUSED)
{
	struct arrival *a = data;

	if (a->fd >= 0) {
		close(a->fd);
		/* it has another name by now if it is complete */
		unlinkat(a->dir, a->temp, 0);
	}
	if (a->dir >= 0)
		close(a->dir);
	return 0;
}

static void arrival_free(void *data)
{
	struct arrival *a = data;

	digest_free(a->digest);
	free(a->folder);
	free(a->temp);
	free(a->name);
	free(a);
}

/* ---- on the loop ---- */

/* The thread must not log, and `done` is not called once the writer was freed. So removals are logged here. */
static void step_end(void *data)
{
	struct step *step = data;
	const json *name;

	json_foreach (name, step->removed) {
		log_info("etcd",
			"the snapshot %s was deleted early, because the snapshots took more than a "
			"tenth of their disk",
			json_text(name));
	}
	json_free(step->removed);
	free(step->data);
	free(step);
}

static void snapshot_writer_submit(struct snapshot_writer *writer, worker_run_fn *run,
	const void *data, size_t len, worker_done_fn *done)
{
	struct step *step = xcalloc(1, sizeof(*step));

	step->arrival = writer->arrival;
	step->data = len ? xmemdup(data, len) : NULL;
	step->len = len;
	step->removed = json_new_array();
	writer->job = worker_submit(writer->worker, run, step, step_end, done, writer);
}

static void snapshot_writer_on_written(int rc, const char *why, void *arg)
{
	struct snapshot_writer *writer = arg;

	writer->job = NULL;
	if (rc < 0)
		writer->end(rc, why, writer->arg);
	else
		writer->ready(writer->arg);
}

static void snapshot_writer_on_end(int rc, const char *why, void *arg)
{
	struct snapshot_writer *writer = arg;

	writer->job = NULL;
	writer->end(rc, why, writer->arg);
}

void snapshot_writer_add(struct snapshot_writer *writer, const void *data, size_t len)
{
	snapshot_writer_submit(writer, arrival_write, data, len, snapshot_writer_on_written);
}

void snapshot_writer_finish(struct snapshot_writer *writer, const char *digest)
{
	snapshot_writer_submit(writer, arrival_end, digest, digest ? strlen(digest) + 1 : 0,
		snapshot_writer_on_end);
}

struct snapshot_writer *snapshot_writer_new(const struct snapshot_writer_config *config)
{
	struct snapshot_writer *writer = xcalloc(1, sizeof(*writer));
	struct arrival *a = xcalloc(1, sizeof(*a));

	a->folder = xstrdup(config->folder);
	a->name = xasprintf("%s@%s", config->from, config->name);
	/* a daily snapshot may be made at the same time as a manual one */
	a->temp =
		xasprintf(".%s%s", config->from, strstr(config->name, SNAPSHOT_MANUAL) ? "@" : "");
	a->size = config->size;
	a->estimate = config->estimate;
	a->dir = a->fd = -1;
	a->digest = digest_new();
	writer->worker = config->worker;
	writer->ready = config->ready;
	writer->end = config->end;
	writer->arg = config->arg;
	writer->arrival = a;
	snapshot_writer_submit(writer, arrival_begin, NULL, 0, snapshot_writer_on_written);
	return writer;
}

void snapshot_writer_free(struct snapshot_writer *writer)
{
	if (!writer)
		return;
	worker_forget(writer->job);
	worker_submit_last(writer->worker, arrival_close, writer->arrival, arrival_free);
	free(writer);
}
