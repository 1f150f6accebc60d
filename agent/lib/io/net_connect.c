/*
 * Looks the name up (lookup.h), then tries one address after the other, each with its share of the
 * remaining time. When the deadline comes first, the look-up is abandoned.
 */
#include "config.h"
#include "io/net.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"
#include "io/lookup.h"
#include "io/loop.h"

#define SOURCE_PORT_TRIES 32

struct net_connect {
	struct loop *loop;
	char *host;
	int port;
	usec_t timeout, deadline;
	net_connect_fn *done;
	void *arg;
	struct lookup *lookup;
	bool resolved;
	int first_family;	       /* 0: the resolver's order counts */
	const struct addrinfo **order; /* the addresses to try */
	size_t n, next;
	int fd; /* of the current attempt */
	struct loop_io *io;
	struct loop_timer *timer;
	int rc; /* of the last failed attempt */
};

DEFINE_CLEANUP(struct net_connect *, net_connect_free)

static void net_connect_drop_attempt(struct net_connect *c)
{
	loop_io_free(TAKE(c->io));
	if (c->fd >= 0)
		close(c->fd);
	c->fd = -1;
}

/* The only call of done, which may free c. */
static void net_connect_finish(struct net_connect *c, int fd, const char *why)
{
	loop_timer_at(c->timer, USEC_NEVER);
	loop_io_free(TAKE(c->io));
	lookup_free(TAKE(c->lookup));
	c->fd = -1;
	c->done(fd, why, c->arg);
}

static void net_connect_fail(struct net_connect *c, int rc, const char *reason)
{
	struct err err = {0};

	net_connect_drop_attempt(c);
	err_set(&err, rc, "cannot connect to %s port %d: %s", c->host, c->port, reason);
	net_connect_finish(c, rc, err.text);
}

static void net_connect_fail_timeout(struct net_connect *c)
{
	char duration[NUM_DURATION_MAX], reason[64];

	num_format_duration(c->timeout, duration);
	snprintf(reason, sizeof(reason), "%s %s",
		c->resolved ? "no answer within" : "name resolution timed out after", duration);
	net_connect_fail(c, c->resolved ? -ETIMEDOUT : -ENOENT, reason);
}

static void net_connect_on_connected(int events, void *arg);

/* bound: lets bind() choose the source port, which is random; connect() would take the one after its last.
 * -EAGAIN: the source port is too low. */
static int net_connect_open(struct net_connect *c, const struct addrinfo *address, bool bound)
{
	const struct sockaddr_storage any = {.ss_family = (sa_family_t)address->ai_family};
	const int on = 1;

	c->fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (c->fd < 0)
		return -errno;
	if (setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0)
		return -errno;
	if (bound && bind(c->fd, (const struct sockaddr *)&any, address->ai_addrlen) < 0)
		return -errno;
	if (bound && net_own_port(c->fd) < NET_SOURCE_PORT_MIN)
		return -EAGAIN;
	if (connect(c->fd, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS)
		return -errno;
	return net_own_port(c->fd) < NET_SOURCE_PORT_MIN ? -EAGAIN : 0;
}

/* Starts to connect. 0: under way; else the negative errno of this address. */
static int net_connect_attempt(struct net_connect *c, const struct addrinfo *address)
{
	int rc = net_connect_open(c, address, false);

	/* only where net.ipv4.ip_local_port_range begins that low */
	for (int i = 0; i < SOURCE_PORT_TRIES && rc == -EAGAIN; i++) {
		net_connect_drop_attempt(c);
		rc = net_connect_open(c, address, true);
	}
	if (rc < 0)
		return rc == -EAGAIN ? -EADDRNOTAVAIL : rc;
	c->io = loop_io_new(c->loop, c->fd, LOOP_WRITE, net_connect_on_connected, c);
	return 0;
}

static void net_connect_try_next(struct net_connect *c)
{
	usec_t now = loop_now(c->loop);

	while (c->next < c->n && now < c->deadline) {
		usec_t left = (usec_t)(c->n - c->next);

		c->rc = net_connect_attempt(c, c->order[c->next++]);
		if (c->rc == 0) {
			loop_timer_at(c->timer, now + (c->deadline - now) / left);
			return;
		}
		net_connect_drop_attempt(c);
	}
	if (c->next < c->n || c->rc == -ETIMEDOUT)
		net_connect_fail_timeout(c);
	else
		net_connect_fail(c, c->rc, strerror(-c->rc));
}

static void net_connect_on_connected(int events UNUSED, void *arg)
{
	struct net_connect *c = arg;
	socklen_t len = sizeof(int);
	int number = 0;

	if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &number, &len) < 0)
		number = errno;
	if (number) {
		c->rc = -number;
		net_connect_drop_attempt(c);
		net_connect_try_next(c);
		return;
	}
	net_connect_finish(c, c->fd, NULL);
}

static void net_connect_on_resolved(const struct addrinfo *found, const char *why, void *arg)
{
	struct net_connect *c = arg;

	c->resolved = true;
	if (!found) {
		net_connect_fail(c, -ENOENT, why);
		return;
	}
	for (int pass = 0; pass < 2; pass++) {
		for (const struct addrinfo *a = found; a; a = a->ai_next) {
			if ((a->ai_family == c->first_family) != (pass == 0))
				continue;
			c->order = xrealloc(c->order, c->n + 1, sizeof(const struct addrinfo *));
			c->order[c->n++] = a;
		}
	}
	net_connect_try_next(c);
}

static void net_connect_on_timer(void *arg)
{
	struct net_connect *c = arg;

	net_connect_drop_attempt(c);
	c->rc = -ETIMEDOUT;
	if (c->next < c->n)
		net_connect_try_next(c);
	else
		net_connect_fail_timeout(c);
}

int net_connect_new(struct net_connect **ret, struct loop *loop, const char *host, int port,
	usec_t timeout, net_connect_fn *done, void *arg, struct err *err)
{
	CLEANUP(net_connect_freep) struct net_connect *c = xcalloc(1, sizeof(*c));
	int rc;

	c->loop = loop;
	c->host = xstrdup(host);
	c->port = port;
	c->fd = -1;
	c->timeout = timeout;
	c->deadline = usec_add(loop_now(loop), timeout);
	c->done = done;
	c->arg = arg;
	c->timer = loop_timer_new(loop, "connect", net_connect_on_timer, c);
	rc = lookup_new(&c->lookup, loop, host, port, net_connect_on_resolved, c, err);
	if (rc < 0)
		return rc;
	loop_timer_at(c->timer, c->deadline);
	*ret = TAKE(c);
	return 0;
}

void net_connect_prefer_ipv4(struct net_connect *c)
{
	c->first_family = AF_INET;
}

void net_connect_free(struct net_connect *c)
{
	if (!c)
		return;
	net_connect_drop_attempt(c);
	loop_timer_free(c->timer);
	lookup_free(c->lookup);
	free(c->order);
	free(c->host);
	free(c);
}
