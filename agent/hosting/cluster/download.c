/*
 * The revision is asked for first, so the snapshot has at least that one. Then pieces of the snapshot are collected while
 * the disk writes the ones before them. If the disk is slow, etcd has to wait.
 */
#include "config.h"
#include "cluster/download.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "peers/snapshot_file.h"
#include "peers/snapshot_list.h"
#include "etcd/cluster.h"
#include "io/clock.h"

#define BUFFER_MAX (16 * SNAPSHOT_PIECE)

struct download {
	struct download_config config;
	char *folder, *url;
	struct etcd_cluster_call *call;
	struct etcd_snapshot *snapshot;
	struct snapshot_writer *writer;
	struct buf buffer;
	bool writing, complete;
	struct etcd_snapshot_record made;
};

static void download_end(int rc, const char *why, void *arg)
{
	struct download *d = arg;

	etcd_snapshot_free(TAKE(d->snapshot));
	d->config.done(rc, why, rc < 0 ? NULL : &d->made, d->config.arg);
}

static void download_write(struct download *d)
{
	d->writing = true;
	if (d->buffer.len) {
		snapshot_writer_add(d->writer, d->buffer.data, d->buffer.len);
		buf_reset(&d->buffer);
		etcd_snapshot_hold(d->snapshot, false);
	} else {
		snapshot_writer_finish(d->writer, NULL);
	}
}

static int download_on_data(const void *data, size_t len, void *arg)
{
	struct download *d = arg;
	int rc = buf_add(&d->buffer, data, len);

	d->made.size += len;
	if (rc < 0 || d->buffer.len < SNAPSHOT_PIECE)
		return rc;
	if (d->writing)
		etcd_snapshot_hold(d->snapshot, true);
	else
		download_write(d);
	return 0;
}

static void download_on_complete(int rc, const char *why, void *arg)
{
	struct download *d = arg;

	if (rc < 0) {
		download_end(rc, why, d);
		return;
	}
	d->complete = true;
	if (!d->writing)
		download_write(d);
}

/* The disk has everything so far. */
static void download_on_ready(void *arg)
{
	static const struct etcd_snapshot_ops ops = {
		.data = download_on_data, .done = download_on_complete};
	struct download *d = arg;

	d->writing = false;
	if (!d->snapshot)
		d->snapshot = etcd_snapshot_new(d->config.etcd, d->url, &ops, d);
	else if (d->complete || d->buffer.len >= SNAPSHOT_PIECE)
		download_write(d);
}

static void download_set_name(struct download *d)
{
	usec_t now = clock_wall();
	char stamp[NUM_STAMP_MAX];

	num_format_stamp(now, stamp);
	snprintf(d->made.name, sizeof(d->made.name), "%s-r%" PRId64 "%s", stamp, d->made.revision,
		d->config.manual ? SNAPSHOT_MANUAL : "");
	d->made.at = now / USEC_PER_SEC;
}

static void download_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct download *d = arg;
	struct snapshot_writer_config writer = {
		.worker = d->config.disk,
		.folder = d->folder,
		.from = d->made.by,
		.name = d->made.name,
		.estimate = true,
		.ready = download_on_ready,
		.end = download_end,
		.arg = d,
	};

	d->call = NULL;
	if (result->outcome != ETCD_OK) {
		download_end(-EIO, result->text, d);
		return;
	}
	if (result->status->revision < d->config.revision) {
		download_end(-ESTALE, "the queried voter does not have the latest changes", d);
		return;
	}
	d->made.revision = result->status->revision;
	download_set_name(d);
	writer.size = result->status->size;
	d->writer = snapshot_writer_new(&writer);
}

struct download *download_new(const struct download_config *config)
{
	struct download *d = xcalloc(1, sizeof(*d));
	const struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_STATUS, .at = config->url};

	d->config = *config;
	d->folder = xstrdup(config->folder);
	d->url = xstrdup(config->url);
	snprintf(d->made.by, sizeof(d->made.by), "%s", config->by);
	buf_init(&d->buffer, BUFFER_MAX);
	d->call = etcd_cluster_ask(config->etcd, &request, download_on_status, d);
	return d;
}

uint64_t download_bytes(const struct download *d)
{
	return d->made.size;
}

void download_free(struct download *d)
{
	if (!d)
		return;
	etcd_cluster_cancel(d->call);
	etcd_snapshot_free(d->snapshot);
	snapshot_writer_free(d->writer);
	buf_done(&d->buffer);
	free(d->folder);
	free(d->url);
	free(d);
}
