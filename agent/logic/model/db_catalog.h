/*
 * What a struct db knows about the names of attributes: the catalog of the members' confluents, and which values still have
 * former names (expression/former_name.h).
 *
 * A member that needs former names ignores the others. So an attribute keeps its former name until all members can read
 * confluent's, and readers find it under both.
 */
#ifndef MODEL_DB_CATALOG_H
#define MODEL_DB_CATALOG_H

#include "expression/catalog.h"
#include "model/db.h"

enum db_readers {
	DB_READERS_CURRENT, /* all members read confluent's names */
	DB_READERS_UNKNOWN, /* all active members do, but one is offline */
	DB_READERS_FORMER,  /* a member needs the former names, or did when it was last active */
};

/* Takes over a reference to the catalog, which may be NULL. All nodes count as touched. */
void db_set_catalog(struct db *db, struct catalog *catalog);
/* Valid until the next change, unless it is retained. db may be NULL. */
struct catalog *db_catalog(const struct db *db);
void db_set_readers(struct db *db, enum db_readers readers);
enum db_readers db_readers(const struct db *db);

/* True if some node or group has a value under this name. */
bool db_uses_name(const struct db *db, const char *name);
/* Returns the row of an attribute that is in the catalog or in use, under either of its names. NULL: the name is a mistake. */
const struct attribute *db_attribute(const struct db *db, const char *name);
/* Returns the attribute of nodes that an expression means by this name or alias. NULL, with upstream's text: there is none. */
const struct attribute *db_attribute_referred(
	const struct db *db, const char *name, struct err *err);

/* True if confluent takes this value of the attribute only as a boolean. */
bool db_is_boolean(const struct db *db, const char *name, const char *text);

/* True if a name in use is a former one. */
bool db_has_former_names(const struct db *db);
/* The same by another catalog. Takes time in proportion to the names in use. */
bool db_has_former_names_of(const struct db *db, const struct catalog *catalog);
/* Returns the attribute's other name: the former one for confluent's, and the reverse. NULL: it has only one. */
const char *db_other_name(const struct db *db, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1]);
/* Returns the name under which a new value of the attribute is stored. db may be NULL. */
const char *db_stored_name(const struct db *db, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1]);
/* -EINVAL: a secret would begin to use its former name. A member of an earlier release passes that to a confluent that does not
 * list the secret, where nodes can read it. db may be NULL. */
[[nodiscard]] int db_check_storable(const struct db *db, const char *name, struct err *err);
/* Returns that name of the attribute under which the node has its effective value. If a node or group has both, the later
 * value counts. */
const char *db_effective_name(
	const struct db *db, uint32_t node, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1]);

#endif
