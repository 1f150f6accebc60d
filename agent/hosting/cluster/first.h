/*
 * struct first_etcd: starts the etcd of a collective that this server founds. The data of an interrupted founding of the
 * same collective are used again; other data are set aside.
 */
#ifndef CLUSTER_FIRST_H
#define CLUSTER_FIRST_H

#include "identity/runtime.h"

struct bundle;
struct first_etcd;
struct local_etcd;

struct first_etcd_config {
	const struct runtime *rt;
	struct local_etcd *local;
	const struct bundle *bundle; /* of the new collective; must outlive the object */
	/* Called once, from the loop, when etcd takes writes or can't be started. Free the object then.
	 * -EADDRINUSE: one of its ports is in use. */
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

struct first_etcd *first_etcd_new(const struct first_etcd_config *config);
/* etcd goes on. NULL is fine. */
void first_etcd_free(struct first_etcd *first);

#endif
