/*
 * What members ask of each other over the channel. A stream that another member has opened goes to the service that it
 * names. Tools on this server reach the agents of the other members through sockets (remote/sockets.h).
 */
#ifndef APP_AGENT_REMOTE_H
#define APP_AGENT_REMOTE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct agent;

/* For database_config.caught_up; arg: the agent. */
bool agent_confluents_caught_up(int64_t revision, void *arg);
/* Creates the channel, and the barriers that use it. */
void agent_start_channel(struct agent *agent);
/* Creates the sockets. Call it when the channel and the hardware are there. */
void agent_start_remote(struct agent *agent);
/* Creates the listener for member.port. */
int agent_open_port(struct agent *agent, struct err *err) MUST_CHECK;
/* Call it before the channel is freed. */
void agent_stop_remote(struct agent *agent);

#endif
