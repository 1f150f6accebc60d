/*
 * struct db: nodes, groups and their attributes in memory, as they are in etcd below the prefix.
 *
 * db_put() and db_delete() take raw keys ("nodes/n1/location.rack") with their mod_revision, in any
 * order. No key is refused: a malformed key, an unknown attribute and an unusable value are
 * recorded as invalid, with their revision, and have no other effect. A node exists while its
 * `groups` key does, whatever its value; a group exists while its `noderange` key does. Attributes
 * of a node or group that does not exist are invalid until it does. The group `everything` always
 * exists, has every node, and can't be made dynamic. A node that lists a dynamic group belongs to
 * it, but inherits nothing from it.
 *
 * In a node's list of groups, a text that is no group name is ignored (and makes the key invalid),
 * a group that does not exist is ignored until it does, and a group that is listed twice counts
 * once. db_node_own() still gives the list as it was written.
 *
 * Reading changes nothing that a reader can see, and is fast. Effective values (the node's own,
 * then those of its groups in order, `everything` last unless it is listed earlier) and expressions
 * are evaluated on demand. Node and group numbers are dense, stay the same while the object exists,
 * and are then reused. Returned pointers are valid until the next change.
 */
#ifndef MODEL_DB_H
#define MODEL_DB_H

#include <stddef.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/buf.h"
#include "base/err.h"
#include "expression/attribute.h"

#define DB_EVERYTHING "everything"

/* The attributes that decide who manages a node. */
#define DB_MANAGER    "collective.manager"
#define DB_CANDIDATES "collective.managercandidates"

/* While a group is being deleted or renamed (plan/plan.h), its `noderange` is one of these, the
 * latter followed by the new name. No noderange begins with '#'. */
#define DB_LEAVING	   "# being "
#define DB_LEAVING_DELETED DB_LEAVING "deleted"
#define DB_LEAVING_RENAMED DB_LEAVING "renamed to "

/* The limit for the evaluation of one value with everything it refers to, in units of
 * EXPRESSION_BUDGET: about a quarter of a millisecond. An expression that needs more is broken, so
 * that one that thousands of nodes inherit can't keep the loop busy for minutes. */
#define DB_EVALUATION_WORK ((size_t)20000)

struct db;

/* seed: random, so that nobody can choose names that collide in its hash tables, and so that a struct db_cursor can tell
 * this database from the one before. */
struct db *db_new(uint64_t seed);
void db_free(struct db *db); /* NULL is fine; any thread may call it once nothing else uses db */
DEFINE_CLEANUP(struct db *, db_free)

/* ---- changes ---- */

/* True: a key below nodes/ or groups/, relative to the prefix. Other keys must not be put or
 * deleted here. */
bool db_is_ours(const char *key, size_t key_len);
/* 0, or -EINVAL with a text that names the key: it is recorded as invalid. The text never quotes a
 * value that may be a secret. An attribute whose node or group does not exist is no error here:
 * that key may follow. */
int db_put(struct db *db, const char *key, size_t key_len, const char *value, size_t value_len,
	int64_t mod_revision, struct err *why);
void db_delete(struct db *db, const char *key, size_t key_len);
/* All changes up to this revision have been made. */
void db_set_revision(struct db *db, int64_t revision);
int64_t db_revision(const struct db *db);
/* Counts puts and deletions. The revision also grows with keys that are not in here, such as the pulse. */
uint64_t db_changes(const struct db *db);
/* Counts those of them that create or delete a group, or change its noderange. */
uint64_t db_group_changes(const struct db *db);

/* The revision of a raw key, valid or not. False, and 0: there is no such key. */
bool db_raw(const struct db *db, const char *key, int64_t *mod_revision);
size_t db_invalid(const struct db *db); /* how many keys can't be used, or not all of their value */
/* Calls fn for each invalid key (control characters replaced) and the reason, which does not repeat
 * the key. */
