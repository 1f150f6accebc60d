/*
 * struct noderange_space: finds the brackets for names that differ only in their numbers; private to this folder.
 *
 * The numbers of a name are a point in a space with a dimension for each of them. A text with brackets is a box: a set
 * of values in each dimension. Call init with all names, then join, which makes as few boxes as it can, then put.
 */
#ifndef NODERANGE_NODERANGE_SPACE_H
#define NODERANGE_NODERANGE_SPACE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "noderange/noderange_digits.h"

/* One dimension. A box has an id here: below n_values that of a single value, from there on that of a set of values. */
struct noderange_dimension {
	uint64_t *values; /* rising */
	uint32_t n_values;
	struct noderange_set {
		uint32_t at, n;
	} * sets;	   /* the set with the id n_values + i is sets[i] */
	uint32_t *members; /* of all sets, each rising */
	uint32_t n_sets, n_members, members_cap;
	uint32_t *slots; /* hash table of sets by their members: index + 1 */
	uint32_t n_slots;
};

struct noderange_space {
	struct noderange_cut like; /* one of the names */
	size_t n_dims;
	struct noderange_dimension dims[NODERANGE_DIMENSIONS];
	uint32_t *boxes; /* for each box n_dims ids */
	size_t n_boxes;
	/* buffers, allocated once */
	uint32_t *joined;
	uint32_t *slots; /* hash table of boxes by all dimensions but one: index + 1 */
	size_t n_slots;
	uint32_t *alike, *starts, *order, *gathered;
	uint64_t *seen;
};

/* numbers: those of n names, like->n for each. like: one of these names, which must outlive the space. n and like->n are
 * not 0, n is below 2^31. */
void noderange_space_init(struct noderange_space *space, const struct noderange_cut *like,
	const uint64_t *numbers, size_t n);
void noderange_space_done(struct noderange_space *space);
/* Joins boxes in one dimension after the other, beginning with `from`, until no box can be joined. */
void noderange_space_join(struct noderange_space *space, size_t from, bool backwards);
/* Appends the boxes as a noderange, in natural order. */
void noderange_space_put(struct noderange_space *space, struct buf *out);

#endif
