/*
 * File descriptors that pass through a unix socket beside the bytes (SCM_RIGHTS).
 */
#ifndef IO_DESCRIPTORS_H
#define IO_DESCRIPTORS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define DESCRIPTORS_MAX 8

/* Received descriptors, the oldest first. */
struct descriptors {
	int at[DESCRIPTORS_MAX];
	unsigned n;
};

/* As recv() without waiting, but keeps the descriptors that come with the bytes. Those beyond
 * DESCRIPTORS_MAX are closed. One that the kernel could not deliver is kept as -EMFILE, so that the
 * later ones keep their places. */
ssize_t descriptors_receive(int socket, void *dst, size_t len, struct descriptors *ret);
/* Returns the oldest descriptor, which the caller closes; -1: there is none. -EMFILE: it was not delivered. */
int descriptors_take(struct descriptors *descriptors);
void descriptors_done(struct descriptors *descriptors);

/* Descriptors to be sent, each together with certain bytes of a stream. Positions count from the
 * stream's first byte. */
struct descriptors_queue {
	struct {
		int fd;
		uint64_t begin, end;
	} at[DESCRIPTORS_MAX];
	unsigned n;
};

/* Keeps a copy of fd. -ENOBUFS: DESCRIPTORS_MAX wait already. */
int descriptors_queue_add(struct descriptors_queue *queue, int fd, uint64_t begin, uint64_t end);
void descriptors_queue_drop_last(struct descriptors_queue *queue);
/* As send() without waiting. The bytes begin at this position. Sends as many as may go in one
 * message, and the descriptor that belongs to them. */
ssize_t descriptors_queue_send(struct descriptors_queue *queue, int socket, const void *data,
	size_t len, uint64_t position);
void descriptors_queue_done(struct descriptors_queue *queue);

/* Closes a descriptor that somebody else has opened. It may be a file on a server that does not
 * answer, and close() would wait for that server: so it is called on a thread of its own. */
void descriptor_close(int fd);
/* The same for many, on one thread. Frees the array, which ends with -1. */
void descriptor_close_all(int *fds);

#endif