void db_each_invalid(
	const struct db *db, void (*fn)(const char *key, const char *why, void *arg), void *arg);
/* How many of the invalid keys have a value in clear that should be sealed or hashed. That includes
 * names that differ from a hidden attribute's only in their spelling. */
size_t db_clear_secrets(const struct db *db);
void db_each_clear_secret(const struct db *db, void (*fn)(const char *key, void *arg), void *arg);
size_t db_keys(const struct db *db); /* how many keys there are, valid or not */
/* Calls fn for each raw key below prefix, which is "nodes/NAME/" or "groups/NAME/". usable: the
 * node or group exists and has this attribute. */
typedef void db_key_fn(const char *key, size_t len, int64_t mod_revision, bool usable, void *arg);
void db_each_key(const struct db *db, const char *prefix, db_key_fn *fn, void *arg);

/* ---- nodes ---- */

size_t db_node_count(const struct db *db);
bool db_node_find(const struct db *db, const char *name, uint32_t *ret);
const char *db_node_name(const struct db *db, uint32_t node);
const struct bitset *db_nodes(const struct db *db);
/* The position of each node in natural order (noderange/natsort.h), by node number; defined for
 * nodes that exist. The first call after nodes were created or deleted updates the order. */
const uint32_t *db_ranks(const struct db *db);
/* The nodes of set in natural order; *ret is new. Returns how many. */
size_t db_sorted(const struct db *db, const struct bitset *set, uint32_t **ret);
/* The node's groups in order of priority, `everything` included. Returns how many. */
size_t db_node_groups(const struct db *db, uint32_t node, const uint32_t **ret);

/* ---- groups ---- */

bool db_group_find(const struct db *db, const char *name, uint32_t *ret);
bool db_group_exists(const struct db *db, uint32_t group);
const char *db_group_name(const struct db *db, uint32_t group);
size_t db_groups_sorted(const struct db *db, uint32_t **ret); /* natural order; *ret is new */
const struct bitset *db_group_members(const struct db *db, uint32_t group); /* nodes that list it */
const char *db_group_noderange(const struct db *db, uint32_t group); /* "" for a static group */
/* The revision that last wrote its `noderange`. A static group was created at that revision: of two
 * static groups the younger one has the greater revision. */
int64_t db_group_created(const struct db *db, uint32_t group);
/* The DB_LEAVING… text while the group is being deleted or renamed: its members and attributes
 * still count, and db_group_noderange() is "". NULL: it is not. */
const char *db_group_leaving(const struct db *db, uint32_t group);
const struct bitset *db_groups_leaving(const struct db *db); /* the groups that have such a text */

/* ---- values ---- */

enum db_value_kind {
	DB_UNSET,
	DB_PLAIN,      /* text is the value; doubled braces are single here */
	DB_EXPRESSION, /* text is the expression as it was typed */
	DB_BROKEN, /* a text with braces that is no valid expression: shown as an expression that fails */
	DB_HIDDEN, /* a secret or a hash; text is what etcd has, and must never be shown */
};

struct db_value {
	enum db_value_kind kind;
	const char *text; /* "" when unset */
	size_t len;
	int64_t mod_revision;
	uint32_t group; /* that it is inherited from */
	bool inherited;
};

/* The own value of a node or group. False, and DB_UNSET: it has none. name is a full name, not an
 * alias. `groups` of a node and `noderange` of a group are given as they were written.
 * expression_escape() turns the PLAIN text of an attribute that may hold an expression back into
 * what etcd has. */
bool db_node_own(const struct db *db, uint32_t node, const char *name, struct db_value *ret);
bool db_group_own(const struct db *db, uint32_t group, const char *name, struct db_value *ret);
/* The effective value, own or inherited. False, and DB_UNSET: neither the node nor a group has one.
 * An own value that is empty is DB_PLAIN "", and hides those of the groups. */
