/*
 * Which service is at the other end of a unix socket. Confluent and the agent speak the same protocol, and either may
 * have the socket of the commands.
 */
#ifndef CLI_PEER_H
#define CLI_PEER_H

#include <stdbool.h>

/* True: the process that listens belongs to confluent.service. False also if that can't be found out. */
bool peer_is_confluent(int fd);
/* The same for the text of /proc/PID/cgroup. */
bool peer_cgroup_is_confluents(const char *text);

#endif
