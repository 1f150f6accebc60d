/*
 * A proxy has a local end, which is a connection, and a stream of the channel. When one of them ends, the other one
 * still sends what it has, and then the proxy ends.
 *
 * On the client's side the connection is left alone until the member has greeted the client. So a client whose member
 * can't be reached can still be handed over to this member's socket server.
 */
#include "config.h"
#include "remote/proxy.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/logins.h"
#include "api/server.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "io/stream.h"
#include "remote/sockets.h"
#include "wire/envelope.h"
#include "wire/frame.h"

/* Clients of other members at the same time; other users than root may have half of them, and each a quarter. */
#define CLIENTS_MAX API_CONNECTIONS_MAX
/* With more than this queued on one side, the other one is paused. */
#define CONGESTED ((size_t)256 << 10)
/* How long the client may take to read the last answer. */
#define GRACE	    (5 * USEC_PER_SEC)
#define UNSUPPORTED 501
#define UNAVAILABLE 503

struct proxies {
	struct proxies_config config;
	struct list all;
	unsigned clients[API_FULL + 1]; /* by access */
};

/* Where one frame ends and the next one begins. */
struct position {
	unsigned char header[FRAME_HEADER];
	unsigned got; /* bytes of the header */
	size_t left;  /* bytes of the body that are still to come */
	unsigned long frames;
	bool console; /* there was a text, except the greeting */
	bool file;    /* there was a file */
};

struct proxy {
	struct list link;
	struct proxies *owner;
	char member[NAME_MAX_LEN + 1]; /* the other one */
	bool client;		       /* this is the client's side */
	struct api_peer peer;
	struct login_lookup *lookup; /* NULL: it has ended */
	int fd; /* until `local` is there: on the client's side, until the member has greeted the client */
	struct stream *local;
	struct link_stream *remote; /* NULL: it has ended */
	struct position sent;	    /* to the client */
	struct position received;   /* from the client */
};

/* why: for the other member; NULL: this side has finished. */
static void proxy_free(struct proxy *t, const char *why)
{
	list_del(&t->link);
	login_cancel(t->lookup);
	if (t->client)
		t->owner->clients[t->peer.access]--;
	if (t->fd >= 0)
		close(t->fd);
	stream_free(t->local);
	if (t->remote)
		link_stream_free(t->remote, why);
	free(t);
}

static struct proxy *proxy_new(
	struct proxies *proxies, const char *member, const struct api_peer *peer, bool client)
{
	struct proxy *t = xcalloc(1, sizeof(*t));

	t->owner = proxies;
	snprintf(t->member, sizeof(t->member), "%s", member);
	t->client = client;
	t->peer = *peer;
	t->fd = -1;
	list_add_tail(&proxies->all, &t->link);
	if (client)
		proxies->clients[peer->access]++;
	return t;
}

/* ---- answers of this side ---- */

static void position_advance(struct position *p, const char *data, size_t len)
{
	for (size_t n; len > 0; data += n, len -= n) {
		if (p->left > 0) {
			n = MIN(len, p->left);
			p->left -= n;
			continue;
		}
		n = 1;
		p->header[p->got++] = (unsigned char)*data;
		if (p->got < FRAME_HEADER)
			continue;
		p->got = 0;
		p->left = (size_t)p->header[1] << 16 | (size_t)p->header[2] << 8 | p->header[3];
		p->console |= p->frames++ && p->header[0] == FRAME_TEXT;
		p->file |= p->header[0] == FRAME_FD;
	}
}

/* Sends the client an answer of this side, if it can be understood now. */
static void proxy_answer(struct proxy *t, int code, const char *text)
{
	json *frames[] = {envelope_new_error(code, text), envelope_new_done()};

	for (size_t i = 0; i < ARRAY_SIZE(frames); i++) {
		struct buf b = BUF_INIT(FRAME_HEADER + (size_t)FRAME_BODY_MAX);

		if (!t->sent.got && !t->sent.left && !t->sent.console &&
			frame_put_json(&b, frames[i]) == 0)
			(void)stream_send(t->local, b.data, b.len);
		buf_wipe(&b);
		json_free(frames[i]);
	}
}

static void proxy_explain(const struct proxy *t, const char *why, struct err *ret)
{
	err_set(ret, 0, "Collective member %s is unreachable (%s)", t->member, why);
}

/* Hands the client over to this member's socket server. */
static void proxy_hand_over(struct proxy *t, const char *refusal)
{
	struct api_server *api = t->owner->config.api;
	struct api_peer peer = t->peer;
	int fd = t->fd;

	t->fd = -1;
	proxy_free(t, NULL);
	api_server_take(api, fd, &peer, refusal);
}

