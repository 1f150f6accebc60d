/*
 * A stream of JSON lines, each with a piece of the database in base64; the last piece is a checksum. Only one line is in
 * memory at a time. snapshot_end() is the only exit.
 *
 * The owner may free the snapshot in its callbacks: while data is delivered, `busy` postpones the release. Elsewhere
 * nothing follows snapshot_end().
 */
#include "config.h"
#include "etcd/cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "etcd/client_private.h"
#include "etcd/cluster_codec.h"
#include "etcd/frames.h"
#include "etcd/health.h"
#include "io/loop.h"

#define LINE_MAX_LEN  ((size_t)1 << 20) /* etcd sends 44 KB */
#define PIECE_MAX     ((size_t)256 << 10)
#define HEAD_MAX      4096
#define CHECKSUM_SIZE 32
/* etcd opens the database first, which may take a while on a slow disk. */
#define SILENCE_MAX (30 * USEC_PER_SEC)

struct etcd_snapshot {
	struct etcd *etcd;
	struct endpoint *at; /* NULL: its URL may not be asked */
	struct etcd_snapshot_ops ops;
	void *arg;
	struct http_request *request;
	struct loop_defer *begin;
	struct loop_timer *silence;
	struct etcd_frames frames;
	struct buf blob;
	struct buf head;   /* beginning of the body, for an answer that is no snapshot */
	bool not_a_stream; /* the HTTP status will explain it */
	uint64_t size;	   /* of the database; 0: not known yet */
	uint64_t received;
	bool held;
	bool ended;
	bool freed;
	unsigned busy;
};

static void snapshot_release(struct etcd_snapshot *snapshot)
{
	loop_defer_free(snapshot->begin);
	loop_timer_free(snapshot->silence);
	etcd_frames_done(&snapshot->frames);
	buf_done(&snapshot->blob);
	buf_done(&snapshot->head);
	etcd_endpoint_free(snapshot->at);
	free(snapshot);
}

static void snapshot_stop(struct etcd_snapshot *snapshot)
{
	snapshot->ended = true;
	http_cancel(TAKE(snapshot->request));
	loop_timer_at(snapshot->silence, USEC_NEVER);
}

void etcd_snapshot_free(struct etcd_snapshot *snapshot)
{
	if (!snapshot || snapshot->freed)
		return;
	snapshot_stop(snapshot);
	snapshot->freed = true;
	if (!snapshot->busy)
		snapshot_release(snapshot);
}

static void snapshot_end(struct etcd_snapshot *snapshot, int rc, const char *why)
{
	char text[ERR_TEXT_MAX] = "";

	if (snapshot->ended)
		return;
	if (rc < 0)
		etcd_endpoint_text(text, sizeof(text), snapshot->at, "snapshot", why);
	snapshot_stop(snapshot);
	snapshot->ops.done(rc, text, snapshot->arg);
}

static int snapshot_check_size(struct etcd_snapshot *snapshot, uint64_t remaining, struct err *err)
{
	uint64_t len = snapshot->blob.len;

	if (!snapshot->size) {
		if (remaining > ETCD_SNAPSHOT_MAX - len)
			return err_set(err, -EFBIG, "the database has more than %" PRIu64 " bytes",
				ETCD_SNAPSHOT_MAX);
		snapshot->size = remaining + len;
	}
	snapshot->received += len;
	if (snapshot->received > snapshot->size + CHECKSUM_SIZE)
		return err_set(err, -EPROTO, "received more data than etcd announced");
	return 0;
}

static void snapshot_take_line(struct etcd_snapshot *snapshot, const char *line, size_t len)
{
	struct etcd_error error;
	struct err err = {""};
	uint64_t remaining;
	int rc = etcd_decode_snapshot(&snapshot->blob, &remaining, line, len, &err);

	if (rc == -EREMOTEIO) {
		etcd_decode_error(&error, 200, line, len);
		snapshot_end(snapshot, -EIO, error.text);
		return;
	}
	if (rc == 0)
		rc = snapshot_check_size(snapshot, remaining, &err);
	if (rc == 0) {
		rc = snapshot->ops.data(snapshot->blob.data, snapshot->blob.len, snapshot->arg);
		if (rc < 0)
			err_set(&err, rc, "%s", strerror(-rc));
	}
	if (rc < 0)
		snapshot_end(snapshot, rc, err.text);
}

