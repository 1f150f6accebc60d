/*
 * struct change: one conditional write to etcd, repeated until its outcome is certain or its time is over.
 *
 * build() makes the transaction. If the outcome of an attempt is unknown, a transaction with the same condition is
 * committed again: had the first attempt been applied, the compare fails now, and verdict() finds the caller's own
 * value in what the transaction has read. So nothing is written twice. If the outcome is still unknown at the
 * deadline, done() gets -EINPROGRESS.
 *
 * Use it where the written value shows who wrote it. Changes of nodes need struct writer_slot.
 */
#ifndef WRITE_CHANGE_H
#define WRITE_CHANGE_H

#include "base/err.h"
#include "base/usec.h"
#include "etcd/client.h"

struct change;
struct loop;

/* A verdict: like 1, but without a pause, in which what was read would become outdated again. */
#define CHANGE_AT_ONCE 2

struct change_ops {
	/* Returns a new transaction for the present state of things. Its ETCD_ELSE reads what verdict() needs. */
	struct etcd_txn *(*build)(void *arg);
	/* A compare has failed; reply has the reads of ETCD_ELSE. 0: an earlier attempt was applied, end. 1: build
	 * and commit again, the first time at once, then after growing pauses. Negative errno with a text: end with
	 * this error. */
	int (*verdict)(const struct etcd_reply *reply, struct err *err, void *arg);
	/* Called once, from the loop; the change is freed. 0: applied at this revision. -EINPROGRESS: unknown. Other
	 * errors: not applied, and never will be. */
	void (*done)(int rc, const char *why, int64_t revision, void *arg);
};

/* ops must stay valid until done() or change_free(). */
struct change *change_new(struct loop *loop, struct etcd *etcd, usec_t timeout,
	const struct change_ops *ops, void *arg);
/* Cancels: done() is not called any more, but what was sent may still be applied. NULL is fine. */
void change_free(struct change *change);

#endif
