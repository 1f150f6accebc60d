/*
 * The calls to other members: for their state, for a test of a port, and for snapshots.
 */
#include "config.h"
#include "peers/peers.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/num.h"
#include "channel/channel.h"
#include "channel/link.h"
#include "channel/subject.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/net.h"
#include "peers/peers_private.h"
#include "peers/peers_state.h"
#include "peers/snapshot_file.h"
#include "trust/bundle.h"

/* ---- calls to other members ---- */

json *peers_subject(const char *ask)
{
	json *subject = subject_new(SERVICE_CLUSTER, "collectived", true);

	json_set_str(subject, "ask", ask);
	return subject;
}

static void peers_call_free(struct peers_call *call, const char *why)
{
	list_del(&call->link);
	if (call->stream)
		link_stream_free(call->stream, why);
	loop_timer_free(call->timeout);
	net_listener_free(call->listener);
	snapshot_reader_free(call->reader);
	json_free(call->subject);
	free(call->member);
	free(call);
}

static void peers_call_end(struct peers_call *call, int rc, const char *why)
{
	/* `end` may free the peers, and all that are still on its lists */
	list_del(&call->link);
	if (call->stream)
		link_stream_free(TAKE(call->stream), rc < 0 ? why : NULL);
	net_listener_free(TAKE(call->listener));
	call->end(call, rc, why);
	peers_call_free(call, NULL);
}

static void peers_call_on_drained(void *arg)
{
	struct peers_call *call = arg;

	if (call->reading)
		snapshot_reader_next(call->reader);
}

static void peers_call_on_answer(int rc, const char *why, const struct buf *answer, void *arg);

static const struct link_stream_ops peers_call_ops = {
	.drained = peers_call_on_drained,
	.answered = peers_call_on_answer,
	.answer_max = BUNDLE_TEXT_MAX,
};

static void peers_call_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	struct peers_call *call = arg;
	bool there = rc == 0 || rc == -EREMOTEIO || rc == -ECONNABORTED || rc == CHANNEL_DELETED ||
		     rc == -EFBIG;
	const struct err first = call->why;

	call->stream = NULL;
	if (there || !call->by_name) {
		call->answer = answer;
		peers_call_end(call, rc, why);
	} else if (call->rc < 0) {
		peers_call_end(call, call->rc, first.text);
	} else {
		call->rc = err_set(&call->why, rc, "%s", why);
		if (channel_open_with(&call->stream, call->peers->config.channel, call->member,
			    CHANNEL_BY_NAME | CHANNEL_RARE, call->subject, &peers_call_ops, call,
			    NULL) < 0)
			peers_call_end(call, rc, why);
	}
}

static void peers_call_on_timeout(void *arg)
{
	struct peers_call *call = arg;
	struct err why = call->why;

	if (call->rc < 0)
		peers_call_end(call, call->rc, why.text);
	else
		peers_call_end(call, -ETIMEDOUT, "the request timed out");
}

/* Ends it from the loop with this error. */
static void peers_call_fail(struct peers_call *call, int rc, const char *why)
{
	call->rc = err_set(&call->why, rc, "%s", why);
	loop_timer_after(call->timeout, 0);
}

/* There was progress. */
static void peers_call_extend(struct peers_call *call, usec_t timeout)
{
	if (call->rc == 0)
		loop_timer_after(call->timeout, timeout);
}

struct peers_call *peers_call_new(struct peers *peers, struct list *list, const char *member,
	const char *address, int port, json *subject,
	void (*end)(struct peers_call *call, int rc, const char *why))
{
	struct channel *channel = peers->config.channel;
	struct peers_call *call = xcalloc(1, sizeof(*call));
	struct err err = {""};
	int rc;

	call->peers = peers;
	call->member = xstrdup(member);
	call->subject = subject;
	call->end = end;
	call->timeout =
		loop_timer_new(peers->config.rt->loop, "question", peers_call_on_timeout, call);
	list_add_tail(list, &call->link);
	loop_timer_after(call->timeout, PEERS_TIMEOUT);
	rc = address ? channel_dial(&call->stream, channel, address, port, subject, &peers_call_ops,
			       call, &err)
		     : channel_open_with(&call->stream, channel, member, CHANNEL_RARE, subject,
			       &peers_call_ops, call, &err);
	if (rc < 0)
		peers_call_fail(call, rc, err.text);
	return call;
}

/* An `end` for calls with `done`. */
static void peers_call_report(struct peers_call *call, int rc, const char *why)
{
	call->done(rc, why, call->arg);
}

void peers_cancel(struct peers_call *call)
{
	if (call)
		peers_call_free(call, "the request was cancelled");
}

/* ---- the state of a member ---- */

