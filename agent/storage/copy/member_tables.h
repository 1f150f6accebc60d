/*
 * Passes to a struct db what the members' keys say about attributes (model/db_catalog.h): the tables of their confluents, and
 * whether they read confluent's names.
 */
#ifndef COPY_MEMBER_TABLES_H
#define COPY_MEMBER_TABLES_H

#include <stddef.h>

struct db;
struct other_keys;
struct store_kv;

/* Flags for the parts that are out of date. */
enum { MEMBER_TABLES_CATALOG = 1, MEMBER_TABLES_READERS = 2 };

/* Returns the parts that depend on this key, which need not end with a NUL. */
unsigned member_tables_depend_on(const char *key, size_t len);
void member_tables_update(struct db *db, const struct other_keys *others, unsigned parts);
/* True if this record members/NAME is from a release that stored former names. Such a member's first key attributes/NAME shows that
 * it has been upgraded. record may be NULL. */
bool member_tables_record_is_former(const struct store_kv *record);

#endif
