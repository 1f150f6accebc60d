/*
 * The socket server: listens, decides what each peer may do, and owns the connections.
 *
 * Anybody may connect, so that a user without access gets a clear refusal. So that such users can't keep root out,
 * peers without access may hold at most an eighth of the connections, readers half and each of them a quarter, and each
 * user with a role half; an eighth is reserved for root. A peer over the limit is told so and disconnected at once.
 *
 * Root's own commands may fill all of them. The bridge therefore does not count, and root gets spare connections beyond
 * the limit, which serve only the status.
 *
 * The greeting says whether the peer has access, so its role is looked up before.
 */
#include "config.h"
#include "api/server.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/conn.h"
#include "api/logins.h"
#include "api/peer_login.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/net.h"

#define SPARES_MAX 256
/* As upstream's: anyone may connect, the credentials decide. */
#define SOCKET_MODE 0666
/* A client that was greeted sends its request within this time, and confetty crashes if that gets no answer. */
#define FIRST_REQUEST USEC_PER_SEC

/* A connection whose peer is being looked up. */
struct arrival {
	struct list link;
	struct api_server *server;
	struct api_peer peer;
	struct login_lookup *lookup;
	char *refusal;
	int fd;
};

static bool peer_is_in_group(int fd, gid_t group)
{
	CLEANUP(freep) gid_t *groups = NULL;
	socklen_t len = 0;
	int rc = getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &len);

	if (rc < 0 && errno == ERANGE && len > 0) {
		groups = xmalloc(len);
		rc = getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &len);
	}
	for (size_t i = 0; rc == 0 && groups && i < len / sizeof(*groups); i++)
		if (groups[i] == group)
			return true;
	return false;
}

static enum api_access server_authorize(
	const struct api_server *server, int fd, const struct net_peer *peer)
{
	if (server->authorize)
		return server->authorize(fd, peer, server->arg);
	if (peer->uid == 0 || peer->uid == geteuid())
		return API_FULL;
	if (server->has_group &&
		(peer->gid == server->group || peer_is_in_group(fd, server->group)))
		return API_READ;
	return server->logins ? API_ROLE : API_NONE;
}

void server_count(struct api_server *server, const struct api_peer *peer, int change)
{
	if (peer->spare)
		server->spares += change;
	else if (!peer->bridge)
		server->held[peer->access] += change;
}

static bool peers_share_a_limit(const struct api_peer *a, const struct api_peer *b)
{
	return a->uid == b->uid && a->access == b->access;
}

static unsigned server_count_of_user(const struct api_server *server, const struct api_peer *peer)
{
	const struct api_request *req;
	const struct arrival *arrival;
	const struct api_conn *conn;
	unsigned n = 0;

	list_foreach (conn, &server->conns, link)
		n += peers_share_a_limit(&conn->peer, peer);
	list_foreach (arrival, &server->arrivals, link)
		n += peers_share_a_limit(&arrival->peer, peer);
	list_foreach (req, &server->abandoned, link)
		n += peers_share_a_limit(&req->peer, peer);
	return n;
}

static bool server_is_below_limit(const struct api_server *server, const struct api_peer *peer)
{
	enum api_access access = peer->access;
	unsigned all = 0;
	unsigned limit = server->limit;

	if (peer->bridge)
		return true;
	for (size_t i = 0; i < ARRAY_SIZE(server->held); i++)
		all += server->held[i];
	if (all >= limit)
		return false;
	if (access != API_FULL && all - server->held[API_FULL] >= limit - limit / 8)
		return false;
	if (access == API_ROLE)
		return server_count_of_user(server, peer) < MAX(limit / 2, 1);
	if (access == API_READ && server_count_of_user(server, peer) >= MAX(limit / 4, 1))
		return false;
	if (access == API_NONE)
		limit /= 8;
	else if (access == API_READ)
		limit /= 2;
	return server->held[access] < MAX(limit, 1);
}

/* Greets a peer over the limit with an error. Upstream's tools read no further than authpassed. The message fits into
 * an empty socket buffer; if it does not, the peer is disconnected without a message. */
