/*
 * Receives a snapshot (peers_send.c). The stream is paused while the worker writes what has arrived, so the sender waits
 * for this disk.
 */
#include "config.h"
#include "peers/peers_private.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/text.h"
#include "peers/snapshot_file.h"
#include "identity/identity.h"
#include "io/loop.h"

static void peers_on_arrived(struct buf *received, void *arg)
{
	struct peers_served *served = arg;
	char digest[KDF_SHA256_LEN + 1];
	size_t len = (size_t)MIN(served->left, received->len);

	if (served->writing)
		return;
	if (len) {
		snapshot_writer_add(served->writer, received->data, len);
		served->left -= len;
	} else {
		if (received->len < KDF_SHA256_LEN)
			return;
		len = KDF_SHA256_LEN;
		memcpy(digest, received->data, len);
		digest[len] = '\0';
		snapshot_writer_finish(served->writer, digest);
	}
	buf_consume(received, len);
	served->writing = true;
	link_stream_pause(served->stream, true);
	loop_timer_after(served->patience, PEERS_DISK_PATIENCE);
}

static void peers_on_written(void *arg)
{
	struct peers_served *served = arg;

	served->writing = false;
	link_stream_pause(served->stream, false);
	loop_timer_after(served->patience, PEERS_DISK_PATIENCE);
}

static void peers_on_kept(int rc, const char *why, void *arg)
{
	struct peers_served *served = arg;

	if (rc < 0)
		log_warning("etcd", "cannot keep a snapshot of %s: %s", served->member, why);
	peers_served_end(served, rc < 0 ? why : NULL);
}

/* Two at the same time would use the same temporary file, and the second one is a mistake anyway. */
static bool peers_is_receiving(const struct peers *peers, const char *member)
{
	const struct peers_served *served;

	list_foreach (served, &peers->served, link) {
		if (served->writer && text_eq(served->member, member))
			return true;
	}
	return false;
}

int peers_receive(struct peers_served *served, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {
		.readable = peers_on_arrived, .closed = peers_served_on_closed};
	struct snapshot_writer_config config = {
		.worker = served->peers->config.disk,
		.folder = served->peers->snapshots,
		.from = served->member,
		.ready = peers_on_written,
		.end = peers_on_kept,
		.arg = served,
	};
	int64_t size;
	int rc = json_str(subject, "name", &config.name, err);

	if (rc == 0)
		rc = json_i64(subject, "size", &size, err);
	if (rc == 0)
		rc = name_check(config.name, err);
	if (rc < 0)
		return rc;
	if (size < 1 || (uint64_t)size > SNAPSHOT_MAX)
		return err_set(err, -EFBIG, "a snapshot has 1 byte to %llu GiB, not %lld bytes",
			(unsigned long long)(SNAPSHOT_MAX >> 30), (long long)size);
	if (peers_is_receiving(served->peers, served->member))
		return err_set(err, -EBUSY, "%s is receiving another snapshot of %s",
			served->peers->config.identity->name, served->member);
	config.size = served->left = (uint64_t)size;
	link_stream_take(served->stream, &ops, served);
	served->writer = snapshot_writer_new(&config);
	served->writing = true;
	link_stream_pause(served->stream, true);
	return 0;
}
