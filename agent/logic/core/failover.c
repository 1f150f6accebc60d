/*
 * The leader's work on managers: one plan and its moves at a time.
 *
 * A plan and all its batches together are one attempt (core/attempt.h). So no plan is made while a
 * batch is outstanding, and there is a pause after a plan of which no move succeeded. Moves that
 * were not sent are given up as soon as something changes on which they are based. Batches that
 * were sent are waited for in any state.
 *
 * A plan that is made only because nodes have changed does not change the state while it is made:
 * nodes change all the time.
 */
#include "config.h"
#include "core/failover.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/num.h"
#include "core/attempt.h"
#include "core/prng.h"

/* Plans that are made only because nodes have changed take at most a tenth of the time. */
#define NODES_SHARE 10

struct slot {
	bool busy;
	size_t first, n;
};

struct failover {
	struct sm sm;
	struct prng prng;
	struct failover_view view;

	/* pending from the beginning of a plan to the end of its last batch */
	struct attempt work;
	uint64_t last_id;
	bool planning;
	bool nodes_changed;
	usec_t nodes_due; /* when a plan may be made for that reason alone */
	usec_t wake_at;	  /* failover_plan.wakeup of the last plan */
	int64_t need;	  /* revision that the copy must reach before the next plan */
	bool lag_shown;	  /* sm.trouble tells that the copy has not reached it */

	struct planner_move *moves;
	size_t n, next; /* next: the first move that is neither sent nor given up */
	size_t applied; /* moves */
	size_t refused; /* batches of which nothing was applied */
	bool failed;	/* etcd refused a batch, or its outcome is unknown: pause */
	bool given_up;	/* moves that were not sent were given up */
	bool one_slot;
	struct slot slots[FAILOVER_SLOTS];
	int unsent; /* slot whose batch awaits failover_batch_sent(); -1: none */
	size_t batch;
};

/* ---- the states ---- */

