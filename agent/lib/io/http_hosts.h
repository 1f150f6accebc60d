/*
 * The addresses of the hosts that http.c sends requests to. libcurl gets addresses and never looks
 * up a name, because its versions differ in what a look-up costs: 7.80 to 7.86 wait for the name
 * server when a transfer ends, 8.20 and later when a connection pool is closed; 8.16 and later
 * remember a failure for 30 s, and those before 8.20 an address for 60 s. For http*.c only.
 *
 * A host is looked up before the first request to it, and again when a request asks for it. The
 * addresses found last are kept until a look-up finds others, so that a name server that fails or
 * is silent makes no host unreachable that was reachable before.
 */
#ifndef IO_HTTP_HOSTS_H
#define IO_HTTP_HOSTS_H

#include <curl/curl.h>

#include "base/err.h"
#include "base/list.h"
#include "io/loop.h"

struct http_hosts;
struct http_host;

/* Embedded in an object that waits for the end of a look-up. */
struct http_host_waiter {
	struct list link;
	/* Called from the loop, once. Must not free the hosts. */
	loop_fn *fn;
	void *arg;
};

/* moved is called from the loop when a host no longer has one of its addresses: connections to that
 * address may lead to another host. */
struct http_hosts *http_hosts_new(struct loop *loop, loop_fn *moved, void *arg);
/* Look-ups under way are abandoned. */
void http_hosts_free(struct http_hosts *hosts);
/* Makes the next request to each host look its name up again. */
void http_hosts_expire(struct http_hosts *hosts);

/* Returns the entry of that name and port, which lives as long as hosts. */
struct http_host *http_host_get(struct http_hosts *hosts, const char *name, int port);
/* Looks the host up. All waiters are called on the first success, or when the last look-up under
 * way has failed. */
[[nodiscard]] int http_host_look_up(
	struct http_host *host, struct http_host_waiter *waiter, struct err *err);
bool http_host_known(const struct http_host *host);
/* True if a request should look the host up first: it has no address, http_hosts_expire() was
 * called, or fresh is set and the last look-up failed or is more than a second old. */
bool http_host_due(const struct http_host *host, bool fresh);
/* Why the last look-up failed; "": it succeeded. */
const char *http_host_failure(const struct http_host *host);
/* The known addresses for CURLOPT_RESOLVE; new, NULL: out of memory. */
struct curl_slist *http_host_addresses(const struct http_host *host);

#endif