bool db_node_value(const struct db *db, uint32_t node, const char *name, struct db_value *ret);
/* True: the value of this attribute is an expression on some node or group. */
bool db_has_expression(const struct db *db, const char *name);
/* The key in etcd that this value of the node comes from, its own or a group's; a secret is sealed for that key. New text. */
char *db_value_key(
	const struct db *db, uint32_t node, const char *name, const struct db_value *value);
/* Evaluates the value on this node and replaces the contents of out, whose ceiling should be
 * ATTRIBUTE_VALUE_MAX. In an expression a reference to a hidden, unset or broken attribute is "",
 * while one that leads back to itself breaks every expression that refers to it. -EINVAL with
 * upstream's text: the value is broken; -ENOENT: unset; -EACCES: hidden. */
[[nodiscard]] int db_node_text(const struct db *db, uint32_t node, const struct db_value *value,
	struct buf *out, struct err *err);
/* Evaluates any expression on the node. */
[[nodiscard]] int db_node_evaluate(const struct db *db, uint32_t node, const char *expression,
	struct buf *out, struct err *err);

/* Calls fn for each attribute that the node has, own or inherited, or that the group has, in code
 * point order of names, until fn returns false. `groups` and `noderange` are
 * left out, `id.index` is not. */
typedef bool db_value_fn(const char *name, const struct db_value *value, void *arg);
void db_node_each(const struct db *db, uint32_t node, db_value_fn *fn, void *arg);
void db_group_each(const struct db *db, uint32_t group, db_value_fn *fn, void *arg);

/* ---- managers: an index by the effective collective.manager ---- */

/* No member has a longer name. */
#define DB_MANAGER_MAX ((size_t)255)
/* The nodes whose manager this is; never NULL, and valid until the next call. "": the nodes without
 * a manager, which includes those whose expression is broken or gives a longer text. Updates the
 * index first, which costs as much as has changed since the last update. */
const struct bitset *db_managed_by(const struct db *db, const char *manager);
/* Updates the index for at most so many nodes, so that a caller can do it a slice at a time. True:
 * it is up to date. */
bool db_managed_catch_up(const struct db *db, size_t nodes);
/* How many nodes have this manager, as of the last update. */
size_t db_managed_count(const struct db *db, const char *manager);
/* The node's manager as of the last update; "": none. */
const char *db_managed_text(const struct db *db, uint32_t node);
/* True: this is the node's manager now. Updates the index for this node only. */
bool db_managed_is(const struct db *db, uint32_t node, const char *manager);
/* Updates the index, then calls fn for each manager that any node has, "" included, in no order,
 * until fn returns false. No set of nodes is empty. */
typedef bool db_managed_fn(const char *manager, const struct bitset *nodes, void *arg);
void db_managed_each(const struct db *db, db_managed_fn *fn, void *arg);
/* Moves into *ret the numbers of the nodes that were created or deleted, or whose manager an update
 * has changed, since the last call. A number may belong to no node any more, or to another one.
 * True: it is the first call for this database, and *ret has all its nodes. There is one such set,
 * so only one module may ask. */
bool db_managed_changed(const struct db *db, struct bitset *ret);

/* ---- following the changes ---- */

/* How far one reader has followed a database. It begins as zeros. */
struct db_cursor {
	uint64_t seed, stamp;
};

/* Adds to the sets the numbers of the nodes and groups that were created or deleted, or of which any attribute may have changed,
 * inherited ones included, since the last call with this cursor. groups may be NULL. True: it is the first call for this
 * database, and the sets have got all that exist. */
bool db_touched(
	const struct db *db, struct db_cursor *cursor, struct bitset *nodes, struct bitset *groups);
/* Adds to *set the nodes whose own manager, API key or deployment.* has changed since the last call. */
void db_touched_urgently(const struct db *db, struct bitset *set);
/* Adds to *set the numbers of the groups that were created or deleted, or whose `noderange` key has changed, since the last
 * call. There is one such set, so only one module may ask. */
void db_touched_groups(const struct db *db, struct bitset *set);

#endif
