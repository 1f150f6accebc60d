/* The leader's work on managers in a small simulated world, in which the copy of the database lags
 * and others write, too. Checks laws that hold in any order of events. */
#include "config.h"

#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "core/failover.h"
#include "core/prng.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/core/test_failover.h"

#define MS(n) ((n)*USEC_PER_MSEC)
#define NODES 400
#define GONE  0 /* the manager that is gone; 1 and 2 are active */

struct fact {
	int manager;
	int64_t mod;
};

struct sent {
	bool busy;
	size_t n;
	uint32_t nodes[FAILOVER_BATCH_MAX];
	int to[FAILOVER_BATCH_MAX];
	int64_t mods[FAILOVER_BATCH_MAX];
	usec_t due;
};

static struct world {
	struct prng prng;
	struct failover *f;
	struct failover_view view;
	usec_t now;
	int64_t revision;
	struct fact etcd[NODES], copy[NODES];
	struct {
		uint32_t node;
		struct fact fact;
	} * log;
	size_t n_log, n_seen, room;
	int64_t told; /* highest revision at which one of its batches ended */
	bool planning;
	usec_t plan_due;
	struct sent slots[FAILOVER_SLOTS];
	bool in_flight[NODES];
	int stubborn; /* a node that somebody else writes just before each batch that moves it */
	bool calm;
	size_t plans, batches, moved, conflicts;
} w;

static uint64_t below(uint64_t n)
{
	return prng_below(&w.prng, n);
}

static void put(uint32_t node, int manager)
{
	w.etcd[node] = (struct fact){manager, ++w.revision};
	if (w.n_log == w.room) {
		w.room = w.room * 2 + 64;
		w.log = xrealloc(w.log, w.room, sizeof(*w.log));
	}
	w.log[w.n_log].node = node;
	w.log[w.n_log++].fact = w.etcd[node];
}

static bool may_act(void)
{
	return w.view.acting && w.view.live && !w.view.paused;
}

static void look(void)
{
	failover_set_view(w.f, w.now, &w.view);
}

/* The copy gets the next n changes. */
static void catch_up(size_t n)
{
	for (; n && w.n_seen < w.n_log; n--, w.n_seen++) {
		w.copy[w.log[w.n_seen].node] = w.log[w.n_seen].fact;
		w.view.revision = w.log[w.n_seen].fact.mod;
		failover_nodes_changed(w.f);
	}
	look();
}

static void plan(void)
{
	struct planner_move moves[NODES];
	struct failover_plan plan = {.moves = moves,
		.wakeup = USEC_NEVER,
		.one_slot = below(4) == 0,
		.revision = w.view.revision,
		.serial = w.view.serial};

	for (uint32_t i = 0; i < NODES; i++) {
		if (w.copy[i].manager == GONE)
			moves[plan.n++] =
				(struct planner_move){.node = i, .from = GONE, .to = 1 + i % 2};
	}
	w.planning = false;
	failover_planned(w.f, w.now, &plan);
}

static void send(const struct failover_action *a)
{
	struct sent *s = &w.slots[a->slot];
	size_t max = 1 + below(a->n);

	ck_assert_msg(may_act(), "sent without being allowed to");
	ck_assert(!s->busy && !w.planning);
	ck_assert_uint_le(a->n, FAILOVER_BATCH_MAX);
	w.batches++;
	s->n = 0;
	while (s->n < a->n && (s->n < max || below(2))) {
		uint32_t node = a->moves[s->n].node;

		ck_assert_msg(!w.in_flight[node], "node %u is sent twice", node);
		if (w.copy[node].manager != GONE)
			break;
		w.in_flight[node] = true;
		s->nodes[s->n] = node;
		s->to[s->n] = (int)a->moves[s->n].to;
		s->mods[s->n++] = w.copy[node].mod;
		if ((int)node == w.stubborn)
			put(node, GONE);
	}
	s->busy = s->n > 0;
	s->due = w.now + MS(1) + (usec_t)below(MS(w.calm ? 5 : 50));
	failover_batch_sent(w.f, w.now, a->slot, s->n);
}

static enum failover_end commit(const struct sent *s)
{
	for (size_t i = 0; i < s->n; i++) {
		if (w.etcd[s->nodes[i]].mod != s->mods[i])
			return FAILOVER_CONFLICT;
	}
	for (size_t i = 0; i < s->n; i++)
		put(s->nodes[i], s->to[i]);
	return FAILOVER_APPLIED;
}

static void finish(unsigned slot)
{
	struct sent *s = &w.slots[slot];
	enum failover_end end = FAILOVER_REFUSED;
	uint64_t fate = w.calm ? 0 : below(12);
	int64_t revision = 0;

	if (fate < 10 || fate == 10)
		end = commit(s);
	w.moved += end == FAILOVER_APPLIED ? s->n : 0;
	w.conflicts += end == FAILOVER_CONFLICT;
	if (fate == 10)
		end = FAILOVER_UNKNOWN;
	else if (end != FAILOVER_REFUSED)
		revision = w.revision;
	w.told = revision > w.told ? revision : w.told;
	s->busy = false;
	for (size_t i = 0; i < s->n; i++)
		w.in_flight[s->nodes[i]] = false;
	failover_batch_ended(w.f, w.now, slot, end, revision, "reason");
}