static int snapshot_on_data(const char *data, size_t len, void *arg)
{
	struct etcd_snapshot *snapshot = arg;
	struct err err = {""};
	const char *line;
	size_t line_len;
	int rc;

	if (!snapshot->received &&
		buf_add(&snapshot->head, data, MIN(len, HEAD_MAX - snapshot->head.len)) < 0)
		return -EMSGSIZE;
	if (snapshot->not_a_stream)
		return 0;
	loop_doing(snapshot->etcd->loop, "etcd snapshot");
	loop_timer_after(snapshot->silence, SILENCE_MAX);
	snapshot->busy++;
	rc = etcd_frames_add(&snapshot->frames, data, len, &err);
	while (rc >= 0 && !snapshot->ended) {
		rc = etcd_frames_next(&snapshot->frames, &line, &line_len, &err);
		if (rc <= 0)
			break;
		snapshot_take_line(snapshot, line, line_len);
	}
	if (rc < 0 && !snapshot->received)
		snapshot->not_a_stream = true;
	else if (rc < 0)
		snapshot_end(snapshot, rc, err.text);
	snapshot->busy--;
	if (snapshot->freed && !snapshot->busy)
		snapshot_release(snapshot);
	return 0;
}

static void snapshot_on_done(const struct http_response *response, void *arg)
{
	struct etcd_snapshot *snapshot = arg;
	struct http_response whole = *response;
	struct etcd_error error;

	snapshot->request = NULL;
	whole.body = buf_cstr(&snapshot->head);
	whole.len = snapshot->head.len;
	if (etcd_http_failed(&whole, &error))
		snapshot_end(snapshot, response->rc < 0 ? response->rc : -EIO, error.text);
	else if (!snapshot->size || snapshot->received != snapshot->size + CHECKSUM_SIZE)
		snapshot_end(snapshot, -EPROTO,
			"etcd closed the stream before the transfer was complete");
	else
		snapshot_end(snapshot, 0, "");
}

static void snapshot_on_silence(void *arg)
{
	snapshot_end(arg, -ETIMEDOUT, "no data for 30 s");
}

static void snapshot_on_begin(void *arg)
{
	struct etcd_snapshot *snapshot = arg;
	const struct etcd_http what = {
		.path = "/maintenance/snapshot",
		.body = "{}",
		.body_len = strlen("{}"),
		.max_body = PIECE_MAX,
		.pool = ETCD_SESSION_POOL,
		.alone = true,
		.on_data = snapshot_on_data,
		.on_done = snapshot_on_done,
		.arg = snapshot,
	};
	struct err err = {""};
	int rc = -EINVAL;

	if (!snapshot->at)
		err_set(&err, rc, "not an allowed URL for etcd");
	else
		rc = etcd_http_send(&snapshot->request, snapshot->at, &what, &err);
	if (rc < 0)
		snapshot_end(snapshot, rc, err.text);
	else
		loop_timer_after(snapshot->silence, SILENCE_MAX);
}

struct etcd_snapshot *etcd_snapshot_new(
	struct etcd *etcd, const char *at, const struct etcd_snapshot_ops *ops, void *arg)
{
	struct etcd_snapshot *snapshot = xcalloc(1, sizeof(*snapshot));

	snapshot->etcd = etcd;
	if (etcd_health_may_ask(at, true))
		snapshot->at = etcd_endpoint_new(etcd, at);
	snapshot->ops = *ops;
	snapshot->arg = arg;
	snapshot->begin = loop_defer_new(etcd->loop, snapshot_on_begin, snapshot);
	snapshot->silence =
		loop_timer_new(etcd->loop, "etcd snapshot", snapshot_on_silence, snapshot);
	etcd_frames_init(&snapshot->frames, LINE_MAX_LEN, 0);
	buf_init(&snapshot->blob, LINE_MAX_LEN);
	buf_init(&snapshot->head, HEAD_MAX);
	loop_defer_schedule(snapshot->begin);
	return snapshot;
}

void etcd_snapshot_hold(struct etcd_snapshot *snapshot, bool hold)
{
	if (snapshot->ended || snapshot->held == hold)
		return;
	snapshot->held = hold;
	if (snapshot->request)
		http_hold(snapshot->request, hold);
	if (hold)
		loop_timer_at(snapshot->silence, USEC_NEVER);
	else
		loop_timer_after(snapshot->silence, SILENCE_MAX);
}
