/*
 * struct undo_reader: reads from etcd's former revisions what one command has written.
 *
 * Each transaction of a command puts its entry of history, behind the command's own keys (write/writer.h). A watch replays the
 * revisions from the entry's creation to its last change, and has the operations of a transaction in their order:
 *
 *     revision 810   nodes/n1/…  nodes/n2/…  edits/A                        A has n1 and n2
 *     revision 811   nodes/n9/…  history/…                                  a failover
 *     revision 812   nodes/n7/…  edits/B  nodes/n3/…  edits/A  nodes/n8/…   A has n3; n8 has made a report
 *
 * So the cost depends on the command and on what etcd has written since, not on the size of the database.
 */
#ifndef BACKUP_UNDO_READER_H
#define BACKUP_UNDO_READER_H

struct history_entry;
struct member;
struct undo;
struct undo_reader;

/* Called once, from the loop; it may free the reader. -ESTALE: etcd has compacted the revisions. */
typedef void undo_read_fn(int rc, const char *why, void *arg);

/* The arguments must outlive the reader. */
struct undo_reader *undo_reader_new(struct member *member, const struct history_entry *entry,
	struct undo *undo, undo_read_fn *done, void *arg);
void undo_reader_free(struct undo_reader *reader); /* NULL is fine */

#endif
