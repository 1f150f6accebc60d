/*
 * Decides about one node at a time, with the loads after the moves so far. Nothing can fail. A
 * manager whose index is no member's is the caller's mistake and aborts the program.
 */
#include "config.h"
#include "core/planner.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"

struct planner_node {
	uint32_t node, manager;
	uint32_t preferred; /* eligible, or PLANNER_NOBODY */
	const struct bitset *candidates;
	struct planner_limits limits;
	/* A manager that is active gives a node up only to a member that has what it lacks. */
	bool needs_program, needs_reach;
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

	struct planner_node *staying; /* they have candidates, and their manager is available */
	size_t n_staying;
	struct planner_displaced *displaced;
	size_t n_displaced;

	struct planner_move *moves;
	size_t n_moves;
	struct balance *balance; /* NULL until planner_balance() */
};

/* ---- how well a member suits a node ---- */

/* From worst to best. Each rule of this file that asks whether a member works compares these. */
enum fitness {
	FIT_NONE, /* it can't have the node */
	FIT_CUT_OFF,
	FIT_OUT_OF_SERVICE,
	FIT_DRAINED,
	FIT_FAILING,
	FIT_DOUBTED,
	FIT_HELD_DOWN,
	FIT_BEST,

	FIT_WORKS = FIT_DRAINED,     /* from here on it can drive the node, */
	FIT_AVAILABLE = FIT_FAILING, /* may get it by a drain, */
	FIT_WELCOME = FIT_HELD_DOWN, /* and by a rebalance or a preference */
};

static usec_t planner_held_until(const struct planner *p, const struct planner_member *m)
{
	return m->moved_at ? usec_add(m->moved_at, p->config.hold_down) : 0;
}

/* No node suits the member better than this. */
static enum fitness member_fitness(const struct planner *p, uint32_t member)
{
	const struct planner_member *m = &p->members[member];

	if (!m->active || m->shut_down)
		return FIT_NONE;
	if (m->outage != OUTAGE_NONE)
		return FIT_OUT_OF_SERVICE;
	if (m->draining)
		return FIT_DRAINED;
	if (m->failing)
		return FIT_FAILING;
	return planner_held_until(p, m) > p->config.now ? FIT_HELD_DOWN : FIT_BEST;
}

/* member may be any number, such as PLANNER_NOBODY. */
static enum fitness fitness(
	const struct planner *p, const struct planner_node *node, uint32_t member)
{
	const struct planner_reach *reach = node->limits.reach;
	enum fitness fit;

	if (member >= p->n || (node->needs_program && p->members[member].no_program))
		return FIT_NONE;
	fit = member_fitness(p, member);
	if (!reach)
		return fit;
	if (node->needs_reach && !bitset_has(&reach->reaching, member))
		return FIT_NONE;
	if (bitset_has(&reach->cut_off, member))
		return MIN(fit, FIT_CUT_OFF);
	if (bitset_has(&reach->unprobed, member))
		return MIN(fit, FIT_OUT_OF_SERVICE);
	if (bitset_has(&reach->doubted, member))
		return MIN(fit, FIT_DOUBTED);
	return fit;
}

void planner_reach_done(struct planner_reach *reach)
{
	bitset_done(&reach->reaching);
	bitset_done(&reach->unprobed);
	bitset_done(&reach->doubted);
	bitset_done(&reach->cut_off);
	bitset_done(&reach->overdue);
}

static bool is_capable(const struct bitset *capable, uint32_t member)
{
	return !capable || bitset_has(capable, member);
}

static struct planner_node planner_node_of(const struct planner *p, const struct bitset *candidates,
	const struct planner_limits *limits, uint32_t preferred)
{
	struct planner_node node = {.preferred = PLANNER_NOBODY, .candidates = candidates};

	if (limits)
		node.limits = *limits;
	if (candidates && fitness(p, &node, preferred) >= FIT_AVAILABLE &&
		bitset_has(candidates, preferred))
		node.preferred = preferred;
	return node;
}

bool planner_is_eligible(const struct planner *p, const struct bitset *candidates,
	const struct planner_limits *limits, uint32_t member)
{
	return planner_node_of(p, candidates, limits, member).preferred != PLANNER_NOBODY;
}

/* ---- names ---- */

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
	[PLANNER_UNREACHED] = "unreached",
	[PLANNER_UNMANAGED] = "unmanaged",
};

static const char *const causes[] = {
	[PLANNER_GONE] = "failover",
	[PLANNER_DRAINED] = "drain",
	[PLANNER_OUTAGE] = "outage",
	[PLANNER_CUT_OFF] = "unreachable BMCs",
	[PLANNER_BALANCED] = "rebalance",
};

