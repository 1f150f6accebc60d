/*
 * What this member allows its confluent: consoles, and serving nodes that boot. Pure.
 *
 * An agent that has just started says nothing until it knows better, for PERMIT_START at most: the bridge goes on with what
 * the last run has allowed, until the end of that lease. So a restart of the agent closes no console.
 *
 * No key is handed out before this member confirms it (barrier/barrier.h), so a late confluent must not stay late. One that
 * hangs is ended. One that has been too slow for installers for PERMIT_SLOW serves no nodes for PERMIT_REST, and counts as
 * having every revision meanwhile; if even that takes PERMIT_SLOW, it is ended.
 */
#ifndef FOLLOW_PERMIT_H
#define FOLLOW_PERMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/usec.h"

#define PERMIT_START (3 * USEC_PER_SEC)
/* An installer waits one second for its key, and etcd needs a part of that. */
#define PERMIT_PROMPT (700 * USEC_PER_MSEC)
/* Longer than a confluent needs to work off a crowd of nodes, which gets no more keys meanwhile. */
#define PERMIT_SLOW (30 * USEC_PER_SEC)
#define PERMIT_REST (120 * USEC_PER_SEC)

/* The revisions that somebody waits for: the oldest, and all later ones as one. */
struct permit_awaited {
	int64_t first, last;
	usec_t since, last_since; /* 0: there is none */
};

struct permit_facts {
	usec_t now, started, ttl;
	bool said;	    /* this run has sent a permit before */
	usec_t lease_end;   /* 0: there is no lease */
	bool consoles;	    /* they are wanted, and the guard is armed */
	bool absent;	    /* confluent is not running, so it has no consoles to keep */
	bool shuts_down;    /* this server does */
	bool was_current;   /* the bridge has had a current view from this run, under this lease */
	usec_t stale_since; /* the copy is not known to be current since then; 0: it is */
	int64_t cached;	    /* the revision of the copy */
	/* As the bridge reports them; without one it is idle, and the rest is 0. */
	int64_t revision, applied;
	int64_t needed; /* confluent has the entries that questions up to this revision have named */
	bool switched;	/* it serves nodes only as allowed */
	bool idle;	/* confluent has its whole view, or serves nobody before it has */
	usec_t silent_since;
	/* Kept by the functions below. */
	struct permit_awaited awaited, impatient;
	usec_t slow; /* the sum of the waits since the last prompt one */
	usec_t rest_end;
	int64_t refused; /* the bridge has an order not to serve once its view is beyond this revision; 0: there is none */
	int64_t owed; /* it serves again only with this revision: keys were handed out without it */
	bool restarted; /* confluent has started, and serves nobody until it has a leader */
	bool muted;	/* confluent has carried it out */
};

struct permit {
	usec_t until;
	bool consoles, serving;
};

/* Somebody begins to wait for a revision that confluent lacks. Unless it is patient, it goes on after `ttl`. */
void permit_asked(struct permit_facts *f, int64_t revision, bool patient, usec_t now);
/* The revision that this member may confirm. */
int64_t permit_confirmed(const struct permit_facts *f);
/* False: say nothing yet; else the caller sends *ret after the view. *ret_again: when the result changes without new facts;
 * USEC_NEVER: it does not. */
bool permit_decide(struct permit_facts *f, struct permit *ret, usec_t *ret_again);
/* True: confluent has to be ended now. Otherwise it lowers *again to the time when that changes. */
bool permit_must_end(struct permit_facts *f, usec_t *again);

#endif
