/*
 * A peer is one connection. One that this member makes goes through
 *
 *     connecting (net_connect) -> handshake (stream with TLS) -> greeting (link) -> open
 *
 * while streams already wait on its link. One that another member has made begins with the greeting. A peer ends in
 * peer_on_closed(), whatever has ended it.
 */
#include "config.h"
#include "channel/channel.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "channel/forward.h"
#include "channel/subject.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/tls.h"
#include "trust/cert.h"

/* Connections that one other member may have to this one: a new one while the old one is not yet known to be dead. */
#define ACCEPTED_MAX 4
/* A part of CHANNEL_TIMEOUT, so that the text says what has taken so long. */
#define CONNECT_TIMEOUT (3 * USEC_PER_SEC)
#define FORWARDERS_MAX	16
/* A refusal ends with these words, each followed by its value. 0.9.0 sends and reads nothing else, so they must not change. */
#define DELETED_FROM  "it was deleted from the collective "
#define DELETED_EPOCH ", epoch "
/* Members with quorum try an offline member several times within this time. */
#define UNKNOWN_MEMBER_KEPT (120 * USEC_PER_SEC)

struct channel {
	struct channel_config config;
	char *name, *collective;
	json *hello;
	struct list peers; /* oldest first */
	struct list forwards;
	json *failed;  /* has the names of the members to which the last connection has failed */
	unsigned turn; /* among the forwarders */
	struct err error;
	usec_t error_at;
	struct log_limit refusals;
	struct {
		char *address;
		char key[PRIVKEY_HASH_LEN + 1];
		usec_t until;
	} unknown; /* see channel_unknown_member() */
};

struct peer {
	struct list link; /* channel.peers */
	struct channel *channel;
	/* "": a stranger, who is being refused, or whoever was dialled */
	char member[NAME_MAX_LEN + 1];
	char *dialled;			/* address and port; NULL: the member is known */
	char key[PRIVKEY_HASH_LEN + 1]; /* in the registry */
	char *address;			/* in the registry, when this member has connected */
	bool accepted;			/* the other member has connected */
	bool linked;			/* the link has the connection */
	bool greeted;
	bool says_deleted; /* it has refused this server as one that is not in its collective */
	bool any_forwarder; /* until it is greeted, it has only streams that another member can forward as well */
	bool probe; /* of either side: it ends after the hellos */
	channel_probe_fn *probed;
	void *arg;
	bool used; /* when the timer was set, or since */
	bool kept; /* it had a stream without CHANNEL_RARE */
	struct link *connection;
	struct net_connect *connect;
	struct stream *handshake;
	struct loop_timer *timer; /* CHANNEL_TIMEOUT; then, if made here, the idle time */
};

static void peer_free(struct peer *peer)
{
	list_del(&peer->link);
	net_connect_free(peer->connect);
	stream_free(peer->handshake);
	loop_timer_free(peer->timer);
	link_free(peer->connection);
	free(peer->dialled);
	free(peer->address);
	free(peer);
}

static usec_t peer_idle_time(const struct peer *peer)
{
	return peer->kept ? CHANNEL_IDLE : CHANNEL_IDLE_RARE;
}

/* For texts. */
static const char *peer_shown(const struct peer *peer)
{
	return peer->dialled ? peer->dialled : peer->member;
}

static void peer_set_failed(const struct peer *peer, bool failed)
{
	if (peer->accepted || peer->dialled)
		return;
	json_remove(peer->channel->failed, peer->member);
	if (failed)
		json_set_bool(peer->channel->failed, peer->member, true);
}

static void peer_fail(struct peer *peer, int rc, const char *why);

/* A stranger gets no hello. */
static void peer_greet(struct peer *peer, struct stream *stream)
{
	CLEANUP(json_freep) json *hello = json_clone(peer->channel->hello);

	peer->linked = true;
	json_set_i64(hello, "time", clock_wall());
	json_set_bool(hello, "probe", peer->probe);
	link_connect(peer->connection, stream, peer->accepted && !*peer->member ? NULL : hello);
}

