/*
 * Installs the files of a successful join, all of them or none.
 *
 * 1. The new files are written to cfg/joining, and the old files are linked into a backup folder
 *    (cfg/before-join-<stamp>). The key is in the backup, too, and is replaced only by a new one.
 * 2. cfg/joining is renamed to cfg/joined. This commits the join; everything that needs disk space
 *    comes before.
 * 3. Each new file is renamed into place, and the pending invitations of the old membership are
 *    removed.
 *
 * After a crash before step 2 the old files are unchanged. After a crash later, install_recover()
 * completes step 3 at the next start.
 */
#ifndef IDENTITY_INSTALL_H
#define IDENTITY_INSTALL_H

#include <sys/types.h>

#include "base/err.h"

/* The files of a membership, below the configuration folder. */
#define INSTALL_KEY	    "privkey.pem"
#define INSTALL_CERTIFICATE "srvcert.pem"
#define INSTALL_NAME	    "cfg/myname"
#define INSTALL_BUNDLE	    "cfg/collective"
#define INSTALL_INVITATIONS "cfg/invitations"
/* The key with which a join is tried, because the collective has refused INSTALL_KEY. */
#define INSTALL_NEW_KEY	      "cfg/newkey"
#define INSTALL_SNAPSHOT_KEYS "cfg/snapshot-keys.json" /* see cluster/snapshot_keys.h */
#define INSTALL_RESCUE	      "cfg/rescue"	       /* see rescue/rescue_plan.h */
/* While it exists confluent runs on its own here, and needs the member's port: the membership is not used. */
#define INSTALL_STANDALONE "confluent-standalone"

struct install {
	const char *certificate; /* PEM */
	const char *name;
	const char *bundle; /* as text */
	const char *key;    /* PEM; NULL: the key stays */
};

/* stamp: for the name of the backup folder, such as 20261122-031500. *ret_backup: path of that
 * folder (free it), or NULL if there were no old files. After an error nothing has changed. */
[[nodiscard]] int install_commit(const char *config_dir, const struct install *install,
	const char *stamp, char **ret_backup, struct err *err);
/* Call this at start. Returns 1 after completing a committed join, and 0 otherwise; an uncommitted
 * one is removed. */
[[nodiscard]] int install_recover(const char *config_dir, char **ret_backup, struct err *err);

#endif
