/*
 * Resolves many host names within a time. It blocks, so it is for a worker or for `collectived --inspect`.
 *
 * getaddrinfo() reads /etc/hosts anew for each name, which takes half a minute for the names of a large site. So that file is read
 * once, and only the other names are looked up, on several threads. A thread whose name server is silent outlives the call.
 */
#ifndef PROBE_RESOLVER_H
#define PROBE_RESOLVER_H

#include <netinet/in.h>
#include <stddef.h>

#include "base/usec.h"

#define HOST_ADDRESSES_MAX 4

union host_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct host {
	bool late;    /* there was no result in time */
	bool starved; /* it is late because this process lacks descriptors, threads or memory */
	unsigned n;
	union host_address
		at[HOST_ADDRESSES_MAX]; /* the lowest ones in ascending order, IPv4 first */
};

/* Fills ret[i] for names[i], which may be an address. Earlier names are looked up first. until: a time of clock_boot(). */
void resolver_resolve(const char *const *names, size_t n, usec_t until, struct host *ret);
/* True: the errno means a lack of descriptors or memory, and says nothing about the network. */
bool resolver_is_shortage(int error);

#endif
