/*
 * Shared by the files of struct db:
 *
 *     db.c            puts and deletes: from keys to nodes, groups, items and invalid keys
 *     db_read.c       nodes and groups for readers, natural order
 *     db_value.c      values of attributes: own, inherited, all of them; expressions
 *     db_catalog.c    the names of attributes: known ones, and former ones
 *     db_noderange.c  the database as a source of noderanges
 *     db_managed.c    the index by collective.manager
 *     db_touched.c    which nodes and groups have changed, for readers that follow
 *     db_references.c the index by the names and addresses in values
 *     preview.c       values as they would be after some edits
 *
 * A node or group is an object: a name, and one item for each of its keys, sorted by name. It is
 * allocated when its first key arrives, or, for a group, when a node lists it. It `exists`, and has
 * a number, only while the key that defines it is there. Everything that is computed on demand
 * (struct db_order, struct db_managed, the group numbers in struct db_node) is behind a pointer, so
 * that readers, who have a const struct db, can update it.
 */
#ifndef MODEL_DB_PRIVATE_H
#define MODEL_DB_PRIVATE_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/hash.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/db_catalog.h"
#include "model/db_table.h"

#define DB_OBJECTS_MAX                                                                             \
	((uint32_t)1 << 20) /* nodes, and as many groups; the keys of more are invalid */
/* A sealed text is longer than what it hides. */
#define DB_HIDDEN_MAX (2 * ATTRIBUTE_VALUE_MAX)

/* An attribute name, shared by the items that have it. */
struct db_name {
	struct table_link link;
	const struct attribute *row;
	size_t refs;
	size_t expressions; /* items whose value is one */
	char text[];
};

/* A value, shared by the items that have it. */
struct db_text {
	struct table_link link;
	uint32_t refs;
	uint32_t len;
	char text[];
};

struct db_item {
	struct db_name *name;
	struct db_text *text;
	int64_t mod_revision;
	enum db_value_kind kind;
};

struct db_object {
	struct table_link link;
	char *name;
	struct db_item *items;	  /* by name, in code point order */
	struct db_entry *entries; /* in the index of references */
	uint32_t n_items, room;
	uint32_t number; /* while it exists */
	bool exists;
	uint64_t numbered; /* db_numbers.gone when it got its number */
};

struct db_group {
	struct db_object object;
	struct bitset members;
	size_t listed; /* nodes that list it */
	uint64_t mark; /* equal to db->mark: already visited */
	bool everything;
	bool dynamic; /* has a noderange, and so gives no attributes */
	bool leaving;
};

struct db_node {
	struct db_object object;
	struct db_group **groups; /* as listed, `everything` among them; existing or not */
	uint32_t *numbers;	  /* of the groups that exist */
	uint32_t n_groups, n_numbers;
	uint64_t numbers_epoch;	    /* the db->groups_epoch for which numbers are valid */
	struct db_manager *manager; /* its entry in the index; NULL: it is not indexed yet */
};

/* A key of which the value, or part of it, can't be used. */
struct db_invalid {
	struct table_link link;
	struct table_link object_link; /* in db->invalid_by_object; linked where object_len > 0 */
	size_t object_len;	       /* the length of "nodes/NAME/" at its beginning, or 0 */
	int64_t mod_revision;
	bool has_item; /* there is an item for this key, too */
	bool clear;    /* its value is a secret in clear */
	char *why;
	size_t len;
	char key[];
};

/* The nodes of one manager. */
struct db_manager {
	struct table_link link;
	uint32_t *nodes; /* in any order */
	uint32_t n, room;
	size_t len;
	char text[];
};

struct db_managed {
	struct table managers;
	struct bitset dirty; /* nodes whose manager has to be determined again */
	struct bitset
		depending; /* nodes whose manager is an expression, and so may depend on any attribute */
	struct bitset changed; /* for db_managed_changed() */
	bool asked;	       /* db_managed_changed() was called */
	struct bitset found;   /* what db_managed_by() returned */
	uint32_t *indexes;     /* of each node that has a manager, in the nodes of that manager */
	uint32_t n_indexes;
};

/* When the nodes, or the groups, were touched last. */
struct db_stamps {
	struct bitset fresh; /* touched since the last db_touched(), which gives them their stamp */
	struct db_stamp_block *blocks;
	uint32_t n_blocks;
};

struct db_touches {
	struct db_stamps nodes, groups;
	uint64_t stamp;		   /* the latest */
	struct bitset urgent;	   /* for db_touched_urgently() */
	struct bitset definitions; /* for db_touched_groups() */
};

