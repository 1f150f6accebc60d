/*
 * struct failover: the leader's work on managers. It says when to look for nodes that need another
 * manager, and turns the moves that the planner finds into transactions. Every member has one; only
 * the leader's does anything.
 *
 * When something happens (a member goes, a node is assigned, an administrator gives an order), it
 * asks for a plan (FAILOVER_PLAN). The owner makes one in slices (core/planner.h) and passes it to
 * failover_planned(). The moves go out in batches (FAILOVER_BATCH), a transaction each, a few at
 * the same time. When the last transaction has ended and the copy of the database shows it, there
 * is another plan, which finds nothing to do.
 *
 * Only the current list of moves is remembered. If a leader dies, the next one finds the nodes
 * whose manager is gone.
 *
 * Failures:
 *  - A transaction compares this member's leadership and, for each node, everything that the move
 *    was based on. If a compare fails, nothing is changed and the moves are given up; the nodes are
 *    looked at again when the copy has caught up. Meanwhile batches get smaller, down to one node,
 *    so that a node that somebody keeps changing does not hold up the others.
 *  - If etcd refuses a transaction (no space), if an outcome is unknown, or if no move of a plan
 *    succeeds, there is a pause before the next plan.
 *  - If the situation changes (another member goes, a drain is ordered, moves are paused), moves
 *    that were not sent are given up, and there is a new plan. If this member ceases to lead,
 *    nothing more is sent.
 *
 * Pure: no I/O, no clock. The owner calls failover_next() after each event until it returns false,
 * and failover_set_view() at failover_wakeup() at the latest.
 */
#ifndef CORE_FAILOVER_H
#define CORE_FAILOVER_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/planner.h"
#include "core/sm.h"

#define FAILOVER_SLOTS	   4   /* transactions under way */
#define FAILOVER_BATCH_MAX 112 /* moves in one; the owner may take fewer */

enum failover_state {
	FAILOVER_FOLLOWING, /* this member does not lead; in all other states it does */
	FAILOVER_BLIND,	    /* its copy of the database is not current */
	FAILOVER_PAUSED,    /* an administrator has paused automatic moves */
	FAILOVER_WATCHING,  /* no node is to be moved */
	FAILOVER_PLANNING, /* a plan is due or being made, and not only because nodes have changed */
	FAILOVER_MOVING,
	FAILOVER_WAITING, /* nodes are to be moved later: delay, hold-down, or a pause after a failure */
};

extern const struct sm_machine failover_machine;

struct failover_view {
	bool acting; /* this member leads, and may write now */
	bool live;   /* the copy of the database is current */
	bool paused;
	int64_t revision; /* of the copy */
	/* Another number whenever something changes on which all moves are based: the active
	 * members, drains, orders, delay, hold-down. */
	uint64_t serial;
};

enum failover_action_kind {
	/* Make a plan, and pass it to failover_planned(). A plan that is being made already is out
	 * of date: do not pass that one. */
	FAILOVER_PLAN,
	FAILOVER_BATCH, /* commit the moves: failover_batch_sent(), then failover_batch_ended() */
};

struct failover_action {
	enum failover_action_kind kind;
	unsigned slot;			  /* BATCH */
	const struct planner_move *moves; /* BATCH: valid until failover_batch_sent() */
	size_t n;
};

/* The result of a batch. Report APPLIED and CONFLICT only if that is certain. */
enum failover_end {
	FAILOVER_APPLIED,
	FAILOVER_CONFLICT, /* a compare did not hold; nothing was written */
	FAILOVER_REFUSED,  /* etcd refused the transaction; nothing was written */
	FAILOVER_UNKNOWN,
};

struct failover_plan {
	const struct planner_move *moves; /* copied */
	size_t n;
	bool one_slot;	  /* one transaction at a time, for a rebalancing, which counts its moves */
	usec_t wakeup;	  /* when more nodes will be due to move; USEC_NEVER: none */
	int64_t revision; /* of the copy of the database that the plan was made from */
	uint64_t serial;  /* of the view at that time; the plan is discarded if it has changed */
};

struct failover;

struct failover *failover_new(uint64_t seed, usec_t now, sm_observe_fn *observe, void *arg);
/* f may be NULL. Outstanding batches need no answer any more. */
void failover_free(struct failover *f);

/* Call it whenever something in the view may have changed, and when failover_wakeup() is due. */
void failover_set_view(struct failover *f, usec_t now, const struct failover_view *view);
/* Nodes, groups or their attributes have changed, so a plan is due soon. Plans for this reason
 * alone take at most a tenth of the time, and do not change the state unless they find something to
 * move. */
void failover_nodes_changed(struct failover *f);
/* Passes the plan that FAILOVER_PLAN asked for; NULL: it could not be made. False: the plan is not
 * used, because the situation has changed. */
bool failover_planned(struct failover *f, usec_t now, const struct failover_plan *plan);
bool failover_next(struct failover *f, usec_t now, struct failover_action *ret);
/* Call it after each FAILOVER_BATCH, before the next failover_next(): the first n moves of the
 * batch went into the transaction, and the others come again in another batch. n == 0 means that
 * nothing was sent because the node of the first move has changed. That move is given up, as after
 * a CONFLICT, and failover_batch_ended() must not be called. */
void failover_batch_sent(struct failover *f, usec_t now, unsigned slot, size_t n);
/* Reports the result of a batch. revision: at which it was applied, or, after a conflict, the
 * revision that the copy must reach to show the reason. why: the error, for people; may be NULL. */
void failover_batch_ended(struct failover *f, usec_t now, unsigned slot, enum failover_end end,
	int64_t revision, const char *why);
/* When to call failover_set_view() and failover_next() again; USEC_NEVER if only events are
 * awaited. */
usec_t failover_wakeup(const struct failover *f);

void failover_info(const struct failover *f, struct sm_info *ret);
/* How many moves of the current plan are done, and how many it has; 0 and 0 if there is none. */
void failover_progress(const struct failover *f, size_t *ret_done, size_t *ret_all);

#endif
