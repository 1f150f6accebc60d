/*
 * struct bridge_status: the message `status` of the control link (bridge/message.h). A bridge outlives upgrades of the agent, so
 * what an earlier release does not report is 0.
 */
#ifndef BRIDGE_STATUS_H
#define BRIDGE_STATUS_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "bridge/bridge.h"
#include "wire/json.h"

struct bridge_status {
	enum bridge_state state;
	struct err reason, trouble, warning;
	int64_t revision; /* of the bridge's view */
	int64_t applied;  /* the revision that confluent has */
	bool busy;	  /* confluent lacks a part of the view */
	usec_t silent;	  /* since when confluent has owed an answer, if that is long */
	int64_t closed; /* the serial of an `allow` since which confluent certainly has no consoles */
	/* See struct mirror_progress. */
	int64_t awaited;
	bool switched;
	int64_t muted; /* the serial of an `allow` since which confluent serves no node that boots */
	bool needs_watchdog; /* this version of confluent supports one, which our drop-in turns off */
	int64_t borrowed; /* the serial of the last `borrow` if confluent has its nodes, else 0 */
	/* What is still in force of the `allow` of a former link, for an agent that has restarted. */
	usec_t consoles_until, mute_by, close_by;
	bool too_old; /* it holds no reports of nodes; only the reader sets this */
	bool silenced; /* the bridge is exiting, and confluent serves no node until it has loaded again */
};

/* Returns the message. */
json *bridge_status_encode(const struct bridge_status *status);
/* A state that this release does not know counts as BRIDGE_WAITING, which promises least. */
void bridge_status_decode(struct bridge_status *ret, const json *message);

#endif