/* ---- callbacks of the link ---- */

static int peer_on_hello(const json *hello, struct err *err, void *arg)
{
	struct peer *peer = arg;
	const struct channel_config *config = &peer->channel->config;
	const char *name, *collective;
	struct channel_member named;
	char shown[TEXT_PRINTABLE_MAX];
	int rc = json_str(hello, "name", &name, err);

	if (rc == 0)
		rc = json_str(hello, "collective", &collective, err);
	if (rc < 0)
		return rc;
	/* members that release 0.2 has admitted may have the same key */
	if (peer->accepted && *peer->member && config->ops.find(name, NULL, &named, config->arg) &&
		text_eq(named.key, peer->key))
		memcpy(peer->member, named.name, sizeof(peer->member));
	if (!peer->dialled && !text_eq(name, peer->member))
		return err_set(err, -EACCES, "the key belongs to %s, not to %s", peer->member,
			text_printable(name, strlen(name), shown));
	if (!text_eq(collective, peer->channel->collective))
		return err_set(err, -EACCES, "%s and %s belong to different collectives",
			peer->channel->name, peer_shown(peer));
	peer->greeted = true;
	peer->any_forwarder = false;
	peer_set_failed(peer, false);
	loop_timer_at(peer->timer, USEC_NEVER);
	if (peer->accepted)
		json_as_bool(json_get(hello, "probe"), &peer->probe);
	else
		loop_timer_after(peer->timer, peer->probe ? 0 : peer_idle_time(peer));
	if (peer->probed)
		TAKE(peer->probed)(0, "", hello, peer->arg);
	return 0;
}

static int peer_on_open(struct link_stream *stream, const json *subject, struct err *err, void *arg)
{
	const struct peer *peer = arg;
	struct channel *channel = peer->channel;
	const struct channel_config *config = &channel->config;
	const char *from = json_text(json_get(subject, "from"));

	if (text_eq(json_text(json_get(subject, "service")), SERVICE_FORWARD))
		return forward_accept(&channel->forwards, config->loop, channel, channel->name,
			stream, peer->member, subject, err);
	/* Each member has the collective's keys, so a forwarder is believed as much as the member that it names. */
	if (!from || !name_valid(from))
		from = peer->member;
	return config->ops.open(stream, from, subject, err, config->arg);
}

/* Returns the facts of a refusal that has only words; NULL: it is about no deletion. */
static json *facts_of_words(const char *why)
{
	const char *id = strstr(why, DELETED_FROM);
	const char *end = id ? strstr(id + strlen(DELETED_FROM), DELETED_EPOCH) : NULL;
	CLEANUP(freep) char *collective = NULL;
	json *facts;

	if (!end)
		return NULL;
	id += strlen(DELETED_FROM);
	collective = xstrndup(id, (size_t)(end - id));
	facts = json_new_object();
	json_set_str(facts, "deleted_from", collective);
	json_set_str(facts, "epoch", end + strlen(DELETED_EPOCH));
	return facts;
}

/* A server that is in another collective now has kept its key, and so has one that goes on with an etcd that was given up.
 * Neither knows the present members. */
static int peer_on_refused(const json *sent, const char *why, void *arg)
{
	struct peer *peer = arg;
	CLEANUP(json_freep) json *facts = sent ? json_clone(sent) : facts_of_words(why);
	const char *collective = json_text(json_get(facts, "deleted_from"));
	int64_t epoch;

	peer->says_deleted = collective != NULL;
	if (text_eq(collective, peer->channel->collective) &&
		json_i64(facts, "epoch", &epoch, NULL) == 0 && epoch >= peer->channel->config.epoch)
		return CHANNEL_DELETED;
	return -ECONNABORTED;
}

