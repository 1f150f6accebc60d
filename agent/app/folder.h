/*
 * The agent's folder on a server with confluent: when its files move (identity/relocate.h), and what
 * `collective hardware` has to know while confluent has the agent's socket.
 */
#ifndef APP_FOLDER_H
#define APP_FOLDER_H

#include "base/err.h"

struct conf;

/* At the agent's start: moves the files if confluent is installed, and sets paths.config_dir. If they can't be moved
 * but are still complete, it logs that and the agent goes on with them. */
[[nodiscard]] int folder_settle(struct conf *conf, struct err *err);

/* These return the exit status. `collectived --move-files`: moves the files in any case, unless the agent runs. */
int folder_move(const struct conf *conf);
/* `collectived --print-setup`: prints one line of JSON. "folder" is the agent's after the move, and "moved" says
 * whether that is done. */
int folder_print_setup(const struct conf *conf);

#endif
