/*
 * Decides about one node at a time, with the loads after the moves so far. Nothing can fail. A
 * manager whose index is no member's is the caller's mistake and aborts the program.
 */
#include "config.h"
#include "core/planner.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"

/* A node that may take part in evening out: it has candidates, and its manager is available. */
struct planner_node {
	uint32_t node, manager;
	const struct bitset *candidates;
	const struct bitset *capable; /* it goes only to these; NULL: to any candidate */
};

/* A node whose manager is available, but that prefers another eligible member. */
struct planner_displaced {
	uint32_t node, manager, preferred;
};

struct planner {
	struct planner_config config; /* without its members */
	struct planner_member *members;
	uint32_t n;
	size_t *load;			    /* nodes by member, after the moves so far */
	size_t (*counts)[PLANNER_VERDICTS]; /* nodes by member (n: without manager) and verdict */
	usec_t wakeup, all_due;

	struct planner_node *staying;
	size_t n_staying;
	struct planner_displaced *displaced;
	size_t n_displaced;

	struct planner_move *moves;
	size_t n_moves;
	struct balance *balance; /* NULL until planner_balance() */
};

static inline bool planner_is_available(const struct planner *p, uint32_t member)
{
	return p->members[member].active && !p->members[member].draining &&
	       p->members[member].outage == OUTAGE_NONE && !p->members[member].shut_down;
}

static bool is_capable(const struct bitset *capable, uint32_t member)
{
	return !capable || bitset_has(capable, member);
}

bool planner_is_eligible(const struct planner *p, const struct bitset *candidates, uint32_t member)
{
	return member < p->n && candidates && bitset_has(candidates, member) &&
	       planner_is_available(p, member);
}

static const char *const verdicts[PLANNER_VERDICTS] = {
	[PLANNER_STAYS] = "stays",
	[PLANNER_NO_OTHER] = "no other candidate",
	[PLANNER_NO_CANDIDATES] = "no candidates",
	[PLANNER_MOVES] = "moves",
	[PLANNER_WAITS] = "waits",
	[PLANNER_ORPHANED] = "orphaned",
	[PLANNER_FIXED] = "fixed",
	[PLANNER_KEPT] = "kept",
	[PLANNER_STRANDED] = "stranded",
	[PLANNER_UNMANAGED] = "unmanaged",
};

static const char *const causes[] = {
	[PLANNER_GONE] = "failover",
	[PLANNER_DRAINED] = "drain",
	[PLANNER_OUTAGE] = "outage",
	[PLANNER_BALANCED] = "rebalance",
};

/* ---- balancing ---- */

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

#define SLICE	     200000 /* steps of work, some nanoseconds each */
#define RETURN_STEPS 10	    /* the work of one move to a preferred manager */
#define NONE	     UINT32_MAX

struct balance {
	size_t max;	 /* how many more moves are allowed */
	int64_t work;	 /* steps left in this slice */
	size_t returned; /* displaced nodes whose move is planned */
	size_t to_list;	 /* nodes that are not yet in the list of their manager */
	uint32_t *next;	 /* by node: the next node of its manager, or NONE */
	bool *moved;	 /* by node */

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

static void balance_free(struct balance *b)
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
		if (!b->moved[*node] && bitset_has(p->staying[*node].candidates, to) &&
			is_capable(p->staying[*node].capable, to))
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

		if (!planner_is_available(p, i) || p->members[i].failing ||
			!evens_out(p, from, i) || (best != NONE && p->load[i] >= p->load[best]))
			continue;
		node = balance_find(p, from, i);
		if (node == NONE)
			continue;
		best = i;
		*ret_node = node;
	}
	return best;
}

