/*
 * Moves the agent's files out of confluent's folder, into a folder that only root can enter. Confluent has a
 * privkey.pem, srvcert.pem, cfg/myname and cfg/collective of its own: files of these names are the agent's only beside
 * a bundle, or where release 0.2.0 has archived confluent's.
 *
 * The folders may be on different mounts, so the files are copied:
 *
 * 1. They are copied to a staging folder in the new folder.
 * 2. That is renamed, and cfg/ is created in the new folder. Both together commit the move.
 * 3. Each original is removed, and its copy is renamed into place.
 *
 * After a crash before the commit the originals are unchanged; after it, the next call completes step 3.
 *
 * Confluent's user can write to the old folder. So its entries are copied and removed by descriptors, no link of that user
 * is followed, and the move is made once: afterwards only a backup whose bundle root owns is taken from there. If both
 * folders have such a bundle, the one that was put there last is used, and the other files are kept in
 * cfg/before-restore-STAMP.
 */
#ifndef IDENTITY_RELOCATE_H
#define IDENTITY_RELOCATE_H

#include "base/err.h"

/* True: confluent has a service on this server, or was enabled by release 0.2.0. */
bool relocate_wanted(const char *from);
/* True: the new folder is in use, and confluent's has nothing of a membership any more. */
bool relocate_done(const char *from, const char *to);
/* True: confluent's folder has a restored backup, which the next start takes. */
bool relocate_has_roots_bundle(const char *folder);
/* Returns 1 if files were moved. After an error the old folder is complete unless the new one has cfg/.
 * warning: set if files were found and not used. */
[[nodiscard]] int relocate(
	const char *from, const char *to, const char *stamp, struct err *warning, struct err *err);

#endif
