/*
 * struct writer: applies plans (plan/plan.h) to etcd: what a command wants changed becomes transactions.
 *
 * Submit a plan with writer_submit(). Its units are packed into transactions, several of which are under way at a
 * time, and the plan is told what was applied. `done` is called when nothing is left and this member's copy of the
 * database has reached the last revision written: a client that reads after the answer sees its own change.
 *
 * Guarantees:
 *  - Each transaction compares everything that its units were computed from, and this member's own record: a
 *    deleted member writes nothing.
 *  - Each transaction carries a ticket (write/writer_slot.h). It is applied at most once, and a unit goes back to the
 *    plan, to be computed anew, only if its transaction was not applied and never will be. So nothing is written
 *    twice, no change of others in between is undone, and nothing takes effect after it was refused. Comparing values
 *    would not be enough: an equal value may be somebody else's, and a missing one may have been deleted.
 *  - -EINPROGRESS, the outcome is unknown, is reported only if the writer gives up while it is uncertain.
 *
 * Each transaction of a plan that has an entry of history (plan_set_history()) writes that entry, too, with its objects. A removal of
 * nodes gets one entry for each slot instead, which counts the nodes that the slot has removed.
 *
 * After a failed compare the units of the transaction are computed anew once the copy has reached the revision of the
 * answer. Most of them may not have caused the failure, so the transactions of a plan get smaller with each failure,
 * down to one unit, and larger again with each success: a node that others keep changing does not block the rest.
 *
 * A plan is measured before its first write, and refused as a whole if etcd has no space for it.
 *
 * Errors: a plan is stopped if nothing of it was applied for 20 s, if etcd refuses it (no space, no permission), or if
 * this member may not write any more (no quorum, on hold, deleted). Transactions under way then get a few seconds to
 * end. A plan that is submitted while the member may not write is refused at once; one that is submitted while the
 * copy catches up waits. A plan that has been writing for 20 s waits as long for a lost quorum: over minutes of work, a
 * busy etcd may well miss a keepalive.
 *
 * Plans take turns with one transaction each, and a plan has only a few under way, so a small plan does not wait for the
 * end of a large one. Plans for different nodes may share a transaction: many clients that change
 * one node each cost etcd little more than one client. A crowd of deferrable plans (plan_set_deferrable()) begins in
 * rounds, WRITER_GATHER apart, unless they fill a transaction or another plan comes. The writer works at most 5 ms per turn of
 * the loop.
 *
 * Bulk plans (plan_is_bulk()) together get half of the slots and a quarter of the plans under way. One that follows another
 * begins only when the readers of the database have caught up with that one.
 */
#ifndef WRITE_WRITER_H
#define WRITE_WRITER_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/histogram.h"
#include "base/usec.h"

struct db;
struct etcd;
struct identity;
struct loop;
struct plan;
struct plan_unit;
struct store_kv;
struct worker;
struct writer;
struct writer_job;

#define WRITER_PLANS_MAX   128	/* under way; further ones wait in the order of their submission */
#define WRITER_WAITING_MAX 5120 /* plans; further ones are refused */
#define WRITER_SLOTS	   8	/* transactions under way */
#define WRITER_PLAN_SLOTS                                                                          \
	3 /* of these, for one plan, so that the others need not wait long at etcd */
#define WRITER_TOO_MANY "too many changes are pending: try again later"
/* An installer waits a second for its key, which takes two rounds. */
#define WRITER_GATHER (100 * USEC_PER_MSEC)
/* Deferrable plans are a crowd if more than so many a second come, beyond a burst. Fewer would hardly share a transaction. */
#define WRITER_CROWD_RATE  40
#define WRITER_CROWD_BURST 20

struct writer_config {
	struct loop *loop;
	struct etcd *etcd;
	struct worker *worker; /* for hashing */
	const struct identity *identity;
	const char *prefix;
	const char *run; /* must differ from that of each other run of the agent */
	/* 0: this member may write; *record_rev is the mod_revision of its record. -EAGAIN: it may soon, wait. That
	 * includes a db() that is not current: a value that seems to be set already is not written at all, so no
	 * compare would notice the mistake. Other errors: refuse plans with this text. */
	int (*may_write)(int64_t *record_rev, struct err *why, void *arg);
	/* An error refuses the unit and the rest of its plan. May be NULL. */
	int (*admit)(
		const struct plan *plan, const struct plan_unit *unit, struct err *why, void *arg);
	/* An error refuses a plan of several units before its first write. bytes: plan_space_needed(); promised: the same of the
	 * plans that are being written. May be NULL. */
	int (*fits)(size_t bytes, size_t promised, struct err *why, void *arg);
	const struct db *(*db)(void *arg); /* returns NULL if there is none yet */
	/* The key `nodeindex` in the cache, until the next turn of the loop; NULL: it is not there. May be NULL. */
	const struct store_kv *(*node_index)(void *arg);
	/* As replica_progress(): the three timeouts below begin again while it changes. May be NULL. */
	uint64_t (*progress)(void *arg);
	/* A transaction was applied at this revision. */
	void (*applied)(int64_t revision, void *arg);
	/* False: bulk plans wait for readers that lack this revision; call writer_moved() when that is over. May be NULL. */
	bool (*caught_up)(int64_t revision, void *arg);
	void *arg;
	usec_t wait;	 /* how long a plan waits until this member may write; 0: 10 s */
	usec_t timeout;	 /* a plan is stopped after so long without success; 0: 20 s */
	usec_t catch_up; /* how long to wait for the copy at the end; 0: 10 s */
};

/* The plan is freed after the call. -EINPROGRESS: the outcome of a change is unknown. -ETIMEDOUT: written, but not in
 * this member's copy yet. -EHOSTDOWN: refused before anything was written. -EIO: plan_outcome() has the details. */
typedef void writer_done_fn(int rc, const char *why, struct plan *plan, void *arg);

struct writer *writer_new(const struct writer_config *config);
/* Calls done for all plans, with what is known at this moment. NULL is fine. */
void writer_free(struct writer *writer);
/* Takes the plan. done is called once, from the loop. */
struct writer_job *writer_submit(
	struct writer *writer, struct plan *plan, writer_done_fn *done, void *arg);
/* done is not called any more. A plan that has begun is completed, one that waits is dropped. */
void writer_forget(struct writer_job *job);
/* Call it after each change of the database, and when the right to write may have changed. */
void writer_moved(struct writer *writer);

struct writer_status {
	size_t plans;		      /* under way */
	size_t waiting;		      /* plans */
	size_t objects_done, objects; /* plan_progress() of the plans under way */
	/* Since the start: */
	uint64_t done;		    /* plans */
	uint64_t errors;	    /* plans that have ended with an error */
	uint64_t applied;	    /* transactions */
	uint64_t failed;	    /* transactions with a failed compare */
	uint64_t unknown;	    /* transactions given up while the outcome was uncertain */
	struct histogram durations; /* of plans that have succeeded, from their submission */
};
void writer_status(const struct writer *writer, struct writer_status *ret);

#endif
