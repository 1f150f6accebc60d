/*
 * Finds out whether one server reaches TCP ports of another, before that one joins the collective.
 *
 * struct reach connects to some addresses at once. struct reach_doors listens for a moment on ports of this server where
 * nothing listens yet, so that the other side has something to connect to.
 */
#ifndef MEMBER_REACH_H
#define MEMBER_REACH_H

#include <stddef.h>

#include "base/usec.h"

#define REACH_MAX     8
#define REACH_NO_NAT  "members have to reach each other at their own addresses, without NAT"
#define REACH_TIMEOUT (4 * USEC_PER_SEC)

struct conf;
struct err;
struct loop;
struct reach;
struct reach_doors;

/* rc 0: enough were reached. Otherwise the other arguments are about the first one that was not. */
typedef void reach_done_fn(int rc, const char *why, const char *host, int port, void *arg);

/* addresses: up to REACH_MAX texts like "10.0.0.1:13002"; so many of them are enough. done is called once, from the loop,
 * unless it is freed before. The caller has to free it, and may do so within done. */
struct reach *reach_new(struct loop *loop, const char *const *addresses, size_t n, size_t enough,
	reach_done_fn *done, void *arg);
void reach_free(struct reach *reach);

/* A port that another program has is left out: that program answers there. */
struct reach_doors *reach_doors_new(
	struct loop *loop, const char *address, const int *ports, size_t n);
void reach_doors_free(struct reach_doors *doors);

/* Sets ret to the cause of a connection from the server `from` that has failed with rc, and to the remedy. there: the
 * other server is known to be running at that address. firewall: its firewall_name(). True: its firewall may be the
 * cause, and the caller adds the command that opens it. */
bool reach_explain(int rc, bool there, const char *firewall, const char *from, struct err *ret);
/* The same for a joiner and the etcd at host. inviter: the joiner has just reached its inviter at that address. */
bool reach_explain_etcd(
	int rc, const char *host, bool inviter, const char *firewall, struct err *ret);
/* Sets ret to a complete error for a port of the running member `to`, in fewer than max bytes if that is possible.
 * rc, why: the error of net_connect_new() on `from`; with rc 0 no cause is named. source: the address of `from`.
 * here: `to` is this server; of another one the firewall is unknown. */
void reach_report(const struct conf *conf, const char *from, const char *source, const char *to,
	bool here, int port, int rc, const char *why, size_t max, struct err *ret);

/* The same for the server of `collective join`, to which no connection was made. Nothing is known of it, so the command
 * is an example, with the ports of this server's etcd. */
void reach_report_inviter(
	const struct conf *conf, const char *server, int rc, const char *why, struct err *ret);

/* The port in the SERVER of `collective join`. */
int reach_inviter_port(const char *server);

/* "10.0.0.1:13002" or "[fd00::1]:13002", new. */
char *reach_address(const char *host, int port);
/* Returns the argument of `collective join` for a member there. The caller frees it. */
char *reach_join_argument(const char *host, int port);

#endif
