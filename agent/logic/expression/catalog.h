/*
 * struct catalog: the attributes that commands accept. These are the rows of attributes.def, and those that the confluent of
 * any member lists. What can be stored does not depend on it: see attribute_find().
 *
 * Each confluent contributes a table, which is a text with one line for each attribute: its name, a type, and for some types
 * the valid values.
 *
 *     net.lease_time any
 *     net.bootable boolean
 *     snmp.authprotocol one sha md5 sha256
 *
 * The types `some` and `keys` are comma-separated lists of such values, and of VALUE=TEXT. An unknown type counts as `any`, and
 * a line without a usable name is ignored.
 *
 * Every function that reads a catalog takes NULL for one with only the built-in rows.
 */
#ifndef EXPRESSION_CATALOG_H
#define EXPRESSION_CATALOG_H

#include "expression/attribute.h"

/* The bytes of a table, and the rows of a catalog. What exceeds them is ignored. */
#define CATALOG_TABLE_MAX ((size_t)64 << 10)
#define CATALOG_ROWS_MAX  4096
/* The first line of a table whose attributes may still be stored under former names (expression/former_name.h). */
#define CATALOG_FORMER "!former\n"

struct catalog;

struct catalog *catalog_new(void);
/* Adds the table of one confluent. Rows that were found before become invalid. */
void catalog_add(struct catalog *catalog, const char *table, size_t len);
/* A catalog is freed with its last reference, on any thread. Both take NULL. */
struct catalog *catalog_retain(struct catalog *catalog);
void catalog_release(struct catalog *catalog);
DEFINE_CLEANUP(struct catalog *, catalog_release)

/* Returns the row of a name or a named form, or NULL if commands refuse the name. */
const struct attribute *catalog_find(const struct catalog *catalog, const char *name);
/* Returns the i-th row in code point order of names, or NULL after the last. */
const struct attribute *catalog_at(const struct catalog *catalog, size_t i);
/* True if a table has the name, or the attribute of which it is a named form. */
bool catalog_is_listed(const struct catalog *catalog, const char *name);
/* The same for the tables that begin with CATALOG_FORMER. */
bool catalog_has_former(const struct catalog *catalog, const char *name);

#endif