/* Keeps why a connection has failed. An orderly end, also that of the other agent, is none. */
static void peer_on_closed(int rc, const char *why, void *arg)
{
	struct peer *peer = arg;
	struct channel *channel = peer->channel;

	log_debug("channel", "connection %s %s: %s", peer->accepted ? "from" : "to",
		peer_shown(peer), why);
	if (!peer->greeted || rc == -ETIMEDOUT)
		peer_set_failed(peer, true);
	/* A member sends its hello first to everybody whose key it knows. */
	if (peer->probed && rc == -ECONNABORTED && !peer->says_deleted)
		TAKE(peer->probed)(-ENOKEY, why, NULL, peer->arg);
	else if (peer->probed)
		TAKE(peer->probed)(rc ? rc : -ECONNRESET, why, NULL, peer->arg);
	if (rc != -ECONNRESET && !peer->probe && *peer_shown(peer)) {
		err_set(&channel->error, rc, "%s %s: %s", peer->accepted ? "from" : "to",
			peer_shown(peer), why);
		channel->error_at = loop_now(channel->config.loop);
	}
	peer_free(peer);
}

/* The side that has connected closes the connection when it is idle, so that no request meets a closed one. */
static void peer_on_timer(void *arg)
{
	struct peer *peer = arg;
	bool in_use = link_streams(peer->connection) > 0;

	if (!peer->greeted) {
		peer_fail(peer, -ETIMEDOUT, "timed out waiting for a response");
	} else if (!in_use && !peer->used) {
		link_refuse(peer->connection, -ECONNRESET, "");
	} else {
		peer->used = in_use;
		loop_timer_after(peer->timer, peer_idle_time(peer));
	}
}

static struct peer *peer_new(
	struct channel *channel, const struct channel_member *member, bool accepted)
{
	const struct link_ops ops = {
		.hello = peer_on_hello,
		.open = accepted ? peer_on_open : NULL,
		.closed = peer_on_closed,
		.refused = peer_on_refused,
	};
	struct peer *peer = xcalloc(1, sizeof(*peer));

	peer->channel = channel;
	snprintf(peer->member, sizeof(peer->member), "%s", member->name);
	snprintf(peer->key, sizeof(peer->key), "%s", member->key);
	peer->accepted = accepted;
	peer->connection = link_new(channel->config.loop, &ops, peer);
	peer->timer = loop_timer_new(channel->config.loop, "channel", peer_on_timer, peer);
	loop_timer_after(peer->timer, CHANNEL_TIMEOUT);
	list_add_tail(&channel->peers, &peer->link);
	return peer;
}

/* ---- connecting ---- */

/* The hash of the key that the other side has proved to have. */
static int peer_key(struct stream *stream, char ret[PRIVKEY_HASH_LEN + 1], struct err *err)
{
	CLEANUP(freep) char *pem = NULL;
	CLEANUP(cert_freep) struct cert *cert = NULL;
	int rc = tls_peer_certificate(stream_tls(stream), &pem, err);

	if (rc == 0)
		rc = cert_parse(&cert, pem, err);
	if (rc == 0)
		snprintf(ret, PRIVKEY_HASH_LEN + 1, "%s", cert->hash);
	return rc;
}

static int peer_check_dialled(const struct peer *peer, struct err *err)
{
	const struct channel_config *config = &peer->channel->config;
	CLEANUP(freep) char *pem = NULL;
	int rc = tls_peer_certificate(stream_tls(peer->handshake), &pem, err);

	return rc < 0 ? rc : config->ops.trust(pem, err, config->arg);
}

static int peer_check_key(const struct peer *peer, struct err *err)
{
	char key[PRIVKEY_HASH_LEN + 1];
	int rc = peer_key(peer->handshake, key, err);

	if (rc == 0 && !text_eq(key, peer->key))
		return err_set(err, -EKEYREJECTED,
			"the server at %s does not have the key registered for %s: if it was "
			"reinstalled, restore its files or invite it again",
			stream_peer(peer->handshake), peer->member);
	return rc;
}

