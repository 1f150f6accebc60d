/*
 * Confluent stores a copy of each inherited value in the node, and does not always update it. It answers with these copies,
 * but confluentdbutil leaves them out.
 */
#ifndef CLI_HARDWARE_INHERITED_H
#define CLI_HARDWARE_INHERITED_H

#include "cli/enable/hardware_folder.h"

/* Adds RESTORE_INHERITED (cli/backup/restore_groups.h) to the nodes of a dump that was just made. The dump stays as it is
 * after an error, or if the database is in an unknown format. database: its name in confluent's folder. */
[[nodiscard]] int hardware_add_inherited(
	const struct hardware_folder *f, const char *database, const char *dump, struct err *err);

#endif
