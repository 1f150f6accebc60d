/*
 * Nodes and groups for readers. Nodes are kept in an array in natural order. The next reader
 * removes and inserts what has changed since the last one, so that a few new nodes among many cost
 * little.
 */
#include "config.h"
#include "model/db_private.h"

#include <string.h>

#include "base/mem.h"
#include "noderange/natsort.h"

/* ---- natural order ---- */

void db_order_free(struct db_order *order)
{
	free(order->sorted);
	free(order->ranks);
	bitset_done(&order->changed);
	free(order);
}

/* After this many changes the order is updated at once. Left to the next reader, the creation of
 * many nodes would hold up the loop for a tenth of a second. */
#define CHANGED_MAX 4096

/* The names of the nodes that were created, in natural order; *ret is new. */
static size_t db_order_added(const struct db *db, const struct db_order *order, const char ***ret)
{
	const char **added = xcalloc(bitset_count(&order->changed) + 1, sizeof(*added));
	size_t n = 0;
	uint32_t it;

	bitset_foreach (it, &order->changed) {
		if (bitset_has(&db->all, it))
			added[n++] = db->nodes.at[it]->name;
	}
	natsort_sort(added, n);
	*ret = added;
	return n;
}

static void db_order_remove_changed(struct db_order *order)
{
	size_t n = 0;

	for (size_t i = 0; i < order->n; i++) {
		if (!bitset_has(&order->changed, order->sorted[i]))
			order->sorted[n++] = order->sorted[i];
	}
	order->n = n;
}

/* How many of the first `end` nodes come before that name. */
static size_t db_order_lower_bound(
	const struct db *db, const struct db_order *order, size_t end, const char *name)
{
	size_t low = 0;

	while (low < end) {
		size_t middle = low + (end - low) / 2;

		if (natsort_compare(db->nodes.at[order->sorted[middle]]->name, name) < 0)
			low = middle + 1;
		else
			end = middle;
	}
	return low;
}

/* From the last to the first, so that each node is moved once, to its final index. */
static void db_order_insert(
	const struct db *db, struct db_order *order, const char *const *added, size_t n)
{
	size_t old = order->n;

	order->n += n;
	if (order->n > order->room) {
		order->room = order->n + order->n / 4;
		order->sorted = xrealloc(order->sorted, order->room, sizeof(*order->sorted));
	}
	while (n-- > 0) {
		size_t at = db_order_lower_bound(db, order, old, added[n]);

		memmove(order->sorted + at + n + 1, order->sorted + at,
			(old - at) * sizeof(*order->sorted));
		order->sorted[at + n] =
			db_object_find(db, false, added[n], strlen(added[n]))->number;
		old = at;
	}
}

static const struct db_order *db_order_update(const struct db *db)
{
	CLEANUP(freep) const char **added = NULL;
	struct db_order *order = db->order;
	size_t n;

	if (bitset_empty(&order->changed))
		return order;
	n = db_order_added(db, order, &added);
	db_order_remove_changed(order);
	db_order_insert(db, order, added, n);
	if (db->nodes.end > order->ranks_room) {
		order->ranks_room = db->nodes.end + db->nodes.end / 4;
		order->ranks = xrealloc(order->ranks, order->ranks_room, sizeof(*order->ranks));
		memset(order->ranks, 0, order->ranks_room * sizeof(*order->ranks));
	}
	for (size_t i = 0; i < order->n; i++)
		order->ranks[order->sorted[i]] = (uint32_t)i;
	bitset_reset(&order->changed);
	order->n_changed = 0;
	return order;
}

void db_order_changed(struct db *db, uint32_t node)
{
	bitset_add(&db->order->changed, node);
	if (++db->order->n_changed >= CHANGED_MAX)
		db_order_update(db);
}

const uint32_t *db_ranks(const struct db *db)
{
	return db_order_update(db)->ranks;
}

static int compare_ranks(const void *a, const void *b)
{
	uint32_t rank_a = *(const uint32_t *)a, rank_b = *(const uint32_t *)b;

	return (rank_a > rank_b) - (rank_a < rank_b);
}

/* For a small set the ranks of its nodes are sorted; for a large one the array of all nodes is
 * filtered. */
