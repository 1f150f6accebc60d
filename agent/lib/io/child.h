/*
 * Runs a program beside the loop: without a shell, with no descriptor of the agent, in a process
 * group of its own, with a deadline and a limit on the output that is kept.
 *
 * The program starts in "/", with default signal handling and no signal blocked. Its standard input
 * is `input`, followed by end-of-file; its standard output and standard error arrive together as
 * `output`. When the program has ended, the rest of its process group is killed. At the deadline
 * the group gets SIGTERM and, if the program has not ended 2 s later, SIGKILL.
 */
#ifndef IO_CHILD_H
#define IO_CHILD_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"

#define CHILD_ERRNO_FD 3

struct loop;
struct child;

struct child_result {
	int rc;		    /* 0: exit status 0; -ENOEXEC: the program could not be started;
			   * -ETIMEDOUT: it was stopped at its deadline; -ECHILD: any other end */
	int status;	    /* exit status; -1: ended by a signal, or not started */
	const char *why;    /* text for rc != 0, names the program */
	const char *output; /* NUL-terminated */
	size_t output_len;
};

struct child_options {
	const char *const *argv; /* argv[0] is an absolute path; NULL-terminated */
	/* NULL: argv[0] is the program. Else argv[0] is a helper that runs `program`: texts name
	 * `program`, and the helper reports a failed start by writing the errno, an int, to
	 * CHILD_ERRNO_FD. */
	const char *program;
	const char *const *environment; /* "NAME=value", NULL-terminated; NULL: a standard PATH */
	const void *input;		/* copied; NULL: none */
	size_t input_len;
	size_t max_output; /* of a longer output the end is kept */
	usec_t timeout;
	/* Called once, from the loop, also for a failed start; never after child_free(). The result
	 * is valid during the call. done may call child_free(), which somebody has to call in any
	 * case. */
	void (*done)(const struct child_result *result, void *arg);
	void *arg;
};

/* The loop waits until the kernel has opened argv[0], which must therefore not be on a file system
 * that can hang: use a helper for a program of the user. Fails only for want of descriptors. */
[[nodiscard]] int child_new(struct child **ret, struct loop *loop,
	const struct child_options *options, struct err *err);
/* Makes the deadline pass now. Call it only before `done`. */
void child_expire(struct child *child);
/* Kills the process group of a program that has not ended. NULL is fine. */
void child_free(struct child *child);

DEFINE_CLEANUP(struct child *, child_free)

#endif
