/*
 * A command that waits ends with its caller.
 *
 * At a terminal, a signal sees to that. But if `ssh HOST COMMAND` is interrupted, or a script is killed, the command gets none:
 * only the pipes of its output lose their reader. A write would end it, but it may be silent for hours, and then drain a server
 * for nobody. So its waits watch these pipes.
 */
#ifndef CLI_CALLER_H
#define CLI_CALLER_H

#include <stdio.h>

#include "base/usec.h"

/* From now on, the waits below end the process with SIGPIPE when out or err has lost its reader. They don't if the command
 * is meant to outlast its caller: it runs under nohup, or out is a file. */
void caller_watch(FILE *out, FILE *err);
/* As poll() for one descriptor. The timeout is at most some weeks. */
int caller_poll(int fd, short events, usec_t timeout);
void caller_sleep(usec_t time);

#endif
