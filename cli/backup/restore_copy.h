/*
 * The copy of the former values, for the time when etcd can no longer undo a restore. It is a dump without keys, on the server where the command runs. A dump works with any etcd,
 * and its secrets stay encrypted with the collective key.
 */
#ifndef CLI_RESTORE_COPY_H
#define CLI_RESTORE_COPY_H

#include "cli/backup/restore_upload.h"

#define RESTORE_COPIES "before-restore" /* in the state folder */

/* Writes the copy below the agent's state folder, has the agent verify it, and removes the oldest ones. Returns its
 * folder, which the caller frees. NULL: there is no copy, and the error was printed. nodes: the names of the
 * only nodes that need it; NULL: all do. */
char *restore_copy_make(struct call *call, const char *state_dir, const json *nodes);

#endif
