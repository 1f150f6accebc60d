/*
 * What this member allows its confluent: consoles, and serving nodes that boot. A pure function.
 *
 * An agent that has just started says nothing until it knows better, for PERMIT_START at most: the bridge goes on with what
 * the last run has allowed, until the end of that lease. So a restart of the agent closes no console.
 */
#ifndef FOLLOW_PERMIT_H
#define FOLLOW_PERMIT_H

#include <stdbool.h>

#include "base/usec.h"

#define PERMIT_START (3 * USEC_PER_SEC)

struct permit_facts {
	usec_t now, started, ttl;
	bool said;	    /* this run has sent a permit before */
	usec_t lease_end;   /* 0: there is no lease */
	bool consoles;	    /* they are wanted, and the guard is armed */
	bool absent;	    /* confluent is not running, so it has no consoles to keep */
	bool shuts_down;    /* this server does */
	bool was_current;   /* the bridge has had a current view from this run, under this lease */
	usec_t stale_since; /* the copy is not known to be current since then; 0: it is */
	usec_t asked_since; /* another member waits since then for a revision that the copy lacks; 0: none does */
};

struct permit {
	usec_t until;
	bool consoles, serving;
};

/* False: say nothing yet. *ret_again: when the result changes without new facts; USEC_NEVER: it does not. */
bool permit_decide(const struct permit_facts *f, struct permit *ret, usec_t *ret_again);

/* A confluent that hangs can't be told to stop serving, and would answer waiting nodes from old data when it goes on. So it
 * is ended just before the barrier gives up on it. Returns when; USEC_NEVER if it is not silent, or nobody waits (0). */
usec_t permit_hang_deadline(usec_t silent_since, usec_t asked_at, usec_t ttl);

#endif
