/*
 * Answers the calls of other members.
 */
#include "config.h"
#include "peers/peers.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/link.h"
#include "channel/subject.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/worker.h"
#include "peers/peers_private.h"
#include "peers/peers_state.h"
#include "peers/snapshot_file.h"
#include "peers/sources.h"
#include "trust/bundle.h"

struct peers_served {
	struct list link;
	struct peers *peers;
	char member[NAME_MAX_LEN + 1];
	struct link_stream *stream;
	struct loop_timer *timeout;
	struct worker_job *sources;	 /* the disk is read for the state */
	struct loop_timer *disk_timeout; /* for that */
	struct net_connect *connect;	 /* the test of a port */
	struct worker_job *listing;	 /* of the folder of snapshots */
	struct snapshot_writer *writer;	 /* a snapshot that is arriving */
	uint64_t left;			 /* bytes of it */
	bool writing;			 /* or making the file */
};

static void peers_served_free(struct peers_served *served)
{
	list_del(&served->link);
	loop_timer_free(served->timeout);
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

void peers_end_served(struct peers *peers)
{
	struct peers_served *served;

	while ((served = list_first(&peers->served, struct peers_served, link)))
		peers_served_end(served, "the agent is stopping");
}

/* ---- receiving a snapshot ---- */

/*
 * Receives a snapshot. The stream is paused while the worker writes what has arrived, so the sender waits
 * for this disk.
 */

static void peers_on_arrived(struct buf *received, void *arg)
{
	struct peers_served *served = arg;
	size_t len = (size_t)MIN(served->left, received->len);

	if (served->writing)
		return;
	if (len) {
		snapshot_writer_add(served->writer, received->data, len);
		served->left -= len;
	} else {
		char digest[KDF_SHA256_LEN + 1];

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
	loop_timer_after(served->timeout, PEERS_TRANSFER_TIMEOUT);
}

static void peers_on_written(void *arg)
{
	struct peers_served *served = arg;

	served->writing = false;
	link_stream_pause(served->stream, false);
	loop_timer_after(served->timeout, PEERS_TRANSFER_TIMEOUT);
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

/* ---- what others ask ---- */

#define SERVED_MAX	64
#define DISPLACED_FOR	(180 * USEC_PER_SEC) /* a few rounds of a member's search */
#define CONNECT_TIMEOUT (3 * USEC_PER_SEC)
#define DISK_TIMEOUT	(PEERS_TIMEOUT / 2) /* the other half is for connecting */

static void peers_served_on_timeout(void *arg)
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

/* A member that lacks its address may reach this one, although etcd does not connect them. The oldest entry gives way. */
static void peers_note_displaced(struct peers *peers, const char *member, const json *subject)
{
	const char *missing = json_text(json_at(subject, "missing"));
	struct peers_displaced *oldest = peers->displaced;

	for (size_t i = 0; i < PEERS_DISPLACED_MAX; i++) {
		if (text_eq(peers->displaced[i].member, member))
			peers->displaced[i].until = 0;
		if (peers->displaced[i].until < oldest->until)
			oldest = &peers->displaced[i];
	}
	if (!missing)
		return;
	snprintf(oldest->member, sizeof(oldest->member), "%s", member);
	text_printable(missing, strlen(missing), oldest->text);
	oldest->until = loop_now(peers->config.rt->loop) + DISPLACED_FOR;
}

const char *peers_address_missing(const struct peers *peers, const char *member)
{
	for (size_t i = 0; i < PEERS_DISPLACED_MAX; i++) {
		const struct peers_displaced *d = &peers->displaced[i];

		if (text_eq(d->member, member) && d->until > loop_now(peers->config.rt->loop))
			return d->text;
	}
	return NULL;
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
	peers_note_displaced(peers, member, subject);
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
	served->timeout = loop_timer_new(
		peers->config.rt->loop, "request of a member", peers_served_on_timeout, served);
	loop_timer_after(served->timeout, PEERS_TIMEOUT);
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
	const struct peers_state state = peers_state_in_memory(served->peers);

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
	const struct sources_config disk = {.worker = peers->config.rt->disk,
		.etcd_dir = dirname(etcd_dir),
		.identity = peers->config.rt->identity};

	served->disk_timeout = loop_timer_new(
		peers->config.rt->loop, "state from the disk", peers_on_disk_busy, served);
	loop_timer_after(served->disk_timeout, DISK_TIMEOUT);
	link_stream_take(stream, &served_ops, served);
	served->sources = sources_read(&disk, &state, peers_on_sources, served);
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
	(void)link_stream_send(served->stream, number, strlen(number));
	peers_served_end(served, why);
}

static int peers_serve_reach(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	struct peers_served *served;
	const char *address;
	int64_t port;
	int rc = json_str(subject, "address", &address, err);

	if (rc == 0)
		rc = json_i64(subject, "port", &port, err);
	if (rc < 0)
		return rc;
	if (port < 1 || port > UINT16_MAX ||
		!peers->config.known(address, (int)port, peers->config.arg)) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EACCES,
			"%s has no member with port %lld at '%s', and probes only members",
			peers->config.rt->identity->name, (long long)port,
			text_printable(address, strlen(address), shown));
	}
	served = peers_served_new(peers, stream, member);
	rc = net_connect_new(&served->connect, peers->config.rt->loop, address, (int)port,
		CONNECT_TIMEOUT, peers_on_reached, served, err);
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
	return err_set(err, -EOPNOTSUPP, "collectived %s can't be asked for '%s'", PACKAGE_VERSION,
		text_printable(ask, strlen(ask), shown));
}
