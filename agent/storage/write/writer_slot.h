/*
 * struct writer_slot: commits transactions one at a time. Each is applied at most once, however often it is sent, and
 * its outcome becomes certain sooner or later.
 *
 * Why the compares of a change are not enough. If the answer to a transaction is lost, the transaction may have been
 * applied, and a duplicate may still be on its way: in the buffer of a stopped etcd member, or because libcurl has
 * sent it twice. A compare with a mod_revision makes a duplicate harmless, because no revision occurs twice. "There is
 * no such key" does not: it holds again when somebody has deleted the key meanwhile, and the duplicate would bring the
 * key back. And a key that is missing may never have been written, or written and deleted by somebody else.
 *
 * Therefore each transaction carries a ticket. The slot is a key in etcd that only this member writes. Each
 * transaction compares the slot's mod_revision with the known one and puts its own id there. All duplicates compare
 * the same revision, so at most one is applied, and the slot names the last applied transaction.
 *
 * When the outcome is uncertain (no answer, or a failed compare), the slot is closed: a second, small transaction
 * compares the same mod_revision and puts a mark. If it is applied, no duplicate of the first one was or will be. If
 * its compare fails, the slot tells: with the id of the first transaction in it, that one was applied, at the slot's
 * mod_revision; otherwise it never was. Closing is repeated until there is an answer, which is safe. Nothing else is
 * written before.
 *
 * An etcd that is out of space accepts no mark. The slot is read instead, which is sufficient if etcd itself has
 * answered the transaction. A transaction that is given up while its outcome is uncertain ends as WRITER_UNKNOWN; the
 * slot's next transaction compares the same mod_revision, so it can't be applied beside a late duplicate.
 *
 * Anybody may read the key. Nobody else may write it while the member runs: if an answer is lost at the same moment,
 * that could hide that the transaction was applied.
 */
#ifndef WRITE_WRITER_SLOT_H
#define WRITE_WRITER_SLOT_H

#include <stdint.h>

#include "etcd/client.h"

struct loop;
struct writer_slot;

/* What the slot adds to a transaction, for etcd_txn_fits(). */
#define WRITER_SLOT_COMPARES 1
#define WRITER_SLOT_OPS	     1
#define WRITER_SLOT_BYTES    1024

enum writer_end {
	WRITER_APPLIED,
	WRITER_FAILED, /* not applied and never will be: a compare failed, it was lost, or it has to be smaller */
	WRITER_REFUSED, /* not applied and never will be: etcd refused it, or it was given up before it was sent */
	WRITER_UNKNOWN, /* given up while the outcome was uncertain */
};

/* Called once, from the loop; the slot is free then. revision: WRITER_APPLIED: where it was applied. WRITER_FAILED: the
 * change that made a compare fail is not newer than this revision. */
typedef void writer_slot_fn(enum writer_end end, int64_t revision, const char *why, void *arg);

/* run must differ from that of each other run of the agent. key and run are copied. */
struct writer_slot *writer_slot_new(
	struct loop *loop, struct etcd *etcd, const char *key, const char *run);
/* done is not called any more. NULL is fine. */
void writer_slot_free(struct writer_slot *slot);
/* Takes txn, whose ETCD_ELSE must be empty. The slot must be free. */
void writer_slot_commit(
	struct writer_slot *slot, struct etcd_txn *txn, writer_slot_fn *done, void *arg);
/* Makes one last attempt to find out the outcome if it is uncertain; done is called within about 4 s, or 10 s
 * for a wide transaction. Without effect on a free slot. */
void writer_slot_give_up(struct writer_slot *slot);
/* The last error from etcd for this transaction; "" if there was none. */
const char *writer_slot_trouble(const struct writer_slot *slot);
/* True if the present transaction may have been applied. */
bool writer_slot_in_doubt(const struct writer_slot *slot);

#endif
