/*
 * The copy that undoes a restore: a dump without keys, on the server where the command runs. A dump works with any etcd,
 * and its secrets stay encrypted with the collective key.
 */
#ifndef CLI_RESTORE_COPY_H
#define CLI_RESTORE_COPY_H

#include "cli/backup/restore_upload.h"

/* Writes the copy below the agent's state folder, has the agent verify it, and removes the oldest ones. Returns the command
 * that restores it, which the caller frees. NULL: there is no copy, and the error was printed. nodes: the names of the
 * only nodes that need it; NULL: all do. */
char *restore_copy_make(
	const struct restore_upload *restore, const char *state_dir, const json *nodes);

#endif
