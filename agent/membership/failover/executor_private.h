/*
 * Shared by the files of the executor:
 *
 *     executor.c          the view, batches and their outcome, when to scan
 *     executor_plan.c     scans, and the plans made from them; the order to rebalance
 *     executor_txn.c      the transaction of a batch, with its entries of history
 *     executor_summary.c  what the last scan has shown, for `show` and the log
 *     executor_outlook.c  which nodes would be left without a manager if theirs failed
 */
#ifndef FAILOVER_EXECUTOR_PRIVATE_H
#define FAILOVER_EXECUTOR_PRIVATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/text.h"
#include "base/usec.h"
#include "copy/replica.h"
#include "core/failover.h"
#include "core/planner.h"
#include "failover/executor.h"
#include "record/history.h"
#include "write/writer_slot.h"

struct etcd_txn;
struct node_scan;

#define EXECUTOR_CAUSES (PLANNER_BALANCED + 1)

/* How many nodes moved, by old and new manager. */
struct executor_tally {
	struct history_count at[HISTORY_FROM_TO_MAX];
	size_t n;
	size_t nodes; /* in all */
};

/* An earlier pair has the same old manager. */
static inline bool failover_executor_tally_repeats(const struct executor_tally *tally, size_t i)
{
	for (size_t j = 0; j < i; j++) {
		if (text_eq(tally->at[i].from, tally->at[j].from))
			return true;
	}
	return false;
}

/* An entry of history. While a plan is being carried out, each transaction of a slot rewrites its
 * entry with the new counts. The entry is part of the transaction, so what it says has happened. */
struct executor_entry {
	char key[HISTORY_KEY_MAX]; /* "": the next transaction creates a new entry */
	usec_t at;
	struct executor_tally tally;
	int64_t assigned; /* the latest revision at which one of the nodes got its manager or candidates */
};

/* Why the managers of the nodes in an entry are gone, new (executor_gone.c). */
char *failover_executor_why_gone(
	const struct failover_env *env, const struct executor_entry *entry);
/* The servers of all former managers were shut down. */
bool failover_executor_all_shut_down(
	const struct failover_env *env, const struct executor_tally *tally);
/* Why an administrator intended that this member is absent, as a reason for the history; NULL: nobody did. */
const char *failover_executor_planned(
	const struct failover_env *env, const struct roster_member *m);
/* Adds at most max entries for members whose going or return the history lacks, and returns their number. */
size_t failover_executor_put_presence(
	struct failover_executor *executor, struct etcd_txn *txn, size_t max);

struct executor_slot {
	struct failover_executor *executor;
	unsigned index;
	struct writer_slot *slot;
	bool busy;
	/* By enum planner_cause: the entries in etcd, and as the transaction under way writes
	 * them. */
	struct executor_entry written[EXECUTOR_CAUSES], sent[EXECUTOR_CAUSES];
	size_t moves; /* in the transaction under way */
	int64_t left; /* how many moves the order to rebalance has left after this transaction; -1: it does not touch the order */
};

/* The plan that is being carried out. */
struct failover_executor_plan {
	uint64_t number;
	size_t moves, done;
	usec_t began;
	char batch[48]; /* marks its entries of history */
	bool exact;	/* a transaction has failed: compare each key by itself */
	struct executor_tally tally[EXECUTOR_CAUSES]; /* of entries that have ended */
	/* The managers whose failover is counted when its last node has moved, which may take several plans. */
	char failed[HISTORY_FROM_TO_MAX][NAME_MAX_LEN + 1];
	size_t n_failed;
};

struct failover_executor {
	const struct failover_env *env;
	struct failover *core;
	struct loop_timer *timer;
	struct replica_listener listener;
	struct executor_slot slots[FAILOVER_SLOTS];
	char run[32];
	uint64_t serial, serial_hash;
	uint64_t members_hash,
		members_changes; /* the part of the members in it, and when it was made */
	struct failover_executor_plan plan;
	struct failover_executor_totals totals;

	struct node_scan *scan;		    /* under way: for a plan, or only for the summary */
	uint64_t scan_serial, scan_changes; /* serial and db_changes() when the latest one began */
	bool steady;			    /* that has ended, and no manager has to lose a node */
	struct node_scan *last; /* the last complete one: of the plan's moves, and of the summary */
	usec_t scanned_at;
	bool summary_due;

	/* executor_outlook.c */
	struct node_scan *outlook_scan;
	usec_t outlook_next; /* when the next scan may begin */
	struct failover_executor_outlook outlook;

	/* the order to rebalance as this member wrote it last; the copy may not have it yet */
	int64_t order_mod, order_left;
	struct etcd_call *order_call;
	/* shortening history, and adding to it who went and returned */
	uint64_t presence_changes; /* roster_changes() when nothing was left to add; 0: unknown */
	struct etcd_call *prune_call;
	int64_t pruned;
	usec_t prune_at;
	/* as they are in the log */
	size_t logged_orphans;
	size_t logged_invalid;	/* nodes whose candidates can't be used */
	bool logged_over_limit; /* roster_over_limit() */
	struct report *orphans_report, *invalid_report, *over_limit_report;
};

/* The revision of the order to rebalance, and how many moves it has left. False: there is no order,
 * or no move left. */
bool failover_executor_order(
	const struct failover_executor *executor, int64_t *ret_mod, int64_t *ret_left);
/* A transaction with the first *ret_n of these moves, as many as fit. Moves that are no longer
 * called for are skipped, and count as done. NULL: no move was left, or this member does not
 * lead. */
struct etcd_txn *failover_executor_txn(struct failover_executor *executor,
	struct executor_slot *slot, const struct planner_move *moves, size_t n, size_t *ret_n);
/* Call it with the transaction's outcome, before the slot is used again. */
void failover_executor_txn_ended(
	struct executor_slot *slot, enum failover_end end, int64_t revision);
/* Ends the slot's entry of history: adds its counts to the plan's, and begins a new entry. */
void failover_executor_entry_end(struct executor_slot *slot, enum planner_cause cause);

/* Gives the state machine the present view, and carries out its actions. */
void failover_executor_update(struct failover_executor *executor);
/* Starts a scan for a plan, which ends with failover_planned(), or only for the summary. */
void failover_executor_scan(struct failover_executor *executor, bool for_plan);
/* Logs the moves that are not in the log yet. Call it when no transaction is under way. */
void failover_executor_plan_log(struct failover_executor *executor);
/* Logs what is new in the last scan; for the leader. */
void failover_executor_summary_log(struct failover_executor *executor);
/* executor_outlook.c */
void failover_executor_outlook_done(struct failover_executor *executor);
/* Starts a scan if one is due. Returns when to call it again. */
usec_t failover_executor_outlook_update(struct failover_executor *executor);

#endif
