/*
 * struct own_table: keeps the key attributes/NAME equal to the table of the confluent that is installed on this server
 * (expression/catalog.h). The key has no lease, so commands accept the same attributes while the member is offline. A server that
 * has never had confluent has no key, unless it was upgraded (copy/member_tables.h).
 *
 * The file is read every few seconds, by a thread of its own, because it may be on a file server that does not answer.
 */
#ifndef DATABASE_OWN_TABLE_H
#define DATABASE_OWN_TABLE_H

struct loop;
struct member;
struct own_table;

struct own_table *own_table_new(struct loop *loop, struct member *member);
/* Before the member; NULL is fine. */
void own_table_free(struct own_table *table);
/* Call it after each change of the cache, or of the right to write. */
void own_table_update(struct own_table *table);

#endif
