#include "config.h"
#include "model/db_table.h"

#include "base/mem.h"

#define FIRST_BUCKETS 16

void table_done(struct table *table)
{
	free(table->buckets);
	*table = (struct table){NULL};
}

struct table_link *table_take(struct table *table)
{
	for (; table->n_buckets > 0; table->n_buckets--) {
		struct table_link **bucket = &table->buckets[table->n_buckets - 1];
		struct table_link *link = *bucket;

		if (link) {
			*bucket = link->next;
			return link;
		}
	}
	table_done(table);
	return NULL;
}

/* The objects of a bucket that does not exist yet are in the one that half the mask gives. */
static size_t bucket_index(const struct table *table, uint64_t hash)
{
	size_t index = hash & table->mask;

	return index < table->n_buckets ? index : index & (table->mask >> 1);
}

static struct table_link **bucket_of(const struct table *table, uint64_t hash)
{
	return &table->buckets[bucket_index(table, hash)];
}

/* Adds a bucket, and moves its objects there from the bucket that had them. */
static void table_grow(struct table *table)
{
	size_t fresh = table->n_buckets;
	struct table_link **from, *link;

	if (fresh == table->room) {
		table->room *= 2;
		table->buckets = xrealloc(table->buckets, table->room, sizeof(*table->buckets));
	}
	if (fresh > table->mask)
		table->mask = 2 * table->mask + 1;
	table->buckets[fresh] = NULL;
	table->n_buckets++;
	from = &table->buckets[fresh & (table->mask >> 1)];
	while ((link = *from)) {
		if (bucket_index(table, link->hash) == fresh) {
			*from = link->next;
			link->next = table->buckets[fresh];
			table->buckets[fresh] = link;
		} else {
			from = &link->next;
		}
	}
}

void table_add(struct table *table, struct table_link *link, uint64_t hash)
{
	struct table_link **bucket;

	if (!table->buckets) {
		table->buckets = xcalloc(FIRST_BUCKETS, sizeof(*table->buckets));
		table->n_buckets = table->room = FIRST_BUCKETS;
		table->mask = FIRST_BUCKETS - 1;
	} else if (table->count >= table->n_buckets) {
		table_grow(table);
	}
	bucket = bucket_of(table, hash);
	link->hash = hash;
	link->next = *bucket;
	*bucket = link;
	table->count++;
}

void table_remove(struct table *table, struct table_link *link)
{
	struct table_link **at = bucket_of(table, link->hash);

	while (*at != link)
		at = &(*at)->next;
	*at = link->next;
	table->count--;
}

static struct table_link *table_skip_to_hash(struct table_link *link, uint64_t hash)
{
	while (link && link->hash != hash)
		link = link->next;
	return link;
}

struct table_link *table_first(const struct table *table, uint64_t hash)
{
	return table->buckets ? table_skip_to_hash(*bucket_of(table, hash), hash) : NULL;
}

struct table_link *table_next(const struct table_link *link)
{
	return table_skip_to_hash(link->next, link->hash);
}

struct table_link *table_each(const struct table *table, const struct table_link *last)
{
	size_t i = 0;

	if (last && last->next)
		return last->next;
	if (last)
		i = bucket_index(table, last->hash) + 1;
	for (; i < table->n_buckets; i++) {
		if (table->buckets[i])
			return table->buckets[i];
	}
	return NULL;
}
