/*
 * Evening out how many nodes the members manage: one node moves from the fullest member to the
 * emptiest member that the node's candidates permit, and this is repeated as long as such a move
 * makes two members more even.
 *
 * A plan ends because no node moves twice in it. The plans that follow each other end, too: a node
 * moves only to a member that has at least two nodes less, which lowers the sum of the squared
 * loads.
 *
 * The search for a node that may go from one member to another goes on where the last search for
 * these two has stopped. It may do so because a member's list of nodes never gets new ones: nodes
 * that the search has passed stay unfit.
 *
 * An exact solution (a minimum-cost flow) is hardly ever better, and needs as many moves.
 */
#include "config.h"

#include "core/planner_private.h"

#include <string.h>

#include "base/mem.h"

#define SLICE 200000 /* steps of work, some nanoseconds each */
#define NONE  UINT32_MAX

struct balance {
	size_t max;	/* how many more moves are allowed */
	int64_t work;	/* steps left in this slice */
	size_t to_list; /* nodes that are not yet in the list of their manager */
	uint32_t *next; /* by node: the next node of its manager, or NONE */
	bool *moved;	/* by node */

	uint32_t n;	/* members that may take part are among the first n */
	uint32_t *head; /* by member: its first node, or NONE */
	uint32_t *fit;	/* by both members: the first node that may go from one to the other */
	bool *stuck;	/* by member: it is not available, or has no node to give */
};

/* Managers that are no members come last in planner.members, and there may be any number of them.
 * The arrays of members times members must not grow with that number. */
static uint32_t count_members(const struct planner *p)
{
	uint32_t n = 0;

	for (size_t i = 0; i < p->n_staying; i++) {
		n = MAX(n, p->staying[i].manager + 1);
		n = MAX(n, (uint32_t)MIN(p->staying[i].candidates->n * 64, (size_t)p->n));
	}
	return n;
}

static struct balance *balance_new(const struct planner *p, size_t max)
{
	struct balance *b = xcalloc(1, sizeof(*b));

	b->max = max;
	b->to_list = p->n_staying;
	b->next = xcalloc(p->n_staying + 1, sizeof(*b->next));
	b->moved = xcalloc(p->n_staying + 1, sizeof(*b->moved));
	b->n = count_members(p);
	b->head = xcalloc((size_t)b->n + 1, sizeof(*b->head));
	b->fit = xcalloc((size_t)b->n * b->n + 1, sizeof(*b->fit));
	b->stuck = xcalloc((size_t)b->n + 1, sizeof(*b->stuck));
	memset(b->head, 0xff, b->n * sizeof(*b->head));
	memset(b->fit, 0xff, (size_t)b->n * b->n * sizeof(*b->fit));
	for (uint32_t i = 0; i < b->n; i++)
		b->stuck[i] = !planner_is_available(p, i);
	return b;
}

void balance_free(struct balance *b)
{
	if (!b)
		return;
	free(b->next);
	free(b->moved);
	free(b->head);
	free(b->fit);
	free(b->stuck);
	free(b);
}

/* Puts each node in front of its manager's others, the last one first, so that they keep their
 * order. */
static void balance_list(struct planner *p)
{
	struct balance *b = p->balance;

	for (; b->to_list && b->work > 0; b->work--) {
		uint32_t node = (uint32_t)--b->to_list;
		uint32_t manager = p->staying[node].manager;

		b->next[node] = b->head[manager];
		b->head[manager] = node;
	}
	for (uint32_t i = 0; !b->to_list && i < b->n * b->n; i++)
		b->fit[i] = b->head[i / b->n];
}

/* The first node that may go from one member to the other; NONE: there is none, or the slice is
 * over. */
static uint32_t balance_find(struct planner *p, uint32_t from, uint32_t to)
{
	struct balance *b = p->balance;
	uint32_t *node = &b->fit[(size_t)from * b->n + to];

	for (; *node != NONE; *node = b->next[*node], b->work--) {
		if (b->work <= 0)
			return NONE;
		if (!b->moved[*node] && bitset_has(p->staying[*node].candidates, to))
			return *node;
	}
	return NONE;
}

static bool evens_out(const struct planner *p, uint32_t from, uint32_t to)
{
	return p->load[from] >= p->load[to] + 2;
}

static uint32_t balance_fullest(const struct planner *p)
{
	const struct balance *b = p->balance;
	uint32_t best = NONE;

	for (uint32_t i = 0; i < b->n; i++)
		if (!b->stuck[i] && (best == NONE || p->load[i] > p->load[best]))
			best = i;
	return best;
}

/* Returns the emptiest member that may take a node of this one, and that node; NONE: there is
 * none. */
static uint32_t balance_emptiest(struct planner *p, uint32_t from, uint32_t *ret_node)
{
	uint32_t best = NONE;

	for (uint32_t i = 0; i < p->balance->n; i++) {
		uint32_t node;

		if (!planner_is_available(p, i) || !evens_out(p, from, i) ||
			(best != NONE && p->load[i] >= p->load[best]))
			continue;
		node = balance_find(p, from, i);
		if (node == NONE)
			continue;
		best = i;
		*ret_node = node;
	}
	return best;
}

static void balance_move(struct planner *p, uint32_t node, uint32_t from, uint32_t to)
{
	struct balance *b = p->balance;

	planner_append(p, &(struct planner_move){
				  .node = p->staying[node].node,
				  .from = from,
				  .to = to,
				  .cause = PLANNER_BALANCED,
				  .from_nodes = p->load[from]--,
				  .to_nodes = p->load[to]++,
			  });
	b->moved[node] = true;
	b->max--;
	/* `to` may have a node to give now, and others may have one for `from` */
	b->stuck[to] = false;
	for (uint32_t i = 0; i < b->n; i++)
		if (planner_is_available(p, i) && evens_out(p, i, from) &&
			b->fit[(size_t)i * b->n + from] != NONE)
			b->stuck[i] = false;
}

bool planner_balance(struct planner *p, size_t max)
{
	struct balance *b = p->balance;

	if (!b)
		b = p->balance = balance_new(p, max);
	b->work = SLICE;
	if (b->to_list)
		balance_list(p);
	while (b->work > 0) {
		uint32_t from = b->max ? balance_fullest(p) : NONE;
		uint32_t to, node = NONE;

		if (from == NONE)
			return true;
		to = balance_emptiest(p, from, &node);
		if (b->work <= 0)
			break; /* the search may be incomplete: the next slice goes on with it */
		if (to == NONE)
			b->stuck[from] = true;
		else
			balance_move(p, node, from, to);
		b->work -= b->n;
	}
	return false;
}
