#include "config.h"
#include "peers/peers_private.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "peers/peers_state.h"
#include "peers/snapshot_file.h"
#include "io/loop.h"
#include "io/net.h"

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
	loop_timer_free(call->patience);
	net_listener_free(call->listener);
	snapshot_reader_free(call->reader);
	buf_wipe(&call->answer);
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

static void peers_call_on_readable(struct buf *received, void *arg)
{
	struct peers_call *call = arg;
	int rc = buf_add(&call->answer, received->data, received->len);

	buf_reset(received);
	if (rc < 0)
		peers_call_end(call, rc, "the answer is too long");
}

static void peers_call_on_drained(void *arg)
{
	struct peers_call *call = arg;

	if (call->drained)
		call->drained(call);
}

static void peers_call_on_closed(int rc, const char *why, void *arg);

static const struct link_stream_ops peers_call_ops = {
	.readable = peers_call_on_readable,
	.drained = peers_call_on_drained,
	.closed = peers_call_on_closed,
};

static void peers_call_on_closed(int rc, const char *why, void *arg)
{
	struct peers_call *call = arg;
	bool there = rc == 0 || rc == -EREMOTEIO || rc == -ECONNABORTED;
	const struct err first = call->why;

	call->stream = NULL;
	if (there || !call->by_name) {
		peers_call_end(call, rc, why);
	} else if (call->rc < 0) {
		peers_call_end(call, call->rc, first.text);
	} else {
		call->rc = err_set(&call->why, rc, "%s", why);
		buf_reset(&call->answer);
		if (channel_open_with(&call->stream, call->peers->config.channel, call->member,
			    CHANNEL_BY_NAME | CHANNEL_RARE, call->subject, &peers_call_ops, call,
			    NULL) < 0)
			peers_call_end(call, rc, why);
	}
}

static void peers_call_on_patience(void *arg)
{
	struct peers_call *call = arg;
	struct err why = call->why;

	if (call->rc < 0)
		peers_call_end(call, call->rc, why.text);
	else
		peers_call_end(call, -ETIMEDOUT, "it did not answer in time");
}

void peers_call_fail(struct peers_call *call, int rc, const char *why)
{
	call->rc = err_set(&call->why, rc, "%s", why);
	loop_timer_after(call->patience, 0);
}

void peers_call_extend(struct peers_call *call, usec_t patience)
{
	if (call->rc == 0)
		loop_timer_after(call->patience, patience);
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
	call->patience =
		loop_timer_new(peers->config.loop, "question", peers_call_on_patience, call);
	buf_init(&call->answer, BUNDLE_TEXT_MAX);
	list_add_tail(list, &call->link);
	loop_timer_after(call->patience, PEERS_PATIENCE);
	rc = address ? channel_dial(&call->stream, channel, address, port, subject, &peers_call_ops,
			       call, &err)
		     : channel_open_with(&call->stream, channel, member, CHANNEL_RARE, subject,
			       &peers_call_ops, call, &err);
	if (rc < 0)
		peers_call_fail(call, rc, err.text);
	return call;
}

void peers_call_report(struct peers_call *call, int rc, const char *why)
{
	call->done(rc, why, call->arg);
}

void peers_cancel(struct peers_call *call)
{
	if (call)
		peers_call_free(call, "it was cancelled");
}

/* ---- the state of a member ---- */

static void peers_on_state(struct peers_call *call, int rc, const char *why)
{
	struct peers_state state = {.name = ""};
	struct err err = {""};

	if (rc == 0 && (rc = peers_state_decode(
				&state, buf_cstr(&call->answer), call->answer.len, &err)) < 0) {
		err_wrap(&err, rc, "its answer is not a member's state");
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

	if (rc == -EREMOTEIO && strstr(why, PEERS_UNKNOWN)) {
		rc = -EOPNOTSUPP;
		why = "it runs collectived 0.2.0, which can't be asked (collective rescue "
		      "--snapshot "
		      "lists them there)";
	} else if (rc == 0 &&
		   (json_parse(buf_cstr(&call->answer), call->answer.len, &files, NULL) < 0 ||
			   !json_is_array(files))) {
		rc = -EREMOTEIO;
		why = "its answer is not a list of snapshots";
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

struct peers_call *peers_ask_reach(struct peers *peers, const char *member, const char *address,
	int port, peers_done_fn *done, void *arg)
{
	json *subject = peers_subject(PEERS_REACH);
	struct net_listener *listener = NULL;
	struct peers_call *call;

	json_set_str(subject, "address", address);
	json_set_number(subject, "port", port);
	/* fails if something listens there, or if the address is another server's: both are fine */
	if (net_listen_tcp(&listener, peers->config.loop, address, port, peers_on_test_connection,
		    NULL, NULL) < 0)
		listener = NULL;
	call = peers_call_new(peers, &peers->calls, member, NULL, 0, subject, peers_call_report);
	call->listener = listener;
	call->done = done;
	call->arg = arg;
	return call;
}
