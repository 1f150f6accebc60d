/*
 * struct runner: the command line of the simulations. It runs many worlds, each from a seed,
 * replays one seed, and shows that the checks can fail.
 *
 *     NAME [--MODE] [--first N] [--seeds N]    runs the seeds, and prints how many failed
 *     NAME [--MODE] --seed N                   replays one seed, and prints everything that happens
 *     NAME --mutations                         breaks the rules in different ways; some seed must catch
 *                                              each of them
 */
#ifndef TESTS_SIM_RUNNER_H
#define TESTS_SIM_RUNNER_H

#include <stdint.h>

#define RUNNER_MODES_MAX     4
#define RUNNER_VIOLATION_MAX 400

struct runner_world {
	uint64_t seed;
	int mode;     /* index into modes */
	int mutation; /* index into mutations; 0: nothing is broken */
	bool trace;   /* print everything that happens */
};

struct runner {
	const char *name;
	/* Options that restrict the worlds; [0] is NULL, for all worlds. */
	const char *modes[RUNNER_MODES_MAX];
	int mode_count;
	uint64_t seeds; /* without --seeds; with sanitizers fewer (SUITE_STEP) */
	/* What each mutation breaks; [0] is not used. */
	const char *const *mutations;
	int mutation_count;
	uint64_t mutation_seeds; /* one of this many seeds must catch each mutation */
	/* Runs one world. Returns false and says why if a check failed. */
	bool (*run)(
		const struct runner_world *world, char violation[RUNNER_VIOLATION_MAX], void *arg);
	/* Prints what was counted in all worlds. */
	void (*report)(uint64_t worlds, const void *arg);
	void *arg;
};

/* The rest of main(). */
int runner_main(const struct runner *r, int argc, char **argv);

#endif