static void peers_on_state(struct peers_call *call, int rc, const char *why)
{
	struct peers_state state = {.name = ""};
	struct err err = {""};

	if (rc == 0 && (rc = peers_state_decode(
				&state, buf_cstr(call->answer), call->answer->len, &err)) < 0) {
		err_wrap(&err, rc, "the response is not a member's state");
		why = err.text;
	}
	call->state_done(rc, why, rc < 0 ? NULL : &state, call->arg);
}

struct peers_call *peers_ask_state(
	struct peers *peers, const char *member, peers_state_fn *done, void *arg)
{
	struct peers_call *call = peers_call_new(
		peers, &peers->calls, member, NULL, 0, peers_subject(PEERS_STATE), peers_on_state);

	call->by_name = true;
	call->state_done = done;
	call->arg = arg;
	return call;
}

/* ---- the snapshots of a member ---- */

static void peers_on_snapshots(struct peers_call *call, int rc, const char *why)
{
	CLEANUP(json_freep) json *files = NULL;

	if (rc == 0 && (json_parse(buf_cstr(call->answer), call->answer->len, &files, NULL) < 0 ||
			       !json_is_array(files))) {
		rc = -EREMOTEIO;
		why = "the response is not a list of snapshots";
	}
	call->list_done(rc, why, rc < 0 ? NULL : files, call->arg);
}

struct peers_call *peers_ask_snapshots(
	struct peers *peers, const char *member, snapshot_list_fn *done, void *arg)
{
	struct peers_call *call = peers_call_new(peers, &peers->calls, member, NULL, 0,
		peers_subject(PEERS_SNAPSHOTS), peers_on_snapshots);

	call->list_done = done;
	call->arg = arg;
	return call;
}

/* ---- a port of this server ---- */

static void peers_on_test_connection(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	close(fd);
}

static void peers_on_reach(struct peers_call *call, int rc, const char *why)
{
	int64_t number;

	if (rc != -EREMOTEIO || !call->answer ||
		num_i64_range(buf_cstr(call->answer), 1, INT16_MAX, &number) < 0)
		number = 0;
	call->reach_done(rc, -(int)number, why, call->arg);
}

struct peers_call *peers_ask_reach(struct peers *peers, const char *member, const char *address,
	int port, peers_reach_fn *done, void *arg)
{
	json *subject = peers_subject(PEERS_REACH);
	struct net_listener *listener = NULL;
	struct peers_call *call;

	json_set_str(subject, "address", address);
	json_set_number(subject, "port", port);
	/* fails if something listens there, or if the address is another server's: both are fine */
	if (net_listen_tcp(&listener, peers->config.rt->loop, address, port,
		    peers_on_test_connection, NULL, NULL) < 0)
		listener = NULL;
	call = peers_call_new(peers, &peers->calls, member, NULL, 0, subject, peers_on_reach);
	call->listener = listener;
	call->reach_done = done;
	call->arg = arg;
	return call;
}

/* ---- sending a snapshot ---- */

/*
 * Sends a snapshot to another member: its bytes, then the SHA-256 of all of them in hexadecimal. The next piece is read when
 * the one before it was sent. The member ends the stream when the file is on its disk.
 */

static void peers_send(const void *data, size_t len, void *arg)
{
	struct peers_call *call = arg;
	int rc = link_stream_send(call->stream, data, len);

	/* what has ended the stream is reported by the stream */
	if (rc < 0 && rc != -EPIPE)
		peers_call_fail(call, rc, "the snapshot can't be sent");
	peers_call_extend(call, PEERS_TRANSFER_TIMEOUT);
}

static void peers_on_read(int rc, const char *why, const char *digest, void *arg)
{
	struct peers_call *call = arg;

	call->reading = false;
	if (rc < 0)
		peers_call_fail(call, rc, why);
	else
		peers_send(digest, strlen(digest), call);
}

/* A member that ends the stream before it has everything has not kept the file. */
static void peers_on_sent(struct peers_call *call, int rc, const char *why)
{
	if (rc == 0 && call->reading)
		peers_call_report(call, -EPROTO, "the receiver accepted only part of the snapshot");
	else
		peers_call_report(call, rc, why);
}

struct peers_call *peers_send_snapshot(struct peers *peers, const char *member, const char *name,
	int fd, peers_done_fn *done, void *arg)
{
	static const struct snapshot_reader_ops ops = {.piece = peers_send, .end = peers_on_read};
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
		snapshot_reader_new(peers->config.rt->disk, fd, (uint64_t)st.st_size, &ops, call);
	call->reading = true;
	snapshot_reader_next(call->reader);
	peers_call_extend(call, PEERS_TRANSFER_TIMEOUT);
	return call;
}
