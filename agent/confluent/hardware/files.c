/*
 * A reader has at most one read under way, and a writer one write; what is added meanwhile is the next write. Each job has
 * its own copy of the descriptor, because the thread goes on after the reader or writer was freed. Errors of the disk are
 * reported once, and end the work.
 */
#include "config.h"
#include "hardware/files.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/worker.h"

/* ---- reading ---- */

struct file_reader {
	struct file_reader_ops ops;
	void *arg;
	struct worker *worker;
	struct loop_timer *patience;
	struct reading *job; /* under way; NULL: none */
	char *name;
	int fd;
	uint64_t at;
};

/* One read; belongs to the thread while it runs. */
struct reading {
	struct file_reader *reader; /* not for the thread */
	int fd;
	uint64_t at;
	size_t len;
	char data[FILE_PIECE];
};

static int reading_read(struct reading *job, struct err *err)
{
	struct stat st;

	if (fstat(job->fd, &st) < 0)
		return err_errno(err, -errno, "cannot be read");
	if (!S_ISREG(st.st_mode))
		return err_set(err, -EINVAL, "is not a regular file");
	if ((uint64_t)st.st_size > FILE_MAX)
		return err_set(err, -EFBIG, "is larger than %llu GiB",
			(unsigned long long)(FILE_MAX >> 30));
	while (job->len < FILE_PIECE) {
		ssize_t n = pread(job->fd, job->data + job->len, FILE_PIECE - job->len,
			(off_t)(job->at + job->len));

		if (n < 0 && errno != EINTR)
			return err_errno(err, -errno, "cannot be read");
		if (n == 0)
			break;
		if (n > 0)
			job->len += (size_t)n;
	}
	return 0;
}

static int reading_run(void *data, struct err *err)
{
	struct reading *job = data;
	int rc = reading_read(job, err);

	close(job->fd);
	job->fd = -1;
	return rc;
}

static void reading_free(void *data)
{
	struct reading *job = data;

	descriptor_close(job->fd);
	mem_wipe(job->data, job->len);
	free(job);
}

static void file_reader_end(struct file_reader *reader, int rc, const char *why)
{
	struct err text = {""};

	if (rc < 0)
		err_set(&text, rc, "%s %s", reader->name, why);
	reader->ops.end(rc, text.text, reader->at, reader->arg);
}

static void file_reader_on_read(int rc, const char *why, void *arg)
{
	struct reading *job = arg;
	struct file_reader *reader = job->reader;

	reader->job = NULL;
	loop_timer_at(reader->patience, USEC_NEVER);
	if (rc < 0 || !job->len) {
		file_reader_end(reader, rc, why);
		return;
	}
	reader->at += job->len;
	reader->ops.piece(job->data, job->len, reader->arg);
}

static void file_reader_on_patience(void *arg)
{
	file_reader_end(
		arg, -ETIMEDOUT, "can't be read: the disk or file server is not responding");
}

void file_reader_next(struct file_reader *reader)
{
	struct reading *job;

	if (reader->job)
		return;
	job = xcalloc(1, sizeof(*job));
	job->reader = reader;
	job->at = reader->at;
	job->fd = fcntl(reader->fd, F_DUPFD_CLOEXEC, 0);
	reader->job = job;
	loop_timer_after(reader->patience, FILE_PATIENCE);
	worker_submit(reader->worker, reading_run, job, reading_free, file_reader_on_read, job);
}

int file_reader_new(struct file_reader **ret, struct loop *loop, int fd, const char *name,
	const struct file_reader_ops *ops, void *arg, struct err *err)
{
	struct worker *worker;
	struct file_reader *reader;
	char shown[TEXT_PRINTABLE_MAX];
	int copy, rc = worker_new(&worker, loop, err);

	if (rc < 0)
		return rc;
	copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (copy < 0) {
		rc = err_errno(err, -errno, "cannot use the passed file");
		worker_abandon(worker);
		return rc;
	}
	reader = xcalloc(1, sizeof(*reader));
	reader->ops = *ops;
	reader->arg = arg;
	reader->worker = worker;
	reader->fd = copy;
	reader->name = xstrdup(text_printable(name, strlen(name), shown));
	reader->patience = loop_timer_new(loop, "passed file", file_reader_on_patience, reader);
	*ret = reader;
	return 0;
}

void file_reader_free(struct file_reader *reader)
{
	if (!reader)
		return;
	worker_abandon(reader->worker);
	loop_timer_free(reader->patience);
	descriptor_close(reader->fd);
	free(reader->name);
	free(reader);
}

/* ---- writing ---- */

struct file_writer {
	struct file_writer_ops ops;
	void *arg;
	struct worker *worker;
	char *folder;
	bool writing; /* a job is under way */
	int fd;	      /* -1: the first job makes the file */
	struct buf waiting;
	size_t in_job;
	uint64_t size;
	uint64_t expected; /* UINT64_MAX: more may come */
};

/* One write; belongs to the thread while it runs. */
struct writing {
	struct file_writer *writer; /* not for the thread */
	char *folder;
	bool first; /* makes the file, and leaves it open in fd */
	int fd;
	char *data;
	size_t len;
};

