/* What the stepwise tests of the leader's work on managers have in common: a leader with a current
 * copy, at revision 10 of the database, and steps to drive it. */
#ifndef TESTS_UNIT_CORE_TEST_FAILOVER_RIG_H
#define TESTS_UNIT_CORE_TEST_FAILOVER_RIG_H

#include <check.h>

#include "core/failover.h"

#define MS(n)	       ((n)*USEC_PER_MSEC)
#define FAILOVER_MOVES 1000

extern struct failover *f;
extern struct failover_view view;
extern struct planner_move moves[FAILOVER_MOVES];
extern struct failover_action action; /* the last one */
extern usec_t now;

void failover_setup(void);
void failover_teardown(void);

const char *state(void);
const char *reason(void);
const char *trouble(void);
void look(void);
/* The next action: "plan" or "batch"; "": there is none. */
const char *next(void);
void planned(size_t n);
void planned_later(usec_t wakeup);
/* Takes the next batch and sends all of it. Returns its slot. */
unsigned send(size_t first, size_t n);
void applied(unsigned slot, int64_t revision);
void conflict(unsigned slot, int64_t revision);
/* Expects a plan as the only action, and passes one with n moves. */
void plan(size_t n);
/* Passes a view, then a plan. */
void begin(size_t n);
/* Expects this state, with no action and no wakeup. */
void check_idle(const char *in);

#endif
