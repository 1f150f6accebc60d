/*
 * The password of a backup, for dump and restore.
 */
#ifndef CLI_BACKUP_H
#define CLI_BACKUP_H

#include <stdbool.h>

#include "base/err.h"
#include "base/macros.h"
#include "cli/frame/verb.h"

/* Reads the password from the first line of the file that --password-file names ("-": standard input), or asks for
 * it. twice: asks two times, until both answers are the same. *ret is new; free it with secret_free(). */
int backup_password(struct call *call, bool twice, char **ret, struct err *err) MUST_CHECK;

#endif