static void server_send_over_limit(int fd)
{
	CLEANUP(json_freep) json *no = envelope_new_authpassed(false);
	CLEANUP(buf_done) struct buf b = BUF_INIT(512);

	json_set_str(no, "error", API_TOO_MANY);
	if (frame_put(&b, FRAME_TEXT, ENVELOPE_BANNER, strlen(ENVELOPE_BANNER)) == 0 &&
		frame_put_json(&b, no) == 0)
		(void)send(fd, b.data, b.len, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void server_note_over_limit(struct api_server *server, const char *who)
{
	unsigned left_out;

	server->counters.refused++;
	if (!log_limit_pass(&server->over_limit, loop_now(server->loop), &left_out))
		return;
	if (left_out)
		log_warning("api",
			"%s refused: too many connections (%u similar messages suppressed)", who,
			left_out);
	else
		log_warning("api", "%s refused: too many connections", who);
}

int api_server_identify(
	const struct api_server *server, int fd, struct api_peer *ret, struct err *err)
{
	struct net_peer credentials;
	int rc = net_peer_credentials(fd, &credentials, err);

	if (rc < 0)
		return rc;
	ret->uid = credentials.uid;
	ret->session = peer_login_session(credentials.pid);
	ret->access = server_authorize(server, fd, &credentials);
	snprintf(ret->name, sizeof(ret->name), "uid %lu pid %ld", (unsigned long)credentials.uid,
		(long)credentials.pid);
	if (credentials.uid == 0)
		snprintf(ret->user, sizeof(ret->user), "root");
	else
		snprintf(ret->user, sizeof(ret->user), "uid %lu", (unsigned long)credentials.uid);
	*ret->origin = '\0';
	ret->here = false;
	ret->spare = false;
	ret->bridge =
		server->bridge_pid && credentials.pid && credentials.pid == *server->bridge_pid;
	ret->login = (struct api_login){0};
	/* Any process without a login uid can give itself one. So only root's counts, who could write the history anyway. */
	ret->login_uid = credentials.uid == 0 && !ret->bridge ? peer_login_uid(credentials.pid) : 0;
	*ret->person = '\0';
	if (ret->login_uid)
		snprintf(
			ret->person, sizeof(ret->person), "uid %lu", (unsigned long)ret->login_uid);
	return 0;
}

const char *api_peer_person(const struct api_peer *peer)
{
	return *peer->person ? peer->person : peer->user;
}

struct logins *api_server_logins(const struct api_server *server)
{
	return server->logins;
}

/* Spare connections that ask nothing must not use up the room, so the oldest of them gives way. */
static bool server_make_spare_room(struct api_server *server)
{
	struct api_conn *conn;

	if (server->spares < SPARES_MAX)
		return true;
	list_foreach (conn, &server->conns, link) {
		if (conn->peer.spare && !conn->current) {
			conn_free(conn);
			return true;
		}
	}
	return false;
}

static void server_admit(
	struct api_server *server, int fd, const struct api_peer *peer, const char *refusal)
{
	struct api_peer admitted = *peer;
	struct err err = {""};

	admitted.spare = !server_is_below_limit(server, peer);
	if (admitted.spare && (peer->access != API_FULL || !server_make_spare_room(server))) {
		server_send_over_limit(fd);
		close(fd);
		server_note_over_limit(server, peer->name);
		return;
	}
	if (peer->access == API_NONE)
		server->counters.refused++;
	if (conn_new(server, fd, &admitted, refusal, &err) < 0)
		log_warning("api", "%s: %s", peer->name, err.text);
}

static void arrival_unlink(struct arrival *arrival)
{
	list_del(&arrival->link);
	server_count(arrival->server, &arrival->peer, -1);
}

/* If the lookup has failed, the peer is greeted, because confluent's commands show only the error of a request. */
static void arrival_on_login(const char *error, void *arg)
{
	CLEANUP(freep) struct arrival *arrival = arg;
	CLEANUP(freep) char *refusal = arrival->refusal;
	struct api_peer *peer = &arrival->peer;

	arrival_unlink(arrival);
	if (peer->access == API_ROLE && !peer->login.has_role && !error)
		peer->access = API_NONE;
	server_admit(arrival->server, arrival->fd, peer,
		refusal || peer->access != API_ROLE ? refusal : error);
}

void api_server_take(
	struct api_server *server, int fd, const struct api_peer *peer, const char *refusal)
{
	struct arrival *arrival;

	if (!login_is_needed(peer) || !server->logins || !server_is_below_limit(server, peer)) {
		server_admit(server, fd, peer, refusal);
		return;
	}
	arrival = xcalloc(1, sizeof(*arrival));
	*arrival = (struct arrival){
		.server = server, .peer = *peer, .refusal = xstrdup_null(refusal), .fd = fd};
	arrival->lookup = login_identify(server->logins, &arrival->peer, arrival_on_login, arrival);
	list_add_tail(&server->arrivals, &arrival->link);
	server_count(server, peer, 1);
}

static void server_on_accept(int fd, const char *who, void *arg)
{
	struct api_server *server = arg;
	struct api_peer peer;
	struct err err = {""};

	server->counters.accepted++;
	if (api_server_identify(server, fd, &peer, &err) == 0) {
		api_server_take(server, fd, &peer, NULL);
		return;
	}
	log_debug("api", "%s: %s", who, err.text);
	close(fd);
}

void api_server_set_read_group(struct api_server *server, const gid_t *group)
{
	server->has_group = group != NULL;
	if (group)
		server->group = *group;
}

int api_server_listen(struct api_server *server, const char *path, struct err *err)
{
	net_listener_free(TAKE(server->listener));
	return net_listen_unix(&server->listener, server->loop, path, SOCKET_MODE, (gid_t)-1,
		server_on_accept, server, err);
}

bool api_server_listens(const struct api_server *server)
{
	return server->listener != NULL;
}

int api_server_new(struct api_server **ret, struct loop *loop, const struct api_options *options,
	const struct api_handlers *handlers, void *arg, struct err *err)
{
	CLEANUP(api_server_freep) struct api_server *server = xcalloc(1, sizeof(*server));
	int rc;

	list_init(&server->conns);
	list_init(&server->arrivals);
	list_init(&server->abandoned);
	server->logins = options->logins;
	server->bridge_pid = options->bridge_pid;
	server->loop = loop;
	server->handlers = *handlers;
	server->arg = arg;
	server->authorize = options->authorize;
	server->limit = options->connections ? options->connections : API_CONNECTIONS_MAX;
	api_server_set_read_group(server, options->read_group);
	rc = api_server_listen(server, options->path, err);
	if (rc < 0 && rc != -EBUSY)
		return rc;
	*ret = TAKE(server);
	return 0;
}

void api_server_free(struct api_server *server)
{
	struct arrival *arrival;
	struct api_conn *conn;
	struct api_request *req, *tmp;

	if (!server)
		return;
	net_listener_free(server->listener);
	while ((arrival = list_first(&server->arrivals, struct arrival, link))) {
		arrival_unlink(arrival);
		login_cancel(arrival->lookup);
		close(arrival->fd);
		free(arrival->refusal);
		free(arrival);
	}
	/* A handler may end other requests when its own is cancelled, but that never frees a connection. */
	while ((conn = list_first(&server->conns, struct api_conn, link))) {
		stream_send_now(conn->stream);
		conn_free(conn);
	}
	list_foreach_safe (req, tmp, &server->abandoned, link) {
		list_del(&req->link);
		req->server = NULL;
	}
	trail_free(server->confluent_trail);
	free(server);
}

void api_server_drain(struct api_server *server)
{
	server->draining = true;
}

bool api_server_idle(const struct api_server *server)
{
	const struct api_conn *conn;

	list_foreach (conn, &server->conns, link) {
		if (conn->lookup || (!conn->messages && loop_now(server->loop) <
								conn->greeted_at + FIRST_REQUEST))
			return false;
		if (conn->current ? !conn->current->hooks.frame : stream_queued(conn->stream) > 0)
			return false;
	}
	return true;
}

struct api_counters api_server_counters(const struct api_server *server)
{
	return server->counters;
}
