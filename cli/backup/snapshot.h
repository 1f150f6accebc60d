/*
 * What `collective restore` and `undo` need of `collective snapshot`.
 */
#ifndef CLI_SNAPSHOT_H
#define CLI_SNAPSHOT_H

#include "cli/frame/verb.h"

/* Asks the members for the snapshot with this name, which may lack its "BY@". CLI_OK: *ret_file is its full name, and
 * *ret_server a member that has it, NULL for this one; both are new. CLI_FAILED: the error was printed. */
int snapshot_find(struct call *call, const char *name, char **ret_file, char **ret_server);
/* The name of the newest sound snapshot of this collective whose field "at" or "revision" is below the limit; the caller
 * frees it. NULL: none. */
char *snapshot_newest_before(struct call *call, const char *field, int64_t limit);

#endif