const char *planner_verdict_name(enum planner_verdict verdict)
{
	return verdicts[verdict];
}

const char *planner_cause_name(enum planner_cause cause)
{
	return causes[cause];
}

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
		b->stuck[i] = member_fitness(p, i) < FIT_AVAILABLE;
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
		const struct planner_node *staying = &p->staying[*node];

		if (b->work <= 0)
			return NONE;
		if (!b->moved[*node] && bitset_has(staying->candidates, to) &&
			is_capable(staying->limits.capable, to) &&
			fitness(p, staying, to) >= FIT_WELCOME)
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

		if (member_fitness(p, i) < FIT_WELCOME || !evens_out(p, from, i) ||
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
		if (member_fitness(p, i) >= FIT_AVAILABLE && evens_out(p, i, from) &&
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

/* ---- members ---- */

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

/* Among the capable candidates: the preferred member if it is welcome. Otherwise the fittest one; among equals the one
 * with the fewest nodes. PLANNER_NOBODY: none of them can have the node. */
static uint32_t planner_best(
	const struct planner *p, const struct planner_node *node, const struct bitset *capable)
{
	enum fitness best_fit = FIT_NONE;
	uint32_t best = PLANNER_NOBODY, m;

	if (fitness(p, node, node->preferred) >= FIT_WELCOME &&
		is_capable(capable, node->preferred))
		return node->preferred;
	bitset_foreach (m, node->candidates) {
		const enum fitness fit = fitness(p, node, m);

		if (fit == FIT_NONE || !is_capable(capable, m))
			continue;
		if (fit > best_fit || (fit == best_fit && p->load[m] < p->load[best])) {
			best = m;
			best_fit = fit;
		}
	}
	return best;
}

/* The best capable candidate, unless that one is not available and another candidate is fitter. */
static uint32_t planner_choose(const struct planner *p, const struct planner_node *node)
{
	const uint32_t best = planner_best(p, node, node->limits.capable);
	uint32_t any;

	if (!node->limits.capable || fitness(p, node, best) >= FIT_AVAILABLE)
		return best;
	any = planner_best(p, node, NULL);
	return fitness(p, node, any) > fitness(p, node, best) ? any : best;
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

static enum planner_verdict planner_move_at(struct planner *p, usec_t due)
{
	if (due <= p->config.now)
		return PLANNER_MOVES;
	p->wakeup = usec_min(p->wakeup, due);
	p->all_due = usec_max(p->all_due, due);
	return PLANNER_WAITS;
}

/* Judges by the state of the manager as a whole. For PLANNER_MOVES, sets `to` and `cause` of the move. */
static enum planner_verdict planner_judge(
	struct planner *p, struct planner_node node, struct planner_move *move)
{
	const struct planner_member *m = &p->members[node.manager];
	const bool failed = m->active && m->outage == OUTAGE_FAILED;
	enum fitness fit;

	if (!planner_member_loses_nodes(m))
		return planner_judge_staying(p, node.manager, node.candidates);
	if (!node.candidates)
		return PLANNER_FIXED;
	node.needs_program = failed;
	move->to = planner_choose(p, &node);
	fit = fitness(p, &node, move->to);
	if (m->draining && fit >= FIT_AVAILABLE) {
		move->cause = PLANNER_DRAINED;
		return PLANNER_MOVES;
	}
	if (failed) {
		move->cause = PLANNER_OUTAGE;
		return fit >= FIT_WORKS ? PLANNER_MOVES : PLANNER_STRANDED;
	}
	if (m->active)
		return PLANNER_KEPT;
	if (fit == FIT_NONE && (m->draining || planner_due_at(p, m, false) <= p->config.now))
		return PLANNER_ORPHANED;
	move->cause = PLANNER_GONE;
	return planner_move_at(p, planner_due_at(p, m, true));
}

/* The same for a node that would stay with an active manager, which is overdue. */
static enum planner_verdict planner_judge_cut_off(
	struct planner *p, struct planner_node node, struct planner_move *move)
{
	if (!node.candidates)
		return PLANNER_UNREACHED;
	node.needs_program = node.needs_reach = true;
	if (fitness(p, &node, node.preferred) < FIT_BEST)
		node.preferred = PLANNER_NOBODY;
	move->to = planner_choose(p, &node);
	move->cause = PLANNER_CUT_OFF;
	if (fitness(p, &node, move->to) < FIT_WORKS)
		return PLANNER_UNREACHED;
	return planner_move_at(p, planner_held_until(p, &p->members[move->to]));
}

/* Remembers a node for planner_balance(), unless it is with its preferred manager. */
static void planner_keep(struct planner *p, struct planner_node node)
{
	const struct bitset *capable = node.limits.capable;

	if (capable && fitness(p, &node, planner_best(p, &node, capable)) < FIT_AVAILABLE)
		node.limits.capable = NULL;
	if (node.preferred == PLANNER_NOBODY || !is_capable(node.limits.capable, node.preferred)) {
		p->staying = xgrow(p->staying, p->n_staying, sizeof(*p->staying));
		p->staying[p->n_staying++] = node;
	} else if (node.preferred != node.manager &&
		   fitness(p, &node, node.preferred) >= FIT_WELCOME) {
		p->displaced = xgrow(p->displaced, p->n_displaced, sizeof(*p->displaced));
		p->displaced[p->n_displaced++] =
			(struct planner_displaced){node.node, node.manager, node.preferred};
	}
}

/* Completes a move that has its `to` and `cause`, and counts it. */
static void planner_give(
	struct planner *p, const struct planner_node *node, struct planner_move move)
{
	move.node = node->node;
	move.from = node->manager;
	move.preferred = move.to == node->preferred;
	move.incapable = !is_capable(node->limits.capable, move.to);
	move.cut_off = fitness(p, node, move.to) == FIT_CUT_OFF;
	move.to_nodes = p->load[move.to]++;
	if (move.from != PLANNER_NOBODY && p->load[move.from] > 0)
		move.from_nodes = p->load[move.from]--;
	planner_append(p, &move);
}

enum planner_verdict planner_add(struct planner *p, uint32_t number, uint32_t manager,
	const struct bitset *candidates, const struct planner_limits *limits, uint32_t preferred)
{
	struct planner_node node = planner_node_of(p, candidates, limits, preferred);
	const struct planner_reach *reach = node.limits.reach;
	struct planner_move move = {};
	enum planner_verdict verdict;

	assert(!p->balance);
	if (manager == PLANNER_NOBODY) {
		p->counts[p->n][PLANNER_UNMANAGED]++;
		return PLANNER_UNMANAGED;
	}
	assert(manager < p->n);
	node.node = number;
	node.manager = manager;
	verdict = planner_judge(p, node, &move);
	if (verdict != PLANNER_MOVES && p->members[manager].active && reach &&
		bitset_has(&reach->overdue, manager)) {
		const enum planner_verdict cut_off = planner_judge_cut_off(p, node, &move);

		/* A drain or an outage that can't move the node keeps its own verdict. */
		if (cut_off != PLANNER_UNREACHED ||
			!planner_member_loses_nodes(&p->members[manager]))
			verdict = cut_off;
	}
	p->counts[manager][verdict]++;
	if (verdict == PLANNER_MOVES)
		planner_give(p, &node, move);
	else if (candidates && fitness(p, &node, manager) >= FIT_AVAILABLE)
		planner_keep(p, node);
	return verdict;
}

enum planner_verdict planner_assign(struct planner *p, uint32_t number,
	const struct bitset *candidates, const struct planner_limits *limits, uint32_t preferred)
{
	struct planner_node node = planner_node_of(p, candidates, limits, preferred);
	struct planner_move move = {.to = PLANNER_NOBODY, .cause = PLANNER_BALANCED};
	enum planner_verdict verdict = candidates ? PLANNER_ORPHANED : PLANNER_UNMANAGED;

	node.node = number;
	node.manager = PLANNER_NOBODY;
	if (candidates)
		move.to = planner_choose(p, &node);
	if (move.to != PLANNER_NOBODY) {
		verdict = PLANNER_MOVES;
		planner_give(p, &node, move);
	}
	p->counts[p->n][verdict]++;
	return verdict;
}

/* ---- reading ---- */

unsigned planner_holders(const struct planner *p, uint32_t manager, const struct bitset *candidates,
	const struct planner_limits *limits, unsigned max)
{
	const struct planner_member *own = planner_member(p, manager);
	struct planner_node node = planner_node_of(p, candidates, limits, PLANNER_NOBODY);
	unsigned n = fitness(p, &node, manager) >= FIT_WORKS;
	uint32_t m;

	if (!candidates)
		return n;
	node.needs_program = own->active && own->outage != OUTAGE_NONE;
	bitset_foreach (m, candidates) {
		if (n >= max)
			break;
		n += m != manager && fitness(p, &node, m) >= FIT_WORKS;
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
