/*
 * The thread alone uses struct reading, whose jobs run one after the other. The last one frees it.
 */
#include "config.h"
#include "peers/snapshot_file.h"

#include <errno.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/worker.h"
#include "trust/digest.h"

struct reading {
	int fd;
	uint64_t at, size;
	struct digest *digest;
	char data[SNAPSHOT_PIECE];
	size_t len;
	char result[KDF_SHA256_LEN + 1]; /* when nothing is left */
};

struct snapshot_reader {
	struct snapshot_reader_ops ops;
	void *arg;
	struct worker *worker;
	struct reading *reading;
	struct worker_job *job; /* NULL: none is under way */
};

static int reading_run(void *data, struct err *err)
{
	struct reading *r = data;
	size_t want = (size_t)MIN(r->size - r->at, SNAPSHOT_PIECE);

	r->len = 0;
	while (r->len < want) {
		ssize_t n = pread(r->fd, r->data + r->len, want - r->len, (off_t)(r->at + r->len));

		if (n < 0 && errno != EINTR)
			return err_errno(err, -errno, "the snapshot can't be read");
		if (n == 0)
			return err_set(err, -EIO, "the snapshot was truncated while being read");
		if (n > 0)
			r->len += (size_t)n;
	}
	r->at += r->len;
	digest_add(r->digest, r->data, r->len);
	if (!want)
		digest_end(r->digest, r->result);
	return 0;
}

static int reading_close(void *data, struct err *err UNUSED)
{
	const struct reading *r = data;

	close(r->fd);
	return 0;
}

static void reading_free(void *data)
{
	struct reading *r = data;

	digest_free(r->digest);
	free(r);
}

static void snapshot_reader_on_read(int rc, const char *why, void *arg)
{
	struct snapshot_reader *reader = arg;
	const struct reading *r = reader->reading;

	reader->job = NULL;
	if (rc < 0 || !r->len)
		reader->ops.end(rc, why, r->result, reader->arg);
	else
		reader->ops.piece(r->data, r->len, reader->arg);
}

void snapshot_reader_next(struct snapshot_reader *reader)
{
	if (reader->job)
		return;
	reader->job = worker_submit(reader->worker, reading_run, reader->reading, NULL,
		snapshot_reader_on_read, reader);
}

struct snapshot_reader *snapshot_reader_new(struct worker *worker, int fd, uint64_t size,
	const struct snapshot_reader_ops *ops, void *arg)
{
	struct snapshot_reader *reader = xcalloc(1, sizeof(*reader));

	reader->ops = *ops;
	reader->arg = arg;
	reader->worker = worker;
	reader->reading = xcalloc(1, sizeof(*reader->reading));
	reader->reading->fd = fd;
	reader->reading->size = size;
	reader->reading->digest = digest_new();
	return reader;
}

void snapshot_reader_free(struct snapshot_reader *reader)
{
	if (!reader)
		return;
	worker_forget(reader->job);
	worker_submit_last(reader->worker, reading_close, reader->reading, reading_free);
	free(reader);
}
