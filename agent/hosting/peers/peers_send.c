/*
 * Sends a snapshot to another member: its bytes, then the SHA-256 of all of them in hexadecimal. The next piece is read when
 * the one before it was sent. The member ends the stream when the file is on its disk.
 */
#include "config.h"
#include "peers/peers_private.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "peers/snapshot_file.h"
#include "io/descriptors.h"

static void peers_send(struct peers_call *call, const void *data, size_t len)
{
	int rc = link_stream_send(call->stream, data, len);

	/* what has ended the stream is reported by the stream */
	if (rc < 0 && rc != -EPIPE)
		peers_call_fail(call, rc, "the snapshot can't be sent");
	peers_call_extend(call, PEERS_DISK_PATIENCE);
}

static void peers_on_piece(const void *data, size_t len, void *arg)
{
	peers_send(arg, data, len);
}

static void peers_on_piece_sent(struct peers_call *call)
{
	snapshot_reader_next(call->reader);
}

static void peers_on_read(int rc, const char *why, const char *digest, void *arg)
{
	struct peers_call *call = arg;

	call->drained = NULL;
	if (rc < 0)
		peers_call_fail(call, rc, why);
	else
		peers_send(call, digest, strlen(digest));
}

/* A member that ends the stream before it has everything has not kept the file. */
static void peers_on_sent(struct peers_call *call, int rc, const char *why)
{
	if (rc == 0 && call->drained)
		peers_call_report(call, -EPROTO, "it took only a part of the snapshot");
	else
		peers_call_report(call, rc, why);
}

struct peers_call *peers_send_snapshot(struct peers *peers, const char *member, const char *name,
	int fd, peers_done_fn *done, void *arg)
{
	static const struct snapshot_reader_ops ops = {
		.piece = peers_on_piece, .end = peers_on_read};
	json *subject = peers_subject(PEERS_SNAPSHOT);
	struct peers_call *call;
	struct stat st;
	int rc = fstat(fd, &st) < 0 ? -errno : 0;

	json_set_str(subject, "name", name);
	json_set_i64(subject, "size", rc < 0 ? 0 : st.st_size);
	call = peers_call_new(peers, &peers->calls, member, NULL, 0, subject, peers_on_sent);
	call->done = done;
	call->arg = arg;
	if (rc == 0 && !S_ISREG(st.st_mode))
		rc = -EINVAL;
	if (rc < 0 || call->rc < 0) {
		descriptor_close(fd);
		if (rc < 0)
			peers_call_fail(call, rc, "the snapshot is not a readable file");
		return call;
	}
	call->reader =
		snapshot_reader_new(peers->config.disk, fd, (uint64_t)st.st_size, &ops, call);
	call->drained = peers_on_piece_sent;
	snapshot_reader_next(call->reader);
	peers_call_extend(call, PEERS_DISK_PATIENCE);
	return call;
}