static void peer_on_ready(void *arg)
{
	struct peer *peer = arg;
	struct err err = {""};
	int rc = peer->dialled ? peer_check_dialled(peer, &err) : peer_check_key(peer, &err);

	/* Without the protocol, the other side would take the hello for a request to join. */
	if (rc == 0 && !tls_protocol(stream_tls(peer->handshake)))
		rc = err_set(&err, -EPROTONOSUPPORT,
			"collectived on %s is too old to accept requests from other members: "
			"upgrade it",
			peer_shown(peer));
	if (rc < 0)
		link_fail(peer->connection, rc, err.text);
	else
		peer_greet(peer, TAKE(peer->handshake));
}

static void peer_on_handshake_closed(int rc, const char *why, void *arg)
{
	struct peer *peer = arg;

	peer_fail(peer, rc ? rc : -EPROTO, rc ? why : "connection closed by peer");
}

static int peer_begin_handshake(struct peer *peer, int fd, struct err *err)
{
	/* the link gives the stream its limits; until then nothing is read */
	static const struct stream_limits limits = {0};
	static const struct stream_ops ops = {
		.ready = peer_on_ready, .closed = peer_on_handshake_closed};
	const struct channel_config *config = &peer->channel->config;
	CLEANUP(secret_freep) char *key = NULL;
	const char *certificate = NULL;
	struct tls *tls = NULL;
	int rc = config->ops.identify(&certificate, &key, err, config->arg);

	if (rc == 0)
		rc = tls_new_member(&tls, CHANNEL_PROTOCOL, certificate, key, err);
	if (rc < 0) {
		close(fd);
		return rc;
	}
	return stream_new(&peer->handshake, config->loop, fd, tls, &limits, &ops, peer, err);
}

static void peer_on_connect(int fd, const char *why, void *arg)
{
	struct peer *peer = arg;
	struct err err = {""};
	int rc;

	net_connect_free(TAKE(peer->connect));
	if (fd < 0) {
		peer_fail(peer, fd, why);
		return;
	}
	rc = peer_begin_handshake(peer, fd, &err);
	if (rc < 0)
		link_fail(peer->connection, rc, err.text);
}

/* Finds the forwarder whose turn it is. even_failed: take one that has failed if there is no other. */
static bool channel_next_forwarder(
	struct channel *channel, bool even_failed, struct channel_member *ret)
{
	const struct channel_config *config = &channel->config;
	const char *names[FORWARDERS_MAX];
	unsigned n = config->ops.forwarders(names, FORWARDERS_MAX, config->arg);

	for (unsigned i = 0; i < n; i++) {
		const char *name = names[channel->turn++ % n];

		if (!json_get(channel->failed, name))
			return config->ops.find(name, NULL, ret, config->arg);
	}
	return n && even_failed &&
	       config->ops.find(names[channel->turn++ % n], NULL, ret, config->arg);
}

/* The connection could not be made. As long as its link has sent nothing, another forwarder can take its streams. */
static void peer_fail(struct peer *peer, int rc, const char *why)
{
	struct channel *channel = peer->channel;
	struct channel_member next;
	struct err err = {""};

	peer_set_failed(peer, true);
	if (!peer->any_forwarder) {
		link_fail(peer->connection, rc, why);
		return;
	}
	err_set(&err, rc, "cannot reach the forwarding member %s: %s", peer->member, why);
	if (!peer->linked && channel_next_forwarder(channel, false, &next)) {
		net_connect_free(TAKE(peer->connect));
		stream_free(TAKE(peer->handshake));
		memcpy(peer->member, next.name, sizeof(peer->member));
		memcpy(peer->key, next.key, sizeof(peer->key));
		free(peer->address);
		peer->address = xstrdup(next.address);
		loop_timer_after(peer->timer, CHANNEL_TIMEOUT);
		rc = net_connect_new(&peer->connect, channel->config.loop, next.address, next.port,
			CONNECT_TIMEOUT, peer_on_connect, peer, &err);
	}
	if (rc < 0)
		link_fail(peer->connection, rc, err.text);
}

