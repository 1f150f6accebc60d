/*
 * Shared by all Check programs: one suite, one summary line ("100%: Checks: N, …") and an exit
 * status. A test program lists its cases and ends with SUITE_MAIN(suite_function). No test takes
 * long; the timeout of Check is for tests that hang, and allows for a busy machine.
 */
#ifndef TESTS_LIB_SUITE_H
#define TESTS_LIB_SUITE_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Long loops take every SUITE_STEP-th step where a sanitizer, or the lack of optimization, makes each one much slower.
 * The builds of a release take all of them. */
#if defined __SANITIZE_ADDRESS__ || !defined __OPTIMIZE__
#define SUITE_STEP 8
#else
#define SUITE_STEP 1
#endif

#define SUITE_NEEDS_ROOT "it needs root and other users"

/* Check can't skip a test, so the reason goes into the log. Returns `skipped`. */
static inline bool suite_skips(bool skipped, const char *why)
{
	if (skipped)
		fprintf(stderr, "skipped in %s: %s\n", tcase_name(), why);
	return skipped;
}

static inline int suite_run(Suite *(*make_suite)(void))
{
	SRunner *runner;
	int failed;

	setenv("CK_DEFAULT_TIMEOUT", "120", 0);
	runner = srunner_create(make_suite());
	srunner_run_all(runner, CK_ENV);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

#define SUITE_MAIN(make_suite)                                                                     \
	int main(void)                                                                             \
	{                                                                                          \
		return suite_run(make_suite);                                                      \
	}

/* For a suite whose tests leave no state in the process. With sanitizers a fork and its search for leaks cost more than
 * such a test, so all run in one process, unless CK_FORK=yes is set. The alarm takes the place of Check's timeout. */
#define SUITE_MAIN_STATELESS(make_suite)                                                           \
	int main(void)                                                                             \
	{                                                                                          \
		setenv("CK_FORK", "no", 0);                                                        \
		alarm(1200);                                                                       \
		return suite_run(make_suite);                                                      \
	}

#endif
