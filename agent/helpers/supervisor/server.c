#include "config.h"
#include "supervisor/server.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"

#define PASSED_SOCKET 3 /* the first descriptor that systemd passes */

struct server {
	struct loop *loop;
	struct net_listener *listener;
	server_order_fn *fn;
	void *arg;
	struct list clients;
	unsigned count;
	uint64_t last_id;
	struct buf status; /* the last one that was told, as JSON */
	usec_t idle_since;
	struct log_limit refused;
};

struct server_client {
	struct server *server;
	struct list link;
	uint64_t id;
	struct stream *stream;
};

/* ---- clients ---- */

static void server_drop(struct server_client *client)
{
	struct server *server = client->server;

	list_del(&client->link);
	stream_free(client->stream);
	free(client);
	if (--server->count == 0)
		server->idle_since = loop_now(server->loop);
}

/* A client that does not read is dropped. */
static void server_send(struct server_client *client, json *message)
{
	if (supervisor_message_send(client->stream, message) != 0)
		server_drop(client);
}

static void server_send_status(struct server_client *client)
{
	const struct buf *text = &client->server->status;
	json *status;

	if (text->len && json_parse(text->data, text->len, &status, NULL) == 0)
		server_send(client, status);
}

static struct server_client *server_find(struct server *server, uint64_t id)
{
	struct server_client *client;

	list_foreach (client, &server->clients, link) {
		if (client->id == id)
			return client;
	}
	return NULL;
}

void server_answer(struct server *server, struct server_reply reply, int rc, const char *why)
{
	const struct supervisor_answer answer = {.id = reply.order, .rc = rc, .why = why};
	struct server_client *client = server_find(server, reply.client);

	if (client)
		server_send(client, supervisor_answer_new(&answer));
}

void server_tell(struct server *server, const struct supervisor_status *status)
{
	struct buf text = BUF_INIT(SUPERVISOR_MESSAGE_MAX);
	json *message = supervisor_status_new(status);
	struct server_client *client, *next;

	if (json_print(message, &text) < 0)
		abort(); /* all of its texts are limited */
	json_free(message);
	if (text.len == server->status.len &&
		memcmp(text.data, server->status.data, text.len) == 0) {
		buf_done(&text);
		return;
	}
	buf_done(&server->status);
	server->status = text;
	list_foreach_safe (client, next, &server->clients, link)
		server_send_status(client);
}

/* ---- orders ---- */

static void server_refuse(struct server *server, const char *what)
{
	unsigned left_out;

	if (log_limit_pass(&server->refused, loop_now(server->loop), &left_out))
		log_warning("supervisor", "refused a connection: %s", what);
}

static void server_obey(struct server *server, uint64_t client, const json *message)
{
	struct supervisor_order order = {0};
	struct err err = {""};
	int rc = supervisor_order_read(message, &order, &err);
	const struct server_reply reply = {.client = client, .order = order.id};

	if (rc < 0)
		server_answer(server, reply, rc, err.text);
	else
		server->fn(&order, reply, server->arg);
}

static void server_on_readable(struct buf *received, void *arg)
{
	struct server_client *client = arg;
	struct server *server = client->server;
	uint64_t id = client->id;
	struct err err = {""};
	json *message;
	int rc;

	/* an answer may drop the client */
	while (server_find(server, id) &&
		(rc = supervisor_message_take(received, &message, &err)) != 0) {
		if (rc < 0) {
			server_refuse(server, err.text);
			server_drop(client);
			return;
		}
		server_obey(server, id, message);
		json_free(message);
	}
}

static void server_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	server_drop(arg);
}

static void server_on_accept(int fd, const char *peer, void *arg)
{
	static const struct stream_ops ops = {
		.readable = server_on_readable, .closed = server_on_closed};
	const struct stream_limits limits = {
		.receive = SUPERVISOR_MESSAGE_MAX, .send = 4 * SUPERVISOR_MESSAGE_MAX};
	struct server *server = arg;
	struct server_client *client;
	struct net_peer user;

	if (net_peer_credentials(fd, &user, NULL) < 0 || (user.uid != 0 && user.uid != geteuid()) ||
		server->count == SERVER_CLIENTS_MAX) {
		server_refuse(server, peer);
		close(fd);
		return;
	}
	client = xcalloc(1, sizeof(*client));
	client->server = server;
	client->id = ++server->last_id;
	if (stream_new(&client->stream, server->loop, fd, NULL, &limits, &ops, client, NULL) < 0) {
		free(client);
		return;
	}
	list_add_tail(&server->clients, &client->link);
	server->count++;
	server->idle_since = USEC_NEVER;
	server_send_status(client);
}

/* ---- life ---- */

/* systemd passes the socket of collectived-etcd.socket. */
static bool server_was_passed_socket(void)
{
	const char *pid = getenv("LISTEN_PID"), *count = getenv("LISTEN_FDS");
	int64_t number;

	return pid && count && num_i64(pid, &number) == 0 && number == getpid() &&
	       num_i64(count, &number) == 0 && number == 1;
}

int server_new(struct server **ret, struct loop *loop, const char *path, server_order_fn *fn,
	void *arg, struct err *err)
{
	CLEANUP(server_freep) struct server *server = xcalloc(1, sizeof(*server));
	int rc;

	server->loop = loop;
	server->fn = fn;
	server->arg = arg;
	list_init(&server->clients);
	server->idle_since = loop_now(loop);
	if (server_was_passed_socket())
		rc = net_listen_passed(
			&server->listener, loop, PASSED_SOCKET, server_on_accept, server, err);
	else
		rc = net_listen_unix(&server->listener, loop, path, 0600, (gid_t)-1,
			server_on_accept, server, err);
	if (rc < 0)
		return rc;
	*ret = TAKE(server);
	return 0;
}

void server_free(struct server *server)
{
	struct server_client *client, *next;

	list_foreach_safe (client, next, &server->clients, link)
		server_drop(client);
	net_listener_free(server->listener);
	buf_done(&server->status);
	free(server);
}

usec_t server_idle_since(const struct server *server)
{
	return server->idle_since;
}
