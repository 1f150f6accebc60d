/*
 * Reads the nodes and groups of a running confluent, and saves them as a backup that `collective restore` can read.
 *
 * Confluent gives out no secrets: they are marked as redacted, and counted. Only a dump of confluentdbutil has them.
 */
#ifndef CLI_HARDWARE_READ_H
#define CLI_HARDWARE_READ_H

#include <stddef.h>
#include <stdio.h>

#include "base/err.h"
#include "base/macros.h"

struct hardware_read {
	size_t nodes, groups;
	size_t secrets; /* hashes included */
};

/* folder NULL: only counts. Otherwise it is created, and a backup that is there is replaced. Notes about
 * memberships are printed to `notes`, unless that is NULL. */
[[nodiscard]] int hardware_read(const char *socket, const char *folder, FILE *notes,
	struct hardware_read *ret, struct err *err);

/* Counts the nodes only. */
[[nodiscard]] int hardware_read_names(const char *socket, size_t *ret_nodes, struct err *err);

#endif
