/*
 * struct node_scan: gives the planner (core/planner.h) its input: the members from the roster, the
 * orders and the history, and the nodes from the copy of the database, a slice at a time. Used for
 * the leader's moves, and to answer what would happen if a member failed.
 *
 * For a node that needs confluent 3 (findings/legacy.h) and might get a later one, only members that run 3 count as capable.
 *
 * The members' records (failover/bmc_reach.h) say who lacks the BMC of a node.
 *
 * A new listing of the database makes the scan start again. Smaller changes do not: a move that was
 * planned on old data fails, because its transaction compares that data.
 *
 * A member is gone from the moment on that this agent has seen it inactive. A manager that is no
 * member (it was deleted, or mistyped) has always been gone, so failover.delay does not hold back
 * its nodes: nothing is expected to return. But while there are more members than the roster can
 * hold (roster_over_limit()), such a manager counts as active, and its nodes stay.
 */
#ifndef FAILOVER_NODE_SCAN_H
#define FAILOVER_NODE_SCAN_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/planner.h"
#include "findings/legacy.h"

struct db;
struct failover_env;
struct loop;
struct node_scan;
struct reach_record;
struct stop_node;

struct node_scan_options {
	/* Members to be treated as gone, and one as drained, whatever their state. The names must
	 * live as long as the scan. */
	const char *const *without;
	size_t n_without;
	const char *drain;
	/* For the leader's plans: the scan does not give way to requests over the socket, and
	 * balances only if no node has to move for another reason. */
	bool urgent;
	bool at_once;	  /* as if all delays and hold-downs had passed */
	bool every_node;  /* scan all nodes, not only those that their manager is to lose */
	bool balance;	  /* plan an even distribution, too; implies every_node */
	size_t max_moves; /* the limit for these moves; 0: none */
	bool assign;	  /* scan only the nodes without a manager, and plan one for each */
	bool named;	  /* for node_scan_named() */
	bool gaps;	  /* for node_scan_gaps() */
	bool deployers;	  /* for node_scan_deployers() */
	/* Limits every_node, balance and assign to these nodes; NULL: all. It is copied. If it is
	 * invalid, an urgent scan takes it as empty, so that it can't prevent a failover. */
	const char *noderange;
};

/* What the attributes of the scanned nodes lack. The strings are NULL while their number is 0. */
struct node_scan_gaps {
	size_t unmanaged; /* nodes with candidates or a BMC, but without a manager */
	size_t unknown;	  /* nodes whose candidates have a name that nothing has */
	size_t ignored;	  /* nodes whose preferred manager is not one of their candidates */
	size_t broken;	  /* nodes with an attribute for hardware that does not evaluate */
	char *first_broken, *why_broken; /* the node; "ATTRIBUTE of NODE (ERROR)" */
	char *first_unmanaged, *first_ignored;
	char *first_unknown; /* "mtg2, in n1" */
	char *weakest;	     /* the node with a manager that the fewest members can manage */
	unsigned holders;    /* their number */
	/* Nodes with a setting that the confluent of their manager or of a candidate no longer takes. */
	struct {
		size_t n;
		char *noderange; /* ends with "..." if it does not have all */
	} legacy[LEGACY_SETTINGS];
};

/* Which members the scanned nodes have as candidates. */
struct node_scan_named {
	struct bitset by_managed, by_unmanaged; /* indexes of members */
	struct bitset by_preferring; /* instead, for nodes with an eligible preferred manager */
	size_t unmanaged;	     /* nodes without a manager that have a member as a candidate */
};

/* Called once, from the loop; may free the scan. rc 0: the results below can be read. Else why is
 * the reason: -ENODATA: the database is not loaded yet; -ENOENT: a member in the options does not
 * exist; -EINVAL: the noderange is invalid. */
typedef void node_scan_done_fn(int rc, const char *why, struct node_scan *scan, void *arg);

struct node_scan *node_scan_new(const struct failover_env *env,
	const struct node_scan_options *options, node_scan_done_fn *done, void *arg);
/* Cancels a scan that has not finished: done is not called any more. NULL is fine. */
void node_scan_free(struct node_scan *scan);

/* Brings the database's index of managers up to date, but works no longer than until that instant.
 * True: it is up to date. */
bool node_scan_catch_up(const struct db *db, const struct loop *loop, usec_t until);

const struct planner *node_scan_planner(const struct node_scan *scan);
/* The index of a name among the planner's members; PLANNER_NOBODY: it is not there. The members
 * come first, in natural order, then the managers of nodes that are no members. */
uint32_t node_scan_member(const struct node_scan *scan, const char *name);
uint32_t node_scan_members(const struct node_scan
		*scan); /* how many there are, managers that are no members included */
/* How many nodes the planner has got. */
size_t node_scan_count(const struct node_scan *scan);
uint32_t node_scan_real_members(const struct node_scan *scan); /* how many members there are */
/* The names of the nodes with that verdict and manager (PLANNER_NOBODY: any manager), in natural
 * order. *ret is new; the names live as long as the scan. Not for PLANNER_STAYS. */
size_t node_scan_nodes(const struct node_scan *scan, enum planner_verdict verdict, uint32_t manager,
	const char *const **ret);
/* The same for the nodes that end up with a member that is cut off from their BMCs, or else has yet to probe them: because
 * they move there, or because a candidate that reaches them is taken for gone. */
size_t node_scan_lacking(
	const struct node_scan *scan, uint32_t member, bool cut_off, const char *const **ret);
/* Returns the scanned nodes with the members that may deploy them, in natural order. They live as long as the scan. A node whose
 * candidates can't be used is left out. */
size_t node_scan_deployers(const struct node_scan *scan, const struct stop_node **ret);
/* What a member had said about its way to the BMCs; NULL: nothing. */
const struct reach_record *node_scan_reach(const struct node_scan *scan, uint32_t member);
/* The name of planner_move.node. */
const char *node_scan_node_name(const struct node_scan *scan, uint32_t node);
/* Whether a member (an index as in the planner) is a candidate of a node (its number in the
 * database) now. False: it is not, or the scan was of another database. */
bool node_scan_is_candidate(
	struct node_scan *scan, const struct db *db, uint32_t node, uint32_t member);
/* How many of the scanned nodes count as without candidates because their candidates can't be used.
 * *ret is the reason for the first one, or "". */
size_t node_scan_invalid(const struct node_scan *scan, const char **ret);
const struct node_scan_named *node_scan_named(const struct node_scan *scan);
const struct node_scan_gaps *node_scan_gaps(const struct node_scan *scan);
/* The copy owns its strings, which node_scan_gaps_done() frees. */
struct node_scan_gaps node_scan_gaps_copy(const struct node_scan_gaps *gaps);
void node_scan_gaps_done(struct node_scan_gaps *gaps);
int64_t node_scan_revision(const struct node_scan *scan);
usec_t node_scan_took(const struct node_scan *scan);

#endif
