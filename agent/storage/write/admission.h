/*
 * struct admission: limits the memory of large changes, however many clients ask for one.
 *
 * A change holds its plan while it is written, and its answer until the client has read it. Both grow with the number of nodes.
 * So a change asks for that memory before it makes its plan. If too much is held already, it waits in a queue with nothing but
 * its request, and makes the plan when it is admitted. Changes are admitted in the order in which they have begun to wait.
 *
 * A small change, of at most PLAN_BULK nodes, never waits here: the limit of connections bounds the memory of those.
 *
 * When the last large change has ended, the free memory of the process is returned to the system.
 */
#ifndef WRITE_ADMISSION_H
#define WRITE_ADMISSION_H

#include <stddef.h>

#include "base/err.h"
#include "base/list.h"
#include "base/usec.h"

struct admission;
struct loop;
struct loop_timer;

/* No further change is admitted while so much is held. One change counts for half of it at most, so that it never stops all others. */
#define ADMISSION_HELD_MAX ((size_t)128 << 20)
/* Of the requests that wait; further ones are refused. */
#define ADMISSION_QUEUED_MAX ((size_t)64 << 20)
/* A change with a longer request is not small. */
#define ADMISSION_SMALL_REQUEST ((size_t)16 << 10)
/* A client that has not read its answer by then delays no other change. */
#define ADMISSION_ANSWER_TIME (30 * USEC_PER_SEC)

/* Zero it, and set the first five members. */
struct admission_ticket {
	size_t request_bytes;
	size_t node_bytes; /* that the answer needs for each node besides its name */
	/* The wait is over. It is called within admission_leave() of another ticket, so it may only schedule work. */
	void (*admitted)(void *arg);
	void (*refused)(const char *why, void *arg);
	void *arg;
	/* Private: */
	struct admission *admission;
	struct list link; /* in the queue */
	size_t wanted, held;
	struct loop_timer *expiry;
};

struct admission *admission_new(struct loop *loop);
/* After all tickets have left. */
void admission_free(struct admission *admission);

/* True: the change may have a plan of so many nodes. Once it is admitted, it always may. False: drop what there is of the plan, and
 * call admission_wait(). */
bool admission_ask(struct admission *admission, struct admission_ticket *ticket, size_t nodes);
/* After 0, one of the ticket's callbacks is called. -ENOBUFS: the queue is full. */
[[nodiscard]] int admission_wait(struct admission_ticket *ticket, struct err *err);
/* The change has been written, and only its answer is left. */
void admission_answering(struct admission_ticket *ticket);
/* The change has ended, or its client has gone. A ticket that has never asked is fine. */
void admission_leave(struct admission_ticket *ticket);

/* Refuses all changes that wait. */
void admission_refuse(struct admission *admission, const char *why);
size_t admission_waiting(const struct admission *admission);

#endif
