/*
 * Shared by planner.c, which decides about single nodes, and balance.c, which evens out.
 */
#ifndef CORE_PLANNER_PRIVATE_H
#define CORE_PLANNER_PRIVATE_H

#include "core/planner.h"

struct balance;

/* A node that may take part in evening out: it has candidates, and its manager is available. */
struct planner_node {
	uint32_t node, manager;
	const struct bitset *candidates;
};

struct planner {
	struct planner_config config; /* without its members */
	struct planner_member *members;
	uint32_t n;
	size_t *load;			    /* nodes by member, after the moves so far */
	size_t (*counts)[PLANNER_VERDICTS]; /* nodes by member (n: without manager) and verdict */
	usec_t wakeup, all_due;

	struct planner_node *staying;
	size_t n_staying, staying_room;

	struct planner_move *moves;
	size_t n_moves, moves_room;
	struct balance *balance; /* NULL until planner_balance() */
};

static inline bool planner_is_available(const struct planner *p, uint32_t member)
{
	return p->members[member].active && !p->members[member].draining &&
	       p->members[member].outage == OUTAGE_NONE && !p->members[member].shut_down;
}

void planner_append(struct planner *p, const struct planner_move *move);
void balance_free(struct balance *b);

#endif
