/*
 * The index by collective.manager. A change only marks the nodes whose manager may be another one
 * now: the node itself, or the members of a group. A change of any other attribute marks those of
 * them whose manager is an expression, since it may refer to that attribute. The next update
 * determines the managers of the marked nodes, and records which have changed.
 *
 * There may be as many managers as nodes (collective.manager={node}), so each manager has a list of
 * its nodes, and not a set, which would need a bit for every node there is.
 */
#include "config.h"
#include "model/db_private.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"

void db_managed_node_changed(struct db *db, const struct db_node *node, const struct db_name *name)
{
	if (!node->object.exists)
		return;
	if (!name || name == db->manager_name ||
		bitset_has(&db->managed->depending, node->object.number))
		bitset_add(&db->managed->dirty, node->object.number);
}

void db_managed_group_changed(
	struct db *db, const struct db_group *group, const struct db_name *name)
{
	CLEANUP(bitset_done) struct bitset depending = BITSET_INIT;

	if (!name || name == db->manager_name) {
		bitset_unite(&db->managed->dirty, &group->members);
	} else if (!bitset_empty(&db->managed->depending)) {
		bitset_copy(&depending, &group->members);
		bitset_intersect(&depending, &db->managed->depending);
		bitset_unite(&db->managed->dirty, &depending);
	}
}

static struct db_manager *manager_find(
	const struct db_managed *managed, const char *text, size_t len, uint64_t hash)
{
	struct table_link *link = table_first(&managed->managers, hash);

	for (; link; link = table_next(link)) {
		struct db_manager *manager = table_entry(link, struct db_manager, link);

		if (manager->len == len && memcmp(manager->text, text, len) == 0)
			return manager;
	}
	return NULL;
}

static struct db_manager *manager_get(const struct db *db, const char *text, size_t len)
{
	uint64_t hash = db_hash(db, text, len);
	struct db_manager *manager = manager_find(db->managed, text, len, hash);

	if (!manager) {
		manager = xcalloc(1, sizeof(*manager) + len + 1);
		manager->len = len;
		memcpy(manager->text, text, len);
		table_add(&db->managed->managers, &manager->link, hash);
	}
	return manager;
}

static void manager_add_node(
	struct db_managed *managed, struct db_manager *manager, struct db_node *node)
{
	uint32_t number = node->object.number;

	if (manager->n == manager->room) {
		manager->room = manager->room ? 2 * manager->room : 1;
		manager->nodes = xrealloc(manager->nodes, manager->room, sizeof(*manager->nodes));
	}
	if (number >= managed->n_indexes) {
		managed->n_indexes = number + number / 2 + 64;
		managed->indexes =
			xrealloc(managed->indexes, managed->n_indexes, sizeof(*managed->indexes));
	}
	managed->indexes[number] = manager->n;
	manager->nodes[manager->n++] = number;
	node->manager = manager;
}

/* The last node of the manager takes the place of this one. */
static void manager_remove_node(struct db_managed *managed, struct db_node *node)
{
	struct db_manager *manager = TAKE(node->manager);
	uint32_t index, last;

	if (!manager)
		return;
	index = managed->indexes[node->object.number];
	last = manager->nodes[--manager->n];
	manager->nodes[index] = last;
	managed->indexes[last] = index;
	if (manager->n == 0) {
		table_remove(&managed->managers, &manager->link);
		free(manager->nodes);
		free(manager);
	}
}

void db_managed_node_gone(struct db *db, struct db_node *node)
{
	manager_remove_node(db->managed, node);
	bitset_add(&db->managed->changed, node->object.number);
	bitset_remove(&db->managed->dirty, node->object.number);
	bitset_remove(&db->managed->depending, node->object.number);
}