size_t db_sorted(const struct db *db, const struct bitset *set, uint32_t **ret)
{
	const struct db_order *order = db_order_update(db);
	size_t count = bitset_count(set), n = 0;
	uint32_t *sorted = xcalloc(count + 1, sizeof(*sorted));
	uint32_t it;

	*ret = sorted;
	if (count > order->n / 16) {
		for (size_t i = 0; i < order->n && n < count; i++) {
			if (bitset_has(set, order->sorted[i]))
				sorted[n++] = order->sorted[i];
		}
		return n;
	}
	bitset_foreach (it, set) {
		if (bitset_has(&db->all, it))
			sorted[n++] = order->ranks[it];
	}
	qsort(sorted, n, sizeof(*sorted), compare_ranks);
	for (size_t i = 0; i < n; i++)
		sorted[i] = order->sorted[sorted[i]];
	return n;
}

/* ---- nodes ---- */

size_t db_node_count(const struct db *db)
{
	return db->nodes.end - db->nodes.n_unused;
}

/* Nodes are mostly looked up in the order in which they were created. Then the next number is the
 * right one, and no hash table has to be searched, which would wait for memory at each step. */
static bool db_node_is_next(const struct db *db, const char *name)
{
	uint32_t next = db->order->found + 1;

	return next < db->nodes.end && db->nodes.at[next] &&
	       strcmp(db->nodes.at[next]->name, name) == 0;
}

bool db_node_find(const struct db *db, const char *name, uint32_t *ret)
{
	const struct db_object *node;

	if (db_node_is_next(db, name)) {
		*ret = ++db->order->found;
		return true;
	}
	node = db_object_find(db, false, name, strlen(name));
	if (!node || !node->exists)
		return false;
	*ret = db->order->found = node->number;
	return true;
}

const char *db_node_name(const struct db *db, uint32_t node)
{
	return db->nodes.at[node]->name;
}

const struct bitset *db_nodes(const struct db *db)
{
	return &db->all;
}

size_t db_node_groups(const struct db *db, uint32_t number, const uint32_t **ret)
{
	struct db_node *node = db_node_at(db, number);

	if (node->numbers_epoch != db->groups_epoch) {
		node->numbers = xrealloc(node->numbers, node->n_groups, sizeof(*node->numbers));
		node->n_numbers = 0;
		for (uint32_t i = 0; i < node->n_groups; i++) {
			if (node->groups[i]->object.exists)
				node->numbers[node->n_numbers++] = node->groups[i]->object.number;
		}
		node->numbers_epoch = db->groups_epoch;
	}
	*ret = node->numbers;
	return node->n_numbers;
}

/* ---- groups ---- */

bool db_group_find(const struct db *db, const char *name, uint32_t *ret)
{
	const struct db_object *group = db_object_find(db, true, name, strlen(name));

	if (!group || !group->exists)
		return false;
	*ret = group->number;
	return true;
}

const char *db_group_name(const struct db *db, uint32_t group)
{
	return db->groups.at[group]->name;
}

size_t db_groups_sorted(const struct db *db, uint32_t **ret)
{
	CLEANUP(freep) const char **names = xcalloc(db->groups.end, sizeof(*names));
	uint32_t *sorted = xcalloc(db->groups.end, sizeof(*sorted));
	size_t n = 0;

	for (uint32_t i = 0; i < db->groups.end; i++) {
		if (db->groups.at[i])
			names[n++] = db->groups.at[i]->name;
	}
	natsort_sort(names, n);
	for (size_t i = 0; i < n; i++)
		(void)db_group_find(db, names[i], &sorted[i]);
	*ret = sorted;
	return n;
}

bool db_group_exists(const struct db *db, uint32_t group)
{
	return group < db->groups.end && db->groups.at[group];
}

const struct bitset *db_group_members(const struct db *db, uint32_t group)
{
	return &db_group_at(db, group)->members;
}

static const struct db_item *db_read_noderange_of(const struct db *db, uint32_t group)
{
	return db_item_find(db->groups.at[group], db->noderange_name);
}

const char *db_group_noderange(const struct db *db, uint32_t group)
{
	return db_group_at(db, group)->dynamic ? db_read_noderange_of(db, group)->text->text : "";
}

int64_t db_group_created(const struct db *db, uint32_t group)
{
	const struct db_item *item = db_read_noderange_of(db, group);

	return item ? item->mod_revision : 0;
}

const char *db_group_leaving(const struct db *db, uint32_t group)
{
	return db_group_at(db, group)->leaving ? db_read_noderange_of(db, group)->text->text : NULL;
}
