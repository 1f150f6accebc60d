/*
 * struct table: a hash table of objects that embed a link. The caller hashes with a keyed hash
 * (base/hash.h), compares objects of equal hash, and owns the objects. The table grows by one
 * bucket with each object (linear hashing, Litwin 1980), so that no addition moves all of them. It
 * never shrinks.
 */
#ifndef MODEL_DB_TABLE_H
#define MODEL_DB_TABLE_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"

struct table_link {
	struct table_link *next;
	uint64_t hash;
};

struct table {
	struct table_link **buckets; /* NULL while empty */
	size_t n_buckets, room;
	size_t mask; /* the next power of two, less 1 */
	size_t count;
};

/* Frees the buckets, not the objects. */
void table_done(struct table *table);
/* Removes any object from a table that is being freed, so that the caller can free the object. NULL:
 * none is left, and the buckets are freed. */
struct table_link *table_take(struct table *table);
void table_add(struct table *table, struct table_link *link, uint64_t hash);
void table_remove(struct table *table, struct table_link *link);
/* The first object of this hash, and the next one of the same hash; NULL: no more. */
struct table_link *table_first(const struct table *table, uint64_t hash);
struct table_link *table_next(const struct table_link *link);
/* Iterates over all objects in any order: begin with NULL. `last` must still be in the table. */
struct table_link *table_each(const struct table *table, const struct table_link *last);

#define table_entry(link, type, member) CONTAINER_OF(link, type, member)

#endif
