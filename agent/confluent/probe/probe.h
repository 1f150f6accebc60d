/*
 * Sends probes to BMCs, and waits for the answers. It blocks, so it is for a worker.
 *
 * A probe logs in nowhere. For IPMI it is Get Channel Authentication Capabilities, which needs no session; otherwise a TCP
 * connection that is closed at once. A refusal is no answer, because a firewall on this server can send one.
 */
#ifndef PROBE_PROBE_H
#define PROBE_PROBE_H

#include "probe/bmc.h"

/* How long the answers may take. */
#define PROBE_WINDOW (2500 * USEC_PER_MSEC)

enum probe_result {
	PROBE_SILENT, /* also if there is no address, or no route */
	PROBE_ANSWERED,
	PROBE_UNSENT, /* this server lacks descriptors or memory */
};

struct probe {
	struct bmc_endpoint endpoint;
	unsigned tries;
	bool is_witness;
	/* The last known ones. They are replaced by what the name resolves to now, unless that is `late`. */
	struct host addresses;
	enum probe_result result;
};

/* Resolves the names, and probes all addresses of each, as confluent would try them. */
void probe_run(struct probe *probes, size_t n);

#endif