/* The member has not answered at all. */
static void proxy_refuse(struct proxy *t, const char *why)
{
	struct err text;

	proxy_explain(t, why, &text);
	proxy_hand_over(t, text.text);
}

/* ---- the local end ---- */

/* The channel carries no descriptors, and the member would take the file's name for one of its own files. */
static void proxy_refuse_file(struct proxy *t)
{
	proxy_answer(t, UNSUPPORTED,
		"a file can't be passed through the socket of another member: run the command "
		"without "
		"'collective on', or on that member's server");
	if (t->remote)
		link_stream_free(TAKE(t->remote), NULL);
	stream_finish(t->local, GRACE);
}

static void proxy_on_local_readable(struct buf *received, void *arg)
{
	struct proxy *t = arg;
	int rc;

	if (t->client)
		position_advance(&t->received, received->data, received->len);
	if (t->received.file) {
		buf_reset(received);
		proxy_refuse_file(t);
		return;
	}
	rc = t->remote ? link_stream_send(t->remote, received->data, received->len) : -EPIPE;

	buf_reset(received);
	/* after -EPIPE the end of the stream is about to be reported */
	if (rc == -ENOBUFS)
		proxy_free(t, "the send queue is full");
	else if (rc == 0 && link_stream_queued(t->remote) > CONGESTED)
		stream_pause(t->local, true);
}

static void proxy_on_local_drained(void *arg)
{
	struct proxy *t = arg;

	if (t->remote)
		link_stream_pause(t->remote, false);
}

static void proxy_on_local_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct proxy *t = arg;

	if (t->remote)
		link_stream_finish(TAKE(t->remote), NULL);
	proxy_free(t, NULL);
}

/* Bytes pass from now on. */
static int proxy_join(struct proxy *t, struct err *err)
{
	static const struct stream_limits limits = {
		.receive = (size_t)64 << 10, .send = CONGESTED + 2 * LINK_WINDOW};
	static const struct stream_ops ops = {
		.readable = proxy_on_local_readable,
		.drained = proxy_on_local_drained,
		.closed = proxy_on_local_closed,
	};

	int fd = t->fd;

	t->fd = -1;
	return stream_new(&t->local, t->owner->config.loop, fd, NULL, &limits, &ops, t, err);
}

/* ---- the stream of the channel ---- */

static void proxy_on_remote_readable(struct buf *received, void *arg)
{
	struct proxy *t = arg;
	struct err err = {""};
	int rc = t->local ? 0 : proxy_join(t, &err);

	if (rc == 0)
		rc = stream_send(t->local, received->data, received->len);
	if (t->client)
		position_advance(&t->sent, received->data, received->len);
	buf_reset(received);
	if (rc < 0)
		proxy_free(t, "the send queue is full");
	else if (stream_queued(t->local) > CONGESTED)
		link_stream_pause(t->remote, true);
}

static void proxy_on_remote_drained(void *arg)
{
	struct proxy *t = arg;

	if (t->local)
		stream_pause(t->local, false);
}

static void proxy_on_remote_closed(int rc, const char *why, void *arg)
{
	struct proxy *t = arg;

	struct err text;

	t->remote = NULL;
	if (!t->local) {
		proxy_refuse(t, rc ? why : "the peer closed the connection");
		return;
	}
	if (rc && t->client) {
		proxy_explain(t, why, &text);
		proxy_answer(t, UNAVAILABLE, text.text);
	}
	stream_finish(t->local, GRACE);
}

static const struct link_stream_ops remote_ops = {
	.readable = proxy_on_remote_readable,
	.drained = proxy_on_remote_drained,
	.closed = proxy_on_remote_closed,
};

/* ---- the client's side ---- */

static bool proxies_have_room(const struct proxies *proxies, const struct api_peer *peer)
{
	unsigned others = proxies->clients[API_READ] + proxies->clients[API_ROLE], own = 0;
	const struct proxy *t;

	if (others + proxies->clients[API_FULL] >= CLIENTS_MAX)
		return false;
	if (peer->access == API_FULL)
		return true;
	list_foreach (t, &proxies->all, link)
		own += t->client && t->peer.uid == peer->uid;
	return others < CLIENTS_MAX / 2 && own < CLIENTS_MAX / 4;
}

