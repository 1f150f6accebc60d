/*
 * struct planner: works out which nodes get another manager, from one snapshot of the collective.
 * Make a planner for a snapshot and throw it away with it.
 *
 * planner_new() gets the members and how many nodes each of them manages. planner_add() gets each
 * node that may have to move, in natural order, and decides at once. Then read the moves. To even
 * out, add all nodes that have candidates, and call planner_balance().
 *
 * The rules, which docs/reference/failover.md explains to administrators:
 *  - A node moves because its manager is gone (not active, for `delay` at least) or being drained,
 *    never because another member would suit it better. Only planner_balance() does that, when an
 *    administrator asks for it.
 *  - The node goes to the available candidate (active, not drained) with the fewest nodes, counting
 *    the moves of this snapshot; among equals, to the first in natural order.
 *  - A node's preferred manager comes before all others if it is an available candidate, whatever
 *    its load, and also during its hold-down. Otherwise the preference has no effect.
 *  - A drained member that is active is the last resort. While no other candidate is available, it
 *    keeps its nodes, and the nodes of a manager that is gone go to it, after the same delays as in
 *    any failover. They leave it as soon as a candidate is available. So each move takes a node
 *    from a manager of a lower class (gone, drained, available) to a manager of a higher class.
 *    Therefore leaders of which only some use the last resort cannot move a node back and forth.
 *  - A member whose program for hardware is out of service (core/outage.h) ranks between one that is
 *    gone and one that is drained: it gets only nodes that would be orphaned otherwise. Once the
 *    program has failed, the member's nodes go at once to any active candidate whose program works.
 *    A member without a program gets none of these.
 *  - A member that is cut off from a node's BMC, or has yet to probe it, does not work for that node: it gets the
 *    node only if that would be orphaned otherwise. Once it is overdue, the node goes to a working candidate that is
 *    known to reach the BMC, but not during that candidate's hold-down. A member that is only doubted works, but
 *    comes after the others, even as the preferred manager.
 *  - Some members may be unable to drive a node, which the caller says by the set of the `capable` ones. While a
 *    capable candidate is available, the node goes to no other, not even to its preferred manager or by
 *    planner_balance(). Otherwise the rules above apply, and among members of one class a capable one comes first.
 *  - A member whose server shuts down gets no nodes. When it is gone, its nodes wait for `delay` only.
 *  - A node without candidates is not moved. If all its candidates are gone, and its manager too,
 *    it is orphaned until a candidate is active again.
 *  - Hold-down: after nodes were moved away from a member because it was gone, it is chosen only if
 *    no other candidate is available, for the time of `hold_down`. If it comes back and goes again
 *    in that time, the nodes that it manages by then stay with it. So a member that comes and goes
 *    causes one move of its nodes in that time. Nodes that were left over from the first time are
 *    moved: while a member stays away (gone_since is not after moved_at) nothing holds its nodes.
 *    An administrator's drain ignores the hold-down, even if the member is gone as well, and so
 *    does planner_balance().
 *  - If the member that plans has just started and has never seen another member, that member
 *    counts as gone only after `start_delay`: when all servers were switched off, the first one
 *    that is up again must not get all nodes. This does not hold if nodes were moved away from the
 *    member within that time: then this planner completes what another leader has begun.
 *  - The same wait holds for a member that has not shown itself since etcd, or the way to it, came
 *    back from an outage (`awaited_since`), unless nodes were moved away since it went.
 *  - A member that went while the planning member could not renew its own lease keeps its nodes until
 *    `register_by`, with the same exception. This covers short outages, and any `start_delay`.
 *  - A manager whose name is no member's is gone. A node whose manager is "" has none: it is not
 *    moved. A member claims it, or an administrator has it assigned (planner_assign()).
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_PLANNER_H
#define CORE_PLANNER_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/macros.h"
#include "base/usec.h"
#include "core/outage.h"

struct planner;

/* A member is named by its index in planner_config.members. */
#define PLANNER_NOBODY UINT32_MAX /* no member */

struct planner_member {
	const char *name;
	bool active;
	bool draining;
	bool shut_down; /* its server is, or is about to be; not before an outage of etcd */
	enum outage_level outage; /* if active */
	bool no_program;	  /* it has said that it has none for hardware */
	bool failing; /* its consoles or remote commands are: it keeps its nodes, and gets only those that nobody else can take */
	usec_t gone_since; /* if not active; 0: always */
	usec_t moved_at;   /* when nodes were last moved away because it was gone; 0: never */
	/* The caller started when this member was gone already. gone_since is then when the caller
	 * first missed it; it is assumed to have gone before moved_at. */
	bool never_seen;
	usec_t awaited_since; /* see roster_awaited_since() */
	usec_t register_by;   /* see struct roster_member */
	size_t nodes;	      /* how many it manages */
};

/* What is known about the members and one network of BMCs. A member that is in no set counts as working. */
struct planner_reach {
	struct bitset reaching; /* it answers them */
	struct bitset unprobed; /* it answers others, and these have just started */
	struct bitset doubted;	/* these work, but may be about to be cut off */
	struct bitset cut_off;	/* it answers others, but not these */
	struct bitset
		overdue; /* those that have been cut off for so long that they lose the nodes */
};

void planner_reach_done(struct planner_reach *reach);

/* What makes some members unfit for a node. It is copied; what it points to must live as long as the candidates. */
struct planner_limits {
	const struct bitset
		*capable; /* members that can drive the node, candidates or not; NULL: all */
	const struct planner_reach *reach; /* of its BMC; NULL: nothing is known */
};