struct db_order {
	uint32_t *sorted; /* node numbers in natural order */
	uint32_t *ranks;  /* by node number */
	size_t n, room, ranks_room;
	struct bitset changed; /* nodes that were created or deleted since */
	size_t n_changed;      /* how often that happened */
	uint32_t found;	       /* the node that db_node_find() found last */
};

/* Objects that exist, by number. */
struct db_numbers {
	struct db_object **at;
	uint32_t *unused; /* numbers below end that are free */
	uint32_t end, n_unused, room;
	uint64_t gone; /* how often a number was released */
};

struct db {
	struct hash_key key;
	struct table names, texts, nodes_by_name, groups_by_name, invalid, invalid_by_object;
	struct db_name *groups_name, *noderange_name, *manager_name; /* always in use */
	struct db_numbers nodes, groups;
	struct bitset all;     /* nodes */
	struct bitset leaving; /* groups */
	struct db_group *everything;
	size_t n_items, n_orphans, n_invalid_items, n_clear;
	int64_t revision;
	uint64_t changes;
	uint64_t group_changes;
	uint64_t groups_epoch; /* changes when a group is created or deleted */
	uint64_t mark;
	struct db_order *order;
	struct db_managed *managed;
	struct db_touches *touches;
	struct db_references *references;
	struct catalog *catalog;
	enum db_readers readers;
	size_t n_former_names; /* among `names` */
};

static inline struct db_node *db_node_of(struct db_object *object)
{
	return CONTAINER_OF(object, struct db_node, object);
}

static inline struct db_group *db_group_of(struct db_object *object)
{
	return CONTAINER_OF(object, struct db_group, object);
}

static inline struct db_node *db_node_at(const struct db *db, uint32_t node)
{
	return db_node_of(db->nodes.at[node]);
}

static inline struct db_group *db_group_at(const struct db *db, uint32_t group)
{
	return db_group_of(db->groups.at[group]);
}

/* ---- db.c ---- */

uint64_t db_hash(const struct db *db, const char *text, size_t len);
/* NULL: no item has that name. */
struct db_name *db_name_find(const struct db *db, const char *name);

struct db_item *db_item_find(const struct db_object *object, const struct db_name *name);

/* The node or group, existing or not; NULL: no key has its name. */
struct db_object *db_object_find(const struct db *db, bool of_group, const char *name, size_t len);

/* ---- db_value.c ---- */

/* As db_node_value(), for an interned name. */
bool db_value_of(const struct db *db, const struct db_node *node, const struct db_name *name,
	struct db_value *ret);
/* As db_node_evaluate(); *ret_work is the part of DB_EVALUATION_WORK that it took. */
[[nodiscard]] int db_evaluate_counted(const struct db *db, uint32_t node, const char *expression,
	struct buf *out, size_t *ret_work, struct err *err);

/* The node for which an expression is evaluated. It need not be in the database. */
struct db_scope {
	const struct db *db;
	const char *node;
	/* Finds the value in effect. False: there is none. */
	bool (*find)(const char *name, struct db_value *ret, const void *arg);
	const void *arg;
};

/* As db_evaluate_counted(). */
[[nodiscard]] int db_evaluate_in(const struct db_scope *scope, const char *expression,
	struct buf *out, size_t *ret_work, struct err *err);

/* ---- db_read.c ---- */

void db_order_free(struct db_order *order);
/* A node was created or deleted. */
void db_order_changed(struct db *db, uint32_t node);

/* ---- db_managed.c ---- */

/* This attribute of the node, or of the group, has changed; NULL: more than one has. */
void db_managed_node_changed(struct db *db, const struct db_node *node, const struct db_name *name);
void db_managed_group_changed(
	struct db *db, const struct db_group *group, const struct db_name *name);
/* The node is being deleted. */
void db_managed_node_gone(struct db *db, struct db_node *node);
void db_managed_free(struct db_managed *managed);

/* ---- db_touched.c ---- */

/* This attribute of the node has changed; NULL: its groups have, or it is being deleted. */
void db_touch_node(struct db *db, const struct db_node *node, const struct db_name *name);
/* This key of the group has changed. One that is being deleted must still have its number. */
void db_touch_group(struct db *db, const struct db_group *group, const struct db_name *name);
void db_touches_free(struct db_touches *touches);

/* ---- db_references.c ---- */

struct db_references *db_references_new(void);
void db_references_free(struct db_references *references);
/* A key of the node or group has changed. */
void db_references_changed(struct db *db, bool of_group, struct db_object *object);
/* Removes an object that still has its number from the index. */
void db_references_forget(const struct db *db, bool of_group, struct db_object *object);

#endif