/* Not all file systems have files without a name. */
static int writing_make_file(const char *folder)
{
	CLEANUP(freep) char *path = xasprintf("%s/passed-XXXXXX", folder);
	int fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL))
		return fd;
	fd = mkostemp(path, O_CLOEXEC);
	if (fd >= 0)
		unlink(path);
	return fd;
}

static int writing_check_space(const struct writing *job, struct err *err)
{
	struct statvfs fs;
	uint64_t unit, left;

	if (fstatvfs(job->fd, &fs) < 0)
		return err_errno(err, -errno, "cannot access %s", job->folder);
	unit = fs.f_frsize;
	left = (uint64_t)fs.f_bavail * unit;
	if (left >= (uint64_t)fs.f_blocks * unit / 20 + job->len)
		return 0;
	return err_set(err, -ENOSPC,
		"not enough space for the passed file in %s: %llu MiB available", job->folder,
		(unsigned long long)(left >> 20));
}

static int writing_write(struct writing *job, struct err *err)
{
	int rc;

	if (job->first)
		job->fd = writing_make_file(job->folder);
	if (job->fd < 0)
		return err_errno(err, -errno, "cannot create a file in %s", job->folder);
	rc = writing_check_space(job, err);
	for (size_t at = 0; rc == 0 && at < job->len;) {
		ssize_t n = write(job->fd, job->data + at, job->len - at);

		if (n < 0 && errno != EINTR)
			rc = err_errno(
				err, -errno, "cannot write the passed file to %s", job->folder);
		if (n > 0)
			at += (size_t)n;
	}
	return rc;
}

static int writing_run(void *data, struct err *err)
{
	struct writing *job = data;
	int rc = writing_write(job, err);

	if (!job->first) {
		close(job->fd);
		job->fd = -1;
	}
	return rc;
}

static void writing_free(void *data)
{
	struct writing *job = data;

	descriptor_close(job->fd);
	if (job->data)
		mem_wipe(job->data, job->len);
	free(job->data);
	free(job->folder);
	free(job);
}

static void file_writer_on_written(int rc, const char *why, void *arg);

/* Writes what is waiting, perhaps nothing: an empty file has to be made, too. */
static void file_writer_submit(struct file_writer *writer)
{
	struct writing *job = xcalloc(1, sizeof(*job));

	job->writer = writer;
	job->folder = xstrdup(writer->folder);
	job->first = writer->fd < 0;
	job->fd = job->first ? -1 : fcntl(writer->fd, F_DUPFD_CLOEXEC, 0);
	job->len = writer->in_job = writer->waiting.len;
	job->data = buf_take(&writer->waiting);
	writer->writing = true;
	worker_submit(writer->worker, writing_run, job, writing_free, file_writer_on_written, job);
}

static void file_writer_complete(struct file_writer *writer)
{
	struct err err = {""};
	int fd = writer->fd;

	if (writer->size != writer->expected)
		fd = err_set(&err, -EPROTO, "received only %llu of %llu bytes of the passed file",
			(unsigned long long)writer->size, (unsigned long long)writer->expected);
	else if (lseek(fd, 0, SEEK_SET) < 0)
		fd = err_errno(&err, -errno, "cannot use the passed file");
	else
		writer->fd = -1;
	writer->ops.end(fd, err.text, writer->arg);
}

static void file_writer_on_written(int rc, const char *why, void *arg)
{
	struct writing *job = arg;
	struct file_writer *writer = job->writer;

	writer->writing = false;
	writer->in_job = 0;
	if (job->first)
		writer->fd = job->fd;
	job->fd = -1;
	if (rc < 0)
		writer->ops.end(rc, why, writer->arg);
	else if (writer->waiting.len)
		file_writer_submit(writer);
	else if (writer->expected != UINT64_MAX)
		file_writer_complete(writer);
	else
		writer->ops.drained(writer->arg);
}

int file_writer_new(struct file_writer **ret, struct loop *loop, const char *folder,
	const struct file_writer_ops *ops, void *arg, struct err *err)
{
	struct worker *worker;
	struct file_writer *writer;
	int rc = worker_new(&worker, loop, err);

	if (rc < 0)
		return rc;
	writer = xcalloc(1, sizeof(*writer));
	writer->ops = *ops;
	writer->arg = arg;
	writer->worker = worker;
	writer->folder = xstrdup(folder);
	writer->fd = -1;
	writer->expected = UINT64_MAX;
	buf_init(&writer->waiting, SIZE_MAX / 4);
	*ret = writer;
	return 0;
}

void file_writer_add(struct file_writer *writer, const void *data, size_t len)
{
	int rc = buf_add(&writer->waiting, data, len);

	assert(rc == 0);
	writer->size += len;
	if (!writer->writing)
		file_writer_submit(writer);
}

size_t file_writer_queued(const struct file_writer *writer)
{
	return writer->waiting.len + writer->in_job;
}

void file_writer_finish(struct file_writer *writer, uint64_t size)
{
	writer->expected = size;
	if (!writer->writing)
		file_writer_submit(writer);
}

void file_writer_free(struct file_writer *writer)
{
	if (!writer)
		return;
	worker_abandon(writer->worker);
	descriptor_close(writer->fd);
	buf_wipe(&writer->waiting);
	free(writer->folder);
	free(writer);
}
