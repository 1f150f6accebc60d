/*
 * struct move_log: finds the nodes that get another manager by the units of one plan, and records that in the history.
 *
 * It compares values in effect (model/preview.h), so it makes no difference whether the command sets collective.manager, changes
 * a node's groups, a group, or an attribute that an expression refers to. A node that is removed has an entry of its own.
 *
 * The entries of HISTORY_MOVED are written by the transactions that make the changes. Several of these are under way at a time, and
 * any may fail. So each slot of the writer has its own entry, with what that slot has applied, and begins another when it is full.
 */
#ifndef WRITE_MOVE_LOG_H
#define WRITE_MOVE_LOG_H

#include <stddef.h>

struct db;
struct history_entry;
struct move_log;
struct plan_unit;

/* command: the plan's entry, which is copied. If that is of HISTORY_MOVED, the command writes its own entry later. */
struct move_log *move_log_new(const struct history_entry *command, const char *member);
void move_log_free(struct move_log *log); /* NULL is fine */

/* Begins with the next unit, and forgets the previous one unless that was taken. */
void move_log_begin(struct move_log *log, const struct db *db, const struct plan_unit *unit);
/* Examines at most *budget of the unit's nodes, and subtracts their number. True: call it again, in a later step. */
bool move_log_examine(struct move_log *log, const struct db *db, size_t *budget);
/* True: a transaction with this unit needs room for an entry. */
bool move_log_has_moves(const struct move_log *log);
/* The unit was added to the transaction. */
void move_log_take(struct move_log *log);
/* The transaction is complete. Returns the entry that it has to write, which the log keeps; NULL: none. */
const struct history_entry *move_log_entry(struct move_log *log, size_t slot);
/* The last transaction of the slot was applied. */
void move_log_applied(struct move_log *log, size_t slot);

#endif