static int channel_connect(struct peer **ret, struct channel *channel,
	const struct channel_member *member, struct err *err)
{
	struct peer *peer = peer_new(channel, member, false);
	int rc = net_connect_new(&peer->connect, channel->config.loop, member->address,
		member->port, CONNECT_TIMEOUT, peer_on_connect, peer, err);

	if (rc < 0)
		peer_free(peer);
	else
		*ret = peer;
	return rc;
}

int channel_open_with(struct link_stream **ret, struct channel *channel, const char *member,
	unsigned flags, const json *subject, const struct link_stream_ops *ops, void *arg,
	struct err *err)
{
	const struct channel_config *config = &channel->config;
	const bool detour = flags & CHANNEL_DETOUR;
	CLEANUP(json_freep) json *outer = NULL;
	struct channel_member found, forwarder;
	struct peer *peer, *usable = NULL;
	int rc = 0;

	if (!channel->config.ops.find(member, NULL, &found, channel->config.arg))
		return err_set(err, -ENOENT, "%s is not a member of this collective", member);
	/* Without quorum all forwarders may be gone for long, while the registry still lists them as active. */
	if ((found.forwarded || detour) && !(flags & CHANNEL_BY_NAME) &&
		channel_next_forwarder(channel,
			!detour && config->ops.has_present_registry &&
				config->ops.has_present_registry(config->arg),
			&forwarder)) {
		outer = json_new_object();
		json_set_str(outer, "service", SERVICE_FORWARD);
		json_set_str(outer, "to", member);
		json_set(outer, "subject", json_clone(subject));
		json_set_bool(outer, "last", detour);
		found = forwarder;
	} else if (detour) {
		return err_set(err, -EHOSTUNREACH, "no other member can forward to %s", member);
	}
	/* A connection to a former address of the member ends with its network, so it gets no new streams. */
	list_foreach (peer, &channel->peers, link) {
		if (!peer->accepted && !peer->dialled && !peer->probe &&
			text_eq(peer->address, found.address) &&
			(peer->greeted || peer->any_forwarder == (outer != NULL)) &&
			text_eq(peer->member, found.name) && text_eq(peer->key, found.key) &&
			link_usable(peer->connection))
			usable = peer;
	}
	if (!usable) {
		CLEANUP(freep) char *address = xstrdup(found.address);

		if (flags & CHANNEL_BY_NAME)
			snprintf(found.address, sizeof(found.address), "%s", found.name);
		rc = channel_connect(&usable, channel, &found, err);
		if (rc < 0)
			return rc;
		usable->any_forwarder = outer;
		usable->address = TAKE(address);
	}
	usable->used = true;
	usable->kept |= !(flags & CHANNEL_RARE);
	return link_open(ret, usable->connection, outer ? outer : subject, ops, arg, err);
}

int channel_open(struct link_stream **ret, struct channel *channel, const char *member,
	const json *subject, const struct link_stream_ops *ops, void *arg, struct err *err)
{
	return channel_open_with(ret, channel, member, 0, subject, ops, arg, err);
}

int channel_ask(struct link_stream **ret, struct channel *channel, const char *member,
	const json *subject, size_t max, link_answer_fn *done, void *arg, struct err *err)
{
	const struct link_stream_ops ops = {.answered = done, .answer_max = max};

	return channel_open(ret, channel, member, subject, &ops, arg, err);
}

bool channel_is_connecting(const struct channel *channel, const char *member)
{
	const struct peer *peer;

	list_foreach (peer, &channel->peers, link) {
		if (peer->connect && !peer->probe && text_eq(peer->member, member))
			return true;
	}
	return false;
}

