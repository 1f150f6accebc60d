/*
 * Tells the reports of nodes from confluent's other writes. A call does not say who has caused it, so this goes by its shape.
 *
 * An installer can't repeat a request, and waits 15 s for its answer. So a report is held while the member has no lease
 * (bridge/commit.c), and one that is stored is answered in time even if one of the node's servers has not confirmed it.
 */
#ifndef BRIDGE_NODE_REPORT_H
#define BRIDGE_NODE_REPORT_H

#include "base/usec.h"
#include "wire/json.h"

/* From the first write of a request. The rest of the 15 s is for the queues of the web server and of confluent. */
#define REPORT_ANSWER (10 * USEC_PER_SEC)
/* A key that is stored later would use up the token of a node that has left. */
#define REPORT_KEY_TIMEOUT (13 * USEC_PER_SEC)

enum node_report {
	REPORT_NONE,
	REPORT_ADDRESS, /* the first write of a status; confluent reads the node's profile when it has the answer */
	REPORT_STATE,
	REPORT_PROFILE, /* staged, complete or booted */
	REPORT_DISARM,	/* precedes any request of a node that confluent takes for armed */
	REPORT_SEALED_KEY,
	REPORT_KEY, /* of a node that has proved the token of its identity image */
	REPORT_DISCOVERY, /* confluent does not repeat it, and may have changed the password of a BMC already */
};

/* Unless it returns REPORT_NONE, *ret_node is the object of the call that has the node's name and attributes. */
enum node_report node_report_of(const json *call, const json **ret_node);

#endif
