/*
 * What a confluent that follows the agent needs in its folder when it starts. `collective hardware enable` and the rehearsal of
 * the next start apply the same tests, so the command acts on whatever the status reports.
 */
#ifndef WIRE_CONFLUENT_FOLDER_H
#define WIRE_CONFLUENT_FOLDER_H

#include <sys/types.h>

#include "base/err.h"
#include "base/macros.h"

#define CONFLUENT_FOLDER      SYSCONFDIR "/confluent"
#define CONFLUENT_KEY	      "privkey.pem"
#define CONFLUENT_CERTIFICATE "srvcert.pem"
#define CONFLUENT_ARCHIVE     "cfg.before-collective"
#define CONFLUENT_BINDHOST    "::ffff:127.0.0.1"

/* Fails if a file is missing, or if confluent would not listen at this port of loopback. `enable` corrects both. */
[[nodiscard]] int confluent_folder_check_contents(const char *folder, int port, struct err *err);
/* Fails if confluent would refuse to start as this user, or could not use a file. *ret_commands is then a line for a shell that
 * corrects all of it, and the caller frees it. `enable` gives no file away by itself, because confluent's user can rename any file
 * of root's in that folder. */
[[nodiscard]] int confluent_folder_check_access(
	const char *folder, uid_t uid, gid_t gid, char **ret_commands, struct err *err);

#endif