/* A leader must not use a shorter `delay`. A lease can end although its owner lives: somebody
 * revokes it by hand, or a leader of etcd that was stopped for longer goes on (etcd's issue 15247).
 * The owner is active again within some tens of milliseconds, unless etcd is slow. */
#define PLANNER_DELAY_MIN (200 * USEC_PER_MSEC)

struct planner_config {
	/* In natural order, then names of managers that are no members. Copied, but not the
	 * names. */
	const struct planner_member *members;
	uint32_t n;
	usec_t delay, hold_down, start_delay;
	usec_t now;
};

enum planner_verdict {
	PLANNER_STAYS, /* the manager is available */
	/* The manager is available, but if it went, the node would be without a manager: */
	PLANNER_NO_OTHER,      /* no other candidate is active, not even a drained one */
	PLANNER_NO_CANDIDATES, /* it has no candidates */
	PLANNER_MOVES,
	PLANNER_WAITS,	  /* for the delay or a hold-down: see planner_wakeup() */
	PLANNER_ORPHANED, /* the manager is gone, the delay has passed, and no candidate is active */
	PLANNER_FIXED, /* the manager is gone, drained or failed, and the node has no candidates */
	PLANNER_KEPT,  /* the manager is active and drained, and no other candidate is available */
	PLANNER_STRANDED, /* the manager's program has failed, and that of no other candidate works */
	PLANNER_UNREACHED, /* the manager is overdue, and no working candidate reaches the BMC */
	PLANNER_UNMANAGED, /* the node has no manager */
};
#define PLANNER_VERDICTS (PLANNER_UNMANAGED + 1)
/* "stays", "moves", … */
const char *planner_verdict_name(enum planner_verdict verdict);

enum planner_cause {
	PLANNER_GONE,
	PLANNER_DRAINED,
	PLANNER_OUTAGE,
	PLANNER_CUT_OFF,
	PLANNER_BALANCED
};
/* "failover", "drain", "outage", "unreachable BMCs" or "rebalance". */
const char *planner_cause_name(enum planner_cause cause);

struct planner_move {
	uint32_t node; /* the number given to planner_add() */
	uint32_t from, to;
	enum planner_cause cause;
	bool preferred; /* `to` was chosen as the node's preferred manager */
	bool incapable; /* `to` is not among the node's capable members */
	bool cut_off;	/* `to` does not reach the node's BMC */
	/* How many nodes both members had just before this move. */
	size_t from_nodes, to_nodes;
};

/* All its nodes go to other candidates, if there are any that suit them better. */
bool planner_member_loses_nodes(const struct planner_member *m);

struct planner *planner_new(const struct planner_config *config);
void planner_free(struct planner *p); /* p may be NULL */
DEFINE_CLEANUP(struct planner *, planner_free)

/* Decides about a node. manager and preferred may be PLANNER_NOBODY. candidates has indexes of members; others are
 * ignored. It must live until the last call of planner_balance(). NULL: the node has no candidates.
 * An empty set is something else: a node whose candidates have all been deleted is orphaned, and
 * waits until one of them joins again. The time it takes grows with the number of candidates.
 * limits may be NULL, here and below. */
enum planner_verdict planner_add(struct planner *p, uint32_t number, uint32_t manager,
	const struct bitset *candidates, const struct planner_limits *limits, uint32_t preferred);

/* In place of planner_add(): chooses a manager for a node that has none, as a failover would. The move is from
 * PLANNER_NOBODY, and has the cause PLANNER_BALANCED. PLANNER_MOVES; PLANNER_ORPHANED: no candidate is active;
 * PLANNER_UNMANAGED: candidates is NULL. */
enum planner_verdict planner_assign(struct planner *p, uint32_t number,
	const struct bitset *candidates, const struct planner_limits *limits, uint32_t preferred);

/* Whether a preference for this member takes effect: it is available, and among the candidates. */
bool planner_is_eligible(const struct planner *p, const struct bitset *candidates,
	const struct planner_limits *limits, uint32_t member);

/* Rebalances the nodes that were added and whose manager is available. Those with an eligible
 * preferred manager go there, or stay there. Then the others are evened out: one node moves from the
 * fullest member to the emptiest available member that its candidates permit, and again, until no
 * move leads to a member with at least two nodes less, or max moves are planned. No node moves
 * twice in a plan; one that could go on from where it was moved to does so in the next plan, so
 * make plans until one has no moves.
 *
 * Call it until it returns true: each call does a slice of the work, a millisecond or so, and the
 * moves are complete only then. max counts on the first call. */
bool planner_balance(struct planner *p, size_t max);

/* How many members can manage a node: its manager and its candidates, which may be NULL. Counts up to max. */
unsigned planner_holders(const struct planner *p, uint32_t manager, const struct bitset *candidates,
	const struct planner_limits *limits, unsigned max);

/* The moves in the order of the decisions; valid as long as the planner. Returns how many there
 * are. */
size_t planner_moves(const struct planner *p, const struct planner_move **ret);
/* How many nodes with this verdict were added, for one manager (or PLANNER_NOBODY), or for all if
 * manager is planner_config.n. */
size_t planner_count(const struct planner *p, uint32_t manager, enum planner_verdict verdict);
/* How many nodes a member has when all moves are made. */
size_t planner_load(const struct planner *p, uint32_t member);
const struct planner_member *planner_member(const struct planner *p, uint32_t member);
/* When the first of the nodes with PLANNER_WAITS is due to move; USEC_NEVER: there is none. */
usec_t planner_wakeup(const struct planner *p);
/* When the last of them is due; 0: there is none. */
usec_t planner_all_due(const struct planner *p);

#endif
