#include "config.h"
#include "member/reach.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "enroll/server.h"
#include "findings/findings.h"
#include "identity/address.h"
#include "io/loop.h"
#include "io/net.h"
#include "member/firewall.h"

struct reach_one {
	struct reach *reach;
	struct net_connect *connect;
	char *host;
	int port;
};

struct reach {
	struct reach_one at[REACH_MAX];
	size_t open;	/* that have no result yet */
	size_t missing; /* so many more have to be reached */
	struct loop_defer *end;
	int rc;
	const struct reach_one *failed; /* the first one */
	struct err why;
	reach_done_fn *done;
	void *arg;
};

struct reach_doors {
	struct net_listener *at[REACH_MAX];
	size_t n;
};

static void reach_on_end(void *arg)
{
	struct reach *reach = arg;
	struct err why = reach->why; /* done may free reach */
	CLEANUP(freep) char *host = reach->failed ? xstrdup_null(reach->failed->host) : NULL;

	if (reach->missing && reach->failed)
		reach->done(reach->rc, why.text, host ? host : "", reach->failed->port, reach->arg);
	else
		reach->done(0, "", "", 0, reach->arg);
}

static void reach_note(struct reach_one *one, int rc, const char *why)
{
	struct reach *reach = one->reach;

	if (rc < 0 && reach->rc == 0) {
		reach->rc = rc;
		reach->failed = one;
		err_set(&reach->why, rc, "%s", why);
	}
	if (rc >= 0 && reach->missing)
		reach->missing--;
	if (--reach->open == 0 || !reach->missing)
		loop_defer_schedule(reach->end);
}

static void reach_on_connected(int fd, const char *why, void *arg)
{
	if (fd >= 0)
		close(fd);
	reach_note(arg, MIN(fd, 0), why);
}

static void reach_begin(
	struct reach *reach, struct reach_one *one, struct loop *loop, const char *address)
{
	struct err err = {""};
	int rc;

	one->reach = reach;
	rc = text_host_port(address, &one->host, &one->port);
	if (rc < 0)
		err_set(&err, rc, "'%s' is not an address", address);
	else
		rc = net_connect_new(&one->connect, loop, one->host, one->port, REACH_TIMEOUT,
			reach_on_connected, one, &err);
	if (rc < 0)
		reach_note(one, rc, err.text);
}

struct reach *reach_new(struct loop *loop, const char *const *addresses, size_t n, size_t enough,
	reach_done_fn *done, void *arg)
{
	struct reach *reach = xcalloc(1, sizeof(*reach));

	reach->done = done;
	reach->arg = arg;
	reach->end = loop_defer_new(loop, reach_on_end, reach);
	n = MIN(n, REACH_MAX);
	reach->open = n;
	reach->missing = MIN(enough, n);
	for (size_t i = 0; i < n; i++)
		reach_begin(reach, &reach->at[i], loop, addresses[i]);
	if (n == 0)
		loop_defer_schedule(reach->end);
	return reach;
}

void reach_free(struct reach *reach)
{
	if (!reach)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(reach->at); i++) {
		net_connect_free(reach->at[i].connect);
		free(reach->at[i].host);
	}
	loop_defer_free(reach->end);
	free(reach);
}

static void reach_on_accept(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	close(fd);
}

struct reach_doors *reach_doors_new(
	struct loop *loop, const char *address, const int *ports, size_t n)
{
	struct reach_doors *doors = xcalloc(1, sizeof(*doors));

	for (size_t i = 0; i < n && doors->n < REACH_MAX; i++) {
		if (net_listen_tcp(&doors->at[doors->n], loop, address, ports[i], reach_on_accept,
			    NULL, NULL) == 0)
			doors->n++;
	}
	return doors;
}

void reach_doors_free(struct reach_doors *doors)
{
	if (!doors)
		return;
	for (size_t i = 0; i < doors->n; i++)
		net_listener_free(doors->at[i]);
	free(doors);
}

/* ---- causes and remedies ---- */

#define NO_ROUTE "has no route to that address: correct the address, or add a route"
#define REJECTS	 "a firewall rejects the connection"
#define NO_HOST                                                                                    \
	"no server answers at that address: correct it, switch the server on, or check the "       \
	"route. A firewall that rejects the connection has the same effect"

static const struct cause {
	int number;
	const char *local; /* the cause is on the side that connects, whose name precedes it */
	const char *there,
		*unknown; /* else: depending on whether the server is known to be there */
} causes[] = {
	{ENOENT, .local = "can't resolve that name: correct it, or add it to DNS or /etc/hosts"},
	{ENETUNREACH, .local = NO_ROUTE},
	{EADDRNOTAVAIL, .local = NO_ROUTE},
	{EAFNOSUPPORT, .local = "has no IPv6: use an IPv4 address"},
	{EINVAL,
		.local = NO_ROUTE "; a link-local address needs its interface, as in fe80::1%eth0"},
	{EPERM, .local = "blocks the connection itself: allow it in the outgoing rules of its "
			 "firewall"},
	{EHOSTUNREACH, .there = REJECTS, .unknown = NO_HOST},
	{EACCES, .there = REJECTS, .unknown = NO_HOST},
	{ECONNREFUSED, .there = "nothing is listening on that port, or " REJECTS,
		.unknown = "nothing is listening on that port, or " REJECTS},
	{ETIMEDOUT, .there = "a firewall drops the packets",
		.unknown = "a firewall drops the packets, or the address is wrong, or the server "
			   "is off"},
};

