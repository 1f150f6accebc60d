/*
 * The steps of `collective hardware enable` and `disable` (cli/enable/hardware_plan.h): what they are called, and how they
 * are carried out. Each can be repeated.
 */
#ifndef CLI_HARDWARE_STEPS_H
#define CLI_HARDWARE_STEPS_H

#include "base/err.h"
#include "base/macros.h"
#include "cli/enable/hardware_state.h"

struct hardware_action {
	enum hardware_step step;
	const char *name;					   /* for programs */
	const char *text;					   /* what it does */
	int (*run)(struct hardware_state *state, struct err *err); /* NULL: the caller does it */
};

/* In the order in which they are carried out; the last one has no name. */
extern const struct hardware_action hardware_enable_actions[];
extern const struct hardware_action hardware_disable_actions[];

/* Makes a dump of confluent's database in HARDWARE_DUMP, which the caller removes with hardware_forget_dump(). */
[[nodiscard]] int hardware_make_dump(const struct hardware_state *state, struct err *err);
void hardware_forget_dump(void);

/* Changes nothing, and prints what would make these steps of `enable` fail, apart from the import. It uses the dump in
 * HARDWARE_DUMP, if there is one. Returns CLI_OK or CLI_FAILED. */
int hardware_check_steps(unsigned steps, const struct hardware_state *state);
/* Carries out those of the steps that have a function. */
[[nodiscard]] int hardware_run_steps(const struct hardware_action *actions, unsigned steps,
	struct hardware_state *state, struct err *err);

#endif
