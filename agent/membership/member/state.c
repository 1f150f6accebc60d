#include "config.h"
#include "member/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "io/worker.h"
#include "log/report.h"

#define BOOT_ID_FILE "/proc/sys/kernel/random/boot_id"
#define BOOT_ID_LEN  36
#define STATE_MAX    1024
#define FIELDS_MAX   5

struct state_file {
	const char *what; /* describes the contents, for messages */
	char *path;
	bool written; /* `text` is the newest contents; false: they must be read from disk */
	char *text;   /* NULL: the file was removed */
	bool trouble; /* the last write failed */
	bool durable; /* it is needed after a power cut, so it is synced */
};

struct state {
	char *folder;
	struct state_file lease, mirror, etcd, hold, old_leases;
	bool has_old_leases; /* the file exists, or will when it has been written */
	int lock, file_lock; /* descriptors; -1: none */
	char boot_id[BOOT_ID_LEN + 1];
	struct worker *worker; /* NULL: the caller's thread writes */
	struct report *report;
};

static int lock_or_close(int fd, const struct state *state, struct err *err)
{
	int rc = 0;

	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		return fd;
	if (errno == EWOULDBLOCK)
		rc = err_set(err, -EALREADY,
			"already running: another agent uses the state folder %s", state->folder);
	else
		rc = err_errno(err, -errno, "cannot lock the state folder %s", state->folder);
	close(fd);
	return rc;
}

/* Locks the folder itself, which needs no disk space, and the file in it that version 0.1 locks. On
 * a full disk the file may be missing; the folder's lock then has to do. */
static int take_lock(struct state *state, struct err *err)
{
	CLEANUP(freep) char *path = file_join(state->folder, "lock");
	int fd = open(state->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", state->folder);
	state->lock = lock_or_close(fd, state, err);
	if (state->lock < 0)
		return state->lock;
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 && (errno == ENOSPC || errno == EDQUOT))
		return 0;
	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", path);
	state->file_lock = lock_or_close(fd, state, err);
	return MIN(state->file_lock, 0);
}

/* A copy of the folder in another container has the same boot id, and would take the lease away from the original. So the
 * lock file names the folder that it is in. If it can't be written, a later copy goes unnoticed. */
static void drop_copied_lease(const struct state *state)
{
	char was[64] = "", is[64];
	struct stat folder;

	if (state->file_lock < 0 || fstat(state->lock, &folder) < 0)
		return;
	snprintf(is, sizeof(is), "%020ju %020ju\n", (uintmax_t)folder.st_dev,
		(uintmax_t)folder.st_ino);
	if (pread(state->file_lock, was, sizeof(was) - 1, 0) > 0 && !text_eq(was, is))
		(void)file_remove_unsynced(state->lease.path, NULL);
	(void)!pwrite(state->file_lock, is, strlen(is), 0);
}

static int read_boot_id(struct state *state, struct err *err)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(STATE_MAX);
	int rc = file_read(BOOT_ID_FILE, &b, err);

	if (rc == 0 && b.len < BOOT_ID_LEN)
		rc = err_set(err, -EIO, "%s is too short", BOOT_ID_FILE);
	if (rc == 0)
		memcpy(state->boot_id, b.data, BOOT_ID_LEN);
	return rc;
}

/* -ENOENT: there is no such file. -EBADMSG: it can't be read, or is not a line of text. */
static int state_load(const struct state_file *file, struct buf *b)
{
	int rc;

	if (file->written && !file->text)
		return -ENOENT;
	rc = file->written ? buf_str(b, file->text) : file_read(file->path, b, NULL);
	if (rc == -ENOENT)
		return rc;
	if (rc < 0 || !b->len || strlen(b->data) != b->len || b->data[b->len - 1] != '\n')
		return -EBADMSG;
	return 0;
}

int state_open(struct state **ret, const char *folder, struct err *err)
{
	struct state *state = xcalloc(1, sizeof(*state));
	int rc;

	state->lock = state->file_lock = -1;
	state->folder = xstrdup(folder);
	state->lease = (struct state_file){.what = "the lease", .path = file_join(folder, "lease")};
	state->etcd = (struct state_file){
		.what = "etcd's cluster ID", .path = file_join(folder, "etcd"), .durable = true};
	state->hold = (struct state_file){
		.what = "the hold state", .path = file_join(folder, "hold"), .durable = true};
	state->old_leases = (struct state_file){.what = "the etcd recovery state",
		.path = file_join(folder, "old-leases"),
		.durable = true};
	rc = file_make_folder(folder, 0700, err);
	if (rc == 0)
		rc = take_lock(state, err);
	if (rc == 0)
		rc = read_boot_id(state, err);
	if (rc < 0) {
		state_close(state);
		return rc;
	}
	drop_copied_lease(state);
	state->has_old_leases = !file_is_missing(state->old_leases.path);
	*ret = state;
	return 0;
}