static const struct sm_state states[] = {
	[FAILOVER_FOLLOWING] = {"following", "another member leads, or none does",
		{{"this member leads", FAILOVER_PLANNING},
			{"this member leads, and its cache is not current", FAILOVER_BLIND},
			{"this member leads, and moves are paused", FAILOVER_PAUSED}}},
	[FAILOVER_BLIND] = {"blind", "leads, but its cache is not current, so nothing is decided",
		{{"the cache is current", FAILOVER_PLANNING},
			{"the cache is current, and moves are paused", FAILOVER_PAUSED},
			{"this member is no longer the leader", FAILOVER_FOLLOWING}}},
	[FAILOVER_PAUSED] = {"paused", "leads; an administrator has stopped automatic moves",
		{{"moves are resumed", FAILOVER_PLANNING},
			{"this member is no longer the leader", FAILOVER_FOLLOWING},
			{"the cache is not current", FAILOVER_BLIND}}},
	[FAILOVER_WATCHING] = {"watching", "leads; there is no node to move",
		{{"members, orders or settings have changed", FAILOVER_PLANNING},
			{"nodes have changed, and some have to be moved", FAILOVER_MOVING},
			{"nodes have changed, and some have to be moved later", FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member is no longer the leader", FAILOVER_FOLLOWING}}},
	[FAILOVER_PLANNING] = {"planning", "leads; searches for nodes that have to be moved",
		{{"there are nodes to move", FAILOVER_MOVING},
			{"there are no nodes to move", FAILOVER_WATCHING},
			{"there are nodes to move later", FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member is no longer the leader", FAILOVER_FOLLOWING}}},
	[FAILOVER_MOVING] = {"moving", "leads; moves nodes to other managers",
		{{"all moves are done, or the situation has changed", FAILOVER_PLANNING},
			{"the moves failed, and are retried after a pause", FAILOVER_WAITING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member is no longer the leader", FAILOVER_FOLLOWING}}},
	[FAILOVER_WAITING] = {"waiting",
		"leads; some nodes have to be moved later: after the delay, a hold-down, or a "
		"pause after a failure",
		{{"the wait is over, or the situation has changed", FAILOVER_PLANNING},
			{"nodes have changed, and some have to be moved now", FAILOVER_MOVING},
			{"nodes have changed, and none has to be moved", FAILOVER_WATCHING},
			{"moves are paused", FAILOVER_PAUSED},
			{"the cache is not current", FAILOVER_BLIND},
			{"this member is no longer the leader", FAILOVER_FOLLOWING}}},
};

const struct sm_machine failover_machine = {
	.name = "failover",
	.help = "The leader's work on managers: which member manages which node.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

/* ---- the machine ---- */

struct failover *failover_new(uint64_t seed, usec_t now, sm_observe_fn *observe, void *arg)
{
	struct failover *f = xcalloc(1, sizeof(*f));

	sm_init(&f->sm, &failover_machine, FAILOVER_FOLLOWING, now, observe, arg);
	f->prng.state = seed;
	attempt_init(&f->work);
	f->wake_at = USEC_NEVER;
	f->unsent = -1;
	f->batch = FAILOVER_BATCH_MAX;
	return f;
}

void failover_free(struct failover *f)
{
	if (!f)
		return;
	free(f->moves);
	free(f);
}

/* ---- state ---- */

static bool failover_is_working(const struct failover *f)
{
	return f->sm.state >= FAILOVER_WATCHING;
}

static unsigned failover_count_busy(const struct failover *f)
{
	unsigned n = 0;

	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		n += f->slots[i].busy;
	return n;
}

static bool failover_is_at_rest(const struct failover *f)
{
	return f->sm.state == FAILOVER_WATCHING || f->sm.state == FAILOVER_WAITING;
}

/* When the next plan is due, for any reason but changed nodes. */
static usec_t failover_plan_due_at(const struct failover *f)
{
	usec_t due = usec_min(f->work.due, f->wake_at);

	return due == USEC_NEVER ? due : usec_max(due, f->work.not_before);
}

/* When the next plan is due because nodes have changed. */
static usec_t failover_nodes_due_at(const struct failover *f)
{
	return f->nodes_changed ? usec_max(f->nodes_due, f->work.not_before) : USEC_NEVER;
}

static bool failover_may_plan(const struct failover *f)
{
	return failover_is_working(f) && !attempt_pending(&f->work) && f->view.revision >= f->need;
}

usec_t failover_wakeup(const struct failover *f)
{
	return failover_may_plan(f) ? usec_min(failover_plan_due_at(f), failover_nodes_due_at(f))
				    : USEC_NEVER;
}

void failover_info(const struct failover *f, struct sm_info *ret)
{
	sm_get_info(&f->sm, failover_wakeup(f), ret);
}

void failover_progress(const struct failover *f, size_t *ret_done, size_t *ret_all)
{
	bool moving = attempt_pending(&f->work) && !f->planning;

	*ret_done = moving ? f->applied : 0;
	*ret_all = moving ? f->n : 0;
}

static void failover_show_lag(struct failover *f)
{
	bool lags =
		failover_is_working(f) && !attempt_pending(&f->work) && f->view.revision < f->need;

	if (lags)
		sm_trouble(&f->sm, "waiting for the cache to reach revision %" PRId64, f->need);
	else if (f->lag_shown)
		sm_trouble(&f->sm, "%s", "");
	f->lag_shown = lags;
}

/* ---- end of the work on a plan ---- */

static void failover_finish_moves(struct failover *f, enum failover_state to, usec_t now)
{
	char all[SM_REASON_MAX], pause[NUM_DURATION_MAX];

	if (f->sm.state != FAILOVER_MOVING)
		return;
	(void)snprintf(all, sizeof(all), "%zu of %zu nodes moved", f->applied, f->n);
	if (to == FAILOVER_PLANNING) {
		sm_move(&f->sm, to, now, "%s", all);
		return;
	}
	sm_move(&f->sm, to, now, "%s; retrying in %s", all,
		num_format_duration(usec_max(f->work.not_before - now, 0), pause));
}

/* Ends the work on a plan when no batch is outstanding and no move is left to be sent. */
static void failover_check_end(struct failover *f, usec_t now, const char *why)
{
	bool nothing = f->failed || (!f->applied && f->refused);

	if (f->planning || !attempt_pending(&f->work) || f->next < f->n || failover_count_busy(f))
		return;
	if (nothing)
		attempt_failed(&f->work, &f->prng);
	else
		attempt_succeeded(&f->work);
	attempt_schedule(&f->work, now);
	failover_finish_moves(
		f, nothing && f->work.not_before > now ? FAILOVER_WAITING : FAILOVER_PLANNING, now);
	if (why && *why)
		sm_trouble(&f->sm, "%s", why);
	failover_show_lag(f);
}

static void failover_drop_unsent(struct failover *f)
{
	f->next = f->n;
	f->given_up = true;
}

static void failover_give_up(struct failover *f, usec_t now)
{
	failover_drop_unsent(f);
	if (f->planning)
		attempt_succeeded(&f->work);
	f->planning = false;
	failover_check_end(f, now, NULL);
}

/* ---- the view ---- */

static enum failover_state failover_state_of(const struct failover_view *view)
{
	if (!view->acting)
		return FAILOVER_FOLLOWING;
	if (!view->live)
		return FAILOVER_BLIND;
	return view->paused ? FAILOVER_PAUSED : FAILOVER_PLANNING;
}

static void failover_stop_work(struct failover *f, usec_t now, enum failover_state to)
{
	if (f->sm.state == FAILOVER_MOVING)
		sm_move(&f->sm, to, now, "%s (%zu of %zu nodes moved)", sm_edge_reason(&f->sm, to),
			f->applied, f->n);
	else if (f->sm.state != (int)to)
		sm_move(&f->sm, to, now, "%s", sm_edge_reason(&f->sm, to));
	failover_give_up(f, now);
	attempt_unschedule(&f->work);
}

void failover_set_view(struct failover *f, usec_t now, const struct failover_view *view)
{
	enum failover_state to = failover_state_of(view);
	bool changed = view->serial != f->view.serial;

	f->view = *view;
	if (to != FAILOVER_PLANNING) {
		failover_stop_work(f, now, to);
		return;
	}
	if (!failover_is_working(f) || changed) {
		attempt_schedule(&f->work, now);
		failover_give_up(f, now);
		if (!failover_is_working(f) || failover_is_at_rest(f))
			sm_move(&f->sm, FAILOVER_PLANNING, now, "%s",
				sm_edge_reason(&f->sm, FAILOVER_PLANNING));
	}
	failover_show_lag(f);
}

void failover_nodes_changed(struct failover *f)
{
	f->nodes_changed = true;
}

/* ---- plans ---- */

static void failover_begin_plan(struct failover *f, usec_t now)
{
	bool quietly = failover_is_at_rest(f) && failover_plan_due_at(f) > now;

	attempt_start(&f->work, ++f->last_id, now);
	f->planning = true;
	f->nodes_changed = false;
	f->n = f->next = f->applied = f->refused = 0;
	f->failed = f->given_up = false;
	if (failover_is_at_rest(f) && !quietly)
		sm_move(&f->sm, FAILOVER_PLANNING, now, "%s",
			sm_edge_reason(&f->sm, FAILOVER_PLANNING));
}

static void failover_on_empty_plan(struct failover *f, usec_t now)
{
	char pause[NUM_DURATION_MAX];

	attempt_succeeded(&f->work);
	if (f->wake_at == USEC_NEVER && f->sm.state != FAILOVER_WATCHING)
		sm_move(&f->sm, FAILOVER_WATCHING, now, "no node has to move");
	else if (f->wake_at != USEC_NEVER && f->sm.state != FAILOVER_WAITING)
		sm_move(&f->sm, FAILOVER_WAITING, now, "nodes will move in %s",
			num_format_duration(usec_max(f->wake_at - now, 0), pause));
}

bool failover_planned(struct failover *f, usec_t now, const struct failover_plan *plan)
{
	if (!f->planning)
		return false;
	f->nodes_due = usec_add(now, (now - f->work.taken) * NODES_SHARE);
	f->planning = false;
	if (!plan || plan->serial != f->view.serial || plan->revision < f->need) {
		attempt_failed(&f->work, &f->prng);
		attempt_schedule(&f->work, now);
		return false;
	}
	f->wake_at = plan->wakeup;
	if (plan->n == 0) {
		failover_on_empty_plan(f, now);
		return true;
	}
	free(f->moves);
	f->moves = xmemdup(plan->moves, plan->n * sizeof(*plan->moves));
	f->n = plan->n;
	f->one_slot = plan->one_slot;
	sm_move(&f->sm, FAILOVER_MOVING, now, "%zu node%s to move", plan->n,
		plan->n == 1 ? "" : "s");
	return true;
}

/* ---- batches ---- */

static bool failover_next_batch(struct failover *f, struct failover_action *ret)
{
	unsigned slots = f->one_slot ? 1 : FAILOVER_SLOTS;
	unsigned i = 0;

	if (f->sm.state != FAILOVER_MOVING || f->unsent >= 0 || f->next == f->n)
		return false;
	while (i < slots && f->slots[i].busy)
		i++;
	if (i == slots)
		return false;
	f->slots[i] = (struct slot){true, f->next, MIN(f->batch, f->n - f->next)};
	f->next += f->slots[i].n;
	f->unsent = (int)i;
	*ret = (struct failover_action){
		FAILOVER_BATCH, i, f->moves + f->slots[i].first, f->slots[i].n};
	return true;
}

bool failover_next(struct failover *f, usec_t now, struct failover_action *ret)
{
	if (failover_wakeup(f) <= now) {
		failover_begin_plan(f, now);
		*ret = (struct failover_action){.kind = FAILOVER_PLAN};
		return true;
	}
	return failover_next_batch(f, ret);
}

void failover_batch_sent(struct failover *f, usec_t now, unsigned slot, size_t n)
{
	struct slot *l = &f->slots[slot];

	assert(f->unsent == (int)slot && n <= l->n);
	f->unsent = -1;
	if (n == l->n)
		return;
	/* this is the batch that was taken last, so the moves after these n come next */
	if (!f->given_up)
		f->next = l->first + (n ? n : 1);
	l->n = n;
	if (n > 0)
		return;
	l->busy = false;
	f->refused++;
	failover_check_end(f, now, NULL);
}

void failover_batch_ended(struct failover *f, usec_t now, unsigned slot, enum failover_end end,
	int64_t revision, const char *why)
{
	struct slot *l = &f->slots[slot];

	assert(l->busy && f->unsent != (int)slot);
	l->busy = false;
	if (revision > f->need)
		f->need = revision;
	switch (end) {
	case FAILOVER_APPLIED:
		f->applied += l->n;
		f->batch = MIN(f->batch * 2, (size_t)FAILOVER_BATCH_MAX);
		break;
	case FAILOVER_CONFLICT:
		f->refused++;
		f->batch = MAX(f->batch / 2, (size_t)1);
		break;
	case FAILOVER_REFUSED:
	case FAILOVER_UNKNOWN:
		f->failed = true;
		failover_drop_unsent(f);
		break;
	}
	if (end != FAILOVER_APPLIED && failover_is_working(f))
		sm_trouble(&f->sm, "%s", why ? why : "");
	failover_check_end(f, now, end == FAILOVER_APPLIED ? NULL : why);
}