/* Connections to the same address are shared, too. */
int channel_dial(struct link_stream **ret, struct channel *channel, const char *address, int port,
	const json *subject, const struct link_stream_ops *ops, void *arg, struct err *err)
{
	CLEANUP(freep)
	char *where = xasprintf(strchr(address, ':') ? "[%s]:%d" : "%s:%d", address, port);
	struct channel_member unknown = {.port = port};
	struct peer *peer, *usable = NULL;
	int rc = 0;

	list_foreach (peer, &channel->peers, link) {
		if (text_eq(peer->dialled, where) && link_usable(peer->connection))
			usable = peer;
	}
	if (!usable) {
		snprintf(unknown.address, sizeof(unknown.address), "%s", address);
		rc = channel_connect(&usable, channel, &unknown, err);
		if (rc < 0)
			return rc;
		usable->dialled = TAKE(where);
		usable->kept = true;
	}
	usable->used = true;
	return link_open(ret, usable->connection, subject, ops, arg, err);
}

int channel_probe(struct channel *channel, const char *member, channel_probe_fn *done, void *arg,
	struct err *err)
{
	struct channel_member found;
	struct peer *peer = NULL;
	int rc;

	if (!channel->config.ops.find(member, NULL, &found, channel->config.arg))
		return err_set(err, -ENOENT, "%s is not a member of this collective", member);
	rc = channel_connect(&peer, channel, &found, err);
	if (rc == 0) {
		peer->probe = true;
		peer->probed = done;
		peer->arg = arg;
	}
	return rc;
}

void channel_probe_cancel(struct channel *channel, const void *arg)
{
	struct peer *peer;

	list_foreach (peer, &channel->peers, link) {
		if (peer->arg == arg)
			peer->probed = NULL;
	}
}

/* ---- connections from others ---- */

/* Makes room: the oldest of too many connections of the same member is probably dead. */
static void channel_limit(struct channel *channel, const char *member)
{
	struct peer *peer, *oldest = NULL;
	unsigned count = 0;

	list_foreach (peer, &channel->peers, link) {
		if (!peer->accepted || !text_eq(peer->member, member))
			continue;
		count++;
		if (!oldest)
			oldest = peer;
	}
	if (count >= ACCEPTED_MAX)
		link_fail(oldest->connection, -ECONNRESET, "replaced by a newer connection");
}

/* Strangers can cause any number of these lines. */
static void channel_note_stranger(struct channel *channel, const struct stream *stream)
{
	usec_t now = loop_now(channel->config.loop);
	unsigned left_out;

	err_set(&channel->error, 0, "from %s: its key does not belong to any member",
		stream_peer(stream));
	channel->error_at = now;
	if (log_limit_pass(&channel->refusals, now, &left_out))
		log_warning("channel", "refused a connection %s", channel->error.text);
}

static void channel_note_unknown_member(struct channel *channel, struct stream *stream)
{
	const struct channel_config *config = &channel->config;
	CLEANUP(freep) char *pem = NULL;
	CLEANUP(freep) char *address = NULL;
	struct err ignored;
	int port;

	if (!config->ops.trust || tls_peer_certificate(stream_tls(stream), &pem, NULL) < 0 ||
		config->ops.trust(pem, &ignored, config->arg) < 0 ||
		text_host_port(stream_peer(stream), &address, &port) < 0 ||
		peer_key(stream, channel->unknown.key, NULL) < 0)
		return;
	free(channel->unknown.address);
	channel->unknown.address = TAKE(address);
	channel->unknown.until = loop_now(config->loop) + UNKNOWN_MEMBER_KEPT;
}

const char *channel_unknown_member(const struct channel *channel)
{
	const struct channel_config *config = &channel->config;
	struct channel_member found;

	if (loop_now(config->loop) >= channel->unknown.until ||
		config->ops.find(NULL, channel->unknown.key, &found, config->arg))
		return NULL;
	return channel->unknown.address;
}

