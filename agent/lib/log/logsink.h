/*
 * Writes the agent's log lines to standard error or to a file.
 *
 * Under systemd a line begins with its priority ("<6>") and the journal adds the time; elsewhere it
 * begins with the local time. A reader that does not keep up (a full pipe, a stopped journal, a
 * slow disk) never blocks the agent: the line is dropped, and the next line that can be written is
 * preceded by the number of dropped ones. A file is written by a thread of its own.
 */
#ifndef LOG_LOGSINK_H
#define LOG_LOGSINK_H

#include "base/err.h"

/* Opens "stderr" or the path of a file to append to (mode 0640). Returns a descriptor for
 * logsink_use() or logsink_discard(), or a negative errno. Blocks on the disk. */
[[nodiscard]] int logsink_open(const char *target, struct err *err);
/* Takes over the descriptor for all further lines and closes the earlier target. */
void logsink_use(int fd);
/* Closes a descriptor that is not to be used. A negative one is fine. */
void logsink_discard(int fd);
/* Ends logging; waits up to 2 s for lines that are still to be written to a file. */
void logsink_close(void);

#endif
