/*
 * struct etcd_probe: takes samples of one address of etcd for core/server_verdict.h. It leaves the state of the client alone.
 *
 * A server of the built-in etcd is asked for its status. An external one is also asked for a linearizable read, because its
 * status may be for root only, and still names a leader for a while after its peers are lost. The password goes to endpoints
 * only, never to an address that just the member list names.
 */
#ifndef ETCD_PROBE_H
#define ETCD_PROBE_H

#include "core/server_verdict.h"
#include "etcd/cluster.h"

struct etcd_probe;

enum etcd_probe_kind {
	ETCD_PROBE_BUILTIN,
	ETCD_PROBE_ENDPOINT,
	ETCD_PROBE_LISTED,
	ETCD_PROBE_BALANCER, /* after ETCD_PROBE_ENDPOINT: only the read, on a new connection */
};

struct etcd_probe_result {
	struct server_sample sample;	  /* without the fields from the member list */
	struct etcd_member_status status; /* all 0 unless the server has shown it */
	bool only_grpc;	  /* a listed address has no gateway, so the sample says nothing */
	struct err error; /* why it is silent; names the address */
};

/* done is called from the loop, once for each start that is not cancelled. It may free the probe. */
struct etcd_probe *etcd_probe_new(struct etcd *etcd, const char *url,
	void (*done)(const struct etcd_probe_result *result, void *arg), void *arg);
/* Call it before the client is freed. */
void etcd_probe_free(struct etcd_probe *probe);
/* peers: an external server is also asked for its metrics, which are large, but name its connections to the others. */
void etcd_probe_start(
	struct etcd_probe *probe, enum etcd_probe_kind kind, bool peers, usec_t timeout);
void etcd_probe_cancel(struct etcd_probe *probe);

#endif
