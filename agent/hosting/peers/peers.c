/*
 * What members ask each other without etcd: a later bundle, their state, a test of a port, and snapshots.
 */
#include "config.h"
#include "peers/peers.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/link.h"
#include "channel/subject.h"
#include "core/prng.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/worker.h"
#include "member/reach.h"
#include "peers/bundle_order.h"
#include "peers/peers_state.h"
#include "peers/snapshot_file.h"
#include "peers/sources.h"
#include "trust/bundle.h"

/* The values of "ask" in the subject of a stream. */
#define PEERS_BUNDLE	"bundle"
#define PEERS_STATE	"state"
#define PEERS_REACH	"reach"
#define PEERS_SNAPSHOT	"snapshot"
#define PEERS_SNAPSHOTS "snapshots"
/* In the refusal of any other value, in all releases. */
#define PEERS_UNKNOWN "can't be asked for"

#define PEERS_PATIENCE	    (8 * USEC_PER_SEC)	/* for the answer to a question */
#define PEERS_DISK_PATIENCE (60 * USEC_PER_SEC) /* without any progress of a snapshot */

struct peers {
	struct peers_config config;
	char *snapshots;
	struct prng random;
	struct loop_timer *timer; /* the next question for a bundle */
	bool started;		  /* the first questions were asked */
	usec_t started_at;
	bool searching;
	usec_t search_at; /* while searching: etcd has been silent for long enough then */
	usec_t pause;
	unsigned turn;
	struct list questions; /* calls for a bundle */
	struct list calls;     /* those of the user */
	struct list served;
};

struct peers_call {
	struct list link;
	struct peers *peers;
	char *member; /* or address and port */
	json *subject;
	/* When the member's address in the registry fails, its name is tried: all servers may have got other addresses, and
	 * then no etcd tells which. */
	bool by_name;
	struct link_stream *stream;
	struct loop_timer *patience;
	const struct buf *answer; /* during `end` with rc 0 or the member's error */
	int rc; /* why it could not even begin, or the address failed; 0: neither */
	struct err why;
	/* The call has ended, and is freed afterwards. rc 0: `answer` is complete. */
	void (*end)(struct peers_call *call, int rc, const char *why);
	union {
		peers_done_fn *done;
		peers_reach_fn *reach_done;
		peers_state_fn *state_done;
		snapshot_list_fn *list_done;
	};
	void *arg;
	struct net_listener *listener;	/* of a test of this server's port */
	struct snapshot_reader *reader; /* of a snapshot that is being sent */
	bool reading;			/* pieces of that snapshot are still to be read */
};

struct peers_served {
	struct list link;
	struct peers *peers;
	char member[NAME_MAX_LEN + 1];
	struct link_stream *stream;
	struct loop_timer *patience;
	struct worker_job *sources;	 /* the disk is read for the state */
	struct loop_timer *disk_timeout; /* for that */
	struct net_connect *connect;	 /* the test of a port */
	struct worker_job *listing;	 /* of the folder of snapshots */
	struct snapshot_writer *writer;	 /* a snapshot that is arriving */
	uint64_t left;			 /* bytes of it */
	bool writing;			 /* or making the file */
};

#define FIRST_QUESTIONS	  8 /* of a start, at once */
#define FIRST_DELAY	  (100 * USEC_PER_MSEC)
#define ANSWER_PATIENCE	  (5 * USEC_PER_SEC) /* for the answers to these */
#define SEARCH_DELAY	  (5 * USEC_PER_SEC) /* a new leader of etcd, or a slow start, is no reason */
#define SEARCH_FIRST	  (500 * USEC_PER_MSEC)
#define SEARCH_MOST	  (30 * USEC_PER_SEC)
#define LOOK_PAUSE	  (10 * USEC_PER_SEC)
#define LOOK_PAUSE_MEMBER (USEC_PER_SEC) /* more for each member, because all of them look */

/* ---- calls to other members ---- */

/* New: the subject of a stream to another member. */
static json *peers_subject(const char *ask)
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
	bool there = rc == 0 || rc == -EREMOTEIO || rc == -ECONNABORTED || rc == -EFBIG;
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

static void peers_call_on_patience(void *arg)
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
	loop_timer_after(call->patience, 0);
}

