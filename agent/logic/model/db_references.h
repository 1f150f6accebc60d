/*
 * An index of the values that name something: another node, the names in a noderange, or the address of a machine.
 *
 * A change of the database only marks the nodes and groups that it concerns as unindexed. They are indexed when a reader visits
 * them, so the index costs nothing until it is asked, and then as much as has changed since. To find what refers to some
 * names, collect the suspects with db_references_unindexed() and db_references_find(), and visit each.
 */
#ifndef MODEL_DB_REFERENCES_H
#define MODEL_DB_REFERENCES_H

#include "model/db.h"

enum db_reference_kind {
	DB_REFERENCE_NODE,	/* an enclosure manager, PDU or switch */
	DB_REFERENCE_NODERANGE, /* the noderange of a group, candidates, or trusted nodes */
	DB_REFERENCE_ADDRESS,	/* a MAC address or UUID, in lower case */
};

struct db_reference {
	enum db_reference_kind kind;
	const char *attribute;
	/* An expression is evaluated. A noderange is valid until the next change, any other text during the call. */
	const char *text;
};

/* Some nodes and groups, by number. Begins zeroed. */
struct db_objects {
	struct bitset nodes, groups;
};

void db_objects_done(struct db_objects *objects);

/* Adds the objects that the index can't answer for: those that have changed, and those with a very large noderange. */
void db_references_unindexed(const struct db *db, struct db_objects *objects);
/* Adds the indexed objects that have this name as a value, or in a noderange. */
void db_references_find(const struct db *db, const char *name, struct db_objects *objects);
/* Finds another indexed node that has this address. */
bool db_references_find_twin(
	const struct db *db, uint32_t node, const char *address, uint32_t *ret);

/* Indexes a node or group, and calls fn, unless it is NULL, for each of its references. An inherited constant is a reference of
 * its group only, unless it is an address. A number that belongs to no object is fine. Returns the work, in units of about
 * one attribute or name that was looked at. */
typedef void db_reference_fn(const struct db_reference *reference, void *arg);
size_t db_references_visit(
	const struct db *db, bool of_group, uint32_t number, db_reference_fn *fn, void *arg);

#endif
