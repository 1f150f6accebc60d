/* The clock of unit tests: test_clock.c, which is linked with each of them. */
#ifndef TESTS_LIB_TEST_CLOCK_H
#define TESTS_LIB_TEST_CLOCK_H

/* Set it in a test in which nothing happens in another process: waiting for a timer then takes no time. Other threads of
 * the test finish their work first. */
extern bool test_clock_leaps;
/* Called in each round of a loop, before it waits and before time passes. */
extern void (*test_clock_before_wait)(void);

#endif
