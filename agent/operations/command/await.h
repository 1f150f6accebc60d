/*
 * struct await: waits until the leader has moved all nodes that a command has ordered it to move (drain,
 * rebalance). After each change in etcd, and every quarter of a second, the command counts the nodes that
 * are left; its client is sent the progress.
 * The wait fails if automatic moves are paused, if there is no quorum, or if no node has moved for
 * AWAIT_LIMIT. The order itself stays in force then.
 */
#ifndef COMMAND_AWAIT_H
#define COMMAND_AWAIT_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "copy/replica.h"
#include "io/loop.h"

/* The longest time without progress. */
#define AWAIT_LIMIT (30 * USEC_PER_SEC)

struct command;

struct await {
	struct command *cmd;
	struct loop_timer *timer; /* NULL: not begun */
	struct replica_listener listener;
	int64_t all, left, sent; /* nodes; sent: the number in the last progress message */
	usec_t moved_at, sent_at;
};

/* all: the number of nodes to be moved. check is called from the loop; it counts what is left and, unless that is 0,
 * calls await_continue(). */
void await_begin(struct await *a, struct command *cmd, loop_fn *check, void *arg, int64_t all);
/* left: nodes still to be moved. 0: check will be called again. Negative: waiting is pointless now, err says why. */
[[nodiscard]] int await_continue(struct await *a, int64_t left, struct err *err);
/* Sends the progress of moves to the client. */
void await_report(struct command *cmd, int64_t left, int64_t all);
/* The time since a node was last moved. */
usec_t await_idle(const struct await *a);
/* Call it on a zeroed struct, too. */
void await_done(struct await *a);

#endif
