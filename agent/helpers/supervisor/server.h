/*
 * Inside supervisor/: the supervisor's socket. Only root and the user of this process are served. Every client gets each
 * status; the answer to an order goes to the client that gave it.
 */
#ifndef SUPERVISOR_SERVER_H
#define SUPERVISOR_SERVER_H

#include <stdint.h>

#include "base/err.h"
#include "supervisor/message.h"

#define SERVER_CLIENTS_MAX 16

struct loop;
struct server;

/* Whom to answer. */
struct server_reply {
	uint64_t client;
	uint64_t order;
};

/* The texts of the order are valid during the call. Each order is answered once, here or later. */
typedef void server_order_fn(
	const struct supervisor_order *order, struct server_reply reply, void *arg);

/* Listens at path, or at the socket that systemd has passed to this process. */
[[nodiscard]] int server_new(struct server **ret, struct loop *loop, const char *path,
	server_order_fn *fn, void *arg, struct err *err);
void server_free(struct server *server);
/* A client that has gone is fine. */
void server_answer(struct server *server, struct server_reply reply, int rc, const char *why);
/* Sends the status to all clients if it has changed. */
void server_tell(struct server *server, const struct supervisor_status *status);
/* Since when nobody is connected; USEC_NEVER: somebody is. */
usec_t server_idle_since(const struct server *server);

DEFINE_CLEANUP(struct server *, server_free)

#endif
