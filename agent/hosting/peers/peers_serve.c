#include "config.h"
#include "peers/peers_private.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/subject.h"
#include "peers/peers_state.h"
#include "peers/snapshot_file.h"
#include "peers/sources.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/worker.h"

#define SERVED_MAX	 64
#define CONNECT_PATIENCE (3 * USEC_PER_SEC)
#define DISK_TIMEOUT	 (PEERS_PATIENCE / 2) /* the other half is for connecting */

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

void peers_served_end(struct peers_served *served, const char *why)
{
	link_stream_finish(served->stream, why);
	peers_served_free(served);
}

void peers_served_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	peers_served_free(arg);
}

static void peers_served_on_patience(void *arg)
{
	peers_served_end(arg, "it took too long");
}

static void peers_on_more_asked(struct buf *received, void *arg UNUSED)
{
	buf_reset(received);
}

/* Answers at once. */
static void peers_answer(struct link_stream *stream, const char *data, size_t len)
{
	static const struct link_stream_ops ops = {
		.readable = peers_on_more_asked, .closed = peers_served_on_closed};
	int rc;

	link_stream_take(stream, &ops, NULL);
	rc = len ? link_stream_send(stream, data, len) : 0;
	link_stream_finish(stream, rc < 0 ? "the answer can't be sent" : NULL);
}

/* ---- the bundle ---- */

/* The text of the own bundle, with the revision that it is known to agree with; secret_free() it. */
static int peers_encode_bundle(
	const struct peers *peers, int64_t revision, char **ret, struct err *err)
{
	struct bundle copy = *peers->config.identity->bundle;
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
	const struct bundle *own = peers->config.identity->bundle;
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
	if (rc == 0)
		peers_answer(stream, text, text ? strlen(text) : 0);
	return rc;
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
		peers->config.loop, "request of a member", peers_served_on_patience, served);
	loop_timer_after(served->patience, PEERS_PATIENCE);
	list_add_tail(&peers->served, &served->link);
	return served;
}

static struct peers_state peers_state_in_memory(const struct peers *peers)
{
	const struct identity *identity = peers->config.identity;
	struct peers_state state = {.epoch = identity->bundle->epoch, .quorum_age = USEC_NEVER};

	snprintf(state.name, sizeof(state.name), "%s", identity->name);
	peers->config.state(&state, peers->config.arg);
	return state;
}

static void peers_send_state(struct peers_served *served, const struct peers_state *state)
{
	CLEANUP(freep) char *text = peers_state_encode(state);
	int rc = link_stream_send(served->stream, text, strlen(text));

	peers_served_end(served, rc < 0 ? "the answer can't be sent" : NULL);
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
	static const struct link_stream_ops ops = {
		.readable = peers_on_more_asked, .closed = peers_served_on_closed};
	const struct peers_state state = peers_state_in_memory(peers);
	struct peers_served *served = peers_served_new(peers, stream, member);
	CLEANUP(freep) char *etcd_dir = xstrdup(peers->snapshots);

	served->disk_timeout = loop_timer_new(
		peers->config.loop, "state from the disk", peers_on_disk_busy, served);
	loop_timer_after(served->disk_timeout, DISK_TIMEOUT);
	link_stream_take(stream, &ops, served);
	served->sources = sources_read(
		peers->config.disk, dirname(etcd_dir), &state, peers_on_sources, served);
	return 0;
}

static void peers_on_reached(int fd, const char *why, void *arg)
{
	if (fd >= 0)
		close(fd);
	peers_served_end(arg, fd < 0 ? why : NULL);
}

static int peers_serve_reach(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {
		.readable = peers_on_more_asked, .closed = peers_served_on_closed};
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
			"%s knows no member with port %lld at '%s', and tries no others",
			peers->config.identity->name, (long long)port,
			text_printable(address, strlen(address), shown));
	served = peers_served_new(peers, stream, member);
	rc = net_connect_new(&served->connect, peers->config.loop, address, (int)port,
		CONNECT_PATIENCE, peers_on_reached, served, err);
	if (rc < 0)
		peers_served_free(served);
	else
		link_stream_take(stream, &ops, served);
	return rc;
}

static int peers_serve_snapshot(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	struct peers_served *served = peers_served_new(peers, stream, member);
	int rc = peers_receive(served, subject, err);

	if (rc < 0)
		peers_served_free(served);
	return rc;
}

static void peers_on_listed(int rc, const char *why, const json *files, void *arg)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(BUNDLE_TEXT_MAX);
	struct peers_served *served = arg;

	served->listing = NULL;
	if (rc == 0 && (json_print(files, &text) < 0 ||
			       link_stream_send(served->stream, text.data, text.len) < 0))
		peers_served_end(served, "the answer can't be sent");
	else
		peers_served_end(served, rc < 0 ? why : NULL);
}

static int peers_serve_snapshots(struct peers *peers, struct link_stream *stream,
	const char *member, const json *subject UNUSED, struct err *err UNUSED)
{
	static const struct link_stream_ops ops = {
		.readable = peers_on_more_asked, .closed = peers_served_on_closed};
	struct peers_served *served = peers_served_new(peers, stream, member);

	link_stream_take(stream, &ops, served);
	served->listing =
		snapshot_list_read(peers->config.disk, peers->snapshots, peers_on_listed, served);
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
		return err_set(err, -EACCES, "%s may only read", client);
	if (peers_count_served(peers) >= SERVED_MAX)
		return err_set(err, -EBUSY, "%s has %d requests of members to answer already",
			peers->config.identity->name, SERVED_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(questions); i++) {
		if (text_eq(ask, questions[i].ask))
			return questions[i].serve(peers, stream, member, subject, err);
	}
	return err_set(err, -EOPNOTSUPP, "collectived %s " PEERS_UNKNOWN " '%s'", PACKAGE_VERSION,
		text_printable(ask, strlen(ask), shown));
}
