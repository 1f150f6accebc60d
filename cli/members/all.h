/*
 * collective on --all COMMAND: runs the command as a child, and serves it on a private socket until it ends. Requests for
 * discovery go to all members (all_discovery.h), the others to this server's agent.
 *
 * This is not the agent's job, because only this process has the command's standard error, and knows which connections
 * belong to one command. It also works with members of any release that has their sockets.
 */
#ifndef CLI_ALL_H
#define CLI_ALL_H

#include "cli/frame/verb.h"

/* folder has the sockets of these members. Returns the exit status. */
int all_run(struct call *call, const char *folder, const json *members);

#endif
