/*
 * Starts and stops the parts that exist only while this server is a member of a collective.
 */
#ifndef APP_AGENT_MEMBER_H
#define APP_AGENT_MEMBER_H

#include "local/env.h"

struct agent;

/* Makes this server a member again, with the bundle that its identity has. adopt: accept etcd as it is now, even if
 * it is not the one that was followed before. */
int agent_start_member(struct agent *agent, bool adopt, struct err *err) MUST_CHECK;
/* Frees the parts of a member. Commands that use them end with an error. */
void agent_stop_member(struct agent *agent);
/* Call it after the files of the identity have changed, and with the member stopped. */
int agent_reload_identity(struct agent *agent, struct err *err) MUST_CHECK;
/* True: a command is about to replace this server's identity, so nothing else may change it now. agent is a void *
 * because this is a callback of several parts. */
bool agent_is_busy(void *agent);
/* Its argument is the agent. */
member_restart_fn agent_restart_member;

#endif