/* There was progress. */
static void peers_call_extend(struct peers_call *call, usec_t patience)
{
	if (call->rc == 0)
		loop_timer_after(call->patience, patience);
}

/* Opens a stream. address NULL: to the member with that name; otherwise to whoever answers there. A failure is reported
 * through `end`, from the loop. Takes the subject. */
static struct peers_call *peers_call_new(struct peers *peers, struct list *list, const char *member,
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
		loop_timer_new(peers->config.rt->loop, "question", peers_call_on_patience, call);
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

	if (rc == -EREMOTEIO && strstr(why, PEERS_UNKNOWN)) {
		rc = -EOPNOTSUPP;
		why = "it runs collectived 0.2.0, which does not support this request (collective "
		      "rescue --snapshot lists them there)";
	} else if (rc == 0 &&
		   (json_parse(buf_cstr(call->answer), call->answer->len, &files, NULL) < 0 ||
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

/* ---- the search for a later bundle ---- */

/*
 * One timer asks one member after the other: the members by name, and the addresses of the
 * bundle, in turn. While etcd does not answer the pauses grow from SEARCH_FIRST to SEARCH_MOST; otherwise only members
 * that are not active are asked. Each pause is random by half, and longer in a large collective, so 500 members that
 * start or lose etcd at the same moment ask each other a few questions a second.
 */

static const struct bundle *own_bundle(const struct peers *peers)
{
	return peers->config.rt->identity->bundle;
}

/* Of the database, with which the own bundle agrees. */
static int64_t peers_revision(const struct peers *peers)
{
	int64_t copy = peers->config.revision(peers->config.arg);

	return MAX(copy, own_bundle(peers)->revision);
}

/* ---- the answer ---- */

/* Whoever reaches etcd gets everything else from there. */
static bool peers_needs(const struct peers *peers, const struct bundle *bundle)
{
	const struct bundle *own = own_bundle(peers);

	return bundle->epoch > own->epoch ||
	       (peers->searching && loop_now(peers->config.rt->loop) >= peers->search_at &&
		       bundle_is_later(bundle, own, peers_revision(peers)));
}

static void peers_on_bundle(struct peers_call *call, int rc, const char *why)
{
	struct peers *peers = call->peers;
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;
	struct err err = {""};

	/* A member that has refused the connection may know that this one was deleted. */
	if (peers->config.deleted && channel_says_deleted(peers->config.channel, rc, why))
		peers->config.deleted(why, peers->config.arg);
	if (rc < 0)
		log_debug("etcd", "%s has no bundle for this server: %s", call->member, why);
	if (rc < 0 || !call->answer->len)
		return;
	rc = bundle_parse(&bundle, call->answer->data, call->answer->len, &err);
	if (rc == 0 && !text_eq(bundle->id, own_bundle(peers)->id))
		rc = err_set(&err, -EINVAL, "it belongs to another collective");
	if (rc < 0)
		log_warning("etcd", "the bundle of %s can't be used: %s", call->member, err.text);
	else if (peers_needs(peers, bundle))
		peers->config.bundle(buf_cstr(call->answer), call->member, peers->config.arg);
}

/* ---- questions ---- */

static bool peers_is_asked(const struct peers *peers, const char *member)
{
	const struct peers_call *call;

	list_foreach (call, &peers->questions, link) {
		if (text_eq(call->member, member))
			return true;
	}
	return false;
}

static void peers_question(struct peers *peers, const char *member, const char *address, int port)
{
	struct peers_call *call;
	json *subject;

	if (peers_is_asked(peers, member))
		return;
	subject = peers_subject(PEERS_BUNDLE);
	json_set_number(subject, "epoch", own_bundle(peers)->epoch);
	json_set_i64(subject, "revision", peers_revision(peers));
	if (peers->config.rt->address) {
		json_set_str(subject, "address", peers->config.rt->address);
		json_set_number(subject, "port", peers->config.port);
	}
	call = peers_call_new(
		peers, &peers->questions, member, address, port, subject, peers_on_bundle);
	call->by_name = !address;
}

/* Asks this member for its bundle, unless that is under way. */
static void peers_ask_bundle(struct peers *peers, const char *member)
{
	peers_question(peers, member, NULL, 0);
}

/* The same for whoever answers there. */
static void peers_ask_bundle_at(struct peers *peers, const char *host, int port)
{
	CLEANUP(freep) char *shown = reach_address(host, port);

	peers_question(peers, shown, host, port);
}

/* The port of the member on this host. If the bundle lists none there, it is probably that of this member. */
static int peers_port_at(const struct peers *peers, const char *host)
{
	const struct bundle *b = own_bundle(peers);

	for (size_t i = 0; i < b->member_count; i++) {
		CLEANUP(freep) char *listed = NULL;
		int port = 0;

		if (text_host_port(b->members[i], &listed, &port) == 0 && text_eq(listed, host))
			return port;
	}
	return peers->config.port;
}

/* "https://10.0.0.1:13002" is on a host that probably has a member, too. */
static void peers_dial_endpoint(struct peers *peers, const char *url)
{
	const char *rest = text_after(url, "https://");
	CLEANUP(freep) char *host_port = rest ? xstrndup(rest, strcspn(rest, "/")) : NULL;
	CLEANUP(freep) char *host = NULL;
	int port;

	if (host_port && text_host_port(host_port, &host, &port) == 0)
		peers_ask_bundle_at(peers, host, peers_port_at(peers, host));
}

/* False: the bundle lists no addresses. */
static bool peers_dial(struct peers *peers, unsigned turn)
{
	const struct bundle *b = own_bundle(peers);
	size_t i, count = b->member_count + b->endpoint_count;
	CLEANUP(freep) char *host = NULL;
	int port = peers->config.port;

	if (!count || b->alone)
		return false;
	i = turn % count;
	if (i >= b->member_count)
		peers_dial_endpoint(peers, b->endpoints[i - b->member_count]);
	else if (text_host_port(b->members[i], &host, &port) == 0)
		peers_ask_bundle_at(peers, host, port);
	return true;
}

/* Asks the member whose turn it is. */
static void peers_ask_next(struct peers *peers, bool offline)
{
	places_name names[PEERS_MEMBERS_MAX];
	unsigned n = peers->config.members(offline, names, PEERS_MEMBERS_MAX, peers->config.arg);
	unsigned turn = peers->turn++;

	if (offline) {
		if (n)
			peers_ask_bundle(peers, names[turn % n]);
	} else if (!n) {
		peers_dial(peers, turn);
	} else if (turn % 2 == 0 || !peers_dial(peers, turn / 2)) {
		peers_ask_bundle(peers, names[turn / 2 % n]);
	}
}

/* ---- when ---- */

static unsigned peers_count(const struct peers *peers)
{
	places_name names[PEERS_MEMBERS_MAX];

	return peers->config.members(false, names, PEERS_MEMBERS_MAX, peers->config.arg);
}

static void peers_wait(struct peers *peers, usec_t pause)
{
	loop_timer_after(
		peers->timer, pause / 2 + (usec_t)prng_below(&peers->random, (uint64_t)pause + 1));
}

static void peers_on_timer(void *arg)
{
	struct peers *peers = arg;

	if (!peers->started) {
		peers->started = true;
		peers->started_at = loop_now(peers->config.rt->loop);
		for (unsigned i = 0; i < FIRST_QUESTIONS; i++)
			peers_ask_next(peers, false);
		peers_wait(peers, SEARCH_FIRST);
		return;
	}
	if (peers->searching && loop_now(peers->config.rt->loop) < peers->search_at) {
		loop_timer_at(peers->timer,
			peers->search_at + (usec_t)prng_below(&peers->random, SEARCH_FIRST));
		return;
	}
	peers_ask_next(peers, !peers->searching);
	if (!peers->searching) {
		peers_wait(peers, LOOK_PAUSE + peers_count(peers) * LOOK_PAUSE_MEMBER);
		return;
	}
	peers_wait(peers, peers->pause);
	peers->pause = usec_min(2 * peers->pause, SEARCH_MOST);
}

void peers_search(struct peers *peers, bool wanted)
{
	if (peers->searching == wanted)
		return;
	peers->searching = wanted;
	peers->pause = SEARCH_FIRST;
	peers->search_at = loop_now(peers->config.rt->loop) + SEARCH_DELAY;
	if (peers->started)
		peers_wait(peers, wanted ? SEARCH_FIRST : LOOK_PAUSE);
}

bool peers_have_answered(const struct peers *peers)
{
	return peers->started &&
	       (list_empty(&peers->questions) ||
		       loop_now(peers->config.rt->loop) >= peers->started_at + ANSWER_PATIENCE);
}

void peers_begin_again(struct peers *peers)
{
	peers->started = false;
	peers_wait(peers, FIRST_DELAY);
}

struct peers *peers_new(const struct peers_config *config)
{
	struct peers *peers = xcalloc(1, sizeof(*peers));

	peers->config = *config;
	peers->snapshots = xstrdup(config->snapshots);
	peers->random.state = random_u64();
	peers->turn = (unsigned)prng_below(&peers->random, 1 << 20);
	list_init(&peers->questions);
	list_init(&peers->calls);
	list_init(&peers->served);
	peers->timer = loop_timer_new(config->rt->loop, "later bundle", peers_on_timer, peers);
	peers_wait(peers, FIRST_DELAY);
	return peers;
}

static void peers_served_free(struct peers_served *served)
{
	list_del(&served->link);
	loop_timer_free(served->patience);
	worker_forget(served->sources);
	loop_timer_free(served->disk_timeout);
	net_connect_free(served->connect);
	worker_forget(served->listing);
	snapshot_writer_free(served->writer);
	free(served);
}

/* Ends the stream and frees the request. why: the error; NULL: none. */
static void peers_served_end(struct peers_served *served, const char *why)
{
	link_stream_finish(served->stream, why);
	peers_served_free(served);
}

void peers_free(struct peers *peers)
{
	struct peers_call *call;
	struct peers_served *served;

	if (!peers)
		return;
	while ((call = list_first(&peers->questions, struct peers_call, link)) ||
		(call = list_first(&peers->calls, struct peers_call, link)))
		peers_cancel(call);
	while ((served = list_first(&peers->served, struct peers_served, link)))
		peers_served_end(served, "the agent is stopping");
	loop_timer_free(peers->timer);
	free(peers->snapshots);
	free(peers);
}

/* ---- receiving a snapshot ---- */

/*
 * Receives a snapshot. The stream is paused while the worker writes what has arrived, so the sender waits
 * for this disk.
 */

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
		log_warning("etcd", "cannot store a snapshot from %s: %s", served->member, why);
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

static void peers_served_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	peers_served_free(arg);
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
	peers_call_extend(call, PEERS_DISK_PATIENCE);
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
	peers_call_extend(call, PEERS_DISK_PATIENCE);
	return call;
}

/* ---- what others ask ---- */

#define SERVED_MAX	 64
#define CONNECT_PATIENCE (3 * USEC_PER_SEC)
#define DISK_TIMEOUT	 (PEERS_PATIENCE / 2) /* the other half is for connecting */

static void peers_served_on_patience(void *arg)
{
	peers_served_end(arg, "the transfer timed out");
}

static const struct link_stream_ops served_ops = {.closed = peers_served_on_closed};

/* ---- the bundle ---- */

/* The text of the own bundle, with the revision that it is known to agree with; secret_free() it. */
static int peers_encode_bundle(
	const struct peers *peers, int64_t revision, char **ret, struct err *err)
{
	struct bundle copy = *peers->config.rt->identity->bundle;
	int rc;

	copy.revision = revision;
	rc = bundle_encode(&copy, ret, err);
	mem_wipe(&copy, sizeof(copy));
	return rc;
}

/* The only voter may have a new address, which this member can't read in etcd. */
static void peers_ask_back(struct peers *peers, const json *subject)
{
	const char *address = json_text(json_at(subject, "address"));
	int64_t port;

	if (peers->searching && address && json_i64(subject, "port", &port, NULL) == 0 &&
		port >= 1 && port <= UINT16_MAX)
		peers_ask_bundle_at(peers, address, (int)port);
}

static int peers_serve_bundle(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	const struct bundle *own = peers->config.rt->identity->bundle;
	CLEANUP(secret_freep) char *text = NULL;
	int64_t epoch = 0, theirs = 0, mine = peers_revision(peers);
	int rc = json_i64(subject, "epoch", &epoch, err);

	if (rc == 0)
		rc = json_i64(subject, "revision", &theirs, err);
	if (rc < 0)
		return rc;
	if (epoch > own->epoch)
		peers_ask_bundle(peers, member);
	else if (epoch < own->epoch || theirs < mine)
		rc = peers_encode_bundle(peers, mine, &text, err);
	if (epoch >= own->epoch && theirs > mine)
		peers_ask_back(peers, subject);
	if (rc < 0)
		return rc;
	link_stream_take(stream, &served_ops, NULL);
	if (text)
		rc = link_stream_send(stream, text, strlen(text));
	link_stream_finish(stream, rc < 0 ? "cannot send the response" : NULL);
	return 0;
}

/* ---- requests that take a while ---- */

static struct peers_served *peers_served_new(
	struct peers *peers, struct link_stream *stream, const char *member)
{
	struct peers_served *served = xcalloc(1, sizeof(*served));

	served->peers = peers;
	served->stream = stream;
	snprintf(served->member, sizeof(served->member), "%s", member);
	served->patience = loop_timer_new(
		peers->config.rt->loop, "request of a member", peers_served_on_patience, served);
	loop_timer_after(served->patience, PEERS_PATIENCE);
	list_add_tail(&peers->served, &served->link);
	return served;
}

static struct peers_state peers_state_in_memory(const struct peers *peers)
{
	const struct identity *identity = peers->config.rt->identity;
	struct peers_state state = {.epoch = identity->bundle->epoch, .quorum_age = USEC_NEVER};

	snprintf(state.name, sizeof(state.name), "%s", identity->name);
	peers->config.state(&state, peers->config.arg);
	return state;
}

static void peers_send_state(struct peers_served *served, const struct peers_state *state)
{
	CLEANUP(freep) char *text = peers_state_encode(state);
	int rc = link_stream_send(served->stream, text, strlen(text));

	peers_served_end(served, rc < 0 ? "cannot send the response" : NULL);
}

/* Without an answer a rescue would take this member for lost. */
static void peers_on_disk_busy(void *arg)
{
	struct peers_served *served = arg;
	struct peers_state state = peers_state_in_memory(served->peers);

	state.disk_busy = true;
	peers_send_state(served, &state);
}

static void peers_on_sources(int rc, const char *why UNUSED, const struct peers_state *state,
	const struct source *at UNUSED, size_t n UNUSED, void *arg)
{
	struct peers_served *served = arg;

	served->sources = NULL;
	if (rc < 0)
		peers_on_disk_busy(served);
	else
		peers_send_state(served, state);
}

static int peers_serve_state(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject UNUSED, struct err *err UNUSED)
{
	const struct peers_state state = peers_state_in_memory(peers);
	struct peers_served *served = peers_served_new(peers, stream, member);
	CLEANUP(freep) char *etcd_dir = xstrdup(peers->snapshots);

	served->disk_timeout = loop_timer_new(
		peers->config.rt->loop, "state from the disk", peers_on_disk_busy, served);
	loop_timer_after(served->disk_timeout, DISK_TIMEOUT);
	link_stream_take(stream, &served_ops, served);
	served->sources = sources_read(
		peers->config.rt->disk, dirname(etcd_dir), &state, peers_on_sources, served);
	return 0;
}

/* The answer to a failed test is its errno in decimal, which former releases ignore. */
static void peers_on_reached(int fd, const char *why, void *arg)
{
	struct peers_served *served = arg;
	char number[16];

	if (fd >= 0) {
		close(fd);
		peers_served_end(served, NULL);
		return;
	}
	snprintf(number, sizeof(number), "%d", -fd);
	(void)!link_stream_send(served->stream, number, strlen(number));
	peers_served_end(served, why);
}

static int peers_serve_reach(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct peers_served *served;
	const char *address;
	int64_t port;
	int rc = json_str(subject, "address", &address, err);

	if (rc == 0)
		rc = json_i64(subject, "port", &port, err);
	if (rc < 0)
		return rc;
	if (port < 1 || port > UINT16_MAX ||
		!peers->config.known(address, (int)port, peers->config.arg))
		return err_set(err, -EACCES,
			"%s has no member with port %lld at '%s', and probes only members",
			peers->config.rt->identity->name, (long long)port,
			text_printable(address, strlen(address), shown));
	served = peers_served_new(peers, stream, member);
	rc = net_connect_new(&served->connect, peers->config.rt->loop, address, (int)port,
		CONNECT_PATIENCE, peers_on_reached, served, err);
	if (rc < 0)
		peers_served_free(served);
	else
		link_stream_take(stream, &served_ops, served);
	return rc;
}

static int peers_serve_snapshot(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {
		.readable = peers_on_arrived, .closed = peers_served_on_closed};
	struct snapshot_writer_config config = {
		.worker = peers->config.rt->disk,
		.folder = peers->snapshots,
		.from = member,
		.ready = peers_on_written,
		.end = peers_on_kept,
	};
	struct peers_served *served;
	int64_t size;
	int rc = json_str(subject, "name", &config.name, err);

	if (rc == 0)
		rc = json_i64(subject, "size", &size, err);
	if (rc == 0)
		rc = name_check(config.name, err);
	if (rc < 0)
		return rc;
	if (size < 1 || (uint64_t)size > SNAPSHOT_MAX)
		return err_set(err, -EFBIG,
			"invalid snapshot size: expected 1 byte to %llu GiB, got %lld bytes",
			(unsigned long long)(SNAPSHOT_MAX >> 30), (long long)size);
	if (peers_is_receiving(peers, member))
		return err_set(err, -EBUSY, "%s is already receiving a snapshot from %s",
			peers->config.rt->identity->name, member);
	served = peers_served_new(peers, stream, member);
	config.arg = served;
	config.size = served->left = (uint64_t)size;
	link_stream_take(stream, &ops, served);
	served->writer = snapshot_writer_new(&config);
	served->writing = true;
	link_stream_pause(stream, true);
	return 0;
}

static void peers_on_listed(int rc, const char *why, const json *files, void *arg)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(BUNDLE_TEXT_MAX);
	struct peers_served *served = arg;

	served->listing = NULL;
	if (rc == 0 && (json_print(files, &text) < 0 ||
			       link_stream_send(served->stream, text.data, text.len) < 0))
		peers_served_end(served, "cannot send the response");
	else
		peers_served_end(served, rc < 0 ? why : NULL);
}

static int peers_serve_snapshots(struct peers *peers, struct link_stream *stream,
	const char *member, const json *subject UNUSED, struct err *err UNUSED)
{
	struct peers_served *served = peers_served_new(peers, stream, member);

	link_stream_take(stream, &served_ops, served);
	served->listing = snapshot_list_read(
		peers->config.rt->disk, peers->snapshots, peers_on_listed, served);
	return 0;
}

/* ---- the service ---- */

static const struct {
	const char *ask;
	int (*serve)(struct peers *peers, struct link_stream *stream, const char *member,
		const json *subject, struct err *err);
} questions[] = {
	{PEERS_BUNDLE, peers_serve_bundle},
	{PEERS_STATE, peers_serve_state},
	{PEERS_REACH, peers_serve_reach},
	{PEERS_SNAPSHOT, peers_serve_snapshot},
	{PEERS_SNAPSHOTS, peers_serve_snapshots},
};

static unsigned peers_count_served(const struct peers *peers)
{
	const struct peers_served *served;
	unsigned n = 0;

	list_foreach (served, &peers->served, link)
		n++;
	return n;
}

int peers_accept(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	char client[SUBJECT_CLIENT_MAX], shown[TEXT_PRINTABLE_MAX];
	const char *ask;
	bool may_change;
	int rc = subject_client(subject, member, client, &may_change, err);

	if (rc == 0)
		rc = json_str(subject, "ask", &ask, err);
	if (rc < 0)
		return rc;
	if (!may_change)
		return err_set(err, -EACCES, "%s has read-only access", client);
	if (peers_count_served(peers) >= SERVED_MAX)
		return err_set(err, -EBUSY, "%s is already handling %d requests from members",
			peers->config.rt->identity->name, SERVED_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(questions); i++) {
		if (text_eq(ask, questions[i].ask))
			return questions[i].serve(peers, stream, member, subject, err);
	}
	return err_set(err, -EOPNOTSUPP, "collectived %s " PEERS_UNKNOWN " '%s'", PACKAGE_VERSION,
		text_printable(ask, strlen(ask), shown));
}
