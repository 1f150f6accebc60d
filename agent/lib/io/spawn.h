/*
 * Starts a program, in the folder / and with default signals, and watches for its end. It needs nothing that is newer
 * than glibc 2.28 and Linux 4.18, which Enterprise Linux 8 has.
 */
#ifndef IO_SPAWN_H
#define IO_SPAWN_H

#include <pthread.h>
#include <sys/types.h>

struct spawn_options {
	const char *const *argv; /* argv[0] is the path */
	const char *const *environment;
	int input, output; /* become standard input, and standard output and error */
	int more;	   /* becomes descriptor 3; -1: none */
	bool session;	   /* in a session of its own; else in a process group of its own */
	bool tied;	   /* the kernel kills it when the calling thread ends */
	mode_t umask;	   /* 0: that of this process */
};

/* Returns 0, or the errno of the failed start. The program inherits no other descriptor. */
int spawn_program(pid_t *ret, const struct spawn_options *options);

/* Returns a descriptor that becomes readable when this child has ended, or a negative errno. The caller still has to reap
 * the child, and until then its process id stays valid. */
int spawn_watch(pid_t pid);

/* Reaps a child that was killed, without blocking: one that waits for a disk ends late. */
void spawn_reap(pid_t pid);

/* Starts a thread with all signals blocked, because they are for the loop. Returns 0 or an errno. */
int spawn_thread(pthread_t *ret, void *(*run)(void *arg), void *arg);

/* Closes a descriptor, which is -1 afterwards. -1 is fine. */
void spawn_close(int *fd);

#endif