static void state_file_done(struct state_file *file)
{
	free(file->path);
	free(file->text);
}

void state_close(struct state *state)
{
	if (!state)
		return;
	if (state->lock >= 0)
		close(state->lock);
	if (state->file_lock >= 0)
		close(state->file_lock);
	state_write_directly(state);
	state_file_done(&state->lease);
	state_file_done(&state->mirror);
	state_file_done(&state->etcd);
	state_file_done(&state->hold);
	state_file_done(&state->old_leases);
	free(state->folder);
	free(state);
}

/* ---- the disk ---- */

/* A file that the worker writes, or removes when text is NULL. */
struct state_write {
	char *path, *text;
	bool durable;
	struct state *state; /* this and `file` are for the loop's thread only */
	struct state_file *file;
};

static int write_now(const char *path, const char *text, bool durable, struct err *err)
{
	if (durable)
		return text ? file_replace(path, text, strlen(text), 0600, err)
			    : file_remove(path, err);
	return text ? file_replace_unsynced(path, text, strlen(text), 0600, err)
		    : file_remove_unsynced(path, err);
}

static int state_write_run(void *data, struct err *err)
{
	const struct state_write *write = data;

	return write_now(write->path, write->text, write->durable, err);
}

static void state_write_free(void *data)
{
	struct state_write *write = data;

	free(write->path);
	free(write->text);
	free(write);
}

static bool is_troubled(const struct state *state)
{
	return state->lease.trouble || state->mirror.trouble || state->etcd.trouble ||
	       state->hold.trouble || state->old_leases.trouble;
}

static void on_state_written(int rc, const char *why, void *arg)
{
	const struct state_write *write = arg;
	struct state *state = write->state;
	bool before = is_troubled(state);

	write->file->trouble = rc < 0;
	if (rc < 0 && !before) {
		CLEANUP(freep)
		char *text =
			xasprintf("cannot save %s for the next start: %s", write->file->what, why);

		report_change(state->report, true, text);
	} else if (before && !is_troubled(state)) {
		report_change(state->report, false, "the state folder is writable again");
	}
}

static int state_save(
	struct state *state, struct state_file *file, const char *text, struct err *err)
{
	struct state_write *write;

	if (!state->worker)
		return write_now(file->path, text, file->durable, err);
	free(file->text);
	file->text = xstrdup_null(text);
	file->written = true;
	write = xcalloc(1, sizeof(*write));
	write->path = xstrdup(file->path);
	write->text = xstrdup_null(text);
	write->durable = file->durable;
	write->state = state;
	write->file = file;
	worker_submit(
		state->worker, state_write_run, write, state_write_free, on_state_written, write);
	return 0;
}

/* The name has the network namespace, which a copy in another container does not share. The folder may be confluent's. */
void state_mirror_lease(struct state *state, const char *socket)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(STATE_MAX);
	struct stat st = {0}, own;

	(void)stat("/proc/self/ns/net", &st);
	state->mirror = (struct state_file){.what = "the lease",
		.path = xasprintf("%s.lease-%ju", socket, (uintmax_t)st.st_ino)};
	CLEANUP(closep)
	int fd = open(state->mirror.path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	/* A state folder that was in use before has an older lease; after a downgrade the mirror has. */
	if (fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() &&
		(stat(state->lease.path, &own) < 0 || own.st_mtime < st.st_mtime) &&
		file_read_fd(fd, state->mirror.path, &b, NULL) == 0)
		(void)write_now(state->lease.path, buf_cstr(&b), false, NULL);
	else if (state_load(&state->lease, &b) == 0)
		(void)write_now(state->mirror.path, b.data, false, NULL);
}

void state_write_beside(struct state *state, struct loop *loop, struct worker *worker)
{
	state->worker = worker;
	state->report = report_new(loop, "state", 0);
}

void state_write_directly(struct state *state)
{
	state->worker = NULL;
	report_free(TAKE(state->report));
}

