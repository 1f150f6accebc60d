/*
 * struct undo_reader: reads from etcd's former revisions what some commands have written.
 *
 * Each transaction of a command puts its entry of history, with the objects that the command writes in it (write/writer.h).
 * The entry as it was one revision earlier is that of the command's previous transaction:
 *
 *     revision 810   edits/A: nodes/n1,nodes/n2
 *     revision 811   a failover
 *     revision 812   edits/B: nodes/n7    edits/A: nodes/n3    a report of n8
 *
 * For A, the reader compares n1 and n2 at 809 and 810, and n3 at 811 and 812. So the cost depends on the command alone. A
 * watch would be simpler, but etcd loads all later revisions for it, and answers nobody meanwhile.
 *
 * The entry of a restore also names the accounts that each transaction writes.
 *
 * Entries before 0.7.0 name only the objects of the whole command. Its nodes are compared before the first transaction and
 * after the last.
 */
#ifndef BACKUP_UNDO_READER_H
#define BACKUP_UNDO_READER_H

#include "base/err.h"

struct etcd;
struct history_entry;
struct undo_reader;
struct undo_write;

/* Gets the writes in their order. An error means that there are too many. */
typedef int undo_write_fn(const struct undo_write *write, void *arg);
/* Called once, perhaps within undo_reader_start(); it may free the reader. -ESTALE: etcd has compacted the revisions. */
typedef void undo_read_fn(int rc, const char *why, void *arg);

/* The arguments must outlive the reader. */
struct undo_reader *undo_reader_new(struct etcd *etcd, const char *prefix);
/* Call it first. The reader then gives only the writes of the nodes and groups that `wanted` accepts, and none of accounts. */
typedef bool undo_wanted_fn(bool node, const char *name, void *arg);
void undo_reader_select(struct undo_reader *reader, undo_wanted_fn *wanted, void *arg);
/* Adds a command, in any order. -E2BIG: there are too many. */
[[nodiscard]] int undo_reader_add(
	struct undo_reader *reader, struct history_entry *entry, struct err *err);
void undo_reader_start(
	struct undo_reader *reader, undo_write_fn *take, undo_read_fn *done, void *arg);
void undo_reader_free(struct undo_reader *reader); /* NULL is fine */

#endif
