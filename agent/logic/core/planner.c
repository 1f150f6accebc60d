/*
 * Decides about one node at a time, with the loads after the moves so far. Nothing can fail. A
 * manager whose index is no member's is the caller's mistake and aborts the program.
 */
#include "config.h"

#include "core/planner.h"

#include <assert.h>

#include "base/mem.h"
#include "core/planner_private.h"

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
	return planner_held_until(p, m) > p->config.now ? 3 : 4;
}

/* The candidate of the highest rank; among equals the one with the fewest nodes. PLANNER_NOBODY: no
 * candidate is active. */
static uint32_t planner_choose(
	const struct planner *p, const struct bitset *candidates, bool needs_program)
{
	uint32_t best = PLANNER_NOBODY, m;
	int best_rank = 0;

	bitset_foreach(m, candidates)
	{
		int rank = m < p->n && !(needs_program && p->members[m].no_program)
				   ? planner_rank(p, &p->members[m])
				   : 0;

		if (rank > best_rank || (rank && rank == best_rank && p->load[m] < p->load[best])) {
			best = m;
			best_rank = rank;
		}
	}
	return best;
}

void planner_append(struct planner *p, const struct planner_move *move)
{
	if (p->n_moves == p->moves_room) {
		p->moves_room = MAX(p->moves_room * 2, (size_t)64);
		p->moves = xrealloc(p->moves, p->moves_room, sizeof(*p->moves));
	}
	p->moves[p->n_moves++] = *move;
}

/* The verdict on a node whose manager keeps its nodes. */
static enum planner_verdict planner_judge_staying(
	const struct planner *p, uint32_t manager, const struct bitset *candidates)
{
	uint32_t m;

	if (!candidates)
		return PLANNER_NO_CANDIDATES;
	bitset_foreach(m, candidates)
	{
		if (m < p->n && m != manager && p->members[m].active)
			return PLANNER_STAYS;
	}
	return PLANNER_NO_OTHER;
}

static void planner_keep_staying(
	struct planner *p, uint32_t node, uint32_t manager, const struct bitset *candidates)
{
	if (p->n_staying == p->staying_room) {
		p->staying_room = MAX(p->staying_room * 2, (size_t)64);
		p->staying = xrealloc(p->staying, p->staying_room, sizeof(*p->staying));
	}
	p->staying[p->n_staying++] = (struct planner_node){node, manager, candidates};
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
	if (held_down && !m->never_seen && m->gone_since > m->moved_at)
		due = usec_max(due, planner_held_until(p, m));
	return due;
}

static enum planner_verdict planner_judge(
	struct planner *p, uint32_t manager, const struct bitset *candidates, uint32_t *to)
{
	const struct planner_member *m = &p->members[manager];
	const bool failed = m->active && m->outage == OUTAGE_FAILED;
	bool resort; /* no candidate is available, though one may be active */
	usec_t due = 0;

	if (!planner_member_loses_nodes(m))
		return planner_judge_staying(p, manager, candidates);
	if (!candidates)
		return PLANNER_FIXED;
	*to = planner_choose(p, candidates, failed);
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

enum planner_verdict planner_add(
	struct planner *p, uint32_t node, uint32_t manager, const struct bitset *candidates)
{
	enum planner_verdict verdict;
	uint32_t to = PLANNER_NOBODY;

	assert(!p->balance);
	if (manager == PLANNER_NOBODY) {
		p->counts[p->n][PLANNER_UNMANAGED]++;
		return PLANNER_UNMANAGED;
	}
	assert(manager < p->n);
	verdict = planner_judge(p, manager, candidates, &to);
	p->counts[manager][verdict]++;
	if (candidates && planner_is_available(p, manager))
		planner_keep_staying(p, node, manager, candidates);
	if (verdict != PLANNER_MOVES)
		return verdict;
	planner_append(p, &(struct planner_move){
				  .node = node,
				  .from = manager,
				  .to = to,
				  .cause = planner_cause_of(p, manager, to),
				  .from_nodes = p->load[manager],
				  .to_nodes = p->load[to],
			  });
	p->load[manager] -= p->load[manager] > 0;
	p->load[to]++;
	return verdict;
}

enum planner_verdict planner_assign(
	struct planner *p, uint32_t node, const struct bitset *candidates)
{
	uint32_t to = candidates ? planner_choose(p, candidates, false) : PLANNER_NOBODY;
	enum planner_verdict verdict = candidates ? PLANNER_ORPHANED : PLANNER_UNMANAGED;

	if (to != PLANNER_NOBODY) {
		verdict = PLANNER_MOVES;
		planner_append(p, &(struct planner_move){
					  .node = node,
					  .from = PLANNER_NOBODY,
					  .to = to,
					  .cause = PLANNER_BALANCED,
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
	bitset_foreach(m, candidates)
	{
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