static void proxy_open(struct proxy *t)
{
	struct err err = {""};
	json *subject = subject_new(SERVICE_AGENT, t->peer.name, t->peer.access == API_FULL);

	json_set_number(subject, t->peer.access == API_ROLE ? "role_uid" : "uid", t->peer.uid);
	if (t->peer.login.named) {
		json_set_str(subject, "user", t->peer.user);
		json_set_str(subject, "usergroup", t->peer.login.group);
	}
	if (*t->peer.person)
		json_set_str(subject, "person", t->peer.person);
	if (t->peer.session)
		json_set_i64(subject, "session", t->peer.session);
	if (channel_open(&t->remote, t->owner->config.channel, t->member, subject, &remote_ops, t,
		    &err) < 0)
		proxy_refuse(t, err.text);
	json_free(subject);
}

static void proxy_on_login(const char *error, void *arg)
{
	struct proxy *t = arg;

	t->lookup = NULL;
	if (t->peer.access == API_ROLE && !t->peer.login.has_role)
		proxy_hand_over(t, error);
	else
		proxy_open(t);
}

void proxies_connect(struct proxies *proxies, int fd, const char *member)
{
	struct api_server *api = proxies->config.api;
	struct api_peer peer;
	struct err err = {""};
	struct proxy *t;

	if (api_server_identify(api, fd, &peer, &err) < 0) {
		log_debug("api", "a client of %s: %s", member, err.text);
		close(fd);
	} else if (text_eq(member, MEMBER_SOCKET_HERE)) {
		peer.here = true;
		api_server_take(api, fd, &peer, NULL);
	} else if (peer.access == API_NONE || text_eq(member, proxies->config.name)) {
		api_server_take(api, fd, &peer, NULL);
	} else if (!proxies_have_room(proxies, &peer)) {
		api_server_take(api, fd, &peer,
			"too many connections to other members are open, try again");
	} else {
		t = proxy_new(proxies, member, &peer, true);
		t->fd = fd;
		if (login_is_needed(&peer) && api_server_logins(api)) {
			t->lookup =
				login_identify(api_server_logins(api), &t->peer, proxy_on_login, t);
			login_for_other_member(t->lookup);
		} else {
			proxy_open(t);
		}
	}
}

/* ---- the member's side ---- */

static int proxy_parse(
	const json *subject, const char *member, struct api_peer *ret, struct err *err)
{
	const char *user = json_text(json_get(subject, "user"));
	const char *group = json_text(json_get(subject, "usergroup"));
	const char *person = json_text(json_get(subject, "person"));
	bool may_change, may_read = !json_get(subject, "role_uid");
	int64_t uid;
	int rc = subject_client(subject, member, ret->name, &may_change, err);

	if (rc == 0)
		rc = json_i64(subject, may_read ? "uid" : "role_uid", &uid, err);
	if (rc == 0 && json_get(subject, "session"))
		rc = json_i64(subject, "session", &ret->session, err);
	if (rc < 0)
		return rc;
	ret->uid = (uid_t)uid;
	ret->session = MAX(ret->session, 0);
	ret->login = (struct api_login){.named = user != NULL};
	if (user || uid == 0)
		snprintf(ret->user, sizeof(ret->user), "%s", user ? user : "root");
	else
		snprintf(ret->user, sizeof(ret->user), "uid %lu", (unsigned long)ret->uid);
	snprintf(ret->person, sizeof(ret->person), "%s", person ? person : "");
	snprintf(ret->login.group, sizeof(ret->login.group), "%s", group ? group : "");
	snprintf(ret->origin, sizeof(ret->origin), "%s", member);
	ret->access = may_read ? API_READ : API_ROLE;
	if (may_change)
		ret->access = API_FULL;
	return 0;
}

int proxies_accept(struct proxies *proxies, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	struct api_peer peer = {0};
	struct proxy *t;
	int ends[2];
	int rc = proxy_parse(subject, member, &peer, err);

	if (rc < 0)
		return rc;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) < 0)
		return err_errno(err, -errno, "the agent cannot accept a connection");
	t = proxy_new(proxies, member, &peer, false);
	t->fd = ends[0];
	rc = proxy_join(t, err);
	if (rc < 0) {
		close(ends[1]);
		proxy_free(t, NULL);
		return rc;
	}
	t->remote = stream;
	link_stream_take(stream, &remote_ops, t);
	api_server_take(proxies->config.api, ends[1], &peer, NULL);
	return 0;
}

/* ---- all ---- */

struct proxies *proxies_new(const struct proxies_config *config)
{
	struct proxies *proxies = xcalloc(1, sizeof(*proxies));

	proxies->config = *config;
	list_init(&proxies->all);
	return proxies;
}

void proxies_free(struct proxies *proxies)
{
	struct proxy *t;

	if (!proxies)
		return;
	while ((t = list_first(&proxies->all, struct proxy, link)))
		proxy_free(t, "the agent is stopping");
	free(proxies);
}