void channel_accept(struct channel *channel, struct stream *stream)
{
	struct channel_member member = {.name = ""};
	char key[PRIVKEY_HASH_LEN + 1];
	CLEANUP(json_freep) json *facts = NULL;
	struct err why = {""};
	struct peer *peer;
	bool known = peer_key(stream, key, NULL) == 0 &&
		     channel->config.ops.find(NULL, key, &member, channel->config.arg);

	/* strangers count as one member, whose name is empty */
	channel_limit(channel, member.name);
	peer = peer_new(channel, &member, true);
	peer_greet(peer, stream);
	if (known)
		return;
	channel_note_stranger(channel, stream);
	if (channel->config.ops.has_present_registry &&
		channel->config.ops.has_present_registry(channel->config.arg)) {
		facts = json_new_object();
		json_set_str(facts, "deleted_from", channel->collective);
		json_set_i64(facts, "epoch", channel->config.epoch);
		err_set(&why, 0,
			"%s does not recognize this server as a member: " DELETED_FROM
			"%s" DELETED_EPOCH "%u",
			channel->name, channel->collective, channel->config.epoch);
	} else {
		channel_note_unknown_member(channel, stream);
		if (channel->config.ops.has_registry(channel->config.arg))
			err_set(&why, 0,
				"%s does not recognize this server as a member: it was deleted, or "
				"has "
				"only just joined",
				channel->name);
		else
			err_set(&why, 0, "%s has not loaded the member list yet", channel->name);
	}
	link_refuse_with(peer->connection, -EACCES, facts, why.text);
}

void channel_members_changed(struct channel *channel)
{
	struct channel_member now;
	struct err why = {""};
	struct peer *peer;

	list_foreach (peer, &channel->peers, link) {
		bool found;

		/* whoever was dialled is not looked for in a registry that may be old, and can open no streams here */
		if (peer->dialled)
			continue;
		found = channel->config.ops.find(peer->member, NULL, &now, channel->config.arg);
		if (found && text_eq(now.key, peer->key))
			continue;
		err_set(&why, 0, "%s %s", peer->member,
			found ? "has a new key" : "is no longer a member of the collective");
		link_refuse(peer->connection, -EACCES, why.text);
	}
}

/* ---- the channel ---- */

void channel_status(const struct channel *channel, struct channel_status *ret)
{
	const struct peer *peer;

	*ret = (struct channel_status){.error = channel->error.text, .error_at = channel->error_at};
	list_foreach (peer, &channel->peers, link) {
		if (!peer->greeted || peer->probe)
			continue;
		ret->accepted += peer->accepted;
		ret->made += !peer->accepted;
		ret->streams += link_streams(peer->connection);
	}
}

void channel_announce(struct channel *channel, const char *name, json *value)
{
	json_remove(channel->hello, name);
	json_set(channel->hello, name, value);
}

struct channel *channel_new(const struct channel_config *config)
{
	struct channel *channel = xcalloc(1, sizeof(*channel));

	channel->config = *config;
	channel->name = xstrdup(config->name);
	channel->collective = xstrdup(config->collective);
	channel->hello = json_new_object();
	json_set_number(channel->hello, "streams", LINK_STREAMS_MAX);
	json_set_str(channel->hello, "name", config->name);
	json_set_str(channel->hello, "version", config->version);
	json_set_str(channel->hello, "collective", config->collective);
	list_init(&channel->peers);
	list_init(&channel->forwards);
	channel->failed = json_new_object();
	return channel;
}

void channel_free(struct channel *channel)
{
	struct peer *peer;

	if (!channel)
		return;
	while ((peer = list_first(&channel->peers, struct peer, link)))
		peer_free(peer);
	forward_free_all(&channel->forwards);
	json_free(channel->failed);
	json_free(channel->hello);
	free(channel->unknown.address);
	free(channel->name);
	free(channel->collective);
	free(channel);
}