bool reach_explain(int rc, bool there, const char *firewall, const char *from, struct err *ret)
{
	for (const struct cause *c = causes; c < causes + ARRAY_SIZE(causes); c++) {
		if (c->number != -rc)
			continue;
		if (c->local) {
			err_set(ret, rc, "%s %s", from, c->local);
			return false;
		}
		err_set(ret, rc, "%s", there ? c->there : c->unknown);
		/* of the firewalls only firewalld rejects by default, and with the error of a missing server */
		return there || rc == -ECONNREFUSED || rc == -ETIMEDOUT ||
		       text_eq(firewall, "firewalld");
	}
	err_set(ret, rc, "no network problem was identified");
	return false;
}

bool reach_explain_etcd(
	int rc, const char *host, bool inviter, const char *firewall, struct err *ret)
{
	struct err cause;
	bool closed = reach_explain(rc, inviter, firewall, "this server", &cause);

	if (inviter || rc == -ECONNREFUSED || rc == -EPERM)
		*ret = cause;
	else
		err_set(ret, rc,
			"%s. etcd listens only at %s: if this server has no route to it, add one, "
			"or set member.address on each member in turn to an address that all "
			"servers can reach, and restart collectived there",
			cause.text, host);
	return closed;
}

void reach_report(const struct conf *conf, const char *from, const char *source, const char *to,
	bool here, int port, int rc, const char *why, size_t max, struct err *ret)
{
	CLEANUP(freep) char *command = NULL;
	const char *example = here ? "" : ", for example";
	CLEANUP(freep)
	char *head = xasprintf("%s cannot reach port %d/tcp of %s", from, port, to);
	struct err cause;

	if (rc == 0) {
		err_set(ret, rc, "%s: %s", head, why);
		return;
	}
	if (!reach_explain(rc, true, NULL, from, &cause)) {
		err_set(ret, rc, "%s (%s): %s", head, why, cause.text);
		return;
	}
	command = firewall_command(firewall_name(), conf, 0, port, source);
	/* a command that is cut would do something else */
	err_set(ret, rc, "%s (%s): %s; on %s%s: %s", head, why, cause.text, to, example, command);
	if (strlen(ret->text) >= max)
		err_set(ret, rc, "%s: %s; on %s%s: %s", head, cause.text, to, example, command);
	if (strlen(ret->text) >= max)
		err_set(ret, rc, "%s: %s", head, cause.text);
}

int reach_inviter_port(const char *server)
{
	CLEANUP(freep) char *host = NULL;
	int port = ENROLL_PORT;

	(void)text_host_port(server, &host, &port);
	return port;
}

/* Returns this server's address on the way to that one. For a name it is a guess. */
static char *reach_source(const struct conf *conf, const char *server)
{
	CLEANUP(freep) char *url = xasprintf("https://%s", server);
	CLEANUP(address_list_done) struct address_list own = {0};
	const char *endpoint = url;

	address_list_init(&own, conf->member.address, &endpoint, 1);
	return xstrdup(own.at[0]);
}

void reach_report_inviter(
	const struct conf *conf, const char *server, int rc, const char *why, struct err *ret)
{
	/* the firewall that causes these errors by default */
	const char *name = rc == -EHOSTUNREACH || rc == -EACCES ? "firewalld" : firewall_name();
	int port = reach_inviter_port(server);
	CLEANUP(freep) char *source = reach_source(conf, server);
	CLEANUP(freep) char *command = firewall_command(name, conf, port, 0, source);
	struct err cause;

	if (!reach_explain(rc, false, name, "this server", &cause)) {
		err_set(ret, rc, "%s: %s", why, cause.text);
		return;
	}
	err_set(ret, rc,
		"%s: %s%s. A firewall has to allow TCP ports %d, %d and %d; for example, run "
		"there: %s",
		why, cause.text,
		rc == -ECONNREFUSED
			? ". Check that collectived is running there and issued the invitation; if "
			  "it uses a different member.port, join SERVER:PORT"
			: "",
		port, conf->etcd.client_port, conf->etcd.peer_port, command);
}

char *reach_address(const char *host, int port)
{
	return xasprintf(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
}

char *reach_join_argument(const char *host, int port)
{
	CLEANUP(freep)
	char *server = port == ENROLL_PORT ? xstrdup(host) : reach_address(host, port);

	return findings_quote(server);
}
