/*
 * struct opening: moves the etcd of a collective that has only one server from its private address to the one at which
 * the first joiner has reached the server. Etcd is restarted for that, which takes about a second.
 */
#ifndef CLUSTER_OPENING_H
#define CLUSTER_OPENING_H

#include "identity/runtime.h"

struct cluster_endpoints;
struct cluster_host;
struct local_etcd;
struct member;
struct opening;

struct opening_config {
	const struct runtime *rt;
	struct member *member;
	struct local_etcd *local;
	struct cluster_host *host;
	struct cluster_endpoints *endpoints;
	const char *address;
	/* Called once, from the loop. Free the opening then. */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

struct opening *opening_new(const struct opening_config *config);
/* NULL is fine. */
void opening_free(struct opening *opening);

#endif
