/*
 * The file in the agent's folder in which `collective hardware` stores its phase (core/switchover.h). The first line is the name
 * of the phase. Until the command has finished, a second line has that command, which the status names.
 *
 * The command holds a shared lock on the folder. So a second line without a lock means that it has failed or was interrupted.
 */
#ifndef WIRE_PHASE_FILE_H
#define WIRE_PHASE_FILE_H

#include "base/err.h"
#include "base/macros.h"

#define PHASE_FILE "confluent-phase"
/* Release 0.9.0 had this empty file instead, while `enable` was unfinished. */
#define PHASE_FILE_FORMER "/etc/systemd/system/confluent.service.d/collective.conf.enabling"

struct phase_file {
	char phase[32];
	char command[256]; /* "": it has finished */
};

/* -ENOENT: there is no file. */
[[nodiscard]] int phase_file_read(const char *folder, struct phase_file *ret, struct err *err);
/* The file is on disk when this returns. command may be NULL. */
[[nodiscard]] int phase_file_write(
	const char *folder, const char *phase, const char *command, struct err *err);
/* Creates the folder, and returns the descriptor that holds the lock. */
[[nodiscard]] int phase_file_lock(const char *folder, struct err *err);
/* Sets ret->command to the command that has to be repeated, or to "". */
void phase_file_unfinished(const char *folder, struct phase_file *ret);

#endif
