/*
 * struct noderange_list: different names, numbered from 0 in the order in which they were added.
 *
 * All names are in one pool of bytes. The hash table is built when it is first needed, so that names that are known
 * to differ are appended without it.
 */
#ifndef NODERANGE_NODERANGE_LIST_H
#define NODERANGE_NODERANGE_LIST_H

#include <stddef.h>
#include <stdint.h>

#include "base/macros.h"

#define NODERANGE_POOL_MAX ((size_t)64 << 20) /* bytes of all names */

struct noderange_list {
	char *pool;
	size_t len, cap;
	uint32_t *at; /* offsets into the pool */
	size_t n;
	uint64_t *slots; /* hash table: upper half of the hash, then number + 1; 0: free */
	size_t n_slots;	 /* a power of 2 */
	uintptr_t
		key; /* of the hash: the address of the first slots, which differs in each process */
	size_t indexed; /* names that are in the slots */
};

void noderange_list_done(struct noderange_list *list);
static inline const char *noderange_list_name(const struct noderange_list *list, size_t i)
{
	return list->pool + list->at[i];
}
/* Builds or enlarges the hash table for n more names. Optional: avoids growing step by step. */
void noderange_list_expect(struct noderange_list *list, size_t n);
/* Adds a name that the caller knows is not in the list. -EMSGSIZE: the pool is full. */
[[nodiscard]] int noderange_list_append(struct noderange_list *list, const char *name, size_t len);
/* Adds the name unless it is in the list; *ret is its number. -EMSGSIZE. */
[[nodiscard]] int noderange_list_add(
	struct noderange_list *list, const char *name, size_t len, uint32_t *ret);
/* Returns false if the name is not in the list. */
bool noderange_list_find(struct noderange_list *list, const char *name, size_t len, uint32_t *ret);

#endif