static void planner_append(struct planner *p, const struct planner_move *move)
{
	p->moves = xgrow(p->moves, p->n_moves, sizeof(*p->moves));
	p->moves[p->n_moves++] = *move;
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

/* Moves displaced nodes to their preferred managers, until the slice is over. */
static void balance_return(struct planner *p)
{
	struct balance *b = p->balance;

	while (b->returned < p->n_displaced && b->max && b->work > 0) {
		const struct planner_displaced *node = &p->displaced[b->returned++];

		planner_append(p, &(struct planner_move){
					  .node = node->node,
					  .from = node->manager,
					  .to = node->preferred,
					  .cause = PLANNER_BALANCED,
					  .preferred = true,
					  .from_nodes = p->load[node->manager]--,
					  .to_nodes = p->load[node->preferred]++,
				  });
		b->max--;
		b->work -= RETURN_STEPS;
	}
}

bool planner_balance(struct planner *p, size_t max)
{
	struct balance *b = p->balance;

	if (!b)
		b = p->balance = balance_new(p, max);
	b->work = SLICE;
	balance_return(p);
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

/* ---- single nodes ---- */

const char *planner_verdict_name(enum planner_verdict verdict)
{
	return verdicts[verdict];
}

const char *planner_cause_name(enum planner_cause cause)
{
	return causes[cause];
}

/* ---- members ---- */

static usec_t planner_held_until(const struct planner *p, const struct planner_member *m)
{
	return m->moved_at ? usec_add(m->moved_at, p->config.hold_down) : 0;
}

bool planner_member_loses_nodes(const struct planner_member *m)
{
	return !m->active || m->draining || m->outage == OUTAGE_FAILED;
}

struct planner *planner_new(const struct planner_config *config)
{
	struct planner *p = xcalloc(1, sizeof(*p));

	*p = (struct planner){.config = *config, .n = config->n, .wakeup = USEC_NEVER};
	p->members = xcalloc(p->n + 1, sizeof(*p->members));
	p->load = xcalloc(p->n + 1, sizeof(*p->load));
	p->counts = xcalloc((size_t)p->n + 1, sizeof(*p->counts));
	for (uint32_t i = 0; i < p->n; i++) {
		p->members[i] = config->members[i];
		p->load[i] = config->members[i].nodes;
	}
	return p;
}

void planner_free(struct planner *p)
{
	if (!p)
		return;
	balance_free(p->balance);
	free(p->members);
	free(p->load);
	free(p->counts);
	free(p->staying);
	free(p->displaced);
	free(p->moves);
	free(p);
}

const struct planner_member *planner_member(const struct planner *p, uint32_t member)
{
	assert(member < p->n);
	return &p->members[member];
}

size_t planner_load(const struct planner *p, uint32_t member)
{
	assert(member < p->n);
	return p->load[member];
}

/* ---- nodes ---- */

/* How well a member suits nodes that have to move; 0: it can't have them. */
static int planner_rank(const struct planner *p, const struct planner_member *m)
{
	if (!m->active || m->shut_down)
		return 0;
	if (m->outage != OUTAGE_NONE)
		return 1;
	if (m->draining)
		return 2;
	if (m->failing)
		return 3;
	return planner_held_until(p, m) > p->config.now ? 4 : 5;
}

/* Among the capable candidates: the preferred member, which is eligible or PLANNER_NOBODY. Otherwise the one of the
 * highest rank; among equals the one with the fewest nodes. PLANNER_NOBODY: none of them is active. */
static uint32_t planner_best(const struct planner *p, const struct bitset *candidates,
	const struct bitset *capable, uint32_t preferred, bool needs_program)
{
	uint32_t best = PLANNER_NOBODY, m;
	int best_rank = 0;

	if (preferred != PLANNER_NOBODY && is_capable(capable, preferred) &&
		!p->members[preferred].failing &&
		!(needs_program && p->members[preferred].no_program))
		return preferred;
	bitset_foreach (m, candidates) {
		int rank = m < p->n && !(needs_program && p->members[m].no_program)
				   ? planner_rank(p, &p->members[m])
				   : 0;

		if (!is_capable(capable, m))
			continue;
		if (rank > best_rank || (rank && rank == best_rank && p->load[m] < p->load[best])) {
			best = m;
			best_rank = rank;
		}
	}
	return best;
}

/* The best capable candidate, unless that one is not available and another candidate has a higher rank. */
static uint32_t planner_choose(const struct planner *p, const struct bitset *candidates,
	const struct bitset *capable, uint32_t preferred, bool needs_program)
{
	const uint32_t best = planner_best(p, candidates, capable, preferred, needs_program);
	uint32_t any;

	if (!capable || (best != PLANNER_NOBODY && planner_is_available(p, best)))
		return best;
	any = planner_best(p, candidates, NULL, preferred, needs_program);
	if (best == PLANNER_NOBODY ||
		planner_rank(p, &p->members[any]) > planner_rank(p, &p->members[best]))
		return any;
	return best;
}

/* The verdict on a node whose manager keeps its nodes. */
static enum planner_verdict planner_judge_staying(
	const struct planner *p, uint32_t manager, const struct bitset *candidates)
{
	uint32_t m;

	if (!candidates)
		return PLANNER_NO_CANDIDATES;
	bitset_foreach (m, candidates) {
		if (m < p->n && m != manager && p->members[m].active)
			return PLANNER_STAYS;
	}
	return PLANNER_NO_OTHER;
}

/* Since when the leader waits for m to start; 0: it does not. m is known to be gone if a leader has moved
 * nodes away since it went; for one that was never seen that means within start_delay. */
static usec_t planner_awaited_since(const struct planner *p, const struct planner_member *m)
{
	usec_t went = m->never_seen ? p->config.now - p->config.start_delay + 1 : m->gone_since;

	if (m->moved_at && m->moved_at >= went)
		return 0;
	return usec_max(m->awaited_since, m->never_seen ? m->gone_since : 0);
}

/* When the nodes of a manager that is gone may be moved. */
static usec_t planner_due_at(
	const struct planner *p, const struct planner_member *m, bool held_down)
{
	usec_t awaited = planner_awaited_since(p, m);
	usec_t due = m->gone_since ? usec_add(m->gone_since, p->config.delay) : 0;

	if (m->shut_down)
		return due;
	if (awaited)
		due = usec_max(due, usec_add(awaited, p->config.start_delay));
	if (m->gone_since > m->moved_at)
		due = usec_max(due, m->register_by);
	if (held_down && !m->never_seen && m->gone_since > m->moved_at)
		due = usec_max(due, planner_held_until(p, m));
	return due;
}

static enum planner_verdict planner_judge(struct planner *p, uint32_t manager,
	const struct bitset *candidates, const struct bitset *capable, uint32_t preferred,
	uint32_t *to)
{
	const struct planner_member *m = &p->members[manager];
	const bool failed = m->active && m->outage == OUTAGE_FAILED;
	bool resort; /* no candidate is available, though one may be active */
	usec_t due = 0;

	if (!planner_member_loses_nodes(m))
		return planner_judge_staying(p, manager, candidates);
	if (!candidates)
		return PLANNER_FIXED;
	*to = planner_choose(p, candidates, capable, preferred, failed);
	resort = *to == PLANNER_NOBODY || !planner_is_available(p, *to);
	if (failed)
		return *to != PLANNER_NOBODY && p->members[*to].outage == OUTAGE_NONE
			       ? PLANNER_MOVES
			       : PLANNER_STRANDED;
	if (resort && m->active)
		return PLANNER_KEPT;
	if (*to == PLANNER_NOBODY && (m->draining || planner_due_at(p, m, false) <= p->config.now))
		return PLANNER_ORPHANED;
	/* a drain does not wait, unless only other drained members are left */
	if (resort || !m->draining)
		due = planner_due_at(p, m, true);
	if (due <= p->config.now)
		return PLANNER_MOVES;
	p->wakeup = usec_min(p->wakeup, due);
	p->all_due = usec_max(p->all_due, due);
	return PLANNER_WAITS;
}

/* A node moves to a member that is not available only because its manager is gone or has failed,
 * even if the manager is drained, too. */
static enum planner_cause planner_cause_of(const struct planner *p, uint32_t from, uint32_t to)
{
	if (p->members[from].draining && planner_is_available(p, to))
		return PLANNER_DRAINED;
	return p->members[from].active ? PLANNER_OUTAGE : PLANNER_GONE;
}

/* Remembers a node for planner_balance(), unless it is with its preferred manager. */
static void planner_keep(struct planner *p, uint32_t node, uint32_t manager,
	const struct bitset *candidates, const struct bitset *capable, uint32_t preferred)
{
	if (capable) {
		const uint32_t best = planner_best(p, candidates, capable, PLANNER_NOBODY, false);

		if (best == PLANNER_NOBODY || !planner_is_available(p, best))
			capable = NULL;
	}
	if (preferred == PLANNER_NOBODY || !is_capable(capable, preferred)) {
		p->staying = xgrow(p->staying, p->n_staying, sizeof(*p->staying));
		p->staying[p->n_staying++] =
			(struct planner_node){node, manager, candidates, capable};
	} else if (preferred != manager && !p->members[preferred].failing) {
		p->displaced = xgrow(p->displaced, p->n_displaced, sizeof(*p->displaced));
		p->displaced[p->n_displaced++] =
			(struct planner_displaced){node, manager, preferred};
	}
}

enum planner_verdict planner_add(struct planner *p, uint32_t node, uint32_t manager,
	const struct bitset *candidates, const struct bitset *capable, uint32_t preferred)
{
	enum planner_verdict verdict;
	uint32_t to = PLANNER_NOBODY;

	assert(!p->balance);
	if (manager == PLANNER_NOBODY) {
		p->counts[p->n][PLANNER_UNMANAGED]++;
		return PLANNER_UNMANAGED;
	}
	assert(manager < p->n);
	if (!planner_is_eligible(p, candidates, preferred))
		preferred = PLANNER_NOBODY;
	verdict = planner_judge(p, manager, candidates, capable, preferred, &to);
	p->counts[manager][verdict]++;
	if (candidates && planner_is_available(p, manager))
		planner_keep(p, node, manager, candidates, capable, preferred);
	if (verdict != PLANNER_MOVES)
		return verdict;
	planner_append(p, &(struct planner_move){
				  .node = node,
				  .from = manager,
				  .to = to,
				  .cause = planner_cause_of(p, manager, to),
				  .preferred = to == preferred,
				  .incapable = !is_capable(capable, to),
				  .from_nodes = p->load[manager],
				  .to_nodes = p->load[to],
			  });
	p->load[manager] -= p->load[manager] > 0;
	p->load[to]++;
	return verdict;
}

enum planner_verdict planner_assign(struct planner *p, uint32_t node,
	const struct bitset *candidates, const struct bitset *capable, uint32_t preferred)
{
	uint32_t to = PLANNER_NOBODY;
	enum planner_verdict verdict = candidates ? PLANNER_ORPHANED : PLANNER_UNMANAGED;

	if (!planner_is_eligible(p, candidates, preferred))
		preferred = PLANNER_NOBODY;
	if (candidates)
		to = planner_choose(p, candidates, capable, preferred, false);
	if (to != PLANNER_NOBODY) {
		verdict = PLANNER_MOVES;
		planner_append(p, &(struct planner_move){
					  .node = node,
					  .from = PLANNER_NOBODY,
					  .to = to,
					  .cause = PLANNER_BALANCED,
					  .preferred = to == preferred,
					  .incapable = !is_capable(capable, to),
					  .to_nodes = p->load[to]++,
				  });
	}
	p->counts[p->n][verdict]++;
	return verdict;
}

/* ---- reading ---- */

static bool planner_can_manage(const struct planner_member *m)
{
	return m->active && !m->shut_down && m->outage == OUTAGE_NONE;
}

unsigned planner_holders(
	const struct planner *p, uint32_t manager, const struct bitset *candidates, unsigned max)
{
	const struct planner_member *own = planner_member(p, manager);
	const bool needs_program = own->active && own->outage != OUTAGE_NONE;
	unsigned n = planner_can_manage(own);
	uint32_t m;

	if (!candidates)
		return n;
	bitset_foreach (m, candidates) {
		if (n >= max || m >= p->n)
			break;
		n += m != manager && planner_can_manage(&p->members[m]) &&
		     !(needs_program && p->members[m].no_program);
	}
	return n;
}

size_t planner_moves(const struct planner *p, const struct planner_move **ret)
{
	*ret = p->moves;
	return p->n_moves;
}

size_t planner_count(const struct planner *p, uint32_t manager, enum planner_verdict verdict)
{
	size_t n = 0;

	if (manager != p->n)
		return p->counts[MIN(manager, p->n)][verdict];
	for (uint32_t i = 0; i <= p->n; i++)
		n += p->counts[i][verdict];
	return n;
}

usec_t planner_wakeup(const struct planner *p)
{
	return p->wakeup;
}

usec_t planner_all_due(const struct planner *p)
{
	return p->all_due;
}