static void act(void)
{
	struct failover_action action;

	while (failover_next(w.f, w.now, &action)) {
		switch (action.kind) {
		case FAILOVER_PLAN:
			ck_assert(may_act());
			ck_assert_msg(w.view.revision >= w.told, "planned without its own writes");
			for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
				ck_assert(!w.slots[i].busy);
			w.planning = true;
			w.plan_due = w.now + (usec_t)below(MS(10));
			w.plans++;
			break;
		case FAILOVER_BATCH:
			send(&action);
			break;
		}
	}
}

static void interfere(void)
{
	switch (below(12)) {
	case 0:
		w.view.acting = below(4) != 0;
		break;
	case 1:
		w.view.live = below(4) != 0;
		break;
	case 2:
		w.view.paused = below(4) == 0;
		break;
	case 3:
		w.view.serial++;
		break;
	case 4:
		for (uint64_t i = below(40); i; i--)
			put((uint32_t)below(NODES), GONE);
		break;
	default:
		put((uint32_t)below(NODES), (int)below(3));
		break;
	}
	look();
}

/* Advances the time to the next event. Returns false if there is none. */
static bool step(void)
{
	usec_t next = failover_wakeup(w.f);

	ck_assert(next == USEC_NEVER || next > w.now); /* else act() would have taken it */
	if (w.planning)
		next = usec_min(next, w.plan_due);
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		if (w.slots[i].busy)
			next = usec_min(next, w.slots[i].due);
	if (!w.calm || w.n_seen < w.n_log)
		next = usec_min(next, w.now + 1 + (usec_t)below(MS(5)));
	if (next == USEC_NEVER)
		return false;
	w.now = usec_max(w.now, next);
	if (w.planning && w.plan_due <= w.now)
		plan();
	for (unsigned i = 0; i < FAILOVER_SLOTS; i++)
		if (w.slots[i].busy && w.slots[i].due <= w.now)
			finish(i);
	if (w.calm || below(2))
		catch_up(w.calm ? SIZE_MAX : below(30));
	if (!w.calm && below(4) == 0)
		interfere();
	look();
	act();
	return true;
}

static const char *state(void)
{
	struct sm_info info;

	failover_info(w.f, &info);
	return info.state;
}

static void begin(uint64_t seed)
{
	w = (struct world){.prng = {seed}, .now = MS(1000), .stubborn = -1};
	w.f = failover_new(seed, w.now, NULL, NULL);
	w.view = (struct failover_view){.acting = true, .live = true};
	for (uint32_t i = 0; i < NODES; i++)
		put(i, GONE);
	catch_up(SIZE_MAX);
	act();
}

static void end(void)
{
	failover_free(w.f);
	free(TAKE(w.log));
}

static size_t still_gone(void)
{
	size_t n = 0;

	for (uint32_t i = 0; i < NODES; i++)
		n += w.etcd[i].manager == GONE;
	return n;
}

/* Nobody else writes any more, and this member leads: all nodes move soon, and then there are no
 * more plans. */
static void calm_down(uint64_t seed)
{
	size_t steps = 0;

	w.calm = true;
	w.view.acting = w.view.live = true;
	w.view.paused = false;
	look();
	act();
	while (step())
		ck_assert_msg(++steps < 2000, "seed %llu does not end: %s",
			(unsigned long long)seed, state());
	ck_assert_uint_eq(still_gone(), 0);
	ck_assert_str_eq(state(), "watching");
}

START_TEST(a_calm_world_is_done_with_one_plan_and_one_more_look)
{
	begin(1);
	calm_down(1);
	ck_assert_uint_eq(w.moved, NODES);
	ck_assert_uint_eq(w.conflicts, 0);
	/* the second one finds nothing; a third may be due because nodes have changed before it */
	ck_assert_uint_le(w.plans, 3);
	end();
}
END_TEST

START_TEST(in_any_world_moves_are_sent_once_and_only_when_allowed)
{
	size_t moved = 0, conflicts = 0;

	for (uint64_t seed = 1; seed <= 300; seed += SUITE_STEP) {
		begin(seed);
		for (int i = 0; i < 600; i++)
			ck_assert(step());
		calm_down(seed);
		moved += w.moved;
		conflicts += w.conflicts;
		end();
	}
	/* both happen often enough for the laws to mean something */
	ck_assert_uint_gt(moved, 300 * 200 / SUITE_STEP);
	ck_assert_uint_gt(conflicts, 300 / SUITE_STEP);
}
END_TEST

START_TEST(a_node_that_somebody_keeps_changing_does_not_hold_up_the_others)
{
	for (uint64_t seed = 1; seed <= 20; seed += SUITE_STEP) {
		usec_t began;

		begin(seed);
		w.calm = true;
		w.stubborn = (int)below(NODES);
		began = w.now;
		while (still_gone() > 1) {
			ck_assert(step());
			ck_assert_msg(w.now - began < MS(5000), "seed %llu: %zu are left",
				(unsigned long long)seed, still_gone());
		}
		ck_assert_int_eq(w.etcd[w.stubborn].manager, GONE);
		/* and there are pauses between the attempts */
		w.batches = 0;
		for (began = w.now; w.now - began < MS(10000);)
			ck_assert(step());
		ck_assert_uint_le(w.batches, 40);
		ck_assert_uint_ge(w.batches, 5);
		w.stubborn = -1;
		calm_down(seed);
		end();
	}
}
END_TEST

TCase *failover_world_case(void)
{
	TCase *tc = tcase_create("world");

	tcase_add_test(tc, a_calm_world_is_done_with_one_plan_and_one_more_look);
	tcase_add_test(tc, in_any_world_moves_are_sent_once_and_only_when_allowed);
	tcase_add_test(tc, a_node_that_somebody_keeps_changing_does_not_hold_up_the_others);
	return tc;
}
