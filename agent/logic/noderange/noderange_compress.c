/*
 * Noderanges for sets of nodes, word for word as upstream writes them, because its clients know this form. First groups
 * replace their members, if all of them are in the set, the largest group first. Then neighbours in natural order that
 * differ in one number share a bracket. A name in which another number differs ends the bracket and stands alone, so there
 * are no products of brackets; noderange_fold() writes those.
 */
#include "config.h"

#include <string.h>

#include "base/mem.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "noderange/noderange_digits.h"
#include "noderange/noderange_eval.h"

/* The names of the current bracket. */
struct row {
	struct noderange_cut last;
	size_t varies; /* the number that differs; SIZE_MAX: there is only one name */
	uint64_t *numbers;
	size_t n; /* names */
};

static void compress_put_row(struct buf *out, struct row *row)
{
	if (!row->n)
		return;
	noderange_put_begin(out, row->last.name);
	for (size_t i = 0; i <= row->last.n; i++) {
		size_t len;
		const char *text = noderange_cut_text(&row->last, i, &len);

		noderange_put(out, text, len);
		if (i < row->last.n && i == row->varies)
			noderange_put_numbers(out, row->numbers, NULL, row->n, false);
		else if (i < row->last.n)
			noderange_put(out, row->last.name + row->last.at[i],
				noderange_digits_width(row->last.numbers[i]));
	}
	noderange_put_end(out, row->last.name);
	row->n = 0;
}

static bool same_texts(const struct noderange_cut *a, const struct noderange_cut *b)
{
	if (a->n != b->n)
		return false;
	for (size_t i = 0; i <= a->n; i++) {
		size_t of_a, of_b;
		const char *text_a = noderange_cut_text(a, i, &of_a);
		const char *text_b = noderange_cut_text(b, i, &of_b);

		if (of_a != of_b || memcmp(text_a, text_b, of_a) != 0)
			return false;
	}
	return true;
}

/* Can b follow a in a bracket? */
static bool widths_fit(uint64_t a, uint64_t b)
{
	unsigned of_a = noderange_digits_width(a), of_b = noderange_digits_width(b);

	if (of_a == of_b)
		return true;
	return of_b > of_a && !noderange_digits_padded(a) && !noderange_digits_padded(b);
}

static void compress_add(struct buf *out, struct row *row, const struct noderange_cut *cut)
{
	size_t changed = SIZE_MAX, changes = 0;
	bool alone;

	if (row->n && same_texts(&row->last, cut)) {
		for (size_t i = 0; i < cut->n; i++) {
			if (cut->numbers[i] != row->last.numbers[i]) {
				changed = i;
				changes++;
			}
		}
	}
	if (changes == 1 && (row->varies == SIZE_MAX || row->varies == changed) &&
		widths_fit(row->last.numbers[changed], cut->numbers[changed])) {
		if (row->varies == SIZE_MAX)
			row->numbers[0] = row->last.numbers[changed];
		row->varies = changed;
		row->numbers[row->n++] = cut->numbers[changed];
		row->last = *cut;
		return;
	}
	alone = changes && row->varies != SIZE_MAX && !(changes == 1 && row->varies == changed);
	compress_put_row(out, row);
	row->last = *cut;
	row->varies = SIZE_MAX;
	row->n = 1;
	if (alone)
		compress_put_row(out, row);
}

/* Appends sorted names (natsort.h) as upstream abbreviates them: neighbours share one bracket, products of brackets
 * are not used. */
static void noderange_put_compressed(struct buf *out, const char *const *names, size_t n)
{
	struct row row = {.numbers = xcalloc(n + 1, sizeof(*row.numbers))};
	struct noderange_cut cut;

	for (size_t i = 0; i < n; i++) {
		if (i && strcmp(names[i - 1], names[i]) == 0)
			continue;
		noderange_cut(&cut, names[i]);
		compress_add(out, &row, &cut);
	}
	compress_put_row(out, &row);
	free(row.numbers);
}

