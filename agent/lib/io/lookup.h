/*
 * Looks up the addresses of a host name with getaddrinfo(), which asks /etc/hosts, DNS and whatever
 * else nsswitch.conf names.
 *
 * getaddrinfo() cannot be interrupted, and with a silent name server it takes many seconds. So it
 * runs on a thread of its own for which nobody waits: lookup_free() abandons the thread, which ends
 * by itself, and the process may exit before it does.
 *
 * Used for etcd's endpoints (http_hosts.h), where a silent name server must not delay the renewal
 * of the lease, and for the address in an invitation (net_connect_new()).
 */
#ifndef IO_LOOKUP_H
#define IO_LOOKUP_H

#include <netdb.h>

#include "base/err.h"
#include "base/macros.h"

struct loop;
struct lookup;

/* Called from the loop, once. found lives until lookup_free(); NULL: the look-up failed, why is the
 * reason. */
typedef void lookup_fn(const struct addrinfo *found, const char *why, void *arg);

/* host may also be an address. Fails only when the thread or its descriptor cannot be created. */
[[nodiscard]] int lookup_new(struct lookup **ret, struct loop *loop, const char *host, int port,
	lookup_fn *done, void *arg, struct err *err);
/* Has to be called in any case, and may be called in done. If called earlier, done is not called any
 * more. NULL is fine. */
void lookup_free(struct lookup *lookup);

#endif
