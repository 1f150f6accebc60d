/*
 * struct dump_export: reduces the entries of a backup to what `confluentdbutil restore` takes, and notes what is left
 * out. That command deletes confluent's database first, and then ends at the first name or value that it does not know.
 *
 * Each version of confluent knows other attributes, so their names are read from the one that is installed.
 */
#ifndef CLI_DUMP_EXPORT_H
#define CLI_DUMP_EXPORT_H

#include <stdint.h>
#include <stdio.h>

#include "wire/json.h"

#define DUMP_EXPORT_ATTRIBUTES "/opt/confluent/lib/python/confluent/config/attributes.py"

struct dump_export;

/* path: confluent's table of attributes. If it can't be read, the attributes of version 3.15 are exported. */
struct dump_export *dump_export_new(const char *path);
void dump_export_free(struct dump_export *e); /* NULL is fine */
/* kind: "node", "group", "user" or "usergroup". Returns a new entry; NULL: the whole object is left out. */
json *dump_export_entry(
	struct dump_export *e, const char *kind, const char *name, const json *entry);
/* One more than the highest id.index. */
int64_t dump_export_next_index(const struct dump_export *e);
void dump_export_print_notes(const struct dump_export *e, FILE *out);

#endif
