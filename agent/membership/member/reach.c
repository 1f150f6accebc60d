#include "config.h"
#include "member/reach.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "io/net.h"

struct reach_one {
	struct reach *reach;
	struct net_connect *connect;
	int port;
};

struct reach {
	struct reach_one at[REACH_MAX];
	size_t open;	/* that have no result yet */
	size_t missing; /* so many more have to be reached */
	struct loop_defer *end;
	int rc, port;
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

	if (reach->missing)
		reach->done(reach->rc, why.text, reach->port, reach->arg);
	else
		reach->done(0, "", 0, reach->arg);
}

static void reach_note(struct reach_one *one, int rc, const char *why)
{
	struct reach *reach = one->reach;

	if (rc < 0 && reach->rc == 0) {
		reach->rc = rc;
		reach->port = one->port;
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
	CLEANUP(freep) char *host = NULL;
	struct err err = {""};
	int rc;

	one->reach = reach;
	rc = text_host_port(address, &host, &one->port);
	if (rc < 0)
		err_set(&err, rc, "'%s' is no address", address);
	else
		rc = net_connect_new(&one->connect, loop, host, one->port, REACH_TIMEOUT,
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
	for (size_t i = 0; i < ARRAY_SIZE(reach->at); i++)
		net_connect_free(reach->at[i].connect);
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

char *reach_address(const char *host, int port)
{
	return xasprintf(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
}