static void db_managed_update(const struct db *db, struct db_node *node, struct buf *text)
{
	struct db_manager *manager;
	struct db_value value;

	db_value_of(db, node, db->manager_name, &value);
	if (value.kind == DB_EXPRESSION) {
		bitset_add(&db->managed->depending, node->object.number);
		if (db_node_text(db, node->object.number, &value, text, NULL) < 0)
			buf_reset(text);
		value.text = buf_cstr(text);
		value.len = text->len;
	} else {
		bitset_remove(&db->managed->depending, node->object.number);
		if (value.kind == DB_BROKEN)
			value.len = 0;
	}
	/* an expression that a group gives to its nodes may have as many results as there are
	 * nodes */
	if (value.len > DB_MANAGER_MAX) {
		value.text = "";
		value.len = 0;
	}
	/* db_put() trims only values without braces */
	value.text = text_trim(value.text, &value.len);
	manager = node->manager;
	if (manager && manager->len == value.len &&
		memcmp(manager->text, value.text, value.len) == 0)
		return;
	manager_remove_node(db->managed, node);
	manager_add_node(db->managed, manager_get(db, value.text, value.len), node);
	bitset_add(&db->managed->changed, node->object.number);
}

bool db_managed_catch_up(const struct db *db, size_t nodes)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct bitset *dirty = &db->managed->dirty;
	uint32_t it = 0;

	for (; nodes > 0 && bitset_next(dirty, it, &it); nodes--) {
		db_managed_update(db, db_node_at(db, it), &text);
		bitset_remove(dirty, it);
	}
	return !bitset_next(dirty, it, &it);
}

static const struct db_manager *manager_of(const struct db *db, const char *name)
{
	size_t len = strlen(name);

	return manager_find(db->managed, name, len, db_hash(db, name, len));
}

const struct bitset *db_managed_by(const struct db *db, const char *name)
{
	struct bitset *found = &db->managed->found;
	const struct db_manager *manager;

	db_managed_catch_up(db, SIZE_MAX);
	manager = manager_of(db, name);
	bitset_reset(found);
	for (uint32_t i = 0; manager && i < manager->n; i++)
		bitset_add(found, manager->nodes[i]);
	return found;
}

size_t db_managed_count(const struct db *db, const char *name)
{
	const struct db_manager *manager = manager_of(db, name);

	return manager ? manager->n : 0;
}

const char *db_managed_text(const struct db *db, uint32_t node)
{
	const struct db_manager *manager = db_node_at(db, node)->manager;

	return manager ? manager->text : "";
}

bool db_managed_is(const struct db *db, uint32_t node, const char *manager)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	if (bitset_has(&db->managed->dirty, node)) {
		db_managed_update(db, db_node_at(db, node), &text);
		bitset_remove(&db->managed->dirty, node);
	}
	return strcmp(db_managed_text(db, node), manager) == 0;
}

void db_managed_each(const struct db *db, db_managed_fn *fn, void *arg)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	struct table_link *link = NULL;
	bool more = true;

	db_managed_catch_up(db, SIZE_MAX);
	while (more && (link = table_each(&db->managed->managers, link))) {
		const struct db_manager *manager = table_entry(link, struct db_manager, link);

		for (uint32_t i = 0; i < manager->n; i++)
			bitset_add(&nodes, manager->nodes[i]);
		more = fn(manager->text, &nodes, arg);
		for (uint32_t i = 0; i < manager->n; i++)
			bitset_remove(&nodes, manager->nodes[i]);
	}
}

bool db_managed_changed(const struct db *db, struct bitset *ret)
{
	struct db_managed *managed = db->managed;
	bool first = !managed->asked;

	bitset_done(ret);
	*ret = managed->changed;
	managed->changed = (struct bitset)BITSET_INIT;
	managed->asked = true;
	return first;
}

void db_managed_free(struct db_managed *managed)
{
	struct table_link *link;

	while ((link = table_take(&managed->managers))) {
		struct db_manager *manager = table_entry(link, struct db_manager, link);

		free(manager->nodes);
		free(manager);
	}
	bitset_done(&managed->dirty);
	bitset_done(&managed->depending);
	bitset_done(&managed->changed);
	bitset_done(&managed->found);
	free(managed->indexes);
	free(managed);
}