/* Reads one line of exactly n fields separated by single blanks. Fails as state_load(). */
static int read_fields(const struct state_file *file, struct buf *b, char *fields[], size_t n)
{
	const int rc = state_load(file, b);
	char *at;

	if (rc < 0)
		return rc;
	b->data[b->len - 1] = '\0';
	at = b->data;
	for (size_t i = 0; i < n; i++) {
		fields[i] = at;
		at = strchr(at, i + 1 < n ? ' ' : '\0');
		if (!at)
			return -EBADMSG;
		*at++ = '\0';
	}
	return strchr(fields[n - 1], ' ') ? -EBADMSG : 0;
}

struct state_lease state_lease(
	const struct state *state, const char *collective_id, const char *name)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(STATE_MAX);
	char *fields[FIELDS_MAX];
	struct state_lease lease = {0};

	if (read_fields(&state->lease, &b, fields, 5) < 0 || !text_eq(fields[0], state->boot_id) ||
		!text_eq(fields[1], collective_id) || !text_eq(fields[2], name) ||
		num_i64_range(fields[3], 1, INT64_MAX, &lease.id) < 0 ||
		num_i64_range(fields[4], 1, INT32_MAX, &lease.ttl) < 0)
		lease = (struct state_lease){0};
	return lease;
}

int state_save_lease(struct state *state, const char *collective_id, const char *name,
	const struct state_lease *lease, struct err *err)
{
	CLEANUP(freep) char *text = NULL;

	if (lease->id)
		text = xasprintf("%s %s %s %" PRId64 " %" PRId64 "\n", state->boot_id,
			collective_id, name, lease->id, lease->ttl);
	if (state->mirror.path)
		(void)state_save(state, &state->mirror, text, NULL);
	return state_save(state, &state->lease, text, err);
}

int state_etcd(const struct state *state, const char *collective_id, struct state_etcd *ret,
	struct err *err)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(STATE_MAX);
	struct state_etcd etcd = {};
	char *fields[FIELDS_MAX];
	const int rc = read_fields(&state->etcd, &b, fields, 4);

	*ret = (struct state_etcd){};
	if (rc == -ENOENT)
		return 0;
	if (rc < 0 || num_u64(fields[1], &etcd.cluster_id) < 0 ||
		num_i64_range(fields[2], 0, INT64_MAX, &etcd.revision) < 0 ||
		num_u64(fields[3], &etcd.raft_term) < 0)
		return err_set(err, -EBADMSG, "%s is empty or can't be read", state->etcd.path);
	if (text_eq(fields[0], collective_id))
		*ret = etcd;
	return 0;
}

int state_save_etcd(struct state *state, const char *collective_id, const struct state_etcd *etcd,
	struct err *err)
{
	CLEANUP(freep) char *text = NULL;

	if (etcd)
		text = xasprintf("%s %" PRIu64 " %" PRId64 " %" PRIu64 "\n", collective_id,
			etcd->cluster_id, etcd->revision, etcd->raft_term);
	return state_save(state, &state->etcd, text, err);
}

bool state_old_leases(const struct state *state)
{
	return state->has_old_leases;
}

int state_save_old_leases(struct state *state, bool old, struct err *err)
{
	int rc = 0;

	if (old != state->has_old_leases)
		rc = state_save(state, &state->old_leases, old ? "1\n" : NULL, err);
	if (rc == 0)
		state->has_old_leases = old;
	return rc;
}

char *state_hold(const struct state *state, const char *collective_id)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(STATE_MAX);
	const int rc = state_load(&state->hold, &b);
	char *blank = NULL;

	if (rc == -ENOENT)
		return NULL;
	if (rc == 0) {
		b.data[strcspn(b.data, "\n")] = '\0';
		blank = strchr(b.data, ' ');
	}
	if (!blank)
		return xasprintf("etcd may have gone back: %s, which had the details, is empty or "
				 "can't be read",
			state->hold.path);
	*blank = '\0';
	return text_eq(b.data, collective_id) ? xstrdup(blank + 1) : NULL;
}

int state_save_hold(
	struct state *state, const char *collective_id, const char *why, struct err *err)
{
	CLEANUP(freep) char *text = NULL;

	if (why)
		text = xasprintf("%s %.500s\n", collective_id, why);
	return state_save(state, &state->hold, text, err);
}

const char *state_boot_id(const struct state *state)
{
	return state->boot_id;
}
