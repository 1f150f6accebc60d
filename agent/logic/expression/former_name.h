/*
 * Releases up to 0.9.0 stored an attribute that they did not know under a former name: custom.NAME, or custom.nodesecret.NAME
 * for a secret. These functions tell such a name from one that a site has chosen.
 *
 * A custom name is a former one if NAME is among the attributes that confluent had when 0.9.0 was released. For plain attributes of
 * later versions that holds only while a member's table is marked (CATALOG_FORMER), which ends with the upgrade. So an attribute
 * that confluent adds in future does not take over a site's own.
 */
#ifndef EXPRESSION_FORMER_NAME_H
#define EXPRESSION_FORMER_NAME_H

#include "expression/catalog.h"

/* Returns confluent's name for a former name, which points into it. NULL: it is not a former name. */
const char *former_name_meaning(const struct catalog *catalog, const char *name);
/* Returns the former name of an attribute, in `dst`. NULL: it has none. */
const char *former_name_of(
	const struct catalog *catalog, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1]);
/* Returns confluent's name, which is `name` itself unless that is a former one. */
const char *former_name_resolve(const struct catalog *catalog, const char *name);

#endif