/* ---- groups ---- */

struct candidate {
	const struct noderange_group *group;
	size_t members;
};

static int largest_first(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	if (x->members != y->members)
		return x->members < y->members ? 1 : -1;
	return (x->group->created < y->group->created) - (x->group->created > y->group->created);
}

/* Chooses groups whose members are all in rest, and removes these members from rest. Returns how many names of groups are
 * in chosen. A group is not used if a node has the same name, because a noderange finds the node. */
static size_t compress_choose(const struct noderange_source *source,
	const struct noderange_group *groups, size_t n, struct bitset *rest, const char **chosen)
{
	CLEANUP(freep) struct candidate *candidates = xcalloc(n + 1, sizeof(*candidates));
	size_t left = bitset_count(rest), n_chosen = 0, n_candidates = 0;
	uint32_t node;

	for (size_t i = 0; i < n; i++) {
		size_t members = bitset_count(groups[i].members);

		if (members && members <= left && !source->node(source->arg, groups[i].name, &node))
			candidates[n_candidates++] = (struct candidate){&groups[i], members};
	}
	qsort(candidates, n_candidates, sizeof(*candidates), largest_first);
	for (size_t i = 0; i < n_candidates && left; i++) {
		const struct noderange_group *group = candidates[i].group;

		if (candidates[i].members > left || !bitset_within(group->members, rest))
			continue;
		bitset_subtract(rest, group->members);
		left -= candidates[i].members;
		chosen[n_chosen++] = group->name;
	}
	return n_chosen;
}

uint32_t *noderange_sorted_nodes(const struct noderange_source *source, const struct bitset *set)
{
	const uint32_t *ranks = source->ranks(source->arg);
	CLEANUP(bitset_done) struct bitset ranked = BITSET_INIT;
	CLEANUP(freep) uint32_t *by_rank = NULL;
	uint32_t *sorted = xcalloc(bitset_count(set) + 1, sizeof(*sorted));
	uint32_t it, most = 0;
	size_t n = 0;

	bitset_foreach (it, set)
		most = MAX(most, ranks[it]);
	by_rank = xcalloc((size_t)most + 1, sizeof(*by_rank));
	bitset_foreach (it, set) {
		by_rank[ranks[it]] = it;
		bitset_add(&ranked, ranks[it]);
	}
	bitset_foreach (it, &ranked)
		sorted[n++] = by_rank[it];
	return sorted;
}

char *noderange_abbreviate(const struct noderange_source *source, const char *const *names,
	size_t n, const struct noderange_group *groups, size_t n_groups)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	CLEANUP(freep) uint32_t *sorted = NULL;
	CLEANUP(freep) const char **rest = xcalloc(n + 1, sizeof(*rest));
	CLEANUP(freep) const char **chosen = xcalloc(n_groups + 1, sizeof(*chosen));
	size_t n_rest = 0, n_unknown, n_nodes, n_chosen;
	struct buf out;
	uint32_t node;

	for (size_t i = 0; i < n; i++) {
		if (source->node(source->arg, names[i], &node))
			bitset_add(&nodes, node);
		else
			rest[n_rest++] = names[i];
	}
	n_unknown = n_rest;
	n_chosen = compress_choose(source, groups, n_groups, &nodes, chosen);
	natsort_sort(chosen, n_chosen);
	sorted = noderange_sorted_nodes(source, &nodes);
	n_nodes = bitset_count(&nodes);
	for (size_t i = 0; i < n_nodes; i++)
		rest[n_rest++] = source->name(source->arg, sorted[i]);
	if (n_unknown)
		natsort_sort(rest, n_rest);
	buf_init(&out, noderange_put_max(rest, n_rest) + noderange_put_max(chosen, n_chosen));
	noderange_put(&out, "", 0);
	noderange_put_compressed(&out, chosen, n_chosen);
	noderange_put_compressed(&out, rest, n_rest);
	return buf_take(&out);
}
