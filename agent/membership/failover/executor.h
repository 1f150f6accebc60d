/*
 * struct failover_executor: carries out the leader's decisions about managers. It gives
 * core/failover.h its view, runs the scans that it plans with (failover/node_scan.h), and commits
 * its batches of moves. Each transaction compares this member's leadership and everything that the
 * move was decided on (plan/move.h), and contains the entry of history that records it.
 *
 * Every member has an executor, so that every member can tell which nodes have no manager; only the
 * leader's moves nodes. It also limits the length of history, and removes an order to rebalance
 * when that is done.
 */
#ifndef FAILOVER_EXECUTOR_H
#define FAILOVER_EXECUTOR_H

#include <stddef.h>

#include "base/histogram.h"
#include "base/usec.h"
#include "core/planner.h"
#include "core/sm.h"
#include "failover/node_scan.h"
#include "wire/json.h"

struct failover_env;
struct failover_executor;

/* env must have a member, orders and history. */
struct failover_executor *failover_executor_new(const struct failover_env *env);
void failover_executor_free(
	struct failover_executor *executor); /* call it before the member is freed; NULL is fine */
/* Call it after any change of the membership, the orders or the configuration. */
void failover_executor_changed(struct failover_executor *executor);

/* What this member has done as the leader, since it started. */
struct failover_executor_totals {
	/* One for each manager that has lost nodes because it, or its program, had failed. */
	struct histogram failovers;
	size_t unplanned; /* those of them that no shutdown, drain or deletion has caused */
	size_t moved;	  /* nodes, for any cause */
};
const struct failover_executor_totals *failover_executor_totals(
	const struct failover_executor *executor);

/* ---- for `show`; every member knows these from its own copy of the database ---- */
void failover_executor_info(const struct failover_executor *executor, struct sm_info *ret);
struct failover_executor_counts {
	bool known;	 /* false: no scan has finished yet */
	size_t orphaned; /* nodes whose manager and candidates are all gone */
	size_t fixed;	 /* nodes whose manager is gone or drained, and that have no candidates */
	size_t alone;	 /* those of `fixed` whose manager is not there, drained or not */
	size_t waiting; /* nodes whose manager is gone, while the delay or a hold-down has not passed */
	usec_t due;	/* when the last of these may move, CLOCK_BOOTTIME */
	size_t moving; /* nodes whose manager is gone, and that are to move now */
	size_t kept;   /* nodes whose manager is drained, while no other candidate is available */
	size_t stranded; /* nodes whose manager's program has failed, and that can't move; not in `fixed` */
	size_t moved; /* nodes that this member has moved since it started */
	/* One node of each kind, or NULL; valid until control returns to the loop. */
	const char *one_orphaned, *one_alone, *one_waiting, *one_kept, *one_stranded;
};
/* The warning while there are more members than an agent can know (roster_over_limit()). */
#define FAILOVER_OVER_LIMIT                                                                        \
	"there are more members than an agent can track: nodes with an untracked manager will "    \
	"not be moved; delete unused members (collective delete), then "                           \
	"restart the agents"
void failover_executor_counts(
	const struct failover_executor *executor, struct failover_executor_counts *ret);
/* Nodes that would be left without a manager if theirs failed now. This is updated less often than
 * the counts, because it takes a scan of every node. */
struct failover_executor_outlook {
	bool known;
	size_t no_other;      /* nodes that have no other active candidate than their manager */
	size_t no_candidates; /* nodes that have no candidates */
	size_t invalid;	      /* those of no_candidates whose candidates can't be used */
	char *why;	      /* the reason for the first of these, or "" */
	/* The manager with most of the nodes of no_other, or, if there are none, of no_candidates.
	 * NULL: there is no such node. */
	char *manager;
	char *one_no_other, *one_no_candidates; /* NULL: there is no such node */
	struct node_scan_gaps gaps;
	size_t to_rebalance;	  /* nodes that a rebalancing would move; 0: none is due */
	char *why_rebalance;	  /* NULL: none is due */
	unsigned usable;	  /* members that were active and could drive hardware */
	uint64_t serial, changes; /* of members and database when the last scan began */
};
/* Valid until control returns to the loop. */
const struct failover_executor_outlook *failover_executor_outlook(
	const struct failover_executor *executor);
/* Adds what `show -v` tells: "managers": [{"name", "nodes", "orphaned", "draining", …}], "orphans":
 * [some names]. */
void failover_executor_to_json(const struct failover_executor *executor, json *answer);

#endif
