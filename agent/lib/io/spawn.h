/*
 * Starts a program with posix_spawn(), in the folder / and with default signals.
 */
#ifndef IO_SPAWN_H
#define IO_SPAWN_H

#include <stdbool.h>
#include <sys/types.h>

struct spawn_options {
	const char *const *argv; /* argv[0] is the path */
	const char *const *environment;
	int input, output; /* become standard input, and standard output and error */
	int more;	   /* becomes descriptor 3; -1: none */
	bool session;	   /* in a session of its own; else in a process group of its own */
};

/* Returns 0, or the errno of the failed start. The program inherits no other descriptor.
 *
 * The descriptors are copied in the order of the fields, so none may have the number that an
 * earlier one gets, unless both are equal. Pipes that were made in this order with the lowest free
 * descriptors satisfy that, even if this process has no standard input or output. */
int spawn_program(pid_t *ret, const struct spawn_options *options);

/* Closes a descriptor, which is -1 afterwards. -1 is fine. */
void spawn_close(int *fd);

#endif
