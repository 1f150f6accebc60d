/*
 * The steps of a member whose server shuts down. They come one after the other, because etcd drops writes while its
 * leadership is being transferred:
 *
 *     announce   an entry of history says that the server shuts down, so it gets no more nodes
 *     transfer   if etcd's leader runs on this server, another voter takes over
 *     resign     the member stops, and gives up the leadership
 *     revoke     its lease ends, so the leader moves its nodes as in any failover
 *
 * Meanwhile the program for hardware closes its consoles and stops serving nodes that boot; the guard ends one that has
 * not after HANDOVER_CLOSE. Changes of the database that are under way may finish before the member resigns.
 *
 * The lease is left to expire if the consoles may still be open, or if the built-in etcd has no majority without this
 * server: then the others could not finish the moves. No step is awaited beyond HANDOVER_MAX.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_HANDOVER_H
#define CORE_HANDOVER_H

#include "base/usec.h"

#define HANDOVER_CLOSE (500 * USEC_PER_MSEC)
/* The announcement, the answers of the voters, the consoles and changes are awaited until then. */
#define HANDOVER_WAIT (3 * USEC_PER_SEC)
/* Far below TimeoutStopSec of collectived.service. */
#define HANDOVER_MAX (5 * USEC_PER_SEC)

enum handover_step {
	HANDOVER_ANNOUNCE,
	HANDOVER_TRANSFER,
	HANDOVER_RESIGN,
	HANDOVER_REVOKE,
	HANDOVER_END,
};

struct handover_facts {
	usec_t elapsed;
	bool step_done; /* the request of the present step has ended */
	bool consoles_closed;
	bool writing; /* a change of the database is under way */
	bool leads_etcd;
	/* Of the built-in etcd; all 0 unless this server is a voter. Other voters stay if they have answered, reach each other
	 * and do not shut down themselves; they are pending while they may still answer. */
	unsigned voters, staying, pending;
};

/* The step to begin now; `step` while that goes on. */
enum handover_step handover_next(enum handover_step step, const struct handover_facts *facts);
/* Why the lease must not be revoked; NULL: it may be. */
const char *handover_obstacle(const struct handover_facts *facts);

#endif
