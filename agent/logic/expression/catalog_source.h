/*
 * Makes a table (expression/catalog.h) of the Python file in which confluent defines its attributes. Its socket lists only their
 * names, without types and valid values, and only while it runs.
 *
 * The file is scanned, not run. It assigns a dictionary to `node`, which has a dictionary of properties for each attribute.
 */
#ifndef EXPRESSION_CATALOG_SOURCE_H
#define EXPRESSION_CATALOG_SOURCE_H

#include "base/err.h"

#define CATALOG_SOURCE	   "/opt/confluent/lib/python/confluent/config/attributes.py"
#define CATALOG_SOURCE_MAX ((size_t)1 << 20)

/* The caller frees *ret. -EINVAL: the file has no complete dictionary of that form. */
[[nodiscard]] int catalog_source_parse(const char *source, char **ret, struct err *err);

#endif
