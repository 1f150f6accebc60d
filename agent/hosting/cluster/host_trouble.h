/*
 * struct host_trouble: what keeps this server's etcd from running, for the other members. Pure.
 *
 * Each start of a server has moments that look like trouble, and an etcd that ends again and again runs in between. So
 * trouble is told when it has lasted for HOST_TROUBLE_PATIENCE, and over when etcd has run for HOST_TROUBLE_STABLE.
 */
#ifndef CLUSTER_HOST_TROUBLE_H
#define CLUSTER_HOST_TROUBLE_H

#include "base/usec.h"

#define HOST_TROUBLE_PATIENCE (5 * USEC_PER_SEC)
#define HOST_TROUBLE_STABLE   (15 * USEC_PER_SEC)

struct supervisor_status;

struct host_trouble {
	char text[256]; /* "": none */
	usec_t since;	/* 0: all is well */
};

/* Call it again and again, with all 0 at first. */
void host_trouble_update(
	struct host_trouble *trouble, const struct supervisor_status *process, usec_t now);

#endif
