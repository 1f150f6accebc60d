/*
 * What dump and restore share.
 */
#ifndef CLI_BACKUP_H
#define CLI_BACKUP_H

#include <stdbool.h>

#include "base/err.h"
#include "base/macros.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

/* Reads the password from the first line of the file that --password-file names ("-": standard input), or asks for
 * it. twice: asks two times, until both answers are the same. *ret is new; free it with secret_free(). */
int backup_password(struct call *call, bool twice, char **ret, struct err *err) MUST_CHECK;
/* Writes a dump without keys that is marked with DUMP_EXACT. Prints only errors, and returns the exit status.
 * nodes: the names of the only nodes in it; NULL: all. */
int dump_before_restore(struct call *call, const char *folder, const json *nodes);

#endif
