/*
 * sim_voters: simulates the collective's own etcd in many worlds, each from a seed: up to seven
 * servers, their agents, and a leader that follows voters_decide().
 *
 * Servers lose power or their data, come back or do not, join and are deleted. Their addresses vanish,
 * return, change and are exchanged. Agents and leaders change at any moment, above all between two
 * steps.
 *
 *  - No change makes etcd stop that could have been avoided, whichever server dies meanwhile.
 *  - The leader moves one voter at a time.
 *  - Two voters are left behind within seconds.
 *  - A voter's data are never set aside, and never replaced by an empty folder.
 *  - When nothing happens any more, the table in core/voters.h is reached, and stays. Each
 *    member is then listed where it listens, at the address that its server wants.
 */
#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "tests/sim/voters_world.h"

#define FAULTS	     60
#define CALM_MAX     (VOTERS_RETRY + VSIM_SEC(3600))
#define SWITCH_ON    VSIM_SEC(61)
#define DELETE_AFTER VSIM_SEC(1800)
#define STAY	     (2 * VOTERS_RETRY + VSIM_SEC(3600))
/* Changes for the sake of a server that is broken, in that time. */
#define RETRIES_MAX 20

static const char *const mutations[VSIM_MUTATIONS] = {
	[VSIM_LEARNERS_LIVE] = "a learner counts as alive, whether it answers or not",
	[VSIM_VOTERS_LIVE] = "a voter counts as alive, whether it answers or not",
	[VSIM_ALL_READY] = "a server counts as ready although it is off",
	[VSIM_NO_WRITE] = "no write follows a change",
	[VSIM_HASTY] = "a voter is replaced as soon as it is silent",
	[VSIM_LOST_AGAIN] = "lost data are blamed on the new member, too",
	[VSIM_NO_MEMORY] = "it is forgotten which learners have failed",
	[VSIM_OLD_LIST] = "a server takes an old list for the present one",
	[VSIM_EMPTY_START] = "an etcd that has lost its data is started without",
	[VSIM_ALL_IN_PLACE] = "a voter counts as listening where it is listed",
	[VSIM_MOVE_AT_ONCE] = "a voter is listed at a new address as soon as it wants that",
	[VSIM_NO_PARKING] = "a voter keeps its URL until its own is free",
};

void vsim_fail(struct vsim *w, const char *fmt, ...)
{
	va_list ap;
	int len;

	if (w->failed)
		return;
	w->failed = true;
	len = snprintf(w->violation, RUNNER_VIOLATION_MAX, "after %.3f s: ", (double)w->now / 1e6);
	va_start(ap, fmt);
	vsnprintf(w->violation + len, (size_t)(RUNNER_VIOLATION_MAX - len), fmt, ap);
	va_end(ap);
}

void vsim_trace(const struct vsim *w, const char *fmt, ...)
{
	va_list ap;

	if (!w->world->trace)
		return;
	printf("%10.3f ", (double)w->now / 1e6);
	for (size_t i = 0; i < w->list.n; i++)
		printf("%c%s%s%s", 'a' + w->list.at[i].server, w->list.at[i].learner ? "?" : "",
			vsim_is_in_place(w, &w->list.at[i]) ? "" : "~",
			vsim_serves(w, &w->list.at[i]) ? "" : "-");
	printf("  ");
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	printf("\n");
}

bool vsim_chance(struct vsim *w, unsigned percent)
{
	return prng_below(&w->prng, 100) < percent;
}

usec_t vsim_between(struct vsim *w, usec_t least, usec_t most)
{
	return least + (usec_t)prng_below(&w->prng, (uint64_t)(most - least + 1));
}

/* ---- a world ---- */

static void step(struct vsim *w)
{
	vsim_settle(w);
	vsim_agents(w);
	vsim_settle(w);
	vsim_check_time(w);
}

static void run_until(struct vsim *w, usec_t end, bool stop_when_complete)
{
	while (!w->failed && w->now < end) {
		step(w);
		if (stop_when_complete && !vsim_missing(w))
			return;
		w->now = usec_min(vsim_next(w), end);
	}
}

static void do_harm(struct vsim *w)
{
	for (unsigned i = 0; i < FAULTS && !w->failed; i++) {
		uint64_t pace = prng_below(&w->prng, 10);

		run_until(w,
			w->now + vsim_between(w, 0,
					 pace < 4   ? VSIM_SEC(2)
					 : pace < 8 ? VSIM_SEC(60)
						    : VSIM_SEC(1500)),
			NULL);
		vsim_fault(w);
	}
}

/* As the reason to wait says. */
static void delete_lost_servers(struct vsim *w)
{
	for (int i = 0; i < VSIM_SERVERS; i++)
		w->servers[i].member &= w->servers[i].power_at != USEC_NEVER;
}

static void calm_down(struct vsim *w)
{
	unsigned long changes;
	unsigned long broken = 0;

	vsim_repair(w);
	run_until(w, w->now + SWITCH_ON, false);
	run_until(w, w->now + DELETE_AFTER, true);
	delete_lost_servers(w);
	run_until(w, w->now + CALM_MAX, true);
	if (vsim_missing(w))
		vsim_fail(w, "hours later: %s", vsim_missing(w));
	changes = w->changes;
	for (int i = 0; i < VSIM_SERVERS; i++)
		broken += w->servers[i].broken;
	run_until(w, w->now + STAY, false);
	changes = w->changes - changes;
	if (changes > broken * RETRIES_MAX)
		vsim_fail(w, "%lu changes without a reason", changes);
}

static bool run(const struct runner_world *world, char violation[RUNNER_VIOLATION_MAX], void *arg)
{
	struct vsim *sum = arg;
	struct vsim w = {.world = world,
		.violation = violation,
		.prng = {world->seed},
		.now = VSIM_SEC(10000),
		.wanted = 3,
		.lead = {.server = -1}};

	w.servers[0] =
		(struct vsim_server){.member = true, .power = true, .agent = true, .able = true};
	for (int i = 0; i < VSIM_SERVERS; i++)
		w.servers[i].published = w.servers[i].address = w.servers[i].listens =
			vsim_new_place(&w);
	vsim_found(&w);
	do_harm(&w);
	if (!w.failed)
		calm_down(&w);
	sum->changes += w.changes;
	sum->steps += w.steps;
	sum->faults += w.faults;
	return !w.failed;
}

static void report(uint64_t worlds, const void *arg)
{
	const struct vsim *sum = arg;

	(void)worlds;
	printf("%lu faults, %lu steps, %lu changes of members\n", sum->faults, sum->steps,
		sum->changes);
}

int main(int argc, char **argv)
{
	struct vsim sum = {.steps = 0};
	const struct runner runner = {
		.name = "sim_voters",
		.mode_count = 1,
		.seeds = 200,
		.mutations = mutations,
		.mutation_count = VSIM_MUTATIONS,
		.mutation_seeds = 300,
		.run = run,
		.report = report,
		.arg = &sum,
	};

	return runner_main(&runner, argc, argv);
}
