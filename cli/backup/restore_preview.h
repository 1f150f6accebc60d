/*
 * The changes that a restore would make, with one line for all nodes or groups that have the same change.
 */
#ifndef CLI_RESTORE_PREVIEW_H
#define CLI_RESTORE_PREVIEW_H

#include "wire/json.h"

/* rows: the agent's "changes". Returns {"changes":[{"kind","names","change"},…],"deletes":N,"status":"Would …"}, new. */
json *restore_preview(const json *rows);

#endif
