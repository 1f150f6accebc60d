/*
 * The changes that a restore or an undo would make, with one line for all nodes or groups that have the same change.
 */
#ifndef CLI_RESTORE_PREVIEW_H
#define CLI_RESTORE_PREVIEW_H

#include <stdio.h>

#include "cli/frame/verb.h"
#include "wire/json.h"

#define EXIT_DRIFT 3 /* --dry-run has found changes */

/* rows: the agent's "changes". Returns {"changes":[{"kind","names","change"},…],"deletes":N,"status":"Would …"}, new. */
json *restore_preview(const json *rows);
void restore_print_changes(FILE *out, const json *preview, bool only_deletions);

#endif
